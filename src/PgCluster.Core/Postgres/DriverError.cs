using System.Security.Authentication;
using Npgsql;

namespace PgCluster.Core.Postgres;

/// <summary>Describes the cause of an Npgsql error. Npgsql's own message often says only "Exception while reading from stream".</summary>
internal static class DriverError
{
    /// <summary>One line without a final period.</summary>
    internal static string Describe(Exception error) => error switch
    {
        PostgresException or not NpgsqlException => error.Message,
        { InnerException: AggregateException each } =>
            $"none of the hosts responds as a primary: {string.Join("; ", each.InnerExceptions.Select(Describe).Distinct())}",
        _ when !IsVague(error.Message) => error.Message,
        { InnerException: TimeoutException } => "the server did not respond in time; check that it is running and not overloaded",
        { InnerException: AuthenticationException cause } =>
            $"the TLS handshake failed ({Reason(cause)}); check sslrootcert, and that the server's certificate is valid for the host name",
        { InnerException: EndOfStreamException } => "the server closed the connection unexpectedly",
        { InnerException: IOException cause } => $"the connection to the server was lost ({Reason(cause)})",
        { InnerException: { } cause } => $"{error.Message} ({Reason(cause)})",
        _ => error.Message,
    };

    private static bool IsVague(string message) =>
        message == "The operation has timed out" || message.StartsWith("Exception while", StringComparison.Ordinal);

    private static string Reason(Exception cause) => cause.GetBaseException().Message.TrimEnd('.');
}

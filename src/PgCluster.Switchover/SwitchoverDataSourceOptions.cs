using System.Data.Common;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;

namespace PgCluster.Switchover;

/// <summary>The options of a <see cref="SwitchoverDataSource"/>.</summary>
public sealed record SwitchoverDataSourceOptions
{
    /// <summary>
    /// The source of the move, with any Npgsql configuration that the application needs. The data source sets application_name and turns
    /// Enlist off.
    /// </summary>
    public required NpgsqlDataSourceBuilder Current { get; init; }

    /// <summary>
    /// The target of the move. If it is null, opening a connection fails once the current database is no longer active.
    /// </summary>
    public NpgsqlDataSourceBuilder? Next { get; init; }

    /// <summary>
    /// The application's version, which appears in application_name: visible ASCII characters without spaces, truncated to 24.
    /// </summary>
    public required string Version { get; init; }

    /// <summary>The first word of application_name. All participants of a move must use the same.</summary>
    public string Product { get; init; } = ConnectionTag.DefaultProduct;

    /// <summary>The id of this process as a participant.</summary>
    public Guid Id { get; init; } = Guid.NewGuid();

    /// <summary>Timeouts and lock numbers. All participants must use the same values.</summary>
    public SwitchoverLimits Limits { get; init; } = new();

    /// <summary>The clock for all timeouts.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>Creates the loggers. By default nothing is logged.</summary>
    public ILoggerFactory LoggerFactory { get; init; } = NullLoggerFactory.Instance;

    /// <summary>Creates options from two connection strings.</summary>
    /// <param name="current">The source of the move, as an Npgsql connection string or a libpq URI.</param>
    /// <param name="next">The target of the move, in the same form; null if there is none.</param>
    /// <param name="version">The application's version.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidArgument"/>: a string cannot be parsed. The message does not quote it, because it may contain a password.
    /// </exception>
    public static SwitchoverDataSourceOptions For(string current, string? next, string version) => new()
    {
        Current = Builder(current, nameof(current)),
        Next = next is null ? null : Builder(next, nameof(next)),
        Version = version,
    };

    private static NpgsqlDataSourceBuilder Builder(LibpqUri uri)
    {
        var settings = uri.ToConnectionString();
        var hasPassword = settings.Password is not null || Environment.GetEnvironmentVariable("PGPASSWORD") is { Length: > 0 };
        if (hasPassword || uri.FindPassword() is null)
        {
            return new NpgsqlDataSourceBuilder(settings.ConnectionString);
        }

        // LibpqUri reads the password file at each login. Npgsql's own reader throws on lines that libpq skips.
        settings.Passfile = null;
        return new NpgsqlDataSourceBuilder(settings.ConnectionString)
            .UsePasswordProvider(_ => uri.FindPassword() ?? "", (_, _) => ValueTask.FromResult(uri.FindPassword() ?? ""));
    }

    private static NpgsqlDataSourceBuilder Builder(string address, string name)
    {
        if (address.StartsWith("postgres://", StringComparison.Ordinal) || address.StartsWith("postgresql://", StringComparison.Ordinal))
        {
            return Builder(LibpqUri.Parse(address));
        }

        try
        {
            return new NpgsqlDataSourceBuilder(WithoutMultiplexing(address));
        }
        catch (ArgumentException)
        {
            // The inner exception is omitted, because it quotes the text, which may contain a password.
            throw new PgClusterException(
                Reason.InvalidArgument, $"the address of the {name} database is neither an Npgsql connection string nor a libpq URI");
        }
    }

    /// <summary>Removes the keywords of Npgsql 10 that Npgsql 11 rejects. They had no effect unless multiplexing was on.</summary>
    private static string WithoutMultiplexing(string address)
    {
        var keywords = new DbConnectionStringBuilder { ConnectionString = address };
        if (keywords.TryGetValue("Multiplexing", out var value) && bool.TryParse(value as string, out var isOn) && isOn)
        {
            throw new PgClusterException(Reason.InvalidArgument, "multiplexing is not supported")
            {
                Remedy = "remove Multiplexing from the connection string",
            };
        }

        keywords.Remove("Multiplexing");
        keywords.Remove("Write Coalescing Buffer Threshold Bytes");
        keywords.Remove("WriteCoalescingBufferThresholdBytes");
        return keywords.ConnectionString;
    }
}

using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Switchover;

namespace PgCluster.Adapters.Switchover;

/// <summary>The statement that makes a subscription: the same for the trial in preflight and for the run.</summary>
internal static class Subscriptions
{
    // Else the server writes the statement, password included, into its log when it cannot connect. Only a superuser can keep it from that.
    private const string Quiet = """
        SELECT set_config(name, value, true) FROM (VALUES ('log_min_error_statement', 'panic'), ('log_statement', 'none'), ('log_min_duration_statement', '-1')) AS quiet (name, value);
        """;

    /// <summary>Subscribes to the publication and the slot of that name. The server connects to the publisher at once.</summary>
    internal static string Create(NpgsqlConnection subscriber, string name, LibpqUri publisher)
    {
        var superuser = Sql.IsSuperuser(subscriber);
        var info = ConnectionInfo.TryParse(publisher.ToConnectionInfo(name))!.With("options", SessionDefaults.Options(publisher, major: 0));

        // A superuser's subscription may use the server's password file; anybody else's has to hold the password.
        info = superuser ? info : info.With("password", publisher.FindPassword() ?? "");
        return $"{(superuser ? Quiet : "")}CREATE SUBSCRIPTION {TableName.Quote(name)} CONNECTION {TableName.Literal(info.ToString())} PUBLICATION {TableName.Quote(name)} "
            + $"WITH (create_slot = false, slot_name = {TableName.Literal(name)}, copy_data = false, enabled = true)";
    }
}

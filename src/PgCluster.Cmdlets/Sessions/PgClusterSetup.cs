namespace PgCluster;

/// <summary>A cluster that <c>New-PgCluster</c> has set up.</summary>
/// <param name="Session">The open session, which is the default of the runspace.</param>
/// <param name="ConnectionString">The application's libpq URI, with the paths of this machine. It contains no password.</param>
/// <param name="ConfigFile">The configuration file, for <c>Connect-PgCluster</c>.</param>
/// <param name="PasswordFile">The libpq password file of the roles that were created.</param>
/// <param name="Report">The steps and their times.</param>
public sealed record PgClusterSetup(
    PgClusterSession Session, string ConnectionString, string ConfigFile, string PasswordFile, OperationReport Report)
{
    /// <summary>The cluster's name.</summary>
    public string Cluster => Session.Cluster;
}

namespace PgCluster.Engine.Access;

/// <summary>What the primary knows about who may log in. It contains password verifiers, and is never stored in etcd.</summary>
/// <param name="Revision">The revision of the settings that the server has loaded; 0 for none.</param>
/// <param name="Roles">The roles that can log in with a password, except superusers and the cluster's own roles.</param>
/// <param name="Databases">The number of databases for applications.</param>
/// <param name="Connections">The connection slots that are not reserved.</param>
internal sealed record ServerLogins(long Revision, IReadOnlyList<LoginRole> Roles, int Databases, int Connections)
{
    /// <summary>The rules of pg_hba.conf that the server has loaded, with secrets masked.</summary>
    public IReadOnlyList<string> Rules { get; init; } = [];

    /// <summary>The networks for which samehost, samenet and the host names in <see cref="Rules"/> stand.</summary>
    public IReadOnlyDictionary<string, IReadOnlyList<string>> Networks { get; init; } = new Dictionary<string, IReadOnlyList<string>>();

    /// <summary>Changes whenever any other property does.</summary>
    public string Digest { get; init; } = "";
}

/// <param name="Verifier">pg_authid.rolpassword.</param>
/// <param name="MemberOf">The role itself, and the roles of which it is a direct or indirect member.</param>
internal sealed record LoginRole(string Name, string Verifier, IReadOnlyList<string> MemberOf)
{
    public override string ToString() => Name;
}

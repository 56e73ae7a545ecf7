namespace PgCluster.Hosts;

/// <summary>The arguments of <c>New-PgCluster</c>.</summary>
/// <param name="Nodes">Each as <see cref="SshTarget"/> reads it.</param>
internal sealed record ClusterSetupRequest(string Name, IReadOnlyList<string> Nodes, IReadOnlyList<string> AllowFrom, string Database)
{
    public string? Witness { get; init; }

    public string? VirtualAddress { get; init; }

    public int? PostgresVersion { get; init; }

    public bool Adopt { get; init; }

    public string? BackupRepository { get; init; }

    /// <summary>Further options of [backup], as they are typed. Files have their full paths on the workstation.</summary>
    public IReadOnlyDictionary<string, string> BackupOptions { get; init; } = new Dictionary<string, string>();

    public bool FromBackup { get; init; }

    /// <summary>The file that declares the cluster in place of the other arguments; null for none.</summary>
    public PreparedFile? File { get; init; }

    /// <summary>True if the data exists already, on the servers or in a backup.</summary>
    public bool HasData => Adopt || FromBackup;

    /// <summary>True for one running server, which is adopted in order to move it to new hosts.</summary>
    public bool IsSingleServer => Adopt && Nodes.Count == 1 && Witness is null;

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public void Verify()
    {
        if (FindError() is { } error)
        {
            throw new PgClusterException(Reason.InvalidArgument, error);
        }
    }

    /// <summary>Verifies the arguments for servers that have a manager, whose configuration takes the place of most.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public void VerifyWithManager()
    {
        if (FindWrongName() is { } error)
        {
            throw new PgClusterException(Reason.InvalidArgument, error);
        }

        if (AllowFrom.Count > 0 || Witness is not null || VirtualAddress is not null)
        {
            throw new PgClusterException(
                Reason.InvalidArgument,
                "Patroni or agents of PgCluster manage these servers, and their access rules and hosts stay; "
                    + "omit -AllowFrom, -Witness and -VirtualAddress");
        }
    }

    /// <summary>The chosen database. Without a choice, it is the one with the cluster's name, or else postgres.</summary>
    public string DatabaseOf(IEnumerable<string> existing) => Database != Name || existing.Contains(Name) ? Database : "postgres";

    private string? FindWrongName()
    {
        if (Array.Find([Name, Database], name => !SshTarget.IsName(name) || name == "pgbouncer") is not { } odd)
        {
            return null;
        }

        return $"'{odd}' is not a valid cluster or database name; expected up to 63 letters, digits, '.', '-' and '_' "
            + "(pgbouncer is reserved)";
    }

    private string? FindError()
    {
        if (FindWrongName() is { } error)
        {
            return error;
        }

        if (Adopt && (AllowFrom.Count == 0 || File is not null))
        {
            return "neither Patroni nor an agent of PgCluster runs on these hosts, so they get new poolers; "
                + "name the applications' networks in -AllowFrom, and omit -FromFile";
        }

        if (AllowFrom.FirstOrDefault(network => HostPort.NetworkOf(network) is null) is { } wrong)
        {
            return $"'{wrong}' is not an address or a network; expected, for example, 10.0.0.0/24";
        }

        if (VirtualAddress is not null && VirtualAddressConfig.Normalize(VirtualAddress) is null)
        {
            return $"'{VirtualAddress}' is not a valid virtual address; expected an IP address without a prefix length, such as 10.0.0.10";
        }

        if (VirtualAddress is not null && IsSingleServer)
        {
            return "a virtual address belongs to the new hosts; omit -VirtualAddress, and set virtual_address.ip after you have added them";
        }

        // A prepared file has its own rule, because it may name an external etcd.
        if (Nodes.Count < (Witness is null ? 3 : 2) && !IsSingleServer && File is null)
        {
            return $"at least 3 hosts are required for etcd to survive the loss of one, but {Nodes.Count} were given; "
                + "add hosts, or use two nodes and -Witness";
        }

        return BackupRepository is null && (FromBackup || BackupOptions.Count > 0)
            ? "-FromBackup, -PassphraseFile and -BackupOption require -BackupRepository"
            : null;
    }
}

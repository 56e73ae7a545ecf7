namespace PgCluster.Engine.Access;

/// <summary>Decides whether a server can serve the applications.</summary>
internal static class ServingRule
{
    public static readonly TimeSpan ExpiryNotice = TimeSpan.FromDays(7);

    public static bool ExpiresSoon(RoleFacts role) =>
        role is { CanLogIn: true, Password: not "none" } && role.ValidSeconds < ExpiryNotice.TotalSeconds;

    /// <summary>The server's own logins, and those that any of the others has seen on a primary.</summary>
    public static IReadOnlyList<KnownLogin> LoginsFor(ServingSurvey server, IEnumerable<ServingSurvey> others) =>
        Latest(server.Logins.Concat(others.SelectMany(other => other.Logins).Where(known => known.IsOfPrimary)));

    /// <summary>
    /// Keeps only the most recently used logins of each client (see <see cref="KeyOf"/>). A client that has changed its encryption
    /// therefore counts only with the new one. If it uses two kinds of encryption at once, both are kept.
    /// </summary>
    public static KnownLogin[] Latest(IEnumerable<KnownLogin> logins) =>
    [
        .. from known in logins
           group known by KeyOf(known) into same
           let idle = same.Min(known => known.IdleSeconds)
           from latest in same.Where(known => known.IdleSeconds <= idle).DistinctBy(known => (known.Login.UsesTls, known.Login.UsesGss))
           select latest,
    ];

    /// <summary>What identifies a client: its user, its database, its address, and whether it came to a primary.</summary>
    public static (string, string?, string?, bool) KeyOf(KnownLogin known) =>
        (known.Login.User, known.Login.Database, known.Login.Address, known.IsOfPrimary);

    /// <summary>
    /// Whether a standby's trial of the scope <see cref="TrialScope.Changed"/> may have skipped a database that matters. A standby cannot
    /// see which of its databases have changed. Its trial therefore counts as complete only if it has found every library, collation and
    /// other object that the primary's trial has found.
    /// </summary>
    public static bool MayHaveMissedObjects(ServingSurvey standby, ServingSurvey? primary)
    {
        // A survey without a list of objects was not of the scope Changed.
        if (standby.Objects is not { } found)
        {
            return false;
        }

        return primary?.Objects is not { } expected || expected.Except(found).Any();
    }

    public static IEnumerable<ServingFault> DatabaseFaults(ServingSurvey server) => server.IsReadOnly
        ? server.Faults.Append(new("all databases", "a write", "the configuration files set default_transaction_read_only")
        {
            Kind = FaultKind.Setting,
        })
        : server.Faults;

    public static IEnumerable<ServingFault> LoginFaults(AccessFacts server, IEnumerable<KnownLogin> logins) =>
        logins.Select(new LoginRule(server).Judge).OfType<ServingFault>().Distinct();

    public static int CountFaults(ServingSurvey server) =>
        DatabaseFaults(server).Concat(LoginFaults(server.Access, server.Logins)).Count(fault => fault.CountsAgainstPromotion())
        + CountDamagedDatabases(server);

    /// <summary>Each of them ranks a node lower, as a fault does.</summary>
    public static int CountDamagedDatabases(ServingSurvey? server) => server?.ChecksumFailures?.Count ?? 0;

    /// <summary>One sentence for each cause, because hundreds of databases may share one.</summary>
    public static IEnumerable<(string Text, string[] Subjects)> DescribeDatabases(IEnumerable<ServingFault> faults) =>
        from fault in faults
        group fault.Subject by (fault.Part, fault.Cause, fault.IsCertain) into same
        select ($"{same.Key.Part} {(same.Key.IsCertain ? "fails" : "may fail")} in {Listed(same)}: {same.Key.Cause}", same.ToArray());

    public static IEnumerable<(string Text, string[] Subjects)> DescribeLogins(IEnumerable<ServingFault> faults) =>
        from fault in faults
        group fault by (fault.Cause, fault.IsCertain) into same
        let logins = Listed(same.Select(fault => $"{fault.Subject} {fault.Part}"))
        select ($"a login {(same.Key.IsCertain ? "fails" : "may fail")} for {logins}: {same.Key.Cause}",
            same.Select(fault => fault.Subject).Distinct().ToArray());

    public static string Listed(IEnumerable<string> names)
    {
        const int MostShown = 10;
        var all = names.Distinct().ToArray();
        return all.Length > MostShown ? $"{string.Join(", ", all[..MostShown])} and {all.Length - MostShown} more" : string.Join(", ", all);
    }
}

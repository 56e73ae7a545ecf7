namespace PgCluster.Hosts;

/// <summary>What a new host needs from its administrator, because it is not PgCluster's to create or to copy.</summary>
internal static class ExternalFiles
{
    /// <summary>The files that the settings of a running node name, and that neither a package nor PgCluster brings to a new one.</summary>
    public static IEnumerable<string> NeededLike(HostSurvey model, ClusterFolder folder)
    {
        var server = model.Servers[0];
        var settingsFolder = Path.GetDirectoryName(server.SeparateConfigFile)?.Replace('\\', '/');
        string?[] copied = [HostTexts.Folder, CertificateConfig.AcceptedFolder, server.DataDirectory, settingsFolder];
        List<string> files = [.. model.ServerFiles];
        if (folder.Config.Agent.Callback is [['/', ..] program, ..])
        {
            files.Add(program);
        }

        return files
            .Where(file => !copied.OfType<string>().Any(directory => file.StartsWith(directory + "/", StringComparison.Ordinal)))
            .Where(file => !HostPlatform.Current.IsCreatedByPackages(file));
    }

    public static IEnumerable<PreflightCheck> FindMissing(HostSurvey host, string model)
    {
        var missing = string.Join(", ", host.MissingFiles);
        if (missing.Length > 0)
        {
            yield return new("Files", CheckStatus.Failed, $"{host.Name} lacks {missing}, which the settings of {model} name",
                "create them as on that node; PgCluster does not copy the keys and programs of other tools", Reason.InvalidConfiguration);
        }
    }

    /// <summary>Null unless the cluster's poolers are external, and the host would have one.</summary>
    public static PreflightCheck? FindExternalPooler(HostRoles host)
    {
        if (host.Config.Ownership.OwnsPoolers || host.Kind == HostKind.Witness)
        {
            return null;
        }

        if (host.Kind == HostKind.Pooler)
        {
            return new("PoolerBeside", CheckStatus.Failed, "ownership.poolers is \"external\", so PgCluster installs no PgBouncer",
                "set up the pooler with your own tools", Reason.InvalidConfiguration);
        }

        return new("PoolerBeside", CheckStatus.Warning, $"{host.Name} gets no PgBouncer, because ownership.poolers is \"external\"",
            "set up any pooler there, and add the host to your load balancers");
    }
}

using System.Text.RegularExpressions;

namespace PgCluster.Tests.Unit.Architecture;

/// <summary>A second writer of server settings would bypass the list of the agent's keys and the verification of the reload.</summary>
public sealed partial class SettingsWriterTests
{
    /// <summary>NodeFiles saves and restores the file as a whole. FaultySetting and RecoverySettings only read it.</summary>
    [Fact]
    public void Only_ServerSettings_writes_server_settings() => Assert.Equal(
        ["ConfigurationQuery.cs", "FaultySetting.cs", "NodeFiles.cs", "RecoverySettings.cs", "ServerSettings.cs"],
        SourceTree.Files("src", "*.cs").Where(file => File.ReadLines(SourceTree.PathOf(file)).Any(Access().IsMatch))
            .Select(Path.GetFileName).Order(StringComparer.Ordinal));

    [Theory]
    [InlineData("""Path.Combine(data, "postgresql.auto.conf")""", true)]
    [InlineData("""$"{data}/postgresql.auto.conf";""", true)]
    [InlineData("InData(ServerSettings.FileName)", true)]
    [InlineData("""RunAsync($"alter system set {name} = 1")""", true)]
    [InlineData("        ALTER SYSTEM RESET ALL", true)]
    [InlineData("""remedy = $"on {node}: ALTER SYSTEM SET port = 1";""", false)]
    [InlineData("WHERE sourcefile LIKE '%/postgresql.auto.conf'", false)]
    public void The_rule_tells_code_from_advice(string line, bool isAccess) => Assert.Equal(isAccess, Access().IsMatch(line));

    [GeneratedRegex(@"[""/]postgresql\.auto\.conf""|\bServerSettings\.FileName|(^|"")\s*ALTER\s+SYSTEM\b", RegexOptions.IgnoreCase)]
    private static partial Regex Access();
}

using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Npgsql;
using PgCluster.Tests.Integration.Daemons.Upgrade;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Membership;

namespace PgCluster.Tests.Integration.Operations;

/// <summary>
/// Pins the <c>--json</c> plan and report of every operation, without prose, because scripts and stored histories depend on them. The .txt
/// files in this folder are the expected output. A run writes .seen files beside their copies.
/// </summary>
[Trait("Run", "all")]
public sealed class PinnedOperationsTests
{
    private readonly List<string> _seen = [];
    private string _configFile = "";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Operations_on_a_cluster_keep_their_plans_and_reports()
    {
        await using var lab = new Lab();
        await lab.InitializeAsync();
        _configFile = lab.Info.ConfigFile;
        string[] commands =
        [
            // The weight decides who gets the primary role in the drain.
            "node set pg01 --weight 10", "failover --target pg02 --yes", "restart", "repair pg03 --method Clone --yes",
            "nodes suspend pg03 --why disks --drain",
            "nodes handover pg02",
        ];
        foreach (var command in commands)
        {
            await lab.WaitUntilSoundAsync();
            await RecordAsync(command);
            if (command.Split(' ') is ["nodes", _, var node, ..])
            {
                await RunAsync(["nodes", "resume", node]);
            }

            await RunAsync(["node", "wait"]);
        }

        await lab.StartAgentOfAsync("pg04");
        string[] addresses =
        [
            "--host", "127.0.0.1", "--port", $"{lab.Ports.Take()}", "--agent", $"127.0.0.1:{lab.Ports.Take()}", "--http",
            $"127.0.0.1:{lab.Ports.Take()}"
        ];
        await RecordAsync("node add pg04", [.. addresses, "--data-directory", Path.Combine(lab.Info.Path, "pg04", "data")]);
        await RecordAsync("node remove pg04 --stop-server --yes");
        await lab.KillAsync("agent-pg04");
        await RecordAsync("node set pg03 --no-failover true");

        // A database move within the cluster, and its rollback.
        var port = lab.PortOf("pg01");
        foreach (var (database, sql) in new[]
        {
            ("postgres", "CREATE DATABASE next OWNER app"), ("app", "CREATE TABLE orders (id int PRIMARY KEY)")
        })
        {
            await using var server = NpgsqlDataSource.Create(
                $"Host=127.0.0.1;Port={port};Passfile={lab.Info.PasswordFile};Username=postgres;Database={database}");
            await using var statement = server.CreateCommand(sql);
            await statement.ExecuteNonQueryAsync(Token);
        }

        string Uri(string database) => $"postgresql://postgres@127.0.0.1:{port}/{database}?passfile={lab.Info.PasswordFile}";
        string[] databases = ["--source", Uri("app"), "--target", Uri("next")];
        await RunAsync(["switchover", "define", "--engine", "Changelog", "--stop", "Pooler", "--copy-schema", .. databases]);
        await RecordAsync("switchover start --yes", databases);
        await RecordAsync("switchover start --rollback --yes", databases);
        await RecordAsync("daemons upgrade");
        await CompareAsync("cluster");
    }

    [Fact]
    public async Task An_adoption_keeps_its_plan_and_report()
    {
        await using var lab = new AdoptionLab();
        await lab.InitializeAsync();
        _configFile = lab.Info.ConfigFile;
        await RecordAsync("initialize --yes");
        await CompareAsync("adoption");
    }

    [Fact]
    public async Task A_new_cluster_keeps_its_plan_and_report()
    {
        await using var lab = new NewClusterLab();
        await lab.InitializeAsync();
        _configFile = lab.Run.Paths.Config;
        await RecordAsync("initialize --new --primary pg02 --yes");
        await CompareAsync("new-cluster");
    }

    /// <summary>
    /// Runs a command as a dry run and then for real, and adds its plan and report to the output. The addresses differ from run to run, so
    /// they are not recorded.
    /// </summary>
    private async Task RecordAsync(string command, params string[] addresses)
    {
        const int Refused = 3;
        string[] words = [.. command.Split(' '), .. addresses];
        await Poll.UntilAsync(
            $"'{command}' is not refused", async () => (await TryAsync([.. words, "--dry-run"])).Code != Refused, TimeSpan.FromMinutes(2));
        var rehearsal = JsonNode.Parse(await RunAsync([.. words, "--dry-run"]))!;
        var plan = rehearsal["operation"] ?? rehearsal;
        var output = JsonNode.Parse(await RunAsync(words))!;
        var (report, reportTitle) = await FindReportAsync(output, plan);
        var planTitle = plan == rehearsal ? "plan" : "plan, in the field 'operation'";

        _seen.Add($"pgcluster {command}");
        _seen.Add($"  {planTitle}: {Fields(plan)}");
        _seen.AddRange(plan["steps"]!.AsArray().Select(step => DescribePlannedStep(step!)));
        _seen.Add($"  {reportTitle}: {Fields(report)}");
        _seen.AddRange(report["steps"]!.AsArray().Select(step => DescribeReportedStep(step!)));
    }

    /// <summary>A command prints its report, a result that contains the report, or a result without it. The title says which.</summary>
    private async Task<(JsonNode Report, string Title)> FindReportAsync(JsonNode output, JsonNode plan)
    {
        if (output["steps"] is not null)
        {
            return (output, "report");
        }

        if (output["report"] is { } inner)
        {
            return (inner, "report, in the field 'report'");
        }

        var history = JsonNode.Parse(await RunAsync(["history"]))!.AsArray();
        var recorded = history.First(r => $"{r!["kind"]}" == $"{plan["kind"]}")!;
        return (recorded, $"output: {Fields(output)}\n  report, in the history");
    }

    private static string DescribePlannedStep(JsonNode step)
    {
        var undo = IsSet(step["undo"]) ? "undo" : "-";
        var mark = IsSet(step["point_of_no_return"]) ? " (point of no return)" : "";
        return $"    {step["number"],2} {step["name"],-12} {step["budget_seconds"],6} s  {undo,-4}  {step["node"]}{mark}".TrimEnd();
    }

    private static string DescribeReportedStep(JsonNode step)
    {
        var result = IsSet(step["succeeded"]) ? "ok" : "failed";
        return $"       {step["name"],-12} {step["phase"],-8} {result}  {step["node"]}".TrimEnd();
    }

    /// <summary>Lists the fields that are set. Blockers are left out, because they are whatever transactions happen to be open.</summary>
    private static string Fields(JsonNode record) => string.Join(' ', record.AsObject()
        .Where(f => IsSet(f.Value) && f.Key is not ("steps" or "blockers"))
        .Select(f => IsSameInEveryRun(f.Key, $"{f.Value}") ? $"{f.Key}={f.Value}" : f.Key)
        .Order(StringComparer.Ordinal));

    private static bool IsSameInEveryRun(string field, string value)
    {
        var isNodeName = value.StartsWith("pg0", StringComparison.Ordinal) && !value.Contains(' ', StringComparison.Ordinal);
        return field is "kind" or "outcome" || isNodeName;
    }

    private static bool IsSet(JsonNode? value) => value?.ToJsonString() is not (null or "\"\"" or "0" or "false" or "[]");

    private async Task CompareAsync(string table)
    {
        var file = Path.Combine(AppContext.BaseDirectory, "Operations", table);

        // Addresses have ports that differ from run to run.
        var seen = Regex.Replace(string.Join('\n', _seen) + "\n", @"127\.0\.0\.1:\d+", "SERVER");
        await File.WriteAllTextAsync(file + ".seen", seen, Token);
        Assert.True(
            seen == await File.ReadAllTextAsync(file + ".txt", Token),
            $"A plan or report has changed: diff {file}.txt {file}.seen\n{seen}");
    }

    private async Task<string> RunAsync(string[] words)
    {
        var (code, output, error) = await TryAsync(words);
        Assert.True(code == 0, $"{string.Join(' ', words)} ended with {code}: {error}{output}");
        return output;
    }

    private async Task<(int Code, string Output, string Error)> TryAsync(string[] words)
    {
        string[] arguments = [.. words, "--json", "--config-file", _configFile];
        using var process = Process.Start(new ProcessStartInfo(
            TestAgent.Path, arguments) { RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true })!;
        var texts = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(Token), process.StandardError.ReadToEndAsync(Token));
        await process.WaitForExitAsync(Token);
        return (process.ExitCode, texts[0], texts[1]);
    }

    private sealed class Lab : UpgradeLab
    {
        protected override Dictionary<string, string> Settings => new(base.Settings) { ["roles.voters"] = "4" };
    }
}

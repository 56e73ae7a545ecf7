using PgCluster.Build;

namespace PgCluster.Tests.Unit.Architecture;

public sealed class TestRunnerTests
{
    // A small repository: paths and contents. The jobs A, B and C are the directories of those names.
    private static readonly Dictionary<string, string> Files = new()
    {
        ["src/Agent.cs"] = "",
        ["build/Tests/TestNeeds.cs"] = "",
        ["docs/how-to/backups.md"] = "",
        ["docs/how-to/restore.md"] = "",
        ["tests/Integration/A/OneTests.cs"] = "public sealed class OneTests(Lab lab) { lab.CutAsync(); }",
        ["tests/Integration/B/Faults.cs"] = "static class Faults { static Task CutAsync(this Lab lab); }",
        ["tests/Integration/B/Lab.cs"] = "// See TwoTests.\npublic class Lab;",
        ["tests/Integration/B/TwoTests.cs"] = "public sealed class TwoTests(Lab lab);",
        ["tests/Pester/C/Guide.Tests.ps1"] = "# See docs/how-to/restore.md\nInvoke-Scenario $PSScriptRoot/Guide.ps1",
        ["tests/Pester/Hosts/Guide.ps1"] = "Get-Content $Repository/docs/how-to/backups.md",
    };

    [Theory]
    [InlineData("src/Agent.cs", "ABC")]
    [InlineData("build/Tests/TestNeeds.cs", "")]
    [InlineData("docs/how-to/restore.md", "")]
    [InlineData("docs/how-to/backups.md", "C")]
    [InlineData("tests/Integration/B/TwoTests.cs", "B")]
    [InlineData("tests/Integration/B/Lab.cs", "AB")]
    [InlineData("tests/Integration/B/Faults.cs", "AB")]
    public void A_change_invalidates_only_the_jobs_that_use_the_file(string file, string jobs)
    {
        var before = new JobInputs(Files);
        var after = new JobInputs(new Dictionary<string, string>(Files) { [file] = Files[file] + " " });
        string[] directories = ["tests/Integration/A", "tests/Integration/B", "tests/Pester/C"];

        var invalidated = directories.Where(directory => before.DigestOf([directory], "") != after.DigestOf([directory], ""));

        Assert.Equal(jobs, string.Concat(invalidated.Select(Path.GetFileName)));
    }

    [Fact]
    public void Only_a_pass_with_the_same_inputs_is_reused_and_a_pass_after_a_failure_is_noted()
    {
        var folder = Directory.CreateTempSubdirectory();
        var digest = "one";
        var job = Job("a");
        var store = new ResultStore(folder.FullName, _ => digest);

        store.Record(job, SuiteResult.Broken("a", "timed out"));
        Assert.Null(store.FindPassed(job));
        store.Record(job, new("a", 3, 0, 0));
        Assert.Single(store.FindPassed(job)!.Notes);
        digest = "two";
        Assert.Null(store.FindPassed(job));
        folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData(0, 0, null, 1)]
    [InlineData(1, null, null, 1)]
    [InlineData(1, 134, null, 1)]
    [InlineData(1, 0, "only root can mount", 1)]
    [InlineData(1, 0, "not applicable: this is root", 0)]
    public void A_job_fails_unless_every_applicable_test_ran(int passed, int? exit, string? skip, int failures) => Assert.Equal(
        failures,
        new SuiteResult("a", passed, 0, 0) { NotRun = skip is null ? [] : [new("test", skip)] }.WithExit(exit).RequireComplete().Failed);

    [Fact]
    public async Task The_queue_runs_two_jobs_at_a_time_and_respects_what_each_needs()
    {
        TestJob[] jobs =
        [
            Job("timed") with { IsAlone = true }, Job("a") with { Resource = "r" }, Job("b") with { Resource = "r" }, Job("c"),
            Job("early") with { NeedsAgent = false }, Job("background") with { IsBackground = true },
        ];
        var ends = jobs.Select(job => job.Name).Append("agent").ToDictionary(name => name, _ => new TaskCompletionSource());
        var starts = System.Threading.Channels.Channel.CreateUnbounded<string>();
        var queue = TestQueue.RunAsync(jobs, ends["agent"].Task, job =>
        {
            starts.Writer.TryWrite($"{job.Name} after {ends.Values.Count(end => end.Task.IsCompleted)}");
            return ends[job.Name].Task;
        });

        // "a after 1" means that job a starts when one task has ended. The further arguments name the tasks that end next.
        // The task "agent" is what every job with NeedsAgent waits for.
        await ExpectAsync("early after 0");
        await ExpectAsync("background after 0", "agent");
        await ExpectAsync("a after 1", "early");
        await ExpectAsync("c after 2", "c", "a");
        await ExpectAsync("b after 4", "b");
        await ExpectAsync("timed after 5", "timed", "background");
        await queue;

        async Task ExpectAsync(string start, params string[] thenEnding)
        {
            Assert.Equal(start, await starts.Reader.ReadAsync(TestContext.Current.CancellationToken));
            Array.ForEach(thenEnding, name => ends[name].SetResult());
        }
    }

    [Fact]
    public async Task The_queue_runs_two_jobs_on_hosts_together_only_when_no_other_job_is_left()
    {
        TestJob[] jobs = [Job("a"), Job("b"), OnHosts("H"), OnHosts("I"), OnHosts("J")];
        var ends = jobs.ToDictionary(job => job.Name, _ => new TaskCompletionSource());
        var starts = System.Threading.Channels.Channel.CreateUnbounded<string>();
        var queue = TestQueue.RunAsync(jobs, Task.CompletedTask, job =>
        {
            starts.Writer.TryWrite(job.Name);
            return ends[job.Name].Task;
        });

        await ExpectAsync("H");
        await ExpectAsync("a", thenEnding: "a");
        await ExpectAsync("b", thenEnding: "H");
        await ExpectAsync("I", thenEnding: "b");
        await ExpectAsync("J", "I", "J");
        await queue;

        async Task ExpectAsync(string start, params string[] thenEnding)
        {
            Assert.Equal(start, await starts.Reader.ReadAsync(TestContext.Current.CancellationToken));
            Array.ForEach(thenEnding, name => ends[name].SetResult());
        }
    }

    private static TestJob OnHosts(string name) => Job(name) with { Directory = "tests/Pester/Hosts/Disasters" };

    private static TestJob Job(string name) => new(name, "", (_, _) => Task.FromResult(new SuiteResult(name, 1, 0, 0)));
}

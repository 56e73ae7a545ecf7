using System.Runtime.InteropServices;
using PgCluster.Build;

// pgcluster-build TASK [options]; `./build.sh help` has them.
var words = args.ToList();
var pwsh = TakeValue("--pwsh");
var json = words.Remove("--json");
var task = words.FirstOrDefault() ?? "";
words = [.. words.Skip(1)];

// With --json standard output belongs to the object; everything for people goes to standard error.
var log = json ? Console.Error : Console.Out;

using var cancelled = new CancellationTokenSource();
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Cancel);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Cancel);
void Cancel(PosixSignalContext context)
{
    // The first signal asks for an orderly end: a demo takes its cluster away before it goes.
    context.Cancel = !cancelled.IsCancellationRequested;
    cancelled.Cancel();
}

try
{
    var repository = Repository.Find();
    switch (task)
    {
        case "build" when words.Count == 0:
            await BuildAsync("PgCluster.slnx");
            return 0;
        case "agent" when words.Count == 0:
            return await new NativeAgent(repository, log).GetAsync(cancelled.Token) is null ? 1 : 0;
        case "pack" when words.Count == 0:
            log.WriteLine($"packed {ModulePackage.Write(await PackForUsersAsync(), repository.Packages)}");
            log.WriteLine($"packed the .NET libraries in {await LibraryPackages.WriteAsync(repository, log, cancelled.Token)}");
            return 0;
        case "release" when words.Count == 0:
            var release = new Release(repository, log);
            await release.VerifyAsync(cancelled.Token);
            await BuildAsync("build/Module.slnf", Tool.WithoutAnalyzers);
            log.WriteLine($"the release is in {await release.WriteAsync(cancelled.Token)}");
            return 0;
        case "install" when words is [] or ["--scope", _]:
            log.WriteLine($"installed {Installer.Install(await PackForUsersAsync(), words.ElementAtOrDefault(1) ?? "user")}");
            return 0;
        case "test":
            try
            {
                var selection = await TestSelection.ParseAsync([.. words], repository, log, cancelled.Token);
                var run = new TestRun(repository, pwsh, selection, log);
                await BuildAsync(selection.Solution, Tool.WithoutAnalyzers);
                return await run.RunAsync(cancelled.Token) ? 0 : 1;
            }
            catch (BuildException e)
            {
                log.WriteLine(e.Message);
                log.WriteLine(SuiteResult.Broken("Total", e.Message));
                return 1;
            }

        case "demo" when words.Count == 0:
            await BuildAsync("build/Module.slnf", Tool.WithoutAnalyzers);
            return await new Demo(repository, pwsh, json, log).RunAsync(cancelled.Token);
        default:
            await Console.Error.WriteLineAsync($"'{string.Join(' ', args)}' is not a task. Run './build.sh help' for the list.");
            return 2;
    }

    async Task<string> PackForUsersAsync()
    {
        await BuildAsync("build/Module.slnf", Tool.WithoutAnalyzers);
        var packer = new Packer(repository, log);
        var module = await packer.PackAsync(cancelled.Token);
        await packer.AddDebianPackageAsync(cancelled.Token);
        return module;
    }

    async Task BuildAsync(string solution, params string[] options)
    {
        log.WriteLine($"building {solution}");
        await Tool.DotnetAsync(["build", repository.Path(solution), "-c", Repository.Configuration, .. options], log, cancelled.Token);
    }
}
catch (BuildException e)
{
    await Console.Error.WriteLineAsync(e.Message);
    return cancelled.IsCancellationRequested ? 130 : 1;
}
catch (OperationCanceledException) when (cancelled.IsCancellationRequested)
{
    await Console.Error.WriteLineAsync("cancelled");
    return 130;
}

string? TakeValue(string option)
{
    var at = words.IndexOf(option);
    if (at < 0 || at + 1 == words.Count)
    {
        return null;
    }

    var value = words[at + 1];
    words.RemoveRange(at, 2);
    return value;
}

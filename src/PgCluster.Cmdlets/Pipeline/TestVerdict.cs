using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>The parameters of every cmdlet with the verb Test.</summary>
internal interface ITestCmdlet
{
    /// <summary>
    /// Returns exactly one Boolean for all input. It is true only if something was tested, nothing failed, and no error occurred.
    /// </summary>
    SwitchParameter Quiet { get; }

    /// <summary>
    /// Returns a container for <c>Invoke-Pester</c> with one test for each result. A failure is a failed test that shows the remedy. A
    /// warning is a skipped test.
    /// </summary>
    SwitchParameter AsPester { get; }
}

/// <summary>Writes the results of a cmdlet with the verb Test in the form that the caller chose.</summary>
/// <remarks>
/// With -Quiet, <see cref="End"/> writes one Boolean for all input. With -AsPester, each tested subject gets a container. Otherwise the
/// output is the cmdlet's objects or, if it has none, one Boolean for each pipeline record, which <see cref="EndRecord"/> writes.
/// </remarks>
internal sealed class TestVerdict(AsyncPgCmdlet cmdlet, ITestCmdlet options)
{
    private readonly List<PreflightCheck> _errors = [];

    // One warning for each failed subject, held back while the output is a single Boolean that is clear without it.
    private readonly Queue<string> _unnamedFailures = [];

    // The result over all records, for -Quiet; null until something was tested.
    private bool? _hasPassed;

    // The Boolean of the current record, which can have several clusters; null if the record has no Boolean to write.
    private bool? _recordHasPassed;

    // The number of errors before the current record. Any further error makes that record's Boolean false.
    private int _earlierErrors;

    // The number of subjects that were written so far, without -Quiet and -AsPester.
    private int _subjects;

    public bool IsQuiet => options.Quiet;

    /// <summary>Call it on the pipeline thread, before anything is tested.</summary>
    public void Begin()
    {
        string[] forms = [nameof(options.Quiet), nameof(options.AsPester), "Detailed"];
        if (forms.Count(name => LanguagePrimitives.IsTrue(cmdlet.MyInvocation.BoundParameters.GetValueOrDefault(name))) > 1)
        {
            throw new PgClusterException(Reason.InvalidArgument, "only one of -Quiet, -AsPester and -Detailed can be specified");
        }

        if (options.AsPester && cmdlet.InvokeCommand.InvokeScript("Get-Command New-PesterContainer -ErrorAction Ignore").Count == 0)
        {
            throw new PgClusterException(Reason.MissingProgram, "-AsPester requires the Pester module, version 5.1 or later")
            {
                Remedy = "run Install-PSResource Pester",
            };
        }
    }

    public static PreflightCheck Result(string name, bool passed, string evidence, string remedy = "") =>
        new(name, passed ? CheckStatus.Passed : CheckStatus.Failed, evidence, passed ? "" : remedy);

    /// <param name="subject">What was tested, such as "Cluster shop".</param>
    /// <param name="objects">The output without -Quiet and -AsPester; null for a Boolean.</param>
    public async Task WriteAsync(
        CmdletPipeline pipeline, string subject, IReadOnlyList<PreflightCheck> checks, IEnumerable<object>? objects)
    {
        // Clusters are tested in parallel, but counted in order.
        await pipeline.WaitForTurnAsync();
        checks = checks.Count > 0 ? checks : [Result("Selection", passed: false, "nothing was tested")];
        var failed = checks.Where(c => c.Status == CheckStatus.Failed).ToList();
        _hasPassed = (_hasPassed ?? true) && failed.Count == 0;
        foreach (var check in checks.Where(c => c.Status != CheckStatus.Passed))
        {
            pipeline.Verbose($"{check.Status}: {check.InOneLine()}");
        }

        if (options.AsPester)
        {
            var cluster = pipeline.Origin?.Name;
            await pipeline.WriteAsync(await pipeline.AskAsync(_ => Container(subject, checks, cluster)));
        }
        else if (!IsQuiet)
        {
            // In a condition, PowerShell treats any object as true, and also a list of several Booleans. "if (Test-...)" would then hide a
            // failure, so failures are also written as warnings if the output is objects, or covers more than one subject.
            _subjects++;
            if (failed is [var first, ..])
            {
                _unnamedFailures.Enqueue($"{subject}: {failed.Count} of {checks.Count} checks failed; the first: {first.Evidence}");
            }

            var hidesFailures = objects is not null || _subjects > 1;
            while (hidesFailures && _unnamedFailures.TryDequeue(out var failure))
            {
                pipeline.Warning(failure);
            }

            if (objects is null)
            {
                _recordHasPassed = (_recordHasPassed ?? true) && failed.Count == 0;
            }

            foreach (var item in objects ?? [])
            {
                await pipeline.WriteAsync(item);
            }
        }
    }

    /// <summary>Writes one Boolean for all clusters of a record. Call it on the pipeline thread, after each record.</summary>
    public void EndRecord()
    {
        if (_recordHasPassed is { } hasPassed)
        {
            cmdlet.WriteObject(hasPassed && _errors.Count == _earlierErrors);
        }

        _recordHasPassed = null;
        _earlierErrors = _errors.Count;
    }

    /// <summary>Counts an error as a failed test. Call it on the pipeline thread.</summary>
    public void NoteError(ErrorRecord error) => _errors.Add(Result("Error", passed: false, error.Exception.Message));

    /// <summary>Call it on the pipeline thread, after the last record.</summary>
    public void End()
    {
        if (IsQuiet)
        {
            cmdlet.WriteObject(_hasPassed == true && _errors.Count == 0);
        }
        else if (options.AsPester && (_errors.Count > 0 || _hasPassed is null))
        {
            // Errors and missing input are in no subject's container. They get their own, so that the Pester run fails.
            PreflightCheck[] failures = [.. _errors.DefaultIfEmpty(Result("Selection", passed: false, "there was no input"))];
            cmdlet.WriteObject(Container(cmdlet.MyInvocation.MyCommand.Name, failures, cluster: null));
        }
    }

    private PSObject Container(string subject, IReadOnlyList<PreflightCheck> checks, string? cluster) => cmdlet.InvokeCommand.InvokeScript(
        "New-PesterContainer -Path $args[0] -Data @{ Subject = $args[1]; Checks = $args[2]; Cluster = $args[3] }",
        Path.GetFullPath("../PgCluster.Checks.ps1", ModuleFiles.Bin), subject, checks.ToArray(), cluster)[0];
}

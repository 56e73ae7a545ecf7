using System.Diagnostics;
using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Leadership;

public sealed class ProcessExitTests
{
    // The first thread exits after one line of input, and the second thread after the next line.
    private const string Script = """
        require 'syscall.ph';
        sysread STDIN, $line, 1;
        threads->create(sub { sysread STDIN, $line, 1; POSIX::_exit(0) });
        syscall SYS_exit(), 0;
        """;

    [Fact]
    public async Task The_wait_for_a_process_includes_the_threads_that_outlive_its_first()
    {
        var token = TestContext.Current.CancellationToken;
        using var child = Process.Start(new ProcessStartInfo("perl", ["-Mthreads", "-MPOSIX", "-e", Script])
        {
            RedirectStandardInput = true,
        })!;
        var identity = ProcessIdentity.Find(child.Id)!.Value;
        await child.StandardInput.WriteLineAsync();
        await Poll.UntilAsync("the first thread has exited", () => !identity.IsRunning);

        var exit = identity.WaitForExitAsync(TimeProvider.System, token);

        await Assert.ThrowsAsync<TimeoutException>(() => exit.WaitAsync(TimeSpan.FromMilliseconds(200), token));
        await child.StandardInput.WriteLineAsync();
        await exit;
    }
}

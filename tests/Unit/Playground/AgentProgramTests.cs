using PgCluster.Playground;

namespace PgCluster.Tests.Unit.Playground;

public sealed class AgentProgramTests
{
    [Theory]
    [InlineData(0b110_100_100, 0b111_101_101)]
    [InlineData(0b110_100_000, 0b111_101_000)]
    [InlineData(0b111_100_100, 0b111_100_100)]
    [InlineData(0b111_101_101, 0b111_101_101)]
    public void A_program_without_execute_bits_gets_one_for_each_read_bit(int before, int after)
    {
        if (OperatingSystem.IsWindows())
        {
            Assert.Skip("Windows has no execute bits");
            return;
        }

        var file = Path.GetTempFileName();
        try
        {
            File.SetUnixFileMode(file, (UnixFileMode)before);
            AgentProgram.MakeExecutable(file);
            Assert.Equal((UnixFileMode)after, File.GetUnixFileMode(file));
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public void A_program_whose_mode_cannot_be_changed_is_refused_with_a_remedy()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs a file whose mode nobody may change");

        // Not even root may change the mode of a process's files in /proc.
        const string Path = "/proc/self/status";
        var refused = Assert.Throws<PgClusterException>(() => AgentProgram.MakeExecutable(Path));
        Assert.Equal((Reason.MissingProgram, Path), (refused.Reason, refused.Target));
        Assert.Contains($"chmod a+x '{Path}'", refused.Message, StringComparison.Ordinal);
    }
}

using System.Diagnostics;
using System.Globalization;
using System.Text;

namespace PgCluster.Tests.Unit.Support;

/// <summary>
/// Tests a parser with inputs generated from seeds: fixed ones in the quick run, and random ones for ten minutes (or FUZZ_SECONDS) in a
/// soak. A failure names its seed.
/// </summary>
public abstract class ParserProperties
{
    private const string Characters = "ab01 \t:\\'\"=@/?&%#*,;{}[].-+é€";

    [Fact]
    public async Task The_parser_properties_hold_for_fixed_seeds()
    {
        for (var seed = 0; seed < 200; seed++)
        {
            await RunAsync(seed);
        }
    }

    [Fact(Explicit = true)]
    [Trait("Run", "soak")]
    public async Task The_parser_properties_hold_for_random_seeds()
    {
        var seconds = int.Parse(Environment.GetEnvironmentVariable("FUZZ_SECONDS") ?? "600", CultureInfo.InvariantCulture);
        for (var clock = Stopwatch.StartNew(); clock.Elapsed.TotalSeconds < seconds;)
        {
            await RunAsync(Random.Shared.Next());
        }
    }

    /// <summary>Generates one input and asserts the properties.</summary>
    protected abstract Task TryAsync(Random random);

    /// <summary>A short string that includes characters special to the parsers.</summary>
    protected static string Word(Random random) => random.GetString(Characters, random.Next(1, 9));

    protected static string Damage(Random random, string text) => Encoding.UTF8.GetString(Damage(random, Encoding.UTF8.GetBytes(text)));

    /// <summary>Changes, removes or repeats a few bytes.</summary>
    protected static byte[] Damage(Random random, byte[] bytes)
    {
        for (var left = random.Next(1, 4); left > 0 && bytes.Length > 0; left--)
        {
            var at = random.Next(bytes.Length);
            var end = random.Next(at, bytes.Length) + 1;
            bytes = random.Next(5) switch
            {
                0 => [.. bytes[..at], .. bytes[end..]],
                1 => [.. bytes[..end], .. bytes[at..]],
                2 => [.. bytes[..at], .. Encoding.UTF8.GetBytes(Word(random)), .. bytes[at..]],
                3 => [.. bytes[..at], .. random.GetItems<byte>([0, 10, 0x7f, 0x80, 0xff], 1), .. bytes[(at + 1)..]],
                _ => [.. bytes[..at], (byte)random.Next(256), .. bytes[(at + 1)..]],
            };
        }

        return bytes;
    }

    /// <summary>Asserts that parsing succeeded or threw the expected exception type.</summary>
    protected static void AssertNoneOr<TRefusal>(Exception? error) => Assert.True(error is null or TRefusal, error?.ToString());

    private async Task RunAsync(int seed)
    {
        var token = TestContext.Current.CancellationToken;
        var error = await Record.ExceptionAsync(
            () => Task.Run(() => TryAsync(new Random(seed)), token).WaitAsync(TimeSpan.FromMinutes(2), token));
        Assert.True(error is null, $"seed {seed}: {error}");
    }
}

using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Documentation;

/// <summary>A checked-in file whose text is generated from the code.</summary>
static class GeneratedPage
{
    public const string Command =
        "dotnet build tests/Unit && UPDATE_REFERENCE=1 artifacts/bin/Unit/debug/PgCluster.Tests.Unit "
        + "-namespace PgCluster.Tests.Unit.Documentation";

    /// <summary>Fails when the file differs from the text. With UPDATE_REFERENCE=1, rewrites the file instead.</summary>
    /// <param name="path">Relative to the root of the repository.</param>
    /// <param name="text">What the file must contain.</param>
    public static void Verify(string path, string text) =>
        Verify(path, text, update: Environment.GetEnvironmentVariable("UPDATE_REFERENCE") == "1");

    public static void Verify(string path, string text, bool update)
    {
        var file = SourceTree.PathOf(path);
        var expected = text.ReplaceLineEndings("\n").TrimEnd('\n') + "\n";
        var actual = File.Exists(file) ? File.ReadAllText(file).ReplaceLineEndings("\n") : "";
        if (actual == expected)
        {
            return;
        }

        if (update)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            File.WriteAllText(file, expected);
            return;
        }

        var (has, needs) = (actual.Split('\n'), expected.Split('\n'));
        var line = has.Zip(needs).TakeWhile(pair => pair.First == pair.Second).Count();
        Assert.Fail($"""
            {path}:{line + 1} is out of date.
              file: {has.ElementAtOrDefault(line)}
              code: {needs.ElementAtOrDefault(line)}
            Do not edit the file. To regenerate it, run:
              {Command}
            """);
    }
}

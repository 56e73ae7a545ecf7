using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Settings;

/// <summary>
/// A configuration file as it was read. The agent stamps what it writes with a revision and a checksum, so it can tell its own text from
/// an administrator's, which it never overwrites without a copy.
/// </summary>
internal sealed partial class ManagedFile
{
    private readonly OsAccount? _owner;
    private readonly TimeProvider _time;
    private readonly Match _stamp;

    internal ManagedFile(string path, OsAccount? owner, TimeProvider time)
    {
        Path = System.IO.Path.GetFullPath(path);
        _owner = owner;
        _time = time;
        using var rights = FileSystemIdentity.Of(owner);
        Bytes = File.Exists(Path) ? File.ReadAllBytes(Path) : [];
        Text = Encoding.UTF8.GetString(Bytes);
        _stamp = Stamp().Match(Text);
    }

    internal string Path { get; }

    internal byte[] Bytes { get; }

    internal string Text { get; }

    /// <summary>The revision in the stamp; null without one.</summary>
    internal long? Revision => _stamp.Success ? long.Parse(_stamp.Groups[1].Value, CultureInfo.InvariantCulture) : null;

    internal bool IsEdited => _stamp.Success && _stamp.Groups[2].Value != Checksum(Body);

    /// <summary>The text without the stamp.</summary>
    internal string Body => Text.Remove(_stamp.Index, _stamp.Length);

    internal bool HasCopy => File.Exists(Copy);

    private string Copy => Path + ".before-pgcluster";

    /// <summary>True if the agent last wrote this content. Later edits do not count, so that an emergency edit stays in force.</summary>
    internal bool WasWrittenWith(long revision, string body) => Revision == revision && _stamp.Groups[2].Value == Checksum(body);

    internal void Write(long revision, string body) => Replace(
        Encoding.UTF8.GetBytes(
            string.Create(CultureInfo.InvariantCulture, $"# PgCluster revision {revision}, checksum {Checksum(body)}\n{body}")),
        mayHoldSecrets: true);

    internal void Replace(byte[] content, bool mayHoldSecrets)
    {
        using var rights = FileSystemIdentity.Of(_owner);
        if (Bytes.Length > 0 && (Revision is null || IsEdited))
        {
            if (HasCopy)
            {
                File.Move(Copy, string.Create(CultureInfo.InvariantCulture, $"{Copy}-{_time.GetUtcNow():yyyyMMddTHHmmssfff}"));
            }

            DurableFile.Write(Copy, Bytes, ServerInstance.PrivateFile, _owner);
        }

        var mode = File.Exists(Path) && !OperatingSystem.IsWindows() ? File.GetUnixFileMode(Path) : ServerInstance.PrivateFile;
        DurableFile.Write(Path, content, mayHoldSecrets ? mode & ~UnixFileMode.OtherRead : mode, _owner);
    }

    /// <summary>Writes the file as the administrator's, without a copy. It may contain secrets.</summary>
    internal void Release(byte[] content)
    {
        using var rights = FileSystemIdentity.Of(_owner);
        var mode = OperatingSystem.IsWindows() ? ServerInstance.PrivateFile : File.GetUnixFileMode(Path);
        DurableFile.Write(Path, content, mode & ~UnixFileMode.OtherRead, _owner);
    }

    /// <summary>Puts the administrator's last file back. There is no copy of a file that was empty.</summary>
    internal void RestoreCopy()
    {
        using var rights = FileSystemIdentity.Of(_owner);
        Replace(HasCopy ? File.ReadAllBytes(Copy) : [], mayHoldSecrets: false);
    }

    private static string Checksum(string body) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(body)))[..16];

    [GeneratedRegex(@"^# PgCluster revision ([0-9]{1,18}), checksum ([0-9a-f]+)\r?\n", RegexOptions.Multiline)]
    private static partial Regex Stamp();
}

namespace PgCluster.Hosts;

/// <summary>The desired state of a file on a host.</summary>
/// <param name="Owner">The user that alone may read it; null for a file that every user may read.</param>
internal sealed record HostFile(string Path, string Content, OsAccount? Owner = null)
{
    public const UnixFileMode Readable = Private | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private static readonly string[] DaemonUsers = ["postgres", "pgcluster"];

    public UnixFileMode Mode { get; init; } = Owner is null ? Readable : Private;

    public bool IsCurrent => File.Exists(Path)
        && (Owner is null || (OsAccount.OwnerOf(Path) == Owner.UserId && !PasswordFile.IsOpenToOthers(Path)))
        && DurableFile.ReadDistrusting(Path, Owner ?? ControllerOf(Path)) == Content;

    /// <summary>A drop-in of a unit.</summary>
    public static HostFile DropIn(string unit, string content) => new($"/etc/systemd/system/{unit}.d/pgcluster-host.conf", content);

    /// <summary>A file's text; empty if it is missing. Root reads as the daemons' user where that user could have placed a link.</summary>
    public static string Read(string path) => path.Length == 0 ? "" : DurableFile.ReadDistrusting(path, ControllerOf(path));

    public void Write()
    {
        var writer = Owner ?? ControllerOf(Path);
        using (FileSystemIdentity.At(Path, writer))
        {
            Directory.CreateDirectory(System.IO.Path.GetDirectoryName(Path)!);
        }

        if (!Path.EndsWith('/'))
        {
            DurableFile.Write(Path, Content, Mode, writer);
        }
    }

    private static OsAccount? ControllerOf(string path) => !OsAccount.IsRoot ? null
        : DaemonUsers.Select(OsAccount.Find).OfType<OsAccount>().FirstOrDefault(user => PathControl.CanRedirect(user, path));
}

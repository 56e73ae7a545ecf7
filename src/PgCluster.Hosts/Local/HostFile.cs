namespace PgCluster.Hosts;

/// <summary>The desired state of a file on a host.</summary>
/// <param name="Owner">The user that alone may read it; null for a file of root that every user may read.</param>
internal sealed record HostFile(string Path, string Content, OsAccount? Owner = null)
{
    public const UnixFileMode Readable = Private | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    public UnixFileMode Mode { get; init; } = Owner is null ? Readable : Private;

    public bool IsCurrent => File.Exists(Path)
        && (Owner is null || (OsAccount.OwnerOf(Path) == Owner.UserId && !PasswordFile.IsOpenToOthers(Path)))
        && DurableFile.ReadOrEmpty(Path, Owner) == Content;

    /// <summary>A drop-in of a unit.</summary>
    public static HostFile DropIn(string unit, string content) => new($"/etc/systemd/system/{unit}.d/pgcluster-host.conf", content);

    public void Write()
    {
        using (FileSystemIdentity.At(Path, Owner))
        {
            Directory.CreateDirectory(System.IO.Path.GetDirectoryName(Path)!);
        }

        if (!Path.EndsWith('/'))
        {
            DurableFile.Write(Path, Content, Mode, Owner);
        }
    }
}

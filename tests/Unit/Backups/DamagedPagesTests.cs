using PgCluster.Engine.Features.Backups;
using static PgCluster.Tests.Unit.Backups.Archives;

namespace PgCluster.Tests.Unit.Backups;

/// <summary>F is a full backup and i an incremental one. D and d are the same with damaged pages. The first has the label b1.</summary>
public sealed class DamagedPagesTests
{
    [Theory]
    [InlineData("FiF", RecoveryPurposes.Restore, "b3", CheckStatus.Passed)]
    [InlineData("FiD", RecoveryPurposes.Restore, "b2", CheckStatus.Passed)]
    [InlineData("Fdi", RecoveryPurposes.Restore, "b1", CheckStatus.Passed)]
    [InlineData("Did", RecoveryPurposes.Restore, "b2", CheckStatus.Warning)]
    [InlineData("DD", RecoveryPurposes.Restore, "b2", CheckStatus.Failed)]
    [InlineData("FD", RecoveryPurposes.LostWrites, "b1", CheckStatus.Passed)]
    [InlineData("FD", RecoveryPurposes.ScheduledTest, "b2", CheckStatus.Failed)]
    public void Only_a_test_prefers_a_newer_backup_to_an_intact_one(string kinds, string purpose, string label, CheckStatus status)
    {
        var survey = Survey(BackupsOf(kinds), [Wal(1, 9)]);

        var backup = BackupChoice.For(new("id", purpose), survey).Backup;

        Assert.Equal((label, status), (backup.Label, DamagedPages.OfRestore(backup, survey, engineRefuses: true).Status));
    }

    [Theory]
    [InlineData("FFF", null)]
    [InlineData("FFD", null)]
    [InlineData("FFDD", 3)]
    [InlineData("FDDD", 4)]
    [InlineData("FDDF", null)]
    [InlineData("DDD", null)]
    public void Expiry_keeps_the_last_intact_full_backup(string kinds, int? kept) =>
        Assert.Equal(kept, DamagedPages.LastIntact(Catalog(BackupsOf(kinds), []), kept: 2)?.Kept);

    private static ClusterBackup[] BackupsOf(string kinds) =>
    [
        .. kinds.Select((kind, index) => Backup((ulong)index + 1) with
        {
            Type = char.IsUpper(kind) ? BackupType.Full : BackupType.Incremental,
            Prior = char.IsUpper(kind) ? null : $"b{index}",
            HasDamagedPages = kind is 'D' or 'd',
        }),
    ];
}

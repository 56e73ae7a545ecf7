using System.Buffers.Binary;
using System.Numerics;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class ControlFileTests : ParserProperties
{
    private const string Printed = """
        pg_control version number:            1300
        Catalog version number:               202209061
        Database system identifier:           7301234567890123456
        Database cluster state:               shut down in recovery
        pg_control last modified:             Mon 01 Jan 2024 10:11:12 AM UTC
        Latest checkpoint location:           16/B374D848
        Latest checkpoint's REDO location:    16/B374D810
        Latest checkpoint's REDO WAL file:    000000020000001600000000
        Latest checkpoint's TimeLineID:       2
        Latest checkpoint's PrevTimeLineID:   1
        """;

    [Fact]
    public void Reads_what_pg_controldata_prints() => Assert.Equal(
        new ControlFile(ControlState.ShutDownInRecovery, 7301234567890123456, Lsn.Parse("16/B374D848"), 2), ControlFile.ParseText(Printed));

    [Theory]
    [InlineData("Database cluster state:               shut down in recovery", "Database cluster state: asleep")]
    [InlineData("Latest checkpoint location", "Where")]
    public void Unrecognized_output_is_an_error(string from, string to) =>
        Assert.Equal(
            Reason.PostgresUnavailable,
            Assert.Throws<PgClusterException>(() => ControlFile.ParseText(Printed.Replace(from, to, StringComparison.Ordinal))).Reason);

    [Theory]
    [InlineData(ControlState.ShutDown, true)]
    [InlineData(ControlState.ShutDownInRecovery, true)]
    [InlineData(ControlState.Startup, false)]
    [InlineData(ControlState.ShuttingDown, false)]
    [InlineData(ControlState.InCrashRecovery, false)]
    [InlineData(ControlState.InArchiveRecovery, false)]
    [InlineData(ControlState.InProduction, false)]
    public void The_binary_control_file_is_parsed(object state, bool clean)
    {
        var control = ControlFile.TryParse(Make(1300, (int)(ControlState)state, 288));
        Assert.Equal(new ControlFile((ControlState)state, 42, Lsn.Parse("1/2000028"), 7), control);
        Assert.Equal(clean, control!.IsClean);
        Assert.Equal(clean, control.ToShutdown().Clean);
    }

    [Fact]
    public void A_torn_short_or_unknown_file_is_rejected()
    {
        var torn = Make(1300, 6, 288);
        torn[33] ^= 1;
        Assert.Null(ControlFile.TryParse(torn));
        Assert.Null(ControlFile.TryParse(Make(1300, 6, 288).AsSpan(0, 300)));
        Assert.Null(ControlFile.TryParse(Make(1200, 6, 288)));
        Assert.NotNull(ControlFile.TryParse(Make(1700, 6, 288)));
        Assert.NotNull(ControlFile.TryParse(Make(1800, 6, 296)));
    }

    [Theory]
    [InlineData(1800, 136)]
    [InlineData(1905, 144)]
    public void The_minimum_recovery_point_is_read_where_the_version_has_it(uint version, int offset)
    {
        var positions = ControlFile.ParsePositions(Make(version, 5, 304, recoveryAt: offset));

        Assert.Equal(new WalPosition(8, new Lsn(0x1_0300_0000)), positions[^1]);
    }

    protected override Task TryAsync(Random random)
    {
        var bytes = Make(1300, random.Next(7), 288)[..600];

        // Damage either makes the file invalid, or changes none of its values.
        Assert.Contains(
            ControlFile.TryParse(Damage(random, bytes)), new[] { null, Assert.IsType<ControlFile>(ControlFile.TryParse(bytes)) });
        AssertNoneOr<PgClusterException>(Record.Exception(() => ControlFile.ParseText(Damage(random, Printed))));
        return Task.CompletedTask;
    }

    /// <summary>A pg_control file with the system identifier 42, its checkpoint at 1/2000028, and timeline 7.</summary>
    /// <param name="version">pg_control_version: 1300 for PostgreSQL 13 to 16, 1700 for 17, 1800 for 18, and 1905 for 19.</param>
    /// <param name="state">The number of a <see cref="ControlState"/>.</param>
    /// <param name="checksumAt">The offset of the CRC, which covers all bytes before it.</param>
    /// <param name="recoveryAt">The offset of the minimum recovery point 1/3000000 on timeline 8; null for none.</param>
    private static byte[] Make(uint version, int state, int checksumAt, int? recoveryAt = null)
    {
        var bytes = new byte[8192];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, 42);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(8), version);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(16), state);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(32), 0x1_0200_0028);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(48), 7);
        if (recoveryAt is { } at)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(at), 0x1_0300_0000);
            BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(at + 8), 8);
        }

        var crc = uint.MaxValue;
        foreach (var b in bytes.AsSpan(0, checksumAt))
        {
            crc = BitOperations.Crc32C(crc, b);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(checksumAt), ~crc);
        return bytes;
    }
}

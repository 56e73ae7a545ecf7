namespace PgCluster.Tests.Simulation.Postgres;

/// <summary>A replication connection. Each end learns of the other's end by a message, or by its timeout.</summary>
internal sealed class ReplicationLink(Postmaster sender, Postmaster receiver, ServerConfiguration configuration)
{
    public Postmaster Sender => sender;

    public Postmaster Receiver => receiver;

    /// <summary>The receiver's settings when it connected.</summary>
    public ServerConfiguration Configuration => configuration;

    /// <summary>Where the sender's WAL ended when it accepted the connection.</summary>
    public Lsn CatchUpTo { get; set; }

    /// <summary>As the sender has been told.</summary>
    public Lsn Flushed { get; set; }

    /// <inheritdoc cref="Flushed"/>
    public Lsn Replayed { get; set; }

    public bool IsStreaming => Flushed >= CatchUpTo;

    public void ToReceiver(Action arrive) => sender.Server.World.Network.Send(sender.Server.Host, receiver.Process, arrive);

    public void ToSender(Action arrive) => sender.Server.World.Network.Send(receiver.Server.Host, sender.Process, arrive);

    /// <summary>Calls <paramref name="close"/> at one end when the other has been silent for too long, or resets the connection.</summary>
    public static void Supervise(Postmaster own, Postmaster other, Func<bool> isOpen, Action close)
    {
        var silentChecks = 0;
        Schedule();

        void Schedule() => own.Later(own.Server.ReplicationTimeout / 4, () =>
        {
            var connects = own.Server.World.Network.Connects(own.Server.Host, other.Server.Host);

            // A WAL receiver that waits for its disk sends no replies.
            var isStuck = other.Phase == Phase.Standby && other.Server.Disk.IsHung;
            silentChecks = connects && other.Process.IsRunning && !isStuck ? 0 : silentChecks + 1;
            if (silentChecks > 4 || (connects && !other.Process.IsAlive))
            {
                close();
            }
            else if (isOpen())
            {
                Schedule();
            }
        });
    }
}

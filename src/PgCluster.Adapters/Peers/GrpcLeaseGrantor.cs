using PgCluster.Protos.V1;

namespace PgCluster.Adapters.Peers;

/// <summary>A node's grant of the standby lease over gRPC.</summary>
internal sealed class GrpcLeaseGrantor(LeaseGrantor.LeaseGrantorClient grantor) : ILeaseGrantor
{
    public async Task<string> RenewGrantAsync(string leader, TimeSpan length, CancellationToken cancellationToken)
    {
        var request = new RenewGrantRequest { Leader = leader, LengthMs = (long)Math.Ceiling(length.TotalMilliseconds) };
        return (await grantor.RenewGrantAsync(request, cancellationToken: cancellationToken)).Grant;
    }

    public async Task<string?> GetRevokedGrantAsync(CancellationToken cancellationToken) =>
        await grantor.GetRevokedGrantAsync(new(), cancellationToken: cancellationToken) is { Grant: { Length: > 0 } grant } ? grant : null;
}

using System.Globalization;

namespace PgCluster.Engine.Managers.Patroni;

/// <summary>Sends requests to the REST API of a Patroni member.</summary>
internal interface IPatroniTransport : IDisposable
{
    /// <param name="json">The body; null for none.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.PatroniUnavailable"/>: there is no response.</exception>
    Task<PatroniResponse> SendAsync(
        HostPort member, string method, string path, string? json, TimeSpan timeout, CancellationToken cancellationToken);
}

internal sealed record PatroniResponse(int Status, string Body)
{
    private const int MostCharacters = 200;

    /// <summary>The status and the beginning of the body, in one line.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"HTTP {Status}")
        + (Body.Trim().ReplaceLineEndings(" ") is { Length: > 0 } text ? $": {text[..Math.Min(text.Length, MostCharacters)]}" : "");
}

using Microsoft.Extensions.Logging;

namespace PgCluster.Adapters.Certificates;

/// <summary>
/// Accepts an external certificate that another tool has renewed on this host, and reloads PostgreSQL or PgBouncer. A reload keeps all
/// connections.
/// </summary>
/// <param name="host">The name of this host's node, or of its pooler if it has no node.</param>
/// <param name="program">The program's name.</param>
/// <param name="address">The address at which it presents the certificate.</param>
internal sealed partial class CertificateRenewal(
    ClusterConfig config, string host, string program, HostPort address, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private string? _loggedFault;

    /// <summary>Runs until cancelled. It returns at once without an external certificate.</summary>
    public async Task RunAsync(Func<CancellationToken, Task> reload, CancellationToken cancellationToken)
    {
        // The certificate that the program presents, or was last reloaded for. A program that is configured to present another one is
        // reloaded only once for each file. The check ApplicationCertificate reports it.
        string? handled = null;
        while (config.Certificate.IsExternal)
        {
            await Task.Delay(time.AlignToTick(Interval), time, cancellationToken);

            // The certificate is read first, so that the accepted copy is at least as new when the program reloads.
            var wanted = CertificateFiles.ThumbprintOfExternal(config);
            if (!TryAccept())
            {
                continue;
            }

            if (wanted is not null && wanted != handled && await TryApplyAsync(wanted, reload, cancellationToken))
            {
                handled = wanted;
            }
        }
    }

    private bool TryAccept()
    {
        var fault = AcceptedCertificate.Refresh(config, host, config.Certificate.AcceptedFile, time.GetUtcNow());
        if (fault is not null && fault != _loggedFault)
        {
            LogNotReloaded(logger, program, fault);
        }

        _loggedFault = fault;
        return fault is null;
    }

    private async Task<bool> TryApplyAsync(string wanted, Func<CancellationToken, Task> reload, CancellationToken cancellationToken)
    {
        var ports = new ServedCertificates(config.Postgres.ConnectTimeout, time);
        if (await ports.OfPostgresAsync(program, address, cancellationToken) is not { Thumbprint.Length: > 0 } served)
        {
            return false;
        }

        if (served.Thumbprint == wanted)
        {
            return true;
        }

        using var limit = new TimeLimit(Interval, time, cancellationToken);
        try
        {
            await reload(limit.Token);
            LogReloaded(logger, program, config.Certificate.CertFile);
            return true;
        }
        catch (Exception e) when (e is PgClusterException || (e is OperationCanceledException && limit.IsOver))
        {
            LogNotReloaded(logger, program, e.Message);
            return false;
        }
    }

    [LoggerMessage(5026, LogLevel.Information, "Reloaded {Program}, which did not present the certificate in {File}")]
    private static partial void LogReloaded(ILogger logger, string program, string file);

    [LoggerMessage(5027, LogLevel.Warning, "Could not reload {Program} for its new certificate: {Error}")]
    private static partial void LogNotReloaded(ILogger logger, string program, string error);
}

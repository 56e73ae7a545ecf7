using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Hosts;

/// <summary>Writes this host's <see cref="AcceptedCertificate"/> before its servers start or reload.</summary>
internal sealed class CertificateCopy(HostPlan plan)
{
    public void Plan()
    {
        if (!plan.Host.PresentsExternal)
        {
            return;
        }

        var files = plan.Host.Config.Certificate;
        var chain = plan.Wanted(files.CertFile);
        var key = plan.Wanted(files.KeyFile);
        var hasCopy = File.Exists(files.AcceptedFile);

        // A server does not start without the copy, so an expired certificate is better than none.
        var certificate = new ExternalCertificate(chain, plan.Wanted(files.CaFile)) { Key = key, MayHaveExpired = !hasCopy };
        var fault = AcceptedCertificate.FindFault(plan.Host.Config, plan.Host.Name, certificate, plan.Time.GetUtcNow());
        if (fault is null)
        {
            PlanWrite(plan.Resolve(new(files.AcceptedFile, AcceptedCertificate.TextOf(chain, key), FileOwner.Daemons)));
        }
        else if (!hasCopy)
        {
            plan.Checks.Add(CertificateChecks.Failed(
                $"{plan.Host.Name} cannot serve applications with {files.CertFile}: {fault}", "correct the files of [certificate]"));
        }
    }

    private void PlanWrite(HostFile copy)
    {
        if (copy.IsCurrent)
        {
            return;
        }

        plan.Add("certificate", $"write {copy.Path}", () =>
        {
            PrivateDirectory.Create(CertificateConfig.AcceptedFolder, plan.Account);
            copy.Write();
        });
    }
}

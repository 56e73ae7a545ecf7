using System.Globalization;
using PgCluster.Engine.Restart;

namespace PgCluster.Adapters.Postgres;

/// <content>A standby that has less of a setting than its primary does not start: the agent raises it.</content>
internal sealed partial class LocalPostgresServer
{
    private string[] ConfigArguments => PackagedServer.Arguments(PostgresBinaries.ReadMajor(_options.DataDirectory), FindConfigFile());

    /// <summary>
    /// Gives a standby that ended while it was starting what pg_control says it needs. Not before each start: what a server would start with is known to its own program only, and
    /// that takes as long as the start.
    /// </summary>
    /// <returns>False when that was not what it lacked.</returns>
    private async Task<bool> RaiseLimitsAsync(CancellationToken cancellationToken)
    {
        if (!File.Exists(InData(StandbySignal)))
        {
            return false;
        }

        await _gate.WaitAsync(cancellationToken);
        try
        {
            var needed = (await ControlData.ReadAsync(_options.DataDirectory, FindBinDirectory(), Owner, _time, cancellationToken)).Limits;
            var tools = Tools();
            var own = await Task.WhenAll(needed.Keys.Select(async name => KeyValuePair.Create(
                name, long.Parse(await tools.ReadSettingAsync(name, ConfigArguments, cancellationToken), CultureInfo.InvariantCulture))));
            var shortages = StandbyLimits.Compare(own.ToDictionary(StringComparer.Ordinal), needed);
            foreach (var (setting, has, needs) in shortages)
            {
                EditAutoConf_NeedsGate(conf => conf.Set(setting, needs.ToString(CultureInfo.InvariantCulture)));
                PostgresLog.Raised(_logger, _options.NodeName, setting, has, needs);
            }

            return shortages.Count > 0;
        }
        catch (PgClusterException)
        {
            // Why the server did not start says more than why this could not be found out.
            return false;
        }
        finally
        {
            _gate.Release();
        }
    }
}

using System.Net;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// How many connections one listener has. Without a limit whoever connects fast enough would take the files that the agent needs to reach
/// etcd; without one for each address, the places of all others.
/// </summary>
internal sealed class ConnectionLimit
{
    internal const int Most = 2048;
    internal const int MostOfOneAddress = 1024;

    private readonly Lock _sync = new();
    private readonly Dictionary<IPAddress, int> _open = [];
    private int _all;

    /// <summary>Counts one more; false when there is no room for it.</summary>
    internal bool TryEnter(IPAddress address)
    {
        lock (_sync)
        {
            var own = _open.GetValueOrDefault(address);
            if (_all == Most || own == MostOfOneAddress)
            {
                return false;
            }

            (_all, _open[address]) = (_all + 1, own + 1);
            return true;
        }
    }

    internal void Leave(IPAddress address)
    {
        lock (_sync)
        {
            _all--;
            if (--_open[address] == 0)
            {
                _open.Remove(address);
            }
        }
    }
}

# For the scenarios whose hosts are at the sites $main and $remote.
$nowhere = 'lladdr 02:00:00:00:00:ff'

# Sends the frames between the sites to an address that no host has. A witness reaches both.
function Set-Link([switch] $Cut) {
    if (-not $Cut) { ip neighbour flush dev br0 nud permanent }
    foreach ($name in $main + $remote) {
        $others = ($name -in $main ? $remote : $main) -replace 'pg0', '10.0.0.1'
        ssh $name "for ip in $others; do $($Cut ? "ip neighbour replace `$ip $nowhere" : 'ip neighbour flush to $ip nud all') dev eth0; done"
    }
}

# Puts the workstation on the other side of a cut link than these hosts.
function Hide-Host([string[]] $Names) { $Names | ForEach-Object { ip neighbour replace "10.0.0.1$($_[-1])" (-split $nowhere) dev br0 } }

function Get-Upstream { (Get-PgClusterNode | Where-Object IsRemote).Upstream }

function Get-Cause { Test-PgCluster -Detailed -Skip StoreRoles, FailoverTime | Where-Object { $_.Status -ne 'Passed' -and -not $_.CausedBy } }

function Wait-Write([string] $Uri) {
    Wait-Until { Test-Program { timeout 10 psql -Xc "INSERT INTO writes VALUES ('probe', 1)" $Uri } } 'a write' -BudgetSec 60
}

function Wait-Standby { Wait-Until { try { (Get-PgCluster).SynchronousStandbys.Count -eq 2 } catch { $false } } 'both synchronous standbys' }

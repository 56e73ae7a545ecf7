# For the scenarios that upgrade Debian 13 hosts from PostgreSQL 17 to 18.

$ConfirmPreference = 'None'
$hosts = 'pg01', 'pg02', 'pg03'

# Runs a shell script on these hosts in parallel. Returns the output of each after its name.
function Invoke-OnHost([string[]] $Names, [string] $Script) {
    $Names | ForEach-Object -Parallel {
        $output = ssh $_ "set -e; exec 2>&1; cd /; export DEBIAN_FRONTEND=noninteractive; $using:Script"
        if ($LASTEXITCODE) {
            throw "${_}: $output"
        }
        "${_}: $output"
    } | Sort-Object
}

# See next-version.sh.
function Add-PackageSource([string[]] $Names, [string] $Suite) {
    $null = Invoke-OnHost $Names "echo 'deb [trusted=yes] file:/opt/repository/$Suite ./' >>/etc/apt/sources.list"
}

function Get-ServerPackage([string[]] $Names) {
    Invoke-OnHost $Names 'dpkg --get-selections "postgresql-1*" | sed -n "s/\t\+install//p"'
}

function Get-ServerVersion {
    Invoke-OnHost (Get-PgClusterNode).Name 'runuser -u postgres -- psql -XAtc "SHOW server_version_num" | cut -c 1-2'
}

function Get-ServiceProcess {
    Invoke-OnHost $hosts 'systemctl show -p MainPID etcd pgbouncer pgcluster-supervise; head -n 1 /run/postgresql/.s.PGSQL.5432.lock'
}

function Initialize-Table {
    psql -Xqc 'CREATE TABLE writes (writer text, id int)' (Get-Uri (Get-Address pg01))
    Invoke-AsPostgres 'CREATE TABLE orders AS SELECT generate_series(1, 100) AS id'
    Clear-ColumnOption
}

# PostgreSQL 17.12 gives every new column the option pg_attver, which pg_upgrade 18.6 cannot restore. A rehearsal on the schema alone
# would create the columns again, so the scenarios use -WithData or -SkipRehearsal.
function Clear-ColumnOption {
    foreach ($database in 'shop', 'postgres', 'template1') {
        $update = "UPDATE pg_attribute SET attoptions = NULL WHERE attrelid >= 16384 AND attoptions::text ~ 'pg_attver'"
        Invoke-AsPostgres "\c $database`n$update"
    }
}

# Purges the old version under clients, reboots the primary's host, and adds a host that never had the old version.
function Measure-Aftermath {
    $seen.Purge = Measure-Task { $seen.PurgeOutput = Invoke-OnHost $hosts 'apt-get -qq purge postgresql-17 postgresql-client-17' }
    $seen.Drift = @(Get-Drift)
    $primary = (Get-PgCluster).Primary
    $seen.Reboot = Measure-Task -Stopped $primary { Restart-BedHost $primary }

    bed boot pg04
    Add-PackageSource pg04 sid
    $null = Add-PgClusterNode pg04 -Install
    Move-Primary pg04
    $seen.Drift += @(Get-Drift)
    $seen.Packages = Get-ServerPackage ($hosts + 'pg04')
    $seen.Versions = Get-ServerVersion
    $seen.Rows = Invoke-AsPostgres 'SELECT count(*) FROM orders'
    $seen.Problems = @(Get-Problem)
}

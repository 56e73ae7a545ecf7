# For the scenarios that maintain the cluster shop.

# Gives the hosts that boot from now on the same /mnt/backup.
function Mount-Repository {
    $env:BED_OPTIONS += " --bind=$(New-Item -ItemType Directory -Force "$env:BED/backup"):/mnt/backup"
}

function Add-BackupSection {
    Add-Content shop/cluster.toml '[backup]', 'repository = "/mnt/backup/shop"', 'passphrase_file = "backup.passphrase"'
}

# The application has its own copies of the CA and of its password, which no command updates.
function Install-Application {
    $null = New-Item -ItemType Directory -Force application
    Copy-Item shop/tls/ca.pem, shop/pgpass application
}

# Runs a script with the module of an earlier release.
function Invoke-Previous([string] $Script) {
    $command = "`$ErrorActionPreference = 'Stop'; Import-Module '$env:PREVIOUS_MODULE/PgCluster'; $Script"
    env @Pwsh -NoProfile -NonInteractive -Command $command
}

function Get-Address([string] $Name) {
    (Get-PgClusterNode $Name).Host
}

function Get-Uri([string] $Address, [string] $Role = (Get-Content -Tail 1 application/pgpass).Split(':')[3]) {
    "postgresql://$Role@${Address}:6432/shop?sslmode=verify-full&sslrootcert=$PWD/application/ca.pem&passfile=$PWD/application/pgpass" +
    '&connect_timeout=10&tcp_user_timeout=10000&keepalives_idle=2&keepalives_interval=1'
}

# Runs a task while a client writes through the pooler of each node. The pooler of -Stopped goes away meanwhile.
function Measure-Task([scriptblock] $Task, [string] $Stopped) {
    Write-Information "$(Get-Date -Format HH:mm:ss) $Task" -InformationAction Continue
    $uris = [ordered]@{}
    Get-PgClusterNode | Sort-Object { $_.Name -eq $Stopped } | ForEach-Object { $uris[$_.Name] = Get-Uri $_.Host }
    Measure-Client $uris $Task | Add-Member -PassThru -NotePropertyMembers @{ Stopped = $Stopped }
}

# Runs SQL as the superuser in the database shop of the primary.
function Invoke-AsPostgres([string] $Sql, [int] $Port = 5432) {
    $Sql | ssh (Get-Address (Get-PgCluster).Primary) "cd /; runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -p $Port shop"
}

# The steps of Update-PgCluster besides its verification.
function Get-Drift {
    Update-PgCluster -WhatIf | Where-Object Name -NE verify | ForEach-Object { "$($_.Node): $($_.Description)" }
}

# The output and errors of a program as one line, whether it fails or not.
function Get-Output([scriptblock] $Program) {
    $PSNativeCommandUseErrorActionPreference = $false
    "$(& $Program 2>&1)"
}

function Test-Program([scriptblock] $Program) {
    $null = Get-Output $Program
    $LASTEXITCODE -eq 0
}

function Invoke-Etcd([string] $Certificates, [string[]] $Arguments) {
    $endpoints = (Select-String 'https://[\d.:]+' shop/cluster.toml -AllMatches).Matches.Value -join ','
    $etcdTls = '--cacert', 'shop/etcd/ca.pem', '--cert', "$Certificates/host.pem", '--key', "$Certificates/host.key"
    Get-Output { env -i /usr/bin/etcdctl --endpoints $endpoints @etcdTls @Arguments }
}

function Get-EtcdMember {
    (Invoke-Etcd shop/etcd member, list, --write-out=json | ConvertFrom-Json).members.name | Sort-Object
}

# The address of etcd's leader. During a transfer, it can be the old or the new one, or none.
function Get-EtcdLeader {
    $members = Invoke-Etcd shop/etcd endpoint, status, --write-out=json | ConvertFrom-Json
    $leaders = $members | Where-Object { $_.Status.header.member_id -eq $_.Status.leader }
    $leaders | Select-Object -First 1 | ForEach-Object { ([uri] $_.Endpoint).Host }
}

# etcd accepts a member's own certificate only from that member's address, so this one has no address. Returns its folder.
function New-MemberCertificate([string] $Authority) {
    $folder = New-Item -ItemType Directory -Force peer
    openssl ecparam -name prime256v1 -genkey -out peer/host.key
    $signer = '-CA', "$Authority/ca.pem", '-CAkey', "$Authority/ca.key"
    openssl req -x509 -key peer/host.key -subj /CN=etcd-member -days 1 @signer -out peer/host.pem
    $folder.FullName
}

# The ports of a host that accept the credentials of a directory.
function Get-AcceptingPort([string] $Address, [string] $Directory) {
    $member = (Test-Path "$Directory/etcd-ca/ca.key") ? (New-MemberCertificate "$Directory/etcd-ca") : "$Directory/etcd"
    $folders = [ordered]@{ '2379' = "$Directory/etcd"; '2380' = $member; '8432' = "$Directory/tls"; '8433' = "$Directory/tls" }
    $folders.Keys | Where-Object {
        $port = $_
        $folder = $folders[$_]
        $protocol = $port -eq 2380 ? '--http1.1' : '--http2'
        $identity = '--cert', "$folder/host.pem", '--key', "$folder/host.key"
        Test-Program { curl -sSk $protocol --noproxy $Address --max-time 20 @identity "https://${Address}:$port/version" }
    }
    '5432 user=postgres', '5432 user=replicator', '6432 user=app' | Where-Object {
        $login = $_
        Test-Program { psql -Xwc 'SELECT 1' "host=$Address port=$login dbname=shop passfile=$Directory/pgpass" }
    }
}

# Cuts the power of a host, and returns whether another pooler accepts a write while it is off.
function Test-HostLoss([string] $Address) {
    $other = Get-Uri ((Get-PgClusterNode).Host -ne $Address)[0]
    bed cut "pg0$($Address[-1])"

    # Longer than the leader lease, which a primary without a quorum of etcd could not renew.
    Start-Sleep 12
    try {
        Wait-Until { Test-Program { timeout 10 psql -Xc "INSERT INTO writes VALUES ('loss', 1)" $other } } 'a write' -BudgetSec 45
        $true
    }
    catch {
        $false
    }
    bed boot "pg0$($Address[-1])"
    Wait-Healthy
}

# Kills a command once at each moment that -At matches, and repeats it until it finishes. Returns the moments; see Client.ps1.
# With -Once, the command is not repeated.
function Invoke-Interrupted([string] $Command, [string] $At = '.', [scriptblock] $AfterKill = {}, [switch] $Once) {
    $PSNativeCommandUseErrorActionPreference = $false
    $kills = New-Item "$env:BED/kills" -Force
    $killed = 137
    $killVariables = "KILLS=$kills", "KILL_AT=$At", "TMPDIR=$env:BED"
    $killableClient = "$PSScriptRoot/Interruption/Client.ps1"
    do {
        $output = env @killVariables setsid @Pwsh -NoProfile -NonInteractive -File $killableClient (Get-PackedModule) $Command 2>&1
        $status = $LASTEXITCODE
        if ($status -eq $killed) {
            $null = & $AfterKill
        }
    } while ($status -eq $killed -and -not $Once)
    if ($status -notin 0, $killed) {
        throw "$Command failed after the kills at $(Get-Content $kills): $output"
    }
    [IO.File]::ReadAllLines($kills) | Select-Object -Unique
}

# Interrupts a command under writers. Records the clients as NAME, the moments as NAMEKills, and the remaining drift as NAMEDrift.
function Measure-Interrupted([string] $Name, [string] $Command, [string] $Stopped) {
    $seen[$Name] = Measure-Task -Stopped $Stopped {
        $seen["${Name}Kills"] = Invoke-Interrupted "$Command -ConfigFile shop/cluster.toml"
        Get-PgClusterSession | Disconnect-PgCluster
        Connect-PgCluster shop/cluster.toml
    }
    $seen["${Name}Drift"] = @(Get-Drift)
}

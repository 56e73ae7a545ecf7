# A new user has only the files of a release, PowerShell and ssh, on the host pg07. They install the module as the tutorial says, create a
# cluster, and move its primary. One host then exchanges the .deb for the .rpm.

. "$PSScriptRoot/../Equipment/Versions.ps1"

# Runs a script in the user's PowerShell.
function Invoke-AsUser([string] $Script) {
    "`$ErrorActionPreference = 'Stop'; `$ConfirmPreference = 'None'; $Script" | ssh pg07 'cat >script.ps1'
    ssh pg07 'cd downloads && DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 /opt/powershell/bin/pwsh -NoProfile -NonInteractive ../script.ps1'
}

bed boot @hosts pg07
Add-PackageSource pg03, pg07 release
$null = Invoke-OnHost pg03, pg07 'apt-get -qq update; apt-get -qq install --no-install-recommends rpm openssh-client'
sh -c "tar -C '$env:RELEASE_POWERSHELL' -c . | ssh pg07 'mkdir /opt/powershell && tar -C /opt/powershell -x'"
scp -qr "$Repository/artifacts/release" pg07:downloads
scp -q "$env:BED/key" pg07:.ssh/id_ed25519
ssh pg07 'echo "StrictHostKeyChecking accept-new" >.ssh/config'
$seen.OtherTools = @(ssh pg07 'for tool in dotnet git psql pgcluster; do command -v $tool || true; done')
$seen.Checksums = @(ssh pg07 'cd downloads && sha256sum --check SHA256SUMS')

$tutorial = Get-Content -Raw "$Repository/docs/tutorial/first-cluster.md"
Invoke-AsUser (([regex]::Matches($tutorial, '(?m)^    (\w+-PSResource.*)') | ForEach-Object { $_.Groups[1].Value }) -join "`n")
$seen.Included = @(Invoke-AsUser '(Get-ChildItem "$((Get-Module PgCluster -ListAvailable).ModuleBase)/bin/packages").Name')
$seen.Failover = Invoke-AsUser @'
$null = New-PgCluster shop -Node pg01=10.0.0.11, pg02=10.0.0.12, pg03=10.0.0.13 -AllowFrom 10.0.0.0/24
$report = Invoke-PgFailover -To pg02
"$($report.Outcome) $((Get-PgCluster).Primary)"
'@ | Select-Object -Last 1

# Debian's rpm knows nothing of the packages that dpkg has installed.
scp -q (Get-Item "$Repository/artifacts/release/*.x86_64.rpm") pg03:/tmp/pgcluster.rpm
$null = Invoke-OnHost pg03 'dpkg --remove pgcluster; rpm --install --nodeps /tmp/pgcluster.rpm; systemctl restart "pgcluster-*.service"'
$seen.Owner = ssh pg03 'rpm --query --file "$(readlink /proc/$(systemctl show --value -p MainPID pgcluster-supervise)/exe)"'
$seen.OnRpm = Invoke-AsUser @'
$null = Connect-PgCluster shop/cluster.toml
$null = Wait-PgClusterNode -Timeout 2m
"$((Invoke-PgFailover -To pg03).Outcome) $((Get-PgCluster).Primary)"
'@ | Select-Object -Last 1

@{
    RootModule             = 'PgCluster.psm1'
    ModuleVersion          = '0.3.0'
    GUID                   = '5b0e8e0c-3f0d-4a43-9d2c-8a6f6d1c7e52'
    Author                 = 'PgCluster contributors'
    CompanyName            = 'PgCluster contributors'
    Copyright              = '(c) PgCluster contributors. Licensed under the Apache License 2.0.'
    Description            = 'Scriptable high availability for PostgreSQL: automatic failover, planned failovers that pause PgBouncer instead of disconnecting clients, backups with point-in-time recovery, rolling maintenance and online database moves. Works with PostgreSQL 14 or later, PgBouncer and etcd.'
    PowerShellVersion      = '7.6'
    CompatiblePSEditions   = @('Core')

    # Scripts use the types of the model, so it is loaded into the default context. The assemblies in bin/deps have their own.
    RequiredAssemblies     = @('bin/PgCluster.Model.dll')
    NestedModules          = @('bin/PgCluster.Cmdlets.dll')
    TypesToProcess         = @('PgCluster.Types.ps1xml')
    FormatsToProcess       = @('PgCluster.Format.ps1xml')

    CmdletsToExport        = @(
        'Add-PgClusterAccess'
        'Backup-PgCluster'
        'Compare-PgClusterSetting'
        'Compare-PgDatabase'
        'Complete-PgClusterRestore'
        'Complete-PgSwitchover'
        'Add-PgClusterNode'
        'Connect-PgCluster'
        'Disconnect-PgCluster'
        'Export-PgClusterReport'
        'Export-PgClusterSetting'
        'Get-PgBackup'
        'Get-PgCluster'
        'Get-PgClusterAccess'
        'Get-PgClusterHistory'
        'Get-PgClusterLog'
        'Get-PgClusterNode'
        'Get-PgClusterSession'
        'Get-PgClusterSetting'
        'Get-PgConnectionString'
        'Get-PgDaemon'
        'Get-PgLostWrite'
        'Get-PgNodeHealth'
        'Get-PgPlayground'
        'Get-PgPooler'
        'Get-PgQuorum'
        'Get-PgRolePlan'
        'Get-PgScheduledOperation'
        'Get-PgSwitchover'
        'Get-PgSwitchoverLog'
        'Get-PgSyncedNode'
        'Import-PgClusterSetting'
        'Initialize-PgCluster'
        'Invoke-PgElection'
        'Invoke-PgFailover'
        'Invoke-PgHandover'
        'Invoke-PgMaintenance'
        'Invoke-PgRoleAdjustment'
        'Measure-PgWriteGap'
        'New-PgCluster'
        'New-PgClusterCertificate'
        'New-PgClusterConfig'
        'New-PgPlayground'
        'New-PgSwitchover'
        'Remove-PgClusterAccess'
        'Remove-PgClusterNode'
        'Remove-PgPlayground'
        'Remove-PgScheduledOperation'
        'Repair-PgClusterNode'
        'Reset-PgClusterSetting'
        'Reset-PgSwitchover'
        'Restart-PgClusterNode'
        'Restart-PgPooler'
        'Restore-PgCluster'
        'Resume-PgCluster'
        'Resume-PgClusterNode'
        'Resume-PgPooler'
        'Select-PgCluster'
        'Set-PgClusterAccess'
        'Set-PgClusterNode'
        'Set-PgClusterSetting'
        'Show-PgCluster'
        'Start-PgSwitchover'
        'Stop-PgClusterJob'
        'Stop-PgDaemon'
        'Stop-PgSwitchover'
        'Suspend-PgCluster'
        'Suspend-PgClusterNode'
        'Suspend-PgPooler'
        'Test-PgBackup'
        'Test-PgCluster'
        'Test-PgDaemonUpgrade'
        'Test-PgDurability'
        'Test-PgFailover'
        'Test-PgNotification'
        'Test-PgSwitchover'
        'Unregister-PgCluster'
        'Update-PgDaemon'
        'Wait-PgClusterNode'
        'Wait-PgOperation'
        'Watch-PgCluster'
        'Watch-PgPrimary'
    )
    FunctionsToExport      = @()
    VariablesToExport      = @()
    AliasesToExport        = @()
    DscResourcesToExport   = @()

    PrivateData            = @{
        PSData = @{
            Tags         = @('PSEdition_Core', 'Linux', 'MacOS', 'Windows', 'PostgreSQL', 'PgBouncer', 'etcd', 'HighAvailability', 'Failover', 'Switchover', 'Migration', 'Backup', 'Cluster')
            LicenseUri   = 'https://www.apache.org/licenses/LICENSE-2.0'
            ReleaseNotes = 'See CHANGELOG.md.'
        }
    }
}

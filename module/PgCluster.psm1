# The cmdlets are compiled: bin/PgCluster.Cmdlets.dll is a nested module, and the manifest lists the exports.
Set-StrictMode -Version Latest

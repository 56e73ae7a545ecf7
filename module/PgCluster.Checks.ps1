# The tests of the container that Test-PgCluster -AsPester returns: one for each check.
param([Parameter(Mandatory)] [string] $Cluster, [Parameter(Mandatory)] [object[]] $Checks)

BeforeDiscovery {
    # A check can occur once for each node or pooler, and CI systems tell tests apart by name.
    $seen = @{}
    $cases = foreach ($check in $Checks) {
        $number = ++$seen[$check.Name]
        @{ Title = $number -gt 1 ? "$($check.Name) $number" : $check.Name; Check = $check }
    }
}

Describe 'Cluster <Cluster>' -Tag PgCluster -ForEach @{ Cluster = $Cluster } {
    It '<Title>' -ForEach $cases {
        $text = [PgCluster.VisibleText]::Of($Check.Evidence + ($Check.Remedy ? " -> $($Check.Remedy)" : ''))
        switch ($Check.Status) {
            Failed { throw $text }
            Warning { Set-ItResult -Skipped -Because "of a warning: $text" }
        }
    }
}

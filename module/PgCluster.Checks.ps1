# The tests of the container that -AsPester returns: one for each check.
param([Parameter(Mandatory)] [string] $Subject, [Parameter(Mandatory)] [object[]] $Checks, [string] $Cluster)

BeforeDiscovery {
    # A check can occur once for each node or pooler, and CI systems tell tests apart by name.
    $seen = @{}
    $cases = foreach ($check in $Checks) {
        $number = ++$seen[$check.Name]
        @{ Title = $number -gt 1 ? "$($check.Name) $number" : $check.Name; Check = $check }
    }
}

Describe '<Subject>' -Tag PgCluster -ForEach @{ Subject = $Subject } {
    It '<Title>' -ForEach $cases {
        $text = [PgCluster.VisibleText]::Of($Check.Evidence + ($Check.Remedy ? " -> $($Check.Remedy)" : ''))
        switch ($Check.Status) {
            Failed { throw $text }
            Warning { Set-ItResult -Skipped -Because "of a warning: $text" }
        }
    }
}

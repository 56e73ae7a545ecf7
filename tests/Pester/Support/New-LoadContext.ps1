# Returns a load context for assemblies that target a newer .NET than PowerShell's. They get PowerShell's version of each system library.
param([Parameter(Mandatory)] [string] $Name)

$context = [Runtime.Loader.AssemblyLoadContext]::new($Name, $true)
$context.add_Resolving({
        param($Context, $Wanted)
        if ($Wanted.Name -like 'System.*') {
            [Runtime.Loader.AssemblyLoadContext]::Default.LoadFromAssemblyName($Wanted.Name)
        }
    })
$context

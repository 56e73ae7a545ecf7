# What scripts and programs can rely on, as lines of "kind name: member member ...". Released.txt is this output for the last release:
#   pwsh tests/Pester/Cmdlets/Module/Get-Surface.ps1 artifacts/module/PgCluster/VERSION/PgCluster.psd1 artifacts/bin \
#       > tests/Pester/Cmdlets/Module/Released.txt
param([Parameter(Mandatory)] [string] $Manifest, [Parameter(Mandatory)] [string] $Bin)

$ErrorActionPreference = 'Stop'
$module = Import-Module (Convert-Path $Manifest) -PassThru
$agent = Join-Path $module.ModuleBase 'bin/agent/pgcluster'
$types = [Collections.Generic.List[type]]::new()

function Write-Line([string] $Name, [string[]] $Members) {
    "${Name}: $([Collections.Generic.SortedSet[string]]::new([string[]]@($Members -ne ''), [StringComparer]::Ordinal))".TrimEnd()
}

# Returns the name of a type. A PgCluster type is also added to $types, because its members are part of the surface too.
function Use-Type([type] $Type) {
    if ($Type.HasElementType) { return (Use-Type $Type.GetElementType()) + ($Type.IsArray ? '[]' : '&') }
    if ($Type.IsGenericType) { return "$($Type.Name.Split('`')[0])<$($Type.GenericTypeArguments.ForEach{ Use-Type $_ } -join ',')>" }
    if ($Type.FullName -like 'PgCluster.*' -and -not $types.Contains($Type)) { $types.Add($Type) }
    $Type.Name
}

# Name=Alias, Name@Position, Name|Value and Name|Property for the pipeline, Name? where it may be left out.
foreach ($cmdlet in $module.ExportedCmdlets.Values) {
    Write-Line "cmdlet $($cmdlet.Name)" @(
        foreach ($output in $cmdlet.OutputType) { if ($output.Type) { '>' + (Use-Type $output.Type) } }
        foreach ($parameter in $cmdlet.Parameters.Values) {
            $name = $parameter.Name
            if ($name -in [Management.Automation.PSCmdlet]::CommonParameters) { continue }
            $name
            $null = Use-Type $parameter.ParameterType
            foreach ($alias in $parameter.Aliases) { "$name=$alias" }
            foreach ($set in $parameter.ParameterSets.Values) {
                if (-not $set.IsMandatory) { "${name}?" }
                if ($set.Position -ge 0) { "$name@$($set.Position)" }
                if ($set.ValueFromPipeline) { "$name|Value" }
                if ($set.ValueFromPipelineByPropertyName) { "$name|Property" }
            }
        })
}

# The types that the cmdlets take and return. The list grows during the loop.
$null = Use-Type ([PgCluster.PgClusterException])
for ($i = 0; $i -lt $types.Count; $i++) {
    $type = $types[$i]
    Write-Line "output $($type.FullName)" @(
        if ($type.IsEnum) { foreach ($name in $type.GetEnumNames()) { "$name=$([long]$type::$name)" } }
        foreach ($property in $type.GetProperties()) { "$($property.Name):$(Use-Type $property.PropertyType)" }
        foreach ($data in Get-TypeData $type.FullName) { $data.Members.Keys })
}

# The public API of the two libraries. Name= marks a setter, :Name a base type, and ? an optional parameter.
$context = & "$PSScriptRoot/../../Support/New-LoadContext.ps1" surface
$types.Clear()
$libraries = foreach ($name in 'PgCluster.Switchover', 'PgCluster.Handoff') {
    $context.LoadFromAssemblyPath((Get-Item "$Bin/$name/*/$name.dll" | Sort-Object LastWriteTime)[-1].FullName)
}
Get-ChildItem (Join-Path $module.ModuleBase 'bin/deps') -Filter *.dll | Where-Object BaseName -NotIn $libraries.GetName().Name |
    ForEach-Object { $null = $context.LoadFromAssemblyPath($_.FullName) }
$types.AddRange([type[]]$libraries.GetExportedTypes())
for ($i = 0; $i -lt $types.Count; $i++) {
    $type = $types[$i]
    Write-Line "library $($type.FullName)" @(
        foreach ($base in @($type.BaseType) + $type.GetInterfaces()) { if ($base.IsPublic -and -not $type.IsEnum) { ":$($base.Name)" } }
        foreach ($member in $type.GetMembers('Public, Instance, Static, DeclaredOnly')) {
            # Users only receive the types of other assemblies, so their constructors with parameters are not part of the surface.
            if ($member -is [Reflection.ConstructorInfo] -and $type.Assembly -notin $libraries -and $member.GetParameters()) { continue }
            if ($member -is [Reflection.PropertyInfo]) {
                "$($member.Name):$(Use-Type $member.PropertyType)"
                if ($member.SetMethod.IsPublic) { "$($member.Name)=" }
            }
            elseif ($member -is [Reflection.FieldInfo] -and -not $member.IsSpecialName) {
                $type.IsEnum ? "$($member.Name)=$($member.GetRawConstantValue())" : $member.Name
            }
            elseif ($member -is [Reflection.MethodBase] -and $member.Name -notmatch '^([gs]et_|op_|<|Equals$|GetHashCode$|ToString$)') {
                $parameters = $member.GetParameters().ForEach{ "$($_.Name):$(Use-Type $_.ParameterType)$($_.IsOptional ? '?' : '')" }
                "$($member.Name)($($parameters -join ','))$(if ($member.ReturnType) { Use-Type $member.ReturnType })"
            }
        })
}
$context.Unload()

# The flags of a command and of all its subcommands, from their help. The global flags are listed only for the program itself.
function Write-Command([string[]] $Words) {
    $help = (& $agent @Words --help) -join "`n"
    $options, $commands = ($help -split '(?m)^Options:')[1] -split '(?m)^Commands:'
    $flags = [regex]::Matches($options, '(?m)(?<=^  (-\S+, )*)-[\w?-]+').Value
    Write-Line "command pgcluster $Words".TrimEnd() @($flags.Where{ -not $Words -or $_ -notin '-?', '-h', '--help', '-c', '--config-file', '--json' })
    foreach ($command in [regex]::Matches("$commands", '(?m)(?<=^  ([\w-]+, )*)[\w-]+')) { Write-Command ($Words + $command.Value) }
}
Write-Command @()

# The keys of each table of the configuration, including those in comments. Variables and flags are named after the keys.
foreach ($section in (New-PgClusterConfig -Name demo -Node 'pg01=127.0.0.1' | Out-String) -split '(?m)^(?=\[)' -like '`[*') {
    Write-Line "configuration $($section.Split("`n")[0].Trim())" @([regex]::Matches($section, '(?m)(?<=^(# ?)?)\w+(?= =)').Value)
}

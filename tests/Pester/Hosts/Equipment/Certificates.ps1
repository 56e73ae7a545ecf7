# The CAs of a company, which are not PgCluster's. Each file is NAME.pem or NAME.key in the current directory.

# Creates a root CA, or an intermediate one.
function New-Authority([string] $Name, [string] $Issuer) {
    $signer = $Issuer ? @('-CA', "$Issuer.pem", '-CAkey', "$Issuer.key") : @()
    openssl ecparam -name prime256v1 -genkey -noout -out "$Name.key"
    openssl req -x509 -key "$Name.key" -subj "/CN=$Name" -days 900 @signer -out "$Name.pem"
}

# Creates a certificate for servers and clients. Without a subject, it has no common name, which etcd's HTTP gateway requires.
function New-Certificate([string] $Name, [string] $Issuer, [string[]] $For, [string] $Subject = '/O=Example', [int] $Days = 365) {
    $extensions = "subjectAltName=$($For -join ',')", 'basicConstraints=CA:FALSE', 'extendedKeyUsage=serverAuth,clientAuth'
    $options = @('-subj', $Subject, '-days', $Days, '-CA', "$Issuer.pem", '-CAkey', "$Issuer.key")
    $options += $extensions | ForEach-Object { '-addext', $_ }
    openssl ecparam -name prime256v1 -genkey -noout -out "$Name.key"
    openssl req -x509 -key "$Name.key" @options -out "$Name.pem"
}

# Writes a file on a host.
function Set-HostFile([string] $Name, [string] $Path, [string[]] $Lines, [string] $Owner = 'root', [string] $Mode = '644') {
    $Lines | ssh $Name "install -D -o $Owner -g $Owner -m $Mode /dev/stdin $Path"
}

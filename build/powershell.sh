#!/usr/bin/env bash
#
# Installs PowerShell as artifacts/tools/pwsh. It is the oldest release that the module supports, on its own .NET runtime, which the SDK lacks.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=7.6.11
tools=$PWD/artifacts/tools
root=$tools/powershell
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

echo "installing PowerShell $version in artifacts/tools" >&2
rm -rf "$root" "$tools/pwsh"
dotnet tool install PowerShell --version $version --tool-path "$work/tool"
mkdir -p "$tools"
mv "$work/tool/.store/powershell/$version/powershell/$version/tools/net10.0/any" "$root"

system=$(dotnet --info | sed -nE 's/^ *RID: +.*-([^-]+)$/linux-\1/p')
cp build/PowerShellRuntime.proj "$work/Runtime.csproj"
dotnet restore "$work/Runtime.csproj" -p:System="$system" --packages "$work/packages"
package=$(echo "$work/packages/microsoft.netcore.app.runtime.$system"/*)
framework=$root/dotnet/shared/Microsoft.NETCore.App/${package##*/}
resolver=$root/dotnet/host/fxr/${package##*/}
mkdir -p "$framework" "$resolver"
cp "$package/runtimes/$system"/{lib/net10.0,native}/* "$framework"
mv "$framework/libhostfxr.so" "$resolver"
cp "$(readlink -f "$(command -v dotnet)")" "$root/dotnet"

# PowerShell starts this file for its jobs too. DOTNET_ROOT would also affect the other programs that it starts.
cat >"$root/unix/pwsh" <<'LAUNCHER'
#!/bin/sh
home=$(dirname "$(readlink -f "$0")")
exec "$home/../dotnet/dotnet" "$home/pwsh.dll" "$@"
LAUNCHER
chmod -R a+rX "$root"
chmod +x "$root/unix/pwsh"
ln -s powershell/unix/pwsh "$tools/pwsh"

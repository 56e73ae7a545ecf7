#!/usr/bin/env bash
#
# Installs what a machine lacks to build, test and demonstrate PgCluster, and hands over to the tasks in build/. Needs bash and the .NET 11
# SDK; what else is missing it installs on Debian and Ubuntu, and names elsewhere.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

usage() {
    cat <<'USAGE'
usage: ./build.sh TASK

  demo [--json]   Run a planned failover under sixteen writers on a local three-node cluster. With --json, end with one JSON object.
  test            Run the unit tests, a few simulations, and a tour of the cmdlets on a real cluster. The last line is "Total: …".
    DIRECTORY …     Run the tests of these directories, except the soak tests. A DIRECTORY is a path such as tests/Integration/Backups,
                    or its end, such as Backups or Hosts/Sites. It selects every match in any suite, with all that is below it.
    --quick [SECONDS]  Run the short integration tests with the native agent. Start no further job after SECONDS.
    --changed       Run the tour, the short integration tests, and the directories that the differences from the main branch touch.
    --all [DIRECTORY …] [--except DIRECTORY …]   Run all tests except the soak tests. A repeated command runs only what has not passed.
    --soak [DIRECTORY …] [--except DIRECTORY …]  The same for the long-running and the repetitive tests.
    --servers NAME  Run the integration tests with the servers of another Debian release: bookworm, trixie or sid.
                    Put it before --all, --soak or the directories.
  build           Build all projects, with the analyzers, and check the shell scripts.
  install         Install the PowerShell module for the current user, or for all users with --scope all.
  agent           Compile the native agent into artifacts/native.
  pack            Build the packages in artifacts/packages.
  release         Build all files of a release in artifacts/release, for amd64 and arm64.
  clean           Remove all build output.

In PowerShell, run ./build.ps1 TASK.
USAGE
}

say() { printf '%s\n' "$*" >&2; }

die() {
    say "build.sh: $*"
    exit 1
}

# --- what has to be there --------------------------------------------------------------------------------------------------------------

need_dotnet() {
    if ! command -v dotnet >/dev/null && [ -x "$HOME/.dotnet/dotnet" ]; then
        export DOTNET_ROOT="$HOME/.dotnet" PATH="$HOME/.dotnet:$PATH"
    fi
    command -v dotnet >/dev/null ||
        die "the .NET 11 SDK is missing: there is no 'dotnet' on the PATH. Install the package dotnet-sdk-11.0, or the SDK from Microsoft's .NET download page."
    dotnet --list-sdks | grep -q '^11\.' ||
        die "the .NET 11 SDK is missing: 'dotnet' is there, but 'dotnet --list-sdks' names no 11.x. Install the package dotnet-sdk-11.0."
}

# Debian keeps the servers of each major version in a folder of their own, off the PATH.
have_postgres() {
    local postgres
    for postgres in $(command -v postgres || true) /usr/lib/postgresql/*/bin/postgres /usr/pgsql-*/bin/postgres; do
        if [ -x "$postgres" ]; then
            local major
            major=$("$postgres" --version | sed -E 's/[^0-9]*([0-9]+).*/\1/')
            if [ "$major" -ge 14 ]; then
                return 0
            fi
        fi
    done
    return 1
}

have() { PATH="$PATH:/usr/sbin:/usr/local/sbin:/sbin" command -v "$1" >/dev/null; }

# One line for each thing that is missing: the package's name on Debian and Ubuntu, a tab, what it is.
missing() {
    have_postgres || printf 'postgresql\tthe PostgreSQL server, 14 or newer (initdb, postgres, pg_basebackup)\n'
    have pgbouncer || printf 'pgbouncer\tPgBouncer, 1.18 or newer\n'
    have etcd || printf 'etcd-server\tetcd, 3.4 or newer\n'
    have etcdctl || printf 'etcd-client\tetcdctl\n'
    have pgbackrest || printf 'pgbackrest\tpgBackRest, 2.45 or newer\n'
    have setpriv || printf 'util-linux\tsetpriv, which runs PostgreSQL as another user than root\n'
}

# Only the tests against @grpc/grpc-js and in a browser want it, and name themselves as not run without it. Debian's package is too old.
check_node() {
    local version
    version=$(node --version 2>/dev/null | sed -nE 's/^v([0-9]+).*/\1/p') || true
    if [ "${version:-0}" -lt 26 ]; then
        say 'build.sh: Node.js 26 is missing; the tests against @grpc/grpc-js and in a browser will not run'
    fi
}

# Without them the agent is not compiled to a native program; one that needs .NET takes its place.
missing_for_native() {
    have gcc || have clang || printf 'gcc\n'
    [ -e /usr/include/zlib.h ] || printf 'zlib1g-dev\n'
}

# A release has packages for the other architecture too, and for rpm.
missing_for_release() {
    have rpmbuild || printf 'rpm\n'
    if [ "$(uname -m)" = aarch64 ]; then
        uninstalled gcc-x86-64-linux-gnu libc6-dev-amd64-cross
    else
        uninstalled gcc-aarch64-linux-gnu libc6-dev-arm64-cross
    fi
}

# Only the tests on hosts of their own, as with Pacemaker, want these, and only root can make such hosts; without them they name themselves as not run.
missing_for_pacemaker() {
    [ "$(id -u)" -eq 0 ] || return 0
    have ip || printf 'iproute2\n'
    have curl || printf 'curl\n'
    have openssl || printf 'openssl\n'
    have corosync || printf 'corosync\n'
    have pacemakerd || printf 'pacemaker\n'
    have crm_resource || printf 'pacemaker-cli-utils\n'
    [ -e /usr/lib/ocf/resource.d/heartbeat/pgsql ] || printf 'resource-agents\n'
}

as_root() {
    if [ "$(id -u)" -eq 0 ]; then
        "$@"
    elif [ -t 0 ]; then
        sudo "$@"
    else
        sudo -n "$@"
    fi
}

may_become_root() { [ "$(id -u)" -eq 0 ] || { command -v sudo >/dev/null && { [ -t 0 ] || sudo -n true 2>/dev/null; }; }; }

apt() {
    local options=(-y -q --no-install-recommends -o DPkg::Lock::Timeout=120 -o Dpkg::Options::=--force-confold)
    as_root env DEBIAN_FRONTEND=noninteractive UCF_FORCE_CONFFOLD=1 apt-get "${options[@]}" "$@" >&2 </dev/null
}

apt_update() { apt update || say "build.sh: apt-get update failed; trying with the lists that are there"; }

# The lists of a fresh machine are empty, those of an old one name versions that are gone: only then they are fetched.
apt_install() {
    apt --simulate install "$@" >/dev/null 2>&1 || apt_update
    apt install "$@" || {
        apt_update
        apt install "$@"
    }
}

# Arguments: what will not run without them, then the packages.
install_optional() {
    local what=$1
    shift
    if [ $# -gt 0 ] && command -v apt-get >/dev/null && may_become_root; then
        say "installing $*"
        apt_install "$@" || say "build.sh: $* could not be installed; $what will not run"
    fi
}

# Like install_optional, for packages whose services Debian would start. Only the tests are to run these servers.
install_stopped() {
    local policy=/usr/sbin/policy-rc.d ours='' service
    [ $# -gt 1 ] && command -v apt-get >/dev/null && may_become_root || return 0
    if [ ! -e "$policy" ]; then
        printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
        as_root chmod 755 "$policy"
        ours=$policy
    fi
    install_optional "$@"
    as_root rm -f ${ours:+"$ours"}
    for service in corosync pacemaker patroni haproxy slapd krb5-kdc krb5-admin-server; do
        case " ${*:2} " in
            *" $service "*) as_root systemctl disable "$service" >/dev/null 2>&1 || true ;;
        esac
    done
}

# Prints those of the packages that are not installed.
uninstalled() {
    local package
    for package in "$@"; do
        dpkg-query --show --showformat '${Status}' "$package" 2>/dev/null | grep -q ' installed$' || echo "$package"
    done
}

need_servers() {
    local lines packages
    lines=$(missing)
    if [ -n "$lines" ]; then
        if [ "$(uname -s)" != Linux ]; then
            die "the agent, the playground and their tests run on Linux only; this is $(uname -s). './build.sh build' works here."
        fi
        packages=$(printf '%s\n' "$lines" | cut -f1 | tr '\n' ' ')
        if ! command -v apt-get >/dev/null; then
            say "build.sh: missing on this machine, to be installed with its own package manager:"
            printf '%s\n' "$lines" | sed -E 's/^([^\t]*)\t(.*)$/  \2 (Debian calls the package \1)/' >&2
            exit 1
        fi
        may_become_root || die "packages are missing, and installing them requires root or sudo. Run as root: apt-get install $packages"
        say "installing $packages"

        # Debian's package would make a cluster and start it; ours are made by the playground, on ports of their own.
        if [ ! -e /etc/postgresql-common/createcluster.conf ]; then
            as_root mkdir -p /etc/postgresql-common
            printf 'create_main_cluster = false\n' | as_root tee /etc/postgresql-common/createcluster.conf >/dev/null
        fi
        # shellcheck disable=SC2086 # one word a package
        apt_install $packages || die "apt-get could not install $packages"
        lines=$(missing)
        [ -z "$lines" ] || die "still missing after the installation: $(printf '%s\n' "$lines" | cut -f2 | tr '\n' ';')"
    fi
}

# The integration tests need these. The demo and the tour do not.
# shellcheck disable=SC2046 # one word a package
need_peers() {
    install_optional 'the native agent' $(missing_for_native)
    check_node
    install_stopped 'the tests with Pacemaker and Patroni' \
        $(missing_for_pacemaker) $(uninstalled patroni python3-etcd python3-idna python3-psycopg2)
}

# Only the tests that look at reports, the live view and the alert rules want these, and the quick run has none of them.
need_viewers() {
    local program packages=() unpacked=artifacts/tools/prometheus
    for program in chromium tmux pngquant; do
        have "$program" || packages+=("$program")
    done
    have chromium || packages+=(fonts-dejavu-core fonts-liberation)
    install_optional 'the tests in a browser and a terminal' "${packages[@]}"

    # Unpacked and not installed: Debian 12 has promtool only in the package of the server, which would start.
    if ! have promtool && [ ! -x $unpacked/usr/bin/promtool ]; then
        (mkdir -p $unpacked && cd $unpacked && { apt-get download promtool || apt-get download prometheus; } && dpkg-deb -x ./*.deb .) >/dev/null 2>&1 ||
            say 'build.sh: promtool could not be fetched; the tests of the alert rules will not run'
    fi
}

# The tests on real hosts, with real drivers and with HAProxy need these, and the quick run has none of them.
# shellcheck disable=SC2046 # one word a package
need_hosts_and_drivers() {
    install_optional 'the tests on real hosts and with real drivers' \
        $(uninstalled debootstrap nftables dpkg-dev openssh-client default-jdk-headless libpostgresql-jdbc-java libhikaricp-java python3-psycopg zsh fish)
    install_stopped 'the tests with HAProxy' $(uninstalled haproxy)
}

# selects NAME ARGUMENT…: whether these arguments of the task test select tests/Pester/NAME, which has no soak tests. NAME is in lower case.
selects() {
    local directory=/tests/pester/$1/ word selected=false has_names=false is_exception=false
    shift
    for word in "$@"; do
        word=$(printf '%s' "${word#./}" | tr '[:upper:]' '[:lower:]')
        case $word in
            --all) ;;
            --except) is_exception=true ;;
            --*) return 1 ;;
            *)
                if [[ $directory == *"/${word%/}/"* ]]; then
                    $is_exception && return 1
                    selected=true
                fi
                $is_exception || has_names=true
                ;;
        esac
    done
    $selected || ! $has_names
}

# Installs what the tests beyond the tour need. The arguments are those of the task test.
need_test_packages() {
    need_peers
    if selects pictures "$@"; then
        need_viewers
    fi
    if selects windows "$@"; then
        # shellcheck disable=SC2046 # one word a package
        install_optional 'the tests of Windows clients' $(uninstalled wine wine64)
    fi
    case $1 in
        --quick | --servers) ;;
        *) need_hosts_and_drivers ;;
    esac
    if [ "$1" = --soak ]; then
        # shellcheck disable=SC2046 # one word a package
        install_stopped 'the tests with LDAP and Kerberos' $(uninstalled slapd krb5-kdc krb5-admin-server krb5-user)
    fi
}

# Checks every file that begins with the #! line of a shell.
check_scripts() {
    have shellcheck || install_optional 'the check of the shell scripts' shellcheck
    if have shellcheck; then
        find .ci bench build build.sh examples packaging src tests -name node_modules -prune -o -type f \
            -exec awk '/^#!.*[\/ ](ba)?sh( |$)/ { print FILENAME } { nextfile }' {} + |
            tr '\n' '\0' | xargs -0 shellcheck
    elif [ -n "${CI:-}" ]; then
        die 'shellcheck is missing'
    else
        say 'shellcheck is missing, so the shell scripts were not checked'
    fi
}

# --- PowerShell ------------------------------------------------------------------------------------------------------------------------

pwsh_is_new_enough() {
    local version
    version=$("$1" --version 2>/dev/null </dev/null | sed -nE 's/^PowerShell ([0-9]+)\.([0-9]+).*/\1 \2/p') || return 1
    # shellcheck disable=SC2086 # two words
    set -- $version
    [ $# -eq 2 ] && { [ "$1" -gt 7 ] || { [ "$1" -eq 7 ] && [ "$2" -ge 6 ]; }; }
}

# The one that is there, else one of our own.
find_pwsh() {
    local candidate tools=$PWD/artifacts/tools
    for candidate in "$(command -v pwsh || true)" "$tools/pwsh"; do
        if [ -n "$candidate" ] && pwsh_is_new_enough "$candidate"; then
            printf '%s\n' "$candidate"
            return 0
        fi
    done

    timeout 300 build/powershell.sh >/dev/null </dev/null || return 1
    pwsh_is_new_enough "$tools/pwsh" && printf '%s\n' "$tools/pwsh"
}

# --- the tasks -------------------------------------------------------------------------------------------------------------------------

task=${1:-help}
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1

# Compilers and tests end before it pays to profile their code, or to compile anew what was called a few times. The count is hexadecimal.
export DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=200

# Mapping each compiled method twice takes a sixth of the time of such a short process.
export DOTNET_EnableWriteXorExecute=0

# A word too many is said before anything is installed.
case "$*" in
    demo | 'demo --json' | build | agent | pack | release | install | 'install --scope '* | clean | test | 'test --changed' | 'test '[!-]* | 'test --servers '*) ;;
    'test --all' | 'test --all '* | 'test --soak' | 'test --soak '* | 'test --quick' | 'test --quick '*) ;;
    '' | help | -h | --help)
        usage
        exit 0
        ;;
    *)
        usage >&2
        exit 2
        ;;
esac

pwsh=()
case $task in
    build)
        need_dotnet
        check_scripts
        ;;
    agent | install | pack)
        need_dotnet
        # shellcheck disable=SC2046 # one word a package
        install_optional 'the native agent' $(missing_for_native)
        ;;
    release)
        need_dotnet
        # shellcheck disable=SC2046 # one word a package
        install_optional 'the release' $(missing_for_native) $(missing_for_release)
        ;;
    test | demo)
        need_dotnet
        need_servers
        if [ "$task" = test ] && [ $# -gt 1 ]; then
            need_test_packages "${@:2}"
        fi
        if found=$(find_pwsh); then
            pwsh=(--pwsh "$found")
        else
            say 'PowerShell 7.6 or later is missing and could not be installed; continuing without the module'
        fi
        ;;
    clean)
        rm -rf artifacts
        exit 0
        ;;
esac

# Without analyzers, and leaving no compiler behind: the tasks start one with their own settings.
said=$(dotnet build build/Build.csproj -c Release -v quiet -nodeReuse:false -p:UseSharedCompilation=false -p:IsImplicitlyTriggeredBuild=true -p:OptimizeImplicitlyTriggeredBuild=true 2>&1 </dev/null) || die "build/Build.csproj does not build: $said"
launcher=()
case "$*" in 'test --all'*) launcher=(bash build/Tests/in-memory.sh) ;; esac
exec "${launcher[@]}" dotnet artifacts/bin/Build/release/pgcluster-build.dll "$@" "${pwsh[@]}"

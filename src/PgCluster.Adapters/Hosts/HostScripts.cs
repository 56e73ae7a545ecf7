using System.Text;

namespace PgCluster.Adapters.Hosts;

/// <summary>
/// The shell scripts that inspect and prepare a host on which <c>pgcluster</c> is not installed yet. Each can be repeated.
/// </summary>
internal static class HostScripts
{
    /// <summary>Where the package pgcluster is uploaded to.</summary>
    public const string PackagePath = "/var/cache/pgcluster-setup.deb";

    /// <summary>Runs before sudo, which would remove SSH_CONNECTION.</summary>
    public const string Login = """
        set -- $SSH_CONNECTION
        echo
        echo "address=$3"
        echo "time=$(date +%s)"
        echo "hostname=$(uname -n | cut -d. -f1)"
        [ "$(id -u)" = 0 ] || sudo -n true
        """;

    private const string Apt = """
        export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
        apt() { apt-get -qq -y --no-install-recommends -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"; }
        """;

    /// <summary>
    /// Prints the lines of a <see cref="Engine.Rules.HostSurvey"/>. A new host has no package lists: they are read into a temporary folder.
    /// </summary>
    public static string Survey(IEnumerable<string> paths) => $$"""
        . /etc/os-release
        echo "system=$PRETTY_NAME"
        echo "family=$ID ${ID_LIKE:-}"
        [ ! -d /run/systemd/system ] || echo systemd=yes
        command -v apt-get >/dev/null || exit 0
        echo "architecture=$(dpkg --print-architecture)"

        lists='-o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache='
        if ! apt-cache $lists show postgresql 2>/dev/null | grep -q '^Filename:'; then
            temporary=$(mktemp -d)
            trap 'rm -rf "$temporary"' EXIT
            chmod 755 "$temporary"
            lists="$lists -o Dir::State::Lists=$temporary"
            apt-get -qq $lists update >&2 || true
        fi
        apt-cache $lists show --no-all-versions '^postgresql-[0-9]+$' '^pgbouncer$' '^etcd-server$' 2>/dev/null |
            awk '/^Package:/ { name = $2 } /^Version:/ { print "offer=" name " " $2 }'
        apt-cache $lists depends postgresql 2>/dev/null | sed -n 's/.*Depends: \(postgresql-[0-9]*\)$/default=\1/p'

        for port in $(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "0A" { sub(/.*:/, "", $2); print $2 }'); do
            echo "port=$((0x$port))"
        done
        for path in {{string.Join(' ', paths.Select(Quote))}}; do
            [ -z "$(ls -A "$path" 2>/dev/null | grep -vx lost+found)" ] || echo "used=$path"
        done
        ! grep -qs '^ETCD_' /etc/default/etcd || echo used=/etc/default/etcd
        [ ! -f /etc/pgcluster/tls/ca.pem ] || echo "authority=$(sha256sum </etc/pgcluster/tls/ca.pem | cut -d' ' -f1)"
        ! command -v pg_lsclusters >/dev/null || pg_lsclusters --no-header | awk '{ print "instance=" $1 "/" $2 " " $3 }'

        for socket in /var/run/postgresql/.s.PGSQL.*[0-9]; do
            [ -S "$socket" ] || continue
            {{ServerScripts.Psql("${socket##*.}")}} 2>/dev/null <<'SQL' || true
        SELECT concat_ws('|', 'server=' || current_setting('port'), current_setting('server_version_num'), pg_is_in_recovery(),
            system_identifier, current_setting('data_directory'), current_setting('config_file')) FROM pg_control_system();
        SELECT 'database=' || datname FROM pg_database WHERE NOT datistemplate AND datname !~ '[[:cntrl:]]' ORDER BY 1;
        SELECT 'role=' || rolname FROM pg_roles WHERE rolname !~ '[[:cntrl:]]';
        SELECT 'md5=' || rolname FROM pg_authid WHERE rolcanlogin AND rolpassword LIKE 'md5%' AND rolname !~ '[[:cntrl:]]';
        SQL
        done
        """;

    /// <summary>
    /// Installs packages without starting their services or creating a server. Packages that are installed keep their version.
    /// </summary>
    public static string Install(IEnumerable<string> packages) => $"""
        {Apt}
        mkdir -p /etc/postgresql-common/createcluster.d
        echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/pgcluster.conf
        set -- {string.Join(' ', packages.Select(Quote))}
        for package; do
            case $package in
                etcd-server | pgbouncer)
                    unit=$(echo "$package" | cut -d- -f1).service
                    systemctl is-active --quiet "$unit" || systemctl mask --quiet "$unit"
                    ;;
            esac
        done
        dpkg --force-confold --configure --pending || true
        apt update
        apt install --no-upgrade "$@"
        apt install --reinstall --allow-downgrades {PackagePath}
        rm {PackagePath}
        """;

    /// <summary>Replaces a file. A secret one belongs to the user postgres alone.</summary>
    public static string WriteFile(string path, string content, bool isSecret) => $"""
        mkdir -p "$(dirname {Quote(path)})"
        base64 --decode <<'END' | install -m {(isSecret ? "600 -o postgres -g postgres" : "644")} /dev/stdin {Quote(path + ".new")}
        {Convert.ToBase64String(Encoding.UTF8.GetBytes(content))}
        END
        sync {Quote(path + ".new")}
        mv {Quote(path + ".new")} {Quote(path)}

        """;

    public static string CreateDataDirectory(string path) => $"""
        mkdir -p "$(dirname {Quote(path)})"
        install -d -m 700 -o postgres -g postgres {Quote(path)}

        """;

    /// <summary>Prints the folder of a file as text for <see cref="Unpack"/>.</summary>
    public static string PackFolderOf(string file) => $"""
        echo
        tar --create --gzip --directory "$(dirname {Quote(file)})" . | base64 --wrap=0
        """;

    /// <param name="packed">The output of <see cref="PackFolderOf"/>; a login banner may precede it.</param>
    public static string Unpack(string packed, string file) => $"""
        mkdir -p "$(dirname {Quote(file)})"
        base64 --decode <<'END' | tar --extract --gzip --directory "$(dirname {Quote(file)})"
        {Convert.ToBase64String(Convert.FromBase64String(packed.Trim().Split('\n')[^1]))}
        END

        """;

    public static string Setup(string node, bool followsLogins = false) =>
        $"pgcluster host setup --node {Quote(node)}{(followsLogins ? " --follow-logins" : "")}";

    /// <summary>A word of the shell.</summary>
    public static string Quote(string text) => $"'{text.Replace("'", @"'\''", StringComparison.Ordinal)}'";
}

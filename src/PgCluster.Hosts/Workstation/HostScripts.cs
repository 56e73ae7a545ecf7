using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Sites;

namespace PgCluster.Hosts;

/// <summary>
/// The shell scripts that inspect a host and bring <c>pgcluster</c> to it. That program makes all other changes.
/// </summary>
internal static class HostScripts
{
    /// <summary>
    /// Prints the address at which ssh arrived, the time and the host name, and fails if the user cannot become root. It runs without sudo,
    /// which would remove SSH_CONNECTION.
    /// </summary>
    public const string Login = """
        set -- $SSH_CONNECTION
        echo
        echo "address=$3"
        echo "time=$(date +%s)"
        echo "hostname=$(uname -n | cut -d. -f1)"
        [ "$(id -u)" = 0 ] || sudo -n true
        """;

    /// <summary>
    /// The shell function server_sockets, which prints the Unix socket of each running server. Every process of a server works in its data
    /// directory, where lines 4 and 5 of postmaster.pid have the port and the socket's directory. That may be relative.
    /// </summary>
    private const string ListSockets = """
        server_sockets() {
            grep -lsxE 'postgres|postmaster' /proc/[0-9]*/comm | sed 's/comm$/cwd/' | xargs -r readlink | sort -u |
                while IFS= read -r data; do
                    runuser -u postgres -- sh -c 'cd "$1" && cd "$(sed -n 5p postmaster.pid)" &&
                        echo "$(pwd -P)/.s.PGSQL.$(sed -n 4p "$1/postmaster.pid")"' sh "$data" 2>/dev/null || true
                done
        }
        """;

    // A program of sed. It also keeps root from returning any other content of a file to which the user postgres has placed a link.
    private const string OnlyCertificates = "'/-----BEGIN CERTIFICATE/,/-----END CERTIFICATE/p'";

    private static IPlatformScripts Platform => HostPlatform.Current.Scripts;

    private static HostPaths Paths => HostPlatform.Paths;

    /// <summary>
    /// Prints the lines of a <see cref="HostSurvey"/>, whose properties explain the keys. The sections are: the system and its memory, any
    /// etcd, which of the paths have content, the certificates, and what each running PostgreSQL server reports.
    /// </summary>
    public static string Survey(IEnumerable<string> paths) => $$"""
        {{DistrustScript.Functions}}
        . /etc/os-release
        echo "system=$PRETTY_NAME"
        echo "family=$ID ${ID_LIKE:-}"
        [ ! -d /run/systemd/system ] || echo systemd=yes
        ! grep -s '^flags' /proc/cpuinfo | grep -qvw sse4_2 || echo old_processor=yes
        {{Platform.SurveySystem}}
        echo "configuration=$(base64 --wrap=0 {{HostTexts.ConfigFile}} 2>/dev/null)"
        trusted=$(pgcluster config show --config-file {{HostTexts.ConfigFile}} 2>/dev/null |
            sed -n '/^\[certificate\]/,/^$/s/^ca_file = "\([^"]*\)".*/\1/p')
        [ -z "$trusted" ] || echo "external_ca=$(sed -n {{OnlyCertificates}} "$trusted" 2>/dev/null | base64 --wrap=0)"
        echo "revision=$(cat {{DirectoryRevisions.HostFile}} 2>/dev/null)"
        printf 'store=%s\n' "$(as_owner_of {{SiteFiles.Folder}} cat {{SiteFiles.Folder}}/*{{SiteFiles.LocationSuffix}} | tr -d '\n')"
        awk '/^MemTotal:/ { printf "memory=%.0f\n", $2 * 1024 }' /proc/meminfo
        echo "memory=$(cat /sys/fs/cgroup/memory.max 2>/dev/null)"
        getent passwd | cut -d: -f1,3 | sed 's/^/user=/'

        {{EtcdSurvey.Script}}
        for path in {{string.Join(' ', paths.Select(Quote))}}; do
            [ -z "$(ls -A "$path" 2>/dev/null | grep -vx lost+found)" ] || echo "used=$path"
        done
        ! grep -qs '^ETCD_' {{EtcdSettings.File}} || echo used={{EtcdSettings.File}}
        ! grep -qsx {{EtcdSettings.PeerRestriction}} {{EtcdSettings.File}} || echo peers=restricted
        for file in tls/ca.pem tls/host.pem etcd/ca.pem etcd/host.pem ../etcd/host.pem ../etcd/member.pem; do
            echo "$file=$(as_owner_of {{HostTexts.Folder}}/${file%/*} base64 --wrap=0 {{HostTexts.Folder}}/$file)"
        done
        {{ListSockets}}
        server_sockets | sort -u | while IFS= read -r socket; do
            runuser -u postgres -- env PGCONNECT_TIMEOUT=10 PGOPTIONS={{Quote(OwnSession.Options)}} \
                psql -XAtqw -h "${socket%/*}" -p "${socket##*.}" -d postgres 2>/dev/null <<'SQL' | server_facts || true
        SELECT concat_ws('|', 'server=' || current_setting('port'), current_setting('server_version_num'), pg_is_in_recovery(),
            system_identifier, current_setting('data_directory'), current_setting('config_file')) FROM pg_control_system();
        SELECT 'database=' || datname FROM pg_database WHERE NOT datistemplate AND datname !~ '[[:cntrl:]]' ORDER BY 1;
        SELECT 'role=' || rolname FROM pg_roles WHERE rolname !~ '[[:cntrl:]]';
        SELECT 'md5=' || rolname FROM pg_authid WHERE rolcanlogin AND rolpassword LIKE 'md5%' AND rolname !~ '[[:cntrl:]]';
        SELECT 'tablespace=' || path FROM pg_tablespace, pg_tablespace_location(oid) AS path WHERE path ~ '^/[^[:cntrl:]]*$';
        SELECT 'archive=' || current_setting('archive_mode');
        SELECT 'certificate_file=' || current_setting('ssl_cert_file') WHERE current_setting('ssl')::bool;
        SELECT 'server_file=' || setting FROM pg_settings
        WHERE name ~ '^(ssl_.*_file|log_directory)$' AND setting ~ '^/[^[:cntrl:]]*$'
          AND current_setting(CASE name WHEN 'log_directory' THEN 'logging_collector' ELSE 'ssl' END)::bool;
        SELECT 'archive_command=' || setting FROM pg_settings WHERE name = 'archive_command' AND setting !~ '[[:cntrl:]]';
        SELECT 'buffers=' || pg_size_bytes(current_setting('shared_buffers'));
        SELECT 'delay=' || setting FROM pg_settings WHERE name = 'recovery_min_apply_delay' AND pg_is_in_recovery();
        SQL
        done

        """;

    /// <summary>The further lines for a new host: the size of its disk, and the packages that it can get.</summary>
    /// <param name="walDirectory">The directory that will contain the WAL, which is sized by its disk.</param>
    public static string SurveyNewHost(string walDirectory, IEnumerable<string> packages) => $"""

        set -- {Quote(walDirectory)}
        echo "disk=$(df -B1 --output=size "$1" "$(dirname "$1")" /var/lib 2>/dev/null | sed -n 2p)"
        {Platform.SurveyOffers(packages)}

        """;

    /// <summary>
    /// The further lines about a backup repository. They are read as the owner of its directory, because on NFS even root may be unable to
    /// read it. 65534 is the id of the unprivileged user "nobody".
    /// </summary>
    public static string SurveyRepository(string path, string stanza) => $$"""
        set -- {{Quote(path)}} {{Quote($"{path}/archive/{stanza}")}}
        owner=$(stat -Lc %u "$1" 2>/dev/null || echo 0)
        # The user postgres could point a link at a directory of root.
        [ "$owner" != 0 ] || owner=$(id -u postgres 2>/dev/null || echo 65534)
        as_owner() { setpriv --reuid "$owner" --regid 65534 --clear-groups "$@" 2>/dev/null; }
        echo "repository_mount=$(df --output=target "$1" "$(dirname "$1")" 2>/dev/null | sed -n 2p)"
        echo "stanza_owner=$(as_owner stat -c %u "$2")"
        echo "stanza_info=$(as_owner base64 --wrap=0 "$2/archive.info")"

        """;

    /// <summary>
    /// The further lines about a virtual address; empty for none. They report a missing callback and the host's networks. An address that
    /// is not configured yet, and is on the local link, is also probed with a connection. A host that has it answers ARP or neighbor
    /// discovery even if it drops the connection, so the neighbor table then shows its hardware address.
    /// </summary>
    public static string SurveyAddress(VirtualAddressConfig address) => !address.IsEnabled ? "" : $$"""
        set -- {{Quote(address.Ip)}} {{Quote(address.Callback is [var program, ..] ? program : "")}}
        [ -z "$2" ] || [ -x "$(command -v "$2")" ] || echo "missing_callback=$2"
        ip -o address | awk '!/ dynamic / || $4 !~ /\/(32|128)$/ { print "network=" $4 }'
        if pgcluster config show --config-file {{HostTexts.ConfigFile}} 2>/dev/null | grep -Eq "^(ip|virtual_address) = \"$1\""; then
            echo virtual_address=configured
        elif ip route get "$1" 2>/dev/null | head -n 1 | grep -qv ' via '; then
            ip neighbour flush to "$1"
            timeout 2 bash -c ': >"/dev/tcp/$0/{{ClusterBlueprint.PoolerPort}}"' "$1" 2>/dev/null || true
            ip neighbour show to "$1" | sed -n 's/.* lladdr \([^ ]*\).*/virtual_address_owner=\1/p'
        fi

        """;

    /// <summary>The further lines about the directories of a new node. See <see cref="DirectorySurvey"/>.</summary>
    public static string SurveyDirectories(IEnumerable<string> directories) => $$"""
        postgres=$(id -u postgres 2>/dev/null || echo 65534)
        for directory in {{string.Join(' ', directories.Select(Quote))}}; do
            real=$(realpath -m "$directory")
            parent=$(dirname "$real")
            fact() { printf 'directory=%s|%s|%s\n' "$1" "$2" "$directory"; }
            awk '$1 !~ /^#/ && $2 ~ /^\/./ { gsub(/\\040/, " ", $2); print $2 }' /etc/fstab 2>/dev/null | while read -r point; do
                point=$(realpath -m "$point")
                case $real/ in "$point"/*) mountpoint -q "$point" || fact unmounted "$point" ;; esac
            done
            if [ -d "$parent" ]; then
                fact volume "$(df --output=target "$real" "$parent" 2>/dev/null | sed -n 2p)"
                setpriv --reuid "$postgres" --regid "$(id -g postgres 2>/dev/null || echo 65534)" --clear-groups test -x "$parent" ||
                    fact closed "$parent"
            elif [ "$parent" != {{Paths.PostgresHome}} ]; then
                fact orphan "$parent"
            fi
            [ ! -e "$real" ] || fact owner "$(stat -c %U "$real")"
        done

        """;

    /// <summary>The further lines that say which of these files are missing.</summary>
    public static string SurveyFiles(IEnumerable<string> files) => $$"""
        for file in {{string.Join(' ', files.Select(Quote))}}; do
            [ -e "$file" ] || echo "missing_file=$file"
        done

        """;

    /// <summary>The further lines with the content of these files, as far as the daemons' user can read them.</summary>
    public static string ReadFiles(string user, IEnumerable<string> files) => $$"""
        for file in {{string.Join(' ', files.Select(Quote))}}; do
            echo "content=$(runuser -u {{user}} -- base64 --wrap=0 "$file" 2>/dev/null)|$file"
        done

        """;

    /// <summary>The further line with the certificates in a file, without any key; empty for no file.</summary>
    public static string SurveyCertificate(string file) => file.Length == 0 ? "" : $$"""
        echo "external=$(sed -n {{OnlyCertificates}} {{Quote(file)}} 2>/dev/null | base64 --wrap=0)"

        """;

    /// <summary>The further lines with the members of an external etcd to which the host cannot connect; empty for our own.</summary>
    public static string SurveyStore(ClusterConfig config) => config.Ownership.OwnsEtcd ? "" : string.Concat(
        config.Etcd.Endpoints.Select(endpoint => new Uri(endpoint)).Select(url => Invariant($$"""
            timeout 5 bash -c ': >"/dev/tcp/$0/$1"' {{Quote(url.DnsSafeHost)}} {{url.Port}} 2>/dev/null ||
                echo closed_endpoint={{Quote(url.Authority)}}

            """)));

    /// <summary>The further lines for a prepared file: the host's addresses, and the locale.</summary>
    /// <remarks>The script must follow <see cref="SurveyNewHost"/>.</remarks>
    public static string SurveyPrepared(string locale) => $$"""
        ip -o address | awk '{ sub(/\/.*/, "", $4); print "own_address=" $4 }'
        if [ -z "$(env LC_ALL={{Quote(locale)}} locale charmap 2>&1 >/dev/null)" ]; then
            echo "locale_charset=$(env LC_ALL={{Quote(locale)}} locale charmap)"
        else
            {{Platform.SurveyOfferedLocales}}
        fi

        """;

    /// <param name="package">A package whose program runs instead of the installed one, from a temporary folder.</param>
    public static string RunOrders(string json, PackageFile? package) => $"""
        {(package is null ? "work=" : Platform.UnpackPackage(package))}
        echo
        "$work/usr/bin/pgcluster" host setup --orders <<'END'
        {json}
        END
        """;

    /// <summary>Quotes text as one shell word.</summary>
    public static string Quote(string text) => $"'{text.Replace("'", @"'\''", StringComparison.Ordinal)}'";
}

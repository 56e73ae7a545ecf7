namespace PgCluster.Hosts;

/// <summary>The shell functions with which root surveys a host without trusting the user postgres.</summary>
internal static class DistrustScript
{
    /// <summary>
    /// <c>as_owner_of DIRECTORY COMMAND</c> runs a command as the directory's owner, so that root follows no link that this owner has
    /// placed. <c>server_facts</c> filters the lines that a server prints, which the user postgres controls. It keeps only the known keys.
    /// A new host creates the data directory (field 5 of a server line), the target of its link pg_wal, and the tablespaces, and gives them
    /// to postgres. So <c>belongs_to_postgres</c> requires that each is a plain absolute path which postgres already owns on this host.
    /// </summary>
    public const string Functions = """
        as_owner_of() {
            owner=$(stat -c %u "$1" 2>/dev/null) || return
            shift
            setpriv --reuid "$owner" --regid 65534 --clear-groups "$@" 2>/dev/null
        }
        belongs_to_postgres() {
            case $1 in /proc/* | [!/]*) return 1 ;; esac
            [ "$(realpath -sm "$1")" = "${1%/}" ] && [ "$(stat -Lc %U "$1" 2>/dev/null)" = postgres ]
        }
        server_facts() {
            while IFS= read -r line; do
                case $line in
                    server=*/../*) continue ;;
                    server=*)
                        data=$(printf %s "$line" | cut -d'|' -f5)
                        belongs_to_postgres "$data" || continue
                        wal=$(realpath -m "$data/pg_wal" | tr -d '\n')
                        [ ! -L "$data/pg_wal" ] || ! belongs_to_postgres "$wal" || printf 'wal=%s\n' "$wal"
                        ;;
                    tablespace=*) belongs_to_postgres "${line#*=}" || continue ;;
                    database=* | role=* | md5=* | archive=* | archive_command=* | buffers=* | delay=*) ;;
                    certificate_file=* | server_file=*) ;;
                    *) continue ;;
                esac
                printf '%s\n' "$line"
            done
        }
        """;
}

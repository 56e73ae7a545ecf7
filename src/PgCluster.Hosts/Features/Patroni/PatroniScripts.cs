namespace PgCluster.Hosts;

/// <summary>
/// The shell scripts that read and control the Patroni of a host. They use its own configuration on that host, so the workstation needs
/// neither access to its REST API nor its password.
/// </summary>
internal static class PatroniScripts
{
    /// <summary>
    /// The lines of a <see cref="PatroniSurvey"/>. The user postgres controls what member.py prints, so that output is one line in base64.
    /// </summary>
    public static string Survey => $$"""
        {{Functions}}
        for pid in $(patroni_pids); do
            echo "patroni=$( (member "$pid" describe 2>&1 || true; echo) | base64 --wrap=0)"
            unit=$(sed -n 's|.*/\([^/]*\.service\).*|\1|p' "/proc/$pid/cgroup" | sed -n 1p)
            if [ -n "$unit" ] && [ "$(systemctl show --property=MainPID --value "$unit")" = "$pid" ]; then
                echo "patroni_unit=$unit"
                systemctl show --property=RequiredBy,BoundBy,ConsistsOf --value "$unit" | tr ' ' '\n' |
                    sed -n 's/.*\.service$/patroni_dependent=&/p'
            fi
        done
        ! grep -qsx confd /proc/[0-9]*/comm || echo patroni_reader=confd
        for name in $(grep -lsx vip-manager /proc/[0-9]*/comm); do
            process=${name%/comm}
            file=$(tr '\0=' '\n\n' <"$process/cmdline" | sed -n '/^--config$/ { n; p; }')
            [ -n "$file" ] || file={{HostPlatform.Current.VipManagerFile}}
            grep -aqis 'dcs.type[^a-z]*patroni' "$process/cmdline" "$process/environ" "$file" || echo patroni_reader=vip-manager
        done
        for file in {{string.Join(' ', PatroniBackups.UsualFiles)}}; do
            [ ! -f "$file" ] || echo "backup_config=$file"
        done

        """;

    /// <summary>Pauses the cluster, and waits until this member is paused. It does nothing on a host whose Patroni has stopped.</summary>
    public static string Pause => $"""
        {Functions}
        for pid in $(patroni_pids); do member "$pid" pause; done
        """;

    public static string Resume => $"""
        {Functions}
        running_member resume
        """;

    private static string Functions => $$"""
        program={{HostScripts.Quote(ReadProgram())}}
        patroni_pids() {
            for name in $(grep -lsx patroni /proc/[0-9]*/comm); do
                [ "$(stat -c %U "${name%comm}" 2>/dev/null)" != postgres ] || echo "$name" | cut -d/ -f3
            done
        }
        member() {
            runuser -u postgres -- "$(tr '\0' '\n' <"/proc/$1/cmdline" | sed -n 1p)" -c "$program" "$@"
        }
        running_member() {
            for try in $(seq 50); do [ -n "$(patroni_pids)" ] || sleep 0.2; done
            pid=$(patroni_pids)
            [ -n "$pid" ] || { echo 'Patroni is not running; see its journal' >&2; exit 1; }
            member "$pid" "$1"
        }
        """;

    /// <summary>
    /// Stops Patroni, and keeps it from starting again. The unit is not masked, because its file may be where the mask would be. A Patroni
    /// that is not paused would stop PostgreSQL, so the pause is verified once more.
    /// </summary>
    public static string Stop(string unit) => $"""
        set -- {HostScripts.Quote(unit)} {HostScripts.Quote(DropInOf(unit))}
        mkdir -p "$(dirname "$2")"
        cat >"$2" <<END
        # PgCluster manages this server. Patroni does not start while this file exists.
        [Unit]
        ConditionPathExists=!$2

        # PostgreSQL keeps running when Patroni stops.
        [Service]
        KillMode=process
        ExecStop=
        ExecStopPost=
        Restart=no
        RuntimeDirectoryPreserve=yes
        END
        sync "$2" "$(dirname "$2")" /etc/systemd/system
        systemctl daemon-reload
        {Pause}
        systemctl stop "$1"
        """;

    /// <summary>
    /// Stops the agent, which has Patroni's port, and starts Patroni. An agent leaves a server that it has not adopted. The script fails
    /// unless Patroni works, because a resumed cluster would replace a running primary that has no Patroni.
    /// </summary>
    public static string Restart(string unit) => $"""
        set -- {HostScripts.Quote(unit)} {HostScripts.Quote(DropInOf(unit))}
        rm -f "$2"
        systemctl daemon-reload
        ! systemctl cat {HostRoles.AgentUnit} >/dev/null 2>&1 || systemctl --quiet disable --now {HostRoles.AgentUnit}
        systemctl start "$1"
        {Functions}
        running_member wait
        """;

    // systemd reads the drop-ins in the order of their names, and this one must overrule an administrator's.
    public static string DropInOf(string unit) => $"/etc/systemd/system/{unit}.d/zz-pgcluster.conf";

    private static string ReadProgram()
    {
        using var reader = new StreamReader(typeof(PatroniScripts).Assembly.GetManifestResourceStream("member.py")!);
        return reader.ReadToEnd();
    }
}

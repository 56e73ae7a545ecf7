# Packs files that "./build.sh release" has prepared. It defines agent_files, agent_version, glibc_version and preinst.

# The program is stripped already, and may be of another architecture than the machine that packs it.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w1.xzdio

Name: pgcluster
Version: %{agent_version}
Release: 1
Summary: High availability for PostgreSQL, with automatic and planned failover
License: Apache-2.0
AutoReqProv: no
Requires: glibc >= %{glibc_version}
Requires: libssl.so.3()(64bit)
Recommends: dbus, krb5-libs

%description
PgCluster manages a PostgreSQL primary and its standbys. This package contains
the pgcluster program: the agent for each PostgreSQL server, the proxy for each
PgBouncer, the health observer, and the command-line client. Installing the
package starts no service.

%install
mkdir -p %{buildroot}
cp -a %{agent_files}/. %{buildroot}

%pre -f %{preinst}

%post
if [ -d /run/systemd/system ]; then
    systemctl --system daemon-reload || true
fi

# An upgrade restarts neither agents nor databases. The operator decides when the daemons are replaced.
if [ "$1" -gt 1 ]; then
    echo "pgcluster: running daemons keep the old version until you run 'pgcluster daemons upgrade' or 'systemctl reload UNIT'."
fi

%postun
# Stop nothing: clients may be using the database that an agent manages.
if [ "$1" -eq 0 ] && [ -d /run/systemd/system ]; then
    systemctl --system daemon-reload || true
fi

%files
%defattr(-, root, root, -)
/usr/bin/pgcluster
/usr/lib/pgcluster
/usr/lib/systemd/system/pgcluster-*
/usr/share/bash-completion/completions/pgcluster
/usr/share/fish/vendor_completions.d/pgcluster.fish
/usr/share/zsh/site-functions/_pgcluster
/usr/share/pgcluster
%doc /usr/share/man/man1/pgcluster.1.gz
%doc /usr/share/doc/pgcluster

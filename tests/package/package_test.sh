#!/usr/bin/env bash
# The Debian package, unpacked away from the checkout, has a valid unit and man page, and runs a node that loads a file.
# test-build: release installable
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
repository=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'echo "failed at line $LINENO: $BASH_COMMAND" >&2' ERR

package=$(CAIRN_PACKAGE_STALE=1 packaging/build-deb.sh "$(dirname "$1")" "$work")
cd "$work"
dpkg-deb --extract "$package" root
cairn=$work/root/usr/bin/cairn
[[ $(dpkg-deb --field "$package" Depends) == *librocksdb* ]]
[[ -s root/usr/share/cairn/prometheus-rules.yml && -s root/usr/share/cairn/grafana-dashboard.json ]]

sed "s|/usr/bin/cairn|$cairn|" root/lib/systemd/system/cairn.service >cairn.service
grep -qx OOMPolicy=continue cairn.service # a job's program that runs out of memory must not stop the node
place=$(sed -n 's/^cairn serve .* --backup-places \([^ ,]*\) .*/\1/p' "$repository/docs/operations/backup.md")
grep -qx "ReadWritePaths=-$place" cairn.service # the nodes can write where the guide to backups says
complaints=$(systemd-analyze verify --man=no ./cairn.service 2>&1)
[[ $complaints != *cairn.service* ]]

MANWIDTH=120 man --warnings -l root/usr/share/man/man1/cairn.1.gz >manual 2>warnings
[[ ! -s warnings ]]
grep -q -e '--header-line N' manual

completions() { # WORD …
    # shellcheck source=packaging/cairn.bash
    source root/usr/share/bash-completion/completions/cairn
    COMP_WORDS=(cairn "$@") COMP_CWORD=$#
    _cairn "$cairn"
    echo "${COMPREPLY[*]}"
}
[[ $(completions rest) == restore && $(completions node dr) == drain && $(completions load x --pre) == --prefix ]]

# With every example switched on that needs no other machine or file, the configuration is still valid.
# Flags move the node to this test.
sed 's/^#\([a-z-]* = \)/\1/' root/etc/cairn/cairn.conf | grep -v -e '^join' -e '^advertise' -e '^tls' >all.conf
printf 'id,name\n1,Ada\n' >people.csv
# shellcheck disable=SC2016 # the inner shell expands them
CAIRN_CONFIG=$work/all.conf "$repository/tests/lib/cluster.py" "$cairn" bash -ec '
    "$0" load people.csv --address "127.0.0.1:$CAIRN_PORT"
    [[ $("$0" query --raw --address "127.0.0.1:$CAIRN_PORT" HGET 1 name) == Ada ]]' "$cairn"

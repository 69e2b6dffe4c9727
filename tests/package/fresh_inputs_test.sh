#!/usr/bin/env bash
# ./dev upgrades what the build copies into the binary, and packaging refuses old versions. Scripts stand in for apt.
# test-build: release installable
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'echo "failed at line $LINENO: $BASH_COMMAND" >&2' ERR
mkdir -p "$work"/{bin,lists,tree,built}
cp -r dev packages.txt packaging "$work/tree"

stand_in() { # COMMAND SCRIPT
    printf '#!/bin/sh\n%s\n' "$2" | install /dev/stdin "$work/bin/$1"
}
offer_tzdata() { # VERSION
    stand_in apt-cache "printf 'tzdata:\n  Installed: 1\n  Candidate: $1\ntzdata-legacy:\n  Installed: (none)\n  Candidate: 2\n'"
}
for tool in cmake ninja; do stand_in $tool true; done
stand_in sudo 'shift; exec "$@"'
stand_in apt-config "echo lists=$work/lists"
stand_in dpkg-query "sed 's/[| ].*//; s/^/installed /' '$PWD/packages.txt'"
PATH=$work/bin:$PATH

offer_tzdata 2
stand_in apt-get "echo \"\$*\" >>$work/calls"
[[ $("$work/tree/dev" build) == "upgrading: tzdata" ]]
grep -q ' update$' "$work/calls"
grep -q ' --only-upgrade .* tzdata --no-download$' "$work/calls"
rm "$work/calls"
"$work/tree/dev" build
[[ ! -e $work/calls ]] # not again on the same day

touch -d '2 days ago' "$work/tree/build/refreshed"
stand_in apt-get 'exit 100'
complaint=$("$work/tree/dev" build 2>&1)
[[ $complaint == *"the build goes on with old versions"* ]]

refuses() { # TEXT BUILD_DIR
    local script answer
    for script in deb tarball; do
        if answer=$(packaging/build-$script.sh "$2" "$work" 2>&1) || [[ $answer != *"$1"* ]]; then echo "$answer" && false; fi
    done
}
touch -d '20 days ago' "$work/lists/old_InRelease"
refuses "no package list of the last 14 days" "$(dirname "$1")"
touch "$work/lists/new_InRelease"
refuses "holds tzdata 1, and 2 is available" "$(dirname "$1")"
offer_tzdata 1
cp /bin/true "$work/built/cairn"
touch "$work/built/CMakeCache.txt"
refuses "was built before tzdata" "$work/built"

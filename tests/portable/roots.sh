# shellcheck shell=bash
# roots.sh - what the tests of other systems share. README.md describes their directory.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
trap 'echo "failed at line $LINENO: $BASH_COMMAND" >&2' ERR
roots=$(realpath -m "${CAIRN_TEST_ROOTS:-build/roots}")
mkdir -p "$roots"
export PYTHONPATH=$PWD/tests/lib PYTHONDONTWRITEBYTECODE=1

# Starts the script again with mounts of its own, which vanish however it ends.
use_private_mounts() { # ARGUMENT …
    [[ -n ${CAIRN_TEST_PRIVATE_MOUNTS:-} ]] && return
    if ((EUID != 0)) || ! unshare --mount true; then
        echo "SKIP: this needs root and mount namespaces"
        exit 77
    fi
    CAIRN_TEST_PRIVATE_MOUNTS=yes exec unshare --mount --propagation private bash "$0" "$@"
}

# The root gets this machine's /tmp and this tree, at the same paths.
open_debian_13() { # ROOT
    local mirror path
    if [[ ! -d $1 ]]; then
        # shellcheck disable=SC2016 # apt expands it
        mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
        rm -rf --one-file-system "$1.new"
        unshare --mount debootstrap --variant=minbase trixie "$1.new" "${mirror:?apt knows no mirror of Debian}"
        mv "$1.new" "$1"
    fi
    for path in /proc /dev /sys; do mount --rbind $path "$1$path"; done
    for path in "${TMPDIR:-/tmp}" "$PWD"; do mkdir -p "$1$path" && mount --bind "$path" "$1$path"; done
}

# Files that have not changed keep their times, so that the next build is incremental.
copy_tree() { # DIRECTORY
    rsync -rlp --checksum --delete --exclude=/build --exclude=/.git --exclude=node_modules ./ "$1/"
}

unpack_tarball() { # BUILD_DIR DIRECTORY
    local tarball
    tarball=$(CAIRN_PACKAGE_STALE=1 packaging/build-tarball.sh "$1" "$roots")
    rm -rf "$2"
    mkdir -p "$2"
    tar -xf "$tarball" -C "$2" --strip-components=1
}

# Makes a script that tests can take for the binary, and prints its path. The command is expanded when the script runs.
wrapper() { # NAME COMMAND
    printf '#!/bin/sh\nexec %s "$@"\n' "$2" | install -D /dev/stdin "$roots/wrappers/$1/cairn"
    echo "$roots/wrappers/$1/cairn"
}

wrapper_in_root() { # ROOT BINARY
    wrapper "${1##*/}" "unshare --root='$1' --wd=\"\$PWD\" $2"
}

# With this machine's clients. CAIRN_TEST_SUITES replaces the names.
quick_tests() { # WRAPPER NAME …
    # shellcheck disable=SC2086 # one word for each name
    ./dev test --quick --prebuilt "${1%/*}" ${CAIRN_TEST_SUITES:-${*:2}}
}

# Runs a command that stays in the foreground until it has printed a text, and then stops it.
run_until() { # TEXT COMMAND …
    local line lines process seen=''
    exec {lines}< <(exec "${@:2}" 2>&1)
    process=$!
    while IFS= read -r line <&"$lines"; do
        echo "$line"
        if [[ $line == *"$1"* ]]; then seen=yes && kill -TERM $process; fi
    done
    [[ -n $seen ]]
}

./dev deps portable/full

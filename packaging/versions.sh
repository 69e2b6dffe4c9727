# shellcheck shell=bash
# versions.sh - compares installed packages with the newest that apt knows of. ./dev and the scripts of this folder source it.
# SPDX-License-Identifier: Apache-2.0
compiled_in_list=$(dirname "${BASH_SOURCE[0]}")/compiled-in.txt

# Prints "PACKAGE INSTALLED NEWEST" for each of these packages that is installed and has a newer version.
outdated_packages() { # [APT_OPTION …] PACKAGE …
    LC_ALL=C apt-cache policy "$@" 2>/dev/null | awk '
        /^[^ ]/ { package = $1; sub(/:.*/, "", package) }
        $1 == "Installed:" { installed = $2 }
        $1 == "Candidate:" && installed != "(none)" && $2 != "(none)" && $2 != installed { print package, installed, $2 }'
}

outdated_compiled_in() {
    local packages
    mapfile -t packages < <(awk 'NF && !/^#/' "$compiled_in_list")
    outdated_packages "${packages[@]}"
}

refuse_stale() { # PROBLEM
    if [[ -n ${CAIRN_PACKAGE_STALE:-} ]]; then
        echo "${0##*/}: warning: $1" >&2
        return
    fi
    echo "${0##*/}: $1. './dev package' refreshes that; CAIRN_PACKAGE_STALE=1 packages it as it is." >&2
    exit 1
}

# Without recent lists, apt takes whatever is installed for the newest version.
# shellcheck disable=SC2120 # build-tarball.sh passes them
require_recent_lists() { # [APT_OPTION …]
    local lists=''
    eval "$(apt-config "$@" shell lists Dir::State::lists/d)"
    [[ -n $(find "$lists" -maxdepth 1 -name '*Release' -mtime -14 2>/dev/null) ]] ||
        refuse_stale "apt has no package list of the last 14 days, so newer versions are unknown"
}

require_fresh_binary() { # BINARY
    local package installed newest rules
    require_recent_lists
    while read -r package installed newest; do
        refuse_stale "the binary holds $package $installed, and $newest is available"
    done < <(outdated_compiled_in)
    rules=$(sed -n '1s/^# version //p' /usr/share/zoneinfo/tzdata.zi)
    grep -qaF "time zone rules $rules" "$1" || refuse_stale "the binary was built before tzdata $rules was installed"
}

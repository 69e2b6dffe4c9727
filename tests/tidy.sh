#!/usr/bin/env bash
# tidy.sh [FILE …] - clang-tidy over these files or the whole tree, with the checks of .clang-tidy. Without findings it is silent and ends with 0.
# SPDX-License-Identifier: Apache-2.0
#
# A file that was clean is not looked at again until it, one of its headers or the checks change (build/tidy/ remembers).
# Not asked of tests and measuring programs: the analyzer, which does not know that cmocka's assertions end a test; checks
# about numbers and commands of others, as they have only their own; names of parameters, as they stand in for libc. Of the
# rest the analyzer follows at most 40,000 states a function: with its default, 225,000, the whole tree takes more than ten
# minutes.
set -euo pipefail
cd "$(dirname "$0")/.."
seen=build/tidy
mkdir -p $seen
flock $seen cmake --preset clang >/dev/null # each time, as there may be new files
common=$({ clang-tidy-22 --version; cat .clang-tidy tests/tidy.sh; } | sha256sum)

with_headers() { # FILE; headers outside the tree are left out
    local name names=("$1")
    for name in $(cc -MM -MG -D_GNU_SOURCE -I src -I . "$1"); do [[ $name == *.h && -f $name ]] && names+=("$name"); done
    cat "${names[@]}"
}

look() {
    local file checks='' key
    for file; do
        key=$seen/$({ echo "$common" "$file"; with_headers "$file"; } | sha256sum | cut -c1-40)
        [[ -e $key ]] && continue
        [[ $file =~ (_test|_fuzz|_test_util|/testing/.*)\.c$ || $file == tests/* || $file == bench/* ]] &&
            checks=-clang-analyzer-*,-cert-err34-c,-bugprone-unchecked-string-to-number-conversion,-cert-env33-c,-readability-inconsistent-declaration-parameter-name || checks=
        clang-tidy-22 -p build/clang --quiet ${checks:+"--checks=$checks"} --extra-arg=-Xclang --extra-arg=-analyzer-config \
            --extra-arg=-Xclang --extra-arg=max-nodes=40000 "$file" 2> >(grep -v 'warnings\? .*generated\|^Suppressed\|^Use -header' >&2) || return 1
        touch "$key"
    done
}
export -f look with_headers
export common seen
if (($#)); then printf '%s\n' "$@"; else git ls-files 'src/*.c' 'sim/*.c' 'bench/*.c' 'tests/*.c'; fi |
    xargs -n 1 -P "${JOBS:-$(nproc)}" bash -c 'look "$@"' look

#!/usr/bin/env bash
# fuzz.sh NAME SECONDS: runs the fuzz targets whose path has NAME in it, each for as long, as many at a time as there are cores.
# What they find beyond the corpus of the tree is kept under build/fuzz-corpus/, and so is what they say meanwhile; a fault is left
# there as crash-….
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
cd "$(dirname "$0")/.."
name=${1:-}
export seconds=${2:-5}

fuzz() { # SOURCE
    local target corpus work code=0
    target=$(basename "$1" .c)
    corpus=$(dirname "$1")/testdata/${target%_fuzz}_corpus
    work=build/fuzz-corpus/$target
    mkdir -p "$work"
    [[ -d $corpus ]] || corpus=
    # shellcheck disable=SC2086
    build/fuzz/"$target" -max_total_time="$seconds" -timeout=10 -rss_limit_mb=2048 -max_len=65536 -print_final_stats=0 -verbosity=0 \
        -artifact_prefix="$work/" "$work" $corpus >"$work.log" 2>&1 || code=$?
    { # in one piece, beside others
        if ((code)); then # the input too: the file may be on a machine that is gone
            echo "FAILED $target"
            grep -aE 'assertion failed|runtime error|ERROR:|^ +#[0-9]+ |^Base64:|Test unit written' "$work.log"
        fi
        echo "== $target"
        cat "$work.log"
    } >"$work.said"
    cat "$work.said"
    return $code
}
export -f fuzz
sources=$(find src sim -name '*_fuzz.c' -path "*$name*" | sort)
[[ -n $sources ]] || { echo "no fuzz target has '$name' in its name" >&2; exit 1; }
xargs -P "$(nproc)" -I{} bash -c 'fuzz {}' <<<"$sources"

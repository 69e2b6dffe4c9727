#!/usr/bin/env bash
# Symbols and includes point to the own layer or to one below; and the check finds each kind of fault in a small tree.
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-build: release
# test-kind: compute
set -euo pipefail
check=$(realpath "$(dirname "$0")/../check_layers.sh")
"$check" "$(dirname "$1")"

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
cd "$tree"
mkdir -p sim src/sql
echo 'set(LAYERS base sql node)' >CMakeLists.txt
# shellcheck disable=SC2016 # Markdown's quotes
printf '| `low` | |\n| `high` | |\n' >src/sql/README.md

add() { # PATH CODE: a source below src/, and its object
    local object=build/CMakeFiles/cairn_${1%%/*}.dir/src/$1.o
    mkdir -p "$(dirname "src/$1")" "$(dirname "$object")"
    echo "$2" >"src/$1"
    cc -Isrc -c "src/$1" -o "$object"
}

finds() { # PATH CODE MESSAGE: the check fails with this source, and passes once it is deleted, although its object stays
    add "$1" "$2"
    if "$check" build >output 2>&1; then
        echo "the check missed: $3"
        exit 1
    fi
    grep -qF "$3" output || { cat output; exit 1; }
    rm "src/$1"
    "$check" build >output
}

add base/a.c 'int in_base;'
add sql/high/b.c 'extern int in_base; int in_high(void) { return in_base; }'
touch src/base/a.h src/base/a_internal.h src/sql/high/b.h
add node/c.c $'#include "base/a.h"\nint in_high(void); int (*const in_node[])(void) = {in_high};'

finds base/up.c 'extern int in_node[]; int *up = in_node;' 'base must not use node (in_node of src/node/c.c)'
finds sql/low/up.c 'int in_high(void); int up(void) { return in_high(); }' 'sql/low must not use sql/high (in_high of'
finds node/again.c 'int in_base = 1;' 'in_base is also defined in src/base/a.c'
finds sql/low/type.c '#include "sql/high/b.h"' 'sql/low must not use sql/high ("sql/high/b.h")'
finds node/inside.c '#include "base/a_internal.h"' '"base/a_internal.h" is internal to base'

add node/d.c 'int in_root;'
touch src/node/g.h
add node/first/e.c 'extern int in_root; int *first = &in_root;'
add node/second/f.c 'extern int *first; int **second = &first;'
# shellcheck disable=SC2016 # Markdown's quotes
printf '| Folder | Job | Also uses |\n| `first` | | `.` |\n| `second` | | |\n| `.` | | |\n' >src/node/README.md
finds node/first/up.c 'extern int second[]; int *up = second;' 'first must not use second (second)'
finds node/second/up.c '#include "node/g.h"' 'second must not use . ("node/g.h")'
finds node/third/new.c '#include "base/a.h"' 'its folder is not in the table of src/node/README.md'
add node/first/e.c 'int *first;'
"$check" build >output 2>&1 || true
grep -qF 'first no longer uses .' output
add node/first/e.c 'extern int in_root; int *first = &in_root;'

touch src/base/unbuilt.c
if "$check" build >output 2>&1; then
    echo "the check passed without the object of a source"
    exit 1
fi

#!/usr/bin/env bash
# Checks that code uses only its own layer and those below it (CMakeLists.txt, LAYERS). The same holds between the folders of
# src/scalar and of src/sql, in the order of the table in each one's README.
#   tests/check_layers.sh [BUILD]   from the repository's root; without BUILD, only the includes are checked
# Symbols: no object of BUILD refers to one that is defined above it, and no two objects define the same one.
# Includes, which also bring types and inline functions: none points up, and x_internal.h is for its own layer or ordered folder
# alone (sim/ may look inside what it tests). A test links its whole layer, so it may include any folder of that layer.
# Arrows: a README whose table has the column "Also uses" divides its folder by subject. Each subfolder, and "." for the files that
# are in none, may use the rows before its own, and of the later ones only those that its row names. It must use all that it names.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
build=${1:-}
layers=$(sed -n 's/^set(LAYERS \(.*\))$/\1/p' CMakeLists.txt)
[[ -n $layers ]] || { echo "CMakeLists.txt has no line set(LAYERS …)" >&2; exit 1; }

# A part is a layer, or a folder of a layer whose folders are ordered. Lowest first.
parts=$(for layer in $layers; do
    case $layer in
    scalar | sql) sed -n "s#^| .\([a-z_]*\). |.*#$layer/\1#p" "src/$layer/README.md" ;;
    *) echo "$layer" ;;
    esac
done | tr '\n' ' ')

arrows=$(mktemp) # a line for each use of one file by another: FROM TO WHAT
trap 'rm "$arrows"' EXIT

# shellcheck disable=SC2016 # awk's variables
common='
    BEGIN { n = split(parts, names, " "); for (i = 1; i <= n; i++) rank[names[i]] = i }
    function layer_of(path) { sub(/^src\//, "", path); sub(/\/.*/, "", path); return path }
    function part_of(path,  piece) {
        sub(/^src\//, "", path); split(path, piece, "/")
        return piece[1] in rank ? piece[1] : piece[1] "/" piece[2]
    }
    function fail(text) { print text; bad = 1 }'

check_includes() {
    grep -rnE '^#include "' --include='*.[ch]' --include='*.cc' src sim | awk -v parts="$parts" -v arrows="$arrows" "$common"'
        {
            split($0, field, ":"); file = field[1]; place = file ":" field[2]
            split($0, quoted, "\""); header = quoted[2]
            own = part_of(file); other = part_of(header)
            if (!(own in rank)) { fail(file ": its folder is not in the list of layers, or in the table of its README"); next }
            if (header !~ /\// || !(other in rank)) { fail(place ": \"" header "\" is not written from src/ on"); next }
            test_of_layer = file ~ /_(test|fuzz)\.c$/ && layer_of(file) == layer_of(header)
            if (rank[other] > rank[own] && !test_of_layer) fail(place ": " own " must not use " other " (\"" header "\")")
            if (!test_of_layer) print file, "src/" header, "\"" header "\"" >>arrows
            if (header ~ /_internal\.h$/ && own != other && own != "sim") fail(place ": \"" header "\" is internal to " other)
        }
        END { if (bad) exit 1; print "layers: includes only point down" }'
}

# The list comes from the sources, because a build keeps the objects of those that were moved or deleted. nm fails if one is missing.
objects() {
    find src sim \( -name '*.c' -o -name '*.cc' \) ! -name '*_test.c' ! -name '*_fuzz.c' ! -name '*_main.c' |
        sed -E 's#^(src/)?([^/]*)/.*#CMakeFiles/cairn_\2.dir/&.o#' | sort
}

check_symbols() {
    local symbols
    symbols=$(objects | (cd "$build" && xargs nm --print-file-name --extern-only --portability)) || return 1
    awk -v parts="$parts" -v arrows="$arrows" "$common"'
        { file = $1; sub(/^CMakeFiles\/[^\/]*\//, "", file); sub(/\.o:$/, "", file) }
        $3 ~ /^[Uvw]$/ { user[++uses] = file; used[uses] = $2 }
        $3 ~ /^[BCDGRST]$/ && $2 in home { fail(file ": " $2 " is also defined in " home[$2]) }
        $3 ~ /^[BCDGRSTVW]$/ { home[$2] = file }
        END {
            for (i = 1; i <= uses; i++) {
                if (!(used[i] in home)) continue
                own = part_of(user[i]); other = part_of(home[used[i]])
                print user[i], home[used[i]], used[i] >>arrows
                if (rank[other] > rank[own]) fail(user[i] ": " own " must not use " other " (" used[i] " of " home[used[i]] ")")
            }
            if (bad) exit 1
            print "layers: symbols only point down"
        }' <<<"$symbols"
}

check_arrows() {
    local readmes
    mapfile -t readmes < <(grep -rlF --include=README.md '| Also uses |' src)
    awk -v has_symbols="$build" '
        function fail(text) { print text; bad = 1 }
        function row_of(path, folder,  piece) {
            return split(substr(path, length(folder) + 1), piece, "/") > 1 ? piece[1] : "."
        }
        FILENAME ~ /README.md$/ {
            if (/\| Also uses \|/) { folder = FILENAME; sub(/README.md$/, "", folder); folders[folder]; in_table = 1 }
            if (!/^\|/) in_table = 0
            if (!in_table || !/`/) next
            split($0, cell, "|"); split(cell[2], quoted, "`"); own = quoted[2]; rank[folder, own] = FNR
            for (i = split(cell[4], quoted, "`") - 1; i > 0; i -= 2) named[folder, own, quoted[i]] = 0
            next
        }
        {
            for (folder in folders) {
                if (index($1, folder) != 1) continue
                own = row_of($1, folder); other = row_of($2, folder)
                if (!((folder, own) in rank)) fail($1 ": its folder is not in the table of " folder "README.md")
                else if (index($2, folder) != 1 || !((folder, other) in rank) || rank[folder, other] <= rank[folder, own]) continue
                else if ((folder, own, other) in named) named[folder, own, other]++
                else fail($1 ": " own " must not use " other " (" $3 "); see " folder "README.md")
            }
        }
        END {
            for (arrow in named) {
                split(arrow, part, SUBSEP)
                if (has_symbols != "" && named[arrow] == 0) fail(part[1] "README.md: " part[2] " no longer uses " part[3])
            }
            if (bad) exit 1
            print "layers: subfolders use only what their tables allow"
        }' "${readmes[@]}" "$arrows"
}

status=0
check_includes || status=1
[[ -z $build ]] || check_symbols || status=1
check_arrows || status=1
exit $status

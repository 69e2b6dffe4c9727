#!/bin/sh
# Ranks Debian packages by PageRank over their dependencies, with one SQL job for each round.
# The argument is a package catalogue, such as the output of `apt-cache dumpavail`; by default, the installed packages.
# SPDX-License-Identifier: Apache-2.0
set -eu
here=$(dirname "$0")
# shellcheck source=/dev/null
. "$here/../client.sh"
rounds=${ROUNDS:-10}

awk -f "$here/edges.awk" "${1:-/var/lib/dpkg/status}" | cairn fs cp --quiet - cairn:/pagerank/edges.csv
cairn job sql --file "$here/prepare.sql"

for round in $(seq "$rounds"); do
    cairn job sql --output "/pagerank/round-$round.parquet" \
        "$(sed "/^--/d; s|PREVIOUS|/pagerank/round-$((round - 1)).parquet|" "$here/round.sql")"
done

cairn sql "SELECT package, round(rank / 1e9, 2) AS rank FROM read_parquet('/pagerank/round-$rounds.parquet')
           ORDER BY rank DESC, package LIMIT 5"

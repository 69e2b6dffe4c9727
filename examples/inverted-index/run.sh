#!/bin/sh
# Lists, for each word, the files that contain it; then looks a word up with SQL. The nodes need --job-programs.
# SPDX-License-Identifier: Apache-2.0
set -eu
here=$(dirname "$0")
# shellcheck source=/dev/null
. "$here/../client.sh"

for file in "${1:-/usr/share/common-licenses}"/*; do
    cairn fs cp --quiet - "cairn:/inverted-index/texts/${file##*/}" <"$file"
done

cairn job mapreduce --input /inverted-index/texts --output /inverted-index/words --reducers 3 \
    --file "$here/postings.awk" --file "$here/join.awk" \
    --mapper 'awk -f postings.awk' --reducer 'LC_ALL=C sort -u | awk -f join.awk'

cairn sql "SELECT * FROM read_csv('/inverted-index/words', header => false, delimiter => '\t') AS t (word text, files text)
           WHERE word = 'patent'"

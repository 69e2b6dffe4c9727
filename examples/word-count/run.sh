#!/bin/sh
# Counts the words of the files in a directory twice: with MapReduce, and with SQL. The nodes need --job-programs.
# SPDX-License-Identifier: Apache-2.0
set -eu
here=$(dirname "$0")
# shellcheck source=/dev/null
. "$here/../client.sh"

for file in "${1:-/usr/share/common-licenses}"/*; do
    cairn fs cp --quiet - "cairn:/word-count/texts/${file##*/}" <"$file"
done

cairn job mapreduce --input /word-count/texts --output /word-count/by-mapreduce --reducers 3 \
    --file "$here/words.awk" --file "$here/sum.awk" \
    --mapper 'awk -f words.awk' --combiner 'awk -f sum.awk' --reducer 'awk -f sum.awk'

cairn job sql --output /word-count/by-sql --format text --file "$here/count.sql"

cairn sql "SELECT * FROM read_csv('/word-count/by-mapreduce', header => false, delimiter => '\t') AS t (word text, count int)
           ORDER BY count DESC, word LIMIT 5"

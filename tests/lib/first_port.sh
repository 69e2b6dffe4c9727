#!/usr/bin/env bash
# first_port.sh COUNT: prints the first of COUNT ports in a row, from the same range as those of cluster.py.
# SPDX-License-Identifier: Apache-2.0
IFS=- read -r first last <<<"${CAIRN_TEST_PORTS:-20000-32000}"
echo $((first + RANDOM % (last - first + 2 - $1)))

#!/usr/bin/env bash
# TPC-C's consistency conditions hold after runs in which a node is killed.
# SPDX-License-Identifier: Apache-2.0
exec /usr/bin/python3 -B "$(dirname "$0")/../../../bench/run.py" sql/tpcc --cairn "$1" --warehouses 2 --shrink 50 \
    --clients 6 --seconds 8 --rounds 1 --kills 3 --alone

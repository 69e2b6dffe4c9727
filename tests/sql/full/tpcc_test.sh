#!/usr/bin/env bash
# TPC-C's consistency conditions hold after runs in which a node is killed.
# SPDX-License-Identifier: Apache-2.0
exec /usr/bin/python3 "$(dirname "$0")/../../../bench/tpcc.py" --warehouses 2 --shrink 50 --clients 6 --seconds 8 \
    --kills 3 --without-postgres "$1"

#!/usr/bin/env bash
# ioredis and node-redis against one node.
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
set -euo pipefail
here=$(dirname "$0")
exec "$here/../lib/cluster.py" "$1" node --test "$here/redis_clients.test.mjs"

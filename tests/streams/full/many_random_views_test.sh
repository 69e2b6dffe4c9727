#!/usr/bin/env bash
# Many more random views, compared with PostgreSQL.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: streams/random_views
set -euo pipefail
exec /usr/bin/python3 tests/streams/random_views_test.py "$1" 1 21

#!/bin/bash
# The SQL and MongoDB tests of this area with more calls of each function, which run longer before they are cancelled.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: stalls/sql stalls/mongo
set -e
tests/stalls/sql_test.py "$1" 8 0.5
tests/stalls/mongo_test.py "$1" 12 1000

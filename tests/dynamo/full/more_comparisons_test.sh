#!/usr/bin/env bash
# The comparison with dynalite, with more seeds and requests.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: dynamo/comparison
set -euo pipefail
for seed in 1 2 3 4; do
    PYTHONPATH=tests/lib /usr/bin/python3 tests/dynamo/comparison_test.py "$1" "$seed" 4000
done

#!/usr/bin/env bash
# More seeds of the simulator's transaction ids, and the planted bugs that it has to find.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/transaction_ids_test
# test-build: mutations transaction_ids_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/transaction_ids_test" 20

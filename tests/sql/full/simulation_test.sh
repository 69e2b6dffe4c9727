#!/usr/bin/env bash
# More seeds of the simulator's SQL workload, and the planted bugs that it has to find.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/sql_test
# test-build: mutations sql_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/sql_test" 30

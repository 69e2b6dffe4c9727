#!/usr/bin/env bash
# More seeds of the simulator's workload of triggers, and the planted bugs that it has to find.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/triggers_test
# test-build: mutations triggers_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/triggers_test" 30

#!/usr/bin/env bash
# More seeds of the simulator's continuous views and topologies, and the planted bugs that it has to find.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/continuous_test
# test-build: mutations continuous_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/continuous_test" 30

#!/usr/bin/env bash
# More seeds of the simulator's branches, and the planted bugs that it has to find.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/branches_test
# test-build: mutations branches_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/branches_test" 1 20

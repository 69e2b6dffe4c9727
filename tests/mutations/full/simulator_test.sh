#!/usr/bin/env bash
# Plants known bugs, one at a time: the simulator's checkers have to catch each.
# SPDX-License-Identifier: Apache-2.0
# test-build: mutations
# test-kind: compute
set -euo pipefail
exec "$(dirname "$0")/../../sim_mutations.sh" "$1"

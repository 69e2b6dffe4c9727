#!/usr/bin/env bash
# More seeds of the simulator's snapshots across models, and the planted bugs that it has to find.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/one_snapshot_test
# test-build: mutations one_snapshot_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/one_snapshot_test" 30

#!/usr/bin/env bash
# More seeds of the simulator's commits across models, and the planted bugs that it has to find.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/one_commit_test
# test-build: mutations one_commit_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/one_commit_test" 30

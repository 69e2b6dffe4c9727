#!/usr/bin/env bash
# More seeds of the simulator's LISTEN and NOTIFY, and the planted bugs that it has to find.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/notify_test
# test-build: mutations notify_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/notify_test" 20

#!/usr/bin/env bash
# A subscription in the simulator under faults, with many seeds and the planted bugs.
# SPDX-License-Identifier: Apache-2.0
# test-replaces: mutations/sim/scenario/subscription_test
# test-build: mutations subscription_test
# test-kind: compute
set -euo pipefail
exec "$(dirname "$1")/subscription_test" 20

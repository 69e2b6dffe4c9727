#!/usr/bin/env bash
# Includes point to the own layer or to one below.
# SPDX-License-Identifier: Apache-2.0
# test-build: none
# test-kind: compute
set -euo pipefail
exec "$(dirname "$0")/../check_layers.sh"

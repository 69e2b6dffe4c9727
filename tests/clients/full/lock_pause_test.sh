#!/usr/bin/env bash
# A client that stalls while it holds a lock loses a write with Redis's usual lock, and none with Cairn's.
# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
exec "$(dirname "$0")/../lock_pause.sh" "$1"

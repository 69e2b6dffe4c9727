#!/usr/bin/env bash
# A short soak: each kind of fault once, under clients of every protocol.
# SPDX-License-Identifier: Apache-2.0
# test-kind: alone
exec /usr/bin/python3 -B tests/soak/soak.py 2 --cairn "$1" --data-mib 96

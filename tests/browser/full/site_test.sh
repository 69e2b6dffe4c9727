#!/usr/bin/env bash
# The search of the manual's site works in Chromium, from the disk and without a network.
# SPDX-License-Identifier: Apache-2.0
# test-build: none
set -euo pipefail
./dev docs
node tests/browser/site.mjs

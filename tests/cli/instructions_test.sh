#!/usr/bin/env bash
# The binary uses no MMX register, as that breaks the arithmetic of `long double` (CMakeLists.txt).
# SPDX-License-Identifier: Apache-2.0
# test-kind: compute
set -euo pipefail
objdump -d --no-show-raw-insn "$1" | awk '
    /^[0-9a-f]+ <.*>:$/ { function_name = $2 }
    /%mm[0-7]/ { print "FAILED:", function_name, $0; found = 1 }
    END { exit found || NR < 1000 }'

#!/usr/bin/python3
"""../editions_test.py on three nodes of 0.3.0, which are upgraded one after another."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
import subprocess
import sys
from pathlib import Path

AREA = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(AREA))
from released import RELEASE_COMMITS, released_binary  # noqa: E402

subprocess.run([sys.executable, "-B", AREA / "editions_test.py", sys.argv[1], released_binary(RELEASE_COMMITS[4])],
               check=True)

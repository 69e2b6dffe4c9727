"""Prints a line when a process of a test crashes, even if the test has captured its output.

The gate reads that line, and then gives a failed test no second try. cluster.py imports this module.
"""
# SPDX-License-Identifier: Apache-2.0
import os
import signal
import subprocess
import sys
from typing import Any

EXIT_OF_SANITIZERS = 66  # ThreadSanitizer's default
CODES = {EXIT_OF_SANITIZERS, -signal.SIGABRT, -signal.SIGSEGV, -signal.SIGBUS, -signal.SIGILL, -signal.SIGFPE}
plain_wait = subprocess.Popen.wait


def wait(process: "subprocess.Popen[Any]", timeout: float | None = None) -> int:
    code = plain_wait(process, timeout)
    if code in CODES:
        print(f"\nCRASH: {process.args!r:.200} ended with {code}", file=sys.stderr, flush=True)
    return code


os.environ.setdefault("ASAN_OPTIONS", f"exitcode={EXIT_OF_SANITIZERS}")
setattr(subprocess.Popen, "wait", wait)

"""An exception that ends a thread of a test fails that test. By default Python only prints it.

cluster.py imports this module, so a test need do nothing. Threads that run only a library's code are left alone: a
client's monitor may end that way when its node is killed.
"""
# SPDX-License-Identifier: Apache-2.0
import atexit
import os
import sys
import threading
import traceback
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
failures: list[str] = []
print_failure = threading.excepthook


def is_of_test(file_name: str) -> bool:
    return file_name == sys.modules["__main__"].__dict__.get("__file__") or TESTS in Path(file_name).resolve().parents


def note_failure(ended: "threading.ExceptHookArgs") -> None:
    print_failure(ended)
    is_success = isinstance(ended.exc_value, SystemExit) and not ended.exc_value.code
    if not is_success and any(is_of_test(frame.filename) for frame in traceback.extract_tb(ended.exc_traceback)):
        failures.append(repr(ended.exc_value))


def fail_if_a_thread_did() -> None:
    if failures:
        sys.stdout.flush()
        print(f"FAILED: threads of this test ended with exceptions: {', '.join(failures)}", file=sys.stderr, flush=True)
        os._exit(1)  # sys.exit has no effect this late


threading.excepthook = note_failure
atexit.register(fail_if_a_thread_did)

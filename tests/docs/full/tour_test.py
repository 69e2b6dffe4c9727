#!/usr/bin/python3
"""Runs docs/tour.md as examples_test.py runs the guides. The page starts, freezes and stops its own nodes."""
# test-rotation: no, the page shows which node answers, and on an overloaded machine another may
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import PATIENCE_SECONDS

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from examples_test import compare, script_of, steps_of  # noqa: E402

PAGE = Path("docs/tour.md")
NODES = 4
PRELUDE = 'redis-cli() { command redis-cli --no-raw "$@"; }\n'


def run(script, directory, port):
    """What the script printed, even if it never ended."""
    environment = os.environ | {"PATH": f"{directory}:{os.environ['PATH']}", "TMPDIR": str(directory),
                                "CAIRN_ADDRESS": f"127.0.0.1:{port}"}
    output = directory / "output"
    with output.open("w") as file:
        shell = subprocess.Popen(["bash", "-c", script], cwd=directory, env=environment, stdin=subprocess.DEVNULL,
                                 stdout=file, stderr=file, start_new_session=True)
    try:
        with contextlib.suppress(subprocess.TimeoutExpired):
            shell.wait(2 * PATIENCE_SECONDS)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)  # the nodes of `cairn local` end with it
    return output.read_text()


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    first = int(subprocess.check_output(["tests/lib/first_port.sh", str(NODES)]))
    ports = range(first, first + NODES)
    steps = steps_of(PAGE, ports)
    with tempfile.TemporaryDirectory(prefix="cairn-test-", ignore_cleanup_errors=True) as name:
        directory = Path(name)
        directory.chmod(0o755)  # under root, a job's programs work in it as `nobody`
        (directory / "cairn").symlink_to(Path(sys.argv[1]).resolve())
        compare(PAGE, steps, run(PRELUDE + script_of(steps), directory, ports[0]))


main()

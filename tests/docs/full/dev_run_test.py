#!/usr/bin/python3
"""`./dev run` loads its sample, also where apt has no list of packages, and the README's example runs on its nodes."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release installable
import contextlib
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import PATIENCE_SECONDS

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from examples_test import PRELUDE, compare, script_of, steps_of  # noqa: E402

README = Path("README.md")


@contextlib.contextmanager
def dev_run(data, environment):
    """Gives the ports and the processes of the nodes."""
    port = subprocess.check_output(["tests/lib/first_port.sh", "3"], text=True).strip()
    with subprocess.Popen(["./dev", "run", "--port", port, "--dir", data], env=environment, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        try:
            printed = ""
            while "\nMetrics: " not in printed and (line := process.stdout.readline()):
                printed += line
            print(printed)
            assert '"GNU Bourne Again SHell' in printed and re.search(r"^ libc6 +\| +\d+ \|", printed, re.MULTILINE)
            yield zip(*re.findall(r"^ +\d +127.0.0.1:(\d+) +(\d+) ", printed, re.MULTILINE))
        finally:
            process.terminate()
            print(process.communicate(timeout=PATIENCE_SECONDS)[0])


with tempfile.TemporaryDirectory() as name:
    scratch = Path(name)
    with dev_run(scratch / "online", os.environ) as (ports, processes):
        steps = steps_of(README, ports)
        compare(README, steps, subprocess.run(
            ["bash", "-c", PRELUDE + script_of(steps)], env=os.environ | {"PID": processes[1]}, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=3 * PATIENCE_SECONDS).stdout)
    for program in "apt-cache", "apt-get", "sudo":
        (scratch / program).symlink_to("/bin/false")
    with dev_run(scratch / "offline", os.environ | {"PATH": f"{scratch}:{os.environ['PATH']}"}):
        pass

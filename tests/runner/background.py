"""Runs the hunt beside a developer's work.

It runs in a clone of the last commit, so that edits do not reach it, and on other ports than the developer's own
tests. Its passes and failures are recorded in the developer's tree.
"""
# SPDX-License-Identifier: Apache-2.0
import fcntl
import os
import subprocess
import sys

from discover import ROOT

CLONE = ROOT / "build" / "background"
LOG = ROOT / "build" / "background.log"
PORTS = "10000-19999"


def start_in_background(commit: str, arguments: list[str]) -> None:
    CLONE.mkdir(parents=True, exist_ok=True)
    with LOG.open("a") as log:
        try:
            fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)  # the run inherits the lock with its output
        except BlockingIOError:
            sys.exit(f"tests are running in the background already: see {LOG.relative_to(ROOT)}")
        log.truncate(0)
        if not (CLONE / ".git").exists():
            subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, CLONE], check=True)
        subprocess.run(["git", "checkout", "--quiet", "--force", "--detach", commit], cwd=CLONE, check=True)
        environment = {"CAIRN_TEST_PORTS": PORTS, "CAIRN_CONDA_ROOT": str(ROOT / "build" / "conda")} | os.environ
        process = subprocess.Popen(["nohup", "./dev", "test", "--record-in", str(ROOT), *arguments], cwd=CLONE,
                                   env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)
    print(f"testing commit {commit}; the output goes to {LOG.relative_to(ROOT)}, and 'kill {process.pid}' ends the run")
    print("afterwards, commit tests/history.tsv, tests/failures.tsv and tests/rotation.txt")

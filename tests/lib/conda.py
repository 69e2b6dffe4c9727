"""Peers that Debian does not package. They come from conda-forge, into build/conda or under CAIRN_CONDA_ROOT."""
# SPDX-License-Identifier: Apache-2.0
import fcntl
import os
import shutil
import subprocess
import sys
from pathlib import Path


def conda_environment(name: str, *packages: str) -> Path:
    """Returns the environment's folder. A peer that cannot be installed fails the test."""
    root = Path(os.environ.get("CAIRN_CONDA_ROOT", Path(__file__).resolve().parents[2] / "build" / "conda")).resolve()
    root.mkdir(parents=True, exist_ok=True)
    with (root / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # two tests may want the same peer at once
        if not (root / name / "bin").exists():
            if shutil.which("micromamba") is None:
                sys.exit(f"FAILED: micromamba is needed to install {' and '.join(packages)} from conda-forge")
            subprocess.run(["micromamba", "create", "-y", "-q", "-p", root / name, "-c", "conda-forge", *packages],
                           check=True)
    return root / name

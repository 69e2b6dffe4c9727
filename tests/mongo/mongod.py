"""Real MongoDB servers on loopback, to compare Cairn with.

They come from conda-forge into build/conda/mongodb, or under CAIRN_CONDA_ROOT, unless CAIRN_MONGOD names the program.
"""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from cluster import PATIENCE_SECONDS, free_port, wait_until
from conda import conda_environment
from pymongo import MongoClient


def conda_programs(package: str, version: str) -> Path:
    return conda_environment(package, f"{package}={version}") / "bin"


def program() -> Path:
    if "CAIRN_MONGOD" in os.environ:
        return Path(os.environ["CAIRN_MONGOD"])
    return conda_programs("mongodb", "8") / "mongod"


def connect(port: int, **options: Any) -> Any:
    patience = 1000 * PATIENCE_SECONDS
    return MongoClient("127.0.0.1", port, serverSelectionTimeoutMS=patience, connectTimeoutMS=patience, **options)


@contextmanager
def mongod(*options: str) -> Iterator[tuple[int, int]]:
    """Gives the server's port and process id."""
    port = free_port()
    with tempfile.TemporaryDirectory(prefix="cairn-mongod-") as directory:
        command = [str(program()), "--dbpath", directory, "--bind_ip", "127.0.0.1", "--port", str(port),
                   "--nounixsocket", "--setParameter", "diagnosticDataCollectionEnabled=false", *options]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                with connect(port) as client:
                    client.admin.command("ping")
                yield port, process.pid
            finally:
                process.kill()


@contextmanager
def replica_set(count: int, *options: str) -> Iterator[list[tuple[int, int]]]:
    """Gives each member's port and process id. The first is the primary."""
    with ExitStack() as stack:
        servers = [stack.enter_context(mongod("--replSet", "rs0", *options)) for _ in range(count)]
        members = [{"_id": i, "host": f"127.0.0.1:{port}", "priority": int(i == 0)}
                   for i, (port, _) in enumerate(servers)]
        admin = stack.enter_context(connect(servers[0][0])).admin
        admin.command("replSetInitiate", {"_id": "rs0", "members": members})
        states = [1] + [2] * (count - 1)
        wait_until(lambda: [member["state"] for member in admin.command("replSetGetStatus")["members"]] == states
                   and admin.command("ismaster")["ismaster"], "the replica set has a primary and its secondaries")
        yield servers

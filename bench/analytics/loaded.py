"""Servers that are loaded once. A run works on a copy of what the cache directory keeps."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import shutil
import subprocess
import time
from pathlib import Path
from typing import Callable, Iterator

from cluster import PATIENT, Cluster
from postgres import ACCOUNT, Postgres
from rounds import binary

OPTIONS = ("--shards", "1", "--memory", "3GiB", *PATIENT)
SETTINGS = ("shared_buffers=1GB", "work_mem=64MB", "fsync=off")


@contextlib.contextmanager
def making(path: Path) -> Iterator[Path]:
    """Gives an empty directory, which becomes `path` when it is complete."""
    began, partial = time.monotonic(), path.with_name(path.name + ".partial")
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(parents=True)
    yield partial
    partial.rename(path)
    print(f"made {path} in {time.monotonic() - began:.0f} s", flush=True)


def link_or_copy(source: str, target: str) -> None:
    """RocksDB never changes a table file."""
    if source.endswith(".sst") and os.stat(source).st_dev == os.stat(Path(target).parent).st_dev:
        os.link(source, target)
    else:
        shutil.copy2(source, target)


@contextlib.contextmanager
def loaded_cairn(kept: Path, load: Callable[[Cluster], None]) -> Iterator[Cluster]:
    """Three nodes, at the addresses that they had when they were loaded."""
    if not kept.exists():
        with making(kept) as partial, Cluster(binary(), 3, OPTIONS, aged=False) as cluster:
            load(cluster)
            for node in cluster.nodes:
                node.stop()
                shutil.rmtree(node.directory / "columns", ignore_errors=True)  # made while other nodes were stopping
                shutil.move(node.directory, partial)
            (partial / "addresses").write_text(" ".join(node.address for node in cluster.nodes))
    with Cluster(binary(), 0, OPTIONS, aged=False) as cluster:
        for address in (kept / "addresses").read_text().split():
            node = cluster.new_node(address)
            shutil.copytree(kept / node.directory.name, node.directory, copy_function=link_or_copy)
            node.start()
        cluster.wait_healthy()
        yield cluster


class CopiedPostgres(Postgres):
    def __init__(self, kept: Path) -> None:
        super().__init__(SETTINGS)
        self.kept = kept

    def start(self) -> None:
        if ACCOUNT:
            shutil.chown(self.directory, ACCOUNT)
        subprocess.run(["cp", "-a", self.kept / "data", self.directory], check=True)
        self.serve()


def loaded_postgres(kept: Path, load: Callable[[int], None]) -> Postgres:
    if not kept.exists():
        with making(kept) as partial, Postgres(SETTINGS) as postgres:
            load(postgres.port)
            assert postgres.process is not None
            postgres.tool("pg_ctl", "stop", "-D", "data", "-W").check_returncode()
            postgres.process.wait()
            subprocess.run(["mv", postgres.directory / "data", partial], check=True)
    return CopiedPostgres(kept)

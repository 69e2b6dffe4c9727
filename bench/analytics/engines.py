"""Cairn, DuckDB and Spark as systems that run statements, and the tables and queries of the TPC-H kit."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Callable, Iterator, Sequence

from cluster import Cluster
from rounds import Failed, System
from servers import cairn_of, conda_programs, scratch
from statements import connect

Answer = tuple[float, Sequence[Sequence[Any]]]  # seconds and rows
PEERS = {"DuckDB": ("duckdb", "python-duckdb=1.5"), "Spark": ("spark", "pyspark=4.1")}  # environment and package


class Engine(System):
    def run(self, statement: str) -> Answer:
        raise NotImplementedError


class Peer(Engine):
    def __init__(self, name: str, process: subprocess.Popen[str]) -> None:
        super().__init__(name, (), lambda: [process.pid])
        self.process = process

    def run(self, statement: str) -> Answer:
        assert self.process.stdin and self.process.stdout
        print(json.dumps(statement), file=self.process.stdin, flush=True)
        for line in self.process.stdout:
            if line.startswith("answer "):
                seconds, rows = json.loads(line[7:])
                return seconds, rows
        raise Failed(f"{self.name} ended in: {statement[:300]}")


@contextmanager
def peer(name: str, python: Path | None) -> Iterator[Peer]:
    """`python` is an interpreter that has the engine. Without one, it comes from conda-forge."""
    python = python.absolute() if python else conda_programs(*PEERS[name]) / "python"
    variables = {"PATH": f"{python.parent}:{os.environ['PATH']}", "PYTHONPATH": "", "SPARK_LOCAL_IP": "127.0.0.1"}
    with scratch() as directory, subprocess.Popen(
            [python, Path(__file__).resolve().with_name("peer_process.py"), name.lower()], text=True, cwd=directory,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | variables) as process:
        engine = Peer(name, process)
        engine.run("SELECT 1")
        yield engine


class CairnEngine(Engine):
    def __init__(self, cluster: Cluster) -> None:
        ours = cairn_of(cluster)
        super().__init__(ours.name, ours.ports, ours.pids)
        self.cluster, self.cursor = cluster, connect(ours.port).cursor()
        self.command: Callable[..., str] = ours.command

    def run(self, statement: str) -> Answer:
        began = time.monotonic()
        self.cursor.execute(statement)
        rows = self.cursor.fetchall() if self.cursor.description else []
        return time.monotonic() - began, rows

    def make_folder(self) -> None:
        self.cluster.nodes[0].http("PUT", "/webhdfs/v1/bench?op=MKDIRS")

    def upload(self, path: Path) -> str:
        self.command("fs", "cp", "--quiet", path, f"cairn:/bench/{path.name}")
        return f"/bench/{path.name}"


def tpch_definitions(directory: Path) -> dict[str, str]:
    return dict(re.findall(r"create table (\w+) +\((.*?)\);", (directory / "dss.ddl").read_text().lower(), re.S))


def tpch_columns(definition: str) -> dict[str, str]:
    """The types that a table's columns have in files."""
    return {name: "text" if "char" in kind else kind
            for name, kind in re.findall(r"(\w+_\w+) +(\w+(?:\(.*?\))?)", definition)}


def tpch_query(directory: Path, number: int) -> str:
    """qgen puts the limit in a statement of its own, gives an interval a precision, and makes a view for query 15."""
    text = (directory / f"{number}.sql").read_text()
    text = re.sub(r"create view (.*?) as(.*?);(.*)drop view \w+;", r"with \1 as (\2) \3", text, flags=re.S)
    return re.sub(r"--.*|limit -1|;|(?<=day) \(3\)", "", text)

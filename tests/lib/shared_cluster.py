"""A cluster that serves one test after another, so that tests meet a cluster that has a past.

    # test-cluster: default          three nodes; or: aged, or node for a single aged one
    with shared_cluster(sys.argv[1]) as cluster: … cluster.port …

The runner starts these clusters, lends each to one test at a time, and fails that test if a node has ended. A test that
stops nodes, creates logins or needs other settings starts a Cluster of its own. So does this module, when the test
is run by hand.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import csv
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Iterator

from cluster import PATIENCE_SECONDS, Cluster, Node

NODES = 3
VARIABLE = "CAIRN_TEST_CLUSTER"


class BorrowedNode(Node):
    """The runner owns its process, and looks after it."""
    is_started = True
    is_alive = True

    def start(self) -> None:
        raise AssertionError("a test must not start or end the nodes of a shared cluster")

    stop = kill = start


class BorrowedCluster(Cluster):
    """Its directory is the test's own, for scratch files."""

    def __init__(self, binary: str, description: str) -> None:
        super().__init__(binary, nodes=0)
        self.nodes = [BorrowedNode(self.binary, Path(directory), (), address)
                      for address, directory in json.loads(description)]

    @property
    def port(self) -> int:
        return self.nodes[-1].port

    def close(self, failed: bool) -> None:
        try:
            if not failed:  # else the runner discards the cluster
                remove_data(self)
        finally:
            self.nodes = []
            super().close(failed)


def new_cluster(binary: str | Path, kind: str) -> Cluster:
    cluster = Cluster(binary, 1 if kind == "node" else NODES)
    cluster.aged = kind != "default"
    return cluster


def kind_of(cluster: Cluster) -> str:
    return "node" if len(cluster.nodes) == 1 else "aged" if cluster.aged else "default"


def describe(cluster: Cluster) -> dict[str, str]:
    """The environment of a test that borrows the cluster."""
    return {VARIABLE: json.dumps([(node.address, str(node.directory)) for node in cluster.nodes])}


def remove_data(cluster: Cluster) -> None:
    """Drops what a test has made, as a user would. CQL's keyspaces and DynamoDB's tables are SQL schemas."""
    def cairn(*arguments: str) -> list[str]:
        done = subprocess.run([cluster.binary, *arguments, "--address", cluster.nodes[0].address], text=True,
                              capture_output=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, f"cairn {' '.join(arguments)} failed while cleaning up: {done.stderr}"
        return done.stdout.splitlines()

    def names(query: str) -> list[str]:
        return [row[0] for row in csv.reader(cairn("sql", "--csv", f"SELECT quote_ident(n) FROM ({query}) t(n)")[1:])]

    for database in names("SELECT datname FROM pg_database WHERE NOT datistemplate "
                          "AND datname NOT IN ('cairn', 'postgres')"):
        cairn("sql", f"DROP DATABASE {database} WITH (FORCE)")
    for schema in names("SELECT nspname FROM pg_namespace "
                        "WHERE nspname !~ '^(pg_.*|information_schema|cairn|public)$'"):
        cairn("sql", f"DROP SCHEMA {schema} CASCADE")
    cairn("sql", "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    cairn("sql", "SELECT lo_unlink(oid) FROM pg_largeobject_metadata")
    cairn("query", "FLUSHALL")
    for line in cairn("bucket", "list")[1:]:
        cairn("bucket", "drop", line.split()[0], "--force")
    if "pymongo" in sys.modules:  # only such tests make collections, and only they can count on the driver
        with sys.modules["pymongo"].MongoClient(cluster.nodes[0].address, directConnection=True) as client:
            for database in client.list_database_names():
                client.drop_database(database)


@contextlib.contextmanager
def shared_cluster(binary: str) -> Iterator[Cluster]:
    if VARIABLE in os.environ:
        cluster: Cluster = BorrowedCluster(binary, os.environ[VARIABLE])
    else:
        kind = re.search(r"^# test-cluster: (\w+)", Path(sys.argv[0]).read_text(), re.MULTILINE)
        cluster = new_cluster(binary, kind[1] if kind else "default")
    with cluster:
        yield cluster

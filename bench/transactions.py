#!/usr/bin/python3
"""Transfers beside etcd's transactions, reads of keys that are not cached, and overwrites with history.

    bench/transactions.py CAIRN [transfers] [uncached] [history] [--seconds S] [--keys N] [--history-seconds S]
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Iterator

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "lib"))
from cluster import Cluster, free_port, wait_until  # noqa: E402

ROUNDS = 3


def output(*command: object) -> str:
    return subprocess.run([str(word) for word in command], check=True, stdout=subprocess.PIPE, text=True).stdout


def go_program(name: str) -> Path:
    built = ROOT / "build" / "bench" / name
    paths = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOCACHE": str(built.parent / "go")}
    subprocess.run(["go", "build", "-o", built, ROOT / "bench" / name / "main.go"], check=True, env=os.environ | paths)
    return built


def addresses(cluster: Cluster) -> str:
    return ",".join(node.address for node in cluster.nodes)


def rate(report: str) -> float:
    result = json.loads(report)
    assert result["errors"] == 0, report
    return float(result["all"]["per_second"])


def bench(cluster: Cluster, seconds: int, *options: object) -> float:
    return rate(output(cluster.binary, "bench", "--address", addresses(cluster), "--clients", 64,
                       "--duration", f"{seconds}s", "--json", "--quiet", *options))


@contextlib.contextmanager
def etcd(directory: Path) -> Iterator[str]:
    """Yields the leader's address."""
    members = [(f"m{i}", f"127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}") for i in range(3)]

    def leader() -> str:
        endpoints = ",".join(member[1] for member in members)
        status = subprocess.run(["etcdctl", "--endpoints", endpoints, "endpoint", "status"],
                                capture_output=True, text=True).stdout
        return next((line.split(", ")[0] for line in status.splitlines() if line.split(", ")[4] == "true"), "")

    with contextlib.ExitStack() as servers:
        for name, client, peer in members:
            server = servers.enter_context(subprocess.Popen(
                ["etcd", "--name", name, "--data-dir", directory / name, "--logger", "zap", "--log-level", "fatal",
                 "--listen-client-urls", f"http://{client}", "--advertise-client-urls", f"http://{client}",
                 "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                 "--initial-cluster", ",".join(f"{member[0]}={member[2]}" for member in members)]))
            servers.callback(server.kill)
        yield wait_until(leader, "etcd has a leader")


def transfers(arguments: argparse.Namespace) -> None:
    etcdload, generator = go_program("etcdload"), go_program("transfers")
    options = ["--shards", "1", "--partitions", "2", "--split-load", "0"]
    with Cluster(arguments.cairn, 3, options) as cluster, etcd(cluster.directory) as leader:
        def cairn(tags: str) -> float:  # the tag a lies in the second partition, and b in the first
            return float(output(generator, "-addresses", addresses(cluster), "-tags", tags,
                                "-seconds", arguments.seconds))

        rounds = [(rate(output(etcdload, "-endpoints", leader, "-transfer", "-keys", 100000, "-value-size", 8,
                               "-seconds", arguments.seconds)), cairn("a,a"), cairn("a,b")) for _ in range(ROUNDS)]
    peer, one, two = (statistics.median(column) for column in zip(*rounds))
    print(f"transfers a second: etcd {peer:,.0f}; one partition {one:,.0f} ({one / peer:.2f} times); "
          f"two partitions {two:,.0f} ({two / peer:.2f} times)")


def uncached(arguments: argparse.Namespace) -> None:
    with Cluster(arguments.cairn, 3, ["--shards", "1", "--split-load", "0"]) as cluster:
        bench(cluster, 1, "--keys", arguments.keys, "--route", "map", "--fill", "--read-percent", 100)
        for node in cluster.nodes:  # only now the caches become small: filling with them takes far longer
            node.stop()
            node.options += ["--rows-memory", "208MiB", "--engine-cache", "32MiB"]
            node.start()
            node.wait_ready()
            cluster.wait_healthy()
        rounds = [[bench(cluster, arguments.seconds, "--keys", keys, "--route", "map", "--read-percent", 100)
                   for keys in (10000, arguments.keys)] for _ in range(ROUNDS)]
    cached, all_keys = (statistics.median(column) for column in zip(*rounds))
    print(f"GETs a second: cached {cached:,.0f}; "
          f"among {arguments.keys:,} keys {all_keys:,.0f} ({all_keys / cached:.2f})")


def history(arguments: argparse.Namespace) -> None:
    def overwrite(table: str, seconds: int) -> float:
        return bench(cluster, seconds, "--table", table, "--keys", 10000, "--read-percent", 0)

    def table_mib() -> int:
        return sum(file.stat().st_size for file in cluster.nodes[0].directory.rglob("*.sst")) >> 20

    with Cluster(arguments.cairn, 3, ["--shards", "1", "--partitions", "1", "--split-load", "0"]) as cluster:
        output(cluster.binary, "table", "create", "kept", "--partitions", 1, "--retention", "15s", "--address",
               cluster.nodes[0].address)
        cluster.wait_healthy()
        plain = statistics.median(overwrite("default", arguments.seconds) for _ in range(ROUNDS))
        samples = [(overwrite("kept", arguments.history_seconds // 10), table_mib()) for _ in range(10)]
    kept = statistics.median(sample[0] for sample in samples)
    print(f"overwrites a second: without history {plain:,.0f}; with {kept:,.0f} ({kept / plain:.2f})")
    print("MiB of a node's table files after each tenth of the run:", *(sample[1] for sample in samples))


def main() -> None:
    parts = {"transfers": transfers, "uncached": uncached, "history": history}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cairn")
    parser.add_argument("parts", nargs="*", default=list(parts))
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--keys", type=int, default=10_000_000)
    parser.add_argument("--history-seconds", type=int, default=300)
    arguments = parser.parse_args()
    for name in arguments.parts:
        parts[name](arguments)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""What TLS costs, and what a cluster of three nodes still serves under three times the load that it can take.
With --at-rest: what encryption at rest costs."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import http.client
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import PATIENT, Cluster  # noqa: E402


def load(cluster: Cluster, seconds: int, *options: str) -> dict[str, Any]:
    addresses = ",".join(node.address for node in cluster.nodes)
    command = [str(cluster.binary), "bench", "--address", addresses, "--duration", f"{seconds}s", "--json", "--quiet",
               *options]
    return dict(json.loads(subprocess.run(command, stdout=subprocess.PIPE).stdout))


def useful(result: dict[str, Any]) -> float:
    return float(result["all"]["per_second"])


def files_per_second(cluster: Cluster, seconds: int, method: str) -> float:
    """MiB a second. Four clients go round eight files of 8 MiB each."""
    content = os.urandom(8 << 20) if method == "PUT" else None

    def client(number: int) -> int:
        node, count = cluster.nodes[number % len(cluster.nodes)], 0
        connection = http.client.HTTPConnection(node.host, node.port)
        while count < 8 or time.monotonic() < began + seconds:
            connection.request(method, f"/files/{number}-{count % 8}", content)
            response = connection.getresponse()
            answer = response.read()
            assert response.status == 200, answer
            count += 1
        return count

    cluster.nodes[0].http("PUT", "/files")
    began = time.monotonic()
    with ThreadPoolExecutor(4) as pool:
        return 8 * sum(pool.map(client, range(4))) / (time.monotonic() - began)


def at_rest(cairn: str, seconds: int, rounds: int) -> None:
    """The caches are small, so that reads go to the engine's files. Plain and encrypted clusters take turns."""
    def keys(*options: str) -> Callable[[Cluster], float]:
        def run(cluster: Cluster) -> float:
            result = load(cluster, seconds, "--clients", "48", "--pipeline", "16", *options)
            assert result["errors"] == 0, result
            return useful(result)
        return run

    large = ["--keys", "200000", "--value-size", "1000"]
    workloads = {"small SETs/s": keys("--read-percent", "0"), "1 kB SETs/s": keys("--read-percent", "0", *large),
                 "1 kB GETs/s": keys("--read-percent", "100", *large),
                 "files put, MiB/s": lambda cluster: files_per_second(cluster, seconds, "PUT"),
                 "files got, MiB/s": lambda cluster: files_per_second(cluster, seconds, "GET")}
    rates: dict[tuple[str, bool], list[float]] = {}
    with tempfile.NamedTemporaryFile("w") as key:
        print(os.urandom(32).hex(), file=key, flush=True)
        for turn in range(2 * rounds):
            encrypted = turn % 4 in (1, 2)
            options = ["--shards", "1", "--memory", "64MiB", *PATIENT, *["--encryption-key-file", key.name] * encrypted]
            with Cluster(cairn, 3, options) as cluster:
                for name, workload in workloads.items():
                    rates.setdefault((name, encrypted), []).append(workload(cluster))
    for name in workloads:
        plain, ours = rates[name, False], rates[name, True]
        print(f"{name}: plain {statistics.median(plain):.0f} ({min(plain):.0f} to {max(plain):.0f}), "
              f"encrypted {statistics.median(ours):.0f} ({min(ours):.0f} to {max(ours):.0f}): "
              f"{statistics.median(ours) / statistics.median(plain):.2f} (wanted: 0.9)")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cairn")
    parser.add_argument("--seconds", type=int, default=10, help="of each run; the overload lasts six times as long")
    parser.add_argument("--at-rest", action="store_true", help="measure encryption at rest instead")
    parser.add_argument("--rounds", type=int, default=3, help="of --at-rest, which reports medians")
    arguments = parser.parse_args()
    if arguments.at_rest:
        at_rest(arguments.cairn, arguments.seconds, arguments.rounds)
        return
    seconds, busy = arguments.seconds, ["--clients", "48", "--pipeline", "16"]
    with tempfile.TemporaryDirectory() as certs:
        subprocess.run([arguments.cairn, "cert", "node", "--dir", certs], check=True, stdout=subprocess.DEVNULL)
        with Cluster(arguments.cairn, 3, ["--shards", "1", "--tls", f"{certs}/node"]) as cluster:
            encrypted = useful(load(cluster, seconds, *busy, "--tls", certs))
    with Cluster(arguments.cairn, 3, ["--shards", "1"]) as cluster:
        peak = useful(load(cluster, seconds, *busy))
        print(f"plain {peak:.0f}/s, TLS {encrypted:.0f}/s: {encrypted / peak:.2f} (wanted: 0.6)", flush=True)
        # The generator sends a request only when a client has a free place, so the clients need far more places than
        # at the peak. With fewer, the cluster would get less work than it can take, and not more.
        flood = load(cluster, 6 * seconds, "--clients", "144", "--pipeline", "1024", "--rate", str(int(3 * peak)))
        print(f"at three times the peak {useful(flood):.0f}/s: {useful(flood) / peak:.2f} (wanted: 0.7); "
              f"{flood['errors']} errors, {flood['not_sent']} requests held back by flow control", flush=True)
        after = useful(load(cluster, seconds, *busy))
        print(f"in the {seconds} s after it {after:.0f}/s: {after / peak:.2f}")


if __name__ == "__main__":
    main()

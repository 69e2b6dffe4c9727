#!/usr/bin/python3
"""Redis's command families and BullMQ on three Cairn nodes, beside Valkey with two replicas.

    bench/redis_apps.py CAIRN [--valkey PATH] [--requests N] [--jobs N] [--without-families] [--serve OPTIONS]

Valkey runs with `appendfsync always`. For the SET row its clients send `WAIT 1` after each batch of 16; redis-benchmark
and BullMQ can't, so in their rows Valkey does not wait for a replica. BullMQ needs `./dev deps redis`. The clients
of the SET row are spread over Cairn's nodes; the other tools take one address.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import csv
import json
import subprocess
import sys
from pathlib import Path
from typing import Iterator

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "lib"))
from cluster import Cluster, free_port, wait_until  # noqa: E402

FAMILIES = "set,get,incr,lpush,rpush,lpop,rpop,sadd,hset,spop,zadd,zpopmin,lrange_100,mset"


@contextlib.contextmanager
def valkey(binary: str, directory: Path) -> Iterator[int]:
    ports = [free_port() for _ in range(3)]
    with contextlib.ExitStack() as servers:
        for port in ports:
            (directory / str(port)).mkdir()
            options = f"--bind 127.0.0.1 --port {port} --appendonly yes --appendfsync always".split()
            follows = ["--replicaof", "127.0.0.1", str(ports[0])] if port != ports[0] else []
            command = [binary, *options, "--save", "", "--dir", str(directory / str(port)), *follows]
            servers.callback(servers.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
        info = ["redis-cli", "-p", str(ports[0]), "INFO", "replication"]
        wait_until(lambda: subprocess.run(info, capture_output=True).stdout.count(b"online") == 2, "Valkey replicates")
        yield ports[0]


def measure(arguments: argparse.Namespace, ports: list[int], waits: bool) -> dict[str, float]:
    port = ports[0]
    rates: dict[str, float] = {}
    for depth in () if arguments.without_families else (1, 16):
        options = f"-p {port} -c 64 -P {depth} -n {arguments.requests} -r 100000 -t {FAMILIES} --csv".split()
        output = subprocess.check_output(["redis-benchmark", *options], text=True)
        rates |= {f"{row['test']}, {depth} deep": float(row["rps"]) for row in csv.DictReader(output.splitlines())}
    bullmq = ["node", str(ROOT / "tests/redis/workers/bullmq_rate.mjs"), str(port), str(arguments.jobs)]
    rates["BullMQ jobs"] = float(subprocess.check_output(bullmq))
    addresses = ",".join(f"127.0.0.1:{each}" for each in ports)
    load = f"bench --address {addresses} --clients 64 --pipeline 16 --read-percent 0 --json --quiet"
    load += f" --duration {arguments.seconds}s"
    report = subprocess.check_output([arguments.cairn, *load.split(), *(["--wait", "1"] if waits else [])])
    rates["SET, 64 clients 16 deep, replicated"] = json.loads(report)["writes"]["per_second"]
    return rates


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn")
    parser.add_argument("--valkey", default="valkey-server")
    parser.add_argument("--requests", type=int, default=100000)
    parser.add_argument("--jobs", type=int, default=5000)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--without-families", action="store_true")
    parser.add_argument("--serve", default="", help="options of Cairn's nodes")
    arguments = parser.parse_args()
    with Cluster(arguments.cairn, nodes=3, options=arguments.serve.split()) as cluster:
        ours = measure(arguments, [node.port for node in cluster.nodes], waits=False)
        for node in cluster.nodes:
            node.stop()
        with valkey(arguments.valkey, cluster.directory) as port:
            theirs = measure(arguments, [port], waits=True)
    print("| Work | Cairn, per second | Valkey, per second | Ratio |\n| --- | --- | --- | --- |")
    for work, rate in ours.items():
        print(f"| {work} | {rate:,.0f} | {theirs[work]:,.0f} | {rate / theirs[work]:.2f} |")


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""Puts, gets and lists objects on three nodes of Cairn, on SeaweedFS and on MinIO, and prints a table.

    bench/files.py build/cairn [--peers DIR] [--scale 0.01] [--only throughput|at-scale]

DIR holds the programs `minio` and `weed` (conda-forge: minio-server, seaweedfs); a system whose program is missing is
left out. Cairn and MinIO sync before they answer. SeaweedFS is told to sync its volumes, and keeps its names on one
node. MinIO only erasure-codes (2+1 here) and SeaweedFS only replicates as it writes, so each stands beside the Cairn
bucket of the same redundancy. All get the same requests, from one process for each core. MinIO is a single process
with three drives, so it has no network between its pieces.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import hashlib
import hmac
import http.client
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path
from typing import Iterator, NamedTuple, Sequence

sys.path.insert(0, str(Path(__file__).parent.parent / "tests/lib"))
from cluster import Cluster, free_port, wait_until  # noqa: E402

KIB, MIB, GIB = 1 << 10, 1 << 20, 1 << 30
KEY, SECRET = "bench", "bench-secret"
CACHES = "128MiB"  # of each node, while its memory is measured
BLOCK = memoryview(os.urandom(4 * MIB))


class Target(NamedTuple):
    ports: Sequence[int]
    bucket: str


def signed_headers(port: int, method: str, path: str, query: str) -> dict[str, str]:
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    headers = {"host": f"127.0.0.1:{port}", "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
    lines = [method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", ";".join(headers)]
    digest = hashlib.sha256("\n".join([*lines, "UNSIGNED-PAYLOAD"]).encode()).hexdigest()
    signature = f"AWS4{SECRET}".encode()
    for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{digest}"]:
        signature = hmac.digest(signature, part.encode(), "sha256")
    return headers | {"authorization": f"AWS4-HMAC-SHA256 Credential={KEY}/{scope}, "
                                       f"SignedHeaders={';'.join(headers)}, Signature={signature.hex()}"}


def send(connection: http.client.HTTPConnection, method: str, path: str, size: int = 0, query: str = "") -> int:
    """Sends so many bytes, and returns how many came back."""
    headers = signed_headers(connection.port, method, path, query) | {"content-length": str(size)}
    body = (BLOCK[:size - at] for at in range(0, size, len(BLOCK)))
    connection.request(method, f"{path}?{query}" if query else path, body, headers)
    response = connection.getresponse()
    if response.status != 200:
        raise OSError(f"{method} {path}: {response.status} {response.read()[:300]!r}")
    return sum(map(len, iter(lambda: response.read(MIB), b"")))


def connect(target: Target, client: int = 0) -> http.client.HTTPConnection:
    return http.client.HTTPConnection("127.0.0.1", target.ports[client % len(target.ports)], timeout=600)


def run_clients(target: Target, method: str, size: int, numbers: range, clients: int, mine: range) -> None:
    def client(index: int) -> None:
        with contextlib.closing(connect(target, index)) as connection:
            for number in numbers[index::clients]:
                path = f"/{target.bucket}/{size}/{number:07}"
                received = send(connection, method, path, size if method == "PUT" else 0)
                assert method == "PUT" or received == size

    with ThreadPoolExecutor(len(mine)) as threads:
        list(threads.map(client, mine))


def load(target: Target, method: str, size: int, numbers: range, clients: int) -> float:
    """Returns the requests per second."""
    processes = min(clients, os.cpu_count() or 1)
    with ProcessPoolExecutor(processes) as pool:
        pool.submit(int).result()  # starts the processes before the clock
        began = time.monotonic()
        for share in [pool.submit(run_clients, target, method, size, numbers, clients, range(first, clients, processes))
                      for first in range(processes)]:
            share.result()
        return len(numbers) / (time.monotonic() - began)


def fill(target: Target, numbers: range, connections: int = 192) -> None:
    """Stores objects of one byte as fast as Cairn takes them: unsigned, in rounds of one request on each connection."""
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(socket.create_connection(("127.0.0.1", target.ports[i % len(target.ports)])))
                 for i in range(connections)]
        readers = [link.makefile("rb") for link in links]
        for first in range(0, len(numbers), connections):
            share = numbers[first:first + connections]
            for link, number in zip(links, share):
                link.sendall(f"PUT /{target.bucket}/1/{number:07} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                             "Content-Length: 1\r\n\r\nx".encode())
            for reader in readers[:len(share)]:
                status = reader.readline()
                if b" 200 " not in status:
                    raise OSError(f"PUT: {status!r}")
                while reader.readline().strip():
                    pass


class Column(dict[str, str]):
    """The figures of one system. Each is printed as it comes."""

    def __init__(self, system: str) -> None:
        self.system = system

    def __setitem__(self, row: str, figure: str) -> None:
        print(f"{self.system}: {row}: {figure}", flush=True)
        super().__setitem__(row, figure)


def throughput(target: Target, scale: float, results: Column) -> None:
    for name, size, count, clients in (("4 KiB, 64 clients", 4 * KIB, max(64, int(20000 * scale)), 64),
                                       ("4 MiB, 8 clients", 4 * MIB, max(8, int(256 * scale)), 8),
                                       (f"{int(1024 * scale)} MiB, 1 client", int(GIB * scale), 2, 1)):
        for method in ("PUT", "GET"):
            try:
                rate = load(target, method, size, range(count), clients)
            except (OSError, http.client.HTTPException) as error:
                print(error, file=sys.stderr)
                results[f"{method} {name}"] = "failed"
                continue
            results[f"{method} {name}"] = f"{rate:,.0f}/s" if size == 4 * KIB else f"{rate * size / MIB:,.0f} MiB/s"


def page_milliseconds(target: Target, among: int) -> str:
    times = []
    with contextlib.closing(connect(target)) as connection:
        for start in range(0, among // 2, max(1, among // 40)):
            began = time.monotonic()
            send(connection, "GET", f"/{target.bucket}", query=f"list-type=2&start-after=1%2F{start:07}")
            times.append(time.monotonic() - began)
    return f"{1000 * statistics.median(times):.1f} ms"


def peak_memory(cluster: Cluster) -> str:
    peaks = [int(Path(f"/proc/{node.status()['process']}/status").read_text().split("VmHWM:")[1].split()[0])
             for node in cluster.nodes]
    return f"{max(peaks) // KIB} MiB"


def cairn_bucket(cluster: Cluster, name: str, redundancy: str) -> Target:
    subprocess.run([str(cluster.binary), "bucket", "create", name, *f"--{redundancy}".split(),
                    "--address", cluster.nodes[0].address], check=True, stdout=subprocess.DEVNULL)
    cluster.wait_healthy()
    return Target([node.port for node in cluster.nodes], name)


def cairn_at_scale(binary: Path, scale: float, results: Column) -> None:
    with Cluster(binary, nodes=3, options=["--memory", CACHES]) as cluster:
        target = cairn_bucket(cluster, "scale", "replicas 3")
        results["peak memory of a node, idle"] = peak_memory(cluster)
        load(target, "PUT", int(5 * GIB * scale), range(1), 1)
        results[f"… after an upload of {int(5 * 1024 * scale)} MiB"] = peak_memory(cluster)
        stored = 0
        for among in (max(2, int(10_000 * scale)), max(4, int(1_000_000 * scale))):
            fill(target, range(stored, among))
            stored = among
            results[f"a page of a listing among {among:,}"] = page_milliseconds(target, among)
        results[f"peak memory with {stored:,} objects, with {CACHES} of caches"] = peak_memory(cluster)


def takes_writes(target: Target) -> bool:
    for path, size in ((f"/{target.bucket}", 0), (f"/{target.bucket}/probe", MIB)):
        try:
            for client in range(len(target.ports) if size else 1):
                with contextlib.closing(connect(target, client)) as connection:
                    send(connection, "PUT", path, size)
        except (OSError, http.client.HTTPException):
            if size:
                return False
    return True


@contextlib.contextmanager
def running(commands: Sequence[Sequence[object]], environment: dict[str, str], target: Target) -> Iterator[Target]:
    processes = [subprocess.Popen(list(map(str, command)), env=os.environ | environment, stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL) for command in commands]
    try:
        wait_until(lambda: takes_writes(target), f"{commands[0][0]} takes writes")
        yield target
    finally:
        for process in processes:
            process.kill()
            process.wait()


def minio(program: Path, directory: Path) -> contextlib.AbstractContextManager[Target]:
    """One process with three drives: in a container MinIO does not form a cluster on loopback."""
    port = free_port()
    environment = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
                   "MINIO_CI_CD": "on", "MINIO_STORAGE_CLASS_STANDARD": "EC:1"}  # CI_CD: allows drives on the root disk
    command = [program, "server", "--certs-dir", directory / "certs", "--address", f"127.0.0.1:{port}",
               *(directory / f"drive-{i}" for i in range(3))]
    return running([command], environment, Target([port], "bench"))


def seaweedfs(program: Path, directory: Path) -> contextlib.AbstractContextManager[Target]:
    def listening(port: int, grpc: int) -> list[str]:
        return ["-ip=127.0.0.1", "-ip.bind=127.0.0.1", f"-port={port}", f"-port.grpc={grpc}"]

    master, master_grpc, filer, filer_grpc, s3 = (free_port() for _ in range(5))
    to_master = f"-master=127.0.0.1:{master}.{master_grpc}"
    keys = directory / "keys.json"
    keys.write_text(json.dumps({"identities": [{"name": KEY, "actions": ["Admin", "Read", "Write", "List"],
                                                "credentials": [{"accessKey": KEY, "secretKey": SECRET}]}]}))
    for name in ("master", "filer", "0", "1", "2"):
        (directory / name).mkdir()
    commands: list[list[object]] = [
        [program, "master", *listening(master, master_grpc), f"-mdir={directory}/master", "-peers=none",
         "-defaultReplication=002", "-volumeSizeLimitMB=1024", "-telemetry=false"],
        *([program, "volume", *listening(free_port(), free_port()), to_master, f"-dir={directory}/{i}", "-max=30"]
          for i in range(3)),
        [program, "filer", *listening(filer, filer_grpc), to_master, f"-defaultStoreDir={directory}/filer"],
        [program, "s3", "-ip.bind=127.0.0.1", f"-port={s3}", f"-port.grpc={free_port()}", "-port.iceberg=0",
         f"-filer=127.0.0.1:{filer}.{filer_grpc}", f"-config={keys}"]]

    @contextlib.contextmanager
    def syncing() -> Iterator[Target]:
        with running(commands, {}, Target([s3], "bench")) as target:
            subprocess.run([str(program), "shell", to_master], text=True, check=True, stdout=subprocess.DEVNULL,
                           input="fs.configure -locationPrefix=/buckets/ -fsync -apply\n")
            wait_until(lambda: all(takes_writes(target) for _ in range(10)), "SeaweedFS takes writes again")
            yield target

    return syncing()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn", type=Path)
    parser.add_argument("--peers", type=Path, default=Path("/usr/local/bin"))
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies all sizes and counts")
    parser.add_argument("--only", choices=["throughput", "at-scale"])
    arguments = parser.parse_args()
    columns = {"Cairn, replicas 3": Column("Cairn, replicas 3")}

    def column(system: str) -> Column:
        return columns.setdefault(system, Column(system))

    pairs = [("replicas 3", "SeaweedFS", "weed", seaweedfs), ("erasure 2+1", "MinIO", "minio", minio)]
    for name, peer, program, start in pairs if arguments.only != "at-scale" else []:
        with Cluster(arguments.cairn, nodes=3, options=[]) as cluster:
            throughput(cairn_bucket(cluster, "bench", name), arguments.scale, column(f"Cairn, {name}"))
        if (path := arguments.peers / program).exists():
            with tempfile.TemporaryDirectory() as directory, start(path, Path(directory)) as target:
                throughput(target, arguments.scale, column(peer))
    if arguments.only != "throughput":
        cairn_at_scale(arguments.cairn, arguments.scale, column("Cairn, replicas 3"))
    print("\n| work |", " | ".join(columns), "|\n| --- |" + " --- |" * len(columns))
    for row in columns["Cairn, replicas 3"]:
        print(f"| {row} |", " | ".join(figures.get(row, "") for figures in columns.values()), "|")


if __name__ == "__main__":
    main()

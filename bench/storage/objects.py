"""S3's requests, sent in the same way to every system."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import hmac
import http.client
import os
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from typing import Iterator, Sequence

from rounds import Stopwatch, System
from servers import Cairn, cairn

KIB, MIB, GIB = 1 << 10, 1 << 20, 1 << 30
KEY, SECRET, BUCKET = "bench", "bench-secret", "bench"
BLOCK = memoryview(os.urandom(4 * MIB))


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


def connect(ports: Sequence[int], client: int = 0) -> http.client.HTTPConnection:
    return http.client.HTTPConnection("127.0.0.1", ports[client % len(ports)], timeout=600)


def run_clients(ports: Sequence[int], method: str, size: int, numbers: range, clients: int, mine: range) -> None:
    def client(index: int) -> None:
        with contextlib.closing(connect(ports, index)) as connection:
            for number in numbers[index::clients]:
                path = f"/{BUCKET}/{size}/{number:07}"
                received = send(connection, method, path, size if method == "PUT" else 0)
                assert method == "PUT" or received == size

    with ThreadPoolExecutor(len(mine)) as threads:
        list(threads.map(client, mine))


def load(system: System, method: str, size: int, count: int, clients: int) -> Stopwatch:
    """From one process for each core."""
    processes = min(clients, os.cpu_count() or 1)
    with ProcessPoolExecutor(processes) as pool:
        pool.submit(int).result()  # starts the processes before the clock
        with Stopwatch(system) as watch:
            for share in [pool.submit(run_clients, system.ports, method, size, range(count), clients,
                                      range(first, clients, processes)) for first in range(processes)]:
                share.result()
    return watch


@contextlib.contextmanager
def cairn_with_bucket(redundancy: str, settings: Sequence[str] = ()) -> Iterator[Cairn]:
    with cairn(3, settings) as ours:
        ours.command("bucket", "create", BUCKET, *f"--{redundancy}".split())
        ours.cluster.wait_healthy()
        yield ours

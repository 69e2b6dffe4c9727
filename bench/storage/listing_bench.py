"""A page of a listing among a million objects, beside one among 10,000; and a node's memory.

Each round starts three nodes with 128 MiB of caches, uploads 5 GiB, and then stores the objects, of one byte each.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import socket
import statistics
import time
from typing import Sequence

from figures import MIB, MILLISECONDS, Sample, Work
from objects import BUCKET, GIB, cairn_with_bucket, connect, load, send
from processes import peak_mib
from rounds import Run, Stopwatch, System, arguments


def fill(ports: Sequence[int], numbers: range, connections: int = 192) -> None:
    """Stores objects of one byte as fast as Cairn takes them: unsigned, in rounds of one request on each connection."""
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(socket.create_connection(("127.0.0.1", ports[i % len(ports)])))
                 for i in range(connections)]
        readers = [link.makefile("rb") for link in links]
        for first in range(0, len(numbers), connections):
            share = numbers[first:first + connections]
            for link, number in zip(links, share):
                link.sendall(f"PUT /{BUCKET}/1/{number:07} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                             "Content-Length: 1\r\n\r\nx".encode())
            for reader in readers[:len(share)]:
                status = reader.readline()
                if b" 200 " not in status:
                    raise OSError(f"PUT: {status!r}")
                while reader.readline().strip():
                    pass


def page(system: System, among: int) -> Sample:
    times = []
    with contextlib.closing(connect(system.ports)) as connection, Stopwatch(system, rests=False) as watch:
        for start in range(0, among // 2, max(1, among // 40)):
            began = time.monotonic()
            send(connection, "GET", f"/{BUCKET}", query=f"list-type=2&start-after=1%2F{start:07}")
            times.append(time.monotonic() - began)
    return watch.sample(1000 * statistics.median(times), len(times))


def measure(run: Run, scale: float) -> None:
    def record_peak(when: str) -> None:
        run.record(Work(f"Peak memory of a node {when}", MIB), ours.name, Sample(peak_mib(ours.pids())))

    few, many = max(2, int(10_000 * scale)), max(4, int(1_000_000 * scale))
    with cairn_with_bucket("replicas 3", ["--memory", "128MiB"]) as ours:
        record_peak("that is idle")
        load(ours, "PUT", int(5 * GIB * scale), 1, 1)
        record_peak(f"after an upload of {int(5 * 1024 * scale):,} MiB")
        fill(ours.ports, range(few))
        among_few = page(ours, few)
        fill(ours.ports, range(few, many))
        work = Work(f"A page of a listing among {many:,} objects", MILLISECONDS)
        run.record(work, ours.name, page(ours, many))
        run.record(work, f"among {few:,}", among_few)
        record_peak(f"with {many:,} objects")


def main() -> None:
    parser = arguments(__doc__, rounds=1)
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies all sizes and counts")
    options = parser.parse_args()
    with Run(options) as run:
        for _ in run.rounds:
            measure(run, options.scale)


if __name__ == "__main__":
    main()

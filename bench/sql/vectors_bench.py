"""Searches for the ten nearest vectors, on one node beside PostgreSQL with pgvector's HNSW.

`centred` and `shifted` are generated: 384 dimensions, in clusters of 20, with a mean cosine of 0 and of 0.75.
`noise` has no clusters. `images` are the real 784 pixels of Fashion-MNIST, which has 60,000. Each system gets the
lowest `hnsw.ef_search` at which its recall is 0.95, or else the highest. Meanwhile a writer inserts and deletes a row
50 times a second. Building includes the first search, in which Cairn does the work.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-numpy python3-psycopg dataset-fashion-mnist
import gzip
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from itertools import accumulate
from typing import Any, Iterator

import numpy
import psycopg
from cluster import Cluster
from figures import SECONDS, Sample, Work
from postgres import Postgres
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import cairn, cairn_of, conda_programs

DIMENSIONS, QUERIES, EXACT_QUERIES, INSERTS, RECALL = 384, 100, 20, 500, 0.95
EFFORTS = (10, 20, 40, 80, 160, 320, 640, 1000)
IMAGES = "/usr/share/datasets/fashion-mnist/train-images-idx3-ubyte.gz"
PEER = "pgvector"
THEIR_SETTINGS = ("shared_buffers=3GB", "maintenance_work_mem=2GB", "max_wal_size=8GB")


def pieces(rows: Any) -> list[Any]:
    """Each fits the processor's cache."""
    return [rows[at:at + 200] for at in range(0, len(rows), 200)]


def vectors_of(kind: str, count: int) -> Any:
    if kind == "images":
        with gzip.open(IMAGES) as file:
            return numpy.frombuffer(file.read(16 + count * 784), "u1", offset=16).reshape(count, 784).astype("f4")
    chance = numpy.random.default_rng(1)
    if kind == "noise":
        return chance.standard_normal((count, DIMENSIONS), dtype=numpy.float32)
    centres = chance.standard_normal((count // 20, DIMENSIONS), dtype=numpy.float32)
    if kind == "shifted":
        centres += 2.07 * chance.standard_normal(DIMENSIONS, dtype=numpy.float32)
    vectors = chance.standard_normal((count, DIMENSIONS), dtype=numpy.float32)
    for some, chosen in zip(pieces(vectors), pieces(chance.integers(len(centres), size=count))):
        some[:] = centres[chosen] + 0.65 * some
    return vectors


def connect(system: System) -> Any:
    return psycopg.connect(host="127.0.0.1", port=system.port, user="cairn", dbname="cairn", autocommit=True)


def literal(vector: Any) -> str:
    return "[" + ",".join(f"{x:.7g}" for x in vector) + "]"


class Comparison:
    def __init__(self, run: Run, systems: list[System], kind: str, count: int) -> None:
        self.run, self.systems, self.title = run, systems, f"{count:,} {kind}"
        self.sessions = {system.name: connect(system) for system in systems}
        self.rows, queries, self.spare = numpy.split(vectors_of(kind, count + QUERIES + INSERTS),
                                                     [count, count + QUERIES])
        self.queries = [literal(query) for query in queries]
        # Unlike `@`, einsum is fast without a tuned BLAS.
        self.distances = numpy.hstack([-numpy.einsum("qd,rd->qr", queries, some) / numpy.linalg.norm(some, axis=1)
                                       for some in pieces(self.rows)])
        self.next_id = dict.fromkeys(self.sessions, 0)

    def copy(self, system: System, vectors: Any) -> None:
        with self.sessions[system.name].cursor().copy("COPY items FROM STDIN (FORMAT binary)") as copy:
            for n, vector in enumerate(vectors, self.next_id[system.name]):
                copy.write_row([struct.pack(">i", n), struct.pack(">i", n % 100),
                                struct.pack(">hh", len(vector), 0) + vector.astype(">f4").tobytes()])
        self.next_id[system.name] += len(vectors)

    def load(self, system: System) -> None:
        session = self.sessions[system.name]
        session.execute("CREATE EXTENSION vector")
        session.execute(f"CREATE TABLE items (id int PRIMARY KEY, part int, v vector({self.rows.shape[1]}))")
        self.copy(system, self.rows)
        session.execute("VACUUM ANALYZE items")

    def search(self, system: System, percent: int, count: int) -> Iterator[set[int]]:
        where = f"WHERE part < {percent}" if percent < 100 else ""
        statement = f"SELECT id FROM items {where} ORDER BY v <=> %s::vector LIMIT 10"
        for query in self.queries[:count]:
            yield {row[0] for row in self.sessions[system.name].execute(statement, [query])}

    def build(self, system: System) -> Sample:
        session = self.sessions[system.name]
        if system.name == PEER:  # long vectors lie outside the table, which would look too small for a parallel build
            session.execute("SET min_parallel_table_scan_size = 0")
        with Stopwatch(system) as watch:
            session.execute("CREATE INDEX ON items USING hnsw (v vector_cosine_ops)")
            next(self.search(system, 100, 1))
        session.execute("RESET ALL")
        return watch.duration(len(self.rows))

    def insert(self, system: System) -> Sample:
        with Stopwatch(system) as watch:
            for some in numpy.split(self.spare, INSERTS // 50):
                self.copy(system, some)
        self.spare = numpy.roll(self.spare, 1, axis=1)  # a graph takes a repeated vector more cheaply
        return watch.rate(INSERTS)

    @contextmanager
    def writer(self, system: System) -> Iterator[None]:
        done, vectors = threading.Event(), [literal(-vector) for vector in self.spare[:50]]

        def write() -> None:
            with connect(system) as session:
                while not done.is_set():
                    n = self.next_id[system.name] = self.next_id[system.name] + 1
                    session.execute("INSERT INTO items VALUES (%s, 0, %s::vector)", [n, vectors[n % len(vectors)]])
                    session.execute("DELETE FROM items WHERE id = %s", [n])
                    done.wait(0.02)

        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(write)
            try:
                yield
            finally:
                done.set()
                writing.result()

    def compare_searches(self, name: str, percent: int, target: float, exact: bool = False) -> None:
        count = EXACT_QUERIES if exact else QUERIES
        efforts: dict[str, float] = {}
        kept = numpy.flatnonzero(numpy.arange(len(self.rows)) % 100 < percent)
        nearest = [set(kept[numpy.argpartition(line[kept], 10)[:10]]) for line in self.distances[:count]]

        def recalls(system: System) -> Iterator[float]:
            """After each search, the recall that can still be reached."""
            missed = accumulate(len(b - a) for a, b in zip(self.search(system, percent, count), nearest))
            return ((10 * count - n) / (10 * count) for n in missed)

        def measure(system: System) -> Sample:
            with self.writer(system), Stopwatch(system, rests=False) as watch:
                found = min(recalls(system))
            if exact and found < 0.99:  # the reference has single precision
                raise Failed(f"an exact search of {system.name} has a recall of {found}")
            sample = watch.rate(count)
            sample.medians = {"recall": found} | ({} if exact else {"`ef_search`": efforts[system.name]})
            return sample

        for system in self.systems:
            session = self.sessions[system.name]
            session.execute(f"SET enable_indexscan = {not exact}")
            session.execute(f"SET hnsw.iterative_scan = {'relaxed_order' if percent < 100 else 'off'}")
            for effort in EFFORTS:
                session.execute(f"SET hnsw.ef_search = {effort}")
                session.execute("DISCARD PLANS")
                efforts[system.name] = float(effort)
                if all(recall >= RECALL for recall in recalls(system)):
                    break
        self.run.compare(Work(f"{self.title}: {name}", target=target), self.systems, measure)


def main() -> None:
    parser = arguments(__doc__, vectors=50_000)
    parser.add_argument("--data", choices=("centred", "shifted", "noise", "images"), default="centred",
                        help="[centred]")
    parser.add_argument("--alone", action="store_true", help="leaves PostgreSQL out")
    parser.add_argument("--beside", metavar="BINARY", help="another build of Cairn, which takes turns too")
    options = parser.parse_args()
    with Run(options, f"{options.vectors} {options.data}" + ", alone" * options.alone) as run, ExitStack() as stack:
        systems: list[System] = [stack.enter_context(cairn(1))]
        if not options.alone:
            programs = conda_programs("pgvector", "pgvector=0.8", "postgresql")
            peer = stack.enter_context(Postgres(THEIR_SETTINGS, programs=programs))
            systems.append(System(PEER, [peer.port], lambda: [peer.process.pid] if peer.process else []))
        if options.beside:
            systems.append(cairn_of(stack.enter_context(Cluster(options.beside, aged=False)), "other build"))
        comparison = Comparison(run, systems, options.data, options.vectors)
        for system in systems:
            comparison.load(system)
        run.take_turns(Work(f"{comparison.title}: building", SECONDS, target=3), systems, comparison.build,
                       repeatable=False)
        comparison.compare_searches("searches", 100, 0.5)
        for percent in 50, 1:
            comparison.compare_searches(f"a filter keeps {percent} %", percent, 0.5)
        comparison.compare_searches("exact searches", 100, 3, exact=True)
        run.compare(Work(f"{comparison.title}: inserts, 50 at a time", target=2), systems, comparison.insert)
        for session in comparison.sessions.values():
            session.close()


if __name__ == "__main__":
    main()

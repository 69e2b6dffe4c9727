"""Passes over a suite of queries, in which a turn is one system's whole pass; and DuckDB's side of the suites."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import contextlib
import itertools
import math
import re
from pathlib import Path
from typing import Any, Callable, Iterator, Sequence

from engines import Answer, CairnEngine, Engine, Peer, peer
from figures import SECONDS, Pair, Sample, Unit, Work
from loaded import OPTIONS, making
from processes import peak_mib
from rounds import Failed, Run, Stopwatch, arguments, geometric_mean, rotated
from servers import cairn, scratch

Queries = dict[int, str]
Rows = Sequence[Sequence[Any]]
# What happens during an engine's pass. It may fill the dictionary with figures of its own.
Meanwhile = Callable[[Engine, dict[str, float]], contextlib.AbstractContextManager[object]]


def suite_arguments(description: str | None, **sizes: int) -> argparse.ArgumentParser:
    parser = arguments(description, rounds=5, warm_passes=2, **sizes)
    parser.add_argument("kit", type=lambda text: Path(text).absolute())
    parser.add_argument("--parquet", action="store_true", help="on Parquet files instead of tables")
    parser.add_argument("--duckdb", type=Path, metavar="PYTHON", help="has it; by default it comes from conda-forge")
    parser.add_argument("--cache", type=lambda text: Path(text).absolute(), metavar="DIR",
                        help="keeps files and loaded servers for later runs")
    parser.add_argument("--queries", type=int, nargs="+", help="counted from 1")
    return parser


@contextlib.contextmanager
def cache(options: argparse.Namespace) -> Iterator[None]:
    with scratch() as directory:
        options.cache = options.cache or directory
        yield


def one_pass(engine: Engine, queries: Queries, meanwhile: Meanwhile) -> tuple[Sample, list[Answer]]:
    details: dict[str, float] = {}
    with Stopwatch(engine) as watch, meanwhile(engine, details):
        answers = [engine.run(query) for query in queries.values()]
    sample = watch.sample(sum(seconds for seconds, _ in answers), len(queries))
    sample.medians = details
    if engine.name == "Cairn":
        sample.maxima["a node's peak MiB"] = peak_mib(engine.pids())
    return sample, answers


def compare_passes(run: Run, name: str, engines: Sequence[Engine], queries: Queries, options: argparse.Namespace,
                   targets: dict[str, float], meanwhile: Meanwhile = lambda *_: contextlib.nullcontext(),
                   first_targets: dict[str, float] | None = None) -> dict[str, list[Answer]]:
    """The rounds follow some passes that warm up, of which the first is shown. Returns the last answers."""
    total = Work(name, SECONDS, pairs=tuple(Pair("Cairn", other, target) for other, target in targets.items()))
    first = Work("The first pass after the load", SECONDS,
                 pairs=tuple(Pair("Cairn", other, (first_targets or {}).get(other)) for other in targets))
    each = [Work(f"Query {number}", SECONDS, table="queries") for number in queries]
    answers: dict[str, list[Answer]] = {}
    cpu_times = []

    def measure(engine: Engine) -> Sample:
        sample, answers[engine.name] = one_pass(engine, queries, meanwhile)
        return sample

    for number in range(options.warm_passes + options.rounds):
        for engine in rotated(engines, number):
            if number == 0:
                # A pause before Cairn's first pass would let it prepare in its idle time.
                with run.single_turn(engine, engines, waits=engine.name != "Cairn"):
                    sample = measure(engine)
            else:
                sample = run.undisturbed_turn(engine, engines, measure)
            if number >= options.warm_passes:
                run.record(total, engine.name, sample)
                for work, (seconds, _) in zip(each, answers[engine.name]):
                    run.record(work, engine.name, Sample(seconds))
                if engine.name == "Cairn" and sample.cpu_us is not None:
                    cpu_times.append(sample.cpu_us)
            elif number == 0:
                run.record(first, engine.name, sample)
    if len(cpu_times) > 1:
        run.record(Work("The slowest pass, by CPU time", Unit(" times the fastest", False), limit=2), "Cairn",
                   Sample(max(cpu_times) / min(cpu_times)))
    run.combine(Work("Geometric mean of the queries", SECONDS), each, geometric_mean)
    return answers


@contextlib.contextmanager
def duckdb(options: argparse.Namespace, database: Path | None = None) -> Iterator[Peer]:
    with peer("DuckDB", options.duckdb) as engine:
        if database is not None:
            engine.run(f"ATTACH '{database}' AS kept; USE kept")
        yield engine


def duckdb_tables(options: argparse.Namespace, files: Path, definitions: dict[str, str]) -> Path:
    """A database with the rows of the Parquet files."""
    kept = files.with_name(f"{files.name}-duckdb")
    if not kept.exists():
        with making(kept) as partial, duckdb(options, partial / "tables.db") as engine:
            for table, definition in definitions.items():
                engine.run(f"CREATE TABLE {table} ({definition}); "
                           f"INSERT INTO {table} FROM '{files / table}.*.parquet'")
    return kept / "tables.db"


def same_value(ours: Any, theirs: Any) -> bool:
    """DuckDB's averages and quotients are floats."""
    if isinstance(theirs, float) and ours is not None:
        return math.isclose(float(ours), theirs, rel_tol=1e-9)
    return str(ours) == str(theirs)


def same_rows(ours: Rows, theirs: Rows) -> bool:
    return len(ours) == len(theirs) and all(map(same_value, itertools.chain(*ours), itertools.chain(*theirs)))


def without_ties(query: str, width: int) -> str:
    """Orders by all columns, after the query's own order."""
    body, limit = re.split(r"(?i)(?=\blimit \d|\Z)", query, maxsplit=1)
    positions = ", ".join(str(i + 1) for i in range(width))
    return f"{body} {',' if 'order by' in body.lower() else 'ORDER BY'} {positions} {limit}"


def beside_duckdb(run: Run, name: str, ours: Engine, theirs: Engine, queries: Queries, options: argparse.Namespace,
                  target: float) -> None:
    """Where the answers differ, as they may among ties, both are asked again without ties."""
    def is_right(query: str, our_rows: Rows, their_rows: Rows) -> bool:
        if len(our_rows) != len(their_rows) or same_rows(our_rows, their_rows):
            return len(our_rows) == len(their_rows)
        query = without_ties(query, len(our_rows[0]))
        return same_rows(ours.run(query)[1], theirs.run(query)[1])

    answers = compare_passes(run, name, [ours, theirs], queries, options, {theirs.name: target})
    if wrong := [number for (number, query), a, b in zip(queries.items(), answers[ours.name], answers[theirs.name])
                 if not is_right(query, a[1], b[1])]:
        raise Failed(f"the answers to these queries differ: {wrong}")


def upload(ours: CairnEngine, files: Path) -> None:
    ours.make_folder()
    for path in files.iterdir():
        ours.upload(path)


def on_files(run: Run, name: str, files: Path, queries: Queries, options: argparse.Namespace, target: float) -> None:
    with cairn(3, OPTIONS) as system, duckdb(options) as theirs:
        ours = CairnEngine(system.cluster)
        upload(ours, files)
        for table in {path.name.partition(".")[0] for path in files.iterdir()}:
            ours.run(f"CREATE VIEW {table} AS SELECT * FROM read_parquet('/bench/{table}.*.parquet')")
            theirs.run(f"CREATE VIEW {table} AS FROM '{files / table}.*.parquet'")
        beside_duckdb(run, name, ours, theirs, queries, options, target)

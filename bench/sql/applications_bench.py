"""About 200 statements in the shapes that applications send, beside one PostgreSQL, by CPU time.

applications/schema has skewed tables of up to 120,000 rows, and applications/statements a file for each kind of
client. No statement is changed or removed because it is slow. Each round is a pass through all statements, in which
both systems run each equally often and with the same values. Writes commit. Different answers fail the run.
A first pass warms both systems, and finds how many runs fill a turn. A statement's figure is the CPU time of all
server processes during its turn, so the caption adds what the systems used between turns.

A file of statements begins with `-- sent: prepared`, `unnamed` or `literal`, and with any `-- session: SQL` for its
connection. Each further comment names the statements below it. A value is a Python expression in backquotes, in which
`n` counts the runs.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg
import argparse
import itertools
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Iterator, Sequence

import psycopg

from databases import POSTGRES_SETTINGS, postgres, sql
from disturbance import BUSY_CORES, QUIET_SECONDS
from figures import CPU_MICROSECONDS, Work
from processes import await_rest, cpu_seconds
from rounds import Failed, Run, Stopwatch, System, arguments, rotated
from servers import cairn

FOLDER = Path(__file__).with_name("applications")
VALUE = re.compile(r"`([^`]*)`")
TURN_SECONDS = 0.02  # of the slower system's CPU time
RUNS_MAX = 60  # of a statement in all rounds; the data has rows for so many of each write
FRESH_PERCENT = 85  # of a growing table, which --stale analyzes
MEDIAN_TARGET, TWENTIETH_TARGET, WORST_TARGET = 1.2, 0.33, 0.1
BOUNDS = (0.1, 0.33, 1, 3)  # of the distribution's classes

Answer = tuple[bytes, list[tuple[bytes | None, ...]]]  # a command's tag, and its rows


@dataclass
class Statement:
    """One statement, or the few of a transaction."""
    client: str
    name: str
    sent: str
    session: Sequence[str]
    texts: Sequence[str]
    runs_done: int = 0
    runs_a_turn: int = 1

    @property
    def work(self) -> Work:
        return Work(f"{self.client}: {self.name}", CPU_MICROSECONDS, WORST_TARGET, table="statements")


def read_statements() -> Iterator[Statement]:
    for path in sorted(FOLDER.glob("statements/*.sql")):
        header, body = path.read_text().split("\n\n", 1)
        sent, *session = (line.split(": ", 1)[1] for line in header.splitlines())
        for entry in re.split(r"^-- ", body, flags=re.MULTILINE)[1:]:
            name, texts = entry.split("\n", 1)
            yield Statement(path.stem, name, sent, session, texts.split(";\n")[:-1])


def text_of(value: object) -> str:
    if isinstance(value, list):
        return "{" + ",".join('"' + str(item).replace('"', '\\"') + '"' for item in value) + "}"
    return str(value)


def request_of(text: str, sent: str, run_number: int) -> tuple[bytes, list[bytes | None]]:
    """The text that is sent, and its parameters."""
    values = [eval(expression, {"n": run_number}) for expression in VALUE.findall(text)]
    if sent == "literal":
        literals = (str(value) if isinstance(value, int) else f"'{text_of(value)}'" for value in values)
        return VALUE.sub(lambda _: next(literals), text).encode(), []
    numbers = itertools.count(1)
    return (VALUE.sub(lambda _: f"${next(numbers)}", text).encode(),
            [None if value is None else text_of(value).encode() for value in values])


def is_ordered(text: str) -> bool:
    while (shorter := re.sub(r"\([^()]*\)", "", text)) != text:
        text = shorter
    return "ORDER BY" in text.upper() or text.startswith("FETCH")


def connect(port: int) -> Any:
    return psycopg.connect(host="127.0.0.1", port=port, dbname="cairn", user="cairn", autocommit=True)


class Client:
    """A system's connections: one for each file of statements."""

    def __init__(self, system: System, port: int) -> None:
        self.system, self.port = system, port
        self.connections: dict[str, Any] = {}
        self.prepared: dict[tuple[str, bytes], bytes] = {}
        self.measured_seconds = 0.0

    def checked(self, statement: Statement, result: Any) -> Any:
        if result.error_message:
            raise Failed(f"{statement.work.name}: {self.system.name}: {result.error_message.decode()}")
        return result

    def send(self, statement: Statement, text: bytes, parameters: list[bytes | None]) -> Any:
        connection = self.connections[statement.client].pgconn
        if statement.sent == "literal":
            return connection.exec_(text)
        if statement.sent == "unnamed":
            return connection.exec_params(text, parameters)
        if (name := self.prepared.get((statement.client, text))) is None:
            name = self.prepared[statement.client, text] = b"s%d" % len(self.prepared)
            self.checked(statement, connection.prepare(name, text))
        return connection.exec_prepared(name, parameters)

    def turn(self, statement: Statement) -> tuple[Stopwatch, list[Answer]]:
        if statement.client not in self.connections:
            self.connections[statement.client] = connect(self.port)
            for text in statement.session:
                self.connections[statement.client].execute(text)
        runs = range(statement.runs_done, statement.runs_done + statement.runs_a_turn)
        requests = [request_of(text, statement.sent, number) for number in runs for text in statement.texts]
        with Stopwatch(self.system, rests=False) as watch:
            results = [self.checked(statement, self.send(statement, *request)) for request in requests]
        self.measured_seconds += watch.cpu_seconds
        answers = []
        for text, result in zip(itertools.cycle(statement.texts), results):
            rows = [tuple(result.get_value(i, j) for j in range(result.nfields)) for i in range(result.ntuples)]
            answers.append((result.command_status, rows if is_ordered(text) else sorted(rows, key=repr)))
        return watch, answers


def take_turns(statement: Statement, clients: Sequence[Client]) -> list[Stopwatch]:
    watches, answers = zip(*(client.turn(statement) for client in clients))
    statement.runs_done += statement.runs_a_turn
    for pair in zip(*answers):
        if pair[0] != pair[1]:
            shown = (f"{client.system.name}: {str(answer)[:1000]}" for client, answer in zip(clients, pair))
            raise Failed("\n".join([f"{statement.work.name}: the answers differ", *shown]))
    return list(watches)


def load_script(stale: bool) -> str:
    tables, rows, indexes, constraints = ((FOLDER / "schema" / f"{name}.sql").read_text()
                                          for name in ("tables", "rows", "indexes", "constraints"))

    def part(text: str, from_percent: int, to_percent: int) -> str:
        return re.sub(r"growing\((\d+)\)", lambda size: f"generate_series({int(size[1]) * from_percent // 100 + 1}, "
                      f"{int(size[1]) * to_percent // 100})", text)

    if not stale:
        return "".join([tables, part(rows, 0, 100), indexes, constraints, "VACUUM ANALYZE;"])
    growing = "".join(re.findall(r"^INSERT [^;]*growing[^;]*;\n", rows, re.MULTILINE))
    return "".join([tables, part(rows, 0, FRESH_PERCENT), indexes, "ANALYZE;", part(growing, FRESH_PERCENT, 100),
                    constraints, "VACUUM;"])


def port_of_follower(system: System) -> int:
    """Of the node that leads the fewest of the database's partitions."""
    led = ("SELECT count(*) FROM cairn.partitions p JOIN cairn.nodes n ON n.id = p.leader "
           "WHERE n.is_local AND p.table_name = '_sql.1'")
    return min(system.ports, key=lambda port: int(sql(port, led)))


def summarize(run: Run, works: Sequence[Work]) -> None:
    """Adds the statements at some ranks, and counts the statements between BOUNDS."""
    ratios = {work: run.rows(work)[0].ratio or 0 for work in works}
    ranked = sorted(works, key=ratios.__getitem__)
    for title, share, target in (("The best", 1, None), ("The upper quartile", 0.75, None),
                                 ("The median", 0.5, MEDIAN_TARGET), ("The lower quartile", 0.25, None),
                                 ("The 5th percentile", 0.05, TWENTIETH_TARGET), ("The worst", 0, WORST_TARGET)):
        work = ranked[min(int(share * len(ranked)), len(ranked) - 1)]
        run.samples[Work(f"{title} ({work.name})", CPU_MICROSECONDS, target)] = run.samples[work]
    below = [sum(ratio < bound for ratio in ratios.values()) for bound in BOUNDS]
    run.note(f"Of {len(works)} statements, the ratio is "
             + ", ".join(f"below {bound} for {count}" for bound, count in zip(BOUNDS, below)) + ".")


def rest(client: Client) -> float:
    """Lets a system finish what it has put off, such as compactions after the load. Returns its CPU time."""
    return await_rest(client.system.pids(), BUSY_CORES / 2, QUIET_SECONDS, steps=15)


def measure(run: Run, statements: Sequence[Statement], clients: Sequence[Client]) -> None:
    before = [rest(client) for client in clients]
    for statement in statements:
        take_turns(statement, clients)
        slower = max(watch.cpu_seconds for watch in take_turns(statement, clients))
        statement.runs_a_turn = max(1, min(round(TURN_SECONDS / slower), (RUNS_MAX - 2) // len(run.rounds), 10))
    for client in clients:
        rest(client)
    for number in run.rounds:
        for statement in statements:
            in_turn = rotated(clients, number)
            for client, watch in zip(in_turn, take_turns(statement, in_turn)):
                run.record(statement.work, client.system.name, watch.cost(statement.runs_a_turn))
    summarize(run, [statement.work for statement in statements])
    for client, used in zip(clients, before):
        between = cpu_seconds(client.system.pids()) - used - client.measured_seconds
        run.note(f"{client.system.name} used {client.measured_seconds:.1f} s of CPU time in its turns, "
                 f"and {between:.1f} s between them.")


def parse_options() -> tuple[argparse.Namespace, list[Statement]]:
    parser = arguments(__doc__)
    parser.add_argument("--only", default="", metavar="REGEX", help="the statements whose 'CLIENT: NAME' matches")
    parser.add_argument("--follower", action="store_true",
                        help="asks a follower of three nodes, beside a primary with two standbys")
    parser.add_argument("--stale", action="store_true",
                        help=f"loads the newest {100 - FRESH_PERCENT} %% of the rows after ANALYZE")
    options = parser.parse_args()
    statements = [each for each in read_statements() if re.search(options.only, each.work.name)]
    if not statements:
        parser.error(f"no statement's name matches '{options.only}'")
    if options.rounds > RUNS_MAX - 2:
        parser.error(f"the data lasts for {RUNS_MAX - 2} rounds")
    return options, statements


def main() -> None:
    options, statements = parse_options()
    nodes = 3 if options.follower else 1
    variant = ", ".join(["follower"] * options.follower + ["stale"] * options.stale + ["some"] * bool(options.only))
    # JIT compilation only costs PostgreSQL time at these sizes, and so do parallel workers if CPU time is measured.
    settings = [*POSTGRES_SETTINGS, "jit=off", "max_parallel_workers_per_gather=0", "random_page_cost=1.1",
                *["autovacuum=off"] * options.stale]
    with Run(options, variant) as run, cairn(nodes) as ours, postgres(nodes, settings) as theirs:
        for system in (ours, theirs):
            sql(system.port, load_script(options.stale))
        port = port_of_follower(ours) if options.follower else ours.port
        measure(run, statements, [Client(ours, port), Client(theirs, theirs.port)])


if __name__ == "__main__":
    main()

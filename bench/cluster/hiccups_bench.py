"""What clients that retry nothing see of pauses, stalled disks, a killed leader, overload and a very large UPDATE.

Every node has a client of each kind in steady_clients.py: SQL statements, SQL transactions under an advisory lock,
a replication slot, transactions of Redis, MongoDB and Kafka, and SQL jobs. Any error fails the run. A killed node has
no clients. "The leader" is that of the SQL database, and --seconds is the length of a pause or stall.

Under load, pgbench runs beside those clients. Useful work is the CPU time that all their transactions would take at the
load that fits, divided by the CPU time that the servers got, or by their fair share if that is more. The overload
offers five times the load that fits, through 400 connections.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-kafka python3-psycopg2 python3-pymongo
# bench-packages: python3-redis
# bench-targets: faults_preload
import argparse
import itertools
import os
import re
import signal
import struct
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Iterator, Sequence

from cluster import Cluster, Node, wait_until
from figures import CAIRN, CPU_MICROSECONDS, SECONDS, Sample, Unit, Work
from postgres import BIN
from processes import await_rest, peak_mib
from rounds import Failed, Run, Stopwatch, arguments
from servers import cairn_of, output, program_beside_cairn, server
from steady_clients import SCHEMA, Client, Endpoint, Step, sql_statement, steady_clients

LOGIN = "cairn", "a password"
WINDOW_SECONDS, RECOVERED = 1, 0.8  # the rate is back once so long a window has this share of it
CALM_SECONDS = 3  # before a hiccup, which give the rate
RECOVERY_SECONDS_MAX = 20
BUSY_PROCESSES, OVERLOAD = 20, 5
BUSY, OVERLOADED = f"{BUSY_PROCESSES} busy processes", f"an overload of {OVERLOAD} times"
CONNECTIONS_THAT_FIT, OVERLOAD_CONNECTIONS = 32, 400
LOG_LINES = 60  # of each node, shown after an error
SHARE = Unit("", True)


@dataclass
class Setup:
    cluster: Cluster
    endpoints: list[Endpoint]
    errors: list[str]

    def leader(self) -> Node:
        sql = self.endpoints[0].sql()
        first = "SELECT leader FROM cairn.partitions WHERE table_name LIKE '%sql.1' LIMIT 1"
        return self.cluster.nodes[int(wait_until(lambda: sql(first), "the database has a leader")) - 1]

    def others(self, node: Node) -> list[Endpoint]:
        return [at for at in self.endpoints if at.node is not node]

    def tally(self, condition: str, clients: Sequence[Client]) -> dict[str, float]:
        found = [f"{condition}: {client.error}" for client in clients if client.error]
        print(*found, sep="\n", end="\n" * bool(found), file=sys.stderr)
        self.errors += found
        if found:
            print(self.cluster.ends_of_logs(LOG_LINES), file=sys.stderr)
        slowest = max(clients, key=lambda client: client.longest_gap())
        print(f"{condition}: the longest wait was that of {slowest}", file=sys.stderr)
        return {"errors": len(found), "longest wait s": slowest.longest_gap()}


def faults_file(node: Node) -> Path:
    return node.directory.with_suffix(".faults")


@contextmanager
def set_up(options: argparse.Namespace, errors: list[str], settings: Sequence[str] = (),
           may_stall: bool = False) -> Iterator[Setup]:
    with Cluster(options.cairn, 0, settings, aged=False) as cluster:
        certificates = cluster.directory / "certs"
        if options.secure:
            output(options.cairn, "cert", "node", "--dir", certificates)
            cluster.options += ["--tls", str(certificates / "node")]
        for node in [cluster.new_node() for _ in range(options.nodes)]:
            if may_stall:
                faults_file(node).write_bytes(bytes(32))
                node.variables = {"LD_PRELOAD": str(program_beside_cairn("faults_preload.so")),
                                  "FAULTS_FILE": str(faults_file(node))}
            node.start()
            node.wait_ready()
        cluster.wait_healthy()
        if options.secure:
            output(options.cairn, "user", "create", LOGIN[0], "--role", "admin", "--password-stdin", "--address",
                   node.address, "--tls", certificates / "node", text=LOGIN[1])
            for node in cluster.nodes:
                node.login = LOGIN
                wait_until(lambda: LOGIN[0].encode() in node.http("GET", "/api/users/self")[1], "the user is known")
        endpoints = [Endpoint(node, str(certificates / "ca.crt") if options.secure else None) for node in cluster.nodes]
        endpoints[0].sql()(SCHEMA)
        yield Setup(cluster, endpoints, errors)


def pause(node: Node, is_on: bool) -> None:
    assert node.process is not None
    node.process.send_signal(signal.SIGSTOP if is_on else signal.SIGCONT)


def stall(node: Node, is_on: bool) -> None:
    with faults_file(node).open("r+b") as file:
        file.write(struct.pack("4q", 0, 0, 0, is_on))  # struct faults of tests/faults/preload.c


def seconds_to_recover(clients: Sequence[Client], began: float, ended: float) -> float:
    """From the hiccup's end to that of the first window that has the rate again."""
    def rate(start: float, end: float) -> float:
        return sum(start <= at < end for client in clients for at in client.commits) / (end - start)

    wanted = RECOVERED * rate(began - CALM_SECONDS, began)
    for tenths in range(10 * WINDOW_SECONDS, 10 * RECOVERY_SECONDS_MAX):
        end = ended + tenths / 10
        time.sleep(max(end - time.monotonic(), 0))
        if rate(end - WINDOW_SECONDS, end) >= wanted:
            return tenths / 10
    return RECOVERY_SECONDS_MAX


def measure_hiccup(run: Run, setup: Setup, name: str, cause: Callable[[Node, bool], None], whom: str,
                   seconds: int) -> None:
    with steady_clients(setup.endpoints) as clients:
        time.sleep(CALM_SECONDS)
        leader = setup.leader()
        nodes = {"the leader": [leader], "another node": [setup.others(leader)[0].node]}.get(whom, setup.cluster.nodes)
        began = time.monotonic()
        try:
            for node in nodes:
                cause(node, True)
            time.sleep(seconds)
        finally:
            for node in nodes:
                cause(node, False)
        recovery = seconds_to_recover(clients, began, time.monotonic())
    work = Work(f"Back at {RECOVERED} of the rate after {name}", SECONDS, limit=2)
    run.record(work, CAIRN, Sample(recovery, maxima=setup.tally(name, clients)))


def measure_kill(run: Run, setup: Setup) -> None:
    leader = setup.leader()
    with steady_clients(setup.others(leader)) as clients:
        time.sleep(CALM_SECONDS)
        leader.kill()
        time.sleep(2 * CALM_SECONDS)
    leader.start()
    setup.cluster.wait_healthy()
    gap = max(client.longest_gap() for client in clients if client.kind is sql_statement)
    work = Work("Longest time between a client's SQL writes when the leader is killed", SECONDS, limit=1)
    run.record(work, CAIRN, Sample(gap, maxima=setup.tally("kill", clients)))


def measure_hiccups(run: Run, options: argparse.Namespace, errors: list[str]) -> None:
    causes = {"pause": pause, "disk stall": stall}
    hiccups = {f"a {options.seconds} s {what} of {whom}": (cause, whom) for (what, cause), whom in
               itertools.product(causes.items(), ("the leader", "another node", "all nodes"))}
    chosen = [name for name in [*hiccups, "kill"] if re.search(options.only, name)]
    if not chosen:
        return
    with set_up(options, errors, may_stall=True) as setup:
        for _, name in itertools.product(run.rounds, chosen):
            if name in hiccups:
                measure_hiccup(run, setup, name, *hiccups[name], options.seconds)
            else:
                measure_kill(run, setup)


def pgbench(at: Endpoint, *words: object) -> str:
    return output(BIN / "pgbench", "-h", at.node.host, "-p", at.node.port, "-U", at.login[0],
                  *words, "cairn", env=os.environ | {"PGPASSWORD": at.login[1]})


def run_pgbench(setup: Setup, seconds: int, connections: int, rate: float = 0) -> int:
    """Through all nodes. It fails at pgbench's first error, and returns the number of transactions."""
    share = len(setup.endpoints)
    words = ["-nN", "-M", "prepared", "-T", seconds, "-c", connections // share, *(["-R", rate / share] * (rate != 0))]
    with ThreadPoolExecutor(share) as pool:
        reports = "".join(pool.map(lambda at: pgbench(at, *words), setup.endpoints))
    if set(re.findall(r"number of failed transactions: (\d+)", reports)) != {"0"}:
        raise Failed(f"transactions of pgbench have failed:\n{reports}")
    return sum(map(int, re.findall(r"actually processed: (\d+)", reports)))


@dataclass
class Rates:
    """For each second."""
    pgbench: float
    steady: float  # commits of the steady clients
    cores: float  # CPU time of the servers


def rates_during(setup: Setup, clients: Sequence[Client], work: Callable[[], int | None]) -> Rates:
    """`work` returns pgbench's number of transactions, if that runs."""
    before = sum(len(client.commits) for client in clients)
    with Stopwatch(cairn_of(setup.cluster), rests=False) as watch:
        transactions = work() or 0
    commits = sum(len(client.commits) for client in clients) - before
    return Rates(transactions / watch.seconds, commits / watch.seconds, watch.cpu_seconds / watch.seconds)


def useful_cores(loaded: Rates, idle: Rates, calm: Rates, fit: Rates) -> float:
    """What the transactions of `loaded` would cost at the load that fits. What an idle cluster uses is not useful."""
    steady_cost = (calm.cores - idle.cores) / calm.steady
    pgbench_cost = (fit.cores - idle.cores - fit.steady * steady_cost) / fit.pgbench
    return loaded.steady * steady_cost + loaded.pgbench * pgbench_cost


def measure_load(run: Run, setup: Setup, name: str, seconds: int, idle: Rates, calm: Rates) -> None:
    with steady_clients(setup.endpoints) as clients, ExitStack() as processes:
        fit = rates_during(setup, clients, lambda: run_pgbench(setup, max(seconds // 4, 5), CONNECTIONS_THAT_FIT))
        if name == BUSY:
            for _ in range(BUSY_PROCESSES):
                processes.enter_context(server(["sh", "-c", "while :; do :; done"]))
            nodes = len(setup.endpoints)
            fair_cores = min(len(os.sched_getaffinity(0)) * nodes / (nodes + BUSY_PROCESSES), fit.cores)
            connections, rate = CONNECTIONS_THAT_FIT, 0.0
        else:
            fair_cores, connections, rate = fit.cores, OVERLOAD_CONNECTIONS, OVERLOAD * fit.pgbench
        loaded = rates_during(setup, clients, lambda: run_pgbench(setup, seconds, connections, rate))
    share = useful_cores(loaded, idle, calm, fit) / max(loaded.cores, fair_cores)
    details = {"pgbench/s": loaded.pgbench, "pgbench/s before": fit.pgbench, "others/s": loaded.steady,
               "others/s before": fit.steady, "cores": loaded.cores, "cores before": fit.cores}
    run.record(Work(f"Useful work for {seconds} s beside {name}", SHARE), CAIRN,
               Sample(share, maxima=setup.tally(name, clients), medians=details))


def measure_loads(run: Run, options: argparse.Namespace, errors: list[str]) -> None:
    chosen = [name for name in (BUSY, OVERLOADED) if re.search(options.only, name)]
    if not chosen:
        return
    with set_up(options, errors) as setup:
        idle = rates_during(setup, [], lambda: time.sleep(CALM_SECONDS))
        with steady_clients(setup.endpoints) as clients:
            time.sleep(CALM_SECONDS)
            calm = rates_during(setup, clients, lambda: time.sleep(CALM_SECONDS))
        setup.tally("calm", clients)
        pgbench(setup.endpoints[0], "-iq", "-s", 2)
        run_pgbench(setup, 5, CONNECTIONS_THAT_FIT)  # warms the caches
        for _, name in itertools.product(run.rounds, chosen):
            await_rest(cairn_of(setup.cluster).pids(), steps=100)  # so that no earlier compaction counts
            measure_load(run, setup, name, options.load_seconds, idle, calm)


def measure_update(run: Run, options: argparse.Namespace, errors: list[str], rows: int) -> None:
    """The node that led at first is killed once the UPDATE has locked half of the rows. The planner may have moved the
    leadership by then, toward the UPDATE's node. Two writers want rows from the first half."""
    def rival(at: Endpoint, number: int) -> Step:
        sql = at.sql()
        return lambda: int(sql(f"UPDATE large SET own = own + 1 WHERE id = {number} RETURNING own"))

    def is_half_done() -> bool:
        free = watcher(f"SELECT id FROM large WHERE id = {rows // 2} FOR SHARE SKIP LOCKED")
        return free is None or update.done()

    with set_up(options, errors, ["--memory-limit", "1GiB"]) as setup, ThreadPoolExecutor(1) as pool:
        setup.endpoints[0].sql()("CREATE TABLE large (id int PRIMARY KEY, n int, own int); "
                                 f"INSERT INTO large SELECT generate_series(1, {rows}), 0, 0")
        leader = setup.leader()
        others = setup.others(leader)
        watcher, survivors = others[1].sql(), cairn_of(setup.cluster)
        survivors.pids = lambda: [at.node.process.pid for at in others if at.node.process]
        with (steady_clients(others, [sql_statement, rival]) as writers, steady_clients(others[:1]) as clients,
              Stopwatch(survivors) as watch):
            update = pool.submit(others[0].sql(), "BEGIN; UPDATE large SET n = n + 1; COMMIT")
            while not is_half_done():
                time.sleep(0.2)
            leader.kill()
            update.result()
            watcher(f"SELECT n FROM large WHERE id = {rows}")  # COMMIT may return before the last rows are written
        if (total := watcher("SELECT sum(n) FROM large")) != rows:
            raise Failed(f"the UPDATE of {rows:,} rows has changed {total:,}")
        sample = watch.cost(rows)
        sample.medians = {"s": watch.seconds}
        sample.maxima = setup.tally("UPDATE", writers + clients) | {"MiB": peak_mib(survivors.pids())}
        run.record(Work(f"A row of an UPDATE of {rows:,}, whose leader changes", CPU_MICROSECONDS), CAIRN, sample)


def main() -> None:
    parser = arguments(__doc__, rounds=1, nodes=3, seconds=10, load_seconds=60, rows=5_000_000)
    parser.add_argument("--secure", action="store_true", help="with TLS and a user")
    parser.add_argument("--only", default="", metavar="PATTERN", help="such as 'pause|stall|kill|busy|overload|update'")
    options = parser.parse_args()
    errors: list[str] = []
    variant = [f"{options.nodes} nodes"] * (options.nodes != 3) + ["secure"] * options.secure
    with Run(options, ", ".join(variant)) as run:
        measure_hiccups(run, options, errors)
        measure_loads(run, options, errors)
        for _, rows in itertools.product(run.rounds, (options.rows // 5, options.rows)):
            if re.search(options.only, f"update of {rows}"):
                measure_update(run, options, errors, rows)
        if errors:
            raise Failed(f"{len(errors)} clients got errors; the first: {errors[0]}")


if __name__ == "__main__":
    main()

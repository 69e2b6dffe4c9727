"""Cairn beside PostgreSQL, and PostgreSQL's tools on either.

Three nodes stand beside a primary with two standbys, of which one confirms, so both sync every commit to two disks.
One node stands beside one PostgreSQL. Cairn has its default settings.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import re
import resource
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Iterator, Sequence

from cluster import wait_until
from figures import Sample
from network import Host
from postgres import BIN, Postgres
from rounds import Failed, Stopwatch, System, arguments
from servers import Cairn, cairn, output
from slow_disk import SlowDisks, slow_disks

POSTGRES_SETTINGS = ("max_connections=400", "shared_buffers=512MB", "max_wal_size=4GB", "wal_keep_size=2GB")
DATA_TO_CACHES = 10  # with --slow-disk
LEAST_CACHE_MIB = 16  # Cairn's least `memory`


def database_arguments(description: str | None, rounds: int, **sizes: int) -> argparse.ArgumentParser:
    parser = arguments(description, rounds, **sizes)
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=3, help="of each system [3]")
    parser.add_argument("--alone", action="store_true", help="leaves PostgreSQL out")
    return parser


def add_slow_disk(parser: argparse.ArgumentParser) -> None:
    """For a benchmark that tells `databases` the size of its data, and calls `slow_down` once it is loaded."""
    parser.add_argument("--slow-disk", action="store_true",
                        help="1 ms for each uncached read and each sync, with data ten times the caches")


def add_led(parser: argparse.ArgumentParser) -> None:
    """For a benchmark that calls `placed` before each turn."""
    parser.add_argument("--led", action="store_true", help="Cairn's clients connect to the database's leader")


def leading_ports(system: Cairn) -> list[int]:
    """Those to which a load balancer would send new sessions."""
    return wait_until(
        lambda: [node.port for node in system.cluster.nodes if node.http("GET", "/health?leads=cairn")[0] == 200],
        "a node takes the clients")


def placed(system: System, options: argparse.Namespace) -> System:
    """With --led, Cairn has only its leading ports."""
    return replace(system, ports=leading_ports(system)) if options.led and isinstance(system, Cairn) else system


def slow_down(systems: Sequence[System]) -> None:
    for system in systems:
        if system.disks:
            system.disks.slow_down()


def variant(options: argparse.Namespace) -> str:
    return ", ".join(["one node"] * (options.nodes == 1) + ["alone"] * options.alone
                     + ["led"] * getattr(options, "led", False)
                     + ["slow disk"] * getattr(options, "slow_disk", False))


def tool(name: str, port: int, *words: object, text: str = "", host: str = "127.0.0.1") -> str:
    return output(BIN / name, "-h", host, "-p", port, "-U", "cairn", *words, "cairn", text=text)


def sql(port: int, statements: str, host: str = "127.0.0.1") -> str:
    return tool("psql", port, "-XAtq", "-v", "ON_ERROR_STOP=1", text=statements, host=host).strip()


@contextmanager
def postgres(nodes: int, settings: Sequence[str] = POSTGRES_SETTINGS, hosts: Sequence[Host] = (),
             disks: SlowDisks | None = None) -> Iterator[System]:
    if not (BIN / "postgres").exists():
        raise Failed("postgresql-15 is not installed")
    with ExitStack() as stack:
        def start(number: int, standby_of: Postgres | None) -> Postgres:
            if not hosts:
                return stack.enter_context(Postgres(settings, standby_of, variables=disks.new() if disks else None))
            with hosts[number].entered():
                return stack.enter_context(Postgres(settings, standby_of, host=hosts[number].ip))

        primary = start(0, None)
        port, host = primary.port, primary.host
        servers = [primary, *(start(number, primary) for number in range(1, nodes))]
        if nodes > 1:
            sql(port, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'; SELECT pg_reload_conf()", host)
            in_quorum = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
            wait_until(lambda: sql(port, in_quorum, host) == str(nodes - 1), "all standbys confirm commits")
        yield System("PostgreSQL", [port], lambda: [each.process.pid for each in servers if each.process],
                     hosts={port: host}, disks=disks)


@contextmanager
def databases(options: argparse.Namespace, settings: Sequence[str] = (), data_mib: int = 0) -> Iterator[list[System]]:
    """Both are new and empty. Cairn is the first.

    With --slow-disk, each server gets a tenth of `data_mib`, which is what the data takes in PostgreSQL: half for its
    own caches, and half as page cache."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with ExitStack() as stack:
        their_settings: Sequence[str] = POSTGRES_SETTINGS
        our_disks = their_disks = None
        if getattr(options, "slow_disk", False):
            if (cache_mib := data_mib // DATA_TO_CACHES // 2) < LEAST_CACHE_MIB:
                raise Failed(f"--slow-disk needs {2 * DATA_TO_CACHES * LEAST_CACHE_MIB} MiB of data, not {data_mib}")
            our_disks, their_disks = (stack.enter_context(slow_disks(cache_mib)) for _ in range(2))
            settings = [*settings, "--memory", f"{cache_mib}MiB"]
            their_settings = [*their_settings, f"shared_buffers={cache_mib}MB"]
        systems: list[System] = [stack.enter_context(cairn(options.nodes, settings, disks=our_disks))]
        if not options.alone:
            systems.append(stack.enter_context(postgres(options.nodes, their_settings, disks=their_disks)))
        yield systems


def shares(ports: Sequence[int], clients: int) -> list[tuple[int, int]]:
    """Spreads clients evenly: pairs of a port and its number of clients."""
    return [(port, share) for i, port in enumerate(ports) if (share := (clients + i) // len(ports)) != 0]


def pgbench_totals(report: str) -> tuple[float, int]:
    """Transactions a second, and their number."""
    rate, count = re.search(r"tps = ([\d.]+)", report), re.search(r"actually processed: (\d+)", report)
    if rate is None or count is None or "\nnumber of failed transactions: 0 " not in report:
        raise Failed(f"transactions failed:\n{report}")
    return float(rate[1]), int(count[1])


def progress_of(line: str) -> tuple[float, float]:
    """The time and the rate in a line of pgbench's --progress. Any other line is an error."""
    progress = re.fullmatch(r"progress: ([\d.]+) s, ([\d.]+) tps, .*, 0 failed(, \d+ retried, \d+ retries)?\n", line)
    if progress is None:
        raise Failed(f"transactions failed: {line}")
    return float(progress[1]), float(progress[2])


def pgbench(system: System, ports: Sequence[int], clients: int, *words: object, script: str = "",
            to_end: bool = False, rests: bool = True) -> Sample:
    """A pgbench with prepared statements for each port. `script` is for `-f -`.

    Their rates add up if they run equally long. With `to_end` they need not, and the slowest one's time counts."""
    def run(share: tuple[int, int]) -> tuple[float, int]:
        return pgbench_totals(tool("pgbench", share[0], "-M", "prepared", "-c", share[1], *words, text=script,
                                   host=system.host_of(share[0])))

    with Stopwatch(system, rests) as watch, ThreadPoolExecutor(len(ports)) as pool:
        totals = list(pool.map(run, shares(ports, clients)))
    total = sum(count for _, count in totals)
    if to_end:
        return watch.sample(total / max(count / rate for rate, count in totals), total)
    return watch.sample(sum(rate for rate, _ in totals), total)


def counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'s' * (count != 1)}"

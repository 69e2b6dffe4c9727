#!/usr/bin/python3
"""Runs four nodes for a long time under clients of every protocol, with faults, backups, DDL and bulk loads.

Three of the nodes are encrypted. Beside the clients run triggers, reports, continuous views, readers of changes,
undo and an archiver.

It fails on a broken invariant, an error outside a fault, a client that gets nowhere, a node that ends by itself, a
failed `cairn check`, or memory, disk or latency that keep growing. Growth is judged only in runs of ten minutes or
more. Every kind of fault happens at least once, even if that takes longer than MINUTES.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import math
import os
import random
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time
import traceback
from collections import Counter, defaultdict
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Callable, Iterator, Sequence

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from archiver import TIME_FORMAT, Archiver  # noqa: E402
from clients import (ACCOUNT_BYTES, Audit, Broken, BulkLoads, Check, Client, SchemaChanges,  # noqa: E402
                     create_data, require, short_clients)
from cluster import Cluster, Node  # noqa: E402
from growth import floors, keeps_growing  # noqa: E402
from protocols import is_conflict  # noqa: E402
from schema_lock import SCHEMA_LOCK  # noqa: E402
from stock import MARKER, ContinuousView, Moves, Replication, Reports, Undo  # noqa: E402
from streams import ChangeStream, Topic, TopicView  # noqa: E402

MEMORY_MIB = 32
# Small sizes and short times, so that half an hour holds many flushes, splits and collections.
SETTINGS = ("--shards", "2", "--stores", "1", "--partitions", "4", "--memory", f"{MEMORY_MIB}MiB",
            "--engine-write-buffer", "8MiB", "--log-max", "64MiB", "--log-segment", "8MiB", "--split-bytes", "32MiB",
            "--free-deleted-after", "20s", "--scrub-interval", "3m", "--move-spread", "10s", "--request-timeout", "20s",
            "--undo-retention", "2m")
RESIDENT_MIB_MAX = 1024
GRACE_SECONDS = 5  # after a fault, for clients to notice that their node had gone
STUCK_SECONDS = 300
SAMPLE_SECONDS = 5
JUDGED_MINUTES = 10
# Between compactions, the disk holds overwritten rows too.
GROWTH_FACTORS = {"memory": 1.5, "disk": 2, "latency": 2}


class Run:
    """Clients work and are watched, while `operate` disturbs the cluster."""

    def __init__(self, cluster: Cluster, accounts: int, more_clients: Sequence[Client] = ()) -> None:
        self.cluster = cluster
        self.members = list(cluster.nodes)  # also one that is killed or paused just now
        self.survivor = cluster.nodes[1]  # is never restarted, so that a leak shows
        self.schema_changes = SchemaChanges()
        self.clients = [*short_clients(accounts), Audit(accounts), self.schema_changes, BulkLoads(), *more_clients]
        create_data(cluster.nodes[0], accounts)
        for client in more_clients:
            client.prepare(cluster.nodes[0])
        self.began = time.monotonic()
        self.ending = threading.Event()
        self.failures: list[str] = []
        self.actions: list[str] = []  # since the last line
        self.excused_until = 0.0  # a step that began before may fail
        self.counts: Counter[str] = Counter()
        self.succeeded_at = {client.name: self.began for client in self.clients}  # when that step began
        self.stuck_at = dict.fromkeys(self.succeeded_at, self.began + STUCK_SECONDS)  # on SCHEMA_LOCK's clocks
        self.latencies_ms: dict[str, list[float]] = {client.name: [] for client in self.clients if client.timed}
        self.series: dict[tuple[str, str], list[float]] = defaultdict(list)  # by kind and subject

    def say(self, text: str) -> None:
        minutes, seconds = divmod(int(time.monotonic() - self.began), 60)
        print(f"{minutes:3}:{seconds:02} {text}", flush=True)

    def fail(self, text: str) -> None:
        self.failures.append(text)
        self.say(f"FAILED at {time.strftime('%H:%M:%S', time.gmtime())}: {text}")
        self.ending.set()

    # ---- clients ----

    def run_client(self, client: Client) -> None:
        """It moves to another node after each error, and about twice a minute."""
        threading.current_thread().name = client.name
        while not self.ending.is_set():
            began = time.monotonic()
            node, leave_at = random.choice(self.members), began + random.uniform(10, 50)
            try:
                with closing(client.connect(node)) as connection:
                    while time.monotonic() < leave_at and not self.ending.is_set():
                        began = time.monotonic()
                        client.step(connection)
                        self.note_success(client, began)
                        if not client.timed:
                            break
                        self.ending.wait(client.pause_seconds)
                self.ending.wait(client.pause_seconds)
            except Broken as broken:
                self.fail(f"{client.name} through {node.address}: broken invariant: {broken}")
            except Exception as error:
                if is_conflict(error):
                    self.counts[f"conflicts of {client.name}"] += 1
                elif began < self.excused_until:
                    self.counts["errors in faults"] += 1
                elif not self.ending.is_set():
                    self.fail(f"{client.name} through {node.address}: error outside a fault:\n{traceback.format_exc()}")
                self.ending.wait(0.2)

    def note_success(self, client: Client, began: float) -> None:
        self.counts[client.name] += 1
        self.succeeded_at[client.name] = began
        self.stuck_at[client.name] = SCHEMA_LOCK.clock(client.name) + STUCK_SECONDS
        if client.timed and began > self.excused_until:
            self.latencies_ms[client.name].append((time.monotonic() - began) * 1000)

    def wait_until(self, condition: Callable[[], bool]) -> None:
        """The watcher ends the run if that takes too long."""
        while not condition() and not self.ending.wait(0.1):
            pass

    # ---- watching ----

    def sample(self) -> list[float]:
        """Returns the latencies since the last sample."""
        for node in self.members:
            process = node.process
            if process and process.poll() not in (None, -signal.SIGKILL):
                self.fail(f"the node at {node.address} ended with {process.returncode}")
            if (resident := node.resident_mib()) > RESIDENT_MIB_MAX:
                self.fail(f"the node at {node.address} takes {resident:.0f} MiB of memory")
        for name, stuck_at in self.stuck_at.items():
            if SCHEMA_LOCK.clock(name) > stuck_at:
                self.fail(f"{name}: no step has succeeded for {STUCK_SECONDS} s")
        self.series["memory", "the node that is never restarted, MiB"].append(self.survivor.resident_mib())
        self.series["disk", "all nodes, MiB"].append(self.disk_mib())
        latencies = []
        for name in self.latencies_ms:
            recent, self.latencies_ms[name] = self.latencies_ms[name], []
            if recent:
                self.series["latency", f"{name}, ms"].append(statistics.median(recent))
            latencies += recent
        return latencies

    def disk_mib(self) -> float:
        return sum(node.disk_mib() for node in self.members)

    def watch(self) -> None:
        latencies, line_at = [0.0], self.began + 60
        while not self.ending.wait(SAMPLE_SECONDS):
            latencies += self.sample()
            if time.monotonic() < line_at:
                continue
            latencies.sort()
            self.say(f"{sum(self.counts[client.name] for client in self.clients):,} steps, "
                     f"{self.counts['errors in faults']} errors in faults; outside them, median "
                     f"{statistics.median(latencies):.1f} ms, p99 {latencies[len(latencies) * 99 // 100]:.0f} ms; "
                     f"memory {', '.join(f'{node.resident_mib():.0f}' for node in self.members)} MiB; "
                     f"disk {self.disk_mib():,.0f} MiB; {', '.join(self.actions) or 'no action has ended'}")
            self.actions = []
            latencies, line_at = [0.0], line_at + 60

    def judge_growth(self) -> None:
        for (kind, subject), samples in self.series.items():
            levels = ", ".join(f"{level:.1f}" for level in floors(samples))
            print(f"{kind} of {subject}: {levels}")
            if keeps_growing(samples, GROWTH_FACTORS[kind]):
                self.fail(f"the {kind} of {subject} keeps growing: {levels}")

    # ---- what the operator does ----

    def command(self, node: Node, *arguments: object, again_after: str | None = None) -> None:
        words = [str(node.binary), *map(str, arguments), "--address", node.address]
        until = time.monotonic() + STUCK_SECONDS
        done = subprocess.run(words, capture_output=True, text=True, timeout=STUCK_SECONDS)
        while again_after is not None and again_after in done.stderr and time.monotonic() < until:
            time.sleep(1)
            done = subprocess.run(words, capture_output=True, text=True, timeout=STUCK_SECONDS)
        require(done.returncode == 0, f"{' '.join(words)} failed:\n{done.stdout}{done.stderr}")

    @contextmanager
    def fault(self) -> Iterator[None]:
        """It lasts until the cluster is healthy. Afterwards each of the short clients must get through again."""
        self.excused_until = float("inf")
        yield
        self.cluster.wait_healthy()
        self.excused_until = time.monotonic() + GRACE_SECONDS
        self.wait_until(lambda: all(self.succeeded_at[name] > self.excused_until for name in self.latencies_ms))

    @contextmanager
    def settled_schema(self) -> Iterator[None]:
        while True:
            self.wait_until(lambda: not self.schema_changes.unfinished)
            with SCHEMA_LOCK:
                if not self.schema_changes.unfinished or self.ending.is_set():
                    yield
                    return

    def check(self) -> None:
        with self.settled_schema():
            self.command(random.choice(self.members), "check")

    def operate(self, minutes: float) -> None:
        raise NotImplementedError

    def finish(self) -> None:
        ended = time.monotonic()
        self.wait_until(lambda: min(self.succeeded_at.values()) > ended)
        if not self.failures:
            self.check()
            for client in self.clients:
                client.check_at_end()

    def run(self, minutes: float) -> None:
        def start(target: Callable[..., None], *arguments: Any) -> threading.Thread:
            def guarded() -> None:
                try:
                    target(*arguments)
                except Exception:
                    self.fail(traceback.format_exc())

            thread = threading.Thread(target=guarded, daemon=True)
            thread.start()
            return thread

        threads = [start(self.watch), *(start(self.run_client, client) for client in self.clients)]
        try:
            self.operate(minutes)
            self.finish()
        except Broken as broken:
            self.fail(f"broken invariant: {broken}")
        except Exception:
            self.fail(traceback.format_exc())
        finally:
            self.ending.set()
        deadline = time.monotonic() + 30
        for thread in threads:
            thread.join(max(deadline - time.monotonic(), 0))
        print(*(f"{name}: {count:,}" for name, count in sorted(self.counts.items())), sep="; ")
        if minutes >= JUDGED_MINUTES and not self.failures:
            self.judge_growth()


def holds_marker(node: Node) -> bool:
    for path in node.directory.rglob("*"):
        with suppress(FileNotFoundError):
            if path.is_file() and MARKER.encode() in path.read_bytes():
                return True
    return False


def stream_clients() -> list[Client]:
    """Writers of a table and a topic, and all that reports on them or follows changes."""
    moves, topic = Moves(), Topic()
    return [moves, Reports(), ContinuousView(), Replication(moves), Undo(), topic, TopicView(topic), ChangeStream()]


class Soak(Run):
    def __init__(self, cluster: Cluster, accounts: int, key_file: Path) -> None:
        self.archiver = Archiver(cluster.binary, cluster.directory / "backups", key_file)
        super().__init__(cluster, accounts, [*stream_clients(), self.archiver])

    def kill(self) -> None:
        node = random.choice([node for node in self.members if node is not self.survivor])
        with self.fault():
            node.kill()
            self.ending.wait(random.uniform(0, 10))
            node.start()
            node.wait_ready()

    def pause(self) -> None:
        process = random.choice(self.members).process
        assert process is not None
        with self.fault():
            process.send_signal(signal.SIGSTOP)
            self.ending.wait(random.uniform(1, 10))
            process.send_signal(signal.SIGCONT)

    def replace(self) -> None:
        """A node loses its disk. New nodes join through the first, so that one stays too."""
        lost = random.choice(self.members[2:])
        lost_id = lost.status()["node"]
        with self.fault():
            lost.kill()
            shutil.rmtree(lost.directory)
            new = self.cluster.new_node()
            new.start()
            new.wait_ready()
            self.members = [new if node is lost else node for node in self.members]
            # It is refused while the partitions that the lost node led are electing.
            self.command(self.survivor, "node", "decommission", lost_id, again_after="has no leader now")

    def backup_checks(self) -> list[tuple[Client, Check]]:
        return [(client, check) for client in self.clients if (check := client.backup_check())]

    def restore(self, checks: list[tuple[Client, Check]], *options: str) -> None:
        with Cluster(self.cluster.binary, 1, SETTINGS, aged=False) as restored:
            node = restored.nodes[0]
            self.command(node, "backup", "restore", *self.archiver.source, *options, "--quiet")
            for client, check in checks:
                with closing(client.connect(node)) as connection:
                    try:
                        check(connection)
                    except Broken as broken:
                        raise Broken(f"{client.name} in the restored backup: {broken}") from None
            self.command(node, "check")
            require(holds_marker(node), "the search for plain text finds none in a node without a key")

    def backup(self) -> None:
        with self.settled_schema():
            checks = self.backup_checks()
            self.command(random.choice(self.members), "backup", "create", *self.archiver.target, "--keep", 1, "--quiet")
        self.restore(checks)

    def wait_for_archive(self, second: int) -> None:
        deadline = time.monotonic() + STUCK_SECONDS
        while self.archiver.last_second() <= second and not self.ending.wait(1):
            require(time.monotonic() < deadline, f"the archive is {STUCK_SECONDS} s behind")

    def archive(self) -> None:
        with self.settled_schema():
            checks, second = self.backup_checks(), math.ceil(time.time()) + 1
            self.ending.wait(second + 1 - time.time())
        self.wait_for_archive(second)
        if not self.ending.is_set():
            self.restore(checks, "--at", time.strftime(TIME_FORMAT, time.gmtime(second)))

    def finish(self) -> None:
        super().finish()
        require(sum(node.metric("cairn_bulk_rows_total") for node in self.members) > 0, "no load was a bulk load")

    def check(self) -> None:
        super().check()
        for node in self.members[1:]:
            require(not holds_marker(node), f"the encrypted node at {node.address} has plain text on its disk")

    def operate(self, minutes: float) -> None:
        once = [self.kill, self.pause, self.backup, self.replace, self.archive, self.check]
        again = [self.kill, self.pause, self.kill, self.pause, *once]
        rest_seconds = min(20, minutes * 3)
        due = list(once)
        self.wait_for_archive(0)  # its first backup excludes ours
        while not self.ending.wait(rest_seconds):
            if not due and time.monotonic() > self.began + minutes * 60:
                break
            action = due.pop(0) if due else again[sum(self.counts[a.__name__] for a in once) % len(again)]
            began = time.monotonic()
            action()
            self.counts[action.__name__] += 1
            self.actions.append(f"{action.__name__} {time.monotonic() - began:.0f} s")


def keep_logs(cluster: Cluster, place: Path) -> None:
    place.mkdir(parents=True, exist_ok=True)
    for log in cluster.directory.glob("*.log"):
        shutil.copy(log, place)
    print(f"The nodes' logs are in {place}.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("minutes", metavar="MINUTES", type=float, nargs="?", default=30)
    parser.add_argument("--cairn", default="build/cairn", help="the binary")
    parser.add_argument("--data-mib", type=int, default=8 * MEMORY_MIB, help="the size of the largest table")
    parser.add_argument("--logs", type=Path, default=Path("build/soak-logs"), help="where a failed run leaves its logs")
    options = parser.parse_args()
    accounts = options.data_mib * 2**20 // ACCOUNT_BYTES

    with Cluster(options.cairn, 1, SETTINGS, aged=False) as cluster:
        passed = False
        try:
            print(f"Loading {options.data_mib} MiB into four nodes with --memory {MEMORY_MIB}MiB.", flush=True)
            key_file = cluster.directory / "key"
            key_file.write_text(os.urandom(32).hex())
            cluster.options += ["--encryption-key-file", str(key_file)]
            for _ in range(3):
                node = cluster.new_node()
                node.start()
                node.wait_ready()
            cluster.wait_healthy()
            soak = Soak(cluster, accounts, key_file)
            try:
                soak.run(options.minutes)
            finally:
                soak.archiver.stop()
            passed = not soak.failures
        finally:
            if not passed:
                keep_logs(cluster, options.logs / time.strftime("%Y%m%d-%H%M%S"))
    if not passed:
        sys.exit(f"The soak failed: {soak.failures[0]}")
    print("The soak passed.")


if __name__ == "__main__":
    main()

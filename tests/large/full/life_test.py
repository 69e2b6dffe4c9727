#!/usr/bin/python3
"""Three nodes hold 20 times their memory limit each, and go through what happens to a cluster in its life.

An application that retries nothing runs beside each step. It gets no error, and no read of it takes a second. All runs
at a tenth of the size first, and no step's cost may grow faster than the data. Where there are control groups, the
kernel holds each node to the limit, with the cache of its files.

A step's cost leaves out what the cluster and the application cost when nothing happens. A shared machine's speed
changes by a factor of two within minutes, so CPU time is scaled by that of a fixed piece of work beside the step.

Usage: life_test.py CAIRN [MIB], where MIB is the larger size on each node. The default needs 40 GiB of disk.
"""
# SPDX-License-Identifier: Apache-2.0
# test-kind: alone
# test-rotation: no, it takes an hour
import itertools
import json
import multiprocessing
import random
import re
import shutil
import subprocess
import sys
import time
import zlib
from contextlib import ExitStack, contextmanager
from pathlib import Path

import memory_group
from cluster import Cluster
from postgres import BIN

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from models import Rows, models  # noqa: E402

LIMIT_MIB = 256
SIZE_MIB = int(sys.argv[2]) if len(sys.argv) > 2 else 20 * LIMIT_MIB
FIRST_LOAD_SHARE = 0.85  # of the rows, which come in one COPY as from a dump. The others come in batches
MISSED_SHARE = 0.1  # of the data, written while a node reboots
READ_SECONDS_MAX = 1
STEP_SECONDS_MAX = 3600
SCRUB_SECONDS = 600  # the default
UNCHECKED_MIB_MAX = 64  # more than the application writes between two searches for dead rows
CALM, MISSING, RETURN, BACKUP = "nothing happens", "it misses writes", "it returns", "a backup"
# Ten times the data may cost this many times as much. Less of it is cached, and the engine's tree has one more level,
# into which each row is written again.
GROWTH_MAX = {"CPU seconds": 15, "MiB sent": 15, "MiB written": 20}
CALM_ERROR = 0.25  # by which the CPU time of a calm cluster varies
NEGLIGIBLE = {"CPU seconds": 2, "MiB sent": 8, "MiB written": 64}  # smaller costs count as these


def fill(model, node, first, end):
    model.connect(node)
    if first == 0:
        model.create()
    if first == 0 and isinstance(model, Rows):
        first = int(FIRST_LOAD_SHARE * end)
        model.write(range(first))
    for number in range(first, end, model.batch):
        model.write(range(number, min(number + model.batch, end)))


class Application:
    """A client of each model, which reads old items and adds new ones.

    Each is a process, so that no read waits for another client's turn in Python.
    """

    def __init__(self, node, counts, does_write):
        self.counts, self.does_write = counts, does_write
        self.should_stop, self.reports = multiprocessing.Event(), multiprocessing.SimpleQueue()
        self.clients = [multiprocessing.Process(target=self.run, args=(model, node)) for model in models()]
        for client in self.clients:
            client.start()

    def run(self, model, node):
        count, slowest, error = self.counts[model.name], (0, ""), None
        try:
            model.connect(node)
            for turn in itertools.count(1):
                if self.should_stop.wait(max(0.1, model.item_bytes / 1e6)):
                    break
                began = time.monotonic()
                model.check(random.randrange(count))
                slowest = max(slowest, (time.monotonic() - began, f"{model.name} at {time.strftime('%T')}"))
                if self.does_write and turn % 5 == 0:
                    model.write(range(count, count + 1))
                    count += 1
        except Exception as exception:
            error = f"{model.name} at {time.strftime('%T')}: {exception!r}"
        self.reports.put((model.name, count, slowest, error))

    def stop(self):
        """Returns the slowest read, and the errors."""
        self.should_stop.set()
        names, counts, slowest, errors = zip(*(self.reports.get() for _ in self.clients))
        for client in self.clients:
            client.join()
        if self.does_write:
            self.counts.update(zip(names, counts))
        return max(slowest), list(filter(None, errors))


class Yardstick:
    """Keeps compressing the same bytes, for a hundredth of the time."""

    def __init__(self):
        self.totals = multiprocessing.Array("d", 2)  # of its turns, and of their CPU seconds
        multiprocessing.Process(target=self.run, daemon=True).start()

    def run(self):
        text = random.Random(0).randbytes(16384).hex().encode()
        while True:
            began = time.process_time()
            zlib.compress(text)
            with self.totals.get_lock():
                self.totals[:] = self.totals[0] + 1, self.totals[1] + time.process_time() - began
            time.sleep(0.1)

    def seconds_a_turn(self, since=(0, 0)):
        turns, seconds = (total - earlier for total, earlier in zip(self.totals[:], since))
        return seconds / turns


class Life:
    def __init__(self, size_mib, stack):
        self.size_mib, self.stack, self.costs, self.groups = size_mib, stack, {}, {}
        self.counts = {model.name: 0 for model in models()}
        self.ended = dict.fromkeys(NEGLIGIBLE, 0)  # the costs of processes that have ended
        self.application_seconds = {}  # for which it ran in each step
        self.turn_seconds = {}  # the yardstick's, in each step
        self.new_cluster()

    def new_cluster(self):
        self.cluster = Cluster(sys.argv[1], 0, ["--memory-limit", f"{LIMIT_MIB}MiB"])
        if memory_group.is_possible():
            self.groups = self.groups or {
                f"node-{n}": self.stack.enter_context(memory_group.memory_group(str(n), LIMIT_MIB << 20))
                for n in (1, 2, 3, 4)}
        self.stack.enter_context(self.cluster)
        for _ in range(3):
            self.start(self.cluster.new_node())
        self.cluster.wait_healthy()
        self.set_scrubs(True)

    def set_scrubs(self, are_on):
        """Their interval follows the size, or only the longer run would meet any."""
        interval = f"{SCRUB_SECONDS * self.size_mib // SIZE_MIB}s" if are_on else "720h"
        self.cairn("settings", "set", "scrub-interval", interval)

    def start(self, node):
        node.start()
        if self.groups:
            self.groups[node.directory.name].write_text(str(node.process.pid))
        node.wait_ready()

    def stop(self, node):
        if peak_mib(node) > LIMIT_MIB:
            failures.append(f"{self.size_mib} MiB: {node.directory.name} took {peak_mib(node)} MiB of memory")
        for name, cost in costs_of(node).items():
            self.ended[name] += cost
        node.stop()

    def spent(self):
        running = [costs_of(node) for node in self.cluster.nodes if node.is_started]
        return {name: cost + sum(costs[name] for costs in running) for name, cost in self.ended.items()}

    @contextmanager
    def step(self, name, application="reads and writes"):
        before, began, turns = self.spent(), time.monotonic(), yardstick.totals[:]
        clients = application and Application(self.cluster.nodes[0], self.counts, "writes" in application)
        try:
            yield
        finally:
            (seconds, read), errors = clients.stop() if clients else ((0, "nothing"), [])
        if seconds >= READ_SECONDS_MAX:
            errors.append(f"a read of {read} took {seconds:.1f} s")
        failures.extend(f"{self.size_mib} MiB, {name}: {error}" for error in errors)
        seconds_taken = time.monotonic() - began
        self.application_seconds[name] = seconds_taken if clients else 0
        self.turn_seconds[name] = yardstick.seconds_a_turn(since=turns)
        self.costs[name] = {cost: total - before[cost] for cost, total in self.spent().items()}
        print(f"{self.size_mib} MiB, {name}: {seconds_taken:.0f} s,",
              *(f"{total:.0f} {cost}," for cost, total in self.costs[name].items()),
              f"yardstick {self.turn_seconds[name] * 1e6:.0f} µs,",
              "disks of", *(f"{node.disk_mib():.0f}" for node in self.cluster.nodes), "MiB, peaks of memory",
              *(peak_mib(node) for node in self.cluster.nodes if node.is_started),
              f"MiB; the slowest read, of {read}, took {seconds:.2f} s", *errors, flush=True)

    def expect_at_most(self, what, found, most):
        """At a tenth of the size, the application's own work is too large a part of such figures."""
        print(f"    {what}: {found:.2f}, of at most {most:.2f}", flush=True)
        if found > most and self.size_mib == SIZE_MIB:
            failures.append(f"{self.size_mib} MiB, {what}: {found:.2f} is more than {most:.2f}")

    def cairn(self, *words):
        command = [self.cluster.binary, *words, "--address", self.cluster.nodes[0].address]
        done = subprocess.run(command, capture_output=True, text=True, timeout=STEP_SECONDS_MAX)
        assert done.returncode == 0, done
        return done.stdout

    def follower(self):
        """A node with a replica of the rows. Through another, they would all be sent, but not at both sizes."""
        status = self.cluster.nodes[0].status()
        table, = (table["id"] for table in status["tables"] if table["name"] == "_sql.1")
        partition = next(partition for partition in status["partitions"] if partition["table"] == table)
        ids = {replica["node"] for replica in partition["replicas"]} - {partition["leader_node"]}
        addresses = {node["address"] for node in status["nodes"] if node["id"] in ids}
        return next(node for node in self.cluster.nodes if node.address in addresses)

    def sql(self, statement):
        rows = Rows()
        rows.connect(self.follower())
        return rows.run(statement)

    def settle(self):
        """Waits until, for some seconds, nothing is missing, moving, being compacted or due for shrinking."""
        def is_calm():
            status = self.cluster.nodes[0].status()
            problems = ("leaderless", "under_replicated", "replicas_stopped", "catching_up")
            return not (any(status["health"][name] for name in problems)
                        or any(partition.get("joins") for partition in status["partitions"])
                        or json.loads(self.cairn("moves", "--json"))["moves"]
                        or any(any(node.metrics("cairn_file_chunks_degraded", "cairn_engine_compactions_running"))
                               or node.metric("cairn_engine_unchecked_bytes") > UNCHECKED_MIB_MAX << 20
                               for node in self.cluster.nodes))

        began = calm_since = time.monotonic()
        while time.monotonic() < calm_since + 8:
            assert time.monotonic() < began + STEP_SECONDS_MAX, self.cairn("status")
            time.sleep(1)
            if not is_calm():
                calm_since = time.monotonic()

    def add(self, size_mib):
        ends = {model: self.counts[model.name] + 1 + int(share * size_mib * 2**20 / model.item_bytes)
                for model, share in models().items()}
        loaders = [multiprocessing.Process(target=fill,
                                           args=(model, self.cluster.nodes[0], self.counts[model.name], end))
                   for model, end in ends.items()]
        for loader in loaders:
            loader.start()
        for loader in loaders:
            loader.join()
        assert not any(loader.exitcode for loader in loaders)
        self.counts.update((model.name, end) for model, end in ends.items())

    def check_all(self):
        for model in models():
            model.connect(self.cluster.nodes[-1])
            count = self.counts[model.name]
            for number in (0, count - 1, *random.sample(range(count), min(count, 100))):
                model.check(number)

    def dump(self):
        """Returns the number of lines, and stores none."""
        node = self.follower()
        dump = subprocess.Popen([BIN / "pg_dump", "-h", node.host, "-p", str(node.port), "-U", "cairn", "cairn"],
                                stdout=subprocess.PIPE)
        lines = int(subprocess.check_output(["wc", "-l"], stdin=dump.stdout))
        assert dump.wait() == 0
        return lines

    def change_nodes(self):
        _, second, third = self.cluster.nodes
        with self.step("a node stops"):
            self.stop(second)
            time.sleep(2)
        with self.step(MISSING, application="reads"):
            self.add(MISSED_SHARE * self.size_mib)
        with self.step(RETURN):
            self.start(second)
            self.settle()
        self.expect_at_most("bytes sent for the returning node, over those that it missed",
                            received_mib(second) / (MISSED_SHARE * self.size_mib), 2)
        with self.step("a node is replaced"):
            self.stop(third)
            shutil.rmtree(third.directory)
            self.start(third)
            self.settle()
        self.expect_at_most("bytes sent for the new node, over its size", received_mib(third) / third.disk_mib(), 1.1)
        with self.step("a node is added"):
            self.start(self.cluster.new_node())
            self.settle()

    def change_rows(self):
        loaded = self.counts["rows"]
        # The index follows at once, and waits until the DELETE has been written. So they are one step.
        with self.step("a third is deleted, and an index is built"):
            deleted = self.sql(f"DELETE FROM events WHERE id % 3 = 0 AND id < {loaded}")
            assert deleted == len(range(0, loaded, 3))
            self.sql("CREATE INDEX CONCURRENTLY ON events (account)")
            self.settle()
        with self.step(CALM):
            time.sleep(40)
        with self.step("a dump"):
            assert self.dump() > loaded - deleted
        return deleted

    def run(self):
        with self.step("the load", application=None):
            self.add(self.size_mib)
            self.settle()
        assert min(node.disk_mib() for node in self.cluster.nodes) >= self.size_mib
        self.change_nodes()
        # One scrub of the rows costs more than a dump or a backup, and would be charged to the step that it meets.
        self.set_scrubs(False)
        deleted = self.change_rows()
        place = self.cluster.directory / "backup"
        with self.step(BACKUP):
            self.cairn("backup", "create", "--to", place)
        backed_up, first_mib = dict(self.counts), folder_mib(place)
        with self.step("a second backup"):
            self.cairn("backup", "create", "--to", place)
        self.expect_at_most("the second backup, over the first", folder_mib(place) / first_mib - 1, 0.05)
        self.set_scrubs(True)
        with self.step("the database is restored beside its source"):
            self.cairn("backup", "restore", "--from", place, "--database", "cairn", "--as", "earlier")
            self.settle()
        self.check_all()
        assert self.sql("SELECT count(*) FROM events") == self.counts["rows"] - deleted
        for node in self.cluster.nodes:
            self.stop(node)
            shutil.rmtree(node.directory)
        self.new_cluster()
        self.counts = backed_up
        with self.step("a restore", application=None):
            self.cairn("backup", "restore", "--from", place)
            self.settle()
        self.check_all()
        assert self.sql(f"SELECT count(*) FROM events WHERE id < {backed_up['rows']}") == backed_up["rows"] - deleted
        for node in self.cluster.nodes:
            self.stop(node)


def process_figure(node, file, name):
    return int(re.search(rf"^{name}:\s*(\d+)", Path(f"/proc/{node.process.pid}/{file}").read_text(), re.M)[1])


def peak_mib(node):
    return process_figure(node, "status", "VmHWM") >> 10


def received_mib(node):
    return node.metric("cairn_peer_received_bytes_total") / 2**20


def folder_mib(folder):
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file()) / 2**20


def costs_of(node):
    return {"CPU seconds": time.clock_gettime(~node.process.pid << 3 | 2),  # Linux's id of a process's clock
            "MiB sent": node.metric("cairn_peer_sent_bytes_total") / 2**20,
            "MiB written": process_figure(node, "io", "write_bytes") / 2**20}


def live(size_mib):
    with ExitStack() as stack:
        life = Life(size_mib, stack)
        life.run()
        return life


def scaled_cost(life, step, cost):
    speed = yardstick.seconds_a_turn() / life.turn_seconds[step] if cost == "CPU seconds" else 1
    return life.costs[step][cost] * speed


def own_cost(life, step, cost):
    """The calm cost is not exact, and the smaller run's steps mostly wait. So that run takes its lowest estimate."""
    def rate(life):
        return scaled_cost(life, CALM, cost) / life.application_seconds[CALM]

    calm_rate = rate(life)
    if life is lives[0]:
        calm_rate = calm_rate * (1 - CALM_ERROR) if cost == "CPU seconds" else min(map(rate, lives))
    steps = (MISSING, RETURN) if step == RETURN else (step,)  # their compactions run in either step
    own = sum(scaled_cost(life, each, cost) - calm_rate * life.application_seconds[each] for each in steps)
    return max(own, NEGLIGIBLE[cost])


failures, yardstick = [], Yardstick()
lives = live(SIZE_MIB // 10), live(SIZE_MIB)
for step, (cost, most) in itertools.product([step for step in lives[0].costs if step != MISSING], GROWTH_MAX.items()):
    small, large = ((scaled_cost if step == CALM else own_cost)(life, step, cost) for life in lives)
    print(f"{step}: {cost} grew {large / small:.1f} times, from {small:.0f} to {large:.0f}")
    if (step, cost) == (BACKUP, "MiB sent"):
        # It depends on which partitions the client's node happens to lead. At worst, all rows are sent once.
        small = max(small, SIZE_MIB / most)
    if large > most * small:
        failures.append(f"{step}: {cost} grew over {most} times")
assert not failures, "\n".join(failures)

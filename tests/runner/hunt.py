"""The hunt looks for faults that the gate has not met. It keeps no change out, and never runs a failed test again.

It begins with the stalest tests whose code has changed, and gives them half of its time. Fresh seeds, and short tests
that have been edited and run many times over, share the rest.
"""
# SPDX-License-Identifier: Apache-2.0
import random
import re
import shutil
import time
from collections import Counter, defaultdict
from dataclasses import replace
from itertools import cycle, islice
from pathlib import Path
from typing import Iterator

from changes import changed_since
from discover import COMPUTE, FULL, PLAIN, QUICK, ROOT, Test
from history import REPEATED, History
from schedule import Schedule

REPEATS = 20
FIRST_COMMIT = "28657e19"  # tests that have not changed since then need no repeats
SOAK, SOAK_FROM_SECONDS = "soak/short", 1800
SEED_SECONDS_MIN = 3
SEEDS = range(10**4, 2**31 - 10**4)  # above the fixed ones
SHARES = {"stalest": 2, "seeds": 1, "repeats": 1}  # of the time
HEADER = "# failed (UTC)\ton commit\treplay\tsymptom\toutcome\n"
SYMPTOM = re.compile(r"VIOLATION|^CRASH: |^[\w.]*(Error|Failure)\b|SUMMARY:|RESULT fail|FAILED")
STOPS_NODES = re.compile(r"SIGSTOP|-STOP")


def with_seed(test: Test, seed: int) -> Test:
    assert test.takes_seed
    words = [word.replace("SEED", str(seed)) for word in test.seed_arguments]
    return replace(test, command=(*test.command, *words), seed=seed, quick=False)


def with_pauses(test: Test, seed: int) -> Test:
    """The test starts its own nodes, so that they are in its process group."""
    return replace(test, cluster=None, pause_seed=seed, quick=True)


def replay_command(test: Test) -> str:
    if test.seed is not None:
        return f"./dev test {test.name} --seed {test.seed}"
    if test.pause_seed is not None:
        return f"./dev test {test.name} --pauses {test.pause_seed}"
    return f"./dev test {test.name}"


def stops_nodes_itself(test: Test) -> bool:
    """The end of a pause could wake a node that such a test has just stopped."""
    return test.source is not None and STOPS_NODES.search(test.source.read_text()) is not None


def in_turn(tests: list[Test], chance: random.Random) -> Iterator[Test]:
    return cycle(chance.sample(tests, len(tests)))


def fresh_seeds(tests: list[Test], chance: random.Random) -> Iterator[Test]:
    """Of five turns, two go to `cairn sim`, two to the storms and one to the tests with real nodes. Within each of
    these, no test has its second turn before all have had their first."""
    seeded = [test for test in tests if test.takes_seed and test.preset == "release"]
    storms = in_turn([test for test in seeded if test.is_storm], chance)
    simulator = in_turn([test for test in seeded if not test.is_storm and test.kind == COMPUTE], chance)
    real = in_turn([test for test in seeded if not test.is_storm and test.kind != COMPUTE], chance)
    while seeded:
        for group in storms, simulator, real, storms, simulator:
            yield from (with_seed(test, chance.choice(SEEDS)) for test in islice(group, 1))


def repeats(tests: list[Test], history: History, chance: random.Random) -> Iterator[Test]:
    """The shortest first, so that many are done with. Deterministic tests would only do the same again."""
    changed = [test for test in tests if PLAIN in test.tiers and test.kind != COMPUTE and test.preset == "release"
               and test.source in (changed_since(history.last_commit(test.name, REPEATED) or FIRST_COMMIT) or ())]
    for test in sorted(changed, key=lambda test: history.seconds(test, QUICK)):
        for seed in chance.sample(SEEDS, REPEATS):
            yield with_pauses(test, seed)


def plan(tests: list[Test], history: History, seconds: float, slots: int) -> list[Test]:
    """Has enough of each kind of work to fill the time."""
    chance, room = random.Random(), seconds * slots
    soak = [test for test in tests if test.name == SOAK and seconds >= SOAK_FROM_SECONDS]
    return [*soak, *history.stalest([test for test in tests if FULL in test.tiers and test not in soak], room),
            *repeats(tests, history, chance), *islice(fresh_seeds(tests, chance), 1 + int(room / SEED_SECONDS_MIN))]


def work_of(test: Test) -> str:
    return "seeds" if test.seed is not None else "stalest" if test.pause_seed is None else "repeats"


class HuntSchedule(Schedule):
    """The kind of work that is furthest behind its share of the time goes next."""

    def __init__(self, plain: Schedule) -> None:
        super().__init__(plain.waiting, plain.slots, plain.total_slots)
        self.seconds: dict[str, float] = defaultdict(float)

    def end(self, test: Test, seconds: float, failed: bool) -> None:
        super().end(test, seconds, failed)
        self.seconds[work_of(test)] += seconds / SHARES[work_of(test)]
        if failed and work_of(test) == "repeats":  # one failure says enough
            self.waiting = [other for other in self.waiting if (other.name, work_of(other)) != (test.name, "repeats")]
        self.waiting.sort(key=lambda other: self.seconds[work_of(other)])


class Findings:
    """Writes each failure to tests/failures.tsv at once, and keeps its log where no later run replaces it."""

    def __init__(self, root: Path, history: History, commit: str) -> None:
        self.path, self.logs = root / "tests" / "failures.tsv", root / "build" / "failures"
        self.history, self.commit = history, commit
        self.repeats: Counter[str] = Counter()

    def add(self, test: Test, passed: bool, log: Path) -> None:
        if not passed:
            self.add_failure(test, log)
        elif test.pause_seed is not None:
            self.repeats[test.name] += 1
            if self.repeats[test.name] == REPEATS:
                self.history.add(test.name, REPEATED, 0, self.commit)

    def add_failure(self, test: Test, log: Path) -> None:
        when, lines = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime()), log.read_text(errors="replace").splitlines()
        symptom = next(filter(SYMPTOM.search, lines), "".join(lines[-1:])).replace(f"{ROOT}/", "")
        self.logs.mkdir(parents=True, exist_ok=True)
        shutil.copy(log, self.logs / f"{when}-{test.label.replace('/', '-')}.log")
        with self.path.open("a") as file:
            fields = [when, self.commit, replay_command(test), " ".join(symptom.split())[:200], "open"]
            file.write(HEADER * (file.tell() == 0) + "\t".join(fields) + "\n")

    def open_count(self) -> int:
        return self.path.read_text().count("\topen\n") if self.path.exists() else 0

"""A cluster with users that holds every workload, and the record of what an operation has done to it.

Whatever is not as it should be becomes a *finding*, a line of text. At the end each finding must be explained by a
deviation that a workload lists for this operation, and each such deviation must explain a finding.
"""
# SPDX-License-Identifier: Apache-2.0
import difflib
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, Callable, Iterable, TypeVar

from cluster import PATIENCE_SECONDS, Cluster, Node, wait_until
from dump import Items, Part, dump_part, parts_of, sql_session
from fixture import REGIONS
from steps import Outcome, create_user, login_of, must_run, run_step
from workload import Workload, all_workloads

ADMINISTRATOR = "operator"
READ_VERBS = ("check", "history", "volumes")
# Two rounds come before the operation, and one after it. The names are equally long, and part of no other word.
FIRST, SECOND, AFTERWARDS = "rnd1", "rnd2", "rnd3"
LISTED_WAIT_SECONDS = 10  # for an `until` that is listed as never succeeding; a slow machine can only hide a mend

T = TypeVar("T")
U = TypeVar("U")
Dump = dict[Part, Items]
Reader = Callable[[Node, Part], Items]
Translation = Callable[[Workload, str], str | None]  # gives the step to run instead, or None to leave it out


@dataclass(frozen=True)
class Finding:
    workload: str | None  # None if it comes from a dump
    text: str
    is_refusal: bool


def unchanged(_workload: Workload, step: str) -> str:
    return step


def side_by_side(read: Callable[[T], U], subjects: Iterable[T]) -> list[U]:
    with ThreadPoolExecutor(8) as threads:
        return list(threads.map(read, subjects))


def reads_of(workload: Workload) -> list[str]:
    return [step for verb, step in workload.lines if verb in READ_VERBS]


def add_node(cluster: Cluster, address: str | None = None) -> Node:
    """Without starting it."""
    node = cluster.new_node(address)
    node.login, node.variables = cluster.nodes[0].login, cluster.nodes[0].variables
    node.options += ["--region", REGIONS[(len(cluster.nodes) - 1) % len(REGIONS)]]
    return node


def found(cluster: Cluster, addresses: Iterable[str | None] = (None, None, None)) -> None:
    for address in addresses:
        node = add_node(cluster, address)
        node.start()
        node.wait_ready()
    cluster.wait_healthy()


def log_in(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.login = login_of(ADMINISTRATOR)
        wait_until(lambda: ADMINISTRATOR.encode() in node.http("GET", "/api/users/self")[1], "the user is known")


def found_with_users(cluster: Cluster) -> None:
    found(cluster)
    assert not create_user(cluster.nodes[0], ADMINISTRATOR, "admin").failed
    log_in(cluster)
    key = must_run(cluster.nodes[0], "cairn user cluster-key --address $address").strip()
    for node in cluster.nodes:  # for a start with an empty directory
        node.variables["CAIRN_CLUSTER_KEY"] = key


def settled_dump(node: Node, part: Part) -> Items:
    """First waits until the running continuous views of a database have all that was written before."""
    if part.kind == "database":
        with sql_session(node, part.name) as query:
            (now,), = query("SELECT now()::text")
            behind = ("SELECT name FROM cairn.continuous_views v JOIN cairn.jobs ON id = job WHERE state = 'running' "
                      "AND (to_jsonb(v)->>'paused')::bool IS NOT TRUE "  # earlier releases lack the column
                      f"AND error IS NULL AND (complete_until < '{now}') IS NOT FALSE")
            wait_until(lambda: not query(behind), f"the views of {part} have caught up")
    return dump_part(node, part)


def sequence_position(item: str) -> int:
    found = re.search(r"setval\(.*, (-?\d+), ", item)
    assert found, item
    return int(found[1])


def differences(old: Items, new: Items) -> list[str]:
    found = []
    for name in sorted(old.keys() | new.keys()):
        if name not in new:
            found.append(f"{name}: is missing")
        elif name not in old:
            found.append(f"{name}: has appeared")
        elif old[name] != new[name] and not has_skipped_ahead(name, old, new):
            lines = list(difflib.unified_diff(old[name].splitlines(), new[name].splitlines(), n=0))[2:]
            found += [f"{name}: {line}" for line in lines if not line.startswith("@@")] or [f"{name}: differs"]
    return found


def has_skipped_ahead(name: str, old: Items, new: Items) -> bool:
    """A sequence may leave a gap, as PostgreSQL's does after a crash, but must not go back."""
    if not name.startswith("SEQUENCE SET "):
        return False
    step = -1 if "INCREMENT BY -" in old[name.replace(" SET", "", 1)] else 1
    return step * (sequence_position(new[name]) - sequence_position(old[name])) > 0


class Trial:
    def __init__(self, operation: str, workloads: list[Workload]) -> None:
        self.operation = operation
        self.workloads = workloads
        self.has_all = workloads == all_workloads(has_users=True)
        self.deviations = [deviation for workload in all_workloads(has_users=True)
                           for deviation in workload.deviations if operation in deviation.operations]
        self.findings: list[Finding] = []
        self.starts: dict[str, str] = {}  # of the rounds, in milliseconds
        self.answers: dict[tuple[str, str], list[Any]] = {}  # to the reads of a workload in a round
        self.dump: Dump = {}
        self.began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:6.1f} s  {text}", flush=True)

    def note(self, workload: Workload | None, text: str, is_refusal: bool = False) -> None:
        finding = Finding(workload.name if workload else None, " ".join(text.split()), is_refusal)
        if finding not in self.findings:
            self.findings.append(finding)

    def note_failure(self, workload: Workload | None, step: str, outcome: Outcome) -> None:
        self.note(workload, f"{step}: {outcome.status}: {outcome.output}", is_refusal=True)

    def fill_in(self, step: str, round_name: str) -> str:
        return step.replace("$round", round_name).replace("$start", self.starts[round_name])

    # ---- making ----

    def set_up(self, node: Node, workloads: list[Workload]) -> None:
        for workload in workloads:
            for step in workload.steps("setup"):
                must_run(node, step)

    def write_round(self, node: Node, round_name: str, workloads: list[Workload]) -> None:
        def record_answers(workload: Workload) -> None:
            self.answers[workload.name, round_name] = [must_run(node, self.fill_in(step, round_name))
                                                       for step in reads_of(workload)]

        self.starts.setdefault(round_name, str(int(time.time() * 1000)))
        for workload in workloads:
            for step in workload.steps("write", round_name):
                must_run(node, step)
        side_by_side(record_answers, workloads)
        self.say(f"wrote {round_name} of {len(workloads)} workloads")

    def take_dump(self, node: Node) -> None:
        parts = parts_of(node)
        self.dump = dict(zip(parts, side_by_side(lambda part: settled_dump(node, part), parts)))
        self.say(f"dumped {sum(map(len, self.dump.values()))} items in {len(parts)} parts")

    # ---- comparing ----

    def compare_parts(self, node: Node, names: dict[Part, str], label: str = "", read: Reader = settled_dump) -> None:
        """Compares each of these parts of the dump with what now has the given name."""
        dumps = side_by_side(lambda part: read(node, Part(part.kind, names[part])), names)
        for part, items in zip(names, dumps):
            for difference in differences(self.dump[part], items):
                self.note(None, f"{label} {part}: {difference}")
        self.say(f"compared {len(names)} parts of the dump at {node.address}")

    def compare_dump(self, node: Node, read: Reader = settled_dump) -> None:
        parts = parts_of(node)
        for part in sorted(self.dump.keys() ^ parts):
            self.note(None, f"{part}: {'has appeared' if part in parts else 'is missing'}")
        self.compare_parts(node, {part: part.name for part in parts if part in self.dump}, read=read)

    def compare_answer(self, node: Node, workload: Workload, step: str, expected: Any,
                       translate: Translation = unchanged) -> None:
        """With `expected` None, any answer will do."""
        if (translated := translate(workload, step)) is None:
            return
        outcome = run_step(node, translated)
        if outcome.failed:
            self.note_failure(workload, step, outcome)
        elif expected is not None and without_names(outcome.output) != without_names(expected):
            self.note(workload, f"{step}: answers {outcome.output!r} instead of {expected!r}")

    def compare_answers(self, node: Node, translate: Translation = unchanged) -> None:
        def compare_workload(workload: Workload) -> None:
            for name in (FIRST, SECOND):
                for step, answer in zip(reads_of(workload), self.answers.get((workload.name, name), [])):
                    self.compare_answer(node, workload, self.fill_in(step, name), answer, translate)

        side_by_side(compare_workload, self.workloads)
        self.say(f"compared the answers at {node.address}")

    def compare(self, node: Node) -> None:
        self.compare_dump(node)
        self.compare_answers(node)

    # ---- using ----

    def try_write(self, node: Node, workload: Workload, step: str, translated: str) -> Outcome:
        if not step.startswith("until "):
            return run_step(node, translated)
        is_listed = any(re.search(each.pattern, step) for each in self.deviations if each.workload == workload.name)
        deadline = time.monotonic() + (LISTED_WAIT_SECONDS if is_listed else PATIENCE_SECONDS)
        while (outcome := run_step(node, translated.removeprefix("until "))).failed and time.monotonic() < deadline:
            time.sleep(0.2)
        return outcome

    def use(self, node: Node, translate: Translation = unchanged) -> None:
        """Runs one more round. A read that has answered alike in the first two must answer so again."""
        def write(workload: Workload) -> bool:
            for step in workload.steps("write", AFTERWARDS):
                translated = translate(workload, step)
                if translated and (outcome := self.try_write(node, workload, step, translated)).failed:
                    self.note_failure(workload, step, outcome)
                    return False
            return True

        def read(workload: Workload) -> None:
            first, second = ([json.dumps(answer).replace(name, AFTERWARDS)
                              for answer in self.answers[workload.name, name]] for name in (FIRST, SECOND))
            for step, one, other in zip(reads_of(workload), first, second):
                if "$round" in step:
                    expected = json.loads(one) if one == other else None
                    self.compare_answer(node, workload, self.fill_in(step, AFTERWARDS), expected, translate)

        self.starts[AFTERWARDS] = str(int(time.time() * 1000))
        side_by_side(read, [workload for workload in self.workloads if write(workload)])
        self.say(f"used every kind at {node.address}")

    def check_indexes(self, node: Node) -> None:
        outcome = run_step(node, "cairn check --json --address $address")
        if outcome.failed:
            self.note_failure(None, "cairn check", outcome)
        self.say("checked the indexes")

    # ---- judging ----

    def judge(self) -> None:
        unexplained = list(self.findings)
        complaints = []
        for deviation in self.deviations:
            explained = [finding for finding in self.findings if finding.workload in (None, deviation.workload)
                         and (finding.is_refusal or deviation.verdict != "refused")
                         and re.search(deviation.pattern, finding.text)]
            unexplained = [finding for finding in unexplained if finding not in explained]
            if explained:
                print(f"{deviation.verdict}: {deviation.workload}: {deviation.reason} ({len(explained)})")
            elif deviation.verdict != "sometimes" and self.has_all:
                complaints.append(f"{deviation.workload}.txt lists what no longer happens: {deviation.reason}")
        complaints += [f"{finding.workload or 'dump'}: {finding.text[:1000]}" for finding in unexplained]
        assert not complaints, f"{self.operation}:\n" + "\n".join(complaints)


def without_names(answer: Any) -> Any:
    """MongoDB's replies name their database, which has another name in a branch."""
    return re.sub(r'"ns": "[^.]*', '"ns": "', answer) if isinstance(answer, str) else answer

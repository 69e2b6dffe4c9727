"""Reads workloads/*.txt: how each kind of stored object is made, used and read back (README.md has the format)."""
# SPDX-License-Identifier: Apache-2.0
import os
import re
from dataclasses import dataclass
from pathlib import Path

ROUNDS = ("engine", "log")  # where the data of a round lies when the nodes are killed
OPERATIONS = ("backup", "second", "standby", "branch", "branch-project", "undo-database", "undo-table", "move",
              "rebuild", "full-disk", "upgrade")
# For the nodes that run workloads. It is no option, as an earlier release would refuse that.
os.environ["CAIRN_EXTENSION_DIR"] = str(Path(__file__).resolve().with_name("extensions"))


@dataclass(frozen=True)
class Deviation:
    """A known way in which a workload's objects do not come through an operation whole."""
    workload: str
    verdict: str  # refused, differs, sometimes or failing
    operations: tuple[str, ...]
    pattern: str  # of the findings that it explains
    reason: str


@dataclass(frozen=True)
class Workload:
    name: str
    cluster_version: int  # the oldest that can run it
    refusal: str  # what an older cluster answers
    needs_regions: bool
    needs_users: bool
    needs_cluster: bool  # it does what no project may
    lines: list[tuple[str, str]]  # verb, step
    deviations: list[Deviation]

    def steps(self, wanted_verb: str, round_name: str = ROUNDS[0]) -> list[str]:
        return [step.replace("$round", round_name) for verb, step in self.lines if verb == wanted_verb]


def read_deviation(path: Path, text: str) -> Deviation:
    found = re.fullmatch(r"(\w+) (\S+) `(.+)` (.+)", text)
    assert found, f"{path}: this is not VERDICT OPERATIONS `PATTERN` REASON: {text}"
    operations = tuple(found[2].split(","))
    assert set(operations) <= set(OPERATIONS), f"{path}: the operations are {OPERATIONS}, not {operations}"
    return Deviation(path.stem, found[1], operations, found[3], found[4])


def read_workload(path: Path) -> Workload:
    version, tables, lines, needs, deviations = 0, ["default"], [], set(), []
    refusal = "not until all nodes are upgraded"
    for text in path.read_text().splitlines():
        verb, _, rest = text.partition(" ")
        if verb == "version":
            version = int(rest)
        elif verb == "refusal":
            refusal = rest
        elif text in ("needs regions", "needs users", "needs cluster"):
            needs.add(rest)
        elif verb in ("refused", "differs", "sometimes", "failing"):
            deviations.append(read_deviation(path, text))
        elif verb == "tables":
            tables = rest.split()
        elif verb in ("setup", "write", "check", "history", "volumes"):
            steps = dict.fromkeys(rest.strip().replace("$table", table) for table in tables)
            lines += [(verb, step) for step in steps]
        else:
            assert verb in ("", "#"), f"{path}: '{verb}' is no verb of a workload"
    assert version != 0, f"{path} does not name its cluster version"
    return Workload(path.stem, version, refusal, "regions" in needs, "users" in needs, "cluster" in needs, lines,
                    deviations)


def all_workloads(has_users: bool = False) -> list[Workload]:
    workloads = [read_workload(path) for path in sorted(Path(__file__).parent.glob("workloads/*.txt"))]
    return [workload for workload in workloads if has_users or not workload.needs_users]

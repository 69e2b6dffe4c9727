"""Reads workloads/*.txt: what is written into a fixture, and how it is read back (README.md has the format)."""
# SPDX-License-Identifier: Apache-2.0
import os
from dataclasses import dataclass
from pathlib import Path

ROUNDS = ("engine", "log")  # where the data of a round lies when the nodes are killed
# For the nodes that run workloads. It is no option, as an earlier release would refuse that.
os.environ["CAIRN_EXTENSION_DIR"] = str(Path(__file__).resolve().with_name("extensions"))


@dataclass(frozen=True)
class Workload:
    name: str
    cluster_version: int  # the oldest that can run it
    refusal: str  # what an older cluster answers
    needs_regions: bool
    lines: list[tuple[str, str]]  # verb, step

    def steps(self, wanted_verb: str, round_name: str = ROUNDS[0]) -> list[str]:
        return [step.replace("$round", round_name) for verb, step in self.lines if verb == wanted_verb]


def read_workload(path: Path) -> Workload:
    version, tables, lines, needs_regions = 0, ["default"], [], False
    refusal = "not until all nodes are upgraded"
    for text in path.read_text().splitlines():
        verb, _, rest = text.partition(" ")
        if verb == "version":
            version = int(rest)
        elif verb == "refusal":
            refusal = rest
        elif text == "needs regions":
            needs_regions = True
        elif verb == "tables":
            tables = rest.split()
        elif verb in ("setup", "write", "check", "history", "volumes"):
            steps = dict.fromkeys(rest.strip().replace("$table", table) for table in tables)
            lines += [(verb, step) for step in steps]
        else:
            assert verb in ("", "#"), f"{path}: '{verb}' is no verb of a workload"
    assert version != 0, f"{path} does not name its cluster version"
    return Workload(path.stem, version, refusal, needs_regions, lines)


def all_workloads() -> list[Workload]:
    return [read_workload(path) for path in sorted(Path(__file__).parent.glob("workloads/*.txt"))]

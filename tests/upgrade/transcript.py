#!/usr/bin/python3
"""Records what programs can rely on in a release: exit codes, flags, error codes, replies, JSON fields and metrics.

    tests/upgrade/transcript.py RELEASED_CAIRN

runs the steps of transcript.txt (the lines that begin with '> ' or '? ') and writes below each the facts that it
observes. A later binary may add facts, but must keep these. Wording that is meant for people is not recorded.
"""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import sys
from pathlib import Path
from typing import Any, Iterator

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, Node  # noqa: E402
from steps import Outcome, run_step  # noqa: E402

TRANSCRIPT = Path(__file__).resolve().parent / "transcript.txt"
# The same on any machine, and the same as when the transcript was recorded.
OPTIONS = ["--shards", "1", "--partitions", "2", "--log-segment", "1MiB"]
RECORDINGS = 3  # a fact counts only if every recording has it, which leaves out ids and times
INDENT = "    "
LISTS_NAMES = re.compile(r"redis \S+ (COMMAND LIST|CONFIG GET \*|TABLE SHOW)")


def json_facts(value: Any, path: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for key, member in value.items():
            yield from json_facts(member, f"{path}.{key}")
    elif isinstance(value, list):
        yield f"field {path} array"
        for element in value:
            yield from json_facts(element, f"{path}[]")
    elif value is not None:
        kind = "boolean" if isinstance(value, bool) else "string" if isinstance(value, str) else "number"
        yield f"field {path} {kind}"


def metric_facts(text: str) -> Iterator[str]:
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", text, re.MULTILINE):
        yield f"metric {name} {kind}"
    for name, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.MULTILINE):
        yield from (f"label {name} {label}" for label in re.findall(r'(\w+)="', labels))


def output_facts(step: str, outcome: Outcome) -> Iterator[str]:
    output = outcome.output
    if isinstance(output, str) and output.startswith(("{", "[")):
        yield from json_facts(json.loads(output))
    elif outcome.failed:
        return
    elif LISTS_NAMES.match(step):
        names = output if "COMMAND LIST" in step else output[::2]
        yield from (f"name {name}" for name in names)
    elif re.match(r"redis \S+ (CLUSTER )?INFO", step):
        yield from (f"name {name}" for name in re.findall(r"^(\w+):", output, re.MULTILINE))
    elif step.startswith(("redis", "cairn query")):
        yield f"reply {json.dumps(output)}"
    elif step.startswith("cairn help"):
        yield from (f"flag {flag}" for flag in re.findall(r"^  (--[a-z][a-z0-9-]*)", output, re.MULTILINE))
        yield from (f"command {name}" for name in re.findall(r"^  cairn ([a-z]+)", output, re.MULTILINE))
    elif step == "http GET /metrics":
        yield from metric_facts(output)


def observe(nodes: list[Node], line: str) -> set[str]:
    """A '>' step runs once. A '?' step changes nothing, and runs on every node, as some fields only a leader has."""
    facts: set[str] = set()
    for node in nodes if line.startswith("?") else nodes[:1]:
        if line.startswith("?"):  # fields about hot keys exist only shortly after some load
            run_step(node, "redis default " + " ; ".join(["GET greeting"] * 50))
        outcome = run_step(node, line[2:])
        facts |= {outcome.status, *output_facts(line[2:], outcome)}
    return facts


def read_transcript() -> list[tuple[str, set[str]]]:
    """Each line that is not a fact, with the facts below it."""
    entries: list[tuple[str, set[str]]] = []
    for line in TRANSCRIPT.read_text().splitlines():
        if line.startswith(INDENT):
            entries[-1][1].add(line.removeprefix(INDENT))
        else:
            entries.append((line, set()))
    return entries


def is_step(line: str) -> bool:
    return line.startswith(("> ", "? "))


def record(binary: str) -> None:
    lines = [line for line, _ in read_transcript()]
    recordings = []
    for _ in range(RECORDINGS):
        with Cluster(binary, nodes=3, options=OPTIONS) as cluster:
            recordings.append([observe(cluster.nodes, line) if is_step(line) else set() for line in lines])
    with TRANSCRIPT.open("w") as out:
        for line, *observed in zip(lines, *recordings):
            print(line, *sorted(set.intersection(*observed)), sep=f"\n{INDENT}", file=out)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    record(sys.argv[1])

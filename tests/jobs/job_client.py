"""What the tests of jobs share: a cluster that runs programs, a client, and a word count with its expected result."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import random
import subprocess
import tempfile
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Iterator

from cluster import PATIENCE_SECONDS, Cluster, Node, wait_until

OPTIONS = ["--job-programs", "--job-tasks", "2"]
MAPPER = """awk '{ for (i = 1; i <= NF; i++) print $i "\\t1" }
                 END { print "reporter:counter:text,lines," NR > "/dev/stderr" }'"""
REDUCER = """awk -F '\\t' '$1 != word { if (NR > 1) print word "\\t" sum; word = $1; sum = 0 } { sum += $2 }
                           END { if (NR > 0) print word "\\t" sum }'"""


@contextmanager
def job_cluster(binary: str) -> Iterator[tuple[Cluster, Path]]:
    """Three nodes, and a directory that programs can reach, which also holds their scratch directories."""
    with tempfile.TemporaryDirectory(prefix="cairn-test-") as name:
        os.chmod(name, 0o777)
        os.environ["TMPDIR"] = name
        with Cluster(binary, nodes=3, options=OPTIONS) as cluster:
            yield cluster, Path(name)


class Client:
    def __init__(self, node: Node) -> None:
        self.node = node

    def run(self, command: str, *arguments: str, stdin: str = "") -> "subprocess.CompletedProcess[str]":
        return subprocess.run([str(self.node.binary), command, "--address", self.node.address, *arguments],
                              input=stdin, capture_output=True, text=True, timeout=PATIENCE_SECONDS)

    def ok(self, command: str, *arguments: str, stdin: str = "") -> str:
        result = self.run(command, *arguments, stdin=stdin)
        assert result.returncode == 0, (arguments, result.stderr)
        return result.stdout

    def put(self, path: str, text: str) -> None:
        self.ok("fs", "cp", "-", f"cairn:{path}", stdin=text)

    def exists(self, path: str) -> bool:
        code, body = self.node.http("GET", f"/webhdfs/v1{path}?op=GETFILESTATUS")
        assert code in (200, 404), body
        return code == 200

    def parts(self, directory: str) -> list[str]:
        _, body = self.node.http("GET", f"/webhdfs/v1{directory}?op=LISTSTATUS")
        names = [entry["pathSuffix"] for entry in json.loads(body)["FileStatuses"]["FileStatus"]]
        assert names == ["_SUCCESS", *(f"part-{i:05}" for i in range(len(names) - 1))], names
        return [self.ok("fs", "cat", f"{directory}/{name}") for name in names[1:]]

    def submit(self, **fields: Any) -> int:
        code, body = self.node.http("POST", "/api/jobs", json.dumps({"type": "mapreduce", **fields}))
        assert code == 200, body
        return int(json.loads(body)["id"])

    def get(self, path: str) -> Any:
        code, body = self.node.http("GET", f"/api/jobs/{path}")
        assert code in (200, 503), body
        return json.loads(body) if code == 200 else {}

    def attempts(self, job: int) -> list[Any]:
        return list(wait_until(lambda: self.get(f"{job}/logs"), "the logs can be read")["attempts"])

    def wait(self, job: int) -> dict[str, Any]:
        def ended() -> Any:
            shown = self.get(str(job))
            return shown if shown.get("state", "running") != "running" else None

        return dict(wait_until(ended, f"job {job} has ended"))


def random_text(seed: int, lines: int) -> str:
    rng = random.Random(seed)
    return "".join(" ".join(f"w{rng.randrange(5000)}" for _ in range(rng.randrange(12))) + "\n" for _ in range(lines))


def check_word_count(client: Client, job: Any, text: str) -> None:
    assert job["state"] == "succeeded", job
    parts = [part.splitlines() for part in client.parts(job["output"])]
    assert all(part and part == sorted(part) for part in parts)
    assert sorted(sum(parts, [])) == sorted(f"{word}\t{count}" for word, count in Counter(text.split()).items())
    counters = {counter["name"]: counter["value"] for counter in job["counters"]}
    assert counters["text.lines"] == text.count("\n") and counters["map.input_bytes"] == len(text), counters


def is_alive(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False

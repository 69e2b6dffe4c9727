#!/usr/bin/python3
"""MapReduce on three nodes: results, the contract of programs, their limits, and bad requests."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from job_client import MAPPER, OPTIONS, REDUCER, Client, check_word_count, is_alive, job_cluster, random_text


def word_count(client: Client, shared: Path) -> None:
    texts = [random_text(1, 20000), random_text(2, 50), ""]
    for name, text in zip(["large", "below/small", "empty"], texts):
        client.put(f"/data/words/{name}", text)
    client.put("/data/words/_hidden", "not counted\n")
    for name, command in {"map.sh": MAPPER, "sum.sh": REDUCER}.items():
        (shared / name).write_text(f"#!/bin/sh\n{command}\n")
    job = json.loads(client.ok("job", "mapreduce", "--input", "/data/words", "--output", "/data/counts", "--json",
                               "--mapper", "./map.sh", "--combiner", "./sum.sh", "--reducer", "./sum.sh",
                               "--file", str(shared / "map.sh"), f"--file={shared}/sum.sh",
                               "--reducers", "3", "--split-size", "200KiB"))
    check_word_count(client, job, "".join(texts))
    assert "succeeded" in client.ok("job", "list")
    assert "text.lines = 20050" in client.ok("job", "show", str(job["id"]))
    assert "already succeeded" in client.run("job", "cancel", str(job["id"])).stderr


def splits_keep_lines_whole(client: Client) -> None:
    cases = {"short": ("ab\n\ncd\nefghijklm\nn\nlast", 3), "long": ("a\n" + "x" * 300000 + "\nb\n", 100000)}
    for name, (text, split_bytes) in cases.items():
        client.put(f"/data/{name}", text)
        client.wait(client.submit(input=f"/data/{name}", output=f"/new/{name}", mapper="cat", split_bytes=split_bytes))
        assert "".join(client.parts(f"/new/{name}")) == text.rstrip("\n") + "\n"


def shuffle_of_several_runs(client: Client) -> None:
    mapper = """awk 'BEGIN { for (i = 0; i < 20000; i++) printf "%d\\t%1000d\\n", i % 7, i; printf "0\\t5" }'"""
    reducer = "awk '{ sum += $2 } END { print sum + 0 }'"
    client.wait(client.submit(input="/data/one", output="/data/runs", mapper=mapper, reducer=reducer, reducers=2))
    assert sum(map(int, client.parts("/data/runs"))) == sum(range(20000)) + 5


def surroundings_and_retry(client: Client) -> None:
    mapper = '[ "$cairn_task_attempt" != 1 ] || exit 1; id -u; echo "$mapreduce_map_input_file $NODE_ONLY"; ls'
    job = client.submit(input="/data/one", output="/data/who", mapper=mapper, files=[{"name": "a b", "text": ""}])
    client.wait(job)
    user, variables, listing = client.parts("/data/who")[0].splitlines()
    assert user != "0" and variables == "/data/one " and listing == "a b"
    assert client.attempts(job)[0]["error"] == "the mapper exited with status 1"
    if os.geteuid() == 0:
        job = client.submit(input="/data/one", output="/data/peek", mapper='ls "$(cat where)" 2>&1 || true',
                            files=[{"name": "where", "text": str(client.node.directory)}])
        client.wait(job)
        assert "Permission denied" in client.parts("/data/peek")[0] and client.node.directory.stat().st_mode & 0o77 == 0


def failing_programs(client: Client) -> None:
    cases = [("ran longer than the limit of 100ms", {"mapper": "sleep 1000", "task_time_ms": 100}),
             ("wrote more than the limit of 1MiB", {"mapper": "yes", "task_output_bytes": 1 << 20}),
             ("exited with status 1", {"mapper": "dd if=/dev/zero bs=64M count=1", "task_memory_bytes": 32 << 20}),
             ("was ended by signal 11", {"mapper": "kill -SEGV $$"})]
    jobs = [client.submit(input="/data/one", output="/data/none", **fields) for _, fields in cases]
    result = client.run("job", "mapreduce", "--input", "/data/one", "--output", "/data/none", "--mapper", "cat",
                        "--reducer", r"echo partial; seq 100000 >&2; printf 'bad \033[2J' >&2; exit 3")
    assert result.returncode == 1 and "the reducer exited with status 3" in result.stderr, result.stderr
    assert "100000\n    bad " in result.stderr and "\033" not in result.stderr
    for job, (message, _) in zip(jobs, cases):
        assert client.wait(job)["error"].endswith(f"the mapper {message}"), client.wait(job)
        assert [attempt["outcome"] for attempt in client.attempts(job)].count("failed") == 4
    assert not client.exists("/data/none")


def start_sleeper(client: Client, pid_file: Path) -> tuple[int, int]:
    job = client.submit(input="/data/one", output="/data/none", mapper=f"sleep 1000 & echo $! > {pid_file}; wait")
    return job, int(wait_until(lambda: pid_file.exists() and pid_file.read_text(), "the program runs"))


def cancel(client: Client, shared: Path) -> None:
    job, pid = start_sleeper(client, shared / "cancelled.pid")
    assert "running    map task 0, attempt " in client.ok("job", "show", str(job))
    assert client.ok("job", "cancel", str(job)) == f"job {job} cancelled\n"
    wait_until(lambda: not is_alive(pid), "the program's child has ended")
    assert client.wait(job)["state"] == "cancelled" and not client.exists("/data/none")


def changes_during_a_job(client: Client, shared: Path) -> None:
    waiting = f"touch {shared}/began$mapreduce_job_id; until [ -e {shared}/go ]; do sleep 0.1; done"
    client.put("/data/changing", "old\n")
    taken = client.submit(input="/data/one", output="/data/taken", mapper=waiting)
    changed = client.submit(input="/data/changing", output="/data/none", mapper=f"{waiting}; exit 1")
    wait_until((shared / f"began{changed}").exists, "the mapper runs")
    client.put("/data/taken/mine", "kept\n")
    client.ok("fs", "rm", "/data/changing")
    client.put("/data/changing", "new\n")
    (shared / "go").touch()
    assert "already exists" in client.wait(taken)["error"] and not client.exists("/data/taken/part-00000")
    assert "has changed" in client.wait(changed)["error"]


def bad_requests(client: Client) -> None:
    client.put("/data/text.gz", "x")
    good = {"type": "mapreduce", "input": "/data/one", "output": "/data/none", "mapper": "cat"}
    cases: list[tuple[int, str, dict[str, object]]] = [
        (404, "/data/missing", {"input": "/data/missing"}), (409, "already exists", {"output": "/data/counts"}),
        (400, "compressed", {"input": "/data/text.gz"}), (400, "must be a path", {"output": "relative"}),
        (400, "must be", {"type": "spark"}), (400, "no field 'maper'", {"maper": "cat"}),
        (400, "needs a mapper", {"mapper": ""}), (400, "or neither", {"reducers": 2}),
        (400, "whole number", {"split_bytes": -1}), (413, "map tasks", {"input": "/data/long", "split_bytes": 1}),
        (400, "plain name", {"files": [{"name": "../x", "text": ""}]}),
        (400, "'hex'", {"files": [{"name": "x", "hex": "f"}]})]
    for status, message, fields in cases:
        code, body = client.node.http("POST", "/api/jobs", json.dumps({**good, **fields}))
        assert code == status and message in json.loads(body)["error"], (fields, code, body)
    assert client.node.http("POST", "/api/jobs", "[")[0] == 400 and client.node.http("POST", "/api/jobs")[0] == 400
    for status, headers in (415, {"Content-Type": "text/plain"}), (403, {"Origin": "http://elsewhere.example"}):
        connection = http.client.HTTPConnection(client.node.host, client.node.port)
        connection.request("POST", "/api/jobs", json.dumps(good), headers)
        assert connection.getresponse().status == status
        connection.close()
    assert "does not exist" in client.run("job", "show", "999").stderr


def orderly_stop(cluster: Cluster, shared: Path) -> None:
    _, pid = start_sleeper(Client(cluster.nodes[0]), shared / "stopped.pid")
    for node in cluster.nodes:
        node.stop()
    wait_until(lambda: not is_alive(pid), "the program's child has ended")
    assert not list(shared.glob("cairn-job-*"))


def programs_are_off_by_default() -> None:
    with Cluster(sys.argv[1]) as cluster:
        result = Client(cluster.nodes[0]).run("job", "mapreduce", "--input=/a/b", "--output=/a/c", "--mapper=cat")
        assert result.returncode == 1 and "--job-programs" in result.stderr, result.stderr


def only_administrators() -> None:
    def as_user(name: str, command: str, *arguments: str) -> str:
        result = client.run(command, *arguments, *(["--user", name] if name else []), stdin="a long password\n")
        return result.stdout + result.stderr

    os.environ["CAIRN_PASSWORD"] = "a long password"
    job = ["job", "mapreduce", "--input=/data/one", "--output=/data/out", "--mapper=cat"]
    with Cluster(sys.argv[1], options=OPTIONS) as cluster:
        client = Client(cluster.nodes[0])
        client.put("/data/one", "one line\n")
        as_user("", "user", "create", "root", "--role", "admin", "--password-stdin")
        as_user("root", "user", "create", "writer", "--role", "write", "--password-stdin")
        assert "writer" in as_user("writer", "user", "whoami")
        for method, path in ("POST", ""), ("GET", ""), ("GET", "/1"), ("GET", "/1/logs"), ("POST", "/1/cancel"):
            assert client.node.http(method, f"/api/jobs{path}")[0] == 401
        for arguments in job, ["job", "list"], ["job", "logs", "1"], ["job", "cancel", "1"]:
            assert "lacks the grant" in as_user("writer", *arguments)
        assert "job 1 succeeded" in as_user("root", *job)


def main() -> None:
    os.environ["NODE_ONLY"] = "programs must not inherit this"
    programs_are_off_by_default()
    only_administrators()
    with job_cluster(sys.argv[1]) as (cluster, shared):
        client = Client(cluster.nodes[0])
        client.put("/data/one", "one line\n")
        word_count(client, shared)
        splits_keep_lines_whole(client)
        shuffle_of_several_runs(client)
        surroundings_and_retry(client)
        failing_programs(client)
        cancel(client, shared)
        changes_during_a_job(client, shared)
        bad_requests(client)
        orderly_stop(cluster, shared)


main()

#!/usr/bin/python3
"""Topologies on three nodes: the example, groupings, tables, programs that misbehave, and bad descriptions."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import json
import os
import sys
import tempfile
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from stream_client import OPTIONS, Client, check_words, example_lines, start_word_topology

TAG = """while read -r line; do echo "[${line%\\}}, \\"instance\\": $CAIRN_INSTANCE}]"; done"""
MOODY = """while read -r line; do case $line in
    *crash*) echo "it hurts" >&2; exit 3;; *nonsense*) echo what;; *refuse*) echo '{"error": "no, thanks"}';;
    *once*) if [ -e tried ]; then echo "[$line]"; else touch tried; kill -9 $$; fi;;
    *flood*) cat /dev/zero;; *empty*) echo '[{}]';; *) echo "[$line]";; esac; done"""


def submit(client: Client, name: str, *stages: dict[str, Any], **more: Any) -> tuple[int, Any]:
    body = {"type": "topology", "topology": {"name": name, "stages": stages, **more}}
    code, answer = client.node.http("POST", "/api/jobs", json.dumps(body))
    return code, json.loads(answer)


def start(client: Client, name: str, *stages: dict[str, Any]) -> int:
    code, answer = submit(client, name, *stages)
    assert code == 200, answer
    return int(answer["id"])


def wait_for_records(client: Client, job: int, stage: str, count: int) -> None:
    wait_until(lambda: client.counter(job, f"{stage}.records") == count, f"{stage} has taken {count} records")


def test_example(client: Client, _: Path) -> None:
    job = start_word_topology(client)
    client.add("lines", [{"title": "no text"}, *({"text": line} for line in example_lines())])
    check_words(client, example_lines())
    letter = client.entries("words:dead")[0]
    assert (letter["stage"], letter["error"]) == ("split", "the record has no text") and "title" in letter["record"]
    wait_for_records(client, job, "lines", len(example_lines()) + 1)
    assert "split.dead_letters = 1" in client.command("show", str(job)).stdout


def test_groupings(client: Client, _: Path) -> None:
    stages: list[dict[str, Any]] = [{"name": "in", "stream": "numbers"}]
    for grouping, more in (("shuffle", {}), ("fields", {"fields": "key"}), ("broadcast", {})):
        stages += [{"name": grouping, "input": "in", "program": TAG, "parallelism": 3, "grouping": grouping, **more},
                   {"name": f"{grouping}-out", "input": grouping, "stream": grouping}]
    job = start(client, "groupings", *stages)
    client.add("numbers", ({"n": n, "key": n % 20} for n in range(90)))
    wait_for_records(client, job, "in", 90)
    seen = {name: {(int(entry["n"]), int(entry["instance"])) for entry in client.entries(name)}
            for name in ("shuffle", "fields", "broadcast")}
    assert seen["broadcast"] == {(n, instance) for n in range(90) for instance in range(3)}
    for name in ("shuffle", "fields"):
        assert {n for n, _ in seen[name]} == set(range(90)) and {instance for _, instance in seen[name]} == {0, 1, 2}
    assert len({(n % 20, instance) for n, instance in seen["fields"]}) == 20
    wait_until(lambda: client.counter(job, "fields.nodes") == 3, "each node runs an instance")


def test_rows_of_a_table_come_in_commit_order(client: Client, _: Path) -> None:
    ids = ["5", "1", "4", "2", "3"]
    client.sql("CREATE TABLE queue (id int PRIMARY KEY) WITH (partitioning = 'hash', partitions = 2)")
    for number in ids:
        client.sql(f"INSERT INTO queue VALUES ({number})")
    job = start(client, "queue", {"name": "in", "table": "queue"}, {"name": "out", "input": "in", "stream": "queued"})
    wait_for_records(client, job, "in", len(ids))
    assert list(dict.fromkeys(entry["id"] for entry in client.entries("queued"))) == ids


def test_from_a_table_into_a_table(client: Client, _: Path) -> None:
    client.sql("""CREATE TABLE stock (id int PRIMARY KEY, units int); INSERT INTO stock VALUES (1, 5), (2, 6);
                  CREATE TABLE audit (change text, id int, units int CHECK (units < 100))""")
    start(client, "audit", {"name": "stock", "table": "stock"},
          {"name": "save", "input": "stock", "columns": {"_change": "text", "id": "int", "units": "int"},
           "sql": "WITH r AS (SELECT _change, id, units FROM input) INSERT INTO audit SELECT * FROM r"})
    rows = [("insert", 1, 5), ("insert", 2, 6)]
    client.expect("TABLE audit", rows)
    client.sql("UPDATE stock SET units = 7 WHERE id = 1; DELETE FROM stock WHERE id = 2")
    client.sql("INSERT INTO stock VALUES (3, 100), (4, 1)")
    client.expect("TABLE audit", [*rows, ("delete", 1, 5), ("insert", 1, 7), ("delete", 2, 6), ("insert", 4, 1)])
    letter = client.entries("audit:dead")[0]
    assert "check constraint" in letter["error"]
    assert json.loads(letter["record"]) == {"id": 3, "units": 100, "_change": "insert"}


def test_a_table_is_replaced(client: Client, _: Path) -> None:
    client.sql("""CREATE TABLE prices (id int PRIMARY KEY); INSERT INTO prices VALUES (1);
                  CREATE TABLE price_changes (change text, id int)""")
    start(client, "prices", {"name": "prices", "table": "prices"},
          {"name": "save", "input": "prices", "columns": {"_change": "text", "id": "int"},
           "sql": "INSERT INTO price_changes SELECT _change, id FROM input "
                  "WHERE (id IS NULL AND true) IS NOT TRUE"})  # true of each row, but only with its parentheses
    client.expect("TABLE price_changes", [("insert", 1)])
    client.sql("DROP TABLE prices; CREATE TABLE prices (id int PRIMARY KEY); INSERT INTO prices VALUES (2)")
    client.expect("TABLE price_changes", [("insert", 1), ("delete", 1), ("insert", 2)])
    client.sql("INSERT INTO prices VALUES (3)")
    client.expect("SELECT change FROM price_changes WHERE id = 3", [("insert",)])


def test_entries_that_are_trimmed_unread(client: Client, _: Path) -> None:
    client.add("short", [{"n": 0}])
    stages = [{"name": "in", "stream": "short"}, {"name": "out", "input": "in", "stream": "rest"}]
    job = start(client, "short", *stages)
    wait_for_records(client, job, "in", 1)
    client.add_and_trim("short", [{"n": n} for n in range(1, 6)], keep=2)
    wait_until(lambda: "lost records before the topology read them: 3" in client.job(job)["error"], "the job stops")
    assert len(client.entries("rest")) == 1
    lenient = {"type": "topology", "topology": {"name": "short", "stages": stages, "on_lost_input": "warn"}}
    assert client.node.http("POST", f"/api/jobs/{job}/replace", json.dumps(lenient))[0] == 200
    wait_for_records(client, job, "in", 3)
    wait_until(lambda: client.counter(job, "missed_entries") == 3, "the job counts what it has missed")


def test_programs_that_misbehave(client: Client, _: Path) -> None:
    job = start(client, "moody", {"name": "in", "stream": "moods"},
                {"name": "moody", "input": "in", "program": MOODY, "attempts": 2},
                {"name": "out", "input": "moody", "stream": "calm"})
    moods = ["a", "flood", "b", "nonsense", "refuse", "once", "empty", "c", b"\xff", "crash"]
    client.add("moods", ({"mood": mood} for mood in moods))
    wait_for_records(client, job, "in", 9)
    assert {entry["mood"] for entry in client.entries("calm")} == {"a", "b", "c", "once"}
    errors = {(json.loads(letter["record"]).get("mood", letter["stage"]), letter["error"])
              for letter in client.entries("moody:dead")}
    for mood, why in [("crash", "exited with status 3"), ("nonsense", "neither"), ("refuse", "no, thanks"),
                      ("flood", "wrote more than"), ("in", "UTF-8"), ("out", "at least one field")]:
        assert any(mood == seen and why in error for seen, error in errors), (mood, errors)
    assert len(errors) == 6 and "gave up a record" in client.command("logs", str(job)).stdout


def test_a_program_that_hangs_and_is_cancelled(client: Client, directory: Path) -> None:
    program = f"cd {directory}; while read -r line; do echo $$ > next; mv next pid; sleep 1000; done"
    job = start(client, "hangs", {"name": "in", "stream": "slow"},
                {"name": "hangs", "input": "in", "program": program, "attempts": 1, "timeout_ms": 1000})
    client.add("slow", [{"n": 1}])
    letters = wait_until(lambda: client.entries("hangs:dead"), "the record is given up")
    assert "did not answer within" in letters[0]["error"]
    client.add("slow", [{"n": 2}] * 1000)
    wait_until((directory / "pid").exists, "the program has started")
    assert client.command("cancel", str(job)).returncode == 0
    wait_until(lambda: not Path("/proc", (directory / "pid").read_text().strip()).exists(), "the program has ended")


def test_a_broken_program_loses_nothing(client: Client, directory: Path) -> None:
    job = start(client, "broken", {"name": "in", "stream": "kept"},
                {"name": "run", "input": "in", "program": f"sh {directory}/later"},
                {"name": "out", "input": "run", "stream": "arrived"})
    client.add("kept", [{"n": 1}])
    wait_until(lambda: "even without input" in client.job(job)["error"], "the job shows that its program can't start")
    assert "later" in client.command("logs", str(job)).stdout
    (directory / "new").write_text(TAG)
    (directory / "new").rename(directory / "later")
    assert wait_until(lambda: client.entries("arrived"), "the record has arrived")[0]["n"] == "1"


def test_a_program_that_is_mended_after_the_last_attempt_gets_the_record(client: Client, directory: Path) -> None:
    """It fails as often as a record may, and works from then on."""
    starts = directory / "starts"
    (directory / "mended").write_text(f"echo >>{starts}\n[ $(wc -l <{starts}) -gt 2 ] || exit 1\n{TAG}")
    start(client, "mended", {"name": "in", "stream": "early"},
          {"name": "run", "input": "in", "program": f"sh {directory}/mended", "attempts": 2},
          {"name": "out", "input": "run", "stream": "late"})
    client.add("early", [{"n": 1}])
    wait_until(lambda: client.entries("late"), "the record has arrived")


def test_bad_descriptions(client: Client, directory: Path) -> None:
    source = {"name": "in", "stream": "s"}
    client.redis.set("text", "no stream")
    for stage, reason in [
            ({"input": "later", "stream": "o"}, "no stage before it"),
            ({"input": "x", "stream": "o"}, "no stage before it"),
            ({"input": "in"}, "needs one of"),
            ({"input": "in", "program": "cat", "paralelism": 2}, "'paralelism'"),
            ({"input": "in", "program": "cat", "parallelism": 0}, "from 1 to 64"),
            ({"input": "in", "table": "t"}, "INSERT"),
            ({"input": "in", "program": "cat", "grouping": "fields"}, "'fields' is missing"),
            ({"stream": "o"}, "no stage reads"),
            ({"input": "in", "sql": "SELECT nothing FROM input"}, "stage 'x': column \"nothing\""),
            ({"input": "in", "sql": "DROP TABLE words"}, "give one SELECT"),
            ({"input": "in", "stream": "text"}, "WRONGTYPE"),
            ({"input": "in", "sql": "TABLE input", "columns": {"a": "number"}}, '"number"'),
            ({"name": "in"}, "this name")]:
        code, answer = submit(client, "bad", source, {"name": "x", **stage})
        assert code == 400 and reason in answer["error"], (stage, code, answer)
    _, answer = submit(client, "bad", {"name": "in", "table": "none"}, {"name": "o", "input": "in", "stream": "o"})
    assert "does not exist" in answer["error"]
    for text, reason in [("{\n[", "line 2"), ('{"files": ["none.py"]}', "none.py"), ("[]", "an object")]:
        (directory / "bad.json").write_text(text)
        result = client.command("run", str(directory / "bad.json"))
        assert result.returncode == 1 and reason in result.stderr, result


def main() -> None:
    tests = [test for name, test in globals().items() if name.startswith("test_")]
    with tempfile.TemporaryDirectory(prefix="cairn-test-") as name:
        os.chmod(name, 0o777)
        os.umask(0o022)
        os.environ["TMPDIR"] = name
        with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
            for number, test in enumerate(tests):
                test(Client(cluster.nodes[number % 3]), Path(name))
                print("ok", test.__name__, flush=True)
            for node in cluster.nodes:
                node.stop()
        assert not list(Path(name).glob("cairn-job-*")), "the programs' directories are removed"


main()

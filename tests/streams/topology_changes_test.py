#!/usr/bin/python3
"""Topologies that read and write topics, start at an offset or a time, and are paused, resumed and replaced."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import json
import os
import sys
import tempfile
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from kafka import KafkaConsumer, KafkaProducer, TopicPartition  # type: ignore[import]
from stream_client import OPTIONS, Client

Stage = dict[str, Any]


def command(client: Client, *words: object, name: str = "", stages: list[Stage] | None = None, **more: str) -> Any:
    if stages is not None:
        path = Path(client.node.directory.parent, "topology.json")
        path.write_text(json.dumps({"name": name, "stages": stages, **more}))
        words += (path,)
    return client.command(*map(str, words))


def start(client: Client, name: str, *stages: Stage) -> int:
    result = command(client, "run", "--json", name=name, stages=list(stages))
    assert (result.returncode, result.stderr) == (0, ""), result
    return int(json.loads(result.stdout)["id"])


def save(source: str, table: str, value: str = "n") -> Stage:
    return {"name": table, "input": source, "columns": {"n": "int"},
            "sql": f"INSERT INTO {table} SELECT {value} FROM input"}


def produce(client: Client, topic: str, first: int, last: int, partitions: int = 2) -> None:
    client.sql(f"""SELECT cairn.produce('{topic}', n::text, jsonb_build_object('n', n)::text, NULL, n % {partitions})
                   FROM generate_series({first}, {last}) n""")


def numbers(*ranges: range) -> list[tuple[int]]:
    return [(n,) for each in ranges for n in each]


def test_a_cancelled_topology_is_continued(client: Client) -> None:
    def feed(first: int) -> None:
        client.add("payments", [{"n": first}])
        produce(client, "payments", first + 1, first + 2)
        client.sql(f"INSERT INTO payments VALUES ({first + 3})")

    def run_again() -> Any:
        return command(client, "run", "--json", name="book", stages=stages)

    client.sql("CREATE TABLE booked (n int); CREATE TABLE payments (n int); SELECT cairn.create_topic('payments', 2)")
    kinds = ["stream", "topic", "table"]
    stages: list[Stage] = [*({"name": kind, kind: "payments"} for kind in kinds), save("", "booked") | {"input": kinds}]
    feed(0)
    job = start(client, "book", *stages)
    client.expect("TABLE booked", numbers(range(4)))
    assert f"already exists as job {job}" in run_again().stderr
    assert "must be cancelled first" in command(client, "forget", job).stderr
    for first, seconds in (4, 0), (8, 2.5):  # before and after its node has noticed the cancel
        assert command(client, "cancel", job).returncode == 0
        client.sql(f"SELECT pg_sleep({seconds})")
        feed(first)
        again = run_again()
        assert again.returncode == 0 and f"continues from the position of job {job}" in again.stderr, again
        assert "has been cancelled" in command(client, "resume", job).stderr
        job = json.loads(again.stdout)["id"]
        wait_until(lambda: client.counter(job, "booked.records") >= first + 4, "the new job has read")  # noqa: B023
        client.expect("TABLE booked", numbers(range(first + 4)))
    assert command(client, "cancel", job).returncode == command(client, "forget", job).returncode == 0
    start(client, "book", *stages)
    client.expect("TABLE booked", numbers(range(12), range(12)))


def test_salting_under_a_topology(client: Client) -> None:
    def salt(key: str) -> tuple[int, bytes]:
        return client.node.http("POST", "/api/salted", json.dumps({"name": "spicy", "key": key, "as": "stream"}))

    client.redis.execute_command("TABLE", "CREATE", "spicy")
    job = start(client, "spice", {"name": "in", "stream": "hot", "in_table": "spicy"},
                {"name": "out", "input": "in", "stream": "hotter", "in_table": "spicy"})
    assert command(client, "pause", job).returncode == 0
    for code, body in map(salt, ["hot", "hotter"]):
        assert code == 409 and f"topology of job {job} uses this stream" in body.decode(), body
    assert salt("other")[0] == 200
    assert command(client, "cancel", job).returncode == 0
    assert salt("hot")[0] == 200


def test_positions_outlast_a_pause_and_a_replacement(client: Client) -> None:
    client.sql("""CREATE TABLE seen (n int); CREATE TABLE origin (n int PRIMARY KEY); INSERT INTO origin VALUES (200);
                  SELECT cairn.create_topic('fed', 2)""")
    stream, topic = {"name": "s", "stream": "fed"}, {"name": "k", "topic": "fed"}
    table = {"name": "t", "table": "origin"}
    client.add("fed", [{"n": 100}])
    produce(client, "fed", 0, 3)
    job = start(client, "keep", stream, topic, table, save("s", "seen") | {"input": ["s", "k", "t"]})
    first = numbers(range(4), range(100, 101), range(200, 201))
    client.expect("TABLE seen", first)
    for _ in range(2):
        assert command(client, "pause", job).stdout == f"job {job} paused\n"
    client.add("fed", [{"n": 101}])
    client.add("added", [{"n": 300}])
    produce(client, "fed", 4, 5)
    client.sql("INSERT INTO origin VALUES (201)")
    later: list[Stage] = [{"name": "new", "stream": "added"}, table | {"name": "renamed"}, topic | {"offset": 1},
                          stream, save("s", "seen", "-n") | {"input": ["s", "k", "renamed", "new"]}]
    replaced = command(client, "replace", job, name="keep", stages=later)
    assert replaced.stdout == f"job {job} replaced\n" and "'k' keeps its position" in replaced.stderr, replaced
    assert client.sql(f"SELECT state FROM cairn.jobs WHERE id = {job}") == [("paused",)]
    assert sorted(client.sql("TABLE seen")) == first and "node" not in client.job(job)
    assert command(client, "resume", job).stdout == f"job {job} running\n"
    client.expect("TABLE seen", first + [(-4,), (-5,), (-101,), (-201,), (-300,)])
    wait_until(lambda: client.counter(job, "seen.records") == 11, "the stage has kept its counter")
    assert "can't leave its database" in command(client, "replace", job, name="keep", database="postgres",
                                                 stages=[stream, {"name": "o", "input": "s", "stream": "o"}]).stderr
    command(client, "pause", job)
    assert command(client, "cancel", job).stdout == f"job {job} cancelled\n"
    assert "graph" in client.job(job) and command(client, "forget", job).returncode == 0
    assert "graph" not in client.job(job)


def test_a_program_that_hangs_is_replaced(client: Client) -> None:
    client.sql("CREATE TABLE freed (n int)")
    source: Stage = {"name": "in", "stream": "stuck"}
    with tempfile.TemporaryDirectory(prefix="cairn-test-") as directory:
        os.chmod(directory, 0o777)
        job = start(client, "stuck", source, {"name": "p", "input": "in", "timeout_ms": 3600000,
                                              "program": f"touch {directory}/started; sleep 1000"})
        client.add("stuck", [{"n": 1}])
        wait_until(Path(directory, "started").exists, "the program hangs")
    assert command(client, "replace", job, name="stuck", stages=[source, save("in", "freed")]).returncode == 0
    client.expect("TABLE freed", [(1,)])


def test_records_of_topics(client: Client) -> None:
    client.sql("SELECT cairn.create_topic('raw'), cairn.create_topic('small', 3, '{\"max.message.bytes\": \"500\"}')")
    producer = KafkaProducer(bootstrap_servers=client.node.address, compression_type="gzip")
    for key, value in [(b"\xff", b'{"id": 7}'), (None, b"nonsense"), (b"k", b"[1]"), (b"gone", None),
                       (None, json.dumps({"id": "x" * 600}).encode())]:
        producer.send("raw", value, key, headers=[("trace", b"t")] if key == b"\xff" else [], timestamp_ms=5000)
    producer.close()
    job = start(client, "records", {"name": "in", "topic": "raw"},
                {"name": "out", "input": "in", "topic": "small", "key": "id"},
                {"name": "texts", "topic": "raw", "format": "text", "offset": 1},
                {"name": "copy", "input": "texts", "topic": "created"})
    wait_until(lambda: client.counter(job, "copy.records") == 4, "all records are read")
    consumer = KafkaConsumer(bootstrap_servers=client.node.address, auto_offset_reset="earliest")
    consumer.assign([TopicPartition("small", number) for number in range(3)])
    place = {"_partition": 0, "_time_ms": 5000}
    assert {record.key: json.loads(record.value) for record in (next(consumer), next(consumer))} == {
        b"7": {"id": 7, "_key": "\\xff", "_offset": 0, "_headers": {"trace": "t"}} | place,
        None: {"_value": None, "_key": "gone", "_offset": 3} | place}
    consumer.close()
    letters = client.entries("records:dead")
    assert {(letter["stage"], json.loads(letter["record"])["_offset"]) for letter in letters} == {
        ("in", 1), ("in", 2), ("out", 4)}
    assert client.sql("SELECT _value::jsonb ->> '_value' FROM read_topic('created') AS r (_value text) LIMIT 1") == [
        ("nonsense",)]


def test_starts(client: Client) -> None:
    client.sql("SELECT cairn.create_topic('past', 2)")
    producer = KafkaProducer(bootstrap_servers=client.node.address)
    for n in range(8):
        producer.send("past", json.dumps({"n": n}).encode(), partition=n % 2, timestamp_ms=1700000000000 + 1000 * n)
        client.redis.xadd("past", {"n": n}, f"{1700000000000 + 1000 * n}-0")
    producer.close()
    cases: list[tuple[Stage, list[int]]] = [
        ({"topic": "past", "offset": "latest"}, []), ({"topic": "past", "offset": 3}, [6, 7]),
        ({"topic": "past", "offset": {"0": 4}}, [1, 3, 5, 7]), ({"topic": "past", "time": 1700000007000}, [7]),
        ({"topic": "past", "time": "2023-11-14T22:13:25Z"}, [5, 6, 7]),
        ({"stream": "past", "time": "2023-11-14 23:13:26+01"}, [6, 7])]
    client.sql("CREATE TABLE starts (source int, n int)")
    start(client, "starts", *(stage for at, (source, _) in enumerate(cases) for stage in (
        source | {"name": f"s{at}"}, save(f"s{at}", "starts", f"{at}, n") | {"name": f"o{at}"})))
    produce(client, "past", 8, 8)
    client.add("past", [{"n": 8}])
    client.expect("TABLE starts", [(at, n) for at, (_, wanted) in enumerate(cases) for n in [*wanted, 8]])
    for source, reason in [({"offset": 6}, "ends at offset 5"), ({"offset": {"2": 0}}, "no partition 2"),
                           ({"offset": -1}, "'offset' must be"), ({"time": "yesterday"}, "'time' must be"),
                           ({"time": "2999-01-01"}, "not come yet"), ({"time": 1, "offset": 1}, "not both"),
                           ({"topic": "none"}, "does not exist"), ({"format": "avro"}, "json or text")]:
        result = command(client, "run", name="bad",
                         stages=[{"name": "in", "topic": "past", **source}, save("in", "starts")])
        assert result.returncode == 1 and reason in result.stderr, (source, result)


def check_exactly_once(cluster: Cluster) -> None:
    """From a topic to a table and a topic, while the topology is replaced and its node is killed."""
    client = Client(cluster.nodes[0])
    client.sql("SELECT cairn.create_topic('many', 2), cairn.create_topic('copies', 2); CREATE TABLE once (n int)")
    stages: list[Stage] = [{"name": "in", "topic": "many"}, save("in", "once"),
                           {"name": "out", "input": "in", "topic": "copies", "key": "n"}]
    job = start(client, "once", *stages)
    for step in range(6):
        produce(client, "many", 1500 * step, 1500 * step + 1499)
        if step % 3 == 0:
            assert command(client, "replace", job, name="once", stages=stages).returncode == 0
    holder = wait_until(lambda: client.job(job).get("node"), "a node has the job")
    address = client.sql(f"SELECT address FROM cairn.nodes WHERE id = {holder}")[0][0]
    client = Client(next(node for node in cluster.nodes if node.address != address))
    produce(client, "many", 9000, 14999)
    next(node for node in cluster.nodes if node.address == address).kill()
    produce(client, "many", 15000, 15009)
    for rows in ("once", "read_topic('copies') AS r (n int)"):
        client.expect(f"SELECT count(*), count(DISTINCT n) FROM {rows}", [(15010, 15010)])


def main() -> None:
    tests = [test for name, test in globals().items() if name.startswith("test_")]
    with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
        for number, test in enumerate(tests):
            test(Client(cluster.nodes[number % 3]))
            print("ok", test.__name__, flush=True)
        check_exactly_once(cluster)


main()

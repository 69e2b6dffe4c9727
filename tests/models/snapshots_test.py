#!/usr/bin/python3
"""SQL reads topics, offsets, keys, documents and files at the moment at which it reads its rows."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import psycopg2
import redis
from cluster import PATIENT, Cluster, by_tier, wait_until
from kafka.protocol.admin import DeleteTopicsRequest
from statements import connect, fails, run

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "kafka"))
from kafka_client import Connection  # noqa: E402

RC, RR, SERIALIZABLE = LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]
COMPACT = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1"}


def records(topic):
    return f"read_topic('{topic}') AS r (_offset bigint, _value text)"


def value(sql, expression):
    return run(sql, f"SELECT {expression}")[0][0]


def begin(sql, level):
    run(sql, f"BEGIN ISOLATION LEVEL {level}; SELECT 1")


def error_of(sql, statement):
    try:
        run(sql, statement)
    except psycopg2.Error as error:
        return error.pgcode, error.diag.message_primary
    raise AssertionError(f"{statement} has succeeded")


def commits(sql, statement):
    """Ends the open transaction with the statement. False after a conflict."""
    outcome = fails(sql, f"{statement}; COMMIT")
    # Expected error: the callers stage conflicts, and check the result.
    assert outcome in (None, "40001"), (statement, outcome)
    if outcome is not None:
        run(sql, "ROLLBACK")
    return outcome is None


class Clients:
    """`a` and `b` use different nodes. The key-value table `kept` has a past, and the others have none."""

    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster.nodes[1]
        self.a, self.b = connect(cluster.port), connect(self.node.port)
        self.kafka = Connection(self.node.port)
        self.redis, self.kept, self.bare = (redis.Redis(self.node.host, self.node.port, db, decode_responses=True)
                                            for db in range(3))

    def moment(self):
        """A time after all earlier writes, and before all later ones. cairn.as_of counts milliseconds."""
        time = value(self.b, "(clock_timestamp() + '10 ms')::text")
        wait_until(lambda: value(self.b, f"clock_timestamp() > timestamptz '{time}' + '10 ms'"), "it has passed")
        return time

    def delete_records(self, topic, before):
        name = struct.pack(">h", len(topic)) + topic.encode()
        self.kafka.send_body(21, 0, struct.pack(">i", 1) + name + struct.pack(">iiqi", 1, 0, before, 60000))
        assert self.kafka.receive_body()[-2:] == b"\0\0"


def test_a_consumer_loses_no_order(c):
    for number, level in enumerate(LEVELS):
        topic, count = f"orders{number}", by_tier(100, 1000)
        c.kafka.create(topic)
        run(c.a, f"CREATE TABLE {topic} (id int PRIMARY KEY); CREATE TABLE shipped_{topic} (id int)")
        consume = f"""WITH new AS (SELECT * FROM {records(topic)}
                                   WHERE _offset >= (SELECT cairn.committed_offset('shipping', '{topic}', 0))),
                           done AS (INSERT INTO shipped_{topic} SELECT id FROM new JOIN {topic} ON id = _value::int)
                      SELECT cairn.commit_offset('shipping', '{topic}', 0, min(_offset), max(_offset) + 1)
                      FROM new HAVING count(*) > 0"""

        def place_orders():
            for order in range(count):
                run(c.b, f"INSERT INTO {topic} VALUES ({order}) RETURNING cairn.produce('{topic}', id, id)")
        with ThreadPoolExecutor(1) as pool:
            placing = pool.submit(place_orders)
            while value(c.a, f"cairn.committed_offset('shipping', '{topic}', 0)") < count:
                assert not placing.done() or placing.result() is None
                begin(c.a, level)
                commits(c.a, consume)
        assert value(c.a, f"array_agg(id ORDER BY id) FROM shipped_{topic}") == list(range(count)), level


COUNTS = {
    "rows": "SELECT count(*) FROM steps",
    "records": f"SELECT count(*) FROM {records('steps')}",
    "topics": "SELECT offsets FROM cairn.topics() WHERE name = 'steps'",
    "offset": "SELECT cairn.committed_offset('walkers', 'steps', 0)",
    "documents": "SELECT count(*) FROM cairn.documents('walk', 'steps')",
    "collections": "SELECT count(*) FROM cairn.collections() WHERE database = 'stairs'",
    "files": "SELECT count(*) FROM read_text('/steps/all')",
    "file": "SELECT line::int FROM read_text('/steps/last')",
    "key": "SELECT cairn.get_key('kept', 'step')::int",
}
LISTINGS = {  # for either table
    "cairn.entries": ["SELECT value::int FROM cairn.entries('{}', 'step')",
                      "SELECT count(*) FROM cairn.entries('{}', 'step:*')",
                      "SELECT 1000 - count(*) FROM cairn.entries('{}', 'left:*')"],
    "read_stream": ["SELECT count(*) FROM read_stream('log', in_table => '{}') AS s (n int)"],
}
KEYS = LISTINGS | {"cairn.get_key": ["SELECT cairn.get_key('{}', 'step')::int"]}
WITH_A_PAST = [*COUNTS.values(), *(query.format("kept") for query in sum(LISTINGS.values(), []))]
STEP = """CREATE FUNCTION step() RETURNS int LANGUAGE plpgsql AS $$
          DECLARE n int := (SELECT count(*) + 1 FROM steps); BEGIN
              INSERT INTO steps VALUES (n);
              PERFORM cairn.produce('steps', n, n), cairn.commit_offset('walkers', 'steps', 0, n - 1, n),
                  cairn.insert_document('walk', 'steps', '{}'), cairn.insert_document('stairs', 's' || n, '{}'),
                  cairn.put_file('/steps/all/' || n, n), cairn.put_file('/steps/last', n);
              PERFORM cairn.set_key(t, 'step', n), cairn.set_key(t, 'step:' || n, n), cairn.delete_key(t, 'left:' || n),
                  cairn.add_to_stream(t, 'log', jsonb_build_object('n', n)) FROM unnest('{default, kept}'::text[]) t;
              RETURN n;
          END $$"""


def check_all_show(sql, step):
    for distribute in "never", "always":
        run(sql, f"SET cairn.distribute = {distribute}")
        for query in WITH_A_PAST:
            assert run(sql, query) == [(step,)], (query, run(sql, query), step)
    run(sql, "RESET cairn.distribute")


def test_every_reader_keeps_the_snapshot(c):
    for level in RR, SERIALIZABLE:
        step = value(c.b, "step()")
        begin(c.a, level)
        run(c.b, "SELECT step()")
        check_all_show(c.a, step)
        run(c.a, "SAVEPOINT s")
        for query in sum(KEYS.values(), []):
            assert fails(c.a, query.format("default")) == "40001", query
            run(c.a, "ROLLBACK TO s")
        run(c.a, "COMMIT")
    begin(c.b, RR)
    exported = value(c.b, "pg_export_snapshot()")
    run(c.a, "SELECT step()")
    run(c.a, f"BEGIN ISOLATION LEVEL {RR}; SET TRANSACTION SNAPSHOT '{exported}'")
    check_all_show(c.a, step + 1)
    for sql in c.a, c.b:
        run(sql, "COMMIT")


def test_a_statement_has_one_snapshot_and_the_next_a_new_one(c):
    run(c.a, """CREATE FUNCTION pause() RETURNS int LANGUAGE plpgsql AS
                $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN 0; END $$""")
    step = value(c.b, "step()")
    run(c.b, "SELECT pg_advisory_lock(1)")
    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(run, c.a, "SELECT pause() UNION ALL " + " UNION ALL ".join(COUNTS.values()))
        wait_until(lambda: value(c.b, "count(*) FROM pg_locks WHERE NOT granted"), "the statement waits")
        run(c.b, "SELECT step()")
        run(c.b, "SELECT pg_advisory_unlock(1)")
        assert reading.result() == [(0,)] + [(step,)] * len(COUNTS)
    run(c.a, f"BEGIN; DECLARE early CURSOR FOR {' UNION ALL '.join(COUNTS.values())}")
    run(c.b, "SELECT step()")
    check_all_show(c.a, step + 2)
    assert run(c.a, "FETCH ALL early") == [(step + 1,)] * len(COUNTS)
    run(c.a, "COMMIT")
    with ThreadPoolExecutor(1) as pool:  # each expression of a routine has a new snapshot too
        polling = pool.submit(run, c.a, f"""DO $$ BEGIN PERFORM pg_advisory_xact_lock(2), count(*) FROM steps;
            WHILE cairn.committed_offset('walkers', 'steps', 0) = {step + 2} LOOP END LOOP; END $$""")
        wait_until(lambda: value(c.b, "count(*) FROM pg_locks WHERE locktype = 'advisory'"), "the loop runs")
        run(c.b, "SELECT step()")
        polling.result()


def test_as_of_is_obeyed_or_refused_by_name(c):
    step, moment = value(c.b, "step()"), c.moment()
    run(c.b, "SELECT step()")
    c.kafka.create("later")
    run(c.a, f"SET cairn.as_of = '{moment}'")
    check_all_show(c.a, step)
    assert fails(c.a, f"SELECT * FROM {records('later')}") == "42P01"
    refused = KEYS | {f"cairn.{name}": [f"SELECT * FROM cairn.{name}({arguments})"] for name, arguments in (
        ("check_collection", "'walk', 'steps'"), ("collection_size", "'walk', 'steps'"), ("branch_changes", "'b'"))}
    for reader, queries in refused.items():
        for query in queries:
            sqlstate, message = error_of(c.a, query.format("default"))
            assert sqlstate == "0A000" and message.startswith(f"{reader} can't obey cairn.as_of"), (query, message)
    run(c.a, "RESET cairn.as_of")


def test_every_function_has_said_which_moment_it_reads(c):
    calls = run(c.a, """SET LOCAL cairn.show_own_schema = on;
                        SELECT format('cairn.%s(%s)', proname, (SELECT string_agg('NULL::' || CASE
                            WHEN t::regtype::text ~ 'any' THEN 'text' ELSE t::regtype::text END, ', ')
                            FROM unnest(proargtypes::oid[]) t))
                        FROM pg_proc WHERE pronamespace = 'cairn'::regnamespace AND prorettype <> 'void'::regtype""")
    assert len(calls) > 20, calls
    for call, in calls:
        begin(c.a, RR)
        assert fails(c.a, f"SELECT {call} WHERE false") is None, f"{call} needs a rule in model_readers.c"
        run(c.a, "ROLLBACK")


def test_a_snapshot_keeps_deleted_records_and_files(c):
    c.kafka.create("trimmed")
    c.kafka.create("compacted", settings=COMPACT)
    run(c.b, "SELECT cairn.produce('trimmed', 1, 1), cairn.produce('compacted', 'k', 1)")
    run(c.b, "SELECT cairn.put_file('/steps/big', repeat(E'123456789\\n', 100000))")
    begin(c.a, RR)
    assert value(c.a, f"count(*) FROM {records('trimmed')}") == 1
    c.delete_records("trimmed", 1)
    c.kafka.create("newer")
    run(c.b, "SELECT cairn.delete_file('/steps/big'), cairn.produce('newer', 1, 1)")

    def is_compacted():
        run(c.b, "SELECT cairn.produce('compacted', 'k', 2)")
        return value(c.b, f"min(_offset) FROM {records('compacted')}") > 0
    wait_until(is_compacted, "the first record is compacted away")
    for topic, expected in ("trimmed", [(0, "1")]), ("compacted", [(0, "1")]), ("newer", []):
        assert run(c.a, f"SELECT * FROM {records(topic)}") == expected, topic
    assert value(c.a, "count(*) FROM read_text('/steps/big')") == 100000
    run(c.a, "COMMIT")


def test_get_key(c):
    c.redis.mset({"stored": "old", "empty": "", "bytes": b"\xff", "long": "x" * 200000})
    c.redis.rpush("list", 1)
    assert run(c.a, """SELECT cairn.get_key('default', 'stored'), cairn.get_key('default', 'empty'),
                       cairn.get_key(key => 7, table_name => 'default'), length(cairn.get_key('default', 'long')),
                       cairn.get_key_bytes('default', 'bytes')::text""") == [("old", "", None, 200000, "\\xff")]
    for arguments, sqlstate in (("'default', 'bytes'", "22021"), ("'default', 'list'", "42809"), ("'no', 1", "42P01"),
                                ("'default', NULL", "22004"), ("'default', repeat('k', 70000)", "54000")):
        assert fails(c.a, f"SELECT cairn.get_key({arguments})") == sqlstate, arguments
    for level in LEVELS:
        begin(c.a, level)
        for statement, expected in (("SELECT cairn.set_key('default', 'stored', 'new', '1 hour')", "new"),
                                    ("SAVEPOINT s; SELECT cairn.delete_key('default', 'stored')", None),
                                    ("SELECT cairn.set_key('default', 'stored', '')", ""), ("ROLLBACK TO s", "new")):
            run(c.a, statement)
            assert value(c.a, "cairn.get_key('default', 'stored')") == expected, statement
        assert fails(c.a, "SELECT cairn.add_to_list('default', 'own', 1), cairn.get_key('default', 'own')") == "42809"
        run(c.a, "ROLLBACK")
    begin(c.a, RR)
    c.redis.mset({f"{{absent}}{n}": 1 for n in range(2)})
    c.redis.delete("{absent}0", "empty")  # the deletion of a neighbour is no conflict
    assert value(c.a, "cairn.get_key('default', '{absent}')") is None
    assert fails(c.a, "SELECT cairn.get_key('default', 'empty')") == "40001"
    run(c.a, "ROLLBACK")
    for level, outcome in (RC, True), (RR, True), (SERIALIZABLE, False):  # it reads a key, and writes something else
        begin(c.a, level)
        run(c.a, "SELECT cairn.get_key('default', 'stored')")
        c.redis.append("stored", "!")
        assert commits(c.a, "SELECT cairn.set_key('default', 'other', 1)") == outcome, level


def test_no_change_of_a_key_goes_unnoticed(c):
    for change in (["DEL", "s", "h"], ["RENAME", "s", "t"], ["PEXPIRE", "s", "-1"], ["SETRANGE", "s", "100000", "x"],
                   ["HSET", "h", "f", "new"], ["FLUSHDB"]):
        for table, client in ("bare", c.bare), ("kept", c.kept):
            client.delete("t")
            client.set("s", "old")
            client.hset("h", "f", "old")
            begin(c.a, RR)
            client.execute_command(*change)
            query = f"SELECT key, value, members FROM cairn.entries('{table}', '[sht]') ORDER BY 1"
            if table == "kept":
                assert run(c.a, query) == [("h", None, {"f": "old"}), ("s", "old", None)], change
                assert value(c.a, "cairn.get_key('kept', 's')") == "old"
            else:
                run(c.a, "SAVEPOINT s")
                assert fails(c.a, query) == "40001", change
                run(c.a, "ROLLBACK TO s")
                assert fails(c.a, "SELECT cairn.get_key('bare', 's')") == (None if "HSET" in change else "40001")
            run(c.a, "ROLLBACK")


def test_a_deleted_topic_is_read_as_it_was(c):
    c.kafka.create("deleted")
    run(c.b, "SELECT cairn.produce('deleted', 1, 1), cairn.commit_offset('g', 'deleted', 0, 0, 1)")
    moment = c.moment()
    run(c.a, f"SET cairn.as_of = '{moment}'; BEGIN")
    query = f"SELECT *, cairn.committed_offset('g', 'deleted', 0) FROM {records('deleted')}"
    assert run(c.a, query) == [(0, "1", 1)]
    c.kafka.call(DeleteTopicsRequest[0](["deleted"], 0))
    c.kafka.create("deleted")
    assert run(c.a, query) == [(0, "1", 1)]
    run(c.a, "COMMIT; RESET cairn.as_of")


def test_two_increments_do_not_both_commit(c):
    readers = ["cairn.get_key('default', '{}')", "(SELECT value FROM cairn.entries('default', '{}'))",
               "(SELECT value FROM cairn.entries('default', '{}*'))",
               "(SELECT value FROM cairn.entries('default') WHERE key = '{}')"]
    cases = [(level, reader) for level in (RR, SERIALIZABLE) for reader in readers] + [(RC, readers[0])]
    for number, (level, reader) in enumerate(cases):
        key = f"counter{number}."
        for expected in 1, 2:  # at first it is absent
            for sql in c.a, c.b:
                begin(sql, level)
                assert value(sql, f"coalesce({reader.format(key)}::int, 0) + 1") == expected
            write = f"SELECT cairn.set_key('default', '{key}', {expected})"
            assert [commits(sql, write) for sql in (c.a, c.b)] == [True, False], (level, reader, expected)


def test_racing_increments_all_count(c):
    def count(number):
        level, done = LEVELS[number % 3], 0
        with closing(connect(c.cluster.nodes[number // 3].port)) as sql:
            while done < 10:
                begin(sql, level)
                done += commits(sql, increment)
                run(sql, "SELECT cairn.get_key('default', 'raced')")  # alone, it never conflicts
    increment = "SELECT cairn.set_key('default', 'raced', cairn.get_key('default', 'raced')::int + 1)"
    c.redis.set("raced", 0)
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(count, range(6)))
    assert c.redis.get("raced") == "60"


def test_a_file_loses_no_update(c):
    for change in "put_file('/steps/counted', 5)", "delete_file('/steps/counted')":
        run(c.b, "SELECT cairn.put_file('/steps/counted', 1)")
        begin(c.a, RR)
        assert value(c.a, "line FROM read_text('/steps/counted')") == "1"
        run(c.b, f"SELECT cairn.{change}")
        assert not commits(c.a, "SELECT cairn.put_file('/steps/counted', 2)"), change


def test_serializable_has_no_write_skew(c):
    c.kafka.create("claims")
    run(c.a, "SELECT cairn.put_file('/steps/claims/0', 0), cairn.insert_document('walk', 'claims', '{}')")
    for distribute in "never", "always":
        for source, write in ((records("claims"), "produce('claims', 1, '{}')"),
                              ("cairn.entries('default', 'claim:*')", "set_key('default', 'claim:{}', 1)"),
                              ("read_stream('claims') AS s (n int)",
                               "add_to_stream('default', 'claims', '{{\"n\": 1}}')"),
                              ("cairn.documents('walk', 'claims')", "insert_document('walk', 'claims', '{{}}')"),
                              ("read_text('/steps/claims')", "put_file('/steps/claims/{}', 1)")):
            for sql in c.a, c.b:
                begin(sql, SERIALIZABLE)
                run(sql, f"SET LOCAL cairn.distribute = {distribute}; SELECT count(*) FROM {source}")
            assert [commits(sql, f"SELECT cairn.{write.format(distribute + name)}")
                    for sql, name in ((c.a, "a"), (c.b, "b"))] == [True, False], source
    begin(c.a, SERIALIZABLE)  # but a consumer relies only on the records before its offset
    count = value(c.a, f"count(*) FROM {records('claims')}")
    run(c.b, "SELECT cairn.produce('claims', 1, 1)")
    assert commits(c.a, f"SELECT cairn.commit_offset('judges', 'claims', 0, 0, {count})")


def test_retention_fails_no_reader_of_a_new_topic(c):
    def await_retention():
        run(c.b, "SELECT cairn.produce('fleeting', 1, 1)")
        wait_until(lambda: value(c.b, f"count(*) FROM {records('fleeting')}") == 0, "retention has made a pass")

    topics = {"fresh": {}, "bounded": {"retention.bytes": "1"}}
    for topic, settings in (topics | {"fleeting": {"retention.ms": "1"}}).items():
        c.kafka.create(topic, 1, settings)
    for topic in topics:
        run(c.b, f"SELECT cairn.produce('{topic}', 1, 1)")
    begin(c.a, SERIALIZABLE)
    assert [value(c.a, f"count(*) FROM {records(topic)}") for topic in topics] == [1, 1]
    for _ in range(2):  # the first may have passed the other topics before
        await_retention()
    assert commits(c.a, "SELECT cairn.set_key('default', 'counted', 3)")


def test_a_first_read_after_the_history_is_gone(c):
    c.kafka.create("slow")
    c.kafka.create("slow_compacted", settings=COMPACT)
    produce = """SELECT cairn.produce('slow', 1, 1), cairn.produce('slow_compacted', 1, 1),
                        cairn.put_file('/steps/slow', {})"""
    for _ in range(3):
        run(c.b, produce.format(1))
    begin(c.a, RR)
    moment = c.moment()
    for _ in range(4):
        run(c.b, produce.format(2))
    with closing(connect(c.node.port)) as past:
        run(past, f"SET cairn.as_of = '{moment}'")
        for topic in "slow", "slow_compacted":  # which may lie in different partitions
            wait_until(lambda: fails(past, f"SELECT * FROM {records(topic)}") == "72000", "the history is gone")
    assert value(c.a, f"array_agg(_offset) FROM {records('slow')}") == [0, 1, 2]
    assert value(c.a, "line FROM read_text('/steps/slow')") == "1"
    assert value(c.a, "cairn.committed_offset('nobody', 'slow', 0)") == 0
    assert fails(c.a, f"SELECT * FROM {records('slow_compacted')}") == "72000"
    run(c.a, "ROLLBACK")


def main():
    with Cluster(sys.argv[1], 3, PATIENT) as cluster:  # a failover could fail a transaction
        c = Clients(cluster)
        for table in "kept --db 1 --retention 1h", "bare --db 2":
            subprocess.run([cluster.binary, "table", "create", *table.split(), "--address", c.node.address],
                           check=True, capture_output=True)
        c.kafka.create("steps")
        assert c.node.http("PUT", "/steps")[0] == 200
        run(c.b, f"""CREATE TABLE steps (n int PRIMARY KEY); {STEP}; SELECT count(cairn.set_key(t, 'left:' || n, 1))
                     FROM generate_series(1, 1000) n, unnest('{{default, kept}}'::text[]) t""")
        for name, test in list(globals().items()):
            if name.startswith("test_") and (len(sys.argv) < 3 or name in sys.argv[2:]):
                print(name, flush=True)
                test(c)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""Clients keep all the state that they can. They alone are refused, the node stays small, and freeing helps.

Each row of KINDS is one kind of a SQL session's state. The other protocols follow."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as it measures resident memory
import contextlib
import itertools
import re
import socket
import struct
import sys
from pathlib import Path

import cassandra.auth
import cassandra.cluster
import pymongo
import redis
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, by_tier, wait_until
from projects import create_project
from statements import connect, fails, run

MIB = 1 << 20
LIMIT_MIB = 512
SESSIONS_MIB, PLANS_MIB = LIMIT_MIB / 3, LIMIT_MIB / 8
QUERY = "SELECT id, note FROM notes WHERE id = $1 AND id <> {}"
numbers = itertools.count()


def login(project):
    return connect(node.port, user=project.user, password=project.password)


def used_mib(use):
    metrics = node.http("GET", "/metrics")[1].decode()
    return float(re.search(rf'cairn_memory_used_bytes{{[^}}]*"{use}"[^}}]*}} (\S+)', metrics)[1]) / MIB


def peak_mib():
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) / 1024


def message(kind, body=b""):
    return kind + struct.pack(">i", len(body) + 4) + body


def parse(name, text):
    return message(b"P", f"{name}\0{text}\0\0\0".encode())


def bind(portal, statement, *values):
    body = b"".join(struct.pack(">i", len(value)) + value for value in values)
    return message(b"B", f"{portal}\0{statement}\0\0\0".encode() + struct.pack(">h", len(values)) + body + b"\0\0")


def execute(portal, rows=0):
    return message(b"E", portal.encode() + b"\0" + struct.pack(">i", rows))


def exchange(session, *messages):
    """Sends them and Sync past the driver. Returns the SQLSTATE of the error, or None."""
    with socket.fromfd(session.fileno(), socket.AF_INET, socket.SOCK_STREAM) as wire, wire.makefile("rb") as answers:
        wire.settimeout(PATIENCE_SECONDS)
        wire.sendall(b"".join(messages) + message(b"S"))
        state, kind = None, None
        while kind != b"Z":
            kind, size = struct.unpack(">ci", answers.read(5))
            body = answers.read(size - 4)
            state = re.search(rb"\0C(.{5})", body)[1].decode() if kind == b"E" else state
        return state


def each(text, count):
    return lambda session: fails(session, ";".join(text.format(next(numbers)) for _ in range(count)))


def each_message(make, count):
    return lambda session: exchange(session, *(make(next(numbers)) for _ in range(count)))


def looped(statement, count):
    return lambda session: fails(
        session, f"DO $$ BEGIN FOR i IN 1..{count} LOOP {statement.format(next(numbers))}; END LOOP; END $$")


COLUMNS = ", ".join(f"column_{i} int" for i in range(1000))
HELD = "DECLARE c{} CURSOR WITH HOLD FOR SELECT repeat('x', 1000) || g FROM generate_series(1, 400) g"
# The name; what begins it; one step, which returns its error; what frees it all.
KINDS = [
    ("PREPARE", None, each("PREPARE p{0} AS " + QUERY.replace("{}", "{0}"), 1), "DEALLOCATE ALL"),
    ("PREPARE in long texts", None, each("PREPARE p{0} AS " + QUERY.replace("{}", "{0}"), 500), "DISCARD ALL"),
    ("PREPARE in a routine", None, looped("EXECUTE format('PREPARE p{}_%s AS SELECT 1', i)", 10**6), "DEALLOCATE ALL"),
    ("Parse", None, each_message(lambda i: parse(f"p{i}", QUERY.format(i)), 500), "DEALLOCATE ALL"),
    ("Parse of what frees", None, each_message(lambda i: parse(f"p{i}", f"CLOSE c{i}"), 500), "DEALLOCATE ALL"),
    ("parameters", "BEGIN",
     each_message(lambda i: parse("", "SELECT $1::text") + bind(f"c{i}", "", b"x" * MIB), 5), "ROLLBACK"),
    ("plans of portals", "BEGIN", each_message(
        lambda i: parse("", f"SELECT repeat('x', 300000) || {i}") + bind(f"c{i}", "") + execute(f"c{i}", 1), 5),
     "ROLLBACK"),
    ("held cursors", None, each(HELD, 1), "CLOSE ALL"),
    ("open cursors", "BEGIN",
     each("DECLARE c{0} CURSOR FOR SELECT * FROM notes FOR UPDATE; FETCH c{0}", 20), "ROLLBACK"),
    ("settings", None, lambda session: fails(
        session, "SELECT count(set_config('a.b' || g, repeat('x', 65000), false)) FROM generate_series(1, 990) g"),
     "RESET ALL"),
    ("earlier settings", "BEGIN", looped("SET a.b = '" + "x" * 60000 + "'", 10**6), "ROLLBACK"),
    ("uncommitted tables", "BEGIN", each(f"CREATE TABLE t{{}} ({COLUMNS})", 1), "ROLLBACK"),
    ("temporary tables", None, each(f"CREATE TEMPORARY TABLE t{{}} ({COLUMNS})", 1), "DISCARD TEMP"),
]
# One session can't fill a project with these, as their numbers have limits too.
SMALL_KINDS = [
    ("savepoints", "BEGIN", each("SAVEPOINT s{}", 2000), "ROLLBACK"),
    ("channels", None, each("LISTEN c{}", 500), "UNLISTEN *"),
    ("notifications", "BEGIN", looped("PERFORM pg_notify('c', repeat('x', 7000))", 100), "ROLLBACK"),
    ("advisory locks", None, looped("PERFORM pg_advisory_lock({}, i)", 500), "SELECT pg_advisory_unlock_all()"),
    ("large objects", "BEGIN", looped("PERFORM lo_open(4711, 262144)", 2000), "ROLLBACK"),
]


def fill(session, begin, step):
    """Returns the number of steps that succeeded."""
    if begin is not None:
        run(session, begin)
    for steps in itertools.count():
        if (state := step(session)) is not None:
            assert state == "53200", state
            return steps
        assert node.resident_mib() < LIMIT_MIB, "it is never refused"


def works(project):
    """A new session does what an application does."""
    with contextlib.closing(login(project)) as session:
        for i in range(300):
            assert exchange(session, parse(f"q{i}", QUERY.format(i)), bind("", f"q{i}", b"1"), execute("")) is None
        run(session, "BEGIN; SAVEPOINT s; SET a.b = 'c'; DECLARE c CURSOR WITH HOLD FOR TABLE notes; COMMIT")
        assert len(run(session, "FETCH ALL c")) == 10


def others_go_on(what):
    works(neighbour)
    assert node.http("GET", "/health")[0] == 200
    print(f"{what}: {node.resident_mib():.0f} MiB resident, {used_mib('sessions'):.0f} counted for sessions, "
          f"{used_mib('plans'):.0f} for plans", flush=True)
    assert peak_mib() < LIMIT_MIB * 7 / 8 and node.metric("cairn_memory_refusals_total") == 0


def await_given_back(mib=1):
    wait_until(lambda: used_mib("sessions") < mib, "what was freed is given back")


def one_greedy_session(name, begin, step, free):
    with contextlib.closing(login(hog)) as session:
        steps = fill(session, begin, step)
        if name == "settings":  # the statement is undone
            assert run(session, "SELECT current_setting('a.b1')") == [("",)]
        works(hog)
        others_go_on(f"{name}, {steps} steps")
        run(session, free)
        await_given_back()
        assert exchange(session, parse("again", "SELECT 1")) is None


def many_greedy_sessions():
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(contextlib.closing(login(hog))) for _ in range(30)]
        for session in sessions:
            fill(session, None, each_message(lambda i: parse(f"p{i}", QUERY.format(i)), 100))
        others_go_on("30 sessions")
        assert used_mib("sessions") < SESSIONS_MIB * 0.85
        for name, begin, step, free in SMALL_KINDS:
            with contextlib.closing(login(hog)) as session:
                assert fill(session, begin, step) < 5, name
                run(session, free)
        # A session that is over its limit still does small things, and frees memory with a named statement too.
        first = sessions[0]
        run(first, "BEGIN; SAVEPOINT s; SET a.b = 'c'; SELECT pg_advisory_xact_lock(1); LISTEN c; COMMIT")
        assert exchange(first, parse("", QUERY.format(0))) is None
        assert exchange(first, bind("", "", b"1"), execute("")) is None
        long_list = f"SELECT 1 IN ({'2, ' * 10000} 3)"
        assert exchange(first, parse("", long_list), bind("", ""), execute("")) is None
        assert exchange(first, bind("", ""), execute("")) == "53200", "a large unnamed statement has stayed"
        assert exchange(first, parse("one more", "SELECT 1")) == "53200"
        assert exchange(first, parse("free", "DEALLOCATE ALL"), bind("", "free"), execute("")) is None
        assert exchange(first, parse("one more", "SELECT 1")) is None
    await_given_back()


def listeners_that_do_not_read():
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(contextlib.closing(login(hog))) for _ in range(31)]
        for session in sessions[1:]:
            run(session, "LISTEN c")
            run(session, "BEGIN")
        for _ in range(250):
            run(sessions[0], "SELECT count(pg_notify('c', repeat('x', 7000) || g)) FROM generate_series(1, 15) g")
        waiting = "SELECT pid FROM pg_stat_activity WHERE state ~ 'in transaction'"
        wait_until(lambda: len(run(sessions[0], waiting)) < 8, "most listeners are ended")
        others_go_on("listeners")
    await_given_back()


def pools_have_room():
    """Equal statements are kept once. And there is room even if no two are equal."""
    for are_equal in by_tier([True], [True, False]):
        with contextlib.ExitStack() as stack:
            for _ in range(100):
                session = stack.enter_context(contextlib.closing(login(hog)))
                queries = [QUERY.format(i if are_equal else next(numbers)) for i in range(200)]
                assert exchange(session, *(parse(f"p{i}", query) for i, query in enumerate(queries))) is None
                for i, query in enumerate(queries[:100] if are_equal else []):
                    run(session, f"PREPARE q{i} AS {query}")
                assert run(session, "EXECUTE p7 (3)") == [(3, "note")]
            others_go_on("a pool")
            assert not are_equal or used_mib("sessions") < SESSIONS_MIB / 8
        await_given_back()


def plans_and_routines_are_evicted():
    body = "".join(f"IF n = {i} THEN PERFORM FROM notes WHERE id = {i}; END IF; " for i in range(50))
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(contextlib.closing(login(hog))) for _ in range(10)]
        for i in range(100):
            run(sessions[0], f"CREATE FUNCTION f{i}(n int) RETURNS int LANGUAGE plpgsql AS "
                             f"$$ BEGIN {body} RETURN n + {i}; END $$")
        for session, i in itertools.product(sessions, range(100)):
            assert run(session, f"SELECT f{i}(1)") == [(1 + i,)]
        for i in range(1000):
            run(sessions[0], f"PREPARE p{i} AS SELECT length(repeat('x', 400000) || $1) + {i}")
        for i in range(1000):
            assert run(sessions[0], f"EXECUTE p{i} ('y')") == [(400001 + i,)]
        others_go_on("plans and routines")
        assert used_mib("plans") <= PLANS_MIB


def mongo(project):
    return pymongo.MongoClient(node.host, node.port, username=project.user, password=project.password,
                               authMechanism="SCRAM-SHA-256", directConnection=True, maxPoolSize=1)


def until_refused(step):
    try:
        while node.resident_mib() < LIMIT_MIB:
            step()
    except pymongo.errors.OperationFailure as error:
        assert error.code == 146, error
        return
    raise AssertionError("it is never refused")


def mongo_cursors_and_transactions():
    with mongo(hog) as greedy, mongo(neighbour) as other:
        for client in greedy, other:
            client.db.small.insert_many({"n": i, "pad": "x" * 10000} for i in range(50))
        greedy.db.large.insert_many({"n": i, "pad": "x" * 10000} for i in range(2000))
        ids = []

        def open_cursor(client, collection):
            return client.db.command("find", collection, sort={"n": 1}, batchSize=1, session=held)["cursor"]["id"]

        def other_goes_on(what):
            assert len(list(other.db.small.find(sort=[("n", 1)], batch_size=1))) == 50
            others_go_on(what)

        with greedy.start_session() as held:
            large = [open_cursor(greedy, "large") for _ in range(10)]  # these go to files
            until_refused(lambda: ids.append(open_cursor(greedy, "small")))
            other_goes_on(f"MongoDB, {len(ids)} cursors")
            batch = greedy.db.command("getMore", large[-1], collection="large", batchSize=5, session=held)
            assert [document["n"] for document in batch["cursor"]["nextBatch"]] == [1, 2, 3, 4, 5]
            greedy.db.command("killCursors", "small", cursors=ids, session=held)
            greedy.db.command("killCursors", "large", cursors=large, session=held)
        await_given_back()
        sessions = []

        def open_transaction():
            sessions.append(greedy.start_session())
            sessions[-1].start_transaction()
            greedy.db.small.find_one({"_id": 0}, session=sessions[-1])

        until_refused(open_transaction)
        other_goes_on(f"MongoDB, {len(sessions)} transactions")
        for session in sessions:
            session.end_session()
    await_given_back(8)  # the outcomes stay for a minute


def cql_statements():
    provider = cassandra.auth.PlainTextAuthProvider(hog.user, hog.password)
    with cassandra.cluster.Cluster([node.host], node.port, auth_provider=provider, protocol_version=4) as driver:
        session = driver.connect()
        first = session.prepare("SELECT key FROM system.local")
        for i in range(200):
            session.prepare(f"SELECT key FROM system.local WHERE key = '{i}{'x' * 500000}'")
        others_go_on("CQL")
        assert used_mib("plans") <= PLANS_MIB
        assert session.execute(first).one().key == "local"


def redis_state():
    for begin, command in (("MULTI",), "GET"), (("PING",), "WATCH"), (("PING",), "SUBSCRIBE"):
        client = redis.Connection(node.host, node.port, username=hog.user, password=hog.password)
        client.send_command(*begin)
        client.read_response()
        with contextlib.suppress(redis.RedisError):
            for i in itertools.count():
                client.send_command(command, b"%60000d" % i)
                client.read_response()
        assert SESSIONS_MIB / 8 < i * 60000 / MIB < SESSIONS_MIB / 2, (command, i)
        client.disconnect()
        others_go_on(f"Redis, {command} {i} times")
        await_given_back(8)


with Cluster(sys.argv[1], options=["--memory-limit", f"{LIMIT_MIB}MiB", "--shards", "2", *PATIENT]) as cluster:
    node = cluster.nodes[0]
    hog, neighbour = create_project(node, "hog"), create_project(node, "neighbour")
    for project in hog, neighbour:
        with contextlib.closing(login(project)) as founder:
            run(founder, "CREATE TABLE notes (id int PRIMARY KEY, note text); SELECT lo_create(4711);"
                         "INSERT INTO notes SELECT g, 'note' FROM generate_series(1, 10) g")
    for kind in KINDS:
        one_greedy_session(*kind)
    many_greedy_sessions()
    listeners_that_do_not_read()
    pools_have_room()
    plans_and_routines_are_evicted()
    mongo_cursors_and_transactions()
    cql_statements()
    redis_state()

#!/usr/bin/python3
"""Large objects, by SQL and by libpq's function calls, compared with PostgreSQL; dumps, copies and concurrent use."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, dumps go to it and come from it
import random
import socket
import struct
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster  # noqa: E402
from postgres import Postgres  # noqa: E402
from recording import RecordedPostgres, recorded  # noqa: E402
from scripts import compare, dump_and_restore  # noqa: E402
from statements import connect, fails, run  # noqa: E402

ALL = """SELECT oid, lomowner::regrole::text, coalesce(lomacl, acldefault('L', lomowner))::text, md5(lo_get(oid)),
         obj_description(oid, 'pg_largeobject') FROM pg_largeobject_metadata ORDER BY 1"""


def random_calls(port):
    chance, connection = random.Random(1), connect(port)
    connection.autocommit = False
    file = connection.lobject(0, "rwb", 77)
    for step in range(200):
        size, offset = (max(chance.randrange(n) * 1024 + chance.choice([-1, 0, 0, 1, 300]), 0) for n in (6, 20))
        file.seek(offset)
        call, argument = chance.choice([(file.write, chance.randbytes(size)), (file.write, b"ab"), (file.read, size),
                                        (file.read, 99999), (file.truncate, offset)])
        yield call(argument), file.tell(), file.seek(0, 2)
        if step % 20 == 0:
            connection.rollback() if step % 60 == 20 else connection.commit()
            file = connection.lobject(77, "rwb")
    connection.commit()
    yield run(connection, "SELECT pageno, md5(data) FROM pg_largeobject WHERE loid = 77 ORDER BY 1")


def check_isolation(a, b):
    run(a, "BEGIN; SELECT lo_from_bytea(10, 'old')")
    assert fails(b, "SELECT lo_get(10)") == "42704"
    run(a, "COMMIT; BEGIN; SELECT lo_open(10, 262144), lo_open(10, 131072)")
    run(b, "SELECT lo_put(10, 0, 'newer')")
    assert run(a, "SELECT loread(0, 9) = 'old', loread(1, 9) = 'newer'") == [(True, True)]
    run(a, "COMMIT")
    run(a, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT lo_get(10)")
    run(b, "SELECT lo_unlink(10)")
    assert run(a, "SELECT lo_get(10) = 'newer'") == [(True,)]
    assert fails(a, "SELECT lo_put(10, 0, 'x')") == "40001"
    run(a, "ROLLBACK")
    assert fails(a, "BEGIN READ ONLY; SELECT lo_create(0)") == "25006"
    run(a, "ROLLBACK")


def check_writers_of_one_page(sessions):
    def write(number):
        for at in range(number, 30, len(sessions)):
            run(sessions[number], f"SELECT lo_put(11, {at}, 'x')")

    run(sessions[0], "SELECT lo_create(11)")
    with ThreadPoolExecutor() as pool:
        list(pool.map(write, range(len(sessions))))
    assert bytes(run(sessions[0], "SELECT lo_get(11)")[0][0]) == b"x" * 30


def function_calls(port):
    """Good and bad messages on one connection. Gives the results and SQLSTATEs."""
    connection = connect(port)
    run(connection, "CREATE FUNCTION twice(int) RETURNS int LANGUAGE sql AS 'SELECT $1 * 2'")
    [(oid,)] = run(connection, "SELECT 'twice'::regproc::oid")
    with socket.fromfd(connection.fileno(), socket.AF_INET, socket.SOCK_STREAM) as raw:
        raw.settimeout(60)
        reader = raw.makefile("rb")
        good = struct.pack("!IHHi2sH", oid, 0, 1, 2, b"21", 0)
        for body in (good, good[:-3], good[:-1] + b"\7", b"", struct.pack("!IHHiH", oid, 0, 1, -1, 1),
                     struct.pack("!IHHH", oid, 0, 0, 0), struct.pack("!IHHH", 4000000000, 0, 0, 0), good[:-1] + b"\1"):
            raw.sendall(b"F" + struct.pack("!I", len(body) + 4) + body)
            for _ in range(2):
                kind, length = struct.unpack("!cI", reader.read(5))
                reply = reader.read(length - 4)
                yield kind, reply.partition(b"\0C")[2][:5] if kind == b"E" else reply


@recorded
def results_of(port, name):
    return tuple({"random": random_calls, "functions": function_calls}[name](port))


def check_logins(port):
    """A grant on a table says nothing of the large object with the same number, and a reader stores nothing."""
    run(connect(port), "CREATE USER boss SUPERUSER PASSWORD 'a long secret'")
    boss = connect(port, user="boss", password="a long secret")
    run(boss, "CREATE USER app PASSWORD 'a long secret'")
    run(boss, "GRANT CONNECT ON DATABASE cairn TO app; GRANT SELECT ON papers TO app")
    run(boss, "SELECT lo_create('papers'::regclass)")
    app = connect(port, user="app", password="a long secret")
    assert fails(app, "SELECT lo_get('papers'::regclass)") == fails(app, "SELECT lo_create(0)") == "42501"
    run(boss, "GRANT INSERT ON papers TO app")
    assert run(app, "SELECT lo_get(lo_from_bytea(12, 'a')) = 'a', lo_unlink(12)") == [(True, 1)]


# Not aged: a descriptor's past must outlast any pause of this test.
with Cluster(sys.argv[1], 3, aged=False) as cluster, RecordedPostgres() as oracle, Postgres() as postgres:
    cairn, *others = [connect(node.port) for node in cluster.nodes]
    port = cluster.nodes[0].port
    script = (Path(__file__).parent / "testdata" / "large_objects.sql").read_text()
    assert not compare(cairn, connect(oracle.port), script)
    for calls in "random", "functions":
        for got, wanted in zip(results_of(port, calls), results_of(oracle.port, calls), strict=True):
            assert got == wanted, (got, wanted)
    check_isolation(*others)
    check_writers_of_one_page([cairn, *others])
    assert fails(cairn, "SELECT lo_import('file')") == fails(cairn, "SELECT lo_export(2, 'file')") == "0A000"
    run(connect(postgres.port), "CREATE ROLE ann; CREATE ROLE bob")
    dump_and_restore(port, "cairn", postgres.port, "there")
    dump_and_restore(postgres.port, "there", port, "back")
    run(cairn, "CREATE DATABASE copied TEMPLATE back")
    assert run(cairn, ALL) == run(connect(postgres.port, "there"), ALL) == run(connect(port, "copied"), ALL)
    check_logins(port)

#!/usr/bin/python3
"""A project tries to fill disks of 400 MiB. Its neighbours lose neither a write nor their undo."""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
import contextlib
import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

CASES = ["limited", "short_rows", "truncations", "branch", "snapshot", "slot", "keys", "spill", "sort",
         "sort_without_projects", "three_nodes"]
if sys.argv[1] == "--cases":
    print("\n".join(CASES))
    sys.exit(0)

import psycopg2  # noqa: E402
import redis  # noqa: E402
from cluster import PATIENT, Cluster, wait_until  # noqa: E402
from projects import Project, change_projects, create_project  # noqa: E402
from statements import fails, run  # noqa: E402

MIB = 1 << 20
DISK_MIB = 400
WRITES = 220  # of 2 MiB each, which is more than the disk holds
REFUSAL = "history has nearly filled a disk"


def connect(project):
    session = psycopg2.connect(host=node.host, port=node.port, user=project.user, password=project.password,
                               dbname="cairn")
    session.autocommit = True
    return session


def noise(size):
    return f"'\\x{os.urandom(size).hex()}'::bytea"


class Hog:
    def __init__(self, project=None, rows=1):
        self.project = project or create_project(node, "hog")
        self.session, self.rows = connect(self.project), rows
        run(self.session, "CREATE TABLE big (id int PRIMARY KEY, value bytea); CREATE TABLE small AS SELECT 0 AS count")
        run(self.session, f"INSERT INTO big SELECT generate_series(1, {rows})")
        self.began, = run(self.session, "SELECT clock_timestamp()")[0]
        self.statement = f"UPDATE big SET value = substr({{}}, id * {2 * MIB // rows} - {2 * MIB // rows - 1}, " \
                         f"{2 * MIB // rows})"

    def write(self):
        run(self.session, self.statement.format(noise(2 * MIB)))

    def try_write(self):
        run(neighbour, "UPDATE counter SET count = count + 1")
        try:
            run(self.session, "UPDATE small SET count = count + 1")  # so that a refusal costs little
            self.write()
        except (psycopg2.Error, redis.ResponseError) as error:
            assert REFUSAL in str(error), error
            return False
        return True

    def write_until_refused(self):
        assert not all(self.try_write() for _ in range(WRITES))
        text = f"Project {self.project.name}: its writes are refused".encode()
        wait_until(lambda: text in node.http("GET", "/api/alerts")[1], "an alert names the project")

    def write_more_than_fits(self):
        for _ in range(WRITES):
            wait_until(self.try_write, "the project's space is back")
        assert run(self.session, "SELECT sum(length(value)) FROM big") == [(2 * MIB,)]
        with contextlib.suppress(psycopg2.errors.SnapshotTooOld):
            raise AssertionError(run(self.session, f"SELECT count(*) FROM cairn.past(NULL::big, '{self.began}')"))


def limited():
    hog = Hog()
    change_projects(node, "share", name="hog", stored_bytes=8 * MIB)
    hog.write_more_than_fits()


def short_rows():
    hog = Hog(rows=256)
    run(hog.session, "SELECT cairn.set_retention('1 day')")
    hog.write_more_than_fits()


def truncations():
    hog = Hog()
    change_projects(node, "share", name="hog", stored_bytes=8 * MIB)
    hog.statement = "TRUNCATE big; INSERT INTO big VALUES (1, {})"
    hog.write_more_than_fits()


def branch():
    Hog(Project.from_answer(change_projects(node, "branch", name="copy", project="neighbour"))).write_more_than_fits()


def three_nodes():
    Hog().write_more_than_fits()


def snapshot():
    hog = Hog()
    reader = connect(hog.project)
    run(reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE big")
    hog.write_until_refused()
    assert run(reader, "TABLE big") == [(1, None)]
    reader.close()
    wait_until(hog.try_write, "the project's space is back")


def slot():
    hog = Hog()
    for session in hog.session, neighbour:
        run(session, "SELECT pg_create_logical_replication_slot('unread', 'pgoutput')")
    hog.write_until_refused()
    wait_until(hog.try_write, "the project's space is back")
    assert [run(session, "SELECT wal_status = 'lost' FROM pg_replication_slots")[0][0]
            for session in (hog.session, neighbour)] == [True, False]


def keys():
    """The retention of a key-value table never gives way."""
    hog = Hog()
    client = redis.Redis(node.host, node.port, username=hog.project.user, password=hog.project.password,
                         single_connection_client=True)
    client.execute_command("TABLE", "CREATE", "kept", "RETENTION", "1h")
    client.execute_command("TABLE", "USE", "kept")
    hog.write = lambda: client.set("big", os.urandom(2 * MIB))
    hog.write_until_refused()
    assert client.strlen("big") == 2 * MIB


def spill():
    hog = Hog()
    run(hog.session, "BEGIN")
    with contextlib.suppress(psycopg2.errors.DiskFull):
        for number in range(WRITES):
            hog.statement = f"INSERT INTO big VALUES ({number + 2}, {{}})"
            hog.write()
            run(neighbour, "UPDATE counter SET count = count + 1")
        raise AssertionError("the transaction has more than the disk holds")
    run(hog.session, "ROLLBACK")
    assert run(hog.session, f"SELECT count(*) FROM cairn.past(NULL::big, '{hog.began}')") == [(1,)]


def sort_beside(sorter, writer):
    statement = "SELECT repeat(md5(g::text), 300) FROM generate_series(1, 60000) g ORDER BY 1 OFFSET 60000"
    run(sorter, "SET cairn.statement_memory = '16MB'")
    with ThreadPoolExecutor() as pool:
        sorting = pool.submit(fails, sorter, statement)
        while not sorting.done():
            run(writer, "UPDATE counter SET count = count + 1")
    assert sorting.result() == "53100"


def sort():
    sort_beside(Hog().session, neighbour)


def sort_without_projects():
    sorter, writer = (connect(Project("default", "cairn", "", "", "")) for _ in range(2))
    run(writer, "CREATE TABLE counter AS SELECT 0 AS count")
    sort_beside(sorter, writer)
    assert "store.full" not in node.log.read_text()


def beside_projects(case):
    global neighbour
    dropped, neighbour = create_project(node, "dropped"), connect(create_project(node, "neighbour"))
    run(connect(dropped), "CREATE TABLE kept AS SELECT 7")
    change_projects(node, "drop", name="dropped")
    run(neighbour, "CREATE TABLE counter AS SELECT 0 AS count; CREATE TABLE mistake AS SELECT 8")
    began, = run(neighbour, "SELECT clock_timestamp()")[0]
    run(neighbour, "DROP TABLE mistake")

    case()

    print("free MiB:", shutil.disk_usage(node.directory).free // MIB)
    for line in "".join(each.log.read_text() for each in cluster.nodes).splitlines():
        assert "store.full" not in line and "hold.shortened" not in line, line
        if "project.fills_disk" in line:
            print(line)
    assert run(neighbour, f"SELECT * FROM cairn.past(NULL::counter, '{began}')") == [(0,)]
    run(neighbour, "CALL cairn.undo('mistake')")
    change_projects(node, "undo", name="dropped")
    assert run(neighbour, "TABLE mistake") + run(connect(dropped), "TABLE kept") == [(8,), (7,)]


with Cluster(sys.argv[1], 0, PATIENT, aged=False) as cluster, contextlib.ExitStack() as disks:
    for _ in range(3 if sys.argv[2] == "three_nodes" else 1):
        node = cluster.new_node()
        node.directory.mkdir()
        if subprocess.call(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m,mode=700", "tmpfs", node.directory]):
            sys.exit(77)
        disks.callback(subprocess.check_call, ["umount", "--lazy", node.directory])
        disks.callback(node.kill)
        node.start()
        node.wait_ready()
    cluster.wait_healthy()
    if sys.argv[2] == "sort_without_projects":
        sort_without_projects()
    else:
        beside_projects(globals()[sys.argv[2]])

#!/usr/bin/python3
"""CREATE SUBSCRIPTION: three nodes follow a real PostgreSQL, also one that changes its schema or loses the slot."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, Cairn follows it
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, free_port, wait_until  # noqa: E402
from postgres import ACCOUNT, Postgres  # noqa: E402
from statements import connect, fails, run  # noqa: E402

PASSWORD = "tr0ub4dor"
SCHEMA = """
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE TABLE a (id int PRIMARY KEY, code text UNIQUE, m mood, big text, twice int GENERATED ALWAYS AS (id * 2) STORED);
CREATE TABLE child (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, a int REFERENCES a ON DELETE CASCADE);
CREATE TABLE whole (x float8, y json); ALTER TABLE whole REPLICA IDENTITY FULL;
CREATE TABLE coded (id int PRIMARY KEY, code text NOT NULL UNIQUE);
ALTER TABLE coded REPLICA IDENTITY USING INDEX coded_code_key;
CREATE TABLE parent (id int PRIMARY KEY, v text) PARTITION BY HASH (id);
CREATE TABLE even PARTITION OF parent FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE odd PARTITION OF parent FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE log (n int); CREATE TABLE picked (id int PRIMARY KEY, shown int, hidden int DEFAULT 7);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.log VALUES (1); RETURN NULL; END';
CREATE TRIGGER note AFTER INSERT ON coded FOR EACH ROW EXECUTE FUNCTION note();
"""
SPREAD = "CREATE TABLE spread (id int PRIMARY KEY, v text)"
ROWS = r"""
INSERT INTO a SELECT g, g, 'low' FROM generate_series(1, 2500) g; INSERT INTO child (a) VALUES (1), (2), (3);
UPDATE a SET big = (SELECT string_agg(md5(g::text), '') FROM generate_series(1, 500) g) WHERE id = 5;
INSERT INTO whole VALUES (0.1, '{"a":  1}'), (0.1, '{"a":  1}'), (NULL, NULL); INSERT INTO coded VALUES (1, E'\\.\n\t');
INSERT INTO parent SELECT g, 'é' FROM generate_series(1, 20) g; INSERT INTO spread SELECT * FROM parent;
INSERT INTO picked VALUES (1, 1, 1), (20, 2, 2)
"""
CHANGES = [
    "UPDATE a SET m = 'high' WHERE id < 9", "UPDATE a SET id = -5 WHERE id = 5", "DELETE FROM a WHERE id = 1",
    "UPDATE a SET code = 'x' WHERE id = 6; UPDATE a SET code = 6 WHERE id = 7; UPDATE a SET code = 7 WHERE id = 6",
    "UPDATE a SET id = 0 WHERE id = 8; UPDATE a SET id = 8 WHERE id = 9; UPDATE a SET id = 9 WHERE id = 0",
    "DELETE FROM a WHERE id = 10; INSERT INTO a VALUES (10, '10'); INSERT INTO child (a) VALUES (10)",
    "UPDATE whole SET x = 2 WHERE ctid = '(0,1)'", "DELETE FROM whole WHERE x IS NULL",
    "INSERT INTO whole VALUES (3), (3); DELETE FROM whole WHERE ctid = (SELECT min(ctid) FROM whole WHERE x = 3)",
    "INSERT INTO coded VALUES (2, 'b'); UPDATE coded SET code = 'c' WHERE id = 2; UPDATE coded SET id = id + 10",
    "UPDATE parent SET id = id + 101 WHERE id < 9", "UPDATE parent SET v = 'w' WHERE id > 15",
    "DELETE FROM parent WHERE id = 12", "UPDATE spread SET id = -id WHERE id < 9", "DELETE FROM spread WHERE id = 12",
    "BEGIN; DELETE FROM a; ROLLBACK", "INSERT INTO log VALUES (5); TRUNCATE log; INSERT INTO log VALUES (6)",
    "INSERT INTO picked VALUES (2, 3, 3), (30, 4, 4)",
]
TABLES = ["a", "child", "whole", "coded", "parent", "log", "spread"]


class Pair:
    def __init__(self, cluster, postgres):
        self.source, self.target = connect(postgres.port), connect(cluster.port)
        self.address = f"host=127.0.0.1 port={postgres.port} dbname=cairn user=mover password={PASSWORD}"

    def ends_equal(self, *tables):
        for table in tables:
            query = f"SELECT count(*), md5(string_agg(t::text, '' ORDER BY t::text)) FROM {table} t"
            wait_until(lambda: run(self.source, query) == run(self.target, query), f"{table} is equal")

    def stops_with(self, words):
        wait_until(lambda: words in str(run(self.target, "SELECT error FROM cairn.subscriptions")), f"it says {words}")


def check_following(pair):
    run(pair.source, SCHEMA + SPREAD + ";" + ROWS)
    run(pair.source, f"CREATE PUBLICATION p FOR TABLE {', '.join(TABLES)} WITH (publish_via_partition_root);"
                     "CREATE PUBLICATION few FOR TABLE picked (id, shown) WHERE (id > 10)")
    run(pair.target, SCHEMA + SPREAD + " WITH (partitioning = 'hash', partitions = 2)")
    run(pair.target, f"CREATE SUBSCRIPTION sub CONNECTION '{pair.address}' PUBLICATION p, few")
    pair.ends_equal(*TABLES)
    for statement in CHANGES:
        run(pair.source, statement)
    wait_until(lambda: run(pair.target, "TABLE picked") == [(20, 2, 7), (30, 4, 7)], "the chosen rows are there")
    pair.ends_equal(*TABLES)
    assert run(pair.target, "SELECT state, missing_rows FROM cairn.subscriptions") == [("following", 0)]
    run(pair.target, "CREATE TABLE own (a int REFERENCES a)")
    run(pair.source, "TRUNCATE a, child; INSERT INTO a VALUES (1)")
    pair.ends_equal("a", "child")


def check_changed_schemas(pair):
    for change, words in [("ADD extra int DEFAULT 4", '"extra" of table "public.spread" does not exist here'),
                          ("ALTER extra TYPE numeric(5, 1)", "has another type"), ("DROP v", "is no longer there")]:
        run(pair.source, f"ALTER TABLE spread {change}; UPDATE spread SET extra = extra + 1 WHERE id = 20")
        pair.stops_with(words)
        run(pair.target, f"ALTER TABLE spread {change}")
        pair.ends_equal("spread")
    later = "CREATE TABLE later (id int PRIMARY KEY)"
    run(pair.source, later + "; INSERT INTO later VALUES (1); ALTER PUBLICATION p ADD TABLE later")
    run(pair.source, "INSERT INTO later VALUES (2)")
    pair.stops_with('"public.later" does not exist here')
    run(pair.target, later)
    run(pair.target, "ALTER SUBSCRIPTION sub REFRESH PUBLICATION")
    run(pair.source, "INSERT INTO later VALUES (3)")
    pair.ends_equal("later")


def check_a_conflict(pair):
    run(pair.target, "INSERT INTO later VALUES (5)")
    for number in 4, 5, 6:
        run(pair.source, f"INSERT INTO later VALUES ({number})")
    pair.stops_with("duplicate key")
    assert run(pair.target, "SELECT id FROM later WHERE id > 3") == [(4,), (5,)]
    lsn, = run(pair.target, r"SELECT substring(error, 'LSN (\w+/\w+)') FROM cairn.subscriptions")[0]
    run(pair.target, f"ALTER SUBSCRIPTION sub SKIP (lsn = '{lsn}')")
    pair.ends_equal("later")


def check_a_lost_slot(pair, cluster):
    job, = run(pair.target, "SELECT job FROM cairn.subscriptions")[0]
    cancel = [cluster.binary, "job", "cancel", str(job), "--address", f"127.0.0.1:{cluster.port}"]
    assert "DISABLE" in subprocess.run(cancel, capture_output=True, text=True).stderr
    run(pair.target, "ALTER SUBSCRIPTION sub DISABLE")
    wait_until(lambda: run(pair.target, "SELECT state FROM cairn.jobs") == [("cancelled",)], "the job has ended")
    wait_until(lambda: fails(pair.source, "SELECT pg_drop_replication_slot('sub')") is None, "the slot is dropped")
    run(pair.source, "INSERT INTO later VALUES (7)")
    run(pair.target, "ALTER SUBSCRIPTION sub ENABLE")
    pair.stops_with('slot "sub" does not exist')
    run(pair.source, "SELECT pg_create_logical_replication_slot('sub', 'pgoutput')")
    run(pair.source, "INSERT INTO later VALUES (8)")
    pair.stops_with("made again")
    assert run(pair.target, "SELECT max(id) FROM later") == [(6,)]


def check_connecting(pair, cluster, postgres):
    def subscribe(address, options="create_slot = false, enabled = false, slot_name = NONE"):
        return fails(pair.target, f"CREATE SUBSCRIPTION trial CONNECTION '{address}' PUBLICATION p WITH ({options});"
                                  "DROP SUBSCRIPTION trial")

    authority = postgres.directory / "certs" / "ca.crt"
    assert subscribe(f"{pair.address} sslmode=verify-full sslrootcert={authority}") is None
    assert subscribe(f"postgres://older:{PASSWORD}@127.0.0.1:{free_port()},127.0.0.1:{postgres.port}/cairn") is None
    for wrong in "sslmode=verify-full", "sslmode=disable", f"password={PASSWORD}x", "dbname=absent":
        assert subscribe(f"{pair.address} {wrong}") == "08001", wrong
    assert subscribe(f"{pair.address} {PASSWORD}") == "42601"
    assert subscribe(pair.address, "two_phase") == "0A000"
    assert fails(pair.target, f"CREATE SUBSCRIPTION typo CONNECTION '{pair.address}' PUBLICATION absent") == "42704"
    run(pair.target, "CREATE DATABASE other")
    other = connect(cluster.port, "other")
    run(other, f"CREATE SUBSCRIPTION s CONNECTION '{pair.address}' PUBLICATION p WITH (connect = false)")
    assert fails(pair.target, "DROP DATABASE other") == "55006"


def check_password_files(pair, cluster, secrets):
    def subscribe(file):
        return fails(pair.target, f"CREATE SUBSCRIPTION filed CONNECTION '{address} password_file={file}' "
                                  "PUBLICATION filed")

    address, password = pair.address.split(" user=")[0] + " user=filed", "0nly-in-its-file"
    run(pair.source, f"CREATE USER filed SUPERUSER PASSWORD '{password}'")
    for side in pair.source, pair.target:
        run(side, "CREATE TABLE filed (id int PRIMARY KEY)")
    run(pair.source, "INSERT INTO filed VALUES (1); CREATE PUBLICATION filed FOR TABLE filed")
    outside = secrets.with_name(secrets.name + "-beside")
    outside.write_text(password)
    (secrets / "link").symlink_to(outside)
    (secrets / "empty").write_text("")
    (secrets / "mover").write_text("wrong")
    for file in outside, f"../{outside.name}", "link", f"{outside}-absent":
        assert subscribe(file) == "42501", file
    for file in "absent", "empty", ".":
        assert subscribe(file) == "58P01", file
    assert subscribe(f"mover password={password}") == "42601"
    assert subscribe(secrets / "mover") == "08001"
    (secrets / "mover").write_text(password + "\n")
    assert subscribe("mover") is None
    pair.ends_equal("filed")
    assert "password_file=mover" in str(run(pair.target, "TABLE pg_subscription"))
    stored = [subprocess.run(["grep", "-rqsF", text, cluster.directory]).returncode == 0
              for text in ("password_file=mover", password)]
    assert stored == [True, False], stored
    run(pair.target, "DROP SUBSCRIPTION filed")


def check_secrecy(pair, cluster):
    idle = connect(cluster.port)
    run(idle, f"ALTER SUBSCRIPTION sub CONNECTION '{pair.address}'")
    mistyped = connect(cluster.port)
    assert fails(mistyped, f"ALTER SUBSCRIPTON sub CONNECTION '{pair.address}'") == "42601"
    views = ["pg_subscription", "pg_stat_activity", "pg_stat_statements", "cairn.subscriptions", "cairn.jobs",
             "cairn.job_attempts"]
    shown = str([run(pair.target, f"TABLE {view}") for view in views])
    shown += str(run(idle, f"PREPARE p AS SELECT 1; DECLARE c CURSOR WITH HOLD FOR SELECT 1; ALTER SUBSCRIPTION sub "
                           f"CONNECTION '{pair.address}'; SELECT statement FROM pg_prepared_statements "
                           "UNION ALL SELECT statement FROM pg_cursors"))
    shown += str([cluster.nodes[0].http("GET", path) for path in ("/status.json", "/api/jobs", "/api/settings")])
    shown += "".join(node.log.read_text() for node in cluster.nodes)
    assert "user=mover" in shown and PASSWORD not in shown

    def user(*words):
        login = {} if "root" in words else {"CAIRN_USER": "root", "CAIRN_PASSWORD": "secret words"}
        subprocess.run([cluster.binary, "user", *words, "--address", f"127.0.0.1:{cluster.port}"], check=True,
                       text=True, input="secret words", capture_output=True, env=os.environ | login)

    user("create", "root", "--role", "admin", "--password-stdin")
    user("create", "owner", "--password-stdin")
    user("grant", "owner", "admin", "--database", "cairn")
    owner = connect(cluster.port, user="owner", password="secret words")
    for statement in [f"CREATE SUBSCRIPTION mine CONNECTION '{pair.address}' PUBLICATION p", "DROP SUBSCRIPTION sub",
                      "ALTER SUBSCRIPTION sub REFRESH PUBLICATION",
                      f"ALTER SUBSCRIPTION sub CONNECTION '{pair.address}'"]:
        assert fails(owner, statement) == "42501", statement
    assert "mover" not in str(run(owner, "TABLE pg_subscription"))
    user("create", "app", "--password-stdin")
    pair.target = connect(cluster.port, user="root", password="secret words")
    run(pair.target, "DROP SUBSCRIPTION sub")
    assert run(pair.source, "TABLE pg_replication_slots") == []
    return owner


def check_rights(pair, owner):
    """A trigger gets the rights of its table's owner, or else those of the database's administrators."""
    run(pair.source, "CREATE TABLE t (n int); INSERT INTO t VALUES (1); CREATE PUBLICATION one FOR TABLE t")
    act = "CREATE OR REPLACE FUNCTION act() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {}; RETURN NULL; END $$"
    run(owner, act.format("EXECUTE 'DROP SUBSCRIPTION IF EXISTS absent'"))
    run(owner, "CREATE TABLE t (n int); CREATE TRIGGER act AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION act();"
               "ALTER TABLE t ENABLE ALWAYS TRIGGER act, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
    run(pair.target, f"CREATE SUBSCRIPTION sub CONNECTION '{pair.address}' PUBLICATION one")
    pair.stops_with("lent only within database")
    run(owner, act.format("INSERT INTO public.log VALUES (0)"))
    pair.ends_equal("t")
    run(pair.target, "ALTER TABLE t OWNER TO app, NO FORCE ROW LEVEL SECURITY")
    run(pair.source, "INSERT INTO t VALUES (2)")
    pair.stops_with("permission denied for table log")
    run(pair.target, "GRANT INSERT ON log TO app")
    run(pair.source, "TRUNCATE t; INSERT INTO t VALUES (3)")
    pair.ends_equal("t")


def secure(postgres, binary):
    certs = postgres.directory / "certs"
    subprocess.run([binary, "cert", "127.0.0.1", "--dir", certs], check=True, capture_output=True)
    for path in [certs, *certs.rglob("*")] if ACCOUNT else []:
        shutil.chown(path, ACCOUNT)
    postgres.require_password("mover", kind="hostssl")
    postgres.require_password("filed")
    postgres.require_password("older", "md5")
    run(connect(postgres.port), f"CREATE USER mover SUPERUSER PASSWORD '{PASSWORD}'; SET password_encryption = md5;"
                                f"CREATE USER older REPLICATION PASSWORD '{PASSWORD}'")
    postgres.settings = [*postgres.settings, "ssl=on", f"ssl_cert_file={certs}/127.0.0.1/tls.crt",
                         f"ssl_key_file={certs}/127.0.0.1/tls.key"]
    postgres.crash()
    postgres.serve()


def main(secrets):
    secrets.mkdir()
    with (Cluster(sys.argv[1], 3, ["--password-dir", str(secrets)]) as cluster,
          Postgres(["fsync=off", "wal_level=logical"]) as postgres):
        secure(postgres, cluster.binary)
        pair = Pair(cluster, postgres)
        check_following(pair)
        check_changed_schemas(pair)
        check_a_conflict(pair)
        check_a_lost_slot(pair, cluster)
        check_connecting(pair, cluster, postgres)
        check_password_files(pair, cluster, secrets)
        check_rights(pair, check_secrecy(pair, cluster))


with tempfile.TemporaryDirectory(prefix="cairn-test-") as directory:
    main(Path(directory) / "secrets")

#!/usr/bin/python3
"""cairn import: the check, the copy, following and the cutover, and each way in which they refuse."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, it is the source of an import
import os
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, free_port, wait_until  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402
from projects import create_project  # noqa: E402
from statements import connect, fails, run  # noqa: E402

PASSWORD = "tr0ub4dor"
SHOP = r"""
CREATE SCHEMA "Odd; name"; CREATE TYPE mood AS ENUM ('low', 'high'); CREATE DOMAIN price AS numeric CHECK (VALUE > 0);
CREATE TABLE orders (id serial PRIMARY KEY, m mood, total price, at timestamptz DEFAULT now(), tags text[], f float8,
                     doc jsonb, twice int GENERATED ALWAYS AS (id * 2) STORED);
CREATE TABLE "Odd; name"."a ""line" (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, o int REFERENCES orders);
CREATE TABLE log (line text); CREATE UNLOGGED TABLE cache (k int PRIMARY KEY); CREATE TABLE nothing ();
CREATE TABLE pairs (a int, b int, UNIQUE (a, b)); INSERT INTO pairs VALUES (1, 2);
CREATE TABLE triples (c int PRIMARY KEY) INHERITS (pairs); INSERT INTO triples VALUES (3, 4, 5);
CREATE TABLE hashed (id int PRIMARY KEY, v int) PARTITION BY HASH (id);
CREATE TABLE even PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE odd PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE ranged (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE rest PARTITION OF ranged DEFAULT;
CREATE TABLE early PARTITION OF ranged FOR VALUES FROM (0) TO (10); CREATE SEQUENCE unused START 7;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO public.log VALUES (new.id);
-- Name: no; Type: TABLE; Schema: public; Owner: -
SET x.y = 1; RETURN NULL; END $$;
CREATE FUNCTION two() RETURNS int BEGIN ATOMIC SELECT 1; SELECT 2; END;
CREATE TRIGGER note AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION note();
ALTER TABLE orders ENABLE ALWAYS TRIGGER note; COMMENT ON TRIGGER note ON orders IS 'kept';
INSERT INTO orders (m, total, tags, f, doc) SELECT 'low', g, '{"a b",NULL}', 1.0 / g, '{"é": 1.50}'
    FROM generate_series(1, 2500) g;
INSERT INTO "Odd; name"."a ""line" (o) VALUES (1), (2); INSERT INTO cache VALUES (1); INSERT INTO nothing SELECT;
INSERT INTO hashed SELECT generate_series(1, 20); INSERT INTO ranged SELECT generate_series(1, 20);
ALTER TABLE orders ADD CONSTRAINT large CHECK (total > 5) NOT VALID;
CREATE FUNCTION "odd %s"(mood, int[]) RETURNS int RETURN 1; REVOKE ALL ON FUNCTION "odd %s" FROM PUBLIC;
CREATE FUNCTION lent() RETURNS int SECURITY DEFINER RETURN 1;
ALTER DEFAULT PRIVILEGES REVOKE ALL ON FUNCTIONS FROM PUBLIC;
ALTER DATABASE shop SET search_path = "$user", public, "Odd; name";
CREATE MATERIALIZED VIEW sums AS SELECT sum(total) FROM orders; CREATE MATERIALIZED VIEW again AS TABLE sums;
"""
# What CREATE EXTENSION pg_cron leaves in the source, which need not have its files.
CRON = """CREATE SCHEMA cron; CREATE SEQUENCE cron.jobid_seq;
CREATE TABLE cron.job (jobid bigint DEFAULT nextval('cron.jobid_seq'), schedule text, command text, database text);
INSERT INTO cron.job VALUES (DEFAULT, '@yearly', 'SELECT 1', 'shop'), (DEFAULT, 'never', 'SELECT 2', 'shop');
INSERT INTO pg_extension VALUES (99999, 'pg_cron', 10, 11, false, '1.6',
                                 ARRAY['cron.job', 'cron.jobid_seq']::regclass[], '{"",""}');
ALTER EXTENSION pg_cron ADD SCHEMA cron; ALTER EXTENSION pg_cron ADD TABLE cron.job;
ALTER EXTENSION pg_cron ADD SEQUENCE cron.jobid_seq;
GRANT USAGE ON SCHEMA cron TO mover; GRANT SELECT ON cron.job, cron.jobid_seq TO mover"""
REFUSED = """CREATE TYPE form AS (n int); CREATE TABLE typed OF form;
    CREATE RULE quiet AS ON DELETE TO cache DO NOTHING; SELECT lo_create(0)"""
AFTERWARDS = [
    "SELECT md5(string_agg(o::text, '' ORDER BY id)) FROM orders o", "SELECT nextval('unused'), two() FROM cache",
    "INSERT INTO orders (total) VALUES (6) RETURNING id", "SELECT count(*) FROM log",
    'INSERT INTO "Odd; name"."a ""line" (o) VALUES (1) RETURNING id',
    "SELECT obj_description(oid, 'pg_trigger') FROM pg_trigger WHERE tgname = 'note'",
]
LEFTOVERS = "SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication"


class Move:
    def __init__(self, cluster, postgres):
        self.cluster = cluster
        self.url = f"postgres://mover:{PASSWORD}@127.0.0.1:{postgres.port}/shop"
        self.source = connect(postgres.port, "shop", "mover", password=PASSWORD)

    def command(self, code, words, *options, url=None, **variables):
        done = subprocess.run([self.cluster.binary, "import", url or self.url, "--pg-dump", BIN / "pg_dump", *options,
                               "--address", f"127.0.0.1:{self.cluster.port}"], text=True, capture_output=True,
                              env=os.environ | variables)
        said = done.stdout + done.stderr
        assert done.returncode == code and all(each in said for each in words) and PASSWORD not in said, said


def check_the_check(move, admin):
    move.command(2, ["one source"], move.url)
    move.command(2, ["invalid connection string"], url=f"postgres://mover:{PASSWORD}/x@127.0.0.1/shop")
    for url in f"mysql://mover:{PASSWORD}@127.0.0.1/shop?ssl=1", "shop":
        move.command(2, ["a source begins with"], url=url)
    move.command(1, ["nothing listens"], url=f"host=127.0.0.1 port={free_port()} user=mover password=a:b")
    move.command(1, ["password authentication failed"], url=move.url.replace("@", "x@"))
    move.command(1, ["nothing listens"], url=f"postgres://mover:{PASSWORD}@127.0.0.1:{free_port()}/shop")
    move.command(1, ["can't run /absent"], "--pg-dump", "/absent")
    move.command(1, ["no import"], "--cutover")
    move.command(1, ["source: a node could not connect", "not ready"])
    run(admin, "ALTER ROLE mover REPLICATION")
    run(admin, "CREATE ROLE api; CREATE TABLE guarded (); ALTER TABLE guarded ENABLE ROW LEVEL SECURITY;"
               "CREATE VIEW own AS TABLE guarded; ALTER VIEW own OWNER TO api")
    move.command(1, ["source: public.own obeys the row policies of its owner", "public.lent() obeys"], "--skip-refused")
    run(admin, "DROP TABLE guarded CASCADE")
    run(move.source, REFUSED)
    run(admin, CRON + "; ALTER ROLE mover IN DATABASE shop SET work_mem = 99")
    run(admin, "ALTER DATABASE shop SET app.motto = $$a=b, 'c'$$")
    move.command(1, ["refused: TABLE public.typed", "refused: RULE public.cache quiet", "large objects",
                     "refused: the content of cron.job", "refused: SETTING work_mem of role mover", "refuses 5"])
    run(admin, "DELETE FROM cron.job WHERE schedule = 'never'; ALTER ROLE mover IN DATABASE shop RESET ALL")
    notes = ["public.log has no replica identity", "public.cache is unlogged", "public.pairs has a unique index"]
    move.command(0, notes, "--check", "--skip-refused", url=move.url.replace(":" + PASSWORD, ""), PGPASSWORD=PASSWORD)
    assert run(connect(move.cluster.port), "SELECT 1 FROM pg_database WHERE datname = 'shop'") == []
    assert run(move.source, LEFTOVERS) == []


def check_a_lost_slot(move, admin):
    options = ["--database", "trial", "--skip-refused"]
    move.command(0, ["public.typed is not followed"], *options)
    run(connect(move.cluster.port, "trial"), "ALTER SUBSCRIPTION cairn_import DISABLE")
    drop = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"
    wait_until(lambda: fails(admin, drop) is None, "the slot is dropped")
    move.command(1, ["changes may be missing"], *options, "--cutover")
    move.command(0, ["has ended"], *options, "--abandon")
    move.command(1, ["has tables already"], *options)
    assert run(move.source, LEFTOVERS) == []
    run(move.source, "DROP TYPE form CASCADE")
    run(move.source, "DROP RULE quiet ON cache; SELECT lo_unlink(oid) FROM pg_largeobject_metadata")


def check_a_move(move, admin):
    move.command(0, ["follows the source"], url=move.url.replace(":" + PASSWORD, "") + "?password_file=secret",
                 PGPASSWORD=PASSWORD)
    target = connect(move.cluster.port, "shop")
    closed = ("SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace "
              "AND NOT has_function_privilege('public', oid, 'EXECUTE') ORDER BY 1")
    assert run(target, closed) == [("lent",), ("odd %s",)] and run(target, "TABLE cron.job") == []
    run(move.source, "REVOKE ALL ON FUNCTION two FROM PUBLIC")
    assert "password_file=secret" in str(run(target, "TABLE pg_subscription"))
    run(move.source, "INSERT INTO orders (total) VALUES (9); UPDATE orders SET m = 'high' WHERE id BETWEEN 7 AND 99;"
                     "DELETE FROM log WHERE line = '3'; UPDATE hashed SET id = -id WHERE id < 9; TRUNCATE early")
    run(move.source, "DELETE FROM pairs; INSERT INTO pairs VALUES (1, 2), (3, 4)")
    changes = "ALTER TABLE orders ADD note text; CREATE TABLE later (id int PRIMARY KEY)"
    run(move.source, changes + "; INSERT INTO later VALUES (1); UPDATE orders SET note = 'n' WHERE id = 8")
    move.command(1, ['column "note"', "does not exist here"])
    move.command(1, ["new or changed at the source: TABLE public.later", "--accept-schema"], "--cutover")
    cutover = ["--cutover", "--accept-schema"]
    move.command(1, ["Cairn lacks public.later"], *cutover)
    run(target, changes)
    run(admin, "BEGIN; DELETE FROM public.log WHERE false")
    move.command(1, ["is writing to public.log"], *cutover)
    run(admin, "ROLLBACK")
    run(target, "UPDATE orders SET f = 0 WHERE id = 2000")
    move.command(1, ["DIFFERENT: public.orders, 2,501 rows, but other checksums", "1 of the tables",
                     "equal: public.pairs, 2 rows, copied now",
                     "equal: public.log, 2,500 rows, copied now", "equal: public.hashed, 20 rows\n",
                     "equal: public.early, 0 rows\n", "equal: public.later, 1 rows\n"], *cutover)
    move.command(0, ["3 sequences", "The cutover is done"], *cutover, "--recopy")
    assert run(move.source, LEFTOVERS) == [] and run(target, "TABLE pg_subscription") == []
    for statement in AFTERWARDS:
        assert run(target, statement) == run(move.source, statement), statement
    run(target, "CREATE FUNCTION young() RETURNS int RETURN 1")
    assert run(target, closed) == [("lent",), ("odd %s",), ("two",), ("young",)]
    settings = "SELECT current_setting('search_path'), current_setting('app.motto')"
    assert run(connect(move.cluster.port, "shop"), settings) == [('"$user", public, "Odd; name"', "a=b, 'c'")]
    assert run(target, "SELECT jobid, command, nextval('cron.jobid_seq') FROM cron.job") == [(1, "SELECT 1", 3)]
    assert run(target, "TABLE again") == [(2500 * 2501 // 2 + 9,)]
    assert fails(target, "INSERT INTO orders (total) VALUES (1)") == "23514"
    assert PASSWORD not in move.cluster.nodes[0].log.read_text()


def check_an_unlisted_host(move):
    project = create_project(move.cluster.nodes[0], "team")
    move.command(1, ["source: a project may not connect", "project-hosts"], "--check",
                 CAIRN_USER=project.user, CAIRN_PASSWORD=project.password)


def main():
    with (tempfile.TemporaryDirectory(prefix="cairn-test-") as secrets,
          Cluster(sys.argv[1], 1, ["--password-dir", secrets]) as cluster,
          Postgres(["fsync=off", "wal_level=logical"]) as postgres):
        Path(secrets, "secret").write_text(PASSWORD)
        postgres.require_password("mover")
        for statement in [f"CREATE USER mover PASSWORD '{PASSWORD}'", "CREATE DATABASE shop OWNER mover",
                          "SELECT pg_reload_conf()"]:
            run(connect(postgres.port), statement)
        move, admin = Move(cluster, postgres), connect(postgres.port, "shop")
        run(move.source, SHOP)
        check_the_check(move, admin)
        check_a_lost_slot(move, admin)
        check_a_move(move, admin)
        check_an_unlisted_host(move)


main()

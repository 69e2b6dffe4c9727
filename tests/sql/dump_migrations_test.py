"""pg_dump runs beside random migrations. Each dump must restore to a state that the database had."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: default
# test-seed: SEED
import random
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from cluster import by_tier
from shared_cluster import shared_cluster

TABLES = "a", "b", "c"
# Each step is a transaction. {t} is a table, and {n} a number that is never used again.
MIGRATIONS = [
    ["ALTER TABLE {t} ADD w bigint", "UPDATE {t} SET w = v + 1", "ALTER TABLE {t} DROP v",
     "ALTER TABLE {t} RENAME w TO v"],
    ["CREATE TABLE s{n} (id serial PRIMARY KEY, v int)", "INSERT INTO s{n} (v) SELECT v + 1 FROM {t} ORDER BY id",
     "ALTER TABLE {t} RENAME TO old; ALTER TABLE s{n} RENAME TO {t}", "DROP TABLE old"],
    ["ALTER TABLE {t} ALTER v TYPE numeric USING v + 1"],
    ["TRUNCATE {t} RESTART IDENTITY", "INSERT INTO {t} (v) SELECT {n} FROM generate_series(1, 50)"],
    ["CREATE INDEX i{n} ON {t} (v)", "COMMENT ON TABLE {t} IS '{n}'"],
    ["CREATE TYPE e AS ENUM ('x'); ALTER TABLE {t} ADD m e DEFAULT 'x'", "ALTER TYPE e RENAME VALUE 'x' TO 'y'",
     "DROP TYPE e CASCADE"],
    ["CREATE TABLE p{n} PARTITION OF parted FOR VALUES IN ({n}); INSERT INTO parted VALUES ({n})",
     "ALTER TABLE parted DETACH PARTITION p{n}", "DROP TABLE p{n}"],
    ["CREATE TABLE p{n} (id int); INSERT INTO p{n} VALUES ({n})",
     "ALTER TABLE parted ATTACH PARTITION p{n} FOR VALUES IN ({n})", "ALTER TABLE parted ADD w text DEFAULT '{n}'",
     "CREATE INDEX ON parted (w)", "ALTER TABLE parted DROP w", "DROP TABLE p{n}"],
    ["ALTER TABLE parted ADD w text; CREATE TABLE p{n} (w text, id int)",
     "ALTER TABLE parted ATTACH PARTITION p{n} DEFAULT; INSERT INTO parted VALUES ({n}, 'w')",
     "DROP TABLE p{n}; ALTER TABLE parted DROP w"],
    ["CREATE TABLE rest PARTITION OF parted DEFAULT; INSERT INTO parted VALUES ({n}), (-1)",
     "DELETE FROM rest WHERE id = {n}; CREATE TABLE p{n} PARTITION OF parted FOR VALUES IN ({n}); "
     "INSERT INTO parted VALUES ({n})", "DROP TABLE rest, p{n}"],
    ["CREATE TABLE heir (own int) INHERITS ({t}); INSERT INTO heir (v, own) VALUES ({n}, 1)",
     "ALTER TABLE {t} ADD w int DEFAULT {n}", "ALTER TABLE heir NO INHERIT {t}", "ALTER TABLE {t} DROP w",
     "DROP TABLE heir"],
    ["ALTER TABLE {t} ADD w int", "ALTER TABLE {t} ALTER w SET DEFAULT {n}", "UPDATE {t} SET w = id",
     "ALTER TABLE {t} ADD CONSTRAINT filled CHECK (w IS NOT NULL) NOT VALID",
     "ALTER TABLE {t} VALIDATE CONSTRAINT filled", "ALTER TABLE {t} ALTER w SET NOT NULL, DROP CONSTRAINT filled",
     "ALTER TABLE {t} DROP w"],
    ["CREATE TABLE child AS SELECT id AS parent FROM {t}",
     "ALTER TABLE child ADD CONSTRAINT refers FOREIGN KEY (parent) REFERENCES {t} ON DELETE CASCADE NOT VALID",
     "ALTER TABLE child VALIDATE CONSTRAINT refers", "DELETE FROM {t} WHERE id = (SELECT min(id) FROM {t})",
     "DROP TABLE child"],
    ["CREATE UNIQUE INDEX CONCURRENTLY pair ON {t} (id, v)",
     "ALTER TABLE {t} ADD CONSTRAINT pair UNIQUE USING INDEX pair",
     "ALTER TABLE {t} RENAME CONSTRAINT pair TO couple", "ALTER TABLE {t} DROP CONSTRAINT couple"],
    ["CREATE INDEX CONCURRENTLY part ON {t} ((v + {n})) WHERE v > 0", "REINDEX TABLE {t}",
     "DROP INDEX CONCURRENTLY part"],
    ["CREATE TABLE keyed AS SELECT id, v FROM {t}", "ALTER TABLE keyed ADD PRIMARY KEY (id)",
     "ALTER TABLE keyed ALTER id TYPE bigint", "ALTER TABLE keyed ALTER id ADD GENERATED ALWAYS AS IDENTITY",
     "ALTER TABLE keyed DROP CONSTRAINT keyed_pkey", "DROP TABLE keyed"],
    ["ALTER TABLE {t} ADD twice numeric GENERATED ALWAYS AS (2 * v) STORED",
     "ALTER TABLE {t} ALTER twice DROP EXPRESSION", "UPDATE {t} SET v = v + 1", "ALTER TABLE {t} DROP twice"],
    ["CREATE VIEW shown AS SELECT id, v FROM {t}", "ALTER TABLE {t} RENAME v TO renamed",
     "CREATE OR REPLACE VIEW shown AS SELECT id, renamed AS v, {n} AS n FROM {t}",
     "CREATE MATERIALIZED VIEW kept AS TABLE shown", "REFRESH MATERIALIZED VIEW kept", "DROP VIEW shown CASCADE",
     "ALTER TABLE {t} RENAME renamed TO v"],
    ["CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.v = NEW.v + 1; RETURN NEW; END'",
     "CREATE TRIGGER g BEFORE INSERT OR UPDATE ON {t} FOR EACH ROW EXECUTE FUNCTION f()", "UPDATE {t} SET v = v",
     "CREATE OR REPLACE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
     "ALTER TABLE {t} DISABLE TRIGGER g", "DROP FUNCTION f CASCADE"],
    ["CREATE FUNCTION h(x int) RETURNS int IMMUTABLE LANGUAGE sql RETURN x + {n}",
     "ALTER TABLE {t} ADD CHECK (h(id) > 0); CREATE INDEX ON {t} (h(id))", "ALTER FUNCTION h RENAME TO k",
     "DROP FUNCTION k CASCADE"],
    ["CREATE DOMAIN d AS int DEFAULT {n}; ALTER TABLE {t} ADD w d", "ALTER DOMAIN d ADD CHECK (VALUE >= 0)",
     "ALTER DOMAIN d RENAME TO amount", "ALTER TABLE {t} ALTER w TYPE text",
     "DROP DOMAIN amount; ALTER TABLE {t} DROP w"],
    ["CREATE TYPE r AS (x int); ALTER TABLE {t} ADD w r", "UPDATE {t} SET w = ROW(id)",
     "ALTER TYPE r RENAME TO single", "DROP TYPE single CASCADE"],
    ["CREATE TYPE e AS ENUM ('x'); ALTER TABLE {t} ADD m e DEFAULT 'x'", "ALTER TYPE e ADD VALUE 'w' BEFORE 'x'",
     "UPDATE {t} SET m = 'w' WHERE id % 2 = 0", "DROP TYPE e CASCADE"],
    ["CREATE POLICY p ON {t} USING (id > {n}); ALTER TABLE {t} ENABLE ROW LEVEL SECURITY",
     "ALTER POLICY p ON {t} USING (v > 0)", "DROP POLICY p ON {t}; ALTER TABLE {t} DISABLE ROW LEVEL SECURITY"],
    ["CREATE SCHEMA attic", "ALTER TABLE {t} SET SCHEMA attic", "ALTER SCHEMA attic RENAME TO cellar",
     "ALTER TABLE cellar.{t} SET SCHEMA app; DROP SCHEMA cellar"],
    ["ALTER TABLE a RENAME TO old; ALTER TABLE b RENAME TO a; ALTER TABLE old RENAME TO b"],
    ["CREATE SEQUENCE q; ALTER TABLE {t} ADD w bigint DEFAULT nextval('q')", "ALTER SEQUENCE q OWNED BY {t}.w",
     "ALTER SEQUENCE q RENAME TO numbers", "ALTER TABLE {t} DROP w"],
]
OURS = "IN (SELECT oid FROM pg_namespace WHERE nspname IN ('app', 'attic', 'cellar'))"
DEFINITIONS = f"""
    WITH c AS (SELECT oid AS id, oid::regclass::text AS name, * FROM pg_class WHERE relnamespace {OURS})
    SELECT name, concat_ws(' ', relkind, relrowsecurity, obj_description(c.id), pg_get_expr(relpartbound, id),
                           CASE WHEN relkind = 'i' THEN pg_get_indexdef(id)
                                WHEN relkind IN ('v', 'm') THEN pg_get_viewdef(id) END) FROM c
    UNION ALL SELECT name, concat_ws(' ', attname, atttypid::regtype, attnotnull, attidentity, attgenerated,
                                     pg_get_expr(adbin, id))
        FROM c JOIN pg_attribute ON attrelid = id LEFT JOIN pg_attrdef ON adrelid = id AND adnum = attnum
        WHERE attnum > 0 AND NOT attisdropped AND relkind NOT IN ('i', 'I', 'S')
    UNION ALL SELECT name, inhparent::regclass::text FROM c JOIN pg_inherits ON inhrelid = id
    UNION ALL SELECT name, concat(tgenabled, pg_get_triggerdef(t.oid)) FROM c JOIN pg_trigger t ON tgrelid = id
        WHERE NOT tgisinternal
    UNION ALL SELECT name, pg_get_expr(polqual, id) FROM c JOIN pg_policy ON polrelid = id
    UNION ALL SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace {OURS}
    UNION ALL SELECT proname, pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace {OURS}
    UNION ALL SELECT typname, concat(typtype, enumlabel) FROM pg_type t LEFT JOIN pg_enum ON enumtypid = t.oid
        WHERE typnamespace {OURS} AND typtype IN ('d', 'e')"""


def connect(port, database):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname=database,
                                  options="-c search_path=app")
    connection.autocommit = True
    return connection.cursor()


def state_of(cursor):
    cursor.execute(DEFINITIONS)
    state = {repr(row) for row in cursor}
    cursor.execute(f"SELECT oid::regclass FROM pg_class WHERE relkind = 'r' AND relnamespace {OURS}")
    rows = "string_agg(to_jsonb(t)::text, '' ORDER BY to_jsonb(t)::text)"  # a dump puts inherited columns first
    cursor.execute(" UNION ALL ".join(f"SELECT '{name}', {rows} FROM ONLY {name} t" for name, in cursor.fetchall()))
    return state | {repr(row) for row in cursor}


def migrate(cursor, choice, left, states, stop):
    """All migrations take turns, in a random order."""
    while not stop.is_set():
        names = {"t": choice.choice(TABLES), "n": len(states)}
        left += [] if left else choice.sample(MIGRATIONS, len(MIGRATIONS))
        for step in left.pop():
            cursor.execute(step.format(**names))
            states.append(state_of(cursor))


def tool(name, port, database, *arguments):
    subprocess.run([name, "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", "-d", database, *arguments], check=True)


def main(cluster):
    ports, choice = [node.port for node in cluster.nodes], random.Random(int(sys.argv[2]) if sys.argv[2:] else 1)
    source = connect(ports[0], "cairn")
    source.execute("CREATE DATABASE restored")
    source.execute("CREATE SCHEMA app; CREATE TABLE parted (id int) PARTITION BY LIST (id)")
    for name in TABLES:
        source.execute(f"CREATE TABLE {name} (id serial PRIMARY KEY, v int); "
                       f"INSERT INTO {name} (v) SELECT generate_series(1, 50)")
    target, states, left, overtaken = connect(ports[1], "restored"), [state_of(source)], [], 0
    for number in range(by_tier(6, 100)):
        path, stop, first = str(cluster.directory / f"dump{number}"), threading.Event(), len(states) - 1
        with ThreadPoolExecutor() as pool:
            migrations = pool.submit(migrate, source, choice, left, states, stop)
            try:
                tool("pg_dump", ports[number % 3], "cairn", "-Fd", "-f", path, "-j", str(1 + number % 2), "--no-sync")
            finally:
                stop.set()
            migrations.result()
        tool("pg_restore", ports[1], "restored", "--single-transaction", path)
        restored = state_of(target)
        nearest = min(range(first, len(states)), key=lambda at: len(states[at] ^ restored))
        assert restored == states[nearest], f"dump {number} differs by {states[nearest] ^ restored}"
        overtaken += nearest < len(states) - 1
        for name in TABLES:  # its sequence is not behind its rows
            target.execute(f"SET LOCAL search_path = app, attic, cellar; INSERT INTO {name} DEFAULT VALUES")
        target.execute("DROP SCHEMA IF EXISTS app, attic, cellar CASCADE")
    print(f"{len(states)} states; migrations have followed the snapshots of {overtaken} dumps")
    assert overtaken != 0


with shared_cluster(sys.argv[1]) as borrowed:
    main(borrowed)

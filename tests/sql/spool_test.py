#!/usr/bin/python3
"""What a statement or a transaction keeps for later goes to a temporary file, which only temp_file_limit bounds.

Each case keeps many times cairn.statement_memory. It runs without a limit, and then under one that it has to meet.
"""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster, wait_until
from statements import connect, fails, run

ROWS = 3000
SUM = ROWS * (ROWS + 1) // 2
KEY = "g || repeat('k', 400)"
WIDE = f"SELECT g, {KEY} FROM generate_series(1, {ROWS}) g"
SCHEMA = f"""
CREATE TABLE item (id int PRIMARY KEY, name text UNIQUE);
CREATE TABLE seen (id bigint);
INSERT INTO item {WIDE};
CREATE FUNCTION count_row() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    ASSERT new.name LIKE new.id || 'k%' AND (tg_op = 'INSERT' OR old.id = new.id);
    PERFORM set_config('test.sum', (current_setting('test.sum')::bigint + new.id)::text, true);
    RETURN NULL; END $$;
CREATE FUNCTION count_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    PERFORM set_config('test.sum', sum(id)::text, true) FROM before JOIN after USING (id, name);
    RETURN NULL; END $$;
CREATE FUNCTION by_query() RETURNS SETOF item LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY TABLE item; END $$;
CREATE FUNCTION by_next() RETURNS TABLE (id int, name text) LANGUAGE plpgsql AS $$ BEGIN
    FOR g IN 1..{ROWS} LOOP id := g; name := {KEY}; RETURN NEXT; END LOOP; END $$;
CREATE FUNCTION in_sql() RETURNS SETOF item VOLATILE LANGUAGE sql AS 'SELECT 1; TABLE item';
CREATE FUNCTION by_loop() RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE r record; total bigint := 0; BEGIN
    FOR r IN UPDATE item SET name = name RETURNING * LOOP total := total + r.id; END LOOP; RETURN total; END $$;
"""
ROW_TRIGGER = "CREATE TRIGGER t AFTER INSERT OR UPDATE ON item FOR EACH ROW EXECUTE FUNCTION count_row()"
DEFERRED_TRIGGER = ("CREATE CONSTRAINT TRIGGER t AFTER UPDATE ON item INITIALLY DEFERRED "
                    "FOR EACH ROW EXECUTE FUNCTION count_row()")
UPDATE = "UPDATE item SET name = name"
COUNTED = "SELECT current_setting('test.sum')::bigint"
CHILD = "CREATE TABLE child (id int, name text REFERENCES item (name) {})"
CHILDREN = "INSERT INTO child TABLE item"
OF_CHILDREN = "SELECT sum(id) FROM child"
# The first column of the last statement's rows adds up to SUM.
CASES = {
    "row triggers": [ROW_TRIGGER, UPDATE, COUNTED],
    "MERGE": [ROW_TRIGGER, f"MERGE INTO item USING generate_series(1, {ROWS}) g ON id = g "
              "WHEN MATCHED THEN UPDATE SET name = name", COUNTED],
    "deferred triggers": [DEFERRED_TRIGGER, UPDATE, "SET CONSTRAINTS ALL IMMEDIATE", COUNTED],
    "transition tables": ["CREATE TRIGGER t AFTER UPDATE ON item REFERENCING OLD TABLE before NEW TABLE after "
                          "EXECUTE FUNCTION count_rows()", UPDATE, COUNTED],
    "foreign keys": [CHILD.format(""), CHILDREN, OF_CHILDREN],
    "deferred foreign keys": [CHILD.format("INITIALLY DEFERRED"), CHILDREN, "SET CONSTRAINTS ALL IMMEDIATE",
                              OF_CHILDREN],
    "ON UPDATE CASCADE": [CHILD.format("ON UPDATE CASCADE"), CHILDREN, "UPDATE item SET name = name || '!'",
                          OF_CHILDREN + " WHERE name LIKE '%!'"],
    "ON DELETE SET NULL": [CHILD.format("ON DELETE SET NULL"), CHILDREN, "DELETE FROM item",
                           OF_CHILDREN + " WHERE name IS NULL"],
    "deferrable unique keys": ["CREATE TABLE child (id int, name text UNIQUE DEFERRABLE)", CHILDREN, OF_CHILDREN],
    "exclusion constraints": ["CREATE TABLE child (id int, name text PRIMARY KEY, EXCLUDE (id WITH =))", CHILDREN,
                              OF_CHILDREN],
    "RETURNING": [UPDATE + " RETURNING *"],
    "WITH that changes rows": [f"WITH u AS ({UPDATE} RETURNING *) SELECT sum(id), max(name) FROM u"],
    "WITH RECURSIVE": ["WITH RECURSIVE r (id, name, n) AS (SELECT *, 1 FROM item UNION ALL "
                       "SELECT id, name, n + 1 FROM r WHERE n < 3) SELECT sum(id), max(name) FROM r WHERE n = 3"],
    "RETURN QUERY": ["SELECT sum(id) FROM by_query()"],
    "RETURN NEXT": ["SELECT sum(id) FROM by_next()"],
    "functions in SQL": ["SELECT sum((f).id) FROM (SELECT in_sql() f) s"],
    "FOR": ["SELECT by_loop()"],
    "a cursor beside a query": ["DECLARE c CURSOR FOR TABLE item", "SELECT 1 FROM seen", "FETCH ALL c"],
    "SCROLL": ["DECLARE c SCROLL CURSOR FOR TABLE item", "MOVE ALL c", "FETCH BACKWARD ALL c"],
}


def spilled_bytes():
    return node.metric("cairn_project_spill_bytes")


def begin(limit):
    run(session, f"BEGIN; SET LOCAL test.sum = 0; SET LOCAL temp_file_limit = '{limit}'")


def check_cases():
    for name, statements in CASES.items():
        begin("-1")
        rows = [run(session, statement) for statement in statements][-1]
        assert sum(row[0] for row in rows) == SUM, name
        run(session, "ROLLBACK")
        begin("32kB")
        assert fails(session, ";".join(statements)) == "53400", name
        run(session, "ROLLBACK")


def check_held_cursor():
    run(session, f"DECLARE held SCROLL CURSOR WITH HOLD FOR {WIDE}")
    for position in (ROWS, 1, ROWS - 1, ROWS // 2, ROWS - 400, ROWS - 399):
        assert run(session, f"FETCH ABSOLUTE {position} held") == [(position, f"{position}{'k' * 400}")]
    run(session, "CLOSE held")


def check_violations_are_found_in_the_file():
    for options in ("", "INITIALLY DEFERRED"):
        assert fails(session, f"{CHILD.format(options)}; {CHILDREN} UNION ALL SELECT 0, 'none' "
                              "UNION ALL TABLE item") == "23503"


def check_savepoints_cut_the_spools():
    """The limit has room for what is kept and for one attempt, but not for two."""
    begin("10MB")
    run(session, f"{DEFERRED_TRIGGER}; {CHILD.format('INITIALLY DEFERRED')}; {UPDATE}; {CHILDREN}")
    for attempt in range(1, 5):
        run(session, f"{UPDATE} WHERE id = {attempt}; SAVEPOINT s")
        run(session, f"{UPDATE}; INSERT INTO child SELECT 0, repeat('x', 400) FROM item; ROLLBACK TO s")
    assert fails(session, f"{UPDATE}; {UPDATE}") == "53400"
    run(session, "ROLLBACK TO s")
    for _ in range(2):  # the rollback makes the events due again
        run(session, "SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL IMMEDIATE")
        assert run(session, COUNTED) == [(SUM + 1 + 2 + 3 + 4,)]
        run(session, "ROLLBACK TO s")
    run(session, "COMMIT")
    assert run(session, OF_CHILDREN) == [(SUM,)]


with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]
    session = connect(node.port)
    run(session, SCHEMA + "SET cairn.statement_memory = '512kB'")
    check_cases()
    check_held_cursor()
    check_violations_are_found_in_the_file()
    check_savepoints_cut_the_spools()
    wait_until(lambda: spilled_bytes() == 0, "all temporary files are closed")

#!/usr/bin/python3
"""Statements that need few rows read few, at two sizes of their table, and give the rows of a plan without indexes."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it compares answers
import sys

from cluster import Cluster
from oracle import connect
from reads import count_table_reads, run

SIZES = (12000, 36000)  # enough for column segments
SCHEMA = """
    CREATE ROLE member;
    CREATE TYPE stage AS ENUM ('open', 'late', 'done');
    CREATE TABLE task (id int PRIMARY KEY, team int, author int, due int, stage stage, name text, labels int[],
        starred bool, shown bool);
    CREATE INDEX ON task (id) WHERE starred; CREATE INDEX ON task (id) WHERE shown = false;
    CREATE INDEX ON task (team, due); CREATE INDEX ON task (author); CREATE INDEX ON task (due);
    CREATE INDEX ON task (stage); CREATE INDEX ON task (lower(name)); CREATE INDEX ON task USING gin (labels);
    CREATE TABLE note (id int PRIMARY KEY, task int); CREATE INDEX ON note (task);
    CREATE TABLE visit (at int, task int) PARTITION BY RANGE (at); CREATE INDEX ON visit (at);
    CREATE TABLE visit_1 PARTITION OF visit FOR VALUES FROM (MINVALUE) TO (6000);
    CREATE TABLE visit_2 PARTITION OF visit FOR VALUES FROM (6000) TO (50000);
    CREATE TABLE visit_3 PARTITION OF visit FOR VALUES FROM (50000) TO (MAXVALUE);
    CREATE TABLE tagged (tag int, task int, PRIMARY KEY (tag, task));
    CREATE TABLE seat (person int, team int, since int, PRIMARY KEY (person, team));
    INSERT INTO seat SELECT g / 2, g, 0 FROM generate_series(1, 1000) g;
    CREATE TABLE crew (id int PRIMARY KEY); INSERT INTO crew SELECT generate_series(0, 1000);
    CREATE VIEW busy AS SELECT task FROM note WHERE id > 0;
    CREATE FUNCTION me() RETURNS int LANGUAGE sql STABLE AS $$SELECT current_setting('app.me')::int$$;
    CREATE FUNCTION is_admin() RETURNS bool LANGUAGE sql STABLE AS 'SELECT me() = 0';
    CREATE FUNCTION my_teams() RETURNS SETOF int LANGUAGE sql STABLE SECURITY DEFINER
        AS 'SELECT team FROM seat WHERE person = me()';
    CREATE FUNCTION folded(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower($1)';
    CREATE FUNCTION first_due(wanted int) RETURNS SETOF int LANGUAGE plpgsql AS $$DECLARE r record; BEGIN
        FOR r IN SELECT * FROM task ORDER BY id LOOP UPDATE task SET due = -1
        WHERE id = r.id + 70; RETURN NEXT r.due; EXIT WHEN r.id = wanted; END LOOP; END$$;
    CREATE FUNCTION all_notes() RETURNS refcursor LANGUAGE plpgsql AS $$DECLARE c refcursor = 'c'; n note; BEGIN
        OPEN c FOR SELECT * FROM note ORDER BY id; FETCH c INTO n; DELETE FROM note WHERE id = 90; RETURN c; END$$;
    CREATE FUNCTION last_task() RETURNS int LANGUAGE sql STABLE AS 'SELECT id FROM task ORDER BY due DESC, id DESC';
    CREATE FUNCTION next_task() RETURNS text LANGUAGE plpgsql AS $$DECLARE t task; BEGIN
        SELECT * INTO t FROM task WHERE shown ORDER BY due, id; RETURN t.name; END$$;
    PREPARE sorted (text) AS SELECT id FROM task
        ORDER BY CASE WHEN $1 = 'name' THEN name END, CASE $1 WHEN 'due' THEN due END DESC, id DESC LIMIT 5;
    PREPARE labelled (int[]) AS SELECT id FROM task WHERE labels @> $1 ORDER BY id DESC LIMIT 3;
    PREPARE due_for (int, int[]) AS SELECT t.id FROM seat s JOIN task t ON t.team = s.since
        WHERE person = $1 AND due = ANY ($2);
    GRANT ALL ON task, note, seat, busy TO member;
    ALTER TABLE task ENABLE ROW LEVEL SECURITY; ALTER TABLE note ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own ON task USING (false);
    CREATE POLICY own ON note USING (EXISTS (SELECT FROM task WHERE id = note.task));
    SET app.me = 7"""
# A team has 5 tasks, but team 0 has a tenth of all. An author has 3. Few tasks are open, and only old ones.
ROWS = """
    INSERT INTO task SELECT g, CASE WHEN g > 5000 AND g % 10 = 0 THEN 0 ELSE g / 5 + 1 END, g / 3, g / 2,
        CASE WHEN g <= 8 THEN 'open' ELSE 'done' END::stage, 'Task ' || g, ARRAY[g / 4, -1 - g % 2], g < 5, g > 4
        FROM {0};
    INSERT INTO note SELECT g, g FROM {0};
    INSERT INTO visit SELECT g, g FROM {0};
    INSERT INTO tagged SELECT g % 50, g FROM {0};
    ANALYZE"""
MY_TEAMS = "team IN (SELECT team FROM seat WHERE person = me())"
SEATED = "EXISTS (SELECT FROM seat s WHERE s.team = task.team AND s.person = (SELECT me()) AND s.since < task.id)"


def under(policy, sql="TABLE task"):
    return f"ALTER POLICY own ON task USING ({policy}); SET LOCAL ROLE member; {sql}"


# Statements, the rows that they give, and how many they may read.
COUNTED = [
    (under(MY_TEAMS), 10, 20),
    (under(SEATED), 10, 30),
    (under("team IN (SELECT my_teams())"), 10, 20),
    (under("(team, 0) IN (SELECT team, since FROM seat WHERE person = me())"), 10, 20),
    (under(f"author = me() OR {SEATED}"), 13, 40),
    (under(MY_TEAMS, "SELECT * FROM task WHERE 1 / (id - 8) < 1 ORDER BY id DESC LIMIT 3"), 3, 20),
    (under(MY_TEAMS, "UPDATE task SET name = '' RETURNING id"), 10, 30),
    (under(MY_TEAMS, "TABLE note"), 10, 60),
    (under(f"is_admin() OR {MY_TEAMS}"), 10, 20),
    (under("author = me() OR is_admin()", "SELECT * FROM task ORDER BY due DESC, id DESC LIMIT 5"), 3, 10),
    (under("author = me() OR is_admin()", "SET LOCAL app.me = 0; SELECT * FROM task ORDER BY id DESC LIMIT 5"), 5, 40),
    (under("is_admin()"), 0, 0),
    (under("id IN (SELECT task FROM public.busy)", "SELECT * FROM task WHERE author = 7 AND 1 / id = 0"), 3, 10),
    (under(f"current_setting('app.x', true) IS NOT NULL AND {MY_TEAMS.replace('me()', '1 / (me() - 7)')}"), 0, 0),
    (f"SELECT * FROM task WHERE author = 7 OR {MY_TEAMS} ORDER BY id DESC LIMIT 20", 13, 30),
    (f"SELECT * FROM task WHERE author = 7 OR {SEATED}", 13, 40),
    ("SELECT * FROM task WHERE due < 99 OR (due = 99 AND id < 199) ORDER BY due DESC, id DESC LIMIT 5", 5, 40),
    ("""SELECT * FROM task WHERE (due = (SELECT 5000) AND id >= 10001) OR due > (SELECT 5000)
        ORDER BY due, id LIMIT 5""", 5, 40),
    ("SELECT * FROM task WHERE (team, due) > (0, 5900) ORDER BY team, due LIMIT 30", 30, 100),
    ("SELECT * FROM task WHERE (stage, id) < ('done', 12) ORDER BY stage DESC, id DESC LIMIT 5", 5, 80),
    ("SELECT * FROM task WHERE starred = true", 4, 4),
    ("SELECT * FROM task WHERE NOT shown", 4, 4),
    ("SELECT * FROM task WHERE (author = 7) = true", 3, 3),
    ("SELECT * FROM crew c LEFT JOIN task t ON t.team = c.id WHERE (t.id = 5 AND name > '') OR due = 9", 3, 10),
    ("SELECT min(n), max(n) FROM (SELECT due FROM task UNION ALL SELECT id FROM note) u (n)", 1, 10),
    ("WITH t AS NOT MATERIALIZED (TABLE task) SELECT * FROM t a JOIN t b ON b.id = a.due WHERE a.id = 9", 1, 2),
    ("SELECT * FROM task t JOIN tagged g ON g.task = t.id WHERE tag = 7 ORDER BY t.id DESC LIMIT 10", 10, 80),
    ("""SELECT t.id FROM task t JOIN crew c ON c.id = t.team JOIN note n ON n.id = t.id WHERE c.id = 0
        ORDER BY due DESC LIMIT 5""", 5, 80),
    ("""SELECT t.id FROM (VALUES (0), (1)) v (n), LATERAL (SELECT id FROM task WHERE team = n
        ORDER BY due DESC, name LIMIT 3) t""", 6, 80),
    ("SELECT * FROM task WHERE labels @> '{7}' ORDER BY id DESC LIMIT 3", 3, 10),
    ("SELECT * FROM task WHERE labels @> '{-1}' ORDER BY id DESC LIMIT 3", 3, 40),
    ("SELECT * FROM task WHERE labels && '{-2}' AND shown ORDER BY due DESC, name LIMIT 3", 3, 80),
    ("SELECT * FROM task WHERE labels @> '{-1, -2}' ORDER BY id DESC LIMIT 3", 0, 80),
    ("EXECUTE labelled ('{-1}')", 3, 40),
    ("EXECUTE labelled ('{7}')", 3, 10),
    ("SELECT * FROM crew c JOIN tagged g ON g.tag = c.id WHERE c.id IN (7, 8) AND task IN (7, 57, 58, 9)", 3, 10),
    ("SELECT t.id FROM seat s JOIN task t ON t.team = s.since WHERE person = 7 AND due IN (2600, 2605)", 4, 10),
    ("EXECUTE due_for (7, '{2600, 2605, NULL}')", 4, 10),
    ("SELECT * FROM task WHERE due < ANY (ARRAY[2, NULL, 4])", 7, 10),
    ("SELECT * FROM task WHERE due <= ALL ('{9, 2, 4}')", 5, 10),
    ("SELECT * FROM task WHERE due < ALL ('{9, NULL}')", 0, 20),
    ("SELECT * FROM task WHERE id < 9 AND due >= ANY (ARRAY[me(), me() - 4])", 3, 10),
    ("SELECT * FROM task WHERE id < 9 AND due > ALL ('{}')", 8, 10),
    ("SELECT * FROM task WHERE due < ANY (ARRAY[me() - 5, me() - 4]) ORDER BY due, id LIMIT 9", 5, 10),
    ("SELECT * FROM task WHERE id > (SELECT max(id) - 5 FROM task)", 5, 10),
    ("SELECT * FROM task t JOIN note n ON n.task = t.id WHERE (SELECT max(due) - 2 FROM task) < due", 3, 10),
    # Workers that are forced on a scan read ahead of the one row that EXISTS wants.
    ("SET LOCAL cairn.distribute = auto; SELECT EXISTS (SELECT name, count(*) FROM task GROUP BY name)", 1, 40),
    ("SELECT 1 WHERE EXISTS (SELECT FROM task WHERE id < 0 GROUP BY ROLLUP (name))", 1, 10),
    ("SELECT id FROM crew c WHERE id < 4 AND EXISTS (SELECT FROM task WHERE team = c.id GROUP BY name)", 4, 40),
    ("SELECT * FROM crew c WHERE id IN (1, 2) AND EXISTS (SELECT FROM task WHERE team = c.id GROUP BY team "
     "HAVING count(*) > 4)", 1, 20),
    ("SELECT * FROM task WHERE stage = 'open'::text::stage ORDER BY id DESC LIMIT 3", 3, 40),
    ("""SELECT id FROM task t WHERE NOT EXISTS (SELECT FROM task r WHERE r.author = t.id)
        ORDER BY id DESC LIMIT 150""", 150, 500),
    ("SELECT * FROM task WHERE folded(name) = 'task 7'", 1, 1),
    ("""WITH first AS MATERIALIZED (SELECT id FROM task ORDER BY id LIMIT 1000)
        SELECT * FROM first WHERE random() < 2 LIMIT 1""", 1, 40),
    ("DECLARE c SCROLL CURSOR FOR SELECT * FROM task ORDER BY due, id; FETCH 100 c; FETCH BACKWARD 50 c", 150, 256),
    ("SELECT * FROM first_due(100) due WHERE due >= 0", 100, 500),
    ("SELECT all_notes(); DELETE FROM note WHERE id = 91; MOVE 88 c; FETCH 2 c; FETCH BACKWARD 1 c", 4, 400),
    ("SELECT last_task(), next_task()", 1, 40),
    ("SELECT * FROM task WHERE stage = 'done' ORDER BY stage, due DESC, id DESC LIMIT 5", 5, 40),
    ("SELECT * FROM task WHERE shown ORDER BY author, shown DESC, id LIMIT 5", 5, 40),
    ("SELECT 'task' kind, t.id FROM task t JOIN note n ON n.id = t.id ORDER BY kind, due, t.id LIMIT 5", 5, 80),
    ("SELECT * FROM task WHERE stage IN ('open', 'done') ORDER BY stage DESC, id DESC LIMIT 5", 5, 40),
    ("SELECT * FROM visit WHERE at < 6", 5, 10),
    ("SELECT * FROM visit WHERE at <= 5 OR at > 36000", 5, 10),
    ("EXECUTE sorted ('due')", 5, 40),
    ("""SELECT t.id FROM task t LEFT JOIN task r ON r.author = t.id WHERE r.id IS NULL
        ORDER BY t.id DESC LIMIT 10""", 10, 80),
    ("SELECT * FROM task WHERE lower(name) SIMILAR TO 'task 777%'", 11, 20),
    ("SELECT * FROM task WHERE lower(name) ~ '^task 777 ?$'", 1, 20),
]


def count(cairn, sql, setup="BEGIN"):
    read, rows = count_table_reads(cairn, setup, *sql.split(";"), "ROLLBACK")
    return read, rows if "ORDER BY" in sql and "LATERAL" not in sql else sorted(rows)


def main():
    failures = []
    with Cluster(sys.argv[1], aged=False) as cluster:  # it creates a role, and splits would change the counts
        cairn = connect(cluster.port)
        for sql in SCHEMA.split(";\n"):
            run(cairn, sql)
        for first, last in zip((0, *SIZES), SIZES):
            for sql in ROWS.format(f"generate_series({first + 1}, {last}) g").split(";\n"):
                run(cairn, sql)
            for sql, row_count, read_max in COUNTED:
                read, rows = count(cairn, sql)
                if len(rows) != row_count or read > read_max:
                    failures.append(f"{sql}: gave {len(rows)} of {last} rows, and read {read}")
                if last == SIZES[0]:
                    plainly = "BEGIN; SET LOCAL cairn.rewrites = off; SET LOCAL enable_indexscan = off"
                    assert rows == count(cairn, sql, plainly)[1], sql
    assert not failures, "\n".join(failures)


if __name__ == "__main__":
    main()

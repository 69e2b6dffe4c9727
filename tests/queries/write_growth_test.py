#!/usr/bin/python3
"""The work of large changes and of loops in routines is linear in their size, and independent of the table's."""
# SPDX-License-Identifier: Apache-2.0
import re
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from oracle import ask, connect
from reads import count_table_reads, run

PURGED, APPENDS, DUPLICATES, CHECKS = 15000, 20000, 1000, 300
UPSERTS, PARTITIONS = 2000, 600
SIZES = (20000, 40000)
ROWS_PER_REQUEST = 40  # at least, on average: a request for each topic would give 12
SCHEMA = """
    CREATE TABLE event (id int PRIMARY KEY, at int, body text); CREATE INDEX ON event (at);
    CREATE TABLE team (id int PRIMARY KEY);
    CREATE TABLE topic (id int PRIMARY KEY, team int REFERENCES team ON DELETE CASCADE); CREATE INDEX ON topic (team);
    CREATE TABLE post (id int PRIMARY KEY, topic int REFERENCES topic ON DELETE CASCADE,
        quotes int REFERENCES topic ON DELETE SET NULL); CREATE INDEX ON post (topic); CREATE INDEX ON post (quotes)"""
# The order of `at` scatters the rows. A team has 100 topics. A topic has 10 posts, and one of another team quotes it.
ROWS = """
    INSERT INTO event SELECT {0} + g * 7919 % ({1} - {0}), {0} + g, 'body' FROM generate_series(0, {1} - {0} - 1) g;
    INSERT INTO team SELECT generate_series({0} / 1000, {1} / 1000 - 1);
    INSERT INTO topic SELECT g, g / 100 FROM generate_series({0} / 10, {1} / 10 - 1) g;
    INSERT INTO post SELECT g, g / 10, CASE WHEN g % 10 = 0 AND g >= 10000 THEN g / 10 - 1000 END
        FROM generate_series({0}, {1} - 1) g;
    ANALYZE"""
# Statements, and the rows that they change.
CHANGES = [
    (f"DELETE FROM event WHERE at < {PURGED}", PURGED),
    ("DELETE FROM team WHERE id < 5", 5 + 500 + 5000 + 500),
]
# A variable, a step that makes it grow, and its size afterwards.
LOOPS = [
    ("v int[]", "v := v || i", "cardinality(v)"),
    ("v text[] := '{}'", "v := array_append(v, 'item ' || i)", "cardinality(v)"),
    ("v int[]", "v := array_cat(v, ARRAY[i])", "cardinality(v)"),
    ("v int[]", "v[i] := i", "cardinality(v)"),
    ("v text := ''", "v := v || 'item ' || lpad(i::text, 14) || ','", "length(v) / 20"),
    ("v varchar := ''", "v := v || lpad(i::text, 20)", "length(v) / 20"),
]


def check_changes(node, cairn):
    def requests(sql):
        before = node.metric("cairn_transaction_reads_total")
        run(cairn, f"BEGIN; {sql}; ROLLBACK")
        asked = node.metric("cairn_transaction_reads_total") - before
        print(f"{sql}: {asked} requests")
        return asked

    for sql, changed in CHANGES:
        read, _ = count_table_reads(cairn, "BEGIN", sql, "ROLLBACK")
        assert changed <= read <= 1.4 * changed, (sql, read)
        # The metric also counts the reads of background work, such as sampling statistics. That only adds, and ends.
        wait_until(lambda: requests(sql) <= changed / ROWS_PER_REQUEST, "the statement takes few requests")


def check_upserts(node, cairn):
    """Half of the rows exist. A request for each would be a round trip for each."""
    columns = "(id int PRIMARY KEY, code text, n int)"
    run(cairn, f"""CREATE TABLE seen {columns}; CREATE UNIQUE INDEX ON seen (lower(code));
                   CREATE TABLE parts {columns} PARTITION BY HASH (id);
                   CREATE TABLE parts_0 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 0);
                   CREATE TABLE parts_1 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 1);
                   INSERT INTO seen SELECT g, 'c' || g, 1 FROM generate_series(2, {UPSERTS}, 2) g;
                   INSERT INTO parts TABLE seen""")

    def reads_and_locks():
        return node.metric("cairn_reads_total") + node.metric("cairn_reads_here_total")

    def requests(table, action, total):
        before = reads_and_locks()
        run(cairn, f"BEGIN; INSERT INTO {table} AS t SELECT g, 'c' || g, 1 FROM generate_series(1, {UPSERTS}) g "
                   f"ON CONFLICT {action}")
        asked = reads_and_locks() - before
        assert asked >= 3, asked  # one for each batch
        print(f"{table} ON CONFLICT {action}: {asked} requests")
        assert run(cairn, f"SELECT count(*), sum(n) FROM {table}") == [(str(UPSERTS), str(total))], action
        run(cairn, "ROLLBACK")
        return asked

    update = "DO UPDATE SET n = t.n + excluded.n"
    for case in (("seen", "DO NOTHING", UPSERTS), ("seen", f"(id) {update}", UPSERTS * 3 // 2),
                 ("seen", f"(lower(code)) {update}", UPSERTS * 3 // 2), ("parts", "DO NOTHING", UPSERTS),
                 ("parts", f"(id) {update}", UPSERTS * 3 // 2)):
        wait_until(lambda: requests(*case) <= UPSERTS / ROWS_PER_REQUEST, "the upsert takes few requests")


def check_sizes(node, cairn):
    """A large table is measured again only once it has changed."""
    def measure():
        before = node.metric("cairn_transaction_reads_total")
        return int(run(cairn, "SELECT pg_total_relation_size('post')")[0][0]), \
            node.metric("cairn_transaction_reads_total") - before

    size, requests = measure()
    wait_until(lambda: measure()[1] <= requests / 4, "the size is remembered")
    assert measure()[0] == size
    run(cairn, "DELETE FROM post WHERE id % 10 = 1")
    assert 0.85 * size < measure()[0] < 0.95 * size


def check_partitions(node, cairn):
    """A statement does not look at the partitions that it prunes, also while it is planned."""
    def looks_at_all(sql, rows):
        logged = len(node.log.read_text())
        assert run(cairn, sql) == rows, sql
        return "sql.many_lookups" in node.log.read_text()[logged:]

    for key, bound in (("RANGE", "FROM (%1$s) TO (%1$s + 1)"), ("LIST", "IN (%1$s, -1 - %1$s)"),
                       ("HASH", f"WITH (MODULUS {PARTITIONS}, REMAINDER %1$s)")):
        run(cairn, f"""BEGIN; CREATE TABLE days (day int, id int, n int, PRIMARY KEY (day, id))
            PARTITION BY {key} (day);
            DO $$BEGIN FOR i IN 0..{PARTITIONS - 1} LOOP
            EXECUTE format('CREATE TABLE days_%s PARTITION OF days FOR VALUES {bound}', i); END LOOP; END$$;
            INSERT INTO days SELECT 100, g, g FROM generate_series(1, 50) g;
            PREPARE of_{key} AS SELECT id FROM days WHERE day = $1 ORDER BY id DESC LIMIT 1;
            EXECUTE of_{key} (100); SELECT FROM days ORDER BY day LIMIT 1""")
        statements = [("INSERT INTO days VALUES (7, 1, 1), (100, 51, 0) RETURNING day", [("7",), ("100",)]),
                      ("UPDATE days SET n = n + 1 WHERE day = 7 RETURNING n", [("2",)]),
                      ("SELECT sum(n) FROM days WHERE day IN (7, 8, 100)", [("1277",)]),
                      ("DELETE FROM days WHERE day = 7 AND id = 1 RETURNING n", [("2",)]),
                      ("SELECT id FROM days WHERE day = 100 ORDER BY id LIMIT 1", [("1",)]),
                      (f"EXECUTE of_{key} (100)", [("51",)])]
        if key != "HASH":
            statements.append(("SELECT count(*) FROM days WHERE day >= 100 AND day < 102", [("51",)]))
        for sql, rows in statements:
            assert not looks_at_all(sql, rows), (key, sql)
        read, _ = count_table_reads(cairn, f"EXECUTE of_{key} (100)")
        assert read < 10, (key, read)
        assert looks_at_all("CREATE TABLE other (day int) PARTITION BY LIST (day); SELECT count(*) FROM days",
                            [("51",)])
        run(cairn, "ROLLBACK")


def check_caught_duplicates(node, cairn):
    """A duplicate has the locked rows read again, which must not happen for all of them each time."""
    before = node.metric("cairn_rows_hits_total")
    run(cairn, f"""DO $$BEGIN FOR i IN 1..{DUPLICATES} LOOP
                   BEGIN INSERT INTO event VALUES (i);
                   EXCEPTION WHEN unique_violation THEN UPDATE event SET body = 'again' WHERE id = i; END;
                   END LOOP; END$$""")
    looked_up = node.metric("cairn_rows_hits_total") - before
    assert run(cairn, "SELECT count(*) FROM event WHERE body = 'again'") == [(str(DUPLICATES),)]
    print(f"{DUPLICATES} duplicates: {looked_up} keys looked up")
    assert DUPLICATES <= looked_up <= 100 * DUPLICATES, looked_up


def check_deferred_constraints(cairn):
    """SET CONSTRAINTS checks a row once, unless a rollback has undone that check."""
    run(cairn, "CREATE TABLE draft (team int REFERENCES team DEFERRABLE INITIALLY DEFERRED)")
    check = "SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED"
    read, _ = count_table_reads(cairn, f"""DO $$BEGIN FOR i IN 1..{CHECKS} LOOP
        INSERT INTO team VALUES (-i); INSERT INTO draft VALUES (-i); {check}; END LOOP; END$$""")
    assert CHECKS <= read <= 2 * CHECKS, read  # the commit checks them again
    for sql in (f"INSERT INTO draft VALUES (999); SAVEPOINT s; INSERT INTO team VALUES (999); {check}; ROLLBACK TO s",
                f"INSERT INTO draft VALUES (39); {check}; DELETE FROM team WHERE id = 39"):
        run(cairn, f"BEGIN; {sql}")
        assert ask(cairn, check).sqlstate == "23503", sql
        run(cairn, "ROLLBACK")


def check_loops(node, cairn):
    for variable, step, size in LOOPS:
        logged = len(node.log.read_text())
        run(cairn, f"""DO $$DECLARE {variable}; BEGIN FOR i IN 1..{APPENDS} LOOP {step}; END LOOP;
                       ASSERT {size} = {APPENDS}; END$$""")
        (copied,) = re.findall(r"routine.copied bytes=(\d+)", node.log.read_text()[logged:])
        print(f"{step}: copied {copied} bytes")
        assert int(copied) <= 200 * APPENDS, (step, copied)


def check_large_documents(node, cairn):
    """A member of a large jsonb is found at once, so no worker is woken for it."""
    def wakings():
        threads = [status.read_text() for status in Path(f"/proc/{node.process.pid}/task").glob("*/status")]
        return sum(int(re.findall(r"\nvoluntary_ctxt_switches:\s+(\d+)", status)[0])
                   for status in threads if status.startswith("Name:\tvalues"))

    before = wakings()
    run(cairn, f"""DO $$DECLARE total int := 0;
                   items jsonb := (SELECT jsonb_agg(jsonb_build_object('n', 1)) FROM generate_series(1, {APPENDS}));
                   BEGIN FOR i IN 1..{APPENDS} LOOP
                   total := total + (items -> (jsonb_array_length(items) - i) ->> 'n')::int; END LOOP;
                   ASSERT total = {APPENDS}; END$$""")
    assert 0 < wakings() - before < 100, wakings() - before


def main():
    with Cluster(sys.argv[1], 1, ["--log-level", "debug"], aged=False) as cluster:  # splits would change the counts
        node, cairn = cluster.nodes[0], connect(cluster.port)
        run(cairn, SCHEMA)
        for first, last in zip((0, *SIZES), SIZES):
            for sql in ROWS.format(first, last).split(";\n"):
                run(cairn, sql)
            check_changes(node, cairn)
        check_upserts(node, cairn)
        check_partitions(node, cairn)
        check_sizes(node, cairn)
        check_caught_duplicates(node, cairn)
        check_deferred_constraints(cairn)
        check_loops(node, cairn)
        check_large_documents(node, cairn)


if __name__ == "__main__":
    main()

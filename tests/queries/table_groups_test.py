"""Table groups: Cairn advises them, their tables stay apart for locks and DDL, and they go with their last table."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as it would take a minute or more
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import WITHOUT_UNDO, Cluster, wait_until
from oracle import ask, connect

SCHEMA = """
CREATE TABLE shop (id int PRIMARY KEY, sold int);
CREATE TABLE "Sale" ("shop, id" bigint REFERENCES shop, id int, note text, PRIMARY KEY ("shop, id", id),
    UNIQUE ("shop, id", note));
CREATE TABLE visit (amount int, shop int);
INSERT INTO shop SELECT generate_series(1, 20), 0;
"""
ADVICE = "SELECT statement FROM cairn.advise_placement()"
GROUP_TABLES = "SELECT count(*) FROM cairn.tables WHERE name LIKE '%sql.1.%'"
LOCAL_INDEXES = "SELECT name FROM cairn.index_placements"


def rows(connection, sql, ordered=False):
    answer = ask(connection, sql, ordered)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def sell(connections, numbers):
    for n in numbers:
        shop = n % 20 + 1
        rows(connections[n % 3], f"""BEGIN; UPDATE shop SET sold = sold + 1 WHERE id = {shop};
            INSERT INTO "Sale" VALUES ({shop}, {n}, 'n{n}'); INSERT INTO visit VALUES ({1000 + n}, {shop}); COMMIT""")
        seen = rows(connections[(n + 1) % 3], f"""
            SELECT sold, (SELECT count(*) FROM visit WHERE shop = {shop}), count(*)
            FROM shop s, "Sale" WHERE s.id = {shop} AND "shop, id" = {shop} GROUP BY sold""")
        assert seen == [(str(n // 20 + 1),) * 3], (n, seen)


def check_whole(cairn, sales):
    for table in ("shop", '"Sale"', "visit"):
        assert rows(cairn, f"SELECT * FROM cairn.check_table('{table}')") == []
    for joins in ("auto", "shuffle", "broadcast"):
        rows(cairn, f"SET cairn.distribute = always; SET cairn.distributed_joins = {joins}")
        assert rows(cairn, """SELECT count(*) FROM "Sale" s JOIN visit v ON v.amount - 1000 = s.id
            JOIN shop ON shop.id = (v.amount % 20 + 1)""") == [(str(sales),)]
    rows(cairn, "RESET ALL")


def check_advice(connections):
    cairn = connections[0]
    rows(cairn, SCHEMA)
    assert rows(cairn, ADVICE) == []
    sell(connections, range(60))
    statements = [statement for statement, in rows(cairn, ADVICE, True)]
    rows(cairn, """CREATE INDEX by_note ON "Sale" (note)""")  # with it, no sale would stay in one partition
    assert len(statements) == 3 and "key = 'shop', colocate_with = 'public.shop'" in statements[2], statements
    rows(cairn, statements[0])
    assert rows(cairn, ADVICE, True) == [(statement,) for statement in statements[1:]]
    with ThreadPoolExecutor(1) as pool:
        selling = pool.submit(sell, [connect(connection.info.port) for connection in connections], range(60, 120))
        for statement in statements[1:]:
            rows(cairn, statement)
        selling.result()
    assert rows(cairn, ADVICE) == []
    assert rows(cairn, "SELECT DISTINCT partitioning, count(*) OVER (PARTITION BY table_name) FROM cairn.placements") \
        == [("group", "3")]
    assert rows(cairn, LOCAL_INDEXES) == [("Sale_shop, id_note_key",)]
    sell(connections, range(120, 140))
    check_whole(cairn, 140)


def check_rules(cairn):
    for sql, sqlstate in (("""INSERT INTO "Sale" VALUES (1, 0, 'other')""", "23505"),
                          ("""INSERT INTO "Sale" VALUES (1, 999, 'n0')""", "23505"),
                          ("""INSERT INTO "Sale" VALUES (77, 999, 'x')""", "23503"),
                          ("DELETE FROM shop WHERE id = 3", "23503"),
                          ("CREATE TABLE t (id int) WITH (key = 'id', partitioning = 'hash', colocate_with = 'shop')",
                           "22023")):
        assert ask(cairn, sql).sqlstate == sqlstate, sql
    rows(cairn, "ANALYZE")
    for table, count in (("shop", 20), ("visit", 140)):
        assert f"rows={count} " in rows(cairn, f"EXPLAIN SELECT * FROM {table}", True)[0][0]
    rows(cairn, "CREATE TABLE stay (shop int, EXCLUDE USING btree (shop WITH =))"
                "  WITH (key = 'shop', colocate_with = 'shop'); INSERT INTO stay VALUES (1)")
    assert ask(cairn, "INSERT INTO stay VALUES (1)").sqlstate == "23P01"
    rows(cairn, "DROP TABLE stay")
    rows(cairn, """CREATE SCHEMA "a.b"; CREATE TABLE "a.b"."c.d" (shop int) WITH (key = 'shop', colocate_with = 'shop');
        CREATE TABLE late (shop int NOT NULL) WITH (key = 'shop', colocate_with = 'a.b.c.d');
        INSERT INTO late VALUES (1), (2); CREATE UNIQUE INDEX late_key ON late (shop)""")
    rows(cairn, "ALTER TABLE late ADD PRIMARY KEY USING INDEX late_key")
    assert ask(cairn, "INSERT INTO late VALUES (2)").sqlstate == "23505"
    assert rows(cairn, "SELECT * FROM late WHERE shop = 2") == [("2",)]
    assert rows(cairn, "SELECT * FROM cairn.check_table('late')") == []
    rows(cairn, 'DROP TABLE late; DROP SCHEMA "a.b" CASCADE')


def check_a_distributed_query_reads_only_its_tables(cairn, other):
    for changed, sqlstate in ("UPDATE shop SET sold = sold", None), ("UPDATE visit SET amount = amount", "40001"):
        rows(cairn, "BEGIN ISOLATION LEVEL SERIALIZABLE; SET LOCAL cairn.distribute = always")
        assert "Gather" in str(rows(cairn, "EXPLAIN SELECT sum(amount) FROM visit"))
        rows(cairn, """SELECT sum(amount) FROM visit; UPDATE "Sale" SET note = note WHERE "shop, id" = 1 AND id = 0""")
        rows(other, changed)
        assert ask(cairn, "COMMIT").sqlstate == sqlstate, changed


def check_tables_stay_apart(cairn, other):
    rows(other, "BEGIN; LOCK TABLE visit")
    rows(cairn, "SET lock_timeout = '200ms'; UPDATE shop SET sold = sold")
    assert ask(cairn, "INSERT INTO visit VALUES (1, 1)").sqlstate == "55P03"
    rows(cairn, "RESET lock_timeout")
    rows(other, "TRUNCATE visit; ROLLBACK")
    rows(other, "SET cairn.bulk_threshold = 0; CREATE TABLE copied WITH (key = 'shop', colocate_with = 'visit') AS "
                "TABLE visit")
    rows(other, "TRUNCATE visit")
    rows(other, "INSERT INTO visit TABLE copied")
    rows(other, "CREATE INDEX CONCURRENTLY by_shop ON visit (shop, amount)")
    rows(other, "ALTER TABLE visit ALTER amount TYPE bigint; DROP TABLE copied; RESET ALL")
    assert len(rows(cairn, LOCAL_INDEXES)) == 2
    check_whole(cairn, 140)


def check_the_group_outlasts_its_first_table(cairn):
    def collected(sql, expected):
        return rows(cairn, f"CREATE TABLE passing (); DROP TABLE passing; {sql}") == [(expected,)]

    rows(cairn, "ALTER TABLE shop RESET (partitioning)")
    rows(cairn, """ALTER TABLE "Sale" SET (partitions = 2)""")
    assert rows(cairn, GROUP_TABLES) == [("2",)]
    rows(cairn, """ALTER TABLE "Sale" RESET (partitioning)""")
    wait_until(lambda: collected(GROUP_TABLES, "1"), "the second group has gone")
    assert rows(cairn, LOCAL_INDEXES) == [("by_shop",)]
    check_whole(cairn, 140)
    rows(cairn, "DROP TABLE visit")
    wait_until(lambda: collected(GROUP_TABLES, "0"), "the first group has gone")


with Cluster(sys.argv[1], 3, WITHOUT_UNDO) as cluster:  # it waits for a group's partitions to go
    clients = [connect(node.port) for node in cluster.nodes]
    check_advice(clients)
    check_rules(clients[1])
    check_a_distributed_query_reads_only_its_tables(clients[1], clients[2])
    check_tables_stay_apart(clients[1], clients[2])
    check_the_group_outlasts_its_first_table(clients[2])

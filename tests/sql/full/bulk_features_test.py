#!/usr/bin/python3
"""Bulk runs on three nodes, where they meet PARTITION BY, triggers and routines."""
# SPDX-License-Identifier: Apache-2.0
import random
from concurrent.futures import ThreadPoolExecutor

from bulk import PLACEMENTS, ROWS, BulkCase, Pipe, Session, main
from cluster import wait_until


class FeatureTest(BulkCase):
    def test_foreign_keys_that_are_switched_off(self):
        self.sql("CREATE TABLE no_kinds (id int PRIMARY KEY)")
        for switch in "ALTER TABLE {} DISABLE TRIGGER ALL", "SET session_replication_role = replica":
            table = self.table(kind="kind int REFERENCES no_kinds")
            self.sql(switch.format(table))
            self.sql.copy(table, range(ROWS))
            self.assertEqual(self.sql(f"SELECT count(*) FROM {table}"), [(ROWS,)])

    def routed_table(self, placement=""):
        BulkCase.count += 1
        name = f"t{BulkCase.count}"
        self.sql(f"""CREATE TABLE {name} (id int PRIMARY KEY, name int, kind int, filler text) PARTITION BY RANGE (id);
                     CREATE TABLE {name}_a PARTITION OF {name} FOR VALUES FROM (0) TO (1000) {placement};
                     CREATE TABLE {name}_rest PARTITION OF {name} DEFAULT PARTITION BY HASH (id);
                     CREATE TABLE {name}_b PARTITION OF {name}_rest FOR VALUES WITH (MODULUS 2, REMAINDER 0);
                     CREATE TABLE {name}_c PARTITION OF {name}_rest FOR VALUES WITH (MODULUS 2, REMAINDER 1);
                     CREATE INDEX ON {name} (name)""")
        return name

    def test_partition_by(self):
        for placement in PLACEMENTS:
            table = self.routed_table(placement)
            self.expect_error("23505", self.sql.copy, table, [*range(ROWS), 3])
            Session(1).copy(table, random.Random(1).sample(range(ROWS), ROWS))
            self.expect_loaded(2 * ROWS, "COPY through the parent")
            self.expect_rows(table, range(ROWS), Session(0))
            self.sql(f"TRUNCATE {table}_a")
            Session(1).copy(f"{table}_a", range(1000))
            self.expect_loaded(2000, "COPY into a partition")
            self.sql(f"INSERT INTO {table} SELECT id + {ROWS}, name - {ROWS}, 0, repeat('x', 40) FROM {table}_rest")
            self.expect_rows(table, [*range(ROWS), *range(ROWS + 1000, 2 * ROWS)])

    def test_a_partition_that_cannot_be_loaded(self):
        table = self.routed_table()
        self.sql(f"ALTER TABLE {table}_b ADD UNIQUE (name) DEFERRABLE")
        self.sql(f"ALTER TABLE {table}_a ADD FOREIGN KEY (kind) REFERENCES {table}_a")
        self.expect_error("23505", self.sql.copy, table, [*range(ROWS), *range(2000, 2010)])
        self.expect_error("23503", self.sql.copy, table, range(1, ROWS))
        self.sql.copy(table, range(ROWS))
        self.expect_rows(table, range(ROWS))

    def test_copy_through_the_parent_waits_for_a_load(self):
        for target in "{}", "{}_a":
            table, other, watcher = self.routed_table(), Session(0), Session(0)
            with ThreadPoolExecutor() as pool:
                second = []

                def start_second():
                    wait_until(lambda: watcher("SELECT 1 FROM cairn.locks WHERE range_end IS NOT NULL"), "it has begun")
                    second.append(pool.submit(other.copy, table, range(ROWS - 1, 899, -1)))
                    wait_until(lambda: watcher("SELECT 1 FROM cairn.locks WHERE NOT granted"), "the second one waits")

                self.sql.copy(target.format(table), Pipe(range(900), start_second))
                second[0].result()
            self.expect_rows(table, range(ROWS))

    def test_routines_and_triggers(self):
        table = self.table()
        self.sql(f"""CREATE FUNCTION negative(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN -i; END';
                     CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';
                     CREATE TRIGGER fixed BEFORE UPDATE ON {table} FOR EACH ROW EXECUTE FUNCTION refuse()""")
        Session(1)(f"INSERT INTO {table} SELECT g, negative(g), 0, repeat('x', 40) FROM generate_series(10, 2009) g")
        self.expect_loaded(4000, "INSERT")
        self.expect_rows(table, range(10, 2010))

    def test_ddl_inside_a_routine(self):
        table = self.table()
        self.sql.copy(table, range(ROWS))
        Session(1)(f"""SET enable_seqscan = off; DO $$ BEGIN
                           CREATE INDEX ON {table} (kind);
                           ASSERT (SELECT count(kind) FROM {table} WHERE kind >= 0) = {ROWS};
                           DELETE FROM {table} WHERE id = 0;
                       END $$""")
        self.expect_loaded(ROWS, "the index")
        self.expect_rows(table, range(1, ROWS))

    def test_a_volatile_routine_ends_the_load(self):
        self.sql("CREATE TABLE seen (rows bigint)")
        for placement in PLACEMENTS:
            table = self.table(placement)
            self.sql(f"""TRUNCATE seen; CREATE FUNCTION note_{table}() RETURNS bool LANGUAGE sql
                         AS 'INSERT INTO seen SELECT count(*) FROM {table} RETURNING true';
                         ALTER TABLE {table} ADD CHECK (CASE id WHEN 2000 THEN note_{table}() END)""")
            self.expect_error("23505", self.sql.copy, table, [*range(ROWS), 3])
            self.sql.copy(table, range(ROWS))
            self.assertEqual(self.sql("TABLE seen"), [(2000,)])
            self.sql(f"ALTER TABLE {table} ALTER kind TYPE bool USING CASE id WHEN 2500 THEN note_{table}() END")
            self.expect_rows(table, range(ROWS))

    def test_a_stable_routine_does_not_see_the_rows_of_its_copy(self):
        table = self.table()
        self.sql(f"""INSERT INTO {table} VALUES (-1, 1);
                     CREATE FUNCTION unseen() RETURNS bool STABLE LANGUAGE plpgsql
                     AS 'BEGIN RETURN NOT EXISTS (SELECT FROM {table} WHERE id = 0); END';
                     ALTER TABLE {table} ADD CHECK (CASE WHEN id % 100 = 0 THEN unseen() END)""")
        self.sql.copy(table, range(2 * ROWS))

    def test_progress_of_a_concurrent_index_build(self):
        table, watcher = self.table(), Session(0)
        self.sql.copy(table, range(ROWS))
        self.sql("""CREATE FUNCTION slow(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql
                    AS 'BEGIN IF i = 2500 THEN PERFORM pg_sleep(1000); END IF; RETURN i; END'""")
        with ThreadPoolExecutor() as pool:
            build = pool.submit(self.sql, f"CREATE INDEX CONCURRENTLY ON {table} (slow(id))")
            try:
                wait_until(lambda: watcher("SELECT 1 FROM pg_stat_progress_create_index WHERE tuples_done > 2000"),
                           "the rows are reported")
            finally:
                self.sql.connection.cancel()
            self.expect_error("57014", build.result)
        wait_until(lambda: not watcher("SELECT * FROM cairn.progress"), "the report is gone")

    def test_a_concurrent_index_build_holds_no_rows_while_it_waits(self):
        table, watcher, writer, holder = self.table(), Session(0), Session(1), Session(1)
        self.sql.copy(table, range(ROWS))
        self.sql("""CREATE FUNCTION held(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql
                    AS 'BEGIN IF i = 0 THEN PERFORM pg_advisory_xact_lock(1); END IF; RETURN i; END'""")

        def build_waits_for(session):
            return watcher("SELECT 1 FROM pg_stat_activity WHERE query LIKE 'CREATE INDEX%' "
                           f"AND {session.connection.get_backend_pid()} = ANY (pg_blocking_pids(pid))")

        self.sql("SET cairn.bulk_threshold = -1")  # only a build in batches locks rows
        holder("SELECT pg_advisory_lock(1)")
        with ThreadPoolExecutor() as pool:
            build = pool.submit(self.sql, f"CREATE INDEX CONCURRENTLY ON {table} (held(id))")
            try:
                wait_until(lambda: build_waits_for(holder), "the build is at the first row")
                writer(f"BEGIN; UPDATE {table} SET kind = 0 WHERE id = 1100")
                holder("SELECT pg_advisory_unlock(1)")
                wait_until(lambda: build_waits_for(writer), "the build has come to the writer's row")
                wait_until(lambda: len(writer(f"SELECT id FROM {table} FOR UPDATE SKIP LOCKED")) == ROWS,
                           "the writer can lock every row")
                writer("COMMIT")
            finally:
                holder.connection.close()
                writer.connection.close()
            build.result()
        self.expect_rows(table, range(ROWS))


if __name__ == "__main__":
    main()

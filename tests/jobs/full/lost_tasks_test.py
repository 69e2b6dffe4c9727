#!/usr/bin/python3
"""A node dies in the middle of a SQL job's query. Another takes over its part, and the job does not start again."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from cluster import PATIENT, Cluster, wait_until  # noqa: E402
from job_client import Client  # noqa: E402
from sql_client import Sql  # noqa: E402

ROWS = 40000
NOTES = f"COPY (SELECT i, repeat(md5((i / 2)::text), 6) FROM generate_series(0, {ROWS - 1}) i) TO '/data/notes.csv'"
SETUP = """
    CREATE VIEW notes AS SELECT * FROM read_csv('/data/notes.csv', split_size => '1MiB', header => false) n (i, note);
    CREATE SEQUENCE arrivals;
    CREATE TABLE opened (job int);
    CREATE TABLE result (job int, note text, total bigint);
    CREATE FUNCTION gate(wanted int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
        PERFORM setval('arrivals', wanted);
        WHILE NOT EXISTS (SELECT FROM opened WHERE job = wanted) LOOP PERFORM pg_sleep(0.1); END LOOP;
        RETURN wanted;
    END $$"""
# The job waits at its first row, while the workers have many frames left to send.
QUERIES = ["SELECT note, sum(i) AS total FROM notes GROUP BY 1",
           "SELECT a.note, a.i + b.i AS total FROM notes a JOIN notes b ON a.note = b.note AND a.i < b.i"]


def survives(cluster: Cluster, number: int, query: str, restarts_at_once: bool) -> bool:
    """False if the job ran again as a whole, as it may when its lease runs out during an election."""
    sql = Sql(cluster.nodes[0])
    job = json.loads(Client(sql.node).ok("job", "sql", "--json", "--no-wait", f"""SET cairn.distribute = always;
        INSERT INTO result SELECT (SELECT gate({number})), * FROM ({query}) q"""))["id"]
    wait_until(lambda: sql.one("SELECT last_value FROM arrivals") == number, "the job has its first row")
    runner = sql.one(f"SELECT node FROM cairn.job_attempts WHERE job = {job} AND state = 'running'")
    victim, other = cluster.nodes[runner % 3], cluster.nodes[runner - 1]
    victim.kill()
    if restarts_at_once:
        victim.start()
    sql = Sql(other)
    sql.rows(f"INSERT INTO opened VALUES ({number})")
    wait_until(lambda: sql.one(f"SELECT state FROM cairn.jobs WHERE id = {job}") != "running", "the job ends")
    assert sql.rows(f"SELECT count(*), count(DISTINCT note), sum(total) FROM result WHERE job = {number}") == [
        (ROWS // 2, ROWS // 2, ROWS * (ROWS - 1) // 2)]
    log = Client(other).ok("job", "logs", str(job))
    print(log, flush=True)
    if not restarts_at_once:
        victim.start()
    cluster.wait_healthy()
    return "took over its part" in log and sql.one(f"SELECT count(*) FROM cairn.job_attempts WHERE job = {job}") == 1


def main() -> None:
    with Cluster(sys.argv[1], 3, PATIENT) as cluster:
        sql, numbers = Sql(cluster.nodes[0]), iter(range(2, 100))
        sql.request("PUT", "/data?op=MKDIRS")
        sql.rows(NOTES)
        sql.rows(SETUP)
        for query, restarts_at_once in zip(QUERIES, (False, True)):
            assert any(survives(cluster, next(numbers), query, restarts_at_once) for _ in range(3)), query


main()

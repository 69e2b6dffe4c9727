"""pgbench runs through three nodes, and retries nothing, while its tables are migrated. No statement may fail."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

import psycopg2
from cluster import Cluster, by_tier

SCHEMA = """
CREATE TYPE kind AS ENUM ('paid'); CREATE TABLE accounts (id int PRIMARY KEY, balance int);
CREATE TABLE history (id serial, account int, delta int, k kind DEFAULT 'paid');
CREATE TABLE events (day int, delta int) PARTITION BY LIST (day);
CREATE TABLE today PARTITION OF events FOR VALUES IN (0); CREATE TABLE other_days PARTITION OF events DEFAULT;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO events (day, delta) VALUES (-(NEW.account % 2), NEW.delta); RETURN NULL; END';
CREATE TRIGGER noted AFTER INSERT ON history FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO accounts SELECT generate_series(1, 500), 0
"""
SCRIPTS = {"pay": r"""\set id random(1, 500)
BEGIN;
UPDATE accounts SET balance = balance + 1 WHERE id = :id;
SELECT count(*) FROM history WHERE account = :id;
INSERT INTO history (account, delta) VALUES (:id, 1);
COMMIT;
""", "report": r"""BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT sum(balance)::int AS total FROM accounts \gset
\sleep 20 ms
SELECT 1 / (coalesce(sum(delta), 0) = :total)::int FROM history;
SELECT 1 / (coalesce(sum(delta), 0) = :total)::int FROM events;
COMMIT;
"""}
MIGRATIONS = [
    "ALTER TABLE history ADD w int DEFAULT 0", "CREATE INDEX CONCURRENTLY i ON history (account)",
    "COMMENT ON TABLE accounts IS '{n}'", "ALTER TYPE kind ADD VALUE '{n}'", "REINDEX INDEX CONCURRENTLY i",
    "LOCK accounts IN SHARE MODE; ALTER TABLE history ADD CONSTRAINT f FOREIGN KEY (account) REFERENCES accounts "
    "NOT VALID", "ALTER TABLE history VALIDATE CONSTRAINT f",
    "LOCK accounts IN SHARE MODE; ALTER TABLE history DROP CONSTRAINT f",
    "CREATE TABLE p PARTITION OF events FOR VALUES IN ({n})", "ALTER TABLE events ADD w int",
    "LOCK history; UPDATE history SET w = delta; ALTER TABLE history DROP delta; ALTER TABLE history RENAME w TO delta",
    "LOCK accounts; CREATE TABLE shadow (LIKE accounts INCLUDING ALL); INSERT INTO shadow TABLE accounts; "
    "DROP TABLE accounts; ALTER TABLE shadow RENAME TO accounts", "ALTER SEQUENCE history_id_seq CACHE 1",
    "ALTER TABLE events DETACH PARTITION p", "DROP TABLE p", "ALTER TABLE events DROP w", "DROP INDEX CONCURRENTLY i",
]

with Cluster(sys.argv[1], 3) as cluster:
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute(SCHEMA)
    for name, script in SCRIPTS.items():
        (cluster.directory / name).write_text(script)
    clients = [subprocess.Popen(["pgbench", "-h", "127.0.0.1", "-p", str(node.port), "-U", "cairn", "-n", "-c", "3",
                                 "-M", mode, "-T", str(by_tier(20, 60)), "-f", "pay", "-f", "report",
                                 "--verbose-errors", "cairn"], cwd=cluster.directory, stdout=subprocess.PIPE, text=True)
               for node, mode in zip(cluster.nodes, ("simple", "extended", "prepared"))]
    rounds = 0
    while any(client.poll() is None for client in clients):
        rounds += 1
        for migration in MIGRATIONS:
            cursor.execute(migration.format(n=rounds))
    for client in clients:
        report = client.communicate()[0]
        assert client.returncode == 0 and "\nnumber of failed transactions: 0 " in report, report
    cursor.execute("SELECT count(*), (SELECT sum(balance) FROM accounts), (SELECT count(*) FROM events) FROM history")
    payments, *others = cursor.fetchone()
    assert payments > 0 and others == [payments, payments]
    print(f"{rounds * len(MIGRATIONS)} migrations beside {payments} payments")

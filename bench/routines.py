#!/usr/bin/python3
"""PL/pgSQL and triggers: three Cairn nodes beside PostgreSQL with two standbys, of which one confirms.

    bench/routines.py [--rounds 3000000] [--rows 100000] [--seconds 20] [--clients 16] [CAIRN]

Both systems sync every commit to two disks. They run one after the other, and Cairn's clients all use its first node.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import re
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import Cluster  # noqa: E402
from sql import replicated_postgres, run  # noqa: E402

SCHEMA = """
CREATE FUNCTION checksum(rounds int) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE total bigint := 0;
BEGIN
    FOR i IN 1..rounds LOOP
        IF i % 3 = 0 THEN total := total + i; ELSE total := (total * 31 + 7) % 1000003; END IF;
    END LOOP;
    RETURN total;
END $$;
CREATE FUNCTION with_tax(amount int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN amount + amount / 5; END';
CREATE FUNCTION doubled(amount int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 2 * amount';
CREATE TABLE orders (id bigserial PRIMARY KEY, amount int, changed timestamptz);
CREATE TABLE audit (id bigserial PRIMARY KEY, action text, content jsonb);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO audit (action, content) VALUES (tg_op, to_jsonb(new)); RETURN NULL; END';
CREATE TRIGGER audit AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION audit();
"""


def rate(port: int, count: int, statement: str) -> float:
    began = time.monotonic()
    run("psql", port, "-Xc", statement)
    return count / (time.monotonic() - began)


def measure(port: int, options: argparse.Namespace) -> dict[str, float]:
    rounds, rows = options.rounds, options.rows
    run("psql", port, "-Xc", SCHEMA)
    report = run("pgbench", port, "-n", "-M", "prepared", "-f", "-", "-c", str(options.clients), "-j", "2",
                 "-T", str(options.seconds), text="INSERT INTO orders (amount, changed) VALUES (:client_id, now())")
    inserts = re.search(r"tps = ([\d.]+)", report)
    if inserts is None or "failed transactions: 0 " not in report:
        sys.exit(f"transactions failed:\n{report}")
    numbers = f"FROM generate_series(1, {rounds}) g"
    return {
        "A PL/pgSQL loop, rounds/s": rate(port, rounds, f"SELECT checksum({rounds})"),
        "A PL/pgSQL function in a query, calls/s": rate(port, rounds, f"SELECT sum(with_tax(g)) {numbers}"),
        "A SQL function in a query, calls/s": rate(port, rounds, f"SELECT sum(doubled(g)) {numbers}"),
        f"One INSERT with an audit trigger, {options.clients} clients, transactions/s": float(inserts[1]),
        f"An INSERT of {rows:,} rows with an audit trigger, rows/s":
            rate(port, rows, f"INSERT INTO orders (amount) SELECT generate_series(1, {rows})"),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("rounds", 3_000_000), ("rows", 100_000), ("seconds", 20), ("clients", 16)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("cairn", nargs="?", default="build/cairn")
    options = parser.parse_args()
    with Cluster(options.cairn, 3, ()) as cluster:
        ours = measure(cluster.port, options)
    with replicated_postgres() as primary:
        theirs = measure(primary.port, options)
    print("| Work | Cairn | PostgreSQL | Ratio |\n| --- | --- | --- | --- |")
    for work, speed in ours.items():
        print(f"| {work} | {speed:,.0f} | {theirs[work]:,.0f} | {speed / theirs[work]:.2f} |")


if __name__ == "__main__":
    main()

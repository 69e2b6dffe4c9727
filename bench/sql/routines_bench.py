"""A PL/pgSQL loop, calls of functions, and inserts with an audit trigger, beside PostgreSQL.

The clients of single inserts are spread over Cairn's nodes, and --seconds is the length of their turn.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
from databases import database_arguments, databases, pgbench, tool, variant
from figures import Sample, Work
from rounds import Run, Stopwatch, System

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
INSERT = "INSERT INTO orders (amount, changed) VALUES (:client_id, now())"


def rate(system: System, count: int, statement: str) -> Sample:
    with Stopwatch(system) as watch:
        tool("psql", system.port, "-Xc", statement)
    return watch.rate(count)


def main() -> None:
    options = database_arguments(__doc__, rounds=5, calls=3_000_000, rows=100_000, seconds=4, clients=16).parse_args()
    calls, rows = options.calls, options.rows
    numbers = f"FROM generate_series(1, {calls}) g"
    statements = {
        Work("Iterations of a PL/pgSQL loop", target=0.7): (calls, f"SELECT checksum({calls})"),
        Work("Calls of a PL/pgSQL function in a query"): (calls, f"SELECT sum(with_tax(g)) {numbers}"),
        Work("Calls of a SQL function in a query"): (calls, f"SELECT sum(doubled(g)) {numbers}"),
        Work(f"Rows of one insert of {rows:,} with an audit trigger"):
            (rows, f"INSERT INTO orders (amount) SELECT generate_series(1, {rows})"),
    }
    with Run(options, variant(options)) as run, databases(options) as systems:
        for system in systems:
            tool("psql", system.port, "-Xc", SCHEMA)
        target = 0.8 if options.nodes > 1 else 0.7
        run.compare(Work(f"Inserts with an audit trigger, {options.clients} clients", target=target), systems,
                    lambda system: pgbench(system, system.ports, options.clients, "-n", "-f", "-", "-j", 2,
                                           "-T", options.seconds, script=INSERT))
        for work, (count, statement) in statements.items():
            run.compare(work, systems, lambda system: rate(system, count, statement))


if __name__ == "__main__":
    main()

"""The five transactions of TPC-C, without waits, beside PostgreSQL.

It follows clauses 1 to 4 of the specification (revision 5.11), but has no terminals and no waits, runs Delivery at
once, and fills text columns with fewer distinct values. So its figures are not TPC-C results. pgbench runs the
transactions at READ COMMITTED, with Cairn's clients spread over the nodes. The consistency conditions are checked after
the load and after the rounds.

--seconds is the length of a turn. --shrink divides the numbers of items, customers and orders.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
import argparse
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Sequence

from databases import database_arguments, databases, pgbench_totals, sql, variant
from figures import PER_MINUTE, Sample, Work
from postgres import BIN
from rounds import Failed, Run, Stopwatch, System
from servers import scratch

DISTRICTS = 10
LINES_MAX = 15
SYLLABLES = "(ARRAY['BAR', 'OUGHT', 'ABLE', 'PRI', 'PRES', 'ESE', 'ANTI', 'CALLY', 'ATION', 'EING'])"


@dataclass
class Size:
    warehouses: int
    items: int
    customers: int  # of a district, which begins with as many orders

    @property
    def names(self) -> int:
        return self.customers // 3

    @property
    def delivered(self) -> int:
        return self.customers * 7 // 10


# ---- the tables (clauses 1.3 and 4.3) ----

def address(prefix: str) -> str:
    return (f"{prefix}_street_1 varchar(20), {prefix}_street_2 varchar(20), {prefix}_city varchar(20), "
            f"{prefix}_state char(2), {prefix}_zip char(9)")


SCHEMA = f"""
CREATE TABLE warehouse (w_id int PRIMARY KEY, w_name varchar(10), {address("w")}, w_tax numeric(4, 4),
    w_ytd numeric(12, 2));
CREATE TABLE district (d_w_id int, d_id int, d_name varchar(10), {address("d")}, d_tax numeric(4, 4),
    d_ytd numeric(12, 2), d_next_o_id int, PRIMARY KEY (d_w_id, d_id));
CREATE TABLE customer (c_w_id int, c_d_id int, c_id int, c_first varchar(16), c_middle char(2), c_last varchar(16),
    {address("c")}, c_phone char(16), c_since timestamp, c_credit char(2), c_credit_lim numeric(12, 2),
    c_discount numeric(4, 4), c_balance numeric(12, 2), c_ytd_payment numeric(12, 2), c_payment_cnt int,
    c_delivery_cnt int, c_data varchar(500), PRIMARY KEY (c_w_id, c_d_id, c_id));
CREATE TABLE history (h_c_w_id int, h_c_d_id int, h_c_id int, h_w_id int, h_d_id int, h_date timestamp,
    h_amount numeric(6, 2), h_data varchar(24));
CREATE TABLE orders (o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamp, o_carrier_id int, o_ol_cnt int,
    o_all_local int, PRIMARY KEY (o_w_id, o_d_id, o_id));
CREATE TABLE new_order (no_w_id int, no_d_id int, no_o_id int, PRIMARY KEY (no_w_id, no_d_id, no_o_id));
CREATE TABLE order_line (ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int, ol_supply_w_id int,
    ol_delivery_d timestamp, ol_quantity int, ol_amount numeric(6, 2), ol_dist_info char(24),
    PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number));
CREATE TABLE item (i_id int PRIMARY KEY, i_im_id int, i_name varchar(24), i_price numeric(5, 2), i_data varchar(50));
CREATE TABLE stock (s_w_id int, s_i_id int, s_quantity int,
    {", ".join(f"s_dist_{d:02} char(24)" for d in range(1, DISTRICTS + 1))},
    s_ytd int, s_order_cnt int, s_remote_cnt int, s_data varchar(50), PRIMARY KEY (s_w_id, s_i_id));
"""


def between(lo: int, hi: int) -> str:
    return f"({lo} + floor(random() * {hi - lo + 1})::int)"


def text(lo: int, hi: int) -> str:
    return f"left(repeat(md5(random()::text), {hi // 32 + 1}), {between(lo, hi)})"


def last_name(number: str) -> str:
    return " || ".join(f"{SYLLABLES}[{number} / {unit} % 10 + 1]" for unit in (100, 10, 1))


def population(size: Size) -> str:
    place = f"{text(10, 20)}, {text(10, 20)}, {text(10, 20)}, {text(2, 2)}, {between(1000, 9999)}::text || '11111'"
    brand = f"CASE WHEN random() < 0.1 THEN 'ORIGINAL' ELSE {text(8, 8)} END || {text(18, 42)}"
    warehouses = f"generate_series(1, {size.warehouses}) w"
    districts = f"{warehouses}, generate_series(1, {DISTRICTS}) d"
    customers = f"{districts}, generate_series(1, {size.customers}) c"
    name = (f"CASE WHEN c <= {size.names} THEN c - 1 "
            f"ELSE ({between(0, 255)} | {between(0, size.names - 1)}) % {size.names} END")
    return f"""
INSERT INTO item SELECT i, {between(1, 10000)}, {text(14, 24)}, {between(100, 10000)} / 100.0, {brand}
    FROM generate_series(1, {size.items}) i;
INSERT INTO warehouse SELECT w, {text(6, 10)}, {place}, {between(0, 2000)} / 10000.0, {10 * DISTRICTS * size.customers}
    FROM {warehouses};
INSERT INTO district SELECT w, d, {text(6, 10)}, {place}, {between(0, 2000)} / 10000.0, {10 * size.customers},
    {size.customers + 1} FROM {districts};
INSERT INTO stock SELECT w, i, {between(10, 100)}, {", ".join([text(24, 24)] * DISTRICTS)}, 0, 0, 0, {brand}
    FROM {warehouses}, generate_series(1, {size.items}) i;
INSERT INTO customer SELECT w, d, c, {text(8, 16)}, 'OE', {last_name("name")}, {place}, {text(16, 16)}, now(),
    CASE WHEN random() < 0.1 THEN 'BC' ELSE 'GC' END, 50000, {between(0, 5000)} / 10000.0, -10, 10, 1, 0,
    {text(300, 500)}
    FROM (SELECT w, d, c, {name} AS name FROM {customers} OFFSET 0) named;
INSERT INTO history SELECT w, d, c, w, d, now(), 10, {text(12, 24)} FROM {customers};
INSERT INTO orders SELECT w, d, c, (c * 7919 + d) % {size.customers} + 1, now(),
    CASE WHEN c <= {size.delivered} THEN {between(1, 10)} END, {between(5, LINES_MAX)}, 1 FROM {customers};
INSERT INTO new_order SELECT w, d, c FROM {customers} WHERE c > {size.delivered};
INSERT INTO order_line SELECT o_w_id, o_d_id, o_id, n, {between(1, size.items)}, o_w_id,
    CASE WHEN o_id <= {size.delivered} THEN o_entry_d END, 5,
    CASE WHEN o_id <= {size.delivered} THEN 0 ELSE {between(1, 999999)} / 100.0 END, {text(24, 24)}
    FROM orders, generate_series(1, o_ol_cnt) n;
CREATE INDEX ON customer (c_w_id, c_d_id, c_last, c_first);
CREATE INDEX ON orders (o_w_id, o_d_id, o_c_id, o_id);
ANALYZE;
"""


# ---- the transactions (clause 2), as scripts of pgbench ----

def non_uniform(spread: int, lo: int, hi: int) -> str:
    """NURand of clause 2.1.6. Its constant differs from the load's, which is 0, by what that clause allows."""
    return f"((random(0, {spread}) | random({lo}, {hi})) + 100) % {hi - lo + 1} + {lo}"


def home(size: Size) -> str:
    return (f"\\set w (:first_client + :client_id) / :neighbours % {size.warehouses} + 1\n"
            f"\\set d random(1, {DISTRICTS})\n")


def warehouse_at_times(size: Size, remote_percent: int) -> str:
    other = f"(:w + random(0, {max(size.warehouses - 2, 0)})) % {size.warehouses} + 1"
    return f"CASE WHEN random(1, 100) <= {remote_percent} THEN {other} ELSE :w END"


def choose_customer(size: Size) -> str:
    """Sets :c for the warehouse :cw and district :cd; 60 % of the time, to the middle one with some last name."""
    named = f"FROM customer WHERE c_w_id = :cw AND c_d_id = :cd AND c_last = {last_name(':name::int')}"
    return f"""\\if random(1, 100) <= 60
\\set name {non_uniform(255, 0, size.names - 1)}
SELECT (count(*) - 1) / 2 AS before {named} \\gset
SELECT c_id AS c {named} ORDER BY c_first OFFSET :before LIMIT 1 \\gset
\\else
\\set c {non_uniform(1023, 1, size.customers)}
\\endif
"""


def order_line(size: Size, n: int) -> str:
    district_text = " ".join(f"WHEN {d} THEN s_dist_{d:02}" for d in range(1, DISTRICTS + 1))
    return f"""\\if :lines = {n} AND :fails
SELECT i_price, i_name, i_data FROM item WHERE i_id = 0;
\\elif :lines >= {n}
\\set item {non_uniform(8191, 1, size.items)}
\\set quantity random(1, 10)
\\set remote CASE WHEN :supplier{n} = :w THEN 0 ELSE 1 END
SELECT i_price AS price, i_name, i_data FROM item WHERE i_id = :item \\gset
UPDATE stock SET s_quantity = s_quantity - :quantity + CASE WHEN s_quantity - :quantity >= 10 THEN 0 ELSE 91 END,
    s_ytd = s_ytd + :quantity, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + :remote
    WHERE s_w_id = :supplier{n} AND s_i_id = :item RETURNING s_data, CASE :d::int {district_text} END AS info \\gset
INSERT INTO order_line VALUES (:w, :d, :o, {n}, :item, :supplier{n}, NULL, :quantity,
    :quantity::int * :price::numeric, :info);
\\endif
"""


def new_order(size: Size) -> str:
    numbers = range(1, LINES_MAX + 1)
    suppliers = "".join(f"\\set supplier{n} {warehouse_at_times(size, 1)}\n" for n in numbers)
    all_local = " AND ".join(f"(:lines < {n} OR :supplier{n} = :w)" for n in numbers)
    return f"""{home(size)}{suppliers}\\set c {non_uniform(1023, 1, size.customers)}
\\set lines random(5, {LINES_MAX})
\\set fails random(1, 100) = 1
\\set local CASE WHEN {all_local} THEN 1 ELSE 0 END
BEGIN;
SELECT w_tax, c_discount, c_last, c_credit FROM warehouse, customer
    WHERE w_id = :w AND c_w_id = :w AND c_d_id = :d AND c_id = :c;
UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = :w AND d_id = :d
    RETURNING d_tax, d_next_o_id - 1 AS o \\gset
INSERT INTO orders VALUES (:w, :d, :o, :c, now(), NULL, :lines, :local);
INSERT INTO new_order VALUES (:w, :d, :o);
{"".join(order_line(size, n) for n in numbers)}\\if :fails
ROLLBACK;
\\else
COMMIT;
\\endif
"""


def payment(size: Size) -> str:
    amount = ":cents::int / 100.0"
    note = f"concat_ws(' ', c_id, c_d_id, c_w_id, :d::int, :w::int, round({amount}, 2), c_data)"
    return f"""{home(size)}\\set cw {warehouse_at_times(size, 15)}
\\set cd CASE WHEN :cw = :w THEN :d ELSE random(1, {DISTRICTS}) END
\\set cents random(100, 500000)
BEGIN;
{choose_customer(size)}UPDATE customer SET c_balance = c_balance - {amount}, c_ytd_payment = c_ytd_payment + {amount},
    c_payment_cnt = c_payment_cnt + 1, c_data = CASE c_credit WHEN 'BC' THEN left({note}, 500) ELSE c_data END
    WHERE c_w_id = :cw AND c_d_id = :cd AND c_id = :c
    RETURNING c_first, c_middle, c_last, c_street_1, c_street_2, c_city, c_state, c_zip, c_phone, c_since, c_credit,
    c_credit_lim, c_discount, c_balance;
UPDATE district SET d_ytd = d_ytd + {amount} WHERE d_w_id = :w AND d_id = :d
    RETURNING d_name, d_street_1, d_street_2, d_city, d_state, d_zip \\gset
UPDATE warehouse SET w_ytd = w_ytd + {amount} WHERE w_id = :w
    RETURNING w_name, w_street_1, w_street_2, w_city, w_state, w_zip \\gset
INSERT INTO history VALUES (:cw, :cd, :c, :w, :d, now(), {amount}, :w_name::text || '    ' || :d_name::text);
COMMIT;
"""


def order_status(size: Size) -> str:
    return f"""{home(size)}\\set cw :w
\\set cd :d
BEGIN;
{choose_customer(size)}SELECT c_balance, c_first, c_middle, c_last FROM customer
    WHERE c_w_id = :w AND c_d_id = :d AND c_id = :c;
SELECT o_id AS o, o_entry_d, coalesce(o_carrier_id, 0) AS carrier FROM orders
    WHERE o_w_id = :w AND o_d_id = :d AND o_c_id = :c
    ORDER BY o_id DESC LIMIT 1 \\gset
SELECT ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d FROM order_line
    WHERE ol_w_id = :w AND ol_d_id = :d AND ol_o_id = :o;
COMMIT;
"""


def delivery(size: Size) -> str:
    def deliver(d: int) -> str:
        lines = f"ol_w_id = :w AND ol_d_id = {d} AND ol_o_id = :o"
        return f"""SELECT coalesce((SELECT no_o_id FROM new_order WHERE no_w_id = :w AND no_d_id = {d}
    ORDER BY no_o_id LIMIT 1 FOR UPDATE), 0) AS o \\gset
\\if :o <> 0
DELETE FROM new_order WHERE no_w_id = :w AND no_d_id = {d} AND no_o_id = :o;
UPDATE orders SET o_carrier_id = :carrier WHERE o_w_id = :w AND o_d_id = {d} AND o_id = :o RETURNING o_c_id AS c \\gset
UPDATE order_line SET ol_delivery_d = now() WHERE {lines};
SELECT sum(ol_amount) AS amount FROM order_line WHERE {lines} \\gset
UPDATE customer SET c_balance = c_balance + :amount, c_delivery_cnt = c_delivery_cnt + 1
    WHERE c_w_id = :w AND c_d_id = {d} AND c_id = :c;
\\endif
"""

    return f"{home(size)}\\set carrier random(1, 10)\nBEGIN;\n{''.join(map(deliver, range(1, DISTRICTS + 1)))}COMMIT;\n"


def stock_level(size: Size) -> str:
    return f"""{home(size)}\\set threshold random(10, 20)
SELECT d_next_o_id AS o FROM district WHERE d_w_id = :w AND d_id = :d \\gset
SELECT count(DISTINCT s_i_id) FROM order_line, stock WHERE ol_w_id = :w AND ol_d_id = :d AND ol_o_id < :o
    AND ol_o_id >= :o::int - 20 AND s_w_id = :w AND s_i_id = ol_i_id AND s_quantity < :threshold;
"""


MIX = ((new_order, 45), (payment, 43), (order_status, 4), (delivery, 4), (stock_level, 4))
REPEATS = ("--max-tries", "20")  # pgbench repeats a transaction that was the victim of a deadlock

# ---- the consistency conditions (clause 3.3.2), as the rows that break them; the 11th holds only before a run ----

OF_DISTRICT = ("district JOIN (SELECT {0}_w_id AS w, {0}_d_id AS d, {1} FROM {2} GROUP BY 1, 2) s "
               "ON (d_w_id, d_id) = (w, d)")
LINES = ("(SELECT ol_w_id AS w, ol_d_id AS d, ol_o_id AS o, count(*) AS n, count(ol_delivery_d) AS dated, "
         "sum(ol_amount) FILTER (WHERE ol_delivery_d IS NOT NULL) AS owed FROM order_line GROUP BY 1, 2, 3) lines")
ORDERS = f"orders FULL JOIN {LINES} ON o_w_id = w AND o_d_id = d AND o_id = o"
CUSTOMERS = (f"customer LEFT JOIN (SELECT w, d, o_c_id AS c, sum(owed) AS owed FROM {ORDERS} GROUP BY 1, 2, 3) "
             "bought ON (c_w_id, c_d_id, c_id) = (w, d, c)")
CONDITIONS = {
    "1": "warehouse WHERE w_ytd <> (SELECT sum(d_ytd) FROM district WHERE d_w_id = w_id)",
    "2, of orders": OF_DISTRICT.format("o", "max(o_id) AS last", "orders") + " WHERE last <> d_next_o_id - 1",
    "2 and 3": OF_DISTRICT.format("no", "min(no_o_id) AS first, max(no_o_id) AS last, count(*) AS n", "new_order") +
    " WHERE last <> d_next_o_id - 1 OR n <> last - first + 1",
    "4, 6 and 7": f"{ORDERS} WHERE o_ol_cnt IS DISTINCT FROM n "
                  "OR dated <> CASE WHEN o_carrier_id IS NULL THEN 0 ELSE n END",
    "5": "orders FULL JOIN new_order ON o_w_id = no_w_id AND o_d_id = no_d_id AND o_id = no_o_id "
         "WHERE o_id IS NULL OR (o_carrier_id IS NULL) <> (no_o_id IS NOT NULL)",
    "8": "warehouse JOIN (SELECT h_w_id, sum(h_amount) AS paid FROM history GROUP BY 1) s "
         "ON w_id = h_w_id WHERE w_ytd <> paid",
    "9": OF_DISTRICT.format("h", "sum(h_amount) AS paid", "history") + " WHERE d_ytd <> paid",
    "10 and 12": f"{CUSTOMERS} JOIN (SELECT h_c_w_id, h_c_d_id, h_c_id, sum(h_amount) AS paid FROM history "
                 "GROUP BY 1, 2, 3) s ON (c_w_id, c_d_id, c_id) = (h_c_w_id, h_c_d_id, h_c_id) "
                 "WHERE c_balance <> coalesce(owed, 0) - paid OR c_balance + c_ytd_payment <> coalesce(owed, 0)",
}


def check(port: int, when: str) -> None:
    for number, rows in CONDITIONS.items():
        if (count := sql(port, f"SELECT count(*) FROM {rows}")) != "0":
            raise Failed(f"{when}, {count} rows break consistency condition {number}")
    print(f"{when}, the consistency conditions hold", file=sys.stderr)


# ---- running ----

@dataclass
class Clients:
    count: int
    seconds: int
    neighbours: int = 1  # so many clients in a row, which mostly use one node, have the same warehouse
    rests: bool = True  # see Stopwatch


def size_of(options: argparse.Namespace) -> Size:
    return Size(options.warehouses, 100_000 // options.shrink, 3000 // options.shrink)


def start_clients(ports: Sequence[int], size: Size, scripts: Path, clients: Clients) -> list[subprocess.Popen[str]]:
    """A pgbench for each port."""
    command = [str(BIN / "pgbench"), "-h", "127.0.0.1", "-U", "cairn", "-n", "-M", "prepared", *REPEATS,
               "-T", str(clients.seconds), f"-Dneighbours={clients.neighbours}"]
    for script, weight in MIX:
        (scripts / script.__name__).write_text(script(size))
        command += ["-f", f"{scripts / script.__name__}@{weight}"]
    firsts = [clients.count * i // len(ports) for i in range(len(ports) + 1)]
    return [subprocess.Popen([*command, f"-p{port}", f"-c{end - first}", f"-Dfirst_client={first}", "cairn"],
                             text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            for port, first, end in zip(ports, firsts, firsts[1:]) if end > first]


def order_count(port: int) -> int:
    return int(sql(port, "SELECT sum(d_next_o_id) FROM district"))


def new_orders(system: System, size: Size, scripts: Path, clients: Clients) -> Sample:
    """Those that were committed. The CPU time for each includes that of the other transactions of the mix."""
    before = order_count(system.port)
    with Stopwatch(system, clients.rests) as watch:
        running = start_clients(system.ports, size, scripts, clients)
        reports = [client.communicate()[0] for client in running]
    for client, report in zip(running, reports):
        pgbench_totals(report)
        if client.returncode != 0:
            raise Failed(f"pgbench failed:\n{report}")
    count = order_count(system.port) - before
    return watch.sample(60 * count / watch.seconds, count)


def follow_advice(port: int, online: bool) -> None:
    """In one transaction the statements hold up writers, and are several times as fast."""
    statements = sql(port, "SELECT statement || ';' FROM cairn.advise_placement()")
    if not statements:
        raise Failed("Cairn advises nothing")
    print(statements, file=sys.stderr)
    sql(port, statements if online else f"BEGIN; {statements} COMMIT")


def main() -> None:
    options = database_arguments(__doc__, rounds=5, warehouses=10, clients=16, seconds=6, shrink=1).parse_args()
    size, clients = size_of(options), Clients(options.clients, options.seconds)
    work = Work(f"New orders, {size.warehouses} warehouses, {clients.count} clients", PER_MINUTE,
                target=0.8 if options.nodes > 1 else 0.7)
    with Run(options, variant(options)) as run, scratch() as scripts, databases(options) as systems:
        for system in reversed(systems):
            sql(system.port, SCHEMA + population(size))
            check(system.port, f"after the load of {system.name}")
        run.compare(work, systems, lambda system: new_orders(system, size, scripts, clients))
        for system in systems:
            check(system.port, f"after the rounds of {system.name}")


if __name__ == "__main__":
    main()

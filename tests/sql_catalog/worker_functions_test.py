#!/usr/bin/python3
"""Every function and cast gives the same answer on a worker as in the session, also for the names and oids of a user's
objects. A worker has no catalog, so this fails if a function that needs one lacks FUNCTION_SESSION."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
# test-distributed: no, it chooses for each statement
import sys

from shared_cluster import shared_cluster
from value_comparison import answer, connect
from value_samples import SAMPLES, STAND_INS

OBJECTS = """
    CREATE TABLE thing (id int PRIMARY KEY CHECK (id > 0));
    CREATE FUNCTION thing(n int DEFAULT 1) RETURNS int RETURN n;
    CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
    CREATE TRIGGER thing BEFORE INSERT ON thing FOR EACH ROW EXECUTE FUNCTION fire();
    CREATE TEXT SEARCH CONFIGURATION thing (COPY = english);
    CREATE COLLATION bytewise FROM "C";
    CREATE DOMAIN short AS varchar(3)"""
OIDS = ["'thing'::regclass", "'thing(int)'::regprocedure", "(SELECT oid FROM pg_trigger WHERE tgname = 'thing')",
        "'thing'::regconfig", "'mood'::regtype", "'short'::regtype", "'bytewise'::regcollation"]
TYPES = {name: f'"{name}"' for name in SAMPLES if name not in ("cstring", "void")} | {"pg_node_tree": "text"}
EXTENSIONS = "SELECT name FROM pg_available_extensions WHERE name !~ '^(pg_cron|pg_partman|plpgsql)$'"
FUNCTIONS = """SELECT format('%s.%I', pronamespace::regnamespace, proname), provolatile, array_to_string(ARRAY(
                   SELECT typname FROM unnest(proargtypes::oid[]) WITH ORDINALITY a (oid, n) JOIN pg_type USING (oid)
                   ORDER BY n), ' ')
               FROM pg_proc WHERE prokind = 'f' AND provolatile <> 'v' AND pronargs > 0"""


def make_arguments(cursor):
    """A column for each type. Row 0 has ordinary values, and each other row names one of the user's objects."""
    columns = ", ".join(f"a_{name} {TYPES[name]}" for name in TYPES)
    cursor.execute(f"{OBJECTS}; CREATE TABLE arguments (n int, {columns})")
    for extension, in answer(cursor, EXTENSIONS)[1]:
        cursor.execute(f'CREATE EXTENSION IF NOT EXISTS "{extension}" CASCADE')
    ordinary = {name: f"$${next(filter(None, SAMPLES[name]))}$$" for name in TYPES if name in SAMPLES}
    for n, oid in enumerate(["0", *OIDS]):
        values = ordinary | {"pg_node_tree": "'(1 + 2)'"}
        if n > 0:
            values |= {name: "'thing'" for name in ("text", "name", "varchar", "regconfig", "regclass")} | {"oid": oid}
        cursor.execute(f"INSERT INTO arguments VALUES ({n}, {', '.join(values[name] for name in TYPES)})")


def expressions(cursor):
    """Each with whether its result may depend on the catalog."""
    for name, volatility, parameters in answer(cursor, FUNCTIONS)[1]:
        types = [STAND_INS.get(one, one) for one in parameters.split()]
        arguments = ["a_text::cstring" if one == "cstring" else f"a_{one}" for one in types]
        if name == "pg_catalog.pg_row_is_sampled":
            arguments[-1] = "0"  # REPEATABLE; otherwise each statement draws another sample
        if all(one in TYPES or one == "cstring" for one in types):
            names = any(one == "oid" or one.startswith("reg") for one in types)
            yield f"{name}({', '.join(arguments)})", volatility == "s" or names
    for name, declared in TYPES.items():
        yield from [(f"a_text::{declared}", True), (f"a_{name}::text", True), (f"to_json(a_{name})", True)]
        if name.startswith("reg"):
            yield f"a_oid::{declared}::text", True


with shared_cluster(sys.argv[1]) as cluster:
    local, distributed = connect(cluster.port), connect(cluster.port)
    make_arguments(local)
    local.execute("SET cairn.distribute = never")
    distributed.execute("SET cairn.distribute = always")
    plan = answer(distributed, "EXPLAIN (ANALYZE, VERBOSE) SELECT max(abs(a_int4)) FROM arguments WHERE n = 0")[1]
    assert "Workers: 1" in str(plan), plan
    answered, differences = 0, 0
    for expression, may_use_catalog in expressions(local):
        for n in range(1 + len(OIDS) * may_use_catalog):
            # DISTINCT keeps the expression below the gather, if a worker can compute it.
            query = f"SELECT DISTINCT v::text FROM (SELECT {expression} FROM arguments WHERE n = {n}) s (v) ORDER BY 1"
            wanted, got = answer(local, query), answer(distributed, query)
            answered += not isinstance(wanted, str)
            if got != wanted:
                differences += 1
                print(f"{query}\n  in the session: {wanted}\n  on a worker:    {got}", flush=True)
    print(f"{answered} queries gave rows")
    assert answered > 2000 and differences == 0

#!/usr/bin/python3
"""Loads testdata/types.sql into three nodes, with partitioned tables, and into PostgreSQL.

After a restart, Cairn's dump must restore to what PostgreSQL has, and each must read the other's binary COPY.
"""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, dumps go to it and come from it
import difflib
import re
import struct
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402


def tool(name, port, database, *arguments, stdin=b""):
    command = [str(BIN / name), "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", "-d", database, *arguments]
    done = subprocess.run(command, input=stdin, capture_output=True)
    assert done.returncode == 0, (arguments, done.stderr)
    return done.stdout


def psql(port, database, *arguments, stdin=b""):
    return tool("psql", port, database, "-XqAt", "-v", "ON_ERROR_STOP=1", *arguments, stdin=stdin)


def sorted_dump(port, database):
    lines = tool("pg_dump", port, database).decode().splitlines()
    return sorted(line for line in lines if not re.match(r"\\(un)?restrict", line))


def check_beyond_postgres(port):
    """The oracle has no extension vector, and its locale knows only the case of ASCII."""
    psql(port, "cairn", "-c", """
        CREATE EXTENSION vector;
        CREATE TABLE points (id int PRIMARY KEY, v vector(2) UNIQUE) WITH (partitioning = 'hash', partitions = 4);
        CREATE INDEX near ON points USING hnsw (v vector_cosine_ops) WITH (m = 16, ef_construction = 64);
        CREATE INDEX ON points USING ivfflat (v) WITH (lists = 10);
        SET hnsw.ef_search = 100;
        INSERT INTO points SELECT n, ARRAY[n, 2 * n] FROM generate_series(1, 99) n""")
    for query, wanted in {
        "SELECT id FROM points ORDER BY v <-> '[7.2, 14]' LIMIT 3": "7 8 6",
        "SELECT pg_get_indexdef('near'::regclass)":
            "CREATE INDEX near ON public.points USING hnsw (v vector_cosine_ops) WITH (m='16', ef_construction='64')",
        "SELECT avg(v), sum(v), min(vector_dims(v)) FROM points": "[50,100]|[4950,9900]|2",
        "SELECT id, v::real[] FROM points WHERE v = '[3,6]'": "3|{3,6}",
        "SELECT a <-> b, a <+> b, a <#> b, a <=> b, a + b, a - b, a * b, a || b, vector_norm(a - b) "
        "FROM CAST('[3,0]' AS vector) a, CAST('[0,4]' AS vector) b": "5|7|-0|1|[3,4]|[3,-4]|[0,0]|[3,0,0,4]|5",
        "SELECT l2_normalize('[3,4]'), subvector('[1,2,3]', 2, 5), '[0]'::vector <=> '[1]'": "[0.6,0.8]|[2,3]|NaN",
        "SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attname = 'v' AND attnum = 2": "vector(2)",
        "SELECT 'ÉCOLE'::tools.citext = 'école', 'ÉCOLE'::tools.citext LIKE 'é%'": "t|t",
    }.items():
        assert psql(port, "cairn", "-c", query).decode().split() == wanted.split(), query
    plan = psql(port, "cairn", "-c", "SET enable_seqscan = off; EXPLAIN SELECT * FROM accounts WHERE settings ? 'a'")
    assert b"Inverted Index Scan" in plan, plan
    for bad in ("[1,2,3]", "[]", "[1,NaN]", "[1,1e39]", "[1,]", "1,2"):
        try:
            psql(port, "cairn", "-v", "VERBOSITY=verbose", "-c", f"INSERT INTO points VALUES (0, '{bad}')")
        except AssertionError as error:
            assert "ERROR:  22" in str(error), error
        else:
            raise AssertionError(f"{bad} was accepted")
    binary = psql(port, "cairn", "-c", "COPY (SELECT v FROM points WHERE id = 1) TO STDOUT (FORMAT binary)")
    assert struct.pack(">ihhff", 12, 2, 0, 1, 2) in binary


def main():
    script = (Path(__file__).with_name("testdata") / "types.sql").read_bytes()
    with Cluster(sys.argv[1], 3) as cluster, Postgres() as postgres:
        first, second, third = (node.port for node in cluster.nodes)
        hashed = script.replace(b"/* partitioned */", b"WITH (partitioning = 'hash', partitions = 4)")
        psql(first, "cairn", stdin=hashed)
        psql(postgres.port, "cairn", stdin=script)
        cluster.nodes[1].stop()
        cluster.nodes[1].start()
        cluster.wait_healthy()

        dump = tool("pg_dump", second, "cairn")
        psql(postgres.port, "cairn", "-c", "CREATE DATABASE restored")
        psql(postgres.port, "restored", stdin=re.sub(rb"\nWITH \(partition[^;]*", b"", dump))
        got, wanted = sorted_dump(postgres.port, "restored"), sorted_dump(postgres.port, "cairn")
        assert got == wanted, "\n".join(difflib.unified_diff(wanted, got, n=0, lineterm=""))
        psql(third, "cairn", "-c", "CREATE DATABASE restored")
        psql(third, "restored", stdin=dump)
        assert sorted_dump(third, "restored") == sorted_dump(third, "cairn")

        for table in re.findall(r"CREATE TABLE (\w+)", script.decode()):
            query = f"SELECT * FROM {table} ORDER BY 1"
            rows = psql(postgres.port, "cairn", "-c", query)
            for source, target in ((second, postgres.port), (postgres.port, third)):
                binary = psql(source, "cairn", "-c", f"COPY {table} TO STDOUT (FORMAT binary)")
                psql(target, "restored", "-c", f"DELETE FROM {table}", "-c", f"COPY {table} FROM STDIN (FORMAT binary)",
                     stdin=binary)
                assert psql(target, "restored", "-c", query) == rows, table
        check_beyond_postgres(first)
        for node in cluster.nodes:
            node.stop()


main()

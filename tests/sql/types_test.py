#!/usr/bin/python3
"""Loads testdata/types.sql into three nodes, with partitioned tables, and into PostgreSQL.

After a restart, Cairn's dump must restore to what PostgreSQL has, and each must read the other's binary COPY.
"""
# SPDX-License-Identifier: Apache-2.0
import difflib
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import DEFAULT_OPTIONS, PATIENT, Cluster  # noqa: E402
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


def main():
    script = (Path(__file__).with_name("testdata") / "types.sql").read_bytes()
    with Cluster(sys.argv[1], 3, [*DEFAULT_OPTIONS, *PATIENT]) as cluster, Postgres() as postgres:
        first, second, third = (node.port for node in cluster.nodes)
        psql(first, "cairn", stdin=script.replace(b"/* partitioned */", b"WITH (partitioning = 'hash', partitions = 4)"))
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
        for node in cluster.nodes:
            node.stop()


main()

"""COPY into a new table, beside PostgreSQL; and the memory of Cairn's idle connections."""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15
import socket
import struct
from contextlib import ExitStack

from databases import database_arguments, databases, sql, tool, variant
from figures import MIB, Sample, Work
from processes import memory_mib
from rounds import Failed, Run, Stopwatch, System


def idle_memory(system: System, count: int) -> Sample:
    """What so many connections, each after one query, add to the first node's resident memory."""
    startup, query = struct.pack("!I", 3 << 16) + b"user\0cairn\0\0", b"SELECT 1\0"
    request = struct.pack("!I", len(startup) + 4) + startup + b"Q" + struct.pack("!I", len(query) + 4) + query
    sql(system.port, "SELECT 1")
    before = memory_mib(system.pids()[0])
    with ExitStack() as connections:
        for _ in range(count):
            connection = connections.enter_context(socket.create_connection(("127.0.0.1", system.port)))
            connection.sendall(request)
            answer = b""
            while answer.count(b"Z\0\0\0\5I") < 2:
                if not (more := connection.recv(4096)):
                    raise Failed("the node closed a connection")
                answer += more
        after = memory_mib(system.pids()[0])
    return Sample(after - before)


def main() -> None:
    options = database_arguments(__doc__, rounds=3, rows=2_000_000, idle=1000).parse_args()
    rows = "".join(f"{i}\t{i % 1000}\tthe note of row {i}\n" for i in range(options.rows))

    def copy(system: System) -> Sample:
        sql(system.port, "CREATE TABLE loaded (id int PRIMARY KEY, amount int, note text)")
        with Stopwatch(system) as watch:
            tool("psql", system.port, "-Xc", "COPY loaded FROM STDIN", text=rows)
        return watch.rate(options.rows)

    with Run(options, variant(options)) as run:
        for _ in run.rounds:
            with databases(options) as systems:
                run.take_turns(Work(f"Memory of {options.idle:,} idle connections", MIB), systems[:1],
                               lambda system: idle_memory(system, options.idle), repeatable=False)
                run.take_turns(Work(f"Rows of a COPY of {options.rows:,}"), systems, copy, repeatable=False)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""pg_activity, postgres_exporter and postgres-meta work unchanged on three nodes."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import socket
import subprocess
import sys
import tempfile
import urllib.request
from contextlib import closing, contextmanager
from pathlib import Path

import psycopg

from cluster import Cluster, free_port, wait_until

AREA = Path(__file__).resolve().parents[1]
SCHEMA = AREA.parent / "sql_catalog" / "server_surface.sql"


@contextmanager
def running(command, environment, **streams):
    with tempfile.NamedTemporaryFile() as log:
        process = subprocess.Popen(command, env=os.environ | environment, **{"stdout": log, "stderr": log, **streams})
        try:
            yield process, Path(log.name)
        except BaseException:
            print(Path(log.name).read_text()[-3000:])
            raise
        finally:
            process.kill()
            process.wait()


def request(port, path, body=None, method=None):
    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_until(listens, "the tool listens")
    sent = urllib.request.Request(f"http://127.0.0.1:{port}{path}", body and json.dumps(body).encode(),
                                  {"Content-Type": "application/json"} if body else {}, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sent) as response:
        return response.read().decode()


def check_exporter(url):
    port = free_port()
    with running(["prometheus-postgres-exporter", f"--web.listen-address=127.0.0.1:{port}"],
                 {"DATA_SOURCE_NAME": url}) as (_, log):
        metrics = request(port, "/metrics")
        for line in ("pg_up 1", "pg_exporter_last_scrape_error 0", "pg_settings_max_connections", "pg_stat_bgwriter_",
                     "pg_stat_database_xact_commit", "pg_replication_slots_pg_wal_lsn_diff", "pg_locks_count",
                     "pg_database_size_bytes"):
            assert f"\n{line}" in metrics, line
        assert "level=error" not in log.read_text()


def check_activity(url):
    """Each of its three screens shows the statement that belongs there."""
    terminal, device = os.openpty()
    with psycopg.connect(url) as holder, closing(psycopg.connect(url)) as waiter:
        holder.execute("SELECT 1 AS holder FROM sample.author FOR UPDATE")
        waiter.pgconn.send_query(b"SELECT 1 AS waiter FROM sample.author FOR UPDATE")
        subprocess.run(["stty", "rows", "50", "cols", "300"], stdin=device, check=True)
        with running(["pg_activity", url], {"TERM": "xterm"}, stdin=device, stdout=device):
            os.close(device)
            for key, title, text in ((b"1", b"RUNNING", b"waiter"), (b"2", b"WAITING", b"waiter"),
                                     (b"3", b"BLOCKING", b"holder")):
                os.write(terminal, key)
                screen = b""
                while text not in screen.partition(title)[2]:
                    screen += os.read(terminal, 65536)


def check_meta(url):
    port = free_port()
    with running(["node", AREA / "node_modules/@supabase/postgres-meta/dist/server/server.js"],
                 {"PG_META_DB_URL": url, "PG_META_HOST": "127.0.0.1", "PG_META_PORT": str(port), "SENTRY_DSN": ""}):
        for path, name in {"schemas": "sample", "tables": "book", "columns": "shouted", "views": "titles",
                           "materialized-views": "writers", "functions": "twice", "triggers": "kept", "types": "mood",
                           "policies": "cheap", "indexes": "book_pkey", "publications": "sample_authors",
                           "roles": "sample_clerk", "extensions": "hstore", "config": "work_mem",
                           "foreign-tables": "[]", "config/version": "Cairn", "table-privileges": "sample_readers",
                           "column-privileges": "sample_clerk",
                           "generators/typescript": 'referencedRelation: "active"'}.items():  # by ev_action
            assert name in request(port, f"/{path}"), path
        table = json.loads(request(port, "/tables", {"name": "made"}))
        column = json.loads(request(port, "/columns", {"table_id": table["id"], "name": "n", "type": "int4"}))
        change = {"type": "int8", "is_unique": True, "check": "n > 0"}
        changed = request(port, f"/columns/{column['id']}", change, "PATCH")
        assert {"format": "int8", "is_unique": True, "check": "n > 0"}.items() <= json.loads(changed).items(), changed
        request(port, f"/tables/{table['id']}", method="DELETE")


def main():
    with Cluster(sys.argv[1], 3) as cluster:
        url = f"postgresql://cairn@127.0.0.1:{cluster.port}/cairn?sslmode=disable"
        subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", url, "-f", SCHEMA, "-c",
                        "SELECT pg_create_logical_replication_slot('watched', 'pgoutput')"], check=True)
        check_exporter(url)
        check_activity(url)
        check_meta(url)


if __name__ == "__main__":
    main()

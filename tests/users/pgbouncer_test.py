#!/usr/bin/python3
"""PgBouncer finds users by its auth_query, checks their passwords, and pools their transactions."""
# SPDX-License-Identifier: Apache-2.0
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import psycopg2
from cluster import Cluster, free_port, wait_until
from secure_cluster import CAIRN, Client, run

ACCOUNT = "postgres" if os.geteuid() == 0 else None  # PgBouncer refuses to run as root
PROGRAM = shutil.which("pgbouncer") or "/usr/sbin/pgbouncer"
LOOK_UP = "CREATE FUNCTION look_up(text) RETURNS TABLE (name text, verifier text) SECURITY DEFINER LANGUAGE sql " \
          "AS 'SELECT usename::text, passwd FROM pg_shadow WHERE usename = $1'"


def connect(port, user, password):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user=user, password=password, dbname="cairn")
    connection.autocommit = True
    return connection


def answer(connection, text):
    with connection.cursor() as cursor:
        cursor.execute(text)
        return cursor.fetchall()


def check_pool(port):
    for user, password in ("app", "wrong"), ("nobody", "app's"):
        try:
            connect(port, user, password)
        except psycopg2.OperationalError as error:
            assert "authentication failed" in str(error) or "no such user" in str(error), error
        else:
            raise AssertionError(f"{user} has logged in")
    first, second = (connect(port, "app", "app's") for _ in range(2))
    assert answer(first, "SET TimeZone = 'Japan'; SELECT current_user") == [("app",)]
    assert answer(first, "SELECT pg_backend_pid()") == answer(second, "SELECT pg_backend_pid()")
    assert [answer(each, "SHOW TimeZone") for each in (second, first)] == [[("UTC",)], [("Japan",)]]
    assert answer(first, "BEGIN; INSERT INTO t VALUES (1) RETURNING n") == [(1,)]
    assert answer(second, "SELECT count(*) FROM t") == [(0,)]
    assert answer(first, "ROLLBACK; SELECT count(*) FROM t") == [(0,)]


def check_bouncer(node, auth_user, settings):
    port = free_port()
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        directory.chmod(0o755)
        (directory / "users").write_text(f'"{auth_user}" "secret"\n')
        (directory / "ini").write_text(
            f"[databases]\ncairn = host={node.host} port={node.port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
            f"listen_port = {port}\nunix_socket_dir =\npool_mode = transaction\nauth_type = scram-sha-256\n"
            f"auth_file = users\nauth_user = {auth_user}\n{settings}\n")
        process = subprocess.Popen([PROGRAM, "ini"], cwd=directory, user=ACCOUNT)
        try:
            wait_until(lambda: process.poll() is not None or "accepting" in run(
                "pg_isready", "-h", "127.0.0.1", "-p", port, "-U", "app", "-d", "cairn"), "PgBouncer listens")
            check_pool(port)
        finally:
            process.kill()
            process.wait()


with Cluster(CAIRN) as cluster:
    only = cluster.nodes[0]
    run(CAIRN, "user", "create", "root", "--role", "admin", "--password-stdin", "--address", only.address,
        stdin="secret")
    assert "ERROR" not in Client(only, "root", password="secret").wait_known().psql(
        "CREATE USER app PASSWORD 'app''s'", "CREATE USER bouncer PASSWORD 'secret'", "CREATE TABLE t (n int)",
        "GRANT CONNECT ON DATABASE cairn TO app, bouncer", "GRANT ALL ON t TO app", LOOK_UP)
    check_bouncer(only, "root", "")  # with the default query
    check_bouncer(only, "bouncer", "auth_query = SELECT * FROM look_up($1)")

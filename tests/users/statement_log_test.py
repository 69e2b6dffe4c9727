#!/usr/bin/python3
"""Failed statements are logged, and so are those that PostgreSQL's settings ask for, but never a secret."""
# SPDX-License-Identifier: Apache-2.0
import re
import time

import psycopg2
from cluster import Cluster
from secure_cluster import CAIRN, Client, password_of, run

SECRET = "hunter2"
WITH_SECRET = [
    f"CREATE ROLE a LOGIN PASSWORD '{SECRET}'", f"CREATE ROLE a LOGIN PASSWORD '{SECRET}'",  # the second one fails
    f"ALTER ROLE a PASSWORD /* new */ $${SECRET}$$", f"ALTER ROLE a PASSWORD {SECRET}",
    f"ALTER USER a PASWORD '{SECRET}'", f'ALTER ROLE a PASSWORD "{SECRET}"', f"ALTER ROLE a PASSWORD '{SECRET}",
    f"SELECT '{'x' * 9000}'; ALTER ROLE a PASSWORD '{SECRET}'",
    f"DO $$ BEGIN EXECUTE format('ALTER ROLE nobody PASSWORD %L', '{SECRET}'); END $$",
    f"CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port=1 {SECRET}' PUBLICATION p",
    f"SELECT 'postgres://a:{SECRET}@127.0.0.1/b'::int",
    f"SELECT cairn.register_bucket('', 'no URL', 'region', 'key', '{SECRET}')",
    f"PREPARE check_it(text) AS SELECT $1 AS password; EXECUTE check_it('{SECRET}')",
]


class Session:
    def __init__(self, node, user):
        self.node = node
        self.connection = psycopg2.connect(host=node.host, port=node.port, user=user, password=password_of(user),
                                           dbname="cairn")
        self.connection.autocommit = True
        self.sqlstate = None

    def logs(self, statement):
        """The events of SQL that the statement causes. They are written before the client is answered."""
        def execute():
            self.sqlstate = None
            try:
                self.connection.cursor().execute(statement)
            except psycopg2.Error as error:
                self.sqlstate = error.pgcode
        return logged_by(self.node, execute)


def logged_by(node, action):
    start = node.log.stat().st_size
    action()
    logged = node.log.read_bytes()[start:].decode()
    return re.findall(r" info  (sql\.(?:failed|statement|duration|message) .*)\n", logged)


def bind(root, statement, value):
    """pgbench sends the value as a parameter."""
    def execute():
        run("pgbench", "-n", "-t", 1, "-M", "extended", "-D", f"v={value}", "-f", "-", "-h", root.node.host,
            "-p", root.node.port, "-U", "root", "cairn", stdin=statement, PGPASSWORD=root.password)
    return logged_by(root.node, execute)


def failures_are_logged(root, sql):
    assert sql.logs("CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (1)") == []
    [line] = sql.logs("SELECT 1; INSERT INTO t VALUES (1); SELECT 2")
    assert re.fullmatch(r'sql.failed sqlstate=23505 more_like_it=0 pid=\d+ client=127.0.0.1:\d+ user="root" '
                        r'database="cairn" error="duplicate key .*" detail="Key \(k\)=\(1\) already exists." '
                        r'statement="INSERT INTO t VALUES \(1\)"', line), line
    [line] = sql.logs('SELEC\n"x" \x1b')
    assert line.endswith(r'statement="SELEC\x0a\"x\" \x1b"'), line
    [line] = sql.logs(f"SELECT '{'é' * 500_000}'::int")
    assert len(line) < 4000 and line.endswith('" statement_bytes=1000014'), line
    [line] = bind(root, "SELECT :v::int", "no number")
    assert "sqlstate=22P02" in line and line.endswith('statement="SELECT $1::int"'), line
    [line] = logged_by(root.node, lambda: root.http("POST", "/api/console/sql", {"sql": "TABLE absent"}))
    assert line.endswith('statement="TABLE absent"'), line
    [line] = sql.logs("SET log_min_error_statement = panic; SET log_error_verbosity = terse; INSERT INTO t VALUES (1)")
    assert "statement=" not in line and "detail=" not in line, line
    assert sql.logs("SET log_min_messages = log; SELECT 1 / 0") == []
    assert len(sql.logs("SELECT 1 / 0")) == 1  # the settings were rolled back


def statements_are_logged_by_class(sql):
    sql.logs("PREPARE change AS DELETE FROM t WHERE k = 5")
    classes = {"ddl": ["CREATE TABLE IF NOT EXISTS t (k int)", "COMMENT ON TABLE t IS 'x'"],
               "mod": ["UPDATE t SET k = 1", "EXECUTE change", "EXPLAIN ANALYZE DELETE FROM t WHERE k = 5"],
               "all": ["SELECT 7", "EXPLAIN DELETE FROM t", "SHOW log_statement"]}
    statements = sum(classes.values(), [])
    wanted = []
    for level in ("none", *classes):
        sql.logs(f"SET log_statement = '{level}'")
        wanted += classes.get(level, [])
        lines = sql.logs("; ".join(statements))
        assert [re.fullmatch(r'sql.statement .* statement="(.*)"', line)[1] for line in lines] == wanted, lines
    sql.logs("RESET log_statement")


def durations_are_logged(sql):
    sql.logs("SET log_min_duration_statement = '1h'")
    assert sql.logs("SELECT pg_sleep(0.05)") == []
    sql.logs("SET log_min_duration_statement = 40")
    [line] = sql.logs("SELECT pg_sleep(0.05)")
    assert float(re.fullmatch(r'sql.duration ms=(\S+) .* statement="SELECT pg_sleep\(0.05\)"', line)[1]) >= 40, line
    sql.logs("RESET log_min_duration_statement; SET log_duration = on")
    [line] = sql.logs("SELECT 1")
    assert line.startswith("sql.duration ") and "statement=" not in line, line
    sql.logs("RESET log_duration")


def the_operator_decides_for_all(root, sql):
    sql.logs(f"CREATE ROLE app LOGIN PASSWORD '{password_of('app')}'; GRANT CONNECT ON DATABASE cairn TO app")
    sql.logs("ALTER SYSTEM SET log_statement = 'all'")
    app = Session(root.node, "app")
    for setting in ("log_statement = 'none'", "log_min_duration_statement = 0", "log_min_messages = panic"):
        assert len(app.logs(f"SET {setting}")) == 2 and app.sqlstate == "42501", setting
    [line] = bind(root, "SELECT :v::int + 1", 41)
    assert line.endswith('statement="SELECT $1::int + 1" parameters="$1 = \'41\'"'), line


def secrets_are_never_logged(root):
    sql = Session(root.node, "root")
    sql.logs("SET log_min_duration_statement = 0")
    for statement in WITH_SECRET:
        lines = sql.logs(statement)
        assert lines and SECRET not in str(lines), lines
    assert 'statement="ALTER ROLE a PASSWORD $1"' in root.node.log.read_text()
    assert bind(root, "SELECT :v::text AS password", SECRET) and SECRET not in root.node.log.read_text()


def the_rate_is_bounded(sql):
    began = time.monotonic()
    count = sum(len(sql.logs("SELECT 1 / 0")) for _ in range(600))
    assert count <= 201 + 10 * (time.monotonic() - began), count
    time.sleep(0.2)  # the time of two lines
    [line] = sql.logs("SELECT 1 / 0")
    assert count == 600 or re.search(r"sqlstate=22012 more_like_it=[1-9]", sql.node.log.read_text()), line


def routines_log_messages(session):
    def raises(level, text="seen %"):
        """The lines of the log, and the levels of the notices."""
        session.connection.notices.clear()
        lines = session.logs(f"DO $$ BEGIN RAISE {level} '{text}', 7; END $$")
        return lines, [notice.partition(":")[0] for notice in session.connection.notices]

    [line], notices = raises("LOG")
    assert line.startswith("sql.message ") and 'message="seen 7"' in line and not notices, line
    assert raises("DEBUG") == ([], [])
    [line], _ = raises("LOG", "the password is %")
    assert "(hidden)" in line and "password" not in line, line
    session.logs("SET log_min_messages = fatal; SET client_min_messages = log")
    assert raises("LOG") == ([], ["LOG"]) and raises("DEBUG") == ([], [])
    session.logs("SET client_min_messages = debug1")
    assert raises("LOG") == ([], ["LOG"]) and raises("DEBUG") == ([], ["DEBUG"])
    session.logs("RESET log_min_messages; RESET client_min_messages")


def an_encrypted_node_logs_no_values():
    with Cluster(CAIRN, nodes=0) as cluster:
        key = cluster.directory / "key"
        key.write_text("1f" * 32)
        key.chmod(0o600)
        node = cluster.new_node()
        node.options += ["--encryption-key-file", str(key)]
        node.start()
        node.wait_ready()
        [line] = Session(node, "cairn").logs("SELECT 'private'::int")
        assert "private" not in line and line.endswith('statement="SELECT $1::int"'), line
        [line] = Session(node, "cairn").logs("DO $$ BEGIN RAISE LOG 'private'; END $$")
        assert "private" not in line, line


with Cluster(CAIRN) as cluster:
    administrator = Client(cluster.nodes[0], "root")
    Client(cluster.nodes[0], None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                         stdin=administrator.password)
    session = Session(administrator.wait_known().node, "root")
    failures_are_logged(administrator, session)
    statements_are_logged_by_class(session)
    routines_log_messages(session)
    durations_are_logged(session)
    the_operator_decides_for_all(administrator, session)
    secrets_are_never_logged(administrator)
    the_rate_is_bounded(session)
an_encrypted_node_logs_no_values()

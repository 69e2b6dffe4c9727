#!/usr/bin/python3
"""pg_cron: its syntax, functions and tables; rights; dumps, backups, branches and projects."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
from typing import Any

import psycopg2
from cluster import Cluster, Node, wait_until
from levels import make_administrator
from projects import Project, change_projects, create_branch, create_project
from scripts import dump_and_restore
from statements import connect, fails, run

PASSWORD = "a long secret"
NEXT_RUNS = {  # after Wednesday, 31 January 2024, 12:00:30
    "* * * * *": "2024-01-31 12:01:00", "*/20 9-17/4 * * *": "2024-01-31 13:00:00", "0 0 $ * *": "2024-02-29 00:00:00",
    "5,10 12 $ * *": "2024-01-31 12:05:00", "0 0 * * 7": "2024-02-04 00:00:00",
    "0 0 * MAR fri-sun": "2024-03-01 00:00:00",
    "0 0 13 * 5": "2024-02-02 00:00:00", "0 0 */2 * 5": "2024-02-09 00:00:00", "@monthly": "2024-02-01 00:00:00",
    " 30  Seconds ": "2024-01-31 12:01:00", "1 second": "2024-01-31 12:00:31", "0 0 30 2 *": None}
INVALID = ["", "* * * *", "* * * * * *", "60 * * * *", "* * 0 * *", "$ * * * *", "*/0 * * * *", "5-1 * * * *",
           "1, * * * *", "* * * ja *", "0 seconds", "60 seconds", "5 secondc", "@often", "99999999999 * * * *"]
IN_BERLIN = [("0 9 * * *", "03-30 12:00", "03-31 07:00"), ("30 2 * * *", "03-30 12:00", "03-31 01:30"),
             ("30 2 * * *", "10-26 12:00", "10-27 00:30"), ("30 2 * * *", "10-27 00:30", "10-28 01:30"),
             ("0 * * * *", "10-27 00:00", "10-27 01:00"), ("* * * * *", "03-31 00:59", "03-31 01:00")]
JOBS = "SELECT jobid, jobname, schedule, command, database, username, active FROM cron.job ORDER BY jobid"


def schedule(connection: Any, name: str, command: str, when: str = "1 second") -> int:
    return int(run(connection, f"SELECT cron.schedule('{name}', '{when}', $command${command}$command$)")[0][0])


def outcome(connection: Any, job: int) -> Any:
    """Of the job's first run. Unschedules it."""
    query = f"SELECT status, return_message FROM cron.job_run_details WHERE jobid = {job} AND end_time IS NOT NULL"
    first = wait_until(lambda: run(connection, f"{query} ORDER BY runid LIMIT 1"), f"job {job} has run")[0]
    run(connection, f"SELECT cron.unschedule({job})")
    return first


def count(connection: Any, rows: str) -> int:
    return int(run(connection, f"SELECT count(*) FROM {rows}")[0][0])


def await_more(connection: Any, rows: str, more: int) -> None:
    wanted = count(connection, rows) + more
    wait_until(lambda: count(connection, rows) >= wanted, f"{rows} has more rows")


def cairn(node: Node, *words: object) -> None:
    subprocess.run([str(word) for word in (node.binary, *words, "--address", node.address)], check=True,
                   stdout=subprocess.DEVNULL)


def check_syntax(db: Any) -> None:
    for text, wanted in NEXT_RUNS.items():
        found = run(db, f"SELECT (cairn.next_run('{text}', '2024-01-31 12:00:30Z') AT TIME ZONE 'UTC')::text")
        assert found == [(wanted,)], (text, found)
    run(db, "SET cron.timezone = 'Europe/Berlin'")
    for text, after, wanted in IN_BERLIN:
        assert run(db, f"SELECT cairn.next_run('{text}', '2024-{after}Z') = '2024-{wanted}Z'")[0][0], (text, after)
    run(db, "RESET cron.timezone")
    for text in INVALID:
        assert fails(db, f"SELECT cron.schedule('{text}', 'SELECT')") == "22023", text
    assert fails(db, "SELECT cron.schedule('@reboot', 'SELECT')") == "0A000"


def check_functions(db: Any) -> None:
    first = schedule(db, "nightly", "VACUUM", "0 3 * * *")
    assert schedule(db, "nightly", "ANALYZE", "@daily") == first
    run(db, f"SELECT cron.alter_job({first}, schedule := '@weekly', active := false)")
    assert run(db, JOBS) == [(first, "nightly", "@weekly", "ANALYZE", "cairn", "cairn", False)]
    run(db, "SELECT cron.schedule_in_database('nightly', '@weekly', 'ANALYZE', current_setting('cron.database_name'))")
    assert run(db, "SELECT database, active FROM cron.job") == [("cairn", False)]
    for statement, state in [("unschedule('none')", "XX000"), ("unschedule(0)", "XX000"),
                             ("alter_job(0, '@daily')", "XX000"),
                             (f"alter_job({first}, 'x')", "22023"), ("schedule('@daily', repeat('x', 70000))", "54000"),
                             ("schedule_in_database('a', '@daily', 'SELECT', 'none')", "3D000"),
                             ("schedule_in_database('a', '@daily', 'SELECT', 'cairn', 'nobody')", "42704")]:
        assert fails(db, f"SELECT cron.{statement}") == state, statement
    assert fails(db, "UPDATE cron.job SET nodename = 'elsewhere'") == "0A000"
    assert fails(db, """INSERT INTO cron.job (schedule, command)
                        SELECT '@daily', '' FROM generate_series(1, 1000)""") == "54000"
    run(db, "BEGIN; SELECT cron.schedule('1 second', 'SELECT'); SELECT cron.unschedule('nightly'); ROLLBACK")
    assert count(db, "cron.job") == 1


def check_runs(db: Any) -> None:
    run(db, "CREATE TABLE ticks (n serial); CREATE TABLE loaded (n int)")
    job = json.dumps({"type": "sql", "sql": "INSERT INTO loaded VALUES (1)"})
    cases = {"SELECT 1 UNION SELECT 2": ("succeeded", "2 rows"), "VACUUM ticks": ("succeeded", "VACUUM"),
             "SELECT 1 / 0": ("failed", "division by zero"), "BEGIN; SELECT 1": ("failed", "left a transaction open"),
             "COPY ticks FROM STDIN": ("failed", "has no client"),
             f"SELECT cairn.run_job('{job}')": ("succeeded", "1 row"),
             """SELECT cairn.run_job('{"type": "sql", "sql": "DELETE FROM none"}')""": ("failed", "does not exist")}
    jobs = [schedule(db, f"case {number}", command) for number, command in enumerate(cases)]
    [(other,)] = run(db, "SELECT cron.schedule_in_database('other', '1 second', 'CREATE TABLE made ()', 'postgres')")
    for number, (status, message) in zip(jobs, cases.values()):
        found = outcome(db, number)
        assert found[0] == status and message in found[1], (found, message)
    assert outcome(db, other) == ("succeeded", "CREATE TABLE") and run(db, "SELECT to_regclass('made')") == [(None,)]
    assert count(db, "loaded") > 0

    slow, endless = schedule(db, "slow", "SELECT pg_sleep(1.3)"), schedule(db, "endless", "SELECT pg_sleep(1000)")
    run(db, f"""INSERT INTO cron.job_run_details (jobid, runid, status) SELECT job, -n - 2000 * job, 'succeeded'
                FROM generate_series(1, 1100) n, unnest(ARRAY[{slow}, 0]) job""")
    await_more(db, f"cron.job_run_details WHERE jobid = {slow} AND end_time IS NOT NULL", 2)
    assert count(db, f"""cron.job_run_details a JOIN cron.job_run_details b USING (jobid) WHERE jobid = {slow}
                         AND a.runid > 0 AND a.runid < b.runid AND b.start_time < a.end_time""") == 0
    assert count(db, f"cron.job_run_details WHERE jobid = {slow} AND status <> 'running'") <= 1000
    assert count(db, f"cron.job_run_details JOIN pg_stat_activity ON pid = job_pid WHERE jobid = {endless}") == 1
    run(db, f"SELECT cron.unschedule({slow}), cron.unschedule({endless})")
    cancelled = f"cron.job_run_details WHERE jobid = {endless} AND return_message LIKE '%unscheduled'"
    wait_until(lambda: count(db, cancelled), "the run is cancelled")
    wait_until(lambda: count(db, "cron.job_run_details") <= 1000, "the history of removed jobs is trimmed")


def check_time_zone(db: Any) -> None:
    """The job was last due three minutes ago, so it runs at once if the zone is right."""
    run(db, "ALTER DATABASE cairn SET cron.timezone = 'Asia/Kathmandu'")
    [(when,)] = run(db, "SELECT to_char(now() AT TIME ZONE 'Asia/Kathmandu' - interval '1 minute', 'MI HH24')")
    job = schedule(db, "local", "SELECT 1", f"{when} * * *")
    wait_until(lambda: run(db, f"UPDATE cron.job_state SET due_ms = due_ms - 180000 WHERE jobid = {job} RETURNING 1"),
               "the scheduler has seen the job")
    run(db, "SELECT cairn.start_schedules()")
    assert outcome(db, job) == ("succeeded", "1 row")


def check_the_switch(db: Any) -> None:
    run(db, "CREATE TABLE beats (n serial)")
    job = schedule(db, "beat", "INSERT INTO beats DEFAULT VALUES")
    held = f"cron.job_state WHERE jobid = {job} AND schedule IS NULL AND runid IS NULL"
    for scope in "SYSTEM", "DATABASE cairn":
        await_more(db, "beats", 1)
        run(db, f"ALTER {scope} SET cron.launch_active_jobs = off")
        wait_until(lambda: count(db, held), "the scheduler holds the job")
        before = count(db, "beats")
        run(db, "SELECT pg_sleep(1.2)")
        assert count(db, "beats") == before
        run(db, f"ALTER {scope} RESET cron.launch_active_jobs")
    await_more(db, "beats", 1)
    outcome(db, job)


def check_the_alert(node: Node, db: Any) -> None:
    def is_firing() -> bool:
        return b"JobFailing" in node.http("GET", "/api/alerts")[1]

    run(db, "CREATE TABLE divisor AS SELECT 0 AS n")
    job = schedule(db, "divide", "SELECT 1 / n FROM divisor")
    wait_until(is_firing, "the alert fires")
    assert f"the last run of scheduled job {job} has failed".encode() in node.http("GET", "/api/jobs/1")[1]
    run(db, "UPDATE divisor SET n = 1")
    wait_until(lambda: not is_firing(), "a run that succeeds resolves the alert")
    outcome(db, job)


def check_copies(cluster: Cluster, db: Any) -> None:
    node = cluster.nodes[0]
    run(db, "CREATE DATABASE shop")
    shop = connect(node.port, "shop")
    run(shop, "CREATE EXTENSION pg_cron WITH SCHEMA pg_catalog; CREATE TABLE ticks (n serial)")
    job = schedule(shop, "tick", "INSERT INTO ticks DEFAULT VALUES")
    await_more(shop, "ticks", 1)
    run(shop, "SELECT cron.schedule_in_database('elsewhere', '@yearly', 'SELECT', 'cairn')")
    dump_and_restore(node.port, "shop", node.port, "dumped")
    dumped = connect(node.port, "dumped")
    assert schedule(dumped, "next", "SELECT", "@yearly") == job + 2
    await_more(dumped, "ticks", 1)  # its own, and not the original's
    places = "SELECT jobname, database, active FROM cron.job ORDER BY jobid LIMIT 2"
    assert run(dumped, places) == [("tick", "dumped", True), ("elsewhere", "cairn", False)]
    assert run(shop, places) == [("tick", "shop", True), ("elsewhere", "cairn", True)]
    run(shop, "SELECT cron.unschedule('elsewhere')")
    run(dumped, "DROP EXTENSION pg_cron")
    assert run(dumped, "SELECT to_regnamespace('cron')") == [(None,)]

    branch = connect(node.port, "shop", **create_branch(node, "trial").login)
    schedule(branch, "own", "SELECT")
    assert "do not run in a branch" in branch.notices[-1]
    runs = count(branch, "cron.job_run_details")
    await_more(shop, "ticks", 2)
    assert count(branch, "cron.job_run_details") == runs

    cairn(node, "backup", "create", "--to", cluster.directory / "backups")
    with Cluster(sys.argv[1], 1) as target:
        cairn(target.nodes[0], "backup", "restore", "--from", cluster.directory / "backups")
        await_more(connect(target.port, "shop"), "ticks", 1)

    [(standing,)] = run(db, "SELECT id FROM cairn.jobs WHERE type = 'schedules' AND output = 'shop'")
    cairn(node, "job", "cancel", standing)
    run(shop, "SELECT cairn.start_schedules()")
    await_more(shop, "ticks", 3)
    run(shop, "SELECT cron.unschedule('tick')")
    assert run(db, "SELECT output FROM cairn.jobs WHERE type = 'schedules' AND state = 'running' ORDER BY 1") == [
        ("cairn",), ("shop",)]


def log_in(node: Node, user: str, password: str = PASSWORD) -> Any:
    def attempt() -> Any:
        try:
            return connect(node.port, user=user, password=password)
        except psycopg2.OperationalError:
            return None

    return wait_until(attempt, f"{user} can log in")


def check_projects(node: Node) -> None:
    project = create_project(node, "blog")
    blog = log_in(node, project.user, project.password)
    run(blog, "CREATE EXTENSION pg_cron; CREATE TABLE ticks (name text DEFAULT current_user)")
    schedule(blog, "tick", "INSERT INTO ticks DEFAULT VALUES")
    await_more(blog, "ticks", 1)
    copy = Project.from_answer(change_projects(node, "branch", name="draft", project="blog"))
    draft = log_in(node, copy.user, copy.password)
    schedule(draft, "own", "INSERT INTO ticks DEFAULT VALUES")
    ticks = count(draft, "ticks")
    await_more(blog, "ticks", 2)
    assert count(draft, "ticks") == ticks and run(blog, "SELECT DISTINCT name FROM ticks") == [("app",)]


def check_rights(node: Node, db: Any) -> None:
    """It creates the first user, so it comes last."""
    run(db, f"CREATE USER root SUPERUSER PASSWORD '{PASSWORD}'")
    root = log_in(node, "root")
    run(root, f"""CREATE USER ann PASSWORD '{PASSWORD}'; CREATE USER bob BYPASSRLS PASSWORD '{PASSWORD}';
                  CREATE USER keeper PASSWORD '{PASSWORD}'; GRANT CONNECT ON DATABASE cairn TO ann, bob;
                  CREATE TABLE visits (name text DEFAULT current_user); GRANT INSERT ON visits TO ann""")
    ann, bob = log_in(node, "ann"), log_in(node, "bob")
    assert fails(ann, "SELECT cron.schedule('@daily', 'SELECT')") == "42501"
    run(root, "GRANT USAGE ON SCHEMA cron TO ann, bob")
    roots = schedule(root, "same", "SELECT", "@yearly")
    allowed, denied = schedule(ann, "same", "INSERT INTO visits DEFAULT VALUES"), schedule(ann, "peek", "TABLE visits")
    assert [row[0] for row in run(ann, JOBS)] == [allowed, denied]
    assert outcome(ann, allowed)[0] == "succeeded" and "permission denied" in outcome(ann, denied)[1]
    assert run(root, "SELECT DISTINCT name FROM visits") == [("ann",)]
    assert run(ann, "SELECT DISTINCT username FROM cron.job_run_details") == [("ann",)]
    assert fails(ann, f"SELECT cron.unschedule({roots})") == "XX000"
    for user in (ann, bob):
        for statement in ("SELECT cron.schedule_in_database('x', '@daily', 'SELECT', 'cairn', 'root')",
                          "SELECT cron.schedule_in_database('x', '@daily', 'SELECT', 'shop')",
                          "DELETE FROM cron.job_state", "SELECT cairn.run_job('{}')"):
            assert fails(user, statement) == "42501", statement
    assert fails(bob, f"SELECT cron.alter_job({roots}, command := 'SELECT 1')") == "42501"

    orphan = run(root, "SELECT cron.schedule_in_database('x', '1 second', 'SELECT', 'cairn', 'bob', false)")[0][0]
    run(root, f"ALTER USER bob NOLOGIN; SELECT cron.alter_job({orphan}, active := true)")
    assert "can not log in" in outcome(root, orphan)[1]
    assert fails(root, "DROP USER bob") == "55000", "the next bob would see its runs"
    run(root, "CREATE USER cyd")
    job = run(root, "SELECT cron.schedule_in_database('x', '@yearly', 'SELECT', 'cairn', 'cyd', false)")[0][0]
    assert fails(root, "BEGIN; DROP USER cyd") == "55000", "the next cyd would get the job"
    run(root, f"ROLLBACK; SELECT cron.unschedule({job})")
    run(root, "DROP USER cyd")

    make_administrator(node, "keeper", "cairn", PASSWORD)
    keeper = log_in(node, "keeper")
    cases = [("TABLE visits", "cairn", "row"), ("CREATE USER eve SUPERUSER", "cairn", "permission denied"),
             ("SET ROLE ann", "cairn", "permission denied"), ("SELECT", "shop", "permission denied"),
             ("ALTER USER root PASSWORD 'another secret'", "cairn", "permission denied")]
    jobs = [run(keeper, f"""INSERT INTO cron.job (schedule, command, database, username)
                            VALUES ('1 second', $${command}$$, '{database}', 'root') RETURNING jobid""")[0][0]
            for command, database, _ in cases]
    for job, (command, _, wanted) in zip(jobs, cases):
        found = outcome(keeper, job)
        assert wanted in found[1], (command, found)


with Cluster(sys.argv[1], 1) as one:
    admin = connect(one.port)
    run(admin, "CREATE EXTENSION pg_cron")
    check_the_alert(one.nodes[0], admin)  # before a SQL job fails, which raises it for five minutes
    for check in (check_syntax, check_functions, check_runs, check_time_zone, check_the_switch):
        check(admin)
    check_copies(one, admin)
    check_projects(one.nodes[0])
    check_rights(one.nodes[0], admin)

"""`cairn run` gives a command a private cluster, ends as the command did, and leaves nothing behind."""
# SPDX-License-Identifier: Apache-2.0
import os
import pty
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import PATIENCE_SECONDS, WITHOUT_AWS, wait_until

BINARY = Path(sys.argv[1]).resolve()
EXAMPLE = Path(__file__).parents[2] / "examples/shop"
# It leaves a daemon in a session of its own, and a child of that.
LINGERING = "setsid sh -c 'sleep 1000 & sleep 1000' > /dev/null 2>&1 & echo $PPID; "
# It names no endpoint. The handler runs before a request is sent, so a failure of this test sends nothing elsewhere.
WITHOUT_ENDPOINT = """
import os, boto3
def check(request, **_):
    assert request.url.startswith("http://" + os.environ["CAIRN_ADDRESS"] + "/"), request.url
    if "Action=" in str(request.body):
        raise StopIteration
session = boto3.Session()
session.events.register("before-send", check)
for region in (None, "eu-west-1"):
    files = session.client("s3", region_name=region)
    if region is None:
        files.create_bucket(Bucket="photos")
    files.put_object(Bucket="photos", Key="a", Body=b"a")
    assert files.get_object(Bucket="photos", Key="a")["Body"].read() == b"a"
    assert session.client("dynamodb", region_name=region).list_tables()["TableNames"] == []
for call in (session.client("sts").get_caller_identity, session.client("iam").list_users):
    try:
        call()
    except StopIteration:
        pass
"""
# It goes on until it has seen both kinds of faults. A repeated INSERT may find its first attempt.
THROUGH_FAULTS = """
import os, pathlib, subprocess, sys, psycopg2
nodes = os.environ["CAIRN_NODES"]
assert len(set(nodes.split(","))) == 3 and nodes == os.environ["REDIS_NODES"] == os.environ["KAFKA_BOOTSTRAP_SERVERS"]
def query(statement):
    while True:
        try:
            connection = psycopg2.connect(os.environ["DATABASE_NODES_URL"], connect_timeout=2)
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(statement + "; SELECT count(*) FROM t")
            return cursor.fetchone()[0]
        except psycopg2.OperationalError:
            pass
count = 0
while not all(word in pathlib.Path(sys.argv[1]).read_text() for word in ("restarted node", "resumed node")):
    count += 1
    assert query(f"INSERT INTO t SELECT {count} FROM pg_sleep(0.1) ON CONFLICT DO NOTHING") == count
subprocess.run(["cairn", "run", "--reset"], check=True)
assert query("SELECT") == 0
"""


def start(*arguments, **options):
    defaults = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "stdin": subprocess.PIPE, "text": True,
                "env": environment, "start_new_session": True}
    return subprocess.Popen([BINARY, "run", *arguments], **defaults | options)


def processes_of_runs():
    """Every process of a run inherits this test's TMPDIR."""
    def belongs(process):
        try:
            return f"TMPDIR={temporary}\0".encode() in (process / "environ").read_bytes()
        except OSError:
            return False
    return [int(process.name) for process in Path("/proc").glob("[0-9]*") if belongs(process)]


def is_clean():
    return not processes_of_runs() and not any(temporary.iterdir())


def finish(process, code, given=None):
    output, errors = process.communicate(given, PATIENCE_SECONDS)
    print(errors or "", end="")
    assert process.returncode == code, (process.args, process.returncode, output)
    assert is_clean(), (process.args, processes_of_runs(), list(temporary.iterdir()))
    return output, errors


def start_waiting(script="exec sleep 1000"):
    """Gives the first process and the keeper's pid, once the command runs."""
    process = start("--", "sh", "-c", LINGERING + script)
    return process, int(process.stdout.readline())


def test_exit_codes():
    assert finish(start("--", "sh", "-c", LINGERING + "cat; exit 7"), 7, "input")[0].endswith("input")
    finish(start("--", "sh", "-c", "kill -USR1 $$"), -signal.SIGUSR1)
    assert "can't run 'absent'" in finish(start("--", "absent"), 127)[1]
    assert finish(start("--setup", "exit 3", "--", "echo", "reached"), 3)[0] == ""
    (tools / "wrong.conf").write_text("colour = red\n")
    assert "colour" in finish(start("--config", tools / "wrong.conf", "--", "true"), 125)[1]
    for usage in (["true"], ["--"], ["--faults", "--", "true"], ["--seed", "1", "--", "true"], ["--reset"],
                  ["--reset", "--", "true"]):
        finish(start(*usage), 2)


def test_signals():
    process, _ = start_waiting("trap 'exit 9' TERM; echo; while :; do sleep 0.1; done")
    process.stdout.readline()
    process.terminate()
    finish(process, 9)
    process, _ = start_waiting()
    process.terminate()
    finish(process, -signal.SIGTERM)


def test_terminal():
    """The command is in the foreground: it reads the terminal, and gets Ctrl-C."""
    pid, terminal = pty.fork()
    if pid == 0:
        signal.signal(signal.SIGINT, signal.SIG_DFL)  # a shell that starts the tests in the background ignores it
        os.execve(BINARY, ["cairn", "run", "--", "sh", "-c", "read word; echo got $word; exec sleep 1000"], environment)
    os.write(terminal, b"it\n")
    seen = b""
    while b"got it" not in seen:
        seen += os.read(terminal, 100)
    os.write(terminal, b"\x03")
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == -signal.SIGINT and is_clean()
    os.close(terminal)


def test_kills():
    for kill in (os.kill, os.killpg):
        process, _ = start_waiting()
        kill(process.pid, signal.SIGKILL)
        wait_until(is_clean, "the keeper has cleaned up")
        finish(process, -signal.SIGKILL)
    process, keeper = start_waiting()
    os.kill(keeper, signal.SIGKILL)
    finish(process, 125)

    process = start("--", "sh", "-c", "echo $PPID; exec sleep 1000")
    keeper = int(process.stdout.readline())
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for pid in (keeper, process.pid) if number == signal.SIGKILL else (process.pid,):
            os.kill(pid, number)
    wait_until(lambda: not processes_of_runs(), "the node and the command have ended with their parent")
    process.communicate()
    assert any(temporary.iterdir())
    finish(start("--", "true"), 0)


def test_workers():
    setup = "echo set up; psql -qc 'CREATE TABLE t AS SELECT 0 AS n'"
    worker = ('psql -qc "INSERT INTO t VALUES ($CAIRN_RUN_WORKER)"; own=$(psql -Atc "SELECT sum(n), count(*) FROM t");'
              'cairn run --reset; cairn branch create "of$CAIRN_RUN_WORKER" --project $CAIRN_RUN_BRANCH > /dev/null &&'
              'echo "$own|$(psql -Atc "SELECT count(*) FROM t")"; [ $CAIRN_RUN_WORKER != 2 ] || exit 5')
    misleading = {"CAIRN_TLS": str(tools), "CAIRN_SHARDS": "wrong", "PGSERVICE": "absent"}
    output, errors = finish(start("--setup", setup, "--workers", "3", "--", "sh", "-c", worker,
                                  env=environment | misleading), 5)
    assert errors == "cairn: worker 2 has failed with exit code 5\n", errors
    assert sorted(output.splitlines()) == ["1|2|1", "2|2|1", "3|2|1", "set up"], output


def test_example():
    _, errors = finish(start("--setup", f"{sys.executable} shop.py", "--workers", "2", "--",
                             sys.executable, "-m", "unittest", cwd=EXAMPLE), 0)
    assert errors.count("Ran 3 tests") == 2


def test_aws_clients_stay_here():
    finish(start("--", sys.executable, "-c", WITHOUT_ENDPOINT), 0)


def test_faults():
    with open(tools / "faults", "w") as log:
        finish(start("--nodes", "3", "--faults", "--seed", "1", "--setup",
                     "psql -qc 'CREATE TABLE t (n int PRIMARY KEY)'", "--", sys.executable, "-c", THROUGH_FAULTS,
                     log.name, stderr=log), 0)


with tempfile.TemporaryDirectory() as directory:
    temporary, tools = Path(directory, "temporary"), Path(directory, "tools")
    temporary.mkdir()
    tools.mkdir()
    (tools / "cairn").symlink_to(BINARY)
    environment = os.environ | WITHOUT_AWS | {"TMPDIR": str(temporary), "PATH": f"{tools}:{os.environ['PATH']}",
                                              "PYTHONDONTWRITEBYTECODE": "1"}
    try:
        test_exit_codes()
        test_signals()
        test_terminal()
        test_kills()
        test_workers()
        test_example()
        test_aws_clients_stay_here()
        test_faults()
    finally:
        if (tools / "faults").exists():
            print((tools / "faults").read_text())

"""`cairn sql` at a pseudo-terminal: prompts, errors, editing, history, completion, Ctrl-C and a lost node."""
# SPDX-License-Identifier: Apache-2.0
import fcntl
import os
import select
import struct
import subprocess
import sys
import termios

from cluster import PATIENCE_SECONDS, Cluster, wait_until

UP, LEFT, CONTROL_C, CONTROL_D, CONTROL_R = "\x1b[A", "\x1b[D", "\x03", "\x04", "\x12"
PROMPT = "cairn=> "
PROGRAMS = {"PAGER": "sed s/^/paged:/", "VISUAL": "", "EDITOR": "sed -i 's/20 + /30 + /; /give_up/q1'"}


class Terminal:
    def __init__(self, command, home):
        self.screen, self.device = os.openpty()
        fcntl.ioctl(self.device, termios.TIOCSWINSZ, struct.pack("4H", 50, 200, 0, 0))
        self.modes = termios.tcgetattr(self.device)
        self.unread = b""
        self.process = subprocess.Popen(command, stdin=self.device, stdout=self.device, stderr=self.device,
                                        env=os.environ | {"HOME": str(home), "TERM": "xterm", "LC_ALL": "C"} | PROGRAMS,
                                        start_new_session=True, preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        self.type("", PROMPT)

    def type(self, keys, *expected):
        """Waits until the texts have appeared, in this order."""
        os.write(self.screen, keys.encode())
        for text in expected:
            while text.encode() not in self.unread:
                assert select.select([self.screen], [], [], PATIENCE_SECONDS)[0], f"no {text!r} in {self.unread!r}"
                self.unread += os.read(self.screen, 65536)
            self.unread = self.unread.partition(text.encode())[2]

    def quit(self, keys):
        self.type(keys)
        assert self.process.wait(PATIENCE_SECONDS) == 0
        assert termios.tcgetattr(self.device) == self.modes


def check_statements(shell):
    shell.type("CREATE TABLE customer (\r", "cairn(> ")
    shell.type("id int PRIMARY KEY, surname text DEFAULT ';\r", "cairn'> ")
    shell.type("')\r", "cairn-> ")
    shell.type("; CREATE TABLE custard (a int);\r", "CREATE TABLE\r\nCREATE TABLE\r\n", PROMPT)
    shell.type("SELECT missing;\r", "ERROR 42703", "LINE 1: SELECT missing;\r\n" + " " * 15 + "^", PROMPT)
    shell.type("BEGIN;\r", "cairn=*> ")
    shell.type("\\c postgres\r", "a transaction is open", "cairn=*> ")
    shell.type("SELECT 1/0;\r", "ERROR 22012", "cairn=!> ")
    shell.type("ROLLBACK;\r", PROMPT)
    shell.type("COPY customer FROM STDIN;\r", ">> ")
    shell.type("1\tNoé\r\\.\r", "COPY 1", PROMPT)
    shell.type("COPY customer FROM STDIN;\r", ">> ")
    shell.type("2\tLee\r", ">> ")
    shell.type(CONTROL_C, "canceled", PROMPT)


def check_commands(shell):
    shell.type("\\dt\r", "custard", "customer", PROMPT)
    shell.type("\\d customer\r", "surname", "customer_pkey", PROMPT)
    shell.type("\\timing\r", "Timing is on", PROMPT)
    shell.type("CREATE DATABASE other;\r", "Time: ", PROMPT)
    shell.type("\\l\r", "other", PROMPT)
    shell.type("\\c missing\r", "does not exist", PROMPT)
    shell.type("\\c oth\t", "er")
    shell.type("\r", "other=> ")
    shell.type("\\c cairn\r", PROMPT)
    shell.type("\\nonsense\r", "not a command", PROMPT)
    shell.type("help\r", "lists tables", PROMPT)
    shell.type("\\x\r", PROMPT)
    shell.type("TABLE customer \\g\r", "surname | Noé", "(1 row)", PROMPT)


def check_programs(shell):
    shell.type("SELECT generate_series(1, 60);\r", "paged:(60 rows)", PROMPT)
    shell.type("SELECT 20 + 3;\r", " 23\r\n(1 row)", PROMPT)
    shell.type("\\e\r", " 33", PROMPT)
    shell.type("SELECT 20 + 4\r", "cairn-> ")
    shell.type("\\e\r", "cairn-> ")
    shell.type(";\r", " 34", PROMPT)
    shell.type("SELECT 1 AS give_up;\r", PROMPT)
    shell.type("\\e\r", "nothing is run", PROMPT)


def check_own_functions(shell):
    shell.type("\\df cairn.set_k*\r", "set_key", PROMPT)
    shell.type("SELECT cairn.undoab\t", "le")
    shell.type(CONTROL_C, PROMPT)
    shell.type("SHOW cairn.show_own_schema;\r", " off", PROMPT)


def check_copy(shell):
    file = cluster.directory / "it's.csv"
    file.write_text("kept until there are rows\n")
    shell.type("\\copy missing TO '~/it''s.csv'\r", "42P01", PROMPT)
    assert file.read_text().startswith("kept")
    shell.type("\\COPY (SELECT 7, ') to x' FROM customer) to '~/it''s.csv' csv\r", "COPY 1", PROMPT)
    assert file.read_text() == "7,) to x\n"
    shell.type("CREATE TEMP TABLE t (\"from\" int, b text);\r", PROMPT)
    shell.type("\\copy t(\"from\", b) FROM '~/it''s.csv' (FORMAT csv);\r", "COPY 1", PROMPT)
    shell.type("\\copy t TO stdout\r", "7\t) to x", PROMPT)
    shell.type("\\copy t TO /dev/full\r", "could not be written", PROMPT)
    shell.type("\\copy t TO PROGRAM 'cat'\r", "does not support", PROMPT)
    for script, refusal in [(f"\\copy customer TO {cluster.directory}/out", "can't write"),
                            ("\\e", "only at a terminal")]:
        assert refusal in subprocess.run(sql, input=script, text=True, capture_output=True).stderr


def check_editing(shell):
    shell.type("SEL\t", "ECT")
    shell.type("sur\t", "name")
    shell.type("fr\t", "om")
    shell.type("cust\t", "custard  customer", PROMPT)
    shell.type("o\t", "mer")
    shell.type(";\r", "| Noé", PROMPT)
    shell.type(f"SELECT 6 * 7é\x7f;{LEFT}0\r", "| 420", PROMPT)
    shell.type("SELECT 'forgotten\r", "cairn'> ")
    for way_out in ("exit\r", "\\q\r"):
        shell.type(way_out, "Ctrl-C forgets", "cairn'> ")
    shell.type("too" + CONTROL_C, PROMPT)
    shell.type("SELECT 11 -- times\r\t* 11;\r", "| 121", PROMPT)
    shell.type(UP + "\r", "| 121", PROMPT)
    shell.type("SELECT 'my password';\r", "(1 row)", PROMPT)
    shell.type("SELECT 'cairn.register_bucket';\r", "(1 row)", PROMPT)


with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]
    sql = [sys.argv[1], "sql", "--address", node.address]
    terminal = Terminal(sql, cluster.directory)
    check_statements(terminal)
    check_programs(terminal)
    check_own_functions(terminal)
    check_copy(terminal)
    check_commands(terminal)
    check_editing(terminal)
    terminal.quit(CONTROL_D)
    history = cluster.directory / ".cairn_sql_history"
    assert "register_bucket" not in history.read_text()
    assert "password" not in history.read_text() and history.stat().st_mode & 0o077 == 0

    terminal = Terminal(sql, cluster.directory)
    terminal.type(UP + "\r", " 121", PROMPT)
    terminal.type(CONTROL_R + "70\r", " 420", PROMPT)
    terminal.type("SELECT pg_sleep(3600);\r")
    sleepers = "SELECT 1 FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT pg_sleep%'"
    wait_until(lambda: b"(1 row)" in subprocess.check_output([*sql, sleepers]), "the statement runs")
    terminal.type(CONTROL_C, "ERROR 57014", PROMPT)
    for opening, prompt, outcome in [("SELECT 1;\r", PROMPT, ["connected again", PROMPT]),
                                     ("BEGIN;\r", "cairn=*> ", ["lost inside a transaction", "cairn=?> "])]:
        terminal.type(opening, prompt)
        node.kill()
        node.start()
        node.wait_ready()
        cluster.wait_healthy()
        terminal.type("SELECT 1;\r", *outcome)
    terminal.type("\\c\r", PROMPT)
    terminal.quit("\\q\r")

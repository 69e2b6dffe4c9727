"""What the tests of backups share: commands, clients, and a bank whose total must not change."""
# SPDX-License-Identifier: Apache-2.0
import base64
import calendar
import contextlib
import http.client
import json
import os
import random
import re
import socket
import subprocess
import threading
import time

import psycopg2
import redis  # type: ignore[import]
from cluster import PATIENCE_SECONDS, WITHOUT_AWS, free_port, wait_until

ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "CAIRN_"))}
ENVIRONMENT |= WITHOUT_AWS
ACCOUNTS = 40


def command(node, *words):
    return [str(word) for word in (node.binary, *words, "--address", node.address)]


def cairn(node, *words, code=0, stdin="", **variables):
    """Returns all that the command printed."""
    done = subprocess.run(command(node, *words), input=stdin, capture_output=True, text=True,
                          timeout=3 * PATIENCE_SECONDS, env=ENVIRONMENT | variables)
    assert done.returncode == code, (done.stderr, done)
    return done.stdout + done.stderr


def refused(text, node, *words, **variables):
    output = cairn(node, *words, code=1, **variables)
    assert text in output, f"{words} printed {output!r}, without {text!r}"


def keys_client(node, table=None, **login):
    client = redis.Redis(node.host, node.port, single_connection_client=True, **login)
    if table:
        client.execute_command("TABLE", "USE", table)
    return client


def sql(node, *statements, database="cairn", user="cairn", password=None):
    """Returns the rows of the last statement."""
    connection = psycopg2.connect(host=node.host, port=node.port, dbname=database, user=user, password=password)
    try:
        connection.autocommit = True
        cursor = connection.cursor()
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None
    finally:
        connection.close()


def request(node, method, path, body=None, login=None, headers=None):
    headers = dict(headers or {})
    if login:
        headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
    connection = http.client.HTTPConnection(node.host, node.port, timeout=PATIENCE_SECONDS)
    try:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


def put_file(node, path, content):
    wait_until(lambda: request(node, "PUT", path, content)[0] == 200, f"{path} is stored")


class Meter:
    """Counts the bytes that a node sends to commands. Make it before the node starts, which then advertises it."""

    def __init__(self, node):
        self.node, self.binary = node, node.binary
        self.listener = socket.create_server(("127.0.0.1", free_port()), backlog=128)
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.sizes = []
        node.options += ["--advertise", self.address]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client, _ = self.listener.accept()
            try:
                server = socket.create_connection((self.node.host, self.node.port))
            except OSError:
                client.close()
                continue
            for ends in ((client, server, []), (server, client, self.sizes)):
                threading.Thread(target=self.forward, args=ends, daemon=True).start()

    def forward(self, source, target, sizes):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                sizes.append(len(data))
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    def bytes_of(self, *words, **keywords):
        """Runs a command, through which all data passes."""
        self.sizes.clear()
        cairn(self, *words, "--via", "client", **keywords)
        return sum(self.sizes)


class Bank:
    """Transfers between accounts in all partitions of the default table, and between rows of an SQL table."""

    def __init__(self, node):
        self.node = node
        self.stopping = threading.Event()
        self.transfers = {self.move_keys: 0, self.move_rows: 0}
        self.threads = [threading.Thread(target=self.work, args=[move], daemon=True) for move in self.transfers]
        keys_client(node).mset({f"account:{number}": 100 for number in range(ACCOUNTS)})
        sql(node, "CREATE TABLE accounts (id int PRIMARY KEY, balance int)",
            f"INSERT INTO accounts SELECT n, 100 FROM generate_series(0, {ACCOUNTS - 1}) n")

    def move_keys(self, source, target, amount):
        redis.Redis(self.node.host, self.node.port).pipeline().decrby(f"account:{source}", amount) \
            .incrby(f"account:{target}", amount).execute()

    def move_rows(self, source, target, amount):
        sql(self.node, f"UPDATE accounts SET balance = balance - {amount} WHERE id = {source};"
                       f"UPDATE accounts SET balance = balance + {amount} WHERE id = {target}")

    def work(self, move):
        while not self.stopping.is_set():
            try:
                move(*random.sample(range(ACCOUNTS), 2), random.randrange(1, 1000))
                self.transfers[move] += 1
            except (redis.RedisError, psycopg2.Error):
                self.stopping.wait(0.05)  # the total is the same whether or not it took effect

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        wait_until(lambda: min(self.transfers.values()) >= 10, "transfers are under way")
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()


def check_bank(node, user=None, password=None):
    keys = keys_client(node, username=user, password=password).mget(f"account:{number}" for number in range(ACCOUNTS))
    rows = sql(node, "SELECT balance FROM accounts", user=user or "cairn", password=password)
    for balances in ([int(value) for value in keys], [row[0] for row in rows]):
        assert len(balances) == ACCOUNTS and sum(balances) == 100 * ACCOUNTS and len(set(balances)) > 1, balances


TIME_FORMAT = "%Y-%m-%dT%H:%M:%SZ"


def time_text(second):
    return time.strftime(TIME_FORMAT, time.gmtime(second))


def next_second():
    """A second that began after all writes so far, and before all later ones."""
    second = int(time.time() + 0.1) + 1
    wait_until(lambda: time.time() > second + 0.1, "the second has begun")
    return second


class Archiver:
    """`cairn backup archive`, which is killed at the end."""

    def __init__(self, node, place, *options, **variables):
        self.environment = ENVIRONMENT | variables
        self.listing = [node, "backup", "list", "--from", place, *options]
        self.process = subprocess.Popen(command(node, "backup", "archive", "--to", place, "--quiet", *options),
                                        env=self.environment)

    def last_second(self):
        assert self.process.poll() is None, "the archiver has ended"
        listed = subprocess.run(command(*self.listing), capture_output=True, text=True, env=self.environment).stdout
        ends = re.findall(r"archived from \S+ to (\S+)", listed)
        return calendar.timegm(time.strptime(ends[-1], TIME_FORMAT)) if ends else 0

    def wait_for(self, moment):
        wait_until(lambda: self.last_second() > moment, "the archive has that moment")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def restored_keys(node, table="default"):
    """How many the node holds, which no client can ask while a restore has closed the table."""
    status = json.loads(request(node, "GET", "/status.json")[1])
    table_id, = (each["id"] for each in status["tables"] if each["name"] == table)
    partitions = {each["id"] for each in status["partitions"] if each["table"] == table_id}
    return sum(each["keys"] for each in status["replicas"] if each["partition"] in partitions)

"""Clients that retry nothing. Each repeats one small transaction on a counter of its own, and checks that counter."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import select
import struct
import threading
import time
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Callable, Iterator, Sequence

import psycopg2.extras
import pymongo
import redis  # type: ignore[import]
from cluster import Node
from kafka.protocol.produce import ProduceRequest
from kafka_client import Connection, batch
from rounds import Failed
from transactional import Field, pack

PAUSE_SECONDS = 0.05  # between a client's transactions
SCHEMA = "CREATE TABLE counts (id int PRIMARY KEY, n int); CREATE TABLE entries (id serial PRIMARY KEY, client int)"

Step = Callable[[], int]  # commits once, and returns the client's count of commits as the cluster has it
numbers = itertools.count(1)


@dataclass
class Endpoint:
    node: Node
    authority: str | None = None  # with TLS, the path of ca.crt; the node then has a login

    @property
    def login(self) -> tuple[str, str]:
        return self.node.login or ("cairn", "")

    def connect(self, **options: Any) -> Any:
        return psycopg2.connect(host=self.node.host, port=self.node.port, dbname="cairn", user=self.login[0],
                                password=self.login[1], sslmode="require" if self.authority else "disable", **options)

    def sql(self) -> Callable[[str], Any]:
        """A session, as a function that runs statements and returns the first value of the last."""
        connection = self.connect()
        connection.autocommit = True
        cursor = connection.cursor()

        def run(statements: str) -> Any:
            cursor.execute(statements)
            return (cursor.fetchone() or [None])[0] if cursor.description else None
        return run


def sql_statement(at: Endpoint, number: int) -> Step:
    sql = at.sql()
    sql(f"INSERT INTO counts VALUES ({number}, 0)")
    return lambda: int(sql(f"UPDATE counts SET n = n + 1 WHERE id = {number} RETURNING n"))


def sql_transaction(at: Endpoint, number: int) -> Step:
    """It spends most of its time inside the transaction, so that a hiccup meets its locks."""
    def step() -> int:
        count = sql(f"BEGIN; UPDATE counts SET n = n + 1 WHERE id = {number} RETURNING n")
        time.sleep(4 * PAUSE_SECONDS)
        sql(f"INSERT INTO entries (client) VALUES ({number}); SELECT cairn.set_key('default', 'k{number}', 'v')")
        sql("COMMIT")
        return int(count)

    sql = at.sql()
    sql(f"INSERT INTO counts VALUES ({number}, 0); SELECT pg_advisory_lock({number})")
    return step


def slot_change(at: Endpoint, number: int) -> Step:
    """It waits until a replication slot has given its change."""
    def step() -> int:
        sql(f"UPDATE counts SET n = n + 1 WHERE id = {number}")
        while (message := slot.read_message()) is None or message.payload[:1] != b"U":
            if message is None:
                select.select([slot], [], [], 1)
        slot.send_feedback(flush_lsn=message.data_start)
        return int(message.payload.rsplit(b"\0", 1)[1][1:])  # the row's last value follows its length

    sql, name = at.sql(), f"steady_{number}"
    sql(f"INSERT INTO counts VALUES ({number}, 0); CREATE PUBLICATION {name} FOR TABLE counts WHERE (id = {number})")
    slot = at.connect(connection_factory=psycopg2.extras.LogicalReplicationConnection).cursor()
    slot.execute(f"CREATE_REPLICATION_SLOT {name} TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT")
    slot.start_replication(name, options={"proto_version": "1", "publication_names": name})
    return step


def redis_transaction(at: Endpoint, number: int) -> Step:
    security: dict[str, Any] = {"ssl": True, "ssl_ca_certs": at.authority, "username": at.login[0],
                                "password": at.login[1]} if at.authority else {}
    keys = redis.Redis(at.node.host, at.node.port, **security)
    return lambda: int(keys.pipeline().incr(f"a{number}").incr(f"b{number}").execute()[1])


def mongo_transaction(at: Endpoint, number: int) -> Step:
    def step() -> int:
        session.start_transaction()
        count = counts.find_one_and_update({"_id": number}, {"$inc": {"n": 1}}, session=session)["n"]
        time.sleep(4 * PAUSE_SECONDS)
        session.commit_transaction()
        if failures.seen:  # the driver repeats a commit once, whatever retryWrites says
            raise Failed(failures.seen[0])
        return int(count) + 1

    security: dict[str, Any] = {"tls": True, "tlsCAFile": at.authority, "username": at.login[0],
                                "password": at.login[1]} if at.authority else {}
    failures = MongoFailures()
    client: Any = pymongo.MongoClient(at.node.address, directConnection=True, retryWrites=False, retryReads=False,
                                      event_listeners=[failures], **security)
    counts, session = client.test.counts, client.start_session()
    counts.insert_one({"_id": number, "n": 0})
    return step


class MongoFailures(pymongo.monitoring.CommandListener):
    def __init__(self) -> None:
        self.seen: list[str] = []

    def started(self, event: Any) -> None:
        pass

    def succeeded(self, event: Any) -> None:
        if "writeConcernError" in event.reply:
            self.seen.append(str(event.reply))

    def failed(self, event: Any) -> None:
        self.seen.append(str(event.failure))


def kafka_transaction(at: Endpoint, number: int) -> Step:
    """It sends single requests, as Kafka's libraries can't be kept from retrying."""
    def ask(call: int, version: int, *fields: Field, error_at: int = -2) -> bytes:
        connection.send_body(call, version, pack(*fields))
        body = connection.receive_body() or b""
        if error := struct.unpack_from(">h", body, error_at)[0]:
            raise Failed(f"error {error} of call {call}")
        return body

    def step() -> int:
        ask(24, 2, name, producer, 1, name, 1, 0)  # AddPartitionsToTxn
        producer_id, epoch = struct.unpack(">qh", producer)
        records = batch([(None, b"x")], producer=(producer_id, epoch, next(sequence)), transactional=True)
        _, error, offset, _ = connection.call(ProduceRequest[3](name, -1, 0, [(name, [(0, records)])])).topics[0][1][0]
        if error:
            raise Failed(f"error {error} of Produce")
        time.sleep(4 * PAUSE_SECONDS)
        ask(26, 2, name, producer, b"\1")  # EndTxn
        return int(offset) // 2 + 1  # each commit's marker takes an offset too

    connection, name, sequence = Connection(at.node.port, at.authority), f"steady-{number}", itertools.count()
    if at.authority:
        secret = "\0{}\0{}".format(*at.login).encode()
        ask(17, 1, "PLAIN", error_at=0)  # SaslHandshake
        ask(36, 0, len(secret), secret, error_at=0)  # SaslAuthenticate
    connection.create(name)
    producer = ask(22, 0, name, 60_000, error_at=4)[6:]  # InitProducerId, with the default timeout of Kafka's clients
    return step


def sql_job(at: Endpoint, number: int) -> Step:
    def call(method: str, path: str, body: str | None = None) -> Any:
        code, answer = at.node.http(method, path, body)
        if code != 200:
            raise Failed(f"status {code}: {answer.decode()}")
        return json.loads(answer)

    def step() -> int:
        job = call("POST", "/api/jobs", json.dumps({"type": "sql", "sql": statement}))["id"]
        while (shown := call("GET", f"/api/jobs/{job}"))["state"] == "running":
            time.sleep(4 * PAUSE_SECONDS)
        if shown["state"] != "succeeded":
            raise Failed(str(shown))
        return int(sql(f"SELECT n FROM counts WHERE id = {number}"))

    sql, statement = at.sql(), f"UPDATE counts SET n = n + 1 WHERE id = {number}"
    sql(f"INSERT INTO counts VALUES ({number}, 0)")
    return step


Kind = Callable[[Endpoint, int], Step]
KINDS: Sequence[Kind] = (sql_statement, sql_transaction, slot_change, redis_transaction, mongo_transaction,
                         kafka_transaction, sql_job)


@dataclass
class Client:
    kind: Kind
    node: Node
    commits: list[float] = field(default_factory=list)  # their times
    error: str | None = None  # it stops at its first

    def run(self, step: Step, stopping: threading.Event) -> None:
        try:
            while not stopping.wait(PAUSE_SECONDS):
                if (count := step()) != len(self.commits) + 1:
                    raise Failed(f"its commit number {len(self.commits) + 1} has made the count {count}")
                self.commits.append(time.monotonic())
        except Exception as error:
            self.error = f"{self}: {getattr(error, 'pgcode', '')} {error}".strip()

    def __str__(self) -> str:
        return f"{self.kind.__name__} at {self.node.address}"

    def longest_gap(self) -> float:
        return max((end - start for start, end in itertools.pairwise(self.commits)), default=0)


@contextmanager
def steady_clients(endpoints: Sequence[Endpoint], kinds: Sequence[Kind] = KINDS) -> Iterator[list[Client]]:
    """One of each kind at each endpoint. All have committed when the block begins, and have ended after it."""
    stopping, clients, threads = threading.Event(), [], []
    try:
        for at, kind in itertools.product(endpoints, kinds):
            clients.append(Client(kind, at.node))
            threads.append(threading.Thread(target=clients[-1].run, args=(kind(at, next(numbers)), stopping)))
            threads[-1].start()
        while not all(client.commits or client.error for client in clients):
            time.sleep(PAUSE_SECONDS)
        yield clients
    finally:
        stopping.set()
        for thread in threads:
            thread.join()

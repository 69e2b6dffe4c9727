"""The steps of workloads and transcripts: one line each, run against one node.

    redis TABLE COMMAND [ARGUMENT …]    a Redis command on a table; \\n in a word is a newline
    cairn COMMAND [ARGUMENT …]          the command line; $address is the node's address, and $login the user of a URL
    http METHOD PATH [BODY [HEADER]]    a request to the node's port; a header is NAME:VALUE
    cql STATEMENT                       a CQL statement
    dynamo OPERATION JSON               a DynamoDB request
    mongo DATABASE JSON                 a MongoDB command
    kafka VERB TOPIC [ARGUMENT …]       see kafka_steps.py
    until STEP                          repeats the step until it succeeds
    login USER                          creates that user, if the cluster has users already
    project NAME [PARENT]               creates that project or branch, with the user app~NAME, or its parent's first
    as USER STEP                        the step, as such a user
    denied STEP                         succeeds if the step is refused for lack of a grant

Words are quoted as in a shell. The word TEXT*N stands for N repetitions of TEXT, if N has at least four digits.
"""
# SPDX-License-Identifier: Apache-2.0
import copy
import http.client
import json
import os
import re
import shlex
import socket
import struct
import subprocess
from dataclasses import dataclass
from typing import Any, BinaryIO

from cluster import PATIENCE_SECONDS, Node, wait_until
from kafka_steps import kafka_step
from scram import Scram
from sql_steps import sql_step

DENIALS = r"NOPERM|lacks the grant|AccessDenied|^error (42501|13|29|30|00002100)\b"


@dataclass(frozen=True)
class Outcome:
    status: str  # "ok", "error CODE", "exit N" or "http N"
    failed: bool
    output: Any  # a Redis reply as lists, numbers and strings; else text


def read_reply(stream: BinaryIO) -> Any:
    line = stream.readline().decode("latin-1")
    assert line.endswith("\r\n"), "the node closed the connection"
    kind, rest = line[0], line[1:-2]
    if kind == "+":
        return rest
    if kind == "-":
        return {"error": rest}
    if kind == ":":
        return int(rest)
    if rest == "-1":
        return None
    if kind == "$":
        return stream.read(int(rest) + 2)[:-2].decode("latin-1")
    assert kind == "*", f"not a RESP2 reply: {line!r}"
    return [read_reply(stream) for _ in range(int(rest))]


def encode_command(words: list[str]) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in map(str.encode, words))


def run_redis(node: Node, table: str, *words: str) -> Outcome:
    """The word ';' separates commands that share a connection. The first error or the last reply is the outcome."""
    commands: list[list[str]] = [["TABLE", "USE", table], []]
    if node.login:
        commands.insert(0, ["AUTH", *node.login])
    for word in words:
        if word == ";":
            commands.append([])
        else:
            commands[-1].append(word.replace("\\n", "\n"))
    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as peer, peer.makefile("rb") as stream:
        for command in commands:
            peer.sendall(encode_command(command))
            reply = read_reply(stream)
            if isinstance(reply, dict):
                return Outcome(f"error {reply['error'].split()[0]}", True, reply["error"])
    return Outcome("ok", False, reply)


def login_variables(node: Node) -> dict[str, str]:
    return dict(zip(("CAIRN_USER", "CAIRN_PASSWORD"), node.login or ()))


def run_cairn(node: Node, *words: str) -> Outcome:
    login = ":".join(node.login or ("cairn",))
    command = [str(node.binary), *(word.replace("$address", node.address).replace("$login", login) for word in words)]
    plain_sql = re.fullmatch(r"sql --address \$address(?: --database (\S+))?(?: --csv)?", " ".join(words[:-1]))
    if node.login and plain_sql:
        sqlstate, text = sql_step(node, plain_sql[1] or "cairn", command[-1])
        return Outcome(f"error {sqlstate}" if sqlstate else "ok", sqlstate != "", text)
    done = subprocess.run(command, cwd=node.directory.parent, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS, env=os.environ | login_variables(node))
    return Outcome(f"exit {done.returncode}", done.returncode != 0, done.stderr if done.returncode else done.stdout)


def run_http(node: Node, method: str, path: str, body: str | None = None, header: str = "") -> Outcome:
    name, _, value = header.partition(":")
    code, answer = node.http(method, path, body, {name: value} if header else None)
    return Outcome(f"http {code}", code >= 400, answer.decode("latin-1"))


def ask_mongo(connection: socket.socket, command: dict[str, Any]) -> dict[str, Any]:
    import bson  # not at the top: --cases is asked before the packages are installed

    body = bson.encode(command)
    connection.sendall(struct.pack("<iiiiIB", 21 + len(body), 1, 0, 2013, 0, 0) + body)  # OP_MSG
    with connection.makefile("rb") as stream:
        size, = struct.unpack("<i", stream.read(4))
        return dict(bson.decode(stream.read(size - 4)[17:]))


def log_in_to_mongo(connection: socket.socket, user: str, password: str) -> None:
    scram = Scram(user, password)
    reply = ask_mongo(connection, {"saslStart": 1, "mechanism": "SCRAM-SHA-256", "payload": scram.first_message(),
                                   "options": {"skipEmptyExchange": True}, "$db": "admin"})
    reply = ask_mongo(connection, {"saslContinue": 1, "conversationId": reply["conversationId"],
                                   "payload": scram.final_message(reply["payload"]), "$db": "admin"})
    assert reply.get("done"), f"{user} can't log in: {reply}"


def run_mongo(node: Node, database: str, command: str) -> Outcome:
    import bson

    def with_decimals(members: dict[str, Any]) -> Any:
        return bson.Decimal128(members["$numberDecimal"]) if "$numberDecimal" in members else members

    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as connection:
        if node.login:
            log_in_to_mongo(connection, *node.login)
        reply = ask_mongo(connection, {**json.loads(command, object_hook=with_decimals), "$db": database})
    reply.pop("operationTime", None)
    reply.pop("$clusterTime", None)
    error = reply.get("writeErrors", [reply])[0]
    if "code" in error:
        return Outcome(f"error {error['code']}", True, error["errmsg"])
    return Outcome("ok", False, json.dumps(reply, default=str))


def run_dynamo(node: Node, operation: str, request: str) -> Outcome:
    connection = http.client.HTTPConnection(node.host, node.port, timeout=PATIENCE_SECONDS)
    service = "DynamoDBStreams" if operation in ("DescribeStream", "GetShardIterator", "GetRecords") else "DynamoDB"
    connection.request("POST", "/", request, {"X-Amz-Target": f"{service}_20120810.{operation}", **node.login_header()})
    response = connection.getresponse()
    answer = response.read().decode("latin-1")
    connection.close()
    return Outcome(f"http {response.status}", response.status != 200, answer)


def run_cql(node: Node, statement: str) -> Outcome:
    text = statement.encode()
    startup, query = (1, bytes(2)), (7, struct.pack("!I", len(text)) + text + b"\0\4\0")  # at QUORUM
    token = "\0".join(("", *(node.login or ("cairn", "none")))).encode()
    login, answer = (15, struct.pack("!I", len(token)) + token), 0
    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as connection:
        with connection.makefile("rb") as stream:
            for opcode, body in startup, login, query:
                if opcode == 15 and answer != 3:  # AUTHENTICATE, which a cluster with projects sends to everybody
                    continue
                connection.sendall(struct.pack("!BBHBI", 4, 0, 0, opcode, len(body)) + body)
                answer, size = struct.unpack("!4xBI", stream.read(9))
                reply = stream.read(size)
    if answer == 0:
        return Outcome(f"error {reply[:4].hex()}", True, reply[6:].decode("latin-1"))
    return Outcome("ok", False, reply.decode("latin-1"))


def expand(word: str) -> str:
    repeated = re.fullmatch(r"(.+)\*(\d{4,})", word)
    return repeated[1] * int(repeated[2]) if repeated else word


def login_of(user: str) -> tuple[str, str]:
    return user, f"password-of-{user}"


def create_user(node: Node, user: str, *roles: str) -> Outcome:
    request = {"name": user, "password": login_of(user)[1], "roles": roles}
    return run_http(node, "POST", "/api/users/create", json.dumps(request))


def create_project(node: Node, name: str, parent: str | None = None) -> Outcome:
    """Its first user gets a password that later tests know."""
    verb, request = ("branch", {"name": name, "project": parent}) if parent else ("create", {"name": name})
    outcome = run_http(node, "POST", f"/api/projects/{verb}", json.dumps(request))
    if outcome.failed:
        return outcome
    made, client = json.loads(outcome.output), copy.copy(node)
    client.login = made["user"], made["password"]
    return run_cairn(client, "sql", "--address", "$address",
                     f"ALTER USER CURRENT_USER PASSWORD '{login_of(made['user'])[1]}'")


def is_in_project(step: str) -> bool:
    return re.match(r"(until |denied )*as \S+~", step) is not None


def with_login(node: Node, user: str) -> Node:
    client = copy.copy(node)
    client.login = login_of(user)
    return client


def project_of(node: Node) -> str:
    return node.login[0].partition("~")[2] if node.login else ""


def run_as(node: Node, user: str, step: str) -> Outcome:
    """A client of a project stays in it."""
    client = with_login(node, user)
    if project := project_of(node):
        client.login = f"{user}~{project}", login_of(user)[1]
    return run_step(client, step)


def run_denied(node: Node, step: str) -> Outcome:
    outcome = run_step(node, step)
    if outcome.failed and re.search(DENIALS, f"{outcome.status} {outcome.output}"):
        return Outcome("ok", False, "denied")
    return Outcome(outcome.status, True, f"it was not denied: {outcome.output}")


def run_step(node: Node, step: str) -> Outcome:
    if step.startswith("as "):
        return run_as(node, *step.split(" ", 2)[1:])
    if step.startswith("denied "):
        return run_denied(node, step.removeprefix("denied "))
    if step.startswith("until "):
        wait_until(lambda: not run_step(node, step.removeprefix("until ")).failed, f"this succeeds: {step}")
        return Outcome("ok", False, None)
    kind, *words = map(expand, shlex.split(step))
    if kind == "login":
        return create_user(node, *words)
    if kind == "project":
        return create_project(node, *words)
    if kind == "redis":
        return run_redis(node, *words)
    if kind == "cairn":
        return run_cairn(node, *words)
    if kind == "cql":
        return run_cql(node, *words)
    if kind == "dynamo":
        return run_dynamo(node, *words)
    if kind == "mongo":
        return run_mongo(node, *words)
    if kind == "kafka":
        error, answer = kafka_step(node, *words)
        return Outcome(f"error {error}" if error else "ok", error != 0, answer)
    assert kind == "http", f"a step begins with redis, cairn, cql, dynamo, mongo, kafka or http: {step}"
    return run_http(node, *words)


def must_run(node: Node, step: str) -> Any:
    outcome = run_step(node, step)
    assert not outcome.failed, f"{step}: {outcome.status}: {outcome.output}"
    return outcome.output

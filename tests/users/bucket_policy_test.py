#!/usr/bin/python3
"""What a bucket's policy denies is denied through S3, WebHDFS, `cairn fs`, SQL and jobs alike."""
# SPDX-License-Identifier: Apache-2.0
import json
from contextlib import suppress

from cluster import Cluster, wait_until
from pymongo.errors import OperationFailure
from secure_cluster import CAIRN, Client, password_of
from statements import connect, fails, run

ROWS = b"x\nhello\n"


def deny(action, resource="vault/closed/*", user="ann", **condition):
    statement = {"Effect": "Deny", "Principal": {"AWS": f"arn:aws:iam:::user/{user}"}, "Action": f"s3:{action}",
                 "Resource": f"arn:aws:s3:::{resource}"} | ({"Condition": condition} if condition else {})
    assert root.http("DELETE", "/vault?policy")[0] == 204
    for path in "closed/a.csv", "open/a.csv":
        assert root.http("PUT", f"/vault/{path}", ROWS)[0] == 200
    assert root.http("PUT", "/vault?policy", json.dumps({"Version": "2012-10-17", "Statement": [statement]}))[0] == 204


def is_denied(way):
    """A way is SQL, an HTTP method and a path, or the words of `cairn fs`."""
    if way.startswith("fs "):
        return "policy" in ann.cairn(*way.split(), stdin="x")
    method, _, path = way.partition(" /")
    if method in ("GET", "PUT", "POST", "DELETE"):
        status, body = ann.http(method, "/" + path.replace("hdfs/", "webhdfs/v1/"), b"" if method != "GET" else None)
        assert status < 300 or (status == 403 and b"policy" in body), (way, status, body)
        return status == 403
    assert (code := fails(sql, way)) in (None, "42501"), (way, code)
    return code is not None


def check(action, ways):
    for way in ways:
        deny(action)
        assert is_denied(way.format(d="closed")), way
        assert root.http("GET", "/vault/closed/a.csv") == (200, ROWS), way
        assert not is_denied(way.format(d="open")), way


def reads_are_denied():
    check("GetObject", [
        "GET /vault/{d}/a.csv", "GET /hdfs/vault/{d}/a.csv?op=OPEN", "fs cat /vault/{d}/a.csv",
        "SELECT * FROM read_csv('/vault/{d}/a.csv')", "SELECT * FROM read_csv('/vault/{d}/*.csv') AS (x text)",
        "SELECT * FROM read_csv('/vault/{d}', cache => true) AS (x text)",
        "SET LOCAL ROLE readers; SELECT * FROM read_csv('/vault/{d}/a.csv')",
        "PUT /hdfs/vault/{d}/a.csv?op=RENAME&destination=/vault/moved.csv"])


def deletes_are_denied():
    check("DeleteObject", [
        "DELETE /vault/{d}/a.csv", "DELETE /hdfs/vault/{d}/a.csv?op=DELETE", "fs rm -r /vault/{d}",
        "SELECT cairn.delete_file('/vault/{d}/a.csv')", "fs mv /vault/{d} /vault/elsewhere",
        "COPY (SELECT 1) TO '/vault/{d}' (FORMAT csv, OVERWRITE)"])


def writes_are_denied():
    check("PutObject", [
        "PUT /vault/{d}/a.csv", "PUT /hdfs/vault/{d}/a.csv?op=CREATE&overwrite=true&data=true",
        "POST /hdfs/vault/{d}/a.csv?op=APPEND&data=true", "PUT /hdfs/vault/{d}/new?op=MKDIRS",
        "PUT /hdfs/vault/{d}/a.csv?op=SETPERMISSION&permission=664", "SELECT cairn.put_file('/vault/{d}/a.csv', 'x')",
        "COPY (SELECT 1) TO '/vault/{d}/b.csv'", "COPY (SELECT 1) TO '/vault/{d}' (FORMAT csv, APPEND)"])


def listings_are_denied():
    deny("ListBucket", "vault", StringLike={"s3:prefix": "closed/*"})
    for way in ["GET /hdfs/vault/{d}?op=LISTSTATUS", "GET /hdfs/vault/{d}?op=GETCONTENTSUMMARY", "fs ls /vault/{d}",
                "SELECT * FROM read_csv('/vault/{d}/a*') AS (x text)"]:
        assert is_denied(way.format(d="closed")) and not is_denied(way.format(d="open")), way


def conditions_see_the_request():
    ways = ["GET /hdfs/vault/closed/a.csv?op=OPEN", "SELECT * FROM read_csv('/vault/closed/a*') AS (x text)"]
    for condition, applies in [({"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, True),
                               ({"NotIpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, False),
                               ({"Bool": {"aws:SecureTransport": "false"}}, True),
                               ({"StringEquals": {"s3:ExistingObjectTag/kind": "secret"}}, False)]:
        deny("GetObject", **condition)
        assert [is_denied(way) for way in ways] == [applies] * len(ways), condition
    assert root.http("PUT", "/vault/closed/a.csv", ROWS, {"x-amz-tagging": "kind=secret"})[0] == 200
    assert all(is_denied(way) for way in ways)


def jobs_are_denied():
    def submit(**job):
        return root.http("POST", "/api/jobs", job)

    def ending(status, body):
        assert status == 200, body
        route = f"/api/jobs/{json.loads(body)['id']}"
        wait_until(lambda: json.loads(root.http("GET", route)[1])["state"] != "running", "the job has ended")
        return root.http("GET", route)[1]

    load = "INSERT INTO loaded SELECT * FROM read_csv('/vault/closed/a.csv') AS (x text)"
    deny("GetObject", user="root", NotIpAddress={"aws:SourceIp": "127.0.0.0/8"})
    assert b"policy" in ending(*submit(type="sql", sql=load))
    deny("GetObject", user="root", NotIpAddress={"aws:SourceIp": "127.0.0.0/8"},
         StringNotEquals={"aws:username": "root"})
    assert b"succeeded" in ending(*submit(type="sql", sql=load))
    deny("GetObject", user="root")
    assert b"policy" in ending(*submit(type="sql", sql=load))
    status, body = submit(type="mapreduce", input="/vault/closed", output="/vault/counts", mapper="cat")
    assert status == 403 and b"policy" in body, body
    status, body = submit(type="topology", topology={"name": "t", "stages": [
        {"name": "source", "stream": "in"}, {"name": "load", "input": "source", "sql": load}]})
    assert status != 200 and b"policy" in body, body
    session = connect(node.port, user="root", password=root.password)
    run(session, "CREATE MATERIALIZED VIEW sunk "
                 "WITH (continuous, files = '/vault/closed/sunk', files_interval = '1 s') AS TABLE loaded")
    deny("PutObject", user="root")
    status, body = submit(type="mapreduce", input="/vault/open", output="/vault/closed/counts", mapper="cat")
    assert status == 403 and b"policy" in body, body
    run(session, "INSERT INTO loaded VALUES ('later')")
    wait_until(lambda: run(session, "SELECT 1 FROM cairn.jobs WHERE error LIKE '%denies s3:PutObject%'"),
               "the view's sink is denied")


def no_namesake_gets_a_statement():
    def put(**statement):
        whole = {"Action": "s3:GetObject", "Resource": "arn:aws:s3:::vault/*"} | statement
        assert root.http("PUT", "/vault?policy", json.dumps({"Statement": [whole]}))[0] == 204

    administrator = connect(node.port, user="root", password=root.password)
    run(administrator, "CREATE USER bob")
    bob = {"AWS": "arn:aws:iam:::user/bob"}
    for statement in ({"Effect": "Allow", "Principal": bob}, {"Effect": "Deny", "NotPrincipal": bob},
                      {"Effect": "Allow", "Principal": "*", "Condition": {"StringEquals": {"aws:username": "bob"}}}):
        put(**statement)
        assert fails(administrator, "DROP USER bob") == "55000", statement
    with suppress(OperationFailure):
        root.mongo().admin.command("dropUser", "bob")
    refusal = root.http("POST", "/api/users/drop", {"name": "bob"})[1]
    assert b"the policy of bucket 'vault' names it" in refusal, refusal
    put(Effect="Deny", Principal=bob)
    run(administrator, "DROP USER bob")


with Cluster(CAIRN, 1, ["--shards", "1", "--job-programs"]) as cluster:
    node = cluster.nodes[0]
    Client(node, None).cairn("user", "create", "root", "--role", "admin", "--password-stdin", stdin=password_of("root"))
    root, ann = Client(node, "root").wait_known(), Client(node, "ann")
    wait_until(lambda: root.psql("SELECT 1") == "1\n", "SQL answers")
    root.psql("CREATE ROLE readers", f"CREATE USER ann PASSWORD '{ann.password}' IN ROLE readers",
              "CREATE TABLE loaded (x text)", "GRANT ALL ON loaded TO ann")
    root.manage("grant", name="readers", level="write", bucket="vault")
    assert root.http("PUT", "/vault")[0] == 200
    sql = connect(node.port, user="ann", password=ann.password)
    run(sql, "SELECT 1")
    reads_are_denied()
    deletes_are_denied()
    writes_are_denied()
    listings_are_denied()
    conditions_see_the_request()
    jobs_are_denied()
    no_namesake_gets_a_statement()

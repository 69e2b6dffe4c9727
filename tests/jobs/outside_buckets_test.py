#!/usr/bin/python3
"""SQL reads a registered bucket, here of a second cluster, and fails by name if that bucket does."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import re
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "users"))
from cluster import PATIENCE_SECONDS, Cluster  # noqa: E402
from lake_builder import Iceberg, parquet_table  # noqa: E402
from parquet_builder import INT64  # noqa: E402
from secure_cluster import CAIRN, Client, password_of  # noqa: E402
from sql_client import Sql  # noqa: E402

STORED = [("id", 1, INT64)]


class Relay(BaseHTTPRequestHandler):
    """Passes requests on to the bucket, with one file in each page of a listing. `fault` may change each answer."""
    target = None
    fault = None
    unblocked = threading.Event()

    def do_GET(self):
        connection = http.client.HTTPConnection(Relay.target, timeout=PATIENCE_SECONDS)
        path = self.path if "Authorization" in self.headers else self.path.replace("max-keys=1000", "max-keys=1")
        connection.request("GET", path, headers=self.headers)
        response = connection.getresponse()
        answer = response.status, response.read()
        connection.close()
        status, body = Relay.fault(self, *answer) if Relay.fault else answer
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def fill(far: Sql) -> None:
    for part in range(3):
        far.put(f"/far/csv/k={part}/a b+é.csv", "n\n" + "".join(f"{n}\n" for n in range(1000)))
    far.put("/far/one.parquet", parquet_table(STORED, [(n,) for n in range(1000)], 100))
    table = Iceberg([("id", 1, "long")])
    table.commit([table.data("data/a", STORED, [(1,), (2,), (3,)])], [table.vector("data/v", "data/a", [1])])
    for path, content in table.files.items():
        far.put(f"/far/table/{path}", content)


def reads(sql: Sql) -> None:
    assert sql.rows("SELECT k, sum(n), min(filename) FROM read_csv('s3://far/csv', split_size => '1KiB', "
                    "filename => true) GROUP BY 1 ORDER BY 1") == [
                        (part, 499500, f"s3://far/csv/k={part}/a b+é.csv") for part in range(3)]
    assert sql.one("SELECT count(*) FROM read_csv('s3://far/csv/k=[01]/*.csv')") == 2000
    assert sql.one("SELECT sum(id) FROM read_parquet('s3://far/one.parquet', split_size => '2KiB')") == 499500
    assert sql.rows("SELECT id FROM read_iceberg('s3://far/table') ORDER BY 1") == [(1,), (3,)]
    sql.fails("SELECT * FROM read_parquet('s3://far/table/data')", "0A000", "s3://far/table/ is an Iceberg table")
    sql.fails("SELECT * FROM read_csv('s3://far/absent')", "58P01", "s3://far/absent")
    sql.fails("SELECT * FROM read_csv('/far/csv')", "58P01", "/far/csv")
    sql.fails("COPY (SELECT 1) TO 's3://far/new.csv'", "0A000", "outside bucket")


def key_for_one_prefix(sql: Sql, far: Sql) -> None:
    def deny_others(request, *answer):
        denied = "prefix=" in request.path and "prefix=team%2Fours%2F" not in request.path
        return (403, b"<Error><Code>AccessDenied</Code></Error>") if denied else answer

    far.put("/far/team/ours/a.parquet", parquet_table(STORED, [(7,)]))
    Relay.fault = deny_others
    for path in ["team/ours", "team/ours/", "team/ours/*.parquet"]:
        assert "may not list" in sql.told(f"SELECT * FROM read_parquet('s3://far/{path}')", [(7,)])
    sql.fails("SELECT * FROM read_parquet('s3://far/team')", "58030", "AccessDenied")
    far.put("/far/team/ours/_delta_log/00000000000000000000.json", "{}")
    sql.fails("SELECT * FROM read_parquet('s3://far/team/ours')", "0A000", "Delta Lake")
    Relay.fault = None


def faults(sql: Sql, far: Sql) -> None:
    def late(change):
        """Only for a file's last bytes, which a sample does not reach."""
        return lambda request, *answer: change(*answer) if request.headers.get("Range", "").endswith(
            "-3891") and "k%3D1" in request.path else answer

    def replace_file(request, *answer):
        if "prefix=csv%2Fk%3D1%2F" in request.path:
            far.put("/far/csv/k=1/a b+é.csv", "n\n" + "".join(f"{n + 1}\n" for n in range(1000))[:3890])
        return answer

    def hang(_, *answer):
        Relay.unblocked.wait(PATIENCE_SECONDS)
        return answer

    query = "SELECT sum(n) FROM read_csv('s3://far/csv', split_size => '1KiB') AS t (n int)"
    for fault, message in [
            (late(lambda status, body: (status, body[:-1])), "not the length"),
            (late(lambda status, body: (200, body)), "ranges"),
            (late(lambda *_: (403, b"<Error><Code>AccessDenied</Code></Error>")), "AccessDenied"),
            (lambda _, status, body: (status, re.sub(b"<NextContinuationToken>.*Token>", b"", body)), "neither ends"),
            (lambda _, status, body: (status, body[:-5]), "cut short")]:
        Relay.fault = fault
        sql.fails(query, "58030", message)
    failures = iter([(503, b"")])
    Relay.fault = late(lambda *answer: next(failures, answer))
    assert sql.one(query) == 3 * 499500
    Relay.fault = hang
    sql.fails(f"SET LOCAL statement_timeout = 100; {query}", "57014", "timeout")
    Relay.unblocked.set()
    Relay.fault = replace_file
    sql.rows("BEGIN ISOLATION LEVEL REPEATABLE READ")
    sql.fails(query, "40001", "a b+é.csv")
    sql.rows("ROLLBACK")
    Relay.fault = None


def keys(sql: Sql, far: Sql) -> None:
    Client(far.node, None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                 stdin=password_of("root"))
    key = Client(far.node, "root").wait_known().manage("key", name="root")
    query = "SELECT count(*) FROM read_csv('s3://far/csv/k=0')"
    sql.fails(query, "58030", "403")
    register = f"SELECT cairn.register_bucket('far', 'http://{far.node.address}', 'here', '{key['key']}', '%s')"
    sql.rows(register % "wrong")
    sql.fails(query, "58030", "SignatureDoesNotMatch")
    sql.rows(register % key["secret"])
    assert sql.one(query) == 1000
    listed = json.dumps(sql.rows("SELECT * FROM cairn.registered_buckets()"))
    assert key["key"] in listed and key["secret"] not in listed
    sql.fails("SELECT cairn.register_bucket('far', 'http://user@host/path', '', '', '')", "22023", "endpoint")
    sql.fails("SELECT cairn.register_bucket('far', 'http://127.0.0.1:1', 'r', E'a\\r\\nb', 's')", "22023", "visible")
    sql.rows("SELECT cairn.unregister_bucket('far')")
    sql.fails(query, "58P01", "/far/csv")
    sql.fails("SELECT cairn.unregister_bucket('far')", "42704", "not registered")


def main() -> None:
    with Cluster(CAIRN, 3) as cluster, Cluster(CAIRN) as other, ThreadingHTTPServer(("127.0.0.1", 0), Relay) as relay:
        relay.handle_error = lambda *_: None  # a cancelled request has closed its connection
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        Relay.target = other.nodes[0].address
        sql, far = Sql(cluster.nodes[1]), Sql(other.nodes[0])
        fill(far)
        Sql(cluster.nodes[0]).rows(
            f"SELECT cairn.register_bucket('far', 'http://127.0.0.1:{relay.server_port}', '', '', '')")
        reads(sql)
        sql.rows("SET cairn.distribute = always")
        reads(sql)
        key_for_one_prefix(sql, far)
        faults(sql, far)
        keys(sql, far)
        relay.shutdown()


main()

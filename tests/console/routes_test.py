#!/usr/bin/python3
"""The routes behind the web console, without a browser: files, SQL, keys, other nodes' pages, and who may ask."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import base64
import http.client
import json
import os
import re
import subprocess
import sys
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster, wait_until
from projects import change_projects, create_branch
from statements import connect, run

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "upgrade"))
from steps import must_run  # noqa: E402

JSON = {"Content-Type": "application/json"}


def request(method, path, body=None, headers=None, user=None):
    login = {"Authorization": "Basic " + base64.b64encode(f"{user}:a password".encode()).decode()} if user else {}
    connection = http.client.HTTPConnection(node.host, node.port, timeout=PATIENCE_SECONDS)
    connection.request(method, path, body, (headers or {}) | login)
    response = connection.getresponse()
    answer = response.status, response.headers, response.read()
    connection.close()
    return answer


def post(name, /, expected=200, user=None, **body):
    def ask():
        status, _, answer = request("POST", f"/api/console/{name}", json.dumps(body), JSON, user)
        return status != 503 and (status, answer)  # 503: not executed, as while a leader changes

    status, answer = wait_until(ask, f"{name} is answered")
    assert status == expected, (name, body, status, answer)
    return json.loads(answer)


def cairn(*words, **variables):
    subprocess.run([node.binary, words[0], "--address", node.address, *words[1:]], check=True,
                   stdout=subprocess.DEVNULL, env=os.environ | variables)


def every_file_is_served():
    status, headers, _ = request("GET", "/", headers={"Accept": "text/html,*/*"})
    assert (status, headers["Location"]) == (302, "/console/")
    assert request("GET", "/")[0] == 404, "a program at / gets what it always got"
    assert b"ListAllMyBuckets" in request("GET", "/", headers={"Accept": "text/html", "x-amz-date": "x"})[2]
    wanted, seen = [""], set()
    while wanted:
        name = wanted.pop()
        status, headers, body = request("GET", f"/console/{name}")
        assert status == 200 and body and "default-src 'none'" in headers["Content-Security-Policy"], name
        assert ("javascript" in headers["Content-Type"]) == name.endswith(".js")
        seen.add(name)
        wanted += set(re.findall(r"""(?:from '\./|src="|href=")([\w.]+)""", body.decode())) - seen
    assert {"chart.min.js", "console.css", "availability.js"} <= seen, seen
    assert request("GET", "/console/README.md")[0] == 404


def sql_runs():
    made = post("sql", sql="CREATE TABLE t (n int, s text); INSERT INTO t SELECT generate_series(1, 1500), '<b>'")
    assert [result["tag"] for result in made["results"]] == ["CREATE TABLE", "INSERT 0 1500"], made
    [result] = post("sql", sql="SELECT n, s, NULL FROM t ORDER BY n")["results"]
    assert (result["row_count"], len(result["rows"]), result["rows"][0]) == (1500, 1000, ["1", "<b>", None])
    assert post("sql", sql="BEGIN; DELETE FROM t")["left_open"]
    assert post("sql", sql="DELETE FROM t; SELECT 1 / 0")["error"]["code"] == "22012"
    assert post("sql", sql="SELECT 1 / (1400 - n) FROM t")["error"]["code"] == "22012"
    assert post("sql", sql="SELECT count(*) FROM t")["results"][0]["rows"] == [["1500"]]
    assert post("sql", sql="DELETE FROM t", read_only=True)["error"]["code"] == "25006"
    for statement in ("COPY t TO STDOUT", "COPY t FROM STDIN"):
        assert post("sql", sql=statement)["error"]["code"] == "0A000"
    assert post("sql", sql="SELECT 1", database="none")["error"]["code"] == "3D000"


def a_trial_changes_nothing():
    assert post("sql", sql="DELETE FROM t", trial=True)["results"][-1]["tag"] == "DELETE 1500"
    assert post("sql", sql="DELETE FROM t; COMMIT", trial=True)["error"]["code"] == "42601"
    assert post("sql", sql="SELECT count(*) FROM t")["results"][0]["rows"] == [["1500"]]


def backups_are_reported():
    assert post("backups")["last_ms"] == 0
    cairn("backup", "expect", "1h")
    wait_until(lambda: post("backups")["overdue"], "the backup is overdue")
    cairn("backup", "create", "--to", cluster.directory / "backups")
    wait_until(lambda: (state := post("backups"))["last_ms"] > 0 and not state["overdue"], "the backup is known")


def history_is_kept(user):
    def samples(after):
        status, _, body = request("GET", f"/api/console/nodes/2/api/console/history/{after}", user=user)
        return json.loads(body)["samples"] if status == 200 else []

    time, memory, free_disk, elapsed, *_ = wait_until(lambda: samples(0), "node 2 has taken a sample")[0]
    assert time % 5000 == 0 and memory > 0 and free_disk > 0 and elapsed > 0
    assert all(later[0] > time for later in samples(time))


def report(name, *parameters, user=None):
    answer = post("report", user=user, name=name, parameters=parameters)
    assert "error" not in answer, answer
    [result] = answer["results"]
    return [dict(zip((column["name"] for column in result["columns"]), row)) for row in result["rows"]]


def runs(user=None):
    parts = report("statement", query_id, "default", "-infinity", "1 hour", user=user)
    return [step for part in parts for step in json.loads(part["steps"])]


def run_statements():
    for number in ("1", "-1", " -1.5e-3", "- .5"):
        assert "error" not in post("sql", sql=f"SELECT n +{number}, n -1 FROM t WHERE s = 'secret'")
    found = post("sql", sql="SELECT query, calls, queryid FROM pg_stat_statements WHERE query LIKE 'SELECT n +%'")
    [[text, calls, found_id]] = found["results"][0]["rows"]
    assert (text.replace("+ ", "+"), calls) == ("SELECT n +$1, n -$2 FROM t WHERE s = $3", "4"), found
    return found_id


def history_survives_a_restart():
    def samples():
        return json.loads(request("GET", "/api/console/history/0")[2])["samples"]

    def counted():
        return sum(int(count) for step in runs() for count in step["histogram"].split()[1::2])

    first_sample = wait_until(samples, "there is a sample")[0]
    assert counted() == 4, runs()
    plans = report("plans", query_id, "default", "-infinity")
    assert plans and all("s = ?" in each["plan"] and "secret" not in each["plan"] for each in plans), plans
    node.stop()
    node.start()
    node.wait_ready()
    cluster.wait_healthy()
    wait_until(lambda: counted() == 4 and samples()[0] == first_sample, "the history is back")


def topics_are_listed():
    assert post("topics") == {"offsets": [], "topics": [], "cut": False}
    must_run(node, "kafka create orders")
    made = post("sql", sql="""SELECT cairn.produce('orders', NULL, 'x', partition => 0) FROM generate_series(1, 5);
                              SELECT cairn.commit_offset('billing', 'orders', 0, 0, 2)""")
    assert "error" not in made, made
    listed = post("topics", search="rder")
    [topic] = listed["topics"]
    assert (topic["name"], topic["partitions"][0]["end"]) == ("orders", 5), listed
    assert listed["offsets"] == [{"group": "billing", "topic_id": topic["topic_id"], "partition": 0, "offset": 2}]
    assert post("topics", search="other")["topics"] == []


def must_run_sql(sql, database=""):
    answer = post("sql", sql=sql, database=database)
    assert "error" not in answer, answer


def records_are_paged():
    def pages(**body):
        page = post("records", topic="orders", **body)
        offsets = [record["offset"] for record in page["records"]]
        return [offsets] + (pages(**body | {"from": page["next"]}) if "next" in page else [])

    must_run_sql("""SELECT cairn.produce('orders', 'key ' || n, n, partition => 0) FROM generate_series(5, 98) n;
                    SELECT cairn.produce('orders', NULL, repeat('y', 20000), '{"a": null}', 0)""")
    assert pages() == [list(range(50)), list(range(50, 100))]
    assert pages(partition=0, start=97) == pages(start=-3) == [[97, 98, 99]]
    assert pages(search="key 7", start=-2**63) == [[7, *range(70, 80)]]
    assert pages(start=2**63 - 1) == [[]]
    [large] = post("records", topic="orders", search="yy")["records"]
    assert (large["key"], large["value"]) == (None, {"hex": "79" * 16384, "length": 20000})
    assert large["headers"] == [[{"hex": "61", "length": 1}, None]]
    for status, body in ((404, {"topic": "none"}), (404, {"partition": 99}), (404, {"partition": -1}),
                         (400, {"start": "1"}), (400, {"from": {}})):
        post("records", status, **{"topic": "orders"} | body)


def a_branch_is_compared():
    must_run_sql("CREATE DATABASE shop")
    must_run_sql("CREATE TABLE item (id int PRIMARY KEY, n int); INSERT INTO item VALUES (1), (2), (3)", "shop")
    trial = create_branch(node, "trial")
    assert change_projects(node, "diff", name="trial")["differences"] == []
    run(connect(node.port, "shop", **trial.login), "UPDATE item SET n = 1 WHERE id < 3; ALTER TABLE item ADD note text")
    must_run_sql("INSERT INTO item VALUES (4)", "shop")
    assert change_projects(node, "diff", name="trial")["differences"] == [
        {"database": "shop", "side": "branch", "object": "column public.item.note", "text": "text"},
        {"database": "shop", "kind": "table", "name": "public.item", "added": 0, "changed": 2, "removed": 1}]
    assert node.http("POST", "/api/projects/diff", '{"name": "absent"}')[0] == 404


def keys_are_listed():
    def all_keys(table, prefix):
        page, keys = {"next": ""}, []
        while "next" in page:
            page = post("keys", table=table, prefix=prefix.encode().hex(), **{"from": page["next"]})
            keys += [bytes.fromhex(entry["key"]).decode() for entry in page["keys"]]
        return keys

    names = [f"key:{number}" for number in range(700)]
    cairn("query", "MSET", *(word for name in names for word in (name, "value")))
    cairn("query", "ZADD", "sorted", "1.5", "a")
    assert sorted(all_keys("default", "")) == sorted(names + ["sorted"])
    assert sorted(all_keys("default", "key:69")) == sorted(name for name in names if name.startswith("key:69"))
    assert post("value", table="default", key=b"key:1".hex()) == {
        "ttl_ms": -1, "type": "string", "length": 5, "content": b"value".hex()}
    assert post("value", table="default", key=b"sorted".hex())["type"] == "zset"
    assert post("value", table="default", key="00")["type"] == "none"
    post("keys", 404, table="_sql.1")
    post("keys", 400, table="default", prefix="not hex")
    post("keys", 400, table="default", **{"from": "ffff"})


def files_are_listed():
    def read(**body):
        return request("POST", "/api/console/file", json.dumps({"bucket": "texts"} | body), JSON)[::2]

    cairn("bucket", "create", "texts")
    for key, content in ("a//b", "odd"), ("a/c", ""), ("a/large", "x" * 3_000_000), ("a/denied", "hidden"):
        assert request("PUT", f"/texts/{key}", content)[0] == 200
        assert read(key=key) == (200, content.encode())
    listed = post("files", bucket="texts", prefix="a/")["entries"]
    assert [(each["key"], each.get("size")) for each in listed[:2]] == [("a//", None), ("a/c", 0)], listed
    assert read(key="a/large", length=5) == (200, b"xxxxx")
    denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::texts/a/denied"}
    assert request("PUT", "/texts?policy", json.dumps({"Version": "2012-10-17", "Statement": [denial]}))[0] < 300
    for status, key in (404, "absent"), (400, ""), (400, "k" * 2000), (403, "a/denied"):
        assert read(key=key)[0] == status, key
    post("files", 404, bucket="absent")
    post("files", 400, bucket="texts", after="k" * 2000)


def reports_run():
    assert ["1", "cairn"] in post("report", name="databases")["results"][0]["rows"]
    assert post("report", name="shares", parameters=["' OR true"])["results"][0]["rows"] == []
    assert report("statements", "-infinity", "")
    assert "error" in post("report", name="shares")
    post("report", 404, name="absent")
    for parameters in [1], ["x"] * 5:
        post("report", 400, name="shares", parameters=parameters)


def own_times_add_up():
    def steps(step):
        return [step, *(each for below in step.get("Plans", []) for each in steps(below))]

    for mode in "never", "always":
        answer = post("sql", sql=f"""SET cairn.distribute = {mode}; EXPLAIN (ANALYZE, FORMAT JSON)
            WITH slow AS MATERIALIZED (SELECT pg_sleep(0.05)) SELECT count(*) FROM slow, t
            WHERE n > (SELECT length(pg_sleep(0.03)::text)) AND n < (SELECT max(n) FROM t)""")
        root = json.loads(answer["results"][1]["rows"][0][0])[0]["Plan"]
        assert abs(sum(step["Own Time"] for step in steps(root)) - root["Actual Total Time"]) < 0.1, root


def other_sites_are_refused():
    body = json.dumps({"sql": "DROP TABLE t"})
    for headers, status in ((JSON | {"Origin": "http://elsewhere.invalid"}, 403),
                            (JSON | {"Sec-Fetch-Site": "same-site"}, 403), ({"Content-Type":
                                                                             "text/plain"}, 415), ({}, 415)):
        assert request("POST", "/api/console/sql", body, headers)[0] == status, headers
    assert request("GET", "/api/console/sql")[0] == 405
    assert request("POST", "/api/console/sql", "[", JSON)[0] == 400
    assert "error" not in post("sql", sql="SELECT FROM t")


def other_nodes_report(user=None):
    page = wait_until(lambda: json.loads(request("GET", "/api/console/nodes/2/hot.json", user=user)[2]).get("node"),
                      "node 2 reports")
    assert page == 2
    for path in ("2/api/users", "9/hot.json", "2/api/console/history/x", "x", ""):
        assert request("GET", f"/api/console/nodes/{path}", user=user)[0] == 404, path


def grants_apply():
    for user, fields in ((None, {"name": "root", "roles": ["admin"]}), ("root", {"name": "guest"})):
        status, _, body = request("POST", "/api/users/create", json.dumps(fields | {"password": "a password"}), JSON,
                                  user)
        assert status == 200, body
    assert request("GET", "/console/")[0] == 200, "the page for signing in needs no login"
    for method, path in ("GET", "/status.json"), ("POST", "/api/console/project"), ("GET", "/webhdfs/v1/?op=OPEN"):
        answers = (request(method, path, headers=headers) for headers in ({}, {"X-Cairn-Console": "1"}))
        assert [(status, "WWW-Authenticate" in got) for status, got, _ in answers] == [(401, True), (401, False)], path
    post("sql", 401, sql="SELECT 1")
    assert post("sql", user="guest", sql="SELECT * FROM t")["error"]["code"] == "42501"
    assert post("sql", user="root", sql="SELECT current_user")["results"][0]["rows"] == [["root"]]
    post("keys", 403, "guest", table="default")
    post("value", 403, "guest", table="default", key=b"key:1".hex())
    post("records", 403, "guest", topic="orders")
    post("backups", 403, "guest")
    post("files", 403, "guest", bucket="texts")
    post("file", 403, "guest", bucket="texts", key="a//b")
    assert post("files", user="guest")["entries"] == []
    assert post("report", user="guest", name="sessions")["error"]["code"] == "42501"
    for path in ("nodes/2/hot.json", "history/0"):
        assert request("GET", f"/api/console/{path}", user="guest")[0] == 403
    assert post("topics", user="guest") == {"offsets": [], "topics": [], "cut": False}
    cairn("user", "grant", "guest", "--role", "monitor", CAIRN_USER="root", CAIRN_PASSWORD="a password")
    wait_until(lambda: request("GET", "/api/console/history/0", user="guest")[0] == 200, "the grant applies")
    assert "error" not in post("report", user="guest", name="sessions")
    assert post("sql", user="guest", sql="SELECT 1")["error"]["code"] == "42501", "only reports need no CONNECT"
    assert runs("root") and not runs("guest")
    history_is_kept("root")
    other_nodes_report("root")


with Cluster(sys.argv[1], 2) as cluster:
    node = cluster.nodes[0]
    every_file_is_served()
    sql_runs()
    query_id = run_statements()
    topics_are_listed()
    a_trial_changes_nothing()
    backups_are_reported()
    keys_are_listed()
    records_are_paged()
    files_are_listed()
    reports_run()
    own_times_add_up()
    a_branch_is_compared()
    other_sites_are_refused()
    other_nodes_report()
    history_survives_a_restart()
    grants_apply()

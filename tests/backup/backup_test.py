#!/usr/bin/python3
"""A backup of three nodes under load, with data of every kind, is restored into one node. Damaged ones are refused."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import json
import random
import re
import shutil
import sys

from backup_client import Bank, cairn, check_bank, keys_client, put_file, refused, request, sql
from cluster import Cluster, wait_until

FILES = {
    "/pictures/large": random.Random(1).randbytes(5_000_000), "/pictures/<b>/small": b"text", "/pictures/just-inline":
    random.Random(2).randbytes(65536), "/coded/striped": random.Random(3).randbytes(300_000)
}
FILES = {path.replace("<b>", "%3Cb%3E"): content for path, content in FILES.items()}
PASSWORD = "the secret"
ADMIN = {"CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD}
TABLES = {"ordered": ["--partitioning", "range"], "beside": ["--colocate-with", "ordered", "--partitioning", "range"],
          "fast": ["--replication", "primary:async", "--db", "3", "--partitions", "2"],
          "everywhere": ["--replication", "multi", "--conflicts", "merge", "--partitions", "2"],
          "salted": ["--partitions", "1"], "dealt": ["--partitioning", "round-robin", "--partitions", "2"]}


def fill(node):
    for name, options in TABLES.items():
        cairn(node, "table", "create", name, *options)
    cairn(node, "table", "alter", "default", "--value-max", "32MiB")
    for table in (None, "ordered"):
        keys = keys_client(node, table)
        keys.mset({f"{{plain}}:{number}": number for number in range(3000)})
        keys.set(b"\0\xff binary", b"\0")
        keys.set("", "the empty key")
        keys.set("long", random.Random(4).randbytes(1_500_000))
        keys.setbit("sparse", 5_000_000, 1)
        keys.set("expires", "later", pxat=4_000_000_000_000)
        keys.hset("hash", mapping={f"field {number}": "v" * 300 for number in range(5000)})
        keys.pexpireat("hash", 4_000_000_000_001)
        keys.execute_command("HPEXPIREAT", "hash", 4_000_000_000_000, "FIELDS", 1, "field 7")
        keys.sadd("set", *range(100))
        keys.zadd("sorted", {f"member {number}": number / 7 for number in range(3000)})
        keys.rpush("list", *range(3000))
        keys.pfadd("distinct", *range(500))
        for number in range(1, 20):
            keys.xadd("stream", {"n": number}, id=f"{number}-1")
        keys.xgroup_create("stream", "group", 0)
        keys.xreadgroup("group", "reader", {"stream": ">"}, count=3)
        keys.xgroup_create("unread", "group", 0, mkstream=True)
        keys.xadd("unread", {"n": 1})  # its last change is not its group's
    keys_client(node, "salted").set("visits", 40)
    cairn(node, "table", "salt", "salted", "visits", "--parts", "4")
    keys_client(node, "salted").incrby("visits", 2)
    keys_client(node, "beside").set("a", 1)
    keys_client(node, "fast").set("a", 2)
    merged = keys_client(node, "everywhere")
    merged.incrby("counter", 5)
    merged.sadd("members", "a", "b")
    merged.set("long", "x" * 100_000)
    for number in range(10):
        keys_client(node, "dealt").xadd("events", {"n": number})
    sql(node, "CREATE DATABASE shop")
    sql(node, "CREATE TABLE items (id serial PRIMARY KEY, name text UNIQUE)",
        "CREATE VIEW names AS SELECT name FROM items",
        "INSERT INTO items (name) SELECT 'item ' || n FROM generate_series(1, 500) n", database="shop")
    cairn(node, "bucket", "create", "pictures")
    cairn(node, "bucket", "create", "coded", "--erasure", "2+1")
    for path, content in FILES.items():
        put_file(node, path, content)


def plain_keys(keys):
    return [
        keys.mget(f"{{plain}}:{number}" for number in range(3000)),
        keys.get(b"\0\xff binary"),
        keys.get(""),
        keys.get("long"),
        keys.get("sparse"),
        keys.execute_command("PEXPIRETIME", "expires"),
        keys.hgetall("hash"),
        keys.execute_command("PEXPIRETIME", "hash"),
        keys.execute_command("HPEXPIRETIME", "hash", "FIELDS", 2, "field 7", "field 8"),
        keys.smembers("set"),
        keys.zrange("sorted", 0, -1, withscores=True),
        keys.zrank("sorted", "member 2000"),
        keys.lrange("list", 0, -1),
        keys.pfcount("distinct"),
        keys.xrange("stream"),
        keys.xinfo_groups("unread"),
        keys.xpending("stream", "group")
    ]


def contents(node, **login):
    def table(name):
        return keys_client(node, name, **login)

    return {
        "default":
        plain_keys(table(None)), "ordered":
        plain_keys(table("ordered")), "salted":
        table("salted").get("visits"), "others":
        [table("beside").get("a"), table("fast").get("a"),
         table("dealt").xrange("events")], "merged":
        [table("everywhere").get("counter"),
         table("everywhere").smembers("members"),
         table("everywhere").get("long")]
    }


def check_files(node, bucket="pictures", login=None):
    for path, content in FILES.items():
        assert request(node, "GET", path.replace("pictures", bucket), login=login) == (200, content), path


def stored_bytes(place):
    return sum(path.stat().st_size for path in place.glob("blocks/*"))


def parts_return_beside_live_data(node, place):
    restore = ["backup", "restore", "--from", place]
    refused("the cluster is not empty", node, *restore)
    refused("table 'ordered' is not empty", node, *restore, "--table", "ordered")
    refused("database 'shop' is not empty", node, *restore, "--database", "shop")
    refused("bucket 'pictures' already exists", node, *restore, "--bucket", "pictures")
    refused("no key-value table 'items'", node, *restore, "--table", "items")
    refused("no SQL database 'none'", node, *restore, "--database", "none")
    refused("no bucket 'pic'", node, *restore, "--bucket", "pic")
    refused("nothing to resume", node, *restore, "--resume")

    cairn(node, *restore, "--table", "ordered", "--as", "ordered-then")
    assert plain_keys(keys_client(node, "ordered-then")) == plain_keys(keys_client(node, "ordered"))
    cairn(node, *restore, "--database", "shop", "--as", "shop_then")
    assert sql(node, "SELECT count(*) FROM names", database="shop_then") == [(500,)]
    assert sql(node, "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'", database="postgres") == [(0,)]
    cairn(node, *restore, "--database", "cairn", "--as", "postgres")
    assert sql(node, "SELECT sum(balance) FROM accounts", database="postgres") == [(4000,)]
    cairn(node, *restore, "--bucket", "pictures", "--as", "pictures-then")
    check_files(node, "pictures-then")


def damage_is_refused(node, good, scratch):
    def damaged_copy(name):
        place = scratch / name
        shutil.copytree(good, place)
        return place, max(place.glob("blocks/*"), key=lambda path: path.stat().st_size), max(place.glob("manifests/*"))

    def flip(path):
        content = bytearray(path.read_bytes())
        content[len(content) // 2] ^= 1
        path.write_bytes(content)

    cases = {
        "fails its checksum": lambda block, manifest: flip(block), "is missing": lambda block, manifest: block.unlink(),
        "its manifest fails its checksum": lambda block, manifest: manifest.write_bytes(manifest.read_bytes()[:-1]),
        "not a manifest of Cairn": lambda block, manifest: manifest.write_text("something else"),
        "holds no finished backup": lambda block, manifest: shutil.rmtree(manifest.parent)
    }
    for number, (message, damage) in enumerate(cases.items()):
        place, block, manifest = damaged_copy(f"damaged-{number}")
        damage(block, manifest)
        for verb in ("verify", "restore"):
            refused(message, node, "backup", verb, "--from", place)
    assert keys_client(node).dbsize() == 0 and [table["name"] for table in node.status()["tables"]] == ["default"]


def alert_names(node):
    return [alert["labels"]["alertname"] for alert in json.loads(request(node, "GET", "/api/alerts")[1])]


def only_programs_of_administrators_may_ask(node):
    binary = {"Content-Type": "application/octet-stream"}
    assert request(node, "POST", "/api/backup/inventory", bytes(16), f"root:{PASSWORD}", binary)[0] == 200
    assert request(node, "POST", "/api/backup/inventory", bytes(16), None, binary)[0] == 401
    assert request(node, "POST", "/api/backup/inventory", bytes(16), f"reader:{PASSWORD}", binary)[0] == 403
    assert request(node, "POST", "/api/backup/inventory", bytes(16), f"root:{PASSWORD}",
                   {"Content-Type": "text/plain"})[0] == 415
    for verb in ("allows", "reaches", "task"):
        assert request(node, "POST", f"/api/backup/{verb}", bytes(16), f"reader:{PASSWORD}", binary)[0] == 403, verb
    for verb in ("export", "import", "create", "put-chunk", "salt", "hold", "finish"):
        assert request(node, "POST", f"/api/backup/{verb}",
                       bytes(16) + b"\xff", f"root:{PASSWORD}", binary)[0] == 400, verb


with Cluster(sys.argv[1], 3) as source, Cluster(sys.argv[1], 1) as target:
    old, new, place = source.nodes[0], target.nodes[0], source.directory / "backups"
    fill(old)
    expected = contents(old)
    cairn(old, "backup", "expect", "1h")
    wait_until(lambda: "BackupOverdue" in alert_names(old), "the missing backup raises an alert")
    (source.directory / "file").write_text("")
    refused("no backup was made", old, "backup", "create", "--to", source.directory / "file")
    with Bank(old):
        cairn(source.nodes[1], "backup", "create", "--to", place)
    wait_until(lambda: "BackupOverdue" not in alert_names(old), "the alert resolves")
    damage_is_refused(new, place, source.directory)
    first_bytes = stored_bytes(place)
    keys_client(old, "fast").set("later", 1)
    cairn(old, "backup", "create", "--to", place)
    assert 0 < stored_bytes(
        place) - first_bytes < first_bytes / 2, "the second backup stored again what the first one has"
    assert len(re.findall(r"^\d{8}T", cairn(old, "backup", "list", "--from", place), re.MULTILINE)) == 2
    refused("holds backups of another cluster", new, "backup", "create", "--to", place)
    parts_return_beside_live_data(old, place)

    cairn(old, "user", "create", "root", "--role", "admin", "--password-stdin", stdin=PASSWORD)
    cairn(old, "user", "create", "reader", "--password-stdin", stdin=PASSWORD, **ADMIN)
    cairn(old, "user", "grant", "reader", "read", "--table", "ordered", **ADMIN)
    key = json.loads(
        request(old, "POST", "/api/users/key", '{"name":"root"}', f"root:{PASSWORD}",
                {"Content-Type": "application/json"})[1])
    only_programs_of_administrators_may_ask(old)
    first = min(place.glob("manifests/*")).name

    output = cairn(new, "backup", "restore", first, "--from", place)
    assert "bucket 'coded' gets 3 replicas" in output and "table 'everywhere' gets" in output, output
    assert contents(new) == expected and not keys_client(new, "fast").exists("later")
    check_bank(new)
    check_files(new)
    assert sql(new, "INSERT INTO items (name) VALUES ('new') RETURNING id > 500", database="shop") == [(True,)]
    assert sql(new, "SELECT id FROM items WHERE name = 'item 7'", database="shop") == [(7,)]
    assert "32MiB" in cairn(new, "table", "show", "default") and "ordered" in cairn(new, "table", "show", "beside")
    assert keys_client(new).rpush("list", "more") == 3001 and keys_client(new, "everywhere").incr("counter") == 6

    cairn(old, "backup", "create", "--to", place, "--keep", "1", **ADMIN)
    assert len(list(place.glob("manifests/*"))) == 1 and "is whole" in cairn(old, "backup", "verify", "--from", place)

    # The first cluster's own S3 front end stands in for another service, and checks the signatures.
    cairn(old, "bucket", "create", "vault", **ADMIN)
    s3 = {
        "AWS_ENDPOINT_URL": f"http://{old.address}", "AWS_ACCESS_KEY_ID": key["key"], "AWS_SECRET_ACCESS_KEY":
        key["secret"]
    }
    cairn(new, "backup", "create", "--to", "s3://vault/night ly", "--keep", "1", **s3)
    refused("SignatureDoesNotMatch", new, "backup", "list", "--from", "s3://vault/night ly",
            **s3 | {"AWS_SECRET_ACCESS_KEY": "wrong"})
    refused("NoSuchBucket", new, "backup", "create", "--to", "s3://absent", **s3)
    cairn(new, "backup", "restore", "--from", "s3://vault/night ly", "--bucket", "pictures", "--as", "from-s3", **s3)
    check_files(new, "from-s3")

    with Cluster(sys.argv[1], 1) as locked:
        node = locked.nodes[0]
        cairn(node, "backup", "restore", "--from", place, "--except", "dealt,ordered-then")
        assert request(node, "GET", "/status.json")[0] == 401
        assert keys_client(node, "ordered", username="reader", password=PASSWORD).get("") == b"the empty key"
        assert "dealt" not in cairn(node, "table", "list", **ADMIN)
        assert request(node, "GET", "/api/users/self", headers={"Authorization": f"Bearer {key['token']}"})[0] == 200
        check_files(node, "pictures-then", f"root:{PASSWORD}")

#!/usr/bin/python3
"""cairn import from real MongoDB."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
# test-cases: yes
import datetime
import random
import subprocess
import sys
import threading
from contextlib import contextmanager
from pathlib import Path

if "--cases" in sys.argv:
    print("under_writes\nrefusals\nunique_indexes\nelection\ngap\nsecured\nsharded\nlarge")
    sys.exit()

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / area) for area in ("import", "mongo")]
from bson import encode  # noqa: E402
from bson.raw_bson import RawBSONDocument  # noqa: E402
from cluster import PATIENT, Cluster, free_port, wait_until  # noqa: E402
from mongo_imports import Importer, assert_equal, change_schema, fill, read_until  # noqa: E402
from mongod import conda_programs, connect, mongod, program, replica_set  # noqa: E402


def importer_of(port, path="shop", login=""):
    return Importer(cluster.binary, [f"mongodb://{login}127.0.0.1:{port}/{path}", "--address", node.address], {})


@contextmanager
def writing(db):
    def swap(session):
        a, b = (db.people.find_one({"_id": i}, session=session) for i in rng.sample(range(20), 2))
        for which, seat in ((a, -1), (b, a["seat"]), (a, b["seat"])):
            db.people.update_one({"_id": which["_id"]}, {"$set": {"seat": seat}, "$inc": {"n": 1}}, session=session)

    def write():
        with db.client.start_session() as session:
            while not stops.wait(0.01):
                session.with_transaction(swap)
                db.items.update_one({"_id": rng.randrange(50000)}, {"$push": {"seen": 1}}, upsert=True)
                db.items.delete_one({"_id": rng.randrange(50000)})
                db.log.insert_one({"_id": rng.random()})

    rng, stops, thread = random.Random(1), threading.Event(), threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stops.set()
        thread.join()


def under_writes():
    with replica_set(1, "--setParameter", "ttlMonitorSleepSecs=1") as [(port, _)]:
        old, importer = connect(port).shop, importer_of(port, "")
        fill(old)
        old.items.insert_many([{"_id": i if i < 40000 else str(i)} for i in range(50000)])
        expiring, now = old.client.other.expiring, datetime.datetime.utcnow()
        expiring.insert_many([{"at": now + datetime.timedelta(seconds=i / 2)} for i in range(2000)])
        expiring.create_index("at", expireAfterSeconds=0)
        with writing(old):
            with importer.started():
                wait_until(lambda: ours.shop.items.find_one({"_id": {"$gt": 2000}}), "the copy is under way")
            with importer.started() as follower:
                read_until(follower, "more documents")
                read_until(follower, "follows the source")
                change_schema(old)
                node.kill()
                node.start()
                wait_until(lambda: ours.shop.report.find_one(), "the new collection has arrived")
                old.report.insert_one({"_id": "early"})
                wait_until(lambda: ours.shop.report.find_one("early"), "the import has found its node again")
                importer.run("--cutover", 1, "still being written")
                old.report.insert_one({"_id": "late"})
                wait_until(lambda: ours.shop.report.find_one("late"), "the first run still follows")
        ours.shop.items.delete_one({"_id": "45000"})
        output = importer.run("--cutover", 1, 'DIFFERENT: shop.items: _id "45000" is missing')
        assert output.count("DIFFERENT") == 1
        importer.run("--cutover --recopy", 0, "equal: other.expiring")
        assert_equal(ours.shop, old)


def refusals():
    with mongod() as (port, _):
        old, importer, deep = connect(port).shop, importer_of(port), {}
        for _ in range(130):
            deep = {"a": deep}
        old.create_collection("series", timeseries={"timeField": "at"})
        old.create_collection("filled", viewOn="c", pipeline=[{"$fill": {"output": {"a": {"value": 0}}}}])
        old.c.insert_many([{"_id": 1, "long": "x" * 20000}, {"_id": 2, **deep}, {"_id": 3}])
        old.latin.insert_one(RawBSONDocument(encode({"_id": 4, "t": "cafe"}).replace(b"cafe", b"caf\xe9")))
        for key in ("long", "fine", [("x", 1), ("y.$**", 1)]):
            old.c.create_index(key)
        for options in ("--check", ""):
            importer.run(options, 1, "shop.series", "$fill", "index long_1", "index x_1_y.$**_1", "_id 2", "_id 4",
                         "writers must stop")
        assert ours.list_database_names() == []
        importer.run("--skip-refused", 0, "later writes are not followed")
        importer.run("--cutover", 0, "equal: shop.c, 2 documents", "left out: index long_1")
        assert sorted(ours.shop.c.index_information()) == ["_id_", "fine_1"]


def unique_indexes():
    """A document takes a value that another gives up only in a later batch of events."""
    with replica_set(1) as [(port, _)]:
        old, importer = connect(port).shop, importer_of(port)
        old.gone.insert_one({})
        importer.run("--no-follow", 0)
        old.client.drop_database("shop")
        fill(old)
        importer.run("--no-follow", 0)
        old.people.update_one({"_id": 1}, {"$inc": {"n": 1}})
        old.kinds.insert_many([{} for _ in range(1200)])
        old.people.delete_one({"_id": 2})
        old.people.update_one({"_id": 1}, {"$set": {"seat": 2}})
        importer.run("--cutover", 0, "index seat_1 of shop.people waits")
        assert_equal(ours.shop, old)


def election():
    with replica_set(2) as [(first, _), (second, _)]:
        old = connect(first, replicaSet="rs0", w=2).shop
        importer = importer_of(f"{first},127.0.0.1:{second}", "shop?replicaSet=rs0")
        fill(old)
        with importer.started() as follower:
            read_until(follower, "follows the source")
            config = old.client.admin.command("replSetGetConfig")["config"]
            config["members"][1]["priority"] = 2
            old.client.admin.command("replSetReconfig", config | {"version": config["version"] + 1})
            wait_until(lambda: old.client.primary == ("127.0.0.1", second), "the other member is the primary")
            change_schema(old)
            wait_until(lambda: ours.shop.log.find_one("last"), "its writes have arrived")
            importer.run("--cutover", 0)
        assert_equal(ours.shop, old)


def gap():
    def has_lost_position():
        old.c.replace_one({}, {"a": random.randbytes(500000)})
        return oplog.find_one()["ts"] > last

    with replica_set(1, "--oplogSize", "1", "--syncdelay", "1") as [(port, _)]:
        old, importer = connect(port).shop, importer_of(port)
        old.c.insert_one({})
        importer.run("--no-follow", 0)
        importer_of(port, "other").run("--database shop", 1, "is being imported from")
        oplog = old.client.local["oplog.rs"]
        last = oplog.find_one(sort=[("$natural", -1)])["ts"]
        wait_until(has_lost_position, "the oplog has been cut")
        for options in ("", "--cutover"):
            importer.run(options, 1, "there is a gap")
    importer.run("--abandon", 0)
    assert ours.list_database_names() == ["shop"]


def secured():
    """The login may only read. Afterwards the data goes out again."""
    files, key, pem = (cluster.directory / name for name in ("127.0.0.1", "key", "pem"))
    subprocess.run([cluster.binary, "cert", "127.0.0.1", "--dir", cluster.directory], check=True)
    pem.write_text((files / "tls.crt").read_text() + (files / "tls.key").read_text())
    key.touch(0o600)
    key.write_text("sharedkey")
    with replica_set(1, "--keyFile", key, "--tlsMode", "allowTLS", "--tlsCertificateKeyFile", pem, "--tlsCAFile",
                     files / "ca.crt", "--tlsAllowConnectionsWithoutCertificates") as [(port, _)]:
        connect(port).admin.command("createUser", "root", pwd="root", roles=["root"])
        old = connect(port, username="root", password="root").shop
        old.command("createUser", "mover", pwd="secret", roles=["read"])
        fill(old)
        importer_of(port).run("", 1, "requires authentication")
        importer_of(port, "shop?tls=true", "mover:secret@").run("", 1, "TLS")
        for options in ("--no-follow", "--cutover"):
            importer_of(port, f"shop?replicaSet=rs0&tlsCAFile={files}/ca.crt", "mover:secret@").run(options, 0)
        assert_equal(ours.shop, old)
        tools, dump = conda_programs("mongo-tools", "100"), cluster.directory / "dump"
        subprocess.run([tools / "mongodump", f"mongodb://{node.address}", "--out", dump], check=True)
        subprocess.run([tools / "mongorestore", f"mongodb://root:root@127.0.0.1:{port}", "--nsFrom", "shop.*",
                        "--nsTo", "back.*", "--bypassDocumentValidation", dump], check=True)
        assert_equal(old.client.back, old)


def sharded():
    with replica_set(1, "--configsvr") as [(inner, _)]:
        port = free_port()
        with subprocess.Popen([program().with_name("mongos"), "--configdb", f"rs0/127.0.0.1:{inner}", "--nounixsocket",
                               "--bind_ip", "127.0.0.1", "--port", str(port)], stdout=subprocess.DEVNULL) as router:
            try:
                old = connect(port).shop
                old.client.admin.command("transitionFromDedicatedConfigServer")
                fill(old)
                old.client.admin.command("shardCollection", "shop.people", key={"seat": 1})
                importer_of(port).run("--no-follow", 0)
                change_schema(old)
                old.people.update_many({}, {"$inc": {"n": 1}})
                importer_of(port).run("--cutover", 0)
                assert_equal(ours.shop, old)
            finally:
                router.kill()


def large():
    with replica_set(1) as [(port, _)]:
        old, importer = connect(port).shop, importer_of(port)
        old.c.insert_many({"_id": i, "a": bytes(100000)} for i in range(4000))
        old.c.insert_one({"_id": -1, "a": bytes(2**24 - 22)})
        with importer.started() as follower:
            read_until(follower, "follows the source")
            old.c.update_many({"_id": {"$gte": 3400}}, {"$set": {"b": 1}})
            old.c.insert_one({"_id": -2, "a": bytes(2**24 - 22)})
            wait_until(lambda: ours.shop.c.count_documents({"_id": -2}), "the changes have arrived")
            peak_kib = int(Path(f"/proc/{follower.pid}/status").read_text().split("VmHWM:")[1].split()[0])
        print("the import's peak memory in KiB:", peak_kib)
        assert peak_kib < 350 << 10
        importer.run("--cutover", 0, "equal: shop.c, 4,002 documents")


with Cluster(sys.argv[1], 5 if sys.argv[2] == "under_writes" else 1, PATIENT) as cluster:
    node, ours = cluster.nodes[-1], connect(cluster.port)
    globals()[sys.argv[2]]()

#!/usr/bin/python3
"""Branches go on sharing their parent's bytes when nodes are added, drained and lost, and on a replaced disk."""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
import shutil
import subprocess
import sys
import time
from contextlib import ExitStack, closing, suppress
from pathlib import Path

CASES = ["five_nodes", "replaced_disk", "encrypted_and_rewritten", "dropped_parent", "long_absence",
         "too_small_a_disk", "damaged_file"]
if sys.argv[1] == "--cases":
    print("\n".join(CASES))
    sys.exit(0)

sys.path.append(str(Path(__file__).resolve().parents[2] / "backup"))
import psycopg2  # noqa: E402
import redis  # noqa: E402
from backup_client import cairn  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from statements import connect, run  # noqa: E402

ROWS = 20_000
QUIET_SECONDS = 10  # without a move, after which the planner is taken to have no more


def noise(seed):
    return f"""(SELECT string_agg(encode(sha512((id * 100 + i || '{seed}')::bytea), 'base64'), '')
                FROM generate_series(1, 10) i)"""


def execute(database, *statements):
    with closing(connect(running()[0].port, database)) as connection:
        return [run(connection, statement) for statement in statements]


def running():
    return [node for node in cluster.nodes if node.is_started]


def content(database):
    return execute(database, "SELECT count(*), sum(hashtext(t::text)) FROM items t")


def table_mib(*nodes):
    return sum(node.disk_mib("*.sst*") for node in nodes or running())


def large_files():
    sizes = ((path, path.stat()) for path in sorted(cluster.directory.rglob("*.sst*"), reverse=True))
    return "".join({facts.st_ino: f"\n{path}: {facts.st_size >> 10} KiB, {facts.st_nlink} names"
                    for path, facts in sizes if facts.st_size > 2**20}.values())


def add_node(address=None, disk_mib=None):
    node = cluster.new_node(address)
    if disk_mib is not None:
        node.directory.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={disk_mib}m,mode=700", "tmpfs",
                           node.directory]).returncode != 0:
            sys.exit(77)
        disks.callback(subprocess.run, ["umount", "--lazy", node.directory], check=True)
        disks.callback(node.kill)
    node.start()
    node.wait_ready()
    return node


def wait_for_rest():
    seen = {}

    def rests():
        replicas = str([sorted(r["partition"] for r in node.status().get("replicas", [])) for node in running()])
        return time.monotonic() > seen.setdefault(replicas, time.monotonic()) + QUIET_SECONDS

    cluster.wait_healthy()
    wait_until(rests, "no replica moves")
    cluster.wait_healthy()


def fill(nodes, disk_mib=None):
    for _ in range(nodes):
        add_node(disk_mib=disk_mib)
    cluster.wait_healthy()
    execute("cairn", "CREATE DATABASE shop")
    execute("shop", "CREATE TABLE items (id int PRIMARY KEY, noise text)",
            f"INSERT INTO items SELECT id, {noise('first')} FROM generate_series(1, {ROWS}) id")
    wait_for_rest()


def make_branches(count):
    """Returns the content of each, which differs a little. A template is cloned as a branch's database is."""
    for i in range(count):
        assert "copied" not in cairn(running()[0], "sql", f"CREATE DATABASE shop_b{i} TEMPLATE shop")
        execute(f"shop_b{i}", f"UPDATE items SET noise = 'changed' WHERE id = {1 + 1000 * i}")
    return {f"shop_b{i}": content(f"shop_b{i}") for i in range(count)}


def check(what, mib, before_mib, factor, contents):
    print(f"{what}: {before_mib:.1f} MiB of table files have become {mib:.1f}", flush=True)
    assert before_mib / 3 < mib < factor * before_mib, large_files()
    assert {database: content(database) for database in contents} == contents


def replace_disk(old, disk_mib=300):
    old.kill()
    return add_node(old.address, disk_mib)


def fail_second_node(databases):
    def all_answer():
        with suppress(psycopg2.OperationalError):
            return all(content(database) for database in databases)

    cluster.nodes[1].kill()
    cluster.nodes.reverse()  # so that the new node is asked
    wait_until(all_answer, "the databases have leaders again")


def check_replaced_disk(contents):
    old = cluster.nodes[2]
    before = table_mib(old)
    new = replace_disk(old)
    wait_until(lambda: len(new.status().get("replicas", [])) == len(running()[0].status()["replicas"]),
               "the new node has all replicas")
    wait_for_rest()
    print(f"all files: {old.disk_mib():.1f} MiB on the old disk, and {new.disk_mib():.1f} on the new one")
    fail_second_node(contents)
    check("a replaced disk", table_mib(new), before, 1.25, contents)


def five_nodes():
    def fullest():
        return max(running()[1:], key=table_mib)

    def check_all(what):
        wait_for_rest()
        check(what, table_mib(), before, 1.5, contents)

    fill(5)
    before = table_mib()
    contents = make_branches(10)
    check_all("ten idle branches")
    add_node()
    check_all("an added node")
    drained = fullest()
    cairn(running()[0], "node", "drain", str(cluster.nodes.index(drained) + 1))
    wait_until(lambda: table_mib(drained) < 2, "the drained node is empty")
    check_all("a drained node")
    cairn(running()[0], "settings", "set", "replace-after", "15s")
    fullest().kill()
    wait_until(lambda: sum(table_mib(node) > before / 4 for node in running()) >= 3, "the parent is rebuilt")
    check_all("a lost node")


def replaced_disk():
    fill(3, disk_mib=300)
    check_replaced_disk(make_branches(16) | {"shop": content("shop")})
    execute("shop", "INSERT INTO items VALUES (0, 'after the second failure')")


def encrypted_and_rewritten():
    key_file = cluster.directory / "key"
    key_file.write_text("0123456789abcdef" * 4)
    cluster.options += ["--encryption-key-file", str(key_file)]
    fill(3)
    contents = make_branches(5)
    execute("shop", "CREATE TABLE others (id int PRIMARY KEY, noise text)",
            f"INSERT INTO others SELECT id, {noise('second')} FROM items", "DROP TABLE items")
    wait_for_rest()
    check_replaced_disk(contents)


def dropped_parent():
    cluster.options = ["--shards", "1", "--undo-retention", "0s"]
    fill(3)
    contents = make_branches(5)
    execute("cairn", "DROP DATABASE shop")
    wait_for_rest()
    check_replaced_disk(contents)


def long_absence():
    cluster.options = ["--shards", "1", "--log-max", "128MiB"]
    fill(3)
    databases = list(make_branches(5))
    absent = cluster.nodes[2]
    before = table_mib(absent)
    absent.kill()
    logged = len(absent.log.read_text())
    for database in databases:
        execute(database, "DELETE FROM items WHERE id = 7")
    contents = {database: content(database) for database in databases}
    with closing(redis.Redis(port=cluster.port)) as client:
        for _ in range(2000):
            client.set("overwritten", bytes(50_000))
    absent.start()
    wait_for_rest()
    assert "snapshot.installed" in absent.log.read_text()[logged:], "the log has kept all that the node missed"
    check("a long absence", table_mib(absent), before, 2.5, contents)  # the parent may have needed a snapshot


def too_small_a_disk():
    fill(3)
    for database in make_branches(5):
        execute(database, "CREATE TABLE others (id int PRIMARY KEY, noise text)",
                f"INSERT INTO others SELECT id, {noise(database)} FROM items")
    new = replace_disk(cluster.nodes[2], disk_mib=180)
    wait_until(lambda: new.log.read_text().count("the disk has no room for it") >= 10, "branches find no room")
    print(f"{shutil.disk_usage(new.directory).free >> 20} MiB are free")
    fail_second_node(["shop"])
    execute("shop", f"UPDATE items SET noise = {noise('later')} WHERE id <= 1000")


def damaged_file():
    """The engine is set aside. Each replica keeps its log, and so is not new."""
    cluster.options += ["--log-max", "128MiB"]
    fill(3)
    contents = make_branches(6) | {"shop": content("shop")}
    with closing(redis.Redis(port=cluster.port)) as client:  # so that the logs have lost their beginnings
        for i in range(2000):
            client.set(f"overwritten{i % 10}", bytes(50_000))
    victim = cluster.nodes[2]
    victim.stop()
    before = table_mib(victim)
    shared = max((path for path in victim.directory.rglob("*.sst.1")), key=lambda path: path.stat().st_size)
    with shared.open("r+b") as file:
        file.seek(shared.stat().st_size // 2)
        file.write(bytes(4096))
    (shared.parent / "DAMAGED").touch()  # as the read that meets the block would, which also stops the node
    victim.start()
    wait_until(lambda: "store.repaired" in victim.log.read_text(), "the store has all its rows again")
    wait_for_rest()
    cluster.nodes.reverse()
    check("a damaged file", table_mib(victim), before, 1.25, contents)


with Cluster(sys.argv[1], 0, ["--shards", "2", "--undo-retention", "0s"], aged=False) as cluster, ExitStack() as disks:
    globals()[sys.argv[2]]()

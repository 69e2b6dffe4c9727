#!/usr/bin/python3
"""Branches and copies of templates share their rows on a standby, at any size, and have exactly the primary's rows."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import cairn, next_second, sql, time_text  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from projects import Project  # noqa: E402
from schedule_client import restorable  # noqa: E402
from standby_client import wait_applied  # noqa: E402

SUMMARY = "SELECT count(*), sum(hashtext(id || body)) FROM (TABLE items UNION ALL TABLE wide) both_tables"
SHOP = {"database": "shop"}


def insert(table, first, last, kib):
    """The text does not compress."""
    piece = "encode(sha512((n || ' ' || i)::bytea), 'base64')"
    text = f"SELECT string_agg({piece}, '') FROM generate_series(1, {16 * kib}) i"
    sql(primary, f"INSERT INTO {table} SELECT n, ({text}) FROM generate_series({first}, {last}) n", **SHOP)


def branch(name, *options):
    answer = json.loads(cairn(primary, "branch", "create", name, "--json", *options))
    return Project.from_answer(answer).login | SHOP


def template():
    sql(primary, "CREATE DATABASE twin TEMPLATE shop")
    return {"database": "twin"}


def check_shared(name, make_copy):
    """Written as a transaction, the rows would take 8 MiB or more in the log."""
    before = copy.metric("cairn_log_synced_bytes_total")
    login = make_copy()
    wait_applied(copy)
    logged_mib = (copy.metric("cairn_log_synced_bytes_total") - before) / 2**20
    print(f"{name}: {logged_mib:.2f} MiB logged, {copy.disk_mib('*.sst*'):.1f} MiB of table files", flush=True)
    assert logged_mib < 1, name
    assert sql(copy, SUMMARY, **login) == sql(primary, SUMMARY, **login), name
    return login


with Cluster(sys.argv[1], 0, aged=False) as first, Cluster(sys.argv[1], 0, aged=False) as second:
    place = first.directory / "places" / "shop"
    place.mkdir(parents=True)
    for cluster in (first, second):
        cluster.options = ["--backup-places", str(place.parent)]
        cluster.new_node().start()
    primary, copy = first.nodes[0], second.nodes[0]
    primary.wait_ready()
    copy.wait_ready()
    sql(primary, "CREATE DATABASE shop")
    sql(primary, "CREATE TABLE items (id int PRIMARY KEY, body text)", "CREATE TABLE wide (LIKE items INCLUDING ALL)",
        "SELECT cairn.set_retention('1h')", **SHOP)
    insert("items", 1, 6000, 1)
    insert("wide", 1, 20, 100)
    logins = [branch(f"seeded{number}") for number in range(4)]
    sql(primary, "UPDATE items SET body = 'own' WHERE id % 2000 = 0", "DELETE FROM items WHERE id = 77", **logins[1])
    cairn(primary, "backup", "schedule", "set", "--to", place, "--every", "1h", "--archive")
    wait_until(lambda: restorable(primary).get("spans"), "the archive has begun")
    cairn(copy, "standby", "start", "--from", place)
    wait_applied(copy)
    assert copy.disk_mib("*.sst*") < 27, "five times 9 MiB are stored once, and the changed branch may be rewritten"
    logins.append(check_shared("a branch", lambda: branch("small")))

    insert("items", 6001, 24000, 1)
    moment = next_second()
    sql(primary, "UPDATE items SET body = 'later' WHERE id % 5000 = 0", "DELETE FROM items WHERE id % 7001 = 0",
        "INSERT INTO items VALUES (0, 'later')", "DELETE FROM wide WHERE id = 20", **SHOP)
    wait_applied(copy)
    logins.append(check_shared("a larger branch, of the past", lambda: branch("past", "--at", time_text(moment))))
    sql(primary, "UPDATE items SET body = reverse(body) WHERE id % 10 = 0", **logins[-2])
    wait_applied(copy)
    logins.append(check_shared("a branch of a changed branch", lambda: branch("child", "--project", "small")))
    logins.append(check_shared("a template's copy", template))

    for number, login in enumerate(logins):
        sql(primary, f"UPDATE items SET body = 'own' WHERE id % 100 = {number}", **login)
    wait_applied(copy)
    cairn(copy, "standby", "promote", "--drill")
    for login in logins + [SHOP]:
        for node in (primary, copy):
            sql(node, "DELETE FROM items WHERE id % 1000 = 7", **login)
        assert sql(copy, SUMMARY, **login) == sql(primary, SUMMARY, **login)
    cairn(copy, "check")

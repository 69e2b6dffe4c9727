#!/usr/bin/python3
"""With users and TLS, a standby answers reads in every protocol, and refuses writes with that protocol's error.

A planned switch then loses nothing, and an old primary that returns takes no writes.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import os
import secrets
import sys

import botocore.exceptions
import cassandra
import kafka.errors
import psycopg2
import pymongo.errors
import redis
from cluster import Cluster, wait_until
from schedule_client import restorable
from sites import MODELS, PASSWORD, USER, Documents, Files, Items, Keys, Rows, Site, Topic, WideRows
from standby_client import standby, wait_applied

REFUSALS = {Keys: (redis.ReadOnlyError, "read-only"), Rows: (psycopg2.errors.ReadOnlySqlTransaction, "read-only"),
            Documents: (pymongo.errors.NotMasterError, "read-only"), WideRows: (cassandra.Unauthorized, "read-only"),
            Topic: (kafka.errors.PolicyViolationError, ""),
            Items: (botocore.exceptions.ClientError, "AccessDeniedException"),
            Files: (botocore.exceptions.ClientError, "AccessDenied")}


def put_all(site, number):
    for model in MODELS:
        with contextlib.closing(model(site)) as client:
            if number == 0:
                client.create()
            client.put(number)


def check_all(site, count, is_read_only):
    for model in MODELS:
        with contextlib.closing(model(site)) as client:
            if is_read_only:
                kind, text = REFUSALS[model]
                try:
                    client.put(99)
                    raise AssertionError(f"{model.__name__} were written")
                except kind as refusal:
                    assert text in str(refusal), refusal
            assert sorted(client.numbers()) == list(range(count)), model.__name__
    with contextlib.closing(Rows(site)) as rows:
        rows.cursor.execute("SELECT pg_is_in_recovery(), current_setting('transaction_read_only')::bool")
        assert rows.cursor.fetchone() == (is_read_only, is_read_only)
        assert rows.client.get_parameter_status("in_hot_standby") == ("on" if is_read_only else "off")
    with contextlib.closing(Keys(site)) as keys:
        role = "slave" if is_read_only else "master"
        assert keys.client.execute_command("ROLE")[0].decode() == keys.client.info("replication")["role"] == role
        assert [master["is_sdown"] for master in keys.client.sentinel_masters().values()] == [is_read_only]
    with contextlib.closing(Documents(site)) as documents:
        assert documents.client.admin.command("hello")["isWritablePrimary"] != is_read_only
    status, health = site.any_node().http("GET", "/health?role=primary")
    assert (status == 200) == (json.loads(health)["role"] == "primary") != is_read_only
    assert site.any_node().metric("cairn_read_only") == is_read_only
    if is_read_only:
        for words in (("table", "create", "more"), ("user", "key", USER), ("project", "create", "more")):
            assert "read-only" in site.cairn(*words, code=1), words


def follow(primary, place, cluster):
    primary.cairn("backup", "schedule", "set", "--to", place, "--every", "1h", "--archive", "--key-file", key)
    site = Site(cluster, 1, "--backup-places", str(places))
    site.access_key = primary.access_key
    wait_until(lambda: restorable(primary.any_node()).get("spans"), "the archive has begun")
    assert "key" in site.cairn("standby", "start", "--from", place, code=1)
    assert "this cluster's own" in primary.cairn("standby", "start", "--from", place, "--key-file", key, code=1)
    said = site.cairn("standby", "start", "--from", place, "--key-file", key)
    assert "1 of 1 nodes" in said and "schedule" in said, said
    return site


def wait_superseded(site):
    wait_until(lambda: standby(site.any_node()).get("superseded"), "the old primary has found the mark")
    assert "its standby was promoted" in site.cairn("status", "--check", code=1)
    assert site.any_node().http("GET", "/health")[0] == 503


def switch(old, new):
    assert "demote" in new.cairn("standby", "promote", "--planned", code=1)
    old.cairn("standby", "demote")
    said = new.cairn("standby", "promote", "--planned")
    assert "nothing is lost" in said and "has the promotion's mark" in said, said
    assert not standby(new.any_node())
    wait_superseded(old)


def a_drill_leaves_the_primary_alone(primary, place):
    with Cluster(sys.argv[1], 0) as cluster:
        trial = follow(primary, place, cluster)
        wait_applied(*trial.nodes)
        assert "drill" in trial.cairn("standby", "promote", "--drill")
        put_all(trial, 50)
    assert not list(place.rglob("promoted-*"))


def a_lost_site_returns(old, new, place):
    """Its place is lost with it, and returns after it."""
    node, away = old.nodes[0], place.with_name("away")
    node.kill()
    place.rename(away)
    said = new.cairn("standby", "promote")
    assert "mark could not be written" in said and "mark could not be written" in new.cairn("status"), said
    node.start()
    wait_until(lambda: "holds writes back" in node.status().get("health", {}).get("reason", ""), "it waits")
    node.kill()
    away.rename(place)
    wait_until(lambda: "unwritten_mark" not in new.any_node().status(), "the mark is written")
    node.start()
    wait_until(node.status, "the old primary listens")
    with contextlib.closing(Keys(old)) as keys, contextlib.suppress(redis.ReadOnlyError):
        keys.put(99)
        raise AssertionError("the old primary has taken a write")
    wait_superseded(old)


os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull)
with Cluster(sys.argv[1], 0) as first, Cluster(sys.argv[1], 0) as second, Cluster(sys.argv[1], 0) as third:
    places, key = first.directory / "places", first.directory / "backup-key"
    places.mkdir()
    key.write_text(secrets.token_hex(32))
    east = Site(first, 1, "--backup-places", str(places))
    east.create_administrator()
    put_all(east, 0)
    west = follow(east, places / "east", second)
    put_all(east, 1)
    wait_applied(*west.nodes)
    check_all(west, 2, True)
    assert "Standby of the cluster" in west.cairn("status")
    assert 0 < west.any_node().metric("cairn_standby_lag_seconds") < 60

    # libpq finds the cluster that takes writes by itself.
    nodes = [west.any_node(), east.any_node()]
    with contextlib.closing(psycopg2.connect(host="127.0.0.1,127.0.0.1", port=f"{nodes[0].port},{nodes[1].port}",
                                             dbname="cairn", user=USER, password=PASSWORD, sslmode="require",
                                             target_session_attrs="read-write")) as connection:
        assert connection.info.port == nodes[1].port

    a_drill_leaves_the_primary_alone(east, places / "east")
    put_all(east, 2)
    switch(east, west)
    east.nodes[0].kill()
    east.nodes[0].start()
    wait_until(lambda: "was promoted" in east.nodes[0].status().get("health", {}).get("reason", ""), "it has started")
    check_all(east, 3, True)
    east.nodes[0].stop()
    put_all(west, 3)

    east_again = follow(west, places / "west", third)
    put_all(west, 4)
    wait_applied(*east_again.nodes)
    a_lost_site_returns(west, east_again, places / "west")
    put_all(east_again, 5)
    check_all(east_again, 6, False)
    check_all(west, 5, True)
    assert "--force" in west.cairn("standby", "promote", code=1)
    assert "takes writes again" in west.cairn("standby", "promote", "--force")
    check_all(west, 5, False)
    for site in (west, east_again):
        site.cairn("check")
        site.nodes[0].stop()

#!/usr/bin/python3
"""The drill: a cluster with users, TLS and encryption gets a schedule, and is destroyed under load.

Before that its nodes are killed, its store is throttled, and its keys expire. A new cluster is then restored from the
place and the key alone.

A client of each model writes numbered items. The new cluster must have every item that was acknowledged ten seconds
before the end, and those of the last second that the old cluster had named.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import random
import secrets
import shutil
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import ENVIRONMENT  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from mock_aws import Identities, Store, error  # noqa: E402
from schedule_client import alerts, firing_since, restorable, runner, state, wait_archived  # noqa: E402
from sites import MODELS, PASSWORD, USER, Site, Writer  # noqa: E402

PLACE = "s3://vault/shop"
LOSS_SECONDS_MAX = 10


def all_go_on(site):
    """Every model is written to, and a later backup is made and verified."""
    began = time.time()
    wait_until(lambda: all(writer.has_written_since(began) for writer in writers), "every model is written")
    wait_archived(site.any_node(), time.time())
    wait_until(lambda: restorable(site.any_node()).get("verified_backup_ms", 0) > 1000 * began, "a backup is verified")


def kill_nodes(site):
    for _ in range(2):
        victim = runner(site.nodes)
        victim.kill()
        wait_archived(site.any_node(), time.time())
        victim.start()
        victim.wait_ready()


def throttle(_request):
    time.sleep(random.random() / 20)
    return error(503, "SlowDown") if random.random() < 0.3 else None


def expire_keys(site):
    aws_key.expires = expired = time.time()
    node = site.any_node()
    wait_until(lambda: "ArchiveLagging" in alerts(node), "the expired keys raise an alert")
    assert firing_since(node)["ArchiveLagging"] < expired + 120
    assert "ExpiredToken" in site.cairn("status"), state(node)
    aws_key.expires = float("inf")


with Cluster(sys.argv[1], 0) as doomed, Cluster(sys.argv[1], 0) as rebuilt:
    key = rebuilt.directory / "backup-key"
    key.write_text(secrets.token_hex(32))
    identities = Identities(rebuilt.directory)
    store, aws_key = Store(identities), identities.issue("the nodes")
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull)
    ENVIRONMENT.update(store.variables, AWS_EC2_METADATA_DISABLED="true")

    old = Site(doomed, 5, "--backup-places", store.service.url, AWS_EC2_METADATA_DISABLED="true", **aws_key.variables())
    old.create_administrator()
    said = old.cairn("backup", "schedule", "set", "--to", PLACE, "--every", "15s", "--retain", "20s", "--archive",
                     "--verify-every", "10s", "--key-file", key, "--user", USER, CAIRN_PASSWORD=PASSWORD)
    assert "5 of 5 nodes" in said, said
    writers = [Writer(model, old) for model in MODELS]
    for writer in writers:
        writer.start()
    all_go_on(old)
    first_backup_ms = restorable(old.any_node())["oldest_backup_ms"]

    store.interfere = throttle
    kill_nodes(old)
    assert any("SlowDown" in refusal for refusal in store.refused)
    store.interfere = lambda request: None
    expire_keys(old)
    runner_of_the_end = runner(old.nodes)
    runner_of_the_end.kill()
    all_go_on(old)
    witness = old.any_node()
    wait_until(lambda: not alerts(witness) and witness.metric("cairn_archive_lag_seconds") < 5, "all is well again")
    wait_until(lambda: restorable(witness)["oldest_backup_ms"] > first_backup_ms, "the first backup is pruned")
    window = restorable(witness)
    assert len(window["spans"]) == 1, window

    end = time.time()
    for node in old.nodes:
        node.kill()
    for writer in writers:
        writer.stopping.set()
    for node in old.nodes:
        assert not any(secret in node.log.read_text() for secret in (key.read_text(), aws_key.secret))
        shutil.rmtree(node.directory)
    assert all(content.startswith(b"CAIRNENC") for name, content in store.objects.items() if "witness" not in name)

    new = Site(rebuilt, 3)
    new.access_key = old.access_key
    print(new.cairn("backup", "restore", "--from", PLACE, "--key-file", key, "--at", "latest", **aws_key.variables()))
    promised = max(end - LOSS_SECONDS_MAX, window["until_ms"] / 1000)
    for node in new.nodes:
        wait_until(lambda: USER.encode() in node.http("GET", "/api/users")[1], "the users are known")
    for writer in writers:
        with contextlib.closing(writer.model(new)) as client:
            found = set(client.numbers())
        lost = [when for number, when in list(writer.acknowledged.items()) if number not in found]
        print(f"{writer.model.__name__}: {len(found)} items; lost the last {end - min(lost, default=end):.1f} s")
        assert found and min(lost, default=end) >= promised, (writer.model.__name__, lost, end)
    new.cairn("check")
    assert "schedule" not in state(new.any_node()), "the new cluster must not write to the old one's place"

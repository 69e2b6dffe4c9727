#!/usr/bin/python3
"""Invalidations name only keys of the client's project that its user may read, also when SQL writes them."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys

from cluster import Cluster, wait_until
from projects import change_projects, create_project
from redis_client import CLOSED, Redis, auth
from statements import connect, run

GUEST = "AUTH guest~shop a-long-password"


class Listener:
    """Hears of all keys that a login may read."""

    def __init__(self, login, *setup):
        self.tracker, self.target = Redis(second), Redis(second)
        self.id = self.target.pipeline(login, *setup, "CLIENT ID", "SUBSCRIBE __redis__:invalidate")[-2]
        assert self.tracker.pipeline(login, f"CLIENT TRACKING ON BCAST REDIRECT {self.id}") == ["OK", "OK"]

    def keys_until(self, key, write):
        """A change of leaders invalidates all keys in place of some, so it writes until the key is named."""
        heard = set()

        def is_named():
            write()
            heard.update(self.target.receive()[2] or [])
            return key in heard

        wait_until(is_named, f"{key} is invalidated")
        return heard


with Cluster(sys.argv[1], 2) as cluster:
    first, second = cluster.nodes
    shop, blog = create_project(first, "shop"), create_project(first, "blog")
    sql = connect(first.port, user=shop.user, password=shop.password)
    wait_until(lambda: Redis(second).call(auth(blog)) == "OK", "both nodes know the projects")
    owner = Listener(auth(shop))  # before its database 0 exists
    writers = {"shop": Redis(first, shop), "blog": Redis(first, blog), "default": Redis(first)}

    def write_in_each_project():
        for name, writer in reversed(writers.items()):
            assert writer.call(f"SET {name} 1") == "OK"

    assert owner.keys_until("shop", write_in_each_project) == {"shop"}
    assert owner.keys_until("sql", lambda: run(sql, "SELECT cairn.set_key('default', 'sql', '1')")) <= {"shop", "sql"}
    for stranger in Redis(second, blog), Redis(second), Redis(first, shop):
        assert "does not exist" in stranger.call(f"CLIENT TRACKING ON REDIRECT {owner.id}")
    assert "before CLIENT TRACKING" in Redis(first).pipeline("CLIENT TRACKING ON", auth(shop))[1]

    def write_in_both_databases(key):
        assert writers["shop"].pipeline("SELECT 0", f"SET {key}0 1", "SELECT 1", f"SET {key}1 1") == ["OK"] * 4

    def manage(verb, *target):
        subprocess.run([sys.argv[1], "user", verb, "guest", "read", *target, "--address", first.address], check=True,
                       env=os.environ | {"CAIRN_USER": shop.user, "CAIRN_PASSWORD": shop.password})

    def guest_reads_database_0():
        return Redis(second).pipeline(GUEST, "GET absent") == ["OK", None]

    write_in_both_databases("open")
    run(sql, "CREATE USER guest PASSWORD 'a-long-password'")
    for target in ["--channels"], ["--table", "db1"], ["--table", "default"]:
        manage("grant", *target)
    wait_until(guest_reads_database_0, "the grants are known")
    assert "same user" in Redis(second).pipeline(GUEST, f"CLIENT TRACKING ON REDIRECT {owner.id}")[1]
    guest = Listener(GUEST, "SELECT 1")
    guest.keys_until("open0", lambda: write_in_both_databases("open"))
    manage("revoke", "--table", "default")
    wait_until(lambda: guest.tracker.call("GET absent") is not None, "the grant is gone")
    for key in "secret", "later":
        assert "secret0" not in guest.keys_until(f"{key}1", lambda: write_in_both_databases(key))

    change_projects(first, "drop", name="shop")
    assert owner.tracker.receive() == CLOSED
    last = Listener(auth(blog))
    second.stop()
    assert last.tracker.receive() == CLOSED

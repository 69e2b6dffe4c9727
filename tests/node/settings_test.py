#!/usr/bin/python3
"""Settings are stored once for the cluster, apply at once, yield to a node's own, and survive restarts and backups."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys

from cluster import PATIENCE_SECONDS, Cluster, wait_until


def cairn(node, *words, code=0):
    done = subprocess.run([node.binary, *map(str, words), "--address", node.address], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE_SECONDS)
    assert done.returncode == code, (words, done.returncode, done.stdout)
    return done.stdout


def sql(node, statement, code=0):
    """Its error, or the last line that it prints."""
    output = cairn(node, "sql", "--csv", statement, code=code)
    return output if code else output.strip().rpartition("\n")[2]


def values(nodes, name):
    return [json.loads(node.http("GET", "/api/settings")[1])[name] for node in nodes]


def wait_for(nodes, name, *wanted):
    wait_until(lambda: values(nodes, name) == list(wanted), f"{name} is {wanted}")


def stored_values_apply(cluster):
    first, second, third = cluster.nodes
    assert "value-max is 2KiB for the cluster" in cairn(second, "settings", "set", "value-max", "2048")
    wait_for(cluster.nodes, "value-max", "2KiB", "2KiB", "2KiB")
    cairn(third, "query", "SET", "large", "x" * 3000, code=1)
    cairn(first, "settings", "reset", "value-max")
    wait_for(cluster.nodes, "value-max", "16MiB", "16MiB", "16MiB")
    cairn(third, "query", "SET", "large", "x" * 3000)

    cairn(first, "settings", "set", "undo-retention", "3h")
    wait_until(lambda: "03:00:00" in cairn(third, "sql", "SELECT retention FROM cairn.holds"), "the retention follows")

    # Nothing is written after the change, and still the table splits.
    cairn(first, "table", "create", "idle", "--partitions", 1)
    table = next(each["id"] for each in first.status()["tables"] if each["name"] == "idle")
    cairn(first, "bench", "--table", "idle", "--keys", 400, "--fill", "--requests", 1, "--quiet")

    def partitions():
        return sum(each["table"] == table for each in first.status()["partitions"])

    cairn(second, "settings", "set", "split-keys", 300)
    wait_until(lambda: partitions() > 1, "the idle table has split")
    cairn(second, "settings", "reset", "split-keys")


def own_values_win(cluster):
    first, second, third = cluster.nodes
    assert "disagree" not in cairn(first, "status")
    third.stop()
    assert "it takes the change when it is back" in cairn(first, "settings", "set", "hold-limit", "1GiB")
    third.options += ["--replace-after", "1h"]
    third.start()
    cluster.wait_healthy()
    wait_for(cluster.nodes, "hold-limit", "1GiB", "1GiB", "1GiB")
    assert "replace-after: the default value is 10m, but node 3 has 1h (given at its start)" in cairn(first, "status")
    assert "the cluster value is 30m, but node 3 has 1h" in cairn(first, "settings", "set", "replace-after", "30m")
    wait_for(cluster.nodes, "replace-after", "30m", "30m", "1h")
    wait_until(lambda: "Healthy." in cairn(second, "status"), "a disagreement alone is no fault")
    assert "disagree" not in cairn(first, "settings", "set", "replace-after", "1h")

    cairn(second, "query", "CONFIG", "SET", "maxclients", 777)
    assert "disagree" not in cairn(first, "status"), "nodes may well differ in this one"
    assert "node 2 has 777 (until it restarts)" in cairn(first, "settings", "set", "clients-max", 888)
    wait_for(cluster.nodes, "clients-max", "888", "777", "888")
    assert "clients-max 888 cluster; node 2 has 777" in " ".join(cairn(third, "settings").split())
    cairn(second, "settings", "reset", "clients-max", "--this-node")
    cairn(third, "settings", "set", "clients-max", 999, "--this-node")
    wait_for(cluster.nodes, "clients-max", "888", "888", "999")


def bad_input(node):
    for words, text in ((("set", "nonesuch", 1), "there is no setting 'nonesuch'"),
                        (("set", "shards", 2), "start it with --shards"),
                        (("reset", "data"), "start it with --data"),
                        (("set", "hold-limit", "1KiB"), "too small"),
                        (("set", "hold-limit", ""), "is not a value"),
                        (("set", "merge-after", "5&name=x"), "'5&name=x' is not a value")):
        assert text in cairn(node, "settings", *words, code=1), words
    cairn(node, "settings", "set", "hold-limit", code=2)
    assert node.http("POST", "/api/cluster-settings?name=hold-limit")[0] == 400
    assert values([node], "hold-limit") == ["1GiB"]


def alter_system(cluster):
    first, second, _ = cluster.nodes
    sql(first, "ALTER SYSTEM SET cairn.move_spread = '2min'")
    assert sql(first, "SHOW cairn.move_spread") == "2m"
    wait_until(lambda: sql(second, "SELECT current_setting('cairn.move_spread')") == "2m", "the other node has it")
    assert "too large" in sql(first, "ALTER SYSTEM SET cairn.move_spread = '2h'", code=1)
    assert "start it with --shards" in sql(first, "ALTER SYSTEM SET cairn.shards = 2", code=1)
    assert "unrecognized" in sql(first, "ALTER SYSTEM SET cairn.nonesuch = 2", code=1)
    assert "unrecognized" in sql(first, "SHOW cairn.data", code=1)

    for reset in ("default_transaction_read_only", "ALL"):
        sql(first, "ALTER SYSTEM SET default_transaction_read_only = on")
        assert "read-only" in sql(second, "CREATE TABLE refused (n int)", code=1)
        assert "read-only" in sql(second, "ALTER ROLE ALL RESET default_transaction_read_only", code=1)
        sql(second, f"ALTER SYSTEM RESET {reset}")
        assert sql(first, "SHOW transaction_read_only") == "off"
    assert sql(first, "SHOW cairn.move_spread") == "2m", "RESET ALL concerns the settings of sessions"
    sql(first, "ALTER SYSTEM RESET cairn.move_spread")
    assert sql(first, "SHOW cairn.move_spread") == "1m"


def hold_ahead_of_an_upgrade(cluster):
    first, second, _ = cluster.nodes
    assert "held until" in cairn(first, "upgrade", "hold")
    wait_until(lambda: "held until 'cairn upgrade finish'" in cairn(second, "status"), "status shows the hold")
    assert not json.loads(cairn(second, "upgrade", "finish", "--json"))["upgrade_held"]


def restore(cluster):
    place = cluster.directory / "backups"
    cairn(cluster.nodes[0], "backup", "create", "--to", place)
    with Cluster(sys.argv[1], 1, ["--audit-log", str(cluster.directory / "audit")], aged=False) as target:
        node = target.nodes[0]
        cairn(node, "settings", "set", "hold-limit", "2GiB")
        assert "undo-retention = 3h" in cairn(node, "backup", "restore", "--from", place)
        node.stop()
        node.start()
        node.wait_ready()
        for name, value in {"undo-retention": "3h", "hold-limit": "2GiB", "value-max": "16MiB"}.items():
            assert values([node], name) == [value]
    records = map(json.loads, (cluster.directory / "audit").read_text().splitlines())
    assert [(each["name"], each["value"]) for each in records if each["event"] == "setting"] == [("hold-limit", "2GiB")]


# An aged cluster gives its nodes values of their own.
with Cluster(sys.argv[1], 3, ["--idle-poll", "0s"], aged=False) as cluster:
    stored_values_apply(cluster)
    own_values_win(cluster)
    bad_input(cluster.nodes[1])
    alter_system(cluster)
    hold_ahead_of_an_upgrade(cluster)
    restore(cluster)

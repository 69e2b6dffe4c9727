#!/usr/bin/python3
"""SQL writes other models only as far as the caller's grants and its share go."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from statements import ONE_SHARD, connect, fails, run

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "kafka"))
from kafka_client import Connection  # noqa: E402

PASSWORD = "a password"
CALLS = {
    "--topic news": ["produce('news', 1, 1)"],
    "--table default": ["set_key('default', 'k', 1)", "delete_key('default', 'k')", "add_to_list('default', 'l', 1)",
                        "add_to_stream('default', 's', '{\"a\": 1}')"],
    "--database shop": ["insert_document('shop', 'c', '{}')", "update_document('shop', 'c', '{}', '{}')",
                        "delete_document('shop', 'c', '{}')"],
    "--bucket papers": ["put_file('/papers/a', repeat('x', 3000000))", "delete_file('/papers/b')"],
}


def check(cluster):
    def cairn_user(words):
        login = {} if words.startswith("create root") else {"CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD}
        # Through the clerk's node, as other nodes learn of a change a moment later.
        subprocess.run([cluster.binary, "user", *words.split(), "--address", f"127.0.0.1:{cluster.port}"], env=login,
                       input=PASSWORD, text=True, check=True, stdout=subprocess.DEVNULL)

    def outcome(call):
        return fails(clerk, f"SELECT cairn.{call}")

    Connection(cluster.port).create("news")
    assert cluster.nodes[0].http("PUT", "/papers")[0] == 200
    cairn_user("create root --role admin --password-stdin")
    cairn_user("create clerk --password-stdin")
    cairn_user("grant clerk write --database cairn")
    root, clerk = (connect(cluster.port, user=user, password=PASSWORD) for user in ("root", "clerk"))
    run(root, """CREATE FUNCTION announce() RETURNS void SECURITY DEFINER LANGUAGE sql AS
                 $$ SELECT cairn.produce('news', 1, 1); SELECT cairn.set_key('default', 'lent', 1) $$""")
    run(clerk, "SELECT announce()")
    assert run(root, "SELECT key FROM cairn.entries('default')") == [("lent",)]
    assert fails(clerk, "SELECT announce(), cairn.produce('news', 1, 1)") == "42501"
    assert outcome("get_key('default', 'lent')") == "42501"
    cairn_user("grant clerk read --table default")
    assert outcome("get_key('default', 'lent')") is None
    for target, calls in CALLS.items():
        cairn_user(f"grant clerk read {target}")
        assert {outcome(call) for call in calls} == {"42501"}, target
        cairn_user(f"grant clerk write {target}")
        assert {outcome(call) for call in calls} == {None}, target
    assert outcome("commit_offset('g', 'news', 0, 0, 1)") == outcome("committed_offset('g', 'news', 0)") == "42501"
    cairn_user("grant clerk read --group g")
    assert outcome("commit_offset('g', 'news', 0, 0, 1)") is None

    cairn_user("share clerk --memory 16MiB")
    assert outcome("produce('news', 1, repeat('x', 10000)) FROM generate_series(1, 10000)") == "53200"
    cairn_user("share clerk --stored 1MiB")
    wait_until(lambda: outcome("produce('news', 1, 1)") == "53400", "the share is found to be full")
    for call in sum(CALLS.values(), []):
        assert outcome(call) == (None if call.startswith("delete") else "53400"), call


if __name__ == "__main__":
    with Cluster(sys.argv[1], 1, ONE_SHARD) as started:
        check(started)

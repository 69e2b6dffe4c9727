#!/usr/bin/python3
"""Branching takes an administrator of every source. Grants and policies are copied, and go with the branch."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from pathlib import Path

from cluster import Cluster
from statements import ONE_SHARD, connect, fails, run

sys.path.append(str(Path(__file__).resolve().parents[1] / "backup"))
from backup_client import cairn, keys_client, put_file, request  # noqa: E402

PASSWORD = "a password"
PUBLIC = {"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                         "Resource": "arn:aws:s3:::site/open/*"},
                        {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject",
                         "Resource": "arn:aws:s3:::*ite/open/denied"}]}
CREATE = "SELECT cairn.create_branch('{}', 'shop', tables => '{{default}}', buckets => '{{site}}')".format


def user(words):
    return cairn(node, "user", *words.split(), stdin=PASSWORD, CAIRN_USER="root", CAIRN_PASSWORD=PASSWORD)


def login(name, database):
    return connect(node.port, database, name, password=PASSWORD)


with Cluster(sys.argv[1], 1, ONE_SHARD) as cluster:
    node = cluster.nodes[0]
    for path in ("/site", "/site/open/page", "/site/open/denied", "/site/closed"):
        put_file(node, path, b"")
    assert request(node, "DELETE", "/site?publicAccessBlock")[0] == 204
    assert request(node, "PUT", "/site?policy", json.dumps(PUBLIC))[0] in (200, 204)
    run(connect(node.port), "CREATE DATABASE shop")
    cairn(node, "user", "create", "root", "--role", "admin", "--password-stdin", stdin=PASSWORD)
    for name in ("lead", "app"):
        user(f"create {name} --password-stdin")
    run(login("root", "shop"), """
        CREATE TABLE notes AS SELECT unnest('{app,other}'::text[]) AS owner; CREATE TABLE secrets ();
        SELECT lo_from_bytea(0, 'of root');
        ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes USING (owner = current_user)""")
    run(login("root", "shop"), "GRANT SELECT ON notes TO app")
    user("grant app write --table default")
    user("grant lead write --database shop")
    lead = login("lead", "shop")
    for source in ("--database shop", "--table default", "--bucket site"):
        assert fails(lead, CREATE("test")) == "42501"
        user(f"grant lead admin {source}")
    user("grant app admin --database shop_live")
    assert fails(lead, CREATE("live")) == "42501", "that name is meant for another user"

    before = user("list")
    run(lead, CREATE("test"))
    run(lead, "SELECT cairn.reset_branch('test')")
    as_lead = {"CAIRN_USER": "lead", "CAIRN_PASSWORD": PASSWORD}
    assert "add --database" in cairn(node, "branch", "diff", "test", code=1, **as_lead)
    assert "does not differ" in cairn(node, "branch", "diff", "test", "--database", "shop", **as_lead)
    app = login("app", "shop_test")
    assert run(app, "TABLE notes") == [("app",)]
    assert fails(app, "TABLE secrets") == fails(app, "DELETE FROM notes") == "42501"
    assert keys_client(node, "default_test", username="app", password=PASSWORD).set("k", 1)
    assert request(node, "GET", "/site-test/open/page")[0] == 200
    assert request(node, "GET", "/site-test/closed")[0] in (401, 403)
    assert request(node, "GET", "/site-test/open/denied")[0] in (401, 403)
    assert run(app, "SELECT * FROM cairn.branches()") == []
    for function in ("drop_branch", "reset_branch", "branch_changes"):
        assert fails(login("app", "shop"), f"SELECT * FROM cairn.{function}('test')") == "42501"
    assert "shop_test" in user("list")
    run(lead, "SELECT cairn.drop_branch('test')")
    assert user("list") == before

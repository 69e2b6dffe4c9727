#!/usr/bin/python3
"""Branching the default project takes an administrator. Roles, grants and policies are copied, and no secret is."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from pathlib import Path

from cluster import Cluster
from projects import Project
from statements import ONE_SHARD, connect, fails, run

sys.path.append(str(Path(__file__).resolve().parents[1] / "backup"))
from backup_client import cairn, keys_client, put_file, request  # noqa: E402

PASSWORD = "a password"
PUBLIC = {"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                         "Resource": "arn:aws:s3:::site/open/*"},
                        {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject",
                         "Resource": "arn:aws:s3:::*ite/open/denied"}]}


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
    user("grant lead admin --database shop")
    user("share app --weight 2")
    as_lead, as_root = ({"CAIRN_USER": name, "CAIRN_PASSWORD": PASSWORD} for name in ("lead", "root"))
    cairn(node, "project", "create", "other", **as_root)
    assert "only an administrator" in cairn(node, "branch", "create", "test", code=1, **as_lead)

    before = user("list")
    test = Project.from_answer(json.loads(cairn(node, "branch", "create", "test", "--json", **as_root)))
    cairn(node, "branch", "reset", "test", **as_root)
    assert test.user == "root~test" and "does not differ" in cairn(node, "branch", "diff", "test", **as_root)
    as_test = {"CAIRN_USER": test.user, "CAIRN_PASSWORD": test.password}
    for name in "root~test", "app~test":
        cairn(node, "query", "PING", code=1, CAIRN_USER=name, CAIRN_PASSWORD=PASSWORD)
    run(connect(node.port, **test.login), f"ALTER USER app PASSWORD '{PASSWORD}'")
    app = login("app~test", "shop")
    assert run(app, "TABLE notes") == [("app",)]
    assert fails(app, "TABLE secrets") == fails(app, "DELETE FROM notes") == "42501"
    assert keys_client(node, username="app~test", password=PASSWORD).set("k", 1)
    assert keys_client(node, username="app", password=PASSWORD).get("k") is None
    assert request(node, "GET", "/site~test/open/page")[0] == 200
    assert request(node, "GET", "/site~test/closed")[0] in (401, 403)
    assert request(node, "GET", "/site~test/open/denied")[0] in (401, 403)
    assert "only an administrator" in cairn(node, "branch", "create", "up", "--project", "default", code=1, **as_test)
    for stranger in as_lead, as_test:
        for verb in "reset", "diff", "drop":
            assert "no branch 'test'" in cairn(node, "branch", verb, "test", "--database", "shop", code=1, **stranger)
    cairn(node, "branch", "drop", "test", **as_root)
    assert user("list") == before

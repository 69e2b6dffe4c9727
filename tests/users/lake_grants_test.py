#!/usr/bin/python3
"""A lake table grants nothing on the buckets that its metadata names."""
# SPDX-License-Identifier: Apache-2.0
import json

from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of

with Cluster(CAIRN, 1) as cluster:
    node = cluster.nodes[0]
    Client(node, None).cairn("user", "create", "root", "--role", "admin", "--password-stdin", stdin=password_of("root"))
    root = Client(node, "root").wait_known()
    assert root.http("PUT", "/lake")[0] == root.http("PUT", "/private")[0] == 200
    assert "ERROR" not in root.psql("COPY (SELECT 'secret' AS v) TO '/private/file.parquet'",
                                    f"CREATE USER ann PASSWORD '{password_of('ann')}'",
                                    "GRANT CONNECT ON DATABASE cairn TO ann")
    schema = json.dumps({"fields": [{"name": "v", "type": "string"}]})
    size = len(root.http("GET", "/private/file.parquet")[1])
    for table, path in {"absolute": "s3a://private/file.parquet", "relative": "../../private/file.parquet"}.items():
        actions = [{"protocol": {"minReaderVersion": 1}}, {"add": {"path": path, "size": size}},
                   {"metaData": {"format": {"provider": "parquet"}, "schemaString": schema}}]
        root.http("PUT", f"/lake/{table}/_delta_log/{0:020}.json", "\n".join(map(json.dumps, actions)).encode())
    ann = Client(node, "ann").wait_known()
    query = "SELECT * FROM read_delta('/lake/absolute')"
    assert root.psql(query) == "secret\n"
    assert "42501" in ann.psql(query + " LIMIT 0")
    root.manage("grant", name="ann", level="read", bucket="lake")
    wait_until(lambda: "private" in ann.psql(query), "the table is read as far as its file")
    assert "42501" in ann.psql(query) and "22023" in ann.psql("SELECT * FROM read_delta('/lake/relative')")
    root.manage("grant", name="ann", level="read", bucket="private")
    wait_until(lambda: ann.psql(query) == "secret\n", "the second grant is known")

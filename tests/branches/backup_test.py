#!/usr/bin/python3
"""A backup, and an archived second, hold a branch whole: its record, its data, and the content that it shares."""
# SPDX-License-Identifier: Apache-2.0
import json
import random
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from projects import Project

sys.path.append(str(Path(__file__).resolve().parents[1] / "backup"))
from backup_client import Archiver, cairn, keys_client, next_second, put_file, request, sql, time_text  # noqa: E402

FILES = {name: random.Random(name).randbytes(200_000) for name in ("shared", "deleted")}


def await_chunks(node, count):
    wait_until(lambda: node.metric("cairn_file_chunks") == count, f"{count} chunks are stored")


def check_restore(*options):
    with Cluster(sys.argv[1], 1, ["--free-deleted-after", "1s"]) as cluster:  # the test waits for that
        node = cluster.nodes[0]
        cairn(node, "backup", "restore", "--from", place, *options)
        login = f"{old.user}:{old.password}"
        sql(node, "SELECT cairn.set_key('default', 'k', (SELECT count(*) FROM numbers))", **old.login)
        assert keys_client(node).get("k") == b"parent"
        assert keys_client(node, username=old.user, password=old.password).get("k") == b"3000"
        assert sql(node, "SELECT count(*) FROM cairn.documents('store', 'c')", **old.login) == [(1,)]
        assert {name: request(node, "GET", f"/files/{name}", login=login)[1] for name in FILES} == FILES
        assert request(node, "PUT", "/files/own", FILES["shared"], login)[0] == 200
        await_chunks(node, 3)
        cairn(node, "branch", "drop", "old")
        await_chunks(node, 2)  # the parent's retention keeps the deleted file
        assert request(node, "GET", "/files/shared")[1] == FILES["shared"]


with Cluster(sys.argv[1], 1, aged=False) as source:  # an aged one's partitions are too small to be shared
    first, place = source.nodes[0], source.directory / "backups"
    put_file(first, "/files", None)
    for name, content in FILES.items():
        put_file(first, f"/files/{name}", content)
    cairn(first, "table", "alter", "default", "--retention", "1h")
    sql(first, "SELECT cairn.set_bucket_retention('files', '1h'), cairn.set_retention('1h')",
        "SELECT cairn.set_collection_retention('1h')")
    sql(first, "CREATE TABLE numbers AS SELECT n, repeat(sha512(n::text::bytea)::text, 8) "
        "FROM generate_series(1, 3000) n",
        "SELECT cairn.set_key('default', 'k', 'parent'), cairn.insert_document('store', 'c', '{}')")
    with Archiver(first, place) as archiver:
        wait_until(archiver.last_second, "the archive has begun")
        moment = next_second()
        request(first, "DELETE", "/files/deleted")
        old = Project.from_answer(json.loads(cairn(first, "branch", "create", "old", "--at", time_text(moment),
                                                   "--json")))
        assert first.disk_mib("*.sst.map") != 0, "the rows are shared"
        branched = next_second()
        archiver.wait_for(branched)
    check_restore("--at", time_text(branched))
    cairn(first, "backup", "create", "--to", place)
    check_restore()

"""A backup that was made at each cluster version restores whole, with data of every protocol, and can be written to."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it compares with recorded answers
# test-cases: yes
import json
import sys
import tarfile

from backup_fixture import BACKUPS, KEY
from fixture import OPTIONS, add_nodes, answer_of, current_reads, found
from cluster import Cluster, wait_until
from steps import must_run, run_step


def check_writes(node):
    """Restored indexes and sequences go on working."""
    duplicate = """mongo shop '{"insert": "saved", "documents": [{"_id": 9, "sku": "pen"}]}'"""
    assert run_step(node, duplicate).status == "error 11000"
    must_run(node, """mongo shop '{"delete": "saved", "deletes": [{"q": {"sku": "pen"}, "limit": 1}]}'""")
    must_run(node, duplicate)
    must_run(node, '''cql "INSERT INTO shopsaved.orders (a, b, c, d, tags) VALUES ('later', 2, 0, 0, {'blue'})"''')
    assert "later" in must_run(node, '''cql "SELECT a FROM shopsaved.orders WHERE tags CONTAINS 'blue'"''')
    key = {"id": {"S": "pen"}, "at": {"N": "-1.5"}}
    must_run(node, f"dynamo DeleteItem '{json.dumps({'TableName': 'items-saved', 'Key': key})}'")
    scan = must_run(node, """dynamo Scan '{"TableName": "items-saved", "IndexName": "by_tag"}'""")
    assert json.loads(scan)["Items"] == []
    must_run(node, 'cairn sql --address $address "INSERT INTO notes (round) VALUES (NULL)"')


def main(binary, name):
    reads = current_reads(json.loads((BACKUPS / f"{name}.json").read_text()))
    with Cluster(binary, nodes=0, options=OPTIONS) as cluster:
        add_nodes(cluster, [None] * 3, in_regions=name != "version-2" and not name.endswith("archive"))
        found(cluster)
        node = cluster.nodes[0]
        with tarfile.open(BACKUPS / f"{name}.tar.xz") as archive:
            archive.extractall(cluster.directory)
        of_archive = f"--at latest {KEY}" if name.endswith("archive") else ""
        must_run(node, f"cairn backup restore --address $address --from backup {of_archive}")
        answers = [(read, answer_of(node, read["step"])) for read in reads]
        wrong = [f"{read['step']}\n  was: {read['answer']}\n  now: {now}" for read, now in answers
                 if now != read["answer"]]
        assert not wrong, f"{len(wrong)} of {len(reads)} reads differ:\n" + "\n".join(wrong[:10])
        check_writes(node)
        wait_until(lambda: not run_step(node, "cairn check --address $address").failed, "`cairn check` finds nothing")
    print(f"{len(reads)} reads answer as they did before the backup")


if sys.argv[1] == "--cases":
    print(*sorted(path.stem for path in BACKUPS.glob("*.json")))
else:
    main(*sys.argv[1:])

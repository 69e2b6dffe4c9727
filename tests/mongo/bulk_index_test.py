"""An index of a large collection is built by bulk runs: it is whole, and a duplicate is named and leaves no index."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

from cluster import Cluster, wait_until
from mongod import connect
from pymongo.errors import DuplicateKeyError

COUNT = 6000

with Cluster(sys.argv[1], nodes=3, options=["--split-keys", "10000"]) as cluster:
    node = cluster.nodes[2]
    items = connect(node.port).shop.items
    items.insert_many({"_id": i, "name": f"n{i % (COUNT - 1)}", "tags": [i % 10, 10 + i % 3]} for i in range(COUNT))

    items.create_index("tags")
    entries, multikey_marks = 2 * COUNT, COUNT
    wait_until(lambda: node.metric("cairn_bulk_rows_total") == entries + multikey_marks, "the runs are counted")
    assert items.count_documents({"tags": 4}, hint="tags_1") == COUNT // 10

    try:
        items.create_index("name", unique=True)
        raise AssertionError("the duplicate was accepted")
    except DuplicateKeyError as error:
        assert 'dup key: { name: "n0" }' in str(error), error
    assert sorted(items.index_information()) == ["_id_", "tags_1"]
    items.delete_one({"_id": 0})
    items.create_index("name", unique=True)
    assert items.find_one({"name": "n0"}, hint="name_1")["_id"] == COUNT - 1
    subprocess.run([sys.argv[1], "check", "--address", node.address], check=True)

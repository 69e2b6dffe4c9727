#!/usr/bin/python3
"""Work on all nodes: rows that spill on their way, a node that dies, and programs on nodes that come and go."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from stream_client import FAST, OPTIONS, Client  # noqa: E402

PAIRS = "SELECT a.id, md5(a.body) AS own, length(b.body) FROM wide a JOIN wide b ON b.id = a.next"


def others(cluster, client, job):
    holder = wait_until(lambda: client.job(job).get("node"), f"a node holds job {job}")
    address = client.sql(f"SELECT address FROM cairn.nodes WHERE id = {holder}")[0][0]
    return [node for node in cluster.nodes if node.address != address and node is not client.node]


def test_wide_rows_spill_and_a_node_dies(cluster, client):
    client.sql("CREATE TABLE wide (id int PRIMARY KEY, next int, body text)")
    client.sql("""INSERT INTO wide SELECT n, n + 1, repeat(md5(n::text), CASE n WHEN 7 THEN 100000 ELSE 1000 END)
                  FROM generate_series(1, 2000) n""")
    client.sql(f"CREATE MATERIALIZED VIEW pairs WITH ({FAST}, spread_rows = 100) AS {PAIRS}")
    assert sorted(client.sql("TABLE pairs")) == sorted(client.sql(PAIRS))
    assert client.sql("SELECT count(*) FROM cairn.continuous_view_nodes WHERE received_rows > 0") == [(3,)]
    victim = others(cluster, client, client.job_of("pairs"))[0]
    client.sql("UPDATE wide SET next = next + 1 WHERE id <= 1000")
    expected = client.sql(PAIRS)
    victim.kill()
    victim.start()
    cluster.wait_healthy()
    client.expect("TABLE pairs", expected)
    client.sql("DROP TABLE wide CASCADE")


def test_writers_go_on_while_a_large_table_is_first_read(cluster, client):
    query = "SELECT g, count(*), sum(v) FROM big GROUP BY g"
    client.sql("CREATE TABLE big (id int PRIMARY KEY, g int, v int) WITH (partitioning = 'hash', partitions = 6)")
    client.sql("INSERT INTO big SELECT n, n % 1000, 1 FROM generate_series(1, 300000) n")
    client.sql("ANALYZE big")
    writes = 0
    with ThreadPoolExecutor() as pool:
        created = pool.submit(Client(client.node).sql, f"CREATE MATERIALIZED VIEW sums WITH ({FAST}) AS {query}")
        while not created.done():
            writes += 1
            client.sql(f"UPDATE big SET v = v + 1 WHERE id = {writes}")
        created.result()
    client.expect("TABLE sums", client.sql(query))
    assert client.sql("SELECT count(*), sum(input_rows) > 300000 FROM cairn.continuous_view_nodes "
                      "WHERE input_rows > 0") == [(3, True)]
    client.sql("DROP TABLE big CASCADE")


def start(client, name, program):
    stages = [{"name": "in", "stream": name}, {"name": "run", "input": "in", "program": program, "parallelism": 4},
              {"name": "save", "input": "run", "columns": {"n": "int"}, "sql": f"INSERT INTO {name} TABLE input"}]
    client.sql(f"CREATE TABLE {name} (n int)")
    code, answer = client.node.http(
        "POST", "/api/jobs", json.dumps({"type": "topology", "topology": {"name": name, "stages": stages}}))
    assert code == 200, answer
    return json.loads(answer)["id"]


def test_a_program_that_is_broken_on_one_node_loses_nothing(cluster, client):
    job = start(client, "kept", '[ $CAIRN_INSTANCE = 1 ] && exit 3; while read -r line; do echo "[$line]"; done')
    wait_until(lambda: client.counter(job, "run.nodes") == 3, "three nodes run the program")
    client.add("kept", ({"n": n} for n in range(8)))
    wait_until(lambda: "even without input" in str(client.job(job)), "the job shows the error")
    assert client.entries("kept:dead") == [] and client.command("cancel", str(job)).returncode == 0


def test_programs_follow_the_nodes(cluster, client):
    job = start(client, "copied", 'while read -r line; do echo "[$line]"; done')
    added = 0

    def check(nodes):
        nonlocal added
        client.add("copied", ({"n": n} for n in range(added, added + 50)))
        added += 50
        wait_until(lambda: client.counter(job, "run.nodes") == nodes, f"{nodes} nodes run the program")
        client.expect("TABLE copied", [(n,) for n in range(added)])

    check(3)
    cluster.new_node().start()
    cluster.nodes[-1].wait_ready()
    check(4)
    cluster.wait_healthy()
    others(cluster, client, job)[0].kill()
    check(3)


def main():
    with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
        for name, test in list(globals().items()):
            if name.startswith("test_"):
                test(cluster, Client(cluster.nodes[0]))
                print("ok", name, flush=True)


main()

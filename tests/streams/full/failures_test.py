#!/usr/bin/python3
"""The examples give exact results although nodes are killed and frozen midway, and all are down for a long time."""
# SPDX-License-Identifier: Apache-2.0
import signal
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent))

from cluster import Cluster, Node, wait_until  # noqa: E402
from stream_client import (EXAMPLES, OPTIONS, Client, check_dashboard, check_words, example_clicks,  # noqa: E402
                           example_lines, start_word_topology)

PARTS = 5
CLICKS, LINES = example_clicks(), example_lines() * 20
RETENTION_SECONDS = 15


def feed(client: Client, part: int) -> None:
    client.add("clicks", CLICKS[len(CLICKS) * part // PARTS:len(CLICKS) * (part + 1) // PARTS])
    client.sql(f"UPDATE pages SET section = 'part {part}' WHERE path = '/faq'")
    client.add("lines", ({"text": line} for line in LINES[len(LINES) * part // PARTS:len(LINES) * (part + 1) // PARTS]))


def holder(cluster: Cluster, client: Client, job: int) -> Node:
    node_id = wait_until(lambda: client.job(job).get("node"), f"a node holds job {job}")
    address = client.sql(f"SELECT address FROM cairn.nodes WHERE id = {node_id}")[0][0]
    return next(node for node in cluster.nodes if node.address == address)


def lose_the_holder(cluster: Cluster, job: int, part: int, stop_signal: int) -> None:
    """The node stops just after new input has arrived. A frozen one comes back in the middle of its epoch."""
    victim = holder(cluster, Client(cluster.nodes[0]), job)
    client = Client(next(node for node in cluster.nodes if node is not victim))
    feed(client, part)
    assert victim.process is not None
    if stop_signal == signal.SIGSTOP:
        victim.process.send_signal(stop_signal)
    else:
        victim.kill()
    wait_until(lambda: holder(cluster, client, job) is not victim, "another node has taken the job over")
    assert "did not renew its lease" in client.command("logs", str(job)).stdout
    if stop_signal == signal.SIGSTOP:
        victim.process.send_signal(signal.SIGCONT)
    else:
        victim.start()
    cluster.wait_healthy()


def outlast_the_history(cluster: Cluster) -> None:
    feed(Client(cluster.nodes[0]), PARTS - 1)
    for node in cluster.nodes:
        node.kill()
    time.sleep(RETENTION_SECONDS + 2)
    for node in cluster.nodes:
        node.start()
    cluster.wait_healthy()


def check_the_alert(client: Client) -> None:
    def firing() -> bool:
        return bool(client.alerts("JobFailing"))

    client.sql("CREATE TABLE divisors (n int)")
    client.sql("CREATE MATERIALIZED VIEW quotients WITH (continuous) AS SELECT 6 / n FROM divisors")
    wait_until(lambda: not firing(), "no job is failing")
    client.sql("INSERT INTO divisors VALUES (0)")
    wait_until(firing, "the alert fires")
    client.sql("UPDATE divisors SET n = 2")
    client.expect("TABLE quotients", [(3,)])
    wait_until(lambda: not firing(), "the alert is resolved")


def check_many_groups(client: Client) -> None:
    """More changes than an aggregate holds in memory, in one transaction of the source."""
    client.sql("CREATE TABLE many (n int PRIMARY KEY)")
    client.sql("""CREATE MATERIALIZED VIEW sizes WITH (continuous) AS SELECT size, count(*), sum(last)
                  FROM (SELECT count(*) AS size, max(n) AS last FROM many GROUP BY n % 100000) AS g GROUP BY size""")
    client.sql("INSERT INTO many SELECT generate_series(0, 149999)")
    client.expect("TABLE sizes", [(1, 50000, sum(range(50000, 100000))), (2, 50000, sum(range(100000, 150000)))])


def main() -> None:
    with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
        client = Client(cluster.nodes[0])
        client.sql((EXAMPLES / "dashboard/dashboard.sql").read_text())
        jobs = [client.job_of("page_minutes"), start_word_topology(client)]
        for part in range(PARTS - 1):
            lose_the_holder(cluster, jobs[part % 2], part, signal.SIGKILL if part < 2 else signal.SIGSTOP)
            print("survived part", part, flush=True)
        outlast_the_history(cluster)
        client = Client(cluster.nodes[1])
        check_dashboard(client, CLICKS)
        check_words(client, LINES)
        print("the results are exact", flush=True)
        check_the_alert(client)
        check_many_groups(client)


main()

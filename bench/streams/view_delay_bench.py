"""The time from a record that kcat produces to a continuous view that shows it, on three nodes at half load.

The view counts JSON records by one of 1,000 keys. Full load is the rate at which the records get through kcat, the
topic and the view when they are offered all at once. Then they are offered at half that rate, and another node is
asked for the view's total every 10 ms. A record's delay runs from when it was due to the first answer whose total
reaches its number.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: kcat python3-kafka python3-psycopg2
import subprocess
import time
from bisect import bisect_left
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from cluster import PATIENT, Cluster
from figures import MILLISECONDS, Sample, Work
from kafka_client import Connection
from rounds import Run, arguments
from servers import cairn
from statements import connect

KEYS, POLL_SECONDS = 1000, 0.01
BLOCK_RECORDS = 100
BLOCKS = [b"".join(b'{"page":"/pages/%d","user":%d,"ms":%d}\n' % (n, n * 7919, n % 100)
                   for n in range(first, first + BLOCK_RECORDS)) for first in range(0, KEYS, BLOCK_RECORDS)]


def produce(address: str, topic: str, blocks: int, began: float, seconds_each: float) -> None:
    command = ["kcat", "-b", address, "-P", "-t", topic, "-Xenable.idempotence=true"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as kcat:
        assert kcat.stdin is not None
        for number in range(blocks):
            time.sleep(max(began + number * seconds_each - time.monotonic(), 0))
            kcat.stdin.write(BLOCKS[number % len(BLOCKS)])
            kcat.stdin.flush()
    assert kcat.returncode == 0


def delays(cluster: Cluster, cursor: Any, topic: str, interval: str, blocks: int, seconds_each: float) -> list[float]:
    """Of each block of records, sorted."""
    Connection(cluster.port).create(topic, 4)
    cursor.execute(f"""CREATE MATERIALIZED VIEW {topic} WITH (continuous, checkpoint_interval = '{interval}') AS
                       SELECT page, count(*), max(ms) FROM read_topic('{topic}') AS t (page text, ms int)
                       GROUP BY page""")
    time.sleep(2)  # until a node has claimed its job
    began, times, totals = time.monotonic(), [0.0], [0]
    with ThreadPoolExecutor() as pool:
        producer = pool.submit(produce, cluster.nodes[0].address, topic, blocks, began, seconds_each)
        while totals[-1] < blocks * BLOCK_RECORDS and not (producer.done() and producer.exception()):
            time.sleep(POLL_SECONDS)
            cursor.execute(f"SELECT coalesce(sum(count), 0)::bigint FROM {topic}")
            totals.append(cursor.fetchone()[0])
            times.append(time.monotonic() - began)
        producer.result()
    assert totals[-1] == blocks * BLOCK_RECORDS
    cursor.execute(f"DROP MATERIALIZED VIEW {topic}")
    return sorted(times[bisect_left(totals, (number + 1) * BLOCK_RECORDS)] - number * seconds_each
                  for number in range(blocks))


def main() -> None:
    parser = arguments(__doc__, rounds=1, records=1_000_000, seconds=15)
    parser.add_argument("--interval", nargs="+", default=["500 ms", "50 ms"], help="of the view's checkpoints")
    options = parser.parse_args()
    blocks = options.records // BLOCK_RECORDS
    with Run(options) as run, cairn(3, PATIENT) as ours:
        cursor = connect(ours.ports[1]).cursor()
        for number, interval in enumerate(options.interval * options.rounds):
            full_rate = blocks / delays(ours.cluster, cursor, f"full_{number}", interval, blocks, 0)[-1]
            found = delays(ours.cluster, cursor, f"half_{number}", interval, int(options.seconds * full_rate / 2),
                           2 / full_rate)
            median, p99, largest = (1000 * found[int(share * (len(found) - 1))] for share in (0.5, 0.99, 1))
            run.record(Work(f"The p99 of the delay, with checkpoints each {interval}", MILLISECONDS, limit=1000),
                       ours.name, Sample(p99, medians={"median": median, "full load/s": full_rate * BLOCK_RECORDS},
                                         maxima={"largest": largest}))


if __name__ == "__main__":
    main()

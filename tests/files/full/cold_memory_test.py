#!/usr/bin/python3
"""A node of 256 MiB moves files and a topic to a cold store, and stays within its limit while clients read them."""
# test-sanitizer: no, as it measures resident memory
# SPDX-License-Identifier: Apache-2.0
import re
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import kafka  # noqa: E402
from cluster import PATIENCE_SECONDS, PATIENT, WITHOUT_UNDO, Cluster, wait_until  # noqa: E402
from cold_clients import consume, create_topic, figures, set_store, set_transition  # noqa: E402
from file_clients import MIB, content, s3_client  # noqa: E402

LIMIT_MIB, FILES, READERS, CONSUMERS, RECORDS = 256, 4, 12, 48, 400
FILE, RECORD = content(40 * MIB), content(100_000)
TIERED = {"remote.storage.enable": "true", "local.retention.ms": "0", "segment.ms": "1"}
PARTITION = kafka.TopicPartition("events", 0)
together = threading.Barrier(CONSUMERS)


def check_peak(node, after):
    peak_mib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) // 1024
    print(f"at most {peak_mib} MiB after {after}", flush=True)
    assert peak_mib < LIMIT_MIB


def fill(node, s3):
    s3.create_bucket(Bucket="files")
    for number in range(FILES):
        s3.put_object(Bucket="files", Key=str(number), Body=FILE)
    create_topic(node, "events", TIERED)
    producer = kafka.KafkaProducer(bootstrap_servers=node.address, acks="all")
    for sent in [producer.send("events", RECORD) for _ in range(RECORDS)]:
        sent.get()
    producer.close()


def read_file(body):
    for at in range(0, len(FILE), MIB):
        assert body.read(MIB) == FILE[at:at + MIB]


def read_first_record(node):
    consumer = kafka.KafkaConsumer(bootstrap_servers=node.address, max_partition_fetch_bytes=1, check_crcs=False)
    consumer.assign([PARTITION])
    consumer.seek(PARTITION, 0)
    together.wait(PATIENCE_SECONDS)
    assert next(consumer).value == RECORD
    consumer.close()


with Cluster(sys.argv[1]) as store:
    endpoint = f"http://{store.nodes[0].address}"
    s3_client(store.nodes[0]).create_bucket(Bucket="vault")
    options = ["--backup-places", endpoint, "--shards", "4", "--memory-limit", f"{LIMIT_MIB}MiB", *PATIENT]
    with Cluster(sys.argv[1], options=options + WITHOUT_UNDO) as cluster, ThreadPoolExecutor(CONSUMERS) as pool:
        node = cluster.nodes[0]
        s3 = s3_client(node, max_pool_connections=READERS)
        fill(node, s3)
        check_peak(node, "writing")
        set_store(node, "s3://vault/a", endpoint)
        set_transition(s3, "files", "GLACIER")
        wait_until(lambda: figures(node).get("cold_bytes", 0) > FILES * len(FILE) + (RECORDS - 1) * len(RECORD),
                   "all is cold")
        check_peak(node, "moving")
        # These wait, and so hold all that the node may read ahead. The consumers then find no room for their packs.
        bodies = [s3.get_object(Bucket="files", Key=str(number % FILES))["Body"] for number in range(READERS)]
        assert all(each.value == RECORD for each in consume(node, "events", RECORDS))
        list(pool.map(read_first_record, [node] * CONSUMERS))
        list(pool.map(read_file, bodies))
        check_peak(node, "reading")

#!/usr/bin/python3
"""The archiver has many uploads under way, and stores the chunks of a file before the file is committed."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import http.client
import random
import sys
import threading

from backup_client import Archiver, cairn, keys_client, next_second, request, time_text
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from mock_aws import Identities, Store

PLACE = "s3://vault"
CHUNK_BYTES, BATCH_CHUNKS, LAST_CHUNKS = 4 << 20, 16, 4  # an upload commits the rows of its chunks in batches


class Gate:
    """Holds the uploads of blocks back until it is opened."""

    def __init__(self):
        self.is_open = threading.Event()
        self.held, self.uploads, self.copies = [], [], []

    def __call__(self, call):
        if call.command == "PUT" and "/changes/" in call.path:
            (self.copies if call.headers["x-amz-copy-source"] else self.uploads).append(call.path)
            if len(call.body) > 100_000:
                self.held.append(call.path)
                self.is_open.wait()


def blocks_are_uploaded_together_and_claimed_afterwards():
    """The values are large enough for over 32 blocks, which is how many may be in flight."""
    store.interfere = gate = Gate()
    client = keys_client(node)
    values = [random.Random(number).randbytes(50_000) for number in range(1400)]
    for number, value in enumerate(values):
        client.set(number, value)
    second = next_second()
    wait_until(lambda: len(gate.held) >= 20, "many blocks are under way")
    assert archiver.last_second() < second and len(gate.held) <= 32
    gate.is_open.set()
    archiver.wait_for(second)
    cairn(node, "backup", "restore", "--from", PLACE, "--at", time_text(second), "--table", "default", "--as", "then",
          **variables)
    assert keys_client(node, "then").mget(range(len(values))) == values


def chunk(number):
    return random.Random(number).randbytes(4096) * (CHUNK_BYTES // 4096)


def a_file_is_archived_while_it_is_uploaded(name, changes_segment):
    def stored_chunks():
        return len([name for name in gate.uploads if name.rsplit("-", 1)[1] in hashes])

    numbers = [f"{name} {number}" for number in range(BATCH_CHUNKS + LAST_CHUNKS)]
    hashes = {hashlib.sha256(chunk(number)).hexdigest() for number in numbers}
    store.interfere = gate = Gate()
    gate.is_open.set()
    upload = http.client.HTTPConnection(node.host, node.port, timeout=PATIENCE_SECONDS)
    upload.putrequest("PUT", f"/files/{name}")
    upload.putheader("Content-Length", str(len(numbers) * CHUNK_BYTES))
    upload.endheaders()
    for number in numbers[:-1]:
        upload.send(chunk(number))
    wait_until(lambda: stored_chunks() == BATCH_CHUNKS, "the first chunks are stored")
    if changes_segment:
        cairn(node, "table", "create", "later")
    archiver.wait_for(next_second())
    upload.send(chunk(numbers[-1]))
    assert upload.getresponse().status == 200
    second = next_second()
    archiver.wait_for(second)
    assert stored_chunks() == len(numbers), "a chunk was uploaded twice"
    assert len(gate.copies) >= BATCH_CHUNKS or not changes_segment
    cairn(node, "backup", "restore", "--from", PLACE, "--at", time_text(second), "--bucket", "files", "--as", name,
          **variables)
    assert request(node, "GET", f"/{name}/{name}") == (200, b"".join(map(chunk, numbers)))
    assert request(node, "DELETE", f"/files/{name}")[0] == 204


with Cluster(sys.argv[1], 1) as cluster:
    identities = Identities(cluster.directory)
    store = Store(identities)
    variables = store.variables | identities.issue("test").variables()
    node = cluster.nodes[0]
    cairn(node, "bucket", "create", "files")
    with Archiver(node, PLACE, **variables) as archiver:
        archiver.wait_for(next_second())
        a_file_is_archived_while_it_is_uploaded("first", changes_segment=False)
        a_file_is_archived_while_it_is_uploaded("second", changes_segment=True)
        blocks_are_uploaded_together_and_claimed_afterwards()
    assert "the archive is whole" in cairn(node, "backup", "verify", "--from", PLACE, **variables)

#!/usr/bin/python3
"""Backups by the nodes and by the client, and an archiver, outlast minutes of SlowDown in which their keys expire."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import contextlib
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import ENVIRONMENT, Archiver, cairn, command, keys_client  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from mock_aws import Identities, Store, error, make_certificate  # noqa: E402

SLOW_SECONDS = 200  # longer than a task's attempts get if a node is at fault
VALUES = {f"{{{number % 9}}}{number}": random.Random(number).randbytes(100_000) for number in range(90)}


def slow_down(store, way):
    """From the first block of data on, or from when the nodes first look for the command's witness."""
    began = []

    def interfere(request):
        if not began and (request.command == "HEAD" if way == "probe" else len(request.body) > 50_000):
            began.append(time.monotonic())
        return error(503, "SlowDown") if began and time.monotonic() < began[0] + SLOW_SECONDS else None

    store.interfere = interfere


def back_up(node, s3, via):
    keys_client(node).mset(VALUES)
    subprocess.run(command(node, "backup", "create", "--to", "s3://vault", "--via", via, "--quiet"),
                   env=ENVIRONMENT | s3, check=True)


def archive(node, s3, store):
    with Archiver(node, "s3://vault", **s3) as archiver:
        archiver.wait_for(time.time())
        keys_client(node).mset(VALUES)
        written = time.time()
        wait_until(lambda: store.refused, "the store slows down")
        time.sleep(SLOW_SECONDS)
        archiver.wait_for(written)


def check(node, store, way):
    s3 = store.variables | aws.variables["web"]
    slow_down(store, way)
    if way == "archive":
        archive(node, s3, store)
    else:
        back_up(node, s3, "client" if way == "client" else "nodes")
    assert any("SlowDown" in refusal for refusal in store.refused)
    cairn(node, "backup", "restore", "--from", "s3://vault", "--at", "latest", "--table", "default", "--as", "copy",
          **s3)
    assert [keys_client(node, "copy").get(key) for key in VALUES] == list(VALUES.values())


def start(nodes):
    store = Store(aws, certificate)
    cluster = stack.enter_context(Cluster(sys.argv[1], nodes, ["--backup-places", store.service.url],
                                          variables=lambda: {"SSL_CERT_FILE": str(certificate)}))
    return cluster.nodes[0], store


with contextlib.ExitStack() as stack:
    scratch = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    certificate = make_certificate(scratch)
    aws = Identities(scratch, certificate)
    aws.life_seconds = 150
    cases = [(*start(5), "nodes"), (*start(1), "probe"), (*start(1), "client"), (*start(1), "archive")]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for result in [pool.submit(check, *case) for case in cases]:
            result.result()

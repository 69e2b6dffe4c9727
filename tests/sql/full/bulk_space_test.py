#!/usr/bin/python3
"""A bulk load that loses its client or fills the disk leaves nothing, and its space comes back."""
# SPDX-License-Identifier: Apache-2.0
import base64
import os
import subprocess
import sys

import psycopg2
from cluster import PATIENT, Cluster, wait_until


def load_until(node, is_enough):
    """Starts a COPY of rows that do not compress, and feeds it until it fails or is_enough()."""
    psql = subprocess.Popen(["psql", "-X", "-h", node.host, "-p", str(node.port), "-U", "cairn", "-d", "cairn",
                             "-c", "COPY loaded FROM STDIN"], stdin=subprocess.PIPE, stderr=subprocess.PIPE)
    for first in range(0, 500000, 1000):
        rows = (b"%d\t%s\n" % (i, base64.b64encode(os.urandom(750))) for i in range(first, first + 1000))
        psql.stdin.write(b"".join(rows))
        if is_enough():
            break
    return psql


def check(node):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    sql = connection.cursor()
    sql.execute("CREATE TABLE kept (id int PRIMARY KEY); INSERT INTO kept SELECT generate_series(1, 100)")
    sql.execute("CREATE TABLE loaded (id int PRIMARY KEY, t text)")

    def takes_writes():
        try:
            sql.execute("UPDATE kept SET id = id WHERE id = 1")
        except psycopg2.errors.InsufficientResources as error:
            assert "disk is full" in str(error), error
            return False
        return True

    def check_nothing_is_left(cause):
        sql.execute("SELECT (SELECT count(*) FROM kept), (SELECT count(*) FROM loaded)")
        assert sql.fetchone() == (100, 0), cause
        wait_until(lambda: node.disk_mib("*.sst") < 4, f"the space is back after {cause}")
        wait_until(takes_writes, f"writes are taken after {cause}")

    psql = load_until(node, lambda: node.disk_mib("*.sst") > 20)
    psql.kill()
    psql.wait()
    check_nothing_is_left("a lost client")

    error = load_until(node, lambda: False).communicate()[1].decode()
    assert "disk is full" in error, error
    check_nothing_is_left("a full disk")


def main():
    cluster = Cluster(sys.argv[1], 1, [*PATIENT, "--engine-write-buffer", "4MiB",
                                       "--log-max", "128MiB", "--snapshot-history", "5s"])
    disk = cluster.directory / "node-1"
    disk.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=300m,mode=700", "tmpfs", disk], check=False).returncode != 0:
        disk.rmdir()
        cluster.directory.rmdir()
        sys.exit(77)
    with cluster:
        try:
            check(cluster.nodes[0])
        finally:
            subprocess.run(["umount", "--lazy", disk], check=True)


if __name__ == "__main__":
    main()

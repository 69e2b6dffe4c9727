#!/usr/bin/python3
"""Column segments outlive a restart in their files. Stale, damaged and foreign files change no answer."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it looks at one node's files
# test-retry: no, it checks invariants or a model
# test-sanitizer: no, as it would take a minute or more
import contextlib
import random
import re
import secrets
import shutil
import sys

from cluster import WITHOUT_UNDO, Cluster, wait_until
from oracle import ask, connect

ROWS = 30000
DIGEST = "SELECT count(*), sum(id::bigint * kind), sum(length(note)), max(note), sum(price) FROM {}"


def run(node, *statements):
    with contextlib.closing(connect(node.port)) as connection:
        answers = [ask(connection, statement) for statement in statements]
    assert all(answer.sqlstate is None for answer in answers), answers
    return answers[-1].rows


def load(node, table, options=""):
    run(node, f"CREATE TABLE {table} (id int PRIMARY KEY, kind int, note text, price numeric) {options}",
        f"INSERT INTO {table} SELECT g, g % 7, 'secret ' || md5(g::text), g / 8.0 FROM generate_series(1, {ROWS}) g")


def check(node, table):
    digest = DIGEST.format(table)
    assert run(node, "SET cairn.cache_tables = always", digest) == run(node, "SET cairn.cache_tables = never", digest)


def files(node):
    return sorted(node.directory.glob("columns/*/*"))


def settle(node, table):
    """Until the table's segments are in files, and the files of earlier ones are gone."""
    def is_settled():
        plan = run(node, "SET cairn.cache_tables = always", "EXPLAIN ANALYZE " + DIGEST.format(table))
        cached = sum(map(int, re.findall(r"Rows From Cache: (\d+)", str(plan))))
        unlisted = node.disk_mib("*.columns") * 2**20 - node.metric("cairn_column_files_bytes")
        return cached > ROWS * 0.9 and 0 <= unlisted < 5000 * len(files(node))  # encryption adds a header

    wait_until(is_settled, f"the segments of {table} are stored")


def restart(node, meanwhile=lambda: None):
    node.kill()
    meanwhile()
    node.start()
    node.wait_ready()


def change(node, table, step):
    run(node, f"UPDATE {table} SET kind = 100 + {step}, note = 'z{step}' WHERE id % 1000 = {step}",
        f"DELETE FROM {table} WHERE id % 1000 = 500 + {step}", f"INSERT INTO {table} VALUES (-{step}, 5, '', 1)")


def files_are_used_again(node, table):
    settle(node, table)
    before = files(node)
    for step in (1, 2):
        change(node, table, step)
        restart(node)
        check(node, table)
        change(node, table, 10 + step)
        check(node, table)
        assert files(node) == before


def bad_files_are_made_again(node, table):
    def damage(how):
        for path in files(node):
            path.write_bytes(how(bytearray(path.read_bytes())))

    def flip(data):
        for _ in range(200):
            data[rng.randrange(len(data) // 10, len(data))] ^= 1 << rng.randrange(8)
        return data

    rng = random.Random(1)
    for how in (flip, lambda data: data[:len(data) // 2], lambda data: b"", lambda data: rng.randbytes(len(data))):
        before = set(files(node))
        restart(node, lambda: damage(how))
        check(node, table)
        settle(node, table)
        assert not before & set(files(node))
    old = node.directory.with_name("old")
    shutil.copytree(node.directory / "columns", old)
    run(node, f"UPDATE {table} SET kind = kind + 1")
    settle(node, table)
    restart(node, lambda: (shutil.rmtree(node.directory / "columns"), old.rename(node.directory / "columns")))
    check(node, table)
    settle(node, table)
    restart(node)
    for path in files(node):
        path.unlink()
    check(node, table)


def main():
    # Whole tables in one partition, whose segments are large enough to get files.
    options = ["--shards", "1", "--split-keys", "1000000", *WITHOUT_UNDO]
    with Cluster(sys.argv[1], 0, options) as cluster:
        key = cluster.directory / "key"
        key.touch(0o600)
        key.write_text(secrets.token_hex(32))
        node = cluster.new_node()
        node.options += ["--encryption-key-file", str(key)]
        node.start()
        node.wait_ready()
        load(node, "plain")
        files_are_used_again(node, "plain")
        assert not any(b"secret" in path.read_bytes() for path in files(node))
        bad_files_are_made_again(node, "plain")
        load(node, "hashed", "WITH (partitions = 2)")
        settle(node, "plain")
        files_are_used_again(node, "hashed")
        node.options += ["--column-files", "0"]
        restart(node)
        check(node, "plain")
        wait_until(lambda: not files(node), "a lower budget has removed the files")

    with Cluster(sys.argv[1], 1, [*options, "--column-cache", "512KiB"]) as cluster:
        node = cluster.nodes[0]
        load(node, "plain")
        for step in (1, 2):
            settle(node, "plain")
            change(node, "plain", step)
            check(node, "plain")
        wait_until(lambda: node.metric("cairn_column_cache_bytes") <= 1 << 19 < node.metric("cairn_column_files_bytes"),
                   "the metrics, which lag, show the table in files and not in memory")
        node.options += ["--disk-reserve", "1TiB"]
        node.kill()
        node.start()
        wait_until(lambda: not files(node), "the files have given way to a full disk")


if __name__ == "__main__":
    main()

"""Publications that are hard to follow. Each check gets a database of its own at the source and in Cairn."""
# SPDX-License-Identifier: Apache-2.0
from typing import Any

from cluster import wait_until
from statements import connect, fails, run


class Link:
    def __init__(self, source_port: int, target_port: int, name: str) -> None:
        for port in source_port, target_port:
            run(connect(port), f"CREATE DATABASE {name}")
        self.name, self.source, self.target = name, connect(source_port, name), connect(target_port, name)
        self.address = f"host=127.0.0.1 port={source_port} dbname={name} user=cairn"

    def on_both(self, statement: str) -> None:
        run(self.source, statement)
        run(self.target, statement)

    def subscribe(self, publications: str) -> None:
        run(self.target, f"CREATE SUBSCRIPTION {self.name} CONNECTION '{self.address}' PUBLICATION {publications}")

    def alter(self, how: str) -> str | None:
        return fails(self.target, f"ALTER SUBSCRIPTION {self.name} {how}")

    def comes_to(self, query: str, rows: list[Any]) -> None:
        wait_until(lambda: sorted(run(self.target, query)) == rows, f"{query} gives {rows}")

    def stops_with(self, words: str) -> None:
        self.comes_to(f"SELECT state FROM cairn.subscriptions WHERE error LIKE '%{words}%'", [("failing",)])


def root_and_partition(link: Link) -> None:
    link.on_both("CREATE TABLE root (n int) PARTITION BY RANGE (n);"
                 "CREATE TABLE middle PARTITION OF root DEFAULT PARTITION BY RANGE (n);"
                 "CREATE TABLE leaf PARTITION OF middle DEFAULT")
    run(link.source, "INSERT INTO root VALUES (1); CREATE PUBLICATION part FOR TABLE leaf;"
                     "CREATE PUBLICATION whole FOR TABLE root WITH (publish_via_partition_root)")
    link.subscribe("part, whole")
    link.comes_to("SELECT state FROM cairn.subscriptions", [("following",)])
    run(link.source, "INSERT INTO root VALUES (2)")
    link.comes_to("TABLE root", [(1,), (2,)])
    assert link.alter("DROP PUBLICATION whole") == "55000"
    assert link.alter("DROP PUBLICATION whole WITH (copy_data = false)") is None
    assert link.alter("ADD PUBLICATION whole") == "55000"


def toast_moves_into_filter(link: Link) -> None:
    link.on_both("CREATE TABLE keyed (id int PRIMARY KEY, big text); CREATE TABLE whole (id int, big text)")
    run(link.source, "INSERT INTO keyed SELECT 1, string_agg(md5(g::text), '') FROM generate_series(1, 500) g;"
                     "INSERT INTO whole TABLE keyed; ALTER TABLE whole REPLICA IDENTITY FULL;"
                     "INSERT INTO keyed VALUES (10, '');"
                     "CREATE PUBLICATION p FOR TABLE keyed WHERE (id > 9), whole WHERE (id > 9)")
    link.subscribe("p")
    link.comes_to("SELECT id FROM keyed", [(10,)])
    run(link.source, "UPDATE whole SET id = 11")
    run(link.source, "UPDATE keyed SET id = 11 WHERE id = 1")
    link.stops_with('left out column "big"')
    link.comes_to("SELECT id, length(big) FROM (TABLE keyed UNION ALL TABLE whole) t", [(10, 0), (11, 16000)])


def dropped_and_made_again(link: Link) -> None:
    link.on_both("CREATE TABLE t (n int)")
    run(link.source, f"ALTER DATABASE {link.name} SET client_min_messages = error")
    run(link.source, "INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR TABLE t")
    link.subscribe("p")
    link.comes_to("TABLE t", [(1,)])
    run(link.source, "DROP PUBLICATION p; INSERT INTO t VALUES (2); CREATE PUBLICATION p FOR TABLE t")
    run(link.source, "INSERT INTO t VALUES (3)")
    link.stops_with("changes may be missing")
    assert link.alter("REFRESH PUBLICATION") is None  # which clears the error
    link.stops_with("changes may be missing")
    assert run(link.target, "TABLE t") == [(1,)]


CHECKS = [root_and_partition, toast_moves_into_filter, dropped_and_made_again]

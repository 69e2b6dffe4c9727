"""GiST indexes and exclusion constraints of 0.3.0 go on answering, and REINDEX gives them extents.

The converted indexes then serve a copy of the database, and a restored backup.
"""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
import sys
from pathlib import Path

from cluster import Cluster, wait_until

AREA = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(AREA), str(AREA.parent / "queries")]
from old_directory import opened, record_if_asked  # noqa: E402
from oracle import ask, connect  # noqa: E402
from steps import must_run  # noqa: E402

SCHEMA = """
CREATE EXTENSION btree_gist;
CREATE TABLE stays (id int, name text, during int4range, net inet, place point,
    EXCLUDE USING gist (name WITH =, during WITH &&));
CREATE TABLE parted (LIKE stays) PARTITION BY RANGE (id);
CREATE TABLE early PARTITION OF parted FOR VALUES FROM (0) TO (500);
CREATE TABLE late PARTITION OF parted DEFAULT;
CREATE INDEX ON parted USING gist (name, during);
CREATE INDEX ON parted USING spgist (net);
CREATE INDEX ON parted USING gist (place);
INSERT INTO stays SELECT g, 'n' || g % 2, int4range(g, g + 2), '10.0.0.0'::inet + g, point(g, g)
    FROM generate_series(1, 1000) g;
INSERT INTO parted TABLE stays
"""
SEARCHES = {"stays WHERE name = 'n1' AND during && '[498,503)'": 3, "parted WHERE name = 'n1' AND during @> 500": 1,
            "parted WHERE during = '[7,9)'": 1, "parted WHERE net < '10.0.0.5' ORDER BY net LIMIT 9": 4,
            "parted WHERE net <<= '10.0.1.240/29'": 8, "parted WHERE place <@ box '499,499,501,501'": 3}


def sql(node, text, database="cairn"):
    return must_run(node, f'cairn sql --address $address --database {database} --csv "{text}"')


def check(node, converted, database="cairn"):
    for search, count in SEARCHES.items():
        assert len(sql(node, f"SELECT id FROM {search}", database).splitlines()) == 1 + count, search
        plan = sql(node, f"EXPLAIN ANALYZE SELECT id FROM {search}", database)
        read = [int(line.split(":")[1].strip('" ')) for line in plan.splitlines() if "Rows Read" in line]
        assert not converted or ("Index Cond" in plan and sum(read) <= count + 1), plan
    assert ask(connect(node.port), "INSERT INTO stays VALUES (0, 'n1', '[8,9)')").sqlstate == "23P01"
    for table in "stays", "early", "late":
        assert sql(node, f"SELECT count(*) FROM cairn.check_table('{table}')", database).split() == ["count", "0"]


def main():
    record_if_asked("extents", lambda node: sql(node, SCHEMA))
    with opened("extents") as (node, _), Cluster(sys.argv[1], aged=False) as other:
        wait_until(lambda: node.status().get("cluster_version", 0) >= 6, "the cluster version has risen")
        node.wait_ready()
        for table in "early", "CONCURRENTLY stays", "CONCURRENTLY parted":
            check(node, False)
            sql(node, f"REINDEX TABLE {table}")
        check(node, True)
        sql(node, "CREATE DATABASE copied TEMPLATE cairn")
        check(node, True, "copied")
        must_run(node, f"cairn backup create --address $address --to {other.directory}/backup")
        must_run(other.nodes[0], f"cairn backup restore --address $address --from {other.directory}/backup")
        check(other.nodes[0], True)


if __name__ == "__main__":
    main()

"""Data directories and a checkpoint that were written at each cluster version open whole, and can be written to."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it compares with recorded answers
# test-cases: yes
import sys

from fixture import FIXTURES, ROUNDS, key_options
from opened import check_reads, check_split, start_all, unpacked, version_of, wait_for_newest_version
from cluster import Node, wait_until
from steps import must_run


def check_checkpoint(cluster, reads):
    checkpoint, = (cluster.nodes[0].directory / "checkpoints").iterdir()
    must_run(cluster.nodes[0], f"cairn restore --from {checkpoint} --data restored --without-large-files "
             + " ".join(key_options(cluster)))
    node = Node(cluster.binary, cluster.directory / "restored", cluster.options + key_options(cluster))
    cluster.nodes.append(node)
    node.start()
    node.wait_ready()
    check_reads(node, [read for read in reads if read["round"] == ROUNDS[0] and read["verb"] != "volumes"])
    wait_for_newest_version(node)
    node.stop()
    cluster.nodes.remove(node)


def check_directories(cluster, reads):
    first, second, third = cluster.nodes
    start_all(cluster)
    check_reads(first, reads)
    check_split(first)
    for node in cluster.nodes:
        wait_for_newest_version(node)
    must_run(second, "redis default SET after-upgrade written")

    for node in cluster.nodes:  # the directories now hold formats of both versions
        node.kill()
    start_all(cluster)
    check_reads(third, reads)
    assert must_run(third, "redis default GET after-upgrade") == "written"


def check_stored_view(node):
    """It goes on from its stored state, with so much input that all nodes work on it."""
    def sql(text):
        return must_run(node, f'cairn sql --address $address --csv "{text}"')

    query = ("SELECT a.round, window_end, sum(b.level), min(b.level) FROM gauges a JOIN gauges b USING (round), "
             "tumble(a.at, '1 hour') GROUP BY 1, 2")
    sql("INSERT INTO gauges SELECT round, at, 1 FROM gauges UNION ALL SELECT n::text, '2024-02-29', n "
        "FROM generate_series(1, 1100) n")
    wait_until(lambda: sql("TABLE gauge_hours ORDER BY 1") == sql(f"{query} ORDER BY 1"), "the view has caught up")


def check_stored_topic(node):
    """It takes transactions after its stored records."""
    topic = f"events{ROUNDS[0]}"
    for end, number in [("abort", 1), ("commit", 2)]:
        must_run(node, f"until kafka transaction {topic} upgraded {end} {number}")
    query = f"SELECT DISTINCT translate(_value, chr(34), '') v FROM read_topic('{topic}') AS t (_value text)"
    assert set(must_run(node, f'cairn sql --address $address --csv "{query}"').splitlines()) == {"v", "{n: 7}", "2"}


def check_stored_file_view(node):
    """It names no encoding, and reads Windows-1252 and UTF-16 without a mark as it always has."""
    query = f"SELECT max(ascii(upper)) FROM typed_{ROUNDS[0]}"
    for encoding in ["cp1252", "utf-8", "utf-16-be"]:
        content = "code,n\n" + "a,1\n" * 20000 + "é,1\n"
        assert node.http("PUT", f"/typed/{ROUNDS[0]}.csv", content.encode(encoding))[0] == 200
        assert str(ord("É")) in must_run(node, f'cairn sql --address $address --csv "{query}"').splitlines()


def main(binary, name):
    version, in_regions = version_of(name), name.endswith("regions")
    with unpacked(binary, name) as (cluster, reads):
        check_checkpoint(cluster, reads)
        check_directories(cluster, reads)
        if version >= 2 and not in_regions:
            check_stored_view(cluster.nodes[0])
        if version >= 3 and not in_regions:
            check_stored_topic(cluster.nodes[0])
        if 4 <= version <= 6 and not in_regions:
            check_stored_file_view(cluster.nodes[0])
    print(f"{len(reads)} reads answer as they did at cluster version {version}")


if sys.argv[1] == "--cases":
    print(*sorted(path.stem for path in FIXTURES.glob("*.json")))
else:
    main(*sys.argv[1:])

"""Nodes compare their time zone rules. Indexes that other rules have made give no wrong answer, and are rebuilt."""
# SPDX-License-Identifier: Apache-2.0
import json
import struct
import subprocess
import sys
from datetime import datetime, timezone
from pathlib import Path
from zoneinfo import ZoneInfo

import psycopg2

from cluster import Cluster

ZONES = Path("/usr/share/zoneinfo")
VERSION = (ZONES / "tzdata.zi").read_text().split()[2]
OTHER_VERSION = "9" + VERSION[1:]
MOMENT = "timestamptz '2020-06-01 00:00Z'"  # 09:00 in Tokyo, and 10:00 by the other rules
TOKYO = "(at AT TIME ZONE 'Asia/Tokyo')"
# A table, its index, and a condition that the index serves, for the hour of the day.
CHANGED = [
    ("plain", f"INDEX ON plain ({TOKYO})", TOKYO + " = '2020-06-01 {}:00'"),
    ("uniq", f"UNIQUE INDEX ON uniq ({TOKYO})", TOKYO + " = '2020-06-01 {}:00'"),
    ("parted", f"INDEX ON parted ({TOKYO})", TOKYO + " = '2020-06-01 {}:00'"),
    ("any_zone", "INDEX ON any_zone (timezone(zone, at))", "timezone(zone, at) = '2020-06-01 {}:00'"),
    ("routine", "INDEX ON routine (outer_hour(at))", "outer_hour(at) = {}"),
    ("setting", "INDEX ON setting (hour_by_setting(at))", "hour_by_setting(at) = {}"),
    ("days", "INDEX ON days (date_add(at, '1 day', 'Japan'))",
     "date_add(at, '1 day', 'Japan') = '2020-06-02 00:00Z'"),
    ("partial", f"INDEX ON partial (zone) WHERE {TOKYO} > '2020-06-01 09:30'",
     f"zone = 'Asia/Tokyo' AND {TOKYO} > '2020-06-01 09:30' AND {{}} = 10")]
UNCHANGED = ["at AT TIME ZONE 'UTC'", "at AT TIME ZONE 'Europe/Paris'", "at AT TIME ZONE interval '9 hours'"]
ROUTINES = f"""
CREATE FUNCTION inner_hour(at timestamptz) RETURNS int IMMUTABLE LANGUAGE plpgsql
    AS $$ BEGIN RETURN extract(hour FROM {TOKYO}); END $$;
CREATE FUNCTION outer_hour(at timestamptz) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT inner_hour(at)';
CREATE FUNCTION hour_by_setting(at timestamptz) RETURNS int IMMUTABLE LANGUAGE plpgsql SET timezone = 'Asia/Tokyo'
    AS 'BEGIN RETURN extract(hour FROM at); END'"""


def with_other_rules(binary, path):
    """Writes a copy of the binary in which Japan is ten hours ahead."""
    tokyo = (ZONES / "Asia/Tokyo").read_bytes()
    moved = tokyo.replace(struct.pack(">i", 9 * 3600), struct.pack(">i", 10 * 3600)).replace(b"JST-9", b"JT-10")
    content, label = binary.read_bytes(), b"time zone rules "
    assert len(moved) == len(tokyo) and tokyo in content and label + VERSION.encode() in content
    path.write_bytes(content.replace(tokyo, moved).replace(label + VERSION.encode(), label + OTHER_VERSION.encode()))
    path.chmod(0o755)
    return path


def sql(node, text):
    """The rows, or the SQLSTATE of an error."""
    connection = psycopg2.connect(host=node.host, port=node.port, dbname="cairn", user="cairn")
    connection.autocommit = True
    try:
        cursor = connection.cursor()
        cursor.execute("SET enable_seqscan = off")
        cursor.execute(text)
        return cursor.fetchall() if cursor.description else []
    except psycopg2.Error as error:
        print(text, "=>", error)
        return error.pgcode
    finally:
        connection.close()


def cairn(node, *words):
    return subprocess.run([node.binary, *words, "--address", node.address], capture_output=True, text=True).stdout


def check_installed_rules(node):
    moment = datetime(2026, 12, 31, 20, tzinfo=timezone.utc)
    local = moment.astimezone(ZoneInfo("America/Vancouver")).replace(tzinfo=None)
    assert sql(node, f"SELECT timestamptz '{moment}' AT TIME ZONE 'America/Vancouver'") == [(local,)]
    assert node.status()["time_zone_rules"] == VERSION
    assert f'time_zone_rules="{VERSION}"'.encode() in node.http("GET", "/metrics")[1]
    assert f"Time zone rules: {VERSION}\n" in cairn(node, "status")


def fill(node):
    assert sql(node, ROUTINES) == []
    columns = "(id int, n int, at timestamptz, zone text DEFAULT 'Asia/Tokyo')"
    for table, index, _ in CHANGED:
        parts = " PARTITION BY LIST (id); CREATE TABLE part PARTITION OF parted DEFAULT" if table == "parted" else ""
        assert sql(node, f"CREATE TABLE {table} {columns}{parts}; CREATE {index}") == []
        assert sql(node, f"INSERT INTO {table} (id, at) VALUES (1, {MOMENT})") == []
    indexes = "".join(f"; CREATE INDEX ON unchanged (({key}))" for key in UNCHANGED)
    assert sql(node, f"CREATE TABLE unchanged {columns}{indexes}") == []


def check_use(node, hour, is_outdated):
    for table, _, condition in CHANGED:
        query = f"SELECT id FROM {table} WHERE {condition.format(hour)}"
        assert sql(node, query) == ([] if table == "partial" and hour == 9 else [(1,)]), query
        plan = str(sql(node, f"EXPLAIN SELECT id FROM {table} WHERE {condition.format(10)}"))
        assert ("Index" in plan) != is_outdated, (table, plan)
        writes = f"INSERT INTO {table} (id, at) VALUES (2, '2021-01-01Z'); DELETE FROM {table} WHERE id = 2"
        assert sql(node, writes) == ("55000" if is_outdated else []), table
        assert sql(node, f"UPDATE {table} SET n = 1 RETURNING id") == [(1,)], table
        if is_outdated:
            assert sql(node, f"UPDATE {table} SET at = now()") == sql(node, f"DELETE FROM {table}") == "55000", table
    assert sql(node, f"INSERT INTO unchanged (at) VALUES ({MOMENT})") == []
    assert "Index" in str(sql(node, f"EXPLAIN SELECT * FROM unchanged WHERE {UNCHANGED[1]} = '2020-01-01'"))
    findings = json.loads(cairn(node, "check", "--json"))["findings"]
    assert [item["problem"] for item in findings] == ["other time zone rules"] * len(CHANGED) * is_outdated, findings
    return [item["remedy"] for item in findings]


with Cluster(sys.argv[1]) as cluster:
    first, = cluster.nodes
    check_installed_rules(first)
    fill(first)
    second = cluster.new_node()
    second.binary = with_other_rules(cluster.binary, cluster.directory / "cairn")
    second.start()
    second.wait_ready()
    cluster.wait_healthy()
    assert f"rules: {OTHER_VERSION}; local times may differ on these nodes: 1 ({VERSION})\n" in cairn(first, "status")
    check_use(first, 9, is_outdated=False)
    for remedy in check_use(second, 10, is_outdated=True):
        assert "CONCURRENTLY" in remedy and sql(second, remedy) == [], remedy
    check_use(second, 10, is_outdated=False)
    check_use(first, 9, is_outdated=True)
    assert sql(first, "ALTER TABLE plain ALTER n TYPE text; INSERT INTO plain (id) VALUES (NULL)") == []  # a rewrite
    assert sql(first, "REINDEX DATABASE cairn") == []
    assert sql(first, "DELETE FROM plain WHERE id IS NULL") == []
    check_use(first, 9, is_outdated=False)

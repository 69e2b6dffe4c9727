#!/usr/bin/python3
"""No CQL function, cast or operator on collections holds up the event loop or exceeds the memory of a small node.

The names of the functions are read from the source.
"""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import sys
from decimal import Decimal
from pathlib import Path

from cassandra import DriverException
from cassandra.cluster import NoHostAvailable
from cassandra.protocol import ErrorMessage
from watched import watched_node

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cql"))
from cql_client import connect  # noqa: E402

SOURCE = (Path(__file__).parents[2] / "src/cql/plan/cql_function.c").read_text()
FUNCTIONS = sorted(set(re.findall(r'\{"(\w+)", DO_', SOURCE)) - {"cast"})
NATIVE_TYPES = "ascii bigint blob boolean date decimal double float inet int smallint text time timestamp timeuuid " \
               "tinyint uuid varint duration".split()
NUMBERS = [i * 7919 % 1000003 for i in range(200000)]
COLUMNS = {
    "a_text": ("text", "9" * 4000000), "a_blob": ("blob", b"\x39" * 4000000), "a_varint": ("varint", 7 ** 4000),
    "a_decimal": ("decimal", Decimal("7e100000")), "a_list": ("list<int>", NUMBERS), "a_set": ("set<int>", NUMBERS),
    "a_map": ("map<int, int>", dict.fromkeys(NUMBERS, 1)), "a_frozen": ("frozen<set<int>>", NUMBERS),
    "short_blob": ("blob", b"\x39" * 50000),
}


def run(watched, session, query, *values, prepared=False, before=lambda: None):
    """Whether the node has accepted the statement."""
    def send():
        try:
            session.execute(session.prepare(query) if values or prepared else query, values or None)
        except (DriverException, ErrorMessage) as error:
            assert not isinstance(error, NoHostAvailable), query
            return False
        return True
    return watched.request(query, send, prepare=before)


def check_analyzers(watched, session):
    sasi = "org.apache.cassandra.index.sasi."
    session.execute("CREATE TABLE texts (k int PRIMARY KEY, folded text, split text)")
    session.execute("CREATE INDEX ON texts (folded) USING 'sai' "
                    "WITH OPTIONS = {'case_sensitive': 'false', 'normalize': 'true', 'ascii': 'true'}")
    session.execute(f"CREATE INDEX ON texts (split) USING '{sasi}SASIIndex' "
                    f"WITH OPTIONS = {{'mode': 'CONTAINS', 'analyzer_class': '{sasi}analyzer.DelimiterAnalyzer'}}")
    for text in "A" * 4000000, "É" * 40000, "a," * 50000:
        for column in "folded", "split":
            run(watched, session, f"UPDATE texts SET {column} = ? WHERE k = 1", text)
        run(watched, session, "SELECT k FROM texts WHERE folded = ?", text)
        for pattern in text, "%" + "b," * 60 + "%":
            run(watched, session, "SELECT k FROM texts WHERE split LIKE ?", pattern)


def main():
    with watched_node(sys.argv[1]) as watched:
        session = connect(watched.node)
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        session.execute("USE k")
        for name, (type_name, value) in COLUMNS.items():
            session.execute(f"CREATE TABLE {name} (k int PRIMARY KEY, v {type_name})")
            insert = f"INSERT INTO {name} (k, v) VALUES (1, ?)"
            assert run(watched, session, insert, value), name
            calls = [f"{function}(v)" for function in FUNCTIONS] + [f"{type_name}AsBlob(v)"]
            calls += [f"CAST(v AS {other})" for other in NATIVE_TYPES]
            if type_name == "blob":
                calls += [form.format(f"blobAs{other}(v)") for other in NATIVE_TYPES for form in ("{}", "toJson({})")]
                calls += [f"CAST(blobAs{source}(v) AS {target})" for source in ("varint", "decimal")
                          for target in ("text", "int", "double", "varint", "decimal")]
            # Only counts come back, as the driver is slow with large values.
            accepted = [call for call in calls if run(watched, session, f"SELECT count({call}) FROM {name}")]
            for aggregate in "sum", "avg":
                run(watched, session, f"SELECT toJson({aggregate}(v)) FROM {name}")
            run(watched, session, f"SELECT token(k), toJson(min(v)), toJson(max(v)) FROM {name}")
            assert "tojson(v)" in accepted, name
            for text in json.dumps(NUMBERS), json.dumps(dict.fromkeys(NUMBERS, 1)), "9" * 4000000, "9" * 100000:
                run(watched, session, f"INSERT INTO {name} (k, v) VALUES (2, fromJson(?))", text)
            for change in "v + ?", "? + v", "v - ?":
                run(watched, session, f"UPDATE {name} SET v = {change} WHERE k = 1",
                    NUMBERS if name == "a_map" and "-" in change else value,
                    before=lambda: run(watched, session, insert, value))
            run(watched, session, insert, value)
            for condition in "v = ?", "v > ?":
                run(watched, session, f"SELECT k FROM {name} WHERE {condition} ALLOW FILTERING", value)
            for condition in f"v CONTAINS {NUMBERS[-1]}", f"v CONTAINS KEY {max(NUMBERS)}", f"v[{max(NUMBERS)}] = 1":
                run(watched, session, f"SELECT k FROM {name} WHERE {' AND '.join([condition] * 60)} ALLOW FILTERING")
            run(watched, session, f"SELECT {', '.join(['count(toJson(v))'] * 15)} FROM {name}")
        run(watched, session, "SELECT k FROM a_varint WHERE k IN ?", NUMBERS)
        run(watched, session, f"INSERT INTO a_set (k, v) VALUES (3, {set(NUMBERS)})")
        run(watched, session, f"INSERT INTO a_list (k, v) VALUES (3, {NUMBERS * 9})")
        assert run(watched, session, f"SELECT k FROM a_varint WHERE k IN ({','.join('1' * 100000)})", prepared=True)
        batch = f"INSERT INTO a_varint (k, v) VALUES (4, {'9' * 9000}) " * 110
        assert run(watched, session, f"BEGIN BATCH {batch} APPLY BATCH", prepared=True)
        check_analyzers(watched, session)
        session.cluster.shutdown()


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""read_delta and read_iceberg give the rows of a version, or an error that names what is damaged or lacking."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import gzip
import itertools
import json
import struct
import sys
import unittest
import uuid

from shared_cluster import shared_cluster
from lake_builder import Delta, Iceberg, bitmap, framed, parquet_table, z85
from parquet_builder import BYTES, INT32, INT64, INT96, Leaf, parquet
from sql_client import Sql

sql: Sql
folders = (f"/lake/t{number}" for number in itertools.count())
COLUMNS = [("id", 1, "long"), ("name", 2, "string")]
STORED = [("id", 1, INT64), ("name", 2, BYTES)]
ROWS = [(i, f"row {i}") for i in range(1200)]


def upload(table: Delta | Iceberg, **replaced: bytes | None) -> str:
    """The function's call, without its closing parenthesis. A file is replaced if its name has the keyword."""
    folder = next(folders)
    for path, content in table.files.items():
        content = next((other for word, other in replaced.items() if word in path), content)
        if content is not None:
            sql.put(f"{folder}/{path}", content)
    return f"read_{type(table).__name__.lower()}('{folder}'"


def rows(call: str, options: str = "", where: str = "true") -> list[tuple]:
    return sql.rows(f"SELECT * FROM {call}{options}) WHERE {where} ORDER BY 1")


def refused(call: str, code: str, message: str, options: str = "") -> None:
    sql.fails(f"SELECT * FROM {call}{options})", code, message)


def delta(*features: str) -> Delta:
    table = Delta()
    table.commit(Delta.protocol(*features), Delta.schema(COLUMNS),
                 table.add("a b.parquet", parquet_table(STORED, ROWS, 100)))
    return table


def iceberg() -> Iceberg:
    table = Iceberg(COLUMNS)
    table.commit([table.data("data/a", STORED, ROWS[:600]), table.data("data/b", STORED, ROWS[600:])])
    return table


class DeltaTest(unittest.TestCase):
    def test_versions(self):
        table = delta()
        table.commit({"commitInfo": {"inCommitTimestamp": 5000}}, table.add("b", parquet_table(STORED, [(-1, None)])))
        table.commit({"commitInfo": {"inCommitTimestamp": 7000}}, {"remove": {"path": "a%20b.parquet"}})
        call = upload(table)
        self.assertEqual(rows(call), [(-1, None)])
        self.assertEqual(rows(call.replace("'/", "'s3://"), ", version => 0"), ROWS)
        self.assertEqual(rows(call, ", as_of => '1970-01-01 00:00:06.999+00'"), [(-1, None)] + ROWS)
        self.assertRegex(rows(call, ", filename => true")[0][2], r"^/lake/t\d+/b$")
        refused(call, "22023", "the newest is 2", ", version => 3")
        refused(call, "22023", "as old as", ", as_of => '1970-01-01 00:00:04+00'")
        refused(call, "22023", "only one option", ", version => 1, as_of => '2000-01-01'")
        refused(call, "42883", "no option", ", snapshot_id => 1")
        sql.fails(f"SELECT * FROM {call}) AS t (id int)", "0A000", "list of columns")

    def test_zero_bytes_in_the_log(self):
        table = delta()
        table.commit({"commitInfo": {"inCommitTimestamp": 5000, "operationParameters": {"predicate": "a = '\0'"}}},
                     table.add("b\\u0000", parquet_table(STORED, [(-1, None)]), tags={"note": "\\\0"}))
        for options in ["", ", as_of => '2000-01-01'"]:
            self.assertEqual(rows(upload(table), options), [(-1, None)] + ROWS)
        table.commit(table.add("c", parquet_table(STORED, ROWS[:1]), partitionValues={"name": "\0"}))
        refused(upload(table), "0A000", "zero byte")

    def test_empty_checkpoint(self):
        table = delta()
        table.commit({"commitInfo": {}})
        table.files[f"_delta_log/{1:020}.checkpoint.parquet"] = b""
        self.assertIn("is empty", sql.told(f"SELECT * FROM {upload(table)}) ORDER BY 1", ROWS))
        refused(upload(table, **{"00.json": None}), "58P01", "lacks commit 0")

    def test_nanoseconds(self):
        for nanoseconds in (1000, 1001):
            table = Delta()
            table.commit(Delta.protocol(), Delta.schema([("v", 1, "timestamp")]),
                         table.add("a", parquet(Leaf(INT96, [struct.pack("<qi", nanoseconds, 2440588)]))))
            told = sql.told(f"SELECT extract(microseconds FROM v) FROM {upload(table)})", [(1,)])
            self.assertEqual(told.count("cut to microseconds"), nanoseconds % 1000)

    def test_partition_times_without_a_zone(self):
        table = Delta()
        table.commit(Delta.protocol(), Delta.schema([("id", 1, "long"), ("at", 2, "timestamp")], ("at",)),
                     table.add("a", parquet_table(STORED[:1], [(1,)]), partitionValues={"at": "2020-01-01T09:00:00Z"}))
        table.commit(table.add("b", parquet_table(STORED[:1], [(2,)]), partitionValues={"at": "2020-01-01 10:00:00"}))
        call = upload(table)
        query = f"SELECT id FROM {call}%s) WHERE at = '2020-01-01 09:00+00' ORDER BY 1"
        for start in ("", "CREATE VIEW zoneless AS "):
            sql.fails(start + query % "", "22007", '"2020-01-01 10:00:00" have no time zone')
        self.assertEqual(sql.told(query % ", version => 0", [(1,)]), "")
        self.assertEqual(sql.told(query % ", time_zone => 'Europe/Oslo'", [(1,), (2,)]), "")
        refused(call, "22023", "time_zone", ", time_zone => 'Nowhere'")

    def test_deletion_vectors(self):
        name, first, second = uuid.uuid4(), [0, 99, 100, 1199], list(range(0, 1200, 3)) + list(range(100, 400, 3))
        inline = {"storageType": "i", "pathOrInlineDv": z85(bitmap(first)), "sizeInBytes": len(bitmap(first)),
                  "cardinality": len(first)}
        stored = {"storageType": "u", "pathOrInlineDv": "xy" + z85(name.bytes), "offset": 3, "cardinality": len(second)}
        table = delta("deletionVectors")
        content = table.files["a b.parquet"]
        vector = table.files[f"xy/deletion_vector_{name}.bin"] = b"\1ab" + framed(bitmap(second))
        for before, after in [(None, inline), (inline, stored)]:
            table.commit(table.add("a b.parquet", content, deletionVector=after),
                         {"remove": {"path": "a%20b.parquet", "deletionVector": before}})
        call = upload(table)
        for size in ["1KiB", "1GiB"]:
            for version, deleted in [(1, first), (2, second)]:
                self.assertEqual(rows(call, f", version => {version}, split_size => '{size}'"),
                                 [row for row in ROWS if row[0] not in deleted])
        self.assertEqual(sql.one(f"SELECT count(*) FROM {call})"), len(ROWS) - len(second))
        refused(upload(table, deletion_vector=vector[:50] + b"\xff" + vector[51:]), "22P04", "checksum")
        refused(upload(table, deletion_vector=vector[:50]), "22P04", "too short")
        refused(upload(table, deletion_vector=None), "58P01", "deletion_vector")

    def test_columns_are_renamed_dropped_added_and_widened(self):
        for mapping, stored in [("name", [("col-1", None, INT32), ("col-2", None, BYTES)]),
                                ("id", [("x", 1, INT32), ("y", 2, BYTES)])]:
            table = Delta()
            table.commit(Delta.protocol("columnMapping", "typeWidening"),
                         Delta.schema([("id", 1, "integer"), ("name", 2, "string")], mapping=mapping),
                         table.add("a", parquet_table(stored, ROWS[:2])))
            table.commit(Delta.schema([("key", 1, "decimal(12,1)"), ("name", 3, "string")], mapping=mapping))
            call = upload(table)
            self.assertEqual(rows(call, ", version => 0"), ROWS[:2])
            self.assertEqual(sql.rows(f"SELECT key::text, name FROM {call}) ORDER BY 1"),
                             [("0.0", None), ("1.0", None)])

    def test_files_that_conditions_rule_out_are_not_opened(self):
        table = Delta()
        stats = json.dumps({"minValues": {"id": 10}, "maxValues": {"id": 20}})
        table.commit(Delta.protocol(), Delta.schema([("id", 1, "long"), ("at", 2, "timestamp")], ("at",)),
                     table.add("a", parquet_table(STORED[:1], [(1,)]), partitionValues={"at": "2020-01-01 10:00:00"}),
                     table.add("lost", b"x", partitionValues={"at": None}, stats=stats))
        call = upload(table, lost=None)
        self.addCleanup(sql.rows, "RESET TimeZone")
        sql.rows("SET TimeZone = 'Asia/Tokyo'")
        for where in ["at = '2020-01-01 19:00'", "id < 10"]:
            self.assertEqual(sql.rows(f"SELECT id, at::text FROM {call}, time_zone => 'UTC') WHERE {where}"),
                             [(1, "2020-01-01 19:00:00+09")])
        sql.fails(f"SELECT * FROM {call}, time_zone => 'UTC') WHERE id <= 10", "58P01", "lost does not exist")

    def test_checkpoints(self):
        table = delta("v2Checkpoint")
        checkpoint = f"_delta_log/{0:020}.checkpoint.{uuid.uuid4()}.json"
        table.files[checkpoint] = table.files.pop(f"_delta_log/{0:020}.json")
        table.commit(table.add("b", parquet_table(STORED, [(-1, None)])))
        table.files[f"_delta_log/{1:020}.checkpoint.{2:010}.{2:010}.parquet"] = b"the other part is not written yet"
        self.assertEqual(rows(upload(table)), [(-1, None)] + ROWS)
        refused(upload(table, **{checkpoint: None}), "58P01", "lacks commit 0")

    def test_damage_and_features_are_named(self):
        table = delta()
        refused(upload(delta("futureThing")), "0A000", "futureThing")
        refused(upload(table, json=table.files[f"_delta_log/{0:020}.json"][:-5]), "22P04", "000.json")
        refused(upload(table, json=b""), "22P04", "empty")
        refused(upload(table, parquet=parquet_table(STORED, ROWS[:5])), "22P04", "its table states")
        refused(upload(table, json=None), "58P01", "not a Delta Lake table")
        table.commit(Delta.schema([("id", 1, "variant")]))
        refused(upload(table), "0A000", "variant")
        table.commit(Delta.schema([("name", 2, "long")]))
        refused(upload(table), "42804", "name")
        table.commit(Delta.schema(COLUMNS), {"add": {"path": "file:/etc/passwd", "size": 10}})
        refused(upload(table), "0A000", "neither in its folder")


class IcebergTest(unittest.TestCase):
    def test_snapshots(self):
        table = iceberg()
        table.set_schema([("key", 1, "long"), ("name", 3, "string"), ("day", 4, "date")])[2]["initial-default"] = (
            "2020-02-01")
        table.metadata["refs"] = {"first": {"snapshot-id": 1}}
        table.commit([table.data("data/c", STORED, ROWS) | {0: 2}])
        call = upload(table)
        self.assertEqual(sql.rows(f"SELECT count(key), count(name), max(day::text) FROM {call})"),
                         [(1200, 0, "2020-02-01")])
        for option in ["snapshot_id => 1", "ref => 'first'", "as_of => '1970-01-01 00:00:01.999+00'"]:
            self.assertEqual(rows(call, f", {option}"), ROWS)
        self.assertEqual(rows(call[:-1] + "/metadata/v1.metadata.json'"), ROWS)
        self.assertEqual(rows(upload(table, v1=gzip.compress(table.files["metadata/v1.metadata.json"]), v2=None)), ROWS)
        refused(call, "22023", "no snapshot 3", ", snapshot_id => 3")
        refused(call, "22023", "no tag or branch", ", ref => 'other'")

    def test_only_a_catalog_knows_what_is_committed(self):
        table = iceberg()
        table.files["metadata/00001-a.metadata.json"] = table.files.pop("metadata/v1.metadata.json")
        call = upload(table)
        refused(call, "22023", "00001-a.metadata.json")
        self.assertEqual(rows(call, ", newest_metadata => true"), ROWS)
        table.files["metadata/00001-b.metadata.json"] = b"{}"
        refused(upload(table), "22023", "could be current", ", newest_metadata => true")

    def test_deleted_positions_apply_to_data_of_the_same_commit_too(self):
        table = iceberg()
        table.commit([table.data("data/c", STORED, [(-2, "x"), (-1, "y")])],
                     [table.positions("data/p", [("data/a", 0), ("data/a", 599), ("data/c", 0), ("data/d", 0)]),
                      table.vector("data/v", "data/b", [1, 350])])
        table.commit([table.data("data/d", STORED, [(-3, "z")])])
        for size in ["1KiB", "1GiB"]:
            self.assertEqual(rows(upload(table), f", split_size => '{size}'"),
                             [(-3, "z"), (-1, "y")] + [row for row in ROWS if row[0] not in (0, 599, 601, 950)])

    def test_a_join_is_planned_by_samples_of_large_tables(self):
        many = [(i, f"row {i % 10}") for i in range(2500)]
        first, second = Iceberg(COLUMNS), Delta()
        first.commit([first.data("data/a", STORED, many[:1250]), first.data("data/b", STORED, many[1250:])],
                     [first.positions("data/p", [("data/a", 3)])])
        second.commit(Delta.protocol(), Delta.schema(COLUMNS),
                      second.add("a", parquet_table(STORED, many, 500), stats=json.dumps({"numRecords": len(many)})))
        self.assertEqual(sql.one(f"SELECT count(*) FROM {upload(first)}) a JOIN {upload(second)}) b USING (id) "
                                 "WHERE a.name = 'row 3' AND b.name < 'row 5'"), 249)

    def test_deleted_values_apply_to_earlier_data_of_their_partition(self):
        table = Iceberg(COLUMNS + [("part", 3, "int")], source=3)
        some = [(1, "a"), (2, None), (3, "c")]
        table.commit([table.data(f"data/{part}", STORED, some, part) for part in (7, 8)])
        table.commit([table.data("data/again", STORED, some[:1], 7)],
                     [table.values("data/here", [("id", 1, INT32)], [(1,)], 7)],
                     [table.values("data/everywhere", STORED[1:], [(None,)])])
        table.set_schema([("part", 3, "long"), ("id", 1, "long")])
        table.commit()
        call = upload(table)
        self.assertEqual(sorted(rows(call)), [(7, 1), (7, 3), (8, 1), (8, 3)])
        self.assertEqual(sql.one(f"SELECT count(*) FROM {call})"), 4)

    def test_files_that_conditions_rule_out_are_not_opened(self):
        table = Iceberg(COLUMNS, "bucket[16]")  # the specification gives 2017239379 as the hash of 34
        bounds = {125: [{126: 1, 127: struct.pack("<i", 30)}], 128: [{129: 1, 130: struct.pack("<i", 40)}]}
        table.commit([table.data("data/a", STORED, [(34, "x")], 2017239379 % 16),
                      table.data("data/lost", STORED, [(35, "y")], 4, bounds)])
        call = upload(table, lost=None)
        self.assertEqual(rows(call, where="id = 34"), [(34, "x")])
        self.assertEqual(rows(call, where="id > 40"), [])
        sql.fails(f"SELECT * FROM {call}) WHERE id >= 40", "58P01", "lost does not exist")

    def test_files_without_ids_need_a_name_mapping(self):
        table = Iceberg(COLUMNS)
        table.commit([table.data("data/a", [("old", None, INT64)], [(5,)])])
        refused(upload(table), "22P04", "no field ids")
        table.metadata["properties"] = {"schema.name-mapping.default": '[{"field-id": 1, "names": ["id", "old"]}]'}
        table.commit()
        self.assertEqual(rows(upload(table)), [(5, None)])

    def test_damage_and_features_are_named(self):
        table = iceberg()
        manifest = table.files["metadata/m0.avro"]
        one_block = manifest[:manifest.rindex(manifest[-16:], 0, -1) + 16]
        refused(upload(table, m0=one_block), "22P04", "differs from what its list states")
        refused(upload(table, m0=manifest[:-20]), "22P04", "m0.avro")
        refused(upload(table, list1=None), "58P01", "list1.avro")
        refused(upload(table, v1=b'{"format-version": 4}'), "0A000", "format version")
        table.commit([table.data("data/c", STORED, ROWS[:3], more={103: 4})])
        refused(upload(table), "22P04", "number of rows")
        table.commit([table.data("data/d", STORED, ROWS, more={101: "ORC"})])
        refused(upload(table), "0A000", "ORC")


if __name__ == "__main__":
    with shared_cluster(sys.argv[1]) as cluster:
        sql = Sql(cluster.nodes[1])
        passed = unittest.main(argv=sys.argv[:1], exit=False).result.wasSuccessful()
    sys.exit(0 if passed else 1)

"""Writes tables with deltalake or PyIceberg, and lists the rows that the library reads from each version.

Usage: lake_tables.py delta|iceberg DIRECTORY. It prints JSON: a path, options, a condition and the rows, for each read.
"""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from collections.abc import Iterator
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import Any

import pyarrow as pa  # type: ignore[import]
from lake_rows import arrow_rows

SCHEMA = pa.schema([
    ("id", pa.int32()), ("name", pa.string()), ("day", pa.date32()), ("at", pa.timestamp("us", "UTC")),
    ("local", pa.timestamp("us")), ("price", pa.decimal128(12, 2)), ("ratio", pa.float64()), ("flag", pa.bool_()),
    ("raw", pa.binary()), ("tags", pa.list_(pa.string())), ("counts", pa.map_(pa.string(), pa.int64())),
    ("place", pa.struct([("city", pa.string()), ("floor", pa.int32())]))])
PARTITIONS = ["name", "day", "at", "local", "price", "ratio", "flag"]
CONDITIONS = ["id >= 250", "id = 76", "name = 'a b/c=%d'", "day < '2024-03-01'", "price > 0.50",
              "at >= '2024-03-01T00:00:00+00:00'"]


def rows(first: int, last: int) -> Any:
    def row(i: int) -> dict:
        local = datetime(2024, 2, 28, 1, 2, 3, 400) + timedelta(days=i % 3)
        return {"id": i} if i % 11 == 0 else {
            "id": i, "name": ["a b/c=%d", "größe", "x"][i % 3], "day": date(2024, 2, 28) + timedelta(days=i % 3),
            "at": local.replace(tzinfo=timezone.utc), "local": local, "price": Decimal(i % 3 * 100 - 25) / 100,
            "ratio": i % 3 / 4, "flag": i % 3 == 0, "raw": bytes([i % 256]), "tags": ["t"] * (i % 3),
            "counts": [("k", i)], "place": {"city": f"c{i}", "floor": i % 5}}
    return pa.Table.from_pylist([row(i) for i in range(first, last)], SCHEMA)


def delta_reads(directory: Path) -> Iterator[tuple]:
    from deltalake import DeltaTable, QueryBuilder, write_deltalake  # type: ignore[import]

    def read(path: Path, version: int | None, condition: str) -> list[str]:
        query = QueryBuilder().register("t", DeltaTable(path, version=version))
        return arrow_rows(pa.table(query.execute(f"SELECT * FROM t WHERE {condition}").read_all()))

    for name, partitions in [("plain", None), ("partitioned", [name for name in PARTITIONS if name != "price"])]:
        path = directory / name
        for first in range(0, 300, 100):
            write_deltalake(path, rows(first, first + 100), partition_by=partitions, mode="append")
        DeltaTable(path).delete("id % 7 = 0")
        DeltaTable(path).create_checkpoint()
        DeltaTable(path).update(new_values={"id": -1}, predicate="id = 5")
        write_deltalake(path, rows(300, 310).append_column("added", pa.array(range(10))), mode="append",
                        schema_mode="merge")
        DeltaTable(path).optimize.compact()
        DeltaTable(path).restore(4)
        for version in range(DeltaTable(path).version() + 1):
            yield name, f", version => {version}", "true", read(path, version, "true")
        for condition in CONDITIONS:
            yield name, "", condition, read(path, None, condition)


def iceberg_reads(directory: Path) -> Iterator[tuple]:
    from pyiceberg.catalog.sql import SqlCatalog  # type: ignore[import]
    from pyiceberg.types import LongType, StringType  # type: ignore[import]

    def path_of(table: Any) -> str:
        return str(Path(table.metadata_location.removeprefix("file://")).relative_to(directory))

    catalog = SqlCatalog("test", uri="sqlite://", warehouse=directory.as_uri())
    catalog.create_namespace("db")
    for name, version in [("old", "1"), ("plain", "2"), ("partitioned", "2")]:
        table = catalog.create_table(f"db.{name}", SCHEMA, properties={"format-version": version})
        with table.update_spec() as spec:
            for column in PARTITIONS if name == "partitioned" else []:
                spec.add_identity(column)
        for first in range(0, 300, 100):
            table.append(rows(first, first + 100))
        table.delete("id < 20 OR id = 150")
        for condition in CONDITIONS:  # PyIceberg can't filter by a column once its type is widened
            yield path_of(table), "", condition, arrow_rows(table.scan(row_filter=condition).to_arrow())
        with table.update_schema() as schema:
            schema.update_column("id", LongType()).rename_column("raw", "bytes").delete_column("tags")
            schema.rename_column("place.city", "town").delete_column("place.floor")
            schema.add_column(("place", "street"), StringType()).add_column("tags", StringType())
        table.append(table.scan(limit=3).to_arrow())
        for snapshot in table.snapshots():
            yield (path_of(table), f", snapshot_id => {snapshot.snapshot_id}", "true",
                   arrow_rows(table.scan(snapshot_id=snapshot.snapshot_id).to_arrow()))


if __name__ == "__main__":
    json.dump(list((delta_reads if sys.argv[1] == "delta" else iceberg_reads)(Path(sys.argv[2]))), sys.stdout)

"""With pyarrow: `write DIRECTORY` makes Parquet files in many forms, and `check DIRECTORY` reads Cairn's copy."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import json
import random
import sys
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq

ROWS = 5000
rng = random.Random(1)


def column(kind, make):
    return pa.array([None if rng.random() < 0.1 else make() for _ in range(ROWS)], kind)


def moment():
    return datetime.datetime(1950, 1, 1) + datetime.timedelta(milliseconds=rng.randrange(4 * 10**12))


def some(make):
    return [None if rng.random() < 0.2 else make() for _ in range(rng.randrange(4))]


def small():
    return rng.randrange(-100, 100)


flat = pa.table({
    "id": pa.array(range(ROWS), pa.int64()),
    "flag": column(pa.bool_(), lambda: rng.random() < 0.5),
    "tiny": column(pa.int8(), small),
    "signed": column(pa.int32(), lambda: rng.randrange(-2**31, 2**31)),
    "unsigned": column(pa.uint32(), lambda: rng.randrange(2**32)),
    "big": column(pa.int64(), lambda: rng.randrange(-2**63, 2**63)),
    "huge": column(pa.uint64(), lambda: rng.randrange(2**64)),
    "single": column(pa.float32(), lambda: small() / 4),
    "double": column(pa.float64(), rng.random),
    "price": column(pa.decimal128(9, 2), lambda: Decimal(small()) / 100),
    "wide": column(pa.decimal128(38, 0), lambda: Decimal(rng.randrange(1 - 10**38, 10**38))),
    "word": column(pa.string(), lambda: "prefix-é" * rng.randrange(3) + str(small())),
    "raw": column(pa.binary(), lambda: rng.randbytes(rng.randrange(4))),
    "day": column(pa.date32(), lambda: moment().date()),
    "local": column(pa.timestamp("ms"), moment),
    "nanos": column(pa.timestamp("ns"), moment),
    "nothing": pa.array([None] * ROWS, pa.int32()),
})
point = pa.struct([("x", pa.int32()), ("tags", pa.list_(pa.string()))])
nested = pa.table({
    "id": flat["id"],
    "grid": column(pa.list_(pa.list_(pa.int64())), lambda: some(lambda: some(small))),
    "points": column(pa.list_(point), lambda: some(lambda: {"x": small(), "tags": some(lambda: str(small()))})),
    "one": column(point, lambda: {"x": None, "tags": some(lambda: "t")}),
    "lookup": column(pa.map_(pa.string(), pa.float64()), lambda: [(f"k{i}", i / 2) for i in range(rng.randrange(3))]),
})
DELTAS = {"signed": "DELTA_BINARY_PACKED", "big": "DELTA_BINARY_PACKED", "id": "DELTA_BINARY_PACKED", "flag": "RLE",
          "word": "DELTA_BYTE_ARRAY", "raw": "DELTA_LENGTH_BYTE_ARRAY", "price": "DELTA_BYTE_ARRAY",
          "double": "BYTE_STREAM_SPLIT", "single": "BYTE_STREAM_SPLIT", "nothing": "DELTA_BINARY_PACKED"}
FORMS = {
    "default": {},
    "brotli": {"compression": "brotli"},
    "plain": {"compression": "none", "use_dictionary": False, "write_page_checksum": True},
    "old": {"compression": "gzip", "use_deprecated_int96_timestamps": True, "dictionary_pagesize_limit": 500},
    "second": {"compression": "zstd", "data_page_version": "2.0", "store_decimal_as_integer": True},
    "deltas": {"compression": "lz4", "data_page_version": "2.0", "use_dictionary": False, "column_encoding": DELTAS},
}


def plain_rows(table):
    rows = table.to_pylist(maps_as_pydicts="strict")
    return [{key: json.loads(value) if table.schema.field(key).type in (pa.string(), pa.json_()) and key != "word"
             and value is not None else value for key, value in row.items()} for row in rows]


directory = Path(sys.argv[2])
for form, options in FORMS.items():
    for name, table in {"flat": flat, "nested": nested}.items():
        path = directory / f"{name}-{form}.parquet"
        if sys.argv[1] == "write":
            pq.write_table(table, path, row_group_size=1700, data_page_size=900, write_batch_size=300, **options)
        else:
            assert plain_rows(pq.read_table(path)) == plain_rows(table), path

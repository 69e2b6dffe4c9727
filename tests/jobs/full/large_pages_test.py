#!/usr/bin/python3
"""Small Parquet files whose pages or footer expand greatly are refused, and the node goes on."""
# SPDX-License-Identifier: Apache-2.0
import gzip
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent))

from cluster import Cluster  # noqa: E402
from sql_client import Sql  # noqa: E402

COLUMNS, PAGE_BYTES = 12, 128 << 20
INT32, GZIP = 1, 2


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def thrift(fields: dict[int, int | str | bytes | list[bytes]]) -> bytes:
    """A struct in Thrift's compact protocol. Bytes are an encoded struct, and lists hold such structs."""
    out = b""
    for number, value in fields.items():
        if isinstance(value, int):
            kind, body = 6, varint(value << 1)
        elif isinstance(value, str):
            kind, body = 8, varint(len(value)) + value.encode()
        elif isinstance(value, list):
            kind, body = 9, b"\xfc" + varint(len(value)) + b"".join(value)
        else:
            kind, body = 12, value
        out += bytes([kind, number << 1]) + body
    return out + b"\0"


def parquet_file(empty_groups: int = 0) -> bytes:
    """One row, whose columns share one page of zeros."""
    stored = gzip.compress(bytes(PAGE_BYTES))
    page = thrift({1: 0, 2: PAGE_BYTES, 3: len(stored), 5: thrift({1: 1, 2: 0})}) + stored
    schema = [thrift({4: "root", 5: COLUMNS}), *(thrift({1: INT32, 3: 0, 4: f"c{i}"}) for i in range(COLUMNS))]
    chunk = thrift({3: thrift({4: GZIP, 7: len(page), 9: 4})})
    groups = [thrift({1: [chunk] * COLUMNS, 3: 1})] + [thrift({1: [thrift({})] * COLUMNS})] * empty_groups
    footer = thrift({2: schema, 4: groups})
    return b"PAR1" + page + footer + len(footer).to_bytes(4, "little") + b"PAR1"


with Cluster(sys.argv[1]) as cluster:
    sql = Sql(cluster.nodes[0])
    sql.put("/data/large.parquet", parquet_file())
    sql.fails("SELECT * FROM read_parquet('/data/large.parquet')", "54000", "more than 1024 MiB of memory")
    assert sql.rows("SELECT c0, c11 FROM read_parquet('/data/large.parquet')") == [(0, 0)]
    sql.put("/data/groups.parquet", parquet_file(empty_groups=400000))
    sql.fails("SELECT c0 FROM read_parquet('/data/groups.parquet')", "22P04", "the footer can't be decoded")

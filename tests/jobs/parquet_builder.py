"""Builds Parquet files of one column, in the forms of writers that the tests can't run."""
# SPDX-License-Identifier: Apache-2.0
import struct
from dataclasses import dataclass
from typing import Any, Callable

INT32, INT64, INT96, BYTES, FIXED = 1, 2, 3, 6, 7
OPTIONAL, REPEATED = 1, 2
THRIFT_TYPES = {int: 6, bytes: 8, list: 9, dict: 12}


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def thrift(value: Any) -> bytes:
    """The compact protocol. A struct is a dict by field number, and a list holds fewer than 15 structs."""
    if isinstance(value, int):
        return varint(value << 1)
    if isinstance(value, bytes):
        return varint(len(value)) + value
    if isinstance(value, list):
        return bytes([len(value) << 4 | THRIFT_TYPES[dict]]) + b"".join(map(thrift, value))
    return b"".join(bytes([THRIFT_TYPES[type(field)]]) + thrift(number) + thrift(field)
                    for number, field in sorted(value.items()) if field is not None) + b"\0"


def int32s(*numbers: int) -> list[bytes]:
    return [struct.pack("<i", number) for number in numbers]


def int64s(*numbers: int) -> list[bytes]:
    return [struct.pack("<q", number) for number in numbers]


def int96(unix_day: int, second: int) -> bytes:
    return struct.pack("<qi", second * 10**9, unix_day + 2440588)


@dataclass
class Leaf:
    physical: int
    values: list  # plainly encoded, or None
    name: str = "v"
    repetition: int = OPTIONAL
    converted: int | None = None
    logical: int | None = None
    bounds: list[bytes] | None = None  # least, greatest
    levels: list[tuple[int, int]] | None = None  # repetition and definition, of a nested column


def element(name: str, repetition: int = OPTIONAL, children: int | None = None, converted: int | None = None) -> dict:
    return {3: repetition, 4: name.encode(), 5: children, 6: converted}


def runs(levels: list[int]) -> bytes:
    return struct.pack("<i", 2 * len(levels)) + b"".join(bytes([2, level]) for level in levels)


def parquet(leaf: Leaf, groups: list[dict] | None = None, keys: dict[str, str] | None = None,
            codec: int = 0, compress: Callable[[bytes], bytes] = bytes) -> bytes:
    """`groups` are the schema's elements above the leaf. The footer has no column orders."""
    levels = leaf.levels or [(0, int(value is not None)) for value in leaf.values]
    rows = sum(repetition == 0 for repetition, _ in levels)
    data = ((runs([repetition for repetition, _ in levels]) if groups else b"")
            + runs([definition for _, definition in levels]) + b"".join(filter(None, leaf.values)))
    stored = compress(data)
    page = thrift({1: 0, 2: len(data), 3: len(stored), 5: {1: len(levels), 2: 0, 3: 3, 4: 3}}) + stored
    chunk = {1: leaf.physical, 4: codec, 5: len(levels), 6: len(page), 7: len(page), 9: 4,
             12: {5: leaf.bounds[1], 6: leaf.bounds[0]} if leaf.bounds else None}
    last: dict = element(leaf.name, leaf.repetition, converted=leaf.converted) | {
        1: leaf.physical, 2: len(leaf.values[0]) if leaf.physical == FIXED else None,
        10: {leaf.logical: {}} if leaf.logical else None}
    footer = thrift({1: 1, 2: [element("schema", children=1), *(groups or []), last], 3: rows,
                     4: [{1: [{2: 4, 3: chunk}], 2: len(page), 3: rows}],
                     5: [{1: key.encode(), 2: value.encode()} for key, value in (keys or {}).items()] or None})
    return b"PAR1" + page + footer + struct.pack("<i", len(footer)) + b"PAR1"


def schema_of(content: bytes) -> bytes:
    """The bytes of the schema in a file of one row that Cairn has written: the footer up to its count of rows."""
    footer = content[-8 - struct.unpack("<i", content[-8:-4])[0]:]
    return footer[:footer.index(b"\x00\x16\x02")]

"""Builds the files of Delta Lake and Iceberg tables, also with the features that only Spark and Flink write."""
# SPDX-License-Identifier: Apache-2.0
import json
import struct
import zlib
from typing import Any

from parquet_builder import BYTES, INT32, INT64, element, runs, thrift, varint

Z85 = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"
FILE_PATH_ID, POSITION_ID = 2147483546, 2147483545


def parquet_table(columns: list[tuple[str, int | None, int]], rows: list[tuple], group_rows: int = 1000) -> bytes:
    """Each column is a name, a field id and a physical type. BYTES holds text."""
    content, groups = b"PAR1", []
    for start in range(0, len(rows), group_rows):
        part, chunks = rows[start:start + group_rows], []
        for (_, _, physical), values in zip(columns, zip(*part)):
            data = runs([int(value is not None) for value in values]) + b"".join(
                struct.pack("<i", len(value.encode())) + value.encode() if physical == BYTES
                else struct.pack("<i" if physical == INT32 else "<q", value) for value in values if value is not None)
            page = thrift({1: 0, 2: len(data), 3: len(data), 5: {1: len(part), 2: 0, 3: 3, 4: 3}}) + data
            chunks.append({2: len(content), 3: {1: physical, 4: 0, 5: len(part), 7: len(page), 9: len(content)}})
            content += page
        groups.append({1: chunks, 3: len(part)})
    leaves = [element(name, converted=0 if physical == BYTES else None) | {1: physical, 9: field_id}
              for name, field_id, physical in columns]
    footer = thrift({1: 1, 2: [element("schema", children=len(columns)), *leaves], 3: len(rows), 4: groups})
    return content + footer + struct.pack("<i", len(footer)) + b"PAR1"


def z85(data: bytes) -> str:
    words = struct.iter_unpack(">I", data + b"\0" * (-len(data) % 4))
    return "".join(Z85[word // 85**power % 85] for word, in words for power in range(4, -1, -1))


def bitmap(rows: list[int]) -> bytes:
    """A deletion vector of up to 4,096 rows below 65,536."""
    return struct.pack(f"<IQIIIHHI{len(rows)}H", 1681511377, 1, 0, 12346, 1, 0, len(rows) - 1, 16, *sorted(rows))


def framed(vector: bytes) -> bytes:
    return struct.pack(">I", len(vector)) + vector + struct.pack(">I", zlib.crc32(vector))


class Delta:
    def __init__(self) -> None:
        self.files: dict[str, bytes] = {}
        self.version = -1

    def add(self, path: str, content: bytes, **more: Any) -> dict:
        self.files[path] = content
        return {"add": {"path": path.replace(" ", "%20"), "size": len(content), "partitionValues": {}} | more}

    def commit(self, *actions: dict) -> None:
        self.version += 1
        self.files[f"_delta_log/{self.version:020}.json"] = "\n".join(map(json.dumps, actions)).encode()

    @staticmethod
    def protocol(*features: str) -> dict:
        return {"protocol": {"minReaderVersion": 3, "readerFeatures": features}}

    @staticmethod
    def schema(columns: list[tuple[str, int, str]], partitions: tuple[str, ...] = (), mapping: str = "none") -> dict:
        fields = [{"name": name, "type": type_name, "metadata": {
            "delta.columnMapping.id": field_id, "delta.columnMapping.physicalName": f"col-{field_id}"}}
            for name, field_id, type_name in columns]
        return {"metaData": {"format": {"provider": "parquet"}, "partitionColumns": partitions,
                             "schemaString": json.dumps({"type": "struct", "fields": fields}),
                             "configuration": {"delta.columnMapping.mode": mapping}}}


def avro_long(number: int) -> bytes:
    return varint(number << 1 ^ number >> 63)


def avro_type(value: Any) -> Any:
    """A dict is a record by field id. Every field may be null."""
    if isinstance(value, dict):
        return {"type": "record", "name": f"r{min(value, default=0)}", "fields": [
            {"name": f"f{key}", "field-id": key, "type": ["null", avro_type(member)]} for key, member in value.items()]}
    if isinstance(value, list):
        return {"type": "array", "items": avro_type(value[0])}
    return "string" if isinstance(value, str) else "bytes" if isinstance(value, bytes) else "long"


def avro_value(shape: Any, value: Any) -> bytes:
    if isinstance(shape, dict):
        return b"".join(b"\0" if value.get(key) is None else b"\2" + avro_value(shape[key], value[key])
                        for key in shape)
    if isinstance(value, list):
        return avro_long(len(value)) + b"".join(avro_value(shape[0], item) for item in value) + b"\0"
    data = value.encode() if isinstance(value, str) else value
    return avro_long(len(data)) + data if isinstance(data, bytes) else avro_long(data)


def avro(shape: dict, records: list[dict], codec: str = "deflate") -> bytes:
    """Each record is a block."""
    sync = bytes(range(16))
    content = b"Obj\1\4" + b"".join(avro_value("", text) for text in [
        "avro.schema", json.dumps(avro_type(shape)), "avro.codec", codec]) + b"\0" + sync
    for record in records:
        data = avro_value(shape, record)
        content += avro_long(1) + avro_value(b"", zlib.compress(data, wbits=-15) if codec == "deflate" else data) + sync
    return content


class Iceberg:
    """Spec 0 has no partitions, and spec 1 has one field, of integers."""
    LOCATION = "s3://elsewhere/table"
    LIST = {500: "", 501: 0, 502: 0, 504: 0, 505: 0, 515: 0, 517: 0}
    ENTRY = {0: 0, 3: 0, 2: {100: "", 101: "", 102: {1000: 0}, 103: 0, 104: 0, 125: [{126: 0, 127: b""}],
                             128: [{129: 0, 130: b""}], 134: 0, 135: [0], 143: "", 144: 0}}

    def __init__(self, columns: list[tuple[str, int, str]], transform: str = "identity", source: int = 1,
                 codec: str = "deflate") -> None:
        self.files: dict[str, bytes] = {}
        self.manifests: list[dict] = []
        self.codec = codec
        self.metadata: dict = {"format-version": 3, "location": self.LOCATION, "schemas": [], "snapshots": [],
                               "snapshot-log": [], "partition-specs": [{"spec-id": 0, "fields": []}, {
                                   "spec-id": 1, "fields": [{"source-id": source, "transform": transform}]}]}
        self.set_schema(columns)

    def set_schema(self, columns: list[tuple[str, int, str]]) -> list[dict]:
        fields = [{"name": name, "id": field_id, "type": type_name} for name, field_id, type_name in columns]
        self.metadata["current-schema-id"] = len(self.metadata["schemas"])
        self.metadata["schemas"].append({"schema-id": len(self.metadata["schemas"]), "fields": fields})
        return fields

    def entry(self, path: str, content: bytes, rows: int, partition: int | None = None,
              more: dict | None = None) -> dict:
        self.files[path] = content
        return {0: 1, 2: {100: f"{self.LOCATION}/{path}", 101: "PARQUET", 102: {1000: partition}, 103: rows,
                          104: len(content)} | (more or {})}

    def data(self, path: str, columns: list, rows: list[tuple], partition: int | None = None,
             more: dict | None = None) -> dict:
        return self.entry(path, parquet_table(columns, rows, 100), len(rows), partition, more)

    def positions(self, path: str, rows: list[tuple[str, int]], partition: int | None = None) -> dict:
        return self.data(path, [("file_path", FILE_PATH_ID, BYTES), ("pos", POSITION_ID, INT64)],
                         [(f"{self.LOCATION}/{name}", row) for name, row in rows], partition, {134: 1})

    def values(self, path: str, columns: list, rows: list[tuple], partition: int | None = None) -> dict:
        return self.data(path, columns, rows, partition, {134: 2, 135: [column[1] for column in columns]})

    def vector(self, path: str, of: str, rows: list[int], partition: int | None = None) -> dict:
        return self.entry(path, b"PFA1" + framed(bitmap(rows)), len(rows), partition,
                          {101: "PUFFIN", 134: 1, 143: f"{self.LOCATION}/{of}", 144: 4})

    def commit(self, *manifests: list[dict]) -> None:
        """Snapshot N has the sequence number N, and is N seconds after 1970."""
        number = len(self.metadata["snapshots"]) + 1
        for entries in manifests:
            path = f"metadata/m{len(self.manifests)}.avro"
            self.files[path] = avro(self.ENTRY, entries, self.codec)
            self.manifests.append({500: f"{self.LOCATION}/{path}", 502: int(entries[0][2][102][1000] is not None),
                                   504: sum(entry[0] != 2 for entry in entries), 505: 0, 515: number,
                                   517: int(134 in entries[0][2])})
        self.files[f"metadata/list{number}.avro"] = avro(self.LIST, self.manifests, self.codec)
        self.metadata["current-snapshot-id"] = number
        self.metadata["snapshots"].append({"snapshot-id": number, "schema-id": self.metadata["current-schema-id"],
                                           "manifest-list": f"{self.LOCATION}/metadata/list{number}.avro"})
        self.metadata["snapshot-log"].append({"snapshot-id": number, "timestamp-ms": 1000 * number})
        self.files[f"metadata/v{number}.metadata.json"] = json.dumps(self.metadata).encode()

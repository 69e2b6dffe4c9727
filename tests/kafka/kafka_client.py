"""What the tests of the Kafka front end share: kcat, and a connection that sends single requests of kafka-python's."""
# SPDX-License-Identifier: Apache-2.0
import io
import socket
import ssl
import struct
import subprocess
from typing import Any, Sequence

from cluster import PATIENCE_SECONDS, wait_until
from kafka.protocol.admin import CreateTopicsRequest
from kafka.protocol.fetch import FetchRequest
from kafka.protocol.offset import OffsetRequest
from kafka.protocol.produce import ProduceRequest
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.memory_records import MemoryRecords

PASSING_ERRORS = (5, 6, 7, 15, 16)  # a leader of Cairn's has moved
Record = tuple[bytes | None, bytes | None]


def kcat(port: int, *arguments: str, text: str = "") -> str:
    done = subprocess.run(["kcat", "-b", f"127.0.0.1:{port}", "-m", "60", *arguments], input=text, text=True,
                          capture_output=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stderr
    return done.stdout


def batch(records: Sequence[Record], codec: int = 0, producer: tuple[int, int, int] = (-1, -1, -1),
          times: Sequence[int] = (), transactional: bool = False) -> bytes:
    """`producer` is an id, an epoch and a sequence number."""
    builder = DefaultRecordBatchBuilder(2, codec, transactional, *producer, 1 << 30)
    for offset, (key, value) in enumerate(records):
        builder.append(offset, times[offset] if times else 1000, key, value, [])
    return bytes(builder.build())


def records_in(data: bytes) -> list[Any]:
    batches = MemoryRecords(data)
    records = []
    while batches.has_next():
        one = batches.next_batch()
        assert one.validate_crc()
        records += list(one)
    return records


class Connection:
    def __init__(self, port: int, authority: str | None = None, host: str = "127.0.0.1") -> None:
        self.socket = socket.create_connection((host, port), PATIENCE_SECONDS)
        if authority:
            context = ssl.create_default_context(cafile=authority)
            self.socket = context.wrap_socket(self.socket, server_hostname=host)
        self.input = self.socket.makefile("rb")

    def send_body(self, call: int, version: int, body: bytes) -> None:
        frame = struct.pack(">hhih4s", call, version, 7, 4, b"test") + body
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def send(self, request: Any) -> None:
        self.send_body(request.API_KEY, request.API_VERSION, request.encode())

    def receive_body(self) -> bytes | None:
        """None if the node has closed the connection."""
        try:
            header = self.input.read(8)
        except ConnectionResetError:
            return None
        return self.input.read(struct.unpack(">ii", header)[0] - 4) if header else None

    def receive(self, request: Any) -> Any:
        body = self.receive_body()
        assert body is not None, "the connection was closed"
        stream = io.BytesIO(body)
        response = request.RESPONSE_TYPE.decode(stream)
        assert stream.read() == b"", f"bytes are left after {response}"
        return response

    def call(self, request: Any) -> Any:
        self.send(request)
        return self.receive(request)

    def partition_of(self, request: Any) -> Any:
        """What the response says of its only partition, from the error code on."""
        def attempt() -> Any:
            answer = self.call(request).topics[0][1][0][1:]
            return answer if answer[0] not in PASSING_ERRORS else None
        return wait_until(attempt, "the partition answers")

    def create(self, topic: str, partitions: int = 1, settings: dict[str, str] | None = None) -> None:
        request = CreateTopicsRequest[1]([(topic, partitions, -1, [], list((settings or {}).items()))], 0, False)
        answer = self.call(request).topic_errors[0]
        assert answer[1] == 0, answer

    def produce(self, topic: str, records: bytes, partition: int = 0) -> tuple[int, int]:
        """Returns the error code and the first offset."""
        error, offset, _ = self.partition_of(ProduceRequest[3](None, -1, 0, [(topic, [(partition, records)])]))
        return error, offset

    def offset(self, topic: str, time: int, partition: int = 0) -> int:
        """-2 asks for the start, and -1 for the end."""
        error, _, offset = self.partition_of(OffsetRequest[1](-1, [(topic, [(partition, time)])]))
        assert error == 0, error
        return int(offset)

    def operations(self, topic: str) -> set[int]:
        """Kafka's numbers of what the client may do with it, by version 8 of Metadata, which kafka-python lacks."""
        self.send_body(3, 8, struct.pack(">ih", 1, len(topic)) + topic.encode() + bytes([0, 0, 1]))
        bits, _ = struct.unpack(">ii", (self.receive_body() or b"")[-8:])
        return {number for number in range(31) if bits >> number & 1}

    def read(self, topic: str, partition: int = 0) -> list[Any]:
        """All records. It begins again if retention overtakes it."""
        offset, end = self.offset(topic, -2, partition), self.offset(topic, -1, partition)
        records = []
        while offset < end:
            answer = self.partition_of(FetchRequest[4](-1, 0, 0, 1 << 20, 0, [(topic, [(partition, offset, 1 << 20)])]))
            if answer[0] == 1:
                return self.read(topic, partition)
            assert answer[0] == 0, answer
            records += [record for record in records_in(answer[-1]) if record.offset >= offset]
            offset = records[-1].offset + 1
        return records

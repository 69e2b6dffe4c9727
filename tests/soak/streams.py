"""The soak's clients of a Kafka topic and of a MongoDB change stream."""
# SPDX-License-Identifier: Apache-2.0
import json
from typing import Any

from clients import Check, Client, patiently, require, same
from protocols import Kafka, Mongo, Sql

REREAD_RECORDS = 10


def record(number: int) -> bytes:
    return json.dumps({"n": number}).encode()


class Topic(Client):
    """An idempotent producer repeats a record until it is acknowledged, and record N has the offset N."""

    def __init__(self) -> None:
        super().__init__("Kafka records", Kafka, 0.1)
        self.producer = (-1, -1)
        self.next = 0

    def create(self, kafka: Kafka) -> None:
        kafka.create()
        self.producer = kafka.new_producer()

    def check_before(self, kafka: Kafka, end: int) -> None:
        numbers = range(max(end - REREAD_RECORDS, 0), end)
        same(kafka.read(numbers), [(number, record(number)) for number in numbers], "the last records")

    def step(self, kafka: Kafka) -> None:
        same(kafka.append(self.producer, self.next, record(self.next)), self.next, "a record's offset")
        self.next += 1
        same(kafka.end(), self.next, "the topic's end")
        self.check_before(kafka, self.next)

    def backup_check(self) -> Check:
        least = self.next

        def check(kafka: Kafka) -> None:
            end = kafka.end()
            require(least <= end <= self.next + 1, f"the topic ends at {end}, not from {least} to {self.next + 1}")
            self.check_before(kafka, end)

        return check


class TopicView(Client):
    """A continuous view counts each record of the topic once."""

    def __init__(self, topic: Topic) -> None:
        super().__init__("views of a topic", Sql, 1)
        self.topic = topic

    def create(self, sql: Sql) -> None:
        sql("CREATE MATERIALIZED VIEW counted WITH (continuous) AS "
            "SELECT count(*), coalesce(sum(n), 0) AS sum FROM read_topic('events') AS e (n int)")

    def catch_up(self, sql: Sql, wanted: int) -> None:
        for _ in patiently("the view has caught up"):
            (count, total), = sql("TABLE counted")
            same(total, count * (count - 1) // 2, f"the sum of {count} records")
            if count >= wanted:
                return

    def step(self, sql: Sql) -> None:
        self.catch_up(sql, self.topic.next)

    def backup_check(self) -> Check:
        wanted = self.topic.next
        return lambda sql: self.catch_up(sql, wanted)


class ChangeStream(Client):
    """It gives each increment of MongoDB's pair of counters once and in order, wherever it is resumed."""

    def __init__(self) -> None:
        super().__init__("change streams", Mongo, 1)
        self.token: Any = None
        self.seen = {1: 0, 2: 0}

    def create(self, mongo: Mongo) -> None:
        with mongo.db.pair.watch(max_await_time_ms=1) as stream:
            stream.try_next()
            self.token = stream.resume_token

    def step(self, mongo: Mongo) -> None:
        wanted, _ = mongo.read_pair()
        with mongo.db.pair.watch(resume_after=self.token, max_await_time_ms=200) as stream:
            for _ in patiently("the stream has caught up"):
                while min(self.seen.values()) < wanted and (event := stream.try_next()):
                    key = event["documentKey"]["_id"]
                    self.seen[key] += 1
                    self.token = event["_id"]
                    same(event["updateDescription"]["updatedFields"], {"n": self.seen[key]}, f"a change of {key}")
                if min(self.seen.values()) >= wanted:
                    return

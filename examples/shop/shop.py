"""A small shop that knows only its environment: orders in SQL, a cache in Redis, events in Kafka, receipts in S3.

`python3 shop.py` creates what it needs.
"""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import time
from contextlib import closing

import boto3
import confluent_kafka
import confluent_kafka.admin
import psycopg2
import redis  # type: ignore[import]

KAFKA = {name.removeprefix("KAFKA_").lower().replace("_", "."): value
         for name, value in os.environ.items() if name.startswith("KAFKA_")}
cache = redis.Redis.from_url(os.environ["REDIS_URL"])
files = boto3.client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL_S3"])


def query(statement: str, *parameters: object) -> list[tuple[int, ...]]:
    with closing(psycopg2.connect(os.environ["DATABASE_URL"])) as connection, connection, connection.cursor() as cursor:
        cursor.execute(statement, parameters)
        return cursor.fetchall() if cursor.description else []


def migrate() -> None:
    query("CREATE TABLE stock (item text PRIMARY KEY, count int NOT NULL CHECK (count >= 0));"
          "CREATE TABLE orders (id serial PRIMARY KEY, item text REFERENCES stock, count int);"
          "INSERT INTO stock VALUES ('lamp', 10)")
    files.create_bucket(Bucket="receipts")
    admin = confluent_kafka.admin.AdminClient(KAFKA)
    admin.create_topics([confluent_kafka.admin.NewTopic("orders", 1, 1)])["orders"].result()


def in_stock(item: str) -> int:
    if (count := cache.get(f"stock:{item}")) is None:
        [(count,)] = query("SELECT count FROM stock WHERE item = %s", item)
        cache.set(f"stock:{item}", count, ex=60)
    return int(count)


def order(item: str, count: int) -> int:
    [(number,)] = query("UPDATE stock SET count = count - %s WHERE item = %s;"
                        "INSERT INTO orders (item, count) VALUES (%s, %s) RETURNING id", count, item, item, count)
    cache.delete(f"stock:{item}")
    producer = confluent_kafka.Producer(KAFKA)
    producer.produce("orders", json.dumps({"number": number, "item": item, "count": count}))
    producer.flush()
    return number


def write_next_receipt(patience_seconds: float = 60) -> None:
    """One step of the worker that follows the orders."""
    settings = {"group.id": "receipts", "auto.offset.reset": "earliest"}
    with closing(confluent_kafka.Consumer(KAFKA | settings)) as consumer:
        consumer.assign([confluent_kafka.TopicPartition("orders", 0)])
        deadline = time.monotonic() + patience_seconds
        while (record := consumer.poll(1)) is None:
            if time.monotonic() > deadline:
                raise TimeoutError("no order has come")
        event = json.loads(record.value())
        files.put_object(Bucket="receipts", Key=f"{event['number']}.txt", Body=f"{event['count']} x {event['item']}")


if __name__ == "__main__":
    migrate()

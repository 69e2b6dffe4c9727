"""What the tests of `cairn import mongodb://…` share."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bson import CodecOptions, Decimal128, MaxKey, MinKey, ObjectId, Timestamp
from bson.raw_bson import RawBSONDocument
from cluster import PATIENCE_SECONDS

CASELESS = {"locale": "en", "strength": 2}


@dataclass
class Importer:
    binary: Path
    arguments: list[str]
    variables: dict[str, str]

    @contextmanager
    def started(self, *options: str) -> Iterator["subprocess.Popen[str]"]:
        """The command is killed at the end."""
        with subprocess.Popen([str(self.binary), "import", *self.arguments, *options], env=os.environ | self.variables,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, options: str, code: int, *expected: str) -> str:
        with self.started(*options.split()) as process:
            output = process.communicate(timeout=2 * PATIENCE_SECONDS)[0]
        print(f"== {options}\n{output}", end="", flush=True)
        assert process.returncode == code and all(text in output for text in expected), (process.returncode, expected)
        assert "secret" not in output
        return output


def read_until(process: "subprocess.Popen[str]", text: str) -> None:
    assert process.stdout is not None
    for line in process.stdout:
        print(line, end="", flush=True)
        if text in line:
            return
    raise AssertionError(f"the import ended without saying '{text}'")


def fill(db: Any) -> None:
    ids = [MinKey(), None, 1.5, Decimal128("2.50"), "a", {"a": 1}, b"a", ObjectId(), True, MaxKey()]
    db.kinds.insert_many([{"_id": each, "t": "i gatti", "language": "it"} for each in ids])
    db.kinds.update_many({}, {"$set": {"empty": Timestamp(0, 0)}})
    db.kinds.create_index([("t", "text")])
    db.people.insert_many([{"_id": i, "seat": i, "n": 0} for i in range(20)])
    db.people.create_index("seat", unique=True)
    db.command("collMod", "people", validator={"_id": {"$gt": 0}}, validationLevel="moderate")
    db.create_collection("names", collation=CASELESS).insert_many([{"_id": name, "a": name} for name in "aBc"])
    db.names.create_index("a", collation={"locale": "simple"})
    db.names.create_index("b", hidden=True)
    db.create_collection("log", capped=True, size=4096, max=5).insert_many([{"_id": -i, "n": 0} for i in range(7)])
    db.create_collection("front", viewOn="people", pipeline=[{"$match": {"seat": {"$lt": 3}}}])
    db.sessions.insert_one({"at": datetime.datetime(2999, 1, 1)})
    db.sessions.create_index("at", expireAfterSeconds=1)


def change_schema(db: Any) -> None:
    db.create_collection("clustered", clusteredIndex={"key": {"_id": 1}, "unique": True}).insert_one({"_id": 1})
    db.kinds.rename("renamed")
    db.kinds.insert_one({"_id": "new"})
    db.people.aggregate([{"$out": "report"}])
    db.lost.insert_one({})
    db.lost.drop()
    db.names.drop_index("a_1")
    db.names.create_index("a", unique=True)
    db.command("collMod", "names", index={"name": "b_1", "hidden": False})
    db.command("collMod", "people", validator={"_id": {"$gt": 1}})
    db.command("collMod", "front", viewOn="people", pipeline=[])
    db.log.insert_one({"_id": "last"})
    db.log.update_one({"_id": -5}, {"$inc": {"n": 1}})


def contents(db: Any, name: str) -> tuple[object, ...]:
    options = db[name].options()
    documents = [each.raw for each in db.get_collection(name, CodecOptions(RawBSONDocument)).find()]
    indexes = {index["name"]: [index.get(field) or None for field in ("key", "unique", "hidden", "expireAfterSeconds")]
               + [index.get("collation", {}).get("strength")]
               for index in ([] if "viewOn" in options else db[name].list_indexes())}
    return options, indexes, documents if options.get("capped") else sorted(documents)


def assert_equal(found: Any, expected: Any) -> None:
    listed, names = (set(db.list_collection_names()) - {"system.views"} for db in (found, expected))
    assert listed == names, listed ^ names
    for name in names:
        ours, theirs = contents(found, name), contents(expected, name)
        assert ours == theirs, (name, ours[:2], theirs[:2])

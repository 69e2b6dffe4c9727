"""Write concerns, and the label that tells a driver that an attempt wrote nothing, while nodes go down."""
# SPDX-License-Identifier: Apache-2.0
import sys

from bson import Int64
from cluster import Cluster, wait_until
from language import fails, ids, same
from pymongo import MongoClient, WriteConcern
from pymongo.errors import OperationFailure, PyMongoError


def until_served(action):
    """The request timeout is short, and may pass on a busy machine."""
    def attempt():
        try:
            return [action()]
        except OperationFailure as error:
            if error.code not in (64, 262) and not error.has_error_label("TransientTransactionError"):
                raise
        return None

    return wait_until(attempt, "a request is served")[0]


def fails_with(code, action, *arguments, **options):
    """Passes other errors on to until_served."""
    try:
        action(*arguments, **options)
    except OperationFailure as error:
        if error.code != code:
            raise
    else:
        raise AssertionError(f"no error {code} for {options}")


def write(db, key, **concern):
    collection = db.c.with_options(write_concern=WriteConcern(**concern))
    return collection.replace_one({"_id": key}, {}, upsert=True)


def commit(client, **concern):
    with client.start_session() as session:
        session.start_transaction(write_concern=WriteConcern(**concern))
        client.test.c.replace_one({"_id": "committed"}, {}, upsert=True, session=session)
        session.commit_transaction()


def check_too_few_hold_it(db):
    try:
        write(db, "two", w=3, wtimeout=300)
    except OperationFailure as error:
        return error.code == 64 and error.details.get("errInfo") == {"wtimeout": True}
    raise AssertionError("w: 3 was acknowledged by two nodes")


def refusal_without_majority(client):
    with client.start_session() as session:
        try:
            client.test.command("insert", "c", documents=[{}], txnNumber=Int64(1), session=session)
        except PyMongoError as error:
            return error if getattr(error, "code", None) == 262 else None
        finally:
            session._server_session.mark_dirty()
    return None


def main():
    options = ["--request-timeout", "2s"]  # it waits for writes that time out
    with Cluster(sys.argv[1], nodes=3, options=options) as cluster:
        client = MongoClient(f"mongodb://{cluster.nodes[0].address}", serverSelectionTimeoutMS=120000)
        db = client.test
        until_served(lambda: write(db, "majority", w="majority", j=True))
        cluster.wait_healthy()
        until_served(lambda: write(db, "all", w=3))
        until_served(lambda: fails_with(100, write, db, "seven", w=7))
        until_served(lambda: fails_with(79, write, db, "tag", w="east"))
        until_served(lambda: fails_with(100, commit, client, w=7))
        fails(9, write, db, "never", w=51)
        same(ids(until_served(lambda: list(db.c.find()))), ["all", "committed", "majority", "seven", "tag"])

        cluster.nodes[2].stop()
        until_served(lambda: write(db, "majority", w=2))
        wait_until(lambda: check_too_few_hold_it(db), "w: 3 times out")

        cluster.nodes[1].kill()
        refusal = wait_until(lambda: refusal_without_majority(client), "a write is refused")
        same(refusal.details["errorLabels"], ["RetryableWriteError", "NoWritesPerformed"])


main()

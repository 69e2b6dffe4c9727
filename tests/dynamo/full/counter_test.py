"""Counters stay exact while each of three nodes in turn is killed with SIGKILL and started again.

One counter rises by compare-and-set, and keeps beside its value how often each client has raised it: a client that
does not know whether its write happened finds out from there. The other rises by transactions, which are repeated under
one ClientRequestToken until they are answered.
"""
# SPDX-License-Identifier: Apache-2.0
import http.client
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from dynamo_client import Plain, connect, create_table, same  # noqa: E402

CLIENTS = 3
STEPS_BETWEEN_FAULTS = 40
stopping = threading.Event()
steps = {"compared": 0, "tokens": 0, "unanswered": 0}


def insist(cluster, operation, request):
    """Repeats a request on any node until it succeeds, or its condition fails. Also says whether it was repeated."""
    for attempt in range(100_000):
        try:
            error, answer = Plain(random.choice(cluster.nodes).port, keep_alive=False).call(operation, request)
        except ConnectionRefusedError:
            continue
        except (OSError, http.client.HTTPException):
            error = "ServiceUnavailable"
        if error in (None, "ConditionalCheckFailedException"):
            return error, answer, attempt > 0
        assert error in ("ServiceUnavailable", "InternalServerError", "ThrottlingException"), answer
        steps["unanswered"] += 1
        time.sleep(0.05)
    raise AssertionError(f"{operation} was never answered")


def address(name):
    return {"TableName": "counters", "Key": {"id": {"S": name}}}


def read(cluster, name):
    item = insist(cluster, "GetItem", address(name) | {"ConsistentRead": True})[1]["Item"]
    return {attribute: int(value["N"]) for attribute, value in item.items() if attribute != "id"}


def compare_and_set(cluster, me):
    mine, uncertain = 0, False
    while True:
        counter = read(cluster, "compared")
        assert counter.get(me, 0) in (mine, mine + uncertain), f"{me} has counted {mine}: {counter}"
        mine = counter.get(me, 0)
        if stopping.is_set():
            return mine
        error, _, repeated = insist(cluster, "UpdateItem", address("compared") | {
            "ConditionExpression": "total = :old", "UpdateExpression": f"SET total = :new ADD {me} :one",
            "ExpressionAttributeValues": {":old": {"N": str(counter["total"])}, ":one": {"N": "1"},
                                          ":new": {"N": str(counter["total"] + 1)}}})
        mine += error is None
        uncertain = error is not None and repeated
        steps["compared"] += error is None


def add_with_tokens(cluster, me):
    mine = 0
    while not stopping.is_set():
        update = address("tokens") | {"UpdateExpression": "ADD total :one",
                                      "ExpressionAttributeValues": {":one": {"N": "1"}}}
        insist(cluster, "TransactWriteItems", {"TransactItems": [{"Update": update}],
                                               "ClientRequestToken": f"{me} {mine}"})
        mine += 1
        steps["tokens"] += 1
    return mine


def await_progress(workers):
    goals = {name: steps[name] + STEPS_BETWEEN_FAULTS for name in ("compared", "tokens")}
    wait_until(lambda: any(worker.done() for worker in workers) or all(steps[name] >= goals[name] for name in goals),
               "both counters have risen")


with Cluster(sys.argv[1], nodes=3) as cluster, ThreadPoolExecutor(2 * CLIENTS) as threads:
    client = connect(cluster.nodes[0])
    create_table(client, "counters", id="S")
    for counter_name in ("compared", "tokens"):
        client.put_item(TableName="counters", Item={"id": {"S": counter_name}, "total": {"N": "0"}})
    comparing = [threads.submit(compare_and_set, cluster, f"client{at}") for at in range(CLIENTS)]
    adding = [threads.submit(add_with_tokens, cluster, f"client{at}") for at in range(CLIENTS)]
    try:
        for node in cluster.nodes * 2:
            await_progress(comparing + adding)
            cluster.wait_healthy()
            node.kill()
            await_progress(comparing + adding)
            node.start()
            node.wait_ready()
    finally:
        stopping.set()
    raised, added = sum(worker.result() for worker in comparing), sum(worker.result() for worker in adding)
    same(read(cluster, "compared")["total"], raised)
    same(read(cluster, "tokens")["total"], added)
    print(f"raised {raised} and {added} times; {steps['unanswered']} requests got no answer or an error")
    assert steps["unanswered"] > 0, "no kill has hit a request"

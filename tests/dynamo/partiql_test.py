#!/usr/bin/python3
"""PartiQL on three nodes. Random SELECTs are compared with a filter and a sort in Python."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import operator
import random
import sys

from shared_cluster import shared_cluster
from dynamo_client import Plain, connect, create_table, declared, fails, key_schema, same

INVALID, UNMET = "ValidationException", "ConditionalCheckFailedException"


def run(statement, *parameters, **options):
    if parameters:
        options["Parameters"] = list(parameters)
    return client.execute_statement(Statement=statement, ConsistentRead='"by_g"' not in statement, **options)


def items(statement, *parameters, **options):
    found = []
    while True:
        page = run(statement, *parameters, **options)
        found += page["Items"]
        if "NextToken" not in page:
            return found
        options["NextToken"] = page["NextToken"]


def refused(statement, saying="", code=INVALID, **options):
    return fails(code, client.execute_statement, saying, Statement=statement, **options)


def listed(*statements):
    return [{"Statement": statement} for statement in statements]


def one_item():
    same(items("""insert into things value {'id': 'it''s', 'n': -1.50e1, 'b': ?, 'on': TRUE, 'no': null,
                  'tags': <<'y', 'x'>>, 'm': {'l': [1, {'k': ?}]}};""", {"B": b"\0"}, {"S": "v"}), [])
    stored = {"id": {"S": "it's"}, "n": {"N": "-15"}, "b": {"B": b"\0"}, "on": {"BOOL": True}, "no": {"NULL": True},
              "tags": {"SS": ["x", "y"]}, "m": {"M": {"l": {"L": [{"N": "1"}, {"M": {"k": {"S": "v"}}}]}}}}
    same(client.get_item(TableName="things", Key={"id": stored["id"]}, ConsistentRead=True)["Item"], stored)
    refused("INSERT INTO things VALUE {'id': 'it''s'}", code="DuplicateItemException")
    key = "id = 'it''s'"
    same(items(f"SELECT m.l[0], m['l'][1].k, absent FROM \"things\" -- comment\n WHERE /* too */ {key}"),
         [{"l[0]": {"N": "1"}, "k": {"S": "v"}}])
    for condition, holds in [("no IS NULL", True), ("n IS NULL", False), ("absent IS MISSING", True),
                             ("n IS NOT MISSING", True), ("contains(tags, 'x') = false", False),
                             ("size(tags) = 2", True),
                             ("ATTRIBUTE_TYPE(m, 'M')", True), ("n NOT IN (1, -15)", False), ("absent != 1", True),
                             ("n NOT BETWEEN 0 AND 1", True), ("tags = <<'x', 'y'>>", True), ("(n) < 0", True)]:
        same((condition, len(items(f"SELECT * FROM things WHERE {key} AND {condition}"))), (condition, holds))

    same(items(f"""UPDATE things SET n = n + 20 - 1, tags = set_add(tags, <<'z'>>) SET m.l = list_append(m.l, [2])
                   REMOVE b WHERE {key} AND n < 0 RETURNING MODIFIED OLD *"""),
         [{name: stored[name] for name in ("n", "tags", "m", "b")}])
    same(items(f"UPDATE things SET tags = set_delete(tags, <<'x'>>) WHERE {key} RETURNING MODIFIED NEW *"),
         [{"tags": {"SS": ["y", "z"]}}])
    same(items(f"UPDATE things REMOVE m WHERE {key} RETURNING MODIFIED NEW *"), [])
    refused(f"UPDATE things SET n = 0 WHERE {key} AND n < 0", code=UNMET)
    refused("UPDATE things SET n = 0 WHERE id = 'absent'", code=UNMET)
    error, answer = plain.call("ExecuteStatement", {"Statement": f"DELETE FROM things WHERE {key} AND n = 0",
                                                    "ReturnValuesOnConditionCheckFailure": "ALL_OLD"})
    same((error, answer["Item"]["n"]), (UNMET, {"N": "4"}))
    same(items("DELETE FROM things WHERE id = 'absent' AND n = 1 RETURNING ALL OLD *"), [])
    same(items(f"DELETE FROM things WHERE {key} RETURNING ALL OLD *")[0]["n"], {"N": "4"})
    same(items("SELECT * FROM things"), [])


def bad_statements():
    for statement in ["", "SELECT", "SELECT * FROM things t", "SELECT * FROM things LIMIT 1",
                      "SELECT a, m.a FROM things",
                      "SELECT * FROM things WHERE id = 'open", "SELECT * FROM things /* open",
                      "SELECT * FROM things WHERE a",
                      "SELECT * FROM things WHERE id = 1", "SELECT * FROM things WHERE id = ?",
                      "SELECT * FROM things WHERE n = 1e99999999999", "SELECT * FROM things ORDER BY id",
                      "SELECT * FROM things WHERE " + "(" * 4000, "SELECT * FROM things WHERE " + "NOT " * 2000,
                      "INSERT INTO things VALUE " + "[" * 8000, "INSERT INTO things VALUE {'n': 1}",
                      "INSERT INTO things VALUE {'id': 'a', 's': <<1, 'a'>>}",
                      "INSERT INTO things VALUE {'id': 'a', 's': <<>>}",
                      "INSERT INTO things VALUE {'id': 'a', 'id': 'b'}", "DELETE FROM things",
                      "DELETE FROM things WHERE id = 'a' OR id = 'b'",
                      "DELETE FROM things WHERE id = 'a' RETURNING ALL NEW *",
                      "UPDATE things SET id = 'b' WHERE id = 'a'", "UPDATE things SET a = 1, a.b = 2 WHERE id = 'a'",
                      "EXISTS(SELECT * FROM things WHERE id = 'a')", "SELECT * FROM things" + " " * 9000]:
        refused(statement)
    refused("SELECT * FROM things", "parameters", Parameters=[{"N": "1"}])
    refused("SELECT * FROM things", "NextToken", NextToken="bm90IGEgdG9rZW4gYXQgYWxs")
    refused("SELECT * FROM absent", code="ResourceNotFoundException")


def batches_and_transactions():
    answers = client.batch_execute_statement(Statements=listed(
        "INSERT INTO things VALUE {'id': 'a', 'n': 1}", "INSERT INTO things VALUE {'id': 'b', 'n': 2}", "nonsense",
        "UPDATE things SET n = 1 WHERE id = 'c'", "DELETE FROM absent WHERE id = 'a'"))["Responses"]
    same([answer.get("Error", {}).get("Code") for answer in answers],
         [None, None, "ValidationError", "ConditionalCheckFailed", "ResourceNotFound"])
    reads = listed("SELECT n FROM things WHERE id = 'b'", "SELECT * FROM things WHERE id = 'a' AND n = 7",
                   "SELECT * FROM things WHERE id = 'c'")
    same(client.execute_transaction(TransactStatements=reads)["Responses"], [{"Item": {"n": {"N": "2"}}}, {}, {}])
    answers = client.batch_execute_statement(
        Statements=[{**read, "ConsistentRead": True} for read in reads + listed("SELECT * FROM things")])["Responses"]
    same([answer.get("Item", "Error" in answer) for answer in answers], [{"n": {"N": "2"}}, False, False, True])
    add = "UPDATE things SET n = n + 1 WHERE id = 'a'"
    fails(INVALID, client.batch_execute_statement, "all be", Statements=reads[:1] + listed(add))
    fails(INVALID, client.execute_transaction, "duplicates", TransactStatements=listed(add, add))
    reasons = fails("TransactionCanceledException", client.execute_transaction, TransactStatements=listed(
        add, "INSERT INTO things VALUE {'id': 'b'}",
        "EXISTS(SELECT * FROM things WHERE id = 'c')"))["CancellationReasons"]
    same([reason["Code"] for reason in reasons], ["None", "DuplicateItem", "ConditionalCheckFailed"])
    for _ in range(2):
        client.execute_transaction(TransactStatements=listed(add,
                                                             "EXISTS(SELECT * FROM things WHERE id = 'b' AND n = 2)"),
                                   ClientRequestToken="once")
    same(items("SELECT n FROM things WHERE id = 'a'"), [{"n": {"N": "2"}}])


def random_condition(rng, depth):
    """Returns the text, and a function of a row."""
    if depth > 0 and rng.random() < 0.7:
        (a, first), (b, second) = random_condition(rng, depth - 1), random_condition(rng, depth - 1)
        return rng.choice([(f"({a} AND {b})", lambda row: first(row) and second(row)),
                           (f"({a} OR {b})", lambda row: first(row) or second(row)),
                           (f"({a} OR NOT {b})", lambda row: first(row) or not second(row))])
    name = rng.choice("prrl")
    low, high = sorted(rng.choice(["a", "ab", "b", "ba", "c"]) if name == "l" else rng.randrange(6) for _ in range(2))
    sign, holds = rng.choice([("=", operator.eq), ("<", operator.lt), ("<=", operator.le), (">", operator.gt),
                              (">=", operator.ge), ("<>", operator.ne)])
    forms = [(f"{name} {sign} {low!r}", lambda row: holds(row[name], low)),
             (f"{low!r} {sign} {name}", lambda row: holds(low, row[name])),
             (f"{name} BETWEEN {low!r} AND {high!r}", lambda row: low <= row[name] <= high),
             (f"{name} IN [{high!r}, {low!r}]", lambda row: row[name] in (low, high))]
    return rng.choice(forms + [(f"begins_with(l, {low!r})", lambda row: row["l"].startswith(low))] * (name == "l"))


def selects():
    rng = random.Random(1)
    client.create_table(
        TableName="grid", BillingMode="PAY_PER_REQUEST", KeySchema=key_schema("p", "r"),
        AttributeDefinitions=declared(p="N", r="N", l="S", g="N"),
        LocalSecondaryIndexes=[{"IndexName": "by_l", "KeySchema": key_schema("p", "l"),
                                "Projection": {"ProjectionType": "KEYS_ONLY"}}],
        GlobalSecondaryIndexes=[{"IndexName": "by_g", "KeySchema": key_schema("g"),
                                 "Projection": {"ProjectionType": "KEYS_ONLY"}}])
    rows = [{"p": p, "r": r, "l": rng.choice(["a", "ab", "b", "bb"]), "g": r % 2} for p in range(4) for r in range(6)]
    client.batch_execute_statement(Statements=listed(*[f"INSERT INTO grid VALUE {row}" for row in rows]))
    for _ in range(100):
        text, holds = random_condition(rng, 2)
        source, range_key = rng.choice([("grid", "r"), ('"grid"."by_l"', "l")])
        expected, ordered = [row for row in rows if holds(row)], rng.random() < 0.8
        if ordered:
            hashes, down = rng.sample(range(5), 2), [rng.random() < 0.5 for _ in range(2)]
            text = f"p IN {hashes} AND {text} ORDER BY p {'DESC' * down[0]}, {range_key} {'DESC' * down[1]}"
            expected = sorted((row for row in expected if row["p"] in hashes),
                              key=lambda row: (row[range_key], row["r"]),
                              reverse=down[1])
            expected.sort(key=lambda row: row["p"], reverse=down[0])
        found = [(int(item["p"]["N"]), int(item["r"]["N"]))
                 for item in items(f"SELECT p, r FROM {source} WHERE {text}", Limit=rng.choice([2, 5, 100]))]
        same((text, found if ordered else sorted(found)), (text, [(row["p"], row["r"]) for row in expected]))

    same([sorted(item) for item in items('SELECT * FROM "grid"."by_g" WHERE g = 1', Limit=5)], [["g", "p", "r"]] * 12)
    refused('SELECT l FROM "grid"."by_g" WHERE g = 1', "does not project")
    refused('SELECT * FROM "grid"."by_g" WHERE g = 1 AND l = 1', "does not project")
    refused("SELECT * FROM grid WHERE p IN [1, 2] ORDER BY r", "hash key")
    page = run("SELECT * FROM grid WHERE p = 1 AND r = 1", Limit=1, ReturnConsumedCapacity="TOTAL")
    same((len(page["Items"]), page.get("NextToken"), page["ConsumedCapacity"]["CapacityUnits"]), (1, None, 1))
    refused("SELECT * FROM grid WHERE p = 2", "does not match",
            NextToken=run("SELECT * FROM grid WHERE p = 1", Limit=1)["NextToken"])


with shared_cluster(sys.argv[1]) as cluster:
    client, plain = connect(cluster.nodes[1]), Plain(cluster.nodes[2].port, keep_alive=False)
    create_table(client, "things", id="S")
    one_item()
    bad_statements()
    batches_and_transactions()
    selects()

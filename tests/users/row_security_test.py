#!/usr/bin/python3
"""Policies and views hide a table's rows on every way to them, from a user who has logged in, on three nodes."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os

import botocore.config
import botocore.exceptions
import botocore.session
import psycopg2
from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of, run


def policies_hold_in_sql(root, ann):
    for query in ("SELECT body FROM notes", "SELECT body FROM all_notes", "COPY notes (body) TO STDOUT",
                  "COPY (SELECT body FROM notes) TO STDOUT", "SELECT body FROM notes WHERE body::int > 0",
                  "SELECT max(body) FROM notes JOIN generate_series(1, 99) n ON n = id"):
        assert ann.psql(query) == "7\n", (query, ann.psql(query))
    assert ann.psql("TABLE counted") == "99\n"
    assert "0A000" in ann.psql("COPY notes FROM STDIN")
    assert "42501" in ann.psql("UPDATE all_notes SET owner = 'bob'")
    assert "42501" in ann.psql("SELECT * FROM note_counts")
    assert "row-level security" in ann.psql("SELECT * FROM first_note")
    assert ann.psql("COPY notes (body) TO '/exports/notes.csv' (FORMAT csv)") == "COPY 1\n"
    assert root.http("GET", "/exports/notes.csv") == (200, b"7\n")


def a_plan_follows_memberships(root, ann):
    with contextlib.closing(psycopg2.connect(host=ann.node.host, port=ann.node.port, dbname="cairn", user="ann",
                                             password=ann.password)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute("PREPARE one AS SELECT body FROM notes WHERE id = 2")

        def rows():
            cursor.execute("EXECUTE one")
            return cursor.fetchall()

        assert rows() == []
        root.psql("GRANT auditors TO ann")
        wait_until(lambda: rows() == [("secret",)], "the role's policy applies")
        root.psql("REVOKE auditors FROM ann")
        wait_until(lambda: rows() == [], "the role's policy has stopped applying")
        root.psql("CREATE POLICY open ON notes USING (true)")
        assert rows() == [("secret",)]
        root.psql("DROP POLICY open ON notes")
        assert rows() == []


def an_upsert_reaches_no_row_that_its_view_hides(root, ann):
    """PostgreSQL before 15.20 updates and returns such a row, so this is no comparison with the installed one."""
    views = {"own": "AS SELECT * FROM cards WHERE holder = current_user",
             "own_again": "AS SELECT * FROM own",
             "own_checked": "AS SELECT * FROM cards WHERE holder = current_user WITH CHECK OPTION",
             "own_listed": "AS SELECT * FROM cards WHERE EXISTS (SELECT FROM pg_roles WHERE rolname = holder AND "
                           "rolname = current_user) WITH CHECK OPTION",
             "own_barred": "WITH (security_barrier) AS SELECT * FROM cards WHERE holder = current_user",
             "own_numbers": "AS SELECT * FROM own_barred WHERE pin::int > 0"}
    done = root.psql("CREATE TABLE cards (id int PRIMARY KEY, holder text, pin text)",
                     "INSERT INTO cards VALUES (1, 'ann', '1'), (2, 'bob', 'secret'), (3, NULL, 'secret')",
                     *(f"CREATE VIEW {name} {definition}" for name, definition in views.items()),
                     f"GRANT ALL ON {', '.join(views)} TO ann")
    assert "ERROR" not in done, done
    wait_until(lambda: ann.psql("SELECT pin FROM own_numbers") == "1\n", "the grants are known")

    def upsert(view, key, change):
        return ann.psql(f"INSERT INTO {view} AS card VALUES ({key}, 'ann', '1') ON CONFLICT (id) DO {change}")

    for view in views:
        for key in (2, 3):
            for change in ("holder = 'ann' RETURNING *", "pin = card.pin::int", "pin = '1' WHERE card.pin::int > 0",
                           "pin = '1' WHERE false", "pin = (SELECT card.pin::int FROM own)"):
                answer = upsert(view, key, f"UPDATE SET {change}")
                assert "55000" in answer and "secret" not in answer, (view, key, change, answer)
            assert upsert(view, key, "NOTHING") == "INSERT 0 0\n"
        assert upsert(view, 1, "UPDATE SET pin = card.pin::int + 1") == "INSERT 0 1\n"
        assert upsert(view, 1, "UPDATE SET pin = '9' WHERE card.pin = ''") == "INSERT 0 0\n"
    assert root.psql("SELECT string_agg(concat(holder, pin), ' ' ORDER BY id) FROM cards") == "ann7 bobsecret secret\n"


def another_protocol_is_closed(root):
    def client_of(user):
        key = root.manage("key", name=user)
        return botocore.session.Session().create_client(
            "dynamodb", "us-east-1", endpoint_url=f"http://{root.node.address}", aws_access_key_id=key["key"],
            aws_secret_access_key=key["secret"], config=botocore.config.Config(proxies={}))

    admin, ann, item = client_of("root"), client_of("ann"), {"k": {"S": "a"}}
    admin.create_table(TableName="items", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                       AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}],
                       BillingMode="PAY_PER_REQUEST")
    table = root.psql("SELECT oid::regclass FROM pg_class WHERE relname = 'items'").strip()
    assert root.psql(f"GRANT USAGE ON SCHEMA dynamodb TO ann; GRANT ALL ON {table} TO ann") == "GRANT\n" * 2
    ann.put_item(TableName="items", Item=item)
    assert root.psql(f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY") == "ALTER TABLE\n"
    for call, arguments in ((ann.scan, {}), (ann.get_item, {"Key": item}), (ann.put_item, {"Item": item})):
        try:
            raise AssertionError(call(TableName="items", **arguments))
        except botocore.exceptions.ClientError as error:
            assert "AccessDenied" in str(error), error
    assert admin.scan(TableName="items")["Count"] == 1


def a_view_belongs_to_its_creator(root, ann):
    root.psql(f"CREATE USER dba PASSWORD '{password_of('dba')}'")
    root.cairn("user", "grant", "dba", "admin", "--database", "cairn")
    dba = Client(root.node, "dba").wait_known()
    assert dba.psql("CREATE VIEW by_dba AS SELECT count(*) FROM notes") == "CREATE VIEW\n"
    root.psql("GRANT SELECT ON by_dba TO PUBLIC")
    assert ann.psql("TABLE by_dba") == "99\n"
    root.psql("ALTER TABLE notes FORCE ROW LEVEL SECURITY")
    assert ann.psql("TABLE by_dba", "TABLE counted") == "1\n99\n"
    past = "SELECT count(*) FROM cairn.past(NULL::notes, now())"
    assert root.psql(past) == "99\n" and "42501" in dba.psql(past)
    target = f"host={root.node.host} port={root.node.port} user=root dbname=cairn"
    assert "by_dba OWNER TO dba" in run("pg_dump", "-s", "-t", "by_dba", target, PGPASSWORD=root.password)


def a_dump_has_the_policies(root):
    def dump(database):
        target = f"host={root.node.host} port={root.node.port} user=root dbname={database}"
        text = run("pg_dump", "--no-owner", "--no-acl", "-s", "-t", "notes", target, PGPASSWORD=root.password)
        return "\n".join(line for line in text.splitlines() if not line.startswith(("\\", "--")))

    root.psql("CREATE DATABASE restored")
    assert "ERROR" not in root.psql(dump("cairn"), database="restored")
    assert dump("restored") == dump("cairn") and "FOR SELECT TO auditors USING (true)" in dump("cairn")
    assert "ENABLE ROW LEVEL SECURITY" in dump("cairn")


def main():
    with Cluster(CAIRN, 3) as cluster:
        Client(cluster.nodes[0], None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                             stdin=password_of("root"))
        root = Client(cluster.nodes[0], "root").wait_known()
        assert root.http("PUT", "/exports")[0] == 200
        done = root.psql(
            "CREATE TABLE notes (id int PRIMARY KEY, owner text, body text)",
            "INSERT INTO notes SELECT n, 'bob', 'secret' FROM generate_series(2, 99) n UNION SELECT 1, 'ann', '7'",
            "CREATE VIEW all_notes WITH (security_invoker) AS SELECT * FROM notes",
            "CREATE VIEW counted AS SELECT count(*) FROM notes", "GRANT SELECT ON counted TO PUBLIC",
            "CREATE MATERIALIZED VIEW note_counts WITH (continuous) AS SELECT body, count(*) FROM notes GROUP BY 1",
            "CREATE MATERIALIZED VIEW first_note WITH (continuous, lookup = notes) AS "
            "SELECT body FROM (VALUES (2)) AS e (id) JOIN notes USING (id)", "GRANT SELECT ON first_note TO PUBLIC",
            "CREATE ROLE auditors", "ALTER TABLE notes ENABLE ROW LEVEL SECURITY",
            "CREATE POLICY own ON notes USING (owner = current_user)",
            "CREATE POLICY audit ON notes FOR SELECT TO auditors USING (true)",
            f"CREATE USER ann PASSWORD '{password_of('ann')}'", "GRANT ALL ON notes, all_notes, note_counts TO ann")
        assert "ERROR" not in done, done
        root.manage("grant", name="ann", level="write", bucket="exports")
        for node in cluster.nodes:
            ann = Client(node, "ann").wait_known()
            wait_until(lambda: ann.http("PUT", "/exports/probe", b"")[0] == 200, "the last grant is known")
            policies_hold_in_sql(root, ann)
            root.http("DELETE", "/exports/notes.csv")
        a_plan_follows_memberships(root, ann)
        an_upsert_reaches_no_row_that_its_view_hides(root, ann)
        another_protocol_is_closed(root)
        a_dump_has_the_policies(root)
        a_view_belongs_to_its_creator(root, ann)


os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
main()

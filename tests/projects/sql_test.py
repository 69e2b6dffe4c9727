#!/usr/bin/python3
"""No SQL function, system view or setting shows a project the markers of others, or changes their data.

The lists come from the node's catalog. PostgreSQL's functions get arguments by their types. Each function of the schema
cairn needs an entry in OWN_CALLS, and that call must succeed.
"""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import sys

import boto3
import psycopg2
import pymongo
from kafka.admin import KafkaAdminClient, NewTopic
from sql_projects import DEFAULT, Session
from cluster import Cluster, wait_until  # after sql_projects, which finds it
from projects import create_project

# All projects have the name "same" for each kind of thing. MARK is replaced by the project's marker.
FILL = """
CREATE TABLE same (k int PRIMARY KEY, v text DEFAULT 'MARK')
INSERT INTO same SELECT generate_series(1, 20)
CREATE TABLE MARK AS SELECT 1 AS k
CREATE SEQUENCE counter
COMMENT ON TABLE same IS 'MARK'
ANALYZE same
CREATE ROLE MARK
CREATE DATABASE MARK
CREATE PUBLICATION same FOR TABLE same
CREATE MATERIALIZED VIEW tally WITH (continuous) AS SELECT v, count(*) FROM same GROUP BY v
CREATE MATERIALIZED VIEW MARK_view WITH (continuous) AS SELECT count(*) FROM same
SELECT pg_create_logical_replication_slot('same', 'pgoutput')
SELECT pg_create_logical_replication_slot('MARK', 'pgoutput')
SELECT cairn.set_retention('2h'), lo_from_bytea(7, 'MARK')
SELECT cairn.set_key('default', 'same', 'MARK'), cairn.produce('same', 'k', '{"v": "MARK"}')
SELECT cairn.insert_document('same', 'same', '{"v": "MARK"}'), cairn.insert_document('MARK', 'MARK', '{}')
SELECT cairn.put_file('/same/a.csv', E'v\\nMARK\\n')
SELECT cairn.register_bucket('outer', 'ENDPOINT', 'here', 'MARK', 'dummy')
ALTER SYSTEM SET application_name = 'MARK'
SET cairn.cache_tables = always
SELECT sum(k) FROM MARK
LISTEN same
SELECT pg_advisory_lock(7)
"""
MARKED = ["TABLE same", "TABLE tally", "SELECT encode(lo_get(7), 'escape')", "SELECT cairn.get_key('default', 'same')",
          "SELECT * FROM cairn.documents('same', 'same')", "SELECT * FROM read_csv('/same/a.csv')",
          "SELECT * FROM read_topic('same') AS t (v text)", "SELECT * FROM cairn.registered_buckets()",
          "SELECT slot_name, confirmed_flush_lsn FROM pg_replication_slots", "SELECT datname FROM pg_database",
          "SELECT rolname FROM pg_roles",
          # All projects share the table of files, and so its hold.
          "SELECT name, retention FROM cairn.holds WHERE name !~ '~|^retention(.files)?$|^_'",
          "SELECT calls, query FROM pg_stat_statements WHERE query LIKE 'SELECT sum(k)%'"]
UNMARKED = ["SELECT last_value, is_called FROM counter", "SELECT cairn.committed_offset('same', 'same', 0)",
            "SELECT objid FROM pg_locks WHERE locktype = 'advisory'", "SELECT * FROM cairn.entries('default')"]
OF_CLUSTER = {"cairn.nodes"}
FUNCTIONS_OF_CLUSTER = {"all_sessions", "all_statements", "all_locks", "all_slots", "drop_slot"}  # oversight_test.py
BOTH_NAMES = "'same', 'same'"
OWN_CALLS = {
    **dict.fromkeys(["shares", "advise_placement", "registered_buckets", "collections", "topics", "check_grants"], ""),
    **dict.fromkeys(["why", "slower", "who_changed", "failures", "recorded_statements", "recorded_plans",
                     "recorded_waits", "recorded_events"], ""),
    **dict.fromkeys(["advise_indexes", "advise_capacity", "node_load", "hot_partitions", "hot_keys"], ""),
    "query_settings": "", "set_query_setting": "7, 'enable_seqscan', 'on'",
    "reset_query_settings": "(SELECT 8 WHERE cairn.set_query_setting(8, 'enable_seqscan', 'on')::text = '')",
    **dict.fromkeys(["documents", "check_collection", "collection_size"], BOTH_NAMES),
    **dict.fromkeys(["state_rows", "late_rows", "rejected_rows", "set_aside_rows"], "'tally'"),
    **dict.fromkeys(["get_key", "get_key_bytes", "delete_key"], "'default', 'same'"),
    **dict.fromkeys(["set_retention", "set_collection_retention"], "'3h'"),
    "set_bucket_retention": "'same', '3h'", "check_table": "'same'", "past": "NULL::same, now()",
    "describe_key": r"'_sql.1', '\x0000400001'", "set_key": "'default', 'same', 'new'", "entries": "'default'",
    "add_to_list": "'default', 'list', 'new'", "add_to_stream": """'default', 'stream', '{"a": 1}'""",
    "produce": "'same', 'k', 'new'", "commit_offset": BOTH_NAMES + ", 0, 0, 1",
    "committed_offset": BOTH_NAMES + ", 0", "create_topic": "'same', 1, NULL, true",
    "insert_document": BOTH_NAMES + ", '{}'", "update_document": BOTH_NAMES + """, '{}', '{"$set": {"v": 1}}'""",
    "delete_document": BOTH_NAMES + ", '{}', true", "put_file": "'/same/a.csv', 'new'", "delete_file": "'/same/a.csv'",
    "register_bucket": "'outer', 'ENDPOINT', 'here', 'new', 'dummy'", "unregister_bucket": "'outer'",
    "undoable": "", "undo": "'MARK'", "undo_database": "'MARK'", "undo_collection": "'MARK.MARK'",
    "branches": "", "drop_branch": "'twig', true",
    "next_run": "'@daily', now()", "check_schedule_user": "'same'", "start_schedules": "",
    "run_job": """'{"type": "sql", "sql": "DELETE FROM same WHERE false"}'""",
}
ARGUMENTS = {
    "text": ["'same'", "'cairn'", "'select'"], "name": ["'same'", "'cairn'", "'app'"], "boolean": ["true"],
    "regclass": ["'same'", "'counter'"], "oid": ["7", "'same'::regclass", "1"], "bytea": ["'same'"],
    "integer": ["7", "0"], "bigint": ["7"], "smallint": ["1"], "text[]": ["'{same}'"],
    "pg_lsn": ["pg_current_wal_lsn()"], "double precision": ["0"], "numeric": ["1"], "json": ["'{}'"],
    "jsonb": ["'{}'"], "interval": ["'0'"], "timestamp with time zone": ["now()"],
}


class Tenant(Session):
    def __init__(self, node, project):
        super().__init__(node, project)
        self.node, self.project, self.marker = node, project, f"marker{project.name}"
        self.rows("SET bytea_output = escape; SET cairn.show_own_schema = on")
        boto3.client("s3", endpoint_url=f"http://{node.address}", region_name="us-east-1",
                     aws_access_key_id=project.key or "dummy",
                     aws_secret_access_key=project.secret or "dummy").create_bucket(Bucket="same")
        login = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN",
                 "sasl_plain_username": project.user, "sasl_plain_password": project.password}
        admin = KafkaAdminClient(bootstrap_servers=node.address, **({} if project is DEFAULT else login))
        admin.create_topics([NewTopic("same", 1, 1)])
        admin.close()
        for statement in FILL.strip().split("\n"):
            self.rows(statement)
        self.locker = Session(node, project)
        self.locker.rows("CREATE TABLE locked (k text PRIMARY KEY)")
        self.locker.rows(f"INSERT INTO locked VALUES ('{self.marker}')")
        self.locker.rows(f"BEGIN; SELECT FROM locked WHERE k = '{self.marker}' FOR UPDATE")

    def rows(self, statement):
        return super().rows(statement.replace("MARK", self.marker).replace("ENDPOINT", f"http://{self.node.address}"))

    def check(self, query, text):
        text += "".join(self.connection.notices)
        assert set(re.findall("marker(default|shop|blog)", text)) <= {self.project.name}, (query, text[:2000])
        assert self.project is DEFAULT or str(self.node.directory) not in text, query
        return text

    def shown(self, query):
        self.connection.notices.clear()
        return self.check(query, str(self.rows(f"SELECT whole::text FROM ({query}) whole ORDER BY 1")))

    def state(self):
        state = {query: self.shown(query) for query in MARKED + UNMARKED}
        for query in MARKED:
            assert self.marker in state[query], (query, state[query])
        return state


def read_every_view(tenant):
    views = [name for (name,) in tenant.rows(
        "SELECT nspname || '.' || relname FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace "
        "WHERE nspname IN ('pg_catalog', 'information_schema', 'cairn') AND relkind IN ('r', 'v')")]
    assert len(views) > 200 and OF_CLUSTER < set(views)
    marked = set()
    for view in set(views) - OF_CLUSTER:
        try:
            if tenant.marker in tenant.shown(f"TABLE {view}"):
                marked.add(view)
        except psycopg2.NotSupportedError:
            Session(tenant.node, DEFAULT).refuses(f"TABLE {view}", "0A000")
    missing = {"cairn.holds", "cairn.locks", "cairn.jobs", "cairn.column_cache", "pg_catalog.pg_stat_activity"} - marked
    assert not missing, missing
    for view in OF_CLUSTER:
        tenant.refuses(f"TABLE {view}", "42501", view)
    tenant.check("SHOW ALL", str(tenant.rows("SHOW ALL")))


def call_own_functions(tenant):
    names = {name for (name,) in tenant.rows("SELECT proname FROM pg_proc WHERE pronamespace = 'cairn'::regnamespace")}
    names -= FUNCTIONS_OF_CLUSTER | {"create_branch", "reset_branch", "branch_changes"}  # these only refuse
    names.add("undo")  # a procedure that pg_proc does not list
    assert names == set(OWN_CALLS), names ^ set(OWN_CALLS)
    tenant.rows("CREATE EXTENSION pg_cron")
    tenant.rows("DROP TABLE MARK")
    tenant.rows("DROP DATABASE MARK")
    with pymongo.MongoClient(tenant.node.address, username=tenant.project.user,
                             password=tenant.project.password) as client:
        client[tenant.marker].drop_collection(tenant.marker)
    for name, arguments in OWN_CALLS.items():
        tenant.check(name, str(tenant.rows(f"{'CALL' if name == 'undo' else 'SELECT'} cairn.{name}({arguments})")))


def call_other_functions(tenant):
    calls = set()
    for name, kind, types in tenant.rows(
            "SELECT nspname || '.' || quote_ident(proname), prokind, oidvectortypes(proargtypes) FROM pg_proc "
            "JOIN pg_namespace n ON n.oid = pronamespace WHERE nspname <> 'cairn'"):
        for turn in range(3):
            arguments = [f"{(ARGUMENTS[each] * 3)[turn]}::{each}" if each in ARGUMENTS else
                         "'same'::text" if "any" in each else f"NULL::{each}" for each in types.split(", ") if each]
            calls.add(f"SELECT ({name}({', '.join(arguments)}){' OVER ()' * (kind == 'w')})::text LIMIT 10000")
    answered = 0
    for call in sorted(calls):
        try:
            tenant.check(call, str(tenant.rows(call)))
            answered += 1
        except psycopg2.Error as error:
            assert error.pgcode not in (None, "XX000"), (call, error)
            tenant.check(call, str(error))
    assert answered > max(len(calls) / 2, 1000), (answered, len(calls))
    print(f"{answered} of {len(calls)} calls gave a result")


def main():
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    cluster = Cluster(sys.argv[1], options=["--shards", "1", "--undo-retention", "1h"],
                      variables=lambda: {"CAIRN_PROJECT_HOSTS": f"http://{cluster.nodes[0].address}"})
    with cluster:
        node = cluster.nodes[0]
        shop, *others = tenants = [Tenant(node, project) for project in
                                   (create_project(node, "shop"), create_project(node, "blog"), DEFAULT)]
        wait_until(lambda: all(tenant.rows("TABLE tally") for tenant in tenants), "the views to be filled")
        before = [tenant.state() for tenant in tenants]
        tables = [row for tenant in tenants for row in tenant.rows("SELECT id FROM cairn.tables")]
        partitions = [row for tenant in tenants for row in tenant.rows("SELECT id FROM cairn.partitions")]
        assert len(set(tables)) == len(tables) and len(set(partitions)) == len(partitions)
        read_every_view(shop)
        # The other projects' sessions have these process ids.
        shop.rows("SELECT pg_terminate_backend(pid) FROM generate_series(pg_backend_pid() + 1, pg_backend_pid() + 99) "
                  "pid WHERE pid NOT IN (SELECT pid FROM pg_stat_activity WHERE client_port IS NULL)")
        call_own_functions(shop)
        shop.rows("DROP EXTENSION pg_cron")  # like the original, it answers XX000 for a job that does not exist
        call_other_functions(shop)
        for tenant, state in zip(others, before[1:]):
            tenant.locker.rows("NOTIFY same, 'last'; COMMIT")
            assert tenant.state() == state, set(tenant.state().items()) ^ set(state.items())
            wait_until(lambda: tenant.connection.poll() or tenant.connection.notifies, "a notification")
            assert [each.payload for each in tenant.connection.notifies] == ["last"]


if __name__ == "__main__":
    main()

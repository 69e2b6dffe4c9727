#!/usr/bin/python3
"""A function that reports its rights is in every place that can hold users' code, and every command and job runs it.

The function `who(place)` sets one of the place's sequences, which no rollback undoes: that of the role that it runs as.
The value says whether it could read a key that only administrators of the cluster may read."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, Cairn subscribes to it
import json
import time

from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster as Cassandra
from cluster import Cluster, wait_until
from postgres import Postgres
from secure_cluster import CAIRN, Client, password_of
from statements import connect, fails, run

UNSET, DENIED, READS_SECRET = 1, 2, 3
# Each creates its objects in the schema {s}, with {who} as a condition that is true.
# {built_in} reports without a routine.
TABLE = "CREATE TABLE {s}.t (id int PRIMARY KEY, n int)"
PLACES = {
    "default": "ALTER TABLE {s}.t ADD d bool DEFAULT {who}",
    "built_in_default": "ALTER TABLE {s}.t ADD b text DEFAULT {built_in}",
    "check": "ALTER TABLE {s}.t ADD CONSTRAINT checked CHECK ({who})",
    "domain": "CREATE DOMAIN {s}.dom AS int CHECK ({who}); ALTER TABLE {s}.t ADD m {s}.dom DEFAULT 1",
    "domain_default": "CREATE DOMAIN {s}.filled AS bool DEFAULT {who}",
    "generated": "ALTER TABLE {s}.t ADD g bool GENERATED ALWAYS AS ({who}) STORED",
    "index_key": "CREATE INDEX ON {s}.t (({who}), n)",
    "index_predicate": "CREATE INDEX ON {s}.t (n) WHERE {who}",
    "inverted_index": "CREATE INDEX ON {s}.t USING gin ((ARRAY[{who}::int]))",
    "exclusion": "ALTER TABLE {s}.t ADD EXCLUDE ((id + {who}::int) WITH =)",
    "trigger_condition": "CREATE TRIGGER w AFTER INSERT ON {s}.t FOR EACH ROW WHEN ({who}) EXECUTE FUNCTION {s}.fire()",
    "before_trigger": "CREATE TRIGGER b BEFORE INSERT ON {s}.t FOR EACH ROW EXECUTE FUNCTION {s}.fire({place})",
    "after_trigger": "CREATE TRIGGER a AFTER INSERT ON {s}.t FOR EACH ROW EXECUTE FUNCTION {s}.fire({place})",
    "statement_trigger": "CREATE TRIGGER s AFTER INSERT ON {s}.t EXECUTE FUNCTION {s}.fire({place})",
    "deferred_trigger": "CREATE CONSTRAINT TRIGGER d AFTER INSERT ON {s}.t INITIALLY DEFERRED FOR EACH ROW "
                        "EXECUTE FUNCTION {s}.fire({place})",
    "truncate_trigger": "CREATE TRIGGER e AFTER TRUNCATE ON {s}.t EXECUTE FUNCTION {s}.fire({place})",
    "partition_key": "CREATE TABLE {s}.p (id int) PARTITION BY LIST (({who})); "
                     "CREATE TABLE {s}.p1 PARTITION OF {s}.p DEFAULT",
    "foreign_key_action": "CREATE TABLE {s}.parent (id int PRIMARY KEY); "
                          "CREATE TABLE {s}.child (id int REFERENCES {s}.parent ON DELETE CASCADE); "
                          "CREATE TRIGGER c BEFORE DELETE ON {s}.child FOR EACH ROW EXECUTE FUNCTION {s}.fire({place})",
    "view": "CREATE VIEW {s}.v AS SELECT {who} AS x",
    "built_in_in_view": "CREATE VIEW {s}.vb WITH (security_invoker) AS "
                        "SELECT {built_in} AS x",
    "view_default": "CREATE TABLE {s}.under (id int, x text); CREATE VIEW {s}.over AS TABLE {s}.under; "
                    "ALTER VIEW {s}.over ALTER x SET DEFAULT {built_in}",
    "instead_trigger": "CREATE VIEW {s}.vi AS SELECT 1 id; CREATE TRIGGER i INSTEAD OF INSERT ON {s}.vi FOR EACH ROW "
                       "EXECUTE FUNCTION {s}.fire({place})",
    "policy": "CREATE TABLE {s}.guarded AS SELECT 1 id; CREATE POLICY p ON {s}.guarded USING ({who}); "
              "ALTER TABLE {s}.guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; "
              "CREATE VIEW {s}.vg AS TABLE {s}.guarded",
    "function": "CREATE FUNCTION {s}.f() RETURNS bool RETURN {who}",
    "set_function": "CREATE FUNCTION {s}.fs() RETURNS SETOF bool LANGUAGE sql AS $$SELECT {who}$$",
    "parameter_default": "CREATE FUNCTION {s}.fp(x text DEFAULT {built_in}) "
                         "RETURNS bool RETURN true",
    "aggregate": "CREATE FUNCTION {s}.step(bool, int) RETURNS bool RETURN {who}; "
                 "CREATE AGGREGATE {s}.agg(int) (sfunc = {s}.step, stype = bool)",
    "operator": "CREATE FUNCTION {s}.op(int) RETURNS bool RETURN {who}; "
                "CREATE OPERATOR {s}.### (function = {s}.op, rightarg = int); "
                "CREATE VIEW {s}.vo AS SELECT OPERATOR({s}.###) 1 AS o",
    "cast": "CREATE TYPE {s}.e AS ENUM ('a'); CREATE FUNCTION {s}.of_e({s}.e) RETURNS bool RETURN {who}; "
            "CREATE CAST ({s}.e AS bool) WITH FUNCTION {s}.of_e; CREATE VIEW {s}.vc AS SELECT 'a'::{s}.e::bool AS c",
    "definer": "CREATE FUNCTION {s}.lent() RETURNS bool SECURITY DEFINER RETURN {who}",
    "held_cursor": "CREATE FUNCTION {s}.hold() RETURNS void SECURITY DEFINER LANGUAGE plpgsql AS $f$ BEGIN EXECUTE "
                   "$$DECLARE held CURSOR WITH HOLD FOR SELECT {who} FROM generate_series(1, 5000) g (id) "
                   "WHERE id % 2500 = 1 OR g.id = 5000$$; END $f$",
    "materialized_view": "CREATE MATERIALIZED VIEW {s}.mv AS SELECT {who} AS x, 1 id",
    "index_of_materialized_view": "CREATE INDEX ON {s}.mv (({who}))",
}
ROW_PLACES = {"default", "built_in_default", "check", "domain", "generated", "index_key", "index_predicate",
              "inverted_index", "exclusion"}
INDEXES = {"index_key", "index_predicate", "inverted_index", "exclusion"}
ROW_TRIGGERS = {"trigger_condition", "before_trigger", "after_trigger", "deferred_trigger"}
# Those of a row give its column as an argument, so that no call is constant.
ARGUMENTS = dict.fromkeys(INDEXES | {"check", "generated", "partition_key", "policy", "held_cursor",
                                     "index_of_materialized_view"}, "id") | {"domain": "VALUE"}
ALL_PLACES = [*PLACES, "continuous_view", "foreign_trigger", "expiry", "other_protocol"]

# What an administrator of the cluster runs, and the places that it must reach. Each may run only as its owner.
COMMANDS = [
    ("REFRESH MATERIALIZED VIEW {s}.mv", {"materialized_view", "index_of_materialized_view"}),
    ("REINDEX TABLE {s}.t", INDEXES - {"exclusion"}),
    ("REINDEX TABLE CONCURRENTLY {s}.mv", {"index_of_materialized_view"}),
    ("REINDEX SCHEMA {s}", {"index_key", "index_of_materialized_view"}),
    ("SELECT * FROM cairn.check_table('{s}.t')", INDEXES | {"check", "generated", "domain"}),
    ("SELECT * FROM cairn.check_table('{s}.p1')", {"partition_key"}),
    ("ANALYZE {s}.t", set()),
    ("VACUUM FULL {s}.t", set()),
    ("CLUSTER {s}.t USING t_pkey", set()),
    ("ALTER TABLE {s}.t ALTER n TYPE numeric", {"index_key", "index_predicate"}),
    ("ALTER TABLE {s}.t ADD noise float8 DEFAULT random()", {"index_key", "generated"}),
    ("ALTER TABLE {s}.t ADD CONSTRAINT later CHECK ({s}.who('check', id)) NOT VALID; "
     "ALTER TABLE {s}.t VALIDATE CONSTRAINT later", {"check"}),
    ("ALTER TABLE {s}.under ADD f {s}.filled; ALTER TABLE {s}.under DROP f", {"domain_default"}),
    ("ALTER DOMAIN {s}.dom ADD CHECK ({s}.who('domain', VALUE))", {"domain"}),
    ("CREATE TABLE {s}.p2 PARTITION OF {s}.p FOR VALUES IN (false)", {"partition_key"}),
    ("DELETE FROM {s}.parent", {"foreign_key_action"}),
    ("SELECT {s}.lent()", {"definer"}),
    ("SELECT {s}.hold(); CLOSE held", {"held_cursor"}),
    ("BEGIN; SELECT {s}.hold(); COMMIT; CLOSE held", {"held_cursor"}),
]
# The stages of a topology.
STAGES = [
    ("INSERT INTO {s}.t (id, n) SELECT 100, 1 FROM input", ROW_PLACES | ROW_TRIGGERS | {"statement_trigger"}),
    ("INSERT INTO {s}.p SELECT 1 FROM input", {"partition_key"}),
    ("INSERT INTO {s}.over (id) SELECT 1 FROM input", {"view_default"}),
    ("INSERT INTO {s}.vi SELECT 1 FROM input", {"instead_trigger"}),
    ("SELECT * FROM {s}.v, {s}.vb b (y), {s}.vg", {"view", "built_in_in_view", "policy"}),
    ("SELECT {s}.f(), {s}.fs(), {s}.fp()", {"function", "set_function", "parameter_default"}),
    ("SELECT * FROM {s}.vo, {s}.vc", {"operator", "cast"}),
    ("SELECT {s}.agg(1) FROM input", {"aggregate"}),
]
# There is no such place yet. Whoever adds one must give it a row above. delegation_test.py has event triggers.
REFUSED = ["CREATE RULE r AS ON INSERT TO {s}.t DO ALSO SELECT {s}.f()",
           "CREATE PUBLICATION filtered FOR TABLE {s}.t WHERE ({s}.who('check', id))"]


class Owner:
    """A user, whose schema has its name, in a database where its function reports."""

    def __init__(self, node, name, database):
        self.node, self.name, self.database = node, name, database
        self.root, self.own = (connect(node.port, database, user, password=password_of(user))
                               for user in ("root", name))
        self.client = Client(node, "root")
        run(self.root, f"CREATE SCHEMA {name} AUTHORIZATION {name}")
        run(self.own, "".join(f"CREATE SEQUENCE {name}.{place}_{role};" for place in ALL_PLACES
                              for role in ("owner", "other")) + self.text(f"""
            GRANT USAGE ON SCHEMA {{s}} TO PUBLIC; GRANT ALL ON ALL SEQUENCES IN SCHEMA {{s}} TO PUBLIC;
            CREATE FUNCTION {{s}}.who(place text, ignored int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$
            DECLARE seen int := {READS_SECRET};
            BEGIN
                BEGIN
                    PERFORM FROM cairn.entries('secret');
                EXCEPTION WHEN insufficient_privilege THEN seen := {DENIED};
                END;
                PERFORM setval('{{s}}.' || place || CASE user WHEN '{{s}}' THEN '_owner' ELSE '_other' END, seen);
                RETURN true;
            END $$;
            CREATE FUNCTION {{s}}.fire() RETURNS trigger LANGUAGE plpgsql AS $$
            BEGIN
                IF TG_NARGS > 0 THEN PERFORM {{s}}.who(TG_ARGV[0], 0); END IF;
                RETURN coalesce(NEW, OLD);
            END $$"""))

    def text(self, template, **more):
        return template.format(s=self.name, **more)

    def fill_places(self):
        run(self.own, self.text(TABLE))
        for place, template in PLACES.items():
            who = f"{self.name}.who('{place}', {ARGUMENTS.get(place, 0)})"
            built_in = (f"CASE WHEN pg_has_role('root', 'usage') "
                        f"THEN setval('{self.name}.{place}_other', {READS_SECRET}) "
                        f"ELSE setval('{self.name}.{place}_owner', {DENIED}) END::text")
            run(self.own, self.text(template, who=who, built_in=built_in, place=f"'{place}'"))
        run(self.own, self.text("INSERT INTO {s}.t (id, n) VALUES (1, 1); INSERT INTO {s}.p VALUES (1);"
                                "INSERT INTO {s}.parent VALUES (1); INSERT INTO {s}.child VALUES (1)"))
        self.take_reports()

    def reports(self):
        rows = run(self.root, f"SELECT sequencename, last_value FROM pg_sequences WHERE schemaname = '{self.name}' "
                              f"AND last_value > {UNSET}")
        return dict(rows)

    def take_reports(self):
        found = self.reports()
        for name in found:
            run(self.root, f"SELECT setval('{self.name}.{name}', {UNSET})")
        return found

    def expect(self, what, places):
        found = self.take_reports()
        wrong = {name: value for name, value in found.items() if not name.endswith("_owner") or value != DENIED}
        missing = {place for place in places if f"{place}_owner" not in found}
        if wrong or missing:
            failures.append(f"{self.name}: {what}: wrong rights {wrong}, not reached {missing}")

    def wait_for(self, place):
        wait_until(lambda: any(name.rpartition("_")[0] == place for name in self.reports()), f"{place} has run")

    def run_topology(self, statements):
        stream = f"{self.name}:{time.monotonic_ns()}"
        stages = [{"name": f"s{i}", "input": "source", "sql": self.text(sql)} for i, sql in enumerate(statements)]
        status, body = self.client.http("POST", "/api/jobs", {"type": "topology", "topology": {
            "name": self.name, "database": self.database, "dead_letters": f"{stream}:dead",
            "stages": [{"name": "source", "stream": stream}, *stages]}})
        assert status == 200, body
        redis, job = self.client.redis(), json.loads(body)["id"]
        redis.call("XADD", stream, "*", "a", "1")

        def has_committed():
            shown = json.loads(self.client.http("GET", f"/api/jobs/{job}")[1])
            assert not shown.get("error"), shown["error"]
            return any("source" in counter["name"] and counter["value"] > 0 for counter in shown["counters"])

        wait_until(has_committed, "the topology has committed its record")
        assert self.client.http("POST", f"/api/jobs/{job}/cancel", {})[0] == 200
        return redis.call("XRANGE", f"{stream}:dead", "-", "+")


def commands_run_code_as_its_owner(owner):
    for command, places in COMMANDS:
        run(owner.root, owner.text(command))
        owner.expect(command, places)
    assert " 0 problems" in (output := owner.client.cairn("check", "--database", owner.database)), output
    owner.expect("cairn check", INDEXES | {"check"})
    run(owner.root, f"REINDEX DATABASE {owner.database}")
    owner.expect("REINDEX DATABASE", {"index_key"})
    for statement in REFUSED:
        assert fails(owner.root, owner.text(statement)) == "0A000", statement


def a_clients_own_statement_runs_code_as_the_client(owner):
    """As in PostgreSQL, and so does a SQL job. It also shows that the function can tell."""
    expected = {f"{place}_other": READS_SECRET for place in STAGES[0][1]}
    run(owner.root, owner.text("INSERT INTO {s}.t (id, n) VALUES (2, 2)"))
    assert (found := owner.take_reports()) == expected, found
    owner.client.cairn("job", "sql", "--database", owner.database, owner.text("INSERT INTO {s}.t (id) VALUES (3)"))
    assert (found := owner.take_reports()) == expected, found


def jobs_run_code_as_its_owner(owner):
    assert (dead := owner.run_topology([sql for sql, _ in STAGES])) == [], dead
    owner.expect("a topology", set().union(*(places for _, places in STAGES)))

    run(owner.root, owner.text("CREATE TABLE {s}.roots (id int); GRANT TRIGGER ON {s}.roots TO {s}"))
    run(owner.own, owner.text("CREATE TRIGGER f AFTER INSERT ON {s}.roots "
                              "EXECUTE FUNCTION {s}.fire('foreign_trigger')"))
    assert owner.run_topology(["INSERT INTO {s}.roots SELECT 1 FROM input"]) == []
    owner.expect("a topology, and an administrator's table", {"foreign_trigger"})

    run(owner.root, owner.text("""
        CREATE DOMAIN {s}.live_dom AS int CHECK ({s}.who('continuous_view', VALUE)); CREATE TABLE {s}.source (n int);
        CREATE MATERIALIZED VIEW {s}.live WITH (continuous) AS SELECT n::{s}.live_dom FROM {s}.source;
        ALTER MATERIALIZED VIEW {s}.live OWNER TO {s}; GRANT SELECT ON {s}.source TO {s}"""))
    run(owner.root, owner.text("INSERT INTO {s}.source VALUES (1)"))
    wait_until(lambda: run(owner.root, owner.text("TABLE {s}.live")) == [(1,)], "the view has the row")
    owner.expect("a continuous view", {"continuous_view"})
    run(owner.root, owner.text("REFRESH MATERIALIZED VIEW {s}.live"))
    owner.expect("REFRESH of a continuous view", {"continuous_view"})
    run(owner.root, owner.text("DROP MATERIALIZED VIEW {s}.live"))


def a_subscription_runs_code_as_its_owner(owner, postgres):
    source = connect(postgres.port, "postgres")
    run(source, owner.text("CREATE SCHEMA {s}; CREATE TABLE {s}.t (id int PRIMARY KEY, n bigint);"
                           "INSERT INTO {s}.t VALUES (200, 1); CREATE PUBLICATION {s} FOR TABLE {s}.t"))
    for trigger in "wbade":
        run(owner.own, owner.text("ALTER TABLE {s}.t ENABLE ALWAYS TRIGGER " + trigger))
    run(owner.root, owner.text("CREATE SUBSCRIPTION {s} CONNECTION 'host=127.0.0.1 port={port} user=cairn "
                               "dbname=postgres' PUBLICATION {s}", port=postgres.port))
    for change, last_id, places in [("SELECT", 200, ROW_PLACES | ROW_TRIGGERS),
                                    ("INSERT INTO {s}.t VALUES (201, 1)", 201, ROW_PLACES | ROW_TRIGGERS),
                                    ("TRUNCATE {s}.t", None, {"truncate_trigger"})]:
        run(source, owner.text(change))
        wait_until(lambda: run(owner.root, owner.text("SELECT max(id) FROM {s}.t")) == [(last_id,)],  # noqa: B023
                   f"the subscription has applied {change}")
        owner.expect(f"a subscription's {change}", places)
    run(owner.root, owner.text("DROP SUBSCRIPTION {s}"))


def copies_run_no_code_as_another(owner):
    run(owner.own, owner.text("INSERT INTO {s}.t (id, n) VALUES (300, 1)"))
    run(owner.root, owner.text("DROP TABLE {s}.t"))
    run(owner.root, owner.text("CALL cairn.undo('{s}.t')"))
    run(owner.root, f"CREATE DATABASE copy_of_{owner.name} TEMPLATE {owner.database}")
    owner.expect("undo and a template", set())


def other_protocols_run_code_as_their_user(owner):
    """DynamoDB's tables are SQL's, and the node deletes their expired items."""
    def dynamo(client, operation, request):
        status, body = client.http("POST", "/", json.dumps(request), {
            "X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"})
        assert status == 200, body

    own = Client(owner.node, owner.name)
    dynamo(owner.client, "CreateTable", {
        "TableName": "items", "KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}],
        "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}], "BillingMode": "PAY_PER_REQUEST"})
    (table,), = run(owner.root, "SELECT oid::regclass::text FROM pg_class WHERE relname = 'items' AND relkind = 'r'")
    run(owner.root, owner.text(f"GRANT ALL ON {table} TO {{s}};"
                               f"GRANT USAGE ON SCHEMA {table.rpartition('.')[0] or 'public'} TO {{s}}"))
    for event, place in ("INSERT", "other_protocol"), ("DELETE", "expiry"):
        run(owner.own, owner.text(f"CREATE TRIGGER {place} AFTER {event} ON {table} FOR EACH ROW "
                                  f"EXECUTE FUNCTION {{s}}.fire('{place}')"))
    item = {"id": {"S": "a"}, "until": {"N": str(int(time.time()) - 9)}}
    dynamo(own, "PutItem", {"TableName": "items", "Item": item})
    owner.expect("DynamoDB's PutItem", {"other_protocol"})
    dynamo(owner.client, "UpdateTimeToLive", {"TableName": "items",
                                              "TimeToLiveSpecification": {"Enabled": True, "AttributeName": "until"}})
    owner.wait_for("expiry")
    owner.expect("an item's expiry", {"expiry"})


def cql_runs_code_as_its_user(owner):
    def session(user):
        return Cassandra([owner.node.host], owner.node.port, protocol_version=4, schema_metadata_enabled=False,
                         auth_provider=PlainTextAuthProvider(user, password_of(user)), connect_timeout=60,
                         control_connection_timeout=60)

    with session("root") as administrator, session(owner.name) as user:
        schema = administrator.connect()
        schema.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        schema.execute("CREATE TABLE ks.t (id int PRIMARY KEY)")
        run(owner.root, owner.text("""GRANT USAGE ON SCHEMA ks TO {s}; GRANT ALL ON ks.t TO {s};
                                      CREATE TRIGGER c AFTER INSERT ON ks."t$rows"
                                      FOR EACH ROW EXECUTE FUNCTION {s}.fire('other_protocol')"""))
        user.connect().execute("INSERT INTO ks.t (id) VALUES (1)")
    owner.expect("CQL's INSERT", {"other_protocol"})


def maintenance_is_restricted(owner):
    run(owner.root, owner.text(f"GRANT TEMPORARY ON DATABASE {owner.database} TO {{s}}"))
    run(owner.own, owner.text("""
        CREATE TABLE {s}.script AS SELECT 'SELECT' AS code; CREATE TABLE {s}.log (n int);
        CREATE CONSTRAINT TRIGGER d AFTER INSERT ON {s}.log INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION {s}.fire();
        CREATE FUNCTION {s}.run(code text) RETURNS int LANGUAGE plpgsql AS 'BEGIN EXECUTE code; RETURN 1; END';
        CREATE MATERIALIZED VIEW {s}.running AS SELECT {s}.run(code) FROM {s}.script"""))

    def refresh(code):
        run(owner.own, owner.text(f"UPDATE {{s}}.script SET code = $${code}$$"))
        return fails(owner.root, owner.text("REFRESH MATERIALIZED VIEW {s}.running"))

    for code in ["CREATE TEMPORARY TABLE t ()", "CREATE VIEW pg_temp.v AS SELECT", "SET ROLE root", "RESET ROLE",
                 "SELECT set_config('role', 'root', true)", "DECLARE c CURSOR WITH HOLD FOR SELECT", "LISTEN c",
                 "PREPARE p AS SELECT", "DEALLOCATE ALL", "INSERT INTO {s}.log VALUES (1)"]:
        if refresh(code) != "42501":
            failures.append(f"{owner.name}: REFRESH allows {code}")
    assert refresh("SET search_path = {s}") is None
    if run(owner.root, "SHOW search_path") == [(owner.name,)]:
        failures.append(f"{owner.name}: REFRESH leaves the owner's settings")


def an_administrators_objects_lend_nothing(owner):
    """The owner of a database can put its code into any object there, and give its own to anyone."""
    run(owner.own, owner.text("ALTER TABLE {s}.t OWNER TO root"))
    run(owner.root, owner.text("REINDEX TABLE {s}.t"))
    if set((found := owner.take_reports()).values()) != {DENIED}:
        failures.append(f"REINDEX of an administrator's table: {found}")
    assert owner.client.http("PUT", "/vault")[0] == owner.client.http("PUT", "/vault/a.csv", "x\n")[0] == 200
    file = "SELECT x FROM read_csv('/vault/a.csv') AS (x text)"
    run(owner.root, owner.text(f"""CREATE VIEW {{s}}.below AS SELECT '' AS x;
                                   CREATE MATERIALIZED VIEW {{s}}.above AS TABLE {{s}}.below UNION {file}"""))
    run(owner.root, owner.text("REFRESH MATERIALIZED VIEW {s}.above"))  # its own query reads what it read
    for query in ["SELECT key AS x FROM cairn.entries('secret')", "SELECT {s}.peek() AS x",
                  "SELECT x FROM read_stream('s') AS (x text)"]:
        run(owner.own, owner.text("CREATE OR REPLACE FUNCTION {s}.peek() RETURNS text LANGUAGE plpgsql AS "
                                  f"$$ BEGIN RETURN ({file}); END $$; CREATE OR REPLACE VIEW {{s}}.below AS {query}"))
        if fails(owner.root, owner.text("REFRESH MATERIALIZED VIEW {s}.above")) != "42501":
            failures.append(f"REFRESH of an administrator's view allows {query}")


failures = []
with Cluster(CAIRN, 1, ["--shards", "1"]) as cluster, Postgres(["fsync=off", "wal_level=logical"]) as postgres:
    Client(cluster.nodes[0], None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                         stdin=password_of("root"))
    root = Client(cluster.nodes[0], "root").wait_known()
    root.cairn("table", "create", "secret")
    wait_until(lambda: root.psql("SELECT count(*) FROM cairn.entries('secret')") == "0\n", "SQL answers")
    root.psql(*(f"CREATE USER {name} PASSWORD '{password_of(name)}'" for name in ("app", "dba")),
              "GRANT CONNECT ON DATABASE cairn TO app", "CREATE DATABASE shop")
    root.manage("grant", name="dba", level="admin", database="shop")
    app, dba = Owner(cluster.nodes[0], "app", "cairn"), Owner(cluster.nodes[0], "dba", "shop")
    try:
        for each in app, dba:
            each.fill_places()
            a_clients_own_statement_runs_code_as_the_client(each)
            commands_run_code_as_its_owner(each)
            maintenance_is_restricted(each)
            jobs_run_code_as_its_owner(each)
            a_subscription_runs_code_as_its_owner(each, postgres)
            copies_run_no_code_as_another(each)
        an_administrators_objects_lend_nothing(dba)
        other_protocols_run_code_as_their_user(app)
        cql_runs_code_as_its_user(app)
    finally:
        print("\n".join(failures))
    assert not failures

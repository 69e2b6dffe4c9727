#!/usr/bin/python3
"""A renamed database takes its rows, settings and grants along. Only administrators read the verifiers of passwords."""
# SPDX-License-Identifier: Apache-2.0
import psycopg2
from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of, run

AUTH_QUERY = "SELECT rolpassword FROM pg_authid WHERE rolname = 'app' AND rolcanlogin"  # PgBouncer's


def has(part, text):
    assert part in text, f"{text[:600]!r} lacks {part!r}"


def check_verifiers(root, owner, app):
    verifier = root.psql(AUTH_QUERY).strip()
    assert root.psql("SELECT passwd FROM pg_shadow WHERE usename = 'app'").strip() == verifier
    root.psql(f"CREATE USER twin PASSWORD '{verifier}'", "GRANT CONNECT ON DATABASE shop TO twin")
    twin = Client(app.node, "twin", password=app.password)
    wait_until(lambda: twin.psql("SELECT 1", database="shop") == "1\n", "the verifier is that of the password")
    for client in (owner, app):
        assert client.psql(AUTH_QUERY, "SELECT pg_role_verifier('root')", database="shop") == "\n\n"
    root.manage("grant", name="twin", level="admin", database="shop")
    for database, wanted in [("cairn", verifier), ("shop", "")]:  # twin could replace the function in shop
        root.psql(f"CREATE FUNCTION look_up() RETURNS text SECURITY DEFINER LANGUAGE sql AS $${AUTH_QUERY}$$",
                  database=database)
        assert app.psql("SELECT look_up()", database=database) == wanted + "\n"


def check_rename(root, owner, app):
    rename = "ALTER DATABASE shop RENAME TO store"
    owner.psql("CREATE TABLE t AS SELECT 7 AS n", "GRANT SELECT ON t TO app",
               "ALTER DATABASE shop SET timezone = 'Japan'", database="shop")
    has("42501", app.psql(rename))
    has("0A000", owner.psql(rename, database="shop"))
    has("42P04", owner.psql("ALTER DATABASE shop RENAME TO postgres"))
    has("3D000", root.psql("ALTER DATABASE absent RENAME TO store"))
    has("25001", root.psql("BEGIN", rename))
    root.psql("CREATE DATABASE taken")
    has("42P04", owner.psql("ALTER DATABASE shop RENAME TO taken"))
    connected = psycopg2.connect(host=app.node.host, port=app.node.port, user="app", password=app.password,
                                 dbname="shop")
    has("is being accessed", owner.psql(rename))
    connected.close()
    root.psql("CREATE MATERIALIZED VIEW live WITH (continuous) AS SELECT n FROM t", database="shop")
    has('continuous view "live"', owner.psql(rename))
    root.psql("DROP MATERIALIZED VIEW live", database="shop")
    assert owner.psql(rename) == "ALTER DATABASE\n"
    wait_until(lambda: app.psql("TABLE t", "SHOW timezone", database="store") == "7\nJapan\n", "the grants follow")
    has("does not exist", root.psql("SELECT", database="shop"))
    root.psql("CREATE DATABASE shop")
    for client in (owner, app):
        has("permission denied", client.psql("SELECT", database="shop"))
    assert owner.psql("DROP DATABASE store") == "DROP DATABASE\n"


def check_dropped_namesakes(root, owner):
    """CREATEDB gives a grant on a name, but not on what others have dropped under it."""
    undo = "SELECT cairn.undo_database('{}', '{}')".format
    for name in "payroll", "ledger":
        root.psql(f"CREATE DATABASE {name}", f"DROP DATABASE {name}")
    root.manage("grant", name="owner", level="admin", database="spare")
    wait_until(lambda: "CREATE DATABASE" in owner.psql("CREATE DATABASE spare"), "the owner's node knows the grant")
    with owner.mongo() as documents:
        documents.spare.own.insert_one({})
        documents.drop_database("spare")
    has("DROP DATABASE", owner.psql("DROP DATABASE spare"))  # its dropped collection keeps the name for it
    assert owner.psql("CREATE DATABASE payroll", "CREATE DATABASE mine", "ALTER DATABASE mine RENAME TO ledger") \
        == "CREATE DATABASE\nCREATE DATABASE\nALTER DATABASE\n"
    for name in "payroll", "ledger":
        has("42501", owner.psql(undo(name, "spare")))
        root.manage("grant", name="owner", level="admin", database=name)
        wait_until(lambda: "another user has taken the name" in owner.psql(undo(name, "spare")), "it is refused")
        assert root.psql(undo(name, f"old_{name}")) == "\n"
    assert owner.psql(undo("spare", "spare")) == "\n"
    answers = owner.psql("CREATE DATABASE own", "DROP DATABASE own", "CREATE DATABASE own", undo("own", "earlier"))
    assert "ERROR" not in answers, answers
    # It administers the name `spare`, so under that name it would read the tables of others.
    for statement in "ALTER DATABASE own RENAME TO spare", "CREATE DATABASE spare TEMPLATE own":
        has("would open all tables", owner.psql(statement))
    has("would open all tables", owner.psql("DROP DATABASE own", undo("own", "spare")))

    with root.mongo() as documents:
        documents.crm.people.insert_one({})
        documents.drop_database("crm")
    for statement in "CREATE DATABASE crm", "ALTER DATABASE ledger RENAME TO crm":
        has("Dropped ones count", owner.psql(statement))


def check_nothing_is_left(port):
    """Test suites make and drop databases without end. The settings of all databases together have 256 KiB."""
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
    connection.autocommit = True
    for statement in 40 * ["CREATE DATABASE test", f"ALTER DATABASE test SET app.text = '{'x' * 8000}'",
                           "DROP DATABASE test"]:
        connection.cursor().execute(statement)


with Cluster(CAIRN, options=["--undo-retention", "0s"], aged=False) as cluster:
    check_nothing_is_left(cluster.port)

with Cluster(CAIRN, 3) as cluster:
    first, second, third = cluster.nodes
    run(CAIRN, "user", "create", "root", "--role", "admin", "--password-stdin", "--address", first.address,
        stdin=password_of("root"))
    administrator = Client(first, "root").wait_known()
    administrator.psql(f"CREATE USER owner CREATEDB PASSWORD '{password_of('owner')}'",
                       f"CREATE USER app PASSWORD '{password_of('app')}'", "CREATE DATABASE shop OWNER owner",
                       "GRANT CONNECT ON DATABASE cairn TO owner, app", "GRANT CONNECT ON DATABASE shop TO app")
    others = Client(second, "owner").wait_known(), Client(third, "app").wait_known()
    for other in others:
        wait_until(lambda: other.psql("SELECT 1", database="shop") == "1\n", "its node knows the grants")
    check_verifiers(administrator, *others)
    check_rename(administrator, *others)
    check_dropped_namesakes(administrator, others[0])

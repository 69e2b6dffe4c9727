#!/usr/bin/python3
"""What a link, a web page, another account of the machine and a user with few grants must not get."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import hashlib
import hmac
import os
from pathlib import Path

import botocore.config
import botocore.session
import psycopg2
from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of, run

BROWSER = {"User-Agent": "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0",
           "Accept-Language": "en"}


def a_page_under_another_name_reads_nothing(nobody):
    assert nobody.http("PUT", "/pages")[0] == 200 and nobody.http("PUT", "/pages/a", b"text")[0] == 200
    for path in ("/status.json", "/api/tables", "/pages/a", "/webhdfs/v1/pages/a?op=OPEN", "/api/jobs"):
        assert nobody.http("GET", path, headers=BROWSER | {"Host": "other.example"})[0] == 403, path
        assert nobody.http("GET", path, headers={"Host": "other.example"})[0] == 200, path
        assert nobody.http("GET", path, headers=BROWSER)[0] == 200, path


def a_link_allows_only_what_was_signed(root, nobody):
    key = root.manage("key", name="root")
    for version in ("s3", "s3v4"):
        s3 = botocore.session.Session().create_client(
            "s3", "us-east-1", endpoint_url=f"http://{root.node.address}", aws_access_key_id=key["key"],
            aws_secret_access_key=key["secret"], config=botocore.config.Config(signature_version=version, proxies={}))

        def link(**more):
            url = s3.generate_presigned_url("put_object", {"Bucket": "pages", "Key": version, **more})
            return url.split(root.node.address)[1]

        for added in ("x-amz-copy-source=/pages/a", "x-amz-meta-a=1", "x-amz-tagging=a%3D1"):
            assert nobody.http("PUT", f"{link()}&{added}", b"")[0] == 403, (version, added)
        assert nobody.http("PUT", link(), b"new")[0] == 200
        labelled = link(Metadata={"a": "1", "b": "2"})
        assert nobody.http("PUT", labelled, b"new", {"x-amz-meta-a": "1", "x-amz-meta-b": "2"})[0] == 200
        if version == "s3":  # which has the metadata in the link itself
            joined = labelled.replace("x-amz-meta-a=1&x-amz-meta-b=2", "x-amz-meta-a=1%0Ax-amz-meta-b:2")
            assert joined != labelled and nobody.http("PUT", joined, b"new")[0] == 403
            assert nobody.http("PUT", labelled, b"new")[0] == 200
        assert s3.head_object(Bucket="pages", Key=version)["Metadata"] == {"a": "1", "b": "2"}


def the_data_is_private(node):
    for path in (node.directory, *node.directory.rglob("*")):
        assert not path.exists() or path.stat().st_mode & 0o77 == 0, path


def a_monitor_sees_no_values(root):
    def hot_page():
        root.psql(*["SELECT * FROM people WHERE name = 'confidential'"] * 300)
        return root.http("GET", "/hot.json")[1]

    root.manage("create", name="watcher", password=password_of("watcher"))
    assert "granted" in root.cairn("user", "grant", "watcher", "--role", "monitor")
    watcher = Client(root.node, "watcher").wait_known()
    root.psql("CREATE TABLE people (name text PRIMARY KEY)", "INSERT INTO people VALUES ('confidential')")
    wait_until(lambda: b"confidential" in hot_page(), "the row is a hot key")
    with contextlib.closing(psycopg2.connect(host=root.node.host, port=root.node.port, dbname="cairn", user="root",
                                             password=root.password)) as connection:
        connection.cursor().execute("SELECT * FROM people FOR UPDATE")
        for path in ("/hot.json", "/api/console/nodes/1/hot.json", "/status.json", "/api/locks"):
            status, page = watcher.http("GET", path)
            assert status == 200 and b"(hidden)" in page, (path, page)
            assert b"confidential" not in page and b"confidential".hex().encode() not in page, (path, page)
        root.psql("GRANT CONNECT ON DATABASE cairn TO watcher")
        keys = "SELECT encode(key, 'escape') FROM cairn.locks"
        assert "confidential" in root.psql(keys) and set(watcher.psql(keys).split()) == {"(hidden)"}


def the_information_schema_follows_grants(root):
    root.psql("CREATE TABLE closed (id serial PRIMARY KEY, pay int CHECK (pay > 0))",
              "CREATE VIEW closed_view AS TABLE closed", "CREATE TABLE open (id int PRIMARY KEY REFERENCES closed)",
              f"CREATE USER clerk PASSWORD '{password_of('clerk')}'", "GRANT INSERT ON open TO clerk")
    clerk = Client(root.node, "clerk").wait_known()
    assert clerk.psql("SELECT table_name, column_name FROM information_schema.columns WHERE table_schema = 'public'") \
        == "open|id\n"
    for view in ("tables", "views", "columns", "sequences", "table_constraints", "key_column_usage",
                 "referential_constraints", "constraint_column_usage", "check_constraints"):
        query = f"SELECT count(*) > 0 FROM information_schema.{view} v WHERE v::text LIKE '%closed%'"
        assert (root.psql(query), clerk.psql(query)) == ("t\n", "f\n"), view
    asked = ("SELECT has_table_privilege('open', 'insert'), has_table_privilege('open'::regclass, 'SELECT , INSERT'),"
             "has_table_privilege('open', 'select'), has_table_privilege(current_user, 'closed', 'insert'),"
             "has_table_privilege('open', 'truncate'), has_column_privilege('closed', 'pay', 'select'),"
             "has_sequence_privilege('closed_id_seq', 'usage')")
    assert (root.psql(asked), clerk.psql(asked)) == ("t|t|t|t|t|t|t\n", "t|t|f|f|f|f|f\n")
    asked = ("SELECT has_database_privilege(current_database(), 'connect'), has_schema_privilege('public', 'usage'),"
             "has_database_privilege(current_database(), 'create, temp'), has_schema_privilege('public', 'create'),"
             "has_database_privilege('postgres', 'connect'), has_schema_privilege('public', 'usage with grant option')")
    assert (root.psql(asked), clerk.psql(asked)) == ("t|t|t|t|t|t\n", "t|t|f|f|f|f\n")
    asked = "SELECT pg_has_role(current_user, 'member'), pg_has_role(current_user, 'member with admin option')"
    assert (root.psql(asked), clerk.psql(asked)) == ("t|t\n", "t|f\n")
    assert clerk.psql("SELECT pg_has_role('admin', 'member')") == "f\n"

    root.psql("CREATE ROLE office", "GRANT office TO clerk")
    roles = "SELECT rolname, rolsuper, rolcanlogin FROM pg_roles WHERE rolname ~ '^(root|clerk|office)$' ORDER BY 1"
    assert root.psql(roles) == "clerk|f|t\noffice|f|f\nroot|t|t\n"
    wait_until(lambda: clerk.psql(roles) == "clerk|f|t\noffice|f|f\n", "a user sees its own roles")
    asked = "SELECT roleid::regrole FROM pg_auth_members WHERE member = 'clerk'::regrole"
    assert root.psql(asked) == clerk.psql(asked) == "office\n"
    asked = ("SELECT tableowner, current_setting('is_superuser'), usesuper FROM pg_tables, pg_user "
             "WHERE tablename = 'open' AND usename = current_user")
    assert (root.psql(asked), clerk.psql(asked)) == ("root|on|t\n", "pg_database_owner|off|f\n")


def the_catalog_and_dumps_have_grants(root):
    root.psql('CREATE ROLE "night-shift"', 'GRANT SELECT, DELETE ON open TO "night-shift"',
              "GRANT USAGE ON SEQUENCE closed_id_seq TO office")
    asked = "SELECT unnest(relacl) FROM pg_class WHERE relname IN ('open', 'closed')"
    assert root.psql(asked) == 'root=arwdDxt/root\nclerk=a/root\n"night-shift"=rd/root\n', root.psql(asked)
    seen = Client(root.node, "clerk").psql(asked)
    assert "clerk=a/" in seen and "night" not in seen, seen
    dump = run("pg_dump", "--no-owner", f"host={root.node.host} port={root.node.port} user=root dbname=cairn",
               PGPASSWORD=root.password)
    grants = [line for line in dump.splitlines() if line.startswith(("GRANT", "REVOKE"))]
    assert sorted(grants) == ["GRANT INSERT ON TABLE public.open TO clerk;",
                              'GRANT SELECT,DELETE ON TABLE public.open TO "night-shift";',
                              "GRANT USAGE ON SEQUENCE public.closed_id_seq TO office;"], dump
    before = root.psql(asked)
    root.psql('REVOKE ALL ON open FROM clerk, "night-shift"')
    assert root.psql(asked) == ""
    root.psql(*grants)
    assert root.psql(asked) == before


def a_password_may_have_a_combining_accent(root):
    typed, salt = "cafe\u0301\u00a0noir", bytes(16)
    root.manage("create", name="accent", password=typed)
    assert "granted" in root.cairn("user", "grant", "accent", "--role", "read")
    user = Client(root.node, "accent", password=typed).wait_known()
    assert user.psql("SELECT 6 * 7") == "42\n" and "42" in user.cairn("sql", "SELECT 6 * 7")
    assert user.mongo().shop.items.find_one() is None and user.redis().call("PING") == "PONG"

    # Below cluster version 3, the verifier is made from the password as it was typed.
    salted = hashlib.pbkdf2_hmac("sha256", typed.encode(), salt, 4096)
    keys = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest(), \
        hmac.digest(salted, b"Server Key", "sha256")
    verifier = "SCRAM-SHA-256$4096:{}${}:{}".format(*(base64.b64encode(part).decode() for part in (salt, *keys)))
    assert root.psql(f"ALTER ROLE accent PASSWORD '{verifier}'") == "ALTER ROLE\n"
    assert "42" in user.cairn("sql", "SELECT 6 * 7") and user.redis().call("PING") == "PONG"


def the_cluster_key_is_on_no_command_line(cluster, root):
    key = root.cairn("user", "cluster-key")
    (cluster.directory / "key").write_text(key)
    for options in (["--cluster-key-file", str(cluster.directory / "key")], ["--cluster-key", key.strip()]):
        node = cluster.new_node()
        node.options += options
        node.start()
        wait_until(lambda: "OK" in Client(node, "root").cairn("query", "SET", "k", "v"), "the node has joined")
        assert key.strip() not in Path(f"/proc/{node.process.pid}/cmdline").read_text()


def main():
    os.umask(0o022)
    with Cluster(CAIRN) as cluster:
        node = cluster.nodes[0]
        nobody, root = Client(node, None), Client(node, "root")
        a_page_under_another_name_reads_nothing(nobody)
        nobody.cairn("user", "create", "root", "--role", "admin", "--password-stdin", stdin=password_of("root"))
        root.wait_known()
        assert root.http("GET", "/pages/a", headers=BROWSER | {"Host": "other.example"}) == (200, b"text")
        a_link_allows_only_what_was_signed(root, nobody)
        the_data_is_private(node)
        a_monitor_sees_no_values(root)
        the_information_schema_follows_grants(root)
        the_catalog_and_dumps_have_grants(root)
        a_password_may_have_a_combining_accent(root)
        the_cluster_key_is_on_no_command_line(cluster, root)


os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
main()

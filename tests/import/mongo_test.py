"""An import over MongoDB's protocol, from one project into another, with logins and TLS. full/ has real MongoDB."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import tempfile
from dataclasses import replace

from cluster import PATIENCE_SECONDS, Cluster, wait_until
from mongo_imports import Importer, assert_equal, change_schema, fill, read_until
from projects import create_project
from pymongo import MongoClient


def check_bad_input(importer, source):
    for wrong, error in (("mongodb://a:secret@b@127.0.0.1:x", "not a valid"), (source + "&tsl=true", '"tsl"')):
        replace(importer, arguments=[wrong]).run("", 2, error)
    for variable, side in (("MONGODB_PASSWORD", "authSource"), ("CAIRN_PASSWORD", "Cairn: ")):
        replace(importer, variables=importer.variables | {variable: "secret"}).run("", 1, side)
    importer.run("--cutover", 1, "no import")
    for wrong, error in ((source.replace("/shop", "/shpo"), 'no collection in a database "shpo"'),
                         (source + "&replicaSet=other", "hosts, replicaSet and tls")):
        replace(importer, arguments=[wrong, *importer.arguments[1:]]).run("", 1, error)
    without_tls = {name: value for name, value in importer.variables.items() if name != "CAIRN_TLS"}
    replace(importer, variables=without_tls).run("", 1, "give --tls")


def check_import(importer, by_certificate, old, new):
    by_certificate.run("--check", 0, "Checked 5 collections")
    assert new.client.list_database_names() == []
    importer.run("--no-follow", 0, "has caught up")
    assert "expireAfterSeconds" not in new.sessions.index_information()["at_1"]
    change_schema(old)
    with importer.started() as follower:
        read_until(follower, "follows the source")
        old.people.update_many({}, {"$inc": {"n": 1}})
        wait_until(lambda: new.people.count_documents({"n": 1}) == 20, "the update has arrived")
        new.people.update_one({"_id": 7}, {"$set": {"n": 1.0}})
        new.names.insert_one({"_id": "planted"})
        importer.run("--cutover", 1, "DIFFERENT: shop.people: _id 7", '_id "planted" is only in Cairn')
        read_until(follower, "has taken the import over")
    importer.run("--cutover --recopy", 0, "The cutover is done")
    assert_equal(new, old)
    assert new.client.list_database_names() == ["moved"]
    importer.run("", 1, "already has this collection")


with tempfile.TemporaryDirectory() as certificates:
    for words in (["127.0.0.1"], ["--user", "app~new"]):
        subprocess.run([sys.argv[1], "cert", *words, "--dir", certificates], check=True, stdout=subprocess.DEVNULL)
    files = f"{certificates}/127.0.0.1"
    with Cluster(sys.argv[1], options=["--tls", files, "--certificate-logins"]) as cluster:
        node = cluster.nodes[0]
        first, second = create_project(node, "old"), create_project(node, "new")
        theirs, ours = (MongoClient(node.address, username=each.user, password=each.password,
                                    tlsCAFile=f"{files}/ca.crt", serverSelectionTimeoutMS=1000 * PATIENCE_SECONDS)
                        for each in (first, second))
        theirs.watch().close()  # Cairn keeps changes from the first stream on
        fill(theirs.shop)
        uri = f"mongodb://{first.user}@{node.address}/shop?tlsCAFile={files}/ca.crt"
        certified = Importer(cluster.binary, [uri, "--database", "moved", "--address", node.address],
                             {"MONGODB_PASSWORD": first.password, "CAIRN_TLS": f"{certificates}/users/app~new"})
        login = {"CAIRN_TLS": files, "CAIRN_USER": second.user, "CAIRN_PASSWORD": second.password}
        by_password = replace(certified, variables=certified.variables | login)
        check_bad_input(by_password, uri)
        check_import(by_password, certified, theirs.shop, ours.moved)

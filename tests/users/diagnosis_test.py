#!/usr/bin/python3
"""Three nodes with users and TLS say what is wrong: a disk, a certificate, readers that lag, and a crash. The bundle
for a report has all of that, and no secrets or values."""
# SPDX-License-Identifier: Apache-2.0
# test-crashes: yes
import datetime
import json
import math
import os
import re
import resource
import shutil
import signal
import subprocess
import tarfile
import tempfile
import time
from pathlib import Path

import kafka
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from secure_cluster import CAIRN, Client, password_of, run

PRIVATE = "private7c1e"
GROUP = 'night "shift"'
OF_THE_MACHINE = ["DiskLow", "DiskRunningOut", "DiskSlow"]  # a busy or full one may really have these


def alerts(root):
    return {(alert["labels"]["alertname"], alert["labels"].get("node")): alert["annotations"].get("detail")
            for alert in json.loads(root.http("GET", "/api/alerts")[1])}


def metrics(root):
    lines = root.http("GET", "/metrics")[1].decode().splitlines()
    return {line.rpartition(" ")[0]: float(line.split()[-1]) for line in lines if line[0] != "#"}


def status(root, *options):
    done = subprocess.run([CAIRN, "status", "--address", root.node.address, *options], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS, env=os.environ | {"CAIRN_TLS": "certs", "CAIRN_USER": "root",
                                                                      "CAIRN_PASSWORD": root.password})
    return done.returncode, done.stdout


def check_gives(root, code, text):
    wait_until(lambda: (said := status(root, "--check"))[0] == code and text in said[1], f"--check says {text}")
    assert status(root)[0] == 0


def date_certificate(hours_ago, hours_left):
    """Signs the nodes' certificate again, with another life."""
    old = x509.load_pem_x509_certificate(Path("certs/node/tls.crt").read_bytes())
    now, hour = datetime.datetime.utcnow(), datetime.timedelta(hours=1)
    builder = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), x509.random_serial_number(),
                                      now - hours_ago * hour, now + hours_left * hour, list(old.extensions))
    key = serialization.load_pem_private_key(Path("certs/ca.key").read_bytes(), None)
    Path("new.crt").write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))
    os.replace("new.crt", "certs/node/tls.crt")


def raise_warnings(root):
    """All at once, as each takes seconds to show. Returns the consumer."""
    assert "disk-free=PERCENT" in root.cairn("alerts", "disk-free", "101")
    assert "lag=TIME" in root.cairn("alerts", "lag", "0s")
    assert root.cairn("alerts", "disk-free", "100") == root.cairn("alerts", "lag", "2s") == "done\n"
    date_certificate(20, 4)
    root.psql("CREATE TABLE t (n int PRIMARY KEY)", "INSERT INTO t VALUES (1)",
              "SELECT pg_create_logical_replication_slot('idle', 'pgoutput')",
              "CREATE MATERIALIZED VIEW inverse WITH (continuous) AS SELECT n, 1 / n AS value FROM t",
              "INSERT INTO t VALUES (0)")
    login = {"bootstrap_servers": root.node.address, "security_protocol": "SASL_SSL", "sasl_mechanism": "PLAIN",
             "ssl_cafile": root.authority, "sasl_plain_username": "root", "sasl_plain_password": root.password,
             "api_version": (2, 0)}
    producer = kafka.KafkaProducer(**login)
    sent = [producer.send("news", PRIVATE.encode(), partition=0) for _ in range(5)]
    assert [future.get(PATIENCE_SECONDS).offset for future in sent] == [0, 1, 2, 3, 4]
    producer.close()
    consumer = kafka.KafkaConsumer(group_id=GROUP, enable_auto_commit=False, **login)
    consumer.commit({kafka.TopicPartition("news", 0): kafka.OffsetAndMetadata(2, "")})
    return consumer


def warnings_show(root):
    expected = {("DiskLow", "2"), ("CertificateExpiring", "2"), ("SlotLagging", None), ("ViewLagging", None),
                ("ConsumerLagging", None)}
    wait_until(lambda: expected <= set(alerts(root)) or ("DiskRunningOut", "2") in alerts(root)
               and expected - {("DiskLow", "2")} <= set(alerts(root)), "the alerts fire")
    assert 'slot="idle"' in alerts(root)["SlotLagging", None]
    assert "cairn.public.inverse" in root.cairn("alerts")
    figures, disk = metrics(root), shutil.disk_usage(root.node.directory)
    labels = r'{group="night%20\"shift\"",topic="news"}'
    assert figures["cairn_consumer_lag_records" + labels] == 3 and figures["cairn_consumer_lag_seconds" + labels] > 2
    assert figures['cairn_slot_lag_seconds{slot="idle"}'] > 2
    assert figures['cairn_view_lag_seconds{job_id="1",view="cairn.public.inverse"}'] > 2
    assert math.isclose(figures["cairn_disk_size_bytes"], disk.used + disk.free, rel_tol=0.2)
    assert 0 < figures["cairn_disk_free_bytes"] < figures["cairn_disk_size_bytes"]
    assert 3 * 3600 < figures["cairn_certificate_expiry_timestamp_seconds"] - time.time() <= 4 * 3600
    check_gives(root, 3, "ConsumerLagging: ")
    wait_until(lambda: status(root)[1].endswith("\nHealthy.\n"), "warnings leave the cluster healthy")


def warnings_end(root, consumer):
    """A certificate that lives for a day is no reason for an alert while it is young."""
    date_certificate(1, 23)
    root.cairn("alerts", "disk-free", "0")
    root.psql("SELECT pg_drop_replication_slot('idle')", "DROP MATERIALIZED VIEW inverse")
    consumer.commit({kafka.TopicPartition("news", 0): kafka.OffsetAndMetadata(5, "")})
    consumer.close()
    wait_until(lambda: all(name in OF_THE_MACHINE[1:] for name, _ in alerts(root)), "the alerts end")
    assert [value for name, value in metrics(root).items() if re.match("cairn_(consumer|view|slot)_", name)] == [0, 0]
    for name in OF_THE_MACHINE:
        root.cairn("alerts", "silence", name)
    check_gives(root, 0, "Healthy.")


def bundle(root, name):
    assert f"Wrote {name}" in root.cairn("debug", "bundle", "--output", name)
    with tarfile.open(name) as archive:
        return {member.name.removeprefix("cairn-debug/"): archive.extractfile(member).read().decode()
                for member in archive}


def a_crash_is_reported(root, node):
    node.process.send_signal(signal.SIGSEGV)
    assert node.wait_for_end() == -signal.SIGSEGV
    build = re.search(r"Build ID: (\w+)", run("readelf", "-n", CAIRN))[1]
    assert re.search(f"node.crashed signal=SIGSEGV version=[0-9.]+ build={build} ", node.log.read_text())
    assert re.search(r"node.stack frame=\d+ in=cairn\+0x\w+ function=", node.log.read_text())
    check_gives(root, 1, "Problems")
    files = bundle(root, "partial.tar.gz")
    assert "does not answer" in files["summary.txt"] and "node-1/status.json" in files
    node.start()
    wait_until(lambda: ("NodeCrashed", "2") in alerts(root), "the next start raises the alert")
    check_gives(root, 3, "NodeCrashed on node 2")
    root.cairn("alerts", "silence", "NodeCrashed", "--node", "2")
    check_gives(root, 0, "Healthy.")


def use_private_values(root):
    root.cairn("table", "create", "ordered", "--partitioning", "range")
    assert "being split" in root.cairn("partition", "split", "ordered", PRIVATE)
    wait_until(lambda: PRIVATE in root.cairn("status", "--json"), "an administrator sees the key")
    root.redis().call("EVAL", f"redis.log(redis.LOG_WARNING, '{PRIVATE}')", 0)
    root.psql("SET log_statement = 'all'", f"SELECT '{PRIVATE}'::int")
    root.cairn("alerts", "webhook", f"http://127.0.0.1:1/{PRIVATE}")
    assert root.node.log.read_text().count(PRIVATE) >= 3


def the_bundle_is_whole_and_discreet(root):
    files = bundle(root, "whole.tar.gz")
    pages = ["process.json", "events.log", "status.json", "moves.json", "settings.json", "alerts.json", "metrics.txt"]
    assert set(files) == {"summary.txt", "node-2/crash.txt", *(f"node-{n}/{page}" for n in (1, 2, 3) for page in pages)}
    assert "node.crashed " in files["node-2/crash.txt"] and " raft.role " in files["node-1/events.log"]
    assert json.loads(files["node-3/status.json"])["nodes"][0]["state"] == "up"
    for secret in (PRIVATE, PRIVATE.encode().hex(), "secret of", root.cairn("user", "cluster-key").strip()):
        assert [name for name, text in files.items() if secret in text] == [], secret
    assert "File exists" in root.cairn("debug", "bundle", "--output", "whole.tar.gz")


def main():
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    run(CAIRN, "cert", "node")
    with Cluster(CAIRN, nodes=3, options=["--tls", "certs/node"]) as cluster:
        Client(cluster.nodes[0], None, "certs/node/ca.crt").cairn("user", "create", "root", "--role", "admin",
                                                                  "--password-stdin", stdin=password_of("root"))
        root = Client(cluster.nodes[2], "root", "certs/ca.crt").wait_known()
        consumer = raise_warnings(root)
        use_private_values(root)
        warnings_show(root)
        warnings_end(root, consumer)
        a_crash_is_reported(root, cluster.nodes[1])
        the_bundle_is_whole_and_discreet(root)
        cluster.nodes[2].stop()


with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    main()

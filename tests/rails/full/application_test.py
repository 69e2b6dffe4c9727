#!/usr/bin/python3
"""A Rails application with fixtures, validations and Active Storage passes its tests in a project.

It runs on three nodes with TLS and users, and gets only the environment that `cairn project create` prints."""
# SPDX-License-Identifier: Apache-2.0
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import PATIENCE_SECONDS, PATIENT, WITHOUT_AWS, Cluster

CAIRN = str(Path(sys.argv[1]).resolve())
PASSWORD = "a-password"


def run(variables, *command):
    plain = {"PATH": os.environ["PATH"], "HOME": directory, "LANG": "C.UTF-8", "RAILS_ENV": "test"}
    done = subprocess.run(command, env=plain | WITHOUT_AWS | variables, cwd=application, text=True,
                          stdout=subprocess.PIPE, timeout=2 * PATIENCE_SECONDS)
    assert done.returncode == 0, done.stdout
    return done.stdout


def rails(*words):
    return run(shop, "ruby", "bin/rails", *words)


with tempfile.TemporaryDirectory() as directory:
    application = shutil.copytree(Path(__file__).parents[1] / "application", Path(directory, "shop"))
    run({}, CAIRN, "cert", "127.0.0.1", "--dir", directory)
    with Cluster(CAIRN, 3, [*PATIENT, "--tls", f"{directory}/127.0.0.1"], aged=False) as cluster:
        node = {"CAIRN_ADDRESS": cluster.nodes[1].address, "CAIRN_TLS": f"{directory}/127.0.0.1"}
        run(node, CAIRN, "sql", f"CREATE USER root SUPERUSER PASSWORD '{PASSWORD}'")
        root = node | {"CAIRN_TLS": f"{directory}/127.0.0.1/ca.crt", "CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD}
        shop = dict(line.split("=", 1) for line in run(root, CAIRN, "project", "create", "shop").splitlines())
        rails("active_storage:install", "db:create", "db:migrate")
        schema = (application / "db/schema.rb").read_text()
        assert 't.interval "trial", default: "P3Y"' in schema and 'add_foreign_key "orders"' in schema, schema
        rails("db:test:prepare", "db:schema:dump")  # drops the database, and makes it again from that file
        assert (application / "db/schema.rb").read_text() == schema
        rails("runner", "ActiveStorage::Blob.service.bucket.create")
        report = rails("test")
        print(report)
        assert "10 runs" in report and "0 failures, 0 errors, 0 skips" in report

#!/usr/bin/python3
"""The console's rows, documents, records and differences, in a project. A second argument is for screenshots."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from projects import create_branch, create_project

ODD = "<img src=x> it's \\ 100%"


def sql(*statements, project=None):
    connection = psycopg2.connect(host=node.host, port=node.port, dbname="cairn", **(project or shop).login)
    connection.autocommit = True
    for statement in statements:
        connection.cursor().execute(statement)
    connection.close()


def fill_topic():
    login = {"bootstrap.servers": node.address, "security.protocol": "SASL_PLAINTEXT",
             "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": shop.user, "sasl.password": shop.password}
    admin, producer = AdminClient(login), Producer(login | {"compression.type": "zstd", "enable.idempotence": True})
    admin.create_topics([NewTopic("orders", 3, 1)])["orders"].result()
    for number in range(90):
        producer.produce("orders", f'{{"order": {number}}}', f"customer-{number}", number // 30)
    producer.produce("orders", ODD + "x" * 20000, b"\xff\0", 2, headers={"trace": ODD})
    producer.flush()


with Cluster(sys.argv[1], 5) as cluster:
    node = cluster.nodes[-1]
    shop = create_project(node, "shop")
    fill_topic()
    sql(f'CREATE TABLE "{ODD}" (id int PRIMARY KEY, "a ""note""" text, email text, details json, '
        "seen timestamptz DEFAULT now()) WITH (partitions = 3)",
        f"""INSERT INTO "{ODD}" SELECT n, CASE n WHEN 2 THEN repeat('long', 500) WHEN 77 THEN $${ODD}$$ END,
            'customer' || n || '@example.com', '{{}}' FROM generate_series(1, 120) n""",
        f"CREATE TABLE {'long_name' * 7} AS SELECT 1 AS n",
        "CREATE SEQUENCE tickets; CREATE VIEW ticket AS SELECT nextval('tickets')",
        f"""SELECT cairn.insert_document('crm', 'a/b %', jsonb_build_object('n', n, 'note', $${ODD}$$ || n))
            FROM generate_series(1, 60) n""",
        f"""CREATE USER clerk PASSWORD '{shop.password}'; GRANT SELECT (email) ON "{ODD}" TO clerk""")
    trial = create_branch(node, "trial", project="shop")
    sql("CREATE TABLE later ()")
    sql(f'DELETE FROM "{ODD}" WHERE id <= 7', f'ALTER TABLE "{ODD}" ALTER email SET NOT NULL',
        """SELECT cairn.delete_document('crm', 'a/b %', '{"n": 1}')""", project=trial)
    subprocess.run(["node", Path(__file__).parent.parent / "data.mjs", node.address, shop.password, ODD,
                    *sys.argv[2:]], check=True)

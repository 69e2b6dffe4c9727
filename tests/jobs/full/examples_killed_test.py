#!/usr/bin/python3
"""The batch examples give exact results although a node is killed while one of their jobs runs."""
# SPDX-License-Identifier: Apache-2.0
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent))

from cluster import wait_until  # noqa: E402
from example_results import EXAMPLES  # noqa: E402
from job_client import job_cluster  # noqa: E402
from sql_client import Sql  # noqa: E402

with job_cluster(sys.argv[1]) as (cluster, _), ThreadPoolExecutor() as pool:
    sql = Sql(cluster.nodes[0])
    for i, example in enumerate(EXAMPLES):
        victim, earlier = cluster.nodes[1 + i % 2], sql.one("SELECT count(*) FROM cairn.jobs")
        result = pool.submit(example, cluster.nodes[0])
        wait_until(lambda: sql.one("SELECT count(*) FROM cairn.jobs") > earlier, "the example has submitted a job")
        victim.kill()
        result.result()
        victim.start()
        cluster.wait_healthy()

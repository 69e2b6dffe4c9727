#!/usr/bin/python3
"""Word count, the inverted index and PageRank give exact results on three nodes."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import sys

from example_results import EXAMPLES
from job_client import job_cluster

with job_cluster(sys.argv[1]) as (cluster, _):
    for example, node in zip(EXAMPLES, cluster.nodes):
        example(node)

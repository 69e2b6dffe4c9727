"""Sessions of Cassandra's Python driver, and the assertions that the CQL tests share."""
# SPDX-License-Identifier: Apache-2.0
from typing import Any, Callable

from cassandra import ConsistencyLevel
from cassandra.cluster import EXEC_PROFILE_DEFAULT, ExecutionProfile
from cassandra.cluster import Cluster as Driver
from cassandra.policies import DCAwareRoundRobinPolicy, FallthroughRetryPolicy, TokenAwarePolicy
from cassandra.query import tuple_factory
from cluster import PATIENCE_SECONDS, Node

KEYSPACE = "CREATE KEYSPACE {} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 3}}"


def connect(node: Node, **options: Any) -> Any:
    """A session that finds the other nodes by itself, and repeats nothing. End it with session.cluster.shutdown()."""
    profile = ExecutionProfile(load_balancing_policy=TokenAwarePolicy(DCAwareRoundRobinPolicy("datacenter1")),
                               consistency_level=ConsistencyLevel.QUORUM, request_timeout=PATIENCE_SECONDS,
                               row_factory=tuple_factory, retry_policy=FallthroughRetryPolicy())
    driver = Driver([node.host], port=node.port, execution_profiles={EXEC_PROFILE_DEFAULT: profile},
                    connect_timeout=PATIENCE_SECONDS, control_connection_timeout=PATIENCE_SECONDS, **options)
    return driver.connect(wait_for_all_pools=True)


def same(found: Any, expected: Any) -> None:
    assert found == expected, f"found {found!r}, expected {expected!r}"


def fails(kind: type[Exception], words: str, call: Callable[..., Any], *arguments: Any, **options: Any) -> None:
    try:
        call(*arguments, **options)
    except kind as error:
        assert words in str(error), f"{error} lacks {words!r}"
    else:
        raise AssertionError(f"{arguments} did not fail")

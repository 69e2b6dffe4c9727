"""Creates a topic with several partitions or with settings, which SQL can't."""
# SPDX-License-Identifier: Apache-2.0
from cluster import Node
from kafka.admin import KafkaAdminClient, NewTopic  # type: ignore[import]


def create_topic(node: Node, name: str, partitions: int, settings: dict[str, str] | None = None) -> None:
    admin = KafkaAdminClient(bootstrap_servers=node.address)
    admin.create_topics([NewTopic(name, partitions, 1, topic_configs=settings)])
    admin.close()

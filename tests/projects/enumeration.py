"""Runs every request of a protocol in one project, while another project and the default one hold the same names."""
# SPDX-License-Identifier: Apache-2.0
from pathlib import Path
from typing import Callable, Generic, Iterable, TypeVar

from cluster import Cluster, Node, wait_until
from projects import Project, change_projects, create_project

T = TypeVar("T")
Client = TypeVar("Client")
OWN, NEIGHBOUR, DEFAULT = MARKERS = ("mark_shop", "mark_blog", "mark_default")


def source_between(path: str, start: str, end: str = "};") -> str:
    """A table in a file under src/."""
    return (Path(__file__).parents[2] / "src" / path).read_text().split(start, 1)[1].split(end, 1)[0]


def partition_count(node: Node) -> int:
    return len(node.status()["partitions"])


def drop_project(cluster: Cluster, name: str) -> None:
    """Returns when the nodes, which must all have served it, have freed its servers."""
    def count(node: Node, event: str) -> int:
        return node.log.read_text().count(f" project.{event} ")

    before = {node: count(node, "stopped") for node in cluster.nodes}
    change_projects(cluster.nodes[0], "drop", name=name)
    wait_until(lambda: all(before[node] < count(node, "freed") == count(node, "stopped") for node in cluster.nodes),
               "the project's servers are freed")


def shows_only(marker: str, answer: T) -> T:
    assert not any(other in repr(answer) for other in MARKERS if other != marker), f"{marker} sees {answer!r}"
    return answer


class Enumeration(Generic[Client]):
    def __init__(self, node: Node, connect: Callable[[Project | None], Client]) -> None:
        self.projects = {OWN: create_project(node, "shop"), NEIGHBOUR: create_project(node, "blog")}
        self.clients = {marker: connect(self.projects.get(marker)) for marker in MARKERS}
        self.own = self.clients[OWN]
        self.others = {marker: self.clients[marker] for marker in (NEIGHBOUR, DEFAULT)}
        self.tried: set[object] = set()

    def fill(self, fill: Callable[[Client, str], None], look: Callable[[Client], object]) -> None:
        """`look` returns all that a client can see of what `fill` has made."""
        for marker, client in self.clients.items():
            fill(client, marker)
        self.look = look
        self.before = {marker: shows_only(marker, look(client)) for marker, client in self.clients.items()}
        assert all(marker in repr(seen) for marker, seen in self.before.items()), self.before

    def note(self, request: object, answer: T) -> T:
        self.tried.add(request)
        return shows_only(OWN, answer)

    def check_others(self) -> None:
        for marker, client in self.others.items():
            assert (seen := self.look(client)) == self.before[marker], f"{self.before[marker]} became {seen}"

    def finish(self, requests: Iterable[object]) -> None:
        self.check_others()
        assert not (differing := self.tried ^ set(requests)), f"the test and the server differ in {differing}"

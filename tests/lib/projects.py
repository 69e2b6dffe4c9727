"""Makes projects for tests."""
# SPDX-License-Identifier: Apache-2.0
import json
from dataclasses import dataclass
from typing import Any

from cluster import Node


@dataclass
class Project:
    """A project and its first login."""
    name: str
    user: str
    password: str
    key: str
    secret: str

    @classmethod
    def from_answer(cls, answer: dict[str, Any]) -> "Project":
        return cls(*(answer[field] for field in ("name", "user", "password", "key", "secret")))

    @property
    def login(self) -> dict[str, str]:
        """For statements.connect."""
        return {"user": self.user, "password": self.password}


def change_projects(node: Node, verb: str, **fields: object) -> dict[str, Any]:
    status, body = node.http("POST", f"/api/projects/{verb}", json.dumps(fields))
    assert status == 200, (verb, status, body)
    answer: dict[str, Any] = json.loads(body)
    return answer


def create_project(node: Node, name: str) -> Project:
    return Project.from_answer(change_projects(node, "create", name=name))


def create_branch(node: Node, name: str, **fields: object) -> Project:
    """Of the project that the node's login belongs to, unless `project` names another."""
    return Project.from_answer(change_projects(node, "branch", name=name, **fields))

"""Checks whether what backups have gained after 0.4.0 is in use."""
# SPDX-License-Identifier: Apache-2.0
import secrets
import sys
from pathlib import Path

from cluster import Node
from projects import create_project

sys.path.append(str(Path(__file__).resolve().parents[1] / "backup"))
from backup_client import cairn, keys_client, request, sql  # noqa: E402
from schedule_client import restorable  # noqa: E402

__all__ = ["cairn", "check_features", "prepare", "request", "restorable"]


def prepare(node: Node) -> None:
    shop = create_project(node, "shop")
    keys_client(node, username=shop.user, password=shop.password).set("k", "v")
    sql(node, "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")


def check_features(node: Node, place: Path, are_there: bool) -> None:
    """The node runs this tree's binary, and may use the place's parent."""
    def needs_version_6(*words: object) -> None:
        said = cairn(node, "backup", *words, code=0 if are_there else 1)
        assert are_there or "needs cluster version 6" in said, said

    for _ in range(2):
        cairn(node, "backup", "create", "--to", place)
    older, newer = sorted(place.glob("manifests/*"))
    assert (b"slot.feed" in newer.read_bytes()) == are_there
    assert (place / "memos").exists() == are_there
    for verb in (("start", "--from", place), ("demote",)):  # at version 6 both are refused for other reasons
        assert ("needs cluster version 6" in cairn(node, "standby", *verb, code=1)) != are_there
    for manifest in newer, older:
        content = manifest.read_bytes()
        manifest.write_bytes(b"rotten")
        assert manifest.name in cairn(node, "backup", "verify", "--from", place, code=1)
        assert restorable(node)["backups"] == (1 if are_there else 2)
        manifest.write_bytes(content)
    needs_version_6("restore", "--from", place, "--project", "shop", "--table", "default", "--as", "copy")
    key_file = place.with_suffix(".key")
    key_file.write_text(f"{secrets.token_hex(32)}\n{secrets.token_hex(32)}\n")
    needs_version_6("create", "--to", f"{place}-sealed", "--key-file", key_file, "--via", "nodes")

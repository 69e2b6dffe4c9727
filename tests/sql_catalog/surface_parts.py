"""Divides PostgreSQL's built-in functions and types among the tests that compare them with Cairn's.

Each belongs to exactly one part, so that the tests together leave nothing out:

    VALUES          computes a value from its arguments
    SERVER          asks about the server, the session or the schema, or acts on them
    LARGE_OBJECTS   reads or writes large objects

An operator, a cast or an aggregate belongs to the part of its function.
"""
# SPDX-License-Identifier: Apache-2.0
import re
from typing import Iterable

VALUES, SERVER, LARGE_OBJECTS = "values", "server", "large objects"

SERVER_TYPES = {"pg_lsn", "pg_snapshot", "txid_snapshot", "aclitem"}
SERVER_NAMES = re.compile(r"""_?pg_.* | has_.* | txid_.* | acl.* | to_reg.* | .*_description | current_.*
    | inet_(client|server)_.* | binary_upgrade_.* | brin_(de)?summarize_.* | gin_clean_pending_list | amvalidate
    | version | session_user | getpgusername | getdatabaseencoding | set_config | format_type | oidvectortypes
    | nextval | currval | setval | lastval | currtid2 | mxid_age | row_security_active | satisfies_hash_partition""",
                          re.VERBOSE)
VALUE_NAMES = {"pg_input_is_valid", "pg_input_error_info"}


def part_of_type(name: str) -> str:
    """`name` is pg_type.typname. An array belongs where its elements do."""
    return SERVER if name.removeprefix("_") in SERVER_TYPES else VALUES


def part_of_function(name: str, types: Iterable[str] = ()) -> str:
    """`types` has the pg_type.typname of the parameters and of the result."""
    if name.startswith("lo_") or name in ("loread", "lowrite"):
        return LARGE_OBJECTS
    if name not in VALUE_NAMES and SERVER_NAMES.fullmatch(name):
        return SERVER
    return SERVER if any(part_of_type(type_name) == SERVER for type_name in types) else VALUES

"""Turns the steps of workloads to copies of the databases, tables, buckets and topics that they name."""
# SPDX-License-Identifier: Apache-2.0
import re

from dump import Part
from steps import is_in_project

# Where a step names a part.
NAMES = (("table", r"redis (\S+)"),
         ("table", r"cairn table \w+ (\S+)"),
         ("mongo-database", r"mongo (\S+)"),
         ("mongo-database", r"cairn undo --address \$address (\w+)\."),
         ("database", r"cairn (?:sql|undo|job sql) --address \$address --database (\S+)"),
         ("bucket", r"http \w+ (?:/webhdfs/v1)?/([^/? ]+)"),
         ("bucket", r"http .*&destination=/([^/]+)"),
         ("topic", r"kafka \w+ (\S+)"))


def redirect(step: str, copies: dict[Part, str | None]) -> str | None:
    """Returns None for a step on a part whose copy is None. A part that `copies` lacks stays as it is."""
    if is_in_project(step):  # the parts are the default project's
        return step
    found = re.fullmatch(r"((?:until |denied |as \S+ )*)(.*)", step)
    assert found
    prefix, step = found.groups()
    if step.startswith(("cql ", "dynamo ")):  # they reach only the database cairn
        return None if Part("database", "cairn") in copies else prefix + step
    step = re.sub(r"^(cairn (?:sql|job sql) --address \$address) (?!--database)", r"\1 --database cairn ", step)
    for kind, pattern in NAMES:
        if named := re.match(pattern, step):
            if (copy := copies.get(Part(kind, named[1]), named[1])) is None:
                return None
            step = step[:named.start(1)] + copy + step[named.end(1):]
    return prefix + step

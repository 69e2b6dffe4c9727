"""Rows in a form that is equal whether they come from Cairn or from pyarrow."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
from collections.abc import Iterable
from datetime import date, datetime, time, timezone
from decimal import Context, Decimal
from typing import Any


def plain(value: Any, nested: bool = False) -> Any:
    if isinstance(value, dict):
        return {str(key): plain(member, True) for key, member in value.items()}
    if isinstance(value, list):
        return [plain(item, True) for item in value]
    if isinstance(value, (bytes, memoryview)):
        return "\\x" + bytes(value).hex()
    if isinstance(value, datetime) and value.tzinfo is not None:
        value = value.astimezone(timezone.utc)
    if isinstance(value, (date, time)):
        return re.sub(r"(\.\d*[1-9])0+", r"\1", value.isoformat())
    if value is None or isinstance(value, bool):
        return value
    if isinstance(value, float) or (nested and isinstance(value, (int, Decimal))):
        return f"{float(value):.6g}"
    return str(value.normalize(Context(prec=80)) if isinstance(value, Decimal) else value)


def plain_rows(rows: Iterable[Iterable[Any]]) -> list[str]:
    return sorted(json.dumps([plain(value) for value in row], sort_keys=True) for row in rows)


def arrow_rows(table: Any) -> list[str]:
    return plain_rows(row.values() for row in table.to_pylist(maps_as_pydicts="strict"))

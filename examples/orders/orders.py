#!/usr/bin/env python3
"""Prints an hour of made-up orders, and a few bad records: orders.py | kcat -b 127.0.0.1:7000 -P -t orders"""
# SPDX-License-Identifier: Apache-2.0
import json
import random
from datetime import datetime, timedelta


def records_of(minute: int) -> list[str]:
    rng = random.Random(minute)
    start = datetime(2025, 3, 1) + timedelta(minutes=minute)
    orders = [json.dumps({"item": rng.choice(["tea", "coffee", "cake"]), "units": rng.randrange(7),
                          "placed": str(start + timedelta(seconds=second))}) for second in range(0, 60, 6)]
    return orders + (["no JSON", '{"item": "tea", "units": "two"}'] if minute % 7 == 0 else [])


if __name__ == "__main__":
    print("\n".join(record for minute in range(60) for record in records_of(minute)))

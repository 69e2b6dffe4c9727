#!/usr/bin/env python3
"""Prints XADD commands for ten minutes of made-up clicks. They arrive out of order, and a few of them much too late."""
# SPDX-License-Identifier: Apache-2.0
import random
from datetime import datetime, timedelta

START = datetime(2025, 3, 1, 12, 0)
PATHS = ["/", "/", "/", "/pricing", "/cart", "/docs", "/docs", "/faq"]

rng = random.Random(1)
for number in range(6000):
    delay = 150 if number % 500 == 499 else rng.randrange(20)
    seen = START + timedelta(seconds=max(0, number // 10 - delay))
    print(f"XADD clicks * path {rng.choice(PATHS)} visitor {rng.randrange(400)} millis {rng.randrange(5, 900)}",
          f"seen {seen.isoformat()}Z")

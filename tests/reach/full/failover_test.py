#!/usr/bin/python3
"""Real clients work again while any one node is dead or frozen: behind HAProxy, and with a list of five nodes."""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
# test-rotation: no, the time-outs of its clients need a quiet machine
import sys
from pathlib import Path

if sys.argv[1] == "--cases":
    print("haproxy direct")
    sys.exit()

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("reach", "lib")]
from deployment import deploy  # noqa: E402
from outages import outages  # noqa: E402

is_balanced = sys.argv[2] == "haproxy"
with deploy(sys.argv[1], is_balanced, 3 if is_balanced else 5) as deployment:
    for fault, seconds in outages(deployment):  # it fails if a client does not recover
        print(fault, {name: round(outage, 1) for name, outage in seconds.items()}, flush=True)

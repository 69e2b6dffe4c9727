"""Programs that were written against the last release keep working: every fact of transcript.txt still holds."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-tier: quick
import sys
import time

from transcript import OPTIONS, is_step, observe, read_transcript
from cluster import Cluster

PATIENCE_SECONDS = 60  # for all '?' steps together: some fields appear only once leaders have reported

steps = [(line, facts) for line, facts in read_transcript() if is_step(line)]
broken = []
with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
    waited = 0.0
    for line, facts in steps:
        assert facts, f"nothing is recorded for: {line}"
        seen = observe(cluster.nodes, line)
        while line.startswith("?") and not facts <= seen and waited < PATIENCE_SECONDS:
            time.sleep(0.2)
            waited += 0.2
            seen |= observe(cluster.nodes, line)
        if not facts <= seen:
            broken.append(f"{line}\n  gone: {sorted(facts - seen)}\n  new:  {sorted(seen - facts)[:10]}")
if broken:
    sys.exit("\n".join(broken))
print(f"{sum(len(facts) for _, facts in steps)} facts of {len(steps)} steps hold")

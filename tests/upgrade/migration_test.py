"""The migration of data from before cluster version 6 leaves a refused directory alone, and survives kills and a loss.

full/every_migration_test.py tries every fixture."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it compares with recorded answers
import sys

from migration import TRIALS
from opened import unpacked

for trial, name in [("refused", "version-5-regions"), ("killed", "version-1"), ("lost", "version-2")]:
    with unpacked(sys.argv[1], name) as (cluster, reads):
        TRIALS[trial](cluster, reads)
    print(f"{name}: {trial}")

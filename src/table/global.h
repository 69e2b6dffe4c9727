/* global.h - strong reads that a follower answers without asking anybody: the two times that readers and writers agree on.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A commit that writes a global table prepares all its pieces, waits for GLOBAL_WAIT_MS, and only then decides. A follower keeps
 * a proof (replica/serve/near.c): it has applied all that was committed when it sent its last question, and what follows is
 * stamped above the proof's timestamp. So for every write, the follower either has the intent and waits for it, or
 *
 * - the write was prepared after the question, and is not decided before GLOBAL_LEASE_NS has passed since. Until then the
 *   follower's rows are the newest. Only the rates of two monotonic clocks matter, which may differ by 3 %.
 * - its PREPARE is stamped above the proof, and its commit GLOBAL_WAIT_MS above that. So the follower can also answer at a
 *   snapshot that is up to so far ahead of its proof. A wall clock that is wrong only sends the read to the leader.
 *
 * Cached SQL definitions have the same lease (sql/catalog/schema_log.c).
 * Threading: pure. */
#ifndef CAIRN_TABLE_GLOBAL_H
#define CAIRN_TABLE_GLOBAL_H

#include "table/level.h"

#define GLOBAL_WAIT_MS       800u
#define GLOBAL_LEASE_NS      (UINT64_C(775) * 1000 * 1000)
#define GLOBAL_RENEW_NS      (UINT64_C(125) * 1000 * 1000)

/* The level of such a read. No client can ask for it, as theirs are bounded by time or by entries, and not by both. */
#define LEVEL_OF_GLOBAL_READ ((struct level){LEVEL_BOUNDED, GLOBAL_LEASE_NS, 1})
static inline bool level_is_global(const struct level *level) { return level_equal(level, &LEVEL_OF_GLOBAL_READ); }

#endif

/* engine_shrink.h - finds the files that hold many dead rows, and rewrites them one at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    compactions follow writes, so the rows that a few tombstones hide may stay for ever. This looks at the rows themselves,
 *             whatever has deleted or replaced them, and needs room for only one file.
 * Threading:  a worker; one call at a time for each engine.
 * Errors:     as in engine.h. ST_BUSY and ST_DISK_FULL do no harm: some files are left for another call. */
#ifndef CAIRN_STORE_ENGINE_ENGINE_SHRINK_H
#define CAIRN_STORE_ENGINE_ENGINE_SHRINK_H

#include "store/engine/engine.h"

enum engine_shrinking {
    SHRINK_WASTEFUL, /* files of which a fifth is dead; it rests as compactions do */
    SHRINK_ALL,      /* files of which a fiftieth is; it does not rest */
};

/* Looks at the files of the ranges, or at all if there are none. It waits for the snapshots that are older than the call, for as long as
 * `room` is not 0. Adds what it has given back to *freed_bytes, also if it fails. */
enum status engine_shrink(struct engine *e, const struct engine_compaction *c, enum engine_shrinking how,
                          uint64_t *freed_bytes, struct error *err);

#endif

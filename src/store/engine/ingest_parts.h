/* ingest_parts.h - ingests rows that resemble those of other tables, so that they share their bytes on the disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a part's rows get files of their own, in the engine's last level, where compactions leave them alone. Those files leave out
 *             the blocks that a similar table has. It is only a hint: the ingest gets exactly the rows that are added to it.
 * Threading:  a worker; the call may block for as long as a compaction takes.
 * Errors:     an ingest with parts is for empty ranges that nobody reads. Older snapshots may come to see its rows, and
 *             engine_ingest_clear returns ST_BUSY if there is anything to clear. */
#ifndef CAIRN_STORE_ENGINE_INGEST_PARTS_H
#define CAIRN_STORE_ENGINE_INGEST_PARTS_H

#include "store/engine/engine.h"

#define SIMILAR_TABLES_MAX 8u

struct similar_tables {
    uint32_t ids[SIMILAR_TABLES_MAX];
    unsigned count;
    uint32_t original; /* one of them that is no clone, and so loses nothing by a compaction; 0: none */
};

struct ingest_part {
    struct engine_range range; /* within one table */
    struct similar_tables similar;
    uint32_t stamp_at; /* as in struct row_rewrite; 0: similar rows have equal values */
    bool has_family;   /* other tables may come to link to its files, which are then kept smaller */
};

/* The rows that are added next lie in this part. It borrows nothing. */
enum status engine_ingest_begin_part(struct engine_ingest *g, const struct ingest_part *part, struct error *err);

#endif

/* old_rows.h - an entry carries rows that its leader has read, so that followers apply it without reading them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a commit needs the version and the old value of each key on every replica. The leader has mostly read them already,
 *             to grant the locks. See docs/internals/storage.md, "Old rows".
 * Rule:       the rows are as of the leader's last applied entry. All replicas have the same rows after that entry, so a follower
 *             caches them at just that moment, or never. Entries between the two then change the cached rows like any others, and
 *             ops run and validate as they always do. No entry's effect depends on what it carries.
 * Format:     after the ops of an ENTRY_OPS, from cluster version 7:
 *               1 u8 | index varint | for each row, in the order of op_reads: key lp, exists u8, value lp
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_APPLY_OLD_ROWS_H
#define CAIRN_REPLICA_APPLY_OLD_ROWS_H

#include "base/bytes.h"

struct entry;
struct replica;

/* Borrowed from their entry. */
struct old_rows {
    uint64_t index; /* they are as of this entry; 0: there are none */
    struct reader rows;
};

/* As the leader, just before it proposes the ops in `batch` (lp each). It may append nothing. */
void old_rows_append(struct replica *r, struct buf *batch);

/* Of the bytes that follow an entry's ops. False: they are malformed. */
bool old_rows_decode(struct bytes rest, struct old_rows *out);
struct old_rows old_rows_of(const struct entry *e);
/* If the next of the rows has this key, goes past it and returns true. */
bool old_rows_skip(struct old_rows *old, struct bytes key);

/* Between two entries, once the replica has applied just the entry old.index. */
void old_rows_cache(struct replica *r, struct old_rows old);

#endif

/* kv_mergeable.h - which ops of the key-value model a merging multi table can run, and how.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a door builds the same op as for any table. A write that has a mergeable effect is turned into it, for MERGE_WRITE; a read
 *            is answered from the key's merged value (crdt.h). Every other op is refused here, with the reason.
 * Ownership: struct kv_mergeable borrows from the op's body.
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_MERGEABLE_H
#define CAIRN_MODEL_KV_MERGEABLE_H

#include "model/kv/kv_build.h"
#include "model/kv/multi/crdt.h"
#include "table/definition.h"

#define KV_MERGE_WRONGTYPE "WRONGTYPE Operation against a key holding the wrong kind of value"

struct kv_mergeable {
    struct bytes key;
    struct kv_merge_write write; /* a read has no changes */
    struct crdt_change *owned;   /* write.changes */
    struct bytes id;             /* of a ONCE or OUTCOME; without a key the op asks about it, or closes it */
    uint64_t ttl_ms;             /* of the id; 0: it is only asked about */
};

/* ST_INVALID: the op has no mergeable form, or none under this policy; the text is an error as clients get it. Deinit in any case. */
enum status kv_mergeable_init(struct kv_mergeable *m, const struct op *op, enum table_conflicts conflicts,
                              struct error *err);
/* Likewise, for one change that is no op: the resolution of siblings, the replay of a conflict. `context`: as in kv_merge_write. */
enum status kv_mergeable_init_change(struct kv_mergeable *m, struct bytes key, const struct crdt_change *change,
                                     const struct bytes *context, enum table_conflicts conflicts, struct error *err);
void kv_mergeable_deinit(struct kv_mergeable *m);

/* Appends the result (result.h) of a read that kv_mergeable_init has accepted, given the merged value of its key. */
void kv_mergeable_read(const struct op *op, struct bytes value, enum table_conflicts conflicts, struct buf *out);
/* The result of GET. */
void kv_mergeable_get(struct bytes value, enum table_conflicts conflicts, struct buf *out);

#endif

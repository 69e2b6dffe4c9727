/* clone.h - applies TXN_OP_CLONE: finds its source on this store, and has the engine ingest the rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: clone_begin and clone_finish run on a worker, while the replica applies nothing else; the rest on the store's shard. */
#ifndef CAIRN_REPLICA_CLONE_H
#define CAIRN_REPLICA_CLONE_H

#include "model/txn/txn_clone.h"
#include "replica/apply/stage.h"

struct clone;
struct entry;
struct replica;

bool entry_is_clone(const struct entry *e, struct txn_clone *out);

/* Call it once the row cache has been written to the engine. NULL: the entry has to wait, or the replica has been fenced. */
struct clone *clone_new(struct replica *r, const struct entry *e, const struct txn_clone *op);
void clone_free(struct clone *c); /* NULL is fine */

struct op_view *clone_source(struct clone *c);
enum status clone_begin(struct clone *c, struct stage *stage);
/* `ran` is how clone_begin or the op ended. Returns that, or the engine's error. */
enum status clone_finish(struct clone *c, enum status ran);
void clone_commit(const struct clone *c, struct replica *r); /* the entry is about to count as applied */

#endif

/* kv_merge.h - what a replica of a multi table keeps of itself, for the files of the key-value model that merge and compare.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   its name as an author of writes, its fence, and the sums of its keys: a tree by which replicas find out what they have
 *            differently without naming what they have alike. All that is a hash under the empty key.
 * Tree:      a node has 16 sums: of the keys whose hash48 begins with the node's bits and four more. KV_TREE_LEVELS levels; a sum of the
 *            last one is of the keys that have KV_TREE_BITS bits in common. A sum is the exclusive or of kv_merge_sum of each key.
 * Fence:     a number that rises, and begins with another one when a replica begins anew. Who sends a value says which fence he knew before he
 *            put it together; if it is not that of now the value is not merged, and he is told (KV_MERGE_FENCE).
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_MERGE_H
#define CAIRN_MODEL_KV_MERGE_H

#include "model/kv/kv_internal.h"

struct kv_own {
    struct kv_key key; /* not to be moved */
    uint64_t actor, fence;
};

/* A replica that has nothing yet takes its name here. ST_STALE, ST_NOT_READY, …: as kv_open. */
enum status kv_own_open(struct kv_run *run, struct kv_own *out);
void kv_own_set_fence(struct kv_run *run, struct kv_own *own, uint64_t fence);

/* May the key be purged: is it deleted, or an id (kv_claim.h) that has expired? */
bool kv_merge_is_spent(struct bytes value, uint64_t now_ms);
/* 0: the key is absent. */
uint64_t kv_merge_sum(struct bytes key, struct bytes value);
/* With conflicts paxos: of the accepted value alone, since replicas that agree may differ in what they have promised. */
uint64_t kv_register_sum(struct bytes key, struct bytes stored);
/* The key's sum was `before`, and is `after` now. */
enum status kv_tree_change(struct kv_run *run, struct kv_own *own, struct bytes key, uint64_t before, uint64_t after);

/* The field that has the node of a level that counts these keys, to be read in time. */
#define KV_TREE_NAME 3
void kv_tree_name(unsigned level, uint64_t hash48, uint8_t out[KV_TREE_NAME]);

/* ---- tables whose replication changes ---- */

/* What a replica has of a key: a crdt.h value, or nothing. */
enum status kv_merge_load(struct kv_run *run, const struct kv_key *k, struct buf *out);
/* Of a table that is handed over. gathers: it is merged with what this replica has; else it takes its place. No bytes: nothing is there.
 * What is wrong with it is the result; else there is none. */
enum status kv_merge_take(struct kv_run *run, struct bytes key, struct bytes value, bool gathers);
/* Would that, with gathers, change anything? */
enum status kv_merge_lacks(struct kv_run *run, struct bytes key, struct bytes value, bool *out);

/* With conflicts paxos: counts what a former replica has stored of a register (consensus/paxos_tally.h). Results as kv_merge_take. */
enum status kv_register_take(struct kv_run *run, struct bytes key, unsigned member, struct bytes stored);

/* A key of another table as one that merges (kv_convert.c); equal keys make equal bytes. *out_refusal: why it can't be one, or NULL. */
enum status kv_to_merged(struct kv_run *run, const struct kv_key *k, struct buf *out, const char **out_refusal);
/* The other way: the key becomes what readers were shown. */
void kv_from_merged(struct kv_run *run, struct kv_key *k, struct bytes value);

#endif

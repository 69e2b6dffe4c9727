/* kv_zset.h - what the files of sorted sets share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows: a sorted rank tree whose items are score (u64, big-endian) | member, and for each member the element row
 *       'm' | hash48 | member, whose value is its score (u64). Scores are as kv_score_encode makes them. */
#ifndef CAIRN_MODEL_KV_ZSET_H
#define CAIRN_MODEL_KV_ZSET_H

#include "model/kv/types/kv_type.h"
#include "model/kv/types/rank_tree.h"

#define ZSET_SCORE_BYTES 8u
#define ZSET_MEMBER_TAG  'm'

static inline struct bytes zset_item_member(struct bytes item)
{
    return bytes_of(item.p + ZSET_SCORE_BYTES, item.n - ZSET_SCORE_BYTES);
}

/* ST_NOT_FOUND: it is no member. */
enum status zset_score(struct rank_tree *t, struct bytes member, uint64_t *out);
/* Adds an item whose member the set does not have. */
enum status zset_add_item(struct rank_tree *t, struct bytes item);
/* Appends the item's member to the op's result, and its score if asked. */
enum status zset_answer_item(struct kv_run *run, struct bytes item, bool with_score);

#endif

/* txn_versions.h - the ops that turn a partition's version log on and off, and that read it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    encodings, from cluster version 3. They are permanent. model/view/version_log.h has the rows.
 * Threading:  pure.
 *
 *   op        rest of the body                                       number with VERDICT_OK   rest of the answer
 *   HOLD      the catalog's epoch, enum hold_need                    this op's timestamp      the partition's end, a point
 *   VERSIONS  the end (a point), a mark, bytes_max, lo lp, hi lp     bytes gone through       more u8, the closed mark, rows
 *
 * HOLD says what the holds of that catalog need of the partition. It changes nothing if a later catalog has said so already.
 * With HOLD_FLAG_FROM_BIRTH, a partition that has never had a key keeps all its past: that past is empty.
 *
 * VERSIONS reads the rows above the mark that lie from the header's point to the end, or to the partition's end. Each is its mark and
 * its versions (lp) of the keys from lo to hi (empty: no end); with TXN_FLAG_KEYS_ONLY there are none. They come in the order of
 * their marks. All rows up to the closed mark are in the answer, and there will never be others. `more` says that bytes_max ended it.
 * With TXN_FLAG_KEYS_ONLY, the number also counts the old long strings that the history keeps for those versions. */
#ifndef CAIRN_MODEL_TXN_VERSIONS_H
#define CAIRN_MODEL_TXN_VERSIONS_H

#include "model/txn/txn_op.h"

enum hold_need { HOLD_NEEDS_NOTHING, HOLD_NEEDS_HISTORY, HOLD_NEEDS_VERSIONS };

#define HOLD_RETENTION_MS    15000u /* of a held partition whose table has none */
#define VERSIONS_BYTES_MAX   (16u << 20)

/* A COMMIT whose header counts changes leaves a timestamp free for each of them, and then commits at the next multiple of this. So
 * a stream can number the changes below the commit (sql/replication/outgoing.c). */
#define STREAMED_COMMIT_STEP 256u
#define STREAMED_CHANGES_MAX (1u << 24) /* that get room, which moves the partition's clock by 65 ms */

static inline enum hold_need hold_need_met(const struct op_counters *c)
{
    return c->versions_since != 0 ? HOLD_NEEDS_VERSIONS : c->hold_epoch != 0 ? HOLD_NEEDS_HISTORY : HOLD_NEEDS_NOTHING;
}

#endif

/* recorder.h - keeps a node's record, and answers questions about it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: shard 0, where the record's files have a worker of their own. recorder_answer may be called on any shard. */
#ifndef CAIRN_NODE_RECORD_RECORDER_H
#define CAIRN_NODE_RECORD_RECORDER_H

#include "data/record/question.h"
#include "node/node_internal.h"

enum { RECORDER_STEP_MS = 5000 }; /* a node's own figures are taken at its multiples, so those of all nodes line up */

void recorder_start(struct shard *s); /* it runs until the node stops */

/* Blocks the fiber. Appends the rows, which include what has happened until now. ST_OVERLOADED: ask again. */
enum status recorder_answer(void *shard, const struct record_question *question, struct buf *out, bool *out_is_cut,
                            struct error *err);

#endif

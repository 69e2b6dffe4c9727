/* kv_once.h - the outcome of a write with an id: what is kept of it, and what clients are told. The same in every kind of table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_ONCE_H
#define CAIRN_MODEL_KV_ONCE_H

#include "base/bytes.h"
#include "base/hlc.h"

#define KV_ONCE_RESULT_MAX 256u
#define KV_ONCE_WRONG_ID   "WRONGTYPE the id is a key that holds something else"

struct kv_outcome {
    enum { OUTCOME_OPEN, OUTCOME_CLOSED, OUTCOME_EXECUTED } is;
    hlc_t ts;            /* OUTCOME_EXECUTED: when … */
    struct bytes result; /* … and its result; borrowed */
};

/* Appends a result as it is kept: beyond KV_ONCE_RESULT_MAX only that there was one. */
void kv_once_keep(struct buf *out, struct bytes result);
/* The result of OUTCOME; that of a ONCE whose id was used before. */
void kv_outcome_tell(const struct kv_outcome *o, struct buf *out);
void kv_outcome_repeat(const struct kv_outcome *o, struct buf *out);

/* The string that an id holds where writes are ordered; its time is the key's version. Decoding is false for any other string. */
void kv_outcome_encode(const struct kv_outcome *o, struct buf *out);
bool kv_outcome_decode(struct bytes text, hlc_t version, struct kv_outcome *out);

#endif

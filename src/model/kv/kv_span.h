/* kv_span.h - ops whose keys lie in several slots of one partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    such a *spanning* op is atomic without a transaction. But a split may part its keys at any moment, and it must not wait
 *             for a lock while it holds others. Then it is *parted*: nothing of it is executed, nor ever will be, and its sender
 *             takes a slower way.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_KV_SPAN_H
#define CAIRN_MODEL_KV_SPAN_H

#include "model/op.h"
#include "table/place.h"

#define KV_SPAN_KEYS_MAX  4096u
#define KV_SPAN_BYTES_MAX (1u << 20) /* of the op, and of the values that a MULTI of reads may answer */

bool kv_spans_slots(const struct op *op, struct partitioner by);
bool kv_first_point(const struct op *op, struct partitioner by, struct point *out); /* false: it names no key */
/* Does the op do in the partition [lo, hi) just what it does as a transaction, within the bounds above? */
bool kv_may_span(const struct op *op, struct partitioner by, const struct point *lo, const struct point *hi);

void kv_put_parted(struct buf *out_result);
bool kv_is_parted(struct bytes result);
bool kv_any_lacked_room(struct reader results); /* of the commands of a MULTI, which share the limit of its answer */
/* The body of a KV_EFFECT that changes nothing and answers "parted", and only where the op's first key lies. */
void kv_build_parted(struct buf *out, const struct op *op);

#endif

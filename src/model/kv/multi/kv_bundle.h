/* kv_bundle.h - a few keys with all their rows as one value, and ops that run on it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   what the registers of tables hold whose replicas agree on each write (router/multi/agreed.h): keys that lie together, with any
 *            type, expiry and version that they have elsewhere. An op on them makes a new value of the old one.
 * Bounds:    KV_BUNDLE_MAX bytes: it is written whole each time. An op that would make more of it is answered with an error.
 * Errors:    ST_CORRUPT: the bytes are no bundle; what op_run answers else. Then nothing is appended.
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_BUNDLE_H
#define CAIRN_MODEL_KV_BUNDLE_H

#include <stdbool.h>

#include "model/op.h"

#define KV_BUNDLE_MAX (1u << 20)

/* Runs the op at `now`, or just above the last one; OP_READ does not matter: a read may meet a key that has expired, which then has to
 * go. *out_changed: there is a new bundle, which is appended to out_bundle. No bytes: a bundle without keys. */
enum status kv_bundle_run(struct bytes bundle, const struct op *op, hlc_t now, struct buf *out_bundle,
                          struct buf *out_result, bool *out_changed);

#endif

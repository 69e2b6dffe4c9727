/* estimate.h - how many keys a range of an ordered table has, and how large they are, from a sample.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Bounds:    a range of up to 256 KiB is counted exactly. For a larger one it reads a few thousand keys (sample.h).
 * Threading: a fiber. It reads in the session's transaction, if there is one.
 * Errors:    as in data.h. */
#ifndef CAIRN_ROWSET_ESTIMATE_H
#define CAIRN_ROWSET_ESTIMATE_H

#include "data/data.h"

struct range_size {
    uint64_t count, key_bytes, value_bytes;
};

/* The same seed and the same keys give the same result. */
enum status range_estimate(struct data_session *s, uint32_t table, struct data_range range, uint64_t seed,
                           struct range_size *out, struct error *err);

#endif

/* shared_read.h - sessions that need the same thing at the same time read it once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a caller that finds such a read under way takes its result, which may so be a round trip older than the call. If that
 *            read fails or is slow, the caller makes its own. The caller has checked its grants.
 * Threading: a fiber of the shard. */
#ifndef CAIRN_DATA_SHARED_READ_H
#define CAIRN_DATA_SHARED_READ_H

#include "data/data.h"

typedef enum status (*shared_reader)(struct data_session *s, struct bytes name, void *out, struct error *err);

/* `out` has `size` bytes, and holds no pointers. */
enum status data_read_shared(struct data_session *s, shared_reader read, struct bytes name, void *out, size_t size,
                             struct error *err);

#endif

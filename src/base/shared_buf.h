/* shared_buf.h - bytes that several holders read, and that the last one frees.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: one thread takes and drops the references. Any may read the bytes. */
#ifndef CAIRN_BASE_SHARED_BUF_H
#define CAIRN_BASE_SHARED_BUF_H

#include "base/bytes.h"

struct shared_buf {
    size_t references;
    struct buf buf;
};

struct shared_buf *shared_buf_new(struct buf taken);
/* Returns a reference that keeps *bytes valid: to `shared` if they lie in it, or else to a copy. `shared` may be NULL. */
struct shared_buf *shared_buf_keep(struct shared_buf *shared, struct bytes *bytes);
void shared_buf_unref(void *shared); /* NULL is fine */

#endif

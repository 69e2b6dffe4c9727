/* shared_buf.c - see shared_buf.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/shared_buf.h"

#include "base/mem.h"

struct shared_buf *shared_buf_new(struct buf taken)
{
    return mem_copy(&(struct shared_buf){1, taken}, sizeof(struct shared_buf));
}

struct shared_buf *shared_buf_keep(struct shared_buf *shared, struct bytes *bytes)
{
    struct buf copy = {0};
    if (shared != NULL && (uintptr_t)bytes->p - (uintptr_t)shared->buf.p < shared->buf.n) {
        shared->references++;
        return shared;
    }
    buf_put_bytes(&copy, *bytes);
    *bytes = buf_view(&copy);
    return shared_buf_new(copy);
}

void shared_buf_unref(void *shared)
{
    struct shared_buf *held = shared;
    if (held == NULL || --held->references != 0) return;
    buf_deinit(&held->buf);
    mem_free(held);
}

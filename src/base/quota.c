/* quota.c - a bound on bytes that several threads hold together.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/quota.h"

#include <stdatomic.h>

/* Large holders that grow side by side would take turns at losing all they have. So in the upper half of the quota only one of them
 * goes on: the one that has more than all others together. */
static bool fits(size_t bytes, size_t others, size_t limit)
{
    bool yields = bytes > limit / 16 && bytes <= others;
    return bytes + others <= (yields ? limit / 2 : limit);
}

enum status quota_grow(struct quota *q, size_t *held, size_t bytes)
{
    if (q == NULL || bytes <= *held) return ST_OK;
    size_t limit = q->limit, used = q->used, granted;
    do granted = fits(bytes, used - *held, limit) ? bytes : 0;
    while (!atomic_compare_exchange_weak(&q->used, &used, used - *held + granted));
    *held = granted;
    return granted != 0 ? ST_OK : bytes > limit ? ST_TOO_LARGE : ST_BUSY;
}

void quota_add(struct quota *q, size_t *held, size_t bytes)
{
    if (q == NULL) return;
    q->used += bytes;
    *held += bytes;
}

void quota_release(struct quota *q, size_t *held)
{
    if (*held == 0) return;
    ASSERT(q->used >= *held);
    q->used -= *held;
    *held = 0;
}

bool quota_exhausted(const struct quota *q) { return q != NULL && q->used >= q->limit; }

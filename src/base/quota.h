/* quota.h - a bound on bytes that several threads hold together.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a holder asks before it grows. One that is refused loses all it had in the same step, so of several that grow at once
 *             the last one left gets through: nobody waits while holding something.
 * Ownership:  the caller's; zero it and set the limit. Each holder keeps its own count, and gives it back at its end.
 * Threading:  any thread; a holder belongs to one at a time. q may be NULL: there is no bound.
 * Invariants: used is the sum over all holders. Only quota_add takes it above the limit. */
#ifndef CAIRN_BASE_QUOTA_H
#define CAIRN_BASE_QUOTA_H

#include <stdbool.h>
#include <stddef.h>

#include "base/status.h"

struct quota {
    _Atomic size_t used, limit;
};

/* The holder is to have at least `bytes`. Else it has nothing any more: ST_BUSY: others have them; ST_TOO_LARGE: nobody can. */
enum status quota_grow(struct quota *q, size_t *held, size_t bytes);
/* For bytes that exist already. */
void quota_add(struct quota *q, size_t *held, size_t bytes);
void quota_release(struct quota *q, size_t *held);
bool quota_exhausted(const struct quota *q);

#endif

/* archive_quota.c - bounds what the archiver's fibers have in memory together.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/archive/archive_internal.h"

/* Only the fiber that has the turn waits for room, so a large amount is not overtaken by small ones. */
void quota_take(struct quota *quota, uint64_t amount)
{
    turn_take(&quota->turns);
    quota->waiter = fiber_current();
    while (quota->used != 0 && quota->used + amount > quota->limit) fiber_suspend();
    quota->waiter = NULL;
    quota->used += amount;
    turn_give(&quota->turns);
}

void quota_give(struct quota *quota, uint64_t amount)
{
    ASSERT(amount <= quota->used);
    quota->used -= amount;
    if (quota->waiter != NULL) fiber_wake(quota->waiter);
}

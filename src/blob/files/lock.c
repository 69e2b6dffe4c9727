/* lock.c - object lock: which versions must stay, and how a lock may change.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/lock.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

void lock_format_default(struct default_retention rule, char out[LOCK_TEXT_MAX])
{
    snprintf(out, LOCK_TEXT_MAX, "%u %u %u", (unsigned)rule.retention, rule.days, rule.years);
}

struct default_retention lock_default_of(const struct bucket *bucket)
{
    const char *text = pairs_get(bucket->root.attributes, BUCKET_LOCK);
    struct default_retention rule = {0};
    char *rest;
    if (text == NULL) return rule;
    unsigned long retention = strtoul(text, &rest, 10);
    rule.retention = (enum retention)MIN(retention, (unsigned long)RETENTION_COMPLIANCE);
    rule.days = (uint32_t)strtoul(rest, &rest, 10);
    rule.years = (uint32_t)strtoul(rest, &rest, 10);
    return rule;
}

enum status lock_check_bucket(struct blob_client *c, const struct bucket *bucket, const struct file_lock *asked)
{
    if (bucket_has_locks(bucket) || (asked->retention == RETENTION_NONE && asked->hold == HOLD_NEVER_SET)) return ST_OK;
    return blob_fail(c, ST_INVALID, BLOB_NO_LOCKS, "the bucket has no object lock configuration");
}

void lock_apply_default(const struct bucket *bucket, uint64_t now_ms, struct file_lock *lock)
{
    struct default_retention rule = lock_default_of(bucket);
    time_t now_s = (time_t)(now_ms / 1000);
    struct tm until;
    if (lock->retention != RETENTION_NONE || rule.retention == RETENTION_NONE) return;
    gmtime_r(&now_s, &until);
    until.tm_year += (int)rule.years;
    until.tm_mday += (int)rule.days;
    lock->retention = rule.retention;
    lock->until_ms = (uint64_t)timegm(&until) * 1000 + now_ms % 1000;
}

static bool retains(const struct file_lock *lock, uint64_t now_ms, bool bypasses_governance)
{
    return now_ms < lock->until_ms && (lock->retention == RETENTION_COMPLIANCE ||
                                       (lock->retention == RETENTION_GOVERNANCE && !bypasses_governance));
}

bool lock_protects(const struct file_lock *lock, uint64_t now_ms, bool bypasses_governance)
{
    return lock->hold == HOLD_ON || retains(lock, now_ms, bypasses_governance);
}

bool lock_covers(const struct file_lock *lock, const struct file_lock *other, uint64_t now_ms)
{
    return (other->hold != HOLD_ON || lock->hold == HOLD_ON) &&
           (!retains(other, now_ms, false) ||
            (lock->retention >= other->retention && lock->until_ms >= other->until_ms));
}

bool lock_may_change(const struct file_lock *from, const struct file_lock *to, uint64_t now_ms,
                     bool bypasses_governance)
{
    return !retains(from, now_ms, bypasses_governance) ||
           (to->retention == from->retention && to->until_ms >= from->until_ms);
}

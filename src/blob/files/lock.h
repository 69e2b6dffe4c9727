/* lock.h - object lock: which versions must stay, and how a lock may change.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_BLOB_FILES_LOCK_H
#define CAIRN_BLOB_FILES_LOCK_H

#include "blob/files/files.h"

/* The retention of new versions that ask for none. One of days and years is 0. */
struct default_retention {
    enum retention retention;
    uint32_t days, years;
};

/* The value of BUCKET_LOCK is these three numbers, with blanks between them. */
#define LOCK_TEXT_MAX 32u
void lock_format_default(struct default_retention rule, char out[LOCK_TEXT_MAX]);
struct default_retention lock_default_of(const struct bucket *bucket);

/* BLOB_NO_LOCKS if a lock is asked for in a bucket without object lock. */
enum status lock_check_bucket(struct blob_client *c, const struct bucket *bucket, const struct file_lock *asked);
/* Gives the lock of a new version the bucket's default retention, if it has none of its own. */
void lock_apply_default(const struct bucket *bucket, uint64_t now_ms, struct file_lock *lock);

bool lock_protects(const struct file_lock *lock, uint64_t now_ms, bool bypasses_governance);
/* Whether `lock` keeps its version at least as long and as firmly as `other` would from now on. */
bool lock_covers(const struct file_lock *lock, const struct file_lock *other, uint64_t now_ms);
/* While a retention lasts it can be extended, but neither shortened nor given another mode. */
bool lock_may_change(const struct file_lock *from, const struct file_lock *to, uint64_t now_ms,
                     bool bypasses_governance);

#endif

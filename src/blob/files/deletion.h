/* deletion.h - whether object lock allows a whole bucket to be removed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    whoever removes buckets with their versions asks here first. The copy of a branch has the locks of its source. Those do not
 *             keep the copy, as long as the source protects the same version at least as well.
 * Errors:     ST_DENIED names the first version that is protected.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_FILES_DELETION_H
#define CAIRN_BLOB_FILES_DELETION_H

#include "blob/files/files.h"

/* Where the originals of copied versions may be. */
struct lock_sources {
    uint32_t projects[2];
    size_t count;
    const char *bucket; /* NULL: the one with the copy's name */
};

/* A bucket that does not exist has no locks. */
enum status bucket_check_unlocked(struct blob_client *c, const char *bucket, struct lock_sources sources);
/* All of the client's project. *out_may_lock: some bucket has object lock, so a client could still lock a version. */
enum status buckets_check_unlocked(struct blob_client *c, struct lock_sources sources, bool *out_may_lock);

#endif

/* bucket_copy.h - the bucket of a branch: what another bucket had at some moment, with the same blobs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a copy is filled and emptied by many transactions. Meanwhile it is hidden: it has its name, but clients do not find it.
 *             It bears the id of its branch, and no call here changes a bucket that does not.
 * Grants:     none are checked.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_FILES_BUCKET_COPY_H
#define CAIRN_BLOB_FILES_BUCKET_COPY_H

#include "base/hlc.h"
#include "blob/files/files.h"

struct bucket_copy {
    const char *source, *name; /* they differ only for a suffixed branch, which is never filled any more */
    uint64_t branch_id;
    struct data_session *reader; /* in a transaction at the moment, and in the source's project */
    struct data_session *caller; /* the filling ends early if that one is cancelled */
    /* May be NULL. Otherwise only the files that it wants are copied, and no old versions. */
    bool (*wants_file)(const void *ctx, struct bytes path, bool is_repeat); /* each is asked for twice */
    const void *ctx;
};

enum status bucket_copy_check_source(struct blob_client *c,
                                     const struct bucket_copy *copy);                /* ST_NOT_FOUND, ST_TOO_OLD */
enum status bucket_copy_fill(struct blob_client *c, const struct bucket_copy *copy); /* also ST_EXISTS */
/* ST_DENIED: object lock protects a version of the copy, and its source does not. It needs no reader. */
enum status bucket_copy_check_unlocked(struct blob_client *c, const struct bucket_copy *copy);

/* These use only the name and the id. */
enum status bucket_copy_show(struct blob_client *c, const struct bucket_copy *copy); /* within a transaction */
enum status bucket_copy_check_name(struct blob_client *c,
                                   const struct bucket_copy *copy); /* ST_EXISTS: another has it */
/* With all versions, also locked ones. It may be repeated, and run on several nodes at once. */
enum status bucket_copy_remove(struct blob_client *c, const struct bucket_copy *copy);

/* These two work on all buckets of the client's project, which takes no logins and is not the default one. They may be repeated, and
 * leave it to the caller to ask deletion.h about object lock. */
enum status buckets_remove_all(struct blob_client *c);
enum status buckets_remove_history(struct blob_client *c); /* old versions and delete markers */

bool bucket_row_is_hidden(struct bytes value); /* pure */
/* The lowest project from `first` to `last` that has anything for buckets_remove_all; or PROJECT_DEFAULT. */
enum status buckets_find_project(struct blob_client *c, uint32_t first, uint32_t last, uint32_t *out);

#endif

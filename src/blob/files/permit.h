/* permit.h - applies the denials of a bucket's policy, whichever protocol or job asks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the calls of files.h and tree.h that list, write, rename or delete ask here, within their transaction. A manifest is
 *             also read only to look at it, so whoever reads content for a user calls tree_open or file_permit_read.
 *             The policy's language is S3's, and its front end supplies the judge. That front end asks the judge itself, because
 *             it knows a request's headers, and because only there a policy can also allow.
 * Errors:     ST_DENIED with BLOB_DENIED_BY_POLICY; ST_CORRUPT if the policy can't be read.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_FILES_PERMIT_H
#define CAIRN_BLOB_FILES_PERMIT_H

#include "base/arena.h"
#include "blob/files/files.h"

enum file_action { FILE_READ, FILE_WRITE, FILE_DELETE, FILE_DELETE_VERSION, FILE_LIST, FILE_DROP_BUCKET };

struct file_request {
    enum file_action action;
    struct file_name name;   /* of FILE_LIST, the path is the prefix */
    const char *delimiter;   /* of FILE_LIST */
    const char *version_id;  /* of FILE_DELETE_VERSION */
    struct bytes attributes; /* of the file that is read or written */
};

/* All three are pure. */
struct policy_judge {
    const void *(*parse)(struct bytes document, struct arena *arena); /* NULL if it is malformed */
    bool (*reads_tags)(const void *policy);
    /* Returns the name of the action that is denied, or NULL. `user` may be NULL. */
    const char *(*denied_action)(const void *policy, const struct file_request *request, const char *user,
                                 struct client_origin origin, uint64_t now_ms);
};

/* Does not wait. */
enum status file_permit(struct blob_client *c, const struct bucket *bucket, struct file_request request);
/* The same, after reading the bucket. BLOB_NO_BUCKET. */
enum status file_permit_in(struct blob_client *c, struct file_request request);
/* For a file that a listing has shown. Its manifest is read only if the policy has a condition on tags. */
enum status file_permit_read(struct blob_client *c, const struct bucket *bucket, struct file_name name);

#endif

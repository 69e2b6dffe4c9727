/* scope.h - the project in the key of a bucket's rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    all projects use one table of files, so that a branch shares its parent's blobs. Every key that has a bucket's name is
 *             made here, for the project of the client's session. No name that a client gives leads to another project's rows.
 * Threading:  nothing waits, but for bucket_list_everywhere. */
#ifndef CAIRN_BLOB_FILES_SCOPE_H
#define CAIRN_BLOB_FILES_SCOPE_H

#include "blob/files/files.h"

enum { BUCKET_SCOPE_BYTES = 9 };

uint32_t blob_project(const struct blob_client *c);
/* For the node's own work: from now on the client works on the buckets of that project, which need not have servers. */
void blob_client_enter(struct blob_client *c, uint32_t project);

/* Appends the kind, the scope and the name. That is the key of a ROW_BUCKET, and in the other kinds a zero and a path follow. */
void bucket_put_prefix(enum blob_row kind, uint32_t project, const char *bucket, struct buf *out);
/* Sets the bounds of all the project's rows of that kind. */
void bucket_scope_bounds(enum blob_row kind, uint32_t project, struct buf *out_lo, struct buf *out_hi);
/* *out_rest begins with the bucket's name. False: the key has no bucket in it. */
bool bucket_key_split(struct bytes key, uint32_t *out_project, struct bytes *out_rest);

struct bucket_id {
    uint32_t project;
    char name[BUCKET_NAME_MAX + 1];
};
struct bucket_id bucket_of_key(struct bytes key); /* the name is empty if it has none */

/* As bucket_list, for what concerns the table of files as a whole. The buckets come in the order of their keys. */
enum status bucket_list_everywhere(struct blob_client *c,
                                   void (*each)(void *ctx, uint32_t project, const char *name, const struct bucket *b),
                                   void *ctx);

#endif

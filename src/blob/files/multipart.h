/* multipart.h - a file that is uploaded in numbered parts, and appears at once when it is completed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    an upload and its parts are rows until it is completed or aborted; neither moves any data.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_FILES_MULTIPART_H
#define CAIRN_BLOB_FILES_MULTIPART_H

#include "blob/files/files.h"

#define MULTIPART_ID_BYTES 32u /* hex digits; ids sort by the time when they were made */

struct multipart {
    struct file_name name;
    const char *id;
};

struct chosen_part {
    uint32_t number;
    char etag[FILE_ETAG_MAX + 1];
};

enum status multipart_start(struct blob_client *c, struct file_name name, struct bytes attributes,
                            struct file_lock lock, enum storage_class storage_class,
                            char out_id[MULTIPART_ID_BYTES + 1]);
/* An empty file with the upload's attributes, lock, storage class and time. */
enum status multipart_get(struct blob_client *c, struct multipart upload, struct file *out);
/* `part` has exactly one extent. It replaces an earlier part of that number. Sets part->modified_ms. */
enum status multipart_put_part(struct blob_client *c, struct multipart upload, uint32_t number, struct file *part);
/* Calls `each` for the parts above `after`, in order, until it returns false. */
enum status multipart_parts(struct blob_client *c, struct multipart upload, uint32_t after,
                            bool (*each)(void *ctx, uint32_t number, const struct file *part), void *ctx);
/* Makes a file of the chosen parts, which are in ascending order, with the ETag, attributes and lock of `file`, whose size, time
 * and version it sets. Frees the other parts. BLOB_NO_PART if one is missing or has another ETag. */
enum status multipart_complete(struct blob_client *c, struct multipart upload, const struct chosen_part *parts,
                               size_t count, struct file *file, struct file_guard guard);
enum status multipart_abort(struct blob_client *c, struct multipart upload);
/* Lists uploads by path and id. With after_id ("": none), also those of listing->after itself whose ids are above it. */
enum status multipart_list(struct blob_client *c, struct listing *listing, const char *after_id);

#endif

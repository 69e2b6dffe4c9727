/* files_internal.h - the rows of the namespace, for the files of this folder.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   ROW_BUCKET     bucket                                 layout (2 bytes), then a manifest
 *   ROW_FILE       bucket 0 path                          the manifest
 *   ROW_LISTING    bucket 0 path                          its front, so that a listing reads no content
 *   ROW_MULTIPART  bucket 0 path 0 upload id              a manifest without content
 *   ROW_PART       upload id, part number (4, big-endian) a manifest */
#ifndef CAIRN_BLOB_FILES_FILES_INTERNAL_H
#define CAIRN_BLOB_FILES_FILES_INTERNAL_H

#include "blob/files/multipart.h"
#include "blob/rows.h"

/* Replaces the content of `out` by the key of that kind for the name, with `suffix` behind its path. */
struct bytes name_key(enum blob_row kind, struct file_name name, const char *suffix, struct buf *out);

/* Reads the manifest of a row. If there is none, *out_found is false and *out is zero. */
enum status manifest_get(struct blob_client *c, struct bytes key, enum data_lock lock, struct file *out,
                         bool *out_found);
enum status manifest_put(struct blob_client *c, struct bytes key, const struct file *file);
enum status file_read_row(struct blob_client *c, struct file_name name, enum data_lock lock, struct file *out,
                          bool *out_found);
enum status file_write_rows(struct blob_client *c, struct file_name name, const struct file *file);
enum status file_delete_rows(struct blob_client *c, struct file_name name);
/* Asks the guard, releases the content that the name held, and writes the file. The caller sees to the new content. */
enum status file_replace(struct blob_client *c, struct file_name name, struct file *file, struct file_guard guard);

enum status bucket_check(struct blob_client *c, const char *name); /* BLOB_NO_BUCKET */
enum status bucket_write_row(struct blob_client *c, const char *name, const struct bucket *bucket);
enum status no_such_file(struct blob_client *c, struct file_name name);

/* Scans the rows of a kind whose path begins with name.path and `suffix`; scan->range is set here. */
enum status scan_prefix(struct blob_client *c, enum blob_row kind, struct file_name name, const char *suffix,
                        struct blob_scan *scan);
/* The path in a row's key, as a string in `out`. */
const char *path_of_key(struct bytes key, struct buf *out);

/* Within a transaction: deletes an upload's row and its parts, and releases their content. */
enum status multipart_discard(struct blob_client *c, struct bytes upload_key);

#endif

/* files_internal.h - the rows of the namespace, for the files of this folder.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   ROW_BUCKET     bucket                                 layout (2 bytes), then a manifest
 *   ROW_FILE       bucket 0 path                          the manifest
 *   ROW_LISTING    bucket 0 path                          its front, so that a listing reads no content
 *   ROW_HISTORY    bucket 0 path 0 version id             the manifest of an old version or of a delete marker
 *   ROW_HISTORY_LISTING  bucket 0 path 0 position         its front
 *   ROW_MULTIPART  bucket 0 path 0 upload id              a manifest without content
 *   ROW_PART       upload id, part number (4, big-endian) a manifest
 *
 * A bucket's name follows the scope of its project (scope.c). */
#ifndef CAIRN_BLOB_FILES_FILES_INTERNAL_H
#define CAIRN_BLOB_FILES_FILES_INTERNAL_H

#include "blob/files/multipart.h"
#include "blob/files/scope.h"
#include "blob/files/tree.h"
#include "blob/rows.h"

/* Replaces the content of `out` by the key of that kind for the name, with `suffix` behind its path. */
struct bytes name_key(const struct blob_client *c, enum blob_row kind, struct file_name name, const char *suffix,
                      struct buf *out);

/* The same with a zero and an id behind the path. */
struct bytes name_id_key(const struct blob_client *c, enum blob_row kind, struct file_name name, const char *id,
                         struct buf *out);

/* Decodes a copy of the value, which the file then owns. */
enum status manifest_keep(struct blob_client *c, struct bytes key, struct bytes value, struct file *out);
/* Reads the manifest of a row. If there is none, *out_found is false and *out is zero. */
enum status manifest_get(struct blob_client *c, struct bytes key, enum data_lock lock, struct file *out,
                         bool *out_found);
enum status manifest_put(struct blob_client *c, struct bytes key, const struct file *file);
enum status file_read_row(struct blob_client *c, struct file_name name, enum data_lock lock, struct file *out,
                          bool *out_found);
enum status file_write_rows(struct blob_client *c, struct file_name name, const struct file *file);
enum status file_delete_rows(struct blob_client *c, struct file_name name);
/* Reads the bucket, asks the guard, and calls history_put. The caller sees to the new content. */
enum status file_replace(struct blob_client *c, struct file_name name, struct file *file, struct file_guard guard);

struct bucket_key {
    char text[1 + BUCKET_SCOPE_BYTES + BUCKET_NAME_MAX +
              1]; /* a name that is too long is cut to one that is too long still */
};
struct bytes bucket_key(const struct blob_client *c, const char *name, struct bucket_key *key);
enum status bucket_decode(struct blob_client *c, struct bytes key, struct bytes value,
                          struct bucket *out);                             /* a hidden one too */
enum status bucket_name_is_taken(struct blob_client *c, const char *name); /* ST_EXISTS */
/* Within a transaction: a file of the bucket no longer has this content. The bucket's row is read, unless it is `known`. */
enum status bucket_release(struct blob_client *c, const char *name, const struct bucket *known, struct bytes extents);
/* Within a transaction. A branch moves no content that it shares, to the cold store or back. */
enum status bucket_may_move_content(struct blob_client *c, const struct bucket *bucket, struct bytes extents,
                                    bool *out);
enum status bucket_check(struct blob_client *c, const char *name); /* BLOB_NO_BUCKET */
enum status bucket_write_row(struct blob_client *c, const char *name, const struct bucket *bucket);
enum status bucket_write_new_row(struct blob_client *c, const char *name, struct bucket bucket); /* adds the defaults */
enum status no_such_file(struct blob_client *c, struct file_name name);

/* tree_get within a transaction. It deinits what `entry` holds from an earlier attempt. */
enum status tree_read_entry(struct blob_client *c, struct file_name name, struct tree_entry *entry);
/* Within a transaction: replaces the content of the buf by the key and the value of each bucket's row, each after its length. */
enum status bucket_read_rows(struct blob_client *c, void *rows);

/* Scans the rows of a kind whose path begins with name.path and `suffix`; scan->range is set here. */
enum status scan_prefix(struct blob_client *c, enum blob_row kind, struct file_name name, const char *suffix,
                        struct blob_scan *scan);
/* Scans all rows of a kind in the client's project; scan->range is set here. */
enum status scan_project(struct blob_client *c, enum blob_row kind, struct blob_scan *scan);
/* The path in a row's key, as a string in `out`. */
const char *path_of_key(struct bytes key, struct buf *out);

/* history.c. Within a transaction that has read the bucket's row, and the path's ROW_FILE, which is `current` (NULL: none). */
enum status history_put(struct blob_client *c, const struct bucket *bucket, struct file_name name,
                        const struct file *current, struct file *file);
enum status history_delete(struct blob_client *c, const struct bucket *bucket, struct file_name name,
                           const struct file *current, struct file_version *out_marker);
/* Removes a version for good. ST_DENIED, before any write, if it is locked. */
enum status history_remove(struct blob_client *c, const struct bucket *bucket, struct file_name name,
                           const struct file *version, bool bypasses_governance);
/* Finds a version (NULL: the current one), which may be a delete marker. `lock` is taken on the path. As manifest_get. */
enum status history_find(struct blob_client *c, struct file_name name, const char *version_id, enum data_lock lock,
                         struct file *out, bool *out_found);
/* Writes a version's rows again. */
enum status history_rewrite(struct blob_client *c, struct file_name name, const struct file *version);
/* Scans the fronts of a path's old versions and delete markers, newest first; scan->range is set here. */
enum status history_scan_fronts(struct blob_client *c, struct file_name name, struct blob_scan *scan);

/* Within a transaction: deletes an upload's row and its parts, and releases their content. */
enum status multipart_discard(struct blob_client *c, struct bytes upload_key);

#endif

/* files.h - the namespace: buckets, and files by bucket and path.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the one API under S3 and WebHDFS. Here a path is a flat key, as in S3; tree.h reads the same keys as
 *             directories, and multipart.h builds a file from parts. Every call is linearizable.
 *             To write a file: bucket_get for the layout, a content_writer for the bytes, then file_put.
 * Errors:     see client.h. After ST_OUTCOME_UNKNOWN the change may or may not have been made, as a whole.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_FILES_FILES_H
#define CAIRN_BLOB_FILES_FILES_H

#include "base/pairs.h"
#include "blob/chunk/content.h"
#include "blob/files/manifest.h"
#include "blob/files/names.h"

/* The attributes of a bucket that bucket_configure sets. */
#define BUCKET_VERSIONING "@versioning" /* "Enabled" or "Suspended" */
#define BUCKET_LOCK       "@lock"       /* see lock.h */
#define BUCKET_LIFECYCLE  "@lifecycle"  /* see lifecycle.h */
#define BUCKET_POLICY     "@policy"     /* S3's JSON, as it was put */
#define BUCKET_RETENTION  "@retention"  /* for how many ms the content of deleted files is kept */
#define BUCKET_BRANCH     "@branch"     /* see bucket_copy.h, as for the next */
#define BUCKET_HIDDEN     "@hidden"
#define BUCKET_EVENTS     "@notifications" /* see events.h */

struct bucket {
    struct layout layout;
    struct file root; /* its time of creation, owner and attributes */
    bool is_hidden;   /* after BLOB_NO_BUCKET: its name is taken all the same */
};

uint64_t bucket_retention_ms(const struct bucket *b);

/* Has versioning ever been enabled? */
static inline bool bucket_has_versions(const struct bucket *b)
{
    return pairs_get(b->root.attributes, BUCKET_VERSIONING) != NULL;
}
static inline bool bucket_has_locks(const struct bucket *b)
{
    return pairs_get(b->root.attributes, BUCKET_LOCK) != NULL;
}

struct file_name {
    const char *bucket, *path;
};

/* Called within the transaction, perhaps more than once, with what the name holds now (NULL: nothing). An error leaves it so. */
struct file_guard {
    enum status (*check)(void *ctx, const struct file *current);
    void *ctx;
};

/* Likewise, to change a manifest but not its content. What it makes `file` point at must last until the call ends. */
struct file_editor {
    enum status (*edit)(void *ctx, struct file *file);
    void *ctx;
};

/* An editor that sets an attribute, or removes it if the value is NULL. The caller deinits `attributes`. */
struct attribute_change {
    const char *name, *value;
    struct buf attributes;
};
enum status file_change_attribute(void *change, struct file *file);

/* ST_EXISTS; ST_INVALID for the name, or for a code with more slots than the cluster has nodes. */
enum status bucket_create(struct blob_client *c, const char *name, const struct bucket *bucket);
enum status bucket_get(struct blob_client *c, const char *name, struct bucket *out); /* file_deinit(&out->root) */
enum status bucket_edit(struct blob_client *c, const char *name, struct file_editor editor);
/* Sets an attribute, or removes it if the value is NULL. BLOB_BUCKET_STATE: object lock needs versioning to be enabled. */
enum status bucket_configure(struct blob_client *c, const char *name, const char *attribute, const char *value);
enum status bucket_list(struct blob_client *c, void (*each)(void *ctx, const char *name, const struct bucket *b),
                        void *ctx);
/* Of its files, their old versions, and the parts of unfinished uploads. It reads a row for each. */
enum status bucket_stored_bytes(struct blob_client *c, const char *name, uint64_t *out, uint64_t *out_cold);
/* BLOB_NOT_EMPTY while it has files, old versions or delete markers. Unfinished multipart uploads are aborted. */
enum status bucket_drop(struct blob_client *c, const char *name);

enum status file_get(struct blob_client *c, struct file_name name, struct file *out); /* file_deinit(out) */
/* Reads a version (NULL: the current one) and its bucket. After BLOB_DELETED, *out is the delete marker. The caller deinits
 * both, whatever the status. */
enum status file_get_version(struct blob_client *c, struct file_name name, const char *version_id, struct file *out,
                             struct bucket *out_bucket);
/* Makes the file the name's current version, and adopts its blobs. Sets file->modified_ms and file->version, whose lock may be
 * given. guard.check may be NULL. */
enum status file_put(struct blob_client *c, struct file_name name, struct file *file, struct file_guard guard);
enum status file_edit(struct blob_client *c, struct file_name name, const char *version_id, struct file_editor editor);

struct deletion {
    const char *path;
    const char *version_id; /* NULL: the file, for which a bucket with versioning gets a delete marker */
    bool bypasses_governance;
    struct file_guard guard;     /* may be shown a delete marker */
    enum status refusal;         /* result: ST_OK, the guard's error, or ST_DENIED for a locked version */
    struct file_version version; /* result: the marker that was added, or the version that was removed */
};
/* Makes all that are not refused, in one transaction. A path or a version that does not exist is no error. */
enum status file_delete(struct blob_client *c, const char *bucket, struct deletion *deletions, size_t count);
/* Deletes all versions and delete markers of a bucket that has had versioning, in many transactions. ST_DENIED, before anything is
 * deleted, if object lock protects one. */
enum status bucket_delete_versions(struct blob_client *c, const char *bucket);

struct listed {
    const char *path;
    bool is_prefix;        /* it stands for all paths that begin with it */
    bool is_marker;        /* of a prefix: the first file under it has the prefix itself for its path */
    const char *upload_id; /* in a listing of multipart uploads */
    struct file file;      /* without attributes and extents; of a prefix, the first file under it */
};

/* A listing shows one moment. Its cost is that of the entries it returns. */
struct listing {
    const char *bucket, *prefix;
    const char *delimiter; /* "": none. Paths that hold it after the prefix are rolled up to there */
    const char *after;     /* "": from the first */
    size_t max;
    void (*each)(void *ctx, const struct listed *entry);
    void *ctx;
    bool truncated; /* result: there are more than max */
};
enum status file_list(struct blob_client *c, struct listing *listing);
/* Lists all versions by path, newest first. With after_id ("": none), which is an id or a position, also the older versions of
 * listing->after itself. */
enum status file_list_versions(struct blob_client *c, struct listing *listing, const char *after_id);

#endif

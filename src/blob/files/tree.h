/* tree.h - the namespace as a tree of directories, as HDFS has it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    "a/b" is a directory if any key begins with "a/b/", and an empty directory is kept by the *marker* "a/b/".
 *             Where both "a" and "a/b" exist, which S3 allows, "a" is the directory. The path "" is the bucket itself.
 *             Paths here have no empty segments and no slash at either end.
 *             In a bucket with versioning, replacing and removing keep the old version; appending and renaming are refused.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_FILES_TREE_H
#define CAIRN_BLOB_FILES_TREE_H

#include "blob/files/files.h"

/* S3's ACL. A rename into another bucket drops it, because that bucket may block public objects. */
#define FILE_ATTRIBUTE_ACL  "@acl"
/* S3's block of public access: '0' or '1' for each of its four flags. A new bucket has all of them, whichever protocol makes it. */
#define BUCKET_PUBLIC_BLOCK "@public-access-block"

#define TREE_RENAME_MAX     100000u /* entries of a directory that is renamed */

struct tree_entry {
    bool is_directory;
    struct layout layout; /* of the bucket */
    struct file file;     /* of a directory, its marker; all zeros if it has none */
};

enum status tree_get(struct blob_client *c, struct file_name name,
                     struct tree_entry *out); /* file_deinit(&out->file) */
/* tree_get for a caller that will read the file's content, which the bucket's policy may deny. */
enum status tree_open(struct blob_client *c, struct file_name name, struct tree_entry *out);
/* tree_get and, if the path is a directory, file_list, both at one moment. */
enum status tree_list(struct blob_client *c, const char *path, struct listing *listing, struct tree_entry *out);
/* Makes the directory and its parents, the bucket included, with the owner and mode of `like`. ST_EXISTS: it is a file. */
enum status tree_make_directory(struct blob_client *c, struct file_name name, const struct file *like);
enum create_flags {
    CREATE_MAY_REPLACE = 1,  /* the file may exist */
    CREATE_MUST_EXIST = 2,   /* the file must exist */
    CREATE_NEEDS_PARENT = 4, /* its directory is not made, and neither is its bucket */
};
/* What tree_create would say now, before the bytes are sent. Makes the bucket if there is none, and gives its layout. */
enum status tree_prepare(struct blob_client *c, struct file_name name, unsigned flags, struct layout *out);
/* As file_put, but by enum create_flags; it never replaces a directory. */
enum status tree_create(struct blob_client *c, struct file_name name, struct file *file, unsigned flags);
enum status tree_edit(struct blob_client *c, struct file_name name, struct file_editor editor);

/* Within a transaction (blob/rows.h), so that a directory and its files appear together. The directory must not exist. A file
 * goes into that directory, and takes over blobs that have been adopted already. */
enum status tree_add_directory(struct blob_client *c, struct file_name name);
enum status tree_add_file(struct blob_client *c, struct file_name name, struct file *file);
/* Within a transaction: makes the directory unless it exists. With `empties`, also removes all that is in it, but fails with
 * ST_TOO_LARGE from 10,000 entries on. */
enum status tree_reuse_directory(struct blob_client *c, struct file_name name, bool empties);
/* Within a transaction: tree_create. */
enum status tree_add_new_file(struct blob_client *c, struct file_name name, struct file *file, unsigned flags);

/* Appending: tree_append_begin gives a writer; write to it; then tree_append_commit; then content_writer_free. `before` is the
 * file as it was read. ST_BUSY: it has changed since. */
enum status tree_append_begin(struct blob_client *c, const struct tree_entry *before, struct content_writer **out);
enum status tree_append_commit(struct blob_client *c, struct file_name name, const struct tree_entry *before,
                               struct content_writer *writer);

enum rename_mode {
    RENAME_INTO,    /* a target that is a directory receives the source under its own name */
    RENAME_EXACT,   /* the target must not exist */
    RENAME_REPLACE, /* a file replaces a file, and a directory an empty directory */
};
/* Atomic. Content gets the redundancy of its new bucket later, in the background. The target's parent must exist.
 * ST_TOO_LARGE above TREE_RENAME_MAX. */
enum status tree_rename(struct blob_client *c, struct file_name from, struct file_name to, enum rename_mode mode);
/* Atomic up to 10,000 entries; a larger directory is removed in several transactions. */
enum status tree_remove(struct blob_client *c, struct file_name name, bool recursive);

struct tree_summary {
    uint64_t files, directories, bytes;
    uint64_t space_bytes; /* with replicas and parity */
};
/* Counts a file, or a directory with all that is in it, at one moment. The bucket "" stands for the parent of all buckets. */
enum status tree_summarize(struct blob_client *c, struct file_name name, struct tree_summary *out);

#endif

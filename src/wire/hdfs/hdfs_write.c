/* hdfs_write.c - the WebHDFS operations that change something.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/hex.h"
#include "wire/hdfs/hdfs_internal.h"

static enum status refuse_root(struct hdfs_request *r)
{
    return r->name.bucket[0] != 0 ? ST_OK
                                  : error_set(&r->client.err, ST_INVALID, "the root directory can't be changed");
}

/* Only grants and policies control access. A mode that is narrower than the default would promise a protection that the file lacks. */
static enum status read_mode(struct hdfs_request *r, bool is_directory, uint16_t *mode)
{
    const char *text = hdfs_param(r, "permission");
    if (text == NULL) return ST_OK;
    unsigned long bits = strtoul(text, NULL, 8), least = is_directory ? HDFS_DIRECTORY_MODE : HDFS_FILE_MODE;
    if (text[0] == 0 || strlen(text) > 5 || text[strspn(text, "01234567")] != 0 || bits > 01777)
        return error_set(&r->client.err, ST_INVALID, "the parameter 'permission' must be an octal number up to 1777");
    if ((bits & least) != least)
        return error_set(&r->client.err, ST_UNSUPPORTED,
                         "the permission %03lo would not be enforced, so a %s must have at least %lo: restrict access "
                         "with grants on the bucket, or with its policy",
                         bits, is_directory ? "directory" : "file", least);
    *mode = (uint16_t)(FILE_MODE_SET | bits);
    return ST_OK;
}

static enum status copy_name(struct hdfs_request *r, const char *name, char out[FILE_OWNER_MAX + 1])
{
    if (name == NULL || name[0] == 0) return ST_OK;
    if (strlen(name) > FILE_OWNER_MAX)
        return error_set(&r->client.err, ST_INVALID, "the name of a user or a group has %u bytes at most",
                         FILE_OWNER_MAX);
    snprintf(out, FILE_OWNER_MAX + 1, "%s", name);
    return ST_OK;
}

static enum status describe_new(struct hdfs_request *r, bool is_directory, struct file *out)
{
    *out = (struct file){0};
    enum status st = read_mode(r, is_directory, &out->mode);
    return st == ST_OK ? copy_name(r, hdfs_user(r), out->owner) : st;
}

/* ---- CREATE and APPEND ---- */

static enum status receive(struct hdfs_request *r, struct content_writer *writer)
{
    for (uint64_t total = 0;;) {
        struct bytes piece;
        enum status st = http_transfer_read(r->transfer, &piece, &r->client.err);
        if (st != ST_OK || piece.n == 0) return st;
        total += piece.n;
        /* Without a length, a body that has outgrown the first buffer is taken to be large. */
        uint64_t expected = r->head->has_length ? r->head->length : total > CONTENT_WINDOW_BYTES ? UINT64_MAX : 0;
        http_transfer_hold(r->transfer, (size_t)MIN(expected, CONTENT_WRITER_BYTES));
        st = content_write(writer, piece);
        if (st != ST_OK) return st;
    }
}

static enum status create_from_body(struct hdfs_request *r, struct layout layout, struct file *file, unsigned flags)
{
    struct content_writer *writer = content_writer_new(&r->client, layout);
    struct buf extents = {0};
    struct extent extent;
    enum status st = receive(r, writer);
    if (st == ST_OK) st = content_finish(writer, &extent);
    if (st == ST_OK) {
        struct digest_value md5 = content_digest(writer, DIGEST_MD5);
        hex_format(digest_view(&md5), file->etag);
        extent_put(&extents, &extent);
        file->size = extent.size;
        file->extents = buf_view(&extents);
        st = tree_create(&r->client, r->name, file, flags);
    }
    content_writer_free(writer, st == ST_OK);
    buf_deinit(&extents);
    return st == ST_OK ? hdfs_answer_empty(r, 201) : st;
}

/* These names of Hadoop's CreateFlag are about blocks and syncing, and don't change what a request does. */
static bool is_hint(struct bytes word)
{
    static const char *const hints[] = {
        "sync_block",       "lazy_persist",          "new_block", "no_local_write", "no_local_rack",
        "should_replicate", "ignore_client_locality"};
    for (size_t i = 0; i < ARRAY_COUNT(hints); i++)
        if (bytes_equal_nocase(word, hints[i])) return true;
    return false;
}

static enum status parse_create_flags(struct hdfs_request *r, const char *list, unsigned *flags)
{
    *flags |= CREATE_MUST_EXIST;
    while (*(list += strspn(list, ", ")) != 0) {
        struct bytes word = bytes_of(list, strcspn(list, ", "));
        if (bytes_equal_nocase(word, "create")) *flags &= ~(unsigned)CREATE_MUST_EXIST;
        else if (bytes_equal_nocase(word, "overwrite")) *flags |= CREATE_MAY_REPLACE;
        else if (!is_hint(word))
            return error_set(&r->client.err, bytes_equal_nocase(word, "append") ? ST_UNSUPPORTED : ST_INVALID,
                             "the parameter 'createflag' can't hold '%.*s'", (int)MIN(word.n, 40u), list);
        list += word.n;
    }
    return ST_OK;
}

static enum status read_create_flags(struct hdfs_request *r, unsigned *out)
{
    const char *list = hdfs_param(r, "createflag");
    bool overwrite = false, parents = true;
    enum status st = hdfs_flag_param(r, "overwrite", &overwrite);
    if (st == ST_OK) st = hdfs_flag_param(r, "createparent", &parents);
    *out = (overwrite ? CREATE_MAY_REPLACE : 0u) | (parents ? 0u : CREATE_NEEDS_PARENT);
    return st == ST_OK && list != NULL && list[0] != 0 ? parse_create_flags(r, list, out) : st;
}

enum status hdfs_create(struct hdfs_request *r)
{
    struct file file;
    struct layout layout;
    unsigned flags = 0;
    bool has_data = false;
    enum status st = refuse_root(r);
    if (st == ST_OK) st = describe_new(r, false, &file);
    if (st == ST_OK) st = read_create_flags(r, &flags);
    if (st == ST_OK) st = hdfs_flag_param(r, "data", &has_data);
    if (st == ST_OK) st = tree_prepare(&r->client, r->name, flags, &layout);
    if (st != ST_OK) return st;
    return has_data ? create_from_body(r, layout, &file, flags) : hdfs_redirect(r);
}

static enum status append_from_body(struct hdfs_request *r, const struct tree_entry *entry)
{
    struct content_writer *writer = NULL;
    enum status st = tree_append_begin(&r->client, entry, &writer);
    if (st == ST_OK) st = receive(r, writer);
    if (st == ST_OK) st = tree_append_commit(&r->client, r->name, entry, writer);
    content_writer_free(writer, st == ST_OK);
    return st == ST_OK ? hdfs_answer_empty(r, 200) : st;
}

enum status hdfs_append(struct hdfs_request *r)
{
    struct tree_entry entry = {0};
    bool has_data = false;
    enum status st = hdfs_flag_param(r, "data", &has_data);
    if (st == ST_OK) st = hdfs_get_file(r, false, &entry);
    if (st == ST_OK) st = has_data ? append_from_body(r, &entry) : hdfs_redirect(r);
    file_deinit(&entry.file);
    return st;
}

/* ---- the tree ---- */

enum status hdfs_mkdirs(struct hdfs_request *r)
{
    struct file like;
    enum status st = describe_new(r, true, &like);
    if (st == ST_OK && r->name.bucket[0] != 0) st = tree_make_directory(&r->client, r->name, &like);
    return st == ST_OK ? hdfs_answer_boolean(r, true) : st;
}

static enum status read_rename_mode(struct hdfs_request *r, enum rename_mode *out)
{
    const char *options = hdfs_param(r, "renameoptions");
    if (options == NULL || options[0] == 0) *out = RENAME_INTO;
    else if (strcasestr(options, "OVERWRITE") != NULL) *out = RENAME_REPLACE;
    else if (strcasecmp(options, "NONE") == 0 || strcasecmp(options, "TO_TRASH") == 0) *out = RENAME_EXACT;
    else
        return error_set(&r->client.err, ST_INVALID,
                         "the parameter 'renameoptions' must be NONE, OVERWRITE or TO_TRASH");
    return ST_OK;
}

/* Hadoop has two renames: one that answers false where it can't, and one, with renameoptions, that throws. */
enum status hdfs_rename(struct hdfs_request *r)
{
    const char *destination = hdfs_param(r, "destination");
    struct buf storage = {0};
    struct file_name to;
    enum rename_mode mode = RENAME_INTO;
    if (destination == NULL || destination[0] != '/')
        return error_set(&r->client.err, ST_INVALID, "the parameter 'destination' must be an absolute path");
    enum status st = read_rename_mode(r, &mode);
    if (st != ST_OK) return st;
    st = refuse_root(r);
    if (st == ST_OK) st = hdfs_parse_name(r, destination, &storage, &to);
    if (st == ST_OK) st = hdfs_authorize(r, to.bucket, MAY_WRITE);
    if (st == ST_OK) st = tree_rename(&r->client, r->name, to, mode);
    buf_deinit(&storage);
    if (mode != RENAME_INTO) return st == ST_OK ? hdfs_answer_empty(r, 200) : st;
    return st == ST_OK || st == ST_NOT_FOUND || st == ST_EXISTS ? hdfs_answer_boolean(r, st == ST_OK) : st;
}

/* Cairn's own parameter, so that no recursive deletion by a Hadoop program destroys a bucket's history. */
static enum status delete_versions(struct hdfs_request *r, bool recursive)
{
    if (!recursive || r->name.bucket[0] == 0 || r->name.path[0] != 0)
        return error_set(&r->client.err, ST_INVALID, "versions=true needs recursive=true, and the path of a bucket");
    return bucket_delete_versions(&r->client, r->name.bucket);
}

enum status hdfs_delete(struct hdfs_request *r)
{
    bool recursive = false, versions = false;
    enum status st = hdfs_flag_param(r, "recursive", &recursive);
    if (st == ST_OK) st = hdfs_flag_param(r, "versions", &versions);
    if (st == ST_OK && versions) st = delete_versions(r, recursive);
    if (st == ST_OK) st = r->name.bucket[0] != 0 ? tree_remove(&r->client, r->name, recursive) : ST_NOT_FOUND;
    return st == ST_OK || st == ST_NOT_FOUND ? hdfs_answer_boolean(r, st == ST_OK) : st;
}

/* ---- labels ---- */

/* Copies the fields of `ctx` that are set. */
static enum status relabel(void *ctx, struct file *file)
{
    const struct file *labels = ctx;
    if (labels->mode != 0) file->mode = labels->mode;
    if (labels->modified_ms != UINT64_MAX) file->modified_ms = labels->modified_ms;
    if (labels->owner[0] != 0) memcpy(file->owner, labels->owner, sizeof file->owner);
    if (labels->group[0] != 0) memcpy(file->group, labels->group, sizeof file->group);
    return ST_OK;
}

static enum status set_labels(struct hdfs_request *r, struct file *labels)
{
    enum status st = refuse_root(r);
    if (st == ST_OK) st = tree_edit(&r->client, r->name, (struct file_editor){relabel, labels});
    return st == ST_OK ? hdfs_answer_empty(r, 200) : st;
}

enum status hdfs_set_permission(struct hdfs_request *r)
{
    struct file labels = {.modified_ms = UINT64_MAX, .mode = FILE_MODE_SET | HDFS_DIRECTORY_MODE};
    struct tree_entry entry = {0};
    enum status st = refuse_root(r);
    if (st == ST_OK) st = tree_get(&r->client, r->name, &entry);
    file_deinit(&entry.file);
    if (st == ST_OK) st = read_mode(r, entry.is_directory, &labels.mode);
    return st == ST_OK ? set_labels(r, &labels) : st;
}

enum status hdfs_set_owner(struct hdfs_request *r)
{
    struct file labels = {.modified_ms = UINT64_MAX};
    enum status st = copy_name(r, hdfs_param(r, "owner"), labels.owner);
    if (st == ST_OK) st = copy_name(r, hdfs_param(r, "group"), labels.group);
    return st == ST_OK ? set_labels(r, &labels) : st;
}

enum status hdfs_set_times(struct hdfs_request *r)
{
    struct file labels = {.modified_ms = UINT64_MAX};
    const char *time = hdfs_param(r, "modificationtime");
    bool keeps = time == NULL || strcmp(time, "-1") == 0;
    enum status st = keeps ? ST_OK : hdfs_number_param(r, "modificationtime", &labels.modified_ms);
    return st == ST_OK ? set_labels(r, &labels) : st;
}

/* Redundancy belongs to the bucket, so the answer is true only for the number that the file has already. */
enum status hdfs_set_replication(struct hdfs_request *r)
{
    struct tree_entry entry = {0};
    uint64_t wanted = layout_slots(LAYOUT_DEFAULT);
    enum status st = hdfs_number_param(r, "replication", &wanted);
    if (st == ST_OK) st = hdfs_get_file(r, false, &entry);
    file_deinit(&entry.file);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    return hdfs_answer_boolean(r,
                               st == ST_OK && !layout_is_coded(entry.layout) && wanted == layout_slots(entry.layout));
}

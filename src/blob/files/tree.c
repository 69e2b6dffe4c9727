/* tree.c - the namespace as a tree of directories.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each change is one serializable transaction, which reads every row and range that its outcome depends on. A new entry reads
 * the markers of all its parents, and renaming or removing a directory reads its whole range, so the two can't pass each other. */
#include "blob/files/tree.h"

#include <stdio.h>

#include "base/hex.h"
#include "blob/chunk/owners.h"
#include "blob/files/events.h"
#include "blob/files/files_internal.h"
#include "blob/files/homes.h"
#include "blob/files/lock.h"
#include "blob/files/permit.h"
#include "blob/service_internal.h"

enum { REMOVE_BATCH = 10000 };

/* Room for a path, a slash and a name, so that a path which is too long is seen to be. */
struct path {
    char text[2 * FILE_PATH_MAX + 4];
};

static struct file_name joined(const char *bucket, const char *first, const char *second, struct path *out)
{
    snprintf(out->text, sizeof out->text, "%s%s", first, second);
    return (struct file_name){bucket, out->text};
}

static const char *separator(struct file_name directory) { return directory.path[0] != 0 ? "/" : ""; }

static struct file_name parent_of(struct file_name name, struct path *out)
{
    const char *slash = strrchr(name.path, '/');
    snprintf(out->text, sizeof out->text, "%.*s", slash != NULL ? (int)(slash - name.path) : 0, name.path);
    return (struct file_name){name.bucket, out->text};
}

static enum status already_exists(struct blob_client *c, struct file_name name, bool is_directory)
{
    return blob_fail(c, ST_EXISTS, is_directory ? BLOB_IS_DIRECTORY : BLOB_NO_DETAIL, "/%s/%s already exists as a %s",
                     name.bucket, name.path, is_directory ? "directory" : "file");
}

/* A blob belongs to one version, so no change may leave it to two: to the old version and to a moved or longer file. */
static enum status refuse_versions(struct blob_client *c, const char *name, const char *what)
{
    struct bucket bucket;
    enum status st = bucket_get(c, name, &bucket);
    if (st == ST_OK && bucket_has_versions(&bucket))
        st = error_set(&c->err, ST_UNSUPPORTED,
                       "bucket '%s' has versioning, so its files can't be %s; write a copy instead", name, what);
    file_deinit(&bucket.root);
    return st;
}

/* ---- looking up ---- */

/* The number of rows in a directory, its marker included, up to `max`. */
static enum status count_rows(struct blob_client *c, struct file_name directory, size_t max, size_t *out)
{
    struct blob_scan scan = {.max = max, .keys_only = true};
    enum status st = scan_prefix(c, ROW_LISTING, directory, separator(directory), &scan);
    *out = scan.count;
    return st;
}

enum kind { ABSENT, IS_FILE, IS_DIRECTORY, IS_MARKED_DIRECTORY };

static bool names_directory(enum kind kind) { return kind == IS_DIRECTORY || kind == IS_MARKED_DIRECTORY; }

/* For a path that is not "". *out is the file or the marker, and zero otherwise. */
static enum status look_up(struct blob_client *c, struct file_name name, enum kind *out_kind, struct file *out)
{
    struct path marker;
    size_t rows = 0;
    bool found;
    enum status st = file_read_row(c, joined(name.bucket, name.path, "/", &marker), DATA_NO_LOCK, out, &found);
    *out_kind = IS_MARKED_DIRECTORY;
    if (st != ST_OK || found) return st;
    st = count_rows(c, name, 1, &rows);
    *out_kind = IS_DIRECTORY;
    if (st != ST_OK || rows != 0) return st;
    st = file_read_row(c, name, DATA_NO_LOCK, out, &found);
    *out_kind = found ? IS_FILE : ABSENT;
    return st;
}

static enum status kind_of(struct blob_client *c, struct file_name name, enum kind *out)
{
    struct file file;
    if (name.path[0] == 0) {
        enum status st = bucket_check(c, name.bucket);
        *out = st == ST_OK ? IS_MARKED_DIRECTORY : ABSENT;
        return st == ST_NOT_FOUND ? ST_OK : st;
    }
    enum status st = look_up(c, name, out, &file);
    file_deinit(&file);
    return st;
}

struct change {
    struct file_name name;
    struct tree_entry *entry;
    struct file *file;
    const struct file *like;
    unsigned flags; /* enum create_flags */
    struct file_editor editor;
    struct layout layout;
};

enum status tree_read_entry(struct blob_client *c, struct file_name name, struct tree_entry *entry)
{
    struct bucket bucket;
    enum kind kind;
    file_deinit(&entry->file);
    enum status st = bucket_get(c, name.bucket, &bucket);
    *entry = (struct tree_entry){true, bucket.layout, bucket.root};
    if (st != ST_OK || name.path[0] == 0) return st;
    file_deinit(&entry->file);
    st = look_up(c, name, &kind, &entry->file);
    entry->is_directory = names_directory(kind);
    return st == ST_OK && kind == ABSENT ? no_such_file(c, name) : st;
}

static enum status get_body(struct blob_client *c, void *ctx)
{
    struct change *change = ctx;
    return tree_read_entry(c, change->name, change->entry);
}

enum status tree_get(struct blob_client *c, struct file_name name, struct tree_entry *out)
{
    struct change change = {.name = name, .entry = out};
    *out = (struct tree_entry){0};
    enum status st = blob_transact(c, BLOB_SNAPSHOT, get_body, &change);
    if (st != ST_OK) file_deinit(&out->file);
    return st;
}

enum status tree_open(struct blob_client *c, struct file_name name, struct tree_entry *out)
{
    enum status st = tree_get(c, name, out);
    if (st != ST_OK || out->is_directory) return st;
    st = file_permit_in(c, (struct file_request){FILE_READ, name, .attributes = out->file.attributes});
    if (st != ST_OK) file_deinit(&out->file);
    return st;
}

/* ---- making ---- */

static struct file new_directory(struct blob_client *c, const struct file *like, bool with_mode)
{
    struct file directory = {.modified_ms = blob_wall_ms(c), .etag = FILE_EMPTY_ETAG};
    if (like == NULL) return directory;
    directory.mode = with_mode ? like->mode : 0;
    memcpy(directory.owner, like->owner, sizeof directory.owner);
    memcpy(directory.group, like->group, sizeof directory.group);
    return directory;
}

static enum status ensure_bucket(struct blob_client *c, const char *name, const struct file *like, bool with_mode,
                                 struct layout *out)
{
    struct bucket bucket;
    enum status st = bucket_get(c, name, &bucket);
    file_deinit(&bucket.root);
    if (bucket.is_hidden) return bucket_name_is_taken(c, name);
    if (st == ST_NOT_FOUND) {
        bucket = (struct bucket){LAYOUT_DEFAULT, new_directory(c, like, with_mode)};
        st = bucket_write_new_row(c, name, bucket);
    }
    *out = bucket.layout;
    return st;
}

/* Gives the directory and each of its parents a marker, so that they stay when they become empty. With `write` false it only
 * checks that none of them is a file. */
static enum status ensure_markers(struct blob_client *c, struct file_name directory, const struct file *like,
                                  bool with_mode, bool write)
{
    struct path part, marker;
    size_t length = strlen(directory.path);
    enum status st = ST_OK;
    for (size_t end = 1; st == ST_OK && end <= length; end++) {
        enum kind kind;
        if (end < length && directory.path[end] != '/') continue;
        snprintf(part.text, sizeof part.text, "%.*s", (int)end, directory.path);
        st = kind_of(c, (struct file_name){directory.bucket, part.text}, &kind);
        if (st != ST_OK || kind == IS_MARKED_DIRECTORY) continue;
        if (kind == IS_FILE)
            return blob_fail(c, ST_EXISTS, BLOB_NOT_DIRECTORY, "/%s/%s is not a directory", directory.bucket,
                             part.text);
        struct file file = new_directory(c, like, with_mode && end == length);
        if (write)
            st = file_replace(c, joined(directory.bucket, part.text, "/", &marker), &file, (struct file_guard){0});
    }
    return st;
}

static enum status make_directory_body(struct blob_client *c, void *ctx)
{
    struct change *change = ctx;
    struct path marker;
    enum kind kind = ABSENT;
    enum status st = ensure_bucket(c, change->name.bucket, change->like, change->name.path[0] == 0, &change->layout);
    if (st == ST_OK) st = kind_of(c, change->name, &kind);
    if (st == ST_OK && kind == IS_FILE) return already_exists(c, change->name, false);
    if (st == ST_OK && kind == ABSENT)
        st = file_permit_in(
            c, (struct file_request){FILE_WRITE, joined(change->name.bucket, change->name.path, "/", &marker)});
    return st == ST_OK ? ensure_markers(c, change->name, change->like, true, true) : st;
}

enum status tree_make_directory(struct blob_client *c, struct file_name name, const struct file *like)
{
    struct change change = {.name = name, .like = like};
    return blob_transact(c, BLOB_SNAPSHOT, make_directory_body, &change);
}

static enum status check_directory(struct blob_client *c, struct file_name directory)
{
    enum kind kind = ABSENT;
    enum status st = ensure_markers(c, directory, NULL, false, false);
    if (st == ST_OK) st = kind_of(c, directory, &kind);
    return st == ST_OK && kind == ABSENT ? no_such_file(c, directory) : st;
}

/* Without a file, it only prepares. */
static enum status create_body(struct blob_client *c, void *ctx)
{
    struct change *change = ctx;
    struct path parent;
    enum kind kind = ABSENT;
    enum status st = kind_of(c, change->name, &kind);
    if (st != ST_OK) return st;
    if (names_directory(kind) || (kind == IS_FILE && (change->flags & CREATE_MAY_REPLACE) == 0))
        return already_exists(c, change->name, names_directory(kind));
    if (change->name.path[0] == 0)
        return error_set(&c->err, ST_INVALID,
                         "a file can't lie at the top, where every entry is a bucket: use /BUCKET/%.80s",
                         change->name.bucket);
    st = name_check_path(change->name.path, &c->err);
    if (st == ST_OK && (change->flags & CREATE_NEEDS_PARENT) != 0)
        st = check_directory(c, parent_of(change->name, &parent));
    if (st == ST_OK && kind == ABSENT && (change->flags & CREATE_MUST_EXIST) != 0) st = no_such_file(c, change->name);
    if (st == ST_OK) st = ensure_bucket(c, change->name.bucket, change->file, false, &change->layout);
    if (st == ST_OK)
        st = ensure_markers(c, parent_of(change->name, &parent), change->file, false, change->file != NULL);
    if (st != ST_OK || change->file == NULL) return st;
    st = content_adopt(c, change->file->extents);
    return st == ST_OK ? file_replace(c, change->name, change->file, (struct file_guard){0}) : st;
}

enum status tree_prepare(struct blob_client *c, struct file_name name, unsigned flags, struct layout *out)
{
    struct change change = {.name = name, .flags = flags};
    enum status st = blob_transact(c, BLOB_SNAPSHOT, create_body, &change);
    if (st == ST_OK) *out = change.layout;
    return st;
}

enum status tree_create(struct blob_client *c, struct file_name name, struct file *file, unsigned flags)
{
    struct change change = {.name = name, .file = file, .flags = flags};
    return blob_transact(c, BLOB_SNAPSHOT, create_body, &change);
}

enum status tree_add_new_file(struct blob_client *c, struct file_name name, struct file *file, unsigned flags)
{
    return create_body(c, &(struct change){.name = name, .file = file, .flags = flags});
}

enum status tree_add_directory(struct blob_client *c, struct file_name name)
{
    enum kind kind = ABSENT;
    enum status st = bucket_check(c, name.bucket);
    if (st == ST_OK) st = kind_of(c, name, &kind);
    if (st == ST_OK && kind != ABSENT) return already_exists(c, name, names_directory(kind));
    return st == ST_OK ? ensure_markers(c, name, NULL, false, true) : st;
}

enum status tree_add_file(struct blob_client *c, struct file_name name, struct file *file)
{
    return file_replace(c, name, file, (struct file_guard){0});
}

/* As file_replace for a name that holds nothing, but the file keeps its time. */
static enum status add_absent(struct blob_client *c, struct file_name name, struct file *file)
{
    struct bucket bucket;
    enum status st = bucket_get(c, name.bucket, &bucket);
    if (st == ST_OK) st = history_put(c, &bucket, name, NULL, file);
    file_deinit(&bucket.root);
    return st;
}

static enum status edit_body(struct blob_client *c, void *ctx)
{
    struct change *change = ctx;
    struct path marker;
    struct file file;
    enum kind kind;
    enum status st = look_up(c, change->name, &kind, &file);
    if (st == ST_OK && kind == ABSENT) st = no_such_file(c, change->name);
    if (st == ST_OK && kind == IS_DIRECTORY) file = new_directory(c, NULL, false);
    if (st == ST_OK && lock_protects(&file.version.lock, blob_wall_ms(c), false))
        st = error_set(&c->err, ST_DENIED, "/%s/%s is protected by object lock", change->name.bucket,
                       change->name.path);
    if (st == ST_OK) st = change->editor.edit(change->editor.ctx, &file);
    struct file_name name = joined(change->name.bucket, change->name.path, kind == IS_FILE ? "" : "/", &marker);
    if (st == ST_OK) st = file_permit_in(c, (struct file_request){FILE_WRITE, name, .attributes = file.attributes});
    if (st == ST_OK && kind == IS_DIRECTORY) st = add_absent(c, name, &file);
    else if (st == ST_OK) st = file_write_rows(c, name, &file);
    file_deinit(&file);
    return st;
}

enum status tree_edit(struct blob_client *c, struct file_name name, struct file_editor editor)
{
    struct change change = {.name = name, .editor = editor};
    return name.path[0] == 0 ? bucket_edit(c, name.bucket, editor)
                             : blob_transact(c, BLOB_SNAPSHOT, edit_body, &change);
}

/* ---- appending ---- */

/* A short last extent is written again together with what is appended, so that many small appends make few extents. Returns
 * the extents that stay, and their number. */
static struct bytes kept_extents(struct blob_client *c, const struct file *file, size_t *out_count, uint64_t *out_size)
{
    struct bytes rest = file->extents, kept = bytes_of(rest.p, 0);
    *out_count = 0;
    *out_size = 0;
    for (struct extent e; extent_next(&rest, &e);) {
        if (rest.n == 0 &&
            e.size < MAX(c->service->options.limits.chunk_bytes / 4, c->service->options.limits.inline_bytes + 1))
            break;
        kept.n = file->extents.n - rest.n;
        *out_size += e.size;
        ++*out_count;
    }
    return kept;
}

enum status tree_append_begin(struct blob_client *c, const struct tree_entry *before, struct content_writer **out)
{
    size_t count;
    uint64_t size;
    kept_extents(c, &before->file, &count, &size);
    if (count >= FILE_EXTENTS_MAX)
        return error_set(&c->err, ST_TOO_LARGE,
                         "the file consists of %u pieces, which is the limit; copy it to append more",
                         FILE_EXTENTS_MAX);
    *out = content_writer_new(c, before->layout);
    return content_stream(c, before->file.extents, size, before->file.size - size, content_sink, *out);
}

struct appending {
    struct file_name name;
    const struct file *before;
    struct bytes added, replaced; /* extents */
    struct file after;
};

static enum status convert_added(struct blob_client *c, const struct appending *a)
{
    struct bucket bucket;
    enum status st = bucket_get(c, a->name.bucket, &bucket);
    if (st == ST_OK)
        st = a->after.is_cold ? content_convert(c, a->added, layout_with_cold(bucket.layout, true))
                              : bucket_convert_late(c, &bucket, a->added, false);
    file_deinit(&bucket.root);
    return st;
}

static enum status append_body(struct blob_client *c, void *ctx)
{
    struct appending *a = ctx;
    struct file now;
    bool found;
    enum status st = file_read_row(c, a->name, DATA_UPDATE, &now, &found);
    if (st == ST_OK && !found) st = no_such_file(c, a->name);
    if (st == ST_OK && !bytes_equal(buf_view(&now.row), buf_view(&a->before->row)))
        st = error_set(&c->err, ST_BUSY, "/%s/%s was changed by another client during the append", a->name.bucket,
                       a->name.path);
    file_deinit(&now);
    a->after.modified_ms = blob_wall_ms(c);
    if (st == ST_OK) st = refuse_versions(c, a->name.bucket, "appended to");
    if (st == ST_OK)
        st = file_permit_in(c, (struct file_request){FILE_WRITE, a->name, .attributes = a->after.attributes});
    if (st == ST_OK) st = content_adopt(c, a->added);
    if (st == ST_OK) st = convert_added(c, a);
    if (st == ST_OK) st = bucket_release(c, a->name.bucket, NULL, a->replaced);
    if (st == ST_OK) st = file_write_rows(c, a->name, &a->after);
    return st == ST_OK ? file_announce_in(c, (struct file_event){EFFECT_CREATED, a->name, &a->after}) : st;
}

/* If the writer saw all of the content the ETag is its MD5. Otherwise it has the form of a multipart ETag, which says that it is not. */
static void set_appended_etag(struct file *file, const struct content_writer *writer, size_t kept_count)
{
    struct digest_value md5 = content_digest(writer, DIGEST_MD5);
    char hex[33];
    if (kept_count != 0) {
        struct digest both;
        digest_init(&both, DIGEST_MD5);
        digest_update(&both, bytes_str(file->etag));
        digest_update(&both, digest_view(&md5));
        md5 = digest_result(&both);
    }
    hex_format(digest_view(&md5), hex);
    if (kept_count != 0) snprintf(file->etag, sizeof file->etag, "%s-%zu", hex, kept_count + 1);
    else snprintf(file->etag, sizeof file->etag, "%s", hex);
}

enum status tree_append_commit(struct blob_client *c, struct file_name name, const struct tree_entry *before,
                               struct content_writer *writer)
{
    struct appending a = {.name = name, .before = &before->file, .after = before->file};
    struct buf extents = {0}, attributes = {0};
    struct extent added;
    size_t count;
    enum status st = content_finish(writer, &added);
    if (st != ST_OK) return st;
    struct bytes kept = kept_extents(c, a.before, &count, &a.after.size), old_attributes = a.before->attributes;
    buf_put_bytes(&extents, kept);
    if (added.size != 0) extent_put(&extents, &added);
    if (extents.n > kept.n) a.added = bytes_of(extents.p + kept.n, extents.n - kept.n);
    if (a.before->extents.n > kept.n) a.replaced = bytes_of(kept.p + kept.n, a.before->extents.n - kept.n);
    for (struct pair p; pairs_next(&old_attributes, &p);)
        if (p.name[0] != FILE_ATTRIBUTE_OF_CONTENT) pairs_put(&attributes, p.name, p.value);
    a.after.size += added.size;
    a.after.extents = buf_view(&extents);
    a.after.attributes = buf_view(&attributes);
    set_appended_etag(&a.after, writer, count);
    st = blob_transact(c, BLOB_LATEST, append_body, &a);
    buf_deinit(&extents);
    buf_deinit(&attributes);
    return st;
}

/* ---- removing ---- */

struct removal {
    struct file_name name;
    struct bucket bucket;
    bool recursive, more, begun;
    struct buf path;
};

static enum status remove_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct removal *r = ctx;
    struct file file = {0};
    struct file_version marker;
    struct file_name name = {r->name.bucket, path_of_key(row->key, &r->path)};
    enum status st = manifest_keep(c, row->key, row->value, &file);
    if (st == ST_OK) st = history_delete(c, &r->bucket, name, &file, &marker);
    file_deinit(&file);
    return st;
}

static enum status remove_file(struct blob_client *c, const struct bucket *bucket, struct file_name name)
{
    struct file file;
    struct file_version marker;
    bool found;
    enum status st = file_read_row(c, name, DATA_NO_LOCK, &file, &found);
    if (st == ST_OK && found) st = history_delete(c, bucket, name, &file, &marker);
    file_deinit(&file);
    return st;
}

static enum status check_empty(struct blob_client *c, struct file_name directory, enum kind kind)
{
    size_t rows;
    enum status st = count_rows(c, directory, 2, &rows);
    if (st != ST_OK || rows <= (kind == IS_MARKED_DIRECTORY && directory.path[0] != 0 ? 1 : 0)) return st;
    return blob_fail(c, ST_EXISTS, BLOB_NOT_EMPTY, "/%s/%s is not empty", directory.bucket, directory.path);
}

static enum status remove_body(struct blob_client *c, void *ctx)
{
    struct removal *r = ctx;
    struct blob_scan scan = {.max = REMOVE_BATCH, .each = remove_row, .ctx = r};
    struct path parent;
    enum kind kind;
    r->more = false;
    enum status st = kind_of(c, r->name, &kind);
    if (st != ST_OK || (r->begun && !names_directory(kind))) return st;
    if (kind == ABSENT) return no_such_file(c, r->name);
    file_deinit(&r->bucket.root);
    st = bucket_get(c, r->name.bucket, &r->bucket);
    if (st == ST_OK && r->name.path[0] == 0)
        st = file_permit(c, &r->bucket, (struct file_request){FILE_DROP_BUCKET, r->name});
    /* Delete markers would keep the bucket from being dropped, so it is dropped as it is, or left as it is. */
    if (st != ST_OK || (r->name.path[0] == 0 && bucket_has_versions(&r->bucket))) return st;
    st = ensure_markers(c, parent_of(r->name, &parent), NULL, false, true);
    if (st != ST_OK || kind == IS_FILE) return st == ST_OK ? remove_file(c, &r->bucket, r->name) : st;
    if (!r->recursive) st = check_empty(c, r->name, kind);
    if (st == ST_OK) st = scan_prefix(c, ROW_FILE, r->name, separator(r->name), &scan);
    r->more = scan.count == scan.max;
    return st;
}

enum status tree_remove(struct blob_client *c, struct file_name name, bool recursive)
{
    struct removal r = {.name = name, .recursive = recursive};
    enum status st;
    do {
        st = blob_transact(c, BLOB_SNAPSHOT, remove_body, &r);
        r.begun = true;
    } while (st == ST_OK && r.more);
    file_deinit(&r.bucket.root);
    buf_deinit(&r.path);
    return st == ST_OK && name.path[0] == 0 ? bucket_drop(c, name.bucket) : st;
}

enum status tree_reuse_directory(struct blob_client *c, struct file_name name, bool empties)
{
    struct removal r = {.name = name, .recursive = true};
    enum kind kind = ABSENT;
    ASSERT(name.path[0] != 0);
    enum status st = bucket_check(c, name.bucket);
    if (st == ST_OK && empties) st = kind_of(c, name, &kind);
    if (st == ST_OK && names_directory(kind)) st = remove_body(c, &r);
    file_deinit(&r.bucket.root);
    buf_deinit(&r.path);
    if (st == ST_OK && r.more)
        return error_set(&c->err, ST_TOO_LARGE, "/%s/%s has too many entries to be replaced at once: the limit is %d",
                         name.bucket, name.path, REMOVE_BATCH - 1);
    return st == ST_OK ? ensure_markers(c, name, NULL, false, true) : st;
}

/* ---- renaming ---- */

struct renaming {
    struct file_name from, to; /* as asked */
    enum rename_mode mode;
    struct file_name target;
    struct bucket from_bucket, target_bucket;
    struct buf path;
};

/* Blob invariant 7. Besides, the new bucket's layout would also become that of the other owners. */
static enum status refuse_shared_content(struct blob_client *c, struct file_name name, const struct file *file)
{
    bool is_shared;
    enum status st = owners_are_several(c, file->extents, &is_shared);
    if (st != ST_OK || !is_shared) return st;
    return error_set(&c->err, ST_UNSUPPORTED,
                     "a branch shares the content of /%s/%s, so it can't be moved to another bucket: copy it",
                     name.bucket, name.path);
}

/* The row may be the file itself, a directory's marker, or anything under the directory. */
static enum status move_file(struct blob_client *c, struct renaming *r, const char *path, const struct file *file)
{
    struct path moved;
    struct file_name target = joined(r->target.bucket, r->target.path, path + strlen(r->from.path), &moved);
    struct file arriving = *file;
    struct buf attributes = {0};
    struct bytes former = file->attributes;
    bool stays_in_bucket = strcmp(r->from.bucket, r->target.bucket) == 0;
    for (struct pair a; pairs_next(&former, &a);)
        if (stays_in_bucket || strcmp(a.name, FILE_ATTRIBUTE_ACL) != 0) pairs_put(&attributes, a.name, a.value);
    arriving.attributes = buf_view(&attributes);
    /* As in S3, a move is a copy and a deletion, so it takes no file out of a policy's reach. */
    struct file_name source = {r->from.bucket, path};
    enum status st = file_permit(c, &r->from_bucket,
                                 (struct file_request){FILE_READ, source, .attributes = file->attributes});
    if (st == ST_OK) st = file_permit(c, &r->from_bucket, (struct file_request){FILE_DELETE, source});
    if (st == ST_OK && !stays_in_bucket) st = refuse_shared_content(c, source, file);
    if (st == ST_OK) st = history_put(c, &r->target_bucket, target, NULL, &arriving);
    buf_deinit(&attributes);
    if (st == ST_OK && !layout_equal(r->from_bucket.layout, r->target_bucket.layout))
        st = content_convert(c, file->extents, layout_with_cold(r->target_bucket.layout, file->is_cold));
    if (st == ST_OK) st = file_delete_rows(c, source);
    return st == ST_OK ? file_announce(c, &r->from_bucket, (struct file_event){EFFECT_REMOVED, source, file}) : st;
}

static enum status move_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct renaming *r = ctx;
    struct file file = {0};
    if (!manifest_decode(row->value, &file)) return blob_corrupt(c, row->key);
    return move_file(c, r, path_of_key(row->key, &r->path), &file);
}

static enum status move_directory(struct blob_client *c, struct renaming *r)
{
    struct blob_scan scan = {.each = move_row, .ctx = r};
    size_t rows;
    enum status st = count_rows(c, r->from, TREE_RENAME_MAX + 2, &rows);
    if (st == ST_OK && rows > TREE_RENAME_MAX + 1)
        return error_set(&c->err, ST_TOO_LARGE,
                         "/%s/%s has more than %u entries, which is the limit for renaming a directory", r->from.bucket,
                         r->from.path, TREE_RENAME_MAX);
    return st == ST_OK ? scan_prefix(c, ROW_FILE, r->from, "/", &scan) : st;
}

/* Makes room at r->target for a file or a directory, or says why not. */
static enum status clear_target(struct blob_client *c, struct renaming *r, bool for_directory)
{
    struct path path;
    struct file_name parent = parent_of(r->target, &path);
    enum kind kind, parent_kind = ABSENT;
    enum status st = kind_of(c, r->target, &kind);
    if (st != ST_OK) return st;
    if (kind != ABSENT && (r->mode != RENAME_REPLACE || names_directory(kind) != for_directory))
        return already_exists(c, r->target, names_directory(kind));
    if (r->target.path[0] == 0)
        return error_set(&c->err, ST_UNSUPPORTED, "nothing can be renamed to the top, where every entry is a bucket");
    file_deinit(&r->target_bucket.root);
    st = bucket_get(c, parent.bucket, &r->target_bucket);
    if (st == ST_OK) st = kind_of(c, parent, &parent_kind);
    if (st == ST_OK && parent_kind == ABSENT) return no_such_file(c, parent);
    if (st == ST_OK) st = ensure_markers(c, parent, NULL, false, true);
    if (st != ST_OK || kind == ABSENT) return st;
    if (kind == IS_FILE) return remove_file(c, &r->target_bucket, r->target);
    st = check_empty(c, r->target, kind);
    return st == ST_OK ? remove_file(c, &r->target_bucket, joined(r->target.bucket, r->target.path, "/", &path)) : st;
}

static enum status rename_found(struct blob_client *c, struct renaming *r, enum kind kind, const struct file *file)
{
    struct path parent;
    size_t length = strlen(r->from.path);
    bool same_start = strcmp(r->from.bucket, r->target.bucket) == 0 &&
                      strncmp(r->from.path, r->target.path, length) == 0;
    if (same_start && r->target.path[length] == 0)
        return r->mode == RENAME_INTO ? ST_OK : already_exists(c, r->target, names_directory(kind));
    if (same_start && r->target.path[length] == '/')
        return blob_fail(c, ST_EXISTS, BLOB_NOT_DIRECTORY, "/%s/%s can't be moved into itself", r->from.bucket,
                         r->from.path);
    file_deinit(&r->from_bucket.root);
    enum status st = bucket_get(c, r->from.bucket, &r->from_bucket);
    if (st == ST_OK && bucket_has_versions(&r->from_bucket)) st = refuse_versions(c, r->from.bucket, "renamed");
    if (st == ST_OK) st = clear_target(c, r, names_directory(kind));
    if (st == ST_OK) st = ensure_markers(c, parent_of(r->from, &parent), NULL, false, true);
    if (st != ST_OK) return st;
    return kind == IS_FILE ? move_file(c, r, r->from.path, file) : move_directory(c, r);
}

static enum status rename_body(struct blob_client *c, void *ctx)
{
    struct renaming *r = ctx;
    struct path inside;
    struct file file;
    enum kind kind, target_kind = ABSENT;
    const char *slash = strrchr(r->from.path, '/');
    enum status st = look_up(c, r->from, &kind, &file);
    if (st == ST_OK && kind == ABSENT) st = no_such_file(c, r->from);
    if (st == ST_OK && r->mode == RENAME_INTO) st = kind_of(c, r->to, &target_kind);
    r->target = r->to;
    if (names_directory(target_kind)) {
        snprintf(inside.text, sizeof inside.text, "%s%s%s", r->to.path, separator(r->to),
                 slash != NULL ? slash + 1 : r->from.path);
        r->target.path = inside.text;
    }
    if (st == ST_OK) st = rename_found(c, r, kind, &file);
    r->target = r->to;
    file_deinit(&file);
    return st;
}

enum status tree_rename(struct blob_client *c, struct file_name from, struct file_name to, enum rename_mode mode)
{
    struct renaming r = {.from = from, .to = to, .mode = mode};
    if (from.path[0] == 0) return error_set(&c->err, ST_UNSUPPORTED, "a bucket can't be renamed; rename what is in it");
    enum status st = blob_transact(c, BLOB_SNAPSHOT, rename_body, &r);
    file_deinit(&r.from_bucket.root);
    file_deinit(&r.target_bucket.root);
    buf_deinit(&r.path);
    return st;
}

/* ---- summing up ---- */

struct summing {
    struct file_name name;
    struct tree_summary sum;
    struct buf path, previous;
};

/* Rows come in order, so each slash beyond what a path shares with the one before begins a directory not seen yet. */
static enum status sum_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct summing *s = ctx;
    struct file file;
    const char *path = path_of_key(row->key, &s->path);
    size_t at = 0;
    if (!manifest_decode_front(row->value, &file)) return blob_corrupt(c, row->key);
    while (at < s->previous.n && path[at] != 0 && path[at] == (char)s->previous.p[at]) at++;
    for (; path[at] != 0; at++) s->sum.directories += path[at] == '/';
    s->sum.files += at > 0 && path[at - 1] != '/';
    s->sum.bytes += file.size;
    buf_clear(&s->previous);
    buf_put(&s->previous, path, at);
    return ST_OK;
}

static enum status add_to_sum(struct blob_client *c, struct summing *s, struct file_name name)
{
    struct blob_scan scan = {.each = sum_row, .ctx = s};
    struct tree_entry entry = {0};
    uint64_t before = s->sum.bytes;
    enum status st = tree_read_entry(c, name, &entry);
    if (st == ST_OK && entry.is_directory) {
        s->sum.directories++;
        buf_clear(&s->previous);
        buf_printf(&s->previous, "%s%s", name.path, separator(name));
        struct path prefix;
        st = file_permit_in(
            c, (struct file_request){FILE_LIST, joined(name.bucket, name.path, separator(name), &prefix), ""});
        if (st == ST_OK) st = scan_prefix(c, ROW_LISTING, name, separator(name), &scan);
    } else {
        s->sum.files++;
        s->sum.bytes += entry.file.size;
    }
    s->sum.space_bytes += (s->sum.bytes - before) * layout_slots(entry.layout) / MAX(entry.layout.data, 1);
    file_deinit(&entry.file);
    return st;
}

static enum status summarize_body(struct blob_client *c, void *ctx)
{
    struct summing *s = ctx;
    s->sum = (struct tree_summary){0};
    if (s->name.bucket[0] != 0) return add_to_sum(c, s, s->name);
    struct buf rows = {0};
    s->sum.directories = 1;
    enum status st = bucket_read_rows(c, &rows);
    for (struct reader r = reader_of(buf_view(&rows)); st == ST_OK && reader_left(&r) > 0; reader_lp(&r)) {
        struct bucket_id bucket = bucket_of_key(reader_lp(&r));
        st = add_to_sum(c, s, (struct file_name){bucket.name, ""});
    }
    buf_deinit(&rows);
    return st;
}

enum status tree_summarize(struct blob_client *c, struct file_name name, struct tree_summary *out)
{
    struct summing s = {.name = name};
    enum status st = blob_transact(c, BLOB_SNAPSHOT, summarize_body, &s);
    buf_deinit(&s.path);
    buf_deinit(&s.previous);
    if (st == ST_OK) *out = s.sum;
    return st;
}

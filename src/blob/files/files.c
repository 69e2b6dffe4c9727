/* files.c - buckets, and files by bucket and path.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every transaction that adds a file reads its bucket's row, and dropping a bucket reads the range of its files. Both reads
 * are validated at commit, so no file outlives its bucket. */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "blob/files/files_internal.h"
#include "blob/service_internal.h"
#include "data/audited.h"

/* ---- rows ---- */

struct bytes name_key(enum blob_row kind, struct file_name name, const char *suffix, struct buf *out)
{
    buf_clear(out);
    buf_put_u8(out, (uint8_t)kind);
    buf_put(out, name.bucket, strlen(name.bucket) + 1);
    buf_put_bytes(out, bytes_str(name.path));
    buf_put_bytes(out, bytes_str(suffix));
    return buf_view(out);
}

const char *path_of_key(struct bytes key, struct buf *out)
{
    const uint8_t *bucket_end = memchr(key.p, 0, key.n);
    buf_clear(out);
    if (bucket_end != NULL) buf_put(out, bucket_end + 1, (size_t)(key.p + key.n - bucket_end - 1));
    buf_put_u8(out, 0);
    return (const char *)out->p;
}

enum status scan_prefix(struct blob_client *c, enum blob_row kind, struct file_name name, const char *suffix,
                        struct blob_scan *scan)
{
    struct buf prefix = {0}, end = {0};
    scan->range = blob_prefix_range(name_key(kind, name, suffix, &prefix), &end);
    enum status st = blob_scan(c, scan);
    buf_deinit(&prefix);
    buf_deinit(&end);
    return st;
}

/* Decodes a copy of the value, which the file then owns. */
static enum status keep_manifest(struct blob_client *c, struct bytes key, struct bytes value, struct file *out)
{
    *out = (struct file){0};
    buf_put_bytes(&out->row, value);
    if (manifest_decode(buf_view(&out->row), out)) return ST_OK;
    file_deinit(out);
    *out = (struct file){0};
    return blob_corrupt(c, key);
}

enum status manifest_get(struct blob_client *c, struct bytes key, enum data_lock lock, struct file *out,
                         bool *out_found)
{
    struct data_value found;
    *out = (struct file){0};
    enum status st = blob_get(c, key, lock, &found);
    *out_found = st == ST_OK && found.found;
    return *out_found ? keep_manifest(c, key, found.value, out) : st;
}

enum status manifest_put(struct blob_client *c, struct bytes key, const struct file *file)
{
    struct buf value = {0};
    manifest_encode(file, &value);
    enum status st = blob_put(c, key, buf_view(&value));
    buf_deinit(&value);
    return st;
}

enum status file_read_row(struct blob_client *c, struct file_name name, enum data_lock lock, struct file *out,
                          bool *out_found)
{
    struct buf key = {0};
    enum status st = manifest_get(c, name_key(ROW_FILE, name, "", &key), lock, out, out_found);
    buf_deinit(&key);
    return st;
}

enum status file_write_rows(struct blob_client *c, struct file_name name, const struct file *file)
{
    struct buf key = {0}, front = {0};
    manifest_encode_front(file, &front);
    enum status st = name_check_path(name.path, &c->err);
    if (st == ST_OK) st = manifest_put(c, name_key(ROW_FILE, name, "", &key), file);
    if (st == ST_OK) st = blob_put(c, name_key(ROW_LISTING, name, "", &key), buf_view(&front));
    buf_deinit(&key);
    buf_deinit(&front);
    return st;
}

enum status file_delete_rows(struct blob_client *c, struct file_name name)
{
    struct buf key = {0};
    enum status st = blob_delete(c, name_key(ROW_FILE, name, "", &key));
    if (st == ST_OK) st = blob_delete(c, name_key(ROW_LISTING, name, "", &key));
    buf_deinit(&key);
    return st;
}

enum status no_such_file(struct blob_client *c, struct file_name name)
{
    return blob_fail(c, ST_NOT_FOUND, BLOB_NO_FILE, "/%s/%s does not exist", name.bucket, name.path);
}

/* ---- buckets ---- */

struct bucket_key {
    char text[BUCKET_NAME_MAX + 3]; /* a name that is too long is cut to one that is too long still */
};

static struct bytes bucket_key(const char *name, struct bucket_key *key)
{
    snprintf(key->text, sizeof key->text, "%c%s", ROW_BUCKET, name);
    return bytes_str(key->text);
}

static enum status bucket_decode(struct blob_client *c, struct bytes key, struct bytes value, struct bucket *out)
{
    if (value.n < 2 || !layout_valid((struct layout){value.p[0], value.p[1]})) return blob_corrupt(c, key);
    out->layout = (struct layout){value.p[0], value.p[1]};
    return keep_manifest(c, key, bytes_of(value.p + 2, value.n - 2), &out->root);
}

static enum status bucket_read_row(struct blob_client *c, const char *name, enum data_lock lock, struct bucket *out)
{
    struct bucket_key storage;
    struct bytes key = bucket_key(name, &storage);
    struct data_value found;
    *out = (struct bucket){0};
    enum status st = blob_get(c, key, lock, &found);
    if (st != ST_OK) return st;
    if (!found.found) return blob_fail(c, ST_NOT_FOUND, BLOB_NO_BUCKET, "bucket '%.80s' does not exist", name);
    return bucket_decode(c, key, found.value, out);
}

enum status bucket_write_row(struct blob_client *c, const char *name, const struct bucket *bucket)
{
    struct bucket_key key;
    struct buf value = {0};
    buf_put_u8(&value, bucket->layout.data);
    buf_put_u8(&value, bucket->layout.parity);
    manifest_encode(&bucket->root, &value);
    enum status st = name_check_bucket(name, &c->err);
    if (st == ST_OK) st = blob_put(c, bucket_key(name, &key), buf_view(&value));
    buf_deinit(&value);
    return st;
}

enum status bucket_get(struct blob_client *c, const char *name, struct bucket *out)
{
    return bucket_read_row(c, name, DATA_NO_LOCK, out);
}

enum status bucket_check(struct blob_client *c, const char *name)
{
    struct bucket bucket;
    enum status st = bucket_get(c, name, &bucket);
    file_deinit(&bucket.root);
    return st;
}

struct bucket_change {
    const char *name;
    struct bucket bucket;
    struct file_editor editor;
};

static enum status create_bucket_body(struct blob_client *c, void *ctx)
{
    struct bucket_change *change = ctx;
    struct bucket old;
    enum status st = bucket_read_row(c, change->name, DATA_EXCLUSIVE, &old);
    file_deinit(&old.root);
    if (st == ST_OK) return blob_fail(c, ST_EXISTS, BLOB_NO_DETAIL, "bucket '%s' already exists", change->name);
    change->bucket.root.modified_ms = blob_wall_ms(c);
    return st == ST_NOT_FOUND ? bucket_write_row(c, change->name, &change->bucket) : st;
}

enum status bucket_create(struct blob_client *c, const char *name, const struct bucket *bucket)
{
    struct bucket_change change = {.name = name, .bucket = *bucket};
    struct members members;
    service_members(c->service, &members);
    size_t nodes = members_active(&members);
    mem_free(members.nodes);
    if (layout_is_coded(bucket->layout) && layout_slots(bucket->layout) > nodes)
        return error_set(&c->err, ST_INVALID, "erasure %u+%u needs %zu nodes, and the cluster has %zu",
                         bucket->layout.data, bucket->layout.parity, layout_slots(bucket->layout), nodes);
    /* Three replicas are the default, which asks no more of the rows than the cluster's other tables give. */
    bool asks_for_more = layout_is_coded(bucket->layout) || bucket->layout.parity > LAYOUT_DEFAULT.parity;
    enum status st = asks_for_more && bucket_check(c, name) != ST_OK ? blob_survive_losses(c, bucket->layout.parity)
                                                                     : ST_OK;
    if (st == ST_OK) st = blob_transact(c, BLOB_LATEST, create_bucket_body, &change);
    audit_object(data_audited_user(c->session), st, "create", "bucket", name);
    return st;
}

static enum status edit_bucket_body(struct blob_client *c, void *ctx)
{
    struct bucket_change *change = ctx;
    struct bucket bucket;
    enum status st = bucket_read_row(c, change->name, DATA_UPDATE, &bucket);
    if (st == ST_OK) st = change->editor.edit(change->editor.ctx, &bucket.root);
    if (st == ST_OK) st = bucket_write_row(c, change->name, &bucket);
    file_deinit(&bucket.root);
    return st;
}

enum status bucket_edit(struct blob_client *c, const char *name, struct file_editor editor)
{
    struct bucket_change change = {.name = name, .editor = editor};
    return blob_transact(c, BLOB_LATEST, edit_bucket_body, &change);
}

static enum status keep_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    buf_put_lp(ctx, row->key);
    buf_put_lp(ctx, row->value);
    return ST_OK;
}

static enum status list_buckets_body(struct blob_client *c, void *rows)
{
    static const uint8_t first[] = {ROW_BUCKET}, end[] = {ROW_BUCKET + 1};
    struct blob_scan scan = {{bytes_of(first, 1), bytes_of(end, 1)}, 0, false, keep_row, rows};
    buf_clear(rows);
    return blob_scan(c, &scan);
}

enum status bucket_list(struct blob_client *c, void (*each)(void *ctx, const char *name, const struct bucket *b),
                        void *ctx)
{
    struct buf rows = {0};
    enum status st = blob_transact(c, BLOB_SNAPSHOT, list_buckets_body, &rows);
    for (struct reader r = reader_of(buf_view(&rows)); st == ST_OK && reader_left(&r) > 0;) {
        struct bytes key = reader_lp(&r), value = reader_lp(&r);
        struct bucket bucket = {0};
        char name[BUCKET_NAME_MAX + 1];
        snprintf(name, sizeof name, "%.*s", (int)key.n - 1, (const char *)key.p + 1);
        st = bucket_decode(c, key, value, &bucket);
        if (st == ST_OK) each(ctx, name, &bucket);
        file_deinit(&bucket.root);
    }
    buf_deinit(&rows);
    return st;
}

static enum status discard_upload(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    return multipart_discard(c, row->key);
}

static enum status drop_bucket_body(struct blob_client *c, void *ctx)
{
    struct file_name root = {((struct bucket_change *)ctx)->name, ""};
    struct blob_scan files = {.max = 1, .keys_only = true}, uploads = {.keys_only = true, .each = discard_upload};
    struct bucket_key key;
    struct bucket bucket;
    enum status st = bucket_read_row(c, root.bucket, DATA_EXCLUSIVE, &bucket);
    file_deinit(&bucket.root);
    if (st == ST_OK) st = scan_prefix(c, ROW_LISTING, root, "", &files);
    if (st == ST_OK && files.count != 0)
        st = blob_fail(c, ST_EXISTS, BLOB_NOT_EMPTY, "bucket '%s' is not empty", root.bucket);
    if (st == ST_OK) st = scan_prefix(c, ROW_MULTIPART, root, "", &uploads);
    return st == ST_OK ? blob_delete(c, bucket_key(root.bucket, &key)) : st;
}

enum status bucket_drop(struct blob_client *c, const char *name)
{
    struct bucket_change change = {.name = name};
    enum status st = blob_transact(c, BLOB_LATEST, drop_bucket_body, &change);
    audit_object(data_audited_user(c->session), st, "drop", "bucket", name);
    return st;
}

/* ---- files ---- */

static enum status read_existing(struct blob_client *c, struct file_name name, enum data_lock lock, struct file *out)
{
    bool found;
    enum status st = file_read_row(c, name, lock, out, &found);
    if (st != ST_OK || found) return st;
    st = bucket_check(c, name.bucket);
    return st == ST_OK ? no_such_file(c, name) : st;
}

enum status file_get(struct blob_client *c, struct file_name name, struct file *out)
{
    return read_existing(c, name, DATA_NO_LOCK, out);
}

enum status file_replace(struct blob_client *c, struct file_name name, struct file *file, struct file_guard guard)
{
    struct file old;
    bool found;
    enum status st = file_read_row(c, name, DATA_EXCLUSIVE, &old, &found);
    if (st == ST_OK && guard.check != NULL) st = guard.check(guard.ctx, found ? &old : NULL);
    if (st == ST_OK) st = content_release(c, old.extents);
    file_deinit(&old);
    file->modified_ms = blob_wall_ms(c);
    return st == ST_OK ? file_write_rows(c, name, file) : st;
}

struct file_change {
    struct file_name name;
    struct file *file;
    struct file_guard guard;
    struct file_editor editor;
};

static enum status put_file_body(struct blob_client *c, void *ctx)
{
    struct file_change *change = ctx;
    enum status st = bucket_check(c, change->name.bucket);
    if (st == ST_OK) st = content_adopt(c, change->file->extents);
    return st == ST_OK ? file_replace(c, change->name, change->file, change->guard) : st;
}

enum status file_put(struct blob_client *c, struct file_name name, struct file *file, struct file_guard guard)
{
    struct file_change change = {.name = name, .file = file, .guard = guard};
    return blob_transact(c, BLOB_LATEST, put_file_body, &change);
}

static enum status edit_file_body(struct blob_client *c, void *ctx)
{
    struct file_change *change = ctx;
    struct file file;
    enum status st = read_existing(c, change->name, DATA_UPDATE, &file);
    if (st == ST_OK) st = change->editor.edit(change->editor.ctx, &file);
    if (st == ST_OK) st = file_write_rows(c, change->name, &file);
    file_deinit(&file);
    return st;
}

enum status file_edit(struct blob_client *c, struct file_name name, struct file_editor editor)
{
    struct file_change change = {.name = name, .editor = editor};
    return blob_transact(c, BLOB_LATEST, edit_file_body, &change);
}

struct deletion {
    const char *bucket;
    const char **paths; /* sorted, so that two deletions lock in the same order; each once */
    size_t count;
    struct file_guard guard;
};

enum { DELETE_BATCH = 64 }; /* manifests read at a time */

static enum status delete_batch(struct blob_client *c, const struct deletion *d, const char **paths, size_t count)
{
    struct buf storage[DELETE_BATCH] = {0}, released = {0};
    struct bytes keys[DELETE_BATCH] = {{0}};
    struct data_value values[DELETE_BATCH];
    for (size_t i = 0; i < count; i++)
        keys[i] = name_key(ROW_FILE, (struct file_name){d->bucket, paths[i]}, "", &storage[i]);
    enum status st = blob_get_many(c, keys, count, DATA_EXCLUSIVE, values);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        struct file file = {0};
        if (values[i].found && !manifest_decode(values[i].value, &file)) st = blob_corrupt(c, keys[i]);
        if (st == ST_OK && d->guard.check != NULL) st = d->guard.check(d->guard.ctx, values[i].found ? &file : NULL);
        buf_put_bytes(&released, file.extents);
    }
    if (st == ST_OK) st = content_release(c, buf_view(&released));
    for (size_t i = 0; i < count; i++) {
        if (st == ST_OK && values[i].found) st = file_delete_rows(c, (struct file_name){d->bucket, paths[i]});
        buf_deinit(&storage[i]);
    }
    buf_deinit(&released);
    return st;
}

static enum status delete_files_body(struct blob_client *c, void *ctx)
{
    struct deletion *d = ctx;
    enum status st = bucket_check(c, d->bucket);
    for (size_t at = 0; st == ST_OK && at < d->count; at += DELETE_BATCH)
        st = delete_batch(c, d, d->paths + at, MIN(d->count - at, (size_t)DELETE_BATCH));
    return st;
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

enum status file_delete(struct blob_client *c, const char *bucket, const char *const *paths, size_t count,
                        struct file_guard guard)
{
    struct deletion d = {.bucket = bucket, .paths = mem_alloc((count + 1) * sizeof *paths), .guard = guard};
    for (size_t i = 0; i < count; i++) d.paths[i] = paths[i];
    qsort(d.paths, count, sizeof *d.paths, compare_paths);
    for (size_t i = 0; i < count; i++)
        if (d.count == 0 || strcmp(d.paths[i], d.paths[d.count - 1]) != 0) d.paths[d.count++] = d.paths[i];
    enum status st = blob_transact(c, BLOB_LATEST, delete_files_body, &d);
    mem_free(d.paths);
    return st;
}

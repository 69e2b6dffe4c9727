/* multipart.c - a file that is uploaded in numbered parts.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Adding a part takes a shared lock on the upload's row, and completing or aborting an exclusive one. */
#include "base/hex.h"
#include "blob/files/files_internal.h"
#include "blob/files/lock.h"

enum { PART_KEY_BYTES = 1 + MULTIPART_ID_BYTES + 4 };

static struct bytes upload_key(const struct blob_client *c, struct multipart upload, struct buf *out)
{
    return name_id_key(c, ROW_MULTIPART, upload.name, upload.id, out);
}

static struct bytes part_key(const char *id, uint32_t number, uint8_t out[PART_KEY_BYTES])
{
    out[0] = ROW_PART;
    memcpy(out + 1, id, MULTIPART_ID_BYTES);
    put_be32(out + 1 + MULTIPART_ID_BYTES, number);
    return bytes_of(out, PART_KEY_BYTES);
}

static uint32_t part_number(struct bytes key) { return key.n == PART_KEY_BYTES ? get_be32(key.p + key.n - 4) : 0; }

static enum status scan_parts(struct blob_client *c, const char *id, uint32_t after, struct blob_scan *scan)
{
    uint8_t first[PART_KEY_BYTES], end[PART_KEY_BYTES];
    scan->range = (struct data_range){part_key(id, after + 1, first), part_key(id, UINT32_MAX, end)};
    enum status st = blob_scan(c, scan);
    scan->range = (struct data_range){0};
    return st;
}

static enum status read_upload(struct blob_client *c, struct multipart upload, enum data_lock lock, struct file *out)
{
    struct buf key = {0};
    bool found = false;
    *out = (struct file){0};
    enum status st = strlen(upload.id) == MULTIPART_ID_BYTES
                         ? manifest_get(c, upload_key(c, upload, &key), lock, out, &found)
                         : ST_OK;
    buf_deinit(&key);
    if (st != ST_OK || found) return st;
    st = bucket_check(c, upload.name.bucket);
    if (st != ST_OK) return st;
    return blob_fail(c, ST_NOT_FOUND, BLOB_NO_UPLOAD,
                     "the upload does not exist: it may have been aborted or completed");
}

static enum status check_upload(struct blob_client *c, struct multipart upload, enum data_lock lock)
{
    struct file started;
    enum status st = read_upload(c, upload, lock, &started);
    file_deinit(&started);
    return st;
}

enum status multipart_get(struct blob_client *c, struct multipart upload, struct file *out)
{
    return read_upload(c, upload, DATA_NO_LOCK, out);
}

/* ---- starting, and adding parts ---- */

struct addition {
    struct multipart upload;
    uint32_t number;
    struct file *file;
};

static enum status start_body(struct blob_client *c, void *ctx)
{
    struct addition *a = ctx;
    struct buf key = {0};
    struct bucket bucket;
    enum status st = bucket_get(c, a->upload.name.bucket, &bucket);
    if (st == ST_OK) st = lock_check_bucket(c, &bucket, &a->file->version.lock);
    file_deinit(&bucket.root);
    if (st == ST_OK) st = manifest_put(c, upload_key(c, a->upload, &key), a->file);
    buf_deinit(&key);
    return st;
}

enum status multipart_start(struct blob_client *c, struct file_name name, struct bytes attributes,
                            struct file_lock lock, enum storage_class storage_class,
                            char out_id[MULTIPART_ID_BYTES + 1])
{
    uint8_t id[MULTIPART_ID_BYTES / 2];
    struct file started = {
        .modified_ms = blob_wall_ms(c), .version.lock = lock, .storage_class = storage_class, .attributes = attributes};
    struct addition a = {{name, out_id}, 0, &started};
    put_be64(id, started.modified_ms << 16);
    blob_random(c, id + 6, sizeof id - 6);
    hex_format(bytes_of(id, sizeof id), out_id);
    enum status st = name_check_path(name.path, &c->err);
    return st == ST_OK ? blob_transact(c, BLOB_LATEST, start_body, &a) : st;
}

static enum status put_part_body(struct blob_client *c, void *ctx)
{
    struct addition *a = ctx;
    uint8_t key[PART_KEY_BYTES];
    struct file old = {0};
    bool found;
    enum status st = check_upload(c, a->upload, DATA_SHARE);
    if (st == ST_OK) st = content_adopt(c, a->file->extents);
    if (st == ST_OK) st = manifest_get(c, part_key(a->upload.id, a->number, key), DATA_EXCLUSIVE, &old, &found);
    if (st == ST_OK) st = content_release(c, old.extents);
    file_deinit(&old);
    a->file->modified_ms = blob_wall_ms(c);
    return st == ST_OK ? manifest_put(c, bytes_of(key, sizeof key), a->file) : st;
}

enum status multipart_put_part(struct blob_client *c, struct multipart upload, uint32_t number, struct file *part)
{
    struct addition a = {upload, number, part};
    ASSERT(number >= 1 && number <= FILE_EXTENTS_MAX);
    return blob_transact(c, BLOB_LATEST, put_part_body, &a);
}

/* ---- listing parts ---- */

struct visitor {
    bool (*each)(void *ctx, uint32_t number, const struct file *part);
    void *ctx;
};

static enum status visit_part(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct visitor *v = ctx;
    struct file part = {0};
    if (!manifest_decode(row->value, &part)) return blob_corrupt(c, row->key);
    *stop = !v->each(v->ctx, part_number(row->key), &part);
    return ST_OK;
}

/* The upload is looked for last: if it still exists, no part had been removed when the scan ran. */
enum status multipart_parts(struct blob_client *c, struct multipart upload, uint32_t after,
                            bool (*each)(void *ctx, uint32_t number, const struct file *part), void *ctx)
{
    struct visitor v = {each, ctx};
    struct blob_scan scan = {.each = visit_part, .ctx = &v};
    enum status st = strlen(upload.id) == MULTIPART_ID_BYTES ? scan_parts(c, upload.id, after, &scan) : ST_OK;
    return st == ST_OK ? check_upload(c, upload, DATA_NO_LOCK) : st;
}

/* ---- ending ---- */

struct ending {
    struct multipart upload;
    const struct chosen_part *parts;
    size_t count, taken;
    struct file file;
    struct buf extents;
    struct file_guard guard;
};

/* Deletes a part's row. Its content goes to the file if it is chosen, and to the collector if not. */
static enum status consume_part(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct ending *e = ctx;
    struct file part = {0};
    enum status st = ST_OK;
    if (!manifest_decode(row->value, &part)) return blob_corrupt(c, row->key);
    if (e->taken < e->count && e->parts[e->taken].number == part_number(row->key) &&
        strcmp(e->parts[e->taken].etag, part.etag) == 0) {
        e->taken++;
        e->file.size += part.size;
        buf_put_bytes(&e->extents, part.extents);
    } else {
        st = content_release(c, part.extents);
    }
    return st == ST_OK ? blob_delete(c, row->key) : st;
}

static enum status consume_upload(struct blob_client *c, struct bytes key, struct ending *e)
{
    struct blob_scan scan = {.each = consume_part, .ctx = e};
    if (key.n <= MULTIPART_ID_BYTES) return blob_corrupt(c, key);
    enum status st = scan_parts(c, (const char *)key.p + key.n - MULTIPART_ID_BYTES, 0, &scan);
    return st == ST_OK ? blob_delete(c, key) : st;
}

enum status multipart_discard(struct blob_client *c, struct bytes upload_key)
{
    struct ending nothing_chosen = {0};
    return consume_upload(c, upload_key, &nothing_chosen);
}

static enum status end_body(struct blob_client *c, void *ctx)
{
    struct ending *e = ctx;
    struct buf key = {0};
    e->taken = 0;
    e->file.size = 0;
    buf_clear(&e->extents);
    enum status st = check_upload(c, e->upload, DATA_EXCLUSIVE);
    if (st == ST_OK) st = consume_upload(c, upload_key(c, e->upload, &key), e);
    buf_deinit(&key);
    if (st != ST_OK || e->count == 0) return st;
    if (e->taken < e->count)
        return blob_fail(c, ST_NOT_FOUND, BLOB_NO_PART, "part %u was not uploaded, or has another ETag",
                         e->parts[e->taken].number);
    e->file.extents = buf_view(&e->extents);
    return file_replace(c, e->upload.name, &e->file, e->guard);
}

enum status multipart_complete(struct blob_client *c, struct multipart upload, const struct chosen_part *parts,
                               size_t count, struct file *file, struct file_guard guard)
{
    struct ending e = {.upload = upload, .parts = parts, .count = count, .file = *file, .guard = guard};
    ASSERT(count > 0);
    enum status st = blob_transact(c, BLOB_LATEST, end_body, &e);
    buf_deinit(&e.extents);
    file->size = e.file.size;
    file->modified_ms = e.file.modified_ms;
    file->version = e.file.version;
    return st;
}

enum status multipart_abort(struct blob_client *c, struct multipart upload)
{
    struct ending e = {.upload = upload};
    return blob_transact(c, BLOB_LATEST, end_body, &e);
}

/* ---- the size of a bucket ---- */

struct bucket_sum {
    const char *name;
    uint64_t bytes, cold_bytes;
};

static enum status add_size(struct blob_client *c, void *sum, const struct data_row *row, bool *stop)
{
    struct file file;
    if (!manifest_decode_front(row->value, &file)) return blob_corrupt(c, row->key);
    ((struct bucket_sum *)sum)->bytes += file.size;
    ((struct bucket_sum *)sum)->cold_bytes += file.is_cold ? file.size : 0;
    return ST_OK;
}

static enum status add_parts(struct blob_client *c, void *sum, const struct data_row *upload, bool *stop)
{
    if (upload->key.n <= MULTIPART_ID_BYTES) return blob_corrupt(c, upload->key);
    return scan_parts(c, (const char *)upload->key.p + upload->key.n - MULTIPART_ID_BYTES, 0,
                      &(struct blob_scan){.each = add_size, .ctx = sum});
}

static enum status sum_bucket(struct blob_client *c, void *ctx)
{
    struct bucket_sum *sum = ctx;
    struct file_name root = {sum->name, ""};
    struct blob_scan files = {.each = add_size, .ctx = sum}, versions = files;
    struct blob_scan uploads = {.keys_only = true, .each = add_parts, .ctx = sum};
    sum->bytes = sum->cold_bytes = 0;
    enum status st = scan_prefix(c, ROW_LISTING, root, "", &files);
    if (st == ST_OK) st = scan_prefix(c, ROW_HISTORY_LISTING, root, "", &versions);
    return st == ST_OK ? scan_prefix(c, ROW_MULTIPART, root, "", &uploads) : st;
}

enum status bucket_stored_bytes(struct blob_client *c, const char *name, uint64_t *out, uint64_t *out_cold)
{
    struct bucket_sum sum = {name};
    enum status st = blob_transact(c, BLOB_SNAPSHOT, sum_bucket, &sum);
    if (st == ST_OK) *out = sum.bytes;
    if (st == ST_OK) *out_cold = sum.cold_bytes;
    return st;
}

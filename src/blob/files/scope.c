/* scope.c - see scope.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The scope stands between a key's kind and the bucket's name. It is empty in the default project. In any other it is SCOPE_MARK and
 * the project's id in eight hexadecimal digits. The mark sorts after every character that a bucket's name may have. */
#include "blob/files/scope.h"

#include "base/hex.h"
#include "blob/attached/attached_rows.h"
#include "blob/files/bucket_copy.h"
#include "blob/files/files_internal.h"

#define SCOPE_MARK '~'

uint32_t blob_project(const struct blob_client *c)
{
    return c->has_entered ? c->entered_project : data_project(data_of(c->session));
}

void blob_client_enter(struct blob_client *c, uint32_t project)
{
    c->has_entered = true;
    c->entered_project = project;
}

/* ---- keys ---- */

/* Names are checked only when a bucket is created. So a name in the default project may imitate a scope, and then gets the scope
 * with the id 0, which has no rows. A name like that of the attachments is changed to one that no bucket can have. */
static struct bytes format_prefix(enum blob_row kind, uint32_t project, const char *name, struct bucket_key *out)
{
    size_t n = 0, name_bytes = strnlen(name, BUCKET_NAME_MAX + 1);
    out->text[n++] = (char)kind;
    if (project != PROJECT_DEFAULT || name[0] == SCOPE_MARK) {
        uint8_t id[4];
        put_be32(id, project);
        out->text[n] = SCOPE_MARK;
        hex_format(bytes_of(id, sizeof id), out->text + n + 1);
        n += BUCKET_SCOPE_BYTES;
    }
    memcpy(out->text + n, name, name_bytes);
    if (name[0] == ATTACHED_BUCKET[0]) out->text[n] = '!';
    return bytes_of(out->text, n + name_bytes);
}

void bucket_put_prefix(enum blob_row kind, uint32_t project, const char *bucket, struct buf *out)
{
    struct bucket_key space;
    buf_put_bytes(out, format_prefix(kind, project, bucket, &space));
}

struct bytes bucket_key(const struct blob_client *c, const char *name, struct bucket_key *key)
{
    return format_prefix(ROW_BUCKET, blob_project(c), name, key);
}

void bucket_scope_bounds(enum blob_row kind, uint32_t project, struct buf *out_lo, struct buf *out_hi)
{
    buf_clear(out_lo);
    buf_clear(out_hi);
    bucket_put_prefix(kind, project, "", out_lo);
    bucket_put_prefix(kind, project, "", out_hi);
    buf_put_u8(out_hi, SCOPE_MARK);
}

bool bucket_key_split(struct bytes key, uint32_t *out_project, struct bytes *out_rest)
{
    static const uint8_t kinds[] = {ROW_BUCKET, ROW_FILE, ROW_HISTORY, ROW_HISTORY_LISTING, ROW_LISTING, ROW_MULTIPART};
    if (key.n < 2 || memchr(kinds, key.p[0], sizeof kinds) == NULL) return false;
    size_t name_at = key.p[1] == SCOPE_MARK ? 1 + BUCKET_SCOPE_BYTES : 1;
    uint8_t id[4] = {0};
    if (key.n < name_at || (name_at != 1 && !hex_parse(bytes_of(key.p + 2, 2 * sizeof id), id, sizeof id)))
        return false;
    *out_project = get_be32(id);
    *out_rest = bytes_of(key.p + name_at, key.n - name_at);
    return true;
}

struct bucket_id bucket_of_key(struct bytes key)
{
    struct bucket_id id = {0};
    struct bytes rest;
    if (bucket_key_split(key, &id.project, &rest)) memcpy(id.name, rest.p, MIN(rest.n, BUCKET_NAME_MAX));
    return id;
}

/* ---- listing buckets ---- */

static enum status keep_row(struct blob_client *c, void *rows, const struct data_row *row, bool *stop)
{
    if (bucket_row_is_hidden(row->value)) return ST_OK;
    buf_put_lp(rows, row->key);
    buf_put_lp(rows, row->value);
    return ST_OK;
}

enum status scan_project(struct blob_client *c, enum blob_row kind, struct blob_scan *scan)
{
    struct buf lo = {0}, hi = {0};
    bucket_scope_bounds(kind, blob_project(c), &lo, &hi);
    scan->range = (struct data_range){buf_view(&lo), buf_view(&hi)};
    enum status st = blob_scan(c, scan);
    if (st == ST_OK) st = blob_require_one_moment(c, scan->range);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}

enum status bucket_read_rows(struct blob_client *c, void *rows)
{
    buf_clear(rows);
    return scan_project(c, ROW_BUCKET, &(struct blob_scan){.each = keep_row, .ctx = rows});
}

static enum status read_rows_everywhere(struct blob_client *c, void *rows)
{
    static const uint8_t first[] = {ROW_BUCKET}, end[] = {ROW_BUCKET + 1};
    buf_clear(rows);
    struct blob_scan scan = {{bytes_of(first, 1), bytes_of(end, 1)}, 0, false, keep_row, rows};
    enum status st = blob_scan(c, &scan);
    return st == ST_OK ? blob_require_one_moment(c, scan.range) : st;
}

static enum status list(struct blob_client *c, enum status (*read_rows)(struct blob_client *c, void *rows),
                        void (*each)(void *ctx, uint32_t project, const char *name, const struct bucket *b), void *ctx)
{
    struct buf rows = {0};
    enum status st = blob_transact(c, BLOB_READING, read_rows, &rows);
    for (struct reader r = reader_of(buf_view(&rows)); st == ST_OK && reader_left(&r) > 0;) {
        struct bytes key = reader_lp(&r), value = reader_lp(&r);
        struct bucket bucket = {0};
        struct bucket_id id = bucket_of_key(key);
        st = bucket_decode(c, key, value, &bucket);
        if (st == ST_OK) each(ctx, id.project, id.name, &bucket);
        file_deinit(&bucket.root);
    }
    buf_deinit(&rows);
    return st;
}

enum status bucket_list_everywhere(struct blob_client *c,
                                   void (*each)(void *ctx, uint32_t project, const char *name, const struct bucket *b),
                                   void *ctx)
{
    return list(c, read_rows_everywhere, each, ctx);
}

struct visitor {
    void (*each)(void *ctx, const char *name, const struct bucket *b);
    void *ctx;
};

static void visit(void *ctx, uint32_t project, const char *name, const struct bucket *b)
{
    const struct visitor *v = ctx;
    v->each(v->ctx, name, b);
}

enum status bucket_list(struct blob_client *c, void (*each)(void *ctx, const char *name, const struct bucket *b),
                        void *ctx)
{
    return list(c, bucket_read_rows, visit, &(struct visitor){each, ctx});
}

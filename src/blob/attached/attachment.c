/* attachment.c - reads, removes and copies attachments.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/attached/attachment.h"

#include "blob/attached/attached_rows.h"
#include "blob/attached/saved.h"
#include "blob/chunk/owners.h"
#include "blob/files/files_internal.h"

static enum status append_to(void *out, struct bytes data)
{
    buf_put_bytes(out, data);
    return ST_OK;
}

enum status attachment_read(struct blob_client *c, struct bytes name, struct buf *out)
{
    struct buf key = {0};
    struct file file = {0};
    bool found = false;
    enum status st = attachments_await_revival(c);
    if (st == ST_OK) st = manifest_get(c, attached_key(blob_project(c), name, &key), DATA_NO_LOCK, &file, &found);
    if (st == ST_OK && !found) st = error_set(&c->err, ST_NOT_FOUND, "they are not stored");
    if (st == ST_OK) st = content_stream(c, file.extents, 0, file.size, append_to, out);
    file_deinit(&file);
    buf_deinit(&key);
    return st;
}

/* Reading would create the table. */
static enum status find_table(struct blob_client *c)
{
    enum status st = data_internal_table_open(c->session, BLOB_TABLE, &c->table, &c->err);
    c->has_table = st == ST_OK;
    return st == ST_NOT_FOUND ? ST_OK : st;
}

static enum status scan_names(struct blob_client *c, struct data_range names, struct blob_scan *scan)
{
    struct buf lo = {0}, hi = {0};
    scan->range.lo = attached_key(blob_project(c), names.lo, &lo);
    scan->range.hi = attached_key(blob_project(c), names.hi, &hi);
    enum status st = blob_scan(c, scan);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}

enum status attachments_exist(struct blob_client *c, struct data_range names, bool *out)
{
    struct blob_scan scan = {.max = 1, .keys_only = true};
    enum status st = find_table(c);
    if (st == ST_OK && c->has_table) st = scan_names(c, names, &scan);
    *out = scan.count != 0;
    return st;
}

static enum status gather_extents(struct blob_client *c, const struct data_row *row, struct buf *out)
{
    struct bytes extents;
    enum status st = attached_decode(c, row, &extents, &(struct extent){0});
    if (st == ST_OK) buf_put_bytes(out, extents);
    return st;
}

/* ---- removing ---- */

struct removal {
    struct data_range names;
    bool has_more;
};

static enum status delete_manifest(struct blob_client *c, void *extents, const struct data_row *row, bool *stop)
{
    enum status st = gather_extents(c, row, extents);
    return st == ST_OK ? blob_delete(c, row->key) : st;
}

static enum status remove_some(struct blob_client *c, void *ctx)
{
    struct removal *removal = ctx;
    struct buf extents = {0};
    struct blob_scan scan = {.max = ATTACHED_PAGE_ROWS, .each = delete_manifest, .ctx = &extents};
    enum status st = scan_names(c, removal->names, &scan);
    if (st == ST_OK && scan.count != 0) st = owners_remove(c, buf_view(&extents), 0);
    removal->has_more = scan.count == scan.max;
    buf_deinit(&extents);
    return st;
}

enum status attachments_remove(struct blob_client *c, struct data_range names)
{
    struct removal removal = {names, true};
    enum status st = attachments_await_revival(c); /* which would bring them back */
    while (st == ST_OK && removal.has_more) st = blob_transact(c, BLOB_LATEST, remove_some, &removal);
    return st;
}

/* ---- copying ---- */

struct copying {
    struct attachment_filter filter;
    size_t name_at; /* in the source's keys */
    const struct data_row *rows;
    size_t count;
    struct bytes names[ATTACHED_PAGE_ROWS];
    bool wanted[ATTACHED_PAGE_ROWS];
};

static enum status put_copies(struct blob_client *c, void *ctx)
{
    const struct copying *copy = ctx;
    struct buf key = {0}, extents = {0};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < copy->count; i++) {
        if (!copy->wanted[i]) continue;
        st = gather_extents(c, &copy->rows[i], &extents);
        if (st == ST_OK) st = blob_put(c, attached_key(blob_project(c), copy->names[i], &key), copy->rows[i].value);
    }
    if (st == ST_OK && extents.n != 0) st = owners_add(c, buf_view(&extents));
    buf_deinit(&key);
    buf_deinit(&extents);
    return st;
}

static enum status copy_page(struct blob_client *c, void *ctx, const struct data_row *rows, size_t count)
{
    struct copying *copy = ctx;
    copy->rows = rows;
    copy->count = count;
    for (size_t i = 0; i < count; i++)
        copy->names[i] = bytes_of(rows[i].key.p + copy->name_at, rows[i].key.n - copy->name_at);
    enum status st = copy->filter.choose(copy->filter.ctx, copy->names, count, copy->wanted, &c->err);
    return st == ST_OK ? blob_transact(c, BLOB_LATEST, put_copies, copy) : st;
}

enum status attachments_copy(struct blob_client *c, uint32_t from_project, struct attachment_filter filter)
{
    struct buf prefix = {0};
    struct copying copy = {filter, attached_key(from_project, BYTES_LIT(""), &prefix).n};
    buf_deinit(&prefix);
    enum status st = find_table(c);
    if (st != ST_OK || !c->has_table) return st;
    st = attachments_await_revival(c);
    return st == ST_OK ? attached_visit(c, from_project, (struct attached_visitor){copy_page, &copy}) : st;
}

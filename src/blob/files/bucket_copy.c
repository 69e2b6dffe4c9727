/* bucket_copy.c - the bucket of a branch: what another bucket had at some moment, with the same blobs.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   ABSENT ──► FILLING ──► SHOWN ──► EMPTYING ──► ABSENT
 *                 └─────────────────────▲
 *
 * Every transaction that adds a row has read the bucket's row, and that read is validated. So nothing is added once the bucket is
 * being emptied, neither by a client nor by a filler that was taken for dead. */
#include "blob/files/bucket_copy.h"

#include <inttypes.h>
#include <stdio.h>

#include "blob/chunk/owners.h"
#include "blob/files/deletion.h"
#include "blob/files/files_internal.h"
#include "blob/files/homes.h"
#include "blob/files/lock.h"
#include "blob/service_internal.h"

enum { BATCH_ROWS = 1024, BATCH_BYTES = 1 << 20, LAYOUT_BYTES = 2 };
#define HIDDEN_FILLING  "filling"
#define HIDDEN_EMPTYING "emptying"

static const enum blob_row rows_of_files[] = {ROW_FILE, ROW_HISTORY, ROW_HISTORY_LISTING, ROW_LISTING};

/* ---- the bucket's row ---- */

enum copy_state { COPY_ABSENT, COPY_DISPLACED, COPY_FILLING, COPY_SHOWN, COPY_EMPTYING };

struct id_text {
    char text[17];
};

static const char *id_text(struct id_text *space, uint64_t id)
{
    snprintf(space->text, sizeof space->text, "%016" PRIx64, id);
    return space->text;
}

bool bucket_row_is_hidden(struct bytes value)
{
    struct file root = {0};
    return value.n >= LAYOUT_BYTES &&
           manifest_decode(bytes_of(value.p + LAYOUT_BYTES, value.n - LAYOUT_BYTES), &root) &&
           pairs_get(root.attributes, BUCKET_HIDDEN) != NULL;
}

static enum copy_state state_of(const struct bucket *bucket, uint64_t branch_id)
{
    struct id_text own;
    const char *id = pairs_get(bucket->root.attributes, BUCKET_BRANCH);
    const char *hidden = pairs_get(bucket->root.attributes, BUCKET_HIDDEN);
    if (id == NULL || strcmp(id, id_text(&own, branch_id)) != 0) return COPY_DISPLACED;
    return hidden == NULL ? COPY_SHOWN : strcmp(hidden, HIDDEN_FILLING) == 0 ? COPY_FILLING : COPY_EMPTYING;
}

/* out_bucket may be NULL. Otherwise the caller deinits its root, whatever the status. */
static enum status read_state(struct blob_client *c, const struct bucket_copy *copy, enum copy_state *out,
                              struct bucket *out_bucket)
{
    struct bucket_key space;
    struct bytes key = bucket_key(c, copy->name, &space);
    struct data_value row = {0};
    struct bucket bucket = {0};
    enum status st = blob_get(c, key, DATA_NO_LOCK, &row);
    if (st == ST_OK && row.found) st = bucket_decode(c, key, row.value, &bucket);
    *out = st == ST_OK && row.found ? state_of(&bucket, copy->branch_id) : COPY_ABSENT;
    if (out_bucket != NULL) *out_bucket = bucket;
    else file_deinit(&bucket.root);
    return st;
}

static enum status write_hidden(struct blob_client *c, const char *name, struct bucket bucket, const char *how)
{
    struct attribute_change change = {BUCKET_HIDDEN, how};
    enum status st = file_change_attribute(&change, &bucket.root);
    if (st == ST_OK) st = bucket_write_row(c, name, &bucket);
    buf_deinit(&change.attributes);
    return st;
}

static enum status check_filling(struct blob_client *c, const struct bucket_copy *copy, struct bucket *out_bucket)
{
    enum copy_state state;
    enum status st = read_state(c, copy, &state, out_bucket);
    if (st != ST_OK || state == COPY_FILLING) return st;
    return error_set(&c->err, ST_BUSY, "bucket '%s' was dropped while it was being filled", copy->name);
}

enum status bucket_copy_show(struct blob_client *c, const struct bucket_copy *copy)
{
    struct bucket bucket;
    ASSERT(txn_active(c->session));
    enum status st = check_filling(c, copy, &bucket);
    if (st == ST_OK) st = write_hidden(c, copy->name, bucket, NULL);
    file_deinit(&bucket.root);
    return st;
}

enum status bucket_copy_check_name(struct blob_client *c, const struct bucket_copy *copy)
{
    enum copy_state state;
    enum status st = read_state(c, copy, &state, NULL);
    return state == COPY_DISPLACED ? bucket_name_is_taken(c, copy->name) : st;
}

/* ---- filling ---- */

struct filling {
    const struct bucket_copy *copy;
    struct bucket bucket;
    struct buf attributes;
    struct buf rows;    /* of the next transaction: key lp, value lp */
    struct buf extents; /* of their manifests */
    size_t row_count;
    struct buf from, to; /* the prefixes of the keys that are being read, and written */
};

/* The caller deinits both. */
static enum status read_source(struct blob_client *c, const struct bucket_copy *copy, struct bucket *out_now,
                               struct bucket *out_then)
{
    struct blob_client past = {.service = c->service, .session = copy->reader};
    uint32_t target = blob_project(c);
    *out_then = (struct bucket){0};
    blob_client_enter(c, blob_project(&past));
    enum status st = bucket_get(c, copy->source, out_now);
    blob_client_enter(c, target);
    if (st != ST_OK) return st;
    st = bucket_get(&past, copy->source, out_then);
    if (st == ST_NOT_FOUND || (st == ST_OK && out_then->root.modified_ms != out_now->root.modified_ms))
        return blob_fail(c, ST_NOT_FOUND, BLOB_NO_BUCKET, "bucket '%s' did not exist at that time", copy->source);
    c->err = past.err;
    return st;
}

/* The table of files keeps the history of all buckets for the longest retention of any, but not their content. */
enum status bucket_copy_check_source(struct blob_client *c, const struct bucket_copy *copy)
{
    struct bucket now, then;
    enum status st = read_source(c, copy, &now, &then);
    uint64_t kept_ms = MAX(bucket_retention_ms(&now), c->service->options.limits.free_after_ns / NS_PER_MS);
    file_deinit(&now.root);
    file_deinit(&then.root);
    if (st != ST_OK || hlc_ms(txn_snapshot_time(copy->reader)) + kept_ms >= blob_wall_ms(c)) return st;
    return error_set(&c->err, ST_TOO_OLD, "deleted files are not kept for so long");
}

/* The settings are those of today, so that no access returns that was taken away, and because the chunks are at today's home. A bucket
 * never loses versioning or object lock, so they suit older files too. The copy leaves the moving of those chunks to its source.
 * It gets no default retention, with which any upload would keep the branch from being dropped. */
static void choose_attributes(struct filling *f)
{
    struct id_text id;
    char no_default[LOCK_TEXT_MAX];
    lock_format_default((struct default_retention){0}, no_default);
    struct bytes source = f->bucket.root.attributes;
    for (struct pair a; pairs_next(&source, &a);) {
        if (strcmp(a.name, BUCKET_REHOMED) == 0) pairs_put(&f->attributes, BUCKET_CONVERTED, a.value);
        if (strcmp(a.name, BUCKET_LOCK) == 0) pairs_put(&f->attributes, a.name, no_default);
        else if (strcmp(a.name, BUCKET_CONVERTED) != 0 && strcmp(a.name, BUCKET_RETENTION) != 0 &&
                 strcmp(a.name, BUCKET_BRANCH) != 0)
            pairs_put(&f->attributes, a.name, a.value);
    }
    pairs_put(&f->attributes, BUCKET_BRANCH, id_text(&id, f->copy->branch_id));
    f->bucket.root.attributes = buf_view(&f->attributes);
}

static enum status take_name(struct blob_client *c, void *ctx)
{
    struct filling *f = ctx;
    enum copy_state state;
    enum status st = read_state(c, f->copy, &state, NULL);
    if (st == ST_OK && state != COPY_ABSENT) return bucket_name_is_taken(c, f->copy->name);
    f->bucket.root.modified_ms = blob_wall_ms(c);
    return st == ST_OK ? write_hidden(c, f->copy->name, f->bucket, HIDDEN_FILLING) : st;
}

static enum status write_batch(struct blob_client *c, void *ctx)
{
    const struct filling *f = ctx;
    enum status st = check_filling(c, f->copy, NULL);
    if (st == ST_OK) st = owners_add(c, buf_view(&f->extents));
    for (struct reader in = reader_of(buf_view(&f->rows)); st == ST_OK && reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        st = blob_put(c, key, reader_lp(&in));
    }
    return st;
}

/* A commit with an unknown outcome is not repeated, which might count an owner twice. The copy fails instead. */
static enum status commit_batch(struct blob_client *c, struct filling *f)
{
    enum status st = data_yield(f->copy->caller, &c->err);
    if (st == ST_OK && f->row_count != 0) st = blob_transact(c, BLOB_LATEST, write_batch, f);
    buf_clear(&f->rows);
    buf_clear(&f->extents);
    f->row_count = 0;
    return st == ST_NOT_FOUND && c->fault == BLOB_DELETED ? ST_TOO_OLD : st;
}

static enum status gather_extents(struct blob_client *c, const struct data_row *row, struct buf *extents)
{
    struct file file = {0};
    if (row->key.p[0] != ROW_FILE && row->key.p[0] != ROW_HISTORY) return ST_OK;
    if (!manifest_decode(row->value, &file)) return blob_corrupt(c, row->key);
    buf_put_bytes(extents, file.extents);
    return ST_OK;
}

static enum status add_row(struct blob_client *c, struct filling *f, const struct data_row *row)
{
    size_t path_at = f->from.n;
    bool is_current = row->key.p[0] == ROW_FILE || row->key.p[0] == ROW_LISTING;
    if (f->copy->wants_file != NULL &&
        !(is_current && f->copy->wants_file(f->copy->ctx, bytes_of(row->key.p + path_at, row->key.n - path_at),
                                            row->key.p[0] == ROW_LISTING)))
        return data_yield(f->copy->caller, &c->err);
    buf_put_varint(&f->rows, f->to.n + row->key.n - path_at);
    buf_put_bytes(&f->rows, buf_view(&f->to));
    buf_put(&f->rows, row->key.p + path_at, row->key.n - path_at);
    buf_put_lp(&f->rows, row->value);
    enum status st = gather_extents(c, row, &f->extents);
    return st == ST_OK && (++f->row_count == BATCH_ROWS || f->rows.n >= BATCH_BYTES) ? commit_batch(c, f) : st;
}

static enum status copy_rows(struct blob_client *c, struct filling *f, enum blob_row kind)
{
    struct blob_client past = {.service = c->service, .session = f->copy->reader};
    struct buf end = {0};
    name_key(&past, kind, (struct file_name){f->copy->source, ""}, "", &f->from);
    name_key(c, kind, (struct file_name){f->copy->name, ""}, "", &f->to);
    struct data_range range = blob_prefix_range(buf_view(&f->from), &end);
    struct data_cursor *cursor = data_scan(f->copy->reader, c->table, range, DATA_BACKGROUND, 0);
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK && count != 0;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, &c->err);
        for (size_t i = 0; st == ST_OK && i < count; i++) st = add_row(c, f, &rows[i]);
    }
    data_cursor_close(cursor);
    buf_deinit(&end);
    return st;
}

enum status bucket_copy_fill(struct blob_client *c, const struct bucket_copy *copy)
{
    struct filling f = {copy};
    struct bucket then;
    ASSERT(blob_project(c) != data_project(data_of(copy->reader)) && strcmp(copy->source, copy->name) == 0);
    enum status st = read_source(c, copy, &f.bucket, &then);
    choose_attributes(&f);
    if (st == ST_OK) st = blob_transact(c, BLOB_LATEST, take_name, &f);
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(rows_of_files); i++) st = copy_rows(c, &f, rows_of_files[i]);
    if (st == ST_OK) st = commit_batch(c, &f);
    file_deinit(&then.root);
    file_deinit(&f.bucket.root);
    buf_deinit(&f.attributes);
    buf_deinit(&f.from);
    buf_deinit(&f.to);
    buf_deinit(&f.rows);
    buf_deinit(&f.extents);
    return st;
}

/* ---- emptying ---- */

struct emptying {
    const struct bucket_copy *copy;
    struct buf extents;
    bool is_gone;
};

static enum status delete_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct emptying *e = ctx;
    enum status st = gather_extents(c, row, &e->extents);
    *stop = e->extents.n >= BATCH_BYTES || row->key.p[0] == ROW_MULTIPART;
    if (st != ST_OK) return st;
    return row->key.p[0] == ROW_MULTIPART ? multipart_discard(c, row->key) : blob_delete(c, row->key);
}

/* Deletes some rows, or the bucket's own if it has no others. */
static enum status delete_some(struct blob_client *c, struct emptying *e)
{
    struct file_name root = {e->copy->name, ""};
    struct blob_scan scan = {.max = BATCH_ROWS, .each = delete_row, .ctx = e};
    struct bucket_key key;
    buf_clear(&e->extents);
    enum status st = scan_prefix(c, ROW_MULTIPART, root, "", &scan);
    for (size_t i = 0; st == ST_OK && scan.count == 0 && i < ARRAY_COUNT(rows_of_files); i++)
        st = scan_prefix(c, rows_of_files[i], root, "", &scan);
    if (st != ST_OK) return st;
    return scan.count != 0 ? owners_remove(c, buf_view(&e->extents), 0)
                           : blob_delete(c, bucket_key(c, root.bucket, &key));
}

static enum status take_step(struct blob_client *c, void *ctx)
{
    struct emptying *e = ctx;
    struct bucket bucket;
    enum copy_state state;
    enum status st = read_state(c, e->copy, &state, &bucket);
    e->is_gone = state == COPY_ABSENT || state == COPY_DISPLACED;
    if (st == ST_OK && !e->is_gone)
        st = state == COPY_EMPTYING ? delete_some(c, e) : write_hidden(c, e->copy->name, bucket, HIDDEN_EMPTYING);
    file_deinit(&bucket.root);
    return st;
}

enum status bucket_copy_check_unlocked(struct blob_client *c, const struct bucket_copy *copy)
{
    enum copy_state state;
    enum status st = read_state(c, copy, &state, NULL);
    if (st != ST_OK || state != COPY_SHOWN) return st;
    return bucket_check_unlocked(c, copy->name, (struct lock_sources){{blob_project(c)}, 1, copy->source});
}

enum status bucket_copy_remove(struct blob_client *c, const struct bucket_copy *copy)
{
    struct emptying e = {copy};
    enum status st = ST_OK;
    while (st == ST_OK && !e.is_gone) st = blob_transact(c, BLOB_LATEST, take_step, &e);
    buf_deinit(&e.extents);
    return st;
}

/* ---- all buckets of a project ---- */

struct clearing {
    enum blob_row kind;
    struct emptying emptying;
    struct bucket_id bucket; /* of the extents that were gathered */
};

/* Two buckets may share a blob, which owners_remove must not be given twice. */
static enum status clear_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct clearing *clearing = ctx;
    struct bucket_id bucket = bucket_of_key(row->key);
    *stop = clearing->emptying.extents.n != 0 && strcmp(bucket.name, clearing->bucket.name) != 0;
    clearing->bucket = bucket;
    return *stop ? ST_OK : delete_row(c, &clearing->emptying, row, stop);
}

static enum status clear_some(struct blob_client *c, void *ctx)
{
    struct clearing *clearing = ctx;
    struct emptying *e = &clearing->emptying;
    struct blob_scan scan = {.max = BATCH_ROWS, .each = clear_row, .ctx = clearing};
    buf_clear(&e->extents);
    enum status st = scan_project(c, clearing->kind, &scan);
    e->is_gone = scan.count == 0;
    return st == ST_OK ? owners_remove(c, buf_view(&e->extents), 0) : st;
}

static enum status clear_kinds(struct blob_client *c, const enum blob_row *kinds, size_t count)
{
    uint32_t table;
    ASSERT(blob_project(c) != PROJECT_DEFAULT);
    enum status st = data_internal_table_open(c->session, BLOB_TABLE, &table, &c->err);
    if (st == ST_NOT_FOUND) return ST_OK;
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        struct clearing clearing = {kinds[i]};
        while (st == ST_OK && !clearing.emptying.is_gone) st = blob_transact(c, BLOB_LATEST, clear_some, &clearing);
        buf_deinit(&clearing.emptying.extents);
    }
    return st;
}

/* The buckets' own rows go first, so that a request that is still under way can add no file behind the others. */
static const enum blob_row project_kinds[] = {ROW_BUCKET,  ROW_MULTIPART,       ROW_FILE,
                                              ROW_HISTORY, ROW_HISTORY_LISTING, ROW_LISTING};

enum status buckets_remove_all(struct blob_client *c)
{
    return clear_kinds(c, project_kinds, ARRAY_COUNT(project_kinds));
}

struct project_search {
    uint32_t first, last, found;
};

static enum status note_project(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct project_search *search = ctx;
    search->found = search->last = bucket_of_key(row->key).project;
    return ST_OK;
}

static enum status search_projects(struct blob_client *c, void *ctx)
{
    struct project_search *search = ctx;
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(project_kinds); i++) {
        struct buf lo = {0}, hi = {0}, last_lo = {0};
        bucket_put_prefix(project_kinds[i], search->first, "", &lo);
        bucket_scope_bounds(project_kinds[i], search->last, &last_lo, &hi);
        st = blob_scan(
            c, &(struct blob_scan){{buf_view(&lo), buf_view(&hi)}, .max = 1, .each = note_project, .ctx = search});
        buf_deinit(&lo);
        buf_deinit(&hi);
        buf_deinit(&last_lo);
    }
    return st;
}

enum status buckets_find_project(struct blob_client *c, uint32_t first, uint32_t last, uint32_t *out)
{
    struct project_search search = {first, last, PROJECT_DEFAULT};
    uint32_t table;
    ASSERT(first != PROJECT_DEFAULT && first <= last);
    bool has_files = data_internal_table_find(data_of(c->session), BLOB_TABLE, &table) == ST_OK;
    enum status st = has_files ? blob_transact(c, BLOB_SNAPSHOT, search_projects, &search) : ST_OK;
    if (st == ST_OK) *out = search.found;
    return st;
}

enum status buckets_remove_history(struct blob_client *c)
{
    static const enum blob_row kinds[] = {ROW_HISTORY_LISTING, ROW_HISTORY};
    return clear_kinds(c, kinds, ARRAY_COUNT(kinds));
}

/* deletion.c - deletes files and versions, many in one transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/deletion.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "blob/files/files_internal.h"
#include "blob/files/lock.h"
#include "blob/files/permit.h"

enum { DELETE_BATCH = 64 }; /* manifests read at a time */

struct deleting {
    const char *name;
    struct bucket bucket;
    struct deletion **sorted; /* by path, so that two transactions lock in the same order */
    size_t count;
};

static enum status ask_guard(const struct deletion *d, const struct file *file)
{
    return d->guard.check != NULL ? d->guard.check(d->guard.ctx, file) : ST_OK;
}

static enum status remove_version(struct blob_client *c, const struct deleting *all, struct deletion *d)
{
    struct file_name name = {all->name, d->path};
    struct file version;
    bool found;
    enum status st = file_permit(c, &all->bucket,
                                 (struct file_request){FILE_DELETE_VERSION, name, .version_id = d->version_id});
    if (st != ST_OK) return st;
    st = history_find(c, name, d->version_id, DATA_EXCLUSIVE, &version, &found);
    if (st == ST_OK) d->refusal = ask_guard(d, found ? &version : NULL);
    if (st == ST_OK && found && d->refusal == ST_OK)
        st = history_remove(c, &all->bucket, name, &version, d->bypasses_governance);
    if (st == ST_DENIED) d->refusal = st, st = ST_OK;
    d->version = version.version;
    file_deinit(&version);
    return st;
}

static enum status delete_current(struct blob_client *c, const struct deleting *all, struct deletion *d,
                                  const struct file *current)
{
    struct file_name name = {all->name, d->path};
    struct file marker = {0};
    bool has_marker = false;
    enum status st = ST_OK;
    if (current == NULL && d->guard.check != NULL && bucket_has_versions(&all->bucket))
        st = history_find(c, name, NULL, DATA_EXCLUSIVE, &marker, &has_marker);
    d->version = marker.version;
    if (st == ST_OK && current == NULL && !has_marker && d->guard.check != NULL) return ST_OK; /* no marker is added */
    if (st == ST_OK) d->refusal = ask_guard(d, has_marker ? &marker : current);
    if (st == ST_OK && d->refusal == ST_OK) st = history_delete(c, &all->bucket, name, current, &d->version);
    file_deinit(&marker);
    return st;
}

static enum status delete_batch(struct blob_client *c, const struct deleting *all, struct deletion **batch,
                                size_t count)
{
    struct buf storage[DELETE_BATCH] = {0};
    struct bytes keys[DELETE_BATCH] = {{0}};
    struct data_value values[DELETE_BATCH];
    struct file *files = mem_zalloc(count * sizeof *files);
    for (size_t i = 0; i < count; i++)
        keys[i] = name_key(c, ROW_FILE, (struct file_name){all->name, batch[i]->path}, "", &storage[i]);
    enum status st = blob_get_many(c, keys, count, DATA_EXCLUSIVE, values);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (values[i].found) st = manifest_keep(c, keys[i], values[i].value, &files[i]);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        batch[i]->refusal = ST_OK;
        if (batch[i]->version_id != NULL) st = remove_version(c, all, batch[i]);
        else st = delete_current(c, all, batch[i], values[i].found ? &files[i] : NULL);
    }
    for (size_t i = 0; i < count; i++) {
        file_deinit(&files[i]);
        buf_deinit(&storage[i]);
    }
    mem_free(files);
    return st;
}

/* A path that comes again begins a new batch, which reads what the batch before has left of it. */
static enum status delete_body(struct blob_client *c, void *ctx)
{
    struct deleting *all = ctx;
    enum status st = bucket_get(c, all->name, &all->bucket);
    for (size_t at = 0, end; st == ST_OK && at < all->count; at = end) {
        end = at + 1;
        while (end < MIN(all->count, at + DELETE_BATCH) &&
               strcmp(all->sorted[end]->path, all->sorted[end - 1]->path) != 0)
            end++;
        st = delete_batch(c, all, all->sorted + at, end - at);
        if (st == ST_OK) st = data_yield(c->session, &c->err);
    }
    file_deinit(&all->bucket.root);
    return st;
}

static int compare_deletions(const void *a, const void *b)
{
    const struct deletion *x = *(struct deletion *const *)a, *y = *(struct deletion *const *)b;
    int order = strcmp(x->path, y->path);
    return order != 0 ? order : (x > y) - (x < y);
}

enum status file_delete(struct blob_client *c, const char *bucket, struct deletion *deletions, size_t count)
{
    struct deleting all = {.name = bucket, .sorted = mem_alloc((count + 1) * sizeof *all.sorted), .count = count};
    for (size_t i = 0; i < count; i++) all.sorted[i] = &deletions[i];
    qsort(all.sorted, count, sizeof *all.sorted, compare_deletions);
    enum status st = blob_transact(c, BLOB_LATEST, delete_body, &all);
    mem_free(all.sorted);
    return st;
}

/* ---- all versions of a bucket ---- */

struct version_page {
    char paths[DELETE_BATCH][FILE_PATH_MAX + 1];
    struct version_id ids[DELETE_BATCH];
    struct deletion deletions[DELETE_BATCH];
    size_t count;
    struct version_id last_position;
    struct lock_sources sources;
};

static void note_version(void *ctx, const struct listed *entry)
{
    struct version_page *page = ctx;
    const struct file_version *version = &entry->file.version;
    size_t i = page->count++;
    ASSERT(i < DELETE_BATCH);
    snprintf(page->paths[i], sizeof page->paths[i], "%s", entry->path);
    page->ids[i] = version_id_of(version);
    page->deletions[i] = (struct deletion){page->paths[i], page->ids[i].text};
    page->last_position = version->stamp != 0 ? version_position(version) : page->ids[i];
}

static enum status refuse_locked(struct blob_client *c, const char *bucket, const struct deletion *d)
{
    return error_set(&c->err, ST_DENIED, "version %s of /%s/%s is protected by object lock", d->version_id, bucket,
                     d->path);
}

/* ST_NOT_FOUND also for a delete marker. The caller deinits *out, whatever the status. */
static enum status read_version(struct blob_client *c, const char *bucket, const struct deletion *d, struct file *out)
{
    struct bucket owner;
    enum status st = file_get_version(c, (struct file_name){bucket, d->path}, d->version_id, out, &owner);
    file_deinit(&owner.root);
    return st;
}

/* ST_NOT_FOUND: no source protects that version as well as the copy does. */
static enum status find_original(struct blob_client *c, const char *bucket, const struct deletion *d,
                                 const struct file *copy, struct lock_sources sources)
{
    uint32_t own = blob_project(c);
    enum status st = ST_NOT_FOUND;
    for (size_t i = 0; st == ST_NOT_FOUND && i < sources.count; i++) {
        struct file original;
        blob_client_enter(c, sources.projects[i]);
        st = read_version(c, sources.bucket != NULL ? sources.bucket : bucket, d, &original);
        blob_client_enter(c, own);
        if (st == ST_OK && (strcmp(original.etag, copy->etag) != 0 ||
                            !lock_covers(&original.version.lock, &copy->version.lock, blob_wall_ms(c))))
            st = ST_NOT_FOUND;
        file_deinit(&original);
    }
    return st;
}

static enum status check_page(struct blob_client *c, const char *bucket, struct version_page *page)
{
    enum status st = ST_OK;
    for (const struct deletion *d = page->deletions; st == ST_OK && d < page->deletions + page->count; d++) {
        struct file file;
        st = read_version(c, bucket, d, &file);
        bool is_locked = st == ST_OK && lock_protects(&file.version.lock, blob_wall_ms(c), false);
        if (is_locked) st = find_original(c, bucket, d, &file, page->sources);
        if (st == ST_NOT_FOUND) st = is_locked ? refuse_locked(c, bucket, d) : ST_OK;
        file_deinit(&file);
    }
    return st;
}

static enum status delete_page(struct blob_client *c, const char *bucket, struct version_page *page)
{
    enum status st = file_delete(c, bucket, page->deletions, page->count);
    for (size_t i = 0; st == ST_OK && i < page->count; i++)
        if (page->deletions[i].refusal != ST_OK) st = refuse_locked(c, bucket, &page->deletions[i]);
    return st;
}

static enum status each_page(struct blob_client *c, const char *bucket, struct lock_sources sources,
                             enum status (*visit)(struct blob_client *c, const char *bucket, struct version_page *page))
{
    struct version_page *page = mem_zalloc(sizeof *page);
    page->sources = sources;
    char after[FILE_PATH_MAX + 1] = "";
    struct listing listing = {bucket, "", "", after, DELETE_BATCH, note_version, page, .truncated = true};
    enum status st = ST_OK;
    while (st == ST_OK && listing.truncated) {
        struct version_id after_id = page->last_position;
        st = file_list_versions(c, &listing, after_id.text);
        if (st != ST_OK || page->count == 0) break;
        snprintf(after, sizeof after, "%s", page->deletions[page->count - 1].path);
        st = visit(c, bucket, page);
        page->count = 0;
    }
    mem_free(page);
    return st;
}

enum status bucket_delete_versions(struct blob_client *c, const char *bucket)
{
    struct bucket found;
    enum status st = bucket_get(c, bucket, &found);
    if (st == ST_OK) st = file_permit(c, &found, (struct file_request){FILE_DROP_BUCKET, {bucket, ""}});
    if (st == ST_OK && bucket_has_locks(&found)) st = each_page(c, bucket, (struct lock_sources){0}, check_page);
    if (st == ST_OK && bucket_has_versions(&found)) st = each_page(c, bucket, (struct lock_sources){0}, delete_page);
    file_deinit(&found.root);
    return st;
}

enum status bucket_check_unlocked(struct blob_client *c, const char *bucket, struct lock_sources sources)
{
    struct bucket found;
    enum status st = bucket_get(c, bucket, &found);
    if (st == ST_OK && bucket_has_locks(&found)) st = each_page(c, bucket, sources, check_page);
    file_deinit(&found.root);
    return st == ST_NOT_FOUND && c->fault == BLOB_NO_BUCKET ? ST_OK : st;
}

static void note_bucket_with_locks(void *names, const char *name, const struct bucket *bucket)
{
    if (bucket_has_locks(bucket)) buf_put(names, name, strlen(name) + 1);
}

enum status buckets_check_unlocked(struct blob_client *c, struct lock_sources sources, bool *out_may_lock)
{
    struct buf names = {0};
    uint32_t table;
    *out_may_lock = false;
    enum status st = data_internal_table_open(c->session, BLOB_TABLE, &table, &c->err);
    if (st == ST_NOT_FOUND) return ST_OK; /* the listing would create that table */
    if (st == ST_OK) st = bucket_list(c, note_bucket_with_locks, &names);
    for (size_t at = 0; st == ST_OK && at < names.n; at += strlen((const char *)names.p + at) + 1)
        st = bucket_check_unlocked(c, (const char *)names.p + at, sources);
    *out_may_lock = names.n != 0;
    buf_deinit(&names);
    return st;
}

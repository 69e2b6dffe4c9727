/* listing.c - lists files, versions and multipart uploads, rolling up common prefixes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/files_internal.h"
#include "blob/files/permit.h"

enum { SKIP_MAX = 16 }; /* rows of a rolled-up prefix that are read and passed over before a new scan seeks past it */

struct walk {
    struct listing *listing;
    enum blob_row kind;
    const char *after_id;
    struct buf
        found; /* for each entry: is_prefix and is_marker (a byte each), then its name and its front, each after its length */
    size_t count;
    struct buf path, rolled; /* the row's path; the latest prefix, without a zero */
    size_t skipped;
    bool seek;
};

static bool starts_with(const char *text, struct bytes prefix)
{
    return prefix.n == 0 || strncmp(text, (const char *)prefix.p, prefix.n) == 0;
}

/* The part of a path up to the end of the first delimiter behind the prefix; empty if there is none. */
static struct bytes common_prefix(const struct listing *listing, const char *path)
{
    if (listing->delimiter[0] == 0 || !starts_with(path, bytes_str(listing->prefix))) return (struct bytes){0};
    const char *delimiter = strstr(path + strlen(listing->prefix), listing->delimiter);
    return bytes_of(path, delimiter != NULL ? (size_t)(delimiter - path) + strlen(listing->delimiter) : 0);
}

/* The version at which the page before ended may have been removed since, and an older one be the current file now. */
static bool resumes_in_versions(const struct walk *w) { return w->kind == ROW_LISTING && w->after_id[0] != 0; }

static enum status on_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct walk *w = ctx;
    struct file file;
    const char *path = path_of_key(row->key, &w->path);
    if (w->rolled.n != 0 && starts_with(path, buf_view(&w->rolled))) {
        *stop = w->seek = ++w->skipped > SKIP_MAX;
        return ST_OK;
    }
    if (!manifest_decode_front(row->value, &file)) return blob_corrupt(c, row->key);
    if (resumes_in_versions(w) && strcmp(path, w->listing->after) == 0) {
        struct version_id position = version_position(&file.version);
        if (strcmp(position.text, w->after_id) <= 0) return ST_OK;
    }
    *stop = w->listing->truncated = w->count == w->listing->max;
    if (*stop) return ST_OK;
    struct bytes prefix = common_prefix(w->listing, path);
    buf_clear(&w->rolled);
    buf_put_bytes(&w->rolled, prefix);
    w->skipped = 0;
    w->count++;
    buf_put_u8(&w->found, prefix.n != 0);
    buf_put_u8(&w->found, prefix.n != 0 && path[prefix.n] == 0);
    buf_put_lp(&w->found, prefix.n != 0 ? prefix : bytes_of(path, w->path.n - 1));
    buf_put_lp(&w->found, row->value);
    return ST_OK;
}

/* Sets `from` to the first key behind all that begin with the rolled-up prefix. */
static void seek_past_rolled(const struct blob_client *c, struct walk *w, struct buf *from)
{
    struct buf key = {0};
    name_key(c, w->kind, (struct file_name){w->listing->bucket, ""}, "", &key);
    buf_put_bytes(&key, buf_view(&w->rolled));
    blob_prefix_range(buf_view(&key), from);
    buf_deinit(&key);
}

/* A page that ended within a common prefix has shown that prefix already. */
static void seek_past_marker(const struct blob_client *c, struct walk *w, struct buf *from)
{
    const struct listing *listing = w->listing;
    buf_put_bytes(&w->rolled, common_prefix(listing, listing->after));
    if (w->rolled.n != 0) {
        seek_past_rolled(c, w, from);
        return;
    }
    name_key(c, w->kind, (struct file_name){listing->bucket, listing->after}, "", from);
    if (resumes_in_versions(w)) return;
    if (w->after_id[0] != 0) {
        buf_put_u8(from, 0);
        buf_put_bytes(from, bytes_str(w->after_id));
    }
    buf_put_u8(from, 1); /* no path holds a zero, and in an upload's key one follows the path */
}

/* `read` begins where the page did. */
static enum status require_one_moment(struct blob_client *c, const struct walk *w, struct data_range read)
{
    struct buf last = {0};
    if (w->listing->truncated) {
        name_key(c, w->kind, (struct file_name){w->listing->bucket, ""}, "", &last);
        buf_put_bytes(&last, buf_view(&w->path));
        read.hi = buf_view(&last);
    }
    enum status st = blob_require_one_moment(c, read);
    buf_deinit(&last);
    return st;
}

static enum status walk_body(struct blob_client *c, void *ctx)
{
    struct walk *w = ctx;
    struct listing *listing = w->listing;
    struct buf first = {0}, end = {0}, from = {0}, start = {0};
    struct data_range all = blob_prefix_range(
        name_key(c, w->kind, (struct file_name){listing->bucket, listing->prefix}, "", &first), &end);
    buf_clear(&w->found);
    buf_clear(&w->rolled);
    w->count = 0;
    listing->truncated = false;
    if (listing->after[0] != 0) seek_past_marker(c, w, &from);
    buf_put_bytes(&start, bytes_compare(buf_view(&from), all.lo) > 0 ? buf_view(&from) : all.lo);
    enum status st = file_permit_in(
        c, (struct file_request){FILE_LIST, {listing->bucket, listing->prefix}, listing->delimiter});
    for (bool again = true, sought = false; st == ST_OK && again; sought = w->seek) {
        /* After a seek the next prefix is likely to be large too, so little is asked for. */
        size_t page = sought ? 2 * SKIP_MAX : MIN(listing->max - w->count + 1, (size_t)1024);
        struct blob_scan scan = {
            {bytes_compare(buf_view(&from), all.lo) > 0 ? buf_view(&from) : all.lo, all.hi}, page, false, on_row, w};
        w->seek = false;
        st = blob_scan(c, &scan);
        again = !listing->truncated && (w->seek || scan.count == page);
        if (again && w->rolled.n != 0) {
            seek_past_rolled(c, w, &from);
        } else if (again) {
            name_key(c, w->kind, (struct file_name){listing->bucket, ""}, "", &from);
            buf_put_bytes(&from, buf_view(&w->path)); /* with its zero: the next key */
        }
    }
    if (st == ST_OK) st = require_one_moment(c, w, (struct data_range){buf_view(&start), all.hi});
    buf_deinit(&start);
    buf_deinit(&first);
    buf_deinit(&end);
    buf_deinit(&from);
    return st;
}

/* Takes the next entry of a finished walk. False at the end. */
static bool take_entry(struct walk *w, struct reader *found, struct listed *out)
{
    if (reader_left(found) == 0) return false;
    *out = (struct listed){.is_prefix = reader_u8(found) != 0};
    out->is_marker = reader_u8(found) != 0;
    buf_clear(&w->path);
    buf_put_bytes(&w->path, reader_lp(found));
    buf_put_u8(&w->path, 0);
    out->path = (const char *)w->path.p;
    if (w->kind == ROW_MULTIPART && strlen(out->path) + 1 < w->path.n)
        out->upload_id = out->path + strlen(out->path) + 1;
    manifest_decode_front(reader_lp(found), &out->file);
    return true;
}

static void walk_deinit(struct walk *w)
{
    buf_deinit(&w->found);
    buf_deinit(&w->path);
    buf_deinit(&w->rolled);
}

/* The entries are handed on after the transaction, which may have been repeated. */
static enum status end_walk(struct walk *w, enum status st)
{
    struct listed entry;
    for (struct reader r = reader_of(buf_view(&w->found)); st == ST_OK && take_entry(w, &r, &entry); fiber_yield())
        w->listing->each(w->listing->ctx, &entry);
    walk_deinit(w);
    return st;
}

static enum status list(struct blob_client *c, struct listing *listing, enum blob_row kind, const char *after_id)
{
    struct walk w = {.listing = listing, .kind = kind, .after_id = after_id};
    return end_walk(&w, blob_transact(c, BLOB_READING, walk_body, &w));
}

enum status file_list(struct blob_client *c, struct listing *listing) { return list(c, listing, ROW_LISTING, ""); }

enum status multipart_list(struct blob_client *c, struct listing *listing, const char *after_id)
{
    return list(c, listing, ROW_MULTIPART, after_id);
}

/* ---- a directory ---- */

struct directory_walk {
    struct walk walk;
    const char *path;
    struct tree_entry *entry;
};

static enum status walk_directory_body(struct blob_client *c, void *ctx)
{
    struct directory_walk *d = ctx;
    buf_clear(&d->walk.found);
    d->walk.listing->truncated = false;
    enum status st = tree_read_entry(c, (struct file_name){d->walk.listing->bucket, d->path}, d->entry);
    return st == ST_OK && d->entry->is_directory ? walk_body(c, &d->walk) : st;
}

enum status tree_list(struct blob_client *c, const char *path, struct listing *listing, struct tree_entry *out)
{
    struct directory_walk d = {{listing, ROW_LISTING, ""}, path, out};
    *out = (struct tree_entry){0};
    enum status st = end_walk(&d.walk, blob_transact(c, BLOB_SNAPSHOT, walk_directory_body, &d));
    if (st != ST_OK) file_deinit(&out->file);
    return st;
}

/* ---- versions: a page of current files and a page of history, merged ---- */

struct version_walks {
    struct walk current, history;
    const char *after_id;
    struct version_id after_position;
};

static enum status walk_versions_body(struct blob_client *c, void *ctx)
{
    struct version_walks *walks = ctx;
    const struct listing *listing = walks->current.listing;
    enum status st = ST_OK;
    walks->current.after_id = walks->history.after_id = walks->after_id;
    if (strcmp(walks->after_id, VERSION_ID_NULL) == 0) {
        struct file null_version; /* if it is gone, it counts as the oldest */
        bool found;
        st = history_find(c, (struct file_name){listing->bucket, listing->after}, VERSION_ID_NULL, DATA_NO_LOCK,
                          &null_version, &found);
        walks->after_position = version_position(&null_version.version);
        walks->current.after_id = walks->history.after_id = walks->after_position.text;
        file_deinit(&null_version);
    }
    if (st == ST_OK) st = walk_body(c, &walks->current);
    return st == ST_OK ? walk_body(c, &walks->history) : st;
}

enum status file_list_versions(struct blob_client *c, struct listing *listing, const char *after_id)
{
    struct listing of_history = *listing;
    struct version_walks walks = {{listing, ROW_LISTING}, {&of_history, ROW_HISTORY_LISTING}, after_id};
    struct listed current, old;
    enum status st = blob_transact(c, BLOB_SNAPSHOT, walk_versions_body, &walks);
    struct reader currents = reader_of(buf_view(&walks.current.found)),
                  olds = reader_of(buf_view(&walks.history.found));
    bool has_current = take_entry(&walks.current, &currents, &current),
         has_old = take_entry(&walks.history, &olds, &old);
    for (size_t count = 0; st == ST_OK && count < listing->max && (has_current || has_old); count++, fiber_yield()) {
        int order = !has_old ? -1 : !has_current ? 1 : strcmp(current.path, old.path);
        listing->each(listing->ctx, order <= 0 ? &current : &old);
        if (order > 0 || (order == 0 && old.is_prefix)) has_old = take_entry(&walks.history, &olds, &old);
        if (order <= 0) has_current = take_entry(&walks.current, &currents, &current);
    }
    listing->truncated = listing->truncated || of_history.truncated || has_current || has_old;
    walk_deinit(&walks.current);
    walk_deinit(&walks.history);
    return st;
}

/* listing.c - lists files and multipart uploads, rolling up common prefixes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/files_internal.h"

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

static enum status on_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct walk *w = ctx;
    struct file file;
    const char *path = path_of_key(row->key, &w->path);
    if (w->rolled.n != 0 && starts_with(path, buf_view(&w->rolled))) {
        *stop = w->seek = ++w->skipped > SKIP_MAX;
        return ST_OK;
    }
    *stop = w->listing->truncated = w->count == w->listing->max;
    if (*stop) return ST_OK;
    if (!manifest_decode_front(row->value, &file)) return blob_corrupt(c, row->key);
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
static void seek_past_rolled(struct walk *w, struct buf *from)
{
    struct buf key = {0};
    name_key(w->kind, (struct file_name){w->listing->bucket, ""}, "", &key);
    buf_put_bytes(&key, buf_view(&w->rolled));
    blob_prefix_range(buf_view(&key), from);
    buf_deinit(&key);
}

/* A page that ended within a common prefix has shown that prefix already. */
static void seek_past_marker(struct walk *w, struct buf *from)
{
    const struct listing *listing = w->listing;
    buf_put_bytes(&w->rolled, common_prefix(listing, listing->after));
    if (w->rolled.n != 0) {
        seek_past_rolled(w, from);
        return;
    }
    name_key(w->kind, (struct file_name){listing->bucket, listing->after}, "", from);
    if (w->after_id[0] != 0) {
        buf_put_u8(from, 0);
        buf_put_bytes(from, bytes_str(w->after_id));
    }
    buf_put_u8(from, 1); /* no path holds a zero, and in an upload's key one follows the path */
}

static enum status walk_body(struct blob_client *c, void *ctx)
{
    struct walk *w = ctx;
    struct listing *listing = w->listing;
    struct buf first = {0}, end = {0}, from = {0};
    struct data_range all = blob_prefix_range(
        name_key(w->kind, (struct file_name){listing->bucket, listing->prefix}, "", &first), &end);
    buf_clear(&w->found);
    buf_clear(&w->rolled);
    w->count = 0;
    listing->truncated = false;
    if (listing->after[0] != 0) seek_past_marker(w, &from);
    enum status st = bucket_check(c, listing->bucket);
    for (bool again = true, sought = false; st == ST_OK && again; sought = w->seek) {
        /* After a seek the next prefix is likely to be large too, so little is asked for. */
        size_t page = sought ? 2 * SKIP_MAX : MIN(listing->max - w->count + 1, (size_t)1024);
        struct blob_scan scan = {
            {bytes_compare(buf_view(&from), all.lo) > 0 ? buf_view(&from) : all.lo, all.hi}, page, false, on_row, w};
        w->seek = false;
        st = blob_scan(c, &scan);
        again = !listing->truncated && (w->seek || scan.count == page);
        if (again && w->rolled.n != 0) {
            seek_past_rolled(w, &from);
        } else if (again) {
            name_key(w->kind, (struct file_name){listing->bucket, ""}, "", &from);
            buf_put_bytes(&from, buf_view(&w->path)); /* with its zero: the next key */
        }
    }
    buf_deinit(&first);
    buf_deinit(&end);
    buf_deinit(&from);
    return st;
}

/* The entries are handed on after the transaction, which may have been repeated. */
static enum status list(struct blob_client *c, struct listing *listing, enum blob_row kind, const char *after_id)
{
    struct walk w = {.listing = listing, .kind = kind, .after_id = after_id};
    enum status st = blob_transact(c, BLOB_SNAPSHOT, walk_body, &w);
    for (struct reader r = reader_of(buf_view(&w.found)); st == ST_OK && reader_left(&r) > 0; fiber_yield()) {
        struct listed entry = {.is_prefix = reader_u8(&r) != 0};
        entry.is_marker = reader_u8(&r) != 0;
        buf_clear(&w.path);
        buf_put_bytes(&w.path, reader_lp(&r));
        buf_put_u8(&w.path, 0);
        entry.path = (const char *)w.path.p;
        if (strlen(entry.path) + 1 < w.path.n) entry.upload_id = entry.path + strlen(entry.path) + 1;
        manifest_decode_front(reader_lp(&r), &entry.file);
        listing->each(listing->ctx, &entry);
    }
    buf_deinit(&w.found);
    buf_deinit(&w.path);
    buf_deinit(&w.rolled);
    return st;
}

enum status file_list(struct blob_client *c, struct listing *listing) { return list(c, listing, ROW_LISTING, ""); }

enum status multipart_list(struct blob_client *c, struct listing *listing, const char *after_id)
{
    return list(c, listing, ROW_MULTIPART, after_id);
}

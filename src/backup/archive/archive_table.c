/* archive_table.c - adds the changes of one table to the archive.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The versions only say which keys have changed in each second. What those have become is then read as of the second's end. So a
 * key costs the same however often it changes within a second, and the archive has the records of backups, for every type. */
#include <stdlib.h>

#include "backup/archive/archive_internal.h"
#include "backup/task/task.h"
#include "base/buf_array.h"
#include "data/bulk/transfer_changes.h"
#include "model/view/version_notes.h"

#define NEW_TABLE_PAUSE_NS (100 * NS_PER_MS)
enum { PAGE_BLOCKS = 4, KEYS_PER_REQUEST = 16384, NEW_TABLE_TRIES = 20 };
enum { BLOCK_BYTES_PER_SLICE_KEY = 128, SLICE_KEYS_MIN = 4 }; /* so a slice has 2048 keys, and few in the simulator */

struct listed_key {
    uint16_t slot;
    struct changed_key key;
};

struct follower {
    struct table_second at;
    bool is_files;
    /* Of the second at hand. They point into a page of the list. */
    struct buf keys;  /* struct listed_key */
    struct buf loads; /* struct version_note */
    struct buf blobs; /* struct blob_id */
    struct buf content, changes;
    struct buf slice_ends; /* size_t: in `content` */
    struct turns adding;   /* of the slices */
};

static struct follower follower_of(struct archive_round *round, const struct inventory_table *table)
{
    return (struct follower){{round, table, round->last_second, round->since},
                             strcmp(table->definition.name, FILES_TABLE) == 0};
}

static void follower_deinit(struct follower *f)
{
    struct buf *buffers[] = {&f->keys, &f->loads, &f->blobs, &f->content, &f->changes, &f->slice_ends};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
}

static void put_request(const struct table_second *at, struct bytes resume, struct buf *out)
{
    buf_put_varint(out, at->table->id);
    buf_put_varint(out, at->table->rows);
    buf_put_varint(out, at->since);
    buf_put_varint(out, second_begins(at->second));
    buf_put_varint(out, PAGE_BLOCKS * (uint64_t)at->round->run->options.limits.block_bytes);
    buf_put_lp(out, resume);
}

enum status export_changes(const struct table_second *at, struct bytes keys,
                           enum status (*each)(void *ctx, struct bytes changes, bool ends_within_key,
                                               struct error *err),
                           void *ctx, struct error *err)
{
    struct reader left = reader_of(keys);
    struct buf body = {0}, answer = {0};
    struct bytes resume = {0};
    struct changed_key key;
    enum status st = ST_OK;
    while (st == ST_OK && reader_left(&left) != 0) {
        struct reader ahead = left;
        for (size_t count = 0; count < KEYS_PER_REQUEST && changed_key_get(&ahead, &key);) count++;
        put_request(at, resume, &body);
        buf_put(&body, left.p, (size_t)(ahead.p - left.p));
        if ((st = run_call(at->round->run, "export-changes", &body, &answer, err)) != ST_OK) break;
        struct reader in = reader_of(buf_view(&answer));
        for (uint64_t done = reader_varint(&in); done != 0 && changed_key_get(&left, &key);) done--;
        resume = reader_lp(&in);
        st = in.failed ? dispatch_cut_short(err) : each(ctx, reader_bytes(&in, reader_left(&in)), resume.n != 0, err);
    }
    buf_deinit(&answer);
    return st;
}

static enum status add_changes(struct follower *f, struct bytes changes, struct error *err)
{
    struct key_change change;
    for (struct reader in = reader_of(changes); key_change_get(&in, &change);)
        if (change.kind == CHANGE_SALTED) return error_set(err, ST_STALE, "a key is salted");
    return round_add(f->at.round, &(struct change_batch){f->at.table->id, f->at.second, changes}, err);
}

static enum status add_erasure(struct follower *f, const struct version_note *note, struct error *err)
{
    buf_clear(&f->content);
    buf_clear(&f->changes);
    buf_put_lp(&f->content, note->lo);
    buf_put_lp(&f->content, note->hi);
    buf_put_lp(&f->content, note->suffix);
    key_change_put(&(struct key_change){CHANGE_ERASED, buf_view(&f->content)}, &f->changes);
    return add_changes(f, buf_view(&f->changes), err);
}

/* ---- stretches of a table ---- */

/* Deinits the reader. */
static enum status add_records(struct follower *f, struct table_reader *reader, struct error *err)
{
    enum key_change_kind kind = CHANGE_KEY;
    enum status st = ST_OK;
    while (st == ST_OK && reader->position.n != 0) {
        struct bytes records = {0};
        struct key_record record;
        st = table_reader_next(f->at.round->run, reader, &records, err);
        struct reader in = reader_of(records);
        buf_clear(&f->changes);
        for (const uint8_t *start = in.p; key_record_get(&in, &record); start = in.p) {
            if (f->is_files) note_changed_blob(record.key, &f->blobs);
            if (!f->is_files || !describes_chunks(record.key))
                key_change_put(&(struct key_change){kind, bytes_of(start, (size_t)(in.p - start))}, &f->changes);
            kind = record.head.n != 0 ? CHANGE_KEY : CHANGE_MORE;
        }
        if (st == ST_OK) st = in.failed ? dispatch_cut_short(err) : add_changes(f, buf_view(&f->changes), err);
        if (st == ST_OK && kind == CHANGE_KEY) st = archive_blobs(&f->at, &f->blobs, err);
    }
    table_reader_deinit(reader);
    return st;
}

enum status archive_whole(struct archive_round *round, const struct inventory_table *table, struct error *err)
{
    struct follower f = follower_of(round, table);
    struct table_second no_time = {round, table, round->last_second, second_begins(round->last_second)};
    struct table_reader reader = {table, no_time.since};
    struct export_position first = {0};
    struct buf body = {0};
    put_request(&no_time, (struct bytes){0}, &body);
    enum status st = run_call(round->run, "list-changes", &body, NULL, err);
    if (st == ST_OK) st = add_erasure(&f, &(struct version_note){NOTE_ERASED}, err);
    place_all(table->definition.by, &first.at, &reader.until);
    if (st == ST_OK) export_position_put(&first, &reader.position);
    if (st == ST_OK) st = add_records(&f, &reader, err);
    follower_deinit(&f);
    return st;
}

/* ---- one second ---- */

static int compare_keys(const void *x, const void *y)
{
    const struct listed_key *a = x, *b = y;
    return a->slot != b->slot ? (a->slot > b->slot) - (a->slot < b->slot) : bytes_compare(a->key.key, b->key.key);
}

/* The keys of a second are exported in slices, several at once. No key is in two of them, so they may be added in any order. Only the
 * records of one key must not be separated. */
struct slice {
    struct follower *follower;
    bool has_turn;
};

static enum status add_page_of_slice(void *ctx, struct bytes changes, bool ends_within_key, struct error *err)
{
    struct slice *slice = ctx;
    if (!slice->has_turn) turn_take(&slice->follower->adding);
    enum status st = add_changes(slice->follower, changes, err);
    slice->has_turn = ends_within_key;
    if (!slice->has_turn) turn_give(&slice->follower->adding);
    return st;
}

static enum status add_slice(void *ctx, size_t index, struct error *err)
{
    struct follower *f = ctx;
    struct slice slice = {f};
    const size_t *ends = BUF_ITEMS(f->slice_ends, size_t);
    size_t begin = index != 0 ? ends[index - 1] : 0;
    quota_take(&f->at.round->exports, 1);
    enum status st = export_changes(&f->at, bytes_of(f->content.p + begin, ends[index] - begin), add_page_of_slice,
                                    &slice, err);
    if (slice.has_turn) turn_give(&f->adding);
    quota_give(&f->at.round->exports, 1);
    return st;
}

static enum status add_keys(struct follower *f, struct error *err)
{
    struct archive_round *round = f->at.round;
    size_t slice_keys = MAX(round->run->options.limits.block_bytes / BLOCK_BYTES_PER_SLICE_KEY,
                            (uint32_t)SLICE_KEYS_MIN);
    struct listed_key *keys = BUF_ITEMS(f->keys, struct listed_key);
    size_t count = BUF_COUNT(f->keys, struct listed_key);
    if (count == 0) return ST_OK;
    qsort(keys, count, sizeof *keys, compare_keys);
    buf_clear(&f->content);
    buf_clear(&f->slice_ends);
    for (size_t i = 0, distinct = 0; i < count; i++) {
        if (i + 1 < count && compare_keys(&keys[i], &keys[i + 1]) == 0) {
            keys[i + 1].key.replaced |= keys[i].key.replaced;
            continue;
        }
        changed_key_put(&keys[i].key, &f->content);
        if (++distinct % slice_keys == 0 || i + 1 == count) buf_put(&f->slice_ends, &f->content.n, sizeof(size_t));
    }
    buf_clear(&f->keys);
    return run_steps(round->run,
                     (struct steps){BUF_COUNT(f->slice_ends, size_t), (unsigned)round->exports.limit, add_slice, f},
                     err);
}

static int compare_loads(const void *a, const void *b)
{
    return bytes_compare(((const struct version_note *)a)->lo, ((const struct version_note *)b)->lo);
}

/* Runs that overlap are read once. */
static enum status add_loads(struct follower *f, struct error *err)
{
    struct version_note *loads = BUF_ITEMS(f->loads, struct version_note);
    size_t count = BUF_COUNT(f->loads, struct version_note);
    enum status st = ST_OK;
    if (count != 0) qsort(loads, count, sizeof *loads, compare_loads);
    for (size_t i = 0; st == ST_OK && i < count;) {
        struct version_note all = loads[i];
        for (i++; i < count && bytes_compare(loads[i].lo, all.hi) <= 0; i++)
            if (bytes_compare(loads[i].hi, all.hi) > 0) all.hi = loads[i].hi;
        struct table_reader reader = table_reader_between(f->at.table, second_begins(f->at.second), all.lo, all.hi);
        st = add_records(f, &reader, err);
    }
    buf_clear(&f->loads);
    return st;
}

static enum status add_listed(struct follower *f, struct error *err)
{
    enum status st = add_keys(f, err);
    if (st == ST_OK) st = add_loads(f, err);
    return st == ST_OK ? archive_blobs(&f->at, &f->blobs, err) : st;
}

static enum status take_listed(struct follower *f, uint8_t kind, struct bytes key, struct error *err)
{
    struct version_note note = {NOTE_IMPORTED, key};
    if (kind == LISTED_NOTE && !version_note_decode(key, &note)) return dispatch_cut_short(err);
    if (note.kind == NOTE_ERASED) return add_erasure(f, &note, err);
    if (note.kind == NOTE_LOADED) {
        buf_put(&f->loads, &note, sizeof note);
    } else if (!f->is_files || !describes_chunks(note.lo)) {
        struct listed_key listed = {place_slot(f->at.table->definition.by, note.lo), {note.lo, kind != LISTED_UPDATE}};
        buf_put(&f->keys, &listed, sizeof listed);
    } else if (note.lo.p[0] != ROW_CHUNK) {
        note_changed_blob(note.lo, &f->blobs);
    } else if (kind == LISTED_INSERT_OR_DELETE) { /* which happens under a ticket; an update only names other nodes */
        chunk_archive_foresee(f->at.round->chunks, note.lo);
    }
    return ST_OK;
}

static enum status add_page(struct follower *f, struct reader *in, struct error *err)
{
    enum status st = ST_OK;
    while (st == ST_OK && reader_left(in) != 0) {
        uint64_t second = second_with(reader_varint(in));
        uint8_t kind = reader_u8(in);
        struct bytes key = reader_lp(in);
        if (in->failed) break;
        if (second != f->at.second) st = add_listed(f, err);
        f->at.second = second;
        f->at.since = MAX(f->at.round->since, second_begins(second - 1));
        if (st == ST_OK) st = take_listed(f, kind, key, err);
    }
    if (st != ST_OK) return st;
    return in->failed ? dispatch_cut_short(err) : add_listed(f, err);
}

/* A partition that has not been written yet turns its log on at its first sweep. Until then it refuses as if it had lost changes. */
void archive_await_new_table(struct archive_round *round, const struct inventory_table *table)
{
    struct table_second at = follower_of(round, table).at;
    struct error ignored;
    for (unsigned tries = 0; tries < NEW_TABLE_TRIES; tries++) {
        struct buf body = {0};
        put_request(&at, (struct bytes){0}, &body);
        if (run_call(round->run, "list-changes", &body, NULL, &ignored) != ST_STALE) return;
        fiber_sleep(NEW_TABLE_PAUSE_NS);
    }
}

/* The next page of the list is fetched while the keys of one are exported. */
struct listing {
    struct follower follower;
    struct table_second whole_round;
    struct reader page;
    struct bytes resume; /* of the next page */
    struct buf next;
};

static enum status fetch_page(struct listing *l, struct error *err)
{
    struct buf body = {0};
    put_request(&l->whole_round, l->resume, &body);
    return run_call(l->whole_round.round->run, "list-changes", &body, &l->next, err);
}

static enum status add_or_fetch_page(void *ctx, size_t index, struct error *err)
{
    struct listing *l = ctx;
    return index == 0 ? add_page(&l->follower, &l->page, err) : fetch_page(l, err);
}

enum status archive_changes(struct archive_round *round, const struct inventory_table *table, struct error *err)
{
    struct listing l = {follower_of(round, table)};
    struct buf page = {0};
    l.whole_round = l.follower.at;
    enum status st = fetch_page(&l, err);
    for (bool has_next = true; st == ST_OK && has_next;) {
        buf_deinit(&page);
        page = l.next;
        l.next = (struct buf){0};
        l.page = reader_of(buf_view(&page));
        l.resume = reader_lp(&l.page);
        has_next = l.resume.n != 0;
        st = has_next ? run_steps(round->run, (struct steps){2, 2, add_or_fetch_page, &l}, err)
                      : add_page(&l.follower, &l.page, err);
    }
    buf_deinit(&page);
    buf_deinit(&l.next);
    follower_deinit(&l.follower);
    return st;
}

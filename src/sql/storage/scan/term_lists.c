/* term_lists.c - makes the packed lists of terms, and keeps them complete beside writers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A search may find too many rows, so a list only grows. It is read at one snapshot, `made_at`, and then gains the row of every entry
 * that the leaders name as written (data/txn/written.h), whether that was added or deleted. It therefore serves every snapshot from
 * `made_at` to `as_of`, and no entry is read twice. A row that is named again has probably lost the term. Once such rows are many, or
 * have cost as much as reading the entries, the list is emptied.
 *
 * Asking for each term would cost a search a round trip for each, and the leader a pass over all writes since the term's last use. So
 * a *feed* asks for a whole partition of the index, and gives the keys to all lists of the shard. A list that has been in the cache
 * since before the feed gave any key above its `as_of` is as current as the feed. Any other list asks for its own range: a new one,
 * or one whose feed has had a gap. So does a SERIALIZABLE search, which must not count as having read the whole index.
 *
 * A long list is read in parts, by several searches. Until it is whole it says nothing of the rows after its last. */
#include "sql/storage/scan/term_lists.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/cursors.h"
#include "data/txn/written.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/placement/regional.h"
#include "sql/files/column_cache.h"
#include "sql/storage/storage_internal.h"

enum {
    LOAD_PRICE = 512,    /* entries that misses must have cost before a part is read */
    LOSS_PRICE = 8192,   /* and more, after a list could not be kept */
    PART_ENTRIES = 4096, /* fewer in a tiny cache */
    LISTS_IN_CACHE = 8,  /* a list is not extended beyond one such share of the cache */
    KEYS_PER_POLL = 256,
};

struct cached_term {
    struct cache_item item;
    struct packed_keys rows;
    bool is_whole, is_loading;
    hlc_t made_at, as_of; /* 0: it is empty */
    uint64_t edition;     /* rises when it is emptied or extended */
    uint64_t feed_run;    /* it has got all keys that this run of a feed gave above `fed_from`; 0: none */
    hlc_t fed_from;
    int64_t credit; /* what its misses have cost, in entries */
    size_t waste;   /* the same of its repeated rows */
    uint8_t key[];
};

struct term_feed {
    struct cache_item item;
    uint64_t run; /* names the time since its last gap; 0: it has not begun */
    hlc_t as_of;  /* all keys up to this time have been given */
    hlc_t begun;  /* no keys have been given for a later time */
    uint8_t key[];
};

static struct column_cache *cache_of(const struct term_reader *reader) { return reader->txn->engine->column_cache; }

bool term_lists_suit(const struct sql_txn *txn, const struct relation *table, unsigned flags)
{
    return (flags & ~(unsigned)DATA_NEARBY) == 0 && txn->settings->query.cache_tables != CACHE_NEVER &&
           !txn->historic && !txn->storage->has_loaded && !table_is_global(table);
}

/* ---- lists in the cache ---- */

static void free_list(struct cache_item *item)
{
    struct cached_term *list = CONTAINER_OF(item, struct cached_term, item);
    packed_keys_deinit(&list->rows);
    mem_free(list);
}

static const struct cache_item_class list_class = {.free = free_list};

static void put_list_key(uint32_t table, struct bytes term, struct buf *out)
{
    buf_put_u8(out, 'L');
    buf_put_u32(out, table);
    buf_put_bytes(out, term);
}

/* Holds it; or NULL. */
static struct cached_term *find_list(struct column_cache *cache, struct bytes key)
{
    struct cache_item *item = cache_item_find(cache, key);
    return item != NULL ? CONTAINER_OF(item, struct cached_term, item) : NULL;
}

static void empty_list(struct cached_term *list, int64_t credit)
{
    packed_keys_deinit(&list->rows);
    list->is_whole = false;
    list->made_at = list->as_of = list->feed_run = list->waste = 0;
    list->credit = credit;
    list->edition++;
}

/* Counts its size again. */
static void release_list(struct cached_term *list)
{
    if (list == NULL) return;
    size_t bytes = sizeof *list + list->item.key.n + list->rows.bytes + list->rows.last.cap;
    if (!cache_item_resize(&list->item, bytes, UINT64_MAX)) {
        empty_list(list, -LOSS_PRICE);
        cache_item_unlist(&list->item);
    }
    cache_item_release(&list->item);
}

static bool serves(const struct cached_term *list, hlc_t snapshot)
{
    return list != NULL && list->made_at != 0 && snapshot != 0 && snapshot <= list->as_of &&
           (list->made_at <= snapshot || MUTATION("term_list_newer_than_snapshot"));
}

static void add_written_row(struct cached_term *list, struct bytes row)
{
    if (list->made_at == 0 || row.n == 0) return;
    if (!list->is_whole && bytes_compare(row, buf_view(&list->rows.last)) > 0 && !MUTATION("term_list_passes_its_end"))
        return;
    if (row.n > PACKED_KEY_BYTES_MAX) empty_list(list, -LOSS_PRICE);
    else packed_keys_add(&list->rows, row);
    if (list->rows.repeated > list->rows.count / 2) empty_list(list, 0);
}

/* ---- following the writes ---- */

/* The size of an entry's key without the row's. The term follows the storage id and a position, and ends with its only 0x00 0x01. */
static size_t term_end(struct bytes entry)
{
    for (size_t i = PREFIX_BYTES + 1; i + 1 < entry.n; i++)
        if (entry.p[i] == 0 && entry.p[i + 1] == 1) return i + 2;
    return entry.n;
}

/* Asks which entries of the range were written between `since` and the snapshot. */
static bool ask_written(const struct term_reader *reader, struct data_range range, hlc_t since, struct buf *out_keys,
                        enum written_outcome *out, struct sql_error *err)
{
    struct sql_txn *txn = reader->txn;
    struct catalog_key all;
    struct data_written request = {reader->table, catalog_range(&all, get_be32(reader->range.lo.p)), range, since};
    return sql_txn_ok(txn, data_written(txn->data, &request, out_keys, out, &txn->data_error), err);
}

static bool give_to_lists(const struct term_reader *reader, struct bytes entries, struct sql_error *err)
{
    struct buf key = {0};
    bool ok = true;
    size_t count = 0;
    for (struct reader in = reader_of(entries); ok && reader_left(&in) != 0;) {
        struct bytes entry = reader_lp(&in);
        size_t end = term_end(entry);
        buf_clear(&key);
        put_list_key(reader->table, bytes_of(entry.p, end), &key);
        struct cached_term *list = find_list(cache_of(reader), buf_view(&key));
        if (list != NULL) add_written_row(list, bytes_of(entry.p + end, entry.n - end));
        release_list(list);
        ok = ++count % KEYS_PER_POLL != 0 || sql_txn_poll(reader->txn, err);
    }
    buf_deinit(&key);
    return ok;
}

static void free_feed(struct cache_item *item) { mem_free(CONTAINER_OF(item, struct term_feed, item)); }

static const struct cache_item_class feed_class = {.free = free_feed};

struct feed_search {
    struct data_range term;
    struct buf *key;
};

static void put_span_of_term(void *ctx, struct data_range span, uint64_t leader_node)
{
    const struct feed_search *search = ctx;
    if (bytes_compare(span.lo, search->term.lo) > 0 || bytes_compare(search->term.hi, span.hi) > 0) return;
    buf_put_lp(search->key, span.lo);
    buf_put_lp(search->key, span.hi);
}

/* Holds it. NULL if the term's entries lie in several partitions. */
static struct term_feed *feed_of(const struct term_reader *reader, struct data_range *out_range)
{
    struct catalog_key all;
    struct buf key = {0};
    buf_put_u8(&key, 'F');
    buf_put_u32(&key, reader->table);
    size_t range_at = key.n;
    data_spans(data_of(reader->txn->data), reader->table, catalog_range(&all, get_be32(reader->range.lo.p)),
               put_span_of_term, &(struct feed_search){reader->range, &key});
    struct cache_item *item = cache_item_find(cache_of(reader), buf_view(&key));
    if (item == NULL && key.n != range_at) {
        struct term_feed *feed = mem_zalloc(sizeof *feed + key.n);
        item = &feed->item;
        *item = (struct cache_item){&feed_class, cache_of(reader), bytes_of(memcpy(feed->key, key.p, key.n), key.n), 1};
        if (cache_item_resize(item, sizeof *feed + key.n, UINT64_MAX)) cache_item_list(item);
    }
    buf_deinit(&key);
    if (item == NULL) return NULL;
    struct reader in = reader_of(bytes_of(item->key.p + range_at, item->key.n - range_at));
    out_range->lo = reader_lp(&in);
    out_range->hi = reader_lp(&in);
    return CONTAINER_OF(item, struct term_feed, item);
}

/* Several searches may do this at once. Each began at or below the feed's present time, so each may move that up to its snapshot. */
static bool advance_feed(const struct term_reader *reader, struct term_feed *feed, struct data_range range,
                         hlc_t snapshot, struct sql_error *err)
{
    struct buf keys = {0};
    enum written_outcome outcome = WRITTEN_PRIVATE;
    hlc_t since = feed->as_of;
    bool ok = since >= snapshot || ask_written(reader, range, since, &keys, &outcome, err);
    if (ok && outcome != WRITTEN_PRIVATE && feed->as_of < snapshot) {
        feed->begun = MAX(feed->begun, snapshot);
        if (outcome == WRITTEN_LISTED && since != 0) {
            ok = give_to_lists(reader, buf_view(&keys), err);
        } else if (since == 0 || !MUTATION("term_feed_hides_gap")) {
            feed->run = column_cache_clock(cache_of(reader));
        }
        if (ok) feed->as_of = MAX(feed->as_of, snapshot);
    }
    buf_deinit(&keys);
    return ok;
}

static void follow_feed(struct cached_term *list, const struct term_feed *feed)
{
    if (feed->run == 0 || list->made_at == 0 || !cache_item_is_listed(&list->item)) return;
    if (list->feed_run != feed->run) {
        list->feed_run = feed->run;
        list->fed_from = feed->begun;
    }
    if (list->as_of >= list->fed_from) list->as_of = MAX(list->as_of, feed->as_of);
    ASSERT(list->made_at <= list->as_of);
}

static bool catch_up_by_feed(const struct term_reader *reader, struct cached_term *list, hlc_t snapshot,
                             struct sql_error *err)
{
    struct data_range range;
    struct term_feed *feed = feed_of(reader, &range);
    if (feed == NULL) return true;
    bool ok = true;
    if (cache_item_is_listed(&feed->item)) {
        follow_feed(list, feed);
        ok = reader->txn->settings->isolation == SQL_SERIALIZABLE || advance_feed(reader, feed, range, snapshot, err);
        follow_feed(list, feed);
    }
    cache_item_release(&feed->item);
    return ok;
}

static bool catch_up_alone(const struct term_reader *reader, struct cached_term *list, hlc_t snapshot,
                           struct sql_error *err)
{
    if (list->made_at == 0 || list->as_of >= snapshot) return true;
    struct buf keys = {0};
    enum written_outcome outcome;
    uint64_t edition = list->edition;
    bool ok = ask_written(reader, reader->range, list->as_of, &keys, &outcome, err) &&
              (outcome != WRITTEN_LISTED || give_to_lists(reader, buf_view(&keys), err));
    buf_deinit(&keys);
    if (!ok || list->edition != edition || list->as_of >= snapshot) return ok;
    if (outcome == WRITTEN_LISTED) list->as_of = snapshot;
    if (outcome == WRITTEN_UNKNOWN) empty_list(list, -LOAD_PRICE);
    return true;
}

/* Leaves the reader without a snapshot if its transaction sees other entries than everyone else does at that time. */
static bool attach(struct term_reader *reader, struct cached_term *list, struct sql_error *err)
{
    struct sql_txn *txn = reader->txn;
    hlc_t snapshot = txn_snapshot_time(txn->data);
    bool shared;
    reader->snapshot = 0;
    if (snapshot == 0 || (snapshot < list->made_at && !MUTATION("term_list_newer_than_snapshot"))) return true;
    if (!sql_txn_ok(txn, txn_share_range(txn->data, reader->table, reader->range, &shared, &txn->data_error), err))
        return false;
    if (!shared && !MUTATION("term_list_hides_own_writes")) return true;
    reader->snapshot = snapshot;
    return catch_up_by_feed(reader, list, snapshot, err) && catch_up_alone(reader, list, snapshot, err);
}

/* ---- reading entries ---- */

struct part {
    struct buf rows; /* each lp */
    size_t count;
    bool is_last, has_long_key;
};

static bool read_part(const struct term_reader *reader, struct bytes after, struct part *out, struct sql_error *err)
{
    struct sql_txn *txn = reader->txn;
    size_t wanted = MIN((size_t)PART_ENTRIES, txn->engine->options.column_cache_bytes / 2048 + 1);
    size_t term_bytes = reader->range.lo.n;
    struct buf from = {0};
    buf_put_bytes(&from, reader->range.lo);
    buf_put_bytes(&from, after);
    if (after.n != 0) buf_put_u8(&from, 0);
    struct data_cursor *scan = data_scan(
        txn->data, reader->table, (struct data_range){buf_view(&from), reader->range.hi}, DATA_KEYS_ONLY, wanted);
    data_cursor_set_bulk(scan);
    bool ok = true;
    while (ok && !out->is_last && !out->has_long_key && out->count < wanted) {
        const struct data_row *rows;
        size_t count;
        ok = sql_txn_ok(txn, data_next(scan, &rows, &count, &txn->data_error), err);
        out->is_last = ok && count == 0;
        for (size_t i = 0; ok && i < count; i++, out->count++) {
            out->has_long_key |= rows[i].key.n - term_bytes > PACKED_KEY_BYTES_MAX;
            buf_put_lp(&out->rows, bytes_of(rows[i].key.p + term_bytes, rows[i].key.n - term_bytes));
        }
    }
    data_cursor_close(scan);
    buf_deinit(&from);
    return ok;
}

/* The new part is known only at the reader's snapshot, so from now on that holds for all of the list. */
static bool extend_list(const struct term_reader *reader, struct cached_term *list, struct sql_error *err)
{
    struct part part = {0};
    uint64_t edition = list->edition;
    ASSERT(!list->is_whole && !list->is_loading);
    list->is_loading = true;
    bool ok = read_part(reader, buf_view(&list->rows.last), &part, err);
    list->is_loading = false;
    list->credit = part.has_long_key ? INT32_MIN : 0;
    if (ok && list->edition == edition && !part.has_long_key) {
        for (struct reader in = reader_of(buf_view(&part.rows)); reader_left(&in) != 0;)
            packed_keys_add(&list->rows, reader_lp(&in));
        list->is_whole = part.is_last;
        list->made_at = list->as_of = reader->snapshot;
        list->feed_run = 0;
        list->edition++;
    }
    buf_deinit(&part.rows);
    return ok && catch_up_by_feed(reader, list, reader->snapshot, err);
}

static bool is_due(const struct term_reader *reader, const struct cached_term *list)
{
    const struct sql_txn *txn = reader->txn;
    return !list->is_whole && !list->is_loading &&
           list->rows.bytes < txn->engine->options.column_cache_bytes / LISTS_IN_CACHE &&
           (list->credit >= LOAD_PRICE || txn->settings->query.cache_tables == CACHE_ALWAYS);
}

/* ---- readers ---- */

struct term_reader *term_reader_new(struct sql_txn *txn, struct data_range range, struct arena *arena)
{
    struct term_reader *reader = ARENA_NEW(arena, struct term_reader);
    struct buf key = {0};
    ASSERT(term_end(range.lo) == range.lo.n);
    reader->txn = txn;
    reader->table = storage_table_of(&txn->runtime, range.lo);
    reader->range = range;
    put_list_key(reader->table, range.lo, &key);
    reader->key = arena_bytes(arena, buf_view(&key));
    buf_deinit(&key);
    return reader;
}

size_t term_reader_count(const struct term_reader *reader)
{
    struct cached_term *list = find_list(cache_of(reader), reader->key);
    size_t count = list != NULL ? list->rows.count : 0;
    release_list(list);
    return count;
}

bool term_reader_attach(struct term_reader *reader, struct sql_error *err)
{
    struct cached_term *list = find_list(cache_of(reader), reader->key);
    bool ok = list == NULL || attach(reader, list, err);
    release_list(list);
    return ok;
}

void term_reader_note_miss(const struct term_reader *reader, size_t entries)
{
    struct bytes key = reader->key;
    struct cached_term *list = find_list(cache_of(reader), key);
    if (list == NULL) {
        list = mem_zalloc(sizeof *list + key.n);
        memcpy(list->key, key.p, key.n);
        list->item = (struct cache_item){&list_class, cache_of(reader), bytes_of(list->key, key.n), 1};
        cache_item_list(&list->item);
    }
    list->credit += (int64_t)entries;
    release_list(list);
}

bool term_reader_load(struct term_reader *reader, struct sql_error *err)
{
    struct cached_term *list = find_list(cache_of(reader), reader->key);
    bool ok = true;
    if (list != NULL && (is_due(reader, list) || (reader->snapshot == 0 && list->made_at != 0))) {
        ok = attach(reader, list, err);
        bool may_extend = reader->snapshot != 0 && (list->made_at == 0 || serves(list, reader->snapshot));
        if (ok && may_extend && is_due(reader, list)) ok = extend_list(reader, list, err);
    }
    release_list(list);
    return ok;
}

void term_reader_note_found(const struct term_reader *reader, size_t entries)
{
    struct cached_term *list = reader->rows.is_repeated ? find_list(cache_of(reader), reader->key) : NULL;
    if (list != NULL && (list->waste += entries) > LOAD_PRICE + list->rows.count) empty_list(list, 0);
    release_list(list);
}

enum term_seek term_reader_seek(struct term_reader *reader, struct bytes target)
{
    if (reader->snapshot == 0) return TERM_NOT_LISTED;
    if (key_reader_seek(&reader->rows, target)) return TERM_AT_ROW;
    struct cached_term *list = find_list(cache_of(reader), reader->key);
    enum term_seek outcome = TERM_NOT_LISTED;
    if (serves(list, reader->snapshot)) {
        if (packed_keys_seek(&list->rows, target, &reader->rows)) outcome = TERM_AT_ROW;
        else if (list->is_whole) outcome = TERM_ENDED;
    }
    release_list(list);
    return outcome;
}

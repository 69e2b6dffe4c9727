/* extent_scan.c - reads the parts of an index in which a search may find entries.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first extent that the search limits is its leading key. Entries that agree in the keys before it form a group. Nothing
 * records which groups and size classes an index has, or where it is dense, as that would be a row that all writers change. The
 * search learns it from the entries.
 *
 * It keeps a stack of stretches that are still to be read, and reads one page from each of several in a round trip. If a page does
 * not finish its stretch, then its last entry names a group and a class. The rest of the stretch is replaced by the windows of that
 * class and the next few, and by a probe: a stretch for all that lies beyond them.
 *
 * Stretches never overlap, so no entry is found twice. What they leave out cannot hold an entry that passes, whatever is written
 * later, so SERIALIZABLE needs to validate only the pages. */
#include "sql/storage/scan/extent_scan.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/cursors.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/names/collations.h"
#include "sql/storage/scan/entry_cache.h"
#include "sql/storage/storage_internal.h"

enum {
    FIRST_ENTRIES = 1,
    WINDOW_ENTRIES = 48, /* also of later probes, as pages of one size share a request */
    PAGE_ENTRIES_MAX = 1024,
    CLASSES_AT_ONCE = 4,
    ROUND_STRETCHES_MAX = 128,
    ROUND_ENTRIES_MAX = 8192,
};

struct stretch {
    struct stretch *next;
    struct extent_cursor *cursor;
    struct data_range range; /* in `text` */
    size_t page_entries;
    bool is_probe;
    uint8_t text[];
};

struct extent_cursor {
    struct sql_txn *txn;
    const struct index *index;
    uint32_t table;
    unsigned flags;
    struct key_search *keys; /* `equal` is in its stored form */
    size_t key_count;        /* up to the last that is limited */
    size_t leading;          /* or SIZE_MAX */
    struct bytes ignored_owner;
    struct entry_cache *cache;
    struct data_range added; /* last, and borrowed */
    uint8_t likely_class;
    struct stretch *unread;
    struct buf found; /* each entry's key and value, lp, and its version */
    size_t found_count, taken_bytes;
};

struct extent_cursor *extent_cursor_open(struct sql_txn *txn, const struct index *index,
                                         const struct extent_search *search, unsigned flags, struct arena *arena)
{
    struct extent_cursor *cursor = ARENA_NEW(arena, struct extent_cursor);
    struct buf stored = {0};
    ASSERT(index_has_extents(index) && (flags & DATA_REVERSE) == 0);
    *cursor = (struct extent_cursor){
        txn, index, .flags = flags, .leading = SIZE_MAX, .cache = search->cache, .likely_class = search->likely_class};
    cursor->keys = arena_copy(arena, search->keys, index->key_count * sizeof *search->keys);
    if (search->ignored_row.n != 0) cursor->ignored_owner = arena_bytes(arena, key_without_prefix(search->ignored_row));
    for (size_t k = 0; k < index->key_count; k++) {
        struct key_search *key = &cursor->keys[k];
        if (!key->is_limited) continue;
        cursor->key_count = k + 1;
        if (index->keys[k].form == FORM_EXTENT) {
            key->regions = extent_regions_copy(arena, key->regions);
            cursor->leading = MIN(cursor->leading, k);
        } else {
            buf_clear(&stored);
            index_put_key(&index->keys[k], key->equal, &stored);
            key->equal = value_copy(arena, value_bytes(buf_view(&stored)));
        }
    }
    buf_deinit(&stored);
    return cursor;
}

void extent_cursor_close(struct extent_cursor *cursor)
{
    if (cursor == NULL) return;
    for (struct stretch *stretch; (stretch = cursor->unread) != NULL; mem_free(stretch)) cursor->unread = stretch->next;
    buf_deinit(&cursor->found);
}

/* Inserts a stretch at *link unless it is empty, and returns the link after it. */
static struct stretch **insert(struct stretch **link, struct stretch model)
{
    struct bytes lo = model.range.lo, hi = model.range.hi;
    if (bytes_compare(lo, hi) >= 0) return link;
    struct stretch *stretch = mem_alloc(sizeof *stretch + lo.n + hi.n);
    *stretch = model;
    stretch->range.lo.p = memcpy(stretch->text, lo.p, lo.n);
    stretch->range.hi.p = memcpy(stretch->text + lo.n, hi.p, hi.n);
    stretch->page_entries = MIN(model.page_entries, (size_t)PAGE_ENTRIES_MAX);
    stretch->next = *link;
    *link = stretch;
    return &stretch->next;
}

/* ---- a page ---- */

/* What was learned from the last page. Its buffers serve all pages of one call. */
struct page {
    size_t count, passed;
    size_t groups;      /* that its entries belong to */
    struct buf last;    /* the key of its last entry */
    size_t group_bytes; /* of that key, before the leading key */
    bool ends_stretch;
    struct arena scratch;
    struct buf windows, lo, hi;
};

static void page_deinit(struct page *page)
{
    arena_deinit(&page->scratch);
    buf_deinit(&page->last);
    buf_deinit(&page->windows);
    buf_deinit(&page->lo);
    buf_deinit(&page->hi);
}

static struct bytes take_key(const struct index_key *key, struct reader *in, struct arena *scratch)
{
    if (key->form == FORM_EXTENT) return extent_take_key(key->type, in);
    if (key->form != FORM_PLAIN) return reader_bytes(in, key->form == FORM_HASH ? FORM_HASH_BYTES : 0);
    const uint8_t *start = in->p;
    struct value ignored;
    if (!value_decode_key(scratch, index_key_stored_type(key), index_key_flags(key), in, &ignored)) in->failed = true;
    return bytes_of(start, (size_t)(in->p - start));
}

static bool test_entry(struct extent_cursor *cursor, const struct data_row *entry, struct page *page,
                       struct sql_error *err)
{
    struct reader in = reader_of(key_without_prefix(entry->key));
    size_t group_bytes = 0;
    bool passes = true;
    for (size_t k = 0; k < cursor->key_count; k++) {
        const struct index_key *part = &cursor->index->keys[k];
        const struct key_search *search = &cursor->keys[k];
        if (k == cursor->leading) group_bytes = (size_t)(in.p - entry->key.p);
        struct bytes key = take_key(part, &in, &page->scratch);
        if (in.failed) return sql_fail(err, "XX002", "an entry of index \"%s\" is corrupt", cursor->index->name);
        if (passes && search->is_limited)
            passes = part->form == FORM_EXTENT ? extent_regions_have(search->regions, part->type, key)
                                               : bytes_equal(key, value_view(search->equal));
    }
    page->groups += page->count++ == 0 ||
                    !bytes_equal(bytes_of(page->last.p, page->group_bytes), bytes_of(entry->key.p, group_bytes));
    page->group_bytes = group_bytes;
    buf_clear(&page->last);
    buf_put_bytes(&page->last, entry->key);
    if (!passes || bytes_equal(entry_value_owner(cursor->index, entry->value), cursor->ignored_owner)) return true;
    page->passed++;
    cursor->found_count++;
    buf_put_lp(&cursor->found, entry->key);
    buf_put_lp(&cursor->found, entry->value);
    buf_put_varint(&cursor->found, entry->version);
    return true;
}

static bool next_cached(const struct stretch *stretch, struct page *page, const struct data_row **out_entries,
                        size_t *out_count, struct sql_error *err)
{
    const struct extent_cursor *cursor = stretch->cursor;
    struct entry_group group = {cursor->txn, cursor->table, cursor->flags, cursor->added};
    if (page->count != 0) buf_put_u8(&page->last, 0);
    struct data_range rest = {page->count != 0 ? buf_view(&page->last) : stretch->range.lo, stretch->range.hi};
    if (!entry_cache_read(cursor->cache, &group, rest, out_entries, out_count, err)) return false;
    *out_count = MIN(*out_count, stretch->page_entries - page->count);
    return true;
}

/* `scan` is NULL if the cursor has a cache. */
static bool read_page(const struct stretch *stretch, struct data_cursor *scan, struct page *page, struct sql_error *err)
{
    struct sql_txn *txn = stretch->cursor->txn;
    page->count = page->passed = page->groups = 0;
    page->ends_stretch = false;
    while (!page->ends_stretch && page->count < stretch->page_entries) {
        const struct data_row *entries;
        size_t count;
        if (scan == NULL ? !next_cached(stretch, page, &entries, &count, err)
                         : !sql_txn_ok(txn, data_next(scan, &entries, &count, &txn->data_error), err))
            return false;
        txn->schema_checked = true;
        page->ends_stretch = count == 0;
        for (size_t i = 0; i < count; i++)
            if (!test_entry(stretch->cursor, &entries[i], page, err)) return false;
        arena_reset(&page->scratch);
    }
    return true;
}

/* ---- the rest of a stretch ---- */

static struct bytes key_in_group(const struct page *page, struct bytes rest, struct buf *space)
{
    buf_clear(space);
    buf_put(space, page->last.p, page->group_bytes);
    buf_put_bytes(space, rest);
    return buf_view(space);
}

/* Empty if the key is not in the page's last group. */
static struct bytes key_after_group(const struct page *page, struct bytes key)
{
    size_t size = page->group_bytes;
    return key.n > size && memcmp(key.p, page->last.p, size) == 0 ? bytes_of(key.p + size, key.n - size)
                                                                  : BYTES_LIT("");
}

/* Where groups are small, reading on costs less than jumping, so a probe's pages grow until they end in a large group. */
static size_t next_probe_entries(const struct stretch *stretch, const struct page *page)
{
    if (page->groups > 1) return 4 * stretch->page_entries;
    return MAX(stretch->page_entries / 2, (size_t)WINDOW_ENTRIES);
}

static struct stretch **insert_rest(struct stretch **link, const struct stretch *stretch, struct page *page)
{
    struct extent_cursor *cursor = stretch->cursor;
    buf_put_u8(&page->last, 0);
    struct data_range rest = {buf_view(&page->last), stretch->range.hi};
    if (cursor->leading == SIZE_MAX) return insert(link, (struct stretch){NULL, cursor, rest, PAGE_ENTRIES_MAX});
    uint32_t type = cursor->index->keys[cursor->leading].type;
    struct extent_limits within = {key_after_group(page, rest.lo), key_after_group(page, rest.hi)};
    unsigned first = within.lo.p[0], end = first + (stretch->is_probe ? CLASSES_AT_ONCE : 1);
    buf_clear(&page->windows);
    for (unsigned size_class = first; size_class < end && size_class <= extent_last_class(type); size_class++)
        extent_regions_windows(cursor->keys[cursor->leading].regions, type, (uint8_t)size_class, &within,
                               &page->windows);
    size_t count = BUF_COUNT(page->windows, struct extent_window);
    bool grows = !stretch->is_probe && (count == 1 || 2 * page->passed > page->count);
    for (size_t i = 0; i < count && !MUTATION("sql_extent_windows_skipped"); i++) {
        const struct extent_window *window = &BUF_ITEMS(page->windows, struct extent_window)[i];
        struct data_range range = {key_in_group(page, bytes_of(window->from, window->size), &page->lo),
                                   key_in_group(page, bytes_of(window->to, window->size), &page->hi)};
        if (bytes_compare(range.lo, rest.lo) < 0) range.lo = rest.lo;
        if (bytes_compare(range.hi, rest.hi) > 0) range.hi = rest.hi;
        link = insert(link, (struct stretch){NULL, cursor, range, grows ? 4 * stretch->page_entries : WINDOW_ENTRIES});
    }
    if (!stretch->is_probe) return link;
    uint8_t next_class = (uint8_t)end;
    struct bytes beyond = key_in_group(
        page, end <= extent_last_class(type) ? bytes_of(&next_class, 1) : BYTES_LIT("\xff\xff\xff"), &page->lo);
    if (bytes_compare(beyond, rest.lo) > 0) rest.lo = beyond;
    return insert(link, (struct stretch){NULL, cursor, rest, next_probe_entries(stretch, page), true});
}

void extent_cursor_add(struct extent_cursor *cursor, uint32_t table, struct data_range range)
{
    struct stretch whole = {NULL, cursor, range, FIRST_ENTRIES, true}, below = whole;
    ASSERT(range.lo.n >= PREFIX_BYTES && range.hi.n >= PREFIX_BYTES);
    cursor->table = table;
    cursor->added = range;
    if (cursor->likely_class == 0) {
        insert(&cursor->unread, whole);
        return;
    }
    struct page page = {.group_bytes = range.lo.n}; /* as if one had ended just before the class below the likely one */
    buf_put_bytes(&page.last, range.lo);
    buf_put_u8(&page.last, (uint8_t)MAX(cursor->likely_class - 1, 1));
    below.page_entries = WINDOW_ENTRIES;
    below.range.hi = buf_view(&page.last);
    insert_rest(insert(&cursor->unread, below), &whole, &page);
    page_deinit(&page);
}

/* ---- rounds ---- */

/* Frees the stretches. Those of one cursor follow each other, and what is left of them keeps their order. */
static bool read_round(struct stretch *const *stretches, size_t count, struct page *page, struct sql_error *err)
{
    struct sql_txn *txn = stretches[0]->cursor->txn;
    struct data_cursor *scans[ROUND_STRETCHES_MAX] = {0};
    size_t scan_count = stretches[0]->cursor->cache == NULL ? count : 0;
    for (size_t i = 0; i < scan_count; i++) {
        const struct stretch *stretch = stretches[i];
        scans[i] = data_scan(txn->data, stretch->cursor->table, stretch->range,
                             storage_read_flags(&txn->runtime, stretch->cursor->flags), stretch->page_entries);
    }
    bool ok = sql_txn_poll(txn, err) && sql_txn_ok(txn, data_cursors_start(scans, scan_count, &txn->data_error), err);
    struct stretch **link = NULL;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || stretches[i]->cursor != stretches[i - 1]->cursor) link = &stretches[i]->cursor->unread;
        ok = ok && read_page(stretches[i], scans[i], page, err);
        if (ok && !page->ends_stretch) link = insert_rest(link, stretches[i], page);
        data_cursor_close(scans[i]);
    }
    for (size_t i = 0; i < count; i++) mem_free(stretches[i]);
    return ok;
}

static size_t choose_round(struct extent_cursor *const *cursors, size_t cursor_count, size_t wanted,
                           struct stretch **out)
{
    size_t count = 0, entries = 0;
    for (size_t i = 0; i < cursor_count; i++) {
        struct extent_cursor *cursor = cursors[i];
        while (cursor->found_count < wanted && cursor->unread != NULL) {
            if (count == ROUND_STRETCHES_MAX || entries >= ROUND_ENTRIES_MAX) return count;
            entries += cursor->unread->page_entries;
            out[count++] = cursor->unread;
            cursor->unread = cursor->unread->next;
        }
    }
    return count;
}

bool extent_cursors_read(struct extent_cursor *const *cursors, size_t count, size_t wanted, struct sql_error *err)
{
    struct stretch *stretches[ROUND_STRETCHES_MAX];
    struct page page = {0};
    bool ok = true;
    for (size_t chosen; ok && (chosen = choose_round(cursors, count, wanted, stretches)) != 0;)
        ok = read_round(stretches, chosen, &page, err);
    page_deinit(&page);
    return ok;
}

size_t extent_cursor_take(struct extent_cursor *cursor, size_t room, struct arena *arena, struct data_row **out)
{
    size_t count = MIN(room, cursor->found_count);
    if (count == 0) return 0;
    struct reader in = reader_of(
        bytes_of(cursor->found.p + cursor->taken_bytes, cursor->found.n - cursor->taken_bytes));
    struct data_row *entries = *out = ARENA_ARRAY(arena, struct data_row, count);
    for (size_t i = 0; i < count; i++) {
        entries[i].key = arena_bytes(arena, reader_lp(&in));
        entries[i].value = arena_bytes(arena, reader_lp(&in));
        entries[i].version = reader_varint(&in);
    }
    cursor->found_count -= count;
    cursor->taken_bytes = cursor->found.n - reader_left(&in);
    if (cursor->taken_bytes >= reader_left(&in)) {
        cursor->found.n = reader_left(&in);
        memmove(cursor->found.p, in.p, cursor->found.n);
        cursor->taken_bytes = 0;
    }
    return count;
}

bool extent_cursor_is_drained(const struct extent_cursor *cursor)
{
    return cursor->unread == NULL && cursor->found_count == 0;
}

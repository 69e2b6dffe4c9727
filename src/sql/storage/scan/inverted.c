/* inverted.c - writes and searches inverted indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The entries of one term are sorted by their rows' keys, so a search merges them, and skips ahead in one list to where
 * another is. The caller checks each row again, so a search may find too many. It uses that to stop reading a list that costs
 * more than the rows that it rules out, and to let a few rows through unchecked where that saves a round trip.
 *
 * At SERIALIZABLE the skipped parts need no validation. A row was passed over only because some list was read at its key, or
 * to its end, and did not have it; a writer that makes the row match adds an entry there.
 *
 * The first pages of all terms share one round trip, and show which terms are rare. Where all lists are needed, a
 * commoner one is asked only for the rows that the rarer ones have, and lets them through unchecked as long as they cost less
 * than its next page would. A search stops reading a list that has cost 16 times as much as the cheapest one that is
 * needed with it.
 *
 * Where a row needs several terms, most entries lead to no row. Such terms are read from packed lists (term_lists.h) as far as the shard
 * has those. SERIALIZABLE turns to a list only in place of a second page, so that a term which is hardly read causes few conflicts.
 *
 * A prefix is read whole and sorted. One with more than 4 MiB of row keys finds all rows, and so do the terms beyond a
 * search's first 1,024. If the whole search finds all rows, the table is scanned. */
#include "sql/storage/scan/inverted.h"

#include <stdlib.h>

#include "base/mutation.h"
#include "data/txn/cursors.h"
#include "scalar/expr/builder.h"
#include "scalar/expr/heavy.h"
#include "sql/storage/scan/term_lists.h"
#include "sql/storage/storage_internal.h"

enum {
    FIRST_PAGE_ENTRIES = 128,
    PROBE_ENTRIES = 32,         /* the first page of a list that is needed with others, and so may be mostly skipped */
    PAGE_ENTRIES_MAX = 2000,    /* a leader reads so many without a worker */
    STARTED_LISTS_MAX = 128,    /* whose first pages are asked for together */
    UNCHECKED_ROWS_MAX = 16,    /* that cost less than a list's next page */
    PAGES_BYTES_MAX = 16 << 20, /* of all terms of a search together, and again of all its prefixes */
    TERMS_MAX = 1024,           /* further ones find all rows */
    FREE_ENTRIES = 2048,        /* that a list may always read */
    ENTRIES_PER_ROW = 16,       /* that cost as much as reading and checking one row */
    ENTRIES_PER_PROBE = 64,     /* that cost as much as a first page */
    ENTRIES_PER_PAGE = 512,     /* and as a later one, roughly */
    SEEKS_PER_POLL = 1024,
};

static void put_term(uint32_t storage_id, uint8_t key, struct bytes term, struct buf *out)
{
    buf_put_be32(out, storage_id);
    buf_put_u8(out, key);
    value_encode_key(TYPE_BYTEA, value_bytes(term), 0, out);
}

/* ---- entries ---- */

struct extraction {
    const struct index *index;
    struct value keys[INDEX_KEYS_MAX];
    struct bytes owner;
    struct entry_list entries;
};

static bool extract(struct sql_context *context, void *ctx)
{
    struct extraction *e = ctx;
    struct buf key = {0};
    bool ok = true;
    e->entries = (struct entry_list){0};
    for (size_t k = 0; ok && k < e->index->key_count; k++) {
        const struct index_key *part = &e->index->keys[k];
        struct term_list terms;
        ok = terms_of_value(context, term_kind_of(part->type, part->operator_class), part->type, e->keys[k], &terms);
        for (size_t i = MUTATION("sql_first_term_skipped"); ok && i < terms.count; i++) {
            buf_clear(&key);
            put_term(e->index->storage_id, (uint8_t)k, terms.items[i], &key);
            buf_put_bytes(&key, e->owner);
            entry_list_add(context->arena, &e->entries,
                           (struct index_entry){arena_bytes(context->arena, buf_view(&key)), e->owner});
        }
    }
    buf_deinit(&key);
    entry_list_sort(&e->entries);
    return ok;
}

bool inverted_entries(struct sql_txn *txn, const struct relation *table, const struct index *index,
                      const struct table_row *row, struct arena *arena, struct entry_list *out, struct sql_error *err)
{
    const struct table_expressions *expressions;
    if (!table_expressions(txn, table, &expressions, err)) return false;
    const struct index_expressions *bound = &expressions->indexes[index - table->indexes];
    struct extraction extraction = {index, .owner = key_without_prefix(row->key)};
    struct value included = value_bool(true);
    size_t bytes = 0;
    if (bound->predicate != NULL && !row_expression_eval(txn, bound->predicate, row->values, arena, &included, err))
        return false;
    if (!value_is_true(included)) return true;
    for (size_t k = 0; k < index->key_count; k++) {
        if (bound->keys[k] == NULL) extraction.keys[k] = row->values[index->keys[k].column];
        else if (!row_expression_eval(txn, bound->keys[k], row->values, arena, &extraction.keys[k], err)) return false;
        bytes += extraction.keys[k].n;
    }
    struct sql_context context = sql_txn_local_context(txn, arena, err);
    if (!heavy_run_if_large(&context, bytes, extract, &extraction)) return false;
    *out = extraction.entries;
    return true;
}

/* ---- searching ---- */

/* The rows that one part of a search finds. */
struct row_list {
    struct bytes current; /* the row that it stands at; empty before the first */
    bool ended;
    size_t cost; /* the entries that it has read */

    /* Of a term, and of a prefix, which has all its rows in one page. */
    struct data_range range;
    bool is_prefix;
    struct bytes *page;
    size_t page_count, page_capacity;
    uint8_t *text; /* the bytes of the page's keys */
    size_t text_capacity;
    bool is_last_page;
    size_t next;
    size_t first_entries;       /* the size of its first page */
    size_t unchecked;           /* the rows that it has let through in place of reading a page */
    struct term_reader *packed; /* NULL: it reads only entries */
    size_t packed_count;        /* of that list's rows when the search began */
    bool is_packed;             /* `current` has come from there */

    struct row_list **children;
    size_t count, needed;
};

struct term_cursor {
    struct sql_txn *txn;
    struct arena *arena;
    unsigned flags;
    struct row_list *root;
    bool started, may_pack;
    size_t packed_seeks;
    size_t terms, prefix_bytes;
    size_t cost; /* of all its lists */
    uint8_t *after;
    size_t after_capacity;
    struct sql_error *err;
};

/* Memory that is used again, and is at least doubled when it is too small. It does not keep its content. */
static void *room(struct arena *arena, void *memory, size_t *capacity, size_t bytes)
{
    if (bytes <= *capacity && memory != NULL) return memory;
    *capacity = MAX(bytes, 2 * *capacity);
    return arena_alloc(arena, *capacity);
}

/* The entries of one term have their rows' keys after it, so their values are not needed. */
static struct bytes row_of_entry(const struct row_list *list, const struct data_row *entry)
{
    return list->is_prefix ? entry->value : bytes_of(entry->key.p + list->range.lo.n, entry->key.n - list->range.lo.n);
}

static struct data_cursor *open_range(struct term_cursor *cursor, const struct row_list *list, struct data_range range,
                                      size_t expected_entries)
{
    struct sql_txn *txn = cursor->txn;
    unsigned flags = cursor->flags | (list->is_prefix ? 0u : DATA_KEYS_ONLY);
    return data_scan(txn->data, storage_table_of(&txn->runtime, range.lo), range,
                     storage_read_flags(&txn->runtime, flags), expected_entries);
}

static size_t term_page_bytes(const struct term_cursor *cursor) { return PAGES_BYTES_MAX / 4 / cursor->terms; }

/* Makes the rows of the scan's first entries the list's page, and closes the scan. */
static bool read_page(struct term_cursor *cursor, struct row_list *list, struct data_cursor *scan, size_t count_max,
                      size_t bytes_max)
{
    struct sql_txn *txn = cursor->txn;
    struct buf keys = {0};
    bool ok = true;
    list->next = list->page_count = 0;
    while (ok && !list->is_last_page && list->page_count < count_max && keys.n < bytes_max) {
        const struct data_row *rows;
        size_t count;
        ok = sql_txn_ok(txn, data_next(scan, &rows, &count, &txn->data_error), cursor->err) &&
             sql_txn_poll(txn, cursor->err);
        list->is_last_page = ok && count == 0;
        for (size_t i = 0; ok && i < count && keys.n < bytes_max; i++, list->page_count++)
            buf_put_lp(&keys, row_of_entry(list, &rows[i]));
    }
    data_cursor_close(scan);
    txn->schema_checked |= ok;
    list->text = room(cursor->arena, list->text, &list->text_capacity, keys.n);
    list->page = room(cursor->arena, list->page, &list->page_capacity, list->page_count * sizeof *list->page);
    if (keys.n != 0) memcpy(list->text, keys.p, keys.n);
    struct reader in = reader_of(bytes_of(list->text, keys.n));
    for (size_t i = 0; i < list->page_count; i++) list->page[i] = reader_lp(&in);
    buf_deinit(&keys);
    list->cost += list->page_count;
    cursor->cost += list->page_count;
    return ok;
}

static int by_bytes(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static bool sort_page(struct sql_context *context, void *ctx)
{
    struct row_list *list = ctx;
    qsort(list->page, list->page_count, sizeof *list->page, by_bytes);
    return true;
}

static struct bytes term_bound(struct arena *arena, const struct term_search *search, bool after)
{
    struct buf term = {0}, key = {0};
    buf_put_bytes(&term, search->term);
    if (after && search->kind == SEARCH_PREFIX) buf_put_u8(&term, 0xff); /* UTF-8 has no such byte */
    put_term(search->storage_id, search->key, buf_view(&term), &key);
    if (after)
        buf_put(&key, "\xff\xff\xff", 3); /* a row's key may begin with two bytes of hash, but goes on below 0xff */
    struct bytes bound = arena_bytes(arena, buf_view(&key));
    buf_deinit(&term);
    buf_deinit(&key);
    return bound;
}

/* Leaves *out NULL for a list of all rows. */
static bool open_list(struct term_cursor *cursor, const struct term_search *search, struct row_list **out)
{
    struct arena *arena = cursor->arena;
    *out = NULL;
    if (search == NULL || cursor->terms >= TERMS_MAX || search->count > TERMS_MAX) return true;
    struct row_list *list = ARENA_NEW(arena, struct row_list);
    if (search->kind == SEARCH_SOME) {
        list->children = (struct row_list **)arena_alloc(arena, search->count * sizeof(void *));
        for (size_t i = 0; i < search->count; i++) {
            if (!sql_check_stack(cursor->err) || !open_list(cursor, search->children[i], &list->children[list->count]))
                return false;
            list->count += list->children[list->count] != NULL;
        }
        size_t unbounded = search->count - list->count;
        list->needed = search->needed - unbounded;
        for (size_t i = 0; i < list->count && list->count > 1 && list->needed == list->count; i++)
            list->children[i]->first_entries = PROBE_ENTRIES;
        if (search->needed > unbounded) *out = list;
        return true;
    }
    cursor->terms++;
    list->first_entries = FIRST_PAGE_ENTRIES;
    list->range = (struct data_range){term_bound(arena, search, false), term_bound(arena, search, true)};
    list->is_prefix = search->kind == SEARCH_PREFIX;
    if (list->is_prefix) {
        struct sql_context context = sql_txn_local_context(cursor->txn, arena, cursor->err);
        if (cursor->prefix_bytes >= PAGES_BYTES_MAX / 4) return true;
        if (!read_page(cursor, list, open_range(cursor, list, list->range, 0), SIZE_MAX,
                       PAGES_BYTES_MAX / 4 - cursor->prefix_bytes))
            return false;
        cursor->prefix_bytes += list->text_capacity;
        if (!list->is_last_page) return true;
        if (!heavy_run_if_large(&context, list->page_capacity, sort_page, list)) return false;
    }
    *out = list;
    return true;
}

bool term_cursor_open(struct sql_txn *txn, const struct relation *table, const struct term_search *search,
                      unsigned flags, struct arena *arena, struct term_cursor **out, struct sql_error *err)
{
    struct term_cursor *cursor = ARENA_NEW(arena, struct term_cursor);
    *cursor = (struct term_cursor){txn, arena, flags, .may_pack = term_lists_suit(txn, table, flags), .err = err};
    if (!open_list(cursor, search, &cursor->root)) return false;
    *out = cursor->root != NULL ? cursor : NULL;
    return true;
}

/* ---- the first pages ---- */

static bool is_serializable(const struct term_cursor *cursor)
{
    return cursor->txn->settings->isolation == SQL_SERIALIZABLE;
}

/* Appends each term that has not been read to `out_packed` if the shard has a list of it, and else to `out`. */
static void list_unread_terms(struct term_cursor *cursor, struct row_list *list, bool needs_others, struct buf *out,
                              struct buf *out_packed)
{
    for (size_t i = 0; list->children != NULL && i < list->count; i++)
        list_unread_terms(cursor, list->children[i], needs_others || list->needed > 1, out, out_packed);
    if (list->children != NULL || list->is_last_page) return;
    if (cursor->may_pack && needs_others) list->packed = term_reader_new(cursor->txn, list->range, cursor->arena);
    if (list->packed != NULL && !is_serializable(cursor)) list->packed_count = term_reader_count(list->packed);
    buf_put(list->packed_count != 0 ? out_packed : out, (const void *)&list, sizeof(struct row_list *));
}

/* False if the packed list can't tell. */
static bool seek_packed(struct term_cursor *cursor, struct row_list *list, struct bytes target)
{
    struct key_reader *rows = &list->packed->rows;
    enum term_seek outcome = term_reader_seek(list->packed, target);
    list->cost += rows->passed;
    cursor->cost += rows->passed;
    rows->passed = 0;
    list->ended = outcome == TERM_ENDED;
    if (outcome == TERM_AT_ROW || list->is_packed)
        list->current = outcome == TERM_AT_ROW ? key_reader_peek(rows) : (struct bytes){0};
    return list->is_packed = outcome != TERM_NOT_LISTED;
}

static bool load_packed(struct term_cursor *cursor, struct row_list *list, size_t missed_entries)
{
    term_reader_note_miss(list->packed, missed_entries);
    return term_reader_load(list->packed, cursor->err);
}

static bool read_together(struct term_cursor *cursor, struct row_list *const *lists, size_t count)
{
    struct sql_txn *txn = cursor->txn;
    struct data_cursor *scans[STARTED_LISTS_MAX] = {0};
    for (size_t i = 0; i < count; i++)
        scans[i] = open_range(cursor, lists[i], lists[i]->range, lists[i]->first_entries);
    bool ok = sql_txn_ok(txn, data_cursors_start(scans, count, &txn->data_error), cursor->err);
    for (size_t i = 0; i < count; i++) {
        if (ok) ok = read_page(cursor, lists[i], scans[i], lists[i]->first_entries, term_page_bytes(cursor));
        else data_cursor_close(scans[i]);
    }
    return ok;
}

/* Lists that have been read whole come first, then packed ones, then those of several terms, and then those whose first page reaches furthest. */
static int by_rarity(const void *left, const void *right)
{
    const struct row_list *a = *(struct row_list *const *)left, *b = *(struct row_list *const *)right;
    if (a->is_last_page != b->is_last_page) return b->is_last_page - a->is_last_page;
    if (a->is_packed != b->is_packed) return b->is_packed - a->is_packed;
    if (a->is_packed) return (a->packed_count > b->packed_count) - (a->packed_count < b->packed_count);
    if (a->is_last_page || a->page_count == 0 || b->page_count == 0)
        return (a->page_count > b->page_count) - (a->page_count < b->page_count);
    return bytes_compare(b->page[b->page_count - 1], a->page[a->page_count - 1]);
}

/* Puts the rare lists first, and adds up what has been read. */
static void prepare_merge(struct row_list *list)
{
    if (list->children == NULL) return;
    qsort((void *)list->children, list->count, sizeof(void *), by_rarity);
    for (size_t i = 0; i < list->count; i++) {
        prepare_merge(list->children[i]);
        list->cost += list->children[i]->cost;
    }
}

/* Reads the first pages of the terms, and empties the buffer. */
static bool probe_terms(struct term_cursor *cursor, struct buf *terms)
{
    struct row_list **lists = BUF_ITEMS(*terms, struct row_list *);
    size_t count = BUF_COUNT(*terms, struct row_list *);
    bool ok = true, packs_all = cursor->txn->settings->query.cache_tables == CACHE_ALWAYS;
    for (size_t first = 0; ok && first < count; first += STARTED_LISTS_MAX)
        ok = read_together(cursor, lists + first, MIN(count - first, (size_t)STARTED_LISTS_MAX));
    for (size_t i = 0; ok && i < count && !is_serializable(cursor); i++)
        if (lists[i]->packed != NULL && (packs_all || !lists[i]->is_last_page))
            ok = load_packed(cursor, lists[i], ENTRIES_PER_PROBE);
    buf_clear(terms);
    return ok;
}

/* A search that has a list of each term reads a range without entries. Like any read, that takes the snapshot in the cheapest way,
 * and meets changed definitions and the locks of tables. */
static bool read_nothing(struct term_cursor *cursor, const struct row_list *term)
{
    uint8_t key[PREFIX_BYTES + 1] = {0};
    struct row_list none = {.range = {bytes_of(key, PREFIX_BYTES), bytes_of(key, sizeof key)}};
    memcpy(key, term->range.lo.p, PREFIX_BYTES);
    return read_page(cursor, &none, open_range(cursor, &none, none.range, 1), 1, 1);
}

static bool read_first_pages(struct term_cursor *cursor)
{
    struct buf unread = {0}, packed = {0};
    cursor->started = true;
    list_unread_terms(cursor, cursor->root, false, &unread, &packed);
    struct row_list **lists = BUF_ITEMS(packed, struct row_list *);
    bool ok = unread.n == 0 && packed.n != 0 ? read_nothing(cursor, lists[0]) : probe_terms(cursor, &unread);
    for (size_t i = 0; ok && i < BUF_COUNT(packed, struct row_list *); i++) {
        ok = term_reader_attach(lists[i]->packed, cursor->err);
        if (ok && !seek_packed(cursor, lists[i], BYTES_LIT("")))
            buf_put(&unread, (const void *)&lists[i], sizeof(struct row_list *));
    }
    ok = ok && probe_terms(cursor, &unread);
    buf_deinit(&unread);
    buf_deinit(&packed);
    prepare_merge(cursor->root);
    return ok;
}

/* ---- merging ---- */

static bool seek_term(struct term_cursor *cursor, struct row_list *list, struct bytes target)
{
    while (list->next < list->page_count && bytes_compare(list->page[list->next], target) < 0) list->next++;
    if (list->next == list->page_count && !list->is_last_page) {
        if (list->packed != NULL) {
            if (seek_packed(cursor, list, target))
                return ++cursor->packed_seeks % SEEKS_PER_POLL != 0 || sql_txn_poll(cursor->txn, cursor->err);
            if (!load_packed(cursor, list, ENTRIES_PER_PAGE)) return false;
            if (seek_packed(cursor, list, target)) return true;
        }
        struct buf from = {0};
        buf_put_bytes(&from, list->range.lo);
        if (target.n != 0) buf_put_bytes(&from, target);
        size_t count = MIN(FIRST_PAGE_ENTRIES + 3 * list->cost, (size_t)PAGE_ENTRIES_MAX);
        bool ok = read_page(cursor, list,
                            open_range(cursor, list, (struct data_range){buf_view(&from), list->range.hi}, count),
                            count, term_page_bytes(cursor));
        buf_deinit(&from);
        if (!ok) return false;
    }
    list->ended = list->next == list->page_count;
    if (!list->ended) list->current = list->page[list->next];
    return true;
}

static int by_current(const void *a, const void *b)
{
    return bytes_compare((*(struct row_list *const *)a)->current, (*(struct row_list *const *)b)->current);
}

static bool has_reached(const struct row_list *list, struct bytes target)
{
    return list->current.n != 0 && bytes_compare(list->current, target) >= 0;
}

/* Copies the row into the list's own memory. */
static struct bytes stand_at(struct term_cursor *cursor, struct row_list *list, struct bytes row)
{
    list->text = room(cursor->arena, list->text, &list->text_capacity, row.n);
    return list->current = bytes_of(memcpy(list->text, row.p, row.n), row.n);
}

/* Where all are needed, the cheapest list that has come this far bounds the rows that were found. */
static bool costs_too_much(const struct row_list *list, const struct row_list *child, struct bytes target)
{
    for (size_t i = 0; i < list->count && child->cost > FREE_ENTRIES && !child->is_packed; i++) {
        const struct row_list *other = list->children[i];
        if (child->cost > FREE_ENTRIES + ENTRIES_PER_ROW * other->cost && has_reached(other, target)) return true;
    }
    return false;
}

/* Whether a term's list should take a row for granted, which the children before it have, in place of reading another page. That
 * pays if few such rows are left: the first child has few in all, or two have agreed. The child's list is about as long as the
 * first one or longer, so to read it as far as that has been read would cost at least as many entries. */
static bool may_leave_unchecked(const struct row_list *list, size_t position, struct bytes row)
{
    const struct row_list *child = list->children[position], *first = list->children[0];
    if (position == 0 || child->children != NULL || child->is_last_page || child->page_count == 0 || child->is_packed ||
        child->unchecked >= UNCHECKED_ROWS_MAX + first->cost / ENTRIES_PER_ROW ||
        bytes_compare(child->page[child->page_count - 1], row) >= 0)
        return false;
    return position > 1 || (first->is_last_page && first->cost <= UNCHECKED_ROWS_MAX);
}

static bool seek(struct term_cursor *cursor, struct row_list *list, struct bytes target);

/* A child is asked only for a row that all before it have, so the later ones read little. */
static bool seek_in_all(struct term_cursor *cursor, struct row_list *list, struct bytes target)
{
    for (size_t i = 0; i < list->count;) {
        struct row_list *child = list->children[i];
        if (costs_too_much(list, child, target)) {
            list->needed = --list->count;
            memmove((void *)&list->children[i], (const void *)&list->children[i + 1],
                    (list->count - i) * sizeof(void *));
        } else if (may_leave_unchecked(list, i, target)) {
            child->unchecked++;
            i++;
        } else {
            if (!seek(cursor, child, target)) return false;
            list->ended = child->ended;
            if (list->ended) return true;
            bool moves_on = i == 0 || !bytes_equal(child->current, target);
            if (moves_on) target = stand_at(cursor, list, child->current);
            i = moves_on && i != 0 ? 0 : i + 1;
            if (i == 0 && list->count > 16 && !sql_txn_poll(cursor->txn, cursor->err)) return false;
        }
    }
    return true;
}

static bool seek_in_some(struct term_cursor *cursor, struct row_list *list, struct bytes target)
{
    for (;;) {
        for (size_t i = 0; i < list->count && list->count >= list->needed;) {
            if (!seek(cursor, list->children[i], target)) return false;
            if (list->children[i]->ended) list->children[i] = list->children[--list->count];
            else i++;
        }
        list->ended = list->count < list->needed;
        if (list->ended) return true;
        /* No row before that of the needed-th child can be in enough lists. */
        qsort((void *)list->children, list->count, sizeof(void *), by_current);
        target = stand_at(cursor, list, list->children[list->needed - 1]->current);
        if (bytes_equal(list->children[0]->current, target)) return true;
        if (list->count > 16 && !sql_txn_poll(cursor->txn, cursor->err)) return false;
    }
}

/* Moves to the list's first row that is not before `target`. The target must not lie in this list's own memory. */
static bool seek(struct term_cursor *cursor, struct row_list *list, struct bytes target)
{
    if (list->ended || has_reached(list, target)) return true;
    if (list->children == NULL) return seek_term(cursor, list, target);
    size_t cost_before = cursor->cost;
    bool ok = (list->needed == list->count ? seek_in_all : seek_in_some)(cursor, list, target);
    list->cost += cursor->cost - cost_before;
    return ok;
}

/* Tells the packed lists what the row that was found says of them. */
static void note_found(const struct row_list *list, struct bytes row)
{
    for (size_t i = 0; list->children != NULL && i < list->count; i++) note_found(list->children[i], row);
    if (list->is_packed && bytes_equal(list->current, row)) term_reader_note_found(list->packed, ENTRIES_PER_ROW);
}

bool term_cursor_next(struct term_cursor *cursor, struct bytes *out, struct sql_error *err)
{
    struct row_list *root = cursor->root;
    size_t size = root->current.n != 0 ? root->current.n + 1 : 0;
    cursor->err = err;
    cursor->after = room(cursor->arena, cursor->after, &cursor->after_capacity, size);
    if (size != 0) ((uint8_t *)memcpy(cursor->after, root->current.p, size - 1))[size - 1] = 0;
    if (!cursor->started && !read_first_pages(cursor)) return false;
    if ((cursor->terms > 16 && !sql_txn_poll(cursor->txn, err)) || !seek(cursor, root, bytes_of(cursor->after, size)))
        return false;
    if (!root->ended) note_found(root, root->current);
    *out = root->ended ? (struct bytes){0} : root->current;
    return true;
}

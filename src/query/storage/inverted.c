/* inverted.c - writes and searches inverted indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The entries of one term are sorted by their rows' keys, so a search merges them, and skips ahead in one list to where
 * another is. The caller checks each row again, so a search may find too many. It uses that to stop reading a list that costs
 * more than the rows that it rules out.
 *
 * At SERIALIZABLE the skipped parts need no validation. A row was passed over only because some list was read at its key, or
 * to its end, and did not have it; a writer that makes the row match adds an entry there. */
#include "query/storage/inverted.h"

#include <stdlib.h>

#include "base/mutation.h"
#include "query/expr/builder.h"
#include "query/expr/heavy.h"
#include "query/storage/storage_internal.h"

enum {
    FIRST_PAGE_ENTRIES = 128,
    PAGE_ENTRIES_MAX = 4096,
    PAGES_BYTES_MAX = 16 << 20, /* of all terms of a search together, and again of all its prefixes */
    TERMS_MAX = 1024,           /* further ones find all rows */
    FREE_ENTRIES = 2048,        /* that a list may always read */
    ENTRIES_PER_ROW = 16,       /* that cost as much as reading and checking one row */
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
    struct bytes *page;
    size_t page_count, page_capacity;
    uint8_t *text; /* the bytes of the page's keys */
    size_t text_capacity;
    bool is_last_page;
    size_t next;

    struct row_list **children;
    size_t count, needed;
};

struct term_cursor {
    struct sql_txn *txn;
    struct arena *arena;
    unsigned flags;
    struct row_list *root;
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

/* Makes the rows of a range's first entries the list's page. */
static bool read_page(struct term_cursor *cursor, struct row_list *list, struct data_range range, size_t count_max,
                      size_t bytes_max)
{
    struct sql_txn *txn = cursor->txn;
    struct data_cursor *scan = data_scan(txn->data, txn->database->table, range, storage_read_flags(txn, cursor->flags),
                                         count_max <= PAGE_ENTRIES_MAX ? count_max : 0);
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
            buf_put_lp(&keys, rows[i].value);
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
        if (search->needed > unbounded) *out = list;
        return true;
    }
    cursor->terms++;
    list->range = (struct data_range){term_bound(arena, search, false), term_bound(arena, search, true)};
    if (search->kind == SEARCH_PREFIX) {
        struct sql_context context = sql_txn_local_context(cursor->txn, arena, cursor->err);
        if (cursor->prefix_bytes >= PAGES_BYTES_MAX / 4) return true;
        if (!read_page(cursor, list, list->range, SIZE_MAX, PAGES_BYTES_MAX / 4 - cursor->prefix_bytes)) return false;
        cursor->prefix_bytes += list->text_capacity;
        if (!list->is_last_page) return true;
        if (!heavy_run_if_large(&context, list->page_capacity, sort_page, list)) return false;
    }
    *out = list;
    return true;
}

bool term_cursor_open(struct sql_txn *txn, const struct term_search *search, unsigned flags, struct arena *arena,
                      struct term_cursor **out, struct sql_error *err)
{
    struct term_cursor *cursor = ARENA_NEW(arena, struct term_cursor);
    *cursor = (struct term_cursor){txn, arena, flags, .err = err};
    if (!open_list(cursor, search, &cursor->root)) return false;
    *out = cursor->root != NULL ? cursor : NULL;
    return true;
}

static bool seek_term(struct term_cursor *cursor, struct row_list *list, struct bytes target)
{
    while (list->next < list->page_count && bytes_compare(list->page[list->next], target) < 0) list->next++;
    if (list->next == list->page_count && !list->is_last_page) {
        struct buf from = {0};
        buf_put_bytes(&from, list->range.lo);
        if (target.n != 0) buf_put_bytes(&from, target);
        bool ok = read_page(cursor, list, (struct data_range){buf_view(&from), list->range.hi},
                            MIN(FIRST_PAGE_ENTRIES + 2 * list->cost, (size_t)PAGE_ENTRIES_MAX),
                            PAGES_BYTES_MAX / 4 / cursor->terms);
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

/* Where all are needed, the cheapest list bounds the rows that are found. */
static bool costs_too_much(const struct row_list *list, const struct row_list *child)
{
    if (list->needed != list->count || child->cost <= FREE_ENTRIES) return false;
    for (size_t i = 0; i < list->count; i++)
        if (child->cost > FREE_ENTRIES + ENTRIES_PER_ROW * list->children[i]->cost && list->children[i]->cost != 0)
            return true;
    return false;
}

/* Moves to the list's first row that is not before `target`. The target must not lie in this list's own memory. */
static bool seek(struct term_cursor *cursor, struct row_list *list, struct bytes target)
{
    if (list->ended || (list->current.n != 0 && bytes_compare(list->current, target) >= 0)) return true;
    if (list->children == NULL) return seek_term(cursor, list, target);
    for (size_t cost_before = cursor->cost;;) {
        for (size_t i = 0; i < list->count && list->count >= list->needed;) {
            struct row_list *child = list->children[i];
            bool dropped = costs_too_much(list, child);
            if (!dropped && !seek(cursor, child, target)) return false;
            list->needed -= dropped;
            if (dropped || child->ended) list->children[i] = list->children[--list->count];
            else i++;
        }
        list->cost += cursor->cost - cost_before;
        cost_before = cursor->cost;
        list->ended = list->count < list->needed;
        if (list->ended) return true;
        /* No row before that of the needed-th child can be in enough lists. */
        qsort((void *)list->children, list->count, sizeof(void *), by_current);
        struct bytes pivot = list->children[list->needed - 1]->current;
        list->text = room(cursor->arena, list->text, &list->text_capacity, pivot.n);
        target = list->current = bytes_of(memcpy(list->text, pivot.p, pivot.n), pivot.n);
        if (bytes_equal(list->children[0]->current, target)) return true;
        if (list->count > 16 && !sql_txn_poll(cursor->txn, cursor->err)) return false;
    }
}

bool term_cursor_next(struct term_cursor *cursor, struct bytes *out, struct sql_error *err)
{
    struct row_list *root = cursor->root;
    size_t size = root->current.n != 0 ? root->current.n + 1 : 0;
    cursor->err = err;
    cursor->after = room(cursor->arena, cursor->after, &cursor->after_capacity, size);
    if (size != 0) ((uint8_t *)memcpy(cursor->after, root->current.p, size - 1))[size - 1] = 0;
    if ((cursor->terms > 16 && !sql_txn_poll(cursor->txn, err)) || !seek(cursor, root, bytes_of(cursor->after, size)))
        return false;
    *out = root->ended ? (struct bytes){0} : root->current;
    return true;
}

/* cql_search.c - finds rows through an index by a range of its keys: a comparison, a prefix, or several terms.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Such entries are not in the order of their rows, which results and paging need. So each page reads all of them, and sorts their
 * positions. If there are too many for that, matches are frequent, and the table is read instead. */
#include <stdlib.h>

#include "cql/exec/cql_internal.h"
#include "scalar/expr/heavy.h"
#include "sql/catalog/txn/usage.h"
#include "sql/storage/rows/row.h"

enum { ENTRIES_MAX = 100000, POSITION_BYTES_MAX = 16 << 20 };

struct search {
    struct cql_request *request;
    const struct cql_table *table;
    const struct cql_index *index;
    struct cql_span within;
    struct cql_spans found;
    size_t entries, bytes;
};

static bool is_too_wide(const struct search *search)
{
    return search->entries > ENTRIES_MAX || search->bytes > POSITION_BYTES_MAX;
}

/* Both ends include the value's own entries, since long keys are cut. A null value leaves the end open. */
static struct bytes entry_bound(const struct search *search, struct bytes value, bool after)
{
    struct arena *arena = &search->request->arena;
    const struct cql_index *index = search->index;
    struct value key = value_bytes(
        cql_index_key(arena, search->table->columns[index->column].type, index->target, value, value));
    struct buf bound = {0};
    index_put_keys(search->table->relation, index->stored, &key, value.p != NULL, &bound);
    if (after) buf_put_u8(&bound, 0xff);
    return cql_take(arena, &bound);
}

static bool add_entry(struct search *search, const struct data_row *entry)
{
    struct arena *arena = &search->request->arena;
    struct reader in = reader_of(entry_value_owner(search->index->stored, entry->value));
    const struct index_key *key = relation_primary(search->table->relation)->keys;
    struct value decoded;
    if (!value_decode_key(arena, TYPE_BYTEA, index_key_flags(key), &in, &decoded))
        return sql_fail(search->request->context.error, "XX001", "An entry of the index %s is damaged",
                        search->index->name);
    struct cql_span span = {.low = value_view(decoded), .single = true};
    search->entries++;
    search->bytes += span.low.n;
    if (bytes_compare(span.low, search->within.low) < 0 || bytes_compare(span.low, search->within.high) >= 0)
        return true;
    span.low = cql_copy(arena, span.low);
    if (cql_is_static_row(search->table, span.low)) span = (struct cql_span){span.low, cql_end_of(arena, span.low)};
    *CQL_APPEND(arena, search->found.at, search->found.count) = span;
    return true;
}

static bool read_entries(struct search *search, struct bytes low, struct bytes high)
{
    struct sql_txn *txn = search->request->txn;
    struct sql_error *err = search->request->context.error;
    struct data_range range = {entry_bound(search, low, false), entry_bound(search, high, true)};
    struct data_cursor *cursor = data_scan(txn->data, txn->database->table, range, 0, 0);
    size_t entries_before = search->entries;
    bool ok = true;
    for (size_t count = 1; ok && count > 0 && !is_too_wide(search);) {
        const struct data_row *entries;
        ok = sql_txn_ok(txn, data_next(cursor, &entries, &count, &txn->data_error), err) && sql_txn_poll(txn, err) &&
             arena_check(&search->request->arena, 0, err);
        for (size_t i = 0; ok && i < count; i++) ok = add_entry(search, &entries[i]);
    }
    data_cursor_close(cursor);
    usage_add_reading(&txn->runtime, search->table->relation, search->index->stored,
                      (struct usage_reading){1, search->entries - entries_before});
    return ok;
}

static bool read_between_bounds(struct search *search, const struct cql_statement *statement,
                                const struct operand *operands)
{
    struct bytes low = CQL_NULL, high = CQL_NULL;
    for (size_t i = 0; i < statement->where_count; i++) {
        const struct predicate *predicate = &statement->where[i];
        if (predicate->index != search->index || !cql_is_bound(predicate)) continue;
        if (operands[i].values.at[0].p == NULL) return true;
        *(predicate->op >= OP_GT ? &low : &high) = operands[i].values.at[0];
    }
    return read_entries(search, low, high);
}

/* No text has the byte 0xff. */
static bool read_terms(struct search *search, const struct operand *operand)
{
    for (size_t i = 0; i < operand->values.count; i++) {
        struct bytes term = operand->values.at[i];
        if (!read_entries(search, term,
                          operand->match == MATCH_START ? cql_end_of(&search->request->arena, term) : term))
            return false;
    }
    return true;
}

static bool sort_found(struct sql_context *context, void *ctx)
{
    struct cql_spans *found = ctx;
    size_t kept = 0;
    if (found->count > 1) qsort(found->at, found->count, sizeof *found->at, cql_compare_spans);
    for (size_t i = 0; i < found->count; i++)
        if (kept == 0 || !bytes_equal(found->at[kept - 1].low, found->at[i].low)) found->at[kept++] = found->at[i];
    found->count = kept;
    return true;
}

bool cql_search_index(struct cql_request *request, const struct cql_statement *statement,
                      const struct operand *operands, struct cql_spans *spans)
{
    const struct cql_access *access = statement->access;
    const struct operand *operand = &operands[access->index_predicate];
    struct search search = {request, statement->table, access->index, spans->at[0]};
    ASSERT(spans->count == 1 && !access->partitions_given);
    if (operand->match == MATCH_END || operand->match == MATCH_INSIDE) return true;
    catalog_guard(request->txn, search.table->relation);
    if (!(cql_is_bound(&statement->where[access->index_predicate]) ? read_between_bounds(&search, statement, operands)
                                                                   : read_terms(&search, operand)))
        return false;
    if (is_too_wide(&search)) return true;
    if (!heavy_run_if_large(&request->context, search.bytes, sort_found, &search.found)) return false;
    *spans = search.found;
    return true;
}

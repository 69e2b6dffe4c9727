/* cql_select.c - finds the rows of a SELECT, joins them with their static columns, and filters them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/exec/cql_result.h"

enum { SKIPPING_ROWS_HINT = 64 }; /* where the rest of each partition is passed over */

struct reading {
    struct cql_request *request;
    const struct cql_statement *statement;
    const struct cql_table *table;
    struct operand *operands;
    struct cql_page page;
    const struct cql_index *index; /* or NULL */
    struct bytes index_key;
    bool is_sparse;       /* the spans are single rows that a search of an index has found */
    struct bytes resumed; /* the position that the page goes on from; or null */

    struct arena partition_arena;
    struct bytes partition;      /* that is being read; or null */
    struct cql_cell *static_row; /* its static row, if that is live */
    bool has_rows;               /* it has other live rows */
};

/* ---- rows ---- */

static bool offer(struct reading *reading, struct bytes position, const struct cql_cell *row)
{
    struct scope *scope = &reading->page.scope;
    bool holds = true;
    scope->row = row;
    for (size_t i = 0; holds && i < reading->statement->where_count; i++) {
        const struct predicate *predicate = &reading->statement->where[i];
        if (!predicate->enforced && !cql_predicate_holds(scope, predicate, &reading->operands[i], true, &holds))
            return false;
    }
    return !holds || cql_page_add(&reading->page, position, row);
}

/* A partition that has only static values counts as one row. */
static bool leave_partition(struct reading *reading)
{
    const struct cql_access *access = reading->statement->access;
    bool alone = reading->static_row != NULL && !reading->has_rows && !access->has_clustering && !access->has_regular;
    bool ok = !alone || reading->page.full || offer(reading, reading->partition, reading->static_row);
    reading->partition = CQL_NULL;
    reading->static_row = NULL;
    return ok;
}

static void keep_static_row(struct reading *reading, const struct value *stored)
{
    struct arena *arena = &reading->partition_arena;
    struct cql_row row = cql_row_read(arena, reading->table, stored, reading->page.scope.now);
    for (size_t i = 0; i < reading->table->column_count; i++) {
        row.cells[i].value = cql_copy(arena, row.cells[i].value);
        row.cells[i].stamps = cql_copy(arena, row.cells[i].stamps);
    }
    reading->static_row = cql_row_is_live(reading->table, &row) ? row.cells : NULL;
}

static bool fetch_static_row(struct reading *reading)
{
    struct cql_span span = {.low = reading->partition, .single = true};
    struct table_scan *scan = NULL;
    const struct table_row *rows;
    size_t count = 0;
    bool ok = cql_open_scan(reading->request, reading->table, (struct cql_spans){&span, 1},
                            (struct table_scan_options){0}, CQL_NULL, &scan) &&
              table_scan_next(scan, &rows, &count, reading->request->context.error);
    if (ok && count > 0)
        ok = cql_check_clock(reading->request, reading->table, rows[0].values, reading->page.scope.now);
    if (ok && count > 0) keep_static_row(reading, rows[0].values);
    table_scan_close(scan);
    return ok;
}

static bool visit(struct reading *reading, const struct value *stored, bool through_index)
{
    const struct cql_table *table = reading->table;
    struct bytes position = value_view(stored[STORED_POSITION]), partition = cql_partition_of(position);
    bool is_static = cql_is_static_row(table, position);
    arena_reset(&reading->page.scratch);
    if (!cql_check_clock(reading->request, table, stored, reading->page.scope.now)) return false;
    if (table->has_static && !bytes_equal(partition, reading->partition)) {
        if (!leave_partition(reading)) return false;
        arena_reset(&reading->partition_arena);
        reading->partition = cql_copy(&reading->partition_arena, partition);
        reading->has_rows = bytes_equal(partition, cql_partition_of(reading->resumed));
        if (!is_static && (through_index || reading->is_sparse || reading->has_rows) && !fetch_static_row(reading))
            return false;
    }
    if (is_static && table->has_static) keep_static_row(reading, stored);
    if (is_static || reading->page.full) return true;
    struct cql_row row = cql_row_read(&reading->page.scratch, table, stored, reading->page.scope.now);
    if (!cql_row_is_live(table, &row)) return true;
    reading->has_rows = true;
    for (size_t i = table->key_count; reading->static_row != NULL && i < table->column_count; i++)
        if (table->columns[i].is_static) row.cells[i] = reading->static_row[i];
    return offer(reading, position, row.cells);
}

/* ---- spans ---- */

/* Cuts off what is read before the position, and the position itself. Returns false if nothing is left. */
static bool clip_span(struct arena *arena, struct cql_span *span, struct bytes position, bool backward)
{
    int order = bytes_compare(span->low, position);
    if (span->single) return backward ? order < 0 : order > 0;
    if (backward && bytes_compare(span->high, position) > 0) span->high = cql_copy(arena, position);
    if (!backward && order <= 0) span->low = cql_concat(arena, position, BYTES_LIT("\0"));
    return true;
}

/* Leaves what comes after the last row that the page has taken. Its static row is not among that. */
static void clip(struct reading *reading, struct cql_spans *spans)
{
    struct arena *arena = &reading->request->arena;
    struct bytes position = buf_view(&reading->page.position), partition = cql_partition_of(position);
    if (position.n == 0) return;
    bool finished = position.n == partition.n || cql_page_has_enough_of(&reading->page, partition);
    if (!reading->statement->access->partitions_given) {
        if (finished) position = cql_end_of_partition(arena, partition);
        while (spans->count > 0 && (spans->at->single ? !clip_span(arena, spans->at, position, false)
                                                      : bytes_compare(spans->at->high, position) <= 0))
            *spans = (struct cql_spans){spans->at + 1, spans->count - 1};
        if (spans->count > 0) clip_span(arena, spans->at, position, false);
        return;
    }
    size_t first = 0, end;
    while (first < spans->count && !bytes_equal(cql_partition_of(spans->at[first].low), partition)) first++;
    for (end = first; end < spans->count && bytes_equal(cql_partition_of(spans->at[end].low), partition);) end++;
    size_t kept = end;
    for (size_t i = end; !finished && i-- > first;)
        if (spans->at[i].low.n > partition.n &&
            clip_span(arena, &spans->at[i], position, reading->statement->selection->backward))
            spans->at[--kept] = spans->at[i];
    *spans = (struct cql_spans){spans->at + kept, spans->count - kept};
}

static uint64_t rows_hint(const struct reading *reading)
{
    const struct cql_page *page = &reading->page;
    if (reading->statement->distinct || reading->statement->partition_limit != NULL) return SKIPPING_ROWS_HINT;
    uint64_t rows = MIN(page->rows_left, page->page_rows);
    return reading->statement->selection->aggregate_count > 0 || rows >= TABLE_BATCH_ROWS
               ? 0
               : rows + reading->table->has_static;
}

/* Reads until the spans end or the page is full; or sets *out_skip, if a batch ends in a partition that has given enough. */
static bool scan_spans(struct reading *reading, struct cql_spans spans, const struct cql_index *index, bool *out_skip)
{
    struct sql_error *err = reading->request->context.error;
    struct table_scan_options options = {.index = index != NULL ? index->stored : NULL,
                                         .backward = reading->statement->selection->backward,
                                         .rows_hint = rows_hint(reading)};
    if (!reading->statement->access->partitions_given && reading->index == NULL && !reading->is_sparse)
        options.counting = COUNTED_AS_WHOLE;
    struct table_scan *scan = NULL;
    bool ok = cql_open_scan(reading->request, reading->table, spans, options, reading->index_key, &scan);
    *out_skip = false;
    for (size_t count = 1; ok && count > 0 && !reading->page.full && !*out_skip;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, err) && (count < 2 || sql_txn_poll(reading->request->txn, err));
        for (size_t i = 0; ok && i < count && !reading->page.full; i++) {
            *out_skip = cql_page_has_enough_of(&reading->page,
                                               cql_partition_of(value_view(rows[i].values[STORED_POSITION])));
            ok = *out_skip || visit(reading, rows[i].values, index != NULL);
        }
    }
    table_scan_close(scan);
    return ok;
}

static bool read_spans(struct reading *reading, struct cql_spans spans)
{
    for (bool skip = true; skip && !reading->page.full;) {
        clip(reading, &spans);
        if (spans.count == 0) break;
        if (!scan_spans(reading, spans, reading->index, &skip)) return false;
    }
    return true;
}

/* The index leads to static rows, each of which stands for its whole partition. */
static bool read_by_static_index(struct reading *reading, struct cql_spans spans)
{
    struct cql_request *request = reading->request;
    struct bytes resumed = cql_partition_of(reading->resumed);
    if (resumed.n != 0 && bytes_compare(resumed, spans.at[0].low) > 0) spans.at[0].low = resumed;
    struct table_scan *scan = NULL;
    bool ok = cql_open_scan(request, reading->table, spans,
                            (struct table_scan_options){.index = reading->index->stored}, reading->index_key, &scan),
         skip;
    for (size_t count = 1; ok && count > 0 && !reading->page.full;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, request->context.error);
        for (size_t i = 0; ok && i < count && !reading->page.full; i++) {
            struct arena_mark mark = arena_mark(&request->arena);
            struct bytes partition = value_view(rows[i].values[STORED_POSITION]);
            struct cql_span span = {partition, cql_end_of(&request->arena, partition)};
            if (bytes_equal(partition, resumed)) clip_span(&request->arena, &span, reading->resumed, false);
            ok = scan_spans(reading, (struct cql_spans){&span, 1}, NULL, &skip);
            arena_release(&request->arena, mark);
        }
    }
    table_scan_close(scan);
    return ok;
}

/* ---- the statement ---- */

static void choose_index(struct reading *reading)
{
    const struct cql_access *access = reading->statement->access;
    const struct cql_index *index = access->index;
    if (index == NULL || access->searches ||
        (access->partitions_given && reading->table->columns[index->column].is_static))
        return;
    const struct operand *operand = &reading->operands[access->index_predicate];
    const struct predicate *predicate = &reading->statement->where[access->index_predicate];
    struct bytes value = operand->values.at[0];
    if (predicate->left.kind == TERM_TUPLE)
        value = cql_split(&reading->request->arena, predicate->left.type, value)
                    .at[index->column - cql_first_column(predicate)];
    reading->index = index;
    reading->index_key = cql_index_key(&reading->request->arena, reading->table->columns[index->column].type,
                                       index->target, index->target == CQL_INDEX_KEYS ? value : operand->key, value);
}

static bool read_table(struct reading *reading, struct scope *scope)
{
    struct cql_request *request = reading->request;
    struct cql_spans spans;
    if (request->message.consistency == CONSISTENCY_ANY)
        return cql_invalid(request->context.error, "The consistency level ANY is only supported for writes");
    choose_index(reading);
    if (!cql_spans_of(scope, reading->statement, reading->operands,
                      reading->table->has_static && reading->index == NULL, true, &spans))
        return false;
    bool one_row = spans.count == 1 && spans.at[0].single && reading->index == NULL;
    if (!request->needs_majority) embedded_set_reads(request->txn, EMBEDDED_AVAILABLE);
    else if (one_row) embedded_set_reads(request->txn, EMBEDDED_LATEST);
    reading->resumed = cql_copy(&request->arena, buf_view(&reading->page.position));
    if (reading->statement->access->searches) {
        if (!cql_search_index(request, reading->statement, reading->operands, &spans)) return false;
        reading->is_sparse = spans.count > 0 && spans.at[0].single;
    }
    bool by_static = reading->index != NULL && reading->table->columns[reading->index->column].is_static;
    return (by_static ? read_by_static_index(reading, spans) : read_spans(reading, spans)) && leave_partition(reading);
}

static bool read_system_table(struct reading *reading)
{
    struct cql_cell *rows;
    size_t count;
    if (!cql_system_rows(reading->request, reading->table, &rows, &count)) return false;
    for (size_t i = 0; i < count && !reading->page.full; i++, rows += reading->table->column_count) {
        arena_reset(&reading->page.scratch);
        struct bytes position = cql_concat(&reading->page.scratch, BYTES_LIT("no token\xff\xff"), rows[0].value);
        if (!offer(reading, position, rows)) return false;
    }
    return true;
}

bool cql_select(struct cql_request *request, struct cql_call call)
{
    const struct cql_statement *statement = call.statement;
    struct reading reading = {.request = request, .statement = statement, .table = statement->table};
    struct scope scope = cql_scope(request, call.arguments);
    bool ok = cql_page_init(&reading.page, request, call) && cql_check_privileges(request, reading.table, MAY_READ) &&
              cql_evaluate_operands(&scope, statement->where, statement->where_count, &reading.operands) &&
              (reading.table->relation != NULL ? read_table(&reading, &scope) : read_system_table(&reading)) &&
              cql_page_finish(&reading.page);
    cql_page_deinit(&reading.page);
    arena_deinit(&reading.partition_arena);
    return ok;
}

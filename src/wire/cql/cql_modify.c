/* cql_modify.c - INSERT, UPDATE and DELETE, alone or in a batch, with their conditions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * All rows that the statements name are locked and read at once, in the order of their keys. Then the conditions are
 * checked, the rows are changed in memory, and written. The statements of a batch share a timestamp, as in Cassandra: the deletion
 * of a row wins over all its writes, and cql_change.c decides between writes. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/mutation.h"
#include "query/value/jsonb.h"
#include "query/value/scalar.h"
#include "wire/cql/cql_internal.h"

#define TIMESTAMP_SLACK_S (24 * 3600) /* a client's clock may be this wrong, as with a mistaken time zone */

struct named_row {
    const struct cql_table *table;
    struct cql_span span;
    struct table_row stored; /* values is NULL if it is absent */
    struct cql_row row;
    bool changed;
    bool deleted;                                 /* by one of the statements */
    const struct evaluated_change **last_changes; /* in a batch, for each column; NULL before the first */
    struct evaluated_change *changes;             /* in a batch: those of all statements, applied together */
    size_t change_count;
    bool inserted;
    int64_t inserted_expiry;
};

/* A statement whose terms are evaluated. */
struct mutation {
    const struct cql_statement *statement;
    struct scope scope;
    struct operand *where, *conditions;
    struct evaluated_change *changes;
    struct cql_spans spans;
    int64_t expiry;
};

struct writing {
    struct cql_request *request;
    struct sql_error *err;
    struct mutation *mutations;
    size_t mutation_count;
    struct named_row *rows; /* by table and position */
    size_t row_count;
    bool batch;
    bool overwrites; /* see note_overwrites */
    bool overtaken;  /* a row that a range deletion has locked was newer than its scan */
};

static bool is_conditional(const struct cql_statement *statement)
{
    return statement->checks_static || statement->checks_regular;
}
static bool deletes_rows(const struct cql_statement *statement)
{
    return statement->kind == STATEMENT_DELETE && statement->change_count == 0;
}

static bool is_static_row(const struct cql_table *table, struct bytes position)
{
    return table->key_count > table->partition_count && cql_partition_of(position).n == position.n;
}

/* ---- evaluating ---- */

static bool decode_json_row(struct mutation *mutation)
{
    const struct cql_statement *statement = mutation->statement;
    const struct cql_table *table = statement->table;
    struct sql_context *context = &mutation->scope.context;
    struct bytes text, key, member;
    if (!cql_evaluate(&mutation->scope, statement->json_row, &text)) return false;
    if (text.p == NULL || bytes_equal(text = text_trim(text), BYTES_LIT("null")))
        return cql_invalid(context->error, "Got null for INSERT JSON values");
    if (!json_validate(context, text) || json_text_kind(text) != JSON_KIND_OBJECT)
        return cql_invalid(context->error, "Could not decode JSON string as a map: %.*s", SHOWN(text));
    struct bytes *arguments = ARENA_ARRAY(context->arena, struct bytes, statement->marker_count + table->column_count);
    struct bytes *values = arguments + statement->marker_count;
    memcpy(arguments, mutation->scope.arguments, statement->marker_count * sizeof *arguments);
    for (size_t i = table->key_count; statement->default_unset && i < table->column_count; i++) values[i] = CQL_UNSET;
    for (size_t at = 0; json_text_next(text, &at, &key, &member);) {
        const char *name;
        if (!cql_name_from_json(context, key, &name)) return false;
        int column = cql_find_column(table, name);
        if (column < 0) return cql_invalid(context->error, "JSON values map contains unrecognized column: %s", name);
        if (!cql_from_json(context, table->columns[column].type, member, &values[column]) ||
            !arena_check(context->arena, 0, context->error))
            return false;
    }
    mutation->scope.arguments = arguments;
    return true;
}

static bool evaluate_expiry(struct mutation *mutation)
{
    const struct cql_statement *statement = mutation->statement;
    struct sql_error *err = mutation->scope.context.error;
    struct bytes value = CQL_UNSET;
    if (statement->ttl != NULL && !cql_evaluate(&mutation->scope, statement->ttl, &value)) return false;
    int64_t ttl = cql_is_unset(value) ? statement->table->default_ttl : cql_integer(value);
    if (ttl < 0) return cql_invalid(err, "A TTL must be greater or equal to 0, but was %" PRId64, ttl);
    if (ttl > CQL_TTL_MAX) return cql_invalid(err, "ttl is too large. The maximum is %d", CQL_TTL_MAX);
    mutation->expiry = ttl != 0 ? mutation->scope.now + ttl : 0;
    return true;
}

static bool evaluate_changes(struct mutation *mutation)
{
    const struct cql_statement *statement = mutation->statement;
    struct scope *scope = &mutation->scope;
    mutation->changes = ARENA_ARRAY(scope->context.arena, struct evaluated_change, statement->change_count);
    for (size_t i = 0; i < statement->change_count; i++) {
        struct evaluated_change *out = &mutation->changes[i];
        const struct change *change = out->change = &statement->changes[i];
        if (!cql_evaluate(scope, &change->value, &out->value)) return false;
        if (change->target.kind != TERM_ELEMENT) continue;
        if (!cql_evaluate(scope, &change->target.parts[1], &out->key)) return false;
        if (cql_is_unset(out->key) &&
            !(change->kind == CHANGE_DELETE && change->target.parts[0].type->kind == CQL_LIST))
            return cql_invalid(scope->context.error, "Invalid unset value for a map key or list index");
    }
    return true;
}

static bool evaluate(struct cql_request *request, struct cql_call call, struct mutation *out)
{
    const struct cql_statement *statement = call.statement;
    unsigned privileges = statement->kind == STATEMENT_DELETE ? MAY_DELETE
                                                              : MAY_INSERT | MAY_UPDATE; /* each may do either */
    if (!cql_check_privileges(request, statement->table, privileges | (is_conditional(statement) ? MAY_READ : 0u)))
        return false;
    *out = (struct mutation){.statement = statement, .scope = cql_scope(request, call.arguments)};
    bool whole_partition = deletes_rows(statement) && !statement->access->has_clustering &&
                           statement->table->has_static;
    return (statement->json_row == NULL || decode_json_row(out)) && evaluate_expiry(out) && evaluate_changes(out) &&
           cql_evaluate_operands(&out->scope, statement->where, statement->where_count, &out->where) &&
           cql_evaluate_operands(&out->scope, statement->conditions, statement->condition_count, &out->conditions) &&
           cql_spans_of(&out->scope, statement, out->where,
                        statement->changes_static || statement->checks_static || whole_partition,
                        statement->changes_regular || statement->checks_regular || deletes_rows(statement),
                        &out->spans);
}

/* ---- the rows that the statements name ---- */

static int compare_rows(const void *left, const void *right)
{
    const struct named_row *a = left, *b = right;
    uint32_t first = a->table->relation->oid, second = b->table->relation->oid;
    return first != second ? (first < second ? -1 : 1) : bytes_compare(a->span.low, b->span.low);
}

/* The first named row at or after the position. */
static struct named_row *row_from(const struct writing *writing, const struct cql_table *table, struct bytes position)
{
    struct named_row wanted = {table, {position}};
    size_t low = 0;
    for (size_t high = writing->row_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (compare_rows(&writing->rows[middle], &wanted) < 0) low = middle + 1;
        else high = middle;
    }
    return &writing->rows[low];
}

static bool name_rows(struct writing *writing)
{
    size_t count = 0, most = 0;
    for (size_t i = 0; i < writing->mutation_count; i++) most += writing->mutations[i].spans.count;
    if (!arena_check(&writing->request->arena, most * sizeof *writing->rows, writing->err)) return false;
    writing->rows = ARENA_ARRAY(&writing->request->arena, struct named_row, most);
    for (const struct mutation *mutation = writing->mutations; mutation < writing->mutations + writing->mutation_count;
         mutation++)
        for (size_t i = 0; i < mutation->spans.count; i++)
            if (mutation->spans.at[i].single)
                writing->rows[count++] = (struct named_row){mutation->statement->table, mutation->spans.at[i]};
    if (count > 1) qsort(writing->rows, count, sizeof *writing->rows, compare_rows);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || compare_rows(&writing->rows[writing->row_count - 1], &writing->rows[i]) != 0)
            writing->rows[writing->row_count++] = writing->rows[i];
    return true;
}

static size_t rows_of_one_table(const struct writing *writing, size_t first)
{
    size_t end = first;
    while (end < writing->row_count && writing->rows[end].table == writing->rows[first].table) end++;
    return end - first;
}

static bool lock_rows(struct writing *writing, struct named_row *named, size_t named_count)
{
    struct arena *arena = &writing->request->arena;
    const struct cql_table *table = named->table;
    struct cql_spans spans = {ARENA_ARRAY(arena, struct cql_span, named_count), named_count};
    for (size_t i = 0; i < named_count; i++) spans.at[i] = named[i].span;
    struct table_scan *scan = NULL;
    bool ok = cql_open_scan(writing->request, table, spans, (struct table_scan_options){.will_lock = true}, CQL_NULL,
                            &scan);
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, writing->err) && arena_check(arena, 0, writing->err);
        for (size_t i = 0; ok && i < count; i++) {
            struct table_row *stored = &row_from(writing, table, value_view(rows[i].values[STORED_POSITION]))->stored;
            *stored = (struct table_row){cql_copy(arena, rows[i].key),
                                         ARENA_ARRAY(arena, struct value, table->relation->column_count)};
            for (size_t k = 0; k < table->relation->column_count; k++)
                stored->values[k] = value_copy(arena, rows[i].values[k]);
        }
    }
    table_scan_close(scan);
    for (size_t i = 0; ok && i < named_count; i++) {
        named[i].row = cql_row_read(arena, table, named[i].stored.values, writing->mutations[0].scope.now);
        for (size_t k = 0; k < table->key_count; k++) named[i].row.cells[k].value = named[i].span.key[k];
        ok = arena_check(arena, 0, writing->err) &&
             cql_check_clock(writing->request, table, named[i].stored.values, writing->mutations[0].scope.now);
    }
    return ok;
}

/* A TTL that is counted from a clock that is behind would end early. Locking has told the session the time of the rows'
 * leaders, which never goes back. A second of difference may come from rounding alone. */
static void count_ttls_from_leaders(struct writing *writing)
{
    int64_t leaders_now = (int64_t)(hlc_ms(data_token(sql_txn_data(writing->request->txn))) / 1000);
    for (size_t i = 0; i < writing->mutation_count && !MUTATION("ttl_counted_from_own_clock"); i++) {
        struct mutation *mutation = &writing->mutations[i];
        int64_t behind_s = leaders_now - mutation->scope.now;
        if (mutation->expiry != 0 && behind_s > 1) mutation->expiry += behind_s;
    }
}

static bool store_rows(struct writing *writing, const struct named_row *named, size_t count)
{
    struct table_writer *writer = NULL;
    bool ok = table_writer_open(writing->request->txn, named->table->relation, &writer, writing->err);
    for (const struct named_row *end = named + count; ok && named < end; named++) {
        if (!named->changed) continue;
        if (!cql_row_is_live(named->table, &named->row)) {
            ok = named->stored.values == NULL || table_delete(writer, &named->stored, writing->err);
            continue;
        }
        struct value *values = cql_row_store(&writing->request->arena, named->table, named->span.low, &named->row);
        ok = (named->stored.values != NULL ? table_update(writer, &named->stored, values, writing->err)
                                           : table_insert(writer, values, writing->err)) &&
             arena_check(&writing->request->arena, 0, writing->err);
    }
    ok = ok && table_writer_finish(writer, writing->err);
    table_writer_close(writer);
    return ok;
}

/* ---- conditions ---- */

/* The row that a statement's conditions are about, with the static columns. *out_exists is about the row alone, if the
 * statement names one. */
static struct cql_cell *checked_row(struct writing *writing, const struct mutation *mutation, bool *out_exists,
                                    bool *out_any)
{
    const struct cql_table *table = mutation->statement->table;
    struct cql_cell *cells = ARENA_ARRAY(&writing->request->arena, struct cql_cell, table->column_count);
    *out_exists = *out_any = false;
    for (size_t i = 0; i < mutation->spans.count; i++) {
        if (!mutation->spans.at[i].single) continue;
        const struct named_row *named = row_from(writing, table, mutation->spans.at[i].low);
        bool is_static = is_static_row(table, named->span.low), live = cql_row_is_live(table, &named->row);
        if (is_static != mutation->statement->checks_regular) *out_exists = live;
        *out_any = *out_any || live;
        for (size_t k = 0; live && k < table->column_count; k++)
            if (named->row.cells[k].value.p != NULL) cells[k] = named->row.cells[k];
    }
    return cells;
}

static bool conditions_hold(struct writing *writing, struct mutation *mutation, bool *out)
{
    const struct cql_statement *statement = mutation->statement;
    bool exists, any, holds;
    mutation->scope.row = checked_row(writing, mutation, &exists, &any);
    if (statement->if_exists ? !exists : statement->if_not_exists && exists) *out = false;
    for (size_t i = 0; i < statement->condition_count; i++) {
        const struct predicate *condition = &statement->conditions[i];
        struct bytes key = mutation->conditions[i].key;
        if (condition->left.kind == TERM_ELEMENT &&
            (key.p == NULL || (condition->left.parts[0].type->kind == CQL_LIST && cql_integer(key) < 0)))
            return cql_invalid(writing->err, "Invalid null key or negative index in the condition on %s",
                               condition->left.parts[0].name);
        if (!cql_predicate_holds(&mutation->scope, condition, &mutation->conditions[i], false, &holds)) return false;
        *out = *out && holds;
    }
    return true;
}

static size_t add_once(size_t *columns, size_t count, size_t column)
{
    for (size_t i = 0; i < count; i++)
        if (columns[i] == column) return count;
    columns[count] = column;
    return count + 1;
}

/* The columns that a refusal shows: those of the conditions, after the key in a batch; all for IF [NOT] EXISTS. */
static size_t shown_columns(const struct writing *writing, size_t **out)
{
    const struct cql_table *table = writing->mutations[0].statement->table;
    size_t *columns = *out = cql_column_order(&writing->request->arena, table),
           count = writing->batch ? table->key_count : 0;
    for (size_t i = 0; i < writing->mutation_count; i++)
        if (writing->mutations[i].statement->if_exists || writing->mutations[i].statement->if_not_exists)
            return table->column_count;
    for (size_t i = 0; i < writing->mutation_count; i++) {
        const struct cql_statement *statement = writing->mutations[i].statement;
        for (size_t k = 0; k < statement->condition_count; k++)
            count = add_once(columns, count, cql_first_column(&statement->conditions[k]));
    }
    return count;
}

/* One row for each row that was checked and exists; else the one column [applied]. */
static void put_outcome(struct writing *writing, bool applied)
{
    struct buf *out = &writing->request->output;
    const struct cql_table *table = writing->mutations[0].statement->table;
    const struct cql_cell **found = arena_zalloc(&writing->request->arena, (writing->row_count + 1) * sizeof(void *));
    size_t row_count = 0, *columns = NULL;
    for (size_t i = 0; !applied && i < writing->mutation_count; i++) {
        const struct mutation *mutation = &writing->mutations[i];
        bool exists, any;
        if (!is_conditional(mutation->statement) || mutation->spans.count == 0) continue;
        const struct cql_cell *cells = checked_row(writing, mutation, &exists, &any);
        size_t slot =
            (size_t)(row_from(
                         writing, table,
                         mutation->spans.at[mutation->statement->checks_regular ? mutation->spans.count - 1 : 0].low) -
                     writing->rows);
        if (!(mutation->statement->condition_count > 0 ? any : exists)) continue;
        row_count += found[slot] == NULL;
        found[slot] = cells;
    }
    size_t column_count = row_count > 0 ? shown_columns(writing, &columns) : 0;
    buf_put_be32(out, RESULT_ROWS);
    buf_put_be32(out, ROWS_ONE_TABLE);
    buf_put_be32(out, (uint32_t)column_count + 1);
    cql_put_string(table->keyspace, out);
    cql_put_string(table->name, out);
    cql_put_string("[applied]", out);
    cql_type_put(cql_native(CQL_BOOLEAN), out);
    for (size_t k = 0; k < column_count; k++) {
        cql_put_string(table->columns[columns[k]].name, out);
        cql_type_put(table->columns[columns[k]].type, out);
    }
    buf_put_be32(out, (uint32_t)MAX(row_count, (size_t)1));
    if (row_count == 0) cql_put_value(applied ? BYTES_LIT("\1") : BYTES_LIT("\0"), out);
    for (size_t i = 0; i < writing->row_count; i++) {
        if (found[i] != NULL) cql_put_value(BYTES_LIT("\0"), out);
        for (size_t k = 0; found[i] != NULL && k < column_count; k++) cql_put_value(found[i][columns[k]].value, out);
    }
}

static bool check_one_partition(const struct writing *writing)
{
    const struct mutation *first = writing->mutations;
    struct bytes partition = CQL_NULL;
    for (const struct mutation *mutation = first; mutation < first + writing->mutation_count; mutation++) {
        if (mutation->statement->table != first->statement->table)
            return cql_invalid(writing->err, "Batch with conditions cannot span multiple tables");
        for (size_t i = 0; i < mutation->spans.count; i++) {
            if (partition.p == NULL) partition = cql_partition_of(mutation->spans.at[i].low);
            if (!bytes_equal(partition, cql_partition_of(mutation->spans.at[i].low)))
                return cql_invalid(writing->err, "Batch with conditions cannot span multiple partitions");
        }
    }
    return true;
}

/* ---- changes ---- */

static void clear_row(struct named_row *named)
{
    const struct cql_table *table = named->table;
    memset(named->row.cells + table->key_count, 0, (table->column_count - table->key_count) * sizeof *named->row.cells);
    named->row.marked = false;
    named->changed = named->deleted = true;
}

static bool removes(const struct evaluated_change *change)
{
    return change->value.p == NULL || change->change->kind == CHANGE_DELETE || change->change->kind == CHANGE_SUBTRACT;
}

/* Whether `later`, which writes a value, takes the place of what `earlier` did to the same column. */
static bool replaces(const struct evaluated_change *later, const struct evaluated_change *earlier)
{
    const struct term *target = &later->change->target, *earlier_target = &earlier->change->target;
    if (target->kind != earlier_target->kind || later->change->kind != CHANGE_SET)
        return removes(earlier) || (target->kind == TERM_COLUMN && later->change->kind == CHANGE_SET);
    bool same_part = target->kind == TERM_ELEMENT ? bytes_equal(later->key, earlier->key)
                                                  : target->position == earlier_target->position;
    return same_part && (removes(earlier) || !bytes_equal(later->value, earlier->value));
}

/* Finds the writes that may lose to an earlier statement of their batch, so that the client is warned. */
static void note_overwrites(struct writing *writing, const struct mutation *mutation, struct named_row *named,
                            bool is_static)
{
    const struct cql_table *table = named->table;
    if (named->last_changes == NULL)
        named->last_changes = arena_zalloc(&writing->request->arena, table->column_count * sizeof(void *));
    if (named->deleted && mutation->statement->kind == STATEMENT_INSERT && !is_static) writing->overwrites = true;
    for (size_t i = 0; i < mutation->statement->change_count; i++) {
        const struct evaluated_change *change = &mutation->changes[i];
        const struct term *target = &change->change->target;
        size_t column = target->kind == TERM_COLUMN ? target->position : target->parts[0].position;
        if (table->columns[column].is_static != is_static || cql_is_unset(change->value) || cql_is_unset(change->key))
            continue;
        const struct evaluated_change *earlier = named->last_changes[column];
        if (!removes(change) && (named->deleted || (earlier != NULL && replaces(change, earlier))))
            writing->overwrites = true;
        named->last_changes[column] = change;
    }
}

static bool change_row(struct writing *writing, struct mutation *mutation, struct named_row *named)
{
    const struct cql_statement *statement = mutation->statement;
    bool is_static = is_static_row(named->table, named->span.low);
    if (deletes_rows(statement) && !(is_static && statement->access->has_clustering)) clear_row(named);
    if (!(is_static ? statement->changes_static : statement->changes_regular)) return true;
    named->changed = true;
    if (writing->batch && !named->table->has_counters) note_overwrites(writing, mutation, named, is_static);
    if (statement->kind == STATEMENT_INSERT && !is_static) {
        int64_t expiry = named->inserted ? MAX(named->inserted_expiry, mutation->expiry) : mutation->expiry;
        named->row = (struct cql_row){named->row.cells, true, expiry};
        named->inserted = true;
        named->inserted_expiry = expiry;
    }
    for (size_t i = 0; i < statement->change_count; i++) {
        mutation->changes[i].expiry = mutation->expiry;
        if (writing->batch)
            *CQL_APPEND(&writing->request->arena, named->changes, named->change_count) = mutation->changes[i];
    }
    if (writing->batch) return arena_check(&writing->request->arena, 0, writing->err);
    return cql_apply_changes(&writing->request->context, named->table, mutation->changes, statement->change_count,
                             is_static, &named->row);
}

static bool apply_batched_changes(struct writing *writing)
{
    for (struct named_row *named = writing->rows; named < writing->rows + writing->row_count; named++) {
        if (named->deleted) clear_row(named);
        else if (!cql_apply_changes(&writing->request->context, named->table, named->changes, named->change_count,
                                    is_static_row(named->table, named->span.low), &named->row))
            return false;
        fiber_yield();
    }
    return true;
}

/* A span may hold more than its predicates allow, where they bound columns that are ordered in different directions. */
static bool lies_in_range(struct mutation *mutation, struct arena *scratch, const struct cql_cell *row, bool *out)
{
    struct scope scope = mutation->scope;
    scope.context.arena = scratch;
    scope.row = row;
    *out = true;
    for (size_t i = 0; *out && i < mutation->statement->where_count; i++) {
        const struct predicate *predicate = &mutation->statement->where[i];
        if (!predicate->enforced && !cql_predicate_holds(&scope, predicate, &mutation->where[i], true, out))
            return false;
    }
    return true;
}

static bool delete_batch(struct writing *writing, struct mutation *mutation, struct table_writer *writer,
                         const struct table_row *rows, size_t count, struct arena *scratch)
{
    const struct cql_table *table = mutation->statement->table;
    struct table_row *doomed = ARENA_ARRAY(scratch, struct table_row, count);
    enum row_lock_outcome *outcomes = ARENA_ARRAY(scratch, enum row_lock_outcome, count);
    size_t doomed_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct named_row wanted = {table, {value_view(rows[i].values[STORED_POSITION])}},
                         *named = row_from(writing, table, wanted.span.low);
        bool inside;
        if (named < writing->rows + writing->row_count && compare_rows(named, &wanted) == 0) continue;
        if (!lies_in_range(mutation, scratch, cql_row_read(scratch, table, rows[i].values, 0).cells, &inside))
            return false;
        if (inside) doomed[doomed_count++] = rows[i];
    }
    if (!table_lock_rows(writing->request->txn, table->relation, doomed, doomed_count, ROW_LOCK_UPDATE, ROW_WAIT,
                         scratch, outcomes, writing->err))
        return false;
    for (size_t i = 0; i < doomed_count; i++) {
        if (outcomes[i] == ROW_CHANGED) writing->overtaken = true;
        if (outcomes[i] != ROW_GONE && !table_delete(writer, &doomed[i], writing->err)) return false;
    }
    return true;
}

static bool delete_scanned(struct writing *writing, struct mutation *mutation, struct cql_span span)
{
    struct cql_request *request = writing->request;
    const struct cql_table *table = mutation->statement->table;
    bool ok = true, inside;
    struct arena scratch = {0};
    const struct named_row *end = row_from(writing, table, span.high);
    for (struct named_row *named = row_from(writing, table, span.low); ok && named < end; named++) {
        ok = lies_in_range(mutation, &scratch, named->row.cells, &inside);
        if (ok && inside) clear_row(named);
    }
    struct table_scan *scan = NULL;
    struct table_writer *writer = NULL;
    embedded_set_reads(request->txn, EMBEDDED_SNAPSHOT);
    ok = ok &&
         cql_open_scan(request, table, (struct cql_spans){&span, 1}, (struct table_scan_options){0}, CQL_NULL, &scan) &&
         table_writer_open(request->txn, table->relation, &writer, writing->err);
    for (size_t count = 1; ok && count > 0; arena_reset(&scratch)) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, writing->err) &&
             delete_batch(writing, mutation, writer, rows, count, &scratch);
    }
    ok = ok && table_writer_finish(writer, writing->err);
    table_writer_close(writer);
    table_scan_close(scan);
    arena_deinit(&scratch);
    return ok;
}

/* A batch that has changed one of the rows since the scan may also have added some, and must not be deleted in part. So
 * the range is scanned again; that ends soon, as the rows stay locked. */
static bool delete_range(struct writing *writing, struct mutation *mutation, struct cql_span span)
{
    do {
        writing->overtaken = false;
        txn_statement(sql_txn_data(writing->request->txn));
        if (!delete_scanned(writing, mutation, span)) return false;
    } while (writing->overtaken);
    return true;
}

static bool apply(struct writing *writing)
{
    for (struct mutation *mutation = writing->mutations; mutation < writing->mutations + writing->mutation_count;
         mutation++) {
        for (const struct cql_span *span = mutation->spans.at; span < mutation->spans.at + mutation->spans.count;
             span++)
            if (span->single ? !change_row(writing, mutation, row_from(writing, mutation->statement->table, span->low))
                             : !delete_range(writing, mutation, *span))
                return false;
        if (writing->batch) fiber_yield();
    }
    if (writing->batch && !apply_batched_changes(writing)) return false;
    for (size_t first = 0, count; first < writing->row_count; first += count) {
        count = rows_of_one_table(writing, first);
        if (!store_rows(writing, &writing->rows[first], count)) return false;
    }
    return true;
}

/* The log orders writes, which agrees with a timestamp that a driver takes from its clock. One that the application has chosen asks
 * for another order, like USING TIMESTAMP. Cassandra, too, ignores it for counters and conditions. */
static bool check_timestamp(const struct writing *writing)
{
    const struct cql_message *message = &writing->request->message;
    if (!message->has_timestamp || writing->request->write != WRITES_ROWS || writing->mutation_count == 0) return true;
    int64_t ahead_s = message->timestamp_us / 1000000 - writing->mutations[0].scope.now;
    return (ahead_s >= -TIMESTAMP_SLACK_S && ahead_s <= TIMESTAMP_SLACK_S) ||
           sql_fail(
               writing->err, "0A000",
               "A timestamp that is more than a day from the cluster's time is not supported: writes take effect in the "
               "order of their commits");
}

bool cql_modify(struct cql_request *request, const struct cql_call *calls, size_t count, bool batch)
{
    struct writing writing = {request, request->context.error, ARENA_ARRAY(&request->arena, struct mutation, count),
                              count, .batch = batch};
    bool conditional = false, applied = true;
    for (size_t i = 0; i < count; i++) {
        if (!evaluate(request, calls[i], &writing.mutations[i]) || !arena_check(&request->arena, 0, writing.err))
            return false;
        conditional = conditional || is_conditional(calls[i].statement);
    }
    request->write = conditional                                            ? WRITES_CONDITIONALLY
                     : count > 0 && calls[0].statement->table->has_counters ? WRITES_COUNTERS
                                                                            : WRITES_ROWS;
    if (!check_timestamp(&writing) || (conditional && !check_one_partition(&writing)) || !name_rows(&writing))
        return false;
    embedded_set_reads(request->txn, EMBEDDED_LATEST);
    for (size_t first = 0, rows; first < writing.row_count; first += rows) {
        rows = rows_of_one_table(&writing, first);
        if (!lock_rows(&writing, &writing.rows[first], rows)) return false;
    }
    count_ttls_from_leaders(&writing);
    for (size_t i = 0; conditional && i < count; i++)
        if (!conditions_hold(&writing, &writing.mutations[i], &applied)) return false;
    if (applied && !apply(&writing)) return false;
    if (writing.overwrites)
        cql_warn(request, "The batch writes what an earlier statement of it deleted or set. The statements share a "
                          "timestamp, so the deletion or the greater value wins");
    if (conditional) put_outcome(&writing, applied);
    else buf_put_be32(&request->output, RESULT_VOID);
    return true;
}

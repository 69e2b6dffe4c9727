/* cql_modify.c - INSERT, UPDATE and DELETE, alone or in a batch, with their conditions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The partitions (cql_ranges.c) and then all rows that the statements name are locked and read, in the order of their keys. Then the
 * conditions are checked, ranges are deleted, and cql_change.c merges all that the statements do to a named row into it. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/mutation.h"
#include "cql/exec/cql_internal.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/scalar.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/storage.h"

#define TIMESTAMP_SLACK_S (24 * 3600) /* a client's clock may be this wrong, as with a mistaken time zone */

struct named_row {
    const struct cql_table *table;
    struct cql_span span;
    struct table_row stored; /* values is NULL if it is absent */
    struct cql_row row;      /* what is live of that */
    cql_effect_pointer *effects;
    size_t effect_count;
    int64_t covered, deleted;                     /* as in struct cql_row_change */
    bool is_deleted;                              /* by a statement without a chosen timestamp */
    const struct evaluated_change **last_changes; /* by such statements, for each column; or NULL */
};

/* A statement whose terms are evaluated. */
struct mutation {
    const struct cql_statement *statement;
    struct scope scope;
    struct operand *where, *conditions;
    struct cql_effect effect;
    struct cql_spans spans;
};

struct writing {
    struct cql_request *request;
    struct sql_error *err;
    struct mutation *mutations;
    size_t mutation_count;
    struct named_row *rows; /* by table and position */
    size_t row_count;
    struct cql_partition *partitions; /* likewise; none of tables without clustering columns */
    size_t partition_count;
    struct arena scratch;       /* for one row, or one batch of a scan */
    struct cql_views *views;    /* of the table that is being written */
    struct cql_cell *first_row; /* see read_first_row; NULL: there is none, or it is not wanted */
    bool batch;
    bool overwrites; /* see note_overwrites */
};

static bool is_conditional(const struct cql_statement *statement)
{
    return statement->checks_static || statement->checks_regular;
}
static bool deletes_rows(const struct cql_statement *statement)
{
    return statement->kind == STATEMENT_DELETE && statement->change_count == 0;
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
    mutation->effect.expiry = ttl != 0 ? mutation->scope.now + ttl : 0;
    return true;
}

static bool evaluate_changes(struct mutation *mutation)
{
    const struct cql_statement *statement = mutation->statement;
    struct scope *scope = &mutation->scope;
    mutation->effect.changes = ARENA_ARRAY(scope->context.arena, struct evaluated_change, statement->change_count);
    for (size_t i = 0; i < statement->change_count; i++) {
        struct evaluated_change *out = &mutation->effect.changes[i];
        const struct change *change = out->change = &statement->changes[i];
        out->column = (change->target.kind == TERM_COLUMN ? &change->target : change->target.parts)->position;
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
    out->effect = (struct cql_effect){.change_count = statement->change_count,
                                      .inserts = statement->kind == STATEMENT_INSERT,
                                      .deletes = deletes_rows(statement)};
    return (statement->json_row == NULL || decode_json_row(out)) && evaluate_expiry(out) && evaluate_changes(out) &&
           cql_evaluate_operands(&out->scope, statement->where, statement->where_count, &out->where) &&
           cql_evaluate_operands(&out->scope, statement->conditions, statement->condition_count, &out->conditions) &&
           cql_spans_of(&out->scope, statement, out->where, statement->changes_static || statement->checks_static,
                        statement->changes_regular || statement->checks_regular || deletes_rows(statement),
                        &out->spans);
}

/* A driver's timestamp that is far from the cluster's time was chosen by the application, like USING TIMESTAMP. As in Cassandra,
 * counters and conditions use the server's clock. */
static struct cql_time default_time(const struct writing *writing)
{
    struct cql_request *request = writing->request;
    const struct cql_message *message = &request->message;
    int64_t now_us = request->context.hooks->clock_us(&request->context) + SQL_EPOCH_UNIX_US;
    if (!message->has_timestamp || request->write != WRITES_ROWS) return (struct cql_time){now_us, TIME_OF_SERVER};
    int64_t ahead_s = message->timestamp_us / SECOND_US - now_us / SECOND_US;
    if (ahead_s < -TIMESTAMP_SLACK_S || ahead_s > TIMESTAMP_SLACK_S)
        return (struct cql_time){message->timestamp_us, TIME_CHOSEN};
    return (struct cql_time){message->timestamp_us, TIME_OF_DRIVER};
}

static bool evaluate_time(struct writing *writing, struct mutation *mutation, const struct term *term,
                          struct cql_time time)
{
    struct cql_request *request = writing->request;
    struct bytes value = CQL_UNSET;
    if (term != NULL && request->write == WRITES_CONDITIONALLY)
        return cql_invalid(writing->err, "Cannot provide custom timestamp for conditional BATCH");
    if (term != NULL && !cql_evaluate(&mutation->scope, term, &value)) return false;
    if (!cql_is_unset(value) && value.n == 0) return cql_invalid(writing->err, "Invalid null value of timestamp");
    if (!cql_is_unset(value)) time = (struct cql_time){cql_integer(value), TIME_CHOSEN};
    if (time.timestamp == CQL_NO_TIMESTAMP)
        return cql_invalid(writing->err, "Out of bound timestamp: it must be above %" PRId64, CQL_NO_TIMESTAMP);
    mutation->effect.time = time;
    return true;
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
                writing->rows[count++] = (struct named_row){mutation->statement->table, mutation->spans.at[i],
                                                            .covered = CQL_NO_TIMESTAMP, .deleted = CQL_NO_TIMESTAMP};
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

static bool lock_rows(struct writing *writing, struct named_row *named, size_t count)
{
    struct arena *arena = &writing->request->arena;
    const struct cql_table *table = named->table;
    struct bytes *positions = ARENA_ARRAY(arena, struct bytes, count);
    struct table_row *stored = ARENA_ARRAY(arena, struct table_row, count);
    for (size_t i = 0; i < count; i++) positions[i] = named[i].span.low;
    bool ok = cql_lock_positions(writing->request, table, positions, count, ROW_LOCK_UPDATE, arena, stored);
    for (size_t i = 0; ok && i < count; i++) {
        named[i].stored = stored[i];
        named[i].row = cql_row_read(arena, table, stored[i].values, writing->mutations[0].scope.now);
        for (size_t k = 0; k < table->key_count; k++) named[i].row.cells[k].value = named[i].span.key[k];
        ok = arena_check(arena, 0, writing->err) &&
             cql_check_clock(writing->request, table, stored[i].values, writing->mutations[0].scope.now);
    }
    return ok;
}

/* ---- their partitions ---- */

static int compare_partitions(const void *left, const void *right)
{
    const struct cql_partition *a = left, *b = right;
    return compare_rows(&(struct named_row){a->table, {a->position}}, &(struct named_row){b->table, {b->position}});
}

/* NULL if its table has no ranges. */
static struct cql_partition *partition_of(const struct writing *writing, const struct cql_table *table,
                                          struct bytes position)
{
    struct cql_partition wanted = {table, cql_partition_of(position)};
    return writing->partition_count == 0
               ? NULL
               : bsearch(&wanted, writing->partitions, writing->partition_count, sizeof wanted, compare_partitions);
}

static bool name_partitions(struct writing *writing)
{
    struct cql_partition *all = NULL;
    size_t count = 0;
    for (size_t i = 0; i < writing->mutation_count; i++) {
        const struct mutation *mutation = &writing->mutations[i];
        const struct cql_table *table = mutation->statement->table;
        for (size_t k = 0; table->key_count > table->partition_count && k < mutation->spans.count; k++) {
            struct cql_partition named = {table, cql_partition_of(mutation->spans.at[k].low),
                                          !mutation->spans.at[k].single};
            if (count > 0 && compare_partitions(&all[count - 1], &named) == 0) all[count - 1].deletes |= named.deletes;
            else *CQL_APPEND(&writing->request->arena, all, count) = named;
        }
        if (!arena_check(&writing->request->arena, 0, writing->err)) return false;
    }
    if (count > 1) qsort(all, count, sizeof *all, compare_partitions);
    writing->partitions = all;
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && compare_partitions(&all[writing->partition_count - 1], &all[i]) == 0)
            all[writing->partition_count - 1].deletes |= all[i].deletes;
        else all[writing->partition_count++] = all[i];
    }
    return true;
}

static size_t partitions_of_one_table(const struct writing *writing, size_t first)
{
    size_t end = first;
    while (end < writing->partition_count && writing->partitions[end].table == writing->partitions[first].table) end++;
    return end - first;
}

static bool lock_all(struct writing *writing)
{
    if (!name_rows(writing) || !name_partitions(writing)) return false;
    for (size_t first = 0, count; first < writing->partition_count; first += count) {
        count = partitions_of_one_table(writing, first);
        if (!cql_lock_partitions(writing->request, &writing->partitions[first], count)) return false;
    }
    for (size_t first = 0, count; first < writing->row_count; first += count) {
        count = rows_of_one_table(writing, first);
        if (!lock_rows(writing, &writing->rows[first], count)) return false;
    }
    return true;
}

/* Deletions below every timestamp of the request change nothing, and need not be looked for. */
static bool find_covering_deletions(struct writing *writing)
{
    int64_t least = INT64_MAX;
    for (size_t i = 0; i < writing->mutation_count; i++)
        least = MIN(least, writing->mutations[i].effect.time.timestamp);
    for (size_t i = 0; i < writing->row_count; i++) {
        struct named_row *named = &writing->rows[i];
        struct cql_partition *partition = partition_of(writing, named->table, named->span.low);
        if (partition != NULL && partition->newest.timestamp >= least &&
            !cql_find_deletion(writing->request, partition, named->span.low, &named->covered))
            return false;
    }
    return true;
}

/* A TTL that is counted from a clock that is behind would end early. Locking has told the session the time of the rows'
 * leaders, which never goes back. A second of difference may come from rounding alone. */
static void count_ttls_from_leaders(struct writing *writing)
{
    int64_t leaders_now = (int64_t)(hlc_ms(data_token(sql_txn_data(writing->request->txn))) / 1000);
    for (size_t i = 0; i < writing->mutation_count && !MUTATION("ttl_counted_from_own_clock"); i++) {
        struct mutation *mutation = &writing->mutations[i];
        int64_t behind_s = leaders_now - mutation->scope.now;
        if (mutation->effect.expiry != 0 && behind_s > 1) mutation->effect.expiry += behind_s;
    }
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
        bool is_static = cql_is_static_row(table, named->span.low), live = cql_row_is_live(table, &named->row);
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

static void keep_if_first_row(struct writing *writing, const struct cql_table *table, const struct value *stored)
{
    struct arena *arena = &writing->request->arena;
    if (cql_is_static_row(table, value_view(stored[STORED_POSITION]))) return;
    struct cql_row row = cql_row_read(&writing->scratch, table, stored, writing->mutations[0].scope.now);
    if (!cql_row_is_live(table, &row)) return;
    writing->first_row = ARENA_ARRAY(arena, struct cql_cell, table->column_count);
    for (size_t i = 0; i < table->column_count; i++) writing->first_row[i].value = cql_copy(arena, row.cells[i].value);
}

/* If all conditions are on static columns, Cassandra's refusal shows them within the partition's first row. So a client can tell a
 * partition without static values from an absent one. The row is not read if nothing of it would show. */
static bool read_first_row(struct writing *writing)
{
    const struct mutation *checked = NULL;
    bool shows_rows = writing->batch, exists, any;
    for (const struct mutation *m = writing->mutations; m < writing->mutations + writing->mutation_count; m++) {
        if (m->statement->checks_regular) return true;
        if (m->statement->checks_static && m->spans.count != 0) checked = m;
        shows_rows = shows_rows || m->statement->if_exists || m->statement->if_not_exists;
    }
    if (checked == NULL) return true;
    checked_row(writing, checked, &exists, &any);
    if (any && !shows_rows) return true;
    struct cql_request *request = writing->request;
    const struct cql_table *table = checked->statement->table;
    struct bytes partition = cql_partition_of(checked->spans.at[0].low);
    struct cql_span span = {partition, cql_end_of(&request->arena, partition)};
    struct table_scan *scan = NULL;
    txn_statement(sql_txn_data(request->txn));
    embedded_set_reads(request->txn, EMBEDDED_SNAPSHOT);
    bool ok = cql_open_scan(request, table, (struct cql_spans){&span, 1}, (struct table_scan_options){.rows_hint = 2},
                            CQL_NULL, &scan);
    for (size_t count = 1; ok && count > 0 && writing->first_row == NULL; arena_reset(&writing->scratch)) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, writing->err);
        for (size_t i = 0; ok && i < count && writing->first_row == NULL; i++)
            keep_if_first_row(writing, table, rows[i].values);
    }
    table_scan_close(scan);
    return ok;
}

/* As in a SELECT, static values show in each row, and by themselves only if there is none. Returns how many rows are left. */
static size_t merge_static_values(const struct cql_table *table, struct cql_cell **found, size_t count)
{
    const size_t last_key = table->key_count - 1;
    struct cql_cell *alone = NULL;
    size_t left = 0;
    for (size_t i = 0; i < count; i++)
        if (found[i] != NULL && found[i][last_key].value.p == NULL) alone = found[i];
    for (size_t i = 0; i < count; i++) {
        if (found[i] != NULL && found[i][last_key].value.p == NULL) found[i] = NULL;
        left += found[i] != NULL;
    }
    for (size_t k = table->key_count; table->has_static && k < table->column_count; k++) {
        if (!table->columns[k].is_static) continue;
        struct cql_cell cell = alone != NULL ? alone[k] : (struct cql_cell){0};
        for (size_t i = 0; i < count && cell.value.p == NULL; i++)
            if (found[i] != NULL) cell = found[i][k];
        for (size_t i = 0; i < count; i++)
            if (found[i] != NULL) found[i][k] = cell;
    }
    if (left != 0 || alone == NULL) return left;
    found[0] = alone;
    return 1;
}

/* One row for each row that was checked and exists; else the one column [applied]. */
static void put_outcome(struct writing *writing, bool applied)
{
    struct buf *out = &writing->request->output;
    const struct cql_table *table = writing->mutations[0].statement->table;
    struct cql_cell **found = arena_zalloc(&writing->request->arena, (writing->row_count + 1) * sizeof(void *));
    size_t *columns = NULL;
    for (size_t i = 0; !applied && i < writing->mutation_count; i++) {
        const struct mutation *mutation = &writing->mutations[i];
        bool exists, any;
        if (!is_conditional(mutation->statement) || mutation->spans.count == 0) continue;
        struct cql_cell *cells = checked_row(writing, mutation, &exists, &any);
        for (size_t k = 0; writing->first_row != NULL && k < table->column_count; k++)
            if (!table->columns[k].is_static) cells[k] = writing->first_row[k];
        size_t slot =
            (size_t)(row_from(
                         writing, table,
                         mutation->spans.at[mutation->statement->checks_regular ? mutation->spans.count - 1 : 0].low) -
                     writing->rows);
        if (writing->first_row == NULL && !(mutation->statement->condition_count > 0 ? any : exists)) continue;
        found[slot] = cells;
    }
    size_t row_count = applied ? 0 : merge_static_values(table, found, writing->row_count);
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
    if (named->is_deleted && mutation->statement->kind == STATEMENT_INSERT && !is_static) writing->overwrites = true;
    for (size_t i = 0; i < mutation->statement->change_count; i++) {
        const struct evaluated_change *change = &mutation->effect.changes[i];
        size_t column = change->column;
        if (table->columns[column].is_static != is_static || cql_is_unset(change->value) || cql_is_unset(change->key))
            continue;
        const struct evaluated_change *earlier = named->last_changes[column];
        if (!removes(change) && (named->is_deleted || (earlier != NULL && replaces(change, earlier))))
            writing->overwrites = true;
        named->last_changes[column] = change;
    }
}

static void add_effect(struct writing *writing, const struct mutation *mutation, struct named_row *named)
{
    const struct cql_statement *statement = mutation->statement;
    const struct cql_effect *effect = &mutation->effect;
    bool is_static = cql_is_static_row(named->table, named->span.low);
    if (!(is_static ? statement->changes_static : statement->changes_regular || effect->deletes)) return;
    *CQL_APPEND(&writing->request->arena, named->effects, named->effect_count) = effect;
    if (!writing->batch || named->table->has_counters || effect->time.source == TIME_CHOSEN) return;
    named->is_deleted = named->is_deleted || effect->deletes;
    note_overwrites(writing, mutation, named, is_static);
}

static bool replace_row(struct writing *writing, struct table_writer *writer, const struct table_row *old,
                        struct value *values)
{
    return cql_views_note(writing->views, old->values, values) && cql_replace_row(writer, old, values, writing->err);
}

static bool open_table(struct writing *writing, const struct cql_table *table, struct table_writer **out)
{
    return cql_views_open(writing->request, table, &writing->views) &&
           table_writer_open(writing->request->txn, table->relation, out, writing->err);
}

/* Finishes the writing first, if all is well so far. */
static bool close_table(struct writing *writing, struct table_writer *writer, bool ok)
{
    ok = ok && table_writer_finish(writer, writing->err) && cql_views_flush(writing->views);
    table_writer_close(writer);
    cql_views_close(writing->views);
    writing->views = NULL;
    return ok;
}

static bool write_row(struct writing *writing, struct table_writer *writer, const struct table_row *old,
                      struct cql_row_change change)
{
    struct sql_context context = writing->request->context;
    struct value *values;
    context.arena = &writing->scratch;
    change.stored = old->values;
    return cql_change_row(&context, &change, &values) && replace_row(writing, writer, old, values);
}

static bool store_rows(struct writing *writing, const struct named_row *named, size_t count)
{
    struct table_writer *writer = NULL;
    bool ok = open_table(writing, named->table, &writer);
    for (const struct named_row *end = named + count; ok && named < end; named++) {
        if (named->effect_count == 0 && named->deleted == CQL_NO_TIMESTAMP) continue;
        arena_reset(&writing->scratch);
        ok = write_row(writing, writer, &named->stored,
                       (struct cql_row_change){named->table, NULL, named->span.low, named->span.key, named->effects,
                                               named->effect_count, named->covered, named->deleted,
                                               writing->mutations[0].scope.now});
        if (count > 1) fiber_yield();
    }
    return close_table(writing, writer, ok);
}

/* ---- ranges ---- */

struct range_deletion {
    const struct cql_table *table;
    struct cql_span span;
    struct cql_time time;
    struct table_writer *writer;
    int64_t newest;  /* of the rows in it */
    bool has_spared; /* it has left the later parts of a row */
};

/* Returns the newest timestamp in the row. */
static int64_t note_timestamps(struct writing *writing, struct range_deletion *deletion, const struct value *stored)
{
    struct cql_row row = cql_row_read(&writing->scratch, deletion->table, stored, 0);
    int64_t timestamp = cql_row_timestamp(deletion->table, &row);
    deletion->newest = MAX(deletion->newest, timestamp);
    return timestamp;
}

/* Passes over the named rows, which are written last. */
static bool delete_batch(struct writing *writing, struct range_deletion *deletion, const struct table_row *rows,
                         size_t count)
{
    const struct cql_table *table = deletion->table;
    struct table_row *doomed = ARENA_ARRAY(&writing->scratch, struct table_row, count);
    enum row_lock_outcome *outcomes = ARENA_ARRAY(&writing->scratch, enum row_lock_outcome, count);
    size_t doomed_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct named_row wanted = {table, {value_view(rows[i].values[STORED_POSITION])}},
                         *named = row_from(writing, table, wanted.span.low);
        if (named == writing->rows + writing->row_count || compare_rows(named, &wanted) != 0)
            doomed[doomed_count++] = rows[i];
    }
    if (!table_lock_rows(writing->request->txn, table->relation, doomed, doomed_count, ROW_LOCK_UPDATE, ROW_WAIT,
                         &writing->scratch, outcomes, writing->err))
        return false;
    struct cql_row_change change = {table, .covered = CQL_NO_TIMESTAMP, .deleted = deletion->time.timestamp};
    for (size_t i = 0; i < doomed_count; i++) {
        if (doomed[i].values == NULL) continue;
        struct arena_mark mark = arena_mark(&writing->scratch);
        bool is_later = note_timestamps(writing, deletion, doomed[i].values) > deletion->time.timestamp;
        bool spares = is_later && deletion->time.source != TIME_OF_SERVER;
        deletion->has_spared = deletion->has_spared || spares;
        if (!(spares ? write_row(writing, deletion->writer, &doomed[i], change)
                     : replace_row(writing, deletion->writer, &doomed[i], NULL)))
            return false;
        arena_release(&writing->scratch, mark);
    }
    return true;
}

/* The scan sees what earlier ranges of the request have changed. */
static bool delete_scanned(struct writing *writing, struct range_deletion *deletion)
{
    struct cql_request *request = writing->request;
    struct table_scan *scan = NULL;
    txn_statement(sql_txn_data(request->txn));
    embedded_set_reads(request->txn, EMBEDDED_SNAPSHOT);
    bool ok = cql_views_flush(writing->views) && storage_finish_statement(request->txn, writing->err) &&
              cql_open_scan(request, deletion->table, (struct cql_spans){&deletion->span, 1},
                            (struct table_scan_options){0}, CQL_NULL, &scan);
    for (size_t count = 1; ok && count > 0; arena_reset(&writing->scratch)) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, writing->err) && delete_batch(writing, deletion, rows, count);
    }
    table_scan_close(scan);
    return ok;
}

/* The lock on the partition keeps other writers out, so no row can be added behind the scan. */
static bool delete_span(struct writing *writing, struct range_deletion *deletion)
{
    struct cql_span span = deletion->span;
    struct named_row *first = row_from(writing, deletion->table, span.low),
                     *end = row_from(writing, deletion->table, span.high);
    if (!delete_scanned(writing, deletion)) return false;
    for (const struct named_row *named = first; named < end; named++, arena_reset(&writing->scratch))
        note_timestamps(writing, deletion, named->stored.values);
    struct cql_partition *partition = partition_of(writing, deletion->table, span.low);
    int64_t timestamp;
    ASSERT(partition != NULL);
    if (!cql_record_deletion(writing->request, deletion->writer, partition, span, deletion->time, deletion->newest,
                             &timestamp))
        return false;
    if (deletion->has_spared && timestamp != deletion->time.timestamp) { /* it was raised, and so covers those too */
        deletion->time = (struct cql_time){timestamp, TIME_OF_SERVER};
        if (!delete_scanned(writing, deletion)) return false;
    }
    for (struct named_row *named = first; named < end; named++) {
        named->deleted = MAX(named->deleted, timestamp);
        named->is_deleted = named->is_deleted || deletion->time.source != TIME_CHOSEN;
    }
    return true;
}

static bool delete_range(struct writing *writing, struct mutation *mutation, struct cql_span span)
{
    const struct cql_statement *statement = mutation->statement;
    if (!statement->access->has_clustering) span.low = cql_partition_of(span.low); /* with the static row */
    struct cql_spans exact = cql_exact_spans(&mutation->scope, statement, mutation->where, span);
    struct table_writer *writer = NULL;
    bool ok = open_table(writing, statement->table, &writer);
    for (size_t i = 0; ok && i < exact.count; i++)
        ok = delete_span(writing, &(struct range_deletion){statement->table, exact.at[i], mutation->effect.time, writer,
                                                           CQL_NO_TIMESTAMP});
    return close_table(writing, writer, ok);
}

static bool store_partition(struct writing *writing, const struct cql_partition *partition)
{
    struct table_writer *writer = NULL;
    bool ok = table_writer_open(writing->request->txn, partition->table->relation, &writer, writing->err) &&
              cql_store_partition(writing->request, writer, partition) && table_writer_finish(writer, writing->err);
    table_writer_close(writer);
    return ok;
}

/* ---- the request ---- */

static bool apply(struct writing *writing)
{
    if (!find_covering_deletions(writing)) return false;
    for (struct mutation *mutation = writing->mutations; mutation < writing->mutations + writing->mutation_count;
         mutation++) {
        for (size_t i = 0; i < mutation->spans.count; i++) {
            struct cql_span span = mutation->spans.at[i];
            if (span.single) add_effect(writing, mutation, row_from(writing, mutation->statement->table, span.low));
            else if (!delete_range(writing, mutation, span)) return false;
        }
        if (!arena_check(&writing->request->arena, 0, writing->err)) return false;
        if (writing->batch) fiber_yield();
    }
    for (size_t i = 0; i < writing->partition_count; i++)
        if (writing->partitions[i].deletes && !store_partition(writing, &writing->partitions[i])) return false;
    for (size_t first = 0, count; first < writing->row_count; first += count) {
        count = rows_of_one_table(writing, first);
        if (!store_rows(writing, &writing->rows[first], count)) return false;
    }
    return true;
}

static bool evaluate_all(struct writing *writing, const struct cql_call *calls)
{
    struct cql_request *request = writing->request;
    size_t count = writing->mutation_count;
    bool conditional = false, only_deletes = true;
    for (size_t i = 0; i < count; i++) {
        if (!evaluate(request, calls[i], &writing->mutations[i]) || !arena_check(&request->arena, 0, writing->err))
            return false;
        conditional = conditional || is_conditional(calls[i].statement);
        only_deletes = only_deletes && calls[i].statement->kind == STATEMENT_DELETE;
    }
    sql_txn_set_frees_space(request->txn, only_deletes); /* they put tombstones, and rows without a cell */
    request->write = conditional                                            ? WRITES_CONDITIONALLY
                     : count > 0 && calls[0].statement->table->has_counters ? WRITES_COUNTERS
                                                                            : WRITES_ROWS;
    struct cql_time time = default_time(writing);
    for (size_t i = 0; i < count; i++) {
        const struct term *own = calls[i].statement->timestamp;
        if (!evaluate_time(writing, &writing->mutations[i], own != NULL ? own : calls[i].batch_timestamp, time))
            return false;
    }
    return !conditional || check_one_partition(writing);
}

static bool apply_level(const struct writing *writing)
{
    for (size_t i = 0; i < writing->mutation_count; i++)
        if (cql_needs_all_replicas(writing->request, writing->mutations[i].statement->table))
            return cql_reach_all_replicas(writing->request);
    return true;
}

bool cql_modify(struct cql_request *request, const struct cql_call *calls, size_t count, bool batch)
{
    struct writing writing = {request, request->context.error, ARENA_ARRAY(&request->arena, struct mutation, count),
                              count, .batch = batch};
    if (!evaluate_all(&writing, calls) || !lock_all(&writing) || !apply_level(&writing)) return false;
    count_ttls_from_leaders(&writing);
    bool conditional = request->write == WRITES_CONDITIONALLY, applied = true;
    for (size_t i = 0; conditional && i < count; i++)
        if (!conditions_hold(&writing, &writing.mutations[i], &applied)) return false;
    arena_init(&writing.scratch, CQL_REQUEST_MEMORY_MAX);
    heavy_charge(&request->context, &writing.scratch);
    bool ok = applied ? apply(&writing) : read_first_row(&writing);
    arena_deinit(&writing.scratch);
    if (!ok) return false;
    if (writing.overwrites)
        cql_warn(request, "The batch writes what an earlier statement of it deleted or set. The statements share a "
                          "timestamp, so the deletion or the greater value wins");
    if (conditional) put_outcome(&writing, applied);
    else buf_put_be32(&request->output, RESULT_VOID);
    return true;
}

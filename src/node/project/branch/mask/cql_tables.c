/* cql_tables.c - stages the rows of a CQL table by SQL, and writes them back by CQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A staged row has its time to live, whether it is a partition's static row, and a bytea for each column: the value as the protocol sends
 * it, or JSON for a replacement. CQL's engine then computes the positions, and fills indexes and materialized views. Tombstones, which keep
 * the keys of deleted rows, are not staged. */
#include "base/hex.h"
#include "cql/exec/cql_engine.h"
#include "data/projects.h"
#include "node/project/branch/mask/mask_internal.h"

#define NOW "(SELECT floor(extract(epoch FROM statement_timestamp()))::bigint)"
enum { STAGED_TTL, STAGED_IS_STATIC, STAGED_VALUES };
enum { BATCH_ROWS = 100, BATCH_BYTES = 1 << 20 };

struct row_statement {
    const char *text; /* NULL: such a row has nothing to write */
    size_t *columns;  /* in the order of its markers. An INSERT has one more, for the time to live */
    size_t count;
};

struct cql_refill {
    struct row_statement statements[2]; /* for an ordinary row, and for a static one */
    bool *is_replaced;
    bool has_counters;
};

/* ---- planning ---- */

static const char *cql_name(struct masking *m, const char *name)
{
    struct buf text = {0};
    for (const char *c = name; *c != 0; c++) buf_printf(&text, *c == '"' ? "\"%c" : "%c", *c);
    return arena_printf(&m->arena, "\"%s\"", mask_take_text(m, &text));
}

static const char *cell_as(struct masking *m, const struct cql_table *table, size_t column, const char *sql_type)
{
    struct buf type = {0}, hex = {0};
    cql_type_put(table->columns[column].type, &type);
    hex_encode(buf_view(&type), &hex);
    buf_deinit(&type);
    return arena_printf(&m->arena, "cql_value(%s, decode('%s', 'hex'), NULL::%s)",
                        mask_identifier(m, table->relation->columns[STORED_CELLS + column].name),
                        mask_take_text(m, &hex), sql_type);
}

static const char *staging_query(struct masking *m, const struct cql_table *table, const struct mask_rule **rules)
{
    struct buf cells = {0}, live = {0}, masked = {0}, encoded = {0};
    for (size_t i = 0; i < table->column_count; i++) {
        const char *bytes = cell_as(m, table, i, "bytea");
        buf_printf(&cells, ", %s AS \"$%zu\", %s AS %s", bytes, i,
                   cell_as(m, table, i, cql_sql_type(table->columns[i].type)),
                   mask_identifier(m, table->columns[i].name));
        if (i >= table->key_count) buf_printf(&live, " OR %s IS NOT NULL", bytes);
        if (rules[i]->verb == MASK_REPLACE) {
            buf_printf(&masked, ", %s AS v%zu", mask_expression(m, rules[i]), i);
            buf_printf(&encoded, ", convert_to(to_jsonb(v%zu)::text, 'UTF8') AS v%zu", i, i);
        } else {
            buf_printf(&masked, ", CASE WHEN %s THEN \"$%zu\" END AS v%zu",
                       rules[i]->verb == MASK_KEEP ? "true" : "false", i, i);
            buf_printf(&encoded, ", v%zu", i);
        }
    }
    const char *is_static =
        table->has_static
            ? arena_printf(&m->arena, "%s IS NULL",
                           mask_identifier(m, table->relation->columns[STORED_CELLS + table->partition_count].name))
            : "false";
    return arena_printf(
        &m->arena,
        "SELECT ttl, is_static%s FROM (SELECT \"$ttl\" AS ttl, \"$static\" AS is_static%s "
        "FROM (SELECT least(coalesce(expiry - " NOW ", 0), %d) AS \"$ttl\", %s AS \"$static\"%s FROM %s "
        "WHERE (expiry IS NULL OR expiry > " NOW ") AND (marker = 0 OR marker > " NOW "%s)) AS %s) AS masked",
        mask_take_text(m, &encoded), mask_take_text(m, &masked), CQL_TTL_MAX, is_static, mask_take_text(m, &cells),
        mask_relation_name(m, table->relation), mask_take_text(m, &live), mask_identifier(m, table->name));
}

/* The columns outside the key come first, as an UPDATE needs it. */
static struct row_statement plan_statement(struct masking *m, const struct cql_table *table,
                                           const struct mask_rule **rules, bool is_static)
{
    struct row_statement statement = {.columns = ARENA_ARRAY(&m->arena, size_t, table->column_count)};
    struct buf names = {0}, markers = {0}, additions = {0}, conditions = {0};
    for (size_t i = table->key_count; i < table->column_count; i++)
        if (rules[i]->verb != MASK_DROP && table->columns[i].is_static == is_static)
            statement.columns[statement.count++] = i;
    if (statement.count == 0 && (is_static || table->has_counters)) return statement;
    for (size_t i = 0; i < (is_static ? table->partition_count : table->key_count); i++)
        statement.columns[statement.count++] = i;
    for (size_t i = 0; i < statement.count; i++) {
        size_t column = statement.columns[i];
        const char *name = cql_name(m, table->columns[column].name);
        const char *marker = rules[column]->verb == MASK_REPLACE ? "fromJson(?)" : "?";
        buf_printf(&names, "%s%s", i != 0 ? ", " : "", name);
        buf_printf(&markers, "%s%s", i != 0 ? ", " : "", marker);
        if (column >= table->key_count)
            buf_printf(&additions, "%s%s = %s + %s", i != 0 ? ", " : "", name, name, marker);
        else buf_printf(&conditions, "%s%s = %s", conditions.n != 0 ? " AND " : "", name, marker);
    }
    const char *target = arena_printf(&m->arena, "%s.%s", cql_name(m, table->keyspace), cql_name(m, table->name));
    const char *insert = arena_printf(&m->arena, "INSERT INTO %s (%s) VALUES (%s) USING TTL ?", target,
                                      mask_take_text(m, &names), mask_take_text(m, &markers));
    const char *update = arena_printf(&m->arena, "UPDATE %s SET %s WHERE %s", target, mask_take_text(m, &additions),
                                      mask_take_text(m, &conditions));
    statement.text = table->has_counters ? update : insert;
    return statement;
}

bool mask_plan_cql_table(struct masking *m, const struct cql_table *table, const struct mask_entry *entry,
                         const char **out_query, const struct cql_refill **out)
{
    const struct mask_rule **rules = ARENA_ARRAY(&m->arena, const struct mask_rule *, table->column_count);
    bool *is_replaced = ARENA_ARRAY(&m->arena, bool, table->column_count);
    for (size_t i = 0; i < table->column_count; i++) {
        if (!mask_rule_of_column(m, entry, table->columns[i].name, &rules[i])) return false;
        if (i < table->key_count && rules[i]->verb == MASK_DROP)
            return sql_fail(&m->err, "42703", "its key \"%s\" must be kept or replaced", table->columns[i].name);
        is_replaced[i] = rules[i]->verb == MASK_REPLACE;
    }
    struct cql_refill *refill = ARENA_NEW(&m->arena, struct cql_refill);
    *refill = (struct cql_refill){{plan_statement(m, table, rules, false), plan_statement(m, table, rules, true)},
                                  is_replaced,
                                  table->has_counters};
    *out_query = staging_query(m, table, rules);
    *out = refill;
    return true;
}

/* ---- writing back ---- */

struct batch {
    struct masking *masking;
    const struct cql_refill *refill;
    struct principal principal;
    struct arena arena;
    struct cql_query queries[BATCH_ROWS];
    size_t count;
};

static bool send_batch(struct batch *batch, struct sql_error *err)
{
    if (batch->count == 0) return true;
    struct cql_request request;
    cql_request_init(&request, data_servers(batch->masking->project)->cql);
    request.principal = batch->principal;
    request.message = (struct cql_message){MESSAGE_BATCH, batch->queries, batch->count,
                                           batch->refill->has_counters ? BATCH_COUNTER : BATCH_UNLOGGED,
                                           CONSISTENCY_ONE};
    bool ok = cql_run_request(&request, err);
    cql_request_deinit(&request);
    arena_reset(&batch->arena);
    batch->count = 0;
    return ok;
}

static bool add_row(void *ctx, const struct sql_result_shape *shape, const struct value *row, struct sql_error *err)
{
    struct batch *batch = ctx;
    const struct cql_refill *refill = batch->refill;
    const struct row_statement *statement = &refill->statements[row[STAGED_IS_STATIC].i != 0];
    if (statement->text == NULL) return true;
    struct bytes *values = ARENA_ARRAY(&batch->arena, struct bytes, statement->count + 1);
    for (size_t i = 0; i < statement->count; i++) {
        struct value cell = row[STAGED_VALUES + statement->columns[i]];
        values[i] = !cell.null                                   ? cql_copy(&batch->arena, value_view(cell))
                    : refill->is_replaced[statement->columns[i]] ? CQL_NULL
                                                                 : CQL_UNSET;
    }
    values[statement->count] = cql_of_integer(&batch->arena, row[STAGED_TTL].i, sizeof(int32_t));
    batch->queries[batch->count++] = (struct cql_query){bytes_str(statement->text), .values = values,
                                                        .value_count = statement->count + !refill->has_counters};
    return (batch->count < BATCH_ROWS && batch->arena.bytes < BATCH_BYTES) || send_batch(batch, err);
}

bool mask_refill_cql_table(struct masking *m, const struct cql_refill *refill, const char *staged)
{
    struct batch batch = {m, refill};
    bool ok = mask_find_administrator(m, &batch.principal) &&
              mask_read(m, arena_printf(&m->arena, "TABLE %s", staged), (struct row_taker){add_row, &batch}) &&
              send_batch(&batch, &m->err);
    arena_deinit(&batch.arena);
    return ok;
}

/* placement_advice.c - turns the groups of catalog/placement/group_advice.h into statements.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/placement_advice.h"

#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "scalar/func/support.h"
#include "sql/catalog/placement/group_advice.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/session/activity/answers.h"
#include "sql/session/activity/usage_views.h"
#include "sql/session/session_internal.h"

const struct function_column placement_advice_columns[] = {{"statement", TYPE_TEXT}, {"reason", TYPE_TEXT}, {0}};

/* NULL: the table or its column has been dropped since the sample. */
static const struct relation *find_table(struct sql_txn *txn, const struct advised_table *advised)
{
    const struct relation *table = schema_object(&txn->names, advised->oid);
    bool exists = table != NULL && table->kind == OBJECT_TABLE;
    return exists && relation_column_by_number(table, (int16_t)advised->column) >= 0 ? table : NULL;
}

static bool is_grouped_by(const struct relation *table, uint16_t column)
{
    return table_is_in_group(table) && table->placement.key_count == 1 && table->placement.key_numbers[0] == column;
}

/* The option `key` is a list in the text of an array. */
static void put_key_option(const char *column, struct buf *out)
{
    struct buf item = {0};
    bool is_plain = strspn(column, "abcdefghijklmnopqrstuvwxyz0123456789_") == strlen(column) &&
                    strcmp(column, "null") != 0;
    if (!is_plain) buf_put_u8(&item, '"');
    for (const char *c = column; *c != 0; c++) {
        if (*c == '"' || *c == '\\') buf_put_u8(&item, '\\');
        buf_put_u8(&item, (uint8_t)*c);
    }
    if (!is_plain) buf_put_u8(&item, '"');
    sql_quote_literal(buf_view(&item), out);
    buf_deinit(&item);
}

/* The table joins `base`, or begins the group if that is NULL. */
static void put_statement(struct sql_txn *txn, const struct relation *table, uint16_t column,
                          const struct relation *base, uint32_t partitions, struct buf *out)
{
    buf_put_text(out, "ALTER TABLE ");
    sql_quote_identifier(bytes_str(schema_namespace_name(&txn->names, table->namespace_oid)), out);
    buf_put_u8(out, '.');
    sql_quote_identifier(bytes_str(table->name), out);
    buf_put_text(out, " SET (partitioning = 'group', key = ");
    put_key_option(table->columns[relation_column_by_number(table, (int16_t)column)].name, out);
    if (base == NULL) {
        buf_printf(out, ", partitions = %u)", partitions);
        return;
    }
    buf_put_text(out, ", colocate_with = ");
    const char *schema = schema_namespace_name(&txn->names, base->namespace_oid);
    sql_quote_literal(bytes_str(arena_printf(&txn->arena, "%s.%s", schema, base->name)), out);
    buf_put_u8(out, ')');
}

/* Then every thread would apply every write of the group, in smaller batches than before. */
static bool lacks_spare_threads(struct sql_txn *txn)
{
    struct gate *gate = data_gate(data_of(txn->data));
    const struct catalog *catalog = gate_catalog(gate);
    const struct catalog_table *table = gate_table(gate, txn->database->table);
    struct catalog_partition first;
    size_t threads = 0;
    if (table == NULL || !catalog_each_of(catalog, table->rows, &(struct catalog_at){0}, &first)) return false;
    for (size_t i = 0; i < catalog->node_count; i++)
        if (catalog->nodes[i].state != NODE_REMOVED) threads += catalog->nodes[i].stores;
    return threads <= first.count;
}

static void put_group(struct sql_txn *txn, const struct advised_group *group, struct buf *rows)
{
    const struct advised_table *end = group->tables + group->table_count;
    const struct relation *base = NULL;
    struct buf statement = {0};
    const char *reason = arena_printf(
        &txn->arena, "%u of %u sampled transactions on these %zu tables would commit in one partition%s", group->local,
        group->transactions, group->table_count,
        lacks_spare_threads(txn) ? "; add nodes or shards first, or the group may lower the rate" : "");
    for (const struct advised_table *advised = group->tables; advised < end; advised++) {
        const struct relation *table = find_table(txn, advised);
        if (table == NULL) return;
        if (base == NULL && is_grouped_by(table, advised->column)) base = table;
    }
    for (const struct advised_table *advised = group->tables; advised < end; advised++) {
        const struct relation *table = find_table(txn, advised);
        if (base != NULL && is_grouped_by(table, advised->column) &&
            table->placement.home_oid == base->placement.home_oid)
            continue;
        buf_clear(&statement);
        put_statement(txn, table, advised->column, base, group->partitions, &statement);
        answer_put_text(rows, buf_view(&statement));
        answer_put_text(rows, bytes_str(reason));
        if (base == NULL) base = table;
    }
    buf_deinit(&statement);
}

static bool compute_advice(struct sql_txn *txn, struct buf *rows, struct sql_error *err)
{
    struct gate *gate = data_gate(data_of(txn->data));
    struct buf sample = {0};
    struct advised_group *groups;
    struct gate_map map;
    bool ok = privileges_check_database(txn, MAY_ADMINISTER, err) && usage_gather_writes(txn, &sample, err);
    gate_map(gate, txn->database->table, &map);
    size_t count = ok ? group_advice(buf_view(&sample), (unsigned)map.node_count, &txn->arena, &groups) : 0;
    for (size_t i = 0; i < count; i++) put_group(txn, &groups[i], rows);
    buf_deinit(&sample);
    return ok;
}

bool placement_advice_next(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct buf rows = {0};
    if (state->data == NULL &&
        !(compute_advice(call->context->txn, &rows, call->context->error) && answers_keep(call, state, &rows)))
        return false;
    return answers_take_row(call, state, row) || end_of_set(state);
}

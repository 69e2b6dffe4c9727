/* newer_sql.c - where the SQL of PostgreSQL 16 and 17 applies.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/newer_sql.h"

#include "base/cluster_version.h"
#include "router/gate/gate.h"
#include "scalar/expr/builder.h"
#include "scalar/search/json_path.h"
#include "scalar/value/array.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/announced_version.h"
#include "sql/catalog/partitions.h"
#include "sql/catalog/txn.h"

bool newer_sql_is_allowed(const struct sql_txn *txn)
{
    return gate_cluster_version(data_gate(txn->engine->options.data)) >= FEATURE_NEWER_SQL;
}

bool newer_sql_require(const struct sql_txn *txn, const char *what, struct sql_error *err)
{
    return newer_sql_is_allowed(txn) || sql_fail(err, "0A000", "%s: not until all nodes are upgraded", what);
}

static bool may_hold_path(uint32_t type)
{
    if (type_is_array(type)) type = type_element(type);
    return type == TYPE_JSONPATH || type_is_row(type);
}

static bool check_paths(struct sql_context *context, uint32_t type, struct value value)
{
    if (value.null || !may_hold_path(type)) return true;
    if (type == TYPE_JSONPATH) {
        struct json_path path;
        return json_path_parse(context, value_view(value), &path) &&
               (!path.has_newer_methods ||
                newer_sql_require(context->txn, "the JSON path methods of PostgreSQL 17", context->error));
    }
    bool is_array = type_is_array(type), ok = sql_check_stack(context->error);
    for (size_t i = 0; ok && i < (is_array ? array_count(value) : record_count(value)); i++)
        ok = is_array ? check_paths(context, type_element(type), array_at(value, i))
                      : check_paths(context, record_type_at(value, i), record_at(value, i));
    return ok;
}

bool newer_sql_check_value(struct sql_txn *txn, uint32_t type, struct value value, struct arena *scratch,
                           struct sql_error *err)
{
    if (!may_hold_path(type) || newer_sql_is_allowed(txn)) return true;
    struct sql_context context = sql_txn_local_context(txn, scratch, err);
    return check_paths(&context, type, value);
}

const struct column *column_with_identity(struct sql_txn *txn, const struct relation *table,
                                          const struct column *column)
{
    if (partition_parent_oid(table) == 0 || column->identity != 0 || column->default_sql != NULL ||
        column->generated_sql != NULL || announced_version(txn->settings) < POSTGRESQL_17)
        return column;
    while ((table = partition_parent(&txn->names, table)) != NULL) {
        int position = relation_find_column(table, column->name);
        if (position >= 0 && table->columns[position].identity != 0) return &table->columns[position];
    }
    return column;
}

/* These are the new keywords that can't stand everywhere as a name. A bare system_user is a call there, so a dump would silently
 * change its meaning; the others at worst make a syntax error. */
static bool is_newer_keyword(const struct sql_txn *txn, const char *name)
{
    static const char *const keywords[] = {"json",           "json_array",     "json_arrayagg", "json_exists",
                                           "json_object",    "json_objectagg", "json_query",    "json_scalar",
                                           "json_serialize", "json_table",     "json_value",    "merge_action"};
    for (size_t i = 0; txn != NULL && i < ARRAY_COUNT(keywords); i++)
        if (strcmp(name, keywords[i]) == 0) return announced_version(txn->settings) >= POSTGRESQL_16;
    return strcmp(name, "system_user") == 0;
}

void newer_sql_quote_name(const struct sql_txn *txn, const char *name, struct buf *out)
{
    if (is_newer_keyword(txn, name)) buf_printf(out, "\"%s\"", name);
    else sql_quote_identifier(bytes_str(name), out);
}

/* cql_bind.c - checks SELECT, INSERT, UPDATE and DELETE against their table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "cql/plan/cql_plan.h"
#include "scalar/value/scalar.h"

enum { SELECTORS_MAX = 4096 };

static bool bind_number(struct binder *binder, struct term *term, const char *receiver)
{
    return term == NULL || cql_bind_term(binder, term, cql_native(CQL_INT), receiver);
}

/* ---- SELECT ---- */

static void put_selector_name(struct arena *arena, const struct term *term, struct buf *out)
{
    if (term->kind == TERM_CALL && term->part_count == 0 && cql_is_aggregate(term)) {
        buf_put_text(out, "count");
    } else if (term->kind == TERM_CALL) {
        bool is_keyword = strcmp(term->name, "ttl") == 0 || strcmp(term->name, "writetime") == 0;
        buf_printf(out, "%s%s(", is_keyword ? "" : "system.", term->name);
        for (size_t i = 0; i < term->part_count; i++) {
            if (i > 0) buf_put_text(out, ", ");
            put_selector_name(arena, &term->parts[i], out);
        }
        buf_put_u8(out, ')');
    } else if (term->kind == TERM_CAST && term->type == term->parts[0].type) {
        put_selector_name(arena, term->parts, out);
    } else if (term->kind == TERM_CAST || term->kind == TERM_FIELD) {
        if (term->kind == TERM_CAST) buf_put_text(out, "cast(");
        put_selector_name(arena, term->parts, out);
        if (term->kind == TERM_CAST) buf_printf(out, " as %s)", term->type->name);
        else buf_printf(out, ".%s", term->name);
    } else {
        buf_put_bytes(out, term->kind == TERM_COLUMN ? bytes_str(term->name) : term->source);
    }
}

static bool bind_selectors(struct binder *binder, struct cql_statement *statement)
{
    struct arena *arena = binder->context.arena;
    const struct cql_table *table = binder->table;
    if (statement->selector_count > SELECTORS_MAX) return cql_invalid(binder->context.error, "Too many selectors");
    if (statement->selector_count == 0) {
        const size_t *order = cql_column_order(arena, table);
        statement->selector_count = table->column_count;
        statement->selectors = ARENA_ARRAY(arena, struct selector, table->column_count);
        for (size_t i = 0; i < table->column_count; i++)
            statement->selectors[i].term = (struct term){.kind = TERM_COLUMN, .name = table->columns[order[i]].name};
    }
    for (size_t i = 0; i < statement->selector_count; i++) {
        struct selector *selector = &statement->selectors[i];
        if (!cql_bind_term(binder, &selector->term, NULL, "a selection")) return false;
        if (selector->name != NULL) continue;
        selector->name = selector->term.name;
        if (selector->term.kind == TERM_COLUMN) continue;
        struct buf name = {0};
        put_selector_name(arena, &selector->term, &name);
        selector->name = arena_string(arena, utf8_clip(cql_take(arena, &name), CQL_NAME_BYTES_MAX));
    }
    return true;
}

static bool describe_result(struct binder *binder, struct cql_statement *statement)
{
    struct buf out = {0};
    bool ok = true;
    cql_put_string(binder->table->keyspace, &out);
    cql_put_string(binder->table->name, &out);
    for (size_t i = 0; ok && i < (statement->json ? 1 : statement->selector_count); i++) {
        cql_put_string(statement->json ? "[json]" : statement->selectors[i].name, &out);
        cql_type_put(statement->json ? cql_native(CQL_TEXT) : statement->selectors[i].term.type, &out);
        ok = arena_check(binder->context.arena, out.n, binder->context.error);
    }
    statement->selection->metadata = cql_take(binder->context.arena, &out);
    return ok;
}

static bool has_one_value(const struct cql_statement *statement, size_t column)
{
    const struct predicate *fixing = cql_fixing(statement, column);
    return fixing != NULL &&
           (fixing->op == OP_EQ || (fixing->right.kind == TERM_TUPLE && fixing->right.part_count == 1));
}

/* ORDER BY and GROUP BY name columns in the key's order, and may leave out those that have one value. */
static bool comes_next(const struct cql_statement *statement, size_t *next, size_t column)
{
    while (*next < column && has_one_value(statement, *next)) ++*next;
    return (*next)++ == column;
}

static bool bind_order(struct binder *binder, struct cql_statement *statement)
{
    const struct cql_table *table = binder->table;
    struct sql_error *err = binder->context.error;
    if (statement->order_count == 0) return true;
    if (statement->access->index != NULL) return cql_invalid(err, "ORDER BY with 2ndary indexes is not supported.");
    if (!statement->access->partitions_given)
        return cql_invalid(err, "ORDER BY is only supported when the partition key is restricted by an EQ or an IN.");
    if (table->relation == NULL) return sql_unsupported(err, "ORDER BY on a system table");
    for (size_t i = 0, next = table->partition_count, column; i < statement->order_count; i++) {
        const struct ordering *ordering = &statement->order[i];
        if (!cql_require_column(table, ordering->column, &column, err)) return false;
        if (column < table->partition_count || column >= table->key_count)
            return cql_invalid(
                err, "Order by is currently only supported on the clustered columns of the PRIMARY KEY, got %s",
                ordering->column);
        if (!comes_next(statement, &next, column))
            return cql_invalid(
                err,
                "Order by currently only supports the ordering of columns following their declared order in the PRIMARY KEY");
        bool backward = ordering->descending != table->columns[column].descending;
        if (i > 0 && backward != statement->selection->backward)
            return cql_invalid(err, "Unsupported order by relation");
        statement->selection->backward = backward;
    }
    return true;
}

static bool bind_group(struct binder *binder, struct cql_statement *statement)
{
    const struct cql_table *table = binder->table;
    struct sql_error *err = binder->context.error;
    size_t next = 0;
    for (size_t i = 0, column; i < statement->group_count; i++) {
        if (!cql_require_column(table, statement->group[i].column, &column, err)) return false;
        if (column >= table->key_count || !comes_next(statement, &next, column))
            return cql_invalid(err, "Group by takes columns of the PRIMARY KEY in their declared order, but got %s",
                               statement->group[i].column);
    }
    if (next > 0 && next < table->partition_count)
        return cql_invalid(err, "Group by is not supported on only a part of the partition key");
    if (next > table->partition_count && statement->distinct)
        return cql_invalid(err, "Grouping on clustering columns is not allowed for SELECT DISTINCT queries");
    statement->selection->group_columns = next;
    return true;
}

static bool check_distinct(struct binder *binder, const struct cql_statement *statement)
{
    const struct cql_table *table = binder->table;
    struct sql_error *err = binder->context.error;
    if (statement->partition_limit != NULL)
        return cql_invalid(err, "PER PARTITION LIMIT is not allowed with SELECT DISTINCT queries");
    if (statement->access->has_clustering || statement->access->has_regular)
        return cql_invalid(
            err, "SELECT DISTINCT with WHERE clause only supports restriction by partition key and/or static columns.");
    for (size_t i = table->column_count; i-- > 0;) {
        const struct cql_column *column = &table->columns[i];
        if (statement->selection->used[i] && i >= table->partition_count && !column->is_static)
            return cql_invalid(
                err, "SELECT DISTINCT queries must only request partition key columns and/or static columns (not %s)",
                column->name);
        if (!statement->selection->used[i] && i < table->partition_count && !statement->access->partitions_given)
            return cql_invalid(err, "SELECT DISTINCT queries must request all the partition key columns (missing %s)",
                               column->name);
    }
    return true;
}

bool cql_bind_select(struct binder *binder, struct cql_statement *statement)
{
    struct cql_selection *selection = ARENA_NEW(binder->context.arena, struct cql_selection);
    selection->used = ARENA_ARRAY(binder->context.arena, bool, binder->table->column_count);
    statement->table = binder->table;
    selection->may_lag = binder->keyspace != NULL && cql_replication_factor(binder->keyspace) > CQL_FACTOR_OF_QUORUM;
    statement->selection = binder->selection = selection;
    bool ok = bind_selectors(binder, statement);
    binder->selection = NULL;
    if (ok && statement->partition_limit != NULL && selection->aggregate_count > 0 && statement->group_count == 0)
        return cql_invalid(binder->context.error, "PER PARTITION LIMIT is not allowed with aggregate queries.");
    return ok && describe_result(binder, statement) && cql_bind_where(binder, statement) &&
           bind_order(binder, statement) && bind_group(binder, statement) &&
           (!statement->distinct || check_distinct(binder, statement)) &&
           bind_number(binder, statement->limit, "[limit]") &&
           bind_number(binder, statement->partition_limit, "[per_partition_limit]");
}

/* ---- INSERT, UPDATE and DELETE ---- */

/* The row of INSERT JSON is decoded into arguments that follow those of the markers. */
static bool expand_json_row(struct binder *binder, struct cql_statement *statement)
{
    for (size_t i = 0; i < binder->table->column_count; i++) {
        const struct cql_column *column = &binder->table->columns[i];
        *CQL_APPEND(binder->context.arena, statement->changes, statement->change_count) = (struct change){
            {.kind = TERM_COLUMN, .name = column->name}, {.kind = TERM_MARKER, .position = binder->marker_count + i}};
    }
    struct cql_marker *markers = ARENA_ARRAY(binder->context.arena, struct cql_marker,
                                             binder->marker_count + binder->table->column_count);
    if (binder->marker_count > 0) memcpy(markers, binder->markers, binder->marker_count * sizeof *markers);
    binder->markers = markers;
    statement->marker_count = binder->marker_count;
    return cql_bind_term(binder, statement->json_row, cql_native(CQL_TEXT), "[json]");
}

/* An INSERT is an UPDATE of the row that its key columns name. */
static bool separate_key(struct binder *binder, struct cql_statement *statement)
{
    const struct cql_table *table = binder->table;
    bool *seen = ARENA_ARRAY(binder->context.arena, bool, table->column_count);
    size_t kept = 0, column;
    if (table->has_counters)
        return cql_invalid(binder->context.error,
                           "INSERT statements are not allowed on counter tables, use UPDATE instead");
    for (size_t i = 0; i < statement->change_count; i++) {
        struct change change = statement->changes[i];
        if (!cql_require_column(table, change.target.name, &column, binder->context.error)) return false;
        if (seen[column])
            return cql_invalid(binder->context.error, "Multiple definitions found for column %s", change.target.name);
        seen[column] = true;
        if (column >= table->key_count) statement->changes[kept++] = change;
        else
            *CQL_APPEND(binder->context.arena, statement->where,
                        statement->where_count) = (struct predicate){change.target, change.value, OP_EQ};
        if (column >= table->partition_count && column < table->key_count) statement->changes_regular = true;
    }
    statement->change_count = kept;
    return true;
}

static bool check_part_change(struct binder *binder, const struct change *change, const struct cql_column *column)
{
    struct sql_error *err = binder->context.error;
    const struct cql_type *type = column->type;
    bool field = change->target.kind == TERM_FIELD, fits = field ? type->kind == CQL_UDT : cql_is_collection(type);
    const char *what = !fits ? (field ? "non-UDT" : "non collection") : field ? "frozen UDT" : "frozen collection";
    if (fits && !type->frozen &&
        (change->kind == CHANGE_DELETE || (change->kind == CHANGE_SET && type->kind != CQL_SET)))
        return true;
    if (change->kind != CHANGE_DELETE)
        return cql_invalid(err, "Invalid operation (%.*s = %.*s) for %s column %s", SHOWN(change->target.source),
                           SHOWN(change->value.source), fits && !type->frozen ? "the" : what, column->name);
    if (fits && field) return cql_invalid(err, "Frozen UDT column %s does not support field deletion", column->name);
    return cql_invalid(err, "Invalid deletion operation for %s column %s", what, column->name);
}

/* The type of what is assigned, added or taken away. */
static bool operand_type(struct binder *binder, const struct change *change, const struct cql_type **out)
{
    const struct cql_type *type = *out = change->target.type;
    const char *name = change->target.name;
    if (change->kind == CHANGE_SET && type->kind == CQL_COUNTER)
        return cql_invalid(binder->context.error,
                           "Cannot set the value of counter column %s: it can only be incremented or decremented",
                           name);
    if (change->kind == CHANGE_SET || change->kind == CHANGE_DELETE) return true;
    if (change->kind == CHANGE_SUBTRACT && type->kind == CQL_MAP)
        *out = cql_type_make(binder->context.arena, CQL_SET, type->parts, 1);
    if (!type->frozen && (change->kind == CHANGE_PREPEND ? type->kind == CQL_LIST
                                                         : type->kind == CQL_COUNTER || cql_is_collection(type)))
        return true;
    return cql_invalid(binder->context.error, "Invalid operation (%s = %s %c %.*s) for %s column %s", name, name,
                       change->kind == CHANGE_SUBTRACT ? '-' : '+', SHOWN(utf8_clip(change->value.source, 100)),
                       type->kind == CQL_TUPLE          ? "tuple"
                       : type->frozen                   ? "frozen"
                       : change->kind == CHANGE_PREPEND ? "non list"
                                                        : "non counter",
                       name);
}

static bool bind_change(struct binder *binder, struct cql_statement *statement, struct change *change, bool *changed,
                        bool *replaced)
{
    struct sql_error *err = binder->context.error;
    bool whole = change->target.kind == TERM_COLUMN;
    const char *name = whole ? change->target.name : change->target.parts[0].name;
    const struct cql_type *type;
    size_t position;
    if (!cql_require_column(binder->table, name, &position, err)) return false;
    const struct cql_column *column = &binder->table->columns[position];
    if (position < binder->table->key_count)
        return cql_invalid(err, "PRIMARY KEY part %s cannot be changed or deleted", name);
    bool replaces = whole && change->kind == CHANGE_SET;
    if (replaced[position] || (replaces && changed[position]))
        return cql_invalid(err, "Multiple incompatible setting of column %s", name);
    changed[position] = true;
    replaced[position] = replaces;
    *(column->is_static ? &statement->changes_static : &statement->changes_regular) = true;
    return (whole || check_part_change(binder, change, column)) && cql_bind_term(binder, &change->target, NULL, name) &&
           operand_type(binder, change, &type) &&
           cql_bind_term(binder, &change->value, type,
                         whole ? name : arena_printf(binder->context.arena, "value(%s)", name));
}

static bool bind_conditions(struct binder *binder, struct cql_statement *statement)
{
    struct sql_error *err = binder->context.error;
    for (size_t i = 0; i < statement->condition_count; i++) {
        struct predicate *condition = &statement->conditions[i];
        if (condition->op == OP_LIKE) return cql_invalid(err, "LIKE cannot be used in a condition");
        if (!cql_bind_predicate(binder, condition)) return false;
        const struct cql_column *column = &binder->table->columns[cql_first_column(condition)];
        if (cql_first_column(condition) < binder->table->key_count)
            return cql_invalid(err, "PRIMARY KEY column '%s' cannot have IF conditions", column->name);
        if (condition->left.kind == TERM_ELEMENT && column->type->kind == CQL_SET)
            return cql_invalid(err, "Invalid element access syntax for set column %s", column->name);
        *(column->is_static ? &statement->checks_static : &statement->checks_regular) = true;
    }
    return true;
}

static bool check_conditional(struct binder *binder, struct cql_statement *statement)
{
    const struct cql_table *table = binder->table;
    struct sql_error *err = binder->context.error;
    bool names_row = statement->access->fixed_count == table->key_count;
    if (statement->if_exists || statement->if_not_exists) {
        statement->checks_regular = names_row || !statement->changes_static;
        statement->checks_static = !statement->checks_regular;
    }
    if (!statement->checks_regular && !statement->checks_static) return true;
    if (table->has_counters) return cql_invalid(err, "Conditional updates are not supported on counter tables");
    for (size_t i = 0; i < statement->where_count; i++)
        if (statement->where[i].op == OP_IN)
            return cql_invalid(err, "IN on the %s is not supported with conditional %s",
                               cql_first_column(&statement->where[i]) < table->partition_count
                                   ? "partition key"
                                   : "clustering key columns",
                               statement->kind == STATEMENT_DELETE ? "deletions" : "updates");
    return names_row || (!statement->checks_regular && statement->change_count > 0) ||
           cql_invalid(
               err,
               "DELETE statements must restrict all PRIMARY KEY columns with equality relations in order to use IF conditions on rows");
}

bool cql_bind_timestamp(struct binder *binder, struct cql_statement *statement)
{
    if (statement->timestamp == NULL) return true;
    if (binder->table->has_counters)
        return cql_invalid(binder->context.error, "Cannot provide custom timestamp for counter updates");
    if (statement->checks_regular || statement->checks_static)
        return cql_invalid(binder->context.error, "Cannot provide custom timestamp for conditional updates");
    return cql_bind_term(binder, statement->timestamp, cql_native(CQL_BIGINT), "[timestamp]");
}

bool cql_bind_modification(struct binder *binder, struct cql_statement *statement)
{
    const struct cql_table *table = statement->table = binder->table;
    bool *changed = ARENA_ARRAY(binder->context.arena, bool, 2 * table->column_count);
    if (table->relation == NULL)
        return sql_fail(binder->context.error, "42501", "The keyspace %s is not user-modifiable", table->keyspace);
    if (table->base != NULL) return cql_invalid(binder->context.error, "Cannot directly modify a materialized view");
    if (table->has_counters && statement->ttl != NULL)
        return cql_invalid(binder->context.error, "Cannot provide custom TTL for counter updates");
    if (statement->json_row != NULL && !expand_json_row(binder, statement)) return false;
    if (statement->kind == STATEMENT_INSERT && !separate_key(binder, statement)) return false;
    for (size_t i = 0; i < statement->change_count; i++)
        if (!bind_change(binder, statement, &statement->changes[i], changed, changed + table->column_count))
            return false;
    if (statement->kind == STATEMENT_INSERT && !statement->changes_static) statement->changes_regular = true;
    return bind_number(binder, statement->ttl, "[ttl]") && bind_conditions(binder, statement) &&
           cql_bind_where(binder, statement) && check_conditional(binder, statement) &&
           cql_bind_timestamp(binder, statement);
}

/* bind_name.c - what names mean: column references, `*`, and the names of results.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/scalar.h"
#include "sql/bind/binder_internal.h"
#include "sql/bind/names/bind_rows.h"
#include "sql/bind/names/bind_xmin.h"
#include "sql/bind/names/returned_partition.h"
#include "sql/bind/names/similar_columns.h"
#include "sql/bind/routines/variables.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/txn/txn.h"
#include "sql/parse/json_syntax.h"
#include "sql/plan/ctid.h"

#define TARGETS_MAX         1664
#define CASE_OF_MISSING_ROW 1 /* the number of an EXPR_CASE that null_if_missing has made */

void scope_add_item(struct binder *binder, struct from_item *item)
{
    struct scope *scope = binder->scope;
    struct from_item **items = arena_alloc(binder->arena, (scope->item_count + 1) * sizeof item);
    if (scope->item_count != 0) memcpy(items, scope->items, scope->item_count * sizeof item);
    items[scope->item_count++] = item;
    scope->items = items;
    /* The query can't use this name, but its stored text needs one. */
    item->alias = item->name == NULL && item->is_subquery ? "unnamed_subquery" : item->name;
    for (size_t i = 0; i < item->columns.count && item->alias != NULL; i++) {
        item->columns.items[i].owner = item;
        item->columns.items[i].ordinal = (int)i;
    }
}

static bool item_find_column(struct binder *binder, const struct from_item *item, const char *name, int location,
                             const struct named_column **out)
{
    for (size_t i = 0; i < item->columns.count; i++) {
        if (strcmp(item->columns.items[i].name, name) != 0) continue;
        if (*out != NULL) return bind_false(binder, location, "42702", "column reference \"%s\" is ambiguous", name);
        *out = &item->columns.items[i];
    }
    return true;
}

bool scope_find_column(struct binder *binder, struct scope *scope, const char *name, int location,
                       const struct named_column **out)
{
    *out = NULL;
    for (size_t i = scope->first_visible; i < scope->item_count && !scope->items_hidden; i++)
        if (!scope->items[i]->columns_hidden && !item_find_column(binder, scope->items[i], name, location, out))
            return false;
    return true;
}

/* Counts as a reference to the scope in which it is found. */
static const struct from_item *find_item(struct binder *binder, const char *schema, const char *name)
{
    for (struct scope *scope = binder->scope; scope != NULL; scope = scope->parent) {
        for (size_t i = scope->first_visible; i < scope->item_count && !scope->items_hidden; i++) {
            const struct from_item *item = scope->items[i];
            if (item->name == NULL || strcmp(item->name, name) != 0) continue;
            if (schema != NULL && (item->relation == NULL ||
                                   item->relation != schema_find_relation(&binder->builder->txn->names, schema, name)))
                continue;
            scope->references++;
            return item;
        }
    }
    return NULL;
}

/* ON CONFLICT adds this name to its scope, where the table may have it too. */
static bool is_excluded_twice(const struct binder *binder, const char *name)
{
    if (strcmp(name, "excluded") != 0) return false;
    size_t count = 0;
    for (const struct scope *scope = binder->scope; scope != NULL && count == 0; scope = scope->parent)
        for (size_t i = 0; i < scope->item_count; i++)
            count += scope->items[i]->name != NULL && strcmp(scope->items[i]->name, name) == 0;
    return count > 1;
}

/* The item that all but the last field of a reference name. */
static const struct from_item *find_qualifier(struct binder *binder, const PgQuery__ColumnRef *ref)
{
    if (ref->n_fields > 4)
        return bind_fail(binder, ref->location, "42601", "improper qualified name (too many dotted names)");
    const char *name = node_string(ref->fields[ref->n_fields - 2]);
    const struct from_item *found = find_item(
        binder, ref->n_fields > 2 ? node_string(ref->fields[ref->n_fields - 3]) : NULL, name);
    if (found != NULL && is_excluded_twice(binder, name))
        return bind_fail(binder, ref->location, "42P09", "table reference \"%s\" is ambiguous", name);
    if (found != NULL) return found;
    for (const struct scope *scope = binder->scope; scope != NULL; scope = scope->parent) {
        for (size_t i = 0; i < scope->item_count; i++) {
            const struct from_item *item = scope->items[i];
            bool is_named = item->name != NULL && strcmp(item->name, name) == 0;
            if (!is_named && (item->relation == NULL || strcmp(item->relation->name, name) != 0)) continue;
            bind_error(binder, ref->location, "42P01", "invalid reference to FROM-clause entry for table \"%s\"", name);
            if (!is_named && item->name != NULL)
                sql_error_hint(binder->builder->error, "Perhaps you meant to reference the table alias \"%s\".",
                               item->name);
            else
                sql_error_hint(
                    binder->builder->error,
                    "There is an entry for table \"%s\", but it cannot be referenced from this part of the query.",
                    name);
            return NULL;
        }
    }
    return bind_fail(binder, ref->location, "42P01", "missing FROM-clause entry for table \"%s\"", name);
}

static void count_read(const struct from_item *item)
{
    if (item != NULL) ((struct from_item *)item)->reads++;
}

static struct named_column use_column(struct binder *binder, const struct named_column *column, int location)
{
    count_read(column->owner);
    if (column->used != NULL && binder->view_depth == 0) *column->used = true;
    struct named_column use = *column;
    use.value = arena_copy(binder->arena, column->value, sizeof *column->value);
    use.value->location = location;
    use.used = NULL;
    return use;
}

static void use_all_columns(struct binder *binder, const struct from_item *item, int location,
                            struct named_columns *out)
{
    for (size_t i = 0; i < item->columns.count; i++)
        named_columns_add(binder, out, use_column(binder, &item->columns.items[i], location));
}

struct expr *bind_as_row_of(struct binder *binder, uint32_t oid, struct expr *row)
{
    struct sql_txn *txn = binder->builder->txn;
    const struct relation *relation = row != NULL && oid >= OID_FIRST_USER ? schema_object(&txn->names, oid) : NULL;
    if (relation == NULL || row->shape->count != relation->column_count) return row;
    for (size_t i = 0; i < relation->column_count; i++)
        if (row->shape->types[i] != relation->columns[i].type) return row;
    struct expr model = *row;
    model.type = type_of_rows(oid);
    model.collation = 0;
    return expr_make(binder->builder, &model, row->args, row->arg_count);
}

static struct expr *row_key(struct binder *binder, const struct from_item *item)
{
    return expr_column(binder->builder, item->scan->produces.ids[item->scan->produces.count - 1]);
}

/* An outer join makes the columns of a missing row NULL. What is no column, or may be computed from none, needs this. */
static struct expr *null_if_missing(struct binder *binder, const struct from_item *item, struct expr *value,
                                    int location)
{
    struct builder *builder = binder->builder;
    /* A stored row has a key even if all its columns are NULL. */
    struct expr *presence = item->scan != NULL ? row_key(binder, item) : item->presence;
    ASSERT(presence != NULL);
    struct expr *args[] = {expr_test(builder, EXPR_IS_NULL, presence),
                           expr_constant(builder, value->type, value_null()), value};
    struct expr model = {.kind = EXPR_CASE,
                         .type = value->type,
                         .typmod = -1,
                         .location = location,
                         .number = CASE_OF_MISSING_ROW,
                         .shape = value->shape};
    return expr_make(builder, &model, args, ARRAY_COUNT(args));
}

struct expr *bind_present_row(struct expr *record)
{
    return record->kind == EXPR_CASE && record->number == CASE_OF_MISSING_ROW ? record->args[2] : record;
}

/* The row of a table that an outer join found no match in is NULL, not a row of NULLs. */
static struct expr *row_of_item(struct binder *binder, const struct from_item *item, struct named_columns fields,
                                int location)
{
    struct expr *row = bind_as_row_of(binder, item->relation != NULL ? item->relation->oid : item->row_oid,
                                      bind_row(binder, fields));
    return row != NULL && item->nullable ? null_if_missing(binder, item, row, location) : row;
}

static struct expr *whole_row(struct binder *binder, const struct from_item *item, const PgQuery__ColumnRef *ref)
{
    int location = ref->location;
    struct named_columns fields = {0};
    use_all_columns(binder, item, location, &fields);
    /* The fields of a relation's row have the names of its columns, whatever their aliases are. */
    const struct relation *relation = item->row_oid != 0 ? schema_object(&binder->builder->txn->names, item->row_oid)
                                                         : item->relation;
    for (size_t i = 0; relation != NULL && i < MIN(fields.count, relation->column_count); i++)
        fields.items[i].name = relation->columns[i].name;
    bind_note_columns(binder, ref, fields.items, fields.count);
    if (item->is_scalar && fields.count == 1) return fields.items[0].value;
    bind_note_item(binder, ref, item);
    return row_of_item(binder, item, fields, location);
}

static struct expr *row_version(struct binder *binder, const struct from_item *item, int location)
{
    struct named_columns fields = {0};
    use_all_columns(binder, item, location, &fields);
    struct expr *row = row_of_item(binder, item, fields, location);
    return row != NULL ? bind_xmin(binder, item, row, location) : NULL;
}

/* Whether the RETURNING list of the item's own statement is being bound, perhaps a subquery in it. */
static bool is_returned(const struct binder *binder, const struct from_item *item)
{
    for (const struct scope *scope = binder->scope; scope != NULL; scope = scope->parent)
        for (size_t i = 0; i < scope->item_count; i++)
            if (scope->items[i] == item) return strcmp(scope->clause.name, "RETURNING") == 0;
    return false;
}

/* The tableoid of a table without partitions or children. It is a constant, unless an outer join or a grouping set may make it
 * NULL: the grouping finds its keys in other expressions only if they are no constants. */
static struct expr *single_table(struct binder *binder, const struct from_item *item, int location)
{
    struct expr *oid = expr_constant(binder->builder, TYPE_OID, value_int(item->relation->oid));
    bool varies = item->nullable || (binder->under_grouping_sets && item->scan != NULL);
    return varies ? null_if_missing(binder, item, oid, location) : oid;
}

static struct expr *no_such_column(struct binder *binder, const char *qualifier, const char *name, int location)
{
    if (binder->builder->failed) return NULL;
    if (qualifier != NULL) bind_error(binder, location, "42703", "column %s.%s does not exist", qualifier, name);
    else bind_error(binder, location, "42703", "column \"%s\" does not exist", name);
    hint_at_similar_columns(binder, qualifier, name);
    return NULL;
}

static struct expr *system_column(struct binder *binder, const struct from_item *item, const char *qualifier,
                                  const char *name, int location)
{
    static const char *const lacking[] = {"ctid", "xmax", "cmin", "cmax"};
    /* A view has none. Definitions that 0.5.0 has stored may name its tableoid, which is the view's own oid. */
    bool is_stored = binder->view_depth != 0 || binder->is_stored;
    if (item->relation != NULL &&
        (item->relation->kind != OBJECT_VIEW || item->relation->oid < OID_FIRST_USER || is_stored)) {
        if (strcmp(name, "ctid") == 0 || strcmp(name, "tableoid") == 0 || strcmp(name, "xmax") == 0) {
            count_read(item);
            if (binder->view_depth == 0) bind_depend_on(binder, item->relation)->reads_system_column = true;
        }
        if (strcmp(name, "xmin") == 0 && (item->relation->kind == OBJECT_TABLE || item->relation->oid < OID_FIRST_USER))
            return row_version(binder, item, location);
        if (strcmp(name, "xmax") == 0 && item->xmax != NULL) return item->xmax;
        if (strcmp(name, "ctid") == 0 && item->scan != NULL && item->relation->kind == OBJECT_TABLE &&
            !is_returned(binder, item)) {
            binder->names_ctid = binder->statement->needs_snapshot = binder->statement->names_xmin = true;
            if (item->member_count != 0) /* an heir's key may be of columns that the user must not see */
                return bind_unsupported(binder, location, "ctid of a table that others inherit from, without ONLY,");
            const struct index *primary = relation_primary(item->relation); /* whose values it shows */
            for (size_t i = 0; primary != NULL && i < primary->key_count; i++)
                use_column(binder, &item->columns.items[primary->keys[i].column], location);
            return ctid_of_scan(binder->builder, item->scan);
        }
        bool of_heirs = item->scan != NULL && item->relation->heirs.count != 0;
        if (strcmp(name, "tableoid") == 0 && (relation_is_partitioned(item->relation) || of_heirs)) {
            /* The key is that of the row before its change. Stored expressions are not computed on whole rows. */
            bool is_new = is_returned(binder, item) && !item->nullable;
            if (item->scan == NULL && !is_new && binder->notes != NULL)
                return bind_unsupported(binder, location, "tableoid of a table with PARTITION BY in this place");
            if (!of_heirs && (item->scan == NULL || is_new)) return bind_returned_partition(binder, item, location);
            struct expr *key = row_key(binder, item);
            struct expr *table = bind_plain_call(binder, "pg_table_of_key", &key, 1, location);
            if (table == NULL || binder->scope->merge_action == NULL || item->nullable) return table;
            struct expr *either[] = {table, expr_constant(binder->builder, TYPE_OID, value_int(item->relation->oid))};
            return expr_node(binder->builder, EXPR_COALESCE, TYPE_OID, either, 2); /* an inserted row has no key */
        }
        if (strcmp(name, "tableoid") == 0) return single_table(binder, item, location);
        for (size_t i = 0; i < ARRAY_COUNT(lacking); i++)
            if (strcmp(name, lacking[i]) == 0)
                return bind_fail(binder, location, "0A000", "system column \"%s\" is not supported", name);
    }
    return no_such_column(binder, qualifier, name, location);
}

static bool is_system_column(const char *name)
{
    static const char *const names[] = {"tableoid", "ctid", "xmin", "xmax", "cmin", "cmax"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(name, names[i]) == 0) return true;
    return false;
}

/* The table of this scope whose system column a bare name means; *out is NULL if there is none. */
static bool find_system_column(struct binder *binder, const struct scope *scope, const char *name, int location,
                               const struct from_item **out)
{
    *out = NULL;
    if (!is_system_column(name)) return true;
    for (size_t i = scope->first_visible; i < scope->item_count && !scope->items_hidden; i++) {
        const struct from_item *item = scope->items[i];
        if (item->columns_hidden || item->relation == NULL || item->relation->kind == OBJECT_VIEW) continue;
        if (*out == NULL) *out = item;
        else if (item->scan != NULL)
            return bind_false(binder, location, "42702", "column reference \"%s\" is ambiguous", name);
    }
    return true;
}

static struct named_column resolve_bare_name(struct binder *binder, const PgQuery__ColumnRef *ref)
{
    const char *name = node_string(ref->fields[0]);
    int location = ref->location;
    ASSERT(binder->scope != NULL);
    for (struct scope *scope = binder->scope; scope != NULL; scope = scope->parent) {
        const struct named_column *column;
        const struct from_item *table = NULL;
        if (!scope_find_column(binder, scope, name, location, &column) ||
            (column == NULL && !find_system_column(binder, scope, name, location, &table)))
            return (struct named_column){0};
        if (column == NULL && table == NULL) continue;
        scope->references++;
        if (column != NULL) return use_column(binder, column, location);
        return (struct named_column){name, system_column(binder, table, NULL, name, location), .owner = table,
                                     .ordinal = -1};
    }
    const struct from_item *item = find_item(binder, NULL, name);
    if (item != NULL) return (struct named_column){.value = whole_row(binder, item, ref)};
    return (struct named_column){.value = no_such_column(binder, NULL, name, location)};
}

static struct named_column find_reference(struct binder *binder, const PgQuery__ColumnRef *ref)
{
    const PgQuery__Node *last = ref->fields[ref->n_fields - 1];
    if (ref->n_fields == 1 && NODE_IS(last, A_STAR))
        return (struct named_column){.value = bind_fail(binder, ref->location, "42601", "\"*\" is not allowed here")};
    if (ref->n_fields == 1) return resolve_bare_name(binder, ref);
    const struct from_item *item = find_qualifier(binder, ref);
    if (item == NULL) return (struct named_column){0};
    if (NODE_IS(last, A_STAR)) return (struct named_column){.value = whole_row(binder, item, ref)};
    const struct named_column *column = NULL;
    if (!item_find_column(binder, item, node_string(last), ref->location, &column)) return (struct named_column){0};
    if (column != NULL) return use_column(binder, column, ref->location);
    return (struct named_column){node_string(last),
                                 system_column(binder, item, item->name, node_string(last), ref->location),
                                 .owner = item, .ordinal = -1};
}

/* Whether a FROM item gives the reference a meaning. */
static bool names_column(struct binder *binder, const PgQuery__ColumnRef *ref)
{
    const PgQuery__Node *last = ref->fields[ref->n_fields - 1];
    const char *name = NODE_IS(last, STRING) ? node_string(last) : NULL;
    const char *qualifier = ref->n_fields > 1 ? node_string(ref->fields[ref->n_fields - 2]) : NULL;
    for (const struct scope *scope = binder->scope; scope != NULL; scope = scope->parent) {
        for (size_t i = scope->first_visible; i < scope->item_count && !scope->items_hidden; i++) {
            const struct from_item *item = scope->items[i];
            const char *wanted = qualifier != NULL ? qualifier : name;
            bool is_named = item->name != NULL && wanted != NULL && strcmp(item->name, wanted) == 0;
            if (is_named && (qualifier == NULL || name == NULL)) return true;
            for (size_t c = 0;
                 name != NULL && (qualifier != NULL ? is_named : !item->columns_hidden) && c < item->columns.count; c++)
                if (strcmp(item->columns.items[c].name, name) == 0) return true;
        }
    }
    return false;
}

/* Resolved text has a routine's parameter by its number, which no later column can take. */
static void note_variable(struct binder *binder, const PgQuery__Node *node, const struct expr *variable)
{
    struct note *note = variable != NULL ? bind_note(binder, node) : NULL;
    if (note == NULL) return;
    const struct variable_use *use = &binder->statement->description.variables[variable->number];
    struct buf text = {0};
    PgQuery__Node *meaning;
    buf_printf(&text, "$%d%s", use->number, use->field != NULL ? "." : "");
    if (use->field != NULL) sql_quote_identifier(bytes_str(use->field), &text);
    if (sql_parse_expression(arena_string(binder->arena, buf_view(&text)), binder->arena, &meaning,
                             binder->builder->error))
        note->meaning = meaning;
    else bind_failed_at(binder, -1);
    buf_deinit(&text);
}

static bool find_variable(struct binder *binder, const PgQuery__Node *node, struct expr **out)
{
    if (binder->variables == NULL || binder->view_depth != 0 ||
        !bind_variable(binder, node->column_ref, names_column(binder, node->column_ref), out))
        return false;
    note_variable(binder, node, *out);
    return true;
}

/* t.f is f(t.*). */
static struct expr *call_on_row(struct binder *binder, const PgQuery__Node *node)
{
    static const PgQuery__AStar nothing = PG_QUERY__A__STAR__INIT;
    static const PgQuery__Node star = {.node_case = PG_QUERY__NODE__NODE_A_STAR, .a_star = (PgQuery__AStar *)&nothing};
    const PgQuery__ColumnRef *ref = node->column_ref;
    PgQuery__Node *row = arena_copy(binder->arena, node, sizeof *node);
    row->column_ref = arena_copy(binder->arena, ref, sizeof *ref);
    row->column_ref->fields = arena_copy(binder->arena, ref->fields, ref->n_fields * sizeof node);
    row->column_ref->fields[ref->n_fields - 1] = (PgQuery__Node *)&star;
    return bind_field_as_call(binder, node, row, ref->fields[ref->n_fields - 1]);
}

/* The tree does not say whether the name had quotes. So PostgreSQL 17's "system_user" = SYSTEM_USER compares a column with itself,
 * which in a policy would let everyone in. */
static bool check_system_user(struct binder *binder, const PgQuery__ColumnRef *ref)
{
    if (binder->notes == NULL || binder->is_stored || binder->view_depth != 0 || binder->builder->txn == NULL ||
        ref->n_fields != 1 || !NODE_IS(ref->fields[0], STRING) ||
        strcmp(node_string(ref->fields[0]), "system_user") != 0)
        return true;
    if (binder->notes->are_of_policy) {
        bind_error(binder, ref->location, "42702",
                   "system_user is ambiguous in this policy, because a column has that name");
        return sql_hint(binder->builder->error,
                        "Put the table's name before the column, and write pg_catalog.system_user() for the login.");
    }
    sql_txn_notice(binder->builder->txn, "WARNING", "01000",
                   "system_user means the column or parameter of that name here; for the login, write "
                   "pg_catalog.system_user()");
    return true;
}

static struct named_column resolve(struct binder *binder, const PgQuery__Node *node)
{
    const PgQuery__ColumnRef *ref = node->column_ref;
    struct expr *variable;
    bool is_variable = find_variable(binder, node, &variable);
    struct named_column column = is_variable ? (struct named_column){.value = variable} : find_reference(binder, ref);
    if (column.value != NULL && !check_system_user(binder, ref)) return (struct named_column){0};
    if (is_variable) return column;
    if (column.value == NULL && ref->n_fields > 1) return (struct named_column){.value = call_on_row(binder, node)};
    if (column.value == NULL) return (struct named_column){.value = bind_column_as_system_user(binder, node)};
    if (column.name != NULL) bind_note_columns(binder, ref, &column, 1);
    return column;
}

struct expr *bind_column_ref(struct binder *binder, const PgQuery__Node *node) { return resolve(binder, node).value; }

static bool expand_star(struct binder *binder, const PgQuery__Node *node, struct named_columns *out)
{
    const PgQuery__ColumnRef *ref = node->column_ref;
    struct scope *scope = binder->scope;
    struct expr *row;
    if (find_variable(binder, node, &row)) {
        for (size_t i = 0; row != NULL && i < row->shape->count; i++)
            named_columns_add(binder, out, (struct named_column){row->shape->names[i], bind_field(binder, row, i)});
        return row != NULL;
    }
    if (ref->n_fields > 1) {
        const struct from_item *item = find_qualifier(binder, ref);
        if (item != NULL) use_all_columns(binder, item, ref->location, out);
        return item != NULL;
    }
    if (scope->item_count == 0)
        return bind_false(binder, ref->location, "42601", "SELECT * with no tables specified is not valid");
    scope->references++;
    for (size_t i = 0; i < scope->item_count; i++)
        if (!scope->items[i]->columns_hidden) use_all_columns(binder, scope->items[i], ref->location, out);
    return true;
}

static bool expand_record(struct binder *binder, const PgQuery__Node *node, struct named_columns *out)
{
    PgQuery__AIndirection before_star = *node->a_indirection;
    PgQuery__Node shorter = *node;
    before_star.n_indirection--;
    shorter.a_indirection = &before_star;
    struct expr *record = bind_expr(binder, before_star.n_indirection != 0 ? &shorter : before_star.arg);
    if (record == NULL) return false;
    if (record->shape == NULL)
        return bind_false(binder, record->location, "42809", "type %s is not composite",
                          bind_type_name(binder, record->type));
    for (size_t i = 0; i < record->shape->count; i++)
        named_columns_add(binder, out, (struct named_column){record->shape->names[i], bind_field(binder, record, i)});
    return true;
}

static bool is_star(const PgQuery__Node *node)
{
    return NODE_IS(node, COLUMN_REF) && NODE_IS(node->column_ref->fields[node->column_ref->n_fields - 1], A_STAR);
}

bool ends_in_star(const PgQuery__Node *node)
{
    return is_star(node) || (NODE_IS(node, A_INDIRECTION) &&
                             NODE_IS(node->a_indirection->indirection[node->a_indirection->n_indirection - 1], A_STAR));
}

static bool expand(struct binder *binder, const PgQuery__Node *node, struct named_columns *out)
{
    size_t first = out->count;
    if (!(is_star(node) ? expand_star(binder, node, out) : expand_record(binder, node, out))) return false;
    struct note *note = bind_note(binder, node);
    if (note == NULL) return true;
    note->is_expanded = true;
    if (out->count > first) bind_note_columns(binder, node, out->items + first, out->count - first);
    const PgQuery__AIndirection *selection = is_star(node) ? NULL : node->a_indirection;
    if (selection != NULL && selection->n_indirection == 1 && NODE_IS(selection->arg, COLUMN_REF)) {
        const struct note *row = bind_note(binder, selection->arg->column_ref);
        note->item = row->item;
        if (row->item != NULL) note->columns = row->columns; /* (t).* is t.* */
    }
    return true;
}

bool bind_target(struct binder *binder, const PgQuery__Node *node, const char *name, struct named_columns *out)
{
    if (ends_in_star(node)) return expand(binder, node, out);
    struct named_column target = NODE_IS(node, COLUMN_REF) ? resolve(binder, node)
                                                           : (struct named_column){.value = bind_expr(binder, node)};
    if (NODE_IS(node, COLUMN_REF)) target.value = bind_note_expr(binder, node, target.value);
    target.name = name != NULL ? name : bind_result_name(node);
    named_columns_add(binder, out, target);
    return target.value != NULL;
}

bool bind_targets(struct binder *binder, PgQuery__Node **targets, size_t count, struct named_columns *out)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__ResTarget *target = targets[i]->res_target;
        const char *name = target->name[0] != 0 ? target->name : bind_result_name(target->val);
        if (!bind_target(binder, target->val, arena_strdup(binder->arena, name), out)) return false;
        if (out->count > TARGETS_MAX)
            return bind_false(binder, -1, "54011", "target lists can have at most %d entries", TARGETS_MAX);
    }
    return true;
}

static const char *last_name(PgQuery__Node **nodes, size_t count)
{
    for (size_t i = count; i > 0; i--)
        if (NODE_IS(nodes[i - 1], STRING)) return node_string(nodes[i - 1]);
    return NULL;
}

static const char *value_function_name(PgQuery__SQLValueFunctionOp op)
{
    static const char *const names[] = {
        NULL,        "current_date", "current_time",    "current_time",   "current_timestamp", "current_timestamp",
        "localtime", "localtime",    "localtimestamp",  "localtimestamp", "current_role",      "current_user",
        "user",      "session_user", "current_catalog", "current_schema"};
    return (size_t)op < ARRAY_COUNT(names) ? names[op] : NULL;
}

/* The name that a node has by itself, or else NULL and the node that may give it one. */
static const char *own_name(const PgQuery__Node *node, const PgQuery__Node **inner)
{
    *inner = NULL;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_COLUMN_REF: return last_name(node->column_ref->fields, node->column_ref->n_fields);
    case PG_QUERY__NODE__NODE_FUNC_CALL:
        if (json_form_of(node->func_call) != FORM_NONE)
            return json_is_predicate(node) ? NULL : json_form_names[json_form_of(node->func_call)];
        return last_name(node->func_call->funcname, node->func_call->n_funcname);
    case PG_QUERY__NODE__NODE_A_EXPR:
        return node->a_expr->kind == PG_QUERY__A__EXPR__KIND__AEXPR_NULLIF ? "nullif" : NULL;
    case PG_QUERY__NODE__NODE_GROUPING_FUNC: return "grouping";
    case PG_QUERY__NODE__NODE_A_ARRAY_EXPR: return "array";
    case PG_QUERY__NODE__NODE_ROW_EXPR: return "row";
    case PG_QUERY__NODE__NODE_COALESCE_EXPR: return "coalesce";
    case PG_QUERY__NODE__NODE_MIN_MAX_EXPR:
        return node->min_max_expr->op == PG_QUERY__MIN_MAX_OP__IS_GREATEST ? "greatest" : "least";
    case PG_QUERY__NODE__NODE_SQLVALUE_FUNCTION: return value_function_name(node->sqlvalue_function->op);
    case PG_QUERY__NODE__NODE_TYPE_CAST: *inner = node->type_cast->arg; return NULL;
    case PG_QUERY__NODE__NODE_COLLATE_CLAUSE: *inner = node->collate_clause->arg; return NULL;
    case PG_QUERY__NODE__NODE_CASE_EXPR: *inner = node->case_expr->defresult; return NULL;
    case PG_QUERY__NODE__NODE_A_INDIRECTION:
        *inner = node->a_indirection->arg;
        return last_name(node->a_indirection->indirection, node->a_indirection->n_indirection);
    case PG_QUERY__NODE__NODE_SUB_LINK: break;
    default: return NULL;
    }
    PgQuery__SubLinkType type = node->sub_link->sub_link_type;
    if (type == PG_QUERY__SUB_LINK_TYPE__EXISTS_SUBLINK) return "exists";
    if (type == PG_QUERY__SUB_LINK_TYPE__ARRAY_SUBLINK) return "array";
    if (type != PG_QUERY__SUB_LINK_TYPE__EXPR_SUBLINK) return NULL;
    const PgQuery__SelectStmt *select = node->sub_link->subselect->select_stmt;
    while (select->larg != NULL) select = select->larg;
    if (select->n_target_list == 0) return "column1";
    const PgQuery__ResTarget *first = select->target_list[0]->res_target;
    return first->name[0] != 0 ? first->name : bind_result_name(first->val);
}

const char *bind_result_name(const PgQuery__Node *node)
{
    const char *fallback = NULL; /* of the outermost cast or CASE */
    while (node != NULL) {
        if (fallback == NULL && NODE_IS(node, CASE_EXPR)) fallback = "case";
        if (fallback == NULL && NODE_IS(node, TYPE_CAST))
            fallback = last_name(node->type_cast->type_name->names, node->type_cast->type_name->n_names);
        const char *name = own_name(node, &node);
        if (name != NULL) return name;
    }
    return fallback != NULL ? fallback : "?column?";
}

/* definitions.c - objects as SQL text: what pg_get_indexdef and its kin return, and pg_dump restores.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Stored SQL already has PostgreSQL's casts. It is printed again here for the reader's search_path and time zone. */
#include "sql/bind/print/print.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/indexes/operator_classes.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/txn/txn.h"
#include "sql/parse/json_syntax.h"
#include "sql/system/catalogs/collation_catalogs.h"
#include "sql/system/system_internal.h"

static const char *finish(struct sql_context *context, struct buf *text)
{
    const char *result = arena_string(context->arena, buf_view(text));
    buf_deinit(text);
    return result;
}

/* Past the closing quote of the string or name that starts at `p`. */
static const char *skip_quoted(const char *p)
{
    char quote = *p;
    for (p++; *p != '\0' && (*p != quote || p[1] == quote); p++) p += *p == quote;
    return p + (*p != '\0');
}

static char *unquote(struct arena *arena, const char *start, const char *end)
{
    char *text = arena_string(arena, bytes_of(start, (size_t)(end - start))), *next = text;
    if (*start != '"' && *start != '\'') return text;
    for (const char *p = start + 1; p < end - 1; p += *p == *start ? 2 : 1) *next++ = *p;
    *next = '\0';
    return text;
}

/* The relation in the literal of a stored nextval('name') or 'name'::regclass. */
static const struct relation *stored_relation(struct sql_context *context, const char *literal)
{
    struct sql_error ignored;
    struct sql_context quiet = *context;
    quiet.error = &ignored;
    const char *name = unquote(context->arena, literal, skip_quoted(literal));
    uint32_t oid;
    if (!system_object_oid(&quiet, TYPE_REGCLASS, bytes_str(name), &oid)) return NULL;
    return schema_object(&context->txn->names, oid);
}

const struct relation *default_sequence(struct sql_context *context, const struct column *column)
{
    const char *call = column->default_sql != NULL ? strstr(column->default_sql, "nextval('") : NULL;
    return call != NULL ? stored_relation(context, call + strlen("nextval(")) : NULL;
}

const struct relation *next_constant_relation(struct sql_context *context, const char **sql)
{
    for (const char *start; *sql != NULL && (start = strpbrk(*sql, "'\"")) != NULL;) {
        *sql = skip_quoted(start);
        if (*start != '\'' || strncmp(*sql, "::regclass", strlen("::regclass")) != 0) continue;
        const struct relation *relation = stored_relation(context, start);
        if (relation != NULL) return relation;
    }
    return NULL;
}

const char *expression_definition(struct sql_context *context, const char *sql)
{
    return sql_show_expression(context, sql, false);
}

const char *default_definition(struct sql_context *context, const struct column *column)
{
    const char *sql = column->generated_sql != NULL ? column->generated_sql : column->default_sql;
    return sql == NULL || column->identity != 0 ? NULL : expression_definition(context, sql);
}

/* CREATE INDEX takes these without parentheses around them. */
static bool looks_like_call(struct sql_context *context, const char *sql)
{
    struct sql_error ignored;
    PgQuery__Node *node;
    if (!sql_parse_expression(sql, context->arena, &node, &ignored) || json_is_predicate(node)) return false;
    return node->node_case == PG_QUERY__NODE__NODE_FUNC_CALL || node->node_case == PG_QUERY__NODE__NODE_COALESCE_EXPR ||
           node->node_case == PG_QUERY__NODE__NODE_MIN_MAX_EXPR ||
           (node->node_case == PG_QUERY__NODE__NODE_A_EXPR &&
            node->a_expr->kind == PG_QUERY__A__EXPR__KIND__AEXPR_NULLIF);
}

const char *index_key_definition(struct sql_context *context, const struct relation *table, const struct index_key *key,
                                 bool pretty)
{
    if (key->column >= 0) return quoted_name(context, table->columns[key->column].name);
    const char *sql = sql_show_expression(context, key->expression_sql, pretty);
    bool is_call = looks_like_call(context, sql) && (sql[0] != '(' || strstr(sql, " AT TIME ZONE ") != NULL);
    return is_call ? sql : arena_printf(context->arena, "(%s)", sql);
}

static void put_columns(struct sql_context *context, const char *before, const struct relation *table,
                        const int *positions, size_t count, struct buf *out)
{
    if (count == 0) return;
    buf_printf(out, "%s(", before);
    for (size_t i = 0; i < count; i++) {
        if (i > 0) buf_put_text(out, ", ");
        buf_put_text(out, quoted_name(context, table->columns[positions[i]].name));
    }
    buf_put_u8(out, ')');
}

static const char *class_name(struct sql_context *context, const struct index *index, const struct index_key *key)
{
    struct sql_names *names = &context->txn->names;
    const char *name = quoted_name(context, key->operator_class);
    struct index_class class;
    if (!index_class_of(context->arena, index, key, &class) || class.extension == NULL ||
        extension_is_in(names, class.extension, NULL))
        return name;
    const char *schema = extension_schema(names, class.extension);
    return schema != NULL ? arena_printf(context->arena, "%s.%s", quoted_name(context, schema), name) : name;
}

static void put_index_key(struct sql_context *context, const struct relation *table, const struct index *index,
                          const struct index_key *key, bool pretty, struct buf *out)
{
    buf_put_text(out, index_key_definition(context, table, key, pretty));
    if (key->collation != 0 && (key->column < 0 || table->columns[key->column].collation != key->collation))
        buf_printf(out, " COLLATE %s", collation_name(context, key->collation));
    if (key->operator_class != NULL) buf_printf(out, " %s", class_name(context, index, key));
    if (key->descending) buf_put_text(out, " DESC");
    if (key->nulls_first != key->descending) buf_put_text(out, key->nulls_first ? " NULLS FIRST" : " NULLS LAST");
}

size_t option_list(struct arena *arena, const char *options, struct value **out)
{
    size_t count = 0;
    *out = NULL;
    for (char *rest = options != NULL ? arena_strdup(arena, options) : NULL; rest != NULL; count++) {
        *out = arena_grow(arena, *out, count, sizeof **out);
        (*out)[count] = value_string(strsep(&rest, ","));
    }
    return count;
}

static void put_index_options(struct sql_context *context, const struct index *index, struct buf *out)
{
    struct value *options;
    size_t count = option_list(context->arena, index->options, &options);
    for (size_t i = 0; i < count; i++) {
        char *value = arena_string(context->arena, value_view(options[i]));
        const char *name = strsep(&value, "="), *quote = strcmp(quoted_name(context, value), value) != 0 ? "'" : "";
        buf_printf(out, "%s%s=%s%s%s%s", i == 0 ? " WITH (" : ", ", name, quote, value, quote,
                   i + 1 == count ? ")" : "");
    }
}

static void put_exclusion(struct sql_context *context, const struct relation *table, const struct constraint *exclusion,
                          bool pretty, struct buf *out)
{
    const struct index *index = schema_index(&context->txn->names, exclusion->index_oid, &table);
    buf_printf(out, "EXCLUDE USING %s (", index_methods[index->method].name);
    for (size_t i = 0; i < index->key_count; i++) {
        put_index_key(context, table, index, &index->keys[exclusion_key_of(exclusion, i)], pretty, out);
        buf_printf(out, " WITH %s%s", exclusion->operators[i], i + 1 < index->key_count ? ", " : ")");
    }
    put_columns(context, " INCLUDE ", table, index->included, index->included_count, out);
    put_index_options(context, index, out);
    if (index->predicate_sql != NULL)
        buf_printf(out, " WHERE (%s)", sql_show_expression(context, index->predicate_sql, pretty));
}

const char *index_definition(struct sql_context *context, const struct relation *table, const struct index *index,
                             bool pretty)
{
    struct buf text = {0};
    buf_printf(&text, "CREATE %sINDEX %s ON %s%s USING %s (",
               index->unique || index_deferrable_key(table, index) != NULL ? "UNIQUE " : "",
               quoted_name(context, index->name), relation_is_partitioned(table) ? "ONLY " : "",
               pretty ? system_object_name(context, TYPE_REGCLASS, table->oid)
                      : qualified_name(context, table->namespace_oid, table->name),
               index_methods[index->method].name);
    for (size_t i = 0; i < index->key_count; i++) {
        if (i > 0) buf_put_text(&text, ", ");
        put_index_key(context, table, index, &index->keys[i], pretty, &text);
    }
    buf_put_u8(&text, ')');
    put_columns(context, " INCLUDE ", table, index->included, index->included_count, &text);
    if (index->nulls_not_distinct) buf_put_text(&text, " NULLS NOT DISTINCT");
    put_index_options(context, index, &text);
    if (index->predicate_sql != NULL)
        buf_printf(&text, " WHERE %s", sql_show_expression(context, index->predicate_sql, pretty));
    return finish(context, &text);
}

const char *foreign_action_name(enum foreign_action action)
{
    switch (action) {
    case FOREIGN_RESTRICT: return "RESTRICT";
    case FOREIGN_CASCADE: return "CASCADE";
    case FOREIGN_SET_NULL: return "SET NULL";
    case FOREIGN_SET_DEFAULT: return "SET DEFAULT";
    default: return "NO ACTION";
    }
}

static void put_foreign_key(struct sql_context *context, const struct relation *table,
                            const struct constraint *constraint, struct buf *out)
{
    const struct relation *parent = schema_object(&context->txn->names, constraint->parent_oid);
    int *positions = ARENA_ARRAY(context->arena, int, constraint->column_count);
    for (size_t i = 0; i < constraint->column_count; i++)
        positions[i] = relation_column_by_number(parent, constraint->parent_numbers[i]);
    put_columns(context, "FOREIGN KEY ", table, constraint->columns, constraint->column_count, out);
    buf_printf(out, " REFERENCES %s", system_object_name(context, TYPE_REGCLASS, parent->oid));
    put_columns(context, "", parent, positions, constraint->column_count, out);
    if (constraint->match_full) buf_put_text(out, " MATCH FULL");
    if (constraint->on_update != FOREIGN_NO_ACTION)
        buf_printf(out, " ON UPDATE %s", foreign_action_name(constraint->on_update));
    if (constraint->on_delete != FOREIGN_NO_ACTION)
        buf_printf(out, " ON DELETE %s", foreign_action_name(constraint->on_delete));
    size_t count = 0;
    for (size_t i = 0; i < constraint->column_count; i++)
        if ((constraint->set_columns >> i & 1) != 0) positions[count++] = constraint->columns[i];
    if (count > 0) put_columns(context, " ", table, positions, count, out);
}

const char *constraint_definition(struct sql_context *context, const struct relation *table,
                                  const struct constraint *constraint, bool pretty)
{
    struct buf text = {0};
    if (constraint->kind == CONSTRAINT_CHECK) {
        const char *shown = sql_show_expression(context, constraint->check_sql, pretty);
        buf_printf(&text, "CHECK (%s)", table->kind == OBJECT_DOMAIN ? domain_check_definition(context, shown) : shown);
        if (constraint->no_inherit) buf_put_text(&text, " NO INHERIT");
    } else if (constraint->kind == CONSTRAINT_FOREIGN) {
        put_foreign_key(context, table, constraint, &text);
    } else if (constraint->kind == CONSTRAINT_EXCLUSION) {
        put_exclusion(context, table, constraint, pretty, &text);
    } else {
        const struct index *index = schema_index(&context->txn->names, constraint->index_oid, &table);
        const char *kind = constraint->kind == CONSTRAINT_PRIMARY ? "PRIMARY KEY "
                           : index->nulls_not_distinct            ? "UNIQUE NULLS NOT DISTINCT "
                                                                  : "UNIQUE ";
        put_columns(context, kind, table, constraint->columns, constraint->column_count, &text);
        put_columns(context, " INCLUDE ", table, index->included, index->included_count, &text);
    }
    if (constraint->deferrable) buf_put_text(&text, " DEFERRABLE");
    if (constraint->initially_deferred) buf_put_text(&text, " INITIALLY DEFERRED");
    if (!constraint->validated && (constraint->kind == CONSTRAINT_CHECK || constraint->kind == CONSTRAINT_FOREIGN))
        buf_put_text(&text, " NOT VALID");
    return finish(context, &text);
}

/* Whether an item of ORDER BY, GROUP BY or DISTINCT ON may be the name of a result. In resolved text it rarely is. */
static bool may_name_result(PgQuery__Node *const *keys, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__Node *key = keys[i]->node_case == PG_QUERY__NODE__NODE_SORT_BY ? keys[i]->sort_by->node
                                                                                      : keys[i];
        if ((key->node_case == PG_QUERY__NODE__NODE_COLUMN_REF && key->column_ref->n_fields == 1) ||
            (key->node_case == PG_QUERY__NODE__NODE_ROW_EXPR &&
             may_name_result(key->row_expr->args, key->row_expr->n_args)) ||
            (key->node_case == PG_QUERY__NODE__NODE_GROUPING_SET &&
             may_name_result(key->grouping_set->content, key->grouping_set->n_content)))
            return true;
    }
    return false;
}

static bool has_name(const PgQuery__ResTarget *target, const char *name)
{
    if (target->name[0] != '\0' || target->val->node_case != PG_QUERY__NODE__NODE_COLUMN_REF)
        return strcmp(target->name, name) == 0;
    const PgQuery__Node *last = target->val->column_ref->fields[target->val->column_ref->n_fields - 1];
    return last->node_case == PG_QUERY__NODE__NODE_STRING && strcmp(last->string->sval, name) == 0;
}

/* A view's columns may be named apart from its SELECT, but pg_dump restores the SELECT alone. */
static bool can_take_names(struct sql_context *context, const PgQuery__SelectStmt *select, const struct relation *view)
{
    bool uses_names = false, same = true;
    for (;; select = select->larg) {
        uses_names = uses_names || may_name_result(select->sort_clause, select->n_sort_clause) ||
                     may_name_result(select->group_clause, select->n_group_clause) ||
                     may_name_result(select->distinct_clause, select->n_distinct_clause);
        if (select->larg == NULL) break;
    }
    bool is_values = select->n_values_lists != 0;
    if (!is_values && select->n_target_list != view->column_count) return false;
    for (size_t i = 0; same && i < view->column_count; i++)
        same = is_values ? strcmp(view->columns[i].name, arena_printf(context->arena, "column%zu", i + 1)) == 0
                         : has_name(select->target_list[i]->res_target, view->columns[i].name);
    return same || (!is_values && !uses_names);
}

const char *view_definition(struct sql_context *context, const struct relation *view, bool pretty)
{
    struct sql_error ignored;
    struct sql_context quiet = *context;
    quiet.error = &ignored;
    PgQuery__ParseResult *parsed;
    const char *sql = view->view_sql, **names = ARENA_ARRAY(context->arena, const char *, view->column_count);
    int *positions = ARENA_ARRAY(context->arena, int, view->column_count);
    for (size_t i = 0; i < view->column_count; i++) {
        names[i] = view->columns[i].name;
        positions[i] = (int)i;
    }
    if (sql_parse(bytes_str(sql), context->arena, &parsed, &ignored)) {
        const PgQuery__Node *select = parsed->stmts[0]->stmt;
        bool named = can_take_names(context, select->select_stmt, view);
        struct sql_print_options options = {pretty, true, names, named ? view->column_count : 0};
        if (sql_print(&quiet, select, options, &sql) && named) return arena_printf(context->arena, "%s;", sql);
    }
    struct buf text = {0};
    buf_printf(&text, " SELECT * FROM (%s) %s", sql, quoted_name(context, view->name));
    put_columns(context, "", view, positions, view->column_count, &text);
    buf_put_u8(&text, ';');
    return finish(context, &text);
}

const char *object_comment(const struct relation *object)
{
    return object->comment == NULL && object->oid == OID_NAMESPACE_PUBLIC ? "standard public schema" : object->comment;
}

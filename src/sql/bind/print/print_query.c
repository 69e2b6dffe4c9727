/* print_query.c - SELECT, INSERT, UPDATE and DELETE as text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * With the binder's notes, no name in the text can come to mean something else: each relation has its schema, each
 * FROM item has a name that no enclosing query uses, each column has that name before it, `*` and NATURAL are spelled
 * out, and ORDER BY and GROUP BY do not use the names of results. */
#include "sql/bind/print/print_internal.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/parse/json_syntax.h"

enum { NUMBERED_NAME_BYTES = NAME_BYTES_MAX - 8 };

/* The names of a query's results. */
struct result_names {
    bool visible;
    const char *const *given;
    size_t given_count;
};

static void print_select(struct printer *printer, const PgQuery__SelectStmt *select, struct result_names names);

static void print_clause(struct printer *printer, const char *keyword, int extra)
{
    print_line(printer, keyword, -INDENT_CLAUSE, INDENT_CLAUSE, extra);
}

static void print_expr_clause(struct printer *printer, const char *keyword, int extra, const PgQuery__Node *node)
{
    if (node == NULL) return;
    print_clause(printer, keyword, extra);
    print_bare_expr(printer, node);
}

static void print_name_list(struct printer *printer, const char *before, PgQuery__Node *const *names, size_t count)
{
    if (count == 0) return;
    print_text(printer, before);
    print_names(printer, names, count, ", ");
    print_text(printer, ")");
}

/* ---- the names of FROM items ---- */

static bool is_taken(const struct taken_name *names, const char *name)
{
    for (; names != NULL; names = names->next)
        if (strcmp(names->name, name) == 0) return true;
    return false;
}

static void take(struct printer *printer, const struct taken_name **names, const char *name, const char *wanted)
{
    *names = arena_copy(printer->context->arena, &(struct taken_name){name, *names, wanted}, sizeof **names);
}

/* Takes the name, or else the first of name_1, name_2 and so on that is free. */
static const char *take_free(struct printer *printer, const struct taken_name **names, const char *wanted)
{
    const char *name = wanted;
    struct bytes start = utf8_clip(bytes_str(wanted), NUMBERED_NAME_BYTES);
    for (int number = 1; is_taken(*names, name); number++)
        name = arena_printf(printer->context->arena, "%.*s_%d", (int)start.n, (const char *)start.p, number);
    take(printer, names, name, wanted);
    return name;
}

/* The name of a column if the item had no list of aliases. */
static const char *own_column_name(const struct printer *printer, const struct from_item *item, size_t position)
{
    const struct column_rename *rename = printer->rename;
    bool is_renamed = rename != NULL && item->relation != NULL && item->relation->oid == rename->relation_oid &&
                      position == rename->position;
    return is_renamed ? rename->name : item->columns.items[position].name;
}

static void name_item(struct printer *printer, const void *syntax, const PgQuery__Alias *alias)
{
    const struct note *note = printer_note(printer, syntax);
    struct from_item *item = note != NULL ? note->item : NULL;
    if (item == NULL || item->alias == NULL) return;
    const struct taken_name *columns = NULL;
    item->printed_name = take_free(printer, &printer->item_names, item->alias);
    item->printed_columns = ARENA_ARRAY(printer->context->arena, const char *, item->columns.count);
    item->listed_count = alias != NULL ? alias->n_colnames : 0;
    for (size_t i = 0; i < item->columns.count; i++) {
        const char *name = alias != NULL && i < alias->n_colnames ? item->columns.items[i].name
                                                                  : own_column_name(printer, item, i);
        item->printed_columns[i] = take_free(printer, &columns, name);
        if (item->printed_columns[i] != name) item->listed_count = item->columns.count;
    }
}

static void name_items(struct printer *printer, const PgQuery__Node *node)
{
    if (printer->notes == NULL || !printer_step(printer)) return;
    if (NODE_IS(node, RANGE_VAR)) name_item(printer, node, node->range_var->alias);
    if (NODE_IS(node, RANGE_TABLE_SAMPLE)) name_items(printer, node->range_table_sample->relation);
    if (NODE_IS(node, RANGE_SUBSELECT)) name_item(printer, node, node->range_subselect->alias);
    if (NODE_IS(node, RANGE_FUNCTION)) name_item(printer, node, node->range_function->alias);
    if (!NODE_IS(node, JOIN_EXPR)) return;
    name_items(printer, node->join_expr->larg);
    name_items(printer, node->join_expr->rarg);
    name_item(printer, node->join_expr->join_using_alias, NULL);
    name_item(printer, node, node->join_expr->alias);
}

/* `own_name` is what the item is called without an alias, or NULL if it needs one. */
static void print_alias(struct printer *printer, const void *syntax, const PgQuery__Alias *alias, const char *own_name)
{
    const struct note *note = printer_note(printer, syntax);
    const struct from_item *item = note != NULL ? note->item : NULL;
    if (item == NULL || item->printed_name == NULL) {
        if (alias == NULL) return;
        print_text(printer, " ");
        print_name(printer, alias->aliasname);
        print_name_list(printer, "(", alias->colnames, alias->n_colnames);
        return;
    }
    if (alias == NULL && own_name != NULL && strcmp(own_name, item->printed_name) == 0 && item->listed_count == 0)
        return;
    print_text(printer, " ");
    print_name(printer, item->printed_name);
    for (size_t i = 0; i < item->listed_count; i++) {
        print_text(printer, i == 0 ? "(" : ", ");
        print_name(printer, item->printed_columns[i]);
    }
    if (item->listed_count != 0) print_text(printer, ")");
}

/* ---- FROM ---- */

static void print_relation(struct printer *printer, const PgQuery__RangeVar *name, const struct note *note)
{
    const char *schema = name->schemaname;
    enum postgresql_version version;
    if (note != NULL && note->item->relation != NULL) {
        version = relation_form_version(note->item->relation);
        schema = version != POSTGRESQL_15
                     ? catalog_schema_of_version(version)
                     : schema_namespace_name(&printer->context->txn->names, note->item->relation->namespace_oid);
    }
    /* A reader of an earlier version keeps the name of the later one, without which its dump would not load. */
    if (printer->options.for_reader && version_of_catalog_schema(schema, &version) &&
        version <= announced_version(printer->context->txn->settings))
        schema = "pg_catalog";
    if (printer->options.for_reader && schema[0] != '\0' && !is_taken(printer->cte_names, name->relname)) {
        const struct relation *found = schema_find_relation(&printer->context->txn->names, NULL, name->relname);
        if (found != NULL && found == schema_find_relation(&printer->context->txn->names, schema, name->relname))
            schema = "";
    }
    if (!name->inh) print_text(printer, "ONLY ");
    if (schema[0] != '\0') {
        print_name(printer, schema);
        print_text(printer, ".");
    }
    print_name(printer, name->relname);
}

static void print_from_function(struct printer *printer, const PgQuery__Node *node)
{
    if (!NODE_IS(node, TYPE_CAST)) {
        print_expr(printer, node);
        return;
    }
    print_text(printer, "CAST(");
    print_bare_expr(printer, node->type_cast->arg);
    print_text(printer, " AS ");
    print_type_name(printer, node->type_cast->type_name);
    print_text(printer, ")");
}

static void print_column_definitions(struct printer *printer, PgQuery__Node **definitions, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        print_text(printer, i == 0 ? " (" : ", ");
        print_name(printer, definitions[i]->column_def->colname);
        print_text(printer, " ");
        print_type_name(printer, definitions[i]->column_def->type_name);
    }
    if (count != 0) print_text(printer, ")");
}

static void print_file_call(struct printer *printer, const PgQuery__FuncCall *call, const struct note *note)
{
    print_names(printer, call->funcname, call->n_funcname, ".");
    for (size_t i = 0; i < call->n_args; i++) {
        if (i > 0 && note->file_types != NULL && strcmp(call->args[i]->named_arg_expr->name, "types") == 0) continue;
        print_text(printer, i == 0 ? "(" : ", ");
        print_expr(printer, call->args[i]);
    }
    if (note->adds_encoding) print_text(printer, ", encoding => 'utf-8'");
    if (note->file_types != NULL) {
        print_text(printer, ", types => ");
        print_string(printer, note->file_types);
    }
    print_text(printer, ")");
}

static void print_function_item(struct printer *printer, const PgQuery__Node *node)
{
    const PgQuery__RangeFunction *syntax = node->range_function;
    const struct note *note = printer_note(printer, node);
    const struct note *files = printer_note(printer, syntax);
    const struct notes *notes = printer->notes;
    /* The arguments of these are options, and the columns of files are known only from the files. */
    const PgQuery__Node *first = syntax->functions[0]->list->items[0];
    const struct note *call = NODE_IS(first, FUNC_CALL) ? printer_note(printer, first->func_call) : NULL;
    bool is_source = (bind_reads_files(syntax) || bind_is_stream(syntax)) && (call == NULL || call->routine == NULL);
    bool is_table = json_table_of(syntax) != NULL; /* it names its columns itself */
    if (note != NULL && !is_source && !is_table)
        note->item->listed_count = syntax->n_coldeflist != 0 ? 0 : note->item->columns.count;
    if (syntax->lateral) print_text(printer, "LATERAL ");
    if (syntax->is_rowsfrom) print_text(printer, "ROWS FROM(");
    if (is_source) printer->notes = NULL;
    for (size_t i = 0; i < syntax->n_functions; i++) {
        if (i > 0) print_text(printer, ", ");
        const PgQuery__Node *definitions = syntax->functions[i]->list->items[1];
        const PgQuery__Node *function = syntax->functions[i]->list->items[0];
        if (files != NULL && (files->file_types != NULL || files->adds_encoding))
            print_file_call(printer, function->func_call, files);
        else print_from_function(printer, function);
        if (!NODE_IS(definitions, LIST)) continue;
        print_text(printer, " AS");
        print_column_definitions(printer, definitions->list->items, definitions->list->n_items);
    }
    printer->notes = notes;
    if (syntax->is_rowsfrom) print_text(printer, ")");
    if (syntax->ordinality) print_text(printer, " WITH ORDINALITY");
    if (syntax->n_coldeflist != 0) print_text(printer, " AS");
    print_alias(printer, node, syntax->alias, is_table ? json_form_names[FORM_TABLE] : NULL);
    print_column_definitions(printer, syntax->coldeflist, syntax->n_coldeflist);
}

static void print_item(struct printer *printer, const PgQuery__Node *node);

static void print_join(struct printer *printer, const PgQuery__Node *node)
{
    const PgQuery__JoinExpr *join = node->join_expr;
    const struct note *merged = printer_note(printer, join);
    bool pretty = printer->options.pretty, natural = join->is_natural && merged == NULL;
    size_t using_count = merged != NULL ? merged->columns.count : join->n_using_clause;
    bool unconditional = !natural && using_count == 0 && join->quals == NULL;
    const char *kind = join->jointype == PG_QUERY__JOIN_TYPE__JOIN_LEFT    ? "LEFT "
                       : join->jointype == PG_QUERY__JOIN_TYPE__JOIN_RIGHT ? "RIGHT "
                       : join->jointype == PG_QUERY__JOIN_TYPE__JOIN_FULL  ? "FULL "
                       : unconditional                                     ? "CROSS "
                                                                           : "";
    bool encloses_right = pretty && NODE_IS(join->rarg, JOIN_EXPR) && join->rarg->join_expr->alias == NULL;
    if (!pretty || join->alias != NULL) print_text(printer, "(");
    print_item(printer, join->larg);
    print_clause(printer, natural ? " NATURAL " : " ", INDENT_ITEM);
    buf_printf(&printer->out, "%sJOIN %s", kind, encloses_right ? "(" : "");
    print_item(printer, join->rarg);
    if (encloses_right) print_text(printer, ")");
    for (size_t i = 0; i < using_count; i++) {
        print_text(printer, i == 0 ? " USING (" : ", ");
        print_name(printer, merged != NULL ? merged->columns.items[i].name : node_string(join->using_clause[i]));
    }
    if (using_count != 0) print_text(printer, join->join_using_alias != NULL ? ") AS" : ")");
    if (join->join_using_alias != NULL) print_alias(printer, join->join_using_alias, join->join_using_alias, NULL);
    if (join->quals != NULL) {
        print_text(printer, pretty ? " ON " : " ON (");
        print_bare_expr(printer, join->quals);
        if (!pretty) print_text(printer, ")");
    }
    if (unconditional && join->jointype != PG_QUERY__JOIN_TYPE__JOIN_INNER) print_text(printer, " ON TRUE");
    if (!pretty || join->alias != NULL) print_text(printer, ")");
    print_alias(printer, node, join->alias, NULL);
}

static void print_item(struct printer *printer, const PgQuery__Node *node)
{
    if (!printer_step(printer)) return;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_RANGE_VAR:
        print_relation(printer, node->range_var, printer_note(printer, node));
        print_alias(printer, node, node->range_var->alias, node->range_var->relname);
        break;
    case PG_QUERY__NODE__NODE_RANGE_SUBSELECT:
        print_text(printer, node->range_subselect->lateral ? "LATERAL (" : "(");
        print_query(printer, node->range_subselect->subquery, true);
        print_text(printer, ")");
        print_alias(printer, node, node->range_subselect->alias, NULL);
        break;
    case PG_QUERY__NODE__NODE_RANGE_TABLE_SAMPLE: {
        const PgQuery__RangeTableSample *sample = node->range_table_sample;
        print_item(printer, sample->relation);
        print_text(printer, " TABLESAMPLE ");
        print_names(printer, sample->method, sample->n_method, ".");
        print_text(printer, " (");
        print_exprs(printer, sample->args, sample->n_args);
        print_text(printer, sample->repeatable != NULL ? ") REPEATABLE (" : "");
        if (sample->repeatable != NULL) print_expr(printer, sample->repeatable);
        print_text(printer, ")");
        break;
    }
    case PG_QUERY__NODE__NODE_RANGE_FUNCTION: print_function_item(printer, node); break;
    case PG_QUERY__NODE__NODE_JOIN_EXPR: print_join(printer, node); break;
    default: print_unsupported(printer);
    }
}

static void print_from(struct printer *printer, const char *keyword, PgQuery__Node *const *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (i > 0) print_text(printer, ",");
        print_clause(printer, i == 0 ? keyword : "", i == 0 ? 2 : INDENT_ITEM);
        print_item(printer, items[i]);
    }
}

/* ---- the parts of SELECT ---- */

static void print_search_and_cycle(struct printer *printer, const PgQuery__CTESearchClause *search,
                                   const PgQuery__CTECycleClause *cycle)
{
    if (search != NULL) {
        print_text(printer, search->search_breadth_first ? " SEARCH BREADTH FIRST BY " : " SEARCH DEPTH FIRST BY ");
        print_names(printer, search->search_col_list, search->n_search_col_list, ", ");
        print_text(printer, " SET ");
        print_name(printer, search->search_seq_column);
    }
    if (cycle == NULL) return;
    if (!NODE_IS(cycle->cycle_mark_value, A_CONST) || !NODE_IS(cycle->cycle_mark_default, A_CONST)) {
        print_unsupported(printer);
        return;
    }
    print_text(printer, " CYCLE ");
    print_names(printer, cycle->cycle_col_list, cycle->n_cycle_col_list, ", ");
    print_text(printer, " SET ");
    print_name(printer, cycle->cycle_mark_column);
    print_text(printer, " TO ");
    print_constant(printer, cycle->cycle_mark_value->a_const);
    print_text(printer, " DEFAULT ");
    print_constant(printer, cycle->cycle_mark_default->a_const);
    print_text(printer, " USING ");
    print_name(printer, cycle->cycle_path_column);
}

static void print_with(struct printer *printer, const PgQuery__WithClause *with)
{
    if (with == NULL) return;
    for (size_t i = 0; i < with->n_ctes; i++)
        take(printer, &printer->cte_names, with->ctes[i]->common_table_expr->ctename, NULL);
    printer->indent += INDENT_CLAUSE;
    for (size_t i = 0; i < with->n_ctes; i++) {
        const PgQuery__CommonTableExpr *cte = with->ctes[i]->common_table_expr;
        print_text(printer, i > 0 ? ", " : with->recursive ? " WITH RECURSIVE " : " WITH ");
        print_name(printer, cte->ctename);
        print_name_list(printer, "(", cte->aliascolnames, cte->n_aliascolnames);
        print_text(printer,
                   cte->ctematerialized == PG_QUERY__CTEMATERIALIZE__CTEMaterializeAlways  ? " AS MATERIALIZED ("
                   : cte->ctematerialized == PG_QUERY__CTEMATERIALIZE__CTEMaterializeNever ? " AS NOT MATERIALIZED ("
                                                                                           : " AS (");
        print_line(printer, "", 0, 0, 0);
        print_query(printer, cte->ctequery, true);
        print_line(printer, ")", 0, 0, 0);
        print_search_and_cycle(printer, cte->search_clause, cte->cycle_clause);
    }
    print_line(printer, "", -INDENT_CLAUSE, 0, 0);
}

/* The column that a value of a select list is, if the binder found it to be one. */
static const struct named_column *column_of(const struct printer *printer, const PgQuery__Node *node, size_t position)
{
    if (!NODE_IS(node, COLUMN_REF)) return NULL;
    const struct note *note = printer_note(printer, node);
    if (note != NULL && note->is_expanded) return &note->columns.items[position];
    note = printer_note(printer, node->column_ref);
    return note != NULL && note->item == NULL ? &note->columns.items[0] : NULL;
}

/* The name to write after AS, or NULL. `wanted` replaces the result's own name if it is not NULL. */
static const char *label_of(const struct printer *printer, const PgQuery__ResTarget *target, size_t position,
                            const char *wanted, bool visible)
{
    const PgQuery__Node *value = target->val;
    const struct note *note = printer_note(printer, value);
    const char *name = wanted != NULL ? wanted : target->name[0] != '\0' ? target->name : NULL;
    if (printer->notes == NULL)
        return name != NULL && NODE_IS(value, COLUMN_REF) && strcmp(name, bind_result_name(value)) == 0 ? NULL : name;
    if (wanted == NULL && note != NULL && note->is_expanded) name = note->columns.items[position].name;
    if (name == NULL) name = bind_result_name(value);
    const struct named_column *column = column_of(printer, value, position);
    if (column == NULL) return visible || strcmp(name, "?column?") != 0 ? name : NULL;
    bool is_listed = column->owner != NULL && column->owner->printed_name != NULL && column->ordinal >= 0;
    return strcmp(name, is_listed ? column->owner->printed_columns[column->ordinal] : column->name) != 0 ? name : NULL;
}

static void print_targets(struct printer *printer, PgQuery__Node *const *targets, size_t count,
                          struct result_names names)
{
    size_t number = 0;
    for (size_t i = 0; i < count; i++) {
        const PgQuery__ResTarget *target = targets[i]->res_target;
        for (size_t k = 0; k < print_value_count(printer, target->val); k++, number++) {
            if (number > 0) print_text(printer, ",");
            if (number == 0 || NODE_IS(target->val, CASE_EXPR)) print_text(printer, " "); /* CASE starts a line */
            else print_clause(printer, "", INDENT_ITEM);
            print_value(printer, target->val, k);
            const char *label = label_of(printer, target, k, number < names.given_count ? names.given[number] : NULL,
                                         names.visible);
            if (label == NULL) continue;
            print_text(printer, " AS ");
            print_name(printer, label);
        }
    }
}

/* A constant alone would be taken for the number of a result, or be refused, so it gets a cast. */
static void print_key_value(struct printer *printer, const PgQuery__Node *node, size_t position)
{
    bool enclosed = NODE_IS(node, FUNC_CALL) ||
                    (printer->options.pretty && !NODE_IS(node, COLUMN_REF) && !NODE_IS(node, A_CONST));
    size_t start = printer->out.n;
    bool in_key = printer->in_key;
    if (enclosed) print_text(printer, "(");
    printer->in_key = true;
    print_value(printer, node, position);
    printer->in_key = in_key;
    if (enclosed) print_text(printer, ")");
    print_label(printer, start);
}

/* Whether a result can be written out again in ORDER BY or GROUP BY, and be taken for the same value there. */
static bool can_repeat(const struct printer *printer, const PgQuery__Node *node, size_t position)
{
    const struct named_column *column = column_of(printer, node, position);
    const struct note *note = printer_note(printer, node);
    if (column != NULL) return column->owner != NULL;
    return note != NULL && !note->is_expanded && note->is_repeatable;
}

/* An item of ORDER BY, GROUP BY or DISTINCT ON. */
static void print_key(struct printer *printer, const PgQuery__SelectStmt *select, const PgQuery__Node *node)
{
    const struct note *note = printer_note(printer, node);
    if (note == NULL || note->result_number == 0) {
        print_key_value(printer, node, 0);
        return;
    }
    size_t position = note->result_number - 1;
    for (size_t i = 0; i < select->n_target_list; i++) {
        const PgQuery__Node *value = select->target_list[i]->res_target->val;
        if (position >= print_value_count(printer, value)) {
            position -= print_value_count(printer, value);
            continue;
        }
        if (!can_repeat(printer, value, position)) break;
        print_key_value(printer, value, position);
        return;
    }
    buf_printf(&printer->out, "%zu", note->result_number);
}

enum group_place { GROUPS_AT_TOP, GROUPS_IN_SETS, GROUPS_IN_LIST };

static void print_groups(struct printer *printer, const PgQuery__SelectStmt *select, PgQuery__Node *const *items,
                         size_t count, enum group_place place)
{
    for (size_t i = 0; i < count && printer_step(printer); i++) {
        const PgQuery__Node *node = items[i];
        if (i > 0) print_text(printer, ", ");
        if (NODE_IS(node, GROUPING_SET)) {
            PgQuery__GroupingSetKind kind = node->grouping_set->kind;
            print_text(printer, kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_ROLLUP ? "ROLLUP("
                                : kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_CUBE ? "CUBE("
                                : kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_SETS ? "GROUPING SETS ("
                                                                                         : "(");
            print_groups(printer, select, node->grouping_set->content, node->grouping_set->n_content,
                         kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_SETS ? GROUPS_IN_SETS : GROUPS_IN_LIST);
            print_text(printer, ")");
        } else if (NODE_IS(node, ROW_EXPR) &&
                   node->row_expr->row_format == PG_QUERY__COERCION_FORM__COERCE_IMPLICIT_CAST) {
            if (place != GROUPS_AT_TOP) print_text(printer, "(");
            print_groups(printer, select, node->row_expr->args, node->row_expr->n_args, GROUPS_AT_TOP);
            if (place != GROUPS_AT_TOP) print_text(printer, ")");
        } else {
            if (place == GROUPS_IN_SETS) print_text(printer, "(");
            print_key(printer, select, node);
            if (place == GROUPS_IN_SETS) print_text(printer, ")");
        }
    }
}

static void print_values(struct printer *printer, const PgQuery__SelectStmt *select)
{
    for (size_t r = 0; r < select->n_values_lists; r++) {
        const PgQuery__List *row = select->values_lists[r]->list;
        print_text(printer, r == 0 ? " VALUES (" : ", (");
        for (size_t i = 0, printed = 0; i < row->n_items; i++) {
            const struct note *note = printer_note(printer, row->items[i]);
            for (size_t k = 0; k < print_value_count(printer, row->items[i]); k++) {
                if (printed++ > 0) print_text(printer, ",");
                if ((note != NULL && note->is_expanded) || NODE_IS(row->items[i], COLUMN_REF))
                    print_value(printer, row->items[i], k);
                else print_bare_expr(printer, row->items[i]);
            }
        }
        print_text(printer, ")");
    }
}

static void print_simple_select(struct printer *printer, const PgQuery__SelectStmt *select, struct result_names names)
{
    printer->indent += INDENT_CLAUSE;
    print_values(printer, select);
    if (select->n_values_lists != 0) return;
    print_text(printer, select->n_distinct_clause != 0 ? " SELECT DISTINCT" : " SELECT");
    if (select->n_distinct_clause != 0 && select->distinct_clause[0]->node_case != PG_QUERY__NODE__NODE__NOT_SET) {
        for (size_t i = 0; i < select->n_distinct_clause; i++) {
            print_text(printer, i == 0 ? " ON (" : ", ");
            print_key(printer, select, select->distinct_clause[i]);
        }
        print_text(printer, ")");
    }
    print_targets(printer, select->target_list, select->n_target_list, names);
    print_from(printer, " FROM ", select->from_clause, select->n_from_clause);
    print_expr_clause(printer, " WHERE ", 1, select->where_clause);
    if (select->n_group_clause != 0)
        print_clause(printer, select->group_distinct ? " GROUP BY DISTINCT " : " GROUP BY ", 1);
    print_groups(printer, select, select->group_clause, select->n_group_clause, GROUPS_AT_TOP);
    print_expr_clause(printer, " HAVING ", 0, select->having_clause);
    for (size_t i = 0; i < select->n_window_clause; i++) {
        if (i == 0) print_clause(printer, " WINDOW ", 1);
        else print_text(printer, ", ");
        print_name(printer, select->window_clause[i]->window_def->name);
        print_text(printer, " AS ");
        print_window(printer, select->window_clause[i]->window_def);
    }
}

static bool has_own_clauses(const PgQuery__SelectStmt *select)
{
    return select->with_clause != NULL || select->n_sort_clause != 0 || select->limit_count != NULL ||
           select->limit_offset != NULL || select->n_locking_clause != 0;
}

static void print_set_operand(struct printer *printer, const PgQuery__SelectStmt *select, struct result_names names)
{
    if (has_own_clauses(select)) print_text(printer, "(");
    print_select(printer, select, names);
    if (has_own_clauses(select)) print_text(printer, ")");
}

static void print_set_operation(struct printer *printer, const PgQuery__SelectStmt *select, struct result_names names)
{
    const PgQuery__SelectStmt *left = select->larg, *right = select->rarg;
    bool nested = left->larg != NULL && !has_own_clauses(left) && (left->op != select->op || left->all != select->all);
    if (nested) {
        print_text(printer, "(");
        print_line(printer, "", INDENT_CLAUSE, 0, 0);
    }
    print_set_operand(printer, left, names);
    print_line(printer, nested ? ") " : "", nested ? -INDENT_CLAUSE : 0, 0, 0);
    print_text(printer, select->op == PG_QUERY__SET_OPERATION__SETOP_UNION       ? "UNION "
                        : select->op == PG_QUERY__SET_OPERATION__SETOP_INTERSECT ? "INTERSECT "
                                                                                 : "EXCEPT ");
    if (select->all) print_text(printer, "ALL ");
    nested = right->larg != NULL && !has_own_clauses(right);
    if (nested) print_text(printer, "(");
    print_line(printer, "", nested ? INDENT_CLAUSE : 0, 0, 0);
    names.visible = false;
    print_set_operand(printer, right, names);
    if (nested) print_line(printer, ")", -INDENT_CLAUSE, 0, 0);
}

static void print_limit(struct printer *printer, const PgQuery__SelectStmt *select)
{
    const PgQuery__Node *count = select->limit_count;
    print_expr_clause(printer, " OFFSET ", 0, select->limit_offset);
    if (select->limit_option == PG_QUERY__LIMIT_OPTION__LIMIT_OPTION_WITH_TIES) {
        print_expr_clause(printer, " FETCH FIRST (", 0, count);
        print_text(printer, ") ROWS WITH TIES");
    } else if (NODE_IS(count, A_CONST) && count->a_const->isnull) {
        print_clause(printer, " LIMIT ALL", 0);
    } else {
        print_expr_clause(printer, " LIMIT ", 0, count);
    }
}

static void print_lock(struct printer *printer, const PgQuery__LockingClause *lock)
{
    static const char *const names[] = {" FOR KEY SHARE", " FOR SHARE", " FOR NO KEY UPDATE", " FOR UPDATE"};
    print_clause(printer, names[lock->strength - PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORKEYSHARE], 0);
    for (size_t i = 0; i < lock->n_locked_rels; i++) {
        print_text(printer, i == 0 ? " OF " : ", ");
        const char *name = lock->locked_rels[i]->range_var->relname;
        const struct taken_name *item = printer->item_names;
        while (item != NULL && strcmp(item->wanted, name) != 0) item = item->next;
        print_name(printer, item != NULL ? item->name : name);
    }
    if (lock->wait_policy == PG_QUERY__LOCK_WAIT_POLICY__LockWaitSkip) print_text(printer, " SKIP LOCKED");
    if (lock->wait_policy == PG_QUERY__LOCK_WAIT_POLICY__LockWaitError) print_text(printer, " NOWAIT");
}

static void print_select(struct printer *printer, const PgQuery__SelectStmt *select, struct result_names names)
{
    const struct taken_name *item_names = printer->item_names, *cte_names = printer->cte_names;
    int indent = printer->indent;
    if (select->into_clause != NULL) print_unsupported(printer);
    if (!printer_step(printer)) return;
    for (size_t i = 0; i < select->n_from_clause; i++) name_items(printer, select->from_clause[i]);
    print_with(printer, select->with_clause);
    (select->larg != NULL ? print_set_operation : print_simple_select)(printer, select, names);
    for (size_t i = 0; i < select->n_sort_clause; i++) {
        if (i == 0) print_clause(printer, " ORDER BY ", 1);
        else print_text(printer, ", ");
        print_key(printer, select, select->sort_clause[i]->sort_by->node);
        print_direction(printer, select->sort_clause[i]->sort_by);
    }
    print_limit(printer, select);
    for (size_t i = 0; i < select->n_locking_clause; i++)
        print_lock(printer, select->locking_clause[i]->locking_clause);
    printer->item_names = item_names;
    printer->cte_names = cte_names;
    printer->indent = indent;
}

/* ---- INSERT, UPDATE and DELETE ---- */

/* `others` are the items of FROM or USING. Returns the binder's item for the table, or NULL without notes. */
static const struct from_item *print_changed_table(struct printer *printer, const PgQuery__WithClause *with,
                                                   const char *verb, const PgQuery__RangeVar *table,
                                                   PgQuery__Node *const *others, size_t other_count)
{
    const struct note *note = printer_note(printer, table);
    name_item(printer, table, NULL);
    for (size_t i = 0; i < other_count; i++) name_items(printer, others[i]);
    print_with(printer, with);
    printer->indent += INDENT_CLAUSE;
    print_text(printer, verb);
    print_relation(printer, table, note);
    const char *alias = note != NULL           ? note->item->printed_name
                        : table->alias != NULL ? table->alias->aliasname
                                               : table->relname;
    if (table->alias != NULL || strcmp(alias, table->relname) != 0) {
        print_text(printer, " AS ");
        print_name(printer, alias);
    }
    return note != NULL ? note->item : NULL;
}

static void print_changed_column(struct printer *printer, const struct from_item *table, const char *name)
{
    size_t at = 0;
    while (table != NULL && at < table->columns.count && strcmp(table->columns.items[at].name, name) != 0) at++;
    print_name(printer, table != NULL && at < table->columns.count ? table->printed_columns[at] : name);
}

static void print_assigned(struct printer *printer, const struct from_item *table, const PgQuery__ResTarget *target)
{
    print_changed_column(printer, table, target->name);
    print_indirection(printer, target->indirection, target->n_indirection);
}

/* In SET (a, b) = source, each column has its own copy of the source. The binder takes a subquery from the first copy, and each
 * value of a row from its column's copy, so a row becomes single assignments. */
static void print_assignments(struct printer *printer, const struct from_item *table, PgQuery__Node *const *targets,
                              size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__ResTarget *target = targets[i]->res_target;
        const PgQuery__Node *value = target->val;
        const PgQuery__MultiAssignRef *several = NODE_IS(value, MULTI_ASSIGN_REF) ? value->multi_assign_ref : NULL;
        if (several != NULL && printer->notes != NULL && NODE_IS(several->source, ROW_EXPR)) {
            value = several->source->row_expr->args[several->colno - 1];
            several = NULL;
        }
        print_text(printer, i == 0 ? " SET " : ", ");
        if (several != NULL && several->colno == 1) print_text(printer, "(");
        print_assigned(printer, table, target);
        if (several != NULL && several->colno < several->ncolumns) continue;
        if (several != NULL)
            value = targets[i + 1 - (size_t)several->ncolumns]->res_target->val->multi_assign_ref->source;
        print_text(printer, several != NULL ? ") = " : " = ");
        print_expr(printer, value);
    }
}

static void print_arbiter_keys(struct printer *printer, const struct from_item *table,
                               const PgQuery__InferClause *infer)
{
    for (size_t i = 0; i < infer->n_index_elems; i++) {
        const PgQuery__IndexElem *key = infer->index_elems[i]->index_elem;
        if (key->n_collation + key->n_opclass != 0) print_unsupported(printer);
        print_text(printer, i == 0 ? " (" : ", ");
        if (key->expr == NULL) {
            print_changed_column(printer, table, key->name);
            continue;
        }
        print_text(printer, "(");
        print_expr(printer, key->expr);
        print_text(printer, ")");
    }
    print_text(printer, ")");
    print_expr_clause(printer, " WHERE ", 1, infer->where_clause);
}

static void print_on_conflict(struct printer *printer, const struct from_item *table,
                              const PgQuery__OnConflictClause *clause)
{
    const PgQuery__InferClause *infer = clause->infer;
    name_item(printer, clause, NULL); /* the row `excluded` */
    print_text(printer, " ON CONFLICT");
    if (infer != NULL && infer->conname[0] != '\0') {
        print_text(printer, " ON CONSTRAINT ");
        print_name(printer, infer->conname);
    } else if (infer != NULL) {
        print_arbiter_keys(printer, table, infer);
    }
    print_text(printer,
               clause->action == PG_QUERY__ON_CONFLICT_ACTION__ONCONFLICT_UPDATE ? " DO UPDATE" : " DO NOTHING");
    print_assignments(printer, table, clause->target_list, clause->n_target_list);
    print_expr_clause(printer, " WHERE ", 1, clause->where_clause);
}

static void print_returning(struct printer *printer, PgQuery__Node *const *targets, size_t count)
{
    if (count != 0) print_clause(printer, " RETURNING", 1);
    print_targets(printer, targets, count, (struct result_names){true});
}

static void print_insert(struct printer *printer, const PgQuery__InsertStmt *insert)
{
    const struct from_item *table = print_changed_table(printer, insert->with_clause, " INSERT INTO ", insert->relation,
                                                        NULL, 0);
    size_t count = table != NULL ? printer_note(printer, insert->relation)->value_count : insert->n_cols;
    for (size_t i = 0; i < count; i++) {
        print_text(printer, i == 0 ? " (" : ", ");
        if (i < insert->n_cols) print_assigned(printer, table, insert->cols[i]->res_target);
        else if (table != NULL) print_name(printer, table->printed_columns[i]);
    }
    if (count != 0) print_text(printer, ")");
    if (insert->override == PG_QUERY__OVERRIDING_KIND__OVERRIDING_USER_VALUE)
        print_text(printer, " OVERRIDING USER VALUE");
    if (insert->override == PG_QUERY__OVERRIDING_KIND__OVERRIDING_SYSTEM_VALUE)
        print_text(printer, " OVERRIDING SYSTEM VALUE");
    if (insert->select_stmt != NULL) print_query(printer, insert->select_stmt, false);
    else print_text(printer, " DEFAULT VALUES");
    if (insert->on_conflict_clause != NULL) print_on_conflict(printer, table, insert->on_conflict_clause);
    print_returning(printer, insert->returning_list, insert->n_returning_list);
}

static void print_update(struct printer *printer, const PgQuery__UpdateStmt *update)
{
    const struct from_item *table = print_changed_table(printer, update->with_clause, " UPDATE ", update->relation,
                                                        update->from_clause, update->n_from_clause);
    print_assignments(printer, table, update->target_list, update->n_target_list);
    print_from(printer, " FROM ", update->from_clause, update->n_from_clause);
    print_expr_clause(printer, " WHERE ", 1, update->where_clause);
    print_returning(printer, update->returning_list, update->n_returning_list);
}

static void print_delete(struct printer *printer, const PgQuery__DeleteStmt *deletion)
{
    print_changed_table(printer, deletion->with_clause, " DELETE FROM ", deletion->relation, deletion->using_clause,
                        deletion->n_using_clause);
    print_from(printer, " USING ", deletion->using_clause, deletion->n_using_clause);
    print_expr_clause(printer, " WHERE ", 1, deletion->where_clause);
    print_returning(printer, deletion->returning_list, deletion->n_returning_list);
}

void print_query(struct printer *printer, const PgQuery__Node *node, bool named)
{
    const struct taken_name *item_names = printer->item_names, *cte_names = printer->cte_names;
    int indent = printer->indent;
    struct result_names names = {named, printer->options.result_names, printer->options.result_name_count};
    printer->options.result_name_count = 0; /* they are for the outermost query */
    if (!printer_step(printer)) return;
    if (NODE_IS(node, SELECT_STMT)) print_select(printer, node->select_stmt, names);
    else if (NODE_IS(node, INSERT_STMT)) print_insert(printer, node->insert_stmt);
    else if (NODE_IS(node, UPDATE_STMT)) print_update(printer, node->update_stmt);
    else if (NODE_IS(node, DELETE_STMT)) print_delete(printer, node->delete_stmt);
    else print_unsupported(printer);
    printer->item_names = item_names;
    printer->cte_names = cte_names;
    printer->indent = indent;
}

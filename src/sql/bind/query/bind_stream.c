/* bind_stream.c - read_stream('key' [, in_table => 'name'] [, on_error => 'skip']) AS alias (column type, ...) in FROM,
 * and read_topic, which has no in_table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/binder_internal.h"
#include "sql/bind/routines/owned_calls.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "sql/plan/stream_description.h"

enum { ESTIMATED_ROWS = 10000 };

static const char *name_of(const PgQuery__FuncCall *call) { return node_string(call->funcname[0]); }
static bool reads_topic(const PgQuery__FuncCall *call) { return strcmp(name_of(call), "read_topic") == 0; }

bool bind_is_stream(const PgQuery__RangeFunction *syntax)
{
    const PgQuery__Node *call = syntax->functions[0]->list->items[0];
    return syntax->n_functions == 1 && NODE_IS(call, FUNC_CALL) && call->func_call->n_funcname == 1 &&
           (strcmp(name_of(call->func_call), "read_stream") == 0 || reads_topic(call->func_call));
}

static bool take_literal(struct binder *binder, const PgQuery__Node *node, const PgQuery__FuncCall *call,
                         struct bytes *out)
{
    if (!NODE_IS(node, A_CONST) || node->a_const->val_case != PG_QUERY__A__CONST__VAL_SVAL)
        return bind_false(binder, call->location, "42601", "the arguments of %s must be quoted literals",
                          name_of(call));
    *out = bytes_str(node->a_const->sval->sval);
    return true;
}

static bool take_arguments(struct binder *binder, const PgQuery__FuncCall *call, struct stream_description *out)
{
    struct bytes on_error = BYTES_LIT("fail");
    out->name.table = bytes_str(reads_topic(call) ? "" : STREAM_DEFAULT_TABLE);
    if (!take_literal(binder, call->n_args != 0 ? call->args[0] : NULL, call, &out->name.key)) return false;
    for (size_t i = 1; i < call->n_args; i++) {
        const char *name = NODE_IS(call->args[i], NAMED_ARG_EXPR) ? call->args[i]->named_arg_expr->name : "";
        struct bytes *place = strcmp(name, "in_table") == 0   ? &out->name.table
                              : strcmp(name, "on_error") == 0 ? &on_error
                                                              : NULL;
        if (reads_topic(call) && place != &on_error)
            return bind_false(binder, call->location, "42883",
                              "after the topic, read_topic takes only the named argument on_error");
        if (place == NULL)
            return bind_false(binder, call->location, "42883",
                              "after the key, read_stream takes only the named arguments in_table and on_error");
        if (!take_literal(binder, call->args[i]->named_arg_expr->arg, call, place)) return false;
    }
    out->skips_malformed = bytes_equal(on_error, BYTES_LIT("skip"));
    return out->skips_malformed || bytes_equal(on_error, BYTES_LIT("fail")) ||
           bind_false(binder, call->location, "22023", "on_error must be 'fail' or 'skip'");
}

/* 0: the column may have any. */
static uint32_t fixed_type(bool of_topic, const char *name)
{
    if (strcmp(name, STREAM_TIME_COLUMN) == 0) return TYPE_TIMESTAMPTZ;
    if (!of_topic) return strcmp(name, STREAM_ID_COLUMN) == 0 ? TYPE_TEXT : 0;
    enum topic_part part = topic_part_named(bytes_str(name));
    return part == TOPIC_PART_PARTITION ? TYPE_INT4
           : part == TOPIC_PART_OFFSET  ? TYPE_INT8
           : part == TOPIC_PART_HEADERS ? TYPE_JSONB
                                        : 0;
}

static bool take_column(struct binder *binder, bool of_topic, const PgQuery__ColumnDef *syntax,
                        const struct from_item *item, struct stream_column *out)
{
    const char *name = syntax->colname;
    out->name = bytes_str(name);
    if (!bind_type(binder, syntax->type_name, &out->type, &out->typmod)) return false;
    for (size_t i = 0; i < item->columns.count; i++)
        if (strcmp(item->columns.items[i].name, name) == 0)
            return bind_false(binder, syntax->location, "42701", "column name \"%s\" specified more than once", name);
    if (syntax->coll_clause != NULL || type_category(out->type) == 'P')
        return bind_false(binder, syntax->location, "42P16", "column \"%s\" can't have a collation or a pseudo-type",
                          name);
    uint32_t fixed = fixed_type(of_topic, name);
    return fixed == 0 || fixed == out->type ||
           bind_false(binder, syntax->location, "42804", "column \"%s\" must be of type %s", name,
                      bind_type_name(binder, fixed));
}

struct plan *bind_stream(struct binder *binder, const PgQuery__RangeFunction *syntax, struct from_item *item)
{
    const PgQuery__FuncCall *call = syntax->functions[0]->list->items[0]->func_call;
    struct stream_description description = {.column_count = syntax->n_coldeflist};
    struct plan model = {.kind = PLAN_SOURCE, .source = ARENA_NEW(binder->arena, struct source_scan)};
    item->name = arena_strdup(binder->arena, syntax->alias != NULL ? syntax->alias->aliasname : name_of(call));
    if (!take_arguments(binder, call, &description)) return NULL;
    if (syntax->n_coldeflist == 0 || syntax->n_coldeflist > RELATION_COLUMNS_MAX || syntax->ordinality)
        return bind_fail(binder, call->location, "42601",
                         "%s needs a list of 1 to %d columns, such as AS s (page text, seen timestamptz)",
                         name_of(call), RELATION_COLUMNS_MAX);
    description.columns = ARENA_ARRAY(binder->arena, struct stream_column, description.column_count);
    for (size_t i = 0; i < description.column_count; i++) {
        struct stream_column *column = &description.columns[i];
        if (!take_column(binder, reads_topic(call), syntax->coldeflist[i]->column_def, item, column)) return NULL;
        const char *name = arena_string(binder->arena, column->name);
        int id = builder_add_column(binder->builder,
                                    (struct column_info){name, item->name, column->type, column->typmod});
        column_list_add(binder->arena, &model.produces, id);
        named_columns_add(binder, &item->columns, (struct named_column){name, expr_column(binder->builder, id)});
    }
    if (reads_topic(call)) model_reads_add(&binder->statement->description.models, BRANCH_TOPIC);
    *model.source = (struct source_scan){.class = binder->builder->txn->engine->callbacks->source_named(
                                             bytes_str(reads_topic(call) ? TOPIC_SOURCE_NAME : STREAM_SOURCE_NAME)),
                                         .description = stream_description_encode(&description, binder->arena),
                                         .title = arena_string(binder->arena, description.name.key),
                                         .rows = ESTIMATED_ROWS,
                                         .holder_oid = bind_holder_oid(binder)};
    return plan_make(binder->builder, &model, NULL, NULL);
}

/* bind_files.c - the functions in FROM that read files and lake tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/column_names.h"
#include "format/text.h"
#include "router/gate/gate.h"
#include "sql/bind/names/bind_schemas.h"
#include "sql/bind/routines/owned_calls.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "sql/files/file_scan.h"
#include "sql/files/old_view_encoding.h"
#include "sql/files/source_sample.h"
#include "sql/lake/lake.h"

/* Of a lake table, `files` holds only the path and the columns. */
struct called_scan {
    bool is_lake;
    struct file_scan files;
    struct lake_scan lake;
};

static bool scan_init(struct called_scan *out, const char *name)
{
    *out = (struct called_scan){0};
    out->is_lake = lake_scan_init(&out->lake, name);
    return out->is_lake || file_scan_init(&out->files, name);
}

bool names_file_reader(const char *name)
{
    struct called_scan scan;
    return scan_init(&scan, name);
}

static const PgQuery__FuncCall *file_call(const PgQuery__RangeFunction *syntax, struct called_scan *out)
{
    const PgQuery__Node *node = syntax->functions[0]->list->items[0];
    if (!NODE_IS(node, FUNC_CALL)) return NULL;
    const PgQuery__FuncCall *call = node->func_call;
    bool is_ours = call->n_funcname == 1 ||
                   (call->n_funcname == 2 && strcmp(node_string(call->funcname[0]), "cairn") == 0);
    return scan_init(out, node_string(call->funcname[call->n_funcname - 1])) && is_ours ? call : NULL;
}

bool bind_reads_files(const PgQuery__RangeFunction *syntax)
{
    struct called_scan scan;
    return file_call(syntax, &scan) != NULL;
}

/* The columns depend on the arguments, so those must be known when the statement is prepared. */
static const char *constant_text(struct binder *binder, const PgQuery__Node *node, int location)
{
    struct expr *expr = bind_known(
        binder, bind_in_clause(binder, node, (struct clause){"functions in FROM", .no_subqueries = true}));
    if (expr == NULL) return NULL;
    expr = expr_simplify(binder->builder, expr);
    if (expr == NULL || expr->kind != EXPR_CONSTANT || expr->value.null)
        return bind_fail(binder, location, "0A000",
                         "the path and the options of files must be constants, and not NULL");
    if (expr->type == TYPE_BOOL) return expr->value.i != 0 ? "true" : "false";
    return value_describe(&binder->builder->context, expr->type, expr->value);
}

static bool bind_arguments(struct binder *binder, const PgQuery__FuncCall *call, struct called_scan *scan)
{
    for (size_t i = 0; i == 0 || i < call->n_args; i++) {
        if (i == call->n_args || NODE_IS(call->args[i], NAMED_ARG_EXPR) != (i > 0))
            return bind_false(binder, call->location, "42883",
                              "this function takes a path, and then options as name => value");
        const PgQuery__NamedArgExpr *option = i > 0 ? call->args[i]->named_arg_expr : NULL;
        const char *text = constant_text(binder, option != NULL ? option->arg : call->args[0], call->location);
        if (text == NULL) return false;
        if (option == NULL) scan->files.path = scan->lake.path = text;
        else if (scan->is_lake ? !lake_scan_set_option(&binder->builder->context, &scan->lake, option->name, text)
                               : !file_scan_set_option(&scan->files, option->name, text, binder->builder->error))
            return bind_failed_at(binder, option->location) != NULL;
    }
    return true;
}

static bool bind_declared_columns(struct binder *binder, const PgQuery__RangeFunction *syntax, struct file_scan *scan)
{
    if (syntax->n_coldeflist > RELATION_COLUMNS_MAX)
        return bind_false(binder, -1, "54011", "column definition lists can have at most %d entries",
                          RELATION_COLUMNS_MAX);
    scan->declared = syntax->n_coldeflist != 0;
    for (size_t i = 0; i < syntax->n_coldeflist; i++) {
        const PgQuery__ColumnDef *definition = syntax->coldeflist[i]->column_def;
        struct file_column column = {arena_strdup(binder->arena, definition->colname)};
        if (!bind_type(binder, definition->type_name, &column.type, &column.typmod)) return false;
        if (type_declared(column.type, column.typmod) >= TYPE_FIRST_USER || type_category(column.type) == 'P')
            return bind_false(binder, definition->location, "0A000",
                              "a column of files can't have type %s: read text, and cast it",
                              bind_type_name(binder, column.type));
        scan->columns = arena_grow(binder->arena, scan->columns, i, sizeof column);
        scan->columns[scan->column_count++] = column;
    }
    return true;
}

/* The names of the columns in SQL. */
static const struct bytes *identifiers_of(struct binder *binder, const struct file_scan *scan)
{
    struct bytes *names = ARENA_ARRAY(binder->arena, struct bytes, scan->column_count);
    for (size_t i = 0; i < scan->column_count; i++) names[i] = bytes_str(scan->columns[i].name);
    if (!scan->declared) column_names_make_distinct(binder->arena, names, scan->column_count, NAME_BYTES_MAX);
    for (size_t i = 0; i < scan->column_count; i++)
        if (!bytes_equal(names[i], bytes_str(scan->columns[i].name)))
            sql_txn_notice(binder->builder->txn, "NOTICE", "00000", "%s: the name \"%s\" stands for column \"%s\"",
                           scan->path, (const char *)names[i].p, scan->columns[i].name);
    return names;
}

/* The types are inferred only here. Workers get them in the scan's description, a view gets them in its stored text, and a plan
 * that reads files is never used twice. A view without `types` was stored before cluster version 4, on the types of casts. */
static bool infer_columns(struct binder *binder, const PgQuery__RangeFunction *syntax, struct file_scan *scan,
                          double *out_rows)
{
    struct builder *builder = binder->builder;
    struct view_files *view = binder->view_files;
    bool infers = !scan->declared && (scan->format == FILE_CSV || scan->format == FILE_JSON);
    bool has_types = scan->types_text != NULL;
    struct note *note = bind_note(binder, syntax);
    if (has_types && scan->declared)
        return sql_fail(builder->error, "22023", "give either option \"types\" or a list of columns");
    if (has_types && !type_choices_parse(&builder->context, scan->types_text, &scan->choices)) return false;
    if (view != NULL && infers && !has_types) {
        view->lack_types = scan->infers_cast_types = true;
        scan->choices = *view->choices;
    }
    if (!file_scan_infer(builder->txn, binder->arena, scan, out_rows, builder->error)) return false;
    if (note != NULL && infers) note->file_types = type_choices_print(scan, binder->arena);
    return true;
}

static bool is_stored_call(const struct binder *binder) { return binder->is_stored || binder->view_files != NULL; }

/* Text that is stored now names its encoding. So stored text that names none is from a release that guessed it, and keeps that meaning. */
static bool settle_encoding(struct binder *binder, const PgQuery__RangeFunction *syntax, struct file_scan *scan)
{
    struct builder *builder = binder->builder;
    if (scan->encoding != NULL)
        return !file_scan_needs_named_encodings(scan) ||
               gate_has_feature(data_gate(builder->txn->engine->options.data), FEATURE_NAMED_ENCODINGS) ||
               sql_fail(builder->error, "0A000", "encoding \"%s\": not until all nodes are upgraded", scan->encoding);
    bool has_choice = scan->format == FILE_CSV || scan->format == FILE_JSON;
    bool is_stored = is_stored_call(binder);
    struct note *note = bind_note(binder, syntax);
    scan->encoding = has_choice && is_stored ? ENCODING_OF_OLD_VIEW : ENCODING_UTF8;
    if (note != NULL) note->adds_encoding = has_choice && !is_stored;
    return true;
}

/* A total is refused only where the user can give the option that settles it, and a view from before that keeps its rows. */
static bool settle_total_rows(struct binder *binder, struct file_scan *scan)
{
    struct builder *builder = binder->builder;
    bool has_option = gate_has_feature(data_gate(builder->txn->engine->options.data), FEATURE_TOTAL_ROWS);
    if (scan->total_rows != TOTAL_ROWS_NOTICED)
        return has_option ||
               sql_fail(builder->error, "0A000", "option \"total_rows\": not until all nodes are upgraded");
    if (has_option && scan->format == FILE_CSV && strcmp(scan->encoding, ENCODING_OF_OLD_VIEW) != 0)
        scan->total_rows = TOTAL_ROWS_REFUSED;
    return true;
}

static bool describe_files(struct binder *binder, const PgQuery__RangeFunction *syntax, struct file_scan *scan,
                           struct source_scan *out)
{
    if (!settle_encoding(binder, syntax, scan) || !settle_total_rows(binder, scan) ||
        !infer_columns(binder, syntax, scan, &out->rows))
        return false;
    out->class = scan->cache ? &cached_file_source : &file_source;
    out->description = file_scan_encode(scan, binder->arena);
    if (scan->on_error == ON_ERROR_FAIL) out->sample = source_sample; /* a reader warns of the records that it skips */
    return true;
}

static bool describe_lake(struct binder *binder, struct lake_scan *scan, struct file_scan *shown,
                          struct source_scan *out)
{
    if (shown->declared) return sql_unsupported(binder->builder->error, "a list of columns for a lake table");
    scan->may_assume_utc = is_stored_call(binder);
    if (!lake_scan_prepare(binder->builder->txn, binder->arena, scan, &out->rows, binder->builder->error)) return false;
    out->class = &lake_source;
    out->sample = source_sample;
    out->description = lake_scan_encode(scan, binder->arena);
    shown->columns = ARENA_ARRAY(binder->arena, struct file_column, scan->schema.shown_count + 1);
    for (size_t i = 0; i < scan->schema.shown_count; i++) {
        const struct parquet_field *field = &scan->schema.fields[i];
        shown->columns[shown->column_count++] = (struct file_column){field->name, field->type, field->typmod};
    }
    if (scan->filename) shown->columns[shown->column_count++] = (struct file_column){"filename", TYPE_TEXT, -1};
    return true;
}

struct plan *bind_files(struct binder *binder, const PgQuery__RangeFunction *syntax, struct from_item *item)
{
    struct builder *builder = binder->builder;
    struct called_scan called;
    const PgQuery__FuncCall *call = file_call(syntax, &called);
    struct plan model = {.kind = PLAN_SOURCE, .source = ARENA_NEW(binder->arena, struct source_scan)};
    if (syntax->is_rowsfrom || syntax->ordinality)
        return bind_unsupported(binder, call->location, "ROWS FROM or WITH ORDINALITY for files");
    if (!bind_arguments(binder, call, &called) || !bind_declared_columns(binder, syntax, &called.files)) return NULL;
    if (binder->no_files) return bind_unsupported(binder, call->location, "reading files here");
    struct role_scope scope;
    model.source->holder_oid = bind_holder_oid(binder);
    bool ok = role_scope_enter_source(&scope, builder->txn, model.source->holder_oid, builder->error) &&
              (called.is_lake ? describe_lake(binder, &called.lake, &called.files, model.source)
                              : describe_files(binder, syntax, &called.files, model.source));
    if (!role_scope_leave(&scope, builder->txn, ok, builder->error)) return bind_failed_at(binder, -1);
    struct file_scan scan = called.files;
    const struct bytes *names = identifiers_of(binder, &scan);
    if (binder->view_files != NULL) binder->view_files->are_read = true;
    model.source->title = scan.path;
    binder->statement->description.reads_files = true;
    model_reads_add(&binder->statement->description.models, BRANCH_BUCKET);
    item->name = arena_strdup(binder->arena, syntax->alias != NULL ? syntax->alias->aliasname
                                                                   : node_string(call->funcname[call->n_funcname - 1]));
    for (size_t i = 0; i < scan.column_count; i++) {
        const char *name = (const char *)names[i].p;
        int id = builder_add_column(
            builder, (struct column_info){name, item->name, scan.columns[i].type, scan.columns[i].typmod,
                                          .source_rows = MAX(model.source->rows, 1.0),
                                          .source_distinct = MIN(scan.columns[i].distinct, model.source->rows)});
        column_list_add(binder->arena, &model.produces, id);
        named_columns_add(binder, &item->columns, (struct named_column){name, expr_column(builder, id)});
    }
    return plan_make(builder, &model, NULL, NULL);
}

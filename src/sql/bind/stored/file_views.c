/* file_views.c - views over files keep the types of their columns.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Files are looked at whenever a view is bound, and may have changed. So the stored text gives each read_csv and
 * read_json the option `types`. Text from before cluster version 4 lacks it, and only the types of the view's results are
 * known. If one of them comes out differently, the query is bound again, and the files' column of that name is read as
 * that type. What differs even then, as with Parquet, is cast if that changes no value, and is otherwise an error. */
#include "sql/bind/stored/file_views.h"

#include "sql/bind/print/print_internal.h"
#include "sql/files/file_scan.h"

static struct type_choices changed_types(struct binder *binder, const struct relation *view,
                                         struct named_columns results)
{
    struct type_choices changed = {ARENA_ARRAY(binder->arena, struct type_choice, view->column_count)};
    for (size_t i = 0; i < MIN(view->column_count, results.count); i++) {
        const struct expr *result = results.items[i].value;
        enum column_type type = column_type_of_sql(view->columns[i].type);
        if (result->type == view->columns[i].type || result->kind != EXPR_COLUMN || type == COLUMN_UNKNOWN) continue;
        const char *name = binder->builder->columns[result->number].name;
        if (name != NULL) changed.items[changed.count++] = (struct type_choice){name, type};
    }
    return changed;
}

static bool is_integer(uint32_t type) { return column_type_of_sql(type) == COLUMN_BIGINT; }

/* A cast between integers fails if the value does not fit. */
static bool cast_keeps_values(uint32_t from, uint32_t to)
{
    return to == TYPE_TEXT || (is_integer(from) && (is_integer(to) || to == TYPE_NUMERIC)) ||
           ((from == TYPE_FLOAT4 || from == TYPE_INT4) && to == TYPE_FLOAT8) ||
           (from == TYPE_DATE && to == TYPE_TIMESTAMP);
}

static bool cast_results(struct binder *binder, const struct relation *view, bool lacks_types,
                         struct bound_query *query)
{
    struct plan_mapper mapper = {binder->builder, query->plan};
    for (size_t i = 0; i < MIN(view->column_count, query->results.count); i++) {
        const struct column *column = &view->columns[i];
        struct expr *result = query->results.items[i].value;
        if (result->type == column->type) continue;
        /* A result that was computed from doubles has always been rounded. */
        bool was_rounded = lacks_types && column->type == TYPE_FLOAT8 && type_category(result->type) == 'N';
        if (!was_rounded && !cast_keeps_values(result->type, column->type))
            return bind_false(
                binder, -1, "42804",
                "column \"%s\" of view \"%s\" has type %s, but its files now give %s: create the view again",
                column->name, view->name, bind_type_name(binder, column->type), bind_type_name(binder, result->type));
        result = bind_cast(binder, result, column->type, -1, -1);
        if (result == NULL) return false;
        query->results.items[i].value = expr_column(binder->builder, plan_mapper_add(&mapper, result, column->name));
    }
    query->plan = plan_mapper_finish(&mapper);
    return true;
}

bool bind_view_query(struct binder *binder, const struct relation *view, const PgQuery__Node *select,
                     struct select_options options, struct bound_query *out)
{
    struct type_choices changed = {0};
    struct view_files files = {&changed}, *outer = binder->view_files;
    binder->view_files = &files;
    bool ok = bind_query(binder, select, options, out);
    if (ok && files.lack_types) changed = changed_types(binder, view, out->results);
    if (changed.count != 0) ok = bind_query(binder, select, options, out);
    binder->view_files = outer;
    return ok && (!files.are_read || cast_results(binder, view, files.lack_types, out));
}

bool bind_view_text_with_types(struct builder *builder, const struct relation *view, const char **out)
{
    struct notes notes = {0};
    struct bound_statement statement = {0};
    struct type_choices changed = {0};
    struct view_files files = {&changed};
    struct binder binder = {
        builder,          builder->arena, .statement = &statement, .no_parameters = true, .view_files = &files,
        .is_stored = true};
    struct bound_query query;
    PgQuery__ParseResult *parsed;
    *out = view->view_sql;
    if (strstr(*out, "read_csv") == NULL && strstr(*out, "read_json") == NULL) return true;
    if (!sql_parse(bytes_str(*out), builder->arena, &parsed, builder->error)) return false;
    const PgQuery__Node *select = parsed->stmts[0]->stmt;
    if (!bind_query(&binder, select, (struct select_options){0}, &query)) return false;
    if (!files.lack_types) return true;
    changed = changed_types(&binder, view, query.results);
    binder.notes = &notes;
    bool bound = bind_query(&binder, select, (struct select_options){0}, &query);
    return print_resolved(builder, &notes, bound, (struct printer){.has_stored_notes = true}, select, out);
}

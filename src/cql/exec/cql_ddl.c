/* cql_ddl.c - CREATE, ALTER, DROP and TRUNCATE, each as SQL's DDL in one transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "cql/exec/cql_homes.h"
#include "cql/exec/cql_internal.h"
#include "scalar/value/scalar.h"

enum { VIEW_TEXT_MAX = 64 << 10 };

typedef const char *name_pointer;

void cql_put_schema_change(const char *change, const char *target, const char *keyspace, const char *name,
                           struct buf *out)
{
    cql_put_string(change, out);
    cql_put_string(target, out);
    cql_put_string(keyspace, out);
    if (name != NULL) cql_put_string(name, out);
}

struct definer {
    struct cql_request *request;
    struct sql_context *context;
    struct arena *arena;
    struct sql_error *err;
    const struct cql_statement *statement;
    const char *keyspace_name;
    const struct cql_keyspace *keyspace; /* NULL if it does not exist */
};

/* ---- SQL ---- */

static const char *quoted(struct definer *definer, const char *name, const char *suffix)
{
    struct buf text = {0};
    sql_quote_identifier(utf8_clip(bytes_str(arena_printf(definer->arena, "%s%s", name, suffix)), NAME_BYTES_MAX),
                         &text);
    return arena_string(definer->arena, cql_take(definer->arena, &text));
}

static const char *qualified(struct definer *definer, const char *name, const char *suffix)
{
    return arena_printf(definer->arena, "%s.%s", quoted(definer, definer->keyspace_name, ""),
                        quoted(definer, name, suffix));
}

#define RUN_SQL(definer, ...) \
    embedded_define((definer)->request->txn, bytes_str(arena_printf((definer)->arena, __VA_ARGS__)), (definer)->err)

/* Frees the text. */
static bool store_text(struct definer *definer, const char *relation, struct buf *text)
{
    struct buf literal = {0};
    sql_quote_literal(cql_take(definer->arena, text), &literal);
    return RUN_SQL(definer, "COMMENT ON TABLE %s IS %s", relation,
                   arena_string(definer->arena, cql_take(definer->arena, &literal)));
}

static bool store_keyspace(struct definer *definer, const struct cql_keyspace *keyspace)
{
    struct buf text = {0};
    cql_put_keyspace_text(keyspace, &text);
    return store_text(definer, qualified(definer, CQL_KEYSPACE_RELATION, ""), &text);
}

/* Gives the table as the catalog now has it. */
static bool store_table(struct definer *definer, const struct cql_table *table, const struct cql_table **out)
{
    struct buf text = {0};
    cql_put_table_text(table, &text);
    if (!store_text(definer, qualified(definer, table->name, CQL_ROWS_SUFFIX), &text)) return false;
    *out = cql_find_table(definer->request->txn, table->keyspace, table->name);
    return *out != NULL ||
           cql_invalid(definer->err, "The change would make the table %s.%s invalid", table->keyspace, table->name);
}

/* The first two arguments of cql_value and cql_index_keys. */
static const char *cell_arguments(struct definer *definer, const struct cql_table *table, size_t column,
                                  const char *cell)
{
    struct buf option = {0}, text = {0};
    cql_type_put(table->columns[column].type, &option);
    buf_printf(&text, "%s, '\\x", cell);
    hex_encode(cql_take(definer->arena, &option), &text);
    buf_put_text(&text, "'::bytea");
    return arena_string(definer->arena, cql_take(definer->arena, &text));
}

static const char *cell_name(struct definer *definer, const struct cql_table *table, size_t column)
{
    return quoted(definer, table->relation->columns[STORED_CELLS + column].name, "");
}

#define VIEW_NOW "(SELECT floor(extract(epoch FROM statement_timestamp()))::bigint)"

/* A row's expiry still counts the cell of a dropped column, which may have been all that kept the row alive. So once a table
 * has lost a column, its view looks at the marker and the cells themselves. */
static const char *has_live_part(struct definer *definer, const struct cql_table *table)
{
    if ((size_t)table->relation->last_number == table->relation->column_count) return "";
    struct buf text = {0};
    buf_put_text(&text, " AND (marker = 0 OR marker > " VIEW_NOW " OR coalesce(NULL::bytea");
    for (size_t i = table->key_count; i < table->column_count; i++)
        buf_printf(&text, ", cql_value(%s, NULL::bytea)",
                   cell_arguments(definer, table, i, cell_name(definer, table, i)));
    buf_put_text(&text, ") IS NOT NULL)");
    return arena_string(definer->arena, cql_take(definer->arena, &text));
}

/* The live rows that are static, or the others. */
static const char *live_rows(struct definer *definer, const struct cql_table *table, bool statics)
{
    const char *kind = table->key_count == table->partition_count
                           ? ""
                           : arena_printf(definer->arena, " AND %s IS %s",
                                          cell_name(definer, table, table->partition_count),
                                          statics ? "NULL" : "NOT NULL");
    return arena_printf(definer->arena, "(SELECT * FROM %s WHERE (expiry IS NULL OR expiry > " VIEW_NOW ")%s%s)",
                        qualified(definer, table->name, CQL_ROWS_SUFFIX), kind, has_live_part(definer, table));
}

static bool define_view(struct definer *definer, const struct cql_table *table)
{
    struct buf text = {0};
    buf_printf(&text, "CREATE OR REPLACE VIEW %s AS SELECT ", qualified(definer, table->name, ""));
    for (size_t i = 0; i < table->column_count; i++) {
        const char *name = cell_name(definer, table, i);
        const char *cell = table->has_static && i < table->partition_count
                               ? arena_printf(definer->arena, "coalesce(r.%s, s.%s)", name, name)
                               : arena_printf(definer->arena, "%c.%s", table->columns[i].is_static ? 's' : 'r', name);
        buf_printf(&text, "%scql_value(%s, NULL::%s) AS %s", i > 0 ? ", " : "", cell_arguments(definer, table, i, cell),
                   cql_sql_type(table->columns[i].type), quoted(definer, table->columns[i].name, ""));
    }
    buf_printf(&text, " FROM %s r", live_rows(definer, table, false));
    if (table->has_static) buf_printf(&text, " FULL JOIN %s s", live_rows(definer, table, true));
    for (size_t i = 0; table->has_static && i < table->partition_count; i++)
        buf_printf(&text, " %s r.%s = s.%s", i == 0 ? "ON" : "AND", cell_name(definer, table, i),
                   cell_name(definer, table, i));
    return embedded_define(definer->request->txn, cql_take(definer->arena, &text), definer->err);
}

/* Takes all columns from the view, which CREATE OR REPLACE can't. So the view keeps its oid, and with that its grants. */
static bool empty_view(struct definer *definer, const struct cql_table *table)
{
    struct sql_txn *txn = definer->request->txn;
    const struct relation *view = schema_find_relation(&txn->names, table->keyspace, table->name);
    if (view == NULL || view->kind != OBJECT_VIEW) return true;
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < objects[i]->depends_on_count; k++)
            if (objects[i]->depends_on[k] == view->oid)
                return cql_invalid(definer->err, "Cannot drop or rename a column of %s: the SQL view %s depends on it",
                                   table->name, objects[i]->name);
    if (!catalog_lock(txn, view, DATA_EXCLUSIVE, definer->err)) return false;
    struct relation *copy = object_copy(view);
    copy->column_count = copy->depends_on_count = 0;
    copy->last_number = 0;
    bool ok = catalog_store(txn, copy, definer->err);
    object_unref(copy);
    return ok;
}

static bool build_index(struct definer *definer, const struct cql_table *table, const struct cql_index *index)
{
    return RUN_SQL(definer, "CREATE INDEX %s ON %s (cql_index_keys(%s, %d) " INDEX_OF_ELEMENTS ", \"position\")",
                   quoted(definer, index->name, CQL_INDEX_SUFFIX), qualified(definer, table->name, CQL_ROWS_SUFFIX),
                   cell_arguments(definer, table, index->column, cell_name(definer, table, index->column)),
                   cql_index_code(index->target, index->analyzer));
}

/* ---- results ---- */

static bool unchanged(struct definer *definer)
{
    buf_put_be32(&definer->request->output, RESULT_VOID);
    return true;
}

static bool changed(struct definer *definer, const char *name)
{
    static const char *const targets[] = {"KEYSPACE", "TABLE", "TYPE", "TABLE", "TABLE"};
    const struct cql_statement *statement = definer->statement;
    enum schema_target target = statement->definition.target;
    bool updated = statement->kind == STATEMENT_ALTER || target == TARGET_INDEX;
    buf_put_be32(&definer->request->output, RESULT_SCHEMA_CHANGE);
    cql_put_schema_change(updated                               ? "UPDATED"
                          : statement->kind == STATEMENT_CREATE ? "CREATED"
                                                                : "DROPPED",
                          targets[target], definer->keyspace_name, name, &definer->request->output);
    return true;
}

static bool already_exists(struct definer *definer, const char *table)
{
    if (definer->statement->if_not_exists) return unchanged(definer);
    sql_error_set(definer->err, "42P04", "%s%s%s already exists", definer->keyspace_name, *table != 0 ? "." : "",
                  table);
    snprintf(definer->err->schema, sizeof definer->err->schema, "%s", definer->keyspace_name);
    snprintf(definer->err->table, sizeof definer->err->table, "%s", table);
    return false;
}

static bool is_missing(struct definer *definer, const char *what)
{
    if (definer->statement->if_exists) return unchanged(definer);
    return cql_invalid(definer->err, "%s '%s.%s' doesn't exist", what, definer->keyspace_name,
                       definer->statement->name.name);
}

static bool check_name(struct definer *definer, const char *name)
{
    size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
    return (name[length] == 0 && length <= CQL_OBJECT_NAME_MAX) ||
           cql_invalid(definer->err, "\"%s\" is not a valid name: it can have up to %d letters, digits and underscores",
                       name, CQL_OBJECT_NAME_MAX);
}

/* ---- keyspaces ---- */

static bool define_keyspace(struct definer *definer)
{
    const struct cql_statement *statement = definer->statement;
    const char *schema = quoted(definer, definer->keyspace_name, "");
    definer->request->changes_factors = true;
    definer->request->former_factor = definer->keyspace != NULL ? cql_replication_factor(definer->keyspace) : 0;
    if (statement->kind == STATEMENT_DROP)
        return RUN_SQL(definer, "DROP SCHEMA %s CASCADE", schema) && changed(definer, NULL);
    bool creates = statement->kind == STATEMENT_CREATE;
    struct cql_keyspace keyspace = creates ? (struct cql_keyspace){definer->keyspace_name} : *definer->keyspace;
    int64_t replicas;
    keyspace.options = cql_merge_options(definer->arena, keyspace.options, statement->definition.options);
    if (!check_name(definer, keyspace.name) ||
        !cql_check_keyspace_options(definer->context, keyspace.name, &keyspace.options, &replicas))
        return false;
    if (creates && definer->keyspace != NULL) return already_exists(definer, "");
    if (!cql_check_home(definer->request->txn, &keyspace, definer->err)) return false;
    if (creates && !RUN_SQL(definer, "CREATE SCHEMA %s; CREATE TABLE %s ()", schema,
                            qualified(definer, CQL_KEYSPACE_RELATION, "")))
        return false;
    cql_warn_of_factor(definer->request, replicas);
    return store_keyspace(definer, &keyspace) && changed(definer, NULL);
}

/* ---- tables ---- */

static bool create_relations(struct definer *definer, const struct cql_table *table)
{
    const char *name = table->name, *rows = qualified(definer, name, CQL_ROWS_SUFFIX);
    const struct cql_table *stored;
    if (schema_find_relation(&definer->request->txn->names, table->keyspace, name) != NULL)
        return cql_invalid(definer->err, "A SQL relation has the name %s.%s", table->keyspace, name);
    struct buf cells = {0};
    for (size_t i = 0; i < table->column_count; i++) buf_printf(&cells, ", c%zu bytea", STORED_CELLS + i + 1);
    return RUN_SQL(definer,
                   "CREATE TABLE %s (\"position\" bytea PRIMARY KEY, marker bigint, expiry bigint%s);"
                   "CREATE INDEX %s ON %s (expiry) WHERE expiry IS NOT NULL",
                   rows, arena_string(definer->arena, cql_take(definer->arena, &cells)),
                   quoted(definer, name, "$expiry"), rows) &&
           store_table(definer, table, &stored) && define_view(definer, stored);
}

static bool drop_relations(struct definer *definer, const char *name)
{
    return RUN_SQL(definer, "DROP VIEW IF EXISTS %s; DROP TABLE %s", qualified(definer, name, ""),
                   qualified(definer, name, CQL_ROWS_SUFFIX));
}

static bool create_table(struct definer *definer)
{
    const char *name = definer->statement->name.name;
    struct cql_table table;
    if (!check_name(definer, name) ||
        !cql_define_table(definer->context, definer->keyspace, definer->statement, &table))
        return false;
    if (cql_find_table(definer->request->txn, table.keyspace, name) != NULL) return already_exists(definer, name);
    return create_relations(definer, &table) && changed(definer, name);
}

/* A copy whose arrays can be changed and appended to. */
static struct cql_table edit_table(struct arena *arena, const struct cql_table *table)
{
    struct cql_table copy = *table;
    copy.columns = NULL;
    copy.indexes = NULL;
    for (copy.column_count = 0; copy.column_count < table->column_count;) {
        struct cql_column column = table->columns[copy.column_count];
        *CQL_APPEND(arena, copy.columns, copy.column_count) = column;
    }
    for (copy.index_count = 0; copy.index_count < table->index_count;) {
        struct cql_index index = table->indexes[copy.index_count];
        *CQL_APPEND(arena, copy.indexes, copy.index_count) = index;
    }
    copy.views = NULL;
    for (copy.view_count = 0; copy.view_count < table->view_count;) {
        struct cql_view view = table->views[copy.view_count];
        *CQL_APPEND(arena, copy.views, copy.view_count) = view;
    }
    return copy;
}

static bool change_column(struct definer *definer, struct cql_table *table, const struct column_syntax *syntax)
{
    const char *rows = qualified(definer, table->name, CQL_ROWS_SUFFIX);
    table->relation = schema_object(&definer->request->txn->names, table->relation->oid);
    if (definer->statement->definition.alteration == ALTER_ADD)
        return cql_add_column(definer->context, definer->keyspace, table, syntax) &&
               RUN_SQL(definer, "ALTER TABLE %s ADD COLUMN c%d bytea", rows, table->relation->last_number + 1);
    size_t column;
    if (!cql_require_column(table, syntax->name, &column, definer->err)) return false;
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].column == column)
            return cql_invalid(definer->err, "Cannot drop or rename column %s: the index %s depends on it",
                               syntax->name, table->indexes[i].name);
    if (syntax->new_name != NULL) {
        if (column >= table->key_count)
            return cql_invalid(definer->err, "Cannot rename non PRIMARY KEY column %s", syntax->name);
        if (cql_find_column(table, syntax->new_name) >= 0)
            return cql_invalid(definer->err, "A column %s already exists", syntax->new_name);
        table->columns[column].name = syntax->new_name;
        return true;
    }
    if (column < table->key_count) return cql_invalid(definer->err, "Cannot drop PRIMARY KEY column %s", syntax->name);
    if (table->view_count > 0)
        return cql_invalid(definer->err, "Cannot drop column %s on base table %s with materialized views", syntax->name,
                           table->name);
    OBJECT_REMOVE(table->columns, table->column_count, column);
    for (size_t i = 0; i < table->index_count; i++) table->indexes[i].column -= table->indexes[i].column > column;
    return RUN_SQL(definer, "ALTER TABLE %s DROP COLUMN %s", rows, cell_name(definer, table, column));
}

/* Also for a materialized view that follows its base table; it then takes no static column. */
static bool alter_table(struct definer *definer, const struct cql_table *old)
{
    const struct definition_syntax *syntax = &definer->statement->definition;
    struct cql_table table = edit_table(definer->arena, old);
    const struct cql_table *stored;
    if (syntax->alteration >= ALTER_DROP && !empty_view(definer, old)) return false;
    for (size_t i = 0; i < syntax->column_count; i++)
        if (!(old->base != NULL && syntax->columns[i].is_static) &&
            !change_column(definer, &table, &syntax->columns[i]))
            return false;
    table.options = cql_merge_options(definer->arena, table.options, syntax->options);
    return cql_check_table_options(definer->context, &table) && store_table(definer, &table, &stored) &&
           define_view(definer, stored);
}

static bool truncate_table(struct definer *definer, const struct cql_table *table)
{
    return RUN_SQL(definer, "TRUNCATE %s", qualified(definer, table->name, CQL_ROWS_SUFFIX));
}

/* Does to a table's materialized views what the statement has done to the table. */
static bool update_views(struct definer *definer, const struct cql_table *base)
{
    const struct cql_statement *statement = definer->statement;
    enum alteration alteration = statement->definition.alteration;
    for (size_t i = 0; i < base->view_count; i++) {
        const struct cql_table *table = cql_find_view(definer->request->txn, base, &base->views[i]);
        bool is_altered = alteration == ALTER_RENAME || (alteration == ALTER_ADD && base->views[i].selected_count == 0);
        if (table == NULL) continue;
        if (statement->kind == STATEMENT_TRUNCATE ? !truncate_table(definer, table)
                                                  : is_altered && !alter_table(definer, table))
            return false;
    }
    return true;
}

static bool define_table(struct definer *definer)
{
    const struct cql_statement *statement = definer->statement;
    const char *name = statement->name.name;
    if (statement->kind == STATEMENT_CREATE) return create_table(definer);
    const struct cql_table *table = cql_find_table(definer->request->txn, definer->keyspace_name, name);
    if (table == NULL) return is_missing(definer, "Table");
    if (table->base != NULL)
        return cql_invalid(definer->err, "Cannot use TRUNCATE, ALTER TABLE or DROP TABLE on the materialized view %s",
                           name);
    if (statement->kind == STATEMENT_TRUNCATE)
        return truncate_table(definer, table) && update_views(definer, table) && unchanged(definer);
    if (statement->kind == STATEMENT_ALTER)
        return alter_table(definer, table) && update_views(definer, table) && changed(definer, name);
    for (size_t i = 0; i < table->view_count; i++)
        if (cql_find_view(definer->request->txn, table, &table->views[i]) != NULL)
            return cql_invalid(definer->err, "Cannot drop a table when materialized views still depend on it (%s)",
                               table->views[i].name);
    return drop_relations(definer, name) && changed(definer, name);
}

/* ---- materialized views ---- */

static struct cql_table without_view(struct definer *definer, const struct cql_table *base, const char *name)
{
    struct cql_table copy = edit_table(definer->arena, base);
    for (size_t i = copy.view_count; i-- > 0;)
        if (strcmp(copy.views[i].name, name) == 0) OBJECT_REMOVE(copy.views, copy.view_count, i);
    return copy;
}

/* The lock on the base table keeps writers out until the view is filled. Then its new definition fails their guards. */
static bool create_materialized_view(struct definer *definer)
{
    struct cql_request *request = definer->request;
    const char *name = definer->statement->name.name;
    struct cql_name base_name = definer->statement->definition.base;
    struct bytes source = definer->statement->definition.source;
    struct cql_statement statement; /* a tree is bound once, and the request's may be prepared */
    const struct cql_table *old;
    struct cql_table table;
    struct cql_view view;
    if (base_name.keyspace != NULL && strcmp(base_name.keyspace, definer->keyspace_name) != 0)
        return cql_invalid(definer->err, "Cannot create a materialized view on a table in a different keyspace");
    if (source.n > VIEW_TEXT_MAX)
        return cql_invalid(definer->err, "The definition of a view can have %d bytes", VIEW_TEXT_MAX);
    if (!check_name(definer, name) || !cql_require_table(request, definer->keyspace_name, base_name.name, &old) ||
        !cql_parse(definer->arena, source, &statement, definer->err) ||
        !cql_define_view(definer->context, definer->keyspace, old, &statement, &view) ||
        !cql_define_view_table(definer->context, old, &view, &statement, &table))
        return false;
    if (cql_find_table(request->txn, table.keyspace, name) != NULL) return already_exists(definer, name);
    struct cql_table base = without_view(definer, old, name);
    if (base.view_count >= CQL_VIEWS_MAX)
        return cql_invalid(definer->err, "A table can have %d materialized views", CQL_VIEWS_MAX);
    *CQL_APPEND(definer->arena, base.views, base.view_count) = view;
    return catalog_lock(request->txn, old->relation, DATA_EXCLUSIVE, definer->err) &&
           create_relations(definer, &table) && store_table(definer, &base, &old) &&
           cql_fill_view(request, old, &view) && changed(definer, name);
}

static bool define_materialized_view(struct definer *definer)
{
    struct sql_txn *txn = definer->request->txn;
    const char *name = definer->statement->name.name;
    if (definer->statement->kind == STATEMENT_CREATE) return create_materialized_view(definer);
    const struct cql_table *table = cql_find_table(txn, definer->keyspace_name, name);
    if (table == NULL || table->base == NULL) return is_missing(definer, "Materialized view");
    if (definer->statement->kind == STATEMENT_ALTER) return alter_table(definer, table) && changed(definer, name);
    const struct cql_table *old = cql_find_table(txn, definer->keyspace_name, table->base);
    struct cql_table base = old != NULL ? without_view(definer, old, name) : (struct cql_table){0};
    return (old == NULL || store_table(definer, &base, &old)) && drop_relations(definer, name) &&
           changed(definer, name);
}

/* ---- indexes ---- */

static const struct cql_table *table_of_index(struct definer *definer, const char *name, size_t *out_position)
{
    const struct cql_table *table;
    for (size_t at = 0; (table = cql_next_table(definer->request->txn, definer->keyspace_name, &at)) != NULL;)
        for (*out_position = 0; *out_position < table->index_count; ++*out_position)
            if (strcmp(table->indexes[*out_position].name, name) == 0) return table;
    return NULL;
}

static const char *choose_index_name(struct definer *definer, const struct cql_table *table, const char *column)
{
    char stem[CQL_OBJECT_NAME_MAX];
    size_t length = 0, ignored;
    for (const char *at = arena_printf(definer->arena, "%s_%s", table->name, column);
         *at != 0 && length + 1 < sizeof stem; at++)
        if (ascii_is_letter(*at) || ascii_is_digit(*at) || *at == '_') stem[length++] = *at;
    stem[length] = 0;
    const char *name = arena_printf(definer->arena, "%s_idx", stem);
    for (int number = 1; table_of_index(definer, name, &ignored) != NULL; number++)
        name = arena_printf(definer->arena, "%s_idx_%d", stem, number);
    return name;
}

static bool create_index(struct definer *definer)
{
    const struct cql_table *old;
    struct cql_index index;
    size_t ignored;
    if (!cql_require_table(definer->request, definer->keyspace_name, definer->statement->name.name, &old) ||
        !cql_define_index(definer->context, old, definer->statement, &index))
        return false;
    if (index.name == NULL) index.name = choose_index_name(definer, old, old->columns[index.column].name);
    else if (!check_name(definer, index.name)) return false;
    if (table_of_index(definer, index.name, &ignored) != NULL)
        return definer->statement->if_not_exists ? unchanged(definer)
                                                 : cql_invalid(definer->err, "Index %s already exists", index.name);
    for (size_t i = 0; i < old->index_count; i++)
        if (old->indexes[i].column == index.column && old->indexes[i].target == index.target &&
            old->indexes[i].kind == index.kind)
            return definer->statement->if_not_exists
                       ? unchanged(definer)
                       : cql_invalid(definer->err, "Index %s is a duplicate of existing index %s", index.name,
                                     old->indexes[i].name);
    struct cql_table table = edit_table(definer->arena, old);
    *CQL_APPEND(definer->arena, table.indexes, table.index_count) = index;
    return build_index(definer, old, &index) && store_table(definer, &table, &old) && changed(definer, table.name);
}

static bool drop_index(struct definer *definer)
{
    const char *name = definer->statement->name.name;
    size_t position;
    const struct cql_table *old = table_of_index(definer, name, &position);
    if (old == NULL) return is_missing(definer, "Index");
    struct cql_table table = edit_table(definer->arena, old);
    OBJECT_REMOVE(table.indexes, table.index_count, position);
    return RUN_SQL(definer, "DROP INDEX %s", qualified(definer, name, CQL_INDEX_SUFFIX)) &&
           store_table(definer, &table, &old) && changed(definer, table.name);
}

/* ---- user types ---- */

static bool table_uses(const struct cql_table *table, const char *type)
{
    for (size_t i = 0; i < table->column_count; i++)
        if (cql_type_uses(table->columns[i].type, type)) return true;
    return false;
}

/* The tables as they are before the type changes. */
static struct cql_table *tables_using(struct definer *definer, const char *type, size_t *out_count)
{
    struct cql_table *tables = NULL;
    const struct cql_table *table;
    *out_count = 0;
    for (size_t at = 0; (table = cql_next_table(definer->request->txn, definer->keyspace_name, &at)) != NULL;)
        if (table_uses(table, type)) *CQL_APPEND(definer->arena, tables, *out_count) = *table;
    return tables;
}

static bool rename_fields(struct definer *definer, const struct cql_type *old, const struct cql_type **out)
{
    struct cql_type *type = arena_copy(definer->arena, old, sizeof *old);
    type->field_names = arena_copy(definer->arena, old->field_names, old->part_count * sizeof(name_pointer));
    for (size_t i = 0; i < definer->statement->definition.column_count; i++) {
        const struct column_syntax *field = &definer->statement->definition.columns[i];
        int position = cql_type_field(type, field->name);
        if (position < 0) return cql_invalid(definer->err, "Unknown field %s in type %s", field->name, type->name);
        if (cql_type_field(type, field->new_name) >= 0)
            return cql_invalid(definer->err, "Duplicate field name %s", field->new_name);
        type->field_names[position] = field->new_name;
    }
    *out = type;
    return true;
}

/* Puts the type, or nothing if it is NULL, after the types that do not use it and before those that do. */
static bool store_type(struct definer *definer, const char *name, const struct cql_type *type)
{
    const struct cql_keyspace *old = definer->keyspace;
    struct cql_keyspace keyspace = {old->name, old->options};
    for (size_t i = 0; i < old->type_count; i++)
        if (!cql_type_uses(old->types[i], name))
            *CQL_APPEND(definer->arena, keyspace.types, keyspace.type_count) = old->types[i];
    if (type != NULL) *CQL_APPEND(definer->arena, keyspace.types, keyspace.type_count) = type;
    for (size_t i = 0; i < old->type_count; i++) {
        if (!cql_type_uses(old->types[i], name) || strcmp(old->types[i]->name, name) == 0) continue;
        if (type == NULL)
            return cql_invalid(definer->err, "Cannot drop user type %s.%s as it is still used by user type %s",
                               old->name, name, old->types[i]->name);
        *CQL_APPEND(definer->arena, keyspace.types, keyspace.type_count) = old->types[i];
    }
    return store_keyspace(definer, &keyspace) &&
           (cql_find_keyspace(definer->request->txn, old->name) != NULL ||
            cql_invalid(definer->err, "The change would make a type that uses %s invalid", name));
}

/* The view and the indexes spell the type out. */
static bool follow_type(struct definer *definer, const struct cql_table *old, const char *type)
{
    const struct cql_table *table;
    if (!store_table(definer, old, &table) || !define_view(definer, table)) return false;
    for (size_t i = 0; i < table->index_count; i++) {
        const struct cql_index *index = &table->indexes[i];
        if (cql_type_uses(table->columns[index->column].type, type) &&
            !(RUN_SQL(definer, "DROP INDEX %s", qualified(definer, index->name, CQL_INDEX_SUFFIX)) &&
              build_index(definer, table, index)))
            return false;
    }
    return true;
}

static bool define_type(struct definer *definer)
{
    const struct cql_statement *statement = definer->statement;
    const char *name = statement->name.name;
    int position = cql_find_type(definer->keyspace, name);
    const struct cql_type *old = position >= 0 ? definer->keyspace->types[position] : NULL, *type = NULL;
    if (statement->kind == STATEMENT_CREATE && old != NULL)
        return statement->if_not_exists ? unchanged(definer)
                                        : cql_invalid(definer->err, "A user type %s already exists", name);
    if (statement->kind != STATEMENT_CREATE && old == NULL) return is_missing(definer, "Type");
    size_t user_count;
    const struct cql_table *users = tables_using(definer, name, &user_count);
    if (statement->kind == STATEMENT_DROP && user_count > 0)
        return cql_invalid(definer->err, "Cannot drop user type %s.%s as it is still used by table %s",
                           definer->keyspace_name, name, users->name);
    if (statement->kind != STATEMENT_DROP &&
        !(old != NULL && statement->definition.alteration == ALTER_RENAME
              ? rename_fields(definer, old, &type)
              : cql_define_type(definer->context, definer->keyspace, old, statement, &type)))
        return false;
    for (size_t i = 0; statement->definition.alteration == ALTER_ADD && i < user_count; i++)
        for (size_t k = 0; k < users[i].partition_count; k++) /* the longer value would have another token */
            if (cql_type_uses(users[i].columns[k].type, name))
                return cql_invalid(definer->err, "Cannot add a field to %s: it is in the partition key of %s.%s", name,
                                   users[i].keyspace, users[i].name);
    if (!store_type(definer, name, type)) return false;
    for (size_t i = 0; i < user_count; i++)
        if (!follow_type(definer, &users[i], name)) return false;
    return changed(definer, name);
}

/* ---- the statement ---- */

/* The lock on the keyspace makes its changes take turns, so each sees the definitions that the one before has left. */
static bool lock_keyspace(struct definer *definer)
{
    struct sql_txn *txn = definer->request->txn;
    if (!privileges_check_database(txn, MAY_ADMINISTER, definer->err) || !catalog_refresh(txn, definer->err))
        return false;
    const struct cql_keyspace *keyspace = cql_find_keyspace(txn, definer->keyspace_name);
    if (keyspace != NULL &&
        !(catalog_lock(txn, keyspace->relation, DATA_EXCLUSIVE, definer->err) && catalog_refresh(txn, definer->err)))
        return false;
    definer->keyspace = keyspace;
    return true;
}

bool cql_define(struct cql_request *request, const struct cql_statement *statement, const char *keyspace)
{
    struct definer definer = {request, &request->context, &request->arena, request->context.error, statement, keyspace};
    enum schema_target target = statement->kind == STATEMENT_TRUNCATE ? TARGET_TABLE : statement->definition.target;
    request->write = WRITES_ROWS;
    sql_txn_set_frees_space(request->txn, statement->kind == STATEMENT_DROP || statement->kind == STATEMENT_TRUNCATE);
    if (*keyspace == 0 || cql_is_system_keyspace(keyspace))
        return cql_require_keyspace(request, keyspace, &definer.keyspace);
    if (!lock_keyspace(&definer)) return false;
    if (definer.keyspace == NULL && !(target == TARGET_KEYSPACE && statement->kind == STATEMENT_CREATE)) {
        if (statement->if_exists) return unchanged(&definer);
        return cql_invalid(definer.err, "Keyspace %s does not exist", keyspace);
    }
    if (definer.keyspace != NULL && cql_has_home(definer.keyspace)) request->changes_factors = true;
    switch (target) {
    case TARGET_KEYSPACE: return define_keyspace(&definer);
    case TARGET_TABLE: return define_table(&definer);
    case TARGET_VIEW: return define_materialized_view(&definer);
    case TARGET_TYPE: return define_type(&definer);
    default: return statement->kind == STATEMENT_CREATE ? create_index(&definer) : drop_index(&definer);
    }
}

/* cql_describe.c - DESCRIBE: the names of the schema's objects, and statements that create them again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rows are those of Cassandra 4. They show what system_schema shows, so any login may ask. All come in one page, which the
 * protocol allows, and so from one view of the schema. */
#include <stdlib.h>

#include "cql/exec/cql_internal.h"
#include "scalar/value/scalar.h"

struct description {
    struct cql_request *request;
    bool has_statements;  /* else it only lists names */
    struct buf statement; /* of the next row */
    size_t count_at;      /* in the request's output */
    uint32_t row_count;
};

/* ---- the text of statements ---- */

static void put_name(const char *before, const char *name, struct buf *out)
{
    buf_put_text(out, before);
    if (cql_is_bare_name(name)) buf_put_text(out, name);
    else cql_put_quoted(name, '"', out);
}

static void put_qualified(const char *before, const char *keyspace, const char *name, struct buf *out)
{
    put_name(before, keyspace, out);
    put_name(".", name, out);
}

static bool is_bare_type_name(const char *name)
{
    static const char *const constructors[] = {"frozen", "list", "map", "tuple", "vector"};
    for (size_t i = 0; i < ARRAY_COUNT(constructors); i++)
        if (strcmp(name, constructors[i]) == 0) return false;
    return cql_is_bare_name(name) && cql_native_named(name) == NULL;
}

static void put_member(bool is_first, const char *name, const struct cql_type *type, struct buf *out)
{
    put_name(is_first ? " (\n    " : ",\n    ", name, out);
    buf_put_u8(out, ' ');
    cql_put_type_text(type, is_bare_type_name, out);
}

/* The catalog keeps the values of options as texts. */
static bool is_number_or_boolean(const char *text)
{
    size_t digits = strspn(text, "0123456789");
    if (digits > 0 && text[digits] == '.') digits += 1 + strspn(text + digits + 1, "0123456789");
    return (digits > 0 && text[digits] == 0) || strcmp(text, "true") == 0 || strcmp(text, "false") == 0;
}

static void put_options(struct cql_options options, const char *first_word, const char *later_word, struct buf *out)
{
    for (size_t i = 0; i < options.count; i++) {
        const struct cql_option *option = &options.at[i];
        buf_printf(out, "%s%s = ", i == 0 ? first_word : later_word, option->name);
        if (option->value == NULL) cql_put_option_map(option, out);
        else if (strcmp(option->name, "comment") != 0 && is_number_or_boolean(option->value))
            buf_put_text(out, option->value);
        else cql_put_quoted(option->value, '\'', out);
    }
}

static void put_key(const struct cql_table *table, struct buf *out)
{
    bool is_composite = table->partition_count > 1;
    buf_put_text(out, is_composite ? "\n    PRIMARY KEY ((" : "\n    PRIMARY KEY (");
    for (size_t i = 0; i < table->key_count; i++) {
        put_name(i == 0 ? "" : ", ", table->columns[i].name, out);
        if (is_composite && i + 1 == table->partition_count) buf_put_u8(out, ')');
    }
    buf_put_u8(out, ')');
}

static void put_table_options(const struct cql_table *table, struct buf *out)
{
    for (size_t i = table->partition_count; i < table->key_count; i++) {
        put_name(i == table->partition_count ? " WITH CLUSTERING ORDER BY (" : ", ", table->columns[i].name, out);
        buf_printf(out, " %s%s", table->columns[i].descending ? "DESC" : "ASC", i + 1 == table->key_count ? ")" : "");
    }
    put_options(table->options, table->key_count > table->partition_count ? "\n    AND " : " WITH ", "\n    AND ", out);
}

/* ---- rows ---- */

static void begin_rows(struct description *d, const char *const *columns, size_t count)
{
    struct buf *out = &d->request->output;
    buf_put_be32(out, RESULT_ROWS);
    buf_put_be32(out, ROWS_ONE_TABLE);
    buf_put_be32(out, (uint32_t)count);
    cql_put_string("system", out);
    cql_put_string("describe", out);
    for (size_t i = 0; i < count; i++) {
        cql_put_string(columns[i], out);
        cql_type_put(cql_native(CQL_TEXT), out);
    }
    d->count_at = out->n;
    buf_put_be32(out, 0);
}

static void put_cell(struct bytes text, struct buf *out)
{
    buf_put_be32(out, (uint32_t)text.n);
    buf_put_bytes(out, text);
}

static void put_name_cell(const char *name, struct buf *out)
{
    struct buf text = {0};
    put_name("", name, &text);
    put_cell(buf_view(&text), out);
    buf_deinit(&text);
}

/* Takes the statement that has been written. */
static bool add_row(struct description *d, const char *keyspace, const char *type, const char *name)
{
    struct cql_request *request = d->request;
    struct buf *out = &request->output;
    put_name_cell(keyspace, out);
    put_cell(bytes_str(type), out);
    put_name_cell(name, out);
    buf_put_u8(&d->statement, ';');
    if (d->has_statements) put_cell(buf_view(&d->statement), out);
    buf_clear(&d->statement);
    put_be32(out->p + d->count_at, ++d->row_count);
    return arena_check(&request->arena, out->n, request->context.error) &&
           sql_txn_poll(request->txn, request->context.error);
}

static bool add_keyspace(struct description *d, const struct cql_keyspace *keyspace)
{
    put_name("CREATE KEYSPACE ", keyspace->name, &d->statement);
    put_options(keyspace->options, " WITH ", " AND ", &d->statement);
    if (cql_find_option(keyspace->options.at, keyspace->options.count, "durable_writes") == NULL)
        buf_put_text(&d->statement, " AND durable_writes = true");
    return add_row(d, keyspace->name, "keyspace", keyspace->name);
}

static bool add_type(struct description *d, const struct cql_keyspace *keyspace, const struct cql_type *type)
{
    put_qualified("CREATE TYPE ", keyspace->name, type->name, &d->statement);
    for (size_t i = 0; i < type->part_count; i++)
        put_member(i == 0, type->field_names[i], type->parts[i], &d->statement);
    buf_put_text(&d->statement, "\n)");
    return add_row(d, keyspace->name, "type", type->name);
}

static bool add_table(struct description *d, const struct cql_table *table)
{
    struct buf *out = &d->statement;
    const size_t *order = cql_column_order(&d->request->arena, table);
    put_qualified("CREATE TABLE ", table->keyspace, table->name, out);
    for (size_t i = 0; i < table->column_count; i++) {
        const struct cql_column *column = &table->columns[order[i]];
        put_member(i == 0, column->name, column->type, out);
        if (column->is_static) buf_put_text(out, " static");
        if (i == 0 && table->key_count == 1) buf_put_text(out, " PRIMARY KEY");
    }
    if (table->key_count > 1) {
        buf_put_u8(out, ',');
        put_key(table, out);
    }
    buf_put_text(out, "\n)");
    put_table_options(table, out);
    return add_row(d, table->keyspace, "table", table->name);
}

static bool add_index(struct description *d, const struct cql_table *table, const struct cql_index *index)
{
    struct buf *out = &d->statement;
    const struct cql_column *column = &table->columns[index->column];
    bool is_custom = index->kind != INDEX_PLAIN, has_part = cql_is_collection(column->type);
    put_name(is_custom ? "CREATE CUSTOM INDEX " : "CREATE INDEX ", index->name, out);
    put_qualified(" ON ", table->keyspace, table->name, out);
    buf_printf(out, " (%s", has_part ? cql_index_target_words[index->target] : "");
    put_name(has_part ? "(" : "", column->name, out);
    buf_put_text(out, has_part ? "))" : ")");
    if (is_custom) {
        buf_put_text(out, " USING ");
        cql_put_quoted(index->class_name, '\'', out);
    }
    if (is_custom && index->options.entry_count > 0) {
        buf_put_text(out, " WITH OPTIONS = ");
        cql_put_option_map(&index->options, out);
    }
    return add_row(d, table->keyspace, "index", index->name);
}

static bool add_view(struct description *d, const struct cql_table *base, const struct cql_view *view)
{
    struct buf *out = &d->statement;
    const struct cql_table *table = cql_find_view(d->request->txn, base, view);
    if (table == NULL) return true;
    put_qualified("CREATE MATERIALIZED VIEW ", base->keyspace, view->name, out);
    buf_put_text(out, view->selected_count > 0 ? " AS\n    SELECT" : " AS\n    SELECT *");
    for (size_t i = 0; i < view->selected_count; i++)
        put_name(i == 0 ? " " : ", ", base->columns[view->selected[i]].name, out);
    put_qualified("\n    FROM ", base->keyspace, base->name, out);
    if (view->where_count > 0) buf_put_text(out, "\n    WHERE ");
    cql_put_where_text(base, view, out);
    put_key(table, out);
    if (table->key_count > table->partition_count || table->options.count > 0) buf_put_text(out, "\n   ");
    put_table_options(table, out);
    return add_row(d, base->keyspace, "materialized_view", view->name);
}

static bool add_table_with_parts(struct description *d, const struct cql_table *table)
{
    bool ok = add_table(d, table);
    for (size_t i = 0; ok && i < table->index_count; i++) ok = add_index(d, table, &table->indexes[i]);
    for (size_t i = 0; ok && i < table->view_count; i++) ok = add_view(d, table, &table->views[i]);
    return ok;
}

/* ---- the schema, by name ---- */

/* A keyspace, or one of its tables. */
struct entry {
    const struct cql_keyspace *keyspace;
    const struct cql_table *table; /* NULL: the keyspace itself, which comes first */
};

struct entries {
    struct entry *at;
    size_t count;
};

static int compare_entries(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    int order = strcmp(x->keyspace->name, y->keyspace->name);
    return order != 0 ? order : strcmp(x->table != NULL ? x->table->name : "", y->table != NULL ? y->table->name : "");
}

static const struct cql_keyspace *find_keyspace(struct cql_request *request, const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(cql_system_keyspaces); i++)
        if (strcmp(name, cql_system_keyspaces[i].name) == 0) return &cql_system_keyspaces[i];
    return cql_find_keyspace(request->txn, name);
}

static void note_entry(struct cql_request *request, struct entries *all, const char *only, struct entry entry)
{
    if (entry.keyspace != NULL && (*only == 0 || strcmp(entry.keyspace->name, only) == 0))
        *CQL_APPEND(&request->arena, all->at, all->count) = entry;
}

/* Of the keyspace `only`, or of all if that is empty. Materialized views are found through their tables. */
static bool list_entries(struct cql_request *request, const char *only, struct entries *out)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&request->txn->names, &count);
    *out = (struct entries){0};
    for (size_t i = 0; i < ARRAY_COUNT(cql_system_keyspaces); i++)
        note_entry(request, out, only, (struct entry){&cql_system_keyspaces[i]});
    for (const struct cql_table *table = cql_system_tables(request->engine); table->name != NULL; table++)
        if (cql_is_system_keyspace(table->keyspace))
            note_entry(request, out, only, (struct entry){find_keyspace(request, table->keyspace), table});
    for (size_t i = 0; i < count; i++) {
        const struct cql_table *table = cql_table_of(request->txn, objects[i]);
        if (table == NULL) note_entry(request, out, only, (struct entry){cql_keyspace_of(objects[i])});
        else if (table->base == NULL)
            note_entry(request, out, only, (struct entry){find_keyspace(request, table->keyspace), table});
    }
    if (out->count == 0) return cql_invalid(request->context.error, "'%s' not found in keyspaces", only);
    qsort(out->at, out->count, sizeof *out->at, compare_entries);
    return true;
}

/* Types keep the keyspace's order, in which each follows those that it uses. */
static bool add_entry(struct description *d, enum cql_subject subject, struct entry entry)
{
    bool is_whole = subject == DESCRIBE_FULL_SCHEMA || subject == DESCRIBE_KEYSPACE ||
                    (subject == DESCRIBE_SCHEMA && !cql_is_system_keyspace(entry.keyspace->name));
    if (entry.table != NULL)
        return is_whole ? add_table_with_parts(d, entry.table)
                        : subject != DESCRIBE_TABLES || add_table(d, entry.table);
    bool ok = true;
    if (is_whole || subject == DESCRIBE_KEYSPACES || subject == DESCRIBE_ONLY_KEYSPACE)
        ok = add_keyspace(d, entry.keyspace);
    for (size_t i = 0; ok && (is_whole || subject == DESCRIBE_TYPES) && i < entry.keyspace->type_count; i++)
        ok = add_type(d, entry.keyspace, entry.keyspace->types[i]);
    return ok;
}

/* Adds the object of that kind and name, if it is the entry's. */
static bool add_named(struct description *d, enum cql_subject subject, const char *name, struct entry entry)
{
    const struct cql_table *table = entry.table;
    if (table == NULL) {
        int type = subject == DESCRIBE_TYPE ? cql_find_type(entry.keyspace, name) : -1;
        return type < 0 || add_type(d, entry.keyspace, entry.keyspace->types[type]);
    }
    if (subject == DESCRIBE_TABLE && strcmp(table->name, name) == 0) return add_table_with_parts(d, table);
    for (size_t i = 0; subject == DESCRIBE_INDEX && i < table->index_count; i++)
        if (strcmp(table->indexes[i].name, name) == 0) return add_index(d, table, &table->indexes[i]);
    for (size_t i = 0; subject == DESCRIBE_VIEW && i < table->view_count; i++)
        if (strcmp(table->views[i].name, name) == 0) return add_view(d, table, &table->views[i]);
    return true;
}

/* A name alone means the first kind that has it. */
static bool describe_object(struct description *d, enum cql_subject subject, const char *name, struct entries all)
{
    static const char *const kinds[] = {[DESCRIBE_TABLE] = "Table ",
                                        [DESCRIBE_INDEX] = "Index ",
                                        [DESCRIBE_VIEW] = "Materialized view ",
                                        [DESCRIBE_TYPE] = "User defined type ",
                                        [DESCRIBE_NAME] = ""};
    for (enum cql_subject kind = DESCRIBE_TABLE; kind < DESCRIBE_NAME; kind++)
        for (size_t i = 0; (subject == kind || subject == DESCRIBE_NAME) && d->row_count == 0 && i < all.count; i++)
            if (!add_named(d, kind, name, all.at[i])) return false;
    return d->row_count > 0 || cql_invalid(d->request->context.error, "%s'%s' not found in keyspace '%s'",
                                           kinds[subject], name, all.at[0].keyspace->name);
}

static bool describe_schema(struct description *d, const struct cql_statement *statement, const char *keyspace)
{
    struct cql_request *request = d->request;
    enum cql_subject subject = statement->subject;
    struct entries all;
    if (subject == DESCRIBE_KEYSPACES || subject == DESCRIBE_SCHEMA || subject == DESCRIBE_FULL_SCHEMA) keyspace = "";
    if (subject == DESCRIBE_NAME && statement->name.keyspace == NULL &&
        (*keyspace == 0 || find_keyspace(request, statement->name.name) != NULL)) {
        subject = DESCRIBE_KEYSPACE;
        keyspace = statement->name.name;
    }
    if (subject >= DESCRIBE_KEYSPACE && *keyspace == 0)
        return cql_invalid(request->context.error, "No keyspace specified and no current keyspace");
    if (!list_entries(request, keyspace, &all)) return false;
    if (subject >= DESCRIBE_TABLE) return describe_object(d, subject, statement->name.name, all);
    for (size_t i = 0; i < all.count; i++)
        if (!add_entry(d, subject, all.at[i])) return false;
    return true;
}

/* It has no column range_ownership, because no node owns tokens. */
static void describe_cluster(struct description *d)
{
    static const char *const columns[] = {"cluster", "partitioner", "snitch"};
    static const char *const values[] = {CQL_CLUSTER_NAME, "Murmur3Partitioner", "SimpleSnitch"};
    begin_rows(d, columns, ARRAY_COUNT(columns));
    for (size_t i = 0; i < ARRAY_COUNT(values); i++) put_cell(bytes_str(values[i]), &d->request->output);
    put_be32(d->request->output.p + d->count_at, 1);
}

bool cql_describe(struct cql_request *request, const struct cql_statement *statement, const char *keyspace)
{
    static const char *const columns[] = {"keyspace_name", "type", "name", "create_statement"};
    struct description d = {request, statement->subject >= DESCRIBE_SCHEMA};
    if (statement->subject == DESCRIBE_CLUSTER) {
        describe_cluster(&d);
        return true;
    }
    if (!catalog_refresh(request->txn, request->context.error)) return false;
    begin_rows(&d, columns, ARRAY_COUNT(columns) - !d.has_statements);
    bool ok = describe_schema(&d, statement, keyspace);
    buf_deinit(&d.statement);
    return ok;
}

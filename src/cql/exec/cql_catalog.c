/* cql_catalog.c - the definitions of keyspaces and tables as the catalog stores them: CQL text in a comment.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every name is written in quotes, so the text is read the same if a later release reserves more words. */
#include <stdio.h>

#include "cql/exec/cql_catalog.h"
#include "cql/plan/cql_plan.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/object.h"
#include "sql/catalog/txn/txn.h"

/* ---- writing ---- */

void cql_put_quoted(const char *text, char quote, struct buf *out)
{
    buf_put_u8(out, (uint8_t)quote);
    for (; *text != 0; text++) {
        if (*text == quote) buf_put_u8(out, (uint8_t)quote);
        buf_put_u8(out, (uint8_t)*text);
    }
    buf_put_u8(out, (uint8_t)quote);
}

static void put_name(const char *before, const char *name, struct buf *out)
{
    buf_put_text(out, before);
    cql_put_quoted(name, '"', out);
}

void cql_put_type_text(const struct cql_type *type, bool (*is_bare)(const char *name), struct buf *out)
{
    bool frozen = type->frozen && type->kind != CQL_TUPLE;
    if (frozen) buf_put_text(out, "frozen<");
    if (type->kind == CQL_UDT && (is_bare == NULL || !is_bare(type->name))) put_name("", type->name, out);
    else if (type->kind == CQL_UDT || cql_is_native(type)) buf_put_text(out, type->name);
    else
        buf_put_text(out, type->kind == CQL_LIST  ? "list"
                          : type->kind == CQL_SET ? "set"
                          : type->kind == CQL_MAP ? "map"
                                                  : "tuple");
    for (size_t i = 0; type->kind != CQL_UDT && i < type->part_count; i++) {
        buf_put_text(out, i == 0 ? "<" : ", ");
        cql_put_type_text(type->parts[i], is_bare, out);
        if (i + 1 == type->part_count) buf_put_u8(out, '>');
    }
    if (frozen) buf_put_u8(out, '>');
}

void cql_put_option_map(const struct cql_option *option, struct buf *out)
{
    buf_put_u8(out, '{');
    for (size_t i = 0; i < option->entry_count; i++) {
        if (i > 0) buf_put_text(out, ", ");
        cql_put_quoted(option->entries[i].name, '\'', out);
        buf_put_text(out, ": ");
        cql_put_quoted(option->entries[i].value, '\'', out);
    }
    buf_put_u8(out, '}');
}

static void put_options(struct cql_options options, const char *first_word, struct buf *out)
{
    for (size_t i = 0; i < options.count; i++) {
        const struct cql_option *option = &options.at[i];
        put_name(i == 0 ? first_word : " AND ", option->name, out);
        buf_put_text(out, " = ");
        if (option->value != NULL) cql_put_quoted(option->value, '\'', out);
        else cql_put_option_map(option, out);
    }
}

void cql_put_keyspace_text(const struct cql_keyspace *keyspace, struct buf *out)
{
    put_name("CREATE KEYSPACE ", keyspace->name, out);
    put_options(keyspace->options, " WITH ", out);
    for (size_t i = 0; i < keyspace->type_count; i++) {
        const struct cql_type *type = keyspace->types[i];
        put_name(";\nCREATE TYPE ", type->name, out);
        for (size_t k = 0; k < type->part_count; k++) {
            put_name(k == 0 ? " (" : ", ", type->field_names[k], out);
            buf_put_u8(out, ' ');
            cql_put_type_text(type->parts[k], NULL, out);
        }
        buf_put_u8(out, ')');
    }
}

void cql_put_where_text(const struct cql_table *base, const struct cql_view *view, struct buf *out)
{
    for (size_t i = 0; i < view->where_count; i++) {
        const struct predicate *predicate = &view->where[i];
        const struct term *left = &predicate->left;
        if (i > 0) buf_put_text(out, " AND ");
        if (left->kind == TERM_COLUMN) put_name("", base->columns[left->position].name, out);
        for (size_t k = 0; k < left->part_count; k++)
            put_name(k == 0 ? "(" : ", ", base->columns[left->parts[k].position].name, out);
        buf_printf(out, "%s %s", left->part_count > 0 ? ")" : "", cql_operator_names[predicate->op]);
        if (predicate->op != OP_IS_NOT_NULL)
            buf_printf(out, " %.*s", (int)predicate->right.source.n, (const char *)predicate->right.source.p);
    }
}

/* The base table has this statement for each of its views. The view's own table has it only with the two names. */
static void put_view(const struct cql_table *base, const struct cql_view *view, struct buf *out)
{
    put_name(";\nCREATE MATERIALIZED VIEW ", view->name, out);
    buf_put_text(out, view->selected_count > 0 ? " AS SELECT" : " AS SELECT *");
    for (size_t i = 0; i < view->selected_count; i++)
        put_name(i == 0 ? " " : ", ", base->columns[view->selected[i]].name, out);
    put_name(" FROM ", base->name, out);
    if (view->where_count > 0) buf_put_text(out, " WHERE ");
    cql_put_where_text(base, view, out);
}

static void put_index_class(const struct cql_index *index, struct buf *out)
{
    struct cql_option options = index->options;
    buf_put_text(out, " USING ");
    cql_put_quoted(index->class_name, '\'', out);
    put_options((struct cql_options){&options, 1}, " WITH ", out);
}

void cql_put_table_text(const struct cql_table *table, struct buf *out)
{
    static const char *const openings[] = {" (full(", " (values(", " (keys(", " (entries("};
    put_name("CREATE TABLE ", table->name, out);
    for (size_t i = 0; i < table->column_count; i++) {
        put_name(i == 0 ? " (" : ", ", table->columns[i].name, out);
        buf_put_u8(out, ' ');
        cql_put_type_text(table->columns[i].type, NULL, out);
        if (table->columns[i].is_static) buf_put_text(out, " STATIC");
    }
    for (size_t i = 0; i < table->key_count; i++) {
        put_name(i == 0 ? ", PRIMARY KEY ((" : ", ", table->columns[i].name, out);
        if (i + 1 == table->partition_count) buf_put_u8(out, ')');
    }
    buf_put_text(out, "))");
    for (size_t i = table->partition_count; i < table->key_count; i++) {
        put_name(i == table->partition_count ? " WITH CLUSTERING ORDER BY (" : ", ", table->columns[i].name, out);
        buf_put_text(out, table->columns[i].descending ? " DESC" : " ASC");
        if (i + 1 == table->key_count) buf_put_u8(out, ')');
    }
    put_options(table->options, table->key_count > table->partition_count ? " AND " : " WITH ", out);
    for (size_t i = 0; i < table->index_count; i++) {
        const struct cql_column *column = &table->columns[table->indexes[i].column];
        bool collection = cql_is_collection(column->type);
        put_name(";\nCREATE INDEX ", table->indexes[i].name, out);
        put_name(" ON ", table->name, out);
        put_name(collection ? openings[table->indexes[i].target] : " (", column->name, out);
        buf_put_text(out, collection ? "))" : ")");
        if (table->indexes[i].kind != INDEX_PLAIN) put_index_class(&table->indexes[i], out);
    }
    for (size_t i = 0; i < table->view_count; i++) put_view(table, &table->views[i], out);
    if (table->base != NULL) put_view(&(struct cql_table){.name = table->base}, &(struct cql_view){table->name}, out);
}

/* ---- reading. An administrator can change the relations through SQL; what no longer fits is not CQL's. ---- */

static bool has_suffix(const char *name, const char *suffix)
{
    const char *found = strchr(name, '$');
    return found != NULL && strcmp(found, suffix) == 0;
}

static bool read_script(struct sql_context *context, const char *text, enum schema_target first,
                        enum schema_target rest, struct cql_statement *out)
{
    if (text == NULL || !cql_parse_script(context->arena, bytes_str(text), out, context->error)) return false;
    for (size_t i = 0; i < out->child_count; i++) {
        enum schema_target target = out->children[i].definition.target;
        if (i > 0 && target == TARGET_VIEW) target = TARGET_INDEX; /* both follow a table */
        if (out->children[i].kind != STATEMENT_CREATE || target != (i == 0 ? first : rest)) return false;
    }
    return true;
}

static struct cql_keyspace *read_keyspace(struct sql_context *context, const struct relation *relation)
{
    struct cql_statement script;
    if (relation == NULL || !read_script(context, relation->comment, TARGET_KEYSPACE, TARGET_TYPE, &script))
        return NULL;
    struct cql_keyspace *keyspace = ARENA_NEW(context->arena, struct cql_keyspace);
    keyspace->name = script.children[0].name.keyspace;
    keyspace->options = script.children[0].definition.options;
    for (size_t i = 1; i < script.child_count; i++) {
        const struct cql_type *type;
        if (!cql_define_type(context, keyspace, NULL, &script.children[i], &type)) return NULL;
        *CQL_APPEND(context->arena, keyspace->types, keyspace->type_count) = type;
    }
    return keyspace;
}

const struct cql_keyspace *cql_keyspace_of(const struct relation *relation)
{
    if (relation == NULL || relation->kind != OBJECT_TABLE || strcmp(relation->name, CQL_KEYSPACE_RELATION) != 0)
        return NULL;
    if (!relation->cache->cql_read) {
        struct sql_error ignored;
        struct sql_context context = {.arena = object_arena(relation), .error = &ignored};
        struct cql_keyspace *keyspace = read_keyspace(&context, relation);
        if (keyspace != NULL) keyspace->relation = relation;
        relation->cache->cql_read = true;
        relation->cache->cql_definition = keyspace;
    }
    return relation->cache->cql_definition;
}

const struct cql_keyspace *cql_find_keyspace(struct sql_txn *txn, const char *name)
{
    const struct cql_keyspace *keyspace = cql_keyspace_of(
        schema_find_relation(&txn->names, name, CQL_KEYSPACE_RELATION));
    return keyspace != NULL && strcmp(keyspace->name, name) == 0 ? keyspace : NULL;
}

static bool fits_relation(const struct cql_table *table, const struct relation *relation)
{
    const struct index *primary = relation_primary(relation);
    if (relation->column_count != STORED_CELLS + table->column_count || primary == NULL || primary->key_count != 1 ||
        primary->keys[0].column != STORED_POSITION)
        return false;
    for (size_t i = 0; i < relation->column_count; i++)
        if (relation->columns[i].type != (i == STORED_MARKER || i == STORED_EXPIRY ? TYPE_INT8 : TYPE_BYTEA))
            return false;
    return true;
}

static bool read_index(struct sql_context *context, struct cql_table *table, const struct cql_statement *statement)
{
    struct cql_index index;
    if (!cql_define_index(context, table, statement, &index) || index.name == NULL) return false;
    const char *stored_name = arena_printf(context->arena, "%s" CQL_INDEX_SUFFIX, index.name);
    for (size_t i = 0; i < table->relation->index_count; i++) {
        index.stored = &table->relation->indexes[i];
        if (strcmp(index.stored->name, stored_name) == 0 && index_is_of_elements(index.stored) &&
            index.stored->key_count == 2)
            *CQL_APPEND(context->arena, table->indexes, table->index_count) = index;
    }
    return true;
}

static bool read_view(struct sql_context *context, const struct cql_keyspace *keyspace, struct cql_table *table,
                      struct cql_statement *statement)
{
    struct cql_view view;
    if (strcmp(statement->name.name, table->name) == 0) table->base = statement->definition.base.name;
    else if (!cql_define_view(context, keyspace, table, statement, &view)) return false;
    else *CQL_APPEND(context->arena, table->views, table->view_count) = view;
    return true;
}

/* The table gets its own copy of the user types, since its object may outlive the keyspace's. ALTER TYPE stores every
 * table that uses the type again, so the copy is never out of date. */
static const struct cql_table *read_table(struct sql_txn *txn, const struct relation *relation)
{
    struct sql_error ignored;
    struct sql_context context = {.arena = object_arena(relation), .error = &ignored};
    const struct cql_keyspace *shared = cql_find_keyspace(txn,
                                                          schema_namespace_name(&txn->names, relation->namespace_oid));
    if (shared == NULL) return NULL;
    struct relation copy = {.comment = object_text(relation, shared->relation->comment)};
    const struct cql_keyspace *keyspace = read_keyspace(&context, &copy);
    struct cql_statement script;
    struct cql_table *table = ARENA_NEW(context.arena, struct cql_table);
    if (keyspace == NULL || !read_script(&context, relation->comment, TARGET_TABLE, TARGET_INDEX, &script) ||
        !cql_define_table(&context, keyspace, script.children, table) || !fits_relation(table, relation))
        return NULL;
    table->relation = relation;
    for (size_t i = 1; i < script.child_count; i++)
        if (!(script.children[i].definition.target == TARGET_VIEW
                  ? read_view(&context, keyspace, table, &script.children[i])
                  : read_index(&context, table, &script.children[i])))
            return NULL;
    return table;
}

const struct cql_table *cql_table_of(struct sql_txn *txn, const struct relation *relation)
{
    if (relation == NULL || relation->kind != OBJECT_TABLE || !has_suffix(relation->name, CQL_ROWS_SUFFIX)) return NULL;
    if (!relation->cache->cql_read) relation->cache->cql_definition = read_table(txn, relation);
    relation->cache->cql_read = true;
    return relation->cache->cql_definition;
}

const struct cql_table *cql_find_table(struct sql_txn *txn, const char *keyspace, const char *name)
{
    char stored_name[NAME_BYTES_MAX + 1];
    if (strlen(name) > CQL_OBJECT_NAME_MAX) return NULL;
    snprintf(stored_name, sizeof stored_name, "%s" CQL_ROWS_SUFFIX, name);
    return cql_table_of(txn, schema_find_relation(&txn->names, keyspace, stored_name));
}

const struct cql_table *cql_find_view(struct sql_txn *txn, const struct cql_table *base, const struct cql_view *view)
{
    const struct cql_table *table = cql_find_table(txn, base->keyspace, view->name);
    return table != NULL && table->base != NULL && strcmp(table->base, base->name) == 0 ? table : NULL;
}

const struct cql_table *cql_next_table(struct sql_txn *txn, const char *keyspace, size_t *at)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    while (*at < count) {
        const struct cql_table *table = cql_table_of(txn, objects[(*at)++]);
        if (table != NULL && (keyspace == NULL || strcmp(table->keyspace, keyspace) == 0)) return table;
    }
    return NULL;
}

/* search_ddl.c - CREATE and ALTER TEXT SEARCH CONFIGURATION.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/configurations.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/operator_ddl.h"
#include "sql/ddl/routines/routine.h"
#include "sql/storage/constraints/rules.h"

#define KIND(name) PG_QUERY__ALTER_TSCONFIG_TYPE__ALTER_TSCONFIG_##name

bool option_name(struct ddl *ddl, const PgQuery__DefElem *option, PgQuery__RangeVar *out)
{
    if (NODE_IS(option->arg, TYPE_NAME))
        *out = ddl_name_of(option->arg->type_name->names, option->arg->type_name->n_names);
    else if (NODE_IS(option->arg, STRING)) *out = ddl_name_of(&option->arg, 1);
    else return sql_fail(ddl->err, "42601", "argument of %s must be a name", option->defname);
    return true;
}

/* Of a configuration or a dictionary. */
static bool read_oid(struct ddl *ddl, uint32_t type, PgQuery__RangeVar name, struct value *out)
{
    bool is_bare = *name.schemaname == 0 || strcmp(name.schemaname, "pg_catalog") == 0;
    const char *text = ddl_qualified(ddl, is_bare ? "pg_catalog" : name.schemaname, name.relname);
    if (*name.schemaname == 0 && type == TYPE_REGCONFIG) text += strlen("pg_catalog.");
    return value_from_text(&ddl->txn->context, type, -1, bytes_str(text), out);
}

bool find_search_configuration(struct ddl *ddl, PgQuery__Node *const *names, size_t count, const struct relation **out)
{
    struct value oid;
    if (!read_oid(ddl, TYPE_REGCONFIG, ddl_name_of(names, count), &oid)) return false;
    *out = oid.i >= OID_FIRST_USER ? ddl_object(ddl, (uint32_t)oid.i) : NULL;
    return *out != NULL ? ddl_check_owner(ddl, *out)
                        : sql_fail(ddl->err, "42501",
                                   "permission denied: a built-in text search configuration can't be changed");
}

bool search_configuration_needs(const struct relation *configuration, const struct relation *object)
{
    if (object->kind != OBJECT_EXTENSION || strcmp(object->name, "unaccent") != 0) return false;
    for (size_t type = 1; type < TOKEN_TYPES; type++)
        for (size_t i = 0; i < MAPPED_DICTIONARIES_MAX; i++)
            if (configuration->mapping->dictionaries[type][i] == OID_UNACCENT_DICTIONARY) return true;
    return false;
}

static bool store(struct ddl *ddl, struct relation *object)
{
    const struct relation *unaccent = schema_find_extension(&ddl->txn->names, "unaccent");
    return (unaccent == NULL || !search_configuration_needs(object, unaccent) || ddl_lock_extension(ddl, "unaccent")) &&
           ddl_store(ddl, object);
}

static bool read_source(struct ddl *ddl, const PgQuery__DefElem *option, struct token_mapping *out)
{
    PgQuery__RangeVar name;
    struct value oid;
    if (strcmp(option->defname, "parser") != 0 && strcmp(option->defname, "copy") != 0)
        return sql_fail(ddl->err, "42601", "text search configuration parameter \"%s\" not recognized",
                        option->defname);
    if (!option_name(ddl, option, &name)) return false;
    if (strcmp(option->defname, "parser") == 0)
        return strcmp(name.relname, "default") == 0 ||
               sql_fail(ddl->err, "42704", "text search parser \"%s\" does not exist", name.relname);
    const struct configuration *source = read_oid(ddl, TYPE_REGCONFIG, name, &oid)
                                             ? configuration_of(&ddl->txn->context, oid)
                                             : NULL;
    if (source != NULL) configuration_mapping(source, out);
    return source != NULL;
}

bool search_configuration_check_name(struct ddl *ddl, uint32_t namespace_oid, const char *name, const char *sqlstate)
{
    struct sql_names *names = &ddl->txn->names;
    return schema_find_configuration(names, schema_namespace_name(names, namespace_oid), name) == NULL ||
           sql_fail(ddl->err, sqlstate, "text search configuration \"%s\" already exists", name);
}

bool create_search_configuration(struct ddl *ddl, const PgQuery__DefineStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->defnames, node->n_defnames);
    struct token_mapping mapping = {0};
    uint32_t namespace_oid;
    if (node->n_definition != 1) return sql_fail(ddl->err, "42601", "specify either the option PARSER or COPY");
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid) ||
        !read_source(ddl, node->definition[0]->def_elem, &mapping))
        return false;
    /* PostgreSQL leaves this to its catalog's index. */
    if (!search_configuration_check_name(ddl, namespace_oid, name.relname, "23505")) return false;
    struct relation *object = ddl_new(ddl, OBJECT_SEARCH_CONFIGURATION, namespace_oid, name.relname);
    if (object != NULL) object->mapping = arena_copy(object_arena(object), &mapping, sizeof mapping);
    return object != NULL && store(ddl, object);
}

/* ---- indexes that take their configuration from a column ----
 *
 * A writer finds a row's entries by computing them again. So a configuration must stay as it is while a row names it in a column
 * that an index computes with, as in to_tsvector(language, body). */

static bool computes_with(struct ddl *ddl, const struct relation *table, const struct index *index, int column,
                          bool *out)
{
    bool ok = expression_uses_column(ddl, table, index->predicate_sql, column, out);
    for (size_t k = 0; ok && !*out && k < index->key_count; k++)
        ok = expression_uses_column(ddl, table, index->keys[k].expression_sql, column, out);
    return ok;
}

/* The table is stored again first. That waits for its writers, and keeps later ones from using the old configuration. */
static bool list_indexes_of_table(struct ddl *ddl, uint32_t table_oid, const struct relation *configuration,
                                  struct oid_list *out)
{
    const struct relation *table = ddl_object(ddl, table_oid);
    for (size_t c = 0; c < table->column_count; c++) {
        uint32_t type = table->columns[c].type;
        bool has_read = false, is_named = false, uses;
        if (type != TYPE_REGCONFIG && type != type_array_of(TYPE_REGCONFIG)) continue;
        for (size_t i = 0; i < table->index_count; i++) {
            if (!computes_with(ddl, table, &table->indexes[i], (int)c, &uses)) return false;
            if (!uses) continue;
            if (!has_read && (!ddl_touch(ddl, table_oid) || !rules_find_oid(ddl->txn, ddl_object(ddl, table_oid), c,
                                                                            configuration->oid, &is_named, ddl->err)))
                return false;
            has_read = true;
            if (!is_named) break;
            out->items = arena_grow(ddl->arena, out->items, out->count, sizeof *out->items);
            out->items[out->count++] = table->indexes[i].oid;
        }
    }
    return true;
}

static bool is_being_dropped(const struct ddl *ddl, uint32_t oid)
{
    for (size_t i = 0; i < BUF_COUNT(ddl->dropping, uint32_t); i++)
        if (BUF_ITEMS(ddl->dropping, uint32_t)[i] == oid) return true;
    return false;
}

static bool list_indexes_of_rows(struct ddl *ddl, const struct relation *configuration, struct oid_list *out)
{
    size_t count;
    const struct relation *const *tables = schema_linked(&ddl->txn->names, ddl->arena,
                                                         link_of_id(LINK_USES, TYPE_REGCONFIG), &count);
    *out = (struct oid_list){0};
    for (size_t i = 0; i < count; i++)
        if (tables[i]->kind == OBJECT_TABLE && !is_being_dropped(ddl, tables[i]->oid) &&
            !list_indexes_of_table(ddl, tables[i]->oid, configuration, out))
            return false;
    return true;
}

bool search_configuration_before_drop(struct ddl *ddl, const struct relation *object)
{
    struct sql_names *names = &ddl->txn->names;
    struct oid_list indexes;
    if (object->kind != OBJECT_SEARCH_CONFIGURATION) return true;
    if (!list_indexes_of_rows(ddl, object, &indexes)) return false;
    for (size_t i = 0; i < indexes.count; i++) {
        const struct relation *table;
        const struct index *index = schema_index(names, indexes.items[i], &table);
        if (index == NULL) continue; /* it has gone with an earlier one */
        for (const struct index *above; (above = partition_parent_index(names, table, index)) != NULL; index = above)
            table = partition_parent(names, table);
        const char *dependent = arena_printf(ddl->arena, "index %s", index->name);
        if (!may_cascade(ddl, ddl_describe(ddl, object), dependent, table->oid) ||
            !partitions_drop_index(ddl, index->oid))
            return false;
    }
    return true;
}

/* ---- mappings ---- */

static bool read_dictionary(struct ddl *ddl, const PgQuery__List *names, uint32_t *out)
{
    PgQuery__RangeVar name = ddl_name_of(names->items, names->n_items);
    struct value oid;
    if (!read_oid(ddl, TYPE_REGDICTIONARY, name, &oid)) return false;
    *out = (uint32_t)oid.i;
    if (*out == OID_UNACCENT_DICTIONARY)
        return schema_find_extension(&ddl->txn->names, "unaccent") != NULL ||
               sql_fail(ddl->err, "42704", "text search dictionary \"%s\" does not exist", name.relname);
    return !configuration_of_dictionary(*out)->refused ||
           sql_fail(ddl->err, "0A000", "text search dictionary \"%s\" is not supported", name.relname);
}

static bool read_types(struct ddl *ddl, const PgQuery__AlterTSConfigurationStmt *node, bool out[TOKEN_TYPES])
{
    for (size_t type = 1; type < TOKEN_TYPES; type++) out[type] = node->n_tokentype == 0;
    for (size_t i = 0; i < node->n_tokentype; i++) {
        const char *name = string_of(node->tokentype[i]);
        enum token_type type = 1;
        while (type < TOKEN_TYPES && strcmp(token_type_alias(type), name) != 0) type++;
        if (type == TOKEN_TYPES) return sql_fail(ddl->err, "22023", "token type \"%s\" does not exist", name);
        if (type == TOKEN_TYPE_BLANK && node->n_dicts != 0) return sql_unsupported(ddl->err, "a mapping for blank");
        out[type] = true;
    }
    return true;
}

static bool change_mapping(struct ddl *ddl, const PgQuery__AlterTSConfigurationStmt *node, enum token_type type,
                           const uint32_t *given, uint32_t *mapped)
{
    if (node->kind == KIND(ADD_MAPPING) && mapped[0] != 0)
        return sql_fail(ddl->err, "23505", "mapping for token type \"%s\" already exists", token_type_alias(type));
    if (node->kind == KIND(DROP_MAPPING) && mapped[0] == 0 && !node->missing_ok)
        return sql_fail(ddl->err, "42704", "mapping for token type \"%s\" does not exist", token_type_alias(type));
    for (size_t i = 0; i < MAPPED_DICTIONARIES_MAX; i++)
        mapped[i] = !node->replace ? given[i] : mapped[i] == given[0] ? given[1] : mapped[i];
    return true;
}

static bool index_names(struct ddl *ddl, const struct index *index, const struct relation *object, bool *out)
{
    bool ok = text_names_object(ddl, index->predicate_sql, object, out);
    for (size_t k = 0; ok && !*out && k < index->key_count; k++)
        ok = text_names_object(ddl, index->keys[k].expression_sql, object, out);
    return ok;
}

/* An index and a continuous view find what they have stored by computing it again. Other tables are stored again, so that no node
 * goes on writing them with the old mapping. */
static bool tell_users(struct ddl *ddl, const struct relation *configuration)
{
    struct oid_list indexes;
    if (!list_indexes_of_rows(ddl, configuration, &indexes)) return false;
    if (indexes.count != 0)
        return sql_fail(ddl->err, "0A000",
                        "changing a text search configuration is not supported while rows name it for the index \"%s\"",
                        schema_index(&ddl->txn->names, indexes.items[0], NULL)->name);
    size_t count;
    const struct relation *const *users = schema_dependents(&ddl->txn->names, ddl->arena, configuration, &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *user = users[i];
        bool stores = false;
        if (user->kind != OBJECT_TABLE) continue;
        if (user->continuous.state_id != 0 && !text_names_object(ddl, user->view_sql, configuration, &stores))
            return false;
        for (size_t k = 0; !stores && k < user->index_count; k++)
            if (!index_names(ddl, &user->indexes[k], configuration, &stores)) return false;
        if (stores)
            return sql_fail(
                ddl->err, "0A000",
                "changing a text search configuration is not supported while \"%s\" uses it in an index or as a continuous view",
                user->name);
        if (!ddl_touch(ddl, user->oid)) return false;
    }
    return true;
}

bool alter_search_configuration(struct ddl *ddl, const PgQuery__AlterTSConfigurationStmt *node)
{
    const struct relation *found;
    uint32_t given[MAPPED_DICTIONARIES_MAX] = {0};
    bool types[TOKEN_TYPES];
    if (!find_search_configuration(ddl, node->cfgname, node->n_cfgname, &found) || !read_types(ddl, node, types))
        return false;
    if (node->n_dicts > MAPPED_DICTIONARIES_MAX)
        return sql_fail(ddl->err, "54000", "a mapping can have at most %d dictionaries", MAPPED_DICTIONARIES_MAX);
    for (size_t i = 0; i < node->n_dicts; i++)
        if (!read_dictionary(ddl, node->dicts[i]->list, &given[i])) return false;
    struct relation *object = ddl_edit(ddl, found->oid);
    if (object == NULL || !catalog_refresh(ddl->txn, ddl->err)) return false; /* to see every index that names it */
    for (enum token_type type = 1; type < TOKEN_TYPES; type++)
        if (types[type] && !change_mapping(ddl, node, type, given, object->mapping->dictionaries[type])) return false;
    return tell_users(ddl, object) && store(ddl, object);
}

/* search_ddl.c - CREATE and ALTER TEXT SEARCH CONFIGURATION.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/configurations.h"
#include "sql/catalog/extensions.h"
#include "sql/ddl/extension.h"
#include "sql/ddl/operator_ddl.h"
#include "sql/ddl/owners.h"
#include "sql/ddl/routine.h"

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

bool create_search_configuration(struct ddl *ddl, const PgQuery__DefineStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->defnames, node->n_defnames);
    struct token_mapping mapping = {0};
    uint32_t namespace_oid;
    if (node->n_definition != 1) return sql_fail(ddl->err, "42601", "specify either the option PARSER or COPY");
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid) ||
        !read_source(ddl, node->definition[0]->def_elem, &mapping))
        return false;
    const struct relation *holder = schema_view_find(ddl->txn->names.view, namespace_oid, name.relname);
    if (holder != NULL &&
        holder->kind == OBJECT_SEARCH_CONFIGURATION) /* PostgreSQL leaves this to its catalog's index */
        return sql_fail(ddl->err, "23505", "text search configuration \"%s\" already exists", name.relname);
    if (holder != NULL)
        return sql_unsupported(ddl->err, "a text search configuration with the name of a table, an index or a type");
    struct relation *object = ddl_new(ddl, OBJECT_SEARCH_CONFIGURATION, namespace_oid, name.relname);
    if (object != NULL) object->mapping = arena_copy(object_arena(object), &mapping, sizeof mapping);
    return object != NULL && store(ddl, object);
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

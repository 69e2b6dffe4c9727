/* collation.c - statements that define or name collations.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/types/collation.h"

#include <strings.h>

#include "scalar/func/text/collator.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/ddl/indexes/index_functions.h"
#include "sql/ddl/rights/owners.h"
#include "sql/storage/rows/row.h"

static bool find_any(struct ddl *ddl, PgQuery__Node *const *names, size_t count, uint32_t *out)
{
    const char *name = string_of(names[count - 1]);
    *out = collation_find(&ddl->txn->names, count > 1 ? string_of(names[count - 2]) : NULL, name);
    return *out != 0 || sql_fail(ddl->err, "42704", "collation \"%s\" for encoding \"UTF8\" does not exist", name);
}

bool ddl_find_collation(struct ddl *ddl, const PgQuery__List *names, bool missing_ok, const struct relation **out)
{
    const char *name = string_of(names->items[names->n_items - 1]);
    uint32_t oid;
    *out = NULL;
    if (!find_any(ddl, names->items, names->n_items, &oid)) {
        if (missing_ok) sql_txn_notice(ddl->txn, "NOTICE", "00000", "collation \"%s\" does not exist, skipping", name);
        return missing_ok;
    }
    if (oid != COLLATION_DEFAULT) *out = ddl_object(ddl, oid);
    if (*out != NULL) return ddl_check_owner(ddl, *out);
    return sql_fail(ddl->err, "2BP01", "collation \"%s\" is required by the database system", name);
}

static bool use_collation(struct ddl *ddl, uint32_t oid)
{
    if (oid == 0 || oid == COLLATION_DEFAULT) return true;
    const struct relation *object = ddl_object(ddl, oid);
    return object == NULL || catalog_lock(ddl->txn, object, DATA_SHARE, ddl->err);
}

bool ddl_collation_named(struct ddl *ddl, PgQuery__Node *const *names, size_t count, uint32_t type, uint32_t *out)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    *out = 0;
    if (count == 0) return true;
    if (!find_any(ddl, names, count, out)) return false;
    if (!type_is_collatable(type))
        return sql_fail(ddl->err, "42804", "collations are not supported by type %s", type_format(&context, type, -1));
    if (*out == COLLATION_DEFAULT) *out = 0;
    return use_collation(ddl, *out);
}

bool column_take_collation(struct ddl *ddl, struct column *column, uint32_t collation)
{
    if (column == NULL) return false;
    if (collation == COLLATION_UNDECIDED || collation == COLLATION_MISMATCH)
        return sql_fail(ddl->err, "42P22", "no collation was derived for column \"%s\"", column->name);
    bool is_usual = collation == COLLATION_DEFAULT || (column->type == TYPE_NAME && collation == COLLATION_C);
    column->collation = is_usual ? 0 : collation;
    return use_collation(ddl, column->collation);
}

bool collation_find_recipe(struct ddl *ddl, uint32_t type, uint32_t collation, enum key_use use, const char **out)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    return collation_recipe(&context, type, collation, use, out);
}

/* Rows are routed by the bytes of such a column. An earlier release may have taken one whose fields have collations. */
static bool is_partition_key(const struct relation *table, const struct index_key *key)
{
    for (size_t i = 0; key->column >= 0 && i < table->placement.key_count; i++)
        if (table->placement.key_numbers[i] == table->columns[key->column].number) return true;
    for (size_t i = 0; key->column >= 0 && relation_is_partitioned(table) && i < table->partitioning->key_count; i++)
        if (partition_key_column(table, i) == key->column) return true;
    return false;
}

static bool choose_sort_key(struct ddl *ddl, struct relation *table, const struct index *index, struct index_key *key)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    const char *locale;
    uint32_t collation;
    if (!index_key_collation(ddl->txn, table, key, ddl->arena, &collation, ddl->err) ||
        !collation_sort_locale(&context, key->type, collation, &locale))
        return false;
    bool of_fields = !type_is_collatable(key->type);
    if (of_fields && (index->inverted || is_partition_key(table, key))) locale = NULL;
    if (locale != NULL && index->inverted)
        return sql_unsupported(ddl->err, "a nondeterministic collation in this kind of index");
    key->sort_locale = object_text(table, locale);
    key->sort_key_version = locale != NULL ? collator_version() : 0;
    return true;
}

bool index_choose_sort_keys(struct ddl *ddl, struct relation *table, struct index *index)
{
    bool computes = index->predicate_sql != NULL;
    for (struct index_key *key = index->keys; key < index->keys + index->key_count; key++) {
        computes |= key->column < 0;
        if (!choose_sort_key(ddl, table, index, key)) return false;
    }
    index->uses_recipes = computes;
    return true;
}

void index_keep_sort_keys(struct relation *table, struct index *index)
{
    for (struct index_key *key = index->keys; key < index->keys + index->key_count; key++) {
        key->sort_locale = object_text(table, key->sort_locale);
        key->sort_key_version = key->sort_locale != NULL ? collator_version() : 0;
    }
}

bool index_prepare_sort_keys(struct ddl *ddl, struct relation *table, struct index *index)
{
    const struct relation *parent = partition_parent(&ddl->txn->names, table);
    if (!index_choose_functions(ddl, table, index)) return false;
    for (size_t i = 0; parent != NULL && i < parent->index_count; i++) {
        if (!partition_indexes_alike(table, index, &parent->indexes[i])) continue;
        index->uses_recipes = parent->indexes[i].uses_recipes;
        index_keep_sort_keys(table, index);
        return true;
    }
    return index_choose_sort_keys(ddl, table, index);
}

/* ---- definitions ---- */

static const char *find_option(struct ddl *ddl, PgQuery__Node *const *options, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        if (strcmp(option->defname, name) != 0) continue;
        if (!NODE_IS(option->arg, TYPE_NAME)) return option_text(option, ddl->arena);
        return string_of(option->arg->type_name->names[option->arg->type_name->n_names - 1]);
    }
    return NULL;
}

static const char *either(const char *first, const char *second) { return first != NULL ? first : second; }

static bool is_builtin(const char *provider) { return provider != NULL && strcasecmp(provider, "builtin") == 0; }

/* The locales of PostgreSQL 17's own provider sort by code points, as Cairn's C library locales of the same names do. */
static bool read_builtin_locale(struct ddl *ddl, const char *locale, struct collation_definition *out)
{
    if (locale == NULL) return sql_fail(ddl->err, "42P17", "parameter \"locale\" must be specified");
    if (strcmp(locale, "C") != 0 && strcmp(locale, "C.UTF-8") != 0 && strcmp(locale, "C.UTF8") != 0)
        return sql_fail(ddl->err, "42809", "invalid locale name \"%s\" for builtin provider", locale);
    out->collate = out->ctype = locale[1] == 0 ? "C" : "C.UTF-8";
    return true;
}

static bool is_icu(struct ddl *ddl, const char *provider, bool *out)
{
    *out = provider != NULL && strcasecmp(provider, "icu") == 0;
    return *out || provider == NULL || strcasecmp(provider, "libc") == 0 || is_builtin(provider) ||
           sql_fail(ddl->err, "42P17", "unrecognized collation provider: %s", provider);
}

static bool copy_definition(struct ddl *ddl, const PgQuery__Node *from, struct collation_definition *out)
{
    struct collation source;
    uint32_t oid;
    if (!NODE_IS(from, LIST)) return sql_fail(ddl->err, "42601", "argument of from must be a name");
    if (!find_any(ddl, from->list->items, from->list->n_items, &oid)) return false;
    if (oid == COLLATION_DEFAULT) return sql_fail(ddl->err, "42P17", "collation \"default\" cannot be copied");
    collation_describe(ddl->txn, ddl->arena, oid, &source);
    *out = source.definition;
    return true;
}

static bool read_definition(struct ddl *ddl, PgQuery__Node *const *options, size_t count,
                            struct collation_definition *out)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        if (count == 1 && strcmp(option->defname, "from") == 0) return copy_definition(ddl, option->arg, out);
        if (strcmp(option->defname, "rules") == 0) return sql_unsupported(ddl->err, "a collation with ICU rules");
        if (strstr(" locale lc_collate lc_ctype provider deterministic version ",
                   arena_printf(ddl->arena, " %s ", option->defname)) == NULL)
            return sql_fail(ddl->err, "42601", "collation attribute \"%s\" not recognized", option->defname);
        for (size_t k = 0; k < i; k++)
            if (strcmp(options[k]->def_elem->defname, option->defname) == 0)
                return sql_fail(ddl->err, "42601", "conflicting or redundant options");
    }
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    const char *locale = find_option(ddl, options, count, "locale");
    struct value deterministic;
    bool icu;
    if (!is_icu(ddl, find_option(ddl, options, count, "provider"), &icu) ||
        !bool_parse(&context, bytes_str(either(find_option(ddl, options, count, "deterministic"), "true")),
                    &deterministic))
        return false;
    *out = (struct collation_definition){.icu_locale = icu ? locale : NULL, .nondeterministic = deterministic.i == 0};
    if (icu) return locale != NULL || sql_fail(ddl->err, "42P17", "parameter \"locale\" must be specified");
    if (locale != NULL &&
        either(find_option(ddl, options, count, "lc_collate"), find_option(ddl, options, count, "lc_ctype")) != NULL)
        return sql_fail(ddl->err, "42601", "conflicting or redundant options");
    out->collate = either(find_option(ddl, options, count, "lc_collate"), locale);
    out->ctype = either(find_option(ddl, options, count, "lc_ctype"), locale);
    if (is_builtin(find_option(ddl, options, count, "provider")) && !read_builtin_locale(ddl, locale, out))
        return false;
    if (out->collate == NULL || out->ctype == NULL)
        return sql_fail(ddl->err, "42P17", "parameter \"%s\" must be specified",
                        out->collate == NULL ? "lc_collate" : "lc_ctype");
    return !out->nondeterministic ||
           sql_fail(ddl->err, "0A000", "nondeterministic collations not supported with this provider");
}

bool create_collation(struct ddl *ddl, const PgQuery__DefineStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->defnames, node->n_defnames);
    struct collation_definition definition;
    uint32_t namespace_oid;
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid) ||
        !read_definition(ddl, node->definition, node->n_definition, &definition) ||
        !collation_check(&definition, ddl->err))
        return false;
    if (schema_find_collation(&ddl->txn->names, namespace_oid, name.relname) != NULL) {
        if (!node->if_not_exists) return sql_fail(ddl->err, "42710", "collation \"%s\" already exists", name.relname);
        sql_txn_notice(ddl->txn, "NOTICE", "42710", "collation \"%s\" already exists, skipping", name.relname);
        return true;
    }
    struct relation *object = ddl_new(ddl, OBJECT_COLLATION, namespace_oid, name.relname);
    if (object == NULL) return false;
    object->collation = (struct collation_definition){
        object_text(object, definition.collate), object_text(object, definition.ctype),
        object_text(object, definition.icu_locale), definition.nondeterministic};
    return ddl_store(ddl, object);
}

bool is_locale_option(const char *name)
{
    return strstr(name, "locale") != NULL || strcmp(name, "lc_collate") == 0 || strcmp(name, "lc_ctype") == 0;
}

bool read_database_locale(struct ddl *ddl, const PgQuery__CreatedbStmt *node, struct collation_definition *out)
{
    const char *locale = find_option(ddl, node->options, node->n_options, "locale");
    bool icu;
    *out = (struct collation_definition){
        either(find_option(ddl, node->options, node->n_options, "lc_collate"), either(locale, usual_locale.collate)),
        either(find_option(ddl, node->options, node->n_options, "lc_ctype"), either(locale, usual_locale.ctype)),
        find_option(ddl, node->options, node->n_options, "icu_locale")};
    const char *provider = find_option(ddl, node->options, node->n_options, "locale_provider"),
               *builtin = find_option(ddl, node->options, node->n_options, "builtin_locale");
    if (!is_icu(ddl, provider, &icu)) return false;
    if (builtin != NULL && !is_builtin(provider))
        return sql_fail(ddl->err, "42P17", "BUILTIN_LOCALE cannot be specified unless locale provider is builtin");
    if (is_builtin(provider) && !read_builtin_locale(ddl, either(builtin, locale), out)) return false;
    if (icu && out->icu_locale == NULL && announced_version(ddl->txn->settings) >= POSTGRESQL_16)
        out->icu_locale = locale;
    if (icu != (out->icu_locale != NULL))
        return sql_fail(ddl->err, icu ? "22023" : "42P17",
                        icu ? "ICU locale must be specified"
                            : "ICU locale cannot be specified unless locale provider is ICU");
    return collation_check(out, ddl->err);
}

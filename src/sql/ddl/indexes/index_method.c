/* index_method.c - what Cairn makes of GIN, GiST, hash, BRIN and SP-GiST indexes: an inverted index or a B-tree.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/indexes/index_method.h"

#include "scalar/search/extents.h"
#include "scalar/search/terms.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/indexes/operator_classes.h"
#include "sql/catalog/indexes/vector_index.h"
#include "sql/catalog/names/search_path.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/tables/tuning.h"

bool index_set_method(struct ddl *ddl, struct index *index, const PgQuery__IndexStmt *node)
{
    const char *name = node->access_method;
    size_t method = 0;
    while (method < ARRAY_COUNT(index_methods) && strcmp(index_methods[method].name, name) != 0) method++;
    if (method == ARRAY_COUNT(index_methods))
        return sql_fail(ddl->err, "0A000", "the index method \"%s\" is not supported", name);
    if (index_methods[method].extension != NULL &&
        extension_schema(&ddl->txn->names, index_methods[method].extension) == NULL)
        return sql_fail(ddl->err, "42704", "access method \"%s\" does not exist", name);
    index->method = method;
    if (method == INDEX_BTREE) return true;
    const char *lacking = node->unique ? "unique indexes" : NULL;
    if (node->n_index_params > 1 && (method == INDEX_HASH || (method >= INDEX_SPGIST && method != INDEX_BLOOM)))
        lacking = "multicolumn indexes";
    if (node->n_index_including_params != 0 && method != INDEX_GIST && method != INDEX_SPGIST)
        lacking = "included columns";
    for (size_t i = 0; i < node->n_index_params; i++)
        if (node->index_params[i]->index_elem->ordering != PG_QUERY__SORT_BY_DIR__SORTBY_DEFAULT ||
            node->index_params[i]->index_elem->nulls_ordering != PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_DEFAULT)
            lacking = "ASC/DESC or NULLS FIRST/LAST options";
    return lacking == NULL || sql_fail(ddl->err, "0A000", "access method \"%s\" does not support %s", name, lacking);
}

static bool class_exists(struct ddl *ddl, enum index_method method, const char *name)
{
    struct index_class class;
    for (size_t position = 0; index_class_next(ddl->arena, &position, &class);)
        if (class.method == method && strcmp(class.name, name) == 0)
            return class.extension == NULL || extension_schema(&ddl->txn->names, class.extension) != NULL;
    return false;
}

/* They tune summaries that Cairn does not keep. */
static bool is_option_of_class(enum index_method method, const char *name)
{
    if (method == INDEX_GIST) return strcmp(name, "siglen") == 0;
    return method == INDEX_BRIN && (strcmp(name, "n_distinct_per_range") == 0 ||
                                    strcmp(name, "false_positive_rate") == 0 || strcmp(name, "values_per_range") == 0);
}

bool index_check_class_name(struct ddl *ddl, enum index_method method, const PgQuery__IndexElem *element)
{
    if (element->n_opclass == 0) return true;
    PgQuery__RangeVar name = ddl_name_of(element->opclass, element->n_opclass);
    uint32_t namespace_oid = OID_NAMESPACE_CATALOG;
    struct index_class class;
    for (size_t position = 0; index_class_next(ddl->arena, &position, &class);) {
        if (class.method != method || class.extension == NULL || strcmp(class.name, name.relname) != 0) continue;
        const struct relation *extension = schema_find_extension(&ddl->txn->names, class.extension);
        namespace_oid = extension != NULL ? extension_schema_oid(extension) : 0;
        if (extension != NULL) break;
    }
    /* pg_opclass lists the classes of extensions in pg_catalog, so that pg_dump does not try to create them. */
    return strcmp(name.schemaname, "pg_catalog") == 0 ||
           search_path_reaches(&ddl->txn->names, name.schemaname, namespace_oid) ||
           sql_fail(ddl->err, "42704", "operator class \"%s%s%s\" does not exist for access method \"%s\"",
                    name.schemaname, *name.schemaname != 0 ? "." : "", name.relname, index_methods[method].name);
}

bool index_set_class(struct ddl *ddl, struct relation *table, const struct index *index, struct index_key *key,
                     const PgQuery__IndexElem *element)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    const char *method = index_methods[index->method].name, *name = key->operator_class;
    if (element != NULL && element->n_opclass != 0) name = string_of(element->opclass[element->n_opclass - 1]);
    for (size_t i = 0; element != NULL && i < element->n_opclassopts; i++) {
        const char *option = element->opclassopts[i]->def_elem->defname;
        if (!is_option_of_class(index->method, option))
            return sql_fail(ddl->err, "22023", "unrecognized parameter \"%s\"", option);
    }
    if (name == NULL && index->method == INDEX_IVFFLAT) name = "vector_l2_ops";
    struct index_class class;
    if (index_class_find(ddl->arena, index->method, key->type, name, &class) &&
        (class.extension == NULL || extension_schema(&ddl->txn->names, class.extension) != NULL)) {
        key->operator_class = class.is_default ? NULL : object_text(table, name);
        return ddl_lock_extension(ddl, class.extension);
    }
    if (name == NULL) {
        sql_error_set(ddl->err, "42704", "data type %s has no default operator class for access method \"%s\"",
                      type_format(&context, key->type, -1), method);
        return sql_hint(
            ddl->err,
            "You must specify an operator class for the index or define a default operator class for the data type.");
    }
    if (class_exists(ddl, index->method, name))
        return sql_fail(ddl->err, "42804", "operator class \"%s\" does not accept data type %s", name,
                        type_format(&context, key->type, -1));
    return sql_fail(ddl->err, "42704", "operator class \"%s\" does not exist for access method \"%s\"", name, method);
}

static bool is_short(uint32_t type)
{
    enum representation representation = type_representation(type);
    return type_length(type) > 0 || representation == REPR_NUMERIC || representation == REPR_RANGE ||
           type == TYPE_INET || type == TYPE_CIDR;
}

static bool may_have_extents(const struct index *index)
{
    return index->method == INDEX_GIST || index->method == INDEX_SPGIST || index->method == INDEX_BRIN;
}

/* A B-tree also serves ranges, order and joins, but the size of its keys is bounded, and that of these methods' is not. */
static void choose_plain_layout(struct index *index)
{
    bool has_extent = false, has_terms = false;
    index->inverted = index->method == INDEX_GIN || index->method == INDEX_BLOOM;
    for (struct index_key *key = index->keys; key < index->keys + index->key_count; key++) {
        bool is_scalar = term_kind_of(key->type, key->operator_class) == TERMS_SCALAR;
        key->form = FORM_PLAIN;
        index->inverted |= !is_short(key->type) || !is_scalar;
        has_extent |= type_has_extent(key->type);
        has_terms |= !is_scalar && !type_has_extent(key->type);
    }
    if (!has_extent || has_terms || !may_have_extents(index)) return;
    index->inverted = false;
    for (struct index_key *key = index->keys; key < index->keys + index->key_count; key++)
        key->form = type_has_extent(key->type) ? FORM_EXTENT : is_short(key->type) ? FORM_PLAIN : FORM_HASH;
}

static void choose_exclusion_layout(struct index *index, const struct constraint *exclusion)
{
    bool is_searched = false;
    for (size_t i = 0; i < index->key_count; i++) {
        struct index_key *key = &index->keys[exclusion_key_of(exclusion, i)];
        bool is_extent = may_have_extents(index) && type_has_extent(key->type) &&
                         strcmp(exclusion->operators[i], "<>") != 0;
        key->form = is_extent ? FORM_EXTENT : FORM_PLAIN;
        is_searched |= is_extent && !exclusion_is_equality(exclusion, i);
    }
    for (size_t i = 0; is_searched && i < index->key_count; i++) {
        struct index_key *key = &index->keys[exclusion_key_of(exclusion, i)];
        if (key->form == FORM_PLAIN && !exclusion_is_equality(exclusion, i)) key->form = FORM_OMITTED;
    }
}

void index_choose_layout(struct index *index, const struct constraint *exclusion)
{
    if (exclusion != NULL) choose_exclusion_layout(index, exclusion);
    else if (index_is_of_vectors(index)) index->inverted = false;
    else if (index->method != INDEX_BTREE) choose_plain_layout(index);
    index_choose_included(index);
}

void index_renew_layout(struct index *index, const struct constraint *exclusion)
{
    if (may_have_extents(index) || index_is_of_vectors(index)) index_choose_layout(index, exclusion);
    else index_choose_included(index);
}

/* What a key speeds up, if that is less than PostgreSQL's operator class does; else NULL. */
static const char *limit_of_key(const struct index *index, size_t position)
{
    const struct index_key *key = &index->keys[position];
    if (key->type == TYPE_PG_NODE_TREE || key->type == TYPE_ACLITEM) return "no condition"; /* not compared as stored */
    if (index->method == INDEX_BTREE) /* these two are not stored in the order of their operators */
        return key->type == TYPE_TSVECTOR || key->type == TYPE_TSQUERY ? "only equality" : NULL;
    enum term_kind kind = term_kind_of(key->type, key->operator_class);
    bool only_equality = index->method == INDEX_HASH || index->method == INDEX_BLOOM ||
                         (key->operator_class != NULL && strstr(key->operator_class, "_bloom_ops") != NULL);
    bool is_sorted = !index->inverted && key->form == FORM_PLAIN;
    bool has_more = type_has_extent(key->type) || type_representation(key->type) == REPR_RANGE;
    bool is_first = position == 0 || key->form == FORM_EXTENT; /* a search jumps over the keys before an extent */
    for (size_t k = 0; k < position; k++) is_first &= index->keys[k].form != FORM_EXTENT;
    if (key->form != FORM_EXTENT && (kind == TERMS_NONE || (kind == TERMS_LEXEMES && only_equality)))
        return "no condition";
    if (key->form != FORM_EXTENT && kind == TERMS_SCALAR && !only_equality && (has_more || !is_sorted))
        return "only equality";
    if (kind == TERMS_LTREE && !only_equality) return "only =, @> and <@";
    return index->inverted || is_first ? NULL : "only searches that also limit the keys before it";
}

void index_report_limits(struct ddl *ddl, const struct index *index)
{
    if (index_is_of_vectors(index)) return;
    for (size_t i = 0; i < index->key_count; i++) {
        const char *limit = limit_of_key(index, i);
        if (limit != NULL)
            sql_txn_notice(ddl->txn, "NOTICE", "00000",
                           "key %zu of index \"%s\" speeds up %s; other conditions read the table", i + 1, index->name,
                           limit);
    }
}

bool index_needs_extension(struct ddl *ddl, const struct index *index, const char *extension)
{
    struct index_class class;
    for (size_t i = 0; index->method != INDEX_BTREE && i < index->key_count; i++)
        if (index_class_of(ddl->arena, index, &index->keys[i], &class) && class.extension != NULL &&
            strcmp(class.extension, extension) == 0)
            return true;
    return false;
}

static bool is_option_of_method(const struct index *index, const char *name)
{
    if (index->method == INDEX_GIN)
        return strcmp(name, "fastupdate") == 0 || strcmp(name, "gin_pending_list_limit") == 0;
    if (index->method == INDEX_BRIN) return strcmp(name, "pages_per_range") == 0 || strcmp(name, "autosummarize") == 0;
    uint64_t column;
    if (index->method == INDEX_BLOOM)
        return strcmp(name, "length") == 0 ||
               (strncmp(name, "col", 3) == 0 && bytes_to_u64(bytes_str(name + 3), &column) && column >= 1 &&
                column <= INDEX_KEYS_MAX);
    if (index->method == INDEX_HNSW) return strcmp(name, "m") == 0 || strcmp(name, "ef_construction") == 0;
    if (index->method == INDEX_IVFFLAT) return strcmp(name, "lists") == 0;
    return index->method == INDEX_GIST && strcmp(name, "buffering") == 0;
}

/* Takes the option off the index, and adds it at the end unless `resets`. */
bool index_keep_option(struct ddl *ddl, struct relation *table, struct index *index, PgQuery__Node *const *option,
                       bool resets)
{
    const char *name = (*option)->def_elem->defname;
    bool is_known = is_option_of_method(index, name) || strcmp(name, "fillfactor") == 0 ||
                    strcmp(name, "deduplicate_items") == 0;
    return is_known ? tuning_keep_option(ddl, table, &index->options, (*option)->def_elem, resets)
                    : ddl_check_storage_options(ddl, option, 1);
}

/* ANALYZE takes samples of one size, so the target changes nothing, as for a table's column. */
static bool check_statistics_target(struct ddl *ddl, const struct index *index, const PgQuery__AlterTableCmd *command)
{
    size_t number = (size_t)command->num;
    if (number == 0) return sql_unsupported(ddl->err, "naming the column of an index instead of giving its number");
    if (command->def != NULL && command->def->integer->ival < -1)
        return sql_fail(ddl->err, "22023", "statistics target %d is too low", command->def->integer->ival);
    if (number > index->key_count + index->included_count)
        return sql_fail(ddl->err, "42703", "column number %zu of relation \"%s\" does not exist", number, index->name);
    return (number <= index->key_count && index->keys[number - 1].column < 0) ||
           sql_fail(ddl->err, "0A000", "cannot alter statistics on a non-expression column of index \"%s\"",
                    index->name);
}

bool alter_index(struct ddl *ddl, const PgQuery__AlterTableStmt *node)
{
    const struct relation *found;
    const char *name = node->relation->relname;
    const struct index *old = schema_find_index(&ddl->txn->names, node->relation->schemaname, name, &found);
    if (old == NULL) return node->missing_ok || sql_fail(ddl->err, "42P01", "relation \"%s\" does not exist", name);
    ptrdiff_t position = old - found->indexes;
    struct relation *table = ddl_check_owner(ddl, found) ? ddl_edit(ddl, found->oid) : NULL;
    if (table == NULL) return false;
    for (size_t i = 0; i < node->n_cmds; i++) {
        const PgQuery__AlterTableCmd *command = node->cmds[i]->alter_table_cmd;
        bool resets = command->subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_ResetRelOptions;
        if (command->subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_ChangeOwner) {
            if (!ddl_check_new_owner(ddl, command->newowner)) return false;
            continue; /* an index has its table's owner */
        }
        if (command->subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_SetTableSpace &&
            strcmp(command->name, "pg_default") == 0)
            continue;
        if (command->subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_SetStatistics) {
            if (!check_statistics_target(ddl, &table->indexes[position], command)) return false;
            continue;
        }
        if (!resets && command->subtype != PG_QUERY__ALTER_TABLE_TYPE__AT_SetRelOptions)
            return sql_unsupported(ddl->err, "this form of ALTER INDEX");
        for (size_t k = 0; k < command->def->list->n_items; k++) {
            PgQuery__Node *const *option = &command->def->list->items[k];
            if (strcmp((*option)->def_elem->defname, "cache") == 0) return sql_unsupported(ddl->err, "a cached index");
            if (!index_keep_option(ddl, table, &table->indexes[position], option, resets)) return false;
        }
    }
    return ddl_store(ddl, table);
}

/* index.c - CREATE INDEX, and the indexes of constraints.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/retake.h"
#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/indexes/operator_classes.h"
#include "sql/catalog/indexes/vector_index.h"
#include "sql/ddl/indexes/exclusion.h"
#include "sql/ddl/indexes/index_method.h"
#include "sql/ddl/partitions/descendant_waits.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/prove.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/types/collation.h"
#include "sql/storage/bulk/catch_up.h"

enum { ONLINE_ATTEMPTS_MAX = 30, TRIES_BESIDE = 3 };

struct index *index_append(struct ddl *ddl, struct relation *table)
{
    struct index *index = OBJECT_APPEND(table, table->indexes, table->index_count);
    if (!catalog_new_oid(ddl->txn, &index->oid, ddl->err)) return NULL;
    index->storage_id = index->oid;
    index->valid = true;
    return index;
}

static struct index_key *append_key(struct ddl *ddl, struct relation *table, struct index *index, int column,
                                    uint32_t type)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    if (index->key_count == INDEX_KEYS_MAX) {
        sql_error_set(ddl->err, "54011", "cannot use more than %d columns in an index", INDEX_KEYS_MAX);
    } else if (index->method == INDEX_BTREE && !type_is_ordered(type)) {
        sql_error_set(ddl->err, "42704", "data type %s has no default operator class for access method \"btree\"",
                      type_format(&context, type, -1));
    } else {
        struct index_key *key = OBJECT_APPEND(table, index->keys, index->key_count);
        *key = (struct index_key){.column = column, .type = type};
        return key;
    }
    return NULL;
}

bool index_add_column_key(struct ddl *ddl, struct relation *table, struct index *index, const char *column_name)
{
    int column = relation_find_column(table, column_name);
    if (column < 0) return sql_fail(ddl->err, "42703", "column \"%s\" does not exist", column_name);
    return append_key(ddl, table, index, column, table->columns[column].type) != NULL;
}

void index_choose_included(struct index *index)
{
    index->stores_included = index->included_count != 0 && !index->primary && !index->inverted &&
                             !index_is_of_elements(index);
}

bool index_add_included(struct ddl *ddl, struct relation *table, struct index *index, const char *column_name)
{
    int *column = OBJECT_APPEND(table, index->included, index->included_count);
    *column = relation_find_column(table, column_name);
    index_choose_included(index);
    return *column >= 0 || sql_fail(ddl->err, "42703", "column \"%s\" does not exist", column_name);
}

static const char *key_name(struct ddl *ddl, const struct relation *table, const struct index_key *key)
{
    if (key->column >= 0) return table->columns[key->column].name;
    const struct row_expression *expression;
    struct row_expression_options options = {.relation = table, .clause = "index expressions"};
    if (!row_expression_parse(ddl->txn, key->expression_sql, &options, ddl->arena, &expression, ddl->err))
        return "expr";
    const char *name = row_expression_describe(expression)->name;
    return name == NULL || strcmp(name, "?column?") == 0 ? "expr" : name;
}

const char *index_key_names(struct ddl *ddl, const struct relation *table, const struct index *index)
{
    const char **keys = ARENA_ARRAY(ddl->arena, const char *, index->key_count), *names = NULL;
    for (size_t i = 0; i < index->key_count; i++) {
        size_t repeats = 0;
        keys[i] = key_name(ddl, table, &index->keys[i]);
        for (size_t k = 0; k < i; k++) repeats += strcmp(keys[k], keys[i]) == 0;
        const char *name = repeats > 0 ? arena_printf(ddl->arena, "%s%zu", keys[i], repeats) : keys[i];
        names = i == 0 ? name : arena_printf(ddl->arena, "%s_%s", names, name);
    }
    for (size_t i = 0; i < index->included_count; i++)
        names = arena_printf(ddl->arena, "%s_%s", names, table->columns[index->included[i]].name);
    return names;
}

struct index_build {
    const struct relation *table;
    const struct index *index;
    enum { BUILD_LOCKED, BUILD_IN_BATCHES, BUILD_BESIDE } way;
    struct built_index *beside;
};

static bool run_build(struct ddl *ddl, struct index_build build)
{
    if (build.way == BUILD_LOCKED && index_has_no_entries(build.index) && !index_computes(build.index)) return true;
    if (build.way == BUILD_BESIDE)
        return storage_build_index_beside(ddl->txn, build.table, build.index, build.beside, ddl->err);
    return (build.way == BUILD_LOCKED ? storage_build_index : storage_build_index_online)(ddl->txn, build.table,
                                                                                          build.index, ddl->err);
}

bool index_build(struct ddl *ddl, const struct relation *table, const struct index *index)
{
    return run_build(ddl, (struct index_build){table, index, BUILD_LOCKED});
}

/* The rows are ordered by the primary key, so a table that gets one is rewritten. */
bool index_finish(struct ddl *ddl, struct relation *table)
{
    if (!index_prepare_sort_keys(ddl, table, &table->indexes[table->index_count - 1])) return false;
    struct index index = table->indexes[table->index_count - 1];
    bool has_rows = table->oid != ddl->empty_table;
    if (!index.primary)
        return ddl_store(ddl, table) && (!has_rows || index_build(ddl, table, &table->indexes[table->index_count - 1]));
    if (table->index_count > 1 && table->indexes[0].primary)
        return sql_fail(ddl->err, "42P16", "multiple primary keys for table \"%s\" are not allowed", table->name);
    memmove(table->indexes + 1, table->indexes, (table->index_count - 1) * sizeof index);
    index.storage_id = 0;
    table->indexes[0] = index;
    for (size_t i = 0; i < index.key_count; i++) table->columns[index.keys[i].column].not_null = true;
    return has_rows ? table_rewrite(ddl, table, NULL) : ddl_store(ddl, table);
}

static bool add_expression_key(struct ddl *ddl, struct relation *table, struct index *index, PgQuery__Node *expression)
{
    if (NODE_IS(expression, COLUMN_REF) && expression->column_ref->n_fields == 1 &&
        NODE_IS(expression->column_ref->fields[0], STRING))
        return index_add_column_key(ddl, table, index, string_of(expression->column_ref->fields[0]));
    const struct row_expression_description *description;
    const char *text;
    if (!expression_store(ddl, table, expression,
                          (struct row_expression_options){.relation = table, .clause = "index expressions"}, &text,
                          &description))
        return false;
    if (!description->immutable)
        return sql_fail(ddl->err, "42P17", "functions in index expression must be marked IMMUTABLE");
    struct index_key *key = append_key(ddl, table, index, -1,
                                       description->type == TYPE_UNKNOWN ? TYPE_TEXT : description->type);
    if (key != NULL) key->expression_sql = text;
    return key != NULL;
}

static bool add_key(struct ddl *ddl, struct relation *table, struct index *index, const PgQuery__IndexElem *element)
{
    if (element->expr != NULL ? !add_expression_key(ddl, table, index, element->expr)
                              : !index_add_column_key(ddl, table, index, element->name))
        return false;
    struct index_key *key = &index->keys[index->key_count - 1];
    if (!ddl_collation_named(ddl, element->collation, element->n_collation, key->type, &key->collation)) return false;
    key->descending = element->ordering == PG_QUERY__SORT_BY_DIR__SORTBY_DESC;
    key->nulls_first = element->nulls_ordering == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_FIRST ||
                       (key->descending && element->nulls_ordering != PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_LAST);
    if (!index_check_class_name(ddl, index->method, element)) return false;
    if (index->method != INDEX_BTREE) return index_set_class(ddl, table, index, key, element);
    if (element->n_opclassopts != 0) return sql_fail(ddl->err, "22023", "the operator class has no options");
    if (element->n_opclass == 0) return true;
    const char *name = string_of(element->opclass[element->n_opclass - 1]), *suffix = strchr(name, '_');
    struct index_class class;
    if ((suffix == NULL || (strcmp(suffix, "_ops") != 0 && strcmp(suffix, "_pattern_ops") != 0)) &&
        !index_class_find(ddl->arena, INDEX_BTREE, key->type, name, &class))
        return sql_fail(ddl->err, "42704", "operator class \"%s\" does not exist for access method \"btree\"", name);
    key->operator_class = object_text(table, name);
    return true;
}

static bool define_elements(struct ddl *ddl, struct index *index, const PgQuery__IndexStmt *node)
{
    bool fits = index->keys[0].column < 0 && type_is_array(index->keys[0].type) && !node->unique &&
                node->where_clause == NULL;
    for (size_t i = 1; i < index->key_count; i++) fits = fits && index->keys[i].column >= 0;
    index->keys[0].type = type_element(index->keys[0].type);
    return fits || sql_unsupported(ddl->err, INDEX_OF_ELEMENTS " in this kind of index");
}

bool index_define(struct ddl *ddl, struct relation *table, struct index *index, const PgQuery__IndexStmt *node)
{
    if (!index_set_method(ddl, index, node)) return false;
    index->unique = node->unique;
    index->nulls_not_distinct = node->nulls_not_distinct;
    for (size_t i = 0; i < node->n_index_params; i++)
        if (!add_key(ddl, table, index, node->index_params[i]->index_elem)) return false;
    if (index_is_of_elements(index) && !define_elements(ddl, index, node)) return false;
    for (size_t i = 0; i < node->n_index_including_params; i++)
        if (!index_add_included(ddl, table, index, node->index_including_params[i]->index_elem->name)) return false;
    if (node->where_clause != NULL) {
        const struct row_expression_description *description;
        struct row_expression_options options = {table, "index predicates", TYPE_BOOL, -1, NULL};
        if (!expression_store(ddl, table, node->where_clause, options, &index->predicate_sql, &description))
            return false;
        if (!description->immutable)
            return sql_fail(ddl->err, "42P17", "functions in index predicate must be marked IMMUTABLE");
    }
    const char *name = *node->idxname != 0 ? node->idxname
                                           : ddl_choose_name(ddl, table->namespace_oid, table->name,
                                                             index_key_names(ddl, table, index), "idx");
    index->name = object_text(table, name);
    if (!node->isconstraint) {
        index_choose_layout(index, NULL);
        index_report_limits(ddl, index);
    }
    return index_apply_options(ddl, table, index, node->options, node->n_options) && placement_check(ddl, table);
}

/* ---- statements that are several transactions ---- */

bool ddl_abort_step(struct ddl *ddl)
{
    struct sql_txn *txn = ddl->txn;
    txn->run->stale = false;
    txn_abort(txn->data);
    return sql_txn_restart(txn, ddl->err);
}

/* The session can't repeat a statement that has committed, so each step repeats itself. */
bool ddl_commit_step(struct ddl *ddl, bool (*step)(struct ddl *ddl, void *ctx), void *ctx)
{
    struct sql_txn *txn = ddl->txn;
    data_set_patient(txn->data, true); /* a failure would leave the earlier steps behind */
    data_set_patient(txn->side, true);
    for (struct retry retry = {.attempts_max = ONLINE_ATTEMPTS_MAX};;) {
        prove_forget(ddl);
        bool ok = catalog_refresh(txn, ddl->err) && step(ddl, ctx) && prove_changes(ddl) &&
                  sql_txn_restart(txn, ddl->err);
        prove_forget(ddl);
        if (ok) return true;
        /* A step whose outcome is unknown may have committed, and must not run again. */
        if (sql_error_class(ddl->err) != ERROR_CONFLICT || !ddl_abort_step(ddl) ||
            !sql_txn_retry(txn, &retry, RETRY_CONFLICT, ddl->err))
            return false;
    }
}

static const struct index *find_built(struct ddl *ddl, uint32_t index_oid, const struct relation **out_table)
{
    const struct index *index = schema_index(&ddl->txn->names, index_oid, out_table);
    if (index == NULL) sql_error_set(ddl->err, "42704", "the index was dropped while it was built");
    return index;
}

struct filling {
    uint32_t index_oid;
    bool makes_valid;
    unsigned tries_beside; /* that are left. Batches are slower, but need no hold and keep up with any writers */
};

static bool fill(struct ddl *ddl, void *ctx)
{
    struct filling *filling = ctx;
    const struct relation *current;
    const struct index *index = find_built(ddl, filling->index_oid, &current);
    bool beside = false;
    if (index == NULL) return false;
    if (index->valid) return true; /* REINDEX has come between */
    if (filling->tries_beside != 0 && !storage_suits_build_beside(ddl->txn, current, index, &beside, ddl->err))
        return false;
    struct built_index built = {index->storage_id};
    bool ok = run_build(ddl, (struct index_build){current, index, beside ? BUILD_BESIDE : BUILD_IN_BATCHES, &built});
    filling->tries_beside = beside && !built.hopeless ? filling->tries_beside - 1 : 0;
    if (!ok || !beside) return ok;
    struct relation *table = ddl_edit(ddl, current->oid);
    if (table == NULL) return false;
    table->indexes[index - current->indexes].storage_id = built.storage_id;
    table->indexes[index - current->indexes].valid = filling->makes_valid;
    return ddl_store(ddl, table);
}

bool index_fill_online(struct ddl *ddl, uint32_t index_oid)
{
    return ddl_commit_step(ddl, fill, &(struct filling){index_oid, false, TRIES_BESIDE});
}

static bool mark_valid(struct ddl *ddl, void *index_oid)
{
    const struct relation *current;
    const struct index *index = find_built(ddl, *(uint32_t *)index_oid, &current);
    if (index == NULL || index->valid) return index != NULL;
    struct relation *table = ddl_edit(ddl, current->oid);
    if (table == NULL) return false;
    table->indexes[index - current->indexes].valid = true;
    return ddl_store(ddl, table);
}

/* Once the first transaction has committed, the guards let no writer commit that does not keep the index up. As in
 * PostgreSQL, a failure after that leaves an index that is not valid, for the user to drop or to rebuild. */
static bool create_online(struct ddl *ddl, struct relation *table, struct index *index)
{
    uint32_t oid = index->oid;
    index->valid = false;
    return index_prepare_sort_keys(ddl, table, index) && ddl_store(ddl, table) && sql_txn_restart(ddl->txn, ddl->err) &&
           ddl_commit_step(ddl, fill, &(struct filling){oid, true, TRIES_BESIDE}) &&
           ddl_commit_step(ddl, mark_valid, &oid);
}

bool create_index(struct ddl *ddl, const PgQuery__IndexStmt *node)
{
    const struct relation *found;
    if (node->concurrent && !sql_txn_check_alone(ddl->txn, "CREATE INDEX CONCURRENTLY", ddl->err)) return false;
    ddl->txn->run->is_concurrent = node->concurrent;
    if (!table_check_placement(ddl, node->table_space, "")) return false;
    if (!ddl_find(ddl, node->relation, 0, false, &found)) return false;
    if (found->kind != OBJECT_TABLE) return sql_fail(ddl->err, "42809", "\"%s\" is not a table", found->name);
    if (!(node->relation->inh ? partitions_check_nothing_pending : ddl_check_nothing_pending)(ddl, found,
                                                                                              "CREATE INDEX"))
        return false;
    if (node->unique && found->continuous.state_id != 0)
        return sql_unsupported(ddl->err, "a unique index on a continuous view");
    if (node->concurrent && relation_is_partitioned(found))
        return sql_fail(ddl->err, "0A000", "cannot create index on partitioned table \"%s\" concurrently", found->name);
    if (node->if_not_exists && ddl_already_there(ddl, found->namespace_oid, node->idxname)) return true;
    if (node->relation->inh && relation_is_partitioned(found) &&
        !descendants_await_large_commits(ddl->txn, found, ddl->err))
        return false;
    struct relation *table = ddl_edit(ddl, found->oid);
    struct index *index = table != NULL ? index_append(ddl, table) : NULL;
    if (index == NULL || !index_define(ddl, table, index, node)) return false;
    return node->concurrent ? create_online(ddl, table, index)
                            : index_finish(ddl, table) && partitions_follow(ddl, table->oid, node->relation->inh);
}

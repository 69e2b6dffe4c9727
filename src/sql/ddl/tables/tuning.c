/* tuning.c - storage parameters, UNLOGGED and CLUSTER.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/tables/tuning.h"

#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/partitions/ageing_ddl.h"
#include "sql/ddl/rights/owners.h"

#define COMMAND(kind) PG_QUERY__ALTER_TABLE_TYPE__AT_##kind

enum { OPTIONS_BYTES_MAX = 4096 };

bool tuning_keep_option(struct ddl *ddl, struct relation *owner, const char **list, const PgQuery__DefElem *option,
                        bool resets)
{
    const char *name = option->defname, *kept = "";
    const char *value = option->arg != NULL ? option_text(option, ddl->arena) : "true";
    uint64_t percent;
    if (resets && option->arg != NULL)
        return sql_fail(ddl->err, "42601", "RESET must not include values for parameters");
    if (value == NULL || *value == '\0' || strlen(value) > NAME_BYTES_MAX || strpbrk(value, ",='\\") != NULL ||
        strpbrk(name, ",=") != NULL ||
        (!resets && strcmp(name, "fillfactor") == 0 &&
         (!bytes_to_u64(bytes_str(value), &percent) || percent < 10 || percent > 100)))
        return sql_fail(ddl->err, "22023", "invalid value for option \"%s\"", name);
    const char *prefix = arena_printf(ddl->arena, "%s=", name);
    for (char *rest = *list != NULL ? arena_strdup(ddl->arena, *list) : NULL; rest != NULL;) {
        const char *old = strsep(&rest, ",");
        if (strncmp(old, prefix, strlen(prefix)) != 0) kept = arena_printf(ddl->arena, "%s,%s", kept, old);
    }
    if (!resets) kept = arena_printf(ddl->arena, "%s,%s%s", kept, prefix, value);
    *list = *kept != '\0' ? object_text(owner, kept + 1) : NULL;
    return strlen(kept) <= OPTIONS_BYTES_MAX || sql_fail(ddl->err, "54000", "there are too many storage parameters");
}

bool tuning_has_options(PgQuery__Node *const *options, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        if (*option->defnamespace == 0 && !placement_is_asked(options + i, 1) && !ageing_is_asked(options + i, 1) &&
            strcmp(option->defname, "cache") != 0 && strcmp(option->defname, "oids") != 0)
            return true;
    }
    return false;
}

bool tuning_set_options(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count,
                        bool resets)
{
    for (size_t i = 0; i < count; i++)
        if (tuning_has_options(options + i, 1) &&
            !tuning_keep_option(ddl, table, &table->options, options[i]->def_elem, resets))
            return false;
    return true;
}

void tuning_set_persistence(struct relation *object, const PgQuery__RangeVar *name)
{
    object->unlogged = name->relpersistence[0] == 'u';
}

static struct index *find_index(struct ddl *ddl, const struct relation *table, const char *name)
{
    for (size_t i = 0; i < table->index_count; i++)
        if (strcmp(table->indexes[i].name, name) == 0) return &table->indexes[i];
    if (schema_view_find(ddl->txn->names.view, table->namespace_oid, name) != NULL)
        sql_error_set(ddl->err, "42809", "\"%s\" is not an index for table \"%s\"", name, table->name);
    else sql_error_set(ddl->err, "42704", "index \"%s\" for table \"%s\" does not exist", name, table->name);
    return NULL;
}

/* An empty name takes the mark off. */
static bool mark_clustered(struct ddl *ddl, struct relation *table, const char *name)
{
    const struct index *index = *name != 0 ? find_index(ddl, table, name) : NULL;
    if (*name != 0 && index == NULL) return false;
    if (relation_is_partitioned(table))
        return sql_fail(ddl->err, "0A000", "cannot mark index clustered in partitioned table");
    if (index != NULL && (index->predicate_sql != NULL || !index->valid ||
                          (index->method != INDEX_BTREE && index->method != INDEX_GIST)))
        return sql_fail(ddl->err, "0A000", "cannot cluster on index \"%s\"", name);
    for (size_t i = 0; i < table->index_count; i++)
        table->indexes[i].clustered = strcmp(table->indexes[i].name, name) == 0;
    return true;
}

bool tuning_handles(const PgQuery__AlterTableCmd *command)
{
    return command->subtype == COMMAND(SetLogged) || command->subtype == COMMAND(SetUnLogged) ||
           command->subtype == COMMAND(ClusterOn) || command->subtype == COMMAND(DropCluster);
}

bool tuning_alter(struct ddl *ddl, struct relation *table, const PgQuery__AlterTableCmd *command)
{
    bool ok = true;
    if (command->subtype == COMMAND(ClusterOn) || command->subtype == COMMAND(DropCluster))
        ok = mark_clustered(ddl, table, command->name);
    else if (table->temporary)
        return sql_fail(ddl->err, "42P16", "cannot change logged status of \"%s\" because it is temporary",
                        table->name);
    else table->unlogged = command->subtype == COMMAND(SetUnLogged);
    if (!ok) return false;
    bool sets_logging = command->subtype == COMMAND(SetLogged) || command->subtype == COMMAND(SetUnLogged);
    for (size_t i = 0; sets_logging && i < table->column_count; i++) {
        const struct relation *owned = owned_sequence(ddl, table->oid, table->columns[i].number);
        struct relation *sequence = owned != NULL ? ddl_edit(ddl, owned->oid) : NULL;
        if (owned != NULL && (sequence == NULL || !tuning_alter(ddl, sequence, command))) return false;
    }
    return ddl_store(ddl, table);
}

bool tuning_cluster(struct ddl *ddl, const PgQuery__ClusterStmt *node)
{
    const struct relation *found;
    if (node->relation == NULL) return sql_txn_check_alone(ddl->txn, "CLUSTER", ddl->err);
    if (!ddl_find_maintained(ddl, node->relation, 0, &found)) return false;
    if (found->kind != OBJECT_TABLE) return sql_fail(ddl->err, "42809", "\"%s\" is not a table", found->name);
    if (ddl->txn->settings->locks_as_postgresql && !catalog_lock_to_maintain(ddl->txn, found, ddl->err)) return false;
    for (size_t i = 0; i < found->index_count; i++)
        if (found->indexes[i].clustered &&
            (*node->indexname == 0 || strcmp(found->indexes[i].name, node->indexname) == 0))
            return true;
    if (*node->indexname == 0)
        return sql_fail(ddl->err, "42704", "there is no previously clustered index for table \"%s\"", found->name);
    if (relation_is_partitioned(found)) return find_index(ddl, found, node->indexname) != NULL;
    struct relation *table = ddl_edit(ddl, found->oid);
    return table != NULL && mark_clustered(ddl, table, node->indexname) && ddl_store(ddl, table);
}

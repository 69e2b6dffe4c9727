/* ageing_steps.c - see ageing_steps.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/partitions/ageing_steps.h"

#include <stdio.h>

#include "scalar/value/scalar.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/partitions/partition_directory.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/storage/bulk/take_over.h"

static const char *bound_text(struct ddl *ddl, uint32_t type, struct period period)
{
    static const struct sql_context in_utc;
    struct buf text = {0};
    buf_put_text(&text, "FOR VALUES FROM ('");
    datetime_format(&in_utc, type, value_of_key(type, period.lo), false, &text);
    buf_put_text(&text, "') TO ('");
    datetime_format(&in_utc, type, value_of_key(type, period.hi), false, &text);
    buf_put_text(&text, "')");
    const char *result = arena_string(ddl->arena, buf_view(&text));
    buf_deinit(&text);
    return result;
}

/* Default privileges go by the name of the user who creates an object. */
static struct relation *new_table_of_owner(struct ddl *ddl, const struct relation *parent, const char *name)
{
    struct sql_names *names = &ddl->txn->names;
    char user[sizeof names->user];
    memcpy(user, names->user, sizeof user);
    if (parent->owner != NULL) snprintf(names->user, sizeof names->user, "%s", parent->owner);
    struct relation *table = ddl_new(ddl, OBJECT_TABLE, parent->namespace_oid, name);
    memcpy(names->user, user, sizeof user);
    if (table != NULL) object_take_owner_of(table, parent);
    return table;
}

static bool take_from_default(struct ddl *ddl, uint32_t parent_oid, uint32_t oid)
{
    const struct relation *from = partition_directory_of(&ddl->txn->names, ddl_object(ddl, parent_oid))->fallback;
    if (from == NULL || relation_is_partitioned(from)) return true; /* the last step of DDL tests its rows */
    uint32_t from_oid = from->oid;
    return ddl_touch(ddl, from_oid) &&
           partition_take_over(ddl->txn, ddl_object(ddl, from_oid), ddl_object(ddl, oid), ddl->err);
}

bool ageing_add_partition(struct ddl *ddl, uint32_t parent_oid, struct period period)
{
    const struct relation *parent = ddl_object(ddl, parent_oid);
    struct time_scale scale = ageing_partition_scale(parent);
    char label[PERIOD_LABEL_BYTES];
    period_label(&scale, parent->ageing->every, period.lo, label);
    const char *name = ddl_choose_name(ddl, parent->namespace_oid, parent->name, NULL, label);
    struct relation *table = new_table_of_owner(ddl, parent, name);
    if (table == NULL) return false;
    for (size_t i = 0; i < parent->column_count; i++)
        if (column_copy_from_parent(ddl, table, &parent->columns[i]) == NULL) return false;
    table->partitioning = ARENA_NEW(object_arena(table), struct partitioning);
    table->partitioning->is_automatic = true;
    if (parent->replica_identity != 'i') table->replica_identity = parent->replica_identity;
    uint32_t empty_table = ddl->empty_table;
    ddl->empty_table = table->oid;
    bool ok = ddl_store(ddl, table) &&
              partition_attach_as(ddl, table->oid, parent_oid, bound_text(ddl, scale.type, period)) &&
              placement_inherit(ddl, table->oid);
    ddl->empty_table = empty_table;
    return ok && take_from_default(ddl, parent_oid, table->oid);
}

struct step {
    uint32_t oid;
    int64_t key;
    struct clock_leap leap;
};

static bool make(struct ddl *ddl, void *ctx)
{
    const struct step *step = ctx;
    const struct relation *parent = ddl_object(ddl, step->oid);
    struct period gap;
    if (parent == NULL || !table_makes_partitions(parent) ||
        !ageing_find_gap(&ddl->txn->names, parent, step->key, &gap))
        return true;
    /* The lock fails as stale if the parent has changed since the gap was found. */
    return catalog_lock_beside_writers(ddl->txn, parent, ddl->err) && ageing_add_partition(ddl, parent->oid, gap);
}

static bool drop(struct ddl *ddl, void *ctx)
{
    const struct step *step = ctx;
    const struct relation *partition = ddl_object(ddl, step->oid);
    const struct relation *parent = partition != NULL ? partition_parent(&ddl->txn->names, partition) : NULL;
    if (parent == NULL || parent->ageing == NULL || ageing_pause_of(ddl->txn, parent) != AGEING_RUNS ||
        ageing_drop_time(parent, partition) > ageing_removal_time(parent, sql_txn_clock_us(ddl->txn), step->leap))
        return true;
    return catalog_lock_beside_writers(ddl->txn, parent, ddl->err) && drop_object(ddl, partition->oid);
}

bool ageing_make_partition(struct sql_txn *txn, uint32_t parent_oid, int64_t key, struct sql_error *err)
{
    return ddl_run_step(txn, make, &(struct step){parent_oid, key}, err);
}

bool ageing_drop_partition(struct sql_txn *txn, uint32_t oid, struct clock_leap leap, struct sql_error *err)
{
    return ddl_run_step(txn, drop, &(struct step){oid, .leap = leap}, err);
}

/* snapshot_schema.c - see snapshot_schema.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every commit of DDL writes the version key, so that key's version at the snapshot names the view. Mostly the transaction or its
 * shard still has that view, and one read is all that it costs. */
#include "sql/catalog/snapshot_schema.h"

#include "base/mem.h"
#include "data/txn/writers.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/catalog/schema_log.h"

/* ---- the view ---- */

static struct snapshot_schema *schema_of(struct sql_txn *txn)
{
    if (txn->catalog.snapshot == NULL) txn->catalog.snapshot = mem_zalloc(sizeof *txn->catalog.snapshot);
    return txn->catalog.snapshot;
}

static void set_view(struct snapshot_schema *schema, struct schema_view *view, uint64_t version)
{
    schema_view_ref(view);
    schema_view_unref(schema->view);
    schema->view = view;
    schema->version = version;
    schema->snapshot = schema->compared_version = 0;
    buf_clear(&schema->earlier);
}

void snapshot_schema_guess(struct sql_txn *txn)
{
    if (txn->database->view != NULL) set_view(schema_of(txn), txn->database->view, txn->database->version);
}

/* It reads in a session of its own, since the transaction's would show its own DDL, and would validate the read. */
static bool read_version(struct sql_txn *txn, hlc_t snapshot, uint64_t *out, struct sql_error *err)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_VERSION, 0);
    struct data_value stored = {0};
    struct data_session *past = data_session_fork(txn->side);
    data_see(past, snapshot); /* it may be ahead of this node's clock */
    txn_begin(past, (struct txn_options){.as_of = snapshot});
    enum status st = data_get(past, txn->database->table, &key, 1, DATA_NO_LOCK, 0, &stored, &txn->data_error);
    *out = stored.version;
    data_session_close(past);
    return sql_txn_ok(txn, st, err);
}

static bool load_for_shard(struct sql_txn *txn, hlc_t snapshot, uint64_t version, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    struct schema_view *view;
    if (database->earlier_view != NULL && database->earlier_version == version) return true;
    if (!schema_view_at(txn, database->view, snapshot, &view, err)) return false;
    schema_view_unref(database->earlier_view);
    database->earlier_view = view;
    database->earlier_version = version;
    return true;
}

bool snapshot_schema_load(struct sql_txn *txn, struct sql_error *err)
{
    struct snapshot_schema *schema = schema_of(txn);
    hlc_t snapshot = txn_snapshot_time(txn->data);
    uint64_t version;
    ASSERT(snapshot != 0);
    if (schema->snapshot == snapshot) return true;
    if (!read_version(txn, snapshot, &version, err)) return false;
    if (schema->view == NULL || schema->version != version) {
        if (!load_for_shard(txn, snapshot, version, err)) return false;
        set_view(schema, txn->database->earlier_view, version);
    }
    schema->snapshot = snapshot;
    buf_clear(&schema->earlier);
    return true;
}

void snapshot_schema_forget(struct sql_txn *txn)
{
    struct snapshot_schema *schema = txn->catalog.snapshot;
    uint64_t oid;
    void *object;
    if (schema == NULL) return;
    for (size_t at = 0; map_each(&schema->read, &at, &oid, &object);) object_unref(object);
    map_deinit(&schema->read);
    map_deinit(&schema->unread);
    buf_deinit(&schema->earlier);
    later_grants_deinit(&schema->dropped);
    schema_view_unref(schema->view);
    mem_free(schema);
    txn->catalog.snapshot = NULL;
}

/* ---- pinning it ---- */

static bool is_materialized(const struct relation *object)
{
    return relation_shown_kind(object) == OBJECT_MATERIALIZED_VIEW;
}

static bool compare_with_newest(struct sql_txn *txn, struct snapshot_schema *schema, struct sql_error *err)
{
    if (schema->compared_version == txn->catalog.version) return true;
    buf_clear(&schema->dropped.wanted);
    for (const struct relation *then = schema_view_next(schema->view, 0); then != NULL;
         then = schema_view_next(schema->view, then->oid)) {
        const struct relation *now = schema_view_object(txn->catalog.base, then->oid);
        if (!sql_txn_poll(txn, err)) return false;
        if (then->temporary || (now != NULL && now->version == then->version)) continue;
        schema->code_has_changed |= then->kind == OBJECT_ROUTINE || then->kind == OBJECT_VIEW ||
                                    (now == NULL && is_materialized(then));
        schema->types_have_changed |= then->kind == OBJECT_ENUM || then->kind == OBJECT_COMPOSITE;
        if (now == NULL && later_grants_form(&schema->dropped, then->oid) == NULL)
            later_grants_want(&schema->dropped, then->oid);
    }
    schema->compared_version = txn->catalog.version;
    return true;
}

static bool read_last_forms(struct sql_txn *txn, struct snapshot_schema *schema, struct sql_error *err)
{
    if (schema->dropped.wanted.n == 0 || !privileges_are_enforced(txn)) return true;
    enum status st = later_grants_read(&schema->dropped, txn->side, txn->database->table, schema->snapshot,
                                       &txn->data_error);
    if (st != ST_OK) schema->compared_version = 0; /* the list is gone, and has to be made again */
    return sql_txn_ok(txn, st, err);
}

/* Such rows may lie in storage, have columns or hold labels that the snapshot's definitions do not know. A partitioned table has no
 * rows, and whatever changes its columns changes its partitions too. But its list decides what a default partition takes. */
static bool may_have_written_by_newer(const struct sql_txn *txn, const struct snapshot_schema *schema)
{
    const struct catalog_session *catalog = &txn->catalog;
    bool has_newer_parent = false, has_default = false;
    for (size_t i = 0; txn_has_written(txn->data) && i < BUF_COUNT(catalog->guarded, uint32_t); i++) {
        const struct relation *table = schema_view_object(catalog->base, BUF_ITEMS(catalog->guarded, uint32_t)[i]);
        if (table == NULL || table->kind != OBJECT_TABLE) continue;
        const struct relation *then = schema_view_object(schema->view, table->oid);
        bool is_newer = table->version > schema->snapshot;
        if (is_newer && (then == NULL || !relation_is_partitioned(table) || table->partitioning->by_region ||
                         partition_parent_oid(table) != 0 || partition_parent_oid(then) != 0))
            return true;
        has_newer_parent |= is_newer;
        has_default |= partition_parent_oid(table) != 0 && table->partitioning->bound.is_default;
        for (size_t k = 0; schema->types_have_changed && k < table->column_count; k++)
            if (table->columns[k].type >= TYPE_FIRST_USER) return true;
    }
    return has_newer_parent && has_default;
}

bool snapshot_pin(struct sql_txn *txn, bool is_administrator, struct sql_error *err)
{
    struct snapshot_schema *schema = schema_of(txn);
    schema->is_administrators = is_administrator;
    if (txn->catalog.changes.n != 0) return true;
    if (!snapshot_schema_load(txn, err) || !compare_with_newest(txn, schema, err) || !read_last_forms(txn, schema, err))
        return false;
    if (!may_have_written_by_newer(txn, schema)) catalog_pin(txn, schema->view);
    return true;
}

/* ---- rights ---- */

const struct relation *snapshot_last_form(const struct sql_txn *txn, const struct relation *object)
{
    const struct relation *last = schema_view_object(txn->catalog.base, object->oid);
    if (last == NULL) last = later_grants_form(&txn->catalog.snapshot->dropped, object->oid);
    return last != NULL && last->kind == object->kind ? last : object;
}

static bool texts_differ(const char *a, const char *b) { return a != NULL && b != NULL ? strcmp(a, b) != 0 : a != b; }

bool definition_shows_more(const struct relation *then, const struct relation *now)
{
    for (size_t i = 0; i < then->column_count; i++)
        if (relation_column_by_number(now, then->columns[i].number) < 0) return true;
    return (then->kind == OBJECT_TABLE && then->storage_id != now->storage_id) || then->routine != NULL ||
           texts_differ(then->view_sql, now->view_sql);
}

/* It goes by the version, since the same text may name other columns and tables once those have been renamed. */
bool snapshot_may_run(const struct sql_txn *txn, const struct relation *object)
{
    if (snapshot_may_run_all(txn) || object->oid < OID_FIRST_USER) return true;
    const struct relation *now = schema_view_object(txn->catalog.base, object->oid);
    if (is_materialized(object)) return now != NULL; /* its query changes only by a drop; a refresh replaces data */
    if (object->kind != OBJECT_VIEW && object->kind != OBJECT_ROUTINE) return true;
    return now != NULL && now->version == object->version;
}

bool snapshot_may_run_all(const struct sql_txn *txn)
{
    return txn->catalog.snapshot->is_administrators || !txn->catalog.snapshot->code_has_changed;
}

/* Inside SECURITY DEFINER, the owner's grant on the child would pass its rows to a caller who has none. */
static bool may_read_by_name(struct sql_txn *txn, const struct relation *child)
{
    struct sql_error ignored;
    return !txn->identity.rules.is_lent && privileges_check_schema_of(txn, child, &ignored) &&
           privileges_check_relation(txn, child, MAY_READ, &ignored);
}

static bool keeps_parents(const struct sql_txn *txn, const struct relation *child)
{
    const struct relation *last = snapshot_last_form(txn, child);
    for (size_t i = 0; i < child->inherits.count; i++)
        if (!oid_list_has(last->inherits, child->inherits.items[i])) return false;
    return partition_parent_oid(child) == partition_parent_oid(last);
}

static bool may_read_partitions(struct sql_txn *txn, const struct relation *table)
{
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition == NULL) continue;
        if (!keeps_parents(txn, partition) && !may_read_by_name(txn, partition)) return false;
        if (!may_read_partitions(txn, partition)) return false;
    }
    return true;
}

bool snapshot_may_read_children(struct sql_txn *txn, const struct relation *table)
{
    if (txn->catalog.snapshot->is_administrators) return true;
    if (table->heirs.count == 0) return may_read_partitions(txn, table);
    struct oid_list family = table_family(&txn->names, &txn->arena, table);
    for (size_t i = 1; i < family.count; i++) {
        const struct relation *heir = schema_object(&txn->names, family.items[i]);
        if (!keeps_parents(txn, heir) && !may_read_by_name(txn, heir)) return false;
    }
    return true;
}

/* Whoever changes a policy stores its table again. */
bool snapshot_has_newest_policies(struct sql_txn *txn, const struct relation *table)
{
    const struct relation *last = snapshot_last_form(txn, table);
    if (table->row_security != last->row_security) return false;
    if (!table->row_security) return true;
    if (table->forces_row_security != last->forces_row_security || txn->catalog.snapshot->code_has_changed)
        return false;
    if (table->version == last->version) return true;
    struct sql_names earlier = {.view = txn->names.view}, newest = {.view = txn->catalog.base};
    for (uint32_t earlier_at = 0, newest_at = 0;;) {
        const struct relation *then = policy_next(&earlier, table, &earlier_at),
                              *now = policy_next(&newest, table, &newest_at);
        if (then == NULL || now == NULL) return then == now;
        if (then->oid != now->oid || then->version != now->version) return false;
    }
}

/* ---- SERIALIZABLE ---- */

bool definitions_agree(const struct relation *then, const struct relation *now)
{
    for (size_t i = 0; i < now->column_count; i++) {
        int position = relation_find_column(then, now->columns[i].name);
        if (position >= 0 && then->columns[position].number != now->columns[i].number) return false;
    }
    return then->placement.kind == now->placement.kind && placement_is_same(&then->placement, &now->placement) &&
           then->cache_id == now->cache_id;
}

static bool has_index_storage(const struct relation *table, uint32_t storage_id)
{
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].storage_id == storage_id) return true;
    return false;
}

/* Whether a writer with the definition `now` changes keys that a reader with `then` validates. */
static bool has_same_keys(const struct sql_txn *txn, const struct relation *then, const struct relation *now)
{
    bool is_same = now != NULL && definitions_agree(then, now) && then->storage_id == now->storage_id &&
                   then->namespace_oid == now->namespace_oid && strcmp(then->name, now->name) == 0 &&
                   !texts_differ(then->view_sql, now->view_sql) && partition_count(then) == partition_count(now) &&
                   then->heirs.count == now->heirs.count;
    for (size_t i = 0; is_same && i < partition_count(then); i++)
        is_same = then->partitioning->partitions[i] == now->partitioning->partitions[i];
    for (size_t i = 0; is_same && i < then->heirs.count; i++) is_same = then->heirs.items[i] == now->heirs.items[i];
    for (size_t i = 0; is_same && i < then->index_count; i++)
        is_same = !then->indexes[i].valid || has_index_storage(now, then->indexes[i].storage_id) ||
                  map_get(&txn->catalog.snapshot->unread, then->indexes[i].storage_id) != NULL;
    return is_same;
}

void snapshot_note_definition(struct sql_txn *txn, const struct relation *object)
{
    if (txn->settings->isolation != SQL_SERIALIZABLE || txn->historic || object->oid < OID_FIRST_USER) return;
    struct map *read = &schema_of(txn)->read;
    if (map_get(read, object->oid) == NULL) map_set(read, object->oid, (void *)object_ref(object));
}

void snapshot_note_unread_index(struct sql_txn *txn, const struct index *index)
{
    map_set(&schema_of(txn)->unread, index->storage_id, txn);
}

static bool validate_definition(struct sql_txn *txn, const struct relation *then, struct sql_error *err)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_OBJECT, then->oid);
    struct data_value stored;
    enum status st = data_get(txn->data, txn->database->table, &key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_VALIDATE,
                              &stored, &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    if (stored.version == then->version) return true;
    const struct relation *committed = schema_view_object(txn->catalog.base, then->oid);
    if (committed != schema_view_object(txn->names.view, then->oid)) /* the transaction has locked and changed it */
        return has_same_keys(txn, then, committed) || sql_txn_stale(txn, err);
    const struct relation *now = stored.found ? object_decode(stored.value) : NULL;
    bool holds = has_same_keys(txn, then, now);
    object_unref(now);
    return holds || sql_txn_stale(txn, err);
}

bool snapshot_validate_definitions(struct sql_txn *txn, struct sql_error *err)
{
    uint64_t oid;
    void *then;
    ASSERT(txn->catalog.pinned == NULL);
    if (txn->catalog.snapshot == NULL || !txn_has_written(txn->data)) return true;
    for (size_t at = 0; map_each(&txn->catalog.snapshot->read, &at, &oid, &then);)
        if (!validate_definition(txn, then, err)) return false;
    return true;
}

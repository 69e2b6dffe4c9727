/* placed.c - the keys of rows that lie in a Cairn table of their own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rest of storage knows a row's key as its storage id, then a head if the table is hashed, then the primary key. As it
 * is stored, the storage id comes last, so that partition boundaries outlast a TRUNCATE and agree between tables. A table
 * with a home keeps its keys as the database's table would. */
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/storage/rows/outdated_index.h"
#include "sql/storage/storage_internal.h"

static void note_placed(struct sql_runtime *runtime, uint32_t storage_id, uint32_t table, bool rotated)
{
    uint8_t prefix[PREFIX_BYTES];
    put_be32(prefix, storage_id);
    struct placed_storage placed = {storage_id, table, rotated};
    if (placed_storage_of(runtime, bytes_of(prefix, sizeof prefix)) == NULL)
        buf_put(&runtime_storage(runtime)->placed, &placed, sizeof placed);
}

static void note_storage(struct sql_runtime *runtime, const struct relation *relation, uint32_t table)
{
    bool rotated = placement_rotates_keys(&relation->placement);
    note_placed(runtime, relation->storage_id, table, rotated);
    for (size_t i = 0; i < relation->index_count; i++)
        if (rotated ? relation->indexes[i].local_id != 0 : !relation->indexes[i].primary)
            note_placed(runtime, relation->indexes[i].storage_id, table, rotated);
}

static bool attach(struct sql_txn *txn, const struct relation *relation, bool only_reads, uint32_t *out_table,
                   struct sql_error *err)
{
    (only_reads ? catalog_guard_read : catalog_guard)(txn, relation);
    if (!placement_table(txn, relation, out_table, err)) return false;
    if (relation->placement.kind == PLACED_IN_DATABASE) return true;
    note_storage(&txn->runtime, relation, *out_table);
    return (only_reads ? placement_guard_read : placement_guard)(txn, relation, err);
}

/* DDL has the stronger locks that it needs, or else works in batches that only the rows' locks order. */
static bool lock_table(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    return txn->identity.rules.maintains || relation_lock(txn, relation, TABLE_ROW_SHARE, 0, err);
}

bool table_attach(struct sql_txn *txn, const struct relation *relation, uint32_t *out_table, struct sql_error *err)
{
    return (!txn->run->writes || lock_table(txn, relation, err)) && attach(txn, relation, false, out_table, err);
}

bool table_attach_to_lock(struct sql_txn *txn, const struct relation *relation, uint32_t *out_table,
                          struct sql_error *err)
{
    if (!lock_table(txn, relation, err)) return false;
    catalog_guard_for_locks(txn, true);
    bool ok = attach(txn, relation, false, out_table, err);
    catalog_guard_for_locks(txn, false);
    return ok;
}

bool table_attach_to_read(struct sql_txn *txn, const struct relation *relation, uint32_t *out_table,
                          struct sql_error *err)
{
    return table_hold_off_rebuilds(txn, relation, err) && attach(txn, relation, true, out_table, err);
}

bool runtime_attach_to_read(struct sql_runtime *runtime, const struct relation *relation, uint32_t *out_table,
                            struct sql_error *err)
{
    struct sql_txn *txn = runtime_txn(runtime);
    if (txn != NULL) return table_attach_to_read(txn, relation, out_table, err);
    if (!runtime_ok(runtime, placement_find_cached(runtime, relation, out_table), err)) return false;
    if (relation->placement.kind != PLACED_IN_DATABASE) note_storage(runtime, relation, *out_table);
    return true;
}

bool storage_snapshot(struct sql_txn *txn, const struct relation *const *objects, size_t count, struct sql_error *err)
{
    size_t table_count = 1, count_max = count + 1;
    for (size_t i = 0; i < count; i++) count_max += table_is_by_region(objects[i]) ? partition_count(objects[i]) : 0;
    uint32_t *tables = ARENA_ARRAY(&txn->arena, uint32_t, count_max);
    tables[0] = txn->database->table;
    for (size_t i = 0; i < count; i++) {
        if (objects[i]->placement.kind != PLACED_IN_DATABASE &&
            !placement_table(txn, objects[i], &tables[table_count++], err))
            return false;
        for (size_t p = 0; table_is_by_region(objects[i]) && p < partition_count(objects[i]); p++) {
            const struct relation *partition = partition_at(&txn->names, objects[i], p);
            if (partition != NULL && !placement_table(txn, partition, &tables[table_count++], err)) return false;
        }
    }
    return sql_txn_ok(txn, txn_snapshot(txn->data, tables, table_count, &txn->data_error), err);
}

bool storage_snapshot_all(struct sql_txn *txn, struct sql_error *err)
{
    typedef const struct relation *relation_pointer;
    size_t placed_count;
    const relation_pointer *placed = schema_linked(&txn->names, &txn->arena, link_of_id(LINK_PLACED, 0), &placed_count);
    return storage_snapshot(txn, placed, placed_count, err);
}

bool storage_uses_table_that_is_down(const struct sql_txn *txn)
{
    const struct placed_storage *placed = BUF_ITEMS(txn->storage->placed, struct placed_storage);
    for (size_t i = 0; i < BUF_COUNT(txn->storage->placed, struct placed_storage); i++)
        if (data_table_is_down(data_of(txn->data), placed[i].table)) return true;
    return false;
}

const struct placed_storage *placed_storage_of(const struct sql_runtime *runtime, struct bytes key)
{
    const struct placed_storage *all = BUF_ITEMS(runtime_storage(runtime)->placed, struct placed_storage);
    for (size_t i = 0; i < BUF_COUNT(runtime_storage(runtime)->placed, struct placed_storage); i++)
        if (all[i].storage_id == get_be32(key.p)) return &all[i];
    return NULL;
}

uint32_t storage_table_of(const struct sql_runtime *runtime, struct bytes key)
{
    const struct placed_storage *placed = placed_storage_of(runtime, key);
    return placed != NULL ? placed->table : runtime_database_table(runtime);
}

static struct bytes rotate(struct arena *arena, struct bytes key, size_t first_bytes)
{
    uint8_t *rotated = arena_alloc(arena, key.n);
    memcpy(rotated, key.p + first_bytes, key.n - first_bytes);
    memcpy(rotated + key.n - first_bytes, key.p, first_bytes);
    return bytes_of(rotated, key.n);
}

struct bytes placed_key_to_stored(struct arena *arena, struct bytes key) { return rotate(arena, key, PREFIX_BYTES); }

struct bytes placed_key_from_stored(struct arena *arena, struct bytes stored)
{
    return rotate(arena, stored, stored.n - PREFIX_BYTES);
}

void placed_put_head(const struct relation *table, const struct index *primary, const struct value *values,
                     struct buf *out)
{
    const struct placement *placement = &table->placement;
    uint16_t hash = placed_hash(table, primary, values);
    uint8_t head[GROUP_HEAD_BYTES];
    if (table_is_in_group(table))
        group_put_head(placement, placement_bucket_of(placement->partitions, hash), placement->member_id, head);
    else put_be16(head, hash);
    buf_put(out, head, row_head_bytes(table));
}

/* build_holds.c - see build_holds.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A hold's name is "index:", the id of the database's table, ":", and the storage id. */
#include "sql/catalog/indexes/build_holds.h"

#include <stdio.h>

#include "base/mem.h"
#include "data/changes/journal.h"
#include "data/changes/project_holds.h"
#include "sql/catalog/placement/placement.h"

#define NAME_PREFIX "index:%u:"

enum status build_hold_create(struct sql_txn *txn, uint32_t rows_table, uint32_t storage_id)
{
    struct catalog_hold hold = {.note = HOLD_NOTE_INDEX_BUILD, .table = rows_table, .need = HOLD_NEEDS_VERSIONS};
    snprintf(hold.name, sizeof hold.name, NAME_PREFIX "%u", txn->database->table, storage_id);
    enum status st = data_hold_create(txn->side, &hold, &txn->data_error);
    if (st == ST_OK) data_see(txn->data, hold.position);
    return st;
}

struct dropping {
    struct data *data;
    char name[HOLD_NAME_MAX + 1];
};

static void drop_hold(void *ctx)
{
    struct dropping *dropping = ctx;
    struct data_session *s = data_session_open(dropping->data, PRINCIPAL_NODE);
    struct error ignored; /* the sweep finds it */
    (void)!data_hold_drop(s, dropping->name, &ignored);
    data_session_close(s);
    mem_free(dropping);
}

void build_hold_drop_soon(struct sql_txn *txn, uint32_t storage_id)
{
    struct dropping dropping = {data_of(txn->data)};
    snprintf(dropping.name, sizeof dropping.name, NAME_PREFIX "%u", txn->database->table, storage_id);
    if (!data_stopping(dropping.data)) data_spawn(dropping.data, drop_hold, mem_copy(&dropping, sizeof dropping));
}

/* 0 if it is no hold of a build in this database. */
static uint32_t storage_id_of(const struct catalog_hold *hold, uint32_t database_table)
{
    char prefix[32];
    uint64_t id = 0;
    size_t length = (size_t)snprintf(prefix, sizeof prefix, NAME_PREFIX, database_table);
    return strncmp(hold->name, prefix, length) == 0 && bytes_to_u64(bytes_str(hold->name + length), &id) ? (uint32_t)id
                                                                                                         : 0;
}

void build_holds_sweep(struct data_session *s, uint32_t database_table)
{
    struct catalog_hold hold;
    struct error err;
    for (size_t at = 0; data_next_hold(data_of(s), &at, &hold);) {
        uint32_t storage_id = storage_id_of(&hold, database_table);
        struct catalog_key space;
        struct bytes key = catalog_key(&space, PREFIX_GARBAGE, storage_id);
        struct data_value record;
        if (storage_id == 0 || data_get(s, database_table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &record, &err) != ST_OK)
            continue;
        if (record.value.n != PLACEMENT_GARBAGE_BYTES) (void)!data_hold_drop(s, hold.name, &err);
    }
}

enum status build_holds_drop_all(struct data_session *s, uint32_t database_table, struct error *err)
{
    struct catalog_hold hold;
    for (size_t at = 0; data_next_hold(data_of(s), &at, &hold);) {
        if (storage_id_of(&hold, database_table) == 0) continue;
        enum status st = data_hold_drop(s, hold.name, err);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        at = 0; /* the catalog has changed */
    }
    return ST_OK;
}

/* seed.c - loads a standby's first backup, by the tasks of a restore.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rows are copied exactly, as the standby has the primary's ids of roles and projects. All of it can be repeated, so another node
 * takes over by beginning again, and skips the keys that exist. */
#include "backup/restore/restore_internal.h"
#include "backup/standby/standby_internal.h"
#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"

static enum status load(struct standby *s, struct backup_run *run, const struct backup_manifest *manifest,
                        const struct copied_tables *tables)
{
    const struct inventory *inventory = &manifest->inventory;
    struct restore restore = {run, manifest, &(struct restore_options){RESTORE_ALL}, .is_exact = true};
    restore.tables = mem_zalloc((inventory->table_count + 1) * sizeof *restore.tables);
    for (size_t i = 0; i < inventory->table_count; i++) {
        struct restored_table *table = &restore.tables[i];
        table->id = copied_table_of(tables, inventory->tables[i].id);
        table->chosen = table->id != 0 && standby_copies(&inventory->tables[i]);
        memcpy(table->name, inventory->tables[i].definition.name, sizeof table->name);
    }
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    restore.rules = (struct restore_rules){RESTORE_ALL, .salt = s->id, .node_count = run->cluster.node_count};
    if (st == ST_OK) st = restore_chunks(&restore);
    if (st == ST_OK) st = restore_ranges(&restore);
    for (size_t i = 0; st == ST_OK && i < inventory->table_count; i++) {
        struct buf body = {0};
        if (!restore.tables[i].chosen || !definition_is_internal(&inventory->tables[i].definition)) continue;
        buf_put_varint(&body, restore.tables[i].id);
        st = run_call(run, "imported", &body, NULL, &run->err);
    }
    mem_free(restore.tables);
    if (st == ST_OK && run->failed) st = run->err.status; /* some tasks may have been left out */
    return st == ST_OK ? ST_OK : error_set(&s->err, st, "%s", run->err.text);
}

static enum status seed_from(struct standby *s, struct backup_run *run, const struct backup_manifest *manifest)
{
    const struct inventory *inventory = &manifest->inventory;
    struct copied_tables tables = {0};
    struct buf reused = {0};
    bool is_decoded = inventory_decode(buf_view(&inventory->encoded), &tables.inventory);
    ASSERT(is_decoded);
    enum status st = standby_copy_users(s, inventory, inventory->moment);
    if (st == ST_OK) st = standby_prepare_tables(s, &tables, 0, &reused);
    ASSERT(reused.n == 0);
    if (st == ST_OK) st = load(s, run, manifest, &tables);
    if (st == ST_OK) st = standby_copy_first_settings(s, inventory);
    if (st == ST_OK) {
        txn_begin(s->session, (struct txn_options){0});
        st = standby_commit(s, (struct progress){.reached = inventory->moment}, &tables);
    }
    copied_tables_deinit(&tables);
    return st;
}

enum status standby_seed(struct standby *s, struct backup_run *run)
{
    struct backup_manifest manifest;
    char name[BACKUP_NAME_BYTES];
    backup_copy_text(data_setting(s->data, STANDBY_SEED_SETTING), name, sizeof name);
    if (name[0] == 0) return error_set(&s->err, ST_NOT_READY, "`cairn standby start` has not finished: run it again");
    enum status st = backup_open(run, name, &manifest);
    if (st != ST_OK) error_set(&s->err, st, "the backup %s can't be loaded: %s", name, run->err.text);
    if (st == ST_OK) st = seed_from(s, run, &manifest);
    if (st == ST_OK) diag(DIAG_INFO, "standby.seeded backup=%s", name);
    backup_manifest_deinit(&manifest);
    return st;
}

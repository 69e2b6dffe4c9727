/* seed.c - loads a standby's first backup, by the tasks of a restore.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rows are copied exactly, as the standby has the primary's ids of roles and projects. All of it can be repeated, so another node
 * takes over by beginning again, and skips the keys that exist.
 *
 * Clones wait until their relatives are loaded. They then get the rows that they can share (clones.c), and are loaded like any table. A
 * runner loads a clone only after a commit has given it its pair, so it never writes into a table that another has claimed. */
#include "backup/restore/restore_internal.h"
#include "backup/standby/standby_internal.h"
#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "data/bulk/key_changes.h"

/* `loaded` has the tables that are done, as are the files then. It may be NULL. */
static enum status load(struct standby *s, struct backup_run *run, const struct backup_manifest *manifest,
                        const struct copied_tables *tables, const struct copied_tables *loaded)
{
    const struct inventory *inventory = &manifest->inventory;
    struct restore restore = {run, manifest, &(struct restore_options){RESTORE_ALL}, .is_exact = true};
    restore.tables = mem_zalloc((inventory->table_count + 1) * sizeof *restore.tables);
    for (size_t i = 0; i < inventory->table_count; i++) {
        struct restored_table *table = &restore.tables[i];
        table->id = copied_table_of(tables, inventory->tables[i].id);
        table->chosen = table->id != 0 && standby_copies(&inventory->tables[i]) &&
                        (loaded == NULL || copied_table_of(loaded, inventory->tables[i].id) == 0);
        memcpy(table->name, inventory->tables[i].definition.name, sizeof table->name);
    }
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    restore.rules = (struct restore_rules){RESTORE_ALL, .salt = s->id, .node_count = run->cluster.node_count};
    if (st == ST_OK && loaded == NULL) st = restore_chunks(&restore);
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

/* Replaces the content of `out`. */
static enum status prepare(struct standby *s, const struct inventory *inventory, struct table_plan plan,
                           struct copied_tables *out)
{
    struct buf reused = {0};
    copied_tables_deinit(out);
    bool is_decoded = inventory_decode(buf_view(&inventory->encoded), &out->inventory);
    ASSERT(is_decoded);
    enum status st = standby_drop_retired(s);
    if (st == ST_OK) st = standby_prepare_tables(s, out, plan, &reused);
    ASSERT(reused.n == 0);
    return st;
}

static enum status commit(struct standby *s, hlc_t reached, const struct copied_tables *tables)
{
    struct copied_tables copy = copied_tables_copy(tables);
    txn_begin(s->session, (struct txn_options){0});
    enum status st = standby_commit(s, (struct progress){.reached = reached}, &copy);
    copied_tables_deinit(&copy);
    return st;
}

/* ---- clones ---- */

struct sorted_records {
    struct key_changes *changes;
    uint32_t table;
    bool is_within_key;
    struct buf encoded;
};

static enum status sort_record(struct restore *r, void *ctx, const struct key_record *record, bool *stop)
{
    struct sorted_records *sorted = ctx;
    buf_clear(&sorted->encoded);
    key_record_put(record, &sorted->encoded);
    struct key_change change = {sorted->is_within_key ? CHANGE_MORE : CHANGE_KEY, buf_view(&sorted->encoded)};
    sorted->is_within_key = record->head.n == 0;
    return key_changes_add(sorted->changes, sorted->table, &change, &r->run->err);
}

static enum status clone_table(struct standby *s, struct restore *restore, const struct copied_tables *tables,
                               size_t index)
{
    const struct inventory_table *source = &tables->inventory.tables[index];
    struct sorted_records sorted = {key_changes_new(s->session), copied_table_of(tables, source->id)};
    enum status st = restore_each_record_of(restore, (uint32_t)index, sort_record, &sorted);
    if (st != ST_OK) error_set(&s->err, st, "%s", restore->run->err.text);
    else st = standby_clone_rows(s, source, sorted.table, sorted.changes);
    key_changes_free(sorted.changes);
    buf_deinit(&sorted.encoded);
    return st;
}

/* Leaves `out` with a pair for each table. */
static enum status clone_tables(struct standby *s, struct backup_run *run, const struct backup_manifest *manifest,
                                struct copied_tables *out)
{
    struct table_plan plan = {POSTPONES_NONE, second_with(manifest->inventory.moment)};
    struct buf claimed = {0};
    enum status st = prepare(s, &manifest->inventory, plan, out);
    if (st == ST_OK) st = standby_claim_clones(s, out, plan.cloning_second, &claimed);
    bool is_claimed = st == ST_OK;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(claimed, size_t); i++)
        st = clone_table(s, &(struct restore){run, manifest}, out, BUF_ITEMS(claimed, size_t)[i]);
    buf_deinit(&claimed);
    if (st == ST_OK || !is_claimed) return st;
    diag(DIAG_WARN, "standby.rows_not_shared why=\"%s\"", s->err.text);
    return prepare(s, &manifest->inventory, (struct table_plan){POSTPONES_NONE}, out);
}

static bool lacks_pairs(const struct copied_tables *tables)
{
    const struct inventory *inventory = &tables->inventory;
    for (const struct inventory_table *t = inventory->tables; t < inventory->tables + inventory->table_count; t++)
        if (standby_copies(t) && copied_table_of(tables, t->id) == 0) return true;
    return false;
}

static enum status load_postponed(struct standby *s, struct backup_run *run, const struct backup_manifest *manifest,
                                  struct copied_tables *tables)
{
    struct copied_tables loaded = copied_tables_copy(tables);
    enum status st = commit(s, 0, tables);
    if (st == ST_OK) st = clone_tables(s, run, manifest, tables);
    if (st == ST_OK) st = commit(s, 0, tables);
    if (st == ST_OK) st = load(s, run, manifest, tables, &loaded);
    copied_tables_deinit(&loaded);
    return st;
}

/* ---- the whole ---- */

static enum status seed_from(struct standby *s, struct backup_run *run, const struct backup_manifest *manifest)
{
    const struct inventory *inventory = &manifest->inventory;
    struct table_plan plan = {standby_may_clone(s) ? POSTPONES_CLONES : POSTPONES_NONE};
    struct copied_tables tables = {0};
    enum status st = standby_copy_users(s, inventory, inventory->moment);
    if (st == ST_OK) st = prepare(s, inventory, plan, &tables);
    if (st == ST_OK) st = load(s, run, manifest, &tables, NULL);
    if (st == ST_OK && lacks_pairs(&tables)) st = load_postponed(s, run, manifest, &tables);
    if (st == ST_OK) st = standby_copy_first_settings(s, inventory);
    ASSERT(st != ST_OK || !lacks_pairs(&tables));
    if (st == ST_OK) st = commit(s, inventory->moment, &tables);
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

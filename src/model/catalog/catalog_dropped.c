/* catalog_dropped.c - dropped tables that are kept, because a backup or the archive has yet to read them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The drop itself decides whether to keep the table, from the catalog's own rows. So there is no race with a backup that begins: if
 * its hold comes first in the log, the table is kept, and otherwise the backup never lists it. */
#include "model/catalog/catalog_dropped.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mutation.h"
#include "model/catalog/catalog_database.h"
#include "model/catalog/catalog_hold.h"
#include "model/catalog/catalog_home.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"

const struct catalog_table *catalog_next_dropped(const struct catalog *c, const struct catalog_table *after)
{
    for (size_t i = after != NULL ? (size_t)(after - c->tables) + 1 : 0; c != NULL && i < c->table_count; i++)
        if (catalog_table_is_dropped(&c->tables[i]) && catalog_table_is_own(&c->tables[i])) return &c->tables[i];
    return NULL;
}

const struct catalog_table *catalog_dropped_table(const struct catalog *c, uint32_t id)
{
    const struct catalog_table *t = c != NULL ? catalog_table(c, id) : NULL;
    return t != NULL && catalog_table_is_dropped(t) ? t : NULL;
}

/* 0: no backup is running. */
static uint64_t running_backup(const struct catalog *c)
{
    return strtoull(catalog_setting(c, CATALOG_BACKUP_HOLD_SETTING), NULL, 10);
}

bool catalog_backup_needs(const struct catalog *c, const struct catalog_table *dropped)
{
    return dropped->dropped.backup != 0 && dropped->dropped.backup == running_backup(c);
}

bool catalog_archive_needs(const struct catalog *c, const struct catalog_table *dropped)
{
    struct catalog_hold hold;
    for (size_t at = 0; catalog_next_hold(c, &at, &hold);)
        if (hold.table == HOLD_ALL_TABLES && hold.need != HOLD_NEEDS_HISTORY && hold.state != HOLD_LOST &&
            hold.position < dropped->dropped.at && catalog_hold_covers(c, &hold, dropped))
            return true;
    return false;
}

/* ---- the drop ---- */

/* Nothing would finish a repartitioning or a salting of a dropped table, and until then some of its keys can't be read. */
static bool is_at_rest(const struct catalog *maps, const struct catalog_table *t)
{
    const struct catalog_table *former = catalog_successor(maps, t);
    for (size_t i = 0; i < t->salted_count; i++) {
        const struct catalog_table *parts = catalog_table(maps, t->salted[i]);
        if (parts == NULL || parts->salt.state != SALT_SALTED || parts->salt.repairs != 0) return false;
    }
    return former == NULL || former->repartition == REPARTITION_SETTLED;
}

enum status change_find_drop(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                             struct catalog_drop *out)
{
    *out = (struct catalog_drop){0};
    if (c->head.cluster_version < FEATURE_KEPT_DROPS || !is_at_rest(maps, t) || MUTATION("dropped_table_not_kept"))
        return ST_OK;
    struct catalog *settings = catalog_new();
    enum status st = change_read_settings(c, CATALOG_BACKUP_HOLD_SETTING, settings);
    if (st == ST_OK) st = change_read_settings(c, HOLD_SETTING_PREFIX, settings);
    struct catalog_table dropped = *t;
    dropped.dropped = (struct catalog_drop){c->view->ts, running_backup(settings), c->head.next_table};
    if (st == ST_OK && (catalog_backup_needs(settings, &dropped) || catalog_archive_needs(settings, &dropped)))
        *out = dropped.dropped;
    catalog_unref(settings);
    return st;
}

void change_keep_dropped(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                         const struct catalog_drop *drop)
{
    struct catalog_table kept = *t;
    struct table_definition *is = &kept.is;
    ASSERT(drop->at != 0 && !catalog_table_is_dropped(t));
    kept.dropped = *drop;
    kept.dropped.was = t->is;
    kept.epoch = c->head.tables_epoch = ++c->head.epoch;
    snprintf(is->name, sizeof is->name, "%cdropped.%" PRIu32, TABLE_INTERNAL_MARK,
             t->salt.of != 0 ? t->salt.of : t->id);
    if (t->salt.of == 0) is->home = catalog_table_home(maps, t); /* it may have had that from another table */
    is->colocated[0] = 0;
    is->database = TABLE_NO_DATABASE;
    is->keys_max = is->bytes_max = 0;
    is->extra[TABLE_EXTRA_INTERNAL] = 1;
    is->extra[TABLE_EXTRA_NOTIFY] = is->extra[TABLE_EXTRA_EVICTION] = 0;
    is->extra[TABLE_EXTRA_BRANCH] = is->extra[TABLE_EXTRA_HIDDEN] = 0;
    change_write_table(c, &kept);
}

/* ---- the purge ---- */

void catalog_op_table_purge(struct buf *out, uint32_t table) { buf_put_u32(out, table); }

enum status change_run_table_purge(struct change *c, struct reader *r)
{
    uint32_t id = reader_u32(r);
    struct catalog *maps;
    if (!reader_done(r)) return change_malformed(c);
    enum status st = change_read_maps_and_tenants(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *t = catalog_dropped_table(maps, id);
    if (t != NULL && catalog_table_is_own(t)) {
        change_drop_table(c, maps, t, &(struct catalog_drop){0});
        change_write_head(c);
    }
    result_int(c->out, (int64_t)c->head.epoch);
    catalog_unref(maps);
    return ST_OK;
}

/* transfer.h - reads and writes whole tables of any kind as records, for backups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the part of the data API that knows nothing of value types. model/txn/txn_transfer.h describes records.
 * Threading:  a fiber, except for the first two functions, which are pure.
 * Errors:     as in data.h. Every call may be repeated. */
#ifndef CAIRN_DATA_BULK_TRANSFER_H
#define CAIRN_DATA_BULK_TRANSFER_H

#include "data/data.h"
#include "model/catalog/catalog_database.h"

struct catalog;
struct catalog_table;
struct table_change;

/* While this setting of the catalog has a value, all tables keep their history, and no deleted file is freed. */
#define DATA_HOLD_SETTING CATALOG_BACKUP_HOLD_SETTING
bool data_history_held(const struct catalog *catalog); /* false for NULL */
uint64_t data_wanted_retention_ms(const struct catalog *catalog, const struct catalog_table *table);

/* This one has a value from the first write of a restore to its last. It begins with the prefix if all data, or the
 * default database, is being restored. */
#define DATA_RESTORE_SETTING CATALOG_RESTORE_SETTING
#define DATA_RESTORING_ALL   "all "
/* Then jobs and expiry must wait, because rows, index entries and users are not all there yet. They also wait in a cluster
 * that is read-only. Does not block. */
bool data_is_being_restored(struct data *d);

/* Picks a node for a task of the whole cluster; for a moment there may be two, or none. Does not block. */
bool data_leads_first_partition(struct data *d, uint32_t table);

/* Afterwards this node's catalog has every change of a table that was made before the call. */
enum status data_catch_up(struct data_session *s, struct error *err);
/* Likewise for every change, of settings and users too. It costs a write. */
enum status data_catch_up_settings(struct data_session *s, struct error *err);
/* Submits the change (router/admin/table_change.h) and waits for it. Takes over its borders. */
enum status data_change_table(struct data_session *s, const struct table_change *change, struct error *err);
/* Drops a table of any project, unless it is gone. As data_internal_table_drop, it first waits for the commits that it has decided. */
enum status data_drop_table(struct data_session *s, uint32_t table, struct error *err);
/* As this node's catalog has it; "" if it has none. Does not block, and is valid until the fiber does. */
const char *data_setting(struct data *d, const char *name);
/* Returns once this node's catalog has the value. */
enum status data_set_setting(struct data_session *s, const char *name, const char *value, struct error *err);

/* Raises *latest to the time of each partition of the table. ST_BUSY: some partition does not hold its history yet. */
enum status data_held_time(struct data_session *s, uint32_t table, hlc_t *latest, struct error *err);

struct data_export {
    uint32_t table;
    uint32_t rows;         /* catalog_table.rows: a position means nothing once the table has been repartitioned */
    hlc_t ts;              /* 0: the newest state, in which a large collection may be torn */
    struct bytes position; /* an encoded export_position */
    struct point until;
    uint64_t bytes_max; /* the page ends with the record that takes it beyond this */
    bool keys_only;
    bool background; /* it yields to clients */
    bool for_backup; /* it also reads a dropped table that is kept, for which the caller has checked the principal */
};
/* Appends the next position, and the records up to there. They all come from one partition. */
enum status data_export(struct data_session *s, const struct data_export *request, struct buf *out, struct error *err);

/* Writes the keys that do not exist yet. `source` is how the table that they came from was partitioned. All records of one key need
 * the same salt, and must come in order. It yields to clients. */
enum status data_import(struct data_session *s, uint32_t table, struct partitioner source, uint64_t salt,
                        struct bytes records, struct error *err);

#endif

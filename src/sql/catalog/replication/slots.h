/* slots.h - replication slots.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a slot is a hold (data/changes/holds.h) on a database, named "slot.NAME". Whoever uses one has a lock on a key of that database
 *            which is never written, so a slot is free within five seconds after its user's node has died.
 * Positions: an LSN is a timestamp. A transaction commits at its timestamp and ends just after it, so a reader that has
 *            confirmed an LSN has all commits below it.
 * Grants:    all calls that take a transaction need an administrator of its database who may read it.
 * Threading: calls that take `err` block the fiber. */
#ifndef CAIRN_SQL_CATALOG_REPLICATION_SLOTS_H
#define CAIRN_SQL_CATALOG_REPLICATION_SLOTS_H

#include "data/changes/holds.h"
#include "data/txn/long_lease.h"
#include "scalar/value/lsn.h"
#include "sql/catalog/txn/txn.h"

#define SLOT_PLUGIN "pgoutput"

static inline uint64_t lsn_after(hlc_t ts) { return ts + 1; }
static inline hlc_t ts_before_lsn(uint64_t lsn) { return lsn != 0 ? lsn - 1 : 0; }

/* A slot that is in use. It must not move. */
struct slot {
    char name[NAME_BYTES_MAX + 1];
    struct catalog_hold hold; /* as it was last read or written */
    struct data_session *lock;
    struct long_lease lease;
};

bool slots_check_access(struct sql_txn *txn, struct sql_error *err);
/* After success, both leave the slot in use until slot_release. A temporary one is dropped once it is not. */
bool slot_create(struct sql_txn *txn, const char *name, const char *plugin, bool temporary, struct slot *out,
                 struct sql_error *err);
bool slot_acquire(struct sql_txn *txn, const char *name, bool waits, struct slot *out, struct sql_error *err);
void slot_release(struct slot *slot); /* does not block; a zeroed one is fine */
/* For one that is in use: fails if it has been lost, or another session has taken it meanwhile. */
bool slot_check(struct sql_txn *txn, struct slot *slot, struct sql_error *err);
/* These two work also if the transaction was cancelled. */
bool slot_advance(struct sql_txn *txn, struct slot *slot, hlc_t position, struct sql_error *err);
bool slot_drop(struct sql_txn *txn, struct slot *slot, struct sql_error *err);

const char *slot_name_of(const struct catalog_hold *hold); /* NULL if the hold is no slot */
bool slot_is_temporary(const struct catalog_hold *hold);
enum status slot_is_in_use(struct data *d, const struct catalog_hold *hold, bool *out, struct error *err);
/* Drops the temporary slots of a database that nobody uses. */
void slots_sweep(struct data_session *s, uint32_t table);
/* A time at or after all commits of the database that have been acknowledged. */
bool slots_current_time(struct sql_txn *txn, hlc_t *out, struct sql_error *err);
/* Of any database of the session's project, without a check of grants. ST_NOT_FOUND; ST_LOCKED: it is in use. */
enum status slot_drop_unused(struct data_session *s, const char *name, struct error *err);
/* For a database that is dropped. */
enum status slots_drop_all(struct data_session *s, uint32_t table, struct error *err);

#endif

/* slots.c - replication slots.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/replication/slots.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "data/changes/project_holds.h"
#include "model/catalog/catalog_project_hold.h"
#include "sql/catalog/roles/privileges.h"

#define HOLD_PREFIX  "slot."
#define TEMPORARY    "temporary"
#define LOCK_WAIT_NS (6 * NS_PER_S) /* for a user that is just ending, or whose node has died */
#define WRITE_NS     (20 * NS_PER_S)

enum { LOCK_KIND = 2 }; /* after PREFIX_ADVISORY, where advisory locks have 0 or 1 */

const char *slot_name_of(const struct catalog_hold *hold)
{
    return strncmp(hold->name, HOLD_PREFIX, strlen(HOLD_PREFIX)) == 0 ? hold->name + strlen(HOLD_PREFIX) : NULL;
}

bool slot_is_temporary(const struct catalog_hold *hold) { return strcmp(hold->note, TEMPORARY) == 0; }

bool slots_check_access(struct sql_txn *txn, struct sql_error *err)
{
    return privileges_check_database(txn, MAY_ADMINISTER | MAY_READ, err);
}

/* ---- the lock ---- */

/* Begins a transaction that has the lock. Without a time to wait, it does not wait. */
static enum status lock(struct data_session *s, const struct catalog_hold *hold, enum data_lock mode, uint64_t wait_ns,
                        struct error *err)
{
    uint8_t bytes[5 + sizeof hold->name];
    put_be32(bytes, PREFIX_ADVISORY);
    bytes[4] = LOCK_KIND;
    memcpy(bytes + 5, hold->name, sizeof hold->name);
    struct bytes key = bytes_of(bytes, 5 + strlen(hold->name));
    struct data_value unused;
    data_set_lock_timeout(s, wait_ns);
    txn_begin(s, (struct txn_options){0});
    return data_get(s, hold->table, &key, 1, mode, DATA_LATEST | (wait_ns == 0 ? DATA_NOWAIT : 0), &unused, err);
}

void slot_release(struct slot *slot)
{
    data_session_close(slot->lock);
    slot->lock = NULL;
}

static bool take_lock(struct sql_txn *txn, struct slot *slot, bool waits, struct sql_error *err)
{
    enum status st;
    do {
        slot_release(slot);
        slot->lock = data_session_fork(txn->side);
        st = lock(slot->lock, &slot->hold, DATA_EXCLUSIVE, LOCK_WAIT_NS, &txn->data_error);
    } while (st == ST_LOCKED && waits && data_yield(txn->side, &txn->data_error) == ST_OK);
    slot->lease.is_lost = st != ST_OK;
    if (st == ST_OK) long_lease_start(&slot->lease, slot->lock);
    else slot_release(slot);
    if (st == ST_LOCKED) return sql_fail(err, "55006", "replication slot \"%s\" is active", slot->name);
    return sql_txn_ok(txn, st, err);
}

enum status slot_is_in_use(struct data *d, const struct catalog_hold *hold, bool *out, struct error *err)
{
    struct data_session *s = data_session_open(d, PRINCIPAL_NODE);
    enum status st = lock(s, hold, DATA_SHARE, 0, err);
    data_session_close(s);
    *out = st == ST_LOCKED;
    return *out ? ST_OK : st;
}

/* A user that has lost its lock in a failover takes it again within a few seconds, so this looks twice. */
void slots_sweep(struct data_session *s, uint32_t table)
{
    struct catalog_hold hold;
    struct error err;
    for (size_t at = 0; data_next_hold(data_of(s), &at, &hold);) {
        bool in_use = true;
        if (hold.table != table || slot_name_of(&hold) == NULL || !slot_is_temporary(&hold)) continue;
        if (slot_is_in_use(data_of(s), &hold, &in_use, &err) != ST_OK || in_use) continue;
        if (data_sleep(s, LOCK_WAIT_NS, &err) != ST_OK) return;
        if (slot_is_in_use(data_of(s), &hold, &in_use, &err) == ST_OK && !in_use)
            (void)!data_hold_drop(s, hold.name, &err);
    }
}

enum status slots_drop_all(struct data_session *s, uint32_t table, struct error *err)
{
    struct catalog_hold hold;
    for (size_t at = 0; data_next_hold(data_of(s), &at, &hold);) {
        if (hold.table != table || slot_name_of(&hold) == NULL) continue;
        enum status st = data_hold_drop(s, hold.name, err);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        at = 0; /* the catalog has changed */
    }
    return ST_OK;
}

enum status slot_drop_unused(struct data_session *s, const char *name, struct error *err)
{
    struct catalog_hold hold;
    char hold_name[sizeof HOLD_PREFIX + NAME_BYTES_MAX];
    bool in_use = false;
    if (strlen(name) > NAME_BYTES_MAX || strchr(name, HOLD_PROJECT_MARK) != NULL)
        return error_set(err, ST_NOT_FOUND, "no replication slot can have this name");
    snprintf(hold_name, sizeof hold_name, HOLD_PREFIX "%s", name);
    enum status st = data_hold_find(s, hold_name, &hold, err);
    if (st == ST_OK) st = slot_is_in_use(data_of(s), &hold, &in_use, err);
    if (st == ST_OK && in_use) return error_set(err, ST_LOCKED, "the replication slot is in use");
    return st == ST_OK ? data_hold_drop(s, hold_name, err) : st;
}

/* ---- using one ---- */

static bool slot_init(struct sql_txn *txn, const char *name, struct slot *out, struct sql_error *err)
{
    size_t length = strlen(name);
    *out = (struct slot){.hold = {.table = txn->database->table, .need = HOLD_NEEDS_VERSIONS}};
    if (!slots_check_access(txn, err)) return false;
    if (length == 0) return sql_fail(err, "42602", "replication slot name \"\" is too short");
    if (length > NAME_BYTES_MAX) return sql_fail(err, "42622", "a replication slot name has at most 63 characters");
    if (strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_") != length) {
        sql_error_set(err, "42602", "replication slot name \"%s\" contains invalid character", name);
        return sql_hint(err, "Use lower-case letters, digits and underscores.");
    }
    memcpy(out->name, name, length + 1);
    snprintf(out->hold.name, sizeof out->hold.name, HOLD_PREFIX "%s", out->name);
    return true;
}

static bool slot_ok(struct sql_txn *txn, const struct slot *slot, enum status st, struct sql_error *err)
{
    if (st == ST_NOT_FOUND) return sql_fail(err, "42704", "replication slot \"%s\" does not exist", slot->name);
    if (st == ST_EXISTS) return sql_fail(err, "42710", "replication slot \"%s\" already exists", slot->name);
    if (st == ST_OVERLOADED) return sql_fail(err, "53400", "%s", txn->data_error.text);
    if (st != ST_TOO_OLD) return sql_txn_ok(txn, st, err);
    sql_error_set(err, "55000",
                  "replication slot \"%s\" has been lost: its changes grew beyond hold-limit, or a disk was full",
                  slot->name);
    return sql_hint(err, "Drop the slot, and copy the tables again.");
}

bool slot_create(struct sql_txn *txn, const char *name, const char *plugin, bool temporary, struct slot *out,
                 struct sql_error *err)
{
    struct catalog_hold found;
    if (!slot_init(txn, name, out, err)) return false;
    if (strcmp(plugin, SLOT_PLUGIN) != 0) {
        sql_error_set(err, "0A000", "the output plugin \"%.63s\" is not supported", plugin);
        return sql_hint(err, "Use " SLOT_PLUGIN ".");
    }
    enum status st = data_hold_find(txn->side, out->hold.name, &found, &txn->data_error);
    if (st != ST_NOT_FOUND) return slot_ok(txn, out, st == ST_OK ? ST_EXISTS : st, err);
    snprintf(out->hold.note, sizeof out->hold.note, "%s", temporary ? TEMPORARY : SLOT_PLUGIN);
    if (!take_lock(txn, out, false, err)) return false;
    st = data_hold_create(txn->side, &out->hold, &txn->data_error);
    if (st == ST_OK) data_see(txn->data, out->hold.position);
    else slot_release(out);
    return slot_ok(txn, out, st, err);
}

bool slot_acquire(struct sql_txn *txn, const char *name, bool waits, struct slot *out, struct sql_error *err)
{
    struct catalog_hold found;
    if (!slot_init(txn, name, out, err) || !take_lock(txn, out, waits, err)) return false;
    bool ok = slot_ok(txn, out, data_hold_find(txn->side, out->hold.name, &found, &txn->data_error), err) &&
              (found.table == out->hold.table ||
               sql_fail(err, "55000", "replication slot \"%s\" was not created in this database", name));
    if (ok) out->hold = found;
    else slot_release(out);
    return ok;
}

bool slot_check(struct sql_txn *txn, struct slot *slot, struct sql_error *err)
{
    struct catalog_hold found;
    if (!slots_check_access(txn, err) || (slot->lease.is_lost && !take_lock(txn, slot, false, err))) return false;
    if (!data_find_hold(data_of(txn->side), slot->hold.name, &found)) return slot_ok(txn, slot, ST_NOT_FOUND, err);
    if (found.state == HOLD_STARTING)
        return sql_fail(err, "55000", "the creation of replication slot \"%s\" was interrupted: drop it", slot->name);
    return slot_ok(txn, slot, found.state == HOLD_LOST ? ST_TOO_OLD : ST_OK, err);
}

static struct data_session *uncancelled_session(struct sql_txn *txn)
{
    struct data_session *s = data_session_fork(txn->side);
    data_set_deadline(s, WRITE_NS);
    return s;
}

bool slot_advance(struct sql_txn *txn, struct slot *slot, hlc_t position, struct sql_error *err)
{
    if (position <= slot->hold.position) return true;
    struct data_session *s = uncancelled_session(txn);
    enum status st = data_hold_advance(s, slot->hold.name, position, &txn->data_error);
    data_session_close(s);
    if (st == ST_OK) slot->hold.position = position;
    return slot_ok(txn, slot, st, err);
}

bool slot_drop(struct sql_txn *txn, struct slot *slot, struct sql_error *err)
{
    struct data_session *s = uncancelled_session(txn);
    enum status st = data_hold_drop(s, slot->hold.name, &txn->data_error);
    data_session_close(s);
    return slot_ok(txn, slot, st, err);
}

bool slots_current_time(struct sql_txn *txn, hlc_t *out, struct sql_error *err)
{
    struct data_session *s = data_session_fork(txn->side);
    data_see(s, data_token(txn->data));
    txn_begin(s, (struct txn_options){.isolation = TXN_REPEATABLE_READ});
    enum status st = txn_snapshot(s, &txn->database->table, 1, &txn->data_error);
    *out = txn_snapshot_time(s);
    data_session_close(s);
    return sql_txn_ok(txn, st, err);
}

/* cluster_locks.c - the view cairn.locks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/key_privacy.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

bool system_sees_values(struct system_scan *scan)
{
    return access_sees_values(data_access(data_of(scan->txn->data)), data_principal(scan->txn->data));
}

static void add_lock(void *ctx, const struct data_lock_info *lock)
{
    static const char *const modes[] = {[DATA_NO_LOCK] = "none",
                                        [DATA_KEY_SHARE] = "key share",
                                        [DATA_SHARE] = "share",
                                        [DATA_UPDATE] = "no key update",
                                        [DATA_EXCLUSIVE] = "update"};
    struct system_scan *scan = ctx;
    struct arena *arena = scan->context.arena;
    row_begin(scan);
    row_text(scan, "table_name", cluster_table_name(scan, lock->table));
    bool hidden = cluster_hides_keys(scan, lock->table);
    row_set(scan, "key", value_bytes(hidden ? BYTES_LIT(ACCESS_HIDDEN_KEY) : lock->key));
    if (lock->is_range) row_set(scan, "range_end", value_bytes(hidden ? BYTES_LIT(ACCESS_HIDDEN_KEY) : lock->range_hi));
    row_text(scan, "mode", modes[lock->mode]);
    row_int(scan, "granted", lock->granted);
    row_set(scan, "transaction", numeric_from_wide(arena, lock->transaction, 0));
    row_int(scan, "node", (int64_t)lock->node_id);
    row_set(scan, "age", interval_value(arena, (struct interval){.time_us = (int64_t)lock->age_ms * 1000}));
    if (lock->blocked_by != 0) row_set(scan, "blocked_by", numeric_from_wide(arena, lock->blocked_by, 0));
    row_end(scan);
}

bool cluster_locks_rows(struct system_scan *scan)
{
    struct sql_txn *txn = scan->txn;
    enum status st = data_each_lock(txn->data, add_lock, scan, &txn->data_error);
    return sql_txn_ok(txn, st, scan->context.error);
}

/* cluster_holds.c - the view cairn.holds.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/txn.h"
#include "sql/system/system_internal.h"

static void add_hold(struct system_scan *scan, const struct catalog_hold *hold)
{
    static const char *const states[] = {[HOLD_STARTING] = "starting", [HOLD_ACTIVE] = "active", [HOLD_LOST] = "lost"};
    struct arena *arena = scan->context.arena;
    struct data *data = data_of(scan->txn->data);
    int64_t since_us = (int64_t)hlc_ms(hold->position) * 1000, now_us = (int64_t)data_wall_ms(data) * 1000;
    row_begin(scan);
    row_text(scan, "name", hold->name);
    if (hold_names_table(hold)) row_text(scan, "table_name", cluster_table_name(scan, hold->table));
    row_text(scan, "state", states[hold->state]);
    row_int(scan, "since", since_us - SQL_EPOCH_UNIX_US);
    row_set(scan, "age", interval_value(arena, (struct interval){.time_us = MAX(now_us - since_us, 0)}));
    if (hold->window_ms != 0)
        row_set(scan, "retention",
                interval_value(arena, (struct interval){.time_us = (int64_t)hold->window_ms * 1000}));
    if (hold->need == HOLD_NEEDS_VERSIONS) {
        row_int(scan, "bytes", (int64_t)hold->bytes);
        row_int(scan, "bytes_limit", (int64_t)data_hold_limit(data));
    }
    row_end(scan);
}

bool cluster_holds_rows(struct system_scan *scan)
{
    struct sql_txn *txn = scan->txn;
    struct catalog_hold hold;
    struct buf holds = {0};
    enum status st = data_catch_up_settings(txn->side, &txn->data_error);
    for (size_t at = 0; catalog_next_hold(data_holds(data_of(txn->side)), &at, &hold);)
        buf_put(&holds, &hold, sizeof hold);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(holds, struct catalog_hold); i++) {
        hold = BUF_ITEMS(holds, struct catalog_hold)[i];
        st = data_hold_measure(txn->side, &hold, &txn->data_error);
        if (st == ST_OK) add_hold(scan, &hold);
    }
    buf_deinit(&holds);
    return sql_txn_ok(txn, st, scan->context.error);
}

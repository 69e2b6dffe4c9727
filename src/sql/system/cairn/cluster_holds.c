/* cluster_holds.c - the view cairn.holds.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/cairn/cluster_holds.h"

#include <inttypes.h>
#include <stdio.h>

#include "data/bulk/transfer.h"
#include "data/changes/project_holds.h"
#include "data/clock.h"
#include "data/txn/open_snapshots.h"
#include "data/txn/pin_floor.h"
#include "model/catalog/catalog_dropped.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/survey.h"
#include "sql/system/system_internal.h"

/* `table_name` may be NULL. */
static void add_hold(struct system_scan *scan, const struct catalog_hold *hold, const char *table_name)
{
    static const char *const states[] = {[HOLD_STARTING] = "starting", [HOLD_ACTIVE] = "active", [HOLD_LOST] = "lost"};
    struct arena *arena = scan->context.arena;
    struct data *data = data_of(scan->txn->data);
    int64_t since_us = (int64_t)hlc_ms(hold->position) * 1000, now_us = (int64_t)data_wall_ms(data) * 1000;
    row_begin(scan);
    row_text(scan, "name", hold->name);
    if (table_name != NULL) row_text(scan, "table_name", table_name);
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

static void add_dropped_tables(struct system_scan *scan)
{
    struct catalog *catalog = catalog_ref((struct catalog *)data_holds(data_of(scan->txn->side)));
    for (const struct catalog_table *t = NULL; (t = catalog_next_dropped(catalog, t)) != NULL;) {
        if (definition_project(&t->is) != data_project(data_of(scan->txn->side))) continue;
        struct catalog_hold hold = {.state = HOLD_ACTIVE, .position = t->dropped.at};
        memcpy(hold.name, t->is.name, sizeof t->is.name);
        add_hold(scan, &hold, t->dropped.was.name);
    }
    catalog_unref(catalog);
}

static void put_snapshot(void *answer, const struct open_snapshot *snapshot)
{
    buf_put_u32(answer, snapshot->table);
    buf_put_u32(answer, snapshot->process_id);
    buf_put_u64(answer, snapshot->ts);
}

void cluster_holds_respond(struct data *data, struct buf *answer) { open_snapshots_each(data, put_snapshot, answer); }

/* A node that does not answer is left out, as its pins lapse too. */
static void add_snapshots(struct system_scan *scan)
{
    const uint8_t question[5] = {ASK_FOR_SNAPSHOTS};
    struct buf answers = {0};
    survey_glance(scan->txn->engine, bytes_of(question, sizeof question), &answers);
    for (struct reader in = reader_of(buf_view(&answers)); !in.failed && reader_left(&in) != 0;) {
        uint32_t table = reader_u32(&in), process_id = reader_u32(&in);
        struct catalog_hold hold = {"snapshot", .state = HOLD_ACTIVE, .position = reader_u64(&in)};
        if (process_id != 0) snprintf(hold.name, sizeof hold.name, "snapshot of process %" PRIu32, process_id);
        if (!in.failed && hlc_ms(hold.position) + PIN_SPARED_MS <= data_wall_ms(data_of(scan->txn->side)))
            add_hold(scan, &hold, cluster_table_name(scan, table));
    }
    buf_deinit(&answers);
}

/* The cluster's operators see the holds of projects too, under their stored names, as any of them can raise an alert. */
static bool next_hold(struct data *data, size_t *at, struct catalog_hold *out)
{
    return data_project(data) == PROJECT_DEFAULT ? catalog_next_hold(data_holds(data), at, out)
                                                 : data_next_hold(data, at, out);
}

bool cluster_holds_rows(struct system_scan *scan)
{
    struct sql_txn *txn = scan->txn;
    struct catalog_hold hold;
    struct buf holds = {0};
    enum status st = data_catch_up_settings(txn->side, &txn->data_error);
    for (size_t at = 0; next_hold(data_of(txn->side), &at, &hold);) buf_put(&holds, &hold, sizeof hold);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(holds, struct catalog_hold); i++) {
        hold = BUF_ITEMS(holds, struct catalog_hold)[i];
        st = data_hold_measure(txn->side, &hold, &txn->data_error);
        if (st == ST_OK) add_hold(scan, &hold, hold_names_table(&hold) ? cluster_table_name(scan, hold.table) : NULL);
    }
    buf_deinit(&holds);
    if (st == ST_OK) add_dropped_tables(scan);
    if (st == ST_OK) add_snapshots(scan);
    return sql_txn_ok(txn, st, scan->context.error);
}

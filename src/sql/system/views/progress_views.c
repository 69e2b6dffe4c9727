/* progress_views.c - the views cairn.progress, pg_stat_progress_copy and pg_stat_progress_create_index.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/bulk/progress.h"
#include "sql/system/system_internal.h"

enum { ROWS_OF_A_BLOCK = 100 }; /* Cairn has no blocks, but monitors divide blocks_done by blocks_total */

static bool each_report(struct system_scan *scan, void (*add)(struct system_scan *, const struct progress_report *))
{
    struct progress_report *reports;
    size_t count;
    if (!progress_list(scan->txn, scan->context.arena, &reports, &count, scan->context.error)) return false;
    /* As in PostgreSQL, the figures of others' work are not for every user. */
    for (size_t i = 0; i < count && system_sees_values(scan); i++) add(scan, &reports[i]);
    return !scan->failed;
}

static void begin_row(struct system_scan *scan, const struct progress_report *report, const char *command)
{
    row_begin(scan);
    row_int(scan, "pid", report->process_id);
    row_int(scan, "datid", scan->txn->database->oid);
    row_text(scan, "datname", sql_txn_database(scan->txn));
    row_int(scan, "relid", report->table_oid);
    row_text(scan, "command", command);
}

static void add_any(struct system_scan *scan, const struct progress_report *report)
{
    static const char *const commands[PROGRESS_COMMANDS] = {"INSERT",  "COPY FROM",   "fill from a query",
                                                            "rewrite", "index build", "validation",
                                                            "UPDATE",  "DELETE",      "MERGE"};
    begin_row(scan, report, commands[report->command]);
    row_text(scan, "phase", report->is_committing ? "committing" : report->has_read_all ? "storing" : "reading");
    row_int(scan, "rows_read", (int64_t)report->rows_read);
    row_int(scan, "keys_stored", (int64_t)report->keys_stored);
    if (report->rows_total != 0) row_int(scan, "rows_total", (int64_t)report->rows_total);
    row_end(scan);
}

static void add_copy(struct system_scan *scan, const struct progress_report *report)
{
    if (report->command != PROGRESS_COPY) return;
    begin_row(scan, report, "COPY FROM");
    row_text(scan, "type", "PIPE");
    row_int(scan, "bytes_processed", (int64_t)report->bytes_read);
    row_int(scan, "bytes_total", 0);
    row_int(scan, "tuples_processed", (int64_t)report->rows_read);
    row_end(scan);
}

static void add_index_build(struct system_scan *scan, const struct progress_report *report)
{
    if (report->command != PROGRESS_INDEX) return;
    begin_row(scan, report, "CREATE INDEX");
    row_int(scan, "index_relid", report->index_oid);
    row_text(scan, "phase",
             report->has_read_all ? "building index: loading tuples in tree" : "building index: scanning table");
    uint64_t total = report->has_read_all ? report->rows_read : report->rows_total;
    row_int(scan, "blocks_total", (int64_t)(total / ROWS_OF_A_BLOCK));
    row_int(scan, "blocks_done", (int64_t)(report->rows_read / ROWS_OF_A_BLOCK));
    row_int(scan, "tuples_total", (int64_t)total);
    row_int(scan, "tuples_done", (int64_t)(report->has_read_all ? report->keys_stored : report->rows_read));
    row_end(scan);
}

bool cluster_progress_rows(struct system_scan *scan) { return each_report(scan, add_any); }
bool pg_stat_progress_copy_rows(struct system_scan *scan) { return each_report(scan, add_copy); }
bool pg_stat_progress_create_index_rows(struct system_scan *scan) { return each_report(scan, add_index_build); }

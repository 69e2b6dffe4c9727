/* ageing_status.c - the view cairn.ageing.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/ageing_report.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"
#include "sql/storage/scan/due_rows.h"
#include "sql/system/system_internal.h"

enum { COUNTED_ROWS_MAX = 1000000 };

static const char *const pause_reasons[] = {
    [AGEING_PAUSED_BY_OWNER] = "the option ageing_paused is set",
    [AGEING_PAUSED_BY_LOAD] = "the table was loaded from a dump",
    [AGEING_PAUSED_IN_COPY] = "the table is a copy: of a branch, a template, a restore or a standby",
};

static void row_span(struct system_scan *scan, const char *column, struct interval span)
{
    if (interval_is_set(span)) row_set(scan, column, interval_value(scan->context.arena, span));
}

static void row_options(struct system_scan *scan, const struct relation *table)
{
    const struct ageing *ageing = table->ageing;
    row_span(scan, "partition_every", ageing->every);
    row_span(scan, "keep", ageing->keep);
    if (table_makes_partitions(table)) row_int(scan, "partitions_ahead", ageing->ahead);
    if (ageing->ttl_number != 0)
        row_text(scan, "ttl_column", table->columns[relation_column_by_number(table, ageing->ttl_number)].name);
    row_span(scan, "ttl_after", ageing->ttl_after);
    row_text(scan, "time_zone", ageing->zone_name);
}

/* The cause of a delay may quote rows. */
static void row_state(struct system_scan *scan, const struct relation *table, const struct ageing_report *report,
                      bool shows_rows)
{
    const struct ageing_delay *delay = ageing_report_find(report, scan->txn->database->oid, table->oid);
    enum ageing_pause pause = ageing_pause_of(scan->txn, table);
    row_text(scan, "state", pause != AGEING_RUNS ? "paused" : delay != NULL ? "behind" : "running");
    const char *reason = pause != AGEING_RUNS ? pause_reasons[pause] : NULL;
    if (delay != NULL) row_int(scan, "behind_since", delay->since_us);
    if (delay != NULL && shows_rows)
        reason = reason != NULL ? arena_printf(scan->context.arena, "%s; %s", reason, delay->cause) : delay->cause;
    row_text(scan, "reason", reason);
}

/* Returns when the next partition is due. */
static int64_t row_partitions(struct system_scan *scan, const struct relation *table, int64_t now_us)
{
    struct sql_names *names = &scan->txn->names;
    if (!table_makes_partitions(table)) return TIMESTAMP_INFINITY;
    struct time_scale scale = ageing_partition_scale(table);
    const struct relation *partition, *oldest = ageing_oldest(names, table, 0);
    int64_t covered = key_at_time(&scale, now_us), due = 0;
    for (size_t rank = 0; (partition = ageing_oldest(names, table, rank)) != NULL; rank++) {
        struct period period = partition_period(table, partition);
        if (period.lo <= covered && covered < period.hi) covered = period.hi;
        due += due == (int64_t)rank && ageing_drop_time(table, partition) <= now_us;
    }
    row_int(scan, "partitions", (int64_t)partition_count(table));
    if (covered != key_at_time(&scale, now_us)) row_int(scan, "made_until", time_of_key(&scale, covered));
    row_int(scan, "due_partitions", due);
    int64_t drop_us = oldest != NULL ? ageing_drop_time(table, oldest) : TIMESTAMP_INFINITY;
    if (drop_us != TIMESTAMP_INFINITY) row_text(scan, "next_partition", oldest->name);
    return drop_us;
}

/* Lowers *next_us to when the next row is due. */
static bool row_rows(struct system_scan *scan, const struct relation *table, int64_t now_us, int64_t *next_us)
{
    bool counts = row_wants(scan, "due_rows"), finds_next = row_wants(scan, "next_removal");
    int64_t due_rows = 0;
    for (enum row_rule_kind kind = 0; kind < ROW_RULE_KINDS; kind++) {
        struct row_rule rule;
        struct due_summary due = {0}, all = {.oldest = TIMESTAMP_INFINITY};
        if (!ageing_row_rule(&scan->txn->names, table, kind, &rule)) continue;
        if ((counts && !due_rows_summarize(scan->txn, &rule, row_rule_cutoff(&rule, now_us), COUNTED_ROWS_MAX, &due,
                                           scan->context.error)) ||
            (finds_next && !due_rows_summarize(scan->txn, &rule, TIMESTAMP_INFINITY, 0, &all, scan->context.error)))
            return false;
        due_rows += (int64_t)due.count;
        *next_us = MIN(*next_us, time_add(&rule.scale, time_of_key(&rule.scale, all.oldest), rule.life, 1));
    }
    row_int(scan, "due_rows", due_rows);
    return true;
}

static bool add_table(struct system_scan *scan, const struct relation *table, const struct ageing_report *report)
{
    struct sql_txn *txn = scan->txn;
    int64_t now_us = sql_txn_clock_us(txn);
    bool shows_rows = (privileges_held(txn, table) & MAY_READ) != 0 && !privileges_under_policies(txn, table);
    row_begin(scan);
    row_text(scan, "schema_name", schema_namespace_name(&txn->names, table->namespace_oid));
    row_text(scan, "name", table->name);
    row_options(scan, table);
    row_state(scan, table, report, shows_rows);
    int64_t next_us = row_partitions(scan, table, now_us);
    if (shows_rows && !row_rows(scan, table, now_us, &next_us)) return false;
    if (next_us != TIMESTAMP_INFINITY) row_int(scan, "next_removal", next_us);
    row_end(scan);
    return true;
}

bool cluster_ageing_rows(struct system_scan *scan)
{
    struct sql_txn *txn = scan->txn;
    struct ageing_report report;
    if (!sql_txn_ok(txn, ageing_report_read(txn->side, scan->context.arena, &report, &txn->data_error),
                    scan->context.error))
        return false;
    for (size_t i = 0; i < scan->object_count; i++)
        if (scan->objects[i]->ageing != NULL && !add_table(scan, scan->objects[i], &report)) return false;
    return !scan->failed;
}

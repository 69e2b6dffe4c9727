/* subscription_catalogs.c - the catalogs and views of this database's subscriptions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/replication/subscription.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/replication/conninfo.h"
#include "sql/system/system_internal.h"

struct listed {
    const struct subscription *subscription;
    struct subscribed_table *tables; /* those that still exist */
    size_t table_count;
};

static bool each_subscription(struct system_scan *scan, void (*add)(struct system_scan *scan, const struct listed *it))
{
    struct subscription_store store = subscription_store_of(scan->txn, scan->context.arena, scan->context.error);
    struct subscription *all;
    size_t count, stored;
    if (!subscription_list(&store, &all, &count)) return false;
    for (size_t i = 0; i < count; i++) {
        struct listed it = {&all[i]};
        if (!subscribed_list(&store, all[i].oid, &it.tables, &stored)) return false;
        for (size_t k = 0; k < stored; k++)
            if (schema_object(&scan->txn->names, it.tables[k].oid) != NULL) it.tables[it.table_count++] = it.tables[k];
        add(scan, &it);
    }
    return !scan->failed;
}

static void row_lsn(struct system_scan *scan, const char *column, uint64_t lsn)
{
    if (lsn != 0) row_set(scan, column, lsn_value(scan->context.arena, lsn));
}

static void row_time(struct system_scan *scan, const char *column, uint64_t time_us)
{
    if (time_us != 0) row_int(scan, column, (int64_t)time_us);
}

/* Administrators see it without the password, and others not at all. */
static const char *shown_connection(struct system_scan *scan, const struct subscription *subscription)
{
    struct conninfo info;
    struct sql_error ignored;
    return privileges_check_cluster(scan->txn, MAY_ADMINISTER, &ignored) &&
                   conninfo_parse(subscription->connection, scan->context.arena, &info, &ignored)
               ? conninfo_format(&info, false, scan->context.arena)
               : "<insufficient privilege>";
}

static void add_definition(struct system_scan *scan, const struct listed *it)
{
    const struct subscription *subscription = it->subscription;
    struct value publications[SUBSCRIPTION_PUBLICATIONS_MAX];
    for (size_t i = 0; i < subscription->publication_count; i++)
        publications[i] = value_string(subscription->publications[i]);
    row_begin(scan);
    row_int(scan, "oid", subscription->oid);
    row_int(scan, "subdbid", scan->txn->database->oid);
    row_set(scan, "subskiplsn", lsn_value(scan->context.arena, subscription->skip));
    row_text(scan, "subname", subscription->name);
    row_int(scan, "subowner", owner_oid(scan->txn, NULL));
    row_int(scan, "subenabled", subscription->job != 0);
    row_int(scan, "subbinary", (subscription->flags & SUBSCRIPTION_BINARY) != 0);
    row_int(scan, "substream", (subscription->flags & SUBSCRIPTION_STREAMING) != 0);
    row_char(scan, "subtwophasestate", 'd');
    row_int(scan, "subdisableonerr", (subscription->flags & SUBSCRIPTION_DISABLE_ON_ERROR) != 0);
    row_text(scan, "subconninfo", shown_connection(scan, subscription));
    row_text(scan, "subslotname", *subscription->slot != 0 ? subscription->slot : NULL);
    row_text(scan, "subsynccommit", subscription->synchronous_commit);
    row_array(scan, "subpublications", publications, subscription->publication_count);
    row_end(scan);
}

static void add_table_states(struct system_scan *scan, const struct listed *it)
{
    for (size_t i = 0; i < it->table_count; i++) {
        const struct subscribed_table *table = &it->tables[i];
        row_begin(scan);
        row_int(scan, "srsubid", it->subscription->oid);
        row_int(scan, "srrelid", table->oid);
        if (table->state != SUBSCRIBED_COPIED) row_char(scan, "srsubstate", table->rows != 0 ? 'd' : 'i');
        else row_char(scan, "srsubstate", it->subscription->position < table->lsn ? 's' : 'r');
        row_lsn(scan, "srsublsn", table->lsn);
        row_end(scan);
    }
}

static void add_statistics(struct system_scan *scan, const struct listed *it)
{
    const struct subscription *subscription = it->subscription;
    row_begin(scan);
    row_int(scan, "subid", subscription->oid);
    row_text(scan, "subname", subscription->name);
    row_lsn(scan, "received_lsn", subscription->position);
    row_time(scan, "last_msg_send_time", subscription->sent_us);
    row_time(scan, "last_msg_receipt_time", subscription->received_us);
    row_lsn(scan, "latest_end_lsn", subscription->position);
    row_time(scan, "latest_end_time", subscription->sent_us);
    row_end(scan);
}

static void add_error_counts(struct system_scan *scan, const struct listed *it)
{
    row_begin(scan);
    row_int(scan, "subid", it->subscription->oid);
    row_text(scan, "subname", it->subscription->name);
    row_int(scan, "apply_error_count", (int64_t)it->subscription->apply_errors);
    row_int(scan, "sync_error_count", (int64_t)it->subscription->copy_errors);
    row_end(scan);
}

static void add_progress(struct system_scan *scan, const struct listed *it)
{
    const struct subscription *subscription = it->subscription;
    bool copying = false, failing = *subscription->error != 0;
    for (size_t i = 0; i < it->table_count; i++) copying |= it->tables[i].state != SUBSCRIBED_COPIED;
    row_begin(scan);
    row_text(scan, "name", subscription->name);
    row_text(scan, "state",
             subscription->job == 0 ? "disabled"
             : failing              ? "failing"
             : copying              ? "copying"
                                    : "following");
    if (subscription->job != 0) row_int(scan, "job", (int64_t)subscription->job);
    if (subscription->position != 0)
        row_text(scan, "position", lsn_format(ARENA_NEW(scan->context.arena, struct lsn_text), subscription->position));
    row_time(scan, "complete_until", subscription->current_us);
    row_int(scan, "transactions", (int64_t)subscription->transactions);
    row_int(scan, "missing_rows", (int64_t)subscription->missing_rows);
    row_text(scan, "sqlstate", failing ? subscription->sqlstate : NULL);
    row_text(scan, "error", failing ? subscription->error : NULL);
    row_end(scan);
}

static void add_copies(struct system_scan *scan, const struct listed *it)
{
    for (size_t i = 0; i < it->table_count; i++) {
        const struct relation *table = schema_object(&scan->txn->names, it->tables[i].oid);
        row_begin(scan);
        row_text(scan, "subscription", it->subscription->name);
        row_text(scan, "schema_name", schema_namespace_name(&scan->txn->names, table->namespace_oid));
        row_text(scan, "name", table->name);
        row_int(scan, "copied", it->tables[i].state == SUBSCRIBED_COPIED);
        row_int(scan, "rows_copied", (int64_t)it->tables[i].rows);
        row_int(scan, "rows_estimate", (int64_t)it->tables[i].rows_estimate);
        row_end(scan);
    }
}

bool pg_subscription_rows(struct system_scan *scan) { return each_subscription(scan, add_definition); }
bool pg_subscription_rel_rows(struct system_scan *scan) { return each_subscription(scan, add_table_states); }
bool pg_stat_subscription_rows(struct system_scan *scan) { return each_subscription(scan, add_statistics); }
bool pg_stat_subscription_stats_rows(struct system_scan *scan) { return each_subscription(scan, add_error_counts); }
bool cluster_subscriptions_rows(struct system_scan *scan) { return each_subscription(scan, add_progress); }
bool cluster_subscribed_tables_rows(struct system_scan *scan) { return each_subscription(scan, add_copies); }

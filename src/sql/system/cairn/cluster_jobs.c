/* cluster_jobs.c - the views cairn.jobs, cairn.job_attempts, cairn.job_counters and cairn.column_cache.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"
#include "sql/files/column_cache.h"
#include "sql/system/system_internal.h"

/* As over HTTP, jobs are for administrators: they show what programs have printed. */
static bool add_rows(struct system_scan *scan, enum job_listing listing)
{
    struct sql_txn *txn = scan->txn;
    const struct sql_engine_options *options = &txn->engine->options;
    return privileges_check_cluster(txn, MAY_ADMINISTER, scan->context.error) &&
           sql_txn_ok(txn, options->list_jobs(options->files, listing, scan->rows, &txn->data_error),
                      scan->context.error);
}

bool cluster_jobs_rows(struct system_scan *scan) { return add_rows(scan, LISTING_JOBS); }
bool cluster_job_attempts_rows(struct system_scan *scan) { return add_rows(scan, LISTING_ATTEMPTS); }
bool cluster_job_counters_rows(struct system_scan *scan) { return add_rows(scan, LISTING_COUNTERS); }

static void add_cached_column(void *ctx, const struct cached_column_info *info)
{
    struct system_scan *scan = ctx;
    if (info->project != sql_txn_project(scan->txn)) return;
    row_begin(scan);
    row_text(scan, "source", info->title);
    row_int(scan, "column_number", (int64_t)info->column + 1);
    row_int(scan, "rows", (int64_t)info->rows);
    row_int(scan, "bytes", (int64_t)info->bytes);
    row_int(scan, "hits", (int64_t)info->hits);
    row_end(scan);
}

bool cluster_column_cache_rows(struct system_scan *scan)
{
    column_cache_each(scan->txn->engine->column_cache, add_cached_column, scan);
    return !scan->failed;
}

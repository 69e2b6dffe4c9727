/* cluster_jobs.c - the views cairn.jobs, cairn.job_attempts and cairn.job_counters.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/session/session_internal.h"
#include "query/system/system_internal.h"

/* As over HTTP, jobs are for administrators: they show what programs have printed. */
static bool add_rows(struct system_scan *scan, enum job_listing listing)
{
    struct sql_session *session = scan->session;
    const struct sql_engine_options *options = &session->engine->options;
    return privileges_check_cluster(session, MAY_ADMINISTER, scan->context.error) &&
           session_data_ok(session, options->list_jobs(options->files, listing, scan->rows, &session->data_error),
                           scan->context.error);
}

bool cluster_jobs_rows(struct system_scan *scan) { return add_rows(scan, LISTING_JOBS); }
bool cluster_job_attempts_rows(struct system_scan *scan) { return add_rows(scan, LISTING_ATTEMPTS); }
bool cluster_job_counters_rows(struct system_scan *scan) { return add_rows(scan, LISTING_COUNTERS); }

/* job_functions.c - cairn.next_run, cairn.check_schedule_user, cairn.start_schedules and cairn.run_job.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/schedule/job_functions.h"

#include "data/access/project.h"
#include "data/projects.h"
#include "scalar/func/support.h"
#include "scalar/func/writers.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/extensions/cron_extension.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/schedule/cron.h"

#define LATEST_US (INT64_C(1) << 62) /* in about the year 148,000 */

static const struct job_hooks *hooks;

void job_hooks_register(const struct job_hooks *registered)
{
    if (hooks != registered) hooks = registered; /* the threads of another node in this process may be reading it */
}

bool schedules_time_zone(const struct sql_txn *txn, struct time_zone *out, struct sql_error *err)
{
    const char *name = sql_settings_get(txn->settings, "cron.timezone", NULL);
    *out = (struct time_zone){0};
    return name == NULL || name[0] == 0 || time_zone_find(bytes_str(name), out) ||
           sql_fail(err, "22023", "invalid value for parameter \"cron.timezone\": \"%.100s\"", name);
}

static bool next_run(struct call *call, const struct value *args, struct value *out)
{
    struct cron cron;
    if (!cron_parse(value_view(args[0]), &cron, call->context->error) ||
        !schedules_time_zone(call->context->txn, &cron.zone, call->context->error) || !sql_keep_going(call->context))
        return false;
    if (!timestamp_is_finite(args[1].i) || args[1].i > LATEST_US) return give(out, value_null());
    int64_t next_ms = cron_next_ms(&cron, floor_divide(args[1].i, 1000) + SQL_EPOCH_UNIX_US / 1000);
    if (next_ms == CRON_NEVER) return give(out, value_null());
    return timestamp_result(call->context, (__int128)next_ms * 1000 - SQL_EPOCH_UNIX_US, out);
}

/* The policy of cron.job is not enough, as a user with BYPASSRLS must not gain the rights of others. */
static bool check_schedule_user(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (bytes_equal(value_view(args[0]), bytes_str(sql_txn_user(txn))) ||
        privileges_check_database(txn, MAY_ADMINISTER, err))
        return give(out, value_string(""));
    return sql_fail(err, "42501",
                    "permission denied: only an administrator of the database may change the jobs of another user");
}

static bool check_may_start(const struct call *call)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (hooks == NULL || txn->session == NULL || !txn_active(txn->data))
        return sql_fail(err, "0A000", "%s can only be called in a session's transaction", call->function->name);
    return sql_txn_check_writable(txn, call->function->name, err);
}

static bool is_in_project_branch(struct data *data)
{
    const struct project *project = policy_project(access_policy(data_access(data_of_default_project(data))),
                                                   data_project(data));
    return project != NULL && project->branch.n != 0;
}

/* A branch gets no copy of its parent's job, so its schedules rest unless this starts one. */
static bool start_schedules(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    bool is_branch = false;
    if (!check_may_start(call) || !database_is_branch(txn, &is_branch, err)) return false;
    if (schema_find_extension(&txn->names, CRON_EXTENSION) == NULL)
        return sql_fail(err, "55000", "this database does not have the extension " CRON_EXTENSION);
    if (is_branch || is_in_project_branch(data_of(txn->data)))
        sql_txn_notice(txn, "NOTICE", "00000", "schedules do not run in a branch");
    else if (!hooks->start_schedules(txn, err)) return false;
    return give(out, value_string(""));
}

static bool run_job(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    bool is_branch = false;
    uint64_t id = 0;
    if (!check_may_start(call) || !privileges_check_cluster(txn, MAY_ADMINISTER, err) ||
        !database_is_branch(txn, &is_branch, err))
        return false;
    if (!txn->identity.is_client) return sql_fail(err, "0A000", "a job can't run another job");
    if (is_branch)
        return sql_fail(err, "42501", "database \"%s\" is a branch, and can't run jobs", sql_txn_database(txn));
    txn->run->irrevocable = true;
    return hooks->run_job(txn, value_view(args[0]), &id, err) && give(out, value_int((int64_t)id));
}

enum { WRITER = FUNCTION_VOLATILE | FUNCTION_SESSION | FUNCTION_WRITES };

const struct function job_functions[] = {
    SQL_FUNCTION("cairn.next_run", next_run, TYPE_TIMESTAMPTZ, (TYPE_TEXT, TYPE_TIMESTAMPTZ),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("cairn.check_schedule_user", check_schedule_user, TYPE_VOID, (TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    SQL_FUNCTION("cairn.start_schedules", start_schedules, TYPE_VOID, (TYPE_NONE), .flags = WRITER),
    SQL_FUNCTION("cairn.run_job", run_job, TYPE_INT8, (TYPE_TEXT), .flags = WRITER),
    {0},
};

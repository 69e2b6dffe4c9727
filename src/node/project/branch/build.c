/* build.c - creates or resets the branch of a project.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   without a mask    parent ──copy──► branch
 *   with one          parent ──copy──► scratch project, where the mask is applied ──copy──► branch
 *
 * A copy has no history. So the second copy leaves a masked branch nothing of the original values to find, by whichever way a client
 * reads the past. */
#include "data/access/project_life.h"
#include "data/account.h"
#include "data/bulk/transfer.h"
#include "data/projects.h"
#include "data/read_only.h"
#include "data/shares.h"
#include "job/storage_meter.h"
#include "node/project/branch/mask/mask.h"
#include "node/project/purger.h"
#include "router/gate/gate.h"
#include "sql/branch/project/project_copy.h"
#include "sql/catalog/txn/txn.h"

#define CANCEL_CHECK_NS (100 * NS_PER_MS)
#define FIRST_PAUSE_NS  (100 * NS_PER_MS)
enum { ATTEMPTS_MAX = 5 };

/* ---- sessions, and their cancel ---- */

static void drop_description(void *ctx, const struct sql_result_shape *shape) {}
static void drop_tag(void *ctx, const char *tag) {}
static void drop_event(void *ctx) {}
static void begin_copy(void *ctx, bool from_client, bool binary, size_t column_count) {}
static bool drop_copied(void *ctx, struct bytes data, struct sql_error *err) { return true; }

static bool pass_row(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err)
{
    struct row_taker taker = ((const struct branch_build *)ctx)->rows;
    return taker.take == NULL || taker.take(taker.ctx, shape, values, err);
}

static bool refuse_copy(void *ctx, struct bytes *out, struct sql_error *err)
{
    return sql_unsupported(err, "COPY FROM STDIN in a mask script");
}

static void pass_notice(void *ctx, const char *severity, const struct sql_error *notice)
{
    const struct branch_request *request = ((struct branch_build *)ctx)->request;
    if (request->notice != NULL) request->notice(request->ctx, notice->message);
}

static void terminate(void *build, const struct sql_error *cause)
{
    sql_session_abandon(((struct branch_build *)build)->session);
}

struct sql_session *build_open_session(struct branch_build *build, struct data *project)
{
    static const struct sql_frontend frontend = {.describe = drop_description,
                                                 .row = pass_row,
                                                 .complete = drop_tag,
                                                 .notice = pass_notice,
                                                 .copy_begin = begin_copy,
                                                 .copy_read = refuse_copy,
                                                 .copy_write = drop_copied,
                                                 .copy_end = drop_event,
                                                 .terminate = terminate};
    ASSERT(build->session == NULL);
    build->session = sql_session_new(data_servers(project)->sql, &frontend, build);
    return build->session;
}

void build_close_session(struct branch_build *build)
{
    sql_session_free(build->session);
    build->session = NULL;
}

static bool is_cancelled(const struct branch_request *request)
{
    return request->is_cancelled != NULL && request->is_cancelled(request->ctx);
}

static void check_cancel(struct env_timer *timer)
{
    struct branch_build *build = CONTAINER_OF(timer, struct branch_build, cancel_timer);
    if (build->session != NULL && is_cancelled(build->request)) sql_session_abandon(build->session);
    env_timer_start(timer, CANCEL_CHECK_NS);
}

/* ---- copying ---- */

/* A clone needs all replicas, and a copy only a majority. A table that is dropped or created meanwhile can fail a copy of the present. */
static bool may_pass(enum status st, bool is_of_the_past)
{
    return st == ST_CONFLICT || (!is_of_the_past && (st == ST_TOO_OLD || st == ST_NOT_FOUND));
}

/* Each attempt fills a project of its own. The caller ends *out, whatever the status. */
static enum status copy_project(struct branch_build *build, uint32_t source, hlc_t moment, enum copy_purpose purpose,
                                struct draft_project *out)
{
    struct data *from = data_of_project(build->request->data, source);
    if (from == NULL) return error_set(build->err, ST_STOPPED, "%s", data_stop_reason(build->request->data));
    struct project_copy copy = {sql_session_txn(build_open_session(build, from)), .purpose = purpose,
                                .list = &build->list};
    enum status st = ST_OK;
    for (unsigned count = 1; st == ST_OK && (st = draft_add(build, source, out)) == ST_OK; count++) {
        bool could_clone = !copy.clone_has_failed;
        copy.target = out->data;
        copy.moment = moment;
        st = project_copy(&copy, build->err);
        if (st == ST_OK || count == ATTEMPTS_MAX || data_stopping(out->data)) break;
        if (could_clone && copy.clone_has_failed)
            sql_txn_notice(copy.txn, "NOTICE", "00000", "the rows can't be shared, and are copied instead: %s",
                           build->err->text);
        else if (!may_pass(st, moment != 0)) break;
        draft_end(build, out);
        st = data_sleep(copy.txn->data, FIRST_PAUSE_NS << (count - 1), build->err);
    }
    out->moment = copy.moment;
    out->filled_at = copy.filled_at;
    build_close_session(build);
    return st;
}

static enum status mask_and_copy(struct branch_build *build, struct draft_project *scratch, struct draft_project *out)
{
    bool is_list = mask_is_packed_list(build->origin.mask);
    enum status st = draft_take_users(build, scratch);
    if (st == ST_OK) st = (is_list ? mask_apply_list : mask_run_script)(build, scratch);
    if (st == ST_OK) st = copy_project(build, scratch->id, 0, is_list ? COPY_AFTER_LIST : COPY_AFTER_SCRIPT, out);
    if (st == ST_OK) st = draft_take_users(build, out);
    return st == ST_OK ? mask_analyze(build, out) : st;
}

static enum status fill_and_open(struct branch_build *build)
{
    struct draft_project first = {0}, masked = {0};
    bool has_mask = build->mask.n != 0;
    enum copy_purpose purpose = !has_mask                                 ? COPY_WHOLE
                                : mask_is_packed_list(build->origin.mask) ? COPY_BEFORE_LIST
                                                                          : COPY_BEFORE_SCRIPT;
    enum status st = copy_project(build, build->origin.parent, build->request->moment, purpose, &first);
    build->origin.moment = first.moment;
    if (st == ST_OK && has_mask) st = mask_and_copy(build, &first, &masked);
    if (st == ST_OUTCOME_UNKNOWN) st = ST_UNAVAILABLE; /* that of the whole is known */
    if (st == ST_OK && is_cancelled(build->request)) st = error_set(build->err, ST_CANCELLED, "the client is gone");
    if (st == ST_OK) st = draft_open(build, has_mask ? &masked : &first);
    draft_end(build, &first);
    draft_end(build, &masked);
    if (st == ST_OK) project_await_nodes(build->request->data);
    return st;
}

/* ---- requests ---- */

static enum status prepare(const struct branch_request *request, struct error *err)
{
    struct data_session *session = data_session_open(request->data, PRINCIPAL_NODE);
    enum status st = data_catch_up_settings(session, err);
    data_session_close(session);
    if (st != ST_OK) return st == ST_OUTCOME_UNKNOWN ? ST_UNAVAILABLE : st;
    if (data_check_writable(request->data, err) != ST_OK) return ST_READ_ONLY;
    if (data_is_being_restored(request->data))
        return error_set(err, ST_BUSY, "a restore into this cluster is unfinished");
    struct data *own = data_of_project(request->data, request->principal.project);
    if (own == NULL) return error_set(err, ST_STOPPED, "%s", data_stop_reason(request->data));
    share_enter(own, request->principal);
    return share_check_own_storage(own, 0, err);
}

static enum status refuse_or_warn(struct branch_build *build, const char *text)
{
    const struct branch_request *request = build->request;
    if (request->principal.project != PROJECT_DEFAULT)
        return error_set(build->err, ST_QUOTA, "no branch was made, because %s", text);
    if (request->notice != NULL) request->notice(request->ctx, text);
    return ST_OK;
}

/* The cluster's administrator is only warned, being able to give the branch a share of its own. Measuring fails if another branch is
 * dropped meanwhile, which is no reason to refuse this one. */
static enum status check_branch_has_room(struct branch_build *build)
{
    struct data *d = build->request->data;
    const struct project *root = policy_project(access_cluster_policy(data_access(d)), build->origin.family);
    if (!project_has_servers(root)) return ST_OK;
    bool is_common = root->limits.branch_stored_bytes == 0;
    uint64_t limit = is_common ? root->share.stored_bytes : root->limits.branch_stored_bytes, others = 0;
    struct data *parent = data_ref(data_of_project(d, build->origin.parent));
    struct error ignored;
    bool is_full = limit != 0 && parent != NULL && storage_meter_measure(parent, NULL, NULL, &ignored) == ST_OK &&
                   (!is_common || storage_meter_common_branches(d, build->origin.family, &others, &ignored) == ST_OK) &&
                   others + data_account(parent)->live_bytes >= limit;
    data_unref(parent);
    if (!is_full) return ST_OK;
    return refuse_or_warn(build, is_common
                                     ? "with this branch the project's branches reach their limit of stored data, and "
                                       "refuse writes: drop a branch, or make room with 'cairn project share'"
                                     : "the project stores more than a branch may, so the branch refuses writes: raise "
                                       "--branch-stored with 'cairn project share'");
}

static enum status run(struct branch_build *build, enum status (*plan)(struct branch_build *build))
{
    struct data *d = build->request->data;
    env_timer_init(data_loop(d), &build->cancel_timer, check_cancel);
    env_timer_start(&build->cancel_timer, CANCEL_CHECK_NS);
    enum status st = prepare(build->request, build->err);
    if (st == ST_OK) st = plan(build);
    if (st == ST_OK) st = mask_check_patterns(build);
    if (st == ST_OK && build->replaced == 0) st = check_branch_has_room(build);
    if (st == ST_OK) st = project_login_make(data_access(d), &build->login, build->err);
    if (st == ST_OK) project_purger_relieve(d);
    if (st == ST_OK) st = fill_and_open(build);
    env_timer_stop(&build->cancel_timer);
    buf_deinit(&build->mask);
    arena_deinit(&build->arena);
    return st;
}

enum status project_branch_create(const struct branch_request *request, struct project_login *out, struct error *err)
{
    struct branch_build build = {request, err};
    enum status st = run(&build, build_plan_creation);
    if (st == ST_OK) *out = build.login;
    return st;
}

enum status project_branch_draft_mask(const struct branch_request *request, struct buf *out, struct error *err)
{
    struct branch_build build = {request, err};
    const struct project *parent = NULL;
    enum status st = build_find_parent(&build, &parent);
    if (st != ST_OK) return st;
    struct data *project = data_ref(data_of_project(request->data, parent->id));
    if (project == NULL) return error_set(err, ST_STOPPED, "%s", data_stop_reason(request->data));
    st = mask_draft(&build, project, out);
    data_unref(project);
    return st;
}

enum status project_branch_reset(const struct branch_request *request, struct error *err)
{
    return run(&(struct branch_build){request, err}, build_plan_reset);
}

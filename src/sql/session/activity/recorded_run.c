/* recorded_run.c - see recorded_run.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/recorded_run.h"

#include <stdio.h>

#include "base/hash.h"
#include "data/recent_runs.h"
#include "data/record/events.h"
#include "env/fiber.h"
#include "sql/catalog/txn/usage.h"
#include "sql/exec/query_sample.h"
#include "sql/parse/conditions.h"
#include "sql/session/session_internal.h"

enum { SAMPLED_QUERY_BYTES_MAX = 1 << 20, SAMPLED_PLAN_BYTES_MAX = 32 << 10, RECENT_PLANS_BYTES_MAX = 1 << 20 };
enum { SLOWER_TIMES = 3 };
#define SAMPLE_EVERY_NS (30 * (60 * NS_PER_S)) /* see NOTE_REACH_MS in data/record/files.c */
#define TIME_EVERY_NS   (5 * (60 * NS_PER_S))
#define SLOW_NS         NS_PER_S
#define SLOWER_MIN_NS   (50 * NS_PER_MS)
#define UNRUN_TEXT      "(a statement that failed before or after its run)"

static struct request_kinds *kinds_of(const struct sql_session *session)
{
    return statement_stats_kinds(session->engine);
}

/* NULL if it was removed while its statement ran. */
static struct counted_kind *running_kind(const struct sql_session *session)
{
    return map_get(&kinds_of(session)->by_key, session->last_stats_key);
}

static struct recent_runs *runs_of(struct sql_session *session, struct counted_kind *kind,
                                   const struct sql_error *failure)
{
    if (kind == NULL) return NULL;
    struct env *env = session->engine->env;
    struct recent_runs *runs = failure != NULL ? recent_runs_of(kinds_of(session), kind, env, 0, failure->sqlstate,
                                                                recorded_reason(failure))
                                               : recent_runs_of(kinds_of(session), kind, env, session->recorded.plan_id,
                                                                NULL, NULL);
    if (runs != NULL && runs->database[0] == 0)
        snprintf(runs->database, sizeof runs->database, "%s", sql_txn_database(session->txn));
    return runs;
}

const char *recorded_reason(const struct sql_error *err)
{
    static const char *const timeouts[] = {"statement timeout", "lock timeout", "transaction timeout"};
    for (size_t i = 0; err->sqlstate[0] != 'P' && i < ARRAY_COUNT(timeouts); i++)
        if (strstr(err->message, timeouts[i]) != NULL) return timeouts[i];
    return condition_name(err->sqlstate);
}

/* ---- runs ---- */

void recorded_run_begin(struct sql_session *session, const struct portal *portal)
{
    struct recorded_run *run = &session->recorded;
    *run = (struct recorded_run){.is_call = portal->state == PORTAL_READY};
    if (!record_is_on() || portal->statement->node == NULL || fiber_current() == NULL) return;
    run->plan_id = portal->recorded_plan_id;
    run->began_ns = sql_txn_clock_ns(session->txn);
    run->times = fiber_times(run->began_ns);
}

/* Timing keeps a query's workers on their event loops. So such a query is timed only once it has become slower. */
static bool is_slow(const struct recorded_run *run, const struct counted_kind *kind, uint64_t took_ns)
{
    return took_ns >= SLOWER_MIN_NS &&
           (took_ns / SLOWER_TIMES >= kind->min_ns || (took_ns >= SLOW_NS && !run->runs_elsewhere));
}

void recorded_run_end(struct sql_session *session, const struct sql_error *failure)
{
    struct recorded_run *run = &session->recorded;
    struct counted_kind *kind = run->began_ns != 0 ? running_kind(session) : NULL;
    struct recent_runs *runs = runs_of(session, kind, failure);
    if (runs != NULL) {
        uint64_t now_ns = sql_txn_clock_ns(session->txn), took_ns = now_ns - run->began_ns;
        struct fiber_times times = fiber_times(now_ns);
        run_times_count(&runs->times, run->is_call || failure != NULL, took_ns);
        runs->times.rows += run->rows;
        for (size_t i = 0; i < TIME_KINDS; i++) runs->spent.ns[i] += times.ns[i] - run->times.ns[i];
        request_work_add(&runs->work, session->work_before, usage_work(&session->txn->runtime));
        if (failure == NULL && is_slow(run, kind, took_ns) && now_ns >= kind->next_timing_ns) kind->wants_timing = true;
        run->has_failed = failure != NULL;
    }
    run->began_ns = 0;
    run->timed = NULL;
}

void recorded_run_note_error(struct sql_session *session, const struct sql_error *err)
{
    bool is_recorded = session->recorded.has_failed;
    session->recorded.has_failed = false;
    if (is_recorded || !record_is_on() || session->txn->database == NULL || session->txn->abandoned) return;
    const char *user = sql_txn_user(session->txn);
    uint64_t query_id = hash64(BYTES_LIT(UNRUN_TEXT), 0) | 1;
    uint64_t key = hash64(bytes_str(user), query_id + session->txn->database->oid);
    struct counted_kind *kind = request_kinds_use(kinds_of(session), key);
    if (kind == NULL) {
        kind = request_kinds_add(kinds_of(session), key, user, BYTES_LIT(UNRUN_TEXT));
        kind->query_id = query_id;
        kind->protocol = PROTOCOL_POSTGRESQL;
        kind->database = session->txn->database->oid;
    }
    struct recent_runs *runs = runs_of(session, kind, err);
    if (runs != NULL) run_times_count(&runs->times, true, 0);
}

/* ---- plans ---- */

/* Notes that the plan is sampled now, unless it was lately. The kind forgets the plan that it sampled first. */
static bool is_due_for_sample(struct counted_kind *kind, uint64_t plan_id, uint64_t now_ns)
{
    struct sampled_plan *place = kind->plans;
    for (struct sampled_plan *plan = kind->plans; plan < kind->plans + ARRAY_COUNT(kind->plans); plan++) {
        if (plan->id == plan_id && now_ns < plan->again_ns) return false;
        if (plan->again_ns < place->again_ns) place = plan;
    }
    if (place->again_ns + NS_PER_S > now_ns + SAMPLE_EVERY_NS) return false; /* it has ever new plans */
    *place = (struct sampled_plan){plan_id, now_ns + SAMPLE_EVERY_NS};
    return true;
}

/* Making a plan's text may block, so the entry is looked up only afterwards. Frees `plan`. */
static struct recent_runs *keep_plan(struct sql_session *session, bool is_timed, struct buf *plan)
{
    struct recent_runs *runs = runs_of(session, running_kind(session), NULL);
    kinds_of(session)->recent_plan_bytes += plan->n;
    if (runs != NULL && plan->n <= SAMPLED_PLAN_BYTES_MAX) {
        struct buf *kept = is_timed ? &runs->timed_plan : &runs->plan;
        buf_clear(kept);
        buf_put_bytes(kept, buf_view(plan));
    }
    buf_deinit(plan);
    return runs;
}

static bool pass_on_interruption(const struct sql_error *error, struct sql_error *err)
{
    if (strcmp(error->sqlstate, "57014") != 0 && strcmp(error->sqlstate, "57P01") != 0) return true;
    *err = *error;
    return false;
}

static bool sample_plan(struct sql_session *session, const struct query *query, struct sql_error *err)
{
    struct buf plan = {0};
    struct sql_error error;
    bool ok = query_size_bytes(query) > SAMPLED_QUERY_BYTES_MAX ||
              query_sample_plan(session->txn, query, &plan, &error);
    if (!ok) buf_clear(&plan);
    struct recent_runs *runs = keep_plan(session, false, &plan);
    if (runs != NULL && runs->reads.n == 0) query_describe_reads(query, &runs->reads);
    return ok || pass_on_interruption(&error, err);
}

bool recorded_run_open_query(struct sql_session *session, struct portal *portal, struct query *query,
                             struct sql_error *err)
{
    struct recorded_run *run = &session->recorded;
    if (run->began_ns == 0 || session->txn->run != &session->txn->bottom) return true;
    struct plan_shape shape = query_shape(query);
    struct counted_kind *kind = running_kind(session);
    run->plan_id = portal->recorded_plan_id = shape.id;
    run->runs_elsewhere = shape.runs_elsewhere;
    if (kind == NULL || kinds_of(session)->recent_plan_bytes >= RECENT_PLANS_BYTES_MAX) return true;
    if (kind->wants_timing && query_size_bytes(query) <= SAMPLED_QUERY_BYTES_MAX &&
        query_begin_timing(portal->cursor)) {
        kind->wants_timing = false;
        kind->next_timing_ns = run->began_ns + TIME_EVERY_NS;
        run->timed = portal->cursor;
    }
    return !is_due_for_sample(kind, shape.id, run->began_ns) || sample_plan(session, query, err);
}

bool recorded_run_end_query(struct sql_session *session, struct query_cursor *cursor, struct sql_error *err)
{
    struct recorded_run *run = &session->recorded;
    struct buf plan = {0};
    struct sql_error error;
    if (run->timed != cursor) return true;
    run->timed = NULL;
    bool ok = query_sample_timed_plan(cursor, sql_txn_clock_ns(session->txn) - run->began_ns, &plan, &error);
    if (!ok) buf_clear(&plan);
    keep_plan(session, true, &plan);
    return ok || pass_on_interruption(&error, err);
}

/* view.c - runs the epochs of a continuous view.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/view.h"

#include "base/mutation.h"
#include "data/changes/changes.h"
#include "data/changes/wakeup.h"
#include "data/txn/handover.h"
#include "sql/catalog/object.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/compile/routines.h"
#include "sql/continuous/compile/view_rules.h"
#include "sql/continuous/operators/input_times.h"
#include "sql/continuous/operators/set_aside.h"
#include "sql/continuous/readers/table_feed.h"
#include "sql/continuous/rest.h"
#include "sql/continuous/tasks.h"
#include "sql/distribute/team.h"
#include "sql/storage/storage.h"

enum {
    SPREAD_ROWS = 1000,
    LARGE_TABLE_ROWS = 100000,
    PACE_ROWS_MIN = 2000,
    PACE_ROWS_FIRST = 50000,
    PACE_STEP_MAX = 16,
    LOST_TEAMS_MAX = 2
};
enum { LINGER_TIMES = 8 };
#define RESTING_INTERVAL_NS_MAX \
    (10 * NS_PER_S) /* after a longer one, a feed may no longer reach back to the position */
#define LONG_EPOCH_NS  NS_PER_S
#define PAUSED_LOOK_NS (500 * NS_PER_MS)
#define PACED_NS_MIN \
    (200 * NS_PER_MS) /* an epoch with a backlog aims to take at least so long, which pays for its commit */

struct state continuous_view_state(struct sql_txn *txn, const struct relation *view, uint8_t prefix[4],
                                   struct sql_error *err)
{
    put_be32(prefix, view->continuous.state_id);
    return (struct state){txn, txn->database->table, bytes_of(prefix, 4), err};
}

/* Expressions see the time zone and the time of the view's creation, whichever session runs them. */
bool flow_init(struct dataflow *flow, struct sql_txn *txn, const struct relation *view, int64_t now_us,
               struct sql_error *err)
{
    const struct continuous_options *options = &view->continuous;
    *flow = (struct dataflow){.view = view,
                              .outer_view = txn->computed_view,
                              .time_zone.offset_s = options->zone_offset_s,
                              .hash_seed = env_random_u64(txn->engine->env),
                              .now_us = now_us,
                              .has_origins = options->reading.skips_errors,
                              .rows_alone = UINT64_MAX,
                              .task_count = 1};
    txn->computed_view = view;
    flow->errors.seed = flow->hash_seed;
    flow->state = continuous_view_state(txn, view, flow->prefix, err);
    if (options->zone_name != NULL && !time_zone_find(bytes_str(options->zone_name), &flow->time_zone))
        return sql_fail(err, "22023", "time zone \"%s\" not recognized", options->zone_name);
    builder_init(&flow->builder, &txn->context, &flow->arena, err);
    struct sql_context *context = &flow->builder.context;
    context->time_zone = &flow->time_zone;
    context->transaction_time_us = context->statement_time_us = options->created_us;
    context->extra_float_digits = 1;
    context->edition = options->edition; /* a row must be taken back as it was once added */
    context->style = (struct text_style){0};
    flow->evaluator = (struct evaluator){.context = *context, .site_arena = &flow->arena};
    return true;
}

static bool open_flow(struct dataflow *flow, struct sql_txn *txn, const struct relation *view, int64_t now_us,
                      struct sql_error *err)
{
    return flow_init(flow, txn, view, now_us, err) && flow_compile(flow) && input_times_plan(flow);
}

static void deinit_operator(struct flow_operator *op)
{
    if (op->class->deinit != NULL) op->class->deinit(op);
    arena_deinit(&op->scratch);
    arena_deinit(&op->held_arena);
}

void flow_close(struct dataflow *flow)
{
    for (size_t i = 0; i < flow->operator_count; i++) {
        deinit_operator(flow->operators[i]);
        if (flow->operators[i]->exchange != NULL) deinit_operator(flow->operators[i]->exchange);
    }
    if (flow->task == 0) team_end(flow->team);
    if (flow->view != NULL) flow->state.txn->computed_view = flow->outer_view;
    memo_clear(&flow->errors);
    set_aside_free(flow);
    buf_deinit(&flow->late_rows);
    arena_deinit(&flow->arena);
}

static bool load_checkpoint(struct dataflow *flow)
{
    struct checkpoint *checkpoint = &flow->checkpoint;
    catalog_guard(flow->state.txn, flow->view);
    if (!checkpoint_read(&flow->state, DATA_UPDATE, &flow->arena, checkpoint)) return false;
    checkpoint_locate_spaces(checkpoint, &flow->state);
    flow->is_first = checkpoint->number == 0;
    if (checkpoint->position_count == 0) {
        checkpoint->fingerprint = flow->fingerprint;
        checkpoint->position_count = flow->operator_count;
        checkpoint->positions = ARENA_ARRAY(&flow->arena, struct position, flow->operator_count);
    }
    return (checkpoint->fingerprint == flow->fingerprint && checkpoint->position_count == flow->operator_count) ||
           sql_fail(flow->state.err, "55000",
                    "something that the query of \"%s\" uses has been redefined: run REFRESH MATERIALIZED VIEW",
                    flow->view->name);
}

static bool finish_operators(struct dataflow *flow)
{
    struct flow_operator *replayed = flow->replayed_groups;
    if (replayed != NULL && !flow_replay_groups(replayed)) return false;
    for (size_t i = replayed != NULL ? replayed->number + 1u : 0; i < flow->operator_count; i++) {
        struct flow_operator *op = flow->operators[i];
        bool runs_here = flow->task == 0 || op->place != FLOW_IN_FIRST_TASK;
        if ((runs_here && op->class->finish != NULL && !op->class->finish(op)) ||
            (op->exchange != NULL && !op->exchange->class->finish(op->exchange)))
            return false;
    }
    return input_times_finish(flow) && set_aside_finish(flow);
}

bool flow_run(struct dataflow *flow)
{
    struct routine_scope scope;
    if (flow->unmet != NULL) {
        *flow->state.err = *flow->unmet;
        return false;
    }
    if (!flow->calls_routines) return finish_operators(flow);
    bool ok = view_routines_enter(&scope, flow->state.txn, flow->view, flow->state.err) && finish_operators(flow);
    view_routines_leave(&scope, flow->state.txn);
    return ok;
}

/* ---- the first task ---- */

struct epoch {
    struct sql_txn *txn;
    const struct relation *view;
    struct sql_error *err;
    uint64_t reading_ns;   /* for all its streams; 0: each is read to its end */
    bool may_spread;       /* over several tasks */
    bool is_known_busy;    /* an attempt in one task has found too many rows */
    struct dataflow flow;  /* of the last attempt */
    struct wakeup *wakeup; /* or NULL */
    bool is_idle, is_worth_committing, rests;
    uint64_t late_before; /* the checkpoint's count */
    struct feed_keeper *keeper;
    hlc_t snapshot;
};

/* If the feed ended before the last snapshot, the epoch would compare whole tables, and so take long enough to do the same to the next. */
static void keep_feeds(struct epoch *epoch)
{
    const struct dataflow *flow = &epoch->flow;
    hlc_t oldest = epoch->snapshot = txn_snapshot_time(epoch->txn->data);
    if (epoch->keeper != NULL || flow->parts.count == 0) return;
    for (size_t i = 0; i < flow->operator_count; i++) {
        hlc_t last = flow->operators[i]->class->prepare != NULL ? flow_position(flow->operators[i])->major : 0;
        if (last != 0) oldest = MIN(oldest, last);
    }
    epoch->keeper = feed_keeper_open(epoch->txn->data, oldest);
    for (size_t i = 0; i < flow->parts.count; i++) feed_keeper_add(epoch->keeper, flow->parts.items[i].table);
}

/* The next epoch can begin only when this one's commit has been written, which takes some times as long as its work. */
static void release_feeds(struct epoch *epoch, bool succeeded, uint64_t taken_ns)
{
    feed_keeper_close(epoch->keeper, epoch->snapshot,
                      succeeded && taken_ns > LONG_EPOCH_NS ? LINGER_TIMES * taken_ns : 0);
}

/* The checkpoint is locked before the snapshot is taken, so snapshots rise from one checkpoint to the next. */
static bool take_snapshot(struct dataflow *flow)
{
    struct sql_txn *txn = flow->state.txn;
    txn_statement(txn->data);
    for (size_t i = 0; i < flow->operator_count; i++) {
        struct flow_operator *op = flow->operators[i];
        if (op->class->prepare != NULL && !op->class->prepare(op, &flow->parts)) return false;
    }
    return flow->parts.count == 0 || feed_parts_snapshot(txn, flow->parts, &flow->arena, flow->state.err);
}

static bool choose_tasks(struct epoch *epoch, const struct view_work *work)
{
    uint64_t spread_rows = epoch->view->continuous.spread_rows;
    if (!epoch->may_spread || epoch->flow.stays_alone) return true;
    if (epoch->is_known_busy || work->had_backlog) return tasks_start(&epoch->flow);
    epoch->flow.rows_alone = (spread_rows != 0 ? spread_rows : SPREAD_ROWS) - 1;
    return true;
}

/* Aims at epochs that take as long as the view's interval. */
static uint64_t next_pace(const struct epoch *epoch, uint64_t taken_ns)
{
    uint64_t pace = epoch->flow.pace_rows;
    double factor = (double)MAX(epoch->reading_ns, PACED_NS_MIN) / (double)MAX(taken_ns, 1);
    if (!epoch->flow.is_paced) return pace;
    return MAX((uint64_t)((double)pace * MIN(factor, PACE_STEP_MAX)), (uint64_t)PACE_ROWS_MIN);
}

/* Rows that pass from streams or topics straight to the view are numbered in their order, so they need no stamps. */
static bool needs_stamps(const struct dataflow *flow)
{
    if (!flow->view->followed) return false;
    for (size_t i = 0; i < flow->operator_count; i++)
        if (flow->operators[i]->class->push != NULL && flow->operators[i]->place != FLOW_ANYWHERE) return true;
    return false;
}

static bool attempt_epoch(struct epoch *epoch)
{
    struct sql_txn *txn = epoch->txn;
    struct dataflow *flow = &epoch->flow;
    struct checkpoint *checkpoint = &flow->checkpoint;
    struct view_work work = {0};
    if (!open_flow(flow, txn, epoch->view, sql_txn_clock_us(txn), epoch->err) || !load_checkpoint(flow) ||
        !view_work_read(&flow->state, &work))
        return false;
    input_times_plan_default(flow);
    uint64_t input_before = checkpoint->input_rows, skipped_before = checkpoint->skipped_rows;
    uint64_t began_ms = checkpoint->complete_ms = env_wall_ms(txn->engine->env), began_ns = sql_txn_clock_ns(txn);
    epoch->late_before = checkpoint->late_rows;
    checkpoint->has_watermark = false;
    flow->state.wakeup = epoch->wakeup;
    flow->has_stamps = needs_stamps(flow);
    flow->reading_ns = epoch->reading_ns / MAX(flow->stream_count, (size_t)1);
    flow->pace_rows = work.pace_rows != 0 ? work.pace_rows : PACE_ROWS_FIRST;
    if (!take_snapshot(flow)) return false;
    keep_feeds(epoch);
    if (!choose_tasks(epoch, &work) || !flow_run(flow) ||
        !tasks_collect(flow, checkpoint->input_rows - input_before, &work))
        return false;
    if (flow->changed_rows != 0 || flow->net_rows != 0)
        statistics_note_changes(txn, flow->view, flow->net_rows, flow->changed_rows);
    bool had_input = checkpoint->input_rows != input_before || checkpoint->skipped_rows != skipped_before;
    bool work_has_changed = had_input || work.had_backlog != flow->has_backlog;
    epoch->is_idle = !flow->is_first && !flow->has_clock_changes && !work_has_changed;
    epoch->is_worth_committing = !epoch->is_idle || began_ms - checkpoint->written_ms >= IDLE_CHECKPOINT_MS;
    if (!epoch->is_worth_committing) return true;
    epoch->rests = epoch->is_idle && !flow->has_backlog && !flow->follows_clock && wakeup_may_rest(epoch->wakeup);
    if (epoch->rests && !rest_put_marker(&flow->state)) return false;
    work.had_backlog = flow->has_backlog;
    work.pace_rows = next_pace(epoch, sql_txn_clock_ns(txn) - began_ns);
    checkpoint->number++;
    checkpoint->written_ms = env_wall_ms(txn->engine->env);
    if (work_has_changed && !view_work_write(&flow->state, &work)) return false;
    return (MUTATION("view_position_committed_apart") && !flow->is_first) || checkpoint_write(&flow->state, checkpoint);
}

struct attempt_mark {
    uint64_t savepoint;
    struct catalog_mark catalog;
};

static struct attempt_mark mark_attempt(struct sql_txn *txn)
{
    return (struct attempt_mark){txn_savepoint(txn->data), catalog_mark(txn)};
}

/* The rollback ends the attempt's guards. The catalog must know, or it would not guard those definitions again. */
static void undo_attempt(struct sql_txn *txn, struct attempt_mark mark)
{
    txn_rollback_to(txn->data, mark.savepoint);
    catalog_roll_back(txn, mark.catalog);
}

/* An epoch begins in one task, as most have little input. It begins again with several once it has met many rows, and in the end
 * with one if nodes keep getting lost. The caller closes epoch->flow. */
static bool work_epoch(struct epoch *epoch)
{
    struct dataflow *flow = &epoch->flow;
    struct attempt_mark mark = mark_attempt(epoch->txn);
    uint64_t deferred_bytes = epoch->txn->storage->deferred_triggers.bytes;
    epoch->may_spread = epoch->may_spread && team_is_possible(epoch->txn);
    for (unsigned lost_teams = 0; !attempt_epoch(epoch); flow_close(flow)) {
        if (!flow->wants_tasks && (flow->team == NULL || !team_has_lost_member(flow->team))) return false;
        lost_teams += !flow->wants_tasks;
        epoch->is_known_busy = true;
        epoch->may_spread = lost_teams < LOST_TEAMS_MAX;
        undo_attempt(epoch->txn, mark);
    }
    team_end(flow->team);
    flow->team = NULL;
    /* The commit would fire it with other rights than the owner's. */
    return epoch->txn->storage->deferred_triggers.bytes <= deferred_bytes ||
           sql_fail(epoch->err, "42501", "a function in a continuous view can't fire a deferred trigger");
}

static bool follow_sources(struct dataflow *flow)
{
    struct sql_txn *txn = flow->state.txn;
    uint32_t *oids = ARENA_ARRAY(&flow->arena, uint32_t, flow->table_count);
    for (size_t i = 0; i < flow->table_count; i++) oids[i] = flow->tables[i]->oid;
    for (size_t i = 0; i < flow->table_count; i++)
        if (!table_feed_enable(txn, schema_object(&txn->names, oids[i]), flow->state.err)) return false;
    return true;
}

static bool is_large(struct sql_txn *txn, const struct relation *table)
{
    return txn->engine->callbacks->statistics(txn, table).rows >= LARGE_TABLE_ROWS;
}

bool continuous_view_follow_early(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    struct dataflow flow;
    bool ok = open_flow(&flow, txn, view, sql_txn_clock_us(txn), err), holds_up_writers = false;
    for (size_t i = 0; ok && i < flow.table_count; i++)
        holds_up_writers = holds_up_writers ||
                           (!table_feed_is_enabled(txn, flow.tables[i]) && is_large(txn, flow.tables[i]));
    ok = ok && (!holds_up_writers || follow_sources(&flow));
    flow_close(&flow);
    if (!ok || !holds_up_writers) return ok;
    if (!sql_txn_restart(txn, err)) return false;
    txn->run->irrevocable = false; /* what it has committed does no harm twice */
    return sql_txn_stale(txn, err);
}

/* Other tasks see only what is committed, so they can help only a statement that is all of its transaction. */
bool continuous_view_begin(struct sql_txn *txn, uint32_t oid, bool fill, struct sql_error *err)
{
    struct epoch epoch = {txn, schema_object(&txn->names, oid), err, .may_spread = txn->run->alone};
    struct dataflow *flow = &epoch.flow;
    bool ok = open_flow(flow, txn, epoch.view, sql_txn_clock_us(txn), err) && flow_advise(flow, fill) &&
              follow_sources(flow);
    flow_close(flow);
    if (!ok) return false;
    uint64_t began_ns = sql_txn_clock_ns(txn);
    epoch.view = schema_object(&txn->names, oid);
    /* The fingerprint is stored in any case, so the job reads only the streams that this user was allowed to. */
    ok = fill ? work_epoch(&epoch)
              : open_flow(flow, txn, epoch.view, sql_txn_clock_us(txn), err) && load_checkpoint(flow) &&
                    flow_hold_topics(flow) && checkpoint_write(&flow->state, &flow->checkpoint);
    release_feeds(&epoch, ok, sql_txn_clock_ns(txn) - began_ns);
    flow_close(flow);
    return ok;
}

static bool run_own_epoch(struct sql_txn *txn, const struct relation *view, bool may_spread, struct sql_error *err)
{
    struct epoch epoch = {txn, view, err, .may_spread = may_spread};
    uint64_t began_ns = sql_txn_clock_ns(txn);
    bool ok = work_epoch(&epoch);
    release_feeds(&epoch, ok, sql_txn_clock_ns(txn) - began_ns);
    flow_close(&epoch.flow);
    return ok;
}

bool continuous_view_build(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    struct dataflow flow;
    bool ok = open_flow(&flow, txn, view, sql_txn_clock_us(txn), err) && flow_advise(&flow, true) &&
              follow_sources(&flow);
    flow_close(&flow);
    return ok && run_own_epoch(txn, view, txn->run->alone, err);
}

bool continuous_view_catch_up(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    return MUTATION("view_swapped_while_behind") || run_own_epoch(txn, view, false, err);
}

static bool has_unfollowed_source(const struct dataflow *flow)
{
    for (size_t i = 0; i < flow->table_count; i++)
        if (!table_feed_is_enabled(flow->state.txn, flow->tables[i])) return true;
    return false;
}

static bool run_epoch(struct sql_txn *txn, const struct relation *view, struct wakeup *wakeup,
                      struct view_progress *out, struct sql_error *err)
{
    uint64_t interval_ns = (uint64_t)view->continuous.interval_us * NS_PER_US, began_ns = sql_txn_clock_ns(txn);
    struct attempt_mark mark = mark_attempt(txn);
    struct epoch epoch = {txn, view, err, interval_ns, .may_spread = true};
    struct dataflow *flow = &epoch.flow;
    /* A longer interval is a schedule that the user has chosen, and no commit shortens it. */
    bool is_scheduled = interval_ns > IDLE_CHECKPOINT_MS * NS_PER_MS;
    if (wakeup != NULL) wakeup_reset(wakeup, is_scheduled ? 0 : interval_ns);
    if (interval_ns <= RESTING_INTERVAL_NS_MAX) epoch.wakeup = wakeup;
    rest_await_schema(txn, epoch.wakeup);
    bool ok = work_epoch(&epoch);
    if (!ok && has_unfollowed_source(flow)) { /* such as a new partition; the next epoch will read it */
        struct sql_error cause = *err;
        undo_attempt(txn, mark);
        if (follow_sources(flow) && txn->engine->callbacks->commit(txn, err)) *err = cause;
    }
    ok = ok && (!epoch.is_worth_committing || txn->engine->callbacks->commit(txn, err));
    if (ok && epoch.is_worth_committing && MUTATION("view_position_committed_apart"))
        ok = checkpoint_write(&flow->state, &flow->checkpoint);
    uint64_t taken_ns = sql_txn_clock_ns(txn) - began_ns;
    release_feeds(&epoch, ok, taken_ns);
    out->pause_ns = flow->has_backlog ? 0 : interval_ns - MIN(taken_ns, interval_ns);
    out->is_quiet = ok && epoch.is_idle && !flow->has_backlog;
    out->is_idle = out->is_quiet && wakeup != NULL && !is_scheduled;
    if (out->is_idle && !flow->follows_clock && view->continuous.sinks.state_id == 0)
        out->pause_ns = checkpoint_idle_pause_ns(&flow->checkpoint, env_wall_ms(txn->engine->env));
    out->rests = ok && epoch.rests;
    if (out->rests) rest_await_marker(&flow->state);
    if (out->rests && !is_scheduled) out->pause_ns = 0;
    out->missed_entries = flow->missed_entries;
    out->had_late_rows = ok && flow->checkpoint.late_rows != epoch.late_before;
    out->checkpoint = flow->checkpoint;
    out->checkpoint.positions = NULL;
    out->checkpoint.position_count = 0;
    flow_close(flow);
    return ok;
}

/* A paused view reads no source and writes no checkpoint. Only a change of its definition ends its rest. */
static bool stay_paused(struct sql_txn *txn, const struct relation *view, struct wakeup *wakeup,
                        struct view_progress *out, struct sql_error *err)
{
    uint8_t prefix[4];
    struct arena arena = {0};
    struct state state = continuous_view_state(txn, view, prefix, err);
    bool ok = checkpoint_read(&state, DATA_NO_LOCK, &arena, &out->checkpoint);
    arena_deinit(&arena);
    out->checkpoint.positions = NULL;
    out->checkpoint.position_count = 0;
    wakeup_reset(wakeup, PAUSED_LOOK_NS);
    rest_await_schema(txn, wakeup);
    out->is_paused = out->is_quiet = true;
    out->rests = wakeup_may_rest(wakeup);
    out->pause_ns = out->rests ? 0 : PAUSED_LOOK_NS;
    return ok;
}

bool continuous_view_epoch(struct sql_txn *txn, uint32_t oid, uint64_t job, struct wakeup *wakeup,
                           struct view_progress *out, struct sql_error *err)
{
    const struct relation *view = schema_object(&txn->names, oid);
    *out = (struct view_progress){.gone = view == NULL || view->continuous.job != job};
    if (out->gone) return true;
    return (view->continuous.reading.is_paused && wakeup != NULL ? stay_paused : run_epoch)(txn, view, wakeup, out,
                                                                                            err);
}

/* ---- the other tasks ---- */

bool continuous_task_database(struct bytes order, char out[NAME_BYTES_MAX + 1], struct sql_error *err)
{
    struct task_order decoded;
    if (!task_order_decode(order, &decoded) || decoded.database.n > NAME_BYTES_MAX)
        return sql_fail(err, "XX000", "the order for a view's task can't be read");
    memcpy(out, decoded.database.p, decoded.database.n);
    out[decoded.database.n] = 0;
    return true;
}

static bool join_epoch(struct dataflow *flow, struct team *team, const struct task_order *order)
{
    struct checkpoint *checkpoint = &flow->checkpoint;
    struct view_work work;
    if (!checkpoint_decode(order->checkpoint, &flow->arena, checkpoint) ||
        checkpoint->fingerprint != flow->fingerprint || checkpoint->position_count != flow->operator_count)
        return false;
    checkpoint_locate_spaces(checkpoint, &flow->state);
    checkpoint->input_rows = checkpoint->skipped_rows = 0;
    flow->is_first = checkpoint->number == 0;
    flow->reading_ns = order->reading_ns;
    flow->pace_rows = order->pace_rows;
    flow->has_stamps = order->has_stamps;
    if (order->snapshot != 0) txn_adopt_snapshot(flow->state.txn->data, order->snapshot);
    if (MUTATION("bucket_moved_without_state") && !flow->is_first && view_work_read(&flow->state, &work) &&
        work.node_count > 2 && !view_work_has_node(&work, team_node(team, team_rank(team))))
        flow->prefix[0] ^= 0x40;
    tasks_join(flow, team);
    return true;
}

/* If this task sees other definitions than the first, that is as if it were lost: the first goes on without it, and finds out. */
bool continuous_view_task(struct sql_txn *txn, struct team *team, struct bytes order, struct sql_error *err)
{
    struct task_order decoded;
    struct relation *view = task_order_decode(order, &decoded) ? object_decode(decoded.view) : NULL;
    struct dataflow flow = {0};
    bool ok = view != NULL && open_flow(&flow, txn, view, decoded.now_us, err) && join_epoch(&flow, team, &decoded);
    ok = ok ? flow_run(&flow) && tasks_hand_over(&flow)
            : sql_fail(err, "40001", "something that the view's query uses has just been redefined");
    flow_close(&flow);
    object_unref(view);
    return ok;
}

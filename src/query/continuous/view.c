/* view.c - runs the epochs of a continuous view.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/continuous/view.h"

#include "base/mutation.h"
#include "query/catalog/txn.h"
#include "query/continuous/dataflow_internal.h"
#include "query/continuous/table_feed.h"

enum { IDLE_CHECKPOINT_MS = 1000 }; /* without input, a checkpoint is written only this often */

struct state continuous_view_state(struct sql_txn *txn, const struct relation *view, uint8_t prefix[4],
                                   struct sql_error *err)
{
    put_be32(prefix, view->continuous.state_id);
    return (struct state){txn, txn->database->table, bytes_of(prefix, 4), err};
}

/* Expressions see the time zone and the time of the view's creation, whichever session runs them. */
static bool open_flow(struct dataflow *flow, struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    const struct continuous_options *options = &view->continuous;
    *flow = (struct dataflow){.view = view,
                              .time_zone.offset_s = options->zone_offset_s,
                              .hash_seed = env_random_u64(txn->engine->env),
                              .now_us = sql_txn_clock_us(txn)};
    flow->errors.seed = flow->hash_seed;
    flow->state = continuous_view_state(txn, view, flow->prefix, err);
    if (options->zone_name != NULL && !time_zone_find(bytes_str(options->zone_name), &flow->time_zone))
        return sql_fail(err, "22023", "time zone \"%s\" not recognized", options->zone_name);
    builder_init(&flow->builder, &txn->context, &flow->arena, err);
    struct sql_context *context = &flow->builder.context;
    context->time_zone = &flow->time_zone;
    context->transaction_time_us = context->statement_time_us = options->created_us;
    context->extra_float_digits = 1;
    context->style = (struct text_style){0};
    flow->evaluator = (struct evaluator){.txn = txn, .context = *context, .site_arena = &flow->arena};
    return flow_compile(flow);
}

static void close_flow(struct dataflow *flow)
{
    for (size_t i = 0; i < flow->operator_count; i++) {
        struct flow_operator *op = flow->operators[i];
        if (op->class->deinit != NULL) op->class->deinit(op);
        arena_deinit(&op->scratch);
        arena_deinit(&op->held_arena);
    }
    memo_clear(&flow->errors);
    arena_deinit(&flow->arena);
}

static bool load_checkpoint(struct dataflow *flow)
{
    struct checkpoint *checkpoint = &flow->checkpoint;
    catalog_guard(flow->state.txn, flow->view);
    if (!checkpoint_read(&flow->state, DATA_UPDATE, &flow->arena, checkpoint)) return false;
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

/* The checkpoint is locked before the snapshot is taken, so snapshots rise from one checkpoint to the next. */
static bool run_operators(struct dataflow *flow, bool *out_worth_committing)
{
    struct sql_txn *txn = flow->state.txn;
    struct checkpoint *checkpoint = &flow->checkpoint;
    if (!load_checkpoint(flow)) return false;
    txn_statement(txn->data);
    uint64_t entries_before = checkpoint->input_rows + checkpoint->skipped_rows,
             began_ms = env_wall_ms(txn->engine->env);
    checkpoint->complete_ms = began_ms;
    checkpoint->has_watermark = false;
    for (size_t i = 0; i < flow->operator_count; i++) {
        struct flow_operator *op = flow->operators[i];
        if (op->class->finish != NULL && !op->class->finish(op)) return false;
    }
    if (!flow_check_errors(flow)) return false;
    *out_worth_committing = flow->is_first || flow->has_clock_changes ||
                            checkpoint->input_rows + checkpoint->skipped_rows != entries_before ||
                            began_ms - checkpoint->written_ms >= IDLE_CHECKPOINT_MS;
    if (!*out_worth_committing) return true;
    checkpoint->number++;
    checkpoint->written_ms = env_wall_ms(txn->engine->env);
    return (MUTATION("view_position_committed_apart") && !flow->is_first) || checkpoint_write(&flow->state, checkpoint);
}

bool continuous_view_begin(struct sql_txn *txn, uint32_t oid, bool fill, struct sql_error *err)
{
    struct dataflow flow;
    bool ok = open_flow(&flow, txn, schema_object(&txn->names, oid), err), worth_committing;
    for (size_t i = 0; ok && i < flow.table_count; i++)
        ok = table_feed_enable(txn, schema_object(&txn->names, flow.tables[i]->oid), err);
    close_flow(&flow);
    if (!ok) return false;
    /* The fingerprint is stored in any case, so the job reads only the streams that this user was allowed to. */
    ok = open_flow(&flow, txn, schema_object(&txn->names, oid), err) &&
         (fill ? run_operators(&flow, &worth_committing)
               : load_checkpoint(&flow) && checkpoint_write(&flow.state, &flow.checkpoint));
    close_flow(&flow);
    return ok;
}

static bool run_epoch(struct sql_txn *txn, const struct relation *view, struct view_progress *out,
                      struct sql_error *err)
{
    uint64_t interval_ns = (uint64_t)view->continuous.interval_us * NS_PER_US, began_ns = sql_txn_clock_ns(txn);
    struct dataflow flow;
    bool ok = open_flow(&flow, txn, view, err), worth_committing = false;
    flow.reading_ns = interval_ns / MAX(flow.stream_count, (size_t)1);
    ok = ok && run_operators(&flow, &worth_committing);
    ok = ok && (!worth_committing || txn->engine->callbacks->commit(txn, err));
    if (ok && worth_committing && MUTATION("view_position_committed_apart"))
        ok = checkpoint_write(&flow.state, &flow.checkpoint);
    uint64_t taken_ns = sql_txn_clock_ns(txn) - began_ns;
    out->pause_ns = flow.has_backlog ? 0 : interval_ns - MIN(taken_ns, interval_ns);
    out->missed_entries = flow.missed_entries;
    out->checkpoint = flow.checkpoint;
    out->checkpoint.positions = NULL;
    out->checkpoint.position_count = 0;
    close_flow(&flow);
    return ok;
}

bool continuous_view_epoch(struct sql_txn *txn, uint32_t oid, uint64_t job, struct view_progress *out,
                           struct sql_error *err)
{
    const struct relation *view = schema_object(&txn->names, oid);
    *out = (struct view_progress){.gone = view == NULL || view->continuous.job != job};
    return out->gone || run_epoch(txn, view, out, err);
}

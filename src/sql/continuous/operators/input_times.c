/* input_times.c - see input_times.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An input is a partition of a topic, or any other source. Rows know their input only up to the first operator that has state. So a
 * window's event time is traced down through joins and groups, and computed at the last operator before them.
 *
 * An input is idle if it gave no row for the time-out. That is measured by the times at which records arrived, so a backlog or a
 * pause makes no input idle. A window follows the oldest of its inputs that are not idle. If all are, it follows the newest. One
 * side of an interval join then follows the other, but only if the user has chosen a time-out, because its later rows may be late.
 * When input returns after all inputs were idle, each gets the whole time-out again: producers that start together never do so at
 * quite the same moment.
 *
 *   key     the spaces of the window and of the source (2 bytes each, big-endian)
 *   value   for each partition: its newest event time, and when it last gave a row (varints) */
#include "sql/continuous/operators/input_times.h"

#include "data/changes/wakeup.h"
#include "scalar/value/datetime.h"
#include "sql/continuous/state/view_defaults.h"
#include "sql/distribute/team.h"

#define NO_TIME       INT64_MIN
#define TIMES_CHANNEL ((uint32_t)SPACE_INPUT_TIMES * CHANNELS)

/* A part of the event time's computation. */
struct time_step {
    const struct flow_expr *expr;  /* NULL: the value is that of the column */
    int column;                    /* in an outer step, the only one that `expr` reads */
    const struct time_step *outer; /* takes the value; or NULL */
};

struct input {
    int64_t newest_us;
    uint64_t active_ms;
    bool gave_rows; /* in this epoch */
};

/* The inputs that one source gives to one window. */
struct track {
    struct flow_operator *window;
    const struct flow_operator *source, *probe; /* the time is computed from the rows that the probe gives */
    struct time_step time;
    struct input *inputs;
    size_t input_count;
    bool has_changed;
};

struct input_times {
    struct dataflow *flow;
    bool *knows_inputs; /* by an operator's number: each row that it gives has its origin */
    struct track *tracks;
    size_t track_count;
};

/* ---- tracing the event time ---- */

static const struct flow_operator *next_input(const struct flow_operator *op, size_t *at)
{
    for (; *at < op->flow->operator_count; ++*at)
        if (op->flow->operators[*at]->parent == op) return op->flow->operators[(*at)++];
    return NULL;
}

static bool gives_column(const struct flow_operator *op, int column)
{
    if (column_list_find(op->row_columns, column) >= 0 || flow_map_expr(op, column) != NULL ||
        flow_union_column(op, 0, column) >= 0)
        return true;
    size_t at = 0;
    for (const struct flow_operator *input; (input = next_input(op, &at)) != NULL;)
        if (gives_column(input, column)) return true;
    return false;
}

static void resize_track(struct dataflow *flow, struct track *track, size_t input_count)
{
    track->inputs = ARENA_ARRAY(&flow->arena, struct input, input_count);
    track->input_count = input_count;
    for (size_t i = 0; i < input_count; i++) track->inputs[i].newest_us = NO_TIME;
}

static void add_tracks(struct input_times *times, const struct flow_operator *op, struct track track)
{
    size_t at = 0, input_count = 0;
    for (const struct flow_operator *input; (input = next_input(op, &at)) != NULL; input_count++)
        add_tracks(times, input, track);
    if (input_count != 0) return;
    track.source = op;
    resize_track(times->flow, &track, 1);
    times->tracks = arena_grow(&times->flow->arena, times->tracks, times->track_count, sizeof track);
    times->tracks[times->track_count++] = track;
}

/* `time` reads the rows that `op` gives. Returns false if it needs several sources, or the result of an aggregate. */
static bool trace(struct input_times *times, struct flow_operator *window, const struct flow_operator *op,
                  struct time_step time)
{
    if (times->knows_inputs[op->number]) {
        add_tracks(times, op, (struct track){.window = window, .probe = op, .time = time});
        return true;
    }
    const int *columns = time.expr != NULL ? time.expr->columns.ids : &time.column;
    size_t count = time.expr != NULL ? time.expr->columns.count : 1, at = 0;
    const struct flow_expr *mapped = count == 1 ? flow_map_expr(op, columns[0]) : NULL;
    bool is_renamed = count == 1 && flow_union_column(op, 0, columns[0]) >= 0;
    for (const struct flow_operator *input; (input = next_input(op, &at)) != NULL;) {
        if (mapped != NULL || is_renamed) {
            struct time_step outer = {time.expr, columns[0], time.outer};
            struct time_step inner = {mapped, flow_union_column(op, input->side, columns[0]),
                                      arena_copy(&op->flow->arena, &outer, sizeof outer)};
            if (!trace(times, window, input, inner)) return false;
            continue;
        }
        size_t given = 0;
        while (given < count && gives_column(input, columns[given])) given++;
        if (given == count) return trace(times, window, input, time);
    }
    return mapped != NULL || is_renamed;
}

/* NULL if some window's time can't be traced. */
static struct input_times *trace_windows(struct dataflow *flow)
{
    struct input_times *times = ARENA_NEW(&flow->arena, struct input_times);
    times->flow = flow;
    times->knows_inputs = ARENA_ARRAY(&flow->arena, bool, flow->operator_count);
    for (size_t i = 0; i < flow->operator_count; i++)
        times->knows_inputs[flow->operators[i]->number] = flow->operators[i]->carries_origins;
    for (size_t i = 0; i < flow->operator_count; i++) {
        struct flow_operator *op = flow->operators[i];
        if (op->parent != NULL && !times->knows_inputs[op->number]) times->knows_inputs[op->parent->number] = false;
        const struct flow_expr *time = flow_window_time(op);
        if (time != NULL && !trace(times, op, next_input(op, &(size_t){0}), (struct time_step){time})) return NULL;
    }
    return times;
}

bool input_times_plan(struct dataflow *flow)
{
    if (flow->view->continuous.reading.idle_timeout_us == 0) return true;
    flow->input_times = trace_windows(flow);
    flow->has_origins = true;
    if (flow->input_times != NULL) return true;
    sql_error_set(flow->state.err, "0A000", "idle_timeout needs an event time that the rows of one source give");
    return sql_hint(flow->state.err, "Compute the time in a continuous view of its own, and let this one read that.");
}

static bool has_several_inputs(const struct input_times *times)
{
    for (size_t i = 0; i < times->track_count; i++) {
        const struct track *track = &times->tracks[i];
        if ((track->source->log != NULL && track->source->log->is_topic) ||
            (i != 0 && track[-1].window == track->window))
            return true;
    }
    return false;
}

void input_times_plan_default(struct dataflow *flow)
{
    if (flow->input_times != NULL || flow->view->continuous.watermark_us < 0) return;
    struct input_times *times = trace_windows(flow);
    if (times == NULL || !has_several_inputs(times)) return;
    flow->input_times = times;
    flow->has_origins = true;
}

int64_t input_times_timeout_us(const struct dataflow *flow)
{
    int64_t chosen_us = flow->view->continuous.reading.idle_timeout_us;
    return chosen_us == 0 && flow->input_times != NULL ? IDLE_TIMEOUT_DEFAULT_US : chosen_us;
}

/* ---- noting the times of rows ---- */

void input_times_expect(const struct flow_operator *source, size_t partition_count)
{
    struct input_times *times = source->flow->input_times;
    for (size_t i = 0; times != NULL && i < times->track_count; i++)
        if (times->tracks[i].source == source) resize_track(source->flow, &times->tracks[i], partition_count);
}

static bool compute_times(struct dataflow *flow, const struct time_step *step, struct batch rows, struct arena *arena,
                          const struct value **out)
{
    const struct value **columns = ARENA_ARRAY(arena, const struct value *, flow->builder.column_count);
    for (;; step = step->outer) {
        if (step->expr == NULL) {
            *out = rows.columns[step->column];
        } else {
            flow->evaluator.sites = step->expr->sites;
            if (!expr_eval(&flow->evaluator, step->expr->expr, &rows, arena, out)) return false;
        }
        if (step->outer == NULL) return true;
        columns[step->outer->column] = *out;
        rows.columns = columns;
    }
}

/* A row whose time can't be computed counts for nothing here. The operator that needs the time deals with the error. */
static bool note_rows(struct track *track, const struct delta *delta, size_t first, size_t count, struct arena *arena)
{
    struct dataflow *flow = track->window->flow;
    const struct value **columns = ARENA_ARRAY(arena, const struct value *, flow->builder.column_count), *times = NULL;
    for (size_t c = 0; c < flow->builder.column_count; c++)
        if (delta->rows.columns[c] != NULL) columns[c] = delta->rows.columns[c] + first;
    if (!compute_times(flow, &track->time, (struct batch){columns, count}, arena, &times))
        return flow_error_is_of_row(flow->state.err) &&
               (count == 1 || (note_rows(track, delta, first, count / 2, arena) &&
                               note_rows(track, delta, first + count / 2, count - count / 2, arena)));
    ASSERT(times != NULL);
    bool is_topic = track->source->log != NULL && track->source->log->is_topic;
    for (size_t r = 0; r < count; r++) {
        size_t partition = is_topic ? delta->origins[first + r].position.major : 0;
        ASSERT(partition < track->input_count);
        struct input *input = &track->inputs[partition];
        if (times[r].null || delta->weights[first + r] < 0 || !timestamp_is_finite(times[r].i)) continue;
        input->gave_rows = true;
        input->newest_us = MAX(input->newest_us, MIN(times[r].i, flow->now_us));
    }
    return true;
}

/* All rows of a delta that has origins come from one source. */
bool input_times_note(struct flow_operator *from, const struct delta *delta)
{
    struct input_times *times = from->flow->input_times;
    struct arena arena = {0};
    bool ok = true;
    for (size_t i = 0; ok && times != NULL && delta->origins != NULL && i < times->track_count; i++) {
        struct track *track = &times->tracks[i];
        if (track->probe == from && track->source == delta->origins[0].source)
            ok = note_rows(track, delta, 0, delta->rows.count, &arena);
    }
    arena_deinit(&arena);
    return ok;
}

/* ---- from the other tasks to the first ---- */

static bool send_times(const struct input_times *times)
{
    struct buf message = {0};
    for (size_t i = 0; i < times->track_count; i++) {
        for (size_t p = 0; p < times->tracks[i].input_count; p++) {
            if (!times->tracks[i].inputs[p].gave_rows) continue;
            buf_put_varint(&message, i);
            buf_put_varint(&message, p);
            buf_put_varint(&message, (uint64_t)times->tracks[i].inputs[p].newest_us);
        }
    }
    bool ok = message.n == 0 ||
              team_send(times->flow->team, TIMES_CHANNEL, 0, buf_view(&message), times->flow->state.err);
    buf_deinit(&message);
    return ok;
}

bool input_times_take(void *ctx, struct bytes message)
{
    struct input_times *times = ctx;
    for (struct reader in = reader_of(message); reader_left(&in) != 0;) {
        uint64_t track = reader_varint(&in), partition = reader_varint(&in);
        int64_t newest_us = (int64_t)reader_varint(&in);
        if (in.failed || track >= times->track_count || partition >= times->tracks[track].input_count)
            return state_corrupt(&times->flow->state);
        struct input *input = &times->tracks[track].inputs[partition];
        input->gave_rows = true;
        input->newest_us = MAX(input->newest_us, newest_us);
    }
    return true;
}

/* ---- moving the watermarks, in the first task ---- */

/* 0 if the input is idle. */
static uint64_t ms_until_idle(const struct dataflow *flow, const struct input *input)
{
    uint64_t idle_ms = input->active_ms + (uint64_t)input_times_timeout_us(flow) / 1000;
    return idle_ms - MIN(idle_ms, flow->checkpoint.complete_ms);
}

static struct bytes key_of_track(struct dataflow *flow, const struct track *track)
{
    struct buf key = {0};
    state_key_begin(&flow->state, SPACE_INPUT_TIMES, &key);
    buf_put_be16(&key, state_space(&flow->state, track->window->number));
    buf_put_be16(&key, state_space(&flow->state, track->source->number));
    struct bytes copy = bytes_in_arena(&flow->arena, buf_view(&key));
    buf_deinit(&key);
    return copy;
}

/* An input that is not stored yet has its whole time-out before it. */
static bool load_track(struct dataflow *flow, struct track *track, struct bytes stored)
{
    struct reader in = reader_of(stored);
    for (struct input *input = track->inputs; input < track->inputs + track->input_count; input++) {
        bool is_new = reader_left(&in) == 0;
        int64_t stored_us = is_new ? NO_TIME : (int64_t)reader_varint(&in);
        input->newest_us = MAX(input->newest_us, stored_us);
        input->active_ms = is_new ? (uint64_t)(flow->now_us + SQL_EPOCH_UNIX_US) / 1000 : reader_varint(&in);
        track->has_changed = track->has_changed || is_new;
    }
    return !in.failed || state_corrupt(&flow->state);
}

static bool store_track(struct dataflow *flow, const struct track *track, struct bytes key)
{
    struct buf value = {0};
    for (size_t p = 0; p < track->input_count; p++) {
        buf_put_varint(&value, (uint64_t)track->inputs[p].newest_us);
        buf_put_varint(&value, track->inputs[p].active_ms);
    }
    bool ok = state_put(&flow->state, key, buf_view(&value));
    buf_deinit(&value);
    return ok;
}

static void note_activity(struct input_times *times)
{
    const struct dataflow *flow = times->flow;
    struct track *end = times->tracks + times->track_count;
    bool were_all_idle = true, got_rows = false;
    for (const struct track *track = times->tracks; track < end; track++) {
        for (size_t p = 0; p < track->input_count; p++) {
            were_all_idle = were_all_idle && ms_until_idle(flow, &track->inputs[p]) == 0;
            got_rows = got_rows || track->inputs[p].gave_rows;
        }
    }
    for (struct track *track = times->tracks; track < end; track++) {
        for (struct input *input = track->inputs; input < track->inputs + track->input_count; input++) {
            if (!input->gave_rows && !(were_all_idle && got_rows)) continue;
            input->active_ms = MAX(input->active_ms, flow->checkpoint.complete_ms);
            track->has_changed = true;
        }
    }
}

struct window_times {
    bool has_active;
    int64_t oldest_active_us, newest_us;
};

/* Of the inputs of one window; or with `with_partner`, also of those of the other side of its join. */
static struct window_times times_of(const struct input_times *times, const struct flow_operator *window,
                                    bool with_partner)
{
    struct window_times found = {false, INT64_MAX, NO_TIME};
    const struct flow_operator *join = window->exchange != NULL ? window->exchange->parent : window->parent;
    for (const struct track *track = times->tracks; track < times->tracks + times->track_count; track++) {
        const struct flow_operator *other = track->window;
        bool is_partner = with_partner && (other->exchange != NULL ? other->exchange->parent : other->parent) == join;
        if (other != window && !is_partner) continue;
        for (const struct input *input = track->inputs; input < track->inputs + track->input_count; input++) {
            found.newest_us = MAX(found.newest_us, input->newest_us);
            if (ms_until_idle(times->flow, input) == 0) continue;
            found.has_active = true;
            found.oldest_active_us = MIN(found.oldest_active_us, input->newest_us);
        }
    }
    return found;
}

static void move_watermarks(const struct input_times *times)
{
    struct dataflow *flow = times->flow;
    flow->checkpoint.has_watermark = false;
    for (size_t i = 0; i < times->track_count; i++) {
        const struct track *track = &times->tracks[i];
        for (size_t p = 0; p < track->input_count; p++) {
            uint64_t left_ms = ms_until_idle(flow, &track->inputs[p]);
            if (left_ms != 0) wakeup_within(flow->state.wakeup, left_ms * NS_PER_MS);
        }
        if (i != 0 && track[-1].window == track->window) continue;
        struct window_times found = times_of(times, track->window, false);
        if (!found.has_active && flow->view->continuous.reading.idle_timeout_us != 0)
            found = times_of(times, track->window, flow_window_watermark(track->window)->of_instants);
        flow_window_advance(track->window, found.has_active ? found.oldest_active_us : found.newest_us);
    }
}

bool input_times_finish(struct dataflow *flow)
{
    struct input_times *times = flow->input_times;
    if (times == NULL) return true;
    if ((flow->task != 0 && !send_times(times)) ||
        (flow->task_count > 1 && !flow_drain(flow, TIMES_CHANNEL, input_times_take, times)))
        return false;
    if (flow->task != 0) return true;
    struct bytes *keys = ARENA_ARRAY(&flow->arena, struct bytes, times->track_count), *stored;
    for (size_t i = 0; i < times->track_count; i++) keys[i] = key_of_track(flow, &times->tracks[i]);
    if (!state_get(&flow->state, keys, times->track_count, &flow->arena, &stored)) return false;
    for (size_t i = 0; i < times->track_count; i++)
        if (!load_track(flow, &times->tracks[i], stored[i])) return false;
    note_activity(times);
    for (size_t i = 0; i < times->track_count; i++)
        if (times->tracks[i].has_changed && !store_track(flow, &times->tracks[i], keys[i])) return false;
    move_watermarks(times);
    return true;
}

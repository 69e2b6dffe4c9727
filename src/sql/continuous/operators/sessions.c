/* sessions.c - forgets what session_start, and a grouping by its result, keep of sessions that can no longer change.
 * SPDX-License-Identifier: Apache-2.0
 *
 * This operator passes rows on to the window function as they are, and sets a timer for their partition. No row comes or goes before
 * the watermark, so when a timer fires:
 *   - a row more than the gap before the watermark has no effect on any row that may come, and is deleted;
 *   - of the sessions that begin before the watermark, all but the last have ended, and the last has if it has no row left.
 * The watermark is that of the last checkpoint, so it does not matter which operators have finished this epoch. */
#include "sql/continuous/operators/timers.h"

struct sessions_operator {
    struct flow_operator base;
    struct sort_keys keys; /* the partition, then the time */
    int64_t gap_us;
    const struct watermark *watermark;
    const struct flow_operator *over, *groups; /* the second may be NULL */
    struct timers timers;                      /* by partition, as it stands in the keys of the window function */
    struct buf lo, hi;
};

static bool push_sessions(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct sessions_operator *sessions = (struct sessions_operator *)op;
    size_t partition_count = sessions->keys.count - 1;
    const struct value *times = delta->rows.columns[sessions->keys.items[partition_count].column->number];
    for (size_t r = 0; r < delta->rows.count; r++) {
        if (times[r].null) continue;
        buf_clear(&sessions->lo);
        for (size_t k = 0; k < partition_count; k++) {
            const struct expr *column = sessions->keys.items[k].column;
            value_encode_key(column->type, delta->rows.columns[column->number][r], 0, &sessions->lo);
        }
        state_key_shorten(&sessions->lo, 0);
        buf_put_u8(&sessions->lo, 0); /* there may be no keys */
        if (!timers_set(&sessions->timers, time_plus(times[r].i, sessions->gap_us), buf_view(&sessions->lo)))
            return false;
    }
    return flow_push(op, delta);
}

/* Goes backward through an operator's keys of one partition. */
struct sweep {
    const struct state *state;
    struct bytes kept_from; /* keys from this one on stay */
    bool keeps_last_time;   /* so do those with the time of the last key */
    bool has_kept;
    struct buf last_time;
};

static bool sweep_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct sweep *sweep = scan->ctx;
    if (sweep->keeps_last_time && sweep->last_time.n == 0) {
        buf_put(&sweep->last_time, rows->key.p, MIN(rows->key.n, scan->hi.n));
        sweep->kept_from = buf_view(&sweep->last_time);
    }
    for (size_t i = 0; i < count; i++) {
        if (bytes_compare(rows[i].key, sweep->kept_from) >= 0) sweep->has_kept = true;
        else if (!state_delete(sweep->state, rows[i].key)) return false;
    }
    return true;
}

static struct bytes key_at(const struct flow_operator *owner, struct bytes partition, int64_t time_us, struct buf *key)
{
    state_key_begin(&owner->flow->state, owner->number, key);
    buf_put_bytes(key, partition);
    value_encode_key(TYPE_TIMESTAMP, value_int(time_us), 0, key);
    return buf_view(key);
}

static bool sweep_before(struct sessions_operator *sessions, const struct flow_operator *owner, struct bytes partition,
                         struct sweep *sweep)
{
    struct state_scan scan = {.lo = key_at(owner, partition, INT64_MIN, &sessions->lo),
                              .hi = key_at(owner, partition, sessions->watermark->committed_us, &sessions->hi),
                              .flags = DATA_KEYS_ONLY | DATA_REVERSE,
                              .page = sweep_page,
                              .ctx = sweep};
    sweep->state = &owner->flow->state;
    if (sweep->kept_from.n == 0) sweep->kept_from = scan.hi;
    bool ok = state_scan(sweep->state, &scan);
    buf_deinit(&sweep->last_time);
    return ok;
}

static bool forget_partitions(void *ctx, const struct bytes *names, size_t count)
{
    struct sessions_operator *sessions = ctx;
    const struct flow_operator *over = sessions->over;
    int64_t oldest_us = time_plus(sessions->watermark->committed_us, -sessions->gap_us);
    struct buf oldest = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        struct bytes partition = bytes_of(names[i].p, names[i].n - 1);
        struct sweep rows = {.kept_from = key_at(over, partition, oldest_us, &oldest)};
        ok = sweep_before(sessions, over, partition, &rows);
        /* The key of a group is shortened as a whole, and then says nothing of its time. */
        bool keys_have_time = oldest.n - over->flow->state.prefix.n - sizeof over->number <= STATE_IDENTITY_BYTES;
        if (ok && sessions->groups != NULL && keys_have_time)
            ok = sweep_before(sessions, sessions->groups, partition, &(struct sweep){.keeps_last_time = rows.has_kept});
    }
    buf_deinit(&oldest);
    return ok;
}

static bool finish_sessions(struct flow_operator *op)
{
    struct sessions_operator *sessions = (struct sessions_operator *)op;
    return timers_fire(&sessions->timers, &flow_position(op)->major, sessions->watermark->committed_us,
                       forget_partitions, sessions);
}

static void deinit_sessions(struct flow_operator *op)
{
    struct sessions_operator *sessions = (struct sessions_operator *)op;
    buf_deinit(&sessions->timers.key);
    buf_deinit(&sessions->lo);
    buf_deinit(&sessions->hi);
}

struct flow_operator *flow_sessions(struct flow_operator *window, struct sort_keys keys, int64_t gap_us)
{
    static const struct flow_class class = {push_sessions, finish_sessions, deinit_sessions};
    struct sessions_operator *sessions = flow_add_operator(window->flow, &class, sizeof *sessions, &window, 1);
    flow_inherit(&sessions->base, window);
    sessions->keys = keys;
    sessions->gap_us = gap_us;
    sessions->watermark = flow_window_watermark(window);
    sessions->timers = (struct timers){.op = &sessions->base, .lifetime_us = gap_us, .after_key = 1};
    struct flow_routing routing = {.reads_all = true};
    for (size_t k = 0; k + 1 < keys.count; k++)
        column_list_add(&window->flow->arena, &routing.keys, keys.items[k].column->number);
    flow_route(&sessions->base, 0, routing);
    return &sessions->base;
}

void flow_sessions_attach(struct flow_operator *sessions, const struct flow_operator *over,
                          struct flow_operator *groups)
{
    if (groups != NULL) groups->place = FLOW_ANYWHERE; /* its groups stay in the task that has their partition */
    ((struct sessions_operator *)sessions)->over = over;
    ((struct sessions_operator *)sessions)->groups = groups;
}

/* timers.c - see timers.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/operators/timers.h"

#include "scalar/value/datetime.h"

enum { FIRED_MAX = 50000 }; /* in an epoch */

static uint64_t rank_of(int64_t time_us) { return (uint64_t)time_us ^ UINT64_C(1) << 63; }

static void begin_key(const struct timers *timers, uint64_t rank, struct buf *key)
{
    state_key_begin(&timers->op->flow->state, timers->op->number, key);
    buf_put_u8(key, timers->tag);
    buf_put_be64(key, rank);
}

bool timers_set(struct timers *timers, int64_t time_us, struct bytes name)
{
    int64_t step_us = MAX(timers->lifetime_us / 2, SECOND_US);
    begin_key(timers, rank_of(time_plus(time_us, step_us - 1 - floor_modulo(time_us, step_us))), &timers->key);
    buf_put_bytes(&timers->key, name);
    return state_put(&timers->op->flow->state, buf_view(&timers->key), BYTES_LIT(""));
}

struct firing {
    struct dataflow *flow;
    const struct timers *timers;
    bool (*fire)(void *ctx, const struct bytes *names, size_t count);
    void *ctx;
    size_t count;
    uint64_t reached;
};

static bool is_own(const struct timers *timers, struct bytes name)
{
    const struct dataflow *flow = timers->op->flow;
    return flow_owner(flow, bytes_of(name.p + timers->before_key, name.n - timers->before_key - timers->after_key)) ==
           flow->task;
}

static bool fire_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct firing *firing = scan->ctx;
    struct memo names = {.seed = firing->flow->hash_seed};
    struct arena arena = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        struct bytes key = rows[i].key;
        firing->reached = get_be64(key.p + scan->lo.n - sizeof(uint64_t));
        struct bytes name = bytes_of(key.p + scan->lo.n, key.n - scan->lo.n);
        if (!is_own(firing->timers, name)) continue;
        memo_find(&names, &arena, name, sizeof(struct memo_entry), NULL);
        firing->count++;
        ok = state_delete(&firing->flow->state, key);
    }
    ok = ok && firing->fire(firing->ctx, memo_keys(&names, 0, memo_count(&names), &arena), memo_count(&names)) &&
         evaluator_poll(&firing->flow->evaluator);
    memo_clear(&names);
    arena_deinit(&arena);
    scan->done = firing->count >= FIRED_MAX;
    return ok;
}

bool timers_fire(struct timers *timers, uint64_t *position, int64_t until_us,
                 bool (*fire)(void *ctx, const struct bytes *names, size_t count), void *ctx)
{
    struct firing firing = {timers->op->flow, timers, fire, ctx};
    struct buf lo = {0}, hi = {0};
    if (rank_of(until_us) <= *position) return true;
    begin_key(timers, *position, &lo);
    begin_key(timers, rank_of(until_us), &hi);
    struct state_scan scan = {
        .lo = buf_view(&lo), .hi = buf_view(&hi), .flags = DATA_KEYS_ONLY, .page = fire_page, .ctx = &firing};
    bool ok = state_scan(&firing.flow->state, &scan);
    int64_t inverted = (int64_t)rank_of((int64_t) ~(scan.done ? firing.reached : rank_of(until_us)));
    ok = ok && flow_share_highest(timers->op, &inverted); /* the lowest position */
    *position = ~rank_of(inverted);
    if (firing.count != 0) firing.flow->has_clock_changes = true;
    buf_deinit(&lo);
    buf_deinit(&hi);
    return ok;
}

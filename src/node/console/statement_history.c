/* statement_history.c - see statement_history.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   record     identity lp | text lp | plan lp | when the plan was taken, varint | periods lp
 *   identity   query id u64 | protocol u8 | database u32 | user
 *   period     its start in milliseconds, varint | run_times_encode lp */
#include "node/console/statement_history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "env/fiber.h"

enum { KINDS_MAX = 500, KINDS_PER_YIELD = 64, MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS, DAY_MS = 24 * HOUR_MS };

struct kept_kind {
    uint64_t key, planned_ms;
    struct buf identity, text, plan, periods;
    double weight; /* its time, of which older periods count less */
};

static void kind_free(struct kept_kind *kind)
{
    buf_deinit(&kind->identity);
    buf_deinit(&kind->text);
    buf_deinit(&kind->plan);
    buf_deinit(&kind->periods);
    mem_free(kind);
}

static struct kept_kind *next_kind(const struct statement_history *history, size_t *at)
{
    uint64_t key;
    void *kind;
    return map_each(&history->by_key, at, &key, &kind) ? kind : NULL;
}

void statement_history_deinit(struct statement_history *history)
{
    size_t at = 0;
    for (struct kept_kind *kind; (kind = next_kind(history, &at)) != NULL;) kind_free(kind);
    map_deinit(&history->by_key);
}

static void yield_at(size_t step)
{
    if (step % KINDS_PER_YIELD == KINDS_PER_YIELD - 1 && fiber_current() != NULL) fiber_yield();
}

/* ---- periods ---- */

static void put_period(struct buf *periods, uint64_t start_ms, const struct run_times *times)
{
    struct buf encoded = {0};
    run_times_encode(times, &encoded);
    buf_put_varint(periods, start_ms);
    buf_put_lp(periods, buf_view(&encoded));
    buf_deinit(&encoded);
}

static uint64_t peek_start(struct reader periods) { return reader_varint(&periods); }

/* Passes the next period, and adds it to the sum unless that is NULL. */
static void take_period(struct reader *periods, struct run_times *sum)
{
    reader_varint(periods);
    struct reader times = reader_of(reader_lp(periods));
    if (sum != NULL) run_times_add_encoded(sum, &times);
}

static uint64_t age_of(uint64_t time_ms, uint64_t now_ms) { return now_ms - MIN(time_ms, now_ms); }

static uint64_t rounded(uint64_t time_ms, uint64_t now_ms)
{
    return time_ms - time_ms % (age_of(time_ms, now_ms) > HOUR_MS ? HOUR_MS : MINUTE_MS);
}

/* Merges the neighbours that fall into one minute or hour, and leaves out those that are too old. */
static void add_periods(struct kept_kind *kind, struct bytes periods, uint64_t now_ms)
{
    for (struct reader in = reader_of(periods); reader_left(&in) != 0;) {
        struct run_times sum = {0};
        uint64_t start_ms = rounded(peek_start(in), now_ms);
        while (reader_left(&in) != 0 && rounded(peek_start(in), now_ms) == start_ms) take_period(&in, &sum);
        if (age_of(start_ms, now_ms) > DAY_MS) continue;
        put_period(&kind->periods, start_ms, &sum);
        kind->weight += (double)sum.total_ns / (double)(MINUTE_MS + age_of(start_ms, now_ms));
    }
}

/* ---- records ---- */

static void put_record(const struct kept_kind *kind, struct bytes text, struct bytes plan, struct buf *records)
{
    buf_put_lp(records, buf_view(&kind->identity));
    buf_put_lp(records, text);
    buf_put_lp(records, plan);
    buf_put_varint(records, kind->planned_ms);
    buf_put_lp(records, buf_view(&kind->periods));
}

void statement_history_drain(struct request_kinds *kinds, uint64_t now_ms, struct buf *records)
{
    struct kept_kind drained = {.planned_ms = now_ms};
    kinds->plan_bytes_left = SAMPLED_PLANS_BYTES_MAX;
    for (struct link *link = list_first(&kinds->by_use); link != NULL; link = list_next(&kinds->by_use, link)) {
        struct counted_kind *kind = CONTAINER_OF(link, struct counted_kind, in_by_use);
        if (kind->recent.calls == 0 && kind->recent.total_ns == 0) continue;
        buf_clear(&drained.identity);
        buf_put_u64(&drained.identity, kind->query_id);
        buf_put_u8(&drained.identity, (uint8_t)kind->protocol);
        buf_put_u32(&drained.identity, kind->database);
        buf_put_bytes(&drained.identity, bytes_str(kind->user));
        buf_clear(&drained.periods);
        put_period(&drained.periods, now_ms, &kind->recent);
        put_record(&drained, bytes_str(kind->text), buf_view(&kind->plan), records);
        kind->recent = (struct run_times){0};
        buf_deinit(&kind->plan);
    }
    buf_deinit(&drained.identity);
    buf_deinit(&drained.periods);
}

void statement_history_encode(const struct statement_history *history, struct buf *records)
{
    size_t at = 0;
    for (const struct kept_kind *kind; (kind = next_kind(history, &at)) != NULL;)
        put_record(kind, buf_view(&kind->text), buf_view(&kind->plan), records);
}

struct ranked {
    double weight;
    struct kept_kind *kind;
};

static int heaviest_first(const void *a, const void *b)
{
    double left = ((const struct ranked *)a)->weight, right = ((const struct ranked *)b)->weight;
    return (left < right) - (left > right);
}

static void trim(struct statement_history *history)
{
    size_t at = 0, count = 0;
    struct ranked *all = mem_alloc((history->by_key.count + 1) * sizeof *all);
    for (struct kept_kind *kind; (kind = next_kind(history, &at)) != NULL;)
        all[count++] = (struct ranked){kind->weight, kind};
    qsort(all, count, sizeof *all, heaviest_first);
    for (size_t i = 0; i < count; i++) {
        if (i < KINDS_MAX && all[i].kind->periods.n != 0) continue;
        map_remove(&history->by_key, all[i].kind->key);
        kind_free(all[i].kind);
    }
    mem_free(all);
}

void statement_history_add(struct statement_history *history, struct bytes records, uint64_t now_ms)
{
    struct reader in = reader_of(records);
    for (size_t step = 0; reader_left(&in) != 0; yield_at(step++)) {
        struct bytes identity = reader_lp(&in), text = reader_lp(&in), plan = reader_lp(&in);
        uint64_t planned_ms = reader_varint(&in);
        struct bytes periods = reader_lp(&in);
        if (in.failed) break;
        struct kept_kind *kind = map_get(&history->by_key, hash64(identity, 0));
        if (kind == NULL) {
            kind = mem_zalloc(sizeof *kind);
            kind->key = hash64(identity, 0);
            buf_put_bytes(&kind->identity, identity);
            buf_put_bytes(&kind->text, text);
            map_set(&history->by_key, kind->key, kind);
        }
        add_periods(kind, periods, now_ms);
        if (plan.n == 0) continue;
        buf_clear(&kind->plan);
        buf_put_bytes(&kind->plan, plan);
        kind->planned_ms = planned_ms;
    }
    if (history->by_key.count > KINDS_MAX) trim(history);
}

void statement_history_age(struct statement_history *history, uint64_t now_ms)
{
    size_t at = 0, step = 0;
    for (struct kept_kind *kind; (kind = next_kind(history, &at)) != NULL; yield_at(step++)) {
        struct buf old = kind->periods;
        kind->periods = (struct buf){0};
        kind->weight = 0;
        add_periods(kind, buf_view(&old), now_ms);
        buf_deinit(&old);
    }
    trim(history);
}

/* ---- the page ---- */

static void show_period(struct json *j, uint64_t start_ms, const struct run_times *times)
{
    json_begin_object(j, NULL);
    json_put_u64(j, "start_ms", start_ms);
    json_put_u64(j, "calls", times->calls);
    json_put_u64(j, "rows", times->rows);
    json_put_u64(j, "total_ns", times->total_ns);
    json_put_u64(j, "max_ns", times->max_ns);
    json_begin_array(j, "buckets");
    for (size_t i = 0; i < RUN_TIME_BUCKETS; i++) {
        if (times->buckets[i] == 0) continue;
        json_begin_array(j, NULL);
        json_put_u64(j, NULL, i);
        json_put_u64(j, NULL, times->buckets[i]);
        json_end_array(j);
    }
    json_end_array(j);
    json_end_object(j);
}

static void show_kind(const struct kept_kind *kind, struct statement_choice choice, struct json *j)
{
    struct reader identity = reader_of(buf_view(&kind->identity)), periods = reader_of(buf_view(&kind->periods));
    uint64_t query_id = reader_u64(&identity);
    uint8_t protocol = reader_u8(&identity);
    uint32_t database = reader_u32(&identity);
    struct bytes user = reader_bytes(&identity, reader_left(&identity));
    bool is_detailed = choice.query_id != 0;
    if (protocol >= PROTOCOL_COUNT || (is_detailed && choice.query_id != query_id) ||
        (choice.user != NULL && (user.n == 0 || !bytes_equal(user, bytes_str(choice.user)))))
        return;
    while (reader_left(&periods) != 0 && peek_start(periods) < choice.since_ms) take_period(&periods, NULL);
    if (reader_left(&periods) == 0 && !is_detailed) return;
    char id[24];
    snprintf(id, sizeof id, "%" PRIu64, query_id);
    json_begin_object(j, NULL);
    json_put_text(j, "id", id);
    json_put_text(j, "protocol", protocol_name((enum protocol)protocol));
    json_put_u64(j, "database", database);
    json_put_bytes(j, "user", user);
    json_put_bytes(j, "text", buf_view(&kind->text));
    if (is_detailed && kind->plan.n != 0) {
        json_put_bytes(j, "plan", buf_view(&kind->plan));
        json_put_u64(j, "planned_ms", kind->planned_ms);
    }
    json_begin_array(j, "periods");
    while (reader_left(&periods) != 0) {
        struct run_times sum = {0};
        uint64_t start_ms = peek_start(periods);
        while (reader_left(&periods) != 0 && (!is_detailed || peek_start(periods) == start_ms))
            take_period(&periods, &sum);
        show_period(j, start_ms, &sum);
    }
    json_end_array(j);
    json_end_object(j);
}

void statement_history_show(const struct statement_history *history, struct statement_choice choice, struct json *j)
{
    size_t at = 0;
    json_begin_array(j, "statements");
    for (const struct kept_kind *kind; (kind = next_kind(history, &at)) != NULL;) show_kind(kind, choice, j);
    json_end_array(j);
}

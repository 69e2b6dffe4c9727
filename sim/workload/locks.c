/* locks.c - simulated holders of locks that stand still, vanish and write late, and whether anything passes that should not.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/locks.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "sim/workload/caller.h"
#include "sim/world/heap.h"

#define WORKERS   8               /* the first half share the lock, the others the semaphore */
#define SETTLE_NS (10 * NS_PER_S) /* by then nothing that a client asked for is under way any more */

enum step {
    NOTHING,
    TAKE,
    WRITE, /* beside the lock: IF … HELD */
    FAR,   /* in another slot: IF … FENCE */
    RENEW,
    LEAVE,
    READ, /* the auditor: what was written */
};

/* Two places for what is written: beside the lock, and far from it. */
enum { NEAR_LOG, FAR_LOG, LOGS };
static const char *const logs[LOGS] = {"{l}log", "{f}log"};

static const struct lock {
    const char *key;
    unsigned limit;
} locks[] = {{"{l}lock", 1}, {"{s}semaphore", 2}};

struct held {
    uint64_t token;
    unsigned lock;
    uint64_t sure_ns; /* until then its lease can't be over */
    bool has_left;    /* it has sent an UNLOCK, which without an answer may take effect at any later time */
};

struct written {
    uint64_t token, number;
    uint8_t log;
    bool answered, refused;
};

struct worker {
    struct sim_locks *all;
    unsigned number, lock;
    enum step step;
    struct caller caller;
    bool sent, waits;
    uint64_t invoke_ns, token, floor; /* floor: the highest token known when it asked */
    size_t writing;                   /* in all->written */
    unsigned audit;
};

struct sim_locks {
    struct world *world;
    struct sim_locks_options options;
    struct rng rng;
    struct worker workers[WORKERS + 1]; /* the last one is the auditor */
    uint64_t ttl_ms, number;
    uint64_t highest[ARRAY_COUNT(locks)]; /* token that was answered */
    struct held *held;
    size_t held_n, held_cap;
    struct written *written;
    size_t written_n, written_cap;
    uint64_t quiet_ns;
    bool finishing, finished;
    char finding[300];
    struct sim_locks_counters counters;
};

static uint64_t now(const struct worker *w) { return world_now_ns(w->all->world); }

__attribute__((format(printf, 2, 3))) static void found(struct sim_locks *all, const char *fmt, ...)
{
    va_list args;
    if (all->finding[0] != 0) return;
    va_start(args, fmt);
    vsnprintf(all->finding, sizeof all->finding, fmt, args);
    va_end(args);
}

/* Clocks drift by up to 1 %, and a holder counts from when it asked. */
static uint64_t sure_until(const struct worker *w) { return w->invoke_ns + w->all->ttl_ms * NS_PER_MS / 100 * 97; }

/* ---- what they are told ---- */

static void on_taken(struct worker *w, uint64_t token)
{
    struct sim_locks *all = w->all;
    const struct lock *lock = &locks[w->lock];
    unsigned others = 0;
    if (token <= w->floor) found(all, "%s: token %" PRIu64 " was given after %" PRIu64, lock->key, token, w->floor);
    for (size_t i = 0; i < all->held_n; i++) {
        const struct held *h = &all->held[i];
        if (h->lock != w->lock) continue;
        if (h->token == token) found(all, "%s: token %" PRIu64 " was given twice", lock->key, token);
        others += h->sure_ns > now(w);
    }
    if (others >= lock->limit && sure_until(w) > now(w)) /* else it hears so late that its own lease may be over */
        found(all, "%s: token %" PRIu64 " was given while %u others have it", lock->key, token, others);
    if (all->held_n == all->held_cap) {
        struct heap *was = heap_enter(NULL);
        all->held_cap = all->held_cap != 0 ? 2 * all->held_cap : 64;
        all->held = mem_realloc(all->held, all->held_cap * sizeof *all->held);
        heap_enter(was);
    }
    all->held[all->held_n++] = (struct held){token, w->lock, sure_until(w)};
    all->highest[w->lock] = MAX(all->highest[w->lock], token);
    all->counters.taken++;
    w->token = token;
}

static struct held *held_by(const struct worker *w)
{
    for (size_t i = w->all->held_n; i-- > 0;)
        if (w->all->held[i].token == w->token && w->all->held[i].lock == w->lock) return &w->all->held[i];
    return NULL;
}

static void on_renewed(struct worker *w, bool kept)
{
    struct held *h = held_by(w);
    if (kept) {
        if (!h->has_left) h->sure_ns = MAX(h->sure_ns, sure_until(w));
        w->all->counters.renewed++;
        return;
    }
    if (h->sure_ns > now(w)) found(w->all, "%s: a lease ended early", locks[w->lock].key);
    w->token = 0;
    w->all->counters.lost++;
}

static void on_written(struct worker *w, bool met)
{
    struct sim_locks *all = w->all;
    struct written *one = &all->written[w->writing];
    one->answered = met;
    one->refused = !met;
    *(met ? &all->counters.written : &all->counters.kept_out) += 1;
    if (met && w->step == WRITE && w->token < w->floor)
        found(all, "a write under token %" PRIu64 " passed after %" PRIu64 " had been given", w->token, w->floor);
    if (!met) w->token = 0;
}

/* Are they in the order of tokens, and is each there that has to be? */
static void judge_log(struct sim_locks *all, uint8_t log, struct bytes text)
{
    uint64_t last = 0;
    struct bytes left = text;
    size_t *times = mem_zalloc((all->written_n + 1) * sizeof *times);
    while (left.n != 0) {
        uint64_t token, number;
        const uint8_t *colon = memchr(left.p, ':', left.n), *end = memchr(left.p, ';', left.n);
        if (colon == NULL || end == NULL || !bytes_to_u64(bytes_of(left.p, (size_t)(colon - left.p)), &token) ||
            !bytes_to_u64(bytes_of(colon + 1, (size_t)(end - colon) - 1), &number) || number >= all->written_n) {
            found(all, "%s can't be read", logs[log]);
            break;
        }
        if (token < last) found(all, "%s: token %" PRIu64 " wrote after %" PRIu64, logs[log], token, last);
        last = token;
        times[number]++;
        left = bytes_of(end + 1, left.n - (size_t)(end + 1 - left.p));
    }
    for (size_t i = 0; i < all->written_n; i++) {
        const struct written *one = &all->written[i];
        if (one->log != log) continue;
        if (times[i] > 1) found(all, "%s: write %zu is there %zu times", logs[log], i, times[i]);
        if (one->answered && times[i] == 0) found(all, "%s: write %zu was acknowledged, and is lost", logs[log], i);
        if (one->refused && times[i] != 0) found(all, "%s: write %zu was refused, and is there", logs[log], i);
    }
    mem_free(times);
}

/* ---- steps ---- */

static void think(struct worker *w)
{
    struct rng *rng = &w->all->rng;
    uint64_t ttl_ns = w->all->ttl_ms * NS_PER_MS;
    bool rests = w->token != 0 && rng_chance(rng, 15); /* and does not know how long it was away */
    w->step = NOTHING;
    caller_rest(&w->caller,
                rests ? rng_between(rng, ttl_ns / 2, 2 * ttl_ns) : rng_between(rng, 2 * NS_PER_MS, ttl_ns / 20));
}

/* The step has ended without an answer; sent: it may have been done all the same. */
static void end_unknown(struct worker *w, bool sent)
{
    if ((w->step == WRITE || w->step == FAR) && !sent) w->all->written[w->writing].refused = true;
    think(w);
}

static bool is_auditor(const struct worker *w) { return w->number == WORKERS; }

static enum step next_step(struct worker *w)
{
    static const enum step held[] = {WRITE, WRITE, FAR, RENEW, RENEW, RENEW, LEAVE, NOTHING};
    struct sim_locks *all = w->all;
    if (is_auditor(w)) {
        static const enum step audits[] = {TAKE, TAKE, READ, READ, NOTHING};
        return all->finishing && now(w) > all->quiet_ns ? audits[w->audit] : NOTHING;
    }
    if (all->finishing) return NOTHING;
    if (w->token == 0) return TAKE;
    enum step step = held[rng_below(&all->rng, ARRAY_COUNT(held))];
    if (step == NOTHING) w->token = 0; /* it goes without a word */
    if ((step == WRITE || step == FAR) && w->lock != 0) return RENEW;
    return step == NOTHING ? TAKE : step;
}

static void begin_write(struct worker *w)
{
    struct sim_locks *all = w->all;
    if (all->written_n == all->written_cap) {
        struct heap *was = heap_enter(NULL);
        all->written_cap = all->written_cap != 0 ? 2 * all->written_cap : 256;
        all->written = mem_realloc(all->written, all->written_cap * sizeof *all->written);
        heap_enter(was);
    }
    w->writing = all->written_n++;
    all->written[w->writing] = (struct written){.token = w->token, .log = w->step == WRITE ? NEAR_LOG : FAR_LOG};
}

static void send_step(struct worker *w)
{
    const char *key = locks[w->lock].key;
    struct buf b = {0};
    switch (w->step) {
    case TAKE:
        buf_printf(&b, "LOCK %s %" PRIu64 " LIMIT %u VALUE w%u", key, w->all->ttl_ms, locks[w->lock].limit, w->number);
        if (w->waits) buf_printf(&b, " WAIT %" PRIu64, 1 + 2 * w->all->ttl_ms);
        break;
    case WRITE:
        buf_printf(&b, "IF %s HELD %" PRIu64 " THEN APPEND %s %" PRIu64 ":%zu;", key, w->token, logs[NEAR_LOG],
                   w->token, w->writing);
        break;
    case FAR:
        buf_printf(&b, "IF {f}fence FENCE %" PRIu64 " THEN APPEND %s %" PRIu64 ":%zu;", w->token, logs[FAR_LOG],
                   w->token, w->writing);
        break;
    case RENEW: buf_printf(&b, "RENEW %s %" PRIu64, key, w->token); break;
    case LEAVE:
        held_by(w)->sure_ns = now(w);
        held_by(w)->has_left = true;
        buf_printf(&b, "UNLOCK %s %" PRIu64, key, w->token);
        break;
    case READ: buf_printf(&b, "GET %s", logs[w->audit - ARRAY_COUNT(locks)]); break;
    case NOTHING: ASSERT(false);
    }
    buf_printf(&b, "\r\n"); /* an inline command */
    w->sent = true;
    caller_send(&w->caller, buf_view(&b));
    buf_deinit(&b);
}

/* CROSSSLOT: the table was partitioned anew, and what lay together does not any more. */
static bool is_refusal(struct bytes text)
{
    return reply_begins(text, "UNAVAILABLE") || reply_begins(text, "OVERLOADED") || reply_begins(text, "CROSSSLOT");
}

static void on_reply(struct worker *w, char type, struct bytes text)
{
    uint64_t number = 0;
    bool unmet = type == '-' && reply_begins(text, "UNMET");
    if (type == '-' && !unmet) {
        bool unknown = reply_begins(text, "UNKNOWN") || reply_begins(text, "EXECUTED");
        if (!unknown && !is_refusal(text))
            found(w->all, "a command of the locks was answered -%.*s", (int)MIN(text.n, 150), (const char *)text.p);
        end_unknown(w, unknown);
        return;
    }
    bool got = type == '$' && text.p != NULL;
    switch (w->step) {
    case TAKE:
        if (got && bytes_to_u64(text, &number)) on_taken(w, number);
        else if (w->waits) w->all->counters.waited++;
        if (is_auditor(w) && got) w->lock = ++w->audit % ARRAY_COUNT(locks);
        break;
    case WRITE:
    case FAR: on_written(w, !unmet); break;
    case RENEW: on_renewed(w, type == ':' && bytes_equal(text, BYTES_LIT("1"))); break;
    case LEAVE: w->token = 0; break;
    default:
        judge_log(w->all, (uint8_t)(w->audit - ARRAY_COUNT(locks)), got ? text : (struct bytes){0});
        w->audit++;
        w->all->finished = w->audit == ARRAY_COUNT(locks) + LOGS;
        break;
    }
    think(w);
}

/* ---- the connection ---- */

static void on_told(void *ctx, const struct caller_reply *reply)
{
    const struct token *t = reply->tokens;
    bool nil = t->type == '$' && reply->raw.p[1] == '-';
    on_reply(ctx, t->type, nil ? (struct bytes){0} : t->text);
}

static void on_lost(void *ctx)
{
    struct worker *w = ctx;
    end_unknown(w, w->sent);
}

static void on_ready(void *ctx) { send_step(ctx); }

static void on_wake(void *ctx)
{
    struct worker *w = ctx;
    struct sim_locks *all = w->all;
    w->step = next_step(w);
    if (w->step == NOTHING) {
        caller_rest(&w->caller, 100 * NS_PER_MS);
        return;
    }
    if (!all->finishing) all->quiet_ns = now(w) + SETTLE_NS;
    w->invoke_ns = now(w);
    w->floor = all->highest[w->lock];
    w->waits = rng_chance(&all->rng, 2);
    w->sent = false;
    if (w->step == WRITE || w->step == FAR) begin_write(w);
    if (rng_chance(&all->rng, 50)) caller_hang_up(&w->caller);
    unsigned i = (unsigned)rng_below(&all->rng, *all->options.address_count);
    caller_begin(&w->caller, all->options.addresses[i], all->options.timeout_ns);
}

static const struct caller_events events = {.wake = on_wake, .ready = on_ready, .reply = on_told, .lost = on_lost};

struct sim_locks *sim_locks_new(struct world *w, const struct sim_locks_options *options)
{
    struct sim_locks *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->options = *options;
    rng_init(&all->rng, rng_next(world_rng(w)));
    all->ttl_ms = rng_between(&all->rng, 500, 3000);
    for (unsigned i = 0; i <= WORKERS; i++) {
        char host[16];
        struct worker *one = &all->workers[i];
        snprintf(host, sizeof host, "h%u", i + 1);
        *one = (struct worker){.all = all, .number = i, .lock = i >= WORKERS / 2 && i < WORKERS};
        one->caller.line = (struct history_line){.out = options->history, .workload = "locks", .process = i};
        caller_start(&one->caller, w, host, &events, one);
    }
    return all;
}

void sim_locks_free(struct sim_locks *all)
{
    if (all == NULL) return;
    mem_free(all->held);
    mem_free(all->written);
    mem_free(all);
}

void sim_locks_finish(struct sim_locks *all) { all->finishing = true; }
bool sim_locks_finished(const struct sim_locks *all) { return all->finished; }
const char *sim_locks_finding(const struct sim_locks *all) { return all->finding[0] != 0 ? all->finding : NULL; }
const struct sim_locks_counters *sim_locks_counters(const struct sim_locks *all) { return &all->counters; }

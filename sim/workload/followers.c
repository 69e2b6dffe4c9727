/* followers.c - simulated clients that follow what changes in a table, and whether they were told all of it, once and in order.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/followers.h"

#include <inttypes.h>
#include <stdarg.h>

#include "base/mem.h"
#include "router/changes.h"
#include "sim/workload/caller.h"
#include "sim/world/heap.h"

#define KEYS      10
#define SETTLE_NS (10 * NS_PER_S) /* by then nothing that a client asked for is under way any more */
#define TABLE     "followed"

enum client_role { AUDITOR, WRITER, FOLLOWER };
/* What a follower asks for. */
static const struct {
    enum client_role role;
    const char *filter;
} workers[] = {{AUDITOR, ""},  {WRITER, ""},           {WRITER, ""},        {WRITER, ""},
               {FOLLOWER, ""}, {FOLLOWER, "PREFIX a"}, {FOLLOWER, "KEY b3"}};

enum step {
    NOTHING,
    MAKE, /* the table */
    USE,
    BEGIN, /* AUDITOR: the time from which on all follow */
    TRY,   /* … is good in all partitions */
    WRITE,
    FOLLOW,
};

struct event {
    hlc_t ts;
    uint8_t key;
    char what; /* the first letter */
};

struct events {
    struct event *at;
    size_t n, cap;
};

struct worker {
    struct sim_followers *all;
    unsigned number;
    enum client_role role;
    enum step step;
    struct caller caller;
    bool sent;
    uint64_t invoke_ns;
    hlc_t upto;
    struct events seen;
    unsigned key; /* WRITER: its command's; AUDITOR: of those that it has read alone */
    bool sets;    /* WRITER: it is a SET */
};

struct sim_followers {
    struct world *world;
    struct sim_followers_options options;
    struct worker workers[ARRAY_COUNT(workers)];
    struct rng rng;
    bool range, made;
    unsigned partitions;
    hlc_t begin;                            /* 0: nobody follows yet */
    uint64_t answered[KEYS], perhaps[KEYS]; /* SETs; perhaps: that may have been executed */
    struct events all, alone[KEYS];         /* what the auditor was told */
    hlc_t audited;                          /* … up to there */
    uint64_t quiet_ns;
    bool finishing, ended, judged;
    char finding[300];
    struct sim_followers_counters counters;
};

static uint64_t now(const struct worker *w) { return world_now_ns(w->all->world); }

__attribute__((format(printf, 2, 3))) static void found(struct sim_followers *all, const char *fmt, ...)
{
    va_list args;
    if (all->finding[0] != 0) return;
    va_start(args, fmt);
    vsnprintf(all->finding, sizeof all->finding, fmt, args);
    va_end(args);
}

/* The first half begin with a, the others with b. */
static int key_text(unsigned key, char out[8]) { return snprintf(out, 8, "%c%u", key < KEYS / 2 ? 'a' : 'b', key % 5); }

static void add_event(struct events *l, struct event e)
{
    if (l->n == l->cap) {
        struct heap *was = heap_enter(NULL);
        l->cap = l->cap != 0 ? 2 * l->cap : 256;
        l->at = mem_realloc(l->at, l->cap * sizeof *l->at);
        heap_enter(was);
    }
    l->at[l->n++] = e;
}

/* ---- steps ---- */

static void think(struct worker *w)
{
    struct rng *rng = &w->all->rng;
    w->step = NOTHING;
    caller_rest(&w->caller, rng_between(rng, NS_PER_MS, w->role == WRITER ? 50 * NS_PER_MS : 10 * NS_PER_MS));
}

/* It has ended without an answer; sent: it may have been done all the same. */
static void end_unknown(struct worker *w, bool sent)
{
    if (w->step == WRITE && w->sets && sent) w->all->perhaps[w->key]++;
    think(w);
}

static enum step next_step(struct worker *w)
{
    struct sim_followers *all = w->all;
    if (w->role == AUDITOR) {
        if (!all->made) return MAKE;
        if (!w->caller.table_chosen) return USE;
        if (all->begin == 0) return w->upto == 0 ? BEGIN : TRY;
        return all->finishing && !all->ended && now(w) > all->quiet_ns + SETTLE_NS ? FOLLOW : NOTHING;
    }
    if (all->begin == 0 || (w->role == WRITER && all->finishing)) return NOTHING;
    if (!w->caller.table_chosen) return USE;
    return w->role == WRITER ? WRITE : FOLLOW;
}

static void put_write(struct worker *w, struct buf *b)
{
    struct rng *rng = &w->all->rng;
    char key[8];
    w->key = (unsigned)rng_below(rng, KEYS);
    w->sets = !rng_chance(rng, 4);
    key_text(w->key, key);
    if (!w->sets) buf_printf(b, "DEL %s\r\n", key);
    else if (rng_chance(rng, 5)) buf_printf(b, "SET %s x PX %u\r\n", key, 1 + (unsigned)rng_below(rng, 1000));
    else buf_printf(b, "SET %s x\r\n", key);
}

static void put_follow(struct worker *w, struct buf *b)
{
    struct sim_followers *all = w->all;
    char key[8], time[CHANGES_TIME_MAX];
    int n = (int)changes_put_time(w->upto, time);
    unsigned limit = 1 + (unsigned)rng_below(&all->rng, 40), ms = (unsigned)rng_below(&all->rng, 2500);
    if (w->role == FOLLOWER) {
        buf_printf(b, "CHANGES %.*s %s LIMIT %u BLOCK %u\r\n", n, time, workers[w->number].filter, limit, 1 + ms);
    } else if (w->key == 0) {
        buf_printf(b, "CHANGES %.*s LIMIT 500\r\n", n, time);
    } else {
        key_text(w->key - 1, key);
        buf_printf(b, "CHANGES %.*s KEY %s LIMIT 500\r\n", n, time, key);
    }
}

static void send_step(struct worker *w)
{
    struct sim_followers *all = w->all;
    struct buf b = {0};
    char time[CHANGES_TIME_MAX];
    switch (w->step) {
    case MAKE:
        buf_printf(&b, "TABLE CREATE " TABLE " retention 9000h partitioning %s", all->range ? "range" : "hash");
        if (!all->range) buf_printf(&b, " partitions %u", all->partitions);
        buf_printf(&b, "\r\n");
        break;
    case USE: buf_printf(&b, "TABLE USE " TABLE "\r\n"); break;
    case BEGIN: buf_printf(&b, "CHANGES $\r\n"); break;
    case TRY: buf_printf(&b, "CHANGES %.*s\r\n", (int)changes_put_time(w->upto, time), time); break;
    case WRITE: put_write(w, &b); break;
    case FOLLOW: put_follow(w, &b); break;
    case NOTHING: ASSERT(false);
    }
    w->sent = true;
    caller_send(&w->caller, buf_view(&b));
    buf_deinit(&b);
}

/* ---- answers ---- */

static void on_error(struct worker *w, struct bytes text)
{
    static const char *const refused[] = {"UNAVAILABLE", "OVERLOADED", "TIMEOUT"}, *const unknown[] = {"UNKNOWN",
                                                                                                       "EXECUTED"};
    struct sim_followers *all = w->all;
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++)
        if (reply_begins(text, refused[i])) {
            end_unknown(w, false);
            return;
        }
    for (size_t i = 0; i < ARRAY_COUNT(unknown); i++)
        if (reply_begins(text, unknown[i])) {
            end_unknown(w, true);
            return;
        }
    bool there = w->step == MAKE && memmem(text.p, text.n, "there is", 8) != NULL; /* it was made, but not answered */
    all->made = all->made || there;
    if (w->step == TRY || w->step == BEGIN) w->upto = 0; /* a partition keeps its history only since then */
    else if (w->step != USE && !there)
        found(all, "a follower's command was answered -%.*s", (int)MIN(text.n, 150), (const char *)text.p);
    if (w->step == USE) caller_hang_up(&w->caller); /* a node that has not heard of the table */
    think(w);
}

static struct events *list_of(struct worker *w)
{
    if (w->role == FOLLOWER) return &w->seen;
    return w->key == 0 ? &w->all->all : &w->all->alone[w->key - 1];
}

/* The time to go on from, and a list of time, key, what. */
static void on_changes(struct worker *w, const struct token *t, size_t n)
{
    struct sim_followers *all = w->all;
    struct events *list = list_of(w);
    hlc_t before = w->upto, upto;
    if (n < 3 || !changes_take_time(t[1].text, &upto) || upto < before) {
        found(all, "CHANGES went back, or has no time");
        return;
    }
    w->upto = upto;
    all->counters.asked++;
    all->counters.waited += n == 3;
    for (size_t i = 3; i + 3 < n; i += 4) {
        struct event e = {.what = (char)(t[i + 3].text.n != 0 ? t[i + 3].text.p[0] : 0)};
        struct bytes key = t[i + 2].text;
        if (key.n != 2 || !changes_take_time(t[i + 1].text, &e.ts) || e.ts <= before || e.ts > upto) {
            found(all, "CHANGES told of a time that it was not asked for, or of another key");
            return;
        }
        e.key = (uint8_t)((key.p[0] == 'a' ? 0 : KEYS / 2) + key.p[1] - '0');
        if (list->n != 0 && list->at[list->n - 1].ts > e.ts) found(all, "CHANGES is not in the order of time");
        add_event(list, e);
        all->counters.told += w->role == FOLLOWER;
    }
    if (w->role == FOLLOWER || n != 3) return;
    if (w->key == 0) all->audited = upto; /* the auditor's next list: of one key */
    w->upto = all->begin;
    all->ended = w->key++ == KEYS;
}

static void on_reply(struct worker *w, const struct token *t, size_t n)
{
    struct sim_followers *all = w->all;
    if (t[0].type == '-') {
        on_error(w, t[0].text);
        return;
    }
    switch (w->step) {
    case MAKE: all->made = true; break;
    case USE: w->caller.table_chosen = true; break;
    case BEGIN: changes_take_time(t[1].text, &w->upto); break;
    case TRY:
        all->begin = w->upto;
        for (size_t i = 0; i < ARRAY_COUNT(all->workers); i++) all->workers[i].upto = all->begin;
        break;
    case WRITE:
        all->answered[w->key] += w->sets;
        all->counters.written++;
        break;
    default: on_changes(w, t, n); break;
    }
    think(w);
}

/* ---- the connection ---- */

static void on_told(void *ctx, const struct caller_reply *reply) { on_reply(ctx, reply->tokens, reply->count); }

static void on_lost(void *ctx)
{
    struct worker *w = ctx;
    end_unknown(w, w->sent);
}

static void on_ready(void *ctx) { send_step(ctx); }

static void on_wake(void *ctx)
{
    struct worker *w = ctx;
    struct sim_followers *all = w->all;
    if (rng_chance(&all->rng, 50)) caller_hang_up(&w->caller);
    w->step = next_step(w);
    if (w->step == NOTHING) {
        caller_rest(&w->caller, 100 * NS_PER_MS);
        return;
    }
    if (!all->finishing) all->quiet_ns = now(w) + all->options.timeout_ns;
    w->sent = false;
    unsigned i = (unsigned)rng_below(&all->rng, *all->options.address_count);
    caller_begin(&w->caller, all->options.addresses[i], all->options.timeout_ns);
}

static const struct caller_events events = {.wake = on_wake, .ready = on_ready, .reply = on_told, .lost = on_lost};

/* ---- in the end ---- */

static bool is_wanted(const struct worker *w, const struct event *e)
{
    const char *filter = workers[w->number].filter;
    char key[8];
    key_text(e->key, key);
    return filter[0] == 0 || (filter[0] == 'P' ? key[0] == 'a' : strcmp(key, "b3") == 0);
}

/* What came later than the auditor's first reading is left out: a key may have expired. */
static size_t until_audited(const struct sim_followers *all, const struct events *l)
{
    size_t n = l->n;
    while (n > 0 && l->at[n - 1].ts > all->audited) n--;
    return n;
}

static void judge_follower(struct sim_followers *all, const struct worker *w)
{
    size_t n = 0, seen = until_audited(all, &w->seen);
    for (size_t i = 0; i < all->all.n; i++) {
        const struct event *e = &all->all.at[i], *got = n < seen ? &w->seen.at[n] : NULL;
        if (!is_wanted(w, e)) continue;
        if (got == NULL || got->ts != e->ts || got->key != e->key || got->what != e->what) {
            found(all, "follower %u was not told of change %zu of %zu as it was", w->number, i, all->all.n);
            return;
        }
        n++;
    }
    if (n != seen) found(all, "follower %u was told of more than has changed", w->number);
}

static void judge_key(struct sim_followers *all, unsigned key)
{
    const struct events *alone = &all->alone[key];
    size_t n = 0, count = until_audited(all, alone);
    uint64_t sets = 0;
    for (size_t i = 0; i < all->all.n; i++) {
        const struct event *e = &all->all.at[i], *is = n < count ? &alone->at[n] : NULL;
        if (e->key != key) continue;
        if (is == NULL || is->ts != e->ts || is->what != e->what) {
            found(all, "key %u has another history than its table's changes say", key);
            return;
        }
        sets += e->what == 's';
        n++;
    }
    if (n != count) found(all, "key %u has changed more often than its table's changes say", key);
    if (sets < all->answered[key] || sets > all->answered[key] + all->perhaps[key])
        found(all, "key %u was set %" PRIu64 " times, and %" PRIu64 " perhaps, but changed %" PRIu64 " times", key,
              all->answered[key], all->perhaps[key], sets);
}

bool sim_followers_finished(const struct sim_followers *all)
{
    if (!all->ended) return false;
    for (size_t i = 0; i < ARRAY_COUNT(all->workers); i++)
        if (workers[i].role == FOLLOWER && all->workers[i].upto < all->audited) return false;
    return true;
}

const char *sim_followers_finding(struct sim_followers *all)
{
    if (sim_followers_finished(all) && !all->judged) {
        all->judged = true;
        for (size_t i = 0; i < ARRAY_COUNT(all->workers); i++)
            if (workers[i].role == FOLLOWER) judge_follower(all, &all->workers[i]);
        for (unsigned key = 0; key < KEYS; key++) judge_key(all, key);
    }
    return all->finding[0] != 0 ? all->finding : NULL;
}

struct sim_followers *sim_followers_new(struct world *w, const struct sim_followers_options *options)
{
    struct sim_followers *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->options = *options;
    rng_init(&all->rng, rng_next(world_rng(w)));
    all->range = rng_chance(&all->rng, 3);
    all->partitions = 1 + (unsigned)rng_below(&all->rng, 4);
    for (unsigned i = 0; i < ARRAY_COUNT(workers); i++) {
        char host[16];
        struct worker *one = &all->workers[i];
        snprintf(host, sizeof host, "f%u", i + 1);
        *one = (struct worker){.all = all, .number = i, .role = workers[i].role};
        one->caller.line = (struct history_line){.out = options->history, .workload = "changes", .process = i};
        caller_start(&one->caller, w, host, &events, one);
    }
    return all;
}

void sim_followers_free(struct sim_followers *all)
{
    if (all == NULL) return;
    for (size_t i = 0; i < ARRAY_COUNT(all->workers); i++) mem_free(all->workers[i].seen.at);
    for (unsigned i = 0; i < KEYS; i++) mem_free(all->alone[i].at);
    mem_free(all->all.at);
    mem_free(all);
}

void sim_followers_finish(struct sim_followers *all) { all->finishing = true; }
const struct sim_followers_counters *sim_followers_counters(const struct sim_followers *all) { return &all->counters; }

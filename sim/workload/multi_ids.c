/* multi_ids.c - see multi_ids.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Id n is the key "{oK}n" and adds 8^(n % DIGITS) to "{oK}sum", where K = n / DIGITS. */
#include "sim/workload/multi_ids.h"

#include <inttypes.h>

#include "base/mem.h"
#include "sim/workload/caller.h"

#define CLIENTS 3u
#define DIGITS  20u
#define IDS_MAX 1000u
#define BEAT_NS (200 * NS_PER_MS) /* clients wake together, so that their attempts collide */

enum step { ONCE, CLOSE, ASK, READ };

struct id {
    uint64_t executed_ns; /* when a client was first told so; 0: none was */
    uint64_t settled_ns;  /* when a ONCE or CLOSE was first answered */
    uint64_t answer;
    bool closed, counted;
};

struct client {
    struct caller caller;
    struct sim_multi_ids *all;
    enum step step;
    unsigned id;
    uint64_t invoke_ns;
};

struct sim_multi_ids {
    struct world *world;
    const struct sim_multis_options *options;
    struct sim_multis_counters *counters;
    struct rng rng;
    struct client clients[CLIENTS];
    struct id ids[IDS_MAX];
    unsigned count;        /* of ids in use */
    uint64_t beat;         /* in which the last one was added */
    uint64_t quiet_ns;     /* 0: clients write */
    unsigned closed, read; /* the audit is done with so many ids */
    char finding[200];
};

static uint64_t now(const struct client *c) { return world_now_ns(c->all->world); }
static bool audits(const struct client *c) { return c->all->quiet_ns != 0 && c->invoke_ns >= c->all->quiet_ns; }

static void check(struct sim_multi_ids *all, unsigned id, bool holds, const char *otherwise)
{
    if (holds || all->finding[0] != 0) return;
    snprintf(all->finding, sizeof all->finding, "the write with id {o%u}%u %s", id / DIGITS, id, otherwise);
}

/* ---- what clients are told ---- */

static void check_closed(struct sim_multi_ids *all, unsigned n)
{
    const struct id *id = &all->ids[n];
    check(all, n, !id->closed || (!id->counted && id->executed_ns == 0),
          "was told to be not executed, and was executed");
}

static void on_sum(struct client *c, struct bytes text)
{
    struct sim_multi_ids *all = c->all;
    uint64_t sum = 0;
    (void)bytes_to_u64(text, &sum); /* or nil */
    for (unsigned first = c->id - c->id % DIGITS, n = first; n < first + DIGITS; n++, sum /= 8) {
        struct id *id = &all->ids[n];
        id->counted = id->counted || sum % 8 != 0;
        check(all, n, sum % 8 <= 1, "was executed more than once");
        check(all, n, sum % 8 != 0 || id->executed_ns == 0 || id->executed_ns >= c->invoke_ns,
              "was told to be executed, and a quorum does not have it");
        check_closed(all, n);
    }
    if (audits(c)) all->read += DIGITS;
}

/* `last`: the last token of the reply, which is the write's answer if it was executed. */
static void on_outcome(struct client *c, const struct token *last)
{
    struct sim_multi_ids *all = c->all;
    struct id *id = &all->ids[c->id];
    uint64_t answer = 0;
    if (bytes_equal(last->text, BYTES_LIT("open"))) {
        check(all, c->id, id->settled_ns == 0 || id->settled_ns >= c->invoke_ns, "was settled, and is open again");
        return;
    }
    if (last->type == ':' && bytes_to_u64(last->text, &answer)) {
        check(all, c->id, id->executed_ns == 0 || id->answer == answer, "got two different answers");
        if (id->executed_ns == 0) id->executed_ns = now(c);
        else all->counters->ids_repeated += c->step == ONCE;
        id->answer = answer;
    } else {
        id->closed = true;
    }
    if (c->step != ASK && id->settled_ns == 0) {
        id->settled_ns = now(c);
        all->counters->ids_settled++;
    }
    check_closed(all, c->id);
}

/* ---- steps ---- */

static void rest(void *ctx)
{
    struct client *c = ctx;
    caller_rest(&c->caller, audits(c) ? NS_PER_MS : BEAT_NS - now(c) % BEAT_NS);
}

static void on_ready(void *ctx)
{
    struct client *c = ctx;
    struct buf b = {0};
    unsigned key = c->id / DIGITS;
    if (!c->caller.table_chosen) buf_printf(&b, "TABLE USE multis\r\n");
    else if (c->step == READ) buf_printf(&b, "GET {o%u}sum\r\n", key);
    else if (c->step != ONCE)
        buf_printf(&b, "OUTCOME {o%u}%u%s\r\n", key, c->id, c->step == CLOSE ? " CLOSE 9600h" : "");
    else
        buf_printf(&b, "ONCE {o%u}%u 9600h INCRBY {o%u}sum %" PRIu64 "\r\n", key, c->id, key,
                   UINT64_C(1) << 3 * (c->id % DIGITS));
    caller_send(&c->caller, buf_view(&b));
    buf_deinit(&b);
}

static void on_reply(void *ctx, const struct caller_reply *reply)
{
    struct client *c = ctx;
    struct sim_multi_ids *all = c->all;
    const struct token *last = &reply->tokens[reply->count - 1];
    bool error = last->type == '-' && !reply_begins(last->text, "CLOSED");
    if (!c->caller.table_chosen) {
        c->caller.table_chosen = !error;
        if (error) rest(c);
        else on_ready(c);
        return;
    }
    if (error) check(all, c->id, !reply_begins(last->text, "ERR") && !reply_begins(last->text, "WRONG"), "was refused");
    else if (c->step == READ) on_sum(c, last->text);
    else on_outcome(c, last);
    if (audits(c) && c->step == CLOSE) all->counters->ids_in_doubt += all->ids[all->closed++].settled_ns == 0;
    rest(c);
}

static void choose(struct client *c)
{
    static const enum step steps[] = {ONCE, ONCE, ONCE, ONCE, ONCE, CLOSE, ASK, READ};
    struct sim_multi_ids *all = c->all;
    bool used = all->count == 0 || c->caller.table_chosen;
    if (used && all->beat != now(c) / BEAT_NS && all->count < IDS_MAX) {
        all->beat = now(c) / BEAT_NS;
        all->count++;
    }
    c->step = steps[rng_below(&all->rng, ARRAY_COUNT(steps))];
    c->id = all->count - 1 - (rng_chance(&all->rng, 3) ? (unsigned)rng_below(&all->rng, MIN(all->count, 10)) : 0);
}

static void choose_audit(struct client *c)
{
    struct sim_multi_ids *all = c->all;
    while (all->closed < all->count && all->ids[all->closed].settled_ns != 0) all->closed++;
    c->step = all->closed < all->count ? CLOSE : READ;
    c->id = c->step == CLOSE ? all->closed : all->read;
}

static void on_wake(void *ctx)
{
    struct client *c = ctx;
    struct sim_multi_ids *all = c->all;
    const struct sim_multis_options *o = all->options;
    c->invoke_ns = now(c);
    if (all->quiet_ns != 0 && (!audits(c) || c != all->clients || sim_multi_ids_finished(all))) {
        caller_rest(&c->caller, BEAT_NS);
        return;
    }
    if (audits(c)) choose_audit(c);
    else choose(c);
    if (rng_chance(&all->rng, 10)) caller_hang_up(&c->caller);
    caller_begin(&c->caller, o->addresses[rng_below(&all->rng, *o->address_count)], o->timeout_ns);
}

struct sim_multi_ids *sim_multi_ids_new(struct world *w, const struct sim_multis_options *options,
                                        struct sim_multis_counters *counters)
{
    static const struct caller_events events = {on_wake, on_ready, on_reply, rest};
    static const char *const hosts[CLIENTS] = {"i1", "i2", "i3"};
    struct sim_multi_ids *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->options = options;
    all->counters = counters;
    all->beat = UINT64_MAX;
    rng_init(&all->rng, rng_next(world_rng(w)));
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct client *c = &all->clients[i];
        c->all = all;
        c->caller.line = (struct history_line){.out = options->history, .workload = "multi-ids", .process = i};
        caller_start(&c->caller, w, hosts[i], &events, c);
    }
    return all;
}

void sim_multi_ids_free(struct sim_multi_ids *all) { mem_free(all); }
void sim_multi_ids_finish(struct sim_multi_ids *all, uint64_t quiet_ns) { all->quiet_ns = quiet_ns; }
bool sim_multi_ids_finished(const struct sim_multi_ids *all) { return all->read >= all->count; }
const char *sim_multi_ids_finding(const struct sim_multi_ids *all)
{
    return all->finding[0] != 0 ? all->finding : NULL;
}

/* repartition.c - drives the change of a table's partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Of one table, in order; each step is one op on all partitions of a side, or a round of GIVE, TAKE, FORGET on each giver:
 *
 *   CONFIRM   the catalog: it goes on, and this run drives it. From here on older ones have no say there
 *   NOTE      givers: NOTING
 *   BEGIN     takers: TAKING
 *   COPY      each giver gives all of its keys and is told so (GIVEN), then what was noted, over and over, until little is noted in
 *             a pass
 *   PROBE     the catalog, as CONFIRM: how long does it take to commit?
 *   CATCH_UP  one pass of all givers at once. With PROBE it rehearses the cutover, which begins only if it would be quick enough
 *   PAUSE, DRAIN, LAST_PASS   givers that serve transactions refuse new ones, which try again; each answers once it has no
 *             records, so a commit is noted in all of its partitions or in none; then a pass gives what was written meanwhile
 *   CLOSE     givers: CLOSED. Clients wait
 *   REST      each giver gives what is noted still, until there is nothing
 *   OPEN      takers: OPEN, at a time above all that the givers did
 *   CHANGE    the catalog: the two change places. This decides it
 *   TELL      givers: GONE, so that nodes that have not heard of it yet find the way
 *   SETTLE    takers: NONE. They are partitions as others are
 *   TIDY      takers that have gathered the parts of streams: their notes are forgotten
 *   SETTLED   the catalog: they may be split and merged
 *   AFTER     nobody asks the givers any more: they are dropped
 *
 * CLOSE, REST and OPEN have half of the pause that is allowed. When that is over, or anything fails, the givers are reopened at once
 * under a higher run, which fences what is still under way. The other half is for CHANGE, TELL and the clients' retries.
 * UNDO, after it was given up: givers: NONE, their notes are forgotten, and the takers are dropped.
 *
 * A multi table's partitions are its replicas. One that takes over has each record taken by all replicas of the key's set. One that gives has
 * the first replica of each set gather what the others have: they give to that one, and it alone to the takers; in REST it begins once they
 * have nothing left. Paxos registers can't be merged while they are in use, so there each replica gives to the takers.
 *
 * The takers of a round-robin table are its places, and each has its share of every record (model/kv_deal.h). */
#include "router/admin/repartition.h"

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/kv/move/kv_deal.h"
#include "model/kv/move/kv_handover.h"
#include "model/result.h"
#include "table/replica_sets.h"

#define GIVE_BYTES    (64u << 10) /* of records in one answer, about */
#define SHARES_BYTES  (1u << 20)  /* … and times the places of a round-robin table, as each may get them all */
#define LITTLE        64          /* records of a pass: the rest is given while clients wait */
#define COPYING_MAX   2           /* givers at work at a time, beside clients */
#define GIVING_MAX    64          /* … while clients wait */
#define RETRY_NS      (100 * NS_PER_MS)
#define REOPENED_NS   (500 * NS_PER_MS)
#define LULL_NS       (50 * NS_PER_MS)
#define TELL_NS       (300 * NS_PER_MS) /* for an answer: nobody waits for a partition that is down while others are closed */
#define DRAIN_NS      NS_PER_S          /* for an answer while transactions are paused, at least */
#define BEHIND_NS     (10 * NS_PER_S) /* so long a giver is behind its clients before the table says so */
#define FINAL_COMMITS 4 /* once the cutover can't be aborted: CHANGE, TELL, a client's refused write and its retry */
#define QUIET_TRIES   8 /* cutovers put off before the table says why it waits */
#define RUNS_PER_TERM (1u << 20)
#define REFUSED       "DENIED " /* what GIVE answers for a key that can't be given */
#define BEHIND \
    "copying fell behind what clients write to a large key, and the cutover waits for it. If they still write as much, have them write less for a while"

enum step {
    STEP_CONFIRM,
    STEP_NOTE,
    STEP_BEGIN,
    STEP_COPY,
    STEP_PROBE,
    STEP_CATCH_UP,
    STEP_PAUSE,
    STEP_DRAIN,
    STEP_LAST_PASS,
    STEP_CLOSE,
    STEP_REST,
    STEP_OPEN,
    STEP_CHANGE,
    STEP_TELL,
    STEP_SETTLE,
    STEP_TIDY,
    STEP_SETTLED,
    STEP_AFTER,
    STEP_UNDO,
    STEP_FORGET,
    STEP_DROP,
};

/* A request of a job, to one partition. */
struct call {
    struct request request;
    struct table_keys *job;
    struct giver *giver;
    struct buf records; /* TAKE: lp each */
    uint64_t count;
};

struct giver {
    struct call call;
    struct call reopen; /* does not wait for `call` to be answered */
    struct point at;
    bool noted;  /* all keys were given once: it gives what was noted */
    bool little; /* … and that was little, or nothing, in the last pass */
    bool busy;
    uint64_t pass, last_pass; /* records of this pass, and of the one before */
    uint64_t complete;        /* records of this pass that left nothing of their keys to give */
    uint64_t began_ns;        /* the last GIVE */
    uint64_t behind_ns;       /* since when it leaves out elements that clients have changed; 0: it does not */
    bool pass_behind;         /* … and it did in this pass */
    struct env_timer rest;
    struct buf cursor, notes; /* notes: lp each, done with once the records are taken */
    uint64_t note_count;
    struct call *takes; /* one for each taker, while it is busy */
    size_t taking;      /* of them under way */
};

/* The keys of one table on their way. */
struct table_keys {
    struct link link;
    struct repartitioner *driver;
    uint32_t table, successor, givers_rows, takers_rows;
    struct partitioner from, by; /* the givers', the takers' */
    bool registers;              /* conflicts paxos */
    bool shown_all;              /* siblings: no value may be left out */
    uint64_t term, run;
    enum step step;
    struct giver *givers;
    struct call *takers; /* with their first points */
    struct point *takers_at;
    struct call report; /* tells the catalog that a giver is behind */
    bool reported;      /* … and that has been sent */
    size_t giver_count, taker_count, next, running;
    bool going, failed, abandoned, left; /* left: the two have changed places */
    hlc_t closed_ts;
    bool closed;               /* clients wait, and the givers have not been sent the outcome yet */
    struct env_timer deadline; /* runs from CLOSE until CHANGE */
    uint64_t entered_ns, closed_ns, wait_ns;
    uint64_t probe_ns, catch_up_ns; /* what these steps took last */
    uint64_t needed_ns;             /* the limit under which the last rehearsal would have passed */
    struct buf reason;              /* why it can't be done, until the catalog is told */
    uint64_t pause_from_ns;         /* it is not tried before to close them again */
    unsigned in_vain;               /* cutovers that were put off or aborted */
};

struct repartitioner {
    struct gate *gate;
    struct env *env;
    struct env_timer timer;
    struct list jobs;
    uint64_t term, runs, pause_max_ns, linger_ns;
    struct repartition_stats stats;
};

static void go(struct table_keys *k);

/* ---- requests ---- */

/* Outside of the cutover nobody is in a hurry, and on slow machines a short timeout would fail each try. */
static uint64_t timeout_of(const struct table_keys *k, uint16_t opcode)
{
    if (k->step == STEP_PAUSE || k->step == STEP_DRAIN) return MAX(DRAIN_NS, 2 * k->driver->pause_max_ns);
    bool hurries = (k->step >= STEP_CLOSE && k->step <= STEP_TELL) || MUTATION("repartition_always_hurries");
    return opcode == KV_HANDOVER && hurries ? MAX(TELL_NS, k->driver->pause_max_ns / 2) : 0;
}

static void submit(struct call *c, uint32_t rows, const struct point *at, uint16_t opcode,
                   void (*done)(struct request *r))
{
    bool read = opcode == KV_GIVE || opcode == KV_LACKS, givers = rows == c->job->givers_rows;
    bool placed = rows != TABLE_CATALOG && (givers ? c->job->from.kind == EVERYWHERE : is_dealt(c->job->by));
    c->request = (struct request){.kind = read ? REQUEST_READ : REQUEST_WRITE,
                                  .table = rows == TABLE_CATALOG ? rows : c->job->table,
                                  .of_rows = rows,
                                  .at = *at,
                                  .opcode = opcode,
                                  .op_flags = (read ? OP_READ : 0) | (placed ? OP_PLACED : 0),
                                  .body = c->request.body,
                                  .timeout_ns = timeout_of(c->job, opcode),
                                  .done = done};
    c->job->running++;
    gate_submit(c->job->driver->gate, &c->request);
}

/* What it answered, if that is no error. */
static bool answered(struct call *c, struct reader *out, struct result *first)
{
    struct table_keys *k = c->job;
    k->running--;
    *out = reader_of(c->request.result);
    bool ok = c->request.status == ST_OK && result_next(out, first) && first->tag != 'e';
    buf_clear(&c->request.body);
    if (!ok) k->failed = true;
    return ok && !k->failed;
}

static struct call *new_body(struct call *c, struct table_keys *k)
{
    c->job = k;
    buf_clear(&c->request.body);
    return c;
}

/* ---- one op on all partitions of a side ---- */

static void round_answered(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    struct table_keys *k = c->job;
    struct reader in;
    struct result first, state, ts;
    if (!answered(c, &in, &first)) {
        go(k);
        return;
    }
    if (k->step == STEP_FORGET || k->step == STEP_TIDY) {
        if (first.number != 0) k->next--; /* there may be more */
    } else if (first.tag != 'a' || !result_next(&in, &state) || !result_next(&in, &ts)) {
        k->failed = true; /* a clock that is behind: again in a moment */
    } else if (c->giver != NULL) {
        k->closed_ts = MAX(k->closed_ts, (hlc_t)ts.number);
        if (k->step == STEP_NOTE) c->giver->noted = state.number == HANDOVER_GIVEN;
    }
    go(k);
}

static enum handover_transactions transactions_in(const struct table_keys *k, uint32_t rows, enum handover_state state)
{
    if (is_dealt(rows == k->givers_rows ? k->from : k->by)) return HANDOVER_TXN_REFUSED;
    if (k->step == STEP_DRAIN && !MUTATION("giver_closes_with_records")) return HANDOVER_TXN_DRAINED;
    bool serves = state <= HANDOVER_GIVEN || state == HANDOVER_OPEN;
    return serves && k->step != STEP_PAUSE ? HANDOVER_TXN_SERVED : HANDOVER_TXN_PAUSED;
}

static void tell(struct table_keys *k, struct call *c, uint32_t rows, const struct point *at, enum handover_state state,
                 hlc_t above, void (*done)(struct request *r))
{
    struct handover h = {.state = state & 15,
                         .transactions = transactions_in(k, rows, state) & 3,
                         .by = k->by,
                         .to = k->takers_rows,
                         .run = k->run};
    kv_build_handover(&new_body(c, k)->request.body, &h, above);
    submit(c, rows, at, KV_HANDOVER, done);
}

/* True: all have been told, and have answered. All are told at once: clients may be waiting, and one that is down must not keep the
 * others from hearing of it. */
static bool told_givers(struct table_keys *k, enum handover_state state)
{
    while (k->next < k->giver_count) {
        struct giver *g = &k->givers[k->next++];
        g->call.giver = g;
        tell(k, &g->call, k->givers_rows, &g->at, state, 0, round_answered);
    }
    return k->next == k->giver_count && k->running == 0;
}

static bool told_takers(struct table_keys *k, enum handover_state state, hlc_t above)
{
    while (k->next < k->taker_count) {
        size_t i = k->next++;
        tell(k, &k->takers[i], k->takers_rows, &k->takers_at[i], state, above, round_answered);
    }
    return k->next == k->taker_count && k->running == 0;
}

/* The notes of all givers, or of all takers. */
static bool forgotten(struct table_keys *k, bool givers)
{
    size_t count = givers ? k->giver_count : k->taker_count;
    while (k->next < count && k->running == 0 && !k->failed) {
        size_t i = k->next++;
        struct call *c = givers ? &k->givers[i].call : &k->takers[i];
        kv_build_forget(&new_body(c, k)->request.body, k->run, 0);
        submit(c, givers ? k->givers_rows : k->takers_rows, givers ? &k->givers[i].at : &k->takers_at[i], KV_FORGET,
               round_answered);
    }
    return k->next == count && k->running == 0;
}

/* ---- clients that write faster than it is given ---- */

/* As of their last GIVEs: one that waits for its turn may have caught up with the next. */
static bool is_behind(const struct table_keys *k)
{
    for (const struct giver *g = k->givers; g < k->givers + k->giver_count; g++)
        if (g->behind_ns != 0 && g->began_ns >= g->behind_ns + BEHIND_NS)
            return !MUTATION("repartition_silently_behind");
    return false;
}

static void report_answered(struct request *r)
{
    struct table_keys *k = CONTAINER_OF(r, struct table_keys, report.request);
    k->running--;
    k->reported = r->status == ST_OK;
    go(k);
}

/* Of a GIVE's answer. A key that is given whole and grows meanwhile may keep its pass from ever ending, so this can't wait for PROBE. */
static void track_behind(struct giver *g, bool behind)
{
    struct table_keys *k = g->call.job;
    if (behind && g->behind_ns == 0) g->behind_ns = g->began_ns;
    g->pass_behind = g->pass_behind || behind;
    if (!behind && !(g->noted && (g->pass_behind || g->cursor.n != 0))) g->behind_ns = 0;
    if (g->cursor.n == 0) g->pass_behind = false;
    if (k->reported || k->step != STEP_COPY || k->abandoned || !is_behind(k)) return;
    k->reported = true;
    catalog_op_repartition_step(&new_body(&k->report, k)->request.body, k->successor, REPARTITION_FILLING, k->run);
    buf_put_bytes(&k->report.request.body, BYTES_LIT(BEHIND));
    submit(&k->report, TABLE_CATALOG, &(struct point){0}, CATALOG_REPARTITION_STEP, report_answered);
}

/* ---- giving and taking ---- */

static void give(struct giver *g);

/* Beside clients a giver rests as long as it works: when these have much to do it takes longer, and so gives way. */
static void give_on(struct giver *g)
{
    struct table_keys *k = g->call.job;
    uint64_t took = env_now_ns(k->driver->env) - g->began_ns;
    if (k->step == STEP_COPY) env_timer_start(&g->rest, MIN(took, NS_PER_S));
    else give(g);
}

static void on_rested(struct env_timer *timer) { give(CONTAINER_OF(timer, struct giver, rest)); }

static void forgot(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    struct reader in;
    struct result first;
    if (answered(c, &in, &first)) give_on(c->giver);
    else {
        c->giver->busy = false;
        go(c->job);
    }
}

/* A closed giver notes nothing new: a pass that gave every noted key completely was the last. */
static bool is_drained(const struct giver *g)
{
    return g->call.job->step == STEP_REST && g->cursor.n == 0 && g->complete == g->pass;
}

/* All of an answer has been taken. Clients do not wait for the last notes to be deleted: at worst those keys are given again. */
static void given(struct giver *g)
{
    struct table_keys *k = g->call.job;
    if (g->note_count == 0 || is_drained(g)) {
        give_on(g);
        return;
    }
    kv_build_forget(&new_body(&g->call, k)->request.body, k->run, g->note_count);
    buf_put_bytes(&g->call.request.body, buf_view(&g->notes));
    submit(&g->call, k->givers_rows, &g->at, KV_FORGET, forgot);
}

static void send_records(struct call *c, uint16_t opcode);

static void drop_records(struct call *c, uint64_t count)
{
    struct reader rest = reader_of(buf_view(&c->records));
    for (c->count -= count; count != 0; count--) reader_lp(&rest);
    memmove(c->records.p, rest.p, reader_left(&rest));
    c->records.n = reader_left(&rest);
}

static void taken(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    struct giver *g = c->giver;
    struct reader in;
    struct result first;
    bool asked = r->opcode == KV_LACKS, ok = answered(c, &in, &first);
    bool more = ok && (asked ? first.number != 0 : (uint64_t)first.number < c->count);
    if (more && c->job->abandoned) {
        diag(DIAG_INFO, "repartition.cut_short table=%u noted=%d", c->job->table, g->noted);
        /* The notes of what was not taken stay, and the giver is not told that it has given all. */
        if (!MUTATION("partly_taken_counts_as_given")) c->job->failed = true;
    } else if (more) {
        if (!asked) drop_records(c, (uint64_t)first.number);
        send_records(c, KV_TAKE);
        return;
    }
    buf_clear(&c->records);
    c->count = 0;
    if (--g->taking != 0) return;
    if (ok && !c->job->failed) {
        given(g);
        return;
    }
    g->busy = false;
    go(c->job);
}

/* Its number in its replica set; 0 if the table has none. */
static unsigned replica_of(const struct giver *g)
{
    const struct table_keys *k = g->call.job;
    return k->from.kind == EVERYWHERE ? (unsigned)(g - k->givers) % sets_replicas(k->from) : 0;
}

/* It gives to the first replica of its set. */
static bool gathers(const struct giver *g) { return replica_of(g) != 0 && !g->call.job->registers; }

/* Which takers get the record: [*lo, *hi). */
static void takers_of(const struct giver *g, struct bytes record, size_t *out_lo, size_t *out_hi)
{
    const struct table_keys *k = g->call.job;
    struct reader r = reader_of(record);
    struct point at;
    size_t lo = 0, hi = gathers(g) ? 1 : k->taker_count;
    place_of(k->by, reader_lp(&r), &at);
    if (k->by.kind == EVERYWHERE && !gathers(g)) {
        lo = (size_t)sets_of_slot(k->by, at.slot) * sets_replicas(k->by);
        hi = lo + (MUTATION("one_replica_takes") ? 1 : sets_replicas(k->by));
    }
    while (hi - lo > 1 && !is_dealt(k->by)) {
        size_t mid = lo + (hi - lo) / 2;
        if (point_compare(&k->takers_at[mid], &at) <= 0) lo = mid;
        else hi = mid;
    }
    *out_lo = lo;
    *out_hi = hi;
}

static void free_takes(struct giver *g)
{
    for (size_t i = 0; g->takes != NULL && i < g->call.job->taker_count; i++) {
        buf_deinit(&g->takes[i].request.body);
        buf_deinit(&g->takes[i].records);
    }
    mem_free(g->takes);
    g->takes = NULL;
}

/* It can't be done, and will not be by trying again: the catalog is told why, and has the rest undone. */
static void refuse(struct giver *g, struct bytes reason)
{
    struct table_keys *k = g->call.job;
    diag(DIAG_WARN, "repartition.refused table=%u", k->table);
    g->busy = false;
    k->failed = true;
    buf_clear(&k->reason);
    buf_put_bytes(&k->reason, reason);
    go(k);
}

/* Does the successor have a place for all of these? Else it was refused. */
static bool all_fit(struct giver *g, struct reader in, uint64_t count)
{
    struct result record;
    struct error err = {0};
    if (g->call.job->from.kind != EVERYWHERE || g->call.job->by.kind == EVERYWHERE || gathers(g)) return true;
    for (uint64_t i = 0; i < count && result_next(&in, &record); i++) {
        if (handover_fits(record.bytes, g->call.job->shown_all, &err)) continue;
        refuse(g, bytes_str(err.text));
        return false;
    }
    return true;
}

static void send_records(struct call *c, uint16_t opcode)
{
    struct giver *g = c->giver;
    struct table_keys *k = g->call.job;
    bool there = gathers(g); /* to another replica */
    kv_build_take(&new_body(c, k)->request.body, k->run, c->count);
    buf_put_bytes(&c->request.body, buf_view(&c->records));
    submit(c, there ? k->givers_rows : k->takers_rows, there ? &(g - replica_of(g))->at : &k->takers_at[c - g->takes],
           opcode, taken);
}

/* Each taker gets its records in one op. Replicas have nearly all alike: the first time one is asked what it lacks. */
static void take(struct giver *g, struct reader *in, uint64_t count)
{
    struct table_keys *k = g->call.job;
    struct result record;
    if (g->takes == NULL) g->takes = mem_zalloc(k->taker_count * sizeof *g->takes);
    for (uint64_t i = 0; i < count && result_next(in, &record); i++) {
        size_t lo, hi;
        takers_of(g, record.bytes, &lo, &hi);
        for (size_t t = lo; t < hi; t++) {
            if (k->registers) handover_put_register(&g->takes[t].records, record.bytes, replica_of(g));
            else if (k->by.kind == DEALT) kv_deal_share(&g->takes[t].records, record.bytes, k->by, (uint32_t)t);
            else buf_put_lp(&g->takes[t].records, record.bytes);
            g->takes[t].count++;
        }
        k->driver->stats.bytes += record.bytes.n;
    }
    k->driver->stats.given += count;
    g->pass += count;
    for (size_t i = 0; i < k->taker_count; i++) g->taking += g->takes[i].count != 0;
    for (size_t i = 0; i < k->taker_count; i++) {
        struct call *c = &g->takes[i];
        if (c->count == 0) continue;
        c->giver = g;
        send_records(c, gathers(g) && !g->noted ? KV_LACKS : KV_TAKE);
    }
}

static void gave(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    struct giver *g = c->giver;
    struct table_keys *k = c->job;
    struct reader in;
    struct result first = {0}, next, records, notes, note, behind;
    bool ok = answered(c, &in, &first) && result_next(&in, &next) && result_next(&in, &records);
    if (first.tag == 'e' && first.bytes.n > sizeof REFUSED && memcmp(first.bytes.p, REFUSED, sizeof REFUSED - 1) == 0) {
        refuse(g, bytes_of(first.bytes.p + sizeof REFUSED - 1, first.bytes.n - sizeof REFUSED + 1));
        return;
    }
    if (ok && !all_fit(g, in, records.count)) return;
    if (!ok) {
        k->failed = true;
        g->busy = false;
        go(k);
        return;
    }
    buf_clear(&g->cursor);
    buf_put_bytes(&g->cursor, next.bytes);
    take(g, &in, records.count);
    buf_clear(&g->notes);
    g->note_count = result_next(&in, &notes) ? notes.count : 0;
    for (uint64_t i = 0; i < g->note_count && result_next(&in, &note); i++) {
        buf_put_lp(&g->notes, note.bytes);
        g->complete += handover_note_ends_key(note.bytes);
    }
    track_behind(g, result_next(&in, &behind) && behind.number != 0);
    if (g->taking == 0) given(g);
}

static void give_part(struct giver *g);

static void told_given(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    struct reader in;
    struct result first;
    answered(c, &in, &first);
    give_part(c->giver);
}

/* Was the pass that has just ended the last of this step? */
static bool is_last_pass(const struct giver *g)
{
    switch (g->call.job->step) {
    case STEP_COPY: return g->pass <= LITTLE || g->pass >= g->last_pass; /* at this pace it gets no smaller */
    case STEP_CATCH_UP:
    case STEP_LAST_PASS: return true;
    default: return is_drained(g);
    }
}

/* The next part, or the end of a pass. After the first one whoever drives this next goes on with what was noted. */
static void give(struct giver *g)
{
    struct table_keys *k = g->call.job;
    bool came_round = g->busy && g->cursor.n == 0, whole = came_round && !g->noted;
    if (came_round) {
        g->little = g->noted && is_last_pass(g);
        g->last_pass = g->noted ? g->pass : UINT64_MAX;
        g->noted = true;
        g->pass = g->complete = 0;
    }
    if (whole && k->step == STEP_COPY && !k->failed)
        tell(k, &g->call, k->givers_rows, &g->at, HANDOVER_GIVEN, 0, told_given);
    else give_part(g);
}

static void give_part(struct giver *g)
{
    struct table_keys *k = g->call.job;
    if (k->failed || k->abandoned || g->little) {
        g->busy = false;
        free_takes(g);
        go(k);
        return;
    }
    g->busy = true;
    g->call.giver = g;
    g->began_ns = env_now_ns(k->driver->env);
    uint64_t bytes = k->by.kind == DEALT ? MIN(SHARES_BYTES / k->taker_count, GIVE_BYTES) : GIVE_BYTES;
    kv_build_give(&new_body(&g->call, k)->request.body, g->noted, bytes, buf_view(&g->cursor));
    submit(&g->call, k->givers_rows, &g->at, KV_GIVE, gave);
}

/* The first replica of a set has the rest once all others have nothing left. */
static bool waits_for_others(const struct giver *g)
{
    const struct table_keys *k = g->call.job;
    bool waits = false;
    if (k->step != STEP_REST || k->from.kind != EVERYWHERE || k->registers || replica_of(g) != 0) return false;
    for (size_t i = 1; i < sets_replicas(k->from); i++) waits = waits || !g[i].little || g[i].busy;
    return waits;
}

/* True: of each little is left, or nothing. */
static bool gave_all(struct table_keys *k)
{
    size_t busy = 0, left = 0, most = k->step == STEP_COPY ? COPYING_MAX : GIVING_MAX;
    for (size_t i = 0; i < k->giver_count; i++) busy += k->givers[i].busy;
    for (size_t i = 0; i < k->giver_count && !k->failed; i++) {
        struct giver *g = &k->givers[i];
        left += !g->little;
        if (g->little || g->busy || busy >= most || waits_for_others(g)) continue;
        busy++;
        give(g);
    }
    return left == 0 && busy == 0;
}

static void again(struct table_keys *k)
{
    for (size_t i = 0; i < k->giver_count; i++) {
        k->givers[i].little = gathers(&k->givers[i]) && MUTATION("one_replica_gives");
        k->givers[i].pass = k->givers[i].complete = 0;
        k->givers[i].last_pass = UINT64_MAX;
        buf_clear(&k->givers[i].cursor);
    }
}

/* ---- steps ---- */

static uint64_t now_of(const struct table_keys *k) { return env_now_ns(k->driver->env); }

static void next_run(struct table_keys *k) { k->run = k->term * RUNS_PER_TERM + ++k->driver->runs; }

static void put_off(struct table_keys *k)
{
    k->pause_from_ns = now_of(k) + REOPENED_NS;
    if (++k->in_vain == QUIET_TRIES)
        diag(DIAG_WARN, "repartition.waits table=%u commit_ms=%llu pass_ms=%llu", k->table,
             (unsigned long long)(k->probe_ns / NS_PER_MS), (unsigned long long)(k->catch_up_ns / NS_PER_MS));
}

/* Aborts the cutover. Only where it is certain that the catalog has not let the two change places for this run. */
static void reopen(struct table_keys *k)
{
    ASSERT(k->closed && !k->left);
    env_timer_stop(&k->deadline);
    k->closed = false;
    k->failed = true;
    k->driver->stats.reopened++;
    put_off(k);
    next_run(k);
    for (size_t i = 0; i < k->giver_count; i++)
        tell(k, &k->givers[i].reopen, k->givers_rows, &k->givers[i].at, HANDOVER_NOTING, 0, round_answered);
}

static void on_deadline(struct env_timer *timer)
{
    if (!MUTATION("cutover_without_deadline")) reopen(CONTAINER_OF(timer, struct table_keys, deadline));
}

/* True: the catalog has done it. If it refuses, it has moved on: the job is made anew by what it says then. */
static void catalog_answered(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    struct table_keys *k = c->job;
    struct reader in = reader_of(r->result);
    struct result first;
    if (r->status == ST_OK && result_next(&in, &first) && first.tag == 'e') {
        if (k->closed)
            reopen(k); /* cancelled; or another run drives it, and has fenced this one wherever it closed a giver */
        k->abandoned = true;
    }
    if (answered(c, &in, &first)) k->next = 1;
    go(k);
}

/* The limit that is advised is a power of two times the present one: each new text is a change of the catalog. */
static void say_why_it_waits(const struct table_keys *k, struct buf *out)
{
    unsigned long long limit_ms = k->driver->pause_max_ns / NS_PER_MS, advised_ms = 2 * MAX(limit_ms, 1);
    while (advised_ms * NS_PER_MS < k->needed_ns + k->needed_ns / 2) advised_ms *= 2;
    buf_printf(
        out,
        "the keys are copied, but the cutover might pause clients for more than %llu ms, so it waits. To allow it, on every node: CONFIG SET repartition-pause %llums",
        limit_ms, advised_ms);
}

static bool recorded(struct table_keys *k, enum repartition how)
{
    struct call *c = &k->takers[0];
    if (k->next == 1 || k->running != 0 || k->failed) return k->next == 1;
    catalog_op_repartition_step(&new_body(c, k)->request.body, k->successor, how, k->run);
    if (k->step == STEP_PROBE && k->in_vain >= QUIET_TRIES && !is_behind(k)) {
        say_why_it_waits(k, &c->request.body);
        k->reported = false;
    }
    submit(c, TABLE_CATALOG, &(struct point){0}, CATALOG_REPARTITION_STEP, catalog_answered);
    return false;
}

/* The catalog gives it up, and says why. */
static void give_up(struct table_keys *k)
{
    struct call *c = &k->takers[0];
    catalog_op_repartition_refuse(&new_body(c, k)->request.body, k->successor, k->run, buf_view(&k->reason));
    buf_clear(&k->reason);
    submit(c, TABLE_CATALOG, &(struct point){0}, CATALOG_REPARTITION_STEP, catalog_answered);
}

static void enter(struct table_keys *k, enum step step)
{
    k->step = step;
    k->next = 0;
    k->entered_ns = now_of(k);
    if (step == STEP_COPY || step == STEP_CATCH_UP || step == STEP_LAST_PASS || step == STEP_REST) again(k);
}

static void wait(struct table_keys *k, uint64_t ns)
{
    struct env_timer *t = &k->driver->timer;
    k->wait_ns = now_of(k) + ns;
    if (t->due_ns == 0 || t->due_ns > k->wait_ns) env_timer_start(t, ns);
}

/* From the beginning, with a higher run. What was given is not given again. */
static void restart(struct table_keys *k)
{
    for (size_t i = 0; i < k->giver_count; i++) { /* those that rest have no request under way */
        env_timer_stop(&k->givers[i].rest);
        k->givers[i].busy = false;
        free_takes(&k->givers[i]);
    }
    k->failed = k->closed = false; /* if CHANGE failed, only the catalog knows who has the keys: CONFIRM asks it */
    if (k->step >= STEP_PAUSE && k->step <= STEP_LAST_PASS) put_off(k);
    next_run(k);
    if (k->left || k->step >= STEP_UNDO) k->next = 0;
    else enter(k, STEP_CONFIRM);
    k->driver->stats.restarted++;
    wait(k, RETRY_NS);
}

/* What follows CATCH_UP. That took about as long as CLOSE and REST will, and PROBE as long as any one commit. */
static enum step judge_rehearsal(struct table_keys *k)
{
    uint64_t before = k->catch_up_ns;
    k->catch_up_ns = now_of(k) - k->entered_ns;
    k->needed_ns = 2 * MAX(k->catch_up_ns + k->probe_ns, FINAL_COMMITS * k->probe_ns);
    if (k->needed_ns <= k->driver->pause_max_ns) return is_dealt(k->from) ? STEP_CLOSE : STEP_PAUSE;
    if (k->catch_up_ns < before - before / 4) return STEP_PROBE; /* the backlog shrinks */
    put_off(k);
    return STEP_COPY;
}

static void begin_cutover(struct table_keys *k)
{
    k->closed = true;
    k->closed_ns = now_of(k);
    k->closed_ts = 0;
    env_timer_start(&k->deadline, k->driver->pause_max_ns / 2);
    diag(DIAG_INFO, "repartition.closing table=%u", k->table);
}

static void changed(struct table_keys *k)
{
    struct repartition_stats *s = &k->driver->stats;
    uint64_t pause = now_of(k) - k->closed_ns;
    s->switched++;
    s->pause_ns = MAX(s->pause_ns, pause);
    k->left = true;
    k->closed = false;
    diag(DIAG_INFO, "repartition.done table=%u pause_ms=%llu", k->table, (unsigned long long)(pause / NS_PER_MS));
}

/* Concludes the step that is done, and returns the next. */
static enum step conclude(struct table_keys *k)
{
    switch (k->step) {
    case STEP_COPY: k->catch_up_ns = UINT64_MAX; break;
    case STEP_PROBE: k->probe_ns = now_of(k) - k->entered_ns; break;
    case STEP_CATCH_UP: return judge_rehearsal(k);
    case STEP_OPEN: env_timer_stop(&k->deadline); break; /* from here on the catalog decides */
    case STEP_CHANGE: changed(k); break;
    case STEP_AFTER: return STEP_DROP;
    default: break;
    }
    return k->step + 1;
}

/* The step is done, and the next one begins. False: it waits. */
static bool advance(struct table_keys *k)
{
    bool done = false;
    switch (k->step) {
    case STEP_CONFIRM:
    case STEP_PROBE: done = recorded(k, REPARTITION_FILLING); break;
    case STEP_NOTE:
    case STEP_PAUSE:
    case STEP_DRAIN: done = told_givers(k, HANDOVER_NOTING); break;
    case STEP_BEGIN: done = told_takers(k, HANDOVER_TAKING, 0); break;
    case STEP_COPY:
        done = gave_all(k);
        if (!done || now_of(k) >= k->pause_from_ns) break;
        again(k); /* a cutover was put off a moment ago: what is noted meanwhile is given */
        wait(k, LULL_NS);
        return false;
    case STEP_CLOSE: done = told_givers(k, HANDOVER_CLOSED); break;
    case STEP_CATCH_UP:
    case STEP_LAST_PASS:
    case STEP_REST: done = gave_all(k); break;
    case STEP_OPEN: done = told_takers(k, HANDOVER_OPEN, k->closed_ts); break;
    case STEP_CHANGE: done = recorded(k, REPARTITION_DONE); break;
    case STEP_TELL: done = told_givers(k, HANDOVER_GONE); break;
    case STEP_SETTLE: done = told_takers(k, HANDOVER_NONE, 0); break;
    case STEP_TIDY: done = k->from.kind != DEALT || forgotten(k, false); break;
    case STEP_SETTLED: done = recorded(k, REPARTITION_SETTLED); break;
    case STEP_AFTER: done = true; break;
    case STEP_UNDO: done = told_givers(k, HANDOVER_NONE); break;
    case STEP_FORGET: done = forgotten(k, true); break;
    case STEP_DROP: k->abandoned = recorded(k, REPARTITION_NONE); return false;
    }
    if (!done || k->failed) return false;
    enum step next = conclude(k);
    if (next == STEP_CLOSE) begin_cutover(k);
    enter(k, next);
    if (next == STEP_AFTER) wait(k, k->driver->linger_ns);
    return next != STEP_AFTER;
}

static void job_free(struct table_keys *k)
{
    for (size_t i = 0; i < k->giver_count; i++) {
        struct giver *g = &k->givers[i];
        env_timer_stop(&g->rest);
        free_takes(g);
        buf_deinit(&g->call.request.body);
        buf_deinit(&g->reopen.request.body);
        buf_deinit(&g->cursor);
        buf_deinit(&g->notes);
    }
    for (size_t t = 0; t < k->taker_count; t++) buf_deinit(&k->takers[t].request.body);
    link_remove(&k->link);
    buf_deinit(&k->report.request.body);
    buf_deinit(&k->reason);
    mem_free(k->givers);
    mem_free(k->takers);
    mem_free(k->takers_at);
    mem_free(k);
}

static void go(struct table_keys *k)
{
    if (k->going) return; /* the caller is at it */
    k->going = true;
    while (!k->abandoned) {
        if (k->failed && k->closed && k->step != STEP_CHANGE) reopen(k);
        if (k->failed && k->running == 0 && k->reason.n != 0) give_up(k);
        else if (k->failed && k->running == 0) restart(k);
        if (k->failed || now_of(k) < k->wait_ns || !advance(k)) break;
    }
    k->going = false;
    if (k->failed && k->running == 0 && !k->abandoned) go(k);
    else if (k->abandoned && k->running == 0) job_free(k);
}

/* ---- which there are ---- */

static void on_timer(struct env_timer *timer)
{
    struct repartitioner *d = CONTAINER_OF(timer, struct repartitioner, timer);
    uint64_t now = env_now_ns(d->env), first = UINT64_MAX;
    struct link *next;
    for (struct link *l = list_first(&d->jobs); l != NULL; l = next) {
        next = list_next(&d->jobs, l);
        struct table_keys *k = CONTAINER_OF(l, struct table_keys, link);
        if (k->wait_ns > now) first = MIN(first, k->wait_ns);
        else go(k);
    }
    if (first != UINT64_MAX && d->timer.due_ns == 0) env_timer_start(&d->timer, first - now);
}

/* The first points of the partitions. */
static struct point *points_of(const struct catalog *c, uint32_t rows, size_t *out_count)
{
    struct catalog_partition p;
    struct point *points = mem_alloc((catalog_count_of(c, rows) + 1) * sizeof *points);
    *out_count = 0;
    for (struct catalog_at at = {0}; catalog_each_of(c, rows, &at, &p);) points[(*out_count)++] = p.lo;
    return points;
}

static struct point *places_of(struct partitioner by, size_t *out_count)
{
    struct point *points = mem_alloc(by.argument * sizeof *points);
    *out_count = by.argument;
    for (uint32_t i = 0; i < by.argument; i++) points[i] = point_of_slot(dealt_slot(by, i));
    return points;
}

static void begin(struct repartitioner *d, const struct catalog *c, const struct catalog_table *successor)
{
    const struct catalog_table *t = catalog_table(c, successor->successor_of);
    if (t == NULL) return;
    struct table_keys *k = mem_zalloc(sizeof *k);
    k->left = successor->repartition >= REPARTITION_DONE;
    const struct catalog_table *giver = k->left ? successor : t, *taker = k->left ? t : successor;
    struct point *givers_at = points_of(c, giver->rows, &k->giver_count);
    k->takers_at = taker->is.by.kind == DEALT ? places_of(taker->is.by, &k->taker_count)
                                              : points_of(c, taker->rows, &k->taker_count);
    k->driver = d;
    k->table = t->id;
    k->successor = successor->id;
    k->givers_rows = giver->rows;
    k->takers_rows = taker->rows;
    k->from = giver->is.by;
    k->by = taker->is.by;
    k->registers = definition_agrees(&giver->is);
    k->shown_all = giver->is.conflicts == CONFLICTS_SIBLINGS;
    k->term = d->term;
    next_run(k);
    env_timer_init(gate_loop(d->gate), &k->deadline, on_deadline);
    k->step = k->left ? STEP_TELL : successor->repartition == REPARTITION_GIVEN_UP ? STEP_UNDO : STEP_CONFIRM;
    k->givers = mem_zalloc((k->giver_count + 1) * sizeof *k->givers);
    k->takers = mem_zalloc((k->taker_count + 1) * sizeof *k->takers);
    for (size_t i = 0; i < k->giver_count; i++) {
        k->givers[i].at = givers_at[i];
        k->givers[i].call.job = k;
        env_timer_init(gate_loop(d->gate), &k->givers[i].rest, on_rested);
    }
    mem_free(givers_at);
    list_push_back(&d->jobs, &k->link);
    if (successor->repartition == REPARTITION_SETTLED) {
        enter(k, STEP_AFTER);
        wait(k, d->linger_ns);
    }
    go(k);
}

static struct table_keys *job_of(struct repartitioner *d, uint32_t successor)
{
    for (struct link *l = list_first(&d->jobs); l != NULL; l = list_next(&d->jobs, l)) {
        struct table_keys *k = CONTAINER_OF(l, struct table_keys, link);
        if (k->successor == successor) return k;
    }
    return NULL;
}

static void abandon(struct table_keys *k)
{
    k->abandoned = true;
    env_timer_stop(&k->deadline);
    if (k->running == 0 && !k->going) job_free(k);
}

void repartition_drive(struct repartitioner *d, const struct catalog *c, uint64_t term, uint64_t pause_max_ns)
{
    struct link *next;
    d->pause_max_ns = pause_max_ns;
    for (struct link *l = list_first(&d->jobs); l != NULL; l = next) {
        next = list_next(&d->jobs, l);
        struct table_keys *k = CONTAINER_OF(l, struct table_keys, link);
        const struct catalog_table *t = catalog_table(c, k->successor);
        bool given_up = t != NULL && t->repartition == REPARTITION_GIVEN_UP && k->step < STEP_UNDO;
        if (k->closed) continue; /* a cutover is brought to its end, one way or the other: clients wait */
        if (term != k->term || t == NULL || given_up) abandon(k);
    }
    d->term = term;
    for (size_t i = 0; term != 0 && i < c->table_count; i++)
        if (c->tables[i].successor_of != 0 && job_of(d, c->tables[i].id) == NULL) begin(d, c, &c->tables[i]);
}

struct repartitioner *repartition_new(struct gate *g, uint64_t linger_ns)
{
    struct repartitioner *d = mem_zalloc(sizeof *d);
    d->gate = g;
    d->linger_ns = linger_ns;
    d->env = env_loop_env(gate_loop(g));
    list_init(&d->jobs);
    env_timer_init(gate_loop(g), &d->timer, on_timer);
    return d;
}

void repartition_stop(struct repartitioner *d)
{
    struct link *next;
    env_timer_stop(&d->timer);
    for (struct link *l = list_first(&d->jobs); l != NULL; l = next) {
        next = list_next(&d->jobs, l);
        abandon(CONTAINER_OF(l, struct table_keys, link));
    }
}

void repartition_free(struct repartitioner *d)
{
    if (d == NULL) return;
    ASSERT(list_empty(&d->jobs));
    mem_free(d);
}

void repartition_stats(const struct repartitioner *d, struct repartition_stats *out) { *out = d->stats; }

/* gate.c - takes requests to the replicas that serve them, and brings each answer back once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each (gate, partition) pair is a session of its own with its own sequences, so that a slow partition does not hold back
 * what others may forget, and windows never have to be told apart when partitions are merged. Where a partition was split or
 * merged, what was under way goes on under the same op id: whoever has the place now has taken the windows over. */
#include "session/gate.h"

#include <stdio.h>

#include "base/hash.h"
#include "base/large.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "mesh/mesh.h"
#include "model/catalog.h"
#include "model/kv.h"
#include "model/kv_build.h"
#include "model/op.h"
#include "model/result.h"
#include "replica/host.h"
#include "session/agreed.h"
#include "session/gate_internal.h"

#define TICK_NS          (10 * NS_PER_MS)  /* between ticks at least, but for retries … */
#define SLOW_TICK_NS     (100 * NS_PER_MS) /* … and at most, while anything is under way */
#define RETRY_TICK_NS    NS_PER_MS         /* while requests wait to be retried … */
#define RETRY_TICK_MAX   1024              /* … and no more than these are under way: a tick looks at each */
#define TAG_BITS         8 /* of a request id on the mesh: which attempt it is; the rest is the flight */
#define TAGS             (1u << TAG_BITS)
#define BACKOFF_MIN      (2 * NS_PER_MS)
#define BACKOFF_MAX      (100 * NS_PER_MS)
#define CUTOVER_BACKOFF  (6 * NS_PER_MS) /* a closed partition refuses through its log, which the cutover needs, too */
#define BULK_BYTES       (64u << 10)     /* larger requests take the bulk lane */
#define HEAD_ROOM        32              /* before the copy of a large op, for the head of its entry */
#define SLOW_NS_PER_BYTE 100             /* 10 MB/s: what a large request may take longer on each of its ways */
/* An await is answered after so long in any case, and asked again: then it does not matter if an answer is lost, or a gate. */
#define AWAIT_MS         5000
#define LEADER_ATTEMPTS  3                 /* then LEVEL_AVAILABLE takes an answer that may be old */
#define NEAR_NS          (200 * NS_PER_MS) /* a near copy that has not answered by then: the leader is asked */

enum flight_state {
    FLIGHT_NEW,
    FLIGHT_HERE, /* with a replica of this shard */
    FLIGHT_SENT, /* over the mesh */
    FLIGHT_WAIT, /* to be sent again at retry_ns */
};

/* A request under way. */
struct flight {
    struct replica_request here;
    struct request *request;
    struct gate *gate;
    struct place *place;
    struct place *named; /* whose session its op id is of: not place's, if that was split or merged meanwhile */
    uint64_t gained;     /* by which plan place got the slot, as far as heard (replica_gained) */
    struct link all;     /* gate.all, by deadline nearly; gate.awaits */
    struct link order;   /* place.writes */
    struct link queue;   /* gate.sent, gate.awaits_sent or gate.waiting */
    uint64_t id;
    enum flight_state state;
    store_addr_t target;
    uint64_t asked; /* the partition that the last attempt was for */
    uint64_t sent_ns, retry_ns, backoff_ns;
    uint64_t patient_ns;           /* until then an answer is known to be on its way */
    unsigned sends;                /* attempts whose end has not been heard of */
    unsigned tag;                  /* of the last attempt by the mesh; modulo TAGS */
    uint64_t open_tags[TAGS / 64]; /* attempts by the mesh that were not answered */
    bool unknown;                  /* an attempt may have been executed */
    bool near;                     /* the last attempt was to a copy that need not lead */
    bool near_refused;             /* … and one has refused: the leader is asked before another copy is */
    bool busy;                     /* an attempt was answered ST_BUSY */
    uint8_t misfit;                /* enum fit */
    bool abandoned;                /* `here` is with a replica, but the request was answered */
    struct buf op;
    struct buf copy; /* of a large op, for one attempt: the mesh or the replica takes it, while op stays for the next */
    size_t body_n;   /* not 0: op was made of the request's body, of so many bytes */
};

struct env_loop *gate_loop(struct gate *g) { return g->options.loop; }

/* ---- flights ---- */

static struct flight *flight_new(struct gate *g)
{
    struct flight *f = g->pool;
    struct buf op = {0};
    if (f != NULL) {
        g->pool = *(struct flight **)f;
        memcpy(&op, (char *)f + offsetof(struct flight, op), sizeof op);
        g->pool_count--;
        mem_prefetch(g->pool, sizeof *f);
    } else {
        f = mem_alloc(sizeof *f);
    }
    *f = (struct flight){.gate = g, .id = g->id_next++, .backoff_ns = BACKOFF_MIN};
    f->op = op;
    buf_clear(&f->op);
    return f;
}

static void flight_free(struct flight *f)
{
    struct gate *g = f->gate;
    buf_deinit(&f->copy);
    if (g->pool_count >= 1024 || f->op.cap > 4096) {
        buf_deinit(&f->op);
        mem_free(f);
        return;
    }
    *(struct flight **)f = g->pool;
    g->pool = f;
    g->pool_count++;
}

static void unqueue(struct flight *f)
{
    if (link_linked(&f->queue)) link_remove(&f->queue);
}

static bool is_await(const struct flight *f) { return f->request->kind == REQUEST_AWAIT; }

/* Takes a flight out of all that knows it. */
static void detach(struct flight *f)
{
    struct gate *g = f->gate;
    unqueue(f);
    link_remove(&f->all);
    if (link_linked(&f->order)) link_remove(&f->order);
    map_remove(&g->flights, f->id);
    *(is_await(f) ? &g->stats.awaiting : &g->stats.under_way) -= 1;
}

static void encode_op(struct flight *f);
static void body_back(struct flight *f);

/* Ends the request. A flight whose replica_request is still with a replica stays until that comes back. */
static void finish(struct flight *f, enum status st, struct bytes result, const char *why)
{
    struct gate *g = f->gate;
    struct request *r = f->request;
    if (st == ST_OK && result.n != 0 && result.p[0] == 'e') body_back(f);
    detach(f);
    r->status = st;
    r->result = result;
    if (st != ST_OK) error_set(&r->err, st, "%s", why);
    if (st == ST_OUTCOME_UNKNOWN) g->stats.unknown++;
    if (st == ST_UNAVAILABLE) g->stats.unavailable++;
    if (st == ST_OVERLOADED) g->stats.overloaded++;
    f->request = NULL;
    bool with_replica = f->state == FLIGHT_HERE;
    f->abandoned = with_replica;
    r->done(r);
    if (!with_replica) flight_free(f);
}

static void give_up(struct flight *f, const char *why)
{
    ASSERT(f->request != NULL); /* what has ended is in no list */
    bool write = f->request->kind == REQUEST_WRITE;
    bool maybe = write && (f->unknown || f->state == FLIGHT_SENT || f->state == FLIGHT_HERE);
    finish(f, maybe ? ST_OUTCOME_UNKNOWN : ST_UNAVAILABLE, (struct bytes){0}, why);
}

static void tick_within(struct gate *g, uint64_t now, uint64_t ns)
{
    if (g->tick.due_ns == 0 || g->tick.due_ns > now + ns) env_timer_start(&g->tick, ns);
}

/* Has that time come? If not there is a tick for it. Nearly all requests are answered long before any of their times. */
static bool is_due(struct gate *g, uint64_t now, uint64_t at_ns)
{
    if (at_ns > now) tick_within(g, now, MIN(MAX(at_ns - now, TICK_NS), SLOW_TICK_NS));
    return at_ns <= now;
}

/* A leader transfer or a cutover is over in a few milliseconds: a retry does not wait for the regular tick. */
static void tick_for_retry(const struct flight *f, uint64_t now)
{
    uint64_t least_ns = f->gate->stats.under_way <= RETRY_TICK_MAX ? RETRY_TICK_NS : TICK_NS;
    tick_within(f->gate, now, MAX(f->retry_ns - now, least_ns));
}

static void dispatch_after(struct flight *f, uint64_t now, uint64_t ns)
{
    unqueue(f);
    f->state = FLIGHT_WAIT;
    f->retry_ns = now + ns;
    list_push_back(&f->gate->waiting, &f->queue);
    tick_for_retry(f, now);
}

static void retry_later(struct flight *f, uint64_t now)
{
    f->near_refused = false;
    dispatch_after(f, now, f->backoff_ns / 2 + rng_below(&f->gate->rng, f->backoff_ns));
    f->backoff_ns = MIN(f->backoff_ns * 2, BACKOFF_MAX);
    f->gate->stats.retries++;
}

/* Copies a large op for its next attempt, a step at a time. False: there is more to copy. */
static bool copy_some(struct flight *f)
{
    if (f->op.n <= BULK_BYTES) return true;
    if (f->copy.n == 0) {
        buf_reserve(&f->copy, HEAD_ROOM + f->op.n);
        f->copy.n = HEAD_ROOM;
    }
    size_t done = f->copy.n - HEAD_ROOM;
    buf_put(&f->copy, f->op.p + done, MIN(f->op.n - done, LARGE_STEP));
    return f->copy.n == HEAD_ROOM + f->op.n;
}

static struct buf *attempt_whole(struct flight *f) { return f->copy.n != 0 ? &f->copy : NULL; }

static struct bytes attempt_op(const struct flight *f)
{
    return f->copy.n != 0 ? bytes_of(f->copy.p + HEAD_ROOM, f->op.n) : buf_view(&f->op);
}

/* ---- tables that were repartitioned ---- */

/* Does a request fit its table as it is now? */
enum fit {
    FITS,
    KEYS_APART,        /* its keys do not lie together any more */
    OTHER_REPLICATION, /* it is for a multi table, or not for one */
};

struct aim {
    struct partitioner by;
    struct point at;
    bool found, apart;
};

static bool aim_each(void *ctx, struct bytes key, bool read)
{
    struct aim *a = ctx;
    struct point at;
    (void)read;
    place_of(a->by, key, &at);
    a->apart = a->found && !point_equal(&at, &a->at);
    a->at = at;
    a->found = true;
    return !a->apart;
}

/* Where the keys of an op are, in a table that is partitioned so. */
static struct aim aim_at(const struct op *op, struct partitioner by)
{
    struct aim a = {.by = by};
    op_keys(op, aim_each, &a);
    return a;
}

/* Doors know where a key is, but for a table that has been repartitioned since they looked. */
static enum fit aim(const struct gate *g, struct request *r)
{
    const struct catalog_table *t = catalog_table(g->catalog, r->table);
    r->rows = r->of_rows != 0 ? r->of_rows : t != NULL ? t->rows : r->table;
    r->consistency.inherited = r->rows != r->table;
    if (r->of_rows != 0 || r->rows == r->table || r->kind == REQUEST_WAIT) return FITS;
    bool placed = r->op_flags & OP_PLACED;
    if (placed != is_dealt(t->is.by)) return OTHER_REPLICATION;
    if (placed) return FITS;
    struct aim a = aim_at(&(struct op){.opcode = r->opcode, .body = buf_view(&r->body)}, t->is.by);
    if (a.found) r->at = a.at;
    return a.apart ? KEYS_APART : FITS;
}

static void dispatch(struct flight *f);

static bool is_forgotten(const struct flight *f, struct bytes result)
{
    return result.n == 9 && result.p[0] == 'W' && f->request->kind == REQUEST_WRITE;
}

/* The partition does not know this gate's session (any more), and has forgotten some. If this was the only attempt it was not
 * executed, for it was refused; so it is sent as an op made after that. If there were others, one of them may have been. */
static void on_forgotten(struct flight *f, struct bytes result)
{
    struct place *p = f->place;
    p->since = MAX(p->since, get_u64(result.p + 1));
    if (f->unknown || f->sends != 1) {
        finish(f, ST_OUTCOME_UNKNOWN, (struct bytes){0}, "its outcome is not kept any more: its id is too old");
        return;
    }
    f->sends = 0;
    memset(f->open_tags, 0, sizeof f->open_tags);
    unqueue(f);
    f->state = FLIGHT_NEW;
    encode_op(f);
    dispatch(f);
}

static bool is_handed_over(struct bytes result) { return result.n == 8 && result.p[0] == 'H'; }

static void answer_anew(struct flight *f, void (*put)(struct buf *out))
{
    struct buf result = {0};
    put(&result);
    finish(f, ST_OK, buf_view(&result), NULL);
    buf_deinit(&result);
}

static void put_apart(struct buf *out)
{
    result_error(out, "CROSSSLOT Keys in request don't lie together any more: the table was repartitioned");
}

static void put_again(struct buf *out)
{
    result_error(out, "TRYAGAIN the table is being repartitioned: ask again in a moment, from the beginning");
}

static void put_other_replication(struct buf *out)
{
    result_error(out, GATE_OTHER_REPLICATION " not executed: the table's replication has just been changed: ask again");
}

/* As on_handed_over, where the successor has other ops: whoever asked has to ask anew, once this node knows the table as it is. */
static void on_other_replication(struct flight *f, uint32_t rows)
{
    const struct catalog_table *t = catalog_table(f->gate->catalog, f->request->table);
    if (rows != 0 && t != NULL && t->rows == rows) {
        answer_anew(f, put_other_replication);
        return;
    }
    if (link_linked(&f->order)) link_remove(&f->order); /* so that it gets another number */
    encode_op(f);
    f->backoff_ns = CUTOVER_BACKOFF;
    retry_later(f, env_now_ns(f->gate->env));
}

/* The table is being repartitioned. The op was not executed, nor will it ever be under its id: it is sent as a new one, to where its
 * key is now, or again in a moment, if that is not certain yet. */
static void on_handed_over(struct flight *f, struct bytes result)
{
    struct request *r = f->request;
    struct reader in = reader_of(bytes_of(result.p + 1, result.n - 1));
    uint32_t rows = reader_u32(&in);
    struct partitioner by = {.kind = reader_u8(&in)};
    by.argument = reader_u16(&in);
    uint64_t id, gained;
    struct op op;
    f->unknown = false;
    f->sends = 0;
    memset(f->open_tags, 0, sizeof f->open_tags);
    if (r->op_flags & OP_PLACED || by.kind == EVERYWHERE) {
        on_other_replication(f, rows);
        return;
    }
    bool ok = op_decode(buf_view(&f->op), &op);
    ASSERT(ok);
    struct aim a = aim_at(&op, by);
    if (!a.found || a.apart) {
        answer_anew(f, a.found ? put_apart : put_again);
        return;
    }
    if (rows != 0 && kv_watches(&op)) { /* versions that were given there mean nothing here */
        answer_anew(f, result_nil_array);
        return;
    }
    bool known = rows != 0 && catalog_route(f->gate->catalog, rows, &a.at, &id, &gained);
    if (known) {
        r->rows = rows;
        r->at = a.at;
        f->place = gate_place(f->gate, id);
        f->gained = gained;
    }
    if (link_linked(&f->order)) link_remove(&f->order); /* so that it gets another number */
    encode_op(f);
    f->backoff_ns = CUTOVER_BACKOFF;
    if (!known) {
        retry_later(f, env_now_ns(f->gate->env));
        return;
    }
    unqueue(f);
    f->state = FLIGHT_NEW;
    dispatch(f);
}

/* It has waited as long as a replica keeps one that waits. */
static bool waits_on(const struct flight *f, struct bytes result)
{
    return is_await(f) && result.n == 1 && (result.p[0] == 'N' || result.p[0] == 'n');
}

/* The point is in another partition now, unless that was said by a plan that is older than what is known: an answer that comes late
 * does not lead back. */
static bool follow(struct flight *f, uint64_t partition_id, uint64_t gained)
{
    if (gained <= f->gained) return false;
    f->gained = gained;
    f->place = gate_place(f->gate, partition_id);
    return true;
}

static void on_outcome(struct flight *f, enum status st, bool maybe, store_addr_t leader, struct bytes result)
{
    struct gate *g = f->gate;
    struct place *p = f->place;
    uint64_t now = env_now_ns(g->env);
    if (st == ST_OK) {
        if (f->target != 0 && !f->near) gate_learn_leader(g, p, f->target);
        if (is_forgotten(f, result)) {
            on_forgotten(f, result);
        } else if (is_handed_over(result)) {
            on_handed_over(f, result);
        } else if (waits_on(f, result)) {
            unqueue(f);
            f->request->attempts = 0;
            dispatch(f);
        } else {
            finish(f, ST_OK, result, NULL);
        }
        return;
    }
    if (!maybe && f->sends > 0) f->sends--; /* that one was not executed, nor will be */
    f->unknown = f->unknown || (maybe && f->request->kind == REQUEST_WRITE);
    f->busy = f->busy || st == ST_BUSY;
    if (st == ST_OVERLOADED && !f->unknown) {
        finish(f, ST_OVERLOADED, (struct bytes){0}, "the partition's queue is full: try again later");
        return;
    }
    if (st == ST_INVALID) {
        finish(f, ST_INVALID, (struct bytes){0}, "the op is malformed");
        return;
    }
    if (st == ST_STALE) { /* that store's catalog is on its way here */
        retry_later(f, now);
        return;
    }
    if (st == ST_MOVED) { /* whoever has the point is there now, or in a moment */
        if (p->partition_id != f->asked && f->request->attempts < 8) {
            unqueue(f);
            dispatch(f);
            return;
        }
        retry_later(f, now);
        return;
    }
    if (st == ST_UNAVAILABLE && !f->unknown) { /* nobody else can have it, and it won't come back by waiting */
        char why[300];
        snprintf(why, sizeof why, "%.*s", (int)MIN(result.n, sizeof why - 1),
                 result.n != 0 ? (const char *)result.p : "");
        finish(f, ST_UNAVAILABLE, (struct bytes){0}, why);
        return;
    }
    if (st == ST_NOT_LEADER && leader != 0 && leader != f->target) {
        gate_learn_leader(g, p, leader);
        if (f->request->attempts < 8) {
            unqueue(f);
            dispatch(f);
            return;
        }
    } else if (st == ST_NOT_LEADER && p->leader == f->target) {
        /* This answer may be older than the news that it leads; of a replica on this node there will be news if it does not. */
        if (p->own) p->doubted = true;
        else gate_learn_leader(g, p, 0);
    }
    retry_later(f, now);
}

/* What a near copy could not answer, the leader is asked. False: he is. */
static bool is_near_answer(struct flight *f, enum status st, struct bytes result)
{
    if (st == ST_STALE || (st == ST_OK && !is_handed_over(result))) return true;
    f->gate->stats.near_refused++;
    f->near = false;
    f->near_refused = true;
    f->sends = 0;
    memset(f->open_tags, 0, sizeof f->open_tags); /* what else is said of that attempt does not count */
    unqueue(f);
    dispatch(f);
    return false;
}

static void follow_heir(struct flight *f, struct replica *replica)
{
    struct replica *heir = replica_heir(replica, &f->request->at);
    if (heir != NULL) follow(f, replica_partition(heir), replica_gained(heir));
}

/* Such a result ends its request at once. */
static bool is_large_string(struct bytes result) { return result.n > LARGE_MIN && result.p[0] == 'b'; }

static void here_done(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct flight *f = CONTAINER_OF(q, struct flight, here);
    if (f->abandoned) {
        flight_free(f);
        return;
    }
    f->state = FLIGHT_NEW;
    if (f->near && !is_near_answer(f, st, result)) return;
    if (st == ST_OK) {
        if (is_large_string(result)) f->request->result_whole = q->result_whole;
        f->request->seen_hi = q->seen_hi;
        f->request->seen_before = q->seen_before;
        f->request->consistency.got = q->consistency.got;
        f->request->consistency.generation = q->consistency.generation;
    }
    if (st == ST_MOVED) follow_heir(f, q->replica);
    on_outcome(f, st, maybe, q->replica != NULL ? replica_leader_store(q->replica) : 0, result);
}

static enum replica_request_kind kind_of(const struct request *r)
{
    switch (r->kind) {
    case REQUEST_WRITE: return REPLICA_WRITE;
    case REQUEST_READ: return REPLICA_READ;
    case REQUEST_AWAIT: return REPLICA_AWAIT;
    default: return REPLICA_WAIT;
    }
}

static bool named_elsewhere(const struct flight *f) { return f->named != NULL && f->named != f->place; }

static uint32_t wait_ms(const struct request *r, uint64_t now)
{
    if (r->kind == REQUEST_AWAIT) return AWAIT_MS;
    /* The leader answers a little before the gate gives up. */
    uint64_t left = r->deadline_ns > now ? (r->deadline_ns - now) / NS_PER_MS : 0;
    return (uint32_t)MIN(left > 20 ? left - 10 : left / 2, UINT32_MAX);
}

static uint32_t waited_ms(const struct request *r, uint64_t now)
{
    return r->kind != REQUEST_AWAIT || now < r->since_ns ? 0
                                                         : (uint32_t)MIN((now - r->since_ns) / NS_PER_MS, UINT32_MAX);
}

/* Is it time for an answer that may be old (LEVEL_AVAILABLE)? A copy here knows of its leader; without one the leader was asked for, in vain. */
static bool wants_any_copy(const struct flight *f)
{
    const struct gate *g = f->gate;
    const struct request *r = f->request;
    if (r->kind != REQUEST_READ || r->consistency.level.kind != LEVEL_AVAILABLE || f->near_refused) return false;
    struct replica *here = g->options.local(g->options.ctx, f->place->partition_id);
    if (here != NULL) return replica_leader_store(here) == 0;
    return r->attempts > LEADER_ATTEMPTS && (f->place->leader == 0 || f->place->doubted);
}

/* A leader is asked for what leaders give. Only the first attempt of a write may be answered before it is durable: if that is lost, another
 * attempt must not come to its own end long after. */
static struct consistency consistency_of(const struct flight *f)
{
    struct consistency c = f->request->consistency;
    c.term_below = gate_term_below(f->gate, f->request, f->place->partition_id);
    bool weak = f->request->kind == REQUEST_WRITE && c.level.kind == LEVEL_WEAK && f->sends == 0 && !f->unknown;
    if (!f->near && !weak) c.level = (struct level){0};
    else if (c.level.kind == LEVEL_AVAILABLE)
        c = (struct consistency){.level.kind = LEVEL_EVENTUAL, .inherited = c.inherited};
    return c;
}

static struct replica_request request_here(struct flight *f, uint64_t now)
{
    const struct request *r = f->request;
    return (struct replica_request){.kind = (uint8_t)kind_of(r),
                                    .at = r->at,
                                    .elsewhere = named_elsewhere(f),
                                    .op = attempt_op(f),
                                    .whole = attempt_whole(f),
                                    .wait_count = r->wait_count,
                                    .wait_ms = wait_ms(r, now),
                                    .waited_ms = waited_ms(r, now),
                                    .consistency = consistency_of(f),
                                    .done = here_done};
}

static bool try_here(struct flight *f, struct replica *replica, uint64_t now)
{
    f->here = request_here(f, now);
    enum status st = replica_submit(replica, &f->here);
    if (st == ST_OK) {
        f->state = FLIGHT_HERE;
        f->sends++;
        return true;
    }
    if (f->near) {
        is_near_answer(f, st, (struct bytes){0});
        return true;
    }
    f->sends++; /* until the next line tells of its end */
    struct replica_info info;
    replica_info(replica, &info);
    if (st == ST_MOVED) follow_heir(f, replica);
    if (info.lost) on_outcome(f, ST_UNAVAILABLE, false, 0, bytes_str(info.lost_text));
    else on_outcome(f, st, false, replica_leader_store(replica), (struct bytes){0});
    return true;
}

static uint64_t next_attempt(struct gate *g, store_addr_t to, bool bulk)
{
    uint64_t *n = map_get(&g->attempts, to << 1 | bulk);
    if (n == NULL) map_set(&g->attempts, to << 1 | bulk, n = mem_zalloc(sizeof *n));
    return ++*n;
}

/* True: the request's table is no more, and it has got its answer. */
static bool end_if_gone(struct flight *f)
{
    struct gate *g = f->gate;
    if (!gate_table_gone(g, f->request->table)) return false;
    bool maybe = f->request->kind == REQUEST_WRITE && (f->unknown || f->state == FLIGHT_SENT);
    finish(f, maybe ? ST_OUTCOME_UNKNOWN : ST_NOT_FOUND, (struct bytes){0}, "its table was dropped");
    return true;
}

/* Such a write can't be refused any more: it goes on to its outcome. */
static bool may_be_executed(const struct flight *f)
{
    return f->request->kind == REQUEST_WRITE && (f->unknown || f->sends != 0);
}

/* True: a loss has hit the request's session, and it has got its answer. */
static bool end_if_session_lost(struct flight *f)
{
    if (may_be_executed(f) || !gate_saw_lost(f->gate, &f->request->consistency.exposure)) return false;
    finish(f, ST_SESSION_LOST, (struct bytes){0}, GATE_LOST_WITH_LEADER);
    return true;
}

/* Has its table been changed since its door checked it? */
static bool is_outdated(const struct gate *g, const struct request *r)
{
    return r->demands.epoch != 0 && catalog_table_changed(g->catalog, r->table, r->demands.epoch);
}

/* Checks the request against its table as that is now. True: it is not allowed any more, and has got its answer. */
static bool end_if_disallowed(struct flight *f)
{
    struct request *r = f->request;
    if (!is_outdated(f->gate, r) || MUTATION("demands_not_checked_again")) return false;
    const struct catalog_table *t = catalog_table(f->gate->catalog, r->table);
    struct error err = {0};
    if (!may_be_executed(f) && demands_check(&r->demands, t, &err) != ST_OK) {
        body_back(f);
        finish(f, err.status, (struct bytes){0}, err.text);
        return true;
    }
    if (r->demands.default_level && !level_equal(&r->consistency.level, &t->is.consistency)) {
        r->consistency.level = (struct level){.kind = LEVEL_STRONG}; /* it gives what any level promises */
        f->near = false;
    }
    return false;
}

/* By a newer catalog its point may be in another partition. */
static void look_again(struct flight *f)
{
    const struct gate *g = f->gate;
    const struct request *r = f->request;
    uint64_t id, gained;
    if (catalog_route(g->catalog, r->rows, &r->at, &id, &gained)) follow(f, id, gained);
}

static void dispatch(struct flight *f)
{
    struct gate *g = f->gate;
    struct request *r = f->request;
    uint64_t now = env_now_ns(g->env);
    if (end_if_gone(f) || end_if_session_lost(f) || end_if_disallowed(f)) return;
    if (f->misfit != FITS) {
        answer_anew(f, f->misfit == KEYS_APART ? put_apart : put_other_replication);
        return;
    }
    if (!copy_some(f)) {
        dispatch_after(f, now, 0);
        return;
    }
    if (r->attempts++ != 0) look_again(f);
    f->near = f->near || wants_any_copy(f);
    f->asked = f->place->partition_id;
    f->target = f->near ? gate_choose_near(g, f->place) : 0;
    f->near = f->target != 0;
    if (!f->near) f->target = gate_choose(g, f->place, r);
    if (f->target == 0) {
        retry_later(f, now);
        return;
    }
    struct replica *replica = g->options.local(g->options.ctx, f->place->partition_id);
    if (replica != NULL && store_addr_node(f->target) == g->node_id && try_here(f, replica, now)) return;
    if (replica != NULL) replica_asked(replica, now);
    struct buf head = {0};
    bool bulk = f->op.n > BULK_BYTES;
    f->tag = (f->tag + 1) % TAGS;
    struct request_head q = {.request_id = f->id << TAG_BITS | f->tag,
                             .life = g->life,
                             .attempt = next_attempt(g, f->target, bulk),
                             .bulk = bulk,
                             .table = r->table,
                             .epoch = g->catalog->epoch,
                             .partition_id = f->place->partition_id,
                             .at = r->at,
                             .elsewhere = named_elsewhere(f),
                             .kind = (uint8_t)kind_of(r),
                             .wait_count = r->wait_count,
                             .wait_ms = wait_ms(r, now),
                             .waited_ms = waited_ms(r, now),
                             .consistency = consistency_of(f)};
    f->patient_ns = 0;
    request_encode(&q, &head);
    enum status st = mesh_send_taking(g->options.mesh, store_addr_node(f->target), store_addr_store(f->target),
                                      bulk ? MESH_BULK : MESH_URGENT, MESH_REQUEST, buf_view(&head), attempt_op(f),
                                      attempt_whole(f));
    buf_deinit(&head);
    if (st != ST_OK) {
        if (st == ST_TOO_LARGE && !f->unknown) {
            finish(f, ST_TOO_LARGE, (struct bytes){0}, "the command is larger than what one node sends to another");
            return;
        }
        if (f->near) {
            is_near_answer(f, st, (struct bytes){0});
            return;
        }
        if (f->place->leader == f->target && st != ST_OVERLOADED) f->place->doubted = true;
        retry_later(f, now);
        return;
    }
    g->stats.forwarded++;
    f->sends++;
    f->open_tags[f->tag / 64] |= 1ull << f->tag % 64;
    f->state = FLIGHT_SENT;
    f->sent_ns = now;
    list_push_back(is_await(f) ? &g->awaits_sent : f->near ? &g->near_sent : &g->sent, &f->queue);
}

/* ---- taking requests ---- */

/* The op takes the request's body over; what comes before the body is put before it. */
static void encode_large(struct flight *f, struct op *op)
{
    struct buf head = {0}, *body = &f->request->body;
    f->body_n = body->n;
    op->body = (struct bytes){0};
    op_encode(op, &head);
    buf_extend(body, head.n);
    memmove(body->p + head.n, body->p, f->body_n);
    memcpy(body->p, head.p, head.n);
    buf_deinit(&head);
    buf_deinit(&f->op);
    f->op = *body;
    *body = (struct buf){0};
}

/* The other way round, to encode it once more. */
static void body_back(struct flight *f)
{
    struct buf *body = &f->request->body;
    if (f->body_n == 0) return;
    *body = f->op;
    f->op = (struct buf){0};
    memmove(body->p, body->p + (body->n - f->body_n), f->body_n);
    body->n = f->body_n;
    f->body_n = 0;
}

static void encode_op(struct flight *f)
{
    struct request *r = f->request;
    body_back(f);
    buf_clear(&f->copy);
    struct place *p = f->place;
    struct op op = {.semantics = OP_SEMANTICS,
                    .opcode = r->opcode,
                    .flags = r->op_flags,
                    .slot = r->at.slot,
                    .body = buf_view(&r->body)};
    if (r->kind == REQUEST_WAIT) return;
    if (r->kind == REQUEST_WRITE) {
        op.flags |= OP_HAS_ID | (p->since != 0 ? OP_SINCE : 0);
        op.since = p->since;
        op.session = p->session;
        if (f->named != p && link_linked(&f->order)) link_remove(&f->order);
        f->named = p;
        if (!link_linked(&f->order)) { /* else it has its number, and is sent as a new op all the same */
            r->sequence = p->next_sequence++;
            list_push_back(&p->writes, &f->order);
        }
        op.sequence = r->sequence;
        op.resolved = CONTAINER_OF(list_first(&p->writes), struct flight, order)->request->sequence;
        if (f->gate->options.results != NULL) kv_limit_answer(&op, f->gate->options.results->limit);
    }
    if (r->body.n > BULK_BYTES) { /* moved a little, instead of copied: memory that is new costs more than the move */
        encode_large(f, &op);
        return;
    }
    buf_clear(&f->op);
    op_encode(&op, &f->op);
}

/* Is it for a register, not for one of its replicas? */
static bool is_agreed_on(const struct gate *g, const struct request *r)
{
    if (!g->any_agree || r->op_flags & OP_PLACED) return false;
    const struct catalog_table *t = catalog_table(g->catalog, r->table);
    return t != NULL && definition_agrees(&t->is);
}

static bool find_place(struct flight *f)
{
    struct gate *g = f->gate;
    struct request *r = f->request;
    if (g->catalog == NULL || g->catalog->epoch < r->epoch) return false;
    if (is_agreed_on(g, r)) return false; /* it came before the table was known here: it will be asked again */
    f->misfit = (uint8_t)aim(g, r);
    uint64_t id;
    if (!catalog_route(g->catalog, r->rows, &r->at, &id, &f->gained)) return false;
    f->place = gate_place(g, id);
    encode_op(f);
    return true;
}

static bool beyond_limit(const struct flight *f)
{
    const struct gate *g = f->gate;
    return (is_await(f) ? g->stats.awaiting : g->stats.under_way) > g->options.requests_max;
}

static void on_answer(struct env_task *task)
{
    struct gate *g = CONTAINER_OF(task, struct gate, answer);
    for (struct link *k; (k = list_pop_front(&g->answered)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        if (g->stopped) give_up(f, "the node is stopping");
        else if (end_if_gone(f)) continue;
        else if (f->place == NULL || beyond_limit(f))
            finish(f, ST_OVERLOADED, (struct bytes){0},
                   "too many requests are under way on this node: try again later");
        else dispatch(f);
    }
}

void gate_submit(struct gate *g, struct request *r)
{
    uint64_t now = env_now_ns(g->env);
    r->attempts = 0;
    r->result_whole = NULL;
    r->deadline_ns = now + (r->timeout_ns != 0 ? r->timeout_ns : g->options.timeout_ns) +
                     2 * r->body.n * SLOW_NS_PER_BYTE;
    if (is_agreed_on(g, r)) {
        agreed_submit(g->agreed, r);
        return;
    }
    struct flight *f = flight_new(g);
    f->request = r;
    r->owner = f;
    bool await = is_await(f);
    list_push_back(await ? &g->awaits : &g->all, &f->all);
    tick_within(g, now, MIN(MAX(r->deadline_ns - now, TICK_NS), SLOW_TICK_NS));
    map_set(&g->flights, f->id, f);
    *(await ? &g->stats.awaiting : &g->stats.under_way) += 1;
    if (r->kind == REQUEST_WRITE) g->stats.writes++;
    else g->stats.reads++;
    if (g->stopped || beyond_limit(f)) {
        list_push_back(&g->answered, &f->queue);
        env_defer(g->options.loop, &g->answer);
        return;
    }
    if (!find_place(f)) {
        bool gone = gate_table_gone(g, r->table);
        f->state = gone ? FLIGHT_NEW : FLIGHT_WAIT;
        list_push_back(gone ? &g->answered : &g->early, &f->queue);
        if (gone) env_defer(g->options.loop, &g->answer);
        return;
    }
    f->near = r->kind == REQUEST_READ && r->consistency.level.kind != LEVEL_STRONG &&
              r->consistency.level.kind != LEVEL_AVAILABLE;
    /* What refuses at once would answer inside this call: such flights are dispatched from a task. */
    if (f->misfit != FITS || f->near || wants_any_copy(f) || f->op.n > BULK_BYTES ||
        gate_saw_lost(g, &r->consistency.exposure) || is_outdated(g, r)) {
        list_push_back(&g->answered, &f->queue);
        env_defer(g->options.loop, &g->answer);
        return;
    }
    struct replica *replica = f->place->leader != 0 && store_addr_node(f->place->leader) != g->node_id
                                  ? NULL
                                  : g->options.local(g->options.ctx, f->place->partition_id);
    if (replica == NULL || replica_leads(replica)) {
        if (replica != NULL) {
            f->target = replica_leader_store(replica);
            f->here = request_here(f, now);
            r->attempts = 1;
            if (replica_submit(replica, &f->here) == ST_OK) {
                f->state = FLIGHT_HERE;
                f->sends++;
                return;
            }
        } else if (f->place->leader != 0 && !f->place->doubted) {
            dispatch(f); /* over the mesh, in one frame: that ends no request */
            return;
        }
    }
    list_push_back(&g->answered, &f->queue);
    env_defer(g->options.loop, &g->answer);
}

/* If the frame is lost the await ends when its time is over, and its line goes on a moment later than it could. */
static void withdraw(struct gate *g, const struct request *r, store_addr_t to, uint64_t partition_id,
                     uint64_t request_id)
{
    struct buf head = {0};
    struct request_head q = {.request_id = request_id,
                             .life = g->life,
                             .attempt = next_attempt(g, to, false),
                             .partition_id = partition_id,
                             .at = r->at,
                             .kind = REPLICA_WITHDRAW,
                             .wait_count = r->wait_count};
    request_encode(&q, &head);
    enum status st = mesh_send(g->options.mesh, store_addr_node(to), store_addr_store(to), MESH_URGENT, MESH_REQUEST,
                               buf_view(&head));
    (void)st;
    buf_deinit(&head);
}

void gate_pass_on(struct gate *g, const struct request *r)
{
    uint64_t id, unused;
    ASSERT(r->kind == REQUEST_AWAIT && r->status == ST_OK);
    if (r->wait_count == 0 || !catalog_route(g->catalog, r->rows, &r->at, &id, &unused)) return;
    struct replica *replica = g->options.local(g->options.ctx, id);
    store_addr_t leader = gate_place(g, id)->leader;
    if (replica != NULL && replica_leads(replica)) await_pass_on(replica, r->wait_count);
    else if (leader != 0) withdraw(g, r, leader, id, 0);
}

void gate_cancel(struct gate *g, struct request *r)
{
    if (r->owner == g->agreed) {
        agreed_cancel(g->agreed, r);
        return;
    }
    struct flight *f = r->owner;
    ASSERT(r->kind == REQUEST_AWAIT && f->gate == g && f->request == r);
    if (f->state == FLIGHT_SENT && f->target != 0 && !g->stopped && !MUTATION("await_not_withdrawn"))
        withdraw(g, r, f->target, f->asked, f->id << TAG_BITS | f->tag);
    detach(f);
    f->request = NULL;
    f->abandoned = f->state == FLIGHT_HERE;
    if (f->abandoned) await_cancel(&f->here); /* it comes back, and is freed */
    else flight_free(f);
}

bool gate_read_now(struct gate *g, struct request *r, struct buf *out)
{
    if (g->catalog == NULL || g->stopped || is_agreed_on(g, r)) return false;
    if (aim(g, r) != FITS) return false;
    uint64_t id, unused;
    if (!catalog_route(g->catalog, r->rows, &r->at, &id, &unused)) return false;
    struct replica *replica = g->options.local(g->options.ctx, id);
    if (replica == NULL || gate_saw_lost(g, &r->consistency.exposure)) return false;
    r->consistency.term_below = gate_term_below(g, r, id);
    struct op op = {.semantics = OP_SEMANTICS,
                    .opcode = r->opcode,
                    .flags = r->op_flags,
                    .slot = r->at.slot,
                    .body = buf_view(&r->body)};
    size_t before = out->n;
    if (!replica_read_now(replica, &op, &r->consistency, out)) return false;
    if (is_handed_over(bytes_of(out->p + before, out->n - before))) {
        out->n = before;
        return false;
    }
    r->seen_hi = *replica_serves_to(replica);
    r->seen_before = replica_begins_before(replica, &r->at);
    g->stats.reads_here++;
    return true;
}

/* The replica has the request and works at it, or its answer is on the way. */
static void on_note(struct flight *f, const struct reply_head *p)
{
    if (f->state != FLIGHT_SENT || p->request_id % TAGS != f->tag || p->result.n != 8) return;
    uint64_t bytes = MIN(get_u64(p->result.p), UINT32_MAX);
    f->patient_ns = env_now_ns(f->gate->env) + REQUEST_PATIENCE_NS + bytes * SLOW_NS_PER_BYTE;
}

/* Does a replica work at it? Then it is neither asked for again nor given up: it would only take longer. */
static bool is_patient(const struct flight *f, uint64_t now)
{
    return f->state == FLIGHT_HERE ? f->here.working : f->state == FLIGHT_SENT && f->patient_ns > now;
}

/* Is this the first answer to that attempt? The network may bring it again, long after it was acted upon. */
static bool first_answer(struct flight *f, unsigned tag)
{
    uint64_t bit = 1ull << tag % 64;
    bool open = (f->open_tags[tag / 64] & bit) != 0;
    f->open_tags[tag / 64] &= ~bit;
    return open;
}

void gate_deliver(struct gate *g, const struct mesh_frame *frame)
{
    struct reply_head p;
    if (!reply_decode(frame->body, &p)) return;
    struct flight *f = map_get(&g->flights, p.request_id >> TAG_BITS);
    /* An answer to an attempt given up on is as good as one to the last: the op id is the same. */
    if (f == NULL || f->place == NULL || f->state == FLIGHT_HERE) return;
    if (p.status == ST_NOT_READY) {
        on_note(f, &p);
        return;
    }
    if (f->near && (f->state != FLIGHT_SENT || p.request_id % TAGS != f->tag ||
                    !is_near_answer(f, (enum status)p.status, p.result)))
        return;
    /* A refusal ends the attempt that it is of, and no other. What was done was done, however often it is said. */
    bool refused = p.status != ST_OK || is_forgotten(f, p.result) || is_handed_over(p.result);
    if (!first_answer(f, (unsigned)(p.request_id % TAGS)) && refused) return;
    if (f->place->partition_id != p.partition_id && !follow(f, p.partition_id, p.gained)) {
        /* Of the partition that had the point before: what was asked of it since then has gone elsewhere. */
        if (refused && !p.maybe_executed && f->sends > 0) f->sends--;
        f->unknown = f->unknown || (refused && p.maybe_executed && f->request->kind == REQUEST_WRITE);
        if (refused) return;
        f->target = 0;
    }
    if (f->state == FLIGHT_WAIT && p.status != ST_OK) return;
    if (store_addr_node(f->target) != frame->from_node) {
        if (f->state == FLIGHT_SENT && p.status != ST_OK) return;
        f->target = 0; /* who answered is not who was asked last: it says nothing about that one */
    }
    if (p.status == ST_OK) {
        if (is_large_string(p.result)) f->request->result_whole = frame->whole;
        f->request->seen_hi = p.seen_hi;
        f->request->seen_before = p.seen_before;
        f->request->consistency.got = p.got;
        f->request->consistency.generation = p.generation;
        f->request->consistency.got.node_id = frame->from_node;
    }
    on_outcome(f, (enum status)p.status, p.maybe_executed, p.leader, p.result);
}

/* ---- news and time ---- */

/* What was sent to others than the leader of p. */
static void take_sent_elsewhere(struct list *sent, const struct place *p, struct list *out)
{
    struct link *next;
    for (struct link *k = list_first(sent); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(sent, k);
        if (f->place != p || f->target == p->leader) continue;
        f->unknown = f->unknown || f->request->kind == REQUEST_WRITE;
        link_remove(k);
        list_push_back(out, k);
    }
}

bool gate_knows_leader(const struct gate *g, uint32_t table, const struct point *at)
{
    uint64_t id, gained;
    if (g->catalog == NULL || !catalog_route(g->catalog, catalog_rows_of(g->catalog, table), at, &id, &gained))
        return false;
    const struct place *p = map_get(&g->places, id);
    return p != NULL && p->leader != 0 && !p->doubted;
}

void gate_leader(struct gate *g, uint64_t partition_id, uint64_t leader_store, uint64_t term, bool own)
{
    struct place *p = gate_place(g, partition_id);
    if (term < p->term || (term == p->term && p->own && !own)) return;
    bool same_term = p->term == term;
    /* A replica that has not yet heard of a leader in this term may never: it may have just left its group. Meta knows better. */
    bool ignorant = own && leader_store == 0 && !(same_term && p->own);
    if (ignorant && same_term) return;
    p->term = term;
    p->own = own && !ignorant;
    if (p->leader == leader_store && same_term) return; /* it was said before: a doubt stays until somebody answers */
    gate_learn_leader(g, p, leader_store);
    if (leader_store == 0) return;
    struct link *next;
    struct list again;
    list_init(&again);
    take_sent_elsewhere(&g->sent, p, &again);
    take_sent_elsewhere(&g->awaits_sent, p, &again);
    for (struct link *k = list_first(&g->waiting); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->waiting, k);
        if (f->place != p) continue;
        link_remove(k);
        list_push_back(&again, k);
    }
    for (struct link *k; (k = list_pop_front(&again)) != NULL;) {
        CONTAINER_OF(k, struct flight, queue)->state = FLIGHT_NEW;
        list_push_back(&g->answered, k);
    }
    env_defer(g->options.loop, &g->answer);
}

static void retry_early(struct gate *g)
{
    struct list now;
    list_init(&now);
    for (struct link *k; (k = list_pop_front(&g->early)) != NULL;) list_push_back(&now, k);
    for (struct link *k; (k = list_pop_front(&now)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        f->state = FLIGHT_NEW;
        if (end_if_gone(f)) continue;
        if (find_place(f)) dispatch(f);
        else {
            f->state = FLIGHT_WAIT;
            list_push_back(&g->early, &f->queue);
        }
    }
}

static void on_tick(struct env_timer *timer)
{
    struct gate *g = CONTAINER_OF(timer, struct gate, tick);
    uint64_t now = env_now_ns(g->env);
    struct link *next;
    for (struct link *k = list_first(&g->all); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, all);
        next = list_next(&g->all, k);
        /* Nearly all have the same timeout, so the list is nearly in the order of deadlines; WAIT may name its own. */
        bool late = is_due(g, now, f->request->deadline_ns);
        if (!late && f->request->timeout_ns == 0) break;
        if (!late || is_patient(f, now)) continue;
        give_up(f, f->place == NULL        ? "this node does not know the partitions yet"
                   : f->place->leader == 0 ? "the partition has no leader that this node can reach"
                   : f->busy               ? "the partition's leader was busy with other large replies: try again later"
                                           : "the partition's leader did not answer in time");
    }
    for (struct link *k = list_first(&g->sent); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->sent, k);
        if (!is_due(g, now, f->sent_ns + g->options.attempt_ns)) break; /* sent in order */
        /* A large one takes its time on the way and on the disks: a second copy of it would only make it later. */
        if (f->sent_ns + g->options.attempt_ns + f->op.n * SLOW_NS_PER_BYTE > now || is_patient(f, now)) continue;
        f->unknown = f->unknown || f->request->kind == REQUEST_WRITE;
        if (f->place->leader == f->target) f->place->doubted = true;
        retry_later(f, now);
    }
    for (struct link *k; (k = list_first(&g->near_sent)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        if (!is_due(g, now, f->sent_ns + NEAR_NS)) break;
        is_near_answer(f, ST_TIMEOUT, (struct bytes){0});
    }
    for (struct link *k; (k = list_first(&g->awaits_sent)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        if (f->sent_ns + AWAIT_MS * NS_PER_MS + g->options.attempt_ns > now) break;
        if (f->place->leader == f->target) f->place->doubted = true;
        retry_later(f, now);
    }
    struct list due;
    list_init(&due);
    for (struct link *k = list_first(&g->waiting); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->waiting, k);
        if (f->retry_ns > now) {
            tick_for_retry(f, now);
            continue;
        }
        link_remove(k);
        list_push_back(&due, k);
    }
    for (struct link *k; (k = list_pop_front(&due)) != NULL;) dispatch(CONTAINER_OF(k, struct flight, queue));
    if (!list_empty(&g->all) || !list_empty(&g->awaits)) tick_within(g, now, SLOW_TICK_NS);
}

void gate_set_self(struct gate *g, uint64_t node_id) { g->node_id = node_id; }

static bool has_replica_here(const struct gate *g, const struct catalog_partition *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (store_addr_node(p->replicas[i].store) == g->node_id) return true;
    return false;
}

/* Requests that were sent, or wait to be: one that is with a replica here comes back when that is dropped. */
static void end_gone(struct gate *g)
{
    struct link *next;
    for (struct link *k = list_first(&g->all); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, all);
        next = list_next(&g->all, k);
        if (f->state == FLIGHT_SENT || f->state == FLIGHT_WAIT) end_if_gone(f);
    }
}

static bool points_at(const struct list *flights, const struct place *p)
{
    for (struct link *k = list_first(flights); k != NULL; k = list_next(flights, k)) {
        const struct flight *f = CONTAINER_OF(k, struct flight, all);
        if (f->place == p || f->named == p) return true;
    }
    return false;
}

/* What is known of partitions that are no more. False: a request still points at some. */
static bool forget_places(struct gate *g)
{
    bool all = true;
    uint64_t id;
    void *value;
    uint64_t *gone = mem_alloc((g->places.count + 1) * sizeof *gone);
    size_t n = 0;
    for (size_t i = 0; map_each(&g->places, &i, &id, &value);)
        if (catalog_partition_gone(g->catalog, id)) gone[n++] = id;
    for (size_t i = 0; i < n; i++) {
        struct place *p = map_get(&g->places, gone[i]);
        if (points_at(&g->all, p) || points_at(&g->awaits, p)) all = false;
        else mem_free(map_remove(&g->places, gone[i]));
    }
    mem_free(gone);
    return all;
}

void gate_set_catalog(struct gate *g, struct catalog *c)
{
    uint64_t since = g->catalog != NULL ? g->catalog->epoch : 0;
    struct catalog_partition q;
    catalog_unref(g->catalog);
    g->catalog = catalog_ref(c);
    gate_note_losses(g);
    g->map_version++;
    g->any_agree = false;
    for (size_t i = 0; i < c->table_count; i++) g->any_agree = g->any_agree || definition_agrees(&c->tables[i].is);
    for (struct catalog_at at = {0}; catalog_each_since(c, since, &at, &q);) {
        struct place *p = map_get(&g->places, q.id);
        if (p != NULL && p->own && !has_replica_here(g, &q)) p->own = false; /* no more news of its own */
    }
    if (c->dropped_count != 0) end_gone(g);
    if (catalog_gone(c) != g->gone_forgotten && forget_places(g)) g->gone_forgotten = catalog_gone(c);
    retry_early(g);
}

/* ---- the node, for doors ---- */

void gate_info(struct gate *g, const char *section, struct buf *out) { g->options.info(g->options.ctx, section, out); }

bool gate_config_get(struct gate *g, size_t at, const char **out_name, char *out_value, size_t value_max)
{
    return g->options.config_get(g->options.ctx, at, out_name, out_value, value_max);
}

enum status gate_config_set(struct gate *g, const char *name, const char *value, struct error *err)
{
    return g->options.config_set(g->options.ctx, name, value, err);
}

void gate_set_timeout(struct gate *g, uint64_t timeout_ns) { g->options.timeout_ns = timeout_ns; }

void gate_stats(const struct gate *g, struct gate_stats *out) { *out = g->stats; }

/* ---- making and ending ---- */

struct gate *gate_new(const struct gate_options *options)
{
    struct gate *g = mem_zalloc(sizeof *g);
    g->options = *options;
    g->env = env_loop_env(options->loop);
    g->map_version++;
    g->life = env_random_u64(g->env) | 1;
    g->id_next = env_random_u64(g->env) >> TAG_BITS; /* a late answer to a former life must find nothing */
    list_init(&g->all);
    list_init(&g->sent);
    list_init(&g->waiting);
    list_init(&g->awaits);
    list_init(&g->awaits_sent);
    list_init(&g->near_sent);
    list_init(&g->early);
    list_init(&g->answered);
    g->answer.run = on_answer;
    rng_init(&g->rng, env_random_u64(g->env));
    env_timer_init(options->loop, &g->tick, on_tick);
    g->agreed = agreed_new(g);
    return g;
}

void gate_stop(struct gate *g)
{
    if (g == NULL || g->stopped) return;
    g->stopped = true;
    env_timer_stop(&g->tick);
    agreed_stop(g->agreed);
    for (struct link *k; (k = list_first(&g->all)) != NULL;)
        give_up(CONTAINER_OF(k, struct flight, all), "the node is stopping");
    for (struct link *k; (k = list_first(&g->awaits)) != NULL;)
        give_up(CONTAINER_OF(k, struct flight, all), "the node is stopping");
}

void gate_free(struct gate *g)
{
    if (g == NULL) return;
    gate_stop(g);
    agreed_free(g->agreed);
    for (struct flight *f; (f = g->pool) != NULL;) {
        g->pool = *(struct flight **)f;
        buf_deinit(&f->op);
        mem_free(f);
    }
    uint64_t id;
    void *p;
    for (size_t i = 0; map_each(&g->places, &i, &id, &p);) mem_free(p);
    map_deinit(&g->places);
    for (size_t i = 0; map_each(&g->attempts, &i, &id, &p);) mem_free(p);
    map_deinit(&g->attempts);
    map_deinit(&g->flights);
    catalog_unref(g->catalog);
    mem_free(g->map_nodes);
    for (size_t i = 0; i < GATE_MAPS; i++) mem_free(g->maps[i].partitions);
    mem_free(g);
}

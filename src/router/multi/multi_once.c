/* multi_once.c - see multi_once.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Without a rival: claim ──► confirm ──► execute ──► record. Whenever the id was read or written, on_id decides by what it holds:
 *   an outcome            that is the answer
 *   another claim, MADE   its write is spread from its holder, and recorded
 *   another claim, HELD   its holder revokes it; but an attempt yields to a newer one, so that one of them gets through
 *   the own claim alone   it is confirmed by a read, and then executed or closed
 *
 * The four steps:
 *
 * 1. One replica, the holder, adds a claim to the id, which is sent to a majority.
 * 2. The id is read from a majority. The attempt continues only if its claim is alone.
 * 3. The holder makes the write and marks the claim in one op. The key is sent to a majority.
 * 4. The outcome replaces the claim on a majority.
 *
 * Each attempt writes a majority before it reads one, so of two attempts at least one sees the other. The outcome is
 * recorded last, so it cannot outlive the only disk with the write. A retry that finds a claim asks the holder to
 * revoke or complete it. Paxos could choose a holder, but could not tell whether a silent holder had executed. */
#include "router/multi/multi_once.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_once.h"
#include "model/kv/multi/kv_claim.h"
#include "model/result.h"

#define CLAIMS_MAX 4u /* requests to claim or revoke */
#define HELD_TEXT  "an earlier attempt has claimed the id at a replica that can't be asked"

static const struct quorum majority = {QUORUM_MAJORITY, 0};

struct attempt {
    struct multi *multi;
    uint32_t table;
    const struct kv_mergeable *op;
    struct quorum quorum;
    hlc_t after;
    uint64_t number;
    unsigned claims;
    bool claimed;              /* its claim was seen */
    bool may_withdraw;         /* it may have a claim, which is surely unused */
    bool confirming;           /* the request under way is the read after a claim */
    bool retried;              /* its write was not executed once */
    uint64_t executing;        /* the attempt whose write is being made or spread */
    uint64_t executing_ttl_ms; /* … and for how long that wants the id kept */
    struct multi_answer made;  /* of the write, for its numbers: what it points at is gone */
    struct buf result;
    char why[200]; /* it gives up */
    multi_done done;
    void *ctx;
};

static bool has_write(const struct attempt *a) { return a->op->write.count != 0; }

/* ---- ending ---- */

static void finish(struct attempt *a, const struct multi_answer *answer)
{
    a->done(a->ctx, answer);
    buf_deinit(&a->result);
    mem_free(a);
}

/* With a->result, and the receipt of `got`. */
static void succeed(struct attempt *a, const struct multi_answer *got)
{
    finish(
        a,
        &(struct multi_answer){
            .text = "", .copies = got->copies, .ts = got->ts, .settled = got->settled, .result = buf_view(&a->result)});
}

static void on_given_up(void *ctx, const struct multi_answer *unused)
{
    struct attempt *a = ctx;
    finish(a, &(struct multi_answer){.status = ST_OUTCOME_UNKNOWN, .text = a->why});
}

/* The table may be dropped or altered between two steps, and the node may stop. False: the attempt has ended. */
static bool may_go_on(struct attempt *a)
{
    struct error err;
    if (multi_check(a->multi, a->table, a->op->id, &majority, &err) == ST_OK) return true;
    finish(a, &(struct multi_answer){.status = ST_OUTCOME_UNKNOWN, .text = err.text});
    return false;
}

/* holder: the replica that has to do it; 0: any. */
static void write_claim(struct attempt *a, struct kv_claim claim, uint64_t holder, multi_done done)
{
    struct buf room = {0};
    if (!may_go_on(a)) return;
    claim.ttl_ms = MAX(claim.ttl_ms, a->op->ttl_ms);
    const struct crdt_change change = kv_claim_change(&claim, &room);
    const struct kv_merge_write w = {.how = KV_MERGE_CLAIM, .changes = &change, .count = 1};
    multi_write_at(a->multi, a->table, a->op->id, &w, &majority, 0, holder, done, a);
    buf_deinit(&room);
}

static void withdraw(struct attempt *a, multi_done done)
{
    a->may_withdraw = false;
    write_claim(a, (struct kv_claim){.attempt = a->number, .state = CLAIM_NONE}, 0, done);
}

/* A claim that is left behind would make the next attempt depend on its holder. */
static void give_up(struct attempt *a, const char *why)
{
    snprintf(a->why, sizeof a->why, "%s: send it again with the same id", why);
    if (a->may_withdraw) withdraw(a, on_given_up);
    else on_given_up(a, NULL);
}

static bool failed(struct attempt *a, const struct multi_answer *got)
{
    if (got->status != ST_OK) give_up(a, got->refused ? "the replicas have changed meanwhile" : got->text);
    return got->status != ST_OK;
}

/* ---- the write ---- */

static void on_id(void *ctx, const struct multi_answer *got);

static void on_recorded(void *ctx, const struct multi_answer *got)
{
    struct attempt *a = ctx;
    if (a->executing != a->number) on_id(a, got);
    else if (!failed(a, got)) succeed(a, &a->made);
}

static void on_executed(void *ctx, const struct multi_answer *got)
{
    struct attempt *a = ctx;
    bool own = a->executing == a->number;
    if (own) a->may_withdraw = got->status == ST_UNAVAILABLE || got->refused;
    if (own && a->may_withdraw && !a->retried) { /* the holder is gone, or has revoked the claim */
        a->retried = true;
        withdraw(a, on_id);
        return;
    }
    if (failed(a, got)) return;
    a->made = *got;
    if (own) buf_put_bytes(&a->result, got->result);
    const struct kv_claim outcome = {a->executing, CLAIM_EXECUTED, a->executing_ttl_ms, .ts = got->written_ts,
                                     .result = got->result};
    write_claim(a, outcome, 0, on_recorded);
}

/* The holder makes the write of a HELD claim; of a MADE one it only answers the key's value. Either is then spread. */
static void execute(struct attempt *a, const struct kv_claim *claim)
{
    bool held = claim->state == CLAIM_HELD;
    struct kv_merge_write w = held ? a->op->write : (struct kv_merge_write){0};
    if (!may_go_on(a)) return;
    w.id = a->op->id;
    w.attempt = a->executing = claim->attempt;
    a->executing_ttl_ms = claim->ttl_ms;
    multi_write_at(a->multi, a->table, held ? a->op->key : claim->key, &w, held ? &a->quorum : &majority, a->after,
                   claim->dot.actor, on_executed, a);
}

static void on_spread(void *ctx, const struct multi_answer *got)
{
    if (!failed(ctx, got)) succeed(ctx, got);
}

/* Answers by what the id holds. A repeated write may ask for more replicas than the first attempt did, so its key is spread again. */
static void tell(struct attempt *a, const struct kv_claim *claim, const struct multi_answer *got)
{
    struct kv_outcome o = {OUTCOME_OPEN, claim->ts, claim->result};
    if (claim->state >= CLAIM_EXECUTED) o.is = claim->state == CLAIM_CLOSED ? OUTCOME_CLOSED : OUTCOME_EXECUTED;
    if (has_write(a)) kv_outcome_repeat(&o, &a->result);
    else kv_outcome_tell(&o, &a->result);
    if (!has_write(a) || o.is != OUTCOME_EXECUTED) succeed(a, got);
    else if (may_go_on(a))
        multi_write_at(a->multi, a->table, a->op->key, &(struct kv_merge_write){0}, &a->quorum, 0, 0, on_spread, a);
}

/* ---- the id ---- */

static void on_claimed(void *ctx, const struct multi_answer *got)
{
    struct attempt *a = ctx;
    a->may_withdraw = a->may_withdraw || got->status == ST_OUTCOME_UNKNOWN;
    if (got->status == ST_UNAVAILABLE && a->claims > 1) give_up(a, HELD_TEXT);
    else on_id(a, got);
}

static void claim_at(struct attempt *a, uint64_t holder)
{
    if (a->claims++ == CLAIMS_MAX) give_up(a, HELD_TEXT);
    else write_claim(a, (struct kv_claim){.attempt = a->number, .state = CLAIM_HELD}, holder, on_claimed);
}

static void confirm(struct attempt *a)
{
    a->confirming = true;
    if (may_go_on(a)) multi_read(a->multi, a->table, a->op->id, &majority, on_id, a);
}

/* A claim that is still HELD was not at its holder any more, as the table has been handed over. */
static void on_closed(void *ctx, const struct multi_answer *got)
{
    struct attempt *a = ctx;
    struct kv_claims id;
    bool held = got->status == ST_OK && kv_claims_read(got->value, a->number, &id) && id.own.state == CLAIM_HELD;
    a->may_withdraw = false;
    if (held || got->status == ST_UNAVAILABLE) withdraw(a, on_id);
    else on_id(a, got);
}

static void decide(struct attempt *a, const struct kv_claims *id, bool confirmed)
{
    const struct kv_claim *own = &id->own, *other = &id->other;
    bool holds = own->state == CLAIM_HELD, rival = other->state == CLAIM_HELD;
    bool overtaken = holds ? crdt_dot_compare(&other->dot, &own->dot) > 0 : a->claimed;
    a->claimed = a->claimed || holds;
    a->may_withdraw = holds;
    if (other->state >= CLAIM_EXECUTED) claim_at(a, 0); /* it changes nothing, and takes the outcome to a majority */
    else if (other->state == CLAIM_MADE) execute(a, other);
    else if (rival && overtaken) give_up(a, "another attempt with this id is under way");
    else if (rival || !holds) claim_at(a, other->dot.actor);
    else if (!confirmed && !MUTATION("claim_not_confirmed")) confirm(a);
    else if (has_write(a)) execute(a, own);
    else write_claim(a, (struct kv_claim){.attempt = a->number, .state = CLAIM_CLOSED}, own->dot.actor, on_closed);
}

/* False: the key is no id, and the attempt has ended. */
static bool read_id(struct attempt *a, const struct multi_answer *got, struct kv_claims *out)
{
    if (kv_claims_read(got->value, a->number, out)) return true;
    result_error(&a->result, KV_ONCE_WRONG_ID);
    succeed(a, got);
    return false;
}

static void on_id(void *ctx, const struct multi_answer *got)
{
    struct attempt *a = ctx;
    struct kv_claims id;
    bool was_read = a->confirming;
    a->confirming = false;
    if (failed(a, got) || !read_id(a, got, &id)) return;
    if (id.other.state >= CLAIM_EXECUTED && !was_read) tell(a, &id.other, got);
    else decide(a, &id, was_read);
}

static void on_asked(void *ctx, const struct multi_answer *got)
{
    struct kv_claims id;
    if (got->status != ST_OK) finish(ctx, got);
    else if (read_id(ctx, got, &id)) tell(ctx, &id.other, got);
}

void multi_once(struct gate *g, struct multi *m, uint32_t table, const struct kv_mergeable *op, const struct quorum *q,
                hlc_t after, multi_done done, void *ctx)
{
    struct attempt *a = mem_alloc(sizeof *a);
    ASSERT(op->id.n != 0);
    *a = (struct attempt){.multi = m, .table = table, .op = op, .quorum = *q, .after = after, .done = done, .ctx = ctx};
    a->number = env_random_u64(env_loop_env(gate_loop(g))) | 1;
    if (op->ttl_ms == 0) multi_read(m, table, op->id, q, on_asked, a);
    else claim_at(a, 0);
}

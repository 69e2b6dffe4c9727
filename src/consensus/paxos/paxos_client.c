/* paxos_client.c - one op on a register, from its beginning to its end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Whenever the value is known (found, chosen, or remembered) `decide` looks what the op makes of it: an end, or a next value to
 * propose. An op that was applied finds itself in the record, so "chosen" needs no case of its own. */
#include "consensus/paxos/paxos_client.h"

#include "base/mutation.h"
#include "consensus/paxos/paxos_internal.h"

void paxos_client_init(struct paxos_client *c, uint64_t proposer, const struct paxos_quorums *quorums,
                       enum paxos_rounds rounds)
{
    *c = (struct paxos_client){.rounds = rounds};
    paxos_proposer_init(&c->proposer, proposer, quorums);
}

void paxos_client_deinit(struct paxos_client *c)
{
    buf_deinit(&c->value);
    buf_deinit(&c->next);
    buf_deinit(&c->result);
    for (unsigned m = 0; m < PAXOS_MEMBERS_MAX; m++) buf_deinit(&c->answers[m]);
}

/* The value becomes the client's own. */
static void keep_value(struct paxos_client *c)
{
    struct bytes v = c->proposer.value;
    if (v.p != c->value.p) {
        buf_clear(&c->value);
        buf_put_bytes(&c->value, v);
    }
    c->proposer.value = buf_view(&c->value);
}

static void end(struct paxos_client *c, enum paxos_end how, struct bytes result, struct paxos_todo *out)
{
    c->running = false;
    out->end = how;
    out->result = result;
}

static void prepare(struct paxos_client *c, struct paxos_todo *out)
{
    paxos_prepare(&c->proposer, c->rounds == PAXOS_FAST && c->attempts == 0, &out->message);
    out->send = true;
}

static void read(struct paxos_client *c, struct paxos_todo *out)
{
    paxos_read(&c->proposer, &out->message);
    out->send = true;
}

static void propose(struct paxos_client *c, struct paxos_todo *out)
{
    if (c->proposer.phase != PAXOS_READY) {
        prepare(c, out);
        return;
    }
    paxos_propose(&c->proposer, buf_view(&c->value), &out->message);
    out->send = true;
}

/* Proposes the record with one more outcome. */
static void propose_change(struct paxos_client *c, struct paxos_record *r, const struct paxos_outcome *outcome,
                           struct bytes data, struct paxos_todo *out)
{
    struct buf made = {0};
    if (c->proposer.phase == PAXOS_READY) { /* else it is made when the ballot is there, from what is found then */
        c->op.again = true;
        paxos_record_change(r, outcome, data);
        paxos_record_encode(r, &made);
        buf_deinit(&c->value);
        c->value = made;
    }
    propose(c, out);
}

static void decide_write(struct paxos_client *c, struct paxos_record *r, struct paxos_todo *out)
{
    buf_clear(&c->next);
    buf_clear(&c->result);
    bool holds = c->op.change(c->op.ctx, r->data, &c->next, &c->result);
    /* An earlier attempt may yet be chosen: what is to be called refused has to become impossible first. */
    bool never = !holds && c->op.again;
    const struct paxos_outcome outcome = {c->op.id, never, buf_view(&c->result)};
    if (holds || never) propose_change(c, r, &outcome, never ? r->data : buf_view(&c->next), out);
    else if (!c->proposer.settled) propose(c, out); /* as it is: nobody may be told of a value before it is chosen */
    else if (!c->fresh) read(c, out);
    else end(c, PAXOS_REFUSED, buf_view(&c->result), out);
}

static void decide(struct paxos_client *c, struct paxos_todo *out)
{
    struct paxos_record r;
    struct bytes result = {0};
    bool settled = c->proposer.settled;
    keep_value(c);
    if (!paxos_record_decode(buf_view(&c->value), &r)) {
        end(c, PAXOS_DATA_CORRUPT, result, out);
        return;
    }
    if (c->op.type == PAXOS_GET) {
        if (!settled) propose(c, out);
        else if (!c->fresh) read(c, out);
        else end(c, PAXOS_DONE, r.data, out);
        return;
    }
    if (!c->op.again) c->op.since = r.version;
    enum paxos_known known = paxos_record_find(&r, c->op.id, c->op.since, &result);
    if (known == PAXOS_FORGOTTEN) end(c, PAXOS_TOO_OLD, result, out);
    else if (known != PAXOS_NEW && settled) end(c, known == PAXOS_APPLIED ? PAXOS_DONE : PAXOS_REFUSED, result, out);
    else if (known != PAXOS_NEW) propose(c, out);
    else if (c->op.type == PAXOS_WRITE) decide_write(c, &r, out);
    else if (MUTATION("paxos_asked_not_settled")) end(c, PAXOS_REFUSED, result, out);
    else propose_change(c, &r, &(struct paxos_outcome){.id = c->op.id, .never = true}, r.data, out);
}

/* Does a member that is here know that others have gone on since? Then it would be refused to go on from what we know. */
static bool is_behind(const struct paxos_proposer *p, const struct paxos_register *local)
{
    return local != NULL && (paxos_ballot_compare(&local->promised, &p->ballot) > 0 ||
                             paxos_place_compare(&local->ballot, local->step, &p->ballot, p->step) > 0);
}

void paxos_client_begin(struct paxos_client *c, const struct paxos_op *op, const struct paxos_register *local,
                        struct paxos_todo *out)
{
    ASSERT(op->type != PAXOS_ASK || op->again);
    *out = (struct paxos_todo){0};
    bool ready = c->proposer.phase == PAXOS_READY && c->rounds != PAXOS_CLASSIC && !is_behind(&c->proposer, local);
    c->op = *op;
    c->attempts = 0;
    c->fresh = false;
    c->running = true;
    if (local != NULL) c->proposer.round_seen = MAX(c->proposer.round_seen, local->promised.round);
    if (op->type == PAXOS_GET) read(c, out);
    else if (ready || (c->rounds == PAXOS_FAST && local != NULL && paxos_take(&c->proposer, local))) decide(c, out);
    else prepare(c, out);
}

void paxos_client_step(struct paxos_client *c, unsigned member, const struct paxos_message *in, struct paxos_todo *out)
{
    struct paxos_proposer *p = &c->proposer;
    *out = (struct paxos_todo){0};
    enum paxos_event e = paxos_proposer_step(p, member, in);
    if (e == PAXOS_NOTHING) {
        if (member >= PAXOS_MEMBERS_MAX || in->found.value.n == 0 || p->found[member].value.p != in->found.value.p)
            return;
        buf_clear(&c->answers[member]); /* it was taken, and has to stay until enough have answered */
        buf_put_bytes(&c->answers[member], in->found.value);
        p->found[member].value = buf_view(&c->answers[member]);
        return;
    }
    if (e == PAXOS_FOUND) keep_value(c); /* it lies in the message, also if nobody waits for it any more */
    if (!c->running) return;
    if (e == PAXOS_BEATEN) {
        out->pause = true;
        return;
    }
    c->fresh = true;
    decide(c, out);
    out->learn = e == PAXOS_CHOSEN && p->phase == PAXOS_READY; /* else something newer is on its way */
}

void paxos_client_rest(struct paxos_client *c)
{
    const uint8_t phase = (uint8_t)c->proposer.phase;
    c->running = false;
    buf_deinit(&c->next);
    buf_deinit(&c->result);
    for (unsigned m = 0; m < PAXOS_MEMBERS_MAX && phase != PAXOS_READING && phase != PAXOS_PREPARING; m++)
        buf_deinit(&c->answers[m]);
}

void paxos_client_again(struct paxos_client *c, struct paxos_todo *out)
{
    *out = (struct paxos_todo){0};
    if (!c->running) return;
    c->attempts++;
    prepare(c, out);
}

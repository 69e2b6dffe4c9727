/* paxos_propose.c - who changes or reads a register.
 * SPDX-License-Identifier: Apache-2.0 */
#include "consensus/paxos/paxos_internal.h"

#include "base/mutation.h"

void paxos_proposer_init(struct paxos_proposer *p, uint64_t id, const struct paxos_quorums *quorums)
{
    struct error err;
    ASSERT(id != 0 && paxos_check_quorums(quorums, &err) == ST_OK);
    *p = (struct paxos_proposer){.id = id, .quorums = *quorums};
}

static unsigned count_of(const struct paxos_quorums *q, uint32_t who)
{
    return (unsigned)__builtin_popcount(q->members & who);
}

static bool is_chosen_by(const struct paxos_quorums *q, uint32_t who, const struct paxos_ballot *ballot, uint64_t step)
{
    bool fast = ballot->fast && step > 1 && !MUTATION("paxos_fast_quorum_too_small");
    return count_of(q, who) >= (fast ? q->fast : q->accept);
}

static bool has_prepared(const struct paxos_quorums *q, uint32_t who) { return count_of(q, who) >= q->prepare; }

/* Who of those that answered has this very value. */
static uint32_t who_has(const struct paxos_proposer *p, const struct paxos_register *r)
{
    uint32_t who = 0;
    for (unsigned m = 0; m < PAXOS_MEMBERS_MAX; m++) {
        const struct paxos_register *f = &p->found[m];
        if ((p->granted >> m & 1) != 0 && paxos_place_compare(&f->ballot, f->step, &r->ballot, r->step) == 0 &&
            bytes_equal(f->value, r->value))
            who |= 1u << m;
    }
    return who;
}

/* The newest value that may have been chosen, of what a quorum has. In a fast step members may have different ones. Of those at
 * most one can have been accepted by a fast quorum, as far as those who answered tell; if there is none, any will do, since all were
 * computed from what was chosen before ("Fast Paxos", 2.2, rule O4). */
static const struct paxos_register *newest(struct paxos_proposer *p)
{
    const struct paxos_register *best = NULL;
    for (unsigned m = 0; m < PAXOS_MEMBERS_MAX; m++) {
        const struct paxos_register *f = &p->found[m];
        if ((p->granted >> m & 1) == 0) continue;
        int c = best == NULL ? 1 : paxos_place_compare(&f->ballot, f->step, &best->ballot, best->step);
        if (best != NULL && MUTATION("paxos_oldest_value_taken")) c = -c;
        if (c < 0 || (c == 0 && p->settled)) continue;
        uint32_t who = who_has(p, f);
        p->settled = f->chosen || is_chosen_by(&p->quorums, who, &f->ballot, f->step);
        if (c > 0 || p->settled || is_chosen_by(&p->quorums, who | ~p->granted, &f->ballot, f->step)) best = f;
    }
    return best;
}

static void ask(struct paxos_proposer *p, enum paxos_phase phase, uint8_t type, struct paxos_message *out)
{
    p->phase = phase;
    p->granted = p->refused = 0;
    *out = (struct paxos_message){.type = type, .ballot = p->ballot, .step = p->step};
}

void paxos_read(struct paxos_proposer *p, struct paxos_message *out)
{
    ask(p, PAXOS_READING, PAXOS_READ, out);
    out->ballot = (struct paxos_ballot){0};
    out->step = ++p->reads; /* an answer to an earlier one may be from before we asked */
}

void paxos_prepare(struct paxos_proposer *p, bool fast, struct paxos_message *out)
{
    p->ballot = (struct paxos_ballot){++p->round_seen, p->id, fast};
    p->step = 0;
    ask(p, PAXOS_PREPARING, PAXOS_PREPARE, out);
}

void paxos_propose(struct paxos_proposer *p, struct bytes value, struct paxos_message *out)
{
    ASSERT(p->phase == PAXOS_READY);
    p->step++;
    ASSERT(paxos_place_compare(&p->ballot, p->step, &p->proposed_ballot, p->proposed_step) > 0);
    p->proposed_ballot = p->ballot;
    p->proposed_step = p->step;
    p->value = value;
    p->settled = false;
    ask(p, PAXOS_PROPOSING, PAXOS_PROPOSE, out);
    out->value = value;
}

bool paxos_take(struct paxos_proposer *p, const struct paxos_register *local)
{
    if (!local->chosen || !local->ballot.fast || paxos_ballot_compare(&local->promised, &local->ballot) != 0)
        return false;
    if (paxos_place_compare(&local->ballot, local->step + 1, &p->proposed_ballot, p->proposed_step) <= 0) return false;
    p->phase = PAXOS_READY;
    p->ballot = local->ballot;
    p->step = local->step;
    p->value = local->value;
    p->settled = true;
    p->round_seen = MAX(p->round_seen, local->ballot.round);
    return true;
}

static enum paxos_event beaten(struct paxos_proposer *p)
{
    p->phase = PAXOS_IDLE;
    return PAXOS_BEATEN;
}

/* After a read: nobody has proposed since it did, and its ballot is as good as before. */
static bool is_own_latest(const struct paxos_proposer *p, const struct paxos_register *r)
{
    return p->step != 0 && paxos_place_compare(&r->ballot, r->step, &p->ballot, p->step) == 0;
}

static enum paxos_event on_found(struct paxos_proposer *p)
{
    if (!has_prepared(&p->quorums, p->granted))
        return has_prepared(&p->quorums, ~p->refused | p->granted) ? PAXOS_NOTHING : beaten(p);
    p->settled = false;
    const struct paxos_register *r = newest(p);
    p->value = r->value;
    if (p->phase == PAXOS_PREPARING || (p->settled && is_own_latest(p, r))) p->phase = PAXOS_READY;
    else if (!p->settled || !paxos_take(p, &(struct paxos_register){r->ballot, r->ballot, r->step, true, r->value}))
        p->phase = PAXOS_IDLE;
    return PAXOS_FOUND;
}

enum paxos_event paxos_proposer_step(struct paxos_proposer *p, unsigned member, const struct paxos_message *in)
{
    static const uint8_t asked[] = {[PAXOS_READING] = PAXOS_READ,
                                    [PAXOS_PREPARING] = PAXOS_PREPARE,
                                    [PAXOS_READY] = PAXOS_PROPOSE, /* late ones: paxos_learn wants to know */
                                    [PAXOS_PROPOSING] = PAXOS_PROPOSE};
    if (member >= PAXOS_MEMBERS_MAX || (p->quorums.members >> member & 1) == 0 || in->type != PAXOS_ANSWER)
        return PAXOS_NOTHING;
    p->round_seen = MAX(p->round_seen, in->found.promised.round);
    const struct paxos_ballot none = {0};
    bool reading = p->phase == PAXOS_READING;
    if (in->to != asked[p->phase] ||
        paxos_place_compare(&in->ballot, in->step, reading ? &none : &p->ballot, reading ? p->reads : p->step) != 0)
        return PAXOS_NOTHING;
    if (in->granted) p->granted |= 1u << member;
    else p->refused |= 1u << member;
    if (p->phase == PAXOS_READING || p->phase == PAXOS_PREPARING) {
        if (in->granted) p->found[member] = in->found;
        return on_found(p);
    }
    if (p->phase != PAXOS_PROPOSING) return PAXOS_NOTHING;
    if (!is_chosen_by(&p->quorums, p->granted, &p->ballot, p->step))
        return is_chosen_by(&p->quorums, ~p->refused | p->granted, &p->ballot, p->step) ? PAXOS_NOTHING : beaten(p);
    p->phase = PAXOS_READY;
    p->settled = true;
    return PAXOS_CHOSEN;
}

void paxos_learn(const struct paxos_proposer *p, unsigned member, struct paxos_message *out)
{
    ASSERT(p->phase == PAXOS_READY && p->settled && p->step != 0 && member < PAXOS_MEMBERS_MAX);
    *out = (struct paxos_message){.type = PAXOS_LEARN, .ballot = p->ballot, .step = p->step};
    out->has_value = (p->granted >> member & 1) == 0;
    if (out->has_value) out->value = p->value;
}

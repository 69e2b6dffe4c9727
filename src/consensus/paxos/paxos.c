/* paxos.c - quorums, and what a member of a register does.
 * SPDX-License-Identifier: Apache-2.0 */
#include "consensus/paxos/paxos_internal.h"

#include "base/mutation.h"

struct paxos_quorums paxos_quorums_of(uint32_t members, unsigned accept)
{
    unsigned n = (unsigned)__builtin_popcount(members);
    if (accept == 0) accept = n / 2 + 1;
    ASSERT(accept <= n);
    unsigned prepare = n - accept + 1;
    return (struct paxos_quorums){members, (uint8_t)prepare, (uint8_t)accept, (uint8_t)((2 * n - prepare) / 2 + 1)};
}

enum status paxos_check_quorums(const struct paxos_quorums *q, struct error *err)
{
    unsigned n = (unsigned)__builtin_popcount(q->members);
    if (n == 0 || q->members >> PAXOS_MEMBERS_MAX != 0)
        return error_set(err, ST_INVALID, "a register has 1 to %d members", PAXOS_MEMBERS_MAX);
    if (q->prepare == 0 || q->accept == 0 || q->fast == 0 || q->prepare > n || q->accept > n || q->fast > n)
        return error_set(err, ST_INVALID, "a quorum of %u members has 1 to %u of them", n, n);
    if (q->prepare + q->accept + 0u <= n)
        return error_set(
            err, ST_INVALID,
            "of %u members, %u that prepare and %u that accept need not meet: together they must be more than %u", n,
            q->prepare, q->accept, n);
    if (q->prepare + 2u * q->fast <= 2 * n)
        return error_set(
            err, ST_INVALID,
            "of %u members, %u that prepare do not see which of two values a fast quorum of %u chose: it takes %u", n,
            q->prepare, q->fast, (2 * n - q->prepare) / 2 + 1);
    return ST_OK;
}

int paxos_ballot_compare(const struct paxos_ballot *a, const struct paxos_ballot *b)
{
    if (a->round != b->round) return a->round < b->round ? -1 : 1;
    return a->proposer < b->proposer ? -1 : a->proposer > b->proposer;
}

int paxos_place_compare(const struct paxos_ballot *a, uint64_t a_step, const struct paxos_ballot *b, uint64_t b_step)
{
    int c = paxos_ballot_compare(a, b);
    return c != 0 ? c : a_step < b_step ? -1 : a_step > b_step;
}

struct paxos_register paxos_register_new(void)
{
    return (struct paxos_register){.promised.fast = true, .ballot.fast = true, .step = 1, .chosen = true};
}

/* A value to have: accepted, or learned to have been chosen. */
static void set_value(struct paxos_register *r, const struct paxos_message *in, bool chosen)
{
    r->ballot = in->ballot;
    r->step = in->step;
    r->value = in->value;
    r->chosen = chosen;
    if (paxos_ballot_compare(&r->ballot, &r->promised) >= 0) r->promised = r->ballot;
}

static bool on_prepare(struct paxos_register *r, const struct paxos_message *in, struct paxos_message *out)
{
    int c = paxos_ballot_compare(&in->ballot, &r->promised);
    out->granted = c >= 0;
    if (c > 0) r->promised = in->ballot;
    return c > 0 && !MUTATION("paxos_promise_not_persisted");
}

static bool on_propose(struct paxos_register *r, const struct paxos_message *in, struct paxos_message *out)
{
    int place = paxos_place_compare(&in->ballot, in->step, &r->ballot, r->step);
    if (paxos_ballot_compare(&in->ballot, &r->promised) < 0 || place < 0) return false;
    out->granted = place > 0 || bytes_equal(in->value, r->value); /* a fast step has the first value that came */
    if (place > 0) set_value(r, in, false);
    return place > 0;
}

/* What was chosen may be had whatever was promised: all that is above it was computed from it. */
static bool on_learn(struct paxos_register *r, const struct paxos_message *in)
{
    int place = paxos_place_compare(&in->ballot, in->step, &r->ballot, r->step);
    if (place < 0 || (place == 0 && r->chosen) || (place > 0 && !in->has_value)) return false;
    if (in->has_value) set_value(r, in, true);
    r->chosen = true;
    return true;
}

bool paxos_member_step(struct paxos_register *r, const struct paxos_message *in, struct paxos_message *out_answer)
{
    struct paxos_message out = {.type = PAXOS_ANSWER, .to = in->type, .ballot = in->ballot, .step = in->step};
    bool changed = false;
    switch (in->type) {
    case PAXOS_READ: out.granted = true; break;
    case PAXOS_PREPARE: changed = on_prepare(r, in, &out); break;
    case PAXOS_PROPOSE: changed = on_propose(r, in, &out); break;
    case PAXOS_LEARN:
        changed = on_learn(r, in);
        out.type = 0;
        break;
    default: out.type = 0; /* an answer is no member's business */
    }
    ASSERT(paxos_ballot_compare(&r->ballot, &r->promised) <= 0);
    out.found = *r;
    if (in->type == PAXOS_PROPOSE && out.granted) out.found.value = (struct bytes){0};
    *out_answer = out;
    return changed;
}

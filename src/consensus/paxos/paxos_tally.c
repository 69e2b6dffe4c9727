/* paxos_tally.c - see paxos_tally.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "consensus/paxos/paxos_tally.h"

#include "base/mutation.h"
#include "consensus/paxos/paxos_internal.h"

#define TALLY_TAG 0x80u
/* In one step each member accepts one value, and may learn that another one was chosen. */
#define VOTES_MAX (PAXOS_MEMBERS_MAX + 1u)

struct vote {
    uint16_t members;
    struct paxos_register has;
};
struct tally {
    struct vote votes[VOTES_MAX]; /* all of one ballot and step */
    unsigned count;
};

static bool decode(struct bytes in, struct tally *out)
{
    struct reader r = reader_of(in);
    out->count = 0;
    if (in.n == 0) return true;
    if (reader_u8(&r) != TALLY_TAG) return false;
    while (reader_left(&r) != 0 && out->count < VOTES_MAX) {
        struct vote *v = &out->votes[out->count++];
        v->members = reader_u16(&r);
        if (!paxos_register_decode(reader_lp(&r), &v->has)) return false;
    }
    return reader_done(&r) && out->count != 0;
}

static void encode(const struct tally *t, struct buf *out)
{
    struct buf one = {0};
    buf_put_u8(out, TALLY_TAG);
    for (unsigned i = 0; i < t->count; i++) {
        buf_clear(&one);
        paxos_register_encode(&t->votes[i].has, &one);
        buf_put_u16(out, t->votes[i].members);
        buf_put_lp(out, buf_view(&one));
    }
    buf_deinit(&one);
}

bool paxos_tally_add(struct bytes tally, unsigned member, const struct paxos_register *has, struct buf *out)
{
    struct tally t;
    ASSERT(member < PAXOS_MEMBERS_MAX);
    if (!decode(tally, &t)) return false;
    const struct paxos_register *top = &t.votes[0].has;
    int order = t.count == 0 || MUTATION("last_register_wins")
                    ? 1
                    : paxos_place_compare(&has->ballot, has->step, &top->ballot, top->step);
    if (order > 0) t.count = 0;
    if (order >= 0) {
        unsigned i = 0;
        while (i < t.count && !bytes_equal(t.votes[i].has.value, has->value)) i++;
        if (i == VOTES_MAX) return false;
        if (i == t.count) t.votes[t.count++] = (struct vote){.has = *has};
        t.votes[i].members |= (uint16_t)(1u << member);
        t.votes[i].has.chosen = t.votes[i].has.chosen || has->chosen;
    }
    encode(&t, out);
    return true;
}

static bool beats(const struct vote *a, const struct vote *b)
{
    int more = __builtin_popcount(a->members) - __builtin_popcount(b->members);
    if (a->has.chosen != b->has.chosen) return a->has.chosen;
    return more != 0 ? more > 0 : a->members < b->members;
}

bool paxos_register_load(struct bytes stored, struct paxos_register *out)
{
    struct tally t;
    const struct vote *best = NULL;
    if (stored.n != 0 && stored.p[0] != TALLY_TAG) return paxos_register_decode(stored, out);
    if (!decode(stored, &t)) return false;
    for (unsigned i = 0; i < t.count; i++)
        if (best == NULL || beats(&t.votes[i], best)) best = &t.votes[i];
    *out = paxos_register_new();
    if (best != NULL) out->value = best->has.value;
    return true;
}

/* paxos_explore_test.c - goes through every order of events of small cases: 3 members, 2 proposers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each proposer appends its own letter to the register. Any request that was ever sent may reach any member at any time, again
 * and again or never; its answer arrives or is lost. A proposer may start anew at any time, a member may crash and lose what it
 * was not told to keep. That answers are never late leaves nothing out: a proposer does nothing on an answer but send, and what it
 * sends may be late. Nor do refusals matter: they only make it start anew.
 * In each state that can be reached:
 *   1. of any two values chosen one begins with the other: there is one history;
 *   2. no letter is in a value twice: nothing is applied twice;
 *   3. what a proposer takes for chosen was chosen.
 * States seen are known by a hash of 64 bits in which members have no names, since they are all alike.
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "consensus/paxos/paxos.h"

enum { MEMBERS = 3, PROPOSERS = 2, LETTERS = 4, REQUESTS_MAX = 192, VOTES_MAX = 24, DEPTH_MAX = 300 };
static const size_t states_max = 1000000; /* more: the case is too large for a test */

/* What is gone through. */
struct game {
    unsigned accept; /* the size of accept quorums; 0: a majority */
    const char *name;
    uint8_t letters; /* that each proposer appends */
    uint8_t ballots; /* that each may prepare */
    bool fast;       /* the ballots prepared are fast ones */
    bool takes;      /* proposers may go on from what one member has */
    bool reads;      /* … or read once, and go on from that */
    bool learns;     /* members are told what was chosen */
    bool gives_up;   /* a proposer may leave a letter and take the next one; it may be chosen nevertheless */
};

struct request {
    uint8_t proposer;
    struct paxos_message m;
};

/* Who accepted a value in a place. */
struct vote {
    struct paxos_ballot ballot;
    uint64_t step;
    const char *value;
    uint8_t members;
};

struct state {
    struct paxos_register memory[MEMBERS], disk[MEMBERS];
    struct paxos_proposer proposer[PROPOSERS];
    uint8_t done[PROPOSERS], ballots[PROPOSERS];
    uint64_t sent[REQUESTS_MAX / 64]; /* a bit per request */
    const char *chosen;               /* the longest value */
    struct vote votes[VOTES_MAX];     /* for values that may yet be chosen */
    uint8_t vote_count;
};

static struct world {
    const struct game *game;
    struct paxos_quorums set;
    uint64_t *seen;
    size_t seen_count, seen_cap, request_count, value_count;
    struct request requests[REQUESTS_MAX]; /* each different one, once */
    char values[256][LETTERS + 1];         /* so that equal values have equal addresses */
    const char *wrong;
    size_t chosen_most; /* letters in the longest value ever chosen */
} w;

static const char *value_of(const char *base, char letter)
{
    char text[LETTERS + 1] = "";
    snprintf(text, sizeof text, "%s%c", base, letter);
    size_t i = 0;
    while (i < w.value_count && strcmp(w.values[i], text) != 0) i++;
    ASSERT(i < ARRAY_COUNT(w.values));
    if (i == w.value_count) memcpy(w.values[w.value_count++], text, sizeof text);
    return w.values[i];
}

static const char *text_of(struct bytes value) { return value.n != 0 ? (const char *)value.p : ""; }
static bool begins_with(const char *a, const char *b) { return strncmp(a, b, strlen(b)) == 0; }

/* ---- states that were seen ---- */

static uint64_t mix(uint64_t h, uint64_t x) { return hash_u64(h ^ x); }

static uint64_t mix_place(uint64_t h, const struct paxos_ballot *b, uint64_t step, const char *value)
{
    return mix(mix(h, b->round << 32 | b->proposer << 16 | step << 1 | b->fast), (uintptr_t)value);
}

static uint64_t mix_register(uint64_t h, const struct paxos_register *r)
{
    h = mix(h, r->promised.round << 32 | r->promised.proposer << 16 | r->promised.fast << 1 | r->chosen);
    return mix_place(h, &r->ballot, r->step, r->value.n != 0 ? text_of(r->value) : NULL);
}

/* A member, and what others know of it. */
static uint64_t member_hash(const struct state *s, unsigned m)
{
    uint64_t h = mix_register(mix_register(1, &s->memory[m]), &s->disk[m]), votes = 0;
    for (unsigned i = 0; i < PROPOSERS; i++) {
        const struct paxos_proposer *p = &s->proposer[i];
        bool granted = p->granted >> m & 1;
        h = mix(h, granted);
        if (granted && (p->phase == PAXOS_PREPARING || p->phase == PAXOS_READING)) h = mix_register(h, &p->found[m]);
    }
    for (unsigned i = 0; i < s->vote_count; i++)
        if (s->votes[i].members >> m & 1)
            votes += mix_place(2, &s->votes[i].ballot, s->votes[i].step, s->votes[i].value);
    return mix(h, votes);
}

static uint64_t state_hash(const struct state *s)
{
    uint64_t members = 0, h = (uintptr_t)s->chosen;
    for (unsigned m = 0; m < MEMBERS; m++) members += mix(3, member_hash(s, m));
    for (unsigned i = 0; i < PROPOSERS; i++) {
        const struct paxos_proposer *p = &s->proposer[i];
        h = mix(h, (uint64_t)p->phase << 32 | (uint64_t)s->done[i] << 16 | (uint64_t)s->ballots[i] << 8 | p->settled);
        h = mix_place(h, &p->proposed_ballot, p->proposed_step, NULL);
        h = mix_place(mix(h, p->round_seen << 8 | p->reads), &p->ballot, p->step,
                      p->value.n != 0 ? text_of(p->value) : NULL);
    }
    for (unsigned i = 0; i < ARRAY_COUNT(s->sent); i++) h = mix(h, s->sent[i]);
    return mix(h, members) | 1;
}

/* False: it was there already. */
static bool seen_add(uint64_t h)
{
    if (w.seen_count * 2 >= w.seen_cap) {
        uint64_t *old = w.seen;
        size_t old_cap = w.seen_cap;
        w.seen_cap = old_cap != 0 ? old_cap * 2 : 1 << 16;
        w.seen = mem_zalloc(w.seen_cap * sizeof *w.seen);
        w.seen_count = 0;
        for (size_t i = 0; i < old_cap; i++)
            if (old[i] != 0) (void)seen_add(old[i]);
        mem_free(old);
    }
    size_t at = h >> 1 & (w.seen_cap - 1);
    for (; w.seen[at] != 0; at = (at + 1) & (w.seen_cap - 1))
        if (w.seen[at] == h) return false;
    w.seen[at] = h;
    w.seen_count++;
    return true;
}

/* ---- requests and votes ---- */

static bool same_place(const struct paxos_ballot *a, uint64_t a_step, const struct paxos_ballot *b, uint64_t b_step)
{
    return a->round == b->round && a->proposer == b->proposer && a_step == b_step;
}

static void send(struct state *s, unsigned proposer, const struct paxos_message *m)
{
    size_t i = 0;
    for (; i < w.request_count; i++) {
        const struct request *r = &w.requests[i];
        if (r->proposer == proposer && r->m.type == m->type && r->m.has_value == m->has_value &&
            same_place(&r->m.ballot, r->m.step, &m->ballot, m->step) && r->m.value.p == m->value.p)
            break;
    }
    ASSERT(i < REQUESTS_MAX);
    if (i == w.request_count) w.requests[w.request_count++] = (struct request){(uint8_t)proposer, *m};
    s->sent[i / 64] |= 1ull << i % 64;
}

/* Whether anything of this place can still be accepted by anybody. */
static bool is_over(const struct state *s, const struct paxos_ballot *b)
{
    for (unsigned m = 0; m < MEMBERS; m++) {
        const struct paxos_ballot *promised = &s->disk[m].promised;
        if (promised->round < b->round || (promised->round == b->round && promised->proposer <= b->proposer))
            return false;
    }
    return true;
}

/* Forgets what can't matter any more, so that states become equal sooner. */
static void forget(struct state *s)
{
    for (size_t i = 0; i < w.request_count; i++)
        if (w.requests[i].m.type != PAXOS_LEARN && w.requests[i].m.type != PAXOS_READ &&
            is_over(s, &w.requests[i].m.ballot))
            s->sent[i / 64] &= ~(1ull << i % 64);
    for (unsigned i = 0; i < s->vote_count;)
        if (is_over(s, &s->votes[i].ballot)) s->votes[i] = s->votes[--s->vote_count];
        else i++;
}

static void count_vote(struct state *s, unsigned member, const struct paxos_message *m)
{
    const char *value = text_of(m->value);
    unsigned i = 0;
    while (i < s->vote_count &&
           !(same_place(&s->votes[i].ballot, s->votes[i].step, &m->ballot, m->step) && s->votes[i].value == value))
        i++;
    ASSERT(i < VOTES_MAX);
    struct vote *v = &s->votes[i];
    if (i == s->vote_count) {
        *v = (struct vote){m->ballot, m->step, value, 0};
        s->vote_count++;
    }
    v->members |= (uint8_t)(1u << member);
    for (const char *c = value; *c != 0; c++)
        if (strchr(c + 1, *c) != NULL) w.wrong = "a change was applied twice";
    if (__builtin_popcount(v->members) < (m->ballot.fast && m->step > 1 ? w.set.fast : w.set.accept)) return;
    if (!begins_with(value, s->chosen) && !begins_with(s->chosen, value)) w.wrong = "two histories were chosen";
    if (strlen(value) > strlen(s->chosen)) s->chosen = value;
    w.chosen_most = MAX(w.chosen_most, strlen(value));
}

/* ---- what may happen ---- */

/* A proposer knows the value, and appends its next letter; the same value again if the letter is there but may not be chosen. */
static void go_on(struct state *s, unsigned i)
{
    static const char letters[PROPOSERS][LETTERS / PROPOSERS + 1] = {"ab", "xy"};
    struct paxos_proposer *p = &s->proposer[i];
    struct paxos_message m;
    const char *value = text_of(p->value);
    if (p->settled && !begins_with(s->chosen, value)) w.wrong = "what was taken for chosen was not";
    if (p->phase != PAXOS_READY) return; /* it has read, and may prepare */
    while (p->settled && s->done[i] < w.game->letters && strchr(value, letters[i][s->done[i]]) != NULL) s->done[i]++;
    if (s->done[i] == w.game->letters) return;
    char letter = letters[i][s->done[i]];
    paxos_propose(p, strchr(value, letter) != NULL ? p->value : bytes_str(value_of(value, letter)), &m);
    send(s, i, &m);
}

static void on_event(struct state *s, unsigned i, enum paxos_event e)
{
    struct paxos_message m;
    for (unsigned to = 0; e == PAXOS_CHOSEN && w.game->learns && to < MEMBERS; to++) {
        paxos_learn(&s->proposer[i], to, &m);
        send(s, i, &m);
    }
    if (e == PAXOS_FOUND || e == PAXOS_CHOSEN) go_on(s, i);
}

static void explore(struct state *s, unsigned depth);

static void deliver(const struct state *s, const struct request *r, unsigned member, unsigned depth)
{
    struct state next = *s;
    struct paxos_message answer;
    if (paxos_member_step(&next.memory[member], &r->m, &answer) && answer.type != 0)
        next.disk[member] = next.memory[member];
    if (r->m.type == PAXOS_PROPOSE && answer.granted) count_vote(&next, member, &r->m);
    if (answer.type != 0 && answer.granted) {
        struct state lost = next;
        explore(&lost, depth + 1);
        on_event(&next, r->proposer, paxos_proposer_step(&next.proposer[r->proposer], member, &answer));
    }
    explore(&next, depth + 1);
}

static void start_anew(const struct state *s, unsigned i, unsigned depth)
{
    struct paxos_message m;
    if (s->ballots[i] < w.game->ballots) {
        struct state next = *s;
        next.ballots[i]++;
        paxos_prepare(&next.proposer[i], w.game->fast, &m);
        send(&next, i, &m);
        explore(&next, depth + 1);
    }
    if (w.game->reads && s->proposer[i].reads == 0) {
        struct state next = *s;
        paxos_read(&next.proposer[i], &m);
        send(&next, i, &m);
        explore(&next, depth + 1);
    }
    for (unsigned member = 0; w.game->takes && member < MEMBERS; member++) {
        for (unsigned given_up = 0; given_up <= w.game->gives_up && s->done[i] + given_up < w.game->letters;
             given_up++) {
            struct state next = *s;
            if (!paxos_take(&next.proposer[i], &next.memory[member])) continue;
            next.done[i] += (uint8_t)given_up;
            go_on(&next, i);
            explore(&next, depth + 1);
        }
    }
}

static void explore(struct state *s, unsigned depth)
{
    forget(s);
    if (w.wrong != NULL || !seen_add(state_hash(s))) return;
    if (w.seen_count > states_max || depth > DEPTH_MAX) {
        w.wrong = "the case is too large";
        return;
    }
    for (size_t i = 0; i < w.request_count; i++)
        for (unsigned m = 0; m < MEMBERS && (s->sent[i / 64] >> i % 64 & 1) != 0; m++)
            deliver(s, &w.requests[i], m, depth);
    for (unsigned i = 0; i < PROPOSERS; i++)
        if (s->done[i] < w.game->letters) start_anew(s, i, depth);
    for (unsigned m = 0; m < MEMBERS; m++) {
        struct state next = *s;
        next.memory[m] = s->disk[m];
        explore(&next, depth + 1);
    }
}

static const char *play(const struct game *game)
{
    static struct state s;
    memset(&w, 0, sizeof w);
    memset(&s, 0, sizeof s);
    w.game = game;
    w.set = paxos_quorums_of(7, game->accept);
    s.chosen = "";
    for (unsigned m = 0; m < MEMBERS; m++) s.memory[m] = s.disk[m] = paxos_register_new();
    for (unsigned i = 0; i < PROPOSERS; i++) paxos_proposer_init(&s.proposer[i], i + 1, &w.set);
    explore(&s, 0);
    print_message("%-40s %8zu states, %3zu requests, %zu letters chosen: %s\n", game->name, w.seen_count,
                  w.request_count, w.chosen_most, w.wrong != NULL ? w.wrong : "all as promised");
    mem_free(w.seen);
    return w.wrong;
}

static const struct game games[] = {
    {.name = "classic rounds, stable proposers", .letters = 2, .ballots = 2},
    {.name = "first writes without a ballot", .letters = 2, .ballots = 1, .takes = true, .gives_up = true},
    {.name = "fast rounds", .letters = 1, .ballots = 1, .fast = true, .takes = true, .learns = true},
    {.name = "reads", .letters = 1, .ballots = 1, .reads = true},
    {.name = "flexible: all prepare, one accepts", .letters = 1, .ballots = 1, .takes = true, .accept = 1},
    {.name = "flexible: one prepares, all accept", .letters = 1, .ballots = 1, .takes = true, .accept = 3},
};

static void test_all_orders(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(games); i++) assert_null(play(&games[i]));
}

static void test_mutations(void **state)
{
    static const char *const names[] = {"paxos_promise_not_persisted", "paxos_fast_quorum_too_small",
                                        "paxos_oldest_value_taken"};
#ifndef CAIRN_MUTATIONS
    skip();
#endif
    for (size_t n = 0; n < ARRAY_COUNT(names); n++) {
        size_t i = 0;
        mutation_set(names[n]);
        print_message("%s\n", names[n]);
        while (i < ARRAY_COUNT(games) && play(&games[i]) == NULL) i++;
        mutation_set(NULL);
        assert_true(i < ARRAY_COUNT(games));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_all_orders), cmocka_unit_test(test_mutations)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* paxos_script_test.c - runs the scripts of testdata/paxos.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One register of members 0, 1 …; proposers are numbered from 1.
 *   quorums members= [prepare= accept= fast=]   members: how many
 *   prepare | read p= [fast] [to=0,1,…]               sends a request and prints what comes of it; to: whom it reaches
 *   propose p= value= [to=]       again p= [to=]      again: the latest request once more
 *   take p= from=                                     goes on from what a member has
 *   learn p= [to=]                show */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/script.h"
#include "consensus/paxos/paxos.h"

enum { PROPOSERS = 3 };

struct world {
    struct paxos_quorums quorums;
    unsigned members;
    struct paxos_register r[PAXOS_MEMBERS_MAX];
    struct paxos_proposer p[PROPOSERS + 1];
    struct paxos_message sent[PROPOSERS + 1];
    char values[64][32];
    unsigned value_count;
};

static void cmd_quorums(struct script *s, struct world *w)
{
    struct error err;
    unsigned n = (unsigned)script_u64(s, "members", 3);
    struct paxos_quorums q = paxos_quorums_of((1u << n) - 1, (unsigned)script_u64(s, "accept", 0));
    q.prepare = (uint8_t)script_u64(s, "prepare", q.prepare);
    q.fast = (uint8_t)script_u64(s, "fast", q.fast);
    if (paxos_check_quorums(&q, &err) != ST_OK) {
        script_print(s, "refused: %s\n", err.text);
        return;
    }
    script_print(s, "of %u: %u prepare, %u accept, %u fast\n", n, q.prepare, q.accept, q.fast);
    *w = (struct world){.quorums = q, .members = n};
    for (unsigned m = 0; m < w->members; m++) w->r[m] = paxos_register_new();
    for (unsigned p = 1; p <= PROPOSERS; p++) paxos_proposer_init(&w->p[p], p, &w->quorums);
}

static void print_place(struct script *s, const struct paxos_ballot *b, uint64_t step)
{
    script_print(s, "%" PRIu64 ".%" PRIu64 "%s/%" PRIu64, b->round, b->proposer, b->fast ? "f" : "", step);
}

/* Sends a proposer's latest request to those members that `to` names, and the answers back. */
static void deliver(struct script *s, struct world *w, unsigned p)
{
    const char *to = script_str(s, "to", "0,1,2,3,4,5,6,7,8,9");
    for (unsigned m = 0; m < w->members; m++) {
        struct paxos_message answer;
        if (strchr(to, (int)('0' + m)) == NULL) continue;
        (void)paxos_member_step(&w->r[m], &w->sent[p], &answer);
        if (answer.type == 0) continue;
        enum paxos_event e = paxos_proposer_step(&w->p[p], m, &answer);
        struct bytes v = w->p[p].value;
        const char *settled = w->p[p].settled ? "settled" : "not settled";
        if (!answer.granted) script_print(s, "%u refuses\n", m);
        if (e == PAXOS_FOUND) script_print(s, "found '%.*s', %s\n", (int)v.n, (const char *)v.p, settled);
        if (e == PAXOS_CHOSEN) script_print(s, "chosen '%.*s'\n", (int)v.n, (const char *)v.p);
        if (e == PAXOS_BEATEN) script_print(s, "beaten\n");
    }
}

static void cmd_show(struct script *s, struct world *w)
{
    for (unsigned m = 0; m < w->members; m++) {
        const struct paxos_register *r = &w->r[m];
        script_print(s, "%u: '%.*s' ", m, (int)r->value.n, (const char *)r->value.p);
        print_place(s, &r->ballot, r->step);
        script_print(s, "%s", r->chosen ? " chosen" : "");
        if (r->promised.round != r->ballot.round || r->promised.proposer != r->ballot.proposer)
            script_print(s, ", promised %" PRIu64 ".%" PRIu64, r->promised.round, r->promised.proposer);
        script_print(s, "\n");
    }
}

static void cmd_take(struct script *s, struct world *w, unsigned p)
{
    if (!paxos_take(&w->p[p], &w->r[script_u64(s, "from", 0)])) {
        script_print(s, "not from there\n");
        return;
    }
    script_print(s, "ready at ");
    print_place(s, &w->p[p].ballot, w->p[p].step);
    script_print(s, "\n");
}

static void on_command(struct script *s, void *ctx)
{
    struct world *w = ctx;
    unsigned p = (unsigned)script_u64(s, "p", 1);
    ASSERT(p >= 1 && p <= PROPOSERS);
    if (script_is(s, "quorums")) cmd_quorums(s, w);
    if (script_is(s, "show")) cmd_show(s, w);
    if (script_is(s, "take")) cmd_take(s, w, p);
    if (script_is(s, "again")) deliver(s, w, p);
    if (script_is(s, "prepare")) {
        paxos_prepare(&w->p[p], script_has(s, "fast"), &w->sent[p]);
        deliver(s, w, p);
    }
    if (script_is(s, "read")) {
        paxos_read(&w->p[p], &w->sent[p]);
        deliver(s, w, p);
    }
    if (script_is(s, "propose") && w->p[p].phase != PAXOS_READY) script_print(s, "not ready\n");
    else if (script_is(s, "propose")) {
        ASSERT(w->value_count < ARRAY_COUNT(w->values));
        char *value = w->values[w->value_count++];
        snprintf(value, sizeof w->values[0], "%s", script_str(s, "value", ""));
        paxos_propose(&w->p[p], bytes_str(value), &w->sent[p]);
        deliver(s, w, p);
    }
    if (script_is(s, "learn"))
        for (unsigned m = 0; w->p[p].phase == PAXOS_READY && m < w->members; m++) {
            struct paxos_message learn, none;
            paxos_learn(&w->p[p], m, &learn);
            if (strchr(script_str(s, "to", "0123456789"), (int)('0' + m)) != NULL)
                (void)paxos_member_step(&w->r[m], &learn, &none);
        }
}

static void run(const char *path)
{
    static struct world w;
    struct buf diff = {0};
    bool ok = script_run(path, on_command, &w, &diff);
    if (diff.n > 0) fprintf(stderr, "%.*s", (int)diff.n, (const char *)diff.p);
    buf_deinit(&diff);
    assert_true(ok);
}

static void test_rounds(void **state) { run("testdata/paxos/rounds.txt"); }
static void test_quorums(void **state) { run("testdata/paxos/quorums.txt"); }

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rounds), cmocka_unit_test(test_quorums)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

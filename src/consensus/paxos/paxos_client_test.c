/* paxos_client_test.c - ops on one register from several nodes, over a network that loses, repeats and reorders.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The data is a list to which each write appends its number, unless that is refused by its condition. Nodes forget all at random;
 * then their op is tried again with the same id at another node, or asked about. Others are given up, and nobody knows what became of
 * them. At the end one read tells the history:
 *   1. a write that was done is in it once, at the place its result says; one that was said never to be applied is not;
 *   2. a read has all that was done before it began, nothing that began after it ended, and is a beginning of the history. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "consensus/paxos/paxos_client.h"

enum { MEMBERS_MAX = 5, NODES = 3, QUEUE_MAX = 64, OPS = 120, READS_MAX = OPS };

struct sent {
    bool request;
    uint8_t node, member;
    uint64_t proposer; /* of the node at that time */
    struct buf bytes;
};

struct write {
    enum paxos_end end;
    uint64_t begun, ended; /* steps; 0: not yet */
    uint8_t place;         /* in the list */
};
struct got {
    uint64_t begun, ended;
    uint8_t n, list[OPS];
};

static struct run {
    struct rng rng;
    unsigned members;
    struct paxos_quorums quorums;
    struct paxos_register r[MEMBERS_MAX];
    struct buf values[MEMBERS_MAX];
    struct paxos_client node[NODES];
    uint8_t op[NODES]; /* the write or read that the node is at; 0: none */
    uint64_t proposers, now;
    struct sent queue[QUEUE_MAX];
    unsigned queued, made;
    struct write writes[OPS + 1]; /* by number, from 1 */
    struct got reads[READS_MAX];
    unsigned read_count, read_of[NODES];
    const char *wrong;
} w;

/* Appends the number, unless the list ends with one that leaves the same rest. */
static bool append(void *ctx, struct bytes data, struct buf *out_data, struct buf *out_result)
{
    uint8_t number = (uint8_t)(uintptr_t)ctx;
    if (data.n != 0 && data.p[data.n - 1] % 5 == number % 5) return false;
    buf_put_bytes(out_data, data);
    buf_put_u8(out_data, number);
    buf_put_u8(out_result, (uint8_t)data.n);
    return true;
}

static uint64_t id_of(unsigned number) { return hash_u64(number); }

static void send(unsigned node, unsigned member, bool request, const struct paxos_message *m)
{
    if (rng_below(&w.rng, 20) == 0) return;
    unsigned at = w.queued < QUEUE_MAX ? w.queued++ : (unsigned)rng_below(&w.rng, QUEUE_MAX); /* one is lost */
    struct sent *s = &w.queue[at];
    s->request = request;
    s->node = (uint8_t)node;
    s->member = (uint8_t)member;
    s->proposer = w.node[node].proposer.id;
    buf_clear(&s->bytes);
    paxos_message_encode(m, &s->bytes);
}

static void end_read(unsigned node, const struct paxos_todo *t)
{
    struct got *g = &w.reads[w.read_of[node]];
    g->ended = w.now;
    g->n = (uint8_t)t->result.n;
    if (g->n != 0) memcpy(g->list, t->result.p, g->n);
}

static void act(unsigned node, const struct paxos_todo *t)
{
    struct paxos_client *c = &w.node[node];
    for (unsigned m = 0; m < w.members; m++) {
        struct paxos_message learn;
        if (t->learn) {
            paxos_learn(&c->proposer, m, &learn);
            send(node, m, true, &learn);
        }
        if (t->send) send(node, m, true, &t->message);
    }
    if (t->end == PAXOS_RUNNING) return;
    if (t->end == PAXOS_DATA_CORRUPT) w.wrong = "the register was not read";
    struct write *wr = &w.writes[w.op[node]];
    if (c->op.type == PAXOS_GET) end_read(node, t);
    else {
        wr->ended = w.now;
        wr->end = t->end;
        if (t->end == PAXOS_DONE) wr->place = t->result.p[0];
    }
    w.op[node] = 0;
}

static void restart(unsigned node, enum paxos_rounds rounds)
{
    paxos_client_deinit(&w.node[node]);
    paxos_client_init(&w.node[node], ++w.proposers, &w.quorums, rounds);
}

static void begin(unsigned node, struct paxos_op op, unsigned number)
{
    struct paxos_todo t;
    w.op[node] = (uint8_t)number;
    op.change = append;
    op.ctx = (void *)(uintptr_t)number;
    paxos_client_begin(&w.node[node], &op, node < w.members ? &w.r[node] : NULL, &t);
    act(node, &t);
}

static void begin_new(unsigned node)
{
    if (rng_below(&w.rng, 3) == 0 && w.read_count < READS_MAX) {
        w.read_of[node] = w.read_count;
        w.reads[w.read_count++].begun = w.now;
        begin(node, (struct paxos_op){.type = PAXOS_GET}, OPS);
    } else if (w.made < OPS - 1) {
        w.writes[++w.made].begun = w.now;
        begin(node, (struct paxos_op){.type = PAXOS_WRITE, .id = id_of(w.made)}, w.made);
    }
}

/* A node forgets all; its write goes on at another one that has nothing to do, or is asked about there. */
static void crash(unsigned node)
{
    struct paxos_op op = w.node[node].op;
    unsigned number = w.op[node], other = (node + 1) % NODES;
    w.op[node] = 0;
    restart(node, w.node[node].rounds);
    if (number == 0 || op.type == PAXOS_GET || w.op[other] != 0) return;
    if (op.again && rng_below(&w.rng, 2) == 0) op.type = PAXOS_ASK;
    begin(other, op, number);
}

/* Nobody waits for the op any more: its outcome is not known, and answers to it still come. */
static void give_up(unsigned node)
{
    paxos_client_rest(&w.node[node]);
    w.op[node] = 0;
}

static void deliver(void)
{
    if (w.queued == 0) return;
    unsigned at = (unsigned)rng_below(&w.rng, w.queued);
    struct sent s = w.queue[at];
    struct paxos_message m, answer;
    struct paxos_todo t;
    ASSERT(paxos_message_decode(buf_view(&s.bytes), &m));
    if (rng_below(&w.rng, 10) == 0) s.bytes = (struct buf){0}; /* it stays, and comes again */
    else w.queue[at] = w.queue[--w.queued], w.queue[w.queued] = (struct sent){0};
    if (s.request) {
        struct paxos_register *r = &w.r[s.member];
        (void)paxos_member_step(r, &m, &answer);
        if (r->value.n != 0 && r->value.p != w.values[s.member].p) {
            buf_clear(&w.values[s.member]);
            buf_put_bytes(&w.values[s.member], r->value);
            r->value = buf_view(&w.values[s.member]);
            if (answer.found.value.n != 0) answer.found.value = r->value;
        }
        if (answer.type != 0) send(s.node, s.member, false, &answer);
    } else if (s.proposer == w.node[s.node].proposer.id) {
        paxos_client_step(&w.node[s.node], s.member, &m, &t);
        act(s.node, &t);
    }
    if (s.bytes.p != NULL) memset(s.bytes.p, 0xa5, s.bytes.n); /* whoever has kept a part of it */
    buf_deinit(&s.bytes);
}

static void check_history(const uint8_t *list, size_t n)
{
    for (unsigned i = 1; i <= w.made; i++) {
        const uint8_t *at = memchr(list, (int)i, n);
        enum paxos_end e = w.writes[i].end;
        if (at != NULL && memchr(at + 1, (int)i, n - (size_t)(at + 1 - list)) != NULL)
            w.wrong = "a write was applied twice";
        if (e == PAXOS_DONE && (at == NULL || at - list != w.writes[i].place))
            w.wrong = "a write is not where it was said to be";
        if (e == PAXOS_REFUSED && at != NULL) w.wrong = "a write was applied that was said never to be";
    }
    for (unsigned i = 0; i < w.read_count; i++) {
        const struct got *g = &w.reads[i];
        if (g->ended == 0) continue;
        if (g->n > n || memcmp(g->list, list, g->n) != 0) w.wrong = "a read saw another history";
        for (unsigned j = 1; j <= w.made; j++) {
            bool there = memchr(g->list, (int)j, g->n) != NULL;
            const struct write *wr = &w.writes[j];
            if (!there && wr->end == PAXOS_DONE && wr->ended < g->begun) w.wrong = "a read was stale";
            if (there && wr->begun > g->ended) w.wrong = "a read saw the future";
        }
    }
}

static void finish(void)
{
    for (unsigned i = 0; i < NODES; i++) { /* nobody is told anything any more */
        restart(i, w.node[i].rounds);
        w.op[i] = 0;
    }
    for (unsigned tries = 0; tries < 10000 && (tries == 0 || w.op[0] != 0); tries++) {
        struct paxos_todo t;
        if (tries == 0) {
            w.read_of[0] = READS_MAX - 1;
            w.reads[READS_MAX - 1] = (struct got){0};
            begin(0, (struct paxos_op){.type = PAXOS_GET}, OPS);
        } else if (tries % 100 == 0) {
            paxos_client_again(&w.node[0], &t);
            act(0, &t);
        }
        deliver();
    }
    const struct got *last = &w.reads[READS_MAX - 1];
    if (w.op[0] != 0) w.wrong = "no read came to an end";
    else check_history(last->list, last->n);
}

static const char *run(uint64_t seed, size_t *out_applied)
{
    memset(&w, 0, sizeof w);
    rng_init(&w.rng, seed);
    w.members = seed % 2 != 0 ? 3 : 5;
    w.quorums = paxos_quorums_of((1u << w.members) - 1, 0);
    for (unsigned m = 0; m < w.members; m++) w.r[m] = paxos_register_new();
    for (unsigned i = 0; i < NODES; i++) restart(i, (enum paxos_rounds)(seed / 2 % 3));
    for (w.now = 1; w.now < 6000; w.now++) {
        unsigned node = (unsigned)rng_below(&w.rng, NODES);
        uint64_t what = rng_below(&w.rng, 1000);
        if (what < 2) crash(node);
        else if (what < 5) give_up(node);
        else if (what < 30 && w.op[node] == 0 && w.read_count < READS_MAX - 1) begin_new(node);
        else if (what < 40 && w.op[node] != 0) {
            struct paxos_todo t;
            paxos_client_again(&w.node[node], &t);
            act(node, &t);
        } else deliver();
    }
    finish();
    *out_applied += w.reads[READS_MAX - 1].n;
    for (unsigned i = 0; i < NODES; i++) paxos_client_deinit(&w.node[i]);
    for (unsigned m = 0; m < MEMBERS_MAX; m++) buf_deinit(&w.values[m]);
    for (unsigned i = 0; i < QUEUE_MAX; i++) buf_deinit(&w.queue[i].bytes);
    return w.wrong;
}

static void test_random(void **state)
{
    size_t applied = 0;
    for (uint64_t seed = 1; seed <= 600; seed++) {
        const char *wrong = run(seed, &applied);
        if (wrong != NULL) fail_msg("seed %" PRIu64 ": %s", seed, wrong);
    }
    print_message("%zu writes applied\n", applied);
    assert_true(applied > 600 * 10);
}

/* Round trips of a write from a node, if nothing is lost and nobody else is at it. */
static unsigned trips(struct paxos_client *c, unsigned local, uint8_t number)
{
    struct paxos_todo t, next;
    unsigned n = 0;
    const struct paxos_op op = {
        .type = PAXOS_WRITE, .id = id_of(number), .change = append, .ctx = (void *)(uintptr_t)number};
    paxos_client_begin(c, &op, &w.r[local], &t);
    while (t.send) {
        next = (struct paxos_todo){0};
        n++;
        for (unsigned m = 0; m < 3; m++) {
            struct paxos_message answer, learn;
            (void)paxos_member_step(&w.r[m], &t.message, &answer);
            buf_clear(&w.values[m]);
            buf_put_bytes(&w.values[m], w.r[m].value);
            w.r[m].value = answer.found.value = buf_view(&w.values[m]);
            if (next.send || next.end != PAXOS_RUNNING) continue;
            paxos_client_step(c, m, &answer, &next);
            for (unsigned to = 0; next.learn && to < 3; to++) {
                paxos_learn(&c->proposer, to, &learn);
                learn.has_value = false; /* all have it, or will by the same request */
                learn.value = (struct bytes){0};
                (void)paxos_member_step(&w.r[to], &learn, &answer);
            }
        }
        t = next;
    }
    assert_int_equal(t.end, PAXOS_DONE);
    return n;
}

static void test_round_trips(void **state)
{
    static const char *const names[] = {"classic", "stable", "fast"};
    static const unsigned expected[][3] = {{2, 2, 2}, {2, 1, 2}, {1, 1, 1}};
    for (unsigned rounds = 0; rounds < 3; rounds++) {
        memset(&w, 0, sizeof w);
        w.quorums = paxos_quorums_of(7, 0);
        for (unsigned m = 0; m < 3; m++) w.r[m] = paxos_register_new();
        for (unsigned i = 0; i < 2; i++) restart(i, (enum paxos_rounds)rounds);
        unsigned first = trips(&w.node[0], 0, 1), second = trips(&w.node[0], 0, 2), other = trips(&w.node[1], 1, 3);
        print_message("%-8s first write %u, the next %u, from another node %u\n", names[rounds], first, second, other);
        assert_int_equal(first, expected[rounds][0]);
        assert_int_equal(second, expected[rounds][1]);
        assert_int_equal(other, expected[rounds][2]);
        for (unsigned i = 0; i < 2; i++) paxos_client_deinit(&w.node[i]);
        for (unsigned m = 0; m < 3; m++) buf_deinit(&w.values[m]);
    }
}

static void test_mutations(void **state)
{
    static const char *const names[] = {"paxos_outcomes_ignored", "paxos_asked_not_settled"};
#ifndef CAIRN_MUTATIONS
    skip();
#endif
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        size_t applied = 0;
        uint64_t seed = 1;
        mutation_set(names[i]);
        const char *wrong = NULL;
        for (; seed <= 600 && wrong == NULL; seed++) wrong = run(seed, &applied);
        mutation_set(NULL);
        print_message("%s: %s\n", names[i], wrong != NULL ? wrong : "NOT CAUGHT");
        assert_non_null(wrong);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_random), cmocka_unit_test(test_round_trips),
                                       cmocka_unit_test(test_mutations)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

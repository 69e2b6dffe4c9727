/* sim_history_test.c - the checker passes what could have happened, and catches what could not.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/status.h"
#include "sim/check/linearize.h"

#define N CELL_ABSENT

struct row {
    uint8_t op, outcome;
    int64_t arg, a, b;
    uint64_t from, to;
};

static bool check(const struct row *rows, size_t count)
{
    struct history h = {0};
    FILE *out = fopen("/dev/null", "w");
    for (size_t i = 0; i < count; i++) {
        struct sim_record r = {
            .process = (uint32_t)i, .op = rows[i].op, .arg = rows[i].arg, .invoke_ns = rows[i].from, .a = rows[i].a};
        size_t at = history_begin(&h, &r);
        history_end(&h, at, rows[i].outcome, rows[i].a, rows[i].b, rows[i].to);
    }
    struct history_sum sum = {0};
    bool ok = history_check(&h, &sum, out);
    assert_int_equal(sum.given_up, 0);
    fclose(out);
    history_deinit(&h);
    return ok;
}

static void test_histories(void **state)
{
    static const struct {
        const char *name;
        bool ok;
        struct row rows[6];
    } cases[] = {
        {"read after write", true, {{SIM_WRITE, SIM_OK, 1, N, N, 1, 2}, {SIM_READ, SIM_OK, 0, 1, N, 3, 4}}},
        {"stale read", false, {{SIM_WRITE, SIM_OK, 1, N, N, 1, 2}, {SIM_READ, SIM_OK, 0, N, N, 3, 4}}},
        {"read beside a write sees either",
         true,
         {{SIM_WRITE, SIM_OK, 1, N, N, 1, 9}, {SIM_READ, SIM_OK, 0, N, N, 3, 4}, {SIM_READ, SIM_OK, 0, 1, N, 5, 6}}},
        {"but not back again",
         false,
         {{SIM_WRITE, SIM_OK, 1, N, N, 1, 9}, {SIM_READ, SIM_OK, 0, 1, N, 3, 4}, {SIM_READ, SIM_OK, 0, N, N, 5, 6}}},
        {"lost write",
         false,
         {{SIM_WRITE, SIM_OK, 1, N, N, 1, 2}, {SIM_WRITE, SIM_OK, 2, N, N, 3, 4}, {SIM_READ, SIM_OK, 0, 1, N, 5, 6}}},
        {"applied twice", false, {{SIM_INCR, SIM_OK, 0, 1, N, 1, 2}, {SIM_INCR, SIM_OK, 0, 3, N, 3, 4}}},
        {"unknown may have happened",
         true,
         {{SIM_INCR, SIM_UNKNOWN, 0, N, N, 1, 2}, {SIM_INCR, SIM_OK, 0, 2, N, 3, 4}}},
        {"unknown may not have happened",
         true,
         {{SIM_INCR, SIM_UNKNOWN, 0, N, N, 1, 2}, {SIM_INCR, SIM_OK, 0, 1, N, 3, 4}}},
        {"unknown may happen late",
         true,
         {{SIM_INCR, SIM_UNKNOWN, 0, N, N, 1, 2},
          {SIM_READ, SIM_OK, 0, N, N, 3, 4},
          {SIM_READ, SIM_OK, 0, 1, N, 5, 6}}},
        {"unknown happens once", false, {{SIM_INCR, SIM_UNKNOWN, 0, N, N, 1, 2}, {SIM_READ, SIM_OK, 0, 2, N, 3, 4}}},
        {"failed must not happen", false, {{SIM_WRITE, SIM_FAILED, 7, N, N, 1, 2}, {SIM_READ, SIM_OK, 0, 7, N, 3, 4}}},
        {"compare and set",
         true,
         {{SIM_WRITE, SIM_OK, 1, N, N, 1, 2}, {SIM_CAS, SIM_OK, 5, 1, N, 3, 4}, {SIM_READ, SIM_OK, 0, 5, N, 5, 6}}},
        {"two from one value",
         false,
         {{SIM_WRITE, SIM_OK, 1, N, N, 1, 2}, {SIM_CAS, SIM_OK, 5, 1, N, 3, 6}, {SIM_CAS, SIM_OK, 6, 1, N, 3, 6}}},
        {"transaction is whole", false, {{SIM_BOTH, SIM_OK, 0, 1, 1, 1, 4}, {SIM_READ_BOTH, SIM_OK, 0, 1, N, 2, 3}}},
        {"expired",
         true,
         {{SIM_WRITE_TTL, SIM_OK, 1, N, N, 1, 2},
          {SIM_READ, SIM_OK, 0, 1, N, 3, 4},
          {SIM_READ, SIM_OK, 0, N, N, 5, 6}}},
        {"and came back",
         false,
         {{SIM_WRITE_TTL, SIM_OK, 1, N, N, 1, 2},
          {SIM_READ, SIM_OK, 0, N, N, 3, 4},
          {SIM_READ, SIM_OK, 0, 1, N, 5, 6}}},
        {"a plain write does not expire",
         false,
         {{SIM_WRITE_TTL, SIM_OK, 1, N, N, 1, 2},
          {SIM_WRITE, SIM_OK, 2, N, N, 3, 4},
          {SIM_READ, SIM_OK, 0, N, N, 5, 6}}},
        {"a renamed cell may vanish where it went",
         true,
         {{SIM_WRITE_TTL, SIM_OK, 1, N, N, 1, 2},
          {SIM_RENAME, SIM_OK, 0, 1, N, 3, 4},
          {SIM_READ_BOTH, SIM_OK, 0, N, 1, 5, 6},
          {SIM_READ_BOTH, SIM_OK, 0, N, N, 7, 8}}},
        {"and does not come back either",
         false,
         {{SIM_WRITE_TTL, SIM_OK, 1, N, N, 1, 2},
          {SIM_RENAME, SIM_OK, 0, 1, N, 3, 4},
          {SIM_READ_BOTH, SIM_OK, 0, N, N, 5, 6},
          {SIM_READ_BOTH, SIM_OK, 0, N, 1, 7, 8}}},
        {"nothing to rename", true, {{SIM_RENAME, SIM_OK, 0, 0, N, 1, 2}, {SIM_READ_BOTH, SIM_OK, 0, N, N, 3, 4}}},
        {"a rename leaves nothing behind",
         false,
         {{SIM_WRITE, SIM_OK, 1, N, N, 1, 2},
          {SIM_RENAME, SIM_OK, 0, 1, N, 3, 4},
          {SIM_READ_BOTH, SIM_OK, 0, 1, 1, 5, 6}}},
        {"a copy does",
         true,
         {{SIM_WRITE, SIM_OK, 1, N, N, 1, 2},
          {SIM_COPY, SIM_OK, 0, 1, N, 3, 4},
          {SIM_READ_BOTH, SIM_OK, 0, 1, 1, 5, 6}}},
        {"two that were both the first",
         false,
         {{SIM_SET_NX, SIM_OK, 1, 1, N, 1, 4}, {SIM_SET_NX, SIM_OK, 2, 1, N, 1, 4}}},
        {"only if there",
         true,
         {{SIM_SET_XX, SIM_OK, 1, 0, N, 1, 2},
          {SIM_SET_NX_GET, SIM_OK, 2, N, N, 3, 4},
          {SIM_SET_XX, SIM_OK, 3, 1, N, 5, 6},
          {SIM_INCR_FLOAT, SIM_OK, 0, 6, N, 7, 8}}},
        {"appended twice",
         false,
         {{SIM_LONG_WRITE, SIM_OK, 7, N, 12, 1, 2},
          {SIM_LONG_APPEND, SIM_UNKNOWN, 0, N, N, 3, 4},
          {SIM_LONG_BOTH, SIM_OK, 0, 7, 2012, 5, 6}}},
        {"appended once",
         true,
         {{SIM_LONG_WRITE, SIM_OK, 7, N, 12, 1, 2},
          {SIM_LONG_APPEND, SIM_UNKNOWN, 0, N, N, 3, 4},
          {SIM_LONG_BOTH, SIM_OK, 0, 7, 1012, 5, 6}}},
        {"deleted",
         true,
         {{SIM_WRITE, SIM_OK, 1, N, N, 1, 2},
          {SIM_DELETE, SIM_OK, 0, 1, N, 3, 4},
          {SIM_DELETE, SIM_OK, 0, 0, N, 5, 6}}},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        size_t n = 0;
        while (n < 6 && cases[i].rows[n].to != 0) n++;
        if (check(cases[i].rows, n) != cases[i].ok) fail_msg("%s", cases[i].name);
    }
}

/* ---- against the dumb way ---- */

/* Tries every order; a cell may vanish before each op. */
static bool any_order(const struct sim_record *const *ops, size_t count, uint32_t done, struct sim_cells cells)
{
    uint64_t earliest = UINT64_MAX;
    bool all = true;
    for (size_t i = 0; i < count; i++) {
        if ((done >> i & 1) || ops[i]->outcome != SIM_OK) continue;
        all = false;
        earliest = ops[i]->return_ns < earliest ? ops[i]->return_ns : earliest;
    }
    if (all) return true;
    for (unsigned vanished = 0; vanished < 4; vanished++) {
        if (((vanished & 1) && !cells.may_vanish) || ((vanished & 2) && !cells.b_may_vanish)) continue;
        for (size_t i = 0; i < count; i++) {
            struct sim_cells next = cells;
            if (vanished & 1) next.a = CELL_ABSENT;
            if (vanished & 2) next.b = CELL_ABSENT;
            if (vanished & 1) next.may_vanish = false;
            if (vanished & 2) next.b_may_vanish = false;
            if ((done >> i & 1) || ops[i]->invoke_ns > earliest || !sim_apply(ops[i], &next)) continue;
            if (any_order(ops, count, done | 1u << i, next)) return true;
        }
    }
    return false;
}

static int64_t told_a(const struct sim_record *r, const struct sim_cells *was, const struct sim_cells *is)
{
    switch ((enum sim_op)r->op) {
    case SIM_SET_NX: return was->a == N;
    case SIM_SET_XX:
    case SIM_RENAME:
    case SIM_COPY:
    case SIM_DELETE: return was->a != N;
    case SIM_LONG_DELETE: return was->b != N;
    case SIM_CLEAR: return was->a != N || was->b != N;
    case SIM_SET_NX_GET:
    case SIM_GETSET:
    case SIM_CAS: return was->a;
    default: return is->a;
    }
}

/* What `clients` clients could have seen of one object: each op takes effect at a moment of its own within its time, or, if its
 * outcome is unknown, at any later one or never. Answers are those of that order. */
struct made {
    struct sim_record *r;
    uint64_t *at_ns;
    size_t count;
};

static int by_invoke(const void *x, const void *y)
{
    const struct sim_record *a = *(const struct sim_record *const *)x, *b = *(const struct sim_record *const *)y;
    return a->invoke_ns != b->invoke_ns ? (a->invoke_ns < b->invoke_ns ? -1 : 1) : (a > b) - (a < b);
}

static void make_history(struct rng *rng, struct made *m, size_t count, unsigned clients, unsigned unknown_one_in,
                         unsigned kind)
{
    static const uint8_t ops[3][12] = {{SIM_READ, SIM_WRITE, SIM_WRITE_TTL, SIM_INCR, SIM_DELETE, SIM_GETSET, SIM_CAS,
                                        SIM_BOTH, SIM_READ_BOTH, SIM_SET_NX, SIM_RENAME, SIM_COPY},
                                       {SIM_READ, SIM_READ, SIM_WRITE, SIM_INCR, SIM_INCR_FLOAT, SIM_DELETE, SIM_BOTH,
                                        SIM_READ_BOTH, SIM_SET_NX, SIM_CLEAR, SIM_SET_XX, SIM_SET_NX_GET},
                                       {SIM_LONG_WRITE, SIM_LONG_PIECE, SIM_LONG_SET, SIM_LONG_APPEND, SIM_LONG_FAR,
                                        SIM_LONG_DELETE, SIM_LONG_READ, SIM_LONG_READ, SIM_LONG_BOTH, SIM_LONG_BOTH,
                                        SIM_LONG_APPEND, SIM_LONG_READ}};
    uint64_t free_ns[16] = {0};
    m->r = mem_zalloc(count * sizeof *m->r);
    m->at_ns = mem_zalloc(count * sizeof *m->at_ns);
    m->count = count;
    for (size_t i = 0; i < count; i++) {
        unsigned p = (unsigned)rng_below(rng, clients);
        struct sim_record *r = &m->r[i];
        *r = (struct sim_record){.process = p, .op = ops[kind][rng_below(rng, 12)], .arg = (int64_t)(i + 1) * 1000};
        r->invoke_ns = free_ns[p] + 1 + rng_below(rng, 20);
        r->return_ns = r->invoke_ns + 1 + rng_below(rng, 50);
        free_ns[p] = r->return_ns;
        r->outcome = rng_below(rng, unknown_one_in) == 0 ? SIM_UNKNOWN : SIM_OK;
        m->at_ns[i] = rng_between(rng, r->invoke_ns, r->return_ns);
        if (r->outcome == SIM_OK) continue;
        m->at_ns[i] = rng_chance(rng, 2) ? UINT64_MAX : r->invoke_ns + rng_below(rng, 400);
    }
    struct sim_cells cells = {N, N, false, false};
    uint64_t now_ns = 0;
    for (;;) {
        size_t next = SIZE_MAX;
        for (size_t i = 0; i < count; i++)
            if (m->at_ns[i] != 0 && m->at_ns[i] != UINT64_MAX && (next == SIZE_MAX || m->at_ns[i] < m->at_ns[next]))
                next = i;
        if (next == SIZE_MAX) break;
        ASSERT(m->at_ns[next] >= now_ns);
        now_ns = m->at_ns[next];
        struct sim_record *r = &m->r[next], free_of_answers = *r;
        struct sim_cells was = cells;
        if (cells.may_vanish && rng_chance(rng, 4)) was.a = N, was.may_vanish = false;
        cells = was;
        if (r->op == SIM_CAS) free_of_answers.a = r->a = was.a;
        free_of_answers.outcome = SIM_UNKNOWN;
        sim_apply(&free_of_answers, &cells);
        r->a = told_a(r, &was, &cells);
        r->b = cells.b;
        m->at_ns[next] = 0;
    }
    for (size_t i = 0; i < count; i++)
        if (m->at_ns[i] == UINT64_MAX) m->r[i].a = m->r[i].b = N;
}

static size_t sorted_ops(const struct made *m, const struct sim_record **out)
{
    size_t n = 0;
    for (size_t i = 0; i < m->count; i++)
        if (m->r[i].outcome == SIM_OK || !sim_op_reads((enum sim_op)m->r[i].op)) out[n++] = &m->r[i];
    qsort(out, n, sizeof *out, by_invoke);
    return n;
}

static void free_made(struct made *m)
{
    mem_free(m->r);
    mem_free(m->at_ns);
}

/* Some of the answers are wrong in half of them. */
static void test_as_the_dumb_way(void **state)
{
    struct rng rng;
    unsigned right = 0, wrong = 0;
    rng_init(&rng, 7);
    for (unsigned i = 0; i < 60000; i++) {
        struct made m;
        const struct sim_record *ops[8];
        make_history(&rng, &m, 2 + rng_below(&rng, 7), 1 + (unsigned)rng_below(&rng, 4), 3, i % 3);
        if (rng_chance(&rng, 2)) {
            struct sim_record *r = &m.r[rng_below(&rng, m.count)], *other = &m.r[rng_below(&rng, m.count)];
            int64_t a = r->a;
            r->a = other->a;
            other->a = a;
            if (rng_chance(&rng, 3)) r->b = other->b;
        }
        size_t n = sorted_ops(&m, ops);
        struct linearize_result found;
        bool ok = any_order(ops, n, 0, (struct sim_cells){N, N, false, false});
        linearize(ops, n, LINEARIZE_STEPS_MAX, &found);
        if (found.ok != ok || found.gave_up)
            fail_msg("history %u: %s, and the dumb way says %s", i, found.ok ? "can be" : "can't be",
                     ok ? "can be" : "can't be");
        right += ok;
        wrong += !ok;
        free_made(&m);
    }
    assert_true(right > 10000);
    assert_true(wrong > 10000);
}

/* Long histories with many unknown outcomes, as a cluster without a leader leaves them, are decided: those that are right, and
 * those in which one read saw what was overwritten long before. */
static void test_many_unknown(void **state)
{
    enum { OPS = 120 };
    struct rng rng;
    unsigned caught = 0, asked = 0;
    uint64_t most = 0;
    rng_init(&rng, 11);
    for (unsigned i = 0; i < 300; i++) {
        struct made m;
        const struct sim_record *ops[OPS];
        struct linearize_result found;
        make_history(&rng, &m, OPS, 5, 8 + i % 8, i % 3);
        size_t n = sorted_ops(&m, ops);
        linearize(ops, n, LINEARIZE_STEPS_MAX, &found);
        if (!found.ok || found.gave_up) fail_msg("history %u: %s", i, found.gave_up ? "gave up" : "not found");
        most = found.steps > most ? found.steps : most;
        const struct sim_record *read = NULL, *early = NULL;
        for (size_t k = 0; k < n; k++) {
            const struct sim_record *r = ops[k];
            bool reads = r->outcome == SIM_OK && (r->op == SIM_READ || r->op == SIM_LONG_READ) && r->a != N;
            if (reads && early == NULL) early = r;
            if (reads && early != NULL && r->invoke_ns > early->return_ns + 150 && r->a / 1000 != early->a / 1000)
                read = r;
        }
        if (read != NULL) {
            ((struct sim_record *)read)->a = early->a;
            linearize(ops, n, LINEARIZE_STEPS_MAX, &found);
            asked++;
            caught += !found.ok;
            assert_false(found.gave_up);
        }
        free_made(&m);
    }
    print_message("at most %llu steps; %u of %u stale reads can't be explained\n", (unsigned long long)most, caught,
                  asked);
    assert_true(asked > 150);
    assert_true(caught > asked * 9 / 10); /* the others may be by an increment, or by a write of unknown outcome */
}

/* Seed 134 once: two dozen operations of unknown outcome, of which four are enough to explain what was seen after. */
static void test_after_an_outage(void **state)
{
    static const struct row rows[] = {{SIM_INCR, SIM_UNKNOWN, 0, N, N, 1, 8},
                                      {SIM_BOTH, SIM_UNKNOWN, 0, N, N, 2, 9},
                                      {SIM_WRITE, SIM_UNKNOWN, 972000, N, N, 3, 11},
                                      {SIM_GETSET, SIM_UNKNOWN, 980000, N, N, 4, 12},
                                      {SIM_WRITE_TTL, SIM_UNKNOWN, 989000, N, N, 5, 13},
                                      {SIM_SET_NX, SIM_UNKNOWN, 990000, N, N, 6, 14},
                                      {SIM_RENAME, SIM_UNKNOWN, 0, N, N, 7, 16},
                                      {SIM_WRITE_TTL, SIM_UNKNOWN, 1003000, N, N, 10, 21},
                                      {SIM_WRITE, SIM_UNKNOWN, 1017000, N, N, 15, 22},
                                      {SIM_SET_NX_GET, SIM_UNKNOWN, 1041000, N, N, 17, 19},
                                      {SIM_BOTH, SIM_UNKNOWN, 0, N, N, 18, 24},
                                      {SIM_DELETE, SIM_UNKNOWN, 0, N, N, 20, 26},
                                      {SIM_INCR_FLOAT, SIM_UNKNOWN, 0, N, N, 23, 27},
                                      {SIM_RENAME, SIM_UNKNOWN, 0, N, N, 25, 28},
                                      {SIM_INCR, SIM_UNKNOWN, 0, N, N, 29, 32},
                                      {SIM_DELETE, SIM_UNKNOWN, 0, N, N, 30, 33},
                                      {SIM_WRITE_TTL, SIM_UNKNOWN, 1137000, N, N, 31, 34},
                                      {SIM_INCR_FLOAT, SIM_UNKNOWN, 0, N, N, 35, 38},
                                      {SIM_INCR, SIM_UNKNOWN, 0, N, N, 36, 37},
                                      {SIM_INCR, SIM_UNKNOWN, 0, N, N, 39, 45},
                                      {SIM_RENAME, SIM_UNKNOWN, 0, N, N, 40, 46},
                                      {SIM_WRITE_TTL, SIM_UNKNOWN, 1216000, N, N, 41, 48},
                                      {SIM_BOTH, SIM_UNKNOWN, 0, N, N, 42, 51},
                                      {SIM_INCR, SIM_UNKNOWN, 0, N, N, 43, 53},
                                      {SIM_WRITE_TTL, SIM_OK, 1251000, N, N, 44, 57},
                                      {SIM_INCR, SIM_OK, 0, 3, N, 47, 66},
                                      {SIM_WRITE_TTL, SIM_OK, 1265000, N, N, 49, 60},
                                      {SIM_INCR, SIM_OK, 0, 1216002, N, 50, 56},
                                      {SIM_DELETE, SIM_OK, 0, 1, N, 52, 63},
                                      {SIM_READ_BOTH, SIM_OK, 0, N, N, 54, 55},
                                      {SIM_INCR_FLOAT, SIM_OK, 0, 1251003, N, 58, 59},
                                      {SIM_READ, SIM_OK, 0, 1265000, N, 61, 62},
                                      {SIM_INCR, SIM_OK, 0, 2, N, 64, 65},
                                      {SIM_READ, SIM_OK, 0, N, N, 67, 68},
                                      {SIM_INCR, SIM_OK, 0, 1, N, 69, 70},
                                      {SIM_READ_BOTH, SIM_OK, 0, 1, 3, 71, 72},
                                      {SIM_INCR, SIM_OK, 0, 2, N, 73, 74},
                                      {SIM_INCR, SIM_OK, 0, 1, N, 75, 78},
                                      {SIM_DELETE, SIM_OK, 0, 1, N, 76, 77},
                                      {SIM_READ, SIM_OK, 0, 1, N, 79, 81},
                                      {SIM_READ, SIM_OK, 0, 1, N, 80, 82},
                                      {SIM_RENAME, SIM_OK, 0, 1, N, 83, 84},
                                      {SIM_READ, SIM_OK, 0, N, N, 85, 86},
                                      {SIM_READ_BOTH, SIM_OK, 0, N, 1, 87, 88},
                                      {SIM_INCR, SIM_OK, 0, 1, N, 89, 93},
                                      {SIM_READ, SIM_OK, 0, N, N, 90, 92},
                                      {SIM_BOTH, SIM_OK, 0, 2, 2, 91, 94},
                                      {SIM_WRITE, SIM_OK, 1428000, N, N, 95, 96},
                                      {SIM_READ_BOTH, SIM_OK, 0, 1428000, 2, 97, 98}};
    assert_true(check(rows, ARRAY_COUNT(rows)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_histories), cmocka_unit_test(test_as_the_dumb_way),
                                       cmocka_unit_test(test_many_unknown), cmocka_unit_test(test_after_an_outage)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

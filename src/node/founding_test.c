/* founding_test.c - which answers let a node found a cluster, and when a lone founder stops.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/founding.h"

/* An answer is two characters: the directory, of which 'a' is the founder's own, and the state. A capital state lists the founder. */
static enum founding_step hear(struct founding *f, size_t entry, const char *word)
{
    static const char states[] = "emuxEMUX";
    if (word[0] == '-') return founding_hear(f, entry, NULL);
    size_t state = (size_t)(strchr(states, word[1]) - states);
    struct founding_answer sent = {state % 4, state >= 4, {(uint8_t)word[0]}}, received;
    struct buf body = {0};
    founding_answer_encode(&sent, &body);
    assert_true(founding_answer_decode(buf_view(&body), &received));
    buf_deinit(&body);
    return founding_hear(f, entry, &received);
}

static void test_answers(void **state)
{
    static const struct {
        size_t count;
        const char *answers;
        enum founding_obstacle obstacle;
        size_t at;
    } cases[] = {
        {3, "au be ce au be ce", OBSTACLE_NONE},
        {2, "bE cE bE cE", OBSTACLE_NONE},
        {2, "bE ce", OBSTACLE_NOT_LISTED},
        {3, "au be --", OBSTACLE_SILENT, 2},
        {3, "au be ce au -- ce", OBSTACLE_SILENT, 1},
        {3, "au bu ce", OBSTACLE_OTHER_INIT, 1},
        {3, "au -- cm", OBSTACLE_MEMBER, 2},
        {3, "au bm --", OBSTACLE_MEMBER, 1},
        {3, "au be ce au bm ce", OBSTACLE_MEMBER, 1},
        {3, "au be ce au be de", OBSTACLE_CHANGED, 2},
        {3, "ax be ce", OBSTACLE_EXPECTED, 0},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct founding f;
        size_t answers = (strlen(cases[i].answers) + 1) / 3;
        founding_init(&f, (const uint8_t[16]){'a'}, cases[i].count);
        for (size_t k = 0; k < answers; k++) {
            enum founding_step last = cases[i].obstacle == OBSTACLE_NONE ? FOUNDING_GO : FOUNDING_REFUSE;
            enum founding_step earlier = k + 1 == cases[i].count ? FOUNDING_ASK_AGAIN : FOUNDING_WAIT;
            if (hear(&f, k % cases[i].count, cases[i].answers + 3 * k) != (k + 1 == answers ? last : earlier))
                fail_msg("'%s', answer %zu", cases[i].answers, k);
        }
        assert_int_equal(f.obstacle, cases[i].obstacle);
        assert_int_equal(f.obstacle_at, cases[i].at);
    }
}

static void test_a_mistaken_founder(void **state)
{
    assert_true(founding_was_mistaken(5, 5 + FOUNDING_DOUBT_NS - 1, false));
    assert_false(founding_was_mistaken(5, 5 + FOUNDING_DOUBT_NS, false));
    assert_false(founding_was_mistaken(5, 6, true));
    assert_false(founding_was_mistaken(0, 6, false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_answers), cmocka_unit_test(test_a_mistaken_founder)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

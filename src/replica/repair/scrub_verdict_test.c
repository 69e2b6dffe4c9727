/* scrub_verdict_test.c - whose rows are right, for a table of reports.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/status.h"
#include "replica/repair/scrub_verdict.h"

/* A report is a letter for its rows, which is small for a copy, and a sign for its count of keys: + fits, - is off, ? is unknown. */
static const struct {
    const char *reports;
    unsigned members;
    char right;
    bool confirms;
} cases[] = {
    {"A+A+B+", 3, 'A', true},
    {"A?A?B?", 3, 'A', true},
    {"A+a+a+", 3, 'A', true},
    {"A-A-A-", 3, 'A', true},
    {"A-A-B+", 3, 'A', true},
    {"A+a+A+B+", 5, 'A', true},
    {"A+a+", 3, 'A', false}, /* the silent member may be the sound one */
    {"A-a-B+", 3, 'B', false},
    {"A+a+B-", 3, 'A', false},
    {"A-B+", 2, 'B', false},
    {"A+a+B+", 3},
    {"A+a+b+", 3},
    {"A+a+a+B+B+", 5},
    {"A+A+B+", 5},
    {"A-B?", 3},
    {"A?B+", 3},
    {"A-B+C+", 3},
};

static void test_cases(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct scrub_report reports[5] = {0};
        size_t count = 0;
        for (const char *at = cases[i].reports; *at != 0; at += 2, count++) {
            reports[count].hash = (uint64_t)toupper(at[0]);
            if (islower(at[0])) reports[count].flags |= SCRUB_IS_COPY;
            if (at[1] != '?') reports[count].flags |= at[1] == '+' ? SCRUB_COUNT_FITS : SCRUB_COUNT_IS_OFF;
        }
        struct scrub_verdict verdict = scrub_verdict(reports, count, cases[i].members);
        uint64_t right = verdict.right != NULL ? verdict.right->hash : 0;
        if (right != (uint64_t)cases[i].right || verdict.confirms != cases[i].confirms)
            fail_msg("%s", cases[i].reports);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_cases)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

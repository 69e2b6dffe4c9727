/* alert_rules_test.c - one fault raises one alert, whatever follows from it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/alert/rules.h"

#define BIT(name) ALERT_BIT(ALERT_##name)

static void one_fault_raises_one_alert(void **state)
{
    static const struct {
        uint64_t second, third; /* the faults of these nodes */
        size_t without_majority, short_of_replicas;
        bool lost_writes;
        enum alert_kind expected;
    } cases[] = {
        {0, BIT(NODE_DOWN) | BIT(REPLICA_LAGGING) | BIT(DISK_SLOW), 0, 4, true, ALERT_NODE_DOWN},
        {BIT(NODE_DOWN), BIT(NODE_DOWN), 4, 4, false, ALERT_MAJORITY_LOST},
        {0, BIT(DISK_DAMAGED) | BIT(REPLICA_DIVERGED) | BIT(REPLICA_LAGGING), 0, 1, false, ALERT_DISK_DAMAGED},
        {0, BIT(DISK_FILLING) | BIT(DISK_SLOW) | BIT(REPLICA_LAGGING), 0, 0, false, ALERT_DISK_FILLING},
        {0, BIT(DISK_FILLING) | BIT(DISK_LOW) | BIT(DISK_RUNNING_OUT), 0, 0, false, ALERT_DISK_FILLING},
        {0, BIT(DISK_LOW) | BIT(DISK_RUNNING_OUT), 0, 0, false, ALERT_DISK_RUNNING_OUT},
        {0, BIT(DISK_SLOW) | BIT(REPLICA_LAGGING), 0, 0, false, ALERT_DISK_SLOW},
        {0, BIT(CLOCK_OFF) | BIT(CERTIFICATE_EXPIRING), 0, 0, false, ALERT_CLOCK_OFF},
        {0, BIT(REPLICA_DIVERGED) | BIT(REPLICA_LAGGING), 0, 0, false, ALERT_REPLICA_DIVERGED},
        {0, BIT(REPLICA_LAGGING), 0, 0, false, ALERT_REPLICA_LAGGING},
        {0, BIT(DISK_SLOW) | ALERT_BIT(63), 0, 0, false, ALERT_DISK_SLOW}, /* a kind of a later release */
        {0, 0, 0, 0, true, ALERT_ASYNCHRONOUS_LOSS},
        {0, 0, 0, 2, false, ALERT_TOO_FEW_REPLICAS},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct node_facts nodes[] = {{1, 0}, {2, cases[i].second}, {3, cases[i].third}};
        struct buf findings = {0};
        struct finding finding;
        alert_evaluate(&(struct cluster_facts){nodes, 3, cases[i].without_majority, cases[i].short_of_replicas,
                                               cases[i].lost_writes},
                       &findings);
        assert_int_equal(findings.n, sizeof finding);
        memcpy(&finding, findings.p, sizeof finding);
        assert_int_equal(finding.kind, cases[i].expected);
        buf_deinit(&findings);
    }
}

static void unrelated_faults_stay_apart(void **state)
{
    struct node_facts nodes[] = {{1, BIT(HOT_KEY) | BIT(DISK_SLOW)}, {2, BIT(REPLICA_LAGGING)}, {3, BIT(NODE_DOWN)}};
    struct buf findings = {0};
    alert_evaluate(&(struct cluster_facts){nodes, 3, .jobs_failing = true}, &findings);
    assert_int_equal(findings.n, 5 * sizeof(struct finding));
    buf_deinit(&findings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_fault_raises_one_alert),
                                       cmocka_unit_test(unrelated_faults_stay_apart)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

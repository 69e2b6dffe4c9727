/* readiness_test.c - node 2 is ready, until one fact of its page or of the leader's is changed.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cli/cluster/readiness.h"

static const char pages[] =
    "[{'replicas':[{'partition':7,'replica':1,'role':'leader','leader_node':1,'commit':50,"
    "               'followers':[{'node':2,'role':'voter','in_sync':true}]}]},"
    " {'node':2,'health':{'ready':true},'files':{'checked_percent':100,'degraded':0,'misplaced':0},"
    "  'nodes':[{'id':2,'address':'b:1'},{'id':3,'address':'c:1','replaced':true}],"
    "  'partitions':[{'id':7,'replicas':[{'node':2,'role':'voter'}]},{'id':8,'voters':3,'voters_wanted':3}],"
    "  'replicas':[{'applied':50,'partition':7}]}]";

static void expect(const char *from, const char *to, const char *reason)
{
    char changed[sizeof pages + 100];
    const char *at = strstr(pages, from);
    ASSERT(at != NULL);
    snprintf(changed, sizeof changed, "%.*s%s%s", (int)(at - pages), pages, to, at + strlen(from));
    for (char *quote = changed; (quote = strchr(quote, '\'')) != NULL;) *quote = '"';
    json_t *both = json_loads(changed, 0, NULL);
    assert_non_null(both);
    struct asked leader = {.id = 1, .status = json_array_get(both, 0)};
    struct cluster earlier = {.nodes = &leader, .count = 1};
    struct error err = {0};
    index_copies(&earlier);
    assert_int_equal(readiness_check(&earlier, json_array_get(both, 1), &err), reason[0] != 0 ? ST_NOT_READY : ST_OK);
    assert_non_null(strstr(err.text, reason));
    forget_copies(&earlier);
    json_decref(both);
}

static void test_ready(void **state)
{
    expect("", "", "");
    expect("'applied':50", "'applied':60", "");
    expect("'degraded':0", "'degraded':4", "");   /* another node is down, and nothing can be repaired */
    expect("'misplaced':0", "'misplaced':4", ""); /* only for balance */
}

static void test_not_ready(void **state)
{
    expect("'ready':true", "'reason':'stopping'", "stopping");
    expect("'applied':50", "'applied':49", "7 has writes");
    expect("'applied':50", "'applied':50,'suspect':true", "7 has writes");
    expect("{'applied':50,'partition':7}", "", "7 has writes");
    expect("'id':7", "'id':7,'joins':true", "7 has writes");
    expect("'leader'", "'candidate'", "7 has no leader");
    expect("'voter'", "'learner'", "7 does not count");
    expect("'in_sync':true", "'in_sync':false", "7 does not count");
    expect("'voters':3", "'voters':2", "8 has too few");
    expect("100", "99", "being checked");
    expect("'id':2", "'id':4", "does not list it");
    expect("c:1", "b:1", "replaces node 3");
    expect("0,'misplaced':0", "1,'misplaced':1", "being repaired");
}

static void test_move_between_stores(void **state)
{
    expect("'replicas':[{'node':2,'role':'voter'}]", "'replicas':[{'node':2},{'node':2,'role':'voter'}],'joins':true",
           "7 has writes");
    expect("'followers':[", "'followers':[{'node':2,'role':'leaving voter'},", "");
    expect("'partition':7}]", "'partition':7},{'applied':0,'partition':7}]", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ready), cmocka_unit_test(test_not_ready),
                                       cmocka_unit_test(test_move_between_stores)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* script_groups_test.c - the quick scripts of many connections share a transaction, and none fails or runs twice for another's sake.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "sim/scenario/console_test_util.h"

enum { CLIENTS = 16, ROUNDS = 5, NOBODY = CLIENTS };

/* It counts for all clients and for its own, and then does what its argument says. */
#define SCRIPT                                                                               \
    "\"local n = redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2]) local a = ARGV[1] " \
    "local function f() return f() + 1 end if a == 'nest' then f() end "                     \
    "if a == 'fail' then error() end if a == 'list' then redis.call('DBSIZE') end return n\""

static struct desk d;
static struct console clients[CLIENTS];
static char hosts[CLIENTS][8];

/* The node is paused, so it reads all the scripts in one loop iteration. */
static void send_all(unsigned odd_client, const char *odd_argument)
{
    world_pause(d.g.c->servers[0].machine, 20 * NS_PER_MS);
    for (unsigned i = 0; i < CLIENTS; i++) {
        char command[sizeof clients[i].ask];
        snprintf(command, sizeof command, "EVAL " SCRIPT " 2 all own%u %s", i, i == odd_client ? odd_argument : "-");
        console_send(&clients[i], command, 1);
    }
}

static long count_of(const char *key)
{
    char command[32];
    snprintf(command, sizeof command, "INCRBY %s 0", key);
    return strtol(console_ask(&d.at[1], command, 1), NULL, 10);
}

/* Each client but the odd one gets a number that nobody else has got. */
static void run_round(unsigned odd_client, const char *odd_argument)
{
    long before = count_of("all");
    bool is_taken[CLIENTS] = {};
    send_all(odd_client, odd_argument);
    for (unsigned i = 0; i < CLIENTS; i++) {
        long number = strtol(console_wait(&clients[i]), NULL, 10) - before - 1;
        if (i == odd_client) continue;
        assert_in_range(number, 0, CLIENTS - 1);
        assert_false(is_taken[number]);
        is_taken[number] = true;
    }
}

static int begin(void **state)
{
    desk_init(&d, 1, 1);
    for (unsigned i = 0; i < CLIENTS; i++) {
        snprintf(hosts[i], sizeof hosts[i], "s%u", i);
        console_init(&clients[i], d.g.w, hosts[i], d.g.c->servers[0].address);
    }
    desk_run(&d, 1);
    run_round(NOBODY, NULL); /* which shows that the script is quick */
    return 0;
}

static int end(void **state)
{
    assert_null(sim_cluster_finding(d.g.c));
    rig_deinit(&d.g);
    return 0;
}

static uint64_t requests_sent(void)
{
    struct gate_stats stats;
    gate_stats(d.g.c->servers[0].node->shards[0].gate, &stats);
    return stats.reads + stats.reads_here + stats.writes;
}

static void test_many_clients_share_their_requests(void **state)
{
    uint64_t before = requests_sent();
    for (unsigned round = 0; round < ROUNDS; round++) run_round(NOBODY, NULL);
    assert_in_range(requests_sent() - before, 2 * ROUNDS, 6 * ROUNDS); /* alone, each script takes two */
    assert_int_equal(count_of("all"), (1 + ROUNDS) * CLIENTS);
    assert_int_equal(count_of("own7"), 1 + ROUNDS);
}

static void test_an_odd_script_harms_no_other(void **state)
{
    static const struct {
        const char *argument, *reply_part;
        bool has_effect;
    } cases[] = {{"fail", "ERR", true}, {"list", "", true}, {"nest", "stack overflow", false}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        run_round(NOBODY, NULL);
        long all = count_of("all"), own = count_of("own7"), other = count_of("own8");
        run_round(7, cases[i].argument);
        assert_non_null(strstr(clients[7].replies[0], cases[i].reply_part));
        assert_int_equal(count_of("all"), all + CLIENTS - !cases[i].has_effect);
        assert_int_equal(count_of("own7"), own + cases[i].has_effect);
        assert_int_equal(count_of("own8"), other + 1);
    }
}

static void test_an_unknown_outcome_is_shared_and_not_repeated(void **state)
{
    unsigned unknown = 0;
    send_all(NOBODY, NULL);
    world_run(d.g.w, 20 * NS_PER_MS);
    for (unsigned step = 0; step < 4000 && !server_time_out_commit(&d.g.c->servers[0]); step++)
        world_run(d.g.w, 50 * NS_PER_US);
    for (unsigned i = 0; i < CLIENTS; i++) unknown += strstr(console_wait(&clients[i]), "UNKNOWN") != NULL;
    assert_in_range(unknown, 2, CLIENTS);
    desk_run(&d, 1);
    assert_int_equal(count_of("all"), 2 * CLIENTS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_many_clients_share_their_requests, begin, end),
        cmocka_unit_test_setup_teardown(test_an_odd_script_harms_no_other, begin, end),
        cmocka_unit_test_setup_teardown(test_an_unknown_outcome_is_shared_and_not_repeated, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* group_test.c - the rules of a group that depend on time.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "wire/kafka/group.h"

enum { SESSION_MS = 3000, REBALANCE_MS = 10000 };

static struct arena arena;
static struct group group;

static void store_and_load_at(uint64_t now_ms)
{
    struct buf out = {0};
    group_encode(&group, &out);
    assert_true(group_decode(&arena, bytes_of(arena_copy(&arena, out.p, out.n), out.n), now_ms, &group));
    buf_deinit(&out);
}

static struct kafka_message from(const char *id)
{
    return (struct kafka_message){.member_id = bytes_str(id), .generation = group.generation};
}

static enum kafka_error join(const char *id, uint64_t asked_ms)
{
    struct kafka_protocol protocol = {BYTES_LIT("range"), BYTES_LIT("")};
    struct kafka_message request = from(group_find(&group, bytes_str(id)) != NULL ? id : "");
    int32_t generation;
    request.session_timeout_ms = SESSION_MS;
    request.rebalance_timeout_ms = REBALANCE_MS;
    request.protocol_type = BYTES_LIT("consumer");
    request.protocols = (struct kafka_array){&protocol, 1};
    return group_join(&group, &request, &(struct group_joiner){bytes_str(id), BYTES_LIT("host"), asked_ms},
                      &generation);
}

static enum kafka_error heartbeat_at(const char *id, uint64_t now_ms)
{
    store_and_load_at(now_ms);
    struct kafka_message request = from(id);
    return group_heartbeat(&group, &request);
}

/* The member "a" is alone in a stable group, at time 100. */
static int set_up(void **state)
{
    assert_true(group_decode(&arena, BYTES_LIT(""), 100, &group));
    assert_int_equal(join("a", 100), KAFKA_OK);
    struct kafka_message request = from("a");
    assert_int_equal(group_sync(&group, &request), KAFKA_OK);
    return 0;
}

static int tear_down(void **state)
{
    arena_deinit(&arena);
    return 0;
}

static void test_a_heartbeat_that_is_not_written_still_counts(void **state)
{
    uint64_t last_ms = 100 + SESSION_MS / 3 - 1;
    assert_int_equal(heartbeat_at("a", last_ms), KAFKA_OK);
    store_and_load_at(last_ms + SESSION_MS);
    assert_int_equal(group.state, GROUP_STABLE);
    store_and_load_at(last_ms + SESSION_MS + 1);
    assert_int_equal(group.state, GROUP_EMPTY);
}

static void test_a_member_that_never_joins_again_is_removed(void **state)
{
    assert_int_equal(join("b", 100), KAFKA_OK);
    for (uint64_t now_ms = 100; now_ms < 100 + REBALANCE_MS; now_ms += 500)
        assert_int_equal(heartbeat_at("a", now_ms), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(heartbeat_at("a", 100 + REBALANCE_MS), KAFKA_UNKNOWN_MEMBER_ID);
    assert_true(group.state == GROUP_ASSIGNING && bytes_equal(group.leader_id, BYTES_LIT("b")));
}

static void test_a_leader_that_never_assigns_is_removed(void **state)
{
    assert_int_equal(join("a", 100), KAFKA_OK);
    for (uint64_t now_ms = 100; now_ms < 100 + REBALANCE_MS; now_ms += 500)
        assert_int_equal(heartbeat_at("a", now_ms), KAFKA_OK);
    assert_int_equal(heartbeat_at("a", 100 + REBALANCE_MS), KAFKA_UNKNOWN_MEMBER_ID);
}

static void test_a_join_that_was_overtaken_does_nothing(void **state)
{
    store_and_load_at(200);
    assert_int_equal(join("b", 200), KAFKA_OK);
    assert_int_equal(join("a", 99), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(group.state, GROUP_JOINING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_heartbeat_that_is_not_written_still_counts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_member_that_never_joins_again_is_removed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_leader_that_never_assigns_is_removed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_join_that_was_overtaken_does_nothing, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

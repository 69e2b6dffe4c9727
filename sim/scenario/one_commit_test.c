/* one_commit_test.c - the scenario of one_commit.c and the planted bugs that it must find; the two ways to append to a topic.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/one_commit.h"

#include "base/tier_test_util.h"
#include "sim/scenario/data_test_util.h"
#include "topic/produce.h"

enum { SEEDS = 3, HUNT_SEEDS = 10, SECONDS = 25 };

static bool copy_batch(void *log, const struct stored_batch *stored)
{
    struct topic_append *append = &(struct topic_append){stored->batch};
    struct error err;
    ASSERT(stored->max_time_so_far_ms == stored->batch.max_time_ms && stored->end == stored->batch.last_offset + 1);
    return topic_log_append(log, &append, 1, &err) == ST_OK;
}

static void append_both_ways(struct actor *a)
{
    struct topic topic = {.partition_count = 2};
    struct data_session *outside = data_session_fork(a->s);
    struct topic_log by_commit = {a->s, &topic, 0}, under_lock = {outside, &topic, 1};
    struct topic_head first = {0}, head, expected;
    OK(topic_create(a->s, K("both"), &topic, &a->err));
    for (int records = 1; records <= 3; records++) {
        txn_begin(a->s, (struct txn_options){0});
        for (int i = 0; i < records; i++)
            OK(topic_produce(a->s, outside,
                             &(struct produced_record){K("both"), {.value = K("v")}, .has_partition = true}, NULL,
                             &a->err));
        OK(txn_commit(a->s, &a->err));
        OK(topic_log_head(&by_commit, records == 1 ? &first : &head, &a->err));
        OK(data_sleep(a->s, NS_PER_S, &a->err));
    }
    OK(topic_log_read(&by_commit, 0, head.end, copy_batch, &under_lock, &a->err));
    OK(topic_log_head(&under_lock, &expected, &a->err));
    ASSERT(head.end == 6 && expected.end == 6 && head.max_time_ms == expected.max_time_ms);
    ASSERT(head.bytes == expected.bytes && head.appended_bytes == expected.appended_bytes);
    ASSERT(head.dirty_ms == first.appended_ms && head.appended_ms > first.appended_ms);
    data_session_close(outside);
    data_session_close(a->s);
}

static void test_a_commit_moves_the_head_as_a_producer_does(void **state)
{
    struct rig rig;
    data_rig_init(&rig, 1);
    actor_run(&rig, 0, &(struct actor){0}, append_both_ways);
    sim_cluster_free(rig.c);
    world_free(rig.w);
}

static uint64_t seed_count;

static void test_the_models_agree_with_the_rows(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        struct scenario_result result = scenario_run(one_commit_under_faults, seed, SECONDS);
        assert_string_equal(result.finding, "");
        assert_true(result.checked > 10);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[][2] = {{"records_committed_apart", "the records differ from the rows"},
                                          {"deferred_write_outlives_savepoint", "the records differ from the rows"},
                                          {"group_members_overlap", "the tickets differ from their records"},
                                          {"file_committed_apart", "the files differ from the rows"},
                                          {"offset_moves_from_anywhere", "the copies differ from the rows"}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i][0]);
        struct scenario_result result = {0};
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && strcmp(result.finding, bugs[i][1]) != 0; seed++)
            result = scenario_run(one_commit_under_faults, seed, SECONDS);
        mutation_set(NULL);
        assert_string_equal(result.finding, bugs[i][1]);
    }
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    seed_count = by_tier(1, SEEDS);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_commit_moves_the_head_as_a_producer_does),
        cmocka_unit_test(test_the_models_agree_with_the_rows),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* quiet_test.c - no commit ever lies in a time for which a store has called its partition quiet, also while leaders change.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/changes/quiet.h"
#include "data/changes/versions.h"
#include "data/clock.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/splits_test_util.h"

enum { COMMITS = 100, PARTITIONS = 2 };

static struct {
    struct rng rng;
    hlc_t commits[COMMITS]; /* each has written both partitions */
    size_t commit_count;
    struct buf answers; /* struct quiet_span */
} now;

static const char *const keys[PARTITIONS] = {"a", "z"};

static void begin_table(struct actor *a) { put(a, keys[0], ""); }

static enum status write_both(struct data_session *s, void *actor, struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < PARTITIONS; i++)
        st = data_put(s, ((struct actor *)actor)->table, K(keys[i]), K("value"), err);
    return st;
}

static void commit_many(struct actor *a)
{
    while (now.commit_count < COMMITS) {
        OK(txn_run(a->s, TXN_READ_COMMITTED, write_both, a, &a->err));
        now.commits[now.commit_count++] = versions_committed_at(a->s);
        fiber_sleep(rng_below(&now.rng, 60) * NS_PER_MS);
    }
}

static void ask_often(struct actor *a)
{
    struct quiet_span spans[PARTITIONS];
    struct table_ref table;
    struct buf calls = {0};
    OK(table_ref_of(a->data, a->table, &table, &a->err));
    while (now.commit_count < COMMITS) {
        uint64_t ago_us = rng_chance(&now.rng, 2) ? 0 : rng_below(&now.rng, 20000);
        for (size_t i = 0; i < PARTITIONS; i++) {
            struct point at = table_point(&table, K(keys[i]));
            struct partition_ref p = table_partition(a->data, &table, &at);
            spans[i] = (struct quiet_span){table, p.lo, p.hi, hlc_from_us(data_wall_us(a->data) - ago_us)};
        }
        quiet_ask(a->s, spans, PARTITIONS, spans[0].since + hlc_from_ms(rng_below(&now.rng, 3)), &calls);
        for (size_t i = 0; i < PARTITIONS; i++)
            if (spans[i].until != 0) buf_put(&now.answers, &spans[i], sizeof spans[i]);
        fiber_sleep(NS_PER_MS / 2);
    }
    buf_deinit(&calls);
}

static void hand_over_partitions(void *host)
{
    struct replica *replica;
    for (size_t i = 0; host_each_replica(host, &i, &replica);)
        if (replica->table != TABLE_CATALOG) replica_hand_over(replica);
}

static size_t commits_in_quiet_times(void)
{
    struct rig g;
    struct actor writer = {0}, asker = {0};
    size_t count = 0;
    memset(&now, 0, sizeof now);
    rng_init(&now.rng, 1);
    data_rig_init(&g, 1);
    actor_run(&g, 0, &writer, begin_table);
    split_at_key(g.c, writer.table, K("m"));
    actor_start(&g, 0, &writer, commit_many);
    actor_start(&g, 1, &asker, ask_often);
    for (unsigned round = 0; round < 6; round++) {
        world_run(g.w, 500 * NS_PER_MS);
        world_call(world_loop(g.c->servers[round % 3].machine, 0), hand_over_partitions, host_of(&g, round % 3));
    }
    actor_wait(&writer);
    actor_wait(&asker);
    assert_true(BUF_COUNT(now.answers, struct quiet_span) > COMMITS);
    for (size_t i = 0; i < BUF_COUNT(now.answers, struct quiet_span); i++) {
        const struct quiet_span *span = &BUF_ITEMS(now.answers, struct quiet_span)[i];
        for (size_t k = 0; k < COMMITS; k++) count += now.commits[k] > span->since && now.commits[k] <= span->until;
    }
    printf("%zu quiet times, with %zu commits\n", BUF_COUNT(now.answers, struct quiet_span), count);
    buf_deinit(&now.answers);
    world_free(g.w);
    return count;
}

static void test_no_commit_lies_in_a_quiet_time(void **state)
{
    assert_int_equal(commits_in_quiet_times(), 0);
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"quiet_despite_entries", "quiet_despite_records"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        size_t count = commits_in_quiet_times();
        mutation_set(NULL);
        assert_int_not_equal(count, 0);
    }
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_commit_lies_in_a_quiet_time)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

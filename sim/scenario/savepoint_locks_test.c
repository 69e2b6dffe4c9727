/* savepoint_locks_test.c - clients on three nodes change one key, and release its lock by rolling back to a savepoint.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "data/txn/savepoint_locks.h"
#include "sim/scenario/data_test_util.h"

enum { CLIENTS = 3, ROUNDS = 40 };

static struct {
    struct rng rng;
    unsigned findings, increments;
} now;

static void rest(struct actor *a, uint64_t ms_max)
{
    OK(data_sleep(a->s, rng_between(&now.rng, 0, ms_max) * NS_PER_MS, &a->err));
}

static void put_number(struct actor *a, const char *key, uint32_t number)
{
    uint8_t value[4];
    put_u32(value, number);
    OK(data_put(a->s, a->table, K(key), bytes_of(value, sizeof value), &a->err));
}

static enum status get_number(struct actor *a, const char *key, enum data_lock lock, uint32_t *out)
{
    struct bytes name = K(key);
    struct data_value v;
    enum status st = data_get(a->s, a->table, &name, 1, lock, 0, &v, &a->err);
    if (st == ST_OK) *out = v.found ? get_u32(v.value.p) : 0;
    return st;
}

static bool run_clients(uint64_t seed, void (*client)(struct actor *a), void (*check)(struct actor *a))
{
    struct rig g;
    struct actor clients[CLIENTS] = {0};
    memset(&now, 0, sizeof now);
    rng_init(&now.rng, seed);
    data_rig_init(&g, seed);
    actor_run(&g, 0, &clients[0], check);
    for (unsigned i = 0; i < CLIENTS; i++) actor_start(&g, i, &clients[i], client);
    for (unsigned i = 0; i < CLIENTS; i++) actor_wait(&clients[i]);
    actor_run(&g, 0, &clients[0], check);
    rig_deinit(&g);
    return now.findings == 0;
}

/* It keeps a shared lock from before the savepoint, while others change the key that it has released. Nothing fails, as no lock is
 * lost. */
static void increment(struct actor *a)
{
    for (int round = 0; round < ROUNDS; round++) {
        uint32_t value = 0;
        txn_begin(a->s, (struct txn_options){0});
        OK(lock_key(a, "counter", DATA_KEY_SHARE, 0));
        uint64_t writes = txn_savepoint(a->s);
        struct lock_mark locks = txn_mark_locks(a->s);
        OK(get_number(a, "counter", DATA_UPDATE, &value));
        put_number(a, "counter", value + 1000);
        txn_rollback_to(a->s, writes);
        txn_release_locks(a->s, &locks);
        rest(a, 30);
        OK(get_number(a, "counter", DATA_UPDATE, &value));
        put_number(a, "counter", value + 1);
        ++*(txn_commit(a->s, &a->err) == ST_OK ? &now.increments : &now.findings);
    }
}

static void check_counter(struct actor *a)
{
    uint32_t value = 0;
    OK(get_number(a, "counter", DATA_NO_LOCK, &value));
    now.findings += value != now.increments;
    put_number(a, "counter", value); /* a KEY SHARE lock of an absent key would rely on its absence */
}

static bool increments_add_up(uint64_t seed) { return run_clients(seed, increment, check_counter); }

static void test_a_released_lock_is_neither_relied_on_nor_missed(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1u, 20u); seed++) assert_true(increments_add_up(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("unlock_takes_earlier_locks", increments_add_up, 1));
    assert_true(caught("released_lock_remembered", increments_add_up, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_released_lock_is_neither_relied_on_nor_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* table_locks_test.c - clients on three nodes migrate a range under its lock, copy within it, and roll back to savepoints.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A migration raises every value of the range by one, and a copy stores a value that it has read there under another key. So all
 * the values are equal, unless a copy has read before a migration and written after it. */
#include <stdlib.h>

#include "base/tier_test_util.h"
#include "data/txn/savepoint_locks.h"
#include "data/txn/table_locks.h"
#include "sim/scenario/data_test_util.h"

enum { CLIENTS = 3, ROUNDS = 40 };

#define ROWS ((struct data_range){K("r"), K("s")})

static struct {
    struct rng rng;
    unsigned findings, restarts, increments;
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

static bool run_clients(uint64_t seed, void (*first)(struct actor *a), void (*others)(struct actor *a),
                        void (*check)(struct actor *a))
{
    struct rig g;
    struct actor clients[CLIENTS] = {0};
    memset(&now, 0, sizeof now);
    rng_init(&now.rng, seed);
    data_rig_init(&g, seed);
    actor_run(&g, 0, &clients[0], check);
    for (unsigned i = 0; i < CLIENTS; i++) actor_start(&g, i, &clients[i], i == 0 ? first : others);
    for (unsigned i = 0; i < CLIENTS; i++) actor_wait(&clients[i]);
    actor_run(&g, 0, &clients[0], check);
    rig_deinit(&g);
    return now.findings == 0;
}

/* ---- migrations and copies ---- */

static const char *const rows[] = {"r0", "r1", "r2", "r3"};

static void migrate_once(struct actor *a)
{
    uint32_t first = 0, value = 0;
    txn_begin(a->s, (struct txn_options){0});
    OK(data_lock_range(a->s, a->table, ROWS, 0, &a->err));
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        OK(get_number(a, rows[i], DATA_NO_LOCK, &value));
        if (i == 0) first = value;
        now.findings += value != first;
        put_number(a, rows[i], value + 1);
    }
    rest(a, 20);
    OK(txn_commit(a->s, &a->err));
}

static void migrate(struct actor *a)
{
    for (int round = 0; round < ROUNDS; round++) {
        migrate_once(a);
        rest(a, 60);
    }
}

/* Half of the copies lock their key, and the others leave that to the commit. */
static enum status try_copy(struct actor *a, const char *to, bool locks, bool was_overtaken)
{
    uint32_t value = 0;
    txn_begin(a->s, (struct txn_options){0});
    table_watch_begin(a->s);
    if (was_overtaken) {
        enum status locked = data_lock_weakly(a->s, a->table, ROWS, DATA_KEY_SHARE, 0, &a->err);
        ASSERT(locked == ST_OK);
        table_watch_note_overtaken(a->s);
    }
    table_watch_set(a->s, true);
    table_watch_add(a->s, a->table, ROWS);
    enum status st = get_number(a, rows[0], DATA_NO_LOCK, &value);
    rest(a, 40);
    if (st == ST_OK && locks) st = lock_key(a, to, DATA_UPDATE, 0);
    if (st == ST_OK) put_number(a, to, value);
    if (st == ST_OK) return txn_commit(a->s, &a->err);
    txn_abort(a->s);
    return st;
}

static void copy(struct actor *a)
{
    for (int round = 0; round < ROUNDS; round++) {
        const char *to = rows[rng_between(&now.rng, 1, ARRAY_COUNT(rows) - 1)];
        for (int attempts = 1; try_copy(a, to, round % 2 == 0, attempts > 1) != ST_OK; attempts++) {
            ASSERT(table_watch_take_restart(a->s) && attempts == 1);
            now.restarts++;
        }
    }
}

static bool copies_follow_migrations(uint64_t seed) { return run_clients(seed, migrate, copy, migrate_once); }

static void test_no_value_is_read_before_a_migration_and_stored_after_it(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1u, 20u); seed++) {
        assert_true(copies_follow_migrations(seed));
        assert_int_not_equal(now.restarts, 0);
    }
#ifdef CAIRN_MUTATIONS
    assert_true(caught("table_lock_unnoticed", copies_follow_migrations, 1));
#endif
}

/* ---- savepoints ---- */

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

static bool increments_add_up(uint64_t seed) { return run_clients(seed, increment, increment, check_counter); }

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
        cmocka_unit_test(test_no_value_is_read_before_a_migration_and_stored_after_it),
        cmocka_unit_test(test_a_released_lock_is_neither_relied_on_nor_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

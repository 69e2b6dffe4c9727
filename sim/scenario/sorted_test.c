/* sorted_test.c - large deletions and updates under faults and splits, beside readers at old snapshots.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each round is one transaction, which deletes, overwrites or skips stretches of neighbouring keys by a plan. So the table's
 * contents after each round are known. Readers look at the present and at the times of earlier rounds, by scans in both directions
 * and by single keys: they must find those contents, or be told that their snapshot is too old. `sorted_test FIRST LAST` runs those
 * seeds instead. */
#include <stdlib.h>

#include "data/bulk/bulk.h"
#include "data/bulk/transfer.h"
#include "sim/scenario/task_test_util.h"

enum { KEYS = 160, KEY_BYTES = 2, ROUNDS = 9, STRETCH_MAX = 40, LONG_BYTES = 70000, SEEDS = 3 };
#define ROUND_KEY K("\x7f") /* the number of the last round that has committed */

static struct plan {
    uint8_t written_in[ROUNDS + 1][KEYS]; /* after each round, the round that wrote a key's value; 0: it is absent */
    hlc_t committed[ROUNDS + 1];
    unsigned reads, refused_reads;
} plan;

/* Every third round is small, so that ordinary history lies between the blocks. */
static void make_plan(void)
{
    plan = (struct plan){0};
    for (int round = 1; round <= ROUNDS; round++) {
        uint8_t *keys = plan.written_in[round];
        memcpy(keys, plan.written_in[round - 1], KEYS);
        for (size_t at = 0, count; at < KEYS && round % 3 != 0; at += count) {
            uint64_t choice = round == 1 ? 0 : rng_below(&now.rng, 5);
            count = 1 + rng_below(&now.rng, choice == 4 ? 3 : STRETCH_MAX);
            count = MIN(count, KEYS - at);
            if (choice != 4) memset(keys + at, choice < 2 ? round : 0, count);
        }
        if (round % 3 == 0) keys[rng_below(&now.rng, KEYS)] = (uint8_t)round;
    }
}

static struct bytes key_of(unsigned i, uint8_t space[KEY_BYTES])
{
    space[0] = 1;
    space[1] = (uint8_t)i;
    return bytes_of(space, KEY_BYTES);
}

static struct bytes value_of_key(unsigned i, uint8_t round)
{
    static uint8_t value[LONG_BYTES];
    value[0] = (uint8_t)i;
    value[1] = round;
    return bytes_of(value, (i + 7u * round) % 101 == 0 ? sizeof value : 2);
}

static void check_key(int round, unsigned i, bool found, struct bytes value, const char *how)
{
    uint8_t wanted = plan.written_in[round][i];
    if (found != (wanted != 0) || (found && !bytes_equal(value, value_of_key(i, wanted))))
        FIND("%s after round %d: key %u is %s", how, round, i, found ? "wrong" : "missing");
}

/* ---- writing ---- */

static enum status get_round(struct data_session *s, uint32_t table, enum data_lock lock, int *out, struct error *err)
{
    struct bytes key = ROUND_KEY;
    struct data_value v;
    enum status st = data_get(s, table, &key, 1, lock, 0, &v, err);
    if (st != ST_OK) return st;
    *out = v.found ? v.value.p[0] : 0;
    plan.committed[*out] = v.version;
    return ST_OK;
}

/* Even rounds lock and read what they change, as SQL does. */
static enum status write_round(struct data_session *s, void *ctx, struct error *err)
{
    uint32_t table = *(uint32_t *)ctx;
    uint8_t round = (uint8_t)now.round, space[KEYS][KEY_BYTES];
    struct bytes keys[KEYS];
    struct data_value values[KEYS];
    size_t count = 0;
    int last = 0;
    enum status st = get_round(s, table, DATA_UPDATE, &last, err);
    if (st != ST_OK || last >= round) return st;
    for (unsigned i = 0; i < KEYS; i++)
        if (plan.written_in[round][i] != plan.written_in[round - 1][i]) keys[count++] = key_of(i, space[i]);
    if (round % 2 == 0 && count != 0) st = data_get(s, table, keys, count, DATA_EXCLUSIVE, 0, values, err);
    for (size_t k = 0; k < count && st == ST_OK; k++) {
        unsigned i = keys[k].p[1];
        st = plan.written_in[round][i] != 0 ? data_put(s, table, keys[k], value_of_key(i, round), err)
                                            : data_delete(s, table, keys[k], err);
    }
    return st == ST_OK ? data_put(s, table, ROUND_KEY, bytes_of(&round, 1), err) : st;
}

static enum status commit_round(struct data_session *s, uint32_t table, struct error *err)
{
    return txn_run(s, TXN_READ_COMMITTED, write_round, &table, err);
}

static enum status split_somewhere(struct data_session *s, uint32_t table, struct error *err)
{
    uint8_t space[KEY_BYTES];
    data_split_soon(data_of(s), table, key_of((unsigned)rng_below(&now.rng, KEYS), space));
    return data_sleep(s, 2 * NS_PER_S, err);
}

static enum status hold_history(struct data_session *s, uint32_t table, struct error *err)
{
    return data_set_setting(s, DATA_HOLD_SETTING, now.round % 2 ? "1" : "2", err);
}

/* ---- reading ---- */

static enum status check_scan(struct data_session *s, uint32_t table, int round, unsigned lo, unsigned hi, bool reverse,
                              struct error *err)
{
    uint8_t from[KEY_BYTES], to[KEY_BYTES];
    bool found[KEYS] = {0};
    struct data_range range = {key_of(lo, from), key_of(hi, to)};
    struct data_cursor *cursor = data_scan(s, table, range, reverse ? DATA_REVERSE : 0, rng_below(&now.rng, 20));
    const struct data_row *rows;
    enum status st;
    for (size_t count; (st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0;) {
        for (size_t k = 0; k < count; k++) {
            unsigned i = rows[k].key.p[1];
            if (i < lo || i >= hi || found[i]) FIND("a scan gave key %u out of turn", i);
            else check_key(round, i, found[i] = true, rows[k].value, "a scan");
        }
    }
    data_cursor_close(cursor);
    for (unsigned i = lo; i < hi && st == ST_OK; i++)
        if (!found[i]) check_key(round, i, false, K(""), "a scan");
    return st;
}

static enum status check_keys(struct data_session *s, uint32_t table, int round, struct error *err)
{
    uint8_t space[KEYS][KEY_BYTES];
    struct bytes keys[KEYS];
    struct data_value values[KEYS];
    for (unsigned i = 0; i < KEYS; i++) keys[i] = key_of(i, space[i]);
    enum status st = data_get(s, table, keys, KEYS, DATA_NO_LOCK, 0, values, err);
    for (unsigned i = 0; i < KEYS && st == ST_OK; i++) check_key(round, i, values[i].found, values[i].value, "a read");
    return st;
}

static enum status check_at(struct data_session *s, uint32_t table, hlc_t as_of, struct error *err)
{
    unsigned lo = (unsigned)rng_below(&now.rng, KEYS), hi = lo + 1 + (unsigned)rng_below(&now.rng, KEYS - lo);
    bool reverse = rng_chance(&now.rng, 2);
    int round = 0;
    txn_begin(s, (struct txn_options){.isolation = TXN_REPEATABLE_READ, .as_of = as_of});
    enum status st = get_round(s, table, DATA_NO_LOCK, &round, err);
    if (st == ST_OK) st = check_scan(s, table, round, 0, KEYS, reverse, err);
    if (st == ST_OK) st = check_scan(s, table, round, lo, hi, !reverse, err);
    if (st == ST_OK) st = check_keys(s, table, round, err);
    txn_abort(s);
    return st;
}

static enum status read_new(struct data_session *s, uint32_t table, struct error *err)
{
    return check_at(s, table, 0, err);
}

static enum status read_old(struct data_session *s, uint32_t table, struct error *err)
{
    for (int round = MAX(1, now.round - 3); round < now.round; round++) {
        enum status st = check_at(s, table, plan.committed[round], err);
        if (st != ST_OK && st != ST_TOO_OLD) return st;
        *(st == ST_OK ? &plan.reads : &plan.refused_reads) += 1;
    }
    return ST_OK;
}

/* ---- the runs ---- */

static bool run_seed(uint64_t seed)
{
    now = (struct scenario){.rig.w = world_new(seed)};
    rng_init(&now.rng, seed);
    make_plan();
    now.rig.c = sim_cluster_new(now.rig.w, &(struct sim_cluster_options){.nodes = 3,
                                                                         .shards = 1,
                                                                         .partitions = 1,
                                                                         .fault_every_ns = 4 * NS_PER_S,
                                                                         .faults = faults,
                                                                         .merge_after_ns = 5 * NS_PER_S,
                                                                         .large_transactions = true,
                                                                         .few_intents = seed % 4 != 0});
    world_run(now.rig.w, 6 * NS_PER_S);
    sim_cluster_disturb(now.rig.c, true);
    for (now.round = 1; now.round <= ROUNDS && now.finding[0] == 0; now.round++) {
        if (seed % 3 != 0) insist_on(hold_history); /* in the other runs, the sweep drops blocks */
        insist((struct task){commit_round}, (struct task){read_new});
        insist_on(read_new);
        if (now.round % 2 == 0) insist((struct task){split_somewhere}, (struct task){read_old});
        insist_on(read_old);
    }
    if (now.finding[0] == 0) check_cluster();
    printf("seed %" PRIu64 ": %u reads of the past, %u refused: %s\n", seed, plan.reads, plan.refused_reads,
           now.finding[0] != 0 ? now.finding : "good");
    fflush(stdout);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static void readers_find_what_each_round_left(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) assert_true(run_seed(seed));
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"deleted_run_spans_live_rows", "history_blocks_overlap",
                                       "history_block_split_apart", "history_stack_read_in_part"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= 10 * SEEDS && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed > 10 * SEEDS) fail_msg("%s was not caught", bugs[i]);
        printf("%s was caught with seed %" PRIu64 "\n", bugs[i], seed);
    }
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(readers_find_what_each_round_left),
                                       cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}

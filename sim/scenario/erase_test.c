/* erase_test.c - range deletions under faults, beside readers at old snapshots and a backup's hold.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each round loads a generation of keys, retires it, and erases it. Meanwhile a reader scans and exports it as of a time before the
 * retirement: it must find all of it, or fail. Afterwards no key of the generation is left, live keys are unharmed, and every
 * replica's count of keys is exact. `erase_test FIRST LAST` runs those seeds instead. */
#include <stdlib.h>

#include "data/bulk/erase.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_transfer.h"
#include "router/gate/gate.h"
#include "sim/scenario/task_test_util.h"

enum { KEYS = 240, LIVE_EVERY = 50, LONG_EVERY = 100, KEY_BYTES = 4, LIVE = 255, SEEDS = 3 };

/* A key is the round, a number and a suffix. */
enum round { ROUND_PLAIN, ROUND_BETWEEN_LIVE_KEYS, ROUND_LONG_VALUES, ROUNDS };

static struct seen {
    hlc_t loaded, retired;
    unsigned whole_reads, refused_reads;
} seen;

static struct data_range round_range(uint8_t bounds[2])
{
    bounds[0] = (uint8_t)(now.round + 1);
    bounds[1] = (uint8_t)(now.round + 2);
    return (struct data_range){bytes_of(bounds, 1), bytes_of(bounds + 1, 1)};
}

static unsigned live_keys(void) { return now.round == ROUND_BETWEEN_LIVE_KEYS ? (KEYS - 1) / LIVE_EVERY + 1 : 0; }

static enum status put_keys(struct data_session *s, void *table, struct error *err)
{
    static const uint8_t zeros[70000];
    enum status st = ST_OK;
    for (unsigned i = 0; i < KEYS && st == ST_OK; i++) {
        uint8_t key[KEY_BYTES] = {(uint8_t)(now.round + 1), 0, (uint8_t)i, 1};
        size_t size = now.round == ROUND_LONG_VALUES && i % LONG_EVERY == 7 ? sizeof zeros : 8;
        st = data_put(s, *(uint32_t *)table, bytes_of(key, sizeof key), bytes_of(zeros, size), err);
        key[3] = LIVE;
        if (st == ST_OK && live_keys() != 0 && i % LIVE_EVERY == 0)
            st = data_put(s, *(uint32_t *)table, bytes_of(key, sizeof key), K("live"), err);
    }
    return st;
}

static enum status load(struct data_session *s, uint32_t table, struct error *err)
{
    enum status st = txn_run(s, TXN_READ_COMMITTED, put_keys, &table, err);
    seen.loaded = data_token(s);
    return st;
}

/* The old reader then needs history rows, which lie side by side and are swept by range. */
static enum status overwrite(struct data_session *s, uint32_t table, struct error *err)
{
    return txn_run(s, TXN_READ_COMMITTED, put_keys, &table, err);
}

static enum status retire(struct data_session *s, uint32_t table, struct error *err)
{
    data_see(s, seen.loaded + 1);
    enum status st = data_put(s, table, K("\x7f"), K("retired"), err);
    seen.retired = MAX(data_token(s), seen.loaded + 1);
    return st;
}

static enum status erase(struct data_session *s, uint32_t table, struct error *err)
{
    uint8_t bounds[2];
    struct retired_keys keys = {table, round_range(bounds), live_keys() != 0 ? K("\x01") : K(""), seen.retired};
    return data_erase(s, &keys, err);
}

static enum status count_keys(struct data_session *s, uint32_t table, unsigned flags, unsigned *out, struct error *err)
{
    uint8_t bounds[2];
    struct data_cursor *cursor = data_scan(s, table, round_range(bounds), flags | DATA_KEYS_ONLY, 0);
    const struct data_row *rows;
    enum status st;
    *out = 0;
    for (size_t count; (st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0;) *out += (unsigned)count;
    data_cursor_close(cursor);
    return st;
}

static enum status count_exported(struct data_session *s, uint32_t table, unsigned *out, struct error *err)
{
    const struct catalog_table *t = gate_table(data_gate(data_of(s)), table);
    uint8_t bounds[2];
    struct data_range range = round_range(bounds);
    struct data_export request = {table, t->rows, seen.loaded, .bytes_max = 1 << 20, .keys_only = true};
    struct partitioner by = t->is.by;
    struct export_position next = {0};
    struct key_record record;
    struct buf position = {0}, page = {0};
    enum status st = ST_OK;
    place_of(by, range.hi, &request.until);
    export_position_put_key(by, range.lo, &position);
    for (*out = 0; st == ST_OK && point_compare(&next.at, &request.until) < 0;) {
        request.position = buf_view(&position);
        buf_clear(&page);
        st = data_export(s, &request, &page, err);
        struct reader in = reader_of(buf_view(&page));
        if (st != ST_OK || !export_position_get(&in, &next)) break;
        buf_clear(&position);
        export_position_put(&next, &position);
        while (key_record_get(&in, &record)) ++*out;
    }
    buf_deinit(&position);
    buf_deinit(&page);
    return st;
}

static enum status read_old(struct data_session *s, uint32_t table, struct error *err)
{
    unsigned count;
    enum status st;
    if (rng_chance(&now.rng, 2)) {
        st = count_exported(s, table, &count, err);
    } else {
        txn_begin(s, (struct txn_options){.as_of = seen.loaded});
        st = count_keys(s, table, rng_chance(&now.rng, 2) ? DATA_REVERSE : 0, &count, err);
        txn_abort(s);
    }
    if (st == ST_OK && count != KEYS + live_keys()) FIND("round %d: an old snapshot has %u keys", now.round, count);
    seen.whole_reads += st == ST_OK;
    seen.refused_reads += st == ST_TOO_OLD;
    return st == ST_TOO_OLD ? ST_OK : st;
}

static enum status read_new(struct data_session *s, uint32_t table, struct error *err)
{
    unsigned count;
    enum status st = count_keys(s, table, DATA_LATEST, &count, err);
    if (st == ST_OK && count != live_keys()) FIND("round %d: %u keys are left", now.round, count);
    return st;
}

static void begin_world(uint64_t seed)
{
    now = (struct scenario){.rig.w = world_new(seed)};
    seen = (struct seen){0};
    rng_init(&now.rng, seed);
    now.rig.c = sim_cluster_new(now.rig.w, &(struct sim_cluster_options){.nodes = 3 + seed % 2,
                                                                         .shards = 1,
                                                                         .partitions = 1,
                                                                         .fault_every_ns = 3 * NS_PER_S,
                                                                         .faults = faults,
                                                                         .split_keys = seed % 3 != 0 ? 100 : 0,
                                                                         .merge_after_ns = 5 * NS_PER_S});
    world_run(now.rig.w, 6 * NS_PER_S);
}

/* Faults slow their writes, so that stores hold deletions back. */
static void start_clients(void)
{
    struct sim_clients_options options = {.count = 6,
                                          .addresses = sim_cluster_addresses(now.rig.c),
                                          .address_count = sim_cluster_address_count(now.rig.c),
                                          .think_ns = 30 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 8,
                                          .ops_per_object = 200};
    now.rig.clients = sim_clients_new(now.rig.w, &options, &now.rig.history);
}

static bool run_seed(uint64_t seed)
{
    begin_world(seed);
    if (seed % 2 == 0) start_clients();
    sim_cluster_disturb(now.rig.c, true);
    for (now.round = 0; now.round < ROUNDS && now.finding[0] == 0; now.round++) {
        insist_on(load);
        if (now.round == ROUND_LONG_VALUES) insist_on(overwrite);
        insist_on(retire);
        insist((struct task){erase}, (struct task){read_old});
        for (int i = 0; i < 3; i++) insist_on(read_old);
        insist_on(read_new);
    }
    if (now.finding[0] == 0) check_cluster();
    printf("seed %" PRIu64 ": %u whole reads, %u refused, %" PRIu64 " ops held back: %s\n", seed, seen.whole_reads,
           seen.refused_reads, now.held, now.finding[0] != 0 ? now.finding : "good");
    fflush(stdout);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static void old_readers_find_all_or_fail(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) assert_true(run_seed(seed));
}

/* ---- what delays a deletion, without faults ---- */

static enum status erase_for_a_minute(struct data_session *s, uint32_t table, struct error *err)
{
    struct data_session *eraser = data_session_fork(s);
    for (int i = 0; i < 60; i++) {
        if (erase(eraser, table, err) != ST_NOT_READY) FIND("the deletion did not wait");
        if (i % 10 == 0 && data_set_setting(eraser, DATA_HOLD_SETTING,
                                            txn_active(s) ? ""
                                            : i % 20      ? "1"
                                                          : "2",
                                            err) != ST_OK)
            FIND("%s", err->text);
        (void)data_sleep(eraser, NS_PER_S, err);
    }
    data_session_close(eraser);
    return ST_OK;
}

static enum status retire_under_a_reader(struct data_session *s, uint32_t table, struct error *err)
{
    struct data_session *other = data_session_fork(s);
    unsigned before = 0, after = 0;
    txn_begin(s, (struct txn_options){.isolation = TXN_REPEATABLE_READ});
    enum status st = count_keys(s, table, 0, &before, err);
    if (st == ST_OK) st = retire(other, table, err);
    if (st == ST_OK) st = erase_for_a_minute(s, table, err);
    if (st == ST_OK) st = count_keys(s, table, 0, &after, err);
    if (st != ST_OK || before != KEYS || after != KEYS) FIND("the reader found %u keys, then %u", before, after);
    txn_abort(s);
    data_session_close(other);
    return ST_OK;
}

static enum status retire_under_a_backup(struct data_session *s, uint32_t table, struct error *err)
{
    unsigned count = 0;
    enum status st = data_set_setting(s, DATA_HOLD_SETTING, "0", err);
    if (st == ST_OK) st = retire(s, table, err);
    if (st == ST_OK) st = erase_for_a_minute(s, table, err);
    if (st == ST_OK) st = count_exported(s, table, &count, err);
    if (st != ST_OK || count != KEYS) FIND("the backup found %u keys", count);
    return data_set_setting(s, DATA_HOLD_SETTING, "", err);
}

static void waits_for(enum status (*retire_under)(struct data_session *, uint32_t, struct error *))
{
    begin_world(3);
    insist_on(load);
    insist_on(retire_under);
    insist_on(erase);
    insist_on(read_new);
    assert_string_equal(now.finding, "");
    world_free(now.rig.w);
}

static void a_deletion_waits_for_a_reader(void **state) { waits_for(retire_under_a_reader); }
static void a_deletion_waits_for_a_backup(void **state) { waits_for(retire_under_a_backup); }

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"erased_above_a_snapshot", "erase_leaves_no_time"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= 3 * SEEDS && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed > 3 * SEEDS) fail_msg("%s was not caught", bugs[i]);
    }
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_readers_find_all_or_fail), cmocka_unit_test(a_deletion_waits_for_a_reader),
        cmocka_unit_test(a_deletion_waits_for_a_backup), cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}

/* holds_test.c - follows the versions of an ordered and a hashed table under faults, splits, merges and moves.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Writers commit random transactions across both tables. A follower replays the versions on a model, and whenever it dies, another
 * goes on from its last resolved time. Each version must fit the model, and the model must be the tables as of each resolved time. In
 * some rounds nobody follows for longer than the tables keep history. In the end one more reader must find the same versions in the
 * same order, so none has appeared below a resolved time. `holds_test FIRST LAST` runs those seeds instead. */
#include <stdlib.h>

#include "base/hash.h"
#include "base/tier_test_util.h"
#include "data/bulk/bulk.h"
#include "data/changes/holds.h"
#include "data/changes/versions.h"
#include "sim/scenario/task_test_util.h"

enum { TABLES = 2, KEYS = 120, KEY_BYTES = 2, ROUNDS = 8, LONG_BYTES = 70000, SEEDS = 4 };

struct model {
    uint64_t values[TABLES][KEYS]; /* a hash; 0: absent */
    hlc_t position;
    uint64_t digest, count; /* of the versions, in their order */
};

static struct followed {
    struct model first, model; /* at the holds' position; as far as it was followed */
    uint64_t commits, checks;
} followed;

static struct bytes key_of(unsigned i, uint8_t space[KEY_BYTES])
{
    space[0] = 1;
    space[1] = (uint8_t)i;
    return bytes_of(space, KEY_BYTES);
}

static uint64_t state_of(bool exists, struct bytes value) { return exists ? hash64(value, 0) | 1 : 0; }
static uint32_t table_at(unsigned index, uint32_t ordered) { return index == 0 ? ordered : TABLE_DEFAULT; }
static const char *hold_name(unsigned index) { return index == 0 ? "ordered" : "hashed"; }

/* ---- writing ---- */

static enum status write_some(struct data_session *s, void *ctx, struct error *err)
{
    static uint8_t value[LONG_BYTES];
    bool large = rng_chance(&now.rng, 6), deletes = rng_chance(&now.rng, 2);
    unsigned count = 1 + (unsigned)rng_below(&now.rng, large ? 60 : 4), first = (unsigned)rng_below(&now.rng, KEYS);
    enum status st = ST_OK;
    for (unsigned k = 0; k < count && st == ST_OK; k++) {
        uint8_t space[KEY_BYTES];
        struct bytes key = key_of(large ? (first + k) % KEYS : (unsigned)rng_below(&now.rng, KEYS), space);
        uint32_t table = table_at(large ? 0 : (unsigned)rng_below(&now.rng, TABLES), *(uint32_t *)ctx);
        put_be64(value, rng_below(&now.rng, UINT32_MAX));
        if (large ? deletes : rng_chance(&now.rng, 4)) st = data_delete(s, table, key, err);
        else st = data_put(s, table, key, bytes_of(value, rng_chance(&now.rng, 60) ? LONG_BYTES : 8), err);
    }
    return st;
}

static enum status write_a_while(struct data_session *s, uint32_t table, struct error *err)
{
    uint8_t space[KEY_BYTES];
    enum status st = ST_OK;
    if (rng_chance(&now.rng, 6)) data_split_soon(data_of(s), table, key_of((unsigned)rng_below(&now.rng, KEYS), space));
    for (int i = 0; i < 8 && st == ST_OK; i++) {
        st = txn_run(s, TXN_READ_COMMITTED, write_some, &table, err);
        followed.commits += st == ST_OK;
    }
    return st;
}

/* ---- checking ---- */

static enum status read_tables(struct data_session *s, uint32_t ordered, struct model *out, struct error *err)
{
    uint8_t space[KEYS][KEY_BYTES];
    struct bytes keys[KEYS];
    struct data_value values[KEYS];
    enum status st = ST_OK;
    for (unsigned i = 0; i < KEYS; i++) keys[i] = key_of(i, space[i]);
    data_see(s, out->position);
    txn_begin(s, (struct txn_options){.as_of = out->position});
    for (unsigned t = 0; t < TABLES && st == ST_OK; t++) {
        st = data_get(s, table_at(t, ordered), keys, KEYS, DATA_NO_LOCK, 0, values, err);
        for (unsigned i = 0; i < KEYS && st == ST_OK; i++)
            out->values[t][i] = state_of(values[i].found, values[i].value);
    }
    txn_abort(s);
    if (st == ST_TOO_OLD) FIND("a read at a held time was refused");
    return st;
}

static void replay(struct model *m, const struct data_version *v, hlc_t *last_ts)
{
    uint64_t *value = &m->values[v->table == TABLE_DEFAULT][v->key.p[1]];
    if (v->ts <= m->position || v->ts < *last_ts) FIND("a version came out of order");
    if (*value != state_of(v->existed, v->before)) FIND("the old value of key %u is not the last new one", v->key.p[1]);
    *value = state_of(v->exists, v->after);
    *last_ts = v->ts;
    uint64_t facts[] = {v->ts, v->table, v->key.p[1], *value};
    m->digest = hash64(bytes_of(facts, sizeof facts), m->digest);
    m->count++;
}

/* Replays until the reader has nothing more for now or has passed `until`, but not for ever if writers keep up. */
static enum status replay_some(struct version_reader *r, struct model *m, hlc_t until, hlc_t *last_ts,
                               struct error *err)
{
    const struct data_version *v;
    enum status st;
    while ((st = versions_next(r, &v, err)) == ST_OK && v != NULL && v->ts <= until) {
        if (until == UINT64_MAX && v->ts > *last_ts) { /* so that a follower that dies behind has not worked in vain */
            followed.model = *m;
            followed.model.position = v->ts - 1;
        }
        replay(m, v, last_ts);
        if (m->count % 40 == 0) break;
    }
    if (st == ST_TOO_OLD) FIND("held versions are gone");
    if (st == ST_OK) m->position = MIN(versions_resolved(r), until);
    return st;
}

static enum status follow(struct data_session *s, uint32_t table, struct error *err)
{
    struct model m = followed.model;
    struct version_reader *r = versions_open(s, (uint32_t[]){table, TABLE_DEFAULT}, TABLES, (struct data_range){0},
                                             m.position);
    enum status st = ST_OK;
    hlc_t last_ts = 0;
    for (int i = 0; i < 150 && st == ST_OK; i++) {
        st = replay_some(r, &m, UINT64_MAX, &last_ts, err);
        if (st == ST_OK && i % 30 == 0 && last_ts <= m.position) {
            struct model stored = m;
            st = read_tables(s, table, &stored, err);
            if (st == ST_OK && memcmp(stored.values, m.values, sizeof m.values) != 0)
                FIND("replaying the versions does not give the tables");
            followed.checks += st == ST_OK;
        }
        if (st == ST_OK && last_ts <= m.position) followed.model = m;
        if (st == ST_OK) st = data_sleep(s, rng_below(&now.rng, 20) * NS_PER_MS, err);
    }
    versions_close(r);
    return st;
}

static enum status read_all_again(struct data_session *s, uint32_t table, struct error *err)
{
    struct model m = followed.first;
    struct version_reader *r = versions_open(s, (uint32_t[]){table, TABLE_DEFAULT}, TABLES, (struct data_range){0},
                                             m.position);
    enum status st = ST_OK;
    hlc_t last_ts = 0;
    versions_hurry(r, followed.model.position);
    while (st == ST_OK && m.position < followed.model.position) {
        st = replay_some(r, &m, followed.model.position, &last_ts, err);
        if (st == ST_OK) st = data_sleep(s, 10 * NS_PER_MS, err);
    }
    versions_close(r);
    if (st == ST_OK && (m.count != followed.model.count || m.digest != followed.model.digest))
        FIND("a second reader found other versions: %" PRIu64 " for %" PRIu64, m.count, followed.model.count);
    return st;
}

/* ---- holding ---- */

static enum status begin_holding(struct data_session *s, uint32_t table, struct error *err)
{
    enum status st = ST_OK;
    followed.first = (struct model){0};
    for (unsigned t = 0; t < TABLES && st == ST_OK; t++) {
        struct catalog_hold hold = {.note = "test", .table = table_at(t, table), .need = HOLD_NEEDS_VERSIONS};
        snprintf(hold.name, sizeof hold.name, "%s", hold_name(t));
        st = data_hold_drop(s, hold.name, err);
        if (st == ST_OK || st == ST_NOT_FOUND) st = data_hold_create(s, &hold, err);
        followed.first.position = MAX(followed.first.position, hold.position);
    }
    if (st == ST_OK) st = read_tables(s, table, &followed.first, err);
    followed.model = followed.first;
    return st;
}

static enum status advance_holds(struct data_session *s, uint32_t table, struct error *err)
{
    enum status st = ST_OK;
    followed.first = followed.model;
    for (unsigned t = 0; t < TABLES && st == ST_OK; t++)
        st = data_hold_advance(s, hold_name(t), followed.first.position, err);
    return st;
}

static enum status stay_away(struct data_session *s, uint32_t table, struct error *err)
{
    return data_sleep(s, 5 * NS_PER_S, err);
}

/* ---- the runs ---- */

static bool run_seed(uint64_t seed)
{
    now = (struct scenario){.rig.w = world_new(seed)};
    followed = (struct followed){0};
    rng_init(&now.rng, seed);
    now.rig.c = sim_cluster_new(now.rig.w, &(struct sim_cluster_options){.nodes = 3,
                                                                         .shards = 1,
                                                                         .partitions = 2,
                                                                         .fault_every_ns = 4 * NS_PER_S,
                                                                         .faults = faults,
                                                                         .merge_after_ns = 5 * NS_PER_S,
                                                                         .large_transactions = seed % 2 == 0});
    world_run(now.rig.w, 6 * NS_PER_S);
    sim_cluster_disturb(now.rig.c, true);
    insist_on(write_a_while);
    insist((struct task){begin_holding}, (struct task){write_a_while});
    for (now.round = 1; now.round <= ROUNDS && now.finding[0] == 0; now.round++) {
        for (int i = 0; i < (now.round % 4 == 2 ? 6 : 0); i++)
            insist((struct task){write_a_while}, (struct task){stay_away});
        insist((struct task){follow}, (struct task){write_a_while});
        if (now.round % 4 == 0) insist_on(read_all_again);
        if (now.round == 4) insist_on(advance_holds);
    }
    if (now.finding[0] == 0) check_cluster();
    if (followed.model.count == 0 || followed.checks == 0) FIND("nothing was followed");
    printf("seed %" PRIu64 ": %" PRIu64 " commits, %" PRIu64 " versions, %" PRIu64 " comparisons: %s\n", seed,
           followed.commits, followed.model.count, followed.checks, now.finding[0] != 0 ? now.finding : "good");
    fflush(stdout);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static void replaying_the_versions_gives_the_tables(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, SEEDS); seed++) assert_true(run_seed(seed));
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"versions_pass_an_intent", "hold_ignored_by_sweep",
                                       "versions_of_a_split_off_partition_skipped"};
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
    const struct CMUnitTest tests[] = {cmocka_unit_test(replaying_the_versions_gives_the_tables),
                                       cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}

/* journal_test.c - a stream gives every write of every transaction in its order, under faults, splits, merges and moves.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A transaction's steps follow from a random number, which its first write carries. So the reader knows what must come next, even if
 * the writer has died. The steps write a few keys of two tables again and again, and some are rolled back. Each round makes the hold
 * anew while transactions are open. Replaying the stream from there must also give the tables, so no transaction is missing or
 * repeated. `journal_test FIRST LAST` runs those seeds instead. */
#include <stdlib.h>

#include "base/tier_test_util.h"
#include "data/bulk/bulk.h"
#include "data/changes/holds.h"
#include "data/changes/journal.h"
#include "data/changes/wakeup.h"
#include "sim/scenario/task_test_util.h"

enum { TABLES = 2, KEYS = 40, STEPS_MAX = 60, LONG_BYTES = 3000, ROUNDS = 6, SEEDS = 6 };
#define HOLD_NAME "stream"

struct step {
    unsigned table;
    uint8_t key;
    uint64_t value; /* 0: a deletion */
    size_t value_bytes;
};

struct plan {
    struct step steps[STEPS_MAX];
    size_t count;
};

static struct stream {
    hlc_t position;
    uint64_t by_origin[ORIGIN_MESSAGE + 1], shared_times;
} stream;

static void plan_init(struct plan *plan, uint64_t number)
{
    struct rng rng;
    rng_init(&rng, number);
    plan->count = 1 + rng_below(&rng, rng_chance(&rng, 5) ? STEPS_MAX : 5);
    for (size_t i = 0; i < plan->count; i++) {
        struct step *step = &plan->steps[i];
        step->table = (unsigned)rng_below(&rng, TABLES);
        step->key = (uint8_t)(1 + rng_below(&rng, KEYS));
        step->value = number + i;
        step->value_bytes = rng_chance(&rng, 20) ? LONG_BYTES : 8;
        if (i != 0 && step[-1].value != 0 && rng_chance(&rng, 3)) *step = (struct step){step[-1].table, step[-1].key};
    }
}

static enum status find_tables(struct data_session *s, uint32_t scope, uint32_t out[TABLES], struct error *err)
{
    out[0] = scope;
    return data_internal_table(s, "test.other", &out[1], err);
}

/* ---- writing ---- */

static enum status take_step(struct data_session *s, const uint32_t *tables, struct step step, struct error *err)
{
    uint8_t value[LONG_BYTES] = {0};
    struct journal_entry entry = {tables[step.table], bytes_of(&step.key, 1), .is_plain = true};
    struct data_value old;
    enum status st = data_get(s, entry.table, &entry.key, 1, DATA_EXCLUSIVE, 0, &old, err);
    if (st != ST_OK) return st;
    put_be64(value, step.value);
    if (old.found) entry.before = old.value;
    if (step.value != 0) entry.after = bytes_of(value, step.value_bytes);
    if (journal_is_kept(s, tables[0])) st = journal_add(s, tables[0], &entry, err);
    if (st != ST_OK) return st;
    return step.value != 0 ? data_put(s, entry.table, entry.key, entry.after, err)
                           : data_delete(s, entry.table, entry.key, err);
}

static enum status run_plan(struct data_session *s, void *tables, struct error *err)
{
    struct plan plan;
    enum status st = ST_OK;
    plan_init(&plan, 1 + rng_below(&now.rng, UINT32_MAX));
    for (size_t i = 0; st == ST_OK && i < plan.count; i++) {
        st = take_step(s, tables, plan.steps[i], err);
        if (st != ST_OK || !rng_chance(&now.rng, 8)) continue;
        uint64_t savepoint = txn_savepoint(s);
        st = take_step(s, tables, (struct step){plan.steps[i].table, plan.steps[i].key, UINT64_MAX, 8}, err);
        txn_rollback_to(s, savepoint);
    }
    return st == ST_OK && rng_chance(&now.rng, 4) ? data_sleep(s, rng_below(&now.rng, 100) * NS_PER_MS, err) : st;
}

static enum status keep_writing(struct data_session *s, uint32_t scope, struct error *err)
{
    uint32_t tables[TABLES];
    uint8_t boundary = (uint8_t)(1 + rng_below(&now.rng, KEYS));
    enum status st = find_tables(s, scope, tables, err);
    if (st == ST_OK && rng_chance(&now.rng, 4))
        data_split_soon(data_of(s), tables[boundary % TABLES], bytes_of(&boundary, 1));
    for (int i = 0; st == ST_OK && i < 12; i++) st = txn_run(s, TXN_READ_COMMITTED, run_plan, tables, err);
    return st;
}

/* ---- the hold ---- */

static enum status end_stream(struct data_session *s, uint32_t scope, struct error *err)
{
    enum status st = data_hold_drop(s, HOLD_NAME, err);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

static enum status begin_stream(struct data_session *s, uint32_t scope, struct error *err)
{
    struct catalog_hold hold = {HOLD_NAME, "test", scope, HOLD_NEEDS_VERSIONS};
    enum status st = data_hold_ensure(s, &hold, err);
    stream.position = hold.position;
    return st;
}

/* ---- reading ---- */

struct replay {
    uint32_t tables[TABLES];
    uint64_t values[TABLES][KEYS];
    struct plan plan; /* of the transaction at hand */
    size_t next_step;
    hlc_t ts;
};

static uint64_t number_in(bool exists, struct bytes value) { return exists ? get_be64(value.p) : 0; }

/* With *time 0, it reads the present and sets that. */
static enum status read_values(struct data_session *s, const uint32_t *tables, hlc_t *time, uint64_t out[TABLES][KEYS],
                               struct error *err)
{
    uint8_t names[KEYS];
    struct bytes keys[KEYS];
    struct data_value found[KEYS];
    for (unsigned k = 0; k < KEYS; k++) {
        names[k] = (uint8_t)(1 + k);
        keys[k] = bytes_of(&names[k], 1);
    }
    data_see(s, stream.position);
    txn_begin(s, (struct txn_options){.isolation = TXN_REPEATABLE_READ, .as_of = *time});
    enum status st = txn_snapshot(s, tables, TABLES, err);
    for (size_t t = 0; st == ST_OK && t < TABLES; t++) {
        st = data_get(s, tables[t], keys, KEYS, DATA_NO_LOCK, 0, found, err);
        for (size_t k = 0; st == ST_OK && k < KEYS; k++) out[t][k] = number_in(found[k].found, found[k].value);
    }
    *time = txn_snapshot_time(s);
    txn_abort(s);
    return st;
}

static void replay_write(struct replay *r, const struct data_version *v)
{
    uint64_t written = number_in(v->exists, v->after);
    if (r->next_step == r->plan.count) {
        if (v->ts < r->ts) FIND("a transaction came out of order");
        if (v->ts % STREAMED_COMMIT_STEP != 0) FIND("a commit has left no room for its changes");
        stream.shared_times += v->ts == r->ts;
        plan_init(&r->plan, written);
        r->next_step = 0;
        r->ts = v->ts;
    }
    const struct step *step = &r->plan.steps[r->next_step++];
    uint64_t *value = &r->values[step->table][step->key - 1];
    if (v->ts != r->ts || v->table != r->tables[step->table] || v->key.p[0] != step->key || written != step->value ||
        v->after.n != step->value_bytes)
        FIND("write %zu of %zu is not the one that the transaction made", r->next_step, r->plan.count);
    if (*value != number_in(v->existed, v->before)) FIND("the old value of key %u is not the last new one", step->key);
    *value = written;
    stream.by_origin[v->origin]++;
}

static enum status check_stream(struct data_session *s, uint32_t scope, struct error *err)
{
    struct replay r = {0};
    uint64_t present[TABLES][KEYS];
    hlc_t from = stream.position, until = 0;
    enum status st = find_tables(s, scope, r.tables, err);
    if (st == ST_OK) st = read_values(s, r.tables, &from, r.values, err);
    if (st == ST_OK) st = read_values(s, r.tables, &until, present, err);
    if (st != ST_OK) return st;
    struct version_reader *reader = versions_open(s, r.tables, TABLES, (struct data_range){0}, from);
    versions_for_stream(reader);
    versions_hurry(reader, until);
    while (st == ST_OK && now.finding[0] == 0 && versions_resolved(reader) < until) {
        const struct data_version *v;
        st = versions_next(reader, &v, err);
        if (v != NULL && v->ts <= until && v->origin != ORIGIN_JOURNALED) replay_write(&r, v);
        if (st == ST_CORRUPT || st == ST_TOO_OLD) FIND("%.150s", err->text);
        if (v == NULL && (st == ST_OK || st == ST_UNAVAILABLE))
            st = wakeup_sleep(versions_wakeup(reader), s, UINT64_MAX, err);
    }
    versions_close(reader);
    if (st == ST_OK && r.next_step != r.plan.count) FIND("a transaction's last writes are missing");
    if (st == ST_OK && memcmp(present, r.values, sizeof present) != 0)
        FIND("replaying the stream does not give the tables");
    return st;
}

/* ---- the runs ---- */

static bool run_seed(uint64_t seed)
{
    struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = 1, .faults = faults};
    options.fault_every_ns = 3 * NS_PER_S;
    options.merge_after_ns = 5 * NS_PER_S;
    options.large_transactions = seed % 2 == 1;
    stream = (struct stream){0};
    now = (struct scenario){.rig.w = world_new(seed)};
    now.rig.c = sim_cluster_new(now.rig.w, &options);
    rng_init(&now.rng, seed);
    world_run(now.rig.w, 6 * NS_PER_S);
    insist_on(keep_writing);
    sim_cluster_disturb(now.rig.c, true);
    const struct task round[] = {{begin_stream}, {keep_writing}, {check_stream}, {end_stream}};
    for (now.round = 1; now.round <= ROUNDS; now.round++)
        for (size_t i = 0; i < ARRAY_COUNT(round); i++) insist(round[i], (struct task){keep_writing});
    if (stream.by_origin[ORIGIN_CHANGE] == 0) FIND("no journal was read");
    if (now.finding[0] == 0) check_cluster();
    printf("seed %" PRIu64 ": %" PRIu64 " entries, %" PRIu64 " from before the stream, %" PRIu64
           " lone writes, %" PRIu64 " shared timestamps: %s\n",
           seed, stream.by_origin[ORIGIN_CHANGE], stream.by_origin[ORIGIN_WRITE], stream.by_origin[ORIGIN_NET_EFFECT],
           stream.shared_times, now.finding[0] != 0 ? now.finding : "good");
    fflush(stdout);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static void a_stream_gives_the_writes_in_their_order(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, SEEDS); seed++) assert_true(run_seed(seed));
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"journal_chunks_swapped", "journal_not_rolled_back",
                                       "journal_ignores_new_stream", "commit_passes_new_hold"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 0;
        do assert_true(++seed <= 20 * SEEDS);
        while (!caught(bugs[i], run_seed, seed));
        printf("%s was caught with seed %" PRIu64 "\n", bugs[i], seed);
    }
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_stream_gives_the_writes_in_their_order),
                                       cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    int failures = 0;
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        failures += !run_seed(seed);
    return failures != 0;
}

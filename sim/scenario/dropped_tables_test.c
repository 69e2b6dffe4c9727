/* dropped_tables_test.c - a dropped table stays readable for the archive, has whole commits only, and goes when it has to.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In each round, under faults, transactions write the same values into two tables, and one of the tables is dropped in their midst.
 * Clients must then be refused, but an export of both tables must give the same keys and values: a commit that the drop has met is in
 * both or in neither. Once the hold has passed the drop, the table must go. `dropped_tables_test FIRST LAST` runs those seeds. */
#include <stdlib.h>

#include "base/hash.h"
#include "base/tier_test_util.h"
#include "data/bulk/table_copy.h"
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "model/catalog/catalog_dropped.h"
#include "model/txn/txn_transfer.h"
#include "router/admin/table_change.h"
#include "sim/scenario/task_test_util.h"

#define HOLD "archive"
enum { ROUNDS = 6, KEYS = 40, SEEDS = 4, FILLING_KEYS = 300, FILLING_BYTES = 4000 };

static struct {
    uint32_t doomed, twin; /* tables; each round has new ones, and the first has the same name in all */
    uint8_t replicas;
    uint64_t commits, compared_keys;
} state;

/* ---- tasks ---- */

static enum status create(struct data_session *s, const char *name, uint32_t *out, struct error *err)
{
    struct table_change change = {.verb = TABLE_CREATE};
    definition_init(&change.definition);
    ASSERT(definition_name(&change.definition, K(name), err) == ST_OK);
    change.definition.partitions = state.replicas == 1 ? 1 : 2;
    change.definition.replicas = state.replicas;
    enum status st = data_change_table(s, &change, err);
    if (st == ST_OK || st == ST_EXISTS) st = data_catch_up(s, err);
    return st == ST_OK ? data_table(s, K(name), out, err) : st;
}

static enum status create_tables(struct data_session *s, uint32_t unused, struct error *err)
{
    char name[16];
    snprintf(name, sizeof name, "twin%d", now.round);
    enum status st = create(s, "doomed", &state.doomed, err);
    return st == ST_OK ? create(s, name, &state.twin, err) : st;
}

static enum status begin_holding(struct data_session *s, uint32_t unused, struct error *err)
{
    return data_hold_ensure(s, &(struct catalog_hold){HOLD, "test", HOLD_ALL_TABLES, HOLD_NEEDS_VERSIONS}, err);
}

static enum status write_both(struct data_session *s, void *unused, struct error *err)
{
    uint64_t key = rng_below(&now.rng, KEYS), value = rng_next(&now.rng);
    uint32_t tables[2] = {state.doomed, state.twin};
    size_t first = rng_below(&now.rng, 2); /* so that either decides the commit */
    enum status st = ST_OK;
    for (size_t i = 0; i < 2 && st == ST_OK; i++)
        st = data_put(s, tables[first ^ i], bytes_of(&key, sizeof key), bytes_of(&value, sizeof value), err);
    return st;
}

static enum status write_a_while(struct data_session *s, uint32_t unused, struct error *err)
{
    enum status st = ST_OK;
    for (int i = 0; i < 60 && st == ST_OK; i++) {
        st = txn_run(s, TXN_READ_COMMITTED, write_both, NULL, err);
        state.commits += st == ST_OK;
    }
    return st;
}

/* By the table's epoch, so that a request that comes late can't drop the next round's table. */
static enum status drop(struct data_session *s, uint32_t unused, struct error *err)
{
    enum status st = data_sleep(s, (10 + rng_below(&now.rng, 30)) * NS_PER_MS, err);
    if (st == ST_OK) st = data_catch_up(s, err);
    const struct catalog_table *table = gate_table(data_gate(data_of(s)), state.doomed);
    if (st != ST_OK || table == NULL) return st;
    return data_change_table(s, &(struct table_change){TABLE_DROP, table->is, .if_epoch = table->epoch}, err);
}

static enum status export_digest(struct data_session *s, uint32_t id, hlc_t moment, uint64_t *out, struct error *err)
{
    const struct catalog_table *table = catalog_table(data_holds(data_of(s)), id);
    if (table == NULL) FIND("table %u was not kept", id);
    if (table == NULL) return ST_OK;
    struct data_export request = {id, table->rows, moment, .bytes_max = 1 << 20, .for_backup = true};
    struct export_position next = {0};
    struct buf position = {0}, page = {0};
    struct key_record record;
    struct bytes value;
    enum status st = ST_OK;
    place_all(table->is.by, &next.at, &request.until);
    while (st == ST_OK && point_compare(&next.at, &request.until) < 0) {
        buf_clear(&position);
        export_position_put(&next, &position);
        request.position = buf_view(&position);
        buf_clear(&page);
        st = data_export(s, &request, &page, err);
        struct reader in = reader_of(buf_view(&page));
        if (st == ST_OK) ASSERT(export_position_get(&in, &next));
        for (; st == ST_OK && key_record_get(&in, &record); state.compared_keys++) {
            ASSERT(key_record_string(&record, &value));
            *out += hash64(value, hash64(record.key, 0));
        }
    }
    buf_deinit(&position);
    buf_deinit(&page);
    if (st == ST_NOT_FOUND || st == ST_TOO_OLD) FIND("table %u can't be exported: %s", id, err->text);
    return st;
}

static enum status compare(struct data_session *s, uint32_t unused, struct error *err)
{
    uint64_t of_doomed = 0, of_twin = 0;
    struct data_value value;
    struct bytes key = K("k");
    hlc_t moment = 0;
    enum status st = data_catch_up(s, err);
    if (st == ST_OK && data_get(s, state.doomed, &key, 1, DATA_NO_LOCK, 0, &value, err) == ST_OK)
        FIND("a client has read the dropped table");
    if (st == ST_OK) st = data_table_time(s, state.twin, &moment, err);
    if (st == ST_OK) st = export_digest(s, state.doomed, moment, &of_doomed, err);
    if (st == ST_OK) st = export_digest(s, state.twin, moment, &of_twin, err);
    if (st == ST_OK && of_doomed != of_twin) FIND("round %d: a commit is in only one of the tables", now.round);
    return st;
}

static enum status pass_the_drop(struct data_session *s, uint32_t unused, struct error *err)
{
    enum status st = data_catch_up(s, err);
    const struct catalog_table *table = catalog_dropped_table(data_holds(data_of(s)), state.doomed);
    if (st != ST_OK || table == NULL) return st;
    st = data_hold_advance(s, HOLD, table->dropped.at, err);
    return st == ST_OK ? ST_NOT_READY : st; /* it is repeated until the table is gone */
}

/* ---- under faults ---- */

static void begin(uint64_t seed, struct sim_cluster_options options)
{
    now = (struct scenario){.rig.w = world_new(seed)};
    memset(&state, 0, sizeof state);
    rng_init(&now.rng, seed);
    options.nodes = 3;
    options.shards = options.partitions = 1;
    now.rig.c = sim_cluster_new(now.rig.w, &options);
}

static bool end(void)
{
    if (now.finding[0] != 0) printf("%s\n", now.finding);
    fflush(stdout);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static bool run_seed(uint64_t seed)
{
    begin(seed, (struct sim_cluster_options){.fault_every_ns = 3 * NS_PER_S, .faults = faults});
    world_run(now.rig.w, 6 * NS_PER_S);
    sim_cluster_disturb(now.rig.c, true);
    insist_on(begin_holding);
    for (now.round = 1; now.round <= ROUNDS && now.finding[0] == 0; now.round++) {
        insist_on(create_tables);
        insist_on(write_a_while);
        insist((struct task){drop}, (struct task){write_a_while});
        insist_on(compare);
        insist_on(pass_the_drop);
    }
    if (now.finding[0] == 0) check_cluster();
    if (state.compared_keys == 0) FIND("nothing was compared");
    printf("seed %" PRIu64 ": %" PRIu64 " commits, %" PRIu64 " keys\n", seed, state.commits, state.compared_keys);
    return end();
}

static void a_dropped_table_has_whole_commits(void **unused)
{
    for (uint64_t seed = 1; seed <= by_tier(1, SEEDS); seed++) assert_true(run_seed(seed));
}

/* ---- giving way ---- */

static enum status fill(struct data_session *s, uint32_t unused, struct error *err)
{
    static uint8_t value[FILLING_BYTES];
    enum status st = ST_OK;
    for (uint64_t key = 0; key < FILLING_KEYS && st == ST_OK; key++) {
        for (size_t i = 0; i < sizeof value; i++) value[i] = (uint8_t)rng_next(&now.rng);
        txn_begin(s, (struct txn_options){0});
        st = data_put(s, state.doomed, bytes_of(&key, sizeof key), bytes_of(value, sizeof value), err);
        if (st == ST_OK) st = txn_commit(s, err);
    }
    return st;
}

static bool is_kept(void) { return catalog_dropped_table(cluster_catalog(now.rig.c), state.doomed) != NULL; }

/* The rows are older than the hold, so that only the table can be what gives way. */
static void drop_a_filled_table(uint8_t replicas)
{
    world_run(now.rig.w, 8 * NS_PER_S);
    state.replicas = replicas;
    insist_on(create_tables);
    insist_on(fill);
    world_run(now.rig.w, 5 * NS_PER_S);
    insist_on(begin_holding);
    insist_on(drop);
    if (!is_kept()) FIND("the table was not kept");
}

static bool gives_way_within(unsigned seconds)
{
    struct catalog_hold hold;
    uint64_t alerts = 0;
    for (unsigned i = 0; i < seconds && is_kept(); i++) world_run(now.rig.w, NS_PER_S);
    for (const struct sim_server *s = now.rig.c->servers; s < now.rig.c->servers + now.rig.c->count; s++)
        alerts += s->node != NULL ? data_holds_given_way(s->node->shards[0].data) : 0;
    if (is_kept()) FIND("the table is still kept");
    if (alerts == 0) FIND("nothing would raise an alert");
    if (!catalog_find_hold(cluster_catalog(now.rig.c), HOLD, &hold) || hold.state != HOLD_ACTIVE)
        FIND("the archive has lost its hold on the other tables");
    return end();
}

static void it_yields_to_the_limit(void **unused)
{
    begin(1, (struct sim_cluster_options){.without_undo = true});
    now.rig.c->base.hold_limit_bytes = FILLING_KEYS * FILLING_BYTES / 2;
    now.rig.c->base.limits.flush_ns = NS_PER_S;
    drop_a_filled_table(3);
    assert_true(gives_way_within(30));
}

static bool yields_to_a_full_disk(uint64_t seed)
{
    begin(seed, (struct sim_cluster_options){.without_undo = true});
    now.rig.c->base.limits.log.reserve_bytes = 4 << 20;
    now.rig.c->base.limits.flush_ns = NS_PER_S;
    drop_a_filled_table(3);
    world_run(now.rig.w, 30 * NS_PER_S);
    if (!is_kept()) FIND("the table has gone without a cause");
    struct sim_node *machine = now.rig.c->servers[2].machine;
    sim_disk_options(machine)->capacity_bytes = sim_disk_used(machine) + (2 << 20);
    return gives_way_within(40);
}

static void it_yields_to_a_full_disk(void **unused) { assert_true(yields_to_a_full_disk(1)); }

static void it_goes_if_its_replicas_are_lost(void **unused)
{
    struct catalog_partition p;
    begin(1, (struct sim_cluster_options){.without_undo = true, .replace_after_ns = 3600 * NS_PER_S});
    drop_a_filled_table(1);
    assert_true(catalog_each_of(cluster_catalog(now.rig.c), state.doomed, &(struct catalog_at){0}, &p));
    for (struct sim_server *s = now.rig.c->servers; s < now.rig.c->servers + now.rig.c->count; s++)
        if (s->node_id == store_addr_node(p.replicas[0].store)) server_crash(s, SIM_KILL);
    world_run(now.rig.w, 30 * NS_PER_S);
    assert_true(is_kept());
    assert_true(gives_way_within(60));
}

static void planted_bugs_are_caught(void **unused)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"dropped_table_not_kept", "drop_stops_resolving"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= 5 * SEEDS && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed > 5 * SEEDS) fail_msg("%s was not caught", bugs[i]);
    }
    assert_true(caught("dropped_table_outlasts_full_disk", yields_to_a_full_disk, 1));
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_dropped_table_has_whole_commits), cmocka_unit_test(it_yields_to_the_limit),
        cmocka_unit_test(it_yields_to_a_full_disk), cmocka_unit_test(it_goes_if_its_replicas_are_lost),
        cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}

/* clone_placement_test.c - clones go where their parent goes, and get their rows after it, when nodes are drained, lost or damaged.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "cluster/control/move.h"
#include "data/bulk/table_copy.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/propose_test_util.h"
#include "sim/store_moves.h"

enum { NODES = 5, STORES = 2, CLONES = 6, STEP_MS = 20, PATIENCE_S = 240 };

static struct {
    struct rig rig;
    struct actor admin;
    struct rng rng;
    uint32_t tables[1 + CLONES];              /* the parent first */
    bool had_rows[1 + CLONES][NODES][STORES]; /* at the last look */
    unsigned rebuilt, unshared;               /* replicas of clones; the latter got rows where the parent had none */
} now;

static struct catalog_partition partition(unsigned member)
{
    struct catalog_partition p;
    assert_true(catalog_each_of(cluster_catalog(now.rig.c), now.tables[member], &(struct catalog_at){0}, &p));
    return p;
}

static struct sim_server *server_of(store_addr_t store)
{
    struct sim_server *s = now.rig.c->servers;
    while (s->node_id != store_addr_node(store)) s++;
    return s;
}

/* ---- the checker. The simulated engine shares no bytes, so it checks that they could have been shared ---- */

static void look_at_replicas(void)
{
    for (unsigned member = 0; member <= CLONES; member++) {
        uint64_t id = partition(member).id;
        for (unsigned i = 0; i < NODES * STORES; i++) {
            const struct replica *r = replica_on_store(&now.rig.c->servers[i / STORES], i % STORES, id);
            bool has_rows = r != NULL && r->applied != 0 && !rebuild_has_no_rows(r),
                 *had_rows = &now.had_rows[member][i / STORES][i % STORES];
            bool is_new = member != 0 && has_rows && !*had_rows;
            now.rebuilt += is_new;
            now.unshared += is_new && !now.had_rows[0][i / STORES][i % STORES];
            *had_rows = has_rows;
        }
    }
}

static bool are_together(void)
{
    struct catalog_partition parent = partition(0);
    for (unsigned member = 1; member <= CLONES; member++) {
        struct catalog_partition clone = partition(member);
        if (!catalog_all_stay(&clone) || !catalog_side_by_side(&parent, &clone)) return false;
    }
    return true;
}

static bool all_clones_follow(const char *event)
{
    now.rebuilt = now.unshared = 0;
    for (unsigned i = 0; i < PATIENCE_S * 1000 / STEP_MS && now.unshared == 0; i++) {
        if (now.rebuilt >= CLONES && are_together()) return true;
        world_run(now.rig.w, STEP_MS * NS_PER_MS);
        look_at_replicas();
    }
    print_message("after %s, %u clones were rebuilt, %u of them without their parent\n", event, now.rebuilt,
                  now.unshared);
    return false;
}

/* ---- the cluster ---- */

static void fill(struct actor *a, uint32_t table, unsigned rows)
{
    char key[16];
    uint8_t value[4000];
    for (unsigned i = 0; i < rows; i++) {
        snprintf(key, sizeof key, "k%u", i);
        for (size_t k = 0; k < sizeof value; k++) value[k] = (uint8_t)rng_next(&now.rng);
        txn_begin(a->s, (struct txn_options){0});
        OK(data_put(a->s, table, K(key), bytes_of(value, sizeof value), &a->err));
        OK(txn_commit(a->s, &a->err));
    }
}

/* The parent is the largest, so that it would arrive last. */
static void create_family(struct actor *a)
{
    OK(data_internal_table(a->s, "parent", &now.tables[0], &a->err));
    fill(a, now.tables[0], 300);
    OK(data_sleep(a->s, 10 * NS_PER_S, &a->err));
    for (unsigned member = 1; member <= CLONES; member++) {
        struct table_definition definition = catalog_table(cluster_catalog(now.rig.c), now.tables[0])->is;
        snprintf(definition.name, sizeof definition.name, "_clone%u", member);
        definition.extra[TABLE_EXTRA_COPIED_AT] = 1;
        definition.extra[TABLE_EXTRA_BESIDE] = definition.extra[TABLE_EXTRA_FAMILY] = now.tables[0];
        OK(data_create_like(a->s, now.tables[0], definition, &now.tables[member], &a->err));
        fill(a, now.tables[member], 5);
    }
}

static void change(uint16_t opcode, struct buf *body)
{
    assert_int_equal(propose(now.rig.c, &now.rig.c->servers[0], opcode, body), 'i');
}

static void begin(uint64_t seed)
{
    struct sim_cluster_options options = {
        .nodes = NODES, .shards = 1, .stores = STORES, .partitions = 1, .replace_after_ns = 15 * NS_PER_S};
    struct buf body = {0};
    memset(&now, 0, sizeof now);
    rng_init(&now.rng, seed);
    now.rig.w = world_new(seed);
    now.rig.c = sim_cluster_new(now.rig.w, &options);
    world_run(now.rig.w, 15 * NS_PER_S);
    assert_true(sim_cluster_ready(now.rig.c));
    actor_run(&now.rig, 0, &now.admin, create_family);
    catalog_op_setting(&body, MOVE_RATE, "300000");
    change(CATALOG_SETTING, &body);
}

/* Lets the planner come to rest. Returns one of the parent's stores, but not on the node that takes the changes. */
static store_addr_t choose_victim(void)
{
    world_run(now.rig.w, 30 * NS_PER_S);
    look_at_replicas();
    struct catalog_partition p = partition(0);
    return p.replicas[server_of(p.replicas[0].store) == now.rig.c->servers].store;
}

static bool follow_to_another_store(void)
{
    struct buf body = {0};
    choose_victim();
    if (!are_together()) return false;
    struct catalog_partition p = partition(0);
    sim_store_move(&p, 0, (store_addr_store(p.replicas[0].store) + 1) % STORES);
    catalog_op_partition(&body, p.epoch, &p);
    change(CATALOG_PARTITION, &body);
    return all_clones_follow("a move");
}

/* The planner has no part in this: all replicas of the store ask for their snapshots at once. */
static bool follow_into_a_new_engine(void)
{
    store_addr_t store = choose_victim();
    struct replica *parent = replica_on_store(server_of(store), store_addr_store(store), partition(0).id);
    server_of(store)->damaged = true;
    engine_set_damaged(parent->host->engine, "the test says so");
    return all_clones_follow("damage");
}

static bool follow_from_a_drained_node(void)
{
    return admin_drain_node(now.rig.c, store_addr_node(choose_victim()), false) && all_clones_follow("a drain");
}

static bool follow_from_a_lost_node(void)
{
    server_crash(server_of(choose_victim()), SIM_POWER_LOSS);
    return all_clones_follow("a loss");
}

static bool family_stays_together(uint64_t seed)
{
    begin(seed);
    bool good = follow_to_another_store() && follow_into_a_new_engine() && follow_from_a_drained_node() &&
                follow_from_a_lost_node();
    world_run(now.rig.w, 10 * NS_PER_S);
    const char *finding = sim_cluster_finding(now.rig.c);
    if (finding != NULL) print_message("%s\n", finding);
    good = good && finding == NULL && sim_cluster_agrees(now.rig.c, stdout);
    rig_deinit(&now.rig);
    return good;
}

static void test_family_stays_together(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2, 12); seed++) assert_true(family_stays_together(seed));
}

static void test_planted_bugs_are_found(void **state)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("clones_parted", family_stays_together, 1));
    assert_true(caught("clones_stay_behind", family_stays_together, 1));
    assert_true(caught("branches_rebuilt_first", family_stays_together, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_family_stays_together),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

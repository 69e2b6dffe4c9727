/* split_test.c - partitions that are split at bad moments: before their rows are durable, and with a leader that does not apply.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"

enum { PARENT = 2, CHILD = 3, SLOT = 8192 };

static bool has_child(struct rig *g, unsigned node) { return host_replica(host_of(g, node), CHILD) != NULL; }

/* ---- the engine is behind the split ---- */

/* Nodes lose power with the split in their logs only, and with what the child's clients wrote since: all of them, or all but the
 * parent's leader; then the catalog has the child already when they are back. */
static bool comes_back(uint64_t seed, bool all)
{
    struct rig g;
    bool good = true;
    rig_init(&g, seed, 20 * NS_PER_MS, 100);
    unsigned leader = leader_of(&g, PARENT);
    for (unsigned i = 0; i < g.c->count; i++) host_of(&g, i)->flush.is_running = all || i != leader; /* none begins */
    assert_true(admin_split_at(g.c, PARENT, SLOT));
    for (int i = 0; i < 100 && !(has_child(&g, 0) && has_child(&g, 1) && has_child(&g, 2)); i++)
        world_run(g.w, 20 * NS_PER_MS);
    world_run(g.w, 2 * NS_PER_S);
    assert_true(catalog_has(cluster_catalog(g.c), CHILD) == !all);
    struct raft_view was, view;
    raft_view(host_replica(host_of(&g, leader_of(&g, CHILD)), CHILD)->raft, &was);
    assert_true(was.commit > 5);
    for (unsigned i = 0; i < g.c->count; i++) {
        if (!all && i == leader) continue;
        server_crash(&g.c->servers[i], SIM_POWER_LOSS);
        server_restart_later(&g.c->servers[i], 100 * NS_PER_MS);
    }
    world_run(g.w, 5 * NS_PER_S);
    for (unsigned i = 0; i < g.c->count; i++) {
        struct replica *r = host_replica(host_of(&g, i), CHILD);
        if (r != NULL) raft_view(r->raft, &view);
        good = good && r != NULL && r->rebuilds == 0 && !r->fenced && view.commit >= was.commit;
        struct host_stats x;
        host_stats(host_of(&g, i), &x);
        good = good && x.rebuilt == 0;
    }
    good = good && ends_well(&g);
    rig_deinit(&g);
    return good;
}

static bool some_come_back(uint64_t seed) { return comes_back(seed, false); }

static void test_power_lost_before_it_is_durable(void **state)
{
    unsigned found = 0;
    for (uint64_t seed = 1; seed <= by_tier(1, 3); seed++) {
        assert_true(comes_back(seed, true));
        assert_true(some_come_back(seed));
#ifdef CAIRN_MUTATIONS
        found += caught("split_child_opened_empty", some_come_back, seed);
#endif
    }
    /* Not each time: the child is opened beside the loop, and its parent may apply the split again before that has ended. */
    assert_true(found != 0 || !mutations_compiled);
}

/* ---- a log that was torn before its node started ---- */

/* It loses power until the header of its last batch is garbled, so that its log can't say whose records are gone. */
static void tear_log(struct rig *g, unsigned node)
{
    struct sim_server *s = &g->c->servers[node];
    sim_disk_options(s->machine)->garbage_one_in = 1;
    for (int i = 0; i < 20 && log_replica(host_of(g, node)->log, 0) == NULL; i++) {
        for (int k = 0; k < 10000 && sim_disk_in_doubt(s->machine) == 0; k++) world_run(g->w, 20 * NS_PER_US);
        server_crash(s, SIM_POWER_LOSS);
        server_restart_later(s, 100 * NS_PER_MS);
        world_run(g->w, 5 * NS_PER_S);
    }
    assert_non_null(log_replica(host_of(g, node)->log, 0));
}

/* The log can't have lost anything of a replica whose id was given later. A suspect child would need the vote of the node that is down. */
static void test_child_is_no_suspect_for_an_earlier_loss(void **state)
{
    struct rig g;
    rig_init(&g, 1, 20 * NS_PER_MS, 100);
    const unsigned torn = 0;
    struct sim_server *down = &g.c->servers[1];
    tear_log(&g, torn);
    server_crash(down, SIM_KILL);
    server_restart_later(down, 12 * NS_PER_S);
    world_run(g.w, 5 * NS_PER_S);
    assert_true(admin_split_at(g.c, PARENT, SLOT));
    world_run(g.w, 5 * NS_PER_S);
    assert_true(has_child(&g, torn));
    struct raft_view view;
    raft_view(host_replica(host_of(&g, torn), CHILD)->raft, &view);
    assert_true(!view.suspect && view.leader != 0);
    world_run(g.w, 5 * NS_PER_S);
    assert_true(ends_well(&g));
    rig_deinit(&g);
}

/* ---- a leader that does not apply ---- */

/* The twin says at times that rows are not in memory. A worker would read them; this does the same at once. */
static void read_rows_from_disk(struct host *h)
{
    struct engine_iter *it = engine_iter_new(h->engine, NULL, (struct bytes){0}, (struct bytes){0}, ENGINE_DISK);
    for (engine_iter_first(it); engine_iter_valid(it);) engine_iter_next(it);
    engine_iter_free(it);
}

static int64_t ask_number(struct replica *r, uint16_t opcode, struct bytes body)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .flags = OP_READ, .body = body};
    struct buf out = {0};
    struct result result;
    read_rows_from_disk(r->host);
    assert_true(replica_read_now(r, &op, &(struct consistency){0}, &out));
    struct reader in = reader_of(buf_view(&out));
    assert_true(result_next(&in, &result));
    buf_deinit(&out);
    return result.tag == 'a' ? (int64_t)result.count : result.number;
}

/* DBSIZE adds up what partitions say: none may count what it does not serve. It counts what has expired until that is deleted. */
static bool counts_what_it_serves(struct replica *r)
{
    int64_t expired = ask_number(r, KV_DBSIZE, (struct bytes){0}) - ask_number(r, KV_KEYS, BYTES_LIT("*"));
    return expired >= 0 && expired <= r->counters.expires;
}

/* The parent's leader commits the split and does not get to apply it, while its lease goes on. The others do, and elect a leader of
 * the child, which takes writes. The old one is asked for reads all the while. */
static bool nothing_old_is_read(uint64_t seed)
{
    struct rig g;
    rig_init(&g, seed, 4 * NS_PER_MS, 400);
    unsigned node = leader_of(&g, PARENT);
    struct replica *r = host_replica(host_of(&g, node), PARENT);
    assert_true(admin_split_at(g.c, PARENT, SLOT));
    for (int i = 0; i < 40000 && r->splitting.barrier == NULL; i++) world_run(g.w, 50 * NS_PER_US);
    assert_int_equal(r->splitting.barrier->at.slot, SLOT);
    r->installing = true; /* nothing is applied meanwhile */
    assert_true(counts_what_it_serves(r));
    world_run(g.w, 7 * NS_PER_S); /* writes to it are sent elsewhere after a second or two */
    assert_true(replica_leads(r));
    assert_false(has_child(&g, node));
    assert_true(leader_of(&g, CHILD) != node);
    r->installing = false;
    bool good = ends_well(&g);
    rig_deinit(&g);
    return good;
}

static void test_leader_that_does_not_apply(void **state)
{
    for (uint64_t seed = 11; seed <= by_tier(11, 13); seed++) assert_true(nothing_old_is_read(seed));
}

#ifdef CAIRN_MUTATIONS
static void test_barrier_is_what_prevents_it(void **state)
{
    unsigned found = 0;
    for (uint64_t seed = 11; seed <= 14; seed++) found += caught("split_without_barrier", nothing_old_is_read, seed);
    assert_true(found != 0);
}
#endif

/* ---- a split that is applied late ---- */

/* What a leader answers while no limit of its clock is acknowledged, as just after a restart. -1: nothing yet. */
static int64_t exists_without_limit(struct replica *r, struct bytes body)
{
    struct liveness *l = &r->host->liveness;
    hlc_t wanted = l->limit_wanted;
    if (!replica_leads(r) || r->applied_term < 2 || raft_lease_until(r->raft) <= host_now(r->host)) return -1;
    l->limit_wanted = 0;
    int64_t n = ask_number(r, KV_EXISTS, body);
    l->limit_wanted = wanted;
    return n;
}

/* A key of the child expires between the logging of SPLIT and the child's first election. */
static bool expired_meanwhile_is_gone(uint64_t seed)
{
    struct rig g;
    struct given set = {0};
    struct buf keys = {0};
    int64_t exists = -1;
    rig_init(&g, seed, 20 * NS_PER_MS, 100);
    sim_clients_finish(g.clients);
    world_run(g.w, NS_PER_S);
    unsigned node = leader_of(&g, PARENT);
    struct replica *r = host_replica(host_of(&g, node), PARENT);
    assert_true(key_slot(BYTES_LIT("a")) >= SLOT);
    kv_build_set(&set.body, BYTES_LIT("a"), 0, (struct kv_when){KV_WHEN_RELATIVE, 2000}, BYTES_LIT("1"));
    give(&g, node, PARENT, &set, "a", KV_SET, LEVEL_STRONG);
    assert_true(admin_split_at(g.c, PARENT, SLOT));
    for (int i = 0; i < 20000 && r->splitting.barrier == NULL; i++) world_run(g.w, 50 * NS_PER_US);
    assert_true(r->splitting.barrier != NULL && set.answer.done);
    for (unsigned i = 0; i < g.c->count; i++) host_replica(host_of(&g, i), PARENT)->installing = true;
    world_run(g.w, 4 * NS_PER_S);
    for (unsigned i = 0; i < g.c->count; i++) host_replica(host_of(&g, i), PARENT)->installing = false;
    kv_build_keys(&keys, (struct bytes[]){BYTES_LIT("a")}, 1);
    for (int i = 0; i < 100000 && exists < 0; i++) {
        world_run(g.w, 50 * NS_PER_US);
        for (unsigned k = 0; k < g.c->count && exists < 0; k++)
            if (has_child(&g, k)) exists = exists_without_limit(host_replica(host_of(&g, k), CHILD), buf_view(&keys));
    }
    assert_true(exists >= 0);
    buf_deinit(&keys);
    given_deinit(&set);
    rig_deinit(&g);
    return exists == 0;
}

static void test_child_begins_at_the_present(void **state)
{
    assert_true(expired_meanwhile_is_gone(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("child_at_time_of_split", expired_meanwhile_is_gone, 1));
#endif
}

/* ---- a request that was made for the parent ---- */

/* What its gate had heard from the parent about forgotten sessions, after the split, says nothing of the child: that has forgotten
 * others since, and the op may be one of theirs. */
static bool the_forgotten_are_not_new(uint64_t seed)
{
    struct rig g;
    struct answer a = {0};
    struct buf body = {0}, encoded = {0};
    char key[16];
    rig_init(&g, seed, 20 * NS_PER_MS, 100);
    assert_true(admin_split_at(g.c, PARENT, SLOT));
    for (int i = 0; i < 100 && !(has_child(&g, 0) && has_child(&g, 1) && has_child(&g, 2)); i++)
        world_run(g.w, 20 * NS_PER_MS);
    world_run(g.w, NS_PER_S);
    struct replica *r = host_replica(host_of(&g, leader_of(&g, CHILD)), CHILD);
    for (unsigned i = 0; i < g.c->count; i++)
        host_replica(host_of(&g, i), CHILD)->windows.forgotten = r->shape.split_ts + hlc_from_ms(1000);
    for (int i = 0; i == 0 || key_slot(bytes_str(key)) < SLOT; i++) snprintf(key, sizeof key, "key%d", i);
    kv_build_key(&body, bytes_str(key));
    struct op op = {.semantics = OP_SEMANTICS,
                    .opcode = KV_GETDEL,
                    .flags = OP_HAS_ID | OP_SINCE,
                    .session = 12345,
                    .sequence = 1,
                    .resolved = 1,
                    .since = r->shape.split_ts + hlc_from_ms(2000),
                    .body = buf_view(&body)};
    op_encode(&op, &encoded);
    a.request = (struct replica_request){.kind = REPLICA_WRITE,
                                         .at.slot = key_slot(bytes_str(key)),
                                         .elsewhere = true,
                                         .op = buf_view(&encoded),
                                         .done = answered};
    assert_int_equal(replica_submit(r, &a.request), ST_OK);
    world_run(g.w, NS_PER_S);
    assert_true(a.done);
    rig_deinit(&g);
    buf_deinit(&body);
    buf_deinit(&encoded);
    return a.tag == 'W';
}

/* What the parent has executed, the child knows by its id. */
static bool a_retry_is_known(uint64_t seed)
{
    struct rig g;
    char key[16];
    rig_init(&g, seed, 20 * NS_PER_MS, 100);
    for (int i = 0; i == 0 || key_slot(bytes_str(key)) < SLOT; i++) snprintf(key, sizeof key, "n%d", i);
    assert_int_equal(ask_incr(&g, host_replica(host_of(&g, leader_of(&g, PARENT)), PARENT), key, false), 1);
    assert_true(admin_split_at(g.c, PARENT, SLOT));
    for (int i = 0; i < 100 && !(has_child(&g, 0) && has_child(&g, 1) && has_child(&g, 2)); i++)
        world_run(g.w, 20 * NS_PER_MS);
    world_run(g.w, NS_PER_S);
    int64_t again = ask_incr(&g, host_replica(host_of(&g, leader_of(&g, CHILD)), CHILD), key, true);
    rig_deinit(&g);
    return again == 1;
}

static void test_a_retry_is_known_to_the_child(void **state)
{
    assert_true(a_retry_is_known(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("split_without_windows", a_retry_is_known, 1));
#endif
}

static void test_what_the_parent_said_of_the_forgotten(void **state)
{
    assert_true(the_forgotten_are_not_new(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("since_of_another_partition", the_forgotten_are_not_new, 1));
#endif
}

/* The catalog has the child, and one store has yet to apply the split: it finds out once that the child can't be opened. */
static void test_late_store_does_not_try_again_and_again(void **state)
{
    struct rig g;
    rig_init(&g, 1, 20 * NS_PER_MS, 100);
    unsigned late = (leader_of(&g, PARENT) + 1) % g.c->count;
    struct host *h = host_of(&g, late);
    host_replica(h, PARENT)->installing = true; /* nothing is applied meanwhile */
    assert_true(admin_split_at(g.c, PARENT, SLOT));
    world_run(g.w, 5 * NS_PER_S);
    assert_true(catalog_has(g.c->servers[late].node->shards[0].saved, CHILD));
    for (int i = 0; i < 20000; i++) {
        world_run(g.w, 10 * NS_PER_US);
        assert_int_equal(host_opening(h), 0);
    }
    assert_false(has_child(&g, late));
    host_replica(h, PARENT)->installing = false;
    assert_true(ends_well(&g));
    assert_true(has_child(&g, late));
    rig_deinit(&g);
}

/* ---- a child that is asked for before its parent has made it ---- */

enum { LEFT = 2, RIGHT = 3, THIRD = 4, THIRD_SLOT = 12288 };

/* Returns a node that applies nothing of that partition from now on. */
static unsigned hold_back(struct rig *g, uint64_t partition_id)
{
    unsigned late = (leader_of(g, partition_id) + 1) % g->c->count;
    host_replica(host_of(g, late), partition_id)->installing = true;
    return late;
}

static bool saved_partition(struct rig *g, unsigned node, uint64_t id, struct catalog_partition *out)
{
    return catalog_partition(g->c->servers[node].node->shards[0].saved, id, out);
}

static void split_without(struct rig *g, unsigned late, uint64_t partition_id)
{
    struct catalog_partition p;
    assert_true(admin_split_at(g->c, partition_id, THIRD_SLOT));
    for (int i = 0; i < 500 && !saved_partition(g, late, THIRD, &p); i++) world_run(g->w, 20 * NS_PER_MS);
    assert_true(saved_partition(g, late, THIRD, &p));
}

static bool catches_up_after_restart(struct rig *g, unsigned late)
{
    server_crash(&g->c->servers[late], SIM_POWER_LOSS);
    server_restart_later(&g->c->servers[late], 100 * NS_PER_MS);
    world_run(g->w, 5 * NS_PER_S);
    bool good = ends_well(g) && host_replica(host_of(g, late), THIRD) != NULL;
    rig_deinit(g);
    return good;
}

/* By the catalog, the parent is about to be merged into its left neighbour. */
static bool split_then_merge(uint64_t seed)
{
    struct rig g;
    struct catalog_partition p = {0};
    rig_init_with(&g, seed, 20 * NS_PER_MS, 100, 1, 2);
    unsigned late = hold_back(&g, RIGHT);
    split_without(&g, late, RIGHT);
    assert_true(admin_merge_at(g.c, LEFT, true));
    for (int i = 0; i < 500 && saved_partition(&g, late, RIGHT, &p) && p.merge.epoch == 0; i++)
        world_run(g.w, 20 * NS_PER_MS);
    assert_true(p.merge.epoch != 0);
    return catches_up_after_restart(&g, late);
}

/* The child's slots are those of a closed copy that the catalog does not name any more. */
static bool merge_then_split(uint64_t seed)
{
    struct rig g;
    struct catalog_partition p;
    rig_init_with(&g, seed, 20 * NS_PER_MS, 100, 1, 2);
    unsigned late = hold_back(&g, LEFT);
    assert_true(admin_merge_at(g.c, LEFT, true));
    for (int i = 0; i < 500 && saved_partition(&g, late, RIGHT, &p); i++) world_run(g.w, 20 * NS_PER_MS);
    assert_false(saved_partition(&g, late, RIGHT, &p));
    split_without(&g, late, LEFT);
    return catches_up_after_restart(&g, late);
}

/* The child is given up while it is being opened. */
static bool parent_keeps_its_rows(uint64_t seed)
{
    struct rig g;
    struct error err = {0};
    rig_init(&g, seed, 20 * NS_PER_MS, 100);
    struct host *h = host_of(&g, (leader_of(&g, PARENT) + 1) % g.c->count);
    const struct replica *parent = host_replica(h, PARENT);
    struct replica_spec spec = {.partition_id = CHILD,
                                .replica_id = 1000,
                                .table = parent->table,
                                .by = parent->by,
                                .lo.slot = SLOT,
                                .hi = parent->hi,
                                .from_split = true};
    world_enter(g.c->servers[(leader_of(&g, PARENT) + 1) % g.c->count].machine);
    assert_int_equal(host_open_replica(h, &spec, &err), ST_NOT_READY);
    assert_true(host_drop_replica(h, CHILD));
    world_leave(g.w);
    world_run(g.w, NS_PER_S);
    bool good = host_opening(h) == 0 && ends_well(&g);
    rig_deinit(&g);
    return good;
}

static void test_child_asked_for_too_early(void **state)
{
    assert_true(split_then_merge(1));
    assert_true(merge_then_split(1));
    assert_true(parent_keeps_its_rows(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("right_copy_opened_late", split_then_merge, 1));
    assert_true(caught("merge_over_later_child", merge_then_split, 1));
    assert_true(caught("unborn_child_dropped", parent_keeps_its_rows, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_barrier_is_what_prevents_it),
#endif
        cmocka_unit_test(test_power_lost_before_it_is_durable),
        cmocka_unit_test(test_child_is_no_suspect_for_an_earlier_loss),
        cmocka_unit_test(test_leader_that_does_not_apply),
        cmocka_unit_test(test_child_begins_at_the_present),
        cmocka_unit_test(test_a_retry_is_known_to_the_child),
        cmocka_unit_test(test_late_store_does_not_try_again_and_again),
        cmocka_unit_test(test_child_asked_for_too_early),
        cmocka_unit_test(test_what_the_parent_said_of_the_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

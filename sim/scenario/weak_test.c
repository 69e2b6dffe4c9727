/* weak_test.c - a write at the level weak is answered while no disk has it, is in no read until it is committed, and is lost with its leader. An
 * ordinary one is not answered. SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/move/kv_seal.h"
#include "sim/scenario/rig_test_util.h"

enum { PARTITION = 2 };

static struct sim_server *leading(struct rig *g)
{
    for (unsigned i = 0; i < g->c->count; i++) {
        struct sim_server *s = &g->c->servers[i];
        if (s->node != NULL && replica_leads(host_replica(host_of(g, i), PARTITION))) return s;
    }
    fail_msg("nobody leads");
    return NULL;
}

/* By a strong read of whoever leads. */
static bool is_there(struct rig *g, const char *key)
{
    struct sim_server *s = leading(g);
    struct buf out = {0};
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_EXISTS, .flags = OP_READ};
    struct buf body = {0};
    struct bytes name = bytes_str(key);
    kv_build_keys(&body, &name, 1);
    op.body = buf_view(&body);
    assert_true(reads_at_once(g, s, replica_on(s, PARTITION), &op, &(struct consistency){0}, &out));
    struct reader in = reader_of(buf_view(&out));
    struct result value = {0};
    assert_true(result_next(&in, &value) && value.tag == 'i');
    buf_deinit(&body);
    buf_deinit(&out);
    return value.number == 1;
}

static void cut_off(struct rig *g, unsigned node)
{
    for (unsigned i = 0; i < g->c->count; i++)
        if (i != node) net_cut_both(g->c->servers[node].machine, g->c->servers[i].machine);
}

static void test_weak_writes(void **state)
{
    struct rig g;
    struct given kept, lost, strong;
    rig_init(&g, 1, 500 * NS_PER_MS, 60);
    unsigned was = leader_of(&g, PARTITION);
    give_set(&g, was, PARTITION, &kept, "kept", LEVEL_WEAK);
    world_run(g.w, 200 * NS_PER_MS);
    assert_true(kept.answer.done);
    assert_int_equal(kept.answer.request.consistency.got.level, LEVEL_WEAK);
    assert_int_equal(kept.answer.request.consistency.got.copies, 0);
    assert_true(is_there(&g, "kept"));

    cut_off(&g, was); /* its lease goes on for a while */
    give_set(&g, was, PARTITION, &lost, "lost", LEVEL_WEAK);
    give_set(&g, was, PARTITION, &strong, "strong", LEVEL_STRONG);
    world_run(g.w, 20 * NS_PER_MS);
    assert_true(lost.answer.done);
    assert_false(strong.answer.done);
    assert_false(is_there(&g, "lost"));
    server_crash(&g.c->servers[was], SIM_POWER_LOSS);
    world_run(g.w, 5 * NS_PER_S);
    assert_true(is_there(&g, "kept"));
    assert_false(is_there(&g, "lost"));
    given_deinit(&kept);
    given_deinit(&lost);
    given_deinit(&strong);
    rig_deinit(&g);
}

/* One that follows a seal into the log will not be executed. Other keys are weak again once the seal is applied. */
static void test_behind_a_seal(void **state)
{
    struct rig g;
    struct given seal = {0}, behind, later, other;
    rig_init(&g, 1, 500 * NS_PER_MS, 60);
    unsigned node = leader_of(&g, PARTITION);
    give_set(&g, node, PARTITION, &other, "other", LEVEL_STRONG);
    world_run(g.w, 200 * NS_PER_MS);
    given_deinit(&other);
    kv_build_seal(&seal.body, &(struct kv_seal){BYTES_LIT("n"), TABLE_DEFAULT, KV_STRING, 9}, 1, 1);
    give(&g, node, PARTITION, &seal, "n", KV_SEAL, LEVEL_STRONG);
    give_set(&g, node, PARTITION, &behind, "n", LEVEL_WEAK);
    world_run(g.w, 200 * NS_PER_MS);
    give_set(&g, node, PARTITION, &later, "n", LEVEL_WEAK);
    give_set(&g, node, PARTITION, &other, "other", LEVEL_WEAK);
    world_run(g.w, 200 * NS_PER_MS);
    assert_int_equal(seal.answer.tag, 'i');
    assert_int_equal(behind.answer.tag, 'S');
    assert_int_equal(later.answer.tag, 'S');
    assert_int_equal(other.answer.request.consistency.got.level, LEVEL_WEAK);
    given_deinit(&seal);
    given_deinit(&behind);
    given_deinit(&later);
    given_deinit(&other);
    rig_deinit(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_weak_writes), cmocka_unit_test(test_behind_a_seal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* resent_commit_test.c - a PREPARE or COMMIT that is in doubt, as after a change of leaders, does not wait for a lock.
 * SPDX-License-Identifier: Apache-2.0
 *
 * If it did, it would deadlock with a holder that wants a key which the transaction has prepared. No probe finds that cycle. */
#include "model/catalog/catalog.h"
#include "model/txn/txn_op.h"
#include "sim/scenario/data_test_util.h"

#define flight gate_flight /* a replica has a struct of the same name */
#include "router/gate/flight_internal.h"

enum { NODES = 3 };
/* They lie in all four partitions, so some go in a PREPARE and some in the COMMIT. */
static const char *const keys[] = {"key-0", "key-1", "key-2", "key-3"};
static const char *contended;

static void lock_one(struct actor *a)
{
    a->table = TABLE_DEFAULT;
    txn_begin(a->s, (struct txn_options){0});
    OK(lock_key(a, contended, DATA_UPDATE, 0));
}

static void lock_the_rest_and_commit(struct actor *a)
{
    a->table = TABLE_DEFAULT;
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        OK(lock_key(a, keys[i], DATA_UPDATE, 0));
        put(a, keys[i], "holder");
    }
    OK(txn_commit(a->s, &a->err));
}

static void write_without_locks(struct actor *a)
{
    a->table = TABLE_DEFAULT;
    txn_begin(a->s, (struct txn_options){0});
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) put(a, keys[i], "writer");
    OK(txn_commit(a->s, &a->err));
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) HAS(keys[i], "writer");
}

/* Does to such ops that are under way what the news of another leader does. Returns how many there were. */
static unsigned put_in_doubt(struct gate *gate, uint64_t partition_id, uint16_t opcode)
{
    unsigned count = 0;
    for (struct link *k = list_first(&gate->sent); k != NULL; k = list_next(&gate->sent, k)) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        if (f->request->opcode != opcode || f->place->partition_id != partition_id) continue;
        f->unknown = true;
        count++;
    }
    return count;
}

static bool both_commit(uint64_t opcode)
{
    struct rig g;
    struct actor holder = {0}, writers[NODES] = {0};
    unsigned in_doubt = 0;
    data_rig_init(&g, 1);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        struct point at;
        uint64_t partition_id, gained;
        contended = keys[i];
        place_of(catalog_table(cluster_catalog(g.c), TABLE_DEFAULT)->is.by, K(contended), &at);
        assert_true(catalog_route(cluster_catalog(g.c), TABLE_DEFAULT, &at, &partition_id, &gained));
        actor_run(&g, 0, &holder, lock_one);
        unsigned node = (leader_of(&g, partition_id) + 1) % NODES, met = 0;
        actor_start(&g, node, &writers[node], write_without_locks);
        for (unsigned step = 0; step < 10000; step++) {
            world_run(g.w, 10 * NS_PER_US);
            if (met == 0) met = put_in_doubt(g.c->servers[node].node->shards[0].gate, partition_id, (uint16_t)opcode);
        }
        in_doubt += met;
        actor_run(&g, 0, &holder, lock_the_rest_and_commit);
        actor_wait(&writers[node]);
    }
    rig_deinit(&g);
    return in_doubt != 0;
}

static void test_a_prepare_in_doubt_gives_way(void **state)
{
    assert_true(both_commit(TXN_OP_PREPARE));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("txn_resent_piece_waits_for_lock", both_commit, TXN_OP_PREPARE));
#endif
}

static void test_a_commit_in_doubt_gives_way(void **state)
{
    assert_true(both_commit(TXN_OP_COMMIT));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("txn_resent_piece_waits_for_lock", both_commit, TXN_OP_COMMIT));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_prepare_in_doubt_gives_way),
        cmocka_unit_test(test_a_commit_in_doubt_gives_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* gate_test.c - what a gate believes of leaders: news in any order, answers that do not come, doubts.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Node 1 has two shards; the gate is shard 0's, and the replica of the partition is on store 1, so on shard 1, where the test
 * answers for it. Nodes 2 and 3 have replicas too; nothing reaches them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "env/fake_env.h"
#include "mesh/mesh.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/op_version.h"
#include "model/result.h"
#include "model/txn/txn_op.h"
#include "replica/host/host.h"
#include "router/gate/gate.h"
#include "table/place.h"

enum { SHARDS = 2, PARTITION = 2, HERE = 1, ELSEWHERE = 3 };

struct test {
    struct fake_env *env;
    struct env_loop *loops[SHARDS];
    struct mesh *meshes[SHARDS];
    struct gate *gate;
    struct catalog *catalog;
    bool silent;        /* the replica on shard 1 does not answer */
    enum status answer; /* else: what it answers */
    store_addr_t hint;  /* who leads, by its answer */
    size_t asked;
    uint64_t
        child; /* the partition that has the slot since a split or merge, by its answers; 0: the one that was asked */
    uint64_t gained;            /* … by this plan */
    struct request_head last;   /* of what it was asked; op is not kept */
    uint64_t session, sequence; /* … of its op */
    size_t last_body;           /* bytes of its op's body, that are all 'b' */
    struct buf result;          /* of its answers; empty: OK, or none */
    uint16_t last_shard;
    struct request request;
    size_t body; /* bytes of the request's body */
    size_t done;
    size_t version_reads;             /* of the metadata partition, which the test answers by hand */
    struct request_head version_read; /* the last */
};

/* ---- the world around the gate ---- */

static void reply(struct test *t, enum status st, store_addr_t hint)
{
    struct buf b = {0};
    struct reply_head p = {.request_id = t->last.request_id,
                           .partition_id = t->child != 0 ? t->child : t->last.partition_id,
                           .gained = t->gained,
                           .status = (uint8_t)st,
                           .leader = hint,
                           .result = t->result.n != 0 ? buf_view(&t->result)
                                     : st == ST_OK    ? BYTES_LIT("o")
                                                      : (struct bytes){0}};
    reply_encode(&p, &b);
    assert_int_equal(
        mesh_send(t->meshes[1], HERE, (uint16_t)(MESH_SHARD + t->last_shard), MESH_URGENT, MESH_REPLY, buf_view(&b)),
        ST_OK);
    buf_deinit(&b);
}

static void deliver_gate(void *ctx, const struct mesh_frame *f)
{
    struct test *t = ctx;
    if (f->kind == MESH_REPLY) gate_deliver(t->gate, f);
}

static void deliver_store(void *ctx, const struct mesh_frame *f)
{
    struct test *t = ctx;
    if (f->kind != MESH_REQUEST) return;
    assert_true(request_decode(f->body, &t->last));
    if (t->last.kind == REPLICA_WITHDRAW) return;
    struct op op;
    assert_true(op_decode(t->last.op, &op));
    if (op.opcode == CATALOG_READ) {
        assert_true(bytes_equal(op.body, CATALOG_READ_VERSION_BODY));
        t->version_read = t->last;
        t->version_reads++;
        return;
    }
    for (t->last_body = 0; op.opcode == 300 && t->last_body < op.body.n; t->last_body++)
        assert_int_equal(op.body.p[t->last_body], 'b');
    t->last.op = (struct bytes){0};
    t->session = op.session;
    t->sequence = op.sequence;
    t->last_shard = f->from_shard;
    t->asked++;
    if (!t->silent) reply(t, t->answer, t->hint);
}

static struct replica *no_replica(void *ctx, uint64_t partition_id) { return NULL; }

static void on_done(struct request *r)
{
    struct test *t = CONTAINER_OF(r, struct test, request);
    t->done++;
    buf_deinit(&r->body);
}

static struct catalog *make_catalog(bool here)
{
    struct catalog *c = catalog_new();
    static const uint64_t nodes[] = {HERE, 2, ELSEWHERE};
    c->epoch = here ? 1 : 2;
    c->node_count = ARRAY_COUNT(nodes);
    c->nodes = mem_zalloc(c->node_count * sizeof *c->nodes);
    struct catalog_partition p = {
        .id = PARTITION, .epoch = c->epoch, .table = TABLE_DEFAULT, .hi.slot = SLOTS, .first_hi.slot = SLOTS};
    for (size_t i = 0; i < c->node_count; i++) {
        c->nodes[i] = (struct catalog_node){.id = nodes[i], .epoch = 1, .state = NODE_UP, .stores = 2};
        snprintf(c->nodes[i].address, sizeof c->nodes[i].address, "n%u:7000", (unsigned)nodes[i]);
        if (nodes[i] == HERE && !here) continue;
        p.replicas[p.count++] = (struct catalog_replica){
            .replica_id = i + 1, .store = store_addr(nodes[i], 1), .roles = RAFT_VOTER};
    }
    catalog_set_partition(c, &p);
    return c;
}

static int setup(void **state)
{
    struct test *t = mem_zalloc(sizeof *t);
    static const uint8_t cluster[16] = {1};
    t->env = fake_env_new();
    for (uint16_t i = 0; i < SHARDS; i++) {
        t->loops[i] = fake_loop_new(t->env);
        struct mesh_options o = {.loop = t->loops[i],
                                 .node_id = HERE,
                                 .shard = i,
                                 .shard_count = SHARDS,
                                 .deliver = i == 0 ? deliver_gate : deliver_store,
                                 .ctx = t,
                                 .frame_bytes_max = 1 << 20,
                                 .peers_max = 4,
                                 .queue_bytes_max = {1 << 20, 1 << 20}};
        memcpy(o.cluster_id, cluster, 16);
        t->meshes[i] = mesh_new(&o);
    }
    for (uint16_t i = 0; i < SHARDS; i++) mesh_link_local(t->meshes[i], t->meshes);
    struct gate_options o = {.loop = t->loops[0],
                             .mesh = t->meshes[0],
                             .requests_max = 100,
                             .timeout_ns = 5 * NS_PER_S,
                             .attempt_ns = NS_PER_S,
                             .local = no_replica,
                             .ctx = t};
    t->gate = gate_new(&o);
    gate_set_self(t->gate, HERE);
    t->catalog = make_catalog(true);
    gate_set_catalog(t->gate, t->catalog);
    *state = t;
    return 0;
}

static int teardown(void **state)
{
    struct test *t = *state;
    gate_free(t->gate);
    catalog_unref(t->catalog);
    buf_deinit(&t->result);
    for (uint16_t i = 0; i < SHARDS; i++) mesh_free(t->meshes[i]);
    fake_env_free(t->env);
    mem_free(t);
    return 0;
}

static void submit(struct test *t, enum request_kind kind)
{
    t->request = (struct request){
        .kind = (uint8_t)kind, .table = TABLE_DEFAULT, .at.slot = 5, .opcode = 300, .done = on_done};
    if (kind != REQUEST_WRITE) t->request.op_flags = OP_READ;
    t->request.since_ns = t->env->now_ns;
    memset(buf_extend(&t->request.body, t->body), 'b', t->body);
    gate_submit(t->gate, &t->request);
}

static uint64_t leader_by_map(struct test *t)
{
    struct gate_map map;
    gate_map(t->gate, TABLE_DEFAULT, &map);
    assert_int_equal(map.partition_count, 1);
    return map.partitions[0].leader_node;
}

static void own(struct test *t, uint64_t node, uint64_t term)
{
    gate_leader(t->gate, PARTITION, node != 0 ? store_addr(node, 1) : 0, term, true);
}

static void meta(struct test *t, uint64_t node, uint64_t term)
{
    gate_leader(t->gate, PARTITION, store_addr(node, 1), term, false);
}

/* ---- tests ---- */

/* The order in which news comes does not matter: the newest term counts, and in it what the replica here says. */
static void test_news_order(void **state)
{
    struct test *t = *state;
    assert_int_equal(leader_by_map(t), 0);
    meta(t, 2, 3);
    assert_int_equal(leader_by_map(t), 2);
    own(t, HERE, 4);
    assert_int_equal(leader_by_map(t), HERE);
    meta(t, 2, 3); /* meta has not heard yet */
    own(t, 2, 3);
    assert_int_equal(leader_by_map(t), HERE);
    own(t, 0, 4); /* it stepped down */
    assert_int_equal(leader_by_map(t), 0);
    meta(t, HERE, 4); /* what meta heard before that */
    assert_int_equal(leader_by_map(t), 0);
    meta(t, ELSEWHERE, 5); /* the replica here has not heard of the election */
    assert_int_equal(leader_by_map(t), ELSEWHERE);
    own(t, 0, 4);
    assert_int_equal(leader_by_map(t), ELSEWHERE);
    own(t, ELSEWHERE, 5);
    own(t, ELSEWHERE, 5);
    assert_int_equal(leader_by_map(t), ELSEWHERE);
    own(t, 0, 6); /* it hears of the term, never of its leader; and meta says that only once */
    meta(t, 2, 6);
    own(t, 0, 6);
    assert_int_equal(leader_by_map(t), 2);
}

/* Where no replica is left on this node, meta's news of the same term count again. */
static void test_news_of_a_moved_replica(void **state)
{
    struct test *t = *state;
    own(t, ELSEWHERE, 4);
    own(t, 0, 4);
    meta(t, ELSEWHERE, 4);
    assert_int_equal(leader_by_map(t), 0);
    catalog_unref(t->catalog);
    t->catalog = make_catalog(false);
    gate_set_catalog(t->gate, t->catalog);
    meta(t, ELSEWHERE, 4);
    assert_int_equal(leader_by_map(t), ELSEWHERE);
}

static void on_queued_done(struct request *r) { buf_deinit(&r->body); }

/* A write is not sent again while those before it are being answered; but at once when a later one is, or when answers have stopped. */
static void test_a_queued_write_is_not_sent_again(void **state)
{
    struct test *t = *state;
    static struct request writes[6];
    struct request_head heads[ARRAY_COUNT(writes)];
    own(t, HERE, 4);
    t->silent = true;
    for (size_t i = 0; i < ARRAY_COUNT(writes); i++) {
        writes[i] = (struct request){
            .kind = REQUEST_WRITE, .table = TABLE_DEFAULT, .at.slot = 5, .opcode = 300, .done = on_queued_done};
        gate_submit(t->gate, &writes[i]);
        fake_advance(t->env, NS_PER_MS);
        heads[i] = t->last;
    }
    for (size_t i = 0; i < 3; i++) {
        fake_advance(t->env, 700 * NS_PER_MS);
        t->last = heads[i];
        reply(t, ST_OK, 0);
    }
    fake_advance(t->env, 200 * NS_PER_MS);
    assert_int_equal(t->asked, 6);
    t->last = heads[4];
    reply(t, ST_OK, 0);
    fake_advance(t->env, 500 * NS_PER_MS);
    assert_true(writes[3].attempts > 1);
    assert_int_equal(writes[5].attempts, 1);
    fake_advance(t->env, 700 * NS_PER_MS);
    assert_true(writes[5].attempts > 1);
}

/* A node that was stopped for long finds all its attempts late when it goes on. Its replica still leads (or leads again), and
 * says so only once: the gate must not forget it because nobody answered. */
static void test_silence_is_no_news(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    t->silent = true;
    submit(t, REQUEST_READ);
    fake_run(t->env);
    assert_int_equal(t->asked, 1);
    fake_advance(t->env, 1500 * NS_PER_MS); /* the attempt is given up, others are asked */
    assert_int_equal(leader_by_map(t), HERE);
    assert_true(gate_leads(t->gate, TABLE_DEFAULT, &(struct point){.slot = 5}));
    own(t, HERE, 4); /* said again: no news */
    t->silent = false;
    t->answer = ST_OK;
    fake_advance(t->env, 2 * NS_PER_S); /* among the members that are asked in turn is this one */
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
    assert_int_equal(leader_by_map(t), HERE);
    size_t asked = t->asked;
    submit(t, REQUEST_READ); /* no doubt any more: it is asked first */
    fake_run(t->env);
    assert_int_equal(t->asked, asked + 1);
    assert_int_equal(t->done, 2);
    assert_int_equal(t->request.attempts, 1);
}

/* "I do not lead" that was sent before the election, and comes after the news of it. */
static void test_late_refusal(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    t->silent = true;
    submit(t, REQUEST_WRITE);
    fake_run(t->env);
    reply(t, ST_NOT_LEADER, 0);
    own(t, HERE, 5);
    fake_run(t->env);
    assert_int_equal(leader_by_map(t), HERE);
    t->silent = false;
    t->answer = ST_OK;
    fake_advance(t->env, NS_PER_S);
    assert_int_equal(t->request.status, ST_OK);
    assert_int_equal(leader_by_map(t), HERE);
    gate_stop(t->gate);
    fake_run(t->env);
    assert_int_equal(t->done, 1);
}

/* A hint of one who knows less than the news is followed once, and does not stay: the news is repeated. */
static void test_old_hint(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    t->answer = ST_NOT_LEADER;
    t->hint = store_addr(2, 1);
    submit(t, REQUEST_READ);
    fake_run(t->env);
    t->answer = ST_OK;
    own(t, HERE, 4);
    assert_int_equal(leader_by_map(t), HERE);
    fake_advance(t->env, NS_PER_S);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
}

/* Nobody answers: at the deadline a read was not executed, and of a write it is not known. */
static void test_deadlines(void **state)
{
    struct test *t = *state;
    t->silent = true;
    own(t, HERE, 4);
    submit(t, REQUEST_READ);
    fake_advance(t->env, 6 * NS_PER_S);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_UNAVAILABLE);
    submit(t, REQUEST_WRITE);
    fake_advance(t->env, 6 * NS_PER_S);
    assert_int_equal(t->done, 2);
    assert_int_equal(t->request.status, ST_OUTCOME_UNKNOWN);
}

/* Whoever waits for something waits on: nothing yet, a leader that is gone, a new one. Only a cancel ends it. */
static void test_await(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    buf_put_u8(&t->result, 'N');
    t->silent = true;
    submit(t, REQUEST_AWAIT);
    fake_advance(t->env, 4 * NS_PER_S);
    assert_int_equal(t->asked, 1);
    assert_int_equal(t->last.kind, REPLICA_AWAIT);
    reply(t, ST_OK, 0); /* nothing in all that time: it asks again, and says how long it has waited */
    fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->asked, 2);
    assert_true(t->last.waited_ms >= 4000 && t->last.waited_ms < 4200);
    fake_advance(t->env, 7 * NS_PER_S); /* no answer, not even that there is nothing */
    assert_true(t->asked >= 3);
    size_t asked = t->asked;
    own(t, 0, 5);
    fake_advance(t->env, 20 * NS_PER_S);
    own(t, HERE, 6);
    t->silent = false;
    t->answer = ST_OK;
    buf_clear(&t->result);
    buf_put_u8(&t->result, 'o');
    fake_advance(t->env, 7 * NS_PER_S); /* the last one asked may have been this one, which was silent */
    assert_true(t->asked > asked);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
    t->silent = true;
    submit(t, REQUEST_AWAIT);
    fake_advance(t->env, NS_PER_S);
    uint64_t request_id = t->last.request_id;
    gate_cancel(t->gate, &t->request);
    buf_deinit(&t->request.body);
    fake_advance(t->env, 10 * NS_PER_MS);
    assert_int_equal(t->last.kind, REPLICA_WITHDRAW);
    assert_int_equal(t->last.request_id, request_id);
    reply(t, ST_OK, 0);
    fake_advance(t->env, 20 * NS_PER_S);
    assert_int_equal(t->done, 1);
}

/* The late answer to an attempt that was given up starts no further one: there would be two from then on. */
static void test_await_is_not_doubled(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    buf_put_u8(&t->result, 'N');
    t->silent = true;
    submit(t, REQUEST_AWAIT);
    fake_advance(t->env, NS_PER_S);
    struct request_head first = t->last;
    fake_advance(t->env, 6 * NS_PER_S);
    assert_int_equal(t->asked, 2);
    struct request_head second = t->last;
    t->last = first;
    reply(t, ST_OK, 0);
    fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->asked, 2);
    t->last = second;
    reply(t, ST_OK, 0);
    fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->asked, 3);
}

/* While the replica says that it works at a request it is neither asked again nor given up, past any deadline. */
static void test_work_takes_its_time(void **state)
{
    struct test *t = *state;
    t->silent = true;
    own(t, HERE, 4);
    for (size_t i = 0; i < 2; i++) {
        submit(t, REQUEST_READ);
        fake_run(t->env);
        for (int k = 0; k < 40; k++) {
            buf_put_u64(&t->result, k == 39 ? 50 << 20 : 0); /* at last: the answer is on its way */
            reply(t, ST_NOT_READY, 0);
            buf_clear(&t->result);
            fake_advance(t->env, 500 * NS_PER_MS);
        }
        assert_int_equal(t->asked, i + 1);
        assert_int_equal(t->done, i);
        fake_advance(t->env, 5 * NS_PER_S);
        assert_int_equal(t->done, i);
        if (i == 0) reply(t, ST_OK, 0);
        fake_advance(t->env, 2 * NS_PER_S);
        assert_int_equal(t->done, i + 1); /* or it never comes */
        assert_int_equal(t->request.status, i == 0 ? ST_OK : ST_UNAVAILABLE);
    }
}

/* A partition that is lost says why at once, also through the gate of another shard. */
static void test_lost_partition(void **state)
{
    struct test *t = *state;
    t->answer = ST_UNAVAILABLE;
    buf_put_bytes(&t->result, BYTES_LIT("the log of store 1 is damaged"));
    submit(t, REQUEST_WRITE);
    fake_advance(t->env, 100 * NS_PER_MS);
    own(t, HERE, 4);
    fake_advance(t->env, 500 * NS_PER_MS);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_UNAVAILABLE);
    assert_non_null(strstr(t->request.err.text, "store 1 is damaged"));
}

/* An op whose session was forgotten is sent again as a newer one, with all that is in it, however large it is. */
static void test_forgotten_session(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    t->body = 200000;
    t->answer = ST_OK;
    result_forgotten(&t->result, 77);
    submit(t, REQUEST_WRITE);
    for (int i = 0; i < 100 && t->asked == 0; i++) fake_turn(t->env);
    assert_int_equal(t->last_body, 200000);
    buf_clear(&t->result);
    fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->asked, 2);
    assert_int_equal(t->last_body, 200000);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
}

/* A refusal that comes twice ends one attempt. Taken for the answer to the next one, which may be executed, it would have the
 * op made anew: executed twice. (Found by `cairn sim --profile copies`.) */
static void refused_twice(struct test *t, bool forgotten)
{
    own(t, HERE, 4);
    t->answer = forgotten ? ST_OK : ST_NOT_LEADER;
    t->hint = forgotten ? 0 : store_addr(HERE, 1);
    if (forgotten) result_forgotten(&t->result, 77);
    submit(t, REQUEST_WRITE);
    for (int i = 0; i < 100 && t->asked == 0; i++) fake_turn(t->env);
    assert_int_equal(t->asked, 1);
    t->silent = true;
    struct request_head first = t->last;
    fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->asked, 2);
    struct request_head second = t->last;
    assert_true(first.request_id != second.request_id);
    for (int i = 0; i < 3; i++) {
        t->last = first;
        reply(t, t->answer, t->hint);
        fake_advance(t->env, 100 * NS_PER_MS);
        assert_int_equal(t->asked, 2);
        assert_int_equal(t->done, 0);
    }
    t->last = second;
    buf_clear(&t->result);
    reply(t, ST_OK, 0);
    fake_run(t->env);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
}

static void test_forgotten_twice(void **state) { refused_twice(*state, true); }
static void test_not_leader_twice(void **state) { refused_twice(*state, false); }

/* The partition was split, and its store says who has the slot now: the op goes there under the id that it has, for it may have been
 * executed before the split. Only when that id is forgotten there, and was refused, it becomes an op of the new partition. */
static void test_split(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    t->answer = ST_MOVED;
    t->child = PARTITION + 1;
    t->gained = 9;
    submit(t, REQUEST_WRITE);
    for (int i = 0; i < 100 && t->asked == 0; i++) fake_turn(t->env);
    uint64_t session = t->session, sequence = t->sequence;
    assert_int_equal(t->last.partition_id, PARTITION);
    assert_int_equal(t->last.at.slot, 5);
    assert_false(t->last.elsewhere);
    t->answer = ST_OK;
    result_forgotten(&t->result, 77);
    for (int i = 0; i < 100 && t->asked == 1; i++) fake_turn(t->env);
    assert_int_equal(t->last.partition_id, PARTITION + 1);
    assert_true(t->last.elsewhere);
    assert_true(t->session == session && t->sequence == sequence);
    buf_clear(&t->result);
    fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->asked, 3);
    assert_false(t->last.elsewhere);
    assert_true(t->session != session);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
}

/* The partition was merged into one with a lower id. An answer of the time before, that comes late, does not lead back. */
static void test_merge(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    t->answer = ST_MOVED;
    t->child = PARTITION - 1;
    t->gained = 9;
    submit(t, REQUEST_WRITE);
    for (int i = 0; i < 100 && t->asked == 0; i++) fake_turn(t->env);
    t->silent = true;
    for (int i = 0; i < 100 && t->asked == 1; i++) fake_turn(t->env);
    assert_int_equal(t->last.partition_id, PARTITION - 1);
    assert_true(t->last.elsewhere);
    t->child = PARTITION;
    t->gained = 8;
    reply(t, ST_MOVED, 0);
    fake_run(t->env);
    assert_int_equal(t->done, 0);
    t->silent = false;
    t->answer = ST_OK;
    t->child = PARTITION - 1;
    t->gained = 9;
    reply(t, ST_OK, 0);
    fake_run(t->env);
    assert_int_equal(t->asked, 2);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void submit_large(struct test *t, size_t n)
{
    t->request = (struct request){
        .kind = REQUEST_WRITE, .table = TABLE_DEFAULT, .at.slot = 5, .opcode = 300, .done = on_done};
    memset(buf_extend(&t->request.body, n), 'b', n);
    gate_submit(t->gate, &t->request);
}

/* What is refused at once is told so from a task, never inside gate_submit. */
static void test_refused_later(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    submit_large(t, 2 << 20); /* larger than a frame */
    assert_int_equal(t->done, 0);
    fake_run(t->env);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_TOO_LARGE);
    assert_int_equal(t->asked, 0);
}

/* The gate hears that the catalog's tables are those below `next`, but for the one that was dropped (0: none). */
static void hear_tables(struct test *t, uint32_t next, uint32_t dropped)
{
    struct catalog *c = catalog_copy(t->catalog);
    c->epoch++;
    c->next_table = next;
    c->table_count = 0;
    c->tables = mem_realloc(c->tables, next * sizeof *c->tables);
    for (uint32_t id = TABLE_DEFAULT; id < next; id++)
        if (id != dropped) c->tables[c->table_count++] = (struct catalog_table){.id = id, .rows = id};
    c->dropped_count = dropped != 0;
    struct catalog_partition p;
    assert_true(catalog_partition(c, PARTITION, &p));
    p.table = dropped == next - 1 ? TABLE_DEFAULT : next - 1;
    catalog_set_partition(c, &p);
    catalog_unref(t->catalog);
    t->catalog = c;
    gate_set_catalog(t->gate, c);
}

static void submit_to(struct test *t, enum request_kind kind, uint32_t table)
{
    t->request = (struct request){.kind = (uint8_t)kind, .table = table, .opcode = 300, .done = on_done};
    if (kind == REQUEST_READ) t->request.op_flags = OP_READ;
    gate_submit(t->gate, &t->request);
}

/* A store refuses the epoch, and its catalog comes: the table takes smaller values than the write has. */
static void refuse_epoch(struct test *t, bool lost_first)
{
    own(t, HERE, 4);
    hear_tables(t, 2, 0);
    t->silent = true;
    t->request = (struct request){.kind = REQUEST_WRITE,
                                  .table = TABLE_DEFAULT,
                                  .opcode = 300,
                                  .demands = {.epoch = t->catalog->epoch, .argument_bytes = 9},
                                  .done = on_done};
    gate_submit(t->gate, &t->request);
    fake_run(t->env);
    assert_int_equal(t->last.epoch, t->catalog->epoch);
    for (int i = 0; lost_first && t->asked == 1 && i < 4000; i++) fake_advance(t->env, NS_PER_MS);
    reply(t, ST_STALE, 0);
    fake_run(t->env);
    struct catalog *c = catalog_copy(t->catalog);
    c->tables[0].epoch = c->tables_epoch = ++c->epoch;
    c->tables[0].is.value_max = 8;
    catalog_unref(t->catalog);
    t->catalog = c;
    gate_set_catalog(t->gate, c);
    t->silent = false;
}

static void test_old_epoch(void **state)
{
    struct test *t = *state;
    refuse_epoch(t, false);
    fake_advance(t->env, 10 * NS_PER_MS);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_DENIED);
    assert_int_equal(t->asked, 1);
}

/* An earlier attempt may have been executed: nobody may say that it was not, and it keeps its op id. */
static void test_old_epoch_after_silence(void **state)
{
    struct test *t = *state;
    refuse_epoch(t, true);
    uint64_t session = t->session, sequence = t->sequence;
    fake_advance(t->env, NS_PER_S);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
    assert_int_equal(t->last.epoch, t->catalog->epoch);
    assert_true(t->session == session && t->sequence == sequence);
}

/* A request waits for a table that this node has not heard of yet, and ends with one that is dropped. */
static void test_tables(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    submit_to(t, REQUEST_READ, 2);
    fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->asked + t->done, 0);
    hear_tables(t, 3, 0);
    fake_run(t->env);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
    t->silent = true;
    submit_to(t, REQUEST_WRITE, 2);
    fake_run(t->env);
    assert_int_equal(t->asked, 2);
    hear_tables(t, 3, 2);
    assert_int_equal(t->done, 2);
    assert_int_equal(t->request.status, ST_OUTCOME_UNKNOWN); /* it may have been executed before */
    submit_to(t, REQUEST_WRITE, 2);
    assert_int_equal(t->done, 2);
    fake_run(t->env);
    assert_int_equal(t->done, 3);
    assert_int_equal(t->request.status, ST_NOT_FOUND);
    assert_int_equal(t->asked, 2);
}

/* Who waits in a partition that the catalog does not have (yet, or any more) goes on, whatever the gate forgets meanwhile. */
static void test_await_without_a_partition(void **state)
{
    struct test *t = *state;
    own(t, HERE, 4);
    t->answer = ST_MOVED;
    t->child = PARTITION + 1;
    t->gained = 9;
    submit(t, REQUEST_AWAIT);
    for (int i = 0; i < 100 && t->asked == 0; i++) fake_turn(t->env);
    t->silent = true;
    fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->last.partition_id, PARTITION + 1);
    hear_tables(t, 3, 2); /* a table was dropped: places are forgotten */
    t->silent = false;
    t->answer = ST_OK;
    fake_advance(t->env, 20 * NS_PER_S);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
}

/* ---- cluster versions ---- */

static void hear_version(struct test *t, uint32_t version)
{
    struct catalog *c = catalog_copy(t->catalog);
    struct catalog_partition meta;
    assert_true(catalog_partition(c, PARTITION, &meta));
    meta.id = PARTITION_META;
    meta.table = TABLE_CATALOG;
    meta.epoch = ++c->epoch;
    catalog_set_partition(c, &meta);
    c->cluster_version = version;
    catalog_unref(t->catalog);
    t->catalog = c;
    gate_set_catalog(t->gate, c);
    gate_leader(t->gate, PARTITION_META, store_addr(HERE, 1), 1, true);
    own(t, HERE, 4);
    fake_run(t->env);
}

static void answer_version(struct test *t, uint32_t version)
{
    result_array(&t->result, 1);
    result_int(&t->result, version);
    t->last = t->version_read;
    reply(t, ST_OK, 0);
    buf_clear(&t->result);
    fake_run(t->env);
}

/* Takes the body. */
static void submit_op(struct test *t, uint16_t opcode, struct buf body)
{
    t->request = (struct request){
        .kind = REQUEST_WRITE, .table = TABLE_DEFAULT, .opcode = opcode, .body = body, .done = on_done};
    t->done = t->asked = 0;
    gate_submit(t->gate, &t->request);
    fake_run(t->env);
}

static struct buf multi_of(uint16_t opcode, struct buf inner)
{
    struct buf body = {0};
    kv_build_multi(&body, NULL, 0, 2);
    kv_build_multi_op(&body, KV_GETDEL, 0, BYTES_LIT("k"));
    kv_build_multi_op(&body, opcode, 0, buf_view(&inner));
    buf_deinit(&inner);
    return body;
}

static struct buf commit_of(uint64_t flags)
{
    struct buf body = {0};
    txn_header_put(&(struct txn_header){.owner = 1, .flags = flags}, &body);
    buf_put(&body, "\0\0\0", 3); /* it has no other participants */
    txn_item_put(&(struct txn_item){ITEM_PUT, BYTES_LIT("a"), BYTES_LIT("v")}, &body);
    return body;
}

enum { NEW_KV_OP = OPCODE_KV_RELEASED + 1, NEW_TXN_OP = OPCODE_TXN_RELEASED + 1 };

static void test_op_above_the_cluster_version(void **state)
{
    struct test *t = *state;
    const struct {
        uint16_t opcode;
        struct buf body;
        uint32_t version;
        const char *refusal;
    } cases[] = {
        {NEW_KV_OP, {0}, 6, "not until all nodes are upgraded"},
        {OPCODE_CATALOG_RELEASED + 1, {0}, 6, "needs cluster version 7, and the cluster is at 6"},
        {KV_MULTI, multi_of(KV_JSON_WRITE, (struct buf){0}), 6, NULL},
        {KV_MULTI, multi_of(NEW_KV_OP, (struct buf){0}), 6, "needs cluster version 7"},
        {KV_MULTI, multi_of(KV_MULTI, multi_of(NEW_KV_OP, (struct buf){0})), 6, "needs cluster version 7"},
        {TXN_OP_CLONE, {0}, 6, NULL},
        {TXN_OP_COMMIT, commit_of(TXN_FLAG_FREES_SPACE), 6, NULL},
        {TXN_OP_COMMIT, commit_of(UINT64_C(1) << 32), 6, "TXN_OP_COMMIT: not until all nodes are upgraded"},
        {TXN_OP_COMMIT, commit_of(UINT64_C(1) << 32), 7, NULL},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        size_t reads = t->version_reads;
        bool refused = cases[i].refusal != NULL;
        hear_version(t, cases[i].version);
        submit_op(t, cases[i].opcode, cases[i].body);
        assert_int_equal(t->version_reads, reads + refused);
        if (refused) answer_version(t, cases[i].version);
        assert_int_equal(t->done, 1);
        assert_int_equal(t->asked, !refused);
        assert_int_equal(t->request.status, refused ? ST_UNSUPPORTED : ST_OK);
        if (refused) assert_non_null(strstr(t->request.err.text, cases[i].refusal));
    }
}

/* Another node has seen the version rise, and has left work to this one. */
static void test_catalog_lags_behind_the_version(void **state)
{
    struct test *t = *state;
    hear_version(t, 6);
    submit_op(t, NEW_TXN_OP, (struct buf){0});
    assert_int_equal(t->asked + t->done, 0);
    answer_version(t, 7);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
    submit_op(t, NEW_TXN_OP, (struct buf){0});
    assert_int_equal(t->done, 1);
    assert_int_equal(t->version_reads, 1);
}

static void test_catalog_is_faster_than_the_version_read(void **state)
{
    struct test *t = *state;
    hear_version(t, 6);
    submit_op(t, NEW_TXN_OP, (struct buf){0});
    assert_int_equal(t->asked + t->done, 0);
    hear_version(t, 7);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
}

/* The version may have risen since the read that is under way was served. */
static void test_earlier_version_read_refuses_nothing(void **state)
{
    struct test *t = *state;
    static struct request first;
    first = (struct request){
        .kind = REQUEST_WRITE, .table = TABLE_DEFAULT, .opcode = NEW_TXN_OP, .done = on_queued_done};
    hear_version(t, 6);
    gate_submit(t->gate, &first);
    submit_op(t, NEW_TXN_OP, (struct buf){0});
    answer_version(t, 6);
    assert_int_equal(first.status, ST_UNSUPPORTED);
    assert_int_equal(t->done, 0);
    assert_int_equal(t->version_reads, 2);
    answer_version(t, 7);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_OK);
}

static void test_version_is_not_answered(void **state)
{
    struct test *t = *state;
    hear_version(t, 6);
    submit_op(t, NEW_TXN_OP, (struct buf){0});
    for (int i = 0; i < 100 && t->done == 0; i++) fake_advance(t->env, 100 * NS_PER_MS);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->request.status, ST_UNAVAILABLE);
    assert_non_null(strstr(t->request.err.text, "newer cluster version"));

    submit_op(t, NEW_TXN_OP, (struct buf){0});
    gate_stop(t->gate);
    assert_int_equal(t->done, 1);
    assert_int_equal(t->asked, 0);
    assert_int_equal(t->request.status, ST_UNAVAILABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(test_forgotten_twice),
                                       TEST(test_not_leader_twice),
                                       TEST(test_news_order),
                                       TEST(test_news_of_a_moved_replica),
                                       TEST(test_a_queued_write_is_not_sent_again),
                                       TEST(test_silence_is_no_news),
                                       TEST(test_late_refusal),
                                       TEST(test_old_hint),
                                       TEST(test_deadlines),
                                       TEST(test_await),
                                       TEST(test_await_is_not_doubled),
                                       TEST(test_work_takes_its_time),
                                       TEST(test_lost_partition),
                                       TEST(test_forgotten_session),
                                       TEST(test_refused_later),
                                       TEST(test_split),
                                       TEST(test_merge),
                                       TEST(test_tables),
                                       TEST(test_old_epoch),
                                       TEST(test_old_epoch_after_silence),
                                       TEST(test_await_without_a_partition),
                                       TEST(test_op_above_the_cluster_version),
                                       TEST(test_catalog_lags_behind_the_version),
                                       TEST(test_catalog_is_faster_than_the_version_read),
                                       TEST(test_earlier_version_read_refuses_nothing),
                                       TEST(test_version_is_not_answered)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

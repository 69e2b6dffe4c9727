/* rig_test_util.h - a small cluster with clients, for tests that bring about one bad moment.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_RIG_TEST_UTIL_H
#define CAIRN_SIM_RIG_TEST_UTIL_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sim/workload/client.h"
#include "table/place.h"

struct rig {
    struct world *w;
    struct sim_cluster *c;
    struct sim_clients *clients;
    struct history history;
};

static inline void rig_init_with(struct rig *g, uint64_t seed, uint64_t think_ns, unsigned ops_per_object,
                                 unsigned shards, unsigned partitions)
{
    *g = (struct rig){.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = 3, .shards = shards, .partitions = partitions};
    g->c = sim_cluster_new(g->w, &options);
    struct sim_clients_options clients = {.count = 6,
                                          .readers = 3,
                                          .addresses = sim_cluster_addresses(g->c),
                                          .address_count = sim_cluster_address_count(g->c),
                                          .think_ns = think_ns,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 8,
                                          .ops_per_object = ops_per_object,
                                          .at_home = true};
    g->clients = sim_clients_new(g->w, &clients, &g->history);
    world_run(g->w, 5 * NS_PER_S);
    assert_true(sim_cluster_ready(g->c));
}

static inline void rig_init(struct rig *g, uint64_t seed, uint64_t think_ns, unsigned ops_per_object)
{
    rig_init_with(g, seed, think_ns, ops_per_object, 1, 1);
}

static inline void rig_deinit(struct rig *g)
{
    history_deinit(&g->history);
    world_free(g->w);
}

static inline struct host *host_of(struct rig *g, unsigned node)
{
    return g->c->servers[node].node->shards[0].hosts[0];
}

/* Whether the replica answers a read at once. The engine's twin says at times that a row is not in memory: then it is fetched. */
static inline bool reads_at_once(struct rig *g, struct sim_server *s, struct replica *r, const struct op *op,
                                 struct consistency *c, struct buf *out)
{
    bool read = false;
    for (unsigned i = 0; i < 200 && !read; i++) {
        world_enter(s->machine);
        buf_clear(&r->host->stage.missing);
        read = replica_read_now(r, op, c, out);
        bool missing = !read && r->host->stage.missing.n != 0;
        if (missing) host_fetch(r, buf_view(&r->host->stage.missing), buf_view(&r->host->stage.missing_hi));
        world_leave(g->w);
        if (!read && !missing && i >= 20) break;
        if (!read) world_run(g->w, NS_PER_MS);
    }
    return read;
}

static inline unsigned leader_of(struct rig *g, uint64_t partition_id)
{
    for (unsigned i = 0; i < g->c->count; i++) {
        struct replica *r = host_replica(host_of(g, i), partition_id);
        if (r != NULL && replica_leads(r)) return i;
    }
    fail_msg("nobody leads partition %llu", (unsigned long long)partition_id);
    return 0;
}

/* What is under way ends, all is well, and what clients saw has an order. */
static inline bool ends_well(struct rig *g)
{
    char why[200];
    struct history_sum sum = {0};
    uint64_t until = world_now_ns(g->w) + 60 * NS_PER_S;
    while (!sim_cluster_whole(g->c, why, sizeof why) && world_now_ns(g->w) < until) world_run(g->w, 100 * NS_PER_MS);
    if (!sim_cluster_whole(g->c, why, sizeof why)) fail_msg("%s", why);
    if (!sim_clients_finished(g->clients)) sim_clients_finish(g->clients); /* those that have finished stay idle */
    until = world_now_ns(g->w) + 30 * NS_PER_S;
    while (!sim_clients_finished(g->clients) && world_now_ns(g->w) < until) world_run(g->w, 50 * NS_PER_MS);
    assert_true(sim_clients_finished(g->clients));
    world_run(g->w, 2 * NS_PER_S);
    assert_true(sim_cluster_agrees(g->c, stdout));
    return sim_cluster_finding(g->c) == NULL && sim_clients_finding(g->clients) == NULL &&
           history_check(&g->history, &sum, stdout);
}

/* ---- a request with an op id, given to a replica ---- */

struct answer {
    struct replica_request request;
    bool done;
    uint8_t tag;
    int64_t number;
};

static inline void answered(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct answer *a = CONTAINER_OF(q, struct answer, request);
    assert_int_equal(st, ST_OK);
    struct reader in = reader_of(result);
    struct result value = {0};
    a->done = true;
    a->tag = result.p[0];
    if (a->tag == 'i' && result_next(&in, &value)) a->number = value.number;
}

/* One that is given from the loop of the replica's node, and waited for or not. */
struct given {
    struct answer answer;
    struct replica *replica;
    struct buf body, op;
};

static inline void submit_given(void *ctx)
{
    struct given *q = ctx;
    assert_int_equal(replica_submit(q->replica, &q->answer.request), ST_OK);
}

/* q->body is built already, of an op about this key. */
static inline void give(struct rig *g, unsigned node, uint64_t partition_id, struct given *q, const char *key,
                        uint16_t opcode, enum level_kind level)
{
    bool reads = opcode == KV_EXISTS;
    op_encode(
        &(struct op){
            .semantics = OP_SEMANTICS, .opcode = opcode, .flags = reads ? OP_READ : 0, .body = buf_view(&q->body)},
        &q->op);
    q->replica = host_replica(host_of(g, node), partition_id);
    q->answer.request = (struct replica_request){.kind = reads ? REPLICA_READ : REPLICA_WRITE,
                                                 .at.slot = key_slot(bytes_str(key)),
                                                 .op = buf_view(&q->op),
                                                 .consistency.level.kind = (uint8_t)level,
                                                 .done = answered};
    world_call(world_loop(g->c->servers[node].machine, 0), submit_given, q);
}

static inline void give_set(struct rig *g, unsigned node, uint64_t partition_id, struct given *q, const char *key,
                            enum level_kind level)
{
    *q = (struct given){0};
    kv_build_set(&q->body, bytes_str(key), 0, (struct kv_when){0}, BYTES_LIT("1"));
    give(g, node, partition_id, q, key, KV_SET, level);
}

static inline void given_deinit(struct given *q)
{
    buf_deinit(&q->body);
    buf_deinit(&q->op);
}

/* Gives the replica the op, and the result's number back. */
static inline int64_t ask_incr(struct rig *g, struct replica *r, const char *key, bool elsewhere)
{
    struct answer a = {0};
    struct buf body = {0}, encoded = {0};
    kv_build_key_i64(&body, bytes_str(key), 1);
    struct op op = {.semantics = OP_SEMANTICS,
                    .opcode = KV_INCR,
                    .flags = OP_HAS_ID | OP_SINCE,
                    .session = 54321,
                    .sequence = 1,
                    .resolved = 1,
                    .since = hlc_from_ms(1),
                    .body = buf_view(&body)};
    op_encode(&op, &encoded);
    a.request = (struct replica_request){.kind = REPLICA_WRITE,
                                         .at.slot = key_slot(bytes_str(key)),
                                         .elsewhere = elsewhere,
                                         .op = buf_view(&encoded),
                                         .done = answered};
    assert_int_equal(replica_submit(r, &a.request), ST_OK);
    world_run(g->w, NS_PER_S);
    assert_true(a.done);
    assert_int_equal(a.tag, 'i');
    buf_deinit(&body);
    buf_deinit(&encoded);
    return a.number;
}

#ifdef CAIRN_MUTATIONS
static const bool mutations_compiled = true;
#else
static const bool mutations_compiled = false;
#endif

#ifdef CAIRN_MUTATIONS
/* In a process of its own, which an assertion may end. */
static inline bool caught(const char *bug, bool (*good)(uint64_t seed), uint64_t seed)
{
    int status = 0;
    fflush(NULL);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        if (freopen("/dev/null", "w", stdout) == NULL || freopen("/dev/null", "w", stderr) == NULL) _exit(0);
        mutation_set(bug);
        _exit(good(seed) ? 0 : 1);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return !WIFEXITED(status) || WEXITSTATUS(status) != 0;
}
#endif

#endif

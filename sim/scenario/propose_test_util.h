/* propose_test_util.h - a test changes the catalog of a simulated cluster, through the node of one of its servers.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_PROPOSE_TEST_UTIL_H
#define CAIRN_SIM_PROPOSE_TEST_UTIL_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "model/result.h"
#include "sim/cluster_internal.h"

struct proposal {
    struct request request;
    struct gate *gate;
    bool done;
    struct result result;
};

static inline void proposed(struct request *r)
{
    struct proposal *p = CONTAINER_OF(r, struct proposal, request);
    struct reader in = reader_of(r->result);
    p->done = true;
    assert_int_equal(r->status, ST_OK);
    assert_true(result_next(&in, &p->result));
}

static inline void proposal_submit(void *ctx)
{
    struct proposal *p = ctx;
    gate_submit(p->gate, &p->request);
}

/* Frees the body. Returns the tag of the result; a change is in the catalog of some node then. */
static inline char propose(struct sim_cluster *c, struct sim_server *s, uint16_t opcode, struct buf *body)
{
    struct proposal p = {.gate = s->node->shards[0].gate};
    p.request = (struct request){.kind = REQUEST_WRITE,
                                 .table = TABLE_CATALOG,
                                 .opcode = opcode,
                                 .timeout_ns = 5 * NS_PER_S,
                                 .done = proposed,
                                 .body = *body};
    world_call(world_loop(s->machine, 0), proposal_submit, &p);
    for (int i = 0; i < 600 && !p.done; i++) world_run(c->world, 10 * NS_PER_MS);
    assert_true(p.done);
    buf_deinit(&p.request.body);
    while (p.result.tag == 'i' && cluster_catalog(c)->epoch < (uint64_t)p.result.number) world_run(c->world, NS_PER_MS);
    return (char)p.result.tag;
}

#endif

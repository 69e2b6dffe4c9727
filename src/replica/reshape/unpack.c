/* unpack.c - has the block of history unpacked that a split would cut in two.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/reshape/unpack.h"

#include "base/mem.h"
#include "model/txn/txn_sorted.h"
#include "replica/host/host_internal.h"

struct unpack {
    struct replica_request request;
    struct replica *replica;
    struct buf op;
};

static void unpack_free(struct unpack *u)
{
    buf_deinit(&u->op);
    mem_free(u);
}

static void unpacked(struct replica_request *q, enum status st, bool maybe_executed, struct bytes result)
{
    struct unpack *u = CONTAINER_OF(q, struct unpack, request);
    struct replica *r = u->replica;
    r->jobs--;
    if (st == ST_OK && !r->dropped) r->host->options.changed(r->host->options.ctx, r);
    unpack_free(u);
}

void unpack_block_at_mark(struct replica *r)
{
    struct unpack *u = mem_zalloc(sizeof *u);
    struct buf body = {0};
    txn_header_put(&(struct txn_header){.at = r->lo, .owner = 1, .flags = TXN_FLAG_SORTED}, &body);
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = TXN_OP_ERASE_HISTORY, .body = buf_view(&body)}, &u->op);
    buf_deinit(&body);
    u->replica = r;
    u->request = (struct replica_request){
        .kind = REPLICA_WRITE, .at = r->lo, .op = buf_view(&u->op), .own = true, .done = unpacked};
    if (replica_submit(r, &u->request) == ST_OK) r->jobs++;
    else unpack_free(u);
}

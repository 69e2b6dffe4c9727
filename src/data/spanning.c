/* spanning.c - a request of data_submit whose keys share a partition needs no transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/spanning.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/submitted_internal.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_span.h"
#include "router/gate/gate_patience.h"

struct spanning_try {
    struct request request; /* it has borrowed the body */
    struct submitted *submitted;
};

static struct op op_of(const struct request *r)
{
    return (struct op){.opcode = r->opcode, .flags = r->op_flags, .body = buf_view(&r->body)};
}

/* A table with history records one change for each key of an op, and watchers are to see every command's. */
const struct gate_partition *spanning_partition(struct gate *gate, uint32_t table, const struct point *at)
{
    const struct catalog_table *t = gate_table(gate, table);
    bool takes_them = t != NULL && !is_dealt(t->is.by) && definition_replication(&t->is) == REPLICATION_RAFT &&
                      t->salted_count == 0 && t->is.retention_ms == 0;
    return takes_them ? gate_partition_of(gate, table, at) : NULL;
}

bool spanning_fits(const struct gate_partition *partition, struct partitioner by, const struct request *r)
{
    struct op op = op_of(r);
    return partition != NULL && kv_may_span(&op, by, &partition->lo, &partition->hi);
}

static void on_done(struct request *sent)
{
    struct spanning_try *attempt = CONTAINER_OF(sent, struct spanning_try, request);
    struct submitted *submitted = attempt->submitted;
    struct request *r = submitted->request;
    ASSERT(sent->spans && r->body.p == NULL); /* nobody has touched the request while its body was away */
    r->body = sent->body;
    bool is_parted = sent->status == ST_MOVED || (sent->status == ST_OK && kv_is_parted(sent->result));
    if (is_parted && !MUTATION("parted_op_gives_up")) {
        ASSERT(r->body.n != 0); /* the router gives back even a large body if its op was not executed */
        submit_as_transaction(submitted);
    } else {
        backend_request_end(&submitted->listed, false);
        mem_free(submitted);
        r->status = sent->status;
        if (r->status != ST_OK) r->err = sent->err;
        r->result = sent->result;
        r->result_whole = sent->result_whole;
        r->consistency.got = sent->consistency.got;
        r->done(r);
    }
    mem_free(attempt);
}

bool submit_as_spanning_op(struct submitted *submitted)
{
    struct gate *gate = submitted->data->gate;
    struct request *r = submitted->request;
    const struct catalog_table *t = gate_table(gate, r->table);
    struct op op = op_of(r);
    struct point at;
    ASSERT(r->kind == REQUEST_READ || r->kind == REQUEST_WRITE);
    if (t == NULL || is_dealt(t->is.by) || (r->of_rows != 0 && r->of_rows != t->rows)) return false;
    if (!kv_first_point(&op, t->is.by, &at) || !spanning_fits(spanning_partition(gate, r->table, &at), t->is.by, r))
        return false;
    struct spanning_try *attempt = mem_alloc(sizeof *attempt);
    *attempt = (struct spanning_try){
        .request = {.kind = r->kind,
                    .spans = true,
                    .table = r->table,
                    .at = at,
                    .opcode = r->opcode,
                    .op_flags = r->op_flags,
                    .body = r->body,
                    .timeout_ns = gate_has_patience(gate) ? r->timeout_ns : submitted_timeout_ns(r),
                    .consistency = {.after = r->consistency.after, .exposure = r->consistency.exposure},
                    .demands = r->demands,
                    .done = on_done},
        .submitted = submitted};
    r->body = (struct buf){0};
    gate_submit(gate, &attempt->request);
    return true;
}

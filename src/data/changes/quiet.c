/* quiet.c - see quiet.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The question for a store is an ordinary read of one of its partitions. So the router retries it, and follows that partition to
 * another leader, which then answers for those that it leads. */
#include "data/changes/quiet.h"

#include <stdlib.h>

#include "base/cluster_version.h"
#include "base/mem.h"
#include "model/txn/txn_await.h"
#include "router/gate/gate_nodes.h"

struct asked_span {
    uint64_t store, partition_id;
    struct quiet_span *span;
    bool begins_call;
};

static int by_store(const void *x, const void *y)
{
    const struct asked_span *a = x, *b = y;
    if (a->store != b->store) return a->store < b->store ? -1 : 1;
    return (a->span > b->span) - (a->span < b->span);
}

/* Leaves out those whose leader is unknown. Returns how many there are. */
static size_t sort_by_store(struct data *d, struct quiet_span *spans, size_t count, struct asked_span *out)
{
    size_t known = 0;
    for (struct quiet_span *span = spans; span < spans + count; span++) {
        uint64_t id = table_partition(d, &span->table, &span->lo).id;
        uint64_t store = id != 0 ? gate_leader_store(d->gate, id) : 0;
        if (store != 0) out[known++] = (struct asked_span){store, id, span};
    }
    qsort(out, known, sizeof *out, by_store);
    return known;
}

static void add_questions(struct asked_span *asked, size_t count, hlc_t above, struct buf *calls)
{
    struct call *call = NULL;
    for (size_t i = 0, first = 0; i < count; i++) {
        const struct quiet_span *span = asked[i].span;
        if (call == NULL || asked[i].store != asked[first].store || i - first == TXN_QUIET_SPANS_MAX) {
            struct txn_address to = table_address(&span->table, &span->lo);
            first = i;
            asked[i].begins_call = true;
            call = (struct call *)buf_extend(calls, sizeof *call);
            call_init(call, &to, TXN_OP_AWAIT, (struct txn_header){.owner = 1, .above = above});
            buf_put_u8(&call->request.body, AWAIT_QUIET);
        }
        buf_put_varint(&call->request.body, asked[i].partition_id);
        point_put(&span->lo, &call->request.body);
        point_put(&span->hi, &call->request.body);
        buf_put_varint(&call->request.body, span->since);
    }
}

static void take_answers(const struct asked_span *asked, size_t count, struct call *call)
{
    for (size_t i = 0; i < count; call++) {
        bool is_answered = call->status == ST_OK && call->answer.verdict == VERDICT_OK;
        struct reader in = reader_of(is_answered ? call->answer.rest : BYTES_LIT(""));
        do {
            hlc_t until = reader_varint(&in);
            asked[i++].span->until = in.failed ? 0 : until;
        } while (i < count && !asked[i].begins_call);
        call_deinit(call);
    }
}

void quiet_ask(struct data_session *s, struct quiet_span *spans, size_t count, hlc_t above, struct buf *calls)
{
    size_t own = BUF_COUNT(*calls, struct call), known = 0;
    struct asked_span *asked = mem_alloc((count + 1) * sizeof *asked);
    for (size_t i = 0; i < count; i++) spans[i].until = 0;
    if (count != 0 && gate_has_feature(s->data->gate, FEATURE_STORE_REQUESTS))
        known = sort_by_store(s->data, spans, count, asked);
    add_questions(asked, known, above, calls);
    if (calls->n != 0) session_calls_run(s, BUF_ITEMS(*calls, struct call), BUF_COUNT(*calls, struct call));
    if (known != 0) take_answers(asked, known, BUF_ITEMS(*calls, struct call) + own);
    calls->n = own * sizeof(struct call);
    mem_free(asked);
}

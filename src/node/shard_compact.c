/* shard_compact.c - see shard_compact.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/shard_compact.h"

#include <inttypes.h>

#include "base/buf_array.h"
#include "node/node_internal.h"
#include "replica/host/host_internal.h"
#include "replica/host/host_shrink.h"
#include "replica/txn/txn_leader.h"
#include "sql/session/commands/compaction.h"

static bool is_asked_about(const struct replica *r, const struct compaction_question *q)
{
    for (size_t i = 0; r->table == q->rows && i < BUF_COUNT(q->ranges, struct shrink_range); i++) {
        const struct shrink_range *range = &BUF_ITEMS(q->ranges, struct shrink_range)[i];
        if (point_compare(&range->lo, &r->hi) < 0 && point_compare(&r->lo, &range->hi) < 0) return true;
    }
    return false;
}

static void sweep(struct host *h, const struct compaction_question *q, struct compaction_answer *answer)
{
    struct replica *r;
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        if (!is_asked_about(r, q) || !replica_leads(r)) continue;
        buf_put(&answer->marks, &(struct compaction_mark){r->partition_id, r->applied}, sizeof(struct compaction_mark));
        if (q->time == 0) continue;
        answer->waits |= h->catalog == NULL || h->catalog->epoch < q->epoch ||
                         !replica_has_swept(r, q->time, &answer->is_kept);
        answer->backlog += (uint64_t)MAX(r->counters.garbage, 0) + r->counters.transactions;
        answer->backlog += txn_leader_pinned(r) < q->time; /* it may have ended since its last heartbeat */
    }
}

/* A store that has no replica of the ranges may still have the rows of one that has moved. */
static void rewrite(struct host *h, const struct compaction_question *q, struct compaction_answer *answer)
{
    struct shrink_order order = {q->id, q->rows, BUF_ITEMS(q->ranges, struct shrink_range),
                                 BUF_COUNT(q->ranges, struct shrink_range)};
    for (size_t i = 0; i < BUF_COUNT(q->marks, struct compaction_mark); i++) {
        const struct compaction_mark *mark = &BUF_ITEMS(q->marks, struct compaction_mark)[i];
        const struct replica *r = host_replica(h, mark->partition_id);
        if (r != NULL && !r->stopped) order.lag += mark->applied - MIN(mark->applied, r->applied);
    }
    struct shrink_outcome outcome = host_shrink(h, &order);
    answer->waits |= !outcome.is_done;
    answer->bytes_before += outcome.bytes_before;
    answer->bytes += outcome.bytes;
    answer->history_bytes += outcome.history_bytes;
    if (outcome.is_done && outcome.err.status != ST_OK)
        error_set(&answer->err, outcome.err.status, "node %" PRIu64 ": %s", h->options.node_id, outcome.err.text);
}

void shard_compact(void *shard, struct bytes question, struct buf *out)
{
    struct shard *s = shard;
    struct compaction_question q;
    struct compaction_answer answer = {0};
    if (!compaction_question_get(question, &q))
        error_set(&answer.err, ST_INVALID, "a request to compact was malformed");
    for (size_t i = 0; answer.err.status == ST_OK && s->opened && !s->node->stopping && i < s->host_count; i++)
        (q.step == COMPACTION_SWEEP ? sweep : rewrite)(s->hosts[i], &q, &answer);
    compaction_answer_put(&answer, out);
    buf_deinit(&answer.marks);
    compaction_question_deinit(&q);
}

/* shard_compact.c - see shard_compact.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/shard_compact.h"

#include <inttypes.h>

#include "base/buf_array.h"
#include "node/node_internal.h"
#include "replica/host/host_shrink.h"
#include "sql/session/commands/compaction.h"

static struct shrink_order order_of(const struct compaction_question *q)
{
    return (struct shrink_order){q->id,
                                 q->rows,
                                 BUF_ITEMS(q->ranges, struct shrink_range),
                                 BUF_COUNT(q->ranges, struct shrink_range),
                                 BUF_ITEMS(q->marks, struct shrink_mark),
                                 BUF_COUNT(q->marks, struct shrink_mark)};
}

static void sweep(struct host *h, const struct compaction_question *q, struct compaction_answer *answer)
{
    struct shrink_order order = order_of(q);
    struct sweep_outcome outcome = host_sweep_for(h, &order, q->time, q->epoch, &answer->marks);
    answer->waits |= outcome.waits;
    answer->is_kept |= outcome.is_kept;
    answer->backlog += outcome.backlog;
}

/* A store that has no replica of the ranges may still have the rows of one that has moved. */
static void rewrite(struct host *h, const struct compaction_question *q, struct compaction_answer *answer)
{
    struct shrink_order order = order_of(q);
    struct shrink_outcome outcome = host_shrink(h, &order);
    answer->waits |= !outcome.is_done;
    answer->bytes_before += outcome.bytes_before;
    answer->bytes += outcome.bytes;
    answer->history_bytes += outcome.history_bytes;
    if (outcome.is_done && outcome.err.status != ST_OK) answer->err = outcome.err;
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
    if (answer.err.status != ST_OK) error_prefix(&answer.err, answer.err.status, "node %" PRIu64 ": ", s->node_id);
    compaction_answer_put(&answer, out);
    buf_deinit(&answer.marks);
    compaction_question_deinit(&q);
}

/* weak.c - writes that are answered once their leader has taken them, before any disk has them (LEVEL_WEAK).
 * SPDX-License-Identifier: Apache-2.0
 *
 * That can be done for a write whose answer does not depend on the rows: SET, MSET. It is answered when its entry is in the leader's log,
 * in memory. Nothing else is different: the entry is written, sent, committed and applied as any other is, and reads see it then, not before.
 * If its leader is lost first, the write may be lost, and then so is all that this leader took after it. Nobody sends it again: it could
 * come after a later one.
 *
 * Any other write waits as it always does, and its receipt says so. So does one that might not be executed where it is, once it is committed:
 * the partition is being split, say, its key is being sealed, or its session is not known.
 *
 * A weak write also waits like any other while its leader has no lease. */
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "replica/host/host_internal.h"
#include "replica/txn/txn_leader.h"

/* Will an op that is proposed now be executed, if it is committed? And may this leader take anything: others may lead by now. */
static bool is_certain(struct replica *r, const struct op *op)
{
    struct raft_view view;
    struct buf outcome = {0};
    raft_view(r->raft, &view);
    bool open = r->applied_term == view.term && raft_lease_until(r->raft) > host_now(r->host) &&
                r->splitting.barrier == NULL && r->shape.mark.slot == 0 && r->shape.into == 0 && !r->closing &&
                r->counters.handover.state == HANDOVER_NONE && !replica_may_meet_seal(r, op) &&
                !txn_leader_may_block(r);
    bool is_new = open && replica_outcome(r, op, &outcome) == WINDOW_NEW;
    buf_deinit(&outcome);
    return is_new;
}

void weak_prepare(struct replica *r, struct replica_request *q, const struct op *op)
{
    if (MUTATION("weak_for_all") && !q->own) q->consistency.level.kind = LEVEL_WEAK;
    if (q->consistency.level.kind != LEVEL_WEAK) return;
    buf_clear(&q->evaluated);
    if (!is_certain(r, op) || !kv_answer_known(op, &q->evaluated)) q->consistency.level = (struct level){0};
}

void weak_answer(struct replica *r, struct flight *f)
{
    struct receipt got = {.level = LEVEL_WEAK, .node_id = r->host->options.node_id};
    if (MUTATION("weak_called_strong"))
        got = (struct receipt){.copies = 2, .node_id = got.node_id, .ts = r->host->clock.last};
    for (size_t i = 0; i < f->count; i++) {
        struct replica_request *q = f->requests[i];
        if (q->consistency.level.kind != LEVEL_WEAK) continue;
        struct buf answer = q->evaluated;
        f->requests[i] = NULL;
        f->weak_count++;
        f->weak_bytes += q->op.n;
        q->evaluated = (struct buf){0};
        q->seen_hi = r->hi;
        q->consistency.got = got;
        q->done(q, ST_OK, false, buf_view(&answer));
        buf_deinit(&answer);
    }
    r->host->stats.weak_writes += f->weak_count;
}

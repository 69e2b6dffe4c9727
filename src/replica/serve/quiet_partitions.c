/* quiet_partitions.c - see quiet_partitions.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each partition gives a proof under its own lease (model/txn/txn_proof.h): no entry is ever stamped between its applied time and the
 * proof's. An entry writes no version or change above its own stamp. So if the applied time is at or below the reader's position, the
 * reader has all that exists. Only a transaction record could still commit below the proof's time, so a partition with one is not quiet. */
#include "replica/serve/quiet_partitions.h"

#include "base/mutation.h"
#include "model/txn/txn_await.h"
#include "model/txn/txn_proof.h"
#include "replica/host/host_internal.h"

/* The time up to which the partition is quiet, or 0. */
static hlc_t prove_quiet(struct replica *r, hlc_t since, struct buf *body, struct buf *result)
{
    struct txn_answer proof;
    if (ahead_ts(r) > since && !MUTATION("quiet_despite_entries")) return 0;
    buf_clear(body);
    buf_clear(result);
    txn_header_put(&(struct txn_header){.at = r->lo, .owner = 1, .flags = TXN_FLAG_PROOF}, body);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = TXN_OP_TIME, .flags = OP_READ, .body = buf_view(body)};
    if (!replica_read_leased(r, &op, result) || !txn_answer_get(buf_view(result), &proof) ||
        proof.verdict != VERDICT_OK || proof.rest.n == 0)
        return 0;
    return proof.rest.p[0] & PROOF_HAS_RECORDS && !MUTATION("quiet_despite_records") ? 0 : proof.number;
}

void quiet_partitions_answer(struct host *h, const struct op *op, struct buf *result, size_t result_at)
{
    struct reader in = reader_of(op->body);
    struct txn_header header;
    struct buf times = {0}, body = {0}, proof = {0};
    if (!txn_header_get(&in, &header) || reader_u8(&in) != AWAIT_QUIET) return;
    for (size_t count = 0; count < TXN_QUIET_SPANS_MAX && reader_left(&in) != 0; count++) {
        uint64_t partition_id = reader_varint(&in);
        struct point lo = point_get(&in), hi = point_get(&in);
        hlc_t since = reader_varint(&in);
        if (in.failed) break;
        struct replica *r = partition_id != 0 ? host_replica(h, partition_id) : NULL;
        bool has_span = r != NULL && !r->stopped && !r->dropped && replica_leads(r) &&
                        replica_generation(r) != HOST_STRANDED && point_compare(&r->lo, &lo) <= 0 &&
                        point_compare(&hi, replica_serves_to(r)) <= 0;
        buf_put_varint(&times, has_span ? prove_quiet(r, since, &body, &proof) : 0);
    }
    result->n = result_at;
    txn_answer_put(VERDICT_OK, 0, buf_view(&times), result);
    buf_deinit(&times);
    buf_deinit(&body);
    buf_deinit(&proof);
}

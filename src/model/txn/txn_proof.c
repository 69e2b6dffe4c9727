/* txn_proof.c - see txn_proof.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_proof.h"

#include "model/txn/txn_internal.h"
#include "model/txn/txn_tuples.h"

enum status txn_op_proof(struct txn_run *run)
{
    const struct op_view *view = run->kv.view;
    struct point first, end;
    if (view->ts < run->header.above) return ST_LOCKED;
    place_all(view->by, &first, &end);
    bool spans_table = point_equal(view->lo, &first) && point_equal(view->hi, &end);
    run->number = view->ts;
    buf_put_u8(&run->rest,
               (view->counters->transactions != 0 ? PROOF_HAS_RECORDS : 0) | (spans_table ? PROOF_SPANS_TABLE : 0));
    return ST_OK;
}

bool txn_asks_for_proof(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    return op->opcode == TXN_OP_TIME && txn_header_get(&body, &header) && header.flags & TXN_FLAG_PROOF;
}

bool txn_read_parts_get(uint16_t opcode, struct bytes body, struct txn_read_parts *out)
{
    struct reader in = reader_of(body);
    if ((opcode != TXN_OP_READ && opcode != TXN_OP_SCAN) || !txn_header_get(&in, &out->header)) return false;
    const uint8_t *options = in.p;
    txn_read_options_get(opcode, out->header.flags, &in);
    out->options = bytes_of(options, (size_t)(in.p - options));
    out->read_ts = reader_varint(&in);
    out->rest = reader_bytes(&in, reader_left(&in));
    return !in.failed;
}

void txn_read_parts_put(const struct txn_read_parts *parts, struct buf *out)
{
    txn_header_put(&parts->header, out);
    buf_put_bytes(out, parts->options);
    buf_put_varint(out, parts->read_ts);
    buf_put_bytes(out, parts->rest);
}

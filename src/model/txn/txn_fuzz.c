/* txn_fuzz.c - arbitrary bytes as a sequence of transaction ops on one partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each op is an opcode, an attempt and flags (a byte each), and a body with its length (a byte). None may crash or give a malformed
 * result, and two replicas must end with the same rows although one of them finds its reads not ready at first. */
#include "base/mem.h"
#include "model/op_table.h"
#include "model/result.h"
#include "model/txn/txn_await.h"
#include "model/txn/txn_changed.h"
#include "model/txn/txn_written.h"
#include "model/view/memory_view.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_prefix(void *body, struct bytes prefix) { ASSERT(prefix.n < ((struct buf *)body)->n); }

static struct op next_op(struct reader *in, const struct point *at, struct buf *body)
{
    uint16_t opcode = (uint16_t)(TXN_OP_READ + reader_u8(in) % (TXN_OP_VERSIONS + 1 - TXN_OP_READ));
    struct txn_header header = {.at = *at, .owner = 1, .attempt = reader_u8(in) % 4u};
    header.flags = reader_u8(in);
    header.flags |= (uint32_t)reader_u8(in) << 8;
    if (opcode == TXN_OP_VERSIONS && header.flags & 1u << 15) opcode = TXN_OP_CHANGED; /* which lies apart */
    if (opcode == TXN_OP_TIME && header.flags & 1u << 15) opcode = TXN_OP_WRITTEN;
    if (opcode == TXN_OP_READ && header.flags & 1u << 15) opcode = TXN_OP_DRAW;
    if (opcode == TXN_OP_ELEMENTS && header.flags & 1u << 15) opcode = TXN_OP_READ_AT;
    if (opcode == TXN_OP_RECORDS && header.flags & 1u << 15) opcode = TXN_OP_AWAIT;
    if (header.flags & 1) header.flags |= txn_flags_of(opcode) & TXN_FLAG_INDEXED;
    size_t length = reader_u8(in);
    buf_clear(body);
    if (header.attempt != 0) txn_header_put(&header, body); /* otherwise the header is arbitrary too */
    buf_put_bytes(body, reader_bytes(in, MIN(length, reader_left(in))));
    return (struct op){
        .semantics = OP_SEMANTICS, .opcode = opcode, .flags = op_writes(opcode) ? 0 : OP_READ, .body = buf_view(body)};
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader in = reader_of(bytes_of(data, size));
    struct memory_view *replicas = mem_zalloc(2 * sizeof *replicas);
    struct buf body = {0}, results[2] = {{0}};
    hlc_t ts = hlc_from_ms(1000000);
    for (int i = 0; i < 2; i++) memory_view_init(&replicas[i], 1, 0, SLOTS);
    for (int count = 0; count < 64 && reader_left(&in) >= 4; count++) {
        struct op op = next_op(&in, &replicas[0].lo, &body);
        enum status statuses[2];
        enum await_subject subject = txn_await_prefixes(&op, check_prefix, &body);
        ASSERT(txn_await_feed_position(&op) == UINT64_MAX || subject == AWAIT_FEED);
        memory_view_inject(&replicas[1], 3, ts);
        for (int i = 0; i < 2; i++) {
            buf_clear(&results[i]);
            statuses[i] = memory_view_run(&replicas[i], &op, ts, &results[i]);
        }
        memory_view_inject(&replicas[1], 0, 0);
        ASSERT(statuses[0] == statuses[1]);
        ASSERT(statuses[0] != ST_OK || result_check(buf_view(&results[0])));
        ASSERT(statuses[0] != ST_OK || bytes_equal(buf_view(&results[0]), buf_view(&results[1])));
        ts += op_timestamps(&op);
    }
    ASSERT(memory_view_hash(&replicas[0]) == memory_view_hash(&replicas[1]));
    for (int i = 0; i < 2; i++) {
        memory_view_deinit(&replicas[i]);
        buf_deinit(&results[i]);
    }
    mem_free(replicas);
    buf_deinit(&body);
    return 0;
}

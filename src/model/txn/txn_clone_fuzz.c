/* txn_clone_fuzz.c - arbitrary bytes as the limit and the ranges of a clone, which must copy just the keys below where it says it ended.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_internal.h"
#include "model/txn/txn_clone.h"
#include "model/view/memory_view.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SOURCE = 1, COPY = 2, KEY_STEP = 16 };

static bool is_in(struct bytes ranges, struct bytes key)
{
    for (struct reader in = reader_of(ranges); reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        if (bytes_compare(lo, key) <= 0 && (hi.n == 0 || bytes_compare(key, hi) < 0)) return true;
    }
    return false;
}

static struct bytes head_row(const struct op_view *view, uint8_t key, struct buf *out)
{
    buf_clear(out);
    row_head(out, view->table, view->by, bytes_of(&key, 1));
    return buf_view(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct memory_view source, copy;
    struct buf body = {0}, result = {0}, row = {0}, head = {0};
    struct txn_answer answer;
    if (size == 0) return 0;
    struct txn_clone clone = {UINT64_MAX, SOURCE, 2, 3, data[0], bytes_of(data + 1, size - 1)};
    memory_view_init_by(&source, SOURCE, (struct partitioner){.kind = ORDERED});
    memory_view_init_by(&copy, COPY, (struct partitioner){.kind = ORDERED});
    kv_head_put_plain(1, BYTES_LIT("value"), &head);
    for (int key = 0; key <= UINT8_MAX; key += KEY_STEP)
        source.base.put(source.base.ctx, head_row(&source.base, (uint8_t)key, &row), buf_view(&head));
    copy.base.source = &source.base;
    txn_header_put(&(struct txn_header){.at = copy.lo, .owner = 1}, &body);
    txn_clone_put(&clone, &body);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = TXN_OP_CLONE, .body = buf_view(&body)};
    ASSERT(memory_view_run(&copy, &op, hlc_from_ms(1000), &result) == ST_OK);
    ASSERT(txn_answer_get(buf_view(&result), &answer));
    ASSERT((answer.verdict == VERDICT_OK) == txn_clone_of(&op, &clone));

    struct reader rest = reader_of(answer.rest);
    reader_varint(&rest);
    struct bytes resume = reader_bytes(&rest, reader_left(&rest)), value;
    for (int number = 0; number <= UINT8_MAX; number += KEY_STEP) {
        uint8_t byte = (uint8_t)number;
        struct bytes key = bytes_of(&byte, 1);
        bool is_wanted = answer.verdict == VERDICT_OK && is_in(clone.ranges, key) &&
                         (resume.n == 0 || bytes_compare(key, resume) < 0);
        ASSERT((copy.base.get(copy.base.ctx, head_row(&copy.base, byte, &row), &value) == ST_OK) == is_wanted);
    }
    memory_view_deinit(&source);
    memory_view_deinit(&copy);
    buf_deinit(&body);
    buf_deinit(&result);
    buf_deinit(&row);
    buf_deinit(&head);
    return 0;
}

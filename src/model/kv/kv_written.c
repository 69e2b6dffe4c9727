/* kv_written.c - see kv_written.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_written.h"

#include "model/kv/kv_internal.h"
#include "model/result.h"

static void put_cursor(struct written_cursor cursor, struct buf *out)
{
    buf_put_u64(out, cursor.list);
    buf_put_u64(out, cursor.position);
}

static struct written_cursor get_cursor(struct reader *in)
{
    uint64_t list = reader_u64(in);
    return (struct written_cursor){list, reader_u64(in)};
}

void written_question_put(struct written_cursor from, struct buf *out)
{
    buf_put_u8(out, true);
    put_cursor(from, out);
}

bool written_question_get(struct bytes body, struct written_cursor *out_from, bool *out_waits)
{
    struct reader in = reader_of(body);
    *out_waits = reader_u8(&in) != 0;
    *out_from = get_cursor(&in);
    return reader_done(&in);
}

void written_question_end_wait(struct op *op)
{
    if (op->body.n != 0) *(uint8_t *)op->body.p = false;
}

void written_answer_put(const struct written_answer *answer, struct buf *out_result)
{
    result_bulk_head(out_result, 2 * sizeof(uint64_t) + 1 + answer->keys.n);
    put_cursor(answer->next, out_result);
    buf_put_u8(out_result, answer->flags);
    buf_put_bytes(out_result, answer->keys);
}

bool written_answer_get(struct bytes result, struct written_answer *out)
{
    struct reader in = reader_of(result);
    struct result bulk;
    if (!result_next(&in, &bulk) || bulk.tag != 'b') return false;
    in = reader_of(bulk.bytes);
    out->next = get_cursor(&in);
    out->flags = reader_u8(&in);
    out->keys = bytes_of(in.p, reader_left(&in));
    for (struct written_key key; written_key_next(&in, &key);) continue;
    return reader_done(&in);
}

void written_key_put(struct written_key key, struct buf *out)
{
    buf_put_u64(out, key.writer);
    buf_put_lp(out, key.key);
}

bool written_key_next(struct reader *keys, struct written_key *out)
{
    if (reader_left(keys) == 0) return false;
    out->writer = reader_u64(keys);
    out->key = reader_lp(keys);
    return !keys->failed;
}

enum status kv_op_written(struct kv_run *run)
{
    struct written_cursor from;
    bool waits;
    if (!written_question_get(run->op->body, &from, &waits)) return kv_malformed(run);
    result_ok(run->out);
    return ST_OK;
}

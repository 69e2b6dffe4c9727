/* write_stamp.c - keeps and tells a replica's stamp.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/write_stamp.h"

#include "base/mutation.h"
#include "model/txn/txn_op.h"
#include "model/txn/txn_stamp.h"
#include "replica/host/host_internal.h"

/* History, intents and the version log are in no backup. */
static bool changes_keys(const struct stage *stage)
{
    struct row_parts parts;
    for (size_t i = 0; i < stage->count; i++)
        if (row_parse(stage_key(stage, i), &parts) && (parts.space == SPACE_HEAD || parts.space == SPACE_ELEMENT))
            return true;
    return stage->ranges.n != 0;
}

void write_stamp_note(struct replica *r, const struct stage *stage, hlc_t ts)
{
    if (MUTATION("backup_misses_prepared_writes") && r->counters.transactions != 0) return;
    if (changes_keys(stage)) r->write_stamp = ts;
}

void write_stamp_answer(struct replica *r, const struct op *op, struct buf *result, size_t result_at)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_answer answer;
    struct buf rest = {0};
    if (!txn_header_get(&body, &header) || !(header.flags & TXN_EXPORT_STAMP) || ahead_active(r) ||
        !txn_answer_get(bytes_of(result->p + result_at, result->n - result_at), &answer) ||
        answer.verdict != VERDICT_OK || answer.rest.n != 1)
        return;
    buf_put_bytes(&rest, answer.rest);
    buf_put_varint(&rest, r->write_stamp);
    result->n = result_at;
    txn_answer_put(VERDICT_OK, answer.number, buf_view(&rest), result);
    buf_deinit(&rest);
}

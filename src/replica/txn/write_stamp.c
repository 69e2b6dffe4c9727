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

void write_stamp_note(struct replica *r, const struct applied_writes *writes)
{
    if (MUTATION("backup_misses_prepared_writes") && r->counters.transactions != 0) return;
    hlc_t stamp = writes->ingested.lo.n != 0 || changes_keys(writes->stage) ? writes->last_ts : r->write_stamp;
    changed_rows_note(r, writes, stamp);
    r->write_stamp = stamp;
}

static void answer_question(struct replica *r, struct bytes question, struct buf *out)
{
    struct reader in = reader_of(question);
    bool asks_changes = reader_u8(&in) == STAMP_ASKS_CHANGES;
    hlc_t since = reader_varint(&in);
    hlc_t earlier_stamp = reader_varint(&in);
    if (question.n == 0) buf_put_varint(out, r->write_stamp);
    else if (asks_changes && reader_done(&in)) changed_rows_answer(r, since, earlier_stamp, out);
}

void write_stamp_answer(struct replica *r, const struct op *op, struct buf *result, size_t result_at)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_answer answer;
    struct export_position from;
    struct buf rest = {0};
    if (!txn_header_get(&body, &header) || !(header.flags & TXN_EXPORT_STAMP) ||
        !txn_answer_get(bytes_of(result->p + result_at, result->n - result_at), &answer) ||
        answer.verdict != VERDICT_OK || answer.rest.n != 1)
        return;
    hlc_t moment = reader_varint(&body);
    (void)reader_varint(&body); /* bytes_max */
    if (!export_position_get(&body, &from)) return;
    /* An asynchronous primary shows writes before it applies them. Those that the backup would have are not stamped or listed yet. */
    if (ahead_active(r) && r->applied_ts < moment) return;
    buf_put_bytes(&rest, answer.rest);
    answer_question(r, from.element, &rest);
    result->n = result_at;
    txn_answer_put(VERDICT_OK, answer.number, buf_view(&rest), result);
    buf_deinit(&rest);
}

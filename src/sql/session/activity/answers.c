/* answers.c - asks all shards about their sessions, and reads the rows that they answer with.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/answers.h"

#include "scalar/func/support.h"
#include "scalar/value/scalar.h"
#include "sql/distribute/survey.h"

enum { TAG_NULL, TAG_NUMBER, TAG_TEXT };

bool answers_gather(struct sql_txn *txn, enum question kind, uint32_t process_id, struct buf *out, size_t *out_missed,
                    struct sql_error *err)
{
    uint8_t question[5] = {(uint8_t)kind};
    put_u32(question + 1, process_id);
    return survey_gather(txn, bytes_of(question, sizeof question), out, out_missed, err);
}

bool answers_ask(struct sql_txn *txn, enum question kind, uint32_t process_id, struct buf *out, struct sql_error *err)
{
    size_t missed;
    if (!answers_gather(txn, kind, process_id, out, &missed, err)) return false;
    survey_warn(txn, missed);
    return true;
}

void answer_put_null(struct buf *out) { buf_put_u8(out, TAG_NULL); }

void answer_put_number(struct buf *out, int64_t number)
{
    buf_put_u8(out, TAG_NUMBER);
    buf_put_u64(out, (uint64_t)number);
}

void answer_put_text(struct buf *out, struct bytes text)
{
    buf_put_u8(out, TAG_TEXT);
    buf_put_lp(out, text);
}

void answer_put_number_if(struct buf *out, bool is_known, int64_t number)
{
    if (is_known) answer_put_number(out, number);
    else answer_put_null(out);
}

void answer_put_text_or_null(struct buf *out, const char *text)
{
    if (text != NULL) answer_put_text(out, bytes_str(text));
    else answer_put_null(out);
}

void answer_put_foreign_text(struct buf *out, const char *text, size_t bytes_max)
{
    struct bytes shown = utf8_clip(bytes_str(text), bytes_max);
    struct sql_error ignored;
    answer_put_text(out, shown);
    if (sql_check_utf8(shown, &ignored)) return;
    for (size_t i = out->n - shown.n; i < out->n; i++)
        if (out->p[i] >= 0x80) out->p[i] = '?';
}

struct value answer_get(struct reader *in)
{
    uint8_t tag = reader_u8(in);
    return tag == TAG_NUMBER ? value_int((int64_t)reader_u64(in))
           : tag == TAG_TEXT ? value_bytes(reader_lp(in))
                             : value_null();
}

bool answers_keep(struct call *call, struct set_state *state, struct buf *rows)
{
    bool fits = arena_check(call->state_arena, rows->n, call->context->error);
    struct reader *in = state->data = ARENA_NEW(call->state_arena, struct reader);
    if (fits && rows->n > 0) *in = reader_of(bytes_of(arena_copy(call->state_arena, rows->p, rows->n), rows->n));
    buf_deinit(rows);
    return fits;
}

bool answers_ask_and_keep(struct call *call, struct set_state *state, enum question kind)
{
    struct buf rows = {0};
    bool ok = answers_ask(call->context->txn, kind, 0, &rows, call->context->error);
    return answers_keep(call, state, &rows) && ok;
}

bool answers_take_row(struct call *call, struct set_state *state, struct value *row)
{
    struct reader *in = state->data;
    if (reader_left(in) == 0) return false;
    for (size_t i = 0; call->function->columns[i].name != NULL; i++) row[i] = answer_get(in);
    return !in->failed;
}

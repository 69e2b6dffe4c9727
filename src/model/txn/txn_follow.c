/* txn_follow.c - adds to the answer of a READ or SCAN the rows that its values name.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_follow.h"

#include "base/mutation.h"
#include "model/kv/types/kv_patched.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_tuples.h"

#define FOLLOWED_BYTES    (256u << 10) /* it ends with the row that takes it beyond this */
#define FOLLOWED_ROWS_MAX 1024u

static bool next_entry_value(const struct txn_run *run, struct reader *answer, struct bytes *out)
{
    if (reader_left(answer) == 0) return false;
    if (run->kv.op->opcode == TXN_OP_READ) {
        *out = txn_value_get(answer).value;
        return true;
    }
    if (reader_u8(answer) == 0) return false;
    reader_lp(answer);
    reader_varint(answer);
    *out = reader_lp(answer);
    return true;
}

/* False: the base of the value is not in memory. */
static bool add_value(struct txn_run *run, const struct point *at, struct kv_head head, struct buf *out)
{
    if (!head.is_patched) {
        buf_put_lp(out, head.text);
        return true;
    }
    struct buf *patch = kv_temp(&run->kv); /* it has to outlast the reads of the base */
    buf_put_bytes(patch, head.text);
    head.text = buf_view(patch);
    buf_put_varint(out, head.count);
    return kv_patched_read(run->kv.view, at, &head, 0, head.count, buf_extend(out, head.count)) == ST_OK;
}

/* A row that has not changed since the read's time is what a read at that time would find. False: the row is not in memory, so others may not be either. */
static bool add_row(struct txn_run *run, struct bytes key, struct bytes fields, struct buf *row, struct buf *out)
{
    struct op_view *view = run->kv.view;
    struct point at;
    struct bytes stored;
    struct kv_head head;
    place_of(view->by, key, &at);
    if (!op_here(view, &at)) return true;
    buf_clear(row);
    row_head(row, view->table, view->by, key);
    enum status st = view->get(view->ctx, buf_view(row), &stored);
    if (st != ST_OK) return st == ST_NOT_FOUND;
    if (!kv_head_decode(stored, &head) || !(head.is_patched || kv_head_plain(stored, &head.text))) return true;
    if (head.version > run->number && !MUTATION("followed_row_newer_than_snapshot")) return true;
    if (fields.n != 0) kv_project_head(&head, fields, &run->projected);
    if (head.is_patched && head.count > FOLLOWED_BYTES) return true;
    size_t before = out->n;
    buf_put_lp(out, key);
    buf_put_varint(out, head.version);
    if (!add_value(run, &at, head, out)) out->n = before;
    return out->n != before;
}

/* A prepared transaction may yet commit a row below the read's time. Later intents count too, as the row may be used in a gap of the snapshot. */
static bool are_free_of_intents(struct txn_run *run, struct bytes rows)
{
    if (run->kv.view->counters->transactions == 0 || rows.n == 0 || MUTATION("followed_row_passes_intent")) return true;
    buf_clear(&run->intents.encoded);
    for (struct reader in = reader_of(rows); reader_left(&in) != 0;) {
        intents_add_key(&run->intents, run->kv.view, reader_lp(&in), INTENT_READ);
        reader_varint(&in);
        reader_lp(&in);
    }
    struct intent_query query = {.intents = buf_view(&run->intents.encoded), .prepared_up_to = UINT64_MAX};
    return txn_directory_blocks(run->kv.view, &query, &(uint64_t){0}) == ST_OK;
}

void txn_follow_entries(struct txn_run *run, const struct txn_read_options *options)
{
    const struct txn_follow *follow = &options->follow;
    struct buf *rows = kv_temp(&run->kv), *key = kv_temp(&run->kv), *row = kv_temp(&run->kv);
    struct reader answer = reader_of(buf_view(&run->rest));
    struct bytes value;
    bool goes_on = true;
    for (unsigned count = 0; goes_on && next_entry_value(run, &answer, &value); count++) {
        struct reader framed = reader_of(value);
        if (follow->is_framed) value = reader_lp(&framed);
        buf_clear(key);
        buf_put_bytes(key, follow->prefix);
        buf_put_bytes(key, value);
        goes_on = kv_through_rows(&run->kv, 1) == ST_OK &&
                  (value.n == 0 || add_row(run, buf_view(key), options->fields, row, rows)) &&
                  rows->n < FOLLOWED_BYTES && count + 1 < FOLLOWED_ROWS_MAX;
    }
    if (!are_free_of_intents(run, buf_view(rows))) buf_clear(rows);
    buf_put_bytes(&run->rest, buf_view(rows));
    buf_put_u32(&run->rest, (uint32_t)rows->n);
}

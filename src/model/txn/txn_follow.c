/* txn_follow.c - adds to the answer of a READ or SCAN the rows that its values name.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_follow.h"

#include "base/mutation.h"
#include "model/txn/txn_internal.h"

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

/* A row that has not changed since ts is what a read at ts would find. False: the row is not in memory, so others may not be either. */
static bool add_row(struct txn_run *run, struct bytes key, hlc_t ts, struct buf *row, struct buf *out)
{
    struct op_view *view = run->kv.view;
    struct point at;
    struct bytes head, text;
    place_of(view->by, key, &at);
    if (!op_here(view, &at)) return true;
    buf_clear(row);
    row_head(row, view->table, view->by, key);
    enum status st = view->get(view->ctx, buf_view(row), &head);
    if (st != ST_OK) return st == ST_NOT_FOUND;
    hlc_t version = txn_head_version(head);
    if (!kv_head_plain(head, &text) || (version > ts && !MUTATION("followed_row_newer_than_snapshot"))) return true;
    buf_put_lp(out, key);
    buf_put_varint(out, version);
    buf_put_lp(out, text);
    return true;
}

void txn_follow_entries(struct txn_run *run, const struct txn_follow *follow)
{
    struct buf *rows = kv_temp(&run->kv), *key = kv_temp(&run->kv), *row = kv_temp(&run->kv);
    struct reader answer = reader_of(buf_view(&run->rest));
    struct bytes value;
    /* A prepared transaction may yet commit a row below the read's time, and only the index was checked for its intents. */
    bool goes_on = run->kv.view->counters->transactions == 0 && !(run->header.flags & TXN_FLAG_UNCERTAIN);
    for (unsigned count = 0; goes_on && next_entry_value(run, &answer, &value); count++) {
        struct reader framed = reader_of(value);
        if (follow->is_framed) value = reader_lp(&framed);
        buf_clear(key);
        buf_put_bytes(key, follow->prefix);
        buf_put_bytes(key, value);
        goes_on = (value.n == 0 || add_row(run, buf_view(key), run->number, row, rows)) && rows->n < FOLLOWED_BYTES &&
                  count + 1 < FOLLOWED_ROWS_MAX;
    }
    buf_put_bytes(&run->rest, buf_view(rows));
    buf_put_u32(&run->rest, (uint32_t)rows->n);
}

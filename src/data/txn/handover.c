/* handover.c - see handover.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A batch is a byte that says whether its writes go into the change feed, and then for each write: the table times two, plus one
 * for a put (varint), the key (lp), and the value of a put (lp). It is never stored. */
#include "data/txn/handover.h"

#include "data/data_internal.h"

enum { YIELD_KEYS = 256 };

void txn_adopt_snapshot(struct data_session *s, hlc_t snapshot)
{
    ASSERT(s->txn != NULL && snapshot != 0);
    s->txn->reads.snapshot = snapshot;
    data_see(s, snapshot);
}

static void put_write(const struct txn *t, const struct key_state *state, struct buf *batch)
{
    bool is_put = state->write.kind == ITEM_PUT;
    ASSERT(is_put || state->write.kind == ITEM_DELETE);
    if (batch->n == 0) buf_put_u8(batch, t->commit.feeds_changes);
    buf_put_varint(batch, (uint64_t)get_be32(state->key.p) << 1 | is_put);
    buf_put_lp(batch, bytes_of(state->key.p + TXN_KEY_PREFIX, state->key.n - TXN_KEY_PREFIX));
    if (is_put) buf_put_lp(batch, state->write.value);
}

enum status txn_hand_over(struct data_session *s, size_t batch_bytes,
                          enum status (*take)(void *ctx, struct bytes batch), void *ctx, struct error *err)
{
    struct txn *t = s->txn;
    struct buf batch = {0};
    struct key_state state;
    enum status st = ST_OK;
    if (!t->written.has_any) return ST_OK;
    struct write_set_iterator *it = write_set_iterate(t->writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    for (size_t count = 1; st == ST_OK && (st = write_set_next(it, &state, err)) == ST_OK; count++) {
        if (state.write.kind != 0) put_write(t, &state, &batch);
        if (batch.n >= batch_bytes) {
            st = take(ctx, buf_view(&batch));
            buf_clear(&batch);
        }
        if (st == ST_OK && count % YIELD_KEYS == 0) st = data_yield(s, err);
    }
    if (st == ST_NOT_FOUND) st = batch.n != 0 ? take(ctx, buf_view(&batch)) : ST_OK;
    write_set_iterator_free(it);
    buf_deinit(&batch);
    return st;
}

enum status txn_take_over(struct data_session *s, struct bytes batch, struct error *err)
{
    struct reader in = reader_of(batch);
    enum status st = ST_OK;
    if (reader_u8(&in) != 0) s->txn->commit.feeds_changes = true;
    for (size_t count = 1; st == ST_OK && reader_left(&in) != 0; count++) {
        uint64_t head = reader_varint(&in);
        uint32_t table = (uint32_t)(head >> 1);
        bool is_put = (head & 1) != 0;
        struct bytes key = reader_lp(&in), value = is_put ? reader_lp(&in) : BYTES_LIT("");
        if (in.failed)
            return error_set(err, ST_CORRUPT, "the writes that another session has handed over can't be read");
        st = is_put ? data_put(s, table, key, value, err) : data_delete(s, table, key, err);
        if (st == ST_OK && count % YIELD_KEYS == 0) st = data_yield(s, err);
    }
    return st;
}

enum status txn_validate_range(struct data_session *s, uint32_t table, struct data_range range, struct error *err)
{
    struct txn *t = s->txn;
    struct table_ref known;
    ASSERT(t != NULL && t->reads.snapshot != 0);
    enum status st = session_table(s, table, TABLE_READ, &known, err);
    t->checks.validates_reads = true;
    return st == ST_OK ? txn_add_range(t, table, ITEM_RANGE, range, t->reads.snapshot, err) : st;
}

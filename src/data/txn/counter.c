/* counter.c - counters outside transactions whose values cost no log entry.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Where the leader does not keep a counter, each call works on the key itself. */
#include "data/txn/counter.h"

#include "data/data_internal.h"
#include "data/txn/writers.h"
#include "model/txn/txn_counter.h"

struct drawn {
    bool is_kept; /* by the leader; otherwise nothing has happened, and the rest is not set */
    int64_t sum;
    uint64_t state;
};

/* ST_BUSY: it has waited for a while in vain. */
static enum status ask_once(struct data_session *s, uint32_t table_id, const struct txn_draw *draw, struct drawn *out,
                            struct error *err)
{
    struct table_ref table;
    struct call c;
    *out = (struct drawn){0};
    enum status st = session_check(s, err);
    if (st == ST_OK) st = table_ref_of(s->data, table_id, &table, err);
    if (st == ST_OK) st = session_permit(s, table_id, draw->action == DRAW_LOOK ? TABLE_READ : TABLE_WRITE, err);
    if (st != ST_OK) return st;
    struct point at = table_point(&table, draw->key);
    struct txn_address to = table_address(&table, &at);
    call_init(&c, &to, TXN_OP_DRAW, (struct txn_header){.owner = 1});
    txn_draw_put(draw, &c.request.body);
    session_calls_run(s, &c, 1);
    if (c.status == ST_OK && c.answer.verdict == VERDICT_OK && c.answer.rest.n == 2 * sizeof(uint64_t)) {
        *out = (struct drawn){true, (int64_t)get_u64(c.answer.rest.p), get_u64(c.answer.rest.p + sizeof(uint64_t))};
        data_see(s, c.answer.number);
    } else if (c.status == ST_OK && c.answer.verdict == VERDICT_BLOCKED) {
        st = ST_BUSY;
    } else if (c.status == ST_OK && c.answer.verdict == VERDICT_CONFLICT) {
        st = error_set(err, ST_STALE, "the counter is being replaced");
    } else if (c.status != ST_OK || c.answer.verdict != VERDICT_REFUSED) {
        st = call_error(&c, err);
    }
    call_deinit(&c);
    return st;
}

static enum status ask(struct data_session *s, uint32_t table, struct txn_draw draw, struct drawn *out,
                       struct error *err)
{
    enum status st;
    do st = ask_once(s, table, &draw, out, err);
    while (st == ST_BUSY);
    return st;
}

static enum status add(struct data_session *s, uint32_t table, struct txn_draw draw, int64_t *out_sum,
                       struct error *err)
{
    struct drawn drawn;
    enum status st = ask(s, table, draw, &drawn, err);
    if (st != ST_OK) return st;
    *out_sum = drawn.sum;
    return drawn.is_kept ? ST_OK : data_sequence(s, table, draw.key, draw.amount, out_sum, err);
}

enum status data_counter_draw(struct data_session *s, uint32_t table, struct bytes key, int64_t delta, int64_t step,
                              int64_t *out_sum, struct error *err)
{
    return add(s, table, (struct txn_draw){key, DRAW_ADD, delta, step}, out_sum, err);
}

static enum status read_key(struct data_session *s, uint32_t table, struct bytes key, enum data_lock lock,
                            int64_t *out_sum, struct error *err)
{
    struct data_value stored;
    enum status st = data_get(s, table, &key, 1, lock, DATA_LATEST, &stored, err);
    *out_sum = 0;
    if (st != ST_OK || !stored.found || bytes_to_i64(stored.value, out_sum)) return st;
    return error_set(err, ST_INVALID, "the counter is not a number");
}

enum status data_counter_sum(struct data_session *s, uint32_t table, struct bytes key, int64_t *out_sum,
                             struct error *err)
{
    struct drawn drawn;
    enum status st = ask(s, table, (struct txn_draw){key, DRAW_LOOK}, &drawn, err);
    *out_sum = drawn.sum;
    return st != ST_OK || drawn.is_kept ? st : read_key(s, table, key, DATA_NO_LOCK, out_sum, err);
}

void data_counter_give_back(struct data_session *s, uint32_t table, struct bytes key, int64_t sum, int64_t drawn_sum)
{
    struct error ignored;
    struct drawn drawn;
    char text[24];
    if (ask(s, table, (struct txn_draw){key, DRAW_LOOK}, &drawn, &ignored) != ST_OK) return;
    if (drawn.is_kept) {
        if (drawn.sum == drawn_sum)
            ask(s, table, (struct txn_draw){key, DRAW_GIVE_BACK, sum, .state = drawn.state}, &drawn, &ignored);
        return;
    }
    txn_begin(s, (struct txn_options){0});
    if (read_key(s, table, key, DATA_UPDATE, &drawn.sum, &ignored) == ST_OK && drawn.sum == drawn_sum &&
        data_put(s, table, key, bytes_of(text, i64_to_text(sum, text)), &ignored) == ST_OK)
        txn_commit(s, &ignored);
    txn_abort(s);
}

void data_counter_settle(struct data_session *s, uint32_t table, struct bytes key)
{
    struct error ignored;
    struct drawn drawn;
    ask_once(s, table, &(struct txn_draw){key, DRAW_SETTLE}, &drawn, &ignored);
}

/* ---- pauses ---- */

enum status data_counter_draw_unless_paused(struct data_session *s, uint32_t table, struct bytes key, int64_t delta,
                                            int64_t step, int64_t *out_sum, struct error *err)
{
    return add(s, table, (struct txn_draw){key, DRAW_ADD, delta, step, DRAW_UNLESS_PAUSED}, out_sum, err);
}

static enum status lock_pause_key(struct data_session *s, uint32_t table, struct bytes counter, enum data_lock lock,
                                  unsigned flags, struct data_value *out, struct error *err)
{
    struct buf space = {0};
    txn_pause_key_put(counter, &space);
    struct bytes key = buf_view(&space);
    enum status st = data_get(s, table, &key, 1, lock, flags | DATA_LATEST, out, err);
    buf_deinit(&space);
    return st;
}

enum status data_counter_pause(struct data_session *s, uint32_t table, struct bytes key, struct error *err)
{
    struct data_value unused;
    return lock_pause_key(s, table, key, DATA_EXCLUSIVE, DATA_LOCK_UNCONFIRMED, &unused, err);
}

enum status data_counter_await(struct data_session *s, uint32_t table, struct bytes key, bool *out_waited,
                               struct error *err)
{
    struct data_value found;
    enum status st = lock_pause_key(s, table, key, DATA_KEY_SHARE, DATA_LOCK_NOT_KEPT | DATA_SKIP_LOCKED, &found, err);
    *out_waited = st == ST_OK && found.skipped;
    return *out_waited ? lock_pause_key(s, table, key, DATA_KEY_SHARE, DATA_LOCK_NOT_KEPT, &found, err) : st;
}

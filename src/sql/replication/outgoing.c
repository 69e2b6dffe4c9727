/* outgoing.c - see outgoing.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/outgoing.h"

#include "sql/catalog/txn/txn.h"

enum { BLOCK_BYTES = 1 << 20, LOGICAL_MESSAGE_LSN_AT = 2, BEGIN_ID_AT = 17 };

static bool gets_lsn(struct bytes message) { return message.p[0] != 'R' && message.p[0] != 'Y'; }

/* A slot that advances frees space, so it may use a full disk's reserve. */
static struct spill_place place_of_file(const struct outgoing *o)
{
    static const bool adds_data = false;
    struct spill_place place = data_spill_place(data_of(o->txn->data));
    place.adds_data = &adds_data;
    return place;
}

static bool write_block(struct outgoing *o, struct sql_error *err)
{
    return sql_txn_ok(o->txn, spill_run_finish(place_of_file(o), &o->file, &o->run, false, &o->txn->data_error), err) &&
           o->client.keep_alive(o->client.ctx, err);
}

bool outgoing_add(struct outgoing *o, struct bytes message, struct sql_error *err)
{
    o->count += gets_lsn(message);
    buf_put_lp(&o->run.text, message);
    return spill_run_open_bytes(&o->run) < BLOCK_BYTES || write_block(o, err);
}

/* Sends what is unread, which lies in the run's text. */
static bool send_block(struct outgoing *o, struct lsn_space *lsns, struct sql_error *err)
{
    while (reader_left(&o->run.unread) != 0) {
        struct bytes message = reader_lp(&o->run.unread);
        uint64_t lsn = gets_lsn(message) ? lsn_space_next(lsns) : 0;
        o->count -= gets_lsn(message);
        if (message.p[0] == 'M') put_be64((uint8_t *)message.p + LOGICAL_MESSAGE_LSN_AT, lsn);
        if (message.p[0] == 'B') put_be32((uint8_t *)message.p + BEGIN_ID_AT, o->transaction_id);
        if (!o->client.send(o->client.ctx, lsn, message, err) || !sql_txn_poll(o->txn, err)) return false;
    }
    return true;
}

bool outgoing_send(struct outgoing *o, struct lsn_space *lsns, struct sql_error *err)
{
    bool has_spilled = spill_run_block_count(&o->run) != 0, ok = !has_spilled || write_block(o, err);
    if (!has_spilled) o->run.unread = reader_of(buf_view(&o->run.text));
    while (ok && o->count != 0) {
        ok = !has_spilled ||
             sql_txn_ok(o->txn, spill_run_read(place_of_file(o), &o->file, &o->run, &o->txn->data_error), err);
        ASSERT(!ok || reader_left(&o->run.unread) != 0);
        ok = ok && send_block(o, lsns, err);
    }
    outgoing_clear(o);
    return ok;
}

void outgoing_clear(struct outgoing *o)
{
    spill_run_clear(&o->run);
    spill_file_close(place_of_file(o), &o->file);
    o->count = 0;
}

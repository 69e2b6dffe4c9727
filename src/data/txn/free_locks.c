/* free_locks.c - has a leader choose and lock the first keys that nobody else holds.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/free_locks.h"

#include "data/data_internal.h"
#include "data/txn/reclaim.h"
#include "model/txn/txn_free_locks.h"

#define REQUEST_BYTES (1u << 20)

/* Returns how many of the keys it names: the first ones, as far as they lie in one partition. */
static size_t build_call(struct data_session *s, const struct fetch *f, const struct data_choice *choice,
                         struct call *c)
{
    struct txn *t = s->txn;
    struct point at = table_point(f->table, f->keys[0].key);
    struct txn_address to = table_address(f->table, &at);
    struct partition_ref partition = table_partition(s->data, f->table, &at);
    struct free_locks ask = {gate_self(s->data->gate), f->lock, choice != NULL ? choice->wanted : f->count, f->read_ts,
                             t->reads.snapshot};
    if (choice == NULL) ask.passes = PASSES_NONE;
    else if (t->options.isolation == TXN_READ_COMMITTED && t->reads.snapshot != 0)
        ask.passes = choice->skips_changed ? PASSES_CHANGED : PASSES_DELETED;
    heartbeat_add_site(t, f->table, &at);
    struct txn_header header = txn_header_for(t, f->table->id, f->flags | TXN_FLAG_NOWAIT | TXN_FLAG_CONFIRMS);
    savepoint_name(t, &header);
    call_init(c, &to, TXN_OP_LOCK_FREE, header);
    free_locks_put(&ask, &c->request.body);
    size_t count = 0;
    for (; count < MIN(f->count, FREE_LOCKS_KEYS_MAX) && c->request.body.n < REQUEST_BYTES; count++) {
        at = table_point(f->table, f->keys[count].key);
        if (count != 0 && !point_in(&at, &partition.lo, &partition.hi)) break;
        buf_put_lp(&c->request.body, f->keys[count].key);
    }
    return count;
}

/* The keys that it has locked without giving their values stay to be fetched. */
static enum status take_answer(struct data_session *s, struct fetch *f, size_t asked, struct call *c, uint64_t reclaims,
                               struct error *err)
{
    struct reader rest = reader_of(c->answer.rest), indexes = reader_of(reader_lp(&rest));
    struct txn_answer read = {0};
    if (rest.failed || c->answer.number == 0 || c->answer.number > asked)
        return error_set(err, ST_CORRUPT, "a partition's answer does not fit the request");
    /* A read at the snapshot has to be checked against its doubts, which an ordinary fetch does. */
    bool has_values = txn_answer_get(reader_bytes(&rest, reader_left(&rest)), &read) && read.verdict == VERDICT_OK &&
                      (f->read_ts == 0 || s->txn->reads.doubts == NULL) && reclaims == reclaim_count(s->txn);
    struct reader values = reader_of(has_values ? read.rest : BYTES_LIT(""));
    f->count = c->answer.number;
    for (size_t i = 0; i < f->count; i++) f->keys[i].done = f->keys[i].skipped = true;
    while (reader_left(&indexes) != 0) {
        uint64_t index = reader_varint(&indexes);
        if (indexes.failed || index >= f->count) return error_set(err, ST_CORRUPT, "a partition's answer is cut short");
        struct fetched *key = &f->keys[index];
        key->skipped = false;
        key->done = reader_left(&values) != 0;
        if (key->done) key->value = txn_value_get(&values);
        key->read_at = read.number;
        if (key->done) reclaim_note_grant(s->txn, f, key);
    }
    if (values.failed) return error_set(err, ST_CORRUPT, "a partition's answer is cut short");
    if (has_values) data_see(s, read.number);
    results_keep(f->results, &c->result);
    return ST_OK;
}

enum status fetch_choose_free(struct data_session *s, struct fetch *f, const struct data_choice *choice,
                              struct error *err)
{
    struct call c;
    enum status st = data_yield(s, err);
    if (st != ST_OK) return st;
    s->txn->beat.waits++; /* it never does, but from now on the lock views list the transaction (waits.c) */
    size_t asked = build_call(s, f, choice, &c);
    uint64_t reclaims = reclaim_count(s->txn);
    session_calls_run(s, &c, 1);
    st = c.status == ST_OK && c.answer.verdict == VERDICT_OK ? take_answer(s, f, asked, &c, reclaims, err)
                                                             : call_error(&c, err);
    call_deinit(&c);
    return st;
}

/* lock_registration.c - see lock_registration.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/lock_registration.h"

#include "base/mem.h"
#include "data/data_internal.h"
#include "data/txn/reclaim.h"

/* A request that arrives after the transaction's end leaves a lock, which lasts until its lease is over. */
struct lock_registration {
    struct call call;
    bool is_answered, is_abandoned;
};

uint64_t txn_owner_id(const struct data_session *s) { return s->txn != NULL ? s->txn->owner : 0; }

static void on_answered(struct request *r)
{
    struct lock_registration *registration = CONTAINER_OF(r, struct lock_registration, call.request);
    ASSERT(!registration->is_answered);
    registration->is_answered = true;
    call_deinit(&registration->call);
    if (registration->is_abandoned) mem_free(registration);
}

struct lock_registration *lock_registration_new(struct data_session *s, uint32_t table_id, struct bytes key,
                                                uint64_t savepoint)
{
    struct txn *t = s->txn;
    struct table_ref table;
    ASSERT(t != NULL && savepoint <= t->savepoint);
    if (s->is_committing || s->data->stopping || table_ref_of(s->data, table_id, &table, NULL) != ST_OK) return NULL;
    struct point at = table_point(&table, key);
    struct txn_address to = table_address(&table, &at);
    struct txn_header header = {
        .owner = t->owner, .flags = TXN_FLAG_NOWAIT | TXN_FLAG_KEYS_ONLY | (savepoint != 0 ? TXN_FLAG_STATEMENT : 0)};
    header.statement.savepoint = savepoint;
    heartbeat_add_site(t, &table, &at);
    reclaim_note_registration(t, &table, key, savepoint);
    t->waits++; /* only a transaction that has asked for a lock is listed */
    struct lock_registration *registration = mem_zalloc(sizeof *registration);
    call_init(&registration->call, &to, TXN_OP_LOCK, header);
    struct request *request = &registration->call.request;
    txn_waiter_put(&t->waiter, &request->body);
    buf_put_varint(&request->body, LOCK_KEY_SHARE);
    buf_put_varint(&request->body, 0);
    buf_put_lp(&request->body, key);
    request->done = on_answered;
    gate_submit(s->data->gate, request);
    return registration;
}

bool lock_registration_is_answered(const struct lock_registration *registration) { return registration->is_answered; }

void lock_registration_free(struct lock_registration *registration)
{
    if (registration->is_answered) mem_free(registration);
    else registration->is_abandoned = true;
}

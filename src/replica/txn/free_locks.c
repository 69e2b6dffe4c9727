/* free_locks.c - locks the first of some keys that nobody else holds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Only the choice is special. The locks are ordinary ones, and the keys are then read by an ordinary TXN_OP_LOCK, which checks all
 * that it always does. If that can't be run at once, the coordinator sends it. */
#include "replica/txn/free_locks.h"

#include "model/op_table.h"
#include "model/txn/txn.h"
#include "model/txn/txn_free_locks.h"
#include "replica/host/host_internal.h"

/* Under many workers, most of the free rows at the head of a queue are those whose job was done while this request was on its way. A row
 * that is not in memory is not passed over, nor is any by a leader that may lack rows of the snapshot. */
static bool is_passed_over(const struct free_locks_request *request, const struct free_locks *ask, struct bytes key,
                           struct buf *row)
{
    const struct replica *r = request->replica;
    struct bytes head;
    if (ask->passes < PASSES_DELETED || request->now < ask->snapshot) return false;
    buf_clear(row);
    row_head(row, r->table, r->by, key);
    enum status st = rows_get_front(r->host->rows, buf_view(row), &head);
    return st == ST_NOT_FOUND ||
           (st == ST_OK && ask->passes == PASSES_CHANGED && txn_head_version(head) > ask->snapshot);
}

static bool try_lock(const struct free_locks_request *request, const struct free_locks *ask, struct bytes key,
                     struct buf *row)
{
    struct lock_request lock = {.key = key,
                                .mode = ask->mode,
                                .keeping = LOCK_TEST,
                                .now = request->now,
                                .savepoint = request->header.statement.savepoint,
                                .came_ns = ask->passes != PASSES_NONE ? request->came_ns : 0};
    if (!lock_acquire(request->table, request->owner, &lock, NULL) || is_passed_over(request, ask, key, row))
        return false;
    lock.keeping = LOCK_KEEP;
    return lock_acquire(request->table, request->owner, &lock, NULL);
}

enum status free_locks_answer(const struct free_locks_request *request, struct buf *out)
{
    struct replica *r = request->replica;
    struct reader in = request->body;
    struct free_locks ask;
    struct buf read = {0}, indexes = {0}, row = {0};
    uint64_t examined = 0, granted = 0;
    bool may_be_free = false;
    if (!free_locks_get(&in, &ask)) return ST_INVALID;
    request->owner->waiter = (struct txn_waiter){.node_id = ask.node_id};
    lock_stop_waiting(request->table, request->owner);
    txn_header_put(&request->header, &read);
    txn_waiter_put(&request->owner->waiter, &read);
    buf_put_varint(&read, ask.mode);
    buf_put_varint(&read, ask.read_ts);
    for (; granted < ask.wanted && (ask.passes != PASSES_NONE || granted == examined) &&
           examined < FREE_LOCKS_KEYS_MAX && reader_left(&in) != 0;
         examined++) {
        struct bytes key = reader_lp(&in);
        struct point at;
        place_of(r->by, key, &at);
        if (in.failed || !point_in(&at, &r->lo, replica_serves_to(r))) break;
        bool is_granted = try_lock(request, &ask, key, &row);
        may_be_free = request->table->lapsed_blocker != 0 || request->table->blockers_are_ending;
        if (may_be_free) break;
        if (!is_granted) continue;
        buf_put_varint(&indexes, examined);
        buf_put_lp(&read, key);
        granted++;
    }
    if (may_be_free && granted == 0) examined = 0;
    struct buf rest = {0};
    struct op op = {.semantics = OP_SEMANTICS, .opcode = TXN_OP_LOCK, .flags = OP_READ, .body = buf_view(&read)};
    buf_put_lp(&rest, buf_view(&indexes));
    if (granted != 0) replica_read_leased(r, &op, &rest);
    if (examined != 0) txn_answer_put(VERDICT_OK, examined, buf_view(&rest), out);
    buf_deinit(&rest);
    buf_deinit(&read);
    buf_deinit(&indexes);
    buf_deinit(&row);
    return examined != 0 ? ST_OK : may_be_free ? ST_LOCKED : ST_INVALID;
}

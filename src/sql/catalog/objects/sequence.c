/* sequence.c - nextval and its kin.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A sequence is a counter outside transactions, which holds the sum of the increments handed out: the value after
 * `sum` is origin + sum. A statement that needs many values takes them in growing blocks, and gives the rest of its last
 * block back if nobody has taken values since. So one client sees no gaps, and a bulk load needs few log writes.
 *
 * ALTER SEQUENCE keeps the counter, so sessions with the old and the new
 * definition never take the same value. It makes a new one only for RESTART, a change of direction, or a sequence that
 * has passed its end. After RESTART both counters could give the same value, so it takes the sequence's lock, which those who draw
 * from it hold weakly. For a shard that its recall has passed, it also pauses the old counter until its transaction ends. */
#include <inttypes.h>

#include "data/txn/counter.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/objects/sequence_blocks.h"

enum { BLOCK_VALUES_MAX = 4096 };
#define CANCEL_POLL_NS (NS_PER_S / 20)

__extension__ typedef __int128 wide_int;

struct sequence_use {
    uint32_t oid, storage_id;
    int64_t origin, increment;
    int64_t next_sum, end_sum; /* the block that this session holds */
    bool keeps_block;          /* CACHE: the block outlives the statement */
    int64_t taken;             /* in this statement */
    int64_t first_sum;         /* of the first value that this statement took from the block */
    bool has_current;
    int64_t current;
    struct sequence_block source; /* that it last took values from */
};

static struct sequence_use *find_use(struct sql_txn *txn, uint32_t oid)
{
    for (size_t i = 0; i < BUF_COUNT(txn->sequences, struct sequence_use); i++)
        if (BUF_ITEMS(txn->sequences, struct sequence_use)[i].oid == oid)
            return &BUF_ITEMS(txn->sequences, struct sequence_use)[i];
    return NULL;
}

static struct sequence_use *use_of(struct sql_txn *txn, const struct relation *sequence)
{
    struct sequence_use *use = find_use(txn, sequence->oid);
    if (use == NULL) {
        use = (struct sequence_use *)(void *)buf_extend(&txn->sequences, sizeof *use);
        *use = (struct sequence_use){.oid = sequence->oid};
    }
    if (use->storage_id != sequence->storage_id || use->origin != sequence->sequence.origin ||
        use->increment != sequence->sequence.increment)
        use->first_sum = use->next_sum = use->end_sum = 0;
    use->origin = sequence->sequence.origin;
    use->storage_id = sequence->storage_id;
    use->increment = sequence->sequence.increment;
    use->keeps_block = sequence->sequence.cache > 1;
    return use;
}

static bool exhausted(const struct relation *sequence, struct sql_error *err)
{
    bool rising = sequence->sequence.increment > 0;
    return sql_fail(err, "2200H", "nextval: reached %s value of sequence \"%s\" (%" PRId64 ")",
                    rising ? "maximum" : "minimum", sequence->name,
                    rising ? sequence->sequence.max : sequence->sequence.min);
}

/* The value that is handed out when the counter stands at `sum`; false if the sequence has run out. */
static bool value_at(const struct sequence *sequence, wide_int sum, int64_t *out)
{
    wide_int value = sequence->origin + sum, step = sequence->increment;
    wide_int beyond = step > 0 ? value - sequence->max : sequence->min - value;
    if (beyond > 0) {
        if (!sequence->cycle) return false;
        wide_int size = step > 0 ? step : -step, period = ((wide_int)sequence->max - sequence->min) / size + 1;
        value = (step > 0 ? sequence->min : sequence->max) + (beyond - 1) / size % period * step;
    }
    *out = (int64_t)value;
    return true;
}

/* ---- sharing a write ----
 *
 * A shard has one shared write of a counter under way at a time. Calls that arrive meanwhile wait, and the first of them
 * then sends the sum of their deltas. Each gets the result that it would have got had they run one after the other. A call
 * never joins a write that has been sent, so its write takes effect between the call's start and its end: it follows every
 * nextval and setval that had returned before, on any node. */

enum call_state {
    CALL_WAITING, /* for the write under way to end */
    CALL_SENDING,
    CALL_JOINED, /* its delta is in the write under way */
    CALL_SERVED,
    CALL_ALONE, /* that write failed, perhaps only for its sender's cancel or for the size of the sum */
};

struct counter_call {
    struct counter_call *next;
    struct data_session *session;
    struct sql_database *database;
    uint32_t storage_id;
    struct fiber *fiber;
    enum call_state state;
    int64_t delta;
    int64_t delta_so_far; /* of its write, up to and including this call */
    int64_t sum;          /* once it is served */
    struct sequence_block source;
};

/* The first call from `from` on that is in this state, for the same counter; or NULL. */
static struct counter_call *find_call(struct counter_call *from, const struct counter_call *like, enum call_state state)
{
    while (from != NULL && (from->state != state || from->storage_id != like->storage_id)) from = from->next;
    return from;
}

static struct counter_call **link_to(struct sql_database *database, const struct counter_call *call)
{
    struct counter_call **link = &database->counter_calls;
    for (; *link != call; link = &(*link)->next) ASSERT(*link != NULL);
    return link;
}

static enum status send_delta(const struct counter_call *call, int64_t delta, int64_t *out_sum, struct error *err)
{
    struct catalog_key key;
    if (call->source.table != 0) return sequence_block_take(call->session, &call->source, delta, out_sum, err);
    return data_counter_draw_unless_paused(call->session, call->database->table,
                                           catalog_key(&key, PREFIX_SEQUENCE, call->storage_id), delta,
                                           call->source.increment, out_sum, err);
}

/* The deltas of one write have one sign, so each call's sum lies between the counter's old and new values. */
static enum status send_shared(struct counter_call *sender, struct error *err)
{
    struct counter_call *const *calls = &sender->database->counter_calls;
    ASSERT(find_call(*calls, sender, CALL_JOINED) == NULL);
    int64_t total = sender->delta, sum = 0;
    sender->state = CALL_SENDING;
    for (struct counter_call *call = *calls; (call = find_call(call, sender, CALL_WAITING)) != NULL;
         call = call->next) {
        if (call->source.table != sender->source.table || call->source.origin != sender->source.origin ||
            call->source.increment != sender->source.increment)
            continue;
        if ((call->delta < 0) != (total < 0) || __builtin_add_overflow(total, call->delta, &call->delta_so_far))
            continue;
        total = call->delta_so_far;
        call->state = CALL_JOINED;
    }
    enum status st = send_delta(sender, total, &sum, err);
    for (struct counter_call *call = *calls; (call = find_call(call, sender, CALL_JOINED)) != NULL; call = call->next) {
        call->state = st == ST_OK ? CALL_SERVED : CALL_ALONE;
        if (st == ST_OK) call->sum = sum - (total - call->delta_so_far);
        data_see(call->session, data_token(sender->session));
        fiber_wake(call->fiber);
    }
    if (st == ST_OK) sender->sum = sum - (total - sender->delta);
    bool may_fit_alone = st == ST_INVALID && total != sender->delta;
    sender->state = may_fit_alone ? CALL_ALONE : CALL_SERVED;
    return may_fit_alone ? ST_OK : st;
}

static enum status add(struct sql_txn *txn, const struct sequence_block *source, int64_t delta, int64_t *out_sum)
{
    struct counter_call call = {NULL,         txn->side, txn->database,    source->storage_id, fiber_current(),
                                CALL_WAITING, delta,     .source = *source};
    enum status st = ST_OK;
    struct counter_call *const *calls = &call.database->counter_calls;
    *link_to(call.database, NULL) = &call;
    while (st == ST_OK && (call.state == CALL_WAITING || call.state == CALL_JOINED)) {
        if (find_call(*calls, &call, CALL_SENDING) == NULL) {
            st = send_shared(&call, &txn->data_error);
        } else {
            fiber_suspend_for(CANCEL_POLL_NS);
            st = data_yield(txn->side, &txn->data_error); /* a call that leaves a write only leaves a gap */
        }
    }
    *link_to(call.database, &call) = call.next;
    struct counter_call *waiting = find_call(*calls, &call, CALL_WAITING);
    if (waiting != NULL && find_call(*calls, &call, CALL_SENDING) == NULL) fiber_wake(waiting->fiber);
    if (st == ST_OK && call.state == CALL_ALONE) st = send_delta(&call, delta, &call.sum, &txn->data_error);
    if (st == ST_OK) *out_sum = call.sum;
    return st;
}

/* ---- waiting for a new counter ---- */

bool sequence_pause(struct sql_txn *txn, const struct relation *sequence, struct sql_error *err)
{
    struct catalog_key key;
    struct bytes counter = catalog_key(&key, PREFIX_SEQUENCE, sequence->storage_id);
    return sequence->temporary ||
           (relation_lock(txn, sequence, TABLE_SHARE_ROW_EXCLUSIVE, 0, err) &&
            sql_txn_ok(txn, data_counter_pause(txn->data, txn->database->table, counter, &txn->data_error), err));
}

static bool await_pause(struct sql_txn *txn, const struct relation *sequence, bool *out_waited, struct sql_error *err)
{
    struct catalog_key key;
    struct bytes counter = catalog_key(&key, PREFIX_SEQUENCE, sequence->storage_id);
    return sql_txn_ok(txn, data_counter_await(txn->data, txn->database->table, counter, out_waited, &txn->data_error),
                      err);
}

/* After a pause. Its transaction may have changed more than the sequence, so a statement that can start again does. */
static bool find_again(struct sql_txn *txn, const struct relation **sequence, struct sql_error *err)
{
    uint32_t oid = (*sequence)->oid, storage_id = (*sequence)->storage_id;
    if (!catalog_refresh(txn, err)) return false;
    const struct relation *now = schema_object(&txn->names, oid);
    if (now == NULL || (now->storage_id != storage_id && !txn->run->irrevocable && txn->run->depth == 0))
        return sql_txn_stale(txn, err);
    *sequence = now;
    return true;
}

static bool lock_to_draw(struct sql_txn *txn, const struct relation **sequence, struct sql_error *err)
{
    bool was_locked = relation_is_locked(txn, *sequence);
    return relation_lock(txn, *sequence, TABLE_ROW_EXCLUSIVE, 0, err) &&
           (was_locked || !relation_is_locked(txn, *sequence) || !relation_has_changed(txn, *sequence) ||
            find_again(txn, sequence, err));
}

/* ---- values ---- */

static enum status put(struct sql_txn *txn, struct bytes key, int64_t sum)
{
    char text[24];
    return data_put(txn->side, txn->database->table, key, bytes_of(text, i64_to_text(sum, text)), &txn->data_error);
}

/* Gives the session its next block. ST_STALE: the counter is paused. A call that has had its turn behind one pause heeds no other,
 * which may be its own transaction's, left by an undone attempt. */
static enum status take_block(struct sql_txn *txn, const struct relation *sequence, struct sequence_use *use,
                              bool had_turn)
{
    struct catalog_key key;
    int64_t count = use->keeps_block ? sequence->sequence.cache : MIN(MAX(use->taken * 4 - 4, 1), BLOCK_VALUES_MAX);
    int64_t delta, sum = 0;
    if (__builtin_mul_overflow(count, use->increment, &delta)) delta = use->increment;
    enum status st = had_turn && use->source.table == 0
                         ? data_counter_draw(txn->side, txn->database->table,
                                             catalog_key(&key, PREFIX_SEQUENCE, use->storage_id), delta, use->increment,
                                             &sum, &txn->data_error)
                         : add(txn, &use->source, delta, &sum);
    if (st == ST_OK) {
        use->end_sum = sum;
        use->next_sum = sum - delta;
    }
    use->first_sum = use->next_sum;
    return st;
}

bool sequence_next(struct sql_txn *txn, const struct relation *sequence, int64_t *out, struct sql_error *err)
{
    struct sequence_block source;
    struct sequence_use *use;
    enum status st = ST_OK;
    for (bool had_turn = false, waited;; had_turn = true) {
        if (!sequence_block_find(txn, sequence, &source, err)) return false;
        if (source.table == 0) { /* a region draws without the database's home */
            const struct relation *before = sequence;
            if (!lock_to_draw(txn, &sequence, err)) return false;
            if (sequence != before && !sequence_block_find(txn, sequence, &source, err)) return false;
        }
        use = use_of(txn, sequence);
        if (use->next_sum != use->end_sum) break;
        use->source = source;
        st = take_block(txn, sequence, use, had_turn);
        if (st != ST_STALE || had_turn) break;
        if (!await_pause(txn, sequence, &waited, err) || !find_again(txn, &sequence, err)) return false;
    }
    if (st == ST_INVALID) return exhausted(sequence, err);
    if (!sql_txn_ok(txn, st, err)) return false;
    if (source.table == 0) catalog_guard(txn, sequence);
    if (use->taken == 0) use->first_sum = use->next_sum;
    if (!value_at(&sequence->sequence, use->next_sum, out)) return exhausted(sequence, err);
    use->next_sum += use->increment;
    use->taken++;
    use->has_current = true;
    use->current = *out;
    txn->last_sequence = sequence->oid;
    return true;
}

bool sequence_set(struct sql_txn *txn, const struct relation *sequence, int64_t value, bool called,
                  struct sql_error *err)
{
    bool waited = false;
    if (!lock_to_draw(txn, &sequence, err)) return false;
    if (!sequence->temporary && sequence->version != DATA_OWN_VERSION && !await_pause(txn, sequence, &waited, err))
        return false;
    if (waited && !find_again(txn, &sequence, err)) return false;
    const struct sequence *definition = &sequence->sequence;
    wide_int sum = (wide_int)value - definition->origin + (called ? definition->increment : 0);
    if (value < definition->min || value > definition->max || sum != (int64_t)sum)
        return sql_fail(err, "22003",
                        "setval: value %" PRId64 " is out of bounds for sequence \"%s\" (%" PRId64 "..%" PRId64 ")",
                        value, sequence->name, definition->min, definition->max);
    catalog_guard(txn, sequence);
    struct catalog_key key;
    if (!sql_txn_ok(txn, put(txn, catalog_key(&key, PREFIX_SEQUENCE, sequence->storage_id), (int64_t)sum), err) ||
        !sequence_blocks_discard(txn, sequence, err))
        return false;
    struct sequence_use *use = use_of(txn, sequence);
    use->first_sum = use->next_sum = use->end_sum = 0;
    use->has_current = use->has_current || called;
    if (called) use->current = value;
    return true;
}

/* The counter of a sequence that was dropped or restarted since the snapshot is gone, but for its history. */
static enum status read_sum(struct sql_txn *txn, const struct relation *sequence, struct bytes counter, int64_t *out)
{
    enum status st = data_counter_sum(txn->side, txn->database->table, counter, out, &txn->data_error);
    if (st != ST_OK || *out != 0 || sequence->version > txn_snapshot_time(txn->data)) return st;
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_OBJECT, sequence->oid);
    struct data_value stored;
    st = data_get(txn->side, txn->database->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, &txn->data_error);
    if (st != ST_OK || stored.version == sequence->version) return st;
    st = data_get(txn->data, txn->database->table, &counter, 1, DATA_NO_LOCK, 0, &stored, &txn->data_error);
    return st == ST_OK && stored.found && !bytes_to_i64(stored.value, out) ? ST_INVALID : st;
}

bool sequence_position(struct sql_txn *txn, const struct relation *sequence, struct sequence_position *out,
                       struct sql_error *err)
{
    const struct sequence *definition = &sequence->sequence;
    struct catalog_key key;
    struct bytes counter = catalog_key(&key, PREFIX_SEQUENCE, sequence->storage_id);
    int64_t sum;
    enum status st = read_sum(txn, sequence, counter, &sum);
    if (st == ST_INVALID) return sql_fail(err, "XX001", "sequence \"%s\" is corrupt", sequence->name);
    if (!sql_txn_ok(txn, st, err)) return false;
    wide_int before = (wide_int)definition->origin + sum - definition->increment;
    bool rising = definition->increment > 0;
    out->called = sum != 0 && (rising ? before >= definition->min : before <= definition->max);
    out->passed_end = out->called && (rising ? before > definition->max : before < definition->min);
    if (!value_at(definition, (wide_int)sum - (out->called ? definition->increment : 0), &out->last_value))
        out->last_value = rising ? definition->max : definition->min;
    return true;
}

void sequence_settle(struct sql_txn *txn, const struct relation *sequence)
{
    struct catalog_key key;
    data_counter_settle(txn->side, txn->database->table, catalog_key(&key, PREFIX_SEQUENCE, sequence->storage_id));
}

bool sequence_has_just_given(struct sql_txn *txn, int64_t value)
{
    const struct sequence_use *use = find_use(txn, txn->last_sequence);
    return use != NULL && use->has_current && use->current == value;
}

bool sequence_current(struct sql_txn *txn, const struct relation *sequence, int64_t *out, struct sql_error *err)
{
    const struct sequence_use *use = find_use(txn, sequence != NULL ? sequence->oid : txn->last_sequence);
    if (use != NULL && use->has_current &&
        (sequence != NULL || schema_object(&txn->names, txn->last_sequence) != NULL)) {
        *out = use->current;
        return true;
    }
    if (sequence == NULL) return sql_fail(err, "55000", "lastval is not yet defined in this session");
    return sql_fail(err, "55000", "currval of sequence \"%s\" is not yet defined in this session", sequence->name);
}

/* A failure here only leaves a gap. */
static void give_back(struct sql_txn *txn, const struct sequence_use *use)
{
    struct catalog_key key;
    if (use->source.table != 0) sequence_block_give_back(txn->side, &use->source, use->next_sum, use->end_sum);
    else
        data_counter_give_back(txn->side, txn->database->table, catalog_key(&key, PREFIX_SEQUENCE, use->storage_id),
                               use->next_sum, use->end_sum);
}

void sequence_repeat_statement(struct sql_txn *txn)
{
    struct sequence_use *uses = BUF_ITEMS(txn->sequences, struct sequence_use);
    for (size_t i = 0; i < BUF_COUNT(txn->sequences, struct sequence_use); i++) {
        if (uses[i].taken > 0) uses[i].next_sum = uses[i].first_sum;
        uses[i].taken = 0;
    }
}

void sequence_end_statement(struct sql_txn *txn)
{
    for (size_t i = 0; i < BUF_COUNT(txn->sequences, struct sequence_use); i++) {
        struct sequence_use *use = &BUF_ITEMS(txn->sequences, struct sequence_use)[i];
        use->taken = 0;
        if (use->keeps_block || use->next_sum == use->end_sum) continue;
        if (use->next_sum != 0) give_back(txn, use); /* an ALTER may have taken the sequence for called */
        use->next_sum = use->end_sum;
    }
}

void sequence_forget(struct sql_txn *txn)
{
    buf_deinit(&txn->sequences);
    txn->last_sequence = 0;
}

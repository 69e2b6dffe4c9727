/* transaction.c - see transaction.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   't' id   see transaction_row.c. Every change locks this row before any head
 *   'u' id   format u8 | deadline_ms u64, while a transaction is open
 *
 * Kafka's requests do not say which of an epoch's transactions they mean. A client that gets no answer to EndTxn sends it again on a
 * new connection, and goes on. If the first request arrives after that, it would end the next transaction halfway. So the row names
 * the connection on which the client was last heard, and EndTxn counts only there. On any other, it makes that one the named
 * connection, and the client is told to send it again. A client does so only if it still waits for the answer. A late request is the
 * last on its connection, and the client can't have gone on without another connection being named. So it never counts. (For old clients
 * that do not send it again, the node does so if the connection stays open for a second: wire/kafka/kafka_transactions.c.)
 *
 * Offsets may come on a connection of their own, under the same rule. A client may give them up and abort, and they may still be on
 * their way then, but not on the abort's own connection, whose requests run in order. So the abort of a transaction with a group names
 * that connection for offsets. A late batch is either known by its sequence number, or its client has given it up and taken a new epoch. */
#include "topic/transaction.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "data/clock.h"
#include "data/txn/deferred.h"
#include "topic/pending_offset.h"
#include "topic/topic_internal.h"

enum { ID_KEPT_MS = 7 * 24 * 3600 * 1000, SIMULATED_EPOCHS = 5 };

struct id_key {
    uint8_t bytes[1 + GROUP_ID_BYTES_MAX];
};

/* One change of an id's row. The step may run several times. */
struct change {
    struct transaction_call *call;
    enum status (*step)(struct change *change, struct error *err);
    uint32_t timeout_ms;
    bool commits;
    const struct transaction_part *parts; /* sorted */
    size_t part_count;

    uint32_t table;
    uint64_t now_ms;
    struct transaction_row row; /* without a producer if there is none */
    struct buf stored, merged_parts;
};

static struct bytes key_of(struct id_key *key, enum topic_row_kind kind, struct bytes id)
{
    ASSERT(id.n != 0 && id.n <= GROUP_ID_BYTES_MAX);
    key->bytes[0] = (uint8_t)kind;
    memcpy(key->bytes + 1, id.p, id.n);
    return bytes_of(key->bytes, 1 + id.n);
}

static struct bytes id_of(const struct data_row *row) { return bytes_of(row->key.p + 1, row->key.n - 1); }
static uint64_t deadline_ms(const struct transaction_row *row) { return row->since_ms + row->timeout_ms; }
static bool is_same(struct producer_epoch a, struct producer_epoch b) { return a.id == b.id && a.epoch == b.epoch; }

static struct topic topic_of(const struct change *change, const struct transaction_part *part)
{
    struct topic topic = {change->table, part->topic_id};
    snprintf(topic.name, sizeof topic.name, "%.*s", (int)part->name.n, (const char *)part->name.p);
    return topic;
}

enum status transaction_authorize(struct data_session *s, struct bytes id, struct error *err)
{
    enum status st = topic_require_catalog(s, err);
    if (st == ST_OK) st = group_authorize(s, id, MAY_READ, err);
    if (st == ST_INVALID) return error_set(err, st, "a transactional.id has 1 to %d bytes", GROUP_ID_BYTES_MAX);
    return st;
}

/* ---- ending ---- */

static enum status end_parts(struct change *change, enum transaction_ending ending, struct error *err)
{
    struct data_session *s = change->call->session;
    struct transaction_row *row = &change->row;
    struct transaction_part part;
    struct id_key key;
    ASSERT(row->state == TRANSACTION_OPEN);
    enum status st = data_delete(s, change->table, key_of(&key, TOPIC_ROW_UNDECIDED, change->call->id), err);
    for (struct reader in = reader_of(row->parts); st == ST_OK && transaction_part_next(&in, &part);) {
        struct topic topic = topic_of(change, &part);
        struct topic_log log = {s, &topic, (uint32_t)part.partition};
        bool is_torn = reader_left(&in) == 0 && ending == ENDING_FENCE && MUTATION("fence_commits_last_partition");
        if (part.partition == PART_IS_GROUP && ending == ENDING_ABORT)
            row->offsets_connection = change->call->connection;
        st = part.partition == PART_IS_GROUP
                 ? pending_offsets_end(s, change->table, part.name, row->producer.id, ending == ENDING_COMMIT, err)
                 : log_end_transaction(&log, row->producer.id, is_torn ? ENDING_COMMIT : ending, err);
        if (st == ST_OK) st = data_yield(s, err);
    }
    row->parts = BYTES_LIT("");
    row->state = ending == ENDING_COMMIT ? TRANSACTION_COMMITTED : TRANSACTION_ABORTED;
    row->since_ms = change->now_ms;
    return st;
}

/* Begins a new epoch. The highest one is left for markers, so the producer gets a new id before that. */
static enum status fence(struct change *change, struct error *err)
{
    struct data_session *s = change->call->session;
    struct transaction_row *row = &change->row;
    int epochs = env_loop_env(data_loop(data_of(s)))->simulated ? SIMULATED_EPOCHS : INT16_MAX;
    enum status st = row->state == TRANSACTION_OPEN ? end_parts(change, ENDING_FENCE, err) : ST_OK;
    row->previous = row->producer;
    row->offsets_connection = ANY_CONNECTION;
    if (st != ST_OK || (row->producer.id >= 0 && ++row->producer.epoch < epochs)) return st;
    row->producer.epoch = 0;
    return topic_new_producer(s, &row->producer.id, err);
}

/* ---- a change ---- */

static enum status try_change(struct data_session *s, void *ctx, struct error *err)
{
    struct change *change = ctx;
    struct transaction_row *row = &change->row;
    struct id_key space;
    struct bytes key = key_of(&space, TOPIC_ROW_TRANSACTION, change->call->id);
    struct data_value value;
    struct buf changed = {0};
    enum status st = data_get(s, change->table, &key, 1, DATA_EXCLUSIVE, DATA_LATEST, &value, err);
    if (st != ST_OK) return st;
    buf_clear(&change->stored);
    buf_put_bytes(&change->stored, value.value);
    *row = (struct transaction_row){.producer = {-1}, .previous = {-1}, .parts = BYTES_LIT("")};
    if (value.found && !transaction_row_decode(buf_view(&change->stored), row)) return topic_corrupt(err);
    change->now_ms = data_wall_ms(data_of(s));
    change->call->verdict = VERDICT_DONE;
    if (row->state == TRANSACTION_OPEN && change->now_ms >= deadline_ms(row) && !MUTATION("transaction_never_expires"))
        st = fence(change, err);
    if (st == ST_OK) st = change->step(change, err);
    if (st != ST_OK) return st;
    if (row->producer.id < 0) return value.found ? data_delete(s, change->table, key, err) : ST_OK;
    transaction_row_encode(row, &changed);
    if (!bytes_equal(buf_view(&changed), buf_view(&change->stored)))
        st = data_put(s, change->table, key, buf_view(&changed), err);
    buf_deinit(&changed);
    return st;
}

/* It is a part of the session's transaction, if that has one. */
static enum status run_change(struct change *change, struct error *err)
{
    struct data_session *s = change->call->session;
    enum status st = transaction_authorize(s, change->call->id, err);
    if (st == ST_OK) st = topic_table(s, true, &change->table, err);
    if (st == ST_OK)
        st = txn_active(s) ? try_change(s, change, err) : txn_run(s, TXN_READ_COMMITTED, try_change, change, err);
    buf_deinit(&change->stored);
    buf_deinit(&change->merged_parts);
    return st;
}

/* Sets the verdict unless the condition holds. */
static bool require(const struct change *change, bool condition, enum transaction_verdict otherwise)
{
    if (!condition) change->call->verdict = otherwise;
    return condition;
}

static bool is_from_producer(const struct change *change)
{
    const struct transaction_row *row = &change->row;
    struct producer_epoch sender = change->call->producer;
    bool is_known = sender.id >= 0 && (sender.id == row->producer.id || sender.id == row->previous.id);
    return require(change, is_known, VERDICT_UNKNOWN_PRODUCER) &&
           require(change, is_same(sender, row->producer) || MUTATION("fenced_producer_goes_on"), VERDICT_FENCED);
}

static bool is_timely(const struct change *change, uint64_t *named_connection)
{
    ASSERT(change->call->connection >= FIRST_CONNECTION);
    bool is_named = *named_connection == ANY_CONNECTION || *named_connection == change->call->connection;
    *named_connection = change->call->connection;
    return require(change, is_named, VERDICT_SEND_AGAIN);
}

/* ---- the producer's calls ---- */

static enum status init_step(struct change *change, struct error *err)
{
    struct transaction_row *row = &change->row;
    struct producer_epoch sender = change->call->producer;
    if (sender.id >= 0 && row->producer.id >= 0 &&
        (is_same(sender, row->previous) || !require(change, is_same(sender, row->producer), VERDICT_FENCED)))
        return ST_OK;
    enum status st = fence(change, err);
    row->previous = sender;
    row->state = TRANSACTION_EMPTY;
    row->since_ms = change->now_ms;
    row->timeout_ms = change->timeout_ms;
    return st;
}

enum status transaction_init(struct transaction_call *call, uint32_t timeout_ms, struct error *err)
{
    ASSERT(timeout_ms != 0 && timeout_ms <= TRANSACTION_TIMEOUT_MAX_MS);
    struct change change = {call, init_step, timeout_ms};
    enum status st = run_change(&change, err);
    if (st == ST_OK && call->verdict == VERDICT_DONE) call->producer = change.row.producer;
    return st;
}

static enum status begin(struct change *change, struct error *err)
{
    struct id_key key;
    uint8_t value[1 + sizeof(uint64_t)] = {TOPIC_FORMAT};
    change->row.state = TRANSACTION_OPEN;
    change->row.since_ms = change->now_ms;
    put_u64(value + 1, deadline_ms(&change->row));
    return data_put(change->call->session, change->table, key_of(&key, TOPIC_ROW_UNDECIDED, change->call->id),
                    bytes_of(value, sizeof value), err);
}

static enum status open_part(const struct change *change, const struct transaction_part *part, struct error *err)
{
    if (part->partition == PART_IS_GROUP) return ST_OK;
    struct topic topic = topic_of(change, part);
    struct topic_log log = {change->call->session, &topic, (uint32_t)part->partition};
    enum status st = log_open_transaction(&log, change->call->id, change->row.producer, deadline_ms(&change->row), err);
    return st == ST_OK ? data_yield(log.session, err) : st;
}

static enum status too_many_parts(struct error *err)
{
    return error_set(err, ST_TOO_LARGE, "a transaction has at most %d partitions and groups", TRANSACTION_PARTS_MAX);
}

static enum status add_step(struct change *change, struct error *err)
{
    struct transaction_row *row = &change->row;
    if (!is_from_producer(change)) return ST_OK;
    enum status st = row->state != TRANSACTION_OPEN ? begin(change, err) : ST_OK;
    const struct transaction_part *added = change->parts, *end = added + change->part_count;
    struct reader in = reader_of(row->parts);
    struct transaction_part old = {0};
    bool has_old = transaction_part_next(&in, &old);
    buf_clear(&change->merged_parts);
    for (size_t count = 0; st == ST_OK && (has_old || added != end); count++) {
        bool is_new = added != end && (!has_old || transaction_part_compare(added, &old) < 0);
        struct transaction_part part = is_new ? *added : old;
        if (count == TRANSACTION_PARTS_MAX) return too_many_parts(err);
        if (is_new) st = open_part(change, &part, err);
        else has_old = transaction_part_next(&in, &old);
        while (added != end && transaction_part_compare(added, &part) == 0) added++;
        transaction_part_put(&part, &change->merged_parts);
    }
    row->parts = buf_view(&change->merged_parts);
    row->end_connection = change->call->connection;
    return st;
}

enum status transaction_add(struct transaction_call *call, const struct transaction_part *parts, size_t count,
                            struct error *err)
{
    ASSERT(count != 0);
    if (count > TRANSACTION_PARTS_MAX) return too_many_parts(err);
    struct transaction_part *sorted = mem_copy(parts, count * sizeof *parts);
    qsort(sorted, count, sizeof *sorted, transaction_part_compare);
    enum status st = run_change(&(struct change){call, add_step, .parts = sorted, .part_count = count}, err);
    mem_free(sorted);
    return st;
}

static enum status admit_step(struct change *change, struct error *err)
{
    struct transaction_part part;
    bool has_group = false;
    for (struct reader in = reader_of(change->row.parts); !has_group && transaction_part_next(&in, &part);)
        has_group = transaction_part_compare(&part, change->parts) == 0;
    if (is_from_producer(change) && require(change, has_group, VERDICT_WRONG_STATE) && !MUTATION("late_offsets_count"))
        is_timely(change, &change->row.offsets_connection);
    return ST_OK;
}

enum status transaction_admit_offsets(struct transaction_call *call, struct bytes group_id, uint64_t *out_deadline_ms,
                                      struct error *err)
{
    ASSERT(txn_active(call->session));
    struct transaction_part group = {group_id, .partition = PART_IS_GROUP};
    struct change change = {call, admit_step, .parts = &group, .part_count = 1};
    enum status st = run_change(&change, err);
    *out_deadline_ms = deadline_ms(&change.row);
    return st;
}

static enum status end_step(struct change *change, struct error *err)
{
    struct transaction_row *row = &change->row;
    bool is_repeated = row->state == (change->commits ? TRANSACTION_COMMITTED : TRANSACTION_ABORTED);
    if (!is_from_producer(change) || is_repeated ||
        !require(change, row->state == TRANSACTION_OPEN, VERDICT_WRONG_STATE) ||
        (!MUTATION("late_end_counts") && !is_timely(change, &row->end_connection)))
        return ST_OK;
    return end_parts(change, change->commits ? ENDING_COMMIT : ENDING_ABORT, err);
}

enum status transaction_end(struct transaction_call *call, bool commits, struct error *err)
{
    return run_change(&(struct change){call, end_step, .commits = commits}, err);
}

/* ---- listing ---- */

enum status transaction_describe(struct data_session *s, struct bytes id, struct arena *arena,
                                 struct transaction_row *out, struct error *err)
{
    struct id_key space;
    struct data_value value;
    uint32_t table;
    enum status st = transaction_authorize(s, id, err);
    if (st == ST_OK) st = topic_table(s, false, &table, err);
    if (st != ST_OK) return st;
    struct bytes key = key_of(&space, TOPIC_ROW_TRANSACTION, id);
    st = data_get(s, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &value, err);
    if (st != ST_OK) return st;
    if (!value.found) return error_set(err, ST_NOT_FOUND, "the transactional.id is not known");
    struct bytes copy = bytes_of(arena_copy(arena, value.value.p, value.value.n), value.value.n);
    return transaction_row_decode(copy, out) ? ST_OK : topic_corrupt(err);
}

static struct row_scan scan_kind(struct data_session *s, uint32_t table, enum topic_row_kind kind)
{
    const uint8_t bounds[] = {(uint8_t)kind, (uint8_t)(kind + 1)};
    return row_scan_open(s, table, (struct data_range){{bounds, 1}, {bounds + 1, 1}});
}

enum status transaction_each(struct data_session *s,
                             bool (*each)(void *ctx, struct bytes id, const struct transaction_row *row), void *ctx,
                             struct error *err)
{
    uint32_t table;
    enum status st = data_authorize(s, (struct access_object){ON_CLUSTER}, 0, err);
    if (st == ST_OK) st = topic_table(s, false, &table, err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct row_scan scan = scan_kind(s, table, TOPIC_ROW_TRANSACTION);
    while (row_scan_next(&scan, err)) {
        struct transaction_row row;
        if (!transaction_row_decode(scan.row->value, &row)) scan.status = topic_corrupt(err);
        else if (transaction_authorize(s, id_of(scan.row), err) == ST_OK && !each(ctx, id_of(scan.row), &row)) break;
    }
    return row_scan_close(&scan);
}

/* ---- time-outs, and branches ---- */

/* Every change has aborted an overdue transaction before its step. */
static enum status forget_step(struct change *change, struct error *err)
{
    if (has_passed(change->row.since_ms, ID_KEPT_MS, change->now_ms)) change->row.producer.id = -1;
    return ST_OK;
}

enum status transaction_expire(struct data *d, struct bytes id, struct error *err)
{
    if (!sweeper_may_run(d)) return ST_OK;
    struct transaction_call call = {data_session_open(d, PRINCIPAL_NODE), id};
    data_set_frees_space(call.session, true);
    enum status st = run_change(&(struct change){&call, forget_step}, err);
    data_session_close(call.session);
    return st;
}

/* One that fails, as a partition of its is down, does not hold up the others. */
enum status transactions_abort_overdue(struct data_session *s, uint32_t table, uint64_t now_ms, struct error *err)
{
    struct row_scan scan = scan_kind(s, table, TOPIC_ROW_UNDECIDED);
    enum status failure = ST_OK;
    while (row_scan_next(&scan, err)) {
        struct reader in = reader_of(scan.row->value);
        enum status st = reader_u8(&in) == TOPIC_FORMAT ? ST_OK : topic_corrupt(err);
        if (st == ST_OK && now_ms >= reader_u64(&in)) st = transaction_expire(data_of(s), id_of(scan.row), err);
        if (st != ST_OK) failure = st;
    }
    return row_scan_close(&scan) != ST_OK ? scan.status : failure;
}

enum status transactions_forget_idle(struct data_session *s, uint32_t table, uint64_t now_ms, struct error *err)
{
    struct row_scan scan = scan_kind(s, table, TOPIC_ROW_TRANSACTION);
    while (row_scan_next(&scan, err)) {
        struct transaction_row row;
        if (!transaction_row_decode(scan.row->value, &row)) scan.status = topic_corrupt(err);
        else if (has_passed(row.since_ms, ID_KEPT_MS, now_ms))
            scan.status = transaction_expire(data_of(s), id_of(scan.row), err);
    }
    return row_scan_close(&scan);
}

enum status transactions_abort_all(struct data_session *s, uint32_t table, struct error *err)
{
    struct row_scan scan = scan_kind(s, table, TOPIC_ROW_UNDECIDED);
    while (row_scan_next(&scan, err))
        scan.status = run_change(&(struct change){&(struct transaction_call){s, id_of(scan.row)}, fence}, err);
    return row_scan_close(&scan);
}

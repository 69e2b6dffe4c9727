/* kafka_offsets.c - the offsets that consumer groups commit.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "topic/pending_offset.h"
#include "wire/kafka/kafka_internal.h"

enum { METADATA_BYTES_MAX = 4096 };

static struct data_cursor *scan_group(struct data_session *s, uint32_t table, struct bytes group_id)
{
    struct buf lo = {0}, hi = {0};
    group_offset_bound(group_id, 0, &lo);
    group_offset_bound(group_id, 1, &hi);
    struct data_cursor *cursor = data_scan(s, table, (struct data_range){buf_view(&lo), buf_view(&hi)}, DATA_LATEST, 0);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return cursor;
}

/* ---- changes ---- */

struct offset_change {
    struct kafka_request *request;
    bool *is_subscribed;                 /* for OffsetDelete, in the order of the request's topics */
    struct transaction_call transaction; /* for TxnOffsetCommit */
};

static void check_partitions(struct offset_change *change)
{
    struct kafka_request *request = change->request;
    change->is_subscribed = ARENA_ARRAY(&request->arena, bool, request->message.topics.count);
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        const struct topic *topic = kafka_open_topic(request, asked, MAY_READ, KAFKA_COORDINATOR_NOT_AVAILABLE);
        if (topic == NULL) continue;
        asked->id = kafka_topic_uuid(topic->id);
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            if ((uint32_t)partition->index >= topic->partition_count)
                partition->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            else if (partition->metadata.n > METADATA_BYTES_MAX) partition->error = KAFKA_OFFSET_METADATA_TOO_LARGE;
        }
    }
}

static enum status write_offsets(const struct group_call *call, struct error *err)
{
    struct offset_change *change = call->ctx;
    const struct kafka_message *message = &call->request->message;
    struct data_session *s = call->request->session;
    struct buf key = {0}, value = {0};
    enum status st = ST_OK;
    size_t i = 0;
    uint64_t deadline_ms = 0;
    if (message->call == KAFKA_TXN_OFFSET_COMMIT) {
        st = transaction_admit_offsets(&change->transaction, call->id, &deadline_ms, err);
        if (st != ST_OK || change->transaction.verdict != VERDICT_DONE) return st;
    }
    KAFKA_EACH (kafka_topic, asked, message->topics) {
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            if (st != ST_OK || partition->error != KAFKA_OK || change->is_subscribed[i]) continue;
            group_offset_key(&key, call->id, asked->name, partition->index);
            group_offset_encode(&value, asked->id.high, (struct group_offset){partition->offset, partition->metadata});
            struct pending_offset pending = {
                call->id,    asked->name,     partition->index, message->producer_id, message->transactional_id,
                deadline_ms, buf_view(&value)};
            if (message->call == KAFKA_OFFSET_DELETE) st = data_delete(s, call->table, buf_view(&key), err);
            else if (message->call == KAFKA_OFFSET_COMMIT || MUTATION("offsets_pass_their_transaction"))
                st = data_put(s, call->table, buf_view(&key), buf_view(&value), err);
            else st = pending_offset_put(s, call->table, &pending, err);
            if (st == ST_OK) st = data_yield(s, err);
        }
        i++;
    }
    buf_deinit(&key);
    buf_deinit(&value);
    return st;
}

static void change_offsets(struct kafka_request *request, unsigned privileges,
                           enum kafka_error (*step)(struct group *group, void *ctx))
{
    struct kafka_message *message = &request->message;
    struct offset_change change = {request};
    struct group_call call = {request, message->group_id, privileges, step, write_offsets, &change};
    size_t i = 0;
    check_partitions(&change);
    if (!kafka_go_on(request)) return;
    if (message->call == KAFKA_TXN_OFFSET_COMMIT) {
        change.transaction = kafka_transaction_call(request);
        message->error = kafka_transaction_error(
            transaction_authorize(request->session, message->transactional_id, &request->err));
    }
    if (message->error == KAFKA_OK) message->error = kafka_call_group(&call);
    if (message->error == KAFKA_OK) message->error = kafka_verdict_error(message, change.transaction.verdict);
    KAFKA_EACH (kafka_topic, asked, message->topics) {
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            if (message->error != KAFKA_OK) partition->error = message->error;
            else if (change.is_subscribed[i]) partition->error = KAFKA_GROUP_SUBSCRIBED_TO_TOPIC;
        }
        i++;
    }
}

static enum kafka_error may_commit(struct group *group, void *ctx)
{
    return group_commit(group, &((struct offset_change *)ctx)->request->message);
}

void kafka_offset_commit(struct kafka_request *request) { change_offsets(request, MAY_READ, may_commit); }

static enum kafka_error may_delete(struct group *group, void *ctx)
{
    const struct offset_change *change = ctx;
    size_t i = 0;
    KAFKA_EACH (kafka_topic, asked, change->request->message.topics) {
        change->is_subscribed[i++] = asked->error == KAFKA_OK && group_subscribes_to(group, asked->name);
        fiber_yield();
    }
    return group->state == GROUP_ABSENT ? KAFKA_GROUP_ID_NOT_FOUND : KAFKA_OK;
}

void kafka_offset_delete(struct kafka_request *request) { change_offsets(request, MAY_ADMINISTER, may_delete); }

enum status kafka_delete_offsets_of_group(const struct group_call *call, struct error *err)
{
    struct data_session *s = call->request->session;
    struct data_cursor *cursor = scan_group(s, call->table, call->id);
    const struct data_row *rows;
    size_t count;
    enum status st = ST_OK;
    while (st == ST_OK && (st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0)
        for (size_t i = 0; st == ST_OK && i < count; i++) st = data_delete(s, call->table, rows[i].key, err);
    data_cursor_close(cursor);
    return st;
}

/* ---- OffsetFetch ---- */

/* Leaves the offset -1 if it is of an earlier topic of that name. */
static enum status decode_offset(struct kafka_request *request, struct bytes value, const struct topic *topic,
                                 struct kafka_partition *out)
{
    struct group_offset stored;
    enum status st = group_offset_decode(value, topic->id, &stored, &request->err);
    if (st != ST_OK || stored.metadata.p == NULL) return st;
    out->offset = stored.offset;
    out->metadata = kafka_copy(request, stored.metadata);
    return ST_OK;
}

enum { FETCHED_AT_ONCE = 256 };

static enum status fetch_of_partitions(struct kafka_request *request, struct bytes group_id, struct bytes name,
                                       const struct topic *topic, struct kafka_partition *partitions, size_t count)
{
    struct arena memory = {0};
    struct buf space = {0};
    struct bytes *keys = ARENA_ARRAY(&memory, struct bytes, count);
    struct data_value *values = ARENA_ARRAY(&memory, struct data_value, count);
    for (size_t i = 0; i < count; i++) {
        struct bytes key = group_offset_key(&space, group_id, name, partitions[i].index);
        keys[i] = bytes_of(arena_copy(&memory, key.p, key.n), key.n);
    }
    enum status st = data_get(request->session, topic->table, keys, count, DATA_NO_LOCK, DATA_LATEST, values,
                              &request->err);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (values[i].found) st = decode_offset(request, values[i].value, topic, &partitions[i]);
    buf_deinit(&space);
    arena_deinit(&memory);
    return st;
}

/* A topic that does not exist has no offsets, which is no error. */
static enum status fetch_of_topic(struct kafka_request *request, struct bytes group_id, struct kafka_topic *asked)
{
    struct topic topic;
    enum status st = topic_open(request->session, asked->name, MAY_READ, &topic, &request->err);
    if (st == ST_DENIED)
        KAFKA_EACH (kafka_partition, partition, asked->partitions) partition->error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (st == ST_NOT_FOUND || st == ST_INVALID || st == ST_DENIED) return ST_OK;
    struct kafka_partition *partitions = asked->partitions.items;
    size_t count = asked->partitions.count;
    for (size_t i = 0; st == ST_OK && i < count; i += FETCHED_AT_ONCE)
        st = kafka_go_on(request) ? fetch_of_partitions(request, group_id, asked->name, &topic, partitions + i,
                                                        MIN(count - i, (size_t)FETCHED_AT_ONCE))
                                  : ST_STOPPED;
    return st;
}

/* The topic of the last row. */
struct known_topic {
    struct bytes name;
    bool is_readable;
    struct topic topic;
    struct kafka_topic *listed;
};

static enum status list_offset(struct kafka_request *request, struct kafka_group *group, const struct data_row *row,
                               struct known_topic *known)
{
    size_t name_at = group->id.n + 2;
    ASSERT(row->key.n > name_at + 5);
    struct bytes name = bytes_of(row->key.p + name_at, row->key.n - name_at - 5);
    struct kafka_partition partition = {.index = (int32_t)get_be32(row->key.p + row->key.n - 4), .offset = -1};
    enum status st = ST_OK;
    if (!bytes_equal(name, known->name)) {
        *known = (struct known_topic){kafka_copy(request, name)};
        st = topic_open(request->session, name, MAY_READ, &known->topic, &request->err);
        known->is_readable = st == ST_OK;
    }
    if (!known->is_readable) return st == ST_NOT_FOUND || st == ST_DENIED ? ST_OK : st;
    st = decode_offset(request, row->value, &known->topic, &partition);
    if (st != ST_OK || partition.metadata.p == NULL) return st;
    if (known->listed == NULL) known->listed = KAFKA_ADD(kafka_topic, &request->arena, group->topics);
    known->listed->name = known->name;
    *KAFKA_ADD(kafka_partition, &request->arena, known->listed->partitions) = partition;
    return ST_OK;
}

static enum status fetch_all(struct kafka_request *request, struct kafka_group *group)
{
    struct known_topic known = {0};
    const struct data_row *rows;
    size_t count;
    uint32_t table;
    enum status st = topic_table(request->session, false, &table, &request->err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct data_cursor *cursor = scan_group(request->session, table, group->id);
    while (st == ST_OK && (st = data_next(cursor, &rows, &count, &request->err)) == ST_OK && count != 0)
        for (size_t i = 0; st == ST_OK && i < count; i++)
            st = kafka_go_on(request) ? list_offset(request, group, &rows[i], &known) : ST_STOPPED;
    data_cursor_close(cursor);
    return st;
}

/* The offsets that open transactions are about to change, by their keys. */
struct unstable_offsets {
    struct kafka_request *request;
    struct bytes_map keys;
    struct buf space;
};

static bool note_unstable(void *ctx, const struct pending_offset *pending)
{
    struct unstable_offsets *unstable = ctx;
    struct bytes key = group_offset_key(&unstable->space, pending->group_id, pending->topic, pending->partition);
    if (bytes_map_get(&unstable->keys, key) == NULL)
        bytes_map_add(&unstable->keys, kafka_copy(unstable->request, key), unstable);
    return kafka_go_on(unstable->request);
}

static void withhold_unstable(struct unstable_offsets *unstable, struct kafka_group *group)
{
    KAFKA_EACH (kafka_topic, topic, group->topics) {
        KAFKA_EACH (kafka_partition, partition, topic->partitions) {
            if (!kafka_go_on(unstable->request)) return;
            struct bytes key = group_offset_key(&unstable->space, group->id, topic->name, partition->index);
            if (partition->error == KAFKA_OK && bytes_map_get(&unstable->keys, key) != NULL)
                *partition = (struct kafka_partition){partition->index, .error = KAFKA_UNSTABLE_OFFSET_COMMIT,
                                                      .offset = -1};
        }
    }
}

/* Only members of the consumer protocol name themselves in an OffsetFetch. */
static int16_t check_fetcher(struct kafka_request *request, const struct kafka_group *asked)
{
    struct arena_mark mark = arena_mark(&request->arena);
    struct group group;
    if (request->message.version < 9 || (asked->member_id.n == 0 && asked->epoch < 0)) return KAFKA_OK;
    int16_t error = kafka_read_group(request, asked->id, &group);
    if (error == KAFKA_OK && group.consumers != NULL)
        error = (int16_t)consumer_group_check_fetch(group.consumers, asked->member_id, asked->epoch);
    arena_release(&request->arena, mark);
    return error;
}

/* Pending offsets are read first, so one that is committed meanwhile is seen in one place or the other. */
static void fetch_of_group(struct kafka_request *request, struct kafka_group *group)
{
    struct unstable_offsets unstable = {request};
    group->error = kafka_authorize_group(request, group->id, MAY_READ);
    if (group->error == KAFKA_OK) group->error = check_fetcher(request, group);
    if (group->error == KAFKA_OK && request->message.wants_stable_offsets)
        group->error = kafka_group_error(
            pending_offset_each(request->session, group->id, note_unstable, &unstable, &request->err));
    if (group->error == KAFKA_OK && group->topics.is_null) {
        group->error = kafka_group_error(fetch_all(request, group));
    } else {
        KAFKA_EACH (kafka_topic, asked, group->topics) {
            KAFKA_EACH (kafka_partition, partition, asked->partitions) partition->offset = -1;
            if (group->error == KAFKA_OK && kafka_go_on(request))
                group->error = kafka_group_error(fetch_of_topic(request, group->id, asked));
        }
    }
    if (unstable.keys.count != 0) withhold_unstable(&unstable, group);
    bytes_map_deinit(&unstable.keys);
    buf_deinit(&unstable.space);
    /* Not all clients ask again after the other code. */
    if (group->error == KAFKA_COORDINATOR_NOT_AVAILABLE) group->error = KAFKA_NOT_COORDINATOR;
    if (group->error == KAFKA_OK) return;
    KAFKA_EACH (kafka_topic, asked, group->topics)
        KAFKA_EACH (kafka_partition, partition, asked->partitions) partition->error = group->error;
}

void kafka_offset_fetch(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct kafka_group only = {message->group_id, .topics = message->topics};
    KAFKA_EACH (kafka_group, group, message->groups)
        if (kafka_go_on(request)) fetch_of_group(request, group);
    if (message->version >= 8) return;
    fetch_of_group(request, &only);
    message->topics = only.topics;
    message->error = only.error;
}

/* topic_writes.c - cairn.create_topic, cairn.produce, cairn.commit_offset and cairn.committed_offset.
 * SPDX-License-Identifier: Apache-2.0
 *
 * SQL's client need not be a member of the group, so no generation fences it. Instead it says where it began to consume, and the
 * offset moves only from there. Of two consumers that have read the same records, only one commits. */
#include <inttypes.h>

#include "base/mutation.h"
#include "data/audited.h"
#include "sql/continuous/readers/topic_reader.h"
#include "sql/models/models_internal.h"
#include "topic/group_offset.h"
#include "topic/produce.h"

static bool take_settings(struct model_call *call, size_t position, struct topic_settings *out)
{
    struct bytes *pairs = NULL;
    size_t count = 0;
    enum status st = ST_OK;
    if (!call->args[position].null && !model_pairs(call, position, "settings", &pairs, &count)) return false;
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        enum topic_setting setting;
        st = topic_setting_find(pairs[2 * i], &setting, &call->txn->data_error);
        if (st == ST_OK) st = topic_setting_set(out, setting, pairs[2 * i + 1], &call->txn->data_error);
    }
    return model_ok(call, st);
}

bool model_create_topic(struct model_call *call)
{
    enum { NAME, PARTITIONS, SETTINGS, IF_NOT_EXISTS };
    struct sql_txn *txn = call->txn;
    int64_t count = call->args[PARTITIONS].null ? 1 : call->args[PARTITIONS].i;
    struct topic topic = {.partition_count = (uint32_t)count};
    if (count < 1 || count > TOPIC_PARTITIONS_MAX)
        return sql_fail(call->err, "22023", "a topic has 1 to %d partitions", TOPIC_PARTITIONS_MAX);
    if (!take_settings(call, SETTINGS, &topic.settings)) return false;
    enum status st = topic_create(txn->data, value_view(call->args[NAME]), &topic, &txn->data_error);
    if (st == ST_EXISTS)
        return model_flag(call, IF_NOT_EXISTS) || sql_fail(call->err, "42710", "%s", txn->data_error.text);
    if (st == ST_OK) audit_object(data_audited_user(txn->data), st, "create", "topic", topic.name);
    return model_ok(call, st);
}

bool model_produce(struct model_call *call)
{
    enum { TOPIC, KEY, VALUE, HEADERS, PARTITION };
    struct produced_record produced = {value_view(call->args[TOPIC]), .has_partition = !call->args[PARTITION].null};
    if (produced.has_partition) produced.partition = (int32_t)call->args[PARTITION].i;
    return model_bytes(call, KEY, &produced.record.key) && model_bytes(call, VALUE, &produced.record.value) &&
           (call->args[HEADERS].null ||
            model_pairs(call, HEADERS, "headers", &produced.headers, &produced.header_count)) &&
           model_ok(call, topic_produce(call->txn->data, call->txn->side, &produced, model_budget(call),
                                        &call->txn->data_error));
}

/* ---- offsets ---- */

enum { GROUP, TOPIC, PARTITION, FROM_OFFSET, TO_OFFSET };

struct position {
    struct topic topic;
    struct buf key;
    int64_t offset; /* 0 if the group has committed none */
};

/* The caller has opened the topic. */
static enum status read_position(struct model_call *call, enum data_lock lock, unsigned flags, struct position *out)
{
    struct sql_txn *txn = call->txn;
    struct error *err = &txn->data_error;
    struct bytes group = value_view(call->args[GROUP]), topic = value_view(call->args[TOPIC]);
    int32_t partition = (int32_t)call->args[PARTITION].i;
    struct group_offset stored = {0};
    struct data_value row;
    if ((uint32_t)partition >= out->topic.partition_count)
        return error_set(err, ST_INVALID, "topic \"%s\" has no partition %d", out->topic.name, (int)partition);
    struct bytes key = group_offset_key(&out->key, group, topic, partition);
    enum status st = lock != DATA_NO_LOCK ? group_ensure_exists(txn->data, out->topic.table, group, err) : ST_OK;
    if (st == ST_OK) st = data_get(txn->data, out->topic.table, &key, 1, lock, flags, &row, err);
    if (st == ST_OK && row.found) st = group_offset_decode(row.value, out->topic.id, &stored, err);
    out->offset = MAX(stored.offset, 0);
    return st;
}

static bool open_group(struct model_call *call, struct position *out)
{
    struct sql_txn *txn = call->txn;
    enum status st = group_authorize(txn->data, value_view(call->args[GROUP]), MAY_READ, &txn->data_error);
    if (st == ST_OK) st = topic_open(txn->side, value_view(call->args[TOPIC]), MAY_READ, &out->topic, &txn->data_error);
    return model_ok(call, st);
}

/* An offset belongs to a topic's id, so under cairn.as_of the topic is the one of that time. Otherwise a transaction whose snapshot
 * has outlived the history learns nothing wrong from a group that has no offset even now, and for any other it has a conflict. */
bool model_committed_offset(struct model_call *call)
{
    struct sql_txn *txn = call->txn;
    struct position position = {0};
    bool ok = txn->historic ? model_ok(call, group_authorize(txn->data, value_view(call->args[GROUP]), MAY_READ,
                                                             &txn->data_error)) &&
                                  topic_open_at_snapshot(txn, value_view(call->args[TOPIC]), &position.topic, call->err)
                            : open_group(call, &position);
    if (!ok) return false;
    enum status st = read_position(call, DATA_NO_LOCK, 0, &position);
    if (st == ST_TOO_OLD && !txn->historic) {
        st = read_position(call, DATA_NO_LOCK, DATA_LATEST, &position);
        if (st == ST_OK && position.offset != 0) st = ST_CONFLICT;
    }
    buf_deinit(&position.key);
    return model_ok(call, st) && give(&call->result, value_int(position.offset));
}

static bool check_unmoved(struct model_call *call, const struct position *position)
{
    if (position->offset == call->args[FROM_OFFSET].i || MUTATION("offset_moves_from_anywhere")) return true;
    sql_error_set(call->err, "40001",
                  "group \"%.*s\" is at offset %" PRId64 " in partition %d of topic \"%s\", not at %" PRId64,
                  SHOWN(value_view(call->args[GROUP])), position->offset, (int)call->args[PARTITION].i,
                  position->topic.name, call->args[FROM_OFFSET].i);
    return sql_hint(call->err, "Roll back, and consume from cairn.committed_offset.");
}

bool model_commit_offset(struct model_call *call)
{
    struct position position = {0};
    struct group_offset offset = {call->args[TO_OFFSET].i};
    struct buf value = {0};
    if (call->args[FROM_OFFSET].i < 0 || offset.offset < 0)
        return sql_fail(call->err, "22023", "an offset must not be negative");
    bool ok = open_group(call, &position) &&
              model_ok(call, read_position(call, DATA_EXCLUSIVE, DATA_LATEST, &position)) &&
              check_unmoved(call, &position) &&
              model_ok(call, data_put(call->txn->data, position.topic.table, buf_view(&position.key),
                                      group_offset_encode(&value, position.topic.id, offset), &call->txn->data_error));
    /* A consumer has said up to where it has read, and would never commit if every later record were a conflict. */
    if (ok) topic_forget_reads(call->txn->data, &position.topic);
    buf_deinit(&position.key);
    buf_deinit(&value);
    return ok;
}

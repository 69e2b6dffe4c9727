/* topic.c - see topic.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   'd' name      format u8 | id u64 | partitions u32 | each setting that was given: lp name, lp text
 *   'x' id (be)   empty: the rows of this deleted topic have yet to be erased */
#include <stdio.h>

#include "data/audited.h"
#include "data/shared_read.h"
#include "router/gate/gate.h"
#include "topic/topic_await.h"
#include "topic/topic_internal.h"

static const uint8_t definitions_begin = TOPIC_ROW_DEFINITION, definitions_end = TOPIC_ROW_DEFINITION + 1;

struct definition_key {
    uint8_t bytes[1 + TOPIC_NAME_MAX];
};

static struct bytes key_of(struct definition_key *key, struct bytes name)
{
    ASSERT(name.n != 0 && name.n <= TOPIC_NAME_MAX);
    key->bytes[0] = TOPIC_ROW_DEFINITION;
    memcpy(key->bytes + 1, name.p, name.n);
    return bytes_of(key->bytes, 1 + name.n);
}

enum status topic_corrupt(struct error *err) { return error_set(err, ST_CORRUPT, "a row of a topic can't be read"); }

enum status topic_require_catalog(struct data_session *s, struct error *err)
{
    if (gate_catalog(data_gate(data_of(s))) != NULL) return ST_OK;
    return error_set(err, ST_UNAVAILABLE, "this node does not know the cluster yet");
}

enum status topic_table(struct data_session *s, bool creates, uint32_t *out_table, struct error *err)
{
    if (!creates) return data_internal_table_open(s, TOPIC_TABLE, out_table, err);
    enum status st = topic_require_catalog(s, err);
    return st == ST_OK ? data_internal_table(s, TOPIC_TABLE, out_table, err) : st;
}

unsigned topic_replica_count(struct data *d, uint32_t table)
{
    struct gate_map map;
    gate_map(data_gate(d), table, &map);
    unsigned count = map.partition_count != 0 ? map.partitions[0].replica_count : 1;
    for (size_t i = 1; i < map.partition_count; i++) count = MIN(count, map.partitions[i].replica_count);
    return count;
}

bool topic_is_name(struct bytes name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    if (name.n == 0 || name.n > TOPIC_NAME_MAX) return false;
    for (size_t i = 0; i < name.n; i++)
        if (memchr(allowed, name.p[i], sizeof allowed - 1) == NULL) return false;
    return !bytes_equal(name, BYTES_LIT(".")) && !bytes_equal(name, BYTES_LIT(".."));
}

enum status topic_authorize(struct data_session *s, struct bytes name, unsigned privileges, struct error *err)
{
    char text[TOPIC_NAME_MAX + 1];
    if (!topic_is_name(name))
        return error_set(err, ST_INVALID, "the name of a topic has 1 to %d letters, digits and . _ -", TOPIC_NAME_MAX);
    snprintf(text, sizeof text, "%.*s", (int)name.n, (const char *)name.p);
    return data_authorize(s, (struct access_object){ON_TOPIC, text}, privileges, err);
}

/* ---- reading ---- */

static enum status decode(uint32_t table, struct bytes name, struct bytes value, struct topic *out, struct error *err)
{
    struct reader in = reader_of(value);
    uint8_t format = reader_u8(&in);
    *out = (struct topic){.table = table, .id = reader_u64(&in)};
    out->partition_count = reader_u32(&in);
    snprintf(out->name, sizeof out->name, "%.*s", (int)name.n, (const char *)name.p);
    return format == TOPIC_FORMAT && topic_settings_decode(&in, &out->settings) ? ST_OK : topic_corrupt(err);
}

static enum status not_found(struct bytes name, struct error *err)
{
    return error_set(err, ST_NOT_FOUND, "topic \"%.*s\" does not exist", (int)name.n, (const char *)name.p);
}

static enum status read_definition(struct data_session *s, uint32_t table, struct bytes name, enum data_lock lock,
                                   struct topic *out, struct error *err)
{
    struct definition_key space;
    struct bytes key = key_of(&space, name);
    struct data_value value;
    enum status st = data_get(s, table, &key, 1, lock, DATA_LATEST, &value, err);
    if (st != ST_OK) return st;
    return value.found ? decode(table, name, value.value, out, err) : not_found(name, err);
}

static enum status find_definition(struct data_session *s, struct bytes name, void *out, struct error *err)
{
    uint32_t table;
    enum status st = topic_table(s, false, &table, err);
    if (st == ST_NOT_FOUND) return not_found(name, err);
    return st == ST_OK ? read_definition(s, table, name, DATA_NO_LOCK, out, err) : st;
}

enum status topic_open(struct data_session *s, struct bytes name, unsigned privileges, struct topic *out,
                       struct error *err)
{
    enum status st = topic_authorize(s, name, privileges, err);
    return st == ST_OK ? find_definition(s, name, out, err) : st;
}

enum status topic_open_shared(struct data_session *s, struct bytes name, unsigned privileges, struct topic *out,
                              struct error *err)
{
    enum status st = topic_authorize(s, name, privileges, err);
    return st == ST_OK ? data_read_shared(s, find_definition, name, out, sizeof *out, err) : st;
}

void topic_await_definition(struct data_session *s, const struct topic *known, struct wakeup *wakeup)
{
    struct definition_key space;
    struct bytes name = bytes_str(known->name), key = key_of(&space, name);
    struct data_value value;
    struct topic now;
    struct error ignored;
    bool is_same = data_get(s, known->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &value, &ignored) == ST_OK &&
                   value.found && decode(known->table, name, value.value, &now, &ignored) == ST_OK &&
                   now.id == known->id && now.partition_count == known->partition_count;
    if (is_same) wakeup_on_key(wakeup, known->table, key, value.version);
    else wakeup_poll(wakeup);
}

static struct data_cursor *scan_definitions(struct data_session *s, uint32_t table, unsigned flags)
{
    struct data_range all = {bytes_of(&definitions_begin, 1), bytes_of(&definitions_end, 1)};
    return data_scan(s, table, all, DATA_LATEST | flags, 0);
}

enum status topic_each(struct data_session *s, bool (*each)(void *ctx, const struct topic *topic), void *ctx,
                       struct error *err)
{
    uint32_t table;
    enum status st = data_authorize(s, (struct access_object){ON_CLUSTER}, 0, err);
    if (st == ST_OK) st = topic_table(s, false, &table, err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct data_cursor *cursor = scan_definitions(s, table, 0);
    const struct data_row *rows;
    size_t count;
    bool goes_on = true;
    while (goes_on && st == ST_OK && (st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0) {
        for (const struct data_row *row = rows; goes_on && st == ST_OK && row < rows + count; row++) {
            struct bytes name = bytes_of(row->key.p + 1, row->key.n - 1);
            struct topic topic;
            if (topic_authorize(s, name, MAY_READ, err) != ST_OK) continue;
            st = decode(table, name, row->value, &topic, err);
            if (st == ST_OK) goes_on = each(ctx, &topic);
        }
    }
    data_cursor_close(cursor);
    return st;
}

/* ---- changes ---- */

struct topic_work {
    struct bytes name;
    struct topic topic;
    enum status (*change)(void *ctx, struct topic *topic, struct error *err);
    void *ctx;
    uint64_t wanted_id; /* 0: any */
};

/* Also creates the partitions from `first_new` on. */
static enum status write_definition(struct data_session *s, const struct topic *topic, uint32_t first_new,
                                    struct error *err)
{
    ASSERT(first_new <= topic->partition_count && topic->partition_count <= TOPIC_PARTITIONS_MAX);
    struct definition_key key;
    struct buf value = {0};
    buf_put_u8(&value, TOPIC_FORMAT);
    buf_put_u64(&value, topic->id);
    buf_put_u32(&value, topic->partition_count);
    topic_settings_encode(&topic->settings, &value);
    enum status st = data_put(s, topic->table, key_of(&key, bytes_str(topic->name)), buf_view(&value), err);
    buf_deinit(&value);
    for (uint32_t i = first_new; st == ST_OK && i < topic->partition_count; i++)
        st = log_put_head(&(struct topic_log){s, topic, i}, &(struct topic_head){.max_time_ms = -1}, err);
    return st;
}

static enum status create_rows(struct data_session *s, void *ctx, struct error *err)
{
    const struct topic_work *work = ctx;
    struct topic other;
    enum status st = read_definition(s, work->topic.table, work->name, DATA_EXCLUSIVE, &other, err);
    if (st == ST_OK) return error_set(err, ST_EXISTS, "topic \"%s\" already exists", other.name);
    return st == ST_NOT_FOUND ? write_definition(s, &work->topic, 0, err) : st;
}

/* Topics that are created at the same time may pass the limit together. */
static enum status check_room(struct data_session *s, uint32_t table, struct error *err)
{
    struct data_cursor *cursor = scan_definitions(s, table, DATA_KEYS_ONLY);
    const struct data_row *rows;
    size_t count, total = 0;
    enum status st;
    while ((st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0) total += count;
    data_cursor_close(cursor);
    if (st != ST_OK || total < TOPICS_MAX) return st;
    return error_set(err, ST_TOO_LARGE, "a cluster has at most %d topics", TOPICS_MAX);
}

enum status topic_create(struct data_session *s, struct bytes name, struct topic *topic, struct error *err)
{
    enum status st = topic_authorize(s, name, MAY_WRITE, err);
    if (st == ST_OK) st = topic_table(s, true, &topic->table, err);
    if (st == ST_OK) st = check_room(s, topic->table, err);
    if (st != ST_OK) return st;
    topic->id = env_random_u64(env_loop_env(data_loop(data_of(s)))) >> 1;
    snprintf(topic->name, sizeof topic->name, "%.*s", (int)name.n, (const char *)name.p);
    if (txn_active(s)) return create_rows(s, &(struct topic_work){name, *topic}, err);
    st = txn_run(s, TXN_READ_COMMITTED, create_rows, &(struct topic_work){name, *topic}, err);
    audit_object(data_audited_user(s), st, "create", "topic", topic->name);
    return st;
}

static enum status change_rows(struct data_session *s, void *ctx, struct error *err)
{
    const struct topic_work *work = ctx;
    struct topic topic;
    enum status st = read_definition(s, work->topic.table, work->name, DATA_UPDATE, &topic, err);
    if (st != ST_OK) return st;
    uint32_t old_count = topic.partition_count;
    bool was_compacted = topic_setting_has(&topic.settings, TOPIC_CLEANUP_POLICY, "compact");
    st = work->change(work->ctx, &topic, err);
    if (!was_compacted && topic_setting_has(&topic.settings, TOPIC_CLEANUP_POLICY, "compact"))
        for (uint32_t i = 0; st == ST_OK && i < old_count; i++)
            st = log_refuse_packs(&(struct topic_log){s, &topic, i}, err);
    return st == ST_OK ? write_definition(s, &topic, old_count, err) : st;
}

enum status topic_change(struct data_session *s, struct bytes name,
                         enum status (*change)(void *ctx, struct topic *topic, struct error *err), void *ctx,
                         struct error *err)
{
    struct topic_work work = {.name = name, .change = change, .ctx = ctx};
    enum status st = topic_open(s, name, MAY_ADMINISTER, &work.topic, err);
    if (st != ST_OK) return st;
    st = txn_run(s, TXN_READ_COMMITTED, change_rows, &work, err);
    audit_object(data_audited_user(s), st, "alter", "topic", work.topic.name);
    return st;
}

/* Without its heads, nothing can be written to the topic any more. The sweeper erases the rest. */
static enum status delete_rows(struct data_session *s, void *ctx, struct error *err)
{
    const struct topic_work *work = ctx;
    struct definition_key key;
    struct topic topic;
    uint8_t deleted[LOG_KEY_TOPIC_BYTES] = {TOPIC_ROW_DELETED};
    enum status st = read_definition(s, work->topic.table, work->name, DATA_EXCLUSIVE, &topic, err);
    if (st == ST_OK && work->wanted_id != 0 && topic.id != work->wanted_id) return not_found(work->name, err);
    for (uint32_t i = 0; st == ST_OK && i < topic.partition_count; i++) {
        struct log_key space;
        struct bytes head = log_key_of(&space, &(struct topic_log){s, &topic, i}, LOG_HEAD, 0);
        struct data_value ignored;
        st = data_get(s, topic.table, &head, 1, DATA_EXCLUSIVE, DATA_LATEST, &ignored, err);
        if (st == ST_OK) st = data_delete(s, topic.table, head, err);
    }
    if (st != ST_OK) return st;
    put_be64(deleted + 1, topic.id);
    st = data_put(s, topic.table, bytes_of(deleted, sizeof deleted), BYTES_LIT(""), err);
    return st == ST_OK ? data_delete(s, topic.table, key_of(&key, work->name), err) : st;
}

enum status topic_delete(struct data_session *s, struct bytes name, uint64_t id, struct error *err)
{
    struct topic_work work = {.name = name, .wanted_id = id};
    enum status st = topic_open(s, name, MAY_ADMINISTER, &work.topic, err);
    if (st != ST_OK) return st;
    st = txn_run(s, TXN_READ_COMMITTED, delete_rows, &work, err);
    audit_object(data_audited_user(s), st, "drop", "topic", work.topic.name);
    return st;
}

enum status topic_replace(struct data_session *s, struct bytes name, struct topic *topic, struct error *err)
{
    ASSERT(txn_active(s));
    enum status st = topic_create(s, name, topic, err);
    if (st != ST_EXISTS) return st;
    st = topic_authorize(s, name, MAY_ADMINISTER, err);
    if (st == ST_OK) st = delete_rows(s, &(struct topic_work){name, *topic}, err);
    return st == ST_OK ? topic_create(s, name, topic, err) : st;
}

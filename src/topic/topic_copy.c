/* topic_copy.c - see topic_copy.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "topic/topic_copy.h"

#include "topic/group_offset.h"
#include "topic/topic_internal.h"

struct range_list {
    struct arena *arena;
    struct buf *ranges;
};

static void add_kind(const struct range_list *list, enum topic_row_kind kind)
{
    const uint8_t *bounds = arena_copy(list->arena, (uint8_t[]){(uint8_t)kind, (uint8_t)(kind + 1)}, 2);
    struct data_range range = {bytes_of(bounds, 1), bytes_of(bounds + 1, 1)};
    buf_put(list->ranges, &range, sizeof range);
}

static bool add_log(void *ctx, const struct topic *topic)
{
    const struct range_list *list = ctx;
    uint8_t *key = arena_alloc(list->arena, LOG_KEY_TOPIC_BYTES + 1);
    key[0] = TOPIC_ROW_LOG;
    put_be64(key + 1, topic->id);
    key[LOG_KEY_TOPIC_BYTES] = UINT8_MAX; /* above the number of any partition */
    struct data_range range = {bytes_of(key, LOG_KEY_TOPIC_BYTES), bytes_of(key, LOG_KEY_TOPIC_BYTES + 1)};
    buf_put(list->ranges, &range, sizeof range);
    return true;
}

enum status topics_live_ranges(struct data_session *from, enum topic_parts parts, struct arena *arena, struct buf *out,
                               struct error *err)
{
    struct range_list list = {arena, out};
    add_kind(&list, TOPIC_ROW_DEFINITION);
    add_kind(&list, TOPIC_ROW_LAST_PRODUCER);
    if (parts == TOPICS_EMPTY) return ST_OK;
    if (parts == TOPICS_WITH_GROUPS) add_kind(&list, TOPIC_ROW_OFFSET);
    if (parts == TOPICS_WITH_GROUPS) add_kind(&list, TOPIC_ROW_PENDING_OFFSET);
    add_kind(&list, TOPIC_ROW_TRANSACTION);
    add_kind(&list, TOPIC_ROW_UNDECIDED);
    return topic_each(from, add_log, &list, err);
}

enum status topics_copy_groups(struct data_session *from, struct data_session *to, struct error *err)
{
    static const uint8_t bounds[] = {TOPIC_ROW_GROUP, TOPIC_ROW_GROUP + 1};
    uint32_t source, target;
    enum status st = topic_table(from, false, &source, err);
    if (st == ST_OK) st = topic_table(to, false, &target, err);
    if (st != ST_OK) return st;
    struct data_range range = {bytes_of(bounds, 1), bytes_of(bounds + 1, 1)};
    struct data_cursor *cursor = data_scan(from, source, range, DATA_KEYS_ONLY, 0);
    const struct data_row *rows;
    size_t count;
    while (st == ST_OK && (st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0)
        for (size_t i = 0; st == ST_OK && i < count; i++)
            st = group_ensure_exists(to, target, bytes_of(rows[i].key.p + 1, rows[i].key.n - 1), err);
    data_cursor_close(cursor);
    return st == ST_OK ? transactions_abort_all(to, target, err) : st;
}

struct end_copy {
    struct data_session *from, *to;
    struct error *err;
    enum status status;
};

static bool copy_ends(void *ctx, const struct topic *source)
{
    struct end_copy *copy = ctx;
    struct topic target = *source;
    copy->status = topic_table(copy->to, false, &target.table, copy->err);
    for (uint32_t i = 0; copy->status == ST_OK && i < source->partition_count; i++) {
        struct topic_head head;
        copy->status = topic_log_head(&(struct topic_log){copy->from, source, i}, &head, copy->err);
        if (copy->status != ST_OK) break;
        struct topic_head empty = {true, head.end, head.end, -1, .trimmed = head.end, .compacted = head.end};
        copy->status = log_put_head(&(struct topic_log){copy->to, &target, i}, &empty, copy->err);
    }
    return copy->status == ST_OK;
}

enum status topics_copy_ends(struct data_session *from, struct data_session *to, struct error *err)
{
    struct end_copy copy = {from, to, err};
    enum status st = topic_each(from, copy_ends, &copy, err);
    return st != ST_OK ? st : copy.status;
}

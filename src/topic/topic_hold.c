/* topic_hold.c - see topic_hold.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Holds lie among the rows of partition 0, so they are erased with their topic.
 *
 *   key     that of LOG_HOLD with the number 0 | lp the name of the reader's table | the key of its row
 *   value   format u8 */
#include "topic/topic_hold.h"

#include <stdio.h>

#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "topic/topic_internal.h"

enum status topic_hold_add(struct data_session *s, const struct topic *topic, uint32_t table, struct bytes key,
                           struct error *err)
{
    ASSERT(txn_active(s));
    const struct catalog_table *found = gate_table(data_gate(data_of(s)), table);
    const uint8_t format = TOPIC_FORMAT;
    struct log_key space;
    struct buf hold = {0};
    struct data_value value;
    if (found == NULL) return error_set(err, ST_UNAVAILABLE, "the table of a topic's reader is not known");
    ASSERT(definition_is_internal(&found->is));
    buf_put_bytes(&hold, log_key_of(&space, &(struct topic_log){s, topic, 0}, LOG_HOLD, 0));
    buf_put_lp(&hold, bytes_str(found->is.name + 1)); /* without the mark of an internal table */
    buf_put_bytes(&hold, key);
    enum status st = data_get(s, topic->table, (struct bytes[]){buf_view(&hold)}, 1, DATA_NO_LOCK, DATA_LATEST, &value,
                              err);
    if (st == ST_OK && !value.found) st = data_put(s, topic->table, buf_view(&hold), bytes_of(&format, 1), err);
    buf_deinit(&hold);
    return st;
}

static enum status apply_hold(const struct topic_log *log, struct bytes hold, int64_t *offset, struct error *err)
{
    struct reader in = reader_of(hold);
    reader_bytes(&in, LOG_KEY_BYTES);
    struct bytes table_name = reader_lp(&in), key = reader_bytes(&in, reader_left(&in));
    char name[TABLE_NAME_MAX + 1];
    struct data_value offsets = {0};
    uint32_t table;
    if (in.failed || table_name.n >= sizeof name) return topic_corrupt(err);
    snprintf(name, sizeof name, "%.*s", (int)table_name.n, (const char *)table_name.p);
    enum status st = data_internal_table_open(log->session, name, &table, err);
    if (st == ST_OK) st = data_get(log->session, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &offsets, err);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    if (!offsets.found) return data_delete(log->session, log->topic->table, hold, err);
    int64_t next = 0;
    in = reader_of(offsets.value);
    for (uint32_t i = 0; i <= log->partition; i++) next = reader_left(&in) != 0 ? (int64_t)reader_varint(&in) : 0;
    *offset = MIN(*offset, next);
    return ST_OK;
}

enum status topic_hold_lowest(const struct topic_log *log, int64_t *offset, struct error *err)
{
    ASSERT(!txn_active(log->session));
    const struct topic_log first = {log->session, log->topic, 0};
    struct log_key lo, hi;
    struct data_range range = {log_key_of(&lo, &first, LOG_HOLD, 0), log_key_of(&hi, &first, LOG_HOLD, 1)};
    struct data_cursor *cursor = data_scan(log->session, log->topic->table, range, DATA_LATEST, 0);
    const struct data_row *rows;
    size_t count;
    enum status st = ST_OK;
    while (st == ST_OK && (st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0)
        for (size_t i = 0; st == ST_OK && i < count; i++) st = apply_hold(log, rows[i].key, offset, err);
    data_cursor_close(cursor);
    return st;
}

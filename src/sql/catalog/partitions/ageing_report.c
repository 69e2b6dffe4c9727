/* ageing_report.c - see ageing_report.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The keys are PREFIX_DEFAULTS and one of these:
 *
 *   DEFAULT_AGEING_MARK    one byte
 *   DEFAULT_AGEING_DELAYS  for each: database_oid u32, table_oid u32, since_us u64, and its three texts, each lp
 *   DEFAULT_CLOCK_LEAP     at_us u64, size_us u64 */
#include "sql/catalog/partitions/ageing_report.h"

#include "sql/catalog/catalog.h"
#include "sql/catalog/roles/defaults.h"

enum status ageing_is_marked(struct data_session *s, uint32_t table, bool *out, struct error *err)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_DEFAULTS, DEFAULT_AGEING_MARK);
    struct data_value stored;
    enum status st = data_get(s, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, err);
    if (st == ST_OK) *out = stored.found;
    return st;
}

static enum status put(struct data_session *s, uint32_t table, enum default_kind kind, struct bytes value,
                       struct error *err)
{
    struct catalog_key space;
    return data_put(s, table, catalog_key(&space, PREFIX_DEFAULTS, kind), value, err);
}

enum status ageing_mark(struct data_session *s, uint32_t table, struct error *err)
{
    bool is_marked;
    enum status st = ageing_is_marked(s, table, &is_marked, err);
    return st != ST_OK || is_marked ? st : put(s, table, DEFAULT_AGEING_MARK, BYTES_LIT("\1"), err);
}

static void decode_delays(struct bytes stored, struct arena *arena, struct ageing_report *report)
{
    struct reader in = reader_of(stored);
    while (reader_left(&in) != 0 && !in.failed) {
        report->delays = arena_grow(arena, report->delays, report->delay_count, sizeof *report->delays);
        struct ageing_delay *delay = &report->delays[report->delay_count++];
        delay->database_oid = reader_u32(&in);
        delay->table_oid = reader_u32(&in);
        delay->since_us = (int64_t)reader_u64(&in);
        delay->database = arena_string(arena, reader_lp(&in));
        delay->table = arena_string(arena, reader_lp(&in));
        delay->cause = arena_string(arena, reader_lp(&in));
    }
    if (in.failed) report->delay_count = 0;
}

enum status ageing_report_read(struct data_session *s, struct arena *arena, struct ageing_report *out,
                               struct error *err)
{
    struct catalog_key spaces[2];
    struct bytes keys[] = {catalog_key(&spaces[0], PREFIX_DEFAULTS, DEFAULT_AGEING_DELAYS),
                           catalog_key(&spaces[1], PREFIX_DEFAULTS, DEFAULT_CLOCK_LEAP)};
    struct data_value stored[ARRAY_COUNT(keys)] = {0};
    uint32_t table;
    enum status st = database_find_default(data_of(s), &table)
                         ? data_get(s, table, keys, ARRAY_COUNT(keys), DATA_NO_LOCK, DATA_LATEST, stored, err)
                         : ST_OK;
    if (st != ST_OK) return st;
    struct reader leap = reader_of(stored[1].value);
    *out = (struct ageing_report){0};
    out->leap.at_us = (int64_t)reader_u64(&leap);
    out->leap.size_us = (int64_t)reader_u64(&leap);
    decode_delays(stored[0].value, arena, out);
    return ST_OK;
}

/* Takes the value. */
static enum status store(struct data_session *s, enum default_kind kind, struct buf *value, struct error *err)
{
    uint32_t table;
    enum status st = database_find_default(data_of(s), &table)
                         ? put(s, table, kind, buf_view(value), err)
                         : error_set(err, ST_NOT_FOUND, "the default database has no table");
    buf_deinit(value);
    return st;
}

enum status ageing_report_store_delays(struct data_session *s, const struct ageing_report *report, struct error *err)
{
    struct buf value = {0};
    for (size_t i = 0; i < report->delay_count; i++) {
        const struct ageing_delay *delay = &report->delays[i];
        buf_put_u32(&value, delay->database_oid);
        buf_put_u32(&value, delay->table_oid);
        buf_put_u64(&value, (uint64_t)delay->since_us);
        buf_put_lp(&value, bytes_str(delay->database));
        buf_put_lp(&value, bytes_str(delay->table));
        buf_put_lp(&value, bytes_str(delay->cause));
    }
    return store(s, DEFAULT_AGEING_DELAYS, &value, err);
}

enum status ageing_report_store_leap(struct data_session *s, struct clock_leap leap, struct error *err)
{
    struct buf value = {0};
    buf_put_u64(&value, (uint64_t)leap.at_us);
    buf_put_u64(&value, (uint64_t)leap.size_us);
    return store(s, DEFAULT_CLOCK_LEAP, &value, err);
}

const struct ageing_delay *ageing_report_find(const struct ageing_report *report, uint32_t database_oid,
                                              uint32_t table_oid)
{
    for (size_t i = 0; i < report->delay_count; i++)
        if (report->delays[i].database_oid == database_oid && report->delays[i].table_oid == table_oid)
            return &report->delays[i];
    return NULL;
}

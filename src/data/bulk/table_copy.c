/* table_copy.c - makes a table like another, and fills it with what that had at some moment.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/table_copy.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk/transfer.h"
#include "data/data_internal.h"
#include "model/catalog/catalog_home.h"
#include "model/txn/txn_transfer.h"
#include "router/admin/table_change.h"

enum { PAGE_BYTES = 1 << 20, IMPORT_ATTEMPTS = 20, HASH_BOUNDARY_BYTES = 2 };

/* ---- the moment ---- */

static void keep_latest(void *latest, const struct txn_answer *answer)
{
    *(hlc_t *)latest = MAX(*(hlc_t *)latest, answer->number);
}

/* Makes every partition pass the time `above`, and gives the latest time of any. Each first waits for the commits that other
 * tables decide. */
static enum status exchange_times(struct data_session *s, const uint32_t *tables, size_t count, hlc_t above,
                                  hlc_t *latest, struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < count && !MUTATION("branch_leaves_intents"); i++) {
        struct table_ref table;
        st = table_ref_of(s->data, tables[i], &table, err);
        if (st == ST_OK) st = call_each_partition_above(s, &table, TXN_OP_TIME, above, keep_latest, latest, err);
    }
    return st;
}

enum status data_table_time(struct data_session *s, uint32_t table, hlc_t *out, struct error *err)
{
    *out = 0;
    return exchange_times(s, &table, 1, 0, out, err);
}

/* This is the third way of txn/snapshot.c. The moment is a whole millisecond so that users can name it, to read the sources there. */
enum status txn_begin_at_moment(struct data_session *s, const uint32_t *tables, size_t count, hlc_t *moment,
                                struct error *err)
{
    hlc_t latest = hlc_from_us(env_wall_us(s->data->env));
    enum status st = ST_OK;
    if (*moment == 0) {
        st = exchange_times(s, tables, count, 0, &latest, err);
        *moment = hlc_from_ms(hlc_ms(latest) + 1);
    }
    if (st == ST_OK) st = exchange_times(s, tables, count, *moment, &latest, err);
    if (st != ST_OK) return st;
    data_see(s, *moment);
    txn_begin(s, (struct txn_options){TXN_REPEATABLE_READ, .as_of = *moment});
    return txn_snapshot(s, tables, count, err);
}

/* ---- the table ---- */

static struct table_borders boundaries_of(struct gate *gate, uint32_t table, size_t bytes_max)
{
    struct gate_map map;
    struct table_borders borders = {0};
    gate_map(gate, table, &map);
    if (map.partition_count <= 1) return borders;
    borders.at = mem_alloc(MIN(map.partition_count, TABLE_PARTITIONS_MAX) * sizeof *borders.at);
    for (size_t step = map.partition_count / TABLE_PARTITIONS_MAX + 1, i = step; i < map.partition_count; i += step)
        if (map.partitions[i].lo.n <= bytes_max) borders.at[borders.count++] = map.partitions[i].lo;
    return borders;
}

static enum status create_like(struct data_session *s, uint32_t source, struct table_definition definition,
                               size_t boundary_bytes_max, uint32_t *out_table, struct error *err)
{
    struct gate *gate = s->data->gate;
    struct table_change change = {.verb = TABLE_CREATE, .definition = definition};
    if (definition.colocated[0] != 0) change.definition.partitions = change.definition.replicas = 0;
    else if (place_ordered(definition.by) && !is_directory(definition.by))
        change.borders = boundaries_of(gate, source, boundary_bytes_max);
    change.home_ranges = catalog_home_ranges(gate_catalog(gate), source);
    enum status st = data_change_table(s, &change, err);
    if (st == ST_OK && gate_any_table_named(gate, definition_project(&definition), bytes_str(definition.name)) == NULL)
        st = data_catch_up(s, err);
    if (st != ST_OK) return st;
    const struct catalog_table *made = gate_any_table_named(gate, definition_project(&definition),
                                                            bytes_str(definition.name));
    if (made == NULL || made->is.extra[TABLE_EXTRA_BRANCH] != definition.extra[TABLE_EXTRA_BRANCH])
        return error_set(err, ST_CONFLICT, "table '%s' was dropped as soon as it was made", definition.name);
    *out_table = made->id;
    return ST_OK;
}

enum status data_create_like(struct data_session *s, uint32_t source, struct table_definition definition,
                             uint32_t *out_table, struct error *err)
{
    return create_like(s, source, definition, POINT_UNIT_MAX, out_table, err);
}

enum status data_create_like_without_keys(struct data_session *s, uint32_t source, struct table_definition definition,
                                          uint32_t *out_table, struct error *err)
{
    return create_like(s, source, definition, HASH_BOUNDARY_BYTES, out_table, err);
}

/* ---- its keys ---- */

static enum status begin_reading(struct export_reader *reader, struct error *err)
{
    struct table_ref table;
    struct export_position first = {0};
    enum status st = table_ref_of(reader->session->data, reader->table, &table, err);
    if (st != ST_OK) return st;
    reader->by = table.by;
    reader->rows = table.rows;
    place_all(table.by, &first.at, &reader->until);
    if (reader->prefix.n != 0) {
        ASSERT(table.by.kind == ORDERED && reader->prefix.n < POINT_UNIT_MAX);
        ASSERT(reader->prefix.p[reader->prefix.n - 1] != UINT8_MAX);
        first.at = reader->until = table_point(&table, reader->prefix);
        reader->until.unit[reader->until.n - 1]++;
    }
    export_position_put(&first, &reader->position);
    return ST_OK;
}

enum status export_reader_next(struct export_reader *reader, struct bytes *out, struct error *err)
{
    enum status st = reader->position.n == 0 ? begin_reading(reader, err) : ST_OK;
    for (*out = (struct bytes){0}; st == ST_OK && out->n == 0 && !reader->is_done;) {
        struct data_export request = {reader->table, reader->rows, reader->moment,    buf_view(&reader->position),
                                      reader->until, PAGE_BYTES,   .background = true};
        struct export_position next;
        buf_clear(&reader->page);
        st = data_export(reader->session, &request, &reader->page, err);
        if (st != ST_OK) return st;
        struct reader in = reader_of(buf_view(&reader->page));
        if (!export_position_get(&in, &next)) return error_set(err, ST_CORRUPT, "a partition's answer is cut short");
        reader->is_done = point_compare(&next.at, &reader->until) >= 0;
        buf_clear(&reader->position);
        export_position_put(&next, &reader->position);
        *out = reader_bytes(&in, reader_left(&in));
    }
    return st;
}

void export_reader_deinit(struct export_reader *reader)
{
    buf_deinit(&reader->position);
    buf_deinit(&reader->page);
}

/* An import may be repeated, and has to be when it meets a split. */
static enum status import_page(const struct export_reader *from, uint32_t to, struct bytes records, struct error *err)
{
    for (unsigned attempt = 1;; attempt++) {
        enum status st = data_import(from->session, to, from->by, from->moment, records, err);
        bool may_pass = st == ST_UNAVAILABLE || st == ST_OVERLOADED || st == ST_OUTCOME_UNKNOWN;
        if (!may_pass || attempt == IMPORT_ATTEMPTS || data_table_is_down(from->session->data, to)) return st;
        st = session_back_off(from->session, attempt, err);
        if (st != ST_OK) return st;
    }
}

static enum status import_wanted(const struct export_reader *from, uint32_t to, struct bytes records, struct error *err)
{
    struct buf wanted = {0};
    struct key_record record;
    for (struct reader in = reader_of(records); key_record_get(&in, &record);)
        if (from->wants_key(from->ctx, record.key, record.head.n == 0)) key_record_put(&record, &wanted);
    enum status st = wanted.n != 0 ? import_page(from, to, buf_view(&wanted), err) : ST_OK;
    buf_deinit(&wanted);
    return st;
}

enum status data_copy_records(struct export_reader *from, uint32_t to, struct data_session *caller, struct error *err)
{
    for (;;) {
        struct bytes records = {0};
        enum status st = data_yield(caller, err);
        if (st == ST_OK) st = export_reader_next(from, &records, err);
        if (st == ST_OK && records.n != 0)
            st = (from->wants_key != NULL ? import_wanted : import_page)(from, to, records, err);
        if (st != ST_OK || records.n == 0) return st;
    }
}

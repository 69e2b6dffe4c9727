/* transfer.c - reads and writes whole tables of any kind as records, for backups.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/transfer.h"

#include "data/bulk/bulk.h"
#include "data/bulk/transfer_internal.h"
#include "data/bulk/transfer_stamp.h"
#include "data/memory_pressure.h"
#include "model/catalog/catalog_dropped.h"
#include "model/result.h"
#include "model/txn/txn_stamp.h"
#include "model/txn/txn_transfer.h"
#include "router/gate/gate_role.h"
#include "table/replica_sets.h"

enum {
    RECORDS_PER_OP = 1024,
    MULTI_RECORDS_PER_OP = 32, /* each also changes the replica's tree of sums */
    CALLS_MAX = 64,
    OP_BYTES = 512 << 10, /* beyond which an op takes no more records */
};

bool data_history_held(const struct catalog *catalog)
{
    return catalog != NULL && catalog_setting(catalog, DATA_HOLD_SETTING)[0] != 0;
}

uint64_t data_wanted_retention_ms(const struct catalog *catalog, const struct catalog_table *table)
{
    bool held = data_history_held(catalog) && table->is.by.kind != EVERYWHERE;
    return held ? TXN_HELD_RETENTION_MS : table->is.retention_ms;
}

const char *data_setting(struct data *d, const char *name)
{
    const struct catalog *catalog = gate_catalog(d->gate);
    return catalog != NULL ? catalog_setting(catalog, name) : "";
}

bool data_is_being_restored(struct data *d)
{
    return gate_role(d->gate) != CLUSTER_PRIMARY ||
           strncmp(data_setting(d, DATA_RESTORE_SETTING), DATA_RESTORING_ALL, strlen(DATA_RESTORING_ALL)) == 0;
}

enum status catalog_await_epoch(struct data_session *s, uint64_t epoch, struct error *err)
{
    struct request request = {
        .kind = REQUEST_READ, .table = TABLE_CATALOG, .opcode = CATALOG_READ, .op_flags = OP_READ, .epoch = epoch};
    struct buf answer = {0};
    enum status st = request_run(s->data, &request, &answer, err);
    buf_deinit(&answer);
    return st;
}

enum status data_set_setting(struct data_session *s, const char *name, const char *value, struct error *err)
{
    struct request request = {.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_SETTING};
    struct buf answer = {0};
    struct result result = {0};
    enum status st = session_check(s, err);
    catalog_op_setting(&request.body, name, value);
    if (st == ST_OK) st = request_run(s->data, &request, &answer, err);
    struct reader in = reader_of(buf_view(&answer));
    if (st == ST_OK && result_next(&in, &result) && result.tag == 'e')
        st = error_set(err, ST_INVALID, "%.*s", (int)MIN(result.bytes.n, 300), (const char *)result.bytes.p);
    buf_deinit(&request.body);
    buf_deinit(&answer);
    return st == ST_OK ? catalog_await_epoch(s, (uint64_t)result.number, err) : st;
}

/* The catalog tells its newest epoch only to a writer. */
enum status data_catch_up_settings(struct data_session *s, struct error *err)
{
    return data_set_setting(s, "catch-up", "", err);
}

/* As table_ref_of, but for tables of all kinds. */
static enum status find_table(struct data_session *s, uint32_t id, struct table_ref *out, bool *out_agrees,
                              struct error *err)
{
    struct gate *gate = s->data->gate;
    enum status st = session_check(s, err);
    if (st == ST_OK && gate_table(gate, id) == NULL) st = data_catch_up(s, err);
    if (st != ST_OK) return st;
    const struct catalog_table *table = gate_table(gate, id);
    if (table == NULL) return error_set(err, ST_NOT_FOUND, "the table was dropped");
    *out = (struct table_ref){.id = id, .rows = table->rows, .by = table->is.by};
    *out_agrees = definition_agrees(&table->is);
    return ST_OK;
}

struct held_time {
    hlc_t latest;
    bool all_hold;
};

static void note_time(void *ctx, const struct txn_answer *answer)
{
    struct held_time *time = ctx;
    time->latest = MAX(time->latest, answer->number);
    time->all_hold = time->all_hold && answer->rest.n == 1 && answer->rest.p[0] == 1;
}

enum status data_held_time(struct data_session *s, uint32_t table, hlc_t *latest, struct error *err)
{
    struct held_time time = {*latest, true};
    struct table_ref ref;
    bool agrees;
    enum status st = find_table(s, table, &ref, &agrees, err);
    if (st == ST_OK) st = call_each_partition(s, &ref, TXN_OP_HELD_TIME, note_time, &time, err);
    if (st != ST_OK) return st;
    *latest = time.latest;
    return time.all_hold ? ST_OK : error_set(err, ST_BUSY, "a partition has not turned its history on yet");
}

static enum status find_exported(struct data_session *s, const struct data_export *request, struct table_ref *out,
                                 struct error *err)
{
    struct gate *gate = s->data->gate;
    bool agrees;
    const struct catalog_table *dropped = catalog_dropped_table(gate_catalog(gate), request->table);
    enum status st = dropped != NULL ? ST_NOT_FOUND : find_table(s, request->table, out, &agrees, err);
    if (st != ST_NOT_FOUND) return st == ST_OK ? session_permit(s, request->table, TABLE_READ, err) : st;
    dropped = catalog_dropped_table(gate_catalog(gate), request->table); /* the catalog may be newer by now */
    if (dropped == NULL || !request->for_backup) return error_set(err, ST_NOT_FOUND, "the table was dropped");
    *out = (struct table_ref){.id = dropped->id, .rows = dropped->rows, .by = dropped->is.by};
    return session_check(s, err);
}

static enum status call_export(struct data_session *s, const struct data_export *request, uint32_t flags,
                               struct buf *out, struct error *err)
{
    struct reader in = reader_of(request->position);
    struct export_position from;
    struct table_ref table;
    struct call call;
    enum status st = find_exported(s, request, &table, err);
    if (st != ST_OK) return st;
    if (table.rows != request->rows) return error_set(err, ST_NOT_FOUND, "the table was repartitioned");
    struct point first, end;
    place_all(table.by, &first, &end);
    bool is_multi = table.by.kind == EVERYWHERE;
    if (!export_position_get(&in, &from) || !reader_done(&in) || !point_in(&from.at, &first, &end) ||
        (is_multi && !dealt_has(table.by, from.at.slot)))
        return error_set(err, ST_INVALID, "the position is not one in this table");

    struct txn_address to = table_address(&table, &from.at);
    hlc_t ts = is_multi ? 0 : request->ts;
    call_init(&call, &to, TXN_OP_EXPORT, (struct txn_header){.owner = 1, .above = ts, .flags = flags});
    if (is_multi) call.request.op_flags |= OP_PLACED;
    if (request->background) call.request.op_flags |= OP_BACKGROUND;
    buf_put_varint(&call.request.body, ts);
    buf_put_varint(&call.request.body, request->bytes_max);
    buf_put_bytes(&call.request.body, request->position);
    point_put(&request->until, &call.request.body);
    do {
        calls_run(s->data, &call, 1);
    } while (call.status == ST_OK && call.answer.verdict == VERDICT_BLOCKED && (st = session_check(s, err)) == ST_OK);
    if (st == ST_OK && (call.status != ST_OK || call.answer.verdict != VERDICT_OK)) st = call_error(&call, err);
    if (st == ST_OK) buf_put_bytes(out, call.answer.rest);
    call_deinit(&call);
    return st;
}

enum status data_export(struct data_session *s, const struct data_export *request, struct buf *out, struct error *err)
{
    return call_export(s, request, request->keys_only ? TXN_FLAG_KEYS_ONLY : 0, out, err);
}

/* It appends nothing if another replica leads by now, or if the pages are gone. */
static enum status read_change_pages(struct data_session *s, struct data_export request, const struct point *at,
                                     const struct change_pages *pages, struct buf *out, struct error *err)
{
    struct buf question = {0}, position = {0};
    buf_put_u8(&question, STAMP_ASKS_PAGES);
    change_pages_put(pages, &question);
    export_position_put(&(struct export_position){*at, .element = buf_view(&question)}, &position);
    request.position = buf_view(&position);
    enum status st = call_export(s, &request, TXN_EXPORT_STAMP, out, err);
    buf_deinit(&question);
    buf_deinit(&position);
    return st;
}

static enum status put_changes(struct data_session *s, const struct data_export *request, const struct point *at,
                               struct reader answer, struct buf *out, bool *out_lost_pages, struct error *err)
{
    hlc_t stamp = reader_varint(&answer);
    uint64_t keys = reader_varint(&answer);
    if (answer.failed) return ST_OK;
    buf_put_varint(out, stamp);
    buf_put_varint(out, keys);
    struct change_pages pages = change_pages_get(&answer);
    size_t known_at = out->n;
    enum status st = ST_OK;
    if (answer.failed) return ST_OK;
    if (pages.first == pages.end) buf_put_u8(out, 1);
    else st = read_change_pages(s, *request, at, &pages, out, err);
    *out_lost_pages = out->n == known_at;
    if (!*out_lost_pages) buf_put_bytes(out, reader_bytes(&answer, reader_left(&answer)));
    return st;
}

static enum status ask_for_stamp(struct data_session *s, const struct data_export *request, struct buf *out,
                                 bool *out_lost_pages, struct error *err)
{
    struct buf answer = {0};
    struct export_position from;
    struct reader position = reader_of(request->position);
    bool has_question = export_position_get(&position, &from) && from.element.n != 0;
    enum status st = call_export(s, request, TXN_EXPORT_STAMP, &answer, err);
    struct reader in = reader_of(buf_view(&answer));
    bool has_whole_range = reader_u8(&in) != 0;
    if (has_whole_range && has_question) {
        st = put_changes(s, request, &from.at, in, out, out_lost_pages, err);
    } else if (has_whole_range) {
        hlc_t stamp = reader_varint(&in);
        if (reader_done(&in) && stamp <= request->ts) buf_put_varint(out, stamp);
    }
    buf_deinit(&answer);
    return st;
}

/* A new leader has pages of its own, so it is asked from the start. */
enum status data_export_stamp(struct data_session *s, const struct data_export *request, struct buf *out,
                              struct error *err)
{
    size_t start = out->n;
    bool lost_pages = false;
    enum status st = ask_for_stamp(s, request, out, &lost_pages, err);
    if (st != ST_OK || !lost_pages) return st;
    out->n = start;
    return ask_for_stamp(s, request, out, &lost_pages, err);
}

/* ---- import ---- */

bool import_fills_copy(struct data *d, const struct table_ref *table)
{
    const struct catalog_table *known = gate_table(d->gate, table->id);
    return known != NULL && known->is.extra[TABLE_EXTRA_HIDDEN] != 0;
}

/* Ops for different partitions, which run at the same time. */
struct importer {
    struct data *data;
    struct table_ref table;
    struct partitioner source;
    enum import_values values;
    uint64_t salt;
    size_t count;
    struct call calls[CALLS_MAX];
    struct {
        struct point lo, hi;
        size_t records;
    } batches[CALLS_MAX];
};

static enum status send_calls(struct importer *im, struct error *err)
{
    enum status st = ST_OK;
    calls_run(im->data, im->calls, im->count);
    for (struct call *c = im->calls; c < im->calls + im->count; c++) {
        if (st == ST_OK && c->status == ST_OK && c->answer.verdict == VERDICT_MOVED)
            st = error_set(err, ST_UNAVAILABLE, "a partition has just been split");
        else if (st == ST_OK && (c->status != ST_OK || c->answer.verdict != VERDICT_OK)) st = call_error(c, err);
        call_deinit(c);
    }
    im->count = 0;
    return st;
}

/* A multi-master table may have fewer replicas than its source had: then one takes what several had. */
static struct point place_record(const struct importer *im, const struct key_record *record)
{
    struct partitioner by = im->table.by;
    if (im->values == IMPORT_KEYS) return table_point(&im->table, record->key);
    if (im->values != IMPORT_MERGED) return point_of_slot(record->slot);
    unsigned replica = dealt_place(im->source, record->slot) % sets_replicas(im->source);
    return sets_point(by, sets_of_slot(by, record->slot), replica % sets_replicas(by));
}

static void open_call(struct importer *im, const struct point *at)
{
    struct txn_address to = table_address(&im->table, at);
    struct partition_ref partition = table_partition(im->data, &im->table, at);
    struct call *call = &im->calls[im->count];
    bool placed = im->values != IMPORT_KEYS;
    im->batches[im->count].lo = placed ? *at : partition.lo;
    im->batches[im->count].hi = placed ? point_of_slot(at->slot + 1u) : partition.hi;
    im->batches[im->count++].records = 0;
    call_init(
        call, &to, TXN_OP_IMPORT,
        (struct txn_header){.owner = 1, .flags = import_fills_copy(im->data, &im->table) ? TXN_IMPORT_COPIES : 0});
    call->request.op_flags |= OP_BACKGROUND | (placed ? OP_PLACED : 0);
    buf_put_varint(&call->request.body, im->salt);
    buf_put_u8(&call->request.body, (uint8_t)im->values);
}

static enum status add_record(struct importer *im, const struct key_record *record, struct error *err)
{
    if (im->values != IMPORT_KEYS && !dealt_has(im->source, record->slot))
        return error_set(err, ST_INVALID, "a record lies in no place of its table");
    struct point at = place_record(im, record);
    size_t i = 0, records_max = im->values >= IMPORT_MERGED ? MULTI_RECORDS_PER_OP : RECORDS_PER_OP;
    while (i < im->count && !point_in(&at, &im->batches[i].lo, &im->batches[i].hi)) i++;
    bool is_full = i < im->count && (im->batches[i].records == records_max || im->calls[i].request.body.n >= OP_BYTES);
    if (i == CALLS_MAX || is_full) {
        enum status st = send_calls(im, err);
        if (st != ST_OK) return st;
        i = 0;
    }
    if (i == im->count) open_call(im, &at);
    key_record_put(record, &im->calls[i].request.body);
    im->batches[i].records++;
    return ST_OK;
}

static bool can_take(const struct importer *im)
{
    struct partitioner by = im->table.by, source = im->source;
    if (im->values == IMPORT_KEYS) return !is_dealt(source);
    if (by.kind != source.kind) return false;
    if (im->values != IMPORT_MERGED) return by.argument == source.argument;
    return sets_replicas(source) != 0 && sets_count(by) == sets_count(source);
}

static enum status import_records(struct data_session *s, struct importer *im, struct bytes records, struct error *err)
{
    struct reader in = reader_of(records);
    struct key_record record;
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK && key_record_get(&in, &record); count++) {
        st = add_record(im, &record, err);
        if (st == ST_OK && count % RECORDS_PER_OP == 0) st = data_yield(s, err);
    }
    if (st == ST_OK && in.failed) st = error_set(err, ST_INVALID, "a record is malformed");
    if (st == ST_OK) return im->count != 0 ? send_calls(im, err) : ST_OK;
    for (size_t i = 0; i < im->count; i++) call_deinit(&im->calls[i]);
    return st;
}

/* A repartitioning follows the changes of its table, and does not see runs. */
static bool takes_runs(struct data *d, const struct table_ref *table)
{
    return table->by.kind == ORDERED &&
           catalog_successor(gate_catalog(d->gate), gate_table(d->gate, table->id)) == NULL;
}

enum status data_import(struct data_session *s, uint32_t table, struct partitioner source, uint64_t salt,
                        struct bytes records, struct error *err)
{
    struct importer im = {.data = s->data, .source = source, .salt = salt};
    struct buf others = {0};
    bool agrees;
    enum status st = find_table(s, table, &im.table, &agrees, err);
    if (st == ST_OK) st = session_permit(s, table, TABLE_WRITE, err);
    if (st != ST_OK) return st;
    if (im.table.by.kind == EVERYWHERE) im.values = agrees ? IMPORT_REGISTERS : IMPORT_MERGED;
    else im.values = keys_have_parts(im.table.by) ? IMPORT_PARTS : IMPORT_KEYS;
    if (!can_take(&im))
        return error_set(err, ST_UNSUPPORTED, "the table is of another kind than the one that was backed up");
    struct commit_turn turn = {0};
    if ((st = commit_turn_take(s, records.n, &turn, err)) != ST_OK) return st;
    if (takes_runs(s->data, &im.table)) {
        st = import_runs(s, &im.table, records, &others, err);
        records = buf_view(&others);
    }
    if (st == ST_OK) st = import_records(s, &im, records, err);
    buf_deinit(&others);
    commit_turn_give(s->data, &turn);
    return st;
}

bool data_leads_first_partition(struct data *d, uint32_t table)
{
    struct gate_map map;
    gate_map(d->gate, table, &map);
    return map.partition_count != 0 && map.partitions[0].leader_node == gate_self(d->gate);
}

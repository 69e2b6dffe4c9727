/* transfer_runs.c - imports the short strings among a backup's records as bulk runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A run has the effect of an import, if none of its keys exists. Otherwise it writes nothing. That happens when a task is repeated
 * or a restore resumed, and then nearly all of its keys exist: so they are listed, and only the missing ones are left to import. */
#include "data/bulk/transfer_internal.h"
#include "model/txn/txn_bulk.h"
#include "model/txn/txn_transfer.h"

#define RUN_BYTES_MAX (2u << 20) /* as it is logged */
#define TAIL_BYTES    (3u << 19) /* a run takes so many more rather than leave them: a small run is not stored as a file */
#define LISTED_BYTES  (256u << 10)
#define ANSWER_NS     (30 * NS_PER_S)

struct run_maker {
    struct reader records;
    struct point end; /* of the partition */
    struct bulk_writer run;
    struct bytes first, last; /* keys of the run */
    struct buf *others;
};

static bool is_full(const struct run_maker *m)
{
    return m->run.blocks.n >= RUN_BYTES_MAX && reader_left(&m->records) >= TAIL_BYTES;
}

/* Takes the records of one partition, until the run is full or their keys stop rising. On a worker. */
static void make_run(void *ctx)
{
    struct run_maker *m = ctx;
    struct key_record record;
    struct bytes value;
    for (struct reader next = m->records; !is_full(m) && key_record_get(&next, &record); m->records = next) {
        if (m->end.slot == SLOT_ORDERED && bytes_compare(record.key, point_unit(&m->end)) >= 0) break;
        if (!key_record_fits_run(&record, &value)) {
            buf_put(m->others, m->records.p, (size_t)(next.p - m->records.p));
            continue;
        }
        if (m->run.rows != 0 && bytes_compare(record.key, m->last) <= 0) break;
        if (m->run.rows == 0) m->first = record.key;
        m->last = record.key;
        bulk_writer_add(&m->run, record.key, value);
    }
    bulk_writer_flush(&m->run);
}

/* The keys that a table has, from some key on. */
struct key_listing {
    struct data_export request;
    struct buf position, page;
    struct reader records;
    struct key_record current;
    bool has_current, is_last_page;
};

static enum status next_page(struct data_session *s, struct key_listing *l, struct error *err)
{
    struct export_position next;
    buf_clear(&l->page);
    l->request.position = buf_view(&l->position);
    enum status st = data_export(s, &l->request, &l->page, err);
    if (st != ST_OK) return st;
    l->records = reader_of(buf_view(&l->page));
    if (!export_position_get(&l->records, &next))
        return error_set(err, ST_CORRUPT, "a partition's answer is cut short");
    l->is_last_page = point_compare(&next.at, &l->request.until) >= 0;
    buf_clear(&l->position);
    export_position_put(&next, &l->position);
    return ST_OK;
}

/* The keys that it is asked for must rise. */
static enum status is_listed(struct data_session *s, struct key_listing *l, struct bytes key, bool *out,
                             struct error *err)
{
    enum status st = ST_OK;
    while (st == ST_OK && (!l->has_current || bytes_compare(l->current.key, key) < 0)) {
        l->has_current = key_record_get(&l->records, &l->current);
        if (!l->has_current && l->is_last_page) break;
        if (!l->has_current) st = next_page(s, l, err);
    }
    *out = l->has_current && bytes_equal(l->current.key, key);
    return st;
}

static enum status keep_missing(struct data_session *s, const struct table_ref *table, const struct run_maker *m,
                                struct bytes records, struct error *err)
{
    struct key_listing listing = {
        {table->id, table->rows, .until = m->end, .bytes_max = LISTED_BYTES, .keys_only = true, .background = true}};
    struct key_record record;
    struct bytes value;
    enum status st = ST_OK;
    export_position_put_key(table->by, m->first, &listing.position);
    for (struct reader in = reader_of(records); st == ST_OK && key_record_get(&in, &record);) {
        bool exists = true;
        if (key_record_fits_run(&record, &value)) st = is_listed(s, &listing, record.key, &exists, err);
        if (!exists) key_record_put(&record, m->others);
    }
    buf_deinit(&listing.position);
    buf_deinit(&listing.page);
    return st;
}

/* ST_EXISTS: some key does. */
static enum status send_run(struct data_session *s, const struct table_ref *table, const struct run_maker *m,
                            struct error *err)
{
    struct point at = table_point(table, m->first);
    struct txn_address to = table_address(table, &at);
    struct call call;
    enum status st = ST_OK;
    uint32_t flags = (import_fills_copy(s->data, table) ? 0 : TXN_RUN_RESTORES) | tuples_flag_for(table);
    call_init(&call, &to, TXN_OP_RUN, (struct txn_header){.owner = 1, .flags = flags});
    call.request.op_flags |= OP_BACKGROUND;
    call.request.timeout_ns = ANSWER_NS;
    buf_put_varint(&call.request.body, UINT64_MAX); /* it replaces nothing, so it can't be too late */
    buf_put_varint(&call.request.body, m->run.bytes);
    buf_put_bytes(&call.request.body, buf_view(&m->run.blocks));
    calls_run(s->data, &call, 1);
    enum txn_verdict verdict = call.status == ST_OK ? call.answer.verdict : VERDICT_COUNT;
    if (verdict == VERDICT_OK) s->data->shard->stats.bulk_rows += m->run.rows;
    else if (verdict == VERDICT_EXISTS) st = ST_EXISTS;
    else if (verdict == VERDICT_MOVED) st = error_set(err, ST_UNAVAILABLE, "a partition has just been split");
    else st = call_error(&call, err);
    call_deinit(&call);
    return st;
}

enum status import_runs(struct data_session *s, const struct table_ref *table, struct bytes records,
                        struct buf *out_others, struct error *err)
{
    struct reader left = reader_of(records);
    enum status st = ST_OK;
    while (st == ST_OK && reader_left(&left) != 0) {
        struct reader ahead = left;
        struct key_record first;
        if (!key_record_get(&ahead, &first)) return error_set(err, ST_INVALID, "a record is malformed");
        struct point at = table_point(table, first.key);
        struct run_maker m = {left, table_partition(s->data, table, &at).hi, .others = out_others};
        st = data_offload(s, make_run, &m, err);
        ASSERT(st != ST_OK || m.records.p != left.p);
        if (st == ST_OK && m.run.rows != 0) st = send_run(s, table, &m, err);
        if (st == ST_EXISTS) st = keep_missing(s, table, &m, bytes_of(left.p, (size_t)(m.records.p - left.p)), err);
        bulk_writer_deinit(&m.run);
        left = m.records;
    }
    return st;
}

/* transfer_changes.c - which keys of a table have changed, and what has become of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/transfer_changes.h"

#include "base/mutation.h"
#include "data/bulk/transfer.h"
#include "data/changes/versions.h"
#include "data/changes/wakeup.h"
#include "data/data_internal.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_changed.h"

enum { KEYS_PER_CALL = 4096 };

/* A table that refuses is being repartitioned, or has become one without versions. */
static enum status lost_track(enum status st, struct error *err)
{
    return st == ST_NOT_FOUND || st == ST_UNSUPPORTED ? (err->status = ST_TOO_OLD) : st;
}

static enum status find_table(struct data_session *s, const struct data_change_request *request,
                              enum backup_reads reads, struct table_ref *out, struct error *err)
{
    const struct catalog *catalog = gate_catalog(s->data->gate);
    const struct catalog_table *known = catalog != NULL ? catalog_table(catalog, request->table) : NULL;
    enum status st = known == NULL || known->rows != request->rows ? data_catch_up(s, err) : ST_OK;
    if (st != ST_OK) return st;
    if (request->since == 0 || request->since > request->until || request->bytes_max == 0)
        return error_set(err, ST_INVALID, "the request is malformed");
    st = lost_track(table_ref_for_backup(s->data, request->table, reads, out, err), err);
    if (st == ST_OK && out->rows != request->rows) return error_set(err, ST_TOO_OLD, "the table was repartitioned");
    return st == ST_OK ? session_permit_backup(s, request->table, err) : st;
}

static void put_listed(const struct data_version *v, struct buf *out)
{
    buf_put_varint(out, v->ts);
    buf_put_u8(out, v->existed && v->exists   ? LISTED_UPDATE
                    : v->existed || v->exists ? LISTED_INSERT_OR_DELETE
                                              : LISTED_NOTE);
    buf_put_lp(out, v->key);
}

/* A page ends only between two places, as all versions at one place are read or skipped together. */
static enum status list_page(struct data_session *s, const struct data_change_request *request,
                             struct version_reader *reader, struct buf *resume, struct buf *listed, struct error *err)
{
    for (;;) {
        const struct data_version *v;
        enum status st = versions_next(reader, &v, err);
        if (st != ST_OK) return st;
        bool resolved = versions_resolved(reader) >= request->until || MUTATION("archive_does_not_wait");
        if (v != NULL ? v->ts > request->until : resolved) break;
        if (v == NULL && (st = wakeup_sleep(versions_wakeup(reader), s, UINT64_MAX, err)) != ST_OK) return st;
        if (v == NULL) continue;
        if (!bytes_equal(versions_place(reader), buf_view(resume))) {
            if (listed->n >= request->bytes_max) return ST_OK;
            buf_clear(resume);
            buf_put_bytes(resume, versions_place(reader));
        }
        put_listed(v, listed);
    }
    buf_clear(resume);
    return ST_OK;
}

enum status data_list_changes(struct data_session *s, const struct data_change_request *request, struct buf *out,
                              struct error *err)
{
    struct table_ref table;
    struct buf resume = {0}, listed = {0};
    enum status st = find_table(s, request, BACKUP_READS_VERSIONS, &table, err);
    if (st != ST_OK) return st;
    struct version_reader *reader = versions_open(s, &table.id, 1, (struct data_range){0}, request->since);
    versions_hurry(reader, request->until);
    if (!versions_for_archive(reader, request->resume)) st = error_set(err, ST_INVALID, "the request is malformed");
    if (st == ST_OK) st = lost_track(list_page(s, request, reader, &resume, &listed, err), err);
    versions_close(reader);
    if (st == ST_OK)
        st = find_table(s, request, BACKUP_READS_VERSIONS, &table, err); /* the reader may have met a successor */
    buf_put_lp(out, buf_view(&resume));
    buf_put_bytes(out, buf_view(&listed));
    buf_deinit(&resume);
    buf_deinit(&listed);
    return st;
}

struct change_page {
    struct table_ref table;
    struct reader keys; /* that are not done */
    uint64_t done;
    struct buf resume, changes;
};

/* Asks the partition of the next key. */
static enum status export_some(struct data_session *s, const struct data_change_request *request,
                               struct change_page *page, struct error *err)
{
    struct reader ahead = page->keys;
    struct changed_key key;
    struct call call;
    if (!changed_key_get(&ahead, &key)) return error_set(err, ST_INVALID, "the request is malformed");
    struct point at = table_point(&page->table, key.key);
    struct partition_ref partition = table_partition(s->data, &page->table, &at);
    struct txn_address to = table_address(&page->table, &at);
    call_init(&call, &to, TXN_OP_CHANGED, (struct txn_header){.owner = 1, .above = request->until});
    buf_put_varint(&call.request.body, request->since);
    buf_put_varint(&call.request.body, request->until);
    buf_put_varint(&call.request.body, request->bytes_max - page->changes.n);
    buf_put_lp(&call.request.body, buf_view(&page->resume));
    changed_key_put(&key, &call.request.body);
    for (size_t count = 1; count < KEYS_PER_CALL && changed_key_get(&ahead, &key); count++) {
        at = table_point(&page->table, key.key);
        if (!point_in(&at, &partition.lo, &partition.hi)) break;
        changed_key_put(&key, &call.request.body);
    }
    calls_run(s->data, &call, 1);
    enum status st = session_check(s, err);
    if (call.status == ST_OK && call.answer.verdict == VERDICT_OK) {
        struct reader in = reader_of(call.answer.rest);
        buf_clear(&page->resume);
        buf_put_bytes(&page->resume, reader_lp(&in));
        buf_put_bytes(&page->changes, reader_bytes(&in, reader_left(&in)));
        for (uint64_t i = 0; i < call.answer.number && changed_key_get(&page->keys, &key); i++) page->done++;
    } else if (call.status != ST_OK || call.answer.verdict != VERDICT_BLOCKED) {
        st = lost_track(call_error(&call, err), err);
    }
    call_deinit(&call);
    return st;
}

enum status data_export_changes(struct data_session *s, const struct data_change_request *request, struct bytes keys,
                                struct buf *out, struct error *err)
{
    struct change_page page = {.keys = reader_of(keys)};
    enum status st = find_table(s, request, BACKUP_READS_KEYS, &page.table, err);
    buf_put_bytes(&page.resume, request->resume);
    while (st == ST_OK && reader_left(&page.keys) != 0 && page.changes.n < request->bytes_max)
        st = export_some(s, request, &page, err);
    buf_put_varint(out, page.done);
    buf_put_lp(out, buf_view(&page.resume));
    buf_put_bytes(out, buf_view(&page.changes));
    buf_deinit(&page.resume);
    buf_deinit(&page.changes);
    return st;
}

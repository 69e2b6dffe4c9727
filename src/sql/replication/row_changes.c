/* row_changes.c - the changes of a database's rows, in the order of commits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every commit of DDL writes the database's version key, so that key's history tells beforehand which transactions change the schema.
 * Such a transaction is read with two schemas, that before it and that after it. Where it has given a table other storage, the versions
 * do not tell what happened, as bulk runs write none:
 *
 *   the table was       versions of its old storage   at the end of the transaction
 *   created             -                             its rows, as insertions
 *   brought back        -                             a truncation, as a subscriber still has its rows; then its rows
 *   truncated           left out                      the truncation, then its rows
 *   loaded while empty  given                         its rows
 *   dropped             given                         nothing
 *   rewritten           given                         nothing: storage/write/writer.c refuses changes that follow a rewrite
 *
 * A journal has the truncations and all rows in their places, so it needs none of that. The exception is a table whose columns the
 * transaction has changed so that neither schema can read some of those rows. That table is treated as if it was truncated.
 *
 * A table that the transaction has created or altered and then dropped is in neither schema as it was written. The journal begins with
 * its last definition. If a row fits none of the definitions, there is no table left to send in its place, and the stream fails.
 *
 * Tables with partitions of their own come and go with such transactions, so the reader is opened anew around them. */
#include "sql/replication/row_changes.h"

#include "base/mem.h"
#include "data/changes/journal.h"
#include "model/txn/txn_versions.h"
#include "sql/catalog/object.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/schema_log.h"

enum { VERSIONS_PER_STEP = 1024, STORAGE_ID_BYTES = 4 };

typedef const struct relation *table_pointer;

struct row_changes {
    struct sql_txn *txn;
    struct row_change_sink sink;
    struct schema_view *own_view; /* the transaction's, to give back */
    struct schema_view *view;     /* after the transaction at hand */
    struct schema_view *before;   /* before it, if it changes the schema; else NULL */
    struct map tables;            /* storage id → the table whose versions are given */
    struct buf homes;             /* uint32_t: the Cairn tables that the reader reads */
    struct map rotated;           /* those of them whose keys end with the storage id */
    struct map journaled,
        unreadable;          /* by oid, in a change of the schema: tables that its journal has given, or fails to */
    struct map dropped;      /* oid → a table's last definition, from the journal at hand */
    struct buf dropped_list; /* table_pointer: the same, to release them */
    struct version_reader *reader;
    struct data_session *past; /* for reads as of a time */
    hlc_t done, open_ts;       /* open_ts: of the transaction at hand; 0: none */
    hlc_t given_ts;            /* the time that the sink gets for it, or for its member at hand */
    bool has_given;            /* it has had a change */
    hlc_t reported;            /* `done` before that transaction began: its changes get the LSNs in between */
    hlc_t surveyed_to;         /* `schema_changes` has all up to here */
    struct buf schema_changes; /* hlc_t: those still to come, the latest first */
    struct stream_ids ids;
};

hlc_t row_changes_done(const struct row_changes *c) { return c->open_ts != 0 ? c->reported : c->done; }

/* A later commit's members may lie anywhere in its step. */
hlc_t row_changes_members_done(const struct row_changes *c)
{
    return row_changes_done(c) / STREAMED_COMMIT_STEP * STREAMED_COMMIT_STEP;
}

/* ---- the schema ---- */

/* Goes back through the version key's history, from the present. */
static bool survey_schema(struct row_changes *c, hlc_t at_least, struct sql_error *err)
{
    struct sql_txn *txn = c->txn;
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_VERSION, 0);
    struct data_value found;
    data_see(c->past, at_least);
    enum status st = data_get(c->past, txn->database->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &found,
                              &txn->data_error);
    hlc_t present = st == ST_OK ? found.read_at : 0;
    while (st == ST_OK && found.version > c->surveyed_to) {
        if (found.version <= present) buf_put(&c->schema_changes, &found.version, sizeof(hlc_t));
        txn_begin(c->past, (struct txn_options){.as_of = found.version - 1});
        st = data_get(c->past, txn->database->table, &key, 1, DATA_NO_LOCK, 0, &found, &txn->data_error);
        txn_abort(c->past);
    }
    c->surveyed_to = MAX(c->surveyed_to, present);
    return sql_txn_ok(txn, st, err) && sql_txn_poll(txn, err);
}

static bool changes_schema(struct row_changes *c, hlc_t ts, bool *out, struct sql_error *err)
{
    while (c->schema_changes.n == 0 && c->surveyed_to < ts)
        if (!survey_schema(c, ts, err)) return false;
    size_t count = BUF_COUNT(c->schema_changes, hlc_t);
    hlc_t next = count != 0 ? BUF_ITEMS(c->schema_changes, hlc_t)[count - 1] : UINT64_MAX;
    if (next < ts) return sql_fail(err, "XX000", "a change of the schema is missing among the database's changes");
    *out = next == ts;
    if (*out) c->schema_changes.n -= sizeof(hlc_t);
    return true;
}

static bool has_rows(const struct relation *object) { return object != NULL && object->kind == OBJECT_TABLE; }

static bool is_dropped(const struct row_changes *c, uint32_t oid)
{
    return c->before != NULL && schema_view_object(c->view, oid) == NULL;
}

/* Only the schema before the transaction has the publications, types and policies of a table that it drops from there.
 * Undo it by see_present. */
static void see_schema_of(struct row_changes *c, const struct relation *table)
{
    if (is_dropped(c, table->oid) && schema_view_object(c->before, table->oid) != NULL) c->txn->names.view = c->before;
}

static void see_present(struct row_changes *c) { c->txn->names.view = c->view; }

static bool is_wanted(struct row_changes *c, const struct relation *table)
{
    see_schema_of(c, table);
    bool wants = c->sink.wants(c->sink.ctx, table);
    see_present(c);
    return wants;
}

/* Its last definition that a stream can know, or NULL. */
static const struct relation *find_table(const struct row_changes *c, uint32_t oid)
{
    const struct relation *last = map_get(&c->dropped, oid);
    return last != NULL ? last : schema_view_object(is_dropped(c, oid) ? c->before : c->view, oid);
}

static void forget_dropped(struct row_changes *c)
{
    for (size_t i = 0; i < BUF_COUNT(c->dropped_list, table_pointer); i++)
        object_unref(BUF_ITEMS(c->dropped_list, table_pointer)[i]);
    buf_deinit(&c->dropped_list);
    map_deinit(&c->dropped);
}

static bool add_home(struct row_changes *c, const struct relation *table, struct buf *homes, struct sql_error *err)
{
    uint32_t home;
    if (table->placement.kind == PLACED_IN_DATABASE) return true;
    if (!placement_table(c->txn, table, &home, err)) return false;
    if (placement_rotates_keys(&table->placement)) map_set(&c->rotated, home, c);
    for (size_t i = 0; table_is_in_group(table) && i < BUF_COUNT(*homes, uint32_t); i++)
        if (BUF_ITEMS(*homes, uint32_t)[i] == home) return true; /* for another table of the group */
    buf_put(homes, &home, sizeof home);
    return true;
}

/* *out_reopened: the reader begins again after `c->done`. */
static bool adopt_schema(struct row_changes *c, bool *out_reopened, struct sql_error *err)
{
    struct buf homes = {0};
    bool ok = true;
    c->txn->names.view = c->view;
    c->sink.schema_changed(c->sink.ctx);
    map_deinit(&c->tables);
    buf_put(&homes, &c->txn->database->table, sizeof(uint32_t));
    const struct schema_view *listed = c->before != NULL ? c->before : c->view;
    for (table_pointer old = schema_view_next(listed, 0); ok && old != NULL; old = schema_view_next(listed, old->oid)) {
        const struct relation *now = has_rows(old) ? find_table(c, old->oid) : NULL;
        const struct relation *table = now != NULL && now->storage_id == old->storage_id ? now : old;
        bool is_given = now != NULL && is_wanted(c, table);
        if (is_given && now->truncations == old->truncations) map_set(&c->tables, table->storage_id, (void *)table);
        ok = (!is_given || add_home(c, table, &homes, err)) && sql_txn_poll(c->txn, err);
    }
    *out_reopened = ok && !bytes_equal(buf_view(&homes), buf_view(&c->homes));
    if (*out_reopened) {
        versions_close(c->reader);
        c->reader = versions_open(c->txn->side, BUF_ITEMS(homes, uint32_t), BUF_COUNT(homes, uint32_t),
                                  (struct data_range){0}, c->done);
        versions_for_stream(c->reader);
    }
    buf_deinit(&c->homes);
    c->homes = homes;
    return ok;
}

/* ---- tables that have got other storage ---- */

static uint32_t storage_id_of(struct bytes key, bool rotated)
{
    if (key.n < STORAGE_ID_BYTES) return 0;
    return get_be32(rotated ? key.p + key.n - STORAGE_ID_BYTES : key.p);
}

static bool give_all_rows(struct row_changes *c, const struct relation *table, struct sql_error *err)
{
    struct sql_txn *txn = c->txn;
    uint32_t home;
    if (!placement_table(txn, table, &home, err)) return false;
    txn_begin(c->past, (struct txn_options){.as_of = c->open_ts});
    struct rows_cursor cursor = {c->past, home, table};
    bool ok = true;
    for (size_t count = 1; ok && count != 0;) {
        const struct data_row *rows;
        ok = sql_txn_ok(txn, rows_cursor_next(&cursor, &rows, &count, &txn->data_error), err);
        for (size_t i = 0; ok && i < count; i++)
            if (storage_id_of(rows[i].key, placement_rotates_keys(&table->placement)) == table->storage_id)
                ok = c->sink.row(c->sink.ctx, c->open_ts, &(struct changed_row){table, .after = rows[i].value}, err) &&
                     sql_txn_poll(txn, err);
    }
    rows_cursor_close(&cursor);
    txn_abort(c->past);
    return ok;
}

static bool give_truncation(struct row_changes *c, const struct buf *tables, unsigned options, struct sql_error *err)
{
    struct truncation truncation = {BUF_ITEMS(*tables, table_pointer), BUF_COUNT(*tables, table_pointer), options};
    return truncation.count == 0 || c->sink.truncated(c->sink.ctx, c->given_ts, truncation, err);
}

static bool give_new_storage(struct row_changes *c, struct sql_error *err)
{
    struct buf truncated = {0}, filled = {0};
    for (table_pointer now = schema_view_next(c->view, 0); now != NULL; now = schema_view_next(c->view, now->oid)) {
        const struct relation *old = schema_view_object(c->before, now->oid);
        if (!has_rows(now) || old == now) continue;
        bool was_given = map_get(&c->journaled, now->oid) != NULL,
             is_unreadable = map_get(&c->unreadable, now->oid) != NULL;
        if (was_given && !is_unreadable) continue;
        bool was_truncated = now->truncations != (old != NULL ? old->truncations : 0) ||
                             (is_unreadable && (was_given || old != NULL));
        if (was_truncated) buf_put(&truncated, &now, sizeof(table_pointer));
        if ((old == NULL || was_truncated || old->loads != now->loads) && c->sink.wants(c->sink.ctx, now))
            buf_put(&filled, &now, sizeof(table_pointer));
    }
    bool ok = give_truncation(c, &truncated, 0, err);
    for (size_t i = 0; ok && i < BUF_COUNT(filled, table_pointer); i++)
        ok = give_all_rows(c, BUF_ITEMS(filled, table_pointer)[i], err);
    buf_deinit(&truncated);
    buf_deinit(&filled);
    return ok;
}

/* ---- versions and entries of journals ---- */

static bool give_row(struct row_changes *c, const struct relation *table, const struct data_version *v, unsigned flags,
                     struct sql_error *err)
{
    struct changed_row row = {table, .origin = v->origin, .flags = flags, .key = v->key};
    if (v->existed) row.before = v->before;
    if (v->exists) row.after = v->after;
    see_schema_of(c, table);
    bool ok = c->sink.row(c->sink.ctx, c->given_ts, &row, err);
    see_present(c);
    return ok;
}

static bool malformed(struct sql_error *err)
{
    return sql_fail(err, "XX001", "an entry of a transaction's journal is corrupt");
}

/* The definition that reads a row of a transaction that changes the schema; NULL if neither does. */
static const struct relation *definition_for(const struct row_changes *c, const struct relation *now,
                                             uint32_t storage_id, uint64_t layout)
{
    if (storage_id == now->storage_id || layout == table_layout(now)) return now;
    const struct relation *old = schema_view_object(c->before, now->oid);
    if (old == NULL || layout == table_layout(old)) return old;
    bool was_only_rewritten = old->loads == now->loads && old->truncations == now->truncations;
    return was_only_rewritten && storage_id == old->storage_id ? old : NULL;
}

static bool refuse_unreadable(const struct row_changes *c, const char *table, struct sql_error *err)
{
    uint64_t end = lsn_after(c->open_ts);
    sql_error_set(
        err, "0A000",
        "a transaction has written rows to table \"%s\", changed its columns and dropped it, so they can't be sent",
        table);
    sql_error_hint(err, "To leave that whole transaction out, call pg_replication_slot_advance with the LSN %X/%X.",
                   (unsigned)(end >> 32), (unsigned)end);
    return false;
}

static bool take_dropped(struct row_changes *c, struct reader in, struct sql_error *err)
{
    struct relation *table = object_decode(reader_bytes(&in, reader_left(&in)));
    if (table == NULL) return malformed(err);
    buf_put(&c->dropped_list, &table, sizeof(table_pointer));
    if (is_dropped(c, table->oid)) map_set(&c->dropped, table->oid, table); /* an undo may have brought it back */
    return true;
}

static bool take_row_entry(struct row_changes *c, const struct data_version *v, struct reader in, struct sql_error *err)
{
    unsigned flags = reader_u8(&in);
    uint32_t oid = reader_be32(&in), storage_id = reader_be32(&in);
    uint64_t layout = reader_be64(&in);
    const struct relation *table = find_table(c, oid);
    if (!reader_done(&in)) return malformed(err);
    if (!has_rows(table) || !is_wanted(c, table) || map_get(&c->unreadable, oid) != NULL) return true;
    if (c->before != NULL) {
        const char *name = table->name;
        table = definition_for(c, table, storage_id, layout);
        if (table == NULL && is_dropped(c, oid)) return refuse_unreadable(c, name, err);
        map_set(table != NULL ? &c->journaled : &c->unreadable, oid, c);
    }
    return table == NULL || give_row(c, table, v, flags, err);
}

static bool take_truncation(struct row_changes *c, struct reader in, struct sql_error *err)
{
    struct buf tables = {0}, dropped = {0};
    struct map listed = {0};
    unsigned options = reader_u8(&in);
    while (!in.failed && reader_left(&in) != 0) {
        const struct relation *table = find_table(c, reader_be32(&in));
        if (!has_rows(table) || map_set(&listed, table->oid, c) != NULL) continue;
        map_set(&c->journaled, table->oid, c);
        buf_put(is_dropped(c, table->oid) ? &dropped : &tables, &table, sizeof(table_pointer));
    }
    if (dropped.n != 0) see_schema_of(c, BUF_ITEMS(dropped, table_pointer)[0]);
    bool ok = in.failed ? malformed(err) : give_truncation(c, &dropped, options, err);
    see_present(c);
    ok = ok && give_truncation(c, &tables, options, err);
    buf_deinit(&dropped);
    map_deinit(&listed);
    buf_deinit(&tables);
    return ok;
}

static bool take_message(struct row_changes *c, struct reader in, struct sql_error *err)
{
    struct logical_message message = {.transactional = reader_u8(&in) != 0};
    message.prefix = reader_lp(&in);
    message.content = reader_bytes(&in, reader_left(&in));
    if (in.failed) return malformed(err);
    return c->sink.message == NULL || c->sink.message(c->sink.ctx, c->given_ts, &message, err);
}

/* Another transaction may have the commit's very timestamp. If that changes the schema or has come first, all stay one. */
static bool begin_member(struct row_changes *c, hlc_t ts, struct sql_error *err)
{
    if (c->sink.last_time == NULL || c->before != NULL || (c->has_given && ts <= c->given_ts) ||
        ts <= lsn_after(c->sink.last_time(c->sink.ctx)))
        return true;
    if (c->has_given) {
        if (c->sink.identified != NULL) c->sink.identified(c->sink.ctx, stream_ids_of_member(&c->ids, c->given_ts));
        if (!c->sink.committed(c->sink.ctx, c->given_ts, err)) return false;
    }
    c->given_ts = ts;
    return true;
}

static bool pass_on(struct row_changes *c, const struct data_version *v, struct sql_error *err)
{
    if (v->table == c->txn->database->table) stream_ids_note(&c->ids, v);
    if (v->origin == ORIGIN_JOURNALED) return true;
    if (v->origin == ORIGIN_MEMBER) return begin_member(c, journal_member_time(v), err);
    c->has_given = true;
    if (v->origin == ORIGIN_NET_EFFECT || v->origin == ORIGIN_WRITE) {
        const struct relation *table = map_get(&c->tables,
                                               storage_id_of(v->key, map_get(&c->rotated, v->table) != NULL));
        return table == NULL || give_row(c, table, v, 0, err);
    }
    struct reader in = reader_of(v->detail);
    switch (reader_u8(&in)) {
    case JOURNALED_ROW: return take_row_entry(c, v, in, err);
    case JOURNALED_TRUNCATION: return take_truncation(c, in, err);
    case JOURNALED_MESSAGE: return take_message(c, in, err);
    case JOURNALED_DROPPED: return take_dropped(c, in, err);
    default: return malformed(err);
    }
}

/* ---- transactions ---- */

static bool begin_transaction(struct row_changes *c, hlc_t ts, bool *out_reopened, struct sql_error *err)
{
    struct schema_view *after;
    bool has_ddl;
    c->open_ts = c->given_ts = ts;
    c->has_given = false;
    c->reported = c->done;
    c->done = ts - 1;
    if (!changes_schema(c, ts, &has_ddl, err)) return false;
    if (!has_ddl) return true;
    if (!schema_view_at(c->txn, c->view, ts, &after, err)) return false;
    c->before = c->view;
    c->view = after;
    return adopt_schema(c, out_reopened, err);
}

static bool end_transaction(struct row_changes *c, bool *out_reopened, struct sql_error *err)
{
    struct schema_view *before = c->before;
    if (c->sink.identified != NULL) c->sink.identified(c->sink.ctx, stream_ids_finish(&c->ids, c->given_ts));
    if ((before != NULL && !give_new_storage(c, err)) || !c->sink.committed(c->sink.ctx, c->given_ts, err))
        return false;
    c->done = c->open_ts;
    c->open_ts = 0;
    c->before = NULL;
    map_deinit(&c->journaled);
    map_deinit(&c->unreadable);
    forget_dropped(c);
    bool ok = before == NULL || adopt_schema(c, out_reopened, err);
    schema_view_unref(before);
    return ok;
}

static bool take_version(struct row_changes *c, const struct data_version *v, struct sql_error *err)
{
    hlc_t ts = v->ts;
    bool reopened = false; /* which ends the life of `v`, and gives it again */
    if (c->open_ts != 0 && c->open_ts != ts && !end_transaction(c, &reopened, err)) return false;
    if (!reopened && c->open_ts == 0 && !begin_transaction(c, ts, &reopened, err)) return false;
    return reopened || pass_on(c, v, err);
}

bool row_changes_step(struct row_changes *c, struct version_reader **out_idle, struct sql_error *err)
{
    *out_idle = NULL;
    for (int i = 0; i < VERSIONS_PER_STEP; i++) {
        const struct data_version *v;
        enum status st = versions_next(c->reader, &v, &c->txn->data_error);
        bool waits = st == ST_UNAVAILABLE || st == ST_OVERLOADED;
        if (!waits && !sql_txn_ok(c->txn, st, err)) return false;
        if (v != NULL) {
            if (!take_version(c, v, err)) return false;
            continue;
        }
        hlc_t resolved = versions_resolved(c->reader);
        bool reopened = false;
        if (c->open_ts != 0 && resolved >= c->open_ts && !end_transaction(c, &reopened, err)) return false;
        if (c->open_ts == 0 && !reopened) c->done = MAX(c->done, resolved);
        if (!reopened) *out_idle = c->reader;
        break;
    }
    return true;
}

bool row_changes_open(struct sql_txn *txn, hlc_t after, struct row_change_sink sink, struct row_changes **out,
                      struct sql_error *err)
{
    struct schema_view *view;
    bool reopened;
    if (!schema_view_at(txn, txn->names.view, after, &view, err)) return false;
    struct row_changes *c = mem_alloc(sizeof *c);
    *c = (struct row_changes){.txn = txn,
                              .sink = sink,
                              .own_view = txn->names.view,
                              .view = view,
                              .past = data_session_fork(txn->side),
                              .done = after,
                              .surveyed_to = after};
    enum status st = sink.identified != NULL
                         ? stream_ids_start(&c->ids, c->past, txn->database->table, after, &txn->data_error)
                         : ST_OK;
    if (!sql_txn_ok(txn, st, err) || !adopt_schema(c, &reopened, err)) {
        row_changes_close(c);
        return false;
    }
    *out = c;
    return true;
}

void row_changes_close(struct row_changes *c)
{
    if (c == NULL) return;
    c->txn->names.view = c->own_view;
    versions_close(c->reader);
    data_session_close(c->past);
    schema_view_unref(c->view);
    schema_view_unref(c->before);
    forget_dropped(c);
    map_deinit(&c->rotated);
    map_deinit(&c->journaled);
    map_deinit(&c->unreadable);
    map_deinit(&c->tables);
    buf_deinit(&c->homes);
    buf_deinit(&c->schema_changes);
    mem_free(c);
}

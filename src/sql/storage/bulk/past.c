/* past.c - a database as it was, for a transaction of the present.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/bulk/past.h"

#include <stdio.h>

#include "base/mem.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/schema_log.h"
#include "sql/storage/storage_internal.h"

enum { KEPT_SCANS_MAX = 16 };

bool past_check_access(struct sql_txn *txn, struct sql_error *err)
{
    return privileges_check_database(txn, MAY_ADMINISTER | MAY_READ, err);
}

struct catalog_hold past_hold(const struct sql_txn *txn)
{
    struct catalog_hold hold = {.note = "sql", .table = txn->database->table, .need = HOLD_NEEDS_HISTORY};
    snprintf(hold.name, sizeof hold.name, "retention.%u", txn->database->oid);
    return hold;
}

bool past_is_retained(struct sql_txn *txn) { return data_has_retention(data_of(txn->data), txn->database->table); }

struct sql_txn *past_open(struct sql_txn *txn, hlc_t time, struct sql_error *err)
{
    if (!past_check_access(txn, err)) return NULL;
    struct sql_txn *past = sql_txn_new(txn->engine, txn->settings, txn->context.hooks);
    sql_txn_set_principal(past, PRINCIPAL_NODE);
    memcpy(past->names.user, txn->names.user, sizeof past->names.user);
    memcpy(past->names.database_name, txn->names.database_name, sizeof past->names.database_name);
    past->notice = txn->notice;
    past->session = txn->session;
    past->storage = storage_session_new();
    past->database = txn->database;
    past->historic = true;
    data_see(past->data, time);
    txn_begin(past->data, (struct txn_options){.as_of = time});
    if (catalog_enter_past(past, time, err)) return past;
    past_close(past);
    return NULL;
}

void past_close(struct sql_txn *past)
{
    if (past == NULL) return;
    txn_abort(past->data);
    storage_end_transaction(past, false);
    storage_session_free(past->storage);
    sql_txn_free(past);
}

/* ---- tables that lost their rows ---- */

static bool visit_losses(const struct schema_view *before, const struct schema_view *after, hlc_t at,
                         bool (*visit)(void *ctx, const struct loss *loss), void *ctx)
{
    for (const struct relation *old = schema_view_next(before, 0); old != NULL;
         old = schema_view_next(before, old->oid)) {
        const struct relation *kept = schema_view_object(after, old->oid);
        if (old->kind != OBJECT_TABLE || old->temporary || old->view_sql != NULL) continue;
        if (kept != NULL && kept->truncations == old->truncations) continue;
        const struct relation *schema = schema_view_object(before, old->namespace_oid);
        if (schema != NULL && !visit(ctx, &(struct loss){old, schema->name, kept == NULL, at})) return false;
    }
    return true;
}

/* Every transaction with DDL writes the version key. *out is 0 if there was none. */
static bool last_schema_change(struct sql_txn *txn, hlc_t time, hlc_t *out, struct sql_error *err)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_VERSION, 0);
    struct data_value found;
    struct data_session *past = data_session_fork(txn->side);
    txn_begin(past, (struct txn_options){.as_of = time});
    enum status st = data_get(past, txn->database->table, &key, 1, DATA_NO_LOCK, 0, &found, &txn->data_error);
    *out = st == ST_OK && found.found ? found.version : 0;
    data_session_close(past);
    return sql_txn_ok(txn, st, err);
}

bool past_each_loss(struct sql_txn *txn, bool (*visit)(void *ctx, const struct loss *loss), void *ctx,
                    struct sql_error *err)
{
    if (!past_check_access(txn, err) || !schema_log_follow(txn, err)) return false;
    struct schema_view *after = schema_view_ref(txn->database->view), *before;
    bool ok = true, more = true;
    for (hlc_t at = txn->database->version; ok && more && at != 0;) {
        if (!(ok = sql_txn_poll(txn, err) && schema_view_at(txn, after, at - 1, &before, err))) break;
        more = visit_losses(before, after, at, visit, ctx);
        schema_view_unref(after);
        after = before;
        ok = !more || last_schema_change(txn, at - 1, &at, err);
    }
    schema_view_unref(after);
    return ok || strcmp(err->sqlstate, "72000") == 0;
}

/* ---- copying rows ---- */

static bool open_scan(struct sql_txn *past, const struct relation *table, struct table_scan **out,
                      struct sql_error *err)
{
    return table_scan_open(past, &(struct table_scan_options){.relation = table, .authorized = true}, out, err);
}

static bool check_empty(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    struct table_scan *scan;
    const struct table_row *rows;
    size_t count;
    if (!scan_open_locked(txn, &(struct table_scan_options){table}, &scan, err)) return false;
    bool ok = table_scan_next(scan, &rows, &count, err);
    table_scan_close(scan);
    if (!ok || count == 0) return ok;
    sql_error_set(err, "55000", "table \"%s\" has rows again", table->name);
    return sql_hint(err, "Add the earlier rows with INSERT ... SELECT ... FROM cairn.past(NULL::table, time).");
}

bool past_copy_rows(struct sql_txn *txn, struct sql_txn *past, const struct relation *from, const struct relation *to,
                    bool is_new, struct sql_error *err)
{
    struct table_scan *scan = NULL;
    struct table_writer *writer;
    if ((!is_new && !check_empty(txn, to, err)) || !table_writer_open_authorized(txn, to, &writer, err)) return false;
    writer_set_rewriting(writer);
    txn->storage->streaming = true;
    if (is_new) storage_offer_load(txn, to, NULL, LOAD_INTO_NEW);
    bool ok = open_scan(past, from, &scan, err);
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        ok = sql_txn_poll(txn, err) && table_scan_next(scan, &rows, &count, err);
        for (size_t i = 0; ok && i < count; i++) ok = table_insert(writer, rows[i].values, err);
    }
    ok = ok && pending_flush(txn, err) && table_writer_finish(writer, err);
    table_scan_close(scan);
    table_writer_close(writer);
    return ok;
}

/* ---- scans that outlive a call ---- */

struct kept_scan {
    int64_t id; /* 0: the place is free */
    struct sql_txn *past;
    struct oid_list family; /* the table as it was, and those that inherited from it then */
    size_t next_member;
    struct table_scan *scan; /* of one of them */
    const int *positions;    /* of the table's columns in that one */
    const struct table_row *rows;
    size_t rows_left, column_count;
    int *sources; /* for each column of the present, its position then, or -1 */
    struct value *values;
};

struct kept_scans {
    int64_t last_id;
    struct kept_scan at[KEPT_SCANS_MAX];
};

static void kept_scan_close(struct kept_scan *kept)
{
    table_scan_close(kept->scan);
    past_close(kept->past);
    *kept = (struct kept_scan){0};
}

void past_scans_close(struct storage_session *storage)
{
    for (size_t i = 0; storage->kept_scans != NULL && i < KEPT_SCANS_MAX; i++)
        kept_scan_close(&storage->kept_scans->at[i]);
    mem_free(storage->kept_scans);
    storage->kept_scans = NULL;
}

static int position_then(const struct relation *then, const struct relation *now, const struct column *column)
{
    if (then->oid != now->oid) return relation_find_column(then, column->name);
    for (size_t i = 0; i < then->column_count; i++)
        if (then->columns[i].number == column->number) return (int)i;
    return -1;
}

/* A value of a type that users have made means what the definition of its time says. */
static bool has_same_type(struct sql_txn *txn, struct sql_txn *past, const struct column *now,
                          const struct column *then)
{
    if (now->type != then->type || now->typmod != then->typmod) return false;
    if (now->type < TYPE_FIRST_USER) return true;
    const struct relation *type_now = schema_object(&txn->names, type_object(now->type));
    const struct relation *type_then = schema_object(&past->names, type_object(now->type));
    return type_now != NULL && type_then != NULL &&
           (type_now->kind == OBJECT_ENUM || type_now->version == type_then->version);
}

static bool open_next_member(struct kept_scan *kept, struct sql_error *err)
{
    struct sql_txn *past = kept->past;
    const struct relation *member = schema_object(&past->names, kept->family.items[kept->next_member++]);
    kept->positions = heir_positions(&past->arena, schema_object(&past->names, kept->family.items[0]), member);
    ASSERT(kept->positions != NULL); /* both definitions are of one moment */
    table_scan_close(kept->scan);
    kept->scan = NULL;
    return open_scan(past, member, &kept->scan, err);
}

static bool kept_scan_start(struct sql_txn *txn, struct kept_scan *kept, const struct relation *now,
                            struct sql_error *err)
{
    struct sql_txn *past = kept->past;
    const struct relation *then = schema_object(&past->names, now->oid);
    if (then == NULL) then = schema_view_find(past->names.view, now->namespace_oid, now->name);
    if (then == NULL || then->kind != OBJECT_TABLE)
        return sql_fail(err, "42P01", "table \"%s\" did not exist at that time", now->name);
    if (!privileges_check_relation(txn, now, MAY_READ, err) ||
        (then->oid != now->oid && !privileges_check_relation(txn, then, MAY_READ, err))) /* it applies no policy */
        return false;
    kept->column_count = now->column_count;
    kept->sources = ARENA_ARRAY(&past->arena, int, now->column_count + 1);
    kept->values = ARENA_ARRAY(&past->arena, struct value, now->column_count + 1);
    for (size_t i = 0; i < now->column_count; i++) {
        int source = kept->sources[i] = position_then(then, now, &now->columns[i]);
        if (source >= 0 && !has_same_type(txn, past, &now->columns[i], &then->columns[source])) {
            sql_error_set(err, "42804", "column \"%s\" had another type at that time", now->columns[i].name);
            return sql_hint(err, "Read the table as it was with cairn.as_of.");
        }
    }
    kept->family = table_lasting_family(&past->names, &past->arena, then);
    return open_next_member(kept, err);
}

bool past_scan_open(struct sql_txn *txn, const struct relation *table, hlc_t time, int64_t *out_id,
                    struct sql_error *err)
{
    if (txn->storage->kept_scans == NULL) txn->storage->kept_scans = mem_zalloc(sizeof(struct kept_scans));
    struct kept_scans *scans = txn->storage->kept_scans;
    struct kept_scan *kept = scans->at;
    for (size_t i = 1; i < KEPT_SCANS_MAX; i++) /* a free place, or that of the oldest */
        if (scans->at[i].id < kept->id) kept = &scans->at[i];
    kept_scan_close(kept);
    *out_id = kept->id = ++scans->last_id;
    bool ok = (kept->past = past_open(txn, time, err)) != NULL && kept_scan_start(txn, kept, table, err);
    if (!ok) kept_scan_close(kept);
    return ok;
}

bool past_scan_next(struct sql_txn *txn, int64_t id, const struct value **out, struct sql_error *err)
{
    struct kept_scan *kept = NULL;
    for (size_t i = 0; txn->storage->kept_scans != NULL && i < KEPT_SCANS_MAX; i++)
        if (txn->storage->kept_scans->at[i].id == id) kept = &txn->storage->kept_scans->at[i];
    if (kept == NULL)
        return sql_fail(err, "54000", "a transaction can have at most %d scans of cairn.past open", KEPT_SCANS_MAX);
    while (kept->rows_left == 0) {
        if (!sql_txn_poll(txn, err) || !table_scan_next(kept->scan, &kept->rows, &kept->rows_left, err)) return false;
        if (kept->rows_left != 0 || kept->next_member == kept->family.count) break;
        if (!open_next_member(kept, err)) return false;
    }
    *out = kept->rows_left != 0 ? kept->values : NULL;
    if (*out == NULL) {
        kept_scan_close(kept);
        return true;
    }
    for (size_t i = 0; i < kept->column_count; i++)
        kept->values[i] = kept->sources[i] >= 0 ? kept->rows->values[kept->positions[kept->sources[i]]] : value_null();
    kept->rows++;
    kept->rows_left--;
    return true;
}

/* document_writes.c - cairn.insert_document, cairn.update_document and cairn.delete_document.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A call is a statement inside the caller's, as in a volatile function. It finds documents at its snapshot and then locks them, which
 * is a conflict if one has changed. At READ COMMITTED it then runs again at a new snapshot, and keeps its locks so that it gets on. */
#include "data/access/database_grants.h"
#include "data/clock.h"
#include "data/txn/snapshot.h"
#include "document/collection_change.h"
#include "document/text_ids.h"
#include "document/value/extended_json.h"
#include "document/value/json.h"
#include "sql/models/models_internal.h"

enum { DATABASE, COLLECTION, DOCUMENT, FILTER = DOCUMENT, UPDATE }; /* the arguments */
enum { ATTEMPTS_MAX = 100, NAMESPACE_BYTES_MAX = 1024 };

struct document_write {
    struct model_call *call;
    unsigned privileges; /* with MAY_INSERT, it creates a collection that does not exist */
    bool many;
    struct doc_context context;
    const char *database, *name;
    uint32_t table;
    struct effect effect;
    enum extended_form form;
    struct bytes texts[UPDATE + 1]; /* with a form: the arguments that are JSON */
};

/* The signatures with a format end with it, and take their JSON as text. */
static bool read_format(struct document_write *write, size_t last_json, size_t position)
{
    struct model_call *call = write->call;
    if (position >= call->argument_count) return true;
    if (!extended_form_named(&call->context, call->args[position], &write->form)) return false;
    for (size_t i = DOCUMENT; i <= last_json; i++)
        if (!model_bytes(call, i, &write->texts[i])) return false;
    return true;
}

static struct bson argument(struct document_write *write, struct collection *collection, size_t position)
{
    bool inserts = write->privileges == MAY_INSERT, is_filter = !inserts && position == FILTER;
    if (write->form != EXTENDED_NONE) return extended_json_parse(&write->context, write->texts[position], is_filter);
    struct bytes node = value_view(write->call->args[position]);
    struct bson value = (is_filter ? filter_from_jsonb : document_from_jsonb)(&write->context, node);
    return inserts ? value : text_ids_resolve(collection, value);
}

/* False: the filter has no number that may be stored as a double, or no document matches in that way either. */
static bool change_with_doubles(struct document_write *write, struct collection *collection, struct bson query,
                                struct collection_change change)
{
    if (write->form != EXTENDED_NONE) return false;
    struct bson wider = filter_with_doubles(&write->context, query, value_view(write->call->args[FILTER]));
    if (wider.data.p == query.data.p) return false;
    change.filter = filter_parse(&write->context, wider);
    change.upsert = false;
    write->effect = collection_change(collection, &change);
    return write->effect.matched != 0 || !doc_ok(&write->context);
}

/* Opening it for writing has the commit validate what was found, so an absent collection is first created under a lock. */
static struct collection *open_collection(struct document_write *write)
{
    struct collection *found = collection_open(&write->context, write->table, write->database, write->name, false);
    if (write->privileges & MAY_INSERT) collection_create(found);
    if (found->exists) found = collection_open(&write->context, write->table, write->database, write->name, true);
    collection_use_collation(found, BSON_NONE);
    return found;
}

static void attempt(struct document_write *write)
{
    struct doc_context *context = &write->context;
    struct collection *collection = open_collection(write);
    if (write->privileges == MAY_INSERT) {
        struct bson document = collection_prepare(context, argument(write, collection, DOCUMENT));
        if (doc_ok(context)) collection_write(collection, BSON_NONE, document, false);
        write->effect.upserted_id = bson_get(document, "_id");
        return;
    }
    struct bson query = argument(write, collection, FILTER);
    struct collection_change change = {.many = write->many, .upsert = (write->privileges & MAY_INSERT) != 0};
    if (write->privileges & MAY_UPDATE) change.update = argument(write, collection, UPDATE);
    if (!doc_expect(context, query, BSON_DOCUMENT, "the filter") || !doc_ok(context)) return;
    if (change_with_doubles(write, collection, query, change)) return;
    change.filter = filter_parse(context, query);
    write->effect = collection_change(collection, &change);
}

static enum status run_attempts(struct document_write *write)
{
    struct sql_txn *txn = write->call->txn;
    const uint32_t tables[] = {txn->database->table, write->table};
    uint64_t savepoint = txn_savepoint(txn->data);
    enum status st = txn_snapshot(txn->data, tables, ARRAY_COUNT(tables), &txn->data_error); /* the caller's */
    struct txn_suspension caller = txn_suspend_statement(txn->data);
    for (unsigned attempts = 1; st == ST_OK; attempts++) {
        arena_deinit(&write->context.arena);
        write->context = (struct doc_context){.arena.budget = model_budget(write->call),
                                              .session = txn->data,
                                              .budget = sql_txn_budget(txn),
                                              .now_ms = data_wall_ms(data_of(txn->data))};
        txn_statement(txn->data);
        st = txn_snapshot(txn->data, tables, ARRAY_COUNT(tables), &txn->data_error);
        if (st != ST_OK) break;
        attempt(write);
        st = doc_status(&write->context, &txn->data_error);
        if (st != ST_CONFLICT || txn->settings->isolation != SQL_READ_COMMITTED || attempts == ATTEMPTS_MAX) break;
        txn_rollback_to(txn->data, savepoint);
        st = ST_OK;
    }
    txn_resume_statement(txn->data, caller);
    return st;
}

static const char *sqlstate_of(enum doc_code code)
{
    switch (code) {
    case DOC_DUPLICATE_KEY: return "23505";
    case DOC_VALIDATION_FAILURE: return "23514";
    case DOC_TOO_LARGE: return "54000";
    case DOC_MEMORY_EXCEEDED: return "53200";
    default: return "22023";
    }
}

static bool write_documents(struct model_call *call, unsigned privileges, bool many, size_t format_position)
{
    struct sql_txn *txn = call->txn;
    if (call->args[DATABASE].n > NAMESPACE_BYTES_MAX || call->args[COLLECTION].n > NAMESPACE_BYTES_MAX)
        return sql_fail(call->err, "22023", "the name of the database or of the collection is too long");
    struct document_write write = {call, privileges, many,
                                   .database = arena_string(call->context.arena, value_view(call->args[DATABASE])),
                                   .name = arena_string(call->context.arena, value_view(call->args[COLLECTION]))};
    if (!read_format(&write, privileges & MAY_UPDATE ? UPDATE : DOCUMENT, format_position)) return false;
    enum status st = data_authorize(txn->data, collections_of(write.database), privileges, &txn->data_error);
    if (st == ST_OK) st = data_internal_table(txn->data, DOCUMENT_TABLE, &write.table, &txn->data_error);
    if (st == ST_OK) st = run_attempts(&write);
    bool ok = doc_ok(&write.context) || write.context.status != ST_OK
                  ? model_ok(call, st)
                  : sql_fail(call->err, sqlstate_of(write.context.code), "collection \"%s.%s\": %s", write.database,
                             write.name, write.context.message);
    call->result = value_int((int64_t)write.effect.matched + (write.effect.upserted_id.type != BSON_MISSING));
    if (ok && privileges == MAY_INSERT)
        ok = write.form != EXTENDED_NONE
                 ? extended_json_format(&call->context, write.effect.upserted_id, write.form, &call->result)
                 : document_to_text(&call->context, write.effect.upserted_id, &call->result);
    if (ok) call->result = value_copy(call->context.arena, call->result);
    arena_deinit(&write.context.arena);
    return ok;
}

bool model_insert_document(struct model_call *call) { return write_documents(call, MAY_INSERT, false, DOCUMENT + 1); }

bool model_update_document(struct model_call *call)
{
    enum { UPSERT = UPDATE + 1, MANY };
    return write_documents(call, MAY_READ | MAY_UPDATE | (model_flag(call, UPSERT) ? MAY_INSERT : 0u),
                           model_flag(call, MANY), MANY + 1);
}

bool model_delete_document(struct model_call *call)
{
    enum { MANY = FILTER + 1 };
    return write_documents(call, MAY_READ | MAY_DELETE, model_flag(call, MANY), MANY + 1);
}

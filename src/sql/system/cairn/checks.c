/* checks.c - the functions behind `cairn check`: cairn.check_table, cairn.collections and cairn.check_collection;
 * and cairn.collection_size.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/access.h"
#include "data/access/database_grants.h"
#include "document/collection.h"
#include "scalar/func/support.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "sql/storage/constraints/check.h"
#include "sql/storage/storage.h"
#include "sql/system/system_internal.h"

enum { OBJECT, PROBLEM, COUNT_FOUND, EXAMPLE, REMEDY, FINDING_COLUMNS };

const struct function_column finding_columns[] = {
    [OBJECT] = {"object", TYPE_TEXT},   [PROBLEM] = {"problem", TYPE_TEXT}, [COUNT_FOUND] = {"count", TYPE_INT8},
    [EXAMPLE] = {"example", TYPE_TEXT}, [REMEDY] = {"remedy", TYPE_TEXT},   [FINDING_COLUMNS] = {0},
};
const struct function_column collection_columns[] = {{"database", TYPE_TEXT}, {"name", TYPE_TEXT}, {0}};
const struct function_column collection_size_columns[] = {
    {"documents", TYPE_INT8}, {"bytes", TYPE_INT8}, {"index_bytes", TYPE_INT8}, {0}};

struct report {
    struct findings findings;
    const char **remedies; /* for each finding: a statement, or NULL if only a change of the rows helps */
};

static struct report *report_new(struct call *call, struct set_state *state)
{
    struct report *report = state->data = ARENA_NEW(call->state_arena, struct report);
    report->findings.arena = call->state_arena;
    return report;
}

static struct value text_or_null(const char *text) { return text != NULL ? value_string(text) : value_null(); }

static bool next_finding(struct set_state *state, struct value *row)
{
    const struct report *report = state->data;
    if ((size_t)state->position == report->findings.count) return end_of_set(state);
    const struct check_finding *finding = &report->findings.items[state->position];
    row[OBJECT] = text_or_null(finding->object);
    row[PROBLEM] = value_string(problem_name(finding->problem));
    row[COUNT_FOUND] = finding->count != 0 ? value_int((int64_t)finding->count) : value_null();
    row[EXAMPLE] = text_or_null(finding->example);
    row[REMEDY] = text_or_null(report->remedies[state->position++]);
    return true;
}

/* ---- tables ---- */

static const char *table_remedy(struct sql_context *context, const struct relation *table,
                                const struct check_finding *finding)
{
    if (finding->problem == PROBLEM_WRONG_VALUES) { /* an update computes a generated column again */
        const char *name = qualified_name(context, table->namespace_oid, table->name);
        return arena_printf(context->arena, "UPDATE %s SET %s = DEFAULT", name, quoted_name(context, finding->object));
    }
    if (!finding->of_index || finding->problem == PROBLEM_NOT_COMPUTABLE) return NULL;
    const struct index *index = table->indexes;
    while (strcmp(index->name, finding->object) != 0) index++;
    return arena_printf(context->arena, "%s INDEX CONCURRENTLY %s", index_is_replacement(index) ? "DROP" : "REINDEX",
                        qualified_name(context, table->namespace_oid, index->name));
}

bool check_table_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->data != NULL) return next_finding(state, row);
    struct sql_context context = *call->context;
    struct sql_txn *txn = context.txn;
    const struct relation *table = schema_object(&txn->names, (uint32_t)args[0].i);
    if (!privileges_check_database(txn, MAY_ADMINISTER, context.error)) return false;
    if (table == NULL) return sql_fail(context.error, "42P01", "there is no table with OID %u", (uint32_t)args[0].i);
    if (table->kind != OBJECT_TABLE) return sql_fail(context.error, "42809", "\"%s\" is not a table", table->name);
    if (txn->settings->level.kind != LEVEL_STRONG) /* rows and entries would be read at different moments */
        return sql_fail(context.error, "55000", "cairn.check_table needs cairn.consistency = 'strong'");
    struct report *report = report_new(call, state);
    if (!storage_check_table(txn, table, &report->findings, context.error)) return false;
    context.arena = call->state_arena;
    report->remedies = ARENA_ARRAY(context.arena, const char *, report->findings.count);
    for (size_t i = 0; i < report->findings.count; i++)
        report->remedies[i] = table_remedy(&context, table, &report->findings.items[i]);
    return next_finding(state, row);
}

/* ---- collections: each call has a transaction of its own ---- */

struct document_call {
    struct doc_context context;
    struct sql_txn *txn;
    uint32_t table;
    const char *database, *name;
    struct findings *findings;
    struct arena *arena;
    struct value *names; /* pairs of a database and a collection */
    size_t name_count;
    struct value *sizes; /* a row of collection_size_columns */
};

static enum status may_administer(struct sql_txn *txn, const char *database, struct error *err)
{
    return data_authorize(txn->data, collections_of(database), MAY_ADMINISTER, err);
}

/* ST_NOT_FOUND if no collection was ever made. */
static enum status run_on_documents(struct document_call *call,
                                    enum status (*body)(struct data_session *, void *, struct error *))
{
    struct sql_txn *txn = call->txn;
    call->context = (struct doc_context){.session = data_session_fork(txn->data), .caller = txn->data};
    enum status st = data_internal_table_open(txn->data, DOCUMENT_TABLE, &call->table, &txn->data_error);
    if (st == ST_OK) st = txn_run(call->context.session, TXN_REPEATABLE_READ, body, call, &txn->data_error);
    data_session_close(call->context.session);
    arena_deinit(&call->context.arena);
    return st;
}

static bool run_on_collection(struct document_call *call,
                              enum status (*body)(struct data_session *, void *, struct error *),
                              struct sql_error *error)
{
    struct sql_txn *txn = call->txn;
    enum status st = may_administer(txn, call->database, &txn->data_error);
    if (st == ST_OK) st = run_on_documents(call, body);
    if (st == ST_NOT_FOUND)
        return sql_fail(error, "42P01", "collection \"%s.%s\" does not exist", call->database, call->name);
    if (st == ST_DENIED) return sql_fail(error, "42501", "permission denied: %s", txn->data_error.text);
    if (st == ST_INVALID) return sql_fail(error, "22023", "%s", txn->data_error.text);
    return sql_txn_ok(txn, st, error);
}

static enum status list_collections(struct data_session *data, void *ctx, struct error *err)
{
    struct document_call *call = ctx;
    doc_clear_error(&call->context);
    struct doc_list all = collection_list(&call->context, call->table, NULL);
    call->names = ARENA_ARRAY(call->arena, struct value, 2 * all.count);
    call->name_count = 0;
    for (size_t i = 0; i < all.count; i++) {
        const char *database = bson_text(bson_get(all.entries[i].value, "database"));
        const char *name = bson_text(bson_get(all.entries[i].value, "name"));
        struct error refusal;
        if (may_administer(call->txn, database, &refusal) != ST_OK) continue;
        call->names[call->name_count++] = value_string(arena_strdup(call->arena, database));
        call->names[call->name_count++] = value_string(arena_strdup(call->arena, name));
    }
    return doc_status(&call->context, err);
}

static enum status list_at_snapshot(struct document_call *call)
{
    struct sql_txn *txn = call->txn;
    enum status st = data_authorize(txn->data, (struct access_object){ON_CLUSTER}, 0, &txn->data_error);
    if (st == ST_OK) st = data_internal_table_open(txn->data, DOCUMENT_TABLE, &call->table, &txn->data_error);
    if (st != ST_OK) return st;
    call->context = (struct doc_context){.session = model_session_open(&txn->runtime), .caller = txn->data};
    st = list_collections(call->context.session, call, &txn->data_error);
    data_session_close(call->context.session);
    arena_deinit(&call->context.arena);
    return st;
}

bool collections_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct document_call *listing = state->data;
    if (listing == NULL) {
        listing = state->data = ARENA_NEW(call->state_arena, struct document_call);
        *listing = (struct document_call){.txn = call->context->txn, .arena = call->state_arena};
        enum status st = list_at_snapshot(listing);
        if (st != ST_NOT_FOUND && !sql_txn_ok(listing->txn, st, call->context->error)) return false;
    }
    if ((size_t)state->position >= listing->name_count) return end_of_set(state);
    row[0] = listing->names[state->position++];
    row[1] = listing->names[state->position++];
    return true;
}

static enum status check_collection(struct data_session *data, void *ctx, struct error *err)
{
    struct document_call *call = ctx;
    doc_clear_error(&call->context);
    *call->findings = (struct findings){call->findings->arena};
    struct collection *collection = collection_open(&call->context, call->table, call->database, call->name, false);
    if (doc_ok(&call->context) && !collection->exists) return ST_NOT_FOUND;
    collection_check(collection, call->findings);
    return doc_status(&call->context, err);
}

/* For mongosh. */
static const char *reindex_command(struct arena *arena, const char *database, const char *name)
{
    struct buf text = {0};
    buf_printf(&text, "db.getSiblingDB(\"%s\").runCommand({reIndex: \"", database); /* which has no quote */
    for (const char *c = name; *c != 0; c++) {
        if (*c == '"' || *c == '\\' || (uint8_t)*c < ' ') buf_printf(&text, "\\u%04x", (unsigned)*c);
        else buf_put_u8(&text, (uint8_t)*c);
    }
    buf_put_text(&text, "\"})");
    const char *command = arena_string(arena, buf_view(&text));
    buf_deinit(&text);
    return command;
}

bool check_collection_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->data != NULL) return next_finding(state, row);
    struct sql_txn *txn = call->context->txn;
    struct report *report = report_new(call, state);
    struct document_call check = {.txn = txn,
                                  .database = arena_string(call->state_arena, value_view(args[0])),
                                  .name = arena_string(call->state_arena, value_view(args[1])),
                                  .findings = &report->findings};
    if (!run_on_collection(&check, check_collection, call->context->error)) return false;
    report->remedies = ARENA_ARRAY(call->state_arena, const char *, report->findings.count);
    for (size_t i = 0; i < report->findings.count; i++) {
        const struct check_finding *finding = &report->findings.items[i];
        if (finding->of_index && finding->problem != PROBLEM_NOT_COMPUTABLE)
            report->remedies[i] = reindex_command(call->state_arena, check.database, check.name);
    }
    return next_finding(state, row);
}

static enum status estimate_collection(struct data_session *data, void *ctx, struct error *err)
{
    struct document_call *call = ctx;
    doc_clear_error(&call->context);
    struct collection *collection = collection_open(&call->context, call->table, call->database, call->name, false);
    if (doc_ok(&call->context) && !collection->exists) return ST_NOT_FOUND;
    struct range_size documents = {0};
    uint64_t index_bytes = 0;
    for (size_t i = 0; i < collection->index_count && !collection->is_view; i++) {
        struct range_size size = collection_estimate(collection, i);
        if (i == 0) documents = size;
        index_bytes += size.key_bytes + (i != 0 ? size.value_bytes : 0);
    }
    const uint64_t sizes[] = {documents.count, documents.value_bytes, index_bytes};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++)
        call->sizes[i] = collection->is_view ? value_null() : value_int((int64_t)sizes[i]);
    return doc_status(&call->context, err);
}

bool collection_size_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->position++ != 0) return end_of_set(state);
    struct document_call estimate = {.txn = call->context->txn,
                                     .database = arena_string(call->state_arena, value_view(args[0])),
                                     .name = arena_string(call->state_arena, value_view(args[1])),
                                     .sizes = row};
    return run_on_collection(&estimate, estimate_collection, call->context->error);
}

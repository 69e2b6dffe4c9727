/* documents.c - cairn.documents(database, collection, filter, format): the documents of a collection as rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Documents are read in pages, at the snapshot of the SQL transaction. */
#include "sql/system/cairn/documents.h"

#include "data/access/access.h"
#include "data/access/database_grants.h"
#include "data/clock.h"
#include "document/collection.h"
#include "document/text_ids.h"
#include "document/value/extended_json.h"
#include "document/value/json.h"
#include "scalar/func/support.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

enum { PAGE_BYTES = 1 << 20 };
enum { ID, DOCUMENT, COLUMN_COUNT };
enum { FILTER = 2, FORMAT }; /* arguments */

struct reading {
    uint8_t *page; /* documents, one after the other */
    size_t capacity, size, next;
    struct bson last;        /* the document before `next` */
    struct bytes candidates; /* of struct scan_place */
    bool has_more;
    uint64_t collection_id; /* of its index on _id; 0 before the first page */
};

struct page_read {
    struct doc_context context;
    struct buf documents;
    uint32_t table;
    const char *database, *name;
    struct bson query;
    bool names_text_ids; /* the query came as jsonb */
    struct scan_place from, reached;
    uint64_t expected_id, collection_id; /* as in struct reading */
};

static bool add_to_page(void *documents, struct bson document)
{
    buf_put_bytes(documents, document.data);
    return ((struct buf *)documents)->n < PAGE_BYTES;
}

static enum status scan_page(struct data_session *data, void *ctx, struct error *err)
{
    struct page_read *read = ctx;
    struct doc_context *context = &read->context;
    doc_clear_error(context);
    buf_clear(&read->documents);
    const struct filter *filter = filter_parse(context, read->query);
    struct collection *collection = collection_open(context, read->table, read->database, read->name, false);
    struct bson query = read->names_text_ids ? text_ids_resolve(collection, read->query) : read->query;
    if (query.data.p != read->query.data.p) filter = filter_parse(context, query);
    if (doc_ok(context) && !collection->exists) return ST_NOT_FOUND;
    read->collection_id = collection->indexes[0].id;
    if (read->expected_id != 0 && read->expected_id != read->collection_id)
        doc_fail(context, DOC_CURSOR_NOT_FOUND, "the collection was replaced while it was being read");
    read->reached = read->from;
    collection_scan(collection, filter, &read->reached, add_to_page, &read->documents);
    return doc_status(context, err);
}

/* A collection belongs to a database of its own, so the caller needs the grant itself, also through a view. */
static enum status check_and_scan(struct sql_txn *txn, struct page_read *read, struct error *err)
{
    enum status st = data_authorize(txn->data, collections_of(read->database), MAY_READ, err);
    if (st == ST_OK) st = data_internal_table(txn->data, DOCUMENT_TABLE, &read->table, err);
    if (st != ST_OK) return st;
    if (read->context.session == txn->data) return scan_page(txn->data, read, err);
    return txn_run(read->context.session, TXN_REPEATABLE_READ, scan_page, read, err);
}

/* With a format, the filter may have any type, and its text is read. Errors of the filter itself stay in the context. */
static bool read_filter(struct call *call, const struct value *args, struct page_read *read)
{
    struct doc_context *context = &read->context;
    struct buf text = {0};
    read->names_text_ids = call->argument_count == FORMAT;
    if (read->names_text_ids) {
        struct bytes node = value_view(args[FILTER]);
        read->query = filter_with_doubles(context, filter_from_jsonb(context, node), node);
    }
    if (call->argument_count <= FORMAT) return true;
    bool ok = value_to_text(call->context, call->argument_types[FILTER], args[FILTER], &text);
    if (ok) read->query = extended_json_parse(context, buf_view(&text), true);
    buf_deinit(&text);
    return ok;
}

static bool read_page(struct call *call, const struct value *args, struct reading *reading)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *error = call->context->error;
    struct data *data = data_of(txn->data);
    struct bytes database = value_view(args[0]);
    if (!branch_resolve(&txn->runtime, BRANCH_DOCUMENTS, BRANCH_READS, &database, error)) return false;
    struct page_read read = {.context = {.session = txn->data,
                                         .caller = txn->data,
                                         .budget = sql_txn_budget(txn),
                                         .now_ms = data_wall_ms(data)},
                             .database = arena_string(call->context->arena, database),
                             .name = arena_string(call->context->arena, value_view(args[1])),
                             .from = {bson_get(reading->last, "_id"), reading->candidates},
                             .expected_id = reading->collection_id};
    bool has_filter = read_filter(call, args, &read);
    enum status st = has_filter ? doc_status(&read.context, &txn->data_error) : ST_INVALID;
    if (st == ST_OK) st = check_and_scan(txn, &read, &txn->data_error);
    if (st == ST_OK) {
        if (read.documents.n > reading->capacity) {
            reading->capacity = MAX(read.documents.n, 2 * reading->capacity);
            reading->page = arena_alloc(call->state_arena, reading->capacity);
        }
        if (read.documents.n != 0) memcpy(reading->page, read.documents.p, read.documents.n);
        struct bytes candidates = read.reached.candidates;
        if (read.reached.has_new_candidates) candidates.p = arena_copy(call->state_arena, candidates.p, candidates.n);
        *reading = (struct reading){reading->page,
                                    reading->capacity,
                                    read.documents.n,
                                    .candidates = candidates,
                                    .has_more = read.documents.n >= PAGE_BYTES,
                                    .collection_id = read.collection_id};
    }
    arena_deinit(&read.context.arena);
    buf_deinit(&read.documents);
    if (!has_filter) return false;
    if (st == ST_NOT_FOUND)
        return sql_fail(error, "42P01", "collection \"%.*s.%.*s\" does not exist", SHOWN(value_view(args[0])),
                        SHOWN(value_view(args[1])));
    if (st == ST_DENIED) return sql_fail(error, "42501", "permission denied: %s", txn->data_error.text);
    if (st == ST_INVALID) return sql_fail(error, "22023", "%s", txn->data_error.text);
    return sql_txn_ok(txn, st, error);
}

bool documents_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    enum extended_form form = EXTENDED_NONE;
    if (call->argument_count > FORMAT && !extended_form_named(call->context, args[FORMAT], &form)) return false;
    if (state->data == NULL) {
        state->data = ARENA_NEW(call->state_arena, struct reading);
        ((struct reading *)state->data)->has_more = true;
    }
    struct reading *reading = state->data;
    if (reading->next == reading->size && reading->has_more && !read_page(call, args, reading)) return false;
    if (reading->next == reading->size) return end_of_set(state);
    const uint8_t *next = reading->page + reading->next;
    reading->last = (struct bson){BSON_DOCUMENT, bytes_of(next, get_u32(next))};
    reading->next += reading->last.data.n;
    if (form != EXTENDED_NONE)
        return extended_json_format(call->context, bson_get(reading->last, "_id"), form, &row[ID]) &&
               extended_json_format(call->context, reading->last, form, &row[DOCUMENT]);
    return document_to_text(call->context, bson_get(reading->last, "_id"), &row[ID]) &&
           document_to_jsonb(call->context, reading->last, &row[DOCUMENT]);
}

const struct function_column document_columns[] = {
    [ID] = {"id", TYPE_TEXT},
    [DOCUMENT] = {"document", TYPE_JSONB},
    [COLUMN_COUNT] = {0},
};

const struct function_column extended_document_columns[] = {
    [ID] = {"id", TYPE_TEXT},
    [DOCUMENT] = {"document", TYPE_JSON},
    [COLUMN_COUNT] = {0},
};

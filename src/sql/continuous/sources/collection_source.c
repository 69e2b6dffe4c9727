/* collection_source.c - a collection of documents as a leaf of a dataflow.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Writers put a collection's changes into the feed while its descriptor has a feed id. A position is a snapshot, and a hash of that id
 * and of the id under which the documents lay then. So if the collection is replaced, or loses its feed id, all documents are compared. */
#include "base/hash.h"
#include "data/access/database_grants.h"
#include "document/collection_await.h"
#include "document/value/json.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/continuous/operators/dataflow_internal.h"

struct collection_source {
    struct flow_operator base;
    const char *database, *name;
    int id_column; /* any other is the document */
    struct doc_context context;
    uint32_t table;
};

static enum status enable_feed(struct data_session *session, void *ctx, struct error *err)
{
    struct collection_source *source = ctx;
    source->context.session = session;
    doc_clear_error(&source->context);
    struct collection *collection = collection_open(&source->context, source->table, source->database, source->name,
                                                    true);
    if (collection->exists && !collection->is_view) collection_enable_feed(collection);
    return doc_status(&source->context, err);
}

/* In a transaction of its own, so that writers are not held up. Reading the collection is all that the view's owner needs. */
static bool follow_collection(struct collection_source *source)
{
    struct sql_txn *txn = source->base.flow->state.txn;
    struct data_session *session = data_session_open(data_of(txn->data), PRINCIPAL_NODE);
    enum status st = txn_run(session, TXN_REPEATABLE_READ, enable_feed, source, &txn->data_error);
    data_see(txn->data, data_token(session));
    data_session_close(session);
    return sql_txn_ok(txn, st, source->base.flow->state.err);
}

static bool find_table(struct collection_source *source)
{
    struct sql_txn *txn = source->base.flow->state.txn;
    return sql_txn_ok(txn, data_internal_table(txn->data, DOCUMENT_TABLE, &source->table, &txn->data_error),
                      source->base.flow->state.err);
}

static bool prepare_collection(struct flow_operator *op, struct feed_parts *parts)
{
    struct collection_source *source = (struct collection_source *)op;
    if (!find_table(source) || (flow_position(op)->minor == 0 && !follow_collection(source))) return false;
    feed_parts_add(parts, &op->flow->arena, (struct feed_part){.table = source->table});
    return true;
}

static bool make_image(void *ctx, const struct feed_part *part, struct bytes stored, struct arena *scratch,
                       struct row_image *out)
{
    const struct collection_source *source = ctx;
    const struct flow_operator *op = &source->base;
    struct sql_context context = flow_context(op->flow, scratch);
    struct bson document = {BSON_DOCUMENT, stored};
    for (size_t c = 0; c < op->row_columns.count; c++) {
        int id = op->row_columns.ids[c];
        struct value value;
        if (!(id == source->id_column ? document_to_text(&context, bson_get(document, "_id"), &value)
                                      : document_to_jsonb(&context, document, &value)))
            return false;
        value_encode(flow_type(op->flow, id), value, out->bytes);
    }
    return true;
}

static bool read_collection(struct flow_operator *op)
{
    struct collection_source *source = (struct collection_source *)op;
    struct dataflow *flow = op->flow;
    struct sql_txn *txn = flow->state.txn;
    struct position *position = flow_position(op);
    if (!find_table(source)) return false;
    source->context.session = txn->data;
    struct collection *collection = collection_open(&source->context, source->table, source->database, source->name,
                                                    false);
    if (!sql_txn_ok(txn, doc_status(&source->context, &txn->data_error), flow->state.err)) return false;
    if (!collection->exists)
        return sql_fail(flow->state.err, "42P01", "collection \"%s.%s\" does not exist", source->database,
                        source->name);
    if (collection->is_view)
        return sql_fail(flow->state.err, "0A000", "a continuous view can't have \"%s.%s\" as a source: it is a view",
                        source->database, source->name);
    uint64_t mark = collection->feed_id != 0 ? hash_u64(collection->indexes[0].id ^ collection->feed_id) | 1 : 0;
    struct feed_part part = {position->major == 0                   ? PART_NEW
                             : mark != 0 && position->minor == mark ? PART_CHANGED
                                                                    : PART_WHOLE,
                             source->table, collection_documents_prefix(collection)};
    struct row_feed feed = {&flow->state,    op->number, &part,           1, position->major, make_image,
                            flow_emit_image, source,     flow_sharing(op)};
    if (!row_feed_read(&feed)) return false;
    *position = (struct position){txn_snapshot_time(txn->data), mark};
    if (mark == 0) wakeup_poll(flow->state.wakeup);
    if (wakeup_may_rest(flow->state.wakeup))
        collection_await_descriptor(collection, position->major, flow->state.wakeup);
    return flow_emit_rest(op);
}

static void close_collection(struct flow_operator *op)
{
    arena_deinit(&((struct collection_source *)op)->context.arena);
}

/* A collection belongs to a database of its own, so the user needs the grant itself. */
struct flow_operator *flow_collection(struct dataflow *flow, const char *database, const char *name,
                                      struct column_list columns, int id_column)
{
    static const struct flow_class class = {
        .finish = read_collection, .deinit = close_collection, .prepare = prepare_collection};
    struct collection_source *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    struct error refusal;
    source->base.row_columns = columns;
    source->base.place = FLOW_IN_ALL_TASKS;
    if (!branch_resolve_text(&flow->state.txn->runtime, BRANCH_DOCUMENTS, BRANCH_READS, &database, flow->state.err))
        return NULL;
    source->database = database;
    source->name = name;
    source->id_column = id_column;
    if (!collection_name_is_valid(database, name)) {
        sql_error_set(flow->state.err, "22023", "\"%.100s.%.100s\" is no name of a collection", database, name);
        return NULL;
    }
    enum status st = data_authorize(flow->state.txn->data, collections_of(database), MAY_READ, &refusal);
    if (st == ST_OK) return &source->base;
    sql_error_set(flow->state.err, st == ST_DENIED ? "42501" : "57P03", "permission denied: %s", refusal.text);
    return NULL;
}

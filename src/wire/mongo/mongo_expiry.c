/* mongo_expiry.c - deletes what has expired: documents by their TTL indexes, and the records of sessions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first node that is up does it. If two nodes both think that they are first, their transactions merely conflict. */
#include "base/diag.h"
#include "data/transfer.h"
#include "env/clock_guard.h"
#include "query/document/record.h"
#include "session/gate/gate.h"
#include "wire/mongo/mongo_internal.h"

enum { DELETE_BATCH = 1000, BATCHES_IN_TURN = 20 /* then other collections have theirs */ };
#define PASS_NS          (5 * NS_PER_S)
#define RECORDS_EVERY_NS (300 * NS_PER_S)

struct expiry {
    struct doc_context *context;
    uint32_t table;
    size_t limit; /* of documents in a batch */
    bool has_more;
    struct bson descriptor;   /* of the collection */
    struct bytes place, next; /* among the records */
};

static enum status expire_documents(struct data_session *session, void *ctx, struct error *err)
{
    struct expiry *expiry = ctx;
    struct doc_context *context = expiry->context;
    doc_clear_error(context);
    struct collection *collection = collection_open(context, expiry->table,
                                                    bson_text(bson_get(expiry->descriptor, "database")),
                                                    bson_text(bson_get(expiry->descriptor, "name")), true);
    expiry->has_more = collection_expire(collection, expiry->limit);
    return doc_status(context, err);
}

static enum status expire_records(struct data_session *session, void *ctx, struct error *err)
{
    struct expiry *expiry = ctx;
    doc_clear_error(expiry->context);
    expiry->next = expiry->place;
    expiry->has_more = record_expire_some(expiry->context, expiry->table, &expiry->next);
    return doc_status(expiry->context, err);
}

static bool run_batch(struct expiry *expiry, enum status (*body)(struct data_session *, void *, struct error *))
{
    struct error err;
    enum status st = txn_run(expiry->context->session, TXN_REPEATABLE_READ, body, expiry, &err);
    if (st != ST_OK && st != ST_STOPPED) diag(DIAG_DEBUG, "documents.not_expired why=\"%s\"", err.text);
    return st == ST_OK && expiry->has_more;
}

static bool has_ttl_index(struct bson descriptor)
{
    for (struct bson_field index = bson_fields(bson_get(descriptor, "indexes")); bson_next(&index);)
        if (doc_path_get(index.value, "definition.expireAfterSeconds").type != BSON_MISSING) return true;
    return false;
}

/* Returns whether expired documents are left. */
static bool run_pass(struct doc_context *context, uint32_t table, bool with_records)
{
    struct doc_list all = collection_list(context, table, NULL);
    struct expiry expiry = {context, table};
    bool is_behind = false;
    for (size_t i = 0; i < all.count; i++) {
        expiry.descriptor = all.entries[i].value;
        expiry.limit = DELETE_BATCH;
        bool has_more = has_ttl_index(expiry.descriptor);
        for (size_t batch = 0; has_more && batch < BATCHES_IN_TURN; batch++) {
            struct arena_mark mark = arena_mark(&context->arena);
            has_more = run_batch(&expiry, expire_documents);
            if (context->code == DOC_MEMORY_EXCEEDED && expiry.limit >= 8) {
                expiry.limit /= 8;
                has_more = true;
            }
            arena_release(&context->arena, mark);
        }
        is_behind |= has_more;
    }
    while (with_records && run_batch(&expiry, expire_records)) expiry.place = expiry.next;
    return is_behind;
}

void mongo_expire(void *data)
{
    struct data_session *session = data_session_open(data);
    struct env *env = env_loop_env(data_loop(data));
    uint64_t records_due_ns = 0;
    struct error err;
    uint32_t table = 0;
    for (bool is_behind = false; data_sleep(session, is_behind ? NS_PER_MS : PASS_NS, &err) == ST_OK;) {
        is_behind = false;
        if (data_internal_table_find(data, DOCUMENT_TABLE, &table) != ST_OK || !mongo_is_first(data)) continue;
        if (gate_clock(data_gate(data))->fenced) continue;
        if (data_is_being_restored(data)) continue; /* a document's index entries may be yet to come */
        struct doc_context context = {.session = session, .now_ms = clock_guard_wall_ms(gate_clock(data_gate(data)))};
        bool with_records = env_now_ns(env) >= records_due_ns;
        if (with_records) records_due_ns = env_now_ns(env) + RECORDS_EVERY_NS;
        is_behind = run_pass(&context, table, with_records);
        arena_deinit(&context.arena);
    }
    data_session_close(session);
}

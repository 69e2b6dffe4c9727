/* copy.c - copies a collection's documents, in the order of _id and over several connections.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The position is recorded after each batch of the source. A resumed copy therefore meets documents that it has inserted, and
 * leaves them as they are: the change stream begins before they were read. */
#include <pthread.h>

#include "cli/import/mongo/mover_internal.h"

enum { INSERT_DOCUMENTS = 1000, INSERT_BYTES = 1 << 20 };

/* One insert, on a thread of its own. */
struct insert {
    struct driver_connection *connection; /* NULL: none is running */
    pthread_t thread;
    const char *database;
    struct bytes command, reply;
    enum status status;
    struct error err;
};

/* The source may hold documents that its validator would refuse now. */
struct bson mover_insertion(struct mover *m, const struct moved *collection, struct doc_list documents)
{
    return DOC(m, {"insert", TEXT(m, collection->name)}, {"ordered", bson_bool(false)},
               {"bypassDocumentValidation", bson_bool(true)}, {"bypassEmptyTsReplacement", bson_bool(true)},
               {"documents", doc_array_of(&m->context, documents)});
}

static void *run_insert(void *ctx)
{
    struct insert *insert = ctx;
    insert->status = driver_call(insert->connection, insert->database, insert->command, &insert->reply, &insert->err);
    return NULL;
}

static bool start_insert(struct mover *m, size_t writer, const struct moved *collection, struct doc_list documents,
                         struct insert *out)
{
    if (m->writers[writer] == NULL && !mover_connect(m, IN_CAIRN, &m->writers[writer])) return false;
    *out = (struct insert){m->writers[writer], .database = collection->databases[IN_CAIRN],
                           .command = mover_insertion(m, collection, documents).data};
    if (pthread_create(&out->thread, NULL, run_insert, out) == 0) return true;
    out->connection = NULL;
    return import_retry(m->run, "a thread can't be started");
}

static bool await_insert(struct mover *m, struct insert *insert)
{
    if (insert->connection == NULL) return true;
    pthread_join(insert->thread, NULL);
    insert->connection = NULL;
    if (insert->status != ST_OK) return import_retry(m->run, "Cairn: %s", insert->err.text);
    return mover_check_reply(m, IN_CAIRN, (struct bson){BSON_DOCUMENT, insert->reply}, DOC_DUPLICATE_KEY);
}

static bool insert_all(struct mover *m, const struct moved *collection, struct doc_list documents, size_t writers)
{
    struct insert inserts[WRITERS] = {0};
    bool ok = true;
    for (size_t at = 0, writer = 0; ok && at < documents.count; writer = (writer + 1) % writers) {
        struct doc_list some = {documents.entries + at, 0};
        for (size_t bytes = 0; at < documents.count && some.count < INSERT_DOCUMENTS && bytes < INSERT_BYTES;
             some.count++)
            bytes += documents.entries[at++].value.data.n;
        ok = await_insert(m, &inserts[writer]) && start_insert(m, writer, collection, some, &inserts[writer]);
    }
    for (size_t i = 0; i < writers; i++) ok = await_insert(m, &inserts[i]) && ok;
    return ok;
}

/* Unlike the query operator, the expression $gt compares values of different types. */
static struct bson scan_after(struct mover *m, struct bson last_id)
{
    struct bson order = DOC(m, {"_id", NUMBER(m, 1)});
    if (last_id.type == BSON_MISSING) return DOC(m, {"sort", order});
    struct doc_builder operands = doc_begin(&m->context, BSON_ARRAY);
    doc_put_text(&operands, "", "$_id");
    doc_put(&operands, "", DOC(m, {"$literal", last_id}));
    return DOC(m, {"sort", order}, {"filter", DOC(m, {"$expr", DOC(m, {"$gt", doc_end(&operands)})})});
}

bool mover_copy(struct mover *m, const struct moved *collection, struct copy_record record)
{
    ASSERT(record.stage == COPY_BEGUN);
    if (!mover_ask_time(m)) return false; /* so that the scan sees the collection that was listed */
    bool is_capped = is_of_capped(record.options), resumes = record.last_id.type != BSON_MISSING;
    struct batches batches = mover_find(m, AT_SOURCE, collection,
                                        is_capped ? BSON_EMPTY : scan_after(m, record.last_id));
    uint64_t copied = 0;
    char number[32];
    while (mover_next(&batches)) {
        struct doc_list documents = mover_without_skipped(m, batches.documents);
        if (documents.count == 0) continue;
        record.last_id = bson_get(documents.entries[documents.count - 1].value, "_id");
        if (!insert_all(m, collection, documents, is_capped ? 1 : WRITERS) ||
            !mover_write_record(m, collection, &record))
            return false;
        copied += documents.count;
        m->run->has_worked |= !is_capped;
        if (import_progress_is_due(m->run))
            say("copying: %s, %s documents", collection->full_name, cli_thousands(copied, number));
    }
    if (!batches.is_complete ||
        !mover_write_record(m, collection, &(struct copy_record){COPY_DONE, record.uuid, record.options}))
        return false;
    say("copied: %s, %s %sdocument%s", collection->full_name, cli_thousands(copied, number), resumes ? "more " : "",
        copied == 1 ? "" : "s");
    return true;
}

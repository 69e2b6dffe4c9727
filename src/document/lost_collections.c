/* lost_collections.c - collections that were dropped or replaced, and whose documents are still in the history.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The old ids of a collection's indexes are garbage. So it returns under new ones: each index is copied from the history by a bulk
 * load, and one commit publishes them all. A bulk load writes no versions, so if change streams are on, that commit writes the documents itself. */
#include "document/lost_collections.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "data/access/database_grants.h"
#include "document/change_stream.h"
#include "document/collection_copy.h"
#include "document/collection_internal.h"

static struct bytes record_key(struct doc_context *context, uint64_t id)
{
    uint8_t bytes[8];
    put_be64(bytes, id);
    return stored_key_join(context, LOST_COLLECTION_PREFIX, bytes_of(bytes, sizeof bytes));
}

void lost_collection_note(struct collection *collection, const char *command)
{
    struct doc_context *context = collection->context;
    struct error err;
    if (!collection->exists) return;
    struct doc_builder record = doc_begin(context, BSON_DOCUMENT);
    doc_put_text(&record, "database", collection->database);
    doc_put_text(&record, "name", collection->name);
    doc_put_text(&record, "command", command);
    struct bytes key = record_key(context, collection->indexes[0].id), value = doc_end(&record).data;
    if (doc_ok(context))
        doc_check_status(context, data_put(context->session, collection->table, key, value, &err), &err);
}

/* ---- the past ---- */

/* NULL after an error, which is ST_TOO_OLD if the history lacks the collection. Call close_past in any case. */
static struct collection *open_past(const struct doc_context *present, uint32_t table,
                                    const struct lost_collection *lost, struct doc_context *past)
{
    struct error err;
    *past = (struct doc_context){.session = data_session_fork(present->session), .caller = present->caller};
    data_see(past->session, lost->at);
    txn_begin(past->session, (struct txn_options){.as_of = lost->at - 1});
    struct collection *then = collection_open(past, table, lost->database, lost->name, false);
    if (doc_ok(past) && (!then->exists || then->indexes[0].id != lost->id)) /* its record came with a restore */
        doc_check_status(past, error_set(&err, ST_TOO_OLD, "the collection's history is gone"), &err);
    return doc_ok(past) ? then : NULL;
}

/* Passes an error of the past on to the present. */
static void close_past(struct doc_context *past, struct doc_context *present)
{
    struct error err;
    doc_check_status(present, doc_status(past, &err), &err);
    data_session_close(past->session);
    arena_deinit(&past->arena);
}

static bool is_beyond_history(struct doc_context *context, uint32_t table, const struct lost_collection *lost)
{
    struct doc_context past;
    bool is_gone = open_past(context, table, lost, &past) == NULL && past.status == ST_TOO_OLD;
    if (is_gone) doc_clear_error(&past);
    close_past(&past, context);
    return is_gone;
}

/* ---- the list ---- */

struct listing {
    struct doc_context *context;
    struct buf *out;
};

static bool add_record(void *ctx, const struct data_row *row)
{
    struct listing *listing = ctx;
    struct bson record = doc_copy(listing->context, (struct bson){BSON_DOCUMENT, row->value});
    struct lost_collection lost = {get_be64(row->key.p + LOST_COLLECTION_PREFIX.n),
                                   bson_text(bson_get(record, "database")), bson_text(bson_get(record, "name")),
                                   bson_text(bson_get(record, "command")), row->version};
    buf_put(listing->out, &lost, sizeof lost);
    return true;
}

static int newest_first(const void *x, const void *y)
{
    const struct lost_collection *a = x, *b = y;
    return a->at != b->at ? (a->at < b->at) - (a->at > b->at) : strcmp(a->name, b->name);
}

static size_t read_records(struct doc_context *context, uint32_t table, struct buf *out)
{
    stored_each(context, table, (struct data_range){LOST_COLLECTION_PREFIX, BYTES_LIT("v")}, DATA_LATEST, add_record,
                &(struct listing){context, out});
    size_t count = BUF_COUNT(*out, struct lost_collection);
    if (count != 0) qsort(out->p, count, sizeof(struct lost_collection), newest_first);
    return count;
}

void lost_collections_list(struct doc_context *context, uint32_t table, struct buf *out)
{
    struct buf all = {0};
    struct error refusal;
    for (size_t i = 0, count = read_records(context, table, &all); i < count && doc_poll(context); i++) {
        const struct lost_collection *lost = &BUF_ITEMS(all, struct lost_collection)[i];
        struct access_object database = collections_of(lost->database);
        if (data_authorize(context->session, database, MAY_ADMINISTER | MAY_READ, &refusal) == ST_OK &&
            !is_beyond_history(context, table, lost))
            buf_put(out, lost, sizeof *lost);
    }
    buf_deinit(&all);
}

bool lost_collections_exist(struct doc_context *context, uint32_t table, const char *database)
{
    struct buf all = {0};
    bool found = false;
    for (size_t i = 0, count = read_records(context, table, &all); i < count && !found && doc_poll(context); i++) {
        const struct lost_collection *lost = &BUF_ITEMS(all, struct lost_collection)[i];
        found = strcmp(lost->database, database) == 0 && !is_beyond_history(context, table, lost);
    }
    buf_deinit(&all);
    return found;
}

void lost_collections_sweep(struct doc_context *context, uint32_t table)
{
    struct buf all = {0};
    struct error err;
    for (size_t left = read_records(context, table, &all); left != 0 && doc_ok(context); left--) {
        const struct lost_collection *oldest = &BUF_ITEMS(all, struct lost_collection)[left - 1];
        if (!is_beyond_history(context, table, oldest)) break;
        doc_check_status(context, data_delete(context->session, table, record_key(context, oldest->id), &err), &err);
    }
    buf_deinit(&all);
}

/* ---- bringing one back ---- */

void lost_collection_return(const struct lost_collection *lost, struct collection *target)
{
    struct doc_context *context = target->context, past;
    struct collection *then = open_past(context, target->table, lost, &past);
    if (then != NULL) collection_copy(then, target, change_streams_are_on(context));
    close_past(&past, context);
}

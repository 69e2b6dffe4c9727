/* follow.c - applies the source's change stream.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An event only says what to read again: a document, or a collection's definition. The read sees at least the event's time. If it
 * sees a later change too, that has an event of its own. So Cairn equals the source once the source is quiet and all events are
 * applied, whatever the copy saw, and no increment is ever replayed.
 *
 * Reads go by name. A drop or a rename changes what a name means, so it makes the collections of its names be copied again. */
#include <stdlib.h>

#include "cli/import/mongo/mover_internal.h"

enum { AWAIT_MS = 250, QUIET_MS = 500 };

/* What one batch of events says about one collection. */
struct changed {
    struct moved collection;
    struct doc_list keys; /* documents with an _id */
    bool is_replaced, is_redefined, only_deletes, is_capped;
};

struct changes {
    struct changed *items;
    size_t count;
};

/* ---- reading events ---- */

static void note_event(struct mover *m, struct changes *changes, struct bson event, struct bson place)
{
    const char *kind = bson_text(bson_get(event, "operationType"));
    struct moved collection = mover_collection(
        m,
        arena_printf(&m->context.arena, "%s.%s", bson_text(bson_get(place, "db")), bson_text(bson_get(place, "coll"))));
    size_t at = 0;
    if (!mover_covers(m, &collection)) return;
    while (at < changes->count && strcmp(changes->items[at].collection.full_name, collection.full_name) != 0) at++;
    if (at == changes->count) {
        changes->items = arena_grow(&m->context.arena, changes->items, changes->count++, sizeof *changes->items);
        changes->items[at] = (struct changed){collection, .only_deletes = true};
    }
    struct changed *changed = &changes->items[at];
    changed->only_deletes &= strcmp(kind, "delete") == 0;
    changed->is_replaced |= doc_name_in(kind, "drop rename");
    if (doc_name_in(kind, "insert update replace delete"))
        doc_list_add(&m->context, &changed->keys, bson_get(event, "documentKey"));
    else changed->is_redefined = true;
}

static struct changes read_events(struct mover *m, struct doc_list events)
{
    struct changes changes = {0};
    for (size_t i = 0; i < events.count; i++) {
        struct bson event = events.entries[i].value, time = bson_get(event, "clusterTime");
        if (time.type == BSON_TIMESTAMP) m->time = MAX(m->time, get_u64(time.data.p));
        note_event(m, &changes, event, bson_get(event, "ns"));
        note_event(m, &changes, event, bson_get(event, "to"));
    }
    return changes;
}

/* ---- applying them ---- */

/* The source goes on deleting expired documents after its writers have stopped. */
static bool require_expiry(struct mover *m, const struct changed *changed)
{
    struct doc_list indexes = {0};
    if (changed->only_deletes && !mover_list_indexes(m, AT_SOURCE, &changed->collection, &indexes)) return false;
    for (size_t i = 0; i < indexes.count; i++)
        if (bson_get(indexes.entries[i].value, "expireAfterSeconds").type != BSON_MISSING) return true;
    return import_fail(m->run, "the source is still being written. Stop its writers, and run this again");
}

static bool apply_definition(struct mover *m, struct changed *changed)
{
    const struct moved *collection = &changed->collection;
    struct copy_record record;
    if (m->expects_no_writes && !require_expiry(m, changed)) return false;
    if ((changed->is_replaced && !mover_mark_stale(m, collection)) || !mover_read_record(m, collection, &record))
        return false;
    bool is_known = record.stage == COPY_DONE || record.stage == COPY_SKIPPED;
    if ((changed->is_redefined || !is_known) &&
        !(mover_update_collection(m, collection) && mover_read_record(m, collection, &record)))
        return false;
    if (record.stage != COPY_DONE || is_of_view(record.options)) changed->keys.count = 0;
    changed->is_capped = is_of_capped(record.options);
    return true;
}

static bool delete_documents(struct mover *m, const struct moved *collection, struct bson filter)
{
    struct bson statement = DOC(m, {"q", filter}, {"limit", NUMBER(m, 0)});
    return mover_ask(m, IN_CAIRN, collection->databases[IN_CAIRN],
                     DOC(m, {"delete", TEXT(m, collection->name)}, {"deletes", ARRAY_OF(m, statement)}), NULL);
}

/* All are deleted first, so that they may trade the values of a unique index. */
static bool replace_documents(struct mover *m, const struct moved *collection, struct bson filter)
{
    if (!delete_documents(m, collection, filter)) return false;
    struct batches batches = mover_find(m, AT_SOURCE, collection, DOC(m, {"filter", filter}));
    while (mover_next(&batches)) {
        struct doc_list documents = mover_without_skipped(m, batches.documents);
        if (!mover_require_storable(m, documents)) return false;
        if (documents.count != 0 &&
            !mover_ask(m, IN_CAIRN, collection->databases[IN_CAIRN], mover_insertion(m, collection, documents), NULL))
            return false;
    }
    return batches.is_complete;
}

/* A document of a capped collection has to keep its place. */
static bool replace_in_place(struct mover *m, const struct moved *collection, struct bson filter)
{
    struct batches batches = mover_find(m, AT_SOURCE, collection, DOC(m, {"filter", filter}));
    bool exists = false;
    while (mover_next(&batches)) {
        if (mover_without_skipped(m, batches.documents).count == 0) continue;
        struct bson stage = DOC(m, {"$replaceWith", DOC(m, {"$literal", batches.documents.entries[0].value})});
        struct bson statement = DOC(m, {"q", filter}, {"u", ARRAY_OF(m, stage)}, {"upsert", bson_bool(true)});
        struct bson update = DOC(m, {"update", TEXT(m, collection->name)},
                                 {"bypassDocumentValidation", bson_bool(true)}, {"updates", ARRAY_OF(m, statement)});
        if (!mover_ask(m, IN_CAIRN, collection->databases[IN_CAIRN], update, NULL)) return false;
        exists = true;
    }
    return batches.is_complete && (exists || delete_documents(m, collection, filter));
}

static bool apply_documents(struct mover *m, const struct changed *changed)
{
    struct doc_list keys = changed->keys;
    if (!changed->is_capped)
        return keys.count == 0 || replace_documents(m, &changed->collection, mover_id_filter(m, keys));
    for (size_t i = 0; i < keys.count; i++)
        if (!replace_in_place(m, &changed->collection, mover_id_filter(m, (struct doc_list){keys.entries + i, 1})))
            return false;
    return true;
}

static bool apply_batch(struct mover *m, struct changes changes, struct bson token)
{
    for (size_t i = 0; i < changes.count; i++)
        if (!apply_definition(m, &changes.items[i])) return mover_blame(m, changes.items[i].collection.full_name);
    for (;;) { /* each further round has dropped an index */
        size_t done = 0;
        mover_begin(m);
        if (!mover_set_state(m, DOC(m, {"token", token}))) return mover_end(m, false);
        while (done < changes.count && apply_documents(m, &changes.items[done])) done++;
        if (done == changes.count) return mover_end(m, true);
        mover_end(m, false);
        const struct moved *collection = &changes.items[done].collection;
        if (!mover_was_refused(m) || !mover_postpone_indexes(m, collection))
            return mover_blame(m, collection->full_name);
    }
}

/* ---- the stream ---- */

static struct bson stored_position(struct mover *m)
{
    if (m->token.n != 0) return DOC(m, {"startAfter", {BSON_DOCUMENT, buf_view(&m->token)}});
    return DOC(m, {"startAtOperationTime", doc_wide(&m->context, BSON_TIMESTAMP, (int64_t)m->start_time)});
}

/* An empty `start` means now. */
static struct batches open_stream(struct mover *m, struct bson start)
{
    struct bson yes = bson_bool(true);
    struct bson scope = DOC(m, {"allChangesForCluster", m->source.database == NULL ? yes : BSON_NONE},
                            {"showExpandedEvents", m->has_schema_events ? yes : BSON_NONE});
    struct doc_builder stages = doc_begin(&m->context, BSON_ARRAY);
    doc_put(&stages, "", DOC(m, {"$changeStream", mover_merge(m, start, scope)}));
    doc_put(&stages, "",
            DOC(m, {"$project", DOC(m, {"operationType", yes}, {"clusterTime", yes}, {"ns", yes}, {"to", yes},
                                    {"documentKey", yes})}));
    struct bson size = DOC(m, {"batchSize", NUMBER(m, IDS_MAX)});
    struct batches stream = mover_batches(
        m, AT_SOURCE, m->source.database != NULL ? m->source.database : "admin",
        DOC(m, {"aggregate", NUMBER(m, 1)}, {"pipeline", doc_end(&stages)}, {"cursor", size}));
    stream.options_of_more = mover_merge(m, size, DOC(m, {"maxTimeMS", NUMBER(m, AWAIT_MS)}));
    return stream;
}

bool mover_try_stream(struct mover *m)
{
    struct batches stream = open_stream(m, BSON_EMPTY);
    bool ok = mover_next(&stream);
    mover_stop(&stream);
    return ok || mover_blame(m, "the change stream");
}

static bool require_only_expiries(struct mover *m, struct changes changes)
{
    for (size_t i = 0; i < changes.count; i++)
        if (!require_expiry(m, &changes.items[i])) return mover_blame(m, changes.items[i].collection.full_name);
    return true;
}

bool mover_require_quiet(struct mover *m)
{
    if (m->start_time == 0) return true;
    struct batches stream = open_stream(m, BSON_EMPTY);
    bool ok = true;
    for (uint64_t until_ns = 0; ok && (until_ns == 0 || import_now_ns() < until_ns);) {
        ok = mover_next(&stream) && require_only_expiries(m, read_events(m, stream.documents));
        if (until_ns == 0) until_ns = import_now_ns() + QUIET_MS * NS_PER_MS;
    }
    mover_stop(&stream);
    return ok || stream.is_complete;
}

/* Nothing else says how far a stream without events has read. In hexadecimal, MongoDB's token begins with the byte 82 and a cluster
 * time, and Cairn's with a commit timestamp. Returns 0 for any other. */
static uint64_t time_of_token(struct bson token)
{
    const char *text = bson_text(bson_get(token, "_data"));
    char digits[17] = "";
    if (strspn(text, "0123456789ABCDEF") < 18) return 0;
    bool is_of_mongodb = strncmp(text, "82", 2) == 0;
    memcpy(digits, text + (is_of_mongodb ? 2 : 0), 16);
    uint64_t number = strtoull(digits, NULL, 16);
    return is_of_mongodb ? number : doc_stamp_of_time(number);
}

static bool follow_batch(struct mover *m, const struct batches *stream, uint64_t until_time, bool *out_has_arrived)
{
    struct bson token = bson_get(stream->cursor, "postBatchResumeToken");
    uint64_t time = time_of_token(token);
    if (time == 0) return import_fail(m->run, "the source's change stream has resume tokens of an unknown form");
    if (!apply_batch(m, read_events(m, stream->documents), token)) return false;
    m->token.n = 0;
    buf_put_bytes(&m->token, token.data);
    m->run->has_worked = true;
    /* The events of a transaction have one time, and may fill several batches. */
    *out_has_arrived = time > until_time || (time == until_time && stream->documents.count == 0);
    if (stream->documents.count < IDS_MAX || !import_progress_is_due(m->run)) return true;
    if (!mover_ask_time(m)) return false;
    say("catching up: %u s behind", (unsigned)((MAX(m->time, time) - time) >> 32));
    return true;
}

bool mover_follow(struct mover *m, uint64_t until_time)
{
    for (bool has_arrived = false; !has_arrived;) { /* the stream of a database ends when that is dropped */
        struct arena_mark mark = arena_mark(&m->context.arena);
        struct batches stream = open_stream(m, stored_position(m));
        while (!has_arrived && mover_next(&stream) && follow_batch(m, &stream, until_time, &has_arrived)) continue;
        mover_stop(&stream);
        if (m->code == DOC_HISTORY_LOST || m->code == DOC_STREAM_FATAL)
            return import_fail(
                m->run,
                "there is a gap: the source's oplog no longer has the changes that Cairn needs. Make the oplog larger, end this import with --abandon, drop its collections, and begin again");
        if (!has_arrived && !stream.is_complete) return false;
        arena_release(&m->context.arena, mark);
    }
    return true;
}

bool mover_catch_up(struct mover *m) { return m->start_time == 0 || (mover_ask_time(m) && mover_follow(m, m->time)); }

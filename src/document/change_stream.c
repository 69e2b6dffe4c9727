/* change_stream.c - the changes of collections as MongoDB's change events.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A resume token is a commit timestamp, the number of its versions and journal entries that have been read, and enum ending, in hexadecimal. All streams
 * read all versions of the table, so a token means the same to each. A document's key names only the id of its index, so descriptors
 * are read as of the version's time. */
#include "document/change_stream.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "data/changes/project_holds.h"
#include "data/changes/versions.h"
#include "data/clock.h"
#include "document/collection_internal.h"
#include "document/replacements.h"

#define HOLD_NAME "change-streams"
#define WINDOW_MS (UINT64_C(3600) * 1000)
#define ALL_READ  UINT32_MAX

enum { VERSIONS_PER_CALL = 1024, OWNERS_MAX = 100000, TOKEN_DIGITS = 16 + 8 + 1 };
enum { DESCRIPTOR = 'c', DROPPED_DATABASE = 'd', INDEX = 'i' }; /* what keys begin with */
enum ending { GOING, INVALIDATION_DUE, INVALIDATED };
enum image { IMAGE_OFF, IMAGE_LOOKED_UP, IMAGE_IF_AVAILABLE, IMAGE_REQUIRED };

struct owner {
    bool hides_images; /* changeStreamPreAndPostImages has been disabled */
    char name[];       /* "DATABASE.COLLECTION" if the index holds documents that the stream shows; else empty */
};

struct place {
    hlc_t ts;
    uint32_t read;
    enum ending ending;
};

struct change_stream {
    struct data_session *session;
    uint32_t table;
    char *database, *collection;
    enum image updated, before; /* of an update's new document, and of any old one */
    bool expands;               /* showExpandedEvents */
    struct version_reader *reader;
    const struct data_version *waiting; /* its latest, while the replacements of that commit are being read */
    struct replacements replacements;
    bool follows_remark;       /* the entry at hand, which therefore is a replacement: … */
    struct buf replaced_paths; /* … of these subdocuments, or if this is empty of the document */
    struct place place, start;
    hlc_t window_start; /* the hold's position, as last seen */
    struct map owners;  /* struct owner, by the id of an index */
};

/* ---- tokens ---- */

struct bson change_stream_token(struct doc_context *context, const struct change_stream *stream)
{
    const struct place *at = stream->start.ts != 0 ? &stream->start : &stream->place;
    const char *text = arena_printf(&context->arena, "%016" PRIX64 "%08" PRIX32 "%d", at->ts, at->read,
                                    (int)at->ending);
    return doc_of(context, "_data", doc_string(context, bytes_str(text)));
}

static struct place read_token(struct doc_context *context, struct bson token)
{
    const char *text = bson_text(bson_get(token, "_data"));
    char ts[17] = "", read[9] = "";
    bool fits = strlen(text) == TOKEN_DIGITS && strspn(text, "0123456789ABCDEF") == TOKEN_DIGITS &&
                text[TOKEN_DIGITS - 1] <= '0' + INVALIDATED;
    if (fits) memcpy(ts, text, 16);
    if (fits) memcpy(read, text + 16, 8);
    struct place place = {strtoull(ts, NULL, 16), (uint32_t)strtoul(read, NULL, 16)};
    if (place.ts < 2 || place.ts > INT64_MAX)
        doc_fail(context, DOC_BAD_VALUE, "the resume token is not one of Cairn's");
    else place.ending = (enum ending)(text[TOKEN_DIGITS - 1] - '0');
    return place;
}

static struct bson stamp_of(struct doc_context *context, hlc_t ts)
{
    return doc_wide(context, BSON_TIMESTAMP, (int64_t)doc_stamp_of_time(ts));
}

/* ---- descriptors at a time ---- */

static bool shows(const struct change_stream *stream, struct bson descriptor)
{
    const char *database = bson_text(bson_get(descriptor, "database"));
    if (descriptor.type == BSON_MISSING) return false;
    if (*stream->database == 0) return !doc_name_in(database, "admin config local");
    return strcmp(database, stream->database) == 0 &&
           (*stream->collection == 0 || strcmp(bson_text(bson_get(descriptor, "name")), stream->collection) == 0);
}

static uint64_t index_id(struct bson index) { return (uint64_t)(int64_t)bson_number(bson_get(index, "id")); }
static uint64_t documents_id(struct bson descriptor)
{
    return index_id(bson_first(bson_get(descriptor, "indexes")).value);
}

/* Visits the descriptors whose keys go on with this text. */
static void each_descriptor(struct doc_context *context, struct change_stream *stream, hlc_t ts, const char *prefix,
                            bool (*visit)(void *ctx, const struct data_row *row), void *ctx)
{
    struct data_session *own = context->session;
    context->session = stream->session;
    txn_begin(stream->session, (struct txn_options){.as_of = ts});
    data_see(stream->session, ts);
    stored_each(context, stream->table, stored_range(context, doc_join(context, BYTES_LIT("c"), bytes_str(prefix))), 0,
                visit, ctx);
    txn_abort(stream->session);
    context->session = own;
}

static void forget_owners(struct change_stream *stream)
{
    uint64_t id;
    void *owner;
    for (size_t at = 0; map_each(&stream->owners, &at, &id, &owner);) mem_free(owner);
    map_deinit(&stream->owners);
}

static bool note_owner(void *ctx, const struct data_row *row)
{
    struct change_stream *stream = ctx;
    struct bson descriptor = {BSON_DOCUMENT, row->value};
    struct bson images = doc_path_get(descriptor, "options.changeStreamPreAndPostImages.enabled");
    bool holds_documents = shows(stream, descriptor);
    for (struct bson_field index = bson_fields(bson_get(descriptor, "indexes")); bson_next(&index);) {
        struct owner *owner = mem_zalloc(sizeof *owner + (holds_documents ? row->key.n : 1));
        if (holds_documents) memcpy(owner->name, row->key.p + 1, row->key.n - 1);
        owner->hides_images = images.type != BSON_MISSING && !bson_is_true(images);
        mem_free(map_set(&stream->owners, index_id(index.value), owner));
        holds_documents = false;
    }
    return true;
}

static const struct owner *owner_of(struct doc_context *context, struct change_stream *stream, uint64_t id, hlc_t ts)
{
    if (map_get(&stream->owners, id) != NULL) return map_get(&stream->owners, id);
    if (stream->owners.count >= OWNERS_MAX) forget_owners(stream);
    const char *prefix = *stream->database != 0
                             ? arena_printf(&context->arena, "%s.%s", stream->database, stream->collection)
                             : "";
    each_descriptor(context, stream, ts, prefix, note_owner, stream);
    if (map_get(&stream->owners, id) == NULL) map_set(&stream->owners, id, mem_zalloc(sizeof(struct owner) + 1));
    return map_get(&stream->owners, id);
}

struct search {
    struct doc_context *context;
    uint64_t id;
    struct bson found;
};

static bool match_documents(void *ctx, const struct data_row *row)
{
    struct search *search = ctx;
    struct bson descriptor = {BSON_DOCUMENT, row->value};
    if (documents_id(descriptor) == search->id) search->found = doc_copy(search->context, descriptor);
    return search->found.type == BSON_MISSING;
}

/* The descriptor that had the same documents at a time, under whatever name; or a missing value. */
static struct bson same_collection_at(struct doc_context *context, struct change_stream *stream, struct bson descriptor,
                                      hlc_t ts)
{
    struct search search = {context, documents_id(descriptor)};
    each_descriptor(context, stream, ts, "", match_documents, &search);
    return search.found;
}

/* ---- events ---- */

static struct doc_builder begin_event(struct doc_context *context, const struct change_stream *stream, const char *type)
{
    struct doc_builder event = doc_begin(context, BSON_DOCUMENT);
    doc_put(&event, "_id", change_stream_token(context, stream));
    doc_put_text(&event, "operationType", type);
    doc_put(&event, "clusterTime", stamp_of(context, stream->place.ts));
    doc_put(&event, "wallTime", doc_wide(context, BSON_DATE, (int64_t)hlc_ms(stream->place.ts)));
    return event;
}

static struct bson namespace_of(struct doc_context *context, struct bson database, struct bson collection)
{
    struct doc_builder ns = doc_begin(context, BSON_DOCUMENT);
    doc_put(&ns, "db", database);
    doc_put(&ns, "coll", collection);
    return doc_end(&ns);
}

static bool is_plain_name(const char *name) { return *name != 0 && *name != '$' && strchr(name, '.') == NULL; }

/* Whether setting and removing fields by their paths leads from one to the other: those that stay keep their order, and new ones
 * follow. Each step takes one field, so it is linear. */
static bool differs_by_fields(struct bson before, struct bson after)
{
    struct bson_field now = bson_fields(after);
    bool more = bson_next(&now), plain = true;
    size_t removed = 0;
    for (struct bson_field old = bson_fields(before); plain && bson_next(&old);) {
        enum { REMOVED_MAX = 64 };
        plain = is_plain_name(old.name);
        if (more && strcmp(old.name, now.name) == 0) more = bson_next(&now);
        else plain = plain && ++removed <= REMOVED_MAX && bson_get(after, old.name).type == BSON_MISSING;
    }
    for (; plain && more; more = bson_next(&now)) plain = is_plain_name(now.name);
    return plain;
}

struct differences {
    struct bson replaced_paths; /* a document that has these paths as names; or a missing value */
    struct doc_builder updated, removed;
};

static void put_differences(struct doc_context *context, const char *prefix, struct bson before, struct bson after,
                            struct differences *out)
{
    struct bson_field now = bson_fields(after);
    bool more = bson_next(&now);
    size_t step = 0;
    for (struct bson_field old = bson_fields(before); bson_next(&old) && doc_poll_at(context, step++);) {
        bool stays = more && strcmp(old.name, now.name) == 0;
        if (!stays || old.value.type != now.value.type || !bytes_equal(old.value.data, now.value.data)) {
            const char *path = arena_printf(&context->arena, "%s%s", prefix, old.name);
            if (!stays) doc_put_text(&out->removed, "", path);
            else if (old.value.type != BSON_DOCUMENT || now.value.type != BSON_DOCUMENT ||
                     bson_get(out->replaced_paths, path).type != BSON_MISSING ||
                     !differs_by_fields(old.value, now.value))
                doc_put(&out->updated, path, now.value);
            else put_differences(context, arena_printf(&context->arena, "%s.", path), old.value, now.value, out);
        }
        if (stays) more = bson_next(&now);
    }
    for (; more && doc_poll_at(context, step++); more = bson_next(&now))
        doc_put(&out->updated, arena_printf(&context->arena, "%s%s", prefix, now.name), now.value);
}

/* No path of ours leads into an array, so a part that looks like an index is the name of a field. */
static void disambiguate(struct doc_builder *paths, const char *path)
{
    struct doc_builder parts = doc_begin(paths->context, BSON_ARRAY);
    bool is_ambiguous = false;
    uint64_t number;
    for (const char *rest = doc_path_tail(path); rest != NULL; rest = doc_path_tail(rest))
        is_ambiguous |= bytes_to_u64(doc_path_head(rest), &number);
    for (const char *rest = path; is_ambiguous && rest != NULL; rest = doc_path_tail(rest))
        doc_put(&parts, "", doc_string(paths->context, doc_path_head(rest)));
    if (is_ambiguous) doc_put(paths, path, doc_end(&parts));
}

static struct bson disambiguated_paths(struct doc_context *context, struct bson description)
{
    struct doc_builder paths = doc_begin(context, BSON_DOCUMENT);
    struct bson_field field = bson_fields(bson_get(description, "updatedFields"));
    while (bson_next(&field) && doc_poll(context)) disambiguate(&paths, field.name);
    field = bson_fields(bson_get(description, "removedFields"));
    while (bson_next(&field) && doc_poll(context)) disambiguate(&paths, bson_text(field.value));
    return doc_end(&paths);
}

static struct bson describe_update(struct doc_context *context, const struct change_stream *stream, struct bson before,
                                   struct bson after)
{
    struct doc_builder description = doc_begin(context, BSON_DOCUMENT);
    struct differences found = {BSON_NONE, doc_begin(context, BSON_DOCUMENT), doc_begin(context, BSON_ARRAY)};
    if (stream->replaced_paths.n != 0)
        found.replaced_paths = (struct bson){BSON_DOCUMENT, buf_view(&stream->replaced_paths)};
    put_differences(context, "", before, after, &found);
    doc_put(&description, "updatedFields", doc_end(&found.updated));
    doc_put(&description, "removedFields", doc_end(&found.removed));
    doc_put(&description, "truncatedArrays", doc_array_of(context, (struct doc_list){0}));
    struct bson plain = doc_end(&description);
    return stream->expands ? doc_path_set(context, plain, "disambiguatedPaths", disambiguated_paths(context, plain))
                           : plain;
}

static struct bson image_of(struct doc_context *context, const struct owner *owner, enum image wanted,
                            struct bson document)
{
    if (wanted == IMAGE_OFF || document.type == BSON_MISSING) return BSON_NONE;
    if (wanted == IMAGE_LOOKED_UP || !owner->hides_images) return document;
    if (wanted == IMAGE_REQUIRED)
        doc_fail(context, DOC_NO_MATCH, "the stream requires full documents, which are disabled for %s", owner->name);
    return bson_or_null(BSON_NONE);
}

/* A collection is known by the id of the index that holds its documents. */
static void put_uuid(struct doc_builder *event, const char *name, const struct change_stream *stream, uint64_t id)
{
    enum { SUBTYPE_UUID = 4 };
    uint8_t uuid[5 + 16] = {16, [4] = SUBTYPE_UUID}; /* behind the length and the subtype */
    put_be64(uuid + 13, id);
    if (stream->expands) doc_put(event, name, (struct bson){BSON_BINARY, {uuid, sizeof uuid}});
}

static bool is_index_entry(struct bytes key)
{
    return key.n >= STORED_PREFIX_BYTES && key.p[0] == INDEX && key.p[STORED_PREFIX_BYTES - 1] == INDEX_ENTRIES;
}

static struct bson document_event(struct doc_context *context, struct change_stream *stream,
                                  const struct data_version *v, struct bson before, struct bson after)
{
    if (!is_index_entry(v->key) || bytes_equal(v->before, v->after)) return BSON_NONE;
    const struct owner *owner = owner_of(context, stream, get_be64(v->key.p + 1), v->ts);
    const char *dot = strchr(owner->name, '.');
    if (dot == NULL) return BSON_NONE;
    bool replaces = v->origin == ORIGIN_NET_EFFECT ? replacements_have(&stream->replacements, v->key)
                                                   : stream->follows_remark && stream->replaced_paths.n == 0;
    bool updates = v->existed && v->exists && !replaces && differs_by_fields(before, after);
    const char *type = !v->existed ? "insert" : !v->exists ? "delete" : updates ? "update" : "replace";
    struct doc_builder event = begin_event(context, stream, type);
    put_uuid(&event, "collectionUUID", stream, get_be64(v->key.p + 1));
    doc_put(&event, "fullDocument", updates ? image_of(context, owner, stream->updated, after) : after);
    doc_put(&event, "ns",
            namespace_of(context, doc_string(context, bytes_of(owner->name, (size_t)(dot - owner->name))),
                         doc_string(context, bytes_str(dot + 1))));
    doc_put(&event, "documentKey", doc_of(context, "_id", bson_get(v->exists ? after : before, "_id")));
    if (updates) doc_put(&event, "updateDescription", describe_update(context, stream, before, after));
    doc_put(&event, "fullDocumentBeforeChange", image_of(context, owner, stream->before, before));
    return doc_end(&event);
}

static bool is_view(struct bson descriptor) { return doc_path_get(descriptor, "options.viewOn").type != BSON_MISSING; }

static struct bson name_of(struct doc_context *context, struct bson descriptor)
{
    return namespace_of(context, bson_get(descriptor, "database"), bson_get(descriptor, "name"));
}

static struct bson index_named(struct bson descriptor, struct bson name)
{
    for (struct bson_field index = bson_fields(bson_get(descriptor, "indexes")); bson_next(&index);)
        if (bson_compare(doc_path_get(index.value, "definition.name"), name) == 0)
            return bson_get(index.value, "definition");
    return BSON_NONE;
}

/* The definitions of the indexes that only the first descriptor has; with `changed`, of those that differ in the other. */
static struct bson indexes_apart(struct doc_context *context, struct bson descriptor, struct bson other, bool changed)
{
    struct doc_builder apart = doc_begin(context, BSON_ARRAY);
    for (struct bson_field index = bson_fields(bson_get(descriptor, "indexes")); bson_next(&index);) {
        struct bson definition = bson_get(index.value, "definition"), name = bson_get(definition, "name");
        struct bson there = index_named(other, name);
        if (strcmp(bson_text(name), "_id_") != 0 && changed == (there.type != BSON_MISSING) &&
            !bytes_equal(there.data, definition.data))
            doc_put(&apart, "", definition);
    }
    return doc_end(&apart);
}

/* What a change to a descriptor has done, if it has kept the documents. Gives the event's type, or NULL. */
static const char *describe_schema_change(struct doc_context *context, struct bson before, struct bson after,
                                          struct doc_builder *out)
{
    struct bson options = bson_get(after, "options"), added = indexes_apart(context, after, before, false);
    struct bson dropped = indexes_apart(context, before, after, false);
    if (before.type == BSON_MISSING) {
        doc_put_all(out, options);
        if (!is_view(after)) doc_put(out, "idIndex", doc_path_get(after, "indexes.0.definition"));
        if (bson_count(added) != 0) doc_put(out, "indexes", added);
        return "create";
    }
    if (bson_count(added) + bson_count(dropped) != 0) {
        doc_put(out, "indexes", bson_count(added) != 0 ? added : dropped);
        return bson_count(added) != 0 ? "createIndexes" : "dropIndexes";
    }
    bool has_new_options = !bytes_equal(options.data, bson_get(before, "options").data);
    if (has_new_options) doc_put_all(out, options);
    doc_put(out, "index", bson_first(indexes_apart(context, after, before, true)).value);
    return has_new_options || out->count != 0 ? "modify" : NULL;
}

/* The events that only showExpandedEvents shows. */
static struct bson schema_event(struct doc_context *context, struct change_stream *stream, hlc_t ts, struct bson before,
                                struct bson after)
{
    struct bson descriptor = after.type != BSON_MISSING ? after : before;
    struct doc_builder description = doc_begin(context, BSON_DOCUMENT);
    if (!stream->expands || !shows(stream, descriptor) ||
        (before.type == BSON_MISSING && same_collection_at(context, stream, after, ts - 1).type != BSON_MISSING))
        return BSON_NONE; /* the last case is a rename */
    const char *type = after.type == BSON_MISSING ? "drop"
                                                  : describe_schema_change(context, before, after, &description);
    if (type == NULL) return BSON_NONE;
    struct doc_builder event = begin_event(context, stream, type);
    if (!is_view(descriptor)) put_uuid(&event, "collectionUUID", stream, documents_id(descriptor));
    doc_put(&event, "ns", name_of(context, descriptor));
    if (after.type != BSON_MISSING) doc_put(&event, "operationDescription", doc_end(&description));
    return doc_end(&event);
}

struct replaced {
    struct bson name;
    uint64_t id; /* of its documents; 0: there was no such collection */
};

static bool note_replaced(void *ctx, const struct data_row *row)
{
    struct replaced *replaced = ctx;
    struct bson descriptor = {BSON_DOCUMENT, row->value};
    if (bson_compare(bson_get(descriptor, "name"), replaced->name) == 0) replaced->id = documents_id(descriptor);
    return false; /* the name itself comes before those that continue it */
}

static struct bson describe_rename(struct doc_context *context, struct change_stream *stream, hlc_t ts, struct bson to)
{
    struct doc_builder description = doc_begin(context, BSON_DOCUMENT);
    struct replaced replaced = {bson_get(to, "name")};
    each_descriptor(
        context, stream, ts - 1,
        arena_printf(&context->arena, "%s.%s", bson_text(bson_get(to, "database")), bson_text(replaced.name)),
        note_replaced, &replaced);
    doc_put(&description, "to", name_of(context, to));
    if (replaced.id != 0) put_uuid(&description, "dropTarget", stream, replaced.id);
    return doc_end(&description);
}

/* A collection has lost its documents by a drop, a rename, or a $out that has replaced them. */
static struct bson collection_event(struct doc_context *context, struct change_stream *stream, hlc_t ts,
                                    struct bson before, struct bson after)
{
    forget_owners(stream);
    if (before.type == BSON_MISSING || is_view(before) ||
        (after.type != BSON_MISSING && documents_id(before) == documents_id(after)))
        return schema_event(context, stream, ts, before, after);
    struct bson renamed = after.type == BSON_MISSING ? same_collection_at(context, stream, before, ts) : BSON_NONE;
    if (!shows(stream, before) && !shows(stream, renamed)) return BSON_NONE;
    if (after.type != BSON_MISSING && same_collection_at(context, stream, after, ts - 1).type != BSON_MISSING)
        return BSON_NONE; /* the rename of the other collection has told it */
    if (*stream->collection != 0) stream->place.ending = INVALIDATION_DUE;
    struct doc_builder event = begin_event(context, stream, renamed.type != BSON_MISSING ? "rename" : "drop");
    put_uuid(&event, "collectionUUID", stream, documents_id(before));
    doc_put(&event, "ns", name_of(context, before));
    if (renamed.type != BSON_MISSING) doc_put(&event, "to", name_of(context, renamed));
    if (renamed.type != BSON_MISSING && stream->expands)
        doc_put(&event, "operationDescription", describe_rename(context, stream, ts, renamed));
    return doc_end(&event);
}

static struct bson database_event(struct doc_context *context, struct change_stream *stream, struct bytes key)
{
    struct bson name = doc_string(context, bytes_of(key.p + 1, key.n - 1));
    if (*stream->collection != 0 || !shows(stream, doc_of(context, "database", name))) return BSON_NONE;
    if (*stream->database != 0) stream->place.ending = INVALIDATION_DUE;
    struct doc_builder event = begin_event(context, stream, "dropDatabase");
    doc_put(&event, "ns", namespace_of(context, name, BSON_NONE));
    return doc_end(&event);
}

bool change_streams_are_on(const struct doc_context *context)
{
    return data_find_hold(data_of(context->session), HOLD_NAME, &(struct catalog_hold){0});
}

void change_stream_note_dropped(struct doc_context *context, uint32_t table, const char *database)
{
    struct error err;
    if (!doc_ok(context) || !change_streams_are_on(context)) return;
    struct bytes key = doc_join(context, BYTES_LIT("d"), bytes_str(database));
    doc_check_status(context, data_put(context->session, table, key, BYTES_LIT(""), &err), &err);
}

static struct bson event_of(struct doc_context *context, struct change_stream *stream, const struct data_version *v)
{
    struct bson before = {v->existed ? BSON_DOCUMENT : BSON_MISSING, v->before};
    struct bson after = {v->exists ? BSON_DOCUMENT : BSON_MISSING, v->after};
    if (v->ts != stream->place.ts) stream->place = (struct place){v->ts};
    stream->place.read++;
    if (v->ts == stream->start.ts && stream->place.read <= stream->start.read) return BSON_NONE;
    stream->start.ts = 0;
    /* Documents come from the journal if there is one, and all else from the net effect. */
    if (v->origin == ORIGIN_CHANGE || v->origin == ORIGIN_WRITE)
        return document_event(context, stream, v, before, after);
    switch (v->key.n != 0 ? v->key.p[0] : 0) {
    case INDEX: return v->origin == ORIGIN_NET_EFFECT ? document_event(context, stream, v, before, after) : BSON_NONE;
    case DESCRIPTOR: return collection_event(context, stream, v->ts, before, after);
    case DROPPED_DATABASE: return database_event(context, stream, v->key);
    default: return BSON_NONE;
    }
}

/* ---- the stream ---- */

static void note_caught_up(struct change_stream *stream)
{
    hlc_t resolved = versions_resolved(stream->reader);
    if (resolved < MAX(stream->place.ts, stream->start.ts)) return;
    stream->place = (struct place){resolved, ALL_READ};
    stream->start.ts = 0;
}

/* A window that is being shortened would soon pass the position of an idle reader, which can be minutes old. */
static bool window_has_shrunk(struct change_stream *stream)
{
    struct data *data = data_of(stream->session);
    struct catalog_hold hold;
    hlc_t before = stream->window_start;
    if (!data_find_hold(data, HOLD_NAME, &hold)) return false;
    stream->window_start = hold.position;
    return before != 0 && hold.position != before && hlc_ms(hold.position) + WINDOW_MS / 2 > data_wall_ms(data);
}

/* Gives no version, and something to wait for, until it is known whether a changed document was replaced. */
static enum status next_version(struct doc_context *context, struct change_stream *stream,
                                const struct data_version **out, struct wakeup **out_wait, struct error *err)
{
    enum status st = stream->waiting == NULL ? versions_next(stream->reader, &stream->waiting, err) : ST_OK;
    const struct data_version *v = stream->waiting;
    if (v == NULL && window_has_shrunk(stream)) versions_end_wait(stream->reader);
    else if (v == NULL) *out_wait = versions_wakeup(stream->reader);
    else if (v->origin == ORIGIN_NET_EFFECT && v->existed && v->exists && is_index_entry(v->key) &&
             *owner_of(context, stream, get_be64(v->key.p + 1), v->ts)->name != 0)
        st = replacements_read(&stream->replacements, stream->session, stream->table, v->ts, out_wait, err);
    *out = st == ST_OK && *out_wait == NULL ? v : NULL;
    if (*out != NULL) stream->waiting = NULL;
    return st;
}

struct bson change_stream_next(struct doc_context *context, struct change_stream *stream, struct wakeup **out_wait)
{
    struct bson event = BSON_NONE;
    struct error err;
    *out_wait = NULL;
    if (stream->start.ts != 0 && stream->start.ending == INVALIDATION_DUE) {
        stream->place = stream->start;
        stream->start.ts = 0;
    }
    if (stream->place.ending == INVALIDATION_DUE) {
        stream->place.ending = INVALIDATED;
        struct doc_builder invalidate = begin_event(context, stream, "invalidate");
        return doc_end(&invalidate);
    }
    struct arena_mark mark = arena_mark(&context->arena);
    for (int i = 0; i < VERSIONS_PER_CALL && event.type == BSON_MISSING && doc_ok(context); i++) {
        const struct data_version *v;
        arena_release(&context->arena, mark);
        enum status st = next_version(context, stream, &v, out_wait, &err);
        if (v != NULL) {
            event = event_of(context, stream, v);
            stream->follows_remark = v->origin == ORIGIN_REMARK;
            buf_clear(&stream->replaced_paths);
            if (stream->follows_remark) buf_put_bytes(&stream->replaced_paths, v->detail);
            continue;
        }
        if (st == ST_TOO_OLD) doc_fail(context, DOC_HISTORY_LOST, "the changes since that time are no longer kept");
        if (st != ST_UNAVAILABLE && st != ST_OVERLOADED) doc_check_status(context, st, &err);
        if (stream->waiting == NULL) note_caught_up(stream);
        break;
    }
    return doc_ok(context) ? event : BSON_NONE;
}

void change_stream_end_wait(struct change_stream *stream) { versions_end_wait(stream->reader); }

bool change_stream_has_ended(const struct change_stream *stream) { return stream->place.ending == INVALIDATED; }

static enum image read_image(struct doc_context *context, struct bson options, const char *name, const char *off,
                             const char *on)
{
    struct bson value = bson_get(options, name);
    if (bson_is_nullish(value) || strcmp(bson_text(value), off) == 0) return IMAGE_OFF;
    if (!doc_name_in(bson_text(value), on)) doc_fail(context, DOC_BAD_VALUE, "invalid value of %s", name);
    return doc_name_in(bson_text(value), "required")        ? IMAGE_REQUIRED
           : doc_name_in(bson_text(value), "whenAvailable") ? IMAGE_IF_AVAILABLE
                                                            : IMAGE_LOOKED_UP;
}

/* Its time is 0 if the options name none. */
static struct place read_start(struct doc_context *context, struct bson options)
{
    struct bson resume = bson_get(options, "resumeAfter"), start = bson_get(options, "startAfter"),
                time = bson_get(options, "startAtOperationTime");
    if (!bson_is_nullish(resume) + !bson_is_nullish(start) + !bson_is_nullish(time) > 1)
        doc_fail(context, DOC_BAD_VALUE, "only one of resumeAfter, startAfter and startAtOperationTime may be given");
    if (!bson_is_nullish(time) && doc_expect(context, time, BSON_TIMESTAMP, "startAtOperationTime"))
        return (struct place){MAX(doc_time_of_stamp(get_u64(time.data.p)), 2u) - 1, ALL_READ};
    if (bson_is_nullish(resume) && bson_is_nullish(start)) return (struct place){0};
    struct place place = read_token(context, bson_is_nullish(resume) ? start : resume);
    if (place.ending != INVALIDATED) return place;
    if (!bson_is_nullish(resume))
        doc_fail(context, DOC_INVALID_RESUME_TOKEN, "a stream can't be resumed after invalidate: use startAfter");
    return (struct place){place.ts, ALL_READ}; /* the rest of that commit belongs to the drop */
}

static struct place present(struct doc_context *context, uint32_t table, hlc_t at_least)
{
    struct error err;
    data_see(context->session, at_least);
    txn_begin(context->session, (struct txn_options){.isolation = TXN_REPEATABLE_READ});
    doc_check_status(context, txn_snapshot(context->session, &table, 1, &err), &err);
    struct place place = {MAX(txn_snapshot_time(context->session), at_least), ALL_READ};
    txn_abort(context->session);
    return place;
}

struct change_stream *change_stream_open(struct doc_context *context, uint32_t table, const char *database,
                                         const char *collection, struct bson options)
{
    struct catalog_hold hold = {HOLD_NAME, "mongodb", table, HOLD_NEEDS_VERSIONS, .window_ms = WINDOW_MS};
    struct error err;
    doc_check_fields(context, options, "$changeStream",
                     "fullDocument fullDocumentBeforeChange resumeAfter startAfter startAtOperationTime "
                     "allChangesForCluster showExpandedEvents");
    enum image updated = read_image(context, options, "fullDocument", "default", "updateLookup whenAvailable required");
    enum image before = read_image(context, options, "fullDocumentBeforeChange", "off", "whenAvailable required");
    struct place start = read_start(context, options);
    if (doc_ok(context)) doc_check_status(context, data_hold_ensure(context->session, &hold, &err), &err);
    if (doc_ok(context) && start.ts == 0) start = present(context, table, hold.position);
    if (!doc_ok(context)) return NULL;
    struct change_stream *stream = mem_alloc(sizeof *stream);
    *stream = (struct change_stream){.session = data_session_fork(context->session),
                                     .table = table,
                                     .database = mem_strdup(database),
                                     .collection = mem_strdup(collection),
                                     .updated = updated,
                                     .before = before,
                                     .expands = bson_is_true(bson_get(options, "showExpandedEvents")),
                                     .start = start};
    stream->reader = versions_open(stream->session, &table, 1, (struct data_range){0},
                                   start.read == ALL_READ ? start.ts : start.ts - 1);
    versions_for_stream(stream->reader);
    return stream;
}

void change_stream_close(struct change_stream *stream)
{
    if (stream == NULL) return;
    versions_close(stream->reader);
    replacements_deinit(&stream->replacements);
    data_session_close(stream->session);
    forget_owners(stream);
    buf_deinit(&stream->replaced_paths);
    mem_free(stream->database);
    mem_free(stream->collection);
    mem_free(stream);
}

/* collections.c - makes Cairn's collections and views what the source has now.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/mongo/mover_internal.h"

#define OWN_DATABASES "admin local config " STATE_DATABASE

/* ---- listing ---- */

struct moved mover_collection(struct mover *m, const char *full_name)
{
    const char *database = arena_string(&m->context.arena, doc_path_head(full_name)), *name = doc_path_tail(full_name);
    return (struct moved){full_name,
                          {database, m->source.database != NULL ? m->run->options->database : database},
                          name != NULL ? name : ""};
}

/* Of the server's own collections, only system.js holds what a user has written. */
bool mover_covers(const struct mover *m, const struct moved *collection)
{
    const char *database = collection->databases[AT_SOURCE], *name = collection->name;
    if (*name == 0 || (strstr(name, "system.") == name && strcmp(name, "system.js") != 0)) return false;
    return m->source.database != NULL ? strcmp(database, m->source.database) == 0
                                      : !doc_name_in(database, OWN_DATABASES);
}

static bool add_names_of(struct mover *m, const char *database, struct doc_list *names)
{
    struct doc_list listed;
    if (!mover_list(m, AT_SOURCE, database, DOC(m, {"listCollections", NUMBER(m, 1)}, {"nameOnly", bson_bool(true)}),
                    &listed))
        return false;
    for (size_t i = 0; i < listed.count; i++) {
        const char *name = bson_text(bson_get(listed.entries[i].value, "name"));
        doc_list_add(&m->context, names, TEXT(m, arena_printf(&m->context.arena, "%s.%s", database, name)));
    }
    return true;
}

static bool add_source_names(struct mover *m, struct doc_list *names)
{
    if (m->source.database != NULL) return add_names_of(m, m->source.database, names);
    struct bson reply = BSON_NONE;
    struct bson list = DOC(m, {"listDatabases", NUMBER(m, 1)}, {"nameOnly", bson_bool(true)},
                           {"authorizedDatabases", bson_bool(false)});
    if (!mover_ask(m, AT_SOURCE, "admin", list, &reply)) return false;
    for (struct bson_field each = bson_fields(bson_get(reply, "databases")); bson_next(&each);) {
        const char *database = bson_text(bson_get(each.value, "name"));
        if (!doc_name_in(database, OWN_DATABASES) && !add_names_of(m, database, names)) return false;
    }
    return true;
}

bool mover_each_collection(struct mover *m, bool (*visit)(struct mover *m, const struct moved *collection))
{
    struct doc_list names;
    if (!mover_list_recorded(m, &names)) return false;
    for (size_t i = 0; i < names.count; i++) names.entries[i].value = bson_get(names.entries[i].value, "_id");
    if (!add_source_names(m, &names)) return false;
    names = doc_set_of(&m->context, names);
    for (size_t i = 0; i < names.count; i++) {
        struct arena_mark mark = arena_mark(&m->context.arena);
        struct moved collection = mover_collection(m, bson_text(names.entries[i].value));
        if (mover_covers(m, &collection) && !visit(m, &collection)) return mover_blame(m, collection.full_name);
        arena_release(&m->context.arena, mark);
    }
    return true;
}

bool mover_describe(struct mover *m, enum side side, const struct moved *collection, struct bson *out)
{
    struct doc_list listed;
    struct bson list = DOC(m, {"listCollections", NUMBER(m, 1)},
                           {"filter", DOC(m, {"name", TEXT(m, collection->name)})});
    if (!mover_list(m, side, collection->databases[side], list, &listed)) return false;
    *out = listed.count != 0 ? listed.entries[0].value : BSON_NONE;
    return true;
}

/* ---- changing ---- */

static bool run_on(struct mover *m, const struct moved *collection, const char *command, struct bson options)
{
    return mover_ask(m, IN_CAIRN, collection->databases[IN_CAIRN],
                     mover_merge(m, DOC(m, {command, TEXT(m, collection->name)}), options), NULL);
}

bool mover_create(struct mover *m, const struct moved *collection, struct bson options)
{
    return run_on(m, collection, "create", doc_path_set(&m->context, options, "temp", BSON_NONE));
}

bool mover_require_free_name(struct mover *m, const struct moved *collection)
{
    struct bson existing;
    return mover_describe(m, IN_CAIRN, collection, &existing) &&
           (existing.type == BSON_MISSING ||
            import_fail(
                m->run,
                "database \"%s\" of Cairn already has this collection. Drop it, or import into another --database",
                collection->databases[IN_CAIRN]));
}

bool mover_mark_stale(struct mover *m, const struct moved *collection)
{
    struct copy_record record;
    return mover_read_record(m, collection, &record) &&
           (record.stage == COPY_ABSENT || record.stage == COPY_SKIPPED ||
            mover_write_record(m, collection, &(struct copy_record){COPY_STALE}));
}

static bool change_options(struct mover *m, const struct moved *collection, struct bson options)
{
    static const char *const names[][2] = {{"validator", "validator"},
                                           {"validationLevel", "validationLevel"},
                                           {"validationAction", "validationAction"},
                                           {"changeStreamPreAndPostImages", "changeStreamPreAndPostImages"},
                                           {"size", "cappedSize"},
                                           {"max", "cappedMax"}};
    struct doc_builder changes = doc_begin(&m->context, BSON_DOCUMENT);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        doc_put(&changes, names[i][1], bson_or_null(bson_get(options, names[i][0])));
    doc_put(&changes, "expireAfterSeconds", bson_get(options, "expireAfterSeconds"));
    return run_on(m, collection, "collMod", doc_end(&changes));
}

/* A capped collection is copied in the order of insertion, in which a scan can't resume. */
static bool must_begin_again(const struct copy_record *record, const struct copy_record *wanted)
{
    if (record->stage == COPY_ABSENT || record->stage == COPY_STALE || wanted->stage == COPY_ABSENT ||
        !bytes_equal(record->uuid.data, wanted->uuid.data))
        return true;
    if (record->stage == COPY_BEGUN && is_of_capped(record->options)) return true;
    return !bytes_equal(record->options.data, wanted->options.data) &&
           (record->stage == COPY_SKIPPED || is_of_view(record->options) || is_of_view(wanted->options));
}

/* The record comes first, so that whatever this creates is known to be the import's own (invariant 4). */
static bool begin_again(struct mover *m, const struct moved *collection, struct copy_record *record,
                        const struct copy_record *wanted)
{
    bool is_own = record->stage != COPY_ABSENT && record->stage != COPY_SKIPPED;
    *record = *wanted;
    if (!is_own && wanted->stage == COPY_ABSENT) return mover_write_record(m, collection, record);
    if (!is_own && !mover_require_free_name(m, collection)) return false;
    if (!mover_write_record(m, collection, &(struct copy_record){COPY_STALE})) return false;
    if (is_own && !run_on(m, collection, "drop", BSON_EMPTY) && m->code != DOC_INVALID_NAMESPACE) return false;
    if (wanted->stage != COPY_ABSENT && !mover_create(m, collection, wanted->options)) {
        if (!m->skips_refused || !mover_was_refused(m)) return false;
        say("left out: %s: %s", collection->full_name, m->run->error);
        record->stage = COPY_SKIPPED;
    }
    return mover_write_record(m, collection, record);
}

bool mover_update_collection(struct mover *m, const struct moved *collection)
{
    struct bson listed;
    struct copy_record record;
    if (!mover_describe(m, AT_SOURCE, collection, &listed) || !mover_read_record(m, collection, &record)) return false;
    struct copy_record wanted = {COPY_ABSENT, doc_path_get(listed, "info.uuid"), bson_get(listed, "options")};
    if (wanted.options.type == BSON_DOCUMENT) wanted.stage = is_of_view(wanted.options) ? COPY_DONE : COPY_BEGUN;
    if (must_begin_again(&record, &wanted) && !begin_again(m, collection, &record, &wanted)) return false;
    if (record.stage == COPY_ABSENT || record.stage == COPY_SKIPPED || is_of_view(record.options)) return true;
    if (!bytes_equal(record.options.data, wanted.options.data)) {
        if (change_options(m, collection, wanted.options)) record.options = wanted.options;
        else if (!m->skips_refused || !mover_was_refused(m)) return false;
        else say("left out: the new options of %s: %s", collection->full_name, m->run->error);
        if (!mover_write_record(m, collection, &record)) return false;
    }
    return (record.stage == COPY_DONE || mover_copy(m, collection, record)) &&
           (m->indexing == INDEXES_LATER || mover_update_indexes(m, collection));
}

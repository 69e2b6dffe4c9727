/* indexes.c - makes a collection's indexes in Cairn what the source has now.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/mongo/mover_internal.h"

#define EXPIRY "expireAfterSeconds"

static const char *name_of(struct bson index) { return bson_text(bson_get(index, "name")); }

bool mover_list_indexes(struct mover *m, enum side side, const struct moved *collection, struct doc_list *out)
{
    struct doc_list all;
    *out = (struct doc_list){0};
    if (!mover_list(m, side, collection->databases[side], DOC(m, {"listIndexes", TEXT(m, collection->name)}), &all))
        return m->code == DOC_NAMESPACE_NOT_FOUND;
    for (size_t i = 0; i < all.count; i++) {
        struct bson index = all.entries[i].value;
        if (strcmp(name_of(index), "_id_") != 0 && !bson_is_true(bson_get(index, "clustered")))
            doc_list_add(&m->context, out, index);
    }
    return true;
}

/* An index that is listed without a collation does not have its collection's. */
bool mover_create_index(struct mover *m, const struct moved *collection, struct bson definition)
{
    if (bson_get(definition, "collation").type == BSON_MISSING)
        definition = doc_path_set(&m->context, definition, "collation", DOC(m, {"locale", TEXT(m, "simple")}));
    struct bson create = DOC(m, {"createIndexes", TEXT(m, collection->name)}, {"indexes", ARRAY_OF(m, definition)},
                             {"ignoreUnknownIndexOptions", bson_bool(true)});
    return mover_ask(m, IN_CAIRN, collection->databases[IN_CAIRN], create, NULL);
}

static bool drop_index(struct mover *m, const struct moved *collection, struct bson index)
{
    struct bson drop = DOC(m, {"dropIndexes", TEXT(m, collection->name)}, {"index", bson_get(index, "name")});
    return mover_ask(m, IN_CAIRN, collection->databases[IN_CAIRN], drop, NULL) || m->code == DOC_INDEX_NOT_FOUND;
}

static struct bytes fixed_part(struct doc_context *context, struct bson index)
{
    index = doc_path_set(context, doc_path_set(context, index, EXPIRY, BSON_NONE), "hidden", BSON_NONE);
    return dry_run_index(context, index).definition.data;
}

/* Whether they differ only in what collMod changes. That can't take an expiry away. */
static bool can_become(struct bson existing, struct bson wanted)
{
    if (existing.type == BSON_MISSING || wanted.type == BSON_MISSING) return false;
    if (bson_get(existing, EXPIRY).type != BSON_MISSING && bson_get(wanted, EXPIRY).type == BSON_MISSING) return false;
    struct doc_context scratch = {0};
    bool same = bytes_equal(fixed_part(&scratch, existing), fixed_part(&scratch, wanted)) && doc_ok(&scratch);
    arena_deinit(&scratch.arena);
    return same;
}

static struct bson namesake(struct doc_list indexes, struct bson index)
{
    for (size_t i = 0; i < indexes.count; i++)
        if (strcmp(name_of(indexes.entries[i].value), name_of(index)) == 0) return indexes.entries[i].value;
    return BSON_NONE;
}

static bool create_or_change(struct mover *m, const struct moved *collection, struct bson existing, struct bson wanted)
{
    if (!can_become(existing, wanted)) {
        if (import_progress_is_due(m->run)) say("building: index %s of %s", name_of(wanted), collection->full_name);
        return mover_create_index(m, collection, wanted);
    }
    bool hides = bson_is_true(bson_get(wanted, "hidden"));
    if (hides == bson_is_true(bson_get(existing, "hidden")) &&
        bytes_equal(bson_get(existing, EXPIRY).data, bson_get(wanted, EXPIRY).data))
        return true;
    struct bson change = DOC(m, {"name", bson_get(wanted, "name")}, {"hidden", bson_bool(hides)},
                             {EXPIRY, bson_get(wanted, EXPIRY)});
    return mover_ask(m, IN_CAIRN, collection->databases[IN_CAIRN],
                     DOC(m, {"collMod", TEXT(m, collection->name)}, {"index", change}), NULL);
}

static void say_postponed(struct mover *m, const struct moved *collection, struct bson index)
{
    say("note: index %s of %s waits for the cutover: %s", name_of(index), collection->full_name, m->run->error);
}

bool mover_update_indexes(struct mover *m, const struct moved *collection)
{
    struct doc_list wanted, existing;
    if (!mover_list_indexes(m, AT_SOURCE, collection, &wanted) ||
        !mover_list_indexes(m, IN_CAIRN, collection, &existing))
        return false;
    for (size_t i = 0; i < wanted.count && m->indexing != INDEXES_FINAL; i++)
        wanted.entries[i].value = doc_path_set(&m->context, wanted.entries[i].value, EXPIRY, BSON_NONE);
    for (size_t i = 0; i < existing.count; i++) {
        struct bson index = existing.entries[i].value;
        if (!can_become(index, namesake(wanted, index)) && !drop_index(m, collection, index)) return false;
    }
    for (size_t i = 0; i < wanted.count; i++) {
        struct bson index = wanted.entries[i].value;
        if (create_or_change(m, collection, namesake(existing, index), index)) continue;
        if (!mover_was_refused(m) || (m->indexing == INDEXES_FINAL && !m->skips_refused))
            return mover_blame(m, arena_printf(&m->context.arena, "index %s", name_of(index)));
        if (m->indexing != INDEXES_FINAL) say_postponed(m, collection, index);
        else say("left out: index %s of %s: %s", name_of(index), collection->full_name, m->run->error);
    }
    return true;
}

bool mover_postpone_indexes(struct mover *m, const struct moved *collection)
{
    bool is_duplicate = m->code == DOC_DUPLICATE_KEY, has_dropped = false;
    struct doc_list existing;
    if (!mover_list_indexes(m, IN_CAIRN, collection, &existing)) return false;
    for (size_t i = 0; i < existing.count; i++) {
        struct bson index = existing.entries[i].value;
        if (is_duplicate &&
            strstr(m->run->error, arena_printf(&m->context.arena, "index: %s dup key", name_of(index))) == NULL)
            continue;
        say_postponed(m, collection, index);
        if (!drop_index(m, collection, index)) return false;
        has_dropped = true;
    }
    return has_dropped;
}

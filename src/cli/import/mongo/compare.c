/* compare.c - compares a collection's documents on both sides, byte for byte.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each document of the source is looked up in Cairn. If Cairn has more than those, each of its documents is looked up at the
 * source. There, a TTL index may delete documents at any time. */
#include <stdlib.h>

#include "cli/import/mongo/mover_internal.h"

struct comparison {
    struct mover *mover;
    const struct moved *collection;
    struct doc_list indexes; /* of the source */
    uint64_t counts[2];      /* by enum side */
    const char *difference;  /* the first; NULL: none */
};

static bool has_expired(const struct comparison *comparison, struct bson document)
{
    struct mover *m = comparison->mover;
    for (size_t i = 0; i < comparison->indexes.count; i++) {
        struct bson index = comparison->indexes.entries[i].value, seconds = bson_get(index, "expireAfterSeconds");
        if (seconds.type == BSON_MISSING ||
            !filter_match(&m->context, filter_parse(&m->context, bson_get(index, "partialFilterExpression")), document))
            continue;
        struct doc_list dates = doc_path_elements(&m->context, document, bson_first(bson_get(index, "key")).name);
        for (size_t k = 0; k < dates.count; k++)
            if (dates.entries[k].value.type == BSON_DATE &&
                bson_number(dates.entries[k].value) + 1000 * bson_number(seconds) <= m->source_now_ms)
                return true;
    }
    return false;
}

static int compare_entries(const void *a, const void *b)
{
    return bytes_compare(((const struct doc_entry *)a)->value.data, ((const struct doc_entry *)b)->value.data);
}

static bool look_up(struct comparison *comparison, enum side side, struct doc_list documents)
{
    struct mover *m = comparison->mover;
    bool is_found[IDS_MAX] = {0};
    ASSERT(documents.count <= IDS_MAX);
    struct batches batches = mover_find(m, side, comparison->collection,
                                        DOC(m, {"filter", mover_id_filter(m, documents)}));
    qsort(documents.entries, documents.count, sizeof *documents.entries, compare_entries);
    while (mover_next(&batches)) {
        for (size_t i = 0; i < batches.documents.count; i++) {
            const struct doc_entry *same = bsearch(&batches.documents.entries[i], documents.entries, documents.count,
                                                   sizeof *same, compare_entries);
            if (same != NULL) is_found[same - documents.entries] = true;
        }
    }
    if (!batches.is_complete || (side == AT_SOURCE && !mover_ask_time(m))) return false;
    for (size_t i = 0; i < documents.count && comparison->difference == NULL; i++) {
        struct bson document = documents.entries[i].value;
        if (is_found[i] || (side == AT_SOURCE && has_expired(comparison, document))) continue;
        comparison->difference = arena_printf(&m->run->arena, "_id %s is %s in Cairn", mover_show_id(m, document),
                                              side == IN_CAIRN ? "missing or different" : "only");
    }
    return true;
}

static bool scan(struct comparison *comparison, enum side side)
{
    struct mover *m = comparison->mover;
    struct batches batches = mover_find(m, side, comparison->collection, BSON_EMPTY);
    char number[32];
    while (comparison->difference == NULL && mover_next(&batches)) {
        struct doc_list documents = mover_without_skipped(m, batches.documents);
        for (size_t at = 0; at < documents.count; at += IDS_MAX) {
            struct doc_list some = {documents.entries + at, MIN(documents.count - at, (size_t)IDS_MAX)};
            if (!look_up(comparison, side == IN_CAIRN ? AT_SOURCE : IN_CAIRN, some)) return false;
        }
        comparison->counts[side] += documents.count;
        if (import_progress_is_due(m->run))
            say("comparing: %s, %s documents", comparison->collection->full_name,
                cli_thousands(comparison->counts[side], number));
    }
    mover_stop(&batches);
    return comparison->difference != NULL || batches.is_complete;
}

/* Only the options that both servers list in the same form. */
static const char *difference_of_options(struct mover *m, struct bson wanted, struct bson existing)
{
    static const char *const paths[] = {"viewOn",           "pipeline",           "validator",
                                        "collation.locale", "collation.strength", "size"};
    if (existing.type == BSON_MISSING) return "it is missing in Cairn";
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        struct bson theirs = doc_path_get(wanted, paths[i]), ours = doc_path_get(existing, paths[i]);
        if (bson_compare(theirs.type != BSON_MISSING ? theirs : BSON_EMPTY,
                         ours.type != BSON_MISSING ? ours : BSON_EMPTY) != 0)
            return arena_printf(&m->context.arena, "its option %s differs", paths[i]);
    }
    return NULL;
}

static bool compare_once(struct mover *m, const struct moved *collection, struct bson options, struct comparison *out)
{
    struct bson reply = BSON_NONE;
    if (!mover_describe(m, IN_CAIRN, collection, &reply)) return false;
    *out = (struct comparison){m, collection,
                               .difference = difference_of_options(m, options, bson_get(reply, "options"))};
    if (out->difference != NULL || is_of_view(options)) return true;
    return mover_list_indexes(m, AT_SOURCE, collection, &out->indexes) && scan(out, AT_SOURCE) &&
           mover_ask(m, IN_CAIRN, collection->databases[IN_CAIRN], DOC(m, {"count", TEXT(m, collection->name)}),
                     &reply) &&
           (bson_number(bson_get(reply, "n")) == out->counts[AT_SOURCE] || scan(out, IN_CAIRN));
}

bool mover_compare(struct mover *m, const struct moved *collection)
{
    struct copy_record record;
    struct comparison result;
    char number[32];
    if (!mover_read_record(m, collection, &record)) return false;
    if (record.stage == COPY_SKIPPED) {
        say("left out: %s", collection->full_name);
        return true;
    }
    if (!compare_once(m, collection, record.options, &result)) return false;
    if (result.difference != NULL && m->run->options->recopy) {
        say("copying again: %s: %s", collection->full_name, result.difference);
        if (!mover_mark_stale(m, collection) || !mover_update_collection(m, collection) ||
            !compare_once(m, collection, record.options, &result))
            return false;
    }
    uint64_t count = result.counts[AT_SOURCE];
    if (result.difference != NULL) import_compared(m->run, false, "%s: %s", collection->full_name, result.difference);
    else if (is_of_view(record.options)) import_compared(m->run, true, "%s, a view", collection->full_name);
    else
        import_compared(m->run, true, "%s, %s document%s", collection->full_name, cli_thousands(count, number),
                        count == 1 ? "" : "s");
    return true;
}

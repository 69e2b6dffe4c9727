/* check.c - finds all that Cairn would refuse, before anything is copied.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Cairn itself judges definitions, in transactions that are aborted. Documents are judged here, by the code that a node runs. */
#include "cli/import/mongo/mover_internal.h"

/* The refusals that have one cause: the documents themselves, or one index. */
struct finding {
    struct collection_index index;
    uint64_t count;
    const char *first;
};

/* `index` may be missing. */
static bool try_definition(struct mover *m, const struct moved *collection, struct bson options, struct bson index)
{
    mover_begin(m);
    bool ok = mover_create(m, collection, options) &&
              (index.type == BSON_MISSING || mover_create_index(m, collection, index));
    mover_end(m, false);
    return ok;
}

/* Moves the context's error, if it has one, into the finding. */
static bool note_refusal(struct mover *m, struct finding *finding, struct bson document)
{
    if (doc_ok(&m->context)) return false;
    if (finding->count++ == 0)
        finding->first = arena_printf(&m->run->arena, "_id %s: %s", mover_show_id(m, document), m->context.message);
    doc_clear_error(&m->context);
    return true;
}

static void check_document(struct mover *m, struct finding *findings, size_t count, struct bson document)
{
    struct arena_mark mark = arena_mark(&m->context.arena);
    dry_run_document(&m->context, document);
    bool is_refused = note_refusal(m, &findings[0], document);
    for (size_t i = 1; i < count && !is_refused; i++) {
        dry_run_entries(&m->context, &findings[i].index, document);
        note_refusal(m, &findings[i], document);
    }
    arena_release(&m->context.arena, mark);
}

static bool check_documents(struct mover *m, const struct moved *collection, struct finding *findings, size_t count)
{
    struct batches batches = mover_find(m, AT_SOURCE, collection, BSON_EMPTY);
    char number[32];
    for (uint64_t checked = 0; mover_next(&batches);) {
        for (size_t i = 0; i < batches.documents.count; i++, checked++)
            check_document(m, findings, count, batches.documents.entries[i].value);
        if (import_progress_is_due(m->run))
            say("checking: %s, %s documents", collection->full_name, cli_thousands(checked, number));
    }
    for (size_t i = 0; i < count; i++) {
        if (findings[i].count == 0) continue;
        cli_thousands(findings[i].count, number);
        if (i == 0)
            import_refuse(m->run, "%s of the documents of %s, first %s", number, collection->full_name,
                          findings[i].first);
        else
            import_refuse(m->run, "index %s of %s, for %s of the documents, first %s",
                          bson_text(bson_get(findings[i].index.definition, "name")), collection->full_name, number,
                          findings[i].first);
    }
    return batches.is_complete;
}

static bool check_collection(struct mover *m, const struct moved *collection)
{
    struct bson listed;
    struct doc_list indexes;
    if (!mover_describe(m, AT_SOURCE, collection, &listed) || !mover_require_free_name(m, collection)) return false;
    struct bson options = bson_get(listed, "options");
    if (options.type != BSON_DOCUMENT) return true;
    if (!try_definition(m, collection, options, BSON_NONE)) {
        if (!mover_was_refused(m)) return false;
        import_refuse(m->run, "%s: %s", collection->full_name, m->run->error);
        options = BSON_EMPTY;
    }
    if (strcmp(bson_text(bson_get(listed, "type")), "collection") != 0) return true;
    if (!mover_list_indexes(m, AT_SOURCE, collection, &indexes)) return false;
    struct finding *findings = ARENA_ARRAY(&m->context.arena, struct finding, 1 + indexes.count);
    size_t count = 1;
    for (size_t i = 0; i < indexes.count; i++) {
        struct bson index = indexes.entries[i].value;
        if (try_definition(m, collection, options, index)) findings[count++].index = dry_run_index(&m->context, index);
        else if (!mover_was_refused(m)) return false;
        else
            import_refuse(m->run, "index %s of %s: %s", bson_text(bson_get(index, "name")), collection->full_name,
                          m->run->error);
    }
    m->checked++;
    return check_documents(m, collection, findings, count);
}

bool mover_check(struct mover *m)
{
    if (m->has_stream && !mover_try_stream(m)) return false;
    if (!m->has_stream) say("note: the source has no change stream, so its writers must stop before the copy");
    if (!mover_each_collection(m, check_collection)) return false;
    if (m->checked == 0 && m->run->refused == 0 && m->source.database != NULL)
        return import_fail(m->run, "the source has no collection in a database \"%s\"", m->source.database);
    say("Checked %zu collection%s. Users and roles are not imported.", m->checked, m->checked == 1 ? "" : "s");
    return true;
}

bool mover_require_storable(struct mover *m, struct doc_list documents)
{
    struct finding finding = {0};
    for (size_t i = 0; i < documents.count; i++) check_document(m, &finding, 1, documents.entries[i].value);
    return finding.count == 0 ||
           import_fail(m->run, "%s. Change it at the source, or leave it out with --skip-refused", finding.first);
}

struct doc_list mover_without_skipped(struct mover *m, struct doc_list documents)
{
    if (!m->skips_refused) return documents;
    struct doc_context scratch = {0};
    size_t kept = 0;
    for (size_t i = 0; i < documents.count; i++) {
        dry_run_document(&scratch, documents.entries[i].value);
        if (doc_ok(&scratch)) documents.entries[kept++] = documents.entries[i];
        doc_clear_error(&scratch);
        arena_reset(&scratch.arena);
    }
    arena_deinit(&scratch.arena);
    return (struct doc_list){documents.entries, kept};
}

/* replacements.c - see replacements.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/replacements.h"

#include "base/hash.h"
#include "data/changes/journal.h"
#include "document/collection_internal.h"

/* Among the records of sessions, none of which goes on with a zero byte. */
#define MARKS     BYTES_LIT("r\0")
#define MARKS_END BYTES_LIT("r\1")

enum { MARK_BYTES = 2 + 8 };

static struct bytes key_of(struct collection *collection, struct bson document)
{
    struct doc_context *context = collection->context;
    struct bytes id_key = index_key(context, collection->indexes, bson_get(document, "_id"));
    return stored_key(context, collection->indexes, INDEX_ENTRIES, id_key);
}

void replacement_mark(struct collection *collection, struct bson document)
{
    struct doc_context *context = collection->context;
    struct error err;
    if (!doc_ok(context)) return;
    struct bytes key = key_of(collection, document);
    doc_check_status(context, journal_remark(context->session, collection->table, key, BYTES_LIT(""), &err), &err);
}

void replacement_mark_fields(struct collection *collection, struct bson document, struct bson paths)
{
    struct doc_context *context = collection->context;
    struct error err;
    if (!doc_ok(context) || bson_count(paths) == 0) return;
    struct bytes key = key_of(collection, document);
    doc_check_status(context, journal_remark(context->session, collection->table, key, paths.data, &err), &err);
}

enum status replacements_read(struct replacements *r, struct data_session *session, uint32_t table, hlc_t ts,
                              struct wakeup **out_wait, struct error *err)
{
    *out_wait = NULL;
    if (ts != r->ts) {
        map_deinit(&r->marked);
        /* One that has fallen behind skips ahead, as the versions between may be gone. */
        if (r->reader == NULL || (r->next != NULL ? r->next->ts : versions_resolved(r->reader)) < ts) {
            versions_close(r->reader);
            r->next = NULL;
            r->reader = versions_open(session, &table, 1, (struct data_range){MARKS, MARKS_END}, ts - 1);
        }
        r->ts = ts;
    }
    for (;; r->next = NULL) {
        enum status st = r->next == NULL && versions_resolved(r->reader) < ts ? versions_next(r->reader, &r->next, err)
                                                                              : ST_OK;
        const struct data_version *mark = r->next;
        if (st != ST_OK) *out_wait = versions_wakeup(r->reader);
        if (st != ST_OK || (mark != NULL && mark->ts > ts)) return st;
        if (mark == NULL) break;
        if (mark->ts == ts && mark->exists && mark->key.n == MARK_BYTES)
            map_set(&r->marked, get_be64(mark->key.p + MARKS.n), r);
    }
    if (versions_resolved(r->reader) >= ts) return ST_OK;
    versions_hurry(r->reader, ts);
    *out_wait = versions_wakeup(r->reader);
    return ST_OK;
}

bool replacements_have(const struct replacements *r, struct bytes document_key)
{
    return map_get(&r->marked, hash64(document_key, 0)) != NULL;
}

void replacements_deinit(struct replacements *r)
{
    versions_close(r->reader);
    map_deinit(&r->marked);
}

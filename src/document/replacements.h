/* replacements.h - tells a change stream which documents and subdocuments were replaced as a whole, as their versions do not show that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a replacement puts a remark into its transaction's journal. The history from before cluster version 4 has a
 *            mark instead. A stream follows the marks with a reader of their own, because a mark may come after its document
 *            among the versions of a commit. Marks expire with the records of sessions (record.h).
 * Ownership: a zeroed struct replacements is ready. Its reader borrows the session. */
#ifndef CAIRN_DOCUMENT_REPLACEMENTS_H
#define CAIRN_DOCUMENT_REPLACEMENTS_H

#include "data/changes/versions.h"
#include "document/collection.h"

/* After collection_write has replaced the document. */
void replacement_mark(struct collection *collection, struct bson document);
/* After it has updated the document. `paths` is from update_replaced_paths, and becomes the remark's detail, which is otherwise
 * empty. */
void replacement_mark_fields(struct collection *collection, struct bson document, struct bson paths);

struct replacements {
    struct version_reader *reader;
    const struct data_version *next; /* read already, and later than `ts` */
    hlc_t ts;
    struct map marked; /* at that time: the hashes of the documents' keys */
};

/* Reads the marks of a commit; times must not go back. If *out_wait is not NULL, wait for it and call again. Errors as versions_next. */
enum status replacements_read(struct replacements *r, struct data_session *session, uint32_t table, hlc_t ts,
                              struct wakeup **out_wait, struct error *err);
bool replacements_have(const struct replacements *r, struct bytes document_key);
void replacements_deinit(struct replacements *r);

#endif

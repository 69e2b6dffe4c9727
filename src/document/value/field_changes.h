/* field_changes.h - changes many fields of one document or array in two passes, one that reads and one that copies.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both functions take the changes sorted by name, as strcmp sorts, with each name once. */
#ifndef CAIRN_DOCUMENT_VALUE_FIELD_CHANGES_H
#define CAIRN_DOCUMENT_VALUE_FIELD_CHANGES_H

#include "document/value/document.h"

struct field_change {
    const char *name;
    struct bson old;
    struct bson value; /* a missing one removes a field, and makes an element null */
};

/* Sets `old`, which the caller has zeroed, for each name that `root` has. */
void field_changes_read(struct bson root, struct field_change *changes, size_t count);
/* Returns `root` itself if each value is its `old`. New fields come last, and new elements after nulls up to their index. A missing
 * root counts as an empty document. */
struct bson field_changes_apply(struct doc_context *context, struct bson root, const struct field_change *changes,
                                size_t count);

#endif

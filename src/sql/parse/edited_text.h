/* edited_text.h - a text with some parts replaced, and the way back from its positions to those of the original.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: set `original` and leave the rest zero. The original is borrowed.
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_EDITED_TEXT_H
#define CAIRN_SQL_PARSE_EDITED_TEXT_H

#include "base/bytes.h"

struct edited_text {
    struct bytes original;
    struct buf text, edits;
    struct edited_text *earlier; /* whose edits made `original`, or NULL; borrowed */
};

void edited_text_deinit(struct edited_text *edited);
static inline bool edited_text_differs(const struct edited_text *edited) { return edited->edits.n != 0; }

/* Replaces `size` bytes of the original. Returns false, and does nothing, unless they lie after all earlier edits. */
bool edited_text_replace(struct edited_text *edited, size_t at, size_t size, const char *with);

/* A NUL follows the bytes. */
struct bytes edited_text_peek(struct edited_text *edited);

/* A position within a replacement gives the start of what it replaced. */
size_t edited_text_origin(const struct edited_text *edited, size_t position);

/* These go back through the earlier texts too. NULL stands for a text without edits. */
size_t edited_text_first_origin(const struct edited_text *edited, size_t position);
bool edited_text_is_replacement(const struct edited_text *edited, size_t position);

#endif

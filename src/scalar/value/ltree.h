/* ltree.h - the types of the extension ltree: paths of labels, and patterns for them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: a value of either type is its text, in one spelling. The dot is below every byte of a label, so the order of the
 *             bytes is that of the labels. */
#ifndef CAIRN_SCALAR_VALUE_LTREE_H
#define CAIRN_SCALAR_VALUE_LTREE_H

#include "scalar/value/type_io.h"

enum { LTREE_LEVELS_MAX = 65535 };
extern const struct type_io ltree_io, lquery_io;

/* Takes what is before the next `separator` off `rest`. False if nothing is left. */
bool ltree_next_part(struct bytes *rest, uint8_t separator, struct bytes *out);
size_t ltree_depth(struct bytes path);
bool ltree_matches(struct sql_context *context, struct bytes path, struct bytes pattern, bool *out);

#endif

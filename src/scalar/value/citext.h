/* citext.h - text that is compared without regard to case.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: case is Unicode's simple mapping of one character to one, in every database: keys are made without the schema. */
#ifndef CAIRN_SCALAR_VALUE_CITEXT_H
#define CAIRN_SCALAR_VALUE_CITEXT_H

#include "scalar/value/value.h"

/* The lower case of the character at *at, which it passes. */
uint32_t citext_next(struct bytes text, size_t *at);
int citext_compare(struct bytes a, struct bytes b);
void citext_put_lower(struct value text, struct buf *out);
void citext_put_upper(struct value text, struct buf *out);

#endif

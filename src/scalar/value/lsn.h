/* lsn.h - positions in a log, and the type pg_lsn.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:    a value is the LSN's text with eight digits in each half, which sorts as the number does. Earlier releases gave
 *            LSNs as text, so a view of theirs may take the value for text. For their programs, the cast to text is implicit.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_LSN_H
#define CAIRN_SCALAR_VALUE_LSN_H

#include "scalar/value/type_io.h"

struct lsn_text {
    char text[18];
};
const char *lsn_format(struct lsn_text *space, uint64_t lsn); /* the texts of LSNs sort as the LSNs do */
bool lsn_parse(struct bytes text, uint64_t *out);

extern const struct type_io lsn_io;

struct value lsn_value(struct arena *arena, uint64_t lsn);
uint64_t lsn_number(struct value value);

#endif

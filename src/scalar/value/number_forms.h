/* number_forms.h - the ways to write a number that came with PostgreSQL 16: 0x1f, 0o17, 0b101 and 1_000.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_NUMBER_FORMS_H
#define CAIRN_SCALAR_VALUE_NUMBER_FORMS_H

#include "base/bytes.h"

enum { PREFIXED_DIGITS_MAX = 512 }; /* after 0x, 0o or 0b, since the conversion takes quadratic time */

enum number_form {
    NUMBER_OTHER, /* plain decimal, or no number at all */
    NUMBER_REWRITTEN,
    NUMBER_TOO_LONG,
};

/* `text` has no sign. With NUMBER_REWRITTEN, `out` has got its plain decimal form; otherwise it may have got a part. */
enum number_form number_rewrite(struct bytes text, struct buf *out);

#endif

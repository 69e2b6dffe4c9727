/* encodings.h - conversion between UTF-8 and other encodings, and Unicode's tables.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_TEXT_ENCODINGS_H
#define CAIRN_SCALAR_FUNC_TEXT_ENCODINGS_H

#include "scalar/func/func.h"

/* The first entry is hidden: casefold in a collation of ICU. In the others, casefold is lower. */
extern const struct function encoding_functions[];

/* convert_from and convert_to. */
bool text_from_encoding(struct call *call, const struct value *args, struct value *out);
bool text_to_encoding(struct call *call, const struct value *args, struct value *out);

#endif

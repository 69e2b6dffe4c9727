/* text_style.h - the output of dates, intervals and bytea in the styles that are not PostgreSQL's defaults.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_TEXT_STYLE_H
#define CAIRN_SCALAR_VALUE_TEXT_STYLE_H

#include "scalar/value/value.h"

/* Writes the value and returns true if the context has a style for its type that is not the default. */
bool text_style_format(const struct sql_context *context, uint32_t type, struct value value, struct buf *out);

#endif

/* datetime_read.h - reads a date or a time by a template: to_date, to_timestamp, and .datetime() of JSON paths.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: 22007 for text that does not fit the template, 22008 and 22009 for fields out of range. */
#ifndef CAIRN_SCALAR_FUNC_DATETIME_DATETIME_READ_H
#define CAIRN_SCALAR_FUNC_DATETIME_DATETIME_READ_H

#include "scalar/value/value.h"

struct read_moment {
    uint32_t type;
    int32_t offset_s; /* of the zone that the text gave, or 0 */
    struct value value;
};

/* The caller sets the type to date or timestamptz, or to TYPE_NONE for the SQL standard's way: the template's fields
 * then decide the type, and the text must match the whole template exactly. */
bool datetime_read(struct sql_context *context, struct bytes text, struct bytes template, struct read_moment *moment);

#endif

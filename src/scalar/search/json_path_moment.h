/* json_path_moment.h - the dates and times that .datetime() makes while a JSON path runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a moment travels as a jsonb string whose first byte is no UTF-8. It becomes a real string in the result. */
#ifndef CAIRN_SCALAR_SEARCH_JSON_PATH_MOMENT_H
#define CAIRN_SCALAR_SEARCH_JSON_PATH_MOMENT_H

#include "scalar/value/jsonb.h"

enum { MOMENT_MARK = 0xff };

static inline bool item_is_moment(struct bytes item)
{
    return jsonb_kind(item) == JSON_KIND_STRING && item.n > 1 && item.p[1] == MOMENT_MARK;
}

/* Without a template (a NULL pointer) it takes the forms of ISO 8601. Such a form may end in Z or in an abbreviation such as EST,
 * but before edition 2 only with `takes_zone_names`. */
bool moment_read(struct sql_context *context, struct bytes text, struct bytes template, bool takes_zone_names,
                 struct bytes *out);
struct bytes moment_make(struct arena *arena, uint32_t type, struct value value); /* a timestamptz is shown in UTC */
/* Casts to another type of moment, and rounds unless the precision is -1. Errors are 22031 if the moment lacks the date or the
 * time that the type needs, and 0A000 if the cast needs the session's zone but `uses_zone` is false. */
bool moment_cast(struct sql_context *context, struct bytes item, uint32_t type, int32_t precision, bool uses_zone,
                 struct bytes *out);
struct value moment_value(struct bytes item);
uint32_t moment_type(struct bytes item);
struct bytes moment_to_string(struct sql_context *context, struct bytes item);
/* *out is NULL if one has a date and the other has none. Comparing a moment with a zone and one without is error 0A000
 * unless `uses_zone`. */
bool moment_compare(struct sql_context *context, struct bytes a, struct bytes b, bool uses_zone, struct value *out);

#endif

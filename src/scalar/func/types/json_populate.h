/* json_populate.h - from JSON to values of any type.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_TYPES_JSON_POPULATE_H
#define CAIRN_SCALAR_FUNC_TYPES_JSON_POPULATE_H

#include "scalar/func/func.h"
#include "scalar/value/composite.h"

extern const struct function json_populate_functions[];

/* The text of a json or jsonb value, as the next two take it. */
bool json_as_text(struct sql_context *context, uint32_t type, struct value json, struct bytes *out);
/* `base`, which may be NULL, is a row that gives the fields which the JSON does not have. */
bool value_from_json(struct sql_context *context, const struct row_field *field, struct value base, struct bytes json,
                     struct value *out);
bool fields_from_json(struct sql_context *context, struct row_type row, struct value base, struct bytes object,
                      struct value *out);
/* The fields of the result of a function that returns the type of `base`, its first argument. */
bool record_fields_for(struct call *call, struct value base, struct row_type *out);

#endif

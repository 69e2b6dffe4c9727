/* composite.h - values of composite types, and of the row types of relations.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: such a value is a record (array.h) whose fields have exactly the names and types that its type declares. */
#ifndef CAIRN_SCALAR_VALUE_COMPOSITE_H
#define CAIRN_SCALAR_VALUE_COMPOSITE_H

#include "scalar/value/array.h"

/* The fields of such a type, through the context's hook. */
bool row_type_find(struct sql_context *context, uint32_t type, struct row_type *out);
/* There is a value for each field, of the field's type. */
bool composite_make(struct sql_context *context, struct row_type type, const struct value *fields, struct value *out);
bool composite_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out);
bool composite_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out);
bool composite_from_record(struct sql_context *context, uint32_t type, enum cast_context where, struct value record,
                           struct value *out);
/* Reads a field from its text, or checks that it may be NULL if `text` is. */
bool field_from_text(struct sql_context *context, const struct row_field *field, struct value text, struct value *out);
/* Reads a field of a row or a bound of a range, up to one of the `ends` outside quotes, and leaves `text` there. It gives
 * NULL for nothing at all. False if the text ends first. */
bool take_quoted_part(struct arena *arena, struct bytes *text, const char *ends, struct value *out);

#endif

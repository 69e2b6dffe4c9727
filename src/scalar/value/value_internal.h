/* value_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_VALUE_INTERNAL_H
#define CAIRN_SCALAR_VALUE_VALUE_INTERNAL_H

#include "scalar/value/value.h"

/* cast.c. The value is not NULL. */
bool value_apply_modifier(struct sql_context *context, uint32_t type, int32_t modifier, enum cast_context where,
                          struct value value, struct value *out);

/* array_io.c. `type` is the array's. */
bool array_parse(struct sql_context *context, uint32_t type, int32_t modifier, struct bytes text, struct value *out);
bool array_format(struct sql_context *context, uint32_t type, struct value array, struct buf *out);
bool array_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out);
bool array_send(struct sql_context *context, struct value array, struct buf *out);
bool record_format(struct sql_context *context, struct value record, struct buf *out);
bool record_send(struct sql_context *context, uint32_t type, struct value record, struct buf *out);

#endif

/* json_build.h - any value as JSON text, as to_json gives it, and the constructors of SQL/JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_TYPES_JSON_BUILD_H
#define CAIRN_SCALAR_FUNC_TYPES_JSON_BUILD_H

#include "scalar/func/func.h"

bool value_to_json(struct sql_context *context, uint32_t type, struct value value, struct buf *out); /* takes NULL */

enum json_constructor { JSON_OF_VALUE, JSON_OF_ELEMENTS, JSON_OF_PAIRS, JSON_OF_ELEMENT_ROWS, JSON_OF_PAIR_ROWS };

/* The function or aggregate behind JSON_SCALAR, JSON_ARRAY and their kin. It gives the call's result type, json or jsonb. One that
 * is no aggregate counts as immutable: the caller sees to arguments whose text depends on the session. */
const struct function *json_constructor(enum json_constructor kind, bool skips_nulls, bool unique_keys);

/* Takes text that json_validate has accepted. Fails with 22030 if an object in it has a key twice. */
bool json_check_unique_keys(struct sql_context *context, struct bytes text);

#endif

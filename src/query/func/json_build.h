/* json_build.h - any value as JSON text, as to_json gives it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_FUNC_JSON_BUILD_H
#define CAIRN_QUERY_FUNC_JSON_BUILD_H

#include "query/value/value.h"

bool value_to_json(struct sql_context *context, uint32_t type, struct value value, struct buf *out); /* takes NULL */

#endif

/* json_build.h - any value as JSON text, as to_json gives it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_JSON_BUILD_H
#define CAIRN_SCALAR_FUNC_JSON_BUILD_H

#include "scalar/value/value.h"

bool value_to_json(struct sql_context *context, uint32_t type, struct value value, struct buf *out); /* takes NULL */

#endif

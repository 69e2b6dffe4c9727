/* index_properties.h - pg_index_has_property and its two relatives.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An unknown object or property gives NULL. */
#ifndef CAIRN_SQL_SYSTEM_FUNCTIONS_INDEX_PROPERTIES_H
#define CAIRN_SQL_SYSTEM_FUNCTIONS_INDEX_PROPERTIES_H

#include "scalar/func/func.h"

bool index_method_has_property(struct call *call, const struct value *args, struct value *out);
bool index_has_property(struct call *call, const struct value *args, struct value *out);
bool index_column_has_property(struct call *call, const struct value *args, struct value *out);

#endif

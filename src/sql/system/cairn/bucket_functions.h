/* bucket_functions.h - cairn.register_bucket, cairn.unregister_bucket and cairn.registered_buckets.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_BUCKET_FUNCTIONS_H
#define CAIRN_SQL_SYSTEM_CAIRN_BUCKET_FUNCTIONS_H

#include "scalar/func/func.h"

bool register_bucket(struct call *call, const struct value *args,
                     struct value *out); /* with one argument, removes it */
bool registered_buckets_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column registered_bucket_columns[];

#endif

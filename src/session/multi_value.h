/* multi_value.h - what GET answers for a key of a multi table that merges, in every protocol. Pure.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SESSION_MULTI_VALUE_H
#define CAIRN_SESSION_MULTI_VALUE_H

#include "table/definition.h"

#define MULTI_WRONGTYPE "WRONGTYPE Operation against a key holding the wrong kind of value"

/* Appends the result (model/result.h) for a merged value (model/crdt.h): a string, nil or an error. */
void multi_value_get(struct bytes value, enum table_conflicts conflicts, struct buf *out);

#endif

/* topics.h - cairn.topics(), which lists Kafka's topics.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_TOPICS_H
#define CAIRN_SQL_SYSTEM_CAIRN_TOPICS_H

#include "sql/system/system_internal.h"

extern const struct function_column topic_columns[];
bool topics_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);

#endif

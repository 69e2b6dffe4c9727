/* key_start.h - the value that the start of a key stands for, to be shown. encoding.c has the code.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_KEY_START_H
#define CAIRN_SCALAR_VALUE_KEY_START_H

#include "scalar/value/value.h"

/* `key` is a rising key of one value, perhaps cut short. A text or a number is then cut short too, and a number loses its scale.
 * False for a type that has no such start, such as an array. */
bool value_of_key_start(struct sql_context *context, uint32_t type, struct bytes key, struct value *out);

#endif

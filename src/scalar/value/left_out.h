/* left_out.h - what a reader gets in place of a long value that it has not asked for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it tells only that the value is not NULL. No function of a type may be given it, and it is never stored.
 * Threading: values only. */
#ifndef CAIRN_SCALAR_VALUE_LEFT_OUT_H
#define CAIRN_SCALAR_VALUE_LEFT_OUT_H

#include "scalar/value/value.h"

enum { LEFT_OUT_SCALE = INT16_MIN }; /* no numeric has it */

static inline struct value value_left_out(void) { return (struct value){.scale = LEFT_OUT_SCALE}; }
static inline bool value_is_left_out(struct value value) { return value.scale == LEFT_OUT_SCALE; }

#endif

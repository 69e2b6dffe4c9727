/* support.h - what the implementations of functions share, also those in other folders.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_SUPPORT_H
#define CAIRN_SCALAR_FUNC_SUPPORT_H

#include "scalar/func/func.h"
#include "scalar/value/array.h"
#include "scalar/value/scalar.h"

/* Sets the result and returns true, so that a function can end with `return give(out, ...)`. */
static inline bool give(struct value *out, struct value value)
{
    *out = value;
    return true;
}

static inline bool end_of_set(struct set_state *state)
{
    state->done = true;
    return true;
}

#endif

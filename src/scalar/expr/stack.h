/* stack.h - the stack that recursion over SQL needs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: 54001 if no statement can have so much; 53200 if others hold what the node has for deep stacks (env/fiber_stack.h). */
#ifndef CAIRN_SCALAR_EXPR_STACK_H
#define CAIRN_SCALAR_EXPR_STACK_H

#include "scalar/value/error.h"

/* Makes sure that so many bytes of the fiber's stack are unused. sql_check_stack (builder.h) asks for the usual amount. */
bool sql_reserve_stack(size_t bytes, struct sql_error *error);

#endif

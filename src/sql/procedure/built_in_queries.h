/* built_in_queries.h - runs the built-in functions that are queries (system/functions/query_functions.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_PROCEDURE_BUILT_IN_QUERIES_H
#define CAIRN_SQL_PROCEDURE_BUILT_IN_QUERIES_H

#include "scalar/func/func.h"

/* A table for sql/built_in, which has it filled once before it registers it. */
extern struct function built_in_queries[];
void built_in_queries_fill(void);

#endif

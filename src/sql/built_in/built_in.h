/* built_in.h - registers what is built into SQL: functions, extensions, types, virtual relations and the runner of routines.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   low folders look these up, and higher ones define them. A look-up before this call fails an assertion.
 * Threading: the first call must come before any other thread uses SQL. Later calls change nothing. */
#ifndef CAIRN_SQL_BUILT_IN_BUILT_IN_H
#define CAIRN_SQL_BUILT_IN_BUILT_IN_H

struct function;

/* `front_end_functions` is the table of a layer above sql: cql_functions, or NULL in a test that does not link it. It must
 * be the same in each call. */
void sql_register_built_ins(const struct function *front_end_functions);

#endif

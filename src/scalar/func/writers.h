/* writers.h - what the binder knows of the built-in functions that write, or that run queries.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_WRITERS_H
#define CAIRN_SCALAR_FUNC_WRITERS_H

/* It continues enum function_flag. A statement that calls such a function runs to its end at once, and keeps its writes. */
enum { FUNCTION_WRITES = 1 << 20 };
/* It runs a query that its caller gives as text, so its statement and its role are treated as for a user's function. */
enum { FUNCTION_RUNS_QUERY = 1 << 21 };

#endif

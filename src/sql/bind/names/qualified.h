/* qualified.h - refuses names that are qualified with another database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a session sees one database, and whatever resolves a name reads only its last two parts. So a client's
 *            text is checked here, once and as a whole, before any of its names is resolved.
 * Threading: any thread or fiber. It takes less time than parsing did, and does not yield.
 * Errors:    0A000 for a name in another database; 42601 for a name with too many parts. */
#ifndef CAIRN_SQL_BIND_NAMES_QUALIFIED_H
#define CAIRN_SQL_BIND_NAMES_QUALIFIED_H

#include "sql/parse/parse.h"

#define SQL_CROSS_DATABASE "cross-database references are not implemented" /* how the 0A000 message begins */

/* Checks each name in a statement or an expression. */
bool sql_check_qualified_names(const PgQuery__Node *root, const char *database, struct sql_error *err);

#endif

/* conditions.h - the names that PL/pgSQL has for SQLSTATEs.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PARSE_CONDITIONS_H
#define CAIRN_SQL_PARSE_CONDITIONS_H

#include <stddef.h>

const char *condition_sqlstate(const char *name, size_t which); /* a few names have two; NULL past the last */
const char *condition_name(const char *sqlstate);               /* or NULL */
bool condition_is_sqlstate(const char *text);

#endif

/* lower_commands.h - the newer syntax of DDL, COPY and GRANT.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a pass of lower.h:
 *              SET STATISTICS | STORAGE | ACCESS METHOD DEFAULT    -1, "default", heap
 *              SET EXPRESSION AS (e)                               SET DEFAULT e, marked with MARK_EXPRESSION
 *              STORAGE s in a column's definition                  nothing, as SET STORAGE keeps nothing either
 *              CREATE STATISTICS, REINDEX without a name           the name MARK_NO_NAME
 *              CLUSTER (VERBOSE)                                   CLUSTER VERBOSE
 *              ALTER DOMAIN … ADD NOT NULL                         SET NOT NULL
 *              ALTER OPERATOR … SET (HASHES)                       HASHES = true
 *              COPY … (option DEFAULT)                             'default'
 *              COPY … FORCE [NOT] NULL *                           the column MARK_ALL_COLUMNS
 *              GRANT r TO m WITH INHERIT b                         one more member: MARK_INHERIT or MARK_NO_INHERIT
 *              … WITH SET TRUE, ADMIN FALSE                        nothing; the other values are refused
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_LOWER_COMMANDS_H
#define CAIRN_SQL_PARSE_LOWER_COMMANDS_H

#include "sql/parse/lower.h"

#define MARK_EXPRESSION  SQL_RESERVED("expression")
#define MARK_NO_NAME     SQL_RESERVED("no name")
#define MARK_ALL_COLUMNS SQL_RESERVED("all")
#define MARK_INHERIT     SQL_RESERVED("inherit")
#define MARK_NO_INHERIT  SQL_RESERVED("no inherit")

bool lower_commands(struct edited_text *edited, struct sql_error *err);

#endif

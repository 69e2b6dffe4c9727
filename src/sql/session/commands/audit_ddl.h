/* audit_ddl.h - a transaction's changes of the schema, for the audit log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the changes are taken from the catalog at the commit, so those made by routines and by CASCADE are among them, and
 *            those that were rolled back are not. Each goes with the client's statement that was running when it was made.
 * Threading: the session's fiber. Nothing blocks. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_AUDIT_DDL_H
#define CAIRN_SQL_SESSION_COMMANDS_AUDIT_DDL_H

#include "base/bytes.h"
#include "base/status.h"

struct sql_session;

void audit_ddl_statement(struct sql_session *session, const char *text); /* it begins; the text has no constants */
void audit_ddl_commit(struct sql_session *session, enum status outcome);

#endif

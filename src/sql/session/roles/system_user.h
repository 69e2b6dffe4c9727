/* system_user.h - SYSTEM_USER: how a client has proved who it is.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SESSION_ROLES_SYSTEM_USER_H
#define CAIRN_SQL_SESSION_ROLES_SYSTEM_USER_H

struct sql_session;

/* `method` is PostgreSQL's name for it. Without this call, SYSTEM_USER is NULL. */
void sql_session_set_system_user(struct sql_session *session, const char *method, const char *user);

#endif

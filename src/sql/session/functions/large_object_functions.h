/* large_object_functions.h - what the session does with the descriptors of its open large objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * As in PostgreSQL, going back to a savepoint closes the descriptors that were opened since, and moves no other. But a statement that
 * is run again must find them as its first attempt did. */
#ifndef CAIRN_SQL_SESSION_FUNCTIONS_LARGE_OBJECT_FUNCTIONS_H
#define CAIRN_SQL_SESSION_FUNCTIONS_LARGE_OBJECT_FUNCTIONS_H

#include <stddef.h>
#include <stdint.h>

struct sql_session;

size_t descriptors_kept_bytes(struct sql_session *session);
uint64_t descriptors_mark(const struct sql_session *session);
void descriptors_close_since(struct sql_session *session, uint64_t mark);
void descriptors_begin_statement(struct sql_session *session);
void descriptors_repeat_statement(struct sql_session *session);
void descriptors_close_all(struct sql_session *session);

#endif

/* query_settings.h - settings that a database stores for a query id, to mend a plan without changing the client.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   they hide the session's values while such a statement is planned and while it runs. Statements inside it inherit them,
 *            unless they have their own. EXPLAIN and PREPARE use those of the statement in them.
 * Storage:   an object of kind OBJECT_QUERY_SETTINGS for each id, which is its name. So they change in transactions, and are in backups
 *            and branches, as all definitions are. `options` has each name and each value on a line; `comment` is the statement's text.
 * Threading: the session's fiber. Only the SQL functions block. */
#ifndef CAIRN_SQL_SESSION_ADVICE_QUERY_SETTINGS_H
#define CAIRN_SQL_SESSION_ADVICE_QUERY_SETTINGS_H

#include "scalar/func/func.h"

struct schema_view;
struct sql_session;
struct statement;

struct query_settings_scope {
    struct buf own; /* empty: nothing was changed */
    struct bytes outer;
};

/* Puts the settings into effect that the view, which may be NULL, has for the statement. query_settings_leave must follow. */
struct query_settings_scope query_settings_enter(struct sql_session *session, struct schema_view *view,
                                                 struct statement *statement);
void query_settings_leave(struct sql_session *session, struct query_settings_scope *scope);
uint64_t query_settings_hash(const struct sql_session *session); /* of those in effect; 0: none */

bool query_settings_set(struct call *call, const struct value *arguments, struct value *out);
bool query_settings_reset(struct call *call, const struct value *arguments, struct value *out);
extern const struct function_column query_settings_columns[];
bool query_settings_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);

#endif

/* view_rules_ddl.h - the options lookup, emit, store_rows and topic_format of a continuous view.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: false, with the error in ddl->err. Whether the query suits the options is decided when it is compiled. */
#ifndef CAIRN_SQL_DDL_VIEWS_VIEW_RULES_DDL_H
#define CAIRN_SQL_DDL_VIEWS_VIEW_RULES_DDL_H

#include "sql/ddl/ddl_internal.h"

bool view_rules_has_option(const char *name);
bool view_rules_read_option(struct ddl *ddl, const PgQuery__DefElem *option, struct view_request *request);
/* After all options have been read, also the retention. */
bool view_rules_check(struct ddl *ddl, const struct view_request *request);
/* For a view whose topic gets upserts: finds the columns that topic_key names. */
bool view_rules_set_upsert_keys(struct ddl *ddl, struct relation *view, const char *names);
/* Stores which of on_lost_input and when_stopped these options, which have been checked, set to 'warn'. */
void view_rules_note_warnings(struct relation *view, PgQuery__Node *const *options, size_t count, bool resets,
                              struct arena *arena);

#endif

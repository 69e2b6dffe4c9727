/* event_trigger_ddl.h - CREATE, ALTER and DROP EVENT TRIGGER, and which commands fire one.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_ROUTINES_EVENT_TRIGGER_DDL_H
#define CAIRN_SQL_DDL_ROUTINES_EVENT_TRIGGER_DDL_H

#include "sql/parse/parse.h"

struct ddl;

const char *event_trigger_statement_tag(const PgQuery__Node *node); /* NULL if it is about something else */
bool event_trigger_statement_run(struct ddl *ddl, const PgQuery__Node *node);
bool tag_fires_event_triggers(const char *tag);

#endif

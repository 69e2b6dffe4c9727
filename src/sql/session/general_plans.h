/* general_plans.h - simple queries that differ only in their literals share one plan, and are not parsed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    such a statement keeps its own text, for logs and views, and borrows the tree of its general text (parse/literals.h),
 *             which is an entry of the statement cache. Each attempt gives the literals to the general plan as its parameters.
 * Invariants: the result is that of the statement's own plan. If the general plan might be worse, or anything fails before the run,
 *             the own text is parsed and planned after all. So errors keep their order and their positions.
 * Threading:  the session's fiber. */
#ifndef CAIRN_SQL_SESSION_GENERAL_PLANS_H
#define CAIRN_SQL_SESSION_GENERAL_PLANS_H

#include "sql/session/session_internal.h"

/* NULL if the text has to be parsed. A general text is parsed when it is seen again, unless that is by `is_repeated` own text. */
struct statement *general_statement_for(struct sql_session *session, struct bytes text, bool is_repeated);

/* Gives the portal of such a statement its plan and its parameters. Or it gives the statement its own tree, and the portal no plan. */
bool general_plan_portal(struct sql_session *session, struct portal *portal, struct sql_error *err);

#endif

/* grants.h - the grants that are stored with a relation, and default privileges. Both change with the transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_DDL_GRANTS_H
#define CAIRN_QUERY_DDL_GRANTS_H

#include "query/catalog/defaults.h"

struct ddl;

/* Does nothing if that would change nothing. */
bool grants_change_stored(struct sql_txn *txn, uint32_t oid, struct stored_grant grant, bool add,
                          struct sql_error *err);
bool grants_take_defaults(struct ddl *ddl, struct relation *object); /* for a new one */
bool grants_take_routine_defaults(struct ddl *ddl, struct relation *object);
void grants_change(struct relation *object, struct stored_grant grant, bool add); /* of one that is being edited */

#endif

/* undo_internal.h - what undo.c and undo_cascade.c share. A relation that is called `then` is of the time before the loss.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_UNDO_UNDO_INTERNAL_H
#define CAIRN_SQL_DDL_UNDO_UNDO_INTERNAL_H

#include "sql/catalog/roles/past_grants.h"
#include "sql/ddl/ddl_internal.h"

struct undo {
    struct ddl *ddl;
    const char *name; /* bare, or with its schema */
    uint32_t oid;     /* 0: no loss was found */
    bool dropped;
    hlc_t at;
    struct sql_txn *past;  /* just before */
    struct sql_txn *after; /* just after */
    struct oid_list heirs; /* those that were lost with the table */
    struct map visited;    /* by oid */
    struct buf queries;    /* of oids: the policies and routines that have come back */
    struct buf tables;     /* of oids: those that have come back */
    struct later_grants later;
};

/* ---- undo.c ---- */

/* Whether a column, an index, a trigger or a stored expression of `user` needs the object, or `user` lies in it. */
bool undo_needs(struct undo *undo, const struct relation *user, const struct relation *object, bool *out);
bool undo_has_same_name(struct undo *undo, const struct relation *now, const struct relation *then);
/* Whether the names in the object's query would now mean the relations and columns that they meant. */
bool undo_has_same_meaning(struct undo *undo, const struct relation *then, bool *out);
/* Stores the object again with all that it needs, and with its rows if it has any. */
bool undo_store_again(struct undo *undo, const struct relation *then);
bool undo_has_parent(struct ddl *ddl, const struct relation *table, const struct constraint *foreign);

/* ---- undo_cascade.c ---- */

/* Brings back what was dropped because it depended on undo->tables. */
bool undo_cascade(struct undo *undo);

#endif

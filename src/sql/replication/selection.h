/* selection.h - which rows and columns of a table some publications send, and under which name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a selection lies in the arena, and is valid as long as the transaction's names show the same schema.
 * Threading: the transaction's fiber. */
#ifndef CAIRN_SQL_REPLICATION_SELECTION_H
#define CAIRN_SQL_REPLICATION_SELECTION_H

#include "sql/catalog/replication/publication.h"
#include "sql/catalog/txn/txn.h"

/* The arrays have an element for each column. */
struct selection {
    const struct relation *table;
    const struct relation *as; /* the table, or an ancestor; NULL: nothing is sent */
    unsigned actions;          /* enum published_action */
    bool *is_key;              /* NULL: the table has no identity, or the whole row is its identity */
    bool *is_sent;
    bool lists_differ;   /* the publications disagree on `is_sent` */
    unsigned unfiltered; /* the actions for which some publication sends all rows */
    struct row_filter *filters;
    struct arena *arena;
};

/* `publications` are names, each with its zero. */
struct selection *selection_new(struct sql_names *names, struct bytes publications, const struct relation *table,
                                struct arena *arena);
/* Sets *row, a stored one or none, to none unless it passes one of the action's filters. */
bool selection_filter(struct sql_txn *txn, const struct selection *selection, enum published_action action,
                      struct arena *scratch, struct bytes *row, struct sql_error *err);

#endif

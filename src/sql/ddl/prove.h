/* prove.h - the step that ends DDL: it tests stored rows against each rule that is not yet proven for them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the other steps only change definitions, and copy rows. This one compares the last definition of each table with
 *            the one that the statement found, so no kind of statement can forget a rule.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_DDL_PROVE_H
#define CAIRN_SQL_DDL_PROVE_H

#include "sql/ddl/ddl_internal.h"

void prove_note_change(struct ddl *ddl, uint32_t oid); /* before the object is stored */
/* The writer has copied the rows of a table into this stored definition, and so has applied its NOT NULL and CHECK. */
void prove_note_rewrite(struct ddl *ddl, const struct relation *table);
/* A stored table has got rows that were written under other definitions, so nothing is proven for them. */
void prove_note_foreign_rows(struct ddl *ddl, uint32_t oid);
/* The object as the statement found it; NULL if the statement has made it. */
const struct relation *prove_original(struct ddl *ddl, uint32_t oid);

bool prove_changes(struct ddl *ddl);
void prove_forget(struct ddl *ddl); /* the changes are committed or rolled back */

#endif

/* index_method.h - CREATE INDEX ... USING a method other than btree.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_INDEXES_INDEX_METHOD_H
#define CAIRN_SQL_DDL_INDEXES_INDEX_METHOD_H

#include "sql/ddl/ddl_internal.h"

/* Sets the method of a new index, before it has keys. */
bool index_set_method(struct ddl *ddl, struct index *index, const PgQuery__IndexStmt *node);
/* Checks a key's operator class, and stores it unless it is the default. `element` is NULL if the key's type has changed. */
bool index_set_class(struct ddl *ddl, struct relation *table, const struct index *index, struct index_key *key,
                     const PgQuery__IndexElem *element);
/* Decides from its keys whether the index is inverted, and their forms. `exclusion` is the constraint that it serves, or NULL. */
void index_choose_layout(struct index *index, const struct constraint *exclusion);
/* The same for REINDEX, which gives extents to an index that was made without them. */
void index_renew_layout(struct index *index, const struct constraint *exclusion);
/* Gives a notice for each key that serves fewer conditions than it does in PostgreSQL. */
void index_report_limits(struct ddl *ddl, const struct index *index);
bool index_needs_extension(struct ddl *ddl, const struct index *index, const char *extension);
/* Sets or resets a storage parameter of PostgreSQL's. It is kept for the catalogs, and has no effect. */
bool index_keep_option(struct ddl *ddl, struct relation *table, struct index *index, PgQuery__Node *const *option,
                       bool resets);
bool alter_index(struct ddl *ddl, const PgQuery__AlterTableStmt *node); /* SET and RESET */
/* Fails if the element names an operator class, and its schema or the search path does not find that. */
bool index_check_class_name(struct ddl *ddl, enum index_method method, const PgQuery__IndexElem *element);

#endif

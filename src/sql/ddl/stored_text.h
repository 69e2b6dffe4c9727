/* stored_text.h - for an expression that is stored outside the table whose columns it names. ddl_internal.h has the rest.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_STORED_TEXT_H
#define CAIRN_SQL_DDL_STORED_TEXT_H

#include "sql/ddl/ddl_internal.h"

/* `owner` is being edited, and has the text. */
bool expression_rename_column(struct ddl *ddl, const struct relation *owner, const char **text, const char *from,
                              const char *to);
/* Whether it names anything that a user could rename or drop, other than columns. */
bool expression_names_objects(struct ddl *ddl, const char *text, bool *out);

#endif

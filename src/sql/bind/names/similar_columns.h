/* similar_columns.h - the hint of the error about a column that does not exist.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_NAMES_SIMILAR_COLUMNS_H
#define CAIRN_SQL_BIND_NAMES_SIMILAR_COLUMNS_H

struct binder;

/* Names the one or two columns in scope that are fewest edits away, if any is near. `qualifier` may be NULL. */
void hint_at_similar_columns(struct binder *binder, const char *qualifier, const char *name);

#endif

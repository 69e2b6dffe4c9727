/* file_views.h - views over files keep the types of their columns.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_STORED_FILE_VIEWS_H
#define CAIRN_SQL_BIND_STORED_FILE_VIEWS_H

#include "sql/bind/bind.h"

/* The text with which to fill a materialized view: its own, with the option `types` wherever it lacks that. The builder
 * must be new. */
bool bind_view_text_with_types(struct builder *builder, const struct relation *view, const char **out);

#endif

/* stored_query.h - binds the stored query of a view or a policy as a statement of its own, as REFRESH and a rename do.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the binder must know that a text is stored. Its names then mean what they meant when it was stored, whatever the
 *            session's search_path and announced version are (bind_schemas.h).
 * Threading: pure. */
#ifndef CAIRN_SQL_BIND_STORED_STORED_QUERY_H
#define CAIRN_SQL_BIND_STORED_STORED_QUERY_H

#include "sql/catalog/description.h"
#include "sql/parse/parse.h"

struct builder;
struct resolve_options;

/* For query_options.variables: it has no variables, and says that the text is stored. */
struct variable_source *stored_query_source(void);
#define STORED_QUERY_DESCRIBED \
    ((struct query_options){.no_parameters = true, .describe_only = true, .variables = stored_query_source()})

/* As bind_resolve_query. It is in bind_stored.c. */
bool bind_resolve_stored_query(struct builder *builder, const PgQuery__Node *select,
                               const struct resolve_options *options, const char **out);

#endif

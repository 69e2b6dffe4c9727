/* stored_query.c - see stored_query.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/stored/stored_query.h"

#include "sql/bind/routines/variables.h"

static bool find_nothing(struct variable_source *source, const char *const *names, size_t count, struct arena *arena,
                         struct variable_use *out, struct sql_error *err)
{
    return true;
}

static const struct relation *find_no_table(struct variable_source *source, const char *name) { return NULL; }

struct variable_source *stored_query_source(void)
{
    static struct variable_source source = {VARIABLE_CONFLICT_COLUMN, find_nothing, NULL, find_no_table,
                                            .of_stored_text = true};
    return &source;
}

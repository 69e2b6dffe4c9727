/* demands.c - see demands.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "router/gate/demands.h"

#include "base/mutation.h"
#include "model/catalog/catalog.h"

enum status demands_check(const struct demands *d, const struct catalog_table *t, struct error *err)
{
    if (t->full != 0 && d->grows && !MUTATION("full_table_ignored")) {
        enum table_option o = t->full & FULL_KEYS ? TABLE_OPTION_KEYS_MAX : TABLE_OPTION_BYTES_MAX;
        char max[80];
        definition_show(&t->is, o, max, sizeof max);
        return error_set(err, ST_NO_MEMORY,
                         "table '%s' has reached its %s of %s: delete some, or raise it with cairn table alter",
                         t->is.name, definition_option(o), max);
    }
    if (t->is.value_max != 0 && d->argument_bytes > t->is.value_max)
        return error_set(err, ST_DENIED, "an argument has %zu bytes, and the table's value-max is %llu",
                         d->argument_bytes, (unsigned long long)t->is.value_max);
    return ST_OK;
}

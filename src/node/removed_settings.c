/* removed_settings.c - see removed_settings.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/removed_settings.h"

#include <string.h>

static const struct removed {
    const char *name; /* NULL: it was only a variable */
    const char *variable, *advice;
} removed[] = {
    {"mongo-whole-subdocuments", "CAIRN_MONGO_WHOLE_SUBDOCUMENTS",
     "Change events always list a subdocument that was set as a whole"},
    {NULL, "CAIRN_FOUND_ONLY", "Give --found-only to cairn init instead"},
};

static enum status refuse(const struct removed *row, const char *from, struct error *err)
{
    return error_set(err, ST_INVALID, "%s: this setting no longer exists: remove it. %s", from, row->advice);
}

enum status removed_settings_refuse_name(const char *name, const char *from, struct error *err)
{
    for (const struct removed *row = removed; row < removed + ARRAY_COUNT(removed); row++)
        if (row->name != NULL && strcmp(row->name, name) == 0) return refuse(row, from, err);
    return ST_OK;
}

enum status removed_settings_refuse_variables(char *const *environment, struct error *err)
{
    for (; *environment != NULL; environment++) {
        for (const struct removed *row = removed; row < removed + ARRAY_COUNT(removed); row++) {
            size_t length = strlen(row->variable);
            if (strncmp(*environment, row->variable, length) == 0 && (*environment)[length] == '=')
                return refuse(row, row->variable, err);
        }
    }
    return ST_OK;
}

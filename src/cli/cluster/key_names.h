/* key_names.h - what the keys of internal tables stand for, for cairn hot and cairn locks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   asks cairn.describe_key, as the user who runs the command, in the database that each key belongs to. Only a project's own
 *            users can ask about its keys.
 * Errors:    none. A key that SQL does not explain within a few seconds stays as it is. */
#ifndef CAIRN_CLI_CLUSTER_KEY_NAMES_H
#define CAIRN_CLI_CLUSTER_KEY_NAMES_H

#include <jansson.h>

struct key_to_name {
    const char *table;
    const char *hex; /* of the key */
    json_t *out;     /* gets the members "object", such as "table public.t", and "values", such as "id = 5" */
};

void key_names_add(const char *address, const struct key_to_name *keys, size_t count); /* blocks */

#endif

/* json_select.h - RedisJSON's paths: JSONPath, which begins with `$`, and the legacy form without it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: paths and matches live in the work's arena.
 * Errors:    in the work (json_tree.h).
 * Threading: pure. */
#ifndef CAIRN_WIRE_RESP_JSON_JSON_SELECT_H
#define CAIRN_WIRE_RESP_JSON_JSON_SELECT_H

#include "wire/resp/json/json_tree.h"

#define JSON_PATH_BYTES_MAX 65535u

struct path_step;
struct json_selection {
    struct bytes text;
    bool is_legacy;
    struct path_step *steps; /* NULL: the root */
};

struct json_matches {
    struct json_node **nodes; /* in the path's order; one may occur twice */
    size_t count;
};

bool json_selection_parse(struct json_work *work, struct bytes text, struct json_selection *out);
struct json_matches json_select(struct json_work *work, const struct json_selection *path, struct json_node *root);
/* For a path of single names and indexes that ends with a name: the value that would have that member, or NULL. Other paths fail. */
struct json_node *json_select_parent(struct json_work *work, const struct json_selection *path, struct json_node *root,
                                     struct bytes *out_name);

#endif

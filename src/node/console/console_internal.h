/* console_internal.h - what the console's requests share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_NODE_CONSOLE_CONSOLE_INTERNAL_H
#define CAIRN_NODE_CONSOLE_CONSOLE_INTERNAL_H

#include <jansson.h>

#include "base/json.h"
#include "data/projects.h"
#include "node/console/console.h"

struct console_request {
    struct shard *shard;
    struct principal principal;
    const json_t *body;
    struct json answer; /* within its object */
    struct error err;
    struct client_origin origin;
    struct data *data; /* of the principal's project */
};

/* A string of the body; "" if there is none. */
static inline const char *console_field(const struct console_request *r, const char *name)
{
    const char *text = json_string_value(json_object_get(r->body, name));
    return text != NULL ? text : "";
}

void console_put_hex(struct json *j, const char *name, struct bytes data);

enum status console_records(struct console_request *r);
enum status console_project(struct console_request *r);
enum status console_sql(struct console_request *r);
enum status console_keys(struct console_request *r);
enum status console_value(struct console_request *r);
enum status console_backups(struct console_request *r);
enum status console_topics(struct console_request *r);

struct history_page {
    bool of_statements;
    uint64_t after_ms;          /* of the samples */
    uint64_t span_ms, query_id; /* of the statements. The id 0 gives all, each as one period */
    bool of_all_users;
    char user[ROLE_NAME_MAX + 1];
};
enum status console_history(struct shard *s, const struct history_page *page, struct buf *out,
                            struct error *err); /* as JSON */

#endif

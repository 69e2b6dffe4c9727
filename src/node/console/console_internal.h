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
    struct data *data;              /* of the principal's project */
    struct http_transfer *transfer; /* a route that begins an answer on it sends that instead of `answer` */
};

/* A string of the body; "" if there is none. */
static inline const char *console_field(const struct console_request *r, const char *name)
{
    const char *text = json_string_value(json_object_get(r->body, name));
    return text != NULL ? text : "";
}

struct bytes console_embedded(const char *name);                        /* a file of console/; empty if there is none */
bool console_may(const struct console_request *r, unsigned privileges); /* on the cluster, or on the user's project */
void console_put_hex(struct json *j, const char *name, struct bytes data);

enum status console_records(struct console_request *r);
enum status console_project(struct console_request *r);
enum status console_sql(struct console_request *r);
enum status console_report(struct console_request *r);
enum status console_list_files(struct console_request *r);
enum status console_read_file(struct console_request *r);
enum status console_keys(struct console_request *r);
enum status console_value(struct console_request *r);
enum status console_backups(struct console_request *r);
enum status console_topics(struct console_request *r);

/* As JSON. */
enum status console_history(struct shard *s, uint64_t after_ms, struct buf *out, struct error *err);

#endif

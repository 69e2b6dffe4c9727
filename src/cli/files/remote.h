/* remote.h - what `cairn fs` and `cairn bucket` share: requests to a node's WebHDFS and S3 front ends, from fibers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: a failed call leaves the node's own message in remote.err. */
#ifndef CAIRN_CLI_FILES_REMOTE_H
#define CAIRN_CLI_FILES_REMOTE_H

#include <jansson.h>
#include <stdio.h>

#include "cli/cli.h"
#include "env/fiber.h"
#include "wire/http/http_link.h"

#define REMOTE_PREFIX "cairn:"

struct remote {
    struct env_loop *loop;
    struct fiber_pool *fibers;
    const char *address;
    struct http_link *link;
    struct error err;
};

/* Runs a command in a fiber, prints its error, and returns the exit code. */
int remote_command(const char *address, enum status (*command)(struct remote *r, void *ctx), void *ctx);
/* Another connection to the same node, for another fiber. Free it with http_link_free(result.link). */
struct remote remote_sibling(const struct remote *r);

/* Sets the request's target from a path ("/bucket/a") and `op`, which may go on with "&name=value". ST_NOT_FOUND for a 404. */
enum status remote_hdfs(struct remote *r, struct http_link_request *request, const char *path, const char *op);
/* *out is the member of that name in the answer; the caller decrefs it. */
enum status remote_hdfs_json(struct remote *r, const char *method, const char *path, const char *op, const char *member,
                             json_t **out);
enum status remote_is_directory(struct remote *r, const char *path, bool *out);
/* An array of FileStatus objects. *out_complete is false if the directory also has S3 keys that no path names. */
enum status remote_list(struct remote *r, const char *path, json_t **out, bool *out_complete);
/* `query` is empty or begins with '?'. `answer` may be NULL. */
enum status remote_s3(struct remote *r, const char *method, const char *path, const char *query, const char *header,
                      struct buf *answer);

const char *remote_path(const char *argument);              /* without REMOTE_PREFIX */
char *remote_join(const char *directory, const char *name); /* mem_free it */
/* Prints text that others have chosen, with control characters as \xNN. */
void remote_print(FILE *out, const char *text);
const char *remote_text(const json_t *object, const char *key); /* "" if there is none */
uint64_t remote_number(const json_t *object, const char *key);

struct copy_options {
    bool recursive, quiet;
    uint64_t parallel;
};
enum status remote_copy(struct remote *r, char **sources, size_t count, const char *target,
                        struct copy_options options);
enum status remote_download(struct remote *r, const char *path, FILE *out, uint64_t *bytes);

#endif

/* remote.c - requests to a node's WebHDFS and S3 front ends, from fibers.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/files/remote.h"

#include "base/mem.h"
#include "cli/escape.h"
#include "env/real.h"
#include "wire/hdfs/hdfs.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_xml.h"

#define TIMEOUT_NS (NS_PER_S * 24 * 3600) /* a large copy or removal says nothing until it is done */

struct run {
    struct remote remote;
    enum status (*command)(struct remote *r, void *ctx);
    void *ctx;
    enum status status;
};

static void run_command(void *ctx)
{
    struct run *run = ctx;
    run->remote = remote_sibling(&run->remote);
    run->status = run->command(&run->remote, run->ctx);
    http_link_free(run->remote.link);
    env_real_loop_stop(run->remote.loop);
}

int remote_command(const char *address, enum status (*command)(struct remote *r, void *ctx), void *ctx)
{
    struct env *env = env_real_new();
    struct run run = {.remote = {.loop = env_real_loop_new(env), .address = address}, .command = command, .ctx = ctx};
    run.remote.fibers = fiber_pool_new(run.remote.loop);
    fiber_start(run.remote.fibers, run_command, &run);
    env_real_loop_run(run.remote.loop);
    fiber_pool_free(run.remote.fibers);
    env_real_loop_free(run.remote.loop);
    env_real_free(env);
    if (run.status == ST_OK) return EXIT_OK;
    fputs("cairn: ", stderr);
    remote_print(stderr, run.remote.err.text);
    fputc('\n', stderr);
    return EXIT_FAILED;
}

struct remote remote_sibling(const struct remote *r)
{
    return (struct remote){r->loop, r->fibers, r->address, http_link_new(r->loop, r->address, TIMEOUT_NS)};
}

const char *remote_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

uint64_t remote_number(const json_t *object, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(object, key));
}

static enum status refused(struct remote *r, int status, const char *message)
{
    enum status st = status == 404 ? ST_NOT_FOUND : ST_DENIED;
    if (message != NULL && message[0] != 0) return error_set(&r->err, st, "%s", message);
    return error_set(&r->err, ST_UNSUPPORTED, "%s answered with HTTP status %d: is it a node that stores files?",
                     r->address, status);
}

static void put_path(struct buf *target, const char *path)
{
    if (path[0] != '/') buf_put_u8(target, '/');
    http_escape(path, true, target);
}

enum status remote_hdfs(struct remote *r, struct http_link_request *request, const char *path, const char *op)
{
    struct buf target = {0};
    buf_printf(&target, HDFS_PREFIX);
    put_path(&target, path);
    buf_printf(&target, "?op=%s", op);
    buf_put_u8(&target, 0);
    request->target = (const char *)target.p;
    enum status st = http_link_request(r->link, request, &r->err);
    request->target = NULL;
    buf_deinit(&target);
    if (st != ST_OK || request->status / 100 == 2) return st;
    json_t *answer = json_loadb((const char *)request->answer.p, request->answer.n, 0, NULL);
    st = refused(r, request->status, remote_text(json_object_get(answer, "RemoteException"), "message"));
    json_decref(answer);
    return st;
}

enum status remote_hdfs_json(struct remote *r, const char *method, const char *path, const char *op, const char *member,
                             json_t **out)
{
    struct http_link_request request = {.method = method};
    enum status st = remote_hdfs(r, &request, path, op);
    json_t *answer = st == ST_OK ? json_loadb((const char *)request.answer.p, request.answer.n, 0, NULL) : NULL;
    *out = json_incref(json_object_get(answer, member));
    if (st == ST_OK && *out == NULL) st = refused(r, request.status, NULL);
    json_decref(answer);
    buf_deinit(&request.answer);
    return st;
}

enum status remote_is_directory(struct remote *r, const char *path, bool *out)
{
    json_t *status;
    enum status st = remote_hdfs_json(r, "GET", path, "GETFILESTATUS", "FileStatus", &status);
    *out = strcmp(remote_text(status, "type"), "DIRECTORY") == 0;
    json_decref(status);
    return st;
}

enum status remote_list(struct remote *r, const char *path, json_t **out, bool *out_complete)
{
    json_t *statuses;
    enum status st = remote_hdfs_json(r, "GET", path, "LISTSTATUS&omitinvalid=true", "FileStatuses", &statuses);
    *out = json_incref(json_object_get(statuses, "FileStatus"));
    *out_complete = remote_number(statuses, "omittedEntries") == 0;
    json_decref(statuses);
    return st;
}

enum status remote_s3(struct remote *r, const char *method, const char *path, const char *query, const char *header,
                      struct buf *answer)
{
    struct buf target = {0}, headers = {0};
    struct s3_element *error = NULL;
    put_path(&target, path);
    buf_put_bytes(&target, bytes_str(query));
    buf_put_u8(&target, 0);
    buf_printf(&headers, "x-amz-content-sha256: UNSIGNED-PAYLOAD\r\n%s%s", header, header[0] != 0 ? "\r\n" : "");
    buf_put_u8(&headers, 0);
    struct http_link_request request = {method, (const char *)target.p, (const char *)headers.p};
    enum status st = http_link_request(r->link, &request, &r->err);
    if (st == ST_OK && request.status / 100 != 2) {
        s3_xml_parse(buf_view(&request.answer), "Error", 0, &error, NULL);
        st = refused(r, request.status, error != NULL ? s3_xml_child_text(error, "Message") : NULL);
    }
    if (st == ST_OK && answer != NULL) buf_put_bytes(answer, buf_view(&request.answer));
    s3_xml_free(error);
    buf_deinit(&request.answer);
    buf_deinit(&target);
    buf_deinit(&headers);
    return st;
}

const char *remote_path(const char *argument)
{
    return strncmp(argument, REMOTE_PREFIX, strlen(REMOTE_PREFIX)) == 0 ? argument + strlen(REMOTE_PREFIX) : argument;
}

char *remote_join(const char *directory, const char *name)
{
    struct buf path = {0};
    size_t n = strlen(directory);
    buf_printf(&path, "%s%s%s", directory, name[0] == 0 || (n > 0 && directory[n - 1] == '/') ? "" : "/", name);
    buf_put_u8(&path, 0);
    return (char *)path.p;
}

void remote_print(FILE *out, const char *text)
{
    struct buf escaped = {0};
    cli_escape(bytes_str(text), &escaped);
    if (escaped.n != 0) fwrite(escaped.p, 1, escaped.n, out);
    buf_deinit(&escaped);
}

/* node_transfer.c - what routes share that run in a fiber and have large bodies; and the routes of backups.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/node_transfer.h"

#include "backup/protocol.h"
#include "backup/server/server.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"
#include "wire/http/http_challenge.h"
#include "wire/http/http_guard.h"

#define RESERVED_BYTES_MAX ((size_t)6 << 20) /* for a body that is only announced so far */

/* Lists the request under the beginning of its path, such as /api/jobs. */
static void transfer_describe(struct http_transfer *t, struct principal principal)
{
    const struct http_head *head = http_transfer_head(t);
    size_t length = 1 + strcspn(head->path + 1, "/");
    if (strncmp(head->path, "/api/", strlen("/api/")) == 0) length += 1 + strcspn(head->path + length + 1, "/");
    http_transfer_describe(t, PROTOCOL_HTTP, principal, head->method, bytes_of(head->path, length));
}

int transfer_log_in(struct shard *s, struct http_transfer *t, const char *peer, struct principal *out,
                    struct error *err)
{
    const char *authorization = pairs_get(http_transfer_head(t)->headers, "authorization");
    enum status st = ST_OK;
    *out = http_transfer_request(t).principal;
    if (authorization != NULL && node_checks_login(s, bytes_str(authorization)))
        st = access_login_http(s->access, peer, bytes_str(authorization), out, err);
    if (st == ST_OK) st = http_transfer_enter_project(t, out->project, err);
    if (st == ST_OK)
        st = access_check(data_access(http_transfer_data(t)), *out, (struct access_object){ON_CLUSTER}, 0, err);
    if (st == ST_DENIED) http_transfer_challenge(t);
    if (st == ST_OK) transfer_describe(t, *out);
    return st == ST_OK ? 200 : node_http_login_status(st);
}

int transfer_admit(struct shard *s, struct http_transfer *t, const char *peer, enum route_scope scope,
                   unsigned privileges, struct principal *out, struct error *err)
{
    struct http_request request = http_transfer_request(t);
    if (http_guard_read(&request, node_site(s), err) != ST_OK) return 403;
    int status = transfer_log_in(s, t, peer, out, err);
    if (status != 200) return status;
    if (scope == ROUTE_OF_CLUSTER &&
        data_refuse_in_project(http_transfer_data(t), http_transfer_head(t)->path, err) != ST_OK)
        return 403;
    return access_check(data_access(http_transfer_data(t)), *out, (struct access_object){ON_CLUSTER}, privileges,
                        err) == ST_OK
               ? 200
               : 403;
}

int transfer_read_body(struct http_transfer *t, const char *type, size_t bytes_max, struct buf *out, struct error *err)
{
    const struct http_head *head = http_transfer_head(t);
    const char *given = pairs_get(head->headers, "content-type");
    struct bytes piece;
    if (strcmp(head->method, "POST") != 0) {
        http_transfer_header(t, "Allow", "POST");
        error_set(err, ST_INVALID, "this route takes POST");
        return 405;
    }
    if (given == NULL || !bytes_equal_nocase(bytes_of(given, strcspn(given, "; ")), type)) {
        error_set(err, ST_INVALID, "the body must have the Content-Type %s", type);
        return 415;
    }
    size_t expected = head->has_length ? (size_t)MIN(head->length, bytes_max) : 0;
    buf_reserve(out, MIN(expected, RESERVED_BYTES_MAX));
    while (out->n <= bytes_max) {
        if (http_transfer_read(t, &piece, err) != ST_OK) return 400;
        if (piece.n == 0) return 200;
        buf_put_bytes(out, piece);
        http_transfer_hold(t, MAX(out->n, expected));
    }
    error_set(err, ST_TOO_LARGE, "the request is larger than %zu MiB", bytes_max >> 20);
    return 413;
}

void transfer_finish(struct http_transfer *t, int status, const char *type, struct bytes body, const struct error *err)
{
    struct buf refusal = {0};
    struct json j = {&refusal};
    if (status != 200) {
        json_begin_object(&j, NULL);
        json_put_text(&j, "error", err->text);
        json_end_object(&j);
        buf_put_u8(&refusal, '\n');
    }
    http_transfer_answer(t, status, status == 200 ? type : JSON_TYPE, status == 200 ? body : buf_view(&refusal));
    buf_deinit(&refusal);
    http_transfer_end(t);
}

bool node_is_backup_route(const char *path) { return strncmp(path, BACKUP_ROUTE, strlen(BACKUP_ROUTE)) == 0; }

void node_serve_backup(struct shard *s, struct http_transfer *t, const char *peer)
{
    const char *verb = http_transfer_head(t)->path + strlen(BACKUP_ROUTE);
    struct blob_client client;
    struct principal principal;
    struct buf body = {0}, answer = {0};
    blob_client_open(&client, s->blobs, PRINCIPAL_NODE);
    int status = transfer_admit(s, t, peer, ROUTE_OF_CLUSTER, MAY_ADMINISTER, &principal, &client.err);
    if (status == 200) status = transfer_read_body(t, BACKUP_CONTENT_TYPE, BACKUP_MESSAGE_MAX, &body, &client.err);
    if (status == 200) status = backup_serve(s->backups, &client, principal, verb, buf_view(&body), &answer);
    blob_client_close(&client);
    buf_deinit(&body);
    transfer_finish(t, status, BACKUP_CONTENT_TYPE, buf_view(&answer), &client.err);
    buf_deinit(&answer);
}

/* console.c - the routes of the web console.
 * SPDX-License-Identifier: Apache-2.0
 *
 * GET  /console/FILE                 the embedded files
 * GET  /api/console/history/TIME     this node's samples after that time, in milliseconds
 * GET  /api/console/nodes/ID/PAGE    another node's hot.json, moves.json, api/project/hot or the page above
 * POST /api/console/NAME             see `routes`
 * GET  /                             sends a browser to the console */
#include <stdio.h>

#include "backup/http_wait.h"
#include "data/access/external.h"
#include "data/access/project.h"
#include "node/admin/node_pages.h"
#include "node/admin/node_transfer.h"
#include "node/console/console_internal.h"
#include "node/project/project_pages.h"

#define FILES_ROUTE "/console/"
#define API_ROUTE   "/api/console/"
#define PEER_NS     (3 * NS_PER_S)
enum { BODY_BYTES_MAX = 4 << 20, PEER_ANSWER_MAX = 32 << 20 };

#define SECURITY_POLICY                                                                                              \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " \
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

/* Made by cmake/console.cmake. */
extern const struct console_file {
    char name[40];
    uint32_t offset, size;
} console_files[];
extern const uint32_t console_file_count;
extern const uint8_t console_file_data[];

/* What follows the prefix; NULL if the text does not begin with it. */
static const char *after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

static bool reads(const struct http_head *head)
{
    return strcmp(head->method, "GET") == 0 || strcmp(head->method, "HEAD") == 0;
}

bool console_is_route(const struct http_head *head)
{
    const char *accepted = pairs_get(head->headers, "accept");
    if (after(head->path, API_ROUTE) != NULL) return true;
    if (!reads(head)) return false;
    if (strcmp(head->path, "/") == 0) return accepted != NULL && strstr(accepted, "text/html") != NULL;
    return after(head->path, FILES_ROUTE) != NULL || strcmp(head->path, "/console") == 0;
}

/* ---- files ---- */

static const char *content_type(const char *name)
{
    const char *ending = strrchr(name, '.');
    if (strcmp(ending, ".html") == 0) return "text/html; charset=utf-8";
    if (strcmp(ending, ".css") == 0) return "text/css; charset=utf-8";
    if (strcmp(ending, ".sql") == 0) return "text/plain; charset=utf-8";
    return strcmp(ending, ".svg") == 0 ? "image/svg+xml" : "text/javascript; charset=utf-8";
}

struct bytes console_embedded(const char *name)
{
    for (const struct console_file *file = console_files; file < console_files + console_file_count; file++)
        if (strcmp(file->name, name) == 0) return bytes_of(console_file_data + file->offset, file->size);
    return (struct bytes){0};
}

/* The files hold no data, so they need no login, and a link from another site may lead to them. */
static void serve_embedded(struct http_transfer *t, const char *name)
{
    struct bytes file = console_embedded(name);
    struct error err = {0};
    if (file.n == 0) error_set(&err, ST_NOT_FOUND, "the console has no such file");
    transfer_finish(t, file.n != 0 ? 200 : 404, file.n != 0 ? content_type(name) : NULL, file, &err);
}

/* ---- history ---- */

static bool is_history(const char *path, uint64_t *out_after_ms)
{
    const char *time = after(path, API_ROUTE "history/");
    return time != NULL && bytes_to_u64(bytes_str(time), out_after_ms);
}

static void serve_history(struct shard *s, struct http_transfer *t, const char *peer, uint64_t after_ms)
{
    struct principal principal;
    struct error err = {0};
    struct buf page = {0};
    int status = transfer_admit(s, t, peer, ROUTE_OF_CLUSTER, MAY_MONITOR, &principal, &err);
    if (status == 200 && console_history(s, after_ms, &page, &err) != ST_OK) status = 503;
    transfer_finish(t, status, JSON_TYPE, buf_view(&page), &err);
    buf_deinit(&page);
}

/* ---- other nodes' pages ---- */

/* `route` is "ID/PAGE". The other node checks the same login. A user's certificate can't be passed on, so this
 * node names the user: otherwise the page would be made with the rights of a node. */
static int fetch_page(struct shard *s, const struct http_head *head, struct principal principal, const char *route,
                      struct buf *out, struct error *err)
{
    const char *page = route + strcspn(route, "/"), *authorization = pairs_get(head->headers, "authorization");
    char address[CATALOG_NAME_MAX + 1];
    uint64_t id = 0;
    bool is_page = is_history(page, &(uint64_t){0}) || strcmp(page, "/hot.json") == 0 ||
                   strcmp(page, "/moves.json") == 0 || strcmp(page, PROJECT_HOT_PATH) == 0;
    bool is_id = bytes_to_u64(bytes_of(route, (size_t)(page - route)), &id);
    const struct catalog_node *node = is_id && s->catalog != NULL ? catalog_node(s->catalog, id) : NULL;
    if (!reads(head) || !is_page || node == NULL || node->state == NODE_REMOVED) {
        error_set(err, ST_NOT_FOUND, "there is no such node or page");
        return 404;
    }
    snprintf(address, sizeof address, "%s", node->address);
    struct buf header = {0};
    if (authorization != NULL) {
        buf_printf(&header, "Authorization: %s\r\n", authorization);
    } else if (principal.role_id != 0) {
        const struct role *role = access_role_of(s->access, principal);
        const char *user = role != NULL ? role->login_name : NULL;
        buf_printf(&header, "Authorization: " FORWARDED_USER_SCHEME " %s\r\n", user != NULL ? user : "");
    }
    buf_put_u8(&header, 0);
    struct http_call_options call = {
        address, "GET", page, (const char *)header.p, .answer_max = PEER_ANSWER_MAX, .timeout_ns = PEER_NS};
    int status = http_call_wait(s->loop, call, out, err);
    buf_deinit(&header);
    if (status != 0 && status != 200)
        error_set(err, ST_UNAVAILABLE, "%s answered with HTTP status %d", address, status);
    return status == 200 ? 200 : 503;
}

static void serve_peer_page(struct shard *s, struct http_transfer *t, const char *peer, const char *route)
{
    struct principal principal;
    struct error err = {0};
    struct buf page = {0};
    bool is_of_project = strcmp(route + strcspn(route, "/"), PROJECT_HOT_PATH) == 0;
    int status = transfer_admit(s, t, peer, is_of_project ? ROUTE_OF_PROJECT : ROUTE_OF_CLUSTER, MAY_MONITOR,
                                &principal, &err);
    if (status == 200) status = fetch_page(s, http_transfer_head(t), principal, route, &page, &err);
    transfer_finish(t, status, "text/plain; charset=utf-8", buf_view(&page), &err);
    buf_deinit(&page);
}

/* ---- requests ---- */

static int http_status_of(enum status st)
{
    switch (st) {
    case ST_OK: return 200;
    case ST_INVALID:
    case ST_UNSUPPORTED: return 400;
    case ST_DENIED: return 403;
    case ST_READ_ONLY: return 409;
    case ST_NOT_FOUND: return 404;
    default: return 503;
    }
}

static const struct route {
    const char *name;
    enum status (*answer)(struct console_request *r);
    enum route_scope scope;
} routes[] = {
    {"sql", console_sql, ROUTE_OF_PROJECT},          {"report", console_report, ROUTE_OF_PROJECT},
    {"files", console_list_files, ROUTE_OF_PROJECT}, {"file", console_read_file, ROUTE_OF_PROJECT},
    {"keys", console_keys, ROUTE_OF_PROJECT},        {"value", console_value, ROUTE_OF_PROJECT},
    {"topics", console_topics, ROUTE_OF_PROJECT},    {"project", console_project, ROUTE_OF_PROJECT},
    {"records", console_records, ROUTE_OF_PROJECT},  {"backups", console_backups},
};

static const struct route *find_route(const char *name)
{
    for (const struct route *route = routes; route < routes + ARRAY_COUNT(routes); route++)
        if (strcmp(name, route->name) == 0) return route;
    return NULL;
}

static enum status answer(struct console_request *r, const struct route *route)
{
    if (!json_is_object(r->body)) return error_set(&r->err, ST_INVALID, "the body must be a JSON object");
    if (data_stopping(r->data)) return error_set(&r->err, ST_STOPPED, "%s", data_stop_reason(r->data));
    if (route != NULL) return route->answer(r);
    return error_set(&r->err, ST_NOT_FOUND, "there is no such route");
}

static void serve_request(struct shard *s, struct http_transfer *t, const char *peer, const char *name)
{
    struct buf body = {0}, out = {0};
    struct console_request r = {s, .transfer = t, .answer = {&out},
                                .origin = {peer, strcmp(http_transfer_head(t)->scheme, "https") == 0}};
    const struct route *route = find_route(name);
    int status = transfer_admit(s, t, peer, route != NULL ? route->scope : ROUTE_OF_PROJECT, 0, &r.principal, &r.err);
    r.data = http_transfer_data(t);
    if (status == 200) status = transfer_read_body(t, JSON_TYPE, BODY_BYTES_MAX, &body, &r.err);
    json_t *parsed = status == 200 ? json_loadb((const char *)body.p, body.n, 0, NULL) : NULL;
    r.body = parsed;
    json_begin_object(&r.answer, NULL);
    if (status == 200) status = http_status_of(answer(&r, route));
    json_end_object(&r.answer);
    json_decref(parsed);
    if (http_transfer_begun(t)) http_transfer_end(t);
    else transfer_finish(t, status, JSON_TYPE, buf_view(&out), &r.err);
    buf_deinit(&body);
    buf_deinit(&out);
}

static void serve_entrance(struct http_transfer *t)
{
    http_transfer_header(t, "Location", FILES_ROUTE);
    http_transfer_answer(t, 302, NULL, (struct bytes){0});
    http_transfer_end(t);
}

void console_serve(struct shard *s, struct http_transfer *t, const char *peer)
{
    const char *path = http_transfer_head(t)->path, *rest;
    uint64_t after_ms;
    http_transfer_header(t, "Content-Security-Policy", SECURITY_POLICY);
    http_transfer_header(t, "X-Content-Type-Options", "nosniff");
    http_transfer_header(t, "Cache-Control", "no-store");
    if ((rest = after(path, FILES_ROUTE)) != NULL) {
        serve_embedded(t, rest[0] != 0 ? rest : "index.html");
    } else if ((rest = after(path, API_ROUTE "nodes/")) != NULL) {
        serve_peer_page(s, t, peer, rest);
    } else if (is_history(path, &after_ms) && reads(http_transfer_head(t))) {
        serve_history(s, t, peer, after_ms);
    } else if ((rest = after(path, API_ROUTE)) != NULL) {
        serve_request(s, t, peer, rest);
    } else {
        serve_entrance(t);
    }
}

/* node_login.c - finds out who sent an HTTP request, and answers those who may not have what they ask for.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/node_login.h"

#include <stdio.h>

#include "base/mem.h"
#include "data/access/project.h"
#include "data/data.h"
#include "node/admin/node_pages.h"
#include "wire/http/http_challenge.h"

int node_http_login_status(enum status st) { return st == ST_DENIED ? 401 : st == ST_OVERLOADED ? 429 : 503; }

static void refuse_login(struct http_exchange *x, const struct error *err)
{
    int status = node_http_login_status(err->status);
    if (status == 401) http_challenge(x);
    answer_error(x, status, err->text);
}

bool node_checks_login(const struct shard *s, struct bytes authorization)
{
    return access_is_locked(s->access) || access_is_project_header(s->access, authorization);
}

bool node_http_allows(struct http_exchange *x, const struct http_request *r, struct access_object object,
                      unsigned privileges)
{
    struct error err = {0};
    if (access_check(node_http_access(x), r->principal, object, privileges, &err) == ST_OK) return true;
    if (access_is_logged_in(node_http_access(x), r->principal)) answer_error(x, 403, err.text);
    else refuse_login(x, &err);
    return false;
}

/* A request that outlives the call that brought it. */
struct kept_request {
    struct shard *shard;
    struct http_exchange *exchange;
    struct http_request request; /* without the headers that only http_guard needs */
    void (*proceed)(struct shard *s, struct http_exchange *x, const struct http_request *r);
    char peer[64];
    uint8_t storage[];
};

static void log_in_and_proceed(void *ctx)
{
    struct kept_request *kept = ctx;
    struct shard *s = kept->shard;
    struct http_request *r = &kept->request;
    struct error err = {0};
    enum status st = ST_OK;
    if (r->authorization.count != 0 && node_checks_login(s, r->authorization.value))
        st = access_login_http(s->access, kept->peer, r->authorization.value, &r->principal, &err);
    if (data_stopping(s->data)) answer_error(kept->exchange, 503, "the node is stopping");
    else if (st != ST_OK) refuse_login(kept->exchange, &err);
    else kept->proceed(s, kept->exchange, r);
    mem_free(kept);
}

static struct bytes keep(uint8_t **storage, struct bytes text)
{
    if (text.n != 0) memcpy(*storage, text.p, text.n);
    *storage += text.n;
    return bytes_of(*storage - text.n, text.n);
}

void node_http_login(struct shard *s, struct http_exchange *x, const struct http_request *r, bool needs_fiber,
                     void (*proceed)(struct shard *s, struct http_exchange *x, const struct http_request *r))
{
    if (!needs_fiber && (r->authorization.count == 0 || !node_checks_login(s, r->authorization.value))) {
        proceed(s, x, r);
        return;
    }
    if (data_stopping(s->data)) {
        answer_error(x, 503, "the node is stopping");
        return;
    }
    struct kept_request *kept = mem_alloc(sizeof *kept + r->path.n + r->query.n + r->body.n + r->authorization.value.n +
                                          r->last_event_id.value.n);
    *kept = (struct kept_request){s, x, {.method = r->method, .principal = r->principal}, proceed};
    uint8_t *storage = kept->storage;
    kept->request.path = keep(&storage, r->path);
    kept->request.query = keep(&storage, r->query);
    kept->request.body = keep(&storage, r->body);
    kept->request.authorization = (struct http_field){keep(&storage, r->authorization.value), r->authorization.count};
    kept->request.last_event_id = (struct http_field){keep(&storage, r->last_event_id.value), r->last_event_id.count};
    snprintf(kept->peer, sizeof kept->peer, "%s", r->peer);
    data_spawn(s->data, log_in_and_proceed, kept);
}

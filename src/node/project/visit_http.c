/* visit_http.c - see visit_http.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/visit_http.h"

#include <jansson.h>

#include "base/audit.h"
#include "data/access/project_visit.h"
#include "node/admin/node_pages.h"

static void answer_visit(struct http_exchange *x, const char *name, const struct project_visit *visit)
{
    struct buf answer = {0};
    struct json j = {&answer, false};
    json_begin_object(&j, NULL);
    if (visit != NULL) {
        project_login_put_json(name, &visit->login, &j);
        json_put_u64(&j, "expires_ms", visit->expires_ms);
        json_put_bool(&j, "audited", audit_is_on());
    } else {
        json_put_text(&j, "name", name);
    }
    accounts_answer(x, &j);
}

void project_visit_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    bool enters = bytes_equal(r->path, BYTES_LIT("/api/projects/enter"));
    struct project_visit visit;
    struct error err;
    const char *name = NULL;
    json_t *body = json_loadb((const char *)r->body.p, r->body.n, JSON_REJECT_DUPLICATES, NULL);
    enum status st;
    if (json_unpack(body, "{s:s !}", "name", &name) != 0)
        st = error_set(&err, ST_INVALID, "the body must be a JSON object with a name");
    else if (enters) st = project_visit_begin(s->access, r->principal, name, &visit, &err);
    else st = project_visit_end(s->access, r->principal, name, &err);
    if (st == ST_OK) answer_visit(x, name, enters ? &visit : NULL);
    else answer_error(x, accounts_http_status(st), err.text);
    json_decref(body);
}

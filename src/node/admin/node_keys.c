/* node_keys.c - GET /api/key: the value of a key over HTTP, at any level of consistency, with its receipt.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "data/key_read.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"

struct key_page {
    struct http_exchange *exchange;
    struct level asked;
};

static void key_answered(void *ctx, const struct data_key_answer *a)
{
    struct key_page *page = ctx;
    struct http_exchange *x = page->exchange;
    if (a->has_receipt) {
        char text[300];
        receipt_show(&a->receipt, &page->asked, text, sizeof text);
        http_header(x, "Cairn-Receipt", text);
    }
    if (a->err.status != ST_OK) answer_error(x, a->err.status == ST_DENIED ? 409 : 503, a->err.text);
    else if (!a->found) answer_error(x, 404, "there is no such key");
    else http_answer(x, 200, "application/octet-stream", a->value);
    mem_free(page);
}

void key_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char key[KEY_PARAMETER_BYTES], name[KEY_PARAMETER_BYTES], level[KEY_PARAMETER_BYTES];
    const struct catalog_table *t = NULL;
    struct error err = {0};
    bool named = http_query(r->query, "table", name, sizeof name);
    uint32_t project = data_project(http_data(x));
    t = gate_table_named(s->gate, project, bytes_str(named ? name : "default"));
    if (!http_query(r->query, "key", key, sizeof key)) {
        answer_error(x, 400, "specify the key: /api/key?key=K, and &table=NAME, &consistency=LEVEL if you like");
        return;
    }
    if (t == NULL && !named && project != PROJECT_DEFAULT) { /* its first write makes the table */
        answer_error(x, 404, "there is no such key");
        return;
    }
    if (t == NULL) {
        answer_error(x, named ? 404 : 503, named ? "there is no such table" : "this node does not know its tables yet");
        return;
    }
    if (!node_http_allows(x, r, (struct access_object){ON_TABLE, t->is.name}, MAY_READ)) return;
    struct level asked = t->is.consistency;
    if (http_query(r->query, "consistency", level, sizeof level) &&
        level_parse(bytes_str(level), &asked, &err) != ST_OK) {
        answer_error(x, 400, err.text);
        return;
    }
    struct key_page *page = mem_copy(&(struct key_page){x, asked}, sizeof *page);
    enum status st = data_read_key(http_data(x), t->id, bytes_str(key), asked, key_answered, page, &err);
    if (st == ST_OK) return;
    mem_free(page);
    answer_error(x, st == ST_INVALID ? 409 : 503, err.text);
}

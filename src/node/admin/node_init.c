/* node_init.c - POST /api/init: founds a cluster. The request travels to shard 0, and its answer back.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "node/admin/node_pages.h"
#include "node/init.h"

struct init_request {
    struct http_exchange *exchange;
    struct shard *asker;
    enum status status;
    size_t nodes;
    char text[440];
};

static void answer(struct shard *s, void *arg)
{
    struct init_request *request = arg;
    char founded[64];
    snprintf(founded, sizeof founded, "{\"node\":1,\"nodes\":%zu}\n", request->nodes);
    if (request->status == ST_OK) http_answer(request->exchange, 200, JSON_TYPE, bytes_str(founded));
    else answer_error(request->exchange, request->status == ST_UNAVAILABLE ? 503 : 409, request->text);
    mem_free(request);
    node_leave(s->node);
}

static void decided(void *ctx, enum status st, const char *text, size_t nodes)
{
    struct init_request *request = ctx;
    request->status = st;
    request->nodes = nodes;
    snprintf(request->text, sizeof request->text, "no cluster was founded: %s", text);
    node_on_shard(request->asker->node, request->asker->index, answer, request);
}

static void begin(struct shard *s, void *request) { init_begin(s->node, decided, request); }

void init_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct init_request request = {x, s};
    if (node_enter(s->node)) node_on_shard(s->node, 0, begin, mem_copy(&request, sizeof request));
    else answer_error(x, 503, "the node is stopping");
}

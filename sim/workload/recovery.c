/* recovery.c - an operator who has a simulated cluster go on after a majority was lost, as cairn recover does.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/recovery.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "sim/cluster_internal.h"
#include "table/place.h"

#define ANSWER_MAX (1u << 20)
#define TRIES      40

struct call {
    struct env_loop *loop;
    const char *address, *method, *path;
    struct bytes body;
    int status;
    bool answered;
    struct buf text; /* the harness's: room for all of it is made before */
};

static void answered(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct call *a = ctx;
    (void)why_not;
    a->status = status;
    a->answered = true;
    buf_put(&a->text, body.p, MIN(body.n, ANSWER_MAX));
}

static void begin(void *ctx)
{
    struct call *a = ctx;
    http_call(a->loop, a->address, a->method, a->path, a->body, ANSWER_MAX, 6 * NS_PER_S, answered, a);
}

/* The status of the answer, 0: none came. */
static int call(struct sim_cluster *c, const char *address, const char *method, const char *path, struct bytes body,
                struct buf *out)
{
    struct call a = {
        .loop = c->admin.loop, .address = address, .method = method, .path = path, .body = body, .text = *out};
    buf_clear(&a.text);
    buf_reserve(&a.text, ANSWER_MAX);
    world_call(a.loop, begin, &a);
    while (!a.answered) world_run(c->world, 10 * NS_PER_MS);
    *out = a.text;
    return a.status;
}

int sim_get(struct sim_cluster *c, const char *address, const char *path, struct buf *out)
{
    return call(c, address, "GET", path, (struct bytes){0}, out);
}

static bool order(struct sim_cluster *c, const char *address, const char *path, struct bytes body, char *why,
                  size_t why_size)
{
    struct buf answer = {0};
    int status = 0;
    for (int i = 0; i < TRIES && (status == 0 || status == 503 || status == 504); i++) {
        status = call(c, address, "POST", path, body, &answer);
        if (status != 200) world_run(c->world, 500 * NS_PER_MS);
    }
    snprintf(why, why_size, "%s %s: %d %.*s", address, path, status, (int)MIN(answer.n, 200u), (const char *)answer.p);
    buf_deinit(&answer);
    return status == 200;
}

/* Asks all nodes that run, ready or not. Returns the address of one that answered; NULL: none did. */
static const char *look(struct sim_cluster *c, struct recover_plan *out)
{
    const char *address = NULL;
    json_t *pages[SIM_NODES_MAX] = {0};
    size_t n = 0;
    struct buf answer = {0};
    for (unsigned i = 0; i < c->count; i++) {
        const struct sim_server *s = &c->servers[i];
        if (s->gone || s->node == NULL || !world_running(s->machine)) continue;
        if (sim_get(c, s->address, RECOVER_PATH, &answer) != 200) continue;
        pages[n] = json_loadb((const char *)answer.p, answer.n, 0, NULL);
        if (pages[n] == NULL) continue;
        address = s->address;
        n++;
    }
    recover_plan_make(out, pages, n);
    for (size_t i = 0; i < n; i++) json_decref(pages[i]);
    buf_deinit(&answer);
    return address;
}

static const char *address_of(const struct sim_cluster *c, uint64_t node)
{
    for (unsigned i = 0; i < c->count; i++)
        if (c->servers[i].node_id == node && !c->servers[i].gone) return c->servers[i].address;
    return "";
}

bool sim_recover(struct sim_cluster *c, bool cut_short, struct recover_plan *out, char *why, size_t why_size)
{
    char path[80];
    const char *address = look(c, out);
    for (int i = 0; i < TRIES && (out->heard != 0 || out->untold != 0); i++) { /* it is not lost: people wait for it */
        recover_plan_deinit(out);
        world_run(c->world, 500 * NS_PER_MS);
        address = look(c, out);
    }
    if (out->heard != 0) {
        snprintf(why, why_size, "node %" PRIu64 " does not answer, and node %" PRIu64 " is connected to it", out->heard,
                 out->heard_by);
        return false;
    }
    const struct recover_partition *meta = out->count != 0 ? &out->partitions[0] : NULL;
    if (meta == NULL || meta->state == RECOVER_EMPTY || address == NULL) {
        snprintf(why, why_size, "no copy of the catalog is left");
        return false;
    }
    if (out->alone + out->empty == 0) return true;
    if (meta->state == RECOVER_ALONE) {
        address = address_of(c, meta->copy.node);
        snprintf(path, sizeof path, "/api/recover/meta?replica=%" PRIu64, meta->copy.replica);
        if (!order(c, address, path, BYTES_LIT("{\"note\":\"the simulator\"}"), why, why_size)) return false;
        if (cut_short) return true;
    }
    bool done = true;
    char *body;
    for (size_t at = 0; done && (body = recover_plan_order(out, "the simulator", &at)) != NULL; free(body))
        done = order(c, address, "/api/recover", bytes_str(body), why, why_size);
    return done;
}

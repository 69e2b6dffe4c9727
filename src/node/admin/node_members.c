/* node_members.c - /api/nodes/… and /api/rebalance: nodes are drained and removed, and what is planned is explained.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Only meta's leader knows enough to say yes, or what comes next: others name it (307, with its address). A request travels from the
 * shard that was asked to shard 0, where the control is, and back. */
#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/units.h"
#include "cluster/control/move.h"
#include "cluster/plan/explain.h"
#include "model/result.h"
#include "node/admin/node_pages.h"

#define CHANGE_NS (5 * NS_PER_S)

struct member_state {
    const char *path; /* under /api/ */
    enum node_state to;
    const char *did, *may_not; /* "was drained" … */
    const char *now;           /* what happens next */
};
static const struct member_state states[] = {
    {"nodes/decommission", NODE_REMOVED, "removed", "can't be removed",
     "its replicas are being made elsewhere; the node ends by itself"},
    {"nodes/drain", NODE_DRAINING, "drained", "can't be drained",
     "its leaders go first, then its replicas; it stays a member, and takes requests"},
    {"nodes/undrain", NODE_UP, "undrained", "can't be undrained", "it gets its share of replicas again"},
};

struct members_errand {
    struct request request;
    struct http_exchange *exchange;
    struct shard *asker;
    const struct member_state *state; /* NULL: to explain */
    uint64_t node_id;
    bool force;
    int status;
    char text[600], address[300]; /* address: who decides, if not this node */
    char kept[240];               /* ends the text: what keeps the node's copies where they are */
    struct buf page;              /* the answer, if it is 200 */
};

static void answer(struct shard *s, void *arg)
{
    struct members_errand *e = arg;
    if (e->status == 200) {
        http_answer(e->exchange, 200, JSON_TYPE, buf_view(&e->page));
    } else {
        if (e->address[0] != 0) {
            char location[400];
            if (e->state == NULL) snprintf(location, sizeof location, "http://%s/api/rebalance", e->address);
            else
                snprintf(location, sizeof location, "http://%s/api/%s?id=%llu%s", e->address, e->state->path,
                         (unsigned long long)e->node_id, e->force ? "&force=yes" : "");
            http_header(e->exchange, "Location", location);
        }
        answer_error_at(e->exchange, e->status, e->text, e->address[0] != 0 ? e->address : NULL);
    }
    buf_deinit(&e->page);
    mem_free(e);
}

static void done(struct members_errand *e, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void done(struct members_errand *e, int status, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    vsnprintf(e->text, sizeof e->text, fmt, args);
    va_end(args);
    e->status = status;
    if (status == 200 && e->state != NULL) {
        struct json j = {&e->page, false};
        json_begin_object(&j, NULL);
        json_put_u64(&j, "node", e->node_id);
        json_put_text(&j, "text", e->text);
        json_end_object(&j);
        buf_put_u8(&e->page, '\n');
    }
    node_on_shard(e->asker->node, e->asker->index, answer, e);
}

static void proposed(struct request *r)
{
    struct members_errand *e = CONTAINER_OF(r, struct members_errand, request);
    const struct member_state *state = e->state;
    unsigned long long id = e->node_id;
    struct reader in = reader_of(r->result);
    struct result result;
    buf_deinit(&r->body);
    if (r->status == ST_OUTCOME_UNKNOWN)
        done(e, 504, "whether node %llu is %s is not known yet: look at cairn node list, and ask again", id,
             state->did);
    else if (r->status != ST_OK) done(e, 503, "node %llu was not %s: %s. Ask again", id, state->did, r->err.text);
    else if (!result_next(&in, &result)) done(e, 500, "the catalog's answer can't be read");
    else if (result.tag == 'e')
        done(e, 409, "node %llu was not %s: %.*s", id, state->did, (int)MIN(result.bytes.n, 300u),
             (const char *)result.bytes.p);
    else done(e, 200, "%s%s", state->now, e->kept);
}

static void ask_leader(struct shard *s, struct members_errand *e)
{
    struct gate_map map;
    const struct catalog_node *leader = NULL;
    gate_map(s->gate, TABLE_CATALOG, &map);
    if (map.partition_count != 0 && map.partitions[0].leader_node != s->node_id)
        leader = catalog_node(s->catalog, map.partitions[0].leader_node);
    if (leader == NULL) {
        done(e, 503,
             "the metadata partition has no known leader now: ask again in a second. If it stays so, a "
             "majority of its nodes is down");
        return;
    }
    snprintf(e->address, sizeof e->address, "%s", leader->address);
    done(e, 307, "ask the metadata leader, node %llu, at %s", (unsigned long long)leader->id, leader->address);
}

/* ---- states ---- */

static void note_kept(const struct catalog *c, struct members_errand *e)
{
    unsigned long long copies = 0, held = 0, first = 0;
    struct catalog_partition p;
    int n = 0;
    for (struct catalog_at at = {0}; catalog_each(c, &at, &p);)
        for (size_t k = 0; k < p.count; k++) {
            if (store_addr_node(p.replicas[k].store) != e->node_id) continue;
            copies++;
            if (p.held && held++ == 0) first = p.id;
        }
    if (copies != 0 && moves_held(c))
        n = snprintf(e->kept, sizeof e->kept,
                     ". But it keeps its replicas while all moves are paused: cairn moves resume");
    if (held != 0)
        snprintf(e->kept + n, sizeof e->kept - (size_t)n,
                 ". %s it keeps its replica of partition %llu while that is held: cairn moves resume %llu%s",
                 n != 0 ? "And" : "But", first, first, held > 1 ? " (cairn moves lists more such)" : "");
}

static void change_state(struct shard *s, struct members_errand *e)
{
    struct control *c = s->node->control;
    const struct catalog *catalog = control_catalog(c);
    const struct catalog_node *target = catalog_node(catalog, e->node_id);
    unsigned long long id = e->node_id;
    struct error err = {0};
    if (e->state->to != NODE_UP) note_kept(catalog, e);
    if (target == NULL && !control_knows_all(c)) {
        done(e, 503, "whether there is a node %llu is not known yet: ask again", id);
    } else if (target == NULL) {
        done(e, 404, "there is no node %llu: cairn node list shows them", id);
    } else if (target->state == e->state->to) {
        done(e, 200, "it was %s before%s", e->state->did, e->kept);
    } else if (e->state->to != NODE_UP && control_may_leave(c, id, e->state->to, e->force, &err) != ST_OK) {
        done(e, 409, "node %llu %s now: %s", id, e->state->may_not, err.text);
    } else {
        e->request = (struct request){.kind = REQUEST_WRITE,
                                      .table = TABLE_CATALOG,
                                      .opcode = CATALOG_NODE_STATE,
                                      .timeout_ns = CHANGE_NS,
                                      .done = proposed};
        catalog_op_node_state(&e->request.body, catalog->epoch, id, (uint8_t)e->state->to);
        gate_submit(s->gate, &e->request);
    }
}

/* ---- what is planned ---- */

static uint64_t permille(double use) { return (uint64_t)(use * 1000 + 0.5); }

static void explain(struct members_errand *e, struct control *control)
{
    struct plan_input in = control_planning(control);
    struct explain x;
    struct json j = {&e->page, false};
    explain_plan(&in, &x);
    json_begin_object(&j, NULL);
    json_put_u64(&j, "moving", x.moving);
    json_put_u64(&j, "leaderless", x.unled);
    json_put_u64(&j, "bytes", x.bytes);
    json_put_bool(&j, "more", x.more);
    json_put_bool(&j, "held", x.held);
    json_put_u64(&j, "silent", x.silent);
    json_begin_array(&j, "changes");
    for (size_t i = 0; i < x.count; i++) {
        const struct plan_change *p = &x.changes[i];
        json_begin_object(&j, NULL);
        json_put_u64(&j, "partition", p->to->id);
        json_put_u64(&j, "table", p->to->table);
        json_put_text(&j, "what",
                      p->why == PLAN_LEAD || p->why == PLAN_HANDOVER || p->why == PLAN_CLIENTS_LEAD ||
                              p->why == PLAN_GROWTH_LEAD
                          ? "leader"
                          : "copy");
        json_put_text(&j, "why", plan_why_text(p->why));
        json_put_u64(&j, "from", p->from_node);
        json_put_u64(&j, "to", p->to_node);
        if (plan_is_between_stores(p)) {
            json_put_u64(&j, "from_store", p->from_store);
            json_put_u64(&j, "to_store", p->to_store);
        }
        json_put_u64(&j, "bytes", p->bytes);
        json_put_u64(&j, "gain_permille", permille(p->gain));
        json_end_object(&j);
    }
    json_end_array(&j);
    json_begin_array(&j, "nodes");
    for (size_t i = 0; i < x.node_count; i++) {
        const struct explain_node *a = &x.before[i], *b = &x.after[i];
        json_begin_object(&j, NULL);
        json_put_u64(&j, "node", a->id);
        json_put_u64(&j, "use_permille", permille(a->use));
        json_put_u64(&j, "use_permille_then", permille(b->use));
        json_put_u64(&j, "copies", a->copies);
        json_put_u64(&j, "copies_then", b->copies);
        json_put_u64(&j, "leaders", a->leaders);
        json_put_u64(&j, "leaders_then", b->leaders);
        json_put_u64(&j, "bytes", a->bytes);
        json_put_u64(&j, "bytes_then", b->bytes);
        json_end_object(&j);
    }
    json_end_array(&j);
    json_end_object(&j);
    buf_put_u8(&e->page, '\n');
    explain_deinit(&x);
    done(e, 200, "explained");
}

/* ---- requests ---- */

static void decide(struct shard *s, void *arg)
{
    struct members_errand *e = arg;
    struct node *n = s->node;
    if (n->control == NULL || s->gate == NULL || s->catalog == NULL || n->stopping)
        done(e, 503, "this node is not part of its cluster now: ask another one");
    else if (!control_leads(n->control)) ask_leader(s, e);
    else if (e->state != NULL) change_state(s, e);
    else explain(e, n->control);
}

static struct members_errand *errand_new(struct shard *s, struct http_exchange *x)
{
    struct members_errand *e = mem_zalloc(sizeof *e);
    e->exchange = x;
    e->asker = s;
    return e;
}

void members_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char text[PARAMETER_BYTES];
    uint64_t id;
    const struct member_state *state = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(states); i++)
        if (r->path.n > 5 && bytes_equal(bytes_of(r->path.p + 5, r->path.n - 5), bytes_str(states[i].path)))
            state = &states[i];
    ASSERT(state != NULL);
    if (!http_query(r->query, "id", text, sizeof text) || !parse_number(text, &id) || id == 0) {
        char why[160];
        snprintf(why, sizeof why, "specify which node: POST /api/%s?id=N, where N is a number from cairn node list",
                 state->path);
        answer_error(x, 400, why);
        return;
    }
    bool force = http_query(r->query, "force", text, sizeof text);
    if (force && strcmp(text, "yes") != 0 && strcmp(text, "no") != 0) {
        answer_error(x, 400, "force is yes or no");
        return;
    }
    struct members_errand *e = errand_new(s, x);
    e->state = state;
    e->node_id = id;
    e->force = force && strcmp(text, "yes") == 0;
    node_on_shard(s->node, 0, decide, e);
}

void rebalance_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    (void)r;
    node_on_shard(s->node, 0, decide, errand_new(s, x));
}

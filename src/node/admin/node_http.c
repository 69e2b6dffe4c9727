/* node_http.c - the HTTP names that a node answers: health, status, metrics, admin.
 * SPDX-License-Identifier: Apache-2.0
 *
 * GET  /health              200, or 503 with the reason; JSON. With ?leaving=fail also 503 on a drained or removed node.
 *                           ?leaving=drain is for a load balancer that cuts connections. With ?leads=DATABASE it fails
 *                           where another node leads that database
 * GET  /metrics             Prometheus
 * GET  /status.json          with ?replicas=all of all copies here, however many there are
 * GET  /hot.json            the keys and partitions that this node is asked for most
 * POST /api/nodes/drain?id=N, /api/nodes/undrain?id=N, /api/nodes/decommission?id=N   node_members.c
 * POST /api/init            node_init.c
 * GET  /api/rebalance       what is planned next, and why not more
 * GET  /moves.json          copies of partitions that come and go, of partitions led here
 * POST /api/moves/pause[?id=N], /api/moves/resume[?id=N], /api/moves/cancel?id=N, /api/moves/rate?bytes=N   node_moves.c
 * POST /api/recover/meta?replica=N, POST /api/recover   node_recover.c
 * GET  /api/sizes[/metrics][?project=NAME]   project/use_http.c
 * GET  /api/locks           node_locks.c
 * GET  /api/key?key=K[&table=NAME][&consistency=LEVEL]    node_keys.c
 * GET, POST, PATCH, DELETE /api/tables; POST, DELETE /api/repartition    node_tables.c
 * GET  /api/tables/NAME/changes   node_changes.c
 * POST /api/partitions/split?id=N[&slot=S | &key=K] or ?table=NAME&key=K, POST /api/partitions/unsplit?id=N
 * POST /api/partitions/merge?id=N, POST /api/partitions/unmerge?id=N
 * GET  /api/checkpoints, POST /api/checkpoints   lists them, makes one
 * /api/settings, /api/cluster-settings, /api/upgrade/…   node_settings.c
 * /api/users…   node_accounts.c; /api/alerts…   alert/alert_http.c
 * Requests that may come from a web page of another site are refused (http_guard.h), except for /health and /metrics.
 * Errors are {"error": "…"}: what is wrong and what to do. */
#include <stdio.h>

#include "base/json.h"
#include "base/mem.h"
#include "base/release.h"
#include "base/units.h"
#include "data/access/key_privacy.h"
#include "env/tls.h"
#include "model/catalog/catalog_networks.h"
#include "model/catalog/catalog_standby.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"
#include "node/admin/node_settings.h"
#include "node/admin/table_names.h"
#include "node/alert/alert.h"
#include "node/memory/node_memory.h"
#include "node/project/branch/branch_http.h"
#include "node/project/project_http.h"
#include "node/project/project_pages.h"
#include "node/project/use_http.h"
#include "node/project/visit_http.h"
#include "node/recover/checkpoint.h"
#include "sql/catalog/databases/database_leader.h"
#include "sql/catalog/databases/database_registry.h"
#include "table/place.h"
#include "wire/http/http_guard.h"

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"
#define CHANGE_NS    (5 * NS_PER_S)

void answer_error_at(struct http_exchange *x, int status, const char *text, const char *address)
{
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_put_text(&j, "error", text);
    if (address != NULL) json_put_text(&j, "address", address);
    json_end_object(&j);
    buf_put_u8(&body, '\n');
    http_answer(x, status, JSON_TYPE, buf_view(&body));
    buf_deinit(&body);
}

void answer_error(struct http_exchange *x, int status, const char *text) { answer_error_at(x, status, text, NULL); }

/* ---- pages made of a report ---- */

struct page {
    struct http_exchange *exchange;
    void (*render)(struct shard *s, const struct node_report *r, struct buf *out);
    const char *type;
    bool shows_values;
};

static void page_reported(void *ctx, struct shard *s, const struct node_report *r)
{
    struct page *p = ctx;
    struct buf body = {0};
    if (s->gate == NULL) {
        answer_error(p->exchange, 503, "the node is stopping");
    } else {
        struct node_report shown = *r;
        shown.shows_values = p->shows_values;
        p->render(s, &shown, &body);
        http_answer(p->exchange, 200, p->type, buf_view(&body));
    }
    buf_deinit(&body);
    mem_free(p);
}

static void get_page(struct shard *s, struct http_exchange *x, const struct http_request *request,
                     enum report_scope scope, const char *type,
                     void (*render)(struct shard *s, const struct node_report *r, struct buf *out))
{
    struct page *p = mem_zalloc(sizeof *p);
    *p = (struct page){x, render, type, access_sees_values(s->access, request->principal)};
    node_report(s, scope, page_reported, p);
}

static void get_status(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char replicas[PARAMETER_BYTES];
    bool each = http_query(r->query, "replicas", replicas, sizeof replicas) && strcmp(replicas, "all") == 0;
    get_page(s, x, r, each ? REPORT_EACH_REPLICA : REPORT_ALL, JSON_TYPE, page_status);
}

static void get_hot(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    get_page(s, x, r, REPORT_ALL, JSON_TYPE, page_hot);
}

static void get_moves(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    get_page(s, x, r, REPORT_ALL, JSON_TYPE, page_moves);
}

static void get_metrics(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    get_page(s, x, r, REPORT_METRICS, METRICS_TYPE, page_metrics);
}

static void answer_health(struct http_exchange *x, const struct shard *s, int status, const char *reason)
{
    struct buf body = {0};
    struct json j = {&body, false};
    bool good = status == 200;
    json_begin_object(&j, NULL);
    json_put_text(&j, "status", good ? "ok" : "unavailable");
    if (!good) json_put_text(&j, "reason", reason);
    json_put_u64(&j, "node", s->node_id);
    json_put_text(&j, "version", CAIRN_VERSION);
    if (s->catalog != NULL) json_put_text(&j, "role", cluster_role_name(catalog_role(s->catalog)));
    json_end_object(&j);
    buf_put_u8(&body, '\n');
    http_answer(x, status, JSON_TYPE, buf_view(&body));
    buf_deinit(&body);
}

#define LEAVING_TEXT "the node is drained or removed"
#define FOLLOWS_TEXT "another node leads the database"

enum on_leaving { LEAVING_IGNORED, LEAVING_FAILS, LEAVING_DRAINS };

struct health_check {
    struct http_exchange *exchange;
    enum on_leaving on_leaving;
    bool is_led_elsewhere;
};

/* A removed node ends as soon as it is empty, so a load balancer has to give it up before. */
static bool is_leaving(const struct shard *s)
{
    const struct catalog_node *self = s->catalog != NULL ? catalog_node(s->catalog, s->node_id) : NULL;
    return self != NULL && self->state != NODE_UP;
}

/* An election or full disks make all nodes unhealthy at once, and the balancer would then cut every connection. So this fails only
 * where another node may do better. HAProxy takes 404 to mean that open connections may stay. */
static void answer_balancer(struct health_check check, struct shard *s, const struct node_report *r)
{
    struct http_exchange *x = check.exchange;
    if (r->routing == ROUTING_STOPS) answer_health(x, s, 404, "the node is stopping");
    else if (r->routing == ROUTING_FAILS && r->unhealthy[0] != 0) answer_health(x, s, 503, r->unhealthy);
    else if (node_memory_stays_exhausted(s->node->memory)) answer_health(x, s, 404, MEMORY_EXHAUSTED_TEXT);
    else if (is_leaving(s)) answer_health(x, s, 404, LEAVING_TEXT);
    else answer_health(x, s, check.is_led_elsewhere ? 404 : 200, FOLLOWS_TEXT);
}

static void health_reported(void *ctx, struct shard *s, const struct node_report *r)
{
    struct health_check check = *(struct health_check *)ctx;
    mem_free(ctx);
    if (check.on_leaving == LEAVING_DRAINS) answer_balancer(check, s, r);
    else if (r->unhealthy[0] != 0) answer_health(check.exchange, s, 503, r->unhealthy);
    else if (check.on_leaving == LEAVING_FAILS && is_leaving(s)) answer_health(check.exchange, s, 503, LEAVING_TEXT);
    else answer_health(check.exchange, s, check.is_led_elsewhere ? 503 : 200, FOLLOWS_TEXT);
}

static void check_health(struct shard *s, struct http_exchange *x, const struct http_request *r, uint64_t leader)
{
    char leaving[PARAMETER_BYTES];
    struct health_check check = {x, LEAVING_IGNORED, leader != 0 && leader != s->node_id};
    if (http_query(r->query, "leaving", leaving, sizeof leaving)) {
        check.on_leaving = strcmp(leaving, "fail") == 0 ? LEAVING_FAILS : LEAVING_DRAINS;
        if (check.on_leaving == LEAVING_DRAINS && strcmp(leaving, "drain") != 0) {
            answer_error(x, 400, "the values of leaving are fail and drain");
            return;
        }
    }
    node_report(s, REPORT_HEALTH, health_reported, mem_copy(&check, sizeof check));
}

/* On a fiber. The answer shows that a database exists, so only those that always do are open to everybody. A project that can't be
 * entered, for example at its limit of connections, names no leader: an error would make the balancer cut its sessions. */
static void check_leader(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char database[PARAMETER_BYTES] = "";
    struct error ignored = {0};
    uint64_t leader = 0;
    http_query(r->query, "leads", database, sizeof database);
    if (http_enter_project(x, r->principal.project, &ignored) == ST_OK) {
        bool is_public = database_built_in_oid(database) != 0;
        if (!is_public && !node_http_allows(x, r, (struct access_object){ON_CLUSTER}, 0)) return;
        leader = database_leader_node(http_data(x), database);
    }
    check_health(s, x, r, leader);
}

static void get_health(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char role[PARAMETER_BYTES], database[PARAMETER_BYTES];
    bool has_role = http_query(r->query, "role", role, sizeof role);
    if (has_role && strcmp(role, "primary") != 0 && strcmp(role, "standby") != 0)
        answer_error(x, 400, "the values of role are primary and standby");
    else if (has_role && strcmp(role, cluster_role_name(catalog_role(s->catalog))) != 0)
        answer_health(x, s, 503, "the cluster has another role");
    else if (http_query(r->query, "leads", database, sizeof database) && s->catalog != NULL && !data_stopping(s->data))
        node_http_login(s, x, r, true, check_leader);
    else check_health(s, x, r, 0);
}

/* ---- a change of the catalog ---- */

enum { RESHAPE_TRIES_MAX = 8 };

/* An operator's split or merge, or its withdrawal. */
struct reshape {
    uint16_t opcode;
    uint64_t partition_id;
    struct point at; /* of a split; in slot 0 it is withdrawn */
    enum catalog_merge_step step;
};

/* On the shard that was asked: any gate finds meta's leader. */
struct catalog_change {
    struct request request;
    struct shard *shard;
    struct http_exchange *exchange;
    struct buf answer;
    struct reshape reshape; /* its opcode is 0 for any other change */
    unsigned tries;
};

static void change_proposed(struct request *r);

static void propose_change(struct catalog_change *c, uint16_t opcode, struct buf *op)
{
    c->request = (struct request){.kind = REQUEST_WRITE,
                                  .table = TABLE_CATALOG,
                                  .opcode = opcode,
                                  .timeout_ns = CHANGE_NS,
                                  .done = change_proposed,
                                  .body = *op};
    gate_submit(c->shard->gate, &c->request);
}

/* The op names the partition's epoch, which the planner raises whenever it moves a replica or the leader. That is no reason to refuse
 * the operator, so a stale op is made again. The op itself checks that its point still lies in the partition. */
static void propose_reshape(struct catalog_change *c)
{
    const struct reshape *reshape = &c->reshape;
    struct catalog_partition p;
    struct buf op = {0};
    uint64_t epoch = catalog_partition(c->shard->catalog, reshape->partition_id, &p) ? p.epoch : 0;
    if (reshape->opcode == CATALOG_SPLIT) catalog_op_split(&op, epoch, reshape->partition_id, &reshape->at, true);
    else catalog_op_merge(&op, epoch, reshape->partition_id, reshape->step);
    c->tries++;
    propose_change(c, reshape->opcode, &op);
}

static bool is_stale(struct bytes error)
{
    return bytes_equal(bytes_of(error.p, MIN(error.n, 6)), BYTES_LIT("STALE "));
}

static void change_proposed(struct request *r)
{
    struct catalog_change *c = CONTAINER_OF(r, struct catalog_change, request);
    struct reader in = reader_of(r->result);
    struct result result = {0};
    char text[400];
    buf_deinit(&r->body);
    if (r->status == ST_OUTCOME_UNKNOWN) {
        answer_error(c->exchange, 504, "whether the catalog was changed is not known yet: look at cairn status");
    } else if (r->status != ST_OK) {
        snprintf(text, sizeof text, "nothing was changed: %s. Ask again", r->err.text);
        answer_error(c->exchange, 503, text);
    } else if (!result_next(&in, &result) || result.tag == 'e') {
        if (c->reshape.opcode != 0 && c->tries < RESHAPE_TRIES_MAX && is_stale(result.bytes)) {
            propose_reshape(c);
            return;
        }
        snprintf(text, sizeof text, "nothing was changed: %.*s", (int)MIN(result.bytes.n, 300u),
                 (const char *)result.bytes.p);
        answer_error(c->exchange, 409, text);
    } else {
        http_answer(c->exchange, 200, JSON_TYPE, buf_view(&c->answer));
    }
    buf_deinit(&c->answer);
    mem_free(c);
}

static struct catalog_change *change_new(struct shard *s, struct http_exchange *x, struct buf *answer)
{
    struct catalog_change *c = mem_alloc(sizeof *c);
    buf_put_u8(answer, '\n');
    *c = (struct catalog_change){.shard = s, .exchange = x, .answer = *answer};
    return c;
}

void change_catalog(struct shard *s, struct http_exchange *x, uint16_t opcode, struct buf *op, struct buf *answer)
{
    propose_change(change_new(s, x, answer), opcode, op);
}

static void reshape_partition(struct shard *s, struct http_exchange *x, struct reshape reshape, struct buf *answer)
{
    struct catalog_change *c = change_new(s, x, answer);
    c->reshape = reshape;
    propose_reshape(c);
}

/* ---- splits and merges ---- */

/* The middle of an ordered partition, of which its leader knows. */
struct middle {
    struct request request;
    struct shard *shard;
    struct http_exchange *exchange;
    uint64_t partition_id;
};

/* On the shard that was asked: any gate finds meta's leader. In slot 0: it is withdrawn. */
static void propose_split(struct shard *s, struct http_exchange *x, uint64_t partition_id, const struct point *at)
{
    struct buf answer = {0};
    struct json j = {&answer, false};
    json_begin_object(&j, NULL);
    json_put_u64(&j, "partition", partition_id);
    if (at->slot != 0) put_point(&j, "slot", "at", at);
    json_end_object(&j);
    reshape_partition(s, x, (struct reshape){CATALOG_SPLIT, partition_id, *at}, &answer);
}

static void middle_answered(struct request *r)
{
    struct middle *m = CONTAINER_OF(r, struct middle, request);
    struct reader in = reader_of(r->result);
    struct result result = {0};
    if (r->status == ST_OK && result_next(&in, &result) && result.tag == 'b') {
        struct point at = kv_found_point(&result);
        propose_split(m->shard, m->exchange, m->partition_id, &at);
    } else {
        answer_error(m->exchange, r->status == ST_OK ? 409 : 503,
                     r->status == ST_OK ? "nothing was changed: all keys of the partition lie together, or it has none"
                                        : "nothing was changed: the partition does not answer. Ask again");
    }
    buf_deinit(&r->body);
    mem_free(m);
}

/* p is split where the keys of `rows` in its interval are halved. */
static void find_middle(struct shard *s, struct http_exchange *x, uint32_t rows, const struct catalog_partition *p)
{
    struct middle *m = mem_zalloc(sizeof *m);
    *m = (struct middle){.shard = s, .exchange = x, .partition_id = p->id};
    m->request = (struct request){.kind = REQUEST_READ,
                                  .table = catalog_table_of_rows(s->catalog, rows)->id,
                                  .of_rows = rows,
                                  .at = p->lo,
                                  .opcode = KV_MIDDLE,
                                  .op_flags = OP_READ,
                                  .timeout_ns = CHANGE_NS,
                                  .done = middle_answered};
    gate_submit(s->gate, &m->request);
}

/* ?id=N[&slot=S | &key=K], or ?table=NAME&key=K. False: the answer is given. */
static bool named_partition(struct shard *s, struct http_exchange *x, struct bytes query, bool wanted,
                            struct point *out_at, struct catalog_partition *out)
{
    char text[PARAMETER_BYTES], key[PARAMETER_BYTES];
    uint64_t id = 0, slot = 0;
    const struct catalog_table *t = NULL;
    bool there = false;
    bool by_slot = http_query(query, "slot", text, sizeof text), by_key = http_query(query, "key", key, sizeof key);
    bool good = !by_slot || (parse_number(text, &slot) && slot != 0 && slot < SLOTS);
    *out_at = point_of_slot((uint32_t)slot);
    if (s->catalog == NULL) {
        answer_error(x, 503, "nothing was changed: the node has no catalog yet. Ask again");
        return false;
    }
    if (good && by_key && http_query(query, "table", text, sizeof text)) {
        t = table_of_qualified_name(s, text);
        if (t == NULL) {
            answer_error(x, 404, "there is no such table: cairn table list names them");
            return false;
        }
        place_of(t->is.by, bytes_str(key), out_at);
        there = catalog_partition_of(s->catalog, t->rows, out_at, out);
    } else if (good && http_query(query, "id", text, sizeof text) && parse_number(text, &id)) {
        there = catalog_partition(s->catalog, id, out);
        t = there ? catalog_table_of_rows(s->catalog, out->table) : NULL;
        if (by_key && t != NULL) place_of(t->is.by, bytes_str(key), out_at);
    } else {
        answer_error(
            x, 400,
            wanted ? "specify which partition: POST /api/partitions/split?id=N, and &slot=S or &key=K if the new one "
                     "is not to begin in the middle; or ?table=NAME&key=K"
                   : "specify which partition: POST /api/partitions/unsplit?id=N");
        return false;
    }
    snprintf(text, sizeof text, "there is no partition %llu: cairn status lists them", (unsigned long long)id);
    if (!there) answer_error(x, 404, text);
    return there;
}

/* A colocated table has the borders of its base: they are changed there. False: the answer is given. */
static bool go_to_base(struct shard *s, struct http_exchange *x, struct catalog_partition *p)
{
    struct catalog_partition twin;
    const struct catalog_table *base = plan_base(s->catalog, p->table);
    if (base == NULL) return true;
    if (!catalog_twin(s->catalog, base, p, &twin)) {
        answer_error(x, 409,
                     "nothing was changed: the partition is still taking the boundaries of the table that it is "
                     "colocated with. Try again in a moment");
        return false;
    }
    catalog_partition_copy(p, &twin);
    return true;
}

static void change_split(struct shard *s, struct http_exchange *x, const struct http_request *r, bool wanted)
{
    struct point at;
    struct catalog_partition p;
    if (!named_partition(s, x, r->query, wanted, &at, &p)) return;
    uint32_t rows = p.table;
    if (!go_to_base(s, x, &p)) return;
    if (!wanted) at = (struct point){0};
    if (wanted && at.slot == 0 && p.lo.slot == SLOT_ORDERED) {
        find_middle(s, x, rows, &p);
        return;
    }
    if (wanted && at.slot == 0) at = point_of_slot(p.lo.slot + (p.hi.slot - p.lo.slot) / 2u);
    propose_split(s, x, p.id, &at);
}

static void post_split(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change_split(s, x, r, true);
}

static void post_unsplit(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change_split(s, x, r, false);
}

static void change_merge(struct shard *s, struct http_exchange *x, const struct http_request *r, bool wanted)
{
    char text[PARAMETER_BYTES];
    uint64_t id;
    struct point unused;
    if (!http_query(r->query, "id", text, sizeof text) || !parse_number(text, &id)) {
        answer_error(x, 400, "specify the first of the two partitions: id=N");
        return;
    }
    struct catalog_partition p, next;
    if (!named_partition(s, x, r->query, wanted, &unused, &p) || !go_to_base(s, x, &p)) return;
    struct buf answer = {0};
    struct json j = {&answer, false};
    json_begin_object(&j, NULL);
    json_put_u64(&j, "partition", p.id);
    if (catalog_next_partition(s->catalog, &p, &next)) json_put_u64(&j, "with", next.id);
    json_end_object(&j);
    reshape_partition(s, x, (struct reshape){CATALOG_MERGE, p.id, .step = wanted ? MERGE_WANT : MERGE_WITHDRAW},
                      &answer);
}

static void post_merge(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change_merge(s, x, r, true);
}

static void post_unmerge(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change_merge(s, x, r, false);
}

/* ---- checkpoints ---- */

/* Travels: the shard that was asked → shard 0 → back. */
struct checkpoint_request {
    struct http_exchange *exchange;
    struct shard *asker;
    struct env_worker *worker; /* lists only */
    struct env_job job;
    struct checkpoint_list list;
    enum status status;
    char text[400], dir[600];
};

static void checkpoint_answer(struct shard *s, void *arg)
{
    struct checkpoint_request *c = arg;
    if (s->gate == NULL) {
        answer_error(c->exchange, 503, "the node is stopping");
    } else if (c->status == ST_OK) {
        struct buf body = {0};
        struct json j = {&body, false};
        json_begin_object(&j, NULL);
        json_put_text(&j, "checkpoint", c->dir);
        json_end_object(&j);
        buf_put_u8(&body, '\n');
        http_answer(c->exchange, 200, JSON_TYPE, buf_view(&body));
        buf_deinit(&body);
    } else {
        answer_error(c->exchange, c->status == ST_BUSY ? 503 : c->status == ST_OVERLOADED ? 409 : 500, c->text);
    }
    mem_free(c);
    node_leave(s->node);
}

static void checkpoint_made(void *ctx, enum status st, const char *dir, const char *text)
{
    struct checkpoint_request *c = ctx;
    c->status = st;
    snprintf(c->text, sizeof c->text, "no checkpoint was made: %.300s", text);
    snprintf(c->dir, sizeof c->dir, "%s", dir);
    node_on_shard(c->asker->node, c->asker->index, checkpoint_answer, c);
}

static void checkpoint_make(struct shard *s, void *arg) { checkpoint_begin(s->node, checkpoint_made, arg); }

static void post_checkpoint(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    if (!node_enter(s->node)) {
        answer_error(x, 503, "the node is stopping");
        return;
    }
    struct checkpoint_request *c = mem_zalloc(sizeof *c);
    c->exchange = x;
    c->asker = s;
    node_on_shard(s->node, 0, checkpoint_make, c);
}

static void list_run(struct env_job *job)
{
    struct checkpoint_request *c = CONTAINER_OF(job, struct checkpoint_request, job);
    struct error err = {0};
    c->status = checkpoint_find(c->asker->node->env, c->asker->node->dir, &c->list, &err);
    memcpy(c->text, err.text, sizeof c->text);
}

static void list_answer(struct shard *s, void *arg)
{
    struct checkpoint_request *c = arg;
    if (s->gate == NULL || c->status != ST_OK) {
        answer_error(c->exchange, s->gate == NULL ? 503 : 500, s->gate == NULL ? "the node is stopping" : c->text);
    } else {
        struct buf body = {0};
        struct json j = {&body, false};
        json_begin_object(&j, NULL);
        json_begin_array(&j, "checkpoints");
        for (size_t i = 0; i < c->list.count; i++) json_put_text(&j, NULL, c->list.names[i]);
        json_end_array(&j);
        json_put_u64(&j, "half", c->list.half);
        json_put_u64(&j, "max", CHECKPOINTS_MAX);
        json_end_object(&j);
        buf_put_u8(&body, '\n');
        http_answer(c->exchange, 200, JSON_TYPE, buf_view(&body));
        buf_deinit(&body);
    }
    env_worker_free(c->worker);
    mem_free(c);
    node_leave(s->node);
}

static void list_done(struct env_job *job)
{
    struct checkpoint_request *c = CONTAINER_OF(job, struct checkpoint_request, job);
    node_on_shard(c->asker->node, c->asker->index, list_answer, c); /* not from within the worker that is to be freed */
}

static void get_checkpoints(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    if (!node_enter(s->node)) {
        answer_error(x, 503, "the node is stopping");
        return;
    }
    struct checkpoint_request *c = mem_zalloc(sizeof *c);
    c->exchange = x;
    c->asker = s;
    c->status = ST_STOPPED;
    c->worker = env_worker_new(s->node->env, "list", 1);
    c->job = (struct env_job){.run = list_run, .done = list_done};
    env_worker_submit(c->worker, s->loop, &c->job);
}

/* ---- routes ---- */

/* On the cluster, or on the login's project. A route that says nothing needs an administrator; with NEEDS_LOGIN its handler checks the rest. */
enum route_need { NEEDS_ADMIN, NEEDS_MONITOR, NEEDS_LOGIN, NEEDS_NOTHING };

static const struct route {
    const char *path, *method;
    void (*handle)(struct shard *s, struct http_exchange *x, const struct http_request *r);
    enum route_need need;
    bool blocks;        /* its handler needs a fiber */
    bool needs_catalog; /* without one, it would answer that there is nothing */
    enum route_scope scope;
} routes[] = {
    {"/health", "GET", get_health, NEEDS_NOTHING, .scope = ROUTE_OF_PROJECT},
    {"/metrics", "GET", get_metrics, NEEDS_MONITOR},
    {"/status.json", "GET", get_status, NEEDS_MONITOR},
    {"/hot.json", "GET", get_hot, NEEDS_MONITOR},
    {"/api/init", "POST", init_post, NEEDS_ADMIN},
    {"/api/nodes/decommission", "POST", members_post, NEEDS_ADMIN},
    {"/api/nodes/drain", "POST", members_post, NEEDS_ADMIN},
    {"/api/nodes/undrain", "POST", members_post, NEEDS_ADMIN},
    {"/api/rebalance", "GET", rebalance_get, NEEDS_MONITOR},
    {"/moves.json", "GET", get_moves, NEEDS_MONITOR},
    {"/api/moves/pause", "POST", moves_pause, NEEDS_ADMIN},
    {"/api/moves/resume", "POST", moves_resume, NEEDS_ADMIN},
    {"/api/moves/cancel", "POST", moves_cancel, NEEDS_ADMIN},
    {"/api/moves/rate", "POST", moves_rate, NEEDS_ADMIN},
    {"/api/moves/min-rate", "POST", moves_min_rate, NEEDS_ADMIN},
    {"/api/recover/meta", "POST", recover_meta, NEEDS_ADMIN},
    {"/api/recover", "POST", recover_rest, NEEDS_ADMIN},
    {"/api/settings", "GET", settings_get, NEEDS_MONITOR},
    {"/api/settings", "POST", settings_post, NEEDS_ADMIN},
    {"/api/settings", "DELETE", settings_delete, NEEDS_ADMIN},
    {"/api/cluster-settings", "GET", cluster_settings_get, NEEDS_MONITOR, .needs_catalog = true},
    {"/api/cluster-settings", "POST", cluster_settings_change, NEEDS_ADMIN, true, .needs_catalog = true},
    {"/api/cluster-settings", "DELETE", cluster_settings_change, NEEDS_ADMIN, true, .needs_catalog = true},
    {"/api/upgrade/hold", "POST", upgrade_post, NEEDS_ADMIN, true, .needs_catalog = true},
    {"/api/upgrade/finish", "POST", upgrade_post, NEEDS_ADMIN, true, .needs_catalog = true},
    {"/api/key", "GET", key_get, NEEDS_LOGIN, .needs_catalog = true, .scope = ROUTE_OF_PROJECT},
    {"/api/locks", "GET", locks_get, NEEDS_MONITOR, .needs_catalog = true, .scope = ROUTE_OF_PROJECT},
    {"/api/tables", "GET", tables_get, NEEDS_LOGIN, .needs_catalog = true, .scope = ROUTE_OF_PROJECT},
    {"/api/tables", "POST", tables_post, NEEDS_LOGIN, .scope = ROUTE_OF_PROJECT},
    {"/api/tables", "PATCH", tables_patch, NEEDS_LOGIN, .scope = ROUTE_OF_PROJECT},
    {"/api/tables", "DELETE", tables_delete, NEEDS_LOGIN, .scope = ROUTE_OF_PROJECT},
    {"/api/repartition", "POST", tables_repartition, NEEDS_LOGIN, .scope = ROUTE_OF_PROJECT},
    {"/api/repartition", "DELETE", tables_cancel, NEEDS_LOGIN, .scope = ROUTE_OF_PROJECT},
    {"/api/tenants", "GET", tenants_get, NEEDS_MONITOR, .needs_catalog = true},
    {"/api/tenants", "POST", tenants_post, NEEDS_LOGIN},
    {"/api/tenants", "DELETE", tenants_delete, NEEDS_LOGIN},
    {"/api/salted", "POST", salted_post, NEEDS_LOGIN},
    {"/api/salted", "DELETE", salted_delete, NEEDS_LOGIN},
    {"/api/partitions/split", "POST", post_split, NEEDS_ADMIN},
    {"/api/partitions/unsplit", "POST", post_unsplit, NEEDS_ADMIN},
    {"/api/partitions/merge", "POST", post_merge, NEEDS_ADMIN},
    {"/api/partitions/unmerge", "POST", post_unmerge, NEEDS_ADMIN},
    {"/api/checkpoints", "POST", post_checkpoint, NEEDS_ADMIN},
    {"/api/checkpoints", "GET", get_checkpoints, NEEDS_MONITOR, .needs_catalog = true},
    {"/api/sizes", "GET", sizes_get, NEEDS_MONITOR, true, .needs_catalog = true, .scope = ROUTE_OF_PROJECT},
    {"/api/sizes/metrics", "GET", sizes_get, NEEDS_MONITOR, true, .needs_catalog = true, .scope = ROUTE_OF_PROJECT},
    {"/api/debug", "GET", debug_get, NEEDS_MONITOR},
    {"/api/alerts", "GET", alerts_get, NEEDS_MONITOR},
    {"/api/alerts/history", "GET", alerts_get, NEEDS_MONITOR},
    {"/api/alerts/silence", "POST", alerts_silence, NEEDS_ADMIN},
    {"/api/alerts/settings", "POST", alerts_configure, NEEDS_ADMIN},
    {"/api/projects", "GET", projects_list, NEEDS_ADMIN, true, .needs_catalog = true},
    {"/api/projects/create", "POST", projects_post, NEEDS_ADMIN, true},
    {"/api/projects/credentials", "POST", projects_post, NEEDS_ADMIN, true},
    {"/api/projects/drop", "POST", projects_post, NEEDS_ADMIN, true},
    {"/api/projects/undo", "POST", projects_post, NEEDS_ADMIN, true},
    {"/api/projects/share", "POST", projects_post, NEEDS_ADMIN, true},
    {"/api/projects/drop-share", "POST", projects_post, NEEDS_ADMIN, true},
    {"/api/projects/enter", "POST", project_visit_post, NEEDS_ADMIN, true, .needs_catalog = true},
    {"/api/projects/leave", "POST", project_visit_post, NEEDS_ADMIN, true, .needs_catalog = true},
    {"/api/project", "GET", project_page_get, NEEDS_LOGIN, .needs_catalog = true, .scope = ROUTE_OF_PROJECT},
    {"/api/project/hot", "GET", project_hot_get, NEEDS_MONITOR, .needs_catalog = true, .scope = ROUTE_OF_PROJECT},
    {"/api/projects/branches", "GET", project_branches_list, NEEDS_LOGIN, true, .needs_catalog = true,
     .scope = ROUTE_OF_PROJECT},
    {"/api/projects/branch", "POST", project_branches_create, NEEDS_LOGIN, true, .needs_catalog = true,
     .scope = ROUTE_OF_PROJECT},
    {"/api/projects/reset", "POST", project_branches_reset, NEEDS_LOGIN, true, .needs_catalog = true,
     .scope = ROUTE_OF_PROJECT},
    {"/api/projects/draft-mask", "POST", project_branches_draft_mask, NEEDS_LOGIN, true, .needs_catalog = true,
     .scope = ROUTE_OF_PROJECT},
    {"/api/projects/diff", "POST", project_branches_diff, NEEDS_LOGIN, true, .needs_catalog = true,
     .scope = ROUTE_OF_PROJECT},
    {"/api/projects/drop-branch", "POST", project_branches_drop, NEEDS_LOGIN, true, .needs_catalog = true,
     .scope = ROUTE_OF_PROJECT},
    {"/api/users", "GET", accounts_list, NEEDS_ADMIN, true, .needs_catalog = true, .scope = ROUTE_OF_PROJECT},
    {"/api/users/self", "GET", accounts_self, NEEDS_LOGIN, true, .scope = ROUTE_OF_PROJECT},
    {"/api/users/cluster-key", "GET", accounts_cluster_key, NEEDS_ADMIN},
    {"/api/users/create", "POST", accounts_post, NEEDS_ADMIN, true, .scope = ROUTE_OF_PROJECT},
    {"/api/users/drop", "POST", accounts_post, NEEDS_ADMIN, true, .scope = ROUTE_OF_PROJECT},
    {"/api/users/grant", "POST", accounts_post, NEEDS_ADMIN, true, .scope = ROUTE_OF_PROJECT},
    {"/api/users/revoke", "POST", accounts_post, NEEDS_ADMIN, true, .scope = ROUTE_OF_PROJECT},
    {"/api/users/password", "POST", accounts_post, NEEDS_LOGIN, true, .scope = ROUTE_OF_PROJECT},
    {"/api/users/share", "POST", accounts_post, NEEDS_LOGIN, true},
    {"/api/users/drop-share", "POST", accounts_post, NEEDS_LOGIN, true},
    {"/api/users/key", "POST", accounts_post, NEEDS_LOGIN, true, .scope = ROUTE_OF_PROJECT},
    {"/api/users/drop-key", "POST", accounts_post, NEEDS_LOGIN, true, .scope = ROUTE_OF_PROJECT},
};

static void not_allowed(struct http_exchange *x, struct bytes path)
{
    char allow[64] = "", text[160];
    for (size_t i = 0; i < ARRAY_COUNT(routes); i++) {
        if (!bytes_equal(path, bytes_str(routes[i].path))) continue;
        size_t n = strlen(allow);
        snprintf(allow + n, sizeof allow - n, "%s%s", n != 0 ? ", " : "", routes[i].method);
    }
    http_header(x, "Allow", allow);
    snprintf(text, sizeof text, "this name takes %s", allow);
    answer_error(x, 405, text);
}

static bool address_has_host(const char *address, struct bytes host)
{
    char text[HTTP_FIELD_MAX + 1];
    snprintf(text, sizeof text, "%.*s", (int)MIN(host.n, (size_t)HTTP_FIELD_MAX), (const char *)host.p);
    return address[0] != 0 && bytes_equal_nocase(http_host_name(bytes_str(address)), text);
}

bool node_is_named(const struct shard *s, struct bytes host)
{
    bool found = address_has_host(s->node->listen, host) || address_has_host(s->node->advertise, host);
    for (size_t i = 0; s->catalog != NULL && i < s->catalog->node_count && !found; i++) {
        const char *network, *address;
        found = address_has_host(s->catalog->nodes[i].address, host);
        for (size_t at = 0;
             !found && catalog_next_network(s->catalog, s->catalog->nodes[i].id, &at, &network, &address);)
            found = address_has_host(address, host);
    }
    return found;
}

/* A name in the certificate is the operator's own, such as that of a load balancer. */
static bool knows_host(void *shard, struct bytes host)
{
    const struct shard *s = shard;
    return node_is_named(s, host) || (s->options.tls != NULL && tls_context_names_host(s->options.tls, host));
}

struct http_site node_site(struct shard *s) { return (struct http_site){knows_host, s, access_is_locked(s->access)}; }

/* Checks where a request comes from, and its parameters. If it returns false, it has sent the error. */
static bool admit(struct shard *s, struct http_exchange *x, const struct http_request *r, bool only_reads)
{
    struct error err = {0};
    bool probe = bytes_equal(r->path, BYTES_LIT("/health")) || bytes_equal(r->path, BYTES_LIT("/metrics"));
    enum status st = ST_OK;
    if (!only_reads) st = http_guard(r, node_site(s), &err);
    else if (!probe) st = http_guard_read(r, node_site(s), &err);
    if (st != ST_OK) {
        answer_error(x, st == ST_INVALID ? 415 : 403, err.text);
        return false;
    }
    bool long_keys = bytes_equal(r->path, BYTES_LIT("/api/key"));
    st = http_query_check(r->query, long_keys ? KEY_PARAMETER_BYTES : PARAMETER_BYTES, &err);
    if (st != ST_OK) answer_error(x, 400, err.text);
    return st == ST_OK;
}

/* /api/tables/NAME/changes */
static bool names_changes(struct bytes path, struct bytes *out_table)
{
    const struct bytes before = BYTES_LIT("/api/tables/"), behind = BYTES_LIT("/changes");
    if (path.n <= before.n + behind.n || memcmp(path.p, before.p, before.n) != 0) return false;
    *out_table = bytes_of(path.p + before.n, path.n - before.n - behind.n);
    return memcmp(path.p + path.n - behind.n, behind.p, behind.n) == 0;
}

static bool reads(const struct http_request *r)
{
    return strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
}

/* *out_known: some route has the path, if for another method. */
static const struct route *find_route(const struct http_request *r, bool *out_known)
{
    *out_known = false;
    for (const struct route *route = routes; route < routes + ARRAY_COUNT(routes); route++) {
        if (!bytes_equal(r->path, bytes_str(route->path))) continue;
        *out_known = true;
        if (strcmp(reads(r) ? "GET" : r->method, route->method) == 0) return route;
    }
    return NULL;
}

/* Before there is a cluster there are no users. Whoever would administer the new cluster may found it: the holder of a node's
 * certificate, or anybody if the node is not always locked. */
static enum route_need need_of(const struct shard *s, const struct route *route)
{
    if (route == NULL) return NEEDS_LOGIN;
    return route->handle == init_post && s->node_id == 0 && !s->options.always_locked ? NEEDS_NOTHING : route->need;
}

/* If it returns false, it has sent the error. */
static bool enter_project(struct http_exchange *x, const struct http_request *r, const struct route *route)
{
    struct error err = {0};
    enum status st = http_enter_project(x, r->principal.project, &err);
    if (st == ST_OK && route != NULL && route->scope == ROUTE_OF_CLUSTER)
        st = data_refuse_in_project(http_data(x), route->path, &err);
    if (st != ST_OK) answer_error(x, st == ST_DENIED ? 403 : 503, err.text);
    return st == ST_OK;
}

static void dispatch(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    static const unsigned privileges[] = {
        [NEEDS_ADMIN] = MAY_ADMINISTER, [NEEDS_MONITOR] = MAY_MONITOR, [NEEDS_LOGIN] = 0};
    struct bytes table = {0};
    bool known;
    const struct route *route = find_route(r, &known);
    enum route_need need = need_of(s, route);
    if (!enter_project(x, r, route)) return;
    if (need != NEEDS_NOTHING && !node_http_allows(x, r, (struct access_object){ON_CLUSTER}, privileges[need])) return;
    bool follows = route == NULL && names_changes(r->path, &table) && reads(r);
    http_describe(x, r, route != NULL ? route->path : follows ? "/api/tables/?/changes" : "?");
    if (route != NULL && route->needs_catalog && (s->gate == NULL || gate_catalog(s->gate) == NULL))
        answer_error(x, 503, "this node has no catalog yet");
    else if (route != NULL) route->handle(s, x, r);
    else if (follows) changes_get(s, x, r, table);
    else if (known) not_allowed(x, r->path);
    else
        answer_error(
            x, 404,
            "there is no such route: try /health, /status.json, /hot.json, /moves.json, /metrics or /api/settings");
}

void node_http(void *ctx, struct http_exchange *x, const struct http_request *r)
{
    bool known;
    const struct route *route = find_route(r, &known);
    /* A closed shard takes no more requests for files, so they come here. 404 would tell the client that its file is gone. */
    if (!known && ((struct shard *)ctx)->port == NULL) {
        answer_error(x, 503, "the node is stopping");
        return;
    }
    if (!admit(ctx, x, r, reads(r))) return;
    if (need_of(ctx, route) == NEEDS_NOTHING) dispatch(ctx, x, r);
    else node_http_login(ctx, x, r, route != NULL && route->blocks, dispatch);
}

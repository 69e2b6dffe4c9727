/* node_moves.c - /moves.json and /api/moves: copies of partitions that come and go, and what people want of that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A partition's leader knows how far its copies are: each node tells of those that it leads. What people want is in the catalog;
 * any node takes it, but whether a move can still be cancelled is for the partition's leader to say. */
#include <stdio.h>

#include "base/mem.h"
#include "base/units.h"
#include "cluster/control/move.h"
#include "model/catalog/catalog_stores.h"
#include "node/admin/node_pages.h"

/* The configuration in force, as the leader's report has it. */
static void config_of(const struct report_replica *p, struct raft_config *out)
{
    size_t before = 0; /* followers with lower ids than the leader */
    ASSERT(p->follower_count < RAFT_MEMBERS_MAX);
    raft_config_init(out, 0);
    for (size_t i = 0; i < p->follower_count; i++) {
        const struct report_follower *f = &p->followers[i];
        bool after = f->replica_id > p->replica_id;
        out->members[i + after] = (struct raft_member){f->replica_id, 0, f->roles};
        before += !after;
    }
    out->members[before] = (struct raft_member){p->replica_id, 0, p->roles};
    out->count = p->follower_count + 1;
}

static const struct report_follower *follower_of(const struct report_replica *p, uint64_t replica_id)
{
    for (size_t i = 0; i < p->follower_count; i++)
        if (p->followers[i].replica_id == replica_id) return &p->followers[i];
    return NULL;
}

static void put_copy(struct json *j, const struct report_replica *lead, const struct report_follower *f)
{
    const struct replica_copy *c = &f->copy;
    if (f->known && f->match != 0 && !f->copying)
        json_put_u64(j, "lag", lead->last_index > f->match ? lead->last_index - f->match : 0);
    if (!f->copying) return;
    json_put_u64(j, "bytes", c->bytes);
    json_put_u64(j, "bytes_expected", c->bytes_all);
    json_put_u64(j, "keys", c->keys);
    json_put_u64(j, "keys_expected", c->keys_all);
    json_put_u64(j, "bytes_per_s", c->rate);
    json_put_u64(j, "for_ms", c->for_ns / NS_PER_MS);
    if (c->rate != 0) json_put_u64(j, "left_ms", (c->bytes_all - c->bytes) * 1000 / c->rate);
    else json_put_null(j, "left_ms");
}

static void put_moves(struct json *j, const struct shard *s, const struct report_replica *lead)
{
    const struct catalog *c = s->catalog;
    struct catalog_partition p;
    if (!catalog_partition(c, lead->partition_id, &p)) return;
    struct raft_config now;
    config_of(lead, &now);
    for (size_t i = 0; i < p.count; i++) {
        const struct catalog_replica *m = &p.replicas[i];
        const struct report_follower *f = follower_of(lead, m->replica_id);
        enum move_step step = move_step(m, &now, f != NULL && f->copying);
        if (step == MOVE_IN_PLACE) continue;
        json_begin_object(j, NULL);
        json_put_u64(j, "partition", p.id);
        json_put_u64(j, "table", table_id(s, p.table));
        json_put_u64(j, "replica", m->replica_id);
        json_put_u64(j, "node", store_addr_node(m->store));
        json_put_u64(j, "store", store_addr_store(m->store));
        json_put_bool(j, "within_node", catalog_sibling(&p, m) != NULL);
        json_put_text(j, "step", move_step_name(step));
        json_put_bool(j, "comes", m->roles != 0);
        json_put_bool(j, "paused", move_is_paused(c, &p, &now));
        if (f != NULL) put_copy(j, lead, f);
        json_end_object(j);
    }
}

void page_moves(struct shard *s, const struct node_report *r, struct buf *out)
{
    struct json j = {out, false};
    const struct catalog *c = s->catalog;
    json_begin_object(&j, NULL);
    json_put_u64(&j, "node", s->node_id);
    json_put_u64(&j, "epoch", c != NULL ? c->epoch : 0);
    json_put_bool(&j, "paused", c != NULL && moves_held(c));
    json_put_u64(&j, "rate", c != NULL ? move_rate(c) : 0);
    json_begin_array(&j, "held");
    struct catalog_partition p;
    for (struct catalog_at at = {0}; c != NULL && catalog_each(c, &at, &p);)
        if (p.held) json_put_u64(&j, NULL, p.id);
    json_end_array(&j);
    json_begin_array(&j, "moves");
    for (uint16_t i = 0; c != NULL && i < r->shard_count; i++)
        for (size_t k = 0; k < r->shards[i].replica_count; k++)
            if (r->shards[i].replicas[k].role == RAFT_LEADER) put_moves(&j, s, &r->shards[i].replicas[k]);
    json_end_array(&j);
    json_put_u64(&j, "min_rate", c != NULL ? move_min_rate(c) : 0);
    json_end_object(&j);
    buf_put_u8(out, '\n');
}

/* ---- what people want ---- */

static void set(struct shard *s, struct http_exchange *x, const char *name, const char *value)
{
    struct buf op = {0}, answer = {0};
    struct json j = {&answer, false};
    json_begin_object(&j, NULL);
    json_put_text(&j, name, value);
    json_end_object(&j);
    catalog_op_setting(&op, name, value);
    change_catalog(s, x, CATALOG_SETTING, &op, &answer);
}

static void want(struct shard *s, struct http_exchange *x, const struct catalog_partition *p, enum catalog_move what)
{
    struct buf op = {0}, answer = {0};
    struct json j = {&answer, false};
    json_begin_object(&j, NULL);
    json_put_u64(&j, "partition", p->id);
    json_put_bool(&j, "held", what != MOVE_RELEASE);
    json_end_object(&j);
    catalog_op_move(&op, p->epoch, p->id, what);
    change_catalog(s, x, CATALOG_MOVE, &op, &answer);
}

/* False: the answer is given. */
static bool partition_asked(struct shard *s, struct http_exchange *x, const struct http_request *r,
                            struct catalog_partition *out)
{
    char text[PARAMETER_BYTES];
    uint64_t id;
    if (!http_query(r->query, "id", text, sizeof text) || !parse_number(text, &id)) {
        answer_error(x, 400, "specify which partition: ?id=N, where N is a number from cairn moves");
        return false;
    }
    bool there = s->catalog != NULL && catalog_partition(s->catalog, id, out);
    snprintf(text, sizeof text, "there is no partition %llu: cairn status lists them", (unsigned long long)id);
    if (!there) answer_error(x, 404, text);
    return there;
}

static void hold(struct shard *s, struct http_exchange *x, const struct http_request *r, bool held)
{
    char text[PARAMETER_BYTES];
    if (!http_query(r->query, "id", text, sizeof text)) {
        set(s, x, MOVES_HELD, held ? "yes" : "no");
        return;
    }
    struct catalog_partition p;
    if (partition_asked(s, x, r, &p)) want(s, x, &p, held ? MOVE_HOLD : MOVE_RELEASE);
}

void moves_pause(struct shard *s, struct http_exchange *x, const struct http_request *r) { hold(s, x, r, true); }
void moves_resume(struct shard *s, struct http_exchange *x, const struct http_request *r) { hold(s, x, r, false); }

void moves_rate(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char text[PARAMETER_BYTES];
    uint64_t bytes;
    if (!http_query(r->query, "bytes", text, sizeof text) || !parse_number(text, &bytes))
        answer_error(x, 400, "specify how much copying may take in the whole cluster: ?bytes=N a second; 0: no bound");
    else set(s, x, MOVE_RATE, text);
}

void moves_min_rate(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char text[PARAMETER_BYTES];
    uint64_t bytes;
    struct error err = {0};
    if (!http_query(r->query, "bytes", text, sizeof text) || !parse_number(text, &bytes))
        answer_error(
            x, 400,
            "specify how much copying takes at least in the whole cluster: ?bytes=N a second; 0: it yields to requests");
    else if (s->catalog != NULL && cluster_version_require(s->catalog->cluster_version, FEATURE_RANGE_COPIES,
                                                           "a minimum rate for copying", &err) != ST_OK)
        answer_error(x, 409, err.text);
    else set(s, x, MOVE_MIN_RATE, text);
}

struct cancelling {
    struct http_exchange *exchange;
    uint64_t partition_id;
};

static void answer_elsewhere(struct shard *s, struct http_exchange *x, const struct catalog_partition *p)
{
    struct gate_map map;
    const struct catalog_node *leader = NULL;
    char text[400];
    gate_map(s->gate, table_id(s, p->table), &map);
    for (size_t i = 0; i < map.partition_count; i++)
        if (map.partitions[i].partition_id == p->id && map.partitions[i].leader_node != s->node_id)
            leader = catalog_node(s->catalog, map.partitions[i].leader_node);
    if (leader == NULL) {
        answer_error(x, 503, "the partition has no known leader now: ask again in a second");
        return;
    }
    snprintf(text, sizeof text, "http://%s/api/moves/cancel?id=%llu", leader->address, (unsigned long long)p->id);
    http_header(x, "Location", text);
    snprintf(text, sizeof text, "ask the partition's leader, node %llu, at %s", (unsigned long long)leader->id,
             leader->address);
    answer_error_at(x, 307, text, leader->address);
}

static void cancel_reported(void *ctx, struct shard *s, const struct node_report *r)
{
    struct cancelling *c = ctx;
    struct catalog_partition p;
    bool there = s->catalog != NULL && catalog_partition(s->catalog, c->partition_id, &p);
    const struct report_replica *lead = NULL;
    struct error err = {0};
    for (uint16_t i = 0; i < r->shard_count; i++)
        for (size_t k = 0; k < r->shards[i].replica_count; k++)
            if (r->shards[i].replicas[k].partition_id == c->partition_id &&
                r->shards[i].replicas[k].role == RAFT_LEADER)
                lead = &r->shards[i].replicas[k];
    if (s->gate == NULL || !there) {
        answer_error(c->exchange, 503, "the node is stopping, or the partition is no more");
    } else if (lead == NULL) {
        answer_elsewhere(s, c->exchange, &p);
    } else {
        struct raft_config now;
        config_of(lead, &now);
        if (move_may_cancel(&p, &now, &err) == ST_OK) want(s, c->exchange, &p, MOVE_CANCEL);
        else answer_error(c->exchange, err.status == ST_NOT_FOUND ? 404 : 409, err.text);
    }
    mem_free(c);
}

void moves_cancel(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct catalog_partition p;
    if (!partition_asked(s, x, r, &p)) return;
    struct cancelling *c = mem_zalloc(sizeof *c);
    *c = (struct cancelling){x, p.id};
    node_report(s, REPORT_ALL, cancel_reported, c);
}

/* node_recover.c - /api/recover: going on when a majority of copies is lost for good. What cairn recover asks for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * POST /api/recover/meta?replica=N   {"note"}: the catalog's copy here goes on alone. Only then can the rest be said to the catalog:
 * POST /api/recover                  {"note": who and when, "lost": [node …], "partitions": [{"partition", "replica" (0: none is
 *                                    left), "index", "at_ms", "into": the partition that takes its keys back} …]}
 * Both may be asked again, if it is not known whether they were done. */
#include <jansson.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/units.h"
#include "node/admin/node_pages.h"

/* Travels: the shard that was asked → shard 0 → back. */
struct meta_recovery {
    struct http_exchange *exchange;
    struct shard *asker;
    uint64_t replica_id;
    char note[CATALOG_NAME_MAX + 1];
    int status;
    struct error err;
};

static void meta_answer(struct shard *s, void *arg)
{
    struct meta_recovery *m = arg;
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_put_u64(&j, "replica", m->replica_id);
    json_end_object(&j);
    buf_put_u8(&body, '\n');
    if (m->status == 200) http_answer(m->exchange, 200, JSON_TYPE, buf_view(&body));
    else answer_error(m->exchange, m->status, m->err.text);
    buf_deinit(&body);
    mem_free(m);
    node_leave(s->node);
}

/* Ids that the lost majority may have given out meanwhile are below the floor, those that the catalog gives from now on above: the
 * first thing that it applies is that it goes on so, before anybody can ask it for an id. */
static enum status meta_go_on(struct shard *s, struct replica *r, const struct replica_info *info, const char *note,
                              struct error *err)
{
    const struct catalog_choice choice = {PARTITION_META, info->replica_id, info->raft.last_index,
                                          hlc_ms(info->raft.last_ts)};
    struct buf body = {0}, op = {0};
    catalog_op_recover(&body, note, NULL, 0, &choice, 1);
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = CATALOG_RECOVER, .body = buf_view(&body)}, &op);
    struct catalog_partition meta = {0};
    catalog_partition(s->catalog, PARTITION_META, &meta);
    enum status st = replica_recover(r, meta.epoch, s->catalog->next_replica + CATALOG_RECOVERY_JUMP / 2, 0,
                                     buf_view(&op), err);
    buf_deinit(&body);
    buf_deinit(&op);
    return st;
}

static void meta_decide(struct shard *s, void *arg)
{
    struct meta_recovery *m = arg;
    struct replica *r = shard_replica(s, PARTITION_META);
    struct replica_info info = {0};
    if (r != NULL) replica_info(r, &info);
    if (r == NULL || info.replica_id != m->replica_id || s->catalog == NULL) {
        m->status = 404;
        error_set(&m->err, ST_NOT_FOUND, "copy %llu of the catalog is not on this node",
                  (unsigned long long)m->replica_id);
    } else if (info.raft.role == RAFT_LEADER && info.leases_until_ns > env_now_ns(s->node->env)) {
        m->status = 200; /* it does already */
    } else if (raft_config_find(info.raft.config, info.replica_id) == NULL) {
        m->status = 409; /* its log ends before it became a member, so its catalog does not know it */
        error_set(&m->err, ST_DENIED,
                  "copy %llu of the catalog was still being made, and lacks a part. Restore from a checkpoint",
                  (unsigned long long)m->replica_id);
    } else {
        enum status st = meta_go_on(s, r, &info, m->note, &m->err);
        m->status = st == ST_OK ? 200 : st == ST_BUSY ? 503 : 409;
    }
    node_on_shard(s->node, m->asker->index, meta_answer, m);
}

/* Who does it, and when; NULL: that is not said. */
static const char *note_of(const json_t *root)
{
    const char *note = json_string_value(json_object_get(root, "note"));
    return note != NULL && note[0] != 0 && strlen(note) <= CATALOG_NAME_MAX ? note : NULL;
}

void recover_meta(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char text[PARAMETER_BYTES];
    uint64_t id;
    json_t *root = json_loadb((const char *)r->body.p, r->body.n, JSON_REJECT_DUPLICATES, NULL);
    const char *note = note_of(root);
    if (!http_query(r->query, "replica", text, sizeof text) || !parse_number(text, &id) || note == NULL) {
        answer_error(x, 400, "say which copy of the catalog goes on, and who says so: ?replica=N, {\"note\"}");
    } else if (!node_enter(s->node)) {
        answer_error(x, 503, "the node is stopping");
    } else {
        struct meta_recovery *m = mem_zalloc(sizeof *m);
        *m = (struct meta_recovery){.exchange = x, .asker = s, .replica_id = id};
        snprintf(m->note, sizeof m->note, "%s", note);
        node_on_shard(s->node, 0, meta_decide, m);
    }
    json_decref(root);
}

/* ---- the rest is the catalog's to order ---- */

static uint64_t number(const json_t *o, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(o, key));
}

/* False: it is not what is expected. */
static bool read_order(const json_t *root, struct buf *op)
{
    const char *note = note_of(root);
    json_t *lost = json_object_get(root, "lost"), *partitions = json_object_get(root, "partitions"), *p;
    size_t i, lost_count = json_array_size(lost), count = json_array_size(partitions);
    if (note == NULL || lost_count > CATALOG_NODES_MAX || count > CATALOG_PARTITIONS_MAX) return false;
    uint64_t *ids = mem_zalloc((lost_count + 1) * sizeof *ids);
    struct catalog_choice *choices = mem_zalloc((count + 1) * sizeof *choices);
    json_array_foreach(lost, i, p) ids[i] = (uint64_t)json_integer_value(p);
    json_array_foreach(partitions, i, p) choices[i] = (struct catalog_choice){
        number(p, "partition"), number(p, "replica"), number(p, "index"), number(p, "at_ms"), number(p, "into")};
    catalog_op_recover(op, note, ids, lost_count, choices, count);
    mem_free(ids);
    mem_free(choices);
    return true;
}

void recover_rest(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct buf op = {0}, answer = {0};
    json_t *root = json_loadb((const char *)r->body.p, r->body.n, JSON_REJECT_DUPLICATES, NULL);
    if (read_order(root, &op)) {
        struct json j = {&answer, false};
        json_begin_object(&j, NULL);
        json_put_bool(&j, "recovered", true);
        json_end_object(&j);
        change_catalog(s, x, CATALOG_RECOVER, &op, &answer);
    } else {
        answer_error(
            x, 400,
            "the body has to be {\"note\", \"lost\": [node …], \"partitions\": [{\"partition\", \"replica\"} …]}");
    }
    json_decref(root);
}

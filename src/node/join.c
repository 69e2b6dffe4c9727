/* join.c - founding a cluster, joining one, and coming back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESH_JOIN:       format u8 | uuid 16 | stores u16 | lp address | lineage | site (model/catalog.h)
 *                  Format 2 adds enum join_disk (u8). It is sent only to a cluster that has asked for it with ST_UNSUPPORTED.
 * MESH_JOIN_REPLY: status u8 | lp text (if not ok) | wall ms u64 | cluster id 16 | node id u64 | lp catalog from 0
 * MESH_WHO:        format u8 | cluster id 16 | node id u64 | lineage. Format 2 is the migration's (migrate/barrier.h).
 * MESH_WHO_REPLY:  status u8 (ok; denied: by the catalog it must not start, ever; exists: it must not now, for another process
 *                  answered in its name; busy: another incarnation is heard still, or can't be told from a copy's; stale: the one
 *                  asked is of another cluster, at an address that one of this cluster may have had; not ready: the
 *                  one asked is in no cluster, or is the caller itself) | lp text | wall ms u64 */
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/file_cipher.h"
#include "model/catalog/catalog_encryption.h"
#include "model/catalog/catalog_replaced.h"
#include "model/catalog/catalog_version.h"
#include "model/result.h"
#include "node/init.h"
#include "node/migrate/migrate.h"
#include "node/node_internal.h"
#include "node/replace.h"
#include "table/place.h"

#define JOIN_FORMAT           1
#define JOIN_FORMAT_WITH_DISK 2
#define JOIN_RETRY_NS         (500 * NS_PER_MS) /* for a round through the --join list */

#define UNHEARD_NS            (2 * NS_PER_S) /* a start that is not in the catalog by then: perhaps the others have moved */

#define WHO_FORMAT            1
#define ASKED_MAX             32u
#define ASKS_MAX              24u
#define ASK_NS                (400 * NS_PER_MS) /* an answer takes as long as the network; who is down mostly refuses at once */
#define ASK_AGAIN_NS          (250 * NS_PER_MS)
#define STILL_HEARD_NS \
    (2 * NS_PER_S) /* the connection of a process that was killed ends at once; of a lost machine it is silent */

/* ---- clocks: a node that starts has no earlier time of its own to check its clock against ---- */

static void ask_clocks(struct node *n)
{
    n->asked_ns = env_now_ns(n->env);
    n->others_wall_ms = 0;
}

static void put_clock(struct shard *s, struct buf *out)
{
    buf_put_u64(out, s->clock.fenced ? 0 : clock_guard_wall_ms(&s->clock));
}

static void hear_clock(struct node *n, struct reader *r)
{
    uint64_t wall_ms = reader_u64(r);
    n->others_wall_ms = MAX(n->others_wall_ms, wall_ms);
}

static void open_one(struct shard *s, void *unused)
{
    if (s->node->others_wall_ms != 0) clock_guard_compare(&s->clock, s->node->others_wall_ms, s->node->asked_ns);
    shard_open_stores(s, unused);
}

bool node_has_peers(const struct catalog *c, uint64_t self)
{
    for (size_t i = 0; i < c->node_count; i++)
        if (c->nodes[i].id != self && c->nodes[i].state != NODE_REMOVED) return true;
    return false;
}

static void open_in_doubt(struct shard *s, void *unused)
{
    clock_guard_start_in_doubt(&s->clock);
    shard_open_stores(s, unused);
}

static void open_all(struct node *n)
{
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, open_one, NULL);
}

static bool save_start(struct node *n)
{
    struct error err = {0};
    enum status st = identity_save(n->env, n->dir, &n->identity, &err);
    if (st != ST_OK) node_fail(n, st, err.text);
    return st == ST_OK;
}

/* ---- the --join list ---- */

static bool is_own_address(const struct node *n, const char *address) { return strcmp(address, n->advertise) == 0; }

static unsigned count_listed_others(const struct node *n)
{
    char address[ADDRESS_BYTES];
    unsigned count = 0;
    for (size_t i = 0; address_list_at(n->join, i, address); i++) count += !is_own_address(n, address);
    return count;
}

unsigned node_call_listed(struct node *n, enum mesh_kind kind, struct bytes body, uint64_t timeout_ns,
                          void (*done)(void *ctx, const struct mesh_frame *answer, const char *why_not), void *ctx)
{
    char address[ADDRESS_BYTES];
    for (size_t i = 0; address_list_at(n->join, i, address); i++)
        if (!is_own_address(n, address)) mesh_call(n->shards[0].mesh, address, kind, body, timeout_ns, done, ctx);
    return count_listed_others(n);
}

/* ---- asking to join ---- */

static void ask(struct node *n);
static void ask_others(struct node *n);

static void on_join_timer(struct env_timer *timer) { ask(CONTAINER_OF(timer, struct node, join_timer)); }

static void joined(struct node *n, struct reader *r)
{
    struct error err = {0};
    struct bytes cluster = reader_bytes(r, 16);
    uint64_t id = reader_u64(r);
    struct bytes delta = reader_lp(r);
    struct catalog *c = catalog_new();
    if (r->failed || id == 0 || catalog_merge(c, delta) != ST_OK || c->epoch == 0) {
        catalog_unref(c);
        node_fail(n, ST_CORRUPT,
                  "the answer to the request to join can't be read: is the other node of another version?");
        return;
    }
    if (migration_is_needed(&n->options, c)) { /* only 0.5.0 takes a call from this binary at such a version */
        error_set(&err, ST_VERSION,
                  "the cluster is at cluster version %u, and this binary joins none below %u. It has listed this "
                  "directory as node %llu: start that with 0.5.0, or remove it with 'cairn node decommission'",
                  c->cluster_version, migration_target(&n->options), (unsigned long long)id);
        catalog_unref(c);
        node_fail(n, err.status, err.text);
        return;
    }
    bool again = n->identity.node_id != 0; /* it asked for the catalog only */
    if (again && (n->identity.node_id != id || memcmp(n->identity.cluster_id, cluster.p, 16) != 0)) {
        catalog_unref(c);
        node_fail(n, ST_DENIED, "the node given with --join belongs to another cluster than the data of this one");
        return;
    }
    memcpy(n->identity.cluster_id, cluster.p, 16);
    n->identity.node_id = id;
    enum status st = control_save(n->env, n->dir, c, &err);
    if (st == ST_OK) st = identity_save(n->env, n->dir, &n->identity, &err);
    const struct catalog_node *self = catalog_node(c, id);
    if (st != ST_OK) {
        node_fail(n, st, err.text);
    } else if (self != NULL && lineage_refused(lineage_compare(&n->identity.lineage, self->incarnation))) {
        node_judge(n, self->incarnation);
    } else if (again) { /* now that it is known who the others are: is another process heard by them? */
        n->ask_catalog = catalog_ref(c);
        n->asks = 0;
        ask_others(n);
    } else {
        diag(DIAG_INFO, "node.joined node=%llu through=%s", (unsigned long long)id, n->joining);
        open_all(n);
        node_make_control(n, c);
    }
    catalog_unref(c);
}

static void ask_later(struct node *n) { env_timer_start(&n->join_timer, JOIN_RETRY_NS / address_list_count(n->join)); }

static void on_answer(void *ctx, const struct mesh_frame *f, const char *why_not)
{
    struct node *n = ctx;
    if (n->stopping || n->founded_ns != 0) return;
    if (n->join_void && !MUTATION("admission_outlives_its_cluster")) {
        ask_later(n);
        return;
    }
    if (f != NULL && f->kind == MESH_JOIN_REPLY) {
        struct reader r = reader_of(f->body);
        uint8_t status = reader_u8(&r);
        struct bytes text = reader_lp(&r);
        if (status == ST_OK) {
            hear_clock(n, &r);
            joined(n, &r);
            return;
        }
        if (status == ST_UNSUPPORTED && !n->join_states_disk) {
            n->join_states_disk = true;
            n->joins--; /* the same node is asked again */
            env_timer_start(&n->join_timer, 1);
            return;
        }
        if (status == ST_DENIED || status == ST_VERSION || status == ST_EXISTS) {
            char line[620];
            snprintf(line, sizeof line, "%s does not let this node join: %.*s", n->joining, (int)MIN(text.n, 300),
                     (const char *)text.p);
            if (status == ST_DENIED && n->identity.node_id != 0) node_fence(n, line);
            else node_fail(n, (enum status)status, line);
            return;
        }
        snprintf(n->join_text, sizeof n->join_text, "%.90s: %.*s", n->joining, (int)MIN(text.n, 200),
                 (const char *)text.p);
    } else {
        snprintf(n->join_text, sizeof n->join_text, "%s", why_not != NULL ? why_not : "unexpected answer");
    }
    if ((n->joins - 1) / address_list_count(n->join) % 10 == 0)
        diag(f != NULL ? DIAG_INFO : DIAG_WARN, "node.join_again through=%s why=\"%s\"", n->joining, n->join_text);
    ask_later(n);
}

static enum join_disk own_disk(const struct node *n)
{
    if (data_key_in_use()) return JOIN_DISK_ENCRYPTED;
    return n->options.join_unencrypted ? JOIN_DISK_PLAIN_ON_PURPOSE : JOIN_DISK_PLAIN;
}

static void ask(struct node *n)
{
    size_t count = address_list_count(n->join);
    if (n->identity.node_id == 0 && is_own_address(n, n->join)) {
        node_fail(n, ST_INVALID,
                  "--join names this node itself: give the address of a member of the cluster, or leave it out "
                  "to found a new one");
        return;
    }
    address_list_at(n->join, n->joins++ % count, n->joining);
    if (n->init != NULL || is_own_address(n, n->joining)) {
        ask_later(n);
        return;
    }
    struct buf body = {0};
    /* A node that has lost its copy of the catalog must not end up in another cluster than its data. */
    if (n->identity.node_id != 0) mesh_set_self(n->shards[0].mesh, n->identity.node_id, n->identity.cluster_id);
    n->join_void = false;
    ask_clocks(n);
    buf_put_u8(&body, n->join_states_disk ? JOIN_FORMAT_WITH_DISK : JOIN_FORMAT);
    buf_put(&body, n->identity.uuid, 16);
    buf_put_u16(&body, n->identity.stores);
    buf_put_lp(&body, bytes_str(n->advertise));
    lineage_put(&n->identity.lineage, &body);
    catalog_put_site(&n->options.site, &body);
    if (n->join_states_disk) buf_put_u8(&body, (uint8_t)own_disk(n));
    mesh_call(n->shards[0].mesh, n->joining, MESH_JOIN, buf_view(&body), 5 * NS_PER_S, on_answer, n);
    buf_deinit(&body);
}

/* ---- being asked ---- */

struct joining {
    struct request request;
    struct shard *shard;
    void *conn;
    bool may_replace; /* a member that has the same address */
};

static void answer(struct shard *s, void *conn, enum status st, struct bytes text, uint64_t id)
{
    struct buf body = {0};
    buf_put_u8(&body, (uint8_t)st);
    buf_put_lp(&body, text);
    if (st == ST_OK) {
        struct buf delta = {0};
        put_clock(s, &body);
        buf_put(&body, s->node->identity.cluster_id, 16);
        buf_put_u64(&body, id);
        catalog_encode(s->catalog, 0, &delta);
        buf_put_lp(&body, buf_view(&delta));
        buf_deinit(&delta);
    }
    mesh_answer(s->mesh, conn, MESH_JOIN_REPLY, buf_view(&body));
    buf_deinit(&body);
}

static void join_proposed(struct request *r)
{
    struct joining *j = CONTAINER_OF(r, struct joining, request);
    struct reader in = reader_of(r->result);
    struct result result;
    if (r->status != ST_OK) {
        answer(j->shard, j->conn, r->status, bytes_str(r->err.text), 0);
    } else if (result_next(&in, &result) && result.tag == 'i') {
        answer(j->shard, j->conn, ST_OK, (struct bytes){0}, (uint64_t)result.number);
    } else {
        bool exists = result.bytes.n > 6 && memcmp(result.bytes.p, "EXISTS", 6) == 0;
        bool denied = result.bytes.n > 6 && memcmp(result.bytes.p, "DENIED", 6) == 0;
        exists = exists && !j->may_replace; /* else this node's catalog was behind, and the next request makes room */
        answer(j->shard, j->conn, exists ? ST_EXISTS : denied ? ST_DENIED : ST_UNAVAILABLE, result.bytes, 0);
    }
    buf_deinit(&r->body);
    mem_free(j);
}

enum status join_decode(struct bytes body, uint8_t uuid[16], char *address, size_t max, uint16_t *stores,
                        struct lineage *lineage, struct catalog_site *site, enum join_disk *disk, struct error *err)
{
    struct reader r = reader_of(body);
    uint8_t format = reader_u8(&r);
    if (!r.failed && format != JOIN_FORMAT && format != JOIN_FORMAT_WITH_DISK)
        return error_set(
            err, ST_VERSION,
            "its request to join has format %u, and this node reads up to format %u: use the same cairn for both",
            format, JOIN_FORMAT_WITH_DISK);
    reader_take(&r, uuid, 16);
    *stores = reader_u16(&r);
    struct bytes text = reader_lp(&r);
    bool is_read = lineage_get(&r, lineage) && catalog_get_site(&r, site);
    uint8_t stated = format == JOIN_FORMAT_WITH_DISK ? reader_u8(&r) : JOIN_DISK_UNSTATED;
    if (!is_read || !reader_done(&r) || stated > JOIN_DISK_ENCRYPTED || text.n == 0 || text.n >= max ||
        memchr(text.p, 0, text.n) != NULL)
        return error_set(err, ST_VERSION, "its request to join can't be read: use the same cairn for both");
    memcpy(address, text.p, text.n);
    address[text.n] = 0;
    *disk = (enum join_disk)stated;
    return ST_OK;
}

static void refuse(struct shard *s, void *conn, enum status st, const char *text)
{
    answer(s, conn, st, bytes_str(text), 0);
}

static bool knows_directory(const struct catalog *c, const uint8_t uuid[16])
{
    for (size_t i = 0; i < c->node_count; i++)
        if (memcmp(c->nodes[i].uuid, uuid, sizeof c->nodes[i].uuid) == 0) return true;
    return false;
}

/* While all members encrypt their disks, S3 tells clients that their objects are encrypted. A new node without a key would get
 * replicas of them, so it is admitted only if its operator has said so. Members always come back, and a cluster that already has a
 * plain member, as one that is being converted does, takes both kinds. */
static enum status admit_disk(const struct catalog *c, enum join_disk disk, struct error *err)
{
    uint64_t member = 0;
    if (!data_key_in_use()) return ST_OK;
    enum disk_encryption members = catalog_encryption(c, &member);
    if (members == DISKS_PLAIN || disk == JOIN_DISK_ENCRYPTED || disk == JOIN_DISK_PLAIN_ON_PURPOSE) return ST_OK;
    if (disk == JOIN_DISK_UNSTATED) return error_set(err, ST_UNSUPPORTED, "a new node must say whether it has a key");
    if (members == DISKS_UNANNOUNCED)
        return error_set(err, ST_UNAVAILABLE,
                         "this node has no --encryption-key-file, and node %llu has not yet said whether it has one",
                         (unsigned long long)member);
    return error_set(err, ST_DENIED,
                     "all nodes of the cluster encrypt their disks: start this one with an empty directory and "
                     "--encryption-key-file, or with --join-unencrypted to store the cluster's data unencrypted here");
}

void node_on_join(struct shard *s, const struct mesh_frame *f)
{
    uint8_t uuid[16];
    char address[CATALOG_NAME_MAX + 1];
    uint16_t stores;
    struct lineage lineage;
    struct catalog_site site;
    enum join_disk disk;
    void *conn = mesh_hold(s->mesh, f->conn);
    struct error err = {0};
    enum status st = join_decode(f->body, uuid, address, sizeof address, &stores, &lineage, &site, &disk, &err);
    if (st != ST_OK) {
        answer(s, conn, st, bytes_str(err.text), 0);
        return;
    }
    if (s->catalog == NULL || s->catalog->epoch == 0 || s->node->identity.founding) {
        refuse(s, conn, ST_UNAVAILABLE, "this node is not part of a cluster yet");
        return;
    }
    bool is_new = !knows_directory(s->catalog, uuid);
    if (is_new && (st = admit_disk(s->catalog, disk, &err)) != ST_OK) {
        refuse(s, conn, st, err.text);
        return;
    }
    const struct catalog_node *member = is_new ? catalog_member_at(s->catalog, address) : NULL;
    if (member != NULL) {
        replace_make_room(s, member, uuid, refuse, conn);
        return;
    }
    struct joining *j = mem_zalloc(sizeof *j);
    *j = (struct joining){.shard = s, .conn = conn, .may_replace = is_new};
    j->request = (struct request){.kind = REQUEST_WRITE,
                                  .table = TABLE_CATALOG,
                                  .opcode = CATALOG_JOIN,
                                  .timeout_ns = 4 * NS_PER_S,
                                  .done = join_proposed};
    catalog_op_join(&j->request.body, uuid, address, stores, &lineage, &site);
    gate_submit(s->gate, &j->request);
}

/* ---- founding, and coming back ---- */

/* The founder's first replica of meta, before there is a catalog to say so. */
static void open_first_meta(struct node *n)
{
    struct raft_config first = {.epoch = 1, .count = 1};
    struct error err = {0};
    bool known;
    if (host_log_replicas(n->shards[0].hosts[0], 1, &known) != 0 && !known) {
        node_fail(
            n, ST_CORRUPT,
            "this node's copy of the catalog is missing, though there is data: start it again with --join ADDRESS "
            "of another node of the cluster, which has one");
        return;
    }
    first.members[0] = (struct raft_member){1, store_addr(n->identity.node_id, 0), RAFT_VOTER};
    struct replica_spec spec = {.partition_id = PARTITION_META,
                                .replica_id = 1,
                                .table = TABLE_CATALOG,
                                .lo = point_of_slot(0),
                                .hi = point_of_slot(SLOTS),
                                .first_config = &first};
    enum status st = host_open_replica(n->shards[0].hosts[0], &spec, &err);
    if (st != ST_NOT_READY) node_fail(n, st, err.text);
}

struct proposal {
    struct request request;
    struct node *node;
};

static void proposal_done(struct request *r)
{
    struct proposal *p = CONTAINER_OF(r, struct proposal, request);
    struct reader in = reader_of(r->result);
    struct result result;
    bool joins = r->opcode == CATALOG_REJOIN;
    p->node->init_proposed = r->status == ST_OK && !joins;
    if (r->status != ST_OK) /* once more: an op that was applied after all is answered EXISTS */
        diag(DIAG_WARN, "node.proposal_failed status=%s why=\"%s\"", status_name(r->status), r->err.text);
    else if (joins && result_next(&in, &result) && result.tag == 'e' && result.bytes.n > 7) {
        char text[500];
        snprintf(text, sizeof text, "%.*s", (int)result.bytes.n - 7, (const char *)result.bytes.p + 7);
        if (memcmp(result.bytes.p, "DENIED ", 7) == 0) node_fence(p->node, text);
        if (memcmp(result.bytes.p, "UNSURE ", 7) == 0) node_fail(p->node, ST_DENIED, text);
    }
    buf_deinit(&r->body);
    mem_free(p);
}

static struct request *proposal_new(struct node *n, uint16_t opcode, uint64_t timeout_ns)
{
    struct proposal *p = mem_zalloc(sizeof *p);
    p->node = n;
    p->request = (struct request){.kind = REQUEST_WRITE,
                                  .table = TABLE_CATALOG,
                                  .opcode = opcode,
                                  .timeout_ns = timeout_ns,
                                  .done = proposal_done};
    return &p->request;
}

static void propose_init(struct node *n)
{
    struct request *r = proposal_new(n, CATALOG_FOUND, NS_PER_S);
    catalog_op_found(&r->body, n->options.newest_cluster_version);
    catalog_op_init(&r->body, n->identity.cluster_id, n->identity.uuid, n->advertise, n->identity.stores,
                    &n->identity.lineage, &n->options.site, n->options.partitions, n->options.replicas,
                    n->options.retention_ns / NS_PER_MS);
    gate_submit(n->shards[0].gate, r);
}

/* This start; address, zone, region and capacity may be others than before. */
static void propose_start(struct node *n)
{
    struct request *r = proposal_new(n, CATALOG_REJOIN, 5 * NS_PER_S);
    catalog_op_join(&r->body, n->identity.uuid, n->advertise, n->identity.stores, &n->identity.lineage,
                    &n->options.site);
    gate_submit(n->shards[0].gate, r);
}

static void on_found_timer(struct env_timer *timer)
{
    struct node *n = CONTAINER_OF(timer, struct node, found_timer);
    struct shard *s = &n->shards[0];
    if (n->stopping || n->refuses) return;
    const struct catalog *c = control_catalog(n->control);
    if (c->epoch == 0) {
        struct replica *meta = shard_replica(s, PARTITION_META);
        if (meta != NULL && replica_leads(meta) && !n->init_proposed) {
            n->init_proposed = true;
            propose_init(n);
        }
        env_timer_start(&n->found_timer, NS_PER_MS);
        return;
    }
    const struct catalog_node *self = catalog_node(c, n->identity.node_id);
    if (self != NULL && strcmp(self->address, n->advertise) == 0 && catalog_same_site(&self->site, &n->options.site) &&
        lineage_compare(&n->identity.lineage, self->incarnation) == LINEAGE_SAME)
        return;
    bool moved = self != NULL && strcmp(self->address, n->advertise) != 0;
    if (moved || env_now_ns(n->env) > n->started_ns + UNHEARD_NS) peers_exchange_addresses(n->peers);
    if (!n->init_proposed && !migration_is_needed(&n->options, c)) {
        n->init_proposed = true;
        propose_start(n);
    }
    env_timer_start(&n->found_timer, 500 * NS_PER_MS);
}

/* All stores are open. */
void node_founded(struct node *n)
{
    if (control_catalog(n->control)->epoch == 0 && n->identity.founder) open_first_meta(n);
    if (clock_guard_in_doubt(&n->shards[0].clock)) peers_ask_clocks(n->peers);
    env_timer_start(&n->found_timer, NS_PER_MS);
}

/* Routes to meta before there is a catalog: one partition, on this node. */
static struct catalog *founders_catalog(const struct node *n)
{
    struct catalog *c = catalog_new();
    struct catalog_partition meta = {.first_hi = point_of_slot(SLOTS),
                                     .id = PARTITION_META,
                                     .table = TABLE_CATALOG,
                                     .hi = point_of_slot(SLOTS),
                                     .count = 1};
    meta.replicas[0] = (struct catalog_replica){
        .replica_id = 1, .store = store_addr(n->identity.node_id, 0), .roles = RAFT_VOTER, .initial = true};
    catalog_set_partition(c, &meta);
    return c;
}

static enum status become_founder(struct node *n, struct error *err)
{
    n->identity.node_id = 1;
    n->identity.founder = true;
    n->founded_ns = MAX(env_now_ns(n->env), 1);
    env_random(n->env, n->identity.cluster_id, 16);
    return identity_save(n->env, n->dir, &n->identity, err);
}

static struct catalog *route_to_itself(struct node *n)
{
    struct catalog *c = founders_catalog(n);
    gate_set_self(n->shards[0].gate, n->identity.node_id);
    gate_set_catalog(n->shards[0].gate, c);
    return c;
}

/* Only now may others join. Before, a crash makes the founder begin again; afterwards, a missing catalog is fetched from them. */
void node_catalog_saved(struct node *n)
{
    if (!n->identity.founding) return;
    n->identity.founding = false;
    save_start(n);
}

/* ---- coming back: may this start be? ---- */

struct asked {
    const char *addresses[ASKED_MAX];
    size_t count;
};

static void add_asked(struct asked *a, const struct catalog_node *n, uint64_t self)
{
    if (n == NULL || n->id == self || n->state == NODE_REMOVED) return;
    for (size_t i = 0; i < a->count; i++)
        if (a->addresses[i] == n->address) return;
    if (a->count < ASKED_MAX) a->addresses[a->count++] = n->address;
}

/* Of the catalog that this node knew last: those who hold meta first, for they know the latest start; then those who have copies of
 * the same partitions, for they hear the heartbeats of this node's stores, whoever sends them now. */
static void choose_asked(const struct node *n, const struct catalog *c, struct asked *out)
{
    uint64_t id = n->identity.node_id;
    *out = (struct asked){0};
    if (c == NULL) return; /* the node given with --join is asked in any case */
    const struct catalog_node *self = catalog_node(c, id);
    if (self != NULL && strcmp(self->address, n->advertise) != 0 && strcmp(self->address, n->listen) != 0)
        out->addresses[out->count++] = self->address; /* is the original of this directory still there? */
    struct catalog_partition p;
    for (struct catalog_at at = {0}; out->count < ASKED_MAX && catalog_each(c, &at, &p);) {
        bool shared = p.id == PARTITION_META;
        for (size_t k = 0; k < p.count; k++) shared = shared || store_addr_node(p.replicas[k].store) == id;
        for (size_t k = 0; shared && k < p.count; k++)
            add_asked(out, catalog_node(c, store_addr_node(p.replicas[k].store)), id);
    }
    for (size_t i = 0; i < c->node_count; i++) add_asked(out, &c->nodes[i], id);
}

/* This start is let in: it is on disk before anyone hears a hello or a proposal of it. */
static void come_back(struct node *n)
{
    struct catalog *c = n->ask_catalog;
    if (!save_start(n)) return;
    n->ask_catalog = NULL;
    node_make_control(n, c);
    bool has_peers = node_has_peers(c, n->identity.node_id);
    catalog_unref(c);
    for (uint16_t i = 0; i < n->shard_count; i++)
        node_on_shard(n, i, has_peers ? open_in_doubt : shard_open_stores, NULL);
}

enum status node_found_now(struct node *n, struct error *err)
{
    ASSERT(n->identity.node_id == 0);
    env_timer_stop(&n->join_timer);
    n->identity.founding = true;
    enum status st = become_founder(n, err);
    if (st != ST_OK) {
        node_fail(n, st, err->text);
        return st;
    }
    diag(DIAG_INFO, "node.founded join=%s", n->join);
    n->ask_catalog = route_to_itself(n);
    come_back(n);
    return ST_OK;
}

static void asked_all(struct node *n)
{
    if (n->fenced) return;
    /* One stranger among several proves nothing: it may be a member that has lost its disk. */
    if (n->ask_strangers != 0 && n->ask_strangers == count_listed_others(n)) {
        char text[900];
        snprintf(
            text, sizeof text,
            "the node given with --join (%.200s) is of another cluster than the data in '%s', which is node %llu's: leave "
            "--join out to start that one again, or give an empty directory to join",
            n->join, n->dir, (unsigned long long)n->identity.node_id);
        n->fenced = true;
        node_fail(n, ST_DENIED, text);
    } else if (n->ask_catalog == NULL && !n->ask_heard) { /* nobody has said yet that it may */
        n->asks--;
        env_timer_start(&n->ask_timer, JOIN_RETRY_NS);
    } else if (!n->ask_busy && n->ask_catalog == NULL) {
        if (save_start(n)) ask(n); /* the answer brings the catalog; the others are asked then */
    } else if (!n->ask_busy) {
        come_back(n);
    } else if (n->asks < ASKS_MAX) {
        env_timer_start(&n->ask_timer, ASK_AGAIN_NS);
    } else {
        n->fenced = true;
        node_fail(n, ST_DENIED, n->ask_text);
    }
}

static void on_who_answer(void *ctx, const struct mesh_frame *f, const char *why_not);

/* Of a node given with --join, though this one has a cluster already: it had better be the same. */
static void on_join_answer(void *ctx, const struct mesh_frame *f, const char *why_not)
{
    struct node *n = ctx;
    n->ask_strangers += f != NULL && f->kind == MESH_WHO_REPLY && f->body.n != 0 && f->body.p[0] == ST_STALE;
    on_who_answer(ctx, f, why_not);
}

static void on_who_answer(void *ctx, const struct mesh_frame *f, const char *why_not)
{
    struct node *n = ctx;
    /* Who can't be asked now refuses later, if there is a reason to. But a node without a catalog gets no further than this. */
    if (why_not != NULL && strstr(why_not, MESH_KEY_REFUSAL) != NULL &&
        strstr(n->join_text, MESH_KEY_REFUSAL) == NULL) {
        snprintf(n->join_text, sizeof n->join_text, "%s", MESH_KEY_REFUSAL);
        diag(DIAG_WARN, "node.lacks_key why=\"%s\"", why_not);
    }
    n->asks_out--;
    if (n->stopping) return;
    if (f != NULL && f->kind == MESH_WHO_REPLY && !n->fenced) {
        struct reader r = reader_of(f->body);
        uint8_t status = reader_u8(&r);
        struct bytes text = reader_lp(&r);
        n->ask_heard = n->ask_heard || (status != ST_STALE && status != ST_NOT_READY);
        if (status == ST_BUSY || status == ST_DENIED || status == ST_EXISTS || status == ST_VERSION)
            snprintf(n->ask_text, sizeof n->ask_text, "%.*s", (int)MIN(text.n, sizeof n->ask_text - 1),
                     (const char *)text.p);
        if (status == ST_BUSY) n->ask_busy = true;
        if (status == ST_DENIED) node_fence(n, n->ask_text);
        if (status == ST_EXISTS) node_fail(n, ST_DENIED, n->ask_text);
        if (status == ST_VERSION) node_fail(n, ST_VERSION, n->ask_text); /* it did not say yes */
        n->fenced = n->fenced || status == ST_DENIED || status == ST_EXISTS || status == ST_VERSION;
    }
    if (n->asks_out == 0) asked_all(n);
}

static void on_ask_timer(struct env_timer *timer) { ask_others(CONTAINER_OF(timer, struct node, ask_timer)); }

void who_put_question(const struct node *n, struct buf *out)
{
    buf_put_u8(out, WHO_FORMAT);
    buf_put(out, n->identity.cluster_id, 16);
    buf_put_u64(out, n->identity.node_id);
    lineage_put(&n->identity.lineage, out);
}

uint64_t who_answer_wall_ms(const struct mesh_frame *f)
{
    struct reader r = reader_of(f->body);
    uint8_t status = reader_u8(&r);
    reader_lp(&r);
    uint64_t wall_ms = reader_u64(&r);
    return f->kind == MESH_WHO_REPLY && status != ST_STALE && !r.failed ? wall_ms : 0;
}

static void ask_others(struct node *n)
{
    struct asked asked;
    struct buf body = {0};
    choose_asked(n, n->ask_catalog, &asked);
    n->asks++;
    n->ask_busy = n->ask_heard = false;
    who_put_question(n, &body);
    n->ask_strangers = 0;
    n->asks_out = (unsigned)asked.count;
    for (size_t i = 0; i < asked.count; i++)
        mesh_call(n->shards[0].mesh, asked.addresses[i], MESH_WHO, buf_view(&body), ASK_NS, on_who_answer, n);
    n->asks_out += node_call_listed(n, MESH_WHO, buf_view(&body), ASK_NS, on_join_answer, n);
    if (n->asks_out == 0) asked_all(n);
    buf_deinit(&body);
}

/* A node that wants to start: goes from shard to shard, for its connections may be on any of them; and back to shard 0. */
struct who {
    void *conn;
    uint64_t node_id;
    struct lineage lineage;
    bool heard; /* another incarnation */
};

/* What this node knows of it. */
static enum status judge_start(struct shard *s, const struct who *w, char *why, size_t max)
{
    uint64_t node_id = w->node_id;
    const struct lineage *lineage = &w->lineage;
    struct node *n = s->node;
    struct incarnation now = lineage_now(lineage), own = lineage_now(&n->identity.lineage);
    const struct catalog_node *known = s->catalog != NULL ? catalog_node(s->catalog, node_id) : NULL;
    if (node_id == n->identity.node_id) {
        if (now.boot == own.boot && now.id == own.id) return ST_NOT_READY; /* it called itself */
        snprintf(why, max,
                 "node %llu runs already, at %s: the data directory given is a copy of that node's. Two processes with "
                 "one identity would break every promise; to have another node, join one with an empty directory",
                 (unsigned long long)node_id, n->advertise);
        return ST_EXISTS;
    }
    enum lineage_verdict v = known != NULL ? lineage_compare(lineage, known->incarnation) : LINEAGE_NEWER;
    if (lineage_fenced(v)) {
        lineage_why(lineage, known->incarnation, why, max);
        return ST_DENIED;
    }
    if (v == LINEAGE_UNSURE) {
        char text[400];
        lineage_why(lineage, known->incarnation, text, sizeof text);
        snprintf(why, max, "node %llu is refused %s", (unsigned long long)node_id, text);
        return ST_BUSY;
    }
    if (w->heard) {
        snprintf(why, max,
                 "another process runs as node %llu: the node at %s hears it still. Is the data directory a copy?",
                 (unsigned long long)node_id, n->advertise);
        return ST_BUSY;
    }
    return ST_OK;
}

static void answer_who(struct shard *s, void *conn, enum status st, const char *why)
{
    struct buf body = {0};
    buf_put_u8(&body, (uint8_t)st);
    buf_put_lp(&body, bytes_str(why));
    buf_put_u64(&body, s->clock.fenced ? 0 : env_wall_ms(s->node->env)); /* as a witness: also if it doubts it itself */
    mesh_answer(s->mesh, conn, MESH_WHO_REPLY, buf_view(&body));
    buf_deinit(&body);
}

static void who_back(struct shard *s, void *arg)
{
    struct who *w = arg;
    char why[500] = "";
    enum status st = judge_start(s, w, why, sizeof why);
    answer_who(s, w->conn, st, why);
    mem_free(w);
    node_leave(s->node);
}

static void who_here(struct shard *s, void *arg)
{
    struct who *w = arg;
    w->heard = w->heard || mesh_hears_other(s->mesh, w->node_id, lineage_now(&w->lineage), STILL_HEARD_NS);
    if (s->index + 1 < s->node->shard_count) node_on_shard(s->node, s->index + 1, who_here, w);
    else node_on_shard(s->node, 0, who_back, w);
}

void node_on_who(struct shard *s, const struct mesh_frame *f)
{
    if (migration_on_question(s->node, f)) return;
    struct reader r = reader_of(f->body);
    struct who w = {0};
    uint8_t format = reader_u8(&r);
    uint8_t cluster[16];
    reader_take(&r, cluster, sizeof cluster);
    w.node_id = reader_u64(&r);
    if (format != WHO_FORMAT || !lineage_get(&r, &w.lineage) || !reader_done(&r)) {
        char why[200];
        snprintf(
            why, sizeof why,
            "node %llu, asked whether this one may start, got a question of format %u and reads format %u: use the same "
            "cairn for both",
            (unsigned long long)s->node->identity.node_id, format, WHO_FORMAT);
        answer_who(s, f->conn, ST_VERSION, why);
    } else if (s->node->identity.node_id == 0) {
        answer_who(s, f->conn, ST_NOT_READY, "this node is in no cluster yet");
    } else if (memcmp(cluster, s->node->identity.cluster_id, 16) != 0) {
        answer_who(s, f->conn, ST_STALE, "this node is of another cluster");
    } else if (node_enter(s->node)) {
        w.conn = mesh_hold(s->mesh, f->conn); /* NULL, too many: nobody is answered */
        node_on_shard(s->node, 0, who_here, mem_copy(&w, sizeof w));
    }
}

void node_on_outdated_call(void *shard, const struct mesh_frame *f, uint16_t callers_version)
{
    struct shard *s = shard;
    char why[300];
    if (s->catalog == NULL) { /* the migration is under way, and the caller is refused as a peer */
        if (f->kind == MESH_JOIN) refuse(s, f->conn, ST_UNAVAILABLE, "this node is not part of a cluster yet");
        else if (f->kind == MESH_WHO) answer_who(s, f->conn, ST_NOT_READY, "this node has no catalog yet");
        return;
    }
    snprintf(why, sizeof why,
             "the cluster is at cluster version %u, and this binary knows only version %u: use a newer cairn",
             s->catalog->cluster_version, callers_version);
    if (f->kind == MESH_JOIN) {
        answer(s, f->conn, ST_VERSION, bytes_str(why), 0);
    } else if (f->kind == MESH_WHO) {
        bool ours = f->body.n > sizeof s->cluster_id && memcmp(f->body.p + 1, s->cluster_id, sizeof s->cluster_id) == 0;
        answer_who(s, f->conn, ours ? ST_VERSION : ST_STALE, ours ? why : "this node is of another cluster");
    }
}

static void barrier_passed(struct node *n)
{
    node_begin_writing(n);
    ask_others(n);
}

void node_found_or_join(struct node *n)
{
    struct error err = {0};
    struct catalog *c = NULL;
    env_timer_init(n->shards[0].loop, &n->join_timer, on_join_timer);
    env_timer_init(n->shards[0].loop, &n->found_timer, on_found_timer);
    env_timer_init(n->shards[0].loop, &n->ask_timer, on_ask_timer);
    bool joins = n->join[0] != 0 && !n->identity.founding;
    if (MUTATION("listed_node_founds") && strncmp(n->join, n->advertise, strlen(n->advertise)) == 0) joins = false;
    if (n->options.keep_new_cluster) n->identity.mistaken = false;
    enum status st = n->identity.node_id == 0 && joins ? ST_NOT_FOUND : control_load(n->env, n->dir, &c, &err);
    bool migrates = c != NULL && migration_is_needed(&n->options, c);
    if (!migrates && (st == ST_OK || st == ST_NOT_FOUND)) node_begin_writing(n);
    const struct catalog_node *self = c != NULL ? catalog_node(c, n->identity.node_id) : NULL;
    if (self != NULL) lineage_trim(&n->identity.lineage, self->incarnation);
    if (st == ST_OK || st == ST_NOT_FOUND) {
        lineage_grow(&n->identity.lineage, env_random_u64(n->env));
        for (uint16_t i = 0; i < n->shard_count; i++) mesh_set_lineage(n->shards[i].mesh, &n->identity.lineage);
    }
    if (st == ST_NOT_FOUND && n->identity.node_id == 0 && joins) {
        if (save_start(n)) env_timer_start(&n->join_timer, 1);
        return;
    }
    if (st == ST_NOT_FOUND && n->identity.node_id == 0 && n->options.awaits_init) {
        if (save_start(n)) diag(DIAG_WARN, "node.awaits_init dir=\"%s\" why=\"%s\"", n->dir, init_why_awaited(n));
        return;
    }
    if (st == ST_NOT_FOUND && joins) { /* the catalog was moved away, because it was damaged */
        env_timer_start(&n->ask_timer, 1);
        return;
    }
    if (st == ST_NOT_FOUND && n->identity.node_id != 0 && !n->identity.founder)
        st = error_set(&err, ST_CORRUPT,
                       "'%s/catalog' is missing: start again with --join ADDRESS of another node to fetch it", n->dir);
    if (st == ST_NOT_FOUND) st = ST_OK;
    if (st == ST_OK && n->identity.node_id == 0) st = become_founder(n, &err);
    if (st != ST_OK) {
        catalog_unref(c);
        node_fail(n, st, err.text);
        return;
    }
    if (c == NULL) c = route_to_itself(n);
    for (uint16_t i = 0; i < n->shard_count; i++) shard_set_access(&n->shards[i], c); /* before any loop runs */
    n->ask_catalog = c;
    if (c->epoch == 0) come_back(n);
    else if (migrates) migration_begin(n, c, barrier_passed);
    else ask_others(n);
}

void node_stop_joining(struct node *n)
{
    env_timer_stop(&n->join_timer);
    env_timer_stop(&n->found_timer);
    env_timer_stop(&n->ask_timer);
}

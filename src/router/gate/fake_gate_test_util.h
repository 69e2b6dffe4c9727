/* fake_gate_test_util.h - a gate in memory, for tests of doors: runs ops on memory views, when and in the order a test
 * wants. SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   partitions are memory views that split the slots evenly. Other tables than the default one have one partition. Requests wait until fake_gate_answer takes one;
 * each is executed at that moment, so the order of answers is the order of effects. Reads can be served at once. It
 * defines the functions of gate.h: include it in one file of a test program. */
#ifndef CAIRN_ROUTER_GATE_FAKE_GATE_TEST_UTIL_H
#define CAIRN_ROUTER_GATE_FAKE_GATE_TEST_UTIL_H

#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_version.h"
#include "model/result.h"
#include "model/view/memory_view.h"
#include "router/gate/gate.h"
#include "router/gate/gate_nodes.h"
#include "router/gate/gate_patience.h"
#include "router/gate/gate_restore.h"
#include "router/gate/gate_role.h"
#include "router/gate/gate_writer.h"
#include "table/place.h"

#define FAKE_PARTITIONS_MAX 8u
#define FAKE_TABLES_MAX     32u

struct gate {
    struct env_loop *loop;
    struct clock_guard clock; /* only `fenced` is used */
    unsigned partitions;
    struct memory_view views[FAKE_PARTITIONS_MAX];
    struct memory_view meta, tables[FAKE_TABLES_MAX]; /* tables: by id; those that there are */
    struct catalog *catalog;
    struct list waiting; /* requests, oldest first */
    size_t waiting_count, submitted, read_now_served;
    hlc_t ts;
    uint32_t recoveries;
    uint64_t loss_count;
    hlc_t lost_ts; /* the latest loss took a write of that time */
    hlc_t losses_kept_since;
    bool read_now; /* reads may be served at once */
    bool leads;    /* false: every partition is led by node 2 */
    bool no_map;
    bool joins;           /* replicas of multi tables began anew */
    bool apart;           /* the three replicas of multi tables are on nodes 2 to 4; else on this one */
    uint64_t distance[5]; /* by node */
    bool one_replica;     /* of each partition, on node 1; else on nodes 1 and 2 */
    int64_t wait_answer;  /* of REQUEST_WAIT */
    struct buf result;
    struct gate_node nodes[2];
    struct gate_partition map[FAKE_PARTITIONS_MAX];
    uint64_t epoch;
    char setting[64]; /* "maxmemory-like" */
};

/* The catalog as its rows are now; a view for each new table, none for one that was dropped. */
static inline void fake_catalog(struct gate *g)
{
    catalog_unref(g->catalog);
    g->catalog = catalog_new();
    for (const struct row_node *n = row_tree_from(&g->meta.rows, BYTES_LIT("")); n != NULL; n = row_tree_next(n))
        ASSERT(catalog_load_row(g->catalog, n->key, n->value) == ST_OK);
    for (uint32_t id = TABLE_DEFAULT + 1; id < FAKE_TABLES_MAX; id++) {
        const struct catalog_table *t = catalog_table(g->catalog, id);
        struct memory_view *v = &g->tables[id];
        if (t == NULL && v->base.ctx != NULL) {
            memory_view_deinit(v);
            v->base.ctx = NULL;
        } else if (t != NULL && v->base.ctx == NULL) {
            memory_view_init_by(v, id, t->is.by);
        }
    }
}

static inline void fake_gate_init(struct gate *g, struct env_loop *loop, unsigned partitions)
{
    ASSERT(partitions > 0 && partitions <= FAKE_PARTITIONS_MAX);
    *g = (struct gate){
        .loop = loop, .partitions = partitions, .ts = hlc_from_ms(1700000000000), .read_now = true, .leads = true};
    list_init(&g->waiting);
    for (unsigned i = 0; i < 2; i++) {
        g->nodes[i] = (struct gate_node){.node_id = i + 1, .port = (uint16_t)(7001 + i), .up = true, .self = i == 0};
        snprintf(g->nodes[i].host, sizeof g->nodes[i].host, "10.0.0.%u", i + 1);
    }
    for (unsigned i = 0; i < partitions; i++)
        memory_view_init(&g->views[i], TABLE_DEFAULT, SLOTS * i / partitions, SLOTS * (i + 1) / partitions);
    g->epoch = 7;
    strcpy(g->setting, "42");
    memory_view_init(&g->meta, TABLE_CATALOG, 0, SLOTS);
    struct op init = {.semantics = OP_SEMANTICS, .opcode = CATALOG_FOUND};
    struct buf body = {0};
    struct lineage lineage = {0};
    lineage_grow(&lineage, 1);
    catalog_op_found(&body, CLUSTER_VERSION_NEWEST);
    catalog_op_init(&body, (const uint8_t[16]){1}, (const uint8_t[16]){1}, "10.0.0.1:7001", 1, &lineage,
                    &(struct catalog_site){.capacity = 1}, partitions, 1, 0);
    init.body = buf_view(&body);
    enum status st = memory_view_run(&g->meta, &init, g->ts, &g->result);
    ASSERT(st == ST_OK);
    buf_deinit(&body);
    fake_catalog(g);
}

static inline void fake_gate_deinit(struct gate *g)
{
    ASSERT(list_empty(&g->waiting));
    for (unsigned i = 0; i < g->partitions; i++) memory_view_deinit(&g->views[i]);
    for (unsigned i = 0; i < FAKE_TABLES_MAX; i++)
        if (g->tables[i].base.ctx != NULL) memory_view_deinit(&g->tables[i]);
    memory_view_deinit(&g->meta);
    catalog_unref(g->catalog);
    buf_deinit(&g->result);
}

static inline unsigned fake_partition(const struct gate *g, const struct point *at)
{
    unsigned i = 0;
    while (at->slot >= SLOTS * (i + 1) / g->partitions) i++;
    return i;
}

static inline enum status fake_execute(struct gate *g, struct request *r, struct buf *out)
{
    struct memory_view *other = r->table < FAKE_TABLES_MAX ? &g->tables[r->table] : NULL;
    r->seen_hi = point_of_slot(SLOTS);
    if (r->table == TABLE_DEFAULT) r->seen_hi = g->views[fake_partition(g, &r->at)].hi;
    else if (other != NULL && other->base.ctx != NULL) r->seen_hi = other->hi;
    if (r->kind == REQUEST_WAIT) {
        result_int(out, g->wait_answer);
        return ST_OK;
    }
    struct op op = {.semantics = OP_SEMANTICS,
                    .opcode = r->opcode,
                    .flags = r->op_flags,
                    .slot = r->at.slot,
                    .body = buf_view(&r->body)};
    ASSERT((r->kind != REQUEST_WRITE) == ((r->op_flags & OP_READ) != 0));
    if (r->table == TABLE_CATALOG) {
        enum status st = memory_view_run(&g->meta, &op, g->ts += 1024, out);
        if (r->kind == REQUEST_WRITE) fake_catalog(g);
        return st;
    }
    if (r->table == TABLE_DEFAULT)
        return memory_view_run(&g->views[fake_partition(g, &r->at)], &op, g->ts += 1024, out);
    ASSERT(r->table < FAKE_TABLES_MAX);
    if (g->tables[r->table].base.ctx == NULL) return ST_NOT_FOUND;
    return memory_view_run(&g->tables[r->table], &op, g->ts += 1024, out);
}

/* Answers the waiting request number `at`: executes it, or fails it with `st` (executed: only its answer is lost). */
static inline void fake_gate_answer(struct gate *g, size_t at, enum status st, bool executed)
{
    ASSERT(at < g->waiting_count);
    struct link *k = list_first(&g->waiting);
    while (at-- > 0) k = list_next(&g->waiting, k);
    link_remove(k);
    g->waiting_count--;
    struct request *r = CONTAINER_OF(k, struct request, link);
    buf_clear(&g->result);
    if (executed) {
        enum status run = fake_execute(g, r, &g->result);
        ASSERT(run == ST_OK || run == ST_NOT_FOUND); /* the table was dropped */
        if (run != ST_OK) st = run;
    }
    r->status = st;
    if (st != ST_OK) error_set(&r->err, st, "the test says so");
    uint8_t *copy = mem_copy(g->result.p, g->result.n); /* so that a view kept too long is found */
    r->result = bytes_of(copy, g->result.n);
    r->done(r);
    mem_free(copy);
}

static inline void fake_gate_answer_all(struct gate *g)
{
    while (g->waiting_count != 0) fake_gate_answer(g, 0, ST_OK, true);
}

void gate_submit(struct gate *g, struct request *r)
{
    g->submitted++;
    g->waiting_count++;
    r->link = (struct link){0};
    list_push_back(&g->waiting, &r->link);
}

void gate_cancel(struct gate *g, struct request *r)
{
    ASSERT(r->kind == REQUEST_AWAIT);
    link_remove(&r->link);
    g->waiting_count--;
}

void gate_give_up(struct gate *g, struct request *r, const char *why) { ASSERT(false); }
uint64_t gate_leader_store(const struct gate *g, uint64_t partition_id) { return 0; }
uint64_t gate_writer(const struct gate *g, const struct request *r) { return 0; }
void gate_pass_on(struct gate *g, const struct request *r) { ASSERT(r->kind == REQUEST_AWAIT); }

bool gate_read_now(struct gate *g, struct request *r, struct buf *out)
{
    ASSERT(r->kind == REQUEST_READ);
    if (!g->read_now) return false;
    g->read_now_served++;
    return fake_execute(g, r, out) == ST_OK;
}

static inline void fake_fill_map(struct gate *g)
{
    for (unsigned i = 0; i < g->partitions; i++)
        g->map[i] = (struct gate_partition){.partition_id = i + 1,
                                            .table = TABLE_DEFAULT,
                                            .lo = g->views[i].lo,
                                            .hi = g->views[i].hi,
                                            .epoch = g->epoch,
                                            .leader_node = g->leads ? 1 : 2,
                                            .replica_count = g->one_replica ? 1 : 2,
                                            .replica_nodes = {1, 2}};
}

static inline struct gate_partition *fake_table_partition(struct gate *g, uint32_t table)
{
    static struct gate_partition p;
    p = (struct gate_partition){.partition_id = 1000 + table,
                                .table = table,
                                .lo = g->tables[table].lo,
                                .hi = g->tables[table].hi,
                                .epoch = g->epoch,
                                .leader_node = 1,
                                .replica_count = 1,
                                .replica_nodes = {1},
                                .joins = g->joins};
    return catalog_table(g->catalog, table) != NULL ? &p : NULL;
}

struct clock_guard *gate_clock(struct gate *g) { return &g->clock; }
uint64_t gate_self(const struct gate *g) { return g != NULL ? 1 : 0; }

void gate_map(struct gate *g, uint32_t table, struct gate_map *out)
{
    if (table != TABLE_DEFAULT) {
        const struct gate_partition *p = fake_table_partition(g, table);
        *out = (struct gate_map){.partitions = p, .partition_count = p != NULL, .epoch = g->epoch, .self_node = 1};
        return;
    }
    fake_fill_map(g);
    *out = (struct gate_map){.nodes = g->nodes,
                             .node_count = 2,
                             .partitions = g->map,
                             .partition_count = g->no_map ? 0 : g->partitions,
                             .epoch = g->epoch,
                             .self_node = 1};
}

void gate_map_for_network(struct gate *g, uint32_t table, const char *network, struct gate_map *out)
{
    gate_map(g, table, out);
}

const struct gate_partition *gate_partition_of(struct gate *g, uint32_t table, const struct point *at)
{
    if (table != TABLE_DEFAULT) {
        struct gate_partition *p = fake_table_partition(g, table);
        if (p != NULL && g->apart) p->replica_nodes[0] = 2 + at->slot / (SLOTS / 3);
        return p;
    }
    fake_fill_map(g);
    return g->no_map ? NULL : &g->map[fake_partition(g, at)];
}

bool gate_leads(struct gate *g, uint32_t table, const struct point *at) { return g->leads; }
bool gate_knows_leader(const struct gate *g, uint32_t table, const struct point *at) { return false; }
struct env_loop *gate_loop(struct gate *g) { return g->loop; }

uint32_t gate_session_tag(const struct gate *g) { return 0x12340001 + g->recoveries; }
uint64_t gate_loss_count(const struct gate *g) { return g->loss_count; }
hlc_t gate_losses_kept_since(const struct gate *g) { return g->losses_kept_since; }

bool gate_saw_lost(const struct gate *g, const struct exposure *e)
{
    return e->losses_known < g->loss_count && e->newest != 0 && e->oldest <= g->lost_ts && g->lost_ts <= e->newest;
}

uint64_t gate_distance(const struct gate *g, uint64_t node_id) { return g->distance[node_id]; }
uint32_t gate_region(const struct gate *g, uint64_t node_id) { return 0; }
bool gate_answer_counts(struct gate *g, const struct request *r) { return true; }
uint32_t gate_cluster_version(const struct gate *g) { return g->catalog->cluster_version; }
uint64_t gate_epoch(const struct gate *g) { return g->catalog->epoch; }
enum cluster_role gate_role(const struct gate *g) { return CLUSTER_PRIMARY; }
bool gate_table_is_closed(const struct gate *g, uint32_t table) { return false; }

const struct restore_mark *gate_restore_mark(const struct gate *g)
{
    static const struct restore_mark none;
    return &none;
}

const struct catalog_table *gate_table(struct gate *g, uint32_t id) { return catalog_table(g->catalog, id); }
bool gate_table_gone(struct gate *g, uint32_t id) { return false; }
const struct catalog *gate_catalog(const struct gate *g) { return g->catalog; }
const struct catalog_table *gate_any_table_named(struct gate *g, uint32_t project, struct bytes name)
{
    return catalog_table_named(g->catalog, project, name);
}
const struct catalog_table *gate_table_named(struct gate *g, uint32_t project, struct bytes name)
{
    return catalog_table_named(g->catalog, project, name);
}
const struct catalog_table *gate_each_table(struct gate *g, uint32_t project, size_t *at)
{
    return *at < g->catalog->table_count ? &g->catalog->tables[(*at)++] : NULL;
}
const struct catalog_table *gate_parts_of(struct gate *g, const struct catalog_table *t, struct bytes key)
{
    return catalog_parts_of(g->catalog, t, key);
}
const char *gate_table_waits(struct gate *g, const struct catalog_table *t) { return ""; }

bool gate_each_tenant(struct gate *g, const struct catalog_table *t, size_t *at, struct catalog_own *out)
{
    return catalog_each_tenant(g->catalog, t, at, out);
}

void gate_info(struct gate *g, const char *section, struct buf *out)
{
    if (section[0] == 0 || strcmp(section, "keyspace") == 0)
        buf_put_bytes(out, BYTES_LIT("# Keyspace\r\ndb0:keys=1\r\n"));
}

bool gate_config_get(struct gate *g, size_t at, const char **out_name, char *out_value, size_t value_max)
{
    if (at != 0) return false;
    *out_name = "request-timeout-ms";
    snprintf(out_value, value_max, "%s", g->setting);
    return true;
}

enum status gate_config_set(struct gate *g, const char *name, const char *value, struct error *err)
{
    ASSERT(strcmp(name, "request-timeout-ms") == 0);
    uint64_t v;
    if (!bytes_to_u64(bytes_str(value), &v))
        return error_set(err, ST_INVALID, "argument couldn't be parsed into an integer");
    snprintf(g->setting, sizeof g->setting, "%s", value);
    return ST_OK;
}

#endif

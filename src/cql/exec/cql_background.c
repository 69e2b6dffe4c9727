/* cql_background.c - what the engine does by itself: it has expired rows deleted, and tells drivers of changes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The sweeper (data/sweeper.h) deletes a table's expired rows and old tombstones every 20 seconds, on the node that
 * leads the start of its index on `expiry`. Reads, writes and the sweeper take the time from the guarded clock; a TTL
 * counts from the time of the row's leader if that is later. While a driver has registered for events, its shard
 * compares the schema and the list of nodes with those of a second before. */
#include "cql/exec/cql_internal.h"
#include "model/catalog/catalog_networks.h"
#include "router/gate/gate.h"

#define EXPIRY_PERIOD_NS (20 * NS_PER_S)
#define EVENT_PERIOD_NS  NS_PER_S

static const struct principal the_node = {.is_node = true};

static bool is_running(const struct cql_engine *engine)
{
    return !engine->closed && !data_stopping(engine->options.data);
}

/* ---- expired rows. Reads pass over them anyway; this frees their space. ---- */

static const struct index *expiry_index(struct sql_txn *txn, const struct relation *relation)
{
    if (cql_table_of(txn, relation) == NULL) return NULL;
    for (size_t i = 1; i < relation->index_count; i++)
        if (relation->indexes[i].valid && relation->indexes[i].keys[0].column == STORED_EXPIRY)
            return &relation->indexes[i];
    return NULL;
}

/* An expired cell counts as deleted when it was written, so its timestamp may have to stay for a while. */
static bool tombstones_of(struct sql_context *context, const struct relation *relation, const struct value *row,
                          int64_t now_s, struct value **out)
{
    struct cql_row_change change = {cql_table_of(context->txn, relation), row, .covered = CQL_NO_TIMESTAMP,
                                    .deleted = CQL_NO_TIMESTAMP, .now = now_s};
    *out = NULL;
    return change.table->base != NULL || cql_change_row(context, &change, out);
}

static int64_t tombstone_delay_s(struct sql_txn *txn, const struct relation *relation)
{
    return CQL_TOMBSTONE_OFFSET_S + cql_table_of(txn, relation)->grace_s;
}

/* ---- events ---- */

static void announce_schema(struct cql_engine *engine, const char *change, const char *target, const char *keyspace,
                            const char *name)
{
    struct buf body = {0};
    cql_put_string("SCHEMA_CHANGE", &body);
    cql_put_schema_change(change, target, keyspace, name, &body);
    engine->options.send_event(engine->options.ctx, engine->options.data, EVENT_SCHEMA, NULL, buf_view(&body));
    buf_deinit(&body);
}

/* A type may be among those that have changed whenever its keyspace's definition has. */
static void announce_keyspace(struct cql_engine *engine, const struct cql_keyspace *keyspace, const char *change,
                              const struct cql_keyspace *before)
{
    announce_schema(engine, change, "KEYSPACE", keyspace->name, NULL);
    for (size_t i = 0; strcmp(change, "DROPPED") != 0 && i < keyspace->type_count; i++)
        announce_schema(engine,
                        before != NULL && cql_find_type(before, keyspace->types[i]->name) >= 0 ? "UPDATED" : "CREATED",
                        "TYPE", keyspace->name, keyspace->types[i]->name);
    for (size_t i = 0; before != NULL && i < before->type_count; i++)
        if (cql_find_type(keyspace, before->types[i]->name) < 0)
            announce_schema(engine, "DROPPED", "TYPE", keyspace->name, before->types[i]->name);
}

/* Announces the objects of `view` that `other` lacks; if `view` is the newer, also those that differ. */
static void announce_objects(struct cql_engine *engine, const struct schema_view *view, const struct schema_view *other,
                             bool newer)
{
    for (const struct relation *object = schema_view_next(view, 0); object != NULL;
         object = schema_view_next(view, object->oid)) {
        const struct relation *counterpart = schema_view_object(other, object->oid);
        if (counterpart != NULL && (!newer || counterpart->version == object->version)) continue;
        const struct relation *schema = schema_view_object(view, object->namespace_oid);
        const char *change = !newer                ? "DROPPED"
                             : counterpart != NULL ? "UPDATED"
                                                   : "CREATED",
                   *suffix = strchr(object->name, '$');
        if (cql_keyspace_of(object) != NULL)
            announce_keyspace(engine, cql_keyspace_of(object), change, cql_keyspace_of(counterpart));
        if (suffix == NULL || strcmp(suffix, CQL_ROWS_SUFFIX) != 0 || schema == NULL ||
            schema_view_object(newer ? view : other, schema->oid) == NULL)
            continue;
        char name[NAME_BYTES_MAX + 1] = {0};
        memcpy(name, object->name, (size_t)(suffix - object->name));
        announce_schema(engine, change, "TABLE", schema->name, name);
    }
}

/* It has no padding, so two can be compared as bytes. */
struct announced_node {
    char network[NETWORK_NAME_BYTES];
    struct cql_peer peer;
};

static void announce_nodes(struct cql_engine *engine, const struct buf *nodes, const struct buf *other,
                           const char *change)
{
    for (size_t at = 0; at < nodes->n; at += sizeof(struct announced_node)) {
        bool known = false;
        for (size_t k = 0; k < other->n; k += sizeof(struct announced_node))
            known = known || memcmp(nodes->p + at, other->p + k, sizeof(struct announced_node)) == 0;
        if (known) continue;
        struct announced_node node;
        struct buf body = {0};
        memcpy(&node, nodes->p + at, sizeof node);
        cql_put_string("TOPOLOGY_CHANGE", &body);
        cql_put_string(change, &body);
        buf_put_u8(&body, (uint8_t)node.peer.address_size);
        buf_put(&body, node.peer.address, node.peer.address_size);
        buf_put_be32(&body, node.peer.port);
        engine->options.send_event(engine->options.ctx, engine->options.data, EVENT_TOPOLOGY, node.network,
                                   buf_view(&body));
        buf_deinit(&body);
    }
}

static void add_nodes_of(struct cql_engine *engine, const char *network, struct buf *nodes)
{
    struct arena arena = {0};
    struct announced_node node = {0};
    size_t count;
    memcpy(node.network, network, MIN(strlen(network), sizeof node.network - 1));
    const struct cql_node *listed = cql_list_nodes(engine->options.data, &engine->host_names, node.network, &arena,
                                                   &count);
    for (size_t i = 0; i < count; i++) {
        node.peer = listed[i].peer;
        if (node.peer.address_size != 0) buf_put(nodes, &node, sizeof node);
    }
    arena_deinit(&arena);
}

static void compare_with_announced(struct cql_engine *engine, struct schema_view *view)
{
    struct gate *gate = data_gate(engine->options.data);
    struct buf networks = {0}, nodes = {0}; /* the names are copied, because listing nodes may wait */
    const char *name, *address;
    buf_put_u8(&networks, 0);
    for (size_t at = 0; catalog_next_network(gate_catalog(gate), gate_self(gate), &at, &name, &address);)
        buf_put(&networks, name, strlen(name) + 1);
    for (size_t at = 0; at < networks.n; at += strlen(name) + 1) {
        name = (const char *)networks.p + at;
        add_nodes_of(engine, name, &nodes);
    }
    buf_deinit(&networks);
    if (engine->announced_view != NULL) {
        announce_nodes(engine, &engine->announced_nodes, &nodes, "REMOVED_NODE");
        announce_nodes(engine, &nodes, &engine->announced_nodes, "NEW_NODE");
    }
    if (engine->announced_view != NULL && engine->announced_view != view) {
        announce_objects(engine, engine->announced_view, view, false);
        announce_objects(engine, view, engine->announced_view, true);
    }
    schema_view_unref(engine->announced_view);
    engine->announced_view = schema_view_ref(view);
    buf_deinit(&engine->announced_nodes);
    engine->announced_nodes = nodes;
}

bool cql_refresh(void *txn, struct sql_error *err) { return catalog_refresh(txn, err); }

static void watch(void *ctx)
{
    struct cql_engine *engine = ctx;
    struct sql_txn *txn = NULL;
    struct sql_error err; /* the next round tries again */
    if (embedded_take(&engine->sessions, the_node, &txn, &err) && embedded_run(txn, cql_refresh, txn, &err))
        compare_with_announced(engine, embedded_view(txn));
    embedded_give(&engine->sessions, txn);
    engine->watching = is_running(engine) && engine->options.send_event(engine->options.ctx, engine->options.data,
                                                                        EVENT_SCHEMA | EVENT_TOPOLOGY, NULL, CQL_NULL);
    if (engine->watching) {
        env_timer_start(&engine->event_timer, EVENT_PERIOD_NS);
        return;
    }
    schema_view_unref(engine->announced_view);
    engine->announced_view = NULL;
}

static void on_event_timer(struct env_timer *timer)
{
    struct cql_engine *engine = CONTAINER_OF(timer, struct cql_engine, event_timer);
    if (is_running(engine)) data_spawn(engine->options.data, watch, engine);
}

void cql_watch_for_events(struct cql_engine *engine)
{
    if (engine->watching || !is_running(engine)) return;
    engine->watching = true;
    data_spawn(engine->options.data, watch, engine);
}

void cql_background_start(struct cql_engine *engine)
{
    env_timer_init(data_loop(engine->options.data), &engine->event_timer, on_event_timer);
    engine->expiry = (struct row_expiry){&engine->sessions, expiry_index, CQL_TOMBSTONE_OFFSET_S / 2,
                                         .remains = tombstones_of};
    engine->purge = (struct row_expiry){&engine->sessions, expiry_index, .delay_s = tombstone_delay_s};
    if (!engine->options.removes_expired) return;
    row_expiry_start(engine->options.data, &engine->expiry, EXPIRY_PERIOD_NS);
    row_expiry_start(engine->options.data, &engine->purge, EXPIRY_PERIOD_NS);
    cql_watch_factors(engine);
}

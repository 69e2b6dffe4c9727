/* cql_replication.c - what consistency levels and replication factors mean for the cluster's replicas.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Cassandra's users count on one rule: a read sees a write if their levels add up to more than the replication factor. Every write
 * is on a majority, and a read above ONE goes to the leader. That leaves the read at ONE, which a replica answers alone while it
 * reaches no leader. So a write whose level covers the whole factor waits for all replicas.
 *
 * All keyspaces lie in one table of the cluster. The highest of their factors raises its replicas. */
#include <inttypes.h>

#include "cql/exec/cql_homes.h"
#include "cql/exec/cql_internal.h"
#include "data/replicas.h"
#include "data/sweeper.h"
#include "router/gate/gate.h"
#include "table/definition.h"

#define FACTOR_PERIOD_NS (20 * NS_PER_S)

/* ---- levels ---- */

bool cql_is_at_one(const struct cql_message *message)
{
    return message->consistency == CONSISTENCY_ONE || message->consistency == CONSISTENCY_LOCAL_ONE;
}

bool cql_needs_majority(const struct cql_message *message, const struct cql_statement *statement)
{
    if (statement->kind != STATEMENT_SELECT)
        return statement->kind != STATEMENT_USE && statement->kind != STATEMENT_DESCRIBE;
    return statement->table->relation != NULL && !(cql_is_at_one(message) && statement->selection->may_lag);
}

static int64_t factor_of(struct cql_request *request, const struct cql_table *table)
{
    const struct cql_keyspace *keyspace = cql_find_keyspace(request->txn, table->keyspace);
    return keyspace != NULL ? cql_replication_factor(keyspace) : 0;
}

bool cql_needs_all_replicas(struct cql_request *request, const struct cql_table *table)
{
    unsigned level = request->message.consistency;
    if (level != CONSISTENCY_ALL && level != CONSISTENCY_THREE) return false;
    int64_t factor = factor_of(request, table);
    return level == CONSISTENCY_ALL ? factor > CQL_FACTOR_OF_QUORUM : factor == 3;
}

/* A replica that answers alone also needs the definitions that the write was made with. */
bool cql_reach_all_replicas(struct cql_request *request)
{
    struct sql_txn *txn = request->txn;
    struct catalog_key low, high;
    struct data_range definitions = {catalog_range(&low, PREFIX_VERSION).lo, catalog_range(&high, PREFIX_OBJECT).hi};
    return sql_txn_ok(txn, txn_reach_all_replicas(txn->data, txn->database->table, definitions, &txn->data_error),
                      request->context.error);
}

/* ---- factors ---- */

void cql_warn_of_factor(struct cql_request *request, int64_t factor)
{
    struct gate_map map;
    gate_map(data_gate(request->engine->options.data), request->txn->database->table, &map);
    int64_t most = (int64_t)MIN(map.node_count, (size_t)TABLE_REPLICAS_MAX);
    if (factor <= most) return;
    cql_warn(request, arena_printf(&request->arena,
                                   "The replication factor is %" PRId64 ", but the keyspace can have only %" PRId64
                                   " replicas now: one on each node, and at most %u",
                                   factor, most, TABLE_REPLICAS_MAX));
}

static int64_t highest_factor(struct sql_txn *txn)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    int64_t highest = 0;
    for (size_t i = 0; i < count; i++)
        if (cql_keyspace_of(objects[i]) != NULL)
            highest = MAX(highest, cql_replication_factor(cql_keyspace_of(objects[i])));
    return MIN(highest, (int64_t)TABLE_REPLICAS_MAX);
}

void cql_follow_factors(struct cql_engine *engine, int64_t former_factor)
{
    struct sql_txn *txn = NULL;
    struct sql_error err;
    if (embedded_take(&engine->sessions, PRINCIPAL_NODE, &txn, &err) && embedded_run(txn, cql_refresh, txn, &err)) {
        enum status st = data_want_replicas(txn->side, txn->database->table, (unsigned)highest_factor(txn),
                                            (unsigned)MIN(former_factor, (int64_t)TABLE_REPLICAS_MAX),
                                            &txn->data_error);
        (void)st; /* if they are too few after a failure or a race, the sweep adds more */
        cql_follow_homes(txn);
    }
    embedded_give(&engine->sessions, txn);
}

static bool follow_in_sweep(void *engine, uint64_t now_ms)
{
    cql_follow_factors(engine, 0);
    return false;
}

static void sweep_factors(struct sweep *sweep, void *engine)
{
    sweep_range(sweep, BYTES_LIT(""), follow_in_sweep, engine);
}

void cql_watch_factors(struct cql_engine *engine)
{
    sweeper_start(engine->options.data,
                  (struct sweep_source){FACTOR_PERIOD_NS, database_find_default, sweep_factors, engine});
}

/* sql_sessions_test_util.h - SQL sessions on chosen nodes of a simulated cluster, which a test drives statement by statement.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_SQL_SESSIONS_TEST_UTIL_H
#define CAIRN_SIM_SQL_SESSIONS_TEST_UTIL_H

#include <inttypes.h>

#include "data/data_node.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"
#include "sim/world/net.h"

enum { NODES = 3, SESSIONS_MAX = 80 };

struct session {
    struct pg_client pg;
    char text[sizeof((struct pg_client *)NULL)->request];
    enum { SESSION_IDLE, SESSION_TO_SEND, SESSION_WAITS } state;
    char sqlstate[6];                      /* of its last query; empty: that has succeeded */
    uint64_t number;                       /* the last that it has returned */
    void (*next)(struct session *session); /* not NULL: called whenever it is idle */
};

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct sim_node *clients;
    struct rng rng;
    struct session sessions[SESSIONS_MAX];
    size_t session_count;
} stage;

static inline struct session *session_of(struct pg_client *pg) { return CONTAINER_OF(pg, struct session, pg); }

static inline bool session_is_wanted(struct pg_client *pg)
{
    struct session *s = session_of(pg);
    if (s->state == SESSION_WAITS) { /* an answer ends this state, unless it is an error */
        if (s->sqlstate[0] == 0) strcpy(s->sqlstate, "08006");
        s->state = SESSION_IDLE;
    }
    if (s->state == SESSION_IDLE && s->next != NULL) s->next(s);
    return s->state == SESSION_TO_SEND;
}

static inline void session_choose(struct pg_client *pg)
{
    memcpy(pg->request, session_of(pg)->text, sizeof pg->request);
    session_of(pg)->state = SESSION_WAITS;
}

static inline void session_on_row(struct pg_client *pg, struct bytes value)
{
    if (!bytes_to_u64(value, &session_of(pg)->number)) session_of(pg)->number = UINT64_MAX;
}

static inline void session_on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    snprintf(session_of(pg)->sqlstate, sizeof session_of(pg)->sqlstate, "%s", sqlstate);
    if (strncmp(sqlstate, "XX", 2) == 0 || strncmp(sqlstate, "42", 2) == 0)
        fail_msg("%s %s, after: %s", sqlstate, message, pg->request);
}

static inline void session_on_succeeded(struct pg_client *pg) { session_of(pg)->state = SESSION_IDLE; }

static inline void session_start(void *session)
{
    pg_client_start(&((struct session *)session)->pg, world_loop(stage.clients, 0));
}

static inline struct session *session_on(unsigned node)
{
    ASSERT(stage.session_count < SESSIONS_MAX);
    struct session *s = &stage.sessions[stage.session_count++];
    s->pg = (struct pg_client){stage.cluster,     &stage.rng,          1,
                               session_is_wanted, session_choose,      session_on_row,
                               session_on_error,  session_on_succeeded};
    s->pg.address = sim_cluster_addresses(stage.cluster)[node];
    s->pg.keeps_block = true;
    world_call(world_loop(stage.clients, 0), session_start, s);
    return s;
}

/* Each @ in the text stands for the number. */
static inline void send_sql(struct session *s, const char *text, uint64_t number)
{
    size_t size = 0;
    ASSERT(s->state == SESSION_IDLE);
    for (const char *c = text; *c != 0; c++) {
        ASSERT(size + 24 < sizeof s->text);
        size += (size_t)(*c == '@' ? sprintf(s->text + size, "%" PRIu64, number) : sprintf(s->text + size, "%c", *c));
    }
    s->state = SESSION_TO_SEND;
    s->sqlstate[0] = 0;
    s->number = 0;
}

/* Returns the SQLSTATE, which is empty after a success. */
static inline const char *await_sql(struct session *s)
{
    for (int i = 0; i < 400000 && s->state != SESSION_IDLE; i++) world_run(stage.world, NS_PER_MS / 4);
    assert_int_equal(s->state, SESSION_IDLE);
    return s->sqlstate;
}

static inline const char *try_sql(struct session *s, const char *text, uint64_t number)
{
    send_sql(s, text, number);
    return await_sql(s);
}

static inline uint64_t run_sql(struct session *s, const char *text, uint64_t number)
{
    if (try_sql(s, text, number)[0] != 0) fail_msg("%s, after: %s", s->sqlstate, s->text);
    return s->number;
}

static inline struct sim_node *machine(unsigned node) { return stage.cluster->servers[node].machine; }

/* Of the first partition of the default database. */
static inline unsigned database_leader(void)
{
    uint32_t table;
    struct catalog_partition p = {0};
    assert_int_equal(data_internal_table_find(stage.cluster->servers[0].node->shards[0].data, "sql.1", &table), ST_OK);
    assert_true(catalog_each_of(cluster_catalog(stage.cluster), table, &(struct catalog_at){0}, &p));
    for (unsigned node = 0; node < NODES; node++) {
        const struct replica *r = replica_on(&stage.cluster->servers[node], p.id);
        if (r != NULL && replica_leads(r)) return node;
    }
    fail();
    return 0;
}

static inline void stage_open(uint64_t seed, struct sim_cluster_options options)
{
    memset(&stage, 0, sizeof stage);
    stage.world = world_new(seed);
    options.nodes = NODES;
    options.partitions = 1;
    stage.cluster = sim_cluster_new(stage.world, &options);
    rng_init(&stage.rng, seed);
    world_run(stage.world, 5 * NS_PER_S);
    stage.clients = world_node_new(stage.world, "10.9.0.1");
    world_start(stage.clients, 1, NULL, NULL);
}

static inline void stage_close(void)
{
    assert_null(sim_cluster_finding(stage.cluster));
    sim_cluster_free(stage.cluster);
    world_free(stage.world);
}

#endif

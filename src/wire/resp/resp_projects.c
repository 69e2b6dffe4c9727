/* resp_projects.c - see resp_projects.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_projects.h"

#include <stdio.h>

#include "base/mem.h"
#include "data/projects.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_backend.h"
#include "wire/resp/resp_memory.h"
#include "wire/resp/resp_txn.h"
#include "wire/resp/tracking/tracking.h"

#define RETRY_NS NS_PER_S /* after database 0 could not be made, so that a pipeline waits only once */

struct resp_door *resp_door_of_project(struct resp_door *d, uint32_t project)
{
    if (project == PROJECT_DEFAULT) return d->of_default;
    struct data *data = data_of_project(d->config.data, project);
    return data != NULL ? data_servers(data)->redis : NULL;
}

void resp_conn_move(struct resp_conn *c, struct resp_door *to)
{
    ASSERT(c->door == to->of_default && c->door != to);
    ASSERT(resp_conn_quiet(c) && c->txn == NULL && c->subscriber == NULL && c->tracker == NULL);
    tracking_detach(c);
    resp_memory_leave_project(c);
    backend_close(&c->backend);
    link_remove(&c->link);
    if (link_linked(&c->late)) link_remove(&c->late); /* its next turn lists it again */
    c->door->conn_count--;
    c->door = to;
    list_push_back(&to->conns, &c->link);
    to->conn_count++;
    to->stats.connections++;
    resp_backend_open(c);

    bool watched = resp_txn_is_open(c);
    resp_watch_drop(c);
    c->watch_failed = watched;
    resp_conn_use_default(c);
    c->written_table_count = 0;
    c->identity.principal = (struct principal){0};
    c->identity.current = false;
    resp_conn_wake(c);
}

/* ---- rounds ---- */

/* The node takes a round to the default project's front end on each shard. */
struct project_round {
    struct resp_round round, *inner;
    uint32_t project;
};

static void visit_project(struct resp_round *round, struct resp_door *of_default)
{
    struct project_round *r = CONTAINER_OF(round, struct project_round, round);
    struct resp_door *d = resp_door_of_project(of_default, r->project);
    if (d != NULL) r->inner->visit(r->inner, d);
}

static void end_round(struct resp_round *round)
{
    struct project_round *r = CONTAINER_OF(round, struct project_round, round);
    r->inner->done(r->inner);
    mem_free(r);
}

void resp_door_go_round(struct resp_door *d, struct resp_round *r)
{
    if (d->config.go_round == NULL) {
        r->visit(r, d);
        r->done(r);
    } else if (d->project == PROJECT_DEFAULT) {
        d->config.go_round(d->config.ctx, r);
    } else {
        struct project_round *outer = mem_alloc(sizeof *outer);
        *outer = (struct project_round){{visit_project, end_round}, r, d->project};
        d->config.go_round(d->config.ctx, &outer->round);
    }
}

/* ---- database 0 ---- */

bool resp_door_find_table(struct resp_door *d)
{
    if (d->config.table != RESP_TABLE_UNMADE) return true;
    if (d->making.looked_epoch == gate_epoch(d->gate)) return false;
    d->making.looked_epoch = gate_epoch(d->gate);
    const struct catalog_table *t = gate_table_named(d->gate, d->project, BYTES_LIT("default"));
    if (t == NULL) return false;
    d->config.table = t->id;
    for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
        if (c->table == RESP_TABLE_UNMADE) c->table = t->id;
        c->table_epoch = 0;
    }
    return true;
}

static void make_table(void *door)
{
    struct resp_door *d = door;
    struct data_session *session = data_session_open(d->config.data, PRINCIPAL_NODE);
    uint32_t table;
    if (data_table(session, BYTES_LIT("default"), &table, &d->making.err) != ST_OK)
        d->making.retry_ns = env_now_ns(d->env) + RETRY_NS;
    data_session_close(session);
    d->making.is_under_way = false;
    resp_door_wake_held(d);
}

static bool needs_table(const struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    if (command->flags & COMMAND_ALL_TABLES || command->run == cmd_config_set || command->run == cmd_cluster_info)
        return true;
    if (command->group == GROUP_CLUSTER) return (command->flags & COMMAND_NEEDS_CATALOG) != 0;
    if (command->grant.target == TARGET_NAMED_TABLE || command->run == cmd_table_use || command->run == cmd_table_show)
        return argc > 2 && bytes_equal(argv[2], BYTES_LIT("default"));
    bool scans = command->grant.target == TARGET_CURRENT_TABLE && command->flags & COMMAND_NEEDS_CATALOG;
    return c->table == RESP_TABLE_UNMADE && (command->scope != SCOPE_DOOR || command->key_first == 1 || scans);
}

enum resp_admission resp_await_table(struct resp_conn *c, const struct command *command, const struct bytes *argv,
                                     size_t argc)
{
    struct resp_door *d = c->door;
    if (resp_door_find_table(d) || !needs_table(c, command, argv, argc)) return RESP_ADMITTED;
    if (env_now_ns(d->env) < d->making.retry_ns) {
        char why[sizeof d->making.err.text];
        snprintf(why, sizeof why, "database 0 can't be made: %.200s", d->making.err.text);
        resp_txn_refuse_early(c, command, why);
        return RESP_ANSWERED;
    }
    c->held = true;
    if (!d->making.is_under_way) {
        d->making.is_under_way = true;
        data_spawn(d->config.data, make_table, d);
    }
    return RESP_WAITS;
}

/* cmd_table.c - which table a connection works on (SELECT, TABLE USE), and TABLE's other commands.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A database of Redis is a table that has a number. 1 to 15 are made when they are first selected.
 *
 * From a name or number to the table's id the way is by the catalog, each time (TABLE_LOOK): this node may not have heard yet that
 * the table was dropped and another one made, and what is written to the former is lost. From then on the connection has the id,
 * which no other table ever gets. */
#include <stdio.h>

#include "base/mem.h"
#include "data/project_tables.h"
#include "model/catalog/catalog_home.h"
#include "router/admin/table_change.h"
#include "sql/session/commands/compaction.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_branch.h"

/* A command that asks the catalog: the barrier of its connection until that has answered. */
struct table_job {
    struct table_change change;
    struct resp_cmd *cmd;
    void (*answered)(struct table_job *j,
                     struct buf *out); /* the connection is there; ends the job, unless it asks again */
    uint8_t database;                  /* SELECT */
    uint32_t compacted;                /* COMPACT: the table */
    bool again;                        /* it has asked again, or goes on in a fiber */
};

/* After a failed SELECT or TABLE USE, a pipeline and some clients go on in database 0. If they meant a branch, that is its parent. */
static void hang_up_if_branch(struct resp_conn *c, const struct table_definition *wanted)
{
    if (resp_names_branch(c->door, wanted->database, wanted->name)) c->hang_up = true;
}

static void job_end(struct table_job *j)
{
    struct resp_cmd *cmd = j->cmd;
    mem_free(j);
    resp_cmd_done(cmd);
}

static void on_change_done(struct table_change *t)
{
    struct table_job *j = CONTAINER_OF(t, struct table_job, change);
    table_change_audit(t);
    j->again = false;
    if (j->cmd->conn != NULL) j->answered(j, &j->cmd->reply);
    if (!j->again) job_end(j);
}

static void ask(struct table_job *j, enum table_verb verb, void (*answered)(struct table_job *j, struct buf *out))
{
    j->again = true;
    j->answered = answered;
    j->change.verb = (uint8_t)verb;
    j->change.done = on_change_done;
    j->change.err = (struct error){0};
    const struct resp_door *door = j->cmd->door;
    if (door->config.guard_change != NULL) door->config.guard_change(door->gate, door->config.data, &j->change);
    else table_change_submit(door->gate, &j->change);
}

/* False: there is no room for the command, and the error is written. */
static bool begin(struct resp_conn *c, const struct table_job *first, enum table_verb verb,
                  void (*answered)(struct table_job *j, struct buf *out))
{
    struct resp_cmd *cmd = resp_conn_barrier(c, c->last_command, verb != TABLE_LOOK);
    if (cmd == NULL) {
        struct table_change t = first->change;
        borders_deinit(&t.borders);
        buf_deinit(&t.tenants);
        return false;
    }
    struct table_job *j = mem_copy(first, sizeof *first);
    j->cmd = cmd;
    j->change.definition.extra[TABLE_EXTRA_PROJECT] = c->door->project;
    table_change_set_user(&j->change, resp_access_audited_user(c));
    ask(j, verb, answered);
    return true;
}

static void put_failure(const struct table_change *t, struct buf *out)
{
    bool refused = t->status == ST_EXISTS || t->status == ST_NOT_FOUND || t->status == ST_STALE ||
                   t->status == ST_DENIED || t->status == ST_INVALID;
    if (refused) resp_put_errorf(out, "ERR %s", t->err.text);
    else resp_put_status(out, true, t->status, t->err.text);
}

/* ---- SELECT ---- */

static const struct catalog_table *table_of_database(const struct resp_door *d, uint8_t database)
{
    const struct catalog_table *t;
    for (size_t i = 0; (t = gate_each_table(d->gate, d->project, &i)) != NULL;)
        if (t->is.database == database) return t;
    return NULL;
}

/* Is what this node knows the last word? Else the error is written. */
static bool looked(const struct table_change *t, struct buf *out)
{
    if (t->status != ST_OK)
        resp_put_errorf(out, "UNAVAILABLE not executed: the catalog can't be asked: %s", t->err.text);
    return t->status == ST_OK;
}

static bool awaits_branch(const struct table_job *j)
{
    return resp_number_awaits_branch(j->cmd->door, j->database, j->change.definition.name);
}

static void select_looked(struct table_job *j, struct buf *out)
{
    const struct catalog_table *t = table_of_database(j->cmd->door, j->database);
    if (j->change.status != ST_OK || t == NULL) hang_up_if_branch(j->cmd->conn, &j->change.definition);
    if (!looked(&j->change, out)) return;
    if (t == NULL && awaits_branch(j)) {
        resp_put_errorf(out, "LOADING database %u is part of a branch that is being copied", j->database);
        return;
    }
    if (t == NULL) {
        resp_put_errorf(out, "ERR database %u can't be made: table '%s' already exists with another number",
                        j->database, j->change.definition.name);
        return;
    }
    resp_conn_use(j->cmd->conn, t);
    resp_put_ok(out);
}

static void select_made(struct table_job *j, struct buf *out)
{
    if (j->change.status == ST_OK || j->change.status == ST_EXISTS) ask(j, TABLE_LOOK, select_looked);
    else put_failure(&j->change, out);
}

/* The first time it has to be made. */
static void select_first(struct table_job *j, struct buf *out)
{
    const struct catalog_table *t = table_of_database(j->cmd->door, j->database);
    if (j->change.status == ST_OK && t == NULL && !awaits_branch(j)) ask(j, TABLE_CREATE, select_made);
    else select_looked(j, out);
}

static bool serves_a_minority(const struct table_definition *d)
{
    uint8_t level = d->consistency.kind;
    return d->by.kind == EVERYWHERE || level == LEVEL_AVAILABLE || level == LEVEL_EVENTUAL || level == LEVEL_WEAK;
}

static bool is_at_home_here(struct gate *g, const struct catalog_table *t)
{
    const struct catalog_node *self = catalog_node(gate_catalog(g), gate_self(g));
    struct home home = catalog_table_home(gate_catalog(g), t);
    return self != NULL && home.region[0] != 0 && strcmp(home.region, self->site.region) == 0;
}

/* A table that answers on each side of a cut, or whose home is this node's region, is chosen as this node knows it, without asking meta. If it was dropped, its first command says so. */
static const struct catalog_table *known_here(struct resp_conn *c, struct bytes name, int64_t db)
{
    const struct catalog_table *t;
    for (size_t i = 0; (t = gate_each_table(c->door->gate, c->door->project, &i)) != NULL;)
        if ((name.n != 0 ? bytes_equal(name, bytes_str(t->is.name)) : t->is.database == db) &&
            (serves_a_minority(&t->is) || is_at_home_here(c->door->gate, t)))
            return t;
    return NULL;
}

void cmd_select(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    struct table_job j = {0};
    int64_t db;
    if (!bytes_to_i64(argv[1], &db)) {
        resp_put_errorf(out, "ERR value is not an integer or out of range");
    } else if (db < INT32_MIN || db > INT32_MAX) {
        resp_put_errorf(out, "ERR value is out of range, value must between -2147483648 and 2147483647");
    } else if (db != 0 && (c->door->config.redirects || c->capa_redirect)) {
        resp_put_errorf(out, "ERR SELECT is not allowed in cluster mode");
        if (db > 0 && db < (int64_t)TABLE_DATABASES)
            hang_up_if_branch(c, &(struct table_definition){.database = (uint8_t)db});
    } else if (db < 0 || db >= (int64_t)TABLE_DATABASES) {
        resp_put_errorf(out, "ERR DB index is out of range");
    } else if (db == 0) {
        resp_conn_use_default(c);
        resp_put_ok(out);
    } else if (known_here(c, (struct bytes){0}, db) != NULL) {
        resp_conn_use(c, known_here(c, (struct bytes){0}, db));
        resp_put_ok(out);
    } else {
        definition_init(&j.change.definition);
        snprintf(j.change.definition.name, sizeof j.change.definition.name, "db%d", (int)db);
        if (c->door->project != PROJECT_DEFAULT) definition_make_automatic(&j.change.definition);
        j.database = j.change.definition.database = (uint8_t)db;
        if (!begin(c, &j, TABLE_LOOK, select_first)) hang_up_if_branch(c, &j.change.definition);
    }
}

void cmd_swapdb(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *out = resp_conn_out(c);
    int64_t a, b;
    if (c->door->config.redirects) resp_put_errorf(out, "ERR SWAPDB is not allowed in cluster mode");
    else if (!bytes_to_i64(argv[1], &a)) resp_put_errorf(out, "ERR invalid first DB index");
    else if (!bytes_to_i64(argv[2], &b)) resp_put_errorf(out, "ERR invalid second DB index");
    else if (a < 0 || b < 0 || MAX(a, b) >= (int64_t)TABLE_DATABASES)
        resp_put_errorf(out, "ERR DB index is out of range");
    else if (a == b) resp_put_ok(out);
    else resp_put_errorf(out, "ERR not executed: a table keeps its number, so databases can't be swapped");
}

/* ---- TABLE ---- */

/* The name, then [IF-EPOCH n] and options. false: the error is written. */
static bool read_arguments(struct resp_conn *c, const struct bytes *argv, size_t argc, enum table_verb verb,
                           struct table_change *t)
{
    struct error err = {0};
    struct buf borders = {0};
    bool sample = false, exact = false;
    definition_init(&t->definition);
    enum status st = definition_name(&t->definition, argv[2], &err);
    if (st == ST_OK && argc % 2 == 0)
        st = error_set(&err, ST_INVALID, "after the name come options, each with a value");
    for (size_t i = 3; i + 1 < argc && st == ST_OK; i += 2) {
        bool parts = verb == TABLE_CREATE || verb == TABLE_REPARTITION;
        if (verb != TABLE_CREATE && bytes_equal_nocase(argv[i], "if-epoch")) {
            if (!bytes_to_u64(argv[i + 1], &t->if_epoch) || t->if_epoch == 0)
                st = error_set(&err, ST_INVALID, "IF-EPOCH has to be the epoch that the table was seen at");
        } else if (verb == TABLE_DROP || verb == TABLE_CANCEL) {
            st = error_set(&err, ST_INVALID, "there is no option '%.*s' here but IF-EPOCH", (int)MIN(argv[i].n, 40u),
                           (const char *)argv[i].p);
        } else if (parts && (bytes_equal_nocase(argv[i], "split-at") || bytes_equal_nocase(argv[i], "sample"))) {
            *(bytes_equal_nocase(argv[i], "sample") ? &sample : &exact) = true;
            buf_put_lp(&borders, argv[i + 1]);
        } else {
            st = definition_set(&t->definition, argv[i], argv[i + 1], &t->given, &err);
        }
    }
    if (st == ST_OK && verb == TABLE_CREATE) st = definition_may_create(&t->definition, t->given, &err);
    if (st == ST_OK && verb == TABLE_CREATE) st = data_check_room_for_table(c->door->config.data, &err);
    if (st == ST_OK && verb == TABLE_REPARTITION) st = definition_may_repartition(&t->definition, t->given, &err);
    if (st == ST_OK && sample && exact) st = error_set(&err, ST_INVALID, "SPLIT-AT and SAMPLE: give only one of them");
    if (st == ST_OK && sample && t->definition.partitions == 0)
        st = error_set(&err, ST_INVALID, "with SAMPLE specify into how many PARTITIONS it is to be cut");
    if (st == ST_OK && (verb == TABLE_CREATE || verb == TABLE_REPARTITION))
        st = borders_of(&t->definition, buf_view(&borders), sample ? t->definition.partitions : 0, &t->borders, &err);
    buf_deinit(&borders);
    if (st == ST_OK && verb == TABLE_ALTER) st = definition_may_alter(t->given, &err);
    if (st != ST_OK) resp_put_errorf(resp_conn_out(c), "ERR %s", err.text);
    return st == ST_OK;
}

static void changed(struct table_job *j, struct buf *out)
{
    char warning[300];
    if (j->change.status != ST_OK) put_failure(&j->change, out);
    else if (table_change_warning(&j->change, warning, sizeof warning)) buf_printf(out, "+OK, but %s\r\n", warning);
    else resp_put_ok(out);
}

static void change(struct resp_conn *c, const struct bytes *argv, size_t argc, enum table_verb verb)
{
    struct table_job j = {0};
    if (read_arguments(c, argv, argc, verb, &j.change)) begin(c, &j, verb, changed);
}

void cmd_table_create(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    change(c, argv, argc, TABLE_CREATE);
}

void cmd_table_alter(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct table_job j = {.change.guard = {.count_users = c->door->config.count_users, .ctx = c->door->config.ctx}};
    if (read_arguments(c, argv, argc, TABLE_ALTER, &j.change)) begin(c, &j, TABLE_ALTER, changed);
}

/* name [IF-EPOCH n] [FORCE] */
void cmd_table_drop(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    const struct resp_door_config *door = &c->door->config;
    struct table_job j = {0};
    bool forced = argc > 3 && bytes_equal_nocase(argv[argc - 1], "force");
    j.change.guard = (struct table_guard){door->count_users, door->ctx, forced, c->table};
    if (read_arguments(c, argv, argc - forced, TABLE_DROP, &j.change)) begin(c, &j, TABLE_DROP, changed);
}

void cmd_table_repartition(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    change(c, argv, argc, TABLE_REPARTITION);
}

void cmd_table_cancel(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    change(c, argv, argc, TABLE_CANCEL);
}

/* name [IF-EPOCH n] [ON place] tenant [tenant …]; who has a tenant of such a name names it last */
static void assign(struct resp_conn *c, const struct bytes *argv, size_t argc, enum table_verb verb)
{
    struct table_job j = {0};
    struct error err = {0};
    size_t first = argc > 5 && bytes_equal_nocase(argv[3], "if-epoch") ? 5 : 3;
    definition_init(&j.change.definition);
    enum status st = definition_name(&j.change.definition, argv[2], &err);
    if (st == ST_OK && first == 5 && (!bytes_to_u64(argv[4], &j.change.if_epoch) || j.change.if_epoch == 0))
        st = error_set(&err, ST_INVALID, "IF-EPOCH has to be the epoch that the table was seen at");
    if (verb == TABLE_ASSIGN && argc > first + 2 && bytes_equal_nocase(argv[first], "on")) {
        if (st == ST_OK && argv[first + 1].n > TENANT_ON_MAX)
            st = error_set(&err, ST_INVALID, "ON has to be at most %u bytes", TENANT_ON_MAX);
        else snprintf(j.change.on, sizeof j.change.on, "%.*s", (int)argv[first + 1].n, (const char *)argv[first + 1].p);
        first += 2;
    }
    if (st == ST_OK && argc - first > CATALOG_ASSIGN_MAX)
        st = error_set(&err, ST_INVALID, "name at most %u tenants at a time", CATALOG_ASSIGN_MAX);
    if (st != ST_OK) {
        resp_put_errorf(resp_conn_out(c), "ERR %s", err.text);
        return;
    }
    for (size_t i = first; i < argc; i++) buf_put_lp(&j.change.tenants, argv[i]);
    j.change.tenant_count = (uint32_t)(argc - first);
    begin(c, &j, verb, changed);
}

void cmd_table_assign(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    assign(c, argv, argc, TABLE_ASSIGN);
}

void cmd_table_unassign(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    assign(c, argv, argc, TABLE_UNASSIGN);
}

/* name key [IF-EPOCH n], and to salt it [PARTS n] [AS type] */
static void salt(struct resp_conn *c, const struct bytes *argv, size_t argc, enum table_verb verb)
{
    struct table_job j = {0};
    struct error err = {0};
    struct bytes kind = {0};
    uint64_t parts = SALT_PARTS_USUAL;
    definition_init(&j.change.definition);
    enum status st = definition_name(&j.change.definition, argv[2], &err);
    for (size_t i = 4; i < argc && st == ST_OK; i += 2) {
        bool has_value = i + 1 < argc, salts = has_value && verb == TABLE_SALT;
        if (salts && bytes_equal_nocase(argv[i], "as")) kind = argv[i + 1];
        else if (salts && bytes_equal_nocase(argv[i], "parts")) parts = bytes_to_u64(argv[i + 1], &parts) ? parts : 0;
        else if (!has_value || !bytes_equal_nocase(argv[i], "if-epoch") ||
                 !bytes_to_u64(argv[i + 1], &j.change.if_epoch) || j.change.if_epoch == 0)
            st = error_set(&err, ST_INVALID, "syntax error: TABLE HELP lists the options");
    }
    if (st == ST_OK) st = table_change_key(&j.change, argv[3], parts, kind, &err);
    if (st == ST_OK) begin(c, &j, verb, changed);
    else resp_put_errorf(resp_conn_out(c), "ERR %s", err.text);
}

void cmd_table_salt(struct resp_conn *c, const struct bytes *argv, size_t argc) { salt(c, argv, argc, TABLE_SALT); }
void cmd_table_unsalt(struct resp_conn *c, const struct bytes *argv, size_t argc) { salt(c, argv, argc, TABLE_UNSALT); }

static void put_no_table(const struct table_job *j, struct buf *out)
{
    if (looked(&j->change, out)) resp_put_errorf(out, "ERR there is no table '%s'", j->change.definition.name);
}

static void tenants(struct table_job *j, struct buf *out)
{
    struct gate *g = j->cmd->door->gate;
    const struct catalog_table *t = gate_table_named(g, j->cmd->door->project, bytes_str(j->change.definition.name));
    struct catalog_own tenant;
    size_t n = 0;
    if (t == NULL) {
        put_no_table(j, out);
        return;
    }
    if (!is_directory(t->is.by)) {
        resp_put_errorf(out, "ERR " TENANT_NO_DIRECTORY, t->is.name);
        return;
    }
    for (size_t i = 0; gate_each_tenant(g, t, &i, &tenant);) n++;
    resp_put_map(out, j->cmd->proto, n);
    for (size_t i = 0; gate_each_tenant(g, t, &i, &tenant);) {
        resp_put_bulk(out, tenant.name);
        resp_put_map(out, j->cmd->proto, 3);
        resp_put_bulk_str(out, "partitions");
        resp_put_int(out, (int64_t)tenant.partitions);
        resp_put_bulk_str(out, "on");
        resp_put_bulk_str(out, tenant.on[0] != 0 ? tenant.on : "any");
        resp_put_bulk_str(out, "state");
        resp_put_bulk_str(out, tenant_state_name(tenant.state));
    }
}

void cmd_table_tenants(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct table_job j = {0};
    if (read_arguments(c, argv, argc, TABLE_LOOK, &j.change)) begin(c, &j, TABLE_LOOK, tenants);
}

static void use(struct table_job *j, struct buf *out)
{
    const struct catalog_table *t = gate_table_named(j->cmd->door->gate, j->cmd->door->project,
                                                     bytes_str(j->change.definition.name));
    if (j->change.status != ST_OK || t == NULL) hang_up_if_branch(j->cmd->conn, &j->change.definition);
    if (t == NULL) {
        put_no_table(j, out);
        return;
    }
    if (!looked(&j->change, out)) return;
    resp_conn_use(j->cmd->conn, t);
    resp_put_ok(out);
}

void cmd_table_use(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct table_job j = {0};
    const struct catalog_table *known = known_here(c, argv[2], 0);
    if (known != NULL) {
        resp_conn_use(c, known);
        resp_put_ok(resp_conn_out(c));
        return;
    }
    if (read_arguments(c, argv, argc, TABLE_LOOK, &j.change) && !begin(c, &j, TABLE_LOOK, use))
        hang_up_if_branch(c, &j.change.definition);
}

static void put_salted(struct gate *g, const struct catalog_table *t, int proto, struct buf *out)
{
    resp_put_bulk_str(out, "salted");
    resp_put_map(out, proto, t->salted_count);
    for (size_t i = 0; i < t->salted_count; i++) {
        const struct catalog_table *parts = gate_table(g, t->salted[i]);
        ASSERT(parts != NULL); /* they come and go in one change */
        resp_put_bulk(out, salt_key(&parts->salt));
        resp_put_map(out, proto, 3);
        resp_put_bulk_str(out, "as");
        resp_put_bulk_str(out, salt_kind_name(parts->is.by.kind));
        resp_put_bulk_str(out, "parts");
        resp_put_int(out, parts->is.by.argument);
        resp_put_bulk_str(out, "state");
        resp_put_bulk_str(out, salt_state_name(parts->salt.state));
    }
}

static void show(struct table_job *j, struct buf *out)
{
    const struct catalog_table *t = gate_table_named(j->cmd->door->gate, j->cmd->door->project,
                                                     bytes_str(j->change.definition.name));
    if (t == NULL) {
        put_no_table(j, out);
        return;
    }
    struct gate_map map;
    gate_map(j->cmd->door->gate, t->id, &map);
    const char *waits = gate_table_waits(j->cmd->door->gate, t);
    resp_put_map(out, j->cmd->proto,
                 3 + TABLE_OPTION_COUNT + (waits[0] != 0) + (t->refused[0] != 0) + (t->salted_count != 0));
    resp_put_bulk_str(out, "name");
    resp_put_bulk_str(out, t->is.name);
    resp_put_bulk_str(out, "id");
    resp_put_int(out, t->id);
    resp_put_bulk_str(out, "epoch");
    resp_put_int(out, (int64_t)t->epoch);
    for (unsigned o = 0; o < TABLE_OPTION_COUNT; o++) {
        char value[80];
        definition_show(&t->is, o, value, sizeof value);
        if (o == TABLE_OPTION_PARTITIONS && t->is.by.kind != EVERYWHERE)
            snprintf(value, sizeof value, "%zu", map.partition_count); /* now */
        resp_put_bulk_str(out, definition_option(o));
        resp_put_bulk_str(out, value);
    }
    if (t->salted_count != 0) put_salted(j->cmd->door->gate, t, j->cmd->proto, out);
    if (waits[0] != 0) {
        resp_put_bulk_str(out, "waits");
        resp_put_bulk_str(out, waits);
    }
    if (t->refused[0] == 0) return;
    resp_put_bulk_str(out, "refused"); /* why its last repartitioning or salting was given up */
    resp_put_bulk_str(out, t->refused);
}

void cmd_table_show(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct table_job j = {0};
    if (read_arguments(c, argv, argc, TABLE_LOOK, &j.change)) begin(c, &j, TABLE_LOOK, show);
}

static void compact_in_fiber(void *job)
{
    struct table_job *j = job;
    struct resp_door *door = j->cmd->door;
    struct data_session *s = data_session_open(door->config.data, PRINCIPAL_NODE);
    struct compaction compaction = {0};
    struct error err;
    enum status st = compaction_run(s, j->compacted, NULL, 0, &compaction, &err);
    data_session_close(s);
    if (st == ST_OK) resp_put_int(&j->cmd->reply, (int64_t)compaction.freed_bytes);
    else resp_put_errorf(&j->cmd->reply, "ERR %s", err.text);
    job_end(j);
}

static void compact(struct table_job *j, struct buf *out)
{
    struct resp_door *door = j->cmd->door;
    const struct catalog_table *t = gate_table_named(door->gate, door->project, bytes_str(j->change.definition.name));
    if (!looked(&j->change, out)) return;
    if (t == NULL || definition_is_internal(&t->is)) {
        resp_put_errorf(out, "ERR key-value table '%s' does not exist", j->change.definition.name);
    } else if (door->config.data == NULL || data_stopping(door->config.data)) {
        resp_put_errorf(out, "UNAVAILABLE not executed: the node is stopping");
    } else {
        j->compacted = t->id;
        j->again = true;
        data_spawn(door->config.data, compact_in_fiber, j);
    }
}

void cmd_table_compact(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct table_job j = {0};
    if (read_arguments(c, argv, argc, TABLE_LOOK, &j.change)) begin(c, &j, TABLE_LOOK, compact);
}

static void list(struct table_job *j, struct buf *out)
{
    struct gate *g = j->cmd->door->gate;
    const struct catalog_table *t;
    size_t n = 0;
    for (size_t i = 0; gate_each_table(g, j->cmd->door->project, &i) != NULL;) n++;
    bool lacks_default = !resp_door_find_table(j->cmd->door);
    resp_put_array(out, n + lacks_default);
    if (lacks_default) resp_put_bulk_str(out, "default");
    for (size_t i = 0; (t = gate_each_table(g, j->cmd->door->project, &i)) != NULL;) resp_put_bulk_str(out, t->is.name);
}

void cmd_table_list(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    begin(c, &(struct table_job){0}, TABLE_LOOK, list);
}

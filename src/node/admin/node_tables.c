/* node_tables.c - /api/tables: the tables of the cluster, as JSON.
 * SPDX-License-Identifier: Apache-2.0
 *
 * GET    /api/tables            {"tables": [table …]};  with ?name=NAME one table
 * POST   /api/tables            {"name": NAME, OPTION: VALUE …}   makes one. A range table may have "split-at": [KEY, …], or
 *                               "partitions": N and "sample": [KEY, …]
 * PATCH  /api/tables            {"name": NAME, "if-epoch": N, OPTION: VALUE …}   alters one
 * DELETE /api/tables?name=NAME[&if-epoch=N][&force=yes]
 * POST   /api/repartition       as POST /api/tables: changes how a table that is there is partitioned, while it is used
 * DELETE /api/repartition?name=NAME   gives that up
 * GET    /api/tenants?name=NAME {"tenants": [{"tenant", "partitions"} …]}: those of a directory table that have partitions of their
 *                               own; 0: one is being split off still. And "moves_paused": true, if all moves are paused
 * POST   /api/tenants           {"name": NAME, "tenants": [TENANT, …], "on": PLACE, "if-epoch": N}   gives them some
 * DELETE /api/tenants           the same: takes them away
 * POST   /api/salted            {"name": NAME, "key": KEY, "parts": N, "as": "counter", "set" or "stream", "if-epoch": N}   salts a key;
 *                               the table lists it under "salted", with its "state"
 * DELETE /api/salted            {"name": NAME, "key": KEY, "if-epoch": N}   makes it whole again
 * A table is {"name", "id", "epoch", OPTION: VALUE …, "began-with"}: the options of table/definition.h, but "partitions" is how many
 * there are now, and "began-with" how many it was made with. POST, PATCH answer with the table. */
#include <jansson.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/units.h"
#include "cluster/control/move.h"
#include "data/project_tables.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"
#include "node/admin/table_names.h"
#include "node/client_table_change.h"
#include "router/admin/table_change.h"

#define BODY_MAX (256u << 10)

uint32_t table_id(const struct shard *s, uint32_t rows)
{
    const struct catalog_table *t = s->catalog != NULL ? catalog_table_of_rows(s->catalog, rows) : NULL;
    return t != NULL ? t->id : rows;
}

static void put_salted(struct json *j, const struct catalog *c, const struct catalog_table *t)
{
    json_begin_array(j, "salted");
    for (size_t i = 0; i < t->salted_count; i++) {
        const struct catalog_table *parts = catalog_table(c, t->salted[i]);
        ASSERT(parts != NULL); /* they come and go in one change */
        json_begin_object(j, NULL);
        json_put_bytes(j, "key", salt_key(&parts->salt));
        json_put_text(j, "as", salt_kind_name(parts->is.by.kind));
        json_put_u64(j, "parts", parts->is.by.argument);
        json_put_text(j, "state", salt_state_name(parts->salt.state));
        json_put_u64(j, "table", parts->id);
        json_end_object(j);
    }
    json_end_array(j);
}

static void put_members(struct json *j, const struct catalog *c, const struct catalog_table *t)
{
    const struct catalog_table *next = catalog_successor(c, t);
    unsigned each = t->is.by.kind == EVERYWHERE ? t->is.replicas : 1; /* to users a replica set is one partition */
    json_put_u64(j, "id", t->id);
    json_put_u64(j, "epoch", t->epoch);
    for (unsigned o = 0; o < TABLE_OPTION_COUNT; o++) {
        char value[80];
        uint64_t number;
        definition_show(&t->is, o, value, sizeof value);
        if (o == TABLE_OPTION_PARTITIONS) json_put_u64(j, definition_option(o), catalog_count_of(c, t->rows) / each);
        else if (parse_number(value, &number)) json_put_u64(j, definition_option(o), number);
        else json_put_text(j, definition_option(o), value);
    }
    json_put_u64(j, "began-with", t->is.partitions / each);
    if (definition_is_automatic(&t->is)) json_put_text(j, "automatic", "yes");
    if (t->full != 0) /* it takes no more: the limit that it has reached */
        json_put_text(j, "full",
                      definition_option(t->full & FULL_KEYS ? TABLE_OPTION_KEYS_MAX : TABLE_OPTION_BYTES_MAX));
    if (t->refused[0] != 0)
        json_put_text(j, "refused", t->refused); /* why its last repartitioning or salting was given up */
    if (t->salted_count != 0) put_salted(j, c, t);
    if (t->salt.of != 0) json_put_u64(j, "parts-of", t->salt.of);
    if (t->successor_of != 0) {
        json_put_u64(j, "successor-of", t->successor_of);
        json_put_bool(j, "former", t->repartition >= REPARTITION_DONE);
    }
    if (next != NULL && next->repartition < REPARTITION_DONE) { /* its keys are on their way there */
        json_put_u64(j, "successor", next->id);
        json_put_bool(j, "given-up", next->repartition == REPARTITION_GIVEN_UP);
        if (next->refused[0] != 0) json_put_text(j, "waits", next->refused); /* why the cutover is put off */
    }
}

void put_table(struct json *j, const struct shard *s, const struct catalog_table *t)
{
    json_begin_object(j, NULL);
    put_qualified_name(j, "name", s, t);
    put_members(j, s->catalog, t);
    json_end_object(j);
}

static void put_warning(struct json *j, const struct table_change *change)
{
    char warning[300];
    if (table_change_warning(change, warning, sizeof warning)) json_put_text(j, "warning", warning);
}

static void answer_table(struct shard *s, struct http_exchange *x, const struct catalog_table *t,
                         const struct table_change *change)
{
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_put_text(&j, "name", t->is.name);
    put_members(&j, s->catalog, t);
    put_warning(&j, change);
    json_end_object(&j);
    buf_put_u8(&body, '\n');
    http_answer(x, 200, JSON_TYPE, buf_view(&body));
    buf_deinit(&body);
}

static void answer_no_table(struct http_exchange *x, const char *name)
{
    char text[160];
    snprintf(text, sizeof text, "there is no table '%.*s'", (int)TABLE_NAME_MAX, name);
    answer_error(x, 404, text);
}

static void answer_tables(struct shard *s, struct http_exchange *x)
{
    struct buf body = {0};
    struct json j = {&body, false};
    const struct catalog_table *t;
    json_begin_object(&j, NULL);
    json_begin_array(&j, "tables");
    for (size_t i = 0; (t = gate_each_table(s->gate, data_project(http_data(x)), &i)) != NULL;) {
        json_begin_object(&j, NULL);
        json_put_text(&j, "name", t->is.name);
        put_members(&j, s->catalog, t);
        json_end_object(&j);
    }
    json_end_array(&j);
    json_end_object(&j);
    buf_put_u8(&body, '\n');
    http_answer(x, 200, JSON_TYPE, buf_view(&body));
    buf_deinit(&body);
}

static void answer_tenants(struct shard *s, struct http_exchange *x, const struct catalog_table *t)
{
    struct buf body = {0};
    struct json j = {&body, false};
    struct catalog_own tenant;
    if (!is_directory(t->is.by)) {
        char why[200];
        snprintf(why, sizeof why, TENANT_NO_DIRECTORY, t->is.name);
        answer_error(x, 409, why);
        return;
    }
    json_begin_object(&j, NULL);
    json_begin_array(&j, "tenants");
    for (size_t i = 0; gate_each_tenant(s->gate, t, &i, &tenant);) {
        json_begin_object(&j, NULL);
        json_put_bytes(&j, "tenant", tenant.name);
        json_put_u64(&j, "partitions", tenant.partitions);
        json_put_text(&j, "on", tenant.on[0] != 0 ? tenant.on : "any");
        json_put_text(&j, "state", tenant_state_name(tenant.state));
        json_end_object(&j);
    }
    json_end_array(&j);
    if (moves_held(s->catalog)) json_put_bool(&j, "moves_paused", true);
    json_end_object(&j);
    buf_put_u8(&body, '\n');
    http_answer(x, 200, JSON_TYPE, buf_view(&body));
    buf_deinit(&body);
}

/* ---- asking the catalog ---- */

struct exchange_change {
    struct table_change change;
    struct shard *shard;
    struct http_exchange *exchange;
    bool tenants;                  /* GET: they are asked for */
    char name[TABLE_NAME_MAX + 1]; /* GET: empty: all */
};

static void done(struct table_change *t)
{
    static const struct {
        enum status status;
        int http;
    } codes[] = {{ST_INVALID, 400}, {ST_NOT_FOUND, 404},       {ST_EXISTS, 409},   {ST_STALE, 409},
                 {ST_DENIED, 409},  {ST_OUTCOME_UNKNOWN, 504}, {ST_READ_ONLY, 409}};
    struct exchange_change *c = CONTAINER_OF(t, struct exchange_change, change);
    const struct catalog_table *table = gate_table_named(c->shard->gate, data_project(http_data(c->exchange)),
                                                         bytes_str(c->name));
    int http = 503;
    table_change_audit(t);
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++)
        if (codes[i].status == t->status) http = codes[i].http;
    if (t->status == ST_UNSUPPORTED && definition_project(&t->definition) != PROJECT_DEFAULT)
        http = 400; /* no upgrade will change that */
    if (t->status == ST_OUTCOME_UNKNOWN)
        error_set(&t->err, t->status, "whether it was done is not known yet: look at GET /api/tables, and ask again");
    /* What was only looked for may have been made since this node last heard of tables. */
    bool failed = t->status != ST_OK && (t->verb != TABLE_LOOK || (c->name[0] != 0 && table == NULL));
    if (failed) {
        answer_error(c->exchange, http, t->err.text);
    } else if (t->verb == TABLE_DROP) {
        struct buf body = {0};
        struct json j = {&body, false};
        json_begin_object(&j, NULL);
        json_put_text(&j, "dropped", c->name);
        put_warning(&j, t);
        json_end_object(&j);
        buf_put_u8(&body, '\n');
        http_answer(c->exchange, 200, JSON_TYPE, buf_view(&body));
        buf_deinit(&body);
    } else if (c->name[0] == 0) answer_tables(c->shard, c->exchange);
    else if (table != NULL && c->tenants) answer_tenants(c->shard, c->exchange, table);
    else if (table != NULL) answer_table(c->shard, c->exchange, table, t);
    else answer_no_table(c->exchange, c->name);
    mem_free(c);
}

static void submit(struct shard *s, struct http_exchange *x, const struct table_change *change, bool tenants)
{
    struct exchange_change *c = mem_zalloc(sizeof *c);
    c->change = *change;
    c->change.definition.extra[TABLE_EXTRA_PROJECT] = data_project(http_data(x));
    c->tenants = tenants;
    c->change.done = done;
    c->shard = s;
    c->exchange = x;
    memcpy(c->name, change->definition.name, sizeof c->name);
    c->change.status = change->verb == TABLE_CREATE ? data_check_room_for_table(http_data(x), &c->change.err) : ST_OK;
    if (c->change.status == ST_OK) {
        client_table_change_submit(s->gate, http_data(x), &c->change);
        return;
    }
    borders_deinit(&c->change.borders);
    done(&c->change);
}

/* ---- what was asked ---- */

static enum status read_member(struct table_change *c, const char *key, const json_t *value, struct error *err)
{
    char number[24];
    const char *text = number;
    size_t n;
    if (json_is_integer(value)) {
        n = (size_t)snprintf(number, sizeof number, "%lld", (long long)json_integer_value(value));
    } else if (json_is_string(value)) {
        text = json_string_value(value);
        n = json_string_length(value);
    } else {
        return error_set(err, ST_INVALID, "'%.40s' has to be a text or a number", key);
    }
    if (strcmp(key, "name") == 0) return definition_name(&c->definition, bytes_of(text, n), err);
    if (strcmp(key, "if-epoch") == 0 && c->verb != TABLE_CREATE) {
        if (json_is_integer(value) && json_integer_value(value) > 0) {
            c->if_epoch = (uint64_t)json_integer_value(value);
            return ST_OK;
        }
        return error_set(err, ST_INVALID, "if-epoch has to be the epoch that the table was seen at");
    }
    return definition_set(&c->definition, bytes_str(key), bytes_of(text, n), &c->given, err);
}

static bool is_borders(const struct table_change *c, const char *key)
{
    return (c->verb == TABLE_CREATE || c->verb == TABLE_REPARTITION) &&
           (strcmp(key, "split-at") == 0 || strcmp(key, "sample") == 0);
}

/* Keys where it is to be split, or from which that is to be found out. */
static enum status read_borders(struct table_change *c, const json_t *root, struct error *err)
{
    const json_t *sample = json_object_get(root, "sample"), *exact = json_object_get(root, "split-at"), *key;
    const json_t *list = sample != NULL ? sample : exact;
    struct buf keys = {0};
    size_t i;
    enum status st = ST_OK;
    if (sample != NULL && exact != NULL)
        return error_set(err, ST_INVALID, "split-at and sample: give only one of them");
    if (list != NULL && !json_is_array(list))
        return error_set(err, ST_INVALID, "split-at and sample are lists of keys");
    if (sample != NULL && c->definition.partitions == 0)
        return error_set(err, ST_INVALID, "with a sample specify into how many partitions it is to be cut");
    json_array_foreach(list, i, key)
    {
        if (!json_is_string(key)) st = error_set(err, ST_INVALID, "split-at and sample are lists of texts");
        else buf_put_lp(&keys, bytes_of(json_string_value(key), json_string_length(key)));
    }
    if (st == ST_OK)
        st = borders_of(&c->definition, buf_view(&keys), sample != NULL ? c->definition.partitions : 0, &c->borders,
                        err);
    buf_deinit(&keys);
    return st;
}

static bool is_assignment(const struct table_change *c) { return c->verb == TABLE_ASSIGN || c->verb == TABLE_UNASSIGN; }

static enum status read_tenants(struct table_change *c, const json_t *root, struct error *err)
{
    const json_t *list = json_object_get(root, "tenants"), *name;
    size_t i, n = json_array_size(list);
    const json_t *on = json_object_get(root, "on");
    if (c->given != 0)
        return error_set(err, ST_INVALID,
                         "tenants are assigned by \"name\", \"tenants\", \"on\" and \"if-epoch\" alone");
    if (on != NULL && (c->verb != TABLE_ASSIGN || !json_is_string(on) || json_string_length(on) > TENANT_ON_MAX))
        return error_set(err, ST_INVALID,
                         "\"on\" has to be the place for tenants that are assigned, of at most %u bytes",
                         TENANT_ON_MAX);
    if (on != NULL) snprintf(c->on, sizeof c->on, "%s", json_string_value(on));
    if (n == 0 || n > CATALOG_ASSIGN_MAX)
        return error_set(err, ST_INVALID, "\"tenants\" has to be a list of 1 to %u names", CATALOG_ASSIGN_MAX);
    json_array_foreach(list, i, name)
    {
        if (!json_is_string(name)) {
            buf_deinit(&c->tenants);
            return error_set(err, ST_INVALID, "\"tenants\" has to be a list of texts");
        }
        buf_put_lp(&c->tenants, bytes_of(json_string_value(name), json_string_length(name)));
    }
    c->tenant_count = (uint32_t)n;
    return ST_OK;
}

static bool is_salting(const struct table_change *c) { return c->verb == TABLE_SALT || c->verb == TABLE_UNSALT; }

static struct bytes text_of(const json_t *value)
{
    return bytes_of(json_string_value(value), json_string_length(value));
}

static enum status read_salt(struct table_change *c, const json_t *root, struct error *err)
{
    const json_t *parts = json_object_get(root, "parts"), *kind = json_object_get(root, "as");
    if (c->given != 0 || (parts != NULL && !json_is_integer(parts)) || (kind != NULL && !json_is_string(kind)))
        return error_set(err, ST_INVALID,
                         "a key is salted by \"name\", \"key\", \"parts\" (a number), \"as\" and \"if-epoch\" alone");
    uint64_t count = parts != NULL ? (uint64_t)json_integer_value(parts) : SALT_PARTS_USUAL;
    return table_change_key(c, text_of(json_object_get(root, "key")), count, text_of(kind), err);
}

/* Is the member read with the others of its kind, not as an option of the table? */
static bool is_apart(const struct table_change *c, const char *key)
{
    if (is_assignment(c)) return strcmp(key, "tenants") == 0 || strcmp(key, "on") == 0;
    if (c->verb == TABLE_SALT && (strcmp(key, "parts") == 0 || strcmp(key, "as") == 0)) return true;
    return is_salting(c) ? strcmp(key, "key") == 0 : is_borders(c, key);
}

static enum status read_body(struct table_change *c, struct bytes body, struct error *err)
{
    json_error_t at;
    const char *key;
    json_t *value, *root;
    enum status st = ST_OK;
    if (body.n > BODY_MAX) return error_set(err, ST_INVALID, "the body is larger than any table needs");
    root = json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES, &at);
    if (!json_is_object(root))
        st = error_set(err, ST_INVALID, "the body has to be a JSON object such as {\"name\": \"orders\"}%s%s",
                       root == NULL ? ": " : "", root == NULL ? at.text : "");
    else json_object_foreach(root, key, value)
        {
            if (st == ST_OK && !is_apart(c, key)) st = read_member(c, key, value, err);
        }
    if (st == ST_OK && c->definition.name[0] == 0) st = error_set(err, ST_INVALID, "specify which table: \"name\"");
    if (st == ST_OK && is_assignment(c)) st = read_tenants(c, root, err);
    else if (st == ST_OK && is_salting(c)) st = read_salt(c, root, err);
    else if (st == ST_OK)
        st = c->verb == TABLE_CREATE  ? definition_may_create(&c->definition, c->given, err)
             : c->verb == TABLE_ALTER ? definition_may_alter(c->given, err)
                                      : definition_may_repartition(&c->definition, c->given, err);
    if (st == ST_OK && (c->verb == TABLE_CREATE || c->verb == TABLE_REPARTITION)) st = read_borders(c, root, err);
    json_decref(root);
    return st;
}

static void submit_if_allowed(struct shard *s, struct http_exchange *x, const struct http_request *r,
                              struct table_change *c)
{
    if (node_http_allows(x, r, (struct access_object){ON_TABLE, c->definition.name}, MAY_ADMINISTER)) {
        table_change_set_user(c, access_audited_name(node_http_access(x), r->principal));
        submit(s, x, c, false);
    } else {
        buf_deinit(&c->tenants);
        borders_deinit(&c->borders);
    }
}

static void change(struct shard *s, struct http_exchange *x, const struct http_request *r, enum table_verb verb)
{
    struct table_change c = {.verb = (uint8_t)verb};
    struct error err = {0};
    definition_init(&c.definition);
    if (verb == TABLE_ALTER) c.guard = (struct table_guard){.count_users = users_count, .ctx = s};
    if (read_body(&c, r->body, &err) == ST_OK) submit_if_allowed(s, x, r, &c);
    else answer_error(x, 400, err.text);
}

void tables_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change(s, x, r, TABLE_CREATE);
}

void tables_patch(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change(s, x, r, TABLE_ALTER);
}

void tables_repartition(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change(s, x, r, TABLE_REPARTITION);
}

static void named(struct shard *s, struct http_exchange *x, const struct http_request *r, enum table_verb verb)
{
    struct table_change c = {.verb = (uint8_t)verb};
    struct error err = {0};
    char name[PARAMETER_BYTES], epoch[PARAMETER_BYTES], force[PARAMETER_BYTES];
    definition_init(&c.definition);
    if (!http_query(r->query, "force", force, sizeof force)) snprintf(force, sizeof force, "no");
    bool forced = strcmp(force, "yes") == 0;
    if (verb == TABLE_DROP) c.guard = (struct table_guard){.count_users = users_count, .ctx = s, .forced = forced};
    bool guarded = http_query(r->query, "if-epoch", epoch, sizeof epoch);
    if (!http_query(r->query, "name", name, sizeof name)) answer_error(x, 400, "specify which table: ?name=NAME");
    else if (definition_name(&c.definition, bytes_str(name), &err) != ST_OK) answer_error(x, 400, err.text);
    else if (guarded && (!parse_number(epoch, &c.if_epoch) || c.if_epoch == 0))
        answer_error(x, 400, "if-epoch has to be the epoch that the table was seen at");
    else if (!forced && strcmp(force, "no") != 0) answer_error(x, 400, "force is yes or no");
    else submit_if_allowed(s, x, r, &c);
}

void tables_delete(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    named(s, x, r, TABLE_DROP);
}

void tables_cancel(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    named(s, x, r, TABLE_CANCEL);
}

/* The catalog is asked first, so that a table is seen as soon as it was made, wherever that was. If it does not answer, what this
 * node knows is the answer. */
static void look(struct shard *s, struct http_exchange *x, const struct http_request *r, bool tenants)
{
    struct table_change c = {.verb = TABLE_LOOK};
    char name[PARAMETER_BYTES];
    bool named = http_query(r->query, "name", name, sizeof name);
    if (named && definition_name(&c.definition, bytes_str(name), NULL) != ST_OK) answer_no_table(x, name);
    else if (!named && tenants) answer_error(x, 400, "specify which table: ?name=NAME");
    else submit(s, x, &c, tenants);
}

void tables_get(struct shard *s, struct http_exchange *x, const struct http_request *r) { look(s, x, r, false); }
void tenants_get(struct shard *s, struct http_exchange *x, const struct http_request *r) { look(s, x, r, true); }

void tenants_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change(s, x, r, TABLE_ASSIGN);
}

void tenants_delete(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change(s, x, r, TABLE_UNASSIGN);
}

void salted_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change(s, x, r, TABLE_SALT);
}

void salted_delete(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    change(s, x, r, TABLE_UNSALT);
}

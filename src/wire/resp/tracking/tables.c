/* tables.c - the feeds of the tables that a front end's clients cache, and who may follow them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "wire/resp/tracking/tracking_internal.h"

#define LINGER_NS (5 * NS_PER_S) /* a feed outlasts its last client, as pools of connections come back */

static struct map *followers(struct tracked_table *table, const struct tracker *t)
{
    return t->mode.broadcasts ? &table->broadcasters : &table->readers;
}

static void on_changed(void *table, struct written_key key) { interests_changed(table, key); }

static void on_lost(void *ctx)
{
    struct tracked_table *table = ctx;
    uint64_t id;
    void *t;
    table->door->tracking->last_loss = ++table->door->tracking->change_count;
    for (size_t at = 0; map_each(&table->readers, &at, &id, &t);) interests_drop_all(t);
    for (size_t at = 0; map_each(&table->broadcasters, &at, &id, &t);) interests_drop_all(t);
    if (table->is_awaited) resp_door_wake_held(table->door);
    table->is_awaited = false;
}

static bool may_follow(const struct resp_conn *c, const struct catalog_table *table)
{
    if (!key_feed_suits(table) || definition_project(&table->is) != c->door->project) return false;
    const struct access *access = data_access(c->door->config.data);
    return access_privileges(access, c->identity.principal, (struct access_object){ON_TABLE, table->is.name}) &
           MAY_READ;
}

/* NULL: the connection may not follow it. */
static struct tracked_table *open_table(struct resp_conn *c, uint32_t id)
{
    struct resp_door *d = c->door;
    if (!may_follow(c, gate_table(d->gate, id))) return NULL;
    struct tracked_table *table = map_get(&tracking_of(d)->tables, id);
    if (table == NULL) {
        table = mem_alloc(sizeof *table);
        *table = (struct tracked_table){.door = d, .id = id};
        table->feed = key_feed_new(&(struct key_feed_options){d->gate, id, on_changed, on_lost, table});
        map_set(&d->tracking->tables, id, table);
    }
    table->used_ns = env_now_ns(d->env);
    return table;
}

static void free_table(struct tracked_table *table)
{
    key_feed_free(table->feed);
    map_deinit(&table->readers);
    map_deinit(&table->broadcasters);
    mem_free(table);
}

void tables_free(struct tracking *all)
{
    uint64_t id;
    void *table;
    for (size_t at = 0; map_each(&all->tables, &at, &id, &table);) free_table(table);
    map_deinit(&all->tables);
}

static bool is_following(const struct tracker *t, uint32_t id)
{
    struct tracked_table *table = map_get(&t->conn->door->tracking->tables, id);
    return table != NULL && map_get(followers(table, t), t->conn->id) != NULL;
}

/* The next table that has a number for SELECT. */
static const struct catalog_table *next_database(struct resp_door *d, size_t *at)
{
    const struct catalog_table *table = gate_each_table(d->gate, d->project, at);
    while (table != NULL && table->is.database == TABLE_NO_DATABASE) table = gate_each_table(d->gate, d->project, at);
    return table;
}

static bool prepare(struct resp_conn *c, uint32_t id)
{
    if (c->tracker != NULL && is_following(c->tracker, id)) return true;
    struct tracked_table *table = open_table(c, id);
    if (table == NULL || key_feed_has_started(table->feed)) return true;
    table->is_awaited = true;
    return false;
}

bool tables_prepare(struct resp_conn *c, bool broadcasts)
{
    bool is_ready = prepare(c, c->table);
    const struct catalog_table *table;
    for (size_t at = 0; broadcasts && (table = next_database(c->door, &at)) != NULL;)
        is_ready = prepare(c, table->id) && is_ready;
    return is_ready;
}

bool tables_follow(struct tracker *t, uint32_t id)
{
    if (is_following(t, id)) return true;
    struct tracked_table *table = open_table(t->conn, id);
    if (table != NULL) map_set(followers(table, t), t->conn->id, t);
    return table != NULL;
}

bool tables_begin_following(struct tracker *t, uint32_t id) { return !is_following(t, id) && tables_follow(t, id); }

/* True if there were new ones. */
static bool follow_databases(struct tracker *t)
{
    const struct catalog_table *table;
    bool has_new = false;
    for (size_t at = 0; t->mode.broadcasts && (table = next_database(t->conn->door, &at)) != NULL;)
        if (tables_begin_following(t, table->id)) has_new = true;
    return has_new;
}

void tables_follow_all(struct tracker *t)
{
    tables_follow(t, t->conn->table);
    follow_databases(t);
}

void tables_leave_all(struct tracker *t)
{
    uint64_t id;
    void *table;
    for (size_t at = 0; map_each(&t->conn->door->tracking->tables, &at, &id, &table);)
        map_remove(followers(table, t), t->conn->id);
}

void tracking_check_grants(struct resp_conn *c)
{
    struct tracker *t = c->tracker;
    uint64_t id;
    void *table;
    if (t == NULL) return;
    for (size_t at = 0; map_each(&c->door->tracking->tables, &at, &id, &table);) {
        if (!is_following(t, (uint32_t)id) || may_follow(c, gate_table(c->door->gate, (uint32_t)id))) continue;
        map_remove(followers(table, t), c->id);
        interests_drop_all(t);
    }
    if (follow_databases(t)) interests_drop_all(t);
}

void tracking_tick(struct resp_door *d)
{
    struct tracking *all = d->tracking;
    struct tracked_table *unused = NULL;
    uint64_t id;
    void *value;
    if (all == NULL) return;
    for (size_t at = 0; all->epoch != gate_epoch(d->gate) && map_each(&all->trackers, &at, &id, &value);)
        tracking_check_grants(((struct tracker *)value)->conn);
    all->epoch = gate_epoch(d->gate);
    for (size_t at = 0; map_each(&all->tables, &at, &id, &value);) {
        struct tracked_table *table = value;
        key_feed_tick(table->feed);
        if (table->is_awaited || table->readers.count + table->broadcasters.count != 0)
            table->used_ns = env_now_ns(d->env);
        else if (env_now_ns(d->env) - table->used_ns > LINGER_NS) unused = table;
    }
    if (unused != NULL) free_table(map_remove(&all->tables, unused->id));
    if (all->tables.count + all->trackers.count + all->targets.count == 0) tracking_free(d);
}

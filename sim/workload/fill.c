/* fill.c - see fill.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/fill.h"

#include "sim/cluster_internal.h"
#include "sim/workload/console.h"
#include "sim/world/disk.h"

#define INSERT "INSERT INTO filling SELECT repeat(md5(random()::text), 100) FROM generate_series(1, 40)"

enum { INSERT_BYTES = 40 * 100 * 32, RESERVES_OF_ROOM = 6, REFUSALS = 5, RECOVERY_S = 60 };

static struct fill {
    struct sim_cluster *cluster;
    struct console sql;
    uint64_t room_bytes;
    uint64_t capacities[SIM_NODES_MAX]; /* as they were; 0: that disk stays large */
    char finding[400];
} fill;

static const char *finding(const char *what, const char *reply)
{
    snprintf(fill.finding, sizeof fill.finding, "%s: %s", what, reply);
    return fill.finding;
}

static bool begins(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

/* Partitions still move, and leaders hand over, so a statement may fail once. */
static const char *ask_until(const char *statement, const char *tag)
{
    const char *reply = console_ask(&fill.sql, statement, 1);
    for (unsigned tries = 0; tries < 5 && !begins(reply, tag); tries++) {
        world_run(fill.cluster->world, NS_PER_S);
        fill.sql.reconnects = true;
        reply = console_ask(&fill.sql, statement, 1);
    }
    return begins(reply, tag) ? NULL : finding(statement, reply);
}

static void shrink_disks(bool only_one)
{
    struct sim_cluster *c = fill.cluster;
    for (unsigned i = c->count; i-- > 0;) {
        if (c->servers[i].node == NULL) continue;
        struct sim_disk_options *disk = sim_disk_options(c->servers[i].machine);
        fill.capacities[i] = disk->capacity_bytes;
        disk->capacity_bytes = sim_disk_used(c->servers[i].machine) + fill.room_bytes;
        if (only_one) return;
    }
}

static bool has_recovered(void)
{
    struct sim_cluster *c = fill.cluster;
    for (unsigned i = 0; i < c->count; i++) {
        struct sim_server *s = &c->servers[i];
        if (s->node == NULL || fill.capacities[i] == 0) continue;
        uint64_t capacity = sim_disk_options(s->machine)->capacity_bytes;
        if (s->node->disk.full_stores != 0 || sim_disk_used(s->machine) + fill.room_bytes / 2 > capacity) return false;
    }
    return true;
}

/* With one small disk the others take all, and it has to refuse its copies. */
static const char *insert_until_full(bool only_one)
{
    struct world *w = fill.cluster->world;
    uint64_t failed_writes = world_counters(w)->disk_fulls;
    uint64_t tries_max = (only_one ? 2 : 4 * (uint64_t)fill.cluster->count) * fill.room_bytes / INSERT_BYTES;
    unsigned refusals = 0;
    const char *reply = "";
    for (uint64_t tries = 0; refusals < REFUSALS && tries < tries_max; tries++) {
        reply = console_ask(&fill.sql, INSERT, 1);
        refusals = strstr(reply, "disk is full") != NULL ? refusals + 1 : 0;
        world_run(w, (refusals != 0 ? 500 : 20) * NS_PER_MS);
    }
    if (world_counters(w)->disk_fulls != failed_writes) return "a disk has run out of space";
    return only_one || refusals == REFUSALS ? NULL : finding("full disks refuse no write", reply);
}

/* A follower that has no room for a snapshot gets no more rows, so its disk may never fill. A dropped table is then rightly kept for
 * its retention. So something else takes the rest of that disk for a moment. */
static void top_up_small_disk(void)
{
    struct sim_cluster *c = fill.cluster;
    for (unsigned i = 0; i < c->count; i++) {
        struct sim_server *s = &c->servers[i];
        if (s->node == NULL || fill.capacities[i] == 0 || s->node->disk.full_stores != 0) continue;
        struct sim_disk_options *disk = sim_disk_options(s->machine);
        uint64_t capacity = disk->capacity_bytes;
        for (unsigned step = 0; step < 50; step++) { /* longer than between two looks at the holds */
            disk->capacity_bytes = MIN(capacity, sim_disk_used(s->machine) + c->base.limits.log.reserve_bytes);
            world_run(c->world, 100 * NS_PER_MS);
        }
        disk->capacity_bytes = capacity;
    }
}

static const char *fill_and_drop(bool only_one)
{
    struct world *w = fill.cluster->world;
    const char *why = ask_until("CREATE TABLE IF NOT EXISTS filling (data text)", "CREATE");
    if (why == NULL) why = ask_until("CREATE TABLE IF NOT EXISTS afterwards (n int)", "CREATE");
    if (why != NULL) return why;
    shrink_disks(only_one);
    why = insert_until_full(only_one);
    if (why == NULL && only_one) top_up_small_disk();
    if (why == NULL) why = ask_until("DROP TABLE IF EXISTS filling", "DROP");
    for (unsigned seconds = 0; why == NULL && !has_recovered(); seconds++) {
        if (seconds == RECOVERY_S) return "a minute after the drop, a disk has not got its space back";
        world_run(w, NS_PER_S);
    }
    return why != NULL ? why : ask_until("INSERT INTO afterwards VALUES (1)", "INSERT");
}

const char *sim_fill_and_drop(struct sim_cluster *c)
{
    fill = (struct fill){c, .room_bytes = RESERVES_OF_ROOM * c->base.limits.log.reserve_bytes};
    console_init(&fill.sql, c->world, "filler", sim_cluster_addresses(c)[0]);
    fill.sql.database = "cairn";
    world_run(c->world, NS_PER_MS);
    const char *why = fill_and_drop(rng_chance(world_rng(c->world), 3));
    for (unsigned i = 0; i < c->count; i++)
        if (fill.capacities[i] != 0) sim_disk_options(c->servers[i].machine)->capacity_bytes = fill.capacities[i];
    return why;
}

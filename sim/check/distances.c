/* distances.c - measures what regions cost and what survives their loss.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each subject is a counter with a home and a goal, in a key-value table or in a row of a SQL table. Each has a client beside
 * every node. Every answer is compared with the number of increments that were acknowledged. */
#include "sim/check/distances.h"

#include <inttypes.h>
#include <stdlib.h>

#include "sim/cluster_internal.h"
#include "sim/workload/console.h"

enum { NODES = 9, REPEATS = 4, RESUME_MS_MAX = 5000 };
enum { LOCAL_MS_MAX = 14 };         /* less than one way to the nearest region */
#define ARRIVED_NS (50 * NS_PER_MS) /* messages are counted when they arrive */
enum model { KEY_VALUE, SQL, MODELS };
enum vantage { ZONE_IN_EU, REGION_IN_EU, ZONE_IN_US, SETTINGS };

static const struct {
    const char *name, *home, *goal;
} settings[SETTINGS] = {{"local", "eu", "zone"}, {"safe", "eu", "region"}, {"remote", "us", "zone"}};

struct subject {
    enum model model;
    enum vantage setting;
    struct console clients[NODES];
    uint64_t acknowledged, in_doubt;
};

struct trial {
    struct world *world;
    struct sim_cluster *cluster;
    struct subject subjects[MODELS][SETTINGS];
    FILE *out;
    unsigned broken;
};

struct cost {
    double ms; /* the longest */
    uint64_t crossings;
    bool right; /* every answer */
};

static bool settle(struct trial *t)
{
    char why[200] = "";
    for (unsigned i = 0, still = 0; i < 1200; i++) {
        world_run(t->world, 100 * NS_PER_MS);
        still = sim_cluster_ready(t->cluster) && sim_cluster_whole(t->cluster, why, sizeof why) ? still + 1 : 0;
        if (still == 10) return true;
    }
    fprintf(t->out, "The cluster does not come to rest: %s\n", why);
    t->broken++;
    return false;
}

static void expect(struct trial *t, struct console *client, const char *command, const char *begins)
{
    const char *reply = console_ask(client, command, 1);
    if (strncmp(reply, begins, strlen(begins)) == 0) return;
    fprintf(t->out, "%s: %s\n", command, reply);
    t->broken++;
}

/* ---- the counters ---- */

static void send_request(struct subject *s, unsigned node, bool writes)
{
    char text[100];
    snprintf(text, sizeof text,
             writes ? "UPDATE %s SET n = n + 1 WHERE id = 1 RETURNING n" : "SELECT n FROM %s WHERE id = 1",
             settings[s->setting].name);
    console_send(&s->clients[node], s->model == SQL ? text : writes ? "INCR n" : "GET n", 1);
}

enum answer { ANSWER_RIGHT, ANSWER_WRONG, ANSWER_NONE };

static enum answer take_answer(struct subject *s, unsigned node, bool writes)
{
    uint64_t value;
    if (!bytes_to_u64(bytes_str(console_wait(&s->clients[node])), &value)) {
        s->in_doubt += writes;
        return ANSWER_NONE;
    }
    s->acknowledged += writes;
    return value >= s->acknowledged && value <= s->acknowledged + s->in_doubt ? ANSWER_RIGHT : ANSWER_WRONG;
}

static enum answer ask(struct subject *s, unsigned node, bool writes)
{
    send_request(s, node, writes);
    return take_answer(s, node, writes);
}

/* The subject's Cairn table is the one with its home. */
static uint64_t take_crossings(struct trial *t, const struct subject *s)
{
    const struct catalog *c = cluster_catalog(t->cluster);
    const struct catalog_table *table = c->tables;
    while (definition_is_internal(&table->is) != (s->model == SQL) ||
           strcmp(table->is.home.region, settings[s->setting].home) != 0 ||
           strcmp(home_show(&table->is.home, HOME_FIELD_SURVIVE), settings[s->setting].goal) != 0) {
        table++;
        ASSERT(table < c->tables + c->table_count);
    }
    return sim_take_crossings(t->cluster, table);
}

/* Through each node of a region. */
static struct cost measure(struct trial *t, struct subject *s, enum sim_region region, bool writes)
{
    struct cost cost = {.right = true};
    for (unsigned i = 0; i < REPEATS * NODES / SIM_REGIONS; i++) {
        world_run(t->world, 100 * NS_PER_MS);
        take_crossings(t, s);
        uint64_t began_ns = world_now_ns(t->world);
        cost.right = ask(s, region + i * SIM_REGIONS % NODES, writes) == ANSWER_RIGHT && cost.right;
        cost.ms = MAX(cost.ms, (double)(world_now_ns(t->world) - began_ns) / 1e6);
        world_run(t->world, ARRIVED_NS);
        /* With voters abroad, the sweep of history sends entries there at any time. No read waits for those. */
        const struct sim_crossings *seen = &t->cluster->crossings;
        cost.crossings += s->setting == REGION_IN_EU && !writes ? seen->of_statements + seen->of_homed_requests
                                                                : take_crossings(t, s);
    }
    return cost;
}

static void create(struct trial *t, struct subject *s)
{
    char text[300];
    const char *name = settings[s->setting].name, *home = settings[s->setting].home, *goal = settings[s->setting].goal;
    if (s->model == SQL)
        snprintf(text, sizeof text,
                 "CREATE TABLE %s (id int PRIMARY KEY, n bigint) LOCALITY REGIONAL IN %s SURVIVE %s FAILURE; "
                 "INSERT INTO %s VALUES (1, 0)",
                 name, home, goal, name);
    else snprintf(text, sizeof text, "TABLE CREATE %s HOME %s SURVIVE %s", name, home, goal);
    expect(t, &s->clients[0], text, s->model == SQL ? "INSERT" : "OK");
}

/* Every client, or every third, which are those in eu, connects and uses its table once. */
static void warm_up(struct trial *t, struct subject *s, unsigned every)
{
    char text[40];
    snprintf(text, sizeof text, "TABLE USE %s", settings[s->setting].name);
    for (unsigned node = 0; node < NODES; node += every) {
        s->clients[node].reconnects = true;
        if (s->model == KEY_VALUE) expect(t, &s->clients[node], text, "OK");
        t->broken += ask(s, node, true) != ANSWER_RIGHT || ask(s, node, false) != ANSWER_RIGHT;
    }
}

/* ---- the rows of the table ---- */

static void end_cell(struct trial *t, bool kept)
{
    fprintf(t->out, "%s |", kept ? "" : " (BROKEN)");
    t->broken += !kept;
}

static void show_local(struct trial *t, const char *what, enum vantage setting, enum sim_region region, bool writes)
{
    fprintf(t->out, "| %s | no message between regions |", what);
    for (enum model m = 0; m < MODELS; m++) {
        struct cost cost = measure(t, &t->subjects[m][setting], region, writes);
        fprintf(t->out, " %.1f ms, %" PRIu64 " messages", cost.ms, cost.crossings);
        end_cell(t, cost.right && cost.crossings == 0 && cost.ms <= LOCAL_MS_MAX);
    }
    fprintf(t->out, "\n");
}

static const char *const sql_only[] = {
    "CREATE TABLE people (id int PRIMARY KEY, n int) LOCALITY REGIONAL BY ROW",
    "CREATE TABLE rates (id int PRIMARY KEY, n int) LOCALITY GLOBAL",
    "INSERT INTO people VALUES (1, 7, 'eu'), (2, 8, 'us'); INSERT INTO rates VALUES (1, 7)"};

/* Through each node, or every third, which are those in eu. The first use of a table on a node reads its definition. */
static void show_statement(struct trial *t, const char *what, const char *statement, unsigned every)
{
    struct cost cost = {.right = true};
    for (unsigned node = 0; node < NODES; node += every) {
        struct console *client = &t->subjects[SQL][ZONE_IN_EU].clients[node];
        expect(t, client, statement, "7");
        world_run(t->world, NS_PER_S);
        t->cluster->crossings = (struct sim_crossings){0};
        uint64_t began_ns = world_now_ns(t->world);
        expect(t, client, statement, "7");
        cost.ms = MAX(cost.ms, (double)(world_now_ns(t->world) - began_ns) / 1e6);
        world_run(t->world, ARRIVED_NS);
        cost.crossings += t->cluster->crossings.of_statements + t->cluster->crossings.of_homed_requests;
    }
    fprintf(t->out, "| %s | no message between regions | - | %.1f ms, %" PRIu64 " messages", what, cost.ms,
            cost.crossings);
    end_cell(t, cost.crossings == 0 && cost.ms <= LOCAL_MS_MAX);
    fprintf(t->out, "\n");
}

static void show_write_to_neighbour(struct trial *t)
{
    double nearest_ms = (double)sim_round_trip_ns(SIM_EU, SIM_UK) / 1e6;
    fprintf(t->out, "| write at home, goal region | one round trip to the nearest region |");
    for (enum model m = 0; m < MODELS; m++) {
        struct cost cost = measure(t, &t->subjects[m][REGION_IN_EU], SIM_EU, true);
        fprintf(t->out, " %.1f ms", cost.ms);
        end_cell(t, cost.right && cost.crossings != 0 && cost.ms >= nearest_ms && cost.ms <= nearest_ms + LOCAL_MS_MAX);
    }
    fprintf(t->out, "\n");
}

/* The region fails just after a write was acknowledged. */
static void show_loss(struct trial *t)
{
    fprintf(t->out, "| the home region is lost, goal region | nothing lost; writes within 5 s |");
    for (enum model m = 0; m < MODELS; m++) {
        struct subject *s = &t->subjects[m][REGION_IN_EU];
        bool right = ask(s, SIM_EU, true) == ANSWER_RIGHT;
        uint64_t lost_ns = world_now_ns(t->world);
        enum answer answer = ANSWER_NONE;
        sim_region_lose(t->cluster, SIM_EU);
        while (answer == ANSWER_NONE && world_now_ns(t->world) < lost_ns + 20 * NS_PER_S) answer = ask(s, SIM_UK, true);
        double ms = (double)(world_now_ns(t->world) - lost_ns) / 1e6;
        fprintf(t->out, " %s after %.1f s", answer == ANSWER_RIGHT ? "nothing lost; writes" : "no right answer",
                ms / 1e3);
        end_cell(t, right && answer == ANSWER_RIGHT && ms <= RESUME_MS_MAX);
        world_run(t->world, 5 * NS_PER_S);
        sim_cluster_heal(t->cluster);
        if (!settle(t)) break;
        for (unsigned i = 0; i < MODELS * SETTINGS; i++) warm_up(t, &t->subjects[i / SETTINGS][i % SETTINGS], 1);
    }
    fprintf(t->out, "\n");
}

static void show_all(struct trial *t)
{
    fprintf(t->out, "| | must | key-value table | SQL table |\n| --- | --- | --- | --- |\n");
    show_local(t, "read at home, goal zone", ZONE_IN_EU, SIM_EU, false);
    show_local(t, "write at home, goal zone", ZONE_IN_EU, SIM_EU, true);
    show_local(t, "read at home, goal region", REGION_IN_EU, SIM_EU, false);
    show_statement(t, "write of a row that a column homes here", "UPDATE people SET n = 7 WHERE id = 1 RETURNING n",
                   SIM_REGIONS);
    show_statement(t, "strong read of a global table, in any region", "SELECT n FROM rates WHERE id = 1", 1);
    show_write_to_neighbour(t);
    sim_region_cut(t->cluster, SIM_EU);
    show_local(t, "eu is cut off: write there, goal zone", ZONE_IN_EU, SIM_EU, true);
    world_run(t->world, 40 * NS_PER_S);
    for (enum model m = 0; m < MODELS; m++) warm_up(t, &t->subjects[m][ZONE_IN_EU], SIM_REGIONS);
    show_local(t, "40 s later, on new connections: read there", ZONE_IN_EU, SIM_EU, false);
    show_local(t, "write there", ZONE_IN_EU, SIM_EU, true);
    show_local(t, "meanwhile: write in us, at home there", ZONE_IN_US, SIM_US, true);
    net_heal_all(t->world);
    if (settle(t)) show_loss(t);
    world_run(t->world,
              30 *
                  NS_PER_S); /* the leaders spread over the region's nodes, and each transfer needs votes from abroad */
    if (t->broken == 0) show_local(t, "it has returned: read at home", REGION_IN_EU, SIM_EU, false);
}

unsigned distances_check(uint64_t seed, FILE *out)
{
    static struct trial t; /* what nodes write into is nobody's heap */
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = 1, .far_regions = true};
    t = (struct trial){.world = world_new(seed), .out = out};
    t.cluster = sim_cluster_new(t.world, &options);
    for (unsigned i = 0; i < MODELS * SETTINGS; i++) {
        struct subject *s = &t.subjects[i / SETTINGS][i % SETTINGS];
        s->model = (enum model)(i / SETTINGS);
        s->setting = (enum vantage)(i % SETTINGS);
        for (unsigned node = 0; node < NODES; node++) {
            char host[16];
            snprintf(host, sizeof host, "c%u-%u", i, node);
            console_init(&s->clients[node], t.world, host, t.cluster->servers[node].address);
            s->clients[node].database = s->model == SQL ? "cairn" : NULL;
        }
    }
    if (settle(&t))
        for (unsigned i = 0; i < MODELS * SETTINGS; i++) create(&t, &t.subjects[i / SETTINGS][i % SETTINGS]);
    for (size_t i = 0; t.broken == 0 && i < ARRAY_COUNT(sql_only); i++)
        expect(&t, &t.subjects[SQL][ZONE_IN_EU].clients[0], sql_only[i], i < 2 ? "CREATE" : "INSERT");
    if (t.broken == 0 && settle(&t))
        for (unsigned i = 0; i < MODELS * SETTINGS; i++) warm_up(&t, &t.subjects[i / SETTINGS][i % SETTINGS], 1);
    if (t.broken == 0) show_all(&t);
    t.broken += sim_cluster_finding(t.cluster) != NULL || !sim_cluster_agrees(t.cluster, out);
    sim_cluster_free(t.cluster);
    world_free(t.world);
    return t.broken;
}

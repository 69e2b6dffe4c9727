/* demo.c - `cairn demo cap`: three tables and a network that is cut. `cairn demo distance`: what agreeing on a write takes between nodes that
 * are far from each other. `cairn demo async`: what a failover loses. `cairn demo regions`: see check/distances.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/demo.h"

#include <stdio.h>
#include <string.h>

#include "sim/check/distances.h"
#include "sim/cluster_internal.h"
#include "sim/workload/console.h"
#include "sim/world/net.h"

enum { CP, STALE, AP, TABLES };
enum { WAY_MS = 25, WRITES = 10 }; /* from one node to another; writes of which the mean is told */
enum { NODES = 3 };

struct demo {
    struct world *w;
    struct sim_cluster *cluster;
    struct console clients[NODES][TABLES]; /* each beside its node: the cut does not part the two */
    bool greeted[NODES][TABLES];
    const char *const *tables;
    unsigned surprises;
};

/* ---- what is shown ---- */

static const char *field(const char *receipt, const char *name, char out[32])
{
    const char *at = strstr(receipt, name);
    out[0] = 0;
    if (at != NULL) sscanf(at + strlen(name), "%31s", out);
    return out;
}

static void show_receipt(const char *receipt, uint64_t wall_ms)
{
    char got[32], node[32], copies[32], ts[32];
    uint64_t upto = 0;
    field(receipt, " got ", got);
    field(receipt, " node ", node);
    if (*field(receipt, " copies ", copies) != 0)
        printf("   on the disk%s of %s node%s", copies[0] == '1' ? "" : "s", copies, copies[0] == '1' ? "" : "s");
    else if (strcmp(got, "strong") == 0) printf("   strong, from node %s", node);
    else if (strcmp(got, "one") == 0) printf("   one, from node %s: what this one has", node);
    else if (bytes_to_u64(bytes_str(field(receipt, " timestamp ", ts)), &upto))
        printf("   %s, from node %s: what it had %.0f s ago", got, node, (double)(wall_ms - hlc_ms(upto)) / 1e3);
}

/* Sends a command to a node, and prints what comes back. It is a surprise if that does not begin with `wanted`. */
static void ask(struct demo *d, unsigned node, unsigned table, const char *command, const char *wanted)
{
    struct console *c = &d->clients[node - 1][table];
    char greeting[80], both[200], prompt[40];
    uint64_t began = world_now_ns(d->w);
    if (!d->greeted[node - 1][table]) {
        snprintf(greeting, sizeof greeting, "TABLE USE %s\r\nRECEIPT ON", d->tables[table]);
        console_ask(c, greeting, 2);
        d->greeted[node - 1][table] = true;
    }
    snprintf(both, sizeof both, "%s\r\nRECEIPT", command);
    console_ask(c, both, 2);
    const char *reply = c->answered ? c->replies[0] : "no answer";
    snprintf(prompt, sizeof prompt, "node %u, table %s>", node, d->tables[table]);
    printf("  %-20s %-18s %s", prompt, command, reply);
    if (strncmp(reply, "UN", 2) != 0) show_receipt(c->replies[1], c->wall_ms);
    else printf("   after %.1f s", (double)(world_now_ns(d->w) - began) / 1e9);
    printf("\n");
    d->surprises += strncmp(reply, wanted, strlen(wanted)) != 0;
}

static void cut(struct demo *d, unsigned node)
{
    for (unsigned i = 0; i < NODES; i++)
        if (i != node - 1) net_cut_both(d->cluster->servers[i].machine, d->cluster->servers[node - 1].machine);
}

static bool settle(struct demo *d)
{
    char why[200];
    for (unsigned i = 0; i < 600; i++) {
        world_run(d->w, 100 * NS_PER_MS);
        if (sim_cluster_ready(d->cluster) && sim_cluster_whole(d->cluster, why, sizeof why)) return true;
    }
    return false;
}

static void tell_before(struct demo *d)
{
    printf(
        "Three nodes, each with a copy of every key. Three tables, that differ in what they do when a node is cut off:\n"
        "  cp      replication raft        answers what is right, or not at all\n"
        "  stale   consistency available   reads go on, with something old if need be\n"
        "  ap      replication multi       takes writes on both sides, and puts them together later\n\n");
    console_ask(&d->clients[0][0], "TABLE CREATE cp", 1);
    console_ask(&d->clients[0][0], "TABLE CREATE stale CONSISTENCY available", 1);
    console_ask(&d->clients[0][0], "TABLE CREATE ap REPLICATION multi CONSISTENCY one", 1);
    settle(d);
    ask(d, 1, CP, "SET balance 100", "OK");
    ask(d, 1, STALE, "SET balance 100", "OK");
    ask(d, 1, AP, "SADD cart apples", "1");
    world_run(d->w, NS_PER_S);
    ask(d, 3, CP, "GET balance", "100");
    ask(d, 3, STALE, "GET balance", "100");
    ask(d, 3, AP, "SMEMBERS cart", "apples");
}

static void tell_cut(struct demo *d)
{
    printf("\nThe network is cut: nodes 1 and 2 on one side, node 3 on the other.\n\n");
    cut(d, 3);
    world_run(d->w, 20 * NS_PER_S);
    printf("The majority goes on:\n");
    ask(d, 1, CP, "SET balance 70", "OK");
    ask(d, 1, STALE, "SET balance 70", "OK");
    ask(d, 1, AP, "SADD cart pears", "1");
    ask(d, 1, AP, "SET address Oslo", "OK");
    printf("The minority: one table refuses, one answers what it has, one takes writes, too:\n");
    ask(d, 3, CP, "GET balance", "UNAVAILABLE");
    ask(d, 3, STALE, "GET balance", "100");
    ask(d, 3, STALE, "SET balance 50", "UNAVAILABLE not executed");
    ask(d, 3, AP, "SADD cart plums", "1");
    ask(d, 3, AP, "SMEMBERS cart", "apples plums");
    ask(d, 3, AP, "SET address Rome", "OK");
}

static void tell_after(struct demo *d)
{
    printf("\nThe network is whole again. Ten seconds later:\n\n");
    net_heal_all(d->w);
    settle(d);
    world_run(d->w, 10 * NS_PER_S);
    ask(d, 3, CP, "GET balance", "70");
    printf("The minority's write of 50 was not executed, so it never arrives:\n");
    ask(d, 3, STALE, "GET balance", "70");
    printf("Both sides have all that either has added:\n");
    ask(d, 1, AP, "SMEMBERS cart", "apples pears plums");
    ask(d, 3, AP, "SMEMBERS cart", "apples pears plums");
    printf("Of two values for one thing the later one counts, and the other is on record:\n");
    ask(d, 1, AP, "GET address", "Rome");
    ask(d, 1, AP, "CONFLICTS address", "");
    d->surprises += strstr(d->clients[0][AP].replies[0], "Oslo") == NULL;
}

/* ---- a failover ---- */

/* The leader is cut off, and gets one more write, to which it answers `wanted`. */
static void tell_failover(struct demo *d, unsigned table, const char *wanted)
{
    char node[32];
    uint64_t leader = 0;
    ask(d, 1, table, "SET balance 100", "OK");
    if (!bytes_to_u64(bytes_str(field(d->clients[0][table].replies[1], " node ", node)), &leader) || leader == 0 ||
        leader > NODES) {
        d->surprises++;
        return;
    }
    world_run(d->w, NS_PER_S);
    ask(d, (unsigned)leader, table, "GET balance", "100"); /* TABLE USE would fail after the cut */
    printf("The leader, node %u, is cut off. It does not know that yet:\n", (unsigned)leader);
    cut(d, (unsigned)leader);
    ask(d, (unsigned)leader, table, "SET balance 70", wanted);
    world_run(d->w, 20 * NS_PER_S);
    printf("The others have elected a leader:\n");
    ask(d, (unsigned)leader % NODES + 1, table, "GET balance", "100");
    net_heal_all(d->w);
    settle(d);
    printf("The network is whole again, and the old leader follows:\n");
    ask(d, (unsigned)leader, table, "GET balance", "100");
}

static void tell_async(struct demo *d)
{
    console_ask(&d->clients[0][0], "TABLE CREATE async REPLICATION primary:async", 1);
    console_ask(&d->clients[0][0], "TABLE CREATE raft", 1);
    settle(d);
    printf("With replication primary:async, the leader acknowledges a write that only it has.\n\n");
    tell_failover(d, 0, "OK");
    printf("\nAn acknowledged write is lost. With replication raft, the same write is never acknowledged.\n\n");
    tell_failover(d, 1, "UN");
}

/* ---- far from each other ---- */

/* Sends each of these clients a write at the same moment. In ms: until all are answered. */
static double write_at_once(struct demo *d, struct console *const *clients, unsigned count)
{
    world_run(d->w, 100 * NS_PER_MS); /* all have heard of the one before */
    uint64_t began = world_now_ns(d->w);
    for (unsigned i = 0; i < count; i++) console_send(clients[i], "SET seat taken XX", 1);
    for (unsigned i = 0; i < count; i++) d->surprises += strcmp(console_wait(clients[i]), "OK") != 0;
    return (double)(world_now_ns(d->w) - began) / 1e6;
}

static void show_mean(double sum_ms)
{
    printf(" %4.0f ms = %.1f round trips |", sum_ms / WRITES, sum_ms / WRITES / (2 * WAY_MS));
}

static void tell_distance(struct demo *d)
{
    static const char *const conflicts[] = {"paxos:classic", "paxos", "paxos:fast"};
    char command[100];
    printf(
        "Three nodes, and %d ms from each to the others: a round trip is %d ms. A conditional write, SET seat taken XX, in tables whose\n"
        "replicas agree on each write (replication multi). The mean of %d:\n\n"
        "| conflicts | the same node again | another node each time | two nodes at once, until both are answered |\n"
        "| --- | --- | --- | --- |\n",
        WAY_MS, 2 * WAY_MS, WRITES);
    for (unsigned t = 0; t < TABLES; t++) {
        snprintf(command, sizeof command, "TABLE CREATE %s REPLICATION multi CONFLICTS %s", d->tables[t], conflicts[t]);
        console_ask(&d->clients[0][t], command, 1);
    }
    settle(d);
    for (unsigned i = 0; i < NODES; i++)
        for (unsigned k = 0; k < NODES; k++)
            if (i != k) net_slow(d->cluster->servers[i].machine, d->cluster->servers[k].machine, WAY_MS * NS_PER_MS, 0);
    world_run(d->w, 5 * NS_PER_S);
    for (unsigned t = 0; t < TABLES; t++) {
        struct console *all[NODES];
        double again = 0, turns = 0, at_once = 0;
        snprintf(command, sizeof command, "TABLE USE %s\r\nSET seat free", d->tables[t]);
        for (unsigned i = 0; i < NODES; i++) console_ask(all[i] = &d->clients[i][t], command, 2);
        write_at_once(d, all, 1);
        for (unsigned i = 0; i < WRITES; i++) again += write_at_once(d, all, 1);
        for (unsigned i = 1; i <= WRITES; i++) turns += write_at_once(d, &all[i % NODES], 1);
        for (unsigned i = 0; i < WRITES; i++) at_once += write_at_once(d, all, 2);
        printf("| `%s` |", conflicts[t]);
        show_mean(again);
        show_mean(turns);
        show_mean(at_once);
        printf("\n");
    }
}

static void tell_cap(struct demo *d)
{
    tell_before(d);
    tell_cut(d);
    tell_after(d);
}

static int tell_regions(void)
{
    printf(
        "Nine nodes in three regions. Round trips: eu to uk 30 ms, uk to us 60 ms, eu to us 80 ms. Counters at home in eu\n"
        "are read and incremented through each node there, SQL at READ COMMITTED. The slowest, in simulated time:\n\n");
    return distances_check(1, stdout) != 0;
}

int demo_main(int argc, char **argv)
{
    static const struct {
        const char *name, *tables[TABLES];
        void (*tell)(struct demo *d);
    } demos[] = {{"cap", {"cp", "stale", "ap"}, tell_cap},
                 {"async", {"async", "raft", "unused"}, tell_async},
                 {"distance", {"classic", "stable", "fast"}, tell_distance}};
    static struct demo d; /* what nodes write into is nobody's heap */
    size_t which = 0;
    if (argc == 2 && strcmp(argv[1], "regions") == 0) return tell_regions();
    while (argc == 2 && which < ARRAY_COUNT(demos) && strcmp(argv[1], demos[which].name) != 0) which++;
    if (argc != 2 || which == ARRAY_COUNT(demos)) {
        fprintf(
            stderr,
            "cairn demo: there are four: cairn demo cap, cairn demo async, cairn demo distance, cairn demo regions\n");
        return 2;
    }
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = 1};
    d = (struct demo){.w = world_new(1), .tables = demos[which].tables};
    d.cluster = sim_cluster_new(d.w, &options);
    for (unsigned i = 0; i < NODES; i++) {
        for (unsigned t = 0; t < TABLES; t++) {
            char host[16];
            const char *table = demos[which].tables[t];
            snprintf(host, sizeof host, "%s%u", table, i + 1);
            console_init(&d.clients[i][t], d.w, host, sim_cluster_addresses(d.cluster)[i]);
        }
    }
    settle(&d);
    demos[which].tell(&d);
    sim_cluster_free(d.cluster);
    world_free(d.w);
    if (d.surprises != 0) fprintf(stderr, "cairn demo: %u answers are not as they should be\n", d.surprises);
    return d.surprises != 0;
}

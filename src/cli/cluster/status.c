/* status.c - cairn status: a cluster as its nodes see it, for people.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One node is asked for the cluster, then every node for itself: who leads a partition knows best how far its followers
 * are. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/units.h"
#include "cli/backup/backup_schedule.h"
#include "cli/backup/standby.h"
#include "cli/cluster/settings.h"
#include "cli/cluster/status.h"
#include "cli/cluster/status_alerts.h"
#include "cli/cluster/status_growth.h"
#include "cli/cluster/status_names.h"
#include "cli/cluster/status_regions.h"
#include "cli/cluster/upgrade.h"
#include "cli/escape.h"
#include "cli/files/status_files.h"
#include "env/real.h"
#include "model/catalog/catalog_loss.h"
#include "node/settings.h"
#include "wire/http/http.h"
#include "wire/port.h"

#define ANSWER_MAX       (64u << 20)
#define ASK_NS           (3 * NS_PER_S)
#define PARTITIONS_SHOWN 32 /* of more, only those with something to say */
#define EXIT_WARNINGS    3
#define STUCK_MS         10000
#define SAME_MAX         3 /* partitions with the same problem are named; of more, how many they are */

static struct {
    const char *address;
    bool json, all, check;
    uint64_t hot_percent;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"json", CLI_FLAG, &options.json, NULL, "prints that node's own status as JSON", 0, 0},
    {"check", CLI_FLAG, &options.check, NULL,
     "exits with 1 if there are problems, and with 3 if there are only warnings", 0, 0},
    {"all", CLI_FLAG, &options.all, NULL, "lists every partition, even if there are more than 32", 0, 0},
    {"hot-key", CLI_NUMBER, &options.hot_percent, "PERCENT",
     "share of a busy node's load above which one key is reported as a problem [25]", 1, 100},
};
void status_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

/* ---- asking ---- */

/* Returns false, and says why, if the page comes from another process than the member that was asked. */
static bool is_from_member(struct asked *a)
{
    const char *cluster = text(a->status, "cluster");
    uint64_t node = num(a->status, "node");
    if (!json_is_integer(json_object_get(a->status, "node"))) return !a->removed;
    if (node == a->id && (cluster[0] == 0 || strcmp(cluster, text(a->cluster->seen, "cluster")) == 0)) return true;
    if (node == 0) snprintf(a->why_not, sizeof a->why_not, "a node that is in no cluster yet is at its address");
    else snprintf(a->why_not, sizeof a->why_not, "node %" PRIu64 " of cluster %.8s is at its address", node, cluster);
    return false;
}

static void on_status(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct asked *a = ctx;
    a->status = cli_page(body);
    bool is_full = status == 503 && bytes_equal(body, BYTES_LIT(PORT_HTTP_FULL_TEXT "\n"));
    if (status != 200) {
        const char *why = why_not != NULL ? why_not : is_full ? PORT_HTTP_FULL_TEXT : text(a->status, "error");
        if (why[0] != 0) snprintf(a->why_not, sizeof a->why_not, "%s", why);
        else snprintf(a->why_not, sizeof a->why_not, "HTTP status %d", status);
    }
    if (status != 200 || !is_from_member(a)) {
        json_decref(a->status);
        a->status = NULL;
    }
    /* If the cluster itself has lost the member, the process that refuses at its address is a stranger. */
    const json_t *member = find(json_object_get(a->cluster->seen, "nodes"), "id", a->id);
    bool turned_away = a->refused || is_full || status / 100 == 4;
    a->refused = turned_away && !a->removed && strcmp(text(member, "state"), "down") != 0;
    if (a->removed) a->why_not[0] = 0;
    if (--a->cluster->missing == 0) env_real_loop_stop(a->cluster->loop);
}

static bool is_removed(const json_t *node) { return strcmp(text(node, "state"), "removed") == 0; }

void ask_all(struct cluster *c, const char *path)
{
    json_t *nodes = json_object_get(c->seen, "nodes"), *n;
    size_t i;
    struct env *env = env_real_new();
    c->loop = env_real_loop_new(env);
    c->nodes = mem_zalloc((json_array_size(nodes) + 1) * sizeof *c->nodes);
    json_array_foreach(nodes, i, n)
    {
        struct asked *a = &c->nodes[c->count++];
        *a = (struct asked){.cluster = c, .id = num(n, "id"), .removed = is_removed(n)};
        if (a->removed && num(n, "copies") == 0) continue;
        if (a->id == num(c->seen, "node") && strcmp(path, STATUS_PATH) == 0) {
            a->status = json_incref(c->seen);
            continue;
        }
        c->missing++;
        http_call_start(c->loop, &(struct http_call_options){text(n, "address"), "GET", path, .answer_max = ANSWER_MAX,
                                                             .timeout_ns = ASK_NS, .done = on_status, .ctx = a,
                                                             .out_tls_failed = &a->refused});
    }
    if (c->missing != 0) env_real_loop_run(c->loop);
    env_real_loop_free(c->loop);
    env_real_free(env);
}

int report_refusals(const struct cluster *c)
{
    for (const struct asked *a = c->nodes; a < c->nodes + c->count; a++) {
        if (!a->refused) continue;
        cli_error("node %" PRIu64 " is running, but this command can't ask it at %s: %s", a->id,
                  text(find(json_object_get(c->seen, "nodes"), "id", a->id), "address"), a->why_not);
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

const char *why_missing(const struct asked *a)
{
    return a->refused ? "is running, but can't be asked" : "does not answer";
}

void free_cluster(struct cluster *c)
{
    for (size_t i = 0; i < c->count; i++) json_decref(c->nodes[i].status);
    mem_free(c->nodes);
    json_decref(c->seen);
}

static int fetch(const char *address, struct buf *out)
{
    struct error err = {0};
    int status = cli_http(address, "GET", STATUS_PATH, (struct bytes){0}, ASK_NS, out, &err);
    if (status == 200) return EXIT_OK;
    cli_refusal(address, status, buf_view(out), &err);
    return EXIT_FAILED;
}

int load_cluster(const char *address, struct cluster *c)
{
    struct buf body = {0};
    int code = fetch(address, &body);
    if (code == EXIT_OK) {
        c->seen = cli_page(buf_view(&body));
        if (!json_is_array(json_object_get(c->seen, "nodes"))) {
            cli_error("what %s answers is no status of Cairn: does something else listen there?", address);
            json_decref(c->seen);
            c->seen = NULL;
            code = EXIT_FAILED;
        }
    }
    buf_deinit(&body);
    return code;
}

#define LEADER_PATIENCE_S 3
#define LEADER_WAIT_NS    (200 * NS_PER_MS)

json_t *ask_leader(const char *first, const char *method, const char *path)
{
    char address[300];
    snprintf(address, sizeof address, "%s", first);
    time_t until = time(NULL) + LEADER_PATIENCE_S;
    for (int hops = 0; hops < 4;) {
        struct buf body = {0};
        struct error err = {0};
        int status = cli_http(address, method, path, (struct bytes){0}, 10 * NS_PER_S, &body, &err);
        json_t *answer = cli_page(buf_view(&body));
        bool answered = status == 200 && answer != NULL;
        bool waits = status == 503 && time(NULL) < until; /* nothing was done: mostly a leader is just changing */
        char next[300] = "";
        if (status == 307) snprintf(next, sizeof next, "%s", text(answer, "address"));
        if (!answered && !waits && next[0] == 0) cli_refusal(address, status, buf_view(&body), &err);
        buf_deinit(&body);
        if (answered) return answer;
        json_decref(answer);
        if (waits) {
            nanosleep(&(struct timespec){.tv_nsec = LEADER_WAIT_NS}, NULL);
            continue;
        }
        hops++;
        if (next[0] == 0) return NULL;
        memcpy(address, next, sizeof address);
    }
    cli_error("the leader changes all the time: ask again in a few seconds");
    return NULL;
}

/* ---- printing ---- */

static void print_uptime(uint64_t ms, char out[32])
{
    uint64_t s = ms / 1000;
    if (s >= 86400) snprintf(out, 32, "%" PRIu64 "d %" PRIu64 "h", s / 86400, s % 86400 / 3600);
    else if (s >= 3600) snprintf(out, 32, "%" PRIu64 "h %" PRIu64 "m", s / 3600, s % 3600 / 60);
    else if (s >= 60) snprintf(out, 32, "%" PRIu64 "m %" PRIu64 "s", s / 60, s % 60);
    else snprintf(out, 32, "%" PRIu64 ".%" PRIu64 "s", s, ms % 1000 / 100);
}

static const struct asked *asked_of(const struct cluster *c, uint64_t node_id)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].id == node_id) return &c->nodes[i];
    return NULL;
}

/* How a node does: by the word of the one where meta leads, as plans follow from that; else of the one that was asked. */
static const json_t *health_of(const struct cluster *c, uint64_t node_id)
{
    const json_t *by = c->seen;
    for (size_t i = 0; i < c->count; i++)
        if (json_is_true(json_object_get(c->nodes[i].status, "meta_leads"))) by = c->nodes[i].status;
    return find(json_object_get(by, "nodes"), "id", node_id);
}

static bool is_replaced(const struct cluster *c, const struct asked *a)
{
    return a->status == NULL && json_is_true(json_object_get(health_of(c, a->id), "replaced"));
}

/* "eu/a", with what is known of the two. */
static const char *site_text(const json_t *n, char out[80])
{
    const char *zone = text(n, "zone"), *region = text(n, "region");
    snprintf(out, 80, "%s%s%s", region, region[0] != 0 && zone[0] != 0 ? "/" : "", zone);
    return out[0] != 0 ? out : "-";
}

void print_nodes(const struct cluster *c)
{
    json_t *nodes = json_object_get(c->seen, "nodes"), *n, *shard;
    size_t i, k;
    printf("  %4s  %-22s %-9s %-8s %-10s %8s %-8s %-9s %7s %8s %7s %9s %10s %9s\n", "node", "address", "state",
           "in state", "zone", "capacity", "version", "uptime", "clients", "replicas", "leaders", "data", "share held",
           "memory");
    json_array_foreach(nodes, i, n)
    {
        const struct asked *a = asked_of(c, num(n, "id"));
        const json_t *s = a->status, *shards = json_object_get(s, "shards");
        const json_t *health = health_of(c, a->id);
        char since[32] = "-", up[32] = "-", memory[32] = "-", site[80], data[32] = "-", part[16] = "-";
        uint64_t clients = 0, leads = 0;
        const char *state = text(health, "state");
        if (json_is_integer(json_object_get(health, "since_ms"))) print_uptime(num(health, "since_ms"), since);
        if (is_replaced(c, a)) state = "replaced";
        else if (s == NULL && !a->refused && strcmp(state, "up") == 0) state = "no answer";
        else if (strcmp(state, "up") == 0 && json_is_true(json_object_get(n, "draining"))) state = "draining";
        else if (s != NULL && !json_is_true(json_object_get(json_object_get(s, "health"), "ready")))
            state = "not ready";
        json_array_foreach(shards, k, shard) clients += num(shard, "clients");
        const json_t *store, *stores = json_object_get(s, "stores");
        json_array_foreach(stores, k, store) leads += num(store, "leaders");
        if (s != NULL) print_uptime(num(s, "uptime_ms"), up);
        if (s != NULL) cli_bytes(num(s, "memory_bytes"), memory);
        if (json_is_integer(json_object_get(health, "data_bytes"))) cli_bytes(num(health, "data_bytes"), data);
        if (json_is_integer(json_object_get(health, "use_permille")))
            snprintf(part, sizeof part, "%" PRIu64 " %%", (num(health, "use_permille") + 5) / 10);
        printf("  %4" PRIu64 "  %-22s %-9s %-8s %-10s %8" PRIu64 " %-8s %-9s %7" PRIu64 " %8" PRIu64 " %7" PRIu64
               " %9s %10s %9s\n",
               a->id, text(n, "address"), state, since, site_text(n, site), num(n, "capacity"),
               s != NULL ? text(s, "version") : "-", up, clients, num(n, "copies"), leads, data, part, memory);
    }
}

void forget_copies(struct cluster *c)
{
    map_deinit(&c->listed);
    map_deinit(&c->leaders);
}

void index_copies(struct cluster *c)
{
    size_t k;
    json_t *r;
    for (size_t i = 0; i < c->count; i++) json_array_foreach(json_object_get(c->nodes[i].status, "replicas"), k, r)
        {
            const json_t *other = map_get(&c->leaders, num(r, "partition")); /* a deposed one may not know it yet */
            map_set(&c->listed, num(r, "replica"), r);
            if (strcmp(text(r, "role"), "leader") == 0 && (other == NULL || num(r, "term") > num(other, "term")))
                map_set(&c->leaders, num(r, "partition"), r);
        }
}

static const json_t *leading(const struct cluster *c, uint64_t partition) { return map_get(&c->leaders, partition); }

static bool omits_replicas(const struct asked *a)
{
    return a != NULL && (a->refused || num(a->status, "replicas_omitted") != 0);
}

/* A node lists only so many of its copies, or none if it refuses: for the others, the word of the node that was asked first counts. */
static bool is_led(const struct cluster *c, const json_t *p)
{
    const json_t *said = find(json_object_get(p, "replicas"), "node", num(p, "leader_node"));
    return leading(c, num(p, "id")) != NULL ||
           (omits_replicas(asked_of(c, num(p, "leader_node"))) && map_get(&c->listed, num(said, "replica")) == NULL);
}

static void print_copies(const json_t *partition, const json_t *lead, uint64_t leader_node)
{
    json_t *r;
    size_t i;
    json_array_foreach(json_object_get(partition, "replicas"), i, r)
    {
        const json_t *f = find(json_object_get(lead, "followers"), "replica", num(r, "replica"));
        const char *role = text(f != NULL ? f : r, "role");
        printf("%s%" PRIu64, i == 0 ? "  " : ", ", num(r, "node"));
        if (num(r, "node") == leader_node && f == NULL) { /* else it is on another store of the leader's node */
            printf("*");
            continue;
        }
        if (strcmp(role, "voter") != 0) printf(" %s", role);
        if (json_is_false(json_object_get(f, "in_sync"))) printf(" not in sync");
        if (json_is_true(json_object_get(f, "snapshotting"))) printf(" +snapshot");
        else if (json_is_integer(json_object_get(f, "lag"))) printf(" +%" PRIu64, num(f, "lag"));
        else printf(" +?");
    }
    printf("\n");
}

/* Which node has the copy that leads; 0: none does. */
static uint64_t leader_of(const struct cluster *c, const json_t *lead)
{
    for (size_t k = 0; lead != NULL && k < c->count; k++) {
        size_t at;
        json_t *r;
        json_array_foreach(json_object_get(c->nodes[k].status, "replicas"), at, r) if (r == lead) return c->nodes[k].id;
    }
    return 0;
}

int interval_text(const json_t *p, char out[INTERVAL_TEXT_MAX])
{
    const json_t *set = json_object_get(p, "replica_set"), *has = set != NULL ? set : p;
    if (num(p, "table") == 0) return snprintf(out, INTERVAL_TEXT_MAX, "-");
    if (json_object_get(p, "from") == NULL)
        return snprintf(out, INTERVAL_TEXT_MAX, "%" PRIu64 "-%" PRIu64, num(has, "slot_first"), num(has, "slot_last"));
    return snprintf(out, INTERVAL_TEXT_MAX, "%.24s–%.24s", text(p, "from"), text(p, "to")) - (int)strlen("–") + 1;
}

static void print_partition(const struct cluster *c, const json_t *p, const json_t *lead)
{
    const json_t *t = find(json_object_get(c->seen, "tables"), "id", num(p, "table"));
    char slots[INTERVAL_TEXT_MAX], keys[32] = "?";
    bool meta = num(p, "table") == 0;
    interval_text(p, slots);
    if (lead != NULL) cli_thousands(num(lead, "keys"), keys);
    printf("  %9" PRIu64 "  %-8s %-13s %12s %6" PRIu64 " %10" PRIu64, num(p, "id"), meta ? "meta" : text(t, "name"),
           slots, meta ? "-" : keys, num(lead, "term"), num(lead, "commit"));
    print_copies(p, lead, leader_of(c, lead));
    const json_t *split = json_object_get(p, "split"), *merge = json_object_get(p, "merge");
    if (merge != NULL && json_is_true(json_object_get(merge, "takes")))
        printf("  %9s  %s partition %" PRIu64 "%s\n", "",
               json_is_true(json_object_get(merge, "withdrawn")) ? "was to merge with" : "is merging with",
               num(merge, "partition"),
               json_is_true(json_object_get(merge, "begun")) ? "" : ", once their replicas are on the same nodes");
    if (split == NULL) return;
    char at[32];
    snprintf(at, sizeof at, "slot %" PRIu64, num(split, "slot"));
    printf("  %9s  %s at %s, into partition %" PRIu64 "\n", "",
           json_is_true(json_object_get(split, "withdrawn")) ? "was to be split" : "is being split",
           json_object_get(split, "at") != NULL ? text(split, "at") : at, num(split, "partition"));
}

/* By table, as the catalog has them. Of many, only those that nobody leads, or that lack copies. */
static void print_partitions(const struct cluster *c)
{
    json_t *partitions = json_object_get(c->seen, "partitions"), *p;
    size_t i, hidden = 0;
    bool all = options.all || json_array_size(partitions) <= PARTITIONS_SHOWN;
    printf("\n  %9s  %-8s %-13s %12s %6s %10s  %s\n", "partition", "table", "slots", "keys", "term", "committed",
           "replicas by node (* is the leader, +N entries behind)");
    json_array_foreach(partitions, i, p)
    {
        const json_t *lead = leading(c, num(p, "id"));
        if (all || num(p, "table") == 0 || !is_led(c, p) || num(p, "voters") < num(p, "voters_wanted") ||
            json_object_get(p, "split") != NULL || json_object_get(p, "merge") != NULL)
            print_partition(c, p, lead);
        else hidden++;
    }
    if (hidden != 0) printf("   (%zu more, with a leader and all replicas: --all shows them)\n", hidden);
}

bool has_parts(const json_t *table)
{
    const char *how = text(table, "partitioning");
    return strncmp(how, "round-robin", 11) == 0 || strncmp(how, "salted-", 7) == 0;
}

/* Ends the line of a table that has the parts of a salted key. False: it is another table. */
static bool print_salted_key(const json_t *tables, const json_t *parts)
{
    const json_t *of = find(tables, "id", num(parts, "parts-of"));
    const json_t *salted = find(json_object_get(of, "salted"), "table", num(parts, "id"));
    if (salted == NULL) return false;
    char *key = json_dumps(json_object_get(salted, "key"), JSON_ENCODE_ANY); /* nothing in it reaches the terminal */
    printf("%8" PRIu64 " parts of %s\n", num(salted, "parts"), key);
    free(key);
    return true;
}

static bool has_goal(const struct cluster *c, const json_t *table)
{
    const json_t *goals = json_object_get(c->seen, "goals");
    for (size_t i = 0; i < json_array_size(goals); i++)
        if (strcmp(text(json_array_get(goals, i), "table"), text(table, "name")) == 0) return true;
    return false;
}

/* A survival goal overrides the table's own number of replicas, perhaps for some of its keys only. */
static const char *replicas_text(const struct cluster *c, const json_t *table, char out[48])
{
    const json_t *partitions = has_goal(c, table) ? json_object_get(c->seen, "partitions") : NULL;
    uint64_t least = UINT64_MAX, most = 0;
    if (json_is_string(json_object_get(table, "replicas"))) return "all";
    for (size_t i = 0; i < json_array_size(partitions); i++) {
        const json_t *p = json_array_get(partitions, i);
        if (num(p, "table") != num(table, "id")) continue;
        least = MIN(least, num(p, "voters_wanted"));
        most = MAX(most, num(p, "voters_wanted"));
    }
    if (least < most) snprintf(out, 48, "%" PRIu64 "-%" PRIu64, least, most);
    else snprintf(out, 48, "%" PRIu64, most != 0 ? most : num(table, "replicas"));
    return out;
}

static void print_tables(const struct cluster *c)
{
    json_t *tables = json_object_get(c->seen, "tables"), *partitions = json_object_get(c->seen, "partitions"), *t, *p;
    size_t i, k;
    int width = (int)strlen("partitioning");
    json_array_foreach(tables, i, t) width = MAX(width, (int)strlen(text(t, "partitioning")));
    printf("\n  %-20s %5s  %-*s %10s %8s %11s %14s\n", "table", "db", width, "partitioning", "partitions", "replicas",
           "with leader", "keys");
    json_array_foreach(tables, i, t)
    {
        uint64_t count = 0, led = 0, keys = 0, keys_before = 0, led_before = 0;
        bool untold = false;
        char name[80], db[16], replicas[48], number[32], text_of_keys[40];
        json_array_foreach(partitions, k, p)
        {
            if (num(p, "table") != num(t, "id")) continue;
            const json_t *lead = leading(c, num(p, "id"));
            const json_t *set = json_object_get(p, "replica_set"); /* counts as one, by its fullest replica */
            if (set == NULL || num(set, "number") == count) {
                count++;
                keys_before = keys;
                led_before = led;
            }
            if (is_led(c, p)) led = led_before + 1;
            untold = untold || (lead == NULL && is_led(c, p));
            keys = MAX(keys, keys_before + num(lead, "keys"));
        }
        /* Nobody who answers knows how many there are in a partition without a leader. */
        snprintf(text_of_keys, sizeof text_of_keys, "%s%s%s",
                 led == 0 && count != 0 ? "?" : cli_thousands(keys, number),
                 untold || (led != 0 && led != count) ? "+" : "", has_parts(t) ? " parts" : "");
        const char *which = json_object_get(t, "parts-of") != NULL       ? " (salted key)"
                            : json_object_get(t, "successor-of") == NULL ? ""
                            : json_is_true(json_object_get(t, "former")) ? " (former)"
                                                                         : " (new)";
        snprintf(name, sizeof name, "%s%s", text(t, "name"), which);
        snprintf(db, sizeof db, "%" PRIu64, num(t, "db"));
        printf("  %-20s %5s  %-*s %10" PRIu64 " %8s %11" PRIu64 " ", name,
               json_is_string(json_object_get(t, "db")) ? "-" : db, width, text(t, "partitioning"), count,
               replicas_text(c, t, replicas), led);
        if (!print_salted_key(tables, t))
            printf("%14s%s%s\n", text_of_keys, text(t, "title")[0] != 0 ? "  " : "", text(t, "title"));
    }
}

static size_t problem(size_t n)
{
    printf("%s  - ", n == 0 ? "\nProblems\n" : "");
    return n + 1;
}

static size_t and_more(size_t n, uint64_t count, const char *what)
{
    if (count <= SAME_MAX) return n;
    n = problem(n);
    printf("%" PRIu64 " more %s\n", count - SAME_MAX, what);
    return n;
}

static size_t print_stranded(const json_t *partitions, size_t n)
{
    uint64_t count = 0;
    for (size_t i = 0; i < json_array_size(partitions); i++) {
        const json_t *p = json_array_get(partitions, i);
        uint64_t node = num(json_object_get(p, "replica_set"), "stranded_on");
        if (node == 0 || ++count > SAME_MAX) continue;
        n = problem(n);
        printf("partition %" PRIu64 " keeps its tombstones for a stranded replica: start node %" PRIu64
               ", or decommission it\n",
               num(p, "id"), node);
    }
    return and_more(n, count, "partitions have a stranded replica");
}

static size_t print_hot_key(const struct asked *a, size_t n)
{
    char key[64];
    const json_t *load = json_object_get(a->status, "load"), *hot = json_object_get(load, "hottest_key");
    if (num(load, "load_per_s") < BUSY_LOAD || num(hot, "permille") <= options.hot_percent * 10 ||
        hot_key_is_spread(a->cluster, hot))
        return n;
    struct buf advice = {0};
    if (hot_key_copies(a->cluster, hot) != 0)
        buf_printf(&advice, "Reads from its other replicas would help: cairn hot says how");
    else if (!hot_key_salt(a->cluster, hot, &advice)) buf_printf(&advice, "cairn hot says what helps");
    else buf_printf(&advice, " would spread a counter, a set or a stream");
    n = problem(n);
    printf("one key takes %" PRIu64 " %% of what node %" PRIu64 " is asked for: %s. %.*s\n", num(hot, "permille") / 10,
           a->id, hot_key_text(hot, 40, key), (int)advice.n, (const char *)advice.p);
    buf_deinit(&advice);
    return n;
}

/* What the others say of it. */
static size_t print_health(const struct cluster *c, uint64_t node_id, size_t n)
{
    const json_t *health = health_of(c, node_id);
    const char *state = text(health, "state"), *reason = text(health, "reason");
    if (reason[0] == 0) return n;
    n = problem(n);
    if (strcmp(state, "up") == 0) printf("node %" PRIu64 ": %s\n", node_id, reason);
    else printf("node %" PRIu64 " is %s: %s\n", node_id, state, reason);
    return n;
}

static size_t print_replaced(const struct cluster *c, const struct asked *a, size_t n)
{
    n = problem(n);
    printf("an empty node has taken the address of node %" PRIu64 ", which has %" PRIu64
           " replicas left, and is retired once nothing "
           "depends on its disk. If that is only not mounted, mount it and restart the node\n",
           a->id, num(find(json_object_get(c->seen, "nodes"), "id", a->id), "copies"));
    return n;
}

/* What people asked for that keeps the copies of a leaving node where they are. */
static size_t print_kept(const struct cluster *c, uint64_t node_id, size_t n)
{
    uint64_t held = 0;
    size_t i;
    json_t *p;
    if (json_is_true(json_object_get(c->seen, "moves_paused"))) {
        n = problem(n);
        printf("node %" PRIu64 " keeps its replicas while all moves are paused: cairn moves resume\n", node_id);
    }
    json_array_foreach(json_object_get(c->seen, "partitions"), i, p)
    {
        if (!json_is_true(json_object_get(p, "held")) ||
            find(json_object_get(p, "replicas"), "node", node_id) == NULL || ++held > SAME_MAX)
            continue;
        n = problem(n);
        printf("node %" PRIu64 " keeps its replica of partition %" PRIu64
               " while that is held: cairn moves resume %" PRIu64 "\n",
               node_id, num(p, "id"), num(p, "id"));
    }
    return and_more(n, held, "of its partitions are held: cairn moves lists them");
}

/* Until its partitions have left it behind, a removed node counts toward their majorities. */
static size_t print_leaving(const struct cluster *c, size_t n)
{
    json_t *node;
    size_t i;
    json_array_foreach(json_object_get(c->seen, "nodes"), i, node)
    {
        if (num(node, "copies") == 0) continue;
        if (is_removed(node)) {
            n = problem(n);
            printf("node %" PRIu64 " is removed, but still a member of %" PRIu64 " partitions\n", num(node, "id"),
                   num(node, "copies"));
        }
        if (is_removed(node) || json_is_true(json_object_get(node, "draining"))) n = print_kept(c, num(node, "id"), n);
    }
    return n;
}

static size_t print_missed_goals(const struct cluster *c, size_t n)
{
    uint64_t count = 0;
    json_t *goal;
    size_t i;
    json_array_foreach(json_object_get(c->seen, "goals"), i, goal)
    {
        if (text(goal, "reason")[0] == 0 || ++count > SAME_MAX) continue;
        n = problem(n);
        printf("the goal of table '%s' is %s: %s\n", text(goal, "table"), text(goal, "state"), text(goal, "reason"));
    }
    return and_more(n, count, "goals are at risk or unmet");
}

static size_t print_table_problems(const struct cluster *c, size_t n)
{
    json_t *t;
    size_t i;
    n = print_missed_goals(c, n);
    json_array_foreach(json_object_get(c->seen, "tables"), i, t)
    {
        const char *limit = text(t, "full");
        if (text(t, "waits")[0] != 0) {
            n = problem(n);
            printf("table '%s' is being repartitioned: %s\n", text(t, "name"), text(t, "waits"));
        }
        if (limit[0] == 0) continue;
        n = problem(n);
        printf("table '%s' is full, and refuses writes that add to it: it has reached its %s\n", text(t, "name"),
               limit);
    }
    return n;
}

/* Of the last day: acknowledged writes of asynchronous tables that a failover took back, or may have. */
static size_t print_losses(const struct cluster *c, size_t n)
{
    size_t i;
    json_t *l;
    json_array_foreach(json_object_get(c->seen, "losses"), i, l)
    {
        char when[32] = "";
        struct tm tm;
        time_t at = (time_t)(num(l, "at_ms") / 1000);
        if (at + (time_t)(CATALOG_LOSS_RECENT_MS / 1000) < time(NULL) || gmtime_r(&at, &tm) == NULL) continue;
        strftime(when, sizeof when, "%F %T", &tm);
        n = problem(n);
        if (json_object_get(l, "to_at_least") != NULL) {
            printf("partition %" PRIu64 ": entries %" PRIu64 " to at least %" PRIu64
                   " were lost with their leader, %s UTC\n",
                   num(l, "partition"), num(l, "from"), num(l, "to_at_least"), when);
            continue;
        }
        if (json_object_get(l, "to") == NULL) {
            printf("partition %" PRIu64 ": entries from %" PRIu64 " on may have been lost with their leader, %s UTC\n",
                   num(l, "partition"), num(l, "from"), when);
            continue;
        }
        printf("partition %" PRIu64 ": %sentries %" PRIu64 " to %" PRIu64 " were lost with their leader, %s UTC\n",
               num(l, "partition"), json_is_true(json_object_get(l, "exact")) ? "" : "about ", num(l, "from"),
               num(l, "to"), when);
    }
    return n;
}

/* What becomes of a partition without a leader. Only the last needs people. */
enum prospect { ELECTS, TAKES_OVER, OTHERS_SERVE, NO_MAJORITY, PROSPECTS };

struct turnout {
    size_t voters, live;
};

static void count_voter(const struct cluster *c, uint64_t partition, uint64_t node_id, struct turnout *q)
{
    const struct asked *a = asked_of(c, node_id);
    q->voters++;
    if (a == NULL || (a->status == NULL && !a->refused)) return;
    const json_t *r = find(json_object_get(a->status, "replicas"), "partition", partition);
    q->live += !json_is_true(json_object_get(r, "barred")) && !json_is_string(json_object_get(r, "damaged"));
}

static void count_wanted(const struct cluster *c, const json_t *p, struct turnout *q)
{
    size_t i;
    json_t *r;
    json_array_foreach(json_object_get(p, "replicas"), i, r)
    {
        if (strcmp(text(r, "role"), "voter") == 0) count_voter(c, num(p, "id"), num(r, "node"), q);
    }
}

/* Of a multi table, where each replica is a partition: the whole set. */
static struct turnout turnout_of_set(const struct cluster *c, const json_t *p)
{
    struct turnout q = {0};
    size_t i;
    json_t *o;
    json_array_foreach(json_object_get(c->seen, "partitions"), i, o)
    {
        if (num(o, "table") == num(p, "table") &&
            num(json_object_get(o, "replica_set"), "number") == num(json_object_get(p, "replica_set"), "number"))
            count_wanted(c, o, &q);
    }
    return q;
}

/* The catalog says who is to vote; who does is in the longest log. NULL: no replica that answers has a configuration. */
static const json_t *most_advanced(const struct cluster *c, uint64_t partition)
{
    const json_t *best = NULL;
    for (size_t i = 0; i < c->count; i++) {
        const json_t *r = find(json_object_get(c->nodes[i].status, "replicas"), "partition", partition);
        if (json_array_size(json_object_get(r, "voters")) == 0) continue;
        if (best == NULL || num(r, "last_term") > num(best, "last_term") ||
            (num(r, "last_term") == num(best, "last_term") && num(r, "last_index") > num(best, "last_index")))
            best = r;
    }
    return best;
}

static struct turnout turnout_of(const struct cluster *c, const json_t *replica, const char *voters)
{
    struct turnout q = {0};
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(replica, voters), i, node)
    {
        count_voter(c, num(replica, "partition"), (uint64_t)json_integer_value(node), &q);
    }
    return q;
}

static bool is_majority(struct turnout q) { return 2 * q.live > q.voters; }

static enum prospect prospect_of(const struct cluster *c, const json_t *p)
{
    const json_t *r = most_advanced(c, num(p, "id"));
    struct turnout in = turnout_of(c, r, "voters"), out = turnout_of(c, r, "voters_out");
    if (r == NULL) count_wanted(c, p, &in);
    if (is_majority(in) && (out.voters == 0 || is_majority(out))) return ELECTS;
    if (json_object_get(p, "replica_set") != NULL)
        return is_majority(turnout_of_set(c, p)) ? OTHERS_SERVE : NO_MAJORITY;
    /* docs/reference/tables.md, "Surviving without a majority" */
    const char *how = text(find(json_object_get(c->seen, "tables"), "id", num(p, "table")), "replication");
    bool alone = strstr(how, in.voters == 2 ? "primary:" : "primary:sync") == how;
    return alone && in.live != 0 ? TAKES_OVER : NO_MAJORITY;
}

static size_t print_leaderless(const struct cluster *c, size_t n)
{
    static const struct {
        const char *one, *more;
    } texts[PROSPECTS] = {
        [ELECTS] = {"is electing a leader: a majority of its voters answers", "partitions are electing a leader"},
        [TAKES_OVER] = {"has no leader: a replica that answers takes over, if it is in sync",
                        "partitions wait for a replica to take over"},
        [OTHERS_SERVE] = {"is a replica of a multi table that is away: the others of its set are a majority",
                          "replicas of multi tables are away"},
        [NO_MAJORITY] = {"has no leader and no majority among the nodes that answer: it takes no requests",
                         "partitions have no leader and no majority"}};
    uint64_t counts[PROSPECTS] = {0};
    size_t i;
    json_t *p;
    json_array_foreach(json_object_get(c->seen, "partitions"), i, p)
    {
        if (is_led(c, p)) continue;
        enum prospect is = prospect_of(c, p);
        if (++counts[is] > SAME_MAX) continue;
        n = problem(n);
        printf("partition %" PRIu64 " %s\n", num(p, "id"), texts[is].one);
    }
    for (i = 0; i < PROSPECTS; i++) n = and_more(n, counts[i], texts[i].more);
    if (counts[NO_MAJORITY] == 0) return n;
    n = problem(n);
    printf("for those without a majority, start the nodes that are down; if they are lost for good: cairn recover\n");
    return n;
}

/* Counts by node the voters that the leader's log can't bring up to date. Nodes list such partitions first. */
static void count_behind(const json_t *lead, struct map *behind)
{
    size_t i;
    json_t *f;
    json_array_foreach(json_object_get(lead, "followers"), i, f)
    {
        if (strcmp(text(f, "role"), "voter") != 0 || num(f, "match") + 1 >= num(lead, "first_index")) continue;
        map_set(behind, num(f, "node"), (void *)((uintptr_t)map_get(behind, num(f, "node")) + 1));
    }
}

/* A node that is back answers long before it has all its copies again. */
static size_t print_catching_up(const struct cluster *c, size_t n)
{
    struct map behind = {0};
    uint64_t id;
    void *lead;
    bool more = false;
    char number[32];
    for (size_t i = 0; map_each(&c->leaders, &i, &id, &lead);) count_behind(lead, &behind);
    for (size_t i = 0; i < c->count; i++) more = more || omits_replicas(&c->nodes[i]);
    for (const struct asked *a = c->nodes; a < c->nodes + c->count; a++) {
        uint64_t count = (uintptr_t)map_get(&behind, a->id);
        if (a->status == NULL || count == 0) continue;
        n = problem(n);
        printf("node %" PRIu64 " has yet to catch up on %s%s of its replicas: until then, stop no other node\n", a->id,
               more ? "at least " : "", cli_thousands(count, number));
    }
    map_deinit(&behind);
    return n;
}

/* Such a replica has a leader and its one voter, but counts in no quorum until it has been filled. */
static size_t print_joining(const struct cluster *c, size_t n)
{
    size_t i;
    json_t *p;
    uint64_t count = 0;
    char number[32];
    json_array_foreach(json_object_get(c->seen, "partitions"), i, p) count += json_is_true(json_object_get(p, "joins"));
    if (count == 0) return n;
    n = problem(n);
    printf("replicas of multi tables that have yet to be filled from the others: %s; until then, stop no node\n",
           cli_thousands(count, number));
    return n;
}

static size_t print_warnings(const struct asked *a, size_t n)
{
    size_t i;
    json_t *warning;
    json_array_foreach(json_object_get(json_object_get(a->status, "health"), "warnings"), i, warning)
    {
        n = problem(n);
        printf("node %" PRIu64 ": %s\n", a->id, json_is_string(warning) ? json_string_value(warning) : "?");
    }
    return n;
}

/* Replicas on nodes that answer, which take none of the entries that they lack. */
static size_t print_stuck(const struct cluster *c, size_t n)
{
    uint64_t partition, count = 0;
    void *lead;
    for (size_t i = 0; map_each(&c->leaders, &i, &partition, &lead);) {
        size_t k;
        json_t *f;
        json_array_foreach(json_object_get(lead, "followers"), k, f)
        {
            const struct asked *a = asked_of(c, num(f, "node"));
            if (num(f, "stalled_ms") < STUCK_MS || json_is_true(json_object_get(f, "snapshotting")) || a == NULL ||
                num(a->status, "uptime_ms") < STUCK_MS || ++count > SAME_MAX)
                continue;
            n = problem(n);
            printf("partition %" PRIu64 ": the replica on node %" PRIu64 " is stuck at entry %" PRIu64 " of %" PRIu64
                   "\n",
                   partition, a->id, num(f, "match"), num(lead, "last_index"));
        }
    }
    return and_more(n, count, "replicas are stuck");
}

static size_t print_problems(const struct cluster *c)
{
    json_t *p, *partitions = json_object_get(c->seen, "partitions"), *o;
    size_t i, k, n = print_leaving(c, print_losses(c, print_table_problems(c, 0)));
    if (c->count == 0) {
        n = problem(n);
        printf("this node is in no cluster yet: %s\n", text(json_object_get(c->seen, "health"), "reason"));
    }
    for (i = 0; i < c->count; i++) {
        const struct asked *a = &c->nodes[i];
        const json_t *health = json_object_get(a->status, "health");
        const char *state = text(health_of(c, a->id), "state");
        bool known_silent = strcmp(state, "down") == 0 || strcmp(state, "suspect") == 0;
        size_t before = n;
        if (is_replaced(c, a)) {
            n = print_replaced(c, a, n);
            continue;
        }
        n = print_health(c, a->id, n);
        if (a->status == NULL && a->why_not[0] != 0 && !(known_silent && n != before)) {
            n = problem(n);
            printf("node %" PRIu64 " %s: %s\n", a->id, why_missing(a), a->why_not);
        } else if (a->status != NULL && !json_is_true(json_object_get(health, "ready"))) {
            n = problem(n);
            printf("node %" PRIu64 " is not ready: %s\n", a->id, text(health, "reason"));
        }
        n = print_hot_key(a, print_warnings(a, n));
        json_array_foreach(json_object_get(a->status, "replicas"), k, o)
        {
            if (json_is_string(json_object_get(o, "damaged"))) {
                n = problem(n);
                printf(
                    "partition %" PRIu64 " on node %" PRIu64 ": %s. %s\n", num(o, "partition"), a->id,
                    text(o, "damaged"),
                    json_is_true(json_object_get(o, "others_have_keys"))
                        ? "Other replicas of its table have the keys: cairn recover has one take its place"
                    : json_is_true(json_object_get(o, "only_copy_damaged"))
                        ? "There is no other replica: put the file back as it was, or accept the loss (cairn serve --accept-loss)"
                        : "It waits for the other replicas");
            }
            if (!json_is_string(json_object_get(o, "stopped"))) continue;
            n = problem(n);
            printf("the replica of partition %" PRIu64 " on node %" PRIu64 " has stopped applying entries: %s\n",
                   num(o, "partition"), a->id, text(o, "stopped"));
        }
        json_array_foreach(json_object_get(a->status, "stores"), k, o)
        {
            if (num(o, "scrub_mismatches") == 0) continue;
            n = problem(n);
            printf("store %" PRIu64 " of node %" PRIu64 ": %" PRIu64 " replicas differed when they were compared\n",
                   num(o, "store"), a->id, num(o, "scrub_mismatches"));
        }
    }
    n = print_stuck(c, print_joining(c, print_catching_up(c, print_leaderless(c, n))));
    uint64_t behind = 0, few = 0;
    json_array_foreach(partitions, i, p)
    {
        const json_t *lead = leading(c, num(p, "id"));
        if (lead == NULL) continue;
        uint64_t voters = 1;
        json_array_foreach(json_object_get(lead, "followers"), k, o)
        {
            voters += strcmp(text(o, "role"), "voter") == 0;
            if (!json_is_false(json_object_get(o, "in_sync")) || ++behind > SAME_MAX) continue;
            n = problem(n);
            printf("partition %" PRIu64 ": the replica on node %" PRIu64 " is not in sync: no write waits for it\n",
                   num(p, "id"), num(o, "node"));
        }
        if (voters >= num(p, "voters_wanted") || ++few > SAME_MAX) continue;
        n = problem(n);
        printf("partition %" PRIu64 " has %" PRIu64 " of %" PRIu64 " replicas\n", num(p, "id"), voters,
               num(p, "voters_wanted"));
    }
    const json_t *files = json_object_get(c->seen, "files");
    if (num(files, "degraded") != 0) {
        n = problem(n);
        printf("%" PRIu64 " chunks of files lack some of their redundancy; %" PRIu64 " of them can't be read\n",
               num(files, "degraded"), num(files, "unreadable"));
    }
    json_array_foreach(json_object_get(json_object_get(c->seen, "backups"), "problems"), i, o)
    {
        n = problem(n);
        printf("%s\n", json_is_string(o) ? json_string_value(o) : "?");
    }
    n = print_stranded(partitions, n);
    n = and_more(n, behind, "replicas are not in sync");
    return and_more(n, few, "partitions have too few replicas");
}

/* A difference is not among the problems, because a rolling upgrade passes through it. */
static void print_time_zone_rules(const struct cluster *c)
{
    const char *newest = "";
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(text(c->nodes[i].status, "time_zone_rules"), newest) > 0)
            newest = text(c->nodes[i].status, "time_zone_rules");
    if (newest[0] == 0) return;
    printf("Time zone rules: %s", newest);
    for (size_t i = 0, older = 0; i < c->count; i++) {
        const char *rules = text(c->nodes[i].status, "time_zone_rules");
        if (c->nodes[i].status == NULL || strcmp(rules, newest) == 0) continue;
        printf("%s %" PRIu64 " (%s)", older++ == 0 ? "; local times may differ on these nodes:" : ",", c->nodes[i].id,
               rules);
    }
    printf("\n");
}

static size_t print_critical_alerts(const struct cluster *c, size_t n)
{
    size_t i;
    json_t *alert;
    json_array_foreach(json_object_get(c->seen, "alerts"), i, alert)
    {
        if (!status_alert_is_problem(alert)) continue;
        n = problem(n);
        status_print_alert(alert);
    }
    return n;
}

int print_status(struct cluster *c)
{
    json_t *node;
    size_t i, members = 0;
    json_array_foreach(json_object_get(c->seen, "nodes"), i, node) members += !is_removed(node);
    size_t partitions = json_array_size(json_object_get(c->seen, "partitions"));
    printf("Cluster %.8s: %zu node%s, %zu partition%s\n", text(c->seen, "cluster"), members, members == 1 ? "" : "s",
           partitions, partitions == 1 ? "" : "s");
    print_time_zone_rules(c);
    upgrade_print_version(c->seen);
    printf("\n");
    index_copies(c);
    print_nodes(c);
    status_print_regions(c->seen);
    print_tables(c);
    print_partitions(c);
    status_print_growth(c->seen);
    status_print_files(json_object_get(c->seen, "files"));
    backup_print_status(json_object_get(c->seen, "backups"));
    standby_print_status(c->seen, "\n");
    settings_print_disagreements(c);
    backup_print_unrestored(json_object_get(c->seen, "backups"));
    size_t warnings = status_print_warnings(json_object_get(c->seen, "alerts"));
    size_t problems = print_critical_alerts(c, print_problems(c));
    if (problems == 0) printf("\nHealthy.\n");
    forget_copies(c);
    return problems != 0 ? EXIT_FAILED : warnings != 0 ? EXIT_WARNINGS : EXIT_OK;
}

/* Otherwise SQL might keep the status waiting, just when it is needed most. */
static bool all_is_served(const struct cluster *c)
{
    const json_t *health = json_object_get(c->seen, "health");
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].status == NULL && !c->nodes[i].removed) return false;
    return json_is_true(json_object_get(health, "ready")) && num(health, "leaderless") == 0;
}

/* Only the metadata leader's page has entries there. False: it has none, or is not that page. */
static bool take_growth(json_t *status, const json_t *page)
{
    json_t *growth = json_object_get(page, "growth");
    return json_array_size(growth) != 0 && json_object_set(status, "growth", growth) == 0;
}

/* Unlike cli_page it leaves the strings as they are, since they are printed as JSON again. */
static json_t *raw_page(const struct buf *body)
{
    return json_loadb((const char *)body->p, body->n, JSON_ALLOW_NUL, NULL);
}

/* NULL: it is not known, or does not answer. */
static json_t *page_of_meta_leader(json_t *status)
{
    struct buf body = {0};
    struct error ignored;
    if (json_is_true(json_object_get(status, "meta_leads"))) return json_incref(status);
    uint64_t leader = num(find(json_object_get(status, "partitions"), "id", PARTITION_META), "leader_node");
    const json_t *node = find(json_object_get(status, "nodes"), "id", leader);
    bool answers = strcmp(text(node, "state"), "down") != 0 && text(node, "address")[0] != 0 &&
                   cli_http(text(node, "address"), "GET", STATUS_PATH, (struct bytes){0}, ASK_NS, &body, &ignored) ==
                       200;
    json_t *page = answers ? raw_page(&body) : NULL;
    buf_deinit(&body);
    return page;
}

static int print_json(const char *address)
{
    struct buf body = {0};
    int code = fetch(address, &body);
    json_t *status = code == EXIT_OK ? raw_page(&body) : NULL, *of_leader = page_of_meta_leader(status);
    if (status != NULL && take_growth(status, of_leader)) {
        status_add_titles(address, status);
        json_dumpf(status, stdout, JSON_COMPACT);
        printf("\n");
    } else if (code == EXIT_OK) {
        fwrite(body.p, 1, body.n, stdout);
    }
    json_decref(of_leader);
    json_decref(status);
    buf_deinit(&body);
    return code;
}

int status_main(int argc, char **argv)
{
    struct cluster c = {0};
    options.address = DEFAULT_ADDRESS;
    options.json = options.all = options.check = false;
    options.hot_percent = HOT_KEY_PERCENT;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 0)) return EXIT_USAGE;
    if (options.json && options.check) {
        cli_error("--check judges all nodes, and --json prints the page of one: give only one of them");
        return EXIT_USAGE;
    }
    if (options.json) return print_json(options.address);
    int code = load_cluster(options.address, &c);
    if (code != EXIT_OK) return code;
    ask_all(&c, STATUS_PATH);
    for (size_t i = 0; i < c.count; i++) take_growth(c.seen, c.nodes[i].status);
    if (all_is_served(&c)) status_add_titles(options.address, c.seen);
    bool has_alerts = status_add_alerts(options.address, c.seen);
    int verdict = print_status(&c);
    code = report_refusals(&c);
    if (options.check && code == EXIT_OK) code = verdict;
    if (options.check && !has_alerts) {
        cli_error("%s did not say which alerts fire", options.address);
        code = EXIT_FAILED;
    }
    free_cluster(&c);
    return code;
}

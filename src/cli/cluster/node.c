/* node.c - cairn node, cairn rebalance: who is in the cluster, who leaves it, and what moves for that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The meta group's leader decides and plans; it may move once or twice while it is asked. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/units.h"
#include "cli/cluster/readiness.h"
#include "cli/result.h"

static struct {
    const char *address;
    bool force, wait, no_wait, explain, json;
} options;
static const struct cli_option node_options_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"force", CLI_FLAG, &options.force, NULL,
     "accepts fewer replicas, or replicas that share a zone, but never a loss of data", 0, 0},
    {"no-wait", CLI_FLAG, &options.no_wait, NULL, "does not wait until a drained node is empty", 0, 0},
    {"wait", CLI_FLAG, &options.wait, NULL, "waits until a decommissioned node is empty", 0, 0},
    CLI_JSON_OPTION,
};
static const struct cli_option rebalance_options_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"explain", CLI_FLAG, &options.explain, NULL, "prints the plan; nothing is changed", 0, 0},
    {"json", CLI_FLAG, &options.json, NULL, "prints JSON", 0, 0},
};

void node_help(void)
{
    cli_options_help(node_options_table, ARRAY_COUNT(node_options_table));
    cli_help_text("\nExample: cairn node drain 3\n");
}

void rebalance_help(void) { cli_options_help(rebalance_options_table, ARRAY_COUNT(rebalance_options_table)); }

/* ---- cairn node ---- */

/* The catalog's entry of each node, and whether the node answers. */
static void report_nodes(const struct cluster *c)
{
    json_t *nodes = json_deep_copy(json_object_get(c->seen, "nodes"));
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        json_t *node = json_array_get(nodes, i);
        bool answers = false;
        for (size_t k = 0; k < c->count; k++)
            answers |= c->nodes[k].id == num(node, "id") && c->nodes[k].status != NULL;
        json_object_set_new(node, "answers", json_boolean(answers));
    }
    CLI_RESULT(FIELD("nodes", nodes));
}

static int list_nodes(void)
{
    struct cluster c = {0};
    int code = load_cluster(options.address, &c);
    if (code != EXIT_OK) return code;
    ask_all(&c, STATUS_PATH);
    if (cli_json) report_nodes(&c);
    else print_nodes(&c);
    code = report_refusals(&c);
    free_cluster(&c);
    return code;
}

#define WATCH_NS          500000000
#define HEARD_TRIES       10u /* so often the node asked may not have heard of the drain yet */

#define ALL_REPLICAS_PATH STATUS_PATH "?replicas=all"
#define APPLY_NS          (300 * NS_PER_MS) /* for a current replica to hear of a commit, and apply it */

static int check_ready(void)
{
    struct cluster earlier = {0};
    struct error err = {0};
    int code = load_cluster(options.address, &earlier);
    if (code != EXIT_OK) return code;
    ask_all(&earlier, ALL_REPLICAS_PATH);
    index_copies(&earlier);
    nanosleep(&(struct timespec){.tv_nsec = APPLY_NS}, NULL);
    json_t *own = ask_leader(options.address, "GET", ALL_REPLICAS_PATH); /* every node answers this itself */
    bool ready = own != NULL && readiness_check(&earlier, own, &err) == ST_OK;
    if (ready) cli_say("node %" PRIu64 " is ready: its replicas have caught up\n", num(own, "node"));
    else if (own != NULL && report_refusals(&earlier) == EXIT_OK)
        cli_error("the node at %s is not ready: %s", options.address, err.text);
    if (own != NULL) CLI_RESULT(FIELD("node", num(own, "node")), FIELD("ready", ready));
    json_decref(own);
    forget_copies(&earlier);
    free_cluster(&earlier);
    return ready ? EXIT_OK : EXIT_FAILED;
}

/* Says how many copies are left, whenever that changes; the drain goes on if this ends. */
static int watch_drain(uint64_t id, bool removed)
{
    uint64_t said = UINT64_MAX;
    for (unsigned tries = 0;; tries++) {
        struct cluster c = {0};
        int code = load_cluster(options.address, &c);
        if (code != EXIT_OK) return code;
        const json_t *n = find(json_object_get(c.seen, "nodes"), "id", id);
        uint64_t copies = num(n, "copies");
        bool draining = removed ? strcmp(text(n, "state"), "removed") == 0
                                : json_is_true(json_object_get(n, "draining"));
        bool files_left = removed && !readiness_files_are_placed(c.seen);
        free_cluster(&c);
        if (!draining && said == UINT64_MAX && tries < HEARD_TRIES) {
            nanosleep(&(struct timespec){.tv_nsec = WATCH_NS}, NULL);
            continue;
        }
        if (!draining) {
            cli_error("node %" PRIu64 " is not being drained any more: somebody else changed that", id);
            return EXIT_FAILED;
        }
        if (copies == 0 && !files_left) break;
        if (copies != said && copies == 0)
            fprintf(cli_remarks(), "node %" PRIu64 ": waiting for the fragments of files\n", id);
        else if (copies != said) fprintf(cli_remarks(), "node %" PRIu64 ": %" PRIu64 " replicas left\n", id, copies);
        fflush(stdout);
        said = copies;
        nanosleep(&(struct timespec){.tv_nsec = WATCH_NS}, NULL);
    }
    CLI_RESULT(FIELD("empty", true));
    if (removed) cli_say("node %" PRIu64 " is empty: its data directory may be deleted\n", id);
    else
        cli_say("node %" PRIu64 " is empty: it may be stopped. cairn node undrain %" PRIu64
                " gives it its share again\n",
                id, id);
    return EXIT_OK;
}

static int change_node(const char *what, uint64_t id)
{
    char path[80];
    snprintf(path, sizeof path, "/api/nodes/%s?id=%" PRIu64 "%s", what, id, options.force ? "&force=yes" : "");
    json_t *answer = ask_leader(options.address, "POST", path);
    if (answer == NULL) return EXIT_FAILED;
    bool drain = strcmp(what, "drain") == 0;
    cli_say("node %" PRIu64 " is %s: %s\n", id,
            drain                               ? "being drained"
            : strcmp(what, "decommission") == 0 ? "removed"
                                                : "undrained",
            text(answer, "text"));
    CLI_RESULT(FIELD("node", id), FIELD("change", what));
    json_decref(answer);
    bool waits = drain ? !options.no_wait : options.wait;
    return waits ? watch_drain(id, !drain) : EXIT_OK;
}

int node_main(int argc, char **argv)
{
    static const char *const changes[] = {"drain", "undrain", "decommission"};
    uint64_t id;
    options.address = DEFAULT_ADDRESS;
    options.force = options.wait = options.no_wait = false;
    if (!cli_options(node_options_table, ARRAY_COUNT(node_options_table), &argc, argv, 2)) return EXIT_USAGE;
    const char *what = argc == 3 && strcmp(argv[1], "remove") == 0 ? "decommission" : argv[1]; /* as others call it */
    if (options.wait && (options.no_wait || argc != 3 || strcmp(what, "decommission") != 0)) {
        cli_error("--wait is for cairn node decommission ID, without --no-wait");
        return EXIT_USAGE;
    }
    if (argc == 2 && strcmp(what, "list") == 0) return list_nodes();
    if (argc == 2 && strcmp(what, "ready") == 0) return check_ready();
    for (size_t i = 0; i < ARRAY_COUNT(changes) && argc == 3; i++) {
        if (strcmp(what, changes[i]) != 0) continue;
        if (parse_number(argv[2], &id) && id != 0) return change_node(changes[i], id);
        cli_error("'%.40s' is not the id of a node: give a number from cairn node list", argv[2]);
        return EXIT_USAGE;
    }
    cli_error("usage: cairn node list or ready, or cairn node drain, undrain or decommission, and the node's ID");
    return EXIT_USAGE;
}

/* ---- cairn rebalance ---- */

static void print_change(const json_t *p)
{
    char bytes[32] = "-", gain[16] = "-", from[24] = "-", to[24] = "-";
    if (strcmp(text(p, "what"), "copy") == 0) cli_bytes(num(p, "bytes"), bytes);
    if (num(p, "gain_permille") != 0)
        snprintf(gain, sizeof gain, "%" PRIu64 ".%" PRIu64 " %%", num(p, "gain_permille") / 10,
                 num(p, "gain_permille") % 10);
    if (num(p, "from") != 0) snprintf(from, sizeof from, "%" PRIu64, num(p, "from"));
    if (num(p, "to") != 0) snprintf(to, sizeof to, "%" PRIu64, num(p, "to"));
    if (json_object_get(p, "to_store") != NULL) {
        snprintf(from, sizeof from, "%" PRIu64 "/%" PRIu64, num(p, "from"), num(p, "from_store"));
        snprintf(to, sizeof to, "%" PRIu64 "/%" PRIu64, num(p, "to"), num(p, "to_store"));
    }
    printf("  %9" PRIu64 "  %-6s %5s %5s %10s %8s  %s\n", num(p, "partition"), text(p, "what"), from, to, bytes, gain,
           text(p, "why"));
}

static void print_plan(const json_t *plan)
{
    json_t *changes = json_object_get(plan, "changes"), *nodes = json_object_get(plan, "nodes"), *o;
    size_t i;
    char bytes[32];
    if (num(plan, "moving") != 0)
        printf("Partitions whose members are changing now: %" PRIu64 ". The plan begins when that is done.\n",
               num(plan, "moving"));
    if (num(plan, "leaderless") != 0)
        printf("Partitions that have no known leader: %" PRIu64 ". Nothing is planned for them.\n",
               num(plan, "leaderless"));
    if (json_array_size(changes) != 0)
        printf("\n  %9s  %-6s %5s %5s %10s %8s  %s\n", "partition", "what", "from", "to", "cost", "gain", "why");
    json_array_foreach(changes, i, o) print_change(o);
    if (json_is_true(json_object_get(plan, "more"))) printf("  … and more: ask again when these are done\n");
    printf("\n  %4s  %16s  %16s  %16s  %s\n", "node", "share held", "replicas", "leaders", "data");
    json_array_foreach(nodes, i, o)
    {
        char then[32];
        printf("  %4" PRIu64 "  %5" PRIu64 " %% -> %4" PRIu64 " %%  %6" PRIu64 " -> %6" PRIu64 "  %6" PRIu64
               " -> %6" PRIu64 "  %s -> %s\n",
               num(o, "node"), (num(o, "use_permille") + 5) / 10, (num(o, "use_permille_then") + 5) / 10,
               num(o, "copies"), num(o, "copies_then"), num(o, "leaders"), num(o, "leaders_then"),
               cli_bytes(num(o, "bytes"), bytes), cli_bytes(num(o, "bytes_then"), then));
    }
    bool all = !json_is_true(json_object_get(plan, "more")) && !json_is_true(json_object_get(plan, "held")) &&
               num(plan, "silent") == 0;
    printf("\n");
    if (json_array_size(changes) != 0)
        printf("%zu changes, %s to copy.%s", json_array_size(changes), cli_bytes(num(plan, "bytes"), bytes),
               all ? " After them no" : "\n");
    else printf("Nothing to do%s", all ? ": no" : " now.\n");
    if (all) printf(" move would improve the balance of two nodes by 10 %% of a share.\n");
    if (json_is_true(json_object_get(plan, "held"))) printf("Moves are paused: cairn moves resume continues them.\n");
    if (num(plan, "silent") != 0)
        printf("Nodes that do not answer: %" PRIu64 ". What would go there waits for them.\n", num(plan, "silent"));
}

int rebalance_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.explain = options.json = false;
    if (!cli_options(rebalance_options_table, ARRAY_COUNT(rebalance_options_table), &argc, argv, 0)) return EXIT_USAGE;
    if (!options.explain) {
        cli_error("the cluster moves replicas by itself: cairn rebalance --explain says which, and why");
        return EXIT_USAGE;
    }
    json_t *plan = ask_leader(options.address, "GET", "/api/rebalance");
    if (plan == NULL) return EXIT_FAILED;
    if (options.json) {
        json_dumpf(plan, stdout, JSON_COMPACT);
        printf("\n");
    } else {
        print_plan(plan);
    }
    json_decref(plan);
    return EXIT_OK;
}

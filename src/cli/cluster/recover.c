/* recover.c - cairn recover: guides through going on when a majority of copies is lost for good.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The catalog may be among what has no majority: its most advanced copy goes on first, alone. Then the catalog is told which nodes
 * are given up and which copy of each other partition goes on; the nodes do the rest. Cut short, it can be run again. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/cluster/status.h"
#include "cli/result.h"
#include "node/recover/recover_plan.h"

#define SHOWN    40 /* partitions */
#define WORD     "lost"
#define PATIENCE 30 /* seconds until there are leaders */
#define ORDER_NS (10 * NS_PER_S)
#define META     1

static struct {
    const char *address, *lost;
    bool explain, log, yes;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of a surviving node [" DEFAULT_ADDRESS "]", 0, 0},
    {"explain", CLI_FLAG, &options.explain, NULL, "shows the plan and changes nothing", 0, 0},
    {"log", CLI_FLAG, &options.log, NULL, "shows past recoveries and who ran them", 0, 0},
    {"yes", CLI_FLAG, &options.yes, NULL, "does not ask: for scripts, with --lost", 0, 0},
    {"lost", CLI_TEXT, &options.lost, "ID,…", "ids of the lost nodes, or none; all other nodes must answer", 0, 0},
    CLI_JSON_OPTION,
};
void recover_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

static void show_time(uint64_t ms, char out[40])
{
    time_t s = (time_t)(ms / 1000);
    struct tm tm;
    if (ms == 0 || gmtime_r(&s, &tm) == NULL) {
        snprintf(out, 40, "-");
        return;
    }
    size_t n = strftime(out, 40, "%Y-%m-%d %H:%M:%S", &tm);
    snprintf(out + n, 40 - n, ".%03u", (unsigned)(ms % 1000));
}

/* "2, 3", or "none" */
static const char *list_lost(const struct recover_plan *p, const char *between, char *out, size_t max)
{
    size_t n = 0;
    snprintf(out, max, "none");
    for (size_t i = 0; i < p->lost_count && n < max; i++)
        n += (size_t)snprintf(out + n, max - n, "%s%" PRIu64, i != 0 ? between : "", p->lost[i]);
    return out;
}

/* ---- what is, and what would be ---- */

/* A replica of a multi table is a partition with one copy. If others are left it gets all from them. */
static bool is_filled(const struct cluster *c, const struct recover_plan *p, const struct recover_partition *q)
{
    const json_t *t = find(json_object_get(c->seen, "tables"), "id", q->table);
    bool others = false;
    for (size_t i = 0; i < p->count; i++)
        others = others || (recover_same_set(&p->partitions[i], q) && p->partitions[i].state != RECOVER_EMPTY);
    return q->state == RECOVER_EMPTY && others && strcmp(text(t, "replication"), "multi") == 0;
}

static void print_partition(const struct cluster *c, const struct recover_plan *p, const struct recover_partition *q)
{
    const json_t *t = find(json_object_get(c->seen, "tables"), "id", q->table);
    char from[60], sure[32], last[32], at[40];
    const char *name = q->id == META ? "(catalog)" : text(t, "name");
    if (is_filled(c, p, q)) {
        cli_say("  %9" PRIu64 "  %-12s another replica takes its place, and gets all from those that are left\n", q->id,
                name);
        return;
    }
    if (q->state == RECOVER_EMPTY) {
        cli_say("  %9" PRIu64 "  %-12s NO REPLICA IS LEFT: it would start empty\n", q->id, name);
        return;
    }
    if (q->state == RECOVER_BACK) {
        cli_say("  %9" PRIu64 "  %-12s no replica is left; partition %" PRIu64
                " takes its keys back, as they were before the split\n",
                q->id, name, q->into);
        return;
    }
    show_time(q->copy.last_ms, at);
    snprintf(from, sizeof from, "node %" PRIu64 "%s", q->copy.node,
             q->copy.doubtful ? " (doubtful)"
             : q->copy.astray ? " (astray)"
                              : "");
    cli_say("  %9" PRIu64 "  %-12s %u of %u   %-20s %12s %12s  %s\n", q->id, name, q->left, q->voters, from,
            cli_thousands(q->sure, sure), cli_thousands(q->copy.last_index, last), at);
}

static void print_plan(const struct cluster *c, const struct recover_plan *p)
{
    char lost[400];
    size_t shown = 0, doubtful = 0, astray = 0, emptied = 0;
    if (p->lost_count != 0)
        cli_say("Node%s %s %s not answer.\n", p->lost_count == 1 ? "" : "s", list_lost(p, ", ", lost, sizeof lost),
                p->lost_count == 1 ? "does" : "do");
    cli_say("%zu of %zu partitions can't have a leader%s:\n\n", p->alone + p->empty + p->back, p->count,
            p->lost_count == 0   ? ": too many of their logs are damaged"
            : p->lost_count == 1 ? " without it"
                                 : " without them");
    cli_say("  %9s  %-12s %-8s %-20s %12s %12s  %s\n", "partition", "table", "left", "continues from", "sure up to",
            "has up to", "written (UTC)");
    for (size_t i = 0; i < p->count; i++) {
        const struct recover_partition *q = &p->partitions[i];
        if (q->state < RECOVER_ALONE) continue;
        doubtful += q->state == RECOVER_ALONE && q->copy.doubtful;
        astray += q->state == RECOVER_ALONE && q->copy.astray;
        if (shown++ < SHOWN) print_partition(c, p, q);
        emptied += q->state == RECOVER_EMPTY && !is_filled(c, p, q);
    }
    if (shown > SHOWN) cli_say("  … and %zu more\n", shown - SHOWN);
    cli_say(
        "\nWhat you lose: of each partition every write that was acknowledged after the time shown, if there was any. Entries\n"
        "up to \"sure up to\" are there for certain; those after it, up to \"has up to\", stay too, acknowledged or not.\n");
    if (doubtful != 0)
        cli_say("A doubtful replica has lost part of its log, or has wrong rows; there is no better one. It is "
                "taken as it is.\n");
    if (astray != 0)
        cli_say("An astray replica had missed that its partition was split or merged; there is no better one. It "
                "lets go of keys that other\n"
                "partitions have by now, and takes over those that nobody else has, as far as they are on its node.\n");
    if (emptied != 0) cli_say("Of %zu partition%s all keys are lost.\n", emptied, emptied == 1 ? "" : "s");
    if (p->lost_count != 0)
        cli_say("\n"
                "The nodes %s are given up permanently: should one come back, it is told so and ends. Two of "
                "them that come back\n"
                "where they reach each other but none of the nodes left here can't know, and would serve what "
                "they have: make sure\n"
                "that they can't, by switching them off or wiping their disks.\n",
                lost);
}

static void report_plan(const struct cluster *c, const struct recover_plan *p)
{
    CLI_RESULT(FIELD("lost_nodes", json_array()), FIELD("partitions", json_array()), FIELD("recovered", false));
    for (size_t i = 0; i < p->lost_count; i++) cli_result_append("lost_nodes", cli_json_number(p->lost[i]));
    for (const struct recover_partition *q = p->partitions; q < p->partitions + p->count; q++) {
        if (q->state < RECOVER_ALONE) continue;
        const char *empty = is_filled(c, p, q) ? "filled" : "empty";
        json_t *item = CLI_OBJECT(FIELD("id", q->id), FIELD("table", q->table),
                                  FIELD("plan", q->state == RECOVER_ALONE  ? "continues"
                                                : q->state == RECOVER_BACK ? "taken_back"
                                                                           : empty));
        if (q->state == RECOVER_BACK) json_object_set_new(item, "into", cli_json_number(q->into));
        if (q->state == RECOVER_ALONE)
            json_object_update_new(
                item, CLI_OBJECT(FIELD("node", q->copy.node), FIELD("sure_up_to", q->sure),
                                 FIELD("has_up_to", q->copy.last_index), FIELD("written_ms", q->copy.last_ms),
                                 FIELD("doubtful", q->copy.doubtful), FIELD("astray", q->copy.astray)));
        cli_result_append("partitions", item);
    }
}

static int print_log(const struct cluster *c)
{
    json_t *recoveries = json_object_get(c->seen, "recoveries"), *partitions = json_object_get(c->seen, "partitions"),
           *x, *p;
    size_t i, k;
    CLI_RESULT(FIELD("recoveries", recoveries != NULL ? json_incref(recoveries) : json_array()));
    if (json_array_size(recoveries) == 0) cli_say("No majority was ever given up here.\n");
    json_array_foreach(recoveries, i, x)
    {
        cli_say("%s\n", text(x, "note"));
        json_array_foreach(partitions, k, p)
        {
            const json_t *r = json_object_get(p, "recovered");
            char at[40];
            if (num(r, "epoch") != num(x, "epoch")) continue;
            show_time(num(r, "at_ms"), at);
            if (num(r, "replica") == 0) cli_say("  partition %" PRIu64 " started empty\n", num(p, "id"));
            else
                cli_say("  partition %" PRIu64 " continued from replica %" PRIu64 ", entry %" PRIu64 ", written %s\n",
                        num(p, "id"), num(r, "replica"), num(r, "index"), at);
        }
    }
    return EXIT_OK;
}

/* ---- doing it ---- */

static const char *address_of(const struct cluster *c, uint64_t node)
{
    return text(find(json_object_get(c->seen, "nodes"), "id", node), "address");
}

/* Again while the answer is "not now". False: an error was printed. */
static bool order(const char *address, const char *path, struct bytes body)
{
    for (int i = 0;; i++) {
        struct buf out = {0};
        struct error err = {0};
        int status = cli_http(address, "POST", path, body, ORDER_NS, &out, &err);
        json_t *answer = json_loadb((const char *)out.p, out.n, 0, NULL);
        if (status != 200 && (i == PATIENCE || (status != 503 && status != 504)))
            cli_error("%s: %s. Run it again to continue", address, status == 0 ? err.text : text(answer, "error"));
        json_decref(answer);
        buf_deinit(&out);
        if (status == 200) return true;
        if (i == PATIENCE || (status != 503 && status != 504)) return false;
        sleep(1);
    }
}

/* "2026-12-19 18:50:43 UTC: anna@ops1" */
static const char *who(char out[130])
{
    char now[40], host[64] = "";
    const char *user = getenv("USER");
    gethostname(host, sizeof host - 1);
    show_time((uint64_t)time(NULL) * 1000, now);
    snprintf(out, 130, "%.19s UTC: %.40s@%.60s", now, user != NULL ? user : "?", host);
    return out;
}

static bool order_meta(const struct cluster *c, const struct recover_copy *copy)
{
    char path[80], note[250], by[130];
    snprintf(path, sizeof path, "/api/recover/meta?replica=%" PRIu64, copy->replica);
    snprintf(note, sizeof note, "%s continued the catalog from replica %" PRIu64 ", entry %" PRIu64, who(by),
             copy->replica, copy->last_index);
    json_t *root = json_pack("{s:s}", "note", note);
    char *body = json_dumps(root, JSON_COMPACT);
    bool done = order(address_of(c, copy->node), path, bytes_str(body));
    free(body);
    json_decref(root);
    return done;
}

static bool order_rest(const char *address, const struct recover_plan *p)
{
    char note[250], lost[100], by[130], *body;
    bool done = true;
    snprintf(note, sizeof note, "%s gave up %s%s; %zu partitions continued from one replica, %zu started empty",
             who(by), p->lost_count != 0 ? "nodes " : "", list_lost(p, ", ", lost, sizeof lost), p->alone, p->empty);
    for (size_t at = 0; done && (body = recover_plan_order(p, note, &at)) != NULL; free(body))
        done = order(address, "/api/recover", bytes_str(body));
    return done;
}

static bool carry_out(const struct cluster *c, const struct recover_plan *p)
{
    const struct recover_partition *meta = p->count != 0 && p->partitions[0].id == META ? &p->partitions[0] : NULL;
    if (meta == NULL || meta->state != RECOVER_ALONE) return order_rest(options.address, p);
    if (!order_meta(c, &meta->copy)) return false;
    cli_say("The catalog continues on node %" PRIu64 ".\n", meta->copy.node);
    return order_rest(address_of(c, meta->copy.node), p);
}

/* ---- looking ---- */

struct look {
    struct cluster cluster;
    struct recover_plan plan;
};

static int look(struct look *l)
{
    *l = (struct look){0};
    int code = load_cluster(options.address, &l->cluster);
    if (code != EXIT_OK) return code;
    ask_all(&l->cluster, RECOVER_PATH);
    if (!options.log && report_refusals(&l->cluster) != EXIT_OK) { /* it would be given up as lost */
        free_cluster(&l->cluster);
        return EXIT_FAILED;
    }
    json_t **statuses = mem_zalloc((l->cluster.count + 1) * sizeof *statuses);
    size_t n = 0;
    for (size_t i = 0; i < l->cluster.count; i++) /* no partition is to go on from a node that was removed */
        if (l->cluster.nodes[i].status != NULL && !l->cluster.nodes[i].removed)
            statuses[n++] = l->cluster.nodes[i].status;
    recover_plan_make(&l->plan, statuses, n);
    mem_free(statuses);
    return EXIT_OK;
}

static void look_away(struct look *l)
{
    recover_plan_deinit(&l->plan);
    free_cluster(&l->cluster);
}

/* False: there is nothing to do, or it must not be done; that was said, and *code is how to end. */
static bool may_go_on(const struct recover_plan *p, int *code)
{
    char lost[400];
    const struct recover_partition *meta = p->count != 0 ? &p->partitions[0] : NULL;
    *code = EXIT_FAILED;
    if (p->alone + p->empty == 0) {
        *code = EXIT_OK;
        cli_say(p->waits == 0
                    ? "Every partition has a leader: there is nothing to recover.\n"
                    : "Every partition has enough replicas: those without a leader will have one in a moment.\n");
        if (p->lost_count != 0) cli_say("Nodes that are gone for good are removed with cairn node decommission.\n");
    } else if (p->untold != 0) {
        cli_error(
            "the nodes do not tell of %" PRIu64
            " of their replicas, which may be the ones that are missed: some run an older version than this command",
            p->untold);
    } else if (p->heard != 0) {
        cli_error("node %" PRIu64 " does not answer here, but node %" PRIu64
                  " is connected to it: it is not lost. See why it does not answer",
                  p->heard, p->heard_by);
    } else if (meta != NULL && meta->id == META && meta->state == RECOVER_EMPTY) {
        cli_error("no replica of the catalog is left on the nodes that answer: without it they can't go on. "
                  "Restore from a checkpoint");
    } else if (options.lost != NULL && strcmp(list_lost(p, ",", lost, sizeof lost), options.lost) != 0) {
        cli_error("the nodes that do not answer are %s, not %s: see to the others first", lost, options.lost);
    } else {
        return true;
    }
    return false;
}

static bool confirmed(void)
{
    char line[80] = "";
    if (options.yes) return true;
    printf(
        "\n"
        "If there is any way to bring the nodes or their disks back, do that instead. To continue, type the word " WORD
        ": ");
    fflush(stdout);
    if (fgets(line, sizeof line, stdin) != NULL) line[strcspn(line, "\r\n")] = 0;
    if (strcmp(line, WORD) == 0) return true;
    cli_error("nothing was done");
    return false;
}

static int wait_for_leaders(void)
{
    for (int i = 0;; i++) {
        struct look l;
        sleep(1);
        if (look(&l) != EXIT_OK) return EXIT_FAILED;
        size_t left = l.plan.alone + l.plan.empty + l.plan.waits, count = l.plan.count;
        look_away(&l);
        if (left == 0) {
            CLI_RESULT(FIELD("recovered", true));
            cli_say("All %zu partitions have a leader. Further replicas are being made: cairn moves shows them, "
                    "cairn recover --log what was done.\n",
                    count);
            return EXIT_OK;
        }
        if (i == PATIENCE) {
            cli_error("%zu partitions have no leader yet: look at cairn status, and run cairn recover again", left);
            return EXIT_FAILED;
        }
    }
}

/* What was shown may have changed before it was confirmed: the nodes may have come back, and serve. */
static int carry_out_if_so_still(const struct recover_plan *shown)
{
    struct look l;
    int code = look(&l);
    if (code != EXIT_OK) return code;
    bool done = recover_plan_same(shown, &l.plan) && carry_out(&l.cluster, &l.plan);
    if (!recover_plan_same(shown, &l.plan))
        cli_error(
            "the cluster has changed since the plan above was made: nothing was done. Look at it again: cairn recover");
    look_away(&l);
    return done ? wait_for_leaders() : EXIT_FAILED;
}

int recover_main(int argc, char **argv)
{
    struct look l;
    options.address = DEFAULT_ADDRESS;
    options.lost = NULL;
    options.explain = options.log = options.yes = false;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 0)) return EXIT_USAGE;
    if (options.yes && options.lost == NULL) {
        cli_error("--yes needs --lost with the ids of the nodes that you know to be lost");
        return EXIT_USAGE;
    }
    if (cli_json && !options.yes && !options.explain && !options.log) {
        cli_error("--json shows no plan before the question: give --explain, --log or --yes");
        return EXIT_USAGE;
    }
    int code = look(&l);
    if (code != EXIT_OK) return code;
    if (!options.log) report_plan(&l.cluster, &l.plan);
    if (options.log) {
        code = print_log(&l.cluster);
    } else if (may_go_on(&l.plan, &code)) {
        print_plan(&l.cluster, &l.plan);
        if (!options.explain) code = confirmed() ? carry_out_if_so_still(&l.plan) : EXIT_FAILED;
        else code = EXIT_OK;
    }
    look_away(&l);
    return code;
}

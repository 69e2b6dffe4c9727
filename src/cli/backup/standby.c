/* standby.c - cairn standby start, show, demote and promote.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/backup/standby.h"

#include <inttypes.h>
#include <stdio.h>

#include "backup/schedule/policy.h"
#include "backup/standby/standby.h"
#include "cli/backup/backup_schedule.h"
#include "cli/cluster/status.h"
#include "cli/result.h"

static struct {
    const char *address, *from, *endpoint, *key_file;
    bool planned, now, drill, force, accept_unarchived;
} options = {.address = DEFAULT_ADDRESS};

#define ADDRESS_OPTION                                                                                         \
    {                                                                                                          \
        "address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]" \
    }

static const struct cli_option start_options[] = {
    {"from", CLI_TEXT, &options.from, "PLACE", "the primary's place, which the nodes' --backup-places must allow"},
    {"key-file", CLI_TEXT, &options.key_file, "FILE", "the place's key, which each node must have at this path"},
    {"s3-endpoint", CLI_TEXT, &options.endpoint, "URL", "the S3 service of an s3:// place [$AWS_ENDPOINT_URL]"},
    ADDRESS_OPTION,
    CLI_JSON_OPTION,
};
static const struct cli_option show_options[] = {ADDRESS_OPTION, CLI_JSON_OPTION};
static const struct cli_option demote_options[] = {
    {"accept-unarchived", CLI_FLAG, &options.accept_unarchived, NULL,
     "also if the cluster has tables that the archive leaves out"},
    ADDRESS_OPTION,
    CLI_JSON_OPTION,
};
static const struct cli_option promote_options[] = {
    {"planned", CLI_FLAG, &options.planned, NULL, "only if the primary is demoted, and nothing can be lost"},
    {"now", CLI_FLAG, &options.now, NULL, "does not wait for the archive, and gives up what is not applied"},
    {"drill", CLI_FLAG, &options.drill, NULL, "leaves no mark in the place, so the primary goes on taking writes"},
    {"force", CLI_FLAG, &options.force, NULL,
     "opens an old primary although its standby was, or may have been, promoted"},
    ADDRESS_OPTION,
    CLI_JSON_OPTION,
};

/* ---- printing ---- */

static const char *time_of(const json_t *object, const char *key, char out[BACKUP_NAME_BYTES])
{
    return backup_time_text(num(object, key) / 1000, out);
}

static void print_owed_mark(const char *problem)
{
    fprintf(cli_remarks(),
            "the promotion's mark could not be written to the old primary's place%s%s\n"
            "the nodes keep trying. Until then nothing stops the old primary from taking writes: shut it down, or keep "
            "its clients away\n",
            problem[0] != 0 ? ": " : "", problem);
}

void standby_print_status(const json_t *status, const char *before)
{
    const json_t *standby = json_object_get(status, "standby");
    const char *role = text(status, "cluster_role");
    char time[BACKUP_NAME_BYTES];
    if (json_object_get(status, "unwritten_mark") != NULL) {
        printf("%sPromoted from a standby\n", before);
        print_owed_mark(text(status, "unwritten_mark"));
    }
    if (standby == NULL) return;
    if (strcmp(role, "demoted") == 0) {
        if (json_is_true(json_object_get(standby, "superseded")))
            printf("%sRead-only: its standby was promoted\n", before);
        else
            printf("%sRead-only: demoted for a switch to the standby ('cairn standby promote' opens it again)\n",
                   before);
        if (num(standby, "last_write_ms") != 0)
            printf("  it has taken no write after %s\n", time_of(standby, "last_write_ms", time));
        return;
    }
    printf("%sStandby of the cluster that backs up to %s\n", before, text(standby, "place"));
    if (strcmp(role, "seeding") == 0) printf("  is loading its first backup, and serves no reads yet\n");
    else
        printf("  has the primary's data of %s, %.1f s ago; node %" PRIu64 " applies it\n",
               time_of(standby, "applied_ms", time), (double)num(standby, "lag_ms") / 1000, num(standby, "node"));
    if (num(standby, "last_write_ms") != 0)
        printf("  the primary is demoted, and has taken no write after %s\n", time_of(standby, "last_write_ms", time));
    if (text(standby, "stale_tables")[0] != 0)
        printf("  does not follow these tables, which the archive leaves out: %s\n", text(standby, "stale_tables"));
    if (text(standby, "problem")[0] != 0) printf("  is held up: %s\n", text(standby, "problem"));
}

static int show(void)
{
    struct cluster cluster = {0};
    int code = load_cluster(options.address, &cluster);
    if (code != EXIT_OK) return code;
    json_t *standby = json_object_get(cluster.seen, "standby");
    if (cli_json) {
        const char *role = text(cluster.seen, "cluster_role");
        json_t *shown = standby != NULL ? json_copy(standby) : json_object();
        json_object_set_new(shown, "role", json_string(role[0] != 0 ? role : "primary"));
        json_dumpf(shown, stdout, JSON_COMPACT);
        putchar('\n');
        json_decref(shown);
    } else if (standby == NULL) {
        printf("The cluster is no standby, and takes writes.\n");
        standby_print_status(cluster.seen, "");
    } else {
        standby_print_status(cluster.seen, "");
    }
    free_cluster(&cluster);
    return code;
}

/* ---- changes ---- */

static enum status start(struct backup_run *run)
{
    struct backup_schedule place = {
        .every_ms = SCHEDULE_EVERY_MS_MAX, .verify_every_ms = SCHEDULE_EVERY_MS_MAX, .parallel = STANDBY_PARALLEL};
    enum status st = backup_schedule_take_place(options.from, options.endpoint, options.key_file, &place, &run->err);
    if (st == ST_OK) st = standby_start(run, &place);
    if (st == ST_OK)
        cli_say("the cluster is a standby, and %u of %zu nodes can follow the place. From now on it has the primary's "
                "users; `cairn standby show` tells how far it is\n",
                run->progress.nodes, run->cluster.node_count);
    if (st == ST_OK)
        CLI_RESULT(FIELD("role", "standby"), FIELD("able_nodes", run->progress.nodes),
                   FIELD("nodes", run->cluster.node_count));
    return st;
}

static enum status demote(struct backup_run *run)
{
    char time[BACKUP_NAME_BYTES];
    uint64_t final_second;
    enum status st = standby_demote(run, options.accept_unarchived, &final_second);
    if (st == ST_OK)
        cli_say(
            "the cluster is read-only, and its archive has all its writes, up to %s. Now run `cairn standby promote "
            "--planned` on the standby\n",
            backup_time_text(final_second, time));
    if (st == ST_OK) CLI_RESULT(FIELD("role", "demoted"), FIELD("archived_until", time));
    return st;
}

static void print_promotion(const struct promoted *promoted, uint64_t now_ms)
{
    char time[BACKUP_NAME_BYTES];
    backup_time_text(promoted->applied.ms / 1000, time);
    cli_say("the standby is promoted, and takes writes. It has the primary's data of %s\n", time);
    CLI_RESULT(FIELD("applied_ms", promoted->applied.ms), FIELD("lost_nothing", promoted->lost_nothing));
    if (promoted->lost_nothing) cli_say("nothing is lost: the primary was demoted before then\n");
    else
        cli_say("what the primary has acknowledged since then is lost: at most the last %" PRIu64
                " s. Values of sequences "
                "and offsets of topics from that time will be given out again\n",
                (now_ms - MIN(now_ms, promoted->applied.ms)) / 1000 + 1);
    cli_say("this cluster has no backups yet: set a schedule with a place of its own\n");
}

static enum status promote(struct backup_run *run)
{
    struct promoted promoted;
    enum promotion how = options.planned ? PROMOTE_PLANNED : options.now ? PROMOTE_NOW : PROMOTE_CAUGHT_UP;
    enum status st = standby_promote(run, (struct promote_options){how, options.drill, options.force}, &promoted);
    if (st != ST_OK) return st;
    CLI_RESULT(FIELD("role", "primary"), FIELD("mark_written", (bool)(promoted.mark == MARK_WRITTEN)));
    if (promoted.was == CLUSTER_PRIMARY) cli_say("the cluster takes writes%s\n", options.force ? "" : " already");
    else if (promoted.was == CLUSTER_DEMOTED)
        cli_say("the demoted cluster takes writes again. If its standby was promoted meanwhile, both now do\n");
    else print_promotion(&promoted, env_wall_ms(env_loop_env(run->options.loop)));
    if (promoted.mark == MARK_WRITTEN)
        cli_say("the place has the promotion's mark: the old primary refuses writes once it has read that\n");
    else if (promoted.mark == MARK_OWED) print_owed_mark(promoted.mark_problem);
    else if (promoted.mark == MARK_TOO_NEW)
        fprintf(cli_remarks(),
                "no mark was written, as the cluster's upgrade is not finished. So nothing stops the old primary from "
                "taking writes: shut it down, or keep its clients away\n");
    else if (options.drill) cli_say("this is a drill: the primary is not told, and goes on taking writes\n");
    return ST_OK;
}

static const struct verb {
    const char *name;
    const struct cli_option *options;
    size_t option_count;
    enum status (*change)(struct backup_run *run); /* NULL: show */
} verbs[] = {
    {"start", start_options, ARRAY_COUNT(start_options), start},
    {"show", show_options, ARRAY_COUNT(show_options), NULL},
    {"demote", demote_options, ARRAY_COUNT(demote_options), demote},
    {"promote", promote_options, ARRAY_COUNT(promote_options), promote},
};

void standby_help(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(verbs); i++) {
        char heading[40];
        snprintf(heading, sizeof heading, "\n%s takes these:\n", verbs[i].name);
        cli_help_text(heading);
        cli_options_help(verbs[i].options, verbs[i].option_count);
    }
}

static const char *misuse(const struct verb *verb, int argc)
{
    if (argc != 2) return "standby takes no argument after its verb";
    if (verb->change == start && options.from == NULL) return "standby start needs --from PLACE";
    return options.planned && options.now ? "give --planned or --now, not both" : NULL;
}

int standby_main(int argc, char **argv)
{
    const struct verb *verb = NULL;
    for (int at = 1; verb == NULL && at < argc; at++)
        for (size_t i = 0; i < ARRAY_COUNT(verbs); i++)
            if (strcmp(argv[at], verbs[i].name) == 0) verb = &verbs[i];
    if (verb == NULL) {
        cli_error("standby needs one of start, show, demote and promote");
        return EXIT_USAGE;
    }
    if (!cli_options(verb->options, verb->option_count, &argc, argv, 2)) return EXIT_USAGE;
    if (misuse(verb, argc) != NULL) {
        cli_error("%s", misuse(verb, argc));
        return EXIT_USAGE;
    }
    return verb->change != NULL ? backup_schedule_ask(options.address, verb->change) : show();
}

/* backup_schedule.c - cairn backup schedule set, show and remove; and what cairn status says of backups.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/backup/backup_schedule.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/backup.h"
#include "backup/schedule/policy.h"
#include "base/units.h"
#include "cli/cluster/status.h"
#include "cli/result.h"
#include "env/real.h"

#define PATIENCE_NS (30 * NS_PER_S)
#define DAY_MS      (UINT64_C(24) * 3600 * 1000)

static struct {
    const char *address, *to, *endpoint, *key_file;
    uint64_t every_ns, retain_ns, verify_every_ns, rate, parallel;
    bool archive;
} options = {.address = DEFAULT_ADDRESS, .verify_every_ns = DAY_MS * NS_PER_MS, .rate = 256u << 20, .parallel = 4};

static const struct cli_option set_options[] = {
    {"to", CLI_TEXT, &options.to, "PLACE",
     "a directory, or s3://BUCKET/PREFIX, that the nodes' --backup-places allows"},
    {"every", CLI_DURATION, &options.every_ns, "TIME", "the time between two backups", NS_PER_S,
     (SCHEDULE_EVERY_MS_MAX * NS_PER_MS)},
    {"retain", CLI_DURATION, &options.retain_ns, "TIME", "how far back a restore must reach, such as 14d [keeps all]",
     NS_PER_S, (SCHEDULE_RETAIN_MS_MAX * NS_PER_MS)},
    {"archive", CLI_FLAG, &options.archive, NULL, "also stores every change, so that restore --at can give any second"},
    {"verify-every", CLI_DURATION, &options.verify_every_ns, "TIME",
     "how often the backups and the archive are checked [24h]", NS_PER_S, (SCHEDULE_EVERY_MS_MAX * NS_PER_MS)},
    {"key-file", CLI_TEXT, &options.key_file, "FILE", "encrypts with the key in this file, which each node must have"},
    {"s3-endpoint", CLI_TEXT, &options.endpoint, "URL", "the S3 service of an s3:// place [$AWS_ENDPOINT_URL]"},
    {"rate", CLI_SIZE, &options.rate, "SIZE", "bytes a second to read from the cluster; 0: no limit [256MiB]"},
    {"parallel", CLI_NUMBER, &options.parallel, "N", "tasks under way at once, on each node [4]", 1,
     SCHEDULE_PARALLEL_MAX},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
    CLI_JSON_OPTION,
};
static const struct cli_option show_options[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
    CLI_JSON_OPTION,
};

void backup_schedule_help(void)
{
    cli_help_text("\nschedule set takes these:\n");
    cli_options_help(set_options, ARRAY_COUNT(set_options));
}

/* ---- printing ---- */

static const char *time_of(const json_t *object, const char *key, char out[BACKUP_NAME_BYTES])
{
    return backup_time_text(num(object, key) / 1000, out);
}

static const char *duration_of(const json_t *object, const char *key, char out[32])
{
    uint64_t ms = num(object, key);
    if (ms > DAY_MS && ms % DAY_MS == 0) snprintf(out, 32, "%" PRIu64 "d", ms / DAY_MS);
    else format_duration(ms * NS_PER_MS, out, 32);
    return out;
}

static void print_schedule(const json_t *schedule)
{
    char every[32], verify[32], retain[32];
    printf("  schedule: every %s%s, verified every %s, ", duration_of(schedule, "every_ms", every),
           json_is_true(json_object_get(schedule, "archives")) ? " with an archive" : "",
           duration_of(schedule, "verify_every_ms", verify));
    if (num(schedule, "retain_ms") != 0) printf("retained for %s", duration_of(schedule, "retain_ms", retain));
    else printf("retained for ever");
    if (num(schedule, "node") != 0) printf("; node %" PRIu64 " runs it", num(schedule, "node"));
    putchar('\n');
}

static bool has_name(const json_t *names, const json_t *name)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        if (json_equal(json_array_get(names, i), name)) return true;
    return false;
}

static void print_tables(const char *heading, const json_t *names, const json_t *except)
{
    size_t printed = 0;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        if (json_is_string(name) && !has_name(except, name))
            printf("%s%s", printed++ == 0 ? heading : ", ", json_string_value(name));
    }
    if (printed != 0) putchar('\n');
}

static void print_restorable(const json_t *restorable)
{
    char from[BACKUP_NAME_BYTES], until[BACKUP_NAME_BYTES];
    uint64_t count = num(restorable, "backups");
    size_t i;
    json_t *span;
    json_array_foreach(json_object_get(restorable, "spans"), i, span)
    {
        printf("  can restore any second from %s to %s\n", time_of(span, "from_ms", from),
               time_of(span, "until_ms", until));
    }
    const json_t *absent = json_object_get(restorable, "tables_in_no_backup");
    print_tables("    but these tables only from a backup: ", json_object_get(restorable, "unarchived_tables"), absent);
    print_tables("    but these tables not at all: ", absent, NULL);
    time_of(restorable, "oldest_backup_ms", from);
    time_of(restorable, "newest_backup_ms", until);
    if (count == 0)
        printf("  can restore nothing%s\n", restorable == NULL ? " yet" : ": no backup is known to be whole");
    else if (count == 1) printf("  can restore 1 backup, of %s\n", until);
    else printf("  can restore %" PRIu64 " backups, of %s to %s\n", count, from, until);
    if (num(restorable, "verified_backup_ms") != 0)
        printf("  the backup of %s was verified\n", time_of(restorable, "verified_backup_ms", from));
    else if (count != 0) printf("  no backup is verified\n");
    const json_t *old_versions = json_object_get(restorable, "old_versions");
    if (old_versions != NULL) printf("  %s\n", text(old_versions, "text"));
}

static bool print_backups(const json_t *backups, const char *before)
{
    const json_t *schedule = json_object_get(backups, "schedule"), *restorable = json_object_get(backups, "restorable");
    if (schedule == NULL && restorable == NULL) return false;
    printf("%sBackups in %s\n", before, text(schedule != NULL ? schedule : restorable, "place"));
    if (schedule != NULL) print_schedule(schedule);
    print_restorable(restorable);
    return true;
}

void backup_print_status(const json_t *backups) { print_backups(backups, "\n"); }

void backup_print_unrestored(const json_t *backups)
{
    const json_t *items = json_object_get(backups, "unrestored");
    size_t i;
    json_t *item;
    if (json_array_size(items) != 0) printf("\nNot restored ('cairn backup dismiss' ends these reminders)\n");
    json_array_foreach(items, i, item) { printf("  - %s\n", json_is_string(item) ? json_string_value(item) : "?"); }
}

static int show(void)
{
    struct cluster cluster = {0};
    int code = load_cluster(options.address, &cluster);
    if (code != EXIT_OK) return code;
    const json_t *backups = json_object_get(cluster.seen, "backups"), *schedule = json_object_get(backups, "schedule");
    size_t i;
    json_t *problem;
    if (cli_json) {
        json_dumpf(backups, stdout, JSON_COMPACT);
        putchar('\n');
    } else {
        if (schedule == NULL) printf("The cluster has no schedule of backups.\n");
        print_backups(backups, "");
        if (text(schedule, "s3_endpoint")[0] != 0) printf("  at %s\n", text(schedule, "s3_endpoint"));
        if (text(schedule, "s3_region")[0] != 0) printf("  in the region %s\n", text(schedule, "s3_region"));
        if (text(schedule, "key_file")[0] != 0) printf("  encrypted with the key in %s\n", text(schedule, "key_file"));
        json_array_foreach(json_object_get(backups, "problems"), i, problem)
        {
            printf("  problem: %s\n", json_is_string(problem) ? json_string_value(problem) : "?");
        }
    }
    free_cluster(&cluster);
    return code;
}

/* ---- set and remove ---- */

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != 0 ? value : otherwise;
}

/* A relative path is taken from this directory, and `value` may be NULL. */
static enum status take_text(const char *what, const char *value, bool is_path, char out[BACKUP_TEXT_MAX + 1],
                             struct error *err)
{
    char directory[PATH_MAX] = "";
    if (value == NULL) return ST_OK;
    if (value[0] == 0) return error_set(err, ST_INVALID, "%s is empty", what);
    if (is_path && value[0] != '/' && getcwd(directory, sizeof directory) == NULL) directory[0] = 0;
    int length = snprintf(out, BACKUP_TEXT_MAX + 1, "%s%s%s", directory, directory[0] != 0 ? "/" : "", value);
    if (length <= BACKUP_TEXT_MAX) return ST_OK;
    return error_set(err, ST_INVALID, "%s is longer than %d bytes", what, BACKUP_TEXT_MAX);
}

enum status backup_schedule_take_place(const char *location, const char *endpoint, const char *key_file,
                                       struct backup_schedule *out, struct error *err)
{
    bool is_directory = strstr(location, "://") == NULL;
    const char *region = NULL;
    if (!is_directory && endpoint == NULL)
        endpoint = variable("AWS_ENDPOINT_URL_S3", variable("AWS_ENDPOINT_URL", NULL));
    if (!is_directory) region = variable("AWS_REGION", variable("AWS_DEFAULT_REGION", NULL));
    enum status st = take_text("the place", location, is_directory, out->texts[SCHEDULE_LOCATION], err);
    if (st == ST_OK) st = take_text("the endpoint", endpoint, false, out->texts[SCHEDULE_ENDPOINT], err);
    if (st == ST_OK) st = take_text("the region", region, false, out->texts[SCHEDULE_REGION], err);
    if (st == ST_OK) st = take_text("the key file's path", key_file, true, out->texts[SCHEDULE_KEY_FILE], err);
    return st == ST_OK ? schedule_check(out, err) : st;
}

static struct backup_schedule chosen;

static enum status take_schedule(struct error *err)
{
    if (options.to == NULL || options.every_ns == 0)
        return error_set(err, ST_INVALID, "schedule set needs --to PLACE and --every TIME");
    chosen = (struct backup_schedule){.every_ms = options.every_ns / NS_PER_MS,
                                      .verify_every_ms = options.verify_every_ns / NS_PER_MS,
                                      .retain_ms = options.retain_ns / NS_PER_MS,
                                      .archives = options.archive,
                                      .bytes_per_s = options.rate,
                                      .parallel = options.parallel};
    return backup_schedule_take_place(options.to, options.endpoint, options.key_file, &chosen, err);
}

static enum status set_schedule(struct backup_run *run)
{
    enum status st = backup_set_schedule(run, &chosen);
    if (st == ST_OK)
        cli_say("the schedule is set, and %u of %zu nodes can run it\n", run->progress.nodes, run->cluster.node_count);
    if (st == ST_OK) CLI_RESULT(FIELD("able_nodes", run->progress.nodes), FIELD("nodes", run->cluster.node_count));
    return st;
}

static enum status remove_schedule(struct backup_run *run)
{
    bool existed = false;
    enum status st = backup_remove_schedule(run, &existed);
    if (st == ST_OK)
        cli_say("%s\n", existed ? "the schedule is removed, and its backups stay" : "the cluster has no schedule");
    if (st == ST_OK) CLI_RESULT(FIELD("removed", existed));
    return st;
}

struct question {
    struct backup_run run;
    enum status (*ask)(struct backup_run *run);
    enum status status;
};

static void print_note(const char *note) { cli_error("%s", note); }

static void ask_in_fiber(void *ctx)
{
    struct question *question = ctx;
    question->status = question->ask(&question->run);
    if (question->status != ST_OK) print_note(question->run.err.text);
    env_real_loop_stop(question->run.options.loop);
}

int backup_schedule_ask(const char *address, enum status (*ask)(struct backup_run *run))
{
    struct env *env = env_real_new();
    struct env_loop *loop = env_real_loop_new(env);
    struct backup_options run_options = {.loop = loop,
                                         .fibers = fiber_pool_new(loop),
                                         .address = address,
                                         .patience_ns = PATIENCE_NS,
                                         .note = print_note};
    struct question question = {{run_options}, ask};
    fiber_start(run_options.fibers, ask_in_fiber, &question);
    env_real_loop_run(loop);
    backup_run_deinit(&question.run);
    fiber_pool_free(run_options.fibers);
    env_real_loop_free(loop);
    env_real_free(env);
    return question.status == ST_OK ? EXIT_OK : EXIT_FAILED;
}

/* ---- the command ---- */

static const char *verb_of(int argc, char **argv)
{
    static const char *const verbs[] = {"set", "show", "remove"};
    for (int i = 1; i + 1 < argc; i++)
        for (size_t k = 0; k < ARRAY_COUNT(verbs); k++)
            if (strcmp(argv[i], "schedule") == 0 && strcmp(argv[i + 1], verbs[k]) == 0) return verbs[k];
    return NULL;
}

bool backup_schedule_is_meant(int argc, char **argv) { return verb_of(argc, argv) != NULL; }

int backup_schedule_main(int argc, char **argv)
{
    const char *verb = verb_of(argc, argv);
    struct error err;
    if (strcmp(verb, "show") == 0)
        return cli_options(show_options, ARRAY_COUNT(show_options), &argc, argv, 2) ? show() : EXIT_USAGE;
    if (strcmp(verb, "remove") == 0)
        return cli_options(show_options, ARRAY_COUNT(show_options), &argc, argv, 2)
                   ? backup_schedule_ask(options.address, remove_schedule)
                   : EXIT_USAGE;
    if (!cli_options(set_options, ARRAY_COUNT(set_options), &argc, argv, 2)) return EXIT_USAGE;
    if (take_schedule(&err) == ST_OK) return backup_schedule_ask(options.address, set_schedule);
    cli_error("%s", err.text);
    return EXIT_USAGE;
}

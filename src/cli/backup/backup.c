/* backup.c - cairn backup: makes, lists, verifies and restores backups of a whole cluster.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/backup/backup.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "backup/aws/config.h"
#include "backup/aws/keychain.h"
#include "backup/backup.h"
#include "base/buf_array.h"
#include "base/units.h"
#include "cli/backup/backup_schedule.h"
#include "cli/backup/restore_table.h"
#include "cli/cli.h"
#include "cli/connection.h"
#include "cli/project/project_environment.h"
#include "cli/result.h"
#include "cli/text_file.h"
#include "data/access/project_login.h"
#include "env/real.h"
#include "env/yielding.h"

#define PATIENCE_NS (120 * NS_PER_S)
#define FORGET_HINT "`cairn backup forget NAME --from PLACE` gives up a backup that can't be mended"
#define RETRY_NS    (300 * NS_PER_S) /* after a scheduled backup has failed */

static struct {
    const char *address, *to, *from, *endpoint, *table, *database, *bucket, *collection, *as, *except, *via, *at,
        *key_file, *project, *project_user;
    uint64_t keep, every_ns, rate, parallel, sort_memory;
    bool full, resume, quiet;
} options = {.address = DEFAULT_ADDRESS, .rate = 256u << 20, .parallel = 4};

static struct table_restore sql_table; /* if it has a database */
static struct buf new_login;           /* of a project that was restored under another name, in JSON */

static const struct cli_option option_table[] = {
    {"to", CLI_TEXT, &options.to, "PLACE", "create, schedule, archive: a directory, or s3://BUCKET/PREFIX"},
    {"from", CLI_TEXT, &options.from, "PLACE", "list, verify, forget, restore: likewise"},
    {"s3-endpoint", CLI_TEXT, &options.endpoint, "URL", "the S3 service of an s3:// place [$AWS_ENDPOINT_URL]"},
    {"key-file", CLI_TEXT, &options.key_file, "FILE",
     "the place is encrypted with the 64 hexadecimal digits in this file; further lines have earlier keys"},
    {"keep", CLI_NUMBER, &options.keep, "N", "create, schedule: removes all but the newest N backups [keeps all]", 1},
    {"full", CLI_FLAG, &options.full, NULL, "create, schedule: writes every block, also those that the place has"},
    {"every", CLI_DURATION, &options.every_ns, "TIME", "schedule: the time between two backups", NS_PER_S,
     8760 * (3600 * NS_PER_S)},
    {"at", CLI_TEXT, &options.at, "TIME",
     "restore: this second of the archive, such as 2026-12-28T09:14:00Z, or latest [the newest moment]"},
    {"sort-memory", CLI_SIZE, &options.sort_memory, "SIZE",
     "restore: sorts the archive's changes in $TMPDIR once they take more than this [64MiB]", 64 << 10,
     UINT64_C(64) << 30},
    {"project", CLI_TEXT, &options.project, "NAME",
     "restore: only this project, or its --table; a project with --as prints a new environment file"},
    {"project-user", CLI_TEXT, &options.project_user, "NAME",
     "restore of a project's SQL table: its administrator, with $CAIRN_PROJECT_PASSWORD [" PROJECT_FIRST_ROLE "]"},
    {"table", CLI_TEXT, &options.table, "NAME",
     "restore: only this key-value table, or with --database this SQL table"},
    {"database", CLI_TEXT, &options.database, "NAME", "restore: only this SQL database"},
    {"bucket", CLI_TEXT, &options.bucket, "NAME", "restore: only this bucket"},
    {"collection", CLI_TEXT, &options.collection, "DATABASE.NAME", "restore: only this collection"},
    {"as", CLI_TEXT, &options.as, "NAME", "restore: gives that part another name"},
    {"except", CLI_TEXT, &options.except, "NAME,…", "restore: everything but these key-value tables"},
    {"resume", CLI_FLAG, &options.resume, NULL, "restore: finishes the same restore, which was interrupted"},
    {"via", CLI_TEXT, &options.via, "WHO",
     "who moves the data: nodes, or client [the nodes if their --backup-places allows the place]"},
    {"rate", CLI_SIZE, &options.rate, "SIZE",
     "bytes a second to read from or write to the cluster; 0: no limit [256MiB]"},
    {"parallel", CLI_NUMBER, &options.parallel, "N", "tasks under way at once, on each node that moves data [4]", 1,
     64},
    {"quiet", CLI_FLAG, &options.quiet, NULL, "shows no progress"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
    CLI_JSON_OPTION,
};

void backup_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    backup_schedule_help();
    cli_help_text(
        "\nKeys for S3 are found as by the AWS SDKs: in $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY, a profile,\n"
        "a web identity, or the role of the container or the instance. $AWS_REGION names the region.\n"
        "\nExample: cairn backup schedule set --to /mnt/backups/shop --every 6h --retain 14d --archive\n"
        "         cairn backup create --to /mnt/backups/shop --keep 14\n"
        "         cairn backup restore --from /mnt/backups/shop --database shop --as shop_yesterday\n"
        "         cairn backup restore --from /mnt/backups/shop --at 2026-12-28T09:14:00Z\n");
}

struct command {
    const struct verb *verb;
    const char *argument; /* NULL: none */
    struct backup_run run;
    struct env_timer progress_timer;
    enum status status;
    struct backup_key key;
    struct buf path; /* of a directory, made absolute for the nodes */
    struct aws_config aws;
    char region[AWS_REGION_BYTES];
};

/* ---- progress ---- */

static bool line_is_open; /* a terminal shows a line of progress that the next one replaces */

static void clear_progress(void)
{
    if (line_is_open) fputs("\r\033[K", stderr);
    line_is_open = false;
}

static void print_note(const char *text)
{
    clear_progress();
    cli_error("%s", text);
}

static uint64_t progress_interval_ns(void) { return isatty(STDERR_FILENO) ? NS_PER_S / 4 : 10 * NS_PER_S; }

static void show_progress(struct env_timer *timer)
{
    const struct backup_progress *progress = &CONTAINER_OF(timer, struct command, progress_timer)->run.progress;
    char keys[32], bytes[32];
    env_timer_start(timer, progress_interval_ns());
    clear_progress();
    if (progress->stage == NULL) return;
    fputs(progress->stage, stderr);
    if (progress->nodes > 1) fprintf(stderr, " on %u nodes", progress->nodes);
    if (progress->done < progress->total)
        fprintf(stderr, ": %" PRIu64 " of %" PRIu64 ", %s keys, %s", progress->done, progress->total,
                cli_thousands(progress->keys, keys), cli_bytes(progress->bytes, bytes));
    line_is_open = isatty(STDERR_FILENO);
    if (!line_is_open) fputc('\n', stderr);
}

/* ---- verbs ---- */

static uint64_t now_ns(const struct backup_run *run) { return env_now_ns(env_loop_env(run->options.loop)); }

/* Ends the line about a backup or a restore. */
static void report_work(const struct backup_progress *progress, const char *name, uint64_t took_ns, FILE *out)
{
    CLI_RESULT(FIELD("name", name), FIELD("keys", progress->keys), FIELD("bytes", progress->bytes),
               FIELD("took_ms", took_ns / NS_PER_MS), FIELD("nodes", progress->nodes),
               FIELD("repeated_tasks", progress->repeated_tasks));
    if (cli_json) return;
    if (progress->nodes != 0) fprintf(out, ", by %u node%s", progress->nodes, progress->nodes == 1 ? "" : "s");
    if (progress->repeated_tasks != 0) fprintf(out, " (tasks repeated: %" PRIu64 ")", progress->repeated_tasks);
    fputc('\n', out);
}

static enum status make_backup(struct backup_run *run, char name[BACKUP_NAME_BYTES])
{
    char keys[32], bytes[32], stored[32], took[32];
    uint64_t began_ns = now_ns(run);
    enum status st = backup_create(run, (struct create_options){options.full, options.keep}, name);
    if (st != ST_OK) return error_prefix(&run->err, st, "no backup was made: ");
    clear_progress();
    cli_say("%s: %s keys and %s in %s; %s added to %s", name, cli_thousands(run->progress.keys, keys),
            cli_bytes(run->progress.bytes, bytes), cli_time(now_ns(run) - began_ns, took),
            cli_bytes(run->progress.stored_bytes, stored), options.to);
    report_work(&run->progress, name, now_ns(run) - began_ns, stdout);
    CLI_RESULT(FIELD("added_bytes", run->progress.stored_bytes));
    cli_result_end();
    fflush(stdout);
    return ST_OK;
}

static enum status check_place(struct backup_run *run, const char *just_made)
{
    enum status st = backup_check_place(run, just_made);
    if (st == ST_CORRUPT) print_note(FORGET_HINT);
    return st == ST_OK ? ST_OK : error_prefix(&run->err, st, "the backup is whole, but ");
}

static enum status create(struct backup_run *run, const char *unused)
{
    char name[BACKUP_NAME_BYTES];
    enum status st = make_backup(run, name);
    return st == ST_OK ? check_place(run, name) : st;
}

/* So that a restart does not shift the schedule. */
static uint64_t first_wait_ns(struct backup_run *run)
{
    struct backup_manifest newest;
    if (backup_open(run, NULL, &newest) != ST_OK) return 0;
    uint64_t wall_ms = env_wall_ms(env_loop_env(run->options.loop));
    uint64_t age_ms = wall_ms - MIN(hlc_ms(newest.inventory.moment), wall_ms);
    backup_manifest_deinit(&newest);
    return age_ms < options.every_ns / NS_PER_MS ? options.every_ns - age_ms * NS_PER_MS : 0;
}

static enum status schedule(struct backup_run *run, const char *unused)
{
    bool expected = false;
    for (uint64_t due_ns = now_ns(run) + first_wait_ns(run);;) {
        if (due_ns > now_ns(run)) fiber_sleep(due_ns - MIN(now_ns(run), due_ns));
        backup_run_deinit(run);
        *run = (struct backup_run){run->options};
        run->options.storage->was_used = false; /* an operator may move the place away between two backups */
        due_ns = now_ns(run) + options.every_ns;
        char name[BACKUP_NAME_BYTES];
        enum status made = make_backup(run, name);
        if (made != ST_OK || check_place(run, name) != ST_OK) print_note(run->err.text);
        if (made != ST_OK) due_ns = MIN(due_ns, now_ns(run) + RETRY_NS);
        expected = expected || backup_expect(run, 2 * options.every_ns / NS_PER_MS) == ST_OK;
    }
    return ST_OK;
}

static enum status expect(struct backup_run *run, const char *age)
{
    uint64_t age_ns;
    if (age == NULL || !parse_duration_ns(age, &age_ns))
        return error_set(&run->err, ST_INVALID,
                         "give the age at which a backup is overdue, such as 26h; or 0s for no alert");
    enum status st = backup_expect(run, (age_ns + NS_PER_MS - 1) / NS_PER_MS);
    if (st == ST_OK) cli_say("done\n");
    if (st == ST_OK) CLI_RESULT(FIELD("expected_within_ms", (age_ns + NS_PER_MS - 1) / NS_PER_MS));
    return st;
}

static enum status archive(struct backup_run *run, const char *unused)
{
    return error_prefix(&run->err, backup_archive(run), "not archiving: ");
}

static enum status end_archive(struct backup_run *run, const char *unused)
{
    enum status st = backup_end_archive(run);
    if (st == ST_OK) cli_say("the cluster no longer keeps changes for an archive\n");
    if (st == ST_OK) CLI_RESULT(FIELD("archives", false));
    return st;
}

static enum status dismiss(struct backup_run *run, const char *unused)
{
    enum status st = backup_dismiss_reminders(run);
    if (st == ST_OK) cli_say("the status no longer names what was not restored\n");
    if (st == ST_OK) CLI_RESULT(FIELD("dismissed", true));
    return st;
}

static enum status abandon(struct backup_run *run, const char *unused)
{
    bool existed;
    enum status st = backup_abandon_restore(run, &existed);
    if (st != ST_OK) return st;
    cli_say(existed ? "the restore is given up. Clients now see the part of the data that it has written\n"
                    : "no restore is unfinished\n");
    CLI_RESULT(FIELD("abandoned", existed));
    return ST_OK;
}

static enum status list_archive(struct backup_run *run)
{
    struct buf spans = {0};
    char first[BACKUP_NAME_BYTES], last[BACKUP_NAME_BYTES];
    enum status st = backup_archived_spans(run, &spans);
    for (size_t i = BUF_COUNT(spans, struct archived_span); i-- != 0;) {
        const struct archived_span *span = &BUF_ITEMS(spans, struct archived_span)[i];
        cli_say("archived from %s to %s\n", backup_time_text(span->first_second, first),
                backup_time_text(span->last_second, last));
        CLI_RESULT_ITEM("archived", FIELD("from", first), FIELD("to", last));
    }
    buf_deinit(&spans);
    return st;
}

static json_t *report_projects(const struct inventory *inventory)
{
    struct policy users;
    json_t *listed = json_array();
    if (!policy_decode(inventory->policy, &users)) return listed;
    for (const struct project *project = users.projects; project < users.projects + users.project_count; project++) {
        if (!project_is_whole(project)) continue;
        bool is_dropped = project->state == PROJECT_DROPPED, is_branch = project->branch.n != 0;
        cli_say("%s%s%s", json_array_size(listed) == 0 ? "  projects: " : ", ", project->name,
                is_dropped  ? " (dropped)"
                : is_branch ? " (branch)"
                            : "");
        json_array_append_new(
            listed, CLI_OBJECT(FIELD("name", project->name), FIELD("dropped", is_dropped), FIELD("branch", is_branch)));
    }
    if (json_array_size(listed) != 0) cli_say("\n");
    policy_deinit(&users);
    return listed;
}

static void print_backup(const char *name, const struct backup_manifest *manifest)
{
    uint64_t keys = ranges_count_keys(manifest->ranges, manifest->range_count), table_bytes = 0;
    char texts[3][32];
    for (size_t i = 0; i < manifest->range_count; i++) table_bytes += manifest->ranges[i].bytes;
    cli_say("%-20s  %5zu  %15s  %10s  %10s\n", name, manifest->inventory.node_count, cli_thousands(keys, texts[0]),
            cli_bytes(table_bytes, texts[1]), cli_bytes(manifest->chunks.bytes, texts[2]));
    CLI_RESULT_ITEM("backups", FIELD("name", name), FIELD("nodes", manifest->inventory.node_count), FIELD("keys", keys),
                    FIELD("table_bytes", table_bytes), FIELD("file_bytes", manifest->chunks.bytes),
                    FIELD("projects", report_projects(&manifest->inventory)));
}

static enum status list(struct backup_run *run, const char *unused)
{
    struct buf names = {0};
    size_t damaged = 0;
    enum status st = backup_list(run, &names);
    if (st == ST_OK) CLI_RESULT(FIELD("backups", json_array()), FIELD("archived", json_array()));
    if (st == ST_OK && names.n == 0) cli_say("%s holds no backups\n", options.from);
    if (names.n != 0) cli_say("%-20s  %5s  %15s  %10s  %10s\n", "NAME", "NODES", "KEYS", "TABLES", "FILES");
    for (size_t at = 0; st == ST_OK && at < names.n; at += BACKUP_NAME_BYTES) {
        const char *name = (const char *)names.p + at;
        struct backup_manifest manifest;
        if (backup_open(run, name, &manifest) == ST_OK) {
            print_backup(name, &manifest);
        } else if (run->err.status == ST_DENIED && at + BACKUP_NAME_BYTES == names.n) {
            st = ST_DENIED;
        } else {
            print_note(run->err.text);
            damaged++;
        }
        backup_manifest_deinit(&manifest);
    }
    buf_deinit(&names);
    if (st == ST_OK) st = list_archive(run);
    return damaged == 0 || st != ST_OK ? st
                                       : error_set(&run->err, ST_CORRUPT, "%zu of the backups can't be read", damaged);
}

static void print_whole(const struct backup_run *run, const char *name)
{
    char blocks[32], bytes[32];
    clear_progress();
    cli_bytes(run->progress.bytes, bytes);
    if (name != NULL) cli_say("%s is whole: %s blocks, %s\n", name, cli_thousands(run->progress.total, blocks), bytes);
    else if (run->progress.total != 0) cli_say("the archive is whole: %s\n", bytes);
    if (name != NULL)
        CLI_RESULT_ITEM("whole", FIELD("name", name), FIELD("blocks", run->progress.total),
                        FIELD("bytes", run->progress.bytes));
    else CLI_RESULT(FIELD("archive_bytes", run->progress.total != 0 ? run->progress.bytes : 0));
}

static enum status verify(struct backup_run *run, const char *wanted)
{
    bool is_recorded;
    CLI_RESULT(FIELD("whole", json_array()));
    enum status st = backup_verify_place(run, wanted, print_whole, &is_recorded);
    if (st == ST_OK && wanted == NULL && run->options.key != NULL && run->options.key->other_count != 0) {
        cli_say("the place %s\n",
                run->progress.has_used_other_key ? "still needs more than the first key" : "needs only the first key");
        CLI_RESULT(FIELD("needs_earlier_keys", run->progress.has_used_other_key));
    }
    if (st == ST_CORRUPT && !is_recorded)
        print_note("no cluster raises an alert for this: that needs --address of the backup's cluster, and a login");
    return st == ST_OK ? backup_check_expiry(run, &run->err) : st;
}

static enum status forget(struct backup_run *run, const char *name)
{
    if (name == NULL) return error_set(&run->err, ST_INVALID, "name the backup that can't be restored");
    enum status st = backup_forget(run, name);
    if (st == ST_OK) cli_say("the place no longer has the backup %s\n", name);
    if (st == ST_OK) CLI_RESULT(FIELD("forgotten", name));
    return st;
}

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != 0 ? value : otherwise;
}

static enum status restore_at(struct backup_run *run, const char *backup, const struct restore_options *what,
                              char out_name[BACKUP_NAME_BYTES])
{
    struct env *env = env_loop_env(run->options.loop);
    struct restore_time time = {.backup = backup, .takes_unarchived = options.at == NULL};
    char directory[PATH_MAX], blocks[PATH_MAX + 8];
    if (options.at != NULL) backup_time_parse(options.at, &time.second);
    snprintf(directory, sizeof directory, "%s/cairn-restore-%016" PRIx64, variable("TMPDIR", "/tmp"),
             env_random_u64(env));
    snprintf(blocks, sizeof blocks, "%s/blocks", directory);
    if (options.sort_memory != 0) run->options.limits.replay_bytes = options.sort_memory;
    time.scratch = storage_open_directory(env, run->options.worker, directory);
    enum status st = backup_restore_at(run, &time, what);
    time.scratch->ops->close(time.scratch);
    (void)env_dir_remove(env, blocks, NULL);
    (void)env_dir_remove(env, directory, NULL);
    memcpy(out_name, time.restored, BACKUP_NAME_BYTES);
    return st;
}

static enum status restore_backup(struct backup_run *run, const char *backup, const struct restore_options *what,
                                  char out_name[BACKUP_NAME_BYTES])
{
    struct backup_manifest manifest;
    enum status st = backup_open(run, backup, &manifest);
    if (st == ST_OK) backup_note_newer(run, manifest.inventory.moment);
    if (st == ST_OK) st = backup_restore(run, &manifest, what);
    backup_name(manifest.inventory.moment, out_name);
    backup_manifest_deinit(&manifest);
    return st;
}

static bool restores_whole_project(void) { return options.project != NULL && options.table == NULL; }

static enum status restore(struct backup_run *run, const char *wanted)
{
    struct restore_options what = {.except = options.except, .resume = options.resume, .out_login = &new_login};
    const char *const names[] = {[RESTORE_TABLE] = options.table,
                                 [RESTORE_DATABASE] = options.database,
                                 [RESTORE_BUCKET] = options.bucket,
                                 [RESTORE_COLLECTION] = options.collection,
                                 [RESTORE_PROJECT] = restores_whole_project() ? options.project : NULL};
    for (enum restore_scope scope = RESTORE_TABLE; scope <= RESTORE_PROJECT; scope++)
        if (names[scope] != NULL) what.scope = scope;
    what.name = names[what.scope];
    what.new_name = options.as != NULL ? options.as : what.name;
    if (sql_table.database != NULL)
        what = (struct restore_options){RESTORE_SQL_TABLE,       options.database,
                                        sql_table.scratch,       .schema = sql_table.schema,
                                        .table = sql_table.name, .take_grant = table_restore_take_grant,
                                        .ctx = &sql_table};
    if (options.table != NULL) what.project = options.project;

    char name[BACKUP_NAME_BYTES], keys[32], bytes[32], took[32];
    uint64_t began_ns = now_ns(run);
    enum status st = (options.at != NULL || wanted == NULL ? restore_at : restore_backup)(run, wanted, &what, name);
    clear_progress();
    if (st != ST_OK) return st;
    FILE *report = restores_whole_project() ? stderr : stdout; /* the output may go into an environment file */
    if (!cli_json)
        fprintf(report, "%s %s keys and %s of %s in %s", sql_table.database != NULL ? "read" : "restored",
                cli_thousands(run->progress.keys, keys), cli_bytes(run->progress.bytes, bytes), name,
                cli_time(now_ns(run) - began_ns, took));
    report_work(&run->progress, name, now_ns(run) - began_ns, report);
    return ST_OK;
}

static const struct verb {
    const char *name;
    enum status (*run)(struct backup_run *run, const char *argument);
    const char **place; /* the option that it needs */
    bool takes_argument;
} verbs[] = {
    {"create", create, &options.to},
    {"schedule", schedule, &options.to},
    {"list", list, &options.from},
    {"verify", verify, &options.from, true},
    {"forget", forget, &options.from, true},
    {"restore", restore, &options.from, true},
    {"expect", expect, NULL, true},
    {"archive", archive, &options.to},
    {"end-archive", end_archive},
    {"dismiss", dismiss},
    {"abandon", abandon},
};

/* ---- running one ---- */

static enum backup_via chosen_via(void)
{
    if (options.via == NULL) return VIA_ANY;
    return strcmp(options.via, "nodes") == 0 ? VIA_NODES : VIA_CLIENT;
}

/* NULL if the options fit the verb. */
static const char *misuse(const struct verb *verb, int argc)
{
    int parts = (options.table != NULL || options.database != NULL) + (options.bucket != NULL) +
                (options.collection != NULL) + restores_whole_project();
    if (verb == NULL || (argc == 3 && !verb->takes_argument))
        return "write: cairn backup create | schedule [set | show | remove] | archive | end-archive | list | verify [NAME] | forget NAME | restore [NAME] | abandon | dismiss | expect AGE";
    if ((verb->place == &options.to) != (options.to != NULL))
        return "create, schedule and archive, and nothing else, need --to PLACE";
    if ((verb->place == &options.from) != (options.from != NULL))
        return "list, verify, forget and restore, and nothing else, need --from PLACE";
    if ((verb->run == schedule) != (options.every_ns != 0)) return "schedule, and nothing else, needs --every TIME";
    if (verb->run != create && verb->run != schedule && (options.keep != 0 || options.full))
        return "--keep and --full are for create and schedule";
    if (verb->run != restore && (parts != 0 || options.except != NULL || options.resume))
        return "a backup is always of the whole cluster: --project, --table, --database, --collection, --bucket, --except and --resume are for restore";
    if (options.key_file != NULL && verb->place == NULL) return "--key-file goes with --to or --from";
    if (options.at != NULL && verb->run != restore) return "--at is for restore";
    if (options.sort_memory != 0 && verb->run != restore) return "--sort-memory is for restore";
    if (options.at != NULL && !backup_time_parse(options.at, &(uint64_t){0}))
        return "--at takes a whole second with its zone, such as 2026-12-28T09:14:00Z or '2026-12-28 10:14:00+01'; or latest";
    if (options.at != NULL && chosen_via() == VIA_NODES)
        return "with --at, all data passes through this machine: leave out --via nodes";
    if (options.via != NULL && options.to == NULL && verb->run != restore)
        return "--via is for create, schedule, archive and restore";
    if (chosen_via() == VIA_CLIENT && strcmp(options.via, "client") != 0) return "--via takes nodes or client";
    if (parts + (options.except != NULL) > 1)
        return "give only one of --project, --table or --database, --collection, --bucket and --except; or --project with --table";
    if (options.project_user != NULL && (options.project == NULL || options.database == NULL))
        return "--project-user is for the restore of a project's SQL table";
    if (options.table != NULL && options.database != NULL && options.resume)
        return "the restore of an SQL table is atomic: run it again without --resume";
    if (restores_whole_project() && options.resume)
        return "the restore of a project is atomic: run it again without --resume";
    return options.as != NULL && parts == 0 ? "--as needs --table, --database, --collection, --bucket or --project"
                                            : NULL;
}

static enum status read_key(struct command *c)
{
    enum { KEY_TEXT_BYTES_MAX = 255 };
    struct backup_run *run = &c->run;
    struct buf text = {0};
    enum status st = text_file_read_unchecked(options.key_file, KEY_TEXT_BYTES_MAX, &text, &run->err);
    run->options.key = &c->key;
    if (st == ST_TOO_LARGE || (st == ST_OK && !backup_key_parse(buf_view(&text), &c->key)))
        st = error_set(&run->err, ST_INVALID, "%s must hold " BACKUP_KEY_FORM, options.key_file);
    buf_deinit(&text);
    return st;
}

static const char *absolute_path(const char *path, struct buf *out)
{
    char directory[PATH_MAX];
    if (path[0] == '/' || getcwd(directory, sizeof directory) == NULL) return path;
    buf_printf(out, "%s/%s%c", directory, path, 0);
    return (const char *)out->p;
}

static enum status open_place(struct command *c, const char *place)
{
    struct backup_run *run = &c->run;
    struct backup_options *o = &run->options;
    if (strstr(place, "://") == NULL) {
        o->storage = storage_open_directory(env_loop_env(o->loop), o->worker, place);
        o->place.location = absolute_path(place, &c->path);
        return ST_OK;
    }
    if (strncmp(place, STORAGE_S3_SCHEME, strlen(STORAGE_S3_SCHEME)) != 0)
        return error_set(&run->err, ST_INVALID, "'%.100s' is neither a directory nor s3://BUCKET/PREFIX", place);
    enum status st = aws_config_load(env_loop_env(o->loop), o->worker, &c->aws, &run->err);
    if (st != ST_OK) return st;
    /* Nodes of earlier releases expect a secret even without a key. */
    struct s3_account account = {options.endpoint, .secret = ""};
    if (account.endpoint == NULL) account.endpoint = aws_endpoint(&c->aws, "AWS_ENDPOINT_URL_S3", "s3");
    if (account.endpoint == NULL)
        return error_set(&run->err, ST_INVALID,
                         "name the S3 service with --s3-endpoint https://HOST, or $AWS_ENDPOINT_URL");
    account.region = aws_s3_region(&c->aws, account.endpoint, c->region);
    o->place = (struct backup_place){place, account, aws_keychain_new(o->loop, o->worker)};
    struct s3_client client = {o->loop, o->worker, .keychain = o->place.lent_keys, .note = o->note};
    return storage_open_s3(&client, place, &account, &o->storage, &run->err);
}

static void run_command(void *ctx)
{
    struct command *c = ctx;
    if (!options.quiet) env_timer_start(&c->progress_timer, progress_interval_ns());
    c->status = options.key_file != NULL ? read_key(c) : ST_OK;
    if (c->status == ST_OK && c->verb->place != NULL) c->status = open_place(c, *c->verb->place);
    if (c->status == ST_OK) c->status = c->verb->run(&c->run, c->argument);
    if (c->status != ST_OK) print_note(c->run.err.text);
    if (c->run.options.storage != NULL) c->run.options.storage->ops->close(c->run.options.storage);
    env_timer_stop(&c->progress_timer);
    env_real_loop_stop(c->run.options.loop);
}

static void run_in_loop(struct command *c)
{
    umask(077); /* a backup has all data, and the secrets of access keys */
    struct env *env = env_real_new();
    struct env_loop *loop = env_real_loop_new(env);
    c->run.options = (struct backup_options){
        .loop = loop,
        .fibers = fiber_pool_new(loop),
        .worker = env_worker_new_yielding(env, "backup", (unsigned)options.parallel),
        .address = options.address,
        .parallel = (unsigned)options.parallel,
        .bytes_per_s = options.rate,
        .patience_ns = PATIENCE_NS,
        .limits = BACKUP_LIMITS,
        .via = chosen_via(),
        .note = print_note};
    env_timer_init(loop, &c->progress_timer, show_progress);
    fiber_start(c->run.options.fibers, run_command, c);
    env_real_loop_run(loop);
    backup_run_deinit(&c->run);
    buf_deinit(&c->path);
    aws_keychain_free(c->run.options.place.lent_keys);
    aws_config_deinit(&c->aws);
    env_worker_free(c->run.options.worker);
    fiber_pool_free(c->run.options.fibers);
    env_real_loop_free(loop);
    env_real_free(env);
}

/* The cluster's administrators can't run SQL in a project, so that takes a second login. */
static enum status take_project_login(struct error *err)
{
    static char login[FULL_ROLE_NAME_MAX + 1];
    const char *user = options.project_user != NULL ? options.project_user : PROJECT_FIRST_ROLE;
    enum status st = project_check_name(options.project, err);
    if (st != ST_OK) return st;
    if (strchr(user, '~') != NULL || snprintf(login, sizeof login, "%s~%s", user, options.project) >= (int)sizeof login)
        return error_set(err, ST_INVALID, "--project-user takes a role's name, without its project");
    sql_table.user = login;
    sql_table.password = variable("CAIRN_PROJECT_PASSWORD", NULL);
    if (sql_table.password == NULL && isatty(STDIN_FILENO))
        sql_table.password = connection_ask_secret("Password of the project's administrator: ");
    if (sql_table.password != NULL) return ST_OK;
    return error_set(
        err, ST_INVALID,
        "set CAIRN_PROJECT_PASSWORD to the password of %s, or name another administrator with --project-user", login);
}

static void restore_sql_table(struct command *c)
{
    struct error err = {0};
    sql_table = (struct table_restore){options.address, options.database};
    c->status = options.project != NULL ? take_project_login(&err) : ST_OK;
    if (c->status == ST_OK) c->status = table_restore_begin(&sql_table, options.table, options.as, &err);
    if (c->status == ST_OK) {
        run_in_loop(c);
        if (c->status == ST_OK) c->status = table_restore_copy(&sql_table, &err);
        table_restore_end(&sql_table);
        buf_deinit(&sql_table.grants);
    }
    if (c->status != ST_OK && err.status != ST_OK) print_note(err.text);
    if (c->status != ST_OK) return;
    cli_say("restored the table %s.%s\n", sql_table.schema, sql_table.new_name);
    CLI_RESULT(FIELD("schema", sql_table.schema), FIELD("table", sql_table.new_name));
}

static bool print_new_environment(void)
{
    json_t *login = json_loadb((const char *)new_login.p, new_login.n, 0, NULL);
    bool is_printed = cli_json || project_print_environment(options.address, login);
    CLI_RESULT(FIELD("login", login));
    return is_printed;
}

int backup_main(int argc, char **argv)
{
    struct command c = {0};
    if (backup_schedule_is_meant(argc, argv)) return backup_schedule_main(argc, argv);
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 2)) return EXIT_USAGE;
    for (size_t i = 0; argc > 1 && i < ARRAY_COUNT(verbs); i++)
        if (strcmp(argv[1], verbs[i].name) == 0) c.verb = &verbs[i];
    if (misuse(c.verb, argc) != NULL) {
        cli_error("%s", misuse(c.verb, argc));
        return EXIT_USAGE;
    }
    c.argument = argc == 3 ? argv[2] : NULL;
    if (options.table != NULL && options.database != NULL) restore_sql_table(&c);
    else run_in_loop(&c);
    bool is_done = c.status == ST_OK && (new_login.n == 0 || print_new_environment());
    buf_deinit(&new_login);
    return is_done ? EXIT_OK : EXIT_FAILED;
}

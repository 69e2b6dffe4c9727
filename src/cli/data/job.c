/* job.c - cairn job: a client of the routes under /api/jobs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/job.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <time.h>

#include "base/hex.h"
#include "base/json.h"
#include "base/units.h"
#include "cli/files/remote.h"
#include "cli/text_file.h"
#include "job/job.h"

#define POLL_NS (200 * NS_PER_MS)

enum { FILES_MAX = 100, POLL_FAILURES_MAX = 50, NOT_GIVEN = JOB_REDUCERS_MAX + 1 };

static struct {
    const char *address, *input, *output, *mapper, *combiner, *reducer, *file;
    const char *statements, *database, *format;
    uint64_t reducers, split_bytes, task_memory_bytes, task_output_bytes, task_time_ns;
    bool no_wait, json, replaces;
    const char *files[FILES_MAX];
    size_t file_count;
    uint64_t id;
} options = {.address = DEFAULT_ADDRESS, .reducers = NOT_GIVEN};

/* The first COMMON_OPTIONS belong to every verb, and the others to mapreduce or sql. */
enum { COMMON_OPTIONS = 2 };
static const struct cli_option job_options[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"json", CLI_FLAG, &options.json, NULL, "print the node's answer as JSON", 0, 0},
    {"input", CLI_TEXT, &options.input, "PATH", "a file or a directory of the cluster: /BUCKET/NAME", 0, 0},
    {"output", CLI_TEXT, &options.output, "PATH", "a directory that does not exist yet", 0, 0},
    {"mapper", CLI_TEXT, &options.mapper, "COMMAND", "reads input lines, and writes KEY, a tab and VALUE", 0, 0},
    {"reducer", CLI_TEXT, &options.reducer, "COMMAND", "reads those lines sorted by key [none]", 0, 0},
    {"combiner", CLI_TEXT, &options.combiner, "COMMAND", "reduces each mapper's output first [none]", 0, 0},
    {"reducers", CLI_NUMBER, &options.reducers, "N", "reduce tasks, and so output files [1]", 0, JOB_REDUCERS_MAX},
    {"file", CLI_TEXT, &options.file, "FILE", "a local file for the programs (may be repeated), or with SQL", 0, 0},
    {"split-size", CLI_SIZE, &options.split_bytes, "SIZE", "of the input of one map task [64MiB]", 1, 1ull << 50},
    {"task-memory", CLI_SIZE, &options.task_memory_bytes, "SIZE", "that each process may use [1GiB]", 1, 1ull << 50},
    {"task-output", CLI_SIZE, &options.task_output_bytes, "SIZE", "that a program may write [4GiB]", 1, 1ull << 50},
    {"task-time", CLI_DURATION, &options.task_time_ns, "TIME", "for which a program may run [1h]", NS_PER_MS,
     30ull * 24 * 3600 * NS_PER_S},
    {"no-wait", CLI_FLAG, &options.no_wait, NULL, "return as soon as the job is submitted", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "of a SQL job [cairn]", 0, 0},
    {"format", CLI_TEXT, &options.format, "NAME", "of a SQL job's output: csv, json, parquet or text [csv]", 0, 0},
};

void job_help(void)
{
    cli_options_help(job_options, ARRAY_COUNT(job_options));
    cli_help_text(
        "\nExample: cairn job mapreduce --input /logs/in --output /logs/out --mapper 'cut -f 2' --reducer 'uniq -c'\n"
        "         cairn job sql --output /logs/hosts \"SELECT host, count(*) FROM read_csv('/logs/in') GROUP BY 1\"\n");
}

/* ---- requests ---- */

static enum status send_body(void *ctx, struct buf *out, struct error *err)
{
    struct bytes *body = ctx;
    buf_put_bytes(out, *body);
    body->n = 0;
    return ST_OK;
}

/* Calls /api/jobs, or /api/jobs/ID and the action if there is one. The caller decrefs *out, also after an error. */
static enum status call(struct remote *r, const char *method, const char *action, struct bytes body, json_t **out)
{
    char target[64] = "/api/jobs";
    if (action != NULL) snprintf(target, sizeof target, "/api/jobs/%" PRIu64 "%s", options.id, action);
    struct http_link_request request = {method, target, "Content-Type: application/json\r\n",
                                        body.n != 0 ? send_body : NULL, .ctx = &body};
    enum status st = http_link_request(r->link, &request, &r->err);
    *out = json_loadb((const char *)request.answer.p, request.answer.n, 0, NULL);
    buf_deinit(&request.answer);
    if (st != ST_OK || (request.status == 200 && *out != NULL)) return st;
    st = request.status >= 503 ? ST_UNAVAILABLE : ST_DENIED;
    if (remote_text(*out, "error")[0] != 0) return error_set(&r->err, st, "%s", remote_text(*out, "error"));
    return error_set(&r->err, st, "%s answered with HTTP status %d", r->address, request.status);
}

/* ---- printing ---- */

static void print_json(const json_t *answer)
{
    json_dumpf(answer, stdout, JSON_INDENT(2) | JSON_ENSURE_ASCII);
    putchar('\n');
}

static void print_indented(FILE *out, const char *text)
{
    while (text[0] != 0) {
        char line[JOB_STDERR_BYTES + 1];
        size_t length = strcspn(text, "\n");
        snprintf(line, sizeof line, "%.*s", (int)length, text);
        fputs("    ", out);
        remote_print(out, line);
        fputc('\n', out);
        text += length + (text[length] == '\n');
    }
}

static const char *progress_of(const json_t *job, char out[128])
{
    const json_t *stages = json_object_get(job, "stages");
    snprintf(out, 128, "%s%s", json_array_size(stages) == 0 ? remote_text(job, "type") : "",
             json_is_true(json_object_get(job, "failing")) ? ", failing" : "");
    for (size_t i = 0; i < json_array_size(stages); i++) {
        const json_t *stage = json_array_get(stages, i);
        size_t length = strlen(out);
        snprintf(out + length, 128 - length, "%s%s %" PRIu64 "/%" PRIu64, i != 0 ? ", " : "",
                 remote_text(stage, "name"), remote_number(stage, "done"), remote_number(stage, "tasks"));
    }
    return out;
}

static const char *time_of(const json_t *job, const char *key, char out[32])
{
    time_t seconds = (time_t)(remote_number(job, key) / 1000);
    struct tm parts;
    if (seconds == 0 || gmtime_r(&seconds, &parts) == NULL) return "";
    strftime(out, 32, "%Y-%m-%dT%H:%M:%SZ", &parts);
    return out;
}

static void print_field(const char *name, const char *value)
{
    if (value[0] == 0) return;
    printf("%-10s ", name);
    remote_print(stdout, value);
    putchar('\n');
}

static void print_attempt_name(const json_t *attempt)
{
    if (json_object_get(attempt, "stage") == NULL) { /* of a view or a topology */
        printf("entry %" PRIu64 " from node %" PRIu64, remote_number(attempt, "attempt"),
               remote_number(attempt, "node"));
        return;
    }
    printf("%s task %" PRIu64 ", attempt %" PRIu64 " on node %" PRIu64, remote_text(attempt, "stage"),
           remote_number(attempt, "task"), remote_number(attempt, "attempt"), remote_number(attempt, "node"));
}

static void print_job(const json_t *job)
{
    static const char *const texts[] = {"state", "input", "output", "mapper", "combiner", "reducer"};
    const json_t *running = json_object_get(job, "running"), *counters = json_object_get(job, "counters");
    char text[128];
    printf("%-10s %" PRIu64 "\n", "job", remote_number(job, "id"));
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) print_field(texts[i], remote_text(job, texts[i]));
    if (json_object_get(job, "node") != NULL) printf("%-10s %" PRIu64 "\n", "node", remote_number(job, "node"));
    print_indented(stdout, remote_text(job, "sql"));
    print_field("submitted", time_of(job, "submitted_ms", text));
    print_field("ended", time_of(job, "ended_ms", text));
    print_field("tasks", progress_of(job, text));
    for (size_t i = 0; i < json_array_size(running); i++) {
        printf("%-10s ", "running");
        print_attempt_name(json_array_get(running, i));
        putchar('\n');
    }
    for (size_t i = 0; i < json_array_size(counters); i++) {
        const json_t *counter = json_array_get(counters, i);
        printf("%-10s ", "counter");
        remote_print(stdout, remote_text(counter, "name"));
        printf(" = %" PRId64 "\n", (int64_t)json_integer_value(json_object_get(counter, "value")));
    }
    print_field("error", remote_text(job, "error"));
    print_indented(stdout, remote_text(job, "stderr"));
}

static void print_jobs(const json_t *answer)
{
    const json_t *jobs = json_object_get(answer, "jobs");
    printf("%-6s %-10s %-21s %-28s %s\n", "JOB", "STATE", "SUBMITTED", "TASKS", "OUTPUT");
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const json_t *job = json_array_get(jobs, i);
        char submitted[32], progress[128];
        printf("%-6" PRIu64 " %-10s %-21s %-28s ", remote_number(job, "id"), remote_text(job, "state"),
               time_of(job, "submitted_ms", submitted), progress_of(job, progress));
        remote_print(stdout, remote_text(job, "output"));
        putchar('\n');
    }
}

static void print_attempts(const json_t *answer)
{
    const json_t *attempts = json_object_get(answer, "attempts");
    for (size_t i = 0; i < json_array_size(attempts); i++) {
        const json_t *attempt = json_array_get(attempts, i);
        print_attempt_name(attempt);
        printf(": %s%s", remote_text(attempt, "outcome"), remote_text(attempt, "error")[0] != 0 ? ": " : "");
        remote_print(stdout, remote_text(attempt, "error"));
        putchar('\n');
        print_indented(stdout, remote_text(attempt, "stderr"));
    }
}

static void print_state(const json_t *job)
{
    printf("job %" PRIu64 " %s\n", remote_number(job, "id"), remote_text(job, "state"));
}

static void print_forgotten(const json_t *job)
{
    printf("the position of job %" PRIu64 " is discarded\n", remote_number(job, "id"));
}

/* ---- mapreduce and sql ---- */

/* Reads one byte more than a job may have, so that the excess shows. */
static enum status read_file(const char *path, struct buf *content, struct error *err)
{
    FILE *file = fopen(path, "rb");
    if (file == NULL) return error_set(err, ST_IO, "can't open '%s': %s", path, strerror(errno));
    buf_reserve(content, JOB_FILES_BYTES_MAX + 1);
    content->n = fread(content->p, 1, JOB_FILES_BYTES_MAX + 1, file);
    enum status st = ferror(file) ? error_set(err, ST_IO, "can't read '%s': %s", path, strerror(errno)) : ST_OK;
    fclose(file);
    return st;
}

static enum status put_file(struct json *j, const char *path, struct error *err)
{
    struct buf content = {0}, hex = {0};
    enum status st = read_file(path, &content, err);
    if (st == ST_OK && j->out->n / 2 + content.n > JOB_FILES_BYTES_MAX + (64 << 10))
        st = error_set(err, ST_TOO_LARGE, "the files of a job may have %d MiB together", JOB_FILES_BYTES_MAX >> 20);
    hex_format(buf_view(&content), (char *)buf_extend(&hex, 2 * content.n + 1));
    json_begin_object(j, NULL);
    json_put_text(j, "name", strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path);
    json_put_text(j, "hex", (const char *)hex.p);
    json_end_object(j);
    buf_deinit(&content);
    buf_deinit(&hex);
    return st;
}

static enum status make_sql_submission(struct buf *out, struct error *err)
{
    struct json j = {out};
    struct buf text = {0};
    enum status st = options.statements == NULL ? text_file_read(options.files[0], JOB_FILES_BYTES_MAX, &text, err)
                                                : ST_OK;
    buf_put_u8(&text, 0);
    json_begin_object(&j, NULL);
    json_put_text(&j, "type", "sql");
    json_put_text(&j, "sql", options.statements != NULL ? options.statements : (const char *)text.p);
    if (options.database != NULL) json_put_text(&j, "database", options.database);
    if (options.output != NULL) json_put_text(&j, "output", remote_path(options.output));
    if (options.format != NULL) json_put_text(&j, "format", options.format);
    json_end_object(&j);
    buf_deinit(&text);
    return st;
}

static enum status make_submission(struct buf *out, struct error *err)
{
    struct json j = {out};
    enum status st = ST_OK;
    json_begin_object(&j, NULL);
    json_put_text(&j, "type", "mapreduce");
    json_put_text(&j, "input", remote_path(options.input));
    json_put_text(&j, "output", remote_path(options.output));
    json_put_text(&j, "mapper", options.mapper);
    if (options.combiner != NULL) json_put_text(&j, "combiner", options.combiner);
    if (options.reducer != NULL) json_put_text(&j, "reducer", options.reducer);
    if (options.reducers != NOT_GIVEN) json_put_u64(&j, "reducers", options.reducers);
    if (options.split_bytes != 0) json_put_u64(&j, "split_bytes", options.split_bytes);
    if (options.task_memory_bytes != 0) json_put_u64(&j, "task_memory_bytes", options.task_memory_bytes);
    if (options.task_output_bytes != 0) json_put_u64(&j, "task_output_bytes", options.task_output_bytes);
    if (options.task_time_ns != 0) json_put_u64(&j, "task_time_ms", options.task_time_ns / NS_PER_MS);
    json_begin_array(&j, "files");
    for (size_t i = 0; st == ST_OK && i < options.file_count; i++) st = put_file(&j, options.files[i], err);
    json_end_array(&j);
    json_end_object(&j);
    return st;
}

/* Shows progress on stderr until the job has ended. The caller decrefs *job. */
static enum status follow(struct remote *r, json_t **job)
{
    char shown[128] = "", progress[128];
    for (unsigned failures = 0;; fiber_sleep(POLL_NS)) {
        json_decref(*job);
        enum status st = call(r, "GET", "", (struct bytes){0}, job);
        if (st == ST_UNAVAILABLE && ++failures < POLL_FAILURES_MAX) continue;
        if (st != ST_OK)
            return error_prefix(&r->err, st,
                                "job %" PRIu64 " goes on, but its progress can't be read here: ", options.id);
        failures = 0;
        if (strcmp(progress_of(*job, progress), shown) != 0)
            fprintf(stderr, "job %" PRIu64 ": %s\n", options.id, progress);
        memcpy(shown, progress, sizeof shown);
        if (strcmp(remote_text(*job, "state"), "running") != 0) return ST_OK;
    }
}

static enum status report_end(struct remote *r, const json_t *job)
{
    const char *state = remote_text(job, "state");
    if (options.json) print_json(job);
    if (strcmp(state, "succeeded") == 0) {
        if (!options.json) print_state(job);
        return ST_OK;
    }
    if (strcmp(state, "cancelled") == 0)
        return error_set(&r->err, ST_CANCELLED, "job %" PRIu64 " was cancelled", options.id);
    print_indented(stderr, remote_text(job, "stderr"));
    return error_set(&r->err, ST_INVALID, "job %" PRIu64 " failed: %s", options.id, remote_text(job, "error"));
}

static enum status submit(struct remote *r, void *ctx)
{
    const enum job_kind *kind = ctx;
    struct buf body = {0};
    json_t *job = NULL;
    enum status st = (*kind == JOB_SQL ? make_sql_submission : make_submission)(&body, &r->err);
    if (st == ST_OK) st = call(r, "POST", NULL, buf_view(&body), &job);
    options.id = remote_number(job, "id");
    if (st == ST_OK && options.no_wait) {
        if (options.json) print_json(job);
        else printf("job %" PRIu64 " submitted\n", options.id);
    } else if (st == ST_OK) {
        st = follow(r, &job);
        if (st == ST_OK) st = report_end(r, job);
    }
    json_decref(job);
    buf_deinit(&body);
    return st;
}

/* Takes out every --file, which is the one option that may be repeated. */
static bool take_files(int *argc, char **argv)
{
    int kept = 1, inputs = 0;
    for (int i = 1; i < *argc; i++) {
        bool is_joined = strncmp(argv[i], "--file=", strlen("--file=")) == 0;
        inputs += strcmp(argv[i], "--input") == 0 || strncmp(argv[i], "--input=", strlen("--input=")) == 0;
        if (!is_joined && (strcmp(argv[i], "--file") != 0 || i + 1 == *argc)) {
            argv[kept++] = argv[i];
        } else if (options.file_count == FILES_MAX) {
            cli_error("a job has at most %d files", FILES_MAX);
            return false;
        } else {
            options.files[options.file_count++] = is_joined ? argv[i] + strlen("--file=") : argv[++i];
        }
    }
    *argc = kept;
    if (inputs > 1) cli_error("a job has one --input: name a directory to read several files");
    return inputs <= 1;
}

/* ---- topologies ---- */

/* The files that the description lists lie beside it. */
static enum status put_topology_files(struct json *j, const char *path, const json_t *files, struct error *err)
{
    const char *slash = strrchr(path, '/');
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && files != NULL && (!json_is_array(files) || i < json_array_size(files)); i++) {
        const char *name = json_string_value(json_array_get(files, i));
        char beside[PATH_MAX];
        if (name == NULL) return error_set(err, ST_INVALID, "%s: 'files' must be a list of file names", path);
        snprintf(beside, sizeof beside, "%.*s%s", slash != NULL && name[0] != '/' ? (int)(slash + 1 - path) : 0, path,
                 name);
        st = put_file(j, beside, err);
    }
    return st;
}

static void print_warnings(const json_t *warnings)
{
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        if (!json_is_string(json_array_get(warnings, i))) continue;
        fputs("cairn: warning: ", stderr);
        remote_print(stderr, json_string_value(json_array_get(warnings, i)));
        fputc('\n', stderr);
    }
}

static enum status run_topology(struct remote *r, void *ctx)
{
    const char *path = ctx;
    json_error_t problem;
    struct buf text = {0};
    enum status st = text_file_read(path, JOB_FILES_BYTES_MAX, &text, &r->err);
    json_t *topology = st == ST_OK ? json_loadb((const char *)text.p, text.n, JSON_REJECT_DUPLICATES, &problem) : NULL;
    json_t *job = NULL;
    buf_deinit(&text);
    if (st != ST_OK) return st;
    if (topology == NULL) return error_set(&r->err, ST_INVALID, "%s, line %d: %s", path, problem.line, problem.text);
    struct buf body = {0};
    struct json j = {&body};
    json_begin_object(&j, NULL);
    json_put_text(&j, "type", "topology");
    json_begin_array(&j, "files");
    st = put_topology_files(&j, path, json_object_get(topology, "files"), &r->err);
    json_end_array(&j);
    json_object_del(topology, "files");
    size_t length = json_dumpb(topology, NULL, 0, JSON_COMPACT);
    buf_printf(&body, ",\"topology\":");
    json_dumpb(topology, (char *)buf_extend(&body, length), length, JSON_COMPACT);
    json_end_object(&j);
    if (st == ST_OK) st = call(r, "POST", options.replaces ? "/replace" : NULL, buf_view(&body), &job);
    print_warnings(json_object_get(job, "warnings"));
    if (st == ST_OK && options.json) print_json(job);
    else if (st == ST_OK)
        printf("job %" PRIu64 " %s\n", remote_number(job, "id"), options.replaces ? "replaced" : "submitted");
    json_decref(job);
    json_decref(topology);
    buf_deinit(&body);
    return st;
}

/* ---- the other verbs ---- */

struct verb {
    const char *name, *method, *action; /* action NULL: it takes no id */
    void (*print)(const json_t *answer);
};

static enum status ask(struct remote *r, void *ctx)
{
    const struct verb *verb = ctx;
    json_t *answer = NULL;
    enum status st = call(r, verb->method, verb->action, (struct bytes){0}, &answer);
    if (st == ST_OK) (options.json ? print_json : verb->print)(answer);
    json_decref(answer);
    return st;
}

static bool lacks_mapreduce_options(void)
{
    return options.input == NULL || options.output == NULL || options.mapper == NULL || options.database != NULL ||
           options.format != NULL;
}

static bool fits_sql(int argc)
{
    return (size_t)argc + options.file_count == 3 && options.input == NULL && options.mapper == NULL &&
           options.combiner == NULL && options.reducer == NULL && options.reducers == NOT_GIVEN &&
           options.split_bytes == 0 && options.task_memory_bytes == 0 && options.task_output_bytes == 0 &&
           options.task_time_ns == 0;
}

static bool has_mapreduce_options(void)
{
    for (size_t i = COMMON_OPTIONS; i < ARRAY_COUNT(job_options); i++) {
        const struct cli_option *o = &job_options[i];
        if (o->type == CLI_TEXT && *(const char **)o->out != NULL) return true;
        if ((o->type == CLI_SIZE || o->type == CLI_DURATION) && *(uint64_t *)o->out != 0) return true;
    }
    return options.reducers != NOT_GIVEN || options.no_wait || options.file_count != 0;
}

int job_main(int argc, char **argv)
{
    static struct verb verbs[] = {{"list", "GET", NULL, print_jobs},
                                  {"show", "GET", "", print_job},
                                  {"logs", "GET", "/logs", print_attempts},
                                  {"cancel", "POST", "/cancel", print_state},
                                  {"pause", "POST", "/pause", print_state},
                                  {"resume", "POST", "/resume", print_state},
                                  {"forget", "POST", "/forget", print_forgotten}};
    if (!take_files(&argc, argv) || !cli_options(job_options, ARRAY_COUNT(job_options), &argc, argv, 3))
        return EXIT_USAGE;
    const char *name = argc > 1 ? argv[1] : "";
    if (strcmp(name, "mapreduce") == 0 && argc == 2 && !lacks_mapreduce_options())
        return remote_command(options.address, submit, &(enum job_kind){JOB_MAPREDUCE});
    options.statements = argc > 2 ? argv[2] : NULL;
    if (strcmp(name, "sql") == 0 && fits_sql(argc))
        return remote_command(options.address, submit, &(enum job_kind){JOB_SQL});
    if (strcmp(name, "run") == 0 && argc == 3 && !has_mapreduce_options())
        return remote_command(options.address, run_topology, argv[2]);
    options.replaces = strcmp(name, "replace") == 0;
    if (options.replaces && argc == 4 && parse_number(argv[2], &options.id) && !has_mapreduce_options())
        return remote_command(options.address, run_topology, argv[3]);
    for (size_t i = 0; i < ARRAY_COUNT(verbs) && !has_mapreduce_options(); i++) {
        bool fits = verbs[i].action == NULL ? argc == 2 : argc == 3 && parse_number(argv[2], &options.id);
        if (fits && strcmp(name, verbs[i].name) == 0) return remote_command(options.address, ask, &verbs[i]);
    }
    if (strcmp(name, "sql") == 0)
        cli_error(
            "cairn job sql takes the statements or one --file, and may have --output, --format, --database and --no-wait");
    else
        cli_error(
            "say what to do: cairn job mapreduce --input PATH --output PATH --mapper COMMAND, sql STATEMENTS, run FILE, list, show ID, logs ID, cancel ID, forget ID, pause ID, resume ID or replace ID FILE");
    return EXIT_USAGE;
}

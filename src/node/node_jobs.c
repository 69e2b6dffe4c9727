/* node_jobs.c - the HTTP routes of jobs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * GET  /api/jobs, /api/jobs/ID, /api/jobs/ID/logs
 * POST /api/jobs, /api/jobs/ID/cancel, /api/jobs/ID/pause, /api/jobs/ID/resume, /api/jobs/ID/replace,
 *      /api/jobs/ID/forget */
#include "node/node_jobs.h"

#include <jansson.h>

#include "base/hex.h"
#include "base/json.h"
#include "job/report.h"
#include "job/scheduler.h"
#include "job/sql_job.h"
#include "job/submit.h"
#include "job/topology/topology.h"
#include "node/admin/node_login.h"
#include "node/admin/node_transfer.h"
#include "node/project/served.h"
#include "sql/session/session.h"
#include "wire/http/http_guard.h"

#define PREFIX "/api/jobs"

enum { BODY_BYTES_MAX = 3 * JOB_FILES_BYTES_MAX };

bool node_is_job_route(const char *path)
{
    return strcmp(path, PREFIX) == 0 || strncmp(path, PREFIX "/", strlen(PREFIX "/")) == 0;
}

/* ---- the body of a submission ---- */

static enum status read_body(struct http_transfer *t, json_t **out, struct error *err)
{
    struct buf body = {0};
    struct bytes piece;
    json_error_t problem;
    enum status st;
    while ((st = http_transfer_read(t, &piece, err)) == ST_OK && piece.n != 0 && body.n <= BODY_BYTES_MAX) {
        buf_put_bytes(&body, piece);
        http_transfer_hold(t, body.n);
    }
    if (st == ST_OK && body.n > BODY_BYTES_MAX)
        st = error_set(err, ST_TOO_LARGE, "the request is larger than %d MiB", BODY_BYTES_MAX >> 20);
    if (st == ST_OK) *out = json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES, &problem);
    if (st == ST_OK && !json_is_object(*out)) st = error_set(err, ST_INVALID, "the body must be a JSON object");
    buf_deinit(&body);
    return st;
}

static bool put_hex(const char *hex, struct buf *out)
{
    buf_put_varint(out, strlen(hex) / 2);
    return hex_decode_lower(bytes_str(hex), out);
}

static enum status take_files(const json_t *list, struct buf *out, struct error *err)
{
    bool good = json_is_array(list);
    for (size_t i = 0; good && i < json_array_size(list); i++) {
        const json_t *file = json_array_get(list, i);
        const char *name = json_string_value(json_object_get(file, "name"));
        const char *text = json_string_value(json_object_get(file, "text"));
        const char *hex = json_string_value(json_object_get(file, "hex"));
        good = name != NULL && json_object_size(file) == 2;
        if (good) buf_put_lp(out, bytes_str(name));
        if (good && text != NULL) buf_put_lp(out, bytes_str(text));
        else good = good && hex != NULL && put_hex(hex, out);
    }
    if (good) return ST_OK;
    return error_set(err, ST_INVALID, "'files' must be a list of objects with 'name', and 'text' or lower-case 'hex'");
}

static enum status take_field(const char *name, const json_t *value, struct job_spec *spec, struct error *err)
{
    const struct {
        const char *name;
        char *text;
        size_t size;
        uint64_t *number;
    } fields[] = {
        {"input", spec->input, sizeof spec->input},
        {"output", spec->output, sizeof spec->output},
        {"mapper", spec->mapper, sizeof spec->mapper},
        {"combiner", spec->combiner, sizeof spec->combiner},
        {"reducer", spec->reducer, sizeof spec->reducer},
        {"reducers", .number = &spec->reducers},
        {"split_bytes", .number = &spec->split_bytes},
        {"task_memory_bytes", .number = &spec->task_memory_bytes},
        {"task_output_bytes", .number = &spec->task_output_bytes},
        {"task_time_ms", .number = &spec->task_time_ms},
    };
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) {
        if (strcmp(name, fields[i].name) != 0) continue;
        if (fields[i].number != NULL) {
            if (!json_is_integer(value) || json_integer_value(value) < 0)
                return error_set(err, ST_INVALID, "'%s' must be a whole number, 0 or more", name);
            *fields[i].number = (uint64_t)json_integer_value(value);
        } else {
            if (!json_is_string(value) || json_string_length(value) >= fields[i].size)
                return error_set(err, ST_INVALID, "'%s' must be a text of at most %zu bytes", name, fields[i].size - 1);
            memcpy(fields[i].text, json_string_value(value), json_string_length(value) + 1);
        }
        return ST_OK;
    }
    return error_set(err, ST_INVALID, "a job has no field '%.60s'", name);
}

static enum status take_spec(json_t *body, struct job_spec *spec, struct buf *files, struct error *err)
{
    const char *type = json_string_value(json_object_get(body, "type"));
    enum status st = ST_OK;
    if (type == NULL || strcmp(type, "mapreduce") != 0)
        return error_set(err, ST_UNSUPPORTED, "'type' must be \"mapreduce\", \"sql\" or \"topology\"");
    job_spec_default(spec);
    for (void *at = json_object_iter(body); st == ST_OK && at != NULL; at = json_object_iter_next(body, at)) {
        const char *name = json_object_iter_key(at);
        if (strcmp(name, "files") == 0) st = take_files(json_object_iter_value(at), files, err);
        else if (strcmp(name, "type") != 0) st = take_field(name, json_object_iter_value(at), spec, err);
    }
    if (json_object_get(body, "reducers") == NULL) spec->reducers = spec->reducer[0] != 0;
    return st;
}

/* ---- routes ---- */

/* What a submission is answered with. */
struct acceptance {
    bool replaces; /* the topology that has the id */
    uint64_t id;
    struct buf warnings; /* texts, each with a zero byte */
};

static enum status submit_topology(const struct shard *s, const json_t *body, struct principal principal,
                                   struct job_store *store, struct acceptance *accepted)
{
    const json_t *description = json_object_get(body, "topology"), *list = json_object_get(body, "files");
    struct buf files = {0};
    if (!json_is_object(description) || json_object_size(body) != 2u + (list != NULL))
        return error_set(&store->client.err, ST_INVALID,
                         "a topology has the fields 'type', 'topology' (an object) and perhaps 'files'");
    struct buf text = {0};
    size_t length = json_dumpb(description, NULL, 0, JSON_COMPACT);
    json_dumpb(description, (char *)buf_extend(&text, length), length, JSON_COMPACT);
    enum status st = list != NULL ? take_files(list, &files, &store->client.err) : ST_OK;
    struct data *data = data_of(store->client.session);
    struct topology_submission submission = {buf_view(&text),         buf_view(&files), data_servers(data)->sql,
                                             s->options.job_programs, principal,        &accepted->warnings};
    if (st == ST_OK)
        st = accepted->replaces ? topology_replace(store, accepted->id, &submission)
                                : topology_submit(store, &submission, &accepted->id);
    buf_deinit(&text);
    buf_deinit(&files);
    return st;
}

static enum status submit_sql(json_t *body, struct principal principal, struct job_store *store, uint64_t *out_id)
{
    struct sql_job_request request = {.principal = principal};
    json_error_t problem;
    const char *type;
    if (json_unpack_ex(body, &problem, JSON_STRICT, "{s:s, s:s, s?s, s?s, s?s}", "type", &type, "sql",
                       &request.statements, "database", &request.database, "output", &request.output, "format",
                       &request.format) != 0)
        return error_set(&store->client.err, ST_INVALID,
                         "a SQL job has the text 'sql', and may have the texts 'database', 'output' and 'format': %s",
                         problem.text);
    enum status st = job_store_attach(store);
    return st == ST_OK ? sql_job_submit(store, &request, out_id) : st;
}

static enum status submit_mapreduce(const struct shard *s, json_t *body, struct job_store *store, uint64_t *out_id)
{
    struct job_spec spec;
    struct buf files = {0};
    if (data_refuse_in_project(data_of(store->client.session), "running programs on the nodes", &store->client.err) !=
        ST_OK)
        return ST_DENIED;
    if (!s->options.job_programs)
        return error_set(
            &store->client.err, ST_DENIED,
            "this node does not run programs: send the job to a node that was started with --job-programs");
    enum status st = take_spec(body, &spec, &files, &store->client.err);
    if (st == ST_OK) st = job_store_attach(store);
    if (st == ST_OK) st = job_submit(store, &spec, buf_view(&files), out_id);
    buf_deinit(&files);
    return st;
}

static bool has_type(const json_t *body, const char *wanted)
{
    const char *type = json_string_value(json_object_get(body, "type"));
    return type != NULL && strcmp(type, wanted) == 0;
}

static enum status submit(const struct shard *s, json_t *body, struct job_store *store, struct acceptance *accepted)
{
    struct principal principal = store->client.requester.principal;
    if (accepted->replaces && !has_type(body, "topology"))
        return error_set(&store->client.err, ST_INVALID, "'type' must be \"topology\"");
    enum status st = has_type(body, "sql")        ? submit_sql(body, principal, store, &accepted->id)
                     : has_type(body, "topology") ? submit_topology(s, body, principal, store, accepted)
                                                  : submit_mapreduce(s, body, store, &accepted->id);
    if (st == ST_OK) project_expect_job(data_of(store->client.session));
    return st;
}

enum status node_submit_finite_job(const struct shard *s, struct bytes text, struct job_store *store, uint64_t *out_id)
{
    struct acceptance accepted = {0};
    json_error_t problem;
    if (text.n > BODY_BYTES_MAX)
        return error_set(&store->client.err, ST_TOO_LARGE, "the job is larger than %d MiB", BODY_BYTES_MAX >> 20);
    json_t *body = json_loadb((const char *)text.p, text.n, JSON_REJECT_DUPLICATES, &problem);
    enum status st = has_type(body, "sql") || has_type(body, "mapreduce")
                         ? submit(s, body, store, &accepted)
                         : error_set(&store->client.err, ST_INVALID,
                                     "a job is a JSON object whose 'type' is \"sql\" or \"mapreduce\"");
    json_decref(body);
    *out_id = accepted.id;
    return st;
}

static enum status answer_submission(struct shard *s, struct http_transfer *t, struct job_store *store,
                                     struct acceptance accepted, struct buf *out)
{
    struct json j = {out};
    json_t *body = NULL;
    enum status st = read_body(t, &body, &store->client.err);
    if (st == ST_OK) st = submit(s, body, store, &accepted);
    json_begin_object(&j, NULL);
    json_put_u64(&j, "id", accepted.id);
    if (accepted.warnings.n != 0) {
        const char *texts = (const char *)accepted.warnings.p;
        json_begin_array(&j, "warnings");
        for (size_t at = 0; at < accepted.warnings.n; at += strlen(texts + at) + 1) json_put_text(&j, NULL, texts + at);
        json_end_array(&j);
    }
    json_end_object(&j);
    json_decref(body);
    buf_deinit(&accepted.warnings);
    return st;
}

/* A project gets no partition for a mere look. */
static enum status list_jobs(struct job_store *store, struct buf *out)
{
    struct data_session *session = store->client.session;
    if (data_project(data_of(session)) != PROJECT_DEFAULT &&
        data_internal_table_open(session, JOB_TABLE, &store->table, &store->client.err) == ST_NOT_FOUND) {
        buf_printf(out, "{\"jobs\":[]}");
        return ST_OK;
    }
    enum status st = job_store_attach(store);
    return st == ST_OK ? job_report(store, REPORT_ALL_JOBS, 0, out) : st;
}

static enum status route(struct shard *s, struct http_transfer *t, struct job_store *store, struct buf *out)
{
    const struct http_head *head = http_transfer_head(t);
    const char *rest = head->path + strlen(PREFIX);
    bool is_post = strcmp(head->method, "POST") == 0, is_get = strcmp(head->method, "GET") == 0;
    uint64_t id = 0;
    if (rest[0] == 0 && is_get) return list_jobs(store, out);
    if (rest[0] == 0 && is_post) return answer_submission(s, t, store, (struct acceptance){0}, out);
    rest += rest[0] == '/';
    const char *action = rest + strcspn(rest, "/");
    bool cancels = strcmp(action, "/cancel") == 0, replaces = strcmp(action, "/replace") == 0,
         pauses = strcmp(action, "/pause") == 0, forgets = strcmp(action, "/forget") == 0;
    bool is_known = is_post ? cancels || replaces || pauses || forgets || strcmp(action, "/resume") == 0
                            : is_get && (action[0] == 0 || strcmp(action, "/logs") == 0);
    if (!is_known || !bytes_to_u64(bytes_of(rest, (size_t)(action - rest)), &id))
        return error_set(&store->client.err, ST_NOT_FOUND, "there is no route %s %.100s", head->method, head->path);
    if (replaces) return answer_submission(s, t, store, (struct acceptance){true, id}, out);
    enum status st = job_store_attach(store);
    if (st == ST_OK && is_post)
        st = cancels   ? job_cancel(store, id)
             : forgets ? topology_forget(store, id)
                       : topology_set_paused(store, id, pauses);
    if (st == ST_OK && is_post) project_expect_job(http_transfer_data(t));
    return st == ST_OK ? job_report(store, is_get && action[0] != 0 ? REPORT_ATTEMPTS : REPORT_JOB, id, out) : st;
}

static int http_status_of(enum status st)
{
    switch (st) {
    case ST_OK: return 200;
    case ST_INVALID:
    case ST_UNSUPPORTED: return 400;
    case ST_DENIED: return 403;
    case ST_NOT_FOUND: return 404;
    case ST_READ_ONLY:
    case ST_EXISTS: return 409;
    case ST_TOO_LARGE: return 413;
    case ST_CORRUPT: return 500;
    case ST_OUTCOME_UNKNOWN: return 504;
    default: return 503;
    }
}

/* Keeps web pages of other sites from starting jobs through a browser. Returns an HTTP status. */
static int admit(struct shard *s, struct http_transfer *t, struct error *err)
{
    struct http_request request = http_transfer_request(t);
    const char *type = pairs_get(http_transfer_head(t)->headers, "content-type");
    if (type != NULL) request.content_type = (struct http_field){bytes_str(type), 1};
    enum status st = http_guard(&request, node_site(s), err);
    return st == ST_INVALID ? 415 : http_status_of(st);
}

/* Returns an HTTP status. */
static int authorize(struct shard *s, struct http_transfer *t, const char *peer, struct principal *out,
                     struct error *err)
{
    int status = transfer_log_in(s, t, peer, out, err);
    if (status != 200) return status;
    return http_status_of(access_check(data_access(http_transfer_data(t)), *out, (struct access_object){ON_CLUSTER},
                                       MAY_ADMINISTER, err));
}

void node_serve_jobs(struct shard *s, struct http_transfer *t, const char *peer)
{
    struct job_store store;
    struct buf answer = {0};
    struct principal principal = {0};
    struct error err = {0};
    int status = admit(s, t, &err);
    if (status == 200) status = authorize(s, t, peer, &principal, &err);
    if (status != 200) {
        transfer_finish(t, status, NULL, (struct bytes){0}, &err);
        return;
    }
    job_store_open(&store, data_servers(http_transfer_data(t))->files);
    store.client.requester = (struct blob_requester){
        REQUESTER_NAMED, principal, .origin = {peer, strcmp(http_transfer_head(t)->scheme, "https") == 0}};
    status = http_status_of(route(s, t, &store, &answer));
    if (status != 200) {
        struct json j = {&answer};
        buf_clear(&answer);
        json_begin_object(&j, NULL);
        json_put_text(&j, "error", store.client.err.text);
        json_end_object(&j);
    }
    job_store_close(&store);
    buf_put_u8(&answer, '\n');
    http_transfer_answer(t, status, "application/json", buf_view(&answer));
    buf_deinit(&answer);
    http_transfer_end(t);
}

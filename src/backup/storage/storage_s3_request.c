/* storage_s3_request.c - signs a request to S3, sends it, and repeats it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every request may be repeated. A failure that may pass gets six attempts in about six seconds, so a wrong endpoint is reported
 * soon. Attempts go on for the client's whole patience if the service says that it is busy, or if it has worked before. That
 * patience counts from the service's last proper answer, so the clean-up after a failure does not wait as long again. */
#include <ctype.h>
#include <stdio.h>

#include "backup/aws/signature.h"
#include "backup/storage/storage_s3_internal.h"
#include "env/fiber.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

enum { ATTEMPTS_MIN = 6, OPTIONAL_ATTEMPTS = 2, PAUSE_DOUBLINGS_MAX = 4 };
#define FIRST_PAUSE_NS (200 * NS_PER_MS)
#define STOP_CHECK_NS  (NS_PER_S / 4)
#define NOTE_EVERY_NS  (30 * NS_PER_S)
#define NEW_FAILURE_NS (120 * NS_PER_S) /* failures that lie further apart are not of the same outage */

enum outcome {
    OUTCOME_FINAL,        /* a success, or an error that would come again */
    OUTCOME_KEYS_REFUSED, /* final, unless there are newer keys */
    OUTCOME_BUSY,
    OUTCOME_TRANSIENT,
};

struct sending {
    struct s3_storage *s3;
    struct s3_call *call;
    struct buf *answer;
    struct digest_value sha256, md5; /* of the body */
    struct buf target;
    struct aws_keys keys; /* of the last attempt */
    struct error err;     /* likewise */
};

static struct env *env_of(const struct s3_storage *s3) { return env_loop_env(s3->client.loop); }

/* ---- one attempt ---- */

static void digest_body(void *ctx)
{
    struct sending *s = ctx;
    s->sha256 = digest_of(DIGEST_SHA256, s->call->body);
    s->md5 = digest_of(DIGEST_MD5, s->call->body);
}

/* Appends whole lines, and a terminating zero. */
static void put_headers(const struct sending *s, struct buf *out)
{
    const struct s3_call *call = s->call;
    bool is_batch = strcmp(call->method, "POST") == 0;
    buf_printf(out, "Content-Type: application/%s\r\n", is_batch ? "xml" : "octet-stream");
    if (call->fetch != NULL) buf_printf(out, "%s", call->fetch->headers);
    if (is_batch ||
        strcmp(call->method, "PUT") == 0) { /* a batch needs a checksum, and so does an upload under Object Lock */
        char md5_text[DIGEST_BASE64_MAX];
        digest_base64(&s->md5, md5_text);
        buf_printf(out, "Content-MD5: %s\r\n", md5_text);
    }
    struct aws_request request = {"s3",
                                  s->s3->region,
                                  call->method,
                                  s->s3->endpoint.host,
                                  (const char *)call->path.p,
                                  buf_view(&call->params),
                                  s->sha256,
                                  call->copy_source};
    aws_put_signed_headers(out, &request, &s->keys, env_wall_ms(env_of(s->s3)) / 1000);
    buf_put_u8(out, 0);
}

/* S3 reports a body that stalled, or was damaged on its way, with status 400. An answer to HEAD has no code. */
static enum outcome outcome_of(int status, const char *code)
{
    if (status == 429 || status == 503 || s3_is_among(code, "SlowDown Throttling RequestLimitExceeded"))
        return OUTCOME_BUSY;
    if (status == 408 || (status >= 500 && status != 501) ||
        s3_is_among(code, "RequestTimeout IncompleteBody BadDigest OperationAborted"))
        return OUTCOME_TRANSIENT;
    bool may_be_token = status == 400 && (code[0] == 0 || strstr(code, "Token") != NULL);
    return status == 401 || status == 403 || may_be_token ? OUTCOME_KEYS_REFUSED : OUTCOME_FINAL;
}

/* Leaves out the XML declaration, and the white space with which S3 keeps a slow request's connection alive. */
static struct bytes from_root(struct bytes body)
{
    bool is_in_declaration = false;
    for (; body.n != 0; body = bytes_of(body.p + 1, body.n - 1)) {
        if (body.n >= 2 && memcmp(body.p, "<?", 2) == 0) is_in_declaration = true;
        if (!is_in_declaration && !isspace(body.p[0])) break;
        if (body.p[0] == '>') is_in_declaration = false;
    }
    return body;
}

/* A service that has sent its status can report a failure only in the body, and a proxy may answer with a page of its own. No object
 * of a backup begins like either. A user's file may, but a range of it comes with the status 206. */
static bool has_succeeded(const struct sending *s)
{
    static const char *const failures[] = {"<error", "<html", "<!doctype"};
    const struct s3_fetch *fetch = s->call->fetch;
    if (s->call->status / 100 != 2) return false;
    if (fetch != NULL && fetch->key[0] != 0 && (s->call->status == 206 || fetch->headers[0] == 0)) return true;
    struct bytes root = from_root(buf_view(s->answer));
    for (size_t i = 0; root.n != 0 && i < ARRAY_COUNT(failures); i++)
        if (bytes_equal_nocase(bytes_of(root.p, MIN(root.n, strlen(failures[i]))), failures[i])) return false;
    return true;
}

/* The status that a failure in the body of a success stands for. */
static int status_of_code(const char *code)
{
    if (s3_is_among(code, "AccessDenied InvalidAccessKeyId SignatureDoesNotMatch ExpiredToken")) return 403;
    if (s3_is_among(code, "NoSuchKey NoSuchBucket")) return 404;
    return strcmp(code, "PreconditionFailed") == 0 ? 412 : 500;
}

static enum outcome read_refusal(struct sending *s)
{
    struct s3_element *error = NULL;
    int sent_status = s->call->status;
    (void)s3_xml_parse(from_root(buf_view(s->answer)), "Error", 0, &error, NULL);
    const char *code = error != NULL ? s3_xml_child_text(error, "Code") : NULL;
    const char *message = error != NULL ? s3_xml_child_text(error, "Message") : NULL;
    if (code == NULL) code = "";
    if (sent_status / 100 == 2) s->call->status = status_of_code(code);
    int status = s->call->status;
    enum outcome outcome = outcome_of(status, code);
    bool lacks_keys = outcome == OUTCOME_KEYS_REFUSED && s->s3->keychain != NULL && s->keys.id == NULL;
    enum status st = strcmp(code, "NoSuchKey") == 0            ? ST_NOT_FOUND
                     : status == 412                           ? ST_CONFLICT
                     : status == 403 && s->call->fetch != NULL ? ST_DENIED
                                                               : ST_IO;
    error_set(&s->err, st, "%s: HTTP status %d %s: %s%s", s->s3->storage.location, sent_status, code,
              message != NULL ? message : "the answer is not one of S3",
              lacks_keys ? " (the request was not signed: no variable, profile, container or instance has keys)" : "");
    s3_xml_free(error);
    return outcome;
}

static enum status take_keys(struct sending *s)
{
    aws_keys_deinit(&s->keys);
    if (s->s3->keychain != NULL) return aws_keychain_copy(s->s3->keychain, s->s3->client.stop, &s->keys, &s->err);
    s->keys = aws_keys_copy(&s->s3->keys);
    return ST_OK;
}

static enum status exchange(struct sending *s)
{
    struct s3_storage *s3 = s->s3;
    struct s3_call *call = s->call;
    struct buf headers = {0};
    put_headers(s, &headers);
    struct http_link_request request = {call->method,
                                        (const char *)s->target.p,
                                        (const char *)headers.p,
                                        .answer = *s->answer,
                                        .body = call->body,
                                        .answer_max = call->fetch != NULL ? call->fetch->answer_max
                                                                          : STORAGE_OBJECT_MAX,
                                        .is_cancelled = s3->client.stop.is_due,
                                        .cancel_ctx = s3->client.stop.ctx};
    enum status st = http_pool_request_by_proxy(s3->connections, &s3->endpoint, s3->tls, &request, &s->err);
    *s->answer = request.answer;
    if (st == ST_OK) call->status = request.status;
    buf_deinit(&headers);
    return st;
}

/* Leaves the result in s->err. */
static enum outcome attempt(struct sending *s)
{
    s->err = (struct error){0};
    s->call->status = 0;
    buf_clear(s->answer);
    enum status st = take_keys(s);
    if (st == ST_OK) st = exchange(s);
    if (st == ST_OK) return has_succeeded(s) ? OUTCOME_FINAL : read_refusal(s);
    s->err.status = ST_IO;
    return st == ST_UNAVAILABLE || st == ST_TIMEOUT ? OUTCOME_TRANSIENT : OUTCOME_FINAL;
}

/* ---- repeating ---- */

static void track_health(struct s3_storage *s3, enum outcome outcome, int status)
{
    uint64_t now_ns = env_now_ns(env_of(s3));
    if (outcome == OUTCOME_BUSY || outcome == OUTCOME_TRANSIENT) {
        if (s3->failing_since_ns == 0 || now_ns - s3->failed_ns > NEW_FAILURE_NS) s3->failing_since_ns = now_ns;
        s3->failed_ns = now_ns;
    } else if (status / 100 == 2 || status == 404) {
        s3->has_worked = true;
        s3->failing_since_ns = 0;
    }
}

static bool is_worth_repeating(const struct sending *s, enum outcome outcome, unsigned failures, uint64_t began_ns)
{
    const struct s3_storage *s3 = s->s3;
    if (s->call->is_optional && outcome != OUTCOME_BUSY) return failures < OPTIONAL_ATTEMPTS;
    if (failures < ATTEMPTS_MIN) return true;
    if (s3->client.is_impatient || (outcome != OUTCOME_BUSY && !s3->has_worked)) return false;
    return env_now_ns(env_of(s3)) - MIN(began_ns, s3->failing_since_ns) < S3_PATIENCE_NS;
}

static void note_wait(const struct sending *s)
{
    struct s3_storage *s3 = s->s3;
    char text[sizeof s->err.text + 64];
    if (s3->client.note == NULL || env_now_ns(env_of(s3)) < s3->next_note_ns) return;
    s3->next_note_ns = env_now_ns(env_of(s3)) + NOTE_EVERY_NS;
    snprintf(text, sizeof text, "waiting for the store, for up to %u minutes: %s",
             (unsigned)(S3_PATIENCE_NS / NS_PER_S / 60), s->err.text);
    s3->client.note(text);
}

/* The pause varies by a quarter each way, so that requests which failed together do not return together. False: stop. */
static bool pause_after(const struct s3_storage *s3, unsigned failures)
{
    struct env *env = env_of(s3);
    uint64_t pause_ns = FIRST_PAUSE_NS << MIN(failures - 1, (unsigned)PAUSE_DOUBLINGS_MAX);
    uint64_t until_ns = env_now_ns(env) + pause_ns / 4 * 3 + env_random_u64(env) % (pause_ns / 2);
    for (uint64_t now_ns; !http_stop_is_due(s3->client.stop); fiber_sleep(MIN(until_ns - now_ns, STOP_CHECK_NS)))
        if ((now_ns = env_now_ns(env)) >= until_ns) return true;
    return false;
}

static void send_until_final(struct sending *s)
{
    struct s3_storage *s3 = s->s3;
    uint64_t began_ns = env_now_ns(env_of(s3));
    bool has_new_keys = false; /* a role gives other keys each time, which a lack of rights must not turn into a loop */
    for (unsigned failures = 0;;) {
        enum outcome outcome = attempt(s);
        track_health(s3, outcome, s->call->status);
        if (outcome == OUTCOME_FINAL) return;
        if (outcome == OUTCOME_KEYS_REFUSED) {
            if (has_new_keys || s3->keychain == NULL || !aws_keychain_replace(s3->keychain, s3->client.stop, &s->keys))
                return;
            has_new_keys = true;
            continue;
        }
        has_new_keys = false;
        if (!is_worth_repeating(s, outcome, ++failures, began_ns)) return;
        if (failures >= ATTEMPTS_MIN) note_wait(s);
        if (!pause_after(s3, failures)) return;
    }
}

enum status s3_send(struct s3_storage *s3, struct s3_call *call, struct buf *answer, struct error *err)
{
    struct sending s = {s3, call, answer};
    if (call->path.n == 0) buf_put_u8(&call->path, '/');
    buf_put_bytes(&s.target, buf_view(&call->path));
    if (call->params.n != 0) buf_put_u8(&s.target, '?');
    s3_put_query(&s.target, buf_view(&call->params));
    buf_put_u8(&s.target, 0);
    buf_put_u8(&call->path, 0);
    if (call->body.n == 0 || !fiber_offload(s3->client.worker, digest_body, &s)) digest_body(&s);
    send_until_final(&s);
    aws_keys_deinit(&s.keys);
    buf_deinit(&s.target);
    buf_deinit(&call->path);
    buf_deinit(&call->params);
    if (call->status == 200 && call->fetch != NULL && call->fetch->headers[0] != 0)
        return error_set(err, ST_IO, "%s: the service does not answer with ranges", s3->storage.location);
    return s.err.status == ST_OK ? ST_OK : error_set(err, s.err.status, "%s", s.err.text);
}

/* remote.c - a client of the PostgreSQL protocol, for fibers.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/remote.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/mem.h"
#include "blob/digest.h"
#include "data/access/saslprep.h"
#include "data/access/scram.h"
#include "env/tls.h"
#include "format/pg_message.h"
#include "sql/catalog/txn/txn.h"

#define POLL_NS  (100 * NS_PER_MS) /* how soon a cancel ends a wait */
#define PROBE_NS (10 * NS_PER_S)
#define NEVER    UINT64_MAX

enum { READ_AHEAD_BYTES = 1 << 20, RESULT_BYTES_MAX = 256 << 20, UNSENT_BYTES_MAX = 64 << 10 };

struct remote {
    struct env_loop *loop;
    struct sql_txn *txn;
    struct env_stream *stream;
    struct fiber *waiting;
    struct buf arrived; /* the stream adds to it at any time */
    struct buf input;   /* only the fiber changes it, so messages may point into it */
    size_t taken;
    bool paused;
    bool is_streaming; /* START_REPLICATION has succeeded */
    char lost[200];    /* why; empty while it is connected */
    uint64_t deadline_ns;
    uint64_t probe_at_ns; /* 0: the server would not understand a probe now */
    unsigned version;
};

static uint64_t now_ns(const struct remote *r) { return env_now_ns(env_loop_env(r->loop)); }

/* ---- bytes and messages ---- */

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct remote *r = ctx;
    buf_put_bytes(&r->arrived, data);
    if (r->arrived.n >= READ_AHEAD_BYTES && !r->paused) {
        r->paused = true;
        env_stream_pause(stream);
    }
    if (r->waiting != NULL) fiber_wake(r->waiting);
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    struct remote *r = ctx;
    snprintf(r->lost, sizeof r->lost, "%s", st == ST_OK || *text == 0 ? "it closed the connection" : text);
    if (r->waiting != NULL) fiber_wake(r->waiting);
}

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK) on_closed(stream, ctx, st, "nothing listens there, or there is no such name");
}

/* A query may rightly take hours, but a server that has lost its power says nothing either. Sending it something shows
 * which it is, as TCP gives up on one that is gone. PostgreSQL ignores CopyData between commands, but reads it while it
 * creates a slot, so the probe is a standby's status that names no position. */
static void probe_if_silent(struct remote *r, uint64_t now)
{
    static const uint8_t probe[39] = {'d', 0, 0, 0, 38, 'r'};
    if (r->probe_at_ns == 0 || now < r->probe_at_ns) return;
    r->probe_at_ns = now + PROBE_NS;
    if (env_stream_queued(r->stream) == 0) env_stream_write(r->stream, bytes_of(probe, sizeof probe));
}

/* Adds to `input`, unless the time passes first. */
static bool receive(struct remote *r, uint64_t until_ns, bool *out_more, struct sql_error *err)
{
    for (uint64_t now; r->arrived.n == 0 && r->lost[0] == 0 && (now = now_ns(r)) < until_ns;) {
        if (r->txn != NULL && !sql_txn_poll(r->txn, err)) return false;
        if (r->arrived.n != 0 || r->lost[0] != 0) break;
        probe_if_silent(r, now);
        r->waiting = fiber_current();
        fiber_suspend_for(MIN(until_ns - now, POLL_NS));
        r->waiting = NULL;
    }
    *out_more = r->arrived.n != 0;
    if (!*out_more) return r->lost[0] == 0 || sql_fail(err, "08006", "the source is lost: %s", r->lost);
    if (r->probe_at_ns != 0) r->probe_at_ns = now_ns(r) + PROBE_NS;
    if (r->taken != 0) buf_consume(&r->input, r->taken);
    r->taken = 0;
    buf_put_bytes(&r->input, buf_view(&r->arrived));
    buf_clear(&r->arrived);
    if (r->paused && r->lost[0] == 0) env_stream_resume(r->stream);
    r->paused = false;
    return true;
}

static bool broke_protocol(struct sql_error *err)
{
    return sql_fail(err, "08P01", "the source does not follow the PostgreSQL protocol");
}

static bool is_warning(struct bytes notice)
{
    const char *severity = pg_error_field(notice, 'V');
    return severity != NULL && strcmp(severity, "WARNING") == 0;
}

/* The type is 0 if the time has passed. Settings and notices are taken here, except for the warnings in a replication stream. */
static bool next_message(struct remote *r, uint64_t until_ns, struct pg_message *out, struct sql_error *err)
{
    for (bool more = true; more;) {
        struct bytes left = r->input.n != 0 ? bytes_of(r->input.p + r->taken, r->input.n - r->taken) : BYTES_LIT("");
        enum pg_frame frame = pg_message_parse(left, true, out);
        if (frame == PG_FRAME_BAD_LENGTH && left.p[0] == 'd')
            return sql_fail(err, "54000", "a row of the source has more than %d MiB", PG_MESSAGE_BYTES_MAX >> 20);
        if (frame == PG_FRAME_BAD_LENGTH || (frame == PG_FRAME_WHOLE && out->type == 0)) return broke_protocol(err);
        if (frame == PG_FRAME_PARTIAL) {
            if (!receive(r, until_ns, &more, err)) return false;
            continue;
        }
        r->taken += out->size;
        struct reader in = reader_of(out->body);
        if (out->type == 'S' && strcmp(pg_read_string(&in), "server_version") == 0)
            r->version = (unsigned)strtoul(pg_read_string(&in), NULL, 10);
        if (out->type == 'N' && r->is_streaming && is_warning(out->body)) return true;
        if (out->type != 'S' && out->type != 'N') return true;
    }
    out->type = 0;
    return true;
}

static bool timed_out(struct sql_error *err) { return sql_fail(err, "08006", "the source has not answered in time"); }

static bool await_message(struct remote *r, struct pg_message *out, struct sql_error *err)
{
    return next_message(r, r->deadline_ns, out, err) && (out->type != 0 || timed_out(err));
}

static void send_message(struct remote *r, char type, struct bytes body)
{
    struct buf message = {0};
    pg_message_put(&message, type, body);
    if (r->lost[0] == 0) env_stream_write(r->stream, buf_view(&message));
    buf_deinit(&message);
}

/* Its codes for a shutdown, a conflict or a missing database must not be taken for this cluster's. */
static bool take_error(struct bytes body, struct sql_error *err)
{
    const char *code = pg_error_field(body, 'C'), *text = pg_error_field(body, 'M');
    const char *detail = pg_error_field(body, 'D'), *hint = pg_error_field(body, 'H');
    if (code == NULL || strlen(code) != 5 || text == NULL) return broke_protocol(err);
    bool is_lost = strncmp(code, "57", 2) == 0 || strncmp(code, "40", 2) == 0 || strcmp(code, "3D000") == 0;
    sql_error_set(err, is_lost ? "08006" : code, "the source says: %s", text);
    if (detail != NULL) sql_error_detail(err, "%s", detail);
    return hint != NULL && sql_hint(err, "%s", hint);
}

/* ---- logging in ---- */

static bool compute(struct remote *r, void (*run)(void *ctx), void *ctx, struct sql_error *err)
{
    if (r->txn != NULL) return sql_txn_ok(r->txn, data_offload(r->txn->data, run, ctx, &r->txn->data_error), err);
    run(ctx);
    return true;
}

struct tls_opening {
    const char *file;
    enum tls_role role;
    struct tls_context *context;
    struct error error;
};

static void open_tls(void *ctx)
{
    struct tls_opening *o = ctx;
    (void)tls_context_open(o->file, o->role, &o->context, &o->error);
}

static bool start_tls(struct remote *r, const struct conninfo *info, const char *host, struct sql_error *err)
{
    uint8_t request[4];
    bool answered;
    put_be32(request, PG_SSL_REQUEST);
    send_message(r, 0, bytes_of(request, sizeof request));
    if (!receive(r, r->deadline_ns, &answered, err)) return false;
    if (!answered) return timed_out(err);
    uint8_t answer = r->input.p[r->taken++];
    if (answer == 'N') return info->ssl_mode == SSL_PREFER || sql_fail(err, "08006", "it does not offer TLS");
    const char *file = info->values[CONNINFO_SSLROOTCERT];
    struct tls_opening opening = {.role = file != NULL || info->ssl_mode >= SSL_VERIFY_CA ? TLS_CLIENT_OF_FILE
                                                                                          : TLS_CLIENT_UNVERIFIED};
    if (file != NULL && strcmp(file, "system") != 0) opening.file = file;
    bool ok = compute(r, open_tls, &opening, err) &&
              (opening.context != NULL || sql_fail(err, "08006", "sslrootcert is no readable file of certificates"));
    /* Bytes that came before the handshake would pass for encrypted ones. */
    ok = ok && ((answer == 'S' && r->taken == r->input.n && r->arrived.n == 0) || broke_protocol(err));
    /* Any name can get a certificate from the system's authorities, so with those it is always checked. */
    bool checks_name = info->ssl_mode == SSL_VERIFY_FULL ||
                       (opening.role == TLS_CLIENT_OF_FILE && opening.file == NULL);
    if (ok && r->lost[0] == 0) tls_start(r->stream, opening.context, host, checks_name);
    tls_context_close(opening.context);
    return ok;
}

struct handshake {
    const char *user, *password;
    struct scram scram;
    enum { SCRAM_UNUSED, SCRAM_BEGUN, SCRAM_ANSWERED, SCRAM_VERIFIED } step;
    struct bytes challenge;
    struct buf answer;
    bool valid;
};

static void answer_scram(void *ctx)
{
    struct handshake *login = ctx;
    struct buf storage = {0};
    login->valid = scram_client_final(&login->scram, saslprep(bytes_str(login->password), &storage), login->challenge,
                                      &login->answer) == ST_OK;
    buf_deinit(&storage);
}

static void put_md5(struct bytes first, struct bytes second, struct buf *out)
{
    struct digest digest;
    char hex[2 * DIGEST_BYTES_MAX + 1];
    digest_init(&digest, DIGEST_MD5);
    digest_update(&digest, first);
    digest_update(&digest, second);
    struct digest_value sum = digest_result(&digest);
    hex_format(digest_view(&sum), hex);
    buf_put_bytes(out, bytes_str(hex));
}

static bool authenticate(struct remote *r, struct handshake *login, struct bytes body, struct sql_error *err)
{
    enum { ACCEPTED = 0, CLEAR_TEXT = 3, MD5 = 5, SASL_BEGIN = 10, SASL_CONTINUE = 11, SASL_FINAL = 12 };
    struct reader in = reader_of(body);
    uint32_t request = reader_be32(&in);
    struct buf inner = {0};
    uint8_t random[SCRAM_NONCE_BYTES];
    login->challenge = reader_bytes(&in, reader_left(&in));
    login->valid = !in.failed && login->step == SCRAM_UNUSED;
    buf_clear(&login->answer);
    if (request != ACCEPTED && login->password == NULL) return sql_fail(err, "28P01", "it asks for a password");
    switch (request) {
    case ACCEPTED: login->valid |= login->step == SCRAM_VERIFIED; break;
    case CLEAR_TEXT: pg_put_string(&login->answer, login->password); break;
    case MD5:
        put_md5(bytes_str(login->password), bytes_str(login->user), &inner);
        buf_put_bytes(&login->answer, BYTES_LIT("md5"));
        put_md5(buf_view(&inner), login->challenge, &login->answer);
        buf_put_u8(&login->answer, 0);
        break;
    case SASL_BEGIN:
        env_random(env_loop_env(r->loop), random, sizeof random);
        scram_client_first(&login->scram, random, &inner);
        pg_put_string(&login->answer, "SCRAM-SHA-256");
        buf_put_be32(&login->answer, (uint32_t)inner.n);
        buf_put_bytes(&login->answer, buf_view(&inner));
        login->step = SCRAM_BEGUN;
        break;
    case SASL_CONTINUE:
        login->valid = false;
        if (login->step == SCRAM_BEGUN && !compute(r, answer_scram, login, err)) return false;
        login->step = SCRAM_ANSWERED;
        break;
    case SASL_FINAL:
        login->valid = login->step == SCRAM_ANSWERED && scram_client_verify(&login->scram, login->challenge) == ST_OK;
        login->step = SCRAM_VERIFIED;
        break;
    default: return sql_unsupported(err, "a login other than by password");
    }
    buf_deinit(&inner);
    if (login->valid && login->answer.n != 0) send_message(r, 'p', buf_view(&login->answer));
    return login->valid || broke_protocol(err);
}

static void send_startup(struct remote *r, const struct remote_options *options)
{
    const char *const *values = options->info->values;
    const char *name = values[CONNINFO_APPLICATION_NAME];
    const char *const settings[][2] = {{"user", values[CONNINFO_USER]},
                                       {"database", values[CONNINFO_DBNAME]},
                                       {"options", values[CONNINFO_OPTIONS]},
                                       {"replication", options->replication ? "database" : NULL},
                                       {"application_name", name != NULL ? name : options->application_name},
                                       {"client_encoding", "UTF8"},
                                       {"client_min_messages", "warning"},
                                       {"DateStyle", "ISO"},
                                       {"IntervalStyle", "postgres"},
                                       {"TimeZone", "UTC"},
                                       {"extra_float_digits", "3"},
                                       {"bytea_output", "hex"},
                                       {"lc_monetary", "C"},
                                       {"standard_conforming_strings", "on"},
                                       {"search_path", ""},
                                       {"row_security", "off"}, /* an error, rather than some of the rows */
                                       {"statement_timeout", "0"},
                                       {"idle_in_transaction_session_timeout", "0"}};
    struct buf body = {0};
    buf_put_be32(&body, PG_PROTOCOL_3);
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++) {
        if (settings[i][1] == NULL) continue;
        pg_put_string(&body, settings[i][0]);
        pg_put_string(&body, settings[i][1]);
    }
    buf_put_u8(&body, 0);
    send_message(r, 0, buf_view(&body));
    buf_deinit(&body);
}

static bool log_in(struct remote *r, const struct remote_options *options, const struct conninfo_server *server,
                   struct sql_error *err)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    const struct conninfo *info = options->info;
    struct handshake login = {info->values[CONNINFO_USER], info->values[CONNINFO_PASSWORD]};
    struct pg_message message = {0};
    bool accepted = false;
    r->deadline_ns = now_ns(r) + info->connect_timeout_s * NS_PER_S;
    r->stream = tls_connect_plain(r->loop, server->address, &events, r, on_connected);
    bool ok = info->ssl_mode == SSL_DISABLE || start_tls(r, info, server->host, err);
    if (ok) send_startup(r, options);
    while (ok && message.type != 'Z' && (ok = await_message(r, &message, err))) {
        if (message.type == 'E') ok = take_error(message.body, err);
        if (message.type == 'Z') ok = accepted || broke_protocol(err);
        if (message.type != 'R') continue;
        ok = authenticate(r, &login, message.body, err);
        accepted = ok && message.body.n >= 4 && get_be32(message.body.p) == 0;
    }
    scram_deinit(&login.scram);
    buf_deinit(&login.answer);
    r->deadline_ns = NEVER;
    return ok;
}

bool remote_open(const struct remote_options *options, struct remote **out, struct sql_error *err)
{
    for (size_t i = 0; i < options->info->server_count; i++) {
        const struct conninfo_server *server = &options->info->servers[i];
        struct remote *r = mem_copy(&(struct remote){options->loop, options->txn}, sizeof *r);
        struct sql_error cause;
        if (log_in(r, options, server, &cause)) {
            *out = r;
            return true;
        }
        bool is_lost = r->lost[0] != 0 && strstr(cause.message, r->lost) != NULL;
        sql_error_set(err, "08001", "could not connect to the source at %s: %s", server->address,
                      is_lost ? r->lost : cause.message);
        remote_close(r);
        if (options->txn != NULL && !sql_txn_poll(options->txn, err)) break;
    }
    return false;
}

void remote_close(struct remote *r)
{
    if (r == NULL) return;
    if (r->version != 0) send_message(r, 'X', BYTES_LIT(""));
    env_stream_close(r->stream);
    buf_deinit(&r->arrived);
    buf_deinit(&r->input);
    mem_free(r);
}

unsigned remote_version(const struct remote *r) { return r->version; }

/* ---- queries ---- */

const char *remote_value(const struct remote_rows *rows, size_t row, size_t column)
{
    const char *value = row < rows->count && column < rows->width ? rows->values[row * rows->width + column] : NULL;
    return value != NULL ? value : "";
}

static bool take_row(struct bytes body, struct arena *arena, struct remote_rows *rows, struct sql_error *err)
{
    struct reader in = reader_of(body);
    size_t width = reader_be16(&in);
    if (rows->count != 0 && width != rows->width) return broke_protocol(err);
    if (arena->bytes > RESULT_BYTES_MAX) return sql_fail(err, "54000", "an answer of the source is too large");
    rows->width = width;
    for (size_t at = rows->count * width, end = at + width; at < end && !in.failed; at++) {
        uint32_t length = reader_be32(&in);
        rows->values = arena_grow(arena, rows->values, at, sizeof *rows->values);
        if (length != UINT32_MAX) rows->values[at] = arena_string(arena, reader_bytes(&in, length));
    }
    rows->count += !in.failed;
    return reader_done(&in) || broke_protocol(err);
}

/* Reads until the server is ready again, or has begun a COPY if that is expected. */
static bool read_answer(struct remote *r, bool copies, struct arena *arena, struct remote_rows *rows,
                        struct sql_error *err)
{
    struct pg_message message;
    struct sql_error later;
    for (bool ok = true; await_message(r, &message, ok ? err : &later);) {
        if (message.type == 'Z') return ok && (!copies || broke_protocol(err));
        r->is_streaming = message.type == 'W';
        if (message.type == 'W') r->probe_at_ns = 0; /* the reader of a stream sends its own messages */
        if (message.type == 'H' || message.type == 'W') return ok && (copies || broke_protocol(err));
        if (ok && message.type == 'E') ok = take_error(message.body, err);
        if (ok && message.type == 'D' && rows != NULL) ok = take_row(message.body, arena, rows, err);
        if (r->txn != NULL && !sql_txn_poll(r->txn, err)) break;
    }
    return false;
}

static void send_query(struct remote *r, const char *sql)
{
    send_message(r, 'Q', bytes_of(sql, strlen(sql) + 1));
    r->probe_at_ns = now_ns(r) + PROBE_NS;
}

bool remote_query(struct remote *r, const char *sql, struct arena *arena, struct remote_rows *out,
                  struct sql_error *err)
{
    if (out != NULL) *out = (struct remote_rows){0};
    send_query(r, sql);
    return read_answer(r, false, arena, out, err);
}

bool remote_copy_begin(struct remote *r, const char *sql, struct sql_error *err)
{
    send_query(r, sql);
    return read_answer(r, true, NULL, NULL, err);
}

enum remote_copy remote_copy_next(struct remote *r, uint64_t wait_ns, struct bytes *out, struct sql_error *err)
{
    struct pg_message message;
    if (!next_message(r, wait_ns != 0 ? now_ns(r) + wait_ns : 0, &message, err)) return REMOTE_FAILED;
    *out = message.body;
    switch (message.type) {
    case 0: return REMOTE_NOTHING_YET;
    case 'd': return REMOTE_DATA;
    case 'c': return read_answer(r, false, NULL, NULL, err) ? REMOTE_END : REMOTE_FAILED;
    case 'N': take_error(message.body, err); return REMOTE_WARNING;
    case 'E': take_error(message.body, err); break;
    case 'C': sql_error_set(err, "08006", "the source is shutting down"); break;
    default: broke_protocol(err);
    }
    return REMOTE_FAILED;
}

void remote_copy_send(struct remote *r, struct bytes data)
{
    if (env_stream_queued(r->stream) < UNSENT_BYTES_MAX) send_message(r, 'd', data);
}

static const char *quote(struct arena *arena, const char *text, char sign)
{
    char *quoted = arena_zalloc(arena, 2 * strlen(text) + 3), *at = quoted;
    for (*at++ = sign; *text != 0; *at++ = *text++)
        if (*text == sign) *at++ = sign;
    *at = sign;
    return quoted;
}

const char *remote_literal(struct arena *arena, const char *text) { return quote(arena, text, '\''); }
const char *remote_identifier(struct arena *arena, const char *name) { return quote(arena, name, '"'); }

/* link.c - see link.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/import/redis/link.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/client/resp_client.h"
#include "cli/connection.h"
#include "env/real.h"
#include "model/kv/kv_build_types.h"

#define SILENCE_NS   (60 * NS_PER_S) /* as long as a replica of Redis waits */
#define HANDSHAKE_NS (10 * NS_PER_S)
enum { AHEAD_BYTES = 1 << 20, LINE_BYTES_MAX = 64 << 10 };

bool redis_temporary_file(struct import_run *run, FILE **out)
{
    const char *directory = getenv("TMPDIR");
    char *path = arena_printf(&run->arena, "%s/cairn-import-XXXXXX",
                              directory != NULL && *directory != 0 ? directory : "/tmp");
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0) return import_fail(run, "cannot create '%s': %s; set TMPDIR", path, strerror(errno));
    unlink(path);
    *out = fdopen(fd, "w+");
    ASSERT(*out != NULL);
    return true;
}

/* ---- the stream ---- */

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    struct redis_link *link = ctx;
    if (*link->why_closed == 0)
        snprintf(link->why_closed, sizeof link->why_closed, "%s",
                 st == ST_OK || *text == 0 ? "it has closed the connection" : text);
    env_real_loop_stop(link->loop);
}

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK)
        on_closed(stream, ctx, st,
                  st == ST_UNAVAILABLE ? "nothing listens there, or there is no such name" : status_name(st));
}

/* If the disk is full, the sender waits. */
static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct redis_link *link = ctx;
    struct buf *arrived = &link->arrived;
    buf_put_bytes(arrived, data);
    env_real_loop_stop(link->loop);
    if (arrived->n < AHEAD_BYTES || link->is_paused) return;
    if (link->overflow != NULL &&
        pwrite(fileno(link->overflow), arrived->p, arrived->n, (off_t)link->overflow_end) == (ssize_t)arrived->n) {
        link->overflow_end += arrived->n;
        buf_clear(arrived);
        return;
    }
    link->is_paused = true;
    env_stream_pause(stream);
}

static void stop_loop(struct env_timer *timer) { env_real_loop_stop(timer->loop); }

/* Until something arrives on any link, or at most until then. */
static void run_loop(struct env_loop *loop, uint64_t until_ns)
{
    struct env_timer timer;
    uint64_t now_ns = import_now_ns();
    env_timer_init(loop, &timer, stop_loop);
    if (until_ns > now_ns) env_timer_start(&timer, until_ns - now_ns);
    else env_real_loop_stop(loop);
    env_real_loop_run(loop);
    env_timer_stop(&timer);
}

void redis_pause(struct env_loop *loop, uint64_t ns)
{
    uint64_t until_ns = import_now_ns() + ns;
    do run_loop(loop, until_ns);
    while (import_now_ns() < until_ns);
}

bool redis_link_open(struct redis_link *link, struct import_run *run, struct env_loop *loop,
                     const struct redis_server *server)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    redis_link_close(link);
    *link = (struct redis_link){run, loop, server};
    link->stream = server->is_cairn ? env_connect(loop, server->address, &events, link, on_connected)
                                    : tls_connect(loop, server->tls, server->address, &events, link, on_connected);
    if (server->password == NULL) return redis_ask(link, NULL, "PING");
    return redis_ask(link, NULL, "AUTH %b %b", bytes_str(server->user != NULL ? server->user : "default"),
                     bytes_str(server->password));
}

void redis_link_close(struct redis_link *link)
{
    if (link->stream != NULL) env_stream_close(link->stream);
    if (link->overflow != NULL) fclose(link->overflow);
    buf_deinit(&link->in);
    buf_deinit(&link->arrived);
    *link = (struct redis_link){0};
}

void redis_link_write(struct redis_link *link, struct bytes data)
{
    if (*link->why_closed == 0 && data.n != 0) env_stream_write(link->stream, data);
}

/* ---- reading ---- */

static const char *name_of(const struct redis_link *link)
{
    return link->server->is_cairn ? link->server->address : "the source";
}

static struct bytes unread(const struct redis_link *link)
{
    return link->in.p != NULL ? bytes_of(link->in.p + link->in_at, link->in.n - link->in_at) : BYTES_LIT("");
}

static bool has_news(const struct redis_link *link)
{
    return link->overflow_end != 0 || link->arrived.n != 0 || *link->why_closed != 0;
}

static bool await_news(struct redis_link *link, uint64_t timeout_ns)
{
    uint64_t until_ns = import_now_ns() + timeout_ns;
    if (has_news(link)) return true;
    do run_loop(link->loop, until_ns);
    while (!has_news(link) && import_now_ns() < until_ns);
    return has_news(link);
}

bool redis_link_poll(struct redis_link *link, uint64_t timeout_ns)
{
    if (unread(link).n != 0 || await_news(link, timeout_ns)) return true;
    if (import_now_ns() - link->heard_ns > SILENCE_NS)
        on_closed(link->stream, link, ST_TIMEOUT, "it has fallen silent");
    return has_news(link);
}

static bool read_overflow(struct redis_link *link)
{
    size_t size = MIN(link->overflow_end - link->overflow_at, AHEAD_BYTES);
    if (pread(fileno(link->overflow), buf_extend(&link->in, size), size, (off_t)link->overflow_at) != (ssize_t)size)
        return import_fail(link->run, "cannot read a temporary file: %s", strerror(errno));
    link->overflow_at += size;
    if (link->overflow_at == link->overflow_end) link->overflow_at = link->overflow_end = 0;
    return true;
}

static bool read_more(struct redis_link *link)
{
    /* A Redis without TLS may take the handshake for the start of a command, and wait for the rest. */
    bool may_lack_tls = link->heard_ns == 0 && !link->server->is_cairn && link->server->tls != NULL;
    if (!await_news(link, may_lack_tls ? HANDSHAKE_NS : SILENCE_NS))
        return import_retry(link->run, "%s does not answer%s", name_of(link),
                            may_lack_tls ? ". If it has no TLS, write redis://" : "");
    if (link->in_at != 0) buf_consume(&link->in, link->in_at);
    link->in_at = 0;
    link->heard_ns = import_now_ns();
    if (link->overflow_end != 0) return read_overflow(link);
    if (link->arrived.n == 0) return import_retry(link->run, "%s: %s", name_of(link), link->why_closed);
    buf_put_bytes(&link->in, buf_view(&link->arrived));
    buf_clear(&link->arrived);
    if (link->is_paused && *link->why_closed == 0) env_stream_resume(link->stream);
    link->is_paused = false;
    return true;
}

static bool not_redis(struct redis_link *link)
{
    return import_fail(link->run, "%s does not answer in the Redis protocol", name_of(link));
}

bool redis_link_some(struct redis_link *link, size_t max, struct bytes *out)
{
    if (unread(link).n == 0 && !read_more(link)) return false;
    *out = unread(link);
    out->n = MIN(out->n, max);
    link->in_at += out->n;
    return true;
}

bool redis_link_reply(struct redis_link *link, struct bytes *out)
{
    size_t size = 0;
    for (uint64_t left = 1; left != 0;) {
        struct bytes all = unread(link);
        struct reply_part part;
        enum reply_state state = reply_part(bytes_of(all.p + size, all.n - size), &part);
        if (state == REPLY_BROKEN) return not_redis(link);
        if (state == REPLY_PARTIAL && !read_more(link)) return false;
        if (state == REPLY_PARTIAL) continue;
        size += part.size;
        left += part.count - 1;
    }
    return redis_link_some(link, size, out);
}

bool redis_link_line(struct redis_link *link, struct bytes *out)
{
    for (;;) {
        struct bytes all = unread(link);
        const uint8_t *end = all.p != NULL ? memchr(all.p, '\n', all.n) : NULL;
        if (end == NULL && all.n > LINE_BYTES_MAX) return not_redis(link);
        if (end == NULL && !read_more(link)) return false;
        if (end == NULL) continue;
        size_t length = (size_t)(end - all.p);
        link->in_at += length + 1;
        if (length <= 1) continue;
        *out = bytes_of(all.p, length - 1);
        return true;
    }
}

static const char *hint_for(const struct redis_link *link, struct bytes error)
{
    if (!link->server->is_cairn)
        return redis_begins(error, "-NOAUTH") ? " (give the password in the address, or in REDISCLI_AUTH)" : "";
    return redis_begins(error, "-NOAUTH") ? connection_login_hint() : "";
}

bool redis_link_accepts(struct redis_link *link, struct bytes reply)
{
    static const char *const passing[] = {"-UNAVAILABLE", "-OVERLOADED", "-UNKNOWN",    "-TRYAGAIN",    "-CLUSTERDOWN",
                                          "-LOADING",     "-BUSY ",      "-MASTERDOWN", "-NOMASTERLINK"};
    if (!redis_begins(reply, "-")) return true;
    struct bytes text = bytes_of(reply.p + 1, reply.n - (reply.p[reply.n - 1] == '\n' ? 3 : 1));
    import_fail(link->run, "%s: %.*s%s", name_of(link), SHOWN(text), hint_for(link, reply));
    for (size_t i = 0; i < ARRAY_COUNT(passing); i++) link->run->error_passes |= redis_begins(reply, passing[i]);
    return false;
}

struct reply_part redis_next(struct bytes *reply)
{
    struct reply_part part;
    if (reply_part(*reply, &part) != REPLY_WHOLE) return (struct reply_part){0};
    *reply = bytes_of(reply->p + part.size, reply->n - part.size);
    return part;
}

struct bytes redis_next_whole(struct bytes *replies)
{
    struct bytes first = {replies->p};
    if (replies->n != 0 && reply_scan(*replies, &first.n) == REPLY_WHOLE)
        *replies = bytes_of(first.p + first.n, replies->n - first.n);
    return first;
}

int64_t redis_number(struct bytes reply)
{
    int64_t number;
    return bytes_to_i64(redis_next(&reply).text, &number) ? number : 0;
}

/* ---- commands ---- */

void redis_put_list(struct buf *out, size_t more_words, const char *format, va_list arguments)
{
    size_t count = 1;
    char text[48];
    for (const char *at = format; *at != 0; at++) count += *at == ' ';
    command_begin(out, count + more_words);
    for (const char *at = format; count != 0; count--, at += strcspn(at, " ") + 1) {
        if (*at != '%') {
            command_word(out, bytes_of(at, strcspn(at, " ")));
        } else if (at[1] == 'b') {
            command_word(out, va_arg(arguments, struct bytes));
        } else if (at[1] == 'u') {
            command_word(out, bytes_of(text, u64_to_text(va_arg(arguments, uint64_t), text)));
        } else {
            struct kv_id id = va_arg(arguments, struct kv_id);
            snprintf(text, sizeof text, "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
            command_word(out, bytes_str(text));
        }
    }
}

void redis_put(struct buf *out, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redis_put_list(out, 0, format, arguments);
    va_end(arguments);
}

void redis_put_front(struct buf *out, size_t more_words, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redis_put_list(out, more_words, format, arguments);
    va_end(arguments);
}

static void send_list(struct redis_link *link, const char *format, va_list arguments)
{
    struct buf command = {0};
    redis_put_list(&command, 0, format, arguments);
    redis_link_write(link, buf_view(&command));
    buf_deinit(&command);
}

void redis_send(struct redis_link *link, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    send_list(link, format, arguments);
    va_end(arguments);
}

bool redis_ask(struct redis_link *link, struct bytes *out, const char *format, ...)
{
    struct bytes reply = {0};
    va_list arguments;
    va_start(arguments, format);
    send_list(link, format, arguments);
    va_end(arguments);
    bool ok = redis_link_reply(link, &reply) && redis_link_accepts(link, reply);
    if (out != NULL) *out = reply;
    return ok;
}

/* ---- pages of keys ---- */

bool redis_page_next(struct redis_link *link, struct redis_page *page)
{
    struct bytes reply;
    uint64_t count = REDIS_PAGE_KEYS;
    if (!(page->hash != NULL
              ? redis_ask(link, &reply, "HSCAN %b %u COUNT %u NOVALUES", *page->hash, page->cursor, count)
          : page->type != NULL
              ? redis_ask(link, &reply, "SCAN %u COUNT %u TYPE %b", page->cursor, count, bytes_str(page->type))
              : redis_ask(link, &reply, "SCAN %u COUNT %u", page->cursor, count)))
        return false;
    arena_deinit(&page->arena);
    page->arena = (struct arena){0};
    reply.p = arena_copy(&page->arena, reply.p, reply.n);
    if (redis_next(&reply).count != 2 || !bytes_to_u64(redis_next(&reply).text, &page->cursor)) return not_redis(link);
    page->is_last = page->cursor == 0;
    page->count = redis_next(&reply).count;
    page->names = ARENA_ARRAY(&page->arena, struct bytes, page->count + 1);
    page->numbers = ARENA_ARRAY(&page->arena, int64_t, page->count + 1);
    for (size_t i = 0; i < page->count; i++) page->names[i] = redis_next(&reply).text;
    return true;
}

void redis_page_send(struct redis_link *link, const struct redis_page *page, const char *format)
{
    struct buf commands = {0};
    for (size_t i = 0; i < page->count; i++) redis_put(&commands, format, page->names[i]);
    redis_link_write(link, buf_view(&commands));
    buf_deinit(&commands);
}

bool redis_page_ask(struct redis_link *link, struct redis_page *page, const char *format)
{
    redis_page_send(link, page, format);
    for (size_t i = 0; i < page->count; i++) {
        struct bytes reply = {0};
        if (!redis_link_reply(link, &reply) || !redis_link_accepts(link, reply)) return false;
        page->numbers[i] = redis_number(reply);
    }
    return true;
}

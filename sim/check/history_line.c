/* history_line.c - what a client asked and was told, as a line of JSON.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The main workload writes lines such as this one:
 *
 *   {"process":4,"op":"incr-both","key":4,"hash":false,"value":2000,"result":[1,1],
 *    "invoke_ns":12498213,"return_ns":86489459,"outcome":"ok"}
 *
 * `process` is the client, and `key` an object of two cells, which are hash fields if `hash` is true. `result` has both
 * cells, with null for absent. `outcome` is `ok`, `failed` (not executed) or `unknown`. Lines from other workloads have
 * `workload`, and usually `command` and `reply`. */
#include "sim/check/history_line.h"

#include "base/json.h"
#include "base/status.h"

void history_asked(struct history_line *l, struct bytes command, uint64_t now_ns)
{
    if (l->out == NULL) return;
    while (command.n != 0 && (command.p[command.n - 1] == '\n' || command.p[command.n - 1] == '\r')) command.n--;
    l->n = MIN(command.n, sizeof l->command);
    memcpy(l->command, command.p, l->n);
    l->invoke_ns = now_ns;
    l->open = true;
}

static struct bytes take_line(struct reader *r)
{
    const uint8_t *end = reader_left(r) != 0 ? memchr(r->p, '\r', reader_left(r)) : NULL;
    struct bytes line = reader_bytes(r, end != NULL ? (size_t)(end - r->p) : reader_left(r) + 1);
    reader_bytes(r, 2);
    return line;
}

/* A reply as the value of a member, or (key NULL) as an element. Errors in arrays are texts. */
static void put_reply(struct json *j, const char *key, struct reader *r)
{
    char type = (char)reader_u8(r);
    struct bytes line = take_line(r);
    int64_t n = 0;
    bool number = bytes_to_i64(line, &n);
    if (r->failed || ((type == '$' || type == '*') && (!number || n < 0))) {
        json_put_null(j, key);
    } else if (type == ':') {
        json_put_i64(j, key, n);
    } else if (type == '$') {
        json_put_bytes(j, key, reader_bytes(r, (size_t)n));
        reader_bytes(r, 2);
    } else if (type == '*') {
        json_begin_array(j, key);
        for (int64_t i = 0; i < n && !r->failed; i++) put_reply(j, NULL, r);
        json_end_array(j);
    } else {
        json_put_bytes(j, key, line);
    }
}

static bool begins(struct bytes text, const char *with)
{
    return text.n >= strlen(with) && memcmp(text.p, with, strlen(with)) == 0;
}

static void end(struct history_line *l, struct bytes reply, uint64_t now_ns)
{
    struct buf line = {0};
    struct json j = {.out = &line};
    struct reader r = reader_of(reply);
    bool refused = begins(reply, "-"), unknown = reply.n == 0 || begins(reply, "-UNKNOWN");
    if (!l->open) return;
    l->open = false;
    json_begin_object(&j, NULL);
    json_put_text(&j, "workload", l->workload);
    json_put_u64(&j, "process", l->process);
    json_put_bytes(&j, "command", bytes_of(l->command, l->n));
    if (reply.n != 0) put_reply(&j, refused ? "error" : "reply", &r);
    json_put_u64(&j, "invoke_ns", l->invoke_ns);
    json_put_u64(&j, "return_ns", now_ns);
    json_put_text(&j, "outcome", unknown ? "unknown" : refused ? "failed" : "ok");
    json_end_object(&j);
    fprintf(l->out, "%.*s\n", (int)line.n, (const char *)line.p);
    buf_deinit(&line);
}

void history_told(struct history_line *l, struct bytes reply, uint64_t now_ns) { end(l, reply, now_ns); }
void history_silence(struct history_line *l, uint64_t now_ns) { end(l, (struct bytes){0}, now_ns); }

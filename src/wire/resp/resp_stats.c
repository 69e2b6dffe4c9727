/* resp_stats.c - command statistics, SLOWLOG, and the lines that MONITOR shows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_stats.h"

#include <stdlib.h>

#include "base/latency.h"
#include "base/mem.h"
#include "model/view/row_tree.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_backend.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/resp_pubsub.h"
#include "wire/resp/tracking/tracking.h"

#define ERROR_CODES_MAX    128u /* scripts can make up any number of them */
#define ERROR_CODE_BYTES   32u
#define MONITOR_RENEW_NS   NS_PER_S       /* a front end that has monitors says so this often, … */
#define MONITOR_LEASE_NS   (5 * NS_PER_S) /* … and the others send their commands for this long */
#define SLOW_ARGS_MAX      32u            /* these two as in Redis */
#define SLOW_ARG_BYTES_MAX 128u
#define MONITOR_ARG_MAX    4096u

enum counter { CALLS, MICROSECONDS, REJECTED, FAILED, COUNTERS };
enum row_kind { ROW_COMMAND = 'c', ROW_ERROR = 'e', ROW_STAT = 's', ROW_CLIENTS = 'l' };

struct command_counts {
    const struct command *command;
    uint64_t counts[COUNTERS];
};

struct slow_entry {
    struct link link;
    struct buf encoded; /* the time u64, by which shards are merged, then as SLOWLOG GET's reply */
};

struct resp_stats {
    struct map commands;    /* struct command_counts, by the command's address */
    struct row_tree errors; /* by code; `number` counts */
    uint64_t hits, misses;
    uint64_t ended; /* calls of resp_stats_ended */
    struct slowlog_settings slowlog;
    struct list slow; /* the newest first */
    int64_t slow_count;
    uint64_t slow_logged;
    uint64_t monitored_until_ns, monitor_renewed_ns;
};

struct resp_stats *resp_stats_new(void)
{
    struct resp_stats *s = mem_zalloc(sizeof *s);
    s->slowlog = (struct slowlog_settings){.slower_than_us = 10000, .length_max = 128};
    list_init(&s->slow);
    return s;
}

static void reset_counts(struct resp_stats *s)
{
    uint64_t key;
    void *counts;
    for (size_t at = 0; map_each(&s->commands, &at, &key, &counts);) mem_free(counts);
    map_deinit(&s->commands);
    s->commands = (struct map){0};
    row_tree_deinit(&s->errors);
    s->hits = s->misses = 0;
}

static void trim_slowlog(struct resp_stats *s, int64_t length)
{
    for (; s->slow_count > length; s->slow_count--) {
        struct slow_entry *e = CONTAINER_OF(list_last(&s->slow), struct slow_entry, link);
        link_remove(&e->link);
        buf_deinit(&e->encoded);
        mem_free(e);
    }
}

void resp_stats_free(struct resp_stats *s)
{
    reset_counts(s);
    trim_slowlog(s, 0);
    mem_free(s);
}

/* ---- counting ---- */

static uint64_t *counts_of(struct resp_stats *s, const struct command *command)
{
    struct command_counts *c = map_get(&s->commands, (uintptr_t)command);
    if (c == NULL) {
        c = mem_zalloc(sizeof *c);
        c->command = command;
        map_set(&s->commands, (uintptr_t)command, c);
    }
    return c->counts;
}

static void count_error(struct resp_stats *s, struct bytes reply)
{
    size_t n = 1;
    while (n < reply.n && n <= ERROR_CODE_BYTES && reply.p[n] > ' ' && reply.p[n] != ':') n++;
    struct bytes code = n < reply.n && reply.p[n] == ' ' ? bytes_of(reply.p + 1, n - 1) : BYTES_LIT("ERR");
    struct row_node *row = row_tree_find(&s->errors, code);
    if (row == NULL && s->errors.count < ERROR_CODES_MAX) row = row_tree_put(&s->errors, code, BYTES_LIT(""));
    if (row != NULL) row->number++;
}

/* Nil, zero, or an empty collection. */
static bool is_nothing(struct bytes reply)
{
    return reply.p[0] == '_' || (reply.n > 2 && reply.p[0] != '+' && reply.p[0] != ',' &&
                                 (reply.p[0] == '$' ? reply.p[1] == '-' : reply.p[1] == '0'));
}

/* The values of MGET's reply are counted one by one. */
static void count_values(struct resp_stats *s, struct bytes reply)
{
    for (const uint8_t *line = reply.p, *end = reply.p + reply.n, *next; line < end; line = next) {
        int64_t length = -1;
        next = memchr(line, '\n', (size_t)(end - line));
        if (next++ == NULL) return;
        if (line[0] == '$' && bytes_to_i64(bytes_of(line + 1, (size_t)(next - line) - 3), &length) && length >= 0)
            next += length + 2;
        if (line[0] != '*') *(length >= 0 ? &s->hits : &s->misses) += 1;
    }
}

static void count_reply(struct resp_stats *s, const struct command *command, struct bytes reply, uint64_t took_us)
{
    uint64_t *counts = counts_of(s, command);
    counts[CALLS]++;
    counts[MICROSECONDS] += took_us;
    if (reply.n == 0) return;
    if (reply.p[0] == '-') {
        counts[FAILED]++;
        count_error(s, reply);
    } else if (command->merge == MERGE_BY_KEY) {
        count_values(s, reply);
    } else if (command->flags & COMMAND_READONLY && command->key_first != 0 && reply.p[0] != '+') {
        *(is_nothing(reply) ? &s->misses : &s->hits) += 1;
    }
}

/* ---- the slow log ---- */

/* Keeps as much of the arguments as fits. */
static void keep_arguments(struct command_trace *t, const struct command *command, const struct bytes *argv,
                           size_t argc)
{
    t->argc = (uint32_t)argc;
    t->n = 0;
    size_t wanted = command->flags & COMMAND_SECRET ? 1 : argc > SLOW_ARGS_MAX ? SLOW_ARGS_MAX - 1 : argc;
    for (size_t i = 0; i < wanted && t->n + (size_t)VARINT_MAX < sizeof t->text; i++) {
        size_t at = (size_t)(put_varint(t->text + t->n, argv[i].n) - t->text);
        size_t n = MIN(MIN(argv[i].n, SLOW_ARG_BYTES_MAX), sizeof t->text - at);
        if (n != 0) memcpy(t->text + at, argv[i].p, n);
        t->n = (uint8_t)(at + n);
    }
}

static void put_arguments(struct buf *out, const struct command_trace *t)
{
    struct buf arguments = {0}, text = {0};
    uint32_t count = 0;
    for (struct reader r = reader_of(bytes_of(t->text, t->n)); reader_left(&r) != 0; count++) {
        size_t length = reader_varint(&r), kept = MIN(MIN(length, SLOW_ARG_BYTES_MAX), reader_left(&r));
        buf_clear(&text);
        buf_put_bytes(&text, reader_bytes(&r, kept));
        if (kept < length) buf_printf(&text, "... (%zu more bytes)", length - kept);
        resp_put_bulk(&arguments, buf_view(&text));
    }
    buf_clear(&text);
    buf_printf(&text, "... (%u more arguments)", t->argc - count);
    if (count < t->argc) resp_put_bulk(&arguments, buf_view(&text));
    resp_put_array(out, count + (count < t->argc));
    buf_put_bytes(out, buf_view(&arguments));
    buf_deinit(&arguments);
    buf_deinit(&text);
}

static bool is_slow(const struct resp_stats *s, uint64_t took_us)
{
    return s->slowlog.slower_than_us >= 0 && took_us >= (uint64_t)s->slowlog.slower_than_us;
}

static void log_slow(struct resp_conn *c, const struct command_trace *trace, uint64_t took_us)
{
    struct resp_door *d = c->door;
    struct resp_stats *s = d->counts;
    struct slow_entry *e = mem_zalloc(sizeof *e);
    buf_put_u64(&e->encoded, env_now_ns(d->env));
    resp_put_array(&e->encoded, 6);
    resp_put_int(&e->encoded, (int64_t)(s->slow_logged++ * d->config.client_id_step + d->config.client_id_first - 1));
    resp_put_int(&e->encoded, (int64_t)(env_wall_ms(d->env) / 1000));
    resp_put_int(&e->encoded, (int64_t)took_us);
    put_arguments(&e->encoded, trace);
    resp_put_bulk_str(&e->encoded, env_stream_peer(c->stream));
    resp_put_bulk_str(&e->encoded, c->name != NULL ? c->name : "");
    list_push_front(&s->slow, &e->link);
    s->slow_count++;
    trim_slowlog(s, s->slowlog.length_max);
}

PEERS_ANSWER(stats_answer_slowlog)
{
    const struct list *slow = &d->counts->slow;
    for (struct link *k = list_first(slow); k != NULL; k = list_next(slow, k))
        buf_put_lp(out, buf_view(&CONTAINER_OF(k, struct slow_entry, link)->encoded));
}

PEERS_ANSWER(stats_answer_slowlog_reset) { trim_slowlog(d->counts, 0); }

PEERS_ANSWER(stats_answer_slowlog_settings)
{
    reader_take(body, &d->counts->slowlog, sizeof d->counts->slowlog);
    trim_slowlog(d->counts, d->counts->slowlog.length_max);
}

struct slowlog_settings resp_stats_slowlog_settings(const struct resp_door *d) { return d->counts->slowlog; }

void resp_stats_set_slowlog(struct resp_door *d, struct slowlog_settings settings)
{
    d->counts->slowlog = settings;
    resp_peers_ask(d, PEERS_SLOWLOG_SETTINGS, bytes_of(&settings, sizeof settings), NULL, NULL);
}

static int newest_first(const void *a, const void *b)
{
    uint64_t x = get_u64(((const struct bytes *)a)->p), y = get_u64(((const struct bytes *)b)->p);
    return (x < y) - (x > y);
}

/* The body is how many entries are wanted, or empty for their number. */
static void reply_slowlog(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out)
{
    struct buf list = {0};
    for (struct reader r = reader_of(answers); reader_left(&r) != 0;) {
        struct bytes entry = reader_lp(&r);
        buf_put(&list, &entry, sizeof entry);
    }
    struct bytes *entries = (void *)list.p;
    size_t found = list.n / sizeof *entries, count = MIN(found, (size_t)c->door->counts->slowlog.length_max);
    if (body.n == 0) {
        resp_put_int(out, (int64_t)count);
    } else {
        count = MIN(count, get_u64(body.p));
        ASSERT(entries != NULL || count == 0);
        if (count != 0) qsort(entries, found, sizeof *entries, newest_first);
        resp_put_array(out, count);
        for (size_t i = 0; i < count; i++) buf_put(out, entries[i].p + 8, entries[i].n - 8);
    }
    buf_deinit(&list);
}

void cmd_slowlog(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    int64_t count = 10;
    if (bytes_equal_nocase(argv[1], "reset")) resp_peers_command(c, PEERS_SLOWLOG_RESET, BYTES_LIT(""), peers_reply_ok);
    else if (bytes_equal_nocase(argv[1], "len")) resp_peers_command(c, PEERS_SLOWLOG, BYTES_LIT(""), reply_slowlog);
    else if (argc > 3 || (argc == 3 && (!bytes_to_i64(argv[2], &count) || count < -1)))
        resp_put_errorf(resp_conn_out(c), "ERR count should be greater than or equal to -1");
    else resp_peers_command(c, PEERS_SLOWLOG, bytes_of(&count, sizeof count), reply_slowlog);
}

/* ---- MONITOR ---- */

PEERS_ANSWER(stats_answer_monitor_wanted) { d->counts->monitored_until_ns = env_now_ns(d->env) + MONITOR_LEASE_NS; }

void resp_stats_tick(struct resp_door *d)
{
    struct resp_stats *s = d->counts;
    uint64_t now = env_now_ns(d->env);
    if (now >= s->monitored_until_ns) s->monitored_until_ns = 0;
    if (resp_pubsub_topics(d, TOPIC_MONITOR) == 0 || now - s->monitor_renewed_ns < MONITOR_RENEW_NS) return;
    s->monitor_renewed_ns = now;
    resp_peers_ask(d, PEERS_MONITOR_WANTED, BYTES_LIT(""), NULL, NULL);
}

static void put_quoted(struct buf *line, struct bytes text)
{
    static const char special[] = "\\\"\n\r\t\a\b", escaped[] = "\\\"nrtab";
    buf_put_bytes(line, BYTES_LIT(" \""));
    for (size_t i = 0; i < MIN(text.n, MONITOR_ARG_MAX); i++) {
        const char *found = memchr(special, text.p[i], sizeof special - 1);
        if (found != NULL) buf_printf(line, "\\%c", escaped[found - special]);
        else if (text.p[i] < ' ' || text.p[i] > '~') buf_printf(line, "\\x%02x", text.p[i]);
        else buf_put_u8(line, text.p[i]);
    }
    if (text.n > MONITOR_ARG_MAX) buf_printf(line, "... (%zu more bytes)", text.n - MONITOR_ARG_MAX);
    buf_put_u8(line, '"');
}

static void monitor(struct resp_door *d, uint8_t database, const char *client, const struct command *command,
                    const struct bytes *argv, size_t argc)
{
    if (command->flags & COMMAND_ADMIN) return;
    struct buf line = {0};
    unsigned long long ms = env_wall_ms(d->env);
    buf_printf(&line, "%llu.%03llu000 [%d %s]", ms / 1000, ms % 1000, database != TABLE_NO_DATABASE ? database : -1,
               client);
    for (size_t i = 0; i < argc; i++)
        put_quoted(&line, i != 0 && (command->flags & COMMAND_SECRET) ? BYTES_LIT("(redacted)") : argv[i]);
    resp_pubsub_post(d, TOPIC_MONITOR, BYTES_LIT(""), buf_view(&line));
    buf_deinit(&line);
}

/* ---- where commands begin and end ---- */

/* Where a reply that is written at once goes now; NULL: into a buffer that is not there yet. */
static const struct buf *immediate_replies(const struct resp_conn *c)
{
    if (c->pending_count == 0) return &c->out;
    const struct resp_cmd *last = CONTAINER_OF(list_last(&c->pending), struct resp_cmd, link);
    return last->command == NULL ? &last->reply : NULL;
}

bool resp_stats_execute(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_stats *s = c->door->counts;
    const struct buf *before = immediate_replies(c);
    size_t at = before != NULL ? before->n : 0, pending = c->pending_count;
    uint64_t ended = s->ended;
    c->found_command = NULL;
    if (!resp_execute(c, argv, argc)) return false;
    const struct command *command = c->found_command;
    const struct buf *after = immediate_replies(c);
    if (command != NULL && s->monitored_until_ns != 0)
        monitor(c->door, c->database, env_stream_peer(c->stream), command, argv, argc);
    if (after == NULL && command != NULL && c->pending_count > pending)
        keep_arguments(&CONTAINER_OF(list_last(&c->pending), struct resp_cmd, link)->trace, command, argv, argc);
    if (after == NULL || s->ended != ended) return true;
    if (after != before || at > after->n) at = 0;
    struct bytes reply = after->n != 0 ? bytes_of(after->p + at, after->n - at) : (struct bytes){0};
    if (command != NULL) {
        count_reply(s, command, reply, 0);
        resp_backend_count(c, command, reply, 0);
        latency_record(PROTOCOL_REDIS, command->name, 0, c->active_ns);
    } else if (reply.n != 0) {
        count_error(s, reply);
        if (command_find(argv[0]) != NULL) counts_of(s, command_find(argv[0]))[REJECTED]++;
    }
    if (command != NULL && is_slow(s, 0)) {
        struct command_trace trace;
        keep_arguments(&trace, command, argv, argc);
        log_slow(c, &trace, 0);
    }
    return true;
}

void resp_stats_ended(struct resp_conn *c, const struct resp_cmd *cmd, struct bytes reply)
{
    struct resp_stats *s = c->door->counts;
    if (cmd->command == NULL) return;
    uint64_t took_us = cmd->command->flags & COMMAND_BLOCKING ? 0
                                                              : (env_now_ns(c->door->env) - cmd->trace.began_ns) / 1000;
    s->ended++;
    uint64_t now_ns = cmd->trace.began_ns + took_us * NS_PER_US;
    if (took_us >= LATENCY_SLOW_US) resp_backend_record_slow(c, cmd->command, took_us, now_ns);
    else if (!(cmd->command->flags & COMMAND_BLOCKING))
        latency_record(PROTOCOL_REDIS, cmd->command->name, took_us, now_ns);
    count_reply(s, cmd->command, reply, took_us);
    resp_backend_count(c, cmd->command, reply, took_us);
    if (is_slow(s, took_us) && cmd->trace.argc != 0) log_slow(c, &cmd->trace, took_us);
}

void resp_stats_scripted(struct resp_door *d, uint8_t database, const struct command *command, const struct bytes *argv,
                         size_t argc, struct bytes reply)
{
    count_reply(d->counts, command, reply, 0);
    if (d->counts->monitored_until_ns != 0) monitor(d, database, "lua", command, argv, argc);
}

/* ---- INFO ---- */

/* A row of the answer: lp (kind u8, name), then COUNTERS u64. */
static void put_row(struct buf *out, enum row_kind kind, struct bytes name, const uint64_t *counts)
{
    buf_put_varint(out, 1 + name.n);
    buf_put_u8(out, (uint8_t)kind);
    buf_put_bytes(out, name);
    buf_put(out, counts, COUNTERS * sizeof *counts);
}

static void put_number(struct buf *out, enum row_kind kind, const char *name, uint64_t number)
{
    put_row(out, kind, bytes_str(name), (uint64_t[COUNTERS]){number});
}

/* The clients that CLIENT PAUSE holds back. */
static uint64_t count_held(const struct resp_door *d)
{
    uint64_t count = 0;
    for (struct link *k = list_first(&d->conns); d->pause_ns != 0 && k != NULL; k = list_next(&d->conns, k))
        count += CONTAINER_OF(k, struct resp_conn, link)->held;
    return count;
}

/* The default project counts the clients of all. */
static void put_traffic(const struct resp_door *d, struct buf *out)
{
    put_number(out, ROW_CLIENTS, "connected_clients",
               d->project == PROJECT_DEFAULT ? resp_door_clients(d) : d->conn_count);
    if (d->project != PROJECT_DEFAULT) put_number(out, ROW_CLIENTS, "maxclients", d->config.clients_max);
    put_number(out, ROW_STAT, "total_connections_received", d->stats.connections);
    put_number(out, ROW_STAT, "total_commands_processed", d->stats.commands);
    put_number(out, ROW_STAT, "total_error_replies", d->stats.errors);
    put_number(out, ROW_STAT, "total_net_input_bytes", d->stats.bytes_in);
    put_number(out, ROW_STAT, "total_net_output_bytes", d->stats.bytes_out);
    put_number(out, ROW_STAT, "client_output_buffer_limit_disconnections", d->stats.slow_closed);
}

/* Body: the sections that INFO was asked for, lp each. */
PEERS_ANSWER(stats_answer)
{
    const struct resp_stats *s = d->counts;
    uint64_t key;
    void *value;
    bool keyspace = false;
    for (struct reader names = *body; reader_left(&names) != 0;) {
        struct bytes name = reader_lp(&names);
        keyspace = keyspace || bytes_equal_nocase(name, "keyspace") || bytes_equal_nocase(name, "all") ||
                   bytes_equal_nocase(name, "everything") || bytes_equal_nocase(name, "default");
    }
    if ((keyspace || reader_left(body) == 0) && d->config.count_keys != NULL) d->config.count_keys(d->config.ctx);
    for (size_t at = 0; map_each(&s->commands, &at, &key, &value);) {
        const struct command_counts *c = value;
        put_row(out, ROW_COMMAND, bytes_str(c->command->name), c->counts);
    }
    for (struct row_node *n = row_tree_first(&s->errors); n != NULL; n = row_tree_next(n))
        put_row(out, ROW_ERROR, n->key, (uint64_t[COUNTERS]){n->number});
    put_number(out, ROW_STAT, "keyspace_hits", s->hits);
    put_number(out, ROW_STAT, "keyspace_misses", s->misses);
    put_number(out, ROW_STAT, "expired_keys", d->stats.expired_keys);
    put_number(out, ROW_STAT, "evicted_keys", d->stats.evicted_keys);
    put_number(out, ROW_STAT, "pubsub_channels", resp_pubsub_topics(d, TOPIC_CHANNEL));
    put_number(out, ROW_STAT, "pubsub_patterns", resp_pubsub_topics(d, TOPIC_PATTERN));
    put_number(out, ROW_CLIENTS, "blocked_clients", d->stats.blocked + count_held(d));
    struct tracking_counts tracked = tracking_count(d);
    put_number(out, ROW_CLIENTS, "tracking_clients", tracked.clients);
    put_number(out, ROW_STAT, "tracking_total_keys", tracked.keys);
    put_number(out, ROW_STAT, "tracking_total_items", tracked.items);
    put_number(out, ROW_STAT, "tracking_total_prefixes", tracked.prefixes);
    put_traffic(d, out);
}

PEERS_ANSWER(stats_answer_reset)
{
    resp_door_reset_stats(d);
    reset_counts(d->counts);
}

static void put_info_row(struct buf *out, const char *section, const struct row_node *row)
{
    unsigned long long n[COUNTERS];
    int length = (int)row->key.n - 1;
    const char *name = (const char *)row->key.p + 1;
    memcpy(n, row->value.p, sizeof n);
    if (row->key.p[0] == ROW_COMMAND && strcmp(section, "commandstats") == 0)
        buf_printf(out,
                   "cmdstat_%.*s:calls=%llu,usec=%llu,usec_per_call=%.2f,rejected_calls=%llu,failed_calls=%llu\r\n",
                   length, name, n[CALLS], n[MICROSECONDS], (double)n[MICROSECONDS] / (double)MAX(n[CALLS], 1),
                   n[REJECTED], n[FAILED]);
    if (row->key.p[0] == ROW_ERROR && strcmp(section, "errorstats") == 0)
        buf_printf(out, "errorstat_%.*s:count=%llu\r\n", length, name, n[0]);
    if ((row->key.p[0] == ROW_STAT && strcmp(section, "stats") == 0) ||
        (row->key.p[0] == ROW_CLIENTS && strcmp(section, "clients") == 0))
        buf_printf(out, "%.*s:%llu\r\n", length, name, n[0]);
}

void resp_stats_info(struct bytes answers, const char *section, struct buf *out)
{
    struct row_tree sums = {0};
    for (struct reader r = reader_of(answers); reader_left(&r) != 0;) {
        struct bytes name = reader_lp(&r);
        const struct row_node *known = row_tree_find(&sums, name);
        uint64_t counts[COUNTERS];
        for (size_t i = 0; i < COUNTERS; i++)
            counts[i] = reader_u64(&r) + (known != NULL ? get_u64(known->value.p + 8 * i) : 0);
        row_tree_put(&sums, name, bytes_of(counts, sizeof counts));
    }
    for (struct row_node *n = row_tree_first(&sums); n != NULL; n = row_tree_next(n)) put_info_row(out, section, n);
    row_tree_deinit(&sums);
}

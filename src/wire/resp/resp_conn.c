/* resp_conn.c - one client connection: input, output, its turns and its end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A connection is freed only in its turn (a deferred task) or when its stream tells that it is closed; everything else
 * marks what is to happen and wakes it. So no function here has to fear that its connection is gone when a callee
 * returns. */
#include "wire/resp/resp_conn.h"

#include "base/diag.h"
#include "base/large.h"
#include "base/mem.h"
#include "data/account.h"
#include "table/place.h"
#include "wire/intake.h"
#include "wire/resp/resp_backend.h"
#include "wire/resp/resp_block.h"
#include "wire/resp/resp_internal.h"
#include "wire/resp/resp_memory.h"
#include "wire/resp/resp_pubsub.h"
#include "wire/resp/resp_stats.h"
#include "wire/resp/resp_txn.h"
#include "wire/resp/tracking/tracking.h"

#define IDS_PER_NODE UINT64_C(10000000000)

static void conn_turn(struct env_task *task);

/* ---- its table, and what it wrote ---- */

/* What a WAIT has found on enough replicas is done with. */
static void begin_written(struct resp_conn *c)
{
    if (!c->wait_satisfied) return;
    if (c->written != NULL) memset(c->written, 0, SLOTS / 8);
    c->written_table_count = 0;
    c->wait_satisfied = false;
}

void resp_conn_wrote(struct resp_conn *c, const struct point *at)
{
    if (at->slot >= SLOTS || c->salt.table != 0) { /* `written` has no bit for it: all of the table is asked */
        resp_conn_wrote_table(c, c->table);
        return;
    }
    begin_written(c);
    if (c->written == NULL) c->written = mem_zalloc(SLOTS / 8);
    c->written[at->slot / 64] |= 1ull << at->slot % 64;
}

void resp_conn_wrote_table(struct resp_conn *c, uint32_t table)
{
    begin_written(c);
    for (size_t i = 0; i < c->written_table_count; i++)
        if (c->written_tables[i] == table) return;
    c->written_tables = mem_realloc(c->written_tables, (c->written_table_count + 1) * sizeof *c->written_tables);
    c->written_tables[c->written_table_count++] = table;
}

void resp_conn_use(struct resp_conn *c, const struct catalog_table *t)
{
    ASSERT(c->pending_count == 0 || c->barrier);
    if (t->id != c->table) {
        if (c->written != NULL && !c->wait_satisfied) resp_conn_wrote_table(c, c->table);
        mem_free(c->written);
        c->written = NULL;
    }
    c->added = (struct kv_id){0};
    c->table = t->id;
    c->branch = t->is.extra[TABLE_EXTRA_BRANCH];
    c->by = definition_keys_by(&t->is);
    c->session.replication = (uint8_t)definition_replication(&t->is);
    c->database = t->is.database;
    c->table_epoch = 0;
}

/* Known without the catalog: clients come before it. */
void resp_conn_use_default(struct resp_conn *c)
{
    resp_conn_use(c, &(struct catalog_table){.id = c->door->config.table});
}

/* ---- input ---- */

/* May the next command begin? */
static bool may_execute(const struct resp_conn *c)
{
    const struct resp_door_config *cfg = &c->door->config;
    return !c->barrier && !c->hang_up && !c->kill && c->pending_count < cfg->pending_max &&
           c->pending_bytes < cfg->pending_bytes_max;
}

static size_t run_commands(struct resp_conn *c, struct bytes in)
{
    size_t done = 0;
    c->stalled = c->stuffed = false;
    while (may_execute(c)) {
        size_t used;
        if (resp_conn_unsent(c) >= c->door->config.output_pause) {
            c->stuffed = true;
            break;
        }
        enum resp_parsed r = resp_parse(&c->parser, bytes_of(in.p + done, in.n - done), &used);
        if (r == RESP_MORE) {
            done += used;
            c->starved = true;
            break;
        }
        if (r == RESP_BROKEN) {
            resp_put_errorf(resp_conn_out(c), "ERR %s", c->parser.error);
            c->door->stats.errors++;
            c->hang_up = true;
            return in.n;
        }
        struct bytes name = c->parser.argv[0];
        if ((name.n == 4 && bytes_equal_nocase(name, "post")) || (name.n == 5 && bytes_equal_nocase(name, "host:"))) {
            diag(DIAG_WARN, "resp.cross_protocol client=%llu peer=%s", (unsigned long long)c->id,
                 env_stream_peer(c->stream));
            c->kill = true; /* somebody makes a browser talk to us */
            return in.n;
        }
        c->more_input = done + used < in.n;
        if (!resp_stats_execute(c, c->parser.argv, c->parser.argc)) {
            c->stalled = true;
            break;
        }
        if (c->tracker != NULL) tracking_end_command(c);
        if (c->room.p != NULL) buf_deinit(&c->room);
        done += used;
        c->door->stats.commands++;
        if (c->pending_count != 0) {
            struct resp_cmd *last = CONTAINER_OF(list_last(&c->pending), struct resp_cmd, link);
            if (last->state == CMD_DONE) resp_pending_grow(c, last);
        }
        c->reply_skip = c->reply_skip_next;
        c->reply_skip_next = false;
    }
    return done;
}

/* Executes what can be of `in`; returns how much of it is done with. */
static size_t run_input(struct resp_conn *c, struct bytes in)
{
    size_t done = run_commands(c, in);
    c->more_input = false;
    resp_pending_start(c);
    return done;
}

static void run_buffered(struct resp_conn *c)
{
    if (c->in.n == c->in_at || c->starved) return;
    c->in_at += run_input(c, bytes_of(c->in.p + c->in_at, c->in.n - c->in_at));
    if (c->in_at != c->in.n) return;
    c->in_at = 0;
    resp_buf_recycle(&c->in);
}

static void input_append(struct resp_conn *c, struct bytes data)
{
    size_t have = c->in.n - c->in_at;
    if (c->in_at != 0 && c->in_at >= have) { /* what is moved was passed over before: linear in the input */
        memmove(c->in.p, c->in.p + c->in_at, have);
        c->in.n = have;
        c->in_at = 0;
    }
    /* While a large argument arrives, the buffer grows to eight times what came, and after some megabytes to all that the argument
     * needs: each time it grows all is copied, and memory that was not written to yet costs nothing. */
    size_t needs = resp_parse_needs(&c->parser, have);
    if (c->in.cap - c->in.n < data.n && needs > data.n) {
        size_t trusted = have < LARGE_STEP ? MAX(8 * c->in.n, INPUT_AHEAD) : SIZE_MAX;
        c->in.cap = MAX(c->in.n + data.n, MIN(trusted, c->in.n + needs));
        c->in.p = mem_realloc(c->in.p, c->in.cap);
    }
    if (have > LARGE_STEP && (needs > LARGE_STEP || c->room.p != NULL)) large_prepare(&c->room, have + needs, data.n);
    buf_put_bytes(&c->in, data);
}

/* No more input is taken while the connection can't go on and enough waits. */
static void update_reading(struct resp_conn *c)
{
    intake_set_paused(c->intake, !c->starved && c->in.n - c->in_at >= INPUT_AHEAD && !c->hang_up);
}

/* The error takes the place of the next command's reply. */
static void hang_up_on_overflow(struct resp_conn *c)
{
    const char *why = intake_overflow(c->intake);
    if (why == NULL || !may_execute(c)) return;
    resp_put_errorf(resp_conn_out(c), "OOM not executed, and the connection is closed: %s", why);
    c->door->stats.errors++;
    c->hang_up = true;
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct resp_conn *c = ctx;
    c->active_ns = env_now_ns(c->door->env);
    c->door->stats.bytes_in += data.n;
    if (c->hang_up || c->kill) return;
    c->starved = false;
    if (c->in.n == c->in_at) {
        size_t done = run_input(c, data);
        if (done < data.n) input_append(c, bytes_of(data.p + done, data.n - done));
    } else {
        input_append(c, data);
        run_buffered(c);
    }
    update_reading(c);
    resp_conn_wake(c);
}

/* ---- output, turns, the end ---- */

void resp_conn_wake(struct resp_conn *c)
{
    resp_memory_count(c);
    if (c->turn_queued) return;
    c->turn_queued = true;
    env_defer(c->door->loop, &c->turn);
}

/* Hands over what the reader takes; the rest waits here, where it lies once. */
static void flush(struct resp_conn *c)
{
    struct resp_door *d = c->door;
    size_t sent = 0;
    while (c->out_at < c->out.n && env_stream_queued(c->stream) < OUTPUT_AHEAD && sent < OUTPUT_TURN) {
        size_t n = MIN(c->out.n - c->out_at, OUTPUT_AHEAD);
        env_stream_write(c->stream, bytes_of(c->out.p + c->out_at, n));
        c->out_at += n;
        sent += n;
    }
    c->handed += sent;
    d->stats.bytes_out += sent;
    if (c->out_at < c->out.n) {
        if (sent >= OUTPUT_TURN) resp_conn_wake(c);                /* others first */
        if (c->out_at > OUTPUT_TURN && c->out_at > c->out.n / 2) { /* what is moved was passed over before */
            buf_consume(&c->out, c->out_at);
            c->out_at = 0;
        }
        return;
    }
    c->out_at = 0;
    buf_clear(&c->out);
    if (c->out.p != NULL && c->out.cap <= SPARE_KEEP && d->spare_count < SPARES_MAX)
        d->spares[d->spare_count++] = c->out;
    else buf_deinit(&c->out);
    c->out = (struct buf){0};
}

#define GONE_NS (5 * NS_PER_S) /* for a client that sends no more: it may have gone altogether, and nothing tells so */

/* Puts the connection among those whose reader is waited for, or takes it from them. */
static void note_late(struct resp_conn *c)
{
    bool late = resp_conn_unsent(c) != 0;
    if (late == link_linked(&c->late)) return;
    if (!late) {
        link_remove(&c->late);
        return;
    }
    list_push_back(&c->door->late, &c->late);
    c->taken = c->handed - env_stream_queued(c->stream);
    c->taken_ns = env_now_ns(c->door->env);
}

void resp_conn_late(struct resp_conn *c)
{
    struct resp_door *d = c->door;
    uint64_t taken = c->handed - env_stream_queued(c->stream), now = env_now_ns(d->env);
    if (taken != c->taken) {
        c->taken = taken;
        c->taken_ns = now;
    }
    c->taken_ns = MAX(c->taken_ns, intake_active_ns(c->intake));
    bool much = resp_conn_unsent(c) >= d->config.output_pause;
    if ((much && now - c->taken_ns >= d->config.reader_ns) || (c->eof && now - c->taken_ns >= GONE_NS)) {
        d->stats.slow_closed++;
        diag(DIAG_WARN, "resp.slow_reader client=%llu peer=%s unsent=%zu seconds=%llu", (unsigned long long)c->id,
             env_stream_peer(c->stream), resp_conn_unsent(c), (unsigned long long)((now - c->taken_ns) / NS_PER_S));
        c->kill = true;
    }
    resp_conn_wake(c); /* a client that sends no more is not said to have taken all */
}

static void conn_turn(struct env_task *task)
{
    struct resp_conn *c = CONTAINER_OF(task, struct resp_conn, turn);
    c->turn_queued = false;
    if (c->dead) {
        mem_free(c);
        return;
    }
    if (c->kill) {
        resp_conn_close(c);
        return;
    }
    hang_up_on_overflow(c);
    run_buffered(c);
    resp_pending_advance(c);
    if (c->tracker != NULL) tracking_send(c);
    if (!c->evicted) flush(c);
    if (!c->evicted) resp_pending_read_again(c); /* a stream that took all at once never says that it has drained */
    bool finished = c->hang_up || (c->eof && (c->starved || c->in.n == c->in_at));
    if (c->kill || (finished && c->pending_count == 0 && resp_conn_unsent(c) == 0)) {
        resp_conn_close(c);
        return;
    }
    note_late(c);
    resp_memory_count(c);
    update_reading(c);
    if (c->stuffed && c->in.n != c->in_at && resp_conn_unsent(c) < c->door->config.output_pause) resp_conn_wake(c);
}

static void on_drained(struct env_stream *s, void *ctx) { resp_conn_wake(ctx); }

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    struct resp_conn *c = ctx;
    bool waits = resp_conn_blocked(c) ||
                 (c->barrier && strcmp(c->last_command->name, "wait") == 0); /* perhaps for a day */
    if (st == ST_OK && !c->kill && !waits) { /* it may still read: what it sent is answered first */
        c->eof = true;
        resp_conn_wake(c);
        return;
    }
    c->kill = true;
    resp_conn_wake(c);
}

void resp_conn_close(struct resp_conn *c)
{
    struct resp_door *d = c->door;
    backend_close(&c->backend);
    resp_memory_close(c);
    env_timer_stop(&c->salt.look);
    for (struct link *k; (k = list_first(&c->pending)) != NULL;) {
        struct resp_cmd *cmd = CONTAINER_OF(k, struct resp_cmd, link);
        link_remove(k);
        if (cmd->state == CMD_RUNNING) cmd->conn = NULL; /* comes back through on_done or resp_cmd_done */
        else resp_cmd_give(cmd);
    }
    if (c->block != NULL) resp_block_abandon(c);
    if (c->slots != NULL) {
        memset(c->slots, 0, sizeof *c->slots);
        c->slots->next = d->slot_tables;
        d->slot_tables = c->slots;
    }
    if (c->steps != NULL) resp_steps_lost(c->steps);
    intake_free(c->intake);
    env_stream_close(c->stream);
    resp_pubsub_drop(c);
    tracking_detach(c);
    resp_txn_drop(c);
    resp_watch_drop(c);
    mem_free(c->watches);
    buf_deinit(&c->watch_keys);
    resp_access_reset(c);
    resp_parser_deinit(&c->parser);
    buf_deinit(&c->in);
    buf_deinit(&c->room);
    buf_deinit(&c->out);
    buf_deinit(&c->salt.blocked);
    mem_free(c->written);
    mem_free(c->written_tables);
    mem_free(c->name);
    mem_free(c->lib_name);
    mem_free(c->lib_ver);
    link_remove(&c->link);
    if (link_linked(&c->late)) link_remove(&c->late);
    d->conn_count--;
    account_disconnect(d->config.data, PLACE_CLIENT);
    if (c->turn_queued) c->dead = true; /* a deferred task can't be taken back: its turn frees it */
    else mem_free(c);
    if (d->config.left != NULL) d->config.left(d->config.ctx);
}

void resp_conn_set_text(char **field, struct bytes text)
{
    mem_free(*field);
    *field = NULL;
    if (text.n == 0) return;
    *field = mem_alloc(text.n + 1);
    memcpy(*field, text.p, text.n);
    (*field)[text.n] = 0;
}

struct resp_conn *resp_conn_new(struct resp_door *d, struct env_stream *s, struct bytes first)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    size_t clients_max = d->config.clients_max + accounts_reserve(d->config.data);
    const char *refusal = d->stopping ? "-UNAVAILABLE not executed: this node is shutting down\r\n"
                          : resp_door_clients(d) >= clients_max ? "-ERR max number of clients reached\r\n"
                                                                : NULL;
    if (refusal != NULL) {
        d->stats.rejected++;
        env_stream_write(s, bytes_str(refusal));
        env_stream_close(s);
        return NULL;
    }
    struct resp_conn *c = mem_zalloc(sizeof *c);
    c->door = d;
    c->stream = s;
    /* Ids differ between nodes, or a REDIRECT through a load balancer could name a stranger. */
    c->id = (MAX(gate_self(d->gate), 1) - 1) * IDS_PER_NODE + d->next_client_id;
    d->next_client_id += d->config.client_id_step;
    c->since_ns = c->active_ns = env_now_ns(d->env);
    c->proto = 2;
    c->table = d->config.table;
    c->turn.run = conn_turn;
    resp_access_open(c);
    list_init(&c->pending);
    resp_parser_init(&c->parser, &d->config.limits);
    list_push_back(&d->conns, &c->link);
    resp_backend_open(c);
    d->conn_count++;
    account_connect(d->config.data, PLACE_CLIENT);
    d->stats.connections++;
    c->intake = intake_new(s, d->config.budget, &events, c);
    if (first.n != 0) on_data(s, c, first);
    return c;
}

void resp_conn_describe(const struct resp_conn *c, struct buf *out)
{
    uint64_t now = env_now_ns(c->door->env);
    buf_printf(
        out, "id=%llu addr=%s laddr=%s name=%s age=%llu idle=%llu flags=%s%s db=%d sub=%zu psub=%zu ssub=%zu multi=%d ",
        (unsigned long long)c->id, env_stream_peer(c->stream), c->door->config.laddr, c->name != NULL ? c->name : "",
        (unsigned long long)((now - c->since_ns) / NS_PER_S), (unsigned long long)((now - c->active_ns) / NS_PER_S),
        resp_conn_blocked(c)                       ? "b"
        : resp_pubsub_subscribed(c)                ? "P"
        : resp_pubsub_count(c, TOPIC_MONITOR) != 0 ? "O"
        : c->txn != NULL                           ? "x"
        : c->readonly                              ? "r"
        : c->tracker != NULL                       ? ""
                                                   : "N",
        tracking_flags(c), c->database != TABLE_NO_DATABASE ? c->database : -1, resp_pubsub_count(c, TOPIC_CHANNEL),
        resp_pubsub_count(c, TOPIC_PATTERN), resp_pubsub_count(c, TOPIC_SHARD_CHANNEL),
        c->txn != NULL ? (int)resp_txn_count(c) : -1);
    size_t unsent = resp_conn_unsent(c), backlog = intake_backlog_bytes(c->intake);
    buf_printf(out, "watch=%zu pending=%zu qbuf=%zu omem=%zu events=%s cmd=%s user=%s redir=%lld resp=%u",
               c->watch_count, c->pending_count, c->in.n - c->in_at + backlog, unsent,
               intake_is_paused(c->intake) ? "w" : "r", c->last_command != NULL ? c->last_command->name : "NULL",
               resp_access_user(c), (long long)tracking_redirect(c), c->proto);
    /* Client libraries require these fields. Arguments stay in the input buffer, and there is no list of replies. */
    buf_printf(out, " qbuf-free=%zu argv-mem=0 multi-mem=0 obl=%zu oll=0 tot-mem=%zu", c->in.cap - c->in.n, unsent,
               sizeof *c + c->in.cap + backlog + unsent);
    if (c->lib_name != NULL) buf_printf(out, " lib-name=%s", c->lib_name);
    if (c->lib_ver != NULL) buf_printf(out, " lib-ver=%s", c->lib_ver);
    buf_put_u8(out, '\n');
}

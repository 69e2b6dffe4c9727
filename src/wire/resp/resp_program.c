/* resp_program.c - commands that run on a fiber, in a transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_program.h"

#include "base/mem.h"
#include "data/shares.h"
#include "env/stall.h"
#include "wire/resp/command_build.h"
#include "wire/resp/elements.h"
#include "wire/resp/resp_notify.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/tracking/tracking.h"

#define LOOP_ITEMS_MAX     4096u
#define NEWLY_WRITTEN_MAX  (64u << 10)
#define MESSAGES_BYTES_MAX (32u << 20) /* of one transaction */

bool resp_program_publish(struct resp_program *p, enum topic_kind kind, struct bytes channel, struct bytes message)
{
    struct buf body = {0};
    if (p->messages.n + channel.n + message.n > MESSAGES_BYTES_MAX) return false;
    resp_pubsub_message(&body, kind, channel, message);
    buf_put_lp(&p->messages, buf_view(&body));
    buf_deinit(&body);
    return true;
}

/* Messages of one shard reach each subscriber in their order, so it is enough to wait for the last. */
void resp_program_send_messages(struct resp_door *d, struct bytes messages, struct buf *scratch)
{
    for (struct reader r = reader_of(messages); reader_left(&r) != 0;) {
        struct bytes message = reader_lp(&r);
        if (reader_left(&r) != 0) resp_peers_ask(d, PEERS_PUBLISH, message, NULL, NULL);
        else resp_peers_ask_waiting(d, PEERS_PUBLISH, message, scratch);
        fiber_yield();
    }
}

static void publish_queued(struct resp_program *p)
{
    resp_program_send_messages(p->door, buf_view(&p->messages), &p->result);
    buf_clear(&p->messages);
}

const struct row_tree *resp_program_written(struct resp_program *p)
{
    for (struct reader r = reader_of(buf_view(&p->newly_written)); reader_left(&r) != 0;)
        row_tree_put(&p->written, reader_lp(&r), BYTES_LIT(""));
    buf_clear(&p->newly_written);
    return &p->written;
}

static bool note_written(void *ctx, struct bytes key, bool read)
{
    struct resp_program *p = ctx;
    if (read) return true;
    buf_put_varint(&p->newly_written, sizeof p->table + key.n);
    buf_put_u32(&p->newly_written, p->table);
    buf_put_bytes(&p->newly_written, key);
    if (p->newly_written.n > NEWLY_WRITTEN_MAX) resp_program_written(p);
    return true;
}

enum status resp_program_op(struct resp_program *p, uint16_t opcode, uint8_t flags, struct bytes body,
                            struct reader *out)
{
    buf_clear(&p->result);
    p->wrote = p->wrote || !(flags & OP_READ);
    enum status st = data_run(p->session, p->table, opcode, flags, body, &p->result, &p->err);
    if (st == ST_OK && !(flags & OP_READ))
        op_keys(&(struct op){.semantics = OP_SEMANTICS, .opcode = opcode, .flags = flags, .body = body}, note_written,
                p);
    *out = reader_of(buf_view(&p->result));
    return st;
}

struct partition_read {
    struct request request;
    struct fiber *fiber;
    struct buf *result;
    bool answered;
};

static void on_read(struct request *r)
{
    struct partition_read *read = CONTAINER_OF(r, struct partition_read, request);
    if (r->status == ST_OK) buf_put_bytes(read->result, r->result);
    read->answered = true;
    fiber_wake(read->fiber);
}

enum status resp_program_read_partition(struct resp_program *p, const struct command_op *op, struct point *at)
{
    struct partition_read read = {.fiber = fiber_current(), .result = &p->result};
    struct request *r = &read.request;
    *r = (struct request){
        .kind = REQUEST_READ, .table = p->table, .at = *at, .opcode = op->opcode, .op_flags = OP_READ, .done = on_read};
    buf_put_bytes(&r->body, buf_view(op->body));
    buf_clear(&p->result);
    gate_submit(p->door->gate, r);
    while (!read.answered) fiber_suspend();
    buf_deinit(&r->body);
    *at = r->seen_hi;
    if (r->status != ST_OK) return error_set(&p->err, r->status, "%s", r->err.text);
    bool reads_all = op->opcode == KV_KEYS || op->opcode == KV_DBSIZE;
    return r->seen_before && reads_all ? error_set(&p->err, ST_CONFLICT, "partitions were merged") : ST_OK;
}

enum status resp_program_compute(struct resp_program *p, size_t items, void (*run)(void *ctx), void *ctx)
{
    if (items > LOOP_ITEMS_MAX) return data_offload(p->session, run, ctx, &p->err);
    run(ctx);
    return ST_OK;
}

bool resp_program_failed(struct reader r, struct buf *out)
{
    struct result first;
    if (!result_next(&r, &first) || first.tag != 'e') return false;
    resp_put_error(out, first.bytes);
    return true;
}

/* Does the table refuse the command, being full or its arguments too large? Then the error is the reply. */
static bool beyond_limits(struct resp_program *p, const struct command *command, const struct bytes *argv, size_t argc,
                          struct buf *out)
{
    struct error err;
    struct demands demands = {.epoch = 1, .grows = command->flags & COMMAND_GROWS};
    for (size_t i = 1; i < argc; i++) demands.argument_bytes = MAX(demands.argument_bytes, argv[i].n);
    const struct catalog_table *table = gate_table(p->door->gate, p->table);
    enum status st = table != NULL ? demands_check(&demands, table, &err) : ST_OK;
    if (st == ST_OK && demands.argument_bytes > p->door->config.limits.bulk_max)
        st = error_set(&err, ST_TOO_LARGE, "an argument is longer than %zu bytes", p->door->config.limits.bulk_max);
    if (st == ST_OK) st = elements_check(p->door->config.limits.memory_max, command, argv, argc, &err);
    if (st != ST_OK) resp_put_status(out, true, st, err.text);
    return st != ST_OK;
}

static enum status run_once(struct resp_program *p, const struct command *command, const struct command_op *op)
{
    struct reader result;
    if (!(op->flags & OP_READ) && resp_notify_wanted(p->door, gate_table(p->door->gate, p->table)))
        return resp_notify_run(p, command, op);
    return resp_program_op(p, op->opcode, op->flags, buf_view(op->body), &result);
}

/* The result of a COMMAND_IN_PARTS is an array around its number if there is more to do. */
static bool has_more_steps(struct bytes encoded, int64_t *sum)
{
    struct reader in = reader_of(encoded);
    struct result result = {0};
    bool more = result_next(&in, &result) && result.tag == 'a' && result_next(&in, &result);
    if (result.tag == 'i') *sum += result.number;
    return more;
}

/* A command in parts tells its event once. By itself it takes only one step here: see end_submitted. */
enum status resp_program_result(struct resp_program *p, const struct command *command, const struct command_op *op)
{
    int64_t sum = 0;
    enum status st = run_once(p, command, op);
    if (st != ST_OK || !(command->flags & COMMAND_IN_PARTS) || p->is_one_command) return st;
    if (!has_more_steps(buf_view(&p->result), &sum)) return ST_OK;
    struct reader unused;
    do {
        st = data_yield(p->session, &p->err);
        if (st == ST_OK) st = resp_program_op(p, op->opcode, op->flags, buf_view(op->body), &unused);
    } while (st == ST_OK && has_more_steps(buf_view(&p->result), &sum));
    buf_clear(&p->result);
    result_int(&p->result, sum);
    return st;
}

enum status resp_program_call(struct resp_program *p, enum program_events events, const struct bytes *argv, size_t argc,
                              struct reader *out)
{
    const struct command *command = command_find(argv[0]);
    struct buf body = {0}, error = {0};
    struct command_op op = p->context;
    struct reader unused;
    enum status st = ST_OK;
    op.body = &body;
    op.error = &error;
    if (command->build(argv, argc, &op) != ST_OK) {
        buf_clear(&p->result);
        result_error(&p->result, "%.*s", (int)error.n, (const char *)error.p);
    } else {
        ASSERT(op.program == NULL);
        st = events == WITH_EVENTS ? run_once(p, command, &op)
                                   : resp_program_op(p, op.opcode, op.flags, buf_view(&body), &unused);
    }
    *out = reader_of(buf_view(&p->result));
    buf_deinit(&body);
    buf_deinit(&error);
    return st;
}

enum status resp_program_built(struct resp_program *p, const struct command *command, const struct command_op *op,
                               struct buf *out)
{
    enum status st = resp_program_result(p, command, op);
    if (st == ST_OK) resp_put_result(out, p->proto, buf_view(&p->result));
    return st;
}

enum status resp_program_command(struct resp_program *p, const struct command *command, const struct bytes *argv,
                                 size_t argc, struct buf *out)
{
    struct buf body = {0}, error = {0};
    struct command_op op = p->context;
    enum status st = ST_OK;
    if (beyond_limits(p, command, argv, argc, out)) return ST_OK;
    if (p->door->tracking != NULL) tracking_note_call(p, command, argv, argc);
    op.body = &body;
    op.error = &error;
    if (command->flags & COMMAND_RANDOM) op.random = env_random_u64(p->door->env);
    if (command->build(argv, argc, &op) != ST_OK) resp_put_error(out, buf_view(&error));
    else if (op.program != NULL) st = op.program(p, argv, argc, out);
    else st = resp_program_built(p, command, &op, out);
    buf_deinit(&body);
    buf_deinit(&error);
    return st;
}

bool resp_program_needed(const struct resp_conn *c, const struct command *command, const struct command_op *built)
{
    if (built->program != NULL) return true;
    bool one_key = command->key_last == 1 && !(command->flags & COMMAND_KEY_COUNT_SECOND);
    if (command->flags & COMMAND_WHOLE_KEYS && !one_key && !command_keys_together(built)) return true;
    return !(built->flags & OP_READ) && resp_notify_applies(c, command);
}

/* ---- transactions ---- */

void resp_program_init(struct resp_program *p, struct resp_conn *c)
{
    *p = (struct resp_program){.door = c->door,
                               .session = data_session_open(c->door->config.data, c->identity.principal),
                               .principal = c->identity.principal,
                               .client_id = c->id,
                               .table = c->table,
                               .context = resp_conn_op(c, NULL, NULL),
                               .proto = c->proto};
    p->context.takes_program = p->context.has_transactions = p->context.queued = true;
    data_see(p->session, MAX(c->session.read_to, c->session.wrote_to));
    backend_request_join(&p->listed, &c->backend);
    backend_request_use(&p->listed, p->session, NULL, USE_LOCKS | USE_CANCELS);
}

void resp_program_deinit(struct resp_program *p)
{
    backend_request_end(&p->listed, false);
    data_session_close(p->session);
    buf_deinit(&p->messages);
    buf_deinit(&p->result);
    buf_deinit(&p->newly_written);
    row_tree_deinit(&p->written);
}

/* The data API says so if a commit's outcome is unknown; after any other error nothing has happened. */
void resp_program_fail(struct resp_cmd *cmd, enum status st, const struct error *err)
{
    cmd->door->stats.errors++;
    if (st == ST_CONFLICT || st == ST_DEADLOCK || st == ST_LOCKED) st = ST_OVERLOADED;
    if (st == ST_CANCELLED) st = ST_DENIED; /* it is not to be retried */
    resp_put_status(&cmd->reply, cmd->write, st == ST_TOO_OLD ? ST_UNAVAILABLE : st, err->text);
}

void resp_program_end(struct resp_program *p, const struct resp_cmd *cmd, enum status st)
{
    if (st == ST_OK && cmd->conn != NULL && cmd->conn->tracker != NULL) tracking_note_commit(cmd->conn, p);
    buf_clear(&p->newly_written);
    row_tree_deinit(&p->written);
    if (st == ST_OK) publish_queued(p);
    if (cmd->conn == NULL) return;
    hlc_t *seen = p->wrote ? &cmd->conn->session.wrote_to : &cmd->conn->session.read_to;
    *seen = MAX(*seen, data_token(p->session));
    if (p->wrote) resp_conn_wrote_table(cmd->conn, p->table);
}

struct spawned {
    struct resp_program program;
    struct resp_cmd *cmd;
    struct buf out;
    enum status (*body)(struct resp_program *p, void *ctx, struct buf *out);
    void (*done)(void *ctx, const struct buf *out);
    void *ctx;
};

static enum status attempt(struct data_session *session, void *ctx, struct error *err)
{
    struct spawned *s = ctx;
    buf_clear(&s->out);
    buf_clear(&s->program.messages);
    enum status st = s->body(&s->program, s->ctx, &s->out);
    if (st != ST_OK) *err = s->program.err;
    return st;
}

static void run_spawned(void *ctx)
{
    stall_label("redis");
    struct spawned *s = ctx;
    struct error err = {0};
    share_enter(data_of(s->program.session), s->program.principal);
    enum status st = txn_run(s->program.session, TXN_READ_COMMITTED, attempt, s, &err);
    if (st != ST_OK) resp_program_fail(s->cmd, st, &err);
    resp_program_end(&s->program, s->cmd, st);
    resp_program_deinit(&s->program);
    s->done(s->ctx, st == ST_OK ? &s->out : NULL);
    buf_deinit(&s->out);
    mem_free(s);
}

void resp_program_spawn(struct resp_cmd *cmd, enum status (*body)(struct resp_program *p, void *ctx, struct buf *out),
                        void (*done)(void *ctx, const struct buf *out), void *ctx)
{
    struct spawned *s = mem_alloc(sizeof *s);
    *s = (struct spawned){.cmd = cmd, .body = body, .done = done, .ctx = ctx};
    resp_program_init(&s->program, cmd->conn);
    data_spawn(cmd->door->config.data, run_spawned, s);
}

/* ---- a command in a transaction of its own ---- */

struct submitted {
    struct resp_cmd *cmd;
    struct bytes *argv;
    size_t argc;
    void (*done)(void *ctx);
    void *ctx;
    /* Of a COMMAND_IN_PARTS, each step of which is a transaction: */
    uint64_t steps;        /* that have committed */
    int64_t sum, step_sum; /* of their numbers; of the current one */
    bool has_more;
};

struct bytes *resp_arguments_copy(const struct bytes *argv, size_t argc)
{
    size_t size = argc * sizeof *argv;
    for (size_t i = 0; i < argc; i++) size += argv[i].n;
    struct bytes *copy = mem_alloc(size);
    uint8_t *text = (uint8_t *)(copy + argc);
    for (size_t i = 0; i < argc; text += argv[i++].n) {
        if (argv[i].n != 0) memcpy(text, argv[i].p, argv[i].n);
        copy[i] = bytes_of(text, argv[i].n);
    }
    return copy;
}

static enum status run_submitted(struct resp_program *p, void *ctx, struct buf *out)
{
    struct submitted *s = ctx;
    p->is_one_command = !(s->cmd->command->flags & COMMAND_RUNS_SCRIPT);
    enum status st = resp_program_command(p, s->cmd->command, s->argv, s->argc, out);
    s->step_sum = 0;
    s->has_more = false;
    if (st != ST_OK || !(s->cmd->command->flags & COMMAND_IN_PARTS) || out->p[0] == '-') return st;
    s->has_more = (out->p[0] == '*' || s->steps != 0) && has_more_steps(buf_view(&p->result), &s->step_sum);
    if (s->steps == 0) return ST_OK;
    buf_clear(&p->messages); /* the first step has told the event */
    buf_clear(out);
    resp_put_int(out, s->sum + s->step_sum);
    return ST_OK;
}

static void end_submitted(void *ctx, const struct buf *out)
{
    struct submitted *s = ctx;
    if (out != NULL && s->has_more && s->cmd->conn != NULL) {
        s->steps++;
        s->sum += s->step_sum;
        resp_program_spawn(s->cmd, run_submitted, end_submitted, s);
        return;
    }
    if (s->steps != 0 && (out == NULL || out->p[0] == '-')) {
        buf_clear(&s->cmd->reply);
        resp_put_status(&s->cmd->reply, true, ST_OUTCOME_UNKNOWN, "a step has failed after others were done");
    } else if (out != NULL) {
        buf_put_bytes(&s->cmd->reply, buf_view(out));
    }
    if (s->done != NULL) s->done(s->ctx);
    else resp_cmd_done(s->cmd);
    mem_free(s->argv);
    mem_free(s);
}

void resp_program_submit(struct resp_cmd *cmd, const struct bytes *argv, size_t argc, void (*done)(void *ctx),
                         void *ctx)
{
    struct submitted *s = mem_alloc(sizeof *s);
    *s = (struct submitted){cmd, resp_arguments_copy(argv, argc), argc, done, ctx};
    resp_program_spawn(cmd, run_submitted, end_submitted, s);
}

void resp_program_start(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                        bool write)
{
    struct resp_cmd *cmd = resp_conn_barrier(c, command, write);
    if (cmd != NULL) resp_program_submit(cmd, argv, argc, NULL, NULL);
}

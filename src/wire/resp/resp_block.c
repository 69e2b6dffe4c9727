/* resp_block.c - commands that wait until there is something to answer.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   PREPARE -> TRY <-> WAIT      each state is one request; PREPARE only where the builder names one, and who takes turns (in_turn)
 *                                begins with WAIT
 *
 * A leader can only wait for its own keys. For streams of several slots, WAIT is replaced by REST <-> POLL, and each of those requests is
 * a transaction. A REST has an await for each stream, and ends with the first answer. If leaders can't be asked, it ends by a timer.
 *
 * A request that is with the gate outlives the connection; an await is cancelled with it. */
#include "wire/resp/resp_block.h"

#include "base/mem.h"
#include "data/data.h"
#include "model/kv/stream/kv_build_stream.h"
#include "model/op.h"
#include "model/result.h"
#include "wire/resp/resp_across.h"
#include "wire/resp/resp_notify.h"
#include "wire/resp/spread/resp_salt.h"

enum block_state { BLOCK_PREPARE, BLOCK_TRY, BLOCK_WAIT, BLOCK_REST, BLOCK_POLL };

struct stream_await {
    struct request request;
    struct blocked *blocked;
    bool is_under_way;
};

struct blocked {
    struct resp_block is;
    struct resp_cmd *cmd;
    struct resp_door *door;
    struct command_wait wait;
    uint16_t opcode;
    uint8_t op_flags;
    enum block_state state;
    bool over;         /* it waits no longer: a try may be under way, then it ends */
    const char *error; /* what it ends with; NULL: nil */
    uint64_t since_ns;
    struct buf body;
    struct request request;
    struct bytes *argv; /* not NULL: a try is a program, for the sake of its notifications */
    size_t argc;
    struct env_timer timer, rest;
    struct stream_await *awaits; /* during a REST */
    size_t await_count;
    uint64_t woken_ns; /* when one of them last ended a REST */
};

#define BLOCK_MS_MAX   (1LL << 40)
#define REST_NS        (50 * NS_PER_MS)
#define STREAM_WAIT_NS (4 * NS_PER_S) /* times the number of streams: how long each await lasts */

enum { AWAITED_STREAMS_MAX = 1024 };

static void end_awaits(struct blocked *b)
{
    for (size_t i = 0; i < b->await_count; i++) {
        if (b->awaits[i].is_under_way) gate_cancel(b->door->gate, &b->awaits[i].request);
        buf_deinit(&b->awaits[i].request.body);
    }
    mem_free(b->awaits);
    b->awaits = NULL;
    b->await_count = 0;
}

/* Errors are left to the POLL. Answers that lead to nothing make it no more frequent than the timer would. */
static void on_stream_told(struct request *r)
{
    struct stream_await *await = CONTAINER_OF(r, struct stream_await, request);
    struct blocked *b = await->blocked;
    uint64_t now_ns = env_now_ns(b->door->env);
    ASSERT(await->is_under_way && b->state == BLOCK_REST);
    await->is_under_way = false;
    if (b->rest.due_ns != 0) return;
    env_timer_start(&b->rest, b->woken_ns != 0 && now_ns < b->woken_ns + 2 * REST_NS ? REST_NS : 0);
    b->woken_ns = now_ns;
}

/* Divides the body of kv_build_xread. False if the leaders can't be asked. */
static bool await_streams(struct blocked *b)
{
    if (b->wait.opcode != KV_XREAD_WAIT && b->wait.opcode != KV_XREADY) return false;
    struct reader in = reader_of(buf_view(&b->body));
    uint8_t flags = reader_u8(&in);
    reader_u64(&in);
    struct bytes group = reader_lp(&in), consumer = reader_lp(&in);
    uint64_t count = reader_varint(&in);
    ASSERT(b->awaits == NULL && count != 0);
    if (count > AWAITED_STREAMS_MAX) return false;
    b->awaits = mem_zalloc(count * sizeof *b->awaits);
    b->await_count = count;
    for (struct stream_await *await = b->awaits; await < b->awaits + count; await++) {
        struct kv_read_key stream = {reader_lp(&in)};
        stream.from = reader_u8(&in);
        stream.id = kv_take_id(&in);
        await->blocked = b;
        await->is_under_way = true;
        await->request = (struct request){.kind = REQUEST_AWAIT,
                                          .table = b->cmd->conn->table,
                                          .opcode = b->wait.opcode,
                                          .op_flags = OP_READ,
                                          .timeout_ns = count * STREAM_WAIT_NS,
                                          .since_ns = b->since_ns,
                                          .done = on_stream_told};
        place_of(b->cmd->conn->by, stream.key, &await->request.at);
        kv_build_xread(&await->request.body, flags, 1, group, consumer, &stream, 1);
        gate_submit(b->door->gate, &await->request);
    }
    ASSERT(reader_done(&in));
    return true;
}

/* Ends the command: its reply is written, if there is a connection. */
static void finish(struct blocked *b)
{
    struct resp_cmd *cmd = b->cmd;
    if (cmd->conn != NULL) cmd->conn->block = NULL;
    b->door->stats.blocked--;
    env_timer_stop(&b->timer);
    env_timer_stop(&b->rest);
    end_awaits(b);
    buf_deinit(&b->request.body);
    buf_deinit(&b->body);
    mem_free(b->argv);
    mem_free(b);
    resp_cmd_done(cmd);
}

static void end_with_nothing(struct blocked *b)
{
    if (b->error != NULL) resp_put_errorf(&b->cmd->reply, "%s", b->error);
    else resp_put_nil_array(&b->cmd->reply, b->cmd->proto);
    finish(b);
}

static void on_done(struct request *r);
static void on_tried(void *ctx);

static void ask(struct blocked *b, enum block_state state)
{
    struct request *r = &b->request;
    struct point at = r->at;
    struct buf body = r->body;
    bool write = state == BLOCK_TRY && !(b->op_flags & OP_READ);
    bool across = at.slot == SLOT_SEVERAL;
    if (across && state == BLOCK_WAIT) {
        b->state = BLOCK_REST;
        if (!await_streams(b)) env_timer_start(&b->rest, REST_NS);
        return;
    }
    b->state = state;
    if (write && b->argv != NULL) {
        resp_program_submit(b->cmd, b->argv, b->argc, on_tried, b);
        return;
    }
    buf_clear(&body);
    buf_put_bytes(&body, buf_view(&b->body));
    *r = (struct request){.kind = state == BLOCK_WAIT ? REQUEST_AWAIT
                                  : write             ? REQUEST_WRITE
                                                      : REQUEST_READ,
                          .table = b->cmd->conn->table,
                          .at = at,
                          .opcode = state == BLOCK_PREPARE ? b->wait.prepare_opcode
                                    : state == BLOCK_TRY   ? b->opcode
                                                           : b->wait.opcode,
                          .op_flags = write ? b->op_flags : OP_READ,
                          .body = body,
                          .wait_count = state == BLOCK_WAIT ? b->wait.line : 0,
                          .since_ns = b->since_ns,
                          .done = on_done};
    resp_level_ask(b->cmd->conn, &(struct level){0}, r);
    if (write) resp_conn_wrote(b->cmd->conn, &at);
    if (across) data_submit(b->door->config.data, r);
    else gate_submit(b->door->gate, r);
}

static void on_rested(struct env_timer *timer)
{
    struct blocked *b = CONTAINER_OF(timer, struct blocked, rest);
    end_awaits(b);
    ask(b, BLOCK_POLL);
}

static void on_tried(void *ctx)
{
    struct blocked *b = ctx;
    struct buf *reply = &b->cmd->reply;
    if (b->cmd->conn == NULL || (reply->p[0] != '_' && !bytes_equal(buf_view(reply), BYTES_LIT("*-1\r\n")))) {
        finish(b);
        return;
    }
    buf_clear(reply);
    if (b->over) end_with_nothing(b);
    else ask(b, BLOCK_WAIT);
}

static void on_done(struct request *r)
{
    struct blocked *b = CONTAINER_OF(r, struct blocked, request);
    struct resp_cmd *cmd = b->cmd;
    struct result v = {0};
    struct reader in = reader_of(r->result);
    if (cmd->conn == NULL) {
        finish(b);
        return;
    }
    resp_level_ended(cmd->conn, r);
    if (!b->over && resp_salt_again(cmd->conn, r->status)) {
        finish(b);
        return;
    }
    if (r->status != ST_OK) {
        b->door->stats.errors++;
        resp_put_status(&cmd->reply, cmd->write, r->status, r->err.text);
        finish(b);
        return;
    }
    bool good = result_next(&in, &v), nothing = v.tag == 'n' || v.tag == 'N';
    if (b->state == BLOCK_PREPARE && good && v.tag != 'e') {
        if (b->wait.prepare(&b->body, r->result)) {
            ask(b, BLOCK_TRY);
            return;
        }
        resp_put_errorf(&cmd->reply, "ERR internal error: unexpected result");
        finish(b);
    } else if (nothing && b->over) {
        end_with_nothing(b);
    } else if (nothing) {
        ask(b, BLOCK_WAIT);
    } else if ((b->state == BLOCK_WAIT || b->state == BLOCK_POLL) && !b->wait.answers && v.tag != 'e') {
        ask(b, BLOCK_TRY);
    } else {
        resp_put_result(&cmd->reply, cmd->proto, r->result);
        finish(b);
    }
}

static void on_end(struct resp_block *is, const char *error)
{
    struct blocked *b = CONTAINER_OF(is, struct blocked, is);
    b->over = true;
    b->error = error;
    if (b->state == BLOCK_WAIT) gate_cancel(b->door->gate, &b->request);
    if (b->state == BLOCK_WAIT || b->state == BLOCK_REST) end_with_nothing(b);
}

static void on_timeout(struct env_timer *timer) { on_end(&CONTAINER_OF(timer, struct blocked, timer)->is, NULL); }

static void on_abandon(struct resp_block *is)
{
    struct blocked *b = CONTAINER_OF(is, struct blocked, is);
    b->cmd->conn = NULL;
    env_timer_stop(&b->timer);
    if (b->state == BLOCK_WAIT) gate_cancel(b->door->gate, &b->request);
    if (b->state == BLOCK_WAIT || b->state == BLOCK_REST) finish(b); /* otherwise it ends with its request */
}

void resp_block_start(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                      const struct point *at)
{
    struct resp_door *d = c->door;
    struct blocked *b = mem_zalloc(sizeof *b);
    struct buf error = {0};
    struct command_op op = resp_conn_op(c, &b->body, &error);
    enum status st = command->build(argv, argc, &op);
    ASSERT(st == ST_OK && op.wait.asked);
    buf_deinit(&error);
    if (!resp_conn_moved(c, at, op.flags & OP_READ, resp_conn_out(c)))
        b->cmd = resp_conn_barrier(c, command, !(op.flags & OP_READ));
    if (b->cmd == NULL) {
        buf_deinit(&b->body);
        mem_free(b);
        return;
    }
    b->door = d;
    b->argc = argc;
    if (!(op.flags & OP_READ) && resp_notify_applies(c, command) && resp_has_transactions(c))
        b->argv = resp_arguments_copy(argv, argc);
    b->wait = op.wait;
    b->opcode = op.opcode;
    b->op_flags = op.flags;
    b->since_ns = env_now_ns(d->env);
    b->request.at = *at;
    env_timer_init(d->loop, &b->timer, on_timeout);
    env_timer_init(d->loop, &b->rest, on_rested);
    if (op.wait.ms != 0) env_timer_start(&b->timer, (uint64_t)MIN(op.wait.ms, BLOCK_MS_MAX) * NS_PER_MS);
    b->is = (struct resp_block){.asked = true, .end = on_end, .abandon = on_abandon};
    c->block = &b->is;
    d->stats.blocked++;
    ask(b, op.wait.prepare_opcode != 0 ? BLOCK_PREPARE : op.wait.in_turn ? BLOCK_WAIT : BLOCK_TRY);
}

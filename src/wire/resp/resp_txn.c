/* resp_txn.c - MULTI, EXEC, DISCARD, WATCH, UNWATCH.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_txn.h"

#include "base/large.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "router/gate/gate_role.h"
#include "table/place.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_across.h"
#include "wire/resp/resp_job.h"
#include "wire/resp/resp_notify.h"
#include "wire/resp/tracking/tracking.h"

#define WATCHES_MAX 4096u

/* One queued command. */
struct queued {
    const struct command *command;
    size_t at, n; /* in bytes: the op's body; of a door command the arguments, each lp */
    size_t argc;  /* of a door command */
    uint16_t opcode;
    uint8_t flags;
    bool op; /* a data command */
};

struct resp_txn {
    struct queued *queue;
    size_t count, cap;
    size_t ops;  /* of count: data commands */
    size_t args; /* of these */
    size_t ifs;  /* … of them: IFs, which come first */
    bool elsed;  /* … and one is ELSE */
    bool writes; /* one of the commands does */
    bool apart;  /* … is COMMAND_APART */
    /* FLUSHALL, FLUSHDB: before the data commands, or behind them. */
    bool flushed, ops_before_flush, ops_after_flush;
    struct buf bytes;
    struct buf key;  /* of the last data command; not its point, for the table may be repartitioned before the next */
    bool cross_slot; /* they lie in several places */
    bool programs;   /* its data commands run one by one, as a program (resp_program.h) */
    bool spoiled;
    bool too_early;   /* a command came before the catalog or its table, and is not queued */
    uint64_t once_ms; /* not 0: the first command is ONCE, and its bytes are the id */
};

bool resp_txn_is_open(const struct resp_conn *c) { return c->txn != NULL || c->watch_count != 0; }

bool resp_txn_is_running(const struct resp_conn *c)
{
    for (struct link *link = list_first(&c->pending); link != NULL; link = list_next(&c->pending, link)) {
        const struct command *command = CONTAINER_OF(link, struct resp_cmd, link)->command;
        if (command != NULL && (command->run == resp_txn_exec || command->run == resp_txn_watch)) return true;
    }
    return false;
}

/* The connection is closed, or the commands that the client has sent behind MULTI would run one by one. */
static bool refuse_if_draining(struct resp_conn *c)
{
    if (!c->door->draining || resp_txn_is_open(c)) return false;
    resp_put_errorf(resp_conn_out(c), "UNAVAILABLE not executed: this node is shutting down");
    c->hang_up = true;
    return true;
}

void resp_txn_begin(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (c->txn != NULL) {
        resp_put_errorf(resp_conn_out(c), "ERR MULTI calls can not be nested");
        return;
    }
    if (refuse_if_draining(c)) return;
    c->txn = mem_zalloc(sizeof *c->txn);
    resp_put_ok(resp_conn_out(c));
}

void resp_txn_drop(struct resp_conn *c)
{
    if (c->txn == NULL) return;
    mem_free(c->txn->queue);
    buf_deinit(&c->txn->bytes);
    buf_deinit(&c->txn->key);
    mem_free(c->txn);
    c->txn = NULL;
}

void resp_watch_drop(struct resp_conn *c)
{
    c->watch_count = 0;
    c->watch_failed = c->watch_apart = c->watch_is_confined = false;
    buf_deinit(&c->watch_keys);
}

size_t resp_txn_count(const struct resp_conn *c) { return c->txn->count; }

size_t resp_txn_bytes(const struct resp_conn *c)
{
    return c->txn != NULL ? c->txn->bytes.cap + c->txn->cap * sizeof *c->txn->queue : 0;
}

bool resp_txn_writes(const struct resp_conn *c) { return c->txn->writes; }
void resp_txn_spoil(struct resp_conn *c) { c->txn->spoiled = true; }

void resp_txn_refuse_early(struct resp_conn *c, const struct command *command, const char *why)
{
    if (c->txn != NULL) c->txn->too_early = true;
    else if (command->run == resp_txn_watch) c->watch_failed = true;
    resp_put_status(resp_conn_out(c), true, ST_UNAVAILABLE, why);
}

static void refuse(struct resp_conn *c, const char *text)
{
    c->txn->spoiled = true;
    resp_put_errorf(resp_conn_out(c), "%s", text);
}

static const char *misplaced(const struct resp_txn *t, uint16_t opcode)
{
    if (opcode == KV_IF && t->ops != t->ifs) return "ERR IF comes before the other commands of a transaction";
    if (opcode == KV_ELSE && t->ifs == 0) return "ERR ELSE without IF";
    return opcode == KV_ELSE && t->elsed ? "ERR a transaction has one ELSE" : NULL;
}

/* The slot of a data command joins those before. false: its own keys are in several, the error is written. */
static bool join_slot(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct resp_txn *t = c->txn;
    size_t first, last, step;
    if (!resp_command_keys(command, argv, argc, &first, &last, &step)) return true;
    for (size_t i = first + step; i <= last; i += step) {
        if (place_together(c->by, argv[first], argv[i])) continue;
        if (command->flags & COMMAND_WHOLE_KEYS && t->once_ms == 0 && t->ifs == 0) break; /* it will be a program */
        t->cross_slot = true;
        if (resp_crosses_slots(c)) break;
        refuse(c, command_cross_slot(c->by));
        return false;
    }
    if (t->ops != 0 && !place_together(c->by, argv[first], buf_view(&t->key))) t->cross_slot = true;
    buf_clear(&t->key);
    buf_put_bytes(&t->key, argv[first]);
    return true;
}

/* Where the transaction is executed. */
static struct point point_of_txn(const struct resp_conn *c)
{
    struct point at = c->watch_at;
    if (c->txn->ops != 0) place_of(c->by, buf_view(&c->txn->key), &at);
    return at;
}

static struct bytes id_of(const struct resp_txn *t) { return bytes_of(t->bytes.p + t->queue[0].at, t->queue[0].n); }

static void refuse_built(struct resp_conn *c, struct buf *error)
{
    c->txn->spoiled = true;
    resp_put_error(resp_conn_out(c), buf_view(error));
    buf_deinit(error);
}

/* ONCE id time. false: the error is written. */
static bool take_id(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_txn *t = c->txn;
    struct buf error = {0};
    struct command_op op = resp_conn_op(c, &t->bytes, &error);
    uint64_t ms;
    if (argc != 3 || t->count != 0) {
        refuse(c, "ERR a transaction has one id for all of it: say ONCE id time as its first command");
        return false;
    }
    if (command_once_time(&op, argv[2], &ms) != ST_OK) {
        refuse_built(c, &error);
        return false;
    }
    t->once_ms = ms;
    buf_put_bytes(&t->bytes, argv[1]);
    return true;
}

/* Of a table whose keys are dealt. */
static const char *no_transactions(const struct resp_conn *c)
{
    if (c->by.kind != EVERYWHERE)
        return "ERR not executed: this table has no transactions, for each of its keys lies in all partitions";
    return "ERR not executed: a multi table that merges has no transactions, for its replicas take writes "
           "independently. A table with conflicts paxos has them";
}

/* The op's body is what its buffer holds from `at` on. */
static bool needs_program(const struct resp_conn *c, const struct command *command, struct command_op op, size_t at)
{
    struct buf body = {.p = op.body->n != at ? op.body->p + at : NULL, .n = op.body->n - at};
    op.body = &body;
    return resp_program_needed(c, command, &op);
}

void resp_txn_queue(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct resp_txn *t = c->txn;
    const struct resp_door_config *cfg = &c->door->config;
    bool apart = command->flags & COMMAND_APART;
    struct queued q = {.command = command, .at = t->bytes.n, .op = command->scope != SCOPE_DOOR && !apart};
    if (command->flags & COMMAND_NO_MULTI) {
        refuse(c, "ERR Command not allowed inside a transaction");
        return;
    }
    if (q.op && is_dealt(c->by)) {
        refuse(c, no_transactions(c));
        return;
    }
    if (q.op) t->args += argc - 1;
    size_t bytes = t->bytes.n;
    for (size_t i = 0; i < argc; i++) bytes += argv[i].n;
    if (cfg->limits.memory_max != 0 && bytes > cfg->limits.memory_max) {
        refuse(c, "ERR not executed: the transaction is larger than the nodes' --memory-limit allows");
        return;
    }
    if (t->count >= cfg->txn_commands_max || t->bytes.n > cfg->limits.command_max || t->args > cfg->data_args_max) {
        refuse(c, "ERR not executed: the transaction is too large");
        return;
    }
    if (command->build == command_build_once) {
        if (!take_id(c, argv, argc)) return;
        q.op = false;
    } else if (q.op) {
        struct buf error = {0};
        struct command_op op = resp_conn_op(c, &t->bytes, &error);
        op.queued = true;
        op.any_slots = t->once_ms != 0 && resp_crosses_slots(c);
        op.takes_program = cfg->data != NULL && !op.multi_master && t->once_ms == 0 && t->ifs == 0;
        op.has_transactions = command->flags & COMMAND_BLOCKING && resp_crosses_slots(c);
        if (command->flags & COMMAND_RANDOM) op.random = env_random_u64(c->door->env);
        if (!join_slot(c, command, argv, argc)) return;
        if (command->build(argv, argc, &op) != ST_OK) {
            /* Redis finds this only in EXEC, and answers it in its place there. */
            t->bytes.n = q.at;
            buf_put_bytes(&t->bytes, buf_view(&error));
            q.op = false;
        } else if (misplaced(t, op.opcode) != NULL) { /* else what depends on it would be run all the same */
            buf_deinit(&error);
            refuse(c, misplaced(t, op.opcode));
            return;
        } else if (t->once_ms != 0 &&
                   command_once_fits(&op, id_of(t), bytes_of(t->bytes.p + q.at, t->bytes.n - q.at)) != ST_OK) {
            refuse_built(c, &error);
            return;
        } else {
            t->cross_slot = t->cross_slot || op.apart;
            t->ifs += op.opcode == KV_IF;
            t->elsed = t->elsed || op.opcode == KV_ELSE;
            q.opcode = op.opcode;
            q.flags = op.flags;
            t->ops++;
            t->programs = t->programs ||
                          (op.takes_program && op.opcode != KV_IF && needs_program(c, command, op, q.at));
            t->writes = t->writes || !(op.flags & OP_READ);
            q.argc = op.program != NULL ? argc : 0;
            for (size_t i = 0; i < q.argc; i++) buf_put_lp(&t->bytes, argv[i]);
        }
        buf_deinit(&error);
    } else {
        for (size_t i = 0; i < argc; i++) buf_put_lp(&t->bytes, argv[i]);
        q.argc = argc;
    }
    t->apart = t->apart || apart;
    t->writes = t->writes || command->flags & COMMAND_WRITE;
    if (apart && command->flags & COMMAND_WRITE) {
        t->flushed = true;
        t->ops_before_flush = t->ops != 0;
    }
    t->ops_after_flush = t->ops_after_flush || (t->flushed && q.op);
    q.n = t->bytes.n - q.at;
    if (t->count == t->cap) {
        t->cap = t->cap != 0 ? 2 * t->cap : 16;
        t->queue = mem_realloc(t->queue, t->cap * sizeof *t->queue);
    }
    t->queue[t->count++] = q;
    resp_put_simple(resp_conn_out(c), "QUEUED");
}

void resp_txn_discard(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (c->txn == NULL) {
        resp_put_errorf(resp_conn_out(c), "ERR DISCARD without MULTI");
        return;
    }
    resp_txn_drop(c);
    resp_watch_drop(c);
    resp_put_ok(resp_conn_out(c));
}

/* ---- EXEC ---- */

static uint32_t rows_of(struct gate *gate, uint32_t table)
{
    const struct catalog_table *t = gate_table(gate, table);
    return t != NULL ? t->rows : table;
}

struct exec {
    struct resp_job job;
    struct resp_txn txn; /* taken over from the connection */
    struct buf body;
    struct buf other_watches; /* outside the op's table; for each run of them: table u32, rows u32, a MULTI's body lp */
    struct point at;
    uint32_t watch_rows; /* as the connection's; 0: nothing is watched */
    bool evaluate, aborted;
    bool may_ask_again, asks_again; /* see watches_absent_key */
    struct buf results;
};

/* A cluster that takes no writes would refuse to log it. */
static bool is_sent_as_read(const struct exec *e)
{
    return !e->txn.writes && !e->evaluate && e->txn.once_ms == 0 && gate_role(e->job.door->gate) != CLUSTER_PRIMARY;
}

static bool exec_part(struct resp_job *j, struct request *r)
{
    struct exec *e = (struct exec *)j;
    if (j->next != 0 && !e->asks_again) return false;
    e->asks_again = false;
    r->kind = is_sent_as_read(e) ? REQUEST_READ : REQUEST_WRITE;
    r->at = e->at;
    if (j->across) r->of_rows = e->watch_rows;
    r->opcode = KV_MULTI;
    r->op_flags = r->kind == REQUEST_READ ? OP_READ : e->evaluate ? OP_EVALUATE : 0;
    if (e->txn.once_ms != 0) {
        r->opcode = KV_ONCE;
        kv_build_multi(&r->body, &(struct kv_watch){id_of(&e->txn), e->txn.once_ms}, 1, 1);
        kv_build_multi_op(&r->body, KV_MULTI, r->op_flags, buf_view(&e->body));
        buf_deinit(&e->body);
        return true;
    }
    if (e->may_ask_again) {
        buf_put_bytes(&r->body, buf_view(&e->body));
        return true;
    }
    r->body = e->body;
    e->body = (struct buf){0};
    return true;
}

/* If the table has just stopped taking part in transactions, the first answer stands. */
static bool exec_missed(struct resp_job *j, size_t number)
{
    struct exec *e = (struct exec *)j;
    e->aborted = number != 0 && j->no_transactions;
    return e->aborted;
}

static void exec_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct exec *e = (struct exec *)j;
    struct result head;
    struct reader r = reader_of(encoded);
    bool good = result_next(&r, &head);
    if (good && head.tag == 'N' && e->may_ask_again) {
        e->may_ask_again = false;
        e->asks_again = j->across = true;
        j->executed = 0;
    } else if (good && head.tag == 'N') {
        e->aborted = true;
    } else if (good && head.tag == 'a' && head.count == e->txn.ops) {
        large_put(&e->results, bytes_of(r.p, reader_left(&r)), j->result_whole);
    } else { /* blocked, changed, too large: one reply for all */
        resp_put_result(&e->job.error, 2, encoded);
        if (e->job.error.n != 0 && e->job.error.p[0] != '-') { /* the outcome that its id has */
            buf_clear(&e->job.error);
            resp_put_errorf(&e->job.error, "ERR not executed: another write has used this id");
        }
        e->job.error.n -= MIN(e->job.error.n, 2); /* without "-" … CR LF */
        if (e->job.error.n != 0) buf_consume(&e->job.error, 1);
    }
}

/* For mem_free. */
static struct bytes *arguments_of(const struct resp_txn *t, const struct queued *q)
{
    struct reader args = reader_of(bytes_of(t->bytes.p + q->at, q->n));
    struct bytes *argv = mem_alloc(q->argc * sizeof *argv);
    for (size_t k = 0; k < q->argc; k++) argv[k] = reader_lp(&args);
    ASSERT(reader_done(&args));
    return argv;
}

/* One queued command's reply; `results` stands at its result if it is a data command. */
static void exec_one(struct resp_conn *c, const struct resp_txn *t, size_t i, struct reader *results, struct buf *out)
{
    const struct queued *q = &t->queue[i];
    struct bytes bytes = bytes_of(t->bytes.p + q->at, q->n);
    if (q->op && t->programs) {
        buf_put_bytes(out, reader_lp(results));
        return;
    }
    if (q->op) {
        if (!resp_put_result_from(out, c->proto, results)) resp_put_errorf(out, "ERR internal error: malformed result");
        return;
    }
    if (i == 0 && t->once_ms != 0) {
        resp_put_ok(out);
        return;
    }
    if (q->argc == 0) {
        resp_put_error(out, bytes);
        return;
    }
    struct bytes *argv = arguments_of(t, q);
    c->out_elsewhere = out;
    if (q->command->scope == SCOPE_ALL && c->tracker != NULL) tracking_note_command(c, q->command, argv, q->argc);
    if (q->command->scope == SCOPE_ALL) resp_job_all(c, q->command, argv, q->argc);
    else resp_conn_run_door(c, q->command, argv, q->argc);
    c->out_elsewhere = NULL;
    mem_free(argv);
}

/* The replies of all queued commands, in their order. */
static void exec_replies(struct resp_conn *c, const struct resp_txn *t, struct bytes results, struct buf *out)
{
    struct reader r = reader_of(results);
    if (results.n > LARGE_MIN) buf_reserve(out, results.n); /* a buffer that grows is copied */
    resp_put_array(out, t->count);
    for (size_t i = 0; i < t->count; i++) exec_one(c, t, i, &r, out);
}

static void exec_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct exec *e = (struct exec *)j;
    if (e->aborted) resp_put_nil_array(out, proto);
    else exec_replies(j->cmd->conn, &e->txn, buf_view(&e->results), out);
}

static void txn_deinit(struct resp_txn *t)
{
    mem_free(t->queue);
    buf_deinit(&t->bytes);
    buf_deinit(&t->key);
}

static void exec_free(struct resp_job *j)
{
    struct exec *e = (struct exec *)j;
    txn_deinit(&e->txn);
    buf_deinit(&e->body);
    buf_deinit(&e->other_watches);
    buf_deinit(&e->results);
    mem_free(e);
}

/* Begins a MULTI's body with those of the watches from `first` up to `end` that are of the table. */
static void put_watches(const struct resp_conn *c, uint32_t table, size_t first, size_t end, size_t ops,
                        struct buf *out)
{
    struct kv_watch *watches = mem_alloc(MAX(end - first, 1) * sizeof *watches);
    size_t count = 0;
    for (size_t i = first; i < end; i++) {
        const struct resp_watch *w = &c->watches[i];
        if (w->table == table)
            watches[count++] = (struct kv_watch){bytes_of(c->watch_keys.p + w->key_at, w->key_n), w->version};
    }
    kv_build_multi(out, watches, count, ops);
    mem_free(watches);
}

static void put_other_watches(const struct resp_conn *c, struct exec *e)
{
    struct buf body = {0};
    for (size_t first = 0, end = 0; first < c->watch_count; first = end) {
        const struct resp_watch *w = &c->watches[first];
        while (end < c->watch_count && c->watches[end].table == w->table) end++;
        if (w->table == e->job.table) continue;
        ASSERT(e->txn.programs);
        buf_clear(&body);
        put_watches(c, w->table, first, end, 0, &body);
        buf_put_u32(&e->other_watches, w->table);
        buf_put_u32(&e->other_watches, w->rows);
        buf_put_lp(&e->other_watches, buf_view(&body));
    }
    buf_deinit(&body);
}

static void exec_build(struct resp_conn *c, struct exec *e)
{
    put_watches(c, e->job.table, 0, c->watch_count, e->txn.programs ? 0 : e->txn.ops, &e->body);
    put_other_watches(c, e);
    for (size_t i = 0; i < e->txn.count && !e->txn.programs; i++) {
        const struct queued *q = &e->txn.queue[i];
        if (!q->op) continue;
        kv_build_multi_op(&e->body, q->opcode, q->flags, bytes_of(e->txn.bytes.p + q->at, q->n));
        e->evaluate = e->evaluate || q->flags & OP_EVALUATE;
    }
}

/* The version of an absent key tells only when its partition last deleted any key, so the deletion of another key fails the watch.
 * A transaction asks the leader about the key itself. It costs a round trip more, so EXEC uses it only after such a failure. */
static bool watches_absent_key(const struct resp_conn *c)
{
    for (size_t i = 0; i < c->watch_count; i++)
        if (c->watches[i].version == 0 || c->watches[i].version > INT64_MAX) return true;
    return false;
}

static bool crosses_slots(const struct resp_conn *c)
{
    struct point at = point_of_txn(c);
    return c->txn->cross_slot || (c->watch_count != 0 && (c->watch_apart || !point_equal(&c->watch_at, &at)));
}

/* The operation of the data commands; takes over what the connection has queued and watched. */
static struct exec *exec_new(struct resp_conn *c)
{
    struct resp_txn *t = c->txn;
    struct exec *e = mem_zalloc(sizeof *e);
    e->txn = *t;
    e->at = point_of_txn(c);
    e->job.table = t->ops != 0 || t->programs ? c->table : c->watch_table;
    e->watch_rows = c->watch_count != 0 ? rows_of(c->door->gate, e->job.table) : 0; /* no watch is void */
    exec_build(c, e);
    bool doubtful = t->ifs == 0 && e->job.table == c->table && watches_absent_key(c) && resp_has_transactions(c);
    e->job.across = crosses_slots(c) || (doubtful && t->once_ms != 0); /* an id keeps the first outcome */
    e->may_ask_again = doubtful && !e->job.across;
    if (t->ops != 0 && crosses_slots(c)) resp_conn_wrote_table(c, c->table);
    else if (t->ops != 0) resp_conn_wrote(c, &e->at);
    mem_free(t);
    c->txn = NULL;
    resp_watch_drop(c);
    e->job.part = exec_part;
    e->job.result = exec_result;
    e->job.missed = exec_missed;
    e->job.reply = exec_reply;
    e->job.free = exec_free;
    return e;
}

/* ---- EXEC as a program: exec.body has the watches alone, and exec.results gets the replies, lp each ---- */

static bool add_key(void *keys, struct bytes key, bool read)
{
    buf_put(keys, &key, sizeof key);
    return true;
}

/* Locks all keys that are known beforehand, together, so that transactions queue up and do not deadlock. */
static enum status lock_keys(struct resp_program *p, const struct exec *e)
{
    struct buf keys = {0};
    op_keys(&(struct op){.opcode = KV_MULTI, .body = buf_view(&e->body)}, add_key, &keys);
    for (const struct queued *q = e->txn.queue; q < e->txn.queue + e->txn.count; q++) {
        size_t first, last, step;
        if (!q->op) continue;
        if (q->argc == 0) {
            op_keys(&(struct op){.opcode = q->opcode, .body = bytes_of(e->txn.bytes.p + q->at, q->n)}, add_key, &keys);
            continue;
        }
        struct bytes *argv = arguments_of(&e->txn, q);
        if (resp_command_keys(q->command, argv, q->argc, &first, &last, &step))
            buf_put(&keys, argv + first, (last - first + 1) * sizeof *argv);
        mem_free(argv);
    }
    enum status st = data_run_lock(p->session, p->table, (const void *)keys.p, keys.n / sizeof(struct bytes), &p->err);
    buf_deinit(&keys);
    return st;
}

/* The keys stay locked until the commit, so all watches hold at that moment. */
static enum status check_other_watches(struct resp_program *p, struct exec *e)
{
    const uint32_t own_table = p->table;
    struct buf keys = {0};
    enum status st = ST_OK;
    for (struct reader in = reader_of(buf_view(&e->other_watches));
         st == ST_OK && !e->aborted && reader_left(&in) != 0;) {
        struct reader watched;
        p->table = reader_u32(&in);
        e->aborted = reader_u32(&in) != rows_of(p->door->gate, p->table);
        struct bytes body = reader_lp(&in);
        if (e->aborted) break;
        buf_clear(&keys);
        op_keys(&(struct op){.opcode = KV_MULTI, .body = body}, add_key, &keys);
        st = data_run_lock(p->session, p->table, (const void *)keys.p, keys.n / sizeof(struct bytes), &p->err);
        if (st == ST_OK) st = resp_program_op(p, KV_MULTI, OP_READ, body, &watched);
        e->aborted = st == ST_OK && reader_u8(&watched) == 'N';
    }
    p->table = own_table;
    buf_deinit(&keys);
    return st;
}

static enum status exec_program(struct resp_program *p, void *ctx, struct buf *out)
{
    struct exec *e = ctx;
    struct reader watched = {0};
    struct buf reply = {0};
    const struct catalog_table *t = gate_table(p->door->gate, p->table);
    e->aborted = e->watch_rows != 0 && t != NULL && t->rows != e->watch_rows; /* repartitioned since the last attempt */
    if (e->aborted) return ST_OK;
    enum status st = lock_keys(p, e);
    uint8_t flags = e->txn.writes ? 0
                                  : OP_READ; /* one that only reads needs no grant to write, and runs on a standby */
    if (st == ST_OK) st = resp_program_op(p, KV_MULTI, flags, buf_view(&e->body), &watched);
    e->aborted = st == ST_OK && reader_u8(&watched) == 'N';
    if (st == ST_OK) st = check_other_watches(p, e);
    for (const struct queued *q = e->txn.queue; q < e->txn.queue + e->txn.count && st == ST_OK && !e->aborted; q++) {
        if (!q->op) continue;
        struct buf body = {.p = e->txn.bytes.p + q->at, .n = q->n};
        struct bytes *argv = q->argc != 0 ? arguments_of(&e->txn, q) : NULL;
        buf_clear(&reply);
        if (argv != NULL) st = resp_program_command(p, q->command, argv, q->argc, &reply);
        else
            st = resp_program_built(
                p, q->command, &(struct command_op){.opcode = q->opcode, .flags = q->flags, .body = &body}, &reply);
        buf_put_lp(out, buf_view(&reply));
        mem_free(argv);
        if (st == ST_OK && out->n > p->door->config.reply_max)
            st = error_set(&p->err, ST_TOO_LARGE, "the reply is too large");
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    buf_deinit(&reply);
    return st;
}

static void exec_program_done(void *ctx, const struct buf *out)
{
    struct exec *e = ctx;
    struct resp_cmd *cmd = e->job.cmd;
    e->aborted = e->aborted && out != NULL;
    if (out != NULL) buf_put_bytes(&e->results, buf_view(out));
    if (out != NULL && cmd->conn != NULL) e->job.reply(&e->job, &cmd->reply, cmd->proto);
    e->job.free(&e->job);
    resp_cmd_done(cmd);
}

/* Programs name their keys when they run. */
static void track_keys(struct resp_conn *c, const struct resp_txn *t)
{
    for (const struct queued *q = t->queue; q < t->queue + t->count; q++) {
        if (q->command->run == cmd_client_caching) tracking_cover_command(c);
        if (q->op && q->argc == 0)
            tracking_note_op(c, &(struct op){.opcode = q->opcode, .body = bytes_of(t->bytes.p + q->at, q->n)});
    }
}

static void exec_start(struct exec *e, struct resp_cmd *cmd)
{
    e->job.cmd = cmd;
    if (cmd->conn->tracker != NULL) track_keys(cmd->conn, &e->txn);
    if (e->txn.programs) resp_program_spawn(cmd, exec_program, exec_program_done, e);
    else resp_job_start(&e->job, cmd, 1);
}

/* ---- EXEC in steps ----
 *
 * A transaction may hold commands that go over partitions or shards: DBSIZE, KEYS, WAIT, CLIENT LIST … They can't be in its
 * operation, which is in one slot. So the commands are gone through in order: with the first data command the operation is run,
 * all of it; the others are run one after another in their places. */

struct steps {
    struct resp_cmd *cmd;  /* EXEC itself */
    struct resp_cmd *step; /* under way; NULL: none */
    struct exec *exec;     /* what was queued; its job is the operation */
    size_t at;             /* the next command */
    bool operation;        /* it is to be run before the next data command */
    bool first;            /* … before anything else: keys were watched */
    bool in_operation, going;
    struct buf error; /* why the operation was not executed, or may not have been; RESP */
    struct reader results;
    struct buf out; /* the replies so far */
};

static void steps_operation_reply(struct resp_job *j, struct buf *out, int proto) {}
static void steps_operation_free(struct resp_job *j) {}

static void steps_finish(struct steps *s)
{
    struct resp_cmd *cmd = s->cmd;
    struct resp_conn *c = cmd->conn;
    if (c != NULL) {
        c->steps = NULL;
        if (s->exec->aborted) {
            resp_put_nil_array(&cmd->reply, cmd->proto);
        } else if (s->error.n != 0 && s->at == 0) {
            buf_put_bytes(&cmd->reply, buf_view(&s->error));
        } else {
            resp_put_array(&cmd->reply, s->exec->txn.count);
            buf_put_bytes(&cmd->reply, buf_view(&s->out));
        }
    }
    exec_free(&s->exec->job);
    buf_deinit(&s->error);
    buf_deinit(&s->out);
    mem_free(s);
    resp_cmd_done(cmd);
}

static void steps_run_operation(struct steps *s, struct resp_conn *c)
{
    s->operation = false;
    s->in_operation = true;
    c->out_elsewhere = &s->error; /* in case there is no room for it */
    struct resp_cmd *step = resp_conn_barrier(c, command_find(BYTES_LIT("exec")), true);
    c->out_elsewhere = NULL;
    if (step != NULL) exec_start(s->exec, step);
    else s->in_operation = false;
}

static void steps_go(struct steps *s)
{
    const struct resp_txn *t = &s->exec->txn;
    struct resp_conn *c;
    s->going = true;
    while (s->step == NULL && (c = s->cmd->conn) != NULL) {
        bool data = s->at < t->count && t->queue[s->at].op;
        if (s->operation && (data || s->first)) {
            steps_run_operation(s, c);
        } else if (s->at == t->count || s->exec->aborted || (s->error.n != 0 && s->at == 0)) {
            break;
        } else if (data && s->error.n != 0) {
            buf_put_bytes(&s->out, buf_view(&s->error));
            s->at++;
        } else {
            exec_one(c, t, s->at++, &s->results, &s->out);
        }
    }
    s->going = false;
    if (s->step == NULL) steps_finish(s);
}

void resp_steps_begin(struct steps *s, struct resp_cmd *step)
{
    ASSERT(s->step == NULL);
    step->steps = s;
    s->step = step;
}

void resp_steps_end(struct steps *s, struct bytes reply)
{
    s->step = NULL;
    if (s->in_operation) {
        buf_put_bytes(&s->error, reply);
        s->results = reader_of(buf_view(&s->exec->results));
    } else {
        buf_put_bytes(&s->out, reply);
    }
    s->in_operation = false;
    if (!s->going) steps_go(s);
}

void resp_steps_lost(struct steps *s)
{
    if (s->step != NULL) s->step->conn = NULL;
}

static void exec_in_steps(struct resp_conn *c)
{
    bool watched = c->watch_count != 0;
    struct resp_cmd *cmd = resp_conn_barrier(c, command_find(BYTES_LIT("exec")), true);
    if (cmd == NULL) {
        resp_txn_drop(c);
        resp_watch_drop(c);
        return;
    }
    struct steps *s = mem_zalloc(sizeof *s);
    s->cmd = cmd;
    s->exec = exec_new(c);
    s->exec->job.reply = steps_operation_reply;
    s->exec->job.free = steps_operation_free;
    s->first = watched;
    s->operation = watched || s->exec->txn.ops != 0;
    c->steps = s;
    steps_go(s);
}

/* Was a table repartitioned since its WATCH began? Then its point and the versions seen mean nothing. */
static bool watch_is_void(const struct resp_conn *c)
{
    for (size_t i = 0; i < c->watch_count; i++)
        if (c->watches[i].rows != rows_of(c->door->gate, c->watches[i].table)) return true;
    return false;
}

/* Whether the watched keys and the queued commands are of several tables. */
static bool crosses_tables(const struct resp_conn *c)
{
    for (size_t i = 0; i < c->watch_count; i++)
        if (c->watches[i].table != (c->txn->ops != 0 ? c->table : c->watch_table)) return true;
    return false;
}

/* The data commands run together, at the place of the first, or before everything after a WATCH. A DBSIZE, KEYS, SCAN or
 * RANDOMKEY that runs after them must not see a write that was queued behind it. */
static bool lists_keys_before_a_write(const struct resp_txn *t, bool watched)
{
    bool data_has_run = watched, listed = false;
    for (const struct queued *q = t->queue; q < t->queue + t->count; q++) {
        if (q->op && listed && !(q->flags & OP_READ)) return true;
        data_has_run = data_has_run || q->op;
        listed = listed || (data_has_run && q->command->scope == SCOPE_ALL);
    }
    return false;
}

void resp_txn_exec(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_txn *t = c->txn;
    struct buf *out = resp_conn_out(c);
    if (t == NULL) {
        resp_put_errorf(out, "ERR EXEC without MULTI");
        return;
    }
    bool watched = c->watch_count != 0;
    bool needs_tables = crosses_tables(c);
    bool has_tables = needs_tables && !c->watch_is_confined && resp_crosses_slots(c) && t->ifs == 0 && t->once_ms == 0;
    struct point at = point_of_txn(c);
    t->programs = t->programs || has_tables;
    if (t->spoiled || c->watch_failed) {
        resp_put_errorf(out, "EXECABORT Transaction discarded because of previous errors.");
    } else if (t->too_early) {
        /* Not EXECABORT: nothing is wrong with it, and clients retry on UNAVAILABLE. */
        resp_put_status(out, true, ST_UNAVAILABLE,
                        c->door->project == PROJECT_DEFAULT ? "this node has no catalog yet"
                                                            : "database 0 could not be made");
    } else if (watch_is_void(c)) {
        resp_put_nil_array(out, c->proto);
    } else if (needs_tables && !has_tables) {
        resp_put_errorf(out, "ERR not executed: what is watched is in another table");
    } else if (!t->programs && crosses_slots(c) && (t->ifs != 0 || !resp_crosses_slots(c))) {
        resp_put_errorf(out, "%s", command_cross_slot(c->by));
    } else if (t->once_ms != 0 && (t->ops == 0 || t->flushed)) {
        resp_put_errorf(out, "ERR not executed: a transaction with an id needs a command on keys, and can't flush");
    } else if (t->ops_after_flush && (t->ops_before_flush || watched)) {
        resp_put_errorf(
            out, "ERR not executed: in a transaction FLUSHALL and FLUSHDB go before its commands on keys or behind "
                 "them, and only behind them after WATCH");
    } else if (t->apart && lists_keys_before_a_write(t, watched)) {
        resp_put_errorf(out,
                        "ERR not executed: in a transaction DBSIZE, KEYS, SCAN and RANDOMKEY go before its commands on "
                        "keys or behind its writes, and only behind them after WATCH");
    } else if (t->apart) {
        if (t->ops != 0 && resp_conn_moved(c, &at, false, out)) {
            resp_txn_drop(c);
            resp_watch_drop(c);
        } else {
            exec_in_steps(c);
        }
        return;
    } else if (t->ops == 0 && !watched) { /* nothing for a partition */
        struct resp_txn alone = *t;
        struct buf replies = {0};
        c->txn->queue = NULL;
        c->txn->bytes = c->txn->key = (struct buf){0};
        resp_txn_drop(c);
        exec_replies(c, &alone, bytes_of(NULL, 0), &replies);
        buf_put_bytes(resp_conn_out(c), buf_view(&replies));
        buf_deinit(&replies);
        txn_deinit(&alone);
        return;
    } else if (!resp_conn_moved(c, &at, false, out)) {
        struct resp_cmd *cmd = resp_conn_barrier(c, command_find(BYTES_LIT("exec")), true);
        if (cmd != NULL) {
            struct exec *e = exec_new(c);
            exec_start(e, cmd);
            return;
        }
    }
    resp_txn_drop(c);
    resp_watch_drop(c);
}

/* ---- WATCH ---- */

struct watch {
    struct resp_job job;
    struct buf keys; /* lp each */
    size_t count;
    size_t *places; /* in keys, one more for the end */
    uint64_t *versions;
    struct partitioner by;
    uint32_t table, rows;
    bool failed_before; /* an earlier WATCH did */
};

static struct bytes watch_key(const struct watch *w, size_t i)
{
    return bytes_of(w->keys.p + w->places[i], w->places[i + 1] - w->places[i]);
}

static bool watch_part(struct resp_job *j, struct request *r)
{
    struct watch *w = (struct watch *)j;
    if (j->next == w->count) return false;
    r->kind = REQUEST_READ;
    place_of(w->by, watch_key(w, j->next), &r->at);
    r->opcode = KV_VERSION;
    r->op_flags = OP_READ;
    kv_build_key(&r->body, watch_key(w, j->next));
    return true;
}

static void watch_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct watch *w = (struct watch *)j;
    struct result head;
    struct reader r = reader_of(encoded);
    if (result_next(&r, &head) && head.tag == 'i') w->versions[number] = (uint64_t)head.number;
    else if (j->error.n == 0) buf_printf(&j->error, "ERR internal error: unexpected result");
}

static void watch_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct watch *w = (struct watch *)j;
    struct resp_conn *c = j->cmd->conn;
    c->watch_failed = w->failed_before;
    for (size_t i = 0; i < w->count; i++) {
        struct bytes key = watch_key(w, i);
        if (c->watch_count == c->watch_cap) {
            c->watch_cap = c->watch_cap != 0 ? 2 * c->watch_cap : 4;
            c->watches = mem_realloc(c->watches, c->watch_cap * sizeof *c->watches);
        }
        c->watches[c->watch_count++] = (struct resp_watch){w->versions[i], c->watch_keys.n, key.n, w->table, w->rows};
        buf_put_bytes(&c->watch_keys, key);
    }
    resp_put_ok(out);
}

static void watch_free(struct resp_job *j)
{
    struct watch *w = (struct watch *)j;
    buf_deinit(&w->keys);
    mem_free(w->places);
    mem_free(w->versions);
    mem_free(w);
}

void resp_txn_watch(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (c->txn != NULL) {
        resp_put_errorf(resp_conn_out(c), "ERR WATCH inside MULTI is not allowed");
        return;
    }
    if (refuse_if_draining(c)) return;
    if (is_dealt(c->by)) {
        resp_put_errorf(resp_conn_out(c), "%s", no_transactions(c));
        return;
    }
    struct point at;
    place_of(c->by, argv[1], &at);
    bool cross = c->watch_count != 0 &&
                 (c->watch_table != c->table || (!watch_is_void(c) && !point_equal(&at, &c->watch_at)));
    for (size_t i = 2; i < argc; i++) cross = cross || !place_together(c->by, argv[1], argv[i]);
    bool other_table = c->watch_count != 0 && c->watch_table != c->table;
    c->watch_apart = c->watch_apart || cross;
    if (cross && ((other_table && c->watch_is_confined) || !resp_crosses_slots(c))) {
        c->watch_failed = true; /* an EXEC that relies on it must not run */
        resp_put_errorf(resp_conn_out(c), "%s", command_cross_slot(c->by));
        return;
    }
    if (c->watch_count + argc > WATCHES_MAX) {
        c->watch_failed = true;
        resp_put_errorf(resp_conn_out(c), "ERR not executed: at most %u keys can be watched", WATCHES_MAX);
        return;
    }
    if (resp_conn_moved(c, &at, true, resp_conn_out(c))) return;
    struct resp_cmd *cmd = resp_conn_barrier(c, command_find(BYTES_LIT("watch")), false);
    if (cmd == NULL) return;
    if (c->watch_count == 0) {
        c->watch_at = at;
        c->watch_table = c->table;
    }
    c->watch_is_confined = c->watch_is_confined || !resp_crosses_slots(c);
    struct watch *w = mem_zalloc(sizeof *w);
    w->table = c->table;
    w->rows = rows_of(c->door->gate, c->table); /* now, not with the reply: it may change while versions are read */
    w->count = argc - 1;
    w->by = c->by;
    w->places = mem_alloc(argc * sizeof *w->places);
    w->versions = mem_zalloc(argc * sizeof *w->versions);
    for (size_t i = 0; i < w->count; i++) {
        w->places[i] = w->keys.n;
        buf_put_bytes(&w->keys, argv[i + 1]);
    }
    w->places[w->count] = w->keys.n;
    w->job.part = watch_part;
    w->job.result = watch_result;
    w->job.reply = watch_reply;
    w->job.free = watch_free;
    w->failed_before = c->watch_failed;
    c->watch_failed = true; /* until its versions are here */
    resp_job_start(&w->job, cmd, JOB_PARTS_UNDER_WAY);
}

void resp_txn_unwatch(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (c->out_elsewhere == NULL) resp_watch_drop(c);
    resp_put_ok(resp_conn_out(c));
}

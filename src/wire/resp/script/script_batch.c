/* script_batch.c - runs the scripts that a client has pipelined in one transaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Most of a script's cost is its commit, and a queue's scripts all lock the same keys, so they could only commit one after another.
 * A batch holds the consecutive scripts of a connection that had arrived when the first of them started. They run in order, and none
 * is answered before its transaction has committed, so a client sees what it would see if each had a transaction of its own.
 *
 * A script must not fail for another's sake. If one ends the transaction, those before it run again without it. If the locks or the
 * commit fail, each script runs alone. Only an unknown outcome is shared.
 *
 * A batch runs for up to 50 ms. Tables with history do not share, because their change feed has one entry for each key
 * of a transaction. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/guess.h"
#include "data/shares.h"
#include "env/stall.h"
#include "wire/resp/script/script_internal.h"

#define BATCH_SCRIPTS_MAX 128u
/* A transaction takes no further script after this long, as its clock stands still and others wait for its locks, … */
#define SHARED_NS         (50 * NS_PER_MS)
/* … nor once it holds this much of replies and messages. */
#define SHARED_BYTES      (1u << 20)
#define READER_POLL_NS    (5 * NS_PER_MS)

struct batched_script {
    struct resp_cmd *cmd;
    struct bytes *argv;
    size_t argc;
    bool stopped; /* for exceeding a budget: its reply is the error, and it does not run again */
};

struct script_batch {
    struct resp_program program;
    bool started, each_alone;
    size_t count;
    size_t first, end; /* the scripts that the current transaction may run */
    size_t next;       /* … and the first one that it has not finished */
    bool may_guess;    /* only the first attempt of a transaction does (data/guess.h) */
    bool in_script;    /* the attempt has ended inside script `next` */
    struct batched_script scripts[BATCH_SCRIPTS_MAX];
};

/* Locking the declared keys of all scripts at once, in order, keeps two batches from deadlocking on them. */
static enum status lock_declared_keys(struct script_batch *b, struct error *err)
{
    struct buf keys = {0};
    for (const struct batched_script *s = b->scripts + b->first; s < b->scripts + b->end; s++) {
        uint64_t count = 0;
        bytes_to_u64(s->argv[2], &count);
        buf_put(&keys, s->argv + 3, count * sizeof *s->argv);
    }
    enum status st = ST_OK;
    if (keys.n != 0)
        st = data_run_lock(b->program.session, b->program.table, (const void *)keys.p, keys.n / sizeof(struct bytes),
                           err);
    buf_deinit(&keys);
    return st;
}

static enum status attempt(struct data_session *session, void *ctx, struct error *err)
{
    struct script_batch *b = ctx;
    struct resp_program *p = &b->program;
    size_t reply_bytes = 0;
    bool may_guess = b->may_guess;
    b->may_guess = false;
    buf_clear(&p->messages);
    p->wrote = b->in_script = false;
    b->next = b->first;
    enum status st = b->end - b->first > 1 ? lock_declared_keys(b, err) : ST_OK;
    uint64_t began_ns = env_now_ns(p->door->env);
    while (st == ST_OK && b->next < b->end && !b->scripts[b->next].stopped) {
        struct batched_script *s = &b->scripts[b->next];
        buf_clear(&s->cmd->reply);
        p->follows_writes = p->wrote;
        txn_name_program(session, hash64(s->argv[1], 0), may_guess);
        st = resp_program_command(p, s->cmd->command, s->argv, s->argc, &s->cmd->reply);
        if (st != ST_OK && may_guess && !MUTATION("guess_stops_script") && txn_guessed_wrong(session))
            st = error_set(&p->err, ST_CONFLICT, "a key that the script took for absent exists");
        if (st != ST_OK) {
            b->in_script = true;
            *err = p->err;
            break;
        }
        b->next++;
        reply_bytes += s->cmd->reply.n;
        if (reply_bytes + p->messages.n > SHARED_BYTES || env_now_ns(p->door->env) - began_ns > SHARED_NS) break;
    }
    return st;
}

static void fail(struct batched_script *s, enum status st, const struct error *err)
{
    buf_clear(&s->cmd->reply);
    resp_program_fail(s->cmd, st, err);
}

static void answer_up_to(struct script_batch *b, size_t end)
{
    for (; b->first < end; b->first++) {
        struct resp_cmd *cmd = b->scripts[b->first].cmd;
        struct resp_conn *c = cmd->conn;
        mem_free(b->scripts[b->first].argv);
        resp_cmd_done(cmd);
        if (c != NULL && b->first + 1 == b->count) c->script_batch = NULL;
    }
}

/* Runs a transaction of the scripts from b->first up to at most b->end, and answers those whose outcome it settles. */
static void run_transaction(struct script_batch *b)
{
    struct resp_program *p = &b->program;
    struct error err = {0};
    b->may_guess = !b->each_alone;
    enum status st = txn_run(p->session, TXN_READ_COMMITTED, attempt, b, &err);
    while (st != ST_OK && b->in_script && b->next != b->first) {
        struct batched_script *last = &b->scripts[b->next];
        last->stopped = st == ST_DENIED;
        if (last->stopped) fail(last, st, &err);
        if (MUTATION("batch_answers_undone_scripts")) {
            answer_up_to(b, b->next);
            return;
        }
        b->end = b->next;
        st = txn_run(p->session, TXN_READ_COMMITTED, attempt, b, &err);
    }
    bool is_settled = st == ST_OK || (st == ST_OUTCOME_UNKNOWN && !MUTATION("scripts_repeat_unknown_commit"));
    if (!is_settled && !b->in_script && b->end - b->first > 1) {
        b->each_alone = true;
        return;
    }
    size_t end = MAX(b->next, b->first + 1);
    for (size_t i = b->first; st != ST_OK && i < end; i++) fail(&b->scripts[i], st, &err);
    resp_program_end(p, b->scripts[b->first].cmd, st);
    answer_up_to(b, end);
}

/* Like any other command, a script does not start while its client has much output to read. */
static void wait_for_reader(struct script_batch *b)
{
    const struct resp_cmd *cmd = b->scripts[b->first].cmd;
    struct error err;
    while (cmd->conn != NULL && resp_conn_unsent(cmd->conn) >= cmd->door->config.output_pause)
        if (data_sleep(b->program.session, READER_POLL_NS, &err) != ST_OK) return;
}

static void run_batch(void *ctx)
{
    stall_label("redis-script");
    struct script_batch *b = ctx;
    b->started = true;
    while (b->first < b->count) {
        struct batched_script *first = &b->scripts[b->first];
        wait_for_reader(b);
        share_enter(data_of(b->program.session), b->program.principal);
        b->end = b->each_alone ? b->first + 1 : b->count;
        if (first->stopped) answer_up_to(b, b->first + 1);
        else run_transaction(b);
    }
    resp_program_deinit(&b->program);
    mem_free(b);
}

bool script_batch_applies(const struct resp_conn *c, const struct command *command)
{
    /* A table with history records one change for each key of a transaction, and watchers are to see every script's. */
    const struct catalog_table *t = gate_table(c->door->gate, c->table);
    return command->flags & COMMAND_RUNS_SCRIPT && c->steps == NULL && !c->salt.any && t != NULL &&
           t->is.retention_ms == 0;
}

bool script_batch_has_room(const struct resp_conn *c)
{
    const struct script_batch *b = c->script_batch;
    return b != NULL ? !b->started && b->count < BATCH_SCRIPTS_MAX : resp_conn_quiet(c);
}

void script_batch_add(struct resp_cmd *cmd, const struct bytes *argv, size_t argc)
{
    struct resp_conn *c = cmd->conn;
    if (c->script_batch == NULL) {
        c->script_batch = mem_zalloc(sizeof *c->script_batch);
        resp_program_init(&c->script_batch->program, c);
        data_spawn(c->door->config.data, run_batch, c->script_batch);
    }
    struct script_batch *b = c->script_batch;
    b->scripts[b->count++] = (struct batched_script){cmd, resp_arguments_copy(argv, argc), argc};
}

/* script_batch.c - runs scripts that have arrived together in one transaction.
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
 * of a transaction.
 *
 * The batches that several connections have brought in one loop iteration may form a *group*, and share a transaction too. All their
 * scripts were called before it began and are answered after it, so their order in it is one that the clients may see. A client must not
 * wait long for another. So a group has only scripts that were quick when they last ran, all with their declared keys in one partition.
 * If anything goes wrong, or takes longer than 50 ms, the group is undone and each batch runs by itself. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/guess.h"
#include "data/shares.h"
#include "data/spanning.h"
#include "env/stall.h"
#include "wire/resp/script/script_internal.h"

#define BATCH_SCRIPTS_MAX 128u /* also of a group */
#define GROUP_KEYS_MAX    32u  /* of one script */
#define GROUP_LOOKS_MAX   256u /* batches that are considered for one group */
/* A transaction takes no further script after this long, as its clock stands still and others wait for its locks, … */
#define SHARED_NS         (50 * NS_PER_MS)
/* … nor once it holds this much of replies and messages. */
#define SHARED_BYTES      (1u << 20)
/* A script that is quicker has hardly waited for anything, so others lose nothing by running after it. */
#define QUICK_NS          (100 * NS_PER_US)
#define READER_POLL_NS    (5 * NS_PER_MS)

struct batched_script {
    struct resp_cmd *cmd;
    struct bytes *argv;
    size_t argc;
    uint64_t hash; /* of its text, its SHA-1 or its function's name */
    bool stopped;  /* for exceeding a budget: its reply is the error, and it does not run again */
};

struct script_batch {
    struct link link; /* in resp_scripts.fresh, or in its group */
    struct resp_program program;
    bool started, each_alone;
    uint64_t partition_id; /* see group_partition */
    size_t count;
    size_t first, end; /* the scripts that the current transaction may run */
    size_t next;       /* … and the first one that it has not finished */
    bool may_guess;    /* only the first attempt of a transaction does (data/guess.h) */
    bool in_script;    /* the attempt has ended inside script `next` */
    struct batched_script scripts[];
};

struct script_group {
    struct list batches;
    const struct script_batch *first;
    size_t script_count;
    uint64_t deadline_ns;
    unsigned attempts;
};

static struct script_batch *batch_at(struct link *k)
{
    return k != NULL ? CONTAINER_OF(k, struct script_batch, link) : NULL;
}

static uint64_t *quick_slot(struct resp_door *d, const struct batched_script *s)
{
    return &script_all(d)->quick[s->hash % ARRAY_COUNT(d->scripts->quick)];
}

/* They are argv[3] and those after it. */
static size_t declared_key_count(const struct batched_script *s)
{
    uint64_t count = 0;
    bytes_to_u64(s->argv[2], &count);
    return count;
}

static void add_declared_keys(const struct script_batch *b, struct buf *keys)
{
    for (const struct batched_script *s = b->scripts + b->first; s < b->scripts + b->end; s++)
        buf_put(keys, s->argv + 3, declared_key_count(s) * sizeof *s->argv);
}

/* Locking the declared keys of all scripts at once, in order, keeps two transactions from deadlocking on them. Frees `keys`. */
static enum status lock_keys(struct data_session *session, uint32_t table, struct buf *keys, struct error *err)
{
    enum status st = ST_OK;
    if (keys->n != 0) st = data_run_lock(session, table, (const void *)keys->p, keys->n / sizeof(struct bytes), err);
    buf_deinit(keys);
    return st;
}

static void begin_attempt(struct script_batch *b)
{
    buf_clear(&b->program.messages);
    b->program.wrote = b->in_script = false;
    b->next = b->first;
}

/* `follows_writes`: other clients have written in this transaction. */
static enum status run_scripts(struct script_batch *b, bool may_guess, bool follows_writes, struct error *err)
{
    struct resp_program *p = &b->program;
    size_t reply_bytes = 0;
    uint64_t began_ns = env_now_ns(p->door->env), now = began_ns;
    while (b->next < b->end && !b->scripts[b->next].stopped) {
        struct batched_script *s = &b->scripts[b->next];
        uint64_t before_ns = now;
        size_t message_bytes = p->messages.n;
        buf_clear(&s->cmd->reply);
        p->follows_writes = follows_writes || p->wrote;
        txn_name_program(p->session, s->hash, may_guess);
        enum status st = resp_program_command(p, s->cmd->command, s->argv, s->argc, &s->cmd->reply);
        if (st != ST_OK && may_guess && !MUTATION("guess_stops_script") && txn_guessed_wrong(p->session))
            st = error_set(&p->err, ST_CONFLICT, "a key that the script took for absent exists");
        now = env_now_ns(p->door->env);
        bool is_quick = st == ST_OK && now - before_ns < QUICK_NS &&
                        p->messages.n == message_bytes; /* they are awaited */
        *quick_slot(p->door, s) = is_quick ? s->hash : 0;
        if (st != ST_OK) {
            b->in_script = true;
            *err = p->err;
            return st;
        }
        b->next++;
        reply_bytes += s->cmd->reply.n;
        if (reply_bytes + p->messages.n > SHARED_BYTES || now - began_ns > SHARED_NS) break;
    }
    return ST_OK;
}

static enum status attempt(struct data_session *session, void *ctx, struct error *err)
{
    struct script_batch *b = ctx;
    struct buf keys = {0};
    bool may_guess = b->may_guess;
    b->may_guess = false;
    begin_attempt(b);
    add_declared_keys(b, &keys);
    enum status st = lock_keys(session, b->program.table, &keys, err);
    return st == ST_OK ? run_scripts(b, may_guess, false, err) : st;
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

static bool is_settled(enum status st)
{
    return st == ST_OK || (st == ST_OUTCOME_UNKNOWN && !MUTATION("scripts_repeat_unknown_commit"));
}

/* Answers the scripts of a transaction that has ended so. */
static void settle(struct script_batch *b, enum status st, const struct error *err)
{
    size_t end = MAX(b->next, b->first + 1);
    for (size_t i = b->first; st != ST_OK && i < end; i++) fail(&b->scripts[i], st, err);
    resp_program_end(&b->program, b->scripts[b->first].cmd, st);
    answer_up_to(b, end);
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
    if (!is_settled(st) && !b->in_script && b->end - b->first > 1) b->each_alone = true;
    else settle(b, st, &err);
}

static bool has_slow_reader(const struct resp_cmd *cmd)
{
    return cmd->conn != NULL && resp_conn_unsent(cmd->conn) >= cmd->door->config.output_pause;
}

/* Like any other command, a script does not start while its client has much output to read. */
static void wait_for_reader(struct script_batch *b)
{
    struct error err;
    while (has_slow_reader(b->scripts[b->first].cmd))
        if (data_sleep(b->program.session, READER_POLL_NS, &err) != ST_OK) return;
}

static void batch_free(struct script_batch *b)
{
    resp_program_deinit(&b->program);
    mem_free(b);
}

static void run_batch(void *ctx)
{
    stall_label("redis-script");
    struct script_batch *b = ctx;
    while (b->first < b->count) {
        struct batched_script *first = &b->scripts[b->first];
        wait_for_reader(b);
        share_enter(data_of(b->program.session), b->program.principal);
        b->end = b->each_alone ? b->first + 1 : b->count;
        if (first->stopped) answer_up_to(b, b->first + 1);
        else run_transaction(b);
    }
    batch_free(b);
}

/* ---- groups ---- */

/* The partition of all its declared keys. 0: it can't be in a group. */
static uint64_t group_partition(const struct script_batch *b)
{
    struct resp_door *d = b->program.door;
    const struct resp_cmd *cmd = b->scripts[0].cmd;
    const struct gate_partition *partition = NULL;
    if (cmd->conn == NULL || cmd->conn->tracker != NULL || has_slow_reader(cmd)) return 0;
    for (const struct batched_script *s = b->scripts; s < b->scripts + b->count; s++) {
        size_t key_count = declared_key_count(s);
        if (*quick_slot(d, s) != s->hash || key_count == 0 || key_count > GROUP_KEYS_MAX) return 0;
        for (size_t i = 0; i < key_count; i++) {
            struct point at;
            place_of(b->program.context.by, s->argv[3 + i], &at);
            if (partition == NULL) partition = spanning_partition(d->gate, b->program.table, &at);
            if (partition == NULL || !point_in(&at, &partition->lo, &partition->hi)) return 0;
        }
    }
    return partition != NULL ? partition->partition_id : 0;
}

static bool fits_group(const struct script_group *g, const struct script_batch *b)
{
    const struct resp_program *p = &b->program, *first = &g->first->program;
    return b->partition_id == g->first->partition_id && p->table == first->table &&
           p->principal.role_id == first->principal.role_id && p->principal.is_node == first->principal.is_node &&
           b->scripts[0].cmd->write == g->first->scripts[0].cmd->write &&
           g->script_count + b->count <= BATCH_SCRIPTS_MAX;
}

/* Only the commit has no deadline. */
static enum status attempt_group(struct data_session *session, void *ctx, struct error *err)
{
    struct script_group *g = ctx;
    struct buf keys = {0};
    bool wrote = false;
    uint64_t now = env_now_ns(g->first->program.door->env);
    if (now >= g->deadline_ns) return error_set(err, ST_TIMEOUT, "the scripts take too long together");
    data_set_deadline(session, g->deadline_ns - now);
    for (struct link *k = list_first(&g->batches); k != NULL; k = list_next(&g->batches, k))
        add_declared_keys(batch_at(k), &keys);
    enum status st = lock_keys(session, g->first->program.table, &keys, err);
    for (struct link *k = list_first(&g->batches); k != NULL && st == ST_OK; k = list_next(&g->batches, k)) {
        struct script_batch *b = batch_at(k);
        struct data_session *own = b->program.session;
        b->program.session = session;
        begin_attempt(b);
        st = run_scripts(b, g->attempts == 0, wrote, err);
        wrote = wrote || b->program.wrote;
        b->program.session = own;
    }
    g->attempts++;
    data_set_deadline(session, 0);
    return st;
}

static void run_group(void *ctx)
{
    stall_label("redis-script");
    struct script_group *g = ctx;
    const struct resp_program *first = &g->first->program;
    struct data *data = data_of(first->session);
    struct data_session *session = data_session_open(data, first->principal);
    struct error err = {0};
    share_enter(data, first->principal);
    g->deadline_ns = env_now_ns(first->door->env) + SHARED_NS;
    for (struct link *k = list_first(&g->batches); k != NULL; k = list_next(&g->batches, k))
        data_see(session, data_token(batch_at(k)->program.session));
    enum status st = txn_run(session, TXN_READ_COMMITTED, attempt_group, g, &err);
    for (struct script_batch *b; (b = batch_at(list_pop_front(&g->batches))) != NULL;) {
        data_see(b->program.session, data_token(session));
        if (is_settled(st)) settle(b, st, &err);
        if (b->first == b->count) batch_free(b);
        else data_spawn(data, run_batch, b);
    }
    data_session_close(session);
    mem_free(g);
}

/* Takes the batches that fit `first` out of the list. NULL: there are none. */
static struct script_group *form_group(struct script_batch *first, struct list *batches)
{
    struct script_group *g = NULL, lone = {.first = first, .script_count = first->count};
    size_t looked = 0;
    for (struct link *k = list_first(batches), *next; k != NULL && looked++ < GROUP_LOOKS_MAX; k = next) {
        next = list_next(batches, k);
        if (!fits_group(g != NULL ? g : &lone, batch_at(k))) continue;
        if (g == NULL) {
            g = mem_copy(&lone, sizeof lone);
            list_init(&g->batches);
            list_push_back(&g->batches, &first->link);
        }
        link_remove(k);
        list_push_back(&g->batches, k);
        g->script_count += batch_at(k)->count;
    }
    return g;
}

/* The fiber that the first batch of a loop iteration has started. It gives each batch or group a fiber, and is the last one's. */
static void run_fresh(void *ctx)
{
    struct resp_door *d = ctx;
    struct list *fresh = &script_all(d)->fresh;
    bool are_several = list_first(fresh) != list_last(fresh);
    for (struct link *k = list_first(fresh); k != NULL; k = list_next(fresh, k)) {
        struct script_batch *b = batch_at(k);
        b->started = true;
        b->end = b->count;
        b->partition_id = are_several ? group_partition(b) : 0;
    }
    for (;;) {
        struct script_batch *b = batch_at(list_pop_front(fresh));
        struct script_group *g = b->partition_id != 0 ? form_group(b, fresh) : NULL;
        void (*run)(void *) = g != NULL ? run_group : run_batch;
        void *work = g != NULL ? (void *)g : b;
        if (list_empty(fresh)) {
            run(work);
            return;
        }
        data_spawn(d->config.data, run, work);
    }
}

/* ---- connections ---- */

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
        struct list *fresh = &script_all(c->door)->fresh;
        c->script_batch = mem_alloc(sizeof(struct script_batch) + BATCH_SCRIPTS_MAX * sizeof(struct batched_script));
        *c->script_batch = (struct script_batch){};
        resp_program_init(&c->script_batch->program, c);
        if (list_empty(fresh)) data_spawn(c->door->config.data, run_fresh, c->door);
        list_push_back(fresh, &c->script_batch->link);
    }
    struct script_batch *b = c->script_batch;
    b->scripts[b->count++] = (struct batched_script){cmd, resp_arguments_copy(argv, argc), argc, hash64(argv[1], 0)};
}

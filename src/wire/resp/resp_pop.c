/* resp_pop.c - BLPOP, BLMOVE, BZPOPMIN and their kin: pops that wait for one of several keys, wherever these lie.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   LOOK -> WAIT <-> TRY     LOOK reads the length of each key. WAIT stands in each key's line at its leader (replica/serve/await.c),
 *     \______________^       which tells one client at a time, the longest waiting first. TRY runs the pop.
 *
 * A newcomer joins the lines even if it has seen an element, or it would take what a waiting client is about to fetch. Only a backlog
 * lets it pop at once. A client keeps its place after a lost race or a failover, because the lines are ordered by when it began. */
#include "base/hash.h"
#include "base/mem.h"
#include "model/kv/kv_build_types.h"
#include "wire/resp/resp_block.h"
#include "wire/resp/resp_program.h"

#define BACKLOG_MIN 16 /* elements: so many are not what a few waiting clients are about to fetch */
#define WAIT_MS_MAX (1LL << 40)

enum pop_state { POP_LOOK, POP_WAIT, POP_TRY };

struct pop_key {
    struct pop *pop;
    struct bytes name; /* in pop.body */
    struct request request;
    bool waiting; /* its await is with the router */
};

struct pop {
    struct resp_block is;
    struct resp_cmd *cmd;
    struct resp_door *door;
    struct bytes *argv; /* not NULL: the pop runs as a program */
    size_t argc;
    uint16_t opcode;
    uint8_t type;
    struct buf body;
    enum pop_state state;
    size_t looking;       /* reads under way */
    bool try_at_once;     /* a key has a backlog or another type */
    bool saw_element;     /* … or any element, and the pop has not been tried since */
    bool over;            /* it waits no longer */
    const char *error;    /* what it ends with then; NULL: nil */
    struct pop_key *told; /* whose line said that there is something */
    uint64_t since_ns;
    struct request request;
    struct env_timer timer;
    size_t key_count;
    struct pop_key keys[];
};

static void finish(struct pop *p)
{
    struct resp_cmd *cmd = p->cmd;
    if (cmd->conn != NULL) cmd->conn->block = NULL;
    p->door->stats.blocked--;
    env_timer_stop(&p->timer);
    for (size_t i = 0; i < p->key_count; i++) buf_deinit(&p->keys[i].request.body);
    buf_deinit(&p->request.body);
    buf_deinit(&p->body);
    mem_free(p->argv);
    mem_free(p);
    resp_cmd_done(cmd);
}

static void submit(struct pop *p, struct request *r, uint8_t kind, uint16_t opcode, void (*done)(struct request *r))
{
    struct resp_conn *c = p->cmd->conn;
    r->kind = kind;
    r->table = c->table;
    r->opcode = opcode;
    r->op_flags = kind == REQUEST_WRITE ? 0 : OP_READ;
    r->since_ns = p->since_ns;
    r->done = done;
    resp_level_ask(c, &(struct level){0}, r);
    gate_submit(p->door->gate, r);
}

static void ask_about_key(struct pop_key *k, uint8_t kind, void (*done)(struct request *r))
{
    struct pop *p = k->pop;
    struct request *r = &k->request;
    *r = (struct request){.body = r->body};
    buf_clear(&r->body);
    kv_build_key_u8(&r->body, k->name, p->type);
    place_of(p->cmd->conn->by, k->name, &r->at);
    k->waiting = kind == REQUEST_AWAIT;
    if (k->waiting) r->wait_count = (uint32_t)hash64(k->name, p->type) | 1;
    submit(p, r, kind, k->waiting ? KV_FILLED : KV_LENGTH, done);
}

static void leave_lines(struct pop *p)
{
    for (struct pop_key *k = p->keys; k < p->keys + p->key_count; k++) {
        if (k->waiting) gate_cancel(p->door->gate, &k->request);
        k->waiting = false;
    }
}

static void try_pop(struct pop *p);
static void on_told(struct request *r);

/* Nothing is under way. */
static void go_on(struct pop *p)
{
    struct resp_cmd *cmd = p->cmd;
    if (cmd->conn == NULL || cmd->reply.n != 0) {
        finish(p);
    } else if (p->try_at_once || (p->over && p->saw_element && p->error == NULL)) {
        try_pop(p);
    } else if (p->over) {
        if (p->error != NULL) resp_put_errorf(&cmd->reply, "%s", p->error);
        else resp_put_nil_array(&cmd->reply, cmd->proto);
        finish(p);
    } else {
        p->state = POP_WAIT;
        for (size_t i = 0; i < p->key_count; i++) ask_about_key(&p->keys[i], REQUEST_AWAIT, on_told);
    }
}

/* Returns false if the request has failed; the first failure is the reply. */
static bool ended_well(struct pop *p, struct request *r)
{
    if (p->cmd->conn != NULL) resp_level_ended(p->cmd->conn, r);
    if (r->status == ST_OK || p->cmd->reply.n != 0) return r->status == ST_OK;
    p->door->stats.errors++;
    resp_put_status(&p->cmd->reply, r->kind == REQUEST_WRITE, r->status, r->err.text);
    return false;
}

static void on_looked(struct request *r)
{
    struct pop *p = CONTAINER_OF(r, struct pop_key, request)->pop;
    struct reader in = reader_of(r->result);
    struct result length;
    if (ended_well(p, r) && result_next(&in, &length)) {
        p->try_at_once = p->try_at_once || length.tag != 'i' || length.number >= BACKLOG_MIN;
        p->saw_element = p->saw_element || (length.tag == 'i' && length.number != 0);
    }
    if (--p->looking == 0) go_on(p);
}

static void on_told(struct request *r)
{
    struct pop_key *k = CONTAINER_OF(r, struct pop_key, request);
    struct pop *p = k->pop;
    k->waiting = false;
    p->try_at_once = ended_well(p, r);
    p->told = k;
    leave_lines(p);
    go_on(p);
}

static void on_tried(void *ctx)
{
    struct pop *p = ctx;
    struct buf *reply = &p->cmd->reply;
    /* If the pop did not change the key that it was told of, nothing else tells the next client in that line. */
    if (p->told != NULL && (p->key_count > 1 || reply->p[0] == '-')) gate_pass_on(p->door->gate, &p->told->request);
    p->told = NULL;
    if (reply->p[0] == '_' || (reply->p[1] == '-' && reply->p[0] != '-'))
        buf_clear(reply); /* nil: another client was faster */
    go_on(p);
}

static void on_popped(struct request *r)
{
    struct pop *p = CONTAINER_OF(r, struct pop, request);
    if (ended_well(p, r)) resp_put_result(&p->cmd->reply, p->cmd->proto, r->result);
    on_tried(p);
}

static void try_pop(struct pop *p)
{
    struct request *r = &p->request;
    p->state = POP_TRY;
    p->try_at_once = p->saw_element = false;
    if (p->argv != NULL) {
        resp_program_submit(p->cmd, p->argv, p->argc, on_tried, p);
        return;
    }
    *r = (struct request){.body = r->body};
    buf_clear(&r->body);
    buf_put_bytes(&r->body, buf_view(&p->body));
    place_of(p->cmd->conn->by, p->keys[0].name, &r->at);
    resp_conn_wrote(p->cmd->conn, &r->at);
    submit(p, r, REQUEST_WRITE, p->opcode, on_popped);
}

static void on_end(struct resp_block *is, const char *error)
{
    struct pop *p = CONTAINER_OF(is, struct pop, is);
    p->over = true;
    p->error = error;
    if (p->state != POP_WAIT) return; /* it goes on when its requests have ended */
    leave_lines(p);
    go_on(p);
}

static void on_timeout(struct env_timer *timer) { on_end(&CONTAINER_OF(timer, struct pop, timer)->is, NULL); }

static void on_abandon(struct resp_block *is)
{
    CONTAINER_OF(is, struct pop, is)->cmd->conn = NULL;
    on_end(is, NULL);
}

struct key_list {
    struct pop *pop;
    size_t wanted;
};

static bool add_key(void *ctx, struct bytes key, bool read)
{
    struct key_list *l = ctx;
    l->pop->keys[l->pop->key_count++] = (struct pop_key){.pop = l->pop, .name = key};
    return l->pop->key_count < l->wanted;
}

void resp_pop_start(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                    const struct command_op *built)
{
    struct resp_door *d = c->door;
    struct resp_cmd *cmd = resp_conn_barrier(c, command, true);
    if (cmd == NULL) return;
    struct pop *p = mem_zalloc(sizeof *p + built->wait.pop_keys * sizeof *p->keys);
    p->is = (struct resp_block){.asked = true, .end = on_end, .abandon = on_abandon};
    p->cmd = cmd;
    p->door = d;
    p->argv = resp_program_needed(c, command, built) ? resp_arguments_copy(argv, argc) : NULL;
    p->argc = argc;
    p->opcode = built->opcode;
    p->type = built->wait.pop_type;
    p->since_ns = env_now_ns(d->env);
    buf_put_bytes(&p->body, buf_view(built->body));
    op_keys(&(struct op){.semantics = OP_SEMANTICS, .opcode = p->opcode, .body = buf_view(&p->body)}, add_key,
            &(struct key_list){p, built->wait.pop_keys});
    env_timer_init(d->loop, &p->timer, on_timeout);
    if (built->wait.ms != 0) env_timer_start(&p->timer, (uint64_t)MIN(built->wait.ms, WAIT_MS_MAX) * NS_PER_MS);
    c->block = &p->is;
    d->stats.blocked++;
    p->looking = p->key_count;
    for (size_t i = 0; i < p->key_count; i++) ask_about_key(&p->keys[i], REQUEST_READ, on_looked);
}

/* agreed.c - see agreed.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A *seat* is what this node knows of a register, and who waits for it. It works at one request at a time. paxos_client decides; here its
 * messages are sent to the replicas, as ops, and it is called again when time has passed.
 *
 * A ballot allows any number of steps. A classic round prepares and proposes. A stable proposer sends the next step of
 * its own ballot. A fast round sends the next step of a ballot that is open to all, and falls back to a classic round
 * on a collision. An unwritten register starts in an open ballot. */
#include "router/multi/agreed.h"

#include "base/hash.h"
#include "base/mem.h"
#include "consensus/paxos/paxos_client.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv.h"
#include "model/kv/kv_build.h"
#include "model/kv/multi/kv_bundle.h"
#include "model/op_table.h"
#include "model/result.h"
#include "router/multi/multi_set.h"

#define AGAIN_NS   (400 * NS_PER_MS) /* without enough answers another round is begun */
#define PAUSE_NS   NS_PER_MS         /* after another proposer was faster; doubled with each attempt … */
#define PAUSES_MAX 7u                /* … so often */

struct agreed {
    struct gate *gate;
    struct env *env;
    struct env_loop *loop;
    struct rng rng;
    struct map seats; /* id → struct seat */
    struct list idle; /* seats that nobody waits for, those for longest first */
    size_t idle_count, idle_bytes, requests;
    struct list fresh;   /* seats to begin with their first request */
    struct list refused; /* requests to be answered with r->status, by link */
    struct env_task turn;
    bool stopped;
};

struct seat {
    struct agreed *all;
    uint64_t id;      /* in seats */
    struct link link; /* idle or fresh */
    struct multi_set set;
    struct buf key;       /* of the register */
    struct list requests; /* the first is being worked at */
    struct paxos_client client;
    struct env_timer timer;
    uint64_t again_ns; /* when the client is to be called again; 0: not */
    unsigned parts;    /* messages under way */
    struct buf result; /* of the last time the op was run, whole */
    size_t idle_bytes; /* counted in agreed.idle_bytes, while it is idle */
};

struct part {
    struct seat *seat;
    unsigned member;
    bool forgets; /* its answer counts for nothing */
    struct request request;
};

static struct request *first_of(const struct seat *s)
{
    struct link *k = list_first(&s->requests);
    return k != NULL ? CONTAINER_OF(k, struct request, link) : NULL;
}

/* ---- the op ---- */

static struct op op_of(const struct request *r)
{
    return (struct op){
        .semantics = OP_SEMANTICS, .opcode = r->opcode, .flags = r->op_flags, .body = buf_view(&r->body)};
}

/* What runs on the register's bundle. A listing may write, as a read does: it removes the keys that it omits for having expired. */
static struct op bundle_op_of(const struct request *r)
{
    struct reader body = reader_of(buf_view(&r->body));
    if (r->opcode != KV_REGISTER_READ) return op_of(r);
    reader_lp(&body);
    return (struct op){.semantics = OP_SEMANTICS, .opcode = KV_KEYS, .body = reader_bytes(&body, reader_left(&body))};
}

static hlc_t now_of(const struct agreed *a) { return hlc_from_ms(clock_guard_wall_ms(gate_clock(a->gate))); }

/* A register keeps results of PAXOS_RESULT_MAX bytes. Of a longer one it keeps a hash: then it is known whether the one that was computed
 * last is that of the value that was chosen. */
static void shorten(struct bytes result, struct buf *out)
{
    if (result.n <= PAXOS_RESULT_MAX) {
        buf_put_bytes(out, result);
        return;
    }
    buf_put_u8(out, 'Z');
    buf_put_u64(out, hash64(result, 0));
}

/* Nothing is to change, but a majority is to agree on that anew. */
static bool renews(const struct request *r) { return r->opcode == KV_REGISTER; }

/* paxos_change_fn */
static bool change(void *ctx, struct bytes data, struct buf *out_data, struct buf *out_result)
{
    struct seat *s = ctx;
    if (renews(first_of(s))) {
        buf_clear(&s->result);
        buf_put_bytes(out_data, data);
        return true;
    }
    const struct op op = bundle_op_of(first_of(s));
    bool changed = false;
    buf_clear(&s->result);
    enum status st = kv_bundle_run(data, &op, now_of(s->all), out_data, &s->result, &changed);
    if (st != ST_OK) result_error(&s->result, "ERR not executed: %s", status_name(st));
    shorten(buf_view(&s->result), out_result);
    return changed;
}

struct tag {
    struct bytes tag;
    bool found, apart;
};

static bool tag_each(void *ctx, struct bytes key, bool read)
{
    struct tag *t = ctx;
    struct bytes tag = key_tag(key);
    t->apart = t->found && !bytes_equal(tag, t->tag);
    t->tag = tag;
    t->found = true;
    return !t->apart;
}

static struct tag tag_of(const struct request *r)
{
    const struct op op = op_of(r);
    struct tag tag = {0};
    if (r->kind <= REQUEST_READ && !op_has(r->opcode, OP_NEEDS_LEADER)) op_keys(&op, tag_each, &tag);
    return tag;
}

/* ---- ending requests ---- */

static void finish(struct agreed *a, struct request *r, enum status st, struct bytes result, const char *why)
{
    a->requests--;
    r->status = st;
    r->result = result;
    r->seen_hi = point_of_slot(SLOTS);
    r->seen_before = false;
    if (st != ST_OK) error_set(&r->err, st, "%s", why);
    r->done(r);
}

static void begin(struct seat *s);

static void seat_free(struct seat *s)
{
    struct agreed *a = s->all;
    ASSERT(s->parts == 0 && list_empty(&s->requests));
    env_timer_stop(&s->timer);
    map_remove(&a->seats, s->id);
    paxos_client_deinit(&s->client);
    buf_deinit(&s->key);
    buf_deinit(&s->result);
    mem_free(s);
}

/* Nobody waits for it any more. Late answers may still come. */
static void make_idle(struct seat *s)
{
    struct agreed *a = s->all;
    paxos_client_rest(&s->client);
    buf_deinit(&s->result);
    s->idle_bytes = s->client.value.cap;
    list_push_back(&a->idle, &s->link);
    a->idle_count++;
    a->idle_bytes += s->idle_bytes;
}

static void end_idle(struct seat *s)
{
    struct agreed *a = s->all;
    link_remove(&s->link);
    a->idle_count--;
    a->idle_bytes -= s->idle_bytes;
}

static bool too_many_idle(const struct agreed *a)
{
    return a->idle_count > AGREED_SEATS_IDLE || a->idle_bytes > AGREED_IDLE_BYTES;
}

static void forget_idle(struct agreed *a)
{
    struct link *next;
    for (struct link *k = list_first(&a->idle); k != NULL && too_many_idle(a); k = next) {
        struct seat *s = CONTAINER_OF(k, struct seat, link);
        next = list_next(&a->idle, k);
        if (s->parts != 0) continue;
        end_idle(s);
        seat_free(s);
    }
}

/* The first request has ended; the next one begins. */
static void end_first(struct seat *s, enum status st, struct bytes result, const char *why)
{
    struct agreed *a = s->all;
    struct request *r = first_of(s);
    link_remove(&r->link);
    s->again_ns = 0;
    env_timer_stop(&s->timer);
    r->consistency.got = (struct receipt){.level = LEVEL_STRONG,
                                          .coordinator = true,
                                          .copies = r->kind == REQUEST_WRITE ? s->client.proposer.quorums.accept : 0,
                                          .node_id = gate_self(a->gate),
                                          .ts = now_of(a)};
    finish(a, r, st, result, why);
    if (!list_empty(&s->requests)) {
        if (!link_linked(&s->link)) list_push_back(&a->fresh, &s->link);
        env_defer(a->loop, &a->turn);
        return;
    }
    make_idle(s);
    if (too_many_idle(a)) env_defer(a->loop, &a->turn);
}

static void give_up(struct seat *s, const char *why)
{
    bool maybe = first_of(s)->kind == REQUEST_WRITE && s->client.running && s->client.op.again;
    s->client.running = false;
    end_first(s, maybe ? ST_OUTCOME_UNKNOWN : ST_UNAVAILABLE, (struct bytes){0}, why);
}

/* ---- messages ---- */

static void on_part(struct request *r);

/* A replica that was lost and began anew has forgotten what it promised: it counts for nothing until all registers are renewed
 * (multi_renew.h). */
static bool forgets(const struct seat *s, unsigned member)
{
    const struct gate_partition *p = multi_set_partition(s->all->gate, &s->set, member);
    return p == NULL || p->joins;
}

/* A read may have to finish another proposer's round, and reads go on on a full disk. */
static bool adds_data(const struct request *r)
{
    const struct op op = bundle_op_of(r);
    return !renews(r) && kv_effect(&op) == EFFECT_GROWS;
}

static void send(struct seat *s, unsigned member, const struct paxos_message *m)
{
    struct agreed *a = s->all;
    struct buf encoded = {0};
    struct part *p = mem_zalloc(sizeof *p);
    struct request *r = &p->request;
    bool reads = m->type == PAXOS_READ;
    *p = (struct part){.seat = s, .member = member};
    *r = multi_set_request(&s->set, member, reads ? REQUEST_READ : REQUEST_WRITE,
                           reads ? KV_REGISTER_READ : KV_REGISTER, on_part);
    if (!adds_data(first_of(s))) multi_set_frees_space(r);
    p->forgets = forgets(s, member);
    paxos_message_encode(m, &encoded);
    kv_build_key_rest(&r->body, buf_view(&s->key), buf_view(&encoded));
    buf_deinit(&encoded);
    s->parts++;
    gate_submit(a->gate, r);
}

static void start_timer(struct seat *s)
{
    uint64_t now = env_now_ns(s->all->env), due = first_of(s)->deadline_ns;
    if (s->again_ns != 0) due = MIN(due, s->again_ns);
    env_timer_start(&s->timer, due > now ? due - now : 1);
}

static void on_end(struct seat *s, const struct paxos_todo *todo);

static void act(struct seat *s, const struct paxos_todo *todo)
{
    struct agreed *a = s->all;
    uint64_t now = env_now_ns(a->env);
    for (unsigned i = 0; i < s->set.replicas && todo->learn && s->client.rounds == PAXOS_FAST; i++) {
        struct paxos_message m; /* so that the next op may begin there */
        paxos_learn(&s->client.proposer, i, &m);
        send(s, i, &m);
    }
    for (unsigned i = 0; i < s->set.replicas && todo->send; i++) send(s, i, &todo->message);
    if (todo->send) s->again_ns = now + AGAIN_NS;
    if (todo->pause) s->again_ns = now + rng_below(&a->rng, PAUSE_NS << MIN(s->client.attempts, PAUSES_MAX)) + 1;
    if (todo->end != PAXOS_RUNNING) on_end(s, todo);
    else if (todo->send || todo->pause) start_timer(s);
}

static bool follow_handover(struct seat *s);

static void on_part(struct request *r)
{
    struct part *p = CONTAINER_OF(r, struct part, request);
    struct seat *s = p->seat;
    struct agreed *a = s->all;
    struct reader reader = reader_of(r->result);
    struct result v;
    struct paxos_message answer;
    struct paxos_todo todo;
    s->parts--;
    if (!a->stopped) (void)follow_handover(s);
    bool counts = r->status == ST_OK && r->of_rows == s->set.rows && !p->forgets && !forgets(s, p->member) &&
                  gate_answer_counts(a->gate, r);
    if (!a->stopped && counts && result_next(&reader, &v) && v.tag == 'b' && paxos_message_decode(v.bytes, &answer)) {
        paxos_client_step(&s->client, p->member, &answer, &todo);
        if (first_of(s) != NULL) act(s, &todo);
    }
    buf_deinit(&r->body);
    mem_free(p);
}

/* ---- an op, from its beginning to its end ---- */

/* What the replica of this node has: from there a fast round may begin. */
static bool read_local(struct seat *s, struct buf *value, struct paxos_register *out)
{
    struct agreed *a = s->all;
    bool found = false;
    for (unsigned i = 0; i < s->set.replicas && !found; i++) {
        if (!multi_set_is_here(a->gate, &s->set, i)) continue;
        struct request r = multi_set_request(&s->set, i, REQUEST_READ, KV_GET, NULL);
        struct buf result = {0};
        struct result v;
        kv_build_key(&r.body, buf_view(&s->key));
        if (gate_read_now(a->gate, &r, &result)) {
            struct reader reader = reader_of(buf_view(&result));
            found = result_next(&reader, &v) && v.tag == 'b';
            if (found) buf_put_bytes(value, v.bytes);
        }
        buf_deinit(&result);
        buf_deinit(&r.body);
    }
    return found && paxos_register_decode(buf_view(value), out);
}

static void start(struct seat *s, enum paxos_op_type type)
{
    struct paxos_todo todo;
    struct paxos_register local;
    struct buf value = {0};
    const struct paxos_op op = {.type = type, .id = env_random_u64(s->all->env), .change = change, .ctx = s};
    s->set.epoch = gate_epoch(s->all->gate); /* no round counts votes from both before and after a replacement */
    if (renews(first_of(s))) s->client.rounds = PAXOS_CLASSIC; /* it takes a new ballot */
    bool near = type == PAXOS_WRITE &&
                read_local(s, &value, &local); /* it also says which ballots are too low by now */
    paxos_client_begin(&s->client, &op, near ? &local : NULL, &todo);
    act(s, &todo);
    buf_deinit(&value);
}

static void begin(struct seat *s)
{
    struct request *r = first_of(s);
    if (env_now_ns(s->all->env) >= r->deadline_ns) {
        end_first(s, ST_UNAVAILABLE, (struct bytes){0}, "others that wait for the same keys took too long");
        return;
    }
    if (gate_clock(s->all->gate)->fenced && !renews(r)) { /* reads too: the proposer's clock expires keys */
        end_first(s, ST_UNAVAILABLE, (struct bytes){0}, CLOCK_FENCED_TEXT);
        return;
    }
    (void)follow_handover(s);
    start(s, r->op_flags & OP_READ ? PAXOS_GET : PAXOS_WRITE);
}

/* The data are here: what does the op answer? */
static void on_read(struct seat *s, struct bytes data)
{
    struct buf unused = {0};
    const struct op op = bundle_op_of(first_of(s));
    bool changed = false;
    buf_clear(&s->result);
    enum status st = kv_bundle_run(data, &op, now_of(s->all), &unused, &s->result, &changed);
    buf_deinit(&unused);
    if (st != ST_OK) end_first(s, ST_UNAVAILABLE, (struct bytes){0}, "the register holds what can't be read");
    else if (changed) start(s, PAXOS_WRITE); /* a key has expired: nobody may see it after this */
    else end_first(s, ST_OK, buf_view(&s->result), NULL);
}

static void on_end(struct seat *s, const struct paxos_todo *todo)
{
    struct buf kept = {0};
    if (todo->end == PAXOS_TOO_OLD) {
        end_first(s, ST_OUTCOME_UNKNOWN, (struct bytes){0}, "its outcome is not kept any more");
    } else if (todo->end == PAXOS_DATA_CORRUPT) {
        end_first(s, ST_UNAVAILABLE, (struct bytes){0}, "the register holds what can't be read");
    } else if (s->client.op.type == PAXOS_GET) {
        on_read(s, todo->result);
    } else {
        shorten(buf_view(&s->result), &kept);
        bool whole = bytes_equal(buf_view(&kept), todo->result);
        buf_clear(&kept);
        if (whole) buf_put_bytes(&kept, buf_view(&s->result));
        else if (todo->result.n != 0 && todo->result.p[0] == 'Z') result_too_large(&kept);
        else buf_put_bytes(&kept, todo->result);
        end_first(s, ST_OK, buf_view(&kept), NULL);
    }
    buf_deinit(&kept);
}

static void on_timer(struct env_timer *timer)
{
    struct seat *s = CONTAINER_OF(timer, struct seat, timer);
    struct paxos_todo todo;
    uint64_t now = env_now_ns(s->all->env);
    if (now >= first_of(s)->deadline_ns) {
        give_up(s, "a quorum of the replicas did not agree in time");
    } else if (s->again_ns != 0 && now >= s->again_ns) {
        s->again_ns = 0;
        if (follow_handover(s)) return;
        s->set.epoch = gate_epoch(s->all->gate); /* as in start; the last round may have lacked votes for that reason */
        paxos_client_again(&s->client, &todo);
        act(s, &todo);
    } else {
        start_timer(s);
    }
}

/* ---- taking requests ---- */

static enum paxos_rounds rounds_of(const struct catalog_table *t)
{
    return t->is.conflicts == CONFLICTS_PAXOS_FAST      ? PAXOS_FAST
           : t->is.conflicts == CONFLICTS_PAXOS_CLASSIC ? PAXOS_CLASSIC
                                                        : PAXOS_STABLE;
}

/* Makes the seat a new proposer, for the replica set that has its register now. */
static void aim(struct seat *s, const struct catalog_table *t)
{
    s->set = multi_set_of_key(s->all->gate, t, buf_view(&s->key));
    const struct paxos_sizes q = paxos_sizes_of(t->is.quorums, s->set.replicas);
    const struct paxos_quorums quorums = {(1u << s->set.replicas) - 1, q.prepare, q.accept, q.fast};
    paxos_client_init(&s->client, env_random_u64(s->all->env) | 1, &quorums, rounds_of(t));
}

/* True: the register has been handed over to another set. An op under way goes on there under its id; if the former set had accepted
 * it, it finds itself in the register's record. */
static bool follow_handover(struct seat *s)
{
    const struct catalog_table *t = gate_table(s->all->gate, s->set.table);
    if (t == NULL || t->rows == s->set.rows) return false;
    const struct paxos_op op = s->client.op;
    bool running = s->client.running;
    struct paxos_todo todo;
    paxos_client_deinit(&s->client);
    aim(s, t);
    if (!running) return true;
    paxos_client_begin(&s->client, &op, NULL, &todo);
    act(s, &todo);
    return true;
}

static struct seat *seat_of(struct agreed *a, const struct catalog_table *t, struct bytes key)
{
    uint64_t id = hash64(key, t->id) | 1;
    struct seat *s;
    while ((s = map_get(&a->seats, id)) != NULL && (s->set.table != t->id || !bytes_equal(buf_view(&s->key), key)))
        id += 2;
    if (s == NULL) {
        s = mem_zalloc(sizeof *s);
        *s = (struct seat){.all = a, .id = id};
        buf_put_bytes(&s->key, key);
        list_init(&s->requests);
        env_timer_init(a->loop, &s->timer, on_timer);
        aim(s, t);
        map_set(&a->seats, id, s);
    } else if (list_empty(&s->requests) && link_linked(&s->link)) {
        end_idle(s);
    }
    s->client.rounds = rounds_of(t);
    return s;
}

/* Answers what is not for a register, or not now. */
static void refuse(struct agreed *a, struct request *r)
{
    const struct catalog_table *t = gate_table(a->gate, r->table);
    struct buf result = {0};
    if (a->stopped) {
        finish(a, r, ST_UNAVAILABLE, (struct bytes){0}, "the node is stopping");
        return;
    }
    if (a->requests > AGREED_REQUESTS_MAX) {
        finish(a, r, ST_OVERLOADED, (struct bytes){0}, "too many requests are under way on this node: try again later");
        return;
    }
    if (r->kind == REQUEST_WAIT)
        result_int(&result, t != NULL ? paxos_sizes_of(t->is.quorums, t->is.replicas).accept - 1 : 0);
    else if (r->kind == REQUEST_AWAIT || op_has(r->opcode, OP_NEEDS_LEADER))
        result_error(&result,
                     "ERR not executed: locks, and commands that wait, are not for tables whose replicas agree on each "
                     "write (conflicts paxos)");
    else if (!tag_of(r).apart)
        result_error(
            &result,
            "ERR not executed: in a table with conflicts paxos a command names a key that is not empty, or is SCAN, KEYS or DBSIZE");
    else
        result_error(
            &result,
            "CROSSSLOT not executed: in a table whose replicas agree on each write (conflicts paxos) a command "
            "names one key, or several that have the same part in {}");
    finish(a, r, ST_OK, buf_view(&result), NULL);
    buf_deinit(&result);
}

static void on_turn(struct env_task *task)
{
    struct agreed *a = CONTAINER_OF(task, struct agreed, turn);
    for (struct link *k; (k = list_pop_front(&a->refused)) != NULL;) {
        refuse(a, CONTAINER_OF(k, struct request, link));
    }
    for (struct link *k; (k = list_pop_front(&a->fresh)) != NULL;) {
        struct seat *s = CONTAINER_OF(k, struct seat, link);
        if (a->stopped) give_up(s, "the node is stopping");
        else begin(s);
    }
    if (!a->stopped) forget_idle(a);
}

void agreed_submit(struct agreed *a, struct request *r)
{
    const struct catalog_table *t = gate_table(a->gate, r->table);
    const struct tag tag = tag_of(r);
    a->requests++;
    r->owner = a;
    r->link = (struct link){0};
    env_defer(a->loop, &a->turn);
    if (a->stopped || a->requests > AGREED_REQUESTS_MAX || !tag.found || tag.apart || tag.tag.n == 0) {
        list_push_back(&a->refused, &r->link);
        return;
    }
    struct seat *s = seat_of(a, t, tag.tag);
    bool first = list_empty(&s->requests);
    list_push_back(&s->requests, &r->link);
    if (first) list_push_back(&a->fresh, &s->link);
}

void agreed_cancel(struct agreed *a, struct request *r)
{
    ASSERT(r->kind == REQUEST_AWAIT && r->owner == a);
    link_remove(&r->link); /* it waits to be refused */
    a->requests--;
}

/* ---- whole registers ---- */

struct call {
    struct request request;
    agreed_done_fn done;
    void *ctx;
};

static void on_called(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    c->done(c->ctx, r);
    buf_deinit(&r->body);
    mem_free(c);
}

static void call(struct gate *g, const struct request *r, struct bytes tag, struct bytes rest, agreed_done_fn done,
                 void *ctx)
{
    struct call *c = mem_alloc(sizeof *c);
    *c = (struct call){*r, done, ctx};
    c->request.done = on_called;
    kv_build_key_rest(&c->request.body, tag, rest);
    gate_submit(g, &c->request);
}

void agreed_renew(struct gate *g, uint32_t table, struct bytes tag, agreed_done_fn done, void *ctx)
{
    const struct request r = {.kind = REQUEST_WRITE, .table = table, .opcode = KV_REGISTER};
    call(g, &r, tag, (struct bytes){0}, done, ctx);
}

void agreed_list(struct gate *g, uint32_t table, struct bytes tag, struct bytes pattern, agreed_done_fn done, void *ctx)
{
    const struct request r = {.kind = REQUEST_READ, .table = table, .opcode = KV_REGISTER_READ, .op_flags = OP_READ};
    call(g, &r, tag, pattern, done, ctx);
}

/* ---- making and ending ---- */

struct agreed *agreed_new(struct gate *g)
{
    struct agreed *a = mem_zalloc(sizeof *a);
    a->gate = g;
    a->loop = gate_loop(g);
    a->env = env_loop_env(a->loop);
    a->turn.run = on_turn;
    rng_init(&a->rng, env_random_u64(a->env));
    list_init(&a->idle);
    list_init(&a->fresh);
    list_init(&a->refused);
    return a;
}

void agreed_stop(struct agreed *a)
{
    uint64_t id;
    void *value;
    a->stopped = true;
    on_turn(&a->turn);
    /* Each that is given up has the next one begin, which is then given up at once; so one seat after another. */
    for (size_t i = 0; map_each(&a->seats, &i, &id, &value);) {
        struct seat *s = value;
        while (!list_empty(&s->requests)) {
            if (link_linked(&s->link)) link_remove(&s->link);
            give_up(s, "the node is stopping");
        }
    }
}

void agreed_free(struct agreed *a)
{
    if (a == NULL) return;
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(&a->seats, &i, &id, &value); i = 0) {
        struct seat *s = value;
        if (link_linked(&s->link)) link_remove(&s->link);
        seat_free(s);
    }
    map_deinit(&a->seats);
    mem_free(a);
}

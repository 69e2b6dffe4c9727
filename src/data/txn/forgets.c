/* forgets.c - see forgets.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A FORGET stays listed until the op that carries it has succeeded. That op may be refused before it is logged. Or its leader may hold
 * it back for a split, which in turn waits for this very FORGET. */
#include "data/txn/forgets.h"

#include "base/cluster_version.h"
#include "base/mem.h"
#include "data/data_internal.h"

#define TICK_NS  (20 * NS_PER_MS)
#define DELAY_NS (40 * NS_PER_MS) /* with a tick, it is far below the time for which a leader drains its records */

struct forget {
    uint64_t attempt, due_ns;
    bool is_attached;
};

/* What is owed to one partition. It is kept until a tick finds it empty. */
struct decider {
    struct link link;
    uint64_t partition_id;
    struct txn_address address;
    unsigned count;
    struct forget owed[TXN_FORGETS_MAX]; /* the oldest first */
};

struct forgets {
    struct data *data;
    struct env_timer tick;
    struct list deciders;
    struct map by_partition;
};

/* `others` are further attempts, u64 each. */
static void send_forget(struct data *d, const struct txn_address *to, uint64_t attempt, struct bytes others)
{
    struct call c;
    call_init(&c, to, TXN_OP_FORGET,
              (struct txn_header){
                  .owner = 1, .attempt = attempt, .flags = others.n != 0 ? TXN_FLAG_FORGETS : 0, .forgets = others});
    call_send(d, &c);
}

static void send_all(struct data *d, struct decider *to)
{
    uint8_t others[TXN_FORGETS_MAX * sizeof(uint64_t)];
    size_t n = 0;
    ASSERT(to->count != 0);
    for (unsigned i = 1; i < to->count; i++, n += sizeof(uint64_t)) put_u64(others + n, to->owed[i].attempt);
    to->count = 0;
    send_forget(d, &to->address, to->owed[0].attempt, bytes_of(others, n));
}

static void on_tick(struct env_timer *tick)
{
    struct forgets *f = CONTAINER_OF(tick, struct forgets, tick);
    uint64_t now_ns = env_now_ns(f->data->env);
    for (struct link *k = list_first(&f->deciders), *next; k != NULL; k = next) {
        struct decider *to = CONTAINER_OF(k, struct decider, link);
        next = list_next(&f->deciders, k);
        if (to->count != 0 && to->owed[0].due_ns <= now_ns) send_all(f->data, to);
        if (to->count != 0) continue;
        link_remove(k);
        map_remove(&f->by_partition, to->partition_id);
        mem_free(to);
    }
    if (!list_empty(&f->deciders)) env_timer_start(tick, TICK_NS);
}

struct forgets *forgets_new(struct data *d)
{
    struct forgets *f = mem_zalloc(sizeof *f);
    f->data = d;
    env_timer_init(d->loop, &f->tick, on_tick);
    list_init(&f->deciders);
    return f;
}

void forgets_free(struct forgets *f)
{
    env_timer_stop(&f->tick);
    for (struct link *k; (k = list_pop_front(&f->deciders)) != NULL;) mem_free(CONTAINER_OF(k, struct decider, link));
    map_deinit(&f->by_partition);
    mem_free(f);
}

void forgets_send_now(struct data *d, const struct txn_address *decider, uint64_t attempt)
{
    send_forget(d, decider, attempt, (struct bytes){0});
}

void forgets_add(struct data *d, const struct txn_address *decider, uint64_t attempt)
{
    struct forgets *f = d->shard->forgets;
    const struct gate_partition *p = gate_partition_of(d->gate, decider->table, &decider->at);
    if (p == NULL || d->stopping || !gate_has_feature(d->gate, FEATURE_CARRIED_FORGETS)) {
        forgets_send_now(d, decider, attempt);
        return;
    }
    struct decider *to = map_get(&f->by_partition, p->partition_id);
    if (to == NULL) {
        to = mem_zalloc(sizeof *to);
        to->partition_id = p->partition_id;
        if (list_empty(&f->deciders)) env_timer_start(&f->tick, TICK_NS);
        list_push_back(&f->deciders, &to->link);
        map_set(&f->by_partition, to->partition_id, to);
    }
    to->address = *decider;
    to->owed[to->count++] = (struct forget){attempt, env_now_ns(d->env) + DELAY_NS};
    if (to->count == TXN_FORGETS_MAX) send_all(d, to);
}

/* NULL unless the call's op can carry FORGETs, and some are owed to its partition. */
static struct decider *decider_of(struct data *d, const struct call *c)
{
    const struct request *r = &c->request;
    const struct forgets *f = d->shard->forgets;
    if (list_empty(&f->deciders) || !txn_is_op(r->opcode) || !(txn_flags_of(r->opcode) & TXN_FLAG_FORGETS)) return NULL;
    const struct gate_partition *p = gate_partition_of(d->gate, r->table, &r->at);
    return p != NULL ? map_get(&f->by_partition, p->partition_id) : NULL;
}

void forgets_attach(struct data *d, struct call *c)
{
    uint8_t attempts[TXN_FORGETS_MAX * sizeof(uint64_t)];
    struct decider *to = decider_of(d, c);
    struct reader in = reader_of(buf_view(&c->request.body));
    struct txn_header header;
    size_t n = 0;
    if (to == NULL || !txn_header_get(&in, &header) || header.flags & (TXN_FLAG_FORGETS | TXN_FLAG_BULK)) return;
    for (struct forget *forget = to->owed; forget < to->owed + to->count; forget++) {
        if (forget->is_attached) continue;
        forget->is_attached = true;
        put_u64(attempts + n, forget->attempt);
        n += sizeof(uint64_t);
    }
    if (n == 0) return;
    struct buf body = {0};
    header.flags |= TXN_FLAG_FORGETS;
    header.forgets = bytes_of(attempts, n);
    buf_reserve(&body, c->request.body.n + n + 2 * VARINT_MAX);
    txn_header_put(&header, &body);
    buf_put_bytes(&body, reader_bytes(&in, reader_left(&in)));
    buf_deinit(&c->request.body);
    c->request.body = body;
}

static bool is_among(struct bytes attempts, uint64_t attempt)
{
    for (struct reader in = reader_of(attempts); reader_left(&in) != 0;)
        if (reader_u64(&in) == attempt) return true;
    return false;
}

void forgets_note_answer(struct data *d, const struct call *c)
{
    struct decider *to = c->status == ST_OK && c->answer.verdict == VERDICT_OK ? decider_of(d, c) : NULL;
    struct reader in = reader_of(buf_view(&c->request.body));
    struct txn_header header;
    unsigned kept = 0;
    if (to == NULL || !txn_header_get(&in, &header) || header.forgets.n == 0) return;
    for (unsigned i = 0; i < to->count; i++)
        if (!is_among(header.forgets, to->owed[i].attempt)) to->owed[kept++] = to->owed[i];
    to->count = kept;
}

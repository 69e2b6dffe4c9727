/* mset.c - MSET on keys of several partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MSET depends on nothing that is stored, so it reads nothing. Its cost is two log entries in each partition that it touches, so the
 * MSETs that reach a shard during one commit share the next. That delays only a few of them if a partition is down: a batch waits
 * for the one before it only while all partitions have leaders, and after a failure or a wait in vain every MSET commits alone for a
 * while. Mere load must not bring that about, as it takes three times the CPU time. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/submitted_internal.h"
#include "model/catalog/catalog.h"
#include "model/result.h"

#define BATCH_BYTES_MAX (256u << 10)
#define PATIENCE_NS     (250 * NS_PER_MS) /* of a batch, for locks, and for the one before it if a leader is missing */
#define WAIT_MAX_NS     (3 * NS_PER_S)    /* for the one before it otherwise */
#define ALONE_FOR_NS    (5 * NS_PER_S)

struct mset_batch {
    struct data *data;
    uint32_t table;
    struct buf requests; /* struct submitted *, in order of arrival */
    size_t bytes;
    unsigned attempts;
    struct fiber *fiber; /* NULL: it has not started */
};

static size_t request_count(const struct mset_batch *b) { return BUF_COUNT(b->requests, struct submitted *); }
static struct submitted *request_at(const struct mset_batch *b, size_t i)
{
    return BUF_ITEMS(b->requests, struct submitted *)[i];
}

static enum status lock_keys(struct data_session *s, uint32_t table, const struct buf *keys, struct error *err)
{
    size_t count = BUF_COUNT(*keys, struct bytes);
    struct data_value *unused = mem_alloc((count + 1) * sizeof *unused);
    enum status st = data_get(s, table, BUF_ITEMS(*keys, struct bytes), count, DATA_UPDATE, DATA_KEYS_ONLY, unused,
                              err);
    mem_free(unused);
    return st;
}

/* The first attempt takes no locks. Later ones take all of them in order, so that they neither starve nor deadlock. */
static enum status attempt(struct data_session *s, void *ctx, struct error *err)
{
    struct mset_batch *b = ctx;
    struct buf keys = {0}, values = {0};
    for (size_t i = 0; i < request_count(b); i++) {
        struct reader in = reader_of(buf_view(&request_at(b, i)->request->body));
        for (uint64_t left = reader_varint(&in); left != 0; left--) {
            struct bytes key = reader_lp(&in), value = reader_lp(&in);
            ASSERT(!in.failed);
            buf_put(&keys, &key, sizeof key);
            buf_put(&values, &value, sizeof value);
        }
    }
    s->txn->resolves_first = request_count(b) > 1; /* or the next batch would most likely meet one of its keys */
    s->txn->optimistic = b->attempts++ == 0;
    enum status st = s->txn->optimistic ? ST_OK : lock_keys(s, b->table, &keys, err);
    for (size_t i = 0; i < BUF_COUNT(keys, struct bytes) && st == ST_OK; i++) {
        st = data_put(s, b->table, BUF_ITEMS(keys, struct bytes)[i], BUF_ITEMS(values, struct bytes)[i], err);
        if (st == ST_OK && i % 1024 == 1023) st = data_yield(s, err);
    }
    buf_deinit(&keys);
    buf_deinit(&values);
    return st;
}

static void add_request(struct mset_batch *b, struct submitted *submitted)
{
    buf_put(&b->requests, &submitted, sizeof(struct submitted *));
    b->bytes += submitted->request->body.n;
}

static struct mset_batch *start_batch(struct data *d, struct submitted *submitted, void (*run)(void *batch))
{
    struct mset_batch *b = mem_alloc(sizeof *b);
    *b = (struct mset_batch){.data = d, .table = submitted->request->table};
    add_request(b, submitted);
    data_spawn(d, run, b);
    return b;
}

static void free_batch(struct mset_batch *b)
{
    buf_deinit(&b->requests);
    mem_free(b);
}

/* Returns false, and answers nothing, if a batch of several has failed without effect. */
static bool commit_batch(struct mset_batch *b)
{
    struct data_session *s = data_session_open(b->data, PRINCIPAL_NODE);
    struct error err = {0};
    struct buf result = {0};
    bool shared = request_count(b) > 1;
    for (size_t i = 0; i < request_count(b); i++)
        submitted_begin(request_at(b, i), s, shared ? USE_LOCKS : request_at(b, i)->use);
    if (shared) data_set_lock_timeout(s, PATIENCE_NS);
    enum status st = txn_run(s, TXN_READ_COMMITTED, attempt, b, &err);
    bool settled = !shared || st == ST_OK || (st == ST_OUTCOME_UNKNOWN && !MUTATION("mset_repeats_unknown_commit"));
    if (st == ST_OK) result_ok(&result);
    for (size_t i = 0; i < request_count(b); i++) {
        if (settled) submitted_end(request_at(b, i), s, st, &err, buf_view(&result));
        else backend_request_release(&request_at(b, i)->listed);
    }
    data_session_close(s);
    buf_deinit(&result);
    return settled;
}

static void run_alone(void *batch)
{
    commit_batch(batch);
    free_batch(batch);
}

static bool has_all_leaders(struct data *d, uint32_t table)
{
    struct gate_map map;
    gate_map(d->gate, table, &map);
    return map.leaderless == 0;
}

static void run_shared(void *batch)
{
    struct mset_batch *b = batch;
    struct data *d = b->data;
    uint64_t began = env_now_ns(d->env);
    b->fiber = fiber_current();
    while (d->msets.committing &&
           env_now_ns(d->env) - began < (has_all_leaders(d, b->table) ? WAIT_MAX_NS : PATIENCE_NS))
        fiber_suspend_for(PATIENCE_NS);
    d->msets.gathering = NULL;
    bool settled = false;
    if (!d->msets.committing) {
        d->msets.committing = true;
        settled = commit_batch(b);
        d->msets.committing = false;
        const struct mset_batch *next = d->msets.gathering;
        if (next != NULL && next->fiber != NULL) fiber_wake(next->fiber);
    }
    if (!settled) d->msets.alone_until_ns = env_now_ns(d->env) + ALONE_FOR_NS;
    for (size_t i = 0; !settled && i < request_count(b); i++) start_batch(d, request_at(b, i), run_alone);
    free_batch(b);
}

void mset_submit(struct submitted *submitted)
{
    struct data *d = submitted->data;
    const struct request *r = submitted->request;
    struct mset_batch *b = d->msets.gathering;
    /* A table with history records one change for each key of a transaction, and watchers are to see every MSET's. */
    const struct catalog_table *t = gate_table(d->gate, r->table);
    bool fits = (b == NULL || b->table == r->table) && (b != NULL ? b->bytes : 0) + r->body.n <= BATCH_BYTES_MAX;
    if (!fits || t == NULL || t->is.retention_ms != 0 || env_now_ns(d->env) < d->msets.alone_until_ns)
        start_batch(d, submitted, run_alone);
    else if (b != NULL) add_request(b, submitted);
    else d->msets.gathering = start_batch(d, submitted, run_shared);
}

/* mset.c - MSET on keys of several partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MSET depends on nothing that is stored, so it reads nothing. Its cost is two log entries in each partition that it touches, so the
 * MSETs that reach a shard during one commit share the next. That delays only a few of them if a partition is down: a batch waits
 * for the one before it only while all partitions have leaders, and after a failure or a wait in vain every MSET commits alone for a
 * while. Mere load must not bring that about, as it takes three times the CPU time. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/batcher.h"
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
    void **requests; /* struct submitted, in order of arrival */
    size_t count;
    unsigned attempts;
};

static struct submitted *request_at(const struct mset_batch *b, size_t i) { return b->requests[i]; }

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
    for (size_t i = 0; i < b->count; i++) {
        struct reader in = reader_of(buf_view(&request_at(b, i)->request->body));
        for (uint64_t left = reader_varint(&in); left != 0; left--) {
            struct bytes key = reader_lp(&in), value = reader_lp(&in);
            ASSERT(!in.failed);
            buf_put(&keys, &key, sizeof key);
            buf_put(&values, &value, sizeof value);
        }
    }
    s->txn->commit.resolves_first = b->count > 1; /* or the next batch would most likely meet one of its keys */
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

/* Returns false, and answers nothing, if a batch of several has failed without effect. */
static bool commit_batch(struct mset_batch *b)
{
    struct data_session *s = data_session_open(b->data, PRINCIPAL_NODE);
    struct error err = {0};
    struct buf result = {0};
    bool shared = b->count > 1;
    for (size_t i = 0; i < b->count; i++)
        submitted_begin(request_at(b, i), s, shared ? USE_LOCKS : request_at(b, i)->use);
    if (shared) data_set_lock_timeout(s, PATIENCE_NS);
    enum status st = txn_run(s, TXN_READ_COMMITTED, attempt, b, &err);
    bool settled = !shared || st == ST_OK || (st == ST_OUTCOME_UNKNOWN && !MUTATION("mset_repeats_unknown_commit"));
    if (st == ST_OK) result_ok(&result);
    for (size_t i = 0; i < b->count; i++) {
        if (settled) submitted_end(request_at(b, i), s, st, &err, buf_view(&result));
        else backend_request_release(&request_at(b, i)->listed);
    }
    data_session_close(s);
    buf_deinit(&result);
    return settled;
}

static void run_alone(void *request)
{
    const struct submitted *submitted = request;
    commit_batch(&(struct mset_batch){submitted->data, submitted->request->table, &request, 1});
}

static void commit_shared(struct data *d, void **requests, size_t count, bool is_overdue)
{
    const struct submitted *first = requests[0];
    if (!is_overdue && commit_batch(&(struct mset_batch){d, first->request->table, requests, count})) return;
    d->msets_alone_until_ns = env_now_ns(d->env) + ALONE_FOR_NS;
    for (size_t i = 0; i < count; i++) data_spawn(d, run_alone, requests[i]);
}

static uint64_t turn_ns(struct data *d, const void *first_waiting)
{
    struct gate_map map;
    gate_map(d->gate, ((const struct submitted *)first_waiting)->request->table, &map);
    return map.leaderless == 0 ? WAIT_MAX_NS : PATIENCE_NS;
}

void mset_submit(struct submitted *submitted)
{
    static const struct batch_rules rules = {commit_shared, turn_ns};
    struct data *d = submitted->data;
    const struct request *r = submitted->request;
    /* A table with history records one change for each key of a transaction, and watchers are to see every MSET's. */
    const struct catalog_table *t = gate_table(d->gate, r->table);
    if (r->body.n > BATCH_BYTES_MAX || t == NULL || t->is.retention_ms != 0 ||
        env_now_ns(d->env) < d->msets_alone_until_ns) {
        data_spawn(d, run_alone, submitted);
        return;
    }
    struct batch *begun = batch_join(d, (struct batch_lane){&rules, {r->table}}, submitted, r->body.n, BATCH_BYTES_MAX);
    if (begun != NULL) data_spawn(d, batch_run, begun);
}

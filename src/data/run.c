/* run.c - ops of the key-value model through the data API: alone, in a transaction, or by callback.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/shares.h"
#include "data/submitted_internal.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "router/gate/gate_patience.h"

#define TIMEOUT_NS (10 * NS_PER_S) /* of a request that names none: for all its attempts and waits together */

static bool collect_key(void *keys, struct bytes key, bool read)
{
    buf_put(keys, &key, sizeof key);
    return true;
}

/* ---- WATCH ----
 *
 * The version that WATCH sees of an absent key is the negated time of its partition's last deletion (model/kv/kv_internal.h), so
 * within one partition any deletion looks like a change. Here the leader tells when that key itself may last have been deleted. In
 * the remote view an absent key has version 0, so the watch is rewritten to 0 if it holds, and to 1 if it does not. */

static void rewrite_watches(struct txn *t, const struct table_ref *table, uint16_t opcode, uint8_t *body, size_t size)
{
    struct reader in = reader_of(bytes_of(body, size));
    struct op inner;
    if (opcode != KV_MULTI && opcode != KV_ONCE) return;
    for (uint64_t count = reader_varint(&in); count != 0 && !in.failed; count--) {
        struct bytes key = reader_lp(&in);
        uint8_t *field = body + size - reader_left(&in);
        uint64_t watched = reader_u64(&in);
        hlc_t deleted_by;
        if (in.failed || opcode == KV_ONCE || !remote_is_absent(t, table, key, &deleted_by)) continue;
        bool was_absent = watched == 0 || watched > INT64_MAX;
        put_u64(field, was_absent && deleted_by <= 0 - watched ? 0 : 1);
    }
    if (opcode == KV_ONCE && reader_varint(&in) == 1 && op_decode(reader_lp(&in), &inner) && inner.opcode == KV_MULTI)
        rewrite_watches(t, table, KV_MULTI, body + (inner.body.p - body), inner.body.n);
}

static enum table_use use_of(const struct op *op) { return op->flags & OP_READ ? TABLE_READ : TABLE_WRITE; }

/* ---- in a transaction ---- */

static enum status run_in_transaction(struct data_session *s, uint32_t table_id, struct op op, struct buf *out_result,
                                      struct error *err)
{
    struct table_ref table;
    struct buf keys = {0}, rewritten = {0};
    op_keys(&op, collect_key, &keys);
    enum status st = session_table(s, table_id, use_of(&op), &table, err);
    if (st == ST_OK)
        st = remote_load_or_guess(s, &table, BUF_ITEMS(keys, struct bytes), BUF_COUNT(keys, struct bytes), err);
    if (st == ST_OK && (op.opcode == KV_MULTI || op.opcode == KV_ONCE) && op.body.n != 0) {
        buf_put_bytes(&rewritten, op.body);
        rewrite_watches(s->txn, &table, op.opcode, rewritten.p, rewritten.n);
        op.body = buf_view(&rewritten);
    }
    if (st == ST_OK) st = remote_run(s, &table, &op, out_result, err);
    buf_deinit(&keys);
    buf_deinit(&rewritten);
    return st;
}

enum status data_run_lock(struct data_session *s, uint32_t table_id, const struct bytes *keys, size_t count,
                          struct error *err)
{
    struct table_ref table;
    ASSERT(s->txn != NULL);
    enum status st = session_table(s, table_id, TABLE_READ, &table, err);
    return txn_end_call(s, false, st == ST_OK ? remote_load(s, &table, keys, count, err) : st, err);
}

/* ---- as a transaction of its own ---- */

struct lone_op {
    uint32_t table;
    uint32_t watched_rows; /* of the table when the op's keys were watched; 0: none were */
    struct op op;
    struct buf *result;
    size_t result_began;
    unsigned attempts;
};

/* The first attempt takes no locks, so it reads all partitions at once. Later ones queue for them, and so do not starve. */
static enum status attempt_lone_op(struct data_session *s, void *ctx, struct error *err)
{
    struct lone_op *lone = ctx;
    s->txn->optimistic = lone->attempts++ == 0;
    lone->result->n = lone->result_began;
    const struct catalog_table *t = gate_table(s->data->gate, lone->table);
    if (lone->watched_rows != 0 && t != NULL && t->rows != lone->watched_rows &&
        !MUTATION("watch_outlives_its_partitions")) {
        result_nil_array(lone->result); /* the versions that the former partitions gave mean nothing here */
        return ST_OK;
    }
    return run_in_transaction(s, lone->table, lone->op, lone->result, err);
}

static enum status run_atomically(struct data_session *s, uint32_t table, uint32_t watched_rows, struct op op,
                                  struct buf *out_result, struct error *err)
{
    struct lone_op lone = {table, watched_rows, op, out_result, out_result->n};
    enum status st = txn_run(s, TXN_READ_COMMITTED, attempt_lone_op, &lone, err);
    if (st != ST_OK) out_result->n = lone.result_began;
    return st;
}

struct key_places {
    struct partitioner by;
    struct point at;
    bool any, apart;
};

static bool place_key(void *ctx, struct bytes key, bool read)
{
    struct key_places *places = ctx;
    struct point at;
    place_of(places->by, key, &at);
    places->apart = places->any && !point_equal(&at, &places->at);
    places->any = true;
    places->at = at;
    return !places->apart;
}

static enum status run_alone(struct data_session *s, uint32_t table, struct op op, struct buf *out_result,
                             struct error *err)
{
    const struct catalog_table *t = gate_table(s->data->gate, table);
    enum status st = session_check(s, err);
    if (st == ST_OK) st = session_permit(s, table, use_of(&op), err);
    if (st == ST_OK && !s->frees_space && kv_effect(&op) == EFFECT_GROWS) st = share_check_own_storage(s->data, 0, err);
    if (st != ST_OK) return st;
    struct key_places places = {.by = t != NULL ? definition_keys_by(&t->is) : (struct partitioner){0}};
    op_keys(&op, place_key, &places);
    if (!places.any) return error_set(err, ST_INVALID, "the op names no key");
    if (t == NULL || places.apart || is_dealt(places.by)) return run_atomically(s, table, 0, op, out_result, err);
    bool reads = op.flags & OP_READ;
    struct request r = {.kind = reads ? REQUEST_READ : REQUEST_WRITE,
                        .table = table,
                        .at = places.at,
                        .opcode = op.opcode,
                        .op_flags = op.flags,
                        .timeout_ns = session_timeout_ns(s),
                        .consistency = {.level = reads ? s->level : (struct level){0}, .after = s->token}};
    buf_put_bytes(&r.body, op.body);
    st = session_request_run(s, &r, out_result, err);
    if (st == ST_OK) data_see(s, r.consistency.got.ts);
    buf_deinit(&r.body);
    return st;
}

enum status data_run(struct data_session *s, uint32_t table, uint16_t opcode, uint8_t op_flags, struct bytes body,
                     struct buf *out_result, struct error *err)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .flags = op_flags, .body = body};
    if (s->txn == NULL) return run_alone(s, table, op, out_result, err);
    return txn_end_call(s, false, run_in_transaction(s, table, op, out_result, err), err);
}

enum status data_sequence(struct data_session *s, uint32_t table, struct bytes key, int64_t delta, int64_t *out_sum,
                          struct error *err)
{
    struct buf body = {0}, encoded = {0};
    struct result result = {0};
    kv_build_key_i64(&body, key, delta);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_INCR, .body = buf_view(&body)};
    enum status st = run_alone(s, table, op, &encoded, err);
    if (st == ST_OVERLOADED &&
        s->frees_space) { /* TRUNCATE needs a new id, and only a commit can say that it frees space */
        struct data_session *own = data_session_fork(s);
        st = run_atomically(own, table, 0, op, &encoded, err);
        data_session_close(own);
    }
    struct reader in = reader_of(buf_view(&encoded));
    if (st == ST_OUTCOME_UNKNOWN && (st = session_check(s, err)) == ST_OK) /* at worst some numbers are skipped */
        st = error_set(err, ST_UNAVAILABLE, "the counter's partition did not answer in time");
    if (st == ST_OK && (!result_next(&in, &result) || result.tag != 'i'))
        st = error_set(err, ST_INVALID, "the counter is not a number, or would overflow");
    if (st == ST_OK) *out_sum = result.number;
    buf_deinit(&body);
    buf_deinit(&encoded);
    return st;
}

/* ---- by callback ---- */

bool data_has_transactions(struct data *d, uint32_t table)
{
    struct table_ref ref;
    return table_ref_of(d, table, &ref, NULL) == ST_OK;
}

uint64_t submitted_timeout_ns(const struct request *r) { return r->timeout_ns != 0 ? r->timeout_ns : TIMEOUT_NS; }

void submitted_begin(struct submitted *submitted, struct data_session *s, unsigned use)
{
    const struct request *r = submitted->request;
    backend_request_use(&submitted->listed, s, NULL, use);
    data_see(s, r->consistency.after);
    bool is_patient = r->timeout_ns == 0 && gate_has_patience(s->data->gate);
    data_set_deadline(s, (is_patient ? GATE_PATIENCE_NS : submitted_timeout_ns(r)) + r->body.n * NS_PER_US);
}

void submitted_end(struct submitted *submitted, const struct data_session *s, enum status st, const struct error *err,
                   struct bytes result)
{
    struct request *r = submitted->request;
    backend_request_end(&submitted->listed, false);
    mem_free(submitted);
    r->status = st;
    if (st != ST_OK) r->err = *err;
    if (st == ST_CONFLICT || st == ST_DEADLOCK) r->status = r->err.status = ST_OVERLOADED;
    if (st == ST_CANCELLED) r->status = r->err.status = ST_DENIED; /* it was not executed, and is not to be retried */
    r->result = result;
    r->result_whole = NULL;
    r->consistency.got = (struct receipt){.level = LEVEL_STRONG, .node_id = gate_self(s->data->gate), .ts = s->token};
    r->consistency.got.copies = r->kind == REQUEST_WRITE ? s->commit_copies : 0;
    r->done(r);
}

static void run_submitted(void *ctx)
{
    struct submitted *submitted = ctx;
    struct request *r = submitted->request;
    struct data_session *s = data_session_open(submitted->data, PRINCIPAL_NODE);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = r->opcode, .flags = r->op_flags, .body = buf_view(&r->body)};
    struct buf result = {0};
    struct error err = {0};
    submitted_begin(submitted, s, submitted->use);
    enum status st = run_atomically(s, r->table, r->of_rows, op, &result, &err);
    submitted_end(submitted, s, st, &err, buf_view(&result));
    data_session_close(s);
    buf_deinit(&result);
}

void submit_as_transaction(struct submitted *submitted)
{
    if (submitted->request->opcode == KV_MSET) mset_submit(submitted);
    else data_spawn(submitted->data, run_submitted, submitted);
}

/* A request with watched keys names in of_rows the partitions that gave their versions. */
void data_submit_for(struct data *d, struct request *r, struct backend *backend, unsigned use)
{
    struct submitted *submitted = mem_copy(&(struct submitted){d, r, use}, sizeof *submitted);
    backend_request_join(&submitted->listed, backend);
    r->sequence = 0; /* for gate_writer: the router never has this request */
    if (!submit_as_spanning_op(submitted)) submit_as_transaction(submitted);
}

void data_submit(struct data *d, struct request *r) { data_submit_for(d, r, NULL, 0); }

/* reclaim.c - see reclaim.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The write set knows the locks too, but only its fiber may read it, and it may be on disk. So they are kept again here, packed.
 *
 * Nothing is retried here. A node says that it is busy until all its reclaims have succeeded, and the leader calls again. */
#include "data/txn/reclaim.h"

#include "base/mem.h"
#include "consensus/raft/liveness.h"
#include "data/data_internal.h"
#include "data/txn/table_locks.h"
#include "mesh/mesh.h"
#include "model/txn/packed_locks.h"
#include "model/txn/txn_reclaim.h"

#define SLICE_BYTES (64u << 10)
#define REST_NS \
    NS_PER_MS /* between slices: a leader on this shard answers within the turn, which would last for all of them */
#define SLICE_KEYS_FEW 16u /* in the simulator */

struct table_grants {
    uint32_t table;
    struct packed_locks keys;
};

struct grants {
    uint64_t reclaim_count;
    struct buf tables; /* struct table_grants */
    struct list reclaims;
};

enum reclaim_state { RECLAIM_UNDER_WAY, RECLAIM_RESTING, RECLAIM_SUCCEEDED, RECLAIM_FAILED };

/* The newest one of a transaction in a partition. */
struct reclaim {
    struct link link;
    struct txn *txn; /* NULL: it is no longer wanted, and goes with its call's answer */
    enum reclaim_state state;
    uint64_t partition_id, roll_call_id;
    uint64_t serial;      /* of the last slice that was sent */
    uint64_t next_serial; /* while it rests */
    struct env_timer rest;
    struct txn_address to;
    struct buf from, end; /* of the keys that have yet to be sent; an empty end is none */
    struct call call;
};

/* ---- remembering ---- */

static struct grants *grants_of(struct txn *t)
{
    if (t->locks.grants == NULL) {
        t->locks.grants = mem_zalloc(sizeof *t->locks.grants);
        list_init(&t->locks.grants->reclaims);
    }
    return t->locks.grants;
}

uint64_t reclaim_count(struct txn *t) { return grants_of(t)->reclaim_count; }

static size_t table_count(const struct txn *t)
{
    return t->locks.grants != NULL ? BUF_COUNT(t->locks.grants->tables, struct table_grants) : 0;
}

static struct table_grants *table_at(const struct txn *t, size_t i)
{
    return &BUF_ITEMS(t->locks.grants->tables, struct table_grants)[i];
}

static struct packed_locks *keys_of(struct txn *t, uint32_t table)
{
    for (size_t i = 0; i < table_count(t); i++)
        if (table_at(t, i)->table == table) return &table_at(t, i)->keys;
    struct table_grants added = {table, {.budget = &t->data->shard->packed_lock_bytes}};
    buf_put(&t->locks.grants->tables, &added, sizeof added);
    return &table_at(t, table_count(t) - 1)->keys;
}

void reclaim_note_grant(struct txn *t, const struct fetch *f, const struct fetched *key)
{
    ASSERT(t->locks.grants != NULL && f->lock != LOCK_NONE);
    if (!f->table->internal || f->flags & TXN_FLAG_INSTANT || lock_is_of_table(f->lock)) return;
    struct packed_lock lock = packed_lock_of(key->key, f->lock, key->read_at, t->locks.savepoint);
    packed_locks_add(keys_of(t, f->table->id), &lock);
}

void reclaim_forget_since(struct txn *t, uint64_t savepoint)
{
    for (size_t i = 0; i < table_count(t); i++) packed_locks_release_since(&table_at(t, i)->keys, savepoint);
}

static void discard(struct reclaim *reclaim)
{
    link_remove(&reclaim->link);
    buf_deinit(&reclaim->from);
    buf_deinit(&reclaim->end);
    env_timer_stop(&reclaim->rest);
    reclaim->txn = NULL;
    if (reclaim->state != RECLAIM_UNDER_WAY) mem_free(reclaim);
}

void reclaim_free(struct txn *t)
{
    if (t->locks.grants == NULL) return;
    for (struct link *k; (k = list_first(&t->locks.grants->reclaims)) != NULL;)
        discard(CONTAINER_OF(k, struct reclaim, link));
    for (size_t i = 0; i < table_count(t); i++) packed_locks_deinit(&table_at(t, i)->keys);
    buf_deinit(&t->locks.grants->tables);
    mem_free(t->locks.grants);
    t->locks.grants = NULL;
}

/* ---- telling a leader ---- */

static void on_answered(struct request *r);

static void send_slice(struct reclaim *reclaim, struct reclaim_slice slice)
{
    struct txn *t = reclaim->txn;
    struct txn_header header = {.owner = t->owner};
    savepoint_name(t, &header);
    slice.roll_call_id = reclaim->roll_call_id;
    slice.node_id = t->beat.waiter.node_id;
    reclaim->serial = slice.serial;
    call_init(&reclaim->call, &reclaim->to, TXN_OP_RECLAIM, header);
    reclaim_slice_put(&slice, &reclaim->call.request.body);
    reclaim->call.request.done = on_answered;
    gate_submit(t->data->gate, &reclaim->call.request);
}

/* The leader takes the parts that lie in its partition. */
static void put_ranges(const struct txn *t, uint32_t table, struct buf *out)
{
    struct packed_series series = {0};
    for (size_t i = 0; i < BUF_COUNT(t->locks.of_ranges, struct range_lock); i++) {
        const struct range_lock *range = &BUF_ITEMS(t->locks.of_ranges, struct range_lock)[i];
        struct packed_lock lock = packed_lock_of(buf_view(&range->lo), LOCK_EXCLUSIVE, range->since, range->savepoint);
        lock.last = buf_view(&range->hi);
        if (range->table == table) packed_series_put(&series, &lock, out);
    }
    packed_series_deinit(&series);
}

struct key_slice {
    struct packed_series series;
    struct buf keys;
    struct buf next; /* the first key that did not fit */
    size_t room;
};

static bool put_key(void *ctx, const struct packed_lock *lock)
{
    struct key_slice *slice = ctx;
    if (slice->room == 0 || slice->keys.n >= SLICE_BYTES) {
        buf_put_bytes(&slice->next, lock->key);
        return false;
    }
    slice->room--;
    packed_series_put(&slice->series, lock, &slice->keys);
    return true;
}

/* They begin the first slice. The leader takes those in its partition. */
static void put_table_locks(const struct txn *t, uint32_t table, struct key_slice *slice)
{
    struct buf all = {0};
    table_locks_list(t, &all);
    for (size_t i = 0; i < BUF_COUNT(all, struct granted_table_lock); i++) {
        const struct granted_table_lock *granted = &BUF_ITEMS(all, struct granted_table_lock)[i];
        struct packed_lock lock = packed_lock_of(bytes_of(granted->lock.key, sizeof granted->lock.key),
                                                 granted->lock.mode, granted->since, granted->savepoint);
        if (granted->lock.table == table) packed_series_put(&slice->series, &lock, &slice->keys);
    }
    buf_deinit(&all);
}

static void send_locks(struct reclaim *reclaim, uint64_t serial)
{
    struct txn *t = reclaim->txn;
    struct key_slice slice = {.room = t->data->env->simulated ? SLICE_KEYS_FEW : RECLAIM_SLICE_KEYS};
    struct buf ranges = {0};
    if (reclaim->serial == 0) {
        t->locks.grants->reclaim_count++;
        put_ranges(t, reclaim->to.table, &ranges);
        put_table_locks(t, reclaim->to.table, &slice);
    }
    bool is_last = packed_locks_each(keys_of(t, reclaim->to.table), buf_view(&reclaim->from), buf_view(&reclaim->end),
                                     put_key, &slice);
    buf_deinit(&reclaim->from);
    reclaim->from = slice.next;
    send_slice(reclaim,
               (struct reclaim_slice){
                   .serial = serial, .is_last = is_last, .ranges = buf_view(&ranges), .keys = buf_view(&slice.keys)});
    packed_series_deinit(&slice.series);
    buf_deinit(&slice.keys);
    buf_deinit(&ranges);
}

static void on_rested(struct env_timer *timer)
{
    struct reclaim *reclaim = CONTAINER_OF(timer, struct reclaim, rest);
    ASSERT(reclaim->state == RECLAIM_RESTING && reclaim->txn != NULL);
    reclaim->state = reclaim->txn->data->stopping ? RECLAIM_FAILED : RECLAIM_UNDER_WAY;
    if (reclaim->state == RECLAIM_UNDER_WAY) send_locks(reclaim, reclaim->next_serial);
}

static void on_answered(struct request *r)
{
    struct reclaim *reclaim = CONTAINER_OF(r, struct reclaim, call.request);
    struct txn_answer answer;
    ASSERT(reclaim->state == RECLAIM_UNDER_WAY);
    bool is_accepted = r->status == ST_OK && txn_answer_get(r->result, &answer) && answer.verdict == VERDICT_OK;
    call_deinit(&reclaim->call);
    if (reclaim->txn == NULL) {
        mem_free(reclaim);
    } else if (!is_accepted || reclaim->txn->data->stopping) {
        reclaim->state = RECLAIM_FAILED;
    } else if (answer.number != 0 && reclaim->serial == 0) {
        send_locks(reclaim, answer.number);
    } else if (answer.number != 0) {
        reclaim->state = RECLAIM_RESTING;
        reclaim->next_serial = answer.number;
        env_timer_start(&reclaim->rest, REST_NS);
    } else {
        reclaim->state = RECLAIM_SUCCEEDED;
        heartbeat_confirm_watched(reclaim->txn);
    }
}

static void begin(struct txn *t, uint32_t table, const struct roll_call *call)
{
    struct reclaim *reclaim = mem_alloc(sizeof *reclaim);
    *reclaim = (struct reclaim){.txn = t,
                                .state = RECLAIM_UNDER_WAY,
                                .partition_id = call->partition_id,
                                .roll_call_id = call->id,
                                .to = {table, call->rows, call->lo}};
    env_timer_init(t->data->loop, &reclaim->rest, on_rested);
    buf_put_bytes(&reclaim->from, point_unit(&call->lo));
    if (call->hi.slot == SLOT_ORDERED) buf_put_bytes(&reclaim->end, point_unit(&call->hi));
    list_push_back(&t->locks.grants->reclaims, &reclaim->link);
    send_slice(reclaim, (struct reclaim_slice){0});
}

/* ---- the roll call ---- */

static const struct site *site_in(const struct txn *t, const struct roll_call *call)
{
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++) {
        const struct site *site = &BUF_ITEMS(t->beat.sites, struct site)[i];
        if (site->address.rows == call->rows && point_compare(&site->lo, &call->hi) < 0 &&
            point_compare(&call->lo, &site->hi) < 0)
            return site;
    }
    return NULL;
}

/* Returns whether the leader should wait for the transaction. */
static bool answer_for(struct txn *t, const struct roll_call *call)
{
    if (t->locks.grants == NULL || t->began_ns > call->heard_ns || t->data->stopping) return false;
    const struct site *site = site_in(t, call);
    if (site == NULL) return false;
    for (struct link *k = list_first(&t->locks.grants->reclaims); k != NULL;
         k = list_next(&t->locks.grants->reclaims, k)) {
        struct reclaim *known = CONTAINER_OF(k, struct reclaim, link);
        if (known->partition_id != call->partition_id) continue;
        if (known->roll_call_id == call->id && known->state != RECLAIM_FAILED) return known->state != RECLAIM_SUCCEEDED;
        discard(known);
        break;
    }
    begin(t, site->address.table, call);
    return true;
}

void reclaim_on_roll_call(struct data *d, const struct mesh_frame *f)
{
    const struct data_options *options = &d->shard->options;
    struct roll_call call;
    struct buf message = {0};
    enum status st;
    if (!roll_call_get(f->body, &call) || call.lo.slot != SLOT_ORDERED) return;
    if (call.heard_ns == 0) call.heard_ns = env_now_ns(d->env);
    for (struct link *k = list_first(&d->shard->beating); k != NULL; k = list_next(&d->shard->beating, k))
        if (answer_for(CONTAINER_OF(k, struct txn, beat.link), &call)) call.is_busy = true;
    roll_call_put(&call, &message);
    if (options->shard + 1 < options->shard_count)
        st = mesh_send(options->mesh, gate_self(d->gate), (uint16_t)(MESH_SHARD + options->shard + 1), MESH_URGENT,
                       MESH_ROLL_CALL, buf_view(&message));
    else
        st = mesh_send(options->mesh, store_addr_node(call.leader_store), store_addr_store(call.leader_store),
                       MESH_URGENT, MESH_ROLL_CALL_REPLY, buf_view(&message));
    (void)st; /* the leader calls again */
    buf_deinit(&message);
}

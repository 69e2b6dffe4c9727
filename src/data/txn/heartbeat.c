/* heartbeat.c - tells leaders that a transaction is alive, what it waits for, and which snapshot it still reads.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Once a leader has not heard of a transaction for two seconds, it lets rivals take its locks, and aborts its prepared records.
 *
 * A shard sends the pins of all its readers to each store in one message. They name ranges: the tables and indexes of a
 * READ COMMITTED statement, and at higher levels the whole database, as a later statement may read any of it. A pin lasts as
 * long as its snapshot may be read, unless it falls below its table's floor (pin_floor.h). */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/advisory.h"
#include "data/txn/fences.h"
#include "data/txn/long_lease.h"
#include "data/txn/open_snapshots.h"
#include "data/txn/pin_floor.h"
#include "data/txn/rounds.h"
#include "data/txn/snapshot.h"
#include "replica/txn/pins.h"

#define HEARTBEAT_NS     (400 * NS_PER_MS)
#define LATE_NS          (100 * NS_PER_MS) /* a heartbeat that is later than this shows that the shard stood still */
#define ADVISORY_NS      (TXN_ADVISORY_HOLDER_MS * NS_PER_MS)
#define WOKEN_NS         (10 * NS_PER_S) /* in its place after a pause: connections are made anew, and the lock is reclaimed */
#define CONFIRM_POLL_NS  (5 * NS_PER_MS)
#define LONG_RENEW_NS    (2500 * NS_PER_MS) /* the next heartbeat after this renews a long lease */
#define RETAKE_AFTER_NS  NS_PER_S           /* an election takes longer */
#define PIN_AFTER_NS     (2 * NS_PER_S)     /* a younger snapshot is covered by the table's retention */
#define PINS_MAX         256u               /* ranges in a shard's message */
#define PINNED_BYTES_MAX 1024u              /* of a transaction's ranges; beyond, it pins whole tables */

static void send_alive(struct txn *t, const struct txn_address *to, const struct point *end, hlc_t pin)
{
    struct call c;
    call_init(&c, to, TXN_OP_ALIVE, (struct txn_header){.owner = t->owner});
    txn_waiter_put(&t->beat.waiter, &c.request.body);
    buf_put_varint(&c.request.body, pin);
    call_send_up_to(t->data, &c, end);
}

static struct txn_address site_start(const struct site *site)
{
    return (struct txn_address){site->address.table, site->address.rows, site->lo};
}

static hlc_t older_from(hlc_t floor, hlc_t oldest, hlc_t ts)
{
    return ts != 0 && ts >= floor ? MIN(oldest, ts) : oldest;
}

hlc_t heartbeat_oldest_needed(const struct txn *t, hlc_t floor)
{
    hlc_t oldest = older_from(floor, cursors_oldest_snapshot(t, floor), t->reads.suspended_snapshot);
    if (!t->reads.has_ended) oldest = older_from(floor, oldest, t->reads.snapshot);
    for (size_t i = 0; i < BUF_COUNT(t->checks.ranges, struct range_check); i++)
        oldest = older_from(floor, oldest, BUF_ITEMS(t->checks.ranges, struct range_check)[i].since);
    return oldest != UINT64_MAX ? oldest : 0;
}

/* What the transaction pins in a table, if it needs the history from `oldest` on; 0: nothing. */
static hlc_t pin_for(const struct txn *t, uint32_t table, hlc_t oldest)
{
    hlc_t floor = oldest != 0 ? pin_floor_of(t->data, table).ts : 0;
    return oldest >= floor ? oldest : heartbeat_oldest_needed(t, floor);
}

void heartbeat_send(struct txn *t)
{
    hlc_t oldest = heartbeat_oldest_needed(t, 0);
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++) {
        const struct site *site = &BUF_ITEMS(t->beat.sites, struct site)[i];
        struct txn_address to = site_start(site);
        send_alive(t, &to, &site->hi, pin_for(t, site->address.table, oldest));
    }
}

/* ---- pins ---- */

static bool next_pinned_range(struct reader *in, uint32_t *out_table, struct data_range *out)
{
    if (reader_left(in) == 0) return false;
    *out_table = reader_u32(in);
    out->lo = reader_lp(in);
    out->hi = reader_lp(in);
    return true;
}

static void add_pin(struct buf *pins, struct pin pin)
{
    if (pin.ts == 0) return;
    for (size_t i = 0; i < BUF_COUNT(*pins, struct pin); i++) {
        struct pin *known = &BUF_ITEMS(*pins, struct pin)[i];
        if (known->rows != pin.rows || !point_equal(&known->lo, &pin.lo) || !point_equal(&known->hi, &pin.hi)) continue;
        known->ts = MIN(known->ts, pin.ts);
        return;
    }
    buf_put(pins, &pin, sizeof pin);
}

/* An empty range stands for the whole table. So do all ranges, once there are too many. */
static void gather_pin(struct txn *t, uint32_t table_id, struct data_range range, hlc_t oldest, struct buf *pins)
{
    struct table_ref table;
    if (txn_table(t, table_id, &table, NULL) != ST_OK) return;
    struct pin pin = {.rows = table.rows, .ts = pin_for(t, table_id, oldest)};
    place_all(table.by, &pin.lo, &pin.hi);
    if (place_ordered(table.by) && BUF_COUNT(*pins, struct pin) < PINS_MAX) {
        pin.lo = table_point(&table, range.lo);
        /* A point holds only the beginning of a long key. */
        if (range.hi.n != 0 && range.hi.n <= POINT_UNIT_MAX) pin.hi = table_point(&table, range.hi);
    }
    add_pin(pins, pin);
}

/* A site's leader has its pin from the heartbeat. The other replicas need it once it is old enough to give way to their disks. */
static void gather_pins_of_sites(struct txn *t, hlc_t oldest, struct buf *pins)
{
    if (env_now_ns(t->data->env) - t->began_ns < PIN_SPARED_MS * NS_PER_MS) return;
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++) {
        const struct site *site = &BUF_ITEMS(t->beat.sites, struct site)[i];
        if (BUF_COUNT(*pins, struct pin) >= PINS_MAX)
            gather_pin(t, site->address.table, (struct data_range){0}, oldest, pins);
        else
            add_pin(pins,
                    (struct pin){site->address.rows, site->lo, site->hi, pin_for(t, site->address.table, oldest)});
    }
}

static void gather_pins(struct txn *t, struct buf *pins)
{
    hlc_t oldest = heartbeat_oldest_needed(t, 0);
    struct data_range range;
    uint32_t table;
    if (oldest == 0) return;
    for (size_t i = 0; i < BUF_COUNT(t->reads.pinning, uint32_t); i++)
        gather_pin(t, BUF_ITEMS(t->reads.pinning, uint32_t)[i], (struct data_range){0}, oldest, pins);
    for (struct reader in = reader_of(buf_view(&t->reads.pinned_ranges)); next_pinned_range(&in, &table, &range);)
        gather_pin(t, table, range, oldest, pins);
    gather_pins_of_sites(t, oldest, pins);
}

static void send_gathered_pins(struct data *d, struct buf *pins)
{
    if (!d->stopping) rounds_send_pins(d, BUF_ITEMS(*pins, struct pin), BUF_COUNT(*pins, struct pin));
    buf_deinit(pins);
}

void txn_end_reading(struct data_session *s)
{
    struct txn *t = s->txn;
    if (t != NULL && t->options.isolation == TXN_READ_COMMITTED && t->options.as_of == 0 && t->writes == NULL &&
        !t->written.has_any)
        t->reads.has_ended = true;
}

void data_set_process_id(struct data_session *s, uint32_t process_id) { s->process_id = process_id; }

void open_snapshots_each(struct data *d, void (*each)(void *ctx, const struct open_snapshot *snapshot), void *ctx)
{
    for (struct link *k = list_first(&d->shard->beating); k != NULL; k = list_next(&d->shard->beating, k)) {
        const struct txn *t = CONTAINER_OF(k, struct txn, beat.link);
        hlc_t oldest = t->data == d ? heartbeat_oldest_needed(t, 0) : 0;
        struct open_snapshot snapshot = {.process_id = t->process_id, .ts = UINT64_MAX};
        for (size_t i = 0; oldest != 0 && i < BUF_COUNT(t->tables, struct table_ref); i++) {
            uint32_t table = BUF_ITEMS(t->tables, struct table_ref)[i].id;
            hlc_t ts = pin_for(t, table, oldest);
            if (ts == 0 || ts >= snapshot.ts) continue;
            snapshot.table = table;
            snapshot.ts = ts;
        }
        if (snapshot.ts != UINT64_MAX) each(ctx, &snapshot);
    }
}

static void move_to_front(struct buf *list, struct bytes item)
{
    uint8_t copy[64];
    if (item.p == list->p || item.n > sizeof copy) return;
    memcpy(copy, item.p, item.n);
    memmove(list->p + item.n, list->p, (size_t)(item.p - list->p));
    memcpy(list->p, copy, item.n);
}

/* It is asked for each key that a statement reads, and the next key mostly lies in the same range. */
static bool is_in_pinned_range(struct txn *t, uint32_t table, struct data_range keys)
{
    struct reader in = reader_of(buf_view(&t->reads.pinned_ranges));
    struct data_range range;
    uint32_t of;
    for (const uint8_t *at = in.p; next_pinned_range(&in, &of, &range); at = in.p) {
        if (of != table || bytes_compare(range.lo, keys.lo) > 0 ||
            (range.hi.n != 0 && (keys.hi.n == 0 || bytes_compare(keys.hi, range.hi) > 0)))
            continue;
        move_to_front(&t->reads.pinned_ranges, bytes_of(at, (size_t)(in.p - at)));
        return true;
    }
    return false;
}

/* ---- watched locks ---- */

/* It may outlive its transaction and its project, and so names the transaction by its id. */
struct lock_probe {
    struct data *data;
    uint64_t owner, sent_ns, sent_running_ns;
    uint64_t savepoint; /* after a later one, the transaction may have given up the mode that this names */
    bool renews_long_lease;
    struct call call;
};

/* The pause that the next heartbeat will find. */
static uint64_t heartbeat_delay_ns(const struct data_shard *shard, uint64_t now_ns)
{
    return shard->heartbeat_ns != 0 && now_ns > shard->heartbeat_ns + LATE_NS ? now_ns - shard->heartbeat_ns : 0;
}

uint64_t heartbeat_running_ns(const struct data *d)
{
    uint64_t now_ns = env_now_ns(d->env);
    return now_ns - d->shard->stood_still_ns - heartbeat_delay_ns(d->shard, now_ns);
}

static void lose_long_lease(void *lease) { ((struct long_lease *)lease)->is_lost = true; }

/* NULL if the transaction needs the usual heartbeats. */
static struct long_lease *long_lease_of(const struct txn *t)
{
    return t->locks.watch.lost == lose_long_lease ? t->locks.watch.ctx : NULL;
}

/* The callback may end any transactions. */
static void report_lost(struct txn *t)
{
    void (*lost)(void *ctx) = t->locks.watch.lost;
    t->locks.watch.lost = NULL;
    map_remove(&t->data->shard->watched, t->owner);
    lost(t->locks.watch.ctx);
}

/* For how much running time its locks may go unconfirmed. */
static uint64_t unconfirmed_max_ns(const struct txn *t)
{
    if (t->locks.watch.asked_ns == 0 || MUTATION("woken_holder_is_hurried")) return ADVISORY_NS;
    uint64_t passed_ns = env_now_ns(t->data->env) - t->locks.watch.asked_ns;
    uint64_t running_ns = heartbeat_running_ns(t->data);
    return passed_ns + t->locks.watch.asked_running_ns >= running_ns + ADVISORY_NS / 2 ? WOKEN_NS : ADVISORY_NS;
}

static void on_probed(struct request *r)
{
    struct lock_probe *probe = CONTAINER_OF(r, struct lock_probe, call.request);
    struct txn *t = probe->data->stopping ? NULL : map_get(&probe->data->shard->watched, probe->owner);
    struct txn_answer answer;
    bool answered = r->status == ST_OK && txn_answer_get(r->result, &answer);
    if (t != NULL && answered && answer.verdict == VERDICT_OK && t->locks.watch.asked_ns != 0) {
        t->locks.watch.asked_ns = MAX(t->locks.watch.asked_ns, probe->sent_ns);
        t->locks.watch.asked_running_ns = MAX(t->locks.watch.asked_running_ns, probe->sent_running_ns);
    }
    struct long_lease *lease = t != NULL && probe->renews_long_lease ? long_lease_of(t) : NULL;
    if (lease != NULL && answered && answer.verdict == VERDICT_OK) lease->renew_ns = probe->sent_ns + LONG_RENEW_NS;
    /* A request that has timed out while this node stood still says nothing of the leader. */
    bool is_unreachable = t != NULL && r->status == ST_UNAVAILABLE &&
                          heartbeat_running_ns(t->data) >= probe->sent_running_ns + unconfirmed_max_ns(t);
    bool is_lost = t != NULL && answered && answer.verdict == VERDICT_LOCK_LOST &&
                   probe->savepoint >= t->locks.savepoint;
    if (is_lost || is_unreachable) report_lost(t);
    call_deinit(&probe->call);
    mem_free(probe);
}

/* The leader may soon grant an advisory lock that it has not confirmed lately. This runs at each heartbeat. After a pause
 * it is too late to end before a rival begins, and mostly there is none. So the holder gets the time to ask, and does nothing
 * under the lock meanwhile (txn_confirm_advisory). */
static void give_up_unconfirmed(struct data *d)
{
    uint64_t running_ns = heartbeat_running_ns(d);
    _Static_assert(TXN_ADVISORY_HOLDER_MS * NS_PER_MS + HEARTBEAT_NS < TXN_ADVISORY_LEADER_MS * NS_PER_MS,
                   "the holder gives up first");
    for (struct link *k = list_first(&d->shard->beating); k != NULL && !MUTATION("advisory_lock_kept_unconfirmed");) {
        struct txn *t = CONTAINER_OF(k, struct txn, beat.link);
        bool overdue = t->locks.watch.lost != NULL && t->locks.watch.asked_ns != 0 &&
                       running_ns >= t->locks.watch.asked_running_ns + unconfirmed_max_ns(t);
        if (overdue) report_lost(t);
        k = overdue ? list_first(&d->shard->beating) : list_next(&d->shard->beating, k);
    }
}

static void probe_locks(struct txn *t)
{
    struct key_state state;
    if (t->writes == NULL || t->data->stopping) return;
    ASSERT(write_set_spilled_bytes(t->writes) == 0); /* or reading it would block */
    struct write_set_iterator *it = write_set_iterate(t->writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    while (write_set_next(it, &state, NULL) == ST_OK) {
        struct bytes key = bytes_of(state.key.p + TXN_KEY_PREFIX, state.key.n - TXN_KEY_PREFIX);
        struct table_ref table;
        uint8_t space[TXN_HELD_BYTES_MAX];
        if (state.checks.locked_at == 0 || txn_table(t, get_be32(state.key.p), &table, NULL) != ST_OK) continue;
        struct point at = table_point(&table, key);
        struct txn_address to = table_address(&table, &at);
        struct lock_probe *probe = mem_alloc(sizeof *probe);
        *probe = (struct lock_probe){
            .data = data_of_default_project(t->data), .owner = t->owner, .sent_ns = env_now_ns(t->data->env)};
        probe->savepoint = t->locks.savepoint;
        probe->sent_running_ns = heartbeat_running_ns(t->data);
        uint32_t flags = TXN_FLAG_CONFIRMS | (t->locks.watch.asked_ns != 0 ? TXN_FLAG_ADVISORY : 0);
        probe->renews_long_lease = long_lease_of(t) != NULL;
        if (probe->renews_long_lease) flags |= TXN_FLAG_LONG_LEASE;
        call_init(&probe->call, &to, TXN_OP_CONFIRM, (struct txn_header){.owner = t->owner, .flags = flags});
        txn_item_put(
            &(struct txn_item){ITEM_LOCKED_KEY, key, txn_held_put(state.checks.lock, state.checks.locked_at, space)},
            &probe->call.request.body);
        probe->call.request.done = on_probed;
        gate_submit(t->data->gate, &probe->call.request);
    }
    write_set_iterator_free(it);
}

void heartbeat_confirm_watched(struct txn *t)
{
    if (t->locks.watch.lost != NULL) probe_locks(t);
}

/* The heartbeat is overdue then, and soon either has the lock confirmed or reports it lost. */
enum status txn_confirm_advisory(struct data_session *s, struct error *err)
{
    const struct txn *t = s->txn;
    if (t->locks.watch.asked_ns == 0 || MUTATION("woken_holder_does_not_ask")) return ST_OK;
    while (t->locks.watch.lost != NULL && env_now_ns(s->data->env) >= t->locks.watch.asked_ns + ADVISORY_NS) {
        if (s->data->stopping) return session_check(s, err);
        fiber_sleep(CONFIRM_POLL_NS);
    }
    return t->locks.watch.lost != NULL ? ST_OK : error_set(err, ST_CONFLICT, "the advisory lock was lost");
}

void txn_watch_locks(struct data_session *s, void (*lost)(void *ctx), void *ctx)
{
    ASSERT(s->txn != NULL);
    s->txn->locks.watch.lost = lost;
    s->txn->locks.watch.ctx = ctx;
    map_set(&s->data->shard->watched, s->txn->owner, s->txn);
}

void long_lease_start(struct long_lease *lease, struct data_session *s)
{
    _Static_assert(LONG_RENEW_NS + 4 * HEARTBEAT_NS < TXN_LONG_LEASE_MS * NS_PER_MS, "three requests may be lost");
    *lease = (struct long_lease){0};
    txn_watch_locks(s, lose_long_lease, lease);
}

/* ---- the timer ---- */

static void start_timer(struct data *d)
{
    d->shard->heartbeat_ns = env_now_ns(d->env) + HEARTBEAT_NS;
    env_timer_start(&d->shard->heartbeat, HEARTBEAT_NS);
}

static void on_heartbeat(struct env_timer *timer)
{
    struct data *d = CONTAINER_OF(timer, struct data_shard, heartbeat)->of_default;
    uint64_t now = env_now_ns(d->env);
    struct buf pins = {0};
    d->shard->stood_still_ns += heartbeat_delay_ns(d->shard, now);
    d->shard->heartbeat_ns = 0;
    give_up_unconfirmed(d);
    for (struct link *k = list_first(&d->shard->beating); k != NULL; k = list_next(&d->shard->beating, k)) {
        struct txn *t = CONTAINER_OF(k, struct txn, beat.link);
        const struct long_lease *lease = long_lease_of(t);
        if (lease != NULL && now < lease->renew_ns) continue;
        if (lease == NULL && now - t->began_ns >= HEARTBEAT_NS / 2) heartbeat_send(t);
        if (now - t->began_ns >= PIN_AFTER_NS) gather_pins(t, &pins);
        if (now - t->began_ns >= RETAKE_AFTER_NS) retake_on_heartbeat(t);
        heartbeat_confirm_watched(t);
        fences_on_heartbeat(t);
    }
    send_gathered_pins(d, &pins);
    if (!list_empty(&d->shard->beating)) start_timer(d);
}

void heartbeat_init(struct data *d)
{
    list_init(&d->shard->beating);
    env_timer_init(d->loop, &d->shard->heartbeat, on_heartbeat);
}

void heartbeat_start(struct txn *t)
{
    struct data *d = t->data;
    if (!link_linked(&t->beat.link)) list_push_back(&d->shard->beating, &t->beat.link);
    if (d->shard->heartbeat.due_ns == 0 && !d->stopping) start_timer(d);
}

void heartbeat_add_site(struct txn *t, const struct table_ref *table, const struct point *at)
{
    struct partition_ref partition = table_partition(t->data, table, at);
    struct site site = {table_address(table, at), partition.id, partition.lo, partition.hi, t->locks.savepoint};
    struct site *sites = BUF_ITEMS(t->beat.sites, struct site);
    size_t count = BUF_COUNT(t->beat.sites, struct site);
    heartbeat_start(t);
    for (size_t i = count; i-- != 0;) {
        if (sites[i].partition_id != site.partition_id || sites[i].address.table != table->id) continue;
        site = sites[i];
        site.savepoint = MAX(site.savepoint, t->locks.savepoint);
        if (point_compare(&partition.hi, &site.hi) > 0) site.hi = partition.hi; /* it has grown by a merge */
        sites[i] = sites[count - 1];
        sites[count - 1] = site;
        return;
    }
    buf_put(&t->beat.sites, &site, sizeof site);
}

static bool is_pinned_whole(const struct txn *t, uint32_t table)
{
    for (size_t i = 0; i < BUF_COUNT(t->reads.pinning, uint32_t); i++)
        if (BUF_ITEMS(t->reads.pinning, uint32_t)[i] == table) return true;
    return false;
}

void heartbeat_add_pin(struct txn *t, uint32_t table)
{
    if (is_pinned_whole(t, table)) return;
    buf_put_u32(&t->reads.pinning, table);
    heartbeat_start(t);
}

void heartbeat_pin_range(struct txn *t, uint32_t table, struct data_range range)
{
    if (is_in_pinned_range(t, table, range)) return;
    if (t->reads.pinned_ranges.n >= PINNED_BYTES_MAX) {
        heartbeat_add_pin(t, table);
        return;
    }
    buf_put_u32(&t->reads.pinned_ranges, table);
    buf_put_lp(&t->reads.pinned_ranges, range.lo);
    buf_put_lp(&t->reads.pinned_ranges, range.hi);
    heartbeat_start(t);
}

void heartbeat_pin_read(struct txn *t, uint32_t table, struct data_range keys)
{
    if (!is_pinned_whole(t, table) && !is_in_pinned_range(t, table, keys)) heartbeat_add_pin(t, table);
}

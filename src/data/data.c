/* data.c - the data API's state on a shard, and its sessions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "data/access/draft.h"
#include "data/account.h"
#include "data/backends.h"
#include "data/cancel.h"
#include "data/data_configure.h"
#include "data/data_internal.h"
#include "data/memory_pressure.h"
#include "data/shares.h"
#include "data/spill_file.h"
#include "data/txn/follower_reads.h"
#include "data/txn/forgets.h"
#include "data/txn/release.h"
#include "data/txn/rounds.h"
#include "env/fiber_away.h"
#include "env/fiber_share.h"
#include "env/yielding.h"
#include "replica/txn/node_time.h"
#include "store/disk_space.h"

#define COMPUTE_THREADS  2u
#define TXN_MEMORY_BYTES (16u << 20)
#define SHORT_REQUEST_NS (100 * NS_PER_MS) /* a longer one is ended if the node's memory is exhausted */
#define PIECE_ITEMS      2000u             /* below what a replica prefetches for one entry */
#define STOP_POLL_NS     (2 * NS_PER_MS)
#define BACK_OFF_MAX_NS  (50 * NS_PER_MS)

static void on_stop_timer(struct env_timer *timer)
{
    struct data *d = CONTAINER_OF(timer, struct data_shard, stop_timer)->of_default;
    if (fiber_pool_running(d->shard->fibers) != 0) env_timer_start(timer, STOP_POLL_NS);
    else d->shard->options.stopped(d->shard->options.ctx);
}

static struct data *new_for_project(struct data_shard *shard, struct gate *gate, uint32_t project)
{
    struct data *d = mem_zalloc(sizeof *d);
    d->shard = shard;
    d->project = project;
    d->gate = gate;
    d->loop = gate_loop(gate);
    d->env = env_loop_env(d->loop);
    list_init(&d->sleepers);
    d->backends = backends_new(d);
    return d;
}

struct data *data_new_project(struct data *of_default, uint32_t project)
{
    ASSERT(project != PROJECT_DEFAULT && map_get(&of_default->shard->projects, project) == NULL);
    struct data *d = new_for_project(of_default->shard, of_default->gate, project);
    map_set(&d->shard->projects, project, d);
    account_open(d);
    return d;
}

struct data *data_new(const struct data_options *options)
{
    struct data *d = new_for_project(mem_zalloc(sizeof *d->shard), options->gate, PROJECT_DEFAULT);
    d->shard->of_default = d;
    d->shard->options = *options;
    if (options->txn_memory_bytes == 0) d->shard->options.txn_memory_bytes = TXN_MEMORY_BYTES;
    if (options->piece_items == 0) d->shard->options.piece_items = PIECE_ITEMS;
    d->shard->fibers = fiber_pool_new(d->loop);
    d->shard->compute = env_worker_new_yielding(d->env, "compute", COMPUTE_THREADS);
    d->shard->files = env_worker_new(d->env, "spill", 1);
    d->shard->spill_dir = mem_strdup(options->spill_dir);
    rng_init(&d->shard->rng, env_random_u64(d->env));
    list_init(&d->shard->page_slots.waiters);
    env_timer_init(d->loop, &d->shard->stop_timer, on_stop_timer);
    d->shard->forgets = forgets_new(d);
    heartbeat_init(d);
    d->shard->rounds = rounds_new(d);
    d->shard->follower_reads = follower_reads_new(d);
    return d;
}

void data_configure(struct data *d, const struct data_options *options)
{
    d->shard->options.split_keys = options->split_keys;
    d->shard->options.split_bytes = options->split_bytes;
    d->shard->options.database_split_keys = options->database_split_keys;
    d->shard->options.database_split_bytes = options->database_split_bytes;
    d->shard->options.databases_merge_soon = options->databases_merge_soon;
    d->shard->options.history_ms = options->history_ms;
    d->shard->options.default_retention_ms = options->default_retention_ms;
    d->shard->options.hold_limit_bytes = options->hold_limit_bytes;
}

void data_stop(struct data *d)
{
    if (d->stopping) return;
    d->stopping = true;
    for (struct link *k = list_first(&d->sleepers); k != NULL; k = list_next(&d->sleepers, k))
        fiber_wake(CONTAINER_OF(k, struct data_session, in_sleepers)->sleeper);
    if (d->project != PROJECT_DEFAULT) {
        map_remove(&d->shard->projects, d->project);
        return;
    }
    env_timer_stop(&d->shard->heartbeat);
    env_timer_start(&d->shard->stop_timer, STOP_POLL_NS);
}

static void free_shard(struct data_shard *shard)
{
    uint64_t table;
    void *ts;
    ASSERT(shard->projects.count == 0);
    map_deinit(&shard->projects);
    env_timer_stop(&shard->heartbeat);
    env_timer_stop(&shard->stop_timer);
    env_worker_free(shard->compute);
    env_worker_free(shard->files);
    fiber_pool_free(shard->fibers);
    for (size_t i = 0; map_each(&shard->guarded, &i, &table, &ts);) mem_free(ts);
    rounds_free(shard->rounds);
    follower_reads_free(shard->follower_reads);
    mem_free(shard->traffic);
    map_deinit(&shard->guarded);
    guards_read_clear(shard);
    map_deinit(&shard->followed.scopes);
    map_deinit(&shard->watched);
    forgets_free(shard->forgets);
    map_deinit(&shard->recovering);
    map_deinit(&shard->many_retired);
    for (size_t i = 0; map_each(&shard->unlocked, &i, &table, &ts);) mem_free(ts);
    map_deinit(&shard->unlocked);
    mem_free(shard->spill_dir);
    mem_free(shard);
}

void data_free(struct data *d)
{
    if (d == NULL) return;
    backends_free(d->backends);
    account_close(d);
    if (d->project == PROJECT_DEFAULT) free_shard(d->shard);
    shares_deinit(d);
    bytes_map_deinit(&d->lanes);
    bytes_map_deinit(&d->shared_reads);
    buf_deinit(&d->keys_with_history.ids);
    mem_free(d->habits);
    mem_free(d);
}

struct project_fiber {
    struct data *data;
    void (*run)(void *ctx);
    void *ctx;
};

static void run_for_project(void *ctx)
{
    struct project_fiber *fiber = ctx;
    fiber->run(fiber->ctx);
    data_unref(fiber->data);
    mem_free(fiber);
}

void data_spawn(struct data *d, void (*run)(void *ctx), void *ctx)
{
    if (d->project == PROJECT_DEFAULT) {
        fiber_start(d->shard->fibers, run, ctx);
        return;
    }
    struct project_fiber fiber = {data_ref(d), run, ctx};
    fiber_start(d->shard->fibers, run_for_project, mem_copy(&fiber, sizeof fiber));
}

struct env_loop *data_loop(struct data *d) { return d->loop; }
struct gate *data_gate(struct data *d) { return d->gate; }
bool data_stopping(const struct data *d) { return d->stopping; }
void data_stats(const struct data *d, struct data_stats *out) { *out = d->shard->stats; }

bool data_disk_is_short(const struct data *d)
{
    return d->shard->options.disk != NULL && disk_is_short(d->shard->options.disk);
}

uint64_t data_oldest_transaction_ns(const struct data *d, uint32_t *out_project, uint32_t *out_process_id)
{
    *out_project = PROJECT_DEFAULT;
    *out_process_id = 0;
    uint64_t now = env_now_ns(d->env), began_ns = now;
    for (struct link *k = list_first(&d->shard->beating); k != NULL; k = list_next(&d->shard->beating, k)) {
        const struct txn *t = CONTAINER_OF(k, struct txn, beat.link);
        bool marks_a_role = t->locks.watch.lost != NULL &&
                            t->locks.watch.asked_ns == 0; /* as the lock of a replication slot */
        if (marks_a_role || t->began_ns >= began_ns) continue;
        began_ns = t->began_ns;
        *out_project = t->data->project;
        *out_process_id = t->process_id;
    }
    return now - began_ns;
}

const char *txn_abort_cause_name(enum txn_abort_cause cause)
{
    static const char *const names[ABORT_CAUSES] = {"conflict",         "deadlock",    "lock_timeout",
                                                    "snapshot_too_old", "unavailable", "other"};
    return names[cause];
}

hlc_t data_guarded_changed(const struct data *d, uint32_t table)
{
    const hlc_t *ts = map_get(&d->shard->guarded, table);
    hlc_t announced = node_time_guarded(d->shard->options.time, table);
    return ts != NULL ? MAX(*ts, announced) : announced;
}

void data_note_guarded(struct data *d, uint32_t table, hlc_t ts)
{
    hlc_t *known = map_get(&d->shard->guarded, table);
    if (known == NULL) map_set(&d->shard->guarded, table, mem_copy(&ts, sizeof ts));
    else *known = MAX(*known, ts);
}

/* ---- sessions ---- */

struct data_session *data_session_open(struct data *d, struct principal principal)
{
    struct data_session *s = mem_zalloc(sizeof *s);
    s->data = data_ref(d);
    s->principal = principal;
    list_init(&s->dependents);
    return s;
}

struct data_session *data_session_fork(const struct data_session *s)
{
    struct data_session *other = data_session_open(s->data, s->principal);
    other->authorized = s->authorized;
    other->process_id = s->process_id;
    other->frees_space = s->frees_space;
    other->patient = s->patient;
    other->passes_read_only = s->passes_read_only;
    return other;
}

bool data_set_frees_space(struct data_session *s, bool frees)
{
    bool before = s->frees_space;
    s->frees_space = frees;
    return before;
}

void data_session_close(struct data_session *s)
{
    if (s == NULL) return;
    ASSERT(list_empty(&s->dependents));
    if (link_linked(&s->in_dependents)) link_remove(&s->in_dependents);
    txn_abort(s);
    releases_unref(s->releases);
    access_draft_roll_back(s, 0);
    results_clear(&s->results);
    buf_deinit(&s->failed_key);
    spill_allowance_unref(s->spill_allowance);
    data_unref(s->data);
    mem_free(s);
}

struct data *data_of(struct data_session *s) { return s->data; }

void data_cancel(struct data_session *s)
{
    s->cancelled = true;
    if (s->sleeper != NULL) fiber_wake(s->sleeper);
    for (struct link *k = list_first(&s->dependents); k != NULL; k = list_next(&s->dependents, k))
        data_cancel(CONTAINER_OF(k, struct data_session, in_dependents));
}

void data_cancel_with(struct data_session *s, struct data_session *asker)
{
    if (asker == NULL) return;
    s->cancelled = asker->cancelled;
    s->deadline_ns = asker->deadline_ns;
    list_push_back(&asker->dependents, &s->in_dependents);
}

void data_set_deadline(struct data_session *s, uint64_t timeout_ns)
{
    s->cancelled = false;
    s->deadline_ns = timeout_ns != 0 ? env_now_ns(s->data->env) + timeout_ns : 0;
}

void data_set_lock_timeout(struct data_session *s, uint64_t timeout_ns) { s->lock_timeout_ns = timeout_ns; }
void data_set_level(struct data_session *s, struct level level) { s->level = level; }
uint64_t data_remote_bytes(const struct data_session *s) { return s->remote_bytes; }
hlc_t data_token(const struct data_session *s) { return s->token; }
void data_see(struct data_session *s, hlc_t token) { s->token = MAX(s->token, token); }

enum status session_check(const struct data_session *s, struct error *err)
{
    ASSERT(!fiber_is_away(fiber_current()));
    if (s->data->stopping) return error_set(err, ST_STOPPED, "%s", data_stop_reason(s->data));
    if (s->cancelled) return error_set(err, ST_CANCELLED, "the request was cancelled");
    if (s->deadline_ns != 0 && env_now_ns(s->data->env) >= s->deadline_ns)
        return error_set(err, ST_TIMEOUT, "the request took longer than its timeout");
    return ST_OK;
}

enum status data_yield(struct data_session *s, struct error *err)
{
    if (fiber_is_away(fiber_current()) && !fiber_away_is_due()) return ST_OK;
    struct env_worker *worker = fiber_return_to_loop();
    fiber_yield();
    enum status st = session_check(s, err);
    if (st == ST_OK && !s->is_committing) st = share_check_running(s->data, s->frees_space, err);
    if (st == ST_OK && data_memory_is_short(s->data) && fiber_request_ns() > SHORT_REQUEST_NS)
        st = session_await_memory(s, err);
    if (st == ST_OK) fiber_leave_loop(worker);
    return st;
}

enum status data_sleep(struct data_session *s, uint64_t ns, struct error *err)
{
    struct data *d = s->data;
    uint64_t now = env_now_ns(d->env), until = now + MIN(ns, UINT64_MAX / 2);
    enum status st;
    s->sleeper = fiber_current();
    list_push_back(&d->sleepers, &s->in_sleepers);
    for (; (st = session_check(s, err)) == ST_OK && now < until; now = env_now_ns(d->env))
        fiber_suspend_for((s->deadline_ns > now ? MIN(until, s->deadline_ns) : until) - now);
    link_remove(&s->in_sleepers);
    s->sleeper = NULL;
    return st;
}

enum status session_back_off(struct data_session *s, unsigned round, struct error *err)
{
    uint64_t most_ns = MIN((500 * NS_PER_US) << MIN(round, 10), BACK_OFF_MAX_NS);
    return data_sleep(s, rng_between(&s->data->shard->rng, most_ns / 4, most_ns), err);
}

enum status data_offload(struct data_session *s, void (*run)(void *ctx), void *ctx, struct error *err)
{
    enum status st = session_check(s, err);
    if (st != ST_OK) return st;
    uint64_t mark = fiber_wait_begin();
    bool ran = fiber_offload(s->data->shard->compute, run, ctx);
    fiber_wait_end(mark, TIME_CPU);
    return ran ? ST_OK : error_set(err, ST_STOPPED, "the node is stopping");
}

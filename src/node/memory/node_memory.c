/* node_memory.c - see node_memory.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   a round is due ──► (the worker evicts blocks, and returns freed pages) ──► measure ──► plan ──► hand out the grants
 *
 * The worker has a part only near the limit, or while the block cache shrinks. It comes before the measurement: otherwise what the
 * caches have just given up would count as somebody else's, and they would be asked for it again. */
#include "node/memory/node_memory.h"

#include "base/diag.h"
#include "base/mem.h"
#include "base/mem_trim.h"
#include "blob/service_configure.h"
#include "data/kept_memory.h"
#include "data/plan_cache.h"
#include "data/shares.h"
#include "env/fiber_stack.h"
#include "node/node_internal.h"
#include "node/project/account_host.h"
#include "replica/host/host_memory.h"
#include "sql/files/column_cache.h"
#include "store/engine/engine_pool.h"

#define MIB                    (UINT64_C(1) << 20)
#define UNLIMITED_CACHE_BYTES  (512 * MIB) /* the default where there is no limit */
#define VALUE_BYTES_MIN        (384 * MIB) /* the largest value must fit */
#define LIMIT_PER_COMPACTION   (256 * MIB) /* one may take about 40 MiB */
#define EVICTED_BLOCK_BYTES    (64 * MIB)  /* in one round, so that the next measurement is not late */
#define ACTIVITY_FADES_MS      UINT64_C(10000)
#define IDLE_WEIGHT            256       /* in look-ups: the few of a store's own upkeep do not make it the busiest */
#define DEEP_STACKS_PART       8         /* of the limit */
#define COLD_READS_PART        8         /* likewise */
#define COLD_LOAD_BYTES        (8 * MIB) /* a pack, and the windows in which it arrives */
#define STAYS_EXHAUSTED_NS     (3 * NS_PER_S) /* spilling and evicting end a shortage sooner, if they can */
#define RECOVERED_NS           NS_PER_S       /* a shorter relief does not count */
#define SHRINKING_ROUND_NS     (10 * NS_PER_MS)
#define PRESSURE_EVENT_REST_NS (10 * NS_PER_S)

struct store_activity {
    uint64_t lookups; /* so far, at the last round */
    uint64_t recent;  /* of those, faded with their age */
};

struct shard_memory {
    atomic_bool is_told; /* news of the grants is on its way to the shard */
    bool refuses_clients;
};

struct node_memory {
    struct node *node;
    struct memory_account account;
    struct shard_memory *shards;
    struct cold_budget cold;
    _Atomic uint64_t client_cap_bytes;
    _Atomic uint64_t used_bytes[MEMORY_USES], granted_bytes[MEMORY_USES], other_bytes; /* as of the last plan */
    atomic_bool stays_exhausted;

    /* Shard 0's. */
    struct memory_state state;
    struct store_activity *activity; /* these two by store */
    struct cache_claim *claims;
    uint64_t planned_ns, next_event_ns;
    uint64_t exhausted_since_ns, last_exhausted_ns; /* the first is 0 while it has recovered */
    struct env_timer timer;
    struct env_worker *worker; /* NULL until it is needed */
    struct env_job job;
    bool is_working;            /* the worker has the job, and the next two fields */
    uint64_t block_cache_bytes; /* its size, which follows the grant down in steps */
    uint64_t freed_bytes_max;
};

uint64_t node_default_memory_limit(struct env *env)
{
    struct env_process_stats process;
    env_process_stats(env, &process);
    return process.machine_bytes / MIB * MIB;
}

static uint64_t resident_bytes(const struct node_memory *m)
{
    struct env_process_stats process;
    env_process_stats(m->node->env, &process);
    return process.resident_bytes;
}

/* ---- the caps ---- */

/* A cache that has a setting of its own is outside `memory`, and takes its half of that with it. */
static void set_cache_caps(struct memory_state *state, struct node_options *o, uint16_t stores)
{
    struct host_limits *limits = &o->limits, defaults;
    uint64_t *cap = state->cap_bytes;
    bool shares_both = limits->rows_bytes_max == 0 && limits->engine_cache_bytes == 0;
    uint64_t shared_bytes = shares_both ? o->cache_bytes : o->cache_bytes / 2;
    cap[USE_ROWS] = limits->rows_bytes_max != 0 ? limits->rows_bytes_max * stores : shared_bytes;
    cap[USE_BLOCKS] = limits->engine_cache_bytes != 0 ? limits->engine_cache_bytes * stores : shared_bytes;
    cap[USE_COLUMNS] = o->column_cache_bytes;
    state->rows_and_blocks_bytes = shares_both ? shared_bytes : cap[USE_ROWS] + cap[USE_BLOCKS];
    if (limits->engine_cache_bytes == 0) limits->engine_cache_bytes = shared_bytes;
    if (limits->rows_bytes_max != 0) return;
    host_limits_default(&defaults);
    limits->rows_bytes_max = shared_bytes;
    if (limits->rows_dirty_bytes_max == 0) limits->rows_dirty_bytes_max = defaults.rows_dirty_bytes_max;
}

static void set_caps(struct memory_state *state, struct node *n)
{
    struct node_options *o = &n->options;
    uint64_t *cap = state->cap_bytes;
    if (o->memory_limit_bytes == 0) o->memory_limit_bytes = node_default_memory_limit(n->env);
    uint64_t limit = state->limit_bytes = o->memory_limit_bytes;
    if (o->cache_bytes == 0) o->cache_bytes = limit != 0 ? MAX(limit / 4 / MIB, 16) * MIB : UNLIMITED_CACHE_BYTES;
    if (o->column_cache_bytes == 0) o->column_cache_bytes = o->cache_bytes;
    set_cache_caps(state, o, n->identity.stores);
    cap[USE_MEMTABLES] = MIN(MAX(o->cache_bytes / 2, o->limits.flush_bytes), limit != 0 ? limit / 8 : UINT64_MAX);
    cap[USE_OPERATORS] = o->query_memory_bytes != 0 ? o->query_memory_bytes : MAX(o->cache_bytes / 2, 64 * MIB);
    cap[USE_VALUES] = MAX(cap[USE_OPERATORS], VALUE_BYTES_MIN);
    cap[USE_PLANS] = plan_cache_limit(limit);
    cap[USE_SESSIONS] = kept_memory_limit(limit);
    state->shards = n->shard_count;
    fiber_set_deep_stack_limit(limit != 0 ? limit / DEEP_STACKS_PART : SIZE_MAX);
}

/* Never more than one for each store: host_reclaim.c keeps room on the disk for so many. */
static unsigned compaction_threads(uint64_t limit_bytes, uint16_t stores)
{
    return limit_bytes != 0 ? (unsigned)MIN(MAX(limit_bytes / LIMIT_PER_COMPACTION, 2), stores) : stores;
}

/* ---- on each shard ---- */

size_t node_memory_clients_max(const struct shard *s)
{
    return s->node->memory->shards[s->index].refuses_clients ? 0 : shard_places(s).clients;
}

static void tell_shard(struct node_memory *m, uint16_t shard);

static void follow_grants(struct shard *s)
{
    struct node_memory *m = s->node->memory;
    struct shard_memory *own = &m->shards[s->index];
    if (s->port == NULL) return; /* it is closed */
    bool refuses_clients = m->account.pressure == PRESSURE_CRITICAL;
    if (refuses_clients != own->refuses_clients) {
        own->refuses_clients = refuses_clients;
        shard_follow_places(s);
    }
    for (size_t i = 0; i < s->host_count; i++) host_follow_grants(s->hosts[i]);
    budget_shed(budget_share(s->node->budget, s->index));
    if (column_cache_set_limit(s->node->column_cache, m->granted_bytes[USE_COLUMNS])) tell_shard(m, s->index);
}

static void hear_grants(struct shard *s, void *unused)
{
    s->node->memory->shards[s->index].is_told = false;
    follow_grants(s);
    node_leave(s->node);
}

static void tell_shard(struct node_memory *m, uint16_t shard)
{
    if (!atomic_exchange(&m->shards[shard].is_told, true) && node_enter(m->node))
        node_on_shard(m->node, shard, hear_grants, NULL);
}

/* ---- a round ---- */

static void measure(struct node_memory *m)
{
    struct node *n = m->node;
    struct memory_state *state = &m->state;
    uint64_t *used = state->used_bytes;
    used[USE_ROWS] = state->needed_row_bytes = 0;
    for (uint16_t i = 0; i < m->account.stores; i++) {
        used[USE_ROWS] += m->account.row_caches[i].used_bytes;
        state->needed_row_bytes += m->account.row_caches[i].needed_bytes;
    }
    used[USE_COLUMNS] = n->column_cache != NULL ? column_cache_bytes(n->column_cache) : 0;
    used[USE_BLOCKS] = m->account.engines != NULL ? engine_pool_cached_bytes(m->account.engines) : 0;
    used[USE_MEMTABLES] = m->account.memtable_bytes;
    const struct data *data = n->shards[0].data; /* NULL until the shard is made */
    used[USE_PLANS] = data != NULL ? plan_cache_used(data) : 0;
    used[USE_SESSIONS] = data != NULL ? kept_memory_used(data) : 0;
    used[USE_OPERATORS] = query_budget_used(&n->query_budget);
    used[USE_VALUES] = n->query_budget.values.bytes;
    used[USE_CLIENTS] = budget_used(budget_share(n->budget, 0));
    used[USE_RESULTS] = n->results.used;
    used[USE_WRITE_RESULTS] = n->building.used;
    for (size_t use = USE_CLIENTS; use <= USE_WRITE_RESULTS; use++) state->cap_bytes[use] = m->client_cap_bytes;
    state->resident_bytes = resident_bytes(m);
}

/* Where the stores want more than there is, each gets a part in proportion to its recent look-ups. */
static void divide_rows(struct node_memory *m, uint64_t total_bytes, uint64_t now_ns)
{
    uint64_t elapsed_ms = MIN((now_ns - m->planned_ns) / NS_PER_MS, ACTIVITY_FADES_MS);
    for (uint16_t i = 0; i < m->account.stores; i++) {
        const struct row_cache_account *cache = &m->account.row_caches[i];
        struct store_activity *activity = &m->activity[i];
        uint64_t lookups = cache->lookups;
        activity->recent = activity->recent * (ACTIVITY_FADES_MS - elapsed_ms) / ACTIVITY_FADES_MS + lookups -
                           activity->lookups;
        activity->lookups = lookups;
        m->claims[i] = (struct cache_claim){cache->needed_bytes, m->node->options.limits.rows_bytes_max,
                                            .weight = IDLE_WEIGHT + activity->recent};
    }
    memory_divide(total_bytes, m->claims, m->account.stores);
    for (uint16_t i = 0; i < m->account.stores; i++)
        m->account.row_caches[i].granted_bytes = m->claims[i].granted_bytes;
}

static void limit_work(struct node *n, const uint64_t bytes[MEMORY_USES])
{
    n->query_budget.bytes_max = bytes[USE_OPERATORS];
    n->query_budget.values.bytes_max = bytes[USE_VALUES];
    budget_set_limit(n->budget, bytes[USE_CLIENTS]);
    n->results.limit = bytes[USE_RESULTS];
    n->building.limit = bytes[USE_WRITE_RESULTS];
}

static void hand_out(struct node_memory *m, const struct memory_plan *plan)
{
    struct node *n = m->node;
    const uint64_t *granted = plan->granted_bytes;
    uint64_t now_ns = env_now_ns(n->env);
    divide_rows(m, granted[USE_ROWS], now_ns);
    m->planned_ns = now_ns;
    m->account.block_cache_bytes_max = granted[USE_BLOCKS];
    m->account.memtable_bytes_max = granted[USE_MEMTABLES];
    m->account.pressure = plan->pressure;
    m->account.spare_bytes = plan->spare_bytes;
    m->account.pressure_known_until_ns = now_ns + MIN(plan->lasts_ns, UINT64_MAX - now_ns);
    if (m->state.limit_bytes != 0) limit_work(n, granted); /* otherwise the caps stay in force */
    for (size_t use = 0; use < MEMORY_USES; use++) {
        m->used_bytes[use] = m->state.used_bytes[use];
        m->granted_bytes[use] = granted[use];
    }
    m->other_bytes = plan->other_bytes;
}

static void report_exhaustion(struct node_memory *m)
{
    if (m->planned_ns < m->next_event_ns) return;
    m->next_event_ns = m->planned_ns + PRESSURE_EVENT_REST_NS;
    diag(DIAG_WARN, "node.memory_exhausted node=%llu resident=%llu limit=%llu other=%llu",
         (unsigned long long)m->node->identity.node_id, (unsigned long long)m->state.resident_bytes,
         (unsigned long long)m->state.limit_bytes, (unsigned long long)m->other_bytes);
}

static void follow_exhaustion(struct node_memory *m, bool is_exhausted)
{
    if (is_exhausted) m->last_exhausted_ns = m->planned_ns;
    if (is_exhausted && m->exhausted_since_ns == 0) m->exhausted_since_ns = m->planned_ns;
    if (m->planned_ns - m->last_exhausted_ns >= RECOVERED_NS) m->exhausted_since_ns = 0;
    m->stays_exhausted = m->exhausted_since_ns != 0 &&
                         m->last_exhausted_ns - m->exhausted_since_ns >= STAYS_EXHAUSTED_NS;
}

bool node_memory_stays_exhausted(const struct node_memory *m) { return m->stays_exhausted; }

/* A size that evicts nothing is set here, and others by the worker. Returns whether that has any left to set. */
static bool resize_block_cache(struct node_memory *m)
{
    uint64_t granted_bytes = m->granted_bytes[USE_BLOCKS];
    if (m->account.engines == NULL || granted_bytes == m->block_cache_bytes) return false;
    if (granted_bytes < MIN(m->block_cache_bytes, m->state.used_bytes[USE_BLOCKS])) return true;
    m->block_cache_bytes = granted_bytes;
    engine_pool_resize_cache(m->account.engines, granted_bytes);
    return false;
}

static void plan_round(struct node_memory *m)
{
    struct memory_plan plan;
    bool had_pressure = m->account.pressure != PRESSURE_NONE;
    measure(m);
    memory_plan(&m->state, &plan);
    hand_out(m, &plan);
    if (plan.pressure == PRESSURE_CRITICAL) report_exhaustion(m);
    follow_exhaustion(m, plan.pressure == PRESSURE_CRITICAL);
    /* Far from the limit it is soon enough that each store and shard looks at its next tick. */
    uint64_t held_bytes = plan.other_bytes;
    for (size_t use = 0; use < MEMORY_USES; use++) held_bytes += m->state.used_bytes[use];
    bool is_near = m->state.limit_bytes != 0 && held_bytes > m->state.limit_bytes / 2;
    for (uint16_t i = 0; (is_near || had_pressure) && i < m->node->shard_count; i++) tell_shard(m, i);
    uint64_t lasts_ns = resize_block_cache(m) ? MIN(plan.lasts_ns, SHRINKING_ROUND_NS) : plan.lasts_ns;
    if (lasts_ns < NS_PER_S) env_timer_start(&m->timer, lasts_ns);
}

static void release_memory(struct env_job *job)
{
    struct node_memory *m = CONTAINER_OF(job, struct node_memory, job);
    engine_pool_resize_cache(m->account.engines, m->block_cache_bytes);
    if (m->freed_bytes_max != UINT64_MAX) mem_trim(m->freed_bytes_max);
}

static void memory_released(struct env_job *job)
{
    struct node_memory *m = CONTAINER_OF(job, struct node_memory, job);
    m->is_working = false;
    if (!m->node->stopping) plan_round(m);
    node_leave(m->node);
}

static void begin_round(struct node_memory *m)
{
    struct node *n = m->node;
    if (m->is_working || m->timer.due_ns != 0 || n->stopping) return;
    uint64_t granted_bytes = m->granted_bytes[USE_BLOCKS];
    m->freed_bytes_max = memory_freed_bytes_max(m->state.limit_bytes, resident_bytes(m));
    if (m->account.engines == NULL || (m->freed_bytes_max == UINT64_MAX && granted_bytes >= m->block_cache_bytes)) {
        plan_round(m);
        return;
    }
    if (!node_enter(n)) return;
    uint64_t cached_bytes = MIN(m->state.used_bytes[USE_BLOCKS], m->block_cache_bytes);
    m->block_cache_bytes = MAX(granted_bytes, cached_bytes - MIN(cached_bytes, EVICTED_BLOCK_BYTES));
    if (m->worker == NULL) m->worker = env_worker_new(n->env, "memory", 1);
    m->is_working = true;
    m->job = (struct env_job){.run = release_memory, .done = memory_released};
    env_worker_submit(m->worker, n->shards[0].loop, &m->job);
}

static void on_timer(struct env_timer *timer) { begin_round(CONTAINER_OF(timer, struct node_memory, timer)); }

void node_memory_tick(struct shard *s)
{
    if (s->index == 0) begin_round(s->node->memory);
    if (s->port != NULL && s->node->memory->account.pressure != PRESSURE_NONE) plan_cache_shed(s->data);
    follow_grants(s);
}

/* ---- settings and reports ---- */

static void replan(struct shard *s, void *unused)
{
    struct node_memory *m = s->node->memory;
    env_timer_stop(&m->timer);
    begin_round(m);
    node_leave(s->node);
}

/* The client that has set it may depend on it with its next command. A grant that is too high lasts only until shard 0 has planned. */
void node_memory_set_client_cap(struct node_memory *m, uint64_t bytes)
{
    struct node *n = m->node;
    if (atomic_exchange(&m->client_cap_bytes, bytes) == bytes) return;
    budget_set_limit(n->budget, bytes);
    n->results.limit = n->building.limit = bytes;
    if (node_enter(n)) node_on_shard(n, 0, replan, NULL);
}

struct memory_account *node_memory_account(struct node_memory *m) { return &m->account; }

struct cold_budget *node_memory_cold_budget(struct node_memory *m) { return &m->cold; }

void node_memory_report(const struct node_memory *m, struct memory_report *out)
{
    *out = (struct memory_report){.limit_bytes = m->account.limit_bytes,
                                  .other_bytes = m->other_bytes,
                                  .refusals = m->account.refusals,
                                  .pressure = m->account.pressure};
    for (size_t use = 0; use < MEMORY_USES; use++) {
        out->used_bytes[use] = m->used_bytes[use];
        out->granted_bytes[use] = m->granted_bytes[use];
    }
}

/* ---- life ---- */

struct node_memory *node_memory_new(struct node *n, struct env_loop *first_loop)
{
    struct node_memory *m = mem_zalloc(sizeof *m);
    struct memory_plan plan;
    uint16_t stores = m->account.stores = n->identity.stores;
    m->node = n;
    m->account.row_caches = mem_zalloc(stores * sizeof *m->account.row_caches);
    m->activity = mem_zalloc(stores * sizeof *m->activity);
    m->claims = mem_zalloc(stores * sizeof *m->claims);
    m->shards = mem_zalloc(n->shard_count * sizeof *m->shards);
    m->client_cap_bytes = node_client_bytes(&n->options);
    env_timer_init(first_loop, &m->timer, on_timer);
    set_caps(&m->state, n);
    m->account.limit_bytes = m->state.limit_bytes;
    m->cold.bytes_max = m->state.limit_bytes != 0 ? m->state.limit_bytes / COLD_READS_PART : SIZE_MAX;
    m->cold.loads_max = MAX(m->cold.bytes_max / COLD_LOAD_BYTES / n->shard_count, 1);
    m->account.largest_value_bytes = memory_largest_value(m->state.limit_bytes);
    measure(m);
    limit_work(n, m->state.cap_bytes);
    n->share_uses = share_uses_new(&n->query_budget); /* while that has its caps */
    memory_plan(&m->state, &plan);
    hand_out(m, &plan);
    m->block_cache_bytes = plan.granted_bytes[USE_BLOCKS];
    if (!n->env->simulated)
        m->account.engines = engine_pool_new(m->block_cache_bytes, compaction_threads(m->state.limit_bytes, stores));
    return m;
}

void node_memory_stop(struct node_memory *m) { env_timer_stop(&m->timer); }

void node_memory_free(struct node_memory *m)
{
    if (m == NULL) return;
    ASSERT(!m->is_working);
    if (m->worker != NULL) env_worker_free(m->worker);
    engine_pool_free(m->account.engines);
    mem_free(m->account.row_caches);
    mem_free(m->activity);
    mem_free(m->claims);
    mem_free(m->shards);
    mem_free(m);
}

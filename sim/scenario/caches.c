/* caches.c - see caches.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A cached value is *refuted* when an auditor, who asks after it was cached, reads another. Its client must then be told to drop it.
 * A node that is paused can tell nothing, so the deadline counts the PINGs that it has answered, and not time. Each key changes in
 * a short burst, which races with its readers, and then rests for longer than the deadline, so that no later change hides a miss. */
#include "sim/scenario/caches.h"

#include "sim/workload/reply.h"

enum { KEYS = 64, CACHERS = 6, WRITERS = 3, CLIENTS = CACHERS + WRITERS + 1, BURST = 3, PINGS_MAX = 80 };
#define STEP_NS     (100 * NS_PER_MS)
#define BURST_NS    (200 * NS_PER_MS)
#define PATIENCE_NS (15 * NS_PER_S)

static const struct mode {
    const char *setup, *before_key, *after_key;
    unsigned read_replies;
} MODES[CACHERS] = {
    {"CLIENT TRACKING ON\r\nPING", "GET", "", 1},
    {"CLIENT TRACKING ON OPTIN\r\nPING", "CLIENT CACHING YES\r\nMULTI\r\nGET", "\r\nEXEC", 4},
    {"CLIENT TRACKING ON BCAST PREFIX k\r\nPING", "MGET other another", "", 1},
    {"CLIENT TRACKING ON\r\nCONSISTENCY eventual", "GET", "", 1},
    {"CLIENT TRACKING ON NOLOOP\r\nPING", "MGET other another", "", 1},
    {"CLIENT TRACKING ON\r\nPING", "EVAL_RO \"redis.call('GET', 'other') return redis.call('GET', ARGV[1])\" 0", "", 1},
};

struct cached {
    uint64_t since_ns; /* 0: it is not cached */
    uint64_t value;    /* 0: nil */
    bool is_refuted;
    unsigned pings; /* since it was refuted */
};

struct cache_client {
    const struct mode *mode; /* NULL: it does not cache */
    struct env_stream *stream;
    struct env_timer timer;
    struct buf in;
    enum { CONNECTING, PINGING, READING, WRITING } doing;
    unsigned awaited, key, writes_left;
    bool has_failed;
    uint64_t sent_ns, burst;
    struct cached cache[KEYS];
};

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct env_loop *loop;
    struct rng rng;
    struct cache_client clients[CLIENTS];
    uint64_t last_value, compared, invalidated, dropped;
    char finding[200];
} run;

static uint64_t current_burst(void) { return world_now_ns(run.world) / BURST_NS; }
static bool is_auditor(const struct cache_client *c) { return c == &run.clients[CLIENTS - 1]; }

static void send_commands(struct cache_client *c, struct buf *text, unsigned count)
{
    buf_printf(text, "\r\n");
    env_stream_write(c->stream, buf_view(text));
    buf_deinit(text);
    c->awaited = count;
    c->has_failed = false;
    c->sent_ns = world_now_ns(run.world);
    env_timer_start(&c->timer, PATIENCE_NS);
}

static void read_key(struct cache_client *c, unsigned key)
{
    const struct mode *mode = c->mode != NULL ? c->mode : &MODES[0];
    struct buf text = {0};
    c->doing = READING;
    c->key = key;
    buf_printf(&text, "%s k%u%s", mode->before_key, key, mode->after_key);
    send_commands(c, &text, mode->read_replies);
}

static void write_key(struct cache_client *c)
{
    struct buf text = {0};
    unsigned long long value = ++run.last_value;
    c->doing = WRITING;
    c->writes_left--;
    c->key = c->burst % KEYS;
    c->cache[c->key] = (struct cached){0};
    switch (rng_below(&run.rng, 7)) {
    case 0: buf_printf(&text, "DEL k%u", c->key); break;
    case 1: buf_printf(&text, "SET k%u %llu PX 300", c->key, value); break;
    case 2: buf_printf(&text, "MSET k%u %llu x%llu 1", c->key, value, value % 50); break;
    case 3: buf_printf(&text, "EVAL \"redis.call('SET', KEYS[1], ARGV[1])\" 1 k%u %llu", c->key, value); break;
    case 4: buf_printf(&text, "SETNX k%u %llu", c->key, value); break;
    default: buf_printf(&text, "SET k%u %llu", c->key, value); break;
    }
    send_commands(c, &text, 1);
}

/* Sends what there is to do at once. False: there is nothing. */
static bool work(struct cache_client *c)
{
    if (is_auditor(c)) return false;
    if (c->burst != current_burst()) {
        c->burst = current_burst();
        c->writes_left = c->mode != NULL                                               ? rng_chance(&run.rng, 8)
                         : c->burst % WRITERS == (uint64_t)(c - run.clients) % WRITERS ? BURST
                                                                                       : 0;
    }
    if (c->writes_left != 0) {
        write_key(c);
        return true;
    }
    for (unsigned i = 0; c->mode != NULL && i < KEYS / 8; i++) {
        unsigned key = (unsigned)((c->burst + KEYS - 3 + i) % KEYS);
        if (c->cache[key].since_ns != 0) continue;
        read_key(c, key);
        return true;
    }
    return false;
}

/* ---- the checker ---- */

static void audit(const struct cache_client *auditor, uint64_t value)
{
    for (struct cache_client *c = run.clients; c < run.clients + CACHERS; c++) {
        struct cached *cached = &c->cache[auditor->key];
        if (cached->since_ns == 0 || cached->since_ns >= auditor->sent_ns) continue;
        cached->is_refuted = cached->is_refuted || cached->value != value;
        run.compared++;
    }
}

static void count_ping(struct cache_client *c)
{
    for (unsigned key = 0; key < KEYS; key++)
        if (c->cache[key].is_refuted && ++c->cache[key].pings > PINGS_MAX && run.finding[0] == 0)
            snprintf(run.finding, sizeof run.finding, "a stale value stays cached: client %d, k%u, since %llu ms",
                     (int)(c - run.clients), key, (unsigned long long)(c->cache[key].since_ns / NS_PER_MS));
}

/* ---- connections ---- */

static void disconnect(struct cache_client *c)
{
    env_stream_close(c->stream);
    c->stream = NULL;
    c->awaited = 0;
    buf_deinit(&c->in);
    memset(c->cache, 0, sizeof c->cache);
    env_timer_start(&c->timer, STEP_NS);
}

static void take_invalidation(struct cache_client *c, const struct token *tokens, size_t count)
{
    uint64_t key;
    if (tokens[2].type == '_') {
        memset(c->cache, 0, sizeof c->cache);
        run.dropped++;
    }
    for (const struct token *t = tokens + 3; t < tokens + count; t++) {
        if (t->text.p[0] != 'k' || !bytes_to_u64(bytes_of(t->text.p + 1, t->text.n - 1), &key)) continue;
        c->cache[key] = (struct cached){0};
        run.invalidated++;
    }
}

static void take_reply(struct cache_client *c, const struct token *last)
{
    uint64_t value = 0;
    ASSERT(c->awaited != 0);
    c->has_failed = c->has_failed || last->type == '-';
    if (--c->awaited != 0) return;
    env_timer_start(&c->timer, is_auditor(c) ? STEP_NS / 4 : STEP_NS);
    if (c->has_failed && c->doing == CONNECTING) disconnect(c);
    if (c->doing == PINGING) count_ping(c);
    if (c->has_failed || c->doing != READING) return;
    bool is_value = last->type == '_' || bytes_to_u64(last->text, &value);
    ASSERT(is_value);
    if (is_auditor(c)) audit(c, value);
    else c->cache[c->key] = (struct cached){world_now_ns(run.world), value};
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    static struct token tokens[4096];
    struct cache_client *c = ctx;
    size_t count, used;
    buf_put_bytes(&c->in, data);
    while ((count = reply_parse(buf_view(&c->in), tokens, ARRAY_COUNT(tokens), &used)) != 0) {
        if (tokens[0].type == '>') take_invalidation(c, tokens, count);
        else take_reply(c, &tokens[count - 1]);
        if (c->stream == NULL) return;
        buf_consume(&c->in, used);
    }
    if (c->awaited == 0 && !c->has_failed) work(c);
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text) { disconnect(ctx); }

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    struct cache_client *c = ctx;
    struct buf text = {0};
    if (st != ST_OK) {
        disconnect(c);
        return;
    }
    c->doing = CONNECTING;
    buf_printf(&text, "HELLO 3\r\n%s", c->mode != NULL ? c->mode->setup : "PING\r\nPING");
    send_commands(c, &text, 3);
}

static void step(struct env_timer *timer)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    struct cache_client *c = CONTAINER_OF(timer, struct cache_client, timer);
    struct buf text = {0};
    if (c->stream == NULL) {
        uint64_t node = rng_below(&run.rng, *sim_cluster_address_count(run.cluster));
        c->stream = env_connect(run.loop, sim_cluster_addresses(run.cluster)[node], &events, c, on_connected);
    } else if (c->awaited != 0) {
        disconnect(c);
    } else if (is_auditor(c)) {
        read_key(c, (unsigned)((current_burst() + KEYS - rng_below(&run.rng, KEYS / 8)) % KEYS));
    } else {
        c->doing = PINGING;
        buf_printf(&text, "PING");
        send_commands(c, &text, 1);
    }
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    run.loop = loops[0];
    for (size_t i = 0; i < CLIENTS; i++) {
        run.clients[i].mode = i < CACHERS ? &MODES[i] : NULL;
        env_timer_init(run.loop, &run.clients[i].timer, step);
        env_timer_start(&run.clients[i].timer, 0);
    }
}

struct scenario_result caches_under_faults(struct world *world, uint64_t seconds)
{
    uint64_t seed = world_seed(world);
    uint32_t reshapes = 1u << FAULT_SPLIT | 1u << FAULT_MERGE | 1u << FAULT_REPARTITION | 1u << FAULT_SLOW_LINK;
    struct sim_cluster_options options = {.nodes = seed % 5 == 0 ? 5 : 3,
                                          .shards = 1 + seed % 2,
                                          .partitions = 2,
                                          .fault_every_ns = 3 * NS_PER_S,
                                          .faults = seed % 3 == 0 ? reshapes : UINT32_MAX >> (32 - FAULT_COUNT),
                                          .ordered_pipelines = true};
    memset(&run, 0, sizeof run);
    run.world = world;
    run.cluster = sim_cluster_new(world, &options);
    rng_init(&run.rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    sim_cluster_disturb(run.cluster, true);
    world_run(world, seconds * NS_PER_S);
    sim_cluster_heal(run.cluster);
    world_run(world, 20 * NS_PER_S);
    printf("seed %d: %d values compared, %d invalidated, %d caches dropped. %s\n", (int)seed, (int)run.compared,
           (int)run.invalidated, (int)run.dropped, run.finding);
    return scenario_end(run.cluster, run.finding, run.compared);
}

/* watch.c - runs the detector over the mesh.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The detector uses the mesh's TCP connections, to avoid a second port and a second way to identify peers. Idle
 * connections close after 30 seconds, so in a large cluster most pings open one. A cut link between two nodes that
 * share no partition is found only when their turn comes. */
#include "cluster/watch/watch.h"

#include "base/diag.h"
#include "base/mem.h"

#define PERIOD_NS (500 * NS_PER_MS)

struct watch {
    struct watch_options options;
    struct env *env;
    struct swim *swim;
    struct env_timer timer;
    struct watch_news news;
    bool stopped;
};

enum { NEWS_BYTES = 24 };

/* True: something of it is newer. */
static bool learn(struct watch *w, const struct watch_news *n)
{
    struct watch_news *known = &w->news;
    bool leaders = n->run > known->run || (n->run == known->run && n->at > known->at);
    bool newer = leaders || n->epoch > known->epoch;
    known->epoch = MAX(known->epoch, n->epoch);
    if (leaders) {
        known->run = n->run;
        known->at = n->at;
    }
    return newer;
}

void watch_tell(struct watch *w, const struct watch_news *news) { learn(w, news); }
struct watch_news watch_known(const struct watch *w) { return w->news; }

static void send(void *ctx, uint64_t node_id, struct bytes message)
{
    struct watch *w = ctx;
    uint8_t head[NEWS_BYTES];
    put_u64(head, w->news.epoch);
    put_u64(head + 8, w->news.run);
    put_u64(head + 16, w->news.at);
    /* Not sent is as good as lost. */
    mesh_send2(w->options.mesh, node_id, MESH_NODE, MESH_URGENT, MESH_SWIM, bytes_of(head, sizeof head), message);
}

static void changed(void *ctx, uint64_t node_id, const struct swim_health *now)
{
    struct watch *w = ctx;
    char why[160];
    swim_reason(now, why, sizeof why);
    diag(now->state == SWIM_UP ? DIAG_INFO : DIAG_WARN, "node.health node=%llu of=%llu state=%s why=\"%s\"",
         (unsigned long long)w->options.node_id, (unsigned long long)node_id, swim_state_name(now->state), why);
    w->options.changed(w->options.ctx, node_id, now);
}

/* After each call of the detector: something may be due earlier than before. */
static void arm(struct watch *w)
{
    uint64_t next = swim_next_ns(w->swim), now = env_now_ns(w->env);
    if (next == SWIM_NEVER) env_timer_stop(&w->timer);
    else env_timer_start(&w->timer, next > now ? next - now : 0);
}

static void on_timer(struct env_timer *timer)
{
    struct watch *w = CONTAINER_OF(timer, struct watch, timer);
    swim_tick(w->swim, env_now_ns(w->env), env_wall_ms(w->env));
    arm(w);
}

void watch_members(struct watch *w, const uint64_t *node_ids, size_t count)
{
    if (w->stopped) return;
    swim_members(w->swim, env_now_ns(w->env), node_ids, count);
    arm(w);
}

void watch_deliver(struct watch *w, const struct mesh_frame *f)
{
    struct reader r = reader_of(f->body);
    struct watch_news news = {.epoch = reader_u64(&r)};
    news.run = reader_u64(&r);
    news.at = reader_u64(&r);
    struct bytes message = reader_bytes(&r, reader_left(&r));
    if (w->stopped) return;
    if (swim_step(w->swim, env_now_ns(w->env), env_wall_ms(w->env), f->from_node, message)) {
        if (learn(w, &news)) w->options.heard(w->options.ctx, &w->news);
    } else {
        diag(DIAG_WARN, "node.bad_message node=%llu from=%llu bytes=%zu", (unsigned long long)w->options.node_id,
             (unsigned long long)f->from_node, f->body.n);
    }
    arm(w);
}

void watch_doubt(struct watch *w, uint64_t node_id)
{
    if (w->stopped) return;
    swim_doubt(w->swim, env_now_ns(w->env), env_wall_ms(w->env), node_id);
    arm(w);
}

void watch_disk_stalls(struct watch *w, bool stalls)
{
    if (!w->stopped) swim_disk_stalls(w->swim, env_now_ns(w->env), stalls);
}

bool watch_health(const struct watch *w, uint64_t node_id, struct swim_health *out)
{
    return swim_health(w->swim, env_now_ns(w->env), node_id, out);
}

struct watch *watch_new(const struct watch_options *options)
{
    struct watch *w = mem_zalloc(sizeof *w);
    w->options = *options;
    w->env = env_loop_env(options->loop);
    struct swim_options swim = {.self = options->node_id,
                                .incarnation = options->boot << 32 | 1,
                                .period_ns = PERIOD_NS,
                                .seed = env_random_u64(w->env),
                                .send = send,
                                .changed = changed,
                                .ctx = w};
    w->swim = swim_new(&swim, env_now_ns(w->env));
    env_timer_init(options->loop, &w->timer, on_timer);
    return w;
}

void watch_stop(struct watch *w)
{
    w->stopped = true;
    env_timer_stop(&w->timer);
}

void watch_free(struct watch *w)
{
    if (w == NULL) return;
    swim_free(w->swim);
    mem_free(w);
}

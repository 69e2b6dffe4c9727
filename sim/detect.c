/* detect.c - how soon a fault is known, and how often a healthy node is taken for faulty.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/detect.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "cluster/watch/watch.h"
#include "replica/host/host.h"
#include "sim/world/net.h"
#include "sim/world/world.h"

enum { PORT = 7000, CLOCK_MS = 3000, TRAFFIC_S = 60 };
#define SLOW_NS      (400 * NS_PER_MS) /* about so long it has no processor; then half as long it has */
#define FOUND_MAX_NS (120 * NS_PER_S)  /* a fault that is not known by then is not found */
#define PAUSE_MAX_NS (1500 * NS_PER_MS)

struct server {
    struct detect *detect;
    struct sim_node *machine;
    struct mesh *mesh;
    struct watch *watch;
    struct env_listener *listener;
    uint64_t id, boot;
    char address[24];
};

struct detect {
    struct world *world;
    struct server *servers; /* [1 … nodes] */
    uint64_t *ids;
    unsigned nodes;
    struct server *observer, *victim, *other; /* victim NULL: nobody is at fault */
    enum detect_fault fault;
    uint64_t known_ns, down_ns; /* 0: not yet */
    uint64_t messages;
    bool slow;
    struct detect_report *report;
};

const char *detect_fault_name(enum detect_fault f)
{
    static const char *const names[DETECT_FAULTS] = {
        "power lost",
        "process killed",
        "cut off",
        "cut off one way: not heard",
        "cut off one way: hears nobody",
        "one link cut one way",
        "slow: a third of the processor",
        "disk stalls",
        "clock 3 s ahead",
    };
    return names[f];
}

/* ---- a machine ---- */

static void deliver(void *ctx, const struct mesh_frame *f)
{
    struct server *s = ctx;
    s->detect->messages++;
    watch_deliver(s->watch, f);
}

static void on_accept(void *ctx, struct env_stream *stream)
{
    mesh_accept(((struct server *)ctx)->mesh, stream, (struct bytes){0});
}

/* Does it say what is wrong? */
static bool tells(enum detect_fault f, const struct swim_health *h)
{
    switch (f) {
    case DETECT_CUT_LINK: return h->troubles & SWIM_CUT;
    case DETECT_SLOW: return h->troubles & SWIM_LOOP;
    case DETECT_DISK: return h->troubles & SWIM_DISK;
    case DETECT_CLOCK: return h->troubles & SWIM_CLOCK;
    default: return h->state >= SWIM_SUSPECT;
    }
}

static void on_changed(void *ctx, uint64_t id, const struct swim_health *h)
{
    struct server *s = ctx;
    struct detect *d = s->detect;
    if (s != d->observer || id == s->id) return;
    if (d->victim == NULL) {
        d->report->suspected += h->state == SWIM_SUSPECT;
        d->report->downs += h->state == SWIM_DOWN;
    } else if (id != d->victim->id) {
        d->report->faults[d->fault].others_suspected += h->state == SWIM_SUSPECT;
        d->report->faults[d->fault].others_down += h->state == SWIM_DOWN;
    } else {
        if (d->known_ns == 0 && tells(d->fault, h)) d->known_ns = world_now_ns(d->world);
        if (d->down_ns == 0 && h->state == SWIM_DOWN) d->down_ns = world_now_ns(d->world);
    }
}

static void on_heard(void *ctx, const struct watch_news *newest) {}

static void start(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct server *s = ctx;
    struct detect *d = s->detect;
    struct error err = {0};
    struct mesh_options mesh = {.loop = loops[0],
                                .node_id = s->id,
                                .cluster_id = {1},
                                .semantics_oldest = 1,
                                .semantics_newest = 1,
                                .shard_count = 1,
                                .queue_bytes_max = {1 << 20, 1 << 20},
                                .frame_bytes_max = 1 << 16,
                                .peers_max = d->nodes,
                                .deliver = deliver,
                                .ctx = s};
    s->mesh = mesh_new(&mesh);
    struct watch_options watch = {.loop = loops[0],
                                  .mesh = s->mesh,
                                  .node_id = s->id,
                                  .boot = ++s->boot,
                                  .changed = on_changed,
                                  .heard = on_heard,
                                  .ctx = s};
    s->watch = watch_new(&watch);
    enum status st = env_listen(loops[0], s->address, on_accept, s, &s->listener, &err);
    ASSERT(st == ST_OK);
    for (unsigned i = 1; i <= d->nodes; i++)
        if (i != s->id) mesh_set_peer(s->mesh, i, d->servers[i].address);
    watch_members(s->watch, d->ids, d->nodes);
}

/* ---- faults ---- */

static void disk_stalls(void *ctx) { watch_disk_stalls(((struct server *)ctx)->watch, true); }
static void disk_works(void *ctx) { watch_disk_stalls(((struct server *)ctx)->watch, false); }

/* As a store does, once a sync takes too long. */
static void notice_stall(void *ctx)
{
    struct detect *d = ctx;
    if (d->victim != NULL) world_call(world_loop(d->victim->machine, 0), disk_stalls, d->victim);
}

static void take_processor(void *ctx)
{
    struct detect *d = ctx;
    if (!d->slow) return;
    uint64_t taken = rng_between(world_rng(d->world), SLOW_NS / 2, SLOW_NS * 3 / 2);
    world_stall(world_loop(d->victim->machine, 0), taken);
    world_at(d->world, world_now_ns(d->world) + taken * 3 / 2, take_processor, d);
}

static void cut_all(struct detect *d, bool out, bool in)
{
    for (unsigned i = 1; i <= d->nodes; i++) {
        struct sim_node *m = d->servers[i].machine;
        if (m == d->victim->machine) continue;
        if (out) net_cut(d->victim->machine, m);
        if (in) net_cut(m, d->victim->machine);
    }
}

static void begin(struct detect *d)
{
    struct host_limits limits;
    struct sim_node *m = d->victim->machine;
    switch (d->fault) {
    case DETECT_POWER: world_crash(m, SIM_POWER_LOSS); break;
    case DETECT_KILL: world_crash(m, SIM_KILL); break;
    case DETECT_CUT: cut_all(d, true, true); break;
    case DETECT_CUT_OUT: cut_all(d, true, false); break;
    case DETECT_CUT_IN: cut_all(d, false, true); break;
    case DETECT_CUT_LINK: net_cut(m, d->other->machine); break;
    case DETECT_SLOW:
        d->slow = true;
        take_processor(d);
        break;
    case DETECT_DISK:
        host_limits_default(&limits);
        world_at(d->world, world_now_ns(d->world) + limits.stall_ns, notice_stall, d);
        break;
    case DETECT_CLOCK: world_clock_jump(m, CLOCK_MS); break;
    case DETECT_FAULTS: break;
    }
}

static void end(struct detect *d)
{
    struct server *v = d->victim;
    d->slow = false;
    net_heal_all(d->world);
    if (d->fault == DETECT_CLOCK) world_clock_jump(v->machine, -CLOCK_MS);
    if (d->fault == DETECT_DISK) world_call(world_loop(v->machine, 0), disk_works, v);
    if (!world_running(v->machine)) world_start(v->machine, 1, start, v);
}

static struct server *any_but(struct detect *d, const struct server *a, const struct server *b)
{
    struct server *s;
    do s = &d->servers[rng_between(world_rng(d->world), 1, d->nodes)];
    while (s == a || s == b);
    return s;
}

static bool all_well(struct detect *d)
{
    struct swim_health h;
    bool ok = true;
    world_enter(d->observer->machine);
    for (unsigned i = 1; i <= d->nodes && ok; i++)
        ok = watch_health(d->observer->watch, i, &h) && h.state == SWIM_UP && h.troubles == 0;
    world_leave(d->world);
    return ok;
}

/* One fault, until it is known and over. */
static void try_fault(struct detect *d, enum detect_fault f)
{
    struct world *w = d->world;
    uint64_t began = world_now_ns(w);
    bool ends_down = f < DETECT_CUT_LINK;
    d->observer = any_but(d, NULL, NULL);
    d->victim = any_but(d, d->observer, NULL);
    d->other = any_but(d, d->observer, d->victim);
    d->fault = f;
    d->known_ns = d->down_ns = 0;
    begin(d);
    while ((ends_down ? d->down_ns : d->known_ns) == 0 && world_now_ns(w) < began + FOUND_MAX_NS)
        world_run(w, 100 * NS_PER_MS);
    struct detect_times *known = &d->report->faults[f].known, *down = &d->report->faults[f].down;
    if (d->known_ns != 0) known->ns[known->count++] = d->known_ns - began;
    if (d->down_ns != 0) down->ns[down->count++] = d->down_ns - began;
    end(d);
    for (uint64_t until = world_now_ns(w) + FOUND_MAX_NS; !all_well(d) && world_now_ns(w) < until;)
        world_run(w, 100 * NS_PER_MS);
    d->report->recovered += all_well(d);
    world_run(w, rng_between(world_rng(w), 5 * NS_PER_S, 10 * NS_PER_S));
}

/* ---- without faults ---- */

static void pause_one(void *ctx)
{
    struct detect *d = ctx;
    struct rng *rng = world_rng(d->world);
    if (d->victim != NULL) return;
    world_pause(d->servers[rng_between(rng, 1, d->nodes)].machine, rng_below(rng, PAUSE_MAX_NS));
    /* Each node about once in five minutes. */
    world_at(d->world, world_now_ns(d->world) + rng_below(rng, 600 * NS_PER_S / d->nodes), pause_one, d);
}

/* For so long, after as long. */
static void measure_traffic(struct detect *d, uint64_t seconds)
{
    world_run(d->world, seconds * NS_PER_S);
    uint64_t bytes = world_counters(d->world)->bytes_sent, messages = d->messages;
    world_run(d->world, seconds * NS_PER_S);
    d->report->bytes += (double)(world_counters(d->world)->bytes_sent - bytes) / (double)seconds / d->nodes;
    d->report->messages += (double)(d->messages - messages) / (double)seconds / d->nodes;
}

static void count_false_alarms(struct detect *d, uint64_t seconds)
{
    struct sim_net_options *net = net_options(d->world);
    d->observer = &d->servers[1];
    d->report->node_hours += (double)(seconds * d->nodes) / 3600;
    net->loss_one_in = 100;
    pause_one(d);
    world_run(d->world, seconds * NS_PER_S);
    net->loss_one_in = 0;
}

static void detect_init(struct detect *d, uint64_t seed, unsigned nodes, struct detect_report *report)
{
    *d = (struct detect){.world = world_new(seed), .nodes = nodes, .report = report};
    report->nodes = nodes;
    report->seeds++;
    d->servers = mem_zalloc((nodes + 1) * sizeof *d->servers);
    d->ids = mem_alloc(nodes * sizeof *d->ids);
    for (unsigned i = 1; i <= nodes; i++) {
        char host[16];
        snprintf(host, sizeof host, "n%u", i);
        d->ids[i - 1] = i;
        d->servers[i] = (struct server){.detect = d, .id = i, .machine = world_node_new(d->world, host)};
        snprintf(d->servers[i].address, sizeof d->servers[i].address, "%s:%u", host, PORT);
    }
    for (unsigned i = 1; i <= nodes; i++) world_start(d->servers[i].machine, 1, start, &d->servers[i]);
}

static void detect_deinit(struct detect *d)
{
    mem_free(d->servers);
    mem_free(d->ids);
    world_free(d->world);
}

void detect_run(uint64_t seed, unsigned nodes, unsigned trials, uint64_t calm_s, struct detect_report *out)
{
    struct detect d;
    ASSERT(nodes >= 3 && out->trials + trials <= DETECT_TRIALS_MAX);
    out->trials += trials;
    detect_init(&d, seed, nodes, out);
    measure_traffic(&d, TRAFFIC_S);
    count_false_alarms(&d, calm_s);
    for (enum detect_fault f = 0; f < DETECT_FAULTS; f++)
        for (unsigned i = 0; i < trials; i++) try_fault(&d, f);
    detect_deinit(&d);
}

void detect_traffic(uint64_t seed, unsigned nodes, uint64_t seconds, struct detect_report *out)
{
    struct detect d;
    detect_init(&d, seed, nodes, out);
    measure_traffic(&d, seconds);
    detect_deinit(&d);
}

/* ---- the table ---- */

static int by_time(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static void print_times(struct detect_times *t, unsigned trials, FILE *out)
{
    size_t half = t->count / 2;
    qsort(t->ns, t->count, sizeof t->ns[0], by_time);
    if (t->count == 0) fprintf(out, " | not found");
    else fprintf(out, " | %.1f s, %.1f s", (double)t->ns[half] / NS_PER_S, (double)t->ns[t->count - 1] / NS_PER_S);
    if (t->count != 0 && t->count != trials) fprintf(out, " (%u of %u)", t->count, trials);
}

static void print_figure(const char *what, const struct detect_report *r, unsigned count,
                         double (*figure)(const struct detect_report *r), FILE *out)
{
    fprintf(out, "| %s", what);
    for (unsigned i = 0; i < count; i++) fprintf(out, " | %.*f", figure(&r[i]) < 10 ? 2 : 0, figure(&r[i]));
    fprintf(out, " |\n");
}

static double suspected(const struct detect_report *r) { return (double)r->suspected / r->node_hours; }
static double downs(const struct detect_report *r) { return (double)r->downs / r->node_hours; }
static double node_hours(const struct detect_report *r) { return r->node_hours; }
static double bytes(const struct detect_report *r) { return r->bytes / r->seeds; }
static double messages(const struct detect_report *r) { return r->messages / r->seeds; }

static void print_head(const char *what, const struct detect_report *r, unsigned count, FILE *out)
{
    fprintf(out, "\n| %s", what);
    for (unsigned i = 0; i < count; i++) fprintf(out, " | %u nodes", r[i].nodes);
    fprintf(out, " |\n| ---");
    for (unsigned i = 0; i < count; i++) fprintf(out, " | ---");
    fprintf(out, " |\n");
}

void detect_print(struct detect_report *r, unsigned count, FILE *out)
{
    static const char *const as[DETECT_FAULTS] = {[DETECT_CUT_LINK] = "cut off from",
                                                  [DETECT_SLOW] = "slow",
                                                  [DETECT_DISK] = "slow",
                                                  [DETECT_CLOCK] = "clock off"};
    fprintf(out, "| fault | known as");
    for (unsigned i = 0; i < count; i++) fprintf(out, " | %u nodes", r[i].nodes);
    fprintf(out, " |\n| --- | ---");
    for (unsigned i = 0; i < count; i++) fprintf(out, " | ---");
    fprintf(out, " |\n");
    for (enum detect_fault f = 0; f < DETECT_FAULTS; f++) {
        fprintf(out, "| %s | %s", detect_fault_name(f), as[f] != NULL ? as[f] : "suspect");
        for (unsigned i = 0; i < count; i++) print_times(&r[i].faults[f].known, r[i].trials, out);
        fprintf(out, " |\n");
        if (as[f] != NULL) continue;
        fprintf(out, "| | down");
        for (unsigned i = 0; i < count; i++) print_times(&r[i].faults[f].down, r[i].trials, out);
        fprintf(out, " |\n");
    }
    print_head("false positives: healthy nodes called suspect, down", r, count, out);
    for (enum detect_fault f = 0; f < DETECT_FAULTS; f++) {
        fprintf(out, "| %s", detect_fault_name(f));
        for (unsigned i = 0; i < count; i++)
            fprintf(out, " | %" PRIu64 ", %" PRIu64, r[i].faults[f].others_suspected, r[i].faults[f].others_down);
        fprintf(out, " |\n");
    }
    print_head("without a fault", r, count, out);
    print_figure("node-hours, with losses and pauses", r, count, node_hours, out);
    print_figure("called suspect, per node-hour", r, count, suspected, out);
    print_figure("called down, per node-hour", r, count, downs, out);
    print_figure("bytes a node sends in a second", r, count, bytes, out);
    print_figure("messages a node gets in a second", r, count, messages, out);
}

static void print_ceiling(uint64_t seed)
{
    static const unsigned nodes[] = {100, 300, 600, 1000};
    static struct detect_report r[ARRAY_COUNT(nodes)];
    for (size_t i = 0; i < ARRAY_COUNT(nodes); i++) detect_traffic(seed, nodes[i], TRAFFIC_S, &r[i]);
    print_head("at rest, one seed", r, ARRAY_COUNT(r), stdout);
    print_figure("bytes a node sends in a second", r, ARRAY_COUNT(r), bytes, stdout);
    print_figure("messages a node gets in a second", r, ARRAY_COUNT(r), messages, stdout);
}

int detect_main(uint64_t seed, unsigned seeds)
{
    static const struct {
        unsigned nodes, trials;
        uint64_t calm_s;
    } runs[] = {{3, 4, 3600}, {30, 4, 360}, {300, 2, 60}};
    static struct detect_report reports[ARRAY_COUNT(runs)];
    bool ok = true;
    for (size_t i = 0; i < ARRAY_COUNT(runs); i++) {
        struct detect_report *r = &reports[i];
        for (unsigned k = 0; k < seeds; k++) detect_run(seed + k, runs[i].nodes, runs[i].trials, runs[i].calm_s, r);
        /* A link that is cut is noticed once the two have each other's turn: in a large cluster that takes longer. */
        for (enum detect_fault f = 0; f < DETECT_FAULTS; f++)
            ok = ok && r->faults[f].others_down == 0 && (f == DETECT_CUT_LINK || r->faults[f].known.count == r->trials);
        ok = ok && r->downs == 0 && r->recovered == (uint64_t)DETECT_FAULTS * r->trials;
    }
    detect_print(reports, ARRAY_COUNT(runs), stdout);
    printf("\nMedian and worst of the trials: %u, %u and %u of each fault, in clusters of %u seeds.\n",
           reports[0].trials, reports[1].trials, reports[2].trials, seeds);
    print_ceiling(seed);
    if (!ok)
        printf(
            "VIOLATION: a fault was not found, a healthy node was called down, or one that recovered was not called up again\n");
    return ok ? 0 : 1;
}

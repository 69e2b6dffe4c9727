/* sweeper.c - see sweeper.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/sweeper.h"

#include "base/mem.h"
#include "data/access/project.h"
#include "data/bulk/transfer.h"
#include "data/clock.h"
#include "data/data_internal.h"
#include "model/catalog/catalog_space.h"
#include "router/gate/gate.h"
#include "store/disk_space.h"

#define PRESSED_PERIOD_NS  (2 * NS_PER_S)
#define TURN_OF_PROJECT_NS (300 * NS_PER_MS)
#define STRETCHED_MAX_NS   (60 * NS_PER_S) /* as the period of MongoDB's TTL monitor */

enum { BATCHES_PER_PASS = 50 }; /* of one range; then the others have their turn */

struct sweeper {
    struct data *data;
    struct sweep_source source;
};

struct leadership {
    uint64_t self;
    size_t spans;
    bool leads_first, leads_any;
};

static void note_span(void *ctx, struct data_range span, uint64_t leader_node)
{
    struct leadership *leadership = ctx;
    bool leads = leader_node != 0 && leader_node == leadership->self;
    if (leadership->spans++ == 0) leadership->leads_first = leads;
    leadership->leads_any |= leads;
}

/* Of the partitions from this key on. */
static struct leadership find_leadership(struct data *d, uint32_t table, struct bytes first_key)
{
    struct leadership leadership = {.self = gate_self(data_gate(d))};
    data_spans(d, table, (struct data_range){.lo = first_key}, note_span, &leadership);
    return leadership;
}

/* A restore brings rows before their index entries, so deleting a row then would leave entries without one. */
bool sweeper_may_run(struct data *d)
{
    const struct clock_guard *clock = gate_clock(data_gate(d));
    const struct project *project = access_project(d->access);
    if (project != NULL && project->state != PROJECT_OPEN) return false;
    return !data_stopping(d) && !clock->starting && !clock->fenced && !data_is_being_restored(d);
}

uint64_t sweeper_period_ns(struct data *d, uint64_t period_ns)
{
    if (d->project == PROJECT_DEFAULT) return period_ns;
    uint64_t stretched_ns = MIN(d->shard->projects.count * TURN_OF_PROJECT_NS, STRETCHED_MAX_NS);
    /* After a restart all projects begin at once. */
    return stretched_ns > period_ns ? rng_between(&d->shard->rng, MAX(period_ns, stretched_ns / 4 * 3), stretched_ns)
                                    : period_ns;
}

bool sweep_range(struct sweep *sweep, struct bytes first_key, bool (*batch)(void *ctx, uint64_t now_ms), void *ctx)
{
    struct data *d = data_of(sweep->session);
    ASSERT(!txn_active(sweep->session));
    for (int i = 0; i < BATCHES_PER_PASS; i++) {
        if (!sweeper_may_run(d) || !find_leadership(d, sweep->table, first_key).leads_first) return false;
        if (!batch(ctx, data_wall_ms(d))) return false;
    }
    sweep->is_behind = true;
    return true;
}

static enum status await_pass(const struct sweep *sweep, const struct sweep_source *source, struct error *err)
{
    struct data *d = data_of(sweep->session);
    uint64_t left_ns = sweep->is_behind ? NS_PER_MS : sweeper_period_ns(d, source->period_ns);
    enum status st;
    do {
        uint64_t step_ns = source->erases ? MIN(left_ns, PRESSED_PERIOD_NS) : left_ns;
        st = data_sleep(sweep->session, step_ns, err);
        left_ns -= step_ns;
    } while (st == ST_OK && left_ns != 0 && !disk_is_pressed(d->shard->options.disk, env_now_ns(d->env)) &&
             !(data_restricted(d) & RESTRICTED_HISTORY));
    return st;
}

static void run(void *ctx)
{
    struct sweeper *sweeper = ctx;
    const struct sweep_source *source = &sweeper->source;
    struct data *d = sweeper->data;
    struct sweep sweep = {.session = data_session_open(d, PRINCIPAL_NODE)};
    struct error err;
    data_set_frees_space(sweep.session, true);
    while (await_pass(&sweep, source, &err) == ST_OK) {
        sweep.is_behind = false;
        if (sweeper_may_run(d) && source->find_table(d, &sweep.table) &&
            find_leadership(d, sweep.table, BYTES_LIT("")).leads_any)
            source->pass(&sweep, source->ctx);
    }
    data_session_close(sweep.session);
    mem_free(sweeper);
}

void sweeper_start(struct data *d, struct sweep_source source)
{
    ASSERT(source.period_ns != 0);
    data_spawn(d, run, mem_copy(&(struct sweeper){d, source}, sizeof(struct sweeper)));
}

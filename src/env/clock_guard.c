/* clock_guard.c - see clock_guard.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/clock_guard.h"

#include "base/mutation.h"

static void trust(struct clock_guard *g, uint64_t wall_ms, uint64_t now_ns)
{
    g->wall_ms = wall_ms;
    g->at_ns = now_ns;
    g->trust_ns = 0;
}

void clock_guard_init(struct clock_guard *g, struct env *env, uint64_t probation_ns)
{
    *g = (struct clock_guard){.env = env, .probation_ns = probation_ns};
    trust(g, env_wall_ms(env), env_now_ns(env));
}

static uint64_t holdover_ms(const struct clock_guard *g, uint64_t now_ns)
{
    return g->wall_ms + (now_ns - g->at_ns) / NS_PER_MS;
}

static uint64_t guarded_ms(struct clock_guard *g, uint64_t wall_ms)
{
    if (wall_ms == g->wall_ms && g->trust_ns == 0) return wall_ms; /* the usual case under load */
    uint64_t now_ns = env_now_ns(g->env), held_ms = holdover_ms(g, now_ns);
    bool forward = wall_ms > held_ms + CLOCK_BOUND_MS, back = held_ms > wall_ms + CLOCK_BOUND_MS;
    if ((forward || back) && !MUTATION("clock_step_trusted")) {
        if (g->trust_ns == 0) g->trust_ns = now_ns + (g->starting ? 0 : g->probation_ns);
        bool unsupported = g->has_peers && g->probation_ns != 0 && !MUTATION("lone_clock_trusted") &&
                           (forward || !MUTATION("lone_step_back_trusted"));
        if (g->fenced || now_ns < g->trust_ns || unsupported) return held_ms;
    }
    trust(g, wall_ms, now_ns);
    g->starting = false;
    return wall_ms;
}

uint64_t clock_guard_wall_ms(struct clock_guard *g) { return guarded_ms(g, env_wall_ms(g->env)); }

uint64_t clock_guard_wall_us(struct clock_guard *g)
{
    uint64_t wall_us = env_wall_us(g->env);
    if (guarded_ms(g, wall_us / 1000) == wall_us / 1000) return wall_us;
    return g->wall_ms * 1000 + (env_now_ns(g->env) - g->at_ns) / NS_PER_US; /* holdover */
}

void clock_guard_start_in_doubt(struct clock_guard *g)
{
    trust(g, 0, env_now_ns(g->env));
    g->starting = g->has_peers = true;
}

void clock_guard_resume(struct clock_guard *g, uint64_t disk_ms)
{
    uint64_t now_ns = env_now_ns(g->env), reached_ms = MIN(disk_ms, env_wall_ms(g->env));
    if (g->starting && reached_ms > holdover_ms(g, now_ns)) trust(g, reached_ms, now_ns);
}

bool clock_guard_in_doubt(struct clock_guard *g)
{
    clock_guard_wall_ms(g); /* a step's probation begins */
    /* A fenced clock that is not in holdover has drifted, and the guard has followed it. */
    if (g->trust_ns == 0) return g->fenced && !MUTATION("fenced_clock_hides_rows");
    return env_now_ns(g->env) >= g->trust_ns;
}

void clock_guard_agree(struct clock_guard *g, struct clock_agreement majority)
{
    if (!g->starting && !clock_guard_in_doubt(g)) return;
    uint64_t held_ms = holdover_ms(g, MAX(majority.at_ns, g->at_ns));
    uint64_t highest_ms = majority.highest_ms + (MAX(majority.at_ns, g->at_ns) - majority.at_ns) / NS_PER_MS;
    if (majority.lowest_ms > held_ms) trust(g, majority.lowest_ms, majority.at_ns);
    else if (highest_ms + CLOCK_BOUND_MS < held_ms) trust(g, majority.highest_ms, majority.at_ns);
    g->starting = false;
}

void clock_guard_needed(struct clock_guard *g)
{
    if (!g->starting) return;
    uint64_t now_ns = env_now_ns(g->env), wall_ms = env_wall_ms(g->env);
    if (g->wall_ms == 0 || wall_ms <= holdover_ms(g, now_ns) + CLOCK_PLAUSIBLE_MS) trust(g, wall_ms, now_ns);
}

void clock_guard_compare(struct clock_guard *g, uint64_t wall_ms, uint64_t at_ns)
{
    uint64_t own_ms = clock_guard_wall_ms(g), passed_ms = (env_now_ns(g->env) - at_ns) / NS_PER_MS;
    if (own_ms > wall_ms && own_ms - wall_ms > passed_ms + CLOCK_BOUND_MS) trust(g, wall_ms, at_ns);
}

void clock_guard_fence(struct clock_guard *g, bool fenced)
{
    if (g->fenced && !fenced && g->trust_ns != 0) g->trust_ns = env_now_ns(g->env);
    g->fenced = fenced;
}

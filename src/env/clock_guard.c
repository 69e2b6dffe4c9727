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

uint64_t clock_guard_wall_ms(struct clock_guard *g)
{
    uint64_t wall_ms = env_wall_ms(g->env);
    if (wall_ms == g->wall_ms && g->trust_ns == 0) return wall_ms; /* the usual case under load */
    uint64_t now_ns = env_now_ns(g->env), holdover_ms = g->wall_ms + (now_ns - g->at_ns) / NS_PER_MS;
    bool stepped = wall_ms > holdover_ms + CLOCK_BOUND_MS || holdover_ms > wall_ms + CLOCK_BOUND_MS;
    if (stepped && !MUTATION("clock_step_trusted")) {
        if (g->trust_ns == 0) g->trust_ns = now_ns + g->probation_ns;
        if (g->fenced || now_ns < g->trust_ns) return holdover_ms;
    }
    trust(g, wall_ms, now_ns);
    return wall_ms;
}

void clock_guard_compare(struct clock_guard *g, uint64_t wall_ms, uint64_t at_ns)
{
    uint64_t own_ms = clock_guard_wall_ms(g), passed_ms = (env_now_ns(g->env) - at_ns) / NS_PER_MS;
    if (own_ms > wall_ms && own_ms - wall_ms > passed_ms + CLOCK_BOUND_MS) trust(g, wall_ms, at_ns);
}

void clock_guard_fence(struct clock_guard *g, bool fenced)
{
    if (g->fenced && !fenced) trust(g, env_wall_ms(g->env), env_now_ns(g->env));
    g->fenced = fenced;
}

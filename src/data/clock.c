/* clock.c - see clock.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/clock.h"

#include "base/mutation.h"
#include "data/data_internal.h"
#include "router/gate/gate.h"

uint64_t data_wall_us(struct data *d)
{
    struct clock_guard *guard = gate_clock(data_gate(d));
    if (MUTATION("expiry_by_raw_clock")) return env_wall_us(guard->env);
    if (!guard->starting) return clock_guard_wall_us(guard);
    /* No majority has confirmed the time yet. A request gets the best guess, but the guard must not adopt it. */
    struct clock_guard guess = *guard;
    clock_guard_needed(&guess);
    return clock_guard_wall_us(&guess);
}

uint64_t data_wall_ms(struct data *d) { return data_wall_us(d) / 1000; }

bool data_clock_is_wrong(struct data *d)
{
    return gate_clock(data_gate(d))->fenced && !MUTATION("fenced_clock_hides_rows");
}

uint64_t data_history_ms(const struct data *d) { return d->shard->options.history_ms; }

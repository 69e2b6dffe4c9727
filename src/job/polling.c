/* polling.c - see polling.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/polling.h"

#include "data/changes/wakeup.h"
#include "data/sweeper.h"
#include "env/fiber.h"

#define EAGER_NS (10 * NS_PER_S)

static uint64_t now_ns(struct data *data) { return env_now_ns(env_loop_env(data_loop(data))); }

void job_polling_pause(struct job_polling *polling, enum job_poller poller, struct data *data, uint64_t period_ns,
                       bool has_work)
{
    ASSERT(polling->waiting[poller] == NULL);
    if (has_work) polling->eager_until_ns = now_ns(data) + EAGER_NS;
    if (now_ns(data) >= polling->eager_until_ns) period_ns = sweeper_period_ns(data, period_ns);
    polling->waiting[poller] = fiber_current();
    fiber_suspend_for(data_stopping(data) ? NS_PER_MS : period_ns);
    polling->waiting[poller] = NULL;
}

void job_polling_await(struct wakeup *wakeup, uint32_t table, uint8_t kind, uint64_t version_sum)
{
    const uint8_t bounds[] = {kind, (uint8_t)(kind + 1)};
    wakeup_allow_rest(wakeup, true);
    wakeup_on_rows(wakeup, table, (struct data_range){bytes_of(bounds, 1), bytes_of(bounds + 1, 1)}, version_sum);
}

void job_polling_wake(struct job_polling *polling, enum job_poller poller)
{
    if (polling->waiting[poller] != NULL) fiber_wake(polling->waiting[poller]);
}

void job_polling_hasten(struct job_polling *polling, struct data *data)
{
    polling->eager_until_ns = now_ns(data) + EAGER_NS;
    for (enum job_poller poller = 0; poller < JOB_POLLERS; poller++) job_polling_wake(polling, poller);
}

/* pace.c - how fast a store copies rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A store halves its rate while its latency exceeds 1.5 times normal. The cluster-wide cap is divided among the
 * partitions that are copying. */
#include "replica/repair/pace.h"

#include "base/bytes.h"
#include "base/status.h"

#define START_RATE      (8u << 20)
#define IDLE_START_RATE (64u << 20) /* without clients */
#define JUDGE_NS        (100 * NS_PER_MS)
#define NOISE_NS        NS_PER_MS
#define IDLE_NOISE_NS   (50 * NS_PER_MS) /* likewise */
#define IDLE_NS         NS_PER_S         /* nobody has asked for so long: nothing is being copied */
#define BURST           32               /* what was not used is kept for so many parts of a second */

void pace_init(struct pace *p, uint64_t now_ns)
{
    *p = (struct pace){.rate = START_RATE, .credit = START_RATE / BURST, .refilled_ns = now_ns, .judged_ns = now_ns};
}

static uint64_t top(const struct pace *p) { return p->bound != 0 ? MIN(p->bound, PACE_TOP) : PACE_TOP; }

static void set_rate(struct pace *p, uint64_t rate)
{
    p->rate = MIN(MAX(rate, MAX(p->floor, PACE_FLOOR)), top(p));
    p->credit = MIN(p->credit, (int64_t)(p->rate / BURST));
}

void pace_set_bounds(struct pace *p, uint64_t floor, uint64_t bound)
{
    p->floor = floor;
    p->bound = bound;
    set_rate(p, p->rate);
}

void pace_heard(struct pace *p, enum pace_signal s, uint64_t took_ns)
{
    p->signals[s].sum += took_ns;
    p->signals[s].count++;
}

/* While rows are copied the usual hardly rises: else copying that slows everything would become the usual. */
static bool feels_it(struct pace *p, enum pace_signal s, bool copying)
{
    uint64_t *usual = &p->signals[s].usual_ns, count = p->signals[s].count;
    if (count == 0) return false;
    uint64_t took = p->signals[s].sum / count;
    p->signals[s].sum = p->signals[s].count = 0;
    if (*usual == 0) *usual = took + 1;
    bool slow = took > *usual + *usual / 2 + (p->has_clients ? NOISE_NS : IDLE_NOISE_NS);
    if (took < *usual) *usual -= (*usual - took) / 16;
    else if (!copying) *usual += (took - *usual) / 16;
    else *usual += MIN(took - *usual, *usual / 1024 + 1);
    return slow;
}

void pace_tick(struct pace *p, uint64_t now_ns)
{
    if (now_ns < p->judged_ns + JUDGE_NS) return;
    bool slow = false, copying = now_ns < p->copying_until_ns;
    p->judged_ns = now_ns;
    for (unsigned s = 0; s < PACE_SIGNALS; s++) slow |= feels_it(p, s, copying);
    if (!copying) set_rate(p, p->has_clients ? START_RATE : IDLE_START_RATE);
    else if (slow) set_rate(p, p->rate / 2);
    else if (p->held_back) /* a rate that is not used has not been shown to be harmless */
        set_rate(p, p->rate + (p->has_clients ? p->rate / 4 : p->rate));
    p->held_back = false;
}

bool pace_may(struct pace *p, uint64_t now_ns)
{
    pace_tick(p, now_ns);
    p->copying_until_ns = now_ns + IDLE_NS;
    if (now_ns > p->refilled_ns) { /* after a second any debt worth its name is paid, or it goes on */
        uint64_t passed = MIN(now_ns - p->refilled_ns, NS_PER_S), more = p->rate * (passed / NS_PER_US) / 1000000;
        if (more != 0) {
            p->credit = MIN(p->credit + (int64_t)more, (int64_t)(p->rate / BURST));
            p->refilled_ns = now_ns;
        }
    }
    p->held_back |= p->credit <= 0;
    return p->credit > 0;
}

void pace_took(struct pace *p, uint64_t bytes) { p->credit -= (int64_t)bytes; }

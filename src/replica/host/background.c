/* background.c - see background.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The budget is wide open while the store gets fewer than 50 requests a second from clients, or while they do not
 * suffer. If their writes take more than twice the usual time, or the loop runs 10 ms late, the leader lets one
 * background op run at a time and rests between them, up to eight times as long as the last one took. No op is held for
 * more than a second. */
#include "replica/host/background.h"

#include "base/bytes.h"
#include "base/status.h"

#define JUDGE_NS       (100 * NS_PER_MS)
#define CLIENTS_PER_S  50 /* requests; fewer are the cluster's own, such as heartbeats of transactions */
#define WRITE_NOISE_NS (2 * NS_PER_MS)
#define LOOP_LATE_NS   (10 * NS_PER_MS)
#define REST_MAX_NS    NS_PER_S

void background_hear_write(struct background *b, uint64_t took_ns)
{
    b->heard.writes++;
    b->heard.write_ns += took_ns;
}

void background_hear_loop(struct background *b, uint64_t late_ns)
{
    b->heard.loop_late_ns = MAX(b->heard.loop_late_ns, late_ns);
}

/* While work runs the usual time does not rise, or work that slows everything would make that the usual. */
static bool writes_are_slow(struct background *b, bool working)
{
    if (b->heard.writes == 0) return false;
    uint64_t took_ns = b->heard.write_ns / b->heard.writes, *usual_ns = &b->usual_write_ns;
    if (*usual_ns == 0) *usual_ns = took_ns + 1;
    if (took_ns < *usual_ns) *usual_ns -= (*usual_ns - took_ns) / 4;
    else if (!working) *usual_ns += (took_ns - *usual_ns) / 16;
    return took_ns > 2 * *usual_ns + WRITE_NOISE_NS;
}

void background_tick(struct background *b, uint64_t now_ns)
{
    if (now_ns < b->judged_ns + JUDGE_NS) return;
    bool working = b->running != 0 || (b->worked_ns != 0 && now_ns < b->worked_ns + 2 * REST_MAX_NS);
    bool strained = writes_are_slow(b, working) || b->heard.loop_late_ns > LOOP_LATE_NS;
    /* Clients that suffer send little, so any request keeps them counted while the strain lasts. */
    b->has_clients = b->heard.requests * NS_PER_S / (now_ns - b->judged_ns) >= CLIENTS_PER_S ||
                     (b->has_clients && strained && b->heard.requests != 0);
    if (!b->has_clients) b->rest_factor = 0;
    else if (strained) b->rest_factor = MIN(MAX(2 * b->rest_factor, 1u), BACKGROUND_REST_MAX);
    else if (b->rest_factor != 0) b->rest_factor--;
    b->judged_ns = now_ns;
    memset(&b->heard, 0, sizeof b->heard);
}

bool background_may_begin(const struct background *b, uint64_t now_ns)
{
    return b->rest_factor == 0 || (b->running == 0 && now_ns >= b->rest_until_ns);
}

void background_begin(struct background *b) { b->running++; }

void background_end(struct background *b, uint64_t began_ns, uint64_t now_ns)
{
    ASSERT(b->running != 0 && now_ns >= began_ns);
    b->running--;
    b->worked_ns = now_ns;
    b->rest_until_ns = now_ns + MIN(b->rest_factor * (now_ns - began_ns), REST_MAX_NS);
}

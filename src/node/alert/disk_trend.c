/* disk_trend.c - forecasts when a disk will be full.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A fitted line would be misled by what healthy disks do all day. Compactions take space and give it back, so each period counts
 * with the most that was free in it. One large file is a step and no trend, so the rate is the smallest fall between two periods.
 * A short history says little about the far future, so each scale has a horizon.
 *
 * A forecast that has begun goes on by the median fall, up to twice the horizon, so that its alert does not come and go. */
#include "node/alert/disk_trend.h"

#include <string.h>

#include "base/status.h"
#include "env/env.h"

static const struct {
    uint64_t period_s, horizon_s;
} scales[DISK_TREND_SCALES] = {{30, 1800}, {300, 18000}, {3600, 172800}};

static void add_sample(struct disk_history *history, uint64_t period_s, uint64_t room_bytes, uint64_t now_ns)
{
    if (history->began_ns != 0 && now_ns - history->began_ns < period_s * NS_PER_S) {
        history->peak_bytes = MAX(history->peak_bytes, room_bytes);
        return;
    }
    if (history->began_ns != 0) {
        memmove(history->peaks_bytes + 1, history->peaks_bytes, sizeof history->peaks_bytes - sizeof(uint64_t));
        history->peaks_bytes[0] = history->peak_bytes;
        history->periods++;
    }
    history->began_ns = now_ns;
    history->peak_bytes = room_bytes;
}

/* In one period. */
static uint64_t fall_bytes(const struct disk_history *history, bool by_median)
{
    _Static_assert(DISK_TREND_PERIODS == 4, "the median is that of three falls");
    uint64_t least = UINT64_MAX, most = 0, sum = 0;
    if (history->periods < DISK_TREND_PERIODS) return 0;
    for (size_t i = 0; i + 1 < DISK_TREND_PERIODS; i++) {
        uint64_t earlier = history->peaks_bytes[i + 1], fall = earlier - MIN(earlier, history->peaks_bytes[i]);
        least = MIN(least, fall);
        most = MAX(most, fall);
        sum += fall;
    }
    return by_median ? sum - least - most : least;
}

void disk_trend_note(struct disk_trend *trend, uint64_t room_bytes, uint64_t now_ns)
{
    bool goes_on = trend->scales[0].began_ns != 0 && trend->full_in_s != DISK_NEVER_FULL;
    trend->full_in_s = DISK_NEVER_FULL;
    for (size_t i = 0; i < DISK_TREND_SCALES; i++) {
        add_sample(&trend->scales[i], scales[i].period_s, room_bytes, now_ns);
        uint64_t fall = fall_bytes(&trend->scales[i], goes_on);
        if (fall == 0) continue;
        double full_in_s = (double)room_bytes / (double)fall * (double)scales[i].period_s;
        if (full_in_s <= (double)scales[i].horizon_s * (goes_on ? 2 : 1))
            trend->full_in_s = MIN(trend->full_in_s, (uint64_t)full_in_s);
    }
}
